// Keeps the translated responses that this process gets through fetch() or node:http. Cluster.stop() checks them, so that the
// checks do not disturb a test's timing. Nothing here reads from a connection.
import { subscribe } from 'node:diagnostics_channel';

const RESPONSE_BYTES_MAX = 1 << 20, CLUSTER_BYTES_MAX = 32 << 20; // Tests of size and load exceed these.
const APIS = Object.entries({ chat: /\/chat\/completions$/, responses: /\/responses(\/compact)?$/, messages: /\/messages$/, gemini: /:(streamG|g)enerateContent$/ });
const TRANSLATED = /"(id|responseId)":"(resp_|msg_)?req_\w{20}"/; // The translator names a response after its request.
const watches = new Set();

// Returns a function that takes the chunks of a response and then null, or nothing if the response is not watched.
function recorder(port, path) {
  const api = APIS.find(([, pattern]) => pattern.test(path.split('?')[0]))?.[0], watch = api && [...watches].findLast((w) => w.hasPort(port));
  if (!watch || watch.bytes > CLUSTER_BYTES_MAX) return undefined;
  const response = { api, chunks: [], bytes: 0, isWhole: false };
  watch.responses.add(response);
  return (chunk) => {
    if (response.bytes > RESPONSE_BYTES_MAX) return;
    if (chunk === null) {
      response.isWhole = true;
      return;
    }
    response.chunks.push(Buffer.from(chunk));
    response.bytes += chunk.length;
    watch.bytes += chunk.length;
  };
}

const fetches = new WeakMap();
subscribe('undici:request:headers', ({ request, response }) => {
  if (response.statusCode === 200) fetches.set(request, recorder(Number(new URL(request.origin).port), request.path));
});
subscribe('undici:request:bodyChunkReceived', ({ request, chunk }) => fetches.get(request)?.(chunk));
subscribe('undici:request:trailers', ({ request }) => fetches.get(request)?.(null));

subscribe('http.client.response.finish', ({ request, response }) => {
  const record = response.statusCode === 200 && recorder(response.socket.remotePort, request.path), { push } = response;
  if (!record) return;
  response.push = (...args) => {
    record(args[0]);
    return push.apply(response, args);
  };
});

// Watches the ports for which `hasPort` holds. The result stops that, and resolves to {checked, faults}.
export function watchResponses(hasPort) {
  const watch = { hasPort, responses: new Set(), bytes: 0 };
  watches.add(watch);
  return async () => {
    const faults = new Set();
    let checked = 0;
    watches.delete(watch);
    for (const { api, chunks, isWhole } of watch.responses) {
      const text = Buffer.concat(chunks).toString();
      if (!TRANSLATED.test(text) || !(isWhole || /^data: /m.test(text))) continue;
      // The gateway may end a provider's own stream with an event. Only that one is its work.
      const own = api === 'responses' && !text.includes('"resp_req_') ? text.slice(text.lastIndexOf('event: ')) : text;
      const { schemaFaults } = await import('./check.mjs');
      for (const fault of schemaFaults(api, own)) faults.add(fault);
      checked++;
    }
    watch.responses.clear();
    return { checked, faults: [...faults] };
  };
}
