// Tests a rolling restart under load, through HAProxy and nginx as configured in docs/guides/cluster.md and from clients that know
// all nodes. Every request must succeed and reach the provider exactly once.
import assert from 'node:assert';
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import test from 'node:test';
import { Cluster, freePorts } from '../lib/cluster.mjs';
import { here } from '../lib/here.mjs';
import { blocksOf } from '../lib/examples.mjs';

const PER_SECOND = 100; // For each of the three paths.
const CLIENTS = 10;
const page = path.resolve(here, '../../docs/guides/cluster.md');
const sleep = (ms) => new Promise((ok) => setTimeout(ok, ms));

// A provider that counts how often it has seen each request.
async function provider(t) {
  const seen = new Map();
  const server = http.createServer((req, res) => {
    const parts = [];
    req.on('data', (p) => parts.push(p)).on('end', () => {
      const id = JSON.parse(Buffer.concat(parts)).messages[0].content;
      seen.set(id, (seen.get(id) ?? 0) + 1);
      res.setHeader('content-type', 'application/json');
      res.end(JSON.stringify({ id, object: 'chat.completion', created: 0, model: 'm',
        choices: [{ index: 0, message: { role: 'assistant', content: id }, finish_reason: 'stop' }], usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 } }));
    });
  });
  await new Promise((ok) => server.listen(0, '127.0.0.1', ok));
  t.after(() => { server.closeAllConnections(); server.close(); });
  return { seen, url: `http://127.0.0.1:${server.address().port}/v1` };
}

// Resolves to 200, or to a description of the failure.
function post(port, key, agent, id) {
  return new Promise((ok) => {
    const body = JSON.stringify({ model: 'p/m', max_tokens: 10, messages: [{ role: 'user', content: id }] });
    const r = http.request({ host: '127.0.0.1', port, path: '/v1/chat/completions', method: 'POST', agent,
      headers: { authorization: `Bearer ${key}`, 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) } }, (a) => {
      const parts = [];
      a.on('data', (p) => parts.push(p)).on('error', (e) => ok(e.code)).on('end', () => ok(
        a.statusCode !== 200 ? `${a.statusCode} ${Buffer.concat(parts).toString().slice(0, 200)}` : Buffer.concat(parts).includes(id) ? 200 : 'another answer'));
    });
    r.on('error', (e) => ok(e.code)).end(body);
  });
}

// Returns the manual's example configuration, adapted to this cluster.
function example(lang, cluster, listen) {
  let { text } = blocksOf(page).find((b) => b.lang === lang);
  for (const [i, n] of cluster.nodes.entries()) text = text.replaceAll(`gw${i + 1}.example:8080`, `127.0.0.1:${n.gateway}`);
  return text.replace('bind :80', `bind 127.0.0.1:${listen}`).replace('listen 80;', `listen 127.0.0.1:${listen};`);
}

function proxy(t, cluster, command, args) {
  const log = fs.openSync(path.join(cluster.dir, `${command}.log`), 'a');
  const p = spawn(command, args, { stdio: ['ignore', log, log], env: { ...process.env, PATH: `${process.env.PATH}:/usr/sbin` } });
  fs.closeSync(log);
  const gone = new Promise((ok) => { p.once('exit', ok); p.once('error', ok); });
  t.after(() => { p.kill('SIGTERM'); return gone; });
}

test('during a rolling restart under load, every request succeeds exactly once', { timeout: 240000 }, async (t) => {
  const c = await Cluster.start({ limits: '' }); // Use the default limits.
  t.after(() => c.stop());
  const p = await provider(t);
  await c.apply({ kind: 'provider', name: 'p', spec: { dialect: 'openai', base_url: p.url, allow_private: true } }, { kind: 'team', name: 'a', spec: {} });
  const { secret } = await c.key({ team: 'a' });
  for (const n of c.nodes) await c.until(`${n.name} answers`, async () => await post(n.gateway, secret, undefined, `first of ${n.name}`) === 200);

  const [haproxy, nginx] = await freePorts(2);
  fs.writeFileSync(path.join(c.dir, 'haproxy.cfg'), example('haproxy', c, haproxy));
  proxy(t, c, 'haproxy', ['-db', '-f', path.join(c.dir, 'haproxy.cfg')]);
  const temp = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((x) => `${x}_temp_path ${c.dir}/nginx-${x};`).join(' ');
  fs.writeFileSync(path.join(c.dir, 'nginx.conf'), `${process.getuid() === 0 ? 'user root;' : ''} daemon off; pid ${c.dir}/nginx.pid; error_log stderr;
events {}
http { access_log off; ${temp}
${example('nginx', c, nginx)}}`);
  proxy(t, c, 'nginx', ['-p', c.dir, '-e', 'stderr', '-c', path.join(c.dir, 'nginx.conf')]);
  for (const port of [haproxy, nginx]) await c.until('the proxies answer', async () => await post(port, secret, undefined, `first of ${port}`) === 200);

  const agent = new http.Agent({ keepAlive: true });
  t.after(() => agent.destroy());
  const sent = [], failed = [];
  let stop = false, next = 0;
  const ways = {
    haproxy: (id) => post(haproxy, secret, agent, id),
    nginx: (id) => post(nginx, secret, agent, id),
    bare: async (id) => { // Tries the next node if the connection is refused, but never resends a request.
      const first = next++;
      let status;
      for (let tries = 0; tries < c.nodes.length; tries++) {
        status = await post(c.nodes[(first + tries) % c.nodes.length].gateway, secret, agent, id);
        if (status !== 'ECONNREFUSED') break;
      }
      return status;
    },
  };
  const clients = Object.entries(ways).flatMap(([way, ask]) => Array.from({ length: CLIENTS }, async (_, client) => {
    for (let i = 0, due = Date.now(); !stop; i++, due += CLIENTS * 1000 / PER_SECOND) {
      const id = `${way}-${client}-${i}.`;
      sent.push(id);
      const status = await ask(id);
      if (status !== 200) failed.push(`${id} ${status}`);
      due = Math.max(due, Date.now() - 1000); // On a busy machine, lower the rate instead of building a backlog.
      await sleep(Math.max(0, due + CLIENTS * 1000 / PER_SECOND - Date.now()));
    }
  }));
  const began = Date.now();
  for (const n of c.nodes) {
    assert.deepEqual(await c.kill(n, 'SIGTERM'), { code: 0, signal: null }, c.logs());
    c.run(n);
    await c.ready();
  }
  stop = true;
  await Promise.all(clients);
  console.log(sent.length, 'requests,', Math.round(sent.length * 1000 / (Date.now() - began)), 'a second');
  assert.deepEqual(failed, []);
  assert.deepEqual(sent.filter((id) => p.seen.get(id) !== 1), []);
});
