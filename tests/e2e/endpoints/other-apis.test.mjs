// Tests Gemini's image models and Bedrock's embeddings from other vendors' SDKs, and the paths that the gateway knows but does not serve.
import assert from 'node:assert/strict';
import test from 'node:test';
import { GoogleGenAI } from '@google/genai';
import OpenAI, { toFile } from 'openai';
import { provider, world } from '../lib/provider.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const PNG = 'iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==';
const picture = { inlineData: { mimeType: 'image/png', data: PNG } };
const hardBudget = { kind: 'budget', name: 'a', spec: { match: { team: 'a' }, unit: 'usd', limit: 100, window: { every: 'once' } } };
const costOf = (response) => Number(response.headers.get('x-quorate-cost-usd'));

test("Gemini's image models from OpenAI's SDK", { timeout: 120000 }, async (t) => {
  const drawn = { content: { parts: [{ thought: true, inlineData: { mimeType: 'image/png', data: 'ZHJhZnQ=' } }, { text: 'Here.' }, picture] }, finishReason: 'STOP' };
  let candidate = drawn;
  const answer = () => ({ candidates: [candidate], usageMetadata: { promptTokenCount: 10, candidatesTokenCount: 1120, totalTokenCount: 1130,
    candidatesTokensDetails: [{ modality: 'IMAGE', tokenCount: 1120 }] } });
  const vendor = await provider(t, { ':generateContent': answer, ':streamGenerateContent': () => `data: ${JSON.stringify(answer())}\n\n`,
    '/images/generations': () => ({ created: 1, data: [{ b64_json: 'b3RoZXI=' }] }) });
  const { cluster, url, secret } = await world(t, { g: { dialect: 'gemini', prices: 'gemini', base_url: `${vendor.url}/v1beta` },
    o: { dialect: 'openai', prices: 'openai', base_url: `${vendor.url}/v1` }, c: { dialect: 'anthropic', prices: 'anthropic', base_url: vendor.url } });
  await cluster.apply(hardBudget, { kind: 'route', name: 'draw', spec: { targets: [{ provider: 'g', model: 'gemini-3-pro-image-preview' }], fallbacks: [{ provider: 'o', model: 'gpt-image-1' }] } });
  const openai = new OpenAI({ apiKey: secret, baseURL: `${url}/v1`, maxRetries: 0 }), model = 'g/gemini-3-pro-image-preview', sent = () => vendor.asked.at(-1);

  await t.test('in a chat, also streamed', async () => {
    const request = { model, messages: [{ role: 'user', content: 'A boat' }], modalities: ['image', 'text'], image_config: { aspect_ratio: '16:9' } };
    const urls = (images) => images.map((image) => image.image_url.url), expected = [`data:image/png;base64,${PNG}`];
    assert.deepEqual(urls((await openai.chat.completions.create(request)).choices[0].message.images), expected);
    assert.deepEqual([sent().body.generationConfig.responseModalities, sent().body.generationConfig.imageConfig], [['TEXT', 'IMAGE'], { aspectRatio: '16:9' }]);
    const chunks = await Array.fromAsync(await openai.chat.completions.create({ ...request, stream: true }));
    assert.deepEqual(urls(chunks.flatMap((chunk) => chunk.choices[0]?.delta.images ?? [])), expected);
    await assert.rejects(openai.chat.completions.create({ ...request, model: 'c/claude-sonnet-4-6' }), { status: 400, param: 'modalities' });
  });

  await t.test('through the Images API', async () => {
    const { data, response } = await openai.images.generate({ model, prompt: 'A boat', size: '1536x1024', quality: 'high', n: 1 }).withResponse();
    assert.deepEqual([data.data, data.output_format, data.usage.output_tokens_details.image_tokens], [[{ b64_json: PNG }], 'png', 1120]);
    assert.deepEqual([costOf(response), response.headers.get('x-quorate-ignored')], [(10 * 2 + 1120 * 120) / 1e6, 'size, quality']);
    assert.deepEqual([sent().url, sent().body.generationConfig.imageConfig], ['/v1beta/models/gemini-3-pro-image-preview:generateContent', { aspectRatio: '3:2' }]);
    for (const padding of [0, 300000]) {
      const bytes = Buffer.concat([Buffer.from(PNG, 'base64'), Buffer.alloc(padding)]);
      await openai.images.edit({ model, prompt: 'Larger', image: [await toFile(bytes, 'a.png')] });
      assert.deepEqual(sent().body.contents[0].parts, [{ inlineData: { mimeType: 'image/png', data: bytes.toString('base64') } }, { text: 'Larger' }]);
      assert.equal(sent().headers['content-type'], 'application/json');
    }
  });

  await t.test('what Gemini cannot do is refused, or goes to the next target', async () => {
    const image = await toFile(Buffer.from(PNG, 'base64'), 'a.png');
    await assert.rejects(openai.images.edit({ model, prompt: 'Larger', image, mask: image }), { status: 400, param: 'mask' });
    await assert.rejects(openai.images.generate({ model, prompt: 'Boats', n: 2 }), { status: 400, param: 'n' });
    assert.equal((await openai.images.generate({ model: 'draw', prompt: 'Boats', n: 2 })).data[0].b64_json, 'b3RoZXI=');
    candidate = { finishReason: 'IMAGE_SAFETY' };
    await assert.rejects(openai.images.generate({ model, prompt: 'No' }), { status: 400, code: 'content_policy_violation' });
    candidate = { content: { parts: [{ text: 'Which boat?' }] }, finishReason: 'STOP' };
    await assert.rejects(openai.images.generate({ model, prompt: 'It' }), /made no image \(STOP\): Which boat\?/);
  });

  await t.test('a known path that is not served names the alternative', async () => {
    const ask = (path, method = 'POST') => fetch(url + path, { method, headers: { authorization: `Bearer ${secret}` } });
    for (const [path, alternative] of Object.entries({
      '/model/us.amazon.nova-pro-v1%3A0/converse-stream': '/v1/chat/completions', '/upload/v1beta/files': 'inline', '/v1beta/cachedContents/a': 'implicitly',
      '/v1/conversations': 'previous_response_id', '/v1beta/decisions': 'structured output', '/openai/assistants': '/v1/responses', '/v1/threads/a/runs': '/v1/responses',
      '/v1beta/models/imagen-4:predict': '/v1/images/generations', '/v1beta/interactions/a/cancel': 'close the connection', '/v1/vector_stores': '`paths`',
      '/v1/videos/edits': 'remix', '/v1/projects/a/users/b/roles/c': 'admin API',
    })) {
      const response = await ask(path), body = await response.json();
      assert.ok(response.status === 404 && /does not serve/.test(body.error.message) && body.error.message.includes(alternative), `${path}: ${body.error.message}`);
    }
    assert.match((await (await ask('/model/a/converse')).json()).message, /Converse/);
    for (const path of ['/v1/chat/completion', '/v1/v1/conversations', '/conversations']) assert.match((await (await ask(path)).json()).error.message, /not found/);
    assert.equal((await ask('/v1/chat/completions', 'GET')).status, 405);
  });
});

test('embeddings on Bedrock', { timeout: 120000, skip: listsMissing }, async (t) => {
  const simulator = await Simulator.start();
  t.after(() => simulator.stop());
  const { cluster, url, secret } = await world(t, { b: simulator.provider('bedrock') });
  await cluster.apply(hardBudget);
  const openai = new OpenAI({ apiKey: secret, baseURL: `${url}/v1`, maxRetries: 0 }), google = new GoogleGenAI({ apiKey: secret, httpOptions: { baseUrl: url } });
  const texts = (n) => Array.from({ length: n }, (_, i) => `Text number ${i}`);

  for (const [name, n, batches] of [['amazon.titan-embed-text-v2:0', 3, 3], ['cohere.embed-v4:0', 200, 3], ['cohere.embed-v4:0', 1, 1]]) {
    await t.test(`${n} texts for ${name} are sent in ${batches} batches, and cost what they are billed`, async () => {
      simulator.log = [];
      const { data, response } = await openai.embeddings.create({ model: `b/${name}`, input: texts(n), dimensions: 256 }).withResponse();
      assert.deepEqual(data.data.map(({ index, embedding }) => [index, embedding.length]), texts(n).map((_, i) => [i, 2]));
      assert.deepEqual([simulator.log.length, simulator.log.flatMap(({ body }) => body.texts ?? body.inputText)], [batches, texts(n)]);
      assert.ok(simulator.log.every(({ body }) => (body.dimensions ?? body.output_dimension) === 256));
      assert.equal(data.usage.prompt_tokens, simulator.log.reduce((sum, { usage }) => sum + usage.input, 0));
      assert.ok(Math.abs(costOf(response) / simulator.bill() - 1) < 1e-6);
      const { embeddings } = await google.models.embedContent({ model: `b/${name}`, contents: texts(n), config: { taskType: 'RETRIEVAL_QUERY' } });
      assert.deepEqual(embeddings.map(({ values }) => values), texts(n).map(() => [0.6, 0.8]));
      assert.equal(simulator.log.at(-1).body.input_type, /cohere/.test(name) ? 'search_query' : undefined);
    });
  }

  await t.test("Bedrock's refusals reach the client, and other formats are refused before they are sent", async () => {
    await assert.rejects(openai.embeddings.create({ model: 'b/cohere.embed-english-v3', input: 'a'.repeat(3000) }), /400 Malformed input request: texts/);
    await assert.rejects(openai.embeddings.create({ model: 'b/amazon.nova-2-multimodal-embeddings-v1:0', input: 'a' }), /Titan and Cohere/);
  });
});
