// OpenAI's Chat Completions and legacy Completions, which most vendors imitate.
import { outputTokens, promptTokens } from '../bill.mjs';
import { Refusal } from '../rules.mjs';
import { data, openaiError, pieces, PIXEL } from './wire.mjs';

function read(body, { rules, model }) {
  const rejected = body.messages && Object.keys(body).find((field) => rules.rejects(field, model));
  if (rejected) throw new Refusal(rules.rejectStatus ?? 400, `Unsupported parameter: '${rejected}'.`);
  if (body.stream_options && !body.stream) throw new Refusal(400, "'stream_options' is only allowed when 'stream' is enabled.");
  if (model.mode === 'responses' && rules.vendor === 'openai') throw new Refusal(404, 'This model is only supported in v1/responses.');
  const online = rules.vendor === 'openrouter' && (body.model.endsWith(':online') || body.plugins?.some((plugin) => plugin.id === 'web'));
  return {
    prompt: [body.messages ?? body.prompt, body.tools, body.response_format], hasTools: body.tools?.length > 0, stream: body.stream,
    limit: ['max_completion_tokens', 'max_tokens'].filter((field) => field !== rules.ignores).map((field) => body[field]).find(Number.isFinite),
    choices: body.n, tier: body.service_tier, modalities: body.modalities,
    withoutReasoning: body.reasoning_effort === 'none' || body.thinking?.type === 'disabled' || body.enable_thinking === false,
    searches: online ? 1 : 0, searchSize: body.web_search_options?.search_context_size, longCache: body.prompt_cache_options?.ttl === '12h',
  };
}

function usageOf(turn, rules) {
  const u = turn.usage, written = u.cacheWrite + u.cacheWriteLong;
  return rules.usage({
    prompt_tokens: promptTokens(u), completion_tokens: outputTokens(u), total_tokens: promptTokens(u) + outputTokens(u),
    prompt_tokens_details: { cached_tokens: u.cacheRead, audio_tokens: u.audioIn, ...(written && { cache_write_tokens: written }) },
    completion_tokens_details: { reasoning_tokens: u.reasoning, audio_tokens: u.audioOut, ...(u.imageOut && { image_tokens: u.imageOut }) },
  }, turn);
}

const head = (turn, rules, object) => ({
  id: `chatcmpl-${turn.id}`, provider: rules.upstream?.(turn.model), object, created: 1, model: turn.model.name,
  service_tier: turn.tier ?? rules.standardTier ?? 'default',
});
const finishReason = (turn) => (turn.truncated ? 'length' : turn.calls.length ? 'tool_calls' : 'stop');
const indexes = (body) => Array.from({ length: body.n ?? 1 }, (_, index) => index);

// What a message has besides its text.
const extras = (turn) => ({
  ...(turn.calls.length && {
    tool_calls: turn.calls.map((call, index) => ({
      index, id: `call_${turn.id}_${index}`, type: 'function', function: { name: call.name, arguments: JSON.stringify(call.input) },
    })),
  }),
  ...(turn.usage.audioOut && { audio: { id: `audio_${turn.id}`, data: 'AAAA', transcript: 'word', expires_at: 1 } }),
  ...(turn.usage.imageOut && { images: [{ type: 'image_url', image_url: { url: `data:image/png;base64,${PIXEL}` } }] }),
});

export const chat = {
  read, error: openaiError,
  whole: (turn, { body, rules }) => ({
    ...head(turn, rules, 'chat.completion'), usage: usageOf(turn, rules),
    choices: indexes(body).map((index) => ({ index, message: { role: 'assistant', content: turn.text, ...extras(turn) }, finish_reason: finishReason(turn) })),
  }),
  stream(turn, { body, rules }) {
    const chunk = (more) => data({ ...head(turn, rules, 'chat.completion.chunk'), ...more });
    const delta = (value, finish_reason = null) => chunk({ choices: indexes(body).map((index) => ({ index, delta: value, finish_reason })) });
    const reports = body.stream_options?.include_usage || rules.alwaysStreamsUsage;
    return [delta({ role: 'assistant', content: '' }), ...pieces(turn.text).map((content) => delta({ content })), delta(extras(turn)),
      delta({}, finishReason(turn)), ...(reports ? [chunk({ choices: [], usage: usageOf(turn, rules) })] : []), 'data: [DONE]\n\n'];
  },
};

export const completions = {
  error: openaiError,
  read: (body, request) => ({ ...read(body, request), limit: body.max_tokens ?? 16, choices: body.best_of ?? body.n }),
  whole: (turn, { body, rules }) => ({
    ...head(turn, rules, 'text_completion'), usage: usageOf(turn, rules),
    choices: indexes(body).map((index) => ({ index, text: turn.text, finish_reason: finishReason(turn) })),
  }),
  stream: (turn, request) => [data(completions.whole(turn, request)), 'data: [DONE]\n\n'],
};
