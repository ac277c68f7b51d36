// Tests streams that go on long after their client has left. A node checks them every 30 seconds, so these tests mostly wait.
import assert from 'node:assert';
import test from 'node:test';
import { world } from '../lib/provider.mjs';
import { budgetedTeam, holdingProvider } from '../lib/streams.mjs';

async function interrupted(t, mock) {
  const { cluster } = await world(t, { openai: mock.as('openai') });
  await cluster.apply({ kind: 'model', name: 'openai/m', spec: { input_usd_per_mtok: 1000, output_usd_per_mtok: 1000 } });
  const team = await budgetedTeam(cluster, { limit: 1000 });
  await team.interrupt('openai/m', { max_tokens: 100000 });
  return { cluster, team, stream: mock.asked.at(-1) };
}

test('a drain outlasts its periodic check, except on a node that is stopping', { timeout: 180000 }, async (t) => {
  const mock = await holdingProvider(t);
  const running = await interrupted(t, mock), stopping = await interrupted(t, mock);
  assert.deepEqual(await stopping.cluster.kill(stopping.cluster.nodes[0], 'SIGTERM'), { code: 0, signal: null });

  // The other stream was interrupted earlier, so its check has passed too.
  running.stream.finish();
  assert.equal(await running.team.charged(), 0.5);
});
