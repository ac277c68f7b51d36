// A usage report comes from the ledger, so it works on a node whose memory is too small for the same query of records.
import assert from 'node:assert';
import test from 'node:test';
import { ask, closeConnections } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';

const SMALL_BYTES = 2 * 2 ** 20;

test('without spans, usage lists more users than a query has memory for', async (t) => {
  const c = await Cluster.start({ nodes: 1 }), [node] = c.nodes, users = 4000;
  t.after(() => { closeConnections(); return c.stop(); });
  await c.apply({ kind: 'team', name: 'crowd', spec: {} });
  const { secret } = await c.key({ team: 'crowd' });
  let next = 0;
  await Promise.all(Array.from({ length: 16 }, async () => {
    while (next < users) await ask(node, secret, 'sim/echo', {}, { 'x-quorate-user': `${'long-name-'.repeat(10)}${next++}` });
  }));
  await c.until('all are counted', async () => (await c.admin('GET', 'usage?spans=false')).rows[0]?.requests === users);
  await c.kill(node, 'SIGINT');
  c.edit(node, (text) => text.replace('limits: {', `limits: {memory: ${SMALL_BYTES}, `));
  c.run(node);
  await c.ready();
  await c.until('the users do not fit into a query', async () => /too little free memory/.test((await c.ctl('query', 'requests', '--by', 'user')).err));
  const { code, out, err } = await c.ctl('usage', '--by', 'user', '-o', 'csv');
  assert.equal(code, 0, err);
  assert.match(out, /^long-name-.*,1,/m);
});
