// Tests the dashboard's prompt screens: comparing versions, adding one, moving a label and trying a prompt.
import assert from 'node:assert';
import test from 'node:test';
import { Cluster } from './lib/cluster.mjs';
import { BROWSER, Page } from './lib/page.mjs';

test('a prompt gets a new version and a label, and can be tried on a model', { skip: BROWSER ? false : 'no browser is installed' }, async (t) => {
  const cluster = await Cluster.start();
  t.after(() => cluster.stop());
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  await cluster.apply(
    { kind: 'route', name: 'smart', spec: { targets: [{ provider: 'sim', model: 'echo' }] } },
    { kind: 'prompt', name: 'hello', spec: { model: 'smart', messages: [{ role: 'system', content: 'Be brief.\nNever shout.' }, { role: 'user', content: 'Greet {{name}}.' }], labels: { production: 1 } } });
  const p = await Page.open(t, `http://127.0.0.1:${cluster.nodes[0].admin}`, { token: cluster.token });
  await p.go('prompts');
  await p.tab.getByRole('link', { name: 'hello' }).click();
  await p.press('New version');
  await p.tab.getByLabel('system').fill('Be brief.\nBe <b>kind</b>.');
  await p.isUsable('another version');
  await p.press('Create version 2');
  await p.tab.locator('ins', { hasText: 'Be <b>kind</b>.' }).waitFor();
  assert.equal(await p.tab.locator('del').textContent(), 'Never shout.');
  await p.press('Set a label');
  await p.tab.getByLabel('Version').selectOption('2');
  await p.press('Save');
  await p.tab.getByText('version 2', { exact: true }).and(p.tab.locator(':not(option)')).waitFor();
  await p.sees('shared by all teams');
  await p.isUsable('a prompt');
  await p.shot('prompt');
  const { secret } = await cluster.key({ name: 'player' });
  await p.press('Try version 2');
  await p.tab.getByLabel('{{name}}').fill('<i>Ada</i>');
  await p.tab.getByLabel('Key', { exact: true }).fill('qk-wrong');
  await p.shot('try');
  await p.press('Send');
  await p.sees('The API key is not valid');
  await p.tab.getByLabel('Key', { exact: true }).fill(secret);
  await p.press('Send');
  await p.tab.getByRole('dialog').getByText('Greet <i>Ada</i>.').waitFor();
  await cluster.until('the key has paid', async () => (await cluster.admin('GET', 'usage?by=key')).rows[0].key === 'player');
  const { spec } = await cluster.admin('GET', 'prompts/hello');
  assert.deepEqual([Number(spec.version), Number(spec.labels.production), spec.versions['1'].messages[0].content], [2, 2, 'Be brief.\nNever shout.']);
});
