// Tags from a user's classifier choose a route's target. The classifier and the resources are those of the manual.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import test from 'node:test';
import { Cluster, freePorts } from '../lib/cluster.mjs';
import { blocksOf } from '../lib/examples.mjs';

const blocks = blocksOf(path.resolve(import.meta.dirname, '../../../docs/guides/classifier-routing.md'));
const block = (lang) => blocks.find((b) => b.lang === lang).text;

test('a classifier drives routing', { timeout: 240000 }, async (t) => {
  const cluster = await Cluster.start({ nodes: 1 }), [node] = cluster.nodes, [port] = await freePorts(1);
  t.after(() => cluster.stop());
  await cluster.until('all features are on', async () => {
    const status = await cluster.admin('GET', 'cluster');
    return status.feature_level === status.feature_level_known;
  });
  await cluster.apply({ kind: 'org', name: 'acme', spec: {} }, { kind: 'team', name: 'research', spec: { org: 'acme' } });
  const key = await cluster.key({ team: 'research' }), pinned = await cluster.key({ team: 'research', pin: { 'tag.difficulty': 'easy' } });
  const ask = async (model, text, { secret = key.secret, headers = {}, api = 'chat/completions', later = [] } = {}) => {
    const r = await fetch(`${cluster.gatewayUrl(node)}/v1/${api}`, { method: 'POST', headers: { authorization: `Bearer ${secret}`, ...headers },
      body: JSON.stringify({ model, max_tokens: 8, messages: [{ role: 'user', content: text }, ...later] }) });
    await r.text();
    return { status: r.status, model: r.headers.get('x-quorate-model'), id: r.headers.get('x-request-id') };
  };
  const why = (id) => cluster.until('the request is recorded', async () => (await cluster.ctl('explain', id, '-o', 'json')).out);

  await t.test("the manual's example sends hard questions to the stronger model", async () => {
    assert.ok((block('python') + block('yaml')).split('\n').length < 40);
    const service = spawn('python3', ['-c', block('python').replace('8124', port)], { stdio: 'ignore' });
    t.after(() => service.kill());
    await cluster.until('the classifier listens', () => fetch(`http://127.0.0.1:${port}`).then(() => true, () => false));
    const file = path.join(cluster.dir, 'auto.yaml');
    fs.writeFileSync(file, block('yaml').replace('8124"', `${port}", timeout: 60s`));
    assert.equal((await cluster.ctl('apply', '-f', file)).code, 0);
    await cluster.until('the route is known', async () => (await ask('auto', 'Hello', pinned)).status === 200);

    const hard = `Prove that there are infinitely many primes. ${'Take your time. '.repeat(20)}`;
    for (const api of ['chat/completions', 'messages', 'chat/completions']) { // A text that has passed is classified again.
      assert.match((await ask('auto', hard, { api })).model, /lorem/);
      assert.match((await ask('auto', 'Hello', { api })).model, /echo/);
    }
    assert.match(await why((await ask('auto', hard)).id), /returned tag.difficulty=hard/);
    assert.match((await ask('auto', hard, pinned)).model, /echo/);
    assert.match((await ask('auto', 'Hello', { headers: { 'x-quorate-metadata': '{"difficulty": "hard"}' } })).model, /echo/);

    const used = (content) => [{ role: 'assistant', tool_calls: [{ id: 'c', type: 'function', function: { name: 'read', arguments: '{}' } }] },
      { role: 'tool', tool_call_id: 'c', content }];
    assert.match((await ask('auto', hard, { later: used('42') })).model, /lorem/); // An agent keeps its model between tool calls.
    assert.match((await ask('auto', 'Hello', { later: used(hard) })).model, /echo/);

    const tried = await cluster.ctl('guardrail', 'test', 'difficulty', hard);
    assert.deepEqual([tried.code, tried.out, tried.err], [0, 'result: passed\ntag.difficulty: hard\n', '']);
  });

  const seen = [];
  let reply;
  const own = http.createServer(async (req, res) => {
    seen.push(JSON.parse(Buffer.concat(await req.toArray())));
    res.end(JSON.stringify(reply));
  });
  await new Promise((listening) => own.listen(0, '127.0.0.1', listening));
  t.after(() => own.close());
  const check = { type: 'webhook', format: 'tags', url: `http://127.0.0.1:${own.address().port}`, timeout: '60s' };
  const guardrail = (spec) => ({ kind: 'guardrail', name: 'own', spec: { match: { model: 'own' }, checks: [check], ...spec } });

  await t.test('it gets the caller, and its tags reach no budget or report', async () => {
    reply = { tags: { tier: 'gold' } };
    await cluster.apply(guardrail(),
      { kind: 'budget', name: 'gold', spec: { match: { 'tag.tier': 'gold' }, unit: 'requests', limit: 0, window: { every: 'day' } } },
      { kind: 'route', name: 'own', spec: { strategy: 'priority',
        targets: [{ provider: 'sim', model: 'lorem', when: { 'tag.tier': 'gold' } }, { provider: 'sim', model: 'echo' }] } });
    const headers = { 'x-quorate-user': 'ada', 'x-quorate-session': 's1', 'x-quorate-metadata': '{"app": "chat"}' };
    const r = await cluster.until('the route is known', () => ask('own', 'Hi', { headers }).then((x) => x.status !== 404 && x));
    assert.deepEqual([r.status, /lorem/.test(r.model)], [200, true]);
    assert.deepEqual(seen.at(-1), { request_id: r.id, model: 'own', text: 'Hi', messages: [{ role: 'user', content: 'Hi' }],
      caller: { org: 'acme', team: 'research', key: key.id, user: 'ada', session: 's1', tags: { app: 'chat' } } });
    const row = await cluster.until('usage has the request',
      async () => (await cluster.admin('GET', 'usage?group_by=user,tag.tier&filter=user=ada')).rows[0]);
    assert.ok(!row['tag.tier']);
  });

  await t.test('a request without text is classified too', async () => {
    const r = await ask('own', [{ type: 'image_url', image_url: { url: 'data:image/png;base64,AAAA' } }]);
    assert.deepEqual([seen.at(-1).request_id, seen.at(-1).text, seen.at(-1).messages, r.model], [r.id, '', [], 'lorem']);
  });

  await t.test('an unusable response is reported, and the request goes on without tags', async () => {
    for (reply of [{}, { tags: ['gold'] }, { tags: { tier: 'gold', rank: 1 } }, { tags: { tier: 'gold', note: 'x'.repeat(129) } }]) {
      const r = await ask('own', 'Hi');
      assert.deepEqual([r.status, /echo/.test(r.model)], [200, true]);
      assert.match(await why(r.id), /failed open: expected/);
    }
  });

  await t.test('settings that could have no effect are refused', async () => {
    await assert.rejects(cluster.apply(guardrail({ on: ['output'] })), /runs before a model request is routed/);
    await assert.rejects(cluster.apply(guardrail({ match: { provider: 'sim' } })), /no match.provider/);
    await assert.rejects(cluster.apply(guardrail({ checks: [{ ...check, on_error: 'closed' }] })), /never blocks/);
  });
});
