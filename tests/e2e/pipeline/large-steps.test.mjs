// Tests the steps that borrow a very large request on another thread: the provider must get what it gets for a smaller one,
// and the request may end at any moment.
import assert from 'node:assert';
import { once } from 'node:events';
import http2 from 'node:http2';
import test from 'node:test';
import { gzipSync } from 'node:zlib';
import { provider, world } from '../lib/provider.mjs';

const LINE = 'Look at "没有" \\ now.\n';
const SMALL = LINE.repeat(1500), LARGE = LINE.repeat(80000); // About 40 KB and 2.2 MB of JSON.
const user = (content) => ({ role: 'user', content });
const DONE = { role: 'assistant', content: 'Done.' };
const TEXT = [{ type: 'text', text: 'Done.' }];
const USAGE = { input_tokens: 9, output_tokens: 2 };
const SIGNATURE = 'Signed'.repeat(200);
const thought = (signature) => ({ role: 'assistant', content: [{ type: 'thinking', thinking: 'Hm.', signature }, ...TEXT] });
const summary = (base64) => ({ type: 'compaction', encrypted_content: `quorate-summary:${base64}` });

const ANSWERS = {
  '/litellm_basic_guardrail_api': ({ body }) => ({ action: 'GUARDRAIL_INTERVENED', texts: body.texts.map((x) => x.replace('private', '***')) }),
  '/messages': () => ({ id: 'm', type: 'message', model: 'm', stop_reason: 'end_turn', ...thought(SIGNATURE), usage: USAGE }),
  '/chat/completions': () => ({ id: 'c', model: 'm', choices: [{ index: 0, message: DONE, finish_reason: 'stop' }], usage: { prompt_tokens: 9, completion_tokens: 2 } }),
  '/responses': () => ({ body: { object: 'response', status: 'completed', output: [], usage: USAGE } }),
  '/v2/chat': () => ({ id: 'c', finish_reason: 'COMPLETE', message: { role: 'assistant', content: TEXT }, usage: { billed_units: USAGE } }),
  ':countTokens': () => ({ totalTokens: 7 }),
};

const claude = (model, more = [], options = {}) => ({ path: '/v1/messages', ...options,
  body: (text) => ({ model, max_tokens: 9, messages: [user(text), ...more] }) });
const chat = (members, options = {}) => ({ path: '/v1/chat/completions', ...options,
  body: (text) => ({ model: 'other/m', ...members, messages: [...members.messages ?? [], user(text)] }) });
const codex = (members, options = {}) => ({ path: '/v1/responses', ...options,
  body: (text) => ({ model: 'other/m', store: false, ...members, input: [user(text), ...members.input ?? []] }) });

// `has` and `lacks` show that the step has done its work.
const cases = (stored) => ({
  "another vendor's reasoning": claude('same/m', [thought('quorate-x'), user('More.')], { lacks: 'quorate-x' }),
  'the key that signed the reasoning': claude('keys/m', [thought(SIGNATURE), user('More.')], { has: SIGNATURE }),
  "another account's reasoning": claude('same/m', [thought(SIGNATURE), user('More.')], { lacks: SIGNATURE }),
  'a local guardrail': claude('same/m', [DONE, user('It is private.')], { team: 'local', lacks: 'private' }),
  "a target's guardrails": claude('same/m', [DONE, user('It is private, and hidden.')], { team: 'targeted', has: '***', lacks: 'hidden' }),
  'a guardrail service': claude('same/m', [DONE, user('It is private.')], { team: 'reviewed', has: '***' }),
  'a Bedrock client': { path: '/model/same%2Fm/invoke', lacks: 'bedrock',
    body: (text) => ({ anthropic_version: 'bedrock-2023-05-31', anthropic_beta: ['b'], max_tokens: 9, messages: [user(text)] }) },
  'a Vertex AI client': claude('x', [], { path: '/v1/projects/p/locations/l/publishers/anthropic/models/same%2Fm:rawPredict' }),
  'a transform': chat({ model: 'polite' }, { has: 'Be polite.' }),
  'a stored prompt': chat({ prompt_id: 'brief' }, { has: 'Be brief.' }),
  'a missing prompt': chat({ model: '@preset/missing' }, { status: 404 }),
  "Portkey's headers": chat({ transforms: null }, { headers: { 'x-portkey-trace-id': 't' }, lacks: 'transforms' }),
  gzip: chat({}, { headers: { 'content-encoding': 'gzip' } }),
  'invalid JSON in gzip': chat({}, { headers: { 'content-encoding': 'gzip' }, suffix: '}', status: 400 }),
  'too many file references': chat({ messages: [user(Array.from({ length: 101 }, (_, i) => ({ type: 'file', file: { file_id: `file-${i}` } })))] },
    { status: 400 }),
  Cohere: chat({ model: 'cohere/m', top_k: 3 }, { has: '"k":3' }),
  'a Gemini token count': { path: '/v1beta/models/google/m:countTokens', has: 'models/m',
    body: (text) => ({ generateContentRequest: { model: 'x', contents: [{ parts: [{ text }] }] } }) },
  'a cached search under a budget': codex({ model: 'gpt/m', max_output_tokens: 99, tools: [{ type: 'web_search', external_web_access: false }] },
    { team: 'budgeted', lacks: 'web_search' }),
  'a hosted tool under a budget': codex({ model: 'gpt/m', max_output_tokens: 99, tools: [{ type: 'web_search' }] }, { team: 'budgeted', status: 400 }),
  'a summary': codex({ input: [summary(Buffer.from('So far.').toString('base64'))] }, { has: 'So far.' }),
  'a damaged summary': codex({ input: [summary('?')] }, { status: 400 }),
  'a request for a summary': codex({}, { path: '/v1/responses/compact', has: 'Write that summary' }),
  'a stored response': codex({ previous_response_id: stored }, { has: 'Earlier.' }),
});

test('steps of very large requests', { timeout: 600000 }, async (t) => {
  const p = await provider(t, ANSWERS);
  const at = { base_url: p.url, reasoning_bounded: true };
  const { cluster, url, secret } = await world(t, { same: { dialect: 'anthropic', ...at }, other: { dialect: 'openai', ...at },
    keys: { dialect: 'anthropic', ...at, api_keys: [{ value: 'mock-credential-a' }, { value: 'mock-credential-b' }] },
    gpt: { dialect: 'openai', responses: true, ...at }, google: { dialect: 'gemini', ...at },
    cohere: { dialect: 'openai', prices: 'cohere', ...at, base_url: `${p.url}/v2` } }, { limits: 'lame_duck: 0s, quiet: 100ms' });
  await cluster.until('all features are on', async () => {
    const { feature_level: level, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return level === known;
  });
  const teams = ['local', 'targeted', 'reviewed', 'budgeted', 'clamped'];
  const guardrail = (team, checks, match) => ({ kind: 'guardrail', name: team, spec: { match: { team, ...match }, on: ['input'], checks } });
  const budget = (team, spec) => ({ kind: 'budget', name: team, spec: { match: { team }, window: { every: 'once' }, ...spec } });
  const redacts = (word) => ({ type: 'list', words: [word], action: 'redact' }), service = { type: 'webhook', url: p.url, timeout: '60s' };
  await cluster.apply(...teams.map((name) => ({ kind: 'team', name, spec: {} })),
    guardrail('local', [redacts('private')]), guardrail('reviewed', [service]), guardrail('targeted', [redacts('hidden'), service], { provider: 'same' }),
    budget('budgeted', { unit: 'tokens', limit: 1e12 }), budget('clamped', { unit: 'output_tokens', limit: 10000, clamp: true }),
    { kind: 'prompt', name: 'brief', spec: { model: 'other/m', messages: [{ role: 'system', content: 'Be brief.' }] } },
    { kind: 'route', name: 'polite', spec: { targets: [{ provider: 'other', model: 'm' }], transform: { prepend: [{ role: 'system', content: 'Be polite.' }] } } });
  const keys = { a: secret };
  for (const team of teams) keys[team] = (await cluster.key({ team })).secret;
  await cluster.until('the last key is known', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers: { 'x-api-key': keys.clamped } })).ok);

  // On one HTTP/2 connection, the worker reads other requests into blocks that a borrowed request also holds.
  const session = http2.connect(url, { maxSessionMemory: 1000 }).on('error', () => {});
  t.after(() => session.destroy());
  const encode = (c, text) => {
    const json = Buffer.from(JSON.stringify(c.body(text)) + (c.suffix ?? ''));
    return c.headers?.['content-encoding'] ? gzipSync(json) : json;
  };
  const start = (c, bytes, headers) => session.request({ ':method': 'POST', ':path': c.path,
    authorization: `Bearer ${keys[c.team ?? 'a']}`, ...c.headers, ...headers }).on('error', () => {}).end(bytes);
  const finish = async (stream) => {
    const [{ ':status': status }] = await once(stream, 'response');
    let text = '';
    await once(stream.on('data', (d) => { text += d; }), 'end');
    stream.close();
    return { status, text };
  };
  // Returns what the provider got, without the long text, or else the error's message.
  const outcome = async (c, text) => {
    const response = await finish(start(c, encode(c, text)));
    assert.equal(response.status, c.status ?? 200, response.text);
    if (c.status) return JSON.parse(response.text).error.message.replace(/\d+/g, 'N');
    const { url: path, headers, bytes } = p.asked.splice(0).at(-1);
    return [path, headers['x-api-key'], headers['anthropic-beta'], String(bytes).replace(JSON.stringify(text).slice(1, -1), 'TEXT')].join('\n');
  };

  await outcome(claude('keys/m'), 'This response shows which key signs.');
  const first = codex({ store: true });
  const all = Object.entries(cases(JSON.parse((await finish(start(first, encode(first, 'Earlier.')))).text).id));

  for (const [name, c] of all) {
    await t.test(`the size makes no difference to ${name}`, async () => {
      const expected = await outcome(c, SMALL);
      assert.ok(expected.includes(c.has ?? '') && !(c.lacks && expected.includes(c.lacks)), expected);
      assert.equal(await outcome(c, LARGE), expected);
    });
  }

  await t.test('a small request may refer to a very large response', async () => {
    const { id } = JSON.parse((await finish(start(first, encode(first, LARGE)))).text);
    const next = codex({ previous_response_id: id });
    assert.equal((await finish(start(next, encode(next, 'More.')))).status, 200);
    assert.deepEqual(p.asked.splice(0).at(-1).body.messages, [user(LARGE), DONE, user('More.')]);
  });

  await t.test('a budget can lower the output limit of a body that was written in advance', async () => {
    const sent = await outcome(chat({ model: 'cohere/m', max_tokens: 50000 }, { team: 'clamped' }), LARGE);
    assert.ok(Number(/"max_tokens":(\d+)/.exec(sent)[1]) <= 10000, sent);
  });

  // The timeout grows until the request beats it. A second request keeps the thread busy, and leaves when the first one ends.
  for (const [name, c] of all) {
    await t.test(`a deadline or a disconnect may interrupt ${name}`, async () => {
      const bytes = encode(c, LARGE);
      for (let ms = 4, status = 504; status === 504; ms = Math.ceil(ms * 1.4)) {
        const timed = start(c, bytes, { 'x-quorate-timeout-ms': ms }), leaving = start(c, bytes);
        ({ status } = await finish(timed));
        leaving.close(http2.constants.NGHTTP2_CANCEL);
        assert.ok(status === 504 || status === (c.status ?? 200), `status ${status}`);
        p.asked.length = 0;
      }
    });
  }

  await t.test('keep-alives and a shutdown wait for the borrowed requests', async () => {
    const streams = all.map(([, c]) => start(c, encode({ ...c, body: (text) => ({ ...c.body(text), stream: true }) }, LARGE)).resume());
    await Promise.any(streams.map((s) => once(s, 'response')));
    session.destroy();
    const { code } = await cluster.kill(cluster.nodes[0], 'SIGTERM');
    assert.equal(code, 0, cluster.logs());
  });
});
