// What follows from the verdict on a timeout, an overload or a client that leaves, and that a client is no worse off than without the gateway.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import test from 'node:test';
import Anthropic from '@anthropic-ai/sdk';
import OpenAI from 'openai';
import { blocking, refusal, refusing } from '../lib/refusing.mjs';
import { fails, says, targets } from '../lib/targets.mjs';

const TWICE = { retries: { last_target: 2 } };
const TIMEOUTS = [{ status: 504, body: { message: 'Endpoint request timed out' } }, { status: 524, body: { title: 'Error 524', cloudflare_error: true } },
  refusal('Timed out.', 504, { type: 'timeout_error' }), refusal('Timed out.', 408), refusal('Timed out.', 200, { code: 504 })];
const OVERLOADS = [refusal('High traffic detected.', 529, { type: 'overloaded_error' }), refusal('Throttled by policy.', 429, { code: 'rate_limit_exceeded' }),
  refusal('Shed for the safety of the service.', 200, { type: 'overloaded_error' }), refusal("The deployment 'security-guardrail' is busy.", 503),
  refusal('The model "Policy Blocker" is loading.', 500), refusal("No replica for the `safety-failover` model.", 200, { type: 'server_error' }),
  refusal('Your usage does not comply with our policy, so your request frequency is limited.', 429, { code: '1313' }), refusal('Slow down: Fair Usage Policy.', 429),
  refusal('No deployments available. Received Model Group=moderation', 503),
  refusal('Your requests to gpt-4o for guardrail in East US have exceeded the token rate limit.', 429, { code: 'RateLimitReached' }),
  { status: 429, body: { message: 'Abuse detected, slow down.' }, headers: { 'x-amzn-errortype': 'ThrottlingException:http://internal/' } }];
const BLOCKS = [refusal('Blocked by the guardrail.', 429, { type: 'rate_limit_error' }), refusal('It violates the content policy.', 503, { type: 'overloaded_error' }),
  refusal('No.', 429, { type: 'rate_limit_error', code: 'policy_violation' }), refusal('Against our policy.', 400, { type: 'rate_limit_error' }),
  refusal("Rejected by 'pii-guardrail'.", 503), refusal("Model 'm' has a policy against this.", 500), refusal("Error from model 'The prompt was blocked by policy'", 500),
  refusal('Stopped by the guardrail. Received Model Group=chat', 500), refusal('Stopped: engine=moderation', 500), refusal('The prompt is inappropriate.', 429, { code: '1313' }),
  refusal('Blocked under the fair use policy.', 429), refusal('Your requests to us were held for moderation.', 429),
  refusal('No.', 503, { type: 'overloaded_error', code: 'content_policy_violation' })];
const MCP = { path: '/v1/messages', headers: { 'anthropic-beta': 'mcp-client-2025-11-20' }, tools: [{ type: 'mcp_toolset', mcp_server_name: 'shop' }],
  mcp_servers: [{ type: 'url', url: 'https://127.0.0.1/mcp', name: 'shop' }] };

test('errors', async (t) => {
  const claude = { dialect: 'anthropic', behaves_as: 'anthropic' };
  const { cluster, route } = await refusing(t, { a: { behaves_as: 'openai' }, b: {}, claude, spare: claude });
  const tried = async (list, error, fields, spec) => (await (await route(list, { [list[0]]: error }, spec)).ask(fields)).tried;
  // Returns the calls and what a hard budget has counted. The reservation is 9 USD.
  async function timedOut(error, stream) {
    const r = await route(['a'], { a: error }, TWICE);
    await cluster.apply({ kind: 'model', name: `a/${r.name}`, spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 1000, max_input_tokens: 1000, max_output_tokens: 9000, reasoning_bounded: true } },
      { kind: 'budget', name: r.name, spec: { match: { model: r.name }, unit: 'usd', limit: 10, clamp: false, window: { every: 'month' } } });
    await cluster.caughtUp();
    const first = await r.ask({ stream, max_tokens: 9000 });
    r.refuses.a = null;
    return `${first.tried}, then ${(await r.ask({ max_tokens: 9000 })).status === 200 ? 'served' : 'refused'}`;
  }

  await t.test('a timeout may have run in any format, and goes only to another target', async () => {
    for (const error of TIMEOUTS) {
      for (const stream of [false, true]) assert.equal(await timedOut(error, stream), 'a, then refused', `${JSON.stringify(error)} ${stream}`);
      assert.equal(await tried(['a', 'b'], error), 'a b');
    }
  });

  await t.test("a vendor's code for load outweighs a word, and a quoted name has none", async () => {
    for (const path of ['/v1/chat/completions', '/v1/messages']) {
      for (const stream of [false, true]) {
        for (const error of OVERLOADS) assert.equal(await tried(['a', 'b'], blocking(error), { path, stream }), 'a b', `${path} ${stream} ${JSON.stringify(error)}`);
        for (const error of BLOCKS) assert.equal(await tried(['a', 'b'], blocking(error), { path, stream }), 'a', `${path} ${stream} ${JSON.stringify(error)}`);
      }
    }
    assert.equal(await tried(['claude', 'spare'], blocking(OVERLOADS[0]), MCP), 'claude');
  });

  await t.test("the provider's advice reaches the client with every status", async () => {
    const headers = { 'retry-after': '45', 'x-should-retry': 'false' };
    for (const error of [...[400, 401, 409, 429, 500, 503, 529].map((status) => refusal('No.', status)), { status: 503, body: '<html>Busy</html>' }]) {
      for (const [list, path] of [[['a'], '/v1/chat/completions'], [['a'], '/v1/messages'], [['a', 'b'], '/v1/chat/completions']]) {
        const r = await (await route(list, { a: { ...error, headers }, b: { ...refusal('No.', 401), headers } })).ask({ path });
        assert.deepEqual([r.headers['retry-after'], r.headers['x-should-retry']], ['45', 'false'], `${error.status} ${list} ${path}`);
      }
    }
  });
});

test('clients', async (t) => {
  const w = await targets(t);
  let behave;
  const serve = (res, q) => (q.isProbe ? says('Hi') : behave)(res, q);
  const priced = (price) => ({ input_usd_per_mtok: price, output_usd_per_mtok: price });
  await w.cluster.apply(w.provider('p', serve, 'chat', priced(1)), w.provider('own', serve, 'chat', priced(0)),
    w.provider('claude', serve, 'messages', { behaves_as: 'anthropic' }), w.provider('spare', says('pears'), 'chat', priced(1000)));
  await w.cluster.caughtUp();
  const messages = [{ role: 'user', content: 'Hello' }];

  await t.test('once a keep-alive has hidden the status, the gateway retries as the SDK would', async () => {
    const openai = new OpenAI({ baseURL: `${w.url}/v1`, apiKey: w.secret }), anthropic = new Anthropic({ baseURL: w.url, apiKey: w.secret });
    const cases = { once: [503], limited: [429], always: [503, 503, 503], timeout: [504], invalid: [400], claude: [529], tools: [529] };
    const heads = new Map(Object.keys(cases).map((name) => [name, Promise.withResolvers()])), calls = {};
    behave = async (res, q) => {
      const { model } = JSON.parse(q.raw), status = cases[model][calls[model] = (calls[model] ?? -1) + 1];
      await heads.get(model).promise;
      (status ? fails(status) : says('pears'))(res, q);
    };
    const outcomes = await Promise.all(Object.keys(cases).map(async (name) => {
      const tools = name === 'tools' ? [{ type: 'code_execution_20250825', name: 'code_execution' }] : undefined;
      const stream = await (['claude', 'tools'].includes(name) ? anthropic.messages.create({ model: `claude/${name}`, max_tokens: 9, messages, tools, stream: true })
        : openai.chat.completions.create({ model: `p/${name}`, messages, stream: true }));
      heads.get(name).resolve();
      return `${name} ${await Array.fromAsync(stream).then(() => 'served', () => 'failed')} ${calls[name] + 1}`;
    }));
    assert.deepEqual(outcomes, ['once served 2', 'limited served 2', 'always failed 3', 'timeout failed 1', 'invalid failed 1', 'claude served 2', 'tools failed 1']);
  });

  // Sends a request, and leaves when the provider has it and `ready` has resolved. Returns the provider's response.
  async function leave(model, { stream = false, user = 'nobody', ready = () => {}, onCall = () => {} } = {}) {
    const leaving = new AbortController(), called = Promise.withResolvers(), left = await w.metric('client_aborted_total');
    behave = (res, q) => { onCall(res, q); called.resolve({ res, q, closed: once(res, 'close') }); };
    const asked = fetch(`${w.url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${w.secret}` }, signal: leaving.signal,
      body: JSON.stringify({ model, messages, stream, user, max_tokens: 100 }) }).catch(() => {});
    const call = await called.promise;
    await ready();
    leaving.abort();
    await asked;
    await w.cluster.until('the gateway has noticed', async () => await w.metric('client_aborted_total') > left);
    return call;
  }
  const row = (user) => w.cluster.until('it is recorded', async () => (await w.cluster.admin('GET', `requests?user=${user}`)).items[0]);

  await t.test('a call to a free own server ends with its client', async () => {
    for (const stream of [false, true]) await (await leave('own/m', { stream })).closed;
  });

  await t.test('a request whose client is only impatient has not failed', async () => {
    const { res, q } = await leave('p/m', { user: 'impatient' });
    assert.equal((await row('impatient')).code || '', '');
    says('pears')(res, q);
  });

  await t.test('it names no provider that it was still waiting for', async () => {
    const held = Promise.withResolvers();
    await w.cluster.apply(w.provider('full', (res, q) => held.resolve(() => says('pears')(res, q)), 'chat', { concurrency: 1, queue: '30s' }),
      { kind: 'route', name: 'both', spec: { targets: [{ provider: 'p', model: 'm' }], fallbacks: [{ provider: 'full', model: 'm' }] } });
    await w.cluster.caughtUp();
    const first = w.ask('full/m'), finish = await held.promise, failures = await w.metric('upstream_failures_total');
    await leave('both', { user: 'queued', onCall: fails(503), ready: () => w.cluster.until('it has failed', async () => await w.metric('upstream_failures_total') > failures) });
    finish();
    await first;
    const { code, provider } = await row('queued');
    assert.deepEqual([code, provider], ['upstream_unanswered', 'p']);
  });
});
