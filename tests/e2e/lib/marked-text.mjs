// Sends a marked text in each way that it can enter the gateway. A mark names its way, so that a leak does too.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';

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

// The answers of a provider for all of those. A judge gets a score, and other text is repeated.
export function answers() {
  const usage = { prompt_tokens: 9, completion_tokens: 2, total_tokens: 11 };
  const said = ({ body, bytes }) => (body.model === 'judge' ? '{"score": 0}' : marksIn(String(bytes)).map(mark).join() || 'Hi');
  const choice = (more) => ({ id: `c${hex(8)}`, model: 'm', usage, choices: [{ index: 0, finish_reason: 'stop', ...more }] });
  return {
    '/chat/completions': (q) => choice({ message: { role: 'assistant', content: said(q) } }),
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
        { events: [{ name: 'retry', attributes: attributes({ what: mark('event') }) }],
          links: [{ traceId, spanId: hex(8), attributes: attributes({ query: mark('link'), relation: 'follows' }) }] })),
    '/v1/logs': { resourceLogs: [{ scopeLogs: [{ logRecords: [{ timeUnixNano: `${Date.now()}000000`, body: { stringValue: 'claude_code.user_prompt' },
      attributes: attributes({ 'session.id': 'visit', prompt: mark('log') }) }] }] }] },
    '/api/public/ingestion': { batch: [
      event('trace-create', { id: traceId, name: 'run', input: mark('langfuse trace'), metadata: { query: mark('langfuse metadata') } }),
      event('generation-create', { id: 'g', traceId, name: 'call', input: mark('langfuse input') }),
      event('generation-update', { id: 'g', traceId, output: mark('langfuse update'), metadata: { context: mark('langfuse context') } }),
      event('span-create', { id: 's', traceId, name: 'step', metadata: [mark('langfuse list')] })] },
    '/v1/projects/default/spans': { data: [{ name: 'find', context: { trace_id: hex(16), span_id: hex(8) }, span_kind: 'RETRIEVER', status_code: 'OK',
      start_time: now, end_time: now, attributes: { 'retrieval.documents.0.document.content': mark('phoenix') } }] },
    '/custom/v1/log': { providerResponse: { status: 200, json: { text: mark('helicone response') } },
      providerRequest: { json: { model: 'm', system: mark('helicone system'), messages: [{ role: 'user', content: mark('helicone') }] }, meta: {} } },
  };
  for (const [where, body] of Object.entries(batches)) {
    const { status, text } = await call(where, body);
    assert.ok(status < 300, `${where}: ${text}`);
  }
  return marksIn(JSON.stringify(batches));
}
