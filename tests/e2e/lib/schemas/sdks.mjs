// Checks responses and events against the types of the official SDKs, which are generated from the vendors' schemas.
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';

const TYPES = {
  chat: ['openai/resources/chat/completions', 'ChatCompletion'],
  chatEvent: ['openai/resources/chat/completions', 'ChatCompletionChunk'],
  responses: ['openai/resources/responses/responses', 'Response'],
  responsesEvent: ['openai/resources/responses/responses', 'ResponseStreamEvent'],
  messages: ['@anthropic-ai/sdk/resources/messages', 'Message'],
  messagesEvent: ['@anthropic-ai/sdk/resources/messages', 'RawMessageStreamEvent'],
  gemini: ['@google/genai', 'GenerateContentResponse'],
};

const ALLOWED = [
  /^responses.*\.output_text is missing/, // The SDK computes it.
  /^responsesEvent\.response\.error\.code /, // The gateway has codes of its own.
  /^responses(Event\.response)?\.(tools|tool_choice|reasoning|text)\b.* is (?!missing)/, // The client has sent these values.
  // Clients send blocks back, also to hosts that reject unknown members. Anthropic's own responses may omit these too.
  /^messages.*\.(citations|caller|file_id) is missing/,
  /^messages.*\.content(_block|\[\])\.type is "image"/, // The API has no block for a generated image.
  /^messagesEvent\.type is "(ping|error)"/, // The SDK handles these events itself.
  /^chatEvent.*\.tool_calls\[\]\.type is "custom"/, // The SDK declares custom tools only outside of streams.
];

// Compiling the types takes seconds, so all test files share the result.
async function load() {
  const hash = createHash('sha256').update(JSON.stringify(TYPES));
  for (const input of ['../../package-lock.json', '../sdk-types.mjs']) hash.update(fs.readFileSync(path.join(import.meta.dirname, input)));
  const file = path.resolve(import.meta.dirname, `../../../../build/node-cache/shapes-${hash.digest('hex').slice(0, 16)}.json`);
  if (!fs.existsSync(file)) {
    const { loadShapes } = await import('../sdk-types.mjs'), draft = `${file}.${crypto.randomUUID()}`;
    fs.mkdirSync(path.dirname(file), { recursive: true });
    fs.writeFileSync(draft, JSON.stringify(loadShapes(TYPES)));
    fs.renameSync(draft, file);
  }
  return JSON.parse(fs.readFileSync(file, 'utf8'));
}

const shapes = await load();
shapes.geminiEvent = shapes.gemini;

const wrong = (value, at) => [`${at} is ${JSON.stringify(value)?.slice(0, 60) ?? 'missing'}`];
const tagOf = (shape) => shape.fields?.find((f) => f.name === 'type')?.shape.value;

function faults(shape, value, at) {
  switch (shape.kind) {
    case 'any':
      return value === undefined ? wrong(value, at) : [];
    case 'literal':
      return value === shape.value ? [] : wrong(value, at);
    case 'array':
      return Array.isArray(value) ? value.flatMap((item) => faults(shape.of, item, `${at}[]`)) : wrong(value, at);
    case 'object':
      if (value?.constructor !== Object) return wrong(value, at);
      // The vendors themselves send null for optional members.
      return shape.fields.filter((f) => (f.required ? !(f.nullable && value[f.name] === null) : (value[f.name] ?? null) !== null))
        .flatMap((f) => faults(f.shape, value[f.name], `${at}.${f.name}`));
    case 'union': {
      if (value === undefined) return wrong(value, at);
      const tagged = shape.of.filter((s) => tagOf(s) === value?.type), members = tagged.length > 0 ? tagged : shape.of.filter((s) => !tagOf(s));
      return members.map((s) => faults(s, value, at)).sort((a, b) => a.length - b.length)[0] ?? wrong(value?.type, `${at}.type`);
    }
    default:
      return typeof value === shape.kind ? [] : wrong(value, at);
  }
}

// Returns what is wrong with a value of one of TYPES.
export const sdkFaults = (type, value) => faults(shapes[type], value, type).filter((fault) => !ALLOWED.some((pattern) => pattern.test(fault)));
