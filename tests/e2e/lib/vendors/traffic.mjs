// Random requests in the four client APIs, with media, tools, tiers and interruptions.
import { png, wav } from './media.mjs';

// The arguments of simulator.provider(), by the provider's name.
export const PROVIDERS = {
  ...Object.fromEntries('openai anthropic gemini vertex bedrock azure openrouter xai alibaba deepseek deepinfra mistral groq cohere perplexity moonshot together fireworks'
    .split(' ').map((vendor) => [vendor, [vendor]])),
  'openai-eu': ['openai', { region: 'eu' }],
  'gemini-native': ['gemini', { dialect: 'gemini' }],
  'vertex-claude': ['vertex', { dialect: 'anthropic', region: 'europe-west1' }],
  'bedrock-invoke': ['bedrock', { dialect: 'anthropic' }],
};

// Each target has its provider's own API, and the features that its model takes.
const TARGETS = `
  openai/gpt-5.4 responses image tier search
  openai/gpt-5.4 chat image tier choices
  openai/gpt-6.2-astra responses image tier longCache
  openai/gpt-4o-mini chat image tier choices
  openai/gpt-4o-search-preview chat
  openai/gpt-audio chat audio audioOut
  openai-eu/gpt-5.4 chat tier
  azure/gpt-5.4 chat image tier
  azure/model-router chat
  anthropic/claude-opus-5-5 messages image cache geo search
  anthropic/claude-opus-5 messages image cache geo fast
  anthropic/claude-haiku-4-5 messages image cache search
  vertex-claude/claude-sonnet-4-6 messages image cache
  bedrock-invoke/us.anthropic.claude-sonnet-4-6 messages image cache
  bedrock/global.anthropic.claude-sonnet-4-6 messages image cache
  bedrock/us.amazon.nova-pro-v1:0 chat image
  gemini/gemini-2.5-pro chat image
  gemini-native/gemini-2.5-flash gemini image audio tier search choices
  gemini-native/gemini-3.1-pro-preview gemini image audio tier
  gemini-native/gemini-3-pro-image gemini image
  vertex/gemini-2.5-pro gemini image audio choices
  openrouter/anthropic/claude-sonnet-4.6 chat image cache online fallback
  openrouter/openai/gpt-5.4 chat image online
  openrouter/google/gemini-3-pro-image-preview chat imageOut
  openrouter/openrouter/auto chat maxPrice
  xai/grok-4.3 chat image
  alibaba/qwen3-coder-plus chat cache
  alibaba/qwen3.5-plus chat
  deepseek/deepseek-v4-pro chat
  deepinfra/Qwen/Qwen3.6-35B-A3B chat tier
  mistral/mistral-large-latest chat choices
  groq/openai/gpt-oss-120b chat
  cohere/command-a-03-2025 chat
  perplexity/sonar-pro chat searchSize
  perplexity/sonar-deep-research chat
  moonshot/kimi-k2.6 chat
  fireworks/accounts/fireworks/models/gpt-oss-120b chat
  together/openai/gpt-oss-120b chat`.trim().split('\n').map((line) => line.trim().split(' '));

const SCHEMA = { type: 'object', properties: { path: { type: 'string' } }, required: ['path'] };
const TOOL = { name: 'read', description: 'Reads a file.' };

// Each returns [path, body] for the options that were drawn.
export const CLIENTS = {
  chat: (o) => ['/v1/chat/completions', {
    model: o.model, [o.limitField]: o.limit, stream: o.stream, n: o.choices, service_tier: o.tier, plugins: o.online, models: o.fallback, provider: o.maxPrice,
    web_search_options: o.searchSize, tools: o.tools && [{ type: 'function', function: { ...TOOL, parameters: SCHEMA } }],
    ...(o.audioOut && { modalities: ['text', 'audio'], audio: { voice: 'alloy', format: 'pcm16' } }), ...(o.imageOut && { modalities: ['text', 'image'] }),
    messages: [{ role: 'user', content: [{ type: 'text', text: o.text, cache_control: o.cache },
      o.image && { type: 'image_url', image_url: { url: `data:image/png;base64,${o.image}` } },
      o.audio && { type: 'input_audio', input_audio: { data: o.audio, format: 'wav' } }].filter(Boolean) }],
  }],
  responses: (o) => ['/v1/responses', {
    model: o.model, max_output_tokens: o.limit, stream: o.stream, service_tier: o.tier, max_tool_calls: o.search, prompt_cache_options: o.longCache, store: false,
    tools: o.search ? [{ type: 'web_search' }] : o.tools && [{ type: 'function', ...TOOL, parameters: SCHEMA }],
    input: [{ role: 'user', content: [{ type: 'input_text', text: o.text }, o.image && { type: 'input_image', image_url: `data:image/png;base64,${o.image}` }].filter(Boolean) }],
  }],
  messages: (o) => ['/v1/messages', {
    model: o.model, max_tokens: o.limit ?? 8000, stream: o.stream, inference_geo: o.geo, speed: o.fast,
    tools: o.search ? [{ type: 'web_search_20250305', name: 'web_search', max_uses: o.search }] : o.tools && [{ ...TOOL, input_schema: SCHEMA }],
    messages: [{ role: 'user', content: [o.image && { type: 'image', source: { type: 'base64', media_type: 'image/png', data: o.image } },
      { type: 'text', text: o.text, cache_control: o.cache }].filter(Boolean) }],
  }],
  gemini: (o) => [`/v1beta/models/${o.model}:${o.stream ? 'streamGenerateContent?alt=sse' : 'generateContent'}`, {
    generationConfig: { maxOutputTokens: o.limit, candidateCount: o.choices }, serviceTier: ['flex', 'priority'].find((tier) => tier === o.tier),
    tools: o.search ? [{ googleSearch: {} }] : o.tools && [{ functionDeclarations: [{ ...TOOL, parameters: SCHEMA }] }],
    contents: [{ role: 'user', parts: [{ text: o.text }, o.image && { inlineData: { mimeType: 'image/png', data: o.image } },
      o.audio && { inlineData: { mimeType: 'audio/wav', data: o.audio } }].filter(Boolean) }],
  }],
};

export const IMAGES = [png(64, 64), png(1024, 1024), png(2000, 700)].map((file) => file.toString('base64'));

// The values that each feature may take.
const FEATURES = {
  image: IMAGES, audio: [wav(3).toString('base64')], audioOut: [true], imageOut: [true], choices: [2, 3], search: [1, 3], geo: ['us', 'global'], fast: ['fast'],
  tier: ['auto', 'default', 'flex', 'priority', 'ultrafast'], cache: [{ type: 'ephemeral' }, { type: 'ephemeral', ttl: '1h' }], longCache: [{ ttl: '12h' }],
  online: [[{ id: 'web' }]], fallback: [['anthropic/claude-opus-4.6']], maxPrice: [{ max_price: { prompt: 1, completion: 4 } }],
  searchSize: [{ search_context_size: 'high' }],
};

// Each list has the faults among 25 requests. A client can cause those of the second, and the third is an outage.
const FAULTS = [...Array(3).fill('leave'), 'leave early', 'drop'];
export const CLIENT_FAULTS = ['slow', ...Array(3).fill(['leave', 'leave early', 'deadline', 'timeout']).flat()];
export const OUTAGE_FAULTS = ['slow drop', ...Array(12).fill(['drop', 'timeout']).flat()];
const OVERDUE_MS = 11000;

// Returns {reference, path, body, fault, script, mayCancel}. The prompt contains the reference.
// A request's fault is one of `faults`, and `suffix` is added to its provider's name.
export function randomRequest(r, reference, { faults = FAULTS, suffix = '' } = {}) {
  const [model, own, ...features] = r.pick(TARGETS), api = r.below(4) === 0 ? r.pick(Object.keys(CLIENTS)) : own;
  const fault = faults[r.below(25)];
  const isSlow = fault?.startsWith('slow');
  const options = {
    model: model.replace('/', `${suffix}/`), text: `${reference} ${r.pick(['Tell me more. ', '\u{13000}\u{1D11E}']).repeat(r.pick([2, 40, 700]))}`, tools: r.below(3) === 0 || undefined,
    limit: r.pick([undefined, 100, 1500, 1500, 4000, 4000, 8000]), stream: fault === 'leave' || (r.below(2) === 0 && !isSlow) || undefined,
    limitField: r.below(2) === 0 || model.startsWith('openai') ? 'max_completion_tokens' : 'max_tokens',
    ...Object.fromEntries(features.filter(() => r.below(2) === 0).map((feature) => [feature, r.pick(FEATURES[feature])])),
  };
  const [path, body] = CLIENTS[api](options), script = { pauseMs: fault ? 10 : r.pick([0, 0, 3]), drop: fault?.endsWith('drop'), timesOut: fault === 'timeout' };
  // A connection that closes at once looks like an idle one that never delivered the request.
  if (script.drop && !options.stream) script.pauseMs = 2500;
  if (fault === 'deadline') script.pauseMs = options.stream ? 50 : 400;
  if (isSlow) script.pauseMs = OVERDUE_MS;
  // A gateway that cancels a stream estimates its output from what it saw, so such a stream must contain all that is billed.
  const mayCancel = Boolean(fault) && /^(openrouter\/(openai|openrouter)|fireworks)\//.test(model);
  if (mayCancel) script.text = 'word '.repeat(20);
  else if (!fault && options.tools && r.below(2) === 0) Object.assign(script, { calls: [{ name: TOOL.name, input: { path: 'a' } }], cachedTokens: r.pick([0, 1024]) });
  return { reference, path, body, fault, script, mayCancel };
}
