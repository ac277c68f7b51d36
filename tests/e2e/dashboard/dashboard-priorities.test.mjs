// The shares of a provider's limits on the dashboard.
import assert from 'node:assert/strict';
import test from 'node:test';
import { awaitKey } from '../lib/cache-misses.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { BROWSER, Page } from '../lib/page.mjs';

test('the rate limits page shows what each share uses and borrows', { skip: BROWSER ? false : 'it needs a browser' }, async (t) => {
  const cluster = await Cluster.start({ nodes: 1 }), [node] = cluster.nodes;
  t.after(() => cluster.stop());
  await cluster.until('all features are on', () => cluster.apply({ kind: 'team', name: 'checkout', spec: {} },
    { kind: 'provider', name: 'gpu', spec: { dialect: 'sim', requests_per_hour: 100, queue: '10s', shares: [{ match: { team: 'checkout' }, guaranteed: 2, priority: 1 }] } }));
  const { secret } = await cluster.key({ team: 'checkout' });
  await awaitKey(cluster, secret);
  for (let i = 0; i < 3; i++) {
    const r = await fetch(`${cluster.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` },
      body: JSON.stringify({ model: 'gpu/echo', messages: [{ role: 'user', content: 'Hello' }] }) });
    assert.equal(r.status, 200, await r.text());
  }

  const p = await Page.open(t, `http://127.0.0.1:${node.admin}`);
  await p.logIn(cluster.token);
  await p.go('limits');
  await p.row('team=checkout').waitFor();
  assert.deepEqual(await p.row('team=checkout').getByRole('cell').allTextContents(),
    ['gpu', 'requests per hour', '1', '2', '3', '1', '0', '0', '0']);
  await p.isUsable('shares');
  await p.shot('shares');

  await p.go('providers/gpu');
  const cells = (name) => p.tab.getByRole('table', { name, exact: true }).locator('tbody :is(th, td)').allTextContents();
  assert.deepEqual(await cells('Shares'), ['team=checkout', 'team=checkout', '2%', '1', 'other', 'All other requests', '0%', '5']);
  assert.ok((await cells('Current use of the shares')).includes('team=checkout'));
  await p.isUsable('a provider');
});

test('the rate limits page sums up the values of each, and finds one', { skip: BROWSER ? false : 'it needs a browser' }, async (t) => {
  const cluster = await Cluster.start({ nodes: 1 }), [node] = cluster.nodes;
  t.after(() => cluster.stop());
  await cluster.until('all features are on', () => cluster.apply({ kind: 'team', name: 'apps', spec: {} },
    { kind: 'limit', name: 'users', spec: { match: { team: 'apps' }, each: 'user', requests_per_day: 100 } }));
  const { secret } = await cluster.key({ team: 'apps' });
  await awaitKey(cluster, secret);
  for (let i = 0; i < 8; i++) {
    const r = await fetch(`${cluster.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST',
      headers: { authorization: `Bearer ${secret}`, 'x-quorate-user': `u${i}` },
      body: JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: 'Hello' }] }) });
    assert.equal(r.status, 200, await r.text());
  }

  const p = await Page.open(t, `http://127.0.0.1:${node.admin}`);
  const values = p.tab.getByRole('row').filter({ hasText: 'users/u' });
  await p.logIn(cluster.token);
  await p.go('limits');
  await p.sees('for 8 values');
  assert.equal(await values.count(), 5);
  await p.isUsable('values of a limit');
  await p.tab.getByRole('searchbox', { name: 'Find a value' }).fill('u7');
  await p.sees('for 1 value');
  assert.match((await values.allTextContents()).join('\n'), /^users\/u7[^\n]*$/);
});
