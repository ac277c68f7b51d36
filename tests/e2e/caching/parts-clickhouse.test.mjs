// Tests that ClickHouse keeps the parts of a cost, and erases their names.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import test from 'node:test';
import { awaitKey } from '../lib/cache-misses.mjs';
import { allFeatures, closeConnections } from '../lib/children.mjs';
import { chdbMissing, startEngine } from '../lib/clickhouse.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { APIS, partOf, reportOf } from '../lib/parts.mjs';
import { post } from '../lib/vendors/client.mjs';

test('ClickHouse alone has the same parts', { skip: chdbMissing, timeout: 300000 }, async (t) => {
  const engine = await startEngine(t);
  engine.up = true;
  const cluster = await Cluster.start({ nodes: 1, more: engine.config }), [node] = cluster.nodes;
  t.after(() => { closeConnections(); return cluster.stop(); });
  await allFeatures(cluster);
  await cluster.apply({ kind: 'team', name: 'a', spec: {} }, { kind: 'provider', name: 'p', spec: { dialect: 'sim' } },
    { kind: 'model', name: 'p/echo', spec: { input_usd_per_mtok: 3, output_usd_per_mtok: 15 } });
  const { secret } = await cluster.key({ team: 'a' });
  await awaitKey(cluster, secret);
  for (const user of ['ada', 'bob']) {
    const [where, body] = APIS.chat({ model: 'p/echo', system: 'Be brief.', task: 'Read.', tools: [], steps: [{ name: `tool_of_${user}`, result: 'some words '.repeat(500) }] });
    await post(node.gateway, where, { authorization: `Bearer ${secret}`, 'x-quorate-user': user }, body);
  }
  const archived = async (user) => Number(await engine.sql(`SELECT count() FROM merge('gateway', '^quorate_') WHERE position(parts, 'tool_of_${user}') > 0`));
  const report = await reportOf(cluster, 'model=echo', 2);
  assert.ok(partOf(report, 'tool results: tool_of_ada').cost_usd > 0);
  await cluster.until('it has both rows', async () => await archived('ada') > 1 && await archived('bob') > 1);
  await cluster.kill(node, 'SIGTERM');
  fs.rmSync(`${cluster.dir}/${node.name}-data/records`, { recursive: true });
  cluster.run(node);
  await cluster.ready();
  assert.deepEqual((await reportOf(cluster, 'model=echo', 2)).parts, report.parts);
  assert.equal((await cluster.ctl('erase', 'user', 'ada', '--team', 'a')).code, 0);
  await cluster.until('the name is gone', async () => await archived('ada') === 0);
});
