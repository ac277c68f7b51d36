// Tests OpenAI's image, audio and moderation APIs and rerank. Key permissions, budgets and guardrails apply to them too.
import assert from 'node:assert';
import http from 'node:http';
import test from 'node:test';
import OpenAI, { toFile } from 'openai';
import { world, refusesList } from '../lib/provider.mjs';

const sound = Buffer.from(Array.from({ length: 300000 }, (_, i) => i % 251));
const picture = Buffer.from('89504e470d0a1a0a', 'hex');
const json = (body) => ({ type: 'application/json', body: JSON.stringify(body) });
const usage = { total_tokens: 1010, input_tokens: 10, output_tokens: 1000, input_tokens_details: { text_tokens: 10, image_tokens: 0 } };
const answers = {
  '/v1/images/generations': (q) => (/"stream":true/.test(q.body)
    ? { type: 'text/event-stream', body: `event: image_generation.completed\ndata: ${JSON.stringify({ type: 'image_generation.completed', b64_json: 'A'.repeat(100000), usage })}\n\n` }
    : json({ created: 1, data: [{ b64_json: 'A'.repeat(600000) }], usage })),
  '/v1/images/edits': () => json({ created: 1, data: [{ b64_json: 'AAAA' }], usage }),
  '/v1/audio/speech': () => ({ type: 'audio/mpeg', body: sound }),
  '/v1/audio/transcriptions': (q) => (/name="response_format"\r\n\r\ntext/.test(q.body) ? { type: 'text/plain; charset=utf-8', body: 'as text\n' }
    : json({ text: 'hello', usage: { type: 'tokens', input_tokens: 14, output_tokens: 45, total_tokens: 59 } })),
  '/v1/moderations': () => json({ id: 'm1', model: 'omni-moderation-latest', results: [{ flagged: false }] }),
  '/v1/rerank': () => json({ results: [{ index: 0, relevance_score: 0.9 }] }),
};

async function vendor(t) {
  const asked = [];
  const server = http.createServer((q, r) => {
    if (refusesList(q, r)) return;
    const parts = [];
    q.on('data', (d) => parts.push(d)).on('end', () => {
      const one = { path: q.url, headers: q.headers, body: Buffer.concat(parts).toString('latin1') };
      asked.push(one);
      const a = answers[q.url]?.(one) ?? { type: 'text/plain', body: 'nothing here' };
      r.writeHead(answers[q.url] ? 200 : 404, { 'content-type': a.type }).end(a.body);
    });
  });
  await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
  t.after(() => { server.close(); server.closeAllConnections(); });
  return { asked, url: `http://127.0.0.1:${server.address().port}/v1` };
}

test('a model name that the gateway inserts is escaped', async (t) => {
  const { asked, url: base } = await vendor(t);
  const { cluster, url, secret } = await world(t, { openai: { dialect: 'openai', base_url: base, api_key: { value: 'of-the-vendor' } } });
  const model = 'a"b\\c', openai = new OpenAI({ apiKey: secret, baseURL: `${url}/v1`, maxRetries: 0 });
  await cluster.apply({ kind: 'route', name: 'omni-moderation-latest', spec: { targets: [{ provider: 'openai', model }] } });
  await cluster.until('the route is known', async () => (await openai.models.list()).data.some((m) => m.id === 'omni-moderation-latest'));
  await openai.moderations.create({ input: 'hello' });
  assert.deepEqual(JSON.parse(asked.at(-1).body), { model, input: 'hello' });
});

test('images, audio, moderations and rerank are proxied', async (t) => {
  const { asked, url: base } = await vendor(t);
  const { cluster, url, secret } = await world(t, { openai: { dialect: 'openai', base_url: base, prices: 'openai', api_key: { value: 'of-the-vendor' } } });
  await cluster.apply({ kind: 'model', name: 'openai/draw', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 0, request_usd: 0.04 } },
    { kind: 'route', name: 'listen', spec: { targets: [{ provider: 'openai', model: 'gpt-4o-transcribe' }] } },
    { kind: 'route', name: 'omni-moderation-latest', spec: { targets: [{ provider: 'openai', model: 'omni-moderation-latest' }] } });
  const client = (apiKey) => new OpenAI({ apiKey, baseURL: `${url}/v1`, maxRetries: 0 });
  const openai = client(secret);
  const last = () => asked.at(-1);
  await cluster.until('the routes are known', async () => (await openai.models.list()).data.some((m) => m.id === 'listen'));

  await t.test('an image is charged by its reported usage', async () => {
    const { data, response } = await openai.images.generate({ model: 'openai/gpt-image-1', prompt: 'a cat', size: '1024x1024' }).withResponse();
    assert.equal(data.data[0].b64_json.length, 600000);
    assert.equal(response.status, 200);
    assert.deepEqual([JSON.parse(last().body).model, last().headers.authorization], ['gpt-image-1', 'Bearer of-the-vendor']);
    let events = 0;
    for await (const event of await openai.images.generate({ model: 'openai/gpt-image-1', prompt: 'a cat', stream: true })) events += event.type === 'image_generation.completed';
    assert.equal(events, 1);
    const rows = await cluster.until('both are in the usage', async () => {
      const { rows: all } = await cluster.admin('GET', 'usage?by=model');
      return all.find((x) => x.model === 'gpt-image-1' && Number(x.requests) === 2);
    });
    assert.deepEqual([Number(rows.output_tokens), Number(rows.input_tokens)], [2000, 20]);
    assert.ok(Number(rows.cost_usd ?? rows.usd ?? rows.cost) > 0.05, JSON.stringify(rows));
  });

  await t.test('multipart uploads and non-JSON responses pass through intact', async () => {
    const edited = await openai.images.edit({ model: 'openai/gpt-image-1', image: await toFile(picture, 'cat.png', { type: 'image/png' }), prompt: 'a hat' });
    assert.equal(edited.data[0].b64_json, 'AAAA');
    assert.match(last().body, /name="model"\r\n\r\ngpt-image-1\r\n/);
    const file = await toFile(sound, 'speech.mp3', { type: 'audio/mpeg' });
    assert.equal((await openai.audio.transcriptions.create({ model: 'listen', file })).text, 'hello');
    assert.match(last().body, /name="model"\r\n\r\ngpt-4o-transcribe\r\n/);
    assert.ok(last().body.includes(sound.toString('latin1')), 'every byte of the file');
    assert.equal(await openai.audio.transcriptions.create({ model: 'listen', file, response_format: 'text' }), 'as text\n');
    const spoken = await openai.audio.speech.create({ model: 'openai/gpt-4o-mini-tts', voice: 'alloy', input: 'hello' });
    assert.equal(spoken.headers.get('content-type'), 'audio/mpeg');
    assert.ok(sound.equals(Buffer.from(await spoken.arrayBuffer())));
  });

  await t.test('moderations work without a model, and rerank works', async () => {
    assert.equal((await openai.moderations.create({ input: 'hello' })).results[0].flagged, false);
    assert.deepEqual(JSON.parse(last().body), { model: 'omni-moderation-latest', input: 'hello' });
    const r = await fetch(`${url}/v1/rerank`, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: '{"query":"a","documents":["b"],"model":"openai\\/rerank-1"}' });
    assert.deepEqual([r.status, (await r.json()).results[0].index, JSON.parse(last().body).model], [200, 0, 'rerank-1']);
  });

  await t.test('ambiguous and malformed requests are refused', async () => {
    const post = async (type, body) => { const r = await fetch(`${url}/v1/images/edits`, { method: 'POST', headers: { authorization: `Bearer ${secret}`, 'content-type': type }, body }); return [r.status, (await r.json()).error.message]; };
    const part = (name, value) => `--B\r\ncontent-disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`;
    const form = 'multipart/form-data; boundary=B';
    assert.match((await post(form, `${part('model', 'openai/a')}${part('model', 'openai/b')}--B--\r\n`))[1], /each field once/);
    assert.match((await post(form, part('model', 'openai/a')))[1], /expected a form/);
    assert.match((await post(form, `${part('prompt', 'x')}--B--\r\n`))[1], /`model` must be/);
    assert.match((await post('application/json', '{"model":"openai/a","model":"openai/b"}'))[1], /each field once/);
    await assert.rejects(openai.images.generate({ model: 'sim/echo', prompt: 'x' }), /requires a provider with the dialect openai/);
  });

  await t.test('model allowlists, budgets and guardrails apply', async () => {
    const narrow = client((await cluster.key({ team: 'a', models: ['listen'] })).secret);
    const file = await toFile(picture, 'x.png');
    await cluster.until('the key is known', async () => (await narrow.audio.transcriptions.create({ model: 'listen', file })).text === 'hello');
    await assert.rejects(narrow.images.edit({ model: 'openai/gpt-image-1', image: file, prompt: 'x' }), { status: 403 });

    await cluster.apply({ kind: 'team', name: 'b', spec: {} }, { kind: 'budget', name: 'b', spec: { match: { team: 'b' }, unit: 'usd', limit: 0.1, clamp: true, window: { every: 'day' } } });
    const poor = client((await cluster.key({ team: 'b' })).secret);
    const draw = (model, more = {}) => poor.images.generate({ model, prompt: 'x', size: '1024x1024', quality: 'low', ...more }).then(() => 200, (e) => e.status);
    await cluster.until('it is known, and two pictures fit', async () => (await draw('openai/draw')) === 200);
    assert.equal(await draw('openai/gpt-image-1', { quality: 'high', n: 10 }), 429, 'ten large ones do not');
    assert.equal(await draw('openai/gpt-image-1', { quality: 'high' }), 429, 'a picture cannot be clamped to what is left');
    assert.equal(await draw('openai/draw'), 200);
    assert.equal(await draw('openai/draw'), 429);
    assert.equal(await draw('openai/nameless'), 400, 'without a price');

    await cluster.apply({ kind: 'guardrail', name: 'clean', spec: { match: { team: 'a' }, checks: [{ type: 'pii' }] } });
    await cluster.until('a form cannot be judged', async () => openai.audio.transcriptions.create({ model: 'listen', file }).then(() => false, (e) => e.status === 403 && /cannot inspect/.test(e.message)));
    assert.equal((await openai.moderations.create({ input: 'hello' })).results[0].flagged, false, 'a text can');
  });
});
