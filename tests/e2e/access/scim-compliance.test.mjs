// Runs the public compliance tester scim2-tester.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import path from 'node:path';
import test from 'node:test';
import { promisify } from 'node:util';
import { Cluster } from '../lib/cluster.mjs';
import { here } from '../lib/here.mjs';
import { scimClient } from '../lib/scim.mjs';

test('every check of scim2-tester succeeds', async (t) => {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  const { base, secret } = await scimClient(cluster);
  const { stdout } = await promisify(execFile)(path.resolve(here, '../../build/python-scim/bin/python'), ['-I', path.join(here, 'lib/scim_compliance.py'), base(), secret]);
  const results = JSON.parse(stdout);
  assert.deepEqual(results.filter((r) => r.status !== 'SUCCESS'), []);
  assert.ok(results.some((r) => r.title === 'check_replace_attribute'), 'it has reached its last check');
  t.diagnostic(`${results.length} checks`);
});
