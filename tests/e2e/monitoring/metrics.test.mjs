// Tests that the Prometheus metrics are well formed, that the Grafana dashboard and alert rules use only existing metrics, and
// that traces are exported.
import assert from 'node:assert';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import http from 'node:http';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { heavyProgram } from '../lib/outside.mjs';

const root = path.resolve(import.meta.dirname, '../../..');

// Parses the exposition format. Every sample must be well formed, unique, and preceded by its TYPE line.
function parse(text) {
  const types = new Map(), series = new Map();
  for (const line of text.trimEnd().split('\n')) {
    const type = /^# TYPE (\w+) (counter|gauge|histogram)$/.exec(line);
    if (type) { assert.ok(!types.has(type[1]), `${type[1]} twice`); types.set(type[1], type[2]); continue; }
    if (line.startsWith('# HELP ')) continue;
    const m = /^(\w+)(\{(?:\w+="(?:[^"\\\n]|\\["\\n])*",?)+\})? (-?[0-9.]+)$/.exec(line);
    assert.ok(m, `not understood: ${line}`);
    const name = types.has(m[1]) ? m[1] : m[1].replace(/_(bucket|sum|count)$/, '');
    assert.ok(types.has(name), `no type: ${line}`);
    assert.ok(!series.has(m[1] + (m[2] ?? '')), `twice: ${line}`);
    series.set(m[1] + (m[2] ?? ''), Number(m[3]));
  }
  return { types, series };
}

test('metrics cover the Grafana dashboard and alert rules, and traces are exported', { timeout: 120000 }, async (t) => {
  const posts = [];
  let refuse = 1; // Refuse the first batch to test the retry.
  const backend = http.createServer((q, a) => {
    let body = '';
    q.on('data', (d) => { body += d; });
    q.on('end', () => { if (refuse-- > 0) { a.writeHead(503).end(); return; } posts.push({ headers: q.headers, body: JSON.parse(body) }); a.writeHead(200).end('{}'); });
  });
  await new Promise((r) => { backend.listen(0, '127.0.0.1', r); });
  t.after(() => backend.close());
  const headers = path.join(fs.mkdtempSync(path.join(os.tmpdir(), 'traces-')), 'headers');
  t.after(() => fs.rmSync(path.dirname(headers), { recursive: true }));
  fs.writeFileSync(headers, 'authorization: Bearer abc\n');
  const c = await Cluster.start({ nodes: 1, more: `traces: {export: "http://127.0.0.1:${backend.address().port}/v1/traces", headers_file: ${headers}, names: openinference, encoding: json}` });
  t.after(() => c.stop());
  await c.apply({ kind: 'team', name: 'dev', spec: {} });
  const { secret } = await c.key({ team: 'dev' });
  const ask = (model) => fetch(`${c.gatewayUrl(c.nodes[0])}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}`, traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01' }, body: JSON.stringify({ model, messages: [{ role: 'user', content: 'Hello' }] }) });
  await c.until('the key is known', async () => (await ask('sim/echo')).status === 200);
  assert.notEqual((await ask('sim/none "x"\n')).status, 200);

  const admin = `http://127.0.0.1:${c.nodes[0].admin}`;
  const all = () => fetch(`${admin}/admin/v1/metrics`, { headers: { authorization: `Bearer ${fs.readFileSync(path.join(c.dir, 'admin.token'), 'utf8').trim()}` } }).then((a) => a.text());
  assert.equal((await fetch(`${admin}/admin/v1/metrics`)).status, 401);
  assert.ok(!(await (await fetch(`${admin}/metrics`)).text()).includes('team=')); // Team names require a token.
  const found = await c.until('the request is counted', async () => {
    const m = parse(await all());
    return [...m.series].some(([k]) => k.startsWith('quorate_model_requests_total') && k.includes('team="dev"') && k.includes('status="200"')) && m;
  });
  assert.ok([...found.series].some(([k, v]) => k.startsWith('quorate_request_seconds_bucket') && k.includes('le="+Inf"') && v > 0));

  const rules = fs.readFileSync(path.join(root, 'packaging/observe/rules.yml'), 'utf8');
  const dashboard = JSON.parse(fs.readFileSync(path.join(root, 'packaging/observe/grafana.json'), 'utf8'));
  const exprs = [...dashboard.panels.flatMap((p) => p.targets.map((x) => x.expr)), ...[...rules.matchAll(/expr: (.*)/g)].map((m) => m[1])];
  assert.ok(exprs.length > 20);
  for (const e of exprs) for (const [name] of e.matchAll(/quorate_\w+/g)) assert.ok(found.types.has(name.replace(/_(bucket|sum|count)$/, '')), `${name} in ${e}`);
  await t.test('promtool accepts them', { skip: heavyProgram('promtool', spawnSync('promtool', ['--version']).status === 0).missing }, async () => {
    assert.equal(spawnSync('promtool', ['check', 'rules', path.join(root, 'packaging/observe/rules.yml')]).status, 0);
    assert.equal(spawnSync('promtool', ['check', 'metrics'], { input: await all() }).status, 0);
  });

  const spans = await c.until('the spans have come', async () => { const s = posts.flatMap((p) => p.body.resourceSpans[0].scopeSpans[0].spans); return s.length >= 2 && s; });
  assert.equal(posts[0].headers.authorization, 'Bearer abc');
  const good = spans.find((s) => s.status.code === 1), attrs = Object.fromEntries(good.attributes.map((a) => [a.key, Object.values(a.value)[0]]));
  assert.deepEqual([good.traceId, good.parentSpanId, good.name], ['0af7651916cd43dd8448eb211c80319c', 'b7ad6b7169203331', 'chat sim/echo']);
  assert.deepEqual([attrs['gen_ai.provider.name'], attrs['gen_ai.response.model'], attrs['quorate.team'], attrs['openinference.span.kind']], ['sim', 'echo', 'dev', 'LLM']);
  assert.ok(spans.some((s) => s.status.code === 2));

  await t.test('the first failed call and an unusable credential change series that already exist', async () => {
    const value = async (name) => parse(await all()).series.get(`quorate_${name}`);
    const failed = await value('calls_failed_total');
    assert.equal(await value('credentials_unusable'), 0);
    await c.apply({ kind: 'provider', name: 'broken', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${backend.address().port}`, allow_private: true, api_key: { env: 'QUORATE_SECRET_UNSET' } } });
    assert.ok((await ask('broken/m')).status >= 500);
    await c.until('both are counted', async () => await value('calls_failed_total') === failed + 1 && await value('credentials_unusable') === 1);
  });

  await t.test("a node without records declares the rules' metrics too", async () => {
    await c.kill(c.nodes[0]);
    c.edit(c.nodes[0], (text) => `${text.replace(/^traces: .*/m, '')}records: {size: 0}\n`);
    c.run(c.nodes[0]);
    await c.ready();
    const { types } = parse(await all());
    for (const [name] of exprs.join(' ').matchAll(/quorate_\w+/g)) assert.ok(types.has(name.replace(/_(bucket|sum|count)$/, '')), name);
  });
});
