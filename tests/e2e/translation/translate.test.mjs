// Tests translation between client and provider dialects over HTTP. The cluster acts as its own provider, so both sides are real.
import assert from 'node:assert';
import test from 'node:test';
import Anthropic from '@anthropic-ai/sdk';
import OpenAI, { AzureOpenAI } from 'openai';
import { BadProvider } from '../lib/badprovider.mjs';
import { Cluster } from '../lib/cluster.mjs';

const userTurn = (text) => [{ role: 'user', content: text }];
const schema = { type: 'object', properties: { city: { type: 'string' } }, required: ['city'] };
const tool = { type: 'function', function: { name: 'weather', parameters: schema } };

async function world(t) {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  const bad = await BadProvider.start();
  t.after(() => bad.stop());
  const url = cluster.gatewayUrl(cluster.nodes[0]);
  await cluster.apply({ kind: 'team', name: 'a', spec: {} });
  await cluster.apply({ kind: 'team', name: 'free', spec: {} });
  const key = (await cluster.key({ team: 'a' })).secret;
  const free = (await cluster.key({ team: 'free' })).secret;
  await cluster.apply(
    { kind: 'provider', name: 'claude', spec: { dialect: 'anthropic', base_url: url, api_key: { value: key }, reasoning_bounded: true } },
    { kind: 'provider', name: 'gpt', spec: { dialect: 'openai', base_url: `${url}/v1`, api_key: { value: key }, reasoning_bounded: true } },
    { kind: 'provider', name: 'bad', spec: { dialect: 'openai', base_url: bad.url } },
    ...['claude/sim/echo', 'gpt/sim/echo', 'sim/echo'].map((name) => ({ kind: 'model', name, spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 1, max_input_tokens: 10000, max_output_tokens: 1000 } })),
    { kind: 'budget', name: 'hard', spec: { match: { team: 'a' }, unit: 'usd', limit: 1, window: { every: 'month' }, mode: 'hard' } });
  await cluster.until('the gateway knows the keys', async () => (await Promise.all([key, free].map((k) => fetch(`${url}/v1/models`, { method: 'HEAD', headers: { authorization: `Bearer ${k}` } })))).every((r) => r.status === 200));
  return { cluster, url, key, freeKey: free, bad,
    free: new Anthropic({ apiKey: free, baseURL: url, maxRetries: 0 }),
    openai: new OpenAI({ apiKey: key, baseURL: `${url}/v1`, maxRetries: 0 }),
    anthropic: new Anthropic({ apiKey: key, baseURL: url, maxRetries: 0 }) };
}

async function openaiAsksClaude(w) {
  const { data, response } = await w.openai.chat.completions.create({ model: 'claude/sim/echo', messages: userTurn('Grüezi'), seed: 7, max_tokens: 100 }).withResponse();
  assert.equal(data.choices[0].message.content, 'Grüezi');
  assert.equal(data.choices[0].finish_reason, 'stop');
  assert.ok(data.usage.prompt_tokens > 0 && data.usage.completion_tokens > 0);
  assert.equal(response.headers.get('x-quorate-ignored'), 'seed');
  assert.ok(Number(response.headers.get('x-quorate-cost-usd')) > 0);

  const stream = w.openai.chat.completions.stream({ model: 'claude/sim/echo', messages: userTurn('please use tool'), tools: [tool], stream_options: { include_usage: true } });
  const final = await stream.finalChatCompletion();
  assert.deepEqual(JSON.parse(final.choices[0].message.tool_calls[0].function.arguments), { city: 'sim' });
  assert.ok(final.usage.completion_tokens > 0);
  const call = final.choices[0].message;
  const next = await w.openai.chat.completions.create({ model: 'claude/sim/echo', tools: [tool], messages: [...userTurn('please use tool'), call, { role: 'tool', tool_call_id: call.tool_calls[0].id, content: '12 C' }, ...userTurn('and now?')] });
  assert.equal(next.choices[0].message.content, 'and now?');
}

// The SDK's tool runner sends only new messages after the first response, and the full history if the server keeps no state.
async function anthropicToolRunner(w) {
  for (const model of ['sim/echo', 'gpt/sim/echo', 'claude/sim/echo']) {
    const toolInputs = [];
    const weather = { name: 'weather', type: 'custom', input_schema: schema, parse: (x) => x, run: (x) => { toolInputs.push(x); return '12 C'; } };
    const final = await w.anthropic.beta.messages.toolRunner({ model, max_tokens: 64, tools: [weather], messages: userTurn('please use tool') });
    assert.deepEqual(toolInputs, [{ city: 'sim' }], model);
    assert.equal(final.content[0].text, 'please use tool', model);
  }
}

// Uses OpenAI's deprecated `functions` form of tools.
async function legacyFunctions(w) {
  const ask = { model: 'claude/sim/echo', functions: [{ name: 'weather', parameters: schema }] };
  const first = (await w.openai.chat.completions.create({ ...ask, messages: userTurn('please use tool') })).choices[0];
  assert.equal(first.finish_reason, 'function_call');
  assert.deepEqual([first.message.function_call.name, JSON.parse(first.message.function_call.arguments)], ['weather', { city: 'sim' }]);
  const streamed = await w.openai.chat.completions.stream({ ...ask, messages: userTurn('please use tool') }).finalMessage();
  assert.deepEqual(streamed.function_call, first.message.function_call);
  const turn = [first.message, { role: 'function', name: 'weather', content: '12 C' }];
  const next = await w.openai.chat.completions.create({ ...ask, messages: [...userTurn('please use tool'), ...turn, ...turn] });
  assert.equal(next.choices[0].message.content, 'please use tool');
}

async function anthropicAsksGpt(w) {
  const message = await w.anthropic.messages.create({ model: 'gpt/sim/echo', max_tokens: 64, system: 'Be brief.', messages: userTurn('bonjour') });
  assert.equal(message.content[0].text, 'bonjour');
  const form = { format: { type: 'json_schema', schema: { ...schema, additionalProperties: false } } };
  for (const model of ['sim/echo', 'gpt/sim/echo']) {
    const formed = await w.anthropic.messages.create({ model, max_tokens: 64, output_config: form, messages: userTurn('where?') });
    assert.deepEqual(JSON.parse(formed.content[0].text), { city: 'sim' });
  }
  assert.equal(message.stop_reason, 'end_turn');
  assert.ok(message.usage.input_tokens > 0 && message.usage.output_tokens > 0);
  const tools = [{ name: 'weather', input_schema: schema }];
  const called = await w.anthropic.messages.stream({ model: 'gpt/sim/echo', max_tokens: 64, tools, messages: userTurn('please use tool') }).finalMessage();
  assert.equal(called.stop_reason, 'tool_use');
  const use = called.content.find((b) => b.type === 'tool_use');
  assert.deepEqual(use.input, { city: 'sim' });
  const next = await w.anthropic.messages.create({ model: 'gpt/sim/echo', max_tokens: 64, tools, messages: [...userTurn('please use tool'), { role: 'assistant', content: called.content }, { role: 'user', content: [{ type: 'tool_result', tool_use_id: use.id, content: '12 C' }, { type: 'text', text: 'and now?' }] }] });
  assert.equal(next.content[0].text, 'and now?');
}

test("the OpenAI and Anthropic SDKs can call each other's models under a hard budget", { timeout: 120000 }, async (t) => {
  const w = await world(t);
  await openaiAsksClaude(w);
  await anthropicAsksGpt(w);
  await anthropicToolRunner(w);
  await legacyFunctions(w);
});

test('tokens are counted by the provider if it can, and estimated otherwise', { timeout: 120000 }, async (t) => {
  const w = await world(t);
  const count = (model) => w.anthropic.messages.countTokens({ model, system: 'x'.repeat(40), messages: userTurn('y'.repeat(40)) }).withResponse();
  for (const model of ['claude/sim/echo', 'gpt/sim/echo', 'sim/echo']) {
    const { data, response } = await count(model);
    assert.ok(data.input_tokens >= 20 && data.input_tokens < 40, `${data.input_tokens}`);
    assert.equal(response.headers.get('x-quorate-estimated'), model.startsWith('claude') ? null : 'true');
  }
});

test('a route can drop parameters that a model does not support', { timeout: 120000 }, async (t) => {
  const w = await world(t);
  const ask = (model) => w.openai.chat.completions.create({ model, n: 2, messages: userTurn('hi') }).withResponse();
  await assert.rejects(ask('claude/sim/echo'), (e) => e.status === 400 && e.param === 'n');
  await w.cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await w.cluster.admin('GET', 'cluster');
    return on === known;
  });
  await w.cluster.apply({ kind: 'route', name: 'easy', spec: { targets: [{ provider: 'claude', model: 'sim/echo' }], unsupported: 'drop' } });
  await w.cluster.until('the route is known', async () => (await fetch(`${w.url}/v1/models/easy`, { headers: { authorization: `Bearer ${w.key}` } })).status === 200);
  const { data, response } = await ask('easy');
  assert.equal(data.choices.length, 1);
  assert.equal(response.headers.get('x-quorate-ignored'), 'n');
});

test('embeddings, legacy completions and Azure paths work', { timeout: 120000 }, async (t) => {
  const w = await world(t);
  const embed = (more) => w.openai.embeddings.create({ model: 'sim/embed', input: ['a', 'b', 'a'], dimensions: 8, ...more });
  const [asked, plain] = [await embed({}), await embed({ encoding_format: 'float' })]; // The SDK defaults to base64.
  assert.deepEqual(asked.data.map((d) => d.embedding.length), [8, 8, 8]);
  assert.deepEqual(asked.data[0].embedding, asked.data[2].embedding);
  asked.data[1].embedding.forEach((v, i) => assert.ok(Math.abs(v - plain.data[1].embedding[i]) < 1e-6));

  const { response } = await w.openai.embeddings.create({ model: 'gpt/sim/echo', input: 'costs something', dimensions: 8 }).withResponse();
  assert.ok(Number(response.headers.get('x-quorate-cost-usd')) > 0); // Charged to the hard budget.

  const free = new OpenAI({ apiKey: w.freeKey, baseURL: `${w.url}/v1`, maxRetries: 0 });
  await free.embeddings.create({ model: 'bad/ok', input: 'hi', encoding_format: 'float' });
  await free.completions.create({ model: 'bad/ok', prompt: 'hi', max_tokens: 3 });
  assert.deepEqual(w.bad.seen.map((s) => [s.url, s.text]), [
    ['/v1/embeddings', '{"model":"ok","input":"hi","encoding_format":"float"}'], ['/v1/completions', '{"model":"ok","prompt":"hi","max_tokens":3}']]);
  await assert.rejects(free.embeddings.create({ model: 'claude/sim/echo', input: 'hi' }), /dialect openai/);

  const azure = new AzureOpenAI({ apiKey: w.key, endpoint: w.url, apiVersion: '2024-10-21', deployment: 'sim/echo', maxRetries: 0 });
  const answer = await azure.chat.completions.create({ model: 'gpt-whatever', messages: userTurn('hello Azure') });
  assert.equal(answer.choices[0].message.content, 'hello Azure');
  for (const client of [new AzureOpenAI({ apiKey: w.key, endpoint: w.url, apiVersion: '2025-04-01-preview', maxRetries: 0 }), new OpenAI({ apiKey: w.key, baseURL: `${w.url}/openai/v1`, maxRetries: 0 })]) {
    assert.equal((await client.responses.create({ model: 'claude/sim/echo', input: 'hello Azure' })).output_text, 'hello Azure');
    assert.equal((await client.models.retrieve('sim/echo')).id, 'sim/echo');
    assert.ok((await client.models.list()).data.some((m) => m.id === 'sim/echo'));
  }
  const bare = await fetch(`${w.url}/openai/deployments/bad%2Fok/chat/completions?api-version=2024-10-21`, { method: 'POST', headers: { 'api-key': w.freeKey }, body: '{"messages":[{"role":"user","content":"hi"}]}' });
  assert.equal(bare.status, 200);
  assert.equal(w.bad.seen.at(-1).text, '{"model":"ok","messages":[{"role":"user","content":"hi"}]}');
});

test("errors use the client's format", { timeout: 120000 }, async (t) => {
  const w = await world(t);
  const ask = (model, more = {}) => w.free.messages.create({ model, max_tokens: 9, messages: userTurn('hi'), ...more });
  await assert.rejects(ask('bad/echo-400'), (e) => e.status === 400 && e.error.type === 'error' && e.error.error.type === 'invalid_request_error' && /is odd/.test(e.error.error.message));
  await assert.rejects(w.free.get('/v1/messages/unknown'), (e) => e.status === 404 && e.error.error.type === 'not_found_error');
  await assert.rejects(ask('bad/html-as-json'), (e) => e.status === 502 && e.error.type === 'error');
  await assert.rejects(ask('bad/error-in-200'), (e) => e.status === 502);
  await assert.rejects(w.free.messages.stream({ model: 'bad/error-later', max_tokens: 9, messages: userTurn('hi') }).finalMessage(), /no more/);
  await assert.rejects(w.free.messages.stream({ model: 'bad/ends-early', max_tokens: 9, messages: userTurn('hi') }).finalMessage(), /cut/);
  const seen = w.bad.seen.length;
  await assert.rejects(w.openai.chat.completions.create({ model: 'claude/sim/echo', messages: [{ role: 'robot', content: 'y' }] }), (e) => e.status === 400 && e.param === 'messages[0].role');
  assert.equal(w.bad.seen.length, seen);
});
