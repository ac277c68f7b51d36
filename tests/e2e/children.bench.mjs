// The benchmark behind `script/bench children`. Each key is created on one node, used on the next and revoked on the third.
import assert from 'node:assert';
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { allFeatures, ask, closeConnections, keys } from './lib/children.mjs';
import { Cluster } from './lib/cluster.mjs';

const { values } = parseArgs({ options: { rate: { type: 'string', default: '500' }, seconds: { type: 'string', default: '20' }, keys: { type: 'string', default: '1000000' } } });
const rate = Number(values.rate), seconds = Number(values.seconds), total = Number(values.keys);
const PARALLEL = 128, REST_MS = 25000;
// Request records have their own retention, and would hide what the keys leave behind.
const c = await Cluster.start({ preset: 'lan', more: 'records: {size: 0}' });
let lives = 0, failures = 0;

// Returns the milliseconds from the request to create the key until the response to its first request.
async function live(parent) {
  const i = lives++, [a, b, d] = [0, 1, 2].map((k) => c.nodes[(i + k) % 3]), began = performance.now();
  const made = await keys(a, parent, 'POST', '', { amount: '0.1' });
  const first = made.status === 201 ? await ask(b, made.body.key, 'sim/echo') : made;
  const ms = performance.now() - began;
  const last = first.status === 200 ? await keys(d, parent, 'DELETE', `/${made.body.id}`) : first;
  if (last.status !== 200 && failures++ < 5) console.log(`failed: ${JSON.stringify(last.body)}`);
  return ms;
}

// The CPU time of all nodes so far. The kernel counts it in hundredths of a second.
const cpuMs = () => c.nodes.flatMap((n) => fs.readFileSync(`/proc/${n.process.pid}/stat`, 'utf8').split(' ').slice(13, 15)).reduce((sum, t) => sum + 10 * t, 0);
const cost = (sinceMs, count) => `${((cpuMs() - sinceMs) / count).toFixed(2)} ms of the nodes' CPU for each`;

async function atRate(parent) {
  const began = performance.now(), cpu = cpuMs(), all = [];
  while (all.length < rate * seconds) {
    while (all.length < Math.min(rate * seconds, (performance.now() - began) * rate / 1000)) all.push(live(parent));
    await sleep(1);
  }
  const times = (await Promise.all(all)).sort((x, y) => x - y), at = (q) => times[Math.ceil(times.length * q) - 1].toFixed(1);
  console.log(`${times.length} keys at ${rate}/s: from creation to the first response p50 ${at(0.5)} ms, p99 ${at(0.99)} ms, max ${at(1)} ms; ${cost(cpu, times.length)}`);
}

async function flatOut(parent, count) {
  const began = performance.now(), cpu = cpuMs(), until = lives + count;
  await Promise.all(Array.from({ length: PARALLEL }, async () => { while (lives < until) await live(parent); }));
  console.log(`${count} keys created, used and revoked at ${Math.round(count / (performance.now() - began) * 1000)}/s; ${cost(cpu, count)}`);
}

async function measure(when) {
  await sleep(REST_MS); // Ended keys stay for ten seconds, and nodes forget their accounts after that.
  const backup = await fetch(`http://127.0.0.1:${c.nodes[0].admin}/admin/v1/snapshot`, { headers: { authorization: `Bearer ${c.token}` } });
  const bytes = (await backup.arrayBuffer()).byteLength;
  const resident = c.nodes.map((n) => Math.round(/RssAnon:\s*(\d+)/.exec(fs.readFileSync(`/proc/${n.process.pid}/status`, 'utf8'))[1] / 1024));
  console.log(`${when}, after ${lives} keys: snapshot ${bytes} bytes, memory of each node ${resident.join(', ')} MiB`);
}

try {
  await allFeatures(c);
  await c.apply({ kind: 'team', name: 'a', spec: {} },
    { kind: 'budget', name: 'a', spec: { match: { team: 'a' }, unit: 'usd', limit: 100000, window: { every: 'once' } } });
  const { secret } = await c.key({ team: 'a', can: ['delegate'] });
  const run = (await keys(c.nodes[0], secret, 'POST', '', { amount: 10000 })).body;
  assert.ok(run.key, JSON.stringify(run));
  await measure('idle');
  await atRate(run.key);
  if (total > 0) {
    await flatOut(run.key, Math.ceil(total / 10)); // The storage's buffers and caches fill up to their fixed sizes.
    await measure('warm');
    await flatOut(run.key, total);
    await measure('end');
  }
  assert.equal(failures, 0);
} finally {
  closeConnections();
  await c.stop();
}
