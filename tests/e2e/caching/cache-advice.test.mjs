// An application follows the advice on its prompt cache, and the simulated vendor's bill falls by the promised amount.
import assert from 'node:assert/strict';
import test from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { applyAtLevel, awaitKey, prose, send } from '../lib/cache-misses.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { reportOf } from '../lib/parts.mjs';
import { seeded } from '../lib/respell.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

test('advice on the prompt cache is net', { skip: listsMissing }, async (t) => {
  // The plant makes the gateway take two seconds for the lifetime of a cache.
  const [cluster, simulator] = await Promise.all([Cluster.start({ nodes: 1, env: { QUORATE_PLANT: 'short_prompt_cache' } }), Simulator.start()]);
  t.after(() => Promise.all([cluster.stop(), simulator.stop()]));
  await applyAtLevel(cluster, { kind: 'provider', name: 'anthropic', spec: simulator.provider('anthropic') });
  let teams = 0;

  async function play({ turns = 4, pause, words = 200, change = () => ({}) }) {
    const team = `team-${++teams}`, random = seeded(1);
    const c = { api: 'messages', model: 'anthropic/claude-sonnet-4-5', system: prose(random, 3000), messages: [prose(random, 600)],
      tools: ['read', 'write'].map((name) => ({ name, description: prose(random, 30) })) };
    await cluster.apply({ kind: 'team', name: team, spec: {} });
    const { secret } = await cluster.key({ team, name: team });
    await awaitKey(cluster, secret);
    simulator.log = [];
    simulator.startCaching();
    for (let i = 0; i < turns; i++) {
      if (i === pause) simulator.caches.now += await setTimeout(2100, 600000);
      await send(cluster, secret, { ...c, ...change(c, i) });
      c.messages.push('Done.', prose(random, words));
    }
    return { bill: simulator.bill(), advice: async (name) => (await reportOf(cluster, `team=${team} provider=anthropic`, turns)).advice.find((a) => a.name === name) };
  }

  const hour = () => ({ marks: false, more: { cache_control: { type: 'ephemeral', ttl: '1h' } } });
  for (const [name, fix, before, change] of [
    ['expired', /in the client with the key team-1\./, { pause: 3 }, hour],
    ['system_changed', /^Move/, { change: (c, i) => ({ system: `Turn ${i}. ${c.system}` }) }],
    ['tools_changed', /same order/, { change: (c) => ({ tools: c.tools.reverse() }) }],
    ['never_read', /^Mark only/, { turns: 1 }, () => ({ marks: false })],
  ]) {
    await t.test(name, async (subtest) => {
      const first = await play(before), saved = first.bill - (await play({ ...before, change })).bill;
      const advice = await cluster.until('there is advice', () => first.advice(name));
      subtest.diagnostic(`predicted ${advice.saving_usd} USD, saved ${saved}`);
      assert.match(advice.fix, fix);
      assert.ok(Math.abs(advice.saving_usd / saved - 1) <= 0.15);
    });
  }

  await t.test('a setting that would cost more than it saves is not advised', async () => {
    assert.equal(await (await play({ pause: 1, words: 5000 })).advice('expired'), undefined);
    assert.equal(await (await play({ change: (c, i) => ({ marks: false, system: `Turn ${i}. ${c.system}` }) })).advice('not_marked'), undefined);
  });
});
