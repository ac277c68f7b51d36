// Test fixtures: a scriptable mock provider, and a one-node cluster configured with given providers.
import assert from 'node:assert';
import http from 'node:http';
import { Cluster } from './cluster.mjs';

// For a mock without a list of models. Responds with 404 and returns true if the gateway asks for one.
export function refusesList(q, r) {
  const isList = q.method === 'GET' && /\/models(\?|$)/.test(q.url);
  if (isList) r.writeHead(404).end();
  return isList;
}

// Whether this is the body of a health probe. One follows a lost call, an ejection or a long silence, and may arrive during any later request.
export const isHealthProbe = (body) => body.length < 500 && body.includes('"Hi"') && /[tT]okens":16\b/.test(body);

// Starts a provider that records its requests. `answers` maps a URL substring to the function that responds.
export async function provider(t, answers) {
  const asked = [];
  const server = http.createServer((q, r) => {
    if (!Object.keys(answers).some((k) => q.url.includes(k)) && refusesList(q, r)) return;
    const parts = [];
    q.on('data', (d) => parts.push(d)).on('end', async () => {
      const bytes = Buffer.concat(parts);
      const one = { url: q.url, headers: q.headers, bytes, body: bytes.length > 0 ? JSON.parse(bytes) : null };
      asked.push(one);
      const found = Object.keys(answers).find((k) => q.url.includes(k));
      const answer = found ? await answers[found](one) : { status: 404, body: { error: { message: 'nothing here' } } };
      const stream = typeof answer === 'string' || Buffer.isBuffer(answer);
      r.writeHead(answer.status ?? 200, { 'content-type': stream ? 'text/event-stream' : 'application/json' }).end(stream ? answer : JSON.stringify(answer.body ?? answer));
    });
  });
  await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
  t.after(() => { server.close(); server.closeAllConnections(); });
  return { asked, url: `http://127.0.0.1:${server.address().port}` };
}

export async function world(t, providers = {}, options = {}) {
  const cluster = await Cluster.start({ nodes: 1, ...options });
  t.after(() => cluster.stop());
  const resources = [{ kind: 'team', name: 'a', spec: {} }, ...Object.entries(providers).map(([name, spec]) => ({ kind: 'provider', name, spec: { allow_private: true, ...spec } }))];
  await cluster.until('the cluster takes its newest dialects', async () => cluster.apply(...resources).then(() => true, (e) => {
    assert.match(e.message, /not available until all nodes/);
    return false;
  }));
  const { secret } = await cluster.key({ team: 'a' });
  const url = cluster.gatewayUrl(cluster.nodes[0]);
  await cluster.until('the key is known', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers: { authorization: `Bearer ${secret}` } })).status === 200);
  return { cluster, url, secret };
}
