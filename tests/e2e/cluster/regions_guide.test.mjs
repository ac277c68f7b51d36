// Follows docs/guides/regions.md, with the page's own commands, node configuration and HAProxy
// configuration. Only addresses and paths are replaced, so that everything runs on loopback.
import assert from 'node:assert';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { watchLogs } from '../lib/logs.mjs';
import { freePorts } from '../lib/cluster.mjs';
import { blocksOf } from '../lib/examples.mjs';
import { here } from '../lib/here.mjs';

const root = path.resolve(here, '../..');
const quorated = process.env.QUORATED ?? path.join(root, 'build/dev/bin/quorated');
const quoratectl = process.env.QUORATECTL ?? path.join(root, 'build/dev/bin/quoratectl');
const env = { ...process.env, PATH: `${path.dirname(quoratectl)}:${process.env.PATH}:/usr/sbin` };
const NAMES = ['eu1', 'us1', 'ap1'];

const block = (lang, part) => blocksOf(path.join(root, 'docs/guides/regions.md')).find((b) => b.lang === lang && b.text.includes(part)).text;

async function until(what, check) {
  for (const end = Date.now() + 60000; !await check(); await sleep(200)) assert.ok(Date.now() < end, `timed out: ${what}`);
}

test('the three-region guide gives a cluster that fails over between regions', { timeout: 200000 }, async (t) => {
  const top = fs.mkdtempSync(path.join(os.tmpdir(), 'regions-guide-'));
  const dir = path.join(top, 'secrets');
  const running = new Map();
  watchLogs({ logs: () => [...running].map(([name, { log }]) => `--- ${name}\n${log.slice(-4000)}`).join('\n') });
  const start = (name, command, ...args) => {
    const child = spawn(command, args, { cwd: dir, env, stdio: ['ignore', 'ignore', 'pipe'] });
    const entry = { child, log: '', gone: new Promise((ok) => child.once('close', ok)) };
    child.stderr.on('data', (text) => { entry.log += text; });
    running.set(name, entry);
    return entry;
  };
  const kill = (...names) => Promise.all(names.map((name) => {
    running.get(name).child.kill('SIGKILL');
    return running.get(name).gone;
  }));
  t.after(async () => {
    await kill(...running.keys());
    fs.rmSync(top, { recursive: true });
  });
  const shell = (script, cwd = dir) => execFileSync('bash', ['-ec', script], { cwd, env, encoding: 'utf8', stdio: 'pipe' });
  const [front, ...ports] = await freePorts(1 + 3 * NAMES.length);
  const address = (name, port) => `127.0.0.1:${ports[3 * NAMES.indexOf(name) + (port - 8080)]}`;
  const onLoopback = (text) => text.replace(/(\w+)\.example:(808\d)/g, (_, name, port) => address(name, port));
  const curl = (url, ...args) => spawnSync('curl', ['-s', '-m', '5', '--cacert', 'ca.pem', url, ...args], { cwd: dir, encoding: 'utf8' }).stdout;
  const startNode = (name) => start(name, quorated, '--config', `${name}.yaml`);

  shell(block('sh', 'certify').replace('/usr/share/quorate', path.join(root, 'packaging')), top);
  shell('openssl verify -x509_strict -CAfile ca.pem eu1.pem', dir); // Python 3.13 and later verify in this way.
  for (const name of NAMES) {
    const config = block('yaml', 'name: eu1').replace(/^(?! *join:).*/gm, (line) => line.replaceAll('eu1', name)).replace('region: eu', `region: ${name.slice(0, 2)}`)
      .replace('/var/lib/quorate', path.join(top, name)).replace(/0\.0\.0\.0:(\d+)/g, (_, port) => address(name, port));
    fs.writeFileSync(path.join(dir, `${name}.yaml`), `${onLoopback(config)}workers: 1\n`);
    startNode(name);
  }
  for (const name of NAMES) await until(`${name} is ready`, () => curl(`https://${address(name, 8080)}/readyz`).includes('"ready"'));

  const commands = onLoopback(block('sh', 'QUORATE_ENDPOINT'));
  const exports = commands.split('\n').filter((line) => line.startsWith('export ')).join('\n');
  await until('each region has one voter', () => {
    const { members } = JSON.parse(shell(`${exports}\nquoratectl cluster status -o json`));
    return members.length === NAMES.length && members.filter((m) => m.role === 'voter').map((m) => m.region).sort().join() === 'ap,eu,us';
  });
  for (const command of ['quoratectl cluster status', 'quoratectl team create', 'quoratectl key create']) assert.ok(commands.includes(command));
  const [key] = shell(commands).match(/qk-[\w-]{40,}/);
  assert.doesNotMatch(shell(`exec 2>&1\n${exports}\n${block('sh', 'residency')}`), /warning/);

  shell('cat eu1-https.pem eu1-https.key > public.pem');
  fs.writeFileSync(path.join(dir, 'haproxy.cfg'), onLoopback(block('haproxy', 'frontend'))
    .replace('bind :443', `bind 127.0.0.1:${front}`).replace(/\/etc\/(quorate|haproxy)/g, dir));
  const haproxy = start('haproxy', 'haproxy', '-db', '-f', 'haproxy.cfg');
  const servedBy = async () => {
    const body = JSON.stringify({ model: 'sim/echo', max_tokens: 10, messages: [{ role: 'user', content: 'Hello' }] });
    const response = curl(`https://127.0.0.1:${front}/v1/chat/completions`, '-i', '-H', `authorization: Bearer ${key}`, '-d', body);
    if (!/^HTTP\S+ 200/.test(response)) return '';
    const id = /^x-request-id: (\S+)/im.exec(response)[1];
    // The node's name comes with the stored record. The lookup can fail while the nodes elect a leader; the caller then sends another request.
    let explained = '';
    await until('the request is stored', () => (explained = shell(`${exports}\nquoratectl explain ${id} -o json || true`)) === '' || explained.includes('"node"'));
    return /"node": *"(\w+)"/.exec(explained)?.[1] ?? '';
  };
  await until('a local node serves', async () => await servedBy() === 'eu1');

  await kill('eu1');
  await until('another region serves', async () => /^(us|ap)/.test(await servedBy()));

  startNode('eu1');
  await until('the region serves again', async () => await servedBy() === 'eu1');

  haproxy.log = '';
  await kill('us1', 'ap1');
  await until('no node has a leader', () => /'quorate' has no server available/.test(haproxy.log));
  await until('the local node is used without quorum', () => curl(`https://127.0.0.1:${front}/readyz?quorum=1`).includes('no leader'));
});
