// Tests that a request costs what its provider bills, based on everything in the response, and that unknown costs are marked as
// unconfirmed.
import assert from 'node:assert';
import http from 'node:http';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { reset } from '../lib/reset.mjs';

const json = { 'content-type': 'application/json' };

// Starts a provider that records requests and responds through `answer`, which the test sets.
async function startProvider() {
  const p = { asked: [] };
  p.server = http.createServer(async (req, res) => {
    const parts = [];
    for await (const c of req) parts.push(c);
    const body = JSON.parse(Buffer.concat(parts).toString());
    res.setHeader('connection', 'close'); // A call that is reset on a reused connection would be sent again.
    if (body.messages.length === 1 && body.messages[0].content === 'Hi') return res.writeHead(400).end(); // It is a probe.
    p.asked.push(body);
    p.answer(req, res, body);
  });
  await new Promise((ok) => p.server.listen(0, '127.0.0.1', ok));
  p.url = `http://127.0.0.1:${p.server.address().port}`;
  p.stop = () => { p.server.closeAllConnections(); p.server.close(); };
  return p;
}

const events = (res, list) => res.writeHead(200, { 'content-type': 'text/event-stream' })
  .end(list.map((e) => `${e.type ? `event: ${e.type}\n` : ''}data: ${typeof e === 'string' ? e : JSON.stringify(e)}\n\n`).join(''));
const openai = (usage, more) => (req, res, asked) => {
  const choice = (x) => ({ id: 'c', object: 'chat.completion.chunk', created: 0, model: 'm', choices: x ? [{ index: 0, ...x }] : [], ...more });
  if (asked.stream) events(res, [choice({ delta: { content: 'fine' } }), choice({ delta: {}, finish_reason: 'stop' }), { ...choice(null), usage }, '[DONE]']);
  else res.writeHead(200, json).end(JSON.stringify({ id: 'c', object: 'chat.completion', created: 0, model: 'm',
    choices: [{ index: 0, message: { role: 'assistant', content: 'fine' }, finish_reason: 'stop' }], usage, ...more }));
};
// Some servers repeat the input tokens of message_start as 0 in message_delta, and so does this mock.
const anthropic = (usage) => (req, res, asked) => {
  const message = { id: 'm', type: 'message', role: 'assistant', model: 'm' };
  if (asked.stream) events(res, [{ type: 'message_start', message: { ...message, content: [], usage: { ...usage, iterations: undefined, output_tokens: Math.min(1, usage.output_tokens) } } },
    { type: 'content_block_start', index: 0, content_block: { type: 'text', text: '' } }, { type: 'content_block_delta', index: 0, delta: { type: 'text_delta', text: 'fine' } },
    { type: 'content_block_stop', index: 0 }, { type: 'message_delta', delta: { stop_reason: 'end_turn' }, usage: { ...usage, input_tokens: usage.iterations ? usage.input_tokens : 0 } },
    { type: 'message_stop' }]);
  else res.writeHead(200, json).end(JSON.stringify({ ...message, content: [{ type: 'text', text: 'fine' }], stop_reason: 'end_turn', usage }));
};

test('requests are priced as their provider bills them', { timeout: 240000 }, async (t) => {
  const cluster = await Cluster.start();
  t.after(() => cluster.stop());
  const provider = await startProvider();
  t.after(() => provider.stop());
  const price = { input_usd_per_mtok: 1, output_usd_per_mtok: 10, max_input_tokens: 1000000, max_output_tokens: 64000 };
  // Some of these fields need a feature level that all nodes must reach first.
  await cluster.until('the prices are taken', () => cluster.apply(
    { kind: 'provider', name: 'o', spec: { dialect: 'openai', base_url: `${provider.url}/v1`, reasoning_bounded: true } },
    { kind: 'provider', name: 'a', spec: { dialect: 'anthropic', base_url: provider.url } },
    { kind: 'provider', name: 'narrow', spec: { dialect: 'anthropic', base_url: provider.url, input_tokens_per_minute: 3000 } },
    ...['o/gpt-5', 'o/gpt-4o', 'o/m', 'a/claude-opus-5', 'a/m'].map((name) => ({ kind: 'model', name, spec: price })),
    { kind: 'model', name: 'o/special', spec: { ...price, input_audio_usd_per_mtok: 20, output_audio_usd_per_mtok: 40, reasoning_usd_per_mtok: 30, priority_multiplier: 3, request_usd: 0.5 } }), 20000);

  let made = 0;
  const url = cluster.gatewayUrl(cluster.nodes[0]);
  // Creates a new team and key, with a budget if one is given.
  async function team(budget) {
    const name = `t${made++}`;
    await cluster.apply({ kind: 'team', name, spec: {} }, ...(budget ? [{ kind: 'budget', name, spec: { match: { team: name }, unit: 'usd', window: { every: 'day' }, ...budget } }] : []));
    const key = (await cluster.key({ team: name })).secret;
    await cluster.until('the key is known', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers: { authorization: `Bearer ${key}` } })).status === 200);
    return { name, key };
  }
  async function ask(key, model, more = {}) {
    const a = /^(a|narrow)\//.test(model);
    const r = await fetch(url + (a ? '/v1/messages' : '/v1/chat/completions'), { method: 'POST',
      headers: { ...json, authorization: `Bearer ${key}`, 'anthropic-version': '2023-06-01', 'x-quorate-include-cost': more.stream ? '1' : '0' },
      body: JSON.stringify({ model, max_tokens: 1000, messages: [{ role: 'user', content: 'Hello' }], ...more }) });
    const text = await r.text().catch(() => 'it broke off');
    return { status: r.status, text, cost: Number(more.stream ? text.match(/"cost": ?"?([\d.]+)/)?.[1] : r.headers.get('x-quorate-cost-usd')) };
  }

  const M = 1000000;
  const cases = [
    // [title, model, response, cost in USD, extra request fields]
    ['priority is dearer', 'o/gpt-5', openai({ prompt_tokens: M, completion_tokens: 0 }, { service_tier: 'priority' }), 2],
    ['flex is cheaper', 'o/gpt-5', openai({ prompt_tokens: M, completion_tokens: 0 }, { service_tier: 'flex' }), 0.5],
    ['a dated name has its family\'s price', 'o/gpt-5-2025-08-07', openai({ prompt_tokens: M, completion_tokens: 0 }), 1],
    ['so has one that ends in -latest', 'o/gpt-5-latest', openai({ prompt_tokens: M, completion_tokens: 0 }), 1],
    ['default is the list price', 'o/gpt-4o', openai({ prompt_tokens: M, completion_tokens: 0 }, { service_tier: 'default' }), 1],
    ['sound and reasoning', 'o/special', openai({ prompt_tokens: M, completion_tokens: M, prompt_tokens_details: { audio_tokens: M / 2 }, completion_tokens_details: { reasoning_tokens: M / 4, audio_tokens: M / 4 } }), 0.5 + 0.5 + 10 + 7.5 + 10 + 5],
    ['the resource says what priority costs', 'o/special', openai({ prompt_tokens: M, completion_tokens: 0 }, { service_tier: 'priority' }), 3.5],
    ['inference in the US', 'a/claude-opus-5', anthropic({ input_tokens: M, output_tokens: 0, inference_geo: 'us' }), 1.1],
    ['fast mode', 'a/claude-opus-5', anthropic({ input_tokens: M, output_tokens: 0, speed: 'fast' }), 2, { speed: 'fast' }],
    ['searches', 'a/m', anthropic({ input_tokens: 0, output_tokens: M, server_tool_use: { web_search_requests: 7 } }), 10.07],
    ['all passes', 'a/m', anthropic({ input_tokens: 23000, output_tokens: 1000, iterations: [{ type: 'compaction', input_tokens: 180000, output_tokens: 3500 }, { type: 'message', input_tokens: 23000, output_tokens: 1000 }] }), 0.248],
    ['another model answered', 'a/m', anthropic({ input_tokens: 0, output_tokens: M, iterations: [{ type: 'message', model: 'm', input_tokens: M, output_tokens: 0 }, { type: 'fallback_message', model: 'm-2', input_tokens: 0, output_tokens: M }] }), 11],
    ['half a character', 'o/m', (req, res) => res.writeHead(200, json).end('{"choices":[{"index":0,"message":{"role":"assistant","content":"\\ud83d"},"finish_reason":"stop"}],"usage":{"prompt_tokens":10,"completion_tokens":5}}'), 0.00006],
  ];
  const free = await team();
  for (const [what, model, answer, usd, more] of cases) {
    await t.test(what, async () => {
      provider.answer = answer;
      for (const stream of what === 'half a character' ? [false] : [false, true]) {
        const r = await ask(free.key, model, { ...more, stream });
        assert.equal(r.status, 200, r.text);
        assert.ok(Math.abs(r.cost - usd) < 1e-8, `${r.cost} USD, not ${usd}: ${r.text}`);
      }
    });
  }

  const refusals = {
    529: (req, res) => res.writeHead(529, json).end('{"type":"error","error":{"type":"overloaded_error","message":"Overloaded"}}'),
    'an empty 200': (req, res) => res.writeHead(200, json).end(),
    'an error in a 200': (req, res) => res.writeHead(200, json).end('{"error":{"message":"no today","code":502}}'),
    'a page behind a 502': (req, res) => res.writeHead(502, { 'content-type': 'text/html' }).end('<html>'),
    'an error in one piece for a stream': (req, res) => res.writeHead(200, json).end('{"error":{"message":"no today","code":503}}'),
    'an error first': (req, res) => res.writeHead(200, { 'content-type': 'text/event-stream' }).end('data: {"error":{"message":"no capacity"}}\n\n'),
    'an empty stream': (req, res) => res.writeHead(200, { 'content-type': 'text/event-stream' }).end(),
  };
  await t.test('a provider error costs nothing', async () => {
    const hard = await team({ limit: 5, mode: 'hard' });
    for (const [what, answer] of Object.entries(refusals)) {
      provider.answer = answer;
      const r = await ask(hard.key, 'o/m', { stream: what.includes('first') || what.includes('stream') });
      assert.ok(r.status >= 500, `${what}: ${r.status}`); // A route would fail over on this status.
    }
    // A node reports its spending in order, so once this request is in the ledger, all earlier ones are.
    provider.answer = openai({ prompt_tokens: 7, completion_tokens: 0 });
    assert.equal((await ask(hard.key, 'o/m')).cost, 0.000007);
    const s = await cluster.until('the last request is settled', async () => {
      const b = await cluster.admin('GET', `budgets/${hard.name}/status`);
      return Number(b.spent) > 0 && b;
    });
    assert.deepEqual([Number(s.spent), Number(s.unconfirmed)], [0.000007, 0]);
  });

  await t.test('a request that may have been processed is unconfirmed and can be resolved', async () => {
    const hard = await team({ limit: 5, mode: 'hard' });
    provider.answer = (req) => reset(req.socket);
    await ask(hard.key, 'o/m');
    provider.answer = openai({ prompt_tokens: M, completion_tokens: 0 });
    await ask(hard.key, 'o/m');
    const s = await cluster.until('both are posted', async () => { const b = await cluster.admin('GET', `budgets/${hard.name}/status`); return Number(b.spent) > 1 && b; });
    assert.ok(Math.abs(Number(s.spent) - 1 - Number(s.unconfirmed) - Number(s.doubt)) < 1e-9, JSON.stringify(s));
    const usage = await cluster.until('usage has them', async () => {
      const { rows } = await cluster.admin('GET', `usage?by=team&filter=team=${hard.name}`);
      return rows[0]?.requests === 2 && rows[0];
    });
    assert.equal(usage.unconfirmed_usd, s.unconfirmed);
    const r = await cluster.ctl('budget', 'resolve', hard.name, '--actual', '0.001usd', '--reason', 'usage export');
    assert.equal(r.code, 0, r.err);
    const after = await cluster.admin('GET', `budgets/${hard.name}/status`);
    assert.equal(Number(after.spent), 1.001);
    assert.equal(Number(after.unconfirmed), 0);
    assert.notEqual((await cluster.ctl('budget', 'resolve', hard.name, '--reason', 'again')).code, 0);
  });

  await t.test('an interrupted stream under a soft budget is charged for the output received', async () => {
    const soft = await team({ limit: 5, mode: 'soft' });
    provider.answer = (req, res) => res.writeHead(200, { 'content-type': 'text/event-stream' })
      .write(`data: ${JSON.stringify({ choices: [{ index: 0, delta: { content: 'word '.repeat(1000) } }] })}\n\n`, () => res.socket.destroySoon());
    await ask(soft.key, 'o/m', { stream: true });
    const s = await cluster.until('it is posted', async () => { const b = await cluster.admin('GET', `budgets/${soft.name}/status`); return Number(b.spent) > 0 && b; });
    assert.ok(Number(s.spent) > 0.01 && Number(s.spent) < 0.06, s.spent);
    assert.equal(s.unconfirmed, s.spent);
  });

  await t.test('a small image reserves only what it can cost', async () => {
    const hard = await team({ limit: 0.5, mode: 'hard' });
    const png = Buffer.concat([Buffer.from('\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\0\x40\0\0\0\x40\x08\x02\0\0\0', 'latin1'), Buffer.alloc(30000, 1)]).toString('base64');
    provider.answer = openai({ prompt_tokens: 300, completion_tokens: 1 });
    for (const image of [`data:image/png;base64,${png}`, `${provider.url}/a.png`]) {
      const r = await ask(hard.key, 'o/m', { messages: [{ role: 'user', content: [{ type: 'text', text: 'What is it?' }, { type: 'image_url', image_url: { url: image } }] }] });
      assert.equal(r.status, 200, r.text);
    }
    provider.answer = anthropic({ input_tokens: 300, output_tokens: 1 });
    const r = await ask(hard.key, 'a/m', { messages: [{ role: 'user', content: [{ type: 'image', source: { type: 'base64', media_type: 'image/png', data: png } }] }] });
    assert.equal(r.status, 200, r.text);
    // The `audio: null` that SDKs send back in the history is not audio input.
    provider.answer = openai({ prompt_tokens: 300, completion_tokens: 1 });
    const history = [{ role: 'user', content: 'Hi' }, { role: 'assistant', content: 'Hi', audio: null }, { role: 'user', content: 'Well?' }];
    assert.equal((await ask(hard.key, 'o/m', { messages: history })).status, 200);
  });

  await t.test('clamping respects the thinking budget and uses a field that the request allows', async () => {
    const clamped = await team({ limit: 0.2, mode: 'hard', clamp: true });
    provider.answer = anthropic({ input_tokens: 10, output_tokens: 1 });
    const thinking = { type: 'enabled', budget_tokens: 30000 };
    const r = await ask(clamped.key, 'a/m', { max_tokens: 32000, thinking });
    assert.equal(r.status, 429);
    assert.match(r.text, /max_tokens \d+ would fit, but budget_tokens alone may exceed that/);
    provider.answer = openai({ prompt_tokens: 10, completion_tokens: 1 });
    assert.equal((await ask(clamped.key, 'o/m', { max_tokens: undefined, prediction: { type: 'content', content: 'x' } })).status, 200);
    const sent = provider.asked.at(-1);
    assert.ok(sent.max_tokens > 0 && !('max_completion_tokens' in sent), JSON.stringify(sent));
  });

  await t.test("a thinking budget at or above the key's output limit is refused with the reason", async () => {
    const { name } = await team();
    const { secret } = await cluster.key({ team: name, max_output_tokens: 2000 });
    provider.answer = anthropic({ input_tokens: 10, output_tokens: 1 });
    const ok = await cluster.until('the key is known', async () => { const r = await ask(secret, 'a/m', { max_tokens: 4000, thinking: { type: 'enabled', budget_tokens: 1999 } }); return r.status !== 401 && r; });
    assert.equal(ok.status, 200, ok.text);
    assert.equal(provider.asked.at(-1).max_tokens, 2000);
    const no = await ask(secret, 'a/m', { max_tokens: 4000, thinking: { type: 'enabled', budget_tokens: 2000 } });
    assert.equal(no.status, 400);
    assert.match(no.text, /limited to 2000 output tokens, but budget_tokens asks for 2000 thinking tokens/);
  });

  await t.test("cached tokens do not count against Anthropic's input rate limit", async () => {
    const { key } = await team();
    provider.answer = anthropic({ input_tokens: 10, cache_read_input_tokens: 2900, output_tokens: 1 });
    for (let i = 0; i < 8; i++) {
      const r = await ask(key, 'narrow/m');
      assert.equal(r.status, 200, `${i}: ${r.text}`);
    }
    provider.answer = anthropic({ input_tokens: 2900, output_tokens: 1 });
    const last = [await ask(key, 'narrow/m'), await ask(key, 'narrow/m')];
    assert.equal(last[1].status, 429);
  });

  await t.test('a model without a price is reported as unpriced', async () => {
    const soft = await team({ limit: 5, mode: 'soft' });
    provider.answer = openai({ prompt_tokens: 10, completion_tokens: 1 });
    for (let i = 0; i < 3; i++) assert.equal((await ask(soft.key, 'o/nameless')).status, 200);
    await cluster.until('usage has them', async () => {
      const { rows } = await cluster.admin('GET', `usage?by=team,model&filter=team=${soft.name}`);
      return rows[0]?.unpriced_requests === 3;
    });
    assert.match(await cluster.ctlOnTerminal('usage', '--filter', `team=${soft.name}`), /Total cost: 0 USD\. Requests of unknown cost: 3\./);
    await cluster.until('it is logged', async () => /without a price was used.*nameless/.test(cluster.logs()));
    assert.equal(cluster.logs().match(/without a price was used.*nameless/g)?.length, 1, cluster.logs());
    assert.match((await cluster.ctl('get', 'models')).out, /o\/nameless has no price/);
  });

  await t.test('a request in flight when its node dies is doubt', async () => {
    const hard = await team({ limit: 5, mode: 'hard' });
    const asked = provider.asked.length;
    provider.answer = () => {}; // Never respond.
    const broken = assert.rejects(ask(hard.key, 'o/m'));
    await cluster.until('the provider has it', async () => provider.asked.length > asked);
    await cluster.kill(cluster.nodes[0]);
    await broken;
    cluster.run(cluster.nodes[0]);
    const s = await cluster.until('it is posted', async () => { const b = await cluster.admin('GET', `budgets/${hard.name}/status`); return Number(b.spent) > 0 && b; });
    assert.equal(s.doubt, s.spent);
    await cluster.ready();
  });
});
