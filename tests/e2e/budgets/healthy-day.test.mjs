// On a healthy day, a client gets what it would get directly. The same seeded traffic goes straight to a vendor, and through three
// nodes under budgets of four sizes, with the official SDKs of four APIs. Shortcuts make the budgets and the routes, whose fallback
// is a quicker, weaker model.
//
// SEED=N plays another day.
import assert from 'node:assert/strict';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { allFeatures } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { APIS, askWithSdk } from '../lib/four-sdks.mjs';
import { promptFor, startWritingVendor } from '../lib/writing-vendor.mjs';

const BUDGETS = [5, 20, 100, 2000];
const HARD_MS = 6000; // Several times what makes a call late at a model that usually answers at once.
const STAGGER_MS = 1500; // The vendor shares this process with the clients. All crowds at once would make it hang.
const LONG_KINDS = [(tokens) => ({ writes: tokens }), (tokens) => ({ thinks: tokens - 300, writes: 300 }),
  (tokens) => ({ writes: tokens, calls: [{ name: 'write', input: { text: 'A long file.' } }] })];

// Returns the day's rounds. The jobs of a round start together. A small budget gets fewer long responses, which it can pay for.
function dayOf(seed, isSmall) {
  let state = seed, id = 0;
  const random = (low, high) => low + Math.floor((state = (state * 48271) % 2147483647) / 2147483647 * (high - low + 1));
  const job = (kind, plan, options) => ({ kind, plan: { id: ++id, ...plan }, options: { stream: random(0, 1) === 1, ...options } });
  const times = (n, make) => Array.from({ length: n }, (_, i) => make(i));
  const short = () => job('short', { writes: random(20, 300), waitMs: random(20, 200) });
  const long = (i, stream, tokens = random(8000, 30000)) => job('long', { ...LONG_KINDS[i % 3](tokens), pace: 50000 }, { stream });
  const hard = (i) => job('hard', { thinks: 400, writes: 100, waitMs: HARD_MS }, { stream: i % 2 === 0, effort: i < 2 ? 'high' : undefined });
  const first = random(0, 5);
  return [
    ...times(4, () => times(3, short)),
    times(30, short), // A crowd.
    times(4, hard),
    times(3, () => job('stopped', { writes: 1500, pace: 1500 }, { stream: true, stops: true })),
    times(isSmall ? 3 : 8, (i) => long(i, i % 2 === 0, 8000)), // A burst.
    ...times(isSmall ? 1 : 6, (i) => [long(first + i, (first + i) % 2 === 0)]),
    [job('broken', { writes: 2000, pace: 10000, breaks: true }, { stream: true })],
    ...times(isSmall ? 0 : 2, (i) => [long(first + i, true)]),
    ...times(isSmall ? 0 : 2, (i) => [job('very long', { ...LONG_KINDS[first % 3](random(35000, 45000)), pace: 100000 }, { stream: i === 0 })]),
  ];
}

// Resolves to each job with what its client got.
async function play(api, day, where) {
  const results = [];
  for (const round of day) {
    results.push(...await Promise.all(round.map(async (job) => {
      const { url, key, model } = where(job.plan.id), headers = { 'x-quorate-session': `job-${job.plan.id}` };
      return { ...job, got: await askWithSdk(api, { url, key, model, headers, prompt: promptFor(job.plan), ...job.options }) };
    })));
    await sleep(100);
  }
  return results;
}

const seen = ({ finish, text, calls }) => ({ finish, text, calls });

test('a client gets what it would get directly, and every difference is recorded', { timeout: 600000 }, async (t) => {
  const vendor = await startWritingVendor(t), cluster = await Cluster.start({ nodes: 3 }), seed = Number(process.env.SEED ?? 1);
  t.after(() => cluster.stop());
  await allFeatures(cluster);
  vendor.plan = (text, { account }, plan) => (account === 'quick' ? { id: plan.id } : plan);
  await cluster.apply(...vendor.resources('quick', 'chat', 'weak'));

  const teams = [];
  for (const [i, api] of APIS.entries()) {
    const days = [false, true].map((isSmall) => dayOf(seed * 7919 + i * 104729, isSmall));
    const direct = days.map((day) => play(api, day, () => ({ url: vendor.url('direct'), key: 'direct', model: 'm' })));
    for (const limit of BUDGETS) {
      const name = `${api}-${limit}`, size = Number(limit < 20);
      await cluster.apply(...vendor.resources(name, api));
      for (const command of [`team create ${name} --budget ${limit}usd/day`, `route create ${name} --target ${name}/m --fallback quick/weak`]) {
        const { code, err } = await cluster.ctl(...command.split(' '));
        assert.equal(code, 0, err);
      }
      teams.push({ api, limit, name, day: days[size], direct: direct[size], key: (await cluster.key({ team: name })).secret });
    }
  }
  await cluster.caughtUp();
  await Promise.all(teams.map(async (team, i) => {
    await sleep(i * STAGGER_MS);
    team.results = await play(team.api, team.day, (id) => ({ url: cluster.gatewayUrl(cluster.nodes[id % 3]), key: team.key, model: team.name }));
  }));
  await cluster.until('the vendor is idle', async () => vendor.open === 0);

  const faults = [], sums = new Map(BUDGETS.map((limit) => [limit, { jobs: 0, differ: 0, repeated: 0, delayed: 0, long: 0, whole: 0 }]));
  for (const { name, limit, results, direct } of teams) {
    const sum = sums.get(limit), wanted = await direct;
    const records = await cluster.until('every request is recorded', async () => {
      const { items } = await cluster.admin('POST', 'query', { from: 'requests', filter: `team=${name} not name=*`, limit: 1000 });
      return items.length >= results.length && items;
    });
    for (const [i, { kind, plan, got }] of results.entries()) {
      const record = records.find(({ session }) => session === `job-${plan.id}`), differs = !isDeepStrictEqual(seen(got), seen(wanted[i].got));
      const calls = vendor.log.filter((entry) => entry.account === name && entry.id === plan.id);
      const fault = (what) => faults.push(`${name}, ${kind} job ${plan.id}: ${what}. ${got.error ?? got.finish}; ${record.why}`);
      assert.equal(wanted[i].got.finish, ['stopped', 'broken'].includes(kind) ? 'error' : 'stop', JSON.stringify(wanted[i]));
      if (record.moved || (got.model ?? 'm') !== 'm') fault('another model has answered');
      if (differs !== Boolean(record.cut_off)) fault(differs ? 'it differs, and is not recorded as cut off' : 'it is wrongly recorded as cut off');
      if (calls.length > 1 !== Boolean(record.repeated)) fault(`its record is wrong about its ${calls.length} calls`);
      if (!kind.includes('long') && (differs || calls.length !== 1)) fault('it was not served by one call');
      for (const [count, counts] of Object.entries({ jobs: true, differ: differs, repeated: record.repeated, delayed: record.delayed,
        long: kind === 'long', whole: kind === 'long' && !differs && calls.length === 1 })) sum[count] += Number(Boolean(counts));
    }
    await cluster.until(`the ledger has the bill of ${name}`, async () =>
      (await cluster.admin('GET', `budgets/${name}-day/status`)).spent >= vendor.bill(name) - 0.03);
    assert.ok(vendor.bill(name) <= limit, `${name} was billed ${vendor.bill(name)}`);
  }
  for (const [limit, sum] of sums) t.diagnostic(`${limit} USD: ${JSON.stringify(sum)}`);
  assert.deepEqual(faults, []);
  assert.deepEqual(vendor.log.filter((entry) => entry.account === 'quick' && entry.id), []);
  assert.deepEqual((await cluster.admin('GET', 'incidents?all=true')).items, []);
  for (const [limit, { long, whole }] of sums) assert.ok(limit < 20 || whole >= 0.97 * long, `${whole} of ${long} are whole under ${limit} USD`);
});
