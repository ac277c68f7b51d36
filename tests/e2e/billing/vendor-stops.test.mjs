// Seeded traffic in which one call in six is stopped, sent once for each kind of payer and checked against the simulator's bill.
//
//   SEEDS=N runs more seeds, and SEED=N is the first one.
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { random } from '../lib/query-model.mjs';
import { inParallel, post } from '../lib/vendors/client.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';
import { CLIENTS, IMAGES, PROVIDERS } from '../lib/vendors/traffic.mjs';

const FIRST_SEED = Number(process.env.SEED ?? 1), SEEDS = Number(process.env.SEEDS ?? 1);
const WAIT_MS = 1500, MARKUP = 1.25;
const CANCELS = 'fireworks/accounts/fireworks/models/gpt-oss-120b'; // Its bill depends on when the connection closes.
const MODELS = ['openai/gpt-5.4', 'openai/gpt-4o', 'anthropic/claude-haiku-4-5', 'gemini-native/gemini-2.5-pro', 'bedrock/global.anthropic.claude-sonnet-4-6', CANCELS];
const PAYERS = {
  team: {}, capped: { limit: 100 }, short: { limit: 0.3 }, card: { card: true }, 'capped-card': { card: true, limit: 100 }, prepaid: { card: true, prepaid: true },
};
// With `waits`, the vendor responds only when the client has given up. `fails` is for what is not the client's doing.
const STOPS = {
  'hang-up': { stream: true },
  'early hang-up': { waits: true },
  block: { stream: true, headers: { 'x-quorate-guardrails': 'words' } },
  deadline: { waits: true, headers: { 'x-quorate-timeout-ms': WAIT_MS } },
  litellm: { waits: true, headers: { 'x-litellm-timeout': WAIT_MS / 1000, 'x-litellm-stream-timeout': WAIT_MS / 1000 } },
  portkey: { waits: true, headers: { 'x-portkey-request-timeout': WAIT_MS } },
  cut: { stream: true, fails: true },
  'route timeout': { stream: true, waits: true, fails: true },
};

const PROBE = 'probe';
const referenceOf = (body) => /ref-\d+/.exec(JSON.stringify(body))?.[0] ?? PROBE;
const total = (calls, name) => calls.reduce((sum, call) => sum + call[name], 0);
const show = ({ options, api, stop, cost, charged, bill, response }) =>
  `${api} to ${options.model}, ${stop}: cost ${cost}, charged ${charged}, billed ${bill}; ${response.status} ${response.text.slice(-200)}`;

// Every API meets every stop once.
function draw(r) {
  const stops = Object.keys(STOPS).flatMap((stop) => [stop, ...Array(5)]);
  return stops.flatMap((stop) => Object.keys(CLIENTS).map((api) => {
    const model = r.pick(MODELS), words = Array(20 + r.below(20)).fill(`${'word'.repeat(8)} `);
    if (stop === 'block') words[r.below(words.length)] = 'forbidden ';
    const options = {
      model: stop === 'route timeout' ? `hasty${MODELS.indexOf(model)}` : model, limit: r.pick([1000, 4000]), limitField: 'max_completion_tokens',
      stream: STOPS[stop]?.stream ?? r.below(2) === 0, text: 'Tell me more. '.repeat(r.pick([2, 40, 400])),
      image: model !== CANCELS && r.below(4) === 0 ? r.pick(IMAGES) : undefined, tier: model === MODELS[0] ? r.pick(['default', 'flex']) : undefined,
    };
    return { api, stop, options, answer: words.join(''), node: r.below(3), leaveAfter: stop === 'hang-up' ? 1 + r.below(10) : undefined, order: r.below(1000) };
  })).sort((a, b) => a.order - b.order);
}

describe('responses that are stopped', { skip: listsMissing }, () => {
  let cluster, simulator;
  const sent = new Map();

  before(async () => {
    [cluster, simulator] = await Promise.all([Cluster.start({ nodes: 3 }), Simulator.start()]);
    await cluster.until('all features are on', async () => {
      const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
      return on === known;
    });
    await cluster.apply(...Object.entries(PROVIDERS).map(([name, args]) => ({ kind: 'provider', name, spec: simulator.provider(...args) })),
      ...MODELS.map((name, i) => ({
        kind: 'route', name: `hasty${i}`, spec: { targets: [/(?<provider>.*?)\/(?<model>.*)/.exec(name).groups], timeouts: { first_token: `${WAIT_MS}ms` } } })),
      { kind: 'guardrail', name: 'words', spec: { asked: true, on: ['output'], checks: [{ type: 'list', words: ['forbidden'] }] } });
    simulator.respond = async ({ body }) => {
      if (referenceOf(body) === PROBE) return { text: 'Hello.' };
      const call = sent.get(referenceOf(body));
      if (call.stop === 'early hang-up') call.leaving.abort();
      if (STOPS[call.stop]?.waits) await call.ended;
      return { text: call.answer, pauseMs: call.stop ? 2 : 0, drop: call.stop === 'cut' };
    };
  });

  after(() => Promise.all([cluster?.stop(), simulator?.stop()]));

  async function createKey(team, { limit, card, prepaid }) {
    const match = { team };
    await cluster.apply(...[{ kind: 'team', name: team, spec: {} }, card && { kind: 'ratecard', name: team, spec: { match, markup_percent: 100 * (MARKUP - 1) } },
      limit && { kind: 'budget', name: team, spec: { match, unit: 'usd', limit, window: { every: 'once' } } },
      prepaid && { kind: 'budget', name: team, spec: { match, prepaid } }].filter(Boolean));
    if (prepaid) await cluster.admin('POST', 'credit/entries', { budget: team, amount: '100', id: team });
    const { secret } = await cluster.key({ team });
    await cluster.caughtUp();
    return secret;
  }

  // Each call has its own user, and so its own statement.
  async function play(team, payer, traffic) {
    const secret = await createKey(team, payer), calls = traffic.map((call) => ({ ...call, leaving: new AbortController() }));
    await inParallel(calls, 8, async (call) => {
      sent.set(call.user = `ref-${1e7 + sent.size}`, call);
      const [path, body] = CLIENTS[call.api]({ ...call.options, text: `${call.user} ${call.options.text}` });
      const headers = { authorization: `Bearer ${secret}`, 'anthropic-version': '2023-06-01', 'x-quorate-user': call.user, ...STOPS[call.stop]?.headers };
      call.ended = post(cluster.nodes[call.node].gateway, path, headers, body, { signal: call.leaving.signal, leaveAfter: call.leaveAfter });
      call.response = await call.ended;
    });
    const records = async () => (await cluster.admin('POST', 'query', { from: 'requests', filter: `team=${team}`, limit: 1000 })).items;
    // The cost of a call that has outlasted its request is in a row of its own.
    await cluster.until('every call has a record', async () => (await records()).filter(({ name }) => name !== 'race' && name !== 'late').length === calls.length, 60000);
    await simulator.idle();
    await cluster.until('the statements agree with the records', async () => {
      const { items } = await cluster.admin('GET', `statements?team=${team}&by=user&cost=true`), rows = await records();
      return calls.every((call) => {
        const statement = items.find(({ value }) => value === call.user);
        Object.assign(call, { cost: Number(statement?.cost_usd ?? 0), charged: Number(statement?.total_usd ?? 0) });
        const own = rows.filter(({ user }) => user === call.user);
        const isBilled = own.some(({ why }) => /is logged as/.test(why))
          && simulator.bill((entry) => referenceOf(entry.body) === call.user) > 0;
        return call.cost === own.reduce((sum, row) => sum + Number(row.cost_usd ?? 0), 0) && (call.cost > 0 || !isBilled);
      });
    }, 60000);
    for (const call of calls) call.bill = simulator.bill((entry) => (entry.user ??= referenceOf(entry.body)) === call.user);
    return calls;
  }

  async function check(team, { limit, card, prepaid }, calls) {
    const bill = total(calls, 'bill'), cost = total(calls, 'cost'), charged = total(calls, 'charged');
    for (const call of calls) {
      const mayCancel = call.stop && [CANCELS, `hasty${MODELS.indexOf(CANCELS)}`].includes(call.options.model), { fails } = STOPS[call.stop] ?? {};
      // The whole answer's output costs less than 1 USD per million tokens there.
      const whole = call.bill + (mayCancel ? call.answer.length / 4e6 : 0);
      if (call.stop !== 'cut' && !mayCancel) assert.ok(Math.abs(call.cost - call.bill) <= 0.01 * call.bill, show(call));
      if (card) assert.ok(call.charged <= 1.2 * MARKUP * whole, show(call));
      if (call.response.text.includes('wordword')) assert.ok(call.charged > 0, show(call));
      else if (card && fails) assert.equal(call.charged, 0, show(call));
      assert.doesNotMatch(call.response.text, /forbidden word/);
    }
    if (limit !== PAYERS.short.limit) {
      assert.deepEqual(calls.filter((call) => !call.stop && call.response.status !== 200).map(show), []);
      assert.ok(Math.abs(cost - bill) <= 0.1 * bill, `${team} cost ${cost}, and was billed ${bill}`);
    }
    if (!limit && !prepaid) return;
    const status = await cluster.until(`${team} has spent ${charged} beside its doubt`, async () => {
      const now = await cluster.admin('GET', `budgets/${team}/status`);
      return Math.abs(now.spent - (now.doubt ?? 0) - charged) < 1e-6 && (prepaid || now.spent >= 0.999 * bill) && now;
    });
    assert.ok(prepaid ? !Number(status.doubt) : bill <= limit && status.spent <= limit, `billed ${bill}: ${JSON.stringify(status)}`);
  }

  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    test(`seed ${seed}`, async (t) => {
      const traffic = draw(random(Math.imul(seed, 0x9e3779b1))), played = {};
      await Promise.all(Object.entries(PAYERS).map(async ([name, payer]) => { played[name] = await play(`${name}${seed}`, payer, traffic); }));
      for (const [name, calls] of Object.entries(played)) {
        t.diagnostic(`${name}: billed ${total(calls, 'bill').toFixed(4)}, cost ${total(calls, 'cost').toFixed(4)}, charged ${total(calls, 'charged').toFixed(4)}`);
        await check(`${name}${seed}`, PAYERS[name], calls);
      }
      // A deadline can pass before a call is sent, so only calls that the vendor billed alike are compared.
      for (const [plain, budgeted] of [['team', 'capped'], ['card', 'capped-card'], ['card', 'prepaid']]) {
        const pairs = played[plain].map((call, i) => [call, played[budgeted][i]]).filter(([a, b]) => a.bill === b.bill && (!a.stop || a.options.model !== CANCELS));
        assert.ok(pairs.filter(([a]) => STOPS[a.stop]?.fails).length > 0);
        for (const [a, b] of pairs) assert.deepEqual([b.cost, b.charged], [a.cost, a.charged], `${show(a)}\n${show(b)}`);
      }
    });
  }
});
