// Tests that a coding agent can use most of a small hard budget, and that the provider never bills more than the budget.
import assert from 'node:assert';
import { EventEmitter, once } from 'node:events';
import http from 'node:http';
import test from 'node:test';
import { deflateSync } from 'node:zlib';
import { metric } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { provider as mock } from '../lib/provider.mjs';

// Opus prices in USD per million tokens. The mock serves from the US, which costs a tenth more.
const price = { write: 5, read: 0.2, output: 20, us: 1.1 };
const countable = ['model', 'messages', 'system', 'tools', 'tool_choice', 'thinking', 'output_config', 'context_management'];
const blocks = (content) => (typeof content === 'string' ? [{ type: 'text', text: content }] : content);
const tokensOf = (block) => (block.type === 'document' ? 1700 : Math.ceil(block.text.length / 4));
const sse = (e) => `event: ${e.type}\ndata: ${JSON.stringify(e)}\n\n`;

// A mock of Anthropic with a prompt cache and its own bill. Under /plain it has no token counter.
class Vendor extends EventEmitter {
  static async start(t) {
    const v = new Vendor();
    const server = http.createServer(async (req, res) => {
      const parts = [];
      for await (const part of req) parts.push(part);
      await v.serve(req.url, JSON.parse(Buffer.concat(parts)), res);
    });
    await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
    t.after(() => { server.closeAllConnections(); server.close(); });
    v.url = `http://127.0.0.1:${server.address().port}`;
    return v;
  }

  reset(options = {}) {
    Object.assign(this, { bill: 0, cached: new Set(), counts: [], limits: [], output: 3000, hold: null, holdCount: null, breaks: null }, options);
  }

  async serve(url, body, res) {
    const reply = (status, o) => res.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(o));
    const prompt = body.messages.flatMap((m) => blocks(m.content));
    const sum = (list) => list.reduce((n, b) => n + tokensOf(b), 0);
    if (url.includes('count_tokens')) {
      if (url.startsWith('/plain')) return reply(404, { type: 'error', error: { type: 'not_found_error', message: 'Not found' } });
      if (Object.keys(body).some((k) => !countable.includes(k))) return reply(400, { type: 'error', error: { type: 'invalid_request_error', message: 'Extra inputs are not permitted' } });
      this.counts.push(body);
      this.emit('count');
      await this.holdCount?.();
      return reply(200, { input_tokens: Math.floor(sum(prompt) * 0.98) });
    }
    const usage = { input_tokens: 0, cache_read_input_tokens: sum(prompt.filter((b) => this.cached.has(b.text))), inference_geo: 'us', output_tokens: Math.min(this.output, body.max_tokens) };
    usage.cache_creation_input_tokens = sum(prompt) - usage.cache_read_input_tokens;
    for (const b of prompt) this.cached.add(b.text ?? '');
    this.bill += (usage.cache_creation_input_tokens * price.write + usage.cache_read_input_tokens * price.read + usage.output_tokens * price.output) * price.us / 1e6;
    this.limits.push(body.max_tokens);
    this.emit('request');
    await this.hold?.();
    res.writeHead(200, { 'content-type': 'text/event-stream' }).write([
      { type: 'message_start', message: { id: 'm', type: 'message', role: 'assistant', model: body.model, content: [], usage: { ...usage, output_tokens: 1 } } },
      { type: 'content_block_start', index: 0, content_block: { type: 'text', text: '' } },
      { type: 'content_block_delta', index: 0, delta: { type: 'text_delta', text: 'Now' } }].map(sse).join(''));
    return res.end((this.breaks ?? [{ type: 'content_block_stop', index: 0 }, { type: 'message_delta', delta: { stop_reason: 'end_turn' }, usage }, { type: 'message_stop' }]).map(sse).join(''));
  }
}

// Returns a one-page PDF whose compressed content draws `text`.
function pdf(text) {
  const content = deflateSync(`BT (${text}) Tj ET`);
  const bytes = Buffer.concat([Buffer.from('%PDF-1.4\n1 0 obj<</Type/Catalog/Pages 2 0 R>>endobj\n2 0 obj<</Type/Pages/Kids[3 0 R]/Count 1>>endobj\n'
    + `3 0 obj<</Type/Page/Parent 2 0 R/Contents 4 0 R>>endobj\n4 0 obj<</Filter/FlateDecode/Length ${content.length}>>stream\n`), content, Buffer.from('\nendstream endobj\ntrailer<</Root 1 0 R>>\n%%EOF\n')]);
  return { type: 'document', source: { type: 'base64', media_type: 'application/pdf', data: bytes.toString('base64') } };
}

const user = (content) => ({ role: 'user', content });
const context = (name) => `${name} `.padEnd(400000, 'one more line of it '); // 100,000 tokens.

test('large requests under a hard budget of 5 USD', { timeout: 300000 }, async (t) => {
  const cluster = await Cluster.start();
  t.after(() => cluster.stop());
  const vendor = await Vendor.start(t);
  await cluster.until('the newest fields are available', () => cluster.apply(
    { kind: 'provider', name: 'counting', spec: { dialect: 'anthropic', base_url: vendor.url, prices: 'anthropic', probe_usd_per_day: 0 } },
    { kind: 'provider', name: 'plain', spec: { dialect: 'anthropic', base_url: `${vendor.url}/plain`, prices: 'anthropic', probe_usd_per_day: 0 } },
    { kind: 'team', name: 'first', spec: {} },
    { kind: 'budget', name: 'first', spec: { match: { team: 'first' }, unit: 'usd', limit: 5, window: { every: 'once' }, hosted_tool_allowance: 1 } }));

  let teams = 0;
  // Creates a team with a budget. Its `ask` streams a request through the given node.
  async function team(budget = {}, more = () => []) {
    const name = `t${teams++}`;
    await cluster.apply({ kind: 'team', name, spec: {} }, { kind: 'budget', name, spec: { match: { team: name }, unit: 'usd', limit: 5, window: { every: 'once' }, ...budget } }, ...more(name));
    const headers = { authorization: `Bearer ${(await cluster.key({ team: name })).secret}`, 'anthropic-version': '2023-06-01' };
    for (const n of cluster.nodes) await cluster.until('the key is known', async () => (await fetch(`${cluster.gatewayUrl(n)}/v1/models`, { method: 'HEAD', headers })).ok);
    const ask = (node, provider, messages, fields = {}, signal = undefined) => send(node, '/v1/messages',
      { model: `${provider}/claude-opus-5-5`, max_tokens: 128000, stream: true, metadata: { user_id: 'u' }, messages, ...fields }, signal);
    async function send(node, path, body = undefined, signal = undefined) {
      const r = await fetch(cluster.gatewayUrl(cluster.nodes[node % 3]) + path, { method: body ? 'POST' : 'GET', headers, body: JSON.stringify(body), signal });
      const text = await r.text().catch(() => 'The stream was aborted.');
      return { status: r.status, text, ok: text.includes('message_stop') };
    }
    const spent = (least) => cluster.until('the cost is posted', async () => {
      const amount = Number((await cluster.admin('GET', `budgets/${name}/status`)).spent);
      return amount >= least - 1e-9 && { amount };
    }).then((s) => s.amount);
    return { name, ask, send, spent };
  }

  // Takes turns, each on the next node, until one is refused. Like Claude Code, it marks only its last message for caching.
  async function agent({ ask }, provider, name, node) {
    const history = [];
    for (let turn = 0; ; turn++) {
      const text = turn === 0 ? context(name) : `Result ${turn} of ${name}. `.repeat(20);
      const r = await ask(node + turn, provider, [...history, user([{ type: 'text', text, cache_control: { type: 'ephemeral' } }])]);
      if (!r.ok) return { ...r, bill: vendor.bill };
      history.push(user(text), { role: 'assistant', content: 'Now' });
    }
  }

  async function assertWellUsed(subtest, member, refusals) {
    const first = Math.min(...refusals.map((r) => r.bill));
    subtest.diagnostic(`${first.toFixed(2)} USD were billed before the first refusal, and ${vendor.bill.toFixed(2)} in all`);
    for (const r of refusals) assert.match(r.text, /budget_exceeded/);
    assert.ok(first >= 4, `the first refusal came after ${first} USD`);
    assert.ok(vendor.bill <= 5, `the provider billed ${vendor.bill} USD`);
    assert.ok(Math.abs(await member.spent(vendor.bill) - vendor.bill) < 1e-6);
  }

  for (const provider of ['counting', 'plain']) {
    await t.test(`an agent uses 80 % of it (${provider})`, async (subtest) => {
      vendor.reset({ output: 8000 });
      const member = await team({ clamp: true });
      const refusal = await agent(member, provider, 'main', 0);
      await assertWellUsed(subtest, member, [refusal]);
      assert.match(refusal.text, /The prompt is too expensive: it may have up to 1\d{5} tokens/);
      assert.ok(vendor.counts.length <= 1, 'later turns need no count, on any node');
    });

    await t.test(`three parallel subagents on three nodes use 80 % of it (${provider})`, async (subtest) => {
      const member = await team({ clamp: true });
      const waits = () => Promise.all(cluster.nodes.map((n) => metric(cluster, n, 'budget_waits_total'))), before = await waits();
      // A real turn takes a minute, so none ends before every subagent's first request is at the provider or waits in line.
      const together = Promise.withResolvers();
      vendor.reset({ output: 4000, hold: () => together.promise });
      const agents = Promise.all([0, 1, 2].map((i) => agent(member, provider, `subagent ${i}`, i)));
      await cluster.until('all subagents have begun', async () => (await waits()).every((n, i) => n > before[i] || vendor.cached.has(context(`subagent ${i}`))));
      together.resolve();
      await assertWellUsed(subtest, member, await agents);
    });
  }

  await t.test('parallel requests share it, even if each uses all of its output', async () => {
    vendor.reset({ output: Infinity, hold: () => once(vendor, 'release') });
    const member = await team({ clamp: true });
    const asked = [];
    for (const i of [0, 1, 2]) {
      asked.push(member.ask(i, 'counting', [user(context(`subagent ${i}`))]));
      await once(vendor, i === 0 ? 'request' : 'count'); // The first one is still in flight.
    }
    vendor.hold = null;
    vendor.emit('release');
    const responses = await Promise.all(asked);
    assert.ok(responses.every((r) => r.ok), `limits ${vendor.limits}: ${JSON.stringify(responses.map((r) => r.ok || r))}`);
    assert.ok(vendor.limits.every((limit) => limit >= 4096) && vendor.bill <= 5, `${vendor.limits}: ${vendor.bill} USD`);
  });

  await t.test('a count is not used for another prompt or another team', async () => {
    vendor.reset({ output: 1 });
    const [member, other] = [await team({ limit: 2.5, clamp: false }), await team({ limit: 2 })];
    const turns = [user(context('a')), { role: 'assistant', content: 'Now' }, user('More')];
    assert.ok((await member.ask(0, 'plain', turns.slice(0, 1), { max_tokens: 100 })).ok);
    assert.equal((await member.ask(1, 'plain', turns.with(0, user(context('b'))), { max_tokens: 100 })).status, 429);
    assert.equal((await other.ask(0, 'plain', turns, { max_tokens: 100 })).status, 429);
    assert.ok((await member.ask(2, 'plain', turns, { max_tokens: 100 })).ok);
    assert.match((await member.ask(2, 'plain', turns)).text, /max_tokens \d+ would fit\..* The output limit of 128000 tokens is too expensive.*clamp/);
  });

  await t.test('reasoning that one request did not pay for counts in the next', async (subtest) => {
    // Like many chat templates, the mock drops the reasoning that precedes the last user message.
    const p = await mock(subtest, { '/': ({ body }) => ({ choices: [{ index: 0, message: { role: 'assistant', content: 'Now' }, finish_reason: 'stop' }],
      usage: { prompt_tokens: body.messages.at(-1).role === 'user' ? 7000 : 107000, completion_tokens: 1 } }) });
    const member = await team({ limit: 100 }, () => [{ kind: 'provider', name: 'thinker', spec: { dialect: 'openai', base_url: p.url } },
      { kind: 'model', name: 'thinker/m', spec: { input_usd_per_mtok: 20, output_usd_per_mtok: 20, max_output_tokens: 100, reasoning_bounded: true } }]);
    const call = { id: 'c', type: 'function', function: { name: 'f', arguments: '{}' } };
    const turns = [user('Go'), { role: 'assistant', reasoning_content: context('a'), tool_calls: [call] }, { role: 'tool', tool_call_id: 'c', content: 'Done' }];
    const ask = (messages) => member.send(0, '/v1/chat/completions', { model: 'thinker/m', messages });
    assert.equal((await ask([...turns, user('More')])).status, 200);
    await member.spent(0.14);
    await cluster.apply({ kind: 'budget', name: member.name, spec: { match: { team: member.name }, unit: 'usd', limit: 1, window: { every: 'once' } } });
    await cluster.until('the limit is known', async () => (await member.send(0, '/v1/quorate/quota')).text.includes('"limit":"1"'));
    assert.equal((await ask(turns)).status, 429, 'it would cost 2.14 USD');
  });

  await t.test('the counter is asked only when needed, and sees only what guardrails let through', async () => {
    vendor.reset({ output: 1 });
    const member = await team({}, (name) => [{ kind: 'guardrail', name, spec: { match: { team: name }, checks: [{ type: 'pii', action: 'redact' }] } }]);
    assert.ok((await member.ask(0, 'counting', [user(context('a'))], { max_tokens: 100 })).ok);
    assert.equal(vendor.counts.length, 0);
    assert.ok((await member.ask(0, 'counting', [user(context('anna@example.com'))])).ok);
    assert.equal(vendor.counts.length, 1);
    assert.doesNotMatch(JSON.stringify(vendor.counts), /anna@example/);
  });

  await t.test('a client may leave while its prompt is counted', async () => {
    vendor.reset({ output: 1, holdCount: () => once(vendor, 'release') });
    const member = await team({ clamp: true });
    const client = new AbortController();
    const left = assert.rejects(member.ask(0, 'counting', [user(context('a'))], {}, client.signal), { name: 'AbortError' });
    await once(vendor, 'count');
    client.abort();
    await left;
    await cluster.until('it is recorded', async () => (await cluster.ctl('requests', 'export', '--since', '1h', '--filter', `team=${member.name}`)).out.includes('claude-opus'));
    vendor.emit('release');
    vendor.reset({ output: 1 });
    assert.ok((await member.ask(1, 'counting', [user(context('b'))])).ok);
    assert.deepEqual(vendor.limits.length, 1, 'the first request was not sent');
  });

  await t.test("other vendors' counters are used, unless the profile rules them out", async (subtest) => {
    const p = await mock(subtest, { '/responses/input_tokens': () => ({ input_tokens: 100000 }), ':countTokens': () => ({ totalTokens: 100000 }), '/count-tokens': () => ({ inputTokens: 100000 }),
      '/': () => ({ status: 400, body: { error: { message: 'The model was reached.' } } }) });
    const spec = { input_usd_per_mtok: 20, output_usd_per_mtok: 20, max_output_tokens: 1000, reasoning_bounded: true };
    const member = await team({}, () => [
      { kind: 'provider', name: 'o', spec: { dialect: 'openai', base_url: `${p.url}/v1`, responses: true } },
      ...['gemini', 'bedrock'].map((name) => ({ kind: 'provider', name, spec: { dialect: name, base_url: p.url } })),
      { kind: 'model', name: 'o/m', spec: { ...spec, profile: { api: 'responses' } } },
      { kind: 'model', name: 'gemini/uncounted', spec: { ...spec, profile: { counts_tokens: false } } },
      ...['gemini/m', 'bedrock/m'].map((name) => ({ kind: 'model', name, spec }))]);
    const ask = (model) => member.ask(0, '', [user(context('a'))], { model, max_tokens: 1000 });
    for (const [model, path, first] of [['o/m', '/v1/responses/input_tokens', 'model'], ['gemini/m', '/v1beta/models/m:countTokens', 'generateContentRequest'], ['bedrock/m', '/model/m/count-tokens', 'input']]) {
      assert.match((await ask(model)).text, /The model was reached/, model);
      assert.deepEqual([p.asked.at(-2).url, Object.keys(p.asked.at(-2).body)[0]], [path, first]);
    }
    assert.equal((await ask('gemini/uncounted')).status, 429);
    assert.equal(p.asked.length, 6);
  });

  await t.test('a PDF counts as its pages and its decompressed text', async () => {
    vendor.reset({ output: 1 });
    const member = await team();
    assert.ok((await member.ask(0, 'plain', [user([pdf('Hello')])], { max_tokens: 1000 })).ok);
    const large = await member.ask(0, 'plain', [user([pdf('x'.repeat(2e6))])], { max_tokens: 1000 });
    assert.equal(large.status, 429);
    assert.match(large.text, /whole context of 1000000 tokens/);
  });

  await t.test('hosted tools need a bound that fits, or an allowance', async () => {
    vendor.reset({ output: 1 });
    const [rich, poor, allowed] = [await team({ limit: 100 }), await team(), await team({ hosted_tool_allowance: 1 })];
    const search = (member, limit) => member.ask(0, 'plain', [user('News?')], { max_tokens: 1000, tools: [{ type: 'web_search_20250305', name: 'web_search', max_uses: limit }] });
    assert.ok((await search(rich, 8)).ok);
    assert.match((await search(rich)).text, /no upper bound\. Remove web_search_20250305, limit it with max_uses/);
    assert.match((await search(poor, 8)).text, /hosted tool web_search_20250305 is too expensive.*set allowance on the budget/);
    assert.ok((await search(allowed, 8)).ok);
    assert.ok((await search(allowed)).ok);
    assert.match((await search(await team({ hosted_tool_allowance: 6 }))).text, /allowance for the hosted tool web_search_20250305 does not fit/);
    const shared = await team({ hosted_tool_allowance: 1 }, (name) => [{ kind: 'budget', name: `${name}-strict`, spec: { match: { team: name }, unit: 'usd', limit: 50, window: { every: 'once' } } }]);
    assert.equal((await search(shared)).status, 400, 'one budget cannot accept the risk for another');
  });

  await t.test('a broken stream costs its reported prompt and a bound for its output, and is an error', async () => {
    const overloaded = { type: 'error', error: { type: 'overloaded_error', message: 'Overloaded' } };
    // After an error event the provider has stopped. After a lost connection it may write all 10,000 tokens.
    for (const [breaks, least, most] of [[[overloaded], 0.55, 0.58], [[], 0.77, 0.771]]) {
      vendor.reset({ breaks });
      const member = await team();
      assert.equal((await member.ask(0, 'plain', [user(context('a'))], { max_tokens: 10000 })).ok, false);
      const cost = await member.spent(least);
      assert.ok(cost < most, `charged ${cost} USD`);
      await cluster.until('the record is an error', async () => (await cluster.ctl('requests', 'export', '--since', '1h', '--filter', `team=${member.name},errors=1`)).out.includes('upstream_bad_response'));
    }
  });

  await t.test('a stream without final usage pays for the reasoning that it did not show', async (subtest) => {
    const data = (...events) => events.map((e) => `data: ${JSON.stringify(e)}\n\n`).join('');
    const chunk = (more) => ({ choices: [{ index: 0, delta: { content: 'Now' }, ...more }] });
    const error = { error: { code: 503, message: 'Overloaded' } };
    let events;
    // The model thinks for half a second, which is enough for 500 tokens.
    const server = http.createServer((req, res) => { req.resume(); setTimeout(() => res.writeHead(200, { 'content-type': 'text/event-stream' }).end(events), 500); });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    subtest.after(() => { server.closeAllConnections(); server.close(); });
    await cluster.apply(...['openai', 'gemini'].map((dialect) => ({ kind: 'provider', name: `slow-${dialect}`, spec: { dialect, base_url: `http://127.0.0.1:${server.address().port}`, prices: dialect } })));
    for (const [model, stream] of [['openai/gpt-5', data(chunk(), error)], ['openai/gpt-5', data(chunk({ finish_reason: 'stop' }))],
      ['gemini/gemini-2.5-pro', data({ candidates: [{ content: { parts: [{ text: 'Now' }] } }], usageMetadata: { promptTokenCount: 5, totalTokenCount: 5 } }, error)]]) {
      events = stream;
      const member = await team({ unit: 'output_tokens', limit: 100000 });
      await member.send(0, '/v1/chat/completions', { model: `slow-${model}`, stream: true, max_completion_tokens: 60000, messages: [user('Go')] });
      const tokens = await member.spent(1);
      assert.ok(tokens >= 500 && tokens < 60000, `${model} was charged ${tokens} tokens`);
    }
  });
});
