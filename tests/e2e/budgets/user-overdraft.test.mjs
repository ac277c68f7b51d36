// Budgets for each user on three nodes, of which one loses the others.
import assert from 'node:assert/strict';
import http from 'node:http';
import { json } from 'node:stream/consumers';
import test, { after } from 'node:test';
import { listen, metric } from '../lib/chat.mjs';
import { allFeatures, ask, closeConnections, keys } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';

// Leases expire soon, so that the counts are exact.
const cluster = await Cluster.start({ nodes: 3, workers: 2, limits: 'lame_duck: 0s, stale: 3s' });
after(async () => { closeConnections(); await cluster.stop(); });
await allFeatures(cluster);

const OPEN = { on_quorum_loss: 'open', overdraft_per_node: 20 };
const [alone, ...others] = cluster.nodes;
const budget = (name, spec, team = name) =>
  ({ kind: 'budget', name, spec: { match: { team }, each: 'user', unit: 'requests', limit: 5, window: { every: 'once' }, ...spec } });
async function team(name, spec) {
  await cluster.apply({ kind: 'team', name, spec: {} }, budget(name, spec));
  return (await cluster.key({ team: name, can: ['delegate'] })).secret;
}
const askAs = (secret, user, model = 'sim/echo', more = {}) =>
  ask(alone, secret, model, more, { 'x-quorate-user': user, 'x-quorate-metadata': JSON.stringify({ app: user }) });
async function served(secret, user, n) {
  const all = await Promise.all(Array.from({ length: n }, () => askAs(secret, user)));
  return all.filter((r) => r.status === 200).length;
}
const status = (name, user) => cluster.admin('GET', `budgets/${name}%2F${user}/status`);
const counts = (name, user, spent) =>
  cluster.until(`${name} counts ${spent} for ${user}`, async () => Number((await status(name, user)).spent) === spent);

const witness = await team('witness', { each: undefined, limit: 1000 });
async function loseQuorum() {
  await cluster.until('it serves', async () => (await ask(alone, witness, 'sim/echo')).status === 200);
  await cluster.caughtUp();
  await Promise.all(others.map((n) => cluster.kill(n)));
  await cluster.until('leases have expired', async () => (await ask(alone, witness, 'sim/echo')).status === 503);
}
async function heal() {
  others.forEach((n) => cluster.run(n));
  await cluster.ready();
}

test('mistakes are refused with their cause', async () => {
  for (const [spec, why] of [[{ overdraft_per_value: 1 }, /overdraft_per_value: expected at most overdraft_per_node/],
    [{ ...OPEN, overdraft_per_value: 21 }, /overdraft_per_value: expected at most/], [{ ...OPEN, overdraft_per_value: 0 }, /above 0/],
    [{ ...OPEN, each: undefined, overdraft_per_value: 1 }, /overdraft_per_value: only for a budget with each/],
    [{ ...OPEN, prepaid: true, unit: 'usd', limit: undefined, window: undefined }, /prepaid budget cannot be open/]]) {
    await assert.rejects(cluster.apply(budget('wrong', spec, 'witness')), why);
  }
});

test('users share the overdraft of a node, and each is booked afterwards', { timeout: 240000 }, async () => {
  const [chat, part, apps] = [await team('chat', OPEN), await team('part', { ...OPEN, overdraft_per_value: 2 }), await team('apps', { ...OPEN, each: 'tag.app' })];
  await cluster.apply(...['soft', 'shadow'].map((mode) => budget(mode, { mode, limit: 1 }, 'chat')));
  assert.deepEqual([await served(chat, 'spent', 5), await served(chat, 'half', 2), await served(chat, 'raised', 1)], [5, 2, 1]);
  await cluster.admin('POST', 'budgets/chat%2Fraised/override', { limit: '8', until: new Date(Date.now() + 3600000).toISOString(), reason: 'a launch' });
  await Promise.all([counts('chat', 'spent', 5), counts('chat', 'half', 2), counts('chat', 'raised', 1)]);
  const { key: child } = (await keys(alone, chat, 'POST', '', { amount: '1usd' })).body;
  await loseQuorum();

  assert.equal((await askAs(chat, 'spent')).body.error.code, 'budget_exceeded');
  assert.equal((await askAs(child, 'delegated')).body.error.code, 'budget_unavailable');
  assert.deepEqual(await Promise.all(['half', 'raised', 'new'].map((user) => served(chat, user, 9))), [3, 7, 5]);
  const crowd = Array.from({ length: 30 }, (_, i) => `user-${i}`), got = await Promise.all(crowd.map((user) => served(chat, user, 1)));
  assert.equal(got.reduce((a, b) => a + b), 5);
  assert.match((await askAs(chat, 'late')).body.error.message, /chat\/late.*its overdraft is used up/);
  assert.deepEqual([await served(part, 'ann', 4), await served(apps, 'search', 9)], [2, 5]);
  assert.match((await askAs(part, 'ann')).body.error.message, /its own part of the overdraft is used up/);
  assert.ok(await metric(cluster, alone, 'budget_unbooked') > 0);

  await heal();
  const bill = [['spent', 5], ['half', 5], ['raised', 8], ['new', 5], ...crowd.filter((_, i) => got[i]).map((user) => [user, 1])];
  for (const name of ['chat', 'soft', 'shadow']) for (const [user, spent] of bill) await counts(name, user, spent);
  await Promise.all([counts('part', 'ann', 2), counts('apps', 'search', 5)]);
  assert.equal((await status('chat', 'new')).overrun, '0');
  assert.equal((await askAs(chat, 'new')).body.error.code, 'budget_exceeded');

  // The next outage has the whole amount again, and a crash in it loses nothing.
  await loseQuorum();
  assert.deepEqual([await served(chat, 'new', 1), await served(chat, 'next', 3)], [0, 3]);
  await cluster.kill(alone);
  cluster.run(alone);
  await heal();
  await counts('chat', 'next', 3);
  await cluster.until('nothing is left to book', async () => await metric(cluster, alone, 'budget_unbooked') === 0);
  assert.equal((await status('chat', 'new')).spent, '5');
});

test('clamp fits a new user\'s requests into their limit', { timeout: 240000 }, async (t) => {
  const limits = [];
  const provider = http.createServer(async (request, response) => {
    if (request.method !== 'POST') return response.end('{"data":[]}');
    const body = await json(request);
    limits.push(body.max_tokens ?? body.max_completion_tokens);
    response.setHeader('content-type', 'application/json');
    response.end(JSON.stringify({ id: 'c', object: 'chat.completion', model: 'm', usage: { prompt_tokens: 0, completion_tokens: 1000 },
      choices: [{ index: 0, message: { role: 'assistant', content: 'ok' }, finish_reason: 'stop' }] }));
  });
  await listen(t, provider);
  await cluster.apply(
    { kind: 'provider', name: 'p', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${provider.address().port}/v1`, reasoning_bounded: true } },
    { kind: 'model', name: 'p/m', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 10, max_output_tokens: 64000 } });
  const small = { ...OPEN, unit: 'usd', limit: 0.25 };
  const [clamped, whole] = [await team('clamped', { ...small, clamp: true }), await team('whole', { ...small, clamp: false })];
  const large = async (secret) => (await askAs(secret, 'ann', 'p/m', { max_tokens: 64000 })).status;
  await loseQuorum();

  assert.deepEqual(await Promise.all(Array.from({ length: 6 }, () => large(clamped))), Array(6).fill(200));
  assert.ok(limits.every((limit) => limit >= 1000 && limit <= 25000), String(limits));
  assert.equal(await large(whole), 429);
  await heal();
  await counts('clamped', 'ann', 0.06);
});
