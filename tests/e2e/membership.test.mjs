// Members that come and go, snapshots that travel, and what is left of a cluster put back on its feet.
import assert from 'node:assert';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import tls from 'node:tls';
import { Cluster } from './lib/cluster.mjs';
import { Links } from './lib/link.mjs';
import { long } from './lib/tier.mjs';

const members = (c, n) => c.admin('GET', 'cluster', undefined, n).then((v) => v.members);
const log = (c, n) => fs.readFileSync(path.join(c.dir, `${n.name}.log`), 'utf8');

// Enough commands that the log of the others no longer reaches back to where @n stopped.
async function writeMany(c, n, from, to) {
  for (let i = from; i < to; i += 25) {
    await Promise.all(Array.from({ length: 25 }, (_, k) => c.admin('PUT', `teams/t${i + k}`, {}, n)));
  }
}

test('a member that was away for long fetches a snapshot', { timeout: 120000 }, async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  const leader = await c.leader();
  const before = await c.admin('GET', 'cluster', undefined, leader);
  const away = c.nodes.find((n) => n !== leader);
  await c.kill(away);
  await writeMany(c, leader, 0, 800);
  c.run(away);
  await c.ready();
  assert.match(log(c, away), /the snapshot is installed/);
  const { items } = await c.admin('GET', 'teams?stale=true', undefined, away);
  assert.equal(items.length, 800);
  // A node that starts again may ask whether it could win (a pre-vote); nobody was asked for a vote.
  assert.equal((await c.admin('GET', 'cluster', undefined, leader)).term, before.term);
});

const roles = (c, wanted) => c.until(`roles ${JSON.stringify(wanted)}`, async () => {
  const found = Object.fromEntries((await members(c, await c.leader())).map((m) => [m.name, m.role]));
  return JSON.stringify(found) === JSON.stringify(wanted);
});
const did = (r) => assert.equal(r.code, 0, r.err);

// Writes one team after the other until told to stop; every acknowledged one must be there at the end.
function writer(t, c) {
  const w = { written: [], stop: false };
  t.after(() => { w.stop = true; });
  w.done = (async () => {
    for (let i = 0; !w.stop; i++) {
      const n = c.nodes.filter((x) => x.process)[i % c.nodes.filter((x) => x.process).length];
      try {
        await c.admin('PUT', `teams/w${i}`, {}, n);
        w.written.push(`w${i}`);
      } catch { /* No majority for a moment; only what was acknowledged must be there. */ }
      await new Promise((ok) => setTimeout(ok, 5));
    }
  })();
  w.end = async (least = 50) => {
    await c.until(`${least} are written`, async () => w.written.length >= least);
    w.stop = true;
    await w.done;
    const names = new Set((await c.admin('GET', 'teams')).items.map((x) => x.name));
    assert.deepEqual(w.written.filter((x) => !names.has(x)), []);
  };
  return w;
}

test('one node grows to three, to five, and shrinks to three under load', { skip: long, timeout: 180000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  for (const how of ['demote', 'remove']) {
    assert.match((await c.ctl('cluster', how, 'n1')).err, /n1 is the only voter/);
  }
  const w = writer(t, c);
  for (const name of ['n2', 'n3']) await c.add(name);
  await roles(c, { n1: 'voter', n2: 'voter', n3: 'voter' });
  for (const name of ['n4', 'n5']) await c.add(name);
  await roles(c, { n1: 'voter', n2: 'voter', n3: 'voter', n4: 'standby', n5: 'standby' });
  for (const name of ['n4', 'n5']) did(await c.ctl('cluster', 'promote', name));
  await roles(c, { n1: 'voter', n2: 'voter', n3: 'voter', n4: 'voter', n5: 'voter' });
  await c.ready();

  did(await c.ctl('cluster', 'transfer', 'n4'));
  assert.equal((await c.leader()).name, 'n4');
  const [n1, n2, n3, n4, n5] = c.nodes;
  did(await c.ctl('cluster', 'remove', 'n4')); // The leader itself.
  assert.deepEqual(await n4.gone, { code: 0, signal: null });
  assert.match(log(c, n4), /this node leaves the cluster/);
  did(await c.ctl('cluster', 'demote', 'n5'));
  await roles(c, { n1: 'voter', n2: 'voter', n3: 'voter', n5: 'standby' });
  await c.kill(n5);
  did(await c.ctl('cluster', 'remove', 'n5')); // A dead one.
  await roles(c, { n1: 'voter', n2: 'voter', n3: 'voter' });
  await w.end();

  c.run(n5); // It never heard of it.
  assert.deepEqual(await n5.gone, { code: 0, signal: null });
  assert.match(log(c, n5), /reports that this node was removed from the cluster/);
  fs.rmSync(path.join(c.dir, 'n5-data'), { recursive: true });
  c.run(n5); // An empty disk does not help a name that was removed...
  assert.equal((await n5.gone).code, 1);
  assert.match(log(c, n5), /the cluster refuses this node: n5 was removed from this cluster/);
  did(await c.ctl('cluster', 'add', 'n5', '--role', 'standby')); // ...but this does.
  c.run(n5);
  await roles(c, { n1: 'voter', n2: 'voter', n3: 'voter', n5: 'standby' });
  await c.ready([n1, n2, n3, n5]);
  const asked = await c.ctlOffline('cluster', 'remove', 'n5', '--endpoint', `${c.scheme()}://127.0.0.1:${n5.admin}`,
    '--token-file', path.join(c.dir, 'admin.token')); // The one that goes, and nobody else.
  if (asked.code) assert.equal(asked.code, 3);
  assert.match(asked.err, /^(quoratectl: the nodes stopped responding, but the change is still pending.*\n)?$/);
  await roles(c, { n1: 'voter', n2: 'voter', n3: 'voter' });
});

test('a lost disk is replaced under the same name; replace changes one name for another', { timeout: 120000 }, async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  const leader = await c.leader();
  const [lost, other] = c.nodes.filter((n) => n !== leader);
  const before = (await members(c, leader)).find((m) => m.name === lost.name).raft_id;
  await c.kill(lost);
  const r = await c.ctl('cluster', 'remove', other.name); // It would leave one of two.
  assert.equal(r.code, 1);
  assert.match(r.err, /no majority/);
  for (const how of [['demote', other.name], ['add', other.name, '--role', 'standby']]) {
    assert.match((await c.ctl('cluster', ...how)).err, /no majority/);
  }
  await c.until('its silence is noticed', async () => (await members(c, leader)).find((m) => m.name === lost.name).heard_ms > 3000);
  for (const n of [leader, other]) { // Nobody waits for it, and writes go on.
    await assert.rejects(c.admin('POST', 'cluster/transfer', { name: lost.name }, n), /does not respond to the leader/);
  }
  assert.match((await c.ctl('cluster', 'add', 'n9@host')).err, /letters, digits/);
  for (const [old, fresh, why] of [[other.name, other.name, /cannot replace itself/], ['n7', 'n8', /n7 is not a member/]]) {
    const refused = await c.ctl('cluster', 'replace', old, fresh);
    assert.notEqual(refused.code, 0);
    assert.match(refused.err, why);
  }
  fs.rmSync(path.join(c.dir, `${lost.name}-data`), { recursive: true });
  c.run(lost);
  await c.until('it is a voter again', async () => {
    const m = (await members(c, leader)).find((x) => x.name === lost.name);
    return m.role === 'voter' && m.raft_id > before;
  });
  await c.ready();
  const replaced = c.ctl('cluster', 'replace', lost.name, 'n4');
  await c.add('n4');
  did(await replaced);
  await roles(c, Object.fromEntries([leader.name, other.name, 'n4'].sort().map((n) => [n, 'voter'])));
  did(await c.ctl('cluster', 'replace', lost.name, 'n4')); // Given again.
  assert.deepEqual(await lost.gone, { code: 0, signal: null });
});

test('the first node loses its disk: it begins no second cluster', { skip: long, timeout: 120000 }, async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  const [n1, n2] = c.nodes;
  await c.kill(n1);
  fs.rmSync(path.join(c.dir, 'n1-data'), { recursive: true });
  c.run(n1); // Its file still says `bootstrap: true`.
  assert.deepEqual(await n1.gone, { code: 1, signal: null });
  assert.match(log(c, n1), /already belongs to a cluster.*To join the existing one/);
  fs.rmSync(path.join(c.dir, 'n1-data'), { recursive: true });
  const file = path.join(c.dir, 'n1.yaml'); // As script/server writes it.
  fs.writeFileSync(file, fs.readFileSync(file, 'utf8').replace('bootstrap: true', `bootstrap: true, join: ["127.0.0.1:${n2.peer}"]`));
  for (const args of [[], ['--rejoin']]) {
    n1.args = args;
    const before = (await members(c, n2)).find((m) => m.name === 'n1').raft_id;
    c.run(n1);
    await c.until('it is a voter again', async () =>
      (await members(c, n2)).some((m) => m.name === 'n1' && m.role === 'voter' && m.raft_id > before));
    await c.ready();
    await c.kill(n1);
    fs.rmSync(path.join(c.dir, 'n1-data'), { recursive: true });
  }
});

const offline = (c, n, ...args) => c.ctlOffline(...args, '--config', path.join(c.dir, `${n.name}.yaml`));

test('a saved state begins a new cluster; a lost majority is recovered from what is left', { timeout: 120000 }, async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  await c.apply(
    { kind: 'team', name: 'a', spec: {} },
    { kind: 'budget', name: 'a', spec: { match: { team: 'a' }, unit: 'usd', limit: 10, window: { every: 'once' }, mode: 'hard' } });
  const { secret } = await c.key({ team: 'a' });
  const chat = (n) => fetch(`${c.gatewayUrl(n)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` },
    body: JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: 'hello' }] }) }).then((r) => r.status);
  await c.until('it answers', async () => await chat(c.nodes[0]) === 200);
  const spent = async () => Number((await c.admin('GET', 'budgets/a/status')).spent);
  await c.until('it is spent', async () => await spent() > 0);
  const file = path.join(c.dir, 'saved');
  did(await c.ctl('snapshot', 'save', file));
  const saved = await spent();
  await c.apply({ kind: 'team', name: 'later', spec: {} });

  // Two of three are gone for good.
  const [n1, n2, n3] = c.nodes;
  for (const n of [n1, n2, n3]) await c.kill(n);
  let r = await offline(c, n1, 'cluster', 'recover');
  assert.equal(r.code, 1);
  assert.match(r.out, /up to entry \d+ of term \d+/);
  for (const n of ['n2', 'n3']) assert.match(r.out, new RegExp(`${n} \\(voter, raft id \\d+\\) is dropped`));
  assert.match(r.err, /nothing was changed/);
  did(await offline(c, n1, 'cluster', 'recover', '--i-know'));
  c.run(n1);
  await roles(c, { n1: 'voter' });
  await c.ready([n1]);
  assert.deepEqual((await c.admin('GET', 'teams')).items.map((x) => x.name), ['a', 'later']);
  await c.until('it answers again', async () => await chat(n1) === 200);
  c.run(n2); // With its old disk: it must not be let in.
  const refusals = () => log(c, n1).split('\n').filter((x) => /a peer's link is refused/.test(x)).map((x) => JSON.parse(x));
  await c.until('n2 is refused, again and again', async () => refusals().length >= 9);
  assert.deepEqual(refusals().filter((x) => x.why !== 'it belongs to another cluster'), []);
  const at = refusals().map((x) => Date.parse(x.ts));
  // The link waits 50, 100, 200, 400 and 800 ms or more. Beside it, a node without a leader calls its seeds every 2 s.
  assert.ok(at[8] - at[0] >= 1400, 'who is refused comes back less and less often');
  await c.until('the pauses have grown', async () => refusals().some((x, i, all) => i > 0 && Date.parse(x.ts) - Date.parse(all[i - 1].ts) >= 700));
  await c.kill(n2);
  for (const n of [n2, n3]) {
    fs.rmSync(path.join(c.dir, `${n.name}-data`), { recursive: true });
    c.run(n);
  }
  await roles(c, { n1: 'voter', n2: 'voter', n3: 'voter' });
  await c.ready();

  // The file, into another cluster.
  for (const n of c.nodes) await c.kill(n);
  r = await offline(c, n1, 'snapshot', 'restore', file);
  assert.equal(r.code, 1);
  assert.match(r.err, /belongs to a cluster already/);
  for (const n of c.nodes) fs.rmSync(path.join(c.dir, `${n.name}-data`), { recursive: true });
  const damaged = Buffer.from(fs.readFileSync(file));
  damaged[damaged.length >> 1] ^= 1;
  fs.writeFileSync(path.join(c.dir, 'damaged'), damaged);
  r = await offline(c, n1, 'snapshot', 'restore', path.join(c.dir, 'damaged'));
  assert.equal(r.code, 1);
  assert.match(r.err, /checksum/);
  did(await offline(c, n1, 'snapshot', 'restore', file));
  for (const n of c.nodes) c.run(n);
  await roles(c, { n1: 'voter', n2: 'voter', n3: 'voter' });
  await c.ready();
  assert.deepEqual((await c.admin('GET', 'teams')).items.map((x) => x.name), ['a']);
  assert.ok(await spent() >= saved);
  for (const n of c.nodes) await c.until(`${n.name} knows the key`, async () => await chat(n) === 200);
});

// The certificate that the peer port of @n shows.
const serial = (c, n) => new Promise((ok, no) => {
  const s = tls.connect({ port: n.peer, host: '127.0.0.1', servername: n.name, minVersion: 'TLSv1.3', rejectUnauthorized: false,
    cert: fs.readFileSync(path.join(c.dir, `${n.name}.pem`)), key: fs.readFileSync(path.join(c.dir, `${n.name}.key`)) }, () => {
    ok(s.getPeerCertificate().serialNumber);
    s.destroy();
  });
  s.once('error', no);
});
const reload = (c, n) => { n.process.kill('SIGHUP'); return c.until(`${n.name} has read them`, async () => {
  const seen = log(c, n).split('certificates are read again').length;
  return seen > (n.reloads ?? 1) ? (n.reloads = seen) : null;
}); };

test('authority and certificates change on SIGHUP, without an election', { skip: long, timeout: 120000 }, async (t) => {
  const c = await Cluster.start({ preset: 'wan' });
  t.after(() => c.stop());
  const before = await c.admin('GET', 'cluster', undefined, await c.leader());
  const w = writer(t, c);
  const fresh = await Cluster.makeAuthority();
  t.after(() => fs.rmSync(fresh, { recursive: true }));
  let reloads = 0;
  const reloadAll = async () => { // And every link is renewed.
    reloads++;
    for (const n of c.nodes) await reload(c, n);
    await c.until(`links are renewed, ${reloads}`, async () =>
      c.nodes.every((n) => (log(c, n).split('certificates are read again').at(-1).match(/a link to a peer is renewed/g) ?? []).length >= c.nodes.length - 1));
  };
  // Both authorities are trusted; then everybody gets a certificate of the new one; then only that is.
  fs.appendFileSync(path.join(c.dir, 'ca.pem'), fs.readFileSync(path.join(fresh, 'ca.pem')));
  await reloadAll();
  const serials = await Promise.all(c.nodes.map((n) => serial(c, n)));
  c.certify(fresh);
  await reloadAll();
  for (const [i, n] of c.nodes.entries()) assert.notEqual(await serial(c, n), serials[i]);
  fs.writeFileSync(path.join(c.dir, 'ca.pem'), fs.readFileSync(path.join(fresh, 'ca.pem')));
  await reloadAll();
  await w.end(5);
  assert.equal((await c.admin('GET', 'cluster', undefined, await c.leader())).term, before.term);
  for (const n of c.nodes) assert.doesNotMatch(log(c, n), /could not be renewed|certificate is not accepted/);
  const [n1] = c.nodes; // Another node's files: a mistake that would cut it off at the next start.
  for (const end of ['pem', 'key']) fs.copyFileSync(path.join(c.dir, `n2.${end}`), path.join(c.dir, `n1.${end}`));
  n1.process.kill('SIGHUP');
  await c.until('they are refused', async () => /the old certificates stay.*expected a certificate with DNS:n1/.test(log(c, n1)));
});

test('a snapshot comes over a slow line, through cuts and a crash, without an election', { skip: long, timeout: 180000 }, async (t) => {
  const links = new Links();
  const c = await Cluster.start({ advertise: (n) => links.before(n.name, n.peer) });
  t.after(() => { links.close(); return c.stop(); });
  const leader = await c.leader();
  const before = await c.admin('GET', 'cluster', undefined, leader);
  const away = c.nodes.find((n) => n !== leader);
  await c.kill(away);
  // Keys whose patterns cannot be compressed. With their audit entries they take some eight hundred kilobytes.
  await c.admin('PUT', 'teams/big', {}, leader);
  // Each is one word with a fixed start, so that none can look like a vendor's token.
  const pattern = () => `m0${crypto.randomBytes(148).toString('base64url').replace(/[-_]/g, '0')}`;
  for (let i = 0; i < 80; i++) {
    await c.admin('POST', 'keys', { team: 'big', models: Array.from({ length: 32 }, pattern) }, leader);
  }
  await writeMany(c, leader, 0, 600);
  // Up to a fresh snapshot: the next one, which would be fetched anew, must not fall due meanwhile.
  const taken = async () => (await c.admin('GET', 'cluster', undefined, leader)).snapshot_index;
  const last = await taken();
  for (let i = 0; await taken() === last; i++) {
    assert.ok(i < 1000, 'the leader takes a snapshot');
    await c.admin('PUT', 'teams/big', { blocked: i % 2 === 0 }, leader);
  }
  const pipe = links.slow(leader.name, away.name, 100000);
  c.run(away);
  await c.until('a quarter is there', async () => pipe.bytes > 250000);
  links.cut();
  await c.until('half is there', async () => pipe.bytes > 600000);
  await c.kill(away);
  c.run(away);
  await c.until('it is installed', async () => /the snapshot is installed/.test(log(c, away)));
  await c.ready([away]);
  assert.match(log(c, away), /a snapshot is fetched further/);
  assert.ok(pipe.bytes < 1800000, `${pipe.bytes} bytes: nothing is fetched twice`);
  // A node that starts again may ask whether it could win (a pre-vote); nobody was asked for a vote.
  assert.equal((await c.admin('GET', 'cluster', undefined, leader)).term, before.term);
  const { items } = await c.admin('GET', 'teams?stale=true', undefined, away);
  assert.equal(items.length, 601);
  t.diagnostic(`${pipe.bytes} bytes, longest wait of one piece ${pipe.longest} ms`);
});
