// What is read can be written: a random assistant turn goes from each host to a client of each other API, the client sends it back,
// and the host must receive what it sent. Reasoning controls must arrive in the host's own fields.
import assert from 'node:assert';
import test from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { frame } from '../lib/eventstream.mjs';
import { provider, world } from '../lib/provider.mjs';
import { eventsOf } from '../lib/replay.mjs';
import { event, halves, sign } from '../lib/strict/check.mjs';
import { clients } from '../lib/strict/clients.mjs';
import { Generator } from '../lib/strict/conversations.mjs';

const SEED = process.env.SEED ?? '1', ROUNDS = Number(process.env.ROUNDS ?? 2);
const TEXTS = ['plain', 'two\nlines', '"quoted" \\ back', 'Grüße 世界 🙂', 'via:data:1:1:a:b:c'];
const without = (object, ...keys) => Object.fromEntries(Object.entries(object).filter(([key]) => !keys.includes(key)));

// A turn is {thoughts: [{text, signature, hidden, id}], text, calls}.
function randomTurn(seed) {
  const random = new Generator(seed), text = () => TEXTS[random.below(TEXTS.length)], few = (make) => Array.from({ length: 1 + random.below(3) }, make);
  return {
    thoughts: few((_, i) => ({ text: text(), signature: sign(seed, i), hidden: random.below(2) === 0, id: random.below(2) === 0 ? `rs:${i}` : undefined })),
    text: random.below(3) > 0 ? text() : '',
    calls: few((_, i) => ({ id: `call_${i}`, name: 'read', args: { path: text() } })),
  };
}

// For each API: write() returns the turn in its wire form, respond() a response with it, and returned() finds it in the next request.
const chat = (reasoning) => ({
  api: 'chat',
  write: ({ thoughts, text, calls }) => ({ role: 'assistant', content: text || null, ...reasoning(thoughts),
    tool_calls: calls.map((c) => ({ id: c.id, type: 'function', function: { name: c.name, arguments: JSON.stringify(c.args) } })) }),
  respond(message, stream) {
    const usage = { prompt_tokens: 9, completion_tokens: 4, total_tokens: 13 };
    if (!stream) return { id: 'c', usage, choices: [{ index: 0, finish_reason: 'tool_calls', message }] };
    const details = (message.reasoning_details ?? []).flatMap(({ text, signature, ...rest }) =>
      (text ? [...halves(text).map((piece) => ({ ...rest, text: piece })), { ...rest, signature }] : [rest]));
    const deltas = [...details.map((d) => ({ reasoning_details: [d] })), ...halves(message.reasoning_content ?? '').map((piece) => ({ reasoning_content: piece })),
      { content: message.content }, ...message.tool_calls.map((call, index) => ({ tool_calls: [{ ...call, index }] }))];
    return `${[...deltas.map((delta) => ({ choices: [{ index: 0, delta }] })), { choices: [{ index: 0, delta: {}, finish_reason: 'tool_calls' }], usage }].map(event).join('')}data: [DONE]\n\n`;
  },
  returned: (body) => body.messages[1],
});
const details = (format, { hidden, ids = true } = {}) => chat((thoughts) => ({ reasoning_details: thoughts.map((t, index) => ({
  ...(hidden ?? t.hidden ? { type: 'reasoning.encrypted', data: t.signature } : { type: 'reasoning.text', text: t.text, signature: t.signature }),
  ...(ids && t.id && { id: t.id }), format, index })) }));
const plainDetails = chat(([t]) => ({ reasoning_details: [{ type: 'reasoning.text', text: t.text, format: 'unknown', index: 0 }] }));
const plainContent = chat(([t]) => ({ reasoning_content: t.text }));

// A stream encodes each piece of a blob on its own.
const blobPieces = (base64) => [[0, 10], [10]].map((range) => Buffer.from(base64, 'base64').subarray(...range).toString('base64'));
const converse = {
  api: 'converse',
  write: ({ thoughts, text, calls }) => [
    ...thoughts.map((t) => ({ reasoningContent: t.hidden ? { redactedContent: t.signature } : { reasoningText: { text: t.text, signature: t.signature } } })),
    ...(text ? [{ text }] : []), ...calls.map((c) => ({ toolUse: { toolUseId: c.id, name: c.name, input: c.args } }))],
  respond(content, stream) {
    const usage = { inputTokens: 9, outputTokens: 4, totalTokens: 13 };
    if (!stream) return { output: { message: { role: 'assistant', content } }, stopReason: 'tool_use', usage };
    const deltasOf = ({ text, toolUse, reasoningContent: r }) => {
      if (!r) return [text ? { text } : { toolUse: { input: JSON.stringify(toolUse.input) } }];
      const pieces = r.redactedContent ? blobPieces(r.redactedContent).map((redactedContent) => ({ redactedContent }))
        : [{ text: r.reasoningText.text }, ...halves(r.reasoningText.signature).map((signature) => ({ signature }))];
      return pieces.map((reasoningContent) => ({ reasoningContent }));
    };
    const events = content.flatMap((block, contentBlockIndex) => [
      ...(block.toolUse ? [['contentBlockStart', { contentBlockIndex, start: { toolUse: without(block.toolUse, 'input') } }]] : []),
      ...deltasOf(block).map((delta) => ['contentBlockDelta', { contentBlockIndex, delta }]), ['contentBlockStop', { contentBlockIndex }]]);
    return Buffer.concat([['messageStart', { role: 'assistant' }], ...events, ['messageStop', { stopReason: 'tool_use' }], ['metadata', { usage }]]
      .map(([type, e]) => frame('event', type, e)));
  },
  returned: (body) => body.messages[1].content.filter((block) => !block.cachePoint),
};

const messages = {
  api: 'messages',
  write: ({ thoughts, text, calls }) => [
    ...thoughts.map((t) => (t.hidden ? { type: 'redacted_thinking', data: t.signature } : { type: 'thinking', thinking: t.text, signature: t.signature })),
    ...(text ? [{ type: 'text', text }] : []), ...calls.map((c) => ({ type: 'tool_use', id: c.id, name: c.name, input: c.args }))],
  respond(content, stream) {
    const message = { id: 'm', type: 'message', role: 'assistant', content, stop_reason: 'tool_use', usage: { input_tokens: 9, output_tokens: 4 } };
    if (!stream) return message;
    const piecesOf = (b) => ({
      thinking: [{ thinking: '', signature: '' }, { type: 'thinking_delta', thinking: b.thinking }, { type: 'signature_delta', signature: b.signature }],
      text: [{ text: '' }, { type: 'text_delta', text: b.text }], redacted_thinking: [{}],
      tool_use: [{ input: {} }, { type: 'input_json_delta', partial_json: JSON.stringify(b.input) }] })[b.type];
    const events = content.flatMap((b, index) => [{ type: 'content_block_start', index, content_block: { ...b, ...piecesOf(b)[0] } },
      ...piecesOf(b).slice(1).map((delta) => ({ type: 'content_block_delta', index, delta })), { type: 'content_block_stop', index }]);
    return [{ type: 'message_start', message: { ...message, content: [], stop_reason: null } }, ...events,
      { type: 'message_delta', delta: { stop_reason: 'tool_use' }, usage: message.usage }, { type: 'message_stop' }].map(event).join('');
  },
  returned: (body) => body.messages[1].content.map((block) => without(block, 'cache_control')),
};

const responses = (reasoning, phase) => ({
  api: 'responses',
  write: ({ thoughts, text, calls }) => [...reasoning(thoughts).map((item) => ({ type: 'reasoning', summary: [], ...item })),
    ...(text ? [{ type: 'message', role: 'assistant', ...phase, content: [{ type: 'output_text', text }] }] : []),
    ...calls.map((c) => ({ type: 'function_call', call_id: c.id, name: c.name, arguments: JSON.stringify(c.args) }))],
  respond(output, stream) {
    const response = { id: 'r', object: 'response', status: 'completed', output, usage: { input_tokens: 9, output_tokens: 4, total_tokens: 13 } };
    if (!stream) return { body: response };
    const deltaTypes = { output_text: 'output_text', reasoning_text: 'reasoning_text', summary_text: 'reasoning_summary_text' };
    const events = output.flatMap((item, output_index) => [{ type: 'response.output_item.added', output_index, item: without(item, 'content', 'summary', 'arguments') },
      ...(item.content ?? item.summary ?? []).map((part) => ({ type: `response.${deltaTypes[part.type]}.delta`, output_index, delta: part.text })),
      { type: 'response.output_item.done', output_index, item }]);
    return [{ type: 'response.created', response: { id: 'r' } }, ...events, { type: 'response.completed', response }].map(event).join('');
  },
  returned: (body) => body.input.slice(1).filter((item) => item.type !== 'function_call_output'),
});
const encrypted = (thoughts) => thoughts.map((t) => ({ summary: t.hidden ? [] : [{ type: 'summary_text', text: t.text }], encrypted_content: t.signature }));

const gemini = {
  api: 'gemini',
  write: ({ thoughts, text, calls }) => [...(text ? [{ text }] : []),
    ...calls.map((call, i) => ({ functionCall: without(call, 'id'), ...(i === 0 && { thoughtSignature: thoughts[0].signature }) }))],
  respond(parts, stream) {
    const response = { candidates: [{ content: { role: 'model', parts }, finishReason: 'STOP' }], usageMetadata: { promptTokenCount: 9, totalTokenCount: 9 } };
    return stream ? event(response) : response;
  },
  returned: (body) => body.contents[1].parts,
};

const HOSTS = {
  'openrouter/anthropic/claude-sonnet-4.6': details('anthropic-claude-v1', { ids: false }),
  'openrouter/google/gemini-3.1-pro-preview': details('google-gemini-v1'),
  'openrouter/openai/gpt-5.1': details('openai-responses-v1', { hidden: true }),
  'openrouter/openai/gpt-5-mini': details('azure-openai-responses-v1', { hidden: true }),
  'openrouter/x-ai/grok-4.3': details('xai-responses-v1'),
  'openrouter/z-ai/glm-4.6': plainDetails,
  'deepseek/deepseek-v4-flash': plainContent,
  'alibaba/qwen3.5-plus': plainContent,
  'lab/qwen3-32b': plainContent,
  'bedrock/us.anthropic.claude-sonnet-4-6': converse,
  'bedrock/us.openai.gpt-5.6-luna': converse,
  'bedrock/acme.model-v1': converse,
  'anthropic/claude-sonnet-4-6': messages,
  'gemini/gemini-3.1-pro-preview': gemini,
  'openai/gpt-5.3-codex': responses(encrypted, { phase: 'commentary' }),
  'xai-responses/grok-4': responses(encrypted),
  'deepseek-responses/deepseek-v4-flash': responses(([t]) => [{ content: [{ type: 'reasoning_text', text: t.text }] }]),
};

async function hosts(t) {
  const script = {};
  const mock = await provider(t, { '/': ({ url, body }) => script.respond(!!body.stream || /stream/i.test(url)) });
  const spec = (prices, more) => ({ dialect: 'openai', prices, base_url: `${mock.url}/v1`, api_key: { value: 'a-provider-key' }, responses: false, ...more });
  const { cluster, url, secret } = await world(t, {
    ...Object.fromEntries(['openrouter', 'deepseek', 'alibaba', 'xai'].map((name) => [name, spec(name)])), lab: spec(),
    ...Object.fromEntries(['bedrock', 'anthropic', 'gemini'].map((name) => [name, spec(name, { dialect: name, base_url: mock.url, responses: undefined })])),
    'openai': spec('openai', { responses: true }), 'xai-responses': spec('xai', { responses: true }), 'deepseek-responses': spec('deepseek', { responses: true }) });
  await cluster.apply(...['xai-responses/grok-4', 'deepseek-responses/deepseek-v4-flash'].map((name) => ({ kind: 'model', name, spec: { profile: { api: 'responses' } } })),
    { kind: 'model', name: 'lab/thinker', spec: { profile: { reasoning: ['budget', 'adaptive'], budget_field: 'chat_template_kwargs.budget',
      reasoning_on: 'chat_template_kwargs.enable_thinking=true', reasoning_off: 'chat_template_kwargs.enable_thinking=false' } } },
    { kind: 'route', name: 'smart', spec: { targets: [{ provider: 'deepseek', model: 'deepseek-v4-flash' }] } },
    { kind: 'team', name: 'capped', spec: {} }, { kind: 'budget', name: 'capped', spec: { match: { team: 'capped' }, unit: 'usd', limit: 100, window: { every: 'once' }, mode: 'hard' } });
  const post = async (path, body, key = secret) => {
    const r = await fetch(url + path, { method: 'POST', headers: { 'authorization': `Bearer ${key}`, 'anthropic-version': '2023-06-01' }, body: JSON.stringify(body) });
    const text = await r.text();
    assert.equal(r.status, 200, text);
    return { got: text.startsWith('{') ? JSON.parse(text) : eventsOf(text), ignored: r.headers.get('x-quorate-ignored') ?? '', sent: mock.asked.at(-1).body };
  };
  const ask = (client, model, history, { stream = false, more, key, ...settings } = {}) => {
    const [path, body] = client.request({ system: [], tools: [{ name: 'read', schema: { type: 'object' } }], settings }, history, { model, stream, reasoning: true });
    return post(path, { ...body, ...more }, key);
  };
  return { cluster, script, ask };
}

const hello = (client) => client.turn({ role: 'user', parts: [{ text: 'Hello' }] });

// Returns the history after the first response of @model, with the results of its calls.
async function firstTurn({ script, ask }, client, model, wire, stream) {
  script.respond = (streams) => HOSTS[model].respond(wire, streams);
  const { entries, calls } = client.read((await ask(client, model, hello(client), { stream })).got);
  return [...hello(client), ...entries, ...client.turn({ role: 'user', parts: [], results: calls.map((c) => ({ ...c, parts: [{ text: 'ok' }] })) })];
}

test('reasoning, phases and refusals make the round trip', { timeout: 300000 }, async (t) => {
  const w = await hosts(t), { script, ask, cluster } = w;
  const answerAs = (host) => { script.respond = (stream) => host.respond(host.write(randomTurn(SEED)), stream); };

  for (const [model, host] of Object.entries(HOSTS)) {
    await t.test(`${model} gets its turn back`, async () => {
      for (const [name, client] of Object.entries(clients).filter(([api]) => api !== host.api)) {
        for (let round = 0; round < 2 * ROUNDS; round++) {
          const seed = `${SEED} ${model} ${name} ${round}`, wire = host.write(randomTurn(seed));
          const { sent, ignored } = await ask(client, model, await firstTurn(w, client, model, wire, round % 2 === 1));
          assert.deepStrictEqual({ seed, turn: host.returned(sent) }, { seed, turn: wire });
          assert.doesNotMatch(ignored, /reasoning/, seed);
        }
      }
    });
  }

  await t.test('so does a large request, whose signatures are not parsed', async () => {
    const turn = randomTurn(SEED);
    for (const thought of turn.thoughts) thought.signature = Buffer.alloc(90000, thought.signature).toString('base64');
    for (const model of ['openrouter/x-ai/grok-4.3', 'bedrock/us.openai.gpt-5.6-luna']) {
      for (const client of [clients.messages, clients.responses]) {
        const wire = HOSTS[model].write(turn), { sent } = await ask(client, model, await firstTurn(w, client, model, wire, true));
        assert.ok(isDeepStrictEqual(HOSTS[model].returned(sent), wire), model);
      }
    }
  });

  await t.test('another model never gets the signatures, and the client is told', async () => {
    const turn = randomTurn(SEED);
    for (const [from, to] of [
      ['bedrock/us.openai.gpt-5.6-luna', 'bedrock/acme.model-v1'], ['bedrock/us.openai.gpt-5.6-luna', 'bedrock/us.anthropic.claude-sonnet-4-6'],
      ['bedrock/us.openai.gpt-5.6-luna', 'openrouter/x-ai/grok-4.3'], ['bedrock/us.openai.gpt-5.6-luna', 'anthropic/claude-sonnet-4-6'],
      ['openrouter/x-ai/grok-4.3', 'bedrock/acme.model-v1'], ['openrouter/google/gemini-3.1-pro-preview', 'openrouter/anthropic/claude-sonnet-4.6'],
      ['anthropic/claude-sonnet-4-6', 'deepseek/deepseek-v4-flash']]) {
      const history = await firstTurn(w, clients.messages, from, HOSTS[from].write(turn), false);
      answerAs(HOSTS[to]);
      const { sent, ignored } = await ask(clients.messages, to, history);
      assert.ok(turn.thoughts.every(({ signature }) => !JSON.stringify(sent).includes(signature)), `${from} to ${to}`);
      assert.match(ignored, /signed_reasoning/, `${from} to ${to}`);
    }
  });

  await t.test('controls arrive in the fields of the host', async () => {
    const key = (await cluster.key({ team: 'capped' })).secret, nova = 'bedrock/us.amazon.nova-2-lite-v1:0';
    const novaAt = (maxReasoningEffort) => ({ reasoningConfig: { type: 'enabled', maxReasoningEffort } });
    const ON = { thinking: { type: 'enabled' } }, OFF = { thinking: { type: 'disabled' } }, forced = { choice: { name: 'read' } };
    for (const [names, model, settings, fields, report = ''] of [
      ['chat messages responses gemini', 'deepseek/deepseek-v4-flash', { effort: 'none', ...forced }, OFF],
      ['messages responses', 'deepseek/deepseek-v4-flash', { effort: 'max' }, { reasoning_effort: 'max', ...ON }],
      ['chat', 'deepseek/deepseek-v4-flash', { effort: 'max' }, { reasoning_effort: 'max' }],
      ['chat', 'deepseek/deepseek-v4-flash', forced, {}],
      ['chat messages responses gemini', 'smart', forced, OFF, 'thinking'],
      ['chat', 'smart', { effort: 'none', more: OFF }, OFF, 'reasoning_effort'],
      ['chat messages responses gemini', 'alibaba/qwen3.5-plus', { effort: 'none' }, { enable_thinking: false }],
      ['chat responses', 'alibaba/qwen3.5-plus', { effort: 'low', key }, { enable_thinking: true, thinking_budget: 1024 }],
      ['messages gemini', 'alibaba/qwen3.5-plus', { budget: 3000 }, { enable_thinking: true, thinking_budget: 3000 }],
      ['chat', 'alibaba/qwen3.5-plus', { more: { reasoning: { max_tokens: 3000, exclude: true } } }, { enable_thinking: true, thinking_budget: 3000 }, 'reasoning'],
      ['chat', 'alibaba/qwen3.5-plus', { more: { enable_thinking: false } }, { enable_thinking: false }],
      ['messages gemini', 'openrouter/anthropic/claude-sonnet-4.6', { budget: 3000 }, { reasoning: { max_tokens: 3000 } }],
      ['messages responses', 'xai/grok-4', { effort: 'high' }, {}, 'reasoning_effort'],
      ['messages responses', 'xai/grok-4.3', { effort: 'none' }, { reasoning_effort: 'none' }],
      ['chat messages', 'lab/thinker', { effort: 'none' }, { chat_template_kwargs: { enable_thinking: false } }],
      ['messages', 'lab/thinker', { budget: 3000 }, { chat_template_kwargs: { enable_thinking: true, budget: 3000 } }],
      ['chat', 'lab/thinker', { effort: 'low', more: { chat_template_kwargs: { a: 1 } } }, { chat_template_kwargs: { a: 1, enable_thinking: true, budget: 1024 } }],
      ['chat messages responses', 'bedrock/openai.gpt-oss-120b-1:0', { effort: 'high', limit: 999 }, { reasoning_effort: 'high' }],
      ['chat', 'bedrock/openai.gpt-oss-120b-1:0', { effort: 'none' }, { reasoning_effort: 'low' }, 'reasoning_effort'],
      ['chat messages gemini', 'bedrock/us.openai.gpt-5.6-luna', { effort: 'none' }, { reasoning: { effort: 'none' } }],
      ['chat', 'bedrock/us.openai.gpt-5.6-luna', { effort: 'xhigh', key }, { reasoning: { effort: 'xhigh' } }],
      ['chat', 'bedrock/qwen.qwen3-32b-v1:0', { effort: 'high', key }, { reasoning_config: 'high' }],
      ['chat responses', nova, { effort: 'high' }, novaAt('high')],
      ['chat messages', nova, { effort: 'high', limit: 999 }, novaAt('medium'), 'reasoning_effort'],
      ['chat', nova, { effort: 'high', key }, novaAt('medium'), 'reasoning_effort'],
    ]) {
      answerAs(model.startsWith('bedrock') ? converse : plainContent);
      for (const name of names.split(' ')) {
        const { sent, ignored } = await ask(clients[name], model, hello(clients[name]), settings), what = `${name} to ${model}: ${JSON.stringify(fields)}`;
        const controls = sent.additionalModelRequestFields ?? Object.fromEntries(Object.entries(sent).filter(([k]) => /reason|think|template/.test(k)));
        assert.deepStrictEqual({ what, controls, output: sent.outputConfig }, { what, controls: fields, output: undefined });
        assert.ok(report ? ignored.split(', ').includes(report) : !/reasoning|thinking/.test(ignored), `${what} reports ${ignored}`);
        assert.ok(!settings.key || (sent.inferenceConfig?.maxTokens ?? sent.max_tokens ?? sent.max_completion_tokens) > 0, `${what} has no limit`);
      }
    }
  });

  await t.test('a profile cannot name a field that the gateway writes', async () => {
    for (const profile of [{ budget_field: 'max_tokens' }, { reasoning_on: 'n=8' }, { reasoning_off: 'thinking' }, { effort_field: 'a..b' }]) {
      await assert.rejects(cluster.apply({ kind: 'model', name: 'lab/wrong', spec: { profile } }), new RegExp(Object.keys(profile)[0]));
    }
  });

  await t.test('commentary stays out of structured output', async () => {
    const said = (text, phase) => ({ type: 'message', role: 'assistant', phase, content: [{ type: 'output_text', text }] });
    const format = { type: 'object', properties: {}, required: [], additionalProperties: false };
    script.respond = (stream) => responses().respond([said('I will look.', 'commentary'), said('{}', 'final_answer')], stream);
    for (const client of [clients.chat, clients.messages, clients.gemini]) {
      for (const stream of [false, true]) {
        const { got } = await ask(client, 'openai/gpt-5.3-codex', hello(client), { stream, format });
        assert.equal(client.read(structuredClone(got)).text, '{}');
        assert.match(JSON.stringify(got), /I will look/);
        const { entries, text } = client.read((await ask(client, 'openai/gpt-5.3-codex', hello(client), { stream })).got);
        assert.equal(text, 'I will look.{}');
        assert.equal((await ask(client, 'openai/gpt-5.3-codex', [...hello(client), ...entries, ...hello(client)])).sent.input[1].phase, 'final_answer');
      }
    }
  });

  await t.test('refusals, null arguments and citations keep their meaning', async () => {
    const respondWith = (...deltas) => {
      script.respond = () => `${[...deltas.map((delta) => ({ delta })), { delta: {}, finish_reason: 'stop' }].map((c) => event({ choices: [c] })).join('')}data: [DONE]\n\n`;
    };
    const stream = async (client, model = 'lab/m') => (await ask(client, model, hello(client), { stream: true })).got;
    respondWith({ refusal: 'No.' });
    assert.equal((await stream(clients.messages)).at(-2).delta.stop_reason, 'refusal');
    assert.equal((await stream(clients.gemini)).at(-1).candidates[0].finishReason, 'SAFETY');
    assert.deepEqual((await stream(clients.responses)).at(-1).response.output[0].content, [{ type: 'refusal', refusal: 'No.' }]);

    for (const [pieces, args] of [[['null'], {}], [['nu', 'll'], {}], [['{"a":', 'null', '}'], { a: null }]]) {
      respondWith({ tool_calls: [{ index: 0, id: 'c', function: { name: 'read' } }] }, ...pieces.map((piece) => ({ tool_calls: [{ index: 0, function: { arguments: piece } }] })));
      for (const client of [clients.messages, clients.responses, clients.gemini]) assert.deepEqual(client.read(await stream(client)).calls[0].args, args);
    }

    const urls = ['https://example.org/a', 'https://example.org/b'];
    script.respond = () => [{ type: 'response.output_text.delta', delta: 'Tides' },
      ...urls.map((url) => ({ type: 'response.output_text.annotation.added', annotation: { type: 'url_citation', url } })),
      { type: 'response.completed', response: { status: 'completed' } }].map(event).join('');
    const lists = (await stream(clients.chat, 'openai/gpt-5.3-codex')).map((e) => e.choices[0]?.delta.annotations).filter(Boolean);
    assert.deepEqual(lists.map((list) => list.map((a) => a.url_citation.url)), [urls]);

    // OpenRouter streams its sources before the text.
    respondWith(...urls.map((url) => ({ annotations: [{ type: 'url_citation', url_citation: { url } }] })), { content: 'Tides' });
    for (const client of [clients.messages, clients.responses, clients.gemini]) assert.match(JSON.stringify(await stream(client)), /org\/a.*org\/b/);
  });
});
