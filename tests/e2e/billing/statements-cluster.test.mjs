// Statements on three nodes: customers who pay before and afterwards, an invoice, a close, and the loss of the leader.
import assert from 'node:assert/strict';
import test from 'node:test';
import { startShop } from '../lib/shop.mjs';

const HOSTILE = '=<b>,"a"';

test('statements in a cluster', { timeout: 120000 }, async (t) => {
  const shop = await startShop(t);
  const { c } = shop;
  const ask = async (token, query) => {
    const r = await fetch(`http://127.0.0.1:${c.nodes[0].admin}/admin/v1/statements?${query}`, { headers: { authorization: `Bearer ${token}` } });
    return { status: r.status, text: await r.text() };
  };
  const totals = ({ items }) => items.map((s) => [s.customer ?? s.team, s.total_usd]);

  await c.apply({ kind: 'team', name: 'late', spec: {} }, { kind: 'setting', name: 'self_service', spec: { enabled: true } },
    { kind: 'ratecard', name: 'terms', spec: { match: { team: 'late' }, markup_percent: 50 } });
  const { secret: key } = await c.key({ team: 'late' });
  const lead = (await c.admin('POST', 'tokens', { name: 'lead', role: 'team', team: 'late' })).secret;
  await shop.post({ customer: 'ada', amount: '10', id: 'pay-1' });
  await c.caughtUp();
  for (const node of c.nodes) {
    for (const [customer, options] of [['ada'], ['bob', { key }], [HOSTILE, { key }]]) {
      assert.equal((await shop.chat(customer, { node, ...options })).status, 200);
    }
  }
  const { current_month: month } = await c.admin('GET', 'statements');
  const read = (query) => c.admin('GET', `statements?month=${month}&${query}`);
  await c.until('all is booked', async () => (await c.admin('GET', `months/${month}`)).charged_usd === '0.102'
    && (await shop.account('ada')).charges === '0.03');

  await t.test('each customer has one statement, with a balance or in arrears', async () => {
    const [ada] = (await read('customer=ada')).items;
    assert.deepEqual([ada.credit_usd, ada.total_usd, ada.closing_usd], ['10', '0.03', '9.97']);
    assert.deepEqual(totals(await read('team=shop&by=customer')), []);
    const first = await read('team=late&by=customer&limit=1');
    assert.deepEqual([first, await read(`team=late&by=customer&after=${first.next}`)].map(totals), [[[HOSTILE, '0.036']], [['bob', '0.036']]]);
    const ctl = async (...args) => (await c.ctl('statement', '--month', month, '--team', 'late', ...args)).out;
    assert.match(await ctl('--customer', 'bob'), /team late, customer bob,[^]*Total charges.* 0\.04/);
    assert.match(await ctl('--by', 'customer', '-o', 'csv'), /exact_usd\r\n.*,late,,"'=<b>,""a""",use,.*,0\.036\r\n.*,bob,/);
    assert.doesNotMatch(await ctl('--customer', HOSTILE, '-o', 'html'), /<b>|cost/i);
  });

  await t.test('nobody gets more than they asked for, or may see', async () => {
    const own = await ask(lead, `month=${month}&team=late&by=customer&cost=true`);
    assert.equal(JSON.parse(own.text).items.length, 2);
    assert.doesNotMatch(own.text, /cost/);
    for (const [token, query, status] of [[lead, 'team=shop&by=customer', 404], [lead, 'customer=ada', 404], [key, 'team=late&customer=bob', 403],
      [key, 'team=late&by=customer', 403], [c.token, 'customer=&format=csv', 400], [c.token, 'team=', 400], [c.token, 'by=customer', 400],
      [c.token, 'customer=bob', 404], [c.token, `team=late&customer=${'x'.repeat(2000)}`, 404]]) {
      assert.equal((await ask(token, query)).status, status, query);
    }
  });

  await t.test('all nodes have the same closed month, also after the leader is lost', async () => {
    const past = new Date(Date.now() - 40 * 86400000).toISOString().slice(0, 7);
    const invoice = { invoice_id: 'INV-1', providers: ['p'], amount_usd: '1.25', ledger_usd: '0', corrections: [{ kind: 'outside', amount_usd: '1.25' }] };
    const all = (n) => Promise.all([`month=${past}`, `month=${month}`, `month=${month}&budget=wallet`, `month=${month}&team=late&by=customer`]
      .map(async (query) => totals(await c.admin('GET', `statements?${query}`, undefined, n))));
    await c.admin('POST', `months/${past}/invoices`, invoice);
    assert.equal((await c.admin('POST', `months/${past}/close`, {})).status, 'closed');
    const before = await all(), leader = await c.leader();
    assert.deepEqual(before[0], [['', '1.25']]);
    await c.kill(leader, 'SIGTERM');
    assert.ok((await c.until('the invoice is repeated', () => c.admin('POST', `months/${past}/invoices`, invoice))).repeated);
    c.run(leader);
    await c.ready();
    for (const n of c.nodes) assert.deepEqual(await all(n), before, n.name);
  });
});
