// Tests files and batches stored in a provider account that all teams share. Each team sees only its own, on every node. Also
// tests passthrough of other provider paths.
import assert from 'node:assert';
import http from 'node:http';
import test from 'node:test';
import OpenAI, { toFile } from 'openai';
import { Cluster } from '../lib/cluster.mjs';
import { refusesList } from '../lib/provider.mjs';

// A mock of an OpenAI account that stores files and batches.
async function account(t) {
  const files = new Map(), batches = new Map();
  const asked = [];
  const server = http.createServer((q, r) => {
    if (refusesList(q, r)) return;
    const parts = [];
    q.on('data', (d) => parts.push(d)).on('end', () => {
      const body = Buffer.concat(parts).toString('latin1');
      const [, , what, id, tail] = new URL(q.url, 'http://x').pathname.split('/');
      const all = what === 'files' ? files : batches;
      if (what === 'chat') return r.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify({ id: 'c', object: 'chat.completion', model: 'gpt-4o', usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 },
        choices: [{ index: 0, finish_reason: 'stop', message: { role: 'assistant', content: JSON.parse(body).messages[0].content[1].file.file_id } }] }));
      asked.push({ method: q.method, url: q.url, headers: q.headers });
      const reply = (status, answer, type = 'application/json') => r.writeHead(status, { 'content-type': type }).end(type === 'application/json' ? JSON.stringify(answer) : answer);
      if (!id && q.method === 'GET') return reply(200, { object: 'list', data: [...all.values()].map((x) => x.object), has_more: false, first_id: 'of-anybody', last_id: 'of-anybody' });
      if (!id) {
        const made = `${what === 'files' ? 'file' : 'batch'}-${all.size + 1}`;
        const object = what === 'files' ? { id: made, object: 'file', filename: /filename="([^"]+)"/.exec(body)[1], purpose: 'batch' } : { id: made, object: 'batch', status: 'in_progress', ...JSON.parse(body) };
        all.set(made, { object, text: /\r\n\r\n({.*})\r\n/.exec(body)?.[1] });
        return reply(200, object);
      }
      const found = all.get(id);
      if (!found) return reply(404, { error: { message: `No such object: ${id}` } });
      if (q.method === 'DELETE') { all.delete(id); return reply(200, { id, object: 'file', deleted: true }); }
      if (tail === 'content') return reply(200, found.text, 'application/octet-stream');
      if (what === 'batches') { files.set('file-out', { object: { id: 'file-out', object: 'file' }, text: '{"done":1}' }); Object.assign(found.object, { status: 'completed', output_file_id: 'file-out' }); }
      return reply(200, found.object);
    });
  });
  await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
  t.after(() => { server.close(); server.closeAllConnections(); });
  return { asked, url: `http://127.0.0.1:${server.address().port}/v1` };
}

test('an object stored at a provider belongs to the team that created it', async (t) => {
  const vendor = await account(t);
  const cluster = await Cluster.start({ nodes: 3 });
  t.after(() => cluster.stop());
  await cluster.until('the cluster knows of objects', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  await cluster.apply({ kind: 'provider', name: 'openai', spec: { dialect: 'openai', base_url: vendor.url, api_key: { value: 'of-the-vendor' } } },
    { kind: 'team', name: 'a', spec: {} }, { kind: 'team', name: 'b', spec: {} });
  const key = async (spec) => (await cluster.key(spec)).secret;
  const [a, b, narrow] = [await key({ team: 'a' }), await key({ team: 'b' }), await key({ team: 'a', models: ['gpt-*'] })];
  const client = (apiKey, node = 0) => new OpenAI({ apiKey, baseURL: `${cluster.gatewayUrl(cluster.nodes[node])}/v1`, maxRetries: 0 });
  for (const n of [0, 1, 2]) for (const k of [a, b, narrow]) await cluster.until('the keys are known', async () => client(k, n).models.list().then(() => true));

  const text = '{"custom_id":"1"}';
  const mine = await client(a).files.create({ purpose: 'batch', file: await toFile(Buffer.from(text), 'mine.jsonl') });
  const theirs = await client(b).files.create({ purpose: 'batch', file: await toFile(Buffer.from(text), 'theirs.jsonl') });
  assert.deepEqual([mine.id, mine.filename, theirs.id], ['file-1', 'mine.jsonl', 'file-2']);
  assert.equal(vendor.asked.at(-1).headers.authorization, 'Bearer of-the-vendor');

  for (const node of [2, 1, 0]) {
    const asked = vendor.asked.length;
    assert.equal(await (await client(a, node).files.content(mine.id)).text(), text);
    await assert.rejects(client(b, node).files.retrieve(mine.id), { status: 404 });
    await assert.rejects(client(b, node).files.content(mine.id), { status: 404 });
    await assert.rejects(client(b, node).files.delete(mine.id), { status: 404 });
    await assert.rejects(client(b, node).batches.create({ input_file_id: mine.id, endpoint: '/v1/chat/completions', completion_window: '24h' }), { status: 404 });
    assert.equal(vendor.asked.length, asked + 1, 'the provider is not even asked');
    const { data } = await client(b, node).files.list();
    assert.deepEqual(data.map((f) => f.id), [theirs.id]);
  }

  const batch = await client(a, 1).batches.create({ input_file_id: mine.id, endpoint: '/v1/chat/completions', completion_window: '24h' });
  await assert.rejects(client(b, 2).batches.retrieve(batch.id), { status: 404 });
  const done = await client(a, 2).batches.retrieve(batch.id);
  assert.equal(await (await client(a, 0).files.content(done.output_file_id)).text(), '{"done":1}');
  await assert.rejects(client(b, 0).files.content(done.output_file_id), { status: 404 });
  const read = (key, id, node, model = 'openai/gpt-4o') => client(key, node).chat.completions.create({ model, messages: [{ role: 'user', content: [{ type: 'text', text: 'Sum up.' }, { type: 'file', file: { file_id: id } }] }] });
  await cluster.apply({ kind: 'route', name: 'both', spec: { targets: [{ provider: 'sim', model: 'echo', weight: 99 }, { provider: 'openai', model: 'gpt-4o', weight: 1 }] } });
  for (const node of [0, 1, 2]) {
    await cluster.until('the route is known', async () => { for await (const m of client(a, node).models.list()) if (m.id === 'both') return true; return false; });
    const asked = vendor.asked.length;
    await assert.rejects(read(b, mine.id, node), { status: 404, message: /The file "file-1" was not found/ });
    assert.equal(vendor.asked.length, asked, 'the file of another team is not shown to a model');
    for (const model of ['openai/gpt-4o', 'both']) assert.equal((await read(a, mine.id, node, model)).choices[0].message.content, 'file-1', 'its keeper is asked');
    assert.equal((await read(b, 'file-from-elsewhere', node)).choices[0].message.content, 'file-from-elsewhere');
    await assert.rejects(read(a, mine.id, node, 'sim/echo'), { status: 400, message: /are stored at openai/ });
  }
  assert.equal((await client(a).files.delete(mine.id)).deleted, true);
  await cluster.until('it is gone everywhere', async () => client(a, 2).files.retrieve(mine.id).then(() => false, (e) => e.status === 404));

  await assert.rejects(client(narrow).files.list(), { status: 403 }, 'a list of models cannot judge what is in files');
  await cluster.apply({ kind: 'budget', name: 'b', spec: { match: { team: 'b' }, unit: 'usd', limit: 1, window: { every: 'day' } } });
  await cluster.until('a batch has no bound', async () => client(b).batches.create({ input_file_id: theirs.id, endpoint: '/v1/chat/completions', completion_window: '24h' }).then(() => false, (e) => e.status === 400 && /hard budget/.test(e.message)));
});

test('other provider endpoints are passed through if `paths` allows them', async (t) => {
  const seen = [];
  const vendor = http.createServer((q, r) => {
    if (refusesList(q, r)) return;
    const parts = [];
    q.on('data', (d) => parts.push(d)).on('end', () => {
      seen.push({ line: `${q.method} ${q.url}`, body: Buffer.concat(parts).toString(), headers: q.headers });
      r.writeHead(q.url.includes('/missing') ? 404 : 201, { 'content-type': 'application/vnd.own+json', 'x-own': 'yes' }).end('{"of":"its own"}');
    });
  });
  await new Promise((ok) => { vendor.listen(0, '127.0.0.1', ok); });
  t.after(() => { vendor.close(); vendor.closeAllConnections(); });
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  await cluster.until('the cluster knows of paths', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  const base = `http://127.0.0.1:${vendor.address().port}`;
  await cluster.apply({ kind: 'provider', name: 'own', spec: { dialect: 'openai', base_url: `${base}/v1`, api_key: { value: 'of-the-vendor' }, paths: ['/v1/things*', '/beta/*'] } },
    { kind: 'provider', name: 'claude', spec: { dialect: 'anthropic', base_url: base, api_key: { value: 'of-the-vendor' }, paths: ['/v1/skills'] } },
    { kind: 'provider', name: 'closed', spec: { dialect: 'openai', base_url: base } },
    { kind: 'team', name: 'a', spec: {} }, { kind: 'team', name: 'b', spec: {} });
  const { secret } = await cluster.key({ team: 'a' }), poor = (await cluster.key({ team: 'b' })).secret, narrow = (await cluster.key({ team: 'a', models: ['gpt-*'] })).secret;
  const ask = async (method, path, { key = secret, ...more } = {}) => {
    const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}${path}`, { method, ...more, headers: { authorization: `Bearer ${key}`, ...more.headers } });
    return { status: r.status, text: await r.text(), type: r.headers.get('content-type') };
  };
  await cluster.until('the keys are known', async () => (await ask('GET', '/v1/models', { key: narrow })).status === 200 && (await ask('GET', '/v1/models', { key: poor })).status === 200);

  assert.deepEqual(await ask('PUT', `/own/v1/things/1?limit=2&key=${secret}&after=%26`, { body: '<xml/>', headers: { 'content-type': 'text/xml' } }), { status: 201, text: '{"of":"its own"}', type: 'application/vnd.own+json' });
  assert.deepEqual([seen[0].line, seen[0].body, seen[0].headers.authorization, seen[0].headers['content-type']], ['PUT /v1/things/1?limit=2&after=%26', '<xml/>', 'Bearer of-the-vendor', 'text/xml']);
  assert.equal((await ask('GET', '/own/beta/x')).status, 201);
  assert.equal((await ask('DELETE', '/claude/v1/skills')).status, 201);
  assert.equal((await ask('GET', '/own/v1/things/missing')).status, 404);
  assert.deepEqual(seen.slice(1).map((s) => s.line), ['GET /v1/beta/x', 'DELETE /v1/skills', 'GET /v1/things/missing']);
  assert.equal(seen[2].headers['x-api-key'], 'of-the-vendor');

  const before = seen.length;
  for (const path of ['/own/v1/other', '/own/v1/things/%2e%2e/other', '/own/v1/things%2F..%2Fother', '/closed/v1/things', '/nobody/v1/things', '/own']) assert.equal((await ask('GET', path)).status, 404, path);
  assert.equal((await ask('GET', '/own/v1/things', { key: 'qk-nobody' })).status, 401);
  assert.equal((await ask('GET', '/own/v1/things', { key: narrow })).status, 403, 'a list of models cannot judge it');
  await cluster.apply({ kind: 'budget', name: 'b', spec: { match: { team: 'b' }, unit: 'usd', limit: 1, window: { every: 'day' } } });
  await cluster.until('a hard budget cannot bound it', async () => (await ask('GET', '/own/v1/things', { key: poor })).status === 400);
  assert.equal(seen.filter((s) => s.line === 'GET /v1/other').length, 0);
  assert.ok(seen.length <= before + 20);
});
