// /readyz?rollout=1, which the Helm chart probes: it holds up a rollout, but never takes a serving node away.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from '../lib/cluster.mjs';
import { long } from '../lib/tier.mjs';

const options = { timeout: 180000 };
const status = async (c, n, query = 'rollout=1') => (await (await fetch(`${c.gatewayUrl(n)}/readyz?${query}`)).json()).status;
const released = (c, ...nodes) => Promise.all(nodes.map((n) => c.until(`${n.name} is ready`, async () => await status(c, n) === 'ready')));

async function start(t, settings) {
  const c = await Cluster.start(settings);
  t.after(() => c.stop());
  await released(c, ...c.nodes);
  return c;
}

test('a server with a new disk is ready once it votes, and stays ready without a quorum', options, async (t) => {
  const c = await start(t), [n1, n2, n3] = c.nodes;
  await c.kill(n2);
  fs.rmSync(path.join(c.dir, 'n2-data'), { recursive: true });
  c.run(n2);
  await released(c, n2);
  const { members } = await c.admin('GET', 'cluster', undefined, n2);
  assert.deepEqual(members.map((m) => `${m.role} ${m.health}`), Array(3).fill('voter healthy'));

  await Promise.all([c.kill(n1), c.kill(n3)]);
  await c.until('the quorum is lost', async () => await status(c, n2, 'quorum=1') === 'no leader');
  assert.equal(await status(c, n2), 'ready');
});

test('while a server is missing after a restart of all, one serves and the other holds up the rollout', { skip: long }, options, async (t) => {
  const c = await start(t), [n1, n2, n3] = c.nodes;
  await Promise.all(c.nodes.map((n) => c.kill(n)));
  for (const n of [n2, n3]) c.run(n);
  await released(c, n2, await c.addGateway('g1'));
  await c.ready([n3]);
  await sleep(6000); // It must outlast the time that a starting server gives the others to appear.
  assert.equal(await status(c, n3), 'waiting');
  c.run(n1);
  await released(c, n1, n3);
});

test('the only server of a region does not wait for a lost region', { skip: long }, options, async (t) => {
  const c = await start(t, { region: (n) => n.name }), [n1, , n3] = c.nodes;
  await Promise.all([c.kill(n1), c.kill(n3)]);
  c.run(n3);
  await released(c, n3);
});

test('clusters that can never lose a server become ready, and so does a standby', { skip: long }, options, async (t) => {
  const c = await start(t, { nodes: 1 });
  for (const name of ['n2', 'n3', 'n4']) await released(c, await c.add(name));
});
