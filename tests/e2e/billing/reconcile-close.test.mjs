// The short way from a vendor's bill to closed books. reconcile.test.mjs has crashes, time zones and failing vendors.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import fs from 'node:fs';
import https from 'node:https';
import path from 'node:path';
import test from 'node:test';
import { FakeClock } from '../lib/fake-clock.mjs';
import { cents, messages, MONTH, november, skip, start, sum, summary, YEAR } from '../lib/reconcile.mjs';
import { post } from '../lib/vendors/client.mjs';
import { keyOf } from '../lib/vendors/simulator.mjs';

test('closing a month with a discount, a rate card and provisioned capacity', { skip }, async (t) => {
  const { clock, simulator, cluster, ask, ctl, reconcile, report } = await start(t, november(30, 22));
  const file = (name) => path.join(cluster.dir, name);
  // The vendor gives no discount.
  await cluster.apply({ kind: 'provider', name: 'openai', spec: { ...simulator.provider('openai'), discount_percent: 20 } },
    { kind: 'provider', name: 'reserved', spec: { ...simulator.provider('bedrock'), flat_usd_per_hour: 10 } },
    { kind: 'ratecard', name: 'support', spec: { match: { team: 'support' }, markup_percent: 100 } });
  await ask('search', 'openai/gpt-5.4');
  await ask('support', 'openai-eu/gpt-5.4');
  await post(new URL(simulator.url).port, '/openai/global/v1/chat/completions', { authorization: `Bearer ${keyOf('openai', 'stolen')}` },
    { model: 'gpt-5', messages, service_tier: 'default' });
  const [call, , stolen] = simulator.log.map(({ usd }) => cents(usd));
  await clock.move(cluster, november(33));
  const expected = [['outside', 'gpt-5', 'key_stolen', stolen], ['price', 'gpt-5.4', 'output', 6], ['price', 'gpt-5.4', 'input', 1]];

  await t.test('the cost API is read over HTTPS, from a trusted server only', async () => {
    const server = https.createServer({ key: fs.readFileSync(file('n1.key')), cert: fs.readFileSync(file('n1.pem')) },
      (req, res) => simulator.server.emit('request', req, res));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.after(() => server.close().closeAllConnections());
    const read = () => ctl('openai,openai-eu', '--url', `https://127.0.0.1:${server.address().port}/openai/global`,
      '--key-file', file('openai.key'), '-o', 'json');
    assert.match((await read()).err, /certificate/);
    assert.equal(simulator.reports.log.length, 0);
    process.env.SSL_CERT_FILE = file('ca.pem');
    const { code, out, err } = await read().finally(() => delete process.env.SSL_CERT_FILE);
    assert.equal(code, 0, err);
    assert.deepEqual(summary(JSON.parse(out)), expected);
  });

  await t.test('the team that had the discount pays for it, and the rate card holds', async () => {
    await report('openai,openai-eu', '--close', '--invoice', 'INV-1', '--team', 'support');
    const again = await reconcile('openai,openai-eu', '--close', '--invoice', 'INV-1', '--team', 'search');
    assert.match(again.out, /was already booked in .*\nNothing has changed/);
    const { lines } = await cluster.admin('GET', `months/${MONTH}?provider=openai,openai-eu`);
    const total = (team, amount) => cents(sum(lines.filter((line) => line.team === team).map((line) => line[amount])));
    assert.deepEqual(['search', 'support'].map((team) => total(team, 'cost_usd')), [call, call + stolen]);
    assert.deepEqual(['search', 'support'].map((team) => total(team, 'charged_usd')), [call, 2 * call]);
  });

  await t.test('a reservation in a FOCUS file is compared with the hourly cost', async () => {
    fs.writeFileSync(file('focus.csv'), [
      'BilledCost,BillingCurrency,BillingPeriodStart,BillingPeriodEnd,ChargePeriodStart,ServiceName,ChargeCategory,SkuMeter',
      `25,USD,${MONTH}-01,${YEAR}-12-01,${MONTH}-30,Amazon Bedrock,Purchase,USE1-ProvisionedThroughput-ModelUnits-Hours\n`].join('\n'));
    const { code, out, err } = await ctl('reserved', '-f', file('focus.csv'), '--month', MONTH, '--close', '--invoice', 'INV-2', '-o', 'json');
    assert.equal(code, 0, err);
    const result = JSON.parse(out);
    assert.deepEqual(summary(result).map(([cause, model]) => [cause, model]), [['price', '(provisioned capacity)']]);
    assert.equal(result.invoice.amount_usd, '25');
  });

  await t.test('a month without use closes at zero', async () => {
    const { lines, invoice } = await report('anthropic', '--close', '--invoice', 'INV-3', '--exit-code');
    assert.deepEqual([lines, invoice.amount_usd], [[], '0']);
  });

  await t.test('a month whose usage has expired is refused', async () => {
    const late = await new FakeClock(november(420)).lend(() => cluster.ctl('reconcile', 'reserved', '-f', file('focus.csv'), '--month', MONTH));
    assert.match(late.err, /too old to compare/);
  });
});
