// Nothing that a client sends decides who pays, and keys, users and cost centres have statements.
import assert from 'node:assert/strict';
import test from 'node:test';
import { chat, chatProvider } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';

const FLOOD = 4200; // More combinations of users and tags than a team's usage keeps in an hour.

test('bills by payer', { timeout: 240000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1, workers: 1 });
  t.after(() => c.stop());
  const [node] = c.nodes, vendor = await chatProvider(t);
  await c.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await c.admin('GET', 'cluster');
    return on === known;
  });
  await c.apply(vendor.resource('p'), ...['shop', 'app', 'staff'].map((name) => ({ kind: 'team', name, spec: {} })),
    { kind: 'model', name: 'p/m', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 0, request_usd: 0.01, max_output_tokens: 10 } },
    { kind: 'ratecard', name: 'retail', spec: { match: { team: 'shop' }, markup_percent: 100 } },
    { kind: 'budget', name: 'tenants', spec: { match: { team: 'app' }, each: 'tag.tenant', prepaid: true } },
    { kind: 'budget', name: 'visits', spec: { match: { team: 'app' }, each: 'session', prepaid: true } });
  const key = (spec) => c.key(spec);
  const [shop, pinned, app, staff] = [await key({ team: 'shop' }), await key({ team: 'shop', pin: { 'tag.cc': 'sales' } }),
    await key({ team: 'app' }), await key({ team: 'staff' })];
  const use = async ({ secret }, user, tags = {}, more = {}) => {
    const headers = { 'x-quorate-user': user, 'x-quorate-metadata': JSON.stringify(tags), ...more };
    const { status, text } = await chat(node, secret, 'p/m', { headers });
    assert.equal(status, 200, text);
  };
  const read = async (query) => (await c.admin('GET', `statements?${query}`)).items;
  const totals = async (query) => Object.fromEntries((await read(query)).map((s) => [s.value ?? s.customer, s.total_usd]));
  const booked = (query, wanted) => c.until(`${query} is booked`, async () => JSON.stringify(await totals(query)) === JSON.stringify(wanted));

  await t.test('a balance is billed by model even if usage has no room for its customer', async () => {
    const long = Object.fromEntries(['a', 'b'].map((name) => [name, 'x'.repeat(120)]));
    await c.admin('POST', 'credit/entries', { entries: [{ budget: 'tenants', customer: 'acme', amount: '1', id: '1' },
      { budget: 'visits', customer: 's1', amount: '1', id: '2' }] });
    await use(app, 'ada', { ...long, tenant: 'acme' }, { 'x-quorate-session': 's1' });
    for (const [budget, customer] of [['tenants', 'acme'], ['visits', 's1']]) {
      await booked(`budget=${budget}`, { [customer]: '0.01' });
      const [{ lines }] = await read(`budget=${budget}`);
      assert.deepEqual(lines.map(({ type }) => type), ['opening', 'credit', 'refund', 'use', 'total', 'closing']);
      assert.equal((await c.admin('GET', `credit/accounts?budget=${budget}`)).items[0].balance, '0.99');
    }
  });

  await t.test("one customer's tags hide neither another customer nor a pinned cost centre", async () => {
    let job = 0;
    await Promise.all(Array.from({ length: 8 }, async () => { while (job < FLOOD) await use(shop, 'ann', { job: `${job++}` }); }));
    await use(shop, 'bob');
    await use(pinned, 'cy', { job: 'last' });
    await booked('team=shop&by=customer', { ann: '84', bob: '0.02', cy: '0.02' });
    assert.deepEqual(await totals('team=shop&by=tag.cc'), { '': '84.02', sales: '0.02' });
  });

  await t.test('keys, users and cost centres have statements, without our cost unless it is asked for', async () => {
    await use(staff, 'dan', { cc: 'sales' });
    await booked('tag=cc%3Dsales', { sales: '0.03' });
    assert.deepEqual(await totals('team=staff&customer=dan'), { dan: '0.01' });
    assert.deepEqual(await totals('team=shop&by=key'), { [shop.id]: '84.02', [pinned.id]: '0.02' });
    const first = await c.admin('GET', 'statements?by=tag.cc&limit=1');
    assert.deepEqual([first.items[0].value, await totals(`by=tag.cc&after=${first.next}`)], ['', { sales: '0.03' }]);
    for (const subject of [['--key', pinned.id], ['--team', 'shop', '--user', 'cy'], ['--team', 'shop', '--customer', 'cy'], ['--tag', 'cc=sales']]) {
      for (const format of ['table', 'json', 'csv', 'html']) {
        const { out, err } = await c.ctl('statement', ...subject, '-o', format);
        assert.match(out, /0\.0[23]/, err);
        assert.doesNotMatch(out, /cost/i);
      }
    }
    assert.equal((await read(`key=${pinned.id}&cost=true`))[0].cost_usd, '0.01');
  });

  await t.test("a team's admin gets only that team's part, and mistakes are refused", async () => {
    const lead = (await c.admin('POST', 'tokens', { name: 'lead', role: 'team', team: 'staff' })).secret;
    const ask = (token, query) => fetch(`http://127.0.0.1:${node.admin}/admin/v1/statements?${query}`, { headers: { authorization: `Bearer ${token}` } });
    assert.deepEqual((await (await ask(lead, 'by=tag.cc')).json()).items.map((s) => [s.team, s.value, s.total_usd]), [['staff', 'sales', '0.01']]);
    for (const [token, query, status] of [[lead, `key=${shop.id}`, 404], [lead, 'team=shop&by=key', 404], [c.token, 'key=nobody', 404],
      [c.token, `key=${'x'.repeat(2000)}`, 404], [c.token, 'key=', 400], [c.token, 'tag=cc', 400], [c.token, 'by=user', 400],
      [c.token, 'by=tag.', 400], [c.token, 'by=key&budget=tenants', 400]]) {
      assert.equal((await ask(token, query)).status, status, query);
    }
  });
});
