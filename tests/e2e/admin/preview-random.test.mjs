// A preview that passes is never followed by a new refusal, or by a much higher cost.
//
// Each seed draws traffic and changes, and forecasts the changes. One that passes is applied to a copy of the configuration, whose
// budgets, limits and caches are as fresh as the first one's were, and the traffic is sent again.
//
//   SEEDS=N runs more seeds, and SEED=N is the first one. Any 40 seeds in a row try every field of every kind.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { Cluster } from '../lib/cluster.mjs';
import { random } from '../lib/query-model.mjs';
import { change, pathsOf, randomPath } from '../lib/random-change.mjs';
import { sampleName, sampleSpecs } from '../lib/sample-specs.mjs';
import { post } from '../lib/vendors/client.mjs';
import { wav } from '../lib/vendors/media.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';
import { CLIENTS, IMAGES } from '../lib/vendors/traffic.mjs';

const FIRST_SEED = Number(process.env.SEED ?? 1), SEEDS = Number(process.env.SEEDS ?? 1);
const SWEEP_SEEDS = 40, WORKLOADS = 4, TURNS = 3, ATTEMPTS = 30;
const COMMON_KINDS = ['budget', 'limit', 'route', 'key', 'team', 'model'];

// In a name, this stands for the number of the configuration's copy.
const inCopy = (copy, value) => JSON.parse(JSON.stringify(value).replaceAll('-COPY', `-${String(copy).padStart(3, '0')}`));
const resource = (kind, name, spec) => ({ kind, name, spec });
const targetOf = (provider, model) => ({ provider: `${provider}-COPY`, model });

const APIS = {
  ...CLIENTS,
  embeddings: (o) => ['/v1/embeddings', { model: o.model, input: o.text }],
  speech: (o) => ['/v1/audio/speech', { model: o.model, input: o.text.slice(0, 300), voice: 'alloy' }],
  images: (o) => ['/v1/images/generations', { model: o.model, prompt: o.text.slice(0, 300) }],
};
const FEATURES = {
  image: IMAGES, audio: [wav(1).toString('base64')], tier: ['flex', 'priority'], search: [1, 3], choices: [2], geo: ['us'],
  cache: [{ type: 'ephemeral' }, { type: 'ephemeral', ttl: '1h' }],
};
// A provider, a model, its own API, and its features.
const MODELS = `
  openai gpt-5.4 responses image tier search
  openai gpt-5.4 chat image tier choices
  second gpt-5.4 chat image tier
  openai gpt-4o-mini chat image tier
  flaky gpt-4o-mini chat image
  flaky gpt-5.4 responses tier
  anthropic claude-haiku-4-5 messages image cache search
  anthropic claude-sonnet-4-6 messages image cache geo
  gemini gemini-2.5-flash gemini image audio search
  openai text-embedding-3-small embeddings
  openai tts-1 speech
  openai gpt-image-1 images`.trim().split('\n').map((line) => line.trim().split(' '));

// A route, and one client's requests to it. Their prompts begin alike, so that long ones are cached.
function drawWorkload(r, i) {
  const [provider, model, own, ...features] = r.pick(i === 0 ? MODELS.filter((m) => m[2] in CLIENTS) : MODELS), name = `route${i}-COPY`;
  const api = own in CLIENTS && r.below(3) === 0 ? r.pick(Object.keys(CLIENTS)) : own, words = r.pick([5, 100, 1500]);
  const options = {
    model: name, limit: r.pick([undefined, 200, 4000]), limitField: 'max_completion_tokens', stream: r.pick([true, undefined]), tools: r.pick([true, undefined]),
    ...Object.fromEntries(r.some(features).map((feature) => [feature, r.pick(FEATURES[feature])])),
  };
  const headers = Object.fromEntries(r.some([['x-quorate-user', r.pick(['ada', 'bob'])], ['x-quorate-session', 'one'], ['x-quorate-metadata', '{"tier":"gold"}']]));
  const spare = provider === 'flaky' && r.below(4) > 0 && { fallbacks: [targetOf('second', model)] };
  return {
    text: `${api} ${provider}/${model} ${words} ${JSON.stringify({ ...options, ...headers }, (_, v) => (v?.length > 60 ? '...' : v))}`,
    route: resource('route', name, { targets: [targetOf(provider, model)], ...spare }),
    requests: Array.from({ length: TURNS }, (_, turn) => ({ key: `key${i % 2}-COPY`, headers,
      call: APIS[api]({ ...options, text: `Story ${i}. ${'Tell me more. '.repeat(words)}${turn === 2 ? `unlucky at ${provider} ${model}` : ''}` }) })),
  };
}

function drawWorld(r, simulator, directory) {
  const workloads = Array.from({ length: WORKLOADS }, (_, i) => drawWorkload(r, i)), match = { team: 'lab-COPY' };
  const [priced] = workloads[0].route.spec.targets, url = `${simulator.url}/openai/global/v1`;
  const providers = { openai: ['openai'], second: ['openai', { account: 'second' }], flaky: ['openai', { account: 'flaky' }], anthropic: ['anthropic'], gemini: ['gemini', { dialect: 'gemini' }] };
  const optional = [
    resource('model', `${priced.provider}/${priced.model}`, { input_usd_per_mtok: 1, output_usd_per_mtok: 4, max_input_tokens: 200000, max_output_tokens: 16000, reasoning_bounded: true }),
    resource('budget', 'budget-COPY', { match, unit: 'usd', limit: r.pick([2, 500]), window: { every: 'rolling 24h' }, ...r.pick([{}, { clamp: true }]) }),
    resource('limit', 'limit-COPY', { match, requests_per_minute: 1000 }),
  ];
  const resources = [
    ...Object.entries(providers).map(([name, args]) => resource('provider', `${name}-COPY`, { ...simulator.provider(...args), labels: r.some(['zdr']) })),
    ...workloads.map((w) => w.route), resource('org', 'org-COPY', {}), resource('team', 'lab-COPY', {}), resource('team', 'guarded-COPY', {}),
    resource('guardrail', 'guardrail-COPY', { match: { team: 'guarded-COPY' }, checks: [{ type: 'regex', deny: ['unlucky'] }] }),
    resource('user', 'user-COPY', match), resource('key', 'key0-COPY', match),
    resource('key', 'key1-COPY', { ...match, ...r.pick([{}, { max_output_tokens: 100 }, { pin: { user: 'ada' } }]) }),
    ...optional.filter(() => r.below(2) === 0),
  ];
  const samples = Object.entries(JSON.parse(JSON.stringify(sampleSpecs(url, directory)).replaceAll('"lab"', '"lab-COPY"')));
  const subjects = Object.groupBy([...new Set([...resources, ...optional])].filter((x) => x.name !== 'guarded-COPY'), (x) => x.kind);
  for (const [kind, spec] of samples) subjects[kind] ??= [resource(kind, sampleName(kind), spec)];
  // Some fields are valid only in a resource of another sort.
  const variants = [
    resource('model', subjects.model[0].name, { same_as: 'openai/gpt-4o' }), resource('key', 'new-COPY', match),
    resource('budget', 'new-COPY', { match, prepaid: true }), resource('budget', 'new-COPY', { match, unit: 'usd', limit: 500, window: { every: 'month' } }),
    resource('provider', 'new-COPY', { dialect: 'openai', base_url: url, input_usd_per_mtok: 1, output_usd_per_mtok: 2 }),
    resource('backup', 'sample', { url, access_key_id: 'id', secret_access_key: { value: 'secret' } }),
    resource('setting', 'self_service', {}), resource('setting', 'offboarding', {}),
  ];
  const targets = MODELS.map(([provider, model]) => targetOf(provider, model));
  const names = Object.fromEntries(Object.entries(Object.groupBy(resources, (x) => x.kind)).map(([kind, all]) => [kind, all.map((x) => x.name)]));
  const values = {
    targets, fallbacks: targets, model: MODELS.map((m) => m[1]), models: ['route*', 'route0-COPY'], same_as: ['openai/gpt-4o-mini', 'anthropic/claude-opus-5'],
    user: ['ada', 'user-COPY'], session: ['one'], each: ['user', 'key', 'session', 'tag.tier'], require: ['user', 'session', 'tag.tier'], team: names.team,
    allowed_ips: ['127.0.0.1', '127.0.0.2'], status: [402], statuses: [422], tools: ['quorate', true, false], hash: ['ab'.repeat(32)], behaves_as: ['groq'],
    require_targets: ['zdr'], labels: ['zdr'], source: ['attempts'], group_by: ['team'], span_kind: ['tool'],
    hours: ['08:00-18:00'], above: [5], below: [5], measure: ['sum(cost)'], pins: [{ pay: 'ab'.repeat(32) }],
    // Nothing may lead outside the test.
    identity: ['none'], proxy: ['none'], directory: [path.join(directory, 'other')],
  };
  return { workloads, resources, subjects, variants, known: { names, url: `${url}/other`, values } };
}

// Returns a valid change of one field, or undefined. The node's error says which other fields the next attempt may change.
async function drawChange(r, cluster, world, kind, fields) {
  const isLocal = ({ spec }) => kind.name !== 'provider' || spec.base_url !== undefined;
  for (let i = 0, companions = []; i < ATTEMPTS; i++) {
    const variants = i < ATTEMPTS / 2 ? [] : world.variants.filter((x) => x.kind === kind.name);
    const was = r.pick(variants.length > 0 ? variants : world.subjects[kind.name] ?? [resource(kind.name, 'sample', {})]), is = structuredClone(was);
    change(r, kind, is.spec, fields, world.known, i < ATTEMPTS / 5 || variants.length > 0 ? [] : companions);
    if (isDeepStrictEqual(was, is) || !isLocal(is)) continue;
    const error = await cluster.request('POST', 'apply?dry_run=true', { resources: inCopy(0, [is]) }, cluster.nodes[0]).then(() => null, (e) => e);
    if (!error) return is;
    companions = [...companions.slice(-60), ...error.message.match(/\w+/g)];
  }
  return undefined;
}

// Returns the response to each request, and the vendors' bill.
async function serve(cluster, simulator, world, copy, changed) {
  const others = world.resources.filter((x) => x.kind !== changed?.kind || x.name !== changed.name);
  const { keys } = await cluster.apply(...inCopy(copy, changed?.spec ? [...others, changed] : others)), responses = [];
  simulator.startCaching();
  simulator.log.length = 0;
  for (const { key, headers, call: [where, body] } of inCopy(copy, world.workloads.flatMap((w) => w.requests))) {
    const authorization = `Bearer ${keys.find((k) => k.id === key)?.secret}`;
    responses.push(await post(cluster.nodes[0].gateway, where, { authorization, 'anthropic-version': '2023-06-01', ...headers }, body));
  }
  if (changed && !changed.name.includes('-COPY')) await cluster.admin('POST', 'apply', { resources: [], delete: [{ kind: changed.kind, name: changed.name }] });
  return { responses, bill: simulator.bill() };
}

async function recordedCost(cluster, { responses }) {
  const ids = responses.filter((x) => x.status !== 401).map((x) => x.headers['x-request-id']);
  const { items } = await cluster.until('the requests are recorded', async () => {
    const found = await cluster.admin('POST', 'query', { from: 'requests', filter: { field: 'id', op: 'in', value: ids } });
    return found.items.length === ids.length && found;
  });
  return items.reduce((usd, item) => usd + Number(item.cost_usd ?? 0), 0);
}

// A change without a spec is a deletion. Returns undefined if another resource still needs that one.
async function forecast(cluster, since, changed) {
  const file = path.join(cluster.dir, 'change.yaml'), { kind, name, spec } = inCopy(0, changed);
  fs.writeFileSync(file, JSON.stringify({ kind, name, spec }));
  const { code, out, err } = await cluster.ctl(...spec ? ['diff', '-f', file] : ['delete', kind, name],
    ...`--replay ${since} --fail-on refusals --fail-on cost=+10% --fail-on unknown -o json`.split(' '));
  assert.ok(out !== '' || (!spec && code === 1), err);
  return out === '' ? undefined : { changed, passed: code === 0, report: JSON.parse(out).replay };
}

async function harmOf(cluster, before, after, { kind, spec = {} }) {
  const isTimed = (x) => x.status === 429 && Object.keys(spec).some((field) => field.endsWith('_per_second'));
  const i = after.responses.findIndex((x, at) => x.status !== 200 && before.responses[at].status === 200 && !isTimed(x));
  if (i >= 0) return `route${Math.floor(i / TURNS)} gets ${after.responses[i].status} ${after.responses[i].text}`;
  // A team can turn its records off, but it has no prices of its own.
  const [was, is] = kind === 'team' ? [before.bill, after.bill] : [before.usd, await recordedCost(cluster, after)];
  return is > 1.15 * was ? `the cost rises from ${was} to ${is} USD` : undefined;
}

async function runSeed(t, seed, simulator, totals) {
  const r = random(Math.imul(seed, 0x9e3779b1)), cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  await cluster.until('the newest fields are accepted', async () => {
    const { feature_level: level, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return level === known;
  });
  const { kinds } = await cluster.admin('GET', 'schema'), world = drawWorld(r, simulator, cluster.dir);
  const since = Date.now(), before = await serve(cluster, simulator, world, 0);
  before.usd = await recordedCost(cluster, before);
  // Some changes are valid only until the ledger knows of the spending.
  for (const { name } of inCopy(0, world.resources.filter((x) => x.kind === 'budget' && before.usd > 0))) {
    await cluster.until('the spending is reported', async () => (await cluster.admin('GET', `budgets/${name}/status`)).spent > 0);
  }
  const named = (name) => kinds.find((kind) => kind.name === name), route = named('route');
  const draws = [
    ...[...COMMON_KINDS, ...COMMON_KINDS].map(named).map((kind) => ({ kind, fields: randomPath(r, kind), group: 'common' })),
    ...['targets', 'targets', 'fallbacks'].map((name) => ({ kind: route, fields: route.fields.filter((f) => f.name === name), group: 'moves' })),
    ...kinds.flatMap((kind) => pathsOf(kind).map((fields) => ({ kind, fields, group: 'sweep' }))).filter((_, i) => i % SWEEP_SEEDS === seed % SWEEP_SEEDS),
    { group: 'deletions' },
  ];
  for (const draw of draws) {
    const changed = draw.kind ? await drawChange(r, cluster, world, draw.kind, draw.fields) : { ...r.pick(world.resources), spec: undefined };
    totals.push(Object.assign(draw, changed && await forecast(cluster, since, changed)));
  }
  const passed = draws.filter((draw) => draw.passed), faults = [], results = [];
  for (const [i, { changed }] of passed.entries()) results.push(await serve(cluster, simulator, world, i + 1, changed));
  for (const [i, { changed, report }] of passed.entries()) {
    const harm = await harmOf(cluster, before, results[i], changed);
    if (harm) faults.push(`${JSON.stringify(changed)} passed with ${report.proposed.usd_high} for ${report.present.usd} USD, but ${harm}`);
  }
  const rules = world.resources.filter((x) => ['model', 'budget', 'key'].includes(x.kind));
  assert.ok(faults.length === 0, [...faults, ...world.workloads.map((w) => w.text), JSON.stringify(rules)].join('\n'));
}

test('a preview that passes does no harm', { skip: listsMissing }, async (t) => {
  const simulator = await Simulator.start(), totals = [];
  t.after(() => simulator.stop());
  // A target fails again for the same requests. No forecast can know that of one which was never tried.
  simulator.respond = ({ headers, body }) =>
    (headers.authorization?.endsWith('.flaky') && JSON.stringify(body).includes(`unlucky at flaky ${body.model}`) ? { status: 503 } : { outputTokens: 400, searches: 1 });
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) await t.test(`seed ${seed}`, (one) => runSeed(one, seed, simulator, totals));

  const isJudged = (draw) => draw.report?.unknown.length === 0, groups = Object.groupBy(totals, (draw) => draw.group);
  const nameOf = ({ kind, fields }) => [kind, ...fields].map((x) => x.name).join('.'), count = (draws, has) => draws.filter(has).length;
  for (const [group, draws] of Object.entries(groups)) {
    console.log(`${group}: ${draws.length} drawn, ${count(draws, (x) => x.report)} valid, ${count(draws, isJudged)} judged, ${count(draws, (x) => x.passed)} passed`);
  }
  const reasons = totals.filter((x) => x.group === 'common' && x.report && !isJudged(x))
    .map(({ kind, report }) => `${kind.name}.${report.not_judged[0]?.fields ?? `(${(report.unknown_requests[0] ?? report.unknown[0]).code})`}`);
  console.log(`Not judged: ${Object.entries(Object.groupBy(reasons.sort(), String)).map(([reason, all]) => `${reason} ${all.length}`).join(', ')}`);
  console.log(`No valid value was found for: ${totals.filter((x) => x.group === 'sweep' && !x.report).map(nameOf).join(' ')}`);
  assert.ok(totals.some((draw) => draw.passed), 'no change passed');
  if (SEEDS >= SWEEP_SEEDS) {
    assert.ok(count(groups.common, isJudged) >= 0.8 * count(groups.common, (x) => x.report), 'fewer than four of five common changes were judged');
    assert.ok(count(groups.sweep, (x) => x.report) >= 0.9 * groups.sweep.length, 'too many fields were not tried; add values for them');
  }
});
