// The benchmark behind `script/bench ceiling`.
import assert from 'node:assert';
import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { allFeatures } from '../lib/children.mjs';
import { binary, Cluster } from '../lib/cluster.mjs';
import { LeanClient } from '../lib/lean-http.mjs';

const option = (value) => ({ type: 'string', default: String(value) });
const { values } = parseArgs({ options: { gateways: option('3,10,30'), only: option('team,sticky,spread,new'), rate: option(300),
  seconds: option(6), users: option(300), against: { type: 'string' }, profile: { type: 'string' } } });
const rate = Number(values.rate), users = Number(values.users), total = rate * Number(values.seconds);
const fromCaller = (file) => path.resolve(process.env.CALLER_DIR ?? '.', file);
const BODY = JSON.stringify({ model: 'sim/echo', max_tokens: 200, messages: [{ role: 'user', content: 'Hi' }] });
const REPORT_MS = 1200; // Nodes report their spending every second, which is a part of a request's cost.
const APART_MS = 50, ANY_NODE = 2 ** 30;

// Each row chooses the user and the node of request number @i.
const ROWS = {
  team: { pick: (i) => [randomInt(users), i] },
  sticky: { each: 'user', pick: () => Array(2).fill(randomInt(users)) },
  spread: { each: 'user', pick: () => [randomInt(users), randomInt(ANY_NODE)] },
  new: { each: 'user', pick: (i) => [users + i, i] },
};
const rows = values.only.split(',');
assert.ok(rows.every((row) => row in ROWS), `--only takes ${Object.keys(ROWS).join(', ')}`);

// The first thread of a process is its Raft thread.
const threadUs = (pid, thread = pid) => fs.readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').split(' ')[0] / 1000;
const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);
const processUs = (pid) => sum(fs.readdirSync(`/proc/${pid}/task`).map((thread) => threadUs(pid, thread)));

// One program's cluster.
class Subject {
  gateways = [];
  clients = [];
  refusals = [];

  constructor(label, cluster) {
    this.label = label;
    this.c = cluster;
    this.servers = [...cluster.nodes];
  }

  async addGateways(size) {
    while (this.gateways.length < size) {
      this.gateways.push(await this.c.addGateway(`g${this.gateways.length + 1}`));
      await this.c.ready(this.gateways.slice(-1));
    }
    this.clients = (size > 0 ? this.gateways : this.servers).map((n) => new LeanClient(n.gateway));
  }

  async createTeam(team, each) {
    await this.c.apply({ kind: 'team', name: team, spec: {} },
      { kind: 'budget', name: team, spec: { match: { team }, each, unit: 'usd', limit: each ? 20 : 100000, window: { every: 'month' } } });
    this.secret = (await this.c.key({ team })).secret;
    for (const client of this.clients) {
      await this.c.until('the key works', async () => (await client.send(this.secret, 'GET', '/v1/models')).status === 200);
    }
  }

  async send(user, node) {
    const { status, text } = await this.clients[node % this.clients.length]
      .send(this.secret, 'POST', '/v1/chat/completions', BODY, `x-quorate-user: user-${user}\r\n`);
    if (status !== 200) this.refusals.push(`${status} ${text}`);
  }

  // Returns counters that only rise. Reading the metrics is no part of the CPU time between a start and an end.
  async counters(leader, isStart) {
    const pids = (nodes) => nodes.map((n) => n.process.pid), mean = (nodes) => sum(pids(nodes).map((pid) => threadUs(pid))) / (nodes.length || 1);
    const cpu = () => ({ leader: mean([leader]), follower: mean(this.servers.filter((n) => n !== leader)), gateway: mean(this.gateways),
      all: sum(pids(this.c.nodes).map(processUs)) });
    const atEnd = cpu();
    const texts = await Promise.all(this.servers.map(async (n) => (await fetch(`http://127.0.0.1:${n.admin}/metrics`)).text()));
    const metric = (name) => texts.map((text) => Number(new RegExp(`^quorate_${name} (\\S+)`, 'm').exec(text)[1]));
    const sent = metric('peer_sent_bytes_total'), at = this.servers.indexOf(leader);
    return { ...isStart ? cpu() : atEnd, entries: metric('raft_applied_index')[at],
      syncs: metric('thread_latency_seconds_count{thread="storage"}')[at], leaderBytes: sent[at], followerBytes: (sum(sent) - sent[at]) / 2 };
  }
}

// Requests arrive independently of each other. All subjects get the same ones, a moment apart, so they share the machine's noise.
async function load(subjects, count, pick) {
  const plan = Array.from({ length: count }, (_, i) => ({ request: pick(i), gapMs: -Math.log(1 - Math.random()) * 1000 / rate }));
  await Promise.all(subjects.map(async (subject, place) => {
    const all = [];
    let due = performance.now() + place * APART_MS;
    for (const { request, gapMs } of plan) {
      due += gapMs;
      while (performance.now() < due) await sleep(due - performance.now());
      all.push(subject.send(...request));
    }
    await Promise.all(all);
  }));
  await sleep(REPORT_MS);
}

// Returns a function that ends the recording.
function profile(leader, row) {
  const perf = spawn('perf', ['record', '-q', '-g', '-F', '4000', '-t', leader.process.pid, '-o', `${fromCaller(values.profile)}.${row}`], { stdio: 'inherit' });
  const ended = once(perf, 'exit');
  return () => perf.kill('SIGINT') && ended;
}

const COLUMNS = [['leader', 'Leader (µs)'], ['follower', 'Follower (µs)'], ['gateway', 'Gateway node (µs)'], ['all', 'All threads (µs)'],
  ['entries', 'Log entries', 2], ['syncs', "Leader's disk syncs", 2], ['leaderBytes', 'Leader sends (B)'], ['followerBytes', 'Follower sends (B)']];
const printRow = (cells) => console.log(`| ${cells.join(' | ')} |`);

async function measure(subjects, size, row) {
  const { each, pick } = ROWS[row];
  for (const s of subjects) await s.createTeam(row, each);
  await load(subjects, users, (i) => [i, i]);
  const leaders = await Promise.all(subjects.map((s) => s.c.leader()));
  const read = (isStart) => Promise.all(subjects.map((s, i) => s.counters(leaders[i], isStart)));
  const stopProfile = values.profile && profile(leaders[0], row), from = await read(true);
  await load(subjects, total, pick);
  const to = await read(false);
  await stopProfile?.();
  for (const [i, s] of subjects.entries()) {
    assert.deepEqual(s.refusals.slice(0, 5), []);
    assert.equal(await s.c.leader(), leaders[i], 'the leader has changed');
    printRow([size, row + s.label, ...COLUMNS.map(([name, , digits]) => ((to[i][name] - from[i][name]) / total).toFixed(digits))]);
  }
}

// Each size has new clusters, because nodes report on a user's lease for a minute after its last use.
async function measureSize(size) {
  const subjects = [];
  try {
    for (const [label, program] of [['', binary], ...values.against ? [[', other', fromCaller(values.against)]] : []]) {
      subjects.push(new Subject(label, await Cluster.start({ preset: 'wan', program })));
      await allFeatures(subjects.at(-1).c);
      await subjects.at(-1).addGateways(size);
    }
    for (const row of rows) await measure(subjects, size, row);
  } finally {
    for (const s of subjects) {
      for (const client of s.clients) client.close();
      await s.c.stop();
    }
  }
}

console.log(`For each of ${rate} requests a second. The first three times are those of one node's Raft thread.\n`);
printRow(['Gateway nodes', 'Requests', ...COLUMNS.map(([, title]) => title)]);
printRow(Array(2 + COLUMNS.length).fill('---'));
for (const size of values.gateways.split(',')) await measureSize(Number(size));
