// A cluster whose providers are one mock. The test says what each credential refuses, and sees who got the request.
import { once } from 'node:events';
import http from 'node:http';
import { refusesList, world } from './provider.mjs';
import { post } from './vendors/client.mjs';

export const TEXT = 'The merger is on Friday.';
export const refusal = (message, status = 400, more = {}) => ({ status, body: { error: { message, type: 'invalid_request_error', ...more } } });
// Refuses only the test's own requests, as a filter would.
export const blocking = (error) => (call) => (call.isProbe ? null : error);

const usage = { prompt_tokens: 8, completion_tokens: 1 };
const event = (data) => `data: ${JSON.stringify(data)}\n\n`;

// An error with status 200 is sent in place of the content.
function respond(r, { stream }, error) {
  const choices = [{ index: 0, finish_reason: 'stop', [stream ? 'delta' : 'message']: { role: 'assistant', content: 'Hi' } }];
  const { status = 200, body = { choices, usage }, headers } = error ?? {};
  if (stream && status === 200 && typeof body !== 'string') r.writeHead(200, { 'content-type': 'text/event-stream' }).end(`${event(body)}data: [DONE]\n\n`);
  else r.writeHead(status, { 'content-type': 'application/json', ...headers }).end(typeof body === 'string' ? body : JSON.stringify(body));
}

// `providers` maps names to further settings, of which `keys` names the credentials.
export async function refusing(t, providers, options) {
  const calls = [], rules = new Map();
  const server = http.createServer(async (q, r) => {
    if (refusesList(q, r)) return;
    const text = Buffer.concat(await q.toArray()).toString(), body = JSON.parse(text), { headers } = q;
    const call = { who: (headers.authorization ?? headers['x-api-key']).split('credential-of-')[1], body, headers, isProbe: !text.includes(TEXT) };
    const [route, variant] = body.model.split('.');
    calls.push({ ...call, route });
    const rule = rules.get(route)[variant ? `${call.who}/${variant}` : call.who];
    respond(r, body, typeof rule === 'function' ? await rule(call) : rule);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => { server.close(); server.closeAllConnections(); });
  const spec = (name, { keys = [name], ...more }) => ({
    dialect: 'openai', base_url: `http://127.0.0.1:${server.address().port}/v1`, api_keys: keys.map((who) => ({ value: `credential-of-${who}` })), ...more });
  const { cluster, secret } = await world(t, Object.fromEntries(Object.entries(providers).map(([name, more]) => [name, spec(name, more)])), options);

  // Each route has its own model, so that routes share neither breakers nor probes. A target is PROVIDER or PROVIDER/VARIANT.
  async function route(targets, refuses = {}, more = {}) {
    const name = `r${rules.size}`;
    const [first, ...fallbacks] = targets.map((target) => target.split('/')).map(([provider, ...variant]) => ({ provider, model: [name, ...variant].join('.') }));
    rules.set(name, refuses);
    await cluster.until('the cluster has the newest feature level', () => cluster.apply({ kind: 'route', name, spec: { targets: [first], ...(fallbacks.length > 0 && { fallbacks }), ...more } }));
    await cluster.caughtUp();
    async function ask({ path = '/v1/chat/completions', node = 0, headers, signal, ...fields } = {}) {
      const from = calls.length;
      const r = await post(cluster.nodes[node].gateway, path, { authorization: `Bearer ${secret}`, ...headers },
        { model: name, max_tokens: 9, messages: [{ role: 'user', content: TEXT }], ...fields }, { signal });
      return { ...r, tried: calls.slice(from).filter((call) => !call.isProbe).map((call) => call.who).join(' ') };
    }
    return { name, refuses, ask, outcome: (fields) => ask(fields).then((r) => `${r.status} ${r.tried}`),
      probes: () => calls.filter((call) => call.route === name && call.isProbe) };
  }
  return { cluster, calls, route };
}
