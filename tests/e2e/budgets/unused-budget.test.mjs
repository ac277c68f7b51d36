// Sends recorded requests to every simulated vendor and own server, without a budget and under an unused one. What the provider
// receives and the client gets must be the same, or a header must name the difference, or the refusal must have a cure that works.
//
//   EVERY=N sends each target every Nth request, and ONLY=REGEX selects among "TARGET RECORDING".
import assert from 'node:assert/strict';
import test from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { Cluster } from '../lib/cluster.mjs';
import { curesOf, runCure } from '../lib/cures.mjs';
import { SERVERS, startServers } from '../lib/inference-servers.mjs';
import { documentsOf, loadRecordings, summarize, withoutRecordings } from '../lib/recordings.mjs';
import { post } from '../lib/vendors/client.mjs';
import { publishedLists } from '../lib/vendors/lists.mjs';
import { HOSTS, rulesOf } from '../lib/vendors/rules.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const EVERY = Number(process.env.EVERY ?? 293), ONLY = new RegExp(process.env.ONLY ?? '');
const CURES_MAX = 3; // A request can be refused for several reasons in turn.
const PATHS = { chat: () => '/v1/chat/completions', responses: () => '/v1/responses', messages: () => '/v1/messages',
  gemini: (model, stream) => `/v1beta/models/${model}:${stream ? 'streamGenerateContent?alt=sse' : 'generateContent'}` };
const STORED_ID = /(?<=")(conv|resp|cntr|container|file|vs)[_-][a-zA-Z\d]{16,}(?=")/g; // One belongs to the team that uses it first.
const LIMIT = /^(\w+(Config|_config)\.)?max_?(completion|output)?_?tokens$/i;

// Each target is {name, models, log}. A vendor's requests take turns among its current models.
async function addTargets(t, cluster) {
  const simulator = await Simulator.start(), servers = await startServers(t, 1);
  t.after(() => simulator.stop());
  simulator.respond = () => ({ text: 'Once', searches: 0 });
  const vendors = HOSTS.flatMap((vendor) => Object.keys(rulesOf(vendor).paths).map((dialect) => {
    const family = { anthropic: vendor === 'deepseek' ? /./ : /claude/, gemini: /^gemini/, openai: vendor === 'vertex' ? /-maas$/ : /./ }[dialect] ?? /./;
    const models = publishedLists().modelsOf(vendor).filter((m) => m.mode === 'chat' && !m.retired && !m.region && /^[\w./@:-]+$/.test(m.name) && family.test(m.name));
    return { name: `${vendor}-${dialect}`, models: models.map((m) => m.name), log: simulator.log, spec: simulator.provider(vendor, { dialect }) };
  }));
  await cluster.apply(...vendors.map(({ name, spec }) => ({ kind: 'provider', name, spec })));
  for (const [name, price] of [['paid', '0.1/0.4'], ['free', '0']]) {
    assert.equal((await cluster.ctl('provider', 'add', name, '--vendor', 'vllm', '--url', servers.url, '--price', price)).code, 0);
  }
  const own = (name, kinds) => ({ name, models: kinds.flatMap((kind) => [`${kind}_4096`, `${kind}_32768`]), log: servers.asked });
  return [...vendors, ...Object.keys(SERVERS).map((kind) => own('paid', [kind])), own('free', Object.keys(SERVERS))];
}

// Returns the values of a document by their paths. The output limit has one path, whatever its field is called.
function leavesOf(value, path = '', leaves = {}) {
  if (value === null || typeof value !== 'object') leaves[LIMIT.test(path) ? 'limit' : path] = value;
  else for (const [key, inner] of Object.entries(value)) leavesOf(inner, path ? `${path}.${key}` : key, leaves);
  return leaves;
}

// Returns what differs without a header that says so, or nothing.
function unreported(plain, capped) {
  if (plain.status !== 200) return undefined;
  if (capped.status !== 200) return `${capped.status} ${capped.message}`;
  const reported = capped.headers['x-quorate-max-tokens'];
  if (reported !== undefined && Number(reported) !== capped.sent.limit) return `the header says ${reported}, but ${capped.sent.limit} was sent`;
  const ignored = (r) => r.headers['x-quorate-ignored']?.split(/, */) ?? [], named = ignored(capped).filter((name) => !ignored(plain).includes(name));
  const changed = Object.keys({ ...plain.sent, ...capped.sent }).filter((path) => plain.sent[path] !== capped.sent[path])
    .filter((path) => (path === 'limit' ? reported === undefined : !named.some((name) => path.split('.')[0] === name.split('.')[0])));
  if (changed.length > 0) return `the provider got another ${changed.slice(0, 3)}`;
  return named.length > 0 || isDeepStrictEqual(plain.got, capped.got) ? undefined : 'the client got another response';
}

test('an unused budget changes nothing unannounced', { timeout: 3_000_000, skip: withoutRecordings || listsMissing }, async (t) => {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  const targets = await addTargets(t, cluster), keys = {};
  for (const [team, ...flags] of [['plain'], ['capped', '--budget', '1000usd/day']]) {
    assert.equal((await cluster.ctl('team', 'create', team, ...flags)).code, 0);
  }
  async function renewKeys() {
    for (const team of ['plain', 'capped']) keys[team] = (await cluster.key({ team })).secret;
    await cluster.caughtUp();
  }
  await renewKeys();
  const budgets = (await cluster.admin('GET', 'budgets')).items.map(({ name, spec }) => ({ kind: 'budget', name, spec }));

  async function send({ recording: { api, request, stream }, model, log }, team) {
    const body = JSON.stringify({ ...request, anthropic_version: undefined, ...(api !== 'gemini' && { model }) }).replace(STORED_ID, `$&0${team}`);
    const { status, headers, text } = await post(cluster.nodes[0].gateway, PATHS[api](model, stream),
      { 'authorization': `Bearer ${keys[team]}`, 'anthropic-version': '2023-06-01' }, Buffer.from(body));
    const sent = leavesOf(JSON.parse(JSON.stringify(log.splice(0).at(-1)?.body ?? {}).replaceAll(`0${team}`, '')));
    sent.prompt_cache_key &&= true; // Each team has its own.
    if (status !== 200) return { status, message: JSON.parse(text).error?.message ?? text };
    return { status, headers, sent, got: summarize(api, documentsOf({ api, stream: /event-stream/.test(headers['content-type']), body: text })) };
  }

  // A key learns which cache marks pay, and refusals give the two keys different histories. Only new keys must mark alike.
  async function faultOf(c, plain, capped) {
    const fault = unreported(plain, capped);
    if (!fault?.includes('cache_control')) return fault;
    await renewKeys();
    return unreported(await send(c, 'plain'), await send(c, 'capped'));
  }

  const recordings = loadRecordings().filter((r) => r.status === 200 && r.request && r.api in PATHS);
  const cases = targets.flatMap(({ name, models, log }, at) => recordings.map((recording, i) => ({ recording, log, model: `${name}/${models[i % models.length]}` }))
    .filter((c, i) => (i + 7 * at) % EVERY === 0 && ONLY.test(`${c.model} ${c.recording.name}`)));
  const refused = [], served = [];
  for (const c of cases) {
    const plain = await send(c, 'plain');
    if (plain.status !== 200) continue;
    const capped = await send(c, 'capped'), [cure] = curesOf(capped.message ?? '');
    served.push(Object.assign(c, { fault: await faultOf(c, plain, capped) }));
    if (cure) refused.push(Object.assign(c, { cure: cure.command }));
  }
  // Cures come last, and each starts from the original budget, so that none hides another refusal.
  for (const group of Map.groupBy(refused, (c) => c.cure).values()) {
    const commands = [];
    for (const c of group) {
      let capped = await send(c, 'capped');
      for (let i = 0; i < CURES_MAX && curesOf(capped.message ?? '').length > 0; i++) {
        commands.push(await runCure(cluster, capped.message));
        capped = await send(c, 'capped');
      }
      c.fault = await faultOf(c, capped.status === 200 ? await send(c, 'plain') : { status: 200 }, capped);
    }
    if (commands.some((command) => command.includes(' budget '))) await cluster.apply(...budgets).then(() => cluster.caughtUp());
  }
  t.diagnostic(`${targets.length} targets served ${served.length} of ${cases.length} requests without a budget; ${refused.length} then needed a cure`);
  const faults = Map.groupBy(served.filter((c) => c.fault), (c) => c.fault.replaceAll(c.model, 'MODEL'));
  assert.ok(faults.size === 0, [...faults].map(([fault, all]) => `${all.length} times, as for ${all[0].model} ${all[0].recording.name}: ${fault}`).join('\n'));
  assert.ok(served.length > cases.length / 2);
  assert.deepEqual(targets.filter(({ name }) => EVERY === 1 && !served.some((c) => c.model.startsWith(`${name}/`)) && !process.env.ONLY).map(({ name }) => name), []);
});
