// Nodes in several places: what is cut off does not wait for what cannot come.
import assert from 'node:assert';
import test from 'node:test';
import { Cluster } from './lib/cluster.mjs';

const BODY = JSON.stringify({ model: 'sim/echo', max_tokens: 100, messages: [{ role: 'user', content: 'hi' }] });

test('a node without a leader serves what it can, and refuses the rest at once', { timeout: 120000 }, async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  const alone = c.nodes[2];
  await c.apply({ kind: 'team', name: 'free', spec: {} }, { kind: 'team', name: 'paid', spec: {} },
    { kind: 'budget', name: 'paid', spec: { match: { team: 'paid' }, unit: 'requests', limit: 60, window: { every: 'month' }, mode: 'hard' } });
  const free = (await c.key({ team: 'free' })).secret, paid = (await c.key({ team: 'paid' })).secret;
  const ask = (key) => fetch(`${c.gatewayUrl(alone)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${key}` }, body: BODY });
  const readyz = async (query = '') => (await fetch(`${c.gatewayUrl(alone)}/readyz${query}`)).status;
  await c.until('the keys are known', async () => (await ask(free)).status === 200 && (await ask(paid)).status === 200);
  assert.deepEqual([await readyz(), await readyz('?quorum=1')], [200, 200]);

  await Promise.all(c.nodes.slice(0, 2).map((n) => c.kill(n)));
  await c.until('it is without a leader', async () => await readyz('?quorum=1') === 503);
  assert.equal(await readyz(), 200, 'teams without budgets are served');
  assert.equal((await ask(free)).status, 200);
  // What it held for the budget goes first; then nothing is to be had.
  const refused = await c.until('the credit is used up', async () => { const r = await ask(paid); return r.status === 503 && r; });
  assert.equal((await refused.json()).error.code, 'budget_unavailable');

  const ms = async (fn) => { const began = performance.now(); const r = await fn(); return [r.status, performance.now() - began]; };
  const admin = (method, path, body) => fetch(`http://127.0.0.1:${alone.admin}/admin/v1/${path}`, { method, headers: { authorization: `Bearer ${c.token}` }, body });
  await c.until('it waits no more', async () => (await ms(() => ask(paid)))[1] < 1000);
  for (const one of [() => admin('GET', 'teams'), () => admin('POST', 'apply', '{"resources": [{"kind": "team", "name": "new", "spec": {}}]}')]) {
    const statuses = new Set();
    await c.until(`${one} does not wait`, async () => { // A wait for a leader would delay every try.
      const [status, took] = await ms(one);
      statuses.add(status);
      return took < 3000;
    });
    assert.deepEqual([...statuses], [503]);
  }
});
