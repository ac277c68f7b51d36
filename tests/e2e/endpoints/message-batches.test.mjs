// Tests Anthropic's files and message batches with its SDK. Amounts come from Anthropic's price page.
import assert from 'node:assert/strict';
import http from 'node:http';
import { buffer } from 'node:stream/consumers';
import test from 'node:test';
import Anthropic, { toFile } from '@anthropic-ai/sdk';
import { world, refusesList } from '../lib/provider.mjs';

const model = 'claude-haiku-4-5';
const request = (custom_id, more) => ({ custom_id, params: { model, max_tokens: 10000, messages: [{ role: 'user', content: 'Hi' }], ...more } });
const succeeded = (usage) => ({ custom_id: 'x', result: { type: 'succeeded', message: { type: 'message', model, content: [], usage } } });

// The provider lists the newest object first.
async function anthropic(t) {
  const p = { objects: [], results: [], messages: [] };
  const server = http.createServer(async (q, r) => {
    if (refusesList(q, r)) return;
    const reply = (body, status = 200) => r.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    const body = new Response(await buffer(q), { headers: { 'content-type': q.headers['content-type'] ?? '' } }), url = new URL(q.url, p.url);
    if (q.headers['x-api-key'] !== 'own' || !q.headers['anthropic-version']) return reply({ type: 'error', error: { type: 'authentication_error' } }, 401);
    if (url.pathname === '/v1/messages/count_tokens') return reply({ input_tokens: 40 });
    if (url.pathname === '/v1/messages') {
      p.messages.push(await body.json());
      return reply({ type: 'message', content: [], stop_reason: 'end_turn', usage: { input_tokens: 0, output_tokens: 0 } });
    }
    const [, kind, id, tail] = url.pathname.match(/^\/v1\/(files|messages\/batches)(?:\/(\w+))?(?:\/(\w+))?$/), type = kind === 'files' ? 'file' : 'message_batch';
    const found = p.objects.find((o) => o.id === id), all = p.objects.filter((o) => o.type === type);
    if (!id && q.method === 'POST') {
      p.objects.unshift(type === 'file' ? { id: `file_${p.objects.length}`, type, filename: (await body.formData()).get('file').name }
        : { id: `msgbatch_${p.objects.length}`, type, processing_status: 'in_progress', results_url: null, request_counts: { processing: (await body.json()).requests.length, succeeded: 0 } });
      return reply(p.objects[0]);
    }
    if (!id) {
      const from = all.findIndex((o) => o.id === (url.searchParams.get('after_id') ?? url.searchParams.get('page'))) + 1;
      const data = all.slice(from, from + Number(url.searchParams.get('limit') ?? 20)), more = from + data.length < all.length, last_id = data.at(-1)?.id;
      return reply(type === 'file' ? { data, next_page: more ? last_id : null } : { data, has_more: more, first_id: data[0]?.id, last_id });
    }
    if (q.method === 'DELETE') return reply({ id, type: `${type}_deleted` });
    if (tail === 'cancel') found.processing_status = 'canceling';
    if (tail === 'results') return r.writeHead(200, { 'content-type': 'application/binary' }).end(p.results.map((line) => `${JSON.stringify(line)}\n`).join(''));
    return tail === 'content' ? r.writeHead(200, { 'content-type': 'text/plain' }).end('text') : reply(found);
  });
  await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
  t.after(() => { server.close(); server.closeAllConnections(); });
  p.url = `http://127.0.0.1:${server.address().port}`;
  p.end = (id, count) => Object.assign(p.objects.find((o) => o.id === id), { processing_status: 'ended', request_counts: { succeeded: count }, results_url: `${p.url}/v1/messages/batches/${id}/results` });
  return p;
}

test("Anthropic's files and message batches", { timeout: 120000 }, async (t) => {
  const p = await anthropic(t);
  const { cluster, url, secret } = await world(t, { anthropic: { dialect: 'anthropic', prices: 'anthropic', base_url: p.url, api_key: { value: 'own' } } });
  await cluster.apply({ kind: 'team', name: 'b', spec: {} }, { kind: 'budget', name: 'a', spec: { match: { team: 'a' }, unit: 'usd', limit: 0.5, window: { every: 'once' } } });
  const [a, b] = [secret, (await cluster.key({ team: 'b' })).secret].map((apiKey) => new Anthropic({ apiKey, baseURL: url, maxRetries: 0 }));
  await cluster.until('the key is known', () => b.models.list());
  const spent = async () => Number((await cluster.admin('GET', 'budgets/a/status')).spent);
  const ids = async (page) => (await Array.fromAsync(page)).map((o) => o.id);
  const ten = Array.from({ length: 10 }, (_, i) => request(`r${i}`)); // At most 100,000 tokens at $2.50 a million.

  await t.test('a batch is charged its bound, and then its results', async () => {
    const { id } = await a.messages.batches.create({ requests: ten });
    await cluster.until('the bound is charged', async () => await spent() > 0.25);
    await assert.rejects(a.messages.batches.create({ requests: ten }), { status: 429 });
    await assert.rejects(b.messages.batches.retrieve(id), { status: 404 });
    await assert.rejects(b.get(`/v1/messages/batches/${id}/results`), { status: 404 });
    p.results = [succeeded({ input_tokens: 2000, output_tokens: 10000 }), { custom_id: 'y', result: { type: 'errored' } },
      succeeded({ input_tokens: 0, cache_read_input_tokens: 20000, output_tokens: 2000 })];
    p.end(id, 2);
    await cluster.until('the results are charged', async () => { assert.equal(await spent(), 0.032); return true; });
    assert.deepEqual(await Array.fromAsync(await a.messages.batches.results(id)), p.results);
    assert.equal((await a.messages.batches.list()).data[0].results_url, `/v1/messages/batches/${id}/results`);
    await a.messages.batches.delete(id);
    await cluster.until('it is forgotten', async () => (await ids(a.messages.batches.list())).length === 0);
  });

  await t.test('a cancelled batch without results is free, and lists skip other teams', async () => {
    const { id } = await a.messages.batches.create({ requests: ten });
    await cluster.until('the bound is charged', async () => await spent() > 0.25);
    for (let i = 0; i < 3; i++) await b.messages.batches.create({ requests: [request('x')] });
    assert.deepEqual(await ids(a.messages.batches.list({ limit: 1 })), [id]);
    assert.equal((await a.messages.batches.cancel(id)).processing_status, 'canceling');
    p.end(id, 0);
    await cluster.until('the bound is returned', async () => await spent() === 0.032);
  });

  await t.test('a hard budget names the request that has no bound', async () => {
    await assert.rejects(a.messages.batches.create({ requests: [request('x'), request('y', { model: 'claude-opus-4-5' })] }), { status: 400, message: /requests\[1\] names a different model/ });
    await assert.rejects(a.messages.batches.create({ requests: [] }), { status: 400 });
  });

  await t.test('a file belongs to its team', async () => {
    const upload = async (client) => client.beta.files.upload({ file: await toFile(Buffer.from('text'), 'a.txt') });
    const { id, filename } = await upload(a), content = [{ type: 'document', source: { type: 'file', file_id: id } }];
    await upload(b);
    assert.deepEqual([filename, await ids(a.beta.files.list({ limit: 1 })), await (await a.beta.files.download(id)).text()], ['a.txt', [id], 'text']);
    await assert.rejects(b.beta.files.retrieveMetadata(id), { status: 404 });
    await assert.rejects(b.messages.create({ model: `anthropic/${model}`, max_tokens: 9, messages: [{ role: 'user', content }] }), { status: 404 });
    await assert.rejects(b.messages.batches.create({ requests: [request('x', { messages: [{ role: 'user', content }] })] }), { status: 404 });
    await a.messages.create({ model: `anthropic/${model}`, max_tokens: 9, messages: [{ role: 'user', content }] });
    assert.deepEqual(p.messages.map((m) => m.messages[0].content), [content]);
    await a.beta.files.delete(id);
    await cluster.until('it is forgotten', async () => (await ids(a.beta.files.list())).length === 0);
  });
});
