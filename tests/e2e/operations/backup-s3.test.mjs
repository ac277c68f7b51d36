// Scheduled backups to SeaweedFS, an S3 server that checks signatures. tests/e2e/install fetches it from conda-forge.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import crypto from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { dataset, restore, scheduled } from '../lib/backup.mjs';
import { Cluster, freePorts } from '../lib/cluster.mjs';
import { here } from '../lib/here.mjs';

const weed = process.env.QUORATE_WEED ?? path.resolve(here, '../../build/conda-seaweedfs/bin/weed');
const skip = fs.existsSync(weed) ? false : 'SeaweedFS is not installed: script/test --only backup-s3';
const credentials = { accessKey: 'backup-writer', secretKey: 'a/secret+key' };

// Returns the URL of a bucket, and that of its directory in the filer, which needs no signature.
async function startBucket(t, c) {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-s3-'));
  fs.writeFileSync(path.join(dir, 's3.json'), JSON.stringify({ identities: [{ name: 'writer', credentials: [credentials], actions: ['Admin', 'Read', 'Write', 'List'] }] }));
  const names = ['master', 'volume', 'filer', 's3'].flatMap((part) => [`${part}.port`, `${part}.port.grpc`]);
  const ports = Object.fromEntries((await freePorts(names.length)).map((port, i) => [names[i], port]));
  // SeaweedFS has its Unix sockets in /tmp, which the runner makes read-only. It gets its directory as a private /tmp.
  const confined = [...process.getuid() === 0 ? [] : ['--map-root-user'], '--mount', 'sh', '-c', 'exec 3<"$0" && mount --bind . /tmp && cd /tmp && exec /dev/fd/3 "$@"', weed];
  const server = spawn('unshare', [...confined, 'server', '-dir=/tmp', '-ip=127.0.0.1', '-ip.bind=127.0.0.1', '-master.telemetry=false', '-master.volumeSizeLimitMB=64', '-volume.max=40',
    '-s3', '-s3.config=s3.json', ...names.map((name) => `-${name}=${ports[name]}`)], { cwd: dir, env: { HOME: '/tmp', PATH: '/usr/bin:/bin' }, stdio: 'ignore' });
  const closed = once(server, 'close');
  t.after(async () => { server.kill('SIGKILL'); await closed; fs.rmSync(dir, { recursive: true }); });
  const url = `http://127.0.0.1:${ports['s3.port']}/backups`, files = `http://127.0.0.1:${ports['filer.port']}/buckets/backups`;
  await c.until('SeaweedFS refuses unsigned requests', async () => (await fetch(url)).status === 403, 180000);
  await c.until('the bucket exists', async () => (await fetch(`${files}/prod/notes.txt`, { method: 'PUT', body: 'not ours' })).ok);
  return { url, files };
}

test('backups are signed, uploaded in parts, pruned and restored', { skip, timeout: 540000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  const [{ url, files }, gold] = await Promise.all([startBucket(t, c), dataset(c)]);
  const schedule = (more) => c.admin('PUT', 'backups/s3', { url, prefix: 'prod/', keep: 2, access_key_id: credentials.accessKey, secret_access_key: { value: credentials.secretKey }, ...more });
  const listed = async () => (await (await fetch(`${files}/prod/`, { headers: { accept: 'application/json' } })).json()).Entries.map((e) => path.basename(e.FullPath));

  await schedule({ secret_access_key: { value: 'wrong' } });
  assert.match((await scheduled(c, 's3', 'the wrong secret is refused', (s) => s.last_attempt)).last_attempt.error, /403 SignatureDoesNotMatch/);

  const stored = [], ids = Array.from({ length: 200 }, (_, i) => `item-${i}`);
  for (const every of ['1h', '2h', '3h']) { // Each change starts a backup.
    for (let i = 0; every === '3h' && i < 20; i++) await Promise.all(ids.slice(10 * i, 10 * i + 10).map((id) => gold.add(id, crypto.randomBytes(45000).toString('base64'))));
    await schedule({ every });
    const status = await scheduled(c, 's3', 'a backup is stored', (s) => s.last_success && !stored.includes(s.last_success.file));
    assert.equal(status.last_attempt.error, undefined);
    stored.push(status.last_success.file);
  }
  assert.deepEqual(await listed(), ['notes.txt', ...stored.slice(1)]);

  const file = path.join(c.dir, 'downloaded');
  fs.writeFileSync(file, Buffer.from(await (await fetch(`${files}/prod/${stored[2]}`)).arrayBuffer()));
  assert.ok(fs.statSync(file).size > 8 << 20, 'the upload had several parts');
  await restore(c, file);
  for (const id of ids) assert.equal((await gold.call(`/api/public/dataset-items/${id}`)).input.length, 60000);
});
