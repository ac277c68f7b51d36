// Tests that a call which both the gateway and SDKs record counts once, whatever happens to its spans and to the nodes.
// SEED and CALLS choose other and more calls.
import assert from 'node:assert';
import { after, before, test } from 'node:test';
import { Cluster } from './lib/cluster.mjs';
import { random } from './lib/query-model.mjs';
import { post, teamsWithKeys, untilJoined } from './lib/records.mjs';
import { listsMissing } from './lib/vendors/lists.mjs';
import { Simulator } from './lib/vendors/simulator.mjs';

const g = random(Number(process.env.SEED ?? 1));
const CALLS = Number(process.env.CALLS ?? 120);
const USERS = ['ada', 'bob', 'cy'];
const MODEL = 'openai/gpt-4.1-mini';
const options = { skip: listsMissing };
const bills = Object.fromEntries(USERS.map((user) => [user, 0]));
const nSpans = Object.fromEntries(USERS.map((user) => [user, 0]));
let c, simulator, key, nWords = 0;

const running = () => c.nodes.filter((n) => n.process);
const query = async (q, n = g.pick(running())) => {
  const result = await c.admin('POST', 'query', { ...q, filter: `team=app ${q.filter ?? ''}` }, n);
  assert.equal(result.warning, undefined);
  return result;
};
const nano = (usd) => Math.round(Number(usd) * 1e9);
const total = (list, of) => list.reduce((sum, x) => sum + of(x), 0);

function span(trace, parent, name, attributes, from, to) {
  return { traceId: trace, spanId: g.hex(16), parentSpanId: parent, name, startTimeUnixNano: `${from}000000`, endTimeUnixNano: `${to}000000`,
    attributes: Object.entries(attributes).filter(([, v]) => v !== undefined).map(([k, v]) => ({ key: k, value: typeof v === 'number' ? { intValue: v } : { stringValue: v } })) };
}

// Makes one call in one of the ways in which applications do. Returns its spans.
async function call(trace, root, user) {
  const way = g.pick(['traceparent', 'response id', 'wrong clock', 'two spans', 'tokens', 'same tokens', 'no tokens']);
  const id = g.hex(16), logged = simulator.log.length, from = Date.now();
  const content = way === 'same tokens' ? `${user}-marker` : `${user}-marker ${'word '.repeat(++nWords)}`;
  const response = await fetch(`${c.gatewayUrl(g.pick(running()))}/v1/chat/completions`, { method: 'POST',
    headers: { authorization: `Bearer ${key}`, ...(way === 'traceparent' && { traceparent: `00-${trace}-${id}-01` }) },
    body: JSON.stringify({ model: MODEL, max_tokens: 20, messages: [{ role: 'user', content }] }) });
  const body = await response.json(), to = Date.now();
  assert.equal(response.status, 200, JSON.stringify(body));
  await simulator.idle();
  bills[user] += nano(simulator.bill((entry) => simulator.log.indexOf(entry) >= logged));
  const skew = way === 'wrong clock' ? 600000 : 0;
  const attributes = { 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': MODEL, 'input.value': content,
    'gen_ai.response.id': ['response id', 'wrong clock', 'two spans'].includes(way) ? body.id : undefined,
    ...(way !== 'no tokens' && { 'gen_ai.usage.input_tokens': body.usage.prompt_tokens, 'gen_ai.usage.output_tokens': body.usage.completion_tokens, 'gen_ai.usage.cost': '0.5' }) };
  const spans = [{ ...span(trace, root, 'chat', attributes, from - skew, to + 1 - skew), spanId: id }];
  if (way === 'two spans') spans.push(span(trace, g.pick([root, id]), 'chat', attributes, from, to + 1));
  return spans;
}

// Returns the spans of a trace in which only the root names the user.
async function run() {
  const trace = g.hex(32), root = g.hex(16), user = g.pick(USERS), from = Date.now(), spans = [];
  for (let n = 1 + g.below(3); n > 0; n--) spans.push(...await call(trace, root, user), span(trace, root, 'search', { 'input.value': `${user}-marker` }, Date.now(), Date.now()));
  spans.push({ ...span(trace, '', 'agent', { 'user.id': user, 'session.id': `of-${user}` }, from, Date.now()), spanId: root });
  nSpans[user] += spans.filter((s) => s.name !== 'search').length; // Spans without usage keep their own user.
  return spans;
}

const send = (spans) => post(c, g.pick(running()), key, '/v1/traces', { resourceSpans: [{ scopeSpans: [{ spans }] }] });

// Some spans are sent at once, some twice, and the others are returned.
async function runSome(nCalls) {
  const held = [];
  for (const end = simulator.log.length + nCalls; simulator.log.length < end;) {
    const spans = await run(), now = spans.filter(() => g.below(3) > 0);
    held.push(...spans.filter((s) => !now.includes(s) || g.below(8) === 0));
    await send(now);
  }
  await c.until('all requests are stored twice', async () => (await query({ from: 'requests', filter: 'status=200 model=*', measures: 'count' })).groups[0].count === simulator.log.length
    && (await c.admin('GET', 'cluster')).members.every((m) => !m.records?.last_copies));
  return held;
}

async function langfuse(path) {
  const response = await fetch(`${c.gatewayUrl(g.pick(running()))}/api/public/${path}`, { headers: { authorization: `Basic ${btoa(`pk:${key}`)}` } });
  assert.equal(response.status, 200);
  return response.json();
}

// Returns the cost of each user as every kind of reader has it.
async function readers(n) {
  const named = (list, name, cost) => Object.fromEntries(Object.entries(Object.groupBy(list.filter((x) => nano(cost(x)) > 0), name)).map(([k, v]) => [k, total(v, (x) => nano(cost(x)))]));
  const groups = async (from, field) => named((await query({ from, group: field, measures: 'sum(cost)' }, n)).groups, (x) => x[field].replace('of-', ''), (x) => x['sum(cost)']);
  const items = async (from, name) => named((await query({ from, limit: 10000 }, n)).items, name, (x) => x.cost_usd);
  return {
    records: await groups('records', 'user'),
    'records by trace': await groups('records', 'trace.session'),
    traces: await groups('traces', 'user'),
    'list of traces': await items('traces', (x) => x.user),
    users: await items('users', (x) => x.id),
    sessions: await items('sessions', (x) => x.id.replace('of-', '')),
    langfuse: named((await langfuse('traces?limit=100')).data, (x) => x.userId, (x) => x.totalCost),
  };
}

async function checkReaders() {
  for (const n of running()) {
    for (const [reader, costs] of Object.entries(await readers(n))) assert.deepEqual(costs, bills, `${reader} on ${n.name}: ${JSON.stringify([costs, bills])}`);
    for (const user of USERS) {
      const filter = `user=${user}`, [{ count }] = (await query({ filter, measures: 'count' }, n)).groups;
      assert.deepEqual([count, (await query({ filter, limit: 10000 }, n)).items.length], [nSpans[user], nSpans[user]], `${user} on ${n.name}`);
    }
  }
}

before(async () => {
  if (listsMissing) return;
  [c, simulator] = await Promise.all([Cluster.start(), Simulator.start()]);
  simulator.respond = () => ({ text: 'Done.' });
  await c.apply({ kind: 'provider', name: 'openai', spec: simulator.provider('openai') });
  ({ app: key } = await teamsWithKeys(c, { app: { record_content: true } }));
});
after(async () => {
  await c?.stop();
  await simulator?.stop();
});

test('all readers have the bill, through late spans, a restart and a killed node', options, async () => {
  const late = await runSome(CALLS / 2);
  await untilJoined(c);
  assert.equal((await c.kill(c.nodes[0], 'SIGTERM')).code, 0);
  c.run(c.nodes[0]);
  await c.ready();
  late.push(...await runSome(CALLS / 2));
  await c.kill(c.nodes[2]);
  while (late.length > 0) await send(late.splice(g.below(late.length), 20));
  await c.until('the node is missed', async () => (await Promise.all(running().map((n) => c.admin('POST', 'query', { limit: 1 }, n)))).every((x) => !x.partial));
  await checkReaders();
  c.run(c.nodes[2]);
  await c.ready();
  await untilJoined(c);
  await checkReaders();
});

test('an erasure reaches both halves of each call, and leaves the others', options, async () => {
  const found = async (user) => (await Promise.all(['records', 'requests'].map((from) => query({ from, filter: `${user}-marker`, measures: 'count' })))).map((x) => x.groups[0].count);
  const before = await Promise.all(USERS.map(found));
  assert.equal((await c.admin('DELETE', 'requests?user=bob&team=app')).records, nSpans.bob);
  await c.until('it is erased', async () => total(await found('bob'), Number) === 0);
  assert.deepEqual(await Promise.all(['ada', 'cy'].map(found)), [before[0], before[2]]);
  delete bills.bob;
  nSpans.bob = 0;
  await checkReaders();
});
