// Tests that large stream events, cache hits, Cohere's responses and joined MCP lists give the same results on another
// thread as on the worker.
import assert from 'node:assert';
import { on, once } from 'node:events';
import http from 'node:http';
import { text as textOf } from 'node:stream/consumers';
import test from 'node:test';
import WebSocket from 'ws';
import { listen, metric } from '../lib/chat.mjs';
import { isHealthProbe, provider, world } from '../lib/provider.mjs';

const KB = 1024;
const SIZES = [2 * KB, 150 * KB, 700 * KB];
const EMAIL = 'ann@corp.test';
const SECRET = 'AKIAIOSFODNN7QWERTYZ';
const STATELESS = '2026-07-28';
const USAGE = { input_tokens: 3, output_tokens: 2 };
const filler = (bytes) => '\tif (a) log("没有 \\ 😀");\n'.repeat(Math.ceil(bytes / 40));
const image = (bytes) => Buffer.alloc(bytes * 3 / 4, 'image').toString('base64');
const named = (type, data) => `event: ${type}\ndata: ${JSON.stringify({ type, ...data })}\n\n`;
const eventsOf = (text) => text.match(/^data: \{.*/gm).map((line) => JSON.parse(line.slice(6)));
const same = (actual, expected) => assert.ok(actual === expected, `…${actual?.slice(-80)} is not …${expected.slice(-80)}`);

// A question is "BYTES TEXT", and its answer is that much filler and then the text.
const answer = (question) => filler(Number.parseInt(question)) + question.slice(question.indexOf(' ')).replace('SECRET', SECRET);

// The model "whole" streams its text as one event.
function message({ body }) {
  const { content } = body.messages.at(-1), text = answer(content[0].text ?? content);
  const head = { id: 'm', type: 'message', role: 'assistant', model: 'm', content: [], usage: USAGE };
  if (!body.stream) return { ...head, stop_reason: 'end_turn', content: [{ type: 'text', text }] };
  const pieces = body.model === 'whole' ? [text] : text.match(/[^]{1,4000}/gu);
  return [named('message_start', { message: head }), named('content_block_start', { index: 0, content_block: { type: 'text', text: '' } }),
    ...pieces.map((piece) => named('content_block_delta', { index: 0, delta: { type: 'text_delta', text: piece } })),
    named('content_block_stop', { index: 0 }), named('message_delta', { delta: { stop_reason: 'end_turn' }, usage: USAGE }), named('message_stop')].join('');
}

function responseEvents(question, id = 'msg_1') {
  const item = { id, type: 'message', role: 'assistant', content: [{ type: 'output_text', text: answer(question) }] };
  return [named('response.created', { response: { id: 'resp_1', status: 'in_progress', output: [] } }),
    named('response.output_item.done', { output_index: 0, item }),
    named('response.completed', { response: { id: 'resp_1', object: 'response', status: 'completed', usage: USAGE, output: [item] } })];
}

function drawing({ body }) {
  const question = body.contents[0].parts[0].text;
  const parts = [{ text: answer(question) }, { inlineData: { mimeType: 'image/png', data: image(Number.parseInt(question)) } }];
  return `data: ${JSON.stringify({ candidates: [{ content: { role: 'model', parts }, finishReason: 'STOP' }],
    usageMetadata: { promptTokenCount: 3, candidatesTokenCount: 2 } })}\r\n\r\n`;
}

const cohere = ({ body }) => ({ id: 'c', finish_reason: 'COMPLETE', usage: { billed_units: USAGE, tokens: USAGE },
  message: { role: 'assistant', content: [{ type: 'text', text: answer(body.messages[0].content) }] } });

test('large events, cache hits and lists', { timeout: 540000 }, async (t) => {
  let listBytes = 0;
  const list = ({ body: { id, params: { cursor } } }) => ({ jsonrpc: '2.0', id, result: { nextCursor: cursor ? undefined : 'more',
    tools: (cursor ? ['c', 'a'] : ['d', 'b']).map((name) => ({ name, description: filler(listBytes / 2), inputSchema: { type: 'object' } })) } });
  const p = await provider(t, {
    '/review/': ({ body: { texts } }) => ({ action: 'GUARDRAIL_INTERVENED', texts: texts.map((x) => x.replace('private', '***')) }),
    '/messages': message,
    '/responses': ({ body }) => (body.stream ? responseEvents(body.input).join('') : { id: 'resp_1', object: 'response', output: [], usage: USAGE }),
    ':streamGenerateContent': drawing,
    '/v2/chat': cohere,
    '/mcp': list,
  });
  // A stream that is cut starts probes, which must not pass for the next test's call.
  const manual = http.createServer(async (q, r) => {
    if (!isHealthProbe(await textOf(q).catch(() => ''))) manual.emit('call', q, r);
  });
  const manualUrl = `http://127.0.0.1:${await listen(t, manual)}`;
  // Keep-alives are so frequent that they fall due while other threads work.
  const { cluster, url } = await world(t, { claude: { dialect: 'anthropic', base_url: p.url }, google: { dialect: 'gemini', base_url: p.url },
    native: { dialect: 'openai', responses: true, base_url: p.url }, cohere: { vendor: 'cohere', base_url: `${p.url}/v2`, api_key: { value: 'k' } },
    manual: { dialect: 'openai', responses: true, base_url: manualUrl } }, { limits: 'lame_duck: 0s, quiet: 2ms' });
  await cluster.until('all features are on', async () => {
    const { feature_level: level, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return level === known;
  });
  const teams = ['open', 'checked', 'screened'];
  await cluster.apply(...['one', 'two'].map((name) => ({ kind: 'mcp_server', name, spec: { url: `${p.url}/mcp`, allow_private: true, list_timeout: '60s' } })),
    ...teams.map((name) => ({ kind: 'team', name, spec: { tools: ['one', 'two'] } })),
    { kind: 'guardrail', name: 'checked', spec: { match: { team: 'checked' }, on: ['input', 'output'],
      checks: [{ type: 'pii', action: 'redact', restore: true }, { type: 'secrets', action: 'block' }] } },
    { kind: 'guardrail', name: 'screened', spec: { match: { team: 'screened' }, on: ['output'], checks: [{ type: 'webhook', url: `${p.url}/review`, timeout: '60s' }] } },
    { kind: 'route', name: 'cached', spec: { targets: [{ provider: 'claude', model: 'm' }], cache: {} } });
  const keys = {};
  for (const team of teams) keys[team] = (await cluster.key({ team })).secret;
  await cluster.until('the last key is known', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers: { 'x-api-key': keys.screened } })).ok);

  // Resolves with whatever has arrived when the connection closes.
  const send = ([path, request, own], team = 'open', { headers, signal } = {}) => new Promise((ok) => {
    const parts = [];
    let status = 0;
    http.request(`${url}${path}`, { method: 'POST', headers: { authorization: `Bearer ${keys[team]}`, ...own, ...headers }, agent: false, signal }, (r) => {
      status = r.statusCode;
      r.on('error', () => {}).on('data', (d) => parts.push(d));
    }).on('error', () => {}).on('close', () => ok({ status, text: Buffer.concat(parts).toString() })).end(JSON.stringify(request));
  });
  const ask = async (request, team) => {
    const { status, text } = await send(request, team);
    assert.equal(status, 200, text.slice(0, 500));
    return request[1].stream ? eventsOf(text) : JSON.parse(text);
  };
  const chat = (model, content, stream = true) => ['/v1/chat/completions', { model, stream, messages: [{ role: 'user', content }] }];
  const messages = (model, content, stream = true) => ['/v1/messages', { model, stream, max_tokens: 9, messages: [{ role: 'user', content }] }];
  const responses = (model, input, more) => ['/v1/responses', { model, stream: true, input, ...more }];
  const tools = () => ['/mcp', { jsonrpc: '2.0', id: 7, method: 'tools/list',
    params: { _meta: { 'io.modelcontextprotocol/protocolVersion': STATELESS, 'io.modelcontextprotocol/clientCapabilities': {} } } },
  { 'mcp-protocol-version': STATELESS, 'mcp-method': 'tools/list' }];
  const deltas = (events) => events.map((e) => e.choices?.[0]?.delta.content ?? e.delta?.text ?? '').join('');
  const completed = (events) => {
    assert.equal(events.at(-1).type, 'response.completed');
    return events.at(-1).response.output[0].content[0].text;
  };
  const atEachSize = (name, check) => t.test(name, async () => {
    for (const bytes of SIZES) await check(bytes, filler(bytes));
  });

  await atEachSize('an event with an image is translated', async (bytes, text) => {
    const events = await ask(chat('google/m', `${bytes} end`));
    same(deltas(events), `${text} end`);
    assert.ok(JSON.stringify(events).includes(image(bytes)));
    same(completed(await ask(responses('google/m', `${bytes} end`))), `${text} end`);
  });

  await atEachSize('the events that close a translated response repeat its text, and it is stored', async (bytes, text) => {
    const events = await ask(responses('claude/m', `${bytes} end`));
    same(completed(events), `${text} end`);
    assert.deepEqual(events.map((e) => e.sequence_number), events.map((_, i) => i));
    await ask(responses('claude/m', '1 more', { previous_response_id: events.at(-1).response.id }));
    const { content } = p.asked.at(-1).body.messages[1];
    same(content[0].text ?? content, `${text} end`);
  });

  await atEachSize('guardrails restore and block in a large event', async (bytes, text) => {
    same(completed(await ask(responses('native/m', `${bytes} ${EMAIL}`), 'checked')), `${text} ${EMAIL}`);
    assert.ok(!p.asked.at(-1).bytes.includes(EMAIL));
    same(deltas(await ask(chat('claude/whole', `${bytes} ${EMAIL}`), 'checked')), `${text} ${EMAIL}`);
    const blocked = (await send(responses('native/m', `${bytes} SECRET`), 'checked')).text;
    assert.ok(blocked.includes('The guardrail checked blocked the response') && !blocked.includes(SECRET));
  });

  await atEachSize('a stream that a service has rewritten is sent and stored', async (bytes, text) => {
    const events = await ask(responses('claude/m', `${bytes} private`), 'screened');
    same(completed(events), `${text} ***`);
    await ask(responses('claude/m', '1 more', { previous_response_id: events.at(-1).response.id }), 'screened');
  });

  await atEachSize('a large event is framed for a client of Bedrock', async (bytes, text) => {
    const { text: frames } = await send(['/model/claude%2Fwhole/invoke-with-response-stream',
      { anthropic_version: 'bedrock-2023-05-31', max_tokens: 9, messages: [{ role: 'user', content: `${bytes} end` }] }]);
    same(deltas([...frames.matchAll(/\{"bytes":"([^"]*)"\}/g)].map((m) => JSON.parse(Buffer.from(m[1], 'base64')))), `${text} end`);
  });

  await atEachSize('a large event arrives before the error of a stream that is cut after it', async (bytes) => {
    const reply = send(responses('manual/m', EMAIL), 'checked');
    const [q, r] = await once(manual, 'call');
    r.writeHead(200, { 'content-type': 'text/event-stream' });
    const preview = named('response.image_generation_call.partial_image', { output_index: 0, partial_image_b64: image(bytes) });
    r.write(responseEvents('1 end')[0] + named('response.output_text.delta', { output_index: 0, content_index: 0, delta: 'Hi.' }) + preview,
      () => q.socket.end());
    const events = eventsOf((await reply).text);
    same(events.find((e) => e.partial_image_b64)?.partial_image_b64, image(bytes));
    assert.match(JSON.stringify(events.at(-1)), /stream was cut off/);
  });

  await t.test('items that arrive after the client has left belong to its team', async () => {
    const drained = () => metric(cluster, cluster.nodes[0], 'upstream_drained_total');
    const before = await drained(), leave = new AbortController();
    const reply = send(responses('manual/m', 'Hi'), 'open', { signal: leave.signal });
    const [, r] = await once(manual, 'call');
    leave.abort();
    await reply;
    await cluster.until('the attempt drains', async () => await drained() > before);
    const mention = (team) => send(responses('native/m', [{ type: 'item_reference', id: 'msg_late' }], { stream: false }), team);
    await ask(chat('claude/m', '1 end'), 'checked'); // It reuses the memory of the request that has left.
    r.writeHead(200, { 'content-type': 'text/event-stream' }).end(responseEvents('1 end', 'msg_late').join(''));
    await cluster.until('another team is refused', async () => (await mention('checked')).status === 404);
    assert.equal((await mention('open')).status, 200);
  });

  await t.test('a response and its items belong to their team after events of several megabytes', async () => {
    const reply = ask(responses('manual/m', 'Draw.'));
    const [, r] = await once(manual, 'call');
    const response = { id: 'resp_drawn', object: 'response', instructions: filler(2000 * KB), output: [] };
    r.writeHead(200, { 'content-type': 'text/event-stream' }).end([named('response.created', { response }), ': it\'s "drawing\n\n',
      named('response.output_item.done', { output_index: 0, item: { id: 'ig_drawn', type: 'image_generation_call', result: image(2000 * KB) } }),
      named('response.completed', { response: { ...response, status: 'completed', usage: USAGE } })].join(''));
    assert.equal((await reply).length, 3);
    const mention = (team) => send(responses('native/m', [{ type: 'item_reference', id: 'ig_drawn' }], { stream: false }), team);
    await cluster.until('another team is refused', async () => (await mention('checked')).status === 404);
    assert.equal((await mention('open')).status, 200);
    manual.once('call', (_, again) => again.writeHead(200, { 'content-type': 'application/json' }).end('{"id":"resp_drawn"}'));
    await cluster.until('the team can retrieve it', async () => (await fetch(`${url}/v1/responses/resp_drawn`, { headers: { 'x-api-key': keys.open } })).ok);
  });

  await t.test('a WebSocket relays events of several megabytes', async () => {
    // This node pings every 2 ms, and the library would disconnect when it falls behind with its pongs.
    const socket = new WebSocket(`${url.replace('http', 'ws')}/v1/responses`, { autoPong: false, headers: { authorization: `Bearer ${keys.open}` } });
    const events = [];
    await once(socket, 'open');
    socket.send(JSON.stringify({ type: 'response.create', model: 'native/m', input: `${3000 * KB} end` }));
    for await (const [data] of on(socket, 'message', { close: ['close'] })) {
      if (events.push(JSON.parse(data)) === 3) break;
    }
    socket.close();
    same(completed(events), `${filler(3000 * KB)} end`);
  });

  await atEachSize('a cached response is edited for each client', async (bytes, text) => {
    for (const stream of [false, true]) {
      const read = async (email) => {
        const reply = await ask(messages('cached', `${bytes} ${email}`, stream), 'checked');
        same(stream ? deltas(reply) : reply.content[0].text, `${text} ${email}`);
      };
      p.asked.length = 0;
      await Promise.all([read(EMAIL), read(EMAIL), read(EMAIL)]); // They share one response.
      await read(EMAIL);
      assert.equal(p.asked.length, 1);
    }
    for (const _ of ['miss', 'hit']) {
      same((await ask(responses('cached', `${bytes} end`, { stream: false, instructions: filler(100 * KB) }))).output[0].content[0].text, `${text} end`);
    }
    assert.equal(p.asked.length, 2);
  });

  await atEachSize('a response of Cohere is converted', async (bytes, text) => {
    const reply = await ask(chat('cohere/m', `${bytes} end`, false));
    same(reply.choices[0].message.content, `${text} end`);
    assert.equal(reply.usage.completion_tokens, 2);
    same((await ask(messages('cohere/m', `${bytes} end`, false))).content[0].text, `${text} end`);
  });

  await atEachSize('the pages of two MCP servers are joined', async (bytes) => {
    listBytes = bytes;
    const { result } = await ask(tools());
    assert.deepEqual(result.tools.map((tool) => tool.name), ['one', 'two'].flatMap((server) => [...'abcd'].map((name) => `${server}__${name}`)));
    for (const tool of result.tools) same(tool.description, filler(bytes / 2));
  });

  // Nothing shows from outside which job is running, so the cancellations are spread over the time that the request takes.
  await t.test('the usage is exact if a client disconnects, or its deadline passes, during any job', async () => {
    const bytes = 400 * KB, STEPS = 8;
    const cases = [['open', (i) => responses('google/m', `${bytes} ${i}`)], ['open', (i) => responses('claude/m', `${bytes} ${i}`)],
      ['checked', (i) => responses('native/m', `${bytes} ${i} ${EMAIL}`)], ['screened', (i) => responses('claude/m', `${bytes / 4} private ${i}`)],
      ['checked', () => messages('cached', `${bytes} ${EMAIL}`)], ['checked', (i) => messages('cached', `${bytes} ${i} ${EMAIL}`)],
      ['open', (i) => chat('cohere/m', `${bytes} ${i}`, false)], ['open', tools]];
    const ids = [];
    for (const team of teams) {
      const key = await cluster.key({ team });
      ids.push(key.id);
      keys[team] = key.secret;
    }
    await cluster.until('the last key is known', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers: { 'x-api-key': keys.screened } })).ok);
    listBytes = bytes;
    p.asked.length = 0;
    for (const [team, request] of cases) {
      const start = performance.now();
      await ask(request('whole'), team);
      const step = (performance.now() - start) / STEPS;
      for (let i = 1; i < STEPS; i++) {
        const ms = Math.ceil(i * step);
        await send(request(`left ${i}`), team, { signal: AbortSignal.timeout(ms) });
        await send(request(`late ${i}`), team, { headers: { 'x-quorate-timeout-ms': ms } });
      }
    }
    await cluster.until('every call is charged with its usage', async () => {
      const calls = p.asked.filter((q) => !/\/mcp|\/review/.test(q.url)).length;
      const rows = (await cluster.admin('GET', 'usage?by=key')).rows.filter((row) => ids.includes(row.key));
      const sum = (name) => rows.reduce((total, row) => total + row[name], 0);
      assert.deepEqual([sum('input_tokens'), sum('output_tokens')], [3 * calls, 2 * calls]);
      return true;
    });
    await cluster.until('no body is left', async () => await metric(cluster, cluster.nodes[0], 'bodies_bytes') === 0);
  });
});
