// The screen of prompt cache misses, and a request's own miss, in a browser.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { applyAtLevel, awaitKey, prose, recordsOf, send } from '../lib/cache-misses.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { BROWSER, Page } from '../lib/page.mjs';
import { seeded } from '../lib/respell.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

test('a team sees its own causes, and a request its own', { skip: BROWSER ? listsMissing : 'it needs a browser' }, async (t) => {
  const [cluster, simulator] = await Promise.all([Cluster.start({ nodes: 1, env: { QUORATE_PLANT: 'short_prompt_cache' } }), Simulator.start()]);
  t.after(() => Promise.all([cluster.stop(), simulator.stop()]));
  simulator.startCaching();
  await applyAtLevel(cluster, ...['red', 'green'].map((name) => ({ kind: 'team', name, spec: {} })),
    { kind: 'provider', name: 'anthropic', spec: simulator.provider('anthropic') });
  const [red, green] = [(await cluster.key({ team: 'red' })).secret, (await cluster.key({ team: 'green' })).secret];
  await awaitKey(cluster, green);

  const random = seeded(1);
  const start = () => ({ api: 'messages', model: 'anthropic/claude-sonnet-4-5', system: prose(random, 1500), tools: [], messages: ['Hello.'] });
  const [changing, idle] = [start(), start()], messages = ['Hello.', 'Yes?', 'Go on.'];
  await send(cluster, red, changing);
  await send(cluster, red, { ...changing, system: `It is noon. ${changing.system}`, messages });
  await send(cluster, green, idle);
  await cluster.until('the write is reported', async () => (await cluster.admin('POST', 'query', { filter: 'cache_miss=never_read team=green' })).items[0]);
  simulator.caches.now += 6 * 60_000;
  await recordsOf(cluster, [await send(cluster, green, { ...idle, messages })]);

  const { secret } = await cluster.admin('POST', 'tokens', { name: 'green', role: 'team', team: 'green' });
  const p = await Page.open(t, `http://127.0.0.1:${cluster.nodes[0].admin}`, { token: secret });
  await p.go('usage');
  await p.tab.getByRole('link', { name: 'Savings', exact: true }).click();
  const list = p.tab.getByRole('list', { name: 'Causes' });
  await list.waitFor();
  assert.deepEqual(await list.getByRole('link').allTextContents(), ['Expired', 'Written but never read']);
  await p.sees(JSON.parse((await cluster.ctl('cache', 'misses', 'cache_miss=expired', '-o', 'json')).out)[0].fix);
  await p.isUsable('cache misses');
  await p.shot('cache-misses');
  await list.getByRole('link', { name: 'Expired' }).click();
  await p.tab.getByRole('table', { name: 'Requests' }).getByRole('rowheader').first().click();
  await p.sees('Prompt cache miss: expired (idle for under an hour)');
  await p.shot('cache-miss-request');
  await p.tab.getByRole('link', { name: 'View the earlier request' }).click();
  await p.sees(/^Prompt cache miss: written but never read/);
});
