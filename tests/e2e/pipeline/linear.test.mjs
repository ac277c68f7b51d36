// Work grows linearly with a caller's input. Every member, list, text, header and parameter of valid requests is repeated n and
// 2 n times, and callgrind counts the instructions and allocated bytes of each function. Because each function is judged by itself,
// a quadratic term shows at small sizes. A function that has grown too much is followed through larger ones, and fails if it keeps on.
//
//   QUORATE_LINEAR_ONLY=PATTERN   only the subjects with such a name
//   QUORATE_LINEAR_SHARE=N        every Nth case, with its name printed; 1 is the whole sweep
import assert from 'node:assert';
import test from 'node:test';
import { dialects } from '../lib/dialects.mjs';
import { Counter } from '../lib/linear/counter.mjs';
import { describe, ownRepetitions, repeated } from '../lib/linear/repeat.mjs';
import { SUBJECTS } from '../lib/linear/subjects.mjs';
import { TEAMS, World } from '../lib/linear/world.mjs';

const { QUORATE_LINEAR_ONLY: ONLY = '', QUORATE_LINEAR_SHARE: SHARE = '500' } = process.env;
const SIZES = [8, 16, 32, 64, 128, 256, 512];
const GROWTH_MAX = 2.8; // From one size to the next, linear work doubles, and quadratic work grows 4 times.
// Timers, allocators and short bounded lists raise suspicion again and again. A quadratic loop that calls them is found by its own name.
const ACQUITTALS_MAX = 3;
const GROUP_BYTES = 1500; // Repetitions share a request as long as one more repeat of each adds no more than this.
const REJECTION = 'Not in this form';

const halves = (list) => [list.slice(0, list.length >> 1), list.slice(list.length >> 1)];

// A rejection by the provider counts as served, since the node has then done all its work.
async function send(world, { subject, team, group, isEqual }, n) {
  const request = subject.make?.(n) ?? repeated(subject.request, group, n, isEqual);
  const rejection = subject.rejectedBy && { status: 400, type: 'application/json', body: JSON.stringify(dialects[subject.rejectedBy].refusal(REJECTION)) };
  world.response = rejection ?? request.response;
  const { status, text } = await world.send(team, subject.path, { headers: subject.headers, ...request });
  if (request.readAt && status < 400) return world.send(team, request.readAt, {});
  return { status: text.includes(REJECTION) ? 200 : status, text };
}

function grouped(repetitions) {
  let bytes = 0;
  return Object.values(Object.groupBy(repetitions, (r) => Math.floor((bytes += r.bytes) / GROUP_BYTES)));
}

// A refused repetition would hide the work on the others, so a node at its real speed sorts them first. Those that it refuses for
// the same reason stay together, since the node does some work before it refuses.
async function separated(plain, one) {
  const served = [], refused = [];
  const sort = async (group) => {
    const { status, text } = await send(plain, { ...one, group }, SIZES[0]);
    if (status < 400) served.push(...group);
    else if (group.length === 1) refused.push({ ...group[0], reason: text.replaceAll(group[0].name, '').replace(/req_\w+|\d+/g, '') });
    else for (const half of halves(group)) await sort(half);
  };
  await sort(one.group);
  return [served, ...Map.groupBy(refused, ({ reason }) => reason).values()].filter((group) => group.length > 0);
}

const hasGrown = (place, small, large, step) => large.costs.get(place) > Math.max(2 * SIZES[step] ** 2, GROWTH_MAX * small.costs.get(place));

class Sweep {
  faults = new Map();
  acquittals = new Map();
  measured = SIZES.map(() => 0);

  constructor(world, counter) { Object.assign(this, { world, counter }); }

  isOpen(place) { return !this.faults.has(place) && (this.acquittals.get(place) ?? 0) < ACQUITTALS_MAX; }

  async measure(one, step) {
    const { status } = await send(this.world, one, SIZES[step]);
    this.measured[step]++;
    return { status, costs: await this.counter.take() };
  }

  async judge(one) {
    let small = await this.measure(one, 0), suspects = [...small.costs.keys()].filter((place) => this.isOpen(place));
    for (let step = 1; step < SIZES.length && suspects.length > 0; step++) {
      const large = await this.measure(one, step);
      if (small.status < 400 && large.status >= 400 && one.group?.length > 1) { // One repetition has reached its limit.
        for (const group of halves(one.group)) await this.judge({ ...one, group });
        return;
      }
      const { true: grown = [], false: acquitted = [] } = Object.groupBy(suspects, (place) => hasGrown(place, small, large, step));
      for (const place of step > 1 ? acquitted : []) this.acquittals.set(place, (this.acquittals.get(place) ?? 0) + 1);
      suspects = grown;
      small = large;
    }
    if (suspects.length === 0) return;
    const fault = [`${one.subject.name}, team ${one.team}, ${one.isEqual ? 'equal' : 'different'} values, status ${small.status}`,
      `  repeated: ${one.group?.map(describe).join(', ').slice(0, 400) ?? 'its own'}`,
      ...suspects.sort((a, b) => small.costs.get(b) - small.costs.get(a)).slice(0, 16).map((place) => `  ${small.costs.get(place)} ${place}`)].join('\n');
    console.log(fault);
    for (const place of suspects) this.faults.set(place, fault);
  }
}

// Every span's record has a copy of its resource and scope, up to a limit that repeats.test.mjs checks. So the two do not grow together.
const isShared = ({ at }) => /\/resource(Spans|Logs|Metrics)\/.*\/(resource|scope)(\/|$)/.test(at);

// The teams take turns, and so do equal and different values among the names from the code.
function casesOf(subject, no) {
  const teamOf = (i) => subject.team ?? TEAMS[(no + i) % TEAMS.length];
  if (subject.make) return [{ subject, team: teamOf(0) }];
  const own = Object.values(Object.groupBy(ownRepetitions(subject.request), isShared)).flatMap(grouped)
    .flatMap((group) => [{ group, isEqual: false }, { group, isEqual: true }]);
  const added = (subject.added ?? []).flatMap(grouped).map((group, i) => ({ group, isEqual: (no + i) % 4 === 0 }));
  return [...own, ...added].map((one, i) => ({ subject, team: teamOf(i), ...one }));
}

test('work grows linearly with every part of a request', async (t) => {
  const counter = new Counter();
  const plain = await new World().start(t), counted = await new World().start(t, counter.program);
  t.after(() => counter.remove());
  const cases = SUBJECTS.flatMap(casesOf).filter(({ subject }) => new RegExp(ONLY).test(subject.name)).filter((_, i) => i % Number(SHARE) === 0);
  const sweep = new Sweep(counted, counter);
  for (const team of TEAMS) {
    await counted.cluster.until('the guardrails are compiled', async () => (await send(counted, { subject: SUBJECTS[0], team, group: [] }, 0)).status === 200);
  }
  await counter.begin(counted.cluster);

  // The control: a request that itself grows quadratically must raise suspicion, and copies and allocations must be counted.
  const square = { team: 'unguarded', subject: { path: '/v1/responses', make: (n) => ({ body: { model: 'chat', input: 'So. '.repeat(400 * n * n) } }) } };
  await sweep.measure(square, 0);
  const small = await sweep.measure(square, 0), large = await sweep.measure(square, 1);
  const places = [...large.costs.keys()];
  assert.match(places.filter((place) => hasGrown(place, small, large, 1)).join(), /jsonscan/);
  for (const sign of [/mem(cpy|move)/, /allocated_bytes/]) assert.match(places.join(), sign);

  for (const [i, one] of cases.entries()) {
    const { status, text } = await send(plain, { ...one, group: [] }, 1);
    if (status >= 400 && !one.subject.mayBeRefused) sweep.faults.set(one.subject, `${one.subject.name} is no valid request: ${text}`);
    for (const group of one.group && status < 400 ? await separated(plain, one) : [one.group]) await sweep.judge({ ...one, group });
    if (process.env.QUORATE_LINEAR_SHARE) console.log(`${i + 1} of ${cases.length}: ${one.subject.name}`);
  }
  t.diagnostic(`${cases.length} cases; requests by size: ${sweep.measured}`);
  assert.deepEqual([...new Set(sweep.faults.values())], []);
});
