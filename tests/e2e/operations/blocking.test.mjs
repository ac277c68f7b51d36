// A node keeps serving while its log is not read, a secret file hangs, or connections use up its file descriptors.
import assert from 'node:assert';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import path from 'node:path';
import test from 'node:test';
import { binary, Cluster } from '../lib/cluster.mjs';

let c, n, key, provider;
const held = [], seen = [];
const ANSWER = JSON.stringify({ id: 'x', object: 'chat.completion', model: 'm', usage: { prompt_tokens: 1, completion_tokens: 1 },
  choices: [{ index: 0, finish_reason: 'stop', message: { role: 'assistant', content: 'ok' } }] });

// Each call has its own connection, which ends with it.
function call(port, target, body, headers = {}) {
  return new Promise((ok, fail) => {
    http.request({ host: '127.0.0.1', port, path: target, method: body ? 'POST' : 'GET', headers, agent: false }, (r) => {
      let text = '';
      r.on('data', (d) => { text += d; }).on('end', () => ok({ status: r.statusCode, text }));
    }).on('error', fail).end(body);
  });
}
const chat = (model) => call(n.gateway, '/v1/chat/completions', JSON.stringify({ model, messages: [{ role: 'user', content: 'Hi' }] }),
  { authorization: `Bearer ${key.secret}` });
const metric = async (name) => Number((await call(n.admin, '/metrics')).text.split('\n').find((l) => l.startsWith(`quorate_${name} `)).split(' ')[1]);
const spec = (more) => ({ dialect: 'openai', base_url: `http://127.0.0.1:${provider.address().port}/v1`, ...more });

// Starts the node again with @stderr, through the command @before.
async function restart(before, stderr) {
  if (n.process) await c.kill(n);
  const [program, ...args] = [...before, binary, '--config', path.join(c.dir, 'n1.yaml')];
  n.process = spawn(program, args, { stdio: ['ignore', 'ignore', stderr] });
  n.gone = once(n.process, 'exit').then(([code]) => { n.process = null; return code; });
  await c.until('it is ready', async () => (await call(n.gateway, '/readyz')).status === 200);
}

test.before(async () => {
  provider = http.createServer((q, a) => {
    let body = '';
    q.on('data', (d) => { body += d; }).on('end', () => {
      const respond = () => a.writeHead(200, { 'content-type': 'application/json' }).end(ANSWER);
      seen.push(q.headers.authorization);
      if (body.includes('"held"')) held.push(respond);
      else respond();
    });
  });
  await once(provider.listen(0, '127.0.0.1'), 'listening');
  c = await Cluster.start({ nodes: 1, more: 'secrets: {dir: .}' });
  [n] = c.nodes;
  await c.apply({ kind: 'team', name: 'a', spec: {} }, { kind: 'provider', name: 'p', spec: spec({ api_key: { value: 'k' } }) });
  key = await c.key({ team: 'a' });
});
test.after(async () => {
  provider.close().closeAllConnections();
  await c.stop();
});

test('a secret file that hangs keeps its last value, is reported, and is followed again', { timeout: 120000 }, async () => {
  const file = path.join(c.dir, 'secret'), credential = async () => (await chat('f/m')).status === 200 && seen.at(-1);
  fs.writeFileSync(file, 'first');
  await c.apply({ kind: 'provider', name: 'f', spec: spec({ api_key: { file: 'secret' } }) });
  assert.equal(await credential(), 'Bearer first');

  execFileSync('mkfifo', [`${file}.new`]); // Opening it blocks until there is a writer.
  fs.renameSync(`${file}.new`, file);
  await c.until('the stall is logged', async () => /a thread is stalled.*"files".*"file":"[^"]*secret"/.test(c.log('n1')));
  assert.match((await c.ctl('doctor')).out, /The files thread of n1 has been stalled/);
  assert.equal(await credential(), 'Bearer first');
  await c.apply({ kind: 'team', name: 'b', spec: {} });

  fs.writeFileSync(`${file}.new`, 'second');
  fs.renameSync(`${file}.new`, file); // The reads of the pipe never return.
  await c.until('the new value is used', async () => await credential() === 'Bearer second');
  await c.until('the end is logged', async () => /a stalled thread has resumed.*"files"/.test(c.log('n1')));
  assert.doesNotMatch((await c.ctl('doctor')).out, /has been stalled/);
});

test('a start that hangs says so', { timeout: 120000 }, async () => {
  const file = path.join(c.dir, 'master.key');
  await c.kill(n);
  fs.renameSync(file, `${file}.kept`);
  execFileSync('mkfifo', [file]);
  c.run(n);
  try {
    await c.until('the file is named', async () => /a thread is stalled.*master\.key/.test(c.log('n1')));
    await c.until('the disk is named', async () => /this node has not started yet.*data_dir/.test(c.log('n1')));
  } finally {
    await c.kill(n);
    fs.renameSync(`${file}.kept`, file);
  }
});

test('log lines are dropped and reported while standard error is not read, and the exit does not hang', { timeout: 120000 }, async () => {
  const fifo = path.join(c.dir, 'stderr');
  execFileSync('mkfifo', [fifo]);
  const writer = fs.openSync(fifo, 'r+'), reader = fs.openSync(fifo, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
  await restart([], writer);
  // Each connection that fails its handshake at the peer port is logged.
  const stranger = () => once(net.connect(n.peer, '127.0.0.1').end('GET / HTTP/1.1\r\n\r\n').resume(), 'close').catch(() => null);
  const flood = (count) => Promise.all(Array.from({ length: 20 }, async () => { for (let i = 0; i < count / 20; i++) await stranger(); }));
  while (await metric('log_dropped_total') === 0) await flood(500);
  assert.equal((await chat('p/m')).status, 200);
  assert.equal(parseInt(/flags:\s+(\d+)/.exec(fs.readFileSync(`/proc/self/fdinfo/${writer}`, 'utf8'))[1], 8) & fs.constants.O_NONBLOCK, 0);

  let text = '';
  const pipe = new net.Socket({ fd: reader, writable: false }).on('data', (d) => { text += d; });
  await c.until('the loss is reported', async () => /log lines were dropped.*"lines":[1-9]/.test(text));
  for (const line of text.split('\n').slice(0, -1)) JSON.parse(line);
  pipe.destroy();

  await flood(500);
  assert.equal(await c.kill(n, 'SIGINT'), 0);
  fs.closeSync(writer);
});

test('connections cannot take the descriptors of files, the admin port or health probes', { timeout: 120000 }, async (t) => {
  const log = fs.openSync(path.join(c.dir, 'n1.log'), 'a');
  await restart(['prlimit', '--nofile=128:320'], log);
  fs.closeSync(log);
  assert.equal(await metric('descriptors_limit'), 320);

  const idle = [n.gateway, n.gateway, n.gateway, n.admin, n.peer].flatMap((port) => Array.from({ length: 80 },
    () => net.connect(port, '127.0.0.1').on('error', () => {}).resume()));
  t.after(() => idle.forEach((s) => s.destroy()));
  await c.until('idle connections make room', async () => await metric('sessions_evicted_total') > 100);
  await c.until('a request is served', async () => (await chat('p/m')).status === 200);
  await c.until('a change is stored', () => c.apply({ kind: 'team', name: 'c', spec: {} }));
  idle.forEach((s) => s.destroy());
  await c.until('they are gone', async () => await metric('sessions_open') < 4);

  // Requests in flight are never closed. Each holds two descriptors, until one of them cannot be had.
  const responses = [];
  let refusal = null;
  while (!refusal) {
    const response = chat('p/held'), count = held.length;
    responses.push(response);
    refusal = await Promise.race([response, once(provider, 'request').then(() => null)]);
    assert.ok(count < 160, 'nothing is refused');
  }
  assert.equal(refusal.status, 503);
  assert.match(refusal.text, /too many open connections.*overloaded/);
  assert.ok(await metric('sessions_refused_total') + await metric('provider_connections_refused_total') > 0);
  assert.equal((await call(n.gateway, '/readyz')).status, 200);
  await c.until('all are held', async () => held.length === responses.length - 1);
  held.forEach((respond) => respond());
  assert.deepEqual(new Set((await Promise.all(responses.slice(0, -1))).map((r) => r.status)), new Set([200]));
  await c.until('it is logged', async () => c.log('n1').includes('file descriptors are short'));
});
