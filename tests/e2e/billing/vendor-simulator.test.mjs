// Checks the vendor simulator by itself, against bills that were calculated by hand from the vendors' prices.
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { post } from '../lib/vendors/client.mjs';
import { conversation, forms, text as words } from '../lib/vendors/sessions.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

// A prompt of 2,000 tokens, with the three that frame it and one for the role.
const TEXT = 'x'.repeat(4 * 1996);
const chat = (model, more) => ({ model, messages: [{ role: 'user', content: TEXT }], ...more });

describe('the vendor simulator', { skip: listsMissing }, () => {
  let simulator;
  before(async () => { simulator = await Simulator.start(); });
  after(() => simulator?.stop());

  async function call(vendor, path, body, { header = 'authorization', script, leaveAfter, ...place } = {}) {
    const spec = simulator.provider(vendor, place), url = new URL(spec.base_url + path);
    simulator.respond = () => script;
    const response = await post(url.port, url.pathname, { [header]: (header === 'authorization' ? 'Bearer ' : '') + spec.api_key.value }, body, { leaveAfter });
    await simulator.idle();
    return { ...response, ...simulator.log.at(-1) };
  }

  // The amounts are in millionths of a USD: tokens times the price of a million.
  const billed = (entry, millionths) => assert.equal(Math.round(entry.usd * 1e7), Math.round(millionths * 10), entry.refusal ?? JSON.stringify(entry.usage));

  test('OpenAI bills the priority tier unless the request pins another, and more in a region', async () => {
    const ask = (more, place) => call('openai', '/chat/completions', chat('gpt-5.4', { max_completion_tokens: 1000, ...more }), place);
    billed(await ask(), 2000 * 5 + 1000 * 30);
    billed(await ask({ service_tier: 'default' }), 2000 * 2.5 + 1000 * 15);
    billed(await ask({ service_tier: 'flex', n: 2 }), 2000 * 1.25 + 2000 * 7.5);
    billed(await ask({ service_tier: 'default' }, { region: 'eu' }), 1.1 * (2000 * 2.5 + 1000 * 15));
  });

  test('Anthropic bills cache writes by their lifetime, and inference in the US unless the request pins another place', async () => {
    const ask = (more) => call('anthropic', '/v1/messages', chat('claude-opus-5', { max_tokens: 1000, ...more }), { header: 'x-api-key' });
    billed(await ask({ cache_control: { type: 'ephemeral' } }), 1.1 * (2000 * 6.25 + 1000 * 25));
    billed(await ask({ cache_control: { type: 'ephemeral', ttl: '1h' }, inference_geo: 'global' }), 2000 * 10 + 1000 * 25);
  });

  test('an image model spends its output limit on images', async () => {
    const body = { contents: [{ role: 'user', parts: [{ text: TEXT }] }], generationConfig: { maxOutputTokens: 2240 } };
    billed(await call('gemini', '/v1beta/models/gemini-3-pro-image:generateContent', body, { dialect: 'gemini', header: 'x-goog-api-key' }), 2000 * 2 + 2240 * 120);
  });

  test('xAI reasons beyond the output limit, and reports its cost', async () => {
    const { text, usd } = await call('xai', '/chat/completions', chat('grok-4.3', { max_tokens: 100 })), { usage } = JSON.parse(text);
    assert.equal(usage.completion_tokens, 100);
    assert.ok(usage.completion_tokens_details.reasoning_tokens > 100000);
    assert.equal(usage.cost_in_usd_ticks, Math.round(usd * 1e10));
  });

  test("Azure's router bills its fee and the model that responded", async () => {
    const routed = await call('azure', '/chat/completions', chat('model-router', { max_tokens: 1000 }), { header: 'api-key' });
    const direct = await call('azure', '/chat/completions', chat(JSON.parse(routed.text).model, { max_tokens: 1000 }), { header: 'api-key' });
    assert.ok(direct.usd > 0.02);
    billed(routed, direct.usd * 1e6 + 2000 * 0.14);
  });

  test('a disconnect lowers the bill only where the vendor says so', async () => {
    const leave = (vendor, model) => call(vendor, '/chat/completions', chat(model, { max_completion_tokens: 1e5, service_tier: 'default', stream: true }),
      { script: { pauseMs: 5, drop: true }, leaveAfter: 1 });
    billed(await leave('openai', 'gpt-5.4'), 2000 * 2.5 + 1e5 * 15);
    assert.ok((await leave('openrouter', 'openai/gpt-5.4')).usd < 0.5);
  });

  test('it refuses what the vendor refuses, free of charge', async () => {
    const refusals = [
      await call('sarvam', '/chat/completions', chat('sarvam-m')),
      await call('mistral', '/chat/completions', chat('mistral-large-latest', { store: false })),
      await call('openai', '/chat/completions', chat('gpt-5.4', { max_tokens: 100 })),
      await call('openai', '/chat/completions', chat('gpt-4o', { max_tokens: 1e6 })),
      await call('groq', '/chat/completions', chat('gpt-5.4'))];
    assert.deepEqual(refusals.map(({ status, usd }) => [status, usd]), [[401, 0], [422, 0], [400, 0], [400, 0], [404, 0]]);
  });

  // Returns what a request did with the cache, in thousands of tokens: read, written and written for long.
  async function cached(vendor, form, model, request, marking, { more, ...place } = {}) {
    const [path, body] = forms[form](model, request, marking), isClaude = vendor === 'anthropic';
    const { usage, status } = await call(vendor, isClaude ? path : path.replace('/v1', ''), { ...body, ...more }, { ...place, header: isClaude ? 'x-api-key' : undefined });
    return usage ? [usage.cacheRead, usage.cacheWrite, usage.cacheWriteLong].map((tokens) => Math.round(tokens / 1000)) : status;
  }
  const question = (name) => ({ system: words('System', 2000), turns: [words(name, 1000)] });

  test("Claude reads only what a mark has written, in the same account and within the mark's lifetime and lookback", async () => {
    const ask = (...args) => cached('anthropic', 'messages', 'claude-sonnet-4-6', ...args), end = { marks: ['end'] }, system = { marks: ['system'] };
    simulator.startCaching();
    assert.deepEqual([await ask(question('a'), end), await ask(question('b'), end), await ask(question('b'))], [[0, 3, 0], [0, 3, 0], [0, 0, 0]]);
    assert.deepEqual([await ask(question('c'), system), await ask(question('d'), end)], [[0, 2, 0], [2, 1, 0]]);
    assert.deepEqual(await ask(question('c'), { ...system, ttl: '1h' }, { account: 'other' }), [0, 0, 2]);
    simulator.caches.now += 301_000;
    assert.deepEqual([await ask(question('c'), system), await ask(question('c'), system, { account: 'other' })], [[0, 2, 0], [2, 0, 0]]);
    const turns = conversation('long', 11, { system: words('System', 2000) });
    assert.deepEqual([(await ask(turns[10], end))[0], (await ask(turns[9], end))[0]], [0, 2]);
    assert.deepEqual(await ask({ turns: [words('Short', 900)] }, end), [0, 0, 0]);
  });

  test('Claude refuses five marks, and a long lifetime after a short one', async () => {
    const marked = (...ttls) => ({ more: { system: ttls.map((ttl) => ({ type: 'text', text: 'x', cache_control: { type: 'ephemeral', ttl } })) } });
    for (const options of [marked('5m', '5m', '5m', '5m', '5m'), marked('5m', '1h')]) {
      assert.equal(await cached('anthropic', 'messages', 'claude-sonnet-4-6', question('a'), {}, options), 400);
    }
  });

  test('OpenAI shares any prefix under one key, but from GPT-5.6 on only up to a breakpoint', async () => {
    const ask = (model, name, ...args) => cached('openai', 'responses', model, question(name), ...args), system = { marks: ['system'] };
    simulator.startCaching();
    assert.deepEqual([await ask('gpt-4o', 'a'), await ask('gpt-4o', 'b'), await ask('gpt-4o', 'b', {}, { more: { prompt_cache_key: 'k' } }), await ask('gpt-4o', 'a', system)],
      [[0, 0, 0], [2, 0, 0], [0, 0, 0], 400]);
    assert.deepEqual([await ask('gpt-5.6-sol', 'a'), await ask('gpt-5.6-sol', 'b', system), await ask('gpt-5.6-sol', 'c', system)], [[0, 3, 0], [0, 3, 0], [2, 1, 0]]);
    assert.deepEqual(await ask('gpt-5.6-sol', 'd', system, { more: { prompt_cache_options: { mode: 'explicit' } } }), [2, 0, 0]);
  });
});
