// Tests that an import keeps the rights of LiteLLM's keys and end users, and reports each difference.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { key, runImport } from '../lib/litellm-import.mjs';
import { provider } from '../lib/provider.mjs';

const model = (name, url, info) => ({ model_name: name, model_info: info,
  litellm_params: { model: 'openai/gpt-4o', api_base: `${url}/v1`, api_key: 'unused' } });
function convert(t, tables, { url = 'http://127.0.0.1:1', env, ...config } = {}) {
  const models = [model('a', url), model('b', url, { access_groups: ['beta'] }), model('c', url)];
  const r = runImport(t, JSON.stringify({ model_list: models, ...config }), { tables, env });
  const section = (title) => r.err.match(new RegExp(`^${title} than in LiteLLM:\n((?:  .*\n)*)`, 'm'))?.[1].trim().split('\n  ') ?? [];
  return { ...r, wider: section('Wider'), narrower: section('Narrower') };
}
const json = JSON.stringify;

test('an incomplete dump is refused', (t) => {
  for (const [missing, tables] of [
    ['TeamTable', { VerificationToken: [key('k', { team_id: 't' })] }],
    ['UserTable', { VerificationToken: [key('k', { user_id: 'u' })] }],
    ['AccessGroupTable', { VerificationToken: [key('k', { access_group_ids: '{g}' })] }],
    ['BudgetTable', { EndUserTable: [{ user_id: 'u', budget_id: 'b' }] }],
    ['BudgetTable', { TeamTable: [{ team_id: 't', metadata: json({ team_member_budget_id: 'b' }) }] }],
    ['OrganizationTable', { TeamTable: [{ team_id: 't', organization_id: 'o' }] }],
    ['TeamMembership', { TeamTable: [{ team_id: 't', members_with_roles: json([{ user_id: 'u' }]) }] }],
  ]) {
    const r = convert(t, tables);
    assert.deepEqual([r.code, r.out], [1, '']);
    assert.match(r.err, new RegExp(`lacks LiteLLM_${missing}, .*pg_dump`));
  }
  const table = 'COPY public."LiteLLM_TeamTable" (team_id) FROM stdin;\n\\.\n';
  assert.equal(runImport(t, [], { dump: table }).code, 0);
  assert.match(runImport(t, [], { dump: `-- PostgreSQL database dump\n${table}` }).err, /ends before the dump is complete/);
  assert.match(runImport(t, [], { dump: table + table }).err, /twice/);
});

test('the report starts with what became wider, and groups keys', (t) => {
  const r = convert(t, {
    BudgetTable: [{ budget_id: 'b', max_budget: 9 }],
    OrganizationTable: [{ organization_id: 'o', budget_id: 'b' }],
    AccessGroupTable: [{ access_group_id: 'g', access_model_names: '{c}', assigned_key_ids: `{${key('guest').token}}` }],
    TeamTable: [{ team_id: 't', models: '{a}' }],
    UserTable: [{ user_id: 'ann', rpm_limit: 5 }],
    EndUserTable: [{ user_id: 'eve', budget_id: 'b' }],
    VerificationToken: [key('x', { organization_id: 'o' }), key('y', { organization_id: 'o' }), key('owned', { user_id: 'ann' }),
      key('guest', { team_id: 't', access_group_ids: '{g}' }), key('orphan', { team_id: 'gone' }),
      key('credit', { max_budget: 1, spend: -2, metadata: json({ project_id: 'ours' }) })],
  });
  assert.match(r.err, /^Wider[^]*\nNarrower[^]*\nNotes/);
  assert.deepEqual(r.wider, ["keys x, y: the org's budget in USD: was 9/once, is now unlimited"]);
  assert.deepEqual(r.narrower, ['key orphan: disabled, because LiteLLM_TeamTable lacks the team', 'key guest: can no longer call c',
    "key credit: the key's budget in USD: was 1/once with -2 spent, is now 1/once with 0 spent"]);
});

test('an allowlist that is too long is reported as wider', (t) => {
  const models = Array.from({ length: 257 }, (_, i) => model(`m${i}`, 'http://127.0.0.1:1'));
  const r = convert(t, { VerificationToken: [key('k')] }, { model_list: models });
  assert.deepEqual(r.wider, ['key k: can now call models outside model_list']);
  assert.match(r.err, /team litellm: `models` cannot hold over 256 names/);
});

test("a restriction from LiteLLM's dashboard is reported as wider", (t) => {
  const r = convert(t, { Config: [{ param_name: 'general_settings', param_value: json({ enforce_user_param: true, allowed_ips: [] }) }] });
  assert.deepEqual(r.wider.map((line) => line.split(':')[0]), ['setting general_settings.enforce_user_param']);
});

test('a file that is too large to apply gets a warning', (t) => {
  const metadata = json({ n: Array(7).fill(0) }).replaceAll('0', '1'.repeat(1100));
  const r = convert(t, { VerificationToken: Array.from({ length: 550 }, (_, i) => key(`k${i}`, { metadata })) });
  assert.match(r.err, /takes at most 4 MiB; split this file, or import with --apply/);
});

test('the conversion and the comparison agree on random databases', (t) => {
  let seed = 1;
  const pick = (...of) => of[(seed = seed * 48271 % 2147483647) % of.length];
  const rows = (n, row) => Array.from({ length: n }, (_, i) => row(i));
  const id = (prefix) => pick(null, ...rows(8, (i) => prefix + i));
  const models = () => pick(null, '{}', '{a}', '{beta,c}', '{all-proxy-models}', '{no-default-models}', '{old}', '{*}', '{a*,gone}');
  const limits = () => ({ max_budget: pick(null, null, 0, 0.1 + 0.2, 7, 'Infinity'), budget_duration: pick(null, '1d', '30d'),
    budget_reset_at: pick(null, '2020-01-01 00:00:00', '2999-01-01 00:00:00.5'), rpm_limit: pick(null, null, 0, 9),
    model_max_budget: pick('{}', '"{}"', json({ a: { budget_limit: 1, time_period: '7d' } })) });
  const own = () => ({ ...limits(), spend: pick(0, '1.5e-07', 3), models: models() });
  for (const everywhere of [false, true]) {
    const r = convert(t, {
      BudgetTable: rows(8, (i) => ({ budget_id: `b${i}`, ...limits(), allowed_models: models() })),
      AccessGroupTable: [{ access_group_id: 'g', access_model_names: '{beta}' }],
      OrganizationTable: rows(8, (i) => ({ organization_id: `o${i}`, budget_id: id('b'), spend: 1 })),
      TeamTable: rows(8, (i) => ({ team_id: `t${i}`, team_alias: 'same', organization_id: id('o'), ...own(),
        access_group_ids: pick('{}', '{g}'), metadata: json({ team_member_budget_id: id('b') }) })),
      UserTable: rows(8, (i) => ({ user_id: `u${i}`, ...own() })),
      TeamMembership: rows(32, (i) => ({ team_id: `t${i % 8}`, user_id: `u${i >> 3}`, budget_id: id('b'), spend: 0.25 })),
      VerificationToken: rows(300, (i) => key(`k${i}`, { team_id: id('t'), user_id: id('u'), budget_id: id('b'), ...own(),
        access_group_ids: pick('{}', '{g}'), expires: pick(null, '2020-01-01 00:00:00', '2999-01-01 10:00:00.123'),
        metadata: pick('{}', json({ model_rpm_limit: { b: 3 } })) })),
    }, { router_settings: { model_group_alias: { old: 'a' } }, general_settings: { apply_user_budget_to_team_keys: everywhere } });
    assert.deepEqual([r.code, r.wider, r.narrower], [0, [], []]);
  }
});

test('many end users share one budget, and those with other budgets keep theirs', (t) => {
  const r = convert(t, {
    BudgetTable: [{ budget_id: 'free', max_budget: 1, budget_duration: '1d' }, { budget_id: 'paid', max_budget: 5, budget_duration: '24h' },
      { budget_id: 'trial', max_budget: 0.5, budget_duration: '1d' }, { budget_id: 'monthly', max_budget: 9, budget_duration: '30d' }],
    EndUserTable: [...Array.from({ length: 1001 }, (_, i) => ({ user_id: `u${i}`, budget_id: 'free', spend: 0.0000001 })),
      ...['paid', 'trial', 'monthly'].map((tier) => ({ user_id: tier, budget_id: tier, spend: 0.25 })), { user_id: 'unlimited' }],
  });
  assert.deepEqual(r.out.match(/(?<=kind: budget\nname: ).*/g), ['end-users-day', 'trial-day', 'monthly-month']);
  assert.deepEqual([r.wider, r.narrower], [[], ["end users who are new: the user's budget in USD: was unlimited, is now 1/day"]]);
});

test('imported keys and end users have the rights that they had', async (t) => {
  const vendor = await provider(t, { '/chat/completions': ({ body }) => ({ id: 'c', object: 'chat.completion', created: 1, model: body.model,
    choices: [{ index: 0, message: { role: 'assistant', content: 'Hi' }, finish_reason: 'stop' }],
    usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 } }) });
  const metadata = { app: 'shop', max_tokens: 5, deep: [{ API_Key: 'hush', n: 1 }], note: 'Use sk-hush1234', long: 'x'.repeat(9000),
    db: 'postgres://u:hush@127.0.0.1/x', logging: [{ callback_vars: { any: 'hush' } }] };
  const r = convert(t, {
    BudgetTable: [{ budget_id: 'zero', max_budget: 0 }],
    AccessGroupTable: [{ access_group_id: 'g', access_model_names: '{c}' }],
    TeamTable: [{ team_id: 'open' }, { team_id: 'few', models: '{beta}', access_group_ids: '{g}' },
      { team_id: 'strict', metadata: json({ team_member_budget_id: 'zero' }) }],
    UserTable: [{ user_id: 'poor', max_budget: 0, rpm_limit: 1000 }, { user_id: 'boss', password: 'hush' },
      { user_id: 'left', metadata: json({ scim_active: false }) }],
    TeamMembership: [{ team_id: 'strict', user_id: 'boss', budget_id: 'zero' }],
    EndUserTable: [{ user_id: 'Mal@example.com', blocked: 't' }],
    VerificationToken: [key('app', { user_id: 'boss', metadata: json(metadata) }), key('few', { team_id: 'few', models: '{all-team-models}' }),
      key('both', { team_id: 'few', models: '{a,b}' }), key('own', { user_id: 'poor' }), key('work', { user_id: 'poor', team_id: 'open' }),
      key('member', { user_id: 'boss', team_id: 'strict' }), key('left', { user_id: 'left' }), key('admin', { allowed_routes: '{management_routes}' })],
  }, { url: vendor.url, litellm_settings: { max_end_user_budget_id: 'zero' }, env: { LITELLM_MASTER_KEY: 'sk-master' } });
  assert.doesNotMatch(r.out + r.err, /hush|sk-master/);
  assert.match(r.err, /key app: metadata.deep.API_Key: dropped, because it may be a credential\n[^]*metadata.long: dropped/);
  const c = await Cluster.start({ nodes: 1 }), file = path.join(c.dir, 'cluster.yaml');
  t.after(() => c.stop());
  await c.until('its features are known', async () => {
    const status = await c.admin('GET', 'cluster');
    return status.feature_level === status.feature_level_known;
  });
  fs.writeFileSync(file, r.out);
  const applied = await c.ctl('apply', '-f', file);
  assert.equal(applied.code, 0, applied.err);
  const ask = async (who, name, user) => {
    const response = await fetch(`${c.gatewayUrl(c.nodes[0])}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer sk-${who}` },
      body: json({ model: name, user, messages: [{ role: 'user', content: 'Hello' }] }) });
    return response.status === 401 ? 'refused' : (await response.json()).error?.code ?? 'served';
  };
  await c.until('the keys are known', async () => await ask('master', 'a') === 'served');
  for (const [expected, calls] of Object.entries({
    served: ['app a', 'few b', 'few c', 'both b', 'work a'],
    model_not_allowed: ['master openai/o1', 'app gpt-4o', 'few a', 'both a', 'both c'],
    budget_exceeded: ['own a', 'member a', 'app a newcomer', 'master a newcomer'],
    refused: ['left a', 'admin a'],
  })) {
    for (const call of calls) assert.equal(await ask(...call.split(' ')), expected, call);
  }
  await c.admin('DELETE', 'budgets/end-users-once');
  await c.until('the default budget is gone', async () => await ask('app', 'a', 'other') === 'served');
  assert.equal(await ask('app', 'a', 'Mal@example.com'), 'budget_exceeded');

  const { annotations } = (await c.admin('GET', 'keys/app')).spec;
  assert.equal(annotations['litellm/user_id'], 'boss');
  assert.deepEqual(JSON.parse(annotations['litellm/metadata']), { app: 'shop', max_tokens: 5, deep: [{ n: 1 }], logging: [{}] });
  await c.apply({ kind: 'model', name: 'openai/unpriced', spec: { profile: { api: 'responses' }, annotations: { a: 'b' } } });
  for (const invalid of [{ a: 'x'.repeat(16384) }, { a: {} }, { '': 'x' }, Object.fromEntries(Array.from({ length: 33 }, (_, i) => [i, '']))]) {
    await assert.rejects(c.apply({ kind: 'team', name: 'noted', spec: { annotations: invalid } }), /annotations: expected at most 32/);
  }
});
