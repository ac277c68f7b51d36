// Tries every feature between every client API and provider API, with and without streaming. The results must equal the
// table in docs/reference/compatibility.md; UPDATE=1 rewrites that table.
import assert from 'node:assert';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { dialects } from '../lib/dialects.mjs';

const page = path.resolve(import.meta.dirname, '../../../docs/reference/compatibility.md');
const usage = { input: 12, cached: 4, output: 5 };
const bern = { name: 'weather', args: { city: 'Bern' } }, basel = { name: 'weather', args: { city: 'Basel' } };

// What is asked, what the provider must have seen of it, what it answers; `hears` is what the client must get, if not that.
const features = {
  text: { ask: {}, answer: { text: 'Grüezi 😀', end: 'stop' } },
  'tool call': { ask: { tools: true }, answer: { text: 'Let me see.', calls: [bern], end: 'calls' } },
  'parallel tool calls': { ask: { tools: true }, answer: { calls: [bern, basel], end: 'calls' } },
  'tool results': { ask: { tools: true, history: [{ calls: [{ ...bern, result: '12 C' }, { ...basel, result: '14 C' }] }] }, answer: { text: 'mild', end: 'stop' } },
  image: { ask: { image: true }, answer: { text: 'a dot', end: 'stop' } },
  document: { ask: { document: true }, answer: { text: 'empty', end: 'stop' } },
  'structured output': { ask: { schema: true }, answer: { text: '{"city":"Bern"}', end: 'stop' } },
  reasoning: { ask: { effort: 'high' }, answer: { thoughts: 'hm', text: 'so', end: 'stop' } },
  truncation: { ask: { max: 17 }, answer: { text: 'and then', end: 'length' } },
  refusal: { ask: {}, answer: { text: 'I', end: 'refused' } },
  citations: { ask: {}, answer: { text: 'Grüezi 😀, Zürich has 😀 lakes.', source: { url: 'https://example.org/lake', title: 'Lakes', said: 'Zürich has 😀' }, end: 'stop' } },
  'web search': { ask: { search: true }, answer: { text: 'It is Bern.', source: { url: 'https://example.org/bern', title: 'Bern', said: 'Bern' }, end: 'stop' } },
  logprobs: { ask: { odds: true }, answer: { text: 'ab', odds: [-0.25, -1.5], end: 'stop' } },
  error: { ask: {}, refuse: 'the picture is too dark' },
};

class Vendor {
  static async start(dialect) {
    const v = new Vendor();
    v.server = http.createServer(async (req, res) => {
      const parts = [];
      for await (const p of req) parts.push(p);
      try {
        v.seen = dialect.asked(JSON.parse(Buffer.concat(parts).toString()), req.url);
      } catch (e) {
        return res.writeHead(500).end(`${e}: ${Buffer.concat(parts)}`);
      }
      if (v.next.refuse) return res.writeHead(400, { 'content-type': 'application/json' }).end(JSON.stringify(dialect.refusal(v.next.refuse)));
      const { type, body } = dialect.answer({ ...v.next.answer, formed: v.next.ask.schema, usage }, v.seen.stream);
      return res.writeHead(200, { 'content-type': type }).end(body);
    });
    await new Promise((ok) => v.server.listen(0, '127.0.0.1', ok));
    v.url = dialect.base(`http://127.0.0.1:${v.server.address().port}`);
    return v;
  }

  stop() {
    this.server.closeAllConnections();
    return new Promise((ok) => this.server.close(ok));
  }
}

function check(feature, seen, heard) {
  const { ask, answer, refuse } = feature;
  if (refuse) return assert.match(heard.error, new RegExp(refuse));
  for (const what of ['image', 'document', 'tools', 'schema']) if (ask[what]) assert.ok(seen[what], `the provider has not seen: ${what}`);
  if (ask.effort) assert.equal(seen.effort, ask.effort);
  if (ask.max) assert.equal(seen.max, ask.max);
  if (ask.odds) assert.equal(seen.odds, 1);
  if (ask.search) assert.ok(seen.search, 'the provider is not asked to search');
  if (ask.history) assert.deepEqual(seen.results, ask.history[0].calls.map((c) => c.result));
  assert.match(seen.text, /Be brief[^]*the question/);
  assert.deepEqual({ text: heard.text, calls: heard.calls, end: heard.end, usage: heard.usage }, { text: answer.text ?? '', calls: answer.calls ?? [], end: answer.end, usage });
  assert.deepEqual(heard.odds ?? [], answer.odds ?? []);
  assert.deepEqual(heard.source && { said: answer.source.said, ...heard.source }, answer.source ?? null); // Some say no place.
  return assert.equal(heard.thoughts, answer.thoughts ?? '');
}

async function tryOne(w, way, family, name, stream) {
  const feature = features[name], vendor = w.vendors[family];
  vendor.next = feature;
  vendor.seen = null;
  const d = dialects[way], model = `${family}/${dialects[family].model ?? 'claude-opus-5'}`;
  const asked = d.ask(model, { text: 'the question', ...feature.ask }, stream);
  if (!asked) return '–';
  const r = await fetch(`${w.url}${d.pathOf?.(model, stream) ?? d.path}`, { method: 'POST', headers: { authorization: `Bearer ${w.key}`, 'content-type': 'application/json', ...d.headers }, body: JSON.stringify(asked) });
  const text = await r.text();
  assert.ok(r.status !== 200 || vendor.seen, text);
  if (r.status === 400 && !vendor.seen) { // Only what one side does not know.
    assert.match(d.decode(text, false).error, /cannot be used with this model/);
    return 'refused';
  }
  check(feature, vendor.seen, d.decode(text, stream && r.status === 200));
  return r.headers.get('x-quorate-ignored') ? `without ${r.headers.get('x-quorate-ignored')}` : 'works';
}

test('the matrix', { timeout: 240000 }, async (t) => {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  const w = { url: cluster.gatewayUrl(cluster.nodes[0]), vendors: {} };
  await cluster.apply({ kind: 'team', name: 'a', spec: {} });
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  for (const [name, d] of Object.entries(dialects).filter(([, d]) => d.dialect)) {
    w.vendors[name] = await Vendor.start(d);
    t.after(() => w.vendors[name].stop());
    await cluster.apply({ kind: 'provider', name, spec: { dialect: d.dialect, base_url: w.vendors[name].url, ...d.spec } });
  }
  w.key = (await cluster.key({ team: 'a' })).secret;
  await cluster.until('the gateway knows the key', async () => (await fetch(`${w.url}/v1/models`, { method: 'HEAD', headers: { authorization: `Bearer ${w.key}` } })).status === 200);
  const ways = Object.keys(dialects).filter((k) => dialects[k].ask), families = Object.keys(w.vendors);
  const cells = {};
  for (const way of ways) {
    for (const family of families) {
      await t.test(`${way} to ${family}`, async (tt) => {
        for (const name of Object.keys(features)) {
          await tt.test(name, async () => {
            const results = [await tryOne(w, way, family, name, false), await tryOne(w, way, family, name, true)];
            assert.equal(results[0], results[1], 'streamed and not');
            cells[`${name} ${way} ${family}`] = results[0];
          });
        }
      });
    }
  }
  const names = Object.keys(features);
  // The page lists only the exceptions. A feature that the client's API lacks is none.
  const rows = ways.flatMap((way) => families.flatMap((family) => {
    const results = names.map((name) => [name, cells[`${name} ${way} ${family}`]]);
    const refused = results.filter(([, result]) => result === 'refused').map(([name]) => name);
    const limited = results.filter(([, result]) => !['works', 'refused', '–'].includes(result)).map((pair) => pair.join(' '));
    const pair = `${dialects[way].name} → ${dialects[family].name}`;
    return refused.length + limited.length === 0 ? [] : [`| ${pair} | ${refused.join(', ')} | ${limited.join(', ')} |`];
  }));
  const table = [`The features are: ${names.join(', ')}.`, '', '| client → provider | refused | limited |', '|---|---|---|', ...rows].join('\n');
  const old = fs.readFileSync(page, 'utf8');
  const generated = /^The features are: [^]*?\| client[^]*?(?=\n\n)/m;
  assert.match(old, generated);
  const now = old.replace(generated, table);
  if (process.env.UPDATE) fs.writeFileSync(page, now);
  assert.equal(process.env.UPDATE ? now : old, now, 'docs/reference/compatibility.md is out of date: UPDATE=1 writes it');
});
