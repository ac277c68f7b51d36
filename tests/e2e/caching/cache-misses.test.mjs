// Explanations of prompt cache misses, with the vendor simulator. Consecutive turns go to different nodes, one of them a gateway.
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { applyAtLevel, awaitKey, prose, recordsOf, send } from '../lib/cache-misses.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { seeded } from '../lib/respell.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const CLAUDE = 'claude-sonnet-4-5';
const PRICES = { input_usd_per_mtok: 3, output_usd_per_mtok: 15, cache_read_usd_per_mtok: 0.3, cache_write_usd_per_mtok: 3.75 };
const random = seeded(1);
const usd = (tokens, cents) => tokens * cents / 1e8; // `cents` is the price of a million tokens.

describe('prompt cache misses', { skip: listsMissing }, () => {
  let cluster, simulator, red, blue;
  const start = (more) => ({
    api: 'messages', model: `anthropic/${CLAUDE}`, system: prose(random, 1500), messages: [prose(random, 600)],
    tools: ['read', 'write'].map((name) => ({ name, description: prose(random, 30) })), ...more,
  });
  const goOn = (c, more) => ({ ...c, messages: [...c.messages, 'Done.', prose(random, 300)], ...more });
  const ask = async (...conversations) => {
    const ids = [];
    for (const c of conversations) ids.push(await send(cluster, c.secret ?? red, c));
    return recordsOf(cluster, ids);
  };
  const causes = (records) => records.map((r) => [r.cache_miss, r.cache_miss_detail].filter(Boolean).join(': '));
  const misses = async (...args) => JSON.parse((await cluster.ctl('cache', 'misses', ...args, '-o', 'json')).out);

  before(async () => {
    // The plant makes the gateway take two seconds for the lifetime of a cache.
    [cluster, simulator] = await Promise.all([Cluster.start({ nodes: 2, env: { QUORATE_PLANT: 'short_prompt_cache' } }), Simulator.start()]);
    simulator.startCaching();
    await cluster.addGateway('g1');
    await cluster.ready();
    await applyAtLevel(cluster, ...['red', 'blue', 'green'].map((name) => ({ kind: 'team', name, spec: { record_content: name === 'blue' } })),
      { kind: 'provider', name: 'anthropic', spec: simulator.provider('anthropic') },
      { kind: 'provider', name: 'unpriced', spec: { ...simulator.provider('openai'), behaves_as: undefined, dialect: 'openai' } },
      { kind: 'model', name: `anthropic/${CLAUDE}`, spec: PRICES },
      { kind: 'alert', name: 'lost', spec: { source: 'records', measure: 'sum(cache_loss)', above: '0.0001', group_by: 'cache_miss', every: '1s', window: '1h' } });
    [red, blue] = [(await cluster.key({ team: 'red' })).secret, (await cluster.key({ team: 'blue' })).secret];
    await awaitKey(cluster, blue);
  });
  after(() => Promise.all([cluster.stop(), simulator.stop()]));

  test('a changed system prompt costs exactly what the cache would have saved', async () => {
    for (const [stream, words] of [[false, 1500], [true, 6000], [false, 6000]]) { // Long prompts are hashed on another thread.
      const first = start({ more: { stream }, system: prose(random, words) }), second = goOn(first);
      const third = goOn(second, { system: `It is noon. ${first.system}` });
      const records = await ask(first, second, third, goOn(third));
      assert.deepEqual(causes(records), ['', '', 'system_changed: system block 1', '']);
      const { cacheRead, cacheWrite } = simulator.log.at(-3).usage;
      assert.equal(Number(records[2].cache_loss_usd), usd(cacheRead + cacheWrite, 375 - 30));
      assert.equal(records[2].cache_miss_earlier, records[1].id);
      assert.equal(new Set(records.map((r) => r.node)).size, 3);
    }
  });

  test('a model without a price gets a cause', async () => {
    const first = start({ api: 'chat', model: 'unpriced/gpt-4o' });
    const records = await ask(first, goOn(first, { tools: first.tools.toReversed() }));
    assert.deepEqual([causes(records)[1], records[1].cache_loss_usd, records[1].unpriced], ['tools_changed: reordered at tool 1', '0', true]);
  });

  test('single questions miss only if their system prompt keeps changing', async () => {
    const app = start({ api: 'chat', model: 'unpriced/gpt-4o' });
    const questions = (systemOf) => [0, 1, 2, 3].map((i) => ({ ...app, system: systemOf(i), messages: [prose(random, 50)] }));
    assert.deepEqual(causes(await ask(...questions(() => app.system))), ['', '', '', '']);
    assert.equal(causes(await ask(...questions((i) => `The time is 12:0${i}. ${app.system}`))).at(-1), 'system_changed: system block 1');
  });

  test('teams are not compared with each other', async () => {
    const first = start({ api: 'chat', model: 'unpriced/gpt-4o' });
    simulator.respond = () => simulator.startCaching();
    const records = await ask(first, goOn(first, { secret: blue }));
    simulator.respond = () => ({});
    assert.deepEqual([causes(records), records[1].cached_tokens], [['', ''], 0]);
  });

  test('a write that nobody reads becomes an event, and a late turn has expired', async () => {
    const green = (await cluster.key({ team: 'green' })).secret;
    await awaitKey(cluster, green);
    const [shared, lonely] = [start({ secret: green }), start({ secret: green })];
    for (const c of [shared, { ...shared, messages: ['Another question?'] }]) await send(cluster, green, c);
    await ask(start({ headers: { 'x-quorate-user': 'ada' } }));
    assert.equal((await cluster.ctl('erase', 'user', 'ada', '--team', 'red')).code, 0);
    const [request] = await ask(lonely), written = simulator.log.at(-1).usage.cacheWrite;
    const event = await cluster.until('the write is reported', async () => (
      await cluster.admin('POST', 'query', { from: 'records', filter: `cache_miss=never_read parent=${request.id}` })).items[0]);
    assert.deepEqual([Number(event.cache_loss_usd), event.team, event.model], [usd(written, 375 - 300), 'green', CLAUDE]);
    assert.equal((await cluster.admin('POST', 'query', { from: 'requests', filter: 'team=green type=generation', total: true })).total, 3);
    assert.deepEqual((await cluster.admin('POST', 'query', { from: 'records', filter: 'user=ada' })).items, [], 'an erased user stays erased');
    await cluster.apply({ kind: 'setting', name: 'self_service', spec: { enabled: true } });
    const other = (await cluster.key({ team: 'green' })).secret;
    await awaitKey(cluster, other);
    const adviceFor = async (secret) => (await (await fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/usage/parts`,
      { headers: { authorization: `Bearer ${secret}` } })).json()).advice.filter(({ name }) => name === 'never_read');
    const [advice] = await cluster.until('the advice has it', async () => { const found = await adviceFor(green); return found.length > 0 && found; });
    assert.ok(Number(advice.saving_usd) >= Number(event.cache_loss_usd) && advice.fix.startsWith('Mark only'));
    assert.deepEqual(await adviceFor(other), []);

    simulator.caches.now += 6 * 60_000;
    assert.deepEqual(causes(await ask(goOn(lonely))), ['expired: idle for under an hour']);
  });

  test('quoratectl ranks the causes, and explains one request', async () => {
    const rows = await misses('cache_miss!=never_read');
    assert.deepEqual(rows.map((r) => r.cause), ['system_changed', 'expired', 'tools_changed']);
    assert.deepEqual([rows[0].detail, rows[2].requests, rows[2].loss_usd], ['system block 1', 1, '0']);
    assert.deepEqual((await misses('cache_miss=expired', '--by', 'cause,team')).map((r) => r.team), ['green']);
    assert.match((await cluster.ctl('cache', 'misses')).out, /^CAUSE +REQUESTS +LOST USD +TOP DETAIL +FIX\nsystem_changed .* Move text that varies/);
    const [{ id }] = (await cluster.admin('POST', 'query', { from: 'requests', filter: 'cache_miss=expired' })).items;
    assert.match((await cluster.ctl('explain', id)).out, /cache miss +expired/);
  });

  test('alerts fire on the loss', async () => {
    await cluster.until('they fire', async () => {
      const { out } = await cluster.ctl('alert', 'status');
      return ['system_changed', 'never_read'].every((cause) => out.includes(`cache_miss=${cause}`));
    });
  });

  test('a record with long content gets its cause too', async () => {
    for (const bytes of [400_000, 5_000_000]) { // The second is shortened on another thread.
      const first = start({ secret: blue, api: 'chat', model: 'unpriced/gpt-4o' });
      const [, { id }] = await ask(first, goOn(first, { system: `Now. ${first.system}`, more: { metadata: { note: 'x'.repeat(bytes) } } }));
      const [record] = (await cluster.admin('POST', 'query', { filter: `id=${id}`, with: ['content'] })).items;
      assert.deepEqual([record.cache_miss, record.input.model], ['system_changed', 'unpriced/gpt-4o']);
    }
  });

  test('a node that stops keeps the rows that wait, and the setting turns explanations off', async () => {
    const gateway = cluster.nodes.at(-1), only = { nodes: [gateway] }, first = start();
    const waiting = await send(only, red, first);
    await cluster.kill(gateway, 'SIGTERM');
    await recordsOf(cluster, [waiting]);
    cluster.edit(gateway, (text) => `${text}records: {cache_misses: false}\n`);
    cluster.run(gateway);
    await cluster.ready();
    await awaitKey(cluster, red);
    assert.deepEqual(causes(await recordsOf(cluster, [await send(only, red, goOn(first, { system: `Later. ${first.system}` }))])), ['']);
  });
});
