// Three nodes with exactly the manual's set-up serve chat users, a portal and real coding agents for a week, while providers have
// incidents, links break, nodes are killed, and an admin refunds, raises and offboards. lib/week/ has the parts.
//
// SEED=N lives only that week.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { describe, test } from 'node:test';
import { agentsMissing } from '../lib/agents/computer.mjs';
import { FAKETIME } from '../lib/fake-clock.mjs';
import { partOfPorts } from '../lib/ports.mjs';
import { listsMissing } from '../lib/vendors/simulator.mjs';
import { FULL, liveWeek } from '../lib/week/week.mjs';

const SEEDS = [1, 2, 3, 4, 5];
const options = { timeout: 3000000, skip: agentsMissing || listsMissing || (!FAKETIME && 'it needs libfaketime') };

// One process could not play the vendors, the clients and the links of five weeks in time.
async function liveApart(t, seed) {
  const env = { ...process.env, SEED: `${seed}`, QUORATE_TEST_PORTS: partOfPorts(seed - 1, SEEDS.length) };
  const { error, output } = await new Promise((resolve) => {
    execFile(process.execPath, [...process.execArgv, import.meta.filename], { env, signal: t.signal, maxBuffer: 1 << 26 },
      (failure, out, err) => resolve({ error: failure, output: out + err }));
  });
  assert.ok(!error, output);
  for (const [line] of output.matchAll(/(?<=^# )seed .*/gm)) t.diagnostic(line);
}

if (process.env.SEED) {
  test(`a week with the manual's set-up, seed ${process.env.SEED}`, options, (t) => liveWeek(t, Number(process.env.SEED), FULL));
} else {
  describe("a week with the manual's set-up", { concurrency: SEEDS.length }, () => {
    for (const seed of SEEDS) test(`seed ${seed}`, options, (t) => liveApart(t, seed));
  });
}
