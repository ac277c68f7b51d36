// Runs Google's Interactions API with its official SDKs, in front of strict mocks of every provider API.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import test from 'node:test';
import { promisify } from 'node:util';
import { GoogleGenAI } from '@google/genai';
import { provider, world } from '../lib/provider.mjs';
import { python } from '../lib/python.mjs';
import { strictVendors } from '../lib/strict/vendors.mjs';

const CLAUDE = 'anthropic/claude-sonnet-4-6', GEMINI = 'gemini/gemini-3.5-flash';
const SIGNING = [CLAUDE, GEMINI, 'openai/gpt-5.4', 'bedrock/us.anthropic.claude-sonnet-4-5-20250929-v1:0'];
const MODELS = [...SIGNING, 'openai-chat/gpt-4.1'];
const PNG = 'iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==';
const weather = { type: 'function', name: 'weather', parameters: { type: 'object', properties: { city: { type: 'string' } } } };
const say = (text) => ({ type: 'user_input', content: [{ type: 'text', text }] });
const textOf = (steps) => steps.flatMap((step) => step.content ?? []).map((part) => part.text ?? '').join('');
const forecast = (prompt) => (prompt.calls.length > 0 ? { text: `It is ${prompt.calls[0].result}.`, calls: [] } : { text: '', calls: [{ name: 'weather', args: { city: 'Köln' } }] });

// Builds an interaction from its events, as Google's guide to streaming describes.
async function collect(stream) {
  const steps = [], types = [];
  let interaction, json = '';
  for await (const event of stream) {
    const { delta } = event, step = steps[event.index];
    types.push(event.event_type);
    interaction = event.interaction ?? interaction;
    if (event.step) assert.equal(steps.push(event.step) - 1, event.index);
    if (delta?.type === 'text' || delta?.type === 'image') (step.content ??= []).push(delta);
    if (delta?.type === 'thought_summary') (step.summary ??= []).push(delta.content);
    if (delta?.type === 'thought_signature') step.signature = delta.signature;
    if (delta?.type === 'text_annotation_delta') step.annotations = delta.annotations;
    if (delta?.type === 'arguments_delta') json += delta.arguments;
    if (event.event_type === 'step.stop' && json) [step.arguments, json] = [JSON.parse(json), ''];
  }
  assert.match(types.join(' '), /^interaction.created( step.start( step.delta)* step.stop)+ interaction.completed$/);
  return { ...interaction, steps };
}

test('the Interactions API', { timeout: 300000 }, async (t) => {
  const vendors = await strictVendors(t), usageMetadata = { promptTokenCount: 10, candidatesTokenCount: 5, thoughtsTokenCount: 3, totalTokenCount: 18 };
  let candidate, ending = '';
  const google = await provider(t, {
    ':generateContent': () => ({ candidates: [candidate], usageMetadata }),
    ':streamGenerateContent': () => `data: ${JSON.stringify({ candidates: [candidate], usageMetadata })}\n\n${ending}`,
  });
  const { cluster, url, secret } = await world(t, { ...vendors.providers, google: { dialect: 'gemini', prices: 'gemini', base_url: `${google.url}/v1beta` },
    usual: { behaves_as: 'gemini', api_key: { value: 'key' }, base_url: `${google.url}/v1beta/openai` } }, { nodes: 3 });
  await cluster.apply(...['b', 'poor', 'paying', 'guarded'].map((name) => ({ kind: 'team', name, spec: {} })),
    ...Object.entries({ poor: 0.000001, paying: 100 }).map(([name, limit]) => ({ kind: 'budget', name, spec: { match: { team: name }, unit: 'usd', limit, window: { every: 'once' } } })),
    { kind: 'guardrail', name: 'mail', spec: { match: { team: 'guarded' }, checks: [{ type: 'pii', action: 'redact', restore: true }] } },
    { kind: 'route', name: 'failing', spec: { targets: [{ provider: 'anthropic', model: 'claude-sonnet-4-6' }], fallbacks: [{ provider: 'gemini', model: 'gemini-3.5-flash' }] } },
    { kind: 'route', name: 'cached', spec: { targets: [{ provider: 'anthropic', model: 'claude-sonnet-4-6' }], cache: { ttl: '1h' } } });
  const keys = { a: secret };
  for (const team of ['b', 'poor', 'paying', 'guarded']) keys[team] = (await cluster.key({ team })).secret;
  const client = (team = 'a', node = 0) => new GoogleGenAI({ apiKey: keys[team], httpOptions: { baseUrl: cluster.gatewayUrl(cluster.nodes[node]) } }).interactions;
  const post = (body, team = 'a') => fetch(`${url}/v1beta/interactions`, { method: 'POST', headers: { 'x-goog-api-key': keys[team] }, body: JSON.stringify(body) });
  const create = async (body, ...who) => (body.stream ? collect(await client(...who).create(body)) : client(...who).create(body));
  const last = () => vendors.log.at(-1);
  for (const node of [0, 1, 2]) await cluster.until('the keys are known', () => create({ model: CLAUDE, input: 'Hi' }, 'guarded', node));

  for (const model of MODELS) {
    await t.test(`${model} uses a tool, and gets its signed thoughts back`, async () => {
      vendors.play = forecast;
      for (const [stream, store] of [[false, false], [false, true], [true, false], [true, true]]) {
        const settings = { model, stream, store, tools: [weather], system_instruction: 'Be brief.', generation_config: { thinking_level: 'low', max_output_tokens: 4000 } };
        const first = await create({ ...settings, input: 'Rain?' }), call = first.steps.find((step) => step.type === 'function_call');
        assert.deepEqual([first.status, call.name, call.arguments], ['requires_action', 'weather', { city: 'Köln' }]);
        const result = { type: 'function_result', call_id: call.id, name: call.name, result: 'dry' };
        const second = await create({ ...settings, ...(store ? { previous_interaction_id: first.id, input: [result] } : { input: [say('Rain?'), ...first.steps, result] }) }, 'a', 1);
        assert.deepEqual([second.status, textOf(second.steps)], ['completed', 'It is dry.']);
        assert.equal(last().prompt.signed > 0, SIGNING.includes(model), JSON.stringify(last().body));
        assert.ok(!last().body.store, 'only the gateway stores the conversation');
        assert.ok(second.usage.total_input_tokens > 0);
      }
    });
  }

  await t.test("Google's Python SDK does the same", { skip: !process.env.WITH_PYTHON && 'it runs in the step google-sdks' }, async () => {
    vendors.play = forecast;
    const { stdout } = await promisify(execFile)(python('clients'), [`${import.meta.dirname}/../lib/interactions.py`, url, secret, ...MODELS]);
    assert.deepEqual(JSON.parse(stdout), Object.fromEntries(MODELS.map((model) => [model, Array(4).fill('It is dry.')])));
  });

  await t.test('a stored interaction can be read and deleted on any node, by its team only', async () => {
    vendors.play = () => ({ text: 'Hello.', calls: [] });
    const made = await create({ model: CLAUDE, input: 'Hi', labels: { app: 'one' } }), fields = (x) => [x.id, x.status, x.model, x.steps, x.usage.total_tokens, x.labels, x.output_text];
    for (const node of [0, 1, 2]) assert.deepEqual(fields(await client('a', node).get(made.id)), fields(made));
    await assert.rejects(client('b').get(made.id), { status: 404 });
    await assert.rejects(client('b').delete(made.id), { status: 404 });
    await assert.rejects(client().get(made.id, { include_input: true }), /include_input/);
    await client('a', 1).delete(made.id);
    for (const node of [0, 1, 2]) await cluster.until('it is gone', () => client('a', node).get(made.id).then(() => false, (e) => e.status === 404));
    await assert.rejects(create({ model: CLAUDE, input: 'More', previous_interaction_id: made.id }), /was not found/);
    await assert.rejects(client().get((await create({ model: CLAUDE, input: 'Hi', store: false })).id), { status: 404 });
    assert.equal((await client().get((await create({ model: CLAUDE, input: 'Hi', stream: true })).id)).output_text, 'Hello.');
  });

  await t.test('budgets, records, guardrails, the cache and failover apply', async () => {
    const before = vendors.log.length, refused = await post({ model: CLAUDE, input: 'Hi' }, 'poor');
    assert.deepEqual([refused.ok, /^budget_/.test((await refused.json()).error.code), vendors.log.length], [false, true, before]);
    const paid = await post({ model: CLAUDE, input: 'Hi' }, 'paying');
    const record = await cluster.until('the request has a record', async () => (await cluster.admin('POST', 'query', { from: 'requests', filter: 'team=paying' })).items[0]);
    assert.ok(Number(record.cost_usd) > 0 && Number(record.cost_usd) === Number(paid.headers.get('x-quorate-cost-usd')));
    assert.match((await (await post({ model: GEMINI, input: 'News?', tools: [{ type: 'google_search' }] }, 'paying')).json()).error.message, /set allowance on the budget/);
    vendors.play = (prompt) => ({ text: prompt.texts.at(-1)?.text ?? 'An image.', calls: [] });
    for (const stream of [false, true]) {
      assert.equal(textOf((await create({ model: CLAUDE, input: 'Write to ann@example.org', stream }, 'guarded')).steps), 'Write to ann@example.org');
      assert.doesNotMatch(JSON.stringify(last().body), /ann@/);
      const ask = () => create({ model: 'cached', input: 'Again', stream, generation_config: { temperature: 0 } }), first = await ask(), calls = vendors.log.length;
      assert.deepEqual([textOf((await ask()).steps), textOf(first.steps), vendors.log.length], ['Again', 'Again', calls]);
    }
    const video = await post({ model: 'failing', input: [{ type: 'video', mime_type: 'video/mp4', data: 'AAAA' }, { type: 'text', text: 'What is it?' }] });
    assert.deepEqual([video.status, video.headers.get('x-quorate-provider')], [200, 'gemini']);
    assert.deepEqual(last().body.contents[0].parts[0], { inlineData: { mimeType: 'video/mp4', data: 'AAAA' } });
  });

  await t.test('settings and media reach Gemini, and its images and citations come back', async () => {
    const model = 'google/gemini-3-pro-image-preview', schema = { type: 'object', properties: { a: { type: 'string' } } }, sent = () => google.asked.at(-1).body;
    candidate = { content: { parts: [{ text: 'Schön. Yes.' }, { inlineData: { mimeType: 'image/png', data: PNG } }] }, finishReason: 'STOP' };
    for (const stream of [false, true]) {
      const drawn = await create({ model, stream, input: 'A boat', response_format: [{ type: 'text' }, { type: 'image', aspect_ratio: '16:9' }] });
      assert.deepEqual([sent().generationConfig.responseModalities, sent().generationConfig.imageConfig], [['TEXT', 'IMAGE'], { aspectRatio: '16:9' }]);
      assert.deepEqual(drawn.steps.at(-1).content, [{ type: 'image', mime_type: 'image/png', data: PNG }]);
      assert.deepEqual(['input_', 'output_', 'thought_', ''].map((kind) => drawn.usage[`total_${kind}tokens`]), [10, 5, 3, 18]);
      await create({ model, input: [say('A boat'), ...drawn.steps, say('Larger')] });
      assert.equal(sent().contents[1].parts.at(-1).inlineData.data, PNG);
    }
    candidate = { content: { parts: [{ text: 'Schön. Yes.' }] }, finishReason: 'MAX_TOKENS', groundingMetadata: { groundingChunks: [{ web: { uri: 'https://example.org/', title: 'Example' } }],
      groundingSupports: [{ segment: { startIndex: 8, endIndex: 12, text: 'Yes.' }, groundingChunkIndices: [0] }] } };
    const cited = await create({ model: 'google/gemini-3.5-flash', tools: [{ type: 'google_search' }], response_format: { type: 'text', mime_type: 'application/json', schema },
      input: [{ type: 'video', uri: 'https://example.org/watch' }, { type: 'audio', mime_type: 'audio/flac', data: 'AAAA' }, { type: 'image', data: PNG }],
      safety_settings: [{ type: 'harassment', threshold: 'block_only_high' }], generation_config: { seed: 7, stop_sequences: ['END'], thinking_summaries: 'auto' } });
    const { generationConfig: config, safetySettings, tools, contents } = sent();
    assert.deepEqual([config.seed, config.stopSequences, config.responseJsonSchema, config.thinkingConfig.includeThoughts, tools], [7, ['END'], schema, true, [{ googleSearch: {} }]]);
    assert.deepEqual(safetySettings, [{ category: 'HARM_CATEGORY_HARASSMENT', threshold: 'BLOCK_ONLY_HIGH' }]);
    assert.deepEqual(contents[0].parts.map((part) => (part.fileData ?? part.inlineData).mimeType), ['video/mp4', 'audio/flac', 'image/png']);
    assert.equal(cited.status, 'incomplete');
    assert.deepEqual(cited.steps[0].content[0].annotations, [{ type: 'url_citation', url: 'https://example.org/', title: 'Example', start_index: 8, end_index: 12 }]);
  });

  await t.test("a provider at Google's OpenAI-compatible URL is called at the Gemini API, which has the search", async () => {
    candidate = { content: { parts: [{ text: 'Found.' }] }, finishReason: 'STOP' };
    for (const stream of [false, true]) {
      const found = await create({ model: 'usual/gemini-3.5-flash', stream, input: 'News?', tools: [{ type: 'google_search' }] });
      assert.deepEqual([textOf(found.steps), google.asked.at(-1).body.tools], ['Found.', [{ googleSearch: {} }]]);
    }
  });

  await t.test('a stream that fails ends with an error, and never looks complete', async () => {
    candidate = { content: { parts: [{ text: 'Half' }] } };
    for (ending of ['', 'data: {"error":{"code":500,"message":"It broke.","status":"INTERNAL"}}\n\n']) {
      let text = '';
      await assert.rejects(async () => { for await (const bytes of (await post({ model: 'google/gemini-3.5-flash', input: 'Hi', stream: true })).body) text += Buffer.from(bytes); });
      assert.equal(text.match(/"event_type":"error","error":\{"code":"\w+","message":"/g).length, 1);
      assert.doesNotMatch(text, /interaction.completed|DONE/);
    }
  });

  await t.test('what cannot be served is refused with the cause, and what is dropped is reported', async () => {
    const before = vendors.log.length;
    for (const [param, body] of Object.entries({
      agent: { model: undefined, agent: 'deep-research' }, background: { background: true }, cached_content: { cached_content: 'cachedContents/a' },
      'tools[0]': { tools: [{ type: 'code_execution' }] }, 'input[1]': { input: [say('Hi'), { type: 'url_context_call' }] }, input: { input: [] },
      response_format: { response_format: { type: 'audio' } }, modalities: { response_modalities: ['image'] }, previous_interaction_id: { previous_interaction_id: 'v1_abc' },
      safety_settings: { safety_settings: [{ type: 'harassment', threshold: 'block_only_high' }] }, model: { model: undefined },
    })) {
      const response = await post({ model: CLAUDE, input: 'Hi', ...body }), { error } = await response.json();
      assert.deepEqual([response.status, typeof error.code, error.param], [400, 'string', param], error.message);
    }
    assert.equal(vendors.log.length, before);
    const response = await post({ model: CLAUDE, input: { type: 'image', data: PNG, resolution: 'low' }, novel: 1, generation_config: { seed: 1 } });
    assert.deepEqual(response.headers.get('x-quorate-ignored').split(', ').sort(), ['input.resolution', 'novel', 'seed']);
  });

  await t.test('large requests and responses are converted too', async () => {
    const text = 'A long "text", ü. '.repeat(10000);
    for (const stream of [false, true]) assert.ok(textOf((await create({ model: CLAUDE, input: text, stream })).steps) === text);
  });
});
