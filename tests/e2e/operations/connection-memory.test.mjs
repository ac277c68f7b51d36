// Tests that the memory which waits for a client is bounded, and that the bounds do not harm clients that are only heavy or slow.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import http2 from 'node:http2';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import test from 'node:test';
import { binary, Cluster } from '../lib/cluster.mjs';
import { bearer, floods, head, madeUpToken, memoryOf, MIB, times } from '../lib/floods.mjs';
import { freePorts } from '../lib/ports.mjs';
import { teamsWithKeys } from '../lib/records.mjs';

const isSanitized = /[at]san/.test(binary); // A sanitizer multiplies the memory.
const GROWTH_MIB = 36; // A listener's limit for strangers is 16 MiB, and the allocator adds to that.
const chat = (content, model = 'sim/echo') => JSON.stringify({ model, messages: [{ role: 'user', content }] });
process.env.NODE_TLS_REJECT_UNAUTHORIZED = '0';

async function start(t, options) {
  const c = await Cluster.start({ nodes: 1, ...options }), [n] = c.nodes;
  t.after(() => c.stop());
  const { app: key } = await teamsWithKeys(c, { app: {} });
  await c.admin('PUT', 'settings/management', { serve: true });
  const metric = async (name) => Number(new RegExp(`^quorate_${name} (\\S+)`, 'm').exec(await (await fetch(`${c.scheme()}://127.0.0.1:${n.admin}/metrics`)).text())[1]);
  return { c, n, key, metric };
}

async function h2Post(session, path, token, body) {
  const stream = session.request({ ':method': 'POST', ':path': path, ...bearer(token) }).end(body);
  const [headers] = await once(stream, 'response');
  return { status: headers[':status'], text: await text(stream) };
}

for (const [tls, inOneTurn] of [[false, false], [true, false], [false, true], [true, true]]) {
  test(`floods add little memory${tls ? ' under TLS' : ''}${inOneTurn ? ' in one turn' : ''}`, async (t) => {
    const { c, n, key, metric } = await start(t, { tls }), { anonymous, known } = floods(n, key, tls);
    for (const [name, flood] of Object.entries({ ...anonymous, ...known })) {
      if (tls && !/handshakes$|limit$|dashboard$|heads that/.test(name)) continue;
      if (inOneTurn && !/handshakes|heads|login$/.test(name)) continue;
      await t.test(name, async (t) => {
        fs.writeFileSync(`/proc/${n.process.pid}/clear_refs`, '5'); // This resets the peak.
        const before = memoryOf(n, 'VmRSS'), sockets = await flood({ inOneTurn });
        const response = await fetch(`${c.gatewayUrl(n)}/v1/chat/completions`, { method: 'POST', headers: bearer(key), body: chat('hi') });
        assert.equal(response.status, 200, await response.text());
        await c.statuses(); // The Raft thread reads the peer port.
        const grown = memoryOf(n, 'VmHWM') - before;
        for (const socket of sockets) socket.destroy();
        t.diagnostic(`${grown.toFixed(1)} MiB`);
        assert.ok(isSanitized || grown < GROWTH_MIB, `the node grew by ${grown} MiB`);
        await c.until('the memory is counted out', async () => await metric('memory_connections_bytes') < MIB / 2);
      });
    }
    assert.ok(await metric('memory_evicted_total') > 0);
  });
}

test('a body is requested only after its credential is accepted', async (t) => {
  const { c, n, key } = await start(t);
  const { secret: named } = await c.admin('POST', 'tokens', { name: 'portal', role: 'admin' });
  const firstStatus = async (port, path, token) => {
    const socket = net.connect(port, '127.0.0.1');
    socket.write(head('POST', path, { ...bearer(token), expect: '100-continue', 'content-length': 1e5 }));
    const [bytes] = await once(socket, 'data');
    socket.destroy();
    return Number(bytes.toString().slice(9, 12));
  };
  for (const [port, path, good] of [[n.gateway, '/key/generate', named], [n.gateway, '/v1/keys', c.token], [n.admin, '/admin/v1/apply', named],
    [n.admin, '/admin/v1/scim/v2/Users', named], [n.admin, '/admin/v1/datasets/d/import', named], [n.gateway, '/v1/traces', key],
    [n.gateway, '/mcp', key], [n.gateway, '/v1/chat/completions', key]]) {
    assert.equal(await firstStatus(port, path, good), 100, path);
    for (const bad of ['', 'wrong', madeUpToken()]) assert.equal(await firstStatus(port, path, bad), 401, `${path} with "${bad}"`);
  }
});

test('heavy and slow clients are not harmed under a small budget', { skip: isSanitized && 'a sanitizer multiplies the memory' }, async (t) => {
  const { c, n, key, metric } = await start(t, { limits: 'lame_duck: 0s, memory: 384MiB', workers: 2 });
  // The prompt is the length of the response and its beginning.
  const provider = http.createServer(async (q, r) => {
    const [length, start] = JSON.parse(await text(q)).messages[0].content.split(' '), message = { role: 'assistant', content: start.padEnd(length, 'x') };
    r.writeHead(200, { 'content-type': 'application/json' })
      .end(JSON.stringify({ id: 'c', choices: [{ index: 0, message, finish_reason: 'stop' }], usage: { prompt_tokens: 1, completion_tokens: 1 } }));
  });
  await once(provider.listen(0, '127.0.0.1'), 'listening');
  t.after(() => provider.close().closeAllConnections());
  await c.apply({ kind: 'provider', name: 'large', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${provider.address().port}/v1` } });
  const quiet = () => c.until('the earlier connections are gone', async () => {
    const bytes = await metric('memory_connections_bytes');
    return bytes < 40e3 && bytes;
  });
  const connect = (t, port) => {
    const session = http2.connect(`http://127.0.0.1:${port}`, { maxSessionMemory: 100 });
    t.after(() => session.destroy());
    return session;
  };

  await t.test('all streams of several connections upload at once', async (t) => {
    const body = chat('word '.repeat(11e3));
    await times(4, async () => {
      const session = connect(t, n.gateway);
      for (const r of await times(128, () => h2Post(session, '/v1/chat/completions', key, body))) assert.equal(r.status, 200, r.text);
    });
  });

  await t.test('large bodies wait for a named token to be looked up', async (t) => {
    const { secret } = await c.admin('POST', 'tokens', { name: 'ci', role: 'admin' }), session = connect(t, n.admin);
    const body = JSON.stringify({ resources: [{ kind: 'team', name: 'padded', spec: {} }] }).padEnd(3 * MIB);
    for (const r of await times(8, () => h2Post(session, '/admin/v1/apply', secret, body))) assert.equal(r.status, 200, r.text);
    await times(8, async () => {
      const r = await fetch(`http://127.0.0.1:${n.admin}/admin/v1/apply`, { method: 'POST', headers: bearer(secret), body });
      assert.equal(r.status, 200, await r.text());
    });
  });

  await t.test('a client that reads late gets every pipelined response, in order', async () => {
    const idle = await quiet(), socket = net.connect(n.gateway, '127.0.0.1').pause(), ids = Array.from({ length: 150 }, (_, i) => `<${i}>`);
    socket.write(ids.map((id, i) => {
      const body = chat(`100000 ${id}`, 'large/m');
      return head('POST', '/v1/chat/completions', { ...bearer(key), 'content-length': body.length, ...(i === 149 && { connection: 'close' }) }) + body;
    }).join(''));
    await c.until('responses wait', async () => await metric('memory_connections_bytes') > idle + 64e3);
    assert.deepEqual((await text(socket)).match(/<\d+>/g), ids);
  });

  await t.test('unread responses are counted, and kept while the node has room', async () => {
    const responses = [];
    const idle = await quiet();
    for (let i = 0; i < 8; i++) {
      const request = http.request(`${c.gatewayUrl(n)}/v1/chat/completions`, { method: 'POST', agent: false, headers: bearer(key) });
      responses.push((await once(request.end(chat('12000000 ', 'large/m')), 'response'))[0]);
    }
    await c.until('they are counted', async () => await metric('memory_connections_bytes') > idle + MIB / 4);
    for (const response of responses) assert.equal(JSON.parse(await text(response)).choices[0].message.content.length, 12e6);
  });
  assert.equal(await metric('memory_evicted_total'), 0);
});

test("strangers on a proxy's connection do not end a known caller's request", async (t) => {
  const { c, n, key, metric } = await start(t, { limits: 'lame_duck: 0s, memory: 128MiB', workers: 4 });
  // No response body can be sent until the window opens, so the strangers' requests stay.
  const session = http2.connect(c.gatewayUrl(n), { maxSessionMemory: 100, settings: { initialWindowSize: 0 } });
  t.after(() => session.destroy());
  const known = session.request({ ':method': 'POST', ':path': '/v1/chat/completions', ...bearer(key) });
  for (let i = 0; i < 90; i++) session.request({ ':path': '/v1/models', padding: 'p'.repeat(30e3) }).on('error', () => {});
  await c.until('the strangers are reset', async () => await metric('memory_evicted_total') > 0);
  session.settings({ initialWindowSize: 65535 });
  assert.equal(JSON.parse(await text(known.end(chat('kept')))).choices[0].message.content, 'kept');
});

test('near the budget, a shared connection loses only its stalled requests', { skip: isSanitized && 'a sanitizer multiplies the memory' }, async (t) => {
  const { c, n, key } = await start(t, { limits: 'lame_duck: 0s, memory: 128MiB', workers: 1 });
  let release;
  const released = new Promise((resolve) => { release = resolve; });
  const provider = http.createServer(async (q, r) => {
    await released;
    r.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify({ id: 'c', usage: { prompt_tokens: 1, completion_tokens: 1 },
      choices: [{ index: 0, message: { role: 'assistant', content: 'kept' }, finish_reason: 'stop' }] }));
  });
  await once(provider.listen(0, '127.0.0.1'), 'listening');
  t.after(() => provider.close().closeAllConnections());
  await c.apply({ kind: 'provider', name: 'slow', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${provider.address().port}/v1` } });
  const session = http2.connect(c.gatewayUrl(n), { maxSessionMemory: 100 });
  t.after(() => session.destroy());
  const paid = h2Post(session, '/v1/chat/completions', key, chat('hi', 'slow/m'));
  await once(provider, 'request');
  const stalled = Array.from({ length: 100 }, () => session.request({ ':method': 'POST', ':path': '/v1/chat/completions', ...bearer(key) }));
  const resets = times(100, (_, i) => once(stalled[i], 'error'));
  await times(100, (_, i) => new Promise((resolve) => { stalled[i].write(Buffer.alloc(62e3, ' '), resolve); }));
  const sockets = await floods(n, key).smallBodies();
  await resets;
  for (const socket of sockets) socket.destroy();
  release();
  assert.match((await paid).text, /"kept"/);
});

test('requests that wait for the cluster neither delay a known caller nor count as refused ones', async (t) => {
  const { c, n, metric } = await start(t, { nodes: 3, limits: 'lame_duck: 0s, memory: 1GiB' });
  const sessions = await times(3, async () => {
    const session = http2.connect(`http://127.0.0.1:${n.admin}`, { maxSessionMemory: 100 });
    t.after(() => session.destroy());
    await h2Post(session, '/admin/v1/whoami', c.token, '');
    return session;
  });
  await times(2, (_, i) => c.kill(c.nodes[i + 1])); // An unknown token waits for a quorum.
  let answered = 0;
  const waiting = Array.from({ length: 20 }, () => sessions[0].request({ ':method': 'POST', ':path': '/admin/v1/apply', ...bearer(madeUpToken()) })
    .on('response', () => answered++).on('error', () => {}));
  await times(20, (_, i) => new Promise((resolve) => { waiting[i].write(Buffer.alloc(900e3, ' '), resolve); }));
  await once(sessions[0].request({ ':path': '/healthz' }), 'response');
  assert.equal(answered, 0);
  assert.equal(await metric('memory_evicted_total'), 0);

  const refusals = Array.from({ length: 300 }, (_, i) => h2Post(sessions[i % 3], '/admin/v1/adapter/key/generate', `master-${i}`, ''));
  const first = await Promise.any(refusals);
  assert.equal(first.status, 503);
  assert.match(first.text, /Too many unknown tokens/);
});

test('unread scrapes count as strangers, and leave room for a real one', async (t) => {
  const { c, n, metric } = await start(t, { limits: 'lame_duck: 0s, memory: 128MiB' }), [port] = await freePorts(1);
  await c.kill(n);
  c.edit(n, (config) => config.replace('listen: {', `listen: {metrics: "127.0.0.1:${port}", `));
  c.run(n);
  await c.ready();
  for (let i = 0; i < 3; i++) {
    const session = http2.connect(`http://127.0.0.1:${port}`, { settings: { initialWindowSize: 0 } }).on('error', () => {});
    t.after(() => session.destroy());
    for (let k = 0; k < 100; k++) session.request({ ':path': '/metrics' }).on('error', () => {});
  }
  await c.until('they are closed', async () => await metric('memory_evicted_total') > 0);
  assert.match(await (await fetch(`http://127.0.0.1:${port}/metrics`)).text(), /^quorate_memory_evicted_total [1-9]/m);
});
