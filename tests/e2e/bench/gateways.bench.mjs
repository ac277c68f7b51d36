// The benchmark behind `script/bench gateways`. Every gateway gets five requests a second under a hard budget.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Cluster } from '../lib/cluster.mjs';

const { values } = parseArgs({ options: { sizes: { type: 'string', default: '5,20' }, seconds: { type: 'string', default: '10' }, churn: { type: 'string', default: '100' } } });
const sizes = values.sizes.split(',').map(Number), seconds = Number(values.seconds), churn = Number(values.churn);
const RATE = 5, REGIONS = ['r1', 'r2', 'r3'], AMPLE = 1e9, REPLACED_AT_ONCE = 4;
// What docs/guides/membership.md says a lost gateway costs at most, in requests: twice its aim, and the last second.
const WORST_LOSS = 2 * (5 * RATE + 0.15 * RATE + 4) + RATE;
const BODY = JSON.stringify({ model: 'sim/echo', max_tokens: 5, messages: [{ role: 'user', content: 'hi' }] });

const c = await Cluster.start({ preset: 'wan', region: (n) => REGIONS[n.name.at(-1) - 1] });
const servers = [...c.nodes], fleet = [];
let joins = 0, departures = 0, teams = 0;

async function addGateway() {
  const n = await c.addGateway(`g${++joins}`, REGIONS[joins % REGIONS.length]);
  await c.ready([n]);
  return n;
}

// Replaces gateways as a rolling deployment does, for as long as more() says so.
function replace(more) {
  const lanes = Math.min(REPLACED_AT_ONCE, fleet.length);
  return Promise.all(Array.from({ length: lanes }, async (_, lane) => {
    for (let place = lane; more(); place = place + lanes < fleet.length ? place + lanes : lane) {
      const old = fleet[place];
      departures++;
      fleet[place] = await addGateway();
      await old.request;
      assert.equal((await c.kill(old, 'SIGTERM')).code, 0, c.log(old.name));
      c.nodes.splice(c.nodes.indexOf(old), 1);
      fs.rmSync(path.join(c.dir, `${old.name}-data`), { recursive: true });
    }
  }));
}

// Creates a budget of @limit requests, and sends requests to every gateway until stop() is called.
async function startLoad(limit) {
  const team = `t${++teams}`;
  await c.apply({ kind: 'team', name: team, spec: {} }, { kind: 'budget', name: team, spec: { match: { team }, unit: 'requests', limit, window: { every: 'once' } } });
  const headers = { authorization: `Bearer ${(await c.key({ team })).secret}` };
  await Promise.all(fleet.map((n) => c.until('the key works', async () => (await fetch(`${c.gatewayUrl(n)}/v1/models`, { method: 'HEAD', headers })).ok)));
  const load = { served: 0, refused: 0, errors: [], status: () => c.admin('GET', `budgets/${team}/status`) };
  let stopped = false;
  async function send(n) {
    const r = await fetch(`${c.gatewayUrl(n)}/v1/chat/completions`, { method: 'POST', body: BODY, headers });
    const text = await r.text();
    if (r.ok) load.served++;
    else if (/budget_(exceeded|reserved)/.test(text)) load.servedAtRefusal = load.refused++ === 0 ? load.served : load.servedAtRefusal;
    else load.errors.push(`${n.name}: ${r.status} ${text}`);
  }
  const senders = fleet.map(async (_, place) => {
    await sleep(1000 / RATE * place / fleet.length);
    while (!stopped) await Promise.all([fleet[place].request = send(fleet[place]), sleep(1000 / RATE)]);
  });
  load.stop = async () => {
    stopped = true;
    await Promise.all(senders);
    assert.deepEqual(load.errors, []);
  };
  return load;
}

async function assertExact(load) {
  const status = await c.until('the ledger has all reports', () => load.status().then((s) => Number(s.spent) >= load.served && s));
  assert.deepEqual([Number(status.spent), Number(status.presumed)], [load.served, 0]);
}

async function readServer(n) {
  const r = await fetch(`http://127.0.0.1:${n.admin}/metrics`, { headers: { authorization: `Bearer ${c.token}` } });
  const text = await r.text(), proc = (file) => fs.readFileSync(`/proc/${n.process.pid}/${file}`, 'utf8');
  const metric = (name) => Number(new RegExp(`^quorate_${name} (\\S+)`, 'm').exec(text)[1]);
  return {
    at: Date.now(),
    ms: Number(proc('schedstat').split(' ')[0]) / 1e6, // Of the main thread, which is the Raft loop.
    raftKB: metric('raft_sent_bytes_total') / 1e3,
    sentKB: metric('peer_sent_bytes_total') / 1e3,
    series: text.split('\n').filter((line) => line.startsWith('quorate_')).length,
    files: fs.readdirSync(`/proc/${n.process.pid}/fd`).length,
    MiB: Math.round(/^RssAnon:\s+(\d+)/m.exec(proc('status'))[1] / 1024),
  };
}

async function measure(title) {
  await sleep(3000);
  const leader = servers.indexOf(await c.leader()), from = await Promise.all(servers.map(readServer));
  await sleep(seconds * 1000);
  const to = await Promise.all(servers.map(readServer));
  const rates = (name) => to.map((t, i) => (t[name] - from[i][name]) / (t.at - from[i].at) * 1000);
  const cpu = rates('ms'), total = (name) => rates(name).reduce((a, b) => a + b).toFixed(1);
  console.log(`${title}: leader CPU ${cpu[leader].toFixed(1)} ms/s, busiest follower ${Math.max(...cpu.filter((_, i) => i !== leader)).toFixed(1)} ms/s; `
    + `Raft messages ${total('raftKB')} kB/s, the leader sends ${rates('sentKB')[leader].toFixed(1)} kB/s, all servers ${total('sentKB')} kB/s; `
    + `the leader has ${to[leader].MiB} MiB, ${to[leader].files} open files and ${to[leader].series} metric series`);
}

async function measureCost(withChurn) {
  const load = await startLoad(AMPLE);
  await measure(`${fleet.length} gateways`);
  if (withChurn) {
    await replace(() => departures < churn);
    await measure(`after ${departures} departures`);
  }
  await load.stop();
  await assertExact(load);
}

async function useUpBudget(withChurn) {
  const limit = fleet.length * RATE * seconds, load = await startLoad(limit), isDry = () => load.refused >= 3 * fleet.length;
  await Promise.all([replace(() => withChurn && !isDry()), c.until('the budget is used up', async () => isDry(), 10 * seconds * 1000)]);
  await load.stop();
  await assertExact(load);
  console.log(`${fleet.length} gateways: ${load.served} of ${limit} requests served, ${load.servedAtRefusal} before the first refusal`);
  assert.ok(load.served <= limit && load.servedAtRefusal >= 0.99 * limit);
}

async function loseGateways() {
  const load = await startLoad(AMPLE);
  await sleep(seconds * 1000);
  await load.stop();
  await Promise.all(fleet.map((n) => c.kill(n)));
  const leases = (status) => status.nodes.filter((lease) => fleet.some((n) => n.name === lease.node)); // Servers hold credit too.
  const status = await c.until('their credit is presumed spent', () => load.status().then((s) => leases(s).every((n) => n.held === n.presumed) && s));
  const lost = leases(status).map((n) => Number(n.presumed)), most = Math.max(...lost);
  console.log(`${fleet.length} gateways killed at ${(load.served / seconds / fleet.length).toFixed(1)} requests a second: ${Math.min(...lost)} to ${most} requests presumed for each, of at most ${WORST_LOSS}`);
  assert.ok(most <= WORST_LOSS && Number(status.spent) + Number(status.presumed) >= load.served);
}

try {
  await c.apply({ kind: 'provider', name: 'sim', spec: { dialect: 'sim' } });
  for (const size of sizes) {
    const withChurn = size === sizes.at(-1) && churn > 0;
    while (fleet.length < size) fleet.push(await addGateway());
    await measureCost(withChurn);
    await useUpBudget(withChurn);
  }
  await loseGateways();
  console.log(`${joins} joins, ${departures} departures`);
} finally {
  await c.stop();
}
