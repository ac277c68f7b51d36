// Checks that the ten-thousandth key with a budget costs at most twice the hundredth, in the node's CPU time.
import assert from 'node:assert';
import fs from 'node:fs';
import test from 'node:test';
import { managedCluster } from '../lib/managed-keys.mjs';

test('the cost of a new key does not grow with the number of keys', async (t) => {
  const { cluster, ok } = await managedCluster(t, { nodes: 1, preset: 'lan' });
  const threads = `/proc/${cluster.nodes[0].process.pid}/task`;
  const cpuNs = () => fs.readdirSync(threads).reduce((sum, id) => sum + parseInt(fs.readFileSync(`${threads}/${id}/schedstat`, 'utf8'), 10), 0);
  let count = 0;
  const generate = () => ok('/key/generate', { key_alias: `key ${count++}`, user_id: `user ${count}`, max_budget: 5, budget_duration: '30d',
    rpm_limit: 60 });
  // The median of a hundred keys leaves out snapshots and timers.
  async function costAround(nth) {
    await Promise.all(Array.from({ length: 32 }, async () => { while (count < nth - 50) await generate(); }));
    const costs = [];
    while (costs.length < 100) {
      const start = cpuNs();
      await generate();
      costs.push((cpuNs() - start) / 1e6);
    }
    return costs.sort((a, b) => a - b)[50];
  }
  const early = await costAround(100), late = await costAround(10000);
  t.diagnostic(`the hundredth key took ${early} ms, and the ten-thousandth ${late} ms`);
  assert.equal((await ok('/key/list')).total_count, count);
  assert.ok(late <= 2 * early, `${late} ms against ${early} ms`);
});
