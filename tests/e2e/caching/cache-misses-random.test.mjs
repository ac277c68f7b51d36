// Seeded conversations with faults, on three servers and a gateway. The simulator says which turns missed the cache.
//
//   SEED=N runs another seed, and MISSES=N another number of misses.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { applyAtLevel, awaitKey, prose, recordsOf, send } from '../lib/cache-misses.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { seeded } from '../lib/respell.mjs';
import { keyOf, listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const SEED = Number(process.env.SEED ?? 1), MISSES = Number(process.env.MISSES ?? 1000);
const TURNS = 7, WIDTH = 4;
const [FIRST, SECOND] = ['first', 'second'].map((account) => ({ 'x-quorate-metadata': JSON.stringify({ account }) }));
const MODELS = {
  anthropic: ['claude-sonnet-4-5', 'claude-opus-4-1'], openai: ['gpt-4o', 'gpt-4.1'], gemini: ['gemini-2.5-flash', 'gemini-2.5-pro'],
};
// A client's API and its vendor. The last two are translated.
const CLIENTS = [['messages', 'anthropic'], ['chat', 'openai'], ['responses', 'openai'], ['gemini', 'gemini'], ['chat', 'anthropic'], ['messages', 'openai']];

// The route VENDOR goes to a second account for the tag account=second, and VENDOR-ha fails over to it.
const resourcesOf = (simulator, vendor) => {
  const [model] = MODELS[vendor], provider = (name, account) => ({ kind: 'provider', name, spec: simulator.provider(vendor, { account }) });
  return [provider(vendor), provider(`${vendor}-second`, 'second'), provider(`${vendor}-frail`, 'frail'),
    { kind: 'route', name: vendor, spec: { targets: [{ provider: `${vendor}-second`, model, when: { 'tag.account': 'second' } },
      { provider: vendor, model, when: { 'tag.account': 'first' } }] } },
    { kind: 'route', name: `${vendor}-other`, spec: { targets: [{ provider: vendor, model: MODELS[vendor][1] }] } },
    { kind: 'route', name: `${vendor}-ha`, spec: { targets: [{ provider: `${vendor}-frail`, model }], fallbacks: [{ provider: `${vendor}-second`, model }] } }];
};

// Each changes the next turn, and returns the cause that a miss then has.
const FAULTS = [
  (c, r) => { c.system = `The time is ${r()}. ${c.system.replace(/^The time is \S+ /, '')}`; return 'system_changed'; },
  (c, r) => { c.system += ` Remember ${prose(r, 40)}.`; return 'system_changed'; },
  (c) => { c.tools = [...c.tools.slice(1), c.tools[0]]; return 'tools_changed'; },
  (c, r) => { c.tools = [...c.tools, { name: `tool_${c.tools.length}`, description: prose(r, 20) }]; return 'tools_changed'; },
  (c, r) => { c.messages[Math.floor(r() * (c.messages.length - 2))] = prose(r, 400); return c.messages.length > 3 ? 'messages_changed' : null; },
  (c) => c.messages.length > 5 && c.messages.splice(0, 2) && 'messages_changed',
  (c) => c.model === c.vendor && (c.model = `${c.vendor}-other`) && 'model_changed',
  (c) => c.model === c.vendor && c.headers === FIRST && (c.headers = SECOND) && 'account_changed',
  (c) => c.api === 'messages' && c.vendor === 'anthropic' && !c.more?.tool_choice && (c.more = { ...c.more, tool_choice: { type: 'any' } }) && 'parameters_changed',
  (c) => { c.fault = 'EVICT'; return 'unexplained'; },
];

// Requests that resemble a turn, but are no miss.
const DECOYS = [
  (c, r) => ({ messages: [prose(r, 200)] }), // An independent question.
  (c, r) => ({ system: prose(r, 1200), tools: c.tools.slice(1), messages: [c.messages[0]] }), // A subagent.
  (c, r) => ({ system: prose(r, 1200), tools: c.tools.slice(1), messages: [...c.messages, 'Yes.', 'Summarize.'] }), // One that inherits the history.
];

test(`of ${MISSES} seeded misses 95 % get their cause, and no hit gets one`, { skip: listsMissing }, async (t) => {
  const [cluster, simulator] = await Promise.all([Cluster.start(), Simulator.start()]);
  t.after(() => Promise.all([cluster.stop(), simulator.stop()]));
  await cluster.addGateway('g1');
  await cluster.ready();
  await applyAtLevel(cluster, { kind: 'team', name: 'a', spec: {} }, ...Object.keys(MODELS).flatMap((vendor) => resourcesOf(simulator, vendor)));
  const { secret } = await cluster.key({ team: 'a' });
  await awaitKey(cluster, secret);
  simulator.startCaching();

  const scripts = new Map(), numberOf = (body) => [...JSON.stringify(body).matchAll(/#(\d+)#/g)].at(-1)[1];
  const use = simulator.caches.use.bind(simulator.caches);
  simulator.caches.use = (request) => {
    const used = use(request), isWriter = /claude/.test(request.model.name);
    return scripts.get(numberOf(request.body)) === 'EVICT' ? { ...used, read: 0, write: isWriter ? used.write + used.read : 0 } : used;
  };
  simulator.respond = ({ vendor, body, headers }) => (scripts.get(numberOf(body)) === 'FAIL' && JSON.stringify(headers).includes(keyOf(vendor, 'frail')) ? { status: 503 } : {});

  const sent = [];
  let requests = 0, conversations = 0, misses = 0;
  async function ask(c) {
    const number = String(requests++);
    scripts.set(number, c.fault);
    c.messages.push(`${c.messages.pop()} #${number}#`);
    const id = await send(cluster, secret, c), { account, usage } = simulator.log.findLast((entry) => entry.usage && numberOf(entry.body) === number);
    return { id, account, read: usage.cacheRead, tokens: usage.input + usage.cacheRead + usage.cacheWrite, client: `${c.api} to ${c.vendor}` };
  }

  const shared = seeded(SEED);
  const apps = [0, 1, 2].map(() => ({ system: prose(shared, 2200), tools: [0, 1, 2].map((i) => ({ name: `tool_${i}`, description: prose(shared, 40) })) }));
  async function converse(r) {
    const pick = (list) => list[Math.floor(r() * list.length)], [api, vendor] = pick(CLIENTS), kind = r();
    const c = { api, vendor, model: kind < 0.12 ? `${vendor}-ha` : vendor, ...pick(apps), messages: [prose(r, 500)], more: { stream: r() < 0.5 }, headers: FIRST };
    let always = null; // A cause that every turn has.
    if (api === 'messages' && vendor === 'anthropic' && kind > 0.85) [c.marks, always] = [false, 'not_marked'];
    if (vendor === 'openai' && kind > 0.8) Object.assign(c, { system: prose(r, 200), messages: [prose(r, 200)] });
    let earlier = await ask(c);
    sent.push(earlier);
    for (let turn = 1; turn < TURNS; turn++) {
      if (r() < 0.1) sent.push(await ask({ ...c, fault: null, ...pick(DECOYS)(c, r) }));
      Object.assign(c, { fault: null, messages: [...c.messages, prose(r, 30), r() < 0.1 ? 'Continue.' : prose(r, 500)] });
      const isCompacted = turn > 4 && r() < 0.2;
      let cause = always ?? (earlier.tokens < 1024 ? 'too_short' : undefined);
      if (isCompacted) c.messages = [`Summary: ${prose(r, 100)}`, ...c.messages.slice(-4)];
      else if (c.model.endsWith('-ha')) c.fault = r() < 0.3 ? 'FAIL' : null;
      else if (!cause && r() < 0.7) cause = pick(FAULTS)(c, r);
      const now = await ask(c);
      if (c.model.endsWith('-ha') && now.account !== earlier.account) cause ??= 'failover';
      // Providers round down, so a turn that reads nine tenths of the earlier one has hit. A small loss may go either way.
      const share = now.read / Math.min(earlier.tokens, now.tokens), isHit = share >= 0.9 || isCompacted;
      if (!isHit && cause && share < 0.85) misses++;
      if (isHit || share < 0.85) sent.push({ ...now, cause: isHit ? undefined : cause || 'any' });
      earlier = now;
    }
  }
  await Promise.all(Array.from({ length: WIDTH }, async () => { while (misses < MISSES) await converse(seeded(SEED * 100_000 + conversations++)); }));

  const records = await recordsOf(cluster, sent.map(({ id }) => id));
  const results = sent.map((s, i) => ({ ...s, found: records[i].cache_miss, detail: records[i].cache_miss_detail }));
  const seededMisses = results.filter(({ cause }) => cause && cause !== 'any'), others = results.filter(({ cause }) => !cause);
  for (const [cause, list] of Map.groupBy(seededMisses, (s) => s.cause)) {
    const wrong = Map.groupBy(list.filter(({ found }) => found !== cause), ({ found, client }) => `${found ?? 'none'} (${client})`);
    t.diagnostic(`${cause}: ${list.length}; wrong: ${[...wrong].map(([what, all]) => `${all.length} ${what}`).join(', ') || 'none'}`);
  }
  const right = seededMisses.filter(({ cause, found }) => cause === found).length;
  t.diagnostic(`${right} of ${seededMisses.length} misses got their cause; ${others.length} requests were no miss`);
  assert.deepEqual(others.filter(({ found }) => found), []);
  assert.ok(right >= 0.95 * seededMisses.length);
});
