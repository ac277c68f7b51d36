// Tests LiteLLM's routes for keys on three nodes, and who may call them.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import test, { after, before } from 'node:test';
import { promisify } from 'node:util';
import { managedCluster, sha256 } from '../lib/managed-keys.mjs';
import { python } from '../lib/python.mjs';

const cleanups = [];
let cluster, vendor, ask, ok, chat, info, hasSpent;
before(async () => {
  ({ cluster, vendor, ask, ok, chat, info, hasSpent } = await managedCluster({ after: (f) => cleanups.push(f) }, { workers: 2 }));
});
after(() => Promise.all(cleanups.map((f) => f())));

const times = (n, f) => Promise.all(Array.from({ length: n }, (_, i) => f(i)));
const all = async (kind) => (await cluster.admin('GET', `${kind}?limit=10000`)).items;
const rulesOf = async (kind, hash) => (await all(kind)).filter((r) => r.spec.annotations?.['litellm/id'].endsWith(hash));
const has = (actual, expected) => assert.deepEqual(Object.fromEntries(Object.keys(expected).map((k) => [k, actual[k]])), expected);
function refused(r, status, pattern) {
  assert.equal(r.status, status, r.text);
  assert.match(r.json.error.message, pattern);
}

test('simultaneous calls all succeed, but only one gets an alias', async () => {
  const [{ key }] = await times(9, () => ok('/key/generate', {}));
  const same = await times(6, () => ask('/key/generate', { key_alias: 'one & only' }));
  assert.deepEqual(same.map((r) => r.status).sort(), [200, 400, 400, 400, 400, 400]);
  assert.equal((await ok('/key/list?key_alias=one+%26+only')).total_count, 1);
  const changes = [{ rpm_limit: 5 }, { tpm_limit: 600 }, { max_budget: 7 }, { spend: 2 }, { spend: 2 }, { metadata: { a: 1 } }, { key_alias: 'b' }];
  await Promise.all(changes.map((change) => ok('/key/update', { key, ...change })));
  has(await info(key), Object.assign({}, ...changes));
});

test("Buttercup's job gets a key with the master key, and its agents stop at the budget", async () => {
  const token = 'sk-the-master-key', body = { user: 'crs', max_budget: 0.1 };
  await cluster.key({ team: 'litellm', hash: sha256(token) });
  await cluster.caughtUp();
  refused(await ask('/key/generate', body, { token }), 401, /token create NAME --hash/);
  await cluster.ctl('token', 'create', 'master', '--hash', sha256(token));
  await cluster.caughtUp();
  await assert.rejects(cluster.admin('POST', 'tokens', { name: 'twin', hash: sha256(token) }), /409/);
  const headers = { authorization: `Bearer ${token}` };
  assert.equal((await fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/keys`, { headers })).status, 401);
  assert.equal((await chat(token)).status, 200);
  await ok('/health/readiness');
  const made = await ask('/key/generate', body, { token }), { key } = made.json;
  assert.equal(made.headers.get('x-quorate-ignored'), 'user');
  assert.equal((await cluster.admin('GET', 'audit')).changes.findLast((c) => c.kind === 'key').who, 'master');
  vendor.asked.length = 0;
  for (const [limit, responses] of [[0.1, 10], [0.15, 15]]) {
    await ok('/key/update', { key, max_budget: limit }, { headers: { 'x-goog-api-key': token } });
    await cluster.until('the budget is spent', async () => (await times(18, () => chat(key))) && vendor.asked.length >= responses);
    await hasSpent(key, limit);
    assert.match((await chat(key)).text, /Budget has been exceeded/);
    assert.equal(vendor.asked.length, responses);
  }
  await cluster.until('the logs add up', async () => {
    const logs = await ok(`/spend/logs?api_key=${sha256(key)}`, undefined, { token });
    return logs.reduce((sum, row) => sum + row.spend, 0).toFixed(6) === '0.150000';
  });
  assert.deepEqual(await ok('/key/delete', { keys: [key] }, { token }), { deleted_keys: [key] });
  await cluster.admin('DELETE', 'tokens/master');
  await cluster.caughtUp();
  assert.equal((await ask('/key/list', undefined, { token })).status, 401);
});

test('each change holds at every node that has confirmed it', async () => {
  const key = 'sk-chosen-by-the-caller';
  for (const [route, body, works] of [['generate', { key, max_budget: 1 }, true], ['block', { key }, false], ['unblock', { key }, true],
    ['update', { key, models: ['other'] }, false], ['update', { key, models: [] }, true], ['update', { key, max_budget: 0 }, false],
    ['update', { key, max_budget: 1 }, true], ['update', { key, duration: '0s' }, false],
    ['update', { key, duration: null }, true], ['delete', { keys: [sha256(key)] }, false]]) {
    const r = await ask(`/key/${route}`, body);
    assert.equal(r.status, 200, r.text);
    for (const node of cluster.nodes.filter((n) => !r.headers.get('x-quorate-unconfirmed')?.includes(n.name))) {
      assert.equal((await chat(key, node)).status === 200, works, `${route} ${JSON.stringify(body)}`);
    }
  }
  assert.equal((await ok('/key/generate', { key })).spend, 0, 'it does not inherit the deleted budget');
  refused(await ask('/key/generate', { key }), 400, /already exists/);
});

test('spending counts without a limit, and survives changes of the limit', async () => {
  const { key, token } = await ok('/key/generate', { spend: 0.5 });
  await chat(key);
  await hasSpent(key, 0.51);
  has(await ok('/key/update', { key, max_budget: 0.51 }), { spend: 0.51, max_budget: 0.51 });
  has((await rulesOf('budgets', token))[0].spec, { mode: 'hard', clamp: undefined, lost_calls: undefined });
  await cluster.caughtUp();
  assert.notEqual((await chat(key)).status, 200);
  has(await ok('/key/update', { key, spend: 0, max_budget: 0.2 }), { spend: 0, max_budget: 0.2 });
  await cluster.caughtUp();
  for (const node of cluster.nodes) assert.equal((await chat(key, node)).status, 200);
  await hasSpent(key, 0.03);
  has(await ok('/key/update', { key, max_budget: null }), { spend: 0.03, max_budget: null });
  has(await ok('/key/update', { key, max_budget: 0.1 + 0.2, budget_duration: '10d' }), { spend: 0.03, max_budget: 0.3 });
  has(await ok('/key/update', { key, max_budget: 1e-7 }), { max_budget: 1e-7 });
  has(await ok('/key/update', { key, spend: 3, budget_duration: '365d' }), { spend: 3, budget_duration: '365d' });
});

test('another window is no second budget, not even for a moment', async () => {
  await ok('/team/new', { team_id: 'periods' });
  const member = { team_id: 'periods', user_id: 'pat' };
  await ok('/team/member_add', { team_id: 'periods', member: { user_id: 'pat' }, max_budget_in_team: 1 });
  const { key } = await ok('/key/generate', { ...member, max_budget: 0.01 });
  await cluster.until('one request is served', async () => (await chat(key)).status === 200);
  await hasSpent(key, 0.01);
  await cluster.until('the member has spent', async () => (await ok('/team/member_update', member)).spend === 0.01);
  vendor.asked.length = 0;
  for (const window of [{ budget_duration: '10d' }, { budget_duration: '3d' }, { budget_duration: null }]) {
    let changed;
    await Promise.all([ok('/key/update', { key, ...window }).finally(() => { changed = true; }),
      times(3, async () => { while (!changed) await chat(key); })]);
    has(await ok('/team/member_update', { ...member, ...window }), { spend: 0.01, ...window });
  }
  assert.deepEqual([vendor.asked.length, (await info(key)).spend], [0, 0.01]);
});

test("a key is under its owner's budget, even if both are created at once", async () => {
  const made = await times(8, (i) => Promise.all([ok('/key/generate', { user_id: `racer${i}` }),
    ok('/user/new', { user_id: `racer${i}`, max_budget: 0, auto_create_key: false })]));
  await cluster.caughtUp();
  for (const [{ key }] of made) assert.match((await chat(key)).text, /Budget has been exceeded/);
});

test("a key that moves keeps an admin's pin, and its rate limit", async () => {
  const { key, token } = await ok('/key/generate', { rpm_limit: 0 }), [{ name }] = await rulesOf('keys', token);
  await cluster.admin('PATCH', `keys/${name}`, { pin: { user: 'watched' } });
  await ok('/key/update', { key, team_id: (await ok('/team/new', {})).team_id });
  assert.deepEqual((await cluster.admin('GET', `keys/${name}`)).spec.pin, { user: 'watched' });
  await cluster.caughtUp();
  assert.equal((await chat(key)).status, 429);
});

test('a node that is leaving still serves the routes', async (t) => {
  const own = await managedCluster(t, { nodes: 1, limits: 'lame_duck: 60s' }), [node] = own.cluster.nodes;
  node.process.kill('SIGTERM');
  await own.cluster.until('it is leaving', async () => (await own.ask('/readyz')).status === 503);
  const { status } = await own.ask('/key/generate', {});
  await own.cluster.kill(node);
  assert.equal(status, 200);
});

test('null removes a field, omission keeps it, and so does what an admin has added', async () => {
  const fields = { key_alias: 'full', user_id: 'ada', models: ['chat', 'My model'], metadata: { plan: { seats: 2 } }, max_budget: 5,
    budget_duration: '30d', rpm_limit: 10, tpm_limit: 1000, max_parallel_requests: 2, model_rpm_limit: { chat: 3 },
    model_tpm_limit: { 'My model': 40 }, model_max_budget: { chat: { budget_limit: 1, time_period: '1d' } } };
  const { key, ...made } = await ok('/key/generate', { ...fields, duration: '1mo', guardrails: [], budget_id: null });
  has(made, { ...fields, token: sha256(key), token_id: sha256(key), team_id: null, key_name: `sk-...${key.slice(-4)}` });
  assert.deepEqual(await ok('/key/update', { key, ...await info(key) }), { key, ...made }, 'what was read can be written back');
  const [{ name }] = await rulesOf('keys', made.token);
  await cluster.admin('PATCH', `keys/${name}`, { max_output_tokens: 9 });
  has(await ok('/key/update', { key_alias: 'full', rpm_limit: 11 }), { ...fields, rpm_limit: 11, expires: made.expires });
  has(await ok('/key/update', { key, ...Object.fromEntries(Object.keys(fields).map((f) => [f, null])) }),
    { key_alias: null, models: [], metadata: {}, max_budget: null, budget_duration: null, rpm_limit: null, model_max_budget: {} });
  assert.deepEqual(await rulesOf('limits', made.token), []);
  assert.equal((await cluster.admin('GET', `keys/${name}`)).spec.max_output_tokens, 9);
  await ok('/key/update', { key, ...fields });
  await ok('/key/delete', { key_aliases: ['full'] });
  assert.deepEqual([...await rulesOf('limits', made.token), ...await rulesOf('budgets', made.token)], []);
  refused(await ask(`/key/info?key=${key}`), 404, /not found/);
  refused(await ask('/key/delete', { keys: [key] }), 404, /No keys found/);
  await ok('/key/generate', { key_alias: 'full' });
});

test('a restriction is enforced or refused, and a refusal changes nothing', async () => {
  const known = await all('keys');
  for (const body of [{ guardrails: ['pii'] }, { budget_id: 'tier' }, { tpd_limit: 0 }, { allowed_routes: ['/embeddings'] },
    { key_type: 'read_only' }, { object_permission: { mcp_servers: ['a'] } }, { metadata: { guardrails: ['pii'] } }, { max_budget: -1 },
    { max_budget: 'much' }, { max_budget: '' }, { budget_duration: '30s' }, { duration: 'soon' }, { models: [7] }, { models: 'chat' },
    { key: 'sk-1234' }, { key_alias: 'x'.repeat(600) }, { model_max_budget: { chat: { limit: 1 } } }, { model_rpm_limit: { chat: {} } },
    { metadata: { model_rpm_limit: 5 } }, { prompts: ['a'] }, { metadata: { allowed_vector_store_indexes: ['a'] } },
    { dry_run: true }, []]) {
    const r = await ask('/key/generate', body);
    assert.deepEqual([r.status, r.json.error?.code], [400, '400'], JSON.stringify(body));
  }
  refused(await ask('/key/generate', { team_id: 'absent' }), 404, /Team not found/);
  refused(await ask('/key/generate', { padding: 'x'.repeat(300000) }), 413, /256 KiB/);
  refused(await ask('/key/list?organization_id=a'), 400, /organization_id/);
  refused(await ask('/key/regenerate', {}), 501, /quoratectl key rotate/);
  assert.deepEqual(await all('keys'), known);
  const r = await ask('/key/generate', { soft_budget: 1, metadata: { password: 'hunter2' } });
  assert.deepEqual([r.headers.get('x-quorate-ignored'), r.json.metadata], ['soft_budget, metadata.*', {}]);
});

test("a team's admin manages and pages through only that team's keys", async () => {
  await cluster.apply({ kind: 'team', name: 'ours', spec: {} });
  const as = { token: (await cluster.admin('POST', 'tokens', { name: 'lead', team: 'ours' })).secret };
  const made = await times(3, () => ok('/key/generate', { max_budget: 1, rpm_limit: 5 }, as)), { key } = made[0];
  const pages = await times(2, (i) => ok(`/key/list?size=2&page=${i + 1}`, undefined, as));
  assert.deepEqual(pages.flatMap((p) => p.keys).sort(), made.map((k) => k.token).sort());
  has(pages[1], { total_count: 3, current_page: 2, total_pages: 2 });
  await ok('/key/update', { key, max_budget: 0 }, as);
  await ok('/key/delete', { keys: [made[1].key] }, as);
  const capped = await ok('/key/generate', { team_id: 'ours', max_budget: 1 });
  for (const [route, body] of [['update', { key: capped.key, max_budget: 2 }], ['update', { key, spend: 1 }], ['generate', { key: `${key}x` }]]) {
    assert.equal((await ask(`/key/${route}`, body, as)).status, 403, JSON.stringify(body));
  }
  await ok('/key/update', { key, team_id: null });
  await cluster.caughtUp();
  assert.match((await chat(key)).text, /Budget has been exceeded/, 'its budget moves with it');
  assert.equal((await ask('/key/block', { key }, as)).status, 404);
});

test('a refused call does not put the secret in its path into the audit log', async () => {
  const { key } = await ok('/key/generate', {});
  const { secret: token } = await cluster.admin('POST', 'tokens', { name: 'onlooker', role: 'read' });
  await cluster.caughtUp();
  const headers = { authorization: `Bearer ${token}` };
  assert.equal((await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/api/v1/keys/${key}`, { method: 'DELETE', headers })).status, 403);
  const audit = async () => JSON.stringify(await cluster.admin('GET', 'audit?limit=10000&access=true'));
  await cluster.until('the refusal is in the audit log', async () => (await audit()).includes('DELETE adapter/v1/keys'));
  assert.ok(!(await audit()).includes(key));
});

test("LiteLLM's client and keymeter work unchanged", { skip: !process.env.WITH_PYTHON && 'it runs in the steps python-*' }, async () => {
  const run = (environment, args, env) => promisify(execFile)(python(environment), args, { env: { ...process.env, ...env } });
  const urls = cluster.nodes.map((n) => cluster.gatewayUrl(n));
  await run('litellm', [`${import.meta.dirname}/../lib/litellm_keys.py`, cluster.token, ...urls], { LITELLM_LOCAL_MODEL_COST_MAP: 'True' });
  const { key } = await ok('/key/generate', { team_id: 'ours', max_budget: 4, spend: 1.25 });
  await cluster.caughtUp();
  for (const url of urls) {
    const { stdout } = await run('keymeter', ['-m', 'keymeter', 'json'], { KEYMETER_KEY: key, KEYMETER_URL: url, KEYMETER_GATEWAY: 'litellm' });
    assert.match(stdout, /"spend": 1.25/);
    assert.match(stdout, /"max_budget": 4/);
  }
});

test('a gateway node serves the routes too, and obeys admin_allowed_ips', async () => {
  const node = await cluster.addGateway('g1', 'local', (text) => text.replace(/^admin_token_file: .*\n/m, ''));
  await cluster.ready();
  const { token } = await ok('/key/generate', { max_budget: 1 }, { node });
  assert.deepEqual((await ok(`/key/list?key_hash=${token}`, undefined, { node })).keys, [token]);
  await cluster.kill(node, 'SIGINT');
  cluster.edit(node, (text) => `${text}admin_allowed_ips: ["::1"]\n`);
  cluster.run(node);
  await cluster.ready();
  refused(await ask('/key/list', undefined, { node }), 403, /admin_allowed_ips/);
  await cluster.kill(node, 'SIGINT');
});

test('a killed leader leaves no key without its budget', async () => {
  const leader = await cluster.leader(), made = [];
  let killed;
  await times(9, () => cluster.until('enough keys exist', async () => {
    made.push((await ok('/key/generate', { user_id: 'crowd', max_budget: 1, rpm_limit: 1 })).token);
    if (made.length === 10) killed = cluster.kill(leader);
    return made.length >= 30;
  }));
  await killed;
  const { keys } = await ok('/key/list?user_id=crowd&size=100&return_full_object=true');
  assert.deepEqual(made.filter((token) => !keys.some((k) => k.token === token)), []);
  for (const key of keys) has(key, { max_budget: 1, rpm_limit: 1 });
});

test('without the setting, both ports refuse', async () => {
  assert.equal((await ask('/key/list', undefined, { headers: {} })).status, 401);
  assert.doesNotMatch(JSON.stringify(await cluster.admin('GET', 'audit?limit=10000')) + cluster.logs(), /\bsk-[\w-]{12}/, 'no secret was logged');
  await cluster.admin('DELETE', 'settings/management');
  await cluster.caughtUp();
  refused(await ask('/key/generate', {}), 403, /set setting management serve=true/);
  await assert.rejects(cluster.admin('POST', 'adapter/key/generate', {}), /403/);
  const { secret: token } = await cluster.admin('POST', 'keys', { team: 'litellm' });
  await cluster.caughtUp();
  for (const path of ['/api/v1/credits', '/user/balance']) assert.equal((await ask(path, undefined, { token })).status, 404);
});
