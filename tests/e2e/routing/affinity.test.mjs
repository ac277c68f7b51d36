// Affinity on three nodes: conversations keep their target and API key, pauses last as long as the provider says, and targets
// set parameters.
import assert from 'node:assert';
import http from 'node:http';
import test from 'node:test';
import { listen } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';

const HANDBOOK = 'Answer from the handbook. '.repeat(200);
const PRICED = { input_usd_per_mtok: 1000, output_usd_per_mtok: 1000, max_output_tokens: 100, flex_multiplier: 0.5, priority_multiplier: 2 };

const chat = (body) => ({ id: 'c', object: 'chat.completion', created: 1, model: body.model, service_tier: body.service_tier,
  choices: [{ index: 0, message: { role: 'assistant', content: 'ok' }, text: 'ok', finish_reason: 'stop' }],
  usage: { prompt_tokens: 10, completion_tokens: 10, total_tokens: 20 } });
const response = (body, no) => ({ id: `resp_${no}`, object: 'response', created_at: 1, status: 'completed', model: body.model, store: true,
  output: [{ type: 'message', id: `msg_${no}`, role: 'assistant', status: 'completed', content: [{ type: 'output_text', text: 'ok', annotations: [] }] }],
  usage: { input_tokens: 10, output_tokens: 10, total_tokens: 20 } });

function turns(id, turn, reply = 'assistant') {
  const later = Array.from({ length: turn }, (_, i) => [[reply, 'ok'], ['user', `Question ${i}`]]).flat();
  return [['user', `Conversation ${id}`], ...later];
}
const messages = (id, turn) => turns(id, turn).map(([role, content]) => ({ role, content }));
const APIS = {
  chat: (model, id, turn) => ['/v1/chat/completions', { model, messages: [{ role: 'system', content: HANDBOOK }, ...messages(id, turn)] }],
  messages: (model, id, turn) => ['/v1/messages', { model, max_tokens: 10, system: HANDBOOK, messages: messages(id, turn) }],
  responses: (model, id, turn) => ['/v1/responses', { model, instructions: HANDBOOK, input: messages(id, turn), store: false }],
  gemini: (model, id, turn) => [`/v1beta/models/${model}:generateContent`, { systemInstruction: { parts: [{ text: HANDBOOK }] },
    contents: turns(id, turn, 'model').map(([role, text]) => ({ role, parts: [{ text }] })) }],
};

test('affinity, pauses and the parameters of targets', { timeout: 180000 }, async (t) => {
  const calls = [];
  let refuse = () => null;
  const server = http.createServer(async (q, r) => {
    const body = JSON.parse(Buffer.concat(await q.toArray()));
    const call = { provider: q.url.split('/')[1], key: q.headers.authorization, body };
    calls.push(call);
    const [status, headers] = refuse(call) ?? [200, {}];
    const good = q.url.endsWith('/responses') ? response(body, calls.length) : chat(body);
    r.writeHead(status, { 'content-type': 'application/json', ...headers })
      .end(JSON.stringify(status === 200 ? good : { error: { message: 'Not now.' } }));
  });
  await listen(t, server);
  const c = await Cluster.start({ nodes: 3, env: { QUORATE_PLANT: 'patient' } });
  t.after(() => c.stop());

  const provider = (name, more) => ({ kind: 'provider', name, spec: { dialect: 'openai', reasoning_bounded: true,
    base_url: `http://127.0.0.1:${server.address().port}/${name}`, ...more } });
  const keys = (name) => ({ api_keys: [1, 2, 3].map((i) => ({ value: `${name}-credential-${i}` })) });
  const target = (name, set) => ({ provider: name, model: 'm', set });
  const route = (name, spec) => ({ kind: 'route', name, spec });
  const resources = [{ kind: 'team', name: 'a', spec: {} }, { kind: 'team', name: 'poor', spec: {} },
    ...['x', 'y', 'keys', 'tiers'].map((name) => provider(name, keys(name))), provider('stores', { responses: true, ...keys('stores') }),
    provider('prepaid'), { kind: 'model', name: 'tiers/m', spec: PRICED },
    { kind: 'budget', name: 'poor', spec: { match: { team: 'poor' }, unit: 'usd', limit: 0.3, window: { every: 'day' } } },
    route('pool', { sticky: 'prefix', targets: [target('x'), target('y')] }),
    route('sessions', { sticky: 'session', targets: [target('keys')] }),
    route('spill', { strategy: 'priority', targets: [target('prepaid'), target('x')] }),
    route('flex', { strategy: 'priority', targets: [target('tiers', { service_tier: 'flex' }), target('tiers')] }),
    route('cheapest', { strategy: 'cost', targets: [target('tiers'), target('tiers', { service_tier: 'flex' })] }),
    route('standard', { targets: [target('tiers', { service_tier: 'default' })] }),
    route('dear', { targets: [target('tiers', { service_tier: 'priority' })] }),
    route('unbounded', { targets: [target('tiers', { web_search_options: {} })] }),
    route('thorough', { targets: [target('stores', { reasoning_effort: 'high', max_tokens: 7 })] }),
    route('reasons', { targets: [{ ...target('stores', { reasoning_effort: 'high' }), model: 'gpt-5.4' }] })];
  await c.until('the cluster has the newest feature level', () => c.apply(...resources));
  const secrets = { a: (await c.key({ team: 'a' })).secret, poor: (await c.key({ team: 'poor' })).secret };
  await c.linked();
  await c.caughtUp();

  async function send(node, [path, body], headers = {}, status = 200) {
    const r = await fetch(c.gatewayUrl(c.nodes[node % 3]) + path,
      { method: 'POST', headers: { authorization: `Bearer ${secrets.a}`, ...headers }, body: JSON.stringify(body) });
    const json = await r.json();
    if (status) assert.equal(r.status, status, JSON.stringify(json));
    return { ...calls.at(-1), status: r.status, headers: r.headers, json };
  }
  const short = (model, more) => ['/v1/chat/completions', { model, messages: messages(0, 0), ...more }];
  const keysOf = async (n, ask) => {
    const used = new Set();
    for (let i = 0; i < n; i++) used.add((await ask(i)).key);
    return used;
  };
  t.afterEach(() => { refuse = () => null; });

  await t.test('a conversation keeps its target and key in every API, and conversations spread', async () => {
    for (const [model, least] of [['pool', 3], ['keys/m', 2]]) {
      const all = new Set();
      for (let id = 0; id < 16; id++) {
        const used = await keysOf(4, (turn) => send(id + turn, Object.values(APIS)[(id + turn) % 4](model, id, turn)));
        assert.equal(used.size, 1, `${model}, conversation ${id}`);
        all.add(...used);
      }
      assert.ok(all.size >= least, [...all].join());
    }
  });

  await t.test('questions about a document in the system prompt keep their target and key in every API', async () => {
    for (const model of ['pool', 'keys/m']) {
      const about = (request) => JSON.parse(JSON.stringify(request).replace(HANDBOOK, model + HANDBOOK.repeat(4)));
      assert.equal((await keysOf(24, (id) => send(id, about(Object.values(APIS)[id % 4](model, 100 + id, id % 5 === 4 ? 3 : 0))))).size, 1, model);
    }
  });

  await t.test('previous_response_id keeps the key, whoever stores the response', async () => {
    for (const model of ['pool', 'stores/m']) {
      let previous;
      const used = await keysOf(4, async (turn) => {
        const r = await send(0, ['/v1/responses', { model, instructions: HANDBOOK, input: `Stored ${turn}`, previous_response_id: previous }]);
        previous = r.json.id;
        return r;
      });
      assert.equal(used.size, 1, model);
    }
  });

  await t.test('short and often repeated requests use the keys in turn, unless their route is sticky', async () => {
    assert.equal((await keysOf(3, () => send(0, short('keys/m')))).size, 3);
    assert.equal((await keysOf(8, () => send(0, APIS.chat('keys/m', 'repeated', 0)))).size, 1);
    assert.equal((await keysOf(3, () => send(0, APIS.chat('keys/m', 'repeated', 0)))).size, 3);
    assert.equal((await keysOf(6, (i) => send(i, short('sessions'), { 'x-quorate-session': 's' }))).size, 1);
  });

  await t.test('a conversation stays on every node where a failure has moved it', async () => {
    for (const [model, member, refusal] of [['pool', 'provider', [500, {}]], ['keys/m', 'key', [429, { 'retry-after-ms': '1' }]]]) {
      const ask = async (node) => (await send(node, APIS.chat(model, 'moves', 1)))[member];
      const home = await ask(0);
      refuse = (call) => (call[member] === home ? refusal : null);
      const next = await ask(0);
      refuse = () => null;
      assert.notEqual(next, home);
      for (const node of [1, 2]) await c.until('the node has heard of the move', async () => await ask(node) === next);
      for (const node of [0, 1, 2]) assert.equal(await ask(node), next);
    }
  });

  await t.test('a pause lasts the milliseconds that the provider names, on every node', async () => {
    const pausedMs = async (node) => {
      const { items } = await c.admin('GET', 'health', undefined, c.nodes[node]);
      return items.find((i) => i.name === 'prepaid/m')?.pause_ms ?? 0;
    };
    refuse = (call) => (call.provider === 'prepaid' ? [429, { 'retry-after-ms': '39.5', 'retry-after': '30' }] : null);
    const refused = await send(0, short('prepaid/m'), {}, 429);
    assert.deepEqual([refused.headers.get('retry-after-ms'), refused.headers.get('retry-after')], ['40', '1']);
    assert.ok(await pausedMs(0) <= 40);
    await c.until('the pause is over', async () => await pausedMs(0) === 0);

    refuse = (call) => (call.provider === 'prepaid' ? [429, { 'retry-after-ms': '900' }] : null);
    const left = await c.until('another node pauses too', async () => (await send(0, short('spill'))).provider === 'x' && pausedMs(1));
    assert.ok(left <= 900, `${left} ms`);
    refuse = () => null;
    await c.until('traffic returns', async () => (await send(1, short('spill'))).provider === 'prepaid');
  });

  await t.test('a target sets its fields in whichever API the provider is called', async () => {
    for (const api of Object.values(APIS)) assert.equal((await send(0, api('flex', 0, 0))).body.service_tier, 'flex');
    assert.equal((await send(0, ['/v1/completions', { model: 'flex', prompt: 'Hi' }])).body.service_tier, 'flex');
    assert.equal((await send(0, short('cheapest'))).body.service_tier, 'flex');
    const { body } = await send(0, ['/v1/responses', { model: 'thorough', input: 'Hi', reasoning: { effort: 'low', summary: 'auto' } }]);
    assert.deepEqual([body.reasoning, body.max_output_tokens, body.reasoning_effort], [{ summary: 'auto', effort: 'high' }, 7, undefined]);
    assert.equal((await send(0, short('thorough', { reasoning_effort: 'low' }))).body.reasoning_effort, 'high');
    const tools = [{ type: 'function', function: { name: 'f', parameters: { type: 'object', properties: {} } } }];
    assert.equal((await send(0, short('reasons', { tools }))).body.reasoning.effort, 'high', 'reasoning with tools needs Responses');
    for (const [bad, why] of [[target('x', { model: 'n' }), /model cannot be/], [target('x', { background: true }), /background cannot be/],
      [{ route: 'pool', set: { seed: 1 } }, /cannot be combined with route/]]) {
      await assert.rejects(c.apply(route('bad', { targets: [bad] })), why);
    }
  });

  await t.test("a target's fields count in the price and in the budget's bound", async () => {
    const cost = async (model) => Number((await send(0, short(model))).headers.get('x-quorate-cost-usd'));
    assert.deepEqual([await cost('flex'), await cost('standard'), await cost('dear')], [0.01, 0.02, 0.04]);
    const poor = (model) => send(0, short(model, { max_tokens: 100 }), { authorization: `Bearer ${secrets.poor}` }, null);
    await c.until('the budget has granted credit', async () => (await poor('standard')).status === 200);
    const before = calls.length;
    assert.equal((await poor('dear')).status, 429);
    assert.notEqual((await poor('unbounded')).status, 200);
    assert.equal(calls.length, before);
  });

  await t.test('a full flex tier pauses neither the standard tier nor the keys', async () => {
    refuse = (call) => (call.body.service_tier === 'flex' ? [429, { 'retry-after': '30' }] : null);
    assert.equal((await send(0, short('flex'))).body.service_tier, undefined);
    assert.equal((await send(0, short('flex'))).headers.get('x-quorate-attempts'), '1');
    assert.equal((await keysOf(3, () => send(0, short('tiers/m')))).size, 3);
    const { items } = await c.admin('GET', 'health', undefined, c.nodes[0]);
    assert.deepEqual(['tiers/m#flex', 'tiers/m'].map((name) => items.find((i) => i.name === name).state), ['paused', 'ok']);
  });
});
