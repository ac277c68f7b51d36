// The valid requests and responses from which the mutator starts: its own, and the recordings in QUORATE_TEST_DATA.
import { dialects, samples } from '../dialects.mjs';
import { loadRecordings } from '../recordings.mjs';
import { Dictionary } from './mutations.mjs';
import { eventsOf } from './wire.mjs';

const text = 'Write to anna@mail.test.de 😀', calls = [{ name: 'weather', args: { city: 'Köln', days: [1, 2] }, result: 'Dry, says bob@mail.test.de' }];
const usage = { input: 30, cached: 10, output: 12 }, said = 'Ask <EMAIL_3f2a9c1d> or eve@mail.test.de 😀';

const QUESTIONS = [{ text }, { text, image: true, max: 300 }, { text, tools: true, history: [{ calls: [...calls, ...calls] }, { calls }] },
  { text, schema: true, effort: 'low', max: 4000 }, { text, tools: true, effort: 'high', max: 4000 }, { text, odds: true }, { text, search: true },
  { text, document: true }];
const ANSWERS = [{ text: said, end: 'stop' }, { text: '{"city":"Bern"}', end: 'length' },
  { text: 'So.', thoughts: said, calls: [...calls, ...calls], end: 'calls' },
  { text: 'It is dry there.', source: { url: 'http://localhost/a', title: 'A', said: 'dry' }, end: 'stop' }, { text: 'No', odds: [-0.5, -1], end: 'refused' }];

const asked = (api) => QUESTIONS.map((q) => dialects[api].ask('m', q, false)).filter(Boolean);
const cached = { type: 'text', text, cache_control: { type: 'ephemeral' } }, attached = Buffer.from(text).toString('base64');
const say = (...content) => ({ type: 'user_input', content });

export const requests = {
  chat: [...asked('chat'), { n: 2, stop: ['x'], temperature: 0, seed: 1, user: 'ada', metadata: { app: 'a' }, tool_choice: 'auto', parallel_tool_calls: false,
    tools: [{ type: 'function', function: { name: 'f', description: text, strict: true, parameters: { type: 'object', $defs: { a: samples.schema },
      properties: { a: { $ref: '#/$defs/a' }, b: { anyOf: [{ type: 'null' }, { enum: ['x', 1] }] } } } } }],
    messages: [{ role: 'developer', content: text },
      { role: 'user', name: 'ada', content: [cached, { type: 'file', file: { file_data: `data:text/plain;base64,${attached}` } }] },
      { role: 'assistant', content: 'So.', reasoning_content: text }, { role: 'user', content: text }] }],
  messages: [...asked('messages'), { max_tokens: 3000, system: [cached], stop_sequences: ['x'], metadata: { user_id: 'ada' },
    thinking: { type: 'enabled', budget_tokens: 1024 },
    tools: [{ name: 'f', description: text, input_schema: samples.schema }], tool_choice: { type: 'auto' },
    messages: [{ role: 'user', content: [{ type: 'document', source: { type: 'text', media_type: 'text/plain', data: text }, citations: { enabled: true } }] },
      { role: 'assistant', content: [{ type: 'thinking', thinking: text, signature: 'c2ln' },
        { type: 'tool_use', id: 't', name: 'f', input: { file_id: 'a' } }] },
      { role: 'user', content: [{ type: 'tool_result', tool_use_id: 't', is_error: true, content: [cached] }] }] }],
  responses: [...asked('responses'), { input: text, store: true, metadata: { app: 'a' } }, { store: false, include: ['reasoning.encrypted_content'],
    tools: [{ type: 'custom', name: 'patch', format: { type: 'text' } }],
    input: [{ role: 'user', content: text }, { type: 'reasoning', summary: [{ type: 'summary_text', text }], encrypted_content: 'c2ln' },
      { type: 'custom_tool_call', call_id: 'c', name: 'patch', input: text },
        { type: 'custom_tool_call_output', call_id: 'c', output: [{ type: 'input_text', text }] }] }],
  gemini: [...asked('gemini'), { toolConfig: { functionCallingConfig: { mode: 'ANY' } }, generationConfig: { stopSequences: ['x'], candidateCount: 1 },
    tools: [{ functionDeclarations: [{ name: 'f', parameters: { type: 'OBJECT', properties: { a: { type: 'STRING', nullable: true } } } }] }],
    contents: [{ role: 'user', parts: [{ inline_data: { mime_type: 'text/plain', data: attached } }] },
      { role: 'model', parts: [{ thought: true, text }, { functionCall: { name: 'f', args: {} }, thoughtSignature: 'c2ln' }] },
      { role: 'user', parts: [{ functionResponse: { name: 'f', response: { result: text } } }] }] }],
  interactions: [{ input: text }, { input: [say({ type: 'image', mime_type: 'image/png', data: samples.png }, { type: 'text', text })], store: false },
    { system_instruction: 'Be brief.', tools: [{ type: 'function', name: 'weather', parameters: samples.schema }],
      generation_config: { thinking_level: 'low', max_output_tokens: 4000 },
      input: [say({ type: 'text', text }), { type: 'function_call', id: 'c', name: 'weather', arguments: { city: 'Bern' } },
        { type: 'function_result', call_id: 'c', name: 'weather', result: text }] }],
  completions: [{ prompt: text, max_tokens: 20 }, { prompt: [text, text], max_tokens: 20, echo: true }],
  embeddings: [{ input: text }, { input: [text, 'b'], encoding_format: 'base64', dimensions: 2 }],
  embedContent: [{ content: { parts: [{ text }] }, taskType: 'RETRIEVAL_QUERY' }],
  images: [{ prompt: text, n: 1, size: '1024x1024' }],
  moderations: [{ input: [text] }],
  rerank: [{ query: text, documents: ['a', text], top_n: 1 }],
};

const vector = [0.25, -1], completion = { id: 'c', object: 'text_completion', model: 'm', choices: [{ index: 0, text: said, finish_reason: 'stop' }],
  usage: { prompt_tokens: 3, completion_tokens: 2, total_tokens: 5 } };

// By the provider's API. A stream is a list of {name, data}.
export const responses = {
  completions: { documents: [completion], streams: [[{ data: completion }]] },
  embeddings: { documents: [{ object: 'list', model: 'm', data: [0, 1].map((index) => ({ object: 'embedding', index, embedding: vector })),
    usage: { prompt_tokens: 3 } }] },
  embedContent: { documents: [{ embedding: { values: vector } }, { embeddings: [{ values: vector }] },
    { embeddings: [{ values: vector }, { values: vector }] }] },
  invoke: { documents: [{ embedding: vector, inputTextTokenCount: 3 }] },
  count: { documents: [{ input_tokens: 3 }, { totalTokens: 3 }, { inputTokens: 3 }] },
  images: { documents: [{ created: 1, data: [{ b64_json: samples.png, revised_prompt: said }],
    usage: { input_tokens: 3, output_tokens: 200, total_tokens: 203 } }] },
  moderations: { documents: [{ id: 'm', model: 'm', results: [{ flagged: false, categories: { hate: false }, category_scores: { hate: 0.1 } }] }] },
  rerank: { documents: [{ results: [{ index: 1, relevance_score: 0.5, document: { text: said } }], usage: { total_tokens: 3 } }] },
};
for (const [api, dialect] of Object.entries(dialects)) {
  const answers = (stream) => ANSWERS.map((answer) => dialect.answer({ ...answer, usage }, stream));
  responses[api] = { documents: answers(false).map(({ body }) => JSON.parse(body)),
    streams: answers(true).map(({ type, body }) => parsed(eventsOf(type, Buffer.from(body)))) };
}
const errors = Object.values(dialects).flatMap((d) => [`Bad value for ${text}`, 'prompt is too long: 300000 tokens > 200000 maximum'].map(d.refusal));

function parsed(events) {
  return events.map(({ name, bytes }) => ({ name, data: JSON.parse(bytes) }));
}

function recordedSeeds() {
  const seeds = { requests: {}, responses: {}, errors: [] };
  for (const { api: name, request, status, stream, body } of loadRecordings()) {
    const api = name === 'converse' ? 'bedrock' : name, of = seeds.responses[api] ??= { documents: [], streams: [] };
    if (request) (seeds.requests[api] ??= []).push(request);
    try {
      if (status !== 200) seeds.errors.push(JSON.parse(body));
      else if (stream) of.streams.push(parsed(eventsOf(api === 'bedrock' ? 'application/vnd.amazon.eventstream' : 'text/event-stream', body)));
      else of.documents.push(JSON.parse(body));
    } catch (e) {
      if (!(e instanceof SyntaxError)) throw e; // A few vendors' errors are not JSON, so there is no structure to mutate.
    }
  }
  return seeds;
}

const sources = [{ requests, responses, errors }, ...process.env.QUORATE_TEST_DATA ? [recordedSeeds()] : []];

// Requests have names of their own, and few of them would pass with those of a response.
export const dictionaries = { request: new Dictionary(), response: new Dictionary() };
for (const source of sources) {
  dictionaries.request.learn(Object.values(source.requests));
  dictionaries.response.learn([source.errors, Object.values(source.responses).map((of) => [of.documents, of.streams?.map((s) => s.map((e) => e.data))])]);
}

// Returns one of the seeds that `select` lists for a source. Each source is as likely as the other.
export const pickSeed = (random, select) => random.pick(random.pick(sources.map(select).filter((list) => list?.length > 0)) ?? []);
