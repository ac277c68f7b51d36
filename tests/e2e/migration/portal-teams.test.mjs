// Follows the calls with which portals manage LiteLLM's teams, members and users, on three nodes after an import.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { applyImport, key, runImport } from '../lib/litellm-import.mjs';
import { provider } from '../lib/provider.mjs';

const build = path.resolve(import.meta.dirname, '../../../build');
const skip = !process.env.WITH_PYTHON && 'it runs in the steps python-*';
const TYPES = { 'team/new': 'LiteLLM_TeamTable', 'team/info': 'TeamInfoResponseObject', 'team/list': 'list[TeamListResponseObject]',
  'v2/team/list': 'TeamListResponse', 'team/member_add': 'TeamAddMemberResponse', 'team/member_update': 'TeamMemberUpdateResponse',
  'team/member_delete': 'LiteLLM_TeamTable', 'budget/update': 'LiteLLM_BudgetTable',
  'user/new': 'NewUserResponse', 'user/info': 'UserInfoResponse', 'v2/user/info': 'UserInfoV2Response', 'user/list': 'UserListResponse' };
const TABLES = {
  OrganizationTable: [{ organization_id: 'o-1', organization_alias: 'acme' }],
  TeamTable: [{ team_id: 'everyone', team_alias: 'All users' }, { team_id: 't-1', team_alias: 'shop', max_budget: 50, metadata: '{"team_member_budget_id":"usual"}',
    members_with_roles: '[{"user_id":"ada","role":"admin"}]' }],
  UserTable: [{ user_id: 'ada', user_email: 'ada@example.com' }, { user_id: 'bob' }, { user_id: 'veteran', max_budget: 2 }],
  BudgetTable: [{ budget_id: 'b-1', max_budget: 1 }, { budget_id: 'usual', max_budget: 7 }],
  TeamMembership: [{ team_id: 't-1', user_id: 'ada', budget_id: 'b-1' }, { team_id: 'everyone', user_id: 'bob' }],
  VerificationToken: [key('ada', { team_id: 't-1', user_id: 'ada' }), key('bob', { team_id: 'everyone', user_id: 'bob' }), key('bob-own', { user_id: 'bob' }),
    key('veteran', { user_id: 'veteran' })],
};
const cleanups = [], responses = [];
let cluster, vendor, turn = 0;
const url = () => cluster.gatewayUrl(cluster.nodes[turn++ % 3]);

// Each call goes to the next node.
async function send(route, body, token = cluster.token) {
  const r = await fetch(`${url()}/${route}`, { method: body ? 'POST' : 'GET', headers: { 'x-goog-api-key': token, 'content-type': 'application/json' }, body: JSON.stringify(body) });
  return { status: r.status, text: await r.text(), ignored: r.headers.get('x-quorate-ignored') };
}
async function ok(route, body, token) {
  const r = await send(route, body, token), type = TYPES[route.split('?')[0]];
  assert.equal(r.status, 200, `${route}: ${r.text}`);
  if (type) responses.push([type, JSON.parse(r.text)]);
  return JSON.parse(r.text);
}
async function refused(status, text, route, body, token) {
  const r = await send(route, body, token);
  assert.equal(r.status, status, `${route}: ${r.text}`);
  assert.match(JSON.parse(r.text).error.message, text);
}
// A request costs 1 USD.
async function ask(secret, model = 'small') {
  const r = await fetch(`${url()}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` },
    body: JSON.stringify({ model, max_tokens: 1, messages: [{ role: 'user', content: 'hi' }] }) });
  return (await r.text()).includes('ExceededBudget') ? 'exhausted' : r.status;
}
async function spendExactly(secret, dollars) {
  const before = vendor.asked.length;
  await cluster.until('the credit is spent', async () => {
    const results = await Promise.all(Array.from({ length: 9 }, () => ask(secret)));
    return vendor.asked.length - before > dollars || (vendor.asked.length - before === dollars && results.every((r) => r === 'exhausted'));
  });
  assert.equal(vendor.asked.length - before, dollars);
}
const everything = () => Promise.all(['teams', 'users', 'keys', 'budgets', 'limits'].map(async (kind) => (await cluster.admin('GET', kind)).items.filter((r) => !r.spec.revoked).map((r) => r.name)));
async function billOf(hash, n) {
  const day = (offset) => new Date(Date.now() + offset * 86400e3).toISOString().slice(0, 10);
  const rows = await cluster.until('the requests are logged', async () => {
    const paid = (await ok(`spend/logs?summarize=false&start_date=${day(-1)}&end_date=${day(1)}`)).filter((r) => r.api_key === hash && r.spend > 0);
    return paid.length >= n && paid;
  });
  assert.equal(new Set(rows.map((r) => r.request_id)).size, n);
  return rows.reduce((sum, r) => sum + r.spend, 0);
}

test.before(async () => {
  const t = { after: (fn) => cleanups.push(fn) };
  vendor = await provider(t, { '/chat/completions': () => ({ choices: [{ index: 0, message: { role: 'assistant', content: 'hi' }, finish_reason: 'stop' }],
    usage: { prompt_tokens: 5, completion_tokens: 1, total_tokens: 6 } }) });
  cluster = await Cluster.start({ nodes: 3, env: { VENDOR_API_KEY: 'a-credential' } });
  t.after(() => cluster.stop());
  const models = ['small', 'large'].map((name) => [name, { model: `openai/${name}`, api_base: `${vendor.url}/v1`, api_key: 'os.environ/VENDOR_API_KEY',
    input_cost_per_token: 0, output_cost_per_token: 1 }, { access_groups: [`${name}-models`] }]);
  await applyImport(cluster, runImport(t, models, { tables: TABLES }));
  await cluster.admin('PUT', 'settings/management', { serve: true });
  for (let i = 0; i < 3; i++) await cluster.until('management is on', async () => { turn = i; return (await send('team/list')).status === 200; });
});
test.after(() => Promise.all(cleanups.map((fn) => fn())));

test('Proliferate: enroll, spend, top up, rotate, and bill from the logs', async () => {
  assert.deepEqual(await ok('team/list?team_alias=org-7'), []);
  const metadata = { billing_subject_id: '7' }, { team_id } = await ok('team/new', { team_alias: 'org-7', max_budget: 3, metadata });
  assert.deepEqual((await ok('team/list?team_alias=org-7')).map((team) => [team.team_id, team.metadata]), [[team_id, metadata]]);
  const user = { user_id: 'user-7', auto_create_key: false, metadata };
  await ok('user/new', user);
  await refused(409, /already exists/, 'user/new', user);
  assert.deepEqual((await ok('user/info?user_id=user-7')).user_info.metadata, metadata);
  const wanted = { user_id: 'user-7', team_id, key_alias: 'vk-7', max_budget: 4, models: ['small-models'], metadata }, first = await ok('key/generate', wanted);
  await refused(400, /already exists/, 'key/generate', wanted);
  assert.equal(await ask(first.key, 'large'), 403);
  await spendExactly(first.key, 3);
  await ok('team/update', { team_id, max_budget: 8 });
  await spendExactly(first.key, 1);
  await ok('key/update', { key: first.token_id, max_budget: 6 });
  await ok('key/block', { key: first.token_id });
  assert.equal(await ask(first.key), 401);
  await ok('key/unblock', { key: first.token_id });
  await spendExactly(first.key, 2);
  await ok('key/delete', { keys: [first.token_id] });
  const second = await ok('key/generate', wanted);
  await spendExactly(second.key, 2);
  await ok('key/delete', { keys: [second.token_id] });
  assert.deepEqual([await billOf(first.token_id, 6), await billOf(second.token_id, 2)], [6, 2]);
});

test('OpenHands: sign up, buy credit, spend, and leave nothing behind', async () => {
  const before = await everything(), id = '0f8fad5b-d9cb-469f-a165-70867728950e', metadata = { version: 5, model: 'litellm_proxy/small' };
  await refused(404, /not found/, `team/info?team_id=${id}`);
  const team = { team_id: id, team_alias: 'Personal Workspace', models: [], spend: 0, max_budget: 0, metadata };
  await ok('team/new', team);
  await refused(400, /already exists\. Please use a different team id/, 'team/new', team);
  await refused(404, /not found/, `user/info?user_id=${id}`);
  const user = { user_id: id, models: [], teams: ['everyone'], auto_create_key: false, send_invite_email: false, metadata };
  await refused(409, /already exists/, 'user/new', { ...user, user_email: 'ada@example.com' });
  await ok('user/new', { ...user, user_email: null });
  const member = { team_id: id, member: { user_id: id, role: 'user' }, max_budget_in_team: 0 }, key_alias = `OpenHands Cloud - user ${id} - org ${id}`;
  await ok('team/member_add', member);
  await refused(400, /already in team/, 'team/member_add', member);
  await refused(404, /./, 'key/delete', { key_aliases: [key_alias] });
  const made = await ok('key/generate', { user_id: id, team_id: id, models: [], key_alias });
  assert.equal(await ask(made.key), 'exhausted');
  const info = await ok(`user/info?user_id=${id}`);
  assert.deepEqual(info.keys.map((k) => [k.team_id, k.key_alias, k.key_name.slice(-4)]), [[id, key_alias, made.key.slice(-4)]]);
  assert.deepEqual(info.user_info.teams.sort(), [id, 'everyone']);
  for (const total of [3, 6]) {
    await ok('team/update', { team_id: id, max_budget: total, metadata });
    assert.equal(await ask(made.key), 'exhausted');
    await ok('team/member_update', { team_id: id, user_id: id, max_budget_in_team: total });
    await spendExactly(made.key, 3);
    await cluster.until('no credit is left', async () => {
      const { team_info, team_memberships: [own] } = await ok(`team/info?team_id=${id}`);
      return [team_info.max_budget, team_info.spend, own.litellm_budget_table.max_budget, own.spend].every((amount) => amount === total);
    });
  }
  assert.equal(await ok('user/delete', { user_ids: [id] }), 1);
  assert.equal(await ask(made.key), 401);
  assert.deepEqual(await ok('team/delete', { team_ids: [id] }), { deleted_teams: [id] });
  await refused(404, /not found/, 'team/delete', { team_ids: [id] });
  assert.deepEqual(await everything(), before);
  assert.equal(await billOf(made.token_id, 6), 6);
});

test('OpenHands: move an imported user into a team of their own, and back', async () => {
  const user_id = 'veteran', team_id = 'veteran-org', { keys } = await ok(`key/list?user_id=${user_id}`);
  assert.equal((await ok(`user/info?user_id=${user_id}`)).user_info.max_budget, 2);
  await ok('team/new', { team_id, max_budget: 2 });
  await ok('user/update', { user_id, max_budget: 1e9 });
  await ok('team/member_add', { team_id, member: { user_id, role: 'user' }, max_budget_in_team: 2 });
  await ok('key/update', { key: keys[0], team_id });
  await spendExactly('sk-veteran', 2);
  const { data } = await ok('user/update', { user_id, max_budget: 3, spend: 2 });
  assert.deepEqual([data.max_budget, data.spend], [3, 2]);
  await ok('team/member_add', { team_id: 'everyone', member: { user_id, role: 'user' }, max_budget_in_team: 3 });
  await ok('key/update', { key: keys[0], team_id: 'everyone' });
  await ok('team/member_delete', { team_id, user_id });
  await ok('team/delete', { team_ids: [team_id] });
  await spendExactly('sk-veteran', 3);
});

test("OpenHands' agent can get the status by which it recognizes an exhausted budget", async (t) => {
  const made = await ok('user/new', { max_budget: 0 });
  const status = async () => (await fetch(`${url()}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${made.key}` },
    body: JSON.stringify({ model: 'small', max_tokens: 1, messages: [{ role: 'user', content: 'hi' }] }) })).status;
  assert.equal(await status(), 429);
  await assert.rejects(cluster.admin('PUT', 'settings/management', { serve: true, budget_status: 200 }), /400, 422 or 429/);
  t.after(() => cluster.admin('PUT', 'settings/management', { serve: true }));
  await cluster.admin('PUT', 'settings/management', { serve: true, budget_status: 400 });
  await cluster.until('the status has changed', async () => await status() === 400);
  assert.equal(await ask(made.key), 'exhausted');
});

test('imported teams and members are managed by their ids', async () => {
  const info = await ok('team/info?team_id=t-1');
  assert.deepEqual(info.team_info.members_with_roles, [{ user_id: 'ada', user_email: 'ada@example.com', role: 'admin' }]);
  assert.deepEqual(info.keys.map((k) => k.key_alias), ['ada']);
  const added = await ok('team/member_add', { team_id: 't-1', member: [{ user_email: 'ada@example.com', role: 'user' }, { user_id: 'abe', role: 'user' }] });
  assert.deepEqual(added.updated_team_memberships.map((m) => [m.user_id, m.max_budget_in_team]), [['ada', 1], ['abe', 7]]);
  await spendExactly('sk-ada', 1);
  const { budget_id } = (await ok('user/info?user_id=ada')).teams[0].team_memberships[0];
  await ok('budget/update', { budget_id, max_budget: 3 });
  await spendExactly('sk-ada', 2);
  assert.equal((await ok('team/member_update', { team_id: 't-1', user_id: 'ada', role: 'user' })).max_budget_in_team, 3);
  await ok('team/member_update', { team_id: 't-1', user_id: 'ada', max_budget_in_team: null });
  await ok('team/update', { team_id: 't-1', blocked: true });
  assert.equal(await ask('sk-ada'), 401);
  await ok('team/update', { team_id: 't-1', blocked: false });
  assert.equal(await ask('sk-ada'), 200);
  assert.equal((await ok('team/update', { team_id: 't-1', organization_id: 'o-1' })).data.organization_id, 'o-1');

  await cluster.admin('PUT', 'users/native', { team: 'shop' });
  await refused(400, /user native still refers/, 'team/delete', { team_ids: ['t-1'] });
  assert.equal((await ok('team/info?team_id=t-1')).team_memberships.length, 2);
  await cluster.admin('DELETE', 'users/native');
  await ok('team/delete', { team_ids: ['t-1'] });
  assert.equal(await ask('sk-ada'), 401);
  assert.deepEqual((await ok('v2/user/info?user_id=ada')).teams, []);
});

test('a first limit covers the keys that its owner already has', async () => {
  await ok('user/update', { user_id: 'bob', max_budget: 2 });
  await spendExactly('sk-bob-own', 2);
  await ok('team/member_update', { team_id: 'everyone', user_id: 'bob', max_budget_in_team: 1 });
  await spendExactly('sk-bob', 1);
  await ok('team/member_delete', { team_id: 'everyone', user_id: 'bob' });
  assert.deepEqual([await ask('sk-bob'), await ask('sk-bob-own')], [401, 'exhausted']);
});

test('ids may be long or odd, and a user who comes back starts afresh', async () => {
  await refused(400, /not a wildcard/, 'user/new', { user_id: '*', max_budget: 0 });
  for (const user_id of ['Zoë "Z" / 1', 'Zoe@Example.com', 'Zoe@Example.com']) {
    await spendExactly((await ok('user/new', { user_id, max_budget: 1 })).key, 1);
    await ok('user/delete', { user_ids: [user_id] });
  }
  const long = ['a', 'b'].map((last) => 'x'.repeat(300) + last);
  for (const team_id of long) await ok('team/new', { team_id, members_with_roles: [{ user_id: team_id.at(-1), role: 'user' }] });
  assert.deepEqual((await ok(`team/info?team_id=${long[1]}`)).team_memberships.map((m) => m.user_id), ['b']);
  await ok('team/delete', { team_ids: long });
});

test('of racing calls, one creates and all members join', async () => {
  const race = async (route, body) => (await Promise.all([0, 1, 2, 3, 4, 5].map((i) => send(route, body(i))))).map((r) => r.status).sort();
  assert.deepEqual(await race('team/new', () => ({ team_id: 'race' })), [200, 400, 400, 400, 400, 400]);
  assert.deepEqual(await race('user/new', () => ({ user_id: 'racer' })), [200, 409, 409, 409, 409, 409]);
  assert.deepEqual(await race('team/member_add', (i) => ({ team_id: 'race', member: { user_id: `r${i % 5}`, role: 'user' } })), [200, 200, 200, 200, 200, 400]);
  const page = await ok('user/list?team=race&page=2&page_size=2');
  assert.deepEqual([page.users.map((u) => u.user_id), page.total, page.total_pages], [['r2', 'r3'], 5, 3]);
  assert.deepEqual((await ok('v2/team/list?user_id=r1')).teams.map((team) => team.team_id), ['race']);
});

test('a refused call changes nothing', async () => {
  const before = await everything(), team_id = 'everyone';
  for (const [route, body, cause] of [
    ['team/new', { team_member_budget: 5 }, /team_member_budget/], ['team/new', { organization_id: 'none' }, /Organization/],
    ['team/new', { max_budget: -1 }, /max_budget/], ['team/new', { team_id: '(no team)' }, /reserved/], ['team/new', { members_with_roles: [7] }, /user_id/],
    ['user/new', { models: [''] }, /models/], ['user/new', { blocked: true }, /blocked/], ['user/update', {}, /user_id/],
    ['team/member_add', { team_id, member: 'x' }, /member/], ['team/member_add', { team_id, member: { user_id: 'x', role: 'owner' } }, /role/],
    ['team/member_add', { team_id, member: { user_id: 'x', max_budget_in_team: 1 } }, /beside/], ['team/member_update', { team_id, user_id: 'x' }, /not found in team/],
    ['user/delete', { user_ids: Array(101).fill('bob') }, /at most 100/], ['user/new', { teams: [{ team_id, max_budget: 1 }] }, /teams: expected/],
  ]) await refused(400, cause, route, body);
  for (const id of ['none', '', null, '(no team)']) await refused(404, /not found/, 'team/delete', { team_ids: [team_id, id] });
  assert.deepEqual(await everything(), before);
  assert.match((await send('user/new', { teams: ['none'] })).ignored, /teams/);
});

test("a team's admin manages its members, and nothing else", async () => {
  await ok('team/new', { team_id: 'mine', max_budget: 5 });
  const team = (await everything())[0].find((name) => name.startsWith('mine'));
  const { secret } = await cluster.admin('POST', 'tokens', { name: 'mine', team });
  await cluster.caughtUp();
  await refused(403, /existing user/, 'team/member_add', { team_id: 'mine', member: { user_id: 'ada' } }, secret);
  await refused(403, /existing user/, 'key/generate', { user_id: 'ada' }, secret);
  await ok('team/member_add', { team_id: 'mine', member: { user_id: 'ada' } });
  await ok('key/generate', { user_id: 'ada' }, secret);
  const added = await ok('team/member_add', { team_id: 'mine', member: { user_id: 'newcomer', role: 'user' }, max_budget_in_team: 1 }, secret);
  assert.doesNotMatch(JSON.stringify(added), /ada@/);
  assert.deepEqual((await ok('team/list', undefined, secret)).map((one) => one.team_id), ['mine']);
  await refused(404, /not found/, 'team/info?team_id=everyone', undefined, secret);
  await refused(404, /not found/, 'team/member_add', { team_id: 'everyone', member: { user_id: 'ada' } }, secret);
  await refused(403, /./, 'team/update', { team_id: 'mine', max_budget: 9 }, secret);
  await refused(403, /./, 'user/info?user_id=ada', undefined, secret);
  await ok('team/member_delete', { team_id: 'mine', user_id: 'ada' }, secret);
});

test('litellm-as-code applies a file and its changes, and then finds no drift', { skip }, async () => {
  const file = path.join(cluster.dir, 'as-code.yml');
  const team = { team_id: 'code', team_alias: 'Code', max_budget: 10, budget_duration: '30d', models: ['small'], members_with_roles: [{ user_id: 'c1', role: 'admin' }, { user_id: 'c2', role: 'user' }] };
  const spec = { users: ['c1', 'c2', 'c3'].map((id) => ({ user_id: id, user_alias: id, user_email: `${id}@example.com`, user_role: 'internal_user', auto_create_key: false })),
    teams: [team], virtual_keys: [{ key_alias: 'code', key: 'sk-chosen-by-the-operator', user_id: 'c1', team_id: 'code', max_budget: 1 }] };
  const converge = () => {
    fs.writeFileSync(file, JSON.stringify(spec));
    for (const flags of [[], ['--dry-run']]) {
      const r = spawnSync(`${build}/python-as-code/bin/litellm-as-code`, [file, '--base-url', url(), '--api-key', cluster.token, ...flags], { encoding: 'utf8' });
      assert.equal(r.status, 0, r.stdout + r.stderr);
    }
  };
  converge();
  Object.assign(team, { max_budget: 20, members_with_roles: [{ user_id: 'c1', role: 'user' }, { user_id: 'c3', role: 'admin' }] });
  spec.users[0].user_alias = 'First';
  spec.virtual_keys[0].max_budget = 2;
  converge();
  await spendExactly(spec.virtual_keys[0].key, 2);
});

test("the responses above have LiteLLM's types", { skip }, () => {
  const program = `import json, sys, pydantic
from litellm.proxy._types import *
from litellm.types.proxy.management_endpoints.internal_user_endpoints import UserListResponse
from litellm.types.proxy.management_endpoints.team_endpoints import TeamListResponse
for name, value in json.load(sys.stdin):
    pydantic.TypeAdapter(eval(name)).validate_python(value)`;
  const r = spawnSync(`${build}/python-litellm/bin/python`, ['-c', program], { input: JSON.stringify(responses), encoding: 'utf8', env: { LITELLM_LOCAL_MODEL_COST_MAP: 'True' } });
  assert.equal(r.status, 0, r.stderr);
  assert.deepEqual(new Set(responses.map(([type]) => type)), new Set(Object.values(TYPES)));
});
