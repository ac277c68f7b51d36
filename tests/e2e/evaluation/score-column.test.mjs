// Tests that totals and pages by a score agree with the scores that were sent, however these name their target, and while they change.
import assert from 'node:assert/strict';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { random } from '../lib/query-model.mjs';
import { keyIsKnown, post, teamsWithKeys, untilJoined } from '../lib/records.mjs';

const g = random(Number(process.env.SEED ?? 1));

test('scores as a column', async (t) => {
  const c = await Cluster.start({ nodes: 3 });
  t.after(() => c.stop());
  const keys = await teamsWithKeys(c, { app: {}, other: {} }), calls = [];
  keys.app = (await c.key({ team: 'app', can: ['delete'] })).secret;
  await keyIsKnown(c, keys.app);
  const send = (path, body, key = keys.app) => post(c, g.pick(c.nodes), key, path, body);
  const query = async (q) => {
    const result = await c.admin('POST', 'query', q, g.pick(c.nodes));
    assert.equal(result.warning, undefined);
    return result;
  };

  // Makes a request, alone or with a span, and returns the ways to name it.
  async function call(i) {
    const traceId = g.hex(32), spanId = g.hex(16), from = Date.now(), hasSpan = i % 3 > 0, hasParent = i % 2 > 0;
    const response = await fetch(`${c.gatewayUrl(g.pick(c.nodes))}/v1/chat/completions`, { method: 'POST',
      headers: { authorization: `Bearer ${keys.app}`, 'x-quorate-session': `s${i}`, ...(hasParent && { traceparent: `00-${traceId}-${spanId}-01` }) },
      body: JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: 'word '.repeat(3 * i + 1) }] }) });
    const { id, usage } = await response.json(), request = response.headers.get('x-request-id');
    const attributes = Object.entries({ 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': 'sim/echo', 'gen_ai.response.id': id,
      'gen_ai.usage.input_tokens': usage.prompt_tokens, 'gen_ai.usage.output_tokens': usage.completion_tokens }).map(([key, v]) => ({ key, value: { stringValue: String(v) } }));
    const spans = [{ traceId, spanId, name: 'chat', startTimeUnixNano: `${from}000000`, endTimeUnixNano: `${Date.now() + 1}000000`, attributes }];
    if (hasSpan) await send('/v1/traces', { resourceSpans: [{ scopeSpans: [{ spans }] }] });
    const ways = [{ traceId: request }, { traceId: request, observationId: request }, { observationId: request }].map((to) => ({ to, of: ['traces', 'records', 'requests'] }));
    if (hasSpan) ways.push({ to: { traceId }, of: ['traces'] }, ...[{ traceId, observationId: spanId }, { observationId: spanId }].map((to) => ({ to, of: ['traces', 'records'] })));
    return { session: `s${i}`, ...ways[Math.floor(i / 6) % ways.length] };
  }

  const score = ({ session: id, to }, value, key) => (to.traceId ? send('/api/public/scores', { id, ...to, name: 'good', value }, key)
    : send('/v1/span_annotations', { data: [{ span_id: to.observationId, name: 'good', annotator_kind: 'CODE', result: { score: value } }] }, key));
  async function rate(some) {
    for (const one of some) await score(one, one.value = g.below(4));
  }

  async function check() {
    for (const [from, field, of] of [['traces', 'score.good'], ['records', 'score_avg.good'], ['requests', 'score.good'], ['records', 'trace.score.good', 'traces']]) {
      const rated = calls.filter((x) => x.value !== undefined && x.of.includes(of ?? from)), low = rated.filter((x) => x.value < 2), what = `${field} of ${from}`;
      const { groups } = await query({ from, filter: `${field}>=0`, group: 'session', measures: `count,sum(${field})`, limit: 100 });
      assert.deepEqual(groups.map((x) => `${x.session} ${x.count} ${x[`sum(${field})`]}`).sort(), rated.map((x) => `${x.session} 1 ${x.value}`).sort(), what);
      const rest = await query({ from, filter: [{ field: 'session', op: 'exists' }, { not: { field, op: 'lt', value: 2 } }], measures: 'count' });
      assert.equal(rest.groups[0].count, calls.length - low.length, what);
      const page = await query({ from, filter: `${field}<2`, sort: `-${field}`, limit: 5, total: true, with: 'scores' });
      // Equal scores go by the stored times. A span's time has whole milliseconds, so it may precede a request that was sent before it.
      const { items } = await query({ from, filter: 'session=*', limit: 100 });
      assert.ok(items.every((x, i) => i === 0 || x.at_us <= items[i - 1].at_us), what);
      const best = items.flatMap((item) => low.filter((x) => x.session === item.session)).sort((a, b) => b.value - a.value).slice(0, 5);
      assert.deepEqual([page.total, page.items.map((x) => x.session)], [low.length, best.map((x) => x.session)], what);
    }
    const values = calls.flatMap((x) => x.value ?? []), sums = { from: 'scores', filter: 'team=app name=good', group: 'data_type', bucket: '1m', measures: 'count,sum(value)', since: '1h' };
    const { groups } = await query(sums);
    assert.deepEqual(groups, (await query({ ...sums, filter: `${sums.filter} id=*` })).groups); // Ids are only on disk.
    assert.equal(groups.reduce((sum, x) => sum + Number(x['sum(value)']), 0), values.reduce((a, b) => a + b));
    // A score has its trace's fields even if it names only a request.
    const named = calls.filter((x) => x.value !== undefined && (x.to.traceId || x.of.includes('requests')));
    const bySession = await query({ from: 'scores', group: 'trace.session', measures: 'count', limit: 100,
      filter: ['team=app', { field: 'trace.session', op: 'in', value: named.map((x) => x.session) }] });
    assert.deepEqual(bySession.groups.map((x) => `${x['trace.session']} ${x.count}`).sort(), named.map((x) => `${x.session} 1`).sort());
    const sessions = await query({ from: 'sessions', filter: 'any(score.good<2)', measures: 'count' });
    assert.equal(sessions.groups[0].count, calls.filter((x) => x.value < 2).length);
  }

  for (let i = 0; i < 42; i++) calls.push(await call(i));
  await c.until('all requests are stored', async () => (await query({ from: 'requests', filter: 'session=*', measures: 'count' })).groups[0].count === calls.length);
  await rate(calls.slice(0, 36));
  await score(calls[0], 1, keys.other);
  await t.test('new traces', check);
  await untilJoined(c);
  await t.test('joined traces', check);
  await rate(calls.slice(12));
  await t.test('added and changed scores', check);
  for (const one of calls.slice(0, 8)) {
    const response = await fetch(`${c.gatewayUrl(g.pick(c.nodes))}/api/public/scores/${one.session}`, { method: 'DELETE', headers: { authorization: `Bearer ${keys.app}` } });
    assert.ok(response.ok, await response.text());
    delete one.value;
  }
  await t.test('deleted scores', check);

  await t.test('among many scores, those of some traces are found from the traces', async () => {
    const find = (filter, more) => query({ from: 'scores', filter: `team=app ${filter}`, total: true, ...more });
    const { items, total } = await find('trace.session=s*'), rest = (await find('not trace.session=s*')).total;
    assert.ok(total > 10);
    const batch = Array.from({ length: 3000 }, (_, i) => ({ id: `e${i}`, type: 'score-create', body: { id: `m${i}`, traceId: g.hex(32), name: 'good', value: 1 } }));
    await send('/api/public/ingestion', { batch });
    await c.until('the scores are stored', async () => (await find('not trace.session=s*')).total === rest + batch.length);
    const found = await find('trace.session=s*');
    assert.deepEqual([found.items, found.total], [items, total]);
    assert.deepEqual((await find('trace.session=s*', { offset: 3, limit: 2 })).items, items.slice(3, 5));
    assert.equal((await find('trace.session=s*', { measures: 'count', total: undefined })).groups[0].count, total);
    assert.equal((await find('trace.session=nobody')).total, 0);
  });
});
