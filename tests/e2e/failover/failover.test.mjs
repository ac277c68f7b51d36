// Tests failover under load when a provider dies, fails half its requests, or slows down. `script/chaos providers` runs the same
// scenarios for longer and at a higher rate.
import assert from 'node:assert';
import http from 'node:http';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';

const answer = JSON.stringify({ id: 'b', object: 'chat.completion', created: 0, model: 'm',
  choices: [{ index: 0, message: { role: 'assistant', content: 'fine' }, finish_reason: 'stop' }], usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 } });

// A provider that responds after `ms` and fails when `fails()` is true. It can die and restart on the same port.
class Provider {
  ms = 5;
  fails = () => false;
  seen = 0;
  port = 0;

  async start() {
    this.server = http.createServer((q, r) => {
      this.seen++;
      const status = this.fails() ? 500 : 200;
      q.resume().on('end', () => setTimeout(() => r.writeHead(status, { 'content-type': 'application/json' })
        .end(status === 200 ? answer : '{"error":{"message":"no"}}'), this.ms));
    });
    await new Promise((ok) => { this.server.listen(this.port, '127.0.0.1', ok); });
    this.port = this.server.address().port;
  }

  die() {
    this.server.close();
    this.server.closeAllConnections();
  }
}

async function world(t, strategy) {
  const cluster = await Cluster.start();
  const providers = { a: new Provider(), b: new Provider() };
  for (const p of Object.values(providers)) await p.start();
  t.after(async () => {
    for (const p of Object.values(providers)) p.die();
    await cluster.stop();
  });
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  await cluster.apply({ kind: 'team', name: 't', spec: {} },
    ...Object.entries(providers).map(([name, p]) => ({ kind: 'provider', name, spec: { dialect: 'openai', base_url: `http://127.0.0.1:${p.port}/v1`, allow_private: true } })),
    { kind: 'route', name: 'ab', spec: { strategy, targets: [{ provider: 'a', model: 'm' }, { provider: 'b', model: 'm' }] } });
  const { secret } = await cluster.key({ team: 't' });
  const ask = async (node) => {
    const r = await fetch(`${cluster.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` },
      body: JSON.stringify({ model: 'ab', max_tokens: 5, messages: [{ role: 'user', content: 'hi' }] }) });
    await r.text();
    return { status: r.status, by: r.headers.get('x-quorate-provider') };
  };
  await cluster.until('every gateway answers', async () => (await Promise.all(cluster.nodes.map(ask))).every((r) => r.status === 200));

  // Nine clients, three per node, pause briefly between requests.
  const results = [];
  let over = false;
  const clients = Array.from({ length: 9 }, async (_, i) => {
    while (!over) {
      results.push(await ask(cluster.nodes[i % 3]).catch((e) => ({ status: 0, by: String(e) })));
      await new Promise((ok) => { setTimeout(ok, 60); });
    }
  });
  const share = (name, of = 60) => results.slice(-of).filter((r) => r.by === name).length / of;
  // Waits until provider `name` has served the share `least` of 60 new requests.
  const until = (what, name, least, ms = 60000) => {
    const from = results.length;
    return cluster.until(what, async () => results.length >= from + 60 && share(name) >= least, ms);
  };
  const end = async () => {
    over = true;
    await Promise.all(clients);
    const failed = results.filter((r) => r.status !== 200);
    assert.ok(failed.length <= results.length / 1000, `${failed.length} of ${results.length} failed: ${JSON.stringify(failed.slice(0, 5))}`);
  };
  return { cluster, ...providers, until, end };
}

test('traffic fails over when a provider dies, and returns when it recovers', { timeout: 150000 }, async (t) => {
  const { cluster, a, until, end } = await world(t, 'priority');
  await until('all go to the first', 'a', 1);
  a.die();
  await until('all go to the other', 'b', 1);
  await cluster.until('every node knows', async () => (await Promise.all(cluster.nodes.map((n) => cluster.admin('GET', 'health', undefined, n))))
    .every(({ items }) => { const i = items.find((x) => x.name === 'a/m'); return i.failing_here || i.open_in.length > 0; }));
  await a.start();
  await until('all are back', 'a', 1);
  await end();
});

test('traffic leaves a provider that fails half its requests, and returns when it recovers', { timeout: 150000 }, async (t) => {
  const { a, until, end } = await world(t, 'priority');
  let n = 0;
  a.fails = () => n++ % 2 === 0;
  await until('most go to the other', 'b', 0.9);
  a.fails = () => false;
  await until('all are back', 'a', 1);
  await end();
});

test('traffic leaves a provider that becomes ten times slower, and returns when it recovers', { timeout: 150000 }, async (t) => {
  const { a, b, until, end } = await world(t, 'latency');
  a.ms = 30;
  b.ms = 60;
  await until('most go to the quicker one', 'a', 0.6);
  a.ms = 300;
  await until('most go to the other', 'b', 0.9);
  a.ms = 30;
  await until('they are back', 'a', 0.6);
  await end();
});
