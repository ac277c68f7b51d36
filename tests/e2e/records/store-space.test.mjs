// Records, datasets and scores give way to model calls, and a full disk does not block what frees it.
import assert from 'node:assert';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { MIB, addItem, call, chat, dataDir, freeBytes, listSpans, metric, sendSpans, useVolume } from '../lib/stores.mjs';

async function onVolume(t, size) {
  const c = await Cluster.start({ nodes: 1, preset: 'lan' }), [n] = c.nodes, dir = dataDir(c, n);
  t.after(async () => {
    if (n.process) await c.kill(n);
    spawnSync('umount', [dir]);
    await c.stop();
  });
  if (!await useVolume(c, n, size)) return t.skip('a small file system cannot be mounted here');
  await c.until('it takes writes', () => c.apply({ kind: 'team', name: 'a', spec: {} }, { kind: 'team', name: 'b', spec: {} }));
  const [a, b] = await Promise.all(['a', 'b'].map(async (team) => (await c.key({ team, can: ['read', 'prompts'] })).secret));
  return { c, n, dir, a, b };
}

async function flood({ c, n, a, b }, mib) {
  for (let sent = 0; sent < mib; sent += 4) {
    await c.until('the spans are stored', async () => await sendSpans(c, n, a, 20, 280000) === 200);
    assert.equal(await chat(c, n, b), 200);
  }
}

test('the team that fills the disk loses its records, and they make way for another program', { timeout: 600000 }, async (t) => {
  const w = await onVolume(t, '200m');
  if (!w) return;
  const { c, n, dir, b } = w;
  assert.equal(await sendSpans(c, n, b, 20, 1000), 200);
  await flood(w, 240);
  assert.ok(await metric(n, 'records_evicted_total') > 0);

  // Each step leaves the disk above its limit of 20 MiB, and the next waits for the records to go.
  for (let filled = 0; filled < 130; filled += 10) {
    await c.until('records have made way', async () => freeBytes(dir) > 35 * MIB);
    fs.appendFileSync(`${dir}/filler`, Buffer.alloc(10 * MIB));
    assert.equal(await chat(c, n, b), 200);
  }
  assert.doesNotMatch(c.log(n.name), /the disk is nearly full/);
  assert.deepEqual(await listSpans(c, n, 'b'), { count: 20, missing: [] });
  assert.equal(await metric(n, 'records_lost'), 0);

  fs.rmSync(`${dir}/filler`);
  await flood(w, 100);
  await c.until('the store keeps room to work in', async () => fs.existsSync(`${dir}/records/BALLAST`));
  spawnSync('fallocate', ['-l', `${freeBytes(dir) - 8 * MIB}`, `${dir}/filler`]);
  await c.until('it recovers from a sudden loss of space', async () => freeBytes(dir) > 35 * MIB && await chat(c, n, b) === 200);
  assert.equal((await listSpans(c, n, 'b')).count, 20);
});

test('datasets and scores are refused before model calls are', { timeout: 600000 }, async (t) => {
  const w = await onVolume(t, '200m');
  if (!w) return;
  const { c, n, a, b } = w;
  assert.equal((await call(c, n, a, '/api/public/v2/datasets', { name: 'gold' })).status, 200);
  for (let i = 0; await metric(n, 'authored_refusing') === 0; i++) {
    const statuses = await Promise.all([0, 1, 2, 3].map((k) => addItem(c, n, a, `item-${i}-${k}`, 60000)));
    assert.ok(statuses.every((s) => s === 200 || s === 503), `${statuses}`);
    assert.equal(await chat(c, n, b), 200);
  }
  assert.doesNotMatch(c.log(n.name), /the disk is nearly full/);
  await c.admin('DELETE', `datasets/${(await c.admin('GET', 'datasets')).items[0].name}`);
  await c.until('scores are accepted again', async () => await metric(n, 'authored_refusing') === 0
    && (await call(c, n, b, '/api/public/scores', { traceId: 't', name: 's', value: 1 })).status === 200);
});

test('a gateway gives up its copy of datasets before its disk is low', { timeout: 600000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1, preset: 'lan' }), [server] = c.nodes, gateway = await c.addGateway('g1');
  t.after(async () => {
    if (gateway.process) await c.kill(gateway);
    spawnSync('umount', [dataDir(c, gateway)]);
    await c.stop();
  });
  await c.ready();
  if (!await useVolume(c, gateway, '100m')) return t.skip('a small file system cannot be mounted here');
  await c.apply({ kind: 'team', name: 'a', spec: {} });
  const key = (await c.key({ team: 'a', can: ['read', 'prompts'] })).secret;
  assert.equal((await call(c, server, key, '/api/public/v2/datasets', { name: 'gold' })).status, 200);
  let count = 0;
  while (!/do not fit this gateway/.test(c.log('g1'))) {
    const statuses = await Promise.all([0, 1, 2, 3].map(() => addItem(c, server, key, `item-${count++}`, 60000)));
    assert.deepEqual(statuses, [200, 200, 200, 200]);
  }
  await c.until('the copy is deleted', async () => await metric(gateway, 'authored_bytes') === 0);
  assert.equal(await addItem(c, server, key, 'last', 60000), 200);
  assert.equal((await call(c, gateway, key, '/api/public/dataset-items/last')).status, 200);
  assert.equal(await chat(c, gateway, key), 200);
  assert.doesNotMatch(c.log('g1'), /the disk is nearly full/);
});
