// A customer pays for what reached them when a provider fails, and for everything when they hang up.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';

// A token of output costs us 0.001 USD, and the customer twice as much. A request reserves 1,000 of them.
const PRICES = { input_usd_per_mtok: 0, output_usd_per_mtok: 1000, max_input_tokens: 1000, max_output_tokens: 1000, reasoning_bounded: true };
const USAGE = { prompt_tokens: 1, completion_tokens: 100, total_tokens: 101 };
const event = (body) => `data: ${JSON.stringify({ id: 'x', object: 'chat.completion.chunk', model: 'm', ...body })}\n\n`;
const WORDS = event({ choices: [{ index: 0, delta: { content: 'Twelve bytes' } }] });
const END = `${event({ choices: [{ index: 0, delta: {}, finish_reason: 'stop' }] })}${event({ choices: [], usage: USAGE })}data: [DONE]\n\n`;
const stream = (r) => r.writeHead(200, { 'content-type': 'text/event-stream' });
const document = (r, message, reason = 'stop') => r.writeHead(200, { 'content-type': 'application/json' })
  .end(JSON.stringify({ id: 'x', object: 'chat.completion', model: 'm', choices: [{ index: 0, message, finish_reason: reason }], usage: USAGE }));

test('what a customer pays for a failure', { timeout: 120000 }, async (t) => {
  let respond;
  // A call that breaks a reused connection would be sent again, and count twice.
  const server = http.createServer((q, r) => q.resume().on('end', () => respond(r.setHeader('connection', 'close'), q.url.split('/')[1])));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => { server.close(); server.closeAllConnections(); return c.stop(); });
  await c.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await c.admin('GET', 'cluster');
    return on === known;
  });
  const cap = (team) => ({ kind: 'budget', name: team, spec: { match: { team }, each: 'user', unit: 'usd', limit: 100, window: { every: 'once' } } });
  await c.apply(...['shop', 'late', 'staff'].flatMap((name) => [{ kind: 'team', name, spec: {} }, cap(name)]),
    ...['shop', 'late'].map((team) => ({ kind: 'ratecard', name: team, spec: { match: { team }, markup_percent: 100 } })),
    { kind: 'budget', name: 'wallet', spec: { match: { team: 'shop' }, each: 'user', prepaid: true } });
  const keys = {};
  for (const team of ['shop', 'late', 'staff']) keys[team] = (await c.key({ team })).secret;
  // A health probe would reach the handler of a later case.
  const addProvider = (name, prices = PRICES, spec = {}) => c.apply({ kind: 'model', name: `${name}/m`, spec: prices },
    { kind: 'provider', name, spec: { dialect: 'openai', probe_usd_per_day: 0, ...spec, base_url: `http://127.0.0.1:${server.address().port}/${name}`, allow_private: true } });

  // Each case has its own user and provider, so that no circuit breaker opens. `onData` gets the text so far.
  const checks = [];
  const run = async (user, handler, expected, { team = 'shop', model = `${user}/m`, path = 'chat/completions', body, headers, onData, prices, spec } = {}) => {
    respond = handler;
    await addProvider(user, prices, spec);
    if (team === 'shop') await c.admin('POST', 'credit/entries', { budget: 'wallet', customer: user, amount: '10', id: user });
    await new Promise((done) => {
      const q = http.request(`http://127.0.0.1:${c.nodes[0].gateway}/v1/${path}`,
        { method: 'POST', agent: false, headers: { authorization: `Bearer ${keys[team]}`, 'x-quorate-user': user, ...headers } }, (r) => {
          let text = '';
          r.on('data', (d) => { text += d; onData?.(text, q, r); }).on('error', () => {}).on('close', done);
        });
      q.on('error', done).end(JSON.stringify({ model, max_tokens: 1000, messages: [{ role: 'user', content: 'Hi' }], ...body }));
    });
    if (expected) checks.push({ user, team, expected });
  };
  const streamed = { stream: true };
  let open;
  const begin = (r) => { open = stream(r); r.write(WORDS); };
  const draining = (n) => c.until('the client has left', async () => (await (await fetch(`http://127.0.0.1:${c.nodes[0].admin}/metrics`)).text())
    .includes(`\nquorate_upstream_drained_total ${n}\n`));
  const left = (user) => c.until('the request is recorded', async () => (await c.admin('GET', 'requests')).items.find((r) => r.provider === user && r.name !== 'late'));

  // Each expects what the customer is charged, our cost, and what a hard budget that is not prepaid has counted.
  await run('served', (r) => document(r, { content: 'Hi' }), ['0.2', '0.1', '0.2']);
  await run('reset', (r) => r.destroy(), ['0', '0', '2']);
  await run('arrears', (r) => r.destroy(), ['0', '0', '2'], { team: 'late' });
  await run('own', (r) => r.destroy(), ['0', '0', '1'], { team: 'staff' });
  await run('proxy', (r) => r.writeHead(504, { 'content-type': 'text/html' }).end('Timeout'), ['0', '0', '2']);
  await run('cut', begin, ['0.006', '0.003', '2'], { body: streamed, onData: () => open.destroy() });
  assert.equal((await left('cut')).client_left, false);
  await run('untranslatable', (r) => document(r, { content: null }, 'error'), ['0', '0.1', '0.2'], { path: 'messages' });
  await addProvider('first');
  await addProvider('failover');
  await c.apply({ kind: 'route', name: 'both', spec: { strategy: 'priority', hedge: 'never', targets: [{ provider: 'first', model: 'm' }, { provider: 'failover', model: 'm' }] } });
  await run('failover', (r, name) => (name === 'first' ? r.destroy() : document(r, { content: 'Hi' })), ['0.2', '0.1', '2.2'], { model: 'both' });

  await run('error', (r) => { begin(r); r.write(event({ error: { message: 'Overloaded', type: 'server_error' } })); }, ['0.006', '0.003', '2'],
    { body: streamed, onData: (text, q) => text.includes('"error"') && q.destroy() });
  await draining(1);
  open.destroy();
  const record = await left('error');
  assert.deepEqual([record.client_left, record.code], [false, 'upstream_bad_response']);

  await run('hangs-up', begin, ['0.2', '0.1', '0.2'], { body: streamed, onData: (text, q) => q.destroy() });
  await draining(2);
  open.end(END);
  assert.equal((await left('hangs-up')).client_left, true);
  await run('deadline', (r) => { open = r; }, ['0.2', '0.1', '0.2'], { headers: { 'x-quorate-timeout-ms': '2000' } });
  await draining(3);
  document(open, { content: 'Hi' });

  await c.apply({ kind: 'guardrail', name: 'words', spec: { asked: true, on: ['output'], checks: [{ type: 'regex', deny: ['Twelve'] }] } });
  const guarded = { 'x-quorate-guardrails': 'words' };
  await run('blocked', (r) => document(r, { content: 'Twelve' }), ['0.2', '0.1', '0.2'], { headers: guarded });
  await run('blocked-stream', (r) => (open = stream(r)).write(WORDS.repeat(100)), ['0.2', '0.1', '0.2'], { headers: guarded, body: streamed });
  await draining(4);
  open.end(END);

  // Both attempts outlive the request, so each cost has a row.
  const waiting = [];
  await run('impatient', (r) => waiting.push(r), ['0.4', '0.2', '0.4'], { model: 'both', headers: { 'x-litellm-timeout': '1' } });
  await draining(6);
  for (const r of waiting.reverse()) document(r, { content: 'Hi' });
  const late = await c.until('they are stored', async () => {
    const { items } = await c.admin('POST', 'query', { from: 'requests', filter: 'user=impatient name=late' });
    return items.length === 2 && items;
  });
  assert.deepEqual(late.map((row) => `${row.id.split('.')[1]} ${row.provider} ${row.cost_usd}`).sort(), ['late1 first 0.1', 'late2 failover 0.1']);

  const guardedBy = async (name, check) => {
    await c.apply({ kind: 'guardrail', name, spec: { asked: true, on: ['output'], checks: [check] } });
    return { 'x-quorate-guardrails': name };
  };
  const held = { headers: await guardedBy('json', { type: 'json_schema', schema: { type: 'object' } }), body: streamed };
  await run('held-cut', (r) => stream(r).end(WORDS), ['0', '0.003', '2'], held);
  await run('held-error', (r) => stream(r).end(WORDS + event({ error: { message: 'Overloaded' } })), ['0', '0.003', '2'], held);
  assert.equal((await left('held-error')).code, 'upstream_bad_response');
  const down = await guardedBy('down', { type: 'webhook', url: `http://127.0.0.1:${server.address().port}/hook` });
  const unlessHook = (handler) => (r, name) => (name === 'hook' ? r.writeHead(500).end() : handler(r));
  await run('unchecked', unlessHook((r) => document(r, { content: 'Hi' })), ['0', '0.1', '0.2'], { headers: down });
  await run('unchecked-stream', unlessHook((r) => stream(r).end(WORDS + END)), ['0', '0.1', '0.2'], { headers: down, body: streamed });

  // Without a third amount, the budget's count is not checked. Only the prompt has a price here: 0.1 USD for 1,000 tokens.
  const prices = { ...PRICES, input_usd_per_mtok: 100, cache_read_usd_per_mtok: 10, output_usd_per_mtok: 0, flex_multiplier: 0.5, max_input_tokens: 20000 };
  const asking = (content, more) => ({ prices, body: { stream: true, messages: [{ role: 'user', content }], ...more } });
  const breakOff = (r) => stream(r).end(WORDS);
  await run('flex', breakOff, ['0.01', '0.005'], asking('abc '.repeat(99), { service_tier: 'flex' }));
  await run('pdf', breakOff, ['0.0172', '0.0086'], asking([{ type: 'file', file: { file_data: `data:application/pdf;base64,${'QUJD'.repeat(50000)}` } }]));
  const long = asking('abc '.repeat(1999)), usage = { prompt_tokens: 3000, completion_tokens: 3, prompt_tokens_details: { cached_tokens: 2000 } };
  await run('maybe-cached', breakOff, ['0.04', '0.2'], long);
  await run('cached', (r) => stream(r).end(WORDS + END.replace(JSON.stringify(USAGE), JSON.stringify(usage))), null, long);
  await run('cached', breakOff, ['0.28', '0.24'], long);
  const turn = (more) => ({ prices, spec: { responses: true }, path: 'responses', body: { messages: undefined, max_tokens: undefined, input: 'More', ...more } });
  await run('stored', (r) => r.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify({ id: 'resp_12345678901234567890123', object: 'response',
    status: 'completed', output: [], usage: { input_tokens: 3000, output_tokens: 3, input_tokens_details: { cached_tokens: 2000 } } })), null, turn());
  await run('stored', (r) => r.destroy(), ['0.24', '0.2408'], turn({ previous_response_id: 'resp_12345678901234567890123' }));
  await run('no-usage', (r) => stream(r).end(`${WORDS}data: [DONE]\n\n`), ['0.006', '0.003'], { body: streamed });
  // These are twelve bytes too, from a server that writes only ASCII.
  const escaped = WORDS.replace('Twelve bytes', String.raw`\u043f\u4E16\ud83d\ude00\u003c\\u`);
  await run('escaped', (r) => stream(r).end(escaped.repeat(40)), ['0.24', '0.12', '2'], { body: streamed });
  const image = event({ choices: [{ index: 0, delta: { images: [{ image_url: { url: `data:image/png;base64,${'QUJD'.repeat(500)}` } }] } }] });
  await run('image', (r) => stream(r).end(WORDS + image + image), ['0.006', '0.003', '2'], { body: streamed });

  // The provider gives up on a reader who has taken nothing for three seconds. The padding fills the buffers without being output.
  const padding = event({ choices: [{ index: 0, delta: {} }], obfuscation: 'x'.repeat(60000) });
  let reader;
  const flood = async () => {
    while (open.write(padding) || await once(open, 'drain', { signal: AbortSignal.timeout(3000) }).catch(() => false));
    open.destroy();
    reader.resume();
  };
  await run('slow', begin, ['0.006', '0.003', '2'], { body: streamed, onData: (text, q, r) => { if (!reader) { reader = r.pause(); flood(); } } });

  for (const { user, team, expected } of checks) {
    await t.test(`${user}: charged, cost and counted are ${expected.join(', ')}`, async () => {
      let found;
      await c.until('it is booked', async () => {
        const [statement] = (await c.admin('GET', `statements?team=${team}&by=user&cost=true`)).items.filter(({ value }) => value === user);
        const counted = await c.admin('GET', `budgets/${team}%2F${user}/status`).catch(() => ({}));
        found = [statement?.total_usd ?? '0', statement?.cost_usd ?? '0', counted.spent].slice(0, expected.length);
        return found.join() === expected.join();
      }).catch(() => {});
      assert.deepEqual(found, expected);
      if (team === 'shop') {
        assert.equal((await c.admin('GET', `credit/accounts?budget=wallet&customer=${user}`)).items[0].charges, expected[0]);
        assert.equal((await c.admin('GET', `budgets/wallet%2F${user}/status`)).spent, expected[0]);
      }
    });
  }
});
