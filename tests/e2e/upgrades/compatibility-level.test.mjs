// A new cluster has all corrections. An upgraded or restored one keeps its compatibility level until an admin changes it.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { restore, succeeded } from '../lib/backup.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { unpack } from '../lib/stored.mjs';

const SETTING = 'settings/compatibility';
const levelOf = async (c, node) => (await c.until('the setting exists', () => c.admin('GET', SETTING, undefined, node))).spec.level;

async function start(t, settings) {
  const c = await Cluster.start({ nodes: 1, ...settings });
  t.after(() => c.stop());
  return c;
}

function save(c, text) {
  const file = path.join(c.dir, 'cluster.yaml');
  fs.writeFileSync(file, text);
  return file;
}

async function diagnosis(c) {
  const rows = (await c.ctl('doctor')).out.split('\n').filter((line) => /^\s*(\w+\s+)?compatibility\s/.test(line));
  for (const row of rows) assert.match(row, /\bok\b/);
  return rows.join('\n');
}

test('only an explicit level from an admin changes the setting', async (t) => {
  const c = await start(t, { nodes: 3 });
  for (const node of c.nodes) assert.equal(await levelOf(c, node), 2);
  assert.match(await diagnosis(c), /No correction waits/);

  await assert.rejects(c.admin('DELETE', SETTING), /400.*cannot be deleted/);
  await assert.rejects(c.admin('PATCH', SETTING, { level: null }), /400.*level: is required/);
  for (const level of [undefined, 3, -1, 0.5, '0.5.0']) await assert.rejects(c.admin('PUT', SETTING, { level }), /400.*spec\.level/);
  await assert.rejects(c.admin('PUT', 'settings/reporting', { level: 0 }), /belongs to the setting compatibility/);
  await c.admin('POST', 'apply?dry_run=true', { resources: [{ kind: 'setting', name: 'compatibility', spec: { level: 0 } }] });
  assert.equal(await levelOf(c), 2);

  succeeded(await c.ctl('set', 'setting', 'compatibility', 'level=0'));
  for (const node of c.nodes) assert.equal(await levelOf(c, node), 0);
  const { changes } = await c.admin('GET', 'audit');
  assert.deepEqual(changes.filter(({ name }) => name === 'compatibility').map(({ before, after }) => [before.level, after.level]), [[2, 0]]);
  c.token = (await c.admin('POST', 'tokens', { name: 'oncall', role: 'operator' })).secret;
  await assert.rejects(c.admin('PUT', SETTING, { level: 1 }), /403/);
});

test('an upgraded cluster keeps level 0, and doctor says what the newest level changes', async (t) => {
  const c = await start(t, { stored: unpack(t, 6).stored }); // Later samples wait for a gateway node that has gone.
  assert.equal(await levelOf(c), 0);
  assert.match(await diagnosis(c), /'set setting compatibility level=2' would change.*\n.*inference_geo/);
  succeeded(await c.ctl('set', 'setting', 'compatibility', 'level=2'));
  assert.match(await diagnosis(c), /No correction waits/);
});

test('a held cluster cannot raise the level, and a restore keeps that of its backup', async (t) => {
  const c = await start(t, { env: { QUORATE_HOLD_LEVEL: '10' } }), file = path.join(c.dir, 'backup');
  c.nodes[0].env = {};
  await assert.rejects(c.admin('PUT', SETTING, { level: 1 }), /400.*all nodes/);
  assert.match(await diagnosis(c), /Once the upgrade is final/);
  assert.equal(succeeded(await c.ctl('export')), '');
  succeeded(await c.ctl('snapshot', 'save', file));
  await restore(c, file);
  succeeded(await c.finalize());
  assert.equal(await levelOf(c), 0);

  await c.admin('PUT', SETTING, { level: 1 });
  succeeded(await c.ctl('snapshot', 'save', `${file}-raised`));
  await restore(c, `${file}-raised`);
  assert.equal(await levelOf(c), 1);
});

test('level 2 waits for feature level 12, and finalizing does not raise it', async (t) => {
  const c = await start(t, { env: { QUORATE_HOLD_LEVEL: '11' } });
  assert.equal(await levelOf(c), 1);
  for (const level of [2, '2']) await assert.rejects(c.admin('PUT', SETTING, { level }), /400.*spec\.level.*all nodes/);
  succeeded(await c.finalize());
  assert.equal(await levelOf(c), 1);
  await c.admin('PUT', SETTING, { level: 2 });
  assert.equal(await levelOf(c), 2);
});

test('a new cluster can start with the corrections of the last release', async (t) => {
  const c = await start(t, { env: { QUORATE_COMPATIBILITY_LEVEL: '1' } });
  await c.until('the feature level has risen', async () => (await c.admin('GET', 'cluster')).feature_level >= 12);
  assert.equal(await levelOf(c), 1);
});

test('an export carries the level, and pruning leaves it', async (t) => {
  const [old, fresh] = [await start(t, { env: { QUORATE_COMPATIBILITY_LEVEL: '0' } }), await start(t)];
  assert.deepEqual((await old.admin('GET', 'settings')).items, []);
  const exported = [succeeded(await old.ctl('export')), succeeded(await fresh.ctl('export'))];
  succeeded(await old.ctl('diff', '--exit-code', '-f', save(old, exported[0])));

  for (const [c, level] of [[fresh, 0], [old, 2]]) {
    for (const text of [exported[level && 1], 'kind: org\nname: other\nspec: {}\n']) {
      succeeded(await c.ctl('apply', '--prune', '--owner', 'git', '-f', save(c, text)));
      assert.equal(await levelOf(c), level);
    }
  }
});
