// Sends the spans that the tests and the benchmark of the dashboard's lists and trace viewer look at.
import { post } from './records.mjs';

const attribute = ([key, value]) => ({ key, value: { stringValue: typeof value === 'string' ? value : JSON.stringify(value) } });

export const spanId = (no) => String(no).padStart(16, '0');

// Returns an OTLP span. `at` is in Unix milliseconds, and `error` also adds an exception with that stack trace.
export function span(trace, no, parent, name, { at = Date.now() - 5000, ms = 10, attributes = {}, error, stack = '' } = {}) {
  const [start, end] = [`${at}000000`, `${at + ms}000000`];
  const exception = { 'exception.type': 'TimeoutError', 'exception.message': error, 'exception.stacktrace': stack };
  return {
    traceId: trace, spanId: spanId(no), parentSpanId: parent ? spanId(parent) : '', name, startTimeUnixNano: start, endTimeUnixNano: end,
    attributes: Object.entries(attributes).map(attribute),
    ...(error && { status: { code: 2, message: error }, events: [{ name: 'exception', timeUnixNano: end, attributes: Object.entries(exception).map(attribute) }] }),
  };
}

export const sendSpans = (cluster, key, spans) => post(cluster, cluster.nodes[0], key, '/v1/traces', { resourceSpans: [{ scopeSpans: [{ spans }] }] });

// Sends a trace of n spans named "call-N", each with up to five children. The last one fails.
export function sendLargeTrace(cluster, key, trace, n) {
  const at = Date.now() - 60000;
  return sendSpans(cluster, key, Array.from({ length: n }, (_, i) => span(trace, 1e9 + i, i > 0 && 1e9 + Math.floor((i - 1) / 5), `call-${i + 1}`,
    { at: at + i, ms: n - i, attributes: { 'input.value': `Input of call ${i + 1}` }, error: i === n - 1 ? 'the last call failed' : undefined })));
}
