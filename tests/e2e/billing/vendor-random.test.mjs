// Seeded random traffic under small hard budgets on three nodes, checked against the simulator's own bill.
//
//   SEEDS=N runs more seeds, and SEED=N is the first one.
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { allFeatures } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { random } from '../lib/query-model.mjs';
import { inParallel, post, underestimated } from '../lib/vendors/client.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';
import { CLIENT_FAULTS, OUTAGE_FAULTS, PROVIDERS, randomRequest } from '../lib/vendors/traffic.mjs';

const FIRST_SEED = Number(process.env.SEED ?? 1), SEEDS = Number(process.env.SEEDS ?? 12);
const REQUESTS = 60;
const LIMITS = [1, 2, 3, 5, 20, 500]; // Routers and searches fit only the large ones.

const referenceOf = (body) => /ref-\w+-\d+/.exec(JSON.stringify(body))?.[0];
const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);

describe('random traffic under small hard budgets', { skip: listsMissing, concurrency: 4 }, () => {
  let cluster, simulator;
  const inFlight = new Map();

  before(async () => {
    [cluster, simulator] = await Promise.all([Cluster.start({ nodes: 3 }), Simulator.start()]);
    await allFeatures(cluster);
    // Each kind of traffic has its own providers, so that one's outage is not another's.
    await cluster.apply(...Object.entries(PROVIDERS).flatMap(([name, args]) => ['', '-up', '-down'].map((suffix) => (
      { kind: 'provider', name: name + suffix, spec: { ...simulator.provider(...args), headers: { 'x-provider': name + suffix } } }))));
    simulator.respond = ({ body, headers }) => {
      const request = inFlight.get(referenceOf(body));
      if (!request) return { text: 'Hello.', timesOut: headers['x-provider'].endsWith('-down') }; // This is a probe.
      if (request.fault === 'leave early') request.leaving.abort();
      return request.script;
    };
  });

  after(() => Promise.all([cluster?.stop(), simulator?.stop()]));

  // Returns the keys that spend a team's budget, each with the amount of its own cap.
  async function createKeys(r, team, limit, clamp, withChildren) {
    await cluster.apply({ kind: 'team', name: team, spec: {} },
      { kind: 'budget', name: team, spec: { match: { team }, unit: 'usd', limit, window: { every: 'once' }, clamp } });
    const { secret } = await cluster.key({ team, can: ['delegate'] });
    await cluster.caughtUp();
    const keys = [{ secret, amount: limit }];
    while (withChildren && keys.length < 4) {
      const amount = limit * r.pick([1, 2, 5]) / 8, parent = r.pick(keys.slice(0, 2));
      const response = await post(cluster.nodes[0].gateway, '/v1/quorate/keys', { authorization: `Bearer ${parent.secret}` }, { amount, clamp: r.below(3) > 0 });
      assert.equal(response.status, 201, response.text);
      keys.push({ secret: JSON.parse(response.text).key, amount, parent });
    }
    return keys;
  }

  async function send(request) {
    inFlight.set(request.reference, Object.assign(request, { leaving: new AbortController() }));
    const headers = { authorization: `Bearer ${request.key.secret}`, 'anthropic-version': '2023-06-01', 'x-quorate-session': request.reference,
      ...(request.fault === 'deadline' && { 'x-quorate-timeout-ms': '200' }) };
    request.response = await post(request.node.gateway, request.path, headers, request.body,
      { signal: request.leaving.signal, leaveAfter: request.fault === 'leave' ? 2 : undefined });
  }

  // Adds what each request was charged and billed. The cost of a call that has outlasted its request is in a row of its own.
  async function settle(team, requests) {
    const rows = async () => Map.groupBy((await cluster.admin('POST', 'query', { from: 'requests', filter: `team=${team}`, limit: 4 * REQUESTS })).items,
      (item) => item.session);
    await cluster.until('every request has a record', async () => {
      const records = await rows();
      return requests.every((request) => records.has(request.reference));
    }, 120000);
    await simulator.idle();
    const entries = Map.groupBy(simulator.log, (entry) => (entry.reference ??= referenceOf(entry.body)));
    for (const request of requests) {
      request.attempts = (entries.get(request.reference) ?? []).filter((entry) => !entry.refusal);
      request.bill = sum(request.attempts.map((entry) => entry.usd));
    }
    await cluster.until('the late costs have followed', async () => {
      const records = await rows();
      return requests.every((request) => {
        const own = records.get(request.reference);
        request.charge = sum(own.map((record) => Number(record.cost_usd ?? 0)));
        return request.bill === 0 || own.length > 1 || !/is logged as/.test(own[0].why);
      });
    }, 120000);
  }

  const show = ({ reference, path, body, fault, charge, bill, attempts }) => `${reference} ${path} ${fault ?? ''}: charged ${charge}, billed ${bill} for ` +
    `${JSON.stringify(attempts.map(({ model, tier, usage }) => ({ model, tier, ...usage })), (_, value) => value || undefined)}\n  ` +
    JSON.stringify(body, (_, value) => (typeof value === 'string' && value.length > 60 ? `${value.slice(0, 30)}... (${value.length})` : value));

  test('a budget counts each time that a request was sent, if its reused connection closes late', async () => {
    const [key] = await createKeys(null, 'late', 1, false, false);
    const requests = [{}, { pauseMs: 2500, drop: true }].map((script, i) => ({
      reference: `ref-0-${i}`, key, node: cluster.nodes[0], script, path: '/v1/chat/completions',
      body: { model: 'openai/gpt-4o', max_tokens: 1000, messages: [{ role: 'user', content: `ref-0-${i}` }] },
    }));
    await inParallel(requests, 1, send);
    await settle('late', requests);
    assert.ok(requests[1].bill > 0 && requests[1].charge > 0, show(requests[1]));
    await cluster.until('the budget covers the bill', async () => (await cluster.admin('GET', 'budgets/late/status')).spent >= requests[0].bill + requests[1].bill);
  });

  async function check(t, seed, { id = seed, traffic } = {}) {
    const clamp = seed % 2 === 1, withChildren = seed % 3 === 0;
    const r = random(Math.imul(seed, 0x9e3779b1)), team = `team${id}`, limit = r.pick(LIMITS);
    const keys = await createKeys(r, team, limit, clamp, withChildren);
    const requests = Array.from({ length: REQUESTS }, (_, i) => ({ ...randomRequest(r, `ref-${id}-${i}`, traffic), key: r.pick(keys), node: r.pick(cluster.nodes) }));
    await inParallel(requests, r.pick([2, 6, 16]), send);
    await settle(team, requests);

    const served = requests.filter((request) => request.attempts.length > 0), charged = sum(requests.map((request) => request.charge));
    t.diagnostic(`seed ${seed}: ${served.length} of ${REQUESTS} served; billed ${sum(served.map((x) => x.bill)).toFixed(3)}, charged ${charged.toFixed(3)} of ${limit} USD`);
    assert.ok(served.length > 0, `nothing was served: ${requests[0].response.text}`);
    const isUnder = (key, cap) => key === cap || (key.parent && isUnder(key.parent, cap));
    for (const cap of keys) {
      const under = served.filter((request) => isUnder(request.key, cap)), bill = sum(under.map((request) => request.bill));
      assert.ok(bill <= cap.amount + 1e-9, `billed ${bill} of ${cap.amount} USD:\n${under.map(show).join('\n')}`);
    }
    const isExact = (request) => !request.mayCancel && request.attempts.every((entry) => entry.reported);
    const wrong = requests.filter((x) => isExact(x) && Math.abs(x.charge - x.bill) > 0.01 * x.bill + 1e-9);
    assert.ok(wrong.length === 0, wrong.map(show).join('\n'));
    const status = await cluster.until(`the ledger shows the ${charged} USD that were charged`, async () => {
      const now = await cluster.admin('GET', `budgets/${team}/status`);
      return Math.abs(now.spent - now.doubt - charged) < 1e-6 && now;
    });
    const estimated = requests.filter((x) => !isExact(x));
    assert.ok(Number(status.doubt) >= sum(estimated.map((x) => 0.99 * x.bill - x.charge)) - 1e-9, `${status.doubt} USD of doubt:\n${estimated.map(show).join('\n')}`);
    assert.equal(Number(status.overrun), 0, `a request cost more than was reserved:\n${await underestimated(cluster)}`);
  }

  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    const title = `seed ${seed}, ${seed % 2 === 1 ? 'with' : 'without'} clamp${seed % 3 === 0 ? ', with child keys' : ''}`;
    test(title, (t) => check(t, seed));
    if (seed % 13 !== 1) continue;
    test(`${title}: clients that lose calls at will cannot exceed a budget`,
      (t) => check(t, seed, { id: `${seed}c`, traffic: { faults: CLIENT_FAULTS, suffix: '-up' } }));
    test(`${title}: a budget holds in an outage that is billed`,
      (t) => check(t, seed, { id: `${seed}o`, traffic: { faults: OUTAGE_FAULTS, suffix: '-down' } }));
  }
});
