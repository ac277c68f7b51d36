// Backups through standard input and output, as in a container without a shell or a writable directory.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import { buffer, text } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import { binary, Cluster } from '../lib/cluster.mjs';

let cluster, backup;
before(async () => { cluster = await Cluster.start({ nodes: 1 }); });
after(() => cluster.stop());

async function finish(child, input) {
  child.stdin.end(input);
  const [out, err, [code]] = await Promise.all([buffer(child.stdout), text(child.stderr), once(child, 'close')]);
  return { out, err, code };
}

test('snapshot save - writes only the backup to standard output', async () => {
  await cluster.apply({ kind: 'team', name: 'kept', spec: {} });
  const saved = await finish(cluster.spawnCtl('snapshot', 'save', '-'));
  assert.equal(saved.code, 0, saved.err);
  assert.match(saved.err, new RegExp(`^standard output: saved, ${saved.out.length} bytes\n`));
  backup = saved.out;
  const inspected = await finish(cluster.spawnCtl('snapshot', 'inspect', '-'), backup);
  assert.match(String(inspected.out), new RegExp(`^standard input: intact, ${backup.length} bytes\n`), inspected.err);
});

test('a download that breaks off is not followed by that of the next endpoint', async (t) => {
  const start = backup.subarray(0, 40);
  const failing = http.createServer((request, response) => response.write(start, () => response.socket.end())).listen(0, '127.0.0.1');
  t.after(() => failing.close());
  await once(failing, 'listening');
  const endpoint = `http://127.0.0.1:${failing.address().port}`;
  const saved = await finish(cluster.spawnCtl('snapshot', 'save', '-', '--endpoint', endpoint));
  assert.deepEqual(saved.out, start);
  assert.notEqual(saved.code, 0);
  assert.ok(saved.err.includes(endpoint), saved.err);
});

test('a backup is restored from standard input, beside a paused node', async () => {
  const [node] = cluster.nodes, config = path.join(cluster.dir, 'n1.yaml'), data = path.join(cluster.dir, 'n1-data');
  await cluster.kill(node);
  fs.rmSync(data, { recursive: true });
  const paused = spawn(binary, ['--config', config, '--pause']);
  await once(paused.stderr, 'data');
  const restore = (input) => spawnSync(binary, ['--config', config, '--restore', '-'], { input, encoding: 'utf8' });
  const cut = restore(backup.subarray(0, -10)), whole = restore(backup);
  paused.kill('SIGTERM');
  assert.deepEqual(await once(paused, 'close'), [0, null]);
  assert.deepEqual([cut.status, /cut short/.test(cut.stderr), whole.status], [1, true, 0], cut.stderr + whole.stderr);
  assert.match(cut.stderr, /^quorated: standard input: /m);
  assert.match(whole.stdout, /^standard input: \d+ resources/m);
  assert.deepEqual(fs.readdirSync(data).filter((name) => name.endsWith('.snapshot')), []);

  cluster.run(node);
  await cluster.ready();
  assert.equal((await cluster.admin('GET', 'teams/kept')).name, 'kept');
});
