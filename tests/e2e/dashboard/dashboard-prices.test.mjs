// The dashboard shows held price changes, and an admin decides them there.
import assert from 'node:assert/strict';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { BROWSER, Page } from '../lib/page.mjs';
import { listAt, priceFeed } from '../lib/price-feed.mjs';

test('held price changes are approved and rejected', { skip: BROWSER ? false : 'no browser is installed', timeout: 300000 }, async (t) => {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  const vendor = await priceFeed(t, cluster);
  const statuses = async () => (await cluster.admin('GET', 'price_changes')).items.map((c) => `${c.model} ${c.status}`);
  await cluster.until('the newest fields are accepted', () => cluster.apply(
    vendor.provider('main'), vendor.feed({ hold_above: 20 }), { kind: 'team', name: 'search', spec: {} }));
  await vendor.priced('2');
  await vendor.chat(await cluster.key({ team: 'search' }), 'main/acme-1');
  await vendor.reported(1);
  vendor.list = listAt(3);
  await cluster.until('the changes are held', async () => (await statuses()).length === 2);

  const p = await Page.open(t, `http://127.0.0.1:${cluster.nodes[0].admin}`, { token: cluster.token });
  const row = (name) => p.tab.getByRole('listitem').filter({ hasText: name });
  await p.sees('1 price change of models in use awaits approval.');
  await p.go('models');
  await p.sees('input $2.00 → $6.00');
  await p.sees('+$0.48 a week: search +$0.48');
  await p.shot('held-prices');
  await row('openai/acme-1').getByRole('button', { name: 'Approve' }).click();
  await vendor.priced('6');
  await row('openai/acme-idle').getByRole('button', { name: 'Reject' }).click();
  await p.sees('None await approval.');
  assert.deepEqual(await statuses(), ['acme-idle rejected']);
});
