// Disks that hang, are slow, or go back in time.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import { after, describe, test } from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { SlowDisks } from '../lib/slow-disk.mjs';

const disks = new SlowDisks();
after(() => disks.remove());

async function start(t, { journal = null, ...options } = {}) {
  const c = await Cluster.start({ ...options, journal: (n) => { disks.attach(n); return journal; } });
  t.after(() => c.stop());
  return c;
}

// A budget that is new needs the log for its first lease, so earlier credit cannot hide an outage.
async function budgetedKey(c, n, team) {
  await c.admin('POST', 'apply', { resources: [
    { kind: 'team', name: team, spec: {} },
    { kind: 'budget', name: team, spec: { match: { team }, unit: 'requests', limit: 1000, window: { every: 'once' } } }] }, n);
  return (await c.admin('POST', 'keys', { team }, n)).secret;
}

async function ask(c, n, key) {
  const r = await fetch(`${c.gatewayUrl(n)}/v1/chat/completions`, {
    method: 'POST', headers: { authorization: `Bearer ${key}` },
    body: JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: 'hello' }] }) });
  return (await r.json()).error?.code ?? r.status;
}

const serves = (c, n, key) => c.until(`${n.name} serves`, async () => await ask(c, n, key) === 200);
const status = (c, n) => c.admin('GET', 'cluster', undefined, n);
const tolerates = (c, n, failures) => c.until(`the failure tolerance is ${failures}`,
  async () => (await status(c, n)).failure_tolerance === failures);

describe('disks', { concurrency: 2, timeout: 300000 }, () => {
  test('a leader whose disk hangs is replaced, says why, and returns by itself', async (t) => {
    const c = await start(t);
    const gateway = await c.addGateway('g1');
    await c.ready();
    const old = await c.leader();
    const others = c.servers().filter((n) => n !== old);
    disks.set(old, 'writes'); // The simulator checks how soon the others take over.
    const key = await c.until('a write', () => budgetedKey(c, others[0], 'a'));
    for (const n of [...others, gateway]) await serves(c, n, key);

    assert.equal(await ask(c, old, key), 'disk_stalled');
    await assert.rejects(c.admin('PUT', 'orgs/o', {}, old), /503 .*disk_stalled/);
    const ready = await fetch(`${c.gatewayUrl(old)}/readyz`);
    assert.deepEqual([ready.status, (await ready.json()).status], [503, 'disk stalled']);
    assert.match(c.log(old.name), new RegExp(`the disk is stalled.*${old.name}-data`));
    await c.until('the others know why it is away',
      async () => (await status(c, others[0])).members.find((m) => m.name === old.name).health === 'disk_stalled');
    await tolerates(c, others[0], 0);
    const doctor = await c.ctl('doctor');
    assert.equal(doctor.code, 1);
    assert.match(doctor.out, new RegExp(`${old.name} rejects requests because its disk is stalled`));

    disks.heal(old);
    await serves(c, old, key);
    await tolerates(c, others[0], 1);
  });

  test('a single node refuses requests that wait for its stalled journal, and recovers', async (t) => {
    const c = await start(t, { nodes: 1, journal: 'strict' });
    const [n] = c.nodes;
    const key = await budgetedKey(c, n, 'a');
    await serves(c, n, key);
    disks.set(n, 'syncs');
    const write = assert.rejects(c.admin('PUT', 'orgs/o', {}, n), /504 .*disk of this node is stalled/);
    assert.equal(await ask(c, n, key), 'disk_stalled');
    await write;
    disks.heal(n);
    await serves(c, n, await c.until('a write', () => budgetedKey(c, n, 'b')));
    await c.until('only the request that was served is charged',
      async () => Number((await c.admin('GET', 'budgets/a/status')).spent) === 1);
  });

  test('syncs of two seconds under a stream of writes cause no election', async (t) => {
    const c = await start(t);
    const leader = await c.leader();
    const { term } = await status(c, leader);
    for (const n of c.nodes) disks.set(n, 'slow');
    const writes = [];
    for (const end = Date.now() + 7000; Date.now() < end;) {
      writes.push(c.request('PUT', `orgs/o${writes.length}`, {}, leader).catch((e) => e.message));
      await new Promise((ok) => setTimeout(ok, 40)); // The pace of the load: more often than heartbeats.
    }
    for (const n of c.nodes) disks.heal(n);
    assert.deepEqual((await Promise.all(writes)).filter((w) => typeof w === 'string'), []);
    assert.deepEqual((await c.statuses()).map((s) => s.term), [term, term, term]);
    for (const n of c.nodes) assert.doesNotMatch(c.log(n.name), /the disk is stalled/);
  });

  for (const voters of [3, 1]) {
    test(`a server with an older disk catches up (${voters} voting)`, async (t) => {
      const c = await start(t, { nodes: voters });
      if (voters === 1) await c.admin('POST', 'cluster/add', { name: 'n2', role: 'standby' });
      const leader = await c.leader();
      const n = c.nodes.find((x) => x !== leader) ?? await c.add('n2');
      const data = path.join(c.dir, `${n.name}-data`);
      await c.ready();
      await c.kill(n);
      fs.cpSync(data, `${data}.old`, { recursive: true });
      c.run(n);
      const key = await budgetedKey(c, leader, 'a');
      await serves(c, n, key);
      await c.kill(n);
      fs.rmSync(data, { recursive: true });
      fs.renameSync(`${data}.old`, data);
      c.run(n);
      await serves(c, n, key);
      assert.match(c.log(n.name), /the data directory is an older copy/);
    });
  }
});
