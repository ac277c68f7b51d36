// Nodes that stop: load balancers and clients are told first, and nobody's request is lost.
import assert from 'node:assert';
import http from 'node:http';
import http2 from 'node:http2';
import test from 'node:test';
import { Cluster } from './lib/cluster.mjs';

const hello = JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: 'hello' }] });

// Resolves to {status, close}; rejects when the connection breaks before an answer.
function post(port, key, agent) {
  return new Promise((ok, broken) => {
    const r = http.request({ host: '127.0.0.1', port, path: '/v1/chat/completions', method: 'POST', agent, headers: { authorization: `Bearer ${key}` } }, (a) => {
      a.resume().on('error', broken).on('end', () => ok({ status: a.statusCode, close: a.headers.connection === 'close' }));
    });
    r.on('error', broken).end(hello);
  });
}

test('asked to stop, a node tells load balancers first and serves on; HTTP/2 is warned', { timeout: 60000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1, limits: 'lame_duck: 10m' });
  t.after(() => c.stop());
  await c.apply({ kind: 'team', name: 'a', spec: {} });
  const { secret } = await c.key({ team: 'a' });
  const n = c.nodes[0], agent = new http.Agent({ keepAlive: true });
  t.after(() => agent.destroy());
  await c.until('it answers', async () => (await post(n.gateway, secret, agent)).status === 200);
  const h2 = http2.connect(c.gatewayUrl(n));
  const warned = new Promise((ok) => { h2.on('goaway', (code, last) => ok({ code, last })); });
  await new Promise((ok) => { h2.on('remoteSettings', ok); });

  n.process.kill('SIGTERM');
  await c.until('it is not ready', async () => (await fetch(`${c.gatewayUrl(n)}/readyz`)).status === 503);
  assert.deepEqual(await warned, { code: 0, last: 2 ** 31 - 1 });
  assert.deepEqual(await post(n.gateway, secret, agent), { status: 200, close: true }, 'on a connection that was open');
  assert.deepEqual(await post(n.gateway, secret), { status: 200, close: true }, 'on a new one');
  h2.destroy();
  assert.deepEqual(await c.kill(n, 'SIGTERM'), { code: 1, signal: null }); // Who does not want to wait says it again.

  c.edit(n, (text) => text.replace('lame_duck: 10m', 'lame_duck: 2s'));
  c.run(n);
  await c.ready();
  const idle = http2.connect(c.gatewayUrl(n));
  await new Promise((ok) => { idle.on('remoteSettings', ok); });
  const began = Date.now();
  assert.deepEqual(await c.kill(n, 'SIGTERM'), { code: 0, signal: null }, c.logs());
  assert.ok(Date.now() - began >= 2000);
  idle.destroy();
});

// Clients of the simplest kind: they know all nodes, keep connections open, and go to the next when one breaks.
test('one node after another is restarted under load: every request is answered', { timeout: 120000 }, async (t) => {
  const c = await Cluster.start({ limits: 'lame_duck: 2s' });
  t.after(() => c.stop());
  await c.apply({ kind: 'team', name: 'a', spec: {} });
  const { secret } = await c.key({ team: 'a' });
  for (const n of c.nodes) await c.until(`${n.name} answers`, async () => (await post(n.gateway, secret)).status === 200);
  const agent = new http.Agent({ keepAlive: true });
  t.after(() => agent.destroy());
  const counts = {}, broken = [];
  let stop = false, next = 0;
  const clients = Array.from({ length: 8 }, async () => {
    while (!stop) {
      const first = next++;
      for (let tries = 0; ; tries++) {
        const n = c.nodes[(first + tries) % c.nodes.length];
        try {
          const { status } = await post(n.gateway, secret, agent);
          counts[status] = (counts[status] ?? 0) + 1;
          break;
        } catch (e) {
          if (e.code !== 'ECONNREFUSED') broken.push(`${n.name} ${e.code}`); // The request may have got there.
          if (tries === 10) { counts.lost = (counts.lost ?? 0) + 1; break; }
        }
      }
      await new Promise((ok) => setTimeout(ok, 20));
    }
  });
  for (const n of c.nodes) {
    assert.deepEqual(await c.kill(n, 'SIGTERM'), { code: 0, signal: null }, c.logs());
    c.run(n);
    await c.ready();
  }
  await c.until('more than 500 requests are answered', async () => counts[200] > 500).finally(() => { stop = true; });
  await Promise.all(clients);
  assert.deepEqual(Object.keys(counts), ['200'], JSON.stringify(counts));
  assert.deepEqual(broken, []);
});
