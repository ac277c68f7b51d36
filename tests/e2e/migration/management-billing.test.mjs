// Follows the calls with which amazee.ai, BayLeaf and Gram hand out credit and bill for it, on three nodes.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import { json as readJson } from 'node:stream/consumers';
import test, { after, before } from 'node:test';
import { promisify } from 'node:util';
import { OpenRouter } from '@openrouter/sdk';
import { Cluster } from '../lib/cluster.mjs';
import { dialects } from '../lib/dialects.mjs';
import { refusesList } from '../lib/provider.mjs';
import { python } from '../lib/python.mjs';

const sha256 = (text) => createHash('sha256').update(text).digest('hex');
const day = (n) => new Date(Date.now() + n * 86400000).toISOString().slice(0, 10);
const PERIOD = { start_date: day(-1), end_date: day(1) };
const micros = (usd) => Math.round(usd * 1e6);
const sum = (rows) => rows.reduce((total, row) => total + micros(row.spend), 0);
const bills = new Map();
let cluster, turn = 0, served = 0;

// It bills millionths of a dollar to the key whose hash is the prompt.
const vendor = http.createServer(async (q, r) => {
  if (refusesList(q, r)) return;
  const sent = await readJson(q);
  const output = Math.min(7, sent.max_tokens ?? sent.max_completion_tokens), payer = sent.messages[0].content;
  bills.set(payer, (bills.get(payer) ?? 0) + 10 + 1000 * output);
  const { body } = dialects.chat.answer({ text: 'hello', end: 'stop', usage: { input: 10, cached: 0, output } }, sent.stream);
  r.writeHead(200, { 'content-type': sent.stream ? 'text/event-stream' : 'application/json' })
    .end(body.replaceAll('"id":"c"', `"id":"chatcmpl-${served++}"`));
});
const billed = (key) => bills.get(sha256(key)) ?? 0;
const nextUrl = () => cluster.gatewayUrl(cluster.nodes[turn++ % 3]);

async function ask(method, path, fields, token = cluster.token) {
  const query = method === 'GET' && fields ? `?${new URLSearchParams(fields)}` : '';
  const r = await fetch(nextUrl() + path + query,
    { method, headers: { authorization: `Bearer ${token}` }, body: query ? undefined : JSON.stringify(fields) });
  const text = await r.text();
  return { status: r.status, text, json: text.startsWith('data:') ? null : JSON.parse(text) };
}

async function ok(...args) {
  const r = await ask(...args);
  assert.ok(r.status < 300, `${args[1]}: ${r.status} ${r.text}`);
  return r.json;
}
const get = (...args) => ok('GET', ...args);
const post = (...args) => ok('POST', ...args);
const chat = (key, base = '', more = {}) => ask('POST', `${base}/v1/chat/completions`,
  { model: 'chat', max_tokens: 10, messages: [{ role: 'user', content: sha256(key) }], ...more }, key);
const logs = (filter, token) => get('/spend/logs', { ...PERIOD, summarize: 'False', ...filter }, token);
const activity = (of, filter, token) => get(`/${of}/daily/activity`, { ...PERIOD, page: 1, page_size: 1000, ...filter }, token);

// Records and usage follow the response, and reach the nodes one by one.
const becomes = (read, expected) => cluster.until(String(read), async () => {
  for (let i = 0; i < 3; i++) assert.deepEqual(await read(), expected);
  return true;
});

async function exhaust(key, limit, base = '') {
  await cluster.until('the budget is used up', async () => {
    const all = await Promise.all(Array.from({ length: 9 }, () => chat(key, base)));
    return all.some((r) => r.status === (base ? 402 : 429)) && billed(key) > micros(limit - 0.011);
  });
  assert.ok(billed(key) <= micros(limit), `${billed(key)} was spent`);
}

async function byPython(environment, client, expected) {
  const { stdout } = await promisify(execFile)(python(environment), [`${import.meta.dirname}/../lib/gateway_clients.py`, client],
    { env: { GATEWAY: nextUrl(), KEY: cluster.token, LITELLM_LOCAL_MODEL_COST_MAP: 'True' } });
  assert.deepEqual(JSON.parse(stdout.trim().split('\n').at(-1)), expected);
}

before(async () => {
  await once(vendor.listen(0, '127.0.0.1'), 'listening');
  cluster = await Cluster.start();
  await cluster.apply(
    { kind: 'provider', name: 'shop', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${vendor.address().port}` } },
    { kind: 'model', name: 'shop/small', spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 1000, max_output_tokens: 10 } },
    { kind: 'route', name: 'chat', spec: { targets: [{ provider: 'shop', model: 'small' }] } },
    { kind: 'setting', name: 'management', spec: { serve: true } });
  await becomes(logs, []);
});
after(async () => {
  vendor.close().closeAllConnections();
  await cluster.stop();
});

test('amazee.ai: a customer spends, starts a new cycle and leaves, and every report equals the bill', async () => {
  const team = { team_id: 'Zurich_1_7' }, user = { user_id: 'user 42' };
  const caps = { duration: '365d', budget_duration: '30d', max_budget: 0.05, rpm_limit: 500, spend: 0 };
  await post('/team/new', { ...team, team_alias: 'Acme', max_budget: 0 });
  await post('/user/new', { ...user, user_email: 'ada@example.com', auto_create_key: false });
  await post('/team/member_add', { ...team, member: { ...user, role: 'user' } });
  const { key } = await post('/key/generate', { ...team, ...user, ...caps, models: ['all-team-models'], aliases: {}, config: {},
    key_alias: 'ada_-_site', metadata: { service_account_id: 'ada@example.com', amazeeai_user_id: '42' },
    allowed_routes: ['llm_api_routes', '/model/info'] });
  const hash = sha256(key);
  assert.ok((await get('/model/info', undefined, key)).data.some((m) => m.model_name === 'chat'));
  assert.equal((await chat(key)).status, 429, 'the pool is empty');
  await post('/team/update', { ...team, max_budget: 1 });
  await exhaust(key, 0.05);
  await becomes(async () => micros((await get('/key/info', { key })).info.spend), billed(key));
  await post('/key/update', { key, ...caps, blocked: false });
  await exhaust(key, billed(key) / 1e6 + 0.05);
  assert.deepEqual((await get('/key/list', { ...team, page: 1, size: 100, return_full_object: true })).keys.map((k) => k.token), [hash]);

  const bill = billed(key);
  const reconcile = async () => {
    for (const filter of [{}, { api_key: key }, { api_key: hash }, user]) {
      await becomes(async () => sum(await logs(filter)), bill);
      await becomes(async () => micros((await activity('user', filter)).metadata.total_spend), bill);
    }
  };
  await reconcile();
  const { results: [today, ...others], metadata } = await activity('team', { team_ids: `none,${team.team_id}`, end_date: day(0) });
  const { entities, api_keys: keys, models, providers } = today.breakdown;
  assert.deepEqual([today.date, others, metadata.has_more, today.metrics.successful_requests], [day(0), [], false, served]);
  for (const part of [today, entities[team.team_id], keys[hash], models.small.api_key_breakdown[hash], providers.shop]) {
    assert.equal(micros(part.metrics.spend), bill);
  }
  assert.deepEqual(keys[hash].metadata, { key_alias: 'ada_-_site', ...team, ...user });
  const [sums] = await get('/spend/logs', PERIOD);
  assert.deepEqual([sums.spend, sums[hash], sums.users[user.user_id], sums.models.small].map(micros), Array(4).fill(bill));

  const page = (n, more) => get('/spend/logs/v2', { ...team, api_key: hash, start_date: '1970-01-01 00:00:00',
    end_date: `${day(0)} 23:59:59`, page: n, page_size: 4, sort_by: 'startTime', sort_order: 'desc', status_filter: 'success', ...more });
  const { total, total_pages: pages } = await page(1);
  const rows = (await Promise.all(Array.from({ length: pages }, (_, i) => page(i + 1)))).flatMap((p) => p.data);
  assert.deepEqual([total, new Set(rows.map((r) => r.request_id)).size, sum(rows)], [served, served, bill]);
  assert.deepEqual(rows.map((r) => r.startTime), rows.map((r) => r.startTime).sort().reverse());
  assert.equal((await page(1, { model: 'small', model_group: 'chat', key_alias: 'ada_-_site', min_spend: 0.001, sort_by: 'spend' })).total, total);
  for (const name of ['api_key', 'user_id', 'team_id', 'key_alias', 'request_id', 'session_id', 'end_user', 'model', 'model_group']) {
    assert.equal((await page(1, { [name]: '" or *' })).total, 0, name);
  }
  for (const id of [rows[0].request_id, 'chatcmpl-0']) assert.equal((await get('/spend/logs', { request_id: id })).length, 1);

  await post('/key/delete', { keys: [key] });
  assert.equal((await chat(key)).status, 401);
  await reconcile();
  await post('/team/member_delete', { ...team, ...user });
  await post('/user/delete', { user_ids: [user.user_id] });
  await post('/team/delete', { team_ids: [team.team_id] });
  const [kept] = (await page(1)).data;
  assert.deepEqual([kept.api_key, kept.team_id], [hash, team.team_id]);
});

test("LiteLLM's types accept the reports", () => byPython('litellm', 'litellm-reports', {
  logs: [...bills.values()][0], user: [...bills.values()][0], team: [...bills.values()][0] }));

test('BayLeaf: a student gets a daily allowance, and a second key under the same name', async () => {
  const fields = { name: 'BayLeaf API for ada', limit: 0.04, limit_reset: 'daily' };
  const { key, data } = await post('/api/v1/keys', fields), path = `/api/v1/keys/${data.hash}`;
  assert.match(key, /^sk-or-v1-/);
  assert.deepEqual(data, { ...data, ...fields, hash: sha256(key), limit_remaining: 0.04, usage: 0, disabled: false });
  await exhaust(key, 0.04, '/api');
  const figures = ({ data: d }) => [d.usage, d.usage_daily, d.usage_weekly, d.usage_monthly, d.limit - d.limit_remaining].map(micros);
  await becomes(async () => figures(await get(path)), Array(5).fill(billed(key)));
  await becomes(async () => figures(await get('/api/v1/auth/key', undefined, key)), Array(5).fill(billed(key)));
  const second = await post('/api/v1/keys', fields);
  assert.equal((await ask('GET', path, undefined, second.key)).status, 401);
  assert.equal((await get('/api/v1/key', undefined, second.key)).data.usage, 0);
  assert.equal((await ok('DELETE', path)).deleted, true);
  assert.deepEqual([(await chat(key, '/api')).status, (await ask('GET', path)).json.error.code], [401, 404]);
  await becomes(async () => sum(await logs({ api_key: data.hash })), billed(key));
});

test('Gram: an organization is billed by generation, upgrades its plan, and is disabled', async () => {
  const first = served;
  const { key, data } = await post('/api/v1/keys', { name: 'gram-prod-1', label: 'acme', limit: 0.03, limit_reset: 'monthly' });
  const change = async (fields) => (await ok('PATCH', `/api/v1/keys/${data.hash}`, fields)).data;
  assert.match((await chat(key, '/api', { stream: true })).text, /"cost":0.00701/);
  await exhaust(key, 0.03, '/api');
  assert.equal((await change({ limit: 0.06, limit_reset: 'monthly' })).limit, 0.06);
  await exhaust(key, 0.06, '/api');
  await becomes(async () => micros((await get('/api/v1/key', undefined, key)).data.usage_monthly), billed(key));
  const cost = async (_, i) => ({ spend: (await get('/api/v1/generation', { id: `chatcmpl-${first + i}` }, key)).data.total_cost });
  await becomes(async () => sum(await Promise.all(Array.from({ length: served - first }, cost))), billed(key));
  assert.equal((await ask('GET', '/api/v1/generation', { id: `chatcmpl-${first - 1}` }, key)).status, 404, "it is another key's");
  const off = await change({ disabled: true });
  assert.deepEqual([off.name, off.limit, off.limit_reset, (await chat(key, '/api')).status], ['gram-prod-1', 0.06, 'monthly', 401]);
  const names = async (query) => (await get('/api/v1/keys', query)).data.map((k) => k.name);
  assert.deepEqual(await names(), ['BayLeaf API for ada']);
  assert.deepEqual(await names({ include_disabled: true, offset: 1 }), [(await names({ include_disabled: true }))[1]]);
  const free = await change({ disabled: false, limit: null, limit_reset: null });
  assert.deepEqual([free.limit, free.limit_remaining, free.limit_reset, (await chat(key, '/api')).status], [null, null, null, 200]);
});

test("OpenRouter's SDK manages a key", async () => {
  const sdk = (apiKey) => new OpenRouter({ apiKey, serverURL: `${nextUrl()}/api/v1`, retryConfig: { strategy: 'none' } });
  const { apiKeys } = sdk(cluster.token), expiresAt = new Date(day(9));
  const { key, data: { hash } } = await apiKeys.create({ requestBody: { name: 'sdk', limit: 1, limitReset: 'weekly', expiresAt } });
  await apiKeys.update({ hash, requestBody: { name: 'renamed' } });
  const { data } = await apiKeys.get({ hash });
  assert.deepEqual([data.name, data.limitReset, data.expiresAt], ['renamed', 'weekly', expiresAt]);
  assert.match(JSON.stringify(await apiKeys.list()), /renamed/);
  assert.equal((await sdk(key).apiKeys.getCurrentKeyMetadata()).data.limit, 1);
  const { id } = (await chat(key, '/api')).json;
  await becomes(async () => (await sdk(key).generations.getGeneration({ id })).data.totalCost, 0.00701);
  await apiKeys.delete({ hash });
  await assert.rejects(apiKeys.get({ hash }), { name: 'NotFoundResponseError' });
});

test("OpenRouter's Python SDK manages a key", () => byPython('clients', 'openrouter-keys', { limits: [1, 2, 2, 2, 2], cost: 0.00701 }));

test("a team's admin sees only that team, at the prices that it pays, and a child key sees nothing", async () => {
  const key = 'sk-retail';
  await cluster.apply({ kind: 'team', name: 'retail', spec: {} },
    { kind: 'key', name: 'retail', spec: { team: 'retail', hash: sha256(key), can: ['delegate'] } },
    { kind: 'ratecard', name: 'retail', spec: { match: { team: 'retail' }, markup_percent: 100 } });
  const { secret } = await cluster.admin('POST', 'tokens', { name: 'lead', team: 'retail' });
  await becomes(async () => (await chat(key)).status, 200);
  await becomes(async () => sum(await logs({}, secret)), 2 * billed(key));
  await becomes(async () => micros((await activity('team', {}, secret)).metadata.total_spend), 2 * billed(key));
  await becomes(async () => micros((await get('/api/v1/key', undefined, key)).data.usage), 2 * billed(key));
  assert.equal((await get('/spend/logs/v2', { ...PERIOD, max_spend: 0.01, status_filter: 'success' }, secret)).total, 0, 'our cost is hidden');
  assert.deepEqual((await activity('team', { team_ids: 'Zurich_1_7' }, secret)).results, []);
  assert.deepEqual((await get('/api/v1/keys', undefined, secret)).data, []);
  const [{ hash }] = (await get('/api/v1/keys')).data;
  for (const method of ['GET', 'PATCH', 'DELETE']) {
    assert.equal((await ask(method, `/api/v1/keys/${hash}`, method === 'PATCH' ? { limit: 9 } : undefined, secret)).status, 404);
  }
  const child = await post('/v1/quorate/keys', { amount: 1 }, key);
  for (const path of ['key', 'generation?id=x']) {
    await becomes(async () => (await ask('GET', `/api/v1/${path}`, undefined, child.key)).status, 403);
  }
});

test('wrong input is refused, and a period without requests is empty', async () => {
  for (const path of ['/spend/logs', '/spend/logs/v2', '/user/daily/activity', '/team/daily/activity']) {
    for (const wrong of [{ start_date: 'yesterday' }, { end_date: '2026-13-01 00:00:00' }, { exclude_team_ids: 'a' }, { page: 0 }]) {
      assert.equal((await ask('GET', path, { ...PERIOD, ...wrong })).status, 400, `${path} ${JSON.stringify(wrong)}`);
    }
  }
  for (const wrong of [{ name: null }, { limit: -1 }, { limit: 'much' }, { limit_reset: 'often' }, { expires_at: 'soon' }, { expires_at: 5 }]) {
    assert.equal((await ask('POST', '/api/v1/keys', { name: 'x', ...wrong })).json.error?.code, 400, JSON.stringify(wrong));
  }
  assert.deepEqual([await logs({ end_date: day(0) }), await get('/spend/logs', { ...PERIOD, end_date: day(0) })], [[], []]);
  for (const none of [{ page: 2 }, { end_date: day(-1) }, { start_date: day(1) }, { user_id: 'x' }, { model: 'x' }]) {
    assert.deepEqual((await activity('user', none)).results, []);
  }
});

test('logs that take several batches have each request once', async () => {
  const { key } = await post('/key/generate', {});
  await Promise.all(Array.from({ length: 21 }, async () => {
    for (let i = 0; i < 100; i++) assert.equal((await chat(key)).status, 200);
  }));
  await becomes(async () => (await get('/spend/logs/v2', { ...PERIOD, api_key: key, page_size: 1 })).total, 2100);
  const rows = await logs({ api_key: key });
  assert.deepEqual([new Set(rows.map((r) => r.request_id)).size, sum(rows)], [2100, billed(key)]);
});

test('without records, the logs are an error and not an empty bill', async (t) => {
  const bare = await Cluster.start({ nodes: 1, more: 'records: {size: 0}' });
  t.after(() => bare.stop());
  await bare.apply({ kind: 'setting', name: 'management', spec: { serve: true } });
  await bare.until('management is on', () => bare.admin('GET', 'adapter/key/list'));
  await assert.rejects(bare.admin('GET', 'adapter/spend/logs'), /records/i);
});
