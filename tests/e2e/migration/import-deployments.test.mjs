// Tests that an imported deployment calls what LiteLLM called, and that the import stops at a setting that may change that.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { observe, startAnyVendor } from '../lib/litellm-deployments.mjs';
import { runImport } from '../lib/litellm-import.mjs';

const MASTER = 'sk-an-example-master-key';
const differences = (err) => err.match(/(?<= --accept )\S+(?= {2}|\n)/g) ?? [];

// These addresses are only printed.
test("the service, URL and model follow LiteLLM's rules", (t) => {
  const vertex = (host, place) => `https://${host}.googleapis.com/v1/projects/p/locations/${place}/publishers/google`;
  const bedrock = (region) => `https://bedrock-runtime.${region}.amazonaws.com`, foundry = 'https://a.services.ai.azure.com';
  const arn = 'arn:aws:bedrock:eu-north-1:1:application-inference-profile/x';
  for (const [params, url, model, settings, env] of [
    [{ model: 'gemini-2.5-flash', vertex_project: 'p', vertex_location: 'europe-west4' }, vertex('europe-west4-aiplatform', 'europe-west4'), 'gemini-2.5-flash'],
    [{ model: 'vertex_ai/gemini-2.5-pro' }, vertex('aiplatform.eu.rep', 'eu'), 'gemini-2.5-pro', { vertex_project: 'p', vertex_location: 'eu' }],
    [{ model: 'eu.anthropic.claude-haiku-4-5-20251001-v1:0' }, bedrock('eu-west-3'), 'eu.anthropic.claude-haiku-4-5-20251001-v1:0', {}, { AWS_DEFAULT_REGION: 'eu-west-3' }],
    [{ model: 'bedrock/eu-west-2/amazon.nova-lite-v1:0' }, bedrock('eu-west-2'), 'amazon.nova-lite-v1:0', {}, { AWS_REGION: 'us-east-1' }],
    [{ model: `bedrock/converse/${arn}` }, bedrock('eu-north-1'), arn],
    [{ model: 'azure/prod', api_base: 'https://a.openai.azure.com/' }, 'https://a.openai.azure.com/openai api_version: 2024-06-01', 'prod', {}, { AZURE_API_VERSION: '2024-06-01' }],
    [{ model: 'azure/prod', api_base: 'https://a.openai.azure.com/openai/v1' }, 'https://a.openai.azure.com/openai/v1', 'prod'],
    [{ model: 'azure_ai/Phi-4', api_base: foundry }, `${foundry}/models`, 'Phi-4'],
    [{ model: 'azure_ai/claude-haiku-4-5', api_base: foundry }, `${foundry}/anthropic`, 'claude-haiku-4-5'],
    [{ model: 'gpt-4o' }, 'https://eu.api.openai.com/v1', 'gpt-4o', { api_base: 'https://eu.api.openai.com/v1' }, { OPENAI_API_BASE: 'http://127.0.0.1:1' }],
    [{ model: 'openai/gpt-oss-120b', custom_llm_provider: 'hosted_vllm', api_base: 'http://127.0.0.1:1/v1' }, 'http://127.0.0.1:1/v1', 'openai/gpt-oss-120b'],
  ]) {
    const { out, err } = runImport(t, JSON.stringify({ model_list: [{ model_name: 'm', litellm_params: params }], litellm_settings: settings }), { env });
    const text = out.replaceAll('"', '').replace(/\s+/g, ' ');
    assert.ok(text.includes(`base_url: ${url} `) && text.includes(` model: ${model} `), text + err);
    assert.deepEqual(differences(err), [], err);
  }
});

test('a place that is not known never becomes the default one silently', (t) => {
  const { out, err } = runImport(t, [['eu', { model: 'vertex_ai/gemini-2.5-pro', vertex_project: 'p', vertex_location: 'os.environ/PLACE' }],
    ['aws', { model: 'bedrock/amazon.nova-lite-v1:0' }]]);
  assert.doesNotMatch(out, /googleapis/);
  assert.deepEqual(differences(err), ['model_list@eu', 'litellm_params.aws_region_name@aws']);
});

test('a shared credential and the dashboard hide no difference', (t) => {
  const credential = (name) => ({ credential_name: name, credential_values: { aws_region_name: 'eu-west-1', aws_role_name: 'r' } });
  const { err } = runImport(t, JSON.stringify({ credential_list: [credential('used'), credential('unused')],
    model_list: [{ model_name: 'm', litellm_params: { model: 'bedrock/amazon.nova-lite-v1:0', litellm_credential_name: 'used' } }] }),
  { tables: { Config: [{ param_name: 'router_settings', param_value: '{"num_retries": 5, "routing_strategy": "least-busy"}' }] } });
  assert.deepEqual(differences(err), ['credential_list%5B0%5D.credential_values.aws_role_name', 'router_settings.routing_strategy']);
});

test('what LiteLLM enforces in model_info is no description', (t) => {
  const info = { tiered_pricing: [{ range: [0, 9] }], off_peak_pricing: { hours_utc: '1-2' }, regional_processing_uplift_multiplier_eu: 1.1, use_openai_responses_path: true };
  const { err } = runImport(t, JSON.stringify({ model_list: [{ model_name: 'm', litellm_params: { model: 'gpt-4o' }, model_info: { ...info, member_auto_router: false } }] }));
  assert.deepEqual(differences(err), Object.keys(info).map((name) => `model_info.${name}@m`));
});

test("a deployment's or a team's ban on logging is a difference", (t) => {
  const off = { turn_off_message_logging: true };
  const { err } = runImport(t, JSON.stringify({ model_list: [{ model_name: 'm', litellm_params: { model: 'gpt-4o', ...off } }],
    litellm_settings: { default_team_settings: [{ team_id: 't', ...off }] }, general_settings: { store_prompts_in_spend_logs: true } }));
  assert.equal(differences(err).filter((name) => name.includes('turn_off_message_logging')).length, 2, err);
});

test('descriptions, and settings that LiteLLM does not enforce, become neither differences nor budgets', (t) => {
  const { out, err } = runImport(t, JSON.stringify({
    model_list: [{ model_name: 'm', litellm_params: { model: 'gpt-4o', guardrails: [] }, model_info: { description: 'd', supports_vision: true, owner: 'o' } }],
    litellm_settings: { max_end_user_budget: 5, budget_duration: '7d', callbacks: ['prometheus'] },
    general_settings: { database_url: 'u', ui_access_mode: 'admin_only', background_health_checks: true } }));
  assert.deepEqual(differences(err), [], err);
  assert.doesNotMatch(out, /kind: budget/);
  assert.match(err, /max_end_user_budget: LiteLLM does not enforce it/);
});

test('a cluster serves each deployment on its own terms, once the differences are accepted', async (t) => {
  const vendor = await startAnyVendor(t), cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  await cluster.until('its features are known', async () => (await cluster.admin('GET', 'cluster')).feature_level >= 12);
  const at = (name, model, more) => ({ model_name: name, litellm_params: { model, api_base: `${vendor.url}/v1`, api_key: 'an-example', ...more } });
  const run = (config, ...flags) => {
    const file = path.join(cluster.dir, 'config.yaml');
    fs.writeFileSync(file, JSON.stringify({ general_settings: { master_key: MASTER }, ...config }));
    return cluster.ctl('import', 'litellm', file, ...flags);
  };
  const ask = (model, more) => observe(cluster.gatewayUrl(cluster.nodes[0]), MASTER, vendor, { model, messages: [{ role: 'user', content: 'Question, cached' }], ...more });
  const novel = (...names) => ({ model_list: names.map((name) => at(name, 'openai/gpt-4o', { novel: 'hush' })), router_settings: { newer: 1 } });

  await t.test('a difference stops the import until it is accepted by name', async () => {
    const config = novel('a', "b's $name"), stopped = await run(config, '--apply'), names = differences(stopped.err);
    assert.deepEqual([stopped.code, names], [1, ['litellm_params.novel@a', 'litellm_params.novel@b%27s%20%24name', 'router_settings.newer']]);
    const accept = (...accepted) => run(config, '--apply', ...accepted.flatMap((name) => ['--accept', name]));
    const partly = await accept(names[0], names[2], 'mistyped');
    assert.deepEqual([partly.code, differences(partly.err)], [1, [names[1]]]);
    assert.match(partly.err, /--accept mistyped names no difference/);
    assert.doesNotMatch(stopped.err + partly.err, /hush/);
    assert.deepEqual((await cluster.admin('GET', 'routes')).items.map((r) => r.name), []);
    for (const r of [await accept(...names), await accept('litellm_params.novel', names[2]), await run(config, '--apply', '--allow-wider')]) assert.equal(r.code, 0, r.err);
  });

  await t.test('limits, prices and fields stay with their deployments', async () => {
    const { code, err } = await run({ model_list: [at('gpt-4.1', 'openai/gpt-4.1', { rpm: 0 }), at('open', 'openai/gpt-4.1'), at('mini', 'openai/gpt-4o-mini'),
      at('free', 'hosted_vllm/llama'), at('paid', 'hosted_vllm/llama', { input_cost_per_token: 1e-3, output_cost_per_token: 2e-3 }),
      at('resold', 'openai/gpt-4o', { input_cost_per_token: 1e-5, output_cost_per_token: 0 }),
      at('private', 'openrouter/openai/gpt-4o', { extra_body: { provider: { zdr: true } } }), at('closed', 'hosted_vllm/closed', { rpm: 0, extra_body: { min_p: 0.5 } }),
      at('thinker', 'hosted_vllm/qwen', { extra_body: { min_p: 0.5 } })], router_settings: { fallbacks: [{ 'gpt-4.1': ['mini'] }, { closed: ['private'] }] } }, '--apply');
    assert.equal(code, 0, err);
    await cluster.caughtUp();
    const open = await ask('open');
    assert.deepEqual(open.fields, ['.model=gpt-4.1'], open.answer);
    const limited = await ask('gpt-4.1');
    assert.deepEqual(limited.fields, ['.model=gpt-4o-mini'], `the limit does not cover its route's fallback: ${limited.answer}`);
    // The last keeps the listed price of its 400 cached tokens.
    assert.deepEqual([(await ask('free')).cost, (await ask('paid')).cost, (await ask('resold')).cost], [0, 1.4, 0.0065]);
    for (const model of ['private', 'closed']) assert.deepEqual((await ask(model, { provider: { zdr: false } })).fields, ['.model=openai/gpt-4o', '.provider.zdr=true']);
    assert.deepEqual([(await ask('thinker')).fields[0], (await ask('thinker', { min_p: 0.25 })).fields[0]], ['.minp=0.5', '.minp=0.25']);
  });

  await t.test('a repeated import names the limit and the price that a deployment has left behind', async () => {
    const capped = at('capped', 'openai/o3', { rpm: 0, input_cost_per_token: 1, output_cost_per_token: 1 });
    const again = async (list, ...flags) => (await run({ model_list: list, general_settings: {} }, '--apply', '--owner', 'second', ...flags)).err;
    await again([capped]);
    const err = await again([at('plain', 'openai/o3'), capped]);
    assert.match(err, /limit\/\S+ stays, although LiteLLM no longer has it; --allow-wider deletes it/);
    assert.match(err, /model\/\S+o3 stays/);
  });

  await t.test('the report lists every model that a budget would refuse, also without a cluster', async () => {
    const unlisted = Array.from({ length: 25 }, (_, i) => `new-${i}`);
    // A preview creates no provider, so nothing calls the vendor's own address.
    const config = { model_list: [...unlisted.map((name, i) => at(name, `groq/${name}`, i % 2 ? { api_base: undefined } : {})), at('listed', 'openai/gpt-4o'), at('own', 'hosted_vllm/own')] };
    await cluster.apply({ kind: 'provider', name: 'here', spec: { dialect: 'openai', base_url: `${vendor.url}/v1` } },
      ...unlisted.map((name) => ({ kind: 'route', name: `here-${name}`, spec: { targets: [`here/${name}`] } }))); // They fill the warnings.
    for (const { err } of [await run(config), runImport(t, JSON.stringify(config))]) {
      const lines = err.split('Narrower')[1].split('\n').filter((line) => line.includes('hard budgets refuse'));
      assert.deepEqual(lines.join().match(/[\w-]+(?= \()/g), unlisted, err);
    }
  });
});

const printed = (out) => out.replaceAll('"', '').replace(/\s+/g, ' ');

test('an inference profile is called in its region, at the price of its model', (t) => {
  const arn = 'arn:aws:bedrock:eu-north-1:1:application-inference-profile/x';
  const { out, err } = runImport(t, [['m', { model: 'bedrock/converse/amazon.nova-lite-v1:0', model_id: arn }]]);
  for (const text of [`model: ${arn} `, 'bedrock-runtime.eu-north-1.', 'same_as: bedrock/amazon.nova-lite-v1:0']) assert.ok(printed(out).includes(text), out);
  assert.deepEqual(differences(err), []);
});

test('an own price keeps its unit and the listed output limit', (t) => {
  const { out, err } = runImport(t, [['draw', { model: 'openai/painter', input_cost_per_image: 0.04 }],
    ['embed', { model: 'openai/image-embedder', input_cost_per_image: 0.01 }],
    ['chat', { model: 'openai/gpt-4o', input_cost_per_token: 0.001, output_cost_per_token: 0.002 }]]);
  for (const text of ['image_usd: 0.04', 'request_usd: 0.01', 'max_output_tokens: 16384']) assert.ok(printed(out).includes(text), out);
  assert.deepEqual(differences(err), ['input_cost_per_image@embed']);
});

test('a default that LiteLLM drops is not sent, and one that it may drop stops the import', (t) => {
  const thinking = { type: 'enabled', budget_tokens: 1024 }, drop_params = true;
  for (const [params, isSent, stops] of [[{ model: 'openai/gpt-4o', drop_params }, false], [{ model: 'anthropic/claude-sonnet-4-5', drop_params }, true],
    [{ model: 'openai/gpt-4o', drop_params, allowed_openai_params: ['thinking'] }, true], [{ model: 'groq/llama-3.3-70b-versatile', drop_params }, true, true]]) {
    const { out, err } = runImport(t, [['m', { ...params, thinking }]]);
    assert.deepEqual([out.includes('budget_tokens'), differences(err)], [isSent, stops ? ['litellm_params.thinking@m'] : []], err);
  }
});

test('a conversion that changes where a request goes, or what it costs, stops the import', (t) => {
  const item = (model_name, model, more) => ({ model_name, litellm_params: { model, ...more } });
  const { err } = runImport(t, JSON.stringify({ model_list: [item('m', 'gpt-4o', { weight: 2 }), item('m', 'gpt-4o-mini'), item('long', 'gpt-4.1')],
    litellm_settings: { cache: true, context_window_fallbacks: [{ m: ['long'] }] } }));
  assert.deepEqual(differences(err).sort(), ['context_window_fallbacks@m', 'litellm_params.weight@m', 'litellm_settings.cache']);
});

test('credit, and a column without an equivalent, stop the import once for all rows', (t) => {
  const stops = (tables) => differences(runImport(t, [['m', { model: 'gpt-4o' }]], { tables: { VerificationToken: [{ token: 'a'.repeat(64) }], ...tables } }).err);
  const users = (budget_duration) => ['a', 'b'].map((user_id) => ({ user_id, max_budget: 100, budget_duration, rollover_max_budget: 150, rollover_credit: 50 }));
  assert.deepEqual([stops({ UserTable: users('1mo') }), stops({ UserTable: users('3d') })], [[], ['rollover_max_budget']]);
  assert.deepEqual(stops({ TeamTable: [{ team_id: 't', rollover_credit: 5 }] }), ['rollover_credit']);
  assert.deepEqual(stops({ TeamTable: [{ team_id: 't', added_later: 'on' }] }), ['added_later']);
  assert.deepEqual(stops({ UserTable: [{ user_id: 'a', rollover_credit: 0, lens_self_opted_out: 't' }], TeamTable: [{ team_id: 't', soft_budget: 5 }] }), []);
});
