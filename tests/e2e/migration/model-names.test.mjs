// Tests the names by which clients request a model: aliases of routes, other gateways' spellings, and LiteLLM's names.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { addAliases, checkAliases } from '../../fixtures/sample-aliases.mjs';
import { copyOf, key } from '../lib/litellm-import.mjs';
import { provider, world } from '../lib/provider.mjs';

const usage = { prompt_tokens: 5, completion_tokens: 5, total_tokens: 10 };
const messages = [{ role: 'user', content: 'hi' }];

test('model names', async (t) => {
  const vendor = await provider(t, {
    '/chat/completions': ({ body }) => (body.model === 'down' ? { status: 404, body: { error: { message: 'gone' } } } : { id: 'c', model: body.model, choices: [{ index: 0, message: { role: 'assistant', content: 'ok' }, finish_reason: 'stop' }], usage }),
    '/embeddings': () => ({ object: 'list', data: [{ index: 0, embedding: [1] }], usage }),
    '/images/generations': () => ({ created: 1, data: [{ b64_json: 'AA==' }] }),
  });
  const own = { dialect: 'openai', base_url: `${vendor.url}/v1`, input_usd_per_mtok: 0, output_usd_per_mtok: 0 };
  const { cluster, url, secret } = await world(t, { own, xai: own, together: own });
  await cluster.until('the level has risen', async () => (await cluster.admin('GET', 'cluster')).feature_level >= 12);
  const send = (where, body, as = secret) => fetch(`${url}${where}`, { method: body ? 'POST' : 'GET', body: JSON.stringify(body),
    headers: { authorization: `Bearer ${as}`, 'content-type': 'application/json' } });
  // Resolves to the model that the provider was asked for, or to the error's code.
  const reach = async (where, body, as) => {
    const r = await send(where, body, as), text = await r.text();
    return r.ok ? vendor.asked.at(-1).body.model : JSON.parse(text).error.code ?? text;
  };
  const ask = (model, as, more) => reach('/v1/chat/completions', { model, messages, max_tokens: 5, ...more }, as);
  const listed = async (as) => (await (await send('/v1/models', undefined, as)).json()).data.map((m) => m.id).sort();
  const apply = async (...resources) => {
    const reply = await cluster.admin('POST', 'apply', { resources });
    await cluster.caughtUp();
    return JSON.stringify(reply.warnings ?? []);
  };
  const keyFor = async (models) => {
    const made = await cluster.key({ team: 'a', models });
    await cluster.caughtUp();
    return made.secret;
  };
  const route = (name, model, more) => ({ kind: 'route', name, spec: { targets: [{ provider: 'own', model }], ...more } });
  const friendly = 'Café [EU] @ 模型';
  await apply(route('chat', 'chat', { aliases: ['old name', 'own/direct'], listed_as: [friendly] }), route('hidden', 'h', { listed_as: [] }),
    { kind: 'route', name: 'both', spec: { strategy: 'priority', targets: [{ provider: 'own', model: 'us' }, { provider: 'own', model: 'eu', aliases: ['in Europe'] }] } });

  await t.test('an alias works in every API, in bodies and in paths', async () => {
    assert.equal(await ask(friendly), 'chat');
    assert.equal(await reach('/v1/messages', { model: friendly, messages, max_tokens: 5 }), 'chat');
    assert.equal(await reach('/v1/responses', { model: 'old name', input: 'hi', store: false }), 'chat');
    assert.equal(await reach(`/v1beta/models/${encodeURIComponent(friendly)}:generateContent`, { contents: [{ parts: [{ text: 'hi' }] }] }), 'chat');
    assert.equal(await reach('/v1/images/generations', { model: friendly, prompt: 'a cat' }), 'chat');
    assert.equal(await reach('/v1/embeddings', { model: friendly, input: 'hi' }), 'chat');
    assert.equal((await send(`/v1/models/${encodeURIComponent('old name')}`)).status, 200);
  });

  await t.test("a target's alias reaches only that target, also as a client's fallback", async () => {
    assert.deepEqual([await ask('both'), await ask('in Europe')], ['us', 'eu']);
    assert.equal(await reach('/api/v1/chat/completions', { model: 'unknown', models: ['in Europe'], messages }), 'eu');
  });

  await t.test("a client's fallbacks are read like its model, and may be keyed by an alias", async () => {
    await apply({ kind: 'route', name: 'pair', spec: { targets: [{ provider: 'own', model: 'down', aliases: ['one of two'] }, { provider: 'own', model: 'up' }] } });
    for (const [fallback, model] of [['pair', 'up'], [{ 'one of two': ['chat'] }, 'chat'], ['x-ai/grok-4', 'grok-4'], ['litellm_proxy/old name', 'chat']]) {
      assert.equal(await reach('/chat/completions', { model: 'one of two', fallbacks: [fallback], messages }), model, JSON.stringify(fallback));
    }
    const narrow = await keyFor(['pair', 'x-ai/*', 'old*']);
    assert.equal((await send('/chat/completions', { model: 'one of two', fallbacks: ['x-ai/grok-4', 'old name'], messages }, narrow)).ok, false);
    assert.equal(vendor.asked.at(-1).body.model, 'down');
  });

  await t.test("other gateways' spellings need none of their headers", async () => {
    for (const [name, model] of Object.entries({ '@own/m': 'm', 'dynamic/chat': 'chat', 'chat:floor': 'chat', 'litellm_proxy/old name': 'chat', 'x-ai/grok-4': 'grok-4',
      'together_ai/org/m': 'org/m', 'm/own': 'm', 'own/m:floor': 'm:floor', '@nobody/m': 'model_not_found' })) assert.equal(await ask(name), model, name);
  });

  await t.test('an alias takes no name that is served', async () => {
    assert.equal(await ask('own/direct'), 'direct');
    assert.match(await apply(route('thief', 't', { aliases: ['chat', 'old name', 'lab-1'] }), route('lab-*', 'lab')), /alias chat already.*alias old name already.*alias lab-1 already/);
    assert.deepEqual([await ask('chat'), await ask('old name'), await ask('lab-1')], ['chat', 'chat', 'lab']);
    assert.equal(await ask('chat', await keyFor(['thief'])), 'model_not_allowed');
    for (const aliases of [[''], ['a*'], ['a\nb'], ['x'.repeat(257)]]) await assert.rejects(apply(route('bad', 'b', { aliases })), /aliases/);
  });

  await t.test('allowlists, budgets and guardrails see the route', async () => {
    const [allowed, other] = [await keyFor(['chat', 'hidden']), await keyFor(['both', 'old*', 'dynamic/*'])];
    assert.deepEqual(await listed(allowed), [friendly]);
    assert.deepEqual([await ask(friendly, allowed), await ask('own/direct', allowed)], ['chat', 'chat']);
    for (const name of [friendly, 'old name', 'dynamic/chat', 'own/direct', '@own/m']) assert.equal(await ask(name, other), 'model_not_allowed', name);
    await apply({ kind: 'guardrail', name: 'mail', spec: { match: { model: 'chat' }, checks: [{ type: 'pii', entities: ['email'], action: 'redact' }] } });
    assert.equal(await ask(friendly, secret, { messages: [{ role: 'user', content: 'ada@example.com' }] }), 'chat');
    assert.doesNotMatch(vendor.asked.at(-1).bytes.toString(), /ada@/);
    await apply({ kind: 'budget', name: 'none', spec: { match: { model: 'chat' }, unit: 'requests', limit: 0, window: { every: 'once' } } });
    for (const name of [friendly, 'dynamic/chat']) assert.equal(await ask(name), 'budget_exceeded', name);
    await addAliases(cluster);
    await checkAliases(cluster);
  });

  const at = (name) => path.join(cluster.dir, name);
  const write = (name, content) => fs.writeFileSync(at(name), typeof content === 'string' ? content : JSON.stringify(content));
  const deployment = (name, model, info, base = `${vendor.url}/v1`) => ({ model_name: name, litellm_params: { model, api_base: base, api_key: 'k' }, model_info: info });
  const tables = { TeamTable: [{ team_id: 't', members_with_roles: '[{"user_id": "bob", "role": "user"}]' }], UserTable: [{ user_id: 'bob' }], TeamMembership: [{ team_id: 't', user_id: 'bob' }],
    VerificationToken: [key('app', { max_budget: 10, spend: 4, metadata: '{"plan": "free"}' }), key('job', { metadata: '{"plan": "free"}' })] };
  const preview = () => cluster.ctl('import', 'litellm', at('config.yaml'));
  const run = async () => {
    write('dump.sql', Object.entries(tables).map(copyOf).join(''));
    const r = await cluster.ctl('import', 'litellm', at('config.yaml'), '--db', at('dump.sql'), '--apply');
    assert.equal(r.code, 0, r.err);
    await cluster.caughtUp();
    return r.err;
  };

  await t.test("a proxy with included files keeps LiteLLM's names, and its own models are free", async () => {
    fs.mkdirSync(at('parts'));
    write('config.yaml', { include: ['parts/a.yaml'], model_list: [deployment('GPT 4', 'openai/granite')],
      router_settings: { model_group_alias: { 'Old one': { model: 'GPT 4', hidden: true } } } });
    write('parts/a.yaml', { include: ['b.yaml', '../config.yaml'], model_list: [deployment('GPT:4!', 'openai/one', { id: 'id-1' })] });
    write('parts/b.yaml', { model_list: [deployment('GPT:4!', 'openai/two', { id: 'id 2' })] });
    assert.match(await run(), /openai\/granite: imported with a price of 0.*address is private/);
    assert.deepEqual(await listed('sk-app'), ['GPT 4', 'GPT:4!']);
    for (const [name, model] of Object.entries({ 'GPT 4': 'granite', 'Old one': 'granite', 'id-1': 'one', 'id 2': 'two', 'openai/two': 'two', 'openai/other': 'model_not_allowed' })) {
      assert.equal(await ask(name, 'sk-app'), model, name);
    }
  });

  await t.test("a repeat keeps a portal's changes, and names what it cannot follow", async () => {
    const token = fs.readFileSync(at('admin.token'), 'utf8').trim();
    const metadata = async (name) => JSON.parse((await cluster.admin('GET', `keys/${name}`)).spec.annotations['litellm/metadata']).plan;
    await apply({ kind: 'setting', name: 'management', spec: { serve: true } });
    assert.equal((await send('/key/update', { key: 'sk-app', metadata: { plan: 'pro' } }, token)).status, 200);
    assert.equal((await send('/team/member_delete', { team_id: 't', user_id: 'bob' }, token)).status, 200);
    tables.VerificationToken[0].spend = 0;
    tables.VerificationToken[1].metadata = '{"plan": "team"}';
    const report = await run();
    for (const line of [/key\/app keeps what was set here: litellm\/metadata/, /\(of bob\) was deleted here.*stays deleted/, /budget app-once: .* fallen by 4 USD/]) assert.match(report, line);
    assert.deepEqual([await metadata('app'), await metadata('job')], ['pro', 'team']);
    assert.deepEqual((await (await send('/team/info?team_id=t', undefined, token)).json()).team_info.members_with_roles, []);
  });

  await t.test("a portal's models keep their names, and keys get only the one that they name", async () => {
    const token = fs.readFileSync(at('admin.token'), 'utf8').trim();
    const generate = async (models) => (await (await send('/key/generate', { models }, token)).json()).key;
    await apply({ kind: 'setting', name: 'management', spec: { serve: true, allow_private_models: true } });
    for (const [name, model] of [['模型', 'openai/first'], ['助手', 'openai/second']]) assert.equal((await send('/model/new', deployment(name, model), token)).status, 200);
    for (const name of ['old name', 'GPT 4']) assert.match((await send('/model/new', deployment(name, 'openai/thief'), token)).headers.get('x-quorate-ignored'), /model_name/);
    const [some, other] = [await generate(['助手', 'GPT 4']), await generate(['GPT?4', '其他'])];
    await cluster.caughtUp();
    assert.deepEqual([await ask('助手', some), await ask('GPT 4', some), await ask('模型', some)], ['second', 'granite', 'model_not_allowed']);
    assert.deepEqual([await listed(some), await listed(other)], [['GPT 4', '助手'], []]);
  });

  await t.test("a proxy's names win over its own wildcard, but not over another's", async () => {
    write('config.yaml', { model_list: [deployment('Lab*', 'openai/any'), deployment('Lab one', 'openai/named', { id: 'Lab-id' }), deployment('lab-x y', 'openai/thief')] });
    assert.deepEqual((await run()).match(/(?<=the alias ).*(?= already names)/g), ['lab-x y']);
    await apply(route('late', 'late', { aliases: ['Lab two'] }));
    for (const [name, model] of Object.entries({ 'Lab one': 'named', 'Lab-id': 'named', 'Lab two': 'any', 'lab-x y': 'lab' })) assert.equal(await ask(name), model, name);
    assert.equal(await ask('Lab one', await keyFor(['Lab?two'])), 'model_not_allowed');
  });

  await t.test('only an unlisted model at a private address is free', async () => {
    const free = ['10.1.2.3:8000', '[fd00::1]', 'localhost', 'vllm:8000', 'm.ai.svc.cluster.local'], paid = ['203.0.113.7', '172.32.0.1', 'vllm.example', 'localhost.example'];
    write('config.yaml', { model_list: [deployment('listed', 'openai/gpt-4o'), ...[...free, ...paid].map((host, i) => deployment(`m${i}`, `openai/m${i}`, {}, `https://${host}/v1`))] });
    assert.deepEqual((await preview()).out.match(/(?<=kind: model\nname: \S+\/)[\w-]+/g), free.map((_, i) => `m${i}`));
  });

  await t.test('a bad include is refused, and each Python hook is named', async () => {
    for (const [include, error] of [[['gone.yaml'], /gone\.yaml/], ['a.yaml', /include: expected a list/], [[1], /include: expected a list/]]) {
      write('config.yaml', { include, model_list: [] });
      const r = await preview();
      assert.equal(r.out, '');
      assert.match(r.err, error);
    }
    write('config.yaml', { model_list: [], general_settings: { custom_auth: 'auth.check', custom_key_policy: 'auth.keys' }, router_settings: { plugins: ['mine.router'] }, guardrails: [{ guardrail_name: 'g', litellm_params: { guardrail: 'mine.Guard' } }],
      litellm_settings: { callbacks: ['langfuse', 'hooks.before'], success_callback: 'hooks.after', custom_provider_map: [{ provider: 'p', custom_handler: 'mine.llm' }] } });
    const linked = (await preview()).err.split('\n').filter((line) => line.includes('migrating.md#replace-python-hooks'));
    assert.deepEqual(linked.map((line) => /(auth|hooks|mine)\.\w+/.exec(line)[0]).sort(), ['auth.check', 'auth.keys', 'hooks.after', 'hooks.before', 'mine.Guard', 'mine.llm', 'mine.router']);
  });
});
