// The APIs that do not generate text. Each has use(body, request), which returns what the request is billed for.
import { listed } from '../bill.mjs';
import { countPrompt, textTokens, wavSeconds } from '../prompt.mjs';
import { Refusal } from '../rules.mjs';
import { gemini } from './gemini.mjs';
import { data, openaiError, PIXEL } from './wire.mjs';

const VECTOR = [0.6, 0.8];
const HIGH_QUALITY_IMAGE_TOKENS = 4160; // At 1024 x 1024.
const SPOKEN_TOKENS_PER_CHARACTER = 1.4; // About 15 characters and 21 audio tokens a second.

const tokensOf = (parts, model) => countPrompt(parts, { ...model, facts: {} }).text;
const task = (use, whole, more) => ({ use, whole, error: openaiError, ...more });

export const embeddings = task((body, { model }) => ({ input: tokensOf(body.input, model) }), (turn, { body, rules }) => ({
  object: 'list', model: turn.model.name, data: [body.input].flat().map((_, index) => ({ object: 'embedding', index, embedding: VECTOR })),
  usage: { total_tokens: turn.usage.input, ...(rules.vendor !== 'voyage' && { prompt_tokens: turn.usage.input }), ...(rules.vendor === 'openrouter' && { cost: turn.usd }) },
}));

export const predict = task((body, { model }) => ({ input: tokensOf(body.instances.map((instance) => instance.content), model) }), (turn, { body }) => ({
  predictions: body.instances.map(() => ({ embeddings: { values: VECTOR, statistics: { token_count: turn.usage.input / body.instances.length, truncated: false } } })),
}), { error: gemini.error, keyHeader: gemini.keyHeader });

export const embedContent = task((body, { model }) => ({ input: tokensOf((body.requests ?? [body]).map((request) => request.content), model) }), (turn, { body }) => ({
  ...(body.requests ? { embeddings: body.requests.map(() => ({ values: VECTOR })) } : { embedding: { values: VECTOR } }),
  usageMetadata: { promptTokenCount: turn.usage.input },
}), { error: gemini.error, keyHeader: gemini.keyHeader });

// Bedrock's InvokeModel. Each model rejects members that it does not know.
const TITAN_MEMBERS = [[/image/, ['inputText', 'embeddingConfig']], [/v2/, ['inputText', 'dimensions', 'normalize']], [/./, ['inputText']]];
const COHERE_TYPES = ['search_document', 'search_query', 'classification', 'clustering'];

function invokedTexts(body, { name }) {
  const need = (ok, why) => { if (!ok) throw new Refusal(400, `Malformed input request: ${why}.`); };
  const only = (keys) => need(Object.keys(body).every((key) => keys.includes(key)), 'extraneous key');
  if (/titan/.test(name)) {
    only(TITAN_MEMBERS.find(([model]) => model.test(name))[1]);
    need(typeof body.inputText === 'string' && body.inputText !== '', 'inputText must be a string');
    need([undefined, 256, 512, 1024].includes(body.dimensions), 'dimensions');
    return [body.inputText];
  }
  const isV4 = /v4/.test(name);
  need(/cohere/.test(name), 'this model has another format');
  only(['texts', 'input_type', 'truncate', 'embedding_types', ...(isV4 ? ['output_dimension'] : [])]);
  need(COHERE_TYPES.includes(body.input_type), 'input_type');
  need(body.texts?.length <= 96 && body.texts.every((text) => typeof text === 'string' && (isV4 || text.length <= 2048)), 'texts');
  return body.texts;
}

export const invokeEmbed = task((body, { model }) => ({ input: tokensOf(invokedTexts(body, model), model) }), (turn, { body }) => {
  if (!body.texts) return { embedding: VECTOR, inputTextTokenCount: turn.usage.input };
  const vectors = body.texts.map(() => VECTOR), types = body.embedding_types;
  return { id: `e${turn.id}`, texts: body.texts, response_type: types ? 'embeddings_by_type' : 'embeddings_floats', embeddings: types ? { [types[0]]: vectors } : vectors };
}, { error: (status, message) => ({ message }), headers: (turn) => ({ 'x-amzn-bedrock-input-token-count': turn.usage.input }) });

// One search unit covers 100 documents.
export const rerank = task(
  (body, { model }) => ({ input: tokensOf(body.documents.map((document) => [body.query, document]), model), requests: Math.ceil(body.documents.length / 100) }),
  ({ model, usage }, { body }) => ({
    results: body.documents.map((_, index) => ({ index, relevance_score: 0.5 })),
    ...(listed(model, 'requests') ? { meta: { billed_units: { search_units: usage.requests } } } : { usage: { total_tokens: usage.input } }),
  }));

export const moderations = task((body, { model }) => ({ input: tokensOf(body.input, model) }), (turn, { rules }) => ({
  id: `modr-${turn.id}`, model: turn.model.name, results: [{ flagged: false, categories: {}, category_scores: {} }],
  ...(rules.vendor === 'mistral' && { usage: { prompt_tokens: turn.usage.input, total_tokens: turn.usage.input, completion_tokens: 0 } }),
}));

export const images = task(
  ({ prompt, n = 1 }, { model }) => (listed(model, 'imageOut') || !listed(model, 'images') ? { input: textTokens(prompt), imageOut: n * HIGH_QUALITY_IMAGE_TOKENS } : { images: n }),
  ({ usage: { input, imageOut }, usd }, { body, rules }) => ({
    created: 1, data: Array(body.n ?? 1).fill({ b64_json: PIXEL }),
    ...(rules.vendor === 'xai' && { usage: { cost_in_usd_ticks: Math.round(usd * 1e10) } }),
    ...(imageOut && {
      usage: {
        input_tokens: input, output_tokens: imageOut, total_tokens: input + imageOut,
        input_tokens_details: { text_tokens: input, image_tokens: 0 }, output_tokens_details: { text_tokens: 0, image_tokens: imageOut },
      },
    }),
  }));

// Speech that is billed by token reports its usage only in an event stream.
export const speech = task(
  ({ input }, { model }) => (listed(model, 'characters') ? { characters: [...input].length }
    : { input: textTokens(input), audioOut: Math.ceil(input.length * SPOKEN_TOKENS_PER_CHARACTER) }),
  () => Buffer.alloc(256), {
    read: (body) => ({ stream: body.stream_format === 'sse' }),
    hidesUsage: (turn, ask) => turn.usage.audioOut > 0 && !ask.stream,
    stream: ({ usage: { input, audioOut } }) => [{ type: 'speech.audio.delta', audio: 'AAAA' },
      { type: 'speech.audio.done', usage: { input_tokens: input, output_tokens: audioOut, total_tokens: input + audioOut } }].map(data),
  });

function transcribe({ file }, { model, rules }) {
  const seconds = Math.ceil(wavSeconds(file));
  return listed(model, 'output') ? { audioIn: seconds * 10, output: seconds * 4 } : { seconds: Math.max(seconds, rules.minimumSeconds ?? 0) };
}

export const transcriptions = task(transcribe, ({ usage: { seconds, audioIn, output } }) => ({
  text: 'word',
  usage: seconds ? { type: 'duration', seconds }
    : { type: 'tokens', input_tokens: audioIn, output_tokens: output, total_tokens: audioIn + output, input_token_details: { audio_tokens: audioIn, text_tokens: 0 } },
}));
