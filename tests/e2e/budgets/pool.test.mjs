// Budgets that borrow from a shared pool, on three nodes.
import assert from 'node:assert/strict';
import test, { after } from 'node:test';
import { addPool, checkPool } from '../../fixtures/sample-pool.mjs';
import { allFeatures, ask, closeConnections, keys } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { isHealthProbe, provider } from '../lib/provider.mjs';

const c = await Cluster.start({ nodes: 3 });
after(async () => { closeConnections(); await c.stop(); });
await allFeatures(c);

// A token costs 0.001 USD, and a response has ten.
const vendor = await provider({ after }, {
  '/chat/completions': () => ({ id: 'c', object: 'chat.completion', model: 'm', usage: { prompt_tokens: 1, completion_tokens: 10 },
    choices: [{ index: 0, finish_reason: 'stop', message: { role: 'assistant', content: 'Hi' } }] }),
});
await c.apply({ kind: 'provider', name: 'v', spec: { dialect: 'openai', base_url: `${vendor.url}/v1`, allow_private: true } },
  { kind: 'model', name: 'v/m', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 1000, max_output_tokens: 20000 } });
const calls = () => vendor.asked.filter((q) => q.body && !isHealthProbe(q.bytes.toString()));

const budget = (name, spec) => ({ kind: 'budget', name, spec: { unit: 'usd', window: { every: 'once' }, ...spec } });
const pool = (name, limit, more) => budget(name, { pool: true, limit, ...more });
const member = (team, limit, from, max, more) => budget(team, { match: { team }, limit, borrow: { from, max }, ...more });
const team = (name) => ({ kind: 'team', name, spec: {} });
const status = (name) => c.admin('GET', `budgets/${encodeURIComponent(name)}/status`);
const hasSpent = (name, usd) => c.until(`${name} has spent ${usd}`, async () => (await status(name)).spent === usd);
async function keyOf(spec) {
  const { secret } = await c.key(spec);
  await c.caughtUp();
  return secret;
}

// Repeats a request that only has to wait.
const send = (node, secret, more, headers) => c.until('the request is served or refused', async () => {
  const r = await ask(node, secret, 'v/m', more, headers);
  return (r.status === 200 || r.body.error.code === 'budget_exceeded') && r;
});
// Takes the nodes in turn. Returns how many requests were served, and the refusal.
async function drain(secret, more, headers, first = 0) {
  for (let served = 0; ; served++) {
    const r = await send(c.nodes[(first + served) % 3], secret, more, headers);
    if (r.status !== 200) return { served, error: r.body.error };
  }
}

test('a pool and its members must fit together, and only an admin connects them', async () => {
  await c.apply(team('rules'), pool('common', 5), budget('plain', { match: { team: 'rules' }, limit: 5 }));
  for (const [resource, why] of [[pool('p', 5, { match: { team: 'rules' } }), /match: does not apply to a pool/],
    [pool('p', 5, { on_quorum_loss: 'open', overdraft_per_node: 1 }), /does not apply to a pool/],
    [pool('p', 5, { borrow: { from: 'common', max: 1 } }), /borrow: does not apply to a pool/], [pool('p', 5, { mode: 'soft' }), /only for mode hard/],
    [pool('p', 5, { pool: false }), /match: required/], [member('rules', 1, 'plain', 1), /must exist and have pool: true/],
    [member('rules', 1, 'nowhere', 1), /nowhere/], [member('rules', 1, 'common', 0), /max: expected an amount above 0/],
    [member('rules', 1, 'common'), /max: required/], [member('rules', 1, 'common', 1, { mode: 'soft' }), /only for a hard budget/],
    [member('rules', 1, 'common', 1, { unit: 'tokens' }), /same unit/], [member('rules', 1, 'common', 1, { counts: 'cost' }), /same unit and counts/]]) {
    await assert.rejects(c.apply(resource), why);
  }
  await c.apply(member('rules', 1, 'common', '2usd'));
  await c.apply(pool('common', 6));
  assert.equal((await status('rules')).borrow.available, '2', 'a member outlasts a change of its pool');
  await assert.rejects(c.admin('DELETE', 'budgets/common'), /rules borrows from common/);
  await assert.rejects(c.apply(pool('common', 5, { unit: 'tokens' })), /same unit/);

  const { secret } = await c.admin('POST', 'tokens', { name: 'lead', role: 'team', team: 'rules' });
  const byTeam = async (path, body) => {
    const r = await fetch(`http://127.0.0.1:${c.nodes[0].admin}/admin/v1/${path}`,
      { method: body ? 'POST' : 'GET', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify(body) });
    return `${r.status} ${await r.text()}`;
  };
  await c.caughtUp();
  assert.match(await byTeam('apply', { resources: [member('rules', 1, 'common', 5, { each: 'user' })] }), /^403.*Only an admin/);
  assert.match(await byTeam('apply', { resources: [pool('own', 5)] }), /^403/);
  assert.match(await byTeam('budgets/common/status'), /^404/);
  assert.match(await byTeam('budgets/rules/status'), /"borrow":\{"from":"common","max":"2","borrowed":"0"\}/);
  await c.admin('DELETE', 'budgets/rules');
  await c.admin('DELETE', 'budgets/common');
});

test('the own amount goes first, one request is paid from both, and a refund repays the pool', async () => {
  await c.apply(team('a'), team('b'), pool('shared', 0.05), member('a', 0.025, 'shared', 0.035), member('b', 0.01, 'shared', 1));
  const [a, b, sees] = [await keyOf({ team: 'a' }), await keyOf({ team: 'b' }), await keyOf({ team: 'b', see_amounts: true })];

  const capped = await drain(a);
  assert.equal(capped.served, 6);
  assert.deepEqual([capped.error.name, capped.error.pool], ['a', 'shared']);
  assert.match(capped.error.message, /The budget a has too little left.*may borrow at most 0\.035 USD from the pool shared/);
  await hasSpent('shared', '0.035');
  const { spent, overrun, borrow, refusing } = await status('a');
  assert.deepEqual([spent, overrun, refusing, borrow], ['0.06', '0', true, { from: 'shared', max: '0.035', borrowed: '0.035', available: '0' }]);

  // The pool's last 0.005 USD are too little for a request, and nobody's business without see_amounts.
  const first = await send(c.nodes[0], b);
  assert.ok(Number(first.headers['x-quorate-budget-remaining-usd'] ?? 0) <= 0.01);
  const emptied = await drain(b);
  assert.equal(emptied.served, 1);
  assert.match(emptied.error.message, /The budget b has too little left.*the pool shared, which has too little left/);
  assert.doesNotMatch(JSON.stringify(emptied.error), /0\.005/);
  await hasSpent('shared', '0.045');
  await c.until('the amount is shown', async () => (await send(c.nodes[0], sees)).body.error.left === '0.005');

  await c.admin('POST', 'budgets/a/adjust', { amount: '0.04', reason: 'refund' });
  assert.deepEqual([(await status('shared')).spent, (await status('a')).spent], ['0.01', '0.02']);
  await c.until('the other member can use that', async () => (await send(c.nodes[0], b)).status === 200);

  await c.admin('PATCH', 'budgets/b', { limit: 0 });
  await c.until('a limit of 0 stops borrowing', async () => (await status('b')).held === '0' && (await send(c.nodes[0], b)).status === 429);
  assert.equal((await status('b')).borrow.available, '0');
});

test('a request is sized by what can be borrowed, and other budgets remain ceilings', async () => {
  await c.apply(team('large'), pool('deep', 1000), member('large', 0.1, 'deep', 500));
  const secret = await keyOf({ team: 'large', can: ['delegate'] });
  for (const node of c.nodes) {
    assert.equal((await send(node, secret, { max_tokens: 15000 })).status, 200);
    assert.equal(calls().at(-1).body.max_tokens ?? calls().at(-1).body.max_completion_tokens, 15000);
  }
  await hasSpent('large', '0.03');
  assert.equal((await status('deep')).spent, '0', 'what a request did not use is not borrowed');

  const child = await keys(c.nodes[0], secret, 'POST', '', { amount: '2usd', set_aside: true });
  await hasSpent('deep', '1.93');
  assert.match((await status('large')).state, /^(ok|running_out)$/, 'a budget that can borrow is not exceeded');
  await keys(c.nodes[0], secret, 'DELETE', `/${child.body.id}`);
  await hasSpent('deep', '0');

  await c.apply(budget('ceiling', { match: { team: 'large' }, limit: 0.12 }));
  await c.caughtUp();
  const { error } = await drain(secret);
  assert.deepEqual([error.name, error.pool], ['ceiling', undefined]);
});

test('each user of a team borrows up to the cap', async () => {
  await c.apply(team('devs'), pool('spare', 0.05, { window: { every: 'rolling 30d' } }), member('devs', 0.02, 'spare', 0.03, { each: 'user' }));
  const secret = await keyOf({ team: 'devs' }), served = [];
  for (const user of ['ann', 'bob', 'cy']) served.push((await drain(secret, { user })).served);
  assert.deepEqual(served, [5, 4, 2]);
  await hasSpent('spare', '0.05');
  assert.equal((await status('devs/bob')).borrow.borrowed, '0.02');
});

test('forty teams on three nodes can spend 95 % of a pool, and no more than all of it', { timeout: 240000 }, async () => {
  const teams = Array.from({ length: 40 }, (_, i) => `t${i}`), before = calls().length;
  await c.apply(pool('company', 4), ...teams.flatMap((name) => [team(name), member(name, 0.025, 'company', 1)]));
  const secrets = await Promise.all(teams.map(async (name) => (await c.key({ team: name })).secret));
  await c.caughtUp();

  // Ten teams leave early, with credit of the pool still on the nodes.
  const served = await Promise.all(secrets.map(async (secret, i) => {
    if (i >= 10) return (await drain(secret, { max_tokens: 40 }, {}, i)).served;
    let n = 0;
    for (const node of [...c.nodes, ...c.nodes]) n += (await send(node, secret, { max_tokens: 40 })).status === 200;
    return n;
  }));
  const borrowed = served.reduce((sum, n) => sum + Math.max(0, 10 * n - 25), 0);
  assert.equal(calls().length - before, served.reduce((sum, n) => sum + n));
  assert.ok(borrowed >= 3800 && borrowed <= 4000, `${borrowed} of 4000`);
  await hasSpent('company', String(borrowed / 1000));
});

test('a loan outlasts a restart', async () => {
  await addPool(c);
  await Promise.all(c.nodes.map((n) => c.kill(n)));
  c.nodes.forEach((n) => c.run(n));
  await c.ready();
  await c.caughtUp();
  await checkPool(c);
});
