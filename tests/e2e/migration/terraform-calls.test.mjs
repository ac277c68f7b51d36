// Makes the calls of LiteLLM's Terraform providers. A plan is empty if each object reads back as it was written.
import assert from 'node:assert/strict';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';

test('apply, plan, change and destroy', async (t) => {
  const vendor = await provider(t, { '/chat/completions': () => ({ choices: [{ index: 0, message: { role: 'assistant', content: 'hi' }, finish_reason: 'stop' }],
    usage: { prompt_tokens: 5, completion_tokens: 1, total_tokens: 6 } }) });
  const { cluster, url } = await world(t);
  await cluster.admin('PUT', 'settings/management', { serve: true, allow_private_models: true });
  const send = (where, body, secret = cluster.token) => fetch(`${url}/${where}`, { method: body ? 'POST' : 'GET',
    headers: { 'x-api-key': secret, 'content-type': 'application/json' }, body: JSON.stringify(body) });
  const call = async (where, body, status = 200) => {
    const r = await send(where, body), text = await r.text();
    assert.equal(r.status, status, `${where}: ${text}`);
    return JSON.parse(text);
  };
  const has = (read, written) => assert.deepEqual(Object.fromEntries(Object.keys(written).map((name) => [name, read[name]])), written);
  const ask = async (secret) => (await send('v1/chat/completions', { model: 'small', max_tokens: 1, messages: [{ role: 'user', content: 'hi' }] }, secret)).status;
  const id = '7f3c2a10-5b1e-4c7d-9a42-0e6f8d1b3c55', team_id = '1d9e4b72-8c03-4f6a-b5d1-27a9c0e4f388', metadata = { owner: 'platform' };
  const people = Array.from({ length: 10 }, (_, i) => ({ user_id: `user-${i}`, user_email: `user-${i}@example.com` }));
  let key;

  for (const limit of [10, 20]) {
    const isNew = key === undefined;
    const params = { custom_llm_provider: 'openai', model: 'openai/small', merge_reasoning_content_in_choices: false, api_base: `${vendor.url}/v1`, rpm: limit,
      input_cost_per_token: 1e-6, output_cost_per_token: 2e-6 };
    const info = { id, db_model: true, base_model: 'small', tier: 'free', mode: 'chat' };
    await call(isNew ? 'model/new' : 'model/update', { model_name: 'small', litellm_params: { ...params, api_key: 'an-example-credential' }, model_info: info, additional: {} });
    const [model] = (await call(`model/info?litellm_model_id=${id}`)).data;
    has(model.litellm_params, params);
    has(model.model_info, info);

    const team = { team_id, team_alias: 'shop', models: ['small'], max_budget: limit, budget_duration: '30d', tpm_limit: 1000 * limit, blocked: false, metadata };
    await call(isNew ? 'team/new' : 'team/update', { ...team, router_settings: {} });
    has((await call(`team/info?team_id=${team_id}`)).team_info, team);

    // Terraform makes ten calls at a time.
    await Promise.all(people.map(async (person) => {
      const user = { ...person, user_role: 'internal_user', max_budget: limit, metadata }, member = { ...person, role: isNew ? 'user' : 'admin' };
      await call(isNew ? 'user/new' : 'user/update', { ...user, auto_create_key: false });
      has((await call(`user/info?user_id=${person.user_id}`)).user_info, user);
      await call(isNew ? 'team/member_add' : 'team/member_update', { team_id, max_budget_in_team: limit, ...isNew ? { member: [member] } : member });
    }));
    const { team_info, team_memberships } = await call(`team/info?team_id=${team_id}`);
    for (const { user_id } of people) {
      assert.equal(team_info.members_with_roles.find((m) => m.user_id === user_id).role, isNew ? 'user' : 'admin');
      assert.equal(team_memberships.find((m) => m.user_id === user_id).litellm_budget_table.max_budget, limit);
    }

    const wanted = { key_alias: 'shop', team_id, models: ['small'], max_budget: limit, blocked: false, metadata };
    if (isNew) key = await call('key/generate', { ...wanted, user_id: 'user-0' });
    else await call('key/update', { ...wanted, key: key.token_id, budget_duration: '', aliases: {}, permissions: {}, model_max_budget: {}, model_rpm_limit: {}, model_tpm_limit: null });
    has((await call(`key/info?key=${key.token_id}`)).info, { ...wanted, user_id: 'user-0', budget_duration: null });
    assert.equal(await ask(key.key), 200);
  }
  assert.equal(vendor.asked.at(-1).body.model, 'small');
  assert.match((await call('organization/new', { organization_alias: 'acme' }, 501)).error.message, /does not serve this route/);

  await call('key/delete', { keys: [key.token_id] });
  await Promise.all(people.map(async (person) => {
    await call('team/member_delete', { team_id, ...person });
    await call('user/delete', { user_ids: [person.user_id] });
  }));
  await call('team/delete', { team_ids: [team_id] });
  await call('model/delete', { id });
  assert.equal(await ask(key.key), 401);

  // These responses make the providers plan an object anew that was deleted by hand.
  for (const where of [`key/info?key=${key.token_id}`, `team/info?team_id=${team_id}`, 'user/info?user_id=user-0']) await call(where, undefined, 404);
  for (const [where, body] of [[`model/info?litellm_model_id=${id}`], ['model/delete', { id }]]) assert.match((await call(where, body, 400)).error.message, /model not found/);
});
