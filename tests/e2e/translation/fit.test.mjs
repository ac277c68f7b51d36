// Tests that a model's profile reaches the attempt: its limits, its API, and the methods of Vertex AI.
// tests/unit/node_translate/test_fit.c has the rules of fitting themselves.
import assert from 'node:assert';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';

const messages = [{ role: 'user', content: 'hi' }];
const CHAT = { id: 'c', object: 'chat.completion', model: 'm', choices: [{ index: 0, finish_reason: 'stop', message: { role: 'assistant', content: 'ok' } }], usage: { prompt_tokens: 1, completion_tokens: 1 } };
const RESPONSE = { id: 'r', object: 'response', status: 'completed', model: 'm', output: [{ type: 'message', role: 'assistant', content: [{ type: 'output_text', text: 'ok' }] }], usage: { input_tokens: 1, output_tokens: 1 } };
const MESSAGE = { id: 'm', type: 'message', role: 'assistant', model: 'm', content: [{ type: 'text', text: 'ok' }], stop_reason: 'end_turn', usage: { input_tokens: 1, output_tokens: 1 } };

test('requests are fitted to the model that an attempt calls', { timeout: 120000 }, async (t) => {
  const mock = await provider(t, {
    '/chat/completions': () => CHAT,
    '/responses': () => ({ body: RESPONSE }),
    '/v1/messages': () => MESSAGE,
    ':predict': ({ body }) => ({ predictions: body.instances.map((i) => ({ embeddings: { values: [i.content.length] } })) }),
    ':embedContent': ({ body }) => ({ embedding: { values: [body.content.parts[0].text.length] } }),
    ':generateContent': () => ({ candidates: [{ content: { parts: [{ text: 'ok' }] }, finishReason: 'STOP' }], usageMetadata: { promptTokenCount: 1 } }),
    ':countTokens': () => ({ totalTokens: 7 }),
  });
  const { cluster, url, secret } = await world(t, {
    gpt: { dialect: 'openai', base_url: `${mock.url}/v1`, prices: 'openai', responses: true },
    google: { dialect: 'openai', base_url: `${mock.url}/v1`, prices: 'gemini' },
    deepseek: { dialect: 'openai', base_url: `${mock.url}/v1`, prices: 'deepseek' },
    generic: { dialect: 'openai', base_url: `${mock.url}/v1` },
    claude: { dialect: 'anthropic', base_url: mock.url },
    vertex: { dialect: 'gemini', base_url: `${mock.url}/v1/projects/p/locations/global/publishers/google` },
  });
  const headers = { authorization: `Bearer ${secret}`, 'content-type': 'application/json' };
  await cluster.apply({ kind: 'model', name: 'gpt/own', spec: { max_output_tokens: 100, profile: { efforts: ['low', 'high'] } } });
  for (const [name, target, model] of [['own-route', 'gpt', 'own'], ['flash', 'vertex', 'gemini-3-flash-preview']]) {
    await cluster.apply({ kind: 'route', name, spec: { targets: [{ provider: target, model }] } });
  }
  await cluster.apply({ kind: 'route', name: 'small', spec: { targets: [{ provider: 'claude', model: 'claude-haiku-4-5' }] } });
  await cluster.until('the route is known', async () => (await fetch(`${url}/v1/models/small`, { headers })).status === 200);
  const ask = async (path, body) => {
    const r = await fetch(url + path, { method: 'POST', headers, body: JSON.stringify(body) });
    const got = await r.json();
    assert.equal(r.status, 200, JSON.stringify(got));
    return { got, ignored: r.headers.get('x-quorate-ignored'), ...mock.asked.at(-1) };
  };
  const agent = { max_tokens: 32000, messages, thinking: { type: 'adaptive' }, output_config: { effort: 'high' } };

  await t.test('the catalogue limits the output', async () => {
    const { body, ignored } = await ask('/v1/messages', { ...agent, model: 'gpt/gpt-4o' });
    assert.deepEqual([body.max_completion_tokens, body.reasoning_effort], [16384, undefined]);
    assert.equal(ignored, 'max_tokens, thinking, reasoning_effort');
  });

  await t.test('the profile chooses between Chat Completions and Responses', async () => {
    const tools = [{ type: 'function', function: { name: 'f' } }];
    const path = async (model, more) => (await ask('/v1/chat/completions', { model: `gpt/${model}`, messages, ...more })).url;
    assert.equal(await path('gpt-5-codex'), '/v1/responses');
    assert.equal(await path('gpt-5.4', { tools, reasoning_effort: 'low' }), '/v1/responses');
    assert.equal(await path('gpt-5.4', { tools, reasoning_effort: 'none' }), '/v1/chat/completions');
    assert.equal(await path('gpt-5.4', { reasoning_effort: 'low' }), '/v1/chat/completions');
    const sent = await ask('/v1/messages', { ...agent, model: 'gpt/gpt-5.4', tools: [{ name: 'f', input_schema: { type: 'object' } }] });
    assert.deepEqual([sent.url, sent.body.reasoning.effort, sent.ignored], ['/v1/responses', 'high', null]);
  });

  await t.test('an unknown model gets only tool names that the Chat Completions API allows', async () => {
    const { body } = await ask('/v1/messages', { model: 'generic/own', max_tokens: 10, messages, tools: [{ name: 'fs.read', input_schema: { type: 'object' } }] });
    assert.match(body.tools[0].function.name, /^fs_read_[0-9a-f]{10}$/);
  });

  await t.test('a request in the same dialect is changed only for a route, and only if necessary', async () => {
    const routed = await ask('/v1/messages', { ...agent, model: 'small' });
    assert.deepEqual([routed.body.thinking, routed.body.output_config], [{ type: 'enabled', budget_tokens: 4096 }, undefined]);
    assert.deepEqual([routed.body.model, routed.ignored], ['claude-haiku-4-5', 'thinking, reasoning_effort']);
    for (const request of [{ ...agent, model: 'claude/claude-haiku-4-5' }, { model: 'small', max_tokens: 9, temperature: 0.5, messages }]) {
      const { bytes, ignored } = await ask('/v1/messages', request);
      assert.deepEqual([bytes.toString(), ignored], [JSON.stringify({ ...request, model: 'claude-haiku-4-5' }), null]);
    }
  });

  await t.test('Mistral gets call ids that it accepts', async () => {
    const call = { role: 'assistant', tool_calls: [{ id: 'toolu_01', type: 'function', function: { name: 'f', arguments: '{}' } }] };
    const { body, ignored } = await ask('/v1/chat/completions', { model: 'gpt/mistral-large', messages: [...messages, call, { role: 'tool', tool_call_id: 'toolu_01', content: 'x' }] });
    assert.match(body.messages[1].tool_calls[0].id, /^[a-z0-9]{9}$/);
    assert.deepEqual([body.messages[2].tool_call_id, ignored], [body.messages[1].tool_calls[0].id, 'tool_call_id']);
  });

  await t.test("another API's web search goes to Responses", async () => {
    const tools = [{ type: 'web_search_20250305', name: 'web_search', allowed_domains: ['example.com'] }];
    const sent = await ask('/v1/messages', { model: 'gpt/gpt-5', max_tokens: 99, messages, tools });
    assert.deepEqual([sent.url, sent.body.tools[0].filters], ['/v1/responses', { allowed_domains: ['example.com'] }]);
  });

  await t.test("a route's model of no known family is fitted to the operator's profile", async () => {
    const { body, ignored } = await ask('/v1/chat/completions', { model: 'own-route', messages, max_tokens: 500, reasoning_effort: 'medium' });
    assert.deepEqual([body.max_tokens, body.reasoning_effort, ignored], [100, 'high', 'max_tokens, reasoning_effort']);
  });

  await t.test("Claude behind a route accepts another model's call ids", async () => {
    const turns = [{ role: 'assistant', content: [{ type: 'tool_use', id: 'functions.f:0', name: 'f', input: {} }] },
      { role: 'user', content: [{ type: 'tool_result', tool_use_id: 'functions.f:0', content: 'x' }] }];
    const { body, ignored } = await ask('/v1/messages', { model: 'small', max_tokens: 9, messages: [...messages, ...turns] });
    assert.match(body.messages[1].content[0].id, /^\w+$/);
    assert.deepEqual([body.messages[2].content[0].tool_use_id, ignored], [body.messages[1].content[0].id, 'tool_call_id']);
  });

  await t.test('Gemini 3 gets a placeholder for the first unsigned call of a turn, and no `store`', async () => {
    const placeholder = 'skip_thought_signature_validator', f = { functionCall: { name: 'f', args: {} } };
    const result = { role: 'user', parts: [{ functionResponse: { name: 'f', response: {} } }] };
    const contents = [{ role: 'user', parts: [{ text: 'hi' }] }, { role: 'model', parts: [{ ...f, thoughtSignature: 'c2ln' }] }, result, { role: 'model', parts: [f, f] }, result];
    const own = await ask('/v1beta/models/flash:generateContent', { contents, generationConfig: { thinkingConfig: { thinkingBudget: 0 } } });
    assert.deepEqual([1, 3].flatMap((i) => own.body.contents[i].parts.map((p) => p.thoughtSignature)), ['c2ln', placeholder, undefined]);
    assert.deepEqual([own.body.generationConfig.thinkingConfig, own.ignored], [{ thinkingLevel: 'minimal' }, 'thinkingConfig, thought_signature']);
    const call = { role: 'assistant', tool_calls: [{ id: 'c', type: 'function', function: { name: 'f', arguments: '{}' } }] };
    const { body } = await ask('/v1/chat/completions', { model: 'google/gemini-3-flash-preview', store: false, messages: [...messages, call, { role: 'tool', tool_call_id: 'c', content: 'x' }] });
    assert.deepEqual([body.messages[1].tool_calls[0].extra_content, body.store], [{ google: { thought_signature: placeholder } }, undefined]);
  });

  await t.test('DeepSeek is not sent the effort `none`', async () => {
    const { body, ignored } = await ask('/v1/messages', { model: 'deepseek/deepseek-v4-pro', max_tokens: 9, messages, thinking: { type: 'disabled' } });
    assert.deepEqual([body.reasoning_effort, body.thinking, ignored], [undefined, { type: 'disabled' }, null]);
  });

  await t.test('Vertex AI has its own methods for embeddings and token counts', async () => {
    const input = Array.from({ length: 101 }, (_, i) => 'x'.repeat(i + 1));
    const many = await ask('/v1/embeddings', { model: 'vertex/text-embedding-005', input, dimensions: 1 });
    assert.deepEqual(many.got.data.map((d) => d.embedding[0]), input.map((s) => s.length));
    assert.deepEqual(many.body, { instances: [{ content: input[100] }], parameters: { outputDimensionality: 1 } });
    const two = await ask('/v1/embeddings', { model: 'vertex/gemini-embedding-2', input: ['a', 'bb'] });
    assert.deepEqual(two.got.data.map((d) => d.embedding), [[1], [2]]);
    const count = await ask('/v1/messages/count_tokens', { model: 'vertex/gemini-2.5-flash', messages });
    assert.deepEqual([count.got.input_tokens, count.body.contents.length], [7, 1]);
  });
});
