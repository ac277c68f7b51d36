// Tests the Responses API over WebSocket, as Codex and the OpenAI SDK use it, with models that have no WebSocket support.
import assert from 'node:assert';
import test from 'node:test';
import OpenAI from 'openai';
import { ResponsesWS } from 'openai/resources/responses/ws';
import WebSocket from 'ws';
import { Cluster } from '../lib/cluster.mjs';

async function world(t) {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  const url = cluster.gatewayUrl(cluster.nodes[0]);
  await cluster.apply({ kind: 'team', name: 'a', spec: {} });
  const key = (await cluster.key({ team: 'a' })).secret;
  await cluster.until('the gateway knows the key', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers: { authorization: `Bearer ${key}` } })).status === 200);
  return { cluster, url, key };
}

// Buffers incoming events. next() resolves to the events of one response.
function listen(socket) {
  const received = [];
  const waiting = [];
  const over = (e) => ['response.completed', 'response.incomplete', 'response.failed', 'error'].includes(e.type);
  const look = () => {
    const end = received.findIndex(over);
    if (end >= 0 && waiting.length > 0) waiting.shift()(received.splice(0, end + 1));
  };
  socket.on('message', (text) => { received.push(JSON.parse(text)); look(); });
  return { next: () => new Promise((ok) => { waiting.push(ok); look(); }) };
}

async function open(url, key) {
  const socket = new WebSocket(`${url.replace('http', 'ws')}/v1/responses`, { headers: { authorization: `Bearer ${key}`, 'openai-beta': 'responses_websockets=2026-02-06' } });
  await new Promise((ok, bad) => { socket.on('open', ok); socket.on('error', bad); });
  const { next } = listen(socket);
  return { socket, next, ask: (m) => { socket.send(JSON.stringify({ type: 'response.create', model: 'sim/echo', ...m })); return next(); } };
}

const textOf = (events) => events.at(-1).response.output.flatMap((o) => o.content ?? []).map((c) => c.text).join('');
const user = (text) => [{ type: 'message', role: 'user', content: [{ type: 'input_text', text }] }];

test('the Responses API works over WebSocket', async (t) => {
  const { cluster, url, key } = await world(t);

  await t.test('the OpenAI SDK gets a response over a WebSocket', async () => {
    const ws = new ResponsesWS(new OpenAI({ apiKey: key, baseURL: `${url}/v1` }));
    const events = [];
    const ended = new Promise((ok, bad) => { ws.on('error', bad); ws.on('response.completed', ok); });
    ws.on('event', (e) => events.push(e.type));
    ws.send({ type: 'response.create', model: 'sim/echo', input: 'Grüezi' });
    const { response } = await ended;
    assert.equal(response.output[0].content[0].text, 'Grüezi');
    assert.equal(events[0], 'response.created');
    assert.ok(events.includes('response.output_text.delta'));
    ws.close();
  });

  await t.test('the client sends only new input, and the model gets the whole conversation', async () => {
    const c = await open(url, key);
    const first = await c.ask({ input: user('one') });
    assert.equal(textOf(first), 'one');
    const before = first.at(-1).response;
    const second = await c.ask({ input: user('two'), previous_response_id: before.id });
    assert.equal(textOf(second), 'two');
    assert.ok(second.at(-1).response.usage.input_tokens > before.usage.input_tokens, 'the first turn is part of the second');
    const lost = await c.ask({ input: user('three'), previous_response_id: 'resp_of_another_connection' });
    assert.equal(lost.length, 1);
    assert.equal(lost[0].status, 400);
    assert.equal(lost[0].error.code, 'previous_response_not_found');
    assert.equal(textOf(await c.ask({ input: user('four') })), 'four', 'the connection goes on');
    c.socket.close();
  });

  await t.test('a warm-up request calls no provider and can be continued', async () => {
    const c = await open(url, key);
    const warm = await c.ask({ input: user('a long beginning of a conversation'), generate: false });
    assert.deepEqual(warm.map((e) => e.type), ['response.created', 'response.completed']);
    const next = await c.ask({ input: user('go'), previous_response_id: warm[1].response.id });
    assert.equal(textOf(next), 'a long beginning of a conversationgo');
    c.socket.close();
  });

  await t.test('requests with different stream IDs are multiplexed, each stream in order', async () => {
    const c = await open(url, key);
    const all = [];
    c.socket.on('message', (m) => all.push(JSON.parse(m)));
    for (const [lane, text] of [['a', '1'], ['a', '2'], ['b', '3']]) c.socket.send(JSON.stringify({ type: 'response.create', model: 'sim/echo', stream_id: lane, input: text }));
    await Promise.all([c.next(), c.next(), c.next()]);
    const ends = all.filter((e) => e.type === 'response.completed');
    assert.deepEqual(ends.filter((e) => e.stream_id === 'a').map((e) => e.response.output[0].content[0].text), ['1', '2']);
    assert.deepEqual(ends.filter((e) => e.stream_id === 'b').map((e) => e.response.output[0].content[0].text), ['3']);
    c.socket.close();
  });

  await t.test('errors are reported in the handshake or as an event', async () => {
    await assert.rejects(open(url, 'qk-wrong'), /401/);
    const c = await open(url, key);
    const answers = [];
    for (const text of ['no JSON', '[]', '{"type":"response.append"}']) {
      c.socket.send(text);
      answers.push(await c.next());
    }
    assert.deepEqual(answers.map((a) => [a.length, a[0].status, a[0].error.param]), [[1, 400, 'type'], [1, 400, 'type'], [1, 400, 'type']]);
    const unknown = await c.ask({ model: 'nobody/knows', input: 'x' });
    assert.deepEqual([unknown.length, unknown[0].type, unknown[0].status, unknown[0].error.code], [1, 'error', 404, 'model_not_found']);
    const closed = new Promise((ok) => c.socket.on('close', ok));
    c.socket.send(Buffer.alloc(33 << 20, 32).toString()); // Exceeds the maximum body size.
    assert.equal(await closed, 1009);
  });

  await t.test('budgets apply to each request on a connection', async () => {
    await cluster.apply({ kind: 'budget', name: 'two', spec: { match: { team: 'a' }, unit: 'requests', limit: 2, window: { every: 'day' } } });
    const c = await open(url, key);
    await cluster.until('the budget is known', async () => (await c.ask({ input: 'x' }))[0].type === 'error');
    const [refused] = await c.ask({ input: 'x' });
    assert.deepEqual([refused.status, refused.error.code], [429, 'budget_exceeded']);
    c.socket.close();
  });

  await t.test('a stopping node closes idle connections with code 1001', async () => {
    const c = await open(url, key);
    const closed = new Promise((ok) => c.socket.on('close', ok));
    const stopped = cluster.kill(cluster.nodes[0], 'SIGTERM');
    assert.equal(await closed, 1001);
    await stopped;
  });
});
