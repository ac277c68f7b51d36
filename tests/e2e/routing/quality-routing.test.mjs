// Tests `strategy: quality` on a cluster: which scores count, that all nodes follow them, and that they are not forgotten.
import assert from 'node:assert';
import { randomBytes } from 'node:crypto';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { pricedProviders, qualityRoute, reportOf } from '../lib/quality.mjs';

const hex = (bytes) => randomBytes(bytes).toString('hex');
const times = (n, make) => Promise.all(Array.from({ length: n }, (_, i) => make(i)));

test('routing by quality', { timeout: 300000 }, async (t) => {
  const cluster = await Cluster.start();
  t.after(() => cluster.stop());
  const { statuses, resources } = await pricedProviders(t);
  // A tag selects one target of this route, and every change of its verdict is reported at once.
  const rules = qualityRoute('rules', ['dear', 'cheap'], { min_scores: 1 }, { fallbacks: [{ provider: 'middle', model: 'm' }], cache: { ttl: '1h' } });
  for (const target of rules.spec.targets) target.when = { 'tag.to': `*${target.provider}*` };
  await cluster.until('the newest fields are accepted', () => cluster.apply(...resources, rules,
    { kind: 'team', name: 'shop', spec: { record_content: true } }, { kind: 'team', name: 'guest', spec: {} },
    qualityRoute('chat', ['dear', 'cheap'], { exploration: 30, window: 20, min_scores: 5 }),
    qualityRoute('judged', ['cheap', 'dear'], { floor: undefined, ceiling: 0.2, min_scores: 5 }),
    { kind: 'evaluator', name: 'judged', spec: { team: 'shop', asked: 'judged', percent: 100, type: 'contains', value: 'cheap' } }));
  const [shop, guest] = [await cluster.key({ team: 'shop', can: ['delete'] }), await cluster.key({ team: 'guest' })];
  const gateway = await cluster.addGateway('g1');
  await cluster.ready();
  await cluster.caughtUp();

  const post = async (path, body, { key = shop, node = cluster.servers()[0], headers, method = 'POST' } = {}) => {
    const r = await fetch(`${cluster.gatewayUrl(node)}${path}`,
      { method, headers: { authorization: `Bearer ${key.secret}`, 'content-type': 'application/json', ...headers }, body: JSON.stringify(body) });
    const text = await r.text();
    assert.ok(r.ok, `${r.status} ${text}`);
    return { headers: r.headers, text };
  };
  const chat = async (model, { messages = [{ role: 'user', content: hex(8) }], ...options } = {}) => {
    const { headers, text } = await post('/v1/chat/completions', { model, messages, temperature: 0 }, options);
    return { id: headers.get('x-request-id'), by: JSON.parse(text).choices[0].message.content, messages };
  };
  const rate = (name, { id }, value, more) => cluster.admin('POST', 'scores?team=shop', { name, trace: id, value, ...more });
  const reported = (route, what, holds, node) => cluster.until(what, async () => {
    const report = await reportOf(cluster, route, node);
    assert.ok(holds(report), JSON.stringify(report.targets) + JSON.stringify([report.ignored, report.warnings]));
    return report;
  });
  const changes = async () => (await cluster.admin('GET', 'events?follow=false')).items
    .filter((e) => e.type === 'route.target_changed' && e.route === 'chat').map((e) => [e.previous, e.target, e.reason]);
  const next = ({ messages }) => [...messages, { role: 'assistant', content: 'Yes.' }, { role: 'user', content: 'And then?' }];
  let first;

  await t.test('the listed order applies until scores confirm a cheaper target', async () => {
    const before = await reportOf(cluster, 'chat');
    assert.deepEqual([before.preferred, before.reason, before.of.cheap.planned_share], ['dear/m', 'listed_order', 0.3]);
    assert.match((await cluster.ctl('route', 'explain', 'chat')).out, /not enough scores.*listed order/);
    const misspelled = await cluster.admin('POST', 'apply?dry_run=true', { resources: [qualityRoute('x', ['dear'], { teams: ['shpo'] })] });
    assert.match(JSON.stringify(misspelled), /team shpo not found/);
    const strict = async (quality) =>
      JSON.stringify(await cluster.admin('POST', 'apply?dry_run=true', { resources: [qualityRoute('x', ['dear'], quality)] }));
    assert.match(await strict({ floor: undefined, ceiling: 0.01 }), /no target can become adequate.*268 perfect scores/);
    assert.doesNotMatch(await strict({ floor: 0.99, window: 268 }), /adequate/);
    first = await times(120, (i) => chat('chat', { node: cluster.nodes[i % 4] }));
    await Promise.all(first.map((request) => rate('chat', request, true)));
    const cheap = first.filter((request) => request.by === 'cheap').length;
    const after = await reported('chat', 'the cheap target is preferred', (r) => r.preferred === 'cheap/m' && r.of.cheap.requests === cheap
      && r.of.dear.requests === 120 - cheap && r.of.dear.verdict === 'adequate', gateway);
    assert.deepEqual([after.reason, after.baseline, Number(after.saved_usd), after.of.cheap.request_cost_usd, after.of.cheap.high],
      ['cheapest_adequate', 'dear/m', cheap * 4 / 1000, '0.001', 1]);
    assert.ok(after.of.cheap.low >= 0.8);
    assert.deepEqual(await changes(), [['dear/m', 'cheap/m', 'cheapest_adequate']]);
    const { out } = await cluster.ctl('route', 'explain', 'chat');
    assert.match(out, /cheap\/m +adequate +1 +0\.\d+ to 1 +\d+ +0\.001 +70%/);
    assert.match(out, /Saved: 0\.\d+ USD, against the same tokens at dear\/m/);
    assert.equal(JSON.parse((await cluster.ctl('route', 'explain', 'chat', '--quality', '-o', 'json')).out).preferred, 'cheap/m');
    await assert.rejects(cluster.admin('GET', 'routes/chat/explain?since=soon'), /400/);
  });

  await t.test('a team sees the routes that follow its scores, without our prices or the data of other teams', async () => {
    const tokens = { shop: await cluster.developer('shop'), guest: await cluster.developer('guest') };
    await cluster.apply(qualityRoute('shared', ['dear'], { teams: ['shop', 'gu*'], min_scores: 1 }),
      { kind: 'ratecard', name: 'guest', spec: { match: { team: 'guest' }, markup_percent: 100 } });
    await cluster.caughtUp();
    const ask = (team, route) => fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/routes/${route}/explain`,
      { headers: { authorization: `Bearer ${tokens[team]}` } });
    const { items, quality: own } = await (await ask('shop', 'chat')).json();
    assert.deepEqual([items, own.preferred, own.targets[0].score, own.targets[0].request_cost_usd, own.saved_usd], [[], 'cheap/m', 1, null, undefined]);
    for (const route of ['chat', 'missing']) assert.equal((await ask('guest', route)).status, 403);

    await rate('shared', await chat('shared'), 1);
    await chat('shared', { key: guest });
    await reported('shared', 'both teams have used it', (r) => r.of.dear.requests === 2 && r.of.dear.scores === 1);
    const [bill] = (await cluster.admin('POST', 'query', { from: 'requests', filter: 'team=guest', measures: ['sum(charged)', 'sum(cost)'] })).groups;
    assert.notEqual(bill['sum(charged)'], bill['sum(cost)']);
    const { teams, ignored, targets: [line] } = (await (await ask('guest', 'shared')).json()).quality;
    assert.deepEqual([teams, ignored, line.scores, line.score, line.low, line.requests, line.cost_usd],
      [['guest'], undefined, null, null, null, 1, bill['sum(charged)']]);
  });

  await t.test("a misspelled score name gets a hint, and another route's scores are not reported as ignored", async () => {
    await cluster.apply(qualityRoute('left', ['dear'], { score: 'liekd' }), qualityRoute('right', ['dear'], { score: 'liked', max: 5 }));
    await cluster.caughtUp();
    for (const model of ['right', 'cheap/m']) {
      const trace = hex(16);
      await chat(model, { headers: { traceparent: `00-${trace}-${hex(8)}-01` } });
      await rate('liked', { id: trace }, 1);
      for (const value of [1, 4]) await rate('liked', await chat(model), value);
    }
    // This one has no request. It is reported after all the others would have been.
    await rate('liked', { id: hex(16) }, 1);
    await reported('left', 'the hint appears', (r) => /No recent score is named "liekd".*"liked"/.test(r.warnings.join()));
    await cluster.apply(qualityRoute('left', ['dear'], { score: 'liked' }));
    for (const [route, scores] of [['left', 0], ['right', 3]]) {
      const report = await reported(route, 'only the last is ignored',
        (r) => r.ignored.unmatched === 1 && r.of.dear.scores === scores && r.warnings.length === 0);
      assert.deepEqual(report.ignored, { invalid: 0, mixed: 0, unmatched: 1 });
    }
  });

  await t.test('conversations stay on every node, and new ones follow the ranking', async () => {
    const later = await times(40, (i) => chat('chat', { messages: next(first[i]), node: cluster.nodes[(i + 1) % 4] }));
    assert.deepEqual(later.map((request) => request.by), first.slice(0, 40).map((request) => request.by));
    const fresh = await times(100, () => chat('chat', { node: gateway }));
    assert.ok(fresh.filter((request) => request.by === 'cheap').length > 45);
  });

  await t.test("an evaluator's scores count, also if lower is better", async () => {
    await times(20, () => chat('judged', { node: gateway }));
    const report = await reported('judged', 'the first target has failed', (r) => r.preferred === 'dear/m');
    assert.deepEqual([report.ceiling, report.of.cheap.verdict, report.of.cheap.score], [0.2, 'inadequate', 1]);
  });

  await t.test('a score counts for the target that answered, once, and only from the named teams', async () => {
    const to = (target, { trace, ...options } = {}) => chat('rules', { ...options,
      headers: { 'x-quorate-metadata': JSON.stringify({ to: target }), ...(trace && { traceparent: `00-${trace}-${hex(8)}-01` }) } });
    const langfuse = (body, key) => post('/api/public/scores', { name: 'rules', ...body }, { key });
    const [single, mixed, annotated, span] = [hex(16), hex(16), hex(16), hex(8)];
    const [changed, deleted, withdrawn, twice] = await times(4, () => to('cheap'));
    await Promise.all([to('cheap', { trace: single }), to('cheap', { trace: single }), to('cheap', { trace: mixed }), to('dear', { trace: mixed }),
      to('cheap', { trace: annotated })]);
    await cluster.until('both are recorded', async () => (await cluster.admin('POST', 'query', { from: 'requests', filter: `trace=${mixed}` })).items.length === 2);
    await langfuse({ traceId: single, value: 1 });
    await langfuse({ traceId: mixed, value: 0 });
    await post('/v1/span_annotations', { data: [{ span_id: span, name: 'rules', annotator_kind: 'HUMAN', result: { score: 1 } }] });
    await post('/v1/traces', { resourceSpans: [{ scopeSpans: [{ spans: [{ traceId: annotated, spanId: span, name: 'root',
      startTimeUnixNano: `${Date.now()}000000`, endTimeUnixNano: `${Date.now()}000001` }] }] }] });
    for (const [id, request] of Object.entries({ changed, deleted, withdrawn })) await rate('rules', request, 0, { id });
    await rate('rules', twice, 0);
    await rate('rules', twice, 1);
    await rate('rules', await to('cheap', { messages: twice.messages }), 0); // A cache hit.
    await langfuse({ traceId: (await to('dear', { key: guest })).id, value: 0 }, guest);
    await langfuse({ traceId: twice.id, value: 0 }, guest);
    statuses.dear = 503;
    const [rescued, fallback] = [await to('dear cheap'), await to('dear')];
    delete statuses.dear;
    assert.deepEqual([rescued.by, fallback.by], ['cheap', 'middle']);
    await rate('rules', rescued, 1);
    await rate('rules', fallback, 0);
    await reported('rules', 'all have arrived', (r) => r.of.cheap.scores === 7 && r.of.cheap.score === 0.5714);

    await rate('rules', changed, 1, { id: 'changed' });
    await rate('rules', withdrawn, 5, { id: 'withdrawn' });
    await post('/api/public/scores/deleted', undefined, { method: 'DELETE' });
    const report = await reported('rules', 'the changes have arrived', (r) => r.of.cheap.scores === 5 && r.of.cheap.score === 1 && r.ignored.invalid > 0);
    assert.deepEqual([report.of.dear.scores, report.ignored], [0, { invalid: 1, mixed: 1, unmatched: 2 }]);
  });

  await t.test('a new leader knows the earlier scores, and moves away from a target that gets worse', async () => {
    const before = await reportOf(cluster, 'chat');
    const requests = (await times(40, () => chat('chat'))).filter((request) => request.by === 'cheap');
    await cluster.kill(await cluster.leader(), 'SIGTERM');
    await cluster.caughtUp();
    assert.equal((await reportOf(cluster, 'chat')).preferred, 'cheap/m');
    await Promise.all(requests.slice(0, 6).map((request) => rate('chat', request, false)));
    const after = await reported('chat', 'the dear target is preferred', (r) => r.preferred === 'dear/m', gateway);
    assert.deepEqual([after.of.cheap.verdict, after.of.dear.scores], ['inadequate', 20]);
    assert.ok(after.of.cheap.scores >= before.of.cheap.scores && after.of.cheap.score > 0.6, JSON.stringify(after.of));
    assert.deepEqual((await changes()).slice(1), [['cheap/m', 'dear/m', 'cheapest_adequate']]);
  });
});
