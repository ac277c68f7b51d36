// Drives one node with mutated requests and responses through every pair of APIs, with a budget, guardrails, the cache and content
// logging on. It fails on a crash, a hang, status 500, JSON that the node has spoiled, and a reservation or slot that is left open.
//
//   QUORATE_MUTATOR_SEED=N        other inputs
//   QUORATE_MUTATOR_INPUTS=A-B    only the inputs with these numbers
//   QUORATE_MUTATOR_SECONDS=N     goes on until that time is up
//   QUORATE_TEST_DATA=DIRECTORY   its recordings are seeds too
import assert from 'node:assert';
import http from 'node:http';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { budget, configuration, makeInput, PAIRS, TEAMS } from '../lib/mutator/inputs.mjs';
import { mutatingProvider } from '../lib/mutator/provider.mjs';
import { eventsOf, JSON_TYPE } from '../lib/mutator/wire.mjs';
import { teamsWithKeys } from '../lib/records.mjs';
import { flawsOf } from '../lib/strict-json.mjs';

const { QUORATE_MUTATOR_SEED: SEED = '1', QUORATE_MUTATOR_INPUTS: INPUTS, QUORATE_MUTATOR_SECONDS: SECONDS, QUORATE_TEST_DATA: DATA } = process.env;
const [FIRST, LAST = FIRST] = (INPUTS ?? (SECONDS ? '1-Infinity' : '1-2400')).split('-').map(Number);
const ROUND = 100; // The node's counters and records are checked after this many inputs.
const HANG_MS = 60000;

const agent = new http.Agent({ keepAlive: true });
const excerpt = (bytes) => JSON.stringify(bytes.subarray(0, 1500).toString()) + (bytes.length > 1500 ? ` (${bytes.length} bytes)` : '');

// Resolves to {status, headers, type, body, isCut}. With `leave`, the client disconnects at the response's first bytes.
const exchange = (port, secret, { path, headers, body, leave }) => new Promise((ok, fail) => {
  const options = { host: '127.0.0.1', port, path, agent, method: body ? 'POST' : 'GET', headers: { authorization: `Bearer ${secret}`, ...headers } };
  const timer = setTimeout(() => { fail(new Error(`hang: no complete response to ${path}`)); request.destroy(); }, HANG_MS);
  const request = http.request(options, (r) => {
    const parts = [];
    r.on('data', (part) => (leave ? request.destroy() : parts.push(part))).on('error', () => {}).on('close', () =>
      ok({ status: r.statusCode, headers: r.headers, type: r.headers['content-type'] ?? '', body: Buffer.concat(parts), isCut: leave || !r.complete }));
  });
  request.on('error', (e) => request.res || fail(new Error(`no response to ${path}: ${e.message}`))).on('close', () => clearTimeout(timer)).end(body);
});

const flawsIn = ({ type, body }) => eventsOf(type, body).flatMap(({ bytes }) => flawsOf(bytes));

// The node may pass on a flaw that it was given, but may not make one. What it translates must be JSON in any case.
function newFlaws(message, sources, isTranslated) {
  const flaws = flawsIn(message), given = flaws.length > 0 ? sources.flatMap(flawsIn) : [];
  // A tool's arguments may have been JSON inside a string.
  const isInArguments = (flaw) => flaw.startsWith('duplicate ') && sources.some(({ body }) => body.includes(`\\"${flaw.slice('duplicate '.length)}\\"`));
  return flaws.filter((flaw) => (flaw === 'syntax' && isTranslated) || !(given.includes(flaw) || given.includes('syntax') || isInArguments(flaw)));
}

class Run {
  faults = new Map();
  counts = { requests: 0, calls: 0, hits: 0, records: 0, budgets: 0 };
  statuses = {};
  servedPairs = new Set();
  cachedFlaws = new Set(); // A cache hit may have what a provider sent for an earlier input.

  async start(t) {
    this.provider = await mutatingProvider(t);
    this.cluster = await Cluster.start({ nodes: 1 });
    await this.cluster.endWatch(); // Responses repeat mutated values, which no schema allows.
    t.after(() => { agent.destroy(); return this.cluster.stop(); });
    [this.node] = this.cluster.nodes;
    this.keys = await teamsWithKeys(this.cluster, Object.fromEntries(TEAMS.map((name) => [name, {}])));
    await this.cluster.apply(...configuration(this.provider.url), budget('budget-0'));
    this.idle = await this.metrics();
  }

  // Only the first fault of each kind is kept.
  report(kind, first, last, ...details) {
    const data = DATA ? `QUORATE_TEST_DATA=${DATA} ` : '';
    const replay = `${data}QUORATE_MUTATOR_SEED=${SEED} QUORATE_MUTATOR_INPUTS=${first}-${last} tests/e2e/run mutator.test.mjs`;
    if (!this.faults.has(kind)) this.faults.set(kind, [kind, `  replay: ${replay}`, ...details.map((line) => `  ${line}`)].join('\n'));
  }

  async metrics() {
    const { body } = await exchange(this.node.admin, this.cluster.token, { path: '/metrics' });
    return Object.fromEntries([...body.toString().matchAll(/^quorate_(\w+) (\S+)$/gm)].map(([, name, value]) => [name, Number(value)]));
  }

  // Repeats the request while the node has no room for it, which it must have again soon.
  async admitted(team, request) {
    let response;
    const attempt = async () => {
      response = await exchange(this.node.gateway, this.keys[team], request);
      return response.status < 400 || !/concurrency_exceeded/.test(response.headers['x-quorate-error'] ?? response.body);
    };
    if (!await attempt()) await this.cluster.until('the slot is released', attempt);
    return response;
  }

  // A provider that reports absurd usage exhausts any budget.
  async renewBudget() {
    await this.cluster.apply(budget(`budget-${++this.counts.budgets}`));
    await this.cluster.admin('DELETE', `budgets/budget-${this.counts.budgets - 1}`);
  }

  // `sources` has what the node has been given for this input so far.
  async send(number, input, request, sources) {
    const known = this.provider.calls.length, response = await this.admitted(input.team, request), calls = this.provider.calls.slice(known);
    sources.push(...request.body ? [{ type: JSON_TYPE, body: request.body }] : [], ...calls.map((call) => call.response));
    const report = (kind) => this.report(kind, number, number, `team ${input.team}: ${request.path} ${excerpt(request.body ?? Buffer.alloc(0))}`,
      ...calls.flatMap((c) => [`to the provider: ${c.url} ${excerpt(c.request)}`, `from the provider: ${c.response.status} ${excerpt(c.response.body)}`]),
      `response: ${response.status} ${excerpt(response.body)}`);
    const served = this.provider.calls.at(-1)?.response.api, api = input.pair?.name ?? input.path;
    const isTranslated = input.pair && !['invoke', 'vertex'].includes(input.pair.client) && served !== input.pair.client;

    if (response.status === 500) report(`status 500 (${api})`);
    const isWhole = !response.isCut || !response.type.includes('json');
    const isHit = response.headers['x-quorate-cache'] === 'hit';
    for (const flaw of isWhole ? newFlaws(response, sources, isTranslated) : []) {
      if (!isHit || !this.cachedFlaws.has(flaw)) report(`${flaw} in a response (${api})`);
    }
    if (response.status === 200 && !isHit) for (const flaw of calls.flatMap((call) => flawsIn(call.response))) this.cachedFlaws.add(flaw);
    for (const { request: body } of calls.filter((call) => call.request.length > 0)) {
      for (const flaw of newFlaws({ type: JSON_TYPE, body }, sources, input.pair)) report(`${flaw} in a provider's request (${api})`);
    }

    this.counts.requests++;
    this.counts.calls += calls.length;
    this.counts.hits += isHit;
    this.statuses[response.status] = (this.statuses[response.status] ?? 0) + 1;
    if (response.status === 200 && calls.length === 1 && input.pair) this.servedPairs.add(input.pair);
    if (response.status >= 400 && /budget_(exceeded|reserved)/.test(response.headers['x-quorate-error'] ?? response.body)) await this.renewBudget();
    return response;
  }

  async try(number) {
    const input = makeInput(Number(SEED), number), sources = [];
    Object.assign(this.provider, { input: { numbers: [Number(SEED), number], mutations: input.responseMutations }, calls: [] });
    const headers = { ...input.headers, 'x-quorate-cache': 'refresh' }; // An earlier input may have had the same request.
    const response = await this.send(number, input, { ...input, headers, leave: input.after === 'leave' }, sources);
    if (response.isCut) await this.checkIdle();
    if (input.after === 'repeat') await this.send(number, input, input, sources);

    // The gateway stores a response that it has translated, and reads it back for the next turn.
    const previous = { responses: 'previous_response_id', interactions: 'previous_interaction_id' }[input.pair?.client];
    const id = previous && input.after === 'continue' && response.status === 200 && /"id":"([\w-]+)"/.exec(response.body)?.[1];
    if (!id) return;
    await this.send(number, input, { path: `${input.path}/${id}` }, sources);
    await this.send(number, input, { ...input, body: Buffer.from(JSON.stringify({ model: input.pair.provider, input: 'Go on', [previous]: id })) }, sources);
  }

  checkIdle() {
    return this.cluster.until('nothing is left open', async () => {
      const now = await this.metrics();
      assert.equal(now.reserve_total - now.settle_total, 0, 'reservations are open');
      for (const name of ['requests_open', 'bodies_bytes']) assert.equal(now[name], this.idle[name], `${name} is ${now[name]}`);
      return true;
    });
  }

  // The node's own APIs must return strict JSON, whatever it has recorded.
  async checkRecords(first, last) {
    const query = (from) => ({ path: '/admin/v1/query', body: JSON.stringify({ from, limit: 2 * ROUND }) });
    const reads = [
      ...[{ path: `/admin/v1/requests?content=1&limit=${2 * ROUND}` }, query('attempts'), query('traces')].map((r) => [this.node.admin, this.cluster.token, r]),
      ...TEAMS.map((team) => [this.node.gateway, this.keys[team], { path: `/api/public/observations?limit=${ROUND / 2}` }])];
    for (const read of reads) {
      const { status, body } = await exchange(...read), what = `${read[2].path} ${read[2].body ?? ''}`;
      for (const flaw of status === 200 ? flawsOf(body) : [`status ${status}`]) this.report(`${flaw} in ${what}`, first, last, excerpt(body));
      if (read === reads[0]) this.counts.records += body.toString().split('"output":').length - 1;
    }
  }

  async checkRound(first, last) {
    await this.checkIdle();
    await this.admitted('unguarded', { path: '/v1/chat/completions', body: '{"model":"sim/echo","max_tokens":1,"messages":[{"role":"user","content":"Hi"}]}' });
    await this.checkRecords(first, last);
  }

  // Reports the error that ends the run. It may be the late effect of any input since the last check.
  async reportEnd(error, first, last) {
    const isAlive = await exchange(this.node.gateway, '', { path: '/healthz' }).then(() => true, (e) => e.message.startsWith('hang'));
    const { code, signal } = isAlive ? {} : await this.node.gone, call = this.provider.calls.at(-1), input = makeInput(Number(SEED), last);
    this.report(isAlive ? error.stack : `crash: the node ended with ${signal ?? `code ${code}`}`, first, last,
      `the last input, ${last}, for team ${input.team}: ${input.path} ${excerpt(input.body)}`,
        ...call ? [`from the provider: ${excerpt(call.response.body)}`] : []);
  }
}

test('a node withstands mutated requests and responses', async (t) => {
  assert.ok(Number.isInteger(Number(SEED)) && FIRST >= 1 && LAST >= FIRST && Number(SECONDS ?? 1) > 0, 'the variables QUORATE_MUTATOR_* are valid');
  const run = new Run();
  await run.start(t);
  const end = Date.now() + (SECONDS ?? Infinity) * 1000;
  let first = FIRST, number = FIRST;
  try {
    for (; ; number++) {
      await run.try(number);
      const isLast = number === LAST || Date.now() > end;
      if (isLast || number % ROUND === 0) await run.checkRound(first, number);
      if (isLast) break;
      if (number % ROUND === 0) first = number + 1;
    }
  } catch (error) {
    await run.reportEnd(error, first, number);
  }
  t.diagnostic(`seed ${SEED}, inputs ${FIRST} to ${number}: ${JSON.stringify({ ...run.counts, statuses: run.statuses })}`);
  if (run.faults.size > 0) assert.fail([...run.faults.values()].join('\n'));
  if (number - FIRST < 2000) return;

  // A run in which the node refused everything would have shown nothing.
  const { reserve_total: reservations, guard_found_total: findings } = await run.metrics();
  assert.deepEqual(PAIRS.filter((pair) => !run.servedPairs.has(pair)).map((pair) => pair.name), [], 'every pair of APIs was served');
  for (const [what, count] of Object.entries({ reservations, findings, 'cache hits': run.counts.hits, 'records with content': run.counts.records })) {
    assert.ok(count > (number - FIRST) / 50, `only ${count} ${what}`);
  }
});
