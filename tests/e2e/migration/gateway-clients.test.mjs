// Tests the paths, fields, headers and errors on which clients of LiteLLM, OpenRouter and Portkey rely.
import { File } from 'node:buffer';
import assert from 'node:assert';
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import { text as readText } from 'node:stream/consumers';
import test, { after, before } from 'node:test';
import { promisify } from 'node:util';
import { OpenRouter } from '@openrouter/sdk';
import { Portkey } from 'portkey-ai';
import { Cluster } from '../lib/cluster.mjs';
import { dialects } from '../lib/dialects.mjs';
import { refusesList } from '../lib/provider.mjs';
import { python } from '../lib/python.mjs';

const KNOWN = ['model', 'messages', 'stream', 'stream_options', 'user', 'max_tokens', 'max_completion_tokens', 'transforms'];
const COST = 0.00003;
const messages = [{ role: 'user', content: 'hi' }];
const sha256 = (text) => createHash('sha256').update(text).digest('hex');
let cluster, url, sent, flakyCalls = 0;

// Like OpenAI, it refuses unknown fields. Its audio responses name the model that it was asked for.
const vendor = http.createServer(async (q, r) => {
  if (refusesList(q, r)) return undefined;
  const text = await readText(q);
  const reply = (status, body, type = 'application/json') => r.writeHead(status, { 'content-type': type }).end(body);
  const fail = (status, message) => reply(status, JSON.stringify({ error: { message, type: 'invalid_request_error', code: 'bad' } }));
  if (q.url.endsWith('/transcriptions')) return reply(200, JSON.stringify({ text: /name="model"\r\n\r\n(.*)/.exec(text)[1] }));
  sent = JSON.parse(text);
  if (q.url.endsWith('/speech')) return reply(200, sent.model, 'audio/mpeg');
  const unknown = Object.keys(sent).find((name) => !KNOWN.includes(name));
  if (unknown) return fail(400, `Unrecognized request argument supplied: ${unknown}`);
  if (sent.model === 'rejects') return fail(400, 'The messages are not valid.');
  if (sent.model === 'down' || (sent.model === 'flaky' && flakyCalls++ === 0)) return fail(500, 'Try again.');
  const { body } = dialects.chat.answer({ text: 'hello', end: 'stop', usage: { input: 10, cached: 0, output: 10 } }, sent.stream);
  if (!sent.stream) return reply(200, body);
  return reply(200, body.replace(/\{.*/g, (event) => JSON.stringify({ ...JSON.parse(event), object: 'chat.completion.chunk' })), 'text/event-stream');
});

async function ask(who, path, body, headers = {}) {
  const r = await fetch(url + path, { method: body ? 'POST' : 'GET', body: JSON.stringify(body),
    headers: { ...who && { authorization: `Bearer sk-${who}` }, ...headers } });
  const text = await r.text();
  return { status: r.status, headers: Object.fromEntries(r.headers), text, json: text[0] === '{' ? JSON.parse(text) : null };
}
const chat = (who, more, base = '/v1', headers = {}) => ask(who, `${base}/chat/completions`, { model: 'chat', messages, ...more }, headers);
const viaRouter = (more) => chat('native', more, '/api/v1');

async function byPython(t, environment, client, who, expected) {
  if (!process.env.WITH_PYTHON) return t.skip('it runs in the steps python-*');
  const { stdout } = await promisify(execFile)(python(environment), [`${import.meta.dirname}/../lib/gateway_clients.py`, client],
    { env: { GATEWAY: url, KEY: `sk-${who}`, LITELLM_LOCAL_MODEL_COST_MAP: 'True' } });
  return assert.deepEqual(JSON.parse(stdout.trim().split('\n').at(-1)), expected);
}

before(async () => {
  await once(vendor.listen(0, '127.0.0.1'), 'listening');
  cluster = await Cluster.start({ nodes: 1 });
  url = cluster.gatewayUrl(cluster.nodes[0]);
  const of = (kind) => (name, spec) => ({ kind, name, spec });
  const key = (name, spec) => of('key')(name, { team: 'a', client: 'litellm', hash: sha256(`sk-${name}`), ...spec });
  const route = (name, models, spec) => of('route')(name, { targets: models.map((model) => ({ provider: 'shop', model })), ...spec });
  const price = (name, usd) => of('model')(`shop/${name}`, { input_usd_per_mtok: usd, output_usd_per_mtok: 2 * usd,
    cache_write_usd_per_mtok: 3 * usd, max_input_tokens: 8000, max_output_tokens: 100 });
  const budget = (name, match, limit, spec) => of('budget')(name, { match, limit, unit: 'usd', window: { every: 'once' }, ...spec });
  await cluster.apply(
    of('provider')('shop', { dialect: 'openai', base_url: `http://127.0.0.1:${vendor.address().port}`, api_key: { value: 'the-credential' } }),
    price('small', 1), price('large', 10), price('capped', 1), price('closed', 1),
    route('chat', ['small']), route('both', ['small', 'large']), route('vectors', ['text-embedding']), route('down', ['down']),
    route('flaky', ['flaky'], { retries: { last_target: 2 } }), route('cached', ['small'], { cache: { ttl: '1h' } }),
    of('route')('alias', { targets: [{ route: 'chat' }] }),
    of('team')('a', {}), of('team')('listed', { models: ['chat'] }),
    key('marked'), key('native', { client: 'auto' }), key('broke'), key('listed', { team: 'listed' }),
    key('retail', { annotations: { 'litellm/metadata': '{"cut' } }),
    key('ada', { models: ['chat', 'both', 'alias', 'vectors'], can: ['delegate'], annotations: { 'litellm/id': sha256('sk-ada'),
      'litellm/alias': 'Ada "A"', 'litellm/user_id': 'u-1', 'litellm/team_id': 't-1', 'litellm/metadata': '{"plan":"pro"}' } }),
    budget('ada', { key: 'ada' }, 5), budget('ada-large', { key: 'ada', model: 'large' }, 1),
    budget('broke', { key: 'broke' }, 0, { window: { every: 'month' } }), budget('listed', { team: 'listed' }, 7),
    budget('capped', { model: 'capped' }, 0), budget('closed', { model: 'closed' }, 0, { status: 403 }),
    budget('retail', { key: 'retail' }, 9, { counts: 'cost' }),
    of('limit')('ada', { match: { key: 'ada' }, requests_per_minute: 600 }),
    of('limit')('a', { match: { team: 'a' }, requests_per_minute: 500 }),
    of('ratecard')('retail', { match: { key: 'retail' }, markup_percent: 100,
      prices: [{ model: 'alias', input_usd_per_mtok: 7, output_usd_per_mtok: 8 }] }));
  await cluster.until('the keys are known', async () => (await chat('marked')).status === 200);
});
after(async () => {
  vendor.close().closeAllConnections();
  await cluster.stop();
});

test("a marked key keeps LiteLLM's fields and headers on both paths, and other keys are unchanged", async () => {
  const fields = { model: 'down', fallbacks: ['chat'], litellm_session_id: 's', litellm_trace_id: 't', tags: ['x'], drop_params: true };
  for (const base of ['', '/v1']) {
    const { status, headers: h } = await chat('marked', fields, base, { 'x-title': 'Cline' });
    const read = ['response-cost', 'call-id', 'model-group', 'model-api-base', 'attempted-fallbacks', 'attempted-retries'];
    assert.deepEqual([status, ...read.map((name) => h[`x-litellm-${name}`])], [200, '0.00003', 't', 'chat', 'shop', '1', '0']);
    assert.match(h['x-litellm-response-duration-ms'], /^\d+$/);
    assert.equal(h['x-quorate-ignored'], 'drop_params');
  }
  assert.equal((await chat('marked', { model: 'flaky' })).headers['x-litellm-attempted-retries'], '1');
  await chat('marked', { transforms: ['middle-out'] });
  assert.deepEqual(sent.transforms, ['middle-out'], "OpenRouter's fields are for the provider");
  assert.equal((await chat('marked', { api_key: 'mine' })).json.error.param, 'api_key');
  assert.equal((await ask('marked', '/v1/messages', { model: 'chat', max_tokens: 9, messages, litellm_metadata: { tags: ['x'] } })).status, 200);
  assert.equal((await chat('native')).headers['x-litellm-response-cost'], undefined);
  assert.match((await chat('native', { tags: ['x'] }, '')).text, /Unrecognized request argument/);
});

test("errors have the types and phrases that LiteLLM's clients search for", async () => {
  for (const [who, model, status, type, phrase] of [
    ['broke', 'chat', 429, 'budget_exceeded', /. \(ExceededBudget: Budget has been exceeded/],
    ['marked', 'none', 400, 'invalid_request_error', /Invalid model name passed in/],
    ['listed', 'shop/large', 400, 'invalid_request_error', /Invalid model name passed in/],
    ['listed', 'both', 403, 'key_model_access_denied', /not allowed to access model/],
    ['native', 'none', 404, 'invalid_request_error', /lists them\.$/]]) {
    const r = await chat(who, { model });
    assert.deepEqual([r.status, r.json.error.type], [status, type], r.text);
    assert.match(r.json.error.message, phrase);
  }
});

test('the health paths need no key', async () => {
  for (const path of ['/health/liveliness', '/health/liveness']) assert.equal((await ask(null, path)).text, '"I\'m alive!"');
  assert.deepEqual((await ask(null, '/health/readiness')).json, { status: 'healthy', db: 'connected' });
  for (const path of ['/model/info', '/key/info', `/key/info?key=${sha256('sk-ada')}`]) assert.equal((await ask(null, path)).status, 401);
});

test("/model/info has only the key's models, at the prices that it pays", async () => {
  const { json, text } = await ask('ada', '/model/info');
  assert.deepEqual(json.data.map(({ model_name: name, model_info: m }) => [name, m.mode, m.input_cost_per_token, m.max_input_tokens]).sort(), [
    ['alias', 'chat', 1e-6, 8000], ['both', 'chat', 1e-6, 8000], ['both', 'chat', 1e-5, 8000], ['chat', 'chat', 1e-6, 8000],
  ]); // The key's hard budget refuses `vectors`, which has no price.
  assert.doesNotMatch(text, /127\.0\.0\.1|the-credential/);
  for (const [model, input, write] of [['chat', 2e-6, 6e-6], ['shop/large', 2e-5, 6e-5], ['alias', 7e-6, null]]) {
    const [{ model_info: m }, ...others] = (await ask('retail', `/v1/model/info?litellm_model_id=${model}`)).json.data;
    assert.deepEqual([m.input_cost_per_token, m.cache_creation_input_token_cost, others], [input, write, []]);
    const paid = Number((await chat('retail', { model })).headers['x-litellm-response-cost']);
    assert.equal(paid.toFixed(12), (10 * (m.input_cost_per_token + m.output_cost_per_token)).toFixed(12));
  }
});

test('/key/info describes the calling key, and no other', async () => {
  const info = async (who) => (await ask(who, '/key/info')).json.info;
  await chat('ada');
  await cluster.until('the ledger has the cost', async () => (await info('ada')).spend === COST);
  for (const own of ['sk-ada', sha256('sk-ada')]) {
    assert.deepEqual((await ask('ada', `/key/info?key=${own}`)).json, { key: sha256('sk-ada'), info: {
      key_name: 'ada', key_alias: 'Ada "A"', user_id: 'u-1', team_id: 't-1', models: ['chat', 'both', 'alias', 'vectors'], expires: null,
      blocked: false, rpm_limit: 600, tpm_limit: null, max_parallel_requests: null, metadata: { plan: 'pro' }, spend: COST, max_budget: 5,
      budget_duration: null, budget_reset_at: null } });
  }
  for (const other of ['sk-ada', sha256('sk-ada'), 'ada', 'none']) assert.equal((await ask('marked', `/key/info?key=${other}`)).status, 403);
  const broke = await info('broke');
  assert.deepEqual([broke.max_budget, broke.budget_duration], [0, '1mo']);
  for (const { spend, max_budget: most, metadata } of [await info('retail'), await info('listed')]) {
    assert.deepEqual([spend, most, metadata], [undefined, null, {}], "neither our cost nor the team's budget is shown");
  }
  const { key } = (await ask('ada', '/v1/quorate/keys', { amount: 0.5 })).json;
  const child = (await ask(null, '/key/info', undefined, { authorization: `Bearer ${key}` })).json.info;
  assert.deepEqual([child.max_budget, child.spend, child.metadata, child.user_id], [0.5, 0, {}, null]);

  await cluster.apply({ kind: 'budget', name: 'all', spec: { match: { team: 'listed' }, each: 'key', mode: 'soft', unit: 'usd', limit: 1000, window: { every: 'once' } } });
  await cluster.until('the soft budget applies', async () => (await info('listed')).spend === 0);
  await chat('listed');
  await cluster.until('it counts for the key', async () => (await info('listed')).spend === COST);
  assert.equal((await info('listed')).max_budget, null);
});

test("LiteLLM's own client and types accept the responses", (t) => byPython(t, 'litellm', 'litellm', 'ada', {
  key: ['Ada "A"', 5, 600], unknown: [], models: ['alias', 'both', 'both~2', 'chat', 'vectors'], price: 1e-6, ready: 'healthy' }));

test("Portkey's names work for speech and transcription", async () => {
  for (const [options, model, asked] of [[{}, '@shop/tts', 'tts'], [{ provider: '@shop' }, 'tts', 'tts'], [{ config: 'chat' }, '@shop/tts', 'tts']]) {
    const { audio } = new Portkey({ apiKey: 'sk-native', baseURL: `${url}/v1`, ...options });
    assert.equal(await (await audio.speech.create({ model, input: 'hi', voice: 'alloy' })).text(), asked);
    assert.equal((await audio.transcriptions.create({ model, file: new File(['ID3'], 'a.mp3') })).text, asked);
  }
  assert.equal((await ask('ada', '/v1/audio/speech', { model: '@shop/tts', input: 'hi' })).status, 403);
});

test("Portkey's Python SDK works", (t) => byPython(t, 'clients', 'portkey', 'native', { speech: 'tts', text: 'whisper', listed: true }));

const ERRORS = ['NotFoundResponseError', 'BadRequestResponseError', 'PaymentRequiredResponseError'];

test("OpenRouter's SDK gets the cost, pages of models and typed errors", async () => {
  const router = new OpenRouter({ apiKey: 'sk-native', serverURL: `${url}/api/v1`, retryConfig: { strategy: 'none' } });
  const parts = await Array.fromAsync(await router.chat.send({ chatRequest: { model: 'chat', messages, stream: true } }));
  assert.equal(parts.at(-1).usage.cost, COST);
  for (const [i, model] of ['none', 'shop/rejects', 'shop/capped'].entries()) {
    await assert.rejects(router.chat.send({ chatRequest: { model, messages } }), { name: ERRORS[i] });
    await assert.rejects(router.responses.send({ responsesRequest: { model, input: 'hi' } }), { name: new RegExp(`^(Responses)?${ERRORS[i]}$`) });
  }
  const ids = async (query) => (await ask('ada', `/api/v1/models${query}`)).json.data.map((m) => m.id);
  assert.deepEqual(await ids('?offset=1&limit=2'), (await ids('')).slice(1, 3));
});

test("OpenRouter's Python SDK works", (t) => byPython(t, 'clients', 'openrouter', 'native', {
  endpoints: [['/api/v1/chat/completions'], ['/api/v1/embeddings']], cost: COST, stream: [COST], errors: ERRORS }));

test("OpenRouter's defaults spare caches, other paths and set statuses", async () => {
  await viaRouter({ model: 'cached' });
  assert.match((await viaRouter({ model: 'cached' })).headers['x-quorate-cache'], /hit|shared/);
  assert.equal((await viaRouter({ usage: { include: false } })).json.usage.cost, undefined);
  assert.equal((await chat('native', {}, '/v1', { 'x-title': 'App' })).json.usage.cost, undefined);
  assert.equal((await viaRouter({ model: 'shop/closed' })).status, 403);
});
