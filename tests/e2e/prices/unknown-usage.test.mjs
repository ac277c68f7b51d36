// Service tiers, counters and models that are newer than the release: they are named, and an operator can price them.
import assert from 'node:assert/strict';
import test from 'node:test';
import { paste, runCure } from '../lib/cures.mjs';
import { provider, world } from '../lib/provider.mjs';

const TOKENS = { prompt_tokens: 1000, completion_tokens: 0, total_tokens: 1000 }; // With gpt-4o, they cost 0.0025 USD.
const completion = (more) => ({ object: 'chat.completion', choices: [{ index: 0, message: { content: 'Hi' }, finish_reason: 'stop' }], usage: TOKENS, ...more });
const ENDED = { id: 'resp_1', object: 'response', status: 'completed', output: [], service_tier: 'slow', usage: { ...TOKENS, naps: 1 } };
const sse = (...events) => events.map((e) => `event: ${e.type}\ndata: ${JSON.stringify(e)}\n\n`).join('');

test('usage that the release does not know', async (t) => {
  let reply, turn = 0;
  const mock = await provider(t, { '/completions': () => reply, '/messages': () => reply, '/responses/resp_1': () => ({ body: ENDED }),
    '/responses': () => reply });
  const spec = (dialect) => ({ dialect, behaves_as: dialect, base_url: mock.url, api_key: { value: 'a-provider-key' } });
  const { cluster, secret } = await world(t, { o: { ...spec('openai'), responses: true }, c: spec('anthropic'), flood: spec('openai') }, { nodes: 3 });
  await cluster.until('the level allows it', () => cluster.apply({ kind: 'model', name: 'o/gpt-4o', spec: { counter_usd: { gifts: 0 } } }).then(() => true, () => false));
  await cluster.apply({ kind: 'budget', name: 'a', spec: { match: { team: 'a' }, unit: 'usd', limit: 50, window: { every: 'once' } } });
  await cluster.caughtUp();

  async function ask(model, more, path = 'chat/completions') {
    const prompt = path === 'responses' ? { input: 'word '.repeat(1000) } : { max_tokens: 100, messages: [{ role: 'user', content: 'word '.repeat(1000) }] };
    const response = await fetch(`${cluster.gatewayUrl(cluster.nodes[turn++ % 3])}/v1/${path}`,
      { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ model, ...prompt, ...more }) });
    return { status: response.status, text: await response.text(), id: response.headers.get('x-request-id'), usd: response.headers.get('x-quorate-cost-usd') };
  }
  const recordOf = ({ id }) => cluster.until('it is recorded', async () => (await cluster.admin('POST', 'query', { from: 'requests', filter: `id=${id}` })).items[0]);
  const events = async (of) => (await cluster.admin('GET', 'events?follow=false&after=0&limit=1000')).items
    .filter((e) => e.type === 'price.unknown' && e.provider === of).map((e) => e.name);
  const listed = (n) => cluster.until(`${n} names are listed`, async () => {
    const { items } = await cluster.admin('GET', 'status/unknown_prices');
    return items.length === n && items;
  });
  async function set(command) {
    const { code, err } = await paste(cluster, command);
    assert.equal(code, 0, err);
    await cluster.caughtUp();
  }

  await t.test('zeros, timings and free counters are not named', async () => {
    reply = completion({ service_tier: 'scale', usage: { ...TOKENS, lookups: 0, gifts: 2, queue_time: 0.2, prompt_tokens_details: { text_tokens: 1000 } } });
    assert.doesNotMatch(JSON.stringify(await recordOf(await ask('o/gpt-4o'))), /has no price/);
  });

  await t.test('a tier is named once for all nodes, until it has a price', async () => {
    reply = completion({ service_tier: 'express' });
    const [first] = await Promise.all(cluster.nodes.map(() => ask('o/gpt-4o')));
    assert.match(JSON.stringify(await recordOf(first)), /The tier express has no price/);
    await listed(1);
    await set(/`(quoratectl set provider o tier\S+)`/.exec((await cluster.ctl('doctor')).out)[1].replace('FACTOR', 3));
    await listed(0);
    assert.deepEqual([first.usd, (await ask('o/gpt-4o')).usd, await events('o')], ['0.0025', '0.0075', ['express']]);
  });

  await t.test('a requested tier is refused with a cure, and then reserved', async () => {
    reply = completion();
    await runCure(cluster, JSON.parse((await ask('o/gpt-4o', { service_tier: 'rocket' })).text).error.message);
    assert.equal((await ask('o/gpt-4o', { service_tier: 'rocket' })).usd, '0.005');
    reply = completion({ service_tier: 'default' });
    const [plain, ...others] = await Promise.all(['default', 'rocket', 'auto'].map(async (tier) => recordOf(await ask('o/gpt-4o', { service_tier: tier }))));
    assert.deepEqual(others.map((r) => [Math.round(r.reserved_usd / plain.reserved_usd), r.cost_usd]), [[2, '0.0025'], [3, '0.0025']]);
    for (const entry of ['priority=2', 'rocket=0']) assert.notEqual((await cluster.ctl('set', 'provider', 'o', `tier_multipliers.${entry}`)).code, 0);
  });

  await t.test("a stream's counter is charged once, and a model's price wins", async () => {
    const usage = (n) => ({ input_tokens: 1000, output_tokens: 0, server_tool_use: { lookup_requests: n } });
    const cost = async () => (await recordOf(await ask('c/claude-sonnet-4-6', { stream: true }, 'messages'))).cost_usd;
    reply = sse({ type: 'message_start', message: { usage: usage(1) } }, { type: 'message_delta', delta: { stop_reason: 'end_turn' }, usage: usage(5) }, { type: 'message_stop' });
    assert.equal(await cost(), '0.003');
    await set((await listed(1))[0].command.replace('PRICE', '0.001'));
    assert.equal(await cost(), '0.008');
    await set('quoratectl set model c/claude-sonnet-4-6 counter_usd.server_tool_use/lookup_requests=0.0000004');
    assert.equal(await cost(), '0.003002');
  });

  await t.test('names are bounded and harmless, and end with their provider', async () => {
    for (let i = 0; i < 6; i++) {
      const names = Array.from({ length: 500 }, (_, k) => [`${i}.${k} \`$\u001b${'x'.repeat(200)}`, 1]);
      reply = completion({ usage: { ...TOKENS, ...Object.fromEntries(names) } });
      await recordOf(await ask('flood/gpt-4o'));
    }
    for (const { name } of await listed(32)) assert.match(name, /^\w{95}$/);
    assert.equal((await events('flood')).length, 32);
    await set('quoratectl delete provider flood');
    await cluster.apply({ kind: 'provider', name: 'flood', spec: spec('openai') });
    await listed(0);
  });

  await t.test("a new tool's usage is named", async () => {
    reply = { object: 'response', output: [], usage: TOKENS, tool_usage: { web_search: { num_requests: 1 }, video_gen: { output_tokens: 9 } } };
    await ask('o/gpt-4o', {}, 'responses');
    assert.equal((await listed(1))[0].name, 'video_gen/output_tokens');
  });

  await t.test("a background response's tier and counter are named", async () => {
    reply = { body: { id: 'resp_1', object: 'response', status: 'queued', background: true } };
    assert.equal((await ask('o/gpt-4o', { background: true }, 'responses')).status, 200);
    assert.deepEqual((await listed(3)).map(({ name }) => name).sort(), ['naps', 'slow', 'video_gen/output_tokens']);
  });

  await t.test('whoever prices a counter is told that it is not reserved', async () => {
    for (const subject of [['provider', 'o'], ['model', 'o/gpt-4o']]) {
      assert.match((await cluster.ctl('set', ...subject, 'counter_usd.naps=1')).err, /can exceed a hard budget/);
      assert.doesNotMatch((await cluster.ctl('set', ...subject, 'counter_usd.naps=0')).err, /can exceed a hard budget/);
    }
  });

  await t.test('the command for a new model prices its cache, and leaving that out warns', async () => {
    assert.match((await ask('c/claude-opus-99')).text, /cache_read_usd_per_mtok=PRICE cache_write_usd_per_mtok=PRICE cache_write_1h_usd_per_mtok=PRICE`/);
    assert.match((await ask('o/new')).text, /cache_read_usd_per_mtok=PRICE`/);
    const { err } = await cluster.ctl('set', 'model', 'c/claude-opus-99', 'input_usd_per_mtok=4', 'output_usd_per_mtok=20');
    assert.match(err, /charges its prompt cache at the input price/);
  });
});
