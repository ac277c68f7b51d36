// Tests token counting and embeddings, including between a client and a provider of different dialects.
import assert from 'node:assert';
import test from 'node:test';
import Anthropic from '@anthropic-ai/sdk';
import { GoogleGenAI } from '@google/genai';
import OpenAI from 'openai';
import { provider, world } from '../lib/provider.mjs';

const schema = { type: 'object', properties: { city: { type: 'string' } } };

function clients(w) {
  return { anthropic: new Anthropic({ apiKey: w.secret, baseURL: w.url, maxRetries: 0 }), openai: new OpenAI({ apiKey: w.secret, baseURL: `${w.url}/v1`, maxRetries: 0 }),
    google: new GoogleGenAI({ apiKey: w.secret, httpOptions: { baseUrl: w.url } }) };
}

// Each function counts a prompt's tokens through one client API.
const ways = {
  messages: (c, model) => c.anthropic.messages.countTokens({ model, system: 'brief', messages: [{ role: 'user', content: 'hi' }], tools: [{ name: 'weather', input_schema: schema }] }).then((r) => r.input_tokens),
  responses: (c, model) => c.openai.responses.inputTokens.count({ model, instructions: 'brief', input: 'hi', tools: [{ type: 'function', name: 'weather', parameters: schema, strict: false }] }).then((r) => r.input_tokens),
  gemini: (c, model) => c.google.models.countTokens({ model, contents: 'hi' }).then((r) => r.totalTokens),
};

test("every client gets the provider's token count", { timeout: 120000 }, async (t) => {
  let fails = false;
  const respondWith = (o) => () => (fails ? { status: 400, body: { error: { message: 'the prompt is odd' }, message: 'the prompt is odd' } } : o);
  const p = await provider(t, { '/v1/messages/count_tokens': respondWith({ input_tokens: 41 }), ':countTokens': respondWith({ totalTokens: 42 }), '/responses/input_tokens': respondWith({ object: 'response.input_tokens', input_tokens: 43 }), '/count-tokens': respondWith({ inputTokens: 44 }) });
  const w = await world(t, { a: { dialect: 'anthropic', base_url: p.url }, g: { dialect: 'gemini', base_url: p.url }, o: { dialect: 'openai', base_url: `${p.url}/v1`, responses: true }, b: { dialect: 'bedrock', base_url: p.url } });
  const c = clients(w);
  for (const [model, tokens, members] of [['a/claude-sonnet-4-5', 41, ['messages', 'model', 'system', 'tools']], ['g/gemini-3-pro', 42, null], ['o/gpt-5', 43, null], ['b/claude-x', 44, ['input']]]) {
    for (const [way, ask] of Object.entries(ways)) {
      fails = false;
      assert.equal(await ask(c, model), tokens, `${way} to ${model}`);
      const { body } = p.asked.at(-1);
      assert.match(JSON.stringify(body), /"hi"/);
      if (way !== 'gemini') assert.match(JSON.stringify(body), /brief.*weather|weather.*brief/);
      if (members && way === 'responses') assert.deepEqual(Object.keys(body).sort(), members); // Providers reject other fields.
      fails = true; // Agents size their context by the count, so an error must not become an estimate.
      await assert.rejects(ask(c, model), (e) => e.status === 400 && /the prompt is odd/.test(e.message), `${way} to ${model}`);
    }
  }
});

test("OpenAI and Google clients can use each other's embedding models", { timeout: 120000 }, async (t) => {
  const vector = [0.5, -0.25, 1e-3];
  const p = await provider(t, { ':batchEmbedContents': ({ body }) => ({ embeddings: body.requests.map(() => ({ values: vector })) }),
    '/embeddings': ({ body }) => ({ object: 'list', model: 'm', data: body.input.map((_, index) => ({ object: 'embedding', index, embedding: vector })), usage: { prompt_tokens: 3, total_tokens: 3 } }) });
  const w = await world(t, { g: { dialect: 'gemini', base_url: p.url }, o: { dialect: 'openai', base_url: `${p.url}/v1` }, a: { dialect: 'anthropic', base_url: p.url } });
  const { openai, google } = clients(w);
  const near = (got) => got.forEach((v, i) => assert.ok(Math.abs(v - vector[i]) < 1e-6, `${got}`));

  const packed = await openai.embeddings.create({ model: 'g/gemini-embedding-001', input: ['a', 'b'], dimensions: 3 }); // The SDK defaults to base64.
  assert.equal(packed.data.length, 2);
  near(packed.data[1].embedding);
  assert.ok(packed.usage.prompt_tokens > 0);
  assert.deepEqual(p.asked.at(-1).body.requests[1], { model: 'models/gemini-embedding-001', content: { parts: [{ text: 'b' }] }, outputDimensionality: 3 });
  near((await openai.embeddings.create({ model: 'g/gemini-embedding-001', input: 'a', encoding_format: 'float' })).data[0].embedding);
  await assert.rejects(openai.embeddings.create({ model: 'g/gemini-embedding-001', input: [1, 2] }), (e) => e.status === 400 && e.param === 'input' && /strings, not token arrays/.test(e.message));
  await assert.rejects(openai.embeddings.create({ model: 'a/claude', input: 'a' }), /dialect openai, gemini or bedrock/);

  const both = (await google.models.embedContent({ model: 'o/text-embedding-3-small', contents: ['a', 'b'], config: { outputDimensionality: 3 } })).embeddings;
  assert.equal(both.length, 2);
  near(both[0].values);
  const { url, body } = p.asked.at(-1);
  assert.deepEqual([url, body], ['/v1/embeddings', { model: 'text-embedding-3-small', input: ['a', 'b'], encoding_format: 'float', dimensions: 3 }]);
  const one = await fetch(`${w.url}/v1beta/models/o/e:embedContent`, { method: 'POST', headers: { 'x-goog-api-key': w.secret }, body: '{"content":{"parts":[{"text":"a"}]}}' });
  near((await one.json()).embedding.values);
});

test('embeddings and counts survive what providers really do', { timeout: 120000 }, async (t) => {
  let respond;
  const p = await provider(t, { '/': (q) => respond(q) });
  const w = await world(t, { g: { dialect: 'gemini', base_url: p.url }, o: { dialect: 'openai', base_url: `${p.url}/v1` }, a: { dialect: 'anthropic', base_url: p.url }, b: { dialect: 'bedrock', base_url: p.url } });
  const c = clients(w), input = Array.from({ length: 250 }, (_, i) => String(i));
  const vectors = ({ body }) => ({ embeddings: body.requests.map((r) => ({ values: [Number(r.content.parts[0].text)] })) });
  const metered = (q) => ({ ...vectors(q), usageMetadata: { promptTokenCount: q.body.requests.length, totalTokenCount: q.body.requests.length } });
  const record = (headers) => w.cluster.until('the request is recorded', () => w.cluster.admin('GET', `requests/${headers.get('x-request-id')}`).catch(() => null));

  await t.test('more texts than Gemini accepts are sent in batches, and all are charged', async () => {
    respond = metered;
    const { data, response } = await c.openai.embeddings.create({ model: 'g/e', input, user: 'u' }).withResponse();
    assert.deepEqual(p.asked.map((q) => q.body.requests.length), [100, 100, 50]);
    assert.deepEqual(data.data.map((d) => [d.index, d.embedding[0]]), input.map((_, i) => [i, i]));
    assert.equal(data.usage.prompt_tokens, 250);
    const { input_tokens: tokens, why } = await record(response.headers);
    assert.deepEqual([tokens, why], [250, 'Ignored in translation: user.']);
    respond = vectors;
    assert.equal((await c.openai.embeddings.create({ model: 'g/e', input, encoding_format: 'float' })).data[249].embedding[0], 249);
  });

  await t.test('the batches before a failure are charged', async () => {
    respond = (q) => (q.body.requests.length < 100 ? { status: 400, body: { error: { message: 'odd text' } } } : metered(q));
    const error = await c.openai.embeddings.create({ model: 'g/e', input }).catch((e) => e);
    assert.match(error.message, /odd text/);
    assert.equal((await record(error.headers)).input_tokens, 200);
  });

  await t.test('a missing embedding is an error', async () => {
    respond = (q) => ({ embeddings: vectors(q).embeddings.slice(1) });
    for (const n of [2, 150]) await assert.rejects(c.openai.embeddings.create({ model: 'g/e', input: input.slice(0, n) }), (e) => e.status === 502);
  });

  await t.test('embeddings are matched by index', async () => {
    const ask = () => c.google.models.embedContent({ model: 'o/e', contents: ['a', 'b'] });
    respond = () => ({ data: [{ index: 1, embedding: [1] }, { index: 0, embedding: [0] }] });
    assert.deepEqual((await ask()).embeddings, [{ values: [0] }, { values: [1] }]);
    respond = () => ({ data: [{ index: 1, embedding: [1] }, { index: 1, embedding: [0] }] });
    await assert.rejects(ask(), (e) => e.status === 502);
  });

  await t.test('a client that asks for base64 gets it from a server that returns numbers', async () => {
    const embedding = Array(60000).fill(0.125); // A response of this size is otherwise relayed as it arrives.
    respond = () => ({ object: 'list', data: [{ object: 'embedding', embedding, index: 0 }], model: 'e', usage: { prompt_tokens: 1, total_tokens: 1 } });
    for (const more of [{}, { encoding_format: 'float' }]) assert.deepEqual(await c.openai.embeddings.create({ model: 'o/e', input: 'base64', ...more }), respond());
  });

  await t.test('a count is estimated only if the provider has no counter for the model', async () => {
    const count = (model, status, body) => {
      respond = () => ({ status, body });
      return c.anthropic.messages.countTokens({ model, messages: [{ role: 'user', content: 'How long is this?' }] }).withResponse()
        .then(({ data, response }) => data.input_tokens > 0 && response.headers.get('x-quorate-estimated'), (e) => e.status);
    };
    assert.equal(await count('a/own', 404, { detail: 'Not Found' }), 'true');
    assert.equal(await count('b/us.anthropic.claude-x', 400, { message: "The provided model doesn't support counting tokens." }), 'true');
    assert.equal(await count('a/typo', 404, { type: 'error', error: { type: 'not_found_error', message: 'model: typo' } }), 404);
    assert.equal(await count('b/claude-x', 400, { message: 'Your account does not support this model.' }), 400);
  });
});
