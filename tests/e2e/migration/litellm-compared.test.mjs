// Sends the same requests through a real LiteLLM proxy and through the cluster that was imported from its configuration.
// The status, the model that responds and the use of the cache must agree, unless the import's report names the difference.
// So must the path, fields and cost of random deployments. LITELLM_SEED draws others.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import http from 'node:http';
import os from 'node:os';
import path from 'node:path';
import { json } from 'node:stream/consumers';
import test from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { Cluster, freePorts } from '../lib/cluster.mjs';
import { here } from '../lib/here.mjs';
import { drawDeployments, observe, startAnyVendor } from '../lib/litellm-deployments.mjs';
import { applyImport, runImport } from '../lib/litellm-import.mjs';
import { serve } from '../lib/local-servers.mjs';
import { Random } from '../lib/mutator/mutations.mjs';

const python = path.resolve(here, '../../build/python-litellm/bin/python');
const skip = !fs.existsSync(python) && 'LiteLLM is not installed: script/test --only pip-litellm';
const MASTER = 'sk-an-example-master-key-0123456789', CREDENTIAL = 'an-example-credential';
const LOCAL = ['MODEL_COST_MAP', 'ANTHROPIC_BETA_HEADERS', 'AUTOROUTER_PRESETS', 'BLOG_POSTS', 'POLICY_TEMPLATES'];
const OFFLINE = { ...Object.fromEntries(LOCAL.map((name) => [`LITELLM_LOCAL_${name}`, 'True'])), LITELLM_TELEMETRY_DISABLED: 'true',
  DO_NOT_TRACK: '1', AWS_EC2_METADATA_DISABLED: 'true', HF_HUB_OFFLINE: '1' };

// The gateways' price lists agree on these vendors' drawn models. For the others, only a deployment's own prices are compared.
const ALIKE_LISTS = /^(openai|azure|azure_ai|anthropic|bedrock|hosted_vllm|ollama)-/;

const ERRORS = {
  overflow: [400, { code: 'context_length_exceeded', message: "This model's maximum context length is 8192 tokens." }],
  filter: [400, { code: 'invalid_prompt', message: 'Invalid prompt: your prompt was flagged as potentially violating our usage policy.' }],
};

function responseOf(url, { model, stream }) {
  const text = `from <${model}>`, tokens = { input_tokens: 5, output_tokens: 2 };
  const chat = { id: 'chatcmpl-1', created: 1, model, usage: { prompt_tokens: 5, completion_tokens: 2, total_tokens: 7 } };
  const message = { role: 'assistant', content: text };
  if (url.includes('/embeddings')) return { object: 'list', model, data: [{ object: 'embedding', index: 0, embedding: [1] }], usage: chat.usage };
  if (url.includes('/messages')) {
    return { id: 'msg_1', type: 'message', role: 'assistant', model, content: [{ type: 'text', text }], stop_reason: 'end_turn', usage: tokens };
  }
  if (url.includes('/converse')) {
    return { output: { message: { role: 'assistant', content: [{ text }] } }, stopReason: 'end_turn',
      usage: { inputTokens: 5, outputTokens: 2, totalTokens: 7 } };
  }
  if (url.includes('/responses')) {
    return { id: 'resp_1', object: 'response', created_at: 1, status: 'completed', model, usage: { ...tokens, total_tokens: 7 },
      output: [{ type: 'message', id: 'msg_1', status: 'completed', role: 'assistant', content: [{ type: 'output_text', text, annotations: [] }] }] };
  }
  if (!stream) return { ...chat, object: 'chat.completion', choices: [{ index: 0, message, finish_reason: 'stop' }] };
  const chunk = (choice) => `data: ${JSON.stringify({ ...chat, object: 'chat.completion.chunk', choices: [{ index: 0, ...choice }] })}\n\n`;
  return `${chunk({ delta: message })}${chunk({ delta: {}, finish_reason: 'stop' })}data: [DONE]\n\n`;
}

// `faults` maps a model to its lasting fault, or to a list of faults for its next calls. Models named coder-* have only Responses.
async function startVendor(t) {
  const vendor = { faults: {}, served: [] };
  const server = http.createServer(async (q, r) => {
    const send = (status, body) => r.writeHead(status, { 'content-type': typeof body === 'string' ? 'text/event-stream' : 'application/json' })
      .end(typeof body === 'string' ? body : JSON.stringify(body));
    if (q.method !== 'POST') return send(404, {});
    const body = await json(q);
    body.model ??= decodeURIComponent(q.url.split('/').at(-2));
    const planned = vendor.faults[body.model];
    let fault = Array.isArray(planned) ? planned.shift() : planned;
    if (!JSON.stringify(q.headers).match(`${CREDENTIAL}|Credential=AKIAEXAMPLE`)) fault = 401;
    if (body.model.startsWith('coder-') && !q.url.includes('/responses')) fault = 404;
    if (fault === 'silence') return null;
    if (fault === 'reset') return r.destroy();
    if (fault) {
      const [status, error] = ERRORS[fault] ?? [fault, { message: http.STATUS_CODES[fault] }];
      return send(status, { error: { type: status === 400 ? 'invalid_request_error' : 'api_error', ...error } });
    }
    if (JSON.stringify(body).includes('Question')) vendor.served.push(body); // Anything else is a gateway's probe.
    return send(200, responseOf(q.url, body));
  });
  await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
  t.after(() => { server.close(); server.closeAllConnections(); });
  return Object.assign(vendor, { url: `http://127.0.0.1:${server.address().port}` });
}

// A request has the outcome that LiteLLM must give. If the cluster's differs, `ours` has it, and `named` matches the report.
const ask = (model, outcome, more) => ({ model, outcome, ...more });
const unknown = (model) => ask(model, '400');

function deployments(url) {
  const at = (name, model, more, info) => ({ model_name: name, model_info: info,
    litellm_params: { model, api_base: /^(azure|anthropic)/.test(model) ? url : `${url}/v1`, api_key: 'os.environ/VENDOR_API_KEY', ...more } });
  const own = (name, more, info) => at(name, `hosted_vllm/${name}`, more, info);
  const azure = (name, info) => at(name, `azure/${name}-eu`, { api_version: '2024-10-21' }, info);
  const embed = { path: '/v1/embeddings' };
  return {
    'three models with default settings': {
      model_list: [at('chat', 'openai/gpt-4o'), at('mini', 'gpt-4o-mini'), at('claude', 'anthropic/claude-haiku-4-5')],
      requests: [ask('chat', 'gpt-4o', { path: '/chat/completions' }), ask('chat', 'gpt-4o', { again: true }), ask('claude', 'claude-haiku-4-5'),
        ask('claude', 'claude-haiku-4-5', { path: '/v1/messages', body: { max_tokens: 20 } }), unknown('o1'), unknown('openai/o1'),
        ask('chat', 'gpt-4o', { faults: { 'gpt-4o': [500, 503] } }),
        ask('claude', 'claude-haiku-4-5', { faults: { 'claude-haiku-4-5': [529] } }), ask('mini', '500', { faults: { 'gpt-4o-mini': [500, 500, 500] } })],
    },
    'Azure with embeddings and a required user': {
      model_list: [azure('chat', { base_model: 'azure/gpt-4o' }), azure('vectors', { mode: 'embedding' }), azure('locked')],
      general_settings: { enforce_user_param: true },
      requests: [ask('chat', 'chat-eu', { body: { user: 'ann' } }), ask('vectors', 'vectors-eu', { ...embed, body: { user: 'ann' } }),
        // Without its database client, LiteLLM returns 500 for every failed authorization.
        ask('chat', '500', { ours: '400', named: /a missing user gets 400/ }), ask('chat', '400', { body: { user: 'ann' }, faults: { 'chat-eu': ['filter'] } }),
        ask('locked', '401', { body: { user: 'ann' }, faults: { 'locked-eu': 401 }, ours: '502', named: /a provider's 401 becomes 502/ })],
    },
    'Responses models and a cache behind a chat application': {
      model_list: [at('chat', 'openai/gpt-4o'), at('coder', 'openai/coder-1', {}, { mode: 'responses' }), at('bridged', 'openai/responses/coder-2')],
      litellm_settings: { cache: true, cache_params: { type: 'local' }, num_retries: 3 },
      general_settings: { user_header_mappings: [{ header_name: 'X-OpenWebUI-User-Email', litellm_user_role: 'customer' }] },
      requests: [ask('coder', 'coder-1'), ask('bridged', 'coder-2'), ask('coder', 'coder-1', { path: '/v1/responses' }), ask('chat', 'gpt-4o'),
        ask('chat', 'cached', { again: true }), ask('chat', 'gpt-4o', { again: true, body: { cache: { 'no-cache': true } } }),
        ask('chat', 'gpt-4o', { faults: { 'gpt-4o': [500, 503, 429] }, headers: { 'x-openwebui-user-email': 'ann@example.com' } })],
    },
    'a cache for no call type, and no retries': {
      model_list: [own('a'), own('b'), own('c'), own('slow', { timeout: 1 })],
      litellm_settings: { cache: true, cache_params: { type: 'local', supported_call_types: [] } }, router_settings: { num_retries: 0 },
      requests: [ask('a', 'a'), ask('a', 'a', { again: true }), ask('a', '503', { faults: { a: [503] } }), ask('b', '429', { faults: { b: [429] } }),
        ask('c', '500', { faults: { c: 'reset' }, ours: '502', named: /broken connection or a provider's 401 becomes 502/ }),
        ask('slow', '408', { faults: { slow: 'silence' }, ours: '504', named: /a timeout gets 504/ })],
    },
    'own servers with default parameters and cached embeddings': {
      model_list: [own('qwen', { temperature: 0.25 }), own('e5', {}, { mode: 'embedding' })],
      litellm_settings: { cache: true, cache_params: { type: 'local', supported_call_types: ['aembedding', 'completion'] } },
      requests: [ask('qwen', 'qwen at 0.25'), ask('qwen', 'qwen at 0.25', { again: true }), ask('qwen', 'qwen at 1', { body: { temperature: 1 } }),
        ask('qwen', 'qwen at 0.25', { body: { stream: true }, faults: { qwen: [503] } }), ask('e5', 'e5', embed), ask('e5', 'cached', { ...embed, again: true })],
    },
    'fallbacks of every kind': {
      model_list: [...['a', 'b', 'c', 'd', 'e', 'next', 'last'].map((name) => own(name)), at('small', 'openai/gpt-4'), at('large', 'openai/gpt-4.1'),
        at('strict', 'openai/gpt-4o')],
      router_settings: { num_retries: 1, fallbacks: [{ a: ['last'] }, { b: ['last'] }, { c: ['last'] }, { d: ['last'] }, { e: ['next'] }, { next: ['last'] }],
        context_window_fallbacks: [{ small: ['large'] }], content_policy_fallbacks: [{ strict: ['last'] }] },
      requests: [ask('a', 'a'), ask('a', 'last', { faults: { a: 500 } }), ask('b', 'last', { faults: { b: 401 }, body: { stream: true } }),
        ask('c', 'c', { faults: { c: [500] }, ours: 'last', named: /fallbacks are tried before a failed deployment is retried/ }),
        ask('d', 'last', { faults: { d: [400] }, ours: '400', named: /not for an invalid request/ }),
        ask('e', 'last', { faults: { e: 500, next: 500 } }),
        ask('small', 'gpt-4.1', { faults: { 'gpt-4': 'overflow' } }), ask('strict', 'last', { faults: { 'gpt-4o': 'filter' } })],
    },
    'weights, orders, rates and aliases': {
      model_list: [at('ordered', 'hosted_vllm/second', { order: 2 }), at('ordered', 'hosted_vllm/first', { order: 1 }),
        at('weighted', 'hosted_vllm/none', { weight: 0 }), at('weighted', 'hosted_vllm/all', { weight: 5 }), own('rated', { rpm: 1 })],
      router_settings: { model_group_alias: { 'gpt-4': 'ordered' } },
      requests: [ask('ordered', 'first'), ask('gpt-4', 'first'), ask('ordered', 'second', { faults: { first: 503 } }), ask('weighted', 'all'),
        ask('weighted', 'all'), ask('rated', 'rated'), ask('rated', 'rated', { ours: '429', named: /rpm and tpm of deployments are enforced/ })],
    },
    patterns: {
      model_list: [at('openai/*', 'openai/*'), at('claude-*', 'anthropic/claude-*'), at('lab/*', 'hosted_vllm/org/*'), own('main')],
      router_settings: { fallbacks: [{ main: ['claude-haiku-4-5'] }] },
      requests: [ask('openai/gpt-4o', 'gpt-4o', { faults: { 'gpt-4o': [500] } }), ask('claude-sonnet-4-5', 'claude-sonnet-4-5'), ask('lab/x', 'org/x'),
        ask('gpt-4o-mini', 'gpt-4o-mini'), ask('main', 'claude-haiku-4-5', { faults: { main: 500 } }), unknown('other/x')],
    },
    'Bedrock, shared credentials and default fallbacks': {
      model_list: [{ model_name: 'nova', litellm_params: { model: 'bedrock/converse/amazon.nova-lite-v1:0', aws_region_name: 'eu-west-2',
        aws_bedrock_runtime_endpoint: url, aws_access_key_id: 'AKIAEXAMPLE123456789', aws_secret_access_key: 'an-example' } },
      { model_name: 'spare', litellm_params: { model: 'openai/gpt-4o', litellm_credential_name: 'shared' } }],
      credential_list: [{ credential_name: 'shared', credential_values: { api_base: `${url}/v1`, api_key: CREDENTIAL }, credential_info: {} }],
      litellm_settings: { drop_params: true, default_fallbacks: ['spare'] },
      requests: [ask('nova', 'amazon.nova-lite-v1:0', { body: { logit_bias: { 1: 1 } } }), ask('spare', 'gpt-4o'),
        ask('nova', 'gpt-4o', { faults: { 'amazon.nova-lite-v1:0': 429 } })],
    },
    'models that are known only from /model/info': {
      isSaved: true,
      model_list: [at('chat', 'openai/gpt-4o'), own('priced', { input_cost_per_token: 1e-6, output_cost_per_token: 2e-6, temperature: 0.5 }),
        at('coder', 'openai/coder-3', {}, { mode: 'responses' })],
      requests: [ask('chat', 'gpt-4o', { faults: { 'gpt-4o': [502] } }), ask('priced', 'priced at 0.5'), ask('coder', 'coder-3'), unknown('o1')],
    },
  };
}

async function outcomeOf(base, vendor, question, { model, path: where = '/v1/chat/completions', body, headers, faults = {} }) {
  Object.assign(vendor, { faults: structuredClone(faults), served: [] });
  const content = /embeddings|responses/.test(where) ? { input: question } : { messages: [{ role: 'user', content: question }] };
  const response = await fetch(base + where, { method: 'POST', body: JSON.stringify({ model, ...content, ...body }),
    headers: { 'content-type': 'application/json', authorization: `Bearer ${MASTER}`, ...headers } });
  const text = await response.text(), sent = vendor.served.at(-1);
  if (!response.ok) return String(response.status);
  if (!sent) return 'cached';
  if (!where.endsWith('embeddings')) assert.ok(text.includes(`from <${sent.model}>`), text);
  return sent.temperature === undefined ? sent.model : `${sent.model} at ${sent.temperature}`;
}

function drawnConfigs(url) {
  const random = new Random(Number(process.env.LITELLM_SEED ?? 1)), both = { isDrawn: true, router_settings: { num_retries: 0 } };
  const defaulted = drawDeployments(random, url, 4).filter((d) => /^(openai|azure|anthropic|vertex_ai|openrouter)-/.test(d.model_name));
  for (const { litellm_params: params } of defaulted) for (const key of ['api_base', 'vertex_project', 'organization']) delete params[key];
  return {
    'random deployments': { ...both, model_list: drawDeployments(random, url, 16) },
    'random deployments with global settings': { ...both, model_list: defaulted,
      litellm_settings: { api_base: url, api_version: '2024-06-01', organization: 'org-all', vertex_project: 'all', vertex_location: 'europe-west1' } },
  };
}

async function compareDrawn(t, cluster, vendor, { config, url, file }) {
  await cluster.until('its features are known', async () => (await cluster.admin('GET', 'cluster')).feature_level >= 11);
  const first = await cluster.ctl('import', 'litellm', file, '--apply'), accepted = first.err.match(/(?<= --accept )\S+@\S+/g) ?? [];
  assert.equal(first.code !== 0, accepted.length > 0, first.err);
  const second = await cluster.ctl('import', 'litellm', file, '--apply', ...accepted.flatMap((name) => ['--accept', name]));
  assert.equal(second.code, 0, second.err);
  await cluster.caughtUp();
  const long = `Question ${'about a long text '.repeat(1500)}`, unnamed = [];
  let agreed = 0;
  for (const { model_name: model, litellm_params: params } of config.model_list) {
    const named = accepted.filter((name) => name.endsWith(`@${model}`));
    for (const [content, more] of [[long, {}], ['Question, cached', { temperature: 0.75, top_k: 'extra_body' in params ? 3 : undefined }]]) {
      const body = { model, messages: [{ role: 'user', content }], ...more };
      const theirs = await observe(url, MASTER, vendor, body), ours = await observe(cluster.gatewayUrl(cluster.nodes[0]), MASTER, vendor, body);
      const isOwn = 'input_cost_per_token' in params && (content === long || 'cache_read_input_token_cost' in params);
      // LiteLLM charges a free model's cached tokens at their listed price. Here it stays free.
      if (!isOwn && (!ALIKE_LISTS.test(model) || params.input_cost_per_token === 0)) theirs.cost = ours.cost;
      const differing = Object.keys({ ...theirs, ...ours }).filter((k) => !isDeepStrictEqual(theirs[k], ours[k]));
      const shown = (o) => JSON.stringify(Object.fromEntries(differing.map((k) => [k, o[k]])));
      agreed += differing.length === 0;
      if (differing.length > 0 && named.length === 0) unnamed.push(`${model} ${JSON.stringify({ ...params, vertex_credentials: undefined, api_key: undefined })}\n  ${shown(theirs)}\n  ${shown(ours)}`);
    }
  }
  t.diagnostic(`${agreed} of ${2 * config.model_list.length} requests agree; ${accepted.length} differences were named`);
  assert.ok(unnamed.length === 0, unnamed.join('\n'));
  assert.ok(agreed > 1.2 * config.model_list.length, 'naming every deployment would prove nothing');
}

test('an imported cluster serves what LiteLLM serves', { skip }, async (t) => {
  const vendor = await startVendor(t), anyVendor = await startAnyVendor(t);
  const all = Object.entries({ ...deployments(vendor.url), ...drawnConfigs(anyVendor.url) }), ports = await freePorts(all.length);
  const env = { LITELLM_MASTER_KEY: MASTER, VENDOR_API_KEY: CREDENTIAL, [`HOST_127_0_0_1_${new URL(vendor.url).port}_API_KEY`]: CREDENTIAL };
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'litellm-'));
  t.after(() => fs.rmSync(dir, { recursive: true }));
  const proxies = all.map(([name, { requests, isSaved, isDrawn, ...config }], i) => {
    const file = path.join(dir, `${i}.yaml`);
    fs.writeFileSync(file, JSON.stringify(isDrawn ? { ...config, general_settings: { master_key: MASTER } } : config));
    return { name, requests, isSaved, isDrawn, config, file, url: `http://127.0.0.1:${ports[i]}`, argument: `${ports[i]}=${file}` };
  });
  await serve(t, python, ['-P', path.join(here, 'lib/litellm_proxies.py'), ...proxies.map((p) => p.argument)], { ...OFFLINE, ...env },
    `${proxies[0].url}/health/liveliness`);

  for (const { name, requests, isSaved, isDrawn, config, file, url } of proxies) {
    await t.test(name, async (each) => {
      const cluster = await Cluster.start({ nodes: 1, env });
      each.after(() => cluster.stop());
      const modelInfo = await cluster.until('LiteLLM has started', () => fetch(`${url}/model/info`, { headers: { authorization: `Bearer ${MASTER}` } })
        .then((r) => r.text(), () => false), 300_000);
      if (isDrawn) return compareDrawn(each, cluster, anyVendor, { config, url, file });
      const imported = runImport(each, JSON.stringify(isSaved ? { model_list: [] } : config), { env, modelInfo });
      if (!isSaved) assert.equal(imported.out, runImport(each, JSON.stringify(config), { env }).out, '/model/info adds nothing');
      const gateway = await applyImport(cluster, imported), actual = [], expected = [];
      let question;
      for (const [i, request] of requests.entries()) {
        question = request.again ? question : `Question ${i}`;
        const send = () => outcomeOf(url, vendor, question, request);
        // LiteLLM fills its cache in the background.
        if (request.outcome === 'cached') await cluster.until('LiteLLM has cached it', async () => await send() === 'cached');
        actual.push(`${i} ${request.model}: ${await send()}, here ${await outcomeOf(gateway, vendor, question, request)}`);
        expected.push(`${i} ${request.model}: ${request.outcome}, here ${request.ours ?? request.outcome}`);
      }
      assert.deepEqual(actual, expected);
      for (const { named } of requests.filter((r) => r.ours)) assert.match(imported.err, named);
    });
  }
});
