// An upgrade announces its new prices. With QUORATED_RELEASED, it begins with that program.
import assert from 'node:assert/strict';
import test from 'node:test';
import { binary, Cluster } from '../lib/cluster.mjs';
import { eventsOf, priceFeed } from '../lib/price-feed.mjs';

test('an upgrade announces the new built-in prices once, whoever leads', { timeout: 300000 }, async (t) => {
  const released = process.env.QUORATED_RELEASED;
  const cluster = await Cluster.start({ program: released ?? binary, env: released ? {} : { QUORATE_HOLD_LEVEL: '7' } });
  t.after(() => cluster.stop());
  const vendor = await priceFeed(t, cluster);
  await cluster.until('level 7', async () => (await cluster.admin('GET', 'cluster')).feature_level === 7);
  await cluster.apply(vendor.provider('main', { prices: 'alibaba' }), { kind: 'team', name: 'search', spec: {} });
  assert.equal((await vendor.chat(await cluster.key({ team: 'search' }), 'main/deepseek-v4-flash-0731')).status, 200);
  await vendor.reported(1);
  for (const n of cluster.nodes) {
    await cluster.kill(n, 'SIGTERM');
    cluster.run(Object.assign(n, { program: binary, env: {} }));
    await cluster.ready();
  }
  await cluster.until('the upgrade is final', async () => (await cluster.ctl('cluster', 'finalize')).code === 0);
  const [{ models: [model], ...total }] = await cluster.until('the event', async () => {
    const all = await eventsOf(cluster, 'price.changed');
    return all.length > 0 && all;
  });
  assert.deepEqual([model.source, model.old.input_usd_per_mtok, total.old_cost_usd, total.teams[0].team], ['built in', '0.2', '0.0176', 'search']);

  // The next leader's event shows that it has compared, and that it knew the announced price.
  await cluster.kill(await cluster.leader());
  await cluster.until('a new leader', () => cluster.apply({ kind: 'model', name: 'main/deepseek-v4-flash-0731', spec: { input_usd_per_mtok: 7, output_usd_per_mtok: 7 } }));
  const second = await cluster.until('its event', async () => (await eventsOf(cluster, 'price.changed'))[1]);
  assert.deepEqual([second.models[0].old.input_usd_per_mtok, second.models[0].new.input_usd_per_mtok], [model.new.input_usd_per_mtok, '7']);
});
