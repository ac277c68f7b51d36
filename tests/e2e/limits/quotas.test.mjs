// Tests that quotas bound what one team stores and sends, and that other teams are not affected.
import assert from 'node:assert';
import { once } from 'node:events';
import http from 'node:http';
import net from 'node:net';
import test, { after, before } from 'node:test';
import { gzipSync } from 'node:zlib';
import { Cluster } from '../lib/cluster.mjs';

const CHAT = '/v1/chat/completions';
const held = []; // The provider's responses to Anthropic's format, which wait for the test.
let cluster, provider, made = 0;

async function send(secret, where, body, { headers, method = body === undefined ? 'GET' : 'POST', c = cluster } = {}) {
  const base = where.startsWith('/admin') ? `http://127.0.0.1:${c.nodes[0].admin}` : c.gatewayUrl(c.nodes[0]);
  const isRaw = Buffer.isBuffer(body) || body instanceof FormData;
  const r = await fetch(base + where, { method, body: isRaw ? body : JSON.stringify(body),
    headers: { authorization: `Bearer ${secret}`, ...(isRaw ? {} : { 'content-type': 'application/json' }), ...headers } });
  return { status: r.status, headers: r.headers, body: await r.json() };
}

async function team(name, quotas, more = {}, c = cluster) {
  await c.apply({ kind: 'team', name, spec: { quotas, ...more } });
  return (await c.key({ team: name, can: ['prompts'] })).secret;
}

function assertRefused({ status, body }, expected, quota) {
  assert.deepEqual([status, body.error?.code], [expected, 'quota_exceeded']);
  assert.match(body.error.message, new RegExp(`raise quotas\\.${quota} `));
}

const chat = (content, model = 'sim/echo') => ({ model, max_tokens: 5, messages: [{ role: 'user', content }] });
const prompt = (key, name, text = 'hi') => send(key, '/api/public/v2/prompts', { name, type: 'text', prompt: text });
const spans = (n, more) => ({ resourceSpans: [{ scopeSpans: [{ spans: Array.from({ length: n }, (_, i) =>
  ({ traceId: 'ab'.repeat(16), spanId: (i + 1).toString(16).padStart(16, '0'), name: 's', ...more })) }] }] });
const gzipped = (key, text) => send(key, '/v1/traces', gzipSync(text), { headers: { 'content-type': 'application/json', 'content-encoding': 'gzip' } });
const quotaOf = async (name, quota, c = cluster) => (await c.admin('GET', `teams/${name}?quotas=true`)).quotas.items.find((q) => q.quota === quota);
const metric = async (name, c = cluster) =>
  Number(new RegExp(`^quorate_${name} (\\d+)`, 'm').exec(await (await fetch(`http://127.0.0.1:${c.nodes[0].admin}/metrics`)).text())[1]);

before(async () => {
  provider = http.createServer((q, r) => q.resume().on('end', () => {
    const reply = (body) => r.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    const usage = { input_tokens: 1, output_tokens: 1 }, [, , kind, id] = q.url.split('/');
    if (q.url.endsWith('/messages')) held.push(() => reply({ id: 'm', type: 'message', role: 'assistant', content: [], stop_reason: 'end_turn', usage }));
    else if (id) reply({ id, deleted: q.method === 'DELETE' });
    else reply({ id: `${{ files: 'file-', batches: 'batch_', responses: 'resp_' }[kind]}${made++}`, status: 'completed', output: [], usage });
  }));
  await once(provider.listen(0, '127.0.0.1'), 'listening');
  cluster = await Cluster.start({ nodes: 1, limits: 'lame_duck: 0s, body: 4MiB, bodies: 8MiB' });
  const mock = { base_url: `http://127.0.0.1:${provider.address().port}/v1`, allow_private: true };
  await cluster.apply({ kind: 'provider', name: 'openai', spec: { dialect: 'openai', responses: true, ...mock } },
    { kind: 'provider', name: 'claude', spec: { dialect: 'anthropic', ...mock } });
});
after(async () => {
  provider.close();
  provider.closeAllConnections();
  await cluster.stop();
});

test('prompts and datasets are refused beyond the quota, even when they are written at once', async () => {
  const key = await team('writers', { prompts: 3, prompt_size: '100KiB', datasets: 1 });
  assertRefused(await prompt(key, 'large', 'x'.repeat(200000)), 403, 'prompt_size');
  const all = await Promise.all([1, 2, 3, 4, 5, 6].map((i) => prompt(key, `w${i}`)));
  assert.deepEqual(all.map((r) => r.status).sort(), [201, 201, 201, 403, 403, 403]);
  assert.ok((await send(key, '/api/public/v2/datasets', { name: 'one' })).status < 300);
  assertRefused(await send(key, '/api/public/v2/datasets', { name: 'two' }), 403, 'datasets');
  assert.equal((await prompt(await team('bystanders', {}), 'b1')).status, 201);
  assert.match((await cluster.ctl('describe', 'team', 'writers')).out, /^QUOTA .*\nprompts +3 +3 +full\nprompt_size +\d+B +100KiB +ok$/m);
  assert.match((await cluster.ctl('quota', 'status')).out, /^writers +datasets +1 +1 +full$/m);
});

test('dataset items and scores are refused beyond their sizes', async () => {
  const key = await team('authors', { dataset_size: '100KiB', score_size: '1KiB' });
  const upload = (n) => send(key, '/v1/datasets/upload', { name: 'd', action: 'append', inputs: Array(n).fill({ q: 'x'.repeat(1000) }) });
  const rate = (n) => send(key, '/v1/feedback/bulk', Array(n).fill({ trace_id: 't', value: 1 }));
  assert.equal((await upload(50)).body.data.num_created_examples, 50);
  assert.equal((await rate(1)).status, 200);
  await cluster.until('both are counted', async () => (await quotaOf('authors', 'dataset_size')).used > 50000 && (await quotaOf('authors', 'score_size')).used > 0);
  assertRefused(await upload(50), 403, 'dataset_size');
  assertRefused(await rate(50), 403, 'score_size');
  const tiny = await send(key, '/v1/datasets/upload', { name: 'd', inputs: Array(50000).fill({}) });
  assert.deepEqual([tiny.status, /limits\.bodies/.test(tiny.body.error.message)], [413, true]);
});

test('a team at its quota can still edit and shrink what it has, and is listed', async () => {
  const key = await team('editors', { dataset_size: '100KiB', score_size: '1KiB' });
  const replace = (n, letter) => send(key, '/v1/datasets/upload', { name: 'd', action: 'update', inputs: Array(n).fill({ q: letter.repeat(10500) }) });
  assert.equal((await replace(9, 'a')).status, 200);
  assert.equal((await replace(9, 'b')).body.data?.num_deleted_examples, 9);
  assert.match((await cluster.ctl('quota', 'status')).out, /^editors +dataset_size .* near$/m);
  await cluster.apply({ kind: 'team', name: 'editors', spec: { quotas: { dataset_size: '20KiB', score_size: '1KiB' } } });
  assertRefused(await replace(10, 'b'), 403, 'dataset_size');
  assert.equal((await replace(5, 'c')).status, 200);

  const score = (id, value) => send(key, '/api/public/scores', { id, traceId: 't', name: 's', value, comment: 'x'.repeat(600) });
  assert.equal((await score('one', 1)).status, 200);
  assert.equal((await score('one', 2)).status, 200);
  const second = await score('two', 1);
  assertRefused(second, 403, 'score_size');
  assert.match(second.body.error.message, /record_keep/);
});

test('a team admin sees the quotas, is bound by them and cannot raise them', async () => {
  await team('led', { keys: 1, users: 1 });
  const { secret } = await cluster.admin('POST', 'tokens', { name: 'lead', team: 'led' });
  const users = (...names) => send(secret, '/admin/v1/apply', { resources: names.map((name) => ({ kind: 'user', name, spec: { team: 'led' } })) });
  assertRefused(await send(secret, '/admin/v1/keys', { team: 'led' }), 403, 'keys');
  assertRefused(await users('u1', 'u2'), 403, 'users');
  assert.equal((await users('u1')).status, 200);
  assert.equal((await send(secret, '/admin/v1/teams/led', { quotas: { keys: 9 } }, { method: 'PATCH' })).body.error.code, 'forbidden');
  const { items } = (await send(secret, '/admin/v1/teams/led?quotas=true')).body.quotas;
  assert.equal(items.find((q) => q.quota === 'audit_entries').used, 1);
  await cluster.admin('PATCH', 'teams/led', { quotas: { keys: 2 } });
  assert.equal((await send(secret, '/admin/v1/keys', { team: 'led' })).status, 201);
});

test('files and batches are refused before they reach the provider', async () => {
  const key = await team('filers', { files: 1, batches: 0 }), form = new FormData();
  form.set('file', new Blob(['text']), 'f.txt');
  const { id } = (await send(key, '/v1/files', form)).body, before = made;
  assertRefused(await send(key, '/v1/files', form), 403, 'files');
  assertRefused(await send(key, '/v1/batches', { input_file_id: id }), 403, 'batches');
  assert.equal(made, before);
  await send(key, `/v1/files/${id}`, undefined, { method: 'DELETE' });
  await cluster.until('there is room again', async () => (await send(key, '/v1/files', form)).status === 200);
});

test("a team's stored responses displace only its own", async () => {
  const [few, many] = [await team('few', { responses: 2 }), await team('many', { responses: 2 })];
  const respond = async (key) => {
    const { id } = (await send(key, '/v1/responses', { model: 'openai/m', input: 'hi' })).body;
    await cluster.until('its owner is recorded', () => cluster.admin('GET', `objects/${id}`));
    return id;
  };
  const ids = [await respond(few), await respond(many), await respond(many), await respond(many)];
  await cluster.until('one is forgotten', async () => (await quotaOf('many', 'responses')).used === 2);
  const known = (await cluster.admin('GET', 'objects')).items.map((o) => o.name);
  assert.deepEqual(ids.map((id) => known.includes(id)), [true, false, true, true]);
});

test('each team has its own room in a budget with `each` that covers an organization', async () => {
  await cluster.apply({ kind: 'org', name: 'o', spec: {} },
    { kind: 'budget', name: 'users', spec: { match: { org: 'o' }, each: 'user', unit: 'requests', limit: 9, window: { every: 'day' } } });
  const [a, b] = [await team('each-a', { each_values: 1 }, { org: 'o' }), await team('each-b', { each_values: 1 }, { org: 'o' })];
  const as = (key, user) => send(key, CHAT, chat('hi'), { headers: { 'x-quorate-user': user } });
  assert.equal((await as(a, 'a1')).status, 200);
  for (const user of ['a2', 'a3']) {
    const { status, body } = await as(a, user);
    assert.deepEqual([status, body.error.code], [429, 'budget_exceeded']);
    assert.match(body.error.message, /^This service cannot take more [^.]*\. Quota each_values reached: .* raise quotas\.each_values /);
  }
  await cluster.apply({ kind: 'budget', name: 'jobs', spec: { match: { org: 'o' }, each: 'tag.job', unit: 'requests', limit: 9, window: { every: 'day' } } });
  const invalid = await send(b, CHAT, chat('hi'), { headers: { 'x-quorate-metadata': JSON.stringify({ job: 'a\0b' }) } });
  assert.deepEqual([invalid.status, /must be UTF-8/.test(invalid.body.error.message)], [400, true]);
  assert.equal((await as(b, 'b1')).status, 200);
});

test('a team above an ingestion rate gets 429 from every SDK endpoint', async () => {
  const [counted, weighed] = [await team('counted', { spans_per_second: 1 }), await team('weighed', { ingest_size_per_second: '1KiB' })];
  assert.equal((await send(counted, '/v1/traces', spans(500))).status, 200);
  for (const where of ['/v1/traces', '/v1/logs', '/api/public/ingestion', '/api/public/scores', '/v1/projects/p/spans', '/custom/v1/log', '/v1/feedback']) {
    const r = await send(counted, where, {});
    assertRefused(r, 429, 'spans_per_second');
    assert.ok(Number(r.headers.get('retry-after')) > 1);
  }
  assert.equal((await gzipped(weighed, `{"resourceSpans":[]${' '.repeat(100000)}}`)).status, 200);
  assertRefused(await send(weighed, '/v1/traces', spans(1)), 429, 'ingest_size_per_second');
  assert.equal((await send(counted, CHAT, chat('hi'))).status, 200);
  await cluster.until('the refusal is on record', async () => (await cluster.admin('GET', 'requests?team=counted&text=spans_per_second')).items.length > 0);
});

test('decompressing and parsing a batch counts against limits.bodies', async () => {
  const key = await team('packers', {}), empty = (n) => `{"resourceSpans":[{"scopeSpans":[{"spans":[${'{},'.repeat(n)}{}]}]}]}`;
  const { status, body } = await gzipped(key, empty(300000));
  assert.deepEqual([status, /limits\.bodies/.test(body.error.message)], [413, true]);
  assert.equal((await gzipped(key, empty(30000))).body.partialSuccess.rejectedSpans, 30001);
  await cluster.until('the memory is released', async () => await metric('bodies_bytes') === 0);
});

test("copies of a body count against limits.bodies and the team's part of it", async () => {
  await cluster.apply({ kind: 'route', name: 'either', spec: { targets: [{ provider: 'openai', model: 'm' }, { provider: 'claude', model: 'm' }] } });
  const [small, large] = [await team('small', { body_memory: '1MiB' }), await team('large', {})];
  const ask = (key, chars) => send(key, CHAT, chat('x'.repeat(chars), 'claude/m'));
  const waiting = [ask(small, 1 << 20)]; // It is above the quota, but alone.
  await cluster.until('the first waits', async () => held.length === 1);
  assert.ok(await metric('bodies_bytes') > 2 << 20, 'the translation is counted');
  assertRefused(await ask(small, 100000), 429, 'body_memory');
  const { error } = (await ask(large, 3 << 20)).body; // The body alone would fit.
  assert.equal(error.code, 'overloaded');
  assert.match(error.message, /too many large requests.*limits\.bodies/);
  const spared = send(large, '/v1/messages', chat('x'.repeat(3 << 20), 'either'));
  await cluster.until('it fails over to the target that needs no copy', async () => held.length === 2);
  held.pop()();
  assert.equal((await spared).status, 200);
  waiting.push(ask(large, 100000));
  await cluster.until('the second waits', async () => held.length === 2);
  for (const reply of held.splice(0)) reply();
  assert.deepEqual((await Promise.all(waiting)).map((r) => r.status), [200, 200]);
  await cluster.until('the memory is released', async () => await metric('bodies_bytes') === 0);
});

test('a WebSocket frame is refused on its header, and an incomplete message counts against limits.bodies', async () => {
  const key = await team('sockets', {});
  const begin = async (bytes) => {
    const s = net.connect(cluster.nodes[0].gateway, '127.0.0.1'), head = Buffer.from([0x81, 0xff, ...Array(12).fill(0)]);
    s.write(`GET /v1/responses HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer ${key}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n` +
      'Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n');
    assert.match(String((await once(s, 'data'))[0]), /^HTTP\/1.1 101/);
    head.writeUInt32BE(bytes, 6);
    s.write(head);
    return s;
  };
  const refused = await begin((4 << 20) + 1);
  assert.equal((await once(refused, 'data'))[0].readUInt16BE(2), 1009);
  refused.destroy();
  const partial = await begin(4 << 20);
  partial.write(Buffer.alloc(200000, 32));
  await cluster.until('it is counted', async () => await metric('bodies_bytes') === 200000);
  partial.destroy();
  await cluster.until('the memory is released', async () => await metric('bodies_bytes') === 0);
});

test('an analyst sees figures but no recorded content', async () => {
  const key = await team('recorded', {}, { record_content: true });
  const [analyst, viewer] = await Promise.all(['analyst', 'read'].map(async (role) => (await cluster.admin('POST', 'tokens', { name: role, role })).secret));
  const id = (await send(key, CHAT, chat('private'))).headers.get('x-request-id');
  await send(key, '/v1/traces', spans(1, { status: { code: 2, message: 'private' }, attributes: [{ key: 'note', value: { stringValue: 'private' } }] }));
  for (const where of [`requests/${id}`, 'requests?team=recorded&kind=request&content=1', 'requests?team=recorded&kind=span']) {
    await cluster.until('a viewer sees the content', async () => JSON.stringify((await send(viewer, `/admin/v1/${where}`)).body).includes('private'));
    const text = JSON.stringify((await send(analyst, `/admin/v1/${where}`)).body);
    assert.match(text, /"cost_usd".*"content_hidden":true/);
    assert.doesNotMatch(text, /private/);
  }
  for (const [where, status] of [['requests?text=private', 403], ['datasets/d/items', 403], ['requests/sums?by=team', 200], ['usage', 200]]) {
    assert.equal((await send(analyst, `/admin/v1/${where}`)).status, status, where);
  }
  assert.equal((await send(analyst, '/admin/v1/keys', { team: 'recorded' })).status, 403);
});
