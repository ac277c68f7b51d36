// Draws deployments from LiteLLM's documented parameters, and describes what a gateway sends for them.
import { generateKeyPairSync } from 'node:crypto';
import http from 'node:http';
import { text } from 'node:stream/consumers';

const KEY = 'an-example-credential';

function reply(url, { model = 'm' }, cached) {
  const message = { role: 'assistant', content: 'Hi' };
  if (url.includes('/converse')) {
    return { output: { message: { role: 'assistant', content: [{ text: 'Hi' }] } }, stopReason: 'end_turn',
      usage: { inputTokens: 1000 - cached, cacheReadInputTokens: cached, outputTokens: 200, totalTokens: 1200 } };
  }
  if (/\/messages|:rawPredict|\/invoke/.test(url)) {
    return { id: 'msg_1', type: 'message', role: 'assistant', model, content: [{ type: 'text', text: 'Hi' }], stop_reason: 'end_turn',
      usage: { input_tokens: 1000 - cached, cache_read_input_tokens: cached, output_tokens: 200 } };
  }
  if (url.includes(':generateContent')) {
    return { candidates: [{ content: { role: 'model', parts: [{ text: 'Hi' }] }, finishReason: 'STOP' }],
      usageMetadata: { promptTokenCount: 1000, cachedContentTokenCount: cached, candidatesTokenCount: 200, totalTokenCount: 1200 } };
  }
  if (/\/api\/(chat|generate)/.test(url)) return { model, message, response: 'Hi', done: true, done_reason: 'stop', prompt_eval_count: 1000, eval_count: 200 };
  return { id: 'chatcmpl-1', object: 'chat.completion', created: 1, model, choices: [{ index: 0, message, finish_reason: 'stop' }], service_tier: 'default',
    usage: { prompt_tokens: 1000, completion_tokens: 200, total_tokens: 1200, prompt_tokens_details: { cached_tokens: cached } } };
}

// Serves every vendor's API at any path, and Google's tokens.
export async function startAnyVendor(t) {
  const vendor = { last: null };
  const server = http.createServer(async (q, r) => {
    const sent = await text(q), send = (status, body) => r.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    if (q.url === '/token') return send(200, { access_token: KEY, expires_in: 3600, token_type: 'Bearer' });
    if (!sent.includes('Question')) return send(404, {}); // It is a gateway's probe.
    vendor.last = { url: decodeURIComponent(q.url), headers: q.headers, body: JSON.parse(sent) };
    return send(200, reply(q.url, vendor.last.body, sent.includes('cached') ? 400 : 0));
  });
  await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
  t.after(() => { server.close(); server.closeAllConnections(); });
  return Object.assign(vendor, { url: `http://127.0.0.1:${server.address().port}` });
}

// Each list has the alternatives for one part of litellm_params. Every address is the mock's.
function vendorsAt(url) {
  const models = (...names) => names.map((model) => ({ model })), bases = (...paths) => paths.map((p) => ({ api_base: url + p, api_key: KEY }));
  const privateKey = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ type: 'pkcs8', format: 'pem' });
  const account = JSON.stringify({ type: 'service_account', project_id: 'p', private_key_id: '1', private_key: privateKey, client_email: 'a@example.com', token_uri: `${url}/token` });
  const aws = { aws_access_key_id: 'AKIAEXAMPLE123456789', aws_secret_access_key: 'an-example' };
  const extra = [{}, {}, { extra_body: { top_k: 7, chat_template_kwargs: { enable_thinking: false } } }, { extra_body: { temperature: 0.1 } }];
  return {
    openai: [[...models('openai/gpt-4o', 'gpt-4.1-mini', 'openai/gpt-4o-mini'), { model: 'gpt-4o', custom_llm_provider: 'openai' },
      { model: 'openai/gpt-4o', custom_llm_provider: 'openai' }], bases('/v1', '/v1/', '', '/unit/v1'), [{}, { organization: 'org-1' }, { service_tier: 'flex' }, { store: false }], extra],
    azure: [[...models('azure/gpt-4o', 'azure/gpt-4o-mini'), { model: 'azure/prod', base_model: 'azure/gpt-4o' }], bases('', '/', '/unit'),
      [{}, { api_version: '2024-10-21' }, { api_version: '2025-04-01-preview', api_base: `${url}/openai/deployments/other` }, { api_version: 'v1' }, { api_version: 'preview' }], extra],
    azure_ai: [models('azure_ai/gpt-4o', 'azure_ai/claude-haiku-4-5', 'azure_ai/Llama-3.3-70B-Instruct'), bases('', '/models'), [{}, {}, { api_version: '2024-05-01-preview' }]],
    anthropic: [models('anthropic/claude-haiku-4-5', 'claude-sonnet-4-5'), bases('', '/unit', '/v1/messages'),
      [{}, {}, { top_k: 5 }, { cache_control_injection_points: [{ location: 'message', role: 'user' }] }]],
    bedrock: [models('bedrock/amazon.nova-lite-v1:0', 'bedrock/converse/eu.anthropic.claude-haiku-4-5-20251001-v1:0', 'amazon.nova-pro-v1:0', 'bedrock/us-east-2/amazon.nova-lite-v1:0',
      'bedrock/invoke/us.anthropic.claude-haiku-4-5-20251001-v1:0'), [{ ...aws, api_base: url }, { ...aws, aws_bedrock_runtime_endpoint: url }],
    [{ aws_region_name: 'eu-west-1' }, { aws_region_name: 'us-east-1' }, {}], [{}, {}, { guardrailConfig: { guardrailIdentifier: 'g', guardrailVersion: '1' } },
      { model_id: 'arn:aws:bedrock:eu-west-1:1:application-inference-profile/x' }]],
    vertex_ai: [models('vertex_ai/gemini-2.5-flash', 'gemini-2.5-pro', 'vertex_ai/claude-haiku-4-5@20251001'),
      [{ api_base: url }, { api_base: url }, { api_base: `${url}/v1`, model: 'vertex_ai/gemini-2.5-flash' }], [{ vertex_credentials: account, vertex_project: 'p' }],
      [{}, { vertex_location: 'europe-west4' }, { vertex_location: 'global' }, { vertex_ai_location: 'eu' }]],
    gemini: [models('gemini/gemini-2.5-flash', 'gemini/gemini-2.5-pro'), bases('/v1beta', '/unit/v1beta', ''),
      [{}, {}, { safety_settings: [{ category: 'HARM_CATEGORY_HARASSMENT', threshold: 'BLOCK_NONE' }] }]],
    openrouter: [[...models('openrouter/meta-llama/llama-4-maverick', 'openrouter/openai/gpt-4o', 'openrouter/auto', 'openrouter/openrouter/auto'),
      { model: 'openrouter/auto', custom_llm_provider: 'openrouter' }], bases('/api/v1'),
      [...extra, { extra_body: { provider: { zdr: true, data_collection: 'deny' }, transforms: [] } }, { provider: { order: ['azure'] } }]],
    hosted_vllm: [[...models('hosted_vllm/llama', 'hosted_vllm/openai/gpt-oss-20b', 'hosted_vllm/chat/small'), { model: 'openai/gpt-oss-120b', custom_llm_provider: 'hosted_vllm' }],
      bases('/v1', '', '/v1/'), extra],
    ollama: [models('ollama/llama3', 'ollama_chat/llama3'), bases(''), [{}, { keep_alive: '8m' }]],
    mistral: [models('mistral/mistral-small-latest', 'mistral/codestral-latest'), bases('/v1', ''), extra],
    groq: [models('groq/llama-3.3-70b-versatile', 'groq/openai/gpt-oss-120b'), bases('/openai/v1'), extra],
    deepseek: [models('deepseek/deepseek-chat'), bases('', '/v1', '/beta'), extra],
    xai: [models('xai/grok-3'), bases('/v1'), extra],
    fireworks_ai: [models('fireworks_ai/gpt-oss-120b', 'fireworks_ai/accounts/fireworks/models/gpt-oss-20b'), bases('/inference/v1')],
  };
}

const COMMON = [[{}, {}, { temperature: 0.25 }, { max_tokens: 300 }, { stop: ['END'] }], [{}, {}, { extra_headers: { 'x-unit': 'a' } }, { headers: { 'x-unit': 'b' } }],
  [{}, {}, {}, { input_cost_per_token: 0, output_cost_per_token: 0 }, { input_cost_per_token: 3e-6, output_cost_per_token: 7e-6 }, { input_cost_per_token: 5e-6 },
    { input_cost_per_token: 2e-6, output_cost_per_token: 9e-6, cache_read_input_token_cost: 1e-7 }], [{}, {}, { rpm: 1000 }, { timeout: 30 }]];

export function drawDeployments(random, url, perVendor) {
  return Object.entries(vendorsAt(url)).flatMap(([vendor, parts]) => Array.from({ length: perVendor }, (_, i) => (
    { model_name: `${vendor}-${i}`, litellm_params: Object.assign({}, ...[...parts, ...COMMON].map((list) => random.pick(list))) })));
}

// Lists the values by their paths. Google accepts two spellings of each. A limit that an API requires, and a request for the
// cost, are a gateway's own means.
function addedFields(value, at = '') {
  if (typeof value === 'object' && value !== null) return Object.entries(value).flatMap(([k, v]) => addedFields(v, `${at}.${k}`)).sort();
  const name = at.replaceAll('_', '').toLowerCase().replace('maxcompletiontokens', 'maxtokens');
  return (name.endsWith('maxtokens') && value >= 4096) || ['.usage.include', '.stream'].includes(name) ? [] : [`${name}=${value}`];
}

// Returns where a request went, what was added to it, and what it cost.
export async function observe(base, token, vendor, body) {
  vendor.last = null;
  const response = await fetch(`${base}/v1/chat/completions`, { method: 'POST', body: JSON.stringify(body),
    headers: { 'content-type': 'application/json', authorization: `Bearer ${token}` } });
  const answer = await response.text();
  if (!response.ok) return { status: response.status, answer: answer.slice(0, 300) };
  const { url, headers, body: { messages, contents, ...fields } } = vendor.last;
  return { url, fields: addedFields(fields), marks: /cache_control|cachePoint/.test(JSON.stringify(messages ?? contents ?? '')),
    headers: [headers['x-unit'], headers['openai-organization'], url.includes(':rawPredict') || (headers['x-api-key'] ?? headers['api-key']),
      headers.authorization?.match(/\/([\w-]+)\/bedrock\//)?.[1]],
    cost: Number(Number(response.headers.get('x-litellm-response-cost') ?? 0).toFixed(9)) };
}
