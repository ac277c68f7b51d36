// Tests that the daemon confines itself and still does its work, and that a PDF helper's death costs one request.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { provider, world } from '../lib/provider.mjs';

const proc = (pid, file) => fs.readFileSync(`/proc/${pid}/${file}`, 'utf8');
const childrenOf = (pid) => proc(pid, `task/${pid}/children`).split(' ').filter(Boolean).map(Number);
const filtersOf = (pid) => Number(/^Seccomp_filters:\s+(\d+)/m.exec(proc(pid, 'status'))[1]);
const hasEnded = (pid) => { try { return /^State:\s+[ZX]/m.test(proc(pid, 'status')); } catch { return true; } };
const reported = (cluster, name = 'n1') => cluster.log(name).split('\n').filter((l) => l.includes('"confinement"')).map((l) => JSON.parse(l));
const doctor = async (cluster) => (await cluster.ctl('doctor')).out.split('\n').filter((l) => /\bconfinement\b/.test(l)).join('\n');

const MESSAGE = { id: 'm', type: 'message', role: 'assistant', model: 'm', content: [{ type: 'text', text: 'Hi' }], stop_reason: 'end_turn',
  usage: { input_tokens: 10, output_tokens: 1 } };
const PDF = { type: 'document', source: { type: 'base64', media_type: 'application/pdf', data: Buffer.from(
  '%PDF-1.4\n1 0 obj<</Type/Catalog/Pages 2 0 R>>endobj\n2 0 obj<</Type/Pages/Kids[3 0 R]/Count 1>>endobj\n'
  + '3 0 obj<</Type/Page/Parent 2 0 R>>endobj\ntrailer<</Root 1 0 R>>\n%%EOF\n').toString('base64') } };

async function ask({ url, secret }, content) {
  const r = await fetch(`${url}/v1/messages`, { method: 'POST', headers: { authorization: `Bearer ${secret}`, 'anthropic-version': '2023-06-01' },
    body: JSON.stringify({ model: 'p/claude-opus-5-5', max_tokens: 100, messages: [{ role: 'user', content }] }) });
  return { status: r.status, text: await r.text() };
}

test('by default', { timeout: 120000 }, async (t) => {
  const mock = await provider(t, { count_tokens: () => ({ status: 404, body: {} }), messages: () => MESSAGE });
  const w = await world(t, { p: { dialect: 'anthropic', base_url: mock.url, prices: 'anthropic' } }, { env: { TEST_API_KEY: 'sk-in-the-environment' } });
  const { cluster } = w, [node] = cluster.nodes, daemon = node.process.pid, [supervisor] = childrenOf(daemon);
  // The model's whole context costs more than this, so a PDF passes only if it has been measured.
  await cluster.apply({ kind: 'budget', name: 'a', spec: { match: { team: 'a' }, unit: 'usd', limit: 2, window: { every: 'once' } } });
  const idleHelper = (not) => cluster.until('one helper waits', async () => {
    const all = childrenOf(supervisor);
    return all.length === 1 && all[0] !== not && filtersOf(all[0]) > filtersOf(supervisor) && all[0];
  });

  await t.test('every thread has the filter, and the log and doctor say so', async () => {
    for (const thread of fs.readdirSync(`/proc/${daemon}/task`)) {
      const status = await fs.promises.readFile(`/proc/${daemon}/task/${thread}/status`, 'utf8').catch(() => null); // It may have ended.
      if (status) assert.match(status, new RegExp(`NoNewPrivs:\\s+1\\nSeccomp:\\s+2\\nSeccomp_filters:\\s+${filtersOf('self') + 1}\\n`));
    }
    const [{ no_new_privs: noNewPrivs, seccomp, landlock }] = await cluster.until('it has reported', async () => reported(cluster).length > 0 && reported(cluster));
    assert.deepEqual([noNewPrivs, seccomp, landlock], [true, true, false]);
    assert.match(await doctor(cluster), /\bok\b.*n1 runs with seccomp and without Landlock/);
  });

  await t.test('the supervisor and the helper have no environment, arguments or files', { skip: process.getuid() !== 0 && 'it needs root' }, async () => {
    for (const [pid, name] of [[supervisor, 'quorate-super'], [await idleHelper(), 'quorate-helper']]) {
      assert.equal(proc(pid, 'environ').replaceAll('\0', ''), '');
      assert.equal(proc(pid, 'cmdline').replaceAll('\0', ''), name);
      for (const fd of fs.readdirSync(`/proc/${pid}/fd`)) assert.match(fs.readlinkSync(`/proc/${pid}/fd/${fd}`), /^(pipe|socket):/);
    }
  });

  await t.test('every thread of an idle helper sleeps', async () => {
    const pid = await idleHelper();
    await cluster.until('they sleep', async () => fs.readdirSync(`/proc/${pid}/task`).every((thread) => /^State:\s+S/m.test(proc(pid, `task/${thread}/status`))));
  });

  await t.test('killing a helper costs its request, and no other', async () => {
    const helper = await idleHelper();
    process.kill(helper, 'SIGSTOP');
    const doomed = ask(w, [PDF]);
    await cluster.until('the helper has the request', async () => childrenOf(supervisor).length === 2);
    assert.equal((await ask(w, 'The only worker is free.')).status, 200);
    process.kill(helper, 'SIGKILL');
    const { status, text } = await doomed;
    assert.equal(status, 500);
    assert.match(text, /measures this request's PDF files for its budget crashed/);
    assert.equal((await ask(w, [PDF, PDF])).status, 200);
    assert.match(await (await fetch(`http://127.0.0.1:${node.admin}/metrics`)).text(), /^quorate_helper_failures_total 1$/m);
  });

  await t.test('an idle helper is replaced, and a signal to the whole group leaves the helpers alone', async () => {
    const helper = await idleHelper();
    process.kill(helper, 'SIGKILL');
    for (const pid of [supervisor, await idleHelper(helper)]) process.kill(pid, 'SIGTERM');
    assert.equal((await ask(w, [PDF])).status, 200);
  });

  await t.test('without the supervisor the node serves on, and doctor fails', async () => {
    const helper = await idleHelper();
    process.kill(supervisor, 'SIGKILL');
    await cluster.until('both have ended', async () => childrenOf(daemon).length === 0 && hasEnded(helper));
    assert.match((await ask(w, [PDF])).text, /whole context/);
    assert.equal((await ask(w, 'Hello')).status, 200);
    assert.match(await doctor(cluster), /failed.*supervisor has died/);
  });

  await t.test('no process outlives the daemon', async () => {
    for (const signal of ['SIGTERM', 'SIGKILL']) {
      await cluster.kill(node);
      cluster.run(node);
      await cluster.ready();
      const [parent] = childrenOf(node.process.pid), helper = await cluster.until('a helper', async () => childrenOf(parent)[0]);
      assert.equal((await cluster.kill(node, signal)).code, signal === 'SIGTERM' ? 0 : null);
      await cluster.until('both have ended', async () => hasEnded(parent) && hasEnded(helper));
      cluster.run(node);
    }
  });
});

for (const [fault, logged] of [['no_helper', /cannot start a helper process/], ['no_supervisor', /running without helper processes.*fork/]]) {
  test(`at the limit of processes, a PDF reserves the whole context (${fault})`, { timeout: 120000 }, async (t) => {
    const mock = await provider(t, { count_tokens: () => ({ status: 404, body: {} }), messages: () => MESSAGE });
    const w = await world(t, { p: { dialect: 'anthropic', base_url: mock.url, prices: 'anthropic' } }, { env: { QUORATE_PLANT: fault } });
    const budget = (limit) => w.cluster.apply({ kind: 'budget', name: 'a', spec: { match: { team: 'a' }, unit: 'usd', limit, window: { every: 'once' } } });
    await budget(2);
    assert.match((await ask(w, [PDF])).text, /whole context/);
    await w.cluster.until('the cause is logged', async () => logged.test(w.cluster.log('n1')));
    await budget(1000);
    await w.cluster.until('the request is served', async () => (await ask(w, [PDF])).status === 200);
  });
}

test('a missing mechanism is fatal only if it is required, and one setting turns all off', { timeout: 120000 }, async (t) => {
  const cluster = await Cluster.start({ nodes: 1, more: 'confinement: {}', env: { QUORATE_PLANT: 'no_seccomp' } }), [node] = cluster.nodes;
  t.after(() => cluster.stop());
  const start = (settings) => {
    cluster.edit(node, (text) => text.replace(/^confinement: .*/m, `confinement: {${settings}}`));
    cluster.run(node);
  };
  await cluster.until('it warns', async () => /"warn".*lacks or refuses.*seccomp: /.test(cluster.log('n1')));
  assert.match(await doctor(cluster), /warning.*n1 runs without seccomp/);
  await cluster.kill(node);
  for (const [settings, why] of [['required: true', /confinement.required is set, but this system lacks or refuses seccomp/],
    ['write_paths: [.]', /write_paths: has no effect without confinement.landlock/], ['landlock: true, read_paths: [gone]', /read_paths: cannot read .*gone/]]) {
    start(settings);
    assert.equal((await node.gone).code, 1);
    assert.match(cluster.log('n1'), why);
  }
  node.env = {};
  start('enabled: false, required: true, landlock: true');
  await cluster.ready();
  assert.equal(filtersOf(node.process.pid), filtersOf('self'));
  assert.match(await doctor(cluster), /warning.*n1 is not confined/);
});

test('under Landlock, secrets rotate, and backups go only where they may', { timeout: 120000 }, async (t) => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-landlock-')), at = (...names) => path.join(dir, ...names);
  t.after(() => fs.rmSync(dir, { recursive: true, force: true }));
  for (const name of ['secrets', 'listed', 'unlisted']) fs.mkdirSync(at(name));
  const publish = (key) => { // As the kubelet does.
    fs.mkdirSync(at('secrets', `..${key}`));
    fs.writeFileSync(at('secrets', `..${key}`, 'key'), key);
    fs.symlinkSync(`..${key}`, at('secrets', '..next'));
    fs.renameSync(at('secrets', '..next'), at('secrets', '..data'));
  };
  publish('first');
  fs.symlinkSync('..data/key', at('secrets', 'key'));
  const mock = await provider(t, { messages: () => MESSAGE });
  const w = await world(t, { p: { dialect: 'anthropic', base_url: mock.url.replace('127.0.0.1', 'localhost'), api_key: { file: 'key' } } },
    { more: `secrets: {dir: ${at('secrets')}}\nconfinement: {landlock: true, write_paths: [${at('listed')}]}\nlog: {level: info}` });
  const { cluster } = w, [node] = cluster.nodes;
  if (!(await cluster.until('it has reported', async () => reported(cluster)[0])).landlock) return t.skip('this kernel has no Landlock');
  const uses = (key) => cluster.until(`the key is ${key}`, async () => (await ask(w, 'Hello')).status === 200 && mock.asked.at(-1).headers['x-api-key'] === key);

  await cluster.apply({ kind: 'limit', name: 'a', spec: { match: { team: 'a' }, requests_per_day: 100000 } }); // Its usage is kept in /dev/shm.
  await uses('first');
  publish('second');
  await uses('second');

  const file = path.join(cluster.dir, 'n1.yaml');
  fs.writeFileSync(`${file}.new`, fs.readFileSync(file, 'utf8').replace('level: info', 'level: debug'));
  fs.renameSync(`${file}.new`, file);
  node.process.kill('SIGHUP');
  await cluster.until('the file is read again', async () => cluster.log('n1').includes('the log level changes'));

  await cluster.apply(...['listed', 'unlisted'].map((name) => ({ kind: 'backup', name, spec: { every: '1d', directory: at(name) } })));
  await cluster.until('one backup is written', async () => fs.readdirSync(at('listed')).some((name) => !name.endsWith('.part')));
  await cluster.until('the other names the remedy', async () => /confinement\.write_paths/.test((await cluster.ctl('snapshot', 'status')).out));
  assert.deepEqual(fs.readdirSync(at('unlisted')), []);
  assert.match(await doctor(cluster), /n1 runs with seccomp and with Landlock/);
  assert.equal((await cluster.kill(node, 'SIGTERM')).code, 0);
  return assert.equal(cluster.log('n1').split('\n').filter((l) => /Permission denied|not writable|a crash would lose/.test(l) && !l.includes('unlisted')).join('\n'), '');
});
