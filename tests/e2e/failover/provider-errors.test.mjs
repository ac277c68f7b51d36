// Tests that a context overflow, a rate limit and a content filter keep their meaning between any provider and any SDK.
import assert from 'node:assert';
import test from 'node:test';
import Anthropic from '@anthropic-ai/sdk';
import { GoogleGenAI } from '@google/genai';
import OpenAI from 'openai';
import { frame } from '../lib/eventstream.mjs';
import { provider, world } from '../lib/provider.mjs';

const messages = [{ role: 'user', content: 'hi' }];
const sse = (...events) => events.map((e) => `data: ${JSON.stringify(e)}\n\n`).join('');
const half = { choices: [{ index: 0, delta: { content: 'half' } }] };

// Each entry is a provider, a status, the provider's text, and a function that puts it into that provider's error body.
const OVERFLOWS = {
  openai: ['chat', 400, 'Too much input.', (message) => ({ error: { message, code: 'context_length_exceeded' } })],
  sglang: ['chat', 400, "The input (9000 tokens) is longer than the model's context length (8192 tokens).", (message) => ({ object: 'error', message, code: 400 })],
  llamacpp: ['chat', 400, 'the request exceeds the available context size', (message) => ({ error: { code: 400, message, type: 'exceed_context_size_error', n_ctx: 8192 } })],
  llamacpp500: ['chat', 500, 'Context size has been exceeded.', (message) => ({ error: { code: 500, message, type: 'server_error' } })],
  tgi: ['chat', 422, 'Input validation error: `inputs` tokens + `max_new_tokens` must be <= 4096.', (error) => ({ error, error_type: 'validation' })],
  mistral: ['chat', 400, 'Prompt contains 40000 tokens, too large for model with 32768 maximum context length', (message) => ({ object: 'error', message })],
  list: ['chat', 400, 'The input token count (9) exceeds the maximum number of tokens allowed (8).', (message) => [{ error: { code: 400, message } }]],
  claude: ['claude', 400, 'prompt is too long: 9 tokens > 8 maximum', (message) => ({ type: 'error', error: { type: 'invalid_request_error', message } })],
  bedrock: ['bedrock', 400, 'Input is too long for requested model.', (message) => ({ message })],
};

test("a provider's errors keep their meaning", { timeout: 120000 }, async (t) => {
  let reply;
  const mock = await provider(t, { '/': (q) => reply(q) });
  const api_key = { value: 'mock-credential-1234' };
  const { cluster, url, secret } = await world(t, {
    chat: { dialect: 'openai', base_url: `${mock.url}/v1`, api_key },
    responses: { dialect: 'openai', base_url: `${mock.url}/v1`, responses: true },
    claude: { dialect: 'anthropic', base_url: mock.url },
    bedrock: { dialect: 'bedrock', base_url: mock.url },
  });
  const openai = new OpenAI({ apiKey: secret, baseURL: `${url}/v1`, maxRetries: 0 });
  const anthropic = new Anthropic({ apiKey: secret, baseURL: url, maxRetries: 0 });
  const google = new GoogleGenAI({ apiKey: secret, httpOptions: { baseUrl: url } });
  const drain = async (stream) => { for await (const event of await stream) assert.ok(event); };
  const failure = (promise) => promise.then(() => assert.fail('the request succeeded'), (e) => e);
  // Every request has its own model, so that no circuit breaker or cooldown carries over.
  let models = 0;
  const model = (name) => `${name}/m${models++}`;
  const clients = (name, stream) => {
    const run = stream ? drain : (promise) => promise;
    return {
      chat: () => failure(run(openai.chat.completions.create({ model: model(name), messages, stream }))),
      responses: () => failure(run(openai.responses.create({ model: model(name), input: 'hi', stream }))),
      messages: () => failure(run(anthropic.messages.create({ model: model(name), messages, max_tokens: 99, stream }))),
      gemini: () => failure(run(google.models[stream ? 'generateContentStream' : 'generateContent']({ model: model(name), contents: 'hi' }))),
    };
  };
  const recorded = async (e) => {
    const id = e.headers.get('x-request-id');
    return (await cluster.until('the record', async () => (await cluster.admin('GET', 'requests?limit=1000')).items.find((r) => r.id === id))).why;
  };
  const assertOverflow = async (ask, text, what) => {
    for (const e of [await ask.chat(), await ask.responses()]) {
      assert.deepEqual([e.code, e.error.message], ['context_length_exceeded', text], what);
      assert.ok(e.status >= 400 && e.status < 500, what);
    }
    const e = await ask.messages();
    assert.ok(e instanceof Anthropic.BadRequestError, what);
    assert.ok(e.error.error.message.startsWith('prompt is too long') && e.error.error.message.endsWith(text), what);
    assert.match((await ask.gemini()).message, /exceeds the maximum number of tokens allowed/, what);
    return e;
  };

  await t.test('a context overflow has the code or the words that each client looks for', async () => {
    for (const [server, [name, status, text, body]] of Object.entries(OVERFLOWS)) {
      reply = () => ({ status, body: body(text) });
      await assertOverflow(clients(name, false), text, server);
    }
    reply = () => ({ status: 400, body: OVERFLOWS.llamacpp[3]('no room') });
    const e = await clients('chat', false).chat();
    assert.deepEqual([e.type, e.error.n_ctx], ['exceed_context_size_error', 8192]);
    assert.match(await recorded(e), /returned status 400: no room\./);
  });

  await t.test('so has one that arrives as the first event of a stream', async () => {
    const text = "This model's maximum context length is 8 tokens.";
    for (const [name, event] of [['chat', { error: { message: text } }], ['chat', { object: 'error', message: text }],
      ['responses', { type: 'error', code: 'context_length_exceeded', message: text }]]) {
      reply = () => sse(event);
      assert.match(await recorded(await assertOverflow(clients(name, true), text, name)), /maximum context length/);
    }
  });

  await t.test("Google's rate limit is no lack of credit, and its delay becomes retry-after", async () => {
    const message = 'You exceeded your current quota. Please retry in 26.2s.';
    reply = () => ({ status: 429, body: [{ error: { code: 429, message, status: 'RESOURCE_EXHAUSTED', details: [{ retryDelay: '26.2s' }] } }] });
    const e = await clients('chat', false).chat();
    assert.ok(e instanceof OpenAI.RateLimitError);
    assert.equal(e.headers.get('retry-after'), '27');
    assert.ok(e.error.message.endsWith(message));
    assert.match(await recorded(e), /Please retry in 26.2s/);
  });

  await t.test('a rate limit in a stream is one before and after the first content', async () => {
    reply = () => frame('exception', 'throttlingException', { message: 'Too many tokens, please wait.' });
    const first = await clients('bedrock', true).messages();
    assert.ok(first instanceof Anthropic.RateLimitError);
    assert.match(first.message, /Too many tokens, please wait/);

    reply = () => sse(half, { error: { code: 429, message: 'Slow down.' } });
    const later = await clients('chat', true).messages();
    assert.deepEqual([later.error.error.type, later.error.error.message], ['rate_limit_error', 'Slow down.']);
    assert.match(await recorded(later), /ended its stream with an error: Slow down\./);
    assert.equal((await clients('chat', true).responses()).code, 'rate_limit_exceeded');
  });

  await t.test('a content filter has its code', async () => {
    reply = () => ({ status: 400, body: { type: 'error', error: { type: 'invalid_request_error', message: 'Output blocked by content filtering policy' } } });
    assert.equal((await clients('claude', false).chat()).code, 'content_filter');
    reply = () => sse(half, { error: { code: 'content_policy_violation', message: 'Not allowed.' } });
    assert.equal((await clients('chat', true).responses()).code, 'content_policy_violation');
  });

  await t.test('a text that repeats the credential reaches neither the client nor the record', async () => {
    for (const [status, code] of [[429, 'upstream_rate_limited'], [400, 'context_length_exceeded']]) {
      reply = () => ({ status, body: { error: { message: `prompt is too long for ${api_key.value}` } } });
      const e = await clients('chat', false).chat();
      assert.equal(e.code, code);
      assert.doesNotMatch(e.message + await recorded(e), /mock-credential/);
    }
  });
});
