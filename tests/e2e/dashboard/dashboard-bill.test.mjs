// Every amount on the money screens against the vendor simulator's own bill, for an admin and for a prepaid customer.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import { prose, recordsOf, send } from '../lib/cache-misses.mjs';
import { chat, chatProvider, metric, teamKey } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { browserMissing, Page } from '../lib/page.mjs';
import { seeded } from '../lib/respell.mjs';
import { showsAmounts, UNKNOWN } from '../lib/shown-amounts.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const MODEL = 'claude-sonnet-4-5';
const CENTS = { slack: 1 }, PANEL = { within: '.side-panel' };
// The simulator bills list prices. We have a discount of 20 %, and the shop has a markup of 100 %.
const cost = (list) => 0.8 * list, retail = (list) => 2 * list;

// The team `a` pays our cost, and the team `shop` sells credit. Ann has some, and Bob has none left.
async function setUp(t, c, simulator) {
  const own = await teamKey(c), zone = 'UTC';
  await c.apply({ kind: 'team', name: 'shop', spec: {} }, { kind: 'user', name: 'ann', spec: { team: 'shop' } },
    { kind: 'setting', name: 'self_service', spec: { enabled: true } },
    { kind: 'setting', name: 'reporting', spec: { time_zone: zone, issuer: 'Acme Ltd\n1 High Street, London\nVAT GB 123 4567 89' } },
    { kind: 'provider', name: 'anthropic', spec: { ...simulator.provider('anthropic'), discount_percent: 20, concurrency: 1, queue: '60s' } },
    (await chatProvider(t)).resource('lab'),
    { kind: 'ratecard', name: 'retail', spec: { match: { team: 'shop' }, markup_percent: 100 } },
    { kind: 'budget', name: 'vendor', spec: { match: { provider: 'anthropic' }, unit: 'usd', limit: 900, window: { every: 'once' } } },
    { kind: 'budget', name: 'wallet', spec: { match: { team: 'shop' }, each: 'user', prepaid: true } });
  const month = new Date().toLocaleDateString('sv', { timeZone: zone }).slice(0, 7);
  await c.until('months follow the zone', async () => (await c.admin('GET', 'statements')).current_month === month);
  const entries = [['ann', 'top_up', '60'], ['ann', 'refund', '10'], ['bob', 'top_up', '5'], ['bob', 'refund', '5']];
  await c.admin('POST', 'credit/entries',
    { entries: entries.map(([customer, type, amount]) => ({ budget: 'wallet', customer, type, amount, id: `${customer}-${type}` })) });
  const backend = (await c.key({ team: 'shop' })).secret, ann = (await c.key({ team: 'shop', user: 'ann' })).secret;
  await c.caughtUp();
  return { own, backend, ann };
}

// Returns the ids of five priced requests. Ann writes the cache, reads it and misses it. The backend calls for her, and the
// team `a` queues behind that call.
async function spend(c, simulator, keys) {
  const [node] = c.nodes, random = seeded(1), ids = [];
  const start = (words, more) => ({ api: 'messages', model: `anthropic/${MODEL}`, system: prose(random, words), tools: [], messages: ['Hello.'], ...more });
  const first = start(30000), next = { ...first, messages: ['Hello.', 'Yes?', 'Go on.'] };
  assert.equal((await chat(node, keys.backend, `anthropic/${MODEL}`, { headers: { 'x-quorate-user': 'bob' } })).status, 402);
  assert.equal((await chat(node, keys.own, 'lab/new')).status, 200);
  for (const turn of [first, next, { ...next, system: `It is noon. ${next.system}`, messages: [...next.messages, 'And?', 'More.'] }]) {
    ids.push(await send(c, keys.ann, turn));
    await recordsOf(c, ids);
  }
  let release;
  simulator.respond = () => (release ? {} : new Promise((ok) => { release = ok; }));
  const slow = send(c, keys.backend, start(20000, { marks: false, headers: { 'x-quorate-user': 'ann' } }));
  await c.until('the only slot is taken', async () => Boolean(release));
  const before = await metric(c, node, 'limit_queued_total'), queued = send(c, keys.own, start(50000, { marks: false }));
  await c.until('a request queues', async () => await metric(c, node, 'limit_queued_total') > before);
  release({});
  ids.push(...await Promise.all([slow, queued]));
  const [records] = await Promise.all([recordsOf(c, ids), simulator.idle()]);
  assert.ok(records.at(-1).wait_us > 0, 'the last request has waited');
  return ids;
}

async function printed(p) {
  const [download] = await Promise.all([p.tab.waitForEvent('download'), p.press('Printable page')]);
  const sheet = Object.assign(new Page(), { tab: await p.tab.context().newPage(), wrong: [] });
  await sheet.tab.setContent(fs.readFileSync(await download.path(), 'utf8'));
  return sheet;
}

test("the money screens agree with the vendor's bill", { skip: browserMissing || listsMissing }, async (t) => {
  const [c, simulator] = await Promise.all([Cluster.start({ nodes: 1 }), Simulator.start()]);
  t.after(() => Promise.all([c.stop(), simulator.stop()]));
  simulator.startCaching();
  const keys = await setUp(t, c, simulator), ids = await spend(c, simulator, keys);
  const open = (token) => Page.open(t, `http://127.0.0.1:${c.nodes[0].admin}`, { token });

  const billed = simulator.log.filter(({ usd }) => usd > 0), [write, hit, miss, forAnn, ofA] = billed.map(({ usd }) => usd);
  assert.equal(billed.length, ids.length);
  const all = simulator.bill(), ofAnn = write + hit + miss, ofShop = ofAnn + forAnn;
  const charged = retail(ofShop) + cost(ofA), balance = 50 - retail(ofShop);
  const rate = (i, kind) => billed[i].charges[kind] / billed[i].usage[kind], { cacheRead, cacheWrite } = billed[1].usage;
  const saved = cacheRead * (rate(4, 'input') - rate(1, 'cacheRead'));
  const lost = (cacheRead + cacheWrite) * (rate(0, 'cacheWrite') - rate(1, 'cacheRead'));
  const row = (name, cells) => Object.fromEntries(Object.entries(cells).map(([column, usd]) => [`${name} / ${column}`, usd]));
  // The division is an estimate, so only its sum can be compared with the bill.
  const parts = async (filter, price, list) => {
    const report = await c.admin('GET', `usage/parts?since=24h&filter=${encodeURIComponent(filter)}`);
    const sum = report.parts.reduce((usd, part) => usd + Number(part.cost_usd), 0);
    return Object.fromEntries(report.parts.map(({ part, cost_usd: usd }) => [`${part[0].toUpperCase()}${part.slice(1)} / Cost`, price(list) * usd / sum]));
  };
  const statement = (column) => Object.fromEntries([['Opening balance', 0], ['Credit added', 60], ['Credit refunded', -10], [MODEL, -retail(ofShop)],
    ['Total charges', -retail(ofShop)], ['Closing balance', balance], ['ann-top_up', 60], ['ann-refund', -10]].map(([name, usd]) => [`${name} / ${column}`, usd]));
  const shows = (p, where, expected, options) => t.test(where.replace(/open=[^&]{9,}/, 'open=ID'), async () => {
    await p.go(where);
    await showsAmounts(p.tab, expected, options);
    await p.shot(`bill-${where.replace(/\W+/g, '-')}`);
  });
  const prints = (p, whose, expected) => t.test(`the printed statement ${whose}`, async () => {
    const sheet = await printed(p);
    await showsAmounts(sheet.tab, expected, { within: 'body', ...CENTS });
    await sheet.shot(`bill-printed-${whose.replace(/\W+/g, '-')}`);
    await sheet.tab.close();
  });

  const p = await open(c.token);
  await shows(p, 'overview?since=24h', { 'Cost': cost(all), 'Cache savings': cost(saved), 'Budget vendor': [cost(all), 900], 'Budget wallet': balance,
    'shop': cost(ofShop), 'a': cost(ofA), [MODEL]: cost(all), 'new': UNKNOWN, 'ann': cost(ofShop), 'text': cost(lost) });
  assert.equal(await p.tab.getByText('Refusing').count(), 0, 'Bob has no credit, which is no fault');
  await p.sees('1 call without a price');
  await shows(p, 'savings?since=24h', { 'Cost': cost(all), ...await parts('', cost, all), 'Not divided / Cost': UNKNOWN,
    'shop / Cost': cost(ofShop), 'a / Cost': cost(ofA),
    'What to change': cost(lost), 'Cache loss': cost(lost), 'System prompt changed': cost(lost), 'System prompt changed / Cache loss': cost(lost) });
  const usage = (name, list, price) => row(name, { 'Cost': cost(list), 'List price': list, 'Charged': price });
  await shows(p, 'usage?since=24h&by=team', { 'Cost': cost(all), 'List price': all, 'Charged': [charged, charged - cost(all)],
    ...usage('shop', ofShop, retail(ofShop)), ...usage('a', ofA, cost(ofA)), ...usage('Total', all, charged) });
  await shows(p, 'requests?since=24h', { Cost: [...[all, ofA, forAnn, miss, hit, write].map(cost), UNKNOWN, 0] });
  await shows(p, `requests?since=24h&open=${ids[2]}`, { 'Cost': cost(miss), 'List price': miss, 'Charged': retail(miss), 'text': cost(lost) }, PANEL);
  await shows(p, 'budgets', { ...row('vendor', { Spent: cost(all), Left: 900 - cost(all), Limit: 900 }), 'Budget wallet': balance });
  const wallet = { Credit: 50, Charged: retail(ofShop), Balance: balance };
  await shows(p, 'credit', row('wallet', wallet));
  await shows(p, 'credit/wallet', { ...wallet, ...row('ann', wallet), ...row('bob', { Credit: 0, Charged: 0, Balance: 0 }) });
  await shows(p, 'credit/wallet?open=ann', { ...wallet, Amount: [-10, 60] }, PANEL);
  const provider = (name, usd) => row(name, { 'Recorded cost': usd, 'Unconfirmed': 0, 'Late charges': 0, 'Corrections': 0 });
  await shows(p, 'statements', { Cost: cost(all), Charged: charged, ...provider('anthropic', cost(all)), ...provider('lab', UNKNOWN),
    ...row('a', { Cost: cost(ofA), Charged: cost(ofA) }), ...row('shop', { Cost: cost(ofShop), Charged: retail(ofShop) }) });
  const ofTeam = (column) => ({ [`${MODEL} anthropic / ${column}`]: cost(ofA), [`new (1 call without a price) lab / ${column}`]: UNKNOWN,
    [`Total charges / ${column}`]: cost(ofA) });
  await shows(p, 'statements?team=a', { ...ofTeam('Cost'), ...ofTeam('Amount') }, CENTS);
  await prints(p, 'of a team', ofTeam('Amount (USD)'));
  await shows(p, 'statements?customer=ann', { ...statement('Amount'), [`${MODEL} / Cost`]: cost(ofShop), 'Total charges / Cost': cost(ofShop) }, CENTS);
  await prints(p, 'of a customer', statement('Amount (USD)'));

  const ann = await open(keys.ann);
  await shows(ann, 'me?since=24h', { Balance: balance, Credit: 50, Spent: retail(ofShop), Cost: retail(ofAnn),
    ...await parts(ids.slice(0, 3).map((id) => `id=${id}`).join(' or '), retail, ofAnn), 'What to change': retail(lost) });
  await ann.sees('Requests for ann through other keys are not included.');
  await ann.isUsable("a customer's page");
  await shows(ann, 'my-requests?since=24h', { Cost: [ofAnn, miss, hit, write].map(retail) });
  await shows(ann, `my-requests?since=24h&open=${ids[2]}`, { Cost: retail(miss), text: retail(lost) }, PANEL);
  await shows(ann, 'statements?budget=wallet&customer=ann', statement('Amount'), CENTS);
  await prints(ann, 'that a customer gets', statement('Amount (USD)'));

  await t.test('a top-up for a new name asks first, and offers near matches', async () => {
    const dialog = p.tab.getByRole('dialog');
    await p.go('credit/wallet');
    const topUp = async (customer) => {
      await p.press('Top up a customer');
      await dialog.getByLabel('Customer', { exact: true }).fill(customer);
      await dialog.getByLabel('Amount in USD').fill('$1,000.00');
      await p.press('Top up');
      await p.sees('has never had credit');
    };
    for (const typo of ['Bob', 'obb ']) {
      await topUp(typo);
      await p.sees('Did you mean “bob”?');
      await dialog.getByLabel('Who gets the credit').selectOption('bob');
      await p.isUsable('near matches');
      await p.press('Top up $1,000.00');
      await dialog.waitFor({ state: 'detached' });
    }
    await topUp('zoe');
    await p.press('Create and top up $1,000.00');
    await dialog.waitFor({ state: 'detached' });
    const rich = (await c.admin('GET', 'credit/accounts?budget=wallet')).items.filter(({ balance }) => balance >= 1000);
    assert.deepEqual(rich.map(({ customer, balance }) => [customer, balance]), [['bob', '2000'], ['zoe', '1000']]);
  });
});
