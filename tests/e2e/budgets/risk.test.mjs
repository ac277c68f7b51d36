// What calls may put at risk of a hard budget on three nodes: output limits, stakes, and the limits that vendors count.
import assert from 'node:assert/strict';
import http from 'node:http';
import { json } from 'node:stream/consumers';
import test, { after } from 'node:test';
import { metric } from '../lib/chat.mjs';
import { allFeatures, closeConnections, send } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { refusesList } from '../lib/provider.mjs';

// A prompt "#12" gets so many tokens, within its limit. "#hold" waits for its release, and "#break" loses its connection.
// "#flaky" gets an error at the provider that errs, and elsewhere loses its connection. Anything else is a probe, which is rejected,
// or lost at the provider that is down.
const asked = [], down = { name: null, probes: 0 }, errs = { name: null, times: 0, seconds: 0 };
const vendor = http.createServer(async (q, r) => {
  if (refusesList(q, r)) return;
  const body = await json(q), what = /^#(\w+)/.exec(body.messages?.[0].content)?.[1], limit = body.max_tokens ?? body.max_completion_tokens;
  const reply = (status, document) => r.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(document));
  if (!what && q.url.startsWith(`/${down.name}/`)) {
    down.probes++;
    return void r.destroy();
  }
  if (!what) return void reply(400, { error: { message: 'Not this.' } });
  const release = () => reply(200, { model: body.model, choices: [{ index: 0, finish_reason: 'stop', message: { role: 'assistant', content: 'Hi' } }],
    usage: { prompt_tokens: 5, completion_tokens: Math.min(Number(what) || 1, limit ?? Infinity) } });
  const isErring = q.url.startsWith(`/${errs.name}/`);
  asked.push({ what, limit, release, lose: () => r.destroy(), url: q.url });
  if (what === 'flaky' && isErring && errs.times-- > 0) {
    if (errs.seconds) r.setHeader('retry-after', errs.seconds);
    reply(errs.seconds ? 503 : 500, { error: { message: 'Internal server error' } });
  } else if (what === 'break' || (what === 'flaky' && !isErring)) r.destroy();
  else if (what !== 'hold') release();
});
await new Promise((ok) => { vendor.listen(0, '127.0.0.1', ok); });
const cluster = await Cluster.start({ nodes: 3 }), [a, b, c] = cluster.nodes;
after(async () => { closeConnections(); vendor.close(); vendor.closeAllConnections(); await cluster.stop(); });
await allFeatures(cluster);

const provider = (name, more) => ({ kind: 'provider', name, spec: { base_url: `http://127.0.0.1:${vendor.address().port}/${name}/v1`, ...more } });
const as = (name) => ({ behaves_as: name, allow_private: true, responses: false, api_key: { value: 'mock-credential' } });
const model = (name, more) => ({ kind: 'model', name, spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 40, max_output_tokens: 128000, ...more } });

// Each team has its own provider, so that no test sees the health of another.
let teams = 0;
async function team(budget, providerSpec = { dialect: 'openai' }) {
  const name = `t${teams++}`;
  await cluster.apply(provider(name, { reasoning_bounded: true, ...providerSpec }), model(`${name}/m`), { kind: 'team', name, spec: {} },
    { kind: 'budget', name, spec: { match: { team: name }, unit: 'usd', window: { every: 'once' }, ...budget } });
  const { secret } = await cluster.key({ team: name });
  await cluster.caughtUp();
  asked.length = 0;
  const ask = (node, what, { user, to = `${name}/m`, headers = {}, ...more } = {}) => send(node, secret, 'POST', '/v1/chat/completions',
    { model: to, messages: [{ role: 'user', content: `#${what}` }], ...more }, user ? { 'x-quorate-user': user } : headers);
  async function limit(...request) {
    const r = await ask(...request);
    assert.equal(r.status, 200, JSON.stringify(r.body));
    return asked.at(-1).limit;
  }
  return { name, ask, limit };
}
const near = (got, wanted) => assert.ok(got <= wanted && got > wanted * 0.99, `${got} is not ${wanted}`);
const waits = async () => (await Promise.all(cluster.nodes.map((n) => metric(cluster, n, 'budget_waits_total')))).reduce((x, y) => x + y);

test('the limit follows what is left, and is reported', async () => {
  for (const [limit, tokens] of [[1, 10240], [5, 12500], [20, 32768], [50, 62500], [103, 128000]]) {
    const t = await team({ limit });
    for (const node of cluster.nodes) near(await t.limit(node, 1), tokens);
    const { headers } = await t.ask(a, 1, { max_tokens: 128000 });
    assert.equal(headers['x-quorate-max-tokens'], tokens < 128000 ? String(asked.at(-1).limit) : undefined);
  }
  assert.equal(await (await team({ limit: 6, clamp: false })).limit(a, 1), 128000);
});

test('the floor follows what responses need, on all nodes', async () => {
  const t = await team({ limit: 1.5 });
  for (let i = 0; i < 20; i++) assert.equal(await t.limit(a, 1), 10240);
  assert.equal(await t.limit(a, 3600), 4096);
  assert.equal(await t.limit(a, 1), 4500);
  assert.equal(await t.limit(b, 9000), 10240);
  await cluster.until('the other node has heard of it', async () => await t.limit(a, 1) === 11250);
});

test("after a limit has cut off a response, that budget's next request gets all that fits", async () => {
  const t = await team({ limit: 5, each: 'user' }), ada = { user: 'ada' };
  assert.equal(await t.limit(a, 99999, ada), 12500);
  assert.ok(await t.limit(b, 1, { user: 'bob' }) < 16000);
  assert.equal(await t.limit(c, 1, { ...ada, max_tokens: 1000 }), 1000, 'a request with a low limit leaves the turn to the next');
  await cluster.apply(model(`${t.name}/dear`, { input_usd_per_mtok: 500 }));
  await cluster.caughtUp();
  assert.equal((await t.ask(b, `1 ${'x'.repeat(20000)}`, { ...ada, to: `${t.name}/dear` })).status, 429, 'so does one whose prompt is too dear');
  near(await t.limit(b, 1, ada), 112500);
  assert.ok(await t.limit(a, 1, ada) < 16000, 'only one request gets it');
});

// One lost call or killed node would otherwise use up the whole raise.
for (const [what, limit, useUp] of [
  ['below the floor', 0.2, async (t) => near(await t.limit(a, 99999), 5000)],
  ['with all that fits', 1, async (t) => {
    assert.equal(await t.limit(a, 99999), 10240);
    near(await t.limit(b, 99999), 14760);
  }],
  ['before its retry was refused', 1, async (t) => {
    assert.equal(await t.limit(a, 99999), 10240);
    for (const tokens of [7300, 7300]) await t.limit(a, tokens, { max_tokens: tokens });
    assert.equal((await t.ask(a, 1)).status, 429);
  }],
]) {
  test(`a raise is not risked on one call after a response was cut off ${what}`, async () => {
    const t = await team({ limit });
    await useUp(t);
    await cluster.apply({ kind: 'budget', name: t.name, spec: { match: { team: t.name }, unit: 'usd', window: { every: 'once' }, limit: limit + 5 } });
    await cluster.caughtUp();
    for (const node of cluster.nodes) assert.ok(await t.limit(node, 1) < 20000, `${asked.at(-1).limit} tokens`);
    await t.limit(b, 99999);
    assert.ok(await t.limit(c, 1) > 100000, 'a retry that is cut off again gets all that fits');
  });
}

test('a response is cached unless its lowered limit has cut it off', async () => {
  const t = await team({ limit: 20 });
  await cluster.apply({ kind: 'route', name: 'cached', spec: { targets: [{ provider: t.name, model: 'm' }], cache: { ttl: '1h' } } });
  await cluster.caughtUp();
  const cache = async (tokens) => (await t.ask(a, tokens, { to: 'cached' })).headers['x-quorate-cache'];
  await cluster.until('it is stored', async () => await cache(1) === 'hit');
  assert.deepEqual([await cache(40000), await cache(40000)], ['miss', 'miss']);
});

test('unanswered calls hold a small share, and the others wait for an answer instead of taking the fallback', async () => {
  const t = await team({ limit: 5 }), before = await waits(), all = [];
  await cluster.apply(provider('spare', { dialect: 'openai', reasoning_bounded: true }), model('spare/m'), { kind: 'route', name: 'r',
    spec: { hedge: 'never', targets: [{ provider: t.name, model: 'm' }], fallbacks: [{ provider: 'spare', model: 'm' }] } });
  await cluster.caughtUp();
  for (let i = 0; i < 5; i++) {
    all.push(t.ask(cluster.nodes[i % 3], 'hold', { to: 'r' }));
    await cluster.until('it is sent or waits', async () => asked.length + await waits() - before > i);
  }
  assert.ok(asked.reduce((usd, q) => usd + q.limit * 40e-6, 0) <= 5 / 3, `${asked.map((q) => q.limit)}`);
  assert.equal((await t.ask(a, 1, { to: 'spare/m' })).status, 200, 'those who wait hold up no other target');
  const held = () => asked.filter((q) => q.what === 'hold');
  for (let i = 0; i < all.length; i++) (await cluster.until('the next is sent', async () => held()[i])).release();
  assert.deepEqual((await Promise.all(all)).map((r) => r.status), Array(5).fill(200));
  assert.ok(held().every((q) => q.url.startsWith(`/${t.name}/`)));
});

const route = (name, [target, ...fallbacks], more) => ({ kind: 'route', name, spec: { hedge: 'never', ...more,
  targets: [{ provider: target.name, model: 'm' }], ...fallbacks.length > 0 && { fallbacks: fallbacks.map((f) => ({ provider: f.name, model: 'm' })) } } });
const small = { to: 'lone', max_tokens: 10 };

// The rich team @t loses calls on the route "lone" until its provider's probes fail.
async function takeDown(t) {
  await cluster.apply(route('lone', [t], { retries: { last_target: 0 } }));
  await cluster.caughtUp();
  Object.assign(down, { name: t.name, probes: 0 });
  await cluster.until('probes keep failing', async () => (await t.ask(a, 'break', small)).status >= 500 && down.probes >= 3);
  asked.length = 0;
}

test('while probes fail, calls under a hard budget go one at a time, and others as before', async () => {
  const t = await team({ limit: 1e6 }), soft = await team({ limit: 1e6, mode: 'soft' });
  await takeDown(t);
  const before = await waits(), held = () => asked.filter((q) => q.what === 'hold'), all = [];
  for (let i = 0; i < 3; i++) all.push(t.ask(a, 'hold', small));
  await cluster.until('each is sent or waits', async () => held().length > 0 && held().length + await waits() - before >= 3);
  assert.equal(held().length, 1);
  all.push(soft.ask(a, 'hold', small), soft.ask(a, 'hold', small));
  await cluster.until('the others are sent', async () => held().length === 3);
  for (let i = 0; i < all.length; i++) (await cluster.until('the next is sent', async () => held()[i])).release();
  assert.deepEqual((await Promise.all(all)).map((r) => r.status), Array(5).fill(200));
});

test("requests that have waited at the company's budget still lose only a share of their team's", async () => {
  const rich = await team({ limit: 1e6 }), poor = await team({ limit: 5 }), all = [];
  await cluster.apply({ kind: 'budget', name: 'company', spec: { match: { team: [rich.name, poor.name] }, unit: 'usd', window: 'once', limit: 1e6 } });
  await takeDown(rich);
  const holder = rich.ask(a, 'hold', small), { lose } = await cluster.until('it is sent', async () => asked[0]), before = await waits();
  for (let i = 0; i < 10; i++) {
    all.push(poor.ask(a, 'break', { to: 'lone', headers: { 'x-quorate-timeout-ms': '20000' } }));
    await cluster.until('it waits', async () => await waits() - before > i);
  }
  lose();
  await Promise.all([holder, ...all]);
  assert.ok(asked.filter((q) => q.what === 'break').length <= 1, `${asked.map((q) => q.limit)}`);
});

test('a request goes back to a target that gave an error, rather than wait for one that loses calls', async () => {
  const rich = await team({ limit: 1e6 }), t = await team({ limit: 5 });
  await cluster.apply(route('both', [t, rich]), route('once', [t, rich], { retries: { last_target: 1 } }));
  await takeDown(rich);
  const before = await waits();
  for (const [to, tried] of [['once', [t, rich, t]], ['both', [t, t]]]) { // After one loss, the budget bars the fallback.
    Object.assign(errs, { name: t.name, times: 1 });
    asked.length = 0;
    assert.equal((await t.ask(a, 'flaky', { to })).status, 200);
    assert.deepEqual(asked.map((q) => q.url.split('/')[1]), tried.map(({ name }) => name));
  }
  assert.equal(await waits(), before);
});

// Returns a team whose route "both" has a fallback that its budget bars.
async function withBarredFallback(context) {
  const rich = await team({ limit: 1e6 }), t = await team({ limit: 5 });
  await cluster.apply(route('both', [t, rich]));
  await takeDown(rich);
  await t.ask(a, 'break', { to: 'lone' });
  asked.length = 0;
  context.after(() => { errs.seconds = 0; });
  return t;
}

test("the wait at a barred fallback counts towards the first target's Retry-After", async (context) => {
  const t = await withBarredFallback(context), startedAt = performance.now();
  Object.assign(errs, { name: t.name, times: 1, seconds: 31 }); // That is more than retries may wait.
  assert.equal((await t.ask(a, 'flaky', { to: 'both' })).status, 200);
  assert.ok(performance.now() - startedAt >= 31_000);
});

test('a request goes back from any place in the line at a barred fallback', async (context) => {
  const t = await withBarredFallback(context), before = await waits();
  const first = t.ask(a, 'break', { to: 'lone', headers: { 'x-quorate-timeout-ms': '15000' } });
  await cluster.until('it waits', async () => await waits() > before);
  Object.assign(errs, { name: t.name, times: 1, seconds: 1 });
  assert.equal((await Promise.race([first, t.ask(a, 'flaky', { to: 'both' })])).status, 200);
  await first;
});

test('doubt does not send a request from a target with errors to the one that has lost the calls', async () => {
  const t = await team({ limit: 5 }), losing = await team({ limit: 5 }), once = { retries: { last_target: 0 } };
  await cluster.apply(route('erring', [t], once), route('losing', [losing], once), route('pair', [t, losing]));
  await cluster.caughtUp();
  Object.assign(errs, { name: t.name, times: 5 });
  for (const [to, n] of [['losing', 3], ['erring', 5]]) for (let i = 0; i < n; i++) assert.ok((await t.ask(a, 'flaky', { to })).status >= 500);
  assert.equal((await t.ask(a, 'flaky', { to: 'pair', headers: { 'x-quorate-timeout-ms': '30000' } })).status, 200);
});

test('after a loss that puts 2 % in doubt, all nodes send the floor', async () => {
  const t = await team({ limit: 50 }), other = await team({ limit: 50 }), to = `${other.name}/m`;
  assert.ok((await t.ask(a, 'break')).status >= 500);
  for (const node of cluster.nodes) await cluster.until('the limit has fallen', async () => await t.limit(node, 1, { to }) === 10240);
  near(await other.limit(a, 1), 62500);
});

test('a limit that bounds nothing is not sent, and a vendor that counts one gets the floor', async () => {
  const rich = await team({ limit: 2000 }, as('azure')), poor = await team({ limit: 20 }, as('azure')), listed = `${rich.name}/gpt-5.4`;
  await cluster.apply({ kind: 'model', name: `${rich.name}/named`, spec: { same_as: 'azure/gpt-5.4' } },
    { kind: 'model', name: `${rich.name}/short`, spec: { same_as: 'azure/gpt-5.4', max_output_tokens: 500 } });
  await cluster.caughtUp();
  assert.equal(await rich.limit(a, 1, { to: listed }), undefined);
  assert.equal(await rich.limit(a, 1, { to: `${rich.name}/named` }), undefined);
  assert.equal(await rich.limit(a, 1, { to: `${rich.name}/short` }), 500);
  assert.equal(await rich.limit(a, 1), 10240, 'nothing shows that this model stops by itself');
  assert.equal(await poor.limit(a, 1, { to: listed }), 10240);
  assert.equal(await poor.limit(a, 1, { to: listed, max_tokens: 20000 }), 20000);
});

test("a provider's rate keeps what its vendor keeps", async () => {
  for (const [name, served] of [['azure', 2], ['openai', 2], ['cerebras', 4], ['deepseek', 4]]) {
    const t = await team({ limit: 2000 }, { ...as(name), tokens_per_day: 25000 });
    for (let i = 0; i < 4; i++) await t.ask(a, 1, { max_tokens: 10000 });
    assert.equal(asked.length, served, name);
  }
});
