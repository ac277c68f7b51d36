// MCP sessions outlast an upgrade from feature level 7. With QUORATED_RELEASED, the nodes begin as that program. Otherwise they are
// this one, with the level held.
import assert from 'node:assert/strict';
import test from 'node:test';
import { binary, Cluster } from '../lib/cluster.mjs';
import { Client, grant } from '../lib/mcp-client.mjs';
import { mcpServer } from '../lib/mcp-server.mjs';

test('a session works on old and new nodes, and reconnects once the level has risen', { timeout: 240000 }, async (t) => {
  const cluster = await Cluster.start({ nodes: 3, program: process.env.QUORATED_RELEASED ?? binary, env: { QUORATE_HOLD_LEVEL: '7' } });
  t.after(() => cluster.stop());
  const [a, b] = [await mcpServer(t), await mcpServer(t)], add = (name, url) => cluster.apply({ kind: 'mcp_server', name, spec: { url, list_timeout: '2m' } });
  const upgrade = async (n) => {
    await cluster.kill(n, 'SIGTERM');
    cluster.run(Object.assign(n, { program: binary }));
    await cluster.ready();
  };
  const works = async (client) => {
    for (const n of cluster.nodes) assert.equal(await client.text('a__echo', { text: n.name }), n.name);
  };
  await Promise.all([add('a', a.url), add('b', b.url)]);
  const key = await grant(cluster, 'team', { tools: ['a', 'b'] }), clients = [await Client.open(cluster, key)];
  await upgrade(cluster.nodes[0]);
  clients.push(await Client.open(cluster, key)); // The first node issues its id.
  for (const client of clients) await works(client);

  // Nothing of the next level is stored yet.
  await assert.rejects(add('c', `${a.url}?x=1`), /level|upgrad|'\?'/);
  b.sessions.clear();
  for (const n of cluster.nodes) assert.equal((await clients[1].call('b__echo')).status, 404, n.name);

  for (const n of cluster.nodes.slice(1)) await upgrade(n);
  await cluster.until('the upgrade is final', async () => (await cluster.ctl('cluster', 'finalize')).code === 0);
  await cluster.until('the level has risen', () => add('c', `${a.url}?x=1`));
  await grant(cluster, 'team', { tools: ['a', 'b'] });
  for (const client of clients) {
    await works(client);
    assert.equal(await client.text('b__echo', { text: 'again' }), 'again');
  }
  assert.deepEqual([a.calls('initialize').length, b.sessions.size], [2, 2]);
});
