// The invoices that companies get: totals, other currencies, several a month, prepayments and tax.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { addInvoices, checkInvoices } from '../../fixtures/sample-invoices.mjs';
import { allFeatures } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { FAKETIME, FakeClock } from '../lib/fake-clock.mjs';
import { provider } from '../lib/provider.mjs';
import { cents, MONTH, november, sum, YEAR } from '../lib/reconcile.mjs';

const VENDORS = ['total', 'euro', 'azure', 'prepaid', 'own', 'mistral'];
const COLUMNS = 'ChargeCategory,ChargeDescription,BilledCost,EffectiveCost,ConsumedQuantity';

// At each vendor, search uses 30 USD and support 10.
test('booking invoices', { skip: !FAKETIME && 'libfaketime is missing' }, async (t) => {
  const clock = new FakeClock(november(12));
  const cluster = await Cluster.start({ nodes: 1, env: clock.env });
  t.after(() => cluster.stop());
  await allFeatures(cluster);
  const { url } = await provider(t, {
    '/chat/completions': () => ({
      id: 'x', object: 'chat.completion', model: 'acme-1', choices: [{ index: 0, message: { role: 'assistant', content: 'Hi' }, finish_reason: 'stop' }],
      usage: { prompt_tokens: 1000000, completion_tokens: 0, total_tokens: 1000000 },
    }),
  });
  await cluster.apply(...['search', 'support'].map((name) => ({ kind: 'team', name, spec: {} })), ...VENDORS.flatMap((name) => [
    { kind: 'provider', name, spec: { dialect: 'openai', base_url: url, allow_private: true } },
    { kind: 'model', name: `${name}/acme-1`, spec: { input_usd_per_mtok: 10, output_usd_per_mtok: 10 } }]));
  const keys = [await cluster.key({ team: 'search' }), await cluster.key({ team: 'support' })];
  for (const name of VENDORS) {
    for (const { secret } of [keys[0], keys[0], ...keys]) {
      const response = await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/chat/completions`, {
        method: 'POST',
        headers: { authorization: `Bearer ${secret}` },
        body: JSON.stringify({ model: `${name}/acme-1`, messages: [{ role: 'user', content: 'Hi' }] }),
      });
      assert.equal(response.status, 200, await response.text());
    }
  }
  await cluster.until('the usage is recorded', async () => (await cluster.admin('GET', 'usage?total=true')).total.requests === 4 * VENDORS.length);
  await clock.move(cluster, november(34));

  function file(currency, rows, more = '') {
    const name = path.join(cluster.dir, 'bill.csv'), period = `${MONTH}-01,${YEAR}-12-01`;
    fs.writeFileSync(name, [`BillingCurrency,BillingPeriodStart,BillingPeriodEnd,ChargePeriodStart,ChargePeriodEnd,ServiceName,ConsumedUnit,${COLUMNS}${more}`,
      ...rows.map((row) => `${currency},${period},${period},Acme,Tokens,${row}`), ''].join('\n'));
    return ['-f', name];
  }
  const reconcile = (name, ...more) => clock.lend(() => cluster.ctl('reconcile', name, '--month', MONTH, ...more));
  const close = (name, id, ...more) => reconcile(name, '--close', '--invoice', id, '-o', 'json', ...more);
  async function book(...args) {
    const { code, out, err } = await close(...args);
    assert.equal(code, 0, err);
    return JSON.parse(out).invoice;
  }
  // Returns the cents of search, support and no team, with corrections that a replacement has put into December.
  async function shares(name, kind) {
    const months = [await cluster.admin('GET', `months/${MONTH}?provider=${name}`), await cluster.admin('GET', `months/${YEAR}-12?provider=${name}`)];
    const lines = months.flatMap((month) => month.lines).filter((line) => kind === undefined || line.kind === kind);
    return ['search', 'support', ''].map((team) => cents(sum(lines.filter((line) => line.team === team).map((line) => line.cost_usd))));
  }

  await t.test('flags that do not fit a total are reported', async () => {
    assert.match((await close('total', 'T-0', '--total', '61.20', '--lines', 'tax=102')).err, /--lines add up to more than --total/);
    assert.match((await reconcile('total', '--total', '50', '--project', 'p')).err, /--project needs a FOCUS file/);
    assert.match((await reconcile('total', '--total', '50', '--team', 'search')).out, /--team has no effect/);
  });

  await t.test('any vendor is booked by its total, and tax goes to no team', async () => {
    assert.equal((await book('total', 'T-1', '--total', '50.80', '--lines', 'tax=8.80,credit=2')).amount_usd, '50.8');
    assert.deepEqual([await shares('total'), await shares('total', 'tax'), await shares('total', 'credit')], [[3300, 1100, 680], [0, 0, 880], [0, 0, -200]]);
  });

  await t.test("the guide's example books a total in euros", async () => {
    const { code, err } = await clock.lend(() => cluster.ctl('reconcile', 'mistral', '--month', MONTH, '--close', '--invoice', 'M-7', '--total', '61.20',
      '--lines', 'tax=10.20', '--currency', 'EUR', '--rate', '1.08'));
    assert.equal(code, 0, err);
    assert.deepEqual(await shares('mistral'), [4131, 1377, 1102]);
  });

  await t.test('further invoices add up, and each can be repeated or replaced', async () => {
    assert.match((await close('total', 'T-l', '--total', '50.80')).err, /about this amount is booked already/);
    assert.equal((await book('total', 'T-2', '--total', '4')).additional, true);
    await book('total', 'T-3', ...file('USD', ['Usage,Storage,8,8,', 'Usage,acme-1 input tokens,4,4,400000']));
    assert.equal((await book('total', 'T-2', '--total', '4')).repeated, true);
    assert.deepEqual(await shares('total'), [4500, 1500, 680]);
    assert.match((await close('total', 'T-2', '--total', '8')).err, /already_closed/);
    assert.match((await close('total', 'T-9', '--total', '8', '--replace')).err, /several invoices/);
    await book('total', 'T-2', '--total', '8', '--replace');
    await book('total', 'T-1', '--total', '40', '--replace');
    assert.deepEqual(await shares('total'), [4500, 1500, 0]);
  });

  await t.test('an invoice in euros needs a rate, and keeps its total', async () => {
    const bill = file('EUR', ['Usage,acme-1 input tokens,32,32,4000000', 'Tax,VAT,€6.40,6.40,']);
    assert.match((await close('euro', 'E-1', ...bill)).err, /"EUR" is not USD; pass --rate/);
    const { currency, total, rate, amount_usd: usd } = await book('euro', 'E-1', ...bill, '--rate', '1.25', '--assign', 'tax');
    assert.deepEqual([currency, total, rate, usd], ['EUR', '38.4', '1.25', '48']);
    assert.deepEqual(await shares('euro', 'tax'), [600, 200, 0]);
    assert.equal((await book('euro', 'E-2', '--total', '1000', '--currency', 'jpy', '--rate', '0.0067')).amount_usd, '6.7');
    const wrong = { invoice_id: 'E-3', providers: ['euro'], additional: true, ledger_usd: 0, amount_usd: 0, currency: 'EUR', total: 5, rate: 1 };
    await assert.rejects(cluster.admin('POST', `months/${MONTH}/invoices`, wrong), /not the total at that rate/);
  });

  await t.test("Azure's amounts in dollars give the rate, and a row can name its model", async () => {
    const row = 'Usage,Input,32,32,4000000,40,40,"{""ModelId"":""acme-1""}"';
    const { rate, corrections_usd: corrections } = await book('azure', 'A-1', ...file('EUR', [row], ',x_BilledCostInUsd,x_EffectiveCostInUsd,SkuPriceDetails'));
    assert.deepEqual([rate, corrections, await shares('azure', 'other'), await shares('azure', 'outside')], ['1.25', '0', [0, 0, 0], [0, 0, 0]]);
  });

  await t.test('teams pay for their use, and not for the prepayment that it draws on', async () => {
    const rows = ['Purchase,Commitment,100000,0,', 'Usage,acme-1 input tokens,0,40,4000000', 'Credit,Promotion,-5,-5,'];
    assert.equal((await book('prepaid', 'P-1', ...file('USD', rows), '--assign', 'credit=support')).amount_usd, '99995');
    assert.deepEqual([await shares('prepaid'), await shares('prepaid', 'purchase')], [[3000, 500, 9996000], [0, 0, 9996000]]);
    const exported = (await cluster.admin('GET', `usage?format=focus&from=${MONTH}-01&to=${YEAR}-12-01`)).rows.filter((row) => row.InvoiceId === 'P-1');
    const total = (category, column) => sum(exported.filter((row) => row.ChargeCategory === category).map((row) => row[column]));
    assert.deepEqual([total('Usage', 'BilledCost'), total('Purchase', 'BilledCost'), total('Purchase', 'EffectiveCost'), total('Credit', 'BilledCost')],
      [40, 99960, 0, -5]);
  });

  await t.test('our own FOCUS export reads as a bill without differences', async () => {
    const name = path.join(cluster.dir, 'own.csv');
    const exported = await clock.lend(() => cluster.ctl('usage', '-o', 'focus', '--since', `${MONTH}-01`, '--until', `${YEAR}-12-01`));
    assert.equal(exported.code, 0, exported.err);
    fs.writeFileSync(name, exported.out);
    const { out, err } = await reconcile('own', '-f', name, '--service', 'own', '-o', 'json');
    assert.deepEqual([err, JSON.parse(out).billed_usd, JSON.parse(out).lines], ['', '40', []]);
  });

  await t.test('currencies, categories and chargebacks survive a restart', async () => {
    const month = await addInvoices(cluster);
    await clock.move(cluster, november(35));
    await checkInvoices(cluster, month);
  });
});
