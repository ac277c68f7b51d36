// Users' totals on disk survive crashes, a damaged file, a snapshot for a new node, and a restore.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { restore, succeeded } from '../lib/backup.mjs';
import { ask, closeConnections } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';

// A worker gives a team 4,096 rows in an hour. Only further users get totals.
const CROWD = 4096 + 100;

test('totals on disk', async (t) => {
  const c = await Cluster.start(), [first] = c.nodes;
  t.after(() => { closeConnections(); return c.stop(); });
  await c.apply({ kind: 'team', name: 'crowd', spec: {} });
  const { secret } = await c.key({ team: 'crowd' });
  await c.caughtUp();
  const file = (n) => path.join(c.dir, `${n.name}-data`, 'SPILL');
  const onDisk = (n) => c.until(`${n.name} has totals on disk`, async () => fs.statSync(file(n)).size > 0);
  const report = async (n) => (await c.admin('GET', 'usage?spans=false&limit=10000&by=user', undefined, n)).rows;
  const named = async (n) => (await report(n)).filter((row) => /^u\d/.test(row.user) && row.requests === 1).length;
  let sent = 0, erased = 0;
  const send = async (n) => {
    const end = sent + n;
    await Promise.all(Array.from({ length: 16 }, async () => {
      while (sent < end) await ask(first, secret, 'sim/echo', {}, { 'x-quorate-user': `u${sent++}` });
    }));
    await c.until('all are named', async () => await named(first) === sent - erased);
  };
  const hour = new Date().getUTCHours();
  await send(CROWD);
  if (new Date().getUTCHours() !== hour) await send(CROWD); // The new hour had room for rows again.
  // An erasure starts the pass that otherwise comes once a day.
  // It can fail while a node that has just started is not linked yet, and may be repeated.
  const erase = (user = `u${sent - ++erased}`) => c.until(`${user} is erased`, async () => {
    succeeded(await c.ctl('erase', 'user', user));
    return true;
  });
  const isExact = (n) => c.until(`${n.name} names every user`, async () => await named(n) === sent - erased);
  await erase();
  for (const n of c.nodes) await onDisk(n);

  await t.test('a server stops at a damaged file, and another crashes after an erasure', async () => {
    const [, crashing, damaged] = c.nodes;
    await c.caughtUp();
    await c.until('the damage is found', async () => {
      if (!damaged.process) return true;
      fs.writeFileSync(file(damaged), Buffer.alloc(fs.statSync(file(damaged)).size), { flag: 'r+' });
      await report(damaged);
      return false;
    });
    assert.equal((await damaged.gone).code, 1);
    assert.match(c.log(damaged.name), /the disk has failed.*SPILL, offset \d+: it is damaged/);
    c.run(damaged);
    await c.ready();
    await erase();
    await c.kill(crashing);
    c.run(crashing);
    await c.ready();
    for (const n of c.nodes) await isExact(n);
  });

  await t.test('a new server and a gateway get them in a snapshot', async () => {
    // The test preset takes a snapshot every 500 entries, and keeps 100 before it.
    const { applied_index: merged } = await c.admin('GET', 'cluster');
    let teams = 0;
    await c.until('every server has the blocks in a snapshot', async () => {
      await Promise.allSettled(Array.from({ length: 50 }, () => c.admin('PUT', `teams/t${teams++}`, {})));
      return (await c.statuses()).every((s) => s.snapshot_index > Math.max(merged, 400));
    }, 300000);
    const added = [await c.add('n4'), await c.addGateway('g1')];
    await c.ready();
    await erase();
    for (const n of added) {
      await c.until(`${n.name} got a snapshot`, async () => /the snapshot is installed/.test(c.log(n.name)));
      await onDisk(n);
      await isExact(n);
    }
  });

  await t.test('a restored cluster has them', async () => {
    await isExact(first);
    const before = await report(first), backup = path.join(c.dir, 'backup');
    succeeded(await c.ctl('snapshot', 'save', backup));
    for (const n of c.nodes.splice(1)) await c.kill(n);
    await restore(c, backup);
    await onDisk(first);
    assert.deepEqual(await report(first), before);
  });
});
