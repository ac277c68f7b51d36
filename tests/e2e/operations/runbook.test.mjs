// Follows the runbook's procedures with the commands of the manual. Only the paths and systemctl are replaced.
import assert from 'node:assert';
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { binary, Cluster } from '../lib/cluster.mjs';
import { blocksOf } from '../lib/examples.mjs';

const root = path.resolve(import.meta.dirname, '../../..');
const PATH = [path.dirname(binary), path.dirname(process.env.QUORATECTL ?? binary), process.env.PATH].join(':');
const SERVICE_USER = 65534, AS_SERVICE = [`--reuid=${SERVICE_USER}`, `--regid=${SERVICE_USER}`, '--clear-groups'];
const canSwitchUser = spawnSync('setpriv', [...AS_SERVICE, binary, '--version']).status === 0;

const blocks = ['reference/runbook', 'guides/backups', 'guides/recovery']
  .flatMap((page) => blocksOf(path.join(root, `docs/${page}.md`)))
  .filter((b) => b.info === 'elsewhere=operations/runbook.test.mjs');
const unused = new Set(blocks);

let c, n1, n2, n3, gateway;
const dataOf = (n) => path.join(c.dir, `${n.name}-data`);
const openssl = (...args) => execFileSync('openssl', args, { cwd: c.dir, encoding: 'utf8', stdio: 'pipe' });
const readyz = async (n) => (await (await fetch(`${c.gatewayUrl(n)}/readyz`)).json()).status;
const doctor = async () => (await c.ctl('doctor')).out;

// Runs the manual's block that contains @text on the host of @n, and returns what it printed.
async function follow(text, n) {
  const block = blocks.find((b) => b.text.includes(text));
  let printed = '';
  unused.delete(block);
  for (const line of block.text.trimEnd().split('\n')) {
    if (line === 'systemctl start quorated') c.run(n);
    else if (line === 'systemctl stop quorated') await (n.process && c.kill(n, 'SIGTERM'));
    else {
      const command = line.replace('/etc/quorate/quorated.yaml', `${n.name}.yaml`).replace('/etc/quorate', c.dir)
        .replaceAll('/var/lib/quorate', dataOf(n)).replace('/usr/share/quorate', path.join(root, 'packaging'));
      const r = spawnSync('bash', ['-c', command], { cwd: c.dir, encoding: 'utf8', env: { ...process.env, PATH } });
      assert.equal(r.status, line.includes('exits with 1') ? 1 : 0, `${line}\n${r.stdout}${r.stderr}`);
      printed += r.stdout + r.stderr;
    }
  }
  return printed;
}

async function chat(n, key) {
  const r = await fetch(`${c.gatewayUrl(n)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${key.secret}` },
    body: JSON.stringify({ model: 'sim/echo', max_tokens: 5, messages: [{ role: 'user', content: 'Hello' }] }) });
  return (await r.json()).error?.code ?? r.status;
}

test.before(async () => {
  c = await Cluster.start({ more: 'confinement: {landlock: true}' }); // The procedures must work under the strictest setting.
  [n1, n2, n3] = c.nodes;
  gateway = await c.addGateway('g1');
  await c.ready();
  await c.apply({ kind: 'team', name: 'a', spec: {} }, { kind: 'team', name: 'capped', spec: {} },
    { kind: 'budget', name: 'cap', spec: { match: { team: 'capped' }, unit: 'requests', limit: 40, window: { every: 'month' } } });
});
test.after(() => c.stop());

test('QuorateCertificateExpiring: a certificate and the CA are renewed without a restart', { timeout: 120000 }, async () => {
  const names = () => openssl('x509', '-in', 'n1.pem', '-noout', '-ext', 'subjectAltName'), before = names();
  openssl('x509', '-in', 'ca.pem', '-signkey', 'ca.key', '-days', '15', '-out', 'ca.soon');
  openssl('req', '-x509', '-key', 'n1.key', '-subj', '/CN=n1', '-CA', 'ca.pem', '-CAkey', 'ca.key', '-days', '10', '-out', 'n1.soon',
    '-addext', 'subjectAltName=DNS:n1,DNS:localhost,IP:127.0.0.1', '-addext', 'basicConstraints=CA:FALSE');
  fs.mkdirSync(path.join(c.dir, 'cluster'));
  for (const name of ['ca', 'n1']) {
    fs.renameSync(path.join(c.dir, `${name}.soon`), path.join(c.dir, `${name}.pem`));
    for (const file of [`${name}.pem`, `${name}.key`]) fs.copyFileSync(path.join(c.dir, file), path.join(c.dir, 'cluster', file));
  }
  await c.until('doctor warns', async () => /peer_tls.cert of n1 expires.*\n.*peer_tls.ca of n1 expires/.test(await doctor()));

  assert.match(await follow('certify --renew', n1), /renewed cluster\/ca.pem\n.*renewed cluster\/n1.pem/);
  await follow('install -m', n1);
  await c.until('doctor is content', async () => /No endpoint reports an expiry/.test(await doctor()));
  assert.equal(names(), before);
  assert.match(openssl('verify', '-CAfile', 'ca.pem', 'n1.pem', 'n2.pem'), /n1.pem: OK\nn2.pem: OK/);
});

test('QuorateNoLeader: after disaster recovery, a running gateway follows it', { timeout: 240000 }, async () => {
  const old = await c.key({ team: 'a' }), capped = await c.key({ team: 'capped' });
  await c.until('the gateway spends', async () => await chat(gateway, capped) === 200);
  await c.caughtUp();
  await Promise.all([c.kill(n2), c.kill(n3)]);
  const advice = await c.until('doctor sees no quorum', async () => /[^]*there is no quorum[^]*/.exec(await doctor())?.[0]);
  assert.doesNotMatch(advice, /cluster remove/);
  assert.deepEqual([await readyz(gateway), await chat(gateway, old)], ['ready', 200], 'a missing leader stops nothing');

  assert.match(await follow('changes nothing', n1), /n2 \(voter, raft id \d+\) is dropped/);
  await follow('cluster recover --config /etc/quorate/quorated.yaml --i-know', n1);
  await c.ready([n1]);
  await c.admin('POST', `keys/${old.id}/revoke`, {});
  const fresh = await c.key({ team: 'a' }), pid = gateway.process.pid;
  await c.until('the gateway knows the new key', async () => await chat(gateway, fresh) === 200);
  assert.equal(gateway.process.pid, pid);
  assert.match(await chat(gateway, old), /revoked|invalid_api_key/);
  let served = 1;
  while (served <= 40 && await chat(gateway, capped) === 200) served++;
  assert.ok(served <= 40, 'the credit from before the recovery is not granted twice');

  for (const n of [n2, n3]) {
    await follow('mktemp', n);
    c.run(n);
  }
  await c.until('doctor passes', async () => (await c.ctl('doctor')).code === 0);
});

test('Restore: root restores for the service user, and a gateway rejoins with its old disk', { timeout: 240000 }, async (t) => {
  const kept = await c.key({ team: 'a' });
  assert.equal((await c.ctl('snapshot', 'save', path.join(c.dir, 'backup.snapshot'))).code, 0);
  const lost = await c.key({ team: 'a' });
  await c.until('the gateway knows the later key', async () => await chat(gateway, lost) === 200);
  await c.caughtUp();
  await c.kill(gateway);
  await Promise.all([n1, n2].map((n) => follow('mktemp', n))); // The operator forgets n3.

  if (canSwitchUser) {
    n1.program = path.join(c.dir, 'as-service');
    fs.writeFileSync(n1.program, `#!/bin/sh\nexec setpriv ${AS_SERVICE.join(' ')} '${binary}' "$@"\n`, { mode: 0o755 });
    execFileSync('chmod', ['a+rX', '.', 'n1.yaml', 'n1.key', 'master.key', 'admin.token'], { cwd: c.dir });
    const service = (...args) => spawnSync(n1.program, ['--config', 'n1.yaml', ...args], { cwd: c.dir, encoding: 'utf8' }).stderr;
    assert.match(service(), /chown -R 65534:65534 /);
    fs.chownSync(dataOf(n1), SERVICE_USER, SERVICE_USER);
    assert.match(service('--restore', 'backup.snapshot'), /permission denied. Run this command as root/);
  } else t.diagnostic('this user cannot run quorated as another one, so ownership is not tested');

  await follow('snapshot restore', n1);
  await c.ready([n1]);
  c.run(gateway);
  await c.ready([gateway]);
  assert.deepEqual([await chat(gateway, kept), await chat(gateway, lost)], [200, 'invalid_api_key']);

  await c.until('the forgotten server notices', async () => await readyz(n3) === 'superseded');
  assert.equal(await chat(n3, lost), 'not_ready');
  await c.until('it is logged', async () => c.log('n3').includes('restored or recovered without this node'));
  assert.deepEqual([...unused], [], 'every block of the manual was run');
});
