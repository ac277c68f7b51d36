// Hard budgets count what a provider might have billed beyond an estimate. Nothing else does.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import path from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { allFeatures, ask, closeConnections, keys } from '../lib/children.mjs';
import { binary, Cluster } from '../lib/cluster.mjs';
import { addCuttingProvider, CUT } from '../lib/cutting-provider.mjs';
import { FakeClock, FAKETIME } from '../lib/fake-clock.mjs';
import { MONTH, november } from '../lib/reconcile.mjs';

const nano = (usd) => Math.round(1e9 * usd);
// Unclamped, so that the doubt of a lost call is that of the output limit which it asked for.
const budget = (name, team, more) => ({ kind: 'budget', name,
  spec: { match: { team }, unit: 'usd', limit: 5, window: { every: 'once' }, clamp: false, ...more } });

async function start(t, settings) {
  const c = await Cluster.start(settings);
  t.after(() => { closeConnections(); return c.stop(); });
  await addCuttingProvider(t, c);
  await c.apply(...['a', 'b'].map((name) => ({ kind: 'team', name, spec: {} })));
  const status = (name) => c.admin('GET', `budgets/${encodeURIComponent(name)}/status`);
  const statusAt = (name, usd) => c.until(`${name} counts ${usd} USD`, async () => {
    const found = await status(name);
    return found.spent >= usd && found;
  });
  const usage = (team, requests) => c.until('usage has the requests', async () =>
    (await c.admin('GET', 'usage?by=team')).rows.find((row) => row.team === team && row.requests === requests));
  const cut = async (node, secret) => assert.equal((await ask(node, secret, 'cutting/m', CUT, { 'x-quorate-user': 'ada' })).status, 502);
  return { c, status, statusAt, usage, cut };
}

test('doubt on three nodes', { timeout: 120000 }, async (t) => {
  const { c, status, statusAt, usage, cut } = await start(t, { nodes: 3 });
  await allFeatures(c);
  await c.apply(budget('hard', 'a', { alerts: [50] }), budget('soft', 'a', { mode: 'soft' }), budget('users', 'a', { each: 'user' }), budget('runs', 'b'));
  const [plain, parent] = [await c.key({ team: 'a' }), await c.key({ team: 'b', can: ['delegate'] })];
  await c.caughtUp();
  await Promise.all(c.nodes.map((node) => cut(node, plain.secret)));
  const { cost_usd: cost, unconfirmed_usd: unconfirmed } = await usage('a', 3);

  await t.test('without a hard budget, a record mentions none', async () => {
    await c.apply({ kind: 'team', name: 'free', spec: {} }, budget('watch', 'free', { mode: 'soft' }));
    await cut(c.nodes[0], (await c.key({ team: 'free' })).secret);
    const { why } = await c.until('it is recorded', async () => (await c.admin('GET', 'requests?team=free')).items[0]);
    assert.deepEqual([/is an estimate/.test(why), /doubt/.test(why)], [true, false], why);
  });

  await t.test('only hard budgets count it, and they show it apart', async () => {
    assert.ok(cost > 0 && cost < 0.1 && unconfirmed === cost, cost);
    for (const name of ['hard', 'users/ada']) {
      const s = await statusAt(name, 3);
      assert.deepEqual([s.spent - s.doubt, s.unconfirmed, s.left].map(nano), [cost, cost, 5 - s.spent].map(nano), name);
    }
    const soft = await statusAt('soft', Number(cost)), { doubt } = await status('hard');
    assert.deepEqual([soft.spent, soft.doubt], [cost, '0']);
    assert.equal((await c.admin('GET', 'budgets/users/values')).doubt, doubt);
    assert.match((await c.ctl('budget', 'status', 'hard', '-o', 'wide')).out, /UNCONFIRMED +DOUBT +SET ASIDE\n/);
    const explained = await c.until('the records have the doubt', async () => {
      const found = [...JSON.stringify(await c.admin('GET', 'requests?team=a')).matchAll(/at least ([\d.]+) USD of doubt/g)];
      return found.length === 3 && found;
    });
    assert.equal(nano(explained.reduce((sum, [, usd]) => sum + Number(usd), 0)), nano(doubt));
    assert.match(await c.ctlOnTerminal('usage', '--filter', 'team=a'), RegExp(`Total cost: ${cost} USD, of which ${cost} is unconfirmed`));
    const { items: events } = await c.admin('GET', 'events?follow=false');
    assert.equal(events.find((event) => event.type === 'budget.alert' && event.budget === 'hard').doubt, doubt);
  });

  await t.test('statements have the estimate, and mark it', async () => {
    for (const query of ['team=a', 'team=a&user=ada']) {
      const { items: [statement] } = await c.admin('GET', `statements?${query}`);
      assert.deepEqual([statement.total_usd, statement.unconfirmed_usd], [cost, cost], query);
      assert.match(statement.lines[0].description, /USD of the cost unconfirmed/);
    }
  });

  await t.test('budget resolve settles the estimates and the doubt', async () => {
    assert.equal((await c.ctl('budget', 'resolve', 'hard', '--actual', '0.5usd', '--reason', 'invoice')).code, 0);
    const s = await status('hard');
    assert.deepEqual([s.spent, s.unconfirmed, s.doubt], ['0.5', '0', '0']);
  });

  await t.test('the doubt of child keys ends up in the budget that they were set aside from', async () => {
    const [node] = c.nodes;
    const { body: run } = await keys(node, parent.secret, 'POST', '', { amount: '3usd', set_aside: true, can: ['delegate'] });
    const { body: branch } = await keys(node, run.key, 'POST', '', { amount: '2usd' });
    await cut(node, branch.key);
    const seen = await c.until('the run counts it', async () => {
      const { body } = await keys(node, run.key, 'GET', '/self');
      return body.doubt > 0.04 && body;
    });
    assert.equal(nano(seen.spent - seen.doubt), nano((await usage('b', 1)).cost_usd));
    await keys(node, parent.secret, 'DELETE', `/${run.id}`);
    await c.until('the budget has it', async () => (await status('runs')).doubt === seen.doubt);
    assert.equal((await status('runs')).spent, seen.spent);
  });

  await t.test("a run's bill has only the cost", async () => {
    const script = `curl -s "$OPENAI_BASE_URL/chat/completions" -H "Authorization: Bearer $OPENAI_API_KEY" -d '${JSON.stringify({ model: 'cutting/m', ...CUT })}'`;
    const env = { PATH: '/usr/bin:/bin', HOME: c.dir, QUORATE_GATEWAYS: c.gatewayUrl(c.nodes[1]), QUORATE_KEY: parent.secret };
    const { stderr } = await promisify(execFile)(path.join(path.dirname(binary), 'quoratectl'), ['run', '--budget', '4usd', '--', 'sh', '-c', script], { env });
    assert.match(stderr, /spent 0\.0\d+ of 4 USD.*\n.*also counted 0\.04\d* USD of doubt/);
  });
});

for (const journal of ['watermark', 'strict']) {
  test(`a crash does not turn doubt into usage (${journal} journal)`, { timeout: 60000 }, async (t) => {
    const { c, status, statusAt, usage, cut } = await start(t, { nodes: 1, journal: () => journal });
    await allFeatures(c);
    await c.apply(budget('hard', 'a'));
    await cut(c.nodes[0], (await c.key({ team: 'a' })).secret);
    const { doubt } = await statusAt('hard', 1);
    await usage('a', 1);
    await c.kill(c.nodes[0]);
    c.run(c.nodes[0]);
    await c.ready();
    const after = await status('hard'), { total } = await c.admin('GET', 'usage?total=true');
    assert.deepEqual([after.doubt, nano(total.cost_usd)], [doubt, nano(after.spent - doubt)]);
  });
}

test("an invoice's difference goes to the team and the user with estimates", { skip: !FAKETIME && 'it needs libfaketime', timeout: 60000 }, async (t) => {
  const clock = new FakeClock(november(3)), { c, usage, cut } = await start(t, { nodes: 1, env: clock.env });
  await allFeatures(c);
  const [a, b] = [await c.key({ team: 'a' }), await c.key({ team: 'b' })];
  await cut(c.nodes[0], a.secret);
  for (const { secret } of [a, b]) await ask(c.nodes[0], secret, 'cutting/m', { max_tokens: 100000 }, { 'x-quorate-user': 'bob' });
  await Promise.all([usage('a', 2), usage('b', 1)]);
  await clock.move(c, november(33));
  const booked = await clock.lend(() => c.ctl('reconcile', 'cutting', '--month', MONTH, '--total', '2.40', '--close', '--invoice', 'I-1'));
  assert.equal(booked.code, 0, booked.err);
  const total = async (query) => Number((await c.admin('GET', `statements?month=${MONTH}&${query}`)).items[0].total_usd).toFixed(2);
  assert.deepEqual(await Promise.all(['team=b', 'team=a&user=bob', 'team=a&user=ada'].map(total)), ['1.00', '1.00', '0.40']);
});
