// Tests the dashboard's resource editor with every kind of resource.
import assert from 'node:assert';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { BROWSER, Page } from '../lib/page.mjs';
import { provider } from '../lib/provider.mjs';
import { sampleName, sampleSpecs } from '../lib/sample-specs.mjs';

// The kinds come from the server, so a new one is tested too. One with required fields needs a sample.
test('every kind of resource can be created, opened and deleted', { skip: BROWSER ? false : 'no browser is installed', timeout: 900000 }, async (t) => {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  await cluster.until('its features are known', async () => {
    const status = await cluster.admin('GET', 'cluster');
    return status.feature_level === status.feature_level_known;
  });
  await cluster.apply({ kind: 'team', name: 'lab', spec: {} });
  const { url } = await provider(t, {});
  const p = await Page.open(t, `http://127.0.0.1:${cluster.nodes[0].admin}`, { token: cluster.token });
  const dialog = p.tab.getByRole('dialog');
  const specOf = async (where) => (await cluster.admin('GET', where)).spec;
  const samples = sampleSpecs(url, cluster.dir);
  for (const { name: kind, plural } of (await cluster.admin('GET', 'schema')).kinds) {
    const name = sampleName(kind);
    const where = `${plural}/${encodeURIComponent(name)}`;
    await p.go(`settings?tab=resources&kind=${kind}`);
    await p.tab.getByRole('button', { name: /^New / }).click();
    await dialog.getByRole('radio', { name: 'YAML' }).click();
    await dialog.getByLabel('Resource as YAML').fill(JSON.stringify({ kind, name, spec: samples[kind] ?? {} }));
    await dialog.getByRole('radio', { name: 'Form' }).click();
    await p.press('Review changes');
    await p.press('Save');
    if (kind === 'key') await p.press('Done');
    await p.press(`Edit ${name}`);
    await p.press('Review changes');
    await p.sees('Nothing changes.');
    await p.press('Close');
    const stored = await specOf(where);
    assert.deepEqual(Object.keys(samples[kind] ?? {}).filter((member) => !(member in stored)), [], kind);
    await p.press(`Delete ${name}`);
    await dialog.getByLabel(/to confirm/).fill(name);
    await p.tab.keyboard.press('Enter');
    await dialog.waitFor({ state: 'detached' });
    await assert.rejects(specOf(where), /does not exist/);
  }
});
