// Replays recorded provider responses, complete and streamed, to clients of all four dialects. All must decode the same content,
// and a client of the provider's own dialect must get the original bytes.
import assert from 'node:assert';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import test from 'node:test';
import { dialects } from '../lib/dialects.mjs';
import { world } from '../lib/provider.mjs';
import { outsideData } from '../lib/outside.mjs';

const { file: folder, missing } = outsideData('fixtures');
const own = { openai: 'chat', responses: 'responses', anthropic: 'messages', gemini: 'gemini' };
const hash = (bytes) => createHash('sha256').update(bytes).digest('hex');

// Excludes errors, truncated responses, non-chat endpoints and provider-side tool calls.
const others = /^(cohere|bad-upstreams)\/|err|legacy|error|count-tokens|embed|list|oauth|unexpected-tool|no-ids|native|spliced|custom-tool|reasoning-encrypted|invoke/;

function familyOf(file) {
  if (others.test(file)) return null;
  const [dir] = file.split('/');
  if (dir === 'vertex') return file.includes('claude') ? 'anthropic' : 'gemini';
  return { 'openai-responses': 'responses', anthropic: 'anthropic', gemini: 'gemini', bedrock: 'bedrock' }[dir] ?? 'openai';
}

function read(file) {
  const bytes = fs.readFileSync(path.join(folder, file));
  if (file.endsWith('.json')) return { stream: false, type: 'application/json', body: bytes };
  if (file.endsWith('.bin')) return { stream: true, type: 'application/vnd.amazon.eventstream', body: bytes };
  return { stream: true, type: 'text/event-stream', body: file.endsWith('.ndjson') ? Buffer.from(bytes.toString().trim().split('\n').map((l) => `data: ${l}\n\n`).join('') + (familyOf(file) === 'openai' ? 'data: [DONE]\n\n' : '')) : bytes };
}

test('recorded responses have the same content in every client dialect', { timeout: 240000, skip: missing }, async (t) => {
  let answer;
  const server = http.createServer((q, r) => { q.resume().on('end', () => r.writeHead(200, { 'content-type': answer.type }).end(answer.body)); });
  await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
  t.after(() => { server.close(); server.closeAllConnections(); });
  const url = `http://127.0.0.1:${server.address().port}`;
  const w = await world(t, { openai: { dialect: 'openai', base_url: `${url}/v1` }, responses: { dialect: 'openai', base_url: `${url}/v1`, responses: true }, anthropic: { dialect: 'anthropic', base_url: url }, gemini: { dialect: 'gemini', base_url: url }, bedrock: { dialect: 'bedrock', base_url: url } });
  const ask = async (way, family) => {
    const d = dialects[way], model = `${family}/${family === 'responses' ? 'gpt-codex' : 'm'}`;
    const r = await fetch(`${w.url}${d.pathOf?.(model, answer.stream) ?? d.path}`, { method: 'POST', headers: { authorization: `Bearer ${w.secret}`, ...d.headers }, body: JSON.stringify(d.ask(model, { text: 'x', tools: true }, answer.stream)) });
    assert.equal(r.status, 200, `${way}: ${r.status}`);
    return Buffer.from(await r.arrayBuffer());
  };
  const files = fs.readdirSync(folder, { recursive: true }).filter((f) => /\.(json|sse|ndjson|bin)$/.test(f) && !f.endsWith('.meta.json') && familyOf(f)).sort();
  assert.ok(files.length > 60, `${files.length} recordings`);
  for (const file of files) {
    await t.test(file, async () => {
      const family = familyOf(file);
      answer = read(file);
      const decoded = {};
      for (const way of Object.keys(dialects).filter((k) => dialects[k].ask)) {
        const bytes = await ask(way, family);
        if (way === own[family]) {
          assert.equal(hash(bytes), hash(answer.body), 'its own bytes');
          continue;
        }
        const { text, thoughts, calls, usage } = dialects[way].decode(bytes.toString(), answer.stream);
        decoded[way] = { text, thoughts, calls, usage: usage && [usage.input, usage.cached, usage.output].map((n) => n ?? 0).join() };
        if (decoded[way].usage === '0,0,0') decoded[way].usage = null; // Usage was not reported.
      }
      const [first, ...rest] = Object.values(decoded);
      for (const other of rest) assert.deepEqual(other, first);
    });
  }
});
