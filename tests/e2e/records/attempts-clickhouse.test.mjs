// Tests that attempts are archived, and that ClickHouse shows them only as attempts. It also tells Quorate's own calls
// from clients' requests, as the nodes do.
import assert from 'node:assert';
import fs from 'node:fs';
import test from 'node:test';
import { chdbMissing, startEngine, untilMigrated } from '../lib/clickhouse.mjs';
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

test("Quorate's own calls add only to sums of usage", { skip: chdbMissing, timeout: 300000 }, async (t) => {
  const engine = await startEngine(t);
  engine.up = true;
  const cluster = await Cluster.start({ nodes: 1, more: engine.config });
  t.after(() => cluster.stop());
  const [node] = cluster.nodes;
  await cluster.apply({ kind: 'team', name: 'shop', spec: {} }, { kind: 'dataset', name: 'd', spec: { team: 'shop', title: 'd' } });
  const { secret } = await cluster.key({ team: 'shop', name: 'app', user: 'ann' });
  await cluster.caughtUp();
  await chat(cluster, node, secret, 'Hi');
  await cluster.admin('PUT', 'datasets/d/items?id=one', { input: 'Hi' });
  await cluster.admin('POST', 'datasets/d/experiments', { key: 'app', variants: [{ model: 'sim/echo' }, { model: 'no/such' }] });
  await cluster.until('it has all rows', async () => await engine.sql('SELECT uniqExact(id) FROM gateway.quorate_records WHERE kind = 0') === '3');
  const tokens = Number(await engine.sql('SELECT sum(input_tokens) FROM gateway.quorate_records FINAL WHERE kind = 0'));
  const values = async (query) => (await cluster.admin('POST', 'query', query)).groups.map(Object.values);
  const measures = ['count', 'sum(error)', 'sum(input_tokens)', 'distinct(model_asked)', 'distinct(metadata_key)', 'p99(status)'];
  const check = async () => {
    for (const from of ['requests', 'records']) {
      assert.deepEqual(await values({ from, measures }), [[1, 0, tokens, 1, 0, 200]], from);
      assert.deepEqual(await values({ from, group: ['name'], sort: ['name'] }), [['', 1], ['internal', 2]], from);
    }
    assert.deepEqual(await values({ from: 'traces', measures: ['count', 'sum(traces)', 'sum(error)'] }), [[3, 1, 1]]);
    assert.deepEqual(await values({ from: 'users', measures: ['sum(traces)', 'sum(errors)', 'sum(input_tokens)'] }), [[1, 0, tokens]]);
  };
  await check();
  await cluster.kill(node, 'SIGTERM');
  fs.rmSync(`${cluster.dir}/${node.name}-data/records`, { recursive: true });
  cluster.run(node);
  await cluster.ready();
  await untilMigrated(cluster);
  await check();
  assert.ok(engine.nGrouped > 0);
});
