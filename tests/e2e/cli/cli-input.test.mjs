// Tests that quoratectl honours or reports its input and shows a server's reasons, against mock servers.
import assert from 'node:assert';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { here } from '../lib/here.mjs';

const binary = process.env.QUORATECTL ?? path.resolve(here, '../../build/dev/bin/quoratectl');
const env = { ...process.env, LANGFUSE_PUBLIC_KEY: 'pk', LANGFUSE_SECRET_KEY: 'sk', HELICONE_API_KEY: 'sk', QUORATE_KEY: 'qk' };
const ctl = (...args) => new Promise((ok) => {
  execFile(binary, args, { env }, (e, out, err) => ok({ code: e ? e.code : 0, out, err }));
});

// Starts a server that responds with reply(url) and records the URLs that it was asked for.
async function mock(t, reply, status = 200) {
  const seen = [];
  const server = http.createServer(async (q, r) => {
    await q.toArray();
    seen.push(q.url);
    r.writeHead(status).end(JSON.stringify(reply(q.url)));
  }).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  return { url: `http://127.0.0.1:${server.address().port}`, seen };
}

function tempFile(t, content) {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-cli-'));
  t.after(() => fs.rmSync(dir, { recursive: true }));
  fs.writeFileSync(path.join(dir, 'file'), content);
  return path.join(dir, 'file');
}

for (const product of ['langfuse', 'helicone']) {
  test(`import ${product} sends every request through --proxy`, async (t) => {
    const [source, gateway, store] = await Promise.all([0, 1, 2].map(() => mock(t, () => ({ data: [] }))));
    const proxy = await mock(t, (url) => {
      if (/helicone-dataset\/query|datasets\?/.test(url)) return { data: [{ id: 'd', name: 'sums' }] };
      return { data: url.includes('helicone-dataset/d/') ? [{ id: 'r', signed_url: { data: `${store.url}/r` } }] : [] };
    });
    const r = await ctl('import', product, source.url, gateway.url, '--proxy', proxy.url);
    assert.equal(r.code, 0, r.err);
    assert.deepEqual([...source.seen, ...gateway.seen, ...store.seen], []);
    const expected = product === 'helicone' ? [source, gateway, store] : [source, gateway];
    assert.deepEqual(new Set(proxy.seen.map((url) => new URL(url).origin)), new Set(expected.map(({ url }) => url)));
  });
}

test('prices import reports the prices that do not fit into a price list', async (t) => {
  const name = (i) => `model-${String(i).padStart(4, '0')}-${'x'.repeat(40)}`;
  const prices = Array.from({ length: 5000 }, (_, i) => [name(i), { litellm_provider: 'openai', input_cost_per_token: 1e-6, output_cost_per_token: 2e-6 }]);
  const node = await mock(t, () => ({ items: [], results: [] }));
  const r = await ctl('prices', 'import', tempFile(t, JSON.stringify(Object.fromEntries(prices))), '--endpoint', node.url, '--token-file', tempFile(t, 'token'));
  assert.equal(r.code, 0, r.err);
  const imported = Number(/imported (\d+) prices/.exec(r.out)[1]);
  assert.match(r.err, new RegExp(`warning: ${5000 - imported} prices were not imported, starting with openai/${name(imported)}:`));
});

test("a rejected login shows the server's reason", async (t) => {
  const node = await mock(t, () => ({ error: { code: 'unauthorized', message: 'The login was rejected: wrong audience.' } }), 401);
  const r = await ctl('get', 'teams', '--endpoint', node.url, '--token-file', tempFile(t, 'a.b.c'));
  assert.equal(r.code, 1);
  assert.match(r.err, /was rejected by http:\S+ The login was rejected: wrong audience\./);
});
