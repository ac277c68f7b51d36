// The week of week.test.mjs with fewer faults, without coding agents, and with only the checks that hold on any schedule.
//
// SEED=N lives another week.
import test from 'node:test';
import { FAKETIME } from '../lib/fake-clock.mjs';
import { listsMissing } from '../lib/vendors/simulator.mjs';
import { liveWeek, SHORT } from '../lib/week/week.mjs';

const seed = Number(process.env.SEED ?? 7);

test(`a short week with nothing set, seed ${seed}`, { timeout: 1500000, skip: listsMissing || (!FAKETIME && 'it needs libfaketime') },
  (t) => liveWeek(t, seed, SHORT));
