// Tests the admin API's routes for the playground and for single dataset items.
import assert from 'node:assert';
import { once } from 'node:events';
import http from 'node:http';
import { text as textOf } from 'node:stream/consumers';
import test, { after, before } from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { isHealthProbe } from '../lib/provider.mjs';

const chunk = (delta, more = {}) => `data: ${JSON.stringify({ id: 'c', object: 'chat.completion.chunk', model: 'm', choices: [{ index: 0, delta }], ...more })}\n\n`;
const USAGE = chunk({}, { choices: [{ index: 0, delta: {}, finish_reason: 'stop' }], usage: { prompt_tokens: 10, completion_tokens: 20, total_tokens: 30 } });
const HELLO = { model: 'sim/echo', stream: true, max_tokens: 50, messages: [{ role: 'user', content: 'Hello' }] };
// A stream that is cut starts probes, which must not pass for the next test's call.
const provider = http.createServer(async (q, r) => {
  if (!isHealthProbe(await textOf(q).catch(() => ''))) provider.emit('call', q, r);
});
const tokens = {}, secrets = {};
let cluster;

const send = (method, where, body, { as = 'admin', secret, signal } = {}) => fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/${where}`, {
  method, signal, body: JSON.stringify(body), headers: { authorization: `Bearer ${tokens[as]}`, ...(secret ? { 'x-api-key': secret } : {}) } });
const play = (query, body, options) => send('POST', `playground?${query}`, body, options);
const figuresOf = (text) => JSON.parse(/event: record\ndata: (.*)\n\n$/.exec(text)[1]);
const recorded = (id) => cluster.until('it is recorded', async () => (await cluster.admin('GET', `requests?id=${id}&content=1`)).items[0]);

// Starts a call of the mock provider, which has sent its first word when this returns.
async function begin(options) {
  const arrived = once(provider, 'call');
  const response = play('key=ours', { ...HELLO, model: 'mock/m' }, options);
  const [, upstream] = await arrived;
  upstream.writeHead(200, { 'content-type': 'text/event-stream', 'set-cookie': 'a=b' }).write(chunk({ role: 'assistant', content: 'First' }));
  return { upstream, response: await response };
}

before(async () => {
  await once(provider.listen(0, '127.0.0.1'), 'listening');
  cluster = await Cluster.start({ nodes: 1, limits: 'lame_duck: 0s, quiet: 0s' }); // A keep-alive could precede the first word.
  tokens.admin = cluster.token;
  tokens.viewer = (await cluster.until('roles are known', () => cluster.admin('POST', 'tokens', { name: 'viewer', role: 'viewer' }))).secret;
  await cluster.apply(
    { kind: 'provider', name: 'mock', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${provider.address().port}/v1`, allow_private: true, cancel: 'exact' } },
    { kind: 'model', name: 'mock/m', spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 2 } },
    ...['ours', 'theirs', 'broke'].map((name) => ({ kind: 'team', name, spec: { record_content: true } })),
    { kind: 'budget', name: 'broke', spec: { match: { team: 'broke' }, unit: 'requests', limit: 0, window: { every: 'once' } } },
    { kind: 'dataset', name: 'cases', spec: { team: 'ours', title: 'Cases' } },
    { kind: 'prompt', name: 'greet', spec: { team: 'ours', model: 'sim/echo', messages: [{ role: 'user', content: 'Greet {{name}}.' }] } });
  tokens.lead = (await cluster.admin('POST', 'tokens', { name: 'lead', team: 'ours' })).secret;
  for (const team of ['ours', 'theirs', 'broke']) secrets[team] = (await cluster.key({ team, name: team })).secret;
});
after(() => {
  provider.closeAllConnections();
  provider.close();
  return cluster.stop();
});

test('a response is relayed as it arrives, and ends with the figures of its record', async () => {
  const { upstream, response } = await begin({ as: 'lead' });
  assert.equal(response.headers.get('set-cookie'), null);
  let text = '';
  for await (const piece of response.body.pipeThrough(new TextDecoderStream())) {
    text += piece;
    if (text.includes('First') && !upstream.writableEnded) upstream.end(`${USAGE}data: [DONE]\n\n`);
  }
  const figures = figuresOf(text);
  assert.deepEqual([figures.key, figures.provider, figures.input_tokens, figures.output_tokens, figures.cost_usd], ['ours', 'mock', 10, 20, '0.00005']);
  const record = await recorded(response.headers.get('x-request-id'));
  assert.deepEqual([record.id, record.cost_usd, record.user, record.metadata, record.output], [figures.id, '0.00005', 'lead', { playground: 'lead' }, 'First']);
  assert.ok(figures.first_byte_us > 0 && record.name !== 'internal');
});

test('the call is cancelled when the client leaves', async () => {
  const leaves = new AbortController();
  const { upstream, response } = await begin({ signal: leaves.signal });
  leaves.abort();
  await once(upstream, 'close');
  assert.equal((await recorded(response.headers.get('x-request-id'))).client_left, true);
});

test('a stream that breaks has an error and does not look complete', async () => {
  const { upstream, response } = await begin();
  upstream.destroy();
  const text = await response.text();
  assert.match(text, /First[^]*"error"/);
  assert.doesNotMatch(text, /\[DONE\]/);
  assert.notEqual(figuresOf(text).code, '');
});

test('a client that reads late holds the provider back, and loses nothing', async () => {
  const { upstream, response } = await begin();
  const piece = chunk({ content: 'x'.repeat(60000) });
  let pieces = 0;
  // Only the absence of a drain shows that every buffer on the way is full.
  const drains = () => once(upstream, 'drain', { signal: AbortSignal.timeout(500) }).then(() => true, () => false);
  do pieces++; while (pieces < 2000 && (upstream.write(piece) || await drains()));
  assert.ok(pieces < 2000, 'the gateway buffers without limit');
  upstream.end(`${USAGE}data: [DONE]\n\n`);
  const text = await response.text();
  assert.equal(text.split('"content":"xxx').length - 1, pieces);
  assert.equal(figuresOf(text).code, '');
});

test('only an admin or the admin of its team charges a key by name', async () => {
  for (const [status, query, options] of [
    [200, 'key=theirs', {}], [404, 'key=none', {}], [400, '', {}], [400, `key=${secrets.ours}`, {}], [400, 'key=ours', { secret: secrets.ours }],
    [200, 'key=ours', { as: 'lead' }], [404, 'key=theirs', { as: 'lead' }],
    [403, 'key=ours', { as: 'viewer' }], [200, '', { as: 'viewer', secret: secrets.ours }], [403, '', { as: 'viewer', secret: 'qk-wrong' }],
  ]) {
    const response = await play(query, HELLO, options);
    const text = await response.text();
    assert.equal(response.status, status, `${query} ${JSON.stringify(options)}: ${text}`);
    assert.ok(!text.includes(secrets.ours));
  }
});

test('someone who logs in with a key is charged to it, and cannot name another', async () => {
  await cluster.admin('PUT', 'settings/self_service', { enabled: true });
  tokens.self = secrets.ours;
  assert.equal(figuresOf(await (await play('', HELLO, { as: 'self' })).text()).key, 'ours');
  assert.equal((await play('key=theirs', HELLO, { as: 'self' })).status, 400);
});

test("the key's budgets, guardrails and revocation apply", async () => {
  const refusal = async (query, body = HELLO) => (await (await play(query, body)).json()).error?.code;
  assert.equal(await refusal('key=broke'), 'budget_exceeded');
  await cluster.apply({ kind: 'guardrail', name: 'no-hello', spec: { match: { team: 'theirs' }, checks: [{ type: 'regex', deny: ['Hello'], action: 'block' }] } });
  assert.equal(await refusal('key=theirs'), 'guardrail_blocked');
  await cluster.admin('POST', 'keys/theirs/revoke');
  assert.equal(await refusal('key=theirs'), 'key_revoked');
  assert.equal(await refusal('key=ours', { stream: true }), 'invalid_request');
});

test('a stored prompt is expanded and recorded with its version', async () => {
  const response = await play('key=ours&prompt=greet@1', { variables: { name: 'Ada' } });
  assert.match((await response.json()).choices[0].message.content, /Greet Ada/);
  const record = await recorded(response.headers.get('x-request-id'));
  assert.deepEqual([record.prompt, record.prompt_version], ['greet', 1]);
  assert.equal((await play('key=broke&prompt=greet@1', {})).status, 404);
  assert.equal((await play('key=ours&prompt=../chat', {})).status, 400);
});

test('an item is created, replaced and deleted', async () => {
  const items = async () => (await cluster.admin('GET', 'datasets/cases/items')).items.map((x) => [x.id, x.input, x.expected, x.trace]);
  await cluster.admin('PUT', 'datasets/cases/items?id=a%26b', { input: { city: 'Oslo' }, expected: 'Norway', trace: 't1' });
  const created = Date.now(); // Items are listed by their times, which have whole milliseconds.
  await cluster.until('the next millisecond has begun', async () => Date.now() > created);
  await cluster.admin('PUT', 'datasets/cases/items?id=0', { input: '12' });
  assert.deepEqual(await items(), [['a&b', { city: 'Oslo' }, 'Norway', 't1'], ['0', '12', null, '']]);
  await cluster.admin('PUT', 'datasets/cases/items?id=a%26b', { input: { city: 'Oslo' }, expected: null });
  assert.deepEqual((await items())[0], ['a&b', { city: 'Oslo' }, null, 't1']);
  await cluster.admin('DELETE', 'datasets/cases/items?id=a%26b');
  assert.deepEqual(await items(), [['0', '12', null, '']]);
  for (const [status, ...call] of [
    [404, 'DELETE', 'datasets/cases/items?id=a%26b'], [400, 'DELETE', 'datasets/cases/items'], [404, 'PUT', 'datasets/none/items?id=x', { input: 'x' }],
    ...[{}, [], { input: null }, { input: 'x', output: 'y' }, { input: 'x', trace: 1 }, { input: 'x'.repeat(330000) }].map((body) => [400, 'PUT', 'datasets/cases/items?id=x', body]),
    [403, 'PUT', 'datasets/cases/items?id=x', { input: 'x' }, { as: 'viewer' }],
  ]) assert.equal((await send(...call)).status, status, JSON.stringify(call).slice(0, 100));
});
