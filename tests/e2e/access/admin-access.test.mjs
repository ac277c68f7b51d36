// Administration through a gateway node without an admin token, the admin listener's allowlist, and throttled authentication.
import assert from 'node:assert';
import crypto from 'node:crypto';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { Cluster } from '../lib/cluster.mjs';

const OFFICE = '127.0.5.0/24';
let c, n1, g1, key;

async function send(port, method, where, token, body, headers = {}) {
  const r = await fetch(`http://127.0.0.1:${port}${where}`, { method, body: body && JSON.stringify(body), headers: { authorization: `Bearer ${token}`, ...headers } });
  return { status: r.status, headers: r.headers, body: await r.json().catch(() => null) };
}
const admin = (n, method, where, ...rest) => send(n.admin, method, `/admin/v1/${where}`, ...rest);
const from = (address) => ({ 'x-forwarded-for': address });
const lastAudit = async () => (await c.admin('GET', 'audit?newest=1')).changes.at(-1);

before(async () => {
  c = await Cluster.start({ nodes: 1, workers: 2, more: `trusted_proxies: [127.0.0.1]\nadmin_allowed_ips: [127.0.0.1, ${OFFICE}]` });
  [n1] = c.nodes;
  g1 = await c.addGateway('g1', 'local', (text) => text.replace(/^admin_token_file: .*\n/m, ''));
  await c.ready();
  await c.admin('PUT', 'teams/a', {}, g1);
  key = (await c.admin('POST', 'keys', { team: 'a', name: 'a' }, g1)).secret;
});
after(() => c.stop());

test('a gateway without a token forwards changes, and answers reads itself', async () => {
  assert.equal((await c.admin('GET', 'cluster', undefined, g1)).upstream, 'n1');
  const put = await admin(g1, 'PUT', 'teams/b', c.token, {});
  assert.equal((await admin(g1, 'GET', 'teams/b?stale=true', c.token)).headers.get('etag'), put.headers.get('etag'));
  assert.equal((await lastAudit()).who, 'admin');
  assert.equal((await admin(g1, 'PUT', 'teams/b', c.token, { models: ['x'] }, { 'if-match': '"1"' })).status, 409);
  assert.equal((await admin(g1, 'PUT', 'teams/b', c.token, { nonsense: 1 })).status, 400);
  await c.admin('PUT', 'providers/sim', { dialect: 'sim' }, g1);
  await c.admin('GET', `providers?secrets_for=${encodeURIComponent((await c.admin('GET', 'cluster')).public_key)}`, undefined, g1);
  assert.equal((await lastAudit()).what, 'export_secrets');
});

test('a forwarded token keeps its name and role, and its replicated hash is worth nothing', async () => {
  const { secret } = await c.admin('POST', 'tokens', { name: 'ann', role: 'admin' }, g1);
  assert.ok((await admin(g1, 'PUT', 'teams/c', secret, {})).status < 300);
  assert.equal((await lastAudit()).who, 'ann');
  assert.equal((await admin(g1, 'PUT', 'teams/d', await c.developer('a'), {})).status, 403);
  await c.admin('DELETE', 'tokens/ann', undefined, g1);
  for (const token of [secret, key, crypto.createHash('sha256').update(c.token).digest('hex')]) {
    assert.equal((await admin(g1, 'PUT', 'teams/d', token, {})).status, 401);
    assert.equal((await admin(g1, 'GET', 'teams', token)).status, 401);
  }
});

test('a token that only the gateway knows changes nothing', async () => {
  const own = 'a-token-of-the-gateway-alone';
  fs.writeFileSync(path.join(c.dir, 'own.token'), own);
  const g2 = await c.addGateway('g2', 'local', (text) => text.replace('admin.token', 'own.token'));
  await c.ready();
  assert.equal((await admin(g2, 'GET', 'teams', own)).status, 200);
  for (const [method, where, body] of [['PUT', 'providers/p', { dialect: 'sim' }], ['POST', 'tokens', { name: 'x', role: 'admin' }], ['POST', 'cluster/add', { name: 'n9' }]]) {
    assert.equal((await admin(g2, method, where, own, body)).status, 401, where);
  }
  await c.kill(g2, 'SIGTERM');
  assert.doesNotMatch(c.log('n1'), /may not make/);
});

const metric = async (n, name) => Number(new RegExp(`^quorate_${name} (\\S+)`, 'm').exec(await (await fetch(`http://127.0.0.1:${n.admin}/metrics`)).text())[1]);

// The server stands still during `act`, so the gateway's calls to it stay pending.
async function whileServerIsStopped(act) {
  n1.process.kill('SIGSTOP');
  try {
    return await act();
  } finally {
    n1.process.kill('SIGCONT');
  }
}

test('a forwarded read stops when its client leaves', async () => {
  const { secret } = await c.admin('POST', 'tokens', { name: 'mover', role: 'admin' }, g1);
  const where = `/admin/v1/providers?secrets_for=${encodeURIComponent((await c.admin('GET', 'cluster')).public_key)}`;
  let round = 0;
  const write = async () => assert.ok((await admin(g1, 'PUT', `teams/round-${round++}`, secret, {})).status < 300);
  // The server finds the read and its cancellation together, so it stops before it audits the export.
  await c.until('the server cancels a read', async () => {
    await write();
    const before = await metric(n1, 'requests_total');
    await whileServerIsStopped(async () => {
      await assert.rejects(fetch(`http://127.0.0.1:${g1.admin}${where}`, { headers: { authorization: `Bearer ${secret}` }, signal: AbortSignal.timeout(100) }));
      await setTimeout(60); // Nothing shows when the gateway has sent its message.
    });
    await write();
    assert.equal(await metric(n1, 'requests_total') - before, 3, 'the read, the write and the scrape');
    return (await c.admin('GET', 'audit?newest=1')).changes.slice(-2).every((change) => change.name?.startsWith('round-'));
  });
  await c.until('a read is served', async () => (await send(g1.admin, 'GET', where, secret)).status === 200);
  assert.equal((await lastAudit()).what, 'export_secrets');
});

test('at most 256 tokens wait for a server to check them', async () => {
  let calls;
  await c.until('one is refused', () => whileServerIsStopped(async () => {
    calls = Array.from({ length: 257 }, (_, i) => admin(g1, 'GET', 'whoami', c.token, undefined, from(`127.0.5.${i % 200 + 10}`)));
    return /Too many unknown tokens/.test((await Promise.race(calls)).body.error?.message);
  }).finally(() => Promise.all(calls)));
  assert.equal((await Promise.all(calls)).filter((r) => /Too many unknown tokens/.test(r.body.error?.message)).length, 1);
  await c.until('the checks are counted out', async () => (await admin(g1, 'GET', 'whoami', c.token)).status === 200);
});

test('the admin listener serves only the listed networks', async () => {
  for (const n of [n1, g1]) {
    for (const where of ['/admin/v1/teams', '/admin/v1/oidc', '/ui/', '/metrics']) {
      assert.equal((await send(n.admin, 'GET', where, c.token, undefined, from('127.0.5.9'))).status, 200, where);
      for (const address of ['127.0.6.9', '127.0.5.9, 127.0.6.9', 'nonsense']) {
        const r = await send(n.admin, 'GET', where, c.token, undefined, from(address));
        assert.deepEqual([r.status, r.body.error.code], [403, 'ip_not_allowed']);
      }
    }
    assert.equal((await admin(n, 'PUT', 'teams/e', c.token, {}, from('127.0.6.9'))).status, 403);
    assert.equal((await send(n.gateway, 'GET', '/v1/models', key, undefined, from('127.0.6.9'))).status, 200);
  }
});

for (const [port, where, address] of [['admin', '/admin/v1/whoami', '127.0.5.1'], ['gateway', '/v1/models', '127.0.5.2']]) {
  test(`failures on the ${port} port are delayed, while valid credentials and other addresses overtake them`, async () => {
    const ask = async (token, as = address) => (await send(n1[port], 'GET', where, token, undefined, from(as))).status;
    const started = performance.now();
    let left = 150;
    const guesses = Array.from({ length: left }, (_, i) => ask(`guess-${i}`).finally(() => left--));
    await c.until('the first fifty are answered', async () => left <= 100);
    assert.deepEqual(await Promise.all([ask(port === 'admin' ? c.token : key), ask('guess', '127.0.5.3')]), [200, 401]);
    assert.ok(left > 0);
    assert.deepEqual([...new Set(await Promise.all(guesses))], [401]);
    assert.ok(performance.now() - started > 1900);
  });
}

test('a delayed failure copes with a body that is large, malformed or cut off', async () => {
  const address = from('127.0.5.4'), targets = [[n1.gateway, '/v1/chat/completions'], [n1.admin, '/admin/v1/keys']];
  let left = 100;
  const guesses = Array.from({ length: left }, () => admin(n1, 'GET', 'whoami', 'guess', undefined, address).finally(() => left--));
  await c.until('the first fifty are answered', async () => left <= 50);
  const sockets = targets.flatMap(([port, where]) => ['nonsense\r\n', '5\r\nab'].map((chunk) => {
    const socket = net.connect({ port, host: '127.0.0.1', allowHalfOpen: true }).on('error', () => {}).resume();
    socket.write(`POST ${where} HTTP/1.1\r\nhost: x\r\nx-forwarded-for: 127.0.5.4\r\ntransfer-encoding: chunked\r\n\r\n${chunk}`);
    return socket;
  }));
  const large = targets.map(([port, where]) => send(port, 'POST', where, 'guess', { text: 'x'.repeat(300000) }, address));
  const answers = await Promise.all([...guesses, ...large]).finally(() => sockets.forEach((s) => s.destroy()));
  assert.deepEqual([...new Set(answers.map((r) => r.status))], [401]);
  assert.equal((await admin(n1, 'GET', 'whoami', c.token)).status, 200);
});

test('a server takes forwarded requests only from a gateway in its listed networks', async () => {
  const put = () => admin(g1, 'PUT', 'teams/f', c.token, {}, from('127.0.5.9'));
  await c.kill(n1, 'SIGTERM');
  assert.equal((await put()).status, 503);
  c.edit(n1, (text) => text.replace(`127.0.0.1, ${OFFICE}`, OFFICE));
  c.run(n1);
  const { body } = await c.until('the server is back', () => put().then((r) => r.status !== 503 && r));
  assert.match(body.error.message, /127\.0\.0\.1.* is not in admin_allowed_ips/);
});
