// Tests rate limits across restarts of all nodes. Only the requests that the provider received count against a limit.
import assert from 'node:assert';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { content, Stamps } from '../lib/stamps.mjs';

const sleep = (ms) => new Promise((ok) => setTimeout(ok, ms));

async function world(t, rates) {
  const cluster = await Cluster.start();
  t.after(() => cluster.stop());
  const stamps = await Stamps.start();
  t.after(() => stamps.stop());
  await cluster.apply(
    { kind: 'provider', name: 'p', spec: { dialect: 'openai', base_url: stamps.url, allow_private: true } },
    { kind: 'team', name: 't', spec: {} },
    { kind: 'limit', name: 't', spec: { match: { team: 't' }, ...rates } });
  const { secret } = await cluster.key({ team: 't' });
  const ask = async (node, ms = 0) => {
    const r = await fetch(`${cluster.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST',
      headers: { authorization: `Bearer ${secret}`, 'content-type': 'application/json' },
      body: JSON.stringify({ model: 'p/m', max_tokens: 10, messages: [{ role: 'user', content: content({ ms, tokens: 1 }) }] }) });
    await r.text();
    return r.status;
  };
  await cluster.until('every gateway knows the key', async () =>
    (await Promise.all(cluster.nodes.map((n) => ask(n)))).every((status) => status === 200));
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  // The clients in `load` end at their first failure. One that missed the outage would use up the limit.
  const restart = async (signal, load = []) => {
    await Promise.all([...cluster.nodes.map((n) => cluster.kill(n, signal)), ...load]);
    for (const n of cluster.nodes) cluster.run(n);
    await cluster.ready();
  };
  // Sends requests to one node until the limit is exhausted or progress stops. Returns the provider's request count.
  const useUp = async (node, limit) => {
    const used = async () => (await stamps.read()).seen.length;
    for (let before = 0, end = Date.now() + 30000; before < limit && Date.now() < end;) {
      const all = await Promise.all(Array.from({ length: 8 }, () => ask(node)));
      if (all.includes(429)) await sleep(100);
      const now = await used();
      if (now > before) end = Date.now() + 30000;
      before = now;
    }
    for (const n of cluster.nodes) assert.equal(await ask(n), 429, 'and no more');
    return used();
  };
  return { cluster, stamps, ask, restart, useUp };
}

test('after each of ten clean restarts requests are served at once, and none of the daily limit is lost', { timeout: 240000 }, async (t) => {
  const w = await world(t, { requests_per_minute: 6000, requests_per_day: 200 });
  for (let i = 0; i < 10; i++) {
    await w.restart('SIGTERM');
    for (const n of w.cluster.nodes) assert.equal(await w.ask(n), 200, `restart ${i + 1}, ${n.name}`);
  }
  assert.equal(await w.useUp(w.cluster.nodes[0], 200), 200);
});

test('after ten kills under load the daily limit holds, and at most 1% of it is lost', { timeout: 240000 }, async (t) => {
  const w = await world(t, { requests_per_minute: 6000, requests_per_day: 1000 });
  for (let i = 0; i < 10; i++) {
    await Promise.all(w.cluster.nodes.map(async (n) => { for (let k = 0; k < 15; k++) assert.equal(await w.ask(n), 200); }));
    // A request that is killed on its way to the provider is lost. Only one can be, because the provider holds the others.
    const busy = w.cluster.nodes[i % 3], load = w.cluster.nodes.filter((n) => n !== busy).map((n) => w.ask(n, 600000).catch(() => 0));
    await w.cluster.until('the provider holds two requests', async () => (await w.stamps.read()).open === 2);
    load.push((async () => { while (await w.ask(busy).catch(() => 0) === 200) await sleep(10); })());
    await sleep(100);
    await w.restart('SIGKILL', load);
    for (const n of w.cluster.nodes) assert.equal(await w.ask(n), 200, `kill ${i + 1}, ${n.name}`);
  }
  const used = await w.useUp(w.cluster.nodes[1], 1000);
  console.log('used of 1000 after ten kills:', used);
  assert.ok(used <= 1000 && used >= 990, `${used} of 1000`);
});

test('a node that was fenced while unreachable returns its unused permits', { timeout: 120000 }, async (t) => {
  const w = await world(t, { requests_per_day: 300 }); // A daily limit does not replenish during the test.
  const [silent, ...others] = w.cluster.nodes;
  const status = async () => (await w.cluster.admin('GET', 'status/limits', undefined, others[0])).items.find((l) => l.name === 't');
  const before = (await status()).nodes.find((n) => n.node === silent.name);
  while ((await status()).nodes.find((n) => n.node === silent.name).held < 30) await w.ask(silent);
  silent.process.kill('SIGSTOP'); // Simulates a partition: the same process returns later.
  await w.cluster.until('it is fenced', async () =>
    (await w.cluster.admin('GET', 'cluster', undefined, others[0])).members.find((m) => m.name === silent.name).fenced, 60000);
  silent.process.kill('SIGCONT');
  await w.cluster.until('it has resumed', async () =>
    (await w.cluster.admin('GET', 'cluster', undefined, others[0])).members.every((m) => !m.fenced));
  assert.equal((await status()).nodes.find((n) => n.node === silent.name).incarnation, before.incarnation);
  assert.equal(await w.useUp(others[0], 300), 300);
});

test('stopping the nodes one after another charges a budget nothing', { timeout: 120000 }, async (t) => {
  const w = await world(t, { requests_per_day: 200 });
  const books = async () => {
    const { spent, presumed } = await w.cluster.admin('GET', 'budgets/calls/status');
    return [Number(spent), Number(presumed)];
  };
  await w.cluster.apply({ kind: 'budget', name: 'calls', spec: { match: { team: 't' }, unit: 'requests', limit: 1000, window: { every: 'once' } } });
  await w.restart('SIGINT'); // Every node has the budget now.
  for (const n of w.cluster.nodes) assert.equal(await w.ask(n), 200);
  for (const n of w.cluster.nodes) await w.cluster.kill(n, 'SIGINT');
  for (const n of w.cluster.nodes) w.cluster.run(n);
  await w.cluster.ready();
  assert.deepEqual(await books(), [3, 0]);
});
