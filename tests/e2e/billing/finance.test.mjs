// Tests usage reports by time zone, their details, and the Excel and FOCUS exports.
import assert from 'node:assert';
import { once } from 'node:events';
import http from 'node:http';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';

const HOUR = 3600000;
const ZONE = 'Asia/Kolkata';
const dayIn = (timeZone, ms) => new Date(ms).toLocaleDateString('sv', { timeZone });
const parseCsv = (text) => {
  const lines = text.trimEnd().split('\r\n')
    .map((line) => [...`${line},`.matchAll(/("(?:[^"]|"")*"|[^,]*),/g)].map(([, cell]) => cell.replace(/^"|"$/g, '').replaceAll('""', '"')));
  return lines.slice(1).map((cells) => Object.fromEntries(lines[0].map((name, i) => [name, cells[i]])));
};

test('usage for finance', async (t) => {
  const vendor = await provider(t, {
    '/messages': () => ({ id: 'm', type: 'message', role: 'assistant', model: 'm', content: [{ type: 'text', text: 'Hi' }], stop_reason: 'end_turn',
      usage: { input_tokens: 1000, cache_creation_input_tokens: 2000, output_tokens: 0, server_tool_use: { web_search_requests: 3 } } }),
    '/chat/completions': () => ({ id: 'c', object: 'chat.completion', service_tier: 'flex', usage: { prompt_tokens: 1000, completion_tokens: 0 },
      choices: [{ index: 0, message: { role: 'assistant', content: 'Hi' }, finish_reason: 'stop' }] }),
  });
  const { cluster, url } = await world(t, { a: { dialect: 'anthropic', base_url: vendor.url }, o: { dialect: 'openai', base_url: `${vendor.url}/v1` } });
  const price = { input_usd_per_mtok: 1000, output_usd_per_mtok: 1, max_output_tokens: 100 };
  await cluster.until('the newest kinds are accepted', () => cluster.apply(
    { kind: 'setting', name: 'reporting', spec: { time_zone: ZONE } }, { kind: 'team', name: 'books', spec: {} },
    { kind: 'model', name: 'a/m', spec: { ...price, cache_write_usd_per_mtok: 1250, web_search_usd: 0.01 } }, { kind: 'model', name: 'o/m', spec: price }));
  const headers = { authorization: `Bearer ${(await cluster.key({ team: 'books' })).secret}`, 'x-quorate-user': '=1+1', 'x-quorate-metadata': '{"app":"chat"}' };
  await cluster.until('the key is known', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers })).status === 200);
  const began = Date.now();
  for (const [route, model] of [['messages', 'a/m'], ['chat/completions', 'o/m']]) {
    const r = await fetch(`${url}/v1/${route}`, { method: 'POST', headers, body: JSON.stringify({ model, max_tokens: 5, messages: [{ role: 'user', content: 'Hi' }] }) });
    assert.equal(r.status, 200, await r.text());
  }
  const ended = Date.now();
  const usage = (query) => cluster.admin('GET', `usage?filter=team=books&${query}`);
  const cost = async (query) => (await usage(`by=team&${query}`)).rows[0]?.cost_usd;
  await cluster.until('both requests are counted', async () => (await cost('')) === '4.53');

  await t.test('cache writes, tool fees and tiers are apart, also after a crash', async () => {
    const details = async () => (await usage('by=tier')).rows.map((r) => [r.tier, r.cost_usd, r.cache_write_tokens, r.cache_write_usd, r.tool_fees_usd]);
    const expected = [['flex', '1', 0, '0', '0'], ['standard', '3.53', 2000, '2.5', '0.03']];
    assert.deepEqual(await details(), expected);
    await cluster.kill(cluster.nodes[0]);
    cluster.run(cluster.nodes[0]);
    await cluster.ready();
    assert.deepEqual(await details(), expected);
  });

  await t.test('a period excludes its end', async () => {
    const hour = began - (began % HOUR);
    assert.equal(await cost(`tz=UTC&to=${hour}`), undefined);
    assert.equal(await cost(`tz=UTC&from=${hour}`), '4.53');
  });

  await t.test('days are those of the reporting zone, or of the zone that is asked for', async () => {
    for (const [query, zone] of [['', ZONE], ['tz=Pacific/Kiritimati', 'Pacific/Kiritimati'], ['tz=Pacific/Pago_Pago', 'Pacific/Pago_Pago']]) {
      const { rows: [row], time_zone } = await usage(`by=day,month&from=${dayIn(zone, began)}&${query}`);
      assert.ok([dayIn(zone, began), dayIn(zone, ended)].includes(row.day), JSON.stringify(row));
      assert.deepEqual([row.month, row.time_zone, time_zone], [row.day.slice(0, 7), zone, zone]);
    }
    await assert.rejects(usage('tz=Nowhere'), /name of a time zone/);
    await assert.rejects(cluster.apply({ kind: 'setting', name: 'reporting', spec: { time_zone: 'Europe/Nowhere' } }), /Nowhere/);
  });

  await t.test('a later page has the same zone and format', async () => {
    const first = await usage('format=focus&limit=1');
    const second = await usage(`format=focus&limit=1&after=${first.next}`);
    assert.deepEqual([first, second].map((page) => [page.rows[0].ProviderName, page.time_zone]), [['a', ZONE], ['o', ZONE]]);
    assert.equal(second.next, undefined);
  });

  await t.test('only the Excel format has a byte order mark', async () => {
    const report = async (format) => (await cluster.ctl('usage', '--by', 'user', '--filter', 'team=books', '-o', format)).out;
    assert.equal(`\ufeff${await report('csv')}`, await report('excel'));
    assert.match(await report('excel'), /^\ufeffuser,requests,.*,tool_fees_usd,list_cost_usd,charged_usd,flat_cost_usd\r\n'=1\+1,2,.*,0\.03,4\.53,4\.53,0\r\n$/);
  });

  await t.test('the FOCUS export has the mandatory columns and adds up', async () => {
    const rows = parseCsv((await cluster.ctl('usage', '--filter', 'team=books', '-o', 'focus')).out);
    assert.deepEqual(rows.map((r) => [r.ProviderName, r.BilledCost, r.PricingQuantity, r.Tags, r.x_User]).sort(),
      [['a', '3.53', '3000.0', '{"app":"chat"}', "'=1+1"], ['o', '1', '1000.0', '{"app":"chat"}', "'=1+1"]]);
    for (const row of rows) {
      for (const name of ['BillingAccountId', 'BillingAccountName', 'BillingCurrency', 'ChargeCategory', 'ChargeDescription', 'ContractedCost', 'EffectiveCost',
        'InvoiceIssuerName', 'ListCost', 'PricingUnit', 'PublisherName', 'ServiceCategory', 'ServiceName']) assert.ok(row[name], name);
      assert.equal(row.ChargeClass, '');
      const times = ['BillingPeriodStart', 'ChargePeriodStart', 'ChargePeriodEnd', 'BillingPeriodEnd'].map((name) => row[name]);
      times.forEach((time) => assert.match(time, /^\d{4}-\d\d-\d\dT18:30:00Z$/));
      assert.deepEqual([...times].sort(), times);
      assert.ok(Date.parse(row.ChargePeriodStart) <= ended && began < Date.parse(row.ChargePeriodEnd));
      assert.match(dayIn(ZONE, Date.parse(row.BillingPeriodEnd)), /-01$/);
    }
    const empty = await cluster.ctl('usage', '--filter', 'team=none', '-o', 'focus');
    assert.equal(empty.out.trim(), Object.keys(rows[0]).join());
  });
});

test('the record of a request has the cost that was charged after its client left', async (t) => {
  const event = (more) => `data: ${JSON.stringify({ id: 'c', object: 'chat.completion.chunk', choices: [], ...more })}\n\n`;
  let upstream;
  const vendor = http.createServer((req, res) => {
    upstream = res;
    res.writeHead(200, { 'content-type': 'text/event-stream' }).write(event({ choices: [{ index: 0, delta: { content: 'Hi' } }] }));
  }).listen(0, '127.0.0.1');
  await once(vendor, 'listening');
  t.after(() => vendor.close().closeAllConnections());
  const spec = { dialect: 'openai', base_url: `http://127.0.0.1:${vendor.address().port}/v1` };
  const { cluster, url } = await world(t, { drained: { ...spec, cancel: 'none' }, canceled: { ...spec, cancel: 'bounded' } });
  await cluster.apply({ kind: 'team', name: 'books', spec: { record_content: true } },
    ...['drained', 'canceled'].map((name) => ({ kind: 'model', name: `${name}/m`, spec: { input_usd_per_mtok: 1000, output_usd_per_mtok: 1000 } })));
  const headers = { authorization: `Bearer ${(await cluster.key({ team: 'books' })).secret}` };
  await cluster.until('the key is known', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers })).status === 200);
  const logged = async (id) => (await cluster.admin('GET', `requests/${id}`).catch(() => null))?.client_left;

  for (const name of ['drained', 'canceled']) {
    const leave = new AbortController();
    const body = JSON.stringify({ model: `${name}/m`, stream: true, max_tokens: 500, messages: [{ role: 'user', content: 'Hello' }] });
    const r = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers, body, signal: leave.signal });
    await r.body.getReader().read();
    leave.abort();
    await cluster.until('the node has seen the client leave', () => logged(r.headers.get('x-request-id')));
    upstream.end(`${event({ choices: [{ index: 0, delta: {}, finish_reason: 'stop' }] })}${event({ usage: { prompt_tokens: 100, completion_tokens: 400 } })}data: [DONE]\n\n`);
    let record, late, charged;
    await cluster.until('it is recorded and counted', async () => {
      const { items } = await cluster.admin('POST', 'query', { from: 'requests', filter: `provider=${name}`, with: ['content'] });
      record = items.find((item) => item.name !== 'late');
      late = name === 'drained' ? items.find((item) => item.name === 'late') : record;
      [charged] = (await cluster.admin('GET', `usage?by=provider&filter=provider=${name}`)).rows;
      return record && late && charged;
    });
    assert.ok(name === 'drained' ? charged.cost_usd === '0.5' : Number(charged.cost_usd) > 0, charged.cost_usd);
    assert.deepEqual([late.cost_usd, late.output_tokens, record.client_left], [charged.cost_usd, charged.output_tokens, true], name);
    assert.match(JSON.stringify(record.input), /Hello/);
  }
});
