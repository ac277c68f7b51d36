// The benchmark behind `script/bench children`. Each key is created on one node, used on the next and revoked on the third.
import assert from 'node:assert';
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { allFeatures } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { LeanClient } from '../lib/lean-http.mjs';

const defaults = { rate: 500, seconds: 20, live: 0, keys: 1000000 };
const { values } = parseArgs({ options: Object.fromEntries(Object.entries(defaults).map(([k, v]) => [k, { type: 'string', default: String(v) }])) });
const [rate, seconds, kept, total] = Object.keys(defaults).map((k) => Number(values[k]));
const PARALLEL = 256, REST_MS = 45000, P99_MS_MAX = 50, GROWTH_MAX = 1.1;
const KEYS = '/v1/quorate/keys', QUESTION = JSON.stringify({ model: 'sim/echo', max_tokens: 10, messages: [{ role: 'user', content: 'Hi' }] });
// Request records have their own retention, and would hide what the keys leave behind.
const c = await Cluster.start({ preset: 'lan', more: 'records: {size: 0}' });
const clients = c.nodes.map((n) => new LeanClient(n.gateway));
const misses = [];
let lives = 0, failures = 0;

function fail({ status, text }) {
  if (failures++ < 5) console.log(`failed: ${status} ${text}`);
}

// A key whose creation or revocation has timed out would stay active, so these are repeated. The timeout still fails the run.
async function manage(client, ...request) {
  for (;;) {
    const r = await client.send(...request);
    if (r.status !== 503) return r;
    fail(r);
    await sleep(1000);
  }
}

// Returns the time at which the key's first request was answered.
async function live(parent, ends = true) {
  const i = lives++, made = await manage(clients[i % 3], parent, 'POST', KEYS, `{"amount":"0.1","request_id":"${i}"}`);
  const child = [200, 201].includes(made.status) ? JSON.parse(made.text) : null;
  const first = child ? await clients[(i + 1) % 3].send(child.key, 'POST', '/v1/chat/completions', QUESTION) : made;
  const answered = performance.now();
  const last = child && ends ? await manage(clients[(i + 2) % 3], parent, 'DELETE', `${KEYS}/${child.id}`) : first;
  const failed = [first, last].find((r) => r.status !== 200);
  if (failed) fail(failed);
  return answered;
}

const proc = (n, file) => fs.readFileSync(`/proc/${n.process.pid}/${file}`, 'utf8');

// The CPU time so far, in milliseconds. The kernel counts that of the nodes in hundredths of a second.
function cpu() {
  const { user, system } = process.cpuUsage();
  return { nodes: c.nodes.flatMap((n) => proc(n, 'stat').split(' ').slice(13, 15)).reduce((sum, t) => sum + 10 * t, 0), client: (user + system) / 1000 };
}

function cost(since, count) {
  const now = cpu(), each = (who) => ((now[who] - since[who]) / count).toFixed(2);
  return `CPU time for each ${each('nodes')} ms in the nodes, ${each('client')} ms in the client`;
}

// Keys are due on a fixed schedule and are timed from then, so that a stall cannot hide by delaying the client.
async function atRate(parent) {
  const began = performance.now(), since = cpu(), all = [];
  while (all.length < rate * seconds) {
    const due = began + all.length * 1000 / rate;
    while (performance.now() < due) await sleep(due - performance.now());
    all.push(live(parent).then((answered) => answered - due));
  }
  const times = (await Promise.all(all)).sort((x, y) => x - y), at = (q) => times[Math.ceil(times.length * q) - 1].toFixed(1);
  console.log(`${times.length} keys at ${rate}/s: from creation to the first response p50 ${at(0.5)} ms, p99 ${at(0.99)} ms, max ${at(1)} ms; ${cost(since, times.length)}`);
  if (at(0.99) > P99_MS_MAX) misses.push(`p99 is above ${P99_MS_MAX} ms`);
}

async function flatOut(parent, count, ends = true) {
  const began = performance.now(), since = cpu(), until = lives + count;
  await Promise.all(Array.from({ length: PARALLEL }, async () => { while (lives < until) await live(parent, ends); }));
  console.log(`${count} keys created, used and ${ends ? 'revoked' : 'kept'} at ${Math.round(count / (performance.now() - began) * 1000)}/s; ${cost(since, count)}`);
}

async function measure(when) {
  for (const client of clients) client.close();
  await sleep(REST_MS); // Ended keys stay for ten seconds, and a node releases memory once it has been quiet.
  const memory = c.nodes.map((n) => /RssAnon:\s*(\d+)/.exec(proc(n, 'status'))[1] / 1024);
  const backup = await fetch(`http://127.0.0.1:${c.nodes[0].admin}/admin/v1/snapshot`, { headers: { authorization: `Bearer ${c.token}` } });
  const snapshot = (await backup.arrayBuffer()).byteLength;
  console.log(`${when}, after ${lives} keys: snapshot ${snapshot} bytes, memory of each node ${memory.map((m) => m.toFixed(1)).join(', ')} MiB`);
  return { snapshot, memory };
}

// Returns whether nothing has grown by more than is allowed.
function compare(what, before, after) {
  const growth = [after.snapshot / before.snapshot, ...after.memory.map((m, i) => m / before.memory[i])];
  const [snapshot, ...memory] = growth.map((g) => `${(100 * g - 100).toFixed(1)} %`);
  console.log(`growth since ${what}: snapshot ${snapshot}, memory ${memory.join(', ')}`);
  return growth.every((g) => g <= GROWTH_MAX);
}

try {
  await allFeatures(c);
  await c.apply({ kind: 'team', name: 'a', spec: { quotas: { child_keys: kept + 10000 } } },
    { kind: 'budget', name: 'a', spec: { match: { team: 'a' }, unit: 'usd', limit: 100000, window: { every: 'once' } } });
  const { secret } = await c.key({ team: 'a', can: ['delegate'] });
  const made = await clients[0].send(secret, 'POST', KEYS, '{"amount":10000}'), run = JSON.parse(made.text).key;
  assert.ok(run, made.text);
  if (kept > 0) await flatOut(run, kept, false);
  const cold = total > 0 || kept > 0 ? await measure('cold') : null;
  if (seconds > 0) await atRate(run);
  if (total > 0) {
    await flatOut(run, Math.ceil(total / 10)); // Buffers of a fixed size fill up.
    const warm = await measure('warm');
    await flatOut(run, total);
    const end = await measure('end');
    compare('cold', cold, end);
    if (!compare('warm', warm, end)) misses.push('memory or the snapshot has grown by more than 10 %');
  }
  assert.equal(failures, 0);
  assert.deepEqual(misses, []);
} finally {
  for (const client of clients) client.close();
  await c.stop();
}
