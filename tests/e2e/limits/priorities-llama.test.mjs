// Three nodes in front of a real llama.cpp server with four slots, which a batch team floods.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { awaitKey } from '../lib/cache-misses.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { llamaMissing, startLlama } from '../lib/llama.mjs';

const SLOTS = 4, IDLE_MS = 20_000, REQUEST_S = 3;
const LEAST_TOKENS = 150; // llama.cpp fills a slot only between two steps, so each request leaves it idle for a step or two.
const NOTICE_MS = 500; // The other nodes hear of a waiting request within this time, also on a busy machine.

// Passes requests on to @url, and notes when each began.
async function startTap(t, url) {
  const tap = { seen: [], open: 0, mostOpen: 0 };
  const server = http.createServer(async (req, res) => {
    const body = Buffer.concat(await req.toArray()), entry = { id: JSON.parse(body).messages[0].content, began: performance.now() };
    tap.seen.push(entry);
    tap.mostOpen = Math.max(tap.mostOpen, ++tap.open);
    const r = await fetch(`${url}/chat/completions`, { method: 'POST', body, headers: { 'content-type': 'application/json' } }).catch(() => null);
    const text = await r?.text();
    tap.open--;
    res.writeHead(r?.status ?? 502, { 'content-type': 'application/json' }).end(text);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  return Object.assign(tap, { url: `http://127.0.0.1:${server.address().port}/v1` });
}

test('production is served ahead of a batch flood, which gets three slots while production is idle', { skip: llamaMissing }, async (t) => {
  const llama = await startLlama(['--parallel', String(SLOTS), '--slots']);
  t.after(() => llama.stop());
  const cluster = await Cluster.start();
  t.after(() => cluster.stop());
  const tap = await startTap(t, llama.url);
  await cluster.until('all features are on', () => cluster.apply({ kind: 'team', name: 'production', spec: {} }, { kind: 'team', name: 'batch', spec: {} },
    { kind: 'provider', name: 'gpu', spec: { dialect: 'openai', base_url: tap.url, concurrency: SLOTS, queue: '10m',
      shares: [{ match: { team: 'production' }, guaranteed: '50%', priority: 1 }, { match: { team: 'batch' }, priority: 9 }] } }));
  const keys = {};
  for (const team of ['production', 'batch']) await awaitKey(cluster, keys[team] = (await cluster.key({ team })).secret);

  // On a fast machine, requests are long enough to take a few seconds.
  const [{ timings }] = await Promise.all(Array.from({ length: SLOTS }, () => fetch(new URL('/completion', llama.url),
    { method: 'POST', body: JSON.stringify({ prompt: 'Hello', n_predict: 8, ignore_eos: true }) }).then((r) => r.json())));
  const tokens = Math.min(1000, Math.max(LEAST_TOKENS, timings.predicted_per_second * REQUEST_S));

  let serial = 0, floods = true;
  async function ask(team, node, length) {
    const id = `${team} ${serial++}`, asked = performance.now();
    const r = await fetch(`${cluster.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST',
      headers: { authorization: `Bearer ${keys[team]}`, 'content-type': 'application/json' },
      body: JSON.stringify({ model: `gpu/${llama.model}`, max_tokens: Math.ceil(tokens * length), ignore_eos: true,
        messages: [{ role: 'user', content: id }] }) });
    assert.equal(r.status, 200, await r.text());
    return { asked, ...tap.seen.find((entry) => entry.id === id) };
  }
  Promise.all(cluster.nodes.flatMap((node) => [0, 1, 2].map(async () => {
    while (floods) await ask('batch', node, 0.6 + serial % 5 / 10);
  }))).catch((e) => assert.ok(!floods, e)); // What still waits in the end fails when the cluster stops.

  // The server itself says how many slots are busy. It replies between two steps, so each sample counts for the time that it took.
  async function busyWhileIdle() {
    await cluster.until('three requests run', async () => tap.open === SLOTS - 1);
    const from = performance.now(), begun = tap.seen.length;
    let busy = 0, at = from;
    while (at - from < IDLE_MS || tap.seen.length < begun + SLOTS - 1) {
      await delay(50);
      const slots = await fetch(new URL('/slots', llama.url)).then((r) => r.json()), now = performance.now();
      assert.equal(slots.length, SLOTS);
      if (slots.filter((slot) => slot.is_processing).length >= SLOTS - 1) busy += now - at;
      at = now;
    }
    return busy / (at - from);
  }

  const busy = [await busyWhileIdle()], served = [], [n1, n2, n3] = cluster.nodes;
  for (const [node, other] of [[n1, n1], [n2, n2], [n3, n3], [n2, n3]]) { // The whole guarantee at once, on one node or on two.
    await cluster.until('the batch team has borrowed again', async () => tap.open === SLOTS - 1);
    served.push(...await Promise.all([ask('production', node, 0.4), ask('production', other, 0.4)]));
  }
  busy.push(await busyWhileIdle());
  floods = false;

  const batch = tap.seen.filter(({ id }) => id.startsWith('batch'));
  const ahead = (margin) => served.flatMap(({ asked, began }) => batch.filter((b) => b.began > asked + margin && b.began < began));
  t.diagnostic(`three slots busy: ${busy.map((part) => `${(part * 100).toFixed(1)} %`).join(', ')}; batch requests: ${batch.length}, of which ` +
    `${ahead(0).length} began while production waited; production waited (ms): ${served.map(({ asked, began }) => Math.round(began - asked)).join(' ')}`);
  assert.deepEqual(ahead(NOTICE_MS), []);
  assert.ok(Math.min(...busy) >= 0.9, `three slots were busy for ${busy} of the time`);
  assert.equal(tap.mostOpen, SLOTS);
});
