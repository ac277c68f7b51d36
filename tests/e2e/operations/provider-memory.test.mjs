// Tests that the responses of providers and MCP servers stay within the memory budget in sum, and that ordinary ones are not harmed.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import http2 from 'node:http2';
import path from 'node:path';
import test, { after } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { WebSocket, WebSocketServer } from 'ws';
import { binary, Cluster } from '../lib/cluster.mjs';
import { bearer, memoryOf, MIB, times } from '../lib/floods.mjs';
import { Client } from '../lib/mcp-client.mjs';
import { mcpServer } from '../lib/mcp-server.mjs';
import { isHealthProbe } from '../lib/provider.mjs';
import { teamsWithKeys } from '../lib/records.mjs';
import { reset } from '../lib/reset.mjs';

const LIMIT_MIB = 256, FILLER = Buffer.alloc(33 * MIB, 'a');
const skip = /[at]san/.test(binary) && 'a sanitizer multiplies the memory';
// The gateway translates these messages, so it holds them whole.
const OPENING = '{"id":"m","type":"message","role":"assistant","model":"m","content":[{"type":"text","text":"';
const CLOSING = '"}],"stop_reason":"end_turn","usage":{"input_tokens":10,"output_tokens":20}}';

// After these floods, Node can loop for ever while it frees its own objects. That follows the report, and process.exit() skips it.
after(() => process.once('exit', () => process.exit()));

async function start(t) {
  const c = await Cluster.start({ nodes: 1, workers: 2, limits: `lame_duck: 0s, memory: ${LIMIT_MIB}MiB` }), [n] = c.nodes;
  const sessions = [];
  t.after(() => {
    for (const session of sessions) session.destroy();
    return c.stop();
  });
  const { app: key } = await teamsWithKeys(c, { app: { tools: ['*'] } }), file = (name) => fs.readFileSync(path.join(c.dir, name), 'utf8');
  const metric = async (name) => Number(new RegExp(`^quorate_${name} (\\S+)`, 'm').exec(await (await fetch(`http://127.0.0.1:${n.admin}/metrics`)).text())[1]);
  const provider = async (name, respond, isH2 = false) => {
    const handle = (q, r) => {
      let body = '';
      r.on('error', () => {});
      // A rejected probe shows nothing about the provider.
      q.on('error', () => {}).on('data', (part) => { body += part; }).on('end', () => (isHealthProbe(body) ? r.writeHead(400).end() : respond(r)));
    };
    const server = isH2 ? http2.createSecureServer({ key: file('n1.key'), cert: file('n1.pem'), maxSessionMemory: 4000 }, handle) : http.createServer(handle);
    await once(server.listen({ port: 0, host: '127.0.0.1', backlog: 2000 }), 'listening');
    server.on('session', (session) => sessions.push(session));
    t.after(() => server.close());
    await c.apply({ kind: 'provider', name, spec: { dialect: 'anthropic', prices: 'anthropic', ...(isH2 && { ca: file('ca.pem') }),
      base_url: `${isH2 ? 'https' : 'http'}://127.0.0.1:${server.address().port}` } });
  };
  const ask = async (name, user = 'nobody') => {
    const r = await fetch(`${c.gatewayUrl(n)}/v1/chat/completions`, { method: 'POST', headers: { ...bearer(key), 'x-quorate-user': user },
      body: JSON.stringify({ model: `${name}/claude-haiku-4-5`, max_tokens: 100, messages: [{ role: 'user', content: 'hi' }] }) });
    const { choices, error } = await r.json();
    return { status: r.status, length: choices?.[0].message.content.length, error };
  };
  const checkMemory = async () => {
    const peak = memoryOf(n, 'VmHWM') - memoryOf(n, 'RssFile');
    t.diagnostic(`peak ${Math.round(peak)} MiB`);
    assert.ok(peak <= LIMIT_MIB, `the peak was ${peak} MiB`);
    await c.until('the memory is counted out', async () => await metric('memory_connections_bytes') < MIB * 4);
  };
  return { c, n, key, metric, provider, ask, checkMemory };
}

function begin(r, bytes) {
  r.writeHead(200, { 'content-type': 'application/json' }).write(OPENING);
  r.write(FILLER.subarray(0, bytes));
  return r;
}

for (const isH2 of [false, true]) {
  test(`large responses that do not fit together are all served over ${isH2 ? 'HTTP/2' : 'HTTP/1.1'}`, { skip }, async (t) => {
    const { metric, provider, ask, checkMemory } = await start(t), COUNT = 48, TEXT_BYTES = 200e3, waiting = [];
    // The translation drops the padding. If clients got it too, the node would rightly cut them off whenever this process lags.
    const rest = Buffer.from(CLOSING.replace('"stop_reason"', `"padding":"${FILLER.subarray(0, 5 * MIB - TEXT_BYTES)}",$&`));
    await provider('large', (r) => {
      if (waiting.push(r) === COUNT) for (const each of waiting) begin(each, TEXT_BYTES).end(rest);
    }, isH2);
    for (const { status, length, error } of await times(COUNT, () => ask('large'))) assert.deepEqual([status, length], [200, TEXT_BYTES], error?.message);
    assert.equal(await metric('memory_evicted_total'), 0);
    await checkMemory();
  });
}

for (const [count, bytes] of [[30, 20 * MIB], [700, 400e3]]) {
  test(`${count} responses that never end spare another provider, and are charged like one that is too large`, { skip }, async (t) => {
    const { c, metric, provider, ask, checkMemory } = await start(t), open = [];
    await c.apply({ kind: 'budget', name: 'b', spec: { match: { team: 'app' }, each: 'user', unit: 'usd', limit: 1, window: 'month' } });
    await provider('oversized', (r) => begin(r, FILLER.length).end(CLOSING));
    await provider('flood', (r) => open.push(begin(r, bytes)));
    await provider('small', (r) => begin(r, 100e3).end(CLOSING));
    await provider('large', (r) => begin(r, 2 * MIB).end(CLOSING));
    assert.equal((await ask('oversized', 'oversized')).status, 502);

    let ended;
    const calls = Array.from({ length: count }, (_, i) => ask('flood', `u${i}`).then((r) => { ended ??= { ...r, user: `u${i}` }; }));
    const others = async () => {
      for (const r of await times(4, () => ask('small'))) assert.deepEqual([r.status, r.length], [200, 100e3], r.error?.message);
    };
    await others();
    await Promise.race(calls);
    assert.deepEqual([ended.status, ended.error.code], [503, 'overloaded'], ended.error.message);
    assert.match(ended.error.message, /limits\.memory/);
    await others();
    assert.equal((await ask('large')).length, 2 * MIB);
    // The sum dips whenever a response is ended.
    await c.until('the flood is still held', async () => await metric('memory_connections_bytes') > 32 * MIB);
    assert.equal(await metric('upstream_failures_total'), 0, 'the provider is not blamed');

    await c.until('every call has reached the provider', async () => open.length === count);
    for (const r of open) reset(r.socket);
    await Promise.all(calls);
    await checkMemory();
    const charged = (user) => c.until('it is settled', async () => {
      const { spent, doubt } = await c.admin('GET', `budgets/b%2F${user}/status`);
      return Number(spent) > 0 && { spent, doubt };
    });
    assert.deepEqual(await charged(ended.user), await charged('oversized'));
  });
}

// The origin that holds less loses nothing, and may belong to another worker than the one that must make room.
test('a flood that follows another stays within the budget', { skip }, async (t) => {
  const { c, n, metric, provider, ask, checkMemory } = await start(t), COUNT = 400, BYTES = 400e3, open = { first: [], second: [] };
  for (const name of Object.keys(open)) await provider(name, (r) => open[name].push(r));
  const calls = Object.keys(open).map((name) => times(COUNT, () => ask(name)));
  await c.until('every call has reached its provider', async () => open.first.length + open.second.length === 2 * COUNT);
  for (const r of open.first) begin(r, BYTES);
  await c.until('the first is read', async () => await metric('memory_connections_bytes') >= COUNT * BYTES || await metric('memory_evicted_total') > 0);

  n.process.kill('SIGSTOP'); // The node then finds all of the second at once.
  for (const r of open.second) begin(r, BYTES);
  await setImmediate();
  n.process.kill('SIGCONT');
  await c.until('room is made', async () => await metric('memory_evicted_total') >= COUNT / 2);
  for (const r of Object.values(open).flat()) reset(r.socket);
  await Promise.all(calls);
  await checkMemory();
});

test('unfinished events of an MCP server stay within the budget', { skip }, async (t) => {
  const { c, key, checkMemory } = await start(t), server = await mcpServer(t), open = [];
  await c.apply({ kind: 'mcp_server', name: 'm', spec: { url: server.url } });
  const client = await Client.open(c, key, '/mcp/m'), [tool] = await client.tools();
  server.intercept = ({ body }, r) => {
    if (body?.method !== 'tools/call') return false;
    r.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: ');
    r.on('error', () => {}).write(FILLER.subarray(0, 15 * MIB));
    return open.push(r) > 0;
  };
  const calls = Array.from({ length: 30 }, () => client.call(tool));
  assert.match(JSON.stringify(await Promise.race(calls)), /too little free memory/);
  await c.until('every call has reached the server', async () => open.length === calls.length);
  for (const r of open) reset(r.socket);
  await Promise.all(calls);
  await checkMemory();
});

test("a provider's WebSocket is closed if it floods the node", async (t) => {
  const { c, n, key } = await start(t), vendor = new WebSocketServer({ host: '127.0.0.1', port: 0 });
  await once(vendor, 'listening');
  t.after(() => vendor.close());
  await c.apply({ kind: 'provider', name: 'voice', spec: { dialect: 'openai', prices: 'openai', base_url: `http://127.0.0.1:${vendor.address().port}/v1` } });
  const frames = (first, text, count) => Buffer.alloc((2 + text.length) * count, Buffer.concat([Buffer.from([first, text.length]), Buffer.from(text)]));
  const floods = {
    'pings whose pongs it does not read': frames(0x89, 'p'.repeat(125), 300e3),
    'a message in too many frames': Buffer.concat([frames(0x01, ' ', 1), frames(0x00, ' ', 70e3)]),
  };
  for (const [name, bytes] of Object.entries(floods)) {
    await t.test(name, { timeout: 25000 }, async () => { // A write that stalls would close it later.
      const client = new WebSocket(`${c.gatewayUrl(n)}/v1/realtime?model=voice/gpt-realtime-mini`, { headers: bearer(key) });
      const greeted = once(client, 'message'), closed = once(client, 'close'), [ws, { socket }] = await once(vendor, 'connection');
      ws.on('error', () => {}).send(JSON.stringify({ type: 'session.created' }));
      await greeted;
      socket.pause().write(bytes);
      await closed;
      ws.terminate();
    });
  }
});
