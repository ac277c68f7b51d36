// Mocks of inference servers. Each treats its context window, and words its refusal, as the real one does.
import { provider } from './provider.mjs';

const refusal = (message) => ({ status: 400, body: { error: { message, type: 'BadRequestError', param: null, code: 400 } } });
const flat = (message) => ({ status: 400, body: { object: 'error', ...refusal(message).body.error } });
const events = (...all) => `${all.map((event) => `data: ${JSON.stringify(event)}\n\n`).join('')}data: [DONE]\n\n`;

// Each takes {window, prompt, limit, stream} and returns a refusal, or false. `limit` is 0 if the request has none.
export const SERVERS = {
  'vllm-old': ({ window, prompt, limit }) => prompt + limit > window && flat(`This model's maximum context length is ${window} tokens. However, you requested ` +
    `${prompt + limit} tokens (${prompt} in the messages, ${limit} in the completion). Please reduce the length of the messages or completion.`),
  vllm({ window, prompt, limit }) {
    if (limit > window) return refusal(`max_tokens=${limit} cannot be greater than max_model_len=max_total_tokens=${window}. Please request fewer output tokens.`);
    return prompt + limit > window && refusal(`This model's maximum context length is ${window} tokens. However, you requested ${limit} output tokens and your ` +
      `prompt contains at least ${window - limit + 1} input tokens, for a total of at least ${window + 1} tokens.`);
  },
  sglang({ window, prompt, limit }) {
    if (limit > window) return flat(`max_completion_tokens is too large: ${limit}.This model supports at most ${window} completion tokens.`);
    if (prompt >= window) return flat(`The input (${prompt} tokens) is longer than the model's context length (${window} tokens).`);
    return prompt + limit >= window && flat(`Requested token count exceeds the model's maximum context length of ${window} tokens. You requested a total of ` +
      `${prompt + limit} tokens: ${prompt} tokens from the input messages and ${limit} tokens for the completion.`);
  },
  tgi({ window, prompt, limit, stream }) {
    const message = `Input validation error: \`inputs\` tokens + \`max_new_tokens\` must be <= ${window}. Given: ${prompt} \`inputs\` tokens and ${limit} \`max_new_tokens\``;
    return prompt + limit > window && (stream ? events({ error: { message, http_status_code: 422 } }) : { status: 422, body: { error: message, error_type: 'validation' } });
  },
  // The others take any limit.
  llamacpp: ({ window, prompt }) => prompt >= window && refusal('the request exceeds the available context size, try increasing it'),
  lmstudio: ({ window, prompt }) => prompt >= window && { status: 400, body: { error: 'The number of tokens to keep from the initial prompt is greater than the context length.' } },
  ollama: () => false,
};

// Resolves to {url, asked}. A model's name starts with the server that it plays and its window, as in vllm_8192. It writes up to @wanted tokens.
export const startServers = (t, wanted) => provider(t, { '/completions'({ body }) {
  const [server, size] = body.model.split('_'), window = Number(size), limit = body.max_tokens ?? 0;
  const prompt = 8 + (JSON.stringify([body.messages ?? body.prompt, body.tools]).replace(/"data:[^"]*"/g, '').length >> 2);
  const written = Math.max(1, Math.min(limit || wanted, wanted, window - prompt)), message = { role: 'assistant', content: 'Once' };
  const usage = { prompt_tokens: prompt, completion_tokens: written }, end = { index: 0, finish_reason: written < wanted ? 'length' : 'stop' };
  return SERVERS[server]({ window, prompt, limit, stream: body.stream }) || (body.stream
    ? events({ choices: [{ index: 0, delta: message }] }, { choices: [{ ...end, delta: {} }] }, { choices: [], usage })
    : { id: 'c', object: 'chat.completion', choices: [{ ...end, ...(body.messages ? { message } : { text: 'Once' }) }], usage });
} });
