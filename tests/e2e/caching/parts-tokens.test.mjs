// Measures how far a part's share of a prompt is off, at a provider that counts with real tokenizers.
// The guide to prompt caching quotes the result. The weights in weigh.c were fitted to other texts.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import http from 'node:http';
import { createRequire } from 'node:module';
import path from 'node:path';
import { json } from 'node:stream/consumers';
import test from 'node:test';
import { awaitKey } from '../lib/cache-misses.mjs';
import { allFeatures, closeConnections } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { APIS, partOf, reportOf } from '../lib/parts.mjs';
import { seeded } from '../lib/respell.mjs';
import { post } from '../lib/vendors/client.mjs';

const inRoot = (...names) => path.join(process.env.QUORATE_ROOT, ...names);
const read = (...files) => files.map((file) => fs.readFileSync(inRoot(file), 'utf8')).join('\n');
const installed = inRoot('build', 'npm-tokenizer', 'installed'), REQUESTS = 40;

test('shares are near those of real tokenizers', { timeout: 600000, skip: !fs.existsSync(installed) && 'the tokenizer is not installed' }, async (t) => {
  const texts = {
    prose: read('SECURITY.md', 'raft/LEDGER.md', 'LICENSE'),
    code: read('base/body/read.c', 'script/gate', 'tests/e2e/lib/cluster.mjs'),
    json: read('packaging/helm/quorate/values.schema.json') + JSON.stringify(JSON.parse(read('tests/e2e/package-lock.json'))).slice(0, 20000),
    chinese: Object.values(JSON.parse(read('tests/e2e/node_modules/typescript/lib/zh-cn/diagnosticMessages.generated.json'))).slice(1000).join(''),
  };
  const count = (name, text) => createRequire(installed)(`gpt-tokenizer/encoding/${name}`).countTokens(text);
  const provider = http.createServer(async (request, response) => {
    const { model, messages } = await json(request), tokens = messages.reduce((sum, m) => sum + 4 + count(model, m.content ?? JSON.stringify(m.tool_calls[0].function)), 0);
    response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify({
      choices: [{ index: 0, message: { role: 'assistant', content: 'Done.' }, finish_reason: 'stop' }], usage: { prompt_tokens: tokens, completion_tokens: 2 } }));
  }).listen(0, '127.0.0.1');
  const cluster = await Cluster.start({ nodes: 1 }), random = seeded(1);
  t.after(async () => { closeConnections(); await cluster.stop(); provider.close(); });
  await allFeatures(cluster);
  await cluster.apply({ kind: 'team', name: 'a', spec: {} }, { kind: 'provider', name: 'p', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${provider.address().port}` } });
  const { secret } = await cluster.key({ team: 'a' });
  await awaitKey(cluster, secret);

  for (const tokenizer of ['o200k_base', 'cl100k_base']) {
    const sent = Array.from({ length: REQUESTS }, () => Object.entries(texts).map(([name, text]) => {
      const n = Math.floor(1000 + random() * 9000), at = Math.floor(random() * (text.length - n));
      return { name, result: text.slice(at, at + n).toWellFormed() };
    }));
    for (const [i, steps] of sent.entries()) {
      const [where, body] = APIS.chat({ model: `p/${tokenizer}`, system: 'Be brief.', task: 'Read.', tools: [], steps });
      assert.equal((await post(cluster.nodes[0].gateway, where, { authorization: `Bearer ${secret}`, 'x-quorate-session': `${i}` }, body)).status, 200);
    }
    const { groups } = await reportOf(cluster, `model=${tokenizer}`, REQUESTS, { group: 'session' });
    for (const [k, name] of Object.keys(texts).entries()) {
      const errors = groups.map((g) => 100 * (partOf(g, `tool results: ${name}`).tokens - count(tokenizer, sent[g.session][k].result)) / g.parts.reduce((sum, p) => sum + p.tokens, 0));
      const mean = errors.reduce((sum, e) => sum + Math.abs(e), 0) / REQUESTS, worst = Math.max(...errors.map(Math.abs));
      t.diagnostic(`${tokenizer}, ${name}: the share is off by ${mean.toFixed(1)} percentage points on average, and ${worst.toFixed(1)} at most`);
      assert.ok(mean < 5 && worst < 12, name);
    }
  }
});
