// A copy of a server's disk at another address does not displace the original, but can succeed it.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';

test('a copy is refused for as long as the original runs', async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  const original = c.nodes[2];
  const address = async () => (await c.admin('GET', 'cluster')).members.find((m) => m.name === 'n3').peer;
  await c.kill(original);
  fs.cpSync(path.join(c.dir, 'n3-data'), path.join(c.dir, 'copy-data'), { recursive: true });
  c.run(original);
  await c.ready();
  await c.linked();

  const copy = await c.configure('copy');
  c.names.push('copy');
  c.edit(copy, (text) => text.replace('name: copy', 'name: n3').replaceAll(/copy\.(pem|key)/g, 'n3.$1'));
  c.run(copy);
  await c.until('the copy says why it is refused', async () => /already running at another address/.test(c.log('copy')));
  await c.admin('POST', 'apply', { resources: [{ kind: 'team', name: 't', spec: {} }] }, original);
  assert.equal(await address(), `127.0.0.1:${original.peer}`);

  await c.kill(original);
  await c.until('the copy has taken over', async () => await address() === `127.0.0.1:${copy.peer}`);
});
