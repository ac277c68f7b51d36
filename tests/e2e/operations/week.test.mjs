// Three nodes with the smallest resources that a file can declare serve chat users, scripts, customers, a portal and real coding
// agents for a week. Meanwhile providers have incidents and rate limits, links break, nodes are killed, and an admin refunds,
// raises and offboards. lib/week/ has the parts. The controls show that the checks can fail.
//
// WEEK=N lives only the week of that seed, and WEEK=NAME only a control, which then fails.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import path from 'node:path';
import { describe, test } from 'node:test';
import { agentsMissing } from '../lib/agents/computer.mjs';
import { FAKETIME } from '../lib/fake-clock.mjs';
import { partOfPorts } from '../lib/ports.mjs';
import { released } from '../lib/released.mjs';
import { listsMissing } from '../lib/vendors/simulator.mjs';
import { CHECKS, FULL, HANG, liveWeek } from '../lib/week/week.mjs';

const SEEDS = ['1', '2', '3', '4', '5'];
const CONTROL = { ...FULL, agents: [], plan: () => [{ trouble: 'killLeader', chores: [] }, { incident: HANG, chores: [] }] };
const CONTROLS = {
  'none': { fails: [] },
  'lost-calls-estimated': { fails: [CHECKS.exceeded], amend: { budget: { lost_calls: 'estimate' } } },
  'no-races': { fails: [CHECKS.served], amend: { route: { hedge: 'never' } } },
  'released': { fails: [], isPlain: true,
    env: { QUORATED: released, QUORATECTL: path.join(path.dirname(released), 'quoratectl') } },
};
const WEEKS = [...SEEDS, ...Object.keys(CONTROLS)];
const options = { timeout: 3000000, skip: agentsMissing || listsMissing || (!FAKETIME && 'it needs libfaketime') };

// One process could not play the vendors, the clients and the links of all weeks in time.
async function liveApart(t, name) {
  const { fails = [], env: programs } = CONTROLS[name] ?? {};
  const env = { ...process.env, ...programs, WEEK: name, QUORATE_TEST_PORTS: partOfPorts(WEEKS.indexOf(name), WEEKS.length) };
  const { error, output } = await new Promise((resolve) => {
    execFile(process.execPath, [...process.execArgv, import.meta.filename], { env, signal: t.signal, maxBuffer: 1 << 26 },
      (failure, out, err) => resolve({ error: failure, output: out + err }));
  });
  assert.ok(fails.length > 0 ? fails.every((check) => output.includes(`FAIL ${check}\n`)) : !error, output);
  for (const [line] of output.matchAll(/(?<=^# )seed .*/gm)) t.diagnostic(line);
}

const { WEEK } = process.env;
if (WEEK) {
  test(`a week with nothing set: ${WEEK}`, options,
    (t) => (CONTROLS[WEEK] ? liveWeek(t, 1, { ...CONTROL, ...CONTROLS[WEEK] }) : liveWeek(t, Number(WEEK), FULL)));
} else {
  describe('a week with nothing set', { concurrency: WEEKS.length }, () => {
    for (const name of WEEKS) test(CONTROLS[name] ? `the control ${name}` : `seed ${name}`, options, (t) => liveApart(t, name));
  });
}
