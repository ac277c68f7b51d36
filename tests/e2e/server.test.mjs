// script/server: one command makes a cluster, and its directory holds the files that users and scripts rely on.
import assert from 'node:assert';
import { execFile, spawn } from 'node:child_process';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { promisify } from 'node:util';
import { long } from './lib/tier.mjs';

const root = process.env.QUORATE_ROOT ?? path.resolve(import.meta.dirname, '../..');
const quorated = process.env.QUORATED;
const quoratectl = process.env.QUORATECTL;
const script = path.join(root, 'script/server');
const exec = promisify(execFile);
const environment = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/_(API_KEY|BASE_URL)$/.test(name)));

// The first of nine ports, P to P+22, that nobody listens on.
async function freeBase() {
  for (;;) {
    const base = 30000 + Math.floor(Math.random() * 2000);
    const servers = [];
    const all = [0, 1, 2, 10, 11, 12, 20, 21, 22].map((k) => new Promise((ok, no) => {
      servers.push(net.createServer().once('error', no).listen(base + k, '127.0.0.1', ok));
    }));
    const free = await Promise.all(all).then(() => true, () => false);
    await Promise.all(servers.map((s) => new Promise((ok) => s.close(ok))));
    if (free) return base;
  }
}

async function folder(t) {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), "quorate server's $-"));
  t.after(async () => {
    await exec(script, ['--dir', dir, '--stop'], { env: environment }).catch(() => null);
    fs.rmSync(dir, { recursive: true, force: true });
  });
  return dir;
}

const server = (dir, args, env = {}) => exec(script, ['--dir', dir, ...args], { env: { ...environment, ...env } });
const refused = (p) => p.then(() => assert.fail('it was not refused'), (e) => { assert.equal(e.code, 1); return e.stderr; });
const pid = (dir, n) => Number(fs.readFileSync(path.join(dir, n, 'quorated.pid'), 'utf8'));
const pids = (dir) => ['n1', 'n2', 'n3'].map((n) => pid(dir, n));
const runs = (p) => fs.existsSync(`/proc/${p}`) && !/^State:\tZ/m.test(fs.readFileSync(`/proc/${p}/status`, 'utf8'));
async function nothingRuns(dir) {
  const { stdout } = await exec('bash', ['-c', 'grep -lsaF -- "$1/n" /proc/[0-9]*/cmdline || true', 'bash', dir]);
  assert.doesNotMatch(stdout.split('\n').filter((f) => f && runs(f.split('/')[2])).join(), /\d/, 'processes are left');
}

async function settings(dir) {
  const { stdout } = await exec('bash', ['-c', '. "$1/env" && env -0', 'bash', dir], { env: { PATH: process.env.PATH } });
  return Object.fromEntries(stdout.split('\0').filter((l) => l.startsWith('QUORATE_')).map((l) => [l.slice(0, l.indexOf('=')), l.slice(l.indexOf('=') + 1)]));
}
async function ctl(dir, ...args) {
  return JSON.parse((await exec(quoratectl, ['-o', 'json', ...args], { env: { ...process.env, ...await settings(dir) } })).stdout);
}
async function until(what, fn) {
  const end = Date.now() + 60000;
  for (;;) {
    const v = await Promise.resolve().then(fn).catch(() => null);
    if (v) return v;
    assert.ok(Date.now() < end, what);
    await new Promise((ok) => setTimeout(ok, 50));
  }
}
const chat = (url, key, body = {}, headers = {}) => fetch(`${url}/v1/chat/completions`, {
  method: 'POST', headers: { authorization: `Bearer ${key}`, ...headers },
  body: JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: 'Hello' }], ...body }) });

test('the folder, the settings, the line that answers; a second start goes on', { timeout: 180000 }, async (t) => {
  const dir = await folder(t), base = await freeBase(), secret = 'sk-"secret\\ of \'openai';
  const first = await server(dir, ['--base-port', `${base}`, '--regions', 'us,eu', '--detach'], { QUORATED: quorated, OPENAI_API_KEY: secret, GEMINI_API_KEY: 'g' });
  const s = await settings(dir), gateways = s.QUORATE_GATEWAYS.split(' ');

  assert.deepEqual(gateways, [0, 10, 20].map((k) => `http://127.0.0.1:${base + k}`));
  assert.equal(s.QUORATE_ENDPOINT, `http://127.0.0.1:${base + 1}`);
  assert.equal(s.QUORATE_TOKEN_FILE, path.join(dir, 'admin.token'));
  assert.equal(s.QUORATE_CACERT, '');
  for (const shown of [...gateways, s.QUORATE_ENDPOINT, s.QUORATE_KEY]) assert.ok(first.stdout.includes(shown), shown);
  const line = first.stdout.slice(first.stdout.indexOf('\ncurl '));
  assert.match((await exec('bash', ['-c', line])).stdout, /"chat.completion"/);
  for (const g of gateways) assert.equal((await chat(g, s.QUORATE_KEY)).status, 200);
  assert.equal((await ctl(dir, 'cluster', 'status')).members.filter((m) => m.role === 'voter').length, 3);
  assert.deepEqual((await ctl(dir, 'cluster', 'status')).members.map((m) => `${m.name} ${m.region}`).sort(), ['n1 us', 'n2 eu', 'n3 us']);
  const token = fs.readFileSync(s.QUORATE_TOKEN_FILE, 'utf8').trim();
  const [, page, linked] = /^dashboard +(\S+)\?token=(\S+)$/m.exec(first.stdout);
  const { items } = await (await fetch(`${s.QUORATE_ENDPOINT}/admin/v1/tokens`, { headers: { authorization: `Bearer ${linked}` } })).json();
  assert.deepEqual([page, items.map((x) => [x.role, x.expires !== null]), first.stdout.includes(token)], [`${s.QUORATE_ENDPOINT}/ui/#/invitation`, [['admin', true]], false]);
  assert.ok(!fs.readFileSync(path.join(dir, 'n1/quorated.log'), 'utf8').includes(token), 'a node with --config prints no credential');
  const spend = `curl -f "$OPENAI_BASE_URL/responses" -H "Authorization: Bearer $OPENAI_API_KEY" -d '{"model":"sim/echo","input":"Hello"}'`;
  const run = await exec(quoratectl, ['run', '--budget', '2usd', '--', 'sh', '-c', spend], { env: { ...process.env, ...s } });
  assert.match(run.stderr, /sh spent (at least )?[\d.]+ of 2 USD/);

  const providers = JSON.stringify(await ctl(dir, 'get', 'provider'));
  assert.match(providers, /api\.openai\.com/);
  assert.match(providers, /generativelanguage/);
  assert.doesNotMatch(providers, /anthropic/);
  const { stdout: found } = await exec('bash', ['-c', 'grep -rlaF -e "$2" "$1" || true', 'bash', dir, 'secret\\ of']);
  assert.equal(found, '', 'a credential lies about in the clear');
  for (const f of ['env', 'admin.token', 'master.key', 'ca.key', 'n1/peer.key']) {
    assert.equal(fs.statSync(path.join(dir, f)).mode & 0o077, 0, f);
  }

  const before = pids(dir);
  await exec(quoratectl, ['team', 'create', 'kept', '--budget', '5usd/day'], { env: { ...process.env, ...s } });
  const second = await server(dir, ['--detach'], { QUORATED: quorated, OPENAI_API_KEY: 'another', ANTHROPIC_API_KEY: 'a' });
  assert.match(second.stdout, /provider openai already exists and was left unchanged/);
  assert.deepEqual(pids(dir), before, 'what runs is left alone');
  assert.deepEqual(await settings(dir), s);
  assert.match(JSON.stringify(await ctl(dir, 'get', 'provider')), /api\.anthropic\.com/);

  assert.match((await server(dir, ['--stop'])).stdout, /^stopped$/m);
  assert.ok(before.every((p) => !runs(p)));
  assert.match(await refused(server(dir, ['--base-port', `${base + 1}`, '--detach'], { QUORATED: quorated })), new RegExp(`--base-port ${base};`));
  assert.match(await refused(server(dir, ['--nodes', '2', '--detach'], { QUORATED: quorated })), /has 3 nodes/);
  assert.match(await refused(server(dir, ['--regions', 'us', '--detach'], { QUORATED: quorated })), /n2 of .* is not in the region us/);
  await server(dir, ['--detach'], { QUORATED: quorated });
  assert.deepEqual(await settings(dir), s);
  await ctl(dir, 'get', 'team', 'kept');
  for (const g of gateways) assert.equal((await chat(g, s.QUORATE_KEY)).status, 200);
});

test('a deleted or damaged env gets a new key, and the old keys and the team stay', { skip: long, timeout: 180000 }, async (t) => {
  const dir = await folder(t), file = path.join(dir, 'env'), keys = [];
  const start = async (...args) => {
    const { stderr } = await server(dir, [...args, '--detach'], { QUORATED: quorated, QUORATE_KEY: 'qk-of-another-cluster' });
    keys.push((await settings(dir)).QUORATE_KEY);
    return stderr;
  };
  assert.doesNotMatch(await start('--nodes', '1', '--base-port', `${await freeBase()}`), /missing or damaged/);
  await ctl(dir, 'set', 'team', 'default', 'record_content=true');
  await server(dir, ['--stop']);
  fs.rmSync(file);
  assert.match(await start(), /env was missing or damaged, and now gets the new key starter-2\..* revoke starter$/m);
  const node = pid(dir, 'n1');
  fs.truncateSync(file, fs.statSync(file).size - 10);
  assert.match(await start(), /the new key starter-3/);
  fs.truncateSync(file, 0);
  assert.match(await start(), /the new key starter-4/);
  assert.deepEqual([pid(dir, 'n1'), fs.statSync(file).mode & 0o777, new Set(keys).size], [node, 0o600, 4]);
  for (const key of keys) assert.equal((await chat((await settings(dir)).QUORATE_GATEWAYS, key)).status, 200);
  assert.equal((await ctl(dir, 'get', 'team', 'default')).spec.record_content, true);
});

test('--stop returns where nobody reaps the nodes, as in a container', { skip: long, timeout: 180000 }, async (t) => {
  const dir = await folder(t);
  const adoptsOrphans = `import ctypes, subprocess, sys
PR_SET_CHILD_SUBREAPER = 36
assert ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0
subprocess.run([*sys.argv[1:4], "--nodes", "1", "--detach", "--base-port", sys.argv[4]], check=True)
subprocess.run([*sys.argv[1:4], "--stop"], check=True, timeout=90)`;
  const { stdout } = await exec('python3', ['-c', adoptsOrphans, script, '--dir', dir, `${await freeBase()}`],
    { env: { ...environment, QUORATED: quorated } });
  assert.match(stdout, /^stopped$/m);
});

test('a node that is started again by hand belongs to it', { skip: long, timeout: 180000 }, async (t) => {
  const dir = await folder(t), base = await freeBase();
  await server(dir, ['--base-port', `${base}`, '--detach'], { QUORATED: quorated });
  const s = await settings(dir), [, killed] = pids(dir), url = s.QUORATE_GATEWAYS.split(' ')[1];

  process.kill(killed, 'SIGKILL');
  await until('it is gone', () => !runs(killed));
  const log = fs.openSync(path.join(dir, 'by-hand.log'), 'a');
  const hand = spawn(quorated, ['--config', 'n2/quorated.yaml'], { cwd: dir, detached: true, stdio: ['ignore', log, log] });
  const ended = new Promise((ok) => hand.once('exit', ok));
  await until('it answers again', async () => (await chat(url, s.QUORATE_KEY)).status === 200);

  await server(dir, ['--detach'], { QUORATED: quorated });
  assert.equal(pid(dir, 'n2'), hand.pid, 'no second process for one node');
  await server(dir, ['--stop']);
  await ended;
});

test('Ctrl-C lets streams finish, then all have ended', { timeout: 180000 }, async (t) => {
  const dir = await folder(t), base = await freeBase();
  const p = spawn(script, ['--dir', dir, '--base-port', `${base}`], { env: { ...environment, QUORATED: quorated }, detached: true, stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = new Promise((ok) => p.once('exit', (code, signal) => ok({ code, signal })));
  let out = '';
  p.stdout.on('data', (d) => { out += d; });
  await until('it is ready', () => out.includes('Ctrl-C to drain'));
  const s = await settings(dir), nodes = pids(dir), [url] = s.QUORATE_GATEWAYS.split(' ');

  const stream = await chat(url, s.QUORATE_KEY, { stream: true, messages: [{ role: 'user', content: 'one two three four five six seven eight' }] },
    { 'x-quorate-metadata': JSON.stringify({ sim_chunk_ms: '150' }) });
  assert.equal(stream.status, 200);
  process.kill(-p.pid, 'SIGINT'); // What a terminal does: to every process of the group.
  await until('it says so', () => out.includes('stopping'));
  assert.match(await stream.text(), /eight[^]*data: \[DONE\]/);
  assert.deepEqual(await ended, { code: 0, signal: null });
  assert.ok(nodes.every((n) => !runs(n)));
  assert.doesNotMatch(out, /exited/);
});

test('Ctrl-C at the first moment stops all too', { timeout: 180000 }, async (t) => {
  const dir = await folder(t), base = await freeBase();
  const p = spawn(script, ['--dir', dir, '--base-port', `${base}`], { env: { ...environment, QUORATED: quorated }, detached: true, stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = new Promise((ok) => p.once('exit', (code, signal) => ok({ code, signal })));
  let out = '', pressed = false;
  p.stdout.on('data', (d) => {
    out += d;
    if (out.includes('Ctrl-C to drain') && !pressed) {
      pressed = process.kill(-p.pid, 'SIGINT');
    }
  });
  assert.deepEqual(await ended, { code: 0, signal: null });
  assert.match(out, /stopping/);
  await nothingRuns(dir);
});

test('a port that is taken is told, and no part of a cluster is left', { timeout: 180000 }, async (t) => {
  const dir = await folder(t), base = await freeBase();
  const taken = net.createServer().listen(base + 10, '127.0.0.1');
  t.after(() => taken.close());
  const said = await refused(server(dir, ['--base-port', `${base}`, '--detach'], { QUORATED: quorated }));
  assert.match(said, /n2 exited/);
  assert.match(said, new RegExp(`${base + 10}`));
  await nothingRuns(dir);
  // Nothing has been stored yet: another port is as good.
  const other = await freeBase();
  await server(dir, ['--base-port', `${other}`, '--detach'], { QUORATED: quorated });
  const { QUORATE_GATEWAYS: [gateway], QUORATE_KEY: key } = await settings(dir).then((e) => ({ ...e, QUORATE_GATEWAYS: e.QUORATE_GATEWAYS.split(' ') }));
  assert.equal(gateway, `http://127.0.0.1:${other}`);
  assert.equal((await chat(gateway, key)).status, 200);
  assert.match(await refused(server(dir, ['--base-port', `${base}`, '--detach'], { QUORATED: quorated })), new RegExp(`--base-port ${other};`));
});

test('a node that was replaced is left out from then on, the first one too', { skip: long, timeout: 180000 }, async (t) => {
  const dir = await folder(t), base = await freeBase();
  const start = (...more) => server(dir, [...more, '--detach'], { QUORATED: quorated });
  const members = async () => (await ctl(dir, 'cluster', 'status')).members.map((m) => m.name).join();
  await start('--base-port', `${base}`, '--nodes', '2');
  const key = (await settings(dir)).QUORATE_KEY;
  await exec(quoratectl, ['cluster', 'remove', 'n1'], { env: { ...process.env, ...await settings(dir), QUORATE_ENDPOINT: `http://127.0.0.1:${base + 11}` } });
  await until('n1 has heard of it', () => fs.readFileSync(path.join(dir, 'n1/quorated.log'), 'utf8').includes('this node leaves the cluster'));
  for (const stopped of [false, true]) {
    if (stopped) await server(dir, ['--stop']);
    const { stdout } = await start();
    assert.equal(/n1 was removed from the cluster and is skipped/.test(stdout), !stopped);
    const s = await settings(dir);
    assert.deepEqual([s.QUORATE_GATEWAYS, s.QUORATE_ENDPOINT, s.QUORATE_KEY], [`http://127.0.0.1:${base + 10}`, `http://127.0.0.1:${base + 11}`, key]);
    assert.equal(await members(), 'n2');
    assert.equal((await chat(s.QUORATE_GATEWAYS, key)).status, 200);
  }
});

test('a command line that is wrong is refused', async (t) => {
  const dir = await folder(t);
  for (const args of [['--nodes', '0'], ['--nodes', '10'], ['--nodes'], ['--base-port', 'x'], ['--base-port', '70000'], ['--what'], ['--stop'],
    ['--regions', 'a,,b'], ['--regions', 'a,b,c,d']]) {
    assert.match(await refused(server(dir, args, { QUORATED: quorated })), /^script\/server: /);
  }
});

test('without quoratectl, the cluster starts, and the script says that keys were left out', { timeout: 120000 }, async (t) => {
  const dir = await folder(t), variables = { QUORATED: quorated, QUORATECTL: '/bin/false', OPENAI_API_KEY: 'o' };
  const { stderr } = await server(dir, ['--nodes', '1', '--base-port', `${await freeBase()}`, '--detach'], variables);
  assert.match(stderr, /not all keys in the environment became providers/);
});
