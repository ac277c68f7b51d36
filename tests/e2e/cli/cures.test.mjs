// Provokes the refusals that configuration causes, pastes each one's command into a shell, and repeats the request.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import { json } from 'node:stream/consumers';
import test, { after } from 'node:test';
import { allFeatures, ask, closeConnections, keys, send } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { curesOf, paste, runCure } from '../lib/cures.mjs';
import { refusesList } from '../lib/provider.mjs';

const server = http.createServer(async (req, res) => {
  if (req.url.startsWith('/v1/files')) { res.writeHead(200, { 'content-type': 'application/json' }).end('{"object":"list","data":[]}'); return; }
  if (refusesList(req, res)) return;
  const { model, messages } = await json(req);
  if (!messages) { res.writeHead(200, { 'content-type': 'application/json' }).end('{"data":[{"b64_json":"AAAA"}]}'); return; }
  if (messages[0].content === 'drop') { res.destroy(); return; }
  res.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(req.url.endsWith('/messages')
    ? { id: 'm', type: 'message', role: 'assistant', model, content: [{ type: 'text', text: 'Hi' }], stop_reason: 'end_turn', usage: { input_tokens: 10, output_tokens: 10 } }
    : { model, choices: [{ index: 0, message: { role: 'assistant', content: 'Hi' }, finish_reason: 'stop' }], usage: { prompt_tokens: 10, completion_tokens: 10 } }));
});
await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
const cluster = await Cluster.start({ nodes: 3 }), node = cluster.nodes[1];
after(async () => { closeConnections(); server.closeAllConnections(); server.close(); await cluster.stop(); });
await allFeatures(cluster);
const provider = (name, vendor, more) => ({ kind: 'provider', name, spec: { behaves_as: vendor, base_url: `http://127.0.0.1:${server.address().port}/v1`,
  allow_private: true, api_key: { value: 'mock-credential' }, ...more } });
const model = (name, spec) => ({ kind: 'model', name, spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 20, max_output_tokens: 128000, ...spec } });
await cluster.apply(provider('xai', 'xai'), provider('openrouter', 'openrouter'), provider('anthropic', 'anthropic'), provider('openai', 'openai'),
  provider('slow', 'openai', { requests_per_hour: 1 }),
  provider('shared', 'openai', { requests_per_hour: 2, shares: [{ match: { 'tag.class': 'gold' }, guaranteed: 50, unlent: 100 }] }),
  model('openai/plain'), model('openai/blind'), model('openai/fee', { request_usd: 3 }), model('xai/thinker', { max_input_tokens: 500000 }), model('xai/endless'),
  { kind: 'route', name: 'strict', spec: { targets: [{ provider: 'anthropic', model: 'claude-haiku-4-5' }] } },
  { kind: 'setting', name: 'self_service', spec: { enabled: true } });

let teams = 0;
const usd = (limit, more) => ({ unit: 'usd', limit, window: { every: 'day' }, ...more });
// Returns a new team's name and key. Its first budget has the same name.
async function setUp({ budgets = [], limit, team = {}, key = {}, name = `t${teams++}` }) {
  await cluster.apply({ kind: 'team', name, spec: team }, ...limit ? [{ kind: 'limit', name, spec: { match: { team: name }, ...limit } }] : [],
    ...budgets.map((spec, i) => ({ kind: 'budget', name: name + 'x'.repeat(i), spec: { match: { team: name }, ...spec } })));
  const { secret } = await cluster.key({ team: name, can: ['delegate'], ...key });
  await cluster.caughtUp();
  return { name, secret };
}
async function refusal(request) {
  const { status, body } = await request();
  assert.ok(status >= 400 && status < 500, `${status}`);
  assert.ok(curesOf(body.error.message).length <= 1, body.error.message);
  return body.error.message;
}
// A node hears of a new limit with its next lease, which may take a moment.
const served = (request) => cluster.until('the request is served', async () => {
  const { status, body } = await request();
  assert.ok(status < 300, body.error?.message);
  return true;
}, 10000);
async function cured(request, expected, options) {
  const message = await refusal(request);
  assert.match(message, expected);
  await runCure(cluster, message, options);
  await served(request);
}
function tokenFile(secret) {
  const file = path.join(cluster.dir, 'own.token');
  fs.writeFileSync(file, secret);
  return { QUORATE_TOKEN_FILE: file };
}

const OPEN = { max_tokens: undefined }, SEARCH = { web_search_options: {} }, BIAS = { logprobs: true };
const FILE = { messages: [{ role: 'user', content: [{ type: 'file', file: { file_data: 'data:application/pdf;base64,AAAA', filename: 'a.pdf' } }] }] };
const ODD = 'o\'hara;$(false)"&';
const CASES = {
  'a spent budget': { budgets: [usd(4)], model: 'openai/fee', first: true, cure: /limit=9\.1`/ },
  'a budget of zero': { budgets: [usd(0)], cure: /limit=0\.01`/ },
  'a budget with the longest name': { name: 'n'.repeat(128), budgets: [usd(0)], cure: /set budget n{128} limit/ },
  'a budget of tokens': { budgets: [usd(5, { unit: 'tokens' })], cure: /limit=\d+`/ },
  'a budget of requests': { budgets: [usd(1, { unit: 'requests' })], first: true, cure: /limit=3`/ },
  'a long output': { budgets: [usd(1, { clamp: false })], body: OPEN, cure: /clamp=true`/ },
  'a long output, where clamp is not enough': { budgets: [usd(0.002, { clamp: false })], body: OPEN, cure: /clamp=true limit=/ },
  'a share': { budgets: [usd(10, { max_request_share: 0.1 })], model: 'openai/fee', cure: /max_request_share=0\.34`/ },
  'a share of too little': { budgets: [usd(1, { max_request_share: 0.1 })], model: 'openai/fee', cure: /share=0\.\d+ limit=/ },
  "one user's budget": { budgets: [usd(1, { each: 'user' })], user: ODD, model: 'openai/fee', cure: /budget override '/ },
  'a rolling budget for each key': { budgets: [usd(4, { each: 'key', window: { every: 'rolling 1h' } })], model: 'openai/fee', first: true, cure: /--until 3600s/ },
  'a budget that the caller cannot read': { budgets: [usd(0.77, { match: { user: 'eve' } })], user: 'eve', model: 'openai/fee', cure: /limit\+=7`/ },
  'hidden reasoning': { budgets: [usd(2)], model: 'xai/thinker', body: OPEN, cure: /allowance=0\.25`/ },
  'hidden reasoning under a tiny budget': { budgets: [usd(0.1, { hosted_tool_allowance: 0.01 })], model: 'xai/thinker', cure: /allowance- allowance=0\.25 limit=/ },
  'an allowance above the limit': { budgets: [usd(2, { allowance: 5 })], model: 'xai/thinker', cure: /not below the budget's limit.*allowance=0\.25`/ },
  'a router': { budgets: [usd(2)], model: 'openrouter/openrouter/auto', cure: /allowance=0\.25`/ },
  'endless reasoning': { budgets: [usd(2)], model: 'xai/endless', cure: /allowance=0\.25`/ },
  'a hosted tool under two budgets': { budgets: [usd(2), usd(1e6, { unit: 'tokens' })], body: SEARCH, cure: / && / },
  'a hosted tool under a tiny budget': { budgets: [usd(0.1)], body: SEARCH, cure: /allowance=0\.05`/ },
  'a file of unknown size': { budgets: [usd(2)], model: 'openai/blind', body: FILE, cure: /max_input_tokens=TOKENS/ },
  'a model without a price': { budgets: [usd(2)], model: 'openai/new:8b', cure: /=PRICE/ },
  'a tier without a price': { budgets: [usd(2)], model: 'openai/blind', body: { service_tier: 'priority' }, cure: /priority_multiplier=FACTOR/ },
  'a listed model without the tier': { budgets: [usd(2)], model: 'openai/gpt-4o-mini', body: { service_tier: 'ultrafast' }, cure: /ultrafast_multiplier=FACTOR/ },
  'a prepaid budget': { budgets: [{ prepaid: true }], model: 'openai/fee', cure: /credit add \w+ 7usd --id/ },
  'a new customer': { budgets: [{ prepaid: true, each: 'user' }], user: `a ${ODD}`, model: 'openai/fee', cure: /--customer=/ },
  'a rate of requests': { limit: { requests_per_hour: 1 }, first: true, cure: /requests_per_hour=3`/ },
  'a rate of tokens for each key': { limit: { each: 'key', tokens_per_hour: 100, estimate_tokens: false }, body: OPEN, cure: /tokens_per_hour=\d+`/ },
  "a provider's rate": { model: 'slow/gpt-4o-mini', first: true, cure: /set provider slow/ },
  "a share of a provider's rate": { model: 'shared/gpt-4o-mini', first: true, cure: /the share other.*set provider shared/ },
  'the models of a key and its team': { team: { models: ['xai/*'] }, key: { models: ['xai/thinker'] }, cure: /set team .* && .*set key/ },
  'a parameter on a route': { model: 'strict', body: BIAS, cure: /set route strict unsupported=drop/ },
  'a parameter without a route': { budgets: [usd(2)], model: 'anthropic/claude-haiku-4-5', body: BIAS, cure: /unsupported=drop`/ },
  'a parameter with a bare name': { key: { models: ['anthropic/*'] }, model: 'claude-haiku-4-5', body: BIAS, cure: /unsupported=drop && / },
};
for (const [name, c] of Object.entries(CASES)) {
  test(name, async () => {
    const { secret } = await setUp(c);
    const request = () => ask(node, secret, c.model ?? 'openai/plain', c.body, c.user ? { 'x-quorate-user': c.user } : {});
    if (c.first) await served(request);
    await cured(request, c.cure);
  });
}

test('an image without a price', async () => {
  const { secret } = await setUp({ budgets: [usd(20)] });
  await cured(() => send(node, secret, 'POST', '/v1/images/generations', { model: 'openai/painter', prompt: 'A cat' }), /image_usd=PRICE/);
});

test('an overspent budget, one with an override, and one with a negative grant', async () => {
  for (const [change, cure] of [[['adjust', '-50usd'], /limit=57`/], [['override', '1', '--until', '1h'], /budget override/],
    [['override', '-4.5'], /budget override \S+ \+/]]) {
    const { name, secret } = await setUp({ budgets: [usd(5)] });
    assert.equal((await cluster.ctl('budget', change[0], name, ...change.slice(1), '--reason', 'test')).code, 0);
    await cluster.caughtUp();
    await cured(() => ask(node, secret, 'openai/fee'), cure);
  }
});

test('a user asks for more', async () => {
  const { secret } = await setUp({ budgets: [usd(1, { each: 'user' })], key: { pin: { user: 'ada' } } });
  const request = () => ask(node, secret, 'openai/fee');
  await runCure(cluster, await refusal(request), { who: /you$/, env: tokenFile(secret) });
  const [{ id }] = JSON.parse((await cluster.ctl('budget', 'requests', '-o', 'json')).out);
  assert.equal((await cluster.ctl('budget', 'approve', String(id))).code, 0);
  await served(request);
});

test('a parent tops up its child', async () => {
  const { secret } = await setUp({}), { key } = (await keys(node, secret, 'POST', '', { amount: '1usd' })).body;
  await cured(() => ask(node, key, 'openai/fee'), /top-up/, { who: /parent/, env: { QUORATE_KEY: secret, QUORATE_TOKEN_FILE: '' } });
});

test('an amount that cannot be set aside', async () => {
  for (const each of [undefined, 'key']) {
    const { secret } = await setUp({ budgets: [usd(100), usd(1, { each })] });
    await cured(() => keys(node, secret, 'POST', '', { amount: '3usd', set_aside: true }), /set budget t\d+x limit\+=6`/);
  }
});

test("a list of the team's files", async () => {
  const { secret } = await setUp({ key: { models: ['openai/plain'] } });
  await cured(() => send(node, secret, 'GET', '/v1/files'), /models\+=files/);
});

test('run prints the command that repeats it, but no secret', async () => {
  const env = { QUORATE_KEY: (await setUp({})).secret, MY_TOKEN: 'kept-to-myself' };
  const program = (name, more) => `sh -c 'curl -sf "$OPENAI_BASE_URL/chat/completions" --oauth2-bearer "$OPENAI_API_KEY" -d "$0"' '${
    JSON.stringify({ model: name, messages: [{ role: 'user', content: 'Hi' }], ...more })}'`;
  for (const [flags, name, more] of [['', 'openai/fee'], ['', 'xai/thinker'], ['', 'openai/plain', SEARCH], ["--models 'xai/*'", 'openai/plain']]) {
    const { code, err } = await paste(cluster, `quoratectl run --budget 0.5usd --name job ${flags} -- ${program(name, more)}`, env);
    assert.notEqual(code, 0);
    assert.match(await runCure(cluster, err, { env }), /^quoratectl run --budget [\d.]+usd .*--name job -- sh /);
  }
  for (const secret of ['$MY_TOKEN', 'http://ann:for-myself@127.0.0.1']) {
    const { err } = await paste(cluster, `quoratectl run --budget 1usd -- ${program('openai/fee')} ${secret}`, env);
    assert.match(err, /-- COMMAND`/);
    assert.doesNotMatch(err, /myself/);
  }
});

test('rights and quotas', async () => {
  const { secret } = await setUp({ key: { can: [] }, team: { quotas: { child_keys: 1, prompts: 1, each_values: 1 } }, budgets: [usd(5, { each: 'user' })] });
  const child = () => keys(node, secret, 'POST', '', { amount: '1usd' });
  const prompt = (name) => () => send(node, secret, 'POST', '/api/public/v2/prompts', { name, prompt: 'Hi' });
  const user = (name) => () => ask(node, secret, 'openai/plain', {}, { 'x-quorate-user': name });
  await cured(child, /can\+=delegate/);
  await cured(child, /quotas\.child_keys=2/);
  await cured(() => send(node, secret, 'GET', '/api/public/traces'), /can\+=read/);
  await cured(prompt('a'), /can\+=prompts/);
  await cured(prompt('b'), /quotas\.prompts=2/);
  await served(user('a'));
  await cured(user('b'), /quotas\.each_values=2/);
});

test('a customer gets no command but the one for their own credit', async () => {
  const { name, secret } = await setUp({ budgets: [{ prepaid: true, each: 'user' }, usd(4)], key: { models: ['openai/*'] } });
  const call = (...args) => () => ask(node, secret, args[0], args[1], { 'x-quorate-user': 'Ada L' });
  assert.equal((await cluster.ctl('credit', 'add', name, '1usd', '--customer', 'Ada L', '--id', 'paid')).code, 0);
  await cured(call('openai/fee'), /--customer='Ada L'/);
  for (const request of [call('openai/fee'), call('xai/thinker'), call('openai/unknown'), call('openai/plain', SEARCH)]) {
    assert.deepEqual(curesOf(await refusal(request)), []);
  }
});

test("a client's text cannot widen or break a command", async () => {
  const { secret } = await setUp({ budgets: [usd(0, { each: 'user' })], key: { models: ['openai/plain'] } });
  for (const name of ['*', 'a,xai/thinker', '[a]', '$(id)']) assert.deepEqual(curesOf(await refusal(() => ask(node, secret, name))), []);
  assert.deepEqual(curesOf(await refusal(() => ask(node, secret, 'openai/plain', {}, { 'x-quorate-user': 'a`b' }))).filter((c) => /override/.test(c.command)), []);
});

test('set warns of an allowance above the limit, and creates no route by mistake', async () => {
  const { name } = await setUp({ budgets: [usd(2)] });
  assert.match((await cluster.ctl('set', 'budget', name, 'allowance=5')).err, /allowance is not below its limit/);
  assert.notEqual((await cluster.ctl('set', 'route', 'mistyped', 'unsupported=drop')).code, 0);
});

test("a refusal names another node's doubt if that is the cause", async () => {
  const { name, secret } = await setUp({ budgets: [usd(4, { clamp: false })] }), request = () => ask(node, secret, 'openai/fee');
  await ask(cluster.nodes[0], secret, 'openai/plain', { ...OPEN, messages: [{ role: 'user', content: 'drop' }] });
  await cluster.until('the doubt is reported', async () => /would fit without 2\.5\d USD of doubt/.test(await refusal(request)), 10000);
  assert.match(await refusal(request), new RegExp(`budget resolve --doubt ${name} --reason outage\\.`));
  assert.doesNotMatch(await refusal(() => ask(node, secret, 'xai/thinker')), /doubt/);
  await cured(request, /doubt/);
});
