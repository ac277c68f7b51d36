// An output limit that the gateway adds never fails a request, and is always reported.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { APIS, capped } from '../lib/capped.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { SERVERS, startServers } from '../lib/inference-servers.mjs';
import { provider } from '../lib/provider.mjs';

let cluster, mock, send, models = 0;
const priced = (name, input, output, more) => ({ kind: 'provider', name,
  spec: { dialect: 'openai', base_url: `${mock.url}/v1`, allow_private: true, input_usd_per_mtok: input, output_usd_per_mtok: output, ...more } });
const cleanups = [];
before(async () => {
  [cluster, mock] = await Promise.all([Cluster.start({ nodes: 3 }), startServers({ after: (f) => cleanups.push(f) }, 6000)]);
  await cluster.apply(priced('paid', 0, 1), priced('free', 0, 0, { cancel: 'exact' }), priced('metered', 0, 1, { cancel: 'exact' }),
    priced('sized', 0, 1, { max_input_tokens: 8192 }));
  ({ send } = await capped(cluster, 1000));
});
after(() => Promise.all([cluster.stop(), ...cleanups.map((f) => f())]));

const limitsSent = () => mock.asked.splice(0).map(({ body }) => body.max_tokens);
// Each takes the size of the prompt in tokens. The Messages API always has a limit.
const text = (tokens) => 'and '.repeat(tokens);
const chat = (model, tokens, stream) => ['/v1/chat/completions', { model, stream, messages: [{ role: 'user', content: text(tokens) }] }];
const ASKS = [chat, (model, tokens, stream) => ['/v1/responses', { model, stream, input: text(tokens) }],
  (model, tokens) => ['/v1/completions', { model, prompt: text(tokens) }],
  (model, tokens, stream) => [`/v1beta/models/${model}:${stream ? 'streamGenerateContent?alt=sse' : 'generateContent'}`,
    { contents: [{ role: 'user', parts: [{ text: text(tokens) }] }] }]];

// Resolves to the sender of a key whose team has only this budget, or none.
async function teamWith(name, budget, key) {
  await cluster.apply({ kind: 'team', name, spec: {} }, ...(budget ? [{ kind: 'budget', name, spec: { match: { team: name }, window: 'day', ...budget } }] : []));
  return (await capped(cluster, 1, { team: name, ...key })).send;
}

for (const server of Object.keys(SERVERS)) {
  test(`${server} serves whatever fits its window, in every API`, async () => {
    for (const [window, tokens] of [[8192, 5000], [2048, 5], [2048, 2020]]) {
      for (const [ask, stream] of ASKS.flatMap((each) => [[each, false], [each, true]])) {
        const r = await send(ask(`${models % 4 === 1 ? 'metered' : 'paid'}/${server}_${window}_${models++}`, tokens, stream)), sent = limitsSent();
        assert.match(r.text, /Once/, `${sent}: ${r.text}`);
        assert.equal(r.limit, String(sent.at(-1)));
        assert.ok(sent.every((limit, i) => limit < (sent[i - 1] ?? 4097)) && sent.at(-1) >= (window - tokens - 20) / 4, `${sent}`);
      }
    }
  });
}

test('a window is remembered, but not the room that one prompt left', async () => {
  await send(chat('paid/vllm-old_4096', 4000));
  assert.equal(limitsSent().length, 2);
  const { limit } = await send(chat('paid/vllm-old_4096', 5));
  assert.deepEqual(limitsSent(), [Number(limit)]);
  assert.ok(limit > 3900, limit);
});

test('a stated window leaves the answer most of its room, without a refusal', async () => {
  await cluster.apply({ kind: 'model', name: 'paid/vllm_8192', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 1, max_input_tokens: 8192, max_output_tokens: 8192 } });
  await cluster.caughtUp();
  assert.ok((await send(chat('paid/vllm_8192', 5))).limit > 8000);
  assert.ok((await send(chat('sized/vllm_8192', 5000))).limit > 2000);
  assert.equal(limitsSent().length, 2);
});

test("a client's own limit stays, and a prompt that cannot fit gets its usual error", async () => {
  assert.equal((await send(APIS.chat('paid/vllm-old_1000', 2000))).status, 400);
  assert.deepEqual(limitsSent(), [2000]);
  for (const [server, most] of [['vllm-old', 1], ['sglang', 1], ['tgi', 1], ['llamacpp', 1], ['lmstudio', 1], ['vllm', 9]]) {
    for (const stream of [false, true]) {
      assert.match((await send(chat(`paid/${server}_5000`, 6000, stream))).text, /context_length_exceeded/);
      assert.ok(limitsSent().length <= most, server);
    }
  }
});

test('free output gets no limit, unless a budget counts it, a rate card prices it or the key has one', async () => {
  for (const stream of [false, true]) {
    const r = await send(chat('free/vllm_9000', 5, stream), stream && { stream_options: { include_usage: true } });
    assert.match(r.text, /"completion_tokens":6000/);
    assert.deepEqual([r.limit, limitsSent()], [null, [undefined]]);
  }
  const usd = { unit: 'usd', limit: 5 };
  const senders = [await teamWith('tokens', { unit: 'tokens', limit: 1e6 }), await teamWith('output', { unit: 'output_tokens', limit: 1e6 }),
    await teamWith('keyed', usd, { max_output_tokens: 4096 }), await teamWith('rated', { ...usd, counts: 'charged' })];
  await cluster.apply({ kind: 'ratecard', name: 'rated', spec: { match: { team: 'rated' }, prices: [{ model: 'free/*', input_usd_per_mtok: 0, output_usd_per_mtok: 1 }] } });
  await cluster.caughtUp();
  for (const sender of senders) assert.deepEqual([(await sender(chat('free/vllm_9000', 5))).limit, limitsSent()], ['4096', [4096]]);
  assert.deepEqual((await cluster.admin('GET', 'margins')).items, []);
});

test('parallel requests whose limits are lowered keep to a small budget', async () => {
  const small = await capped(cluster, 0.01);
  const all = await Promise.all(Array.from({ length: 12 }, () => small.send(chat(`paid/sglang_2048_${models++}`, 500))));
  const spent = all.reduce((sum, r) => sum + (r.cost || 0), 0);
  assert.ok(spent > 0.009 && spent <= 0.010001 && all.every((r) => [200, 429].includes(r.status)), `${spent}`);
  assert.ok(limitsSent().every((limit) => limit > 0));
});

test('a limit that translation adds is lowered and reported without a budget', async (t) => {
  const claude = await provider(t, { '/messages': ({ body }) => (body.max_tokens > 8192
    ? { status: 400, body: { type: 'error', error: { type: 'invalid_request_error',
      message: `max_tokens: ${body.max_tokens} > 8192, which is the maximum allowed number of output tokens for m` } } }
    : { type: 'message', role: 'assistant', content: [{ type: 'text', text: 'Once' }], stop_reason: 'end_turn', usage: { input_tokens: 5, output_tokens: 1 } }) });
  await cluster.apply(priced('claude', 0, 0, { dialect: 'anthropic', base_url: claude.url }));
  const plain = await teamWith('plain');
  for (const sender of [plain, plain, send]) assert.equal((await sender(chat('claude/m', 5))).limit, '8192');
  assert.deepEqual(claude.asked.map(({ body }) => body.max_tokens), [32000, 8192, 8192, 8192]);
});

test('an answer that an added limit has cut is not cached', async () => {
  await cluster.apply({ kind: 'route', name: 'cached', spec: { targets: [{ provider: 'paid', model: 'ollama_9000' }], cache: { ttl: '1m' } } });
  await cluster.caughtUp();
  for (let i = 0; i < 2; i++) assert.equal((await send(chat('cached', 5), { temperature: 0 })).limit, '4096');
});
