// The last release, which tests/suites/released.sh builds. QUORATE_HOLD_LEVEL holds its new cluster at the level before.
import path from 'node:path';
import { binary, Cluster } from './cluster.mjs';
import { here } from './here.mjs';

export const released = process.env.QUORATED_RELEASED ?? path.resolve(here, '../../build/released-latest/bin/quorated');

export async function startReleased(t, settings = {}) {
  const c = await Cluster.start({ program: released, ...settings });
  t.after(() => c.stop());
  c.settings.env = {}; // The state has what the variables asked for.
  return c;
}

// Starts @n again as @program. It is not waited for.
export async function restartAs(c, n, program = binary) {
  await c.kill(n, 'SIGINT');
  c.run(Object.assign(n, { program }));
}

export async function hasRisen(c) {
  await c.ready(c.nodes.filter((n) => n.process));
  await c.until('the level has risen', async () => (await c.statuses()).every((s) => s.feature_level === s.feature_level_known));
}

export const haveOneState = (c) => c.until('the nodes have the same state', async () =>
  new Set((await c.statuses()).map((s) => `${s.feature_level} ${s.hash_index} ${s.hash}`)).size === 1);
