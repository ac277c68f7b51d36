// Tests in a browser that the form creates a route with `strategy: quality`, and that its page shows the figures.
import assert from 'node:assert';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { BROWSER, Page } from '../lib/page.mjs';
import { pricedProviders, qualityRoute, reportOf } from '../lib/quality.mjs';

test('routing by quality in the dashboard', { skip: !BROWSER && 'there is no browser', timeout: 300000 }, async (t) => {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  const [node] = cluster.nodes, { resources } = await pricedProviders(t);
  await cluster.until('the newest fields are accepted', () => cluster.apply(...resources, { kind: 'team', name: 'shop', spec: {} }));
  const { secret } = await cluster.key({ team: 'shop' });
  const p = await Page.open(t, `http://127.0.0.1:${node.admin}`, { token: cluster.token });
  const dialog = p.tab.getByRole('dialog');
  const field = (name, within = dialog) => within.getByLabel(name, { exact: true });

  await p.go('routes');
  await p.press('New route');
  await field('Name').fill('chat');
  await p.press('Add to Models');
  for (const [i, provider] of ['cheap', 'dear'].entries()) {
    const target = dialog.getByRole('group', { name: `Model ${i + 1}`, exact: true });
    await field('Model', target).fill(`${provider}/m`);
  }
  await field('Load balancing').selectOption('quality');
  await p.press('Add Quality');
  await field('Score').fill('helpful');
  await field('Floor').fill('0.8');
  await dialog.getByRole('textbox', { name: 'Teams' }).fill('shop');
  await p.isUsable('the form');
  await p.shot('quality-form');
  await p.press('Review changes');
  await p.press('Save');
  await dialog.waitFor({ state: 'detached' });
  await p.go('routes/chat');
  await p.sees(/not enough scores/);

  await Promise.all(Array.from({ length: 60 }, async (_, i) => {
    const r = await fetch(`${cluster.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` },
      body: JSON.stringify({ model: 'chat', messages: [{ role: 'user', content: `Question ${i}` }] }) });
    await r.text();
    await cluster.admin('POST', 'scores?team=shop', { name: 'helpful', trace: r.headers.get('x-request-id'), value: true });
  }));
  await cluster.until('the cheap target is adequate', async () => (await reportOf(cluster, 'chat')).reason === 'cheapest_adequate');
  await p.tab.reload();
  await p.settled();
  assert.match(await p.row('cheap/m').textContent(), /Good enough.*0\.9\d* to 1.*\$0\.001.*90%/);
  assert.equal(await p.tab.getByRole('table').count(), 1);
  const charted = async (label, name) => [...new Set((await p.chartValues(label)).flat().filter((line) => line.startsWith(name)))];
  assert.deepEqual([await charted('Score', 'cheap/m'), await charted('Score', 'Floor')], [['cheap/m 1'], ['Floor 0.8']]);
  assert.match((await charted('Share', 'cheap/m'))[0], /%$/);
  assert.match(await p.tab.getByRole('group', { name: 'Saved' }).textContent(), /\$0\.\d+.*same tokens at dear\/m/);
  await p.isUsable('the route');
  await p.shot('quality-route');

  // These routes have one scored request each, so their charts do not depend on where a bucket ends.
  await cluster.apply(qualityRoute('stars', ['dear'], { score: 'user stars', min: 1, max: 5, floor: 4 }),
    qualityRoute('graded', ['dear'], { labels: ['correct'] }));
  await cluster.caughtUp();
  for (const [i, [model, name, value]] of [['stars', 'user stars', 3], ['stars', 'user stars', 99], ['graded', 'graded', 'correct']].entries()) {
    const trace = String(i + 1).repeat(32);
    await (await fetch(`${cluster.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST',
      headers: { authorization: `Bearer ${secret}`, traceparent: `00-${trace}-${'1'.repeat(16)}-01` },
      body: JSON.stringify({ model, messages: [{ role: 'user', content: 'Hello' }] }) })).text();
    await cluster.admin('POST', 'scores?team=shop', { name, trace, value });
  }
  await cluster.until('all are recorded', async () => (await cluster.admin('POST', 'query', { from: 'requests', filter: 'model_asked=(stars,graded)' })).items.length === 3);
  await p.press('Log out');
  await p.logIn(await cluster.developer('shop'));
  for (const [route, score] of [['stars', 3], ['graded', 1]]) {
    await p.go(`routes/${route}`);
    assert.deepEqual([await charted('Score', 'dear/m'), await charted('Share', 'dear/m')], [[`dear/m ${score}`], ['dear/m 100%']]);
  }
  await p.go('routes');
  await p.row('chat').getByRole('link', { name: 'chat', exact: true }).click();
  await p.row('cheap/m').getByText('Good enough').waitFor();
  assert.doesNotMatch(await p.tab.getByRole('main').textContent(), /Saved|Cost per request/);
  await p.isUsable("a developer's route");
});
