// Sends a marked text in each way that it can enter the gateway. A mark names its way, so that a leak does too.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { converse } from './every-api.mjs';

export const mark = (way) => `MARK(${way})`;
export const marksIn = (text) => [...new Set([...text.matchAll(/MARK\(([^)]+)\)/g)].map((m) => m[1]))].sort();

// Returns a function that sends a POST, or without a body a GET, to @node's gateway.
export const caller = (cluster, key, node = cluster.nodes[0]) => async (where, body, headers = {}) => {
  const r = await fetch(cluster.gatewayUrl(node) + where, { method: body ? 'POST' : 'GET', body: JSON.stringify(body),
    headers: { authorization: `Bearer ${key}`, 'content-type': 'application/json', ...headers } });
  return { status: r.status, headers: r.headers, text: await r.text() };
};

// Returns [way, path, body] for each kind of call to @model.
export function modelCalls(model) {
  const messages = (content) => [{ role: 'user', content }];
  return Object.entries({
    chat: ['/v1/chat/completions', (m) => ({ model, messages: messages(m) })],
    messages: ['/v1/messages', (m) => ({ model, max_tokens: 50, messages: messages(m) })],
    responses: ['/v1/responses', (input) => ({ model, input })],
    completions: ['/v1/completions', (prompt) => ({ model, prompt })],
    embeddings: ['/v1/embeddings', (input) => ({ model, input })],
    moderations: ['/v1/moderations', (input) => ({ model, input })],
    rerank: ['/v1/rerank', (m) => ({ model, query: m, documents: [m] })],
    images: ['/v1/images/generations', (prompt) => ({ model, prompt })],
    gemini: [`/v1beta/models/${model}:generateContent`, (text) => ({ contents: [{ parts: [{ text }] }] })],
    interactions: ['/v1beta/interactions', (input) => ({ model, input })],
    bedrock: [`/model/${model}/invoke`, (m) => ({ anthropic_version: 'bedrock-2023-05-31', max_tokens: 50, messages: messages(m) })],
  }).map(([way, [where, body]]) => [way, where, body(mark(way))]);
}

// The provider `all`, which sendOthers() calls. @mock comes from everyApi().
export const providerOfAll = (mock) => ({ dialect: 'openai', behaves_as: 'openai', base_url: `${mock.url}/v1`, api_key: { value: 'mock-credential' },
  paths: ['/v1/chat/*'], input_usd_per_mtok: 1, output_usd_per_mtok: 1 });

// Sends marked texts in media, jobs, a realtime session and a provider's own path. Returns the status of each way.
export async function sendOthers(url, key) {
  const headers = { authorization: `Bearer ${key}` }, model = 'all/m', statuses = {};
  const json = (o) => new Blob([JSON.stringify(o)], { type: 'application/json' });
  const chat = (content) => ({ model: 'm', max_tokens: 16, messages: [{ role: 'user', content }] });
  function form(fields) {
    const data = new FormData();
    for (const [name, value] of Object.entries(fields)) data.append(name, value);
    return data;
  }
  async function post(way, where, body, more) {
    const r = await fetch(url + where, { method: 'POST', headers: { ...headers, ...more }, body: body(mark(way)) });
    statuses[way] = r.status;
    return r.text();
  }
  await post('speech', '/v1/audio/speech', (input) => json({ model, input, voice: 'alloy' }));
  await post('transcription', '/v1/audio/transcriptions', (prompt) => form({ model, prompt, file: new Blob(['RIFF']) }));
  await post('image edit', '/v1/images/edits', (prompt) => form({ model, prompt, image: new Blob(['PNG']) }));
  await post('video', '/v1/videos', (prompt) => json({ model, prompt, seconds: '4', size: '720x1280' }));
  await post('native', '/all/v1/chat/completions', (m) => json(chat(m)));
  const endpoint = '/v1/chat/completions', line = (m) => json({ custom_id: 'a', method: 'POST', url: endpoint, body: chat(m) });
  const { id } = JSON.parse(await post('file', '/v1/files', (m) => form({ purpose: 'batch', file: line(m) }), { 'x-quorate-provider': 'all' }));
  if (id) await post('batch', '/v1/batches', () => json({ input_file_id: id, endpoint, completion_window: '24h' }));
  const turn = { type: 'response.create', response: { instructions: mark('realtime') } };
  return { ...statuses, realtime: (await converse(`${url}/v1/realtime?model=${model}`, headers, turn)).status };
}

// The answers of a provider for modelCalls(). A judge gets a score, and the model `picky` an error. All repeat the text.
export function answers() {
  const usage = { prompt_tokens: 9, completion_tokens: 2, total_tokens: 11 };
  const quote = ({ bytes }) => marksIn(String(bytes)).map(mark).join() || 'Hi';
  const said = (q) => (q.body.model === 'judge' ? JSON.stringify({ score: 0, reason: quote(q) }) : quote(q));
  const refusal = (q) => ({ status: 400, body: { error: { type: 'invalid_request_error', message: `Invalid value: "${quote(q)}"` } } });
  const choice = (more) => ({ id: `c${hex(8)}`, model: 'm', usage, choices: [{ index: 0, finish_reason: 'stop', ...more }] });
  return {
    '/chat/completions': (q) => (q.body.model === 'picky' ? refusal(q) : choice({ message: { role: 'assistant', content: said(q) } })),
    '/completions': (q) => choice({ text: said(q) }),
    '/embeddings': () => ({ data: [{ index: 0, embedding: [1, 0] }], usage: { prompt_tokens: 9, total_tokens: 9 } }),
    '/moderations': ({ body }) => ({ results: [body.input].flat().map(() => ({ flagged: false, categories: {}, category_scores: {} })) }),
    '/rerank': () => ({ results: [{ index: 0, relevance_score: 1 }] }),
    '/images/generations': () => ({ created: 1, data: [{ b64_json: 'AA==' }] }),
  };
}

export function hex(n) { return randomBytes(n).toString('hex'); }
const attributes = (o) => Object.entries(o).map(([key, v]) => ({ key, value: { stringValue: typeof v === 'string' ? v : JSON.stringify(v) } }));
const marked = (...names) => Object.fromEntries(names.map((name) => [name, mark(name)]));

export const span = (o, more) => ({ traceId: hex(16), spanId: hex(8), name: 'step', attributes: attributes({ plan: 'pro', 'session.id': 'visit', ...o }),
  startTimeUnixNano: `${Date.now() - 1000}000000`, endTimeUnixNano: `${Date.now()}000000`, ...more });
export const otlp = (...spans) => ({ resourceSpans: [{ scopeSpans: [{ spans }] }] });

// Reports marked texts as each tracing SDK would, and returns their ways.
export async function sendTraces(call) {
  const now = new Date().toISOString(), traceId = hex(16);
  const event = (type, body) => ({ id: hex(8), type, timestamp: now, body });
  const batches = {
    '/v1/traces': otlp(
      span(marked('input.value', 'output.value', 'langfuse.trace.input', 'langfuse.trace.metadata.question')),
      span(marked('retrieval.documents.0.document.content', 'embedding.embeddings.0.embedding.text', 'llm.prompt_template.variables',
        'reranker.query', 'db.query.text', 'gen_ai.system_instructions')),
      span({ 'gen_ai.operation.name': 'chat', ...marked('llm.input_messages.0.message.content', 'gen_ai.completion.0.content'),
        'llm.invocation_parameters': { system: mark('invocation') }, 'langfuse.observation.model.parameters': { temperature: 0.25, system: mark('parameter') } }),
      span({ state: { turns: [{ question: mark('nested') }] }, note: mark('long').padEnd(300, '.') },
        { status: { code: 2, message: mark('status') }, events: [{ name: 'retry', attributes: attributes({ what: mark('event') }) }],
          links: [{ traceId, spanId: hex(8), attributes: attributes({ query: mark('link'), relation: 'follows' }) }] })),
    '/v1/logs': { resourceLogs: [{ scopeLogs: [{ logRecords: [{ timeUnixNano: `${Date.now()}000000`, body: { stringValue: 'claude_code.user_prompt' },
      attributes: attributes({ 'session.id': 'visit', prompt: mark('log') }) }] }] }] },
    '/api/public/ingestion': { batch: [
      event('trace-create', { id: traceId, name: 'run', input: mark('langfuse trace'), metadata: { query: mark('langfuse metadata') } }),
      event('generation-create', { id: 'g', traceId, name: 'call', input: mark('langfuse input') }),
      event('generation-update', { id: 'g', traceId, output: mark('langfuse update'), metadata: { context: mark('langfuse context') } }),
      event('span-create', { id: 's', traceId, name: 'step', metadata: [mark('langfuse list')] })] },
    '/v1/projects/default/spans': { data: [{ name: 'find', context: { trace_id: hex(16), span_id: hex(8) }, span_kind: 'RETRIEVER', status_code: 'OK',
      start_time: now, end_time: now, attributes: { 'retrieval.documents.0.document.content': mark('phoenix'), site: '{tenant}/eu',
        state: JSON.stringify([{ question: mark('phoenix') }], null, 2) } }] },
    '/custom/v1/log': { providerResponse: { status: 200, json: { text: mark('helicone response') } },
      providerRequest: { json: { model: 'm', system: mark('helicone system'), messages: [{ role: 'user', content: mark('helicone') }] }, meta: {} } },
  };
  for (const [where, body] of Object.entries(batches)) {
    const { status, text } = await call(where, body);
    assert.ok(status < 300, `${where}: ${text}`);
  }
  return marksIn(JSON.stringify(batches));
}
