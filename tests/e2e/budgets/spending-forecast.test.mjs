// Tests the forecast of a budget, and of a team without one: unknown at first, then a trend, then a sudden rise with its event.
import assert from 'node:assert/strict';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { FakeClock, FAKETIME } from '../lib/fake-clock.mjs';
import { slackServer } from '../lib/slack.mjs';

test('the forecast of spending', { skip: !FAKETIME && 'libfaketime is not installed', timeout: 300000 }, async (t) => {
  const start = Date.parse('2026-06-09T00:30:00Z'), clock = new FakeClock(start), slack = await slackServer(t);
  const cluster = await clock.lend(() => Cluster.start({ nodes: 1, env: clock.env }));
  t.after(() => cluster.stop());
  await cluster.until('the event is known', () => cluster.apply(
    ...['capped', 'free'].map((name) => ({ kind: 'team', name, spec: {} })),
    { kind: 'model', name: 'sim/echo', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 1000000 } },
    { kind: 'budget', name: 'month', spec: { match: { team: 'capped' }, unit: 'usd', limit: 400, window: { every: 'month' } } },
    { kind: 'webhook', name: 'slack', spec: { format: 'slack', secret: { value: slack.url }, events: ['budget.running_out'] } }));
  const keys = [await cluster.key({ team: 'capped' }), await cluster.key({ team: 'free' })];
  const spendDollar = () => Promise.all(keys.map(({ secret }) => cluster.until('a request is served', async () =>
    (await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` },
      body: JSON.stringify({ model: 'sim/echo', max_tokens: 1, messages: [{ role: 'user', content: 'Hi' }] }) })).ok)));
  const both = () => Promise.all(['budgets/month/status', 'usage/forecast?team=free'].map((where) => cluster.admin('GET', where)));
  const settled = (usd) => cluster.until('it is counted', async () => (await both()).every((s) => Number(s.spent) === usd));

  await spendDollar();
  await settled(1);
  for (const { forecast } of await both()) assert.deepEqual(forecast, { basis: 'unknown', estimated_total: null, trend_per_hour: null });
  assert.match((await cluster.ctl('forecast')).out, /\nfree +1 +unknown +unknown/);
  await assert.rejects(cluster.admin('GET', 'usage/forecast?team=nobody'), /not found/);

  // Two dollars in two days, with twenty days to go.
  await clock.move(cluster, start + 2 * 86400000);
  await spendDollar();
  await settled(2);
  for (const { forecast } of await both()) {
    assert.equal(forecast.basis, 'trend');
    assert.ok(forecast.estimated_total > 22 && forecast.estimated_total < 26, forecast.estimated_total);
  }
  assert.equal((await both())[0].exhausted_at, null);

  // The nodes' reports set the pace of this loop.
  for (let usd = 3; slack.messages.length === 0; usd++) {
    await spendDollar();
    await settled(usd);
  }
  assert.match(slack.messages[0].text, /^Budget month is estimated to run out at 2026-06-11T0[01]:.* of 400 usd\. The last minute's rate/);
  for (const { forecast } of await both()) assert.ok(forecast.basis === 'rise' && forecast.estimated_total > 1000, JSON.stringify(forecast));
});
