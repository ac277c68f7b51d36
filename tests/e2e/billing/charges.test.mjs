// Tests that a charge follows the model, the tier and the units that a vendor bills, and that an unknown cost is not shown as 0.
import assert from 'node:assert';
import http from 'node:http';
import test from 'node:test';
import { world } from '../lib/provider.mjs';
import { png, wav } from '../lib/vendors/media.mjs';

const json = (body, headers) => ({ headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(body) });
const events = (list) => ({
  headers: { 'content-type': 'text/event-stream' },
  body: list.map((e) => `${e.type ? `event: ${e.type}\n` : ''}data: ${typeof e === 'string' ? e : JSON.stringify(e)}\n\n`).join(''),
});
const TOKENS = { prompt_tokens: 1000, completion_tokens: 100, total_tokens: 1100 };
const chat = (model, more) => json({ model, choices: [{ index: 0, message: { role: 'assistant', content: 'Hi' }, finish_reason: 'stop' }], usage: TOKENS, ...more });
const chatStream = (model) => events([{ model: '', choices: [] }, { model, choices: [{ index: 0, delta: { content: 'Hi' }, finish_reason: 'stop' }] },
  { model, choices: [], usage: TOKENS }, '[DONE]']);
const form = (fields) => Object.entries(fields).reduce((data, [name, value]) => {
  data.append(name, Buffer.isBuffer(value) ? new Blob([value]) : value);
  return data;
}, new FormData());
const near = (actual, expected) => assert.ok(Math.abs(actual - expected) <= 2e-4 * expected, `${actual} is not ${expected}`);

test('the charge is what the vendor bills', async (t) => {
  let answer;
  const server = http.createServer((q, r) => q.resume().on('end', () => r.writeHead(200, answer.headers).end(answer.body)));
  await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
  t.after(() => { server.close(); server.closeAllConnections(); });
  const base = `http://127.0.0.1:${server.address().port}`;
  const account = (vendor, dialect = 'openai', path = dialect === 'openai' ? '/v1' : '') => [vendor, { dialect, base_url: base + path, behaves_as: vendor, api_key: { value: 'k' } }];
  const { cluster, url, secret } = await world(t, Object.fromEntries([...['openai', 'azure', 'perplexity', 'alibaba', 'groq', 'xai'].map((vendor) => account(vendor)),
    account('gemini', 'gemini'), account('vertex', 'gemini', '/v1/projects/p/locations/global/publishers/google'),
    account('bedrock', 'bedrock'), account('anthropic', 'anthropic')]));
  const own = { input_usd_per_mtok: 1, output_usd_per_mtok: 10 };
  await cluster.apply({ kind: 'team', name: 'hard', spec: {} }, { kind: 'team', name: 'poor', spec: {} },
    { kind: 'budget', name: 'hard', spec: { match: { team: 'hard' }, unit: 'usd', limit: 100, window: { every: 'day' } } },
    { kind: 'budget', name: 'poor', spec: { match: { team: 'poor' }, unit: 'usd', limit: 0.005, window: { every: 'day' } } },
    ...['azure/mine', 'azure/gpt-4.1', 'anthropic/claude-haiku-4-5'].map((name) => ({ kind: 'model', name, spec: own })));
  const [hard, poor] = [(await cluster.key({ team: 'hard' })).secret, (await cluster.key({ team: 'poor' })).secret];
  await cluster.until('the keys are known', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers: { authorization: `Bearer ${poor}` } })).ok);

  // Returns the response, and its cost from the header or the trailer.
  async function send(path, body, reply, key = secret, headers = {}) {
    answer = reply;
    const encoded = body instanceof FormData ? new Response(body) : Response.json(body), bytes = Buffer.from(await encoded.arrayBuffer());
    const r = await new Promise((ok, fail) => {
      http.request(`${url}/v1/${path}`, { method: 'POST', headers: { authorization: `Bearer ${key}`, 'content-type': encoded.headers.get('content-type'), ...headers } }, ok)
        .on('error', fail).end(bytes);
    });
    const text = Buffer.concat(await r.toArray()).toString();
    return { status: r.statusCode, text, headers: { ...r.headers, ...r.trailers } };
  }
  async function cost(...args) {
    const r = await send(...args);
    assert.equal(r.status, 200, r.text);
    return Number(r.headers['x-quorate-cost-usd']);
  }
  const asking = (model, more) => ({ model, messages: [{ role: 'user', content: 'Hi' }], ...more });
  const ask = (model, reply, more) => cost('chat/completions', asking(model, more), reply);

  await t.test('a router costs its fee and the model that responded', async () => {
    near(await ask('azure/model-router', chat('gpt-4o-2024-08-06')), 0.0035 + 0.00014);
    near(await ask('azure/model-router', chatStream('gpt-4o-2024-08-06'), { stream: true }), 0.0035 + 0.00014);
    assert.ok(await ask('azure/model-router', chat('unlisted')) > 0.0035, 'an unknown model costs as much as the dearest');
  });

  await t.test('a deployment costs what it runs, unless the operator has priced it', async () => {
    near(await ask('azure/production', chat('gpt-4o-2024-08-06')), 0.0035);
    near(await ask('azure/gpt-4o', chat('gpt-4o-2024-05-13')), 0.0065);
    near(await ask('azure/mine', chat('gpt-4o-2024-05-13')), 0.002);
    near(await ask('azure/gpt-4.1', chat('gpt-4.1-2025-04-14')), 0.002);
    near(await ask('azure/production', chat('gpt-4.1-2025-04-14')), 0.002);
  });

  await t.test('every dialect names its model', async () => {
    const tokens = { input_tokens: 1000, output_tokens: 100 };
    const response = { object: 'response', model: 'gpt-4o-2024-08-06', status: 'completed', output: [], usage: tokens };
    near(await cost('responses', { model: 'openai/alias', input: 'Hi' }, json(response)), 0.0035);
    near(await cost('responses', { model: 'openai/alias', input: 'Hi', stream: true }, events([{ type: 'response.completed', response }])), 0.0035);
    const gemini = json({ modelVersion: 'gemini-2.5-flash-lite', candidates: [{ content: { parts: [{ text: 'Hi' }] }, finishReason: 'STOP' }],
      usageMetadata: { promptTokenCount: 1000, candidatesTokenCount: 100 } });
    near(await ask('gemini/alias', gemini), await ask('gemini/gemini-2.5-flash-lite', gemini));
    const message = { type: 'message', role: 'assistant', model: 'claude-sonnet-4-5-20250929', content: [], usage: tokens };
    near(await cost('messages', asking('anthropic/alias', { max_tokens: 100, stream: true }),
      events([{ type: 'message_start', message }, { type: 'message_delta', delta: { stop_reason: 'end_turn' }, usage: tokens }, { type: 'message_stop' }])), 0.0045);
    const dated = 'claude-haiku-4-5-20251001';
    near(await cost('messages', asking('anthropic/claude-haiku-4-5', { max_tokens: 100 }),
      json({ ...message, model: dated, usage: { ...tokens, iterations: [{ ...tokens, model: dated }] } })), 0.002);
    const converse = (more) => json({ output: { message: { role: 'assistant', content: [{ text: 'Hi' }] } }, stopReason: 'end_turn', usage: { inputTokens: 1000, outputTokens: 100 }, ...more });
    const direct = await ask('bedrock/us.amazon.nova-pro-v1:0', converse());
    const invokedModelId = 'arn:aws:bedrock:us-east-1:123456789012:inference-profile/us.amazon.nova-pro-v1:0';
    near(await ask('bedrock/my-prompt-router', converse({ trace: { promptRouter: { invokedModelId } } })), direct);
    near(await ask('bedrock/us.amazon.nova-pro-v1:0', converse({ serviceTier: { type: 'flex' } })), direct / 2);
  });

  await t.test('the tier that responded counts, or else the one that was asked for', async () => {
    const tier = (asked, told) => ask('azure/gpt-5', chat('gpt-5', { service_tier: told }), { service_tier: asked });
    const standard = await tier('default', 'default');
    near(await tier('priority', 'default'), standard);
    near(await tier('auto', 'priority'), 2 * standard);
    near(await tier('priority', undefined), 2 * standard);
  });

  await t.test('research, explicit caches and thinking modes have their own prices', async () => {
    const usage = { ...TOKENS, citation_tokens: 7000, reasoning_tokens: 70000, num_search_queries: 20 };
    near(await ask('perplexity/sonar-deep-research', chat('m', { usage })), 0.002 + 0.0008 + 0.014 + 0.21 + 0.1);
    near(await ask('perplexity/sonar-deep-research', chat('m', { usage: { ...usage, cost: { total_cost: 0.5 } } })), 0.5);
    near(await ask('perplexity/sonar', chat('m'), { web_search_options: {} }), await ask('perplexity/sonar', chat('m')));
    const hit = (more) => ask('alibaba/qwen3-coder-plus', chat('m', { usage: { ...TOKENS, prompt_tokens_details: { cached_tokens: 1000, ...more } } }));
    near(await hit(), 0.0007);
    near(await hit({ cache_type: 'ephemeral' }), 0.0006);
    near(await ask('alibaba/qwen-plus', chat('m', { usage: { ...TOKENS, completion_tokens_details: { reasoning_tokens: 10 } } })), 0.0004 + 100 * 4e-6);
  });

  await t.test('Google reports embeddings and Maps queries outside its usage', async () => {
    const embed = (...counts) => cost('embeddings', { model: 'vertex/text-embedding-005', input: counts.map(String) },
      json({ predictions: counts.map((token_count) => ({ embeddings: { values: [0.5], statistics: { token_count, truncated: false } } })) }));
    near(await embed(100, 12), 112 * await embed(1));
    const grounded = (groundingMetadata) => ask('vertex/gemini-2.5-pro', json({ usageMetadata: { promptTokenCount: 1000 },
      candidates: [{ content: { parts: [{ text: 'Hi' }] }, finishReason: 'STOP', groundingMetadata }] }));
    near(await grounded({ groundingChunks: [{ maps: { title: 'Cafe' } }], webSearchQueries: ['cafes'] }) - await grounded(), 0.025);
  });

  await t.test('the cost survives a translation from the Responses API', async () => {
    const response = { object: 'response', status: 'completed', output: [], usage: { input_tokens: 1000, output_tokens: 100 } };
    for (const stream of [false, true]) {
      const r = await send('chat/completions', asking('openai/gpt-5-pro', { stream }), stream ? events([{ type: 'response.completed', response }]) : json(response),
        secret, { 'x-quorate-include-cost': '1' });
      assert.match(r.text, /"cost":0.027\b/);
    }
  });

  await t.test('speech is charged by characters, tokens or duration', async () => {
    const audio = (body) => ({ headers: { 'content-type': 'audio/wav' }, body });
    const speak = (model, input, reply, key = hard) => cost('audio/speech', { model, input, voice: 'alloy' }, reply, key);
    near(await speak('openai/tts-1', 'Grüße 😀', audio(wav(1))), 7 * 15e-6);
    near(await speak('openai/gpt-4o-mini-tts', 'Hi', events([{ type: 'speech.audio.done', usage: { input_tokens: 10, output_tokens: 1000, total_tokens: 1010 } }])), 0.012006);
    const minute = await speak('openai/gpt-4o-mini-tts', 'Hi', audio(wav(60)));
    assert.ok(minute >= 0.015 && minute < 0.01515, String(minute));
    assert.equal((await send('audio/speech', { model: 'openai/tts-1', input: 'x'.repeat(334) }, audio(wav(1)), poor)).status, 429);
  });

  await t.test('a transcription is charged by duration or tokens', async () => {
    const listen = (model, seconds, reply, key = hard) => ['audio/transcriptions', form({ model, file: wav(seconds) }), reply, key];
    near(await cost(...listen('openai/whisper-1', 30, json({ text: 'Hi', usage: { type: 'duration', seconds: 29 } }))), 0.0029);
    near(await cost(...listen('openai/whisper-1', 30, json({ task: 'transcribe', duration: 28.0, text: 'Hi' }))), 0.0028);
    near(await cost(...listen('openai/whisper-1', 30, { headers: { 'content-type': 'text/plain' }, body: '"duration":1,' })), 0.003);
    near(await cost(...listen('groq/whisper-large-v3', 2, json({ text: 'Hi' }))), 10 * 3.083e-5);
    near(await cost(...listen('openai/gpt-4o-transcribe', 30, json({ text: 'Hi', usage: { input_tokens: 300, output_tokens: 100, total_tokens: 400 } }))), 0.0028);
    assert.equal((await send(...listen('openai/whisper-1', 51, json({ text: 'Hi' }), poor))).status, 429);
    const remote = await send('audio/transcriptions', form({ model: 'groq/whisper-large-v3', url: `${base}/a.wav` }), json({ text: 'Hi' }), hard);
    assert.match(remote.text, /not uploaded as a file/);
  });

  await t.test('images are charged by tokens or by number', async () => {
    const usage = { input_tokens: 1010, output_tokens: 1000, input_tokens_details: { text_tokens: 10, image_tokens: 1000 } };
    near(await cost('images/edits', form({ model: 'openai/gpt-image-1.5', prompt: 'a hat', image: png(64, 64) }), json({ data: [], usage }), hard), 0.04005);
    const draw = (model, reply, key) => ['images/generations', { model, prompt: 'a cat', n: 3 }, json({ data: [{}, {}, {}], ...reply }), key];
    near(await cost(...draw('alibaba/qwen-image-3.0', {}, hard)), 0.09);
    near(await cost(...draw('xai/grok-imagine-image', { usage: { cost_in_usd_ticks: 500000000 } })), 0.05);
    assert.equal((await send(...draw('alibaba/qwen-image-3.0', {}, poor))).status, 429);
  });

  await t.test('an unknown cost is not shown as 0', async () => {
    for (const [model, stream] of [['azure/unlisted', false], ['azure/unlisted', true], ['azure/tts-1', false]]) {
      const r = await send('chat/completions', asking(model, { stream }), stream ? chatStream('m') : chat('m'), secret, { 'x-quorate-include-cost': '1' });
      assert.deepEqual([r.status, r.headers['x-quorate-cost-usd'], r.headers['x-quorate-unpriced']], [200, undefined, 'true']);
      assert.doesNotMatch(r.text, /"cost"/);
    }
    await cluster.until('the records say so', async () => (await cluster.admin('GET', 'requests?limit=100')).items.filter((r) => r.unpriced).length === 3);
    assert.equal((await cluster.ctl('query', 'requests', 'unpriced=true')).out.match(/unknown/g)?.length, 3);
    const [whisper] = (await cluster.admin('GET', 'prices?model=openai/whisper-1')).items;
    assert.deepEqual([whisper.input_usd_per_mtok, whisper.usd_per_unit, whisper.unit], [undefined, '0.0001', 'second']);
  });
});
