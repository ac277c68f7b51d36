// A small recorded history, against which tests preview changes.
import assert from 'node:assert/strict';
import { priceFeed } from './price-feed.mjs';

// The key ci sends eight requests to the route smart, and two directly to its target. Each costs $0.30.
// Returns the time of the first record, so that the records cover the whole period since then.
export async function recordSupport(t, cluster) {
  const vendor = await priceFeed(t, cluster);
  const model = (name, input, output) => ({ kind: 'model', name: `main/${name}`,
    spec: { input_usd_per_mtok: input, output_usd_per_mtok: output, max_input_tokens: 200000, max_output_tokens: 20000 } });
  const { keys: [key] } = await cluster.until('the newest fields are accepted', () => cluster.apply(
    vendor.provider('main'), model('large', 2, 10), model('small', 0.2, 1),
    { kind: 'team', name: 'support', spec: {} }, { kind: 'key', name: 'ci', spec: { team: 'support' } },
    { kind: 'route', name: 'smart', spec: { targets: [{ provider: 'main', model: 'large' }] } },
    { kind: 'budget', name: 'calls', spec: { match: { team: 'support' }, unit: 'requests', limit: 100, window: { every: 'rolling 24h' } } }));
  for (let i = 0; i < 10; i++) {
    assert.equal((await vendor.chat(key, i < 8 ? 'smart' : 'main/large', undefined, { 'x-quorate-user': i < 2 ? '"bob" (x)*' : 'ada' })).cost, '0.3');
  }
  const records = await cluster.until('the requests are recorded', async () => {
    const { items } = await cluster.admin('POST', 'query', { from: 'requests' });
    return items.length === 10 && items;
  });
  return Math.floor(Math.min(...records.map((record) => record.at_us)) / 1000);
}
