// Counts the round trips between regions that a new user with a budget and a rate limit waits for.
// ROUND_TRIP_MS is the delay between any two nodes, and SAMPLES the number of users whose median wait is printed.
import assert from 'node:assert';
import test from 'node:test';
import { allFeatures, ask, closeConnections } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { Links } from '../lib/link.mjs';

const ROUND_TRIP_MS = Number(process.env.ROUND_TRIP_MS ?? 200);
const SAMPLES = Number(process.env.SAMPLES ?? 3);

test('a new user with a budget and a rate limit waits for one commit', async (t) => {
  const links = new Links();
  const c = await Cluster.start({ preset: 'wan', region: (n) => `region-${n.name}`, advertise: (n) => links.before(n.name, n.peer) });
  t.after(async () => { closeConnections(); await c.stop(); links.close(); });
  await allFeatures(c);
  const each = { match: { team: 'apps' }, each: 'user' };
  await c.apply({ kind: 'team', name: 'apps', spec: {} },
    { kind: 'budget', name: 'users', spec: { ...each, unit: 'usd', limit: 20, window: { every: 'month' } } },
    { kind: 'limit', name: 'users', spec: { ...each, requests_per_minute: 60 } });
  const { secret } = await c.key({ team: 'apps' });
  await c.caughtUp();
  const leader = await c.leader(), follower = c.nodes.find((n) => n !== leader);
  let users = 0;
  const newUserMs = (node) => c.until('a new user is served', async () => {
    const began = performance.now();
    const { status } = await ask(node, secret, 'sim/echo', {}, { 'x-quorate-user': `user-${users++}` });
    return status === 200 && performance.now() - began;
  });
  for (const node of [leader, follower]) await newUserMs(node);
  links.delay(ROUND_TRIP_MS);

  // A commit takes the leader one round trip. A follower needs another one to ask the leader.
  const places = [['the leader', leader, 1], ['a follower', follower, 2]];
  for (const [name, node, trips] of places) {
    const times = [];
    while (times.length < SAMPLES) times.push(await newUserMs(node));
    const median = times.sort((x, y) => x - y)[SAMPLES >> 1] / ROUND_TRIP_MS;
    t.diagnostic(`at ${name}: ${Math.round(median * ROUND_TRIP_MS)} ms, which is ${median.toFixed(1)} round trips or ${(median / trips).toFixed(1)} commits`);
    assert.ok(times[0] > 0.9 * ROUND_TRIP_MS, 'the links are not delayed');
  }
  // A busy machine can only add time, so one fast user shows that no further round trip is needed.
  // The links get slower with each miss, until they outweigh the machine.
  let tripMs = ROUND_TRIP_MS;
  for (const [name, node, trips] of places) {
    await c.until(`one commit is enough at ${name}`, async () => {
      if (await newUserMs(node) < (trips + 0.9) * tripMs) return true;
      if (tripMs < 1000) links.delay(tripMs += 100);
      return false;
    });
  }
});
