// The valid requests whose parts are repeated. A subject is {name, path, request, added}; `added` has lists of repetitions by names
// from the code. One with `make` writes its own request for each n, and may read the result at `readAt`.
// Those that guardrails cannot inspect name their `team`, and those
// with a feature that some providers lack have `mayBeRefused`. With `rejectedBy`, the provider of that API responds with 400.
import { dialects } from '../dialects.mjs';
import { META, STATELESS } from '../mcp-server.mjs';
import { CONVERSATIONS, OTHERS, PROVIDERS } from '../mutator/inputs.mjs';
import { requests } from '../mutator/seeds.mjs';
import { ATTRIBUTES, HEADERS, REQUEST_FIELDS, wordsIn } from './names.mjs';
import { CLIENTS, ORDERS } from './orders.mjs';
import { addedRepetitions, json, Members, ownRepetitions } from './repeat.mjs';

const text = 'Write to anna@mail.test.de', messages = [{ role: 'user', content: text }], chat = { model: 'chat', max_tokens: 16, messages };
const tool = { type: 'function', name: 'f', description: text, parameters: { type: 'object' } };
const trace = 'ab'.repeat(16), span = 'cd'.repeat(8), now = new Date().toISOString(), nanos = `${Date.now()}000000`;
const placed = ({ path, fields }, seed) => ({ path, request: { body: { ...seed, n: undefined, ...fields } }, mayBeRefused: true });
const post = (name, path, body, more) => ({ name, path, request: { body }, ...more });
const objectsIn = (request) => [...new Set(ownRepetitions(request).filter(({ kind }) => kind === 'siblings').map(({ at }) => at))];
const withWords = (words, shapes) => (subject) => ({ ...subject, added: objectsIn(subject.request).flatMap((at) => addedRepetitions(at, words, shapes)) });

// --- model APIs ---

const FOLDERS = { chat: 'openai', messages: 'anthropic', responses: 'responses', gemini: 'gemini', interactions: 'interactions' };

const conversations = Object.entries(CONVERSATIONS).flatMap(([client, [api, place]]) => PROVIDERS.flatMap((provider) =>
  requests[api].map((seed, i) => ({ name: `${client} to ${provider}, seed ${i}`, ...placed(place(provider, i % 2 === 1), seed) }))
    .slice(client === api ? 0 : -1)));

// A translation refuses duplicates at once. The repair of a request that the provider has rejected reads them.
const repaired = ['chat', 'messages', 'responses', 'gemini'].flatMap((api) => [2, -1].map((i) => ({ name: `repair of ${api}, seed ${i}`, rejectedBy: api,
  ...placed(CONVERSATIONS[api][1](api, false), JSON.parse(JSON.stringify(requests[api].at(i)).replace(/"name":"(f|weather|patch)"/g, '"name":"a b.$1"'))) })));

const others = OTHERS.flatMap(([api, place, models]) => models.map((model) => placed(place(model, false), requests[api].at(-1))))
  .map((subject, i) => ({ name: `other ${i}, ${subject.path}`, ...subject }));

// Schemas are repaired and reshaped by keyword, and a search for a keyword passes its duplicates.
const SCHEMAS = [{ title: 'a', type: 'OBJECT', nullable: true, properties: { a: { title: 'a', type: ['string'], const: 'a', pattern: '\\p{L}' } }, required: ['a'] },
  { title: 'a', $ref: '#/$defs/a', type: 'object', $defs: { a: { title: 'a', type: 'object', properties: { b: { title: 'a', $ref: '#' } } } } },
  { title: 'a', anyOf: [{ type: 'object', properties: { a: { enum: ['a'] } } }], allOf: [{ required: ['a'] }] }];
const schemas = SCHEMAS.flatMap((schema, i) => [
  post(`schema ${i} in passthrough`, '/v1/messages', { ...chat, model: 'messages', tools: [{ name: 'a.b', strict: true, input_schema: schema }] },
    { rejectedBy: 'messages' }),
  ...PROVIDERS.map((model) => post(`schema ${i} to ${model}`, '/v1/responses', { model, input: text, tools: [{ ...tool, strict: true, parameters: schema }] }))]);

// A name is read by the client's API, so the providers share the names. Passthrough has its own code, and gets all fields.
const named = Object.entries(FOLDERS).flatMap(([client, folder]) => PROVIDERS.flatMap((provider, no) => {
  const share = (names) => names.filter((_, i) => i % PROVIDERS.length === no);
  const c = CLIENTS[client], call = [{ id: 'c', name: 'f' }], words = wordsIn(`node/llm/translate/${folder}/{request,blocks,parts,items,tools}*.c`);
  const request = { body: { model: provider, ...c.body([c.text('user'), ...c.calls(call), ...c.results(call)], [c.tool('f')]) } };
  return [withWords(share(words), ['as duplicate strings', 'as a list'])({ name: `words of ${client} to ${provider}`, path: c.path(provider), request }),
    { name: `fields of ${client} to ${provider}`, path: c.path(provider), request,
      added: addedRepetitions('/body', client === provider ? REQUEST_FIELDS : share(REQUEST_FIELDS)) }];
}));

const ordered = Object.entries(CLIENTS).flatMap(([client, c]) => PROVIDERS.flatMap((provider) => {
  const request = (turns, tools = ['f']) => ({ model: provider, ...c.body([c.text('user'), ...turns, c.text('user')], tools.map(c.tool)) });
  const calls = (n) => Array.from({ length: n }, (_, i) => ({ name: `f${i}`, args: { a: 'b' } }));
  return [
    ...Object.entries(ORDERS).map(([order, turnsOf]) => ({ name: `order of ${client} to ${provider}, ${order}`, path: c.path(provider), mayBeRefused: true,
      make: (n, made = turnsOf(c, n)) => ({ body: request(made.turns ?? made, made.tools) }) })),
    ...[false, true].map((stream) => ({ name: `calls in a ${stream ? 'stream' : 'response'} of ${provider} to ${client}`,
      path: client === 'gemini' ? dialects.gemini.pathOf(provider, stream) : c.path(provider),
      make: (n) => ({ body: { ...request([], calls(n).map(({ name }) => name)), ...client !== 'gemini' && { stream } },
        response: dialects[provider].answer({ calls: calls(n), end: 'calls', usage: { input: 1, cached: 0, output: 1 } }, stream) }) }))];
}));

// --- headers, and other gateways' options ---

const headed = [['/v1/chat/completions', 'chat'], ['/v1/messages', 'messages'], ['/v1/messages', 'bedrock']].map(([path, model]) => ({
  name: `headers of ${path} to ${model}`, path, request: { headers: { 'x-a': 'a' }, query: { a: 'a' }, body: { ...chat, model } },
  added: [...addedRepetitions('/headers', HEADERS, ['as words', 'as JSON text', 'as duplicate strings']),
    ...addedRepetitions('/query', ['alt', 'key', 'beta', 'api-version', 'model'], ['as words', 'as duplicate strings'])] }));

const options = { models: ['chat'], fallbacks: ['messages', { chat: ['gemini'] }], provider: { order: ['chat'], ignore: ['gemini'] }, tags: ['a'],
  plugins: [{ id: 'response-healing' }], cache: { namespace: 'a', ttl: 1 }, metadata: { user_id: 'ada', tags: ['a'], app: 'a' }, user: 'ada' };
const gateways = ['x-title', 'x-litellm-tags', 'x-portkey-trace-id', 'helicone-session-id'].map((header) => ({
  name: `options with ${header}`, path: '/v1/chat/completions', request: { headers: { [header]: 'a' }, body: { ...chat, ...options } },
  added: ['/body', '/body/metadata'].flatMap((at) => addedRepetitions(at, wordsIn('node/policy/compat/compat_body.c', 'node/pipeline/request/record/origin.c'))) }));

// --- forms, jobs, prompts, WebSockets and MCP ---

const line = { custom_id: 'a', method: 'POST', url: '/v1/chat/completions', body: { ...chat, model: 'gpt-4o' } };
const forms = Object.entries({
  '/v1/audio/transcriptions': { model: 'o/whisper-1', file: 'RIFF', prompt: text, 'timestamp_granularities[]': ['word'] },
  '/v1/images/edits': { model: 'o/gpt-image-1', 'image[]': ['a'], prompt: text, user: 'ada' },
  '/v1/files': { purpose: 'batch', file: `${JSON.stringify(line)}\n` },
}).map(([path, form]) => ({ name: `form of ${path}`, path, team: 'unguarded', request: { headers: { 'x-quorate-provider': 'o' }, form },
  added: addedRepetitions('/form', wordsIn('node/endpoints/llm/media.c'), ['as duplicate strings']) }));

const batched = Object.entries({ '/v1/chat/completions': requests.chat.at(-1), '/v1/responses': requests.responses.at(-1),
  '/v1/completions': { prompt: [text], max_tokens: 16 }, '/v1/embeddings': { input: [text] } })
  .map(([url, body]) => ({ name: `batch file for ${url}`, path: '/v1/files', team: 'unguarded', headers: { 'x-quorate-provider': 'o' },
    request: { lines: [{ ...line, url, body: { ...body, model: 'gpt-4o' } }] } }));

const item = { type: 'message', role: 'user', content: [{ type: 'input_text', text }] };
const sockets = Object.entries({
  '/v1/realtime?model=o/gpt-realtime': { response: { instructions: text, input: [item], tools: [tool], metadata: { a: 'a' } } },
  '/v1/responses': { model: 'responses', input: [item], tools: [tool], user: 'ada' },
}).map(([path, event]) => withWords(wordsIn('node/endpoints/realtime/*.c'), ['as duplicate strings'])(
  { name: `event of ${path}`, path, team: path.includes('realtime') ? 'unguarded' : undefined, request: { event: { type: 'response.create', ...event } } }));

const meta = { [`${META}protocolVersion`]: STATELESS, [`${META}clientInfo`]: { name: 'a', version: '1' }, [`${META}clientCapabilities`]: { roots: {} } };
const mcp = Object.entries({ 'tools/call': { name: 'echo', arguments: { text, more: [text] } }, 'tools/list': {},
  'prompts/get': { name: 'test_simple_prompt', arguments: { a: text } }, 'resources/read': { uri: 'test://static-text' } })
  .map(([method, params]) => withWords(wordsIn('node/mcp/message.c', 'node/endpoints/mcp/{request,guard,mcp}.c'), ['as duplicate strings', 'as a map'])({
    name: `MCP ${method}`, path: '/mcp/work', request: { body: { jsonrpc: '2.0', id: 1, method, params: { ...params, _meta: meta } } },
    headers: { accept: 'application/json, text/event-stream', 'mcp-protocol-version': STATELESS, 'mcp-method': method,
      ...params.name || params.uri ? { 'mcp-name': params.name ?? params.uri } : {} } }));

const content = { parts: [{ text }] };
const rest = [
  post('a stored prompt', '/v1/prompts/letter/completions', { variables: { text }, max_tokens: 16 }),
  post('a message batch', '/v1/messages/batches', { requests: [{ custom_id: 'a', params: { ...chat, model: 'claude-sonnet-4-5' } }] },
    { headers: { 'x-quorate-provider': 'a' }, team: 'unguarded' }),
  post('a batch of embeddings', '/v1beta/models/gemini/gemini-embedding-001:batchEmbedContents', { requests: [{ content }] }),
  post('a namespace', '/v1/responses', { model: 'messages', input: text, tools: [{ type: 'namespace', name: 'a', description: text, tools: [tool] }] }),
  ...['messages', 'responses'].map((model) => post(`updates for ${model}`, '/v1/responses', { model, max_output_tokens: 16, input: [messages[0],
    { type: 'configuration_update', tools: { add: [{ definition: tool }, { reference: { type: 'namespace', name: 'a' } }], remove: [{ type: 'function', name: 'g' }] } },
    { type: 'configuration_update', reasoning: { effort: 'low' }, tools: { replace: [{ definition: tool }] } }] }, { mayBeRefused: true })),
  post('speech', '/v1/audio/speech', { model: 'o/tts-1', input: text, voice: 'alloy' }, { team: 'unguarded' }),
];

// --- telemetry ---

const attribute = (key, stringValue) => ({ key, value: { stringValue } });
const spanWith = (attributes) => ({ traceId: trace, spanId: span, name: 'a', startTimeUnixNano: nanos, endTimeUnixNano: nanos, attributes });
const otlp = (name, path, kind, list, record) => post(`OTLP ${name}`, path,
  { [`resource${kind}`]: [{ resource: { attributes: [attribute('service.name', 'a')] }, [`scope${kind}`]: [{ scope: { name: 'a' }, [list]: [record] }] }] });
const spans = (name, record) => otlp(name, '/v1/traces', 'Spans', 'spans', record);
const numbered = (key, i) => key.replace(/\bN\b/, i);
const SERIES = ['llm.input_messages.N.message.content', 'llm.input_messages.0.message.contents.N.message_content.text', 'gen_ai.prompt.N.content',
  'llm.output_messages.0.message.tool_calls.N.tool_call.function.name', 'gen_ai.completion.0.tool_calls.N.name', 'llm.tools.N.tool.json_schema',
  'retrieval.documents.N.document.content', 'langfuse.observation.metadata.N', 'langfuse.trace.metadata.N', 'traceloop.association.properties.N', 'a.N.b'];
const valuesOf = (n) => Array.from({ length: n }, (_, i) => `v${i}`);
const VALUES = { wrappers: (n) => new Members(valuesOf(n).flatMap((v) => [['input', v], ['message', v]])), list: (n) => valuesOf(n), map: (n) => Object.fromEntries(valuesOf(n).map((v, i) => [v, i])),
  messages: (n) => valuesOf(n).map((v) => ({ role: 'user', content: v })) };
const slices = (list, size) => Array.from({ length: Math.ceil(list.length / size) }, (_, i) => list.slice(i * size, (i + 1) * size));
const madeSpan = (name, attributesOf) => ({ name: `OTLP ${name}`, path: '/v1/traces',
  make: (n) => spans('', { ...spanWith(attributesOf(n)), spanId: crypto.randomUUID().replaceAll('-', '').slice(16) }).request });

const observation = { id: 'o', traceId: 't', name: 'a', model: 'gpt-4o', input: messages, metadata: { a: 'a' }, usageDetails: { input: 1 }, modelParameters: { a: 1 } };
const event = (type, body) => ({ id: type, type, timestamp: now, body });
const result = { label: 'a', score: 1 };
const telemetry = [
  spans('spans', { ...spanWith([attribute('gen_ai.request.model', 'gpt-4o'), attribute('input.value', text), attribute('a', 'a'),
    { key: 'tag.tags', value: { arrayValue: { values: [{ stringValue: 'a' }] } } }, { key: 'metadata', value: { kvlistValue: { values: [attribute('a', 'a')] } } }]) }),
  spans('events', { ...spanWith([attribute('a', 'a')]), links: [{ traceId: trace, spanId: span }],
    events: ['gen_ai.user.message', 'exception'].map((name) => ({ name, attributes: [attribute('content', text)] })) }),
  otlp('logs', '/v1/logs', 'Logs', 'logRecords', { traceId: trace, spanId: span, timeUnixNano: nanos, eventName: 'claude_code.api_request', attributes: [attribute('model', 'a')] }),
  otlp('metrics', '/v1/metrics', 'Metrics', 'metrics', { name: 'claude_code.token.usage',
    sum: { aggregationTemporality: 1, dataPoints: [{ timeUnixNano: nanos, asDouble: 1, attributes: [attribute('type', 'input')] }] } }),
  ...SERIES.map((key) => madeSpan(key, (n) => valuesOf(n).map((v, i) => attribute(numbered(key, i), v)).reverse())),
  ...slices(ATTRIBUTES, 12).flatMap((keys) => [madeSpan(`duplicates of ${keys[0]} and others`, (n) => valuesOf(n).flatMap((v) => keys.map((key) => attribute(key, v)))),
    ...Object.entries(VALUES).map(([shape, of]) => madeSpan(`${shape} in ${keys[0]} and others`, (n) => keys.map((key) => attribute(key, json(of(n))))))]),
  ...[event('trace-create', { id: 't', name: 'a', userId: 'ada', tags: ['a'], metadata: { a: 'a' }, input: text }), event('generation-create', observation),
    event('score-create', { id: 's', traceId: 't', name: 'a', value: 1, metadata: { a: 'a' } })]
    .map((one) => post(`Langfuse ${one.type}`, '/api/public/ingestion', { batch: [one] })),
  ...Object.entries({ 'updates of a trace': (id, v) => event('trace-create', { id, tags: [v], metadata: { [v]: v } }),
    'updates of a span': (id, v) => event('span-update', { id, traceId: id, metadata: { [v]: v } }) }).map(([name, eventOf]) => ({
    name: `reading the ${name}`, path: '/api/public/ingestion',
    make: (n, id = crypto.randomUUID()) => ({ body: { batch: valuesOf(n).map((v) => eventOf(id, v)) }, readAt: `/api/public/traces/${id}` }) })),
  { name: 'reading the spans of a trace', path: '/v1/traces', make(n, traceId = crypto.randomUUID().replaceAll('-', '')) {
    const list = valuesOf(n).map((v, i) => ({ ...spanWith([attribute(`langfuse.trace.metadata.${v}`, v)]), traceId, spanId: `${i + 1}`.padStart(16, '0') }));
    return { body: { resourceSpans: [{ scopeSpans: [{ spans: list }] }] }, readAt: `/api/public/traces/${traceId}` };
  } },
  post('Langfuse scores', '/api/public/scores', { traceId: 't', name: 'a', value: 1, metadata: { a: 'a' } }),
  post('Langfuse prompts', '/api/public/v2/prompts', { name: 'p', type: 'chat', prompt: [{ role: 'user', content: '{{a}}' }], config: { a: 1 }, labels: ['a'], tags: ['a'] }),
  post('Langfuse score configs', '/api/public/score-configs', { name: 'a', dataType: 'CATEGORICAL', categories: [{ label: 'a', value: 1 }] }),
  post('Phoenix spans', '/v1/projects/p/spans', { data: [{ name: 'a', context: { trace_id: trace, span_id: span }, span_kind: 'LLM', start_time: now, end_time: now,
    status_code: 'OK', attributes: { 'a.b': 'a', llm: { model_name: 'a' } }, events: [{ name: 'a', timestamp: now, attributes: { a: 'a' } }] }] }),
  post('Phoenix annotations', '/v1/span_annotations', { data: [{ span_id: span, name: 'a', annotator_kind: 'CODE', result, metadata: { a: 'a' } }] }),
  post('Phoenix datasets', '/v1/datasets/upload', { action: 'append', name: 'd', inputs: [{ a: 'a' }] }),
  post('Phoenix queries', '/v1/spans', { queries: [{ select: { a: { key: 'name' } }, rename: { a: 'b' }, filter: { condition: "name == 'a'" } }] }),
  post('Helicone logs', '/custom/v1/log', { providerRequest: { url: 'a', json: chat, meta: { 'Helicone-Property-A': 'a' } },
    providerResponse: { status: 200, json: { choices: [{ message: messages[0] }] }, headers: { a: 'a' } } }),
  post('Portkey feedback', '/v1/feedback', { trace_id: 't', value: 1, metadata: { a: 'a' } }),
  ...['/api/public/traces', '/api/public/v2/observations', '/api/public/v2/scores', '/v1/projects/p/spans', '/v1/models'].map((path) => ({
    name: `query of ${path}`, path, request: { query: { limit: '1' } }, added: addedRepetitions('/query',
      wordsIn('node/endpoints/observability/{langfuse/langfuse_traces,langfuse/langfuse_scores,phoenix/phoenix_spans}.c', 'node/telemetry/formats/langfuse/columns.def'),
      ['as duplicate strings', 'as words']) })),
];

// Both encodings share what is done with attributes, so the requests that `make` writes are not repeated in protobuf.
const binary = telemetry.filter(({ name, make }) => name.startsWith('OTLP') && !make)
  .map(({ name, path, request }) => ({ name: `${name} in protobuf`, path, request: { message: request.body } }));

export const SUBJECTS = [...gateways, ...headed, ...forms, ...batched, ...sockets, ...mcp, ...rest, ...telemetry, ...binary, ...schemas, ...repaired,
  ...conversations, ...others, ...ordered, ...named];
