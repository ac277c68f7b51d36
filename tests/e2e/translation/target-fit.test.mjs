// A request is fitted to its target also in the target's own API: beta flags, their fields, histories and tool types.
import assert from 'node:assert/strict';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';

const user = (content) => ({ role: 'user', content });
const CLAUDE = { id: 'msg_1', type: 'message', role: 'assistant', model: 'm', content: [{ type: 'text', text: 'Hi' }], stop_reason: 'end_turn', usage: { input_tokens: 9, output_tokens: 4 } };
const CONVERSE = { output: { message: { role: 'assistant', content: [{ text: 'Hi' }] } }, stopReason: 'end_turn', usage: { inputTokens: 9, outputTokens: 4, totalTokens: 13 } };
const USAGE = { prompt_tokens: 1000, completion_tokens: 4, total_tokens: 1004 };
const sse = (...events) => `${events.map((e) => `data: ${JSON.stringify(e)}\n\n`).join('')}data: [DONE]\n\n`;
const refuse = (status, message) => ({ status, body: { error: { message } } });

// It has the rules of Qwen's chat template and of OpenAI's tool messages.
function chat({ body }) {
  if (!body.model.startsWith('deepseek') && body.messages.slice(1).some((m) => m.role === 'system')) return refuse(500, 'Jinja Exception: System message must be at the beginning.');
  if (body.messages.some((m, i) => m.tool_calls && body.messages[i + 1]?.role !== 'tool')) {
    return refuse(400, "An assistant message with 'tool_calls' must be followed by tool messages responding to each 'tool_call_id'.");
  }
  if (body.stream) return sse({ choices: [{ index: 0, delta: { content: 'Hi' } }] }, { choices: [{ index: 0, delta: {}, finish_reason: 'stop' }] }, { choices: [], usage: USAGE });
  const tool_calls = body.tools?.map((tool) => ({ id: 'c1', type: 'function', function: { name: tool.function.name, arguments: '{}' } }));
  return { id: 'theirs', timings: { ms: 1 }, choices: [{ index: 0, finish_reason: 'stop', message: { role: 'assistant', content: 'Hi', tool_calls } }], usage: USAGE };
}

const responses = ({ body }) => (body.previous_response_id ? refuse(400, 'No tool output found for function call call_0.') : { body: {
  id: 'resp_1', object: 'response', status: 'completed', model: 'm', usage: { input_tokens: 9, output_tokens: 4, total_tokens: 13 },
  output: body.tools.map((tool, i) => ({ type: 'function_call', id: `fc_${i}`, call_id: `call_${i}`, name: tool.name, arguments: '{"input":"text"}' })),
} });

test('fitting to the target', async (t) => {
  const mock = await provider(t, { '/converse': () => CONVERSE, '/chat/completions': chat, '/responses': responses, '/': () => CLAUDE });
  const claude = (path, more) => ({ dialect: 'anthropic', base_url: mock.url + path, api_key: { value: 'k' }, ...more });
  const VERTEX = '/v1/projects/p/locations/global/publishers/anthropic';
  const { cluster, url, secret } = await world(t, {
    anthropic: claude(''), invoke: claude('/model'), vertex: claude(VERTEX), converse: claude('', { dialect: 'bedrock' }),
    early: claude(VERTEX, { beta_flags: ['telepathy-*'] }), configured: claude('/model', { headers: { 'Anthropic-Beta': 'private-2026-01-01' } }),
    plain: { dialect: 'openai', base_url: `${mock.url}/v1`, stream_usage: false },
    chat: { dialect: 'openai', base_url: `${mock.url}/v1` }, xai: { dialect: 'openai', base_url: `${mock.url}/v1`, prices: 'xai', responses: true },
  });
  const route = (name, target, model, more) => ({ kind: 'route', name, spec: { targets: [{ provider: target, model }], ...more } });
  await cluster.apply(route('lenient', 'vertex', 'claude-sonnet-4-5', { unsupported: 'drop' }), route('older', 'anthropic', 'claude-sonnet-4-5'),
    route('thinker', 'chat', 'deepseek-v4-pro'), route('gpt', 'chat', 'gpt-4o'),
    { kind: 'model', name: 'chat/house', spec: { profile: { forced_tool_use: false, reasoning: [] } } });

  async function ask(path, body, headers = {}) {
    mock.asked.length = 0;
    const r = await fetch(url + path, { method: 'POST', body: JSON.stringify(body), headers: { authorization: `Bearer ${secret}`, 'content-type': 'application/json', ...headers } });
    const text = await r.text();
    return { status: r.status, text, body: body.stream ? null : JSON.parse(text), ignored: r.headers.get('x-quorate-ignored')?.split(', ') ?? [], sent: mock.asked.at(-1), calls: mock.asked.length };
  }
  const messages = (model, flags, more) => ask('/v1/messages', { model, max_tokens: 99, messages: [user('Hi')], ...more }, flags ? { 'anthropic-beta': flags } : {});
  const complete = (model, turns, more) => ask('/v1/chat/completions', { model, messages: turns, ...more });
  await cluster.until('the routes are known', async () => (await complete('gpt', [user('Hi')])).status === 200);

  const KNOWN = 'interleaved-thinking-2025-05-14', NEW = 'telepathy-2031-01-01', SEARCH = 'tool-search-tool-2025-10-19';
  const FLAGS = `${KNOWN}, ${NEW},advanced-tool-use-2025-11-20`;

  await t.test('each host gets the flags that it knows', async () => {
    const own = await messages('anthropic/claude-sonnet-4-5', FLAGS, { telepathy: 1 });
    assert.deepEqual([own.sent.headers['anthropic-beta'], own.sent.body.telepathy, own.ignored], [FLAGS, 1, []]);
    const vertex = await messages('vertex/claude-sonnet-4-5', FLAGS, { telepathy: 1 });
    assert.deepEqual([vertex.sent.headers['anthropic-beta'], vertex.sent.body.telepathy, vertex.ignored], [`${KNOWN},${SEARCH}`, undefined, [`anthropic-beta.${NEW}`, 'telepathy']]);
    const invoke = await messages('invoke/anthropic.claude-sonnet-4-5', FLAGS);
    assert.deepEqual([invoke.sent.headers['anthropic-beta'], invoke.sent.body.anthropic_beta], [undefined, [KNOWN, SEARCH]]);
    const converse = await messages('converse/anthropic.claude-sonnet-4-5', FLAGS);
    assert.deepEqual(converse.sent.body.additionalModelRequestFields, { anthropic_beta: [KNOWN] });
    assert.ok(converse.ignored.includes(`anthropic-beta.${NEW}`));
    for (const model of ['converse/amazon.nova-pro-v1:0', 'chat/gpt-4o']) {
      const other = await messages(model, FLAGS);
      assert.deepEqual([other.sent.headers['anthropic-beta'], other.sent.body.additionalModelRequestFields, other.ignored], [undefined, undefined, ['anthropic-beta']]);
    }
  });

  await t.test('an operator can pass a new flag', async () => {
    const early = await messages('early/claude-sonnet-4-5', NEW, { telepathy: 1 });
    assert.deepEqual([early.sent.headers['anthropic-beta'], early.sent.body.telepathy, early.ignored], [NEW, 1, []]);
    assert.deepEqual((await messages('configured/anthropic.claude-sonnet-4-5', KNOWN)).sent.body.anthropic_beta, ['private-2026-01-01', KNOWN]);
  });

  await t.test('fields go with their flag', async () => {
    const schema = { type: 'json_schema', schema: { type: 'object' } }, own = { name: 'f', input_schema: { type: 'object', properties: { scope: {} } } };
    for (const text of ['Help.', 'Help. '.repeat(400000)]) {
      const r = await messages('vertex/claude-sonnet-4-5', 'prompt-caching-scope-2026-01-05,advisor-tool-2026-03-01,context-management-2025-06-27,structured-outputs-2025-11-13', {
        system: [{ type: 'text', text, cache_control: { type: 'ephemeral', scope: 'global' } }], tools: [own, { type: 'advisor_20260301', name: 'advisor' }],
        context_management: { edits: [] }, diagnostics: {}, output_format: schema,
      });
      assert.deepEqual(r.sent.body, {
        anthropic_version: 'vertex-2023-10-16', max_tokens: 99, messages: [user('Hi')], system: [{ type: 'text', text, cache_control: { type: 'ephemeral' } }], tools: [own],
        context_management: { edits: [] }, output_config: { format: schema },
      });
      assert.deepEqual(r.ignored.filter((name) => !name.startsWith('anthropic-beta.')), ['diagnostics', 'system[].cache_control.scope', 'tools[].advisor']);
    }
    assert.equal((await messages('vertex/claude-sonnet-4-5', NEW, { inference_geo: 'us' })).sent.body.inference_geo, 'us', 'a safety setting is never dropped');
  });

  await t.test('a field that the response depends on is refused, unless the route drops it', async () => {
    const servers = { mcp_servers: [{ type: 'url', name: 's', url: 'https://example.com' }] };
    const refused = await messages('vertex/claude-sonnet-4-5', 'mcp-client-2025-11-20', servers);
    assert.deepEqual([refused.status, refused.calls], [400, 0]);
    assert.match(refused.body.error.message, /mcp_servers/);
    assert.ok((await messages('lenient', 'mcp-client-2025-11-20', servers)).ignored.includes('mcp_servers'));
  });

  const late = (text = 'Hello') => [{ role: 'system', content: 'Help.' }, user(text), { role: 'assistant', content: 'Hi' }, { role: 'system', content: 'Be brief.' }, user('Tides?')];

  await t.test('a history that the profile rejects is repaired before it is sent', async () => {
    for (const text of ['Hello', 'Hello '.repeat(400000)]) {
      const r = await complete('chat/qwen3.8-27b', late(text), { chat_template_kwargs: { enable_thinking: false } });
      assert.deepEqual([r.status, r.calls, r.ignored, r.body.id, r.body.timings], [200, 1, ['messages.role'], 'theirs', { ms: 1 }]);
      assert.deepEqual(r.sent.body.chat_template_kwargs, { enable_thinking: false });
      assert.match(JSON.stringify(r.sent.body.messages.at(-1)), /Be brief.*Tides/);
    }
    const streamed = await complete('chat/qwen3.8-27b', late(), { stream: true });
    assert.ok(streamed.text.includes('Hi') && !streamed.text.includes('prompt_tokens'), streamed.text);
    const older = await messages('older', '', { messages: late().slice(1) });
    assert.deepEqual(older.sent.body.messages.map((m) => m.role), ['user', 'assistant', 'user']);
  });

  await t.test('a history that the model accepts is not touched', async () => {
    const body = { model: 'deepseek-chat', messages: late(), odd: 1 }, r = await complete('chat/deepseek-chat', late(), { odd: 1 });
    assert.deepEqual([String(r.sent.bytes), r.ignored], [JSON.stringify(body), []]);
  });

  const call = { role: 'assistant', tool_calls: [{ id: 'c1', type: 'function', function: { name: 'f', arguments: '{}' } }] };
  const result = { role: 'tool', tool_call_id: 'c1', content: 'Sunny.' };

  await t.test('a history that the provider rejects is repaired and sent once more', async () => {
    const unknown = await complete('chat/local', late());
    assert.deepEqual([unknown.status, unknown.calls], [200, 2]);
    const interrupted = await complete('chat/gpt-4o', [user('Go'), call, user('Stop')]);
    assert.deepEqual([interrupted.status, interrupted.calls, interrupted.ignored], [200, 2, ['messages.unanswered_tool_call']]);
    const hopeless = await complete('chat/gpt-4o', [user('Go'), call]);
    assert.deepEqual([hopeless.status, hopeless.calls], [400, 2]);
    assert.match(hopeless.body.error.message, /must be followed by tool messages/);
  });

  await t.test('a history whose start the provider stores is not repaired', async () => {
    const turns = [user([{ type: 'tool_result', tool_use_id: 'c1', content: 'Sunny.' }]), { role: 'system', content: 'Be brief.' }];
    const threaded = await messages('older', '', { thread: { type: 'continue', previous_message_id: 'msg_1' }, messages: [...turns, user('Tides?')] });
    assert.deepEqual(threaded.sent.body.messages.slice(0, 2), turns);
    const continued = await ask('/v1/responses', { model: 'xai/grok-4.3', previous_response_id: 'resp_1', input: 'Stop' });
    assert.deepEqual([continued.status, continued.calls], [400, 1]);
  });

  await t.test('translation repairs calls and results that lack each other', async () => {
    const r = await complete('anthropic/claude-sonnet-4-5', [user('Go'), { ...result, tool_call_id: 'gone' }, call, user('Stop')]);
    assert.deepEqual(r.sent.body.messages.map((m) => m.content.map((block) => block.type)), [['text', 'text', 'text'], ['tool_use'], ['tool_result', 'text']]);
    assert.equal(r.sent.body.messages[0].content[2].text, 'Sunny.');
    assert.deepEqual(r.ignored, ['messages.unmatched_tool_result', 'messages.unanswered_tool_call']);
    const gemini = await ask('/v1beta/models/chat%2Fgpt-4o:generateContent', { contents: [{ parts: [{ functionResponse: { name: 'f', response: { result: 'Sunny.' } } }] }] });
    assert.deepEqual([gemini.status, gemini.sent.body.messages.map((m) => m.role), gemini.ignored], [200, ['user'], ['contents.unmatched_tool_result']]);
  });

  await t.test("a route's model gets the reasoning field, tool names and stop sequences that it needs", async () => {
    assert.equal((await complete('thinker', [user('Go'), call, result])).sent.body.messages[1].reasoning_content, '');
    const r = await complete('gpt', [user('Go')], { tools: [{ type: 'function', function: { name: 'files.read' } }], stop: [...'abcde'] });
    assert.match(r.sent.body.tools[0].function.name, /^[\w-]+$/);
    assert.deepEqual([r.body.choices[0].message.tool_calls[0].function.name, r.sent.body.stop.length, r.ignored], ['files.read', 4, ['stop']]);
  });

  await t.test("an operator's profile applies to a model that the client names", async () => {
    const r = await complete('chat/house', [user('Go')], { reasoning_effort: 'low' });
    assert.deepEqual([r.sent.body.reasoning_effort, r.ignored], [undefined, ['reasoning_effort']]);
    const forced = await complete('chat/house', [user('Go')], { tools: [{ type: 'function', function: { name: 'f' } }], tool_choice: 'required' });
    assert.deepEqual([forced.sent.body.tool_choice, forced.sent.body.response_format.type, forced.ignored], ['auto', 'json_schema', ['tool_choice.as_structured_output']]);
  });

  await t.test('a provider without stream_options does not get them', async () => {
    const r = await complete('plain/m', [user('Go')], { stream: true, stream_options: { include_usage: true } });
    assert.deepEqual([r.sent.body.stream_options, r.ignored], [undefined, ['stream_options']]);
  });

  await t.test("Codex's tools become functions for a host that has only those", async () => {
    const tools = [{ type: 'namespace', name: 'files', description: 'Files', tools: [{ type: 'function', name: 'read', parameters: { type: 'object' } }] }, { type: 'custom', name: 'patch' }];
    const input = [user('Go'), { type: 'custom_tool_call', call_id: 'c0', name: 'patch', input: 'a' }, { type: 'custom_tool_call_output', call_id: 'c0', output: 'ok' }];
    const r = await ask('/v1/responses', { model: 'xai/grok-4.3', input, tools });
    assert.deepEqual(r.sent.body.tools.map((tool) => tool.type), ['function', 'function']);
    assert.deepEqual(r.sent.body.input.slice(1).map((item) => [item.type, item.arguments]), [['function_call', '{"input":"a"}'], ['function_call_output', undefined]]);
    assert.deepEqual(r.body.output.map((item) => [item.type, item.namespace, item.name, item.input]), [['function_call', 'files', 'read', undefined], ['custom_tool_call', undefined, 'patch', 'text']]);
  });

  await t.test("a translated stream's first event estimates the input", async () => {
    const image = { type: 'image', source: { type: 'base64', media_type: 'image/png', data: `iVBORw0KGgoAAAAN${'A'.repeat(400000)}` } };
    const r = await messages('chat/gpt-4o', '', { stream: true, messages: [user([{ type: 'text', text: 'word '.repeat(800) }, image])] });
    const [first, last] = [...r.text.matchAll(/"input_tokens":(\d+)/g)].map((m) => Number(m[1]));
    assert.ok(first > 2000 && first < 3000, `${first} tokens`);
    assert.equal(last, 1000);
  });
});
