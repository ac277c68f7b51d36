// `quoratectl provider test --full` against a real llama.cpp server.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { llamaMissing, startLlama } from '../lib/llama.mjs';

test('llama.cpp passes for what it supports', { skip: llamaMissing }, async (t) => {
  const llama = await startLlama(['--temp', '0']);
  t.after(llama.stop);
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  assert.equal((await cluster.ctl('provider', 'add', 'local', '--url', llama.url)).code, 0);

  const { code, out, err } = await cluster.ctl('provider', 'test', 'local', llama.model, '--full');
  t.diagnostic(out);
  assert.equal(code, 0, out + err);
  assert.equal(out.match(/ pass /g).length, 8);
  assert.match(out, /second turn with reasoning +unsupported/);
});
