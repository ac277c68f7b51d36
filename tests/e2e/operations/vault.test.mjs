// Provider credentials and the master key from a real Vault server. tests/e2e/install fetches it from conda-forge.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import crypto from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import test from 'node:test';
import { SignJWT } from 'jose';
import { restore, succeeded } from '../lib/backup.mjs';
import { chat, chatProvider, listen, metric, teamKey } from '../lib/chat.mjs';
import { Cluster, freePorts } from '../lib/cluster.mjs';
import { here } from '../lib/here.mjs';
import { wrap } from '../lib/keyless.mjs';

const program = process.env.QUORATE_VAULT ?? path.resolve(here, '../../build/conda-vault/bin/vault');
const skip = fs.existsSync(program) ? false : 'Vault is not installed: script/test --only vault';
const ROOT_TOKEN = 'root-token';

async function startVault(t, c) {
  const ports = await freePorts(1), address = `http://127.0.0.1:${ports[0]}`;
  const server = spawn(program, ['server', '-dev', '-dev-no-store-token', `-dev-root-token-id=${ROOT_TOKEN}`, `-dev-listen-address=127.0.0.1:${ports[0]}`],
    { env: { HOME: c.dir, CHECKPOINT_DISABLE: '1' }, stdio: 'ignore' });
  const closed = once(server, 'close');
  t.after(async () => { server.kill('SIGKILL'); await closed; });
  async function call(where, body) {
    const r = await fetch(`${address}/v1/${where}`, { method: body ? 'POST' : 'GET', headers: { 'x-vault-token': ROOT_TOKEN }, body: JSON.stringify(body) });
    const text = await r.text();
    assert.ok(r.ok, `${where}: ${r.status} ${text}`);
    return text && JSON.parse(text);
  }
  await c.until('Vault accepts secrets', () => call('secret/data/other', { data: { key: 'not-for-the-gateway' } }));
  await call('sys/policies/acl/gateway', { policy: 'path "secret/data/*" { capabilities = ["read"] }\npath "old/*" { capabilities = ["read"] }' });
  return { address, call, server };
}

// Returns a service account token, which Vault checks with a stand-in for Kubernetes' TokenReview API.
async function enableKubernetes(t, c, vault) {
  const port = await listen(t, http.createServer((q, r) => q.resume().on('end', () => r.writeHead(201, { 'content-type': 'application/json' })
    .end(JSON.stringify({ status: { authenticated: true, audiences: ['vault'], user: { username: 'system:serviceaccount:ai:quorate', uid: 'u1' } } })))));
  await vault.call('sys/auth/k8s-eu', { type: 'kubernetes' });
  await vault.call('auth/k8s-eu/config', { kubernetes_host: `http://127.0.0.1:${port}`, kubernetes_ca_cert: fs.readFileSync(path.join(c.dir, 'ca.pem'), 'utf8'), disable_local_ca_jwt: true });
  await vault.call('auth/k8s-eu/role/gateway', { bound_service_account_names: 'quorate', bound_service_account_namespaces: 'ai', audience: 'vault', token_policies: 'gateway' });
  return new SignJWT({ aud: ['vault'], 'kubernetes.io': { namespace: 'ai', serviceaccount: { name: 'quorate', uid: 'u1' } } }).setIssuedAt().setExpirationTime('1h')
    .setProtectedHeader({ alg: 'RS256' }).sign(crypto.generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey);
}

test('Vault', { skip, timeout: 300000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  const [n] = c.nodes, file = (name) => path.join(c.dir, name), settings = fs.readFileSync(file('n1.yaml'), 'utf8');
  const vault = await startVault(t, c), provider = await chatProvider(t), secret = await teamKey(c);
  const works = async (model = 'p/m') => (await chat(n, secret, model)).status === 200;
  const failing = (count) => c.until(`${count} secrets fail`, async () => await metric(c, n, 'vault_failing') === count);
  let version = 0;
  const rotate = () => vault.call('secret/data/quorate/openai', { data: { api_key: provider.accepted = `credential-${++version}` } });
  async function restart(credential, more) {
    assert.equal((await c.kill(n, 'SIGTERM')).code, 0);
    fs.writeFileSync(file('credential'), `${credential}\n`);
    fs.writeFileSync(file('n1.yaml'), `${settings}secrets: {vault: ${JSON.stringify({ address: vault.address, prefix: 'secret/data/quorate', credential_file: 'credential', refresh: '1s', ...more })}}\n`);
    c.run(n);
    await c.ready();
  }
  const newToken = async () => (await vault.call('auth/token/create', { policies: ['gateway'] })).auth.client_token;

  await t.test('a secret is usable as soon as it is applied, and follows new versions', async () => {
    await rotate();
    await restart(await newToken());
    assert.doesNotMatch(JSON.stringify(await c.apply(provider.resource('p', { api_key: { vault: 'secret/data/quorate/openai#api_key' } }))), /api_key.vault/);
    assert.ok(await works());
    await rotate();
    await c.until('the new version is used', works);
  });

  await t.test('a reference that cannot be read names the cause', async () => {
    const apply = (reference) => c.apply(provider.resource('bad', { api_key: { vault: reference } }));
    for (const reference of ['secret/data/other#key', 'secret/data/quorate-other#key']) assert.match(JSON.stringify(await apply(reference)), /secrets.vault.prefix/);
    for (const reference of ['secret/data/quorate/../other#key', 'secret/data/quorate/%2e%2e/other#key', 'secret/data/quorate/openai']) await assert.rejects(apply(reference), /expected PATH#FIELD/);
    await apply('secret/data/quorate/missing#key');
    await apply('secret/data/quorate/openai#typo');
    assert.match(c.log('n1'), /status 404: no such secret[^]*no text in the field typo/);
    assert.ok(!await works('bad/m'));
    await failing(1);
    await c.admin('DELETE', 'providers/bad');
    await failing(0);
  });

  await t.test('the last value outlives a revoked token, and a new token file is followed', async () => {
    await vault.call('auth/token/revoke', { token: fs.readFileSync(file('credential'), 'utf8').trim() });
    await failing(1);
    assert.ok(await works());
    fs.writeFileSync(file('credential'), await newToken());
    await rotate();
    await c.until('the new token is used', works);
  });

  await t.test('AppRole logs in again before its token expires', async () => {
    await vault.call('sys/auth/approle', { type: 'approle' });
    await vault.call('auth/approle/role/gateway', { token_policies: 'gateway', token_ttl: '3s' });
    const role = (await vault.call('auth/approle/role/gateway/role-id')).data.role_id;
    await restart((await vault.call('auth/approle/role/gateway/secret-id', {})).data.secret_id, { auth: 'approle', role });
    assert.ok(await works(), 'the first request after a start succeeds');
    const logged = c.log('n1').length;
    for (let i = 0; i < 5; i++) {
      await rotate();
      await c.until('the new version is used', works);
    }
    assert.doesNotMatch(c.log('n1').slice(logged), /cannot be read from Vault/);
  });

  await t.test('Kubernetes authentication and version 1 of the engine', async () => {
    await vault.call('sys/mounts/old', { type: 'kv', options: { version: '1' } });
    await vault.call('old/openai', { data: provider.accepted });
    await restart(await enableKubernetes(t, c, vault), { auth: 'kubernetes', auth_path: 'k8s-eu', role: 'gateway', prefix: 'old/' });
    await c.apply(provider.resource('p', { api_key: { vault: 'old/openai#data' } }));
    assert.ok(await works(), c.log('n1').slice(-1500));
  });

  await t.test('a node serves on and starts while Vault does not respond', async () => {
    vault.server.kill('SIGSTOP');
    await failing(1);
    assert.ok(await works());
    assert.equal((await c.kill(n, 'SIGTERM')).code, 0);
    c.run(n);
    await c.ready();
    assert.deepEqual([await works('sim/echo'), await works()], [true, false]);
    vault.server.kill('SIGCONT');
    await c.until('the secret arrives', works);
    assert.doesNotMatch(c.log('n1'), /credential-\d|hvs\./);
  });

  await t.test('the transit engine wraps the master key', async () => {
    const key = 'ai/transit/keys/quorate', env = { VAULT_ADDR: vault.address, VAULT_TOKEN: ROOT_TOKEN };
    await vault.call('sys/mounts/ai/transit', { type: 'transit' });
    await vault.call(key, {});
    await c.apply(provider.resource('stored', { api_key: { value: provider.accepted } }));
    fs.writeFileSync(file('master.key'), succeeded(await wrap(key, fs.readFileSync(file('master.key')), { env })));
    assert.match((await c.ctl('master-key', 'status')).err, /status 403[^]*permission denied/);
    await vault.call('sys/policies/acl/gateway', { policy: 'path "ai/transit/decrypt/quorate" { capabilities = ["update"] }' });
    await c.until('the node unwraps the key', () => c.admin('GET', 'master-key'));

    const canUnwrap = async () => (await c.admin('GET', 'master-key?check=true')).nodes[0].can_unwrap;
    for (const capability of ['deny', 'update']) {
      await vault.call('sys/policies/acl/gateway', { policy: `path "ai/transit/decrypt/quorate" { capabilities = ["${capability}"] }` });
      await c.until(`the node notices ${capability}`, async () => await canUnwrap() === (capability === 'update'));
    }

    await restart(ROOT_TOKEN, { prefix: undefined });
    assert.deepEqual([await works('stored/m'), await works()], [true, false], 'without a prefix, resources read nothing');
    await vault.call(`${key}/rotate`, {});
    fs.appendFileSync(file('master.key'), succeeded(await wrap(key, crypto.randomBytes(32), { args: ['--config', file('n1.yaml')] })));
    assert.match(fs.readFileSync(file('master.key'), 'utf8'), /vault:v1:.*\n.*vault:v2:/);
    fs.writeFileSync(file('credential'), await newToken());
    succeeded(await c.ctl('master-key', 'rotate'));
    succeeded(await c.ctl('snapshot', 'save', file('backup')));
    await restore(c, file('backup'));
    vault.server.kill('SIGSTOP');
    assert.equal((await c.admin('GET', 'master-key')).active.number, 2);
    assert.ok(await works('stored/m'));
  });
});
