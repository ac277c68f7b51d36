// Many customers on three nodes, with repeated top-ups, parallel streams and killed leaders. CUSTOMERS sets their number,
// and ACTIVE how many of them send requests.
// With IDLE_BYTES, the test also waits until they are idle, and requires that each then costs a node no more memory.
import assert from 'node:assert';
import fs from 'node:fs';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { PRICE, pico, startShop } from '../lib/shop.mjs';

const CUSTOMERS = Number(process.env.CUSTOMERS ?? 120);
const ACTIVE = Number(process.env.ACTIVE ?? CUSTOMERS);
const IDLE_BYTES = Number(process.env.IDLE_BYTES ?? 0);
const KILLS = Math.max(1, Math.ceil(Math.log10(ACTIVE)) - 2);
const PARALLEL = CUSTOMERS > 1000 ? 96 : 12;
const TOP_UP = '0.02'; // Twice this pays for three requests, but cannot reserve three at once.

const name = (i) => `customer-${i}`;
const payment = (i, k) => ({ budget: 'wallet', customer: name(i), amount: TOP_UP, id: `payment-${i}-${k}` });
const memory = (n) => 1024 * Number(/RssAnon:\s+(\d+)/.exec(fs.readFileSync(`/proc/${n.process.pid}/status`, 'utf8'))[1]);

test(`${CUSTOMERS} customers are never overdrawn, and their books add up`, { timeout: 3400000 }, async (t) => {
  // Records grow with requests, not with customers. The preset `test` takes a snapshot every 500 entries.
  const shop = await startShop(t, { preset: IDLE_BYTES > 0 ? 'wan' : 'test', more: 'records: {size: 0}' });
  const { c } = shop;
  const atStart = c.nodes.map(memory);
  const completed = new Array(CUSTOMERS).fill(0);
  const statuses = {};
  let turn = 0;
  shop.hold = () => sleep(20);

  const book = (body) => c.until('a top-up is acknowledged', async () => {
    const { status, text } = await shop.post(body, { node: c.nodes[turn++ % 3] });
    if (status !== 200) throw new Error(`${status} ${text}`);
    return true;
  });
  const stream = async (i, node) => {
    const { status, text } = await shop.chat(name(i), { node });
    statuses[status] = (statuses[status] ?? 0) + 1;
    completed[i] += status === 200 && text.includes('[DONE]');
    return status;
  };
  const killLeader = async () => {
    const leader = await c.leader();
    await c.kill(leader);
    await c.leader();
    c.run(leader);
    await c.until('it has replayed its log', async () => (await fetch(`${c.gatewayUrl(leader)}/readyz`)).ok, 600000);
  };

  for (let first = 0; first < CUSTOMERS; first += 500) {
    const entries = Array.from({ length: Math.min(500, CUSTOMERS - first) }, (_, k) => payment(first + k, 0));
    await Promise.all([book({ entries }), book({ entries })]);
  }
  const afterTopUps = c.nodes.map(memory);

  // One customer in ten asks all nodes at once for more than the credit covers, while a payment arrives twice.
  const killAt = Array.from({ length: KILLS }, (_, k) => Math.floor((ACTIVE * (k + 1)) / (KILLS + 1)));
  const paysTwice = (i) => i < ACTIVE && i % 10 === 0;
  let killing = Promise.resolve();
  let next = 0;
  const began = Date.now();
  await Promise.all(Array.from({ length: PARALLEL }, async () => {
    for (let i; (i = next++) < ACTIVE;) {
      if (killAt.includes(i)) killing = killing.then(killLeader);
      if (paysTwice(i)) await Promise.all([book(payment(i, 1)), book(payment(i, 1)), ...[0, 1, 2, 0].map((k) => stream(i, c.nodes[k]))]);
      else await c.until('a node responds', async () => ![0, 502, 503].includes(await stream(i, c.nodes[turn++ % 3])));
    }
  }));
  await killing;
  t.diagnostic(`${JSON.stringify(statuses)} in ${Math.round((Date.now() - began) / 1000)} s`);
  assert.ok(completed.filter((n) => n > 0).length > ACTIVE / 2, JSON.stringify(statuses));

  const check = (accounts) => {
    assert.equal(accounts.length, CUSTOMERS);
    for (const a of accounts) {
      const i = Number(a.customer.split('-')[1]);
      const [charges, presumed, balance] = [a.charges, a.presumed, a.balance].map(pico);
      const served = BigInt(shop.served.get(a.customer) ?? 0) * PRICE;
      const paid = pico(TOP_UP) * (paysTwice(i) ? 2n : 1n);
      assert.ok(charges + presumed + balance === paid && pico(a.credit) === paid && balance >= 0n, JSON.stringify(a));
      assert.ok(served <= paid && charges <= served, `the provider served ${served}: ${JSON.stringify(a)}`);
      assert.ok(charges + presumed + pico(a.released) + pico(a.loss) >= served, `the provider served ${served}: ${JSON.stringify(a)}`);
    }
    return accounts;
  };
  const accounts = await c.until('all charges are posted, and are those that usage shows', async () => {
    const all = check(await shop.accounts());
    const { rows } = await c.admin('GET', 'usage?by=team&filter=team=shop');
    assert.equal(pico(rows[0].charged_usd), all.reduce((sum, a) => sum + pico(a.charges), 0n));
    return all;
  });
  t.diagnostic(`${accounts.filter((a) => a.presumed !== '0').length} customers have credit in doubt`);
  for (const n of c.nodes) await c.admin('POST', 'credit/release', { node: n.name, reason: 'killed' });
  const [total] = (await c.admin('GET', 'credit')).items;
  assert.deepEqual([total.accounts, total.presumed, pico(total.credit)], [CUSTOMERS, '0', pico(total.charges) + pico(total.balance)]);
  if (IDLE_BYTES === 0) return;

  const perCustomer = (sizes) => sizes.map((bytes, k) => Math.round((bytes - atStart[k]) / CUSTOMERS));
  await c.until('all customers are idle', async () => sleep(2000).then(async () => (await c.admin('GET', 'status/budgets?limit=2')).items.length === 0), 600000);
  t.diagnostic(`bytes for each customer after the top-ups: ${perCustomer(afterTopUps)}`);
  t.diagnostic(`after use, with the heap that the burst has freed: ${perCustomer(c.nodes.map(memory))}`);

  // The allocator keeps that heap for the next burst. A restart leaves only what the idle customers need.
  const [node] = c.nodes, hasAll = async () => (await c.admin('GET', 'credit')).items[0].accounts === CUSTOMERS;
  await c.kill(node, 'SIGTERM');
  c.run(node);
  await c.until('it has restarted', async () => (await fetch(`${c.gatewayUrl(node)}/readyz`)).ok && hasAll(), 600000);
  try {
    await c.until('an idle customer is within the limit', async () => perCustomer([memory(node)])[0] <= IDLE_BYTES, 90000);
  } finally {
    t.diagnostic(`after a restart: ${perCustomer([memory(node)])}`);
  }
});
