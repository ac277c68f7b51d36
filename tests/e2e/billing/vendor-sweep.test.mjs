// Requests every priced model of every vendor from the simulator, under a hard budget and with default settings.
//
//   SEED=N selects other requests, MODELS=REGEX only some VENDOR/MODEL names, and VERBOSE=1 lists every model that is not served.
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { random } from '../lib/query-model.mjs';

import { inParallel, post, underestimated } from '../lib/vendors/client.mjs';
import { publishedLists } from '../lib/vendors/lists.mjs';
import { wav } from '../lib/vendors/media.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const SEED = Number(process.env.SEED ?? 1);
const SELECTED = new RegExp(process.env.MODELS ?? '');
const TEAMS = 8;
const BEST_KNOWN = `openai anthropic gemini vertex bedrock azure openrouter xai deepseek mistral groq together fireworks cohere perplexity alibaba moonshot zai
  cerebras deepinfra`.split(/\s+/);
const CAP = 2;
const TEXT_MODES = ['chat', 'responses', 'completion'];

// Why a current model of those vendors may be refused, as patterns of "VENDOR/MODEL: ERROR". They count against the 95 %.
const EXCUSES = [
  /^(?!bedrock\/.*(titan-embed|cohere\.embed)).*(requires a provider with the dialect|only the embedding formats)|Only the rawPredict method/, // The gateway lacks the vendor's API for it, with or without a budget.
  /allowance/, // It does work that no request can limit.
  /^(bedrock\/.*pegasus|gemini\/lyria|vertex\/medlm|fireworks\/.*(flux|diffusion|playground|SSD)).*no price/, // It is billed by a unit that responses do not report.
];

const form = (model) => Buffer.concat([`--b\r\ncontent-disposition: form-data; name="model"\r\n\r\n${model}\r\n`,
  '--b\r\ncontent-disposition: form-data; name="file"; filename="a.wav"\r\ncontent-type: audio/wav\r\n\r\n', wav(12), '\r\n--b--\r\n'].map((part) => Buffer.from(part)));

// The request for each mode of the lists, as [path, body].
const REQUESTS = {
  chat: ({ model, text, limit, limitField, stream }) => ['/v1/chat/completions',
    { model, messages: [{ role: 'user', content: text }], [limitField]: limit, ...(stream && { stream, stream_options: { include_usage: true } }) }],
  responses: ({ model, text, limit, stream }) => ['/v1/responses', { model, input: text, max_output_tokens: limit, stream }],
  completion: ({ model, text, limit }) => ['/v1/completions', { model, prompt: text, max_tokens: limit }],
  geminiMedia: ({ model, text, limit, modality }) => [`/v1beta/models/${model}:generateContent`,
    { contents: [{ role: 'user', parts: [{ text }] }], generationConfig: { maxOutputTokens: limit && 2048, responseModalities: [modality] } }],
  embedding: ({ model, text }) => ['/v1/embeddings', { model, input: text }],
  rerank: ({ model, text }) => ['/v1/rerank', { model, query: 'Which?', documents: [text, 'Another.'] }],
  moderation: ({ model, text }) => ['/v1/moderations', { model, input: text }],
  image_generation: ({ model, text }) => ['/v1/images/generations', { model, prompt: text }],
  audio_speech: ({ model, text }) => ['/v1/audio/speech', { model, input: text, voice: 'alloy' }],
  audio_transcription: ({ model }) => ['/v1/audio/transcriptions', form(model)],
};

// The lists also have entries for image sizes, kinds of deployment, commitments and price classes, which no request can name.
function isModelName({ vendor, name }) {
  if (vendor === 'openrouter' || vendor === 'vercel') return name.includes('/');
  return !/(\d|max)-x-|-commitment\/|^\*|^(invoke|mantle|us|eu|global|global-standard)\/|^(together|fireworks)-ai-| /.test(name);
}

const isGeminiMedia = ({ vendor, name, mode }) => ['gemini', 'vertex'].includes(vendor) && /^gemini/.test(name) && ['image_generation', 'audio_speech'].includes(mode);

function dialectOf(model) {
  if (model.vendor === 'vertex') return /^claude/.test(model.name) ? 'anthropic' : /\/|-maas$|^(grok|muse)/.test(model.name) ? 'openai' : 'gemini';
  return isGeminiMedia(model) ? 'gemini' : undefined;
}

const providerName = (model) => [model.vendor, dialectOf(model), model.region].filter(Boolean).join('-');
const label = (model) => `${model.vendor}/${model.region ? `${model.region}/` : ''}${model.name}`;

// Returns an outcome's error without the names and amounts in it.
const reasonOf = ({ model, error }) => `${model.mode}: ${error}`.replaceAll(`${providerName(model)}/${model.name}`, 'MODEL').replace(`model ${model.name}`, 'model')
  .replace(`but ${providerName(model)} `, 'but it ').replace(/ (small-)?team\d\/[sc]\d+( \(.*?\))?/g, '').replace(/\d[\d.,]*(?= (USD|(more )?tokens))/g, 'N');

function summary(outcomes) {
  const groups = Map.groupBy(outcomes, reasonOf);
  return [...groups].sort((a, b) => b[1].length - a[1].length).map(([text, group]) => {
    const names = [...new Set(group.map((o) => label(o.model)))];
    return `${names.length} models: ${text}\n    ${process.env.VERBOSE || names.length <= 12 ? names.join(' ') : `${names.slice(0, 12).join(' ')} ...`}`;
  }).join('\n');
}

describe('every priced model under hard budgets of 1,000 and 2 USD', { skip: listsMissing }, () => {
  let cluster, simulator, priced, models, billsUnderCap;
  const outcomes = [], capped = [];

  // Speech is relayed before its cost is known, so no header has the cost.
  const recordedCharge = async (session) => Number((await cluster.until('the request has a record', async () =>
    (await cluster.admin('POST', 'query', { from: 'requests', filter: `session=${session}` })).items[0])).cost_usd);

  async function ask(model, key, session, options) {
    const { limit, stream } = options;
    const mode = isGeminiMedia(model) && (limit || model.mode === 'audio_speech') ? 'geminiMedia' : model.mode;
    const [path, body] = REQUESTS[mode]({ model: `${providerName(model)}/${model.name}`, ...options, modality: model.mode === 'audio_speech' ? 'AUDIO' : 'IMAGE' });
    const headers = { authorization: `Bearer ${key}`, 'x-quorate-session': session, ...(stream && { 'x-quorate-include-cost': '1' }),
      ...(Buffer.isBuffer(body) && { 'content-type': 'multipart/form-data; boundary=b' }) };
    const response = await post(cluster.nodes[0].gateway, path, headers, body);
    const error = response.status === 200 ? /"error":\s*\{.*/.exec(response.text)?.[0] : `${response.status} ${/"message":\s*"(.*?[^\\])"/.exec(response.text)?.[1] ?? response.text}`;
    const charge = Number(stream ? [...response.text.matchAll(/"cost":\s*([\d.e-]+)/g)].at(-1)?.[1] : response.headers['x-quorate-cost-usd']);
    return { model, limit, stream, error, charge: mode === 'audio_speech' && !error ? await recordedCharge(session) : charge };
  }

  before(async () => {
    [cluster, simulator] = await Promise.all([Cluster.start({ nodes: 1 }), Simulator.start()]);
    const vendors = JSON.parse((await cluster.ctlOffline('provider', 'vendors', '-o', 'json')).out).map((vendor) => vendor.name);
    priced = vendors.flatMap((vendor) => publishedLists().modelsOf(vendor)).filter((m) => m.quotes.length > 0 && isModelName(m) && SELECTED.test(label(m)));
    models = priced.filter((model) => model.mode in REQUESTS);
    const providers = new Map(models.map((m) => [providerName(m), simulator.provider(m.vendor, { dialect: dialectOf(m), region: m.region })]));
    const teams = Array.from({ length: TEAMS }, (_, i) => `team${i}`);
    await cluster.apply(...[...providers].map(([name, spec]) => ({ kind: 'provider', name, spec })), ...teams.flatMap((name) => [
      { kind: 'team', name, spec: { quotas: { each_values: 10000 } } },
      { kind: 'budget', name, spec: { match: { team: name }, each: 'session', unit: 'usd', limit: 1000, window: { every: 'once' } } }]));
    const keys = await Promise.all(teams.map(async (team) => (await cluster.key({ team })).secret));
    const r = random(SEED);
    const plans = models.map((model, index) => ({ model, index, text: 'Tell me more. '.repeat(5 + r.below(40)), limit: 16 + r.below(500), streams: r.below(4),
      limitField: r.below(3) === 0 || model.vendor === 'openai' ? 'max_completion_tokens' : 'max_tokens' }));
    await inParallel(plans, 24, async (plan) => {
      const { model, index, text, limit, limitField, streams } = plan;
      const limits = TEXT_MODES.includes(model.mode) || isGeminiMedia(model) ? [Math.min(limit, model.output ?? limit), undefined] : [undefined];
      for (const [i, each] of limits.entries()) {
        const stream = i === streams && ['chat', 'responses'].includes(model.mode);
        const outcome = await ask(model, keys[index % TEAMS], `s${index}`, { text, limit: each, limitField, stream });
        outcomes.push(outcome);
        plan.needsAllowance ||= outcome.error?.includes('allowance');
      }
    });
    // A model that needs an allowance counts as not served, but its charge is checked too.
    await cluster.apply({ kind: 'team', name: 'allowed', spec: {} },
      { kind: 'budget', name: 'allowed', spec: { match: { team: 'allowed' }, unit: 'usd', limit: 1e5, window: { every: 'once' }, hosted_tool_allowance: 100 } });
    const { secret } = await cluster.key({ team: 'allowed' });
    for (const { model, text, limit, limitField } of plans.filter((plan) => plan.needsAllowance)) {
      outcomes.push(await ask(model, secret, 'allowed', { text, limit, limitField }));
    }
    await simulator.idle();
    // The requests for one model follow each other, so its bills are in the same order.
    const bills = Map.groupBy(simulator.log.filter((entry) => !entry.refusal), (entry) => `${entry.vendor} ${entry.region} ${entry.requested}`);
    for (const o of outcomes.filter(({ error }) => !error)) {
      const entries = bills.get(`${o.model.vendor} ${o.model.region} ${o.model.name}`) ?? [];
      o.bill = entries.shift();
      // The request without a limit is the model's last. If the gateway's limit has cut it off, it was repeated.
      if (!o.limit && entries.length > 0) o.bill = { ...o.bill, usd: o.bill.usd + entries.shift().usd };
    }

    // Each model also gets one request with the SDKs' defaults, under a cap like that of the README. It costs all that it may.
    const first = simulator.log.length;
    await cluster.apply(...teams.flatMap((team) => [{ kind: 'team', name: `small-${team}`, spec: { quotas: { each_values: 10000 } } },
      { kind: 'budget', name: `small-${team}`, spec: { match: { team: `small-${team}` }, each: 'session', unit: 'usd', limit: CAP, window: 'day', clamp: true } }]));
    const smallKeys = await Promise.all(teams.map(async (team) => (await cluster.key({ team: `small-${team}` })).secret));
    await inParallel(plans, 24, async ({ model, index, text, limitField }) => {
      capped.push(await ask(model, smallKeys[index % TEAMS], `c${index}`, { text, limitField }));
    });
    await simulator.idle();
    billsUnderCap = simulator.log.slice(first);
  });

  after(() => Promise.all([cluster?.stop(), simulator?.stop()]));

  test('at least 95 % are served', () => {
    const refused = outcomes.filter((o) => o.error), count = models.length - new Set(refused.map((o) => o.model)).size;
    const others = Map.groupBy(priced.filter((model) => !(model.mode in REQUESTS)), (model) => model.mode);
    console.log(`Seed ${SEED}: ${count} of ${models.length} models were served (${(100 * count / models.length).toFixed(1)} %), in ${outcomes.length} requests.`);
    console.log(`The simulator has no API for: ${[...others].map(([mode, group]) => `${group.length} ${mode}`).join(', ')}.`);
    console.log(summary(refused));
    assert.ok(count >= 0.95 * models.length, `only ${count} of ${models.length}`);
  });

  test('under 2 USD, most are served and none is billed more', () => {
    const share = (group) => group.filter((o) => !o.error).length / group.length;
    const line = ([vendor, group]) => `${vendor} ${Math.floor(100 * share(group))} % of ${group.length}`;
    console.log(`Served under ${CAP} USD: ${[['all', capped], ...Map.groupBy(capped, (o) => o.model.vendor)].map(line).join(', ')}.`);
    if (process.env.VERBOSE) console.log(summary(capped.filter((o) => o.error)));
    assert.deepEqual(billsUnderCap.filter((entry) => entry.usd > CAP).map((entry) => `${entry.vendor}/${entry.requested} ${entry.usd}`), []);
    assert.ok(share(capped) >= 0.8, line(['only', capped]));
    const neverServed = new Set(outcomes.filter((o) => o.error).map((o) => o.model));
    const withoutCure = capped.filter((o) => o.error && !neverServed.has(o.model) && !/needs [\d.]+ USD.*(allowance|raise|larger)/i.test(o.error));
    assert.ok(withoutCure.length === 0, summary(withoutCure));
  });

  test('every current model of the twenty best-known vendors is served, unless it is excused', () => {
    const refused = outcomes.filter(({ error, model }) => error && BEST_KNOWN.includes(model.vendor) && !model.retired &&
      !EXCUSES.some((excuse) => excuse.test(`${label(model)}: ${error}`)));
    assert.ok(refused.length === 0, summary(refused));
  });

  test('the charge is within 1 % of the bill, and never below it if the vendor reports no usage', () => {
    const isRight = ({ charge, bill }) => bill && charge >= 0.99 * bill.usd && (!bill.reported || charge <= 1.01 * bill.usd + 1e-9);
    const wrong = outcomes.filter((o) => !o.error && !isRight(o));
    const quotes = ({ quotes, disputed }) => [quotes[0], ...disputed].map((q) => `${q.list} ${['input', 'output'].map((kind) => +(1e6 * (q.rate(kind) ?? 0)).toFixed(6)).join('/')}`);
    console.log(`The lists disagree on ${models.filter((model) => model.disputed.length > 0).length} models.`);
    assert.ok(wrong.length === 0, wrong.map(({ model, limit, stream, charge, bill }) => `${label(model)} (${model.mode}, limit ${limit}${stream ? ', streamed' : ''}): ` +
      `charged ${charge}, billed ${bill?.usd.toPrecision(6)} for ${JSON.stringify(bill?.usage, (_, n) => n || undefined)} ${bill?.tier ?? ''}; ${quotes(model).join(', ')}`).join('\n'));
  });

  test('no request costs more than was reserved', async () => {
    const metrics = await (await fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/metrics`, { headers: { authorization: `Bearer ${cluster.token}` } })).text();
    assert.equal(/^quorate_quota_overrun_total (\d+)/m.exec(metrics)[1], '0', await underestimated(cluster));
  });
});
