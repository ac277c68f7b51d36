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

  // A dollar a day, with just under twenty days to go.
  for (const day of [1, 2]) {
    await clock.move(cluster, start + day * 86400000);
    await spendDollar();
    await settled(day + 1);
  }
  for (const { forecast } of await both()) assert.deepEqual(forecast, { basis: 'trend', estimated_total: '22.98', trend_per_hour: '0.04167' });
  assert.equal((await both())[0].exhausted_at, null);
  const preview = await cluster.ctl(...`set budget month limit=8 --replay ${start} --fail-on refusals`.split(' '));
  assert.match(preview.out, /budget month +would run out on about 2026-06-16[^]*refusals failed/);
  assert.equal(preview.code, 1);

  await cluster.ctl('set', 'budget', 'month', 'limit=60');
  for (let i = 1; i <= 8; i++) {
    if (i === 5) assert.equal((await both())[0].forecast.basis, 'trend');
    await clock.move(cluster, start + 2 * 86400000 + i * 120000);
    await spendDollar();
    await settled(3 + i);
  }
  await cluster.until('Slack hears of the rise', async () => slack.messages.length > 0);
  assert.match(slack.messages[0].text, /^Budget month is estimated to run out at 2026-06-11T0.* of 60 usd\. Spending has risen/);
  assert.deepEqual((await both()).map(({ forecast }) => [forecast.basis, forecast.estimated_total]), [['rise', '30.97'], ['rise', '30.97']]);
  assert.match((await cluster.ctl('forecast')).out, /RISE\/H[^]*\nfree +11 +30.97 +0.04167 +9\n/);
});
