// Tests in a browser that short dialogs change only what they say, and keep what others have saved meanwhile.
import assert from 'node:assert';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { browserMissing, Page } from '../lib/page.mjs';

test('dialogs lose no work', { skip: browserMissing }, async (t) => {
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  const hello = (content) => ({ kind: 'prompt', name: 'hello',
    spec: { model: 'sim/echo', params: { max_tokens: 9 }, labels: { production: 1 }, messages: [{ role: 'user', content }] } });
  await c.until('all features are on', () => c.apply({ kind: 'team', name: 'a', spec: { blocked: true } }, hello('Hi {{name}}'),
    { kind: 'dataset', name: 'cases', spec: { team: 'a', title: 'cases' } },
    { kind: 'limit', name: 'both', spec: { match: { team: 'a' }, requests_per_minute: 60, tokens_per_minute: 9000 } }));
  await c.apply(hello('Bye {{name}}'));
  await c.key({ team: 'a' });
  const p = await Page.open(t, `http://127.0.0.1:${c.nodes[0].admin}`, { token: c.token, width: 1280 });
  const dialog = p.tab.locator('dialog:modal');
  const label = (name) => p.tab.getByLabel(name, { exact: true });
  const spec = async (where) => (await c.admin('GET', where)).spec;
  const confirm = async (name) => {
    await dialog.getByRole('button', { name, exact: true }).click();
    await dialog.waitFor({ state: 'detached' });
  };

  await t.test('a team, an item and a queue keep a concurrent edit', async () => {
    await p.go('teams/a');
    await p.press('Unblock');
    await c.admin('PATCH', 'teams/a', { record_content: true });
    await confirm('Unblock team');
    assert.deepEqual(await spec('teams/a'), { record_content: true });

    await c.admin('PUT', 'datasets/cases/items?id=one', { input: 'Q', expected: 'A' });
    await p.go('datasets/cases?item=one');
    await p.press('Edit');
    await c.admin('PUT', 'datasets/cases/items?id=one', { input: 'Q', expected: 'Theirs' });
    await label('Metadata').fill('{"mine": true}');
    await confirm('Save');
    const [{ expected, metadata }] = (await c.admin('GET', 'datasets/cases/items')).items;
    assert.deepEqual([expected, metadata], ['Theirs', { mine: true }]);

    const config = await c.admin('POST', 'score_configs?team=a', { name: 'good', data_type: 'BOOLEAN' });
    const { id } = await c.admin('POST', 'queues?team=a', { name: 'old', score_config_ids: [config.id] });
    await p.go(`review/${id}`);
    await p.press('More actions');
    await p.press('Edit');
    await c.admin('PATCH', `queues/${id}`, { description: 'Theirs' });
    await label('Name').fill('mine');
    await confirm('Save');
    const { name, description } = await c.admin('GET', `queues/${id}`);
    assert.deepEqual([name, description], ['mine', 'Theirs']);
  });

  await t.test('removing a rate keeps the others, and removing the label production says what is served then', async () => {
    await p.go('limits');
    await p.tab.getByRole('row', { name: /tokens per minute/ }).getByRole('button', { name: 'Delete both' }).click();
    await confirm('Remove rate');
    assert.deepEqual(await spec('limits/both'), { match: { team: 'a' }, requests_per_minute: 60 });

    await p.go('prompts/hello?b=1');
    await p.press('Remove a label');
    await p.press('Remove production');
    await p.sees('will get the latest version at once, which is v2');
    await confirm('Remove');
    const { version, labels = {} } = await spec('prompts/hello');
    assert.deepEqual([version, labels], [2, {}]);
  });

  await t.test("a copy in the playground keeps its parameters, and needs its variables' values", async () => {
    await p.go('playground?prompt=hello');
    await p.tab.getByText('Parameters', { exact: true }).click();
    await label('Temperature').fill('0.5');
    await p.press('Actions for variant A');
    await p.press('Edit a copy here');
    await p.sees('Parameters: temperature 0.5, max_tokens 9');
    await p.press('Run');
    await p.sees('Enter a value for the variable name.');
  });

  await t.test('a large amount is not cut, and a link to a day names its zone', async () => {
    await c.admin('PATCH', 'limits/both', { requests_per_minute: 999_999_999 });
    await p.go('limits');
    const cell = p.tab.getByRole('cell', { name: '999,999,999' }).first();
    assert.ok(await cell.evaluate((td) => td.scrollWidth <= td.clientWidth));
    await p.go('usage?since=yesterday');
    await p.tab.waitForURL(/tz=Europe%2FParis/);
  });
  assert.deepEqual(p.wrong, []);
});
