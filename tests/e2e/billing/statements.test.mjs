// Statements and closing a month, through the API, quoratectl, the FOCUS export and the dashboard.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { chat, chatProvider, teamKey } from '../lib/chat.mjs';
import { binary, Cluster } from '../lib/cluster.mjs';
import { FakeClock, FAKETIME } from '../lib/fake-clock.mjs';
import { browserMissing, Page } from '../lib/page.mjs';
import { startShop } from '../lib/shop.mjs';

const HOSTILE = '=<img src=x>,"a"';
const ISSUER = 'Acme <AI> Ltd\n1 High Street, London';
const pico = (usd) => {
  const [, sign, whole, rest = ''] = /^(-?)(\d+)(?:\.(\d+))?$/.exec(usd || '0');
  return BigInt(sign + whole + rest.padEnd(12, '0'));
};
const sum = (rows, name) => rows.reduce((all, row) => all + pico(row[name]), 0n);
const parseCsv = (text) => {
  const lines = text.replace(/^\ufeff/, '').trimEnd().split('\r\n')
    .map((line) => [...`${line},`.matchAll(/("(?:[^"]|"")*"|[^,]*),/g)].map(([, cell]) => cell.replace(/^"|"$/g, '').replaceAll('""', '"')));
  return lines.slice(1).map((cells) => Object.fromEntries(lines[0].map((name, i) => [name, cells[i]])));
};

test('a month from its first request to its close', { timeout: 240000, skip: !FAKETIME && 'it needs libfaketime' }, async (t) => {
  const clock = new FakeClock(Date.parse('2031-03-31T10:00:00Z'));
  const c = await clock.lend(() => Cluster.start({ nodes: 1, env: clock.env }));
  t.after(() => c.stop());
  const [node] = c.nodes, vendor = await chatProvider(t), ours = await teamKey(c);
  const ask = async (token, where, body) => {
    const r = await fetch(`http://127.0.0.1:${node.admin}/admin/v1/${where}`,
      { method: body ? 'POST' : 'GET', headers: { authorization: `Bearer ${token}` }, body: body && JSON.stringify(body) });
    return { status: r.status, text: await r.text() };
  };
  const ctl = async (...args) => {
    const { code, out, err } = await c.ctl(...args);
    assert.equal(code, 0, err);
    return out;
  };
  const statements = async (query) => (await c.admin('GET', `statements?${query}`)).items;
  const amounts = (s) => s.lines.map((line) => `${line.type} ${line.rounded_usd}`);
  const use = async (secret, user, model = 'p/m') => {
    const { status, text } = await chat(node, secret, model, { headers: user && { 'x-quorate-user': user } });
    assert.equal(status, 200, text);
  };

  const price = (request) => ({ input_usd_per_mtok: 0, output_usd_per_mtok: 0, request_usd: request, max_output_tokens: 10 });
  await c.apply(vendor.resource('p'), vendor.resource('q'), { kind: 'team', name: 'shop', spec: {} },
    { kind: 'model', name: 'p/m', spec: price(0.333) }, { kind: 'model', name: 'q/n', spec: price(0.1) },
    { kind: 'setting', name: 'reporting', spec: { time_zone: 'Asia/Tokyo', issuer: ISSUER } },
    { kind: 'setting', name: 'self_service', spec: { enabled: true } },
    { kind: 'ratecard', name: 'retail', spec: { match: { team: 'shop' }, markup_percent: 50 } },
    { kind: 'user', name: 'ann', spec: { team: 'shop' } },
    { kind: 'budget', name: 'customers', spec: { match: { team: 'shop' }, each: 'user', prepaid: true } });
  const shop = (await c.key({ team: 'shop' })).secret, ann = (await c.key({ team: 'shop', user: 'ann' })).secret;
  const lead = (await c.admin('POST', 'tokens', { name: 'lead', role: 'team', team: 'shop' })).secret;
  for (const customer of ['ann', HOSTILE, 'idle']) await c.admin('POST', 'credit/entries', { budget: 'customers', customer, amount: '10', id: `pay-${customer.length}` });
  await use(ours, undefined, 'q/new');
  await use(ours);
  await use(ours, undefined, 'q/n');
  await use(ann);
  await use(ann, undefined, 'q/n');
  await use(shop, HOSTILE);
  await c.until('all is booked', async () => {
    const month = await c.admin('GET', 'months/2031-03');
    return month.ledger_usd === '1.199' && month.unpriced_requests === 1;
  });

  const invoice = { invoice_id: 'INV-1', providers: ['p'], amount_usd: '3.10', ledger_usd: '0.999', corrections: [
    { kind: 'outside', amount_usd: '2' }, { kind: 'price', team: 'a', model: 'm', amount_usd: '0.0335', note: HOSTILE },
    { kind: 'price', team: 'shop', model: 'm', amount_usd: '0.0675' }] };
  const refusal = async (body) => JSON.parse((await ask(c.token, 'months/2031-03/invoices', { ...invoice, ...body })).text).error;
  assert.equal((await refusal()).code, 'month_not_ended');
  await clock.move(c, Date.parse('2031-03-31T15:05:00Z')); // April has begun in Tokyo.
  await c.until('March has ended', async () => (await c.admin('GET', 'months/2031-03')).status === 'ended');

  await t.test("a customer's balance carries over, and is itemized at the selling price", async () => {
    await c.admin('POST', 'credit/entries', { type: 'refund', budget: 'customers', customer: 'ann', amount: '1', id: 'back' });
    const [march] = await statements('month=2031-03&customer=ann'), [april] = await statements('customer=ann');
    assert.deepEqual(amounts(march), ['opening 0.00', 'credit 10.00', 'refund 0.00', 'use 0.50', 'use 0.15', 'total 0.65', 'closing 9.35']);
    assert.deepEqual([march.status, march.closing_usd], ['closed', '9.3505']);
    assert.doesNotMatch(JSON.stringify([march, await statements('month=2031-03&budget=customers')]), /cost/);
    assert.equal((await statements('month=2031-03&customer=ann&cost=true'))[0].cost_usd, '0.433');
    assert.deepEqual([april.month, april.opening_usd, april.refunds_usd, april.closing_usd], ['2031-04', '9.3505', '1', '8.3505']);
    assert.match(await ctl('statement', '--month', '2031-03', '--customer', 'ann'), /customer ann, 2031-03 \(final\)[^]*Closing balance.* 9\.35/);
  });

  await t.test('a statement has an issuer, a number, a date, dated payments and signs', async () => {
    const [march] = await statements('month=2031-03&customer=ann'), [april] = await statements('customer=ann');
    assert.deepEqual([march.issuer, march.number, march.date], [ISSUER, '203103-4fe8cac8-d5a93689', '2031-04-01']);
    assert.deepEqual([...march.payments, ...april.payments].map((p) => `${p.date} ${p.type} ${p.id} ${p.rounded_usd}`),
      ['2031-03-31 top_up pay-3 10.00', '2031-04-01 refund back -1.00']);
    const lists = ['', 'budget=customers', 'by=key', 'team=shop&by=key', 'team=shop&by=user', 'by=tag.x'];
    const numbers = [april, ...(await Promise.all(lists.map((list) => statements(`month=2031-03&${list}`)))).flat()].map((s) => s.number);
    assert.equal(new Set(numbers).size, numbers.length);
    const page = (await ctl('statement', '--month', '2031-03', '--customer', 'ann', '-o', 'html')).replace(/(<[^>]*>|\s)+/g, ' ');
    for (const text of [`Acme &#60;AI&#62; Ltd 1 High Street, London Statement number ${march.number} Date 2031-04-01`, 'Credit added +10.00',
      'Total charges -0.65 Closing balance 9.35', 'pay-3 2031-03-31 Top-up +10.00']) assert.ok(page.includes(text), `${text} in ${page}`);
    assert.match(await ctl('statement', '--customer', 'ann'), /Issuer: Acme <AI> Ltd, 1 High Street, London\nNumber: 203104-[^]*2031-04-01 +refund +back +-1\.00/);
  });

  await t.test('unpriced use is marked in every form', async () => {
    const marks = { table: /unknown +unknown\n[^]*Warning: The total leaves out 1 call/, json: /"unpriced_requests": ?1/, csv: /,q,new,/,
      html: /<td>Unknown<[^]*The total leaves out 1 call/ };
    for (const [format, mark] of Object.entries(marks)) {
      const text = await ctl('statement', '--month', '2031-03', '--team', 'a', '-o', format);
      assert.match(text, /new \(1 call without a price\)/);
      assert.match(text, mark);
    }
    assert.match(await ctl('month', 'show', '2031-03'), /Warning: This month has 1 call without a price/);
    assert.doesNotMatch(JSON.stringify(await statements('month=2031-03&team=shop')), /price/);
  });

  await t.test('all customers come in pages or in one file, in which names stay text', async () => {
    const first = await c.admin('GET', 'statements?month=2031-03&budget=customers&limit=2');
    const rest = await statements(`month=2031-03&budget=customers&after=${first.next}`);
    assert.deepEqual([...first.items, ...rest].map((s) => s.customer), ['ann', 'idle', HOSTILE]);
    const rows = parseCsv(await ctl('statement', '--month', '2031-03', '--budget', 'customers', '-o', 'csv'));
    assert.deepEqual([rows.at(-1).customer, rows[0].cost_usd], [`'${HOSTILE}`, undefined]);
    assert.equal(sum(rows, 'credit_usd') - sum(rows, 'charged_usd'), sum(rows.filter((r) => r.type === 'closing'), 'balance_usd'));
    const page = await ctl('statement', '--month', '2031-03', '--customer', HOSTILE, '-o', 'html');
    assert.match(page, /<h1>Customer =&#60;img src=x&#62;/);
    assert.doesNotMatch(page, /<img|cost/i);
  });

  await t.test('an invoice is checked, booked once and audited', async () => {
    assert.equal((await refusal({ ledger_usd: '0.666' })).code, 'stale_ledger');
    assert.equal((await refusal({ amount_usd: '3.11' })).code, 'unbalanced');
    assert.match((await refusal({ providers: ['p', 'typo'] })).message, /no provider typo/);
    assert.match((await refusal({ corrections: [{ kind: 'gift', amount_usd: '1' }] })).message, /corrections.0.kind/);
    for (const repeated of [false, true]) assert.equal((await c.admin('POST', 'months/2031-03/invoices', invoice)).repeated, repeated);
    assert.equal((await refusal({ invoice_id: 'INV-2' })).code, 'already_closed');
    const audited = (await c.admin('GET', 'audit')).changes.filter(({ kind }) => kind === 'month');
    assert.deepEqual(audited.map((e) => [e.what, e.name, e.after.amount_usd]), [['invoice', '2031-03', '3.1']]);
  });

  await t.test('the statements and the FOCUS export add up to the invoice', async () => {
    const rows = parseCsv(await ctl('statement', '--month', '2031-03', '-o', 'csv'));
    assert.equal(sum(rows, 'cost_usd'), pico('3.30'), 'with the other provider');
    assert.equal(sum(rows.filter((r) => r.team === 'shop'), 'exact_usd'), pico('1.149'), 'a rate card has fixed this');
    for (const zone of [[], ['--tz', 'America/Los_Angeles']]) {
      const focus = parseCsv(await ctl('usage', '--since', '2031-03-01', '--until', '2031-04-01', '-o', 'focus', ...zone));
      assert.equal(sum(focus.filter((r) => r.InvoiceId === 'INV-1'), 'BilledCost'), pico('3.10'));
      assert.deepEqual(new Set(focus.map((r) => `${r.ProviderName} ${r.InvoiceId} ${r.ChargeCategory} ${r.ChargeClass}`)),
        new Set(['p INV-1 Usage ', 'p INV-1 Adjustment ', 'q  Usage ']));
    }
    const file = parseCsv((await ask(c.token, 'usage?format=focus_csv&from=2031-03-01')).text);
    assert.equal(sum(file, 'BilledCost'), pico('3.30'), 'negative amounts are numbers, too');
  });

  await t.test('team admins and customers get their own, without our cost', async () => {
    for (const [token, query, names] of [[lead, '', ['shop']], [lead, '&customer=ann', ['ann']], [ann, '', ['ann']], [shop, '', []]]) {
      const { text } = await ask(token, `statements?month=2031-03&cost=true${query}`);
      assert.deepEqual(JSON.parse(text).items.map((s) => s.team ?? s.customer), names);
      assert.doesNotMatch(text, /cost|correction|0\.333/);
      for (const format of ['csv', 'html']) assert.doesNotMatch((await ask(token, `statements?month=2031-03&cost=true&format=${format}${query}`)).text, /cost|0\.33/i);
    }
    assert.doesNotMatch((await ask(lead, 'usage?format=focus&from=2031-03-01')).text, /INV-1|Adjustment/);
    for (const [token, where, status] of [[lead, 'statements?team=a', 404], [lead, 'statements?unassigned=true', 404], [lead, 'months', 403],
      [ann, 'statements?customer=idle', 404], [ann, 'statements?team=shop', 403]]) assert.equal((await ask(token, where)).status, status, where);
  });

  await t.test('the dashboard tops up, shows statements and closes the month', { skip: browserMissing }, async (step) => {
    const entries = Array.from({ length: 60 }, (_, i) => ({ budget: 'customers', customer: `c${100 + i}`, amount: `${i + 0.5}`, id: `bulk-${i}` }));
    await c.admin('POST', 'credit/entries', { entries });
    const p = await Page.open(step, `http://127.0.0.1:${node.admin}`, { token: c.token });
    const check = async (name) => { await p.isUsable(name); await p.shot(name); };
    const dialog = p.tab.getByRole('dialog');
    await p.go('credit');
    await check('credit');
    await p.tab.evaluate(() => { location.hash = '#/budgets/customers'; }); // It leads on to its balances.
    await p.row('c100').waitFor();
    await check('credit-customers');
    await p.press('Next');
    await p.row('idle').waitFor();
    await p.tab.getByLabel('Find a customer').fill('an');
    await p.row('ann').getByRole('link').click();
    for (const [button, amount, balance] of [['Top up', '5', '$13.3505'], ['Refund', '3', '$10.3505']]) {
      await p.press(button);
      await dialog.getByLabel('Amount in USD').fill(amount);
      await dialog.getByLabel('Payment id').fill(`by-hand-${amount}`);
      await dialog.getByRole('button', { name: button, exact: true }).click();
      await p.sees(`is booked. The balance is ${balance}`);
    }
    await p.press('Refund');
    await dialog.getByLabel('Amount in USD').fill('3');
    await dialog.getByLabel('Payment id').fill('by-hand-3');
    await dialog.getByRole('button', { name: 'Refund', exact: true }).click();
    await p.sees(/Already booked: the id by-hand-3 is the refund of \$3.00 .* The balance is \$10.3505/);
    await check('credit-customer');
    await p.go('statements?month=2031-03&customer=ann');
    await p.row('Closing balance').getByText('$9.35').waitFor();
    await p.tab.getByRole('columnheader', { name: 'Cost' }).waitFor();
    await check('statement');
    const [download] = await Promise.all([p.tab.waitForEvent('download'), p.press('Printable page')]);
    assert.match(fs.readFileSync(await download.path(), 'utf8'), /Customer ann.*March 2031\. Final/);
    await p.go('statements?month=2031-03');
    await p.press('Close month');
    await p.sees('No invoice has been reconciled for q');
    await dialog.getByText('This month has 1 call without a price').waitFor();
    await p.shot('close-month');
    await dialog.getByLabel('Type 2031-03 to confirm').fill('2031-03');
    await dialog.getByRole('button', { name: 'Close month' }).click();
    await p.sees('The month is closed.');
    await check('statements');
    await p.row('a').getByRole('link').click();
    await p.sees(`Price difference, m: ${HOSTILE}`);
    await check('statement-team');
    const own = await Page.open(step, `http://127.0.0.1:${node.admin}`, { token: ann });
    await own.tab.getByRole('link', { name: 'Statements' }).click();
    await own.row('Closing balance').getByText('$10.35').waitFor();
    assert.equal(await own.tab.getByRole('columnheader', { name: 'Cost' }).count(), 0);
  });

  await t.test('nothing changes a closed month', async () => {
    assert.match(await ctl('month', 'close', '2031-03'), /closed[^]*INV-1/);
    const march = () => Promise.all(['months/2031-03?provider=q', 'statements?month=2031-03', 'statements?month=2031-03&budget=customers']
      .map(async (where) => ({ ...await c.admin('GET', where), invoices: null, current_month: null })));
    const before = await march();
    await c.admin('DELETE', 'ratecards/retail');
    await c.apply({ kind: 'setting', name: 'reporting', spec: { time_zone: 'UTC' } }); // There it is still March.
    await use(ours, undefined, 'q/n');
    const replaced = await c.admin('POST', 'months/2031-03/invoices',
      { ...invoice, invoice_id: 'INV-2', amount_usd: '1.00', corrections: [{ kind: 'other', team: 'a', amount_usd: '0.001' }], replace: true });
    assert.equal(replaced.booked_in, '2031-04');
    await c.until('the late charge is in April', async () => (await ctl('statement', '--month', '2031-04', '--team', 'a')).includes('n (late charge for 2031-03)'));
    assert.deepEqual(await march(), before);
    const focus = parseCsv(await ctl('usage', '--since', '2031-03-01', '-o', 'focus'));
    assert.equal(sum(focus.filter((r) => r.InvoiceId === 'INV-2'), 'BilledCost'), pico('1'));
    assert.ok(focus.every((r) => (r.ChargeClass === 'Correction') === r.BillingPeriodStart.startsWith('2031-04')));
    assert.match(await ctl('month', 'list'), /2031-03 +closed/);
  });

  await t.test('quoratectl warns of unpriced use when it closes a month', async () => {
    await use(ours, undefined, 'q/new');
    await c.until('it is booked', async () => (await c.admin('GET', 'months/2031-04')).unpriced_requests);
    await clock.move(c, Date.parse('2031-05-01T01:00:00Z'));
    await c.until('April has ended', async () => (await c.admin('GET', 'months/2031-04')).status === 'ended');
    const { code, err } = await c.ctl('month', 'close', '2031-04');
    assert.equal(code, 0, err);
    assert.match(err, /warning: This month has 1 call without a price/);
    assert.equal((await statements('month=2031-03&team=a'))[0].date, '2031-04-01');
  });
});

test('the dashboard releases and resumes credit, and lists customers in arrears', { timeout: 240000, skip: browserMissing }, async (t) => {
  const shop = await startShop(t, { nodes: 1 });
  const { c } = shop, [node] = c.nodes, backup = path.join(c.dir, 'backup');
  await shop.post({ customer: 'ada', amount: '10', id: 'pay-1' });
  shop.hold = () => new Promise(() => {});
  const open = shop.chat('ada', { tokens: 500 });
  await c.until('the stream is open', async () => shop.served.has('ada'));
  assert.equal((await c.ctl('snapshot', 'save', backup)).code, 0);
  await c.kill(node);
  await open;
  shop.hold = () => null;
  fs.rmSync(path.join(c.dir, 'n1-data'), { recursive: true });
  process.env.PATH = `${path.dirname(binary)}:${process.env.PATH}`;
  assert.equal((await c.ctlOffline('snapshot', 'restore', backup, '--config', path.join(c.dir, 'n1.yaml'))).code, 0);
  c.run(node);
  await c.ready();

  const p = await Page.open(t, `http://127.0.0.1:${node.admin}`, { token: c.token });
  const dialog = p.tab.getByRole('dialog');
  await p.go('credit/wallet');
  for (const [button, fields] of [['Release', { 'Lost node': 'n1', Reason: 'restored' }], ['Resume', { Reason: 'checked' }]]) {
    await p.press(button);
    for (const [label, value] of Object.entries(fields)) await dialog.getByLabel(label).fill(value);
    await dialog.getByRole('button', { name: button, exact: true }).click();
    await dialog.waitFor({ state: 'detached' });
    await p.tab.getByRole('button', { name: button, exact: true }).waitFor({ state: 'detached' });
  }
  assert.deepEqual([(await shop.account('ada')).balance, (await c.admin('GET', 'credit')).suspended], ['10', null]);

  await c.admin('DELETE', 'budgets/wallet');
  await c.until('bob is served', async () => (await shop.chat('bob')).status === 200);
  await c.until('bob is billed', () => c.admin('GET', 'statements?team=shop&customer=bob'));
  await p.go('statements?team=shop');
  await p.tab.getByRole('link', { name: 'By customer' }).click();
  await p.row('bob').getByRole('link').click();
  await p.row('Total charges').waitFor();
  const [download] = await Promise.all([p.tab.waitForEvent('download'), p.press('Printable page')]);
  assert.match(fs.readFileSync(await download.path(), 'utf8'), /Customer bob/);
});
