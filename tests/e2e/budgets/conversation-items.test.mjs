// Tests that what a conversation item declares counts like the request's own fields: under a hard budget, for retries, for
// guardrails and in translation. costly-options.test.mjs tries every place that the SDKs declare.
import assert from 'node:assert';
import test from 'node:test';
import { dialects } from '../lib/dialects.mjs';
import { provider, world } from '../lib/provider.mjs';

const user = { role: 'user', content: 'Hi' };
const search = { type: 'web_search' };
const fn = (name) => ({ type: 'function', name, parameters: { type: 'object' } });
const update = (more) => ({ type: 'configuration_update', ...more });
const add = (...tools) => update({ tools: { add: tools.map((definition) => ({ definition })) } });
const persistent = { experimental: { persistent: { deadline: '24h' } } };
const responses = (model) => (items, more) => ['/v1/responses', { model, max_output_tokens: 100, input: [user, ...items, user], ...more }];
const gpt = responses('openai/gpt-5.6-sol'), toClaude = responses('anthropic/claude-opus-5-5');
const messages = (model, ...list) => ['/v1/messages', { model, max_tokens: 100, messages: [user, ...list] }];

test('conversation items', { timeout: 60000 }, async (t) => {
  let instead;
  const reply = (api) => (q) => instead?.(q) ?? { body: JSON.parse(dialects[api].answer({ text: 'Hi', end: 'stop', usage: { input: 2, cached: 0, output: 1 } }, false).body) };
  const mock = await provider(t, { _tokens: () => ({ status: 404, body: {} }), '/chat/completions': reply('chat'), '/responses': reply('responses'), '/messages': reply('messages') });
  const { cluster, url, secret } = await world(t, {
    openai: { vendor: 'openai', base_url: `${mock.url}/v1`, behaves_as: 'openai', api_key: 'k' },
    anthropic: { vendor: 'anthropic', base_url: mock.url, behaves_as: 'anthropic', api_key: 'k' },
    box: { dialect: 'openai', base_url: `${mock.url}/v1`, responses: true, probe_usd_per_day: 0 }, // A probe would count as a call.
  });
  async function sender(name, limit, ...more) {
    await cluster.apply({ kind: 'team', name, spec: {} }, { kind: 'budget', name, spec: { match: { team: name }, unit: 'usd', limit, window: { every: 'once' } } }, ...more);
    const key = await cluster.key({ team: name });
    await cluster.caughtUp();
    return (request) => send(request, key.secret);
  }
  async function send([path, body], key = secret) {
    mock.asked.length = 0;
    const r = await fetch(url + path, { method: 'POST', headers: { authorization: `Bearer ${key}`, 'anthropic-version': '2023-06-01' }, body: JSON.stringify(body) });
    const text = await r.text(), sent = mock.asked.filter((q) => !q.url.includes('_tokens'));
    return { status: r.status, text, sent: sent.at(-1)?.body, calls: sent.length, ignored: r.headers.get('x-quorate-ignored') };
  }
  async function served(request, by = send) {
    const r = await by(request);
    assert.equal(r.status, 200, r.text);
    return r;
  }
  const rich = await sender('rich', 1000);
  async function refused(request, pattern) {
    const r = await rich(request);
    assert.deepEqual([r.status, r.calls], [400, 0], r.text);
    assert.match(r.text, pattern);
  }

  await t.test('a refusal names the option and its item', async () => {
    await refused(gpt([add(fn('f'), search)]), /Remove web_search in input\[1\], limit it with max_tool_calls/);
    await refused(gpt([user, update({ reasoning: persistent })]), /reasoning.experimental.persistent in input\[2\]/);
    await refused(gpt([{ type: 'novel', settings: { tools: [search] } }]), /web_search in input\[1\]/);
    await refused(gpt([{ type: 'novel', reasoning: { mode: 'pro' } }]), /reasoning.mode in input\[1\]/);
    await refused(gpt([{ type: 'novel', service_tier: 'warp' }]), /service_tier in input\[1\]/);
    await refused(messages('anthropic/claude-opus-5-5', { role: 'user', content: [{ type: 'novel', tools: [{ type: 'web_search_20250305' }] }] }), /in messages\[1\]/);
    await refused(gpt([update({ tools: { add: [{ reference: search }] } })], { previous_response_id: 'resp_1' }), /web_search/);
  });

  await t.test('a stray type does not hide what a message declares', async () => {
    const tools = [{ type: 'builtin_function', function: { name: '$web_search' } }], system = (more) => ({ role: 'system', content: '', ...more });
    for (const list of [[system({ type: 'tool_result', tools })], [system({ configuration_update: { type: 'tool_result', tools } })],
      [system(update({ tools })), system(update({ tools: { replace: [] } }))]]) {
      await refused(['/v1/chat/completions', { model: 'openai/gpt-5.6-sol', max_tokens: 100, messages: [...list, user] }], /hard budget/);
    }
  });

  await t.test('a setting alone makes an item be judged', async () => {
    const developer = (more) => gpt([{ type: 'message', role: 'developer', content: 'Hi', ...more }]);
    await refused(developer({ reasoning: { mode: 'pro' } }), /reasoning.mode in input\[1\]/);
    await refused(developer({ reasoning_mode: 'pro' }), /reasoning_mode in input\[1\]/);
    await refused(developer({ mcp_servers: [{ type: 'sse', name: 's' }] }), /hard budget/);
    await refused(gpt([{ type: 'reasoning_deadline' }, { type: 'reasoning_override', reasoning: { mode: 'pro' } }]), /reasoning.mode in input\[2\]/);
  });

  await t.test('records, and what a later update has withdrawn, do not count', async () => {
    const remove = (tool) => update({ tools: { remove: [tool] } });
    for (const items of [
      [add(search), remove(search)], [add(search), update({ tools: { replace: [{ definition: fn('f') }] } })],
      [update({ reasoning: persistent }), update({ reasoning: { effort: 'low' } })],
      [{ type: 'mcp_list_tools', server_label: 's', tools: [{ name: 'n', input_schema: {} }] }, { type: 'web_search_call', action: { type: 'search' } }],
      [{ type: 'harmless', model: 'm', prompt: { id: 'p' }, tools: [{ name: 'n' }], arguments: { tools: [search] } }],
    ]) await served(gpt(items), rich);
    for (const items of [
      [remove(search), add(search)], [add(search), remove(fn('web_search'))], [add(search), remove(search), update({ tools: { add: [{ reference: search }] } })],
      [add({ type: 'mcp', server_label: 's' }), remove({ type: 'mcp', server_label: 's', name: 'one' })],
    ]) await refused(gpt(items), /hard budget/);
  });

  await t.test('a limited tool does not outlast its limit in a stored response', async () => {
    const { sent, ignored } = await served(gpt([add(search)], { max_tool_calls: 1 }), rich);
    assert.deepEqual([sent.store, ignored, sent.input.length], [false, 'store', 3]);
    await refused(gpt([add(search)], { max_tool_calls: 1, store: true }), /max_tool_calls and store: false/);
    assert.equal((await served(gpt([], { max_tool_calls: 1, tools: [search] }), rich)).sent.store, undefined);
  });

  await t.test('nor does a tier', async () => {
    const items = [update({ service_tier: 'priority' })];
    assert.equal((await served(gpt(items), rich)).sent.store, false);
    await refused(gpt(items, { store: true }), /service_tier in input\[1\]/);
    assert.equal((await served(gpt([update({ service_tier: 'default' })]), rich)).sent.store, undefined);
  });

  await t.test('a tier in an item is reserved at its price', async () => {
    const poor = await sender('poor', 1.5, { kind: 'model', name: 'box/m', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 10000, max_input_tokens: 100000, priority_multiplier: 2 } });
    const m = responses('box/m');
    assert.equal((await poor(m([], { service_tier: 'priority' }))).status, 429);
    assert.equal((await poor(m([{ type: 'novel', service_tier: 'priority' }]))).status, 429);
    await served(m([{ type: 'harmless', service_tier: 'default' }]), poor);
  });

  await t.test('an unknown type is announced once, and takes no room from counters', async () => {
    const names = async () => (await cluster.admin('GET', 'events?follow=false&after=0&limit=1000')).items
      .filter((e) => e.type === 'price.unknown' && e.provider === 'anthropic').map((e) => `${e.kind} ${e.name}`);
    const ask = (...types) => served(messages('anthropic/claude-opus-5-5', { role: 'user', content: types.map((type) => ({ type, inner: { type: 'nested' } })) }, ...Array(50).fill(user)));
    for (let i = 0; i < 3; i++) await ask('hologram', 'Some text of a user', 'scent');
    assert.deepEqual(await cluster.until('they are announced', async () => (await names()).length >= 2 && names()), ['item hologram', 'item scent']);
    for (let i = 0; i < 32; i++) await ask(`junk_${i}`);
    instead = () => ({ body: { id: 'm', type: 'message', role: 'assistant', content: [{ type: 'text', text: 'Hi' }], stop_reason: 'end_turn', usage: { input_tokens: 9, output_tokens: 1, lookups: 1 } } });
    await ask('text');
    instead = undefined;
    await cluster.until('the counter is announced', async () => (await names()).includes('counter lookups'));
    assert.match(JSON.stringify(await cluster.ctl('doctor')), /accepts the unknown conversation item hologram/);
  });

  await t.test('the latest settings reach another model', async () => {
    const schema = { type: 'object', properties: { a: { type: 'string' } }, required: ['a'], additionalProperties: false };
    const { sent } = await served(toClaude([
      update({ reasoning: { effort: 'medium' }, text: { format: { type: 'text' } } }), { type: 'current_time_reminder', id: 'c', current_time: '2027-01-04T10:00:00Z' },
      update({ reasoning: { effort: 'high' }, text: { format: { type: 'json_schema', name: 's', schema } } }), { type: 'function_call_output', name: 'automation', output: 'Water the plants.' },
    ], { reasoning: { effort: 'low' } }));
    assert.deepEqual([sent.output_config.effort, sent.output_config.format.schema], ['high', schema]);
    assert.match(JSON.stringify(sent.messages), /time is 2027-01-04T10:00:00Z.*Water the plants/);
    const chat = await served(['/v1/chat/completions', { model: 'anthropic/claude-opus-5-5', messages: [user, { role: 'system', content: '', configuration_update: { reasoning: { effort: 'high' } } }, user] }]);
    assert.equal(chat.sent.output_config.effort, 'high');
  });

  await t.test('so do the latest tools', async () => {
    const group = { type: 'namespace', name: 'g', description: '', tools: [fn('x'), fn('y')] }, x = { type: 'function', name: 'x', namespace: 'g' };
    const names = async (...changes) => (await served(toClaude(changes.map((tools) => (tools.type ? tools : update({ tools }))), { tools: [fn('a'), group] }))).sent.tools?.map((tool) => tool.name).join(' ');
    assert.equal(await names({ add: [{ definition: fn('b') }, { definition: fn('a') }], remove: [x] }), 'g__y b a');
    assert.equal(await names({ remove: [{ type: 'namespace', name: 'g' }] }, { add: [{ reference: x }] }), 'a g__x');
    assert.equal(await names({ add: [{ reference: x }] }, { remove: [{ type: 'namespace', name: 'g' }] }), 'a');
    assert.equal(await names({ replace: [{ reference: x }] }, { type: 'additional_tools', role: 'developer', tools: [fn('c')] }), 'g__x c');
    assert.equal(await names({ add: [{ definition: search }] }, { replace: [] }), undefined);
    const step = { type: 'system_input', added_tools: [fn('b')], removed_tools: [fn('a')] }, hello = { type: 'user_input', content: [{ type: 'text', text: 'Hi' }] };
    const { sent } = await served(['/v1beta/interactions', { model: 'anthropic/claude-opus-5-5', store: false, tools: [fn('a')], input: [hello, step, hello] }]);
    assert.deepEqual(sent.tools.map((tool) => tool.name), ['b']);
  });

  await t.test('a reference to an undefined tool is reported', async () => {
    const tools = [fn('a'), { type: 'namespace', name: 'g', description: '', tools: [fn('x')] }, search, { type: 'apply_patch' }];
    const ignored = async (reference) => (await served(toClaude([update({ tools: { replace: [{ reference }] } })], { tools }))).ignored;
    for (const tool of tools) assert.equal(await ignored({ type: tool.type, name: tool.name }), null, tool.type);
    for (const tool of [fn('b'), { type: 'file_search' }]) assert.equal(await ignored(tool), 'input[].tools.reference');
  });

  await t.test('audio in a data URL reaches another model', async () => {
    const audio = (more) => responses('chat/m')([{ role: 'user', content: [{ type: 'input_audio', audio_url: 'data:audio/mpeg;base64,AAAA', ...more }] }]);
    await cluster.apply({ kind: 'provider', name: 'chat', spec: { dialect: 'openai', base_url: `${mock.url}/v1`, probe_usd_per_day: 0 } });
    await cluster.caughtUp();
    assert.match(JSON.stringify((await served(audio())).sent.messages), /"input_audio":\{"data":"AAAA","format":"mp3"\}/);
    assert.match((await send(audio({ format: { type: 'audio/pcm', sample_rate: 8000 } }))).text, /raw PCM/);
  });

  await t.test("one of OpenAI's hosted tools is refused for another model, unless it has expired", async () => {
    const code = { type: 'code_interpreter', container: { type: 'auto' } }, mcp = (label) => ({ type: 'mcp', server_label: label });
    const remove = (...tools) => update({ tools: { remove: tools } });
    for (const items of [[add(code), update({ tools: { replace: [] } })], [add(code, mcp('a')), remove({ type: code.type }, mcp('a'))]]) {
      assert.equal((await served(toClaude(items))).sent.tools, undefined);
    }
    for (const items of [[add(code)], [add(mcp('b'), mcp('a')), remove(mcp('a'))], [add(code), remove(code), update({ tools: { add: [{ reference: code }] } })]]) {
      assert.match((await send(toClaude(items))).text, /input\[1\].tools.add\[0\].definition.*only OpenAI runs/);
    }
  });

  await t.test('a system message may have only a setting, and may expire', async () => {
    const note = (content) => ({ role: 'system', content, clear_at: 'next_user_message' }), answer = { role: 'assistant', content: 'Hello' };
    const { sent, ignored } = await served(messages('openai/gpt-5.6-sol', note('Stale'), answer, { role: 'system', output_config: { effort: 'high' } }, user, note('Fresh')));
    assert.deepEqual([sent.reasoning_effort ?? sent.reasoning.effort, /Stale/.test(JSON.stringify(sent)), /Fresh/.test(JSON.stringify(sent)), ignored], ['high', false, true, null]);
  });

  await t.test('apply_patch and shell work with another model', async () => {
    const operation = { type: 'create_file', path: 'a', diff: '+a "line"\n'.repeat(20000) }, action = { commands: ['ls'], timeout_ms: 5 };
    const content = [{ type: 'tool_use', id: 't1', name: 'apply_patch', input: operation }, { type: 'tool_use', id: 't2', name: 'shell', input: action }];
    const tools = [{ type: 'apply_patch' }, { type: 'shell', environment: { type: 'local' } }];
    instead = () => ({ body: { id: 'm', type: 'message', role: 'assistant', content, stop_reason: 'tool_use', usage: { input_tokens: 1, output_tokens: 1 } } });
    const { output } = JSON.parse((await served(toClaude([], { tools }))).text);
    instead = undefined;
    assert.deepEqual(output.map((item) => [item.type, item.operation ?? item.action]), [['apply_patch_call', operation], ['shell_call', { ...action, max_output_length: null }]]);
    const { sent } = await served(toClaude([...output, { type: 'apply_patch_call_output', call_id: 't1', status: 'failed' },
      { type: 'shell_call_output', call_id: 't2', output: [{ stdout: 'a.txt', stderr: '', outcome: { type: 'exit', exit_code: 0 } }] }], { tools }));
    assert.deepEqual(sent.messages[1].content.map((block) => block.input), [operation, output[1].action]);
    assert.match(JSON.stringify(sent.messages[2]), /"is_error":true.*a\.txt.*Exit code: 0/);
    instead = () => dialects.messages.answer({ calls: [{ name: 'shell', args: action }], end: 'calls', usage: { input: 1, cached: 0, output: 1 } }, true).body;
    const { text } = await served(toClaude([], { tools, stream: true, tool_choice: { type: 'shell' } }));
    instead = undefined;
    assert.match(text, /output_item.done.*"shell_call".*"commands":\["ls"\]/);
    assert.doesNotMatch(text, /function_call/);
    assert.equal((await send(toClaude([], { tools: [{ type: 'shell', environment: { type: 'container_auto' } }] }))).status, 400);
  });

  await t.test('a result without a call is repaired for a host that rejects it', async () => {
    instead = ({ body }) => (body.input.some((item) => item.type === 'function_call_output')
      ? { status: 400, body: { error: { type: 'invalid_request_error', message: "Missing required parameter: 'input[1].call_id'." } } } : undefined);
    const { sent } = await served(responses('box/m')([{ type: 'function_call_output', output: 'Water the plants.' }]));
    instead = undefined;
    assert.match(JSON.stringify(sent.input), /Water the plants/);
  });

  await t.test('guardrails read an added tool, but not its credentials', async () => {
    const guarded = await sender('guarded', 1000, { kind: 'guardrail', name: 'g', spec: { match: { team: 'guarded' }, checks: [{ type: 'regex', deny: ['forbidden'] }] } });
    assert.match((await guarded(gpt([add({ ...fn('f'), description: 'A forbidden tool' })]))).text, /guardrail/i);
    assert.match((await guarded(gpt([{ type: 'novel', text: 'A forbidden text' }]))).text, /guardrail/i);
    assert.match((await guarded(gpt([add({ type: 'mcp', server_label: 's', authorization: 'forbidden' })]))).text, /hard budget/);
  });

  await t.test("a request is not repeated if an item's tool may have acted", async () => {
    await cluster.apply({ kind: 'route', name: 'again', spec: { targets: [{ provider: 'box', model: 'm' }], retries: { last_target: 1 } } });
    await cluster.caughtUp();
    for (const [tool, result] of [[{ type: 'mcp', server_label: 's' }, [false, 1]], [fn('f'), [true, 2]]]) {
      instead = () => (mock.asked.length === 1 ? { status: 500, body: { error: { message: 'Oops.' } } } : undefined);
      const { status, calls } = await send(responses('again')([add(tool)]));
      instead = undefined;
      assert.deepEqual([status === 200, calls], result, tool.type);
    }
  });
});
