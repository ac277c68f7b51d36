// Damaged, missing and outdated files of the stores of records, datasets and scores.
import assert from 'node:assert';
import fs from 'node:fs';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { untilJoined } from '../lib/records.mjs';
import { addItem, call, countItems, dataDir, doctor, largest, listSpans, metric, overwrite, restart, sendSpans } from '../lib/stores.mjs';

const SPANS = 600, ITEMS = 100;
const table = (dir) => largest(dir, /\.sst$/), log = (dir) => largest(dir, /\.log$/);
const cut = (file) => fs.truncateSync(file, fs.statSync(file).size >> 1);
const damages = {
  'a damaged table': (dir) => overwrite(table(dir), 0.5, Buffer.alloc(16, 255)),
  'a shortened table': (dir) => cut(table(dir)),
  'a missing table': (dir) => fs.rmSync(table(dir)),
  'a damaged manifest': (dir) => overwrite(largest(dir, /^MANIFEST/), 0.3, Buffer.alloc(16, 255)),
  'a missing CURRENT': (dir) => fs.rmSync(`${dir}/CURRENT`),
  'a missing log': (dir) => fs.rmSync(log(dir)),
  'a missing directory': (dir) => fs.rmSync(dir, { recursive: true }),
};

async function fill(c, key, from = 0) {
  for (let i = 0; i < SPANS / 100; i++) {
    await c.until('the spans are stored', async () => await sendSpans(c, c.nodes[i % c.nodes.length], key, 100, 5000) === 200);
  }
  for (let i = from; i < from + ITEMS; i++) assert.equal(await addItem(c, c.nodes[0], key, `item-${i}`, 5000), 200);
}

async function start(t, options) {
  const c = await Cluster.start(options);
  t.after(() => c.stop());
  await c.apply({ kind: 'team', name: 'a', spec: {} });
  const key = (await c.key({ team: 'a', can: ['read', 'prompts'] })).secret;
  await c.caughtUp();
  assert.equal((await call(c, c.nodes[0], key, '/api/public/v2/datasets', { name: 'gold' })).status, 200);
  await fill(c, key);
  return { c, key };
}

// What the manual says to wait for before the next server.
const repaired = (c, n) => c.until('the copies are complete', async () =>
  (await fetch(`${c.gatewayUrl(n)}/readyz?quorum=1`)).ok && / ok /.test(await doctor(c, 'records')) && / ok /.test(await doctor(c, 'datasets')));

const bothStores = (c, n, change) => () => ['records', 'authored'].forEach((store) => change(dataDir(c, n, store)));

test('every kind of damage is repaired from the other servers', { timeout: 900000 }, async (t) => {
  const { c, key } = await start(t);
  for (const [i, [name, damage]] of Object.entries(damages).entries()) {
    const n = c.nodes[i % 3];
    const repairs = () => c.log(n.name).split('the record store is repaired').length;
    const before = repairs();
    await restart(c, n); // The write-ahead logs become tables.
    await restart(c, n, bothStores(c, n, damage));
    if (name !== 'a missing directory') await c.until(`${name} is noticed`, async () => repairs() > before);
    await repaired(c, n);
    for (const store of ['records', 'authored']) {
      await c.until('the damaged files are gone', async () => !fs.existsSync(dataDir(c, n, `${store}.damaged`)));
    }
    assert.deepEqual(await listSpans(c, n, 'a'), { count: SPANS, missing: [] }, name);
    assert.equal(await countItems(c, n, key), ITEMS, name);
  }
});

test('older copies of the stores catch up, and three disks are replaced in turn', { timeout: 900000 }, async (t) => {
  const { c, key } = await start(t, { more: 'records: {repair_rate: 1MiB}' }), n = c.nodes[1];
  await restart(c, n, bothStores(c, n, (dir) => fs.cpSync(dir, `${dir}.old`, { recursive: true })));
  await repaired(c, n);
  await fill(c, key, ITEMS);
  for (let i = 0; i < 700; i++) await c.request('PUT', 'orgs/o', {}, c.nodes[0]); // The log no longer has the items.
  await restart(c, n, bothStores(c, n, (dir) => {
    fs.rmSync(dir, { recursive: true });
    fs.renameSync(`${dir}.old`, dir);
  }));
  await c.until('it fetches records', async () => await metric(n, 'records_repaired_total') > 0);
  await repaired(c, n);

  c.edit(c.nodes[0], (text) => text.replace('bootstrap: true', `join: ["127.0.0.1:${n.peer}"]`));
  for (const each of c.nodes) {
    await restart(c, each, () => fs.rmSync(dataDir(c, each), { recursive: true }));
    await c.until('it is ready', async () => (await fetch(`${c.gatewayUrl(each)}/readyz?quorum=1`)).ok);
    assert.equal(await metric(each, 'authored_incomplete'), 0);
    await repaired(c, each);
    await c.until('it votes', async () => await metric(each, 'cluster_voters_healthy') === 3);
  }
  assert.deepEqual(await listSpans(c, n, 'a'), { count: 2 * SPANS, missing: [] });
  assert.equal(await countItems(c, n, key), 2 * ITEMS);
});

for (const [name, share] of [['a damaged table', 0.5], ['a damaged manifest', 1], ['a missing table', 0], ['a missing directory', 0]]) {
  test(`a single node with ${name} keeps what it can, and says what is lost`, { timeout: 300000 }, async (t) => {
    const { c, key } = await start(t, { nodes: 1 }), [n] = c.nodes;
    for (let i = 0; i < 700; i++) await c.request('PUT', 'orgs/o', {}, n);
    await untilJoined(c); // The joined rows are stored too, and must not count as records.
    await c.until('the catalog is current', async () => (await c.admin('GET', 'cluster')).data.records.rows === SPANS);
    await restart(c, n);
    await restart(c, n, bothStores(c, n, damages[name]));
    if (name !== 'a missing directory') await c.until('it is salvaged', async () => /the record store is repaired/.test(c.log(n.name)));
    const { count, missing } = await c.until('every record is kept or reported', async () => {
      const found = await listSpans(c, n, 'a'), lost = await metric(n, 'records_lost');
      return found.count + lost === SPANS && (lost > 0) === (found.missing.length > 0) && found;
    });
    assert.ok(count >= share * SPANS, `${count} spans are left`);
    assert.deepEqual(missing, count < SPANS ? [n.name] : []);

    await c.until('doctor reports the loss', async () => /failed .*n1 may have lost datasets/.test(await doctor(c, 'datasets')));
    const items = await countItems(c, n, key);
    assert.ok(items >= share * ITEMS, `${items} items are left`);
    t.diagnostic(`${count} of ${SPANS} spans and ${items} of ${ITEMS} items are left`);
    assert.equal(await addItem(c, n, key, 'new', 10), 200);
    fs.rmSync(dataDir(c, n, 'authored.lost'));
    await c.until('the loss is accepted', async () => / ok /.test(await doctor(c, 'datasets')));
  });
}
