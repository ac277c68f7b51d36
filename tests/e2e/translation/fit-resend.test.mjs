// Which rejected requests a target gets again, and which changes spare it the rejection.
import assert from 'node:assert/strict';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';
import { clients } from '../lib/strict/clients.mjs';

const user = (content) => ({ role: 'user', content });
const chat = (message) => ({ id: 'c', choices: [{ index: 0, finish_reason: 'stop', message: { role: 'assistant', ...message } }], usage: { prompt_tokens: 9, completion_tokens: 4 } });
const response = (...output) => ({ id: 'resp_1', object: 'response', status: 'completed', output, usage: { input_tokens: 9, output_tokens: 4 } });
const ANSWERS = {
  '/chat/completions': chat({ content: 'Hi END more' }),
  '/responses': response({ type: 'message', role: 'assistant', content: [{ type: 'output_text', text: 'Hi' }] }),
  '/messages': { id: 'm', type: 'message', role: 'assistant', content: [{ type: 'text', text: 'Hi' }], stop_reason: 'end_turn', usage: { input_tokens: 9, output_tokens: 4 } },
  '/converse': { output: { message: { role: 'assistant', content: [{ text: 'Hi' }] } }, stopReason: 'end_turn', usage: { inputTokens: 9, outputTokens: 4 } },
  ':generateContent': { candidates: [{ content: { parts: [{ text: 'Hi' }] }, finishReason: 'STOP' }], usageMetadata: { promptTokenCount: 9 } },
};
const refuse = (message, more) => ({ status: 400, body: { error: { message, ...more } } });
const INTERRUPTED = [user('Go'), { role: 'assistant', tool_calls: [{ id: 'c1', type: 'function', function: { name: 'f', arguments: '{}' } }] }, user('Stop')];

test('repairs and resends', async (t) => {
  let script;
  const mock = await provider(t, Object.fromEntries(Object.entries(ANSWERS).map(([path, body]) => [path, ({ bytes }) => script?.(String(bytes)) || { body }])));
  const spec = (dialect, more) => ({ dialect, base_url: mock.url + (dialect === 'openai' ? '/v1' : ''), api_key: { value: 'a-provider-key' }, ...more });
  const HOSTS = { chat: spec('openai'), both: spec('openai', { responses: true }), claude: spec('anthropic'), google: spec('gemini'), converse: spec('bedrock') };
  const { cluster, url, secret } = await world(t, { ...HOSTS, router: spec('openai', { behaves_as: 'openrouter' }) });
  const route = (name, target, model, more) => ({ kind: 'route', name, spec: { targets: [{ provider: target, model, ...more }] } });
  await cluster.apply(route('gpt-5-mini', 'chat', 'gpt-5-mini'), route('resold', 'router', 'anthropic/claude-sonnet-4.6'),
    route('older', 'claude', 'claude-sonnet-4-6'), route('fixed', 'chat', 'm', { set: { temperature: 0 } }));

  // `sent` has the requests that the provider got, without the gateway's probes.
  async function ask(path, body, respond) {
    mock.asked.length = 0;
    script = respond;
    const r = await fetch(url + path, { method: 'POST', body: JSON.stringify(body), headers: { authorization: `Bearer ${secret}` } });
    const sent = mock.asked.filter(({ bytes }) => /"Go\b/.test(bytes)).map((asked) => asked.body);
    return { status: r.status, body: await r.json(), ignored: r.headers.get('x-quorate-ignored'), sent };
  }
  const complete = (more, respond) => ask('/v1/chat/completions', { model: 'chat/m', messages: [user('Go')], ...more }, respond);
  const request = (client, model, settings, text = 'Go') => client.request({ system: [], tools: [], settings }, client.turn({ role: 'user', parts: [{ text }] }), { model });
  await cluster.until('the routes are known', async () => (await complete({ model: 'fixed' })).status === 200);

  await t.test('a sampling setting that the error names goes, and nothing else', async () => {
    for (const [api, client] of Object.entries(clients)) {
      for (const host of Object.keys(HOSTS)) {
        for (const text of ['Go', 'Go '.repeat(50000)]) {
          const r = await ask(...request(client, `${host}/m`, { topP: 0.25, limit: 77 }, text), (sent) => sent.includes('0.25') && refuse('Top-P is fixed here.'));
          assert.deepEqual([r.status, r.sent.length, r.ignored], [200, 2, api === 'gemini' ? 'topP' : 'top_p'], `${api} to ${host}`);
          assert.ok(JSON.stringify(r.sent[1]) === JSON.stringify(r.sent[0], (key, value) => (value === 0.25 ? undefined : value)), `${api} to ${host}`);
        }
      }
    }
    const r = await complete({ min_p: 0.1, seed: 1 }, (sent) => sent.includes('min_p') && refuse('Not for doubao-seed-2.', { param: 'min_p' }));
    assert.deepEqual([r.status, r.ignored, r.sent[1].seed], [200, 'min_p', 1]);
  });

  await t.test('that happens once', async () => {
    const r = await complete({ temperature: 0.5, top_p: 0.5 }, (sent) => refuse(sent.includes('temperature') ? 'Bad temperature.' : 'Bad top_p.'));
    assert.deepEqual([r.status, r.sent.length], [400, 2]);
  });

  await t.test("limits, safety settings, restrictions and the operator's settings stay", async () => {
    const fields = { max_tokens: 50, stop: ['x'], safe_prompt: true, logit_bias: { 1: -100 }, provider: { zdr: true }, store: false };
    for (const name of [...Object.keys(fields), 'top_p']) {
      const r = await complete({ ...fields, temperature: 0.5 }, () => refuse(`Remove ${name}.`, { param: name }));
      assert.deepEqual([r.status, r.sent.length], [400, 1], name);
    }
    const fixed = await complete({ model: 'fixed' }, () => refuse('Bad temperature.'));
    assert.deepEqual([fixed.status, fixed.sent.length], [400, 1]);
  });

  const message = (model, more, respond) => ask('/v1/messages', { model, max_tokens: 4000, messages: [user('Go')], ...more }, respond);
  const mustReason = (sent) => /"none"|"disabled"|"enabled":false|"thinkingBudget":0/.test(sent) && refuse('Reasoning is mandatory for this endpoint and cannot be disabled.');
  const THINKS = { thinking: { type: 'enabled', budget_tokens: 2000 } };

  await t.test('a model that must reason rejects only the first request that turns reasoning off', async () => {
    await cluster.apply(route('thinker', 'claude', 'unlisted'));
    await cluster.caughtUp();
    for (const model of ['router/acme/unlisted', 'google/gemini-2.5-flash', 'converse/anthropic.claude-sonnet-4-6', 'thinker']) {
      for (const [text, calls] of [['Go', 2], ['Go', 1], ['Go '.repeat(100000), 1]]) {
        const r = await message(model, { thinking: { type: 'disabled' }, messages: [user(text)] }, mustReason);
        assert.deepEqual([r.status, r.sent.length, r.ignored], [200, calls, 'thinking'], model);
      }
      assert.match(JSON.stringify((await message(model, THINKS, mustReason)).sent), /reasoning|thinking/, model);
    }
    const named = await message('claude/unlisted', { thinking: { type: 'disabled' } }, mustReason);
    assert.deepEqual([named.status, named.sent.length], [400, 1]);
  });

  await t.test('other errors about reasoning teach nothing', async () => {
    const model = 'router/acme/moody';
    const served = await message(model, THINKS, (sent) => sent.includes('reasoning') && refuse('This host does not support thinking.'));
    const failed = await message(model, { thinking: { type: 'disabled' } }, () => refuse('Bad text: "reasoning".'));
    assert.deepEqual([served.status, served.ignored, failed.status, failed.sent.length], [200, 'thinking', 400, 2]);
    for (const more of [THINKS, { thinking: { type: 'disabled' } }]) assert.match(JSON.stringify((await message(model, more)).sent), /reasoning/);
  });

  await t.test('between_tools reaches the Claude that has it', async () => {
    const thinking = { type: 'between_tools' };
    const [newer, older] = [await message('converse/anthropic.claude-sonnet-5-5', { thinking }), await message('converse/anthropic.claude-sonnet-4-6', { thinking })];
    assert.deepEqual([newer.sent[0].additionalModelRequestFields, newer.ignored], [{ thinking }, null]);
    assert.deepEqual([older.sent[0].additionalModelRequestFields, older.ignored], [undefined, 'thinking.type']);
  });

  await t.test("a translated web search takes Google's own API", async () => {
    await cluster.apply({ kind: 'provider', name: 'studio', spec: spec('openai', { behaves_as: 'gemini', base_url: `${mock.url}/v1beta/openai`, allow_private: true }) });
    await cluster.caughtUp();
    const r = await message('studio/gemini-3-flash', { tools: [{ type: 'web_search_20250305', name: 'web_search' }] });
    assert.deepEqual([r.status, r.sent[0]?.tools], [200, [{ googleSearch: {} }]]);
    assert.ok((await message('studio/gemini-3-flash', { tools: [{ name: 'f', input_schema: { type: 'object' } }] })).sent[0].messages);
  });

  await t.test('agent messages and videos reach the models that can read them', async () => {
    const relay = (part) => ask('/v1/responses', { model: 'claude/m', input: [{ type: 'agent_message', author: '/root', recipient: '/root/a', content: [part] }] });
    const plain = await relay({ type: 'input_text', text: 'Go' });
    assert.deepEqual([plain.status, plain.sent[0]?.messages[0].role], [200, 'user'], JSON.stringify(plain.body));
    assert.match((await relay({ type: 'encrypted_content', encrypted_content: 'AAAA' })).body.error.message, /only OpenAI models/);
    const messages = [user([{ type: 'video_url', video_url: { url: 'data:video/webm;base64,AAAA' } }, { type: 'text', text: 'Go' }])];
    assert.deepEqual((await complete({ model: 'google/m', messages })).sent[0].contents[0].parts[0], { inlineData: { mimeType: 'video/webm', data: 'AAAA' } });
    assert.match((await complete({ model: 'claude/m', messages })).body.error.message, /does not accept video/);
  });

  await t.test("duplicates leave a schema's required", async () => {
    const tools = [{ type: 'function', function: { name: 'f', parameters: { type: 'object', properties: { a: {}, b: {} }, required: ['a', 'b', 'a'] } } }];
    for (const model of ['chat/m', 'claude/m']) {
      const r = await complete({ model, tools }, (sent) => sent.includes('"b","a"') && refuse('Invalid schema: it has non-unique elements.'));
      assert.match(JSON.stringify(r.sent.at(-1)), /"required":\["a","b"\]/, model);
    }
  });

  await t.test('a blocked request is not sent again', async () => {
    const r = await complete({ temperature: 0.5, messages: INTERRUPTED }, () => refuse('The text about temperature was blocked.', { code: 'content_filter' }));
    assert.deepEqual([r.status, r.sent.length], [400, 1]);
  });

  await t.test('tools are changed only if a repaired history is not enough', async () => {
    const tools = [{ type: 'function', function: { name: 'files.read', novel: 1 } }];
    const r = await complete({ messages: INTERRUPTED, tools }, (sent) => sent.includes('files.read') && refuse('No.'));
    assert.deepEqual([r.status, r.sent.map((sent) => sent.messages.length), r.sent[1].tools, r.sent[2].tools[0].function.novel], [200, [3, 4, 4], tools, 1]);
  });

  await t.test('a renamed tool does not widen the list of allowed tools', async () => {
    const tools = ['files.read', 'pay'].map((name) => ({ type: 'function', function: { name } }));
    const r = await complete({ model: 'gpt-5-mini', tools, tool_choice: { type: 'allowed_tools', allowed_tools: { mode: 'auto', tools: tools.slice(0, 1) } } });
    assert.deepEqual([r.sent[0].tools.length, r.sent[0].tool_choice, r.ignored], [1, 'auto', 'tool_choice.allowed_tools']);
  });

  await t.test('parts that only look broken stay', async () => {
    const paused = [user('Go'), { role: 'assistant', content: [{ type: 'server_tool_use', id: 'srvtoolu_1', name: 'web_search', input: {} }] }];
    assert.deepEqual((await ask('/v1/messages', { model: 'older', max_tokens: 9, messages: paused })).sent[0].messages, paused);
    const input = [user('Go'), { role: 'assistant', content: '' }, { type: 'local_shell_call', call_id: 'c' }, { type: 'function_call_output', call_id: 'c', output: '' }];
    assert.equal((await ask('/v1/responses', { model: 'both/gpt-5', input }, () => refuse('No.'))).sent.length, 1);
  });

  await t.test('a system message that cannot stay has its changes of tools applied, and its settings reported', async () => {
    const tool = (name, more) => ({ name, input_schema: { type: 'object' }, ...more }), deferred = { defer_loading: true };
    const content = [['tool_removal', 'a'], ['tool_addition', 'b']].map(([type, name]) => ({ type, tool: { type: 'tool_reference', name } }));
    const { sent: [sent], ignored } = await ask('/v1/messages', {
      model: 'older', max_tokens: 9, tools: [tool('a'), tool('b', deferred), tool('c', deferred)], messages: [user('Go'), { role: 'system', content, output_config: { effort: 'low' } }],
    });
    assert.deepEqual(sent.tools, [tool('b'), tool('c', deferred)]);
    assert.deepEqual(sent.messages, [user(['Go', 'The tool a is no longer available.', 'The tool b is now available.'].map((text) => ({ type: 'text', text })))]);
    assert.equal(ignored, 'messages.tool_change, messages.role, messages.output_config');
  });

  await t.test("a route with its model's name is fitted", async () => {
    const r = await complete({ model: 'gpt-5-mini', stop: 'END' });
    assert.deepEqual([r.sent, r.ignored, r.body.choices[0].message.content], [[{ model: 'gpt-5-mini', messages: [user('Go')] }], 'stop', 'Hi ']);
  });

  await t.test("Claude's limits on schemas hold at a reseller", async () => {
    const format = { type: 'object', properties: { n: { type: 'integer', minimum: 1 } }, required: ['n'], additionalProperties: false };
    for (const [api, client] of Object.entries(clients)) {
      const r = await ask(...request(client, 'resold', { format, limit: 99 }), (sent) => sent.includes('"minimum"') && refuse('No.'));
      assert.deepEqual([r.status, r.sent.length, r.ignored], [200, 1, 'response_format.schema'], api);
    }
  });

  await t.test("a custom tool's one argument may have any name, but plain input stays whole", async () => {
    const called = (args) => () => ({ body: chat({ tool_calls: [{ id: 'c', type: 'function', function: { name: 'edit', arguments: args } }] }) });
    for (const [args, input] of [['{"patch":"text"}', 'text'], ['{"a":"1","b":"2"}', '{"a":"1","b":"2"}']]) {
      const r = await ask('/v1/responses', { model: 'chat/m', input: 'Go', tools: [{ type: 'custom', name: 'edit' }] }, called(args));
      assert.equal(r.body.output[0].input, input);
    }
    const input = '{"patch":"text"}', plain = () => ({ body: response({ type: 'custom_tool_call', call_id: 'c', name: 'edit', input }) });
    const r = await complete({ model: 'both/gpt-5-codex', tools: [{ type: 'custom', custom: { name: 'edit' } }] }, plain);
    assert.equal(r.body.choices[0].message.tool_calls[0].custom.input, input);
  });
});
