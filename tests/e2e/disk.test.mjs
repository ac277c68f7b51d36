// The disk under a node: damaged, failing, full.
import assert from 'node:assert';
import { spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from './lib/cluster.mjs';

const chat = (url, key, body) => fetch(`${url}/v1/chat/completions`, {
  method: 'POST', headers: { authorization: `Bearer ${key}` }, body: JSON.stringify(body) });
const hello = { model: 'sim/echo', messages: [{ role: 'user', content: 'hello' }] };

const data = (c, n) => path.join(c.dir, `${n.name}-data`);
const files = (c, n, suffix) => fs.readdirSync(data(c, n)).filter((f) => f.endsWith(suffix)).sort();

function flip(file, at) {
  const fd = fs.openSync(file, 'r+');
  const b = Buffer.alloc(1);
  fs.readSync(fd, b, 0, 1, at);
  b[0] ^= 4;
  fs.writeSync(fd, b, 0, 1, at);
  fs.closeSync(fd);
}

// Starts a node that must end by itself; gives code and what it says.
function refused(c, n, ...args) {
  const r = spawnSync(process.env.QUORATED ?? path.join(import.meta.dirname, '../../build/dev/bin/quorated'),
    ['--config', path.join(c.dir, `${n.name}.yaml`), ...args], { encoding: 'utf8', timeout: 60000 });
  return { code: r.status, text: r.stderr };
}

async function withBudget(c) {
  await c.apply(
    { kind: 'team', name: 'a', spec: {} },
    { kind: 'budget', name: 'a', spec: { match: { team: 'a' }, unit: 'usd', limit: 10, window: { every: 'month' }, mode: 'hard' } });
  return (await c.key({ team: 'a' })).secret;
}

test('a damaged node refuses to start, names the place, and comes back by --rejoin as a new member', { timeout: 180000 }, async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  const key = await withBudget(c);
  const bad = c.nodes[1];
  for (const n of c.nodes) await c.until(`${n.name} answers`, async () => (await chat(c.gatewayUrl(n), key, hello)).status === 200);
  const before = (await c.admin('GET', 'cluster', undefined, await c.leader())).members.find((m) => m.name === bad.name);
  await c.kill(bad);
  const log = files(c, bad, '.log')[0];
  flip(path.join(data(c, bad), log), 2000);
  const r = refused(c, bad);
  assert.equal(r.code, 1, r.text);
  assert.match(r.text, new RegExp(log));
  assert.match(r.text, /offset \d+/);
  assert.match(r.text, /--rejoin/);
  // The others go on meanwhile.
  await c.apply({ kind: 'team', name: 'b', spec: {} });
  bad.args = ['--rejoin'];
  c.run(bad);
  await c.ready();
  const after = await c.until('it is a voter again', async () => {
    const { members } = await c.admin('GET', 'cluster', undefined, await c.leader());
    assert.equal(members.filter((m) => m.name === bad.name).length, 1);
    return members.find((m) => m.name === bad.name && m.role === 'voter');
  });
  assert.ok(after.raft_id > before.raft_id, `${after.raft_id} ${before.raft_id}`);
  await c.until('what was put aside is gone', async () => !fs.existsSync(path.join(data(c, bad), 'rejoin-old')));
  await c.until('it answers', async () => (await chat(c.gatewayUrl(bad), key, hello)).status === 200);
  // And it counts: the cluster works with it when another one is gone.
  await c.kill(c.nodes[2]);
  await c.until('two of three', async () => c.apply({ kind: 'team', name: 'c', spec: {} }));
  c.run(c.nodes[2]);
  await c.ready();
});

test('--rejoin touches nothing when this may be the last copy', { timeout: 120000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  const n = c.nodes[0];
  const key = await withBudget(c);
  await c.until('it answers', async () => (await chat(c.gatewayUrl(n), key, hello)).status === 200);
  await c.kill(n, 'SIGTERM');
  const none = refused(c, n, '--rejoin');
  assert.equal(none.code, 1);
  assert.match(none.text, /cluster.join names no other member/);
  const yaml = path.join(c.dir, `${n.name}.yaml`);
  fs.writeFileSync(yaml, fs.readFileSync(yaml, 'utf8').replace('{bootstrap: true}', '{join: ["127.0.0.1:1"]}'));
  const only = refused(c, n, '--rejoin');
  assert.equal(only.code, 1);
  assert.match(only.text, /only voter/);
  c.run(n);
  await c.ready();
  await c.until('it still answers', async () => (await chat(c.gatewayUrl(n), key, hello)).status === 200);
});

const strace = spawnSync('strace', ['-V']).status === 0;
test('a sync that fails is the last thing a node does', { timeout: 120000, skip: !strace && 'strace is not installed' }, async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  await c.apply({ kind: 'team', name: 'a', spec: {} });
  const n = await c.leader();
  const s = spawn('strace', ['-f', '-qq', '-o', '/dev/null', '-e', 'trace=fdatasync', '-e', 'inject=fdatasync:error=EIO', '-p', `${n.process.pid}`]);
  t.after(() => s.kill());
  const refusedAttach = new Promise((ok) => s.once('exit', (code) => ok(code)));
  const gone = await Promise.race([n.gone, refusedAttach.then((code) => new Promise((ok) => setTimeout(() => ok(`strace ended: ${code}`), 2000)))]);
  if (typeof gone === 'string' && n.process) return t.skip(gone);
  assert.deepEqual(gone, { code: 1, signal: null });
  assert.match(fs.readFileSync(path.join(c.dir, `${n.name}.log`), 'utf8'), /the disk has failed: this node must stop/);
  await c.until('the others go on', async () => c.apply({ kind: 'team', name: 'b', spec: {} }));
  c.run(n);
  await c.ready();
  await c.until('it has what was written without it', async () => (await c.admin('GET', 'teams/b?stale=true', undefined, n)).name === 'b');
});

const mib = 1 << 20;
// In steps: the node takes space meanwhile, and one allocation that does not fit would get nothing at all.
function fill(dir, leave) {
  const free = () => { const s = fs.statfsSync(dir); return s.bavail * s.bsize; };
  const step = Buffer.alloc(mib);
  while (free() > leave) fs.appendFileSync(path.join(dir, 'filler'), step);
}

test('a disk that fills up: new requests are refused, what runs is settled, and it recovers by itself', { timeout: 180000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1 });
  const n = c.nodes[0];
  const dir = data(c, n);
  await c.kill(n, 'SIGTERM');
  fs.renameSync(dir, `${dir}.real`);
  fs.mkdirSync(dir);
  if (spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=256m', 'none', dir]).status !== 0) {
    await c.stop();
    return t.skip('a small file system cannot be mounted here');
  }
  t.after(async () => {
    if (n.process) await c.kill(n);
    spawnSync('umount', [dir]);
    await c.stop();
  });
  fs.cpSync(`${dir}.real`, dir, { recursive: true });
  c.run(n);
  await c.ready();
  const key = await withBudget(c);
  await c.until('it answers', async () => (await chat(c.gatewayUrl(n), key, hello)).status === 200);
  const metric = async (name) => {
    const r = await fetch(`http://127.0.0.1:${n.admin}/metrics`, { headers: { authorization: `Bearer ${c.token}` } });
    return Number(new RegExp(`^quorate_${name} (\\d+)`, 'm').exec(await r.text())[1]);
  };
  const settled = async () => {
    const s = await c.admin('GET', 'budgets/a/status');
    return s;
  };

  await c.until('the records have reserved their space', async () => (await metric('records_kept_total')) > 0);
  const spent = await c.until('the first request is settled', async () => Number((await settled()).spent));

  // A stream is under way when space runs out.
  const stream = await chat(c.gatewayUrl(n), key, { model: 'sim/lorem', stream: true, max_tokens: 400, messages: hello.messages });
  assert.equal(stream.status, 200);
  fill(dir, 12 * mib);
  const refusal = await c.until('new requests are refused', async () => {
    const r = await chat(c.gatewayUrl(n), key, hello);
    return r.status === 503 ? { body: await r.json(), after: r.headers.get('retry-after') } : null;
  });
  assert.equal(refusal.body.error.code, 'disk_low');
  assert.ok(Number(refusal.after) > 0);
  await assert.rejects(c.apply({ kind: 'team', name: 'b', spec: {} }), /503 .*disk_low/);
  const score = () => fetch(`${c.gatewayUrl(n)}/api/public/scores`, { method: 'POST', body: '{"traceId": "t", "name": "s", "value": 1}',
    headers: { authorization: `Bearer ${key}`, 'content-type': 'application/json' } });
  assert.equal((await score()).status, 503, 'scores would use up the rest of the disk');
  assert.equal(await metric('disk_low'), 1);
  assert.match(await stream.text(), /\[DONE\]/);
  await c.until('it is settled', async () => Number((await settled()).spent) > spent);
  assert.match(c.logs(), /the disk is nearly full/);

  // Not a byte is left: the node comes up again all the same, on its ballast.
  await c.kill(n);
  for (const f of files(c, n, '.log')) { // What RocksDB has reserved behind its log is of use to nobody here.
    const log = path.join(dir, f);
    fs.writeFileSync(`${log}.copy`, fs.readFileSync(log));
    fs.renameSync(`${log}.copy`, log);
  }
  spawnSync('sh', ['-c', `cat /dev/zero > ${dir}/filler2`]);
  c.run(n);
  await c.until('it is up on a full disk', async () => (await metric('disk_low')) === 1);
  assert.match(c.logs(), /the reserved space was released/);
  assert.equal((await chat(c.gatewayUrl(n), key, hello)).status, 503);
  fs.rmSync(path.join(dir, 'filler'));
  fs.rmSync(path.join(dir, 'filler2'), { force: true });
  await c.until('it answers again', async () => (await chat(c.gatewayUrl(n), key, hello)).status === 200);
  await c.until('and takes writes', async () => c.apply({ kind: 'team', name: 'b', spec: {} }));
  assert.equal(await metric('disk_low'), 0);
  assert.equal((await score()).status, 200);
  await c.until('the ballast is there again', async () => fs.existsSync(path.join(dir, 'BALLAST')));
});

test('a node whose disk is nearly full does not lead for long, and takes the lead from nobody', { timeout: 120000 }, async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  const leader = await c.leader();
  const low = c.nodes.find((n) => n !== leader);
  const file = path.join(c.dir, `${low.name}.yaml`);
  await c.kill(low, 'SIGTERM');
  fs.writeFileSync(file, fs.readFileSync(file, 'utf8').replace('limits: {', 'limits: {disk_low: 1000000GiB, '));
  const { term } = await c.admin('GET', 'cluster', undefined, leader);
  c.run(low);
  const said = (what) => async () => what.test(fs.readFileSync(path.join(c.dir, `${low.name}.log`), 'utf8'));
  await c.until('it is low', said(/the disk is nearly full/));
  await c.until('it takes part again', said(/"registered with the ledger","incarnation":2/));
  const after = await c.admin('GET', 'cluster', undefined, leader);
  assert.deepEqual([after.leader, after.term], [leader.name, term]);
  await c.admin('POST', `cluster/transfer`, { name: low.name }, leader);
  await c.until('it has led', said(new RegExp(`"msg":"leader","name":"${low.name}"`)));
  await c.until('another leads', async () => (await c.leader()) !== low);
});
