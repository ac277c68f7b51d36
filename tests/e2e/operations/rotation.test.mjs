// Replaces the master key, credential files and certificates while nodes run.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import tls from 'node:tls';
import { dataset, restore, succeeded } from '../lib/backup.mjs';
import { chat, chatProvider, metric, teamKey } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';

// Sends requests to @nodes until the returned function is called, which gives the failed responses.
function load(nodes, secret) {
  const failed = [];
  const state = { running: true, sent: 0 };
  const loops = nodes.map(async (n) => {
    for (; state.running; state.sent++) {
      const r = await chat(n, secret, 'p/m').catch((e) => ({ text: e.message }));
      if (r.status !== 200) failed.push(r);
    }
  });
  return async () => {
    state.running = false;
    await Promise.all(loops);
    assert.ok(state.sent > nodes.length);
    return failed;
  };
}

test('the master key is rotated under load, with a node down, and backups of both ages restore', { timeout: 300000 }, async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  const [n1, n2, n3] = c.nodes, file = (name) => path.join(c.dir, name);
  const status = async () => JSON.parse(succeeded(await c.ctl('master-key', 'status', '-o', 'json')));
  const served = (n) => c.until(`${n.name} serves`, async () => (await chat(n, secret, 'p/m')).status === 200);
  const provider = await chatProvider(t), secret = await teamKey(c), gold = await dataset(c);
  provider.accepted = 'provider-credential';
  await c.apply(provider.resource('p', { api_key: { value: provider.accepted } }),
    provider.resource('pool', { api_keys: [{ value: 'pooled-one' }, { value: 'pooled-two' }], headers: { sealed: 'AAAA' } }));
  await gold.add('before');
  const early = await chat(n1, secret, 'p/m');
  succeeded(await c.ctl('snapshot', 'save', file('before.snapshot')));
  assert.match((await c.ctl('master-key', 'rotate')).err, /has only one key/);

  // n3 reads a file of its own, which does not get the new key.
  await c.kill(n3, 'SIGTERM');
  fs.copyFileSync(file('master.key'), file('old.key'));
  fs.copyFileSync(file('master.key'), file('n3-master.key'));
  fs.writeFileSync(file('n3.yaml'), fs.readFileSync(file('n3.yaml'), 'utf8').replace('master.key', 'n3-master.key'));
  c.run(n3);
  const g1 = await c.addGateway('g1');
  await Promise.all([n3, g1].map(served));
  fs.chmodSync(file('master.key'), 0o640);
  succeeded(await c.ctlOffline('master-key', 'add', file('master.key')));
  assert.match(fs.readFileSync(file('master.key'), 'utf8'), /^(07){32}\n[0-9a-f]{64}\n$/);
  assert.equal(fs.statSync(file('master.key')).mode & 0o777, 0o640);
  for (const n of [n1, n2, g1]) await c.until(`the key is pending on ${n.name}`, async () => await metric(c, n, 'master_key_pending') === 1);
  await c.until('n3 is named', async () => /lacks key 2 on n3/.test((await c.ctl('master-key', 'rotate', '--force')).err));
  await c.kill(n3, 'SIGTERM');
  await c.until('n3 is missed', async () => /n3 did not respond/.test((await c.ctl('master-key', 'rotate')).err));
  assert.equal((await status()).active.number, 1);

  const shown = async () => (await c.admin('GET', 'providers/p')).spec.api_key.value, fingerprint = await shown();
  const stop = load([n1, n2, g1], secret);
  succeeded(await c.ctl('master-key', 'rotate', '--force'));
  await gold.add('after');
  assert.deepEqual(await stop(), []);
  const rotated = await status();
  assert.deepEqual([rotated.active, rotated.stale_credentials], [rotated.newest, 0]);
  assert.notEqual(await shown(), fingerprint, 'the credential was encrypted again');
  assert.deepEqual((await c.admin('GET', 'providers/pool')).spec.headers, { sealed: 'AAAA' });
  assert.equal((await c.admin('GET', 'audit')).changes.filter((x) => x.name === 'master-key').length, 1);
  await c.until('the metric follows', async () => await metric(c, n2, 'master_key_active') === 2 && await metric(c, g1, 'master_key_active') === 2);
  assert.deepEqual((await c.admin('GET', 'master-key', undefined, g1)).nodes.filter((n) => n.has_newest).map((n) => n.name).sort(), ['g1', 'n1', 'n2']);
  await c.kill(c.nodes.pop(), 'SIGTERM');
  await c.until('an earlier record is readable', async () => (await c.admin('GET', `requests?id=${early.id}`)).items.length === 1);

  c.run(n3);
  assert.equal((await n3.gone).code, 1);
  assert.match(c.log('n3'), /must stop.*master.key.*Use the same file as the other nodes/);
  fs.copyFileSync(file('master.key'), file('n3-master.key'));
  c.run(n3);
  await served(n3);

  succeeded(await c.ctl('snapshot', 'save', file('after.snapshot')));
  fs.writeFileSync(file('old.yaml'), fs.readFileSync(file('n1.yaml'), 'utf8').replace('master.key', 'old.key').replace('n1-data', 'old-data'));
  assert.match((await c.ctlOffline('snapshot', 'restore', file('after.snapshot'), '--config', file('old.yaml'))).err, /the master key was rotated/);
  await restore(c, file('after.snapshot'));
  assert.deepEqual(await gold.ids(), ['after', 'before']);
  await served(n2);
  assert.equal((await status()).active.number, 2);
  await restore(c, file('before.snapshot'));
  assert.deepEqual(await gold.ids(), ['before']);
  await served(n1);
  assert.equal((await status()).active.number, 1);

  // All nodes crash as soon as the key is active, before or while the credentials are encrypted again.
  await c.apply(...Array.from({ length: 200 }, (_, i) => provider.resource(`many-${i}`, { api_key: { value: `credential-${i}` } })));
  await c.until('all nodes respond', async () => (await status()).nodes.filter((n) => n.has_newest).length === 3);
  const interrupted = c.admin('POST', 'master-key/rotate').catch(() => null);
  await c.until('the key is active', async () => (await c.admin('GET', 'audit?limit=1000')).changes.some((x) => x.name === 'master-key'));
  await Promise.all(c.nodes.map((n) => c.kill(n)));
  await interrupted;
  for (const n of c.nodes) c.run(n);
  await Promise.all(c.nodes.map(served));
  const finished = await c.until('a repeat finishes it', () => c.admin('POST', 'master-key/rotate'));
  assert.deepEqual([finished.active.number, finished.stale_credentials], [2, 0]);
  provider.accepted = 'credential-199';
  assert.equal((await chat(n3, secret, 'many-199/m')).status, 200);

  fs.writeFileSync(file('master.key'), crypto.randomBytes(32));
  await c.until('a file without the keys in use is refused', async () => /no longer starts with the keys that are in use/.test(c.log('n1')));
  assert.equal((await chat(n1, secret, 'many-199/m')).status, 200);
});

// Publishes @files in @dir as the kubelet does: in a new directory, to which the link ..data is switched.
function publish(dir, files) {
  fs.mkdirSync(dir, { recursive: true });
  const version = fs.mkdtempSync(path.join(dir, '..version'));
  for (const [name, text] of Object.entries(files)) fs.writeFileSync(path.join(version, name), text);
  fs.symlinkSync(path.basename(version), path.join(dir, '..next'));
  fs.renameSync(path.join(dir, '..next'), path.join(dir, '..data'));
  for (const name of Object.keys(files).filter((x) => !fs.existsSync(path.join(dir, x)))) fs.symlinkSync(`..data/${name}`, path.join(dir, name));
}

function selfSigned(dir, days) {
  execFileSync('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-subj', '/CN=localhost', '-days', `${days}`,
    '-addext', 'subjectAltName=IP:127.0.0.1', '-keyout', 'new.key', '-out', 'new.pem'], { cwd: dir, stdio: 'ignore' });
  return { key: fs.readFileSync(path.join(dir, 'new.key'), 'utf8'), cert: fs.readFileSync(path.join(dir, 'new.pem'), 'utf8') };
}

const expiry = (pem) => Date.parse(new crypto.X509Certificate(pem).validTo) / 1000;

test('credential files and certificates are followed', async (t) => {
  const c = await Cluster.start({ nodes: 1, more: 'secrets: {dir: secrets}' });
  t.after(() => c.stop());
  const [n] = c.nodes, file = (name) => path.join(c.dir, name), secret = await teamKey(c);
  const until = (model, status) => c.until(`${model} returns ${status}`, async () => (await chat(n, secret, model)).status === status);

  const identity = selfSigned(c.dir, 3), provider = await chatProvider(t, identity);
  fs.copyFileSync(file('ca.pem'), file('trust.pem'));
  await c.apply(provider.resource('p', { api_key: { file: 'key' }, ca: identity.cert }), provider.resource('by-file', { ca: file('trust.pem') }));
  await until('p/m', 502);
  await until('by-file/m', 502);
  fs.writeFileSync(file('trust.pem'), identity.cert);
  await until('by-file/m', 200);
  for (provider.accepted of ['credential-one', 'credential-two']) {
    publish(file('secrets'), { key: `${provider.accepted}\n` });
    await until('p/m', 200);
  }

  assert.equal(await metric(c, n, 'tls_certificate_expiry_seconds'), 0);
  assert.equal(await metric(c, n, 'peer_certificate_expiry_seconds'), expiry(fs.readFileSync(file('n1.pem'))));
  assert.equal(await metric(c, n, 'peer_ca_expiry_seconds'), expiry(fs.readFileSync(file('ca.pem'))));
  await c.kill(n, 'SIGTERM');
  publish(file('tls'), identity);
  fs.appendFileSync(file('n1.yaml'), 'tls: {cert: tls/cert, key: tls/key}\n');
  c.run(n);
  // Returns the metrics, if the node presents @cert.
  const scrape = (cert) => new Promise((ok, fail) => {
    let text = '';
    tls.connect({ host: '127.0.0.1', port: n.admin, ca: cert }).on('error', fail).on('data', (d) => { text += d; }).on('end', () => ok(text))
      .write('GET /metrics HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n');
  });
  const shows = (cert, failing) => c.until('the certificate is served', async () => {
    const text = await scrape(cert);
    return text.includes(`tls_certificate_expiry_seconds ${expiry(cert)}\n`) && text.includes(`certificate_reload_failing ${failing}\n`);
  });
  const renewed = selfSigned(c.dir, 9);
  await shows(identity.cert, 0);
  publish(file('tls'), { cert: renewed.cert, key: identity.key });
  await shows(identity.cert, 1);
  publish(file('tls'), renewed);
  await shows(renewed.cert, 0);
  assert.equal((await c.kill(n, 'SIGTERM')).code, 0);
});

test('a peer certificate that the other nodes would refuse is not used', async (t) => {
  const c = await Cluster.start({ nodes: 1 }), other = await Cluster.makeAuthority();
  t.after(() => { fs.rmSync(other, { recursive: true }); return c.stop(); });
  const [n] = c.nodes, g = await c.addGateway('g1'), file = (name) => path.join(c.dir, name);
  const failing = (node, value) => c.until(`${node.name} reports ${value}`, async () => await metric(c, node, 'certificate_reload_failing') === value);
  await c.ready();

  for (const end of ['pem', 'key']) fs.copyFileSync(file(`n1.${end}`), file(`quorate-gateway.${end}`));
  await c.until('the name is refused', async () => /old certificates stay.*DNS:quorate-gateway/.test(c.log('g1')));
  await failing(g, 1);

  c.certify(other);
  await c.until('the CA is refused', async () => /old certificates stay.*n1.pem is not accepted with the CA in/.test(c.log('n1')));
  await failing(n, 1);
  fs.appendFileSync(file('ca.pem'), fs.readFileSync(path.join(other, 'ca.pem')));
  await failing(n, 0);
});
