// What a request reserves and sends when its hard budgets have little room, checked against the vendor simulator's bill.
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import test from 'node:test';
import { APIS } from '../lib/capped.mjs';
import { allFeatures, closeConnections, keys } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { post } from '../lib/vendors/client.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const words = (tokens) => 'one '.repeat(tokens);
const codexTurn = (tokens, more) => ['/v1/responses', { model: 'openai/gpt-6.3-astra', input: words(tokens), ...more }];
const claudeTurn = (more) => ['/v1/messages', { model: 'anthropic/claude-opus-5-5', max_tokens: 128000, messages: [{ role: 'user', content: words(14000) }], ...more }];

test('when money is short', { skip: listsMissing }, async (t) => {
  const simulator = await Simulator.start(), cluster = await Cluster.start({ nodes: 1 }), [node] = cluster.nodes;
  t.after(async () => { closeConnections(); await simulator.stop(); await cluster.stop(); });
  await allFeatures(cluster);
  await cluster.apply(...[['openai'], ['anthropic'], ['gemini', { dialect: 'gemini' }], ['groq'], ['xai']]
    .map(([name, options]) => ({ kind: 'provider', name, spec: { ...simulator.provider(name, options), probe_usd_per_day: 0 } }))); // A probe would join the log.
  t.beforeEach(() => Object.assign(simulator, { log: [], respond: () => ({ text: 'Done.' }) }));

  let teams = 0;
  // Creates a team with these budgets, and returns its key.
  async function team(...budgets) {
    const name = `t${teams++}`;
    await cluster.apply({ kind: 'team', name, spec: {} },
      ...budgets.map((spec, i) => ({ kind: 'budget', name: `${name}-${i}`, spec: { match: { team: name }, unit: 'usd', window: { every: 'once' }, ...spec } })));
    return (await cluster.key({ team: name, can: ['delegate'] })).secret;
  }
  const run = async (amount, parent) => (await keys(node, parent, 'POST', '', { amount, clamp: true })).body.key;
  const ask = (key, [path, body]) => post(node.gateway, path, { 'authorization': `Bearer ${key}`, 'anthropic-version': '2023-06-01' }, body);
  async function sent(key, request) {
    const r = await ask(key, request);
    assert.equal(r.status, 200, r.text);
    return simulator.log.at(-1).body;
  }

  await t.test('a run fits its team as well as its own amount', async () => {
    for (const [amount, limit] of [[2, 5], [1, 2], [20, 5], [20, 1]]) {
      Object.assign(simulator, { log: [], respond: () => ({}) }); // It writes up to every limit, so the call is repeated.
      await sent(await run(`${amount}usd`, await team({ limit })), codexTurn(10000));
      const money = Math.min(amount, limit), billed = simulator.log.reduce((usd, call) => usd + call.usd, 0);
      assert.equal(simulator.log[0].body.max_output_tokens, Math.max(4096, money * 1e6 / 8 / 40));
      assert.ok(billed <= money, `${amount} USD in a team with ${limit} are billed ${billed}`);
    }
  });

  await t.test('budgets of different units are all met', async () => {
    const key = await team({ limit: 2, clamp: true }, { unit: 'output_tokens', limit: 15000, clamp: false });
    assert.equal((await sent(key, codexTurn(100))).max_output_tokens, 4096);
  });

  await t.test('a budget without clamp still rejects a request that is not lowered otherwise', async () => {
    assert.equal((await ask(await team({ limit: 1000 }, { limit: 1, clamp: false }), claudeTurn())).status, 429);
  });

  await t.test('an open tier is pinned only if the limit would be lowered otherwise', async () => {
    const turn = (more) => codexTurn(100, { max_output_tokens: 20000, ...more }); // 0.80 USD, or twice that with priority.
    assert.equal((await sent(await team({ limit: 20 }), turn())).service_tier, undefined);
    simulator.respond = () => ({});
    for (const more of [{}, { service_tier: 'auto' }, { service_tier: null }]) {
      assert.equal((await sent(await team({ limit: 1 }), turn(more))).service_tier, 'default');
      assert.ok(simulator.log.at(-1).usd <= 1);
    }
    const translated = ['/v1/messages', { ...claudeTurn()[1], model: 'openai/gpt-6.3-astra', max_tokens: 20000 }];
    assert.equal((await sent(await team({ limit: 1.5 }), translated)).service_tier, 'default');
  });

  await t.test('a tier that the client names is kept', async () => {
    const turn = (tier) => codexTurn(100, { max_output_tokens: 20000, service_tier: tier });
    assert.equal((await ask(await team({ limit: 1, clamp: false }), turn('priority'))).status, 429);
    assert.equal((await sent(await run('1usd', await team()), turn('priority'))).service_tier, 'priority');
    assert.match((await ask(await team({ limit: 100 }), turn('scale'))).text, /This service tier cannot be used/);
    assert.match((await ask(await team({ limit: 100 }), codexTurn(100, { model: 'openai/gpt-5.4', service_tier: 'ultrafast' }))).text, /This service tier cannot be used/);
    await sent(await team({ limit: 1 }), ['/v1beta/models/gemini/gemini-2.5-flash:generateContent', { serviceTier: 'SERVICE_TIER_UNSPECIFIED', contents: [{ parts: [{ text: 'Hi' }] }] }]);
    await sent(await team({ limit: 1 }), ['/v1/chat/completions', { model: 'groq/openai/gpt-oss-120b', service_tier: 'on_demand', max_tokens: 10, messages: [{ role: 'user', content: 'Hi' }] }]);
  });

  await t.test('usage reports have the tier that responded', async () => {
    await sent(await team({ limit: 10 }), codexTurn(10, { model: 'openai/gpt-6.2-astra', service_tier: 'ultrafast', max_output_tokens: 100 }));
    const rows = async () => (await cluster.admin('GET', `usage?by=tier&filter=team=t${teams - 1}`)).rows;
    assert.equal((await cluster.until('the usage is reported', async () => (await rows())[0])).tier, 'ultrafast');
  });

  await t.test('the region is never pinned', async () => {
    assert.equal((await sent(await run('1usd', await team()), claudeTurn())).inference_geo, undefined);
  });

  await t.test('a run goes on after a response is lost', async () => {
    for (const amount of ['2usd', '3.2usd']) { // The whole output limit fits into the second.
      const key = await run(amount, await team());
      simulator.respond = () => ({ drop: true });
      assert.notEqual((await ask(key, claudeTurn())).status, 200);
      simulator.respond = () => ({ text: 'Done.' });
      assert.ok((await sent(key, claudeTurn())).max_tokens >= 4096);
    }
  });

  await t.test('the last of a run pays for a short response', async () => {
    const { max_tokens: limit } = await sent(await run('0.1usd', await team()), claudeTurn());
    assert.ok(limit >= 256 && limit < 4096, `${limit} tokens`);
  });

  await t.test('a short conversation that refers to a stored item is counted', async () => {
    const key = await team({ limit: 1 }), turn = (...input) => ['/v1/responses', { model: 'openai/gpt-5.4', max_output_tokens: 100, input }];
    const [item] = JSON.parse((await ask(key, turn({ role: 'user', content: 'Hello' }))).text).output;
    await sent(key, turn({ type: 'item_reference', id: item.id }, { role: 'user', content: 'Go on, and please say a little more about it.' }));
  });

  await t.test("Google's counter is used for a conversation with thought signatures", async () => {
    const turn = (signature) => ['/v1beta/models/gemini/gemini-3.1-pro-preview:generateContent', { generationConfig: { maxOutputTokens: 1000 }, contents: [
      { role: 'user', parts: [{ text: words(40000) }] }, { role: 'model', parts: [{ text: 'Yes.', thoughtSignature: signature }] }, { role: 'user', parts: [{ text: 'More' }] }] }];
    await sent(await team({ limit: 0.12 }), turn('c2ln'));
    assert.equal((await ask(await team({ limit: 0.12 }), turn('c2ln'.repeat(5000)))).status, 429, 'the signature may hold 20,000 tokens');
  });

  await t.test('with clamp, no limit takes most of a budget', async () => {
    assert.ok((await sent(await team({ limit: 3.2, clamp: true }), claudeTurn())).max_tokens <= 20000);
    assert.ok((await sent(await team({ limit: 11, clamp: true }), codexTurn(10))).max_output_tokens < 100000);
  });

  await t.test('the limit that a refusal suggests fits when it is added', async () => {
    const key = await team({ limit: 1, clamp: false }), request = { model: 'openai/gpt-5.4', messages: [{ role: 'user', content: 'Hello' }] };
    const [, limit] = /max_tokens (\d+) would fit/.exec((await ask(key, ['/v1/chat/completions', request])).text);
    await sent(key, ['/v1/chat/completions', { ...request, max_completion_tokens: Number(limit) }]);
  });

  await t.test('a refusal names the field for the limit where that is not max_tokens', async () => {
    const key = await team({ limit: 0.05, clamp: false });
    for (const [api, model, field] of [['chat', 'gpt-4o'], ['messages', 'gpt-5.4'], ['chat', 'gpt-5.4', 'max_completion_tokens'],
      ['responses', 'gpt-4o', 'max_output_tokens'], ['gemini', 'gpt-4o', 'maxOutputTokens']]) {
      const { text } = await ask(key, APIS[api](`openai/${model}`, 16000));
      assert.equal(/max_tokens \d+ would fit(?: \(as (\w+)\))?\./.exec(text)[1], field, text);
    }
  });

  await t.test('the settings that refusals name work on a listed model', async () => {
    const model = (name, spec) => cluster.apply({ kind: 'model', name, spec }), key = await team({ limit: 0.1 });
    const grok = ['/v1/chat/completions', { model: 'xai/grok-4.3', max_tokens: 10, messages: [{ role: 'user', content: 'Hello' }] }];
    assert.equal((await ask(key, grok)).status, 429);
    for (const spec of [{ max_input_tokens: 1000, max_output_tokens: 1000 }, { reasoning_bounded: true }]) {
      await model('xai/grok-4.3', spec);
      await sent(key, grok);
    }
    await model('openai/gpt-5.2', { same_as: 'openai/gpt-5.2', ultrafast_multiplier: 6 });
    await sent(key, codexTurn(10, { model: 'openai/gpt-5.2', service_tier: 'ultrafast', max_output_tokens: 100 }));
  });

  await t.test('image output is reserved at its price, although the prompt is text', async () => {
    const key = await team({ limit: 1 }), progress = new EventEmitter();
    let decided = 0;
    const all = once(progress, 'all'), decide = () => { if (++decided === 12) progress.emit('all'); };
    simulator.respond = () => { decide(); return all.then(() => ({})); };
    const draw = ['/v1beta/models/gemini/gemini-3-pro-image:generateContent',
      { contents: [{ role: 'user', parts: [{ text: 'A lighthouse' }] }], generationConfig: { responseModalities: ['TEXT', 'IMAGE'], maxOutputTokens: 2048 } }];
    await Promise.all(Array.from({ length: 12 }, () => ask(key, draw).then(decide)));
    assert.ok(simulator.bill() > 0.1 && simulator.bill() <= 1, `billed ${simulator.bill()} USD`);
  });
});
