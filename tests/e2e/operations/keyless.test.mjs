// Nodes without vendor keys, and with a master key that a KMS has wrapped.
import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { dataset, restore, succeeded } from '../lib/backup.mjs';
import { chat, chatProvider, metric, teamKey } from '../lib/chat.mjs';
import { binary, Cluster } from '../lib/cluster.mjs';
import { here } from '../lib/here.mjs';
import { AWS, MODELS, run, Services, wrap } from '../lib/keyless.mjs';
import { long } from '../lib/tier.mjs';
import { listsMissing as skip } from '../lib/vendors/simulator.mjs';

const newKey = () => `${crypto.randomBytes(32).toString('hex')}\n`;
const isKms = (call) => Boolean(call.headers['x-amz-target']) || /^\/(keys|v1\/projects)\//.test(call.path);
const modelOf = ({ name, spec }) => `${name}/${MODELS[spec.behaves_as]}`;

function install(file, text) {
  fs.writeFileSync(`${file}.new`, text);
  fs.renameSync(`${file}.new`, file);
}

// Returns the files and environments of @c that have one of @secrets, in any usual encoding.
function search(c, secrets) {
  const forms = secrets.flatMap((x) => [x, x.toString('hex'), x.toString('hex').toUpperCase(), x.toString('base64').replace(/=+$/, ''), x.toString('base64url')]);
  const has = (bytes) => forms.some((form) => bytes.includes(form));
  const files = fs.readdirSync(c.dir, { recursive: true }).filter((name) => {
    try {
      return has(fs.readFileSync(path.join(c.dir, name)));
    } catch (e) {
      assert.match(e.code, /EISDIR|ENOENT/);
      return false;
    }
  });
  // The nodes inherit this environment, and only root may read theirs.
  const environment = (n) => (process.getuid() === 0 ? fs.readFileSync(`/proc/${n.process.pid}/environ`) : Buffer.from(JSON.stringify(process.env)));
  return [...files, ...c.nodes.filter((n) => has(environment(n))).map((n) => n.name)];
}

test('a cluster starts, serves, rotates and restores with no clear key on disk', { skip, timeout: 300000 }, async (t) => {
  const s = await Services.start(t), keys = [newKey(), newKey(), newKey()];
  const c = await Cluster.start({ masterKeys: succeeded(await wrap(s.keys.aws, keys[0])) });
  t.after(() => c.stop());
  const file = (name) => path.join(c.dir, name), secret = await teamKey(c), gold = await dataset(c);
  const providers = Object.keys(MODELS).flatMap((vendor) => ['file', 'aws', 'google', 'azure'].map((identity) => s.provider(vendor, identity)));
  const leaks = () => search(c, [...keys.map((key) => Buffer.from(key, 'hex')), ...[...s.tokens.keys(), AWS.SecretAccessKey].map((x) => Buffer.from(x))]);
  async function serves() {
    await c.caughtUp(c.nodes);
    for (const n of c.nodes) {
      for (const r of await Promise.all(providers.map((p) => chat(n, secret, modelOf(p))))) assert.equal(r.status, 200, r.text);
    }
  }
  await c.apply(...providers);
  await c.ready([await c.addGateway('g1')]);
  await gold.add('before');
  await serves();
  assert.equal(s.simulator.log.filter((entry) => entry.usd > 0).length, 32);

  for (const [i, service] of [[1, 'google'], [2, 'azure']]) {
    fs.appendFileSync(file('master.key'), succeeded(await wrap(s.keys[service], keys[i])));
    assert.match(succeeded(await c.ctl('master-key', 'rotate')), new RegExp(`active key: ${i + 1}`));
  }

  s.fault = (call) => isKms(call) && 503;
  s.log = [];
  for (const n of c.nodes) n.process.kill('SIGHUP');
  assert.ok((await c.admin('GET', 'master-key')).nodes.every((n) => n.has_newest));
  await gold.add('after');
  await serves();
  succeeded(await c.ctl('snapshot', 'save', file('backup')));
  assert.deepEqual(s.log.filter(isKms), [], 'running nodes do not need the KMS');
  assert.deepEqual(leaks(), []);
  assert.deepEqual((await c.admin('GET', 'master-key?check=true')).nodes.map((n) => n.keys), Array(4).fill('wrapped'));
  await c.until('every node reports the outage', async () => (await c.admin('GET', 'master-key')).nodes.every((n) => /status 503/.test(n.kms_error)));

  s.fault = () => null;
  await restore(c, file('backup'));
  assert.deepEqual(await gold.ids(), ['after', 'before']);
  await serves();
  fs.writeFileSync(file('n2-data/planted'), Buffer.from(keys[1], 'hex'));
  assert.deepEqual(leaks(), ['n2-data/planted']);
});

test('a running node', { skip: skip || long, timeout: 300000 }, async (t) => {
  const s = await Services.start(t), c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  t.afterEach(() => Object.assign(s, { fault: () => null, skewMs: 0, lifetime: 3600, log: [] }));
  const [n] = c.nodes, file = path.join(c.dir, 'master.key'), secret = await teamKey(c), stored = await chatProvider(t);
  const works = async (model = 'p/m') => (await chat(n, secret, model)).status === 200;
  const logs = (pattern) => c.until(`the log has ${pattern}`, async () => pattern.test(c.log('n1')));
  stored.accepted = 'provider-credential';
  await c.apply(stored.resource('p', { api_key: { value: stored.accepted } }));

  await t.test('moves to a wrapped key, and between services', async () => {
    for (const key of [`${s.url}/keys/k`, s.keys.google, s.keys.aws.replace('key/1234', 'alias/quorate')]) {
      install(file, succeeded(await wrap(key, fs.readFileSync(file))));
      succeeded(await c.ctl('master-key', 'status'));
      assert.ok(await works());
    }
    assert.doesNotMatch(c.log('n1'), /unusable/);
    assert.equal(c.log('n1').match(/master_key_file is read.*wrapped_keys\W+1\b.*clear_keys\W+0\b/g)?.length, 1);
    assert.match((await c.ctlOffline('master-key', 'add', file)).err, /the keys are wrapped.*--wrap-keys/);
  });

  await t.test('unwraps with an encryption context', async () => {
    const text = succeeded(await wrap(`${s.keys.aws}?purpose=quorate&cluster=a%20b`, fs.readFileSync(file)));
    assert.match((await wrap(s.keys.aws, text.replace('a%20b', 'other'))).err, /invalid ciphertext/);
    for (const key of [`${s.keys.aws}?purpose`, `${s.keys.google}?purpose=quorate`]) assert.match((await wrap(key, newKey())).err, /expected an encryption context/);
    install(file, text);
    s.log = [];
    assert.match(succeeded(await c.ctl('master-key', 'status')), /n1 +yes +yes +wrapped +yes/);
    assert.deepEqual(s.log.findLast(isKms).body.EncryptionContext, { purpose: 'quorate', cluster: 'a b' });
  });

  await t.test('reports a lost permission before a restart does, and its return unasked', async () => {
    s.fault = (call) => isKms(call) && 403;
    assert.match(succeeded(await c.ctl('master-key', 'status')), /wrapped +no +arn:.*status 403/);
    assert.match((await c.ctl('doctor')).out, /n1 could not restart/);
    assert.deepEqual([await metric(c, n, 'master_key_kms_failing'), await works()], [1, true]);
    s.fault = () => null;
    await c.until('the next probe succeeds', async () => await metric(c, n, 'master_key_kms_failing') === 0);
  });

  await t.test('gets a new key after an outage of the KMS', async () => {
    const line = succeeded(await wrap(s.keys.google, newKey()));
    s.fault = (call) => isKms(call) && 403;
    fs.appendFileSync(file, line);
    assert.match((await c.ctl('master-key', 'rotate')).err, /line 2: projects.*status 403: out of order/);
    await logs(/master_key_file is unusable.*status 403/);
    assert.match((await c.ctl('doctor')).out, /n1 cannot load its master_key_file/);
    s.fault = () => null;
    await c.until('the key arrives', async () => await metric(c, n, 'master_key_pending') === 1);
    await c.until('the warning ends', async () => await metric(c, n, 'master_key_unusable') === 0);
  });

  await t.test('serves and stops while the KMS hangs, and does not start without it', async () => {
    const line = succeeded(await wrap(s.keys.azure, newKey())), asked = Promise.withResolvers();
    s.fault = (call) => isKms(call) && new Promise(asked.resolve);
    fs.appendFileSync(file, line);
    await asked.promise;
    await c.apply({ kind: 'team', name: 'b', spec: {} });
    assert.ok(await works());
    assert.equal((await c.kill(n, 'SIGTERM')).code, 0);
    s.fault = (call) => isKms(call) && 403;
    assert.match((await run(binary, ['--config', path.join(c.dir, 'n1.yaml'), '--check'])).err, /line 1: arn:.*status 403/);
    c.run(n);
    assert.equal((await n.gone).code, 1);
    const failures = [503, 429];
    Object.assign(s, { fault: (call) => isKms(call) && failures.pop(), skewMs: 3_600_000 });
    c.run(n);
    await c.until('the stored credential opens', works);
  });

  await t.test('renews tokens with a wrong clock, and after an outage of the exchange', async () => {
    const p = s.provider('anthropic', 'aws');
    Object.assign(s, { skewMs: -3_600_000, lifetime: 2 });
    await c.apply(p);
    await c.until('it is renewed', async () => s.tokens.size >= 2);
    s.fault = (call) => call.path === '/v1/oauth/token' && 503;
    await c.until('the token expires', async () => /status 503/.test((await chat(n, secret, modelOf(p))).text));
    Object.assign(s, { fault: () => null, lifetime: 3600 });
    await c.until('it recovers', () => works(modelOf(p)));
    s.tokens.clear();
    assert.ok(await works(modelOf(p)), 'a revoked token is replaced');
  });

  await t.test('says why an exchange fails, and reads the token file again', async () => {
    const tokenFile = process.env.OPENAI_IDENTITY_TOKEN_FILE, token = fs.readFileSync(tokenFile), p = s.provider('openai', 'file');
    install(tokenFile, 'token-for-someone-else');
    await c.apply(p, s.provider('anthropic', 'file', { workspace_id: 'other' }));
    await logs(/status 401: authentication_error: unknown workspace_id/);
    await logs(/status 401"/);
    assert.doesNotMatch(c.log('n1'), /someone-else/);
    install(tokenFile, token);
    await c.until('the new file is used', () => works(modelOf(p)));
  });

  await t.test('refuses an incomplete federation', async () => {
    for (const [p, why] of [[s.provider('openai', 'none'), /needs identity/], [s.provider('openai', 'file', { audience: 'a' }), /no effect/],
      [s.provider('openai', 'azure', { audience: undefined }), /audience is required/], [s.provider('openai', 'aws', { workspace_id: 'w' }), /only for Anthropic/],
      [s.provider('anthropic', 'aws', { organization_id: undefined }), /Anthropic needs/], [stored.resource('q', { identity: 'file' }), /federation: is required/]]) {
      await assert.rejects(c.apply(p), why);
    }
  });
});

test('--wrap-keys prints nothing that cannot be unwrapped', async (t) => {
  const s = await Services.start(t), line = succeeded(await wrap(s.keys.aws, newKey()));
  s.fault = (call) => call.path.endsWith(':decrypt') && 403;
  for (const [key, input, why] of [[s.keys.google, newKey(), /status 403/], ['alias/quorate', newKey(), /expected a KMS key/], [s.keys.aws, '', /standard input: expected/],
    ['transit/keys/k', newKey(), /needs secrets.vault/], [s.keys.aws, line + line, /same as key 1/], [s.keys.aws, line.replace(' ', ' AAAA'), /invalid ciphertext/],
    [s.keys.aws, line.replace(/\w+\n/, '0'.repeat(16)), /does not match its fingerprint/]]) {
    const r = await wrap(key, input);
    assert.deepEqual([r.code, r.out], [1, '']);
    assert.match(r.err, why);
  }
});

test('the playbooks wrap existing and new keys, and a failure changes nothing', async (t) => {
  const s = await Services.start(t), file = path.join(s.dir, 'master.key'), command = `'${binary}' --wrap-keys ${s.keys.aws}`;
  const ensure = (count, how) => run(path.join(here, '../../ansible/roles/quorate/files/master-key'), [file, count, how]);
  for (const [count, how, code, form] of [[1, '', 0, /^\w{64}\n$/], [2, '', 0, /^(\w{64}\n){2}$/], [1, 'true', 1, /^(\w{64}\n){2}$/], [1, command, 0, /^(arn:.*\n){2}$/],
    [3, '', 1, /^(arn:.*\n){2}$/], [3, command, 0, /^(arn:.*\n){3}$/]]) {
    assert.equal((await ensure(count, how)).code, code);
    assert.match(fs.readFileSync(file, 'utf8'), form);
  }
  assert.equal(succeeded(await ensure(3, command)), '');
});

test('the scripts of the playbooks and the chart accept wrapped keys, but not a lost one', async (t) => {
  const s = await Services.start(t), file = (name) => path.join(s.dir, name), clear = newKey();
  const wrapped = succeeded(await wrap(s.keys.aws, clear)), other = succeeded(await wrap(s.keys.aws, newKey()));
  for (const dir of ['bin', 'etc', 'data', 'new']) fs.mkdirSync(file(dir));
  fs.writeFileSync(file('data/CURRENT'), '');
  fs.copyFileSync(path.join(here, '../../ansible/roles/quorate/files/quorate-node'), file('bin/quorate-node'));
  fs.writeFileSync(file('bin/kubectl'), `#!/bin/sh\ncase $1 in get) base64 -w0 '${file('etc/master.key')}' ;; apply) cat ;; esac\n`, { mode: 0o755 });
  for (const [before, after, code] of [[clear, wrapped, 0], [clear.toUpperCase().trim(), wrapped, 0], [Buffer.from(clear, 'hex'), wrapped, 0], [wrapped, wrapped + other, 0],
    [clear, other, 1], [wrapped + other, wrapped, 1], [wrapped, '', 1]]) {
    fs.writeFileSync(file('etc/master.key'), before);
    fs.writeFileSync(file('new/master.key'), after);
    assert.equal((await run('sh', [file('bin/quorate-node'), 'check-key', file('new/master.key')])).code, code);
    assert.equal((await run(path.join(here, '../../packaging/helm/create-secrets'), [file('new'), 'quorate', '1'], { env: { PATH: `${file('bin')}:${process.env.PATH}` } })).code, code);
    assert.equal(fs.readFileSync(file('new/master.key'), 'utf8'), after);
  }
});
