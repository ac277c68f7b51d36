// A vendor's edge that breaks streams, and the first events of a stream in each API.
import { once } from 'node:events';
import http from 'node:http';
import { buffer } from 'node:stream/consumers';
import { isHealthProbe, refusesList } from './provider.mjs';
import { event } from './strict/check.mjs';

export const ABANDONED = 'Perhaps "this".', VISIBLE = 'It is';
const PIECES = ['Perhaps ', '"this".'];
let serial = 0;

const chunk = (delta) => ({ id: 'chatcmpl-first', object: 'chat.completion.chunk', created: 1, model: 'first', choices: [{ index: 0, delta, finish_reason: null }] });
const candidate = (part) => ({ candidates: [{ index: 0, content: { role: 'model', parts: [part] } }], modelVersion: 'first', responseId: 'first' });
const block = (index, content_block, ...deltas) => [{ type: 'content_block_start', index, content_block }, ...deltas.map((delta) => ({ type: 'content_block_delta', index, delta }))];

// Each returns the events up to the middle of the reasoning, and those from there to the middle of a text.
const OPENINGS = {
  chat: () => [[chunk({ role: 'assistant', content: '' }), ...PIECES.map((reasoning_content) => chunk({ reasoning_content }))], [chunk({ content: VISIBLE })]],
  gemini: () => [PIECES.map((text) => candidate({ text, thought: true })), [candidate({ text: VISIBLE })]],
  messages: () => [
    [{ type: 'message_start', message: { id: 'msg_first', type: 'message', role: 'assistant', model: 'first', content: [], stop_reason: null, stop_sequence: null,
      usage: { input_tokens: 3, cache_read_input_tokens: 700, output_tokens: 1 } } },
    ...block(0, { type: 'thinking', thinking: '', signature: '' }, ...PIECES.map((thinking) => ({ type: 'thinking_delta', thinking })))],
    [{ type: 'content_block_delta', index: 0, delta: { type: 'signature_delta', signature: 'c2lnbmVk' } }, { type: 'content_block_stop', index: 0 },
      ...block(1, { type: 'text', text: '' }, { type: 'text_delta', text: VISIBLE })]],
  responses(body) {
    const item = { id: `rs_first${++serial}`, type: 'reasoning', summary: [] }, at = { item_id: item.id, output_index: 0, summary_index: 0 };
    const message = { id: `msg_first${serial}`, type: 'message', role: 'assistant', status: 'in_progress', content: [] }, inText = { item_id: message.id, output_index: 1, content_index: 0 };
    const response = { id: `resp_first${serial}`, object: 'response', created_at: 1, model: 'first', status: 'in_progress', output: [], store: body.store ?? true };
    let sequence_number = 0;
    return [
      [['created', { response }], ['output_item.added', { output_index: 0, item }], ['reasoning_summary_part.added', { ...at, part: { type: 'summary_text', text: '' } }],
        ...PIECES.map((delta) => ['reasoning_summary_text.delta', { ...at, delta }])],
      [['output_item.done', { output_index: 0, item }], ['output_item.added', { output_index: 1, item: message }],
        ['content_part.added', { ...inText, part: { type: 'output_text', text: '', annotations: [] } }], ['output_text.delta', { ...inText, delta: VISIBLE }]],
    ].map((events) => events.map(([type, more]) => ({ type: `response.${type}`, sequence_number: sequence_number++, ...more })));
  },
};

export function errorEvent(api, message = 'Overloaded', type = 'overloaded_error') {
  if (api === 'gemini') return event({ error: { code: 503, message, status: 'UNAVAILABLE' } });
  return event(api === 'chat' ? { error: { type, message } } : { type: 'error', error: { type, code: 'server_error', message } });
}

// Each gets the response and its API.
export const ENDINGS = {
  'a closed connection': (res) => res.socket.end(),
  'an early end': (res) => res.end(),
  'an error event': (res, api) => res.end(errorEvent(api)),
};
export const stall = () => {};

const apiOf = (url) => Object.entries({ chat: /\/chat\/completions/, responses: /\/responses$/, messages: /\/messages(\?|$)/, gemini: /GenerateContent|generateContent/ })
  .find(([, pattern]) => pattern.test(url))?.[0];

// Passes requests on to the server at `behind`, unless `edge.fault({headers, body, isProbe})` returns {after, ending}, where `after` is
// 'nothing', 'reasoning' or 'text'. An unstreamed call then hangs or is cut off. `edge.calls` has the requests that were no probes.
export async function breakingEdge(t, behind) {
  const edge = { fault: () => null, calls: [], lookups: [] };
  const server = http.createServer({ keepAliveTimeout: 0, requestTimeout: 0 }, async (req, res) => {
    if (refusesList(req, res)) return;
    if (req.method !== 'POST') { // It asks for a stored response.
      const id = req.url.split('/').at(-1);
      edge.lookups.push(`${req.headers['x-host']} ${req.method} ${id}`);
      res.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify({ id, object: 'response' }));
      return;
    }
    const bytes = await buffer(req), api = apiOf(req.url), call = { headers: req.headers, body: JSON.parse(bytes), isProbe: isHealthProbe(bytes.toString()) };
    const fault = api && edge.fault(call);
    if (api && !call.isProbe) edge.calls.push(call);
    if (!fault) {
      http.request(behind + req.url, { method: 'POST', headers: req.headers, agent: false }, (from) => from.pipe(res.writeHead(from.statusCode, from.headers)))
        .on('error', () => res.destroy()).end(bytes);
    } else if (call.body.stream || req.url.includes('streamGenerate')) {
      const events = OPENINGS[api](call.body).slice(0, ['nothing', 'reasoning', 'text'].indexOf(fault.after)).flat();
      res.writeHead(200, { 'content-type': 'text/event-stream' }).write(events.map(event).join(''), () => fault.ending(res, api));
    } else if (fault.ending !== stall) {
      res.destroy();
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => { server.close(); server.closeAllConnections(); });
  return Object.assign(edge, { url: `http://127.0.0.1:${server.address().port}` });
}
