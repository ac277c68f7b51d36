// Tests that attempts are archived, and that ClickHouse shows them only as attempts.
import assert from 'node:assert';
import fs from 'node:fs';
import test from 'node:test';
import { chdbMissing, startEngine } from '../lib/clickhouse.mjs';
import { Cluster, freePorts } from '../lib/cluster.mjs';
import { chat, keyIsKnown } from '../lib/records.mjs';

test('ClickHouse alone has the same attempts', { skip: chdbMissing, timeout: 300000 }, async (t) => {
  const engine = await startEngine(t);
  engine.up = true;
  const cluster = await Cluster.start({ nodes: 1, more: engine.config });
  t.after(() => cluster.stop());
  const [[node], [closed]] = [cluster.nodes, await freePorts(1)];
  const provider = (name, more) => ({ kind: 'provider', name, spec: { dialect: 'sim', ...more } });
  await cluster.apply(provider('main', { dialect: 'openai', base_url: `http://127.0.0.1:${closed}` }), provider('spare'), { kind: 'team', name: 'shop', spec: {} },
    { kind: 'route', name: 'r', spec: { targets: [{ provider: 'main', model: 'm' }], fallbacks: [{ provider: 'spare', model: 'echo' }] } });
  const { secret } = await cluster.key({ team: 'shop' });
  await keyIsKnown(cluster, secret);
  for (const model of ['r', 'spare/echo', 'no/such']) await chat(cluster, node, secret, 'Hi', model);
  const ask = async () => [
    (await cluster.admin('POST', 'query', { from: 'attempts', group: ['provider'], measures: ['count', 'sum(error)'], sort: ['provider'] })).groups,
    (await cluster.admin('POST', 'query', { from: 'attempts', filter: 'error=true' })).items.map((a) => a.provider),
    (await cluster.admin('GET', 'requests')).items.filter((r) => r.model_asked).length];
  const expected = [[{ provider: 'main', count: 1, 'sum(error)': 1 }, { provider: 'spare', count: 2, 'sum(error)': 0 }], ['main'], 3];
  await cluster.until('it has all rows', async () => Number(await engine.sql("SELECT uniqExact(id) FROM gateway.quorate_records WHERE model_asked != ''")) === 5);
  assert.deepEqual(await ask(), expected);
  await cluster.kill(node, 'SIGTERM');
  fs.rmSync(`${cluster.dir}/${node.name}-data/records`, { recursive: true });
  cluster.run(node);
  await cluster.ready();
  assert.deepEqual(await ask(), expected);
});
