// The benchmark behind `script/bench users`.
import assert from 'node:assert';
import { randomInt } from 'node:crypto';
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { allFeatures } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { LeanClient } from '../lib/lean-http.mjs';

const option = (value) => ({ type: 'string', default: String(value) });
const { values } = parseArgs({ options: { only: { type: 'string' }, users: option(5000), rate: option(300), seconds: option(20),
  samples: option(50), pause: option(25), memory: option(0), 'idle-bytes': option(0), limit: { type: 'boolean' }, overfill: { type: 'boolean' } } });
const users = Number(values.users), rate = Number(values.rate), total = rate * Number(values.seconds);
const MIB = 2 ** 20, APART_MS = 100, PARALLEL = 96;
const question = (content) => JSON.stringify({ model: 'sim/echo', max_tokens: 200, messages: [{ role: 'user', content }] });
const QUESTION = question('Hi');
const budget = (more) => ({ kind: 'budget', spec: { unit: 'usd', window: { every: 'month' }, ...more } });
// Each row adds its resource to those of the rows before it.
const ROWS = [
  ['a team budget', budget({ limit: 100000 })],
  ['and a budget for each user', budget({ each: 'user', limit: 20 })],
  ['and a daily limit for each user', { kind: 'limit', spec: { each: 'user', requests_per_day: 1000 } }]];
const PARTS = { cpu: measureCpu, first: measureFirst, memory: measureMemory };
assert.ok(values.only === undefined || values.only in PARTS, `--only is one of ${Object.keys(PARTS).join(', ')}`);

// Records grow with requests, not with users. The soak test has them.
const c = await Cluster.start({ preset: 'lan', more: values.only === 'memory' ? 'records: {size: 0}' : '',
  limits: `lame_duck: 0s${values.memory > 0 ? `, memory: ${values.memory}MiB` : ''}` });
const clients = c.nodes.map((n) => new LeanClient(n.gateway));
let sent = 0, refused = 0;

// The kernel counts the CPU time of a process in hundredths of a second.
const cpuUs = () => c.nodes.flatMap((n) => fs.readFileSync(`/proc/${n.process.pid}/stat`, 'utf8').split(' ').slice(13, 15))
  .reduce((sum, ticks) => sum + 10000 * ticks, 0);
const resident = () => c.nodes.map((n) => 1024 * /RssAnon:\s+(\d+)/.exec(fs.readFileSync(`/proc/${n.process.pid}/status`, 'utf8'))[1]);
const send = (turn, secret, user, body = QUESTION) =>
  clients[turn % clients.length].send(secret, 'POST', '/v1/chat/completions', body, `x-quorate-user: user-${user}\r\n`);

function count(response) {
  sent++;
  if (response.status !== 200 && refused++ < 5) console.log(`refused: ${response.status} ${response.text}`);
}

async function ask(turn, secret, user, due = performance.now()) {
  count(await send(turn, secret, user));
  return performance.now() - due;
}

function quantiles(times, digits) {
  const sorted = times.toSorted((x, y) => x - y), at = (q) => sorted[Math.ceil(times.length * q) - 1].toFixed(digits);
  return `p50 ${at(0.5)} ms, p99 ${at(0.99)} ms`;
}

// Returns the secret of a key of the new team.
async function createTeam(team, resources, spec = {}) {
  await c.apply({ kind: 'team', name: team, spec },
    ...resources.map((r, i) => ({ kind: r.kind, name: `${team}-${i}`, spec: { match: { team }, ...r.spec } })));
  const { secret } = await c.key({ team });
  await c.caughtUp();
  return secret;
}

const teamOfRow = (prefix, row) => createTeam(`${prefix}-${row}`, ROWS.slice(0, row + 1).map(([, resource]) => resource));

async function load(secret) {
  const began = performance.now(), all = [];
  while (all.length < total) {
    const due = began + all.length * 1000 / rate;
    while (performance.now() < due) await sleep(due - performance.now());
    all.push(ask(all.length, secret, randomInt(users), due));
  }
  return Promise.all(all);
}

async function measureCpu() {
  let firstUs;
  for (const [row, [label]] of ROWS.entries()) {
    const secret = await teamOfRow('team', row);
    await load(secret);
    const before = cpuUs(), times = await load(secret), us = (cpuUs() - before) / total;
    firstUs ??= us;
    console.log(`${label}: ${us.toFixed(0)} µs a request (${(us / firstUs).toFixed(1)} times), ${quantiles(times, 1)}`);
  }
}

// Users arrive one by one, so each finds the nodes idle. Each stays with one node, and the rows share one pause.
async function measureFirst() {
  const rows = [], samples = [...Array(Number(values.samples)).keys()];
  for (const [row, [label]] of ROWS.entries()) {
    const secret = await teamOfRow('first', row), first = [], second = [];
    for (const turn of clients.keys()) await ask(turn, secret, 'warm-up');
    for (const i of samples) {
      await sleep(APART_MS);
      first.push(await ask(i, secret, i));
      second.push(await ask(i, secret, i));
    }
    rows.push({ label, secret, first, second });
  }
  await sleep(1000 * values.pause);
  for (const { label, secret, first, second } of rows) {
    const returning = [];
    for (const i of samples) returning.push(await sleep(APART_MS).then(() => ask(i, secret, i)));
    console.log(`${label}: first request ${quantiles(first, 2)}; second ${quantiles(second, 2)}; after ${values.pause} s ${quantiles(returning, 2)}`);
  }
}

const metrics = async (n) => (await fetch(`http://127.0.0.1:${n.admin}/metrics`)).text();
const isIdle = async (n) => /^quorate_memory_accounts_bytes (\d+)/m.exec(await metrics(n))[1] < 64 * 1024;

async function printMemory(when) {
  for (const n of c.nodes) {
    const uses = [...(await metrics(n)).matchAll(/^quorate_memory_(?!limit|budget|needed)(\w+)_bytes ([1-9]\d*)/gm)];
    console.log(`${n.name} ${when}, in MiB: ${uses.map(([, name, bytes]) => `${name} ${(bytes / MIB).toFixed(1)}`).join(', ')}`);
  }
}

async function measureMemory() {
  const resources = [budget({ each: 'user', limit: 20 }), ...values.limit ? [{ kind: 'limit', spec: { each: 'user', requests_per_minute: 60 } }] : []];
  const secret = await createTeam('crowd', resources, users > 100000 ? { quotas: { each_values: users } } : {});
  const other = await createTeam('other', resources);
  for (const turn of clients.keys()) await ask(turn, secret, 0);
  const atStart = resident(), began = performance.now();
  let next = 0, peak = 0, full = 0;
  const sampler = setInterval(() => { peak = Math.max(peak, ...resident()); }, 100).unref();
  await Promise.all(Array.from({ length: PARALLEL }, async () => {
    for (let i; (i = next++) < users;) {
      await sleep(Math.max(0, began + i * 1000 / rate - performance.now()));
      const response = await send(i, secret, i);
      if (values.overfill && response.text.includes('no memory for more users')) full++;
      else count(response);
    }
  }));
  clearInterval(sampler);
  const perUser = () => resident().map((bytes, k) => Math.round((bytes - atStart[k]) / (users - full)));
  console.log(`${users - full} users in ${((performance.now() - began) / 1000).toFixed(0)} s, ${full} more did not fit: `
    + `at most ${(peak / MIB).toFixed(0)} MiB on a node, and now ${perUser().join(', ')} bytes for each`);
  await printMemory('after the last user');
  for (const turn of clients.keys()) {
    await ask(turn, secret, 0);
    count(await send(turn, other, turn, question('Some plain words. '.repeat(2e6 / 18))));
  }
  assert.ok(!(values.memory > 0) || peak <= values.memory * MIB, 'a node exceeded its memory budget');
  assert.equal(full > 0, Boolean(values.overfill), 'the memory was not filled');
  if (values['idle-bytes'] > 0) {
    try {
      for (const n of c.nodes) await c.until(`all users have left the view of ${n.name}`, () => sleep(1000).then(() => isIdle(n)), 900000);
      await c.until('idle users are within the limit', async () => Math.max(...perUser()) <= values['idle-bytes'], 90000);
    } finally {
      console.log(`once idle: ${perUser().join(', ')} bytes for each user`);
      await printMemory('once idle');
    }
  }
}

try {
  await allFeatures(c);
  const term = async () => /^quorate_raft_term (\d+)/m.exec(await metrics(c.nodes[0]))[1], firstTerm = await term();
  for (const part of values.only ? [values.only] : ['first', 'cpu']) await PARTS[part]();
  const elections = await term() - firstTerm;
  console.log(`${refused} of ${sent} requests were refused${elections > 0 ? `, and there were ${elections} elections` : ''}`);
  process.exitCode = refused > 0 ? 1 : 0;
} finally {
  for (const client of clients) client.close();
  await c.stop();
}
