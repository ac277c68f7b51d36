// A rate limit looks the same from every node, and loses little with one.
import assert from 'node:assert/strict';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';

test('three nodes', async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  const client = async (name, spec) => {
    await c.apply({ kind: 'team', name, spec: {} }, { kind: 'limit', name, spec: { match: { team: name }, ...spec } });
    const { secret } = await c.key({ team: name });
    await c.caughtUp();
    return async (node) => {
      const sent = Date.now();
      const r = await fetch(`${c.gatewayUrl(node)}/v1/chat/completions`, {
        method: 'POST', headers: { authorization: `Bearer ${secret}`, 'x-quorate-user': 'ann' },
        body: JSON.stringify({ model: 'sim/echo', max_tokens: 5, messages: [{ role: 'user', content: 'Hi' }] }) });
      await r.text();
      const resetMs = 1000 * Number(/;t=(\d+)/.exec(r.headers.get('ratelimit'))?.[1]);
      return { status: r.status, earliest: sent + resetMs - 1000, latest: Date.now() + resetMs };
    };
  };

  for (const [name, users] of [['burst', 1], ['spread', 2]]) {
    await t.test(`all name the same time after a limit was used at ${users} of them`, async () => {
      const ask = await client(name, { requests_per_hour: 20 });
      const began = Date.now();
      for (let i = 0; i < 20; i++) await c.until('it is served', async () => (await ask(c.nodes[i % users])).status === 200);
      const refusals = await Promise.all(c.nodes.map(ask));
      assert.deepEqual(refusals.map((r) => r.status), [429, 429, 429]);
      const [earliest, latest] = [Math.max(...refusals.map((r) => r.earliest)), Math.min(...refusals.map((r) => r.latest))];
      assert.ok(latest >= began + 3600000 && earliest <= latest + 1000, JSON.stringify(refusals));
    });
  }

  await t.test('a lost node takes few daily permits with it', async () => {
    const ask = await client('daily', { each: 'user', requests_per_day: 20 });
    const leader = await c.leader();
    const lost = c.nodes.find((n) => n !== leader);
    for (let i = 0; i < 5; i++) assert.equal((await ask(lost)).status, 200); // This is more than its first share.
    await c.kill(lost);
    for (let i = 0; i < 13; i++) assert.equal((await ask(leader)).status, 200, `request ${i}`);
  });
});
