// Follows the calls with which amazee.ai hands out credit and bills for it, on three nodes.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import { json as readJson } from 'node:stream/consumers';
import test, { after, before } from 'node:test';
import { promisify } from 'node:util';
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

test("a team's admin sees only that team, at the prices that it pays", async () => {
  const key = 'sk-retail';
  await cluster.apply({ kind: 'team', name: 'retail', spec: {} },
    { kind: 'key', name: 'retail', spec: { team: 'retail', hash: sha256(key), can: ['delegate'] } },
    { kind: 'ratecard', name: 'retail', spec: { match: { team: 'retail' }, markup_percent: 100 } });
  const { secret } = await cluster.admin('POST', 'tokens', { name: 'lead', team: 'retail' });
  await becomes(async () => (await chat(key)).status, 200);
  await becomes(async () => sum(await logs({}, secret)), 2 * billed(key));
  await becomes(async () => micros((await activity('team', {}, secret)).metadata.total_spend), 2 * billed(key));
  assert.equal((await get('/spend/logs/v2', { ...PERIOD, max_spend: 0.01, status_filter: 'success' }, secret)).total, 0, 'our cost is hidden');
  assert.deepEqual((await activity('team', { team_ids: 'Zurich_1_7' }, secret)).results, []);
});

test('wrong input is refused, and a period without requests is empty', async () => {
  for (const path of ['/spend/logs', '/spend/logs/v2', '/user/daily/activity', '/team/daily/activity']) {
    for (const wrong of [{ start_date: 'yesterday' }, { end_date: '2026-13-01 00:00:00' }, { exclude_team_ids: 'a' }, { page: 0 }]) {
      assert.equal((await ask('GET', path, { ...PERIOD, ...wrong })).status, 400, `${path} ${JSON.stringify(wrong)}`);
    }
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
