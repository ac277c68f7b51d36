// Tests per-value budgets and limits (`each`). They apply from a value's first request, under concurrency and on any node.
import assert from 'node:assert';
import { once } from 'node:events';
import http from 'node:http';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';

// Retries on 503, which a busy cluster returns if it cannot commit a new budget in time.
async function ask(c, n, key, user) {
  for (;;) {
    const r = await fetch(`${c.gatewayUrl(n)}/v1/chat/completions`, {
      method: 'POST', headers: { authorization: `Bearer ${key}`, ...(user ? { 'x-quorate-user': user } : {}) },
      body: JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: 'hello' }], max_tokens: 5 }) });
    if (r.status !== 503) return r;
    await r.text();
  }
}

test("each user has their own budget within the team's, from the first request", { timeout: 120000 }, async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  await c.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await c.admin('GET', 'cluster');
    return on === known;
  });
  const window = { every: 'once' };
  await c.apply({ kind: 'team', name: 'dev', spec: {} },
    { kind: 'budget', name: 'team', spec: { match: { team: 'dev' }, unit: 'requests', limit: 60, window } },
    { kind: 'budget', name: 'devs', spec: { match: { team: 'dev' }, each: 'user', unit: 'requests', limit: 7, window } });
  const { secret } = await c.key({ team: 'dev' });
  for (const n of c.nodes) await c.until(`${n.name} knows the key`, async () => (await fetch(`${c.gatewayUrl(n)}/v1/models`, { method: 'HEAD', headers: { authorization: `Bearer ${secret}` } })).status === 200);

  // Send 99 concurrent requests to three nodes for a new user.
  const many = async (user, n) => (await Promise.all(Array.from({ length: n }, async (_, i) => {
    const r = await ask(c, c.nodes[i % 3], secret, user);
    return [r.status, (await r.json()).error?.code];
  }))).reduce((all, [status]) => ({ ...all, [status]: (all[status] ?? 0) + 1 }), {});
  const first = await many('ann', 99);
  assert.ok(first[200] <= 7 && first[200] >= 5, JSON.stringify(first));
  assert.deepEqual(Object.keys(first).sort(), ['200', '429']);
  await c.until('ann has used all of hers', async () => {
    for (const n of c.nodes) await ask(c, n, secret, 'ann');
    return (await c.admin('GET', 'budgets/devs%2Fann/status')).spent === '7';
  });
  assert.equal((await ask(c, c.nodes[1], secret, 'ann')).status, 429);
  assert.equal((await ask(c, c.nodes[1], secret, 'bob')).status, 200);
  assert.equal((await ask(c, c.nodes[1], secret, 'a name of "any" kind')).status, 200);

  // Changing or deleting the budget applies to all users.
  await c.admin('PATCH', 'budgets/devs', { limit: 9 });
  await c.until('ann may again', async () => (await ask(c, c.nodes[2], secret, 'ann')).status === 200);
  assert.match((await c.ctl('budget', 'adjust', 'devs', '-1', '--reason', 'r')).err, /Name one as devs\/VALUE/);
  assert.ok(!(await c.ctl('export')).out.includes('devs/'));
  await c.admin('DELETE', 'budgets/devs');
  await c.until('nobody holds her', async () => (await many('ann', 12))[200] === 12);
  await assert.rejects(c.admin('PUT', 'budgets/x', { match: { user: '*' }, unit: 'requests', limit: 1, window }), /each: user/);

  // A per-key limit works in the same way.
  await c.apply({ kind: 'limit', name: 'keys', spec: { match: { team: 'dev' }, each: 'key', requests_per_day: 4 } });
  const { secret: other } = await c.key({ team: 'dev', name: 'other' });
  await c.until('the key is known', async () => (await ask(c, c.nodes[0], other)).status !== 401);
  let served = 1;
  for (let i = 0; i < 12; i++) served += (await ask(c, c.nodes[i % 3], other)).status === 200;
  assert.ok(served <= 4, `${served}`);
  await c.admin('DELETE', 'keys/other');
});

// A new user's request moves to a newer view, while its guardrails still belong to the view that it began with.
test("a new user's request keeps a guardrail that is deleted while it is in flight", { timeout: 60000 }, async (t) => {
  const service = http.createServer().listen(0, '127.0.0.1');
  await once(service, 'listening');
  t.after(() => { service.close(); service.closeAllConnections(); });
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  await c.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await c.admin('GET', 'cluster');
    return on === known;
  });
  const webhook = { type: 'webhook', url: `http://127.0.0.1:${service.address().port}`, timeout: '30s' };
  await c.apply({ kind: 'team', name: 'dev', spec: {} },
    { kind: 'budget', name: 'devs', spec: { match: { team: 'dev' }, each: 'user', unit: 'requests', limit: 7, window: { every: 'once' } } },
    { kind: 'guardrail', name: 'gate', spec: { match: { team: 'dev' }, on: ['input'], checks: [webhook] } },
    { kind: 'guardrail', name: 'words', spec: { match: { team: 'dev' }, on: ['output'], checks: [{ type: 'list', words: ['hello'] }] } });
  const [node] = c.nodes;
  const newKey = async (name) => {
    const { secret } = await c.key({ team: 'dev', name });
    await c.until(`the node knows the key ${name}`, async () => (await fetch(`${c.gatewayUrl(node)}/v1/models`, { method: 'HEAD', headers: { authorization: `Bearer ${secret}` } })).status === 200);
    return secret;
  };

  const secret = await newKey('first');
  const called = once(service, 'request');
  const pending = ask(c, node, secret, 'ann');
  const [, verdict] = await called;
  await c.admin('DELETE', 'guardrails/words');
  await newKey('second'); // A view with this key is newer than the deletion.
  verdict.writeHead(200, { 'content-type': 'application/json' }).end('{"action":"NONE"}');

  const response = await pending;
  assert.equal(response.status, 403);
  assert.match((await response.json()).error.message, /^The guardrail words /);
});
