// Tests OpenAI's Responses API against providers of other dialects and against providers that support it natively.
import assert from 'node:assert';
import http from 'node:http';
import test from 'node:test';
import OpenAI from 'openai';
import { BadProvider } from '../lib/badprovider.mjs';
import { Cluster } from '../lib/cluster.mjs';

const parameters = { type: 'object', properties: { city: { type: 'string' } }, required: ['city'], additionalProperties: false };
const weather = { type: 'function', name: 'weather', parameters, strict: true };

// A provider with a native Responses API. It records requests and returns the response that the test sets.
async function provider(t) {
  const p = { seen: [], answer: '', status: 200 };
  const server = http.createServer(async (req, res) => {
    const parts = [];
    for await (const part of req) parts.push(part);
    p.seen.push({ url: req.url, text: Buffer.concat(parts).toString() });
    res.writeHead(p.status, { 'content-type': p.answer.startsWith('{') ? 'application/json' : 'text/event-stream' }).end(p.answer);
  });
  await new Promise((ok) => server.listen(0, '127.0.0.1', ok));
  t.after(() => server.close());
  p.url = `http://127.0.0.1:${server.address().port}/v1`;
  return p;
}

async function world(t) {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  const url = cluster.gatewayUrl(cluster.nodes[0]);
  const own = await provider(t);
  await cluster.apply({ kind: 'team', name: 'a', spec: {} });
  const key = (await cluster.key({ team: 'a' })).secret;
  await cluster.until('all know the new fields', async () => (await cluster.admin('GET', 'cluster')).feature_level >= 4);
  await cluster.apply(
    { kind: 'provider', name: 'claude', spec: { dialect: 'anthropic', base_url: url, api_key: { value: key } } },
    { kind: 'provider', name: 'gpt', spec: { dialect: 'openai', base_url: `${url}/v1`, api_key: { value: key }, responses: true } },
    { kind: 'provider', name: 'own', spec: { dialect: 'openai', base_url: own.url, responses: true } },
    { kind: 'model', name: 'own/m', spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 2, max_input_tokens: 1000, max_output_tokens: 500 } });
  await cluster.until('the gateway knows the key', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers: { authorization: `Bearer ${key}` } })).status === 200);
  return { cluster, url, key, own, client: new OpenAI({ apiKey: key, baseURL: `${url}/v1`, maxRetries: 0 }) };
}

// The events of one text response, in order. The delta may repeat.
const eventOrder = ['response.created', 'response.in_progress', 'response.output_item.added', 'response.content_part.added', 'response.output_text.delta',
  'response.output_text.done', 'response.content_part.done', 'response.output_item.done', 'response.completed'];

async function returnsText(client, model) {
  const whole = await client.responses.create({ model, input: 'Grüezi', instructions: 'Be brief.', metadata: { a: 'b' } });
  assert.equal(whole.output_text, 'Grüezi');
  assert.equal(whole.status, 'completed');
  assert.ok(whole.usage.input_tokens > 0 && whole.usage.output_tokens > 0);
  assert.deepEqual([whole.instructions, whole.metadata], ['Be brief.', { a: 'b' }]);

  const events = [];
  const stream = client.responses.stream({ model, input: [{ role: 'user', content: [{ type: 'input_text', text: 'one two three four five six seven eight' }] }] });
  for await (const e of stream) events.push(e);
  assert.deepEqual(events.map((e) => e.type).filter((e, i, all) => e !== all[i - 1]), eventOrder);
  assert.deepEqual(events.map((e) => e.sequence_number), events.map((_, i) => i));
  const final = await stream.finalResponse();
  assert.equal(final.output_text, 'one two three four five six seven eight');
  assert.equal(final.output[0].id, events.find((e) => e.type === 'response.output_item.done').item.id);
  assert.ok(final.usage.total_tokens > 0);
}

async function callsTools(client, model) {
  const input = [{ role: 'user', content: 'please use tool' }];
  const called = await client.responses.stream({ model, input, tools: [weather] }).finalResponse();
  const call = called.output.find((o) => o.type === 'function_call');
  assert.deepEqual(JSON.parse(call.arguments), { city: 'sim' });
  const next = await client.responses.create({ model, tools: [weather], input: [...input, ...called.output,
    { type: 'function_call_output', call_id: call.call_id, output: '12 C' }, { role: 'user', content: 'and now?' }] });
  assert.equal(next.output_text, 'and now?');
}

async function isTruncated(client, model) {
  const cut = await client.responses.create({ model, input: 'x', max_output_tokens: 16 });
  assert.equal(cut.status, 'incomplete');
  assert.equal(cut.incomplete_details.reason, 'max_output_tokens');
}

test('the SDK works with models of all dialects', { timeout: 120000 }, async (t) => {
  const { client } = await world(t);
  for (const provider of ['sim', 'claude/sim', 'gpt/sim']) {
    await returnsText(client, `${provider}/echo`);
    await callsTools(client, `${provider}/echo`);
    await isTruncated(client, `${provider}/lorem`);
  }
});

test('features that need provider-side state are refused with the field name', { timeout: 120000 }, async (t) => {
  const { client } = await world(t);
  const ask = (more) => client.responses.create({ model: 'sim/echo', input: 'x', ...more });
  await assert.rejects(ask({ previous_response_id: 'resp_1' }), (e) => e.status === 400 && e.param === 'previous_response_id' && e.code === 'previous_response_not_found');
  for (const [param, more] of [
    ['conversation', { conversation: 'conv_1' }],
    ['prompt', { prompt: { id: 'pmpt_1' } }],
    ['background', { background: true }],
    ['input[1]', { input: [{ role: 'user', content: 'x' }, { type: 'item_reference', id: 'msg_1' }] }],
    ['tools[0]', { tools: [{ type: 'code_interpreter', container: { type: 'auto' } }] }]]) {
    await assert.rejects(ask(more), (e) => e.status === 400 && e.param === param && e.code === 'unsupported_parameter', param);
  }
  await assert.rejects(ask({ input: [] }), (e) => e.status === 400 && e.param === 'input');
  await assert.rejects(ask({ input: 7 }), (e) => e.status === 400 && e.param === 'input');
});

const event = (type, more) => `event: ${type}\ndata: ${JSON.stringify({ type, ...more })}\n\n`;
const response = { id: 'resp_1', object: 'response', status: 'completed', error: null, output: [{ type: 'message' }],
  usage: { input_tokens: 10, input_tokens_details: { cached_tokens: 0 }, output_tokens: 20, total_tokens: 30 } };
const recorded = event('response.created', { response: { ...response, usage: null } }) +
  event('response.output_text.delta', { output_index: 0, delta: 'so', obfuscation: 'xyz' }) +
  event('response.made.up', { anything: [1, 2] }) + event('response.completed', { response });

async function send(w, body, path = '/v1/responses') {
  const r = await fetch(`${w.url}${path}`, { method: 'POST', headers: { authorization: `Bearer ${w.key}` }, body });
  return { status: r.status, cost: r.headers.get('x-quorate-cost-usd'), text: await r.text() };
}

test('requests to and responses from a native provider pass through byte for byte', { timeout: 120000 }, async (t) => {
  const w = await world(t);
  const body = '{ "model":"own/m", "previous_response_id":"resp_0",\n "input":[{"type":"item_reference","id":"rs_1"},{"type":"made_up","n":1.50}], "background":false, "stream":true }';
  w.own.answer = recorded;
  assert.equal((await send(w, body)).text, recorded);
  assert.deepEqual(w.own.seen[0], { url: '/v1/responses', text: body.replace('own/m', 'm') });
  w.own.answer = JSON.stringify(response);
  const whole = await send(w, body.replace('true', 'false'));
  assert.equal(whole.text, w.own.answer);
  assert.equal(Number(whole.cost), 0.00005);

  await w.cluster.apply({ kind: 'budget', name: 'hard', spec: { match: { team: 'a' }, unit: 'usd', limit: 1, window: { every: 'month' }, mode: 'hard' } });
  await w.cluster.until('the output has a bound', async () => {
    await send(w, '{"model":"own/m","input":"hi"}');
    return w.own.seen.at(-1).text === '{"max_output_tokens":500,"model":"m","input":"hi"}';
  });
  await send(w, '{"model":"own/m","input":"hi","max_output_tokens":50}');
  assert.equal(w.own.seen.at(-1).text, '{"model":"m","input":"hi","max_output_tokens":50}');
  assert.equal((await send(w, '{"model":"own/m","input":"hi","tools":[{"type":"web_search"}]}')).status, 400);
});

test('token counting uses a provider that supports it and is free', { timeout: 120000 }, async (t) => {
  const w = await world(t);
  w.own.answer = '{"object":"response.input_tokens","input_tokens":7}';
  const counted = await send(w, '{"model":"own/m","input":"hi"}', '/v1/responses/input_tokens');
  assert.deepEqual(counted, { status: 200, cost: '0', text: w.own.answer });
  assert.deepEqual(w.own.seen, [{ url: '/v1/responses/input_tokens', text: '{"model":"m","input":"hi"}' }]);
  const { text } = await send(w, '{"model":"sim/echo","input":"hi"}', '/v1/responses/input_tokens'); // This is an estimate.
  assert.ok(JSON.parse(text).input_tokens > 0);
});

test('Responses-only models serve Chat Completions clients', { timeout: 120000 }, async (t) => {
  const w = await world(t);
  w.own.answer = event('response.created', { response: { model: 'gpt-codex' } }) + event('response.output_text.delta', { output_index: 0, delta: 'so' }) +
    event('response.completed', { response: { usage: response.usage } });
  const final = await w.client.chat.completions.stream({ model: 'own/gpt-codex', messages: [{ role: 'user', content: 'hi' }], stream_options: { include_usage: true } }).finalChatCompletion();
  assert.deepEqual([final.choices[0].message.content, final.usage.completion_tokens], ['so', 20]);
  assert.equal(w.own.seen[0].url, '/v1/responses');
});

test('a Codex request is translated', { timeout: 120000 }, async (t) => {
  const w = await world(t);
  const text = (role, words) => ({ type: 'message', role, content: [{ type: 'input_text', text: words }] });
  const body = { model: 'claude/sim/echo', instructions: 'You are Codex.', input: [text('developer', 'Be brief.'), text('user', 'please use tool')],
    tools: [{ type: 'namespace', name: 'mcp__maps', description: 'Maps', tools: [weather] }, { type: 'custom', name: 'apply_patch', description: 'Edits files.', format: { type: 'grammar', syntax: 'lark', definition: 'start: "x"' } },
      { type: 'web_search', external_web_access: false }],
    tool_choice: 'auto', parallel_tool_calls: true, reasoning: null, store: false, stream: true, include: ['reasoning.encrypted_content'], prompt_cache_key: 'k', text: { verbosity: 'low' }, client_metadata: { a: 'b' } };
  const events = (await send(w, JSON.stringify(body))).text.split('\n').filter((l) => l.startsWith('data: ')).map((l) => JSON.parse(l.slice(6)));
  const call = events.find((e) => e.type === 'response.output_item.done').item;
  assert.deepEqual([call.type, call.namespace, call.name, call.arguments], ['function_call', 'mcp__maps', 'weather', '{"city":"sim"}']);
  assert.equal(events.at(-1).type, 'response.completed');
  body.input.push(call, { type: 'function_call_output', call_id: call.call_id, output: '12 C' }, text('user', 'and now?'));
  assert.match((await send(w, JSON.stringify(body))).text, /"text":"and now\?"/);
});

test('a provider receives only its own reasoning items when a conversation changes providers', { timeout: 120000 }, async (t) => {
  const w = await world(t);
  const thought = (sign) => ({ type: 'reasoning', id: 'rs_9', summary: [], encrypted_content: sign });
  w.own.answer = JSON.stringify(response);
  await send(w, JSON.stringify({ model: 'own/m', input: [{ role: 'user', content: 'hi' }, thought('quorate-anthropic:sig'), thought('gAAA')] }));
  assert.deepEqual(JSON.parse(w.own.seen[0].text).input, [{ role: 'user', content: 'hi' }, thought('gAAA')]);
});

test("errors use the Responses API's format", { timeout: 120000 }, async (t) => {
  const w = await world(t);
  w.own.answer = event('response.output_text.delta', { output_index: 0, delta: 'so' }) +
    event('error', { error: { message: 'no more' } }) + event('response.failed', { response: { status: 'failed', error: { code: 'server_error', message: 'no more' } } });
  assert.equal((await send(w, '{"model":"own/m","input":"hi","stream":true}')).text, w.own.answer);
  w.own.status = 400;
  w.own.answer = '{"error":{"message":"odd","type":"invalid_request_error","param":"input","code":null}}';
  const refused = await send(w, '{"model":"own/m","input":"hi"}');
  assert.deepEqual([refused.status, refused.text], [400, w.own.answer]);
  const later = { headers: { 'x-quorate-metadata': '{"sim_chunks":"3","sim_error_after":"2"}' } };
  await assert.rejects(w.client.responses.stream({ model: 'sim/echo', input: 'one two three' }, later).finalResponse(), /The provider failed/);

  const bad = await BadProvider.start();
  t.after(() => bad.stop());
  await w.cluster.apply({ kind: 'provider', name: 'bad', spec: { dialect: 'openai', base_url: bad.url } });
  await w.cluster.until('it is known', async () => (await send(w, '{"model":"bad/ok","input":"hi"}')).status === 200);
  const cut = await fetch(`${w.url}/v1/responses`, { method: 'POST', headers: { authorization: `Bearer ${w.key}` }, body: '{"model":"bad/truncated","input":"hi","stream":true}' });
  let text = '';
  await assert.rejects(async () => { for await (const part of cut.body.pipeThrough(new TextDecoderStream())) text += part; });
  const events = text.split('\n').filter((l) => l.startsWith('data: ')).map((l) => JSON.parse(l.slice(6)));
  assert.equal(events.at(-1).type, 'response.failed');
  assert.deepEqual(events.map((e) => e.sequence_number), events.map((_, i) => i));
});
