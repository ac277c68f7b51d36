// What providers may send, and what a client sees of it, over HTTP/1.1 and HTTP/2: signs of life, long events, odd content types, answers
// that end too early.
import assert from 'node:assert';
import http from 'node:http';
import http2 from 'node:http2';
import test from 'node:test';
import Anthropic from '@anthropic-ai/sdk';
import OpenAI from 'openai';
import { Cluster } from './lib/cluster.mjs';

const part = (delta, finish = null, more = {}) => ({ id: 'c', object: 'chat.completion.chunk', created: 0, model: 'm', choices: [{ index: 0, delta, finish_reason: finish }], ...more });
const sse = (...events) => events.map((e) => `data: ${typeof e === 'string' ? e : JSON.stringify(e)}\n\n`).join('');
const named = (type, more = {}) => `event: ${type}\ndata: ${JSON.stringify({ type, ...more })}\n\n`;
const message = (text) => named('message_start', { message: { id: 'm', type: 'message', role: 'assistant', model: 'm', content: [], usage: { input_tokens: 3, output_tokens: 1 } } }) +
  named('content_block_start', { index: 0, content_block: { type: 'text', text: '' } }) + named('content_block_delta', { index: 0, delta: { type: 'text_delta', text } }) +
  named('content_block_stop', { index: 0 }) + named('message_delta', { delta: { stop_reason: 'end_turn' }, usage: { output_tokens: 2 } }) + named('message_stop');
const whole = { id: 'c', object: 'chat.completion', created: 0, model: 'm', choices: [{ index: 0, message: { role: 'assistant', content: 'fine' }, finish_reason: 'stop' }], usage: { prompt_tokens: 1, completion_tokens: 1 } };
const events = { 'content-type': 'text/event-stream' };
const picture = `data:image/png;base64,${'iVBORw0KGgo'.repeat(400_000)}`; // 4.4 MB
const write = (res, text) => new Promise((ok) => res.write(text, ok));
// A provider that thinks goes on when the client has seen what it should meanwhile.
const gate = { close() { this.opened = new Promise((ok) => { this.open = ok; }); } };
const refusal = (status, error, more = {}) => (res) => res.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify({ ...more, error }));

// By the model's name.
const ways = {
  fine: (res) => res.writeHead(200, events).end(sse(part({ content: 'fine' }), part({}, 'stop'), '[DONE]')),
  async slow(res) { await gate.opened; ways.fine(res); },
  async 'slow-message'(res) { await gate.opened; res.writeHead(200, events).end(message('fine')); },
  async 'quiet-inside'(res) { res.writeHead(200, events).write(sse(part({ content: 'half ' }))); await gate.opened; res.end(sse(part({ content: 'fine' }), part({}, 'stop'), '[DONE]')); },
  async 'slow-500'(res) { await gate.opened; refusal(500, { message: 'oops' })(res); },
  async 'slow-400'(res) { await gate.opened; refusal(400, { message: 'too long', code: 'context_length_exceeded' })(res); },
  typeless: (res) => res.writeHead(200).end(sse(part({ content: 'fine' }), part({}, 'stop'), '[DONE]')),
  'other-type': (res) => res.writeHead(200, { 'content-type': 'application/json' }).end(sse(part({ content: 'fine' }), part({}, 'stop'), '[DONE]')),
  'typeless-json': (res) => res.writeHead(200).end(JSON.stringify(whole)),
  document: (res) => res.writeHead(200, events).end(JSON.stringify(whole)),
  picture: (res) => res.writeHead(200, events).end(sse(part({ content: 'Here: ' }), part({ images: [{ type: 'image_url', image_url: { url: picture } }] }), part({}, 'stop'), '[DONE]')),
  'long-json': (res) => res.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify({ ...whole, extra: 'x'.repeat(40 << 20) })),
  surrogate: (res) => res.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(whole).replace('fine', 'fine \\ud83d')),
  async 'empty-reason'(res) { await write(res.writeHead(200, events), sse(part({ role: 'assistant', content: '' }, ''), part({ content: 'half' }, ''))); res.destroy(); },
  async 'empty-reason-first'(res) { await write(res.writeHead(200, events), sse(part({ role: 'assistant', content: '' }, ''))); res.destroy(); },
  async 'one-of-two'(res) { await write(res.writeHead(200, events), sse(part({ content: 'a' }, 'stop'), part({}, null, { choices: [{ index: 1, delta: { content: 'b' }, finish_reason: null }] }))); res.destroy(); },
  async 'all-of-two'(res) { await write(res.writeHead(200, events), sse(part({ content: 'a' }, 'stop'), part({}, null, { choices: [{ index: 1, delta: { content: 'b' }, finish_reason: 'length' }] }))); res.destroy(); },
  async 'no-stop'(res) { await write(res.writeHead(200, events), message('half').split('event: message_stop')[0]); res.destroy(); },
  flagged: refusal(403, { code: 403, message: 'Your input was flagged', metadata: { reasons: ['violence'] } }),
  'shows-key': refusal(403, { message: 'not for sk-provider-012*********' }),
  'spend-limit': refusal(400, { type: 'invalid_request_error', message: 'You have reached your specified API usage limits. You will regain access on 2026-01-01 at 00:00 UTC.' }, { type: 'error' }),
  'not-active': refusal(429, { type: 'billing_not_active', code: 'billing_not_active', message: 'Your account is not active, please check your billing details.' }),
};

// @quiet: after how long a stream that says nothing gives signs of life; a busy machine must not bring them where a status is expected.
async function world(t, quiet = '10m') {
  const cluster = await Cluster.start({ nodes: 1, limits: `lame_duck: 0s, quiet: ${quiet}` });
  t.after(() => cluster.stop());
  const server = http.createServer(async (req, res) => {
    const parts = [];
    for await (const p of req) parts.push(p);
    await ways[JSON.parse(Buffer.concat(parts)).model](res);
  });
  await new Promise((ok) => server.listen(0, '127.0.0.1', ok));
  t.after(() => { server.closeAllConnections(); server.close(); });
  const at = `http://127.0.0.1:${server.address().port}`;
  const route = (name, model, dialect = 'p') => ({ kind: 'route', name, spec: { strategy: 'priority', targets: [{ provider: dialect, model }, { provider: dialect, model: 'fine' }] } });
  await cluster.apply({ kind: 'team', name: 'a', spec: {} },
    { kind: 'provider', name: 'p', spec: { dialect: 'openai', base_url: `${at}/v1`, api_key: { value: 'sk-provider-0123456789abcdef' } } },
    { kind: 'provider', name: 'q', spec: { dialect: 'anthropic', base_url: at, api_key: { value: 'sk-provider-0123456789abcdef' } } },
    ...['slow-500', 'empty-reason-first', 'spend-limit', 'not-active', 'flagged'].map((m) => route(`then-${m}`, m)));
  const { secret } = await cluster.key({ team: 'a' });
  const url = cluster.gatewayUrl(cluster.nodes[0]);
  const headers = { authorization: `Bearer ${secret}`, 'anthropic-version': '2023-06-01' };
  await cluster.until('the key is known', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers })).status === 200);
  const session = http2.connect(url, { settings: { initialWindowSize: 64 << 20 } });
  session.on('error', () => {}); // The node stops first.
  t.after(() => session.close());
  const h1 = async (path, body) => {
    const r = await fetch(url + path, { method: 'POST', headers, body });
    return { status: r.status, headers: r.headers, pieces: r.body, reset: () => false };
  };
  const h2 = async (path, body) => {
    const q = session.request({ ':method': 'POST', ':path': path, ...headers });
    q.end(body);
    const got = await new Promise((ok, no) => q.once('response', ok).once('error', no));
    return { status: got[':status'], headers: new Headers(Object.entries(got).filter(([k]) => !k.startsWith(':'))), pieces: q, reset: () => q.rstCode !== 0 };
  };
  // @until: the provider goes on when the client has seen this.
  const ask = async (over, model, { stream = true, path = 'chat/completions', n, until = /^/, content = 'hi' } = {}) => {
    gate.close();
    const r = await { h1, h2 }[over](`/v1/${path}`, JSON.stringify({ model, stream, n, max_tokens: 20, messages: [{ role: 'user', content }] }));
    let text = '', broken = false;
    try {
      for await (const p of r.pieces) {
        text += Buffer.from(p).toString('latin1');
        if (text.length < 1000 && until.test(text)) gate.open();
      }
    } catch {
      broken = true;
    }
    return { status: r.status, headers: r.headers, text, broken: broken || r.reset() };
  };
  const sdk = { apiKey: secret, maxRetries: 0, async fetch(...args) { // The head is there before the provider has said a word.
    gate.close();
    const r = await fetch(...args);
    gate.open();
    return r;
  } };
  return { ask, openai: new OpenAI({ ...sdk, baseURL: `${url}/v1` }), anthropic: new Anthropic({ ...sdk, baseURL: url }) };
}

const both = async (what) => { for (const over of ['h1', 'h2']) await what(over); };

test('who waits for a stream gets signs of life, and the next target is still tried', { timeout: 240000 }, async (t) => {
  const { ask, openai, anthropic } = await world(t, '200ms');
  await both(async (over) => {
    const slow = await ask(over, 'p/slow', { until: /(: waiting\n){2}/ });
    assert.equal(slow.status, 200);
    assert.match(slow.text, /^(: waiting\n){2,}data: [^]*fine[^]*\[DONE\]\n\n$/);
    assert.equal(slow.headers.get('content-type'), 'text/event-stream; charset=utf-8');
    assert.equal(slow.headers.get('x-accel-buffering'), 'no');
    const pinged = await ask(over, 'q/slow-message', { path: 'messages', until: /(event: ping\n[^]*){2}/ });
    assert.match(pinged.text, /^(event: ping\ndata: {"type": "ping"}\n\n){2,}event: message_start\n/);
    assert.match((await ask(over, 'p/quiet-inside', { until: /half [^]*: waiting/ })).text, /half [^]*(: waiting\n)+data: [^]*fine/);
    assert.match((await ask(over, 'then-slow-500')).text, /^(: waiting\n)+data: [^]*"fine"[^]*\[DONE\]\n\n$/);
    for (const [model, why] of [['p/slow-500', /oops/], ['p/slow-400', /context_length_exceeded/]]) { // Too late for a status.
      const r = await ask(over, model);
      assert.ok(r.status === 200 && r.broken, model);
      assert.match(r.text, /^(: waiting\n)+data: {"error":[^]*}\n\n$/);
      assert.match(r.text, why);
    }
  });

  let text = '';
  for await (const c of await openai.chat.completions.create({ model: 'then-slow-500', stream: true, messages: [{ role: 'user', content: 'hi' }] })) text += c.choices[0].delta.content ?? '';
  assert.equal(text, 'fine');
  const said = await anthropic.messages.stream({ model: 'q/slow-message', max_tokens: 9, messages: [{ role: 'user', content: 'hi' }] }).finalMessage();
  assert.equal(said.content[0].text, 'fine');
  await assert.rejects(async () => {
    for await (const c of await openai.chat.completions.create({ model: 'p/slow-400', stream: true, messages: [{ role: 'user', content: 'hi' }] })) assert.fail(JSON.stringify(c));
  }, /too long/);
});

test('what a provider may send goes through', { timeout: 240000 }, async (t) => {
  const { ask } = await world(t);
  const long = await ask('h1', 'p/long-json', { stream: false });
  assert.equal(long.text.length, JSON.stringify({ ...whole, extra: '' }).length + (40 << 20));
  await both(async (over) => {
    for (const model of ['fine', 'typeless', 'other-type']) {
      const r = await ask(over, `p/${model}`);
      assert.match(r.text, /"fine"[^]*\[DONE\]/, model);
      assert.match(r.headers.get('content-type'), /^text\/event-stream/);
      assert.equal(r.headers.get('x-accel-buffering'), 'no');
    }
    assert.match((await ask(over, 'p/typeless-json', { stream: false })).text, /"fine"/);
    assert.match((await ask(over, 'p/surrogate', { stream: false })).text, /fine \\ud83d/);
    const odd = await ask(over, 'p/document');
    assert.ok(odd.status === 502 && /upstream_bad_response/.test(odd.text), odd.text);
    const painted = await ask(over, 'p/picture');
    assert.ok(painted.text.includes(picture) && painted.text.endsWith('data: [DONE]\n\n'), `${painted.text.length} bytes`);
  });
});

test('an answer that ends too early is not called complete', { timeout: 240000 }, async (t) => {
  const { ask } = await world(t);
  await both(async (over) => {
    for (const [model, n] of [['p/empty-reason', 1], ['p/one-of-two', 2], ['q/no-stop', 1]]) {
      const r = await ask(over, model, { n, path: model[0] === 'q' ? 'messages' : undefined });
      assert.ok(r.broken && /"error"/.test(r.text) && !/\[DONE\]|message_stop/.test(r.text), `${model}: ${r.text}`);
    }
    // Its cost is estimated after the commit point, which for an image takes the request's parser.
    const image = await ask(over, 'p/empty-reason', { content: [{ type: 'image_url', image_url: { url: 'data:image/png;base64,iVBORw0KGgo=' } }] });
    assert.ok(image.broken && /half[^]*"upstream_bad_response"/.test(image.text), image.text);
    assert.match((await ask(over, 'p/all-of-two', { n: 2 })).text, /"b"[^]*\[DONE\]/);
    assert.match((await ask(over, 'then-empty-reason-first')).text, /"fine"[^]*\[DONE\]/);
  });
});

test('a refusal of one prompt is the client\'s, a spent account is the operator\'s', { timeout: 240000 }, async (t) => {
  const { ask } = await world(t);
  await both(async (over) => {
    for (const stream of [false, true]) {
      const flagged = await ask(over, 'p/flagged', { stream });
      assert.ok(flagged.status === 403 && /violence/.test(flagged.text), flagged.text);
      const shows = await ask(over, 'p/shows-key', { stream });
      assert.ok(shows.status === 502 && !/sk-provider/.test(shows.text), shows.text);
      for (const model of ['not-active', 'spend-limit']) {
        const r = await ask(over, `p/${model}`, { stream });
        assert.ok(r.status === 502 && /upstream_quota/.test(r.text), r.text);
      }
      if (stream) for (const model of ['not-active', 'spend-limit', 'flagged']) assert.match((await ask(over, `then-${model}`)).text, /"fine"/);
    }
    assert.equal((await ask(over, 'q/flagged', { path: 'messages' })).status, 403);
  });
});
