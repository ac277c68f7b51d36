// No route keeps the Raft thread for long, however large its input and however many users there are. SCALE is the part of the
// default quotas that is filled. FILLED names a folder that keeps the filled data directory for the next run.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { promisify } from 'node:util';
import { send } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { BOUNDED_HANDLERS, callApply, callManagement, callScim, fillDatasets, GATEWAY_BODIES } from '../lib/largest-calls.mjs';
import { LeanClient } from '../lib/lean-http.mjs';
import { ON_TERMINAL } from '../lib/on-terminal.mjs';
import { ADMIN_ROUTES, GATEWAY_ROUTES, KINDS, MANAGEMENT_ROUTES, source } from '../lib/route-tables.mjs';
import { USER } from '../lib/scim.mjs';

const SCALE = Number(process.env.SCALE ?? 0.003);
const { FILLED } = process.env;
const TURN_SECONDS_MAX = 0.1;

const ROUTES = [...ADMIN_ROUTES, ...MANAGEMENT_ROUTES];
const quota = (name) => Math.ceil(SCALE * new RegExp(`^X\\(${name}, COUNT, "(\\d+)"`, 'm').exec(source('base/spec/quotas.def'))[1]);
const VALUES = quota('each_values');
const LAST = Array.from({ length: VALUES }, (_, i) => `u${i}`).sort().at(-1);
const SPARE = 10; // What the test itself adds must still fit the quotas.

const CHAT = { model: 'sim/echo', max_tokens: 5, messages: [{ role: 'user', content: 'Hi' }] };
const MATCH = { team: 'crowd' };
const BUDGET = { unit: 'usd', limit: 20, window: { every: 'once' } };
const times = (n, make) => Array.from({ length: n }, (_, i) => make(i));

async function inParallel(n, run) {
  let next = 0;
  await Promise.all(times(64, async () => { while (next < n) await run(next++); }));
}

async function fill(c) {
  const [node] = c.nodes, gateway = new LeanClient(node.gateway), admin = new LeanClient(node.admin);
  // A node may be too busy to answer in time, which is not what this test is about.
  const mustSend = async (client, ...request) => {
    const { status, text } = await c.until('a request is answered', () => client.send(...request).then((r) => r.status !== 503 && r));
    assert.ok(status === 200 || status === 201, text);
  };
  const create = async (kind, spec) => {
    const all = times(quota(`${kind}s`) - SPARE, (i) => ({ kind, name: `${kind}-${i}`, spec: spec(i) }));
    while (all.length > 0) await c.apply(...all.splice(0, 500));
  };

  await c.apply({ kind: 'team', name: 'crowd', spec: {} }, { kind: 'team', name: 'shop', spec: {} },
    { kind: 'budget', name: 'wallet', spec: { match: { team: 'shop' }, each: 'user', prepaid: true } });
  await create('user', () => MATCH);
  await create('key', (i) => ({ ...MATCH, user: `user-${i}` }));
  await create('budget', (i) => ({ match: { ...MATCH, key: `key-${i}` }, ...BUDGET }));
  await create('limit', (i) => ({ match: { ...MATCH, key: `key-${i}` }, requests_per_minute: 60 }));
  await create('prompt', () => ({ ...MATCH, messages: CHAT.messages }));
  await create('dataset', (i) => ({ ...MATCH, title: `Dataset ${i}` }));
  for (let first = 0; first < VALUES; first += 500) {
    await c.admin('POST', 'credit/entries', { entries: times(Math.min(500, VALUES - first),
      (i) => ({ budget: 'wallet', customer: `customer-${first + i}`, amount: '1', id: `payment-${first + i}` })) });
  }
  const idp = await c.admin('POST', 'tokens', { name: 'idp', role: 'scim' });
  await inParallel(quota('users'), (i) => mustSend(admin, idp.secret, 'POST', '/admin/v1/scim/v2/Users',
    JSON.stringify({ schemas: [USER], userName: `person-${i}@corp.example` })));
  const { secret } = await c.key({ ...MATCH, name: 'app', can: ['delegate'] });
  await inParallel(quota('child_keys'), () => mustSend(gateway, secret, 'POST', '/v1/quorate/keys', '{"amount":"0.01","expires_in":86400}'));
  await c.apply({ kind: 'budget', name: 'each', spec: { match: MATCH, each: 'user', ...BUDGET } },
    { kind: 'limit', name: 'each', spec: { match: MATCH, each: 'user', requests_per_day: 1000 } });
  await inParallel(VALUES, (i) => mustSend(gateway, secret, 'POST', '/v1/chat/completions', JSON.stringify(CHAT), `x-quorate-user: u${i}\r\n`));
  gateway.close();
  admin.close();
}

async function startFilled() {
  const options = { nodes: 1, preset: 'wan' };
  if (FILLED && fs.existsSync(FILLED)) return Cluster.start({ ...options, stored: FILLED });
  const c = await Cluster.start(options);
  try {
    await c.until('the feature level is reached', () => c.admin('PUT', 'settings/self_service', { enabled: true }));
    await fill(c);
    if (FILLED) {
      await c.kill(c.nodes[0], 'SIGINT');
      fs.cpSync(path.join(c.dir, 'n1-data'), FILLED, { recursive: true });
      c.run(c.nodes[0]);
      await c.ready();
    }
  } catch (e) {
    await c.stop();
    throw e;
  }
  return c;
}

test(`with ${VALUES} users`, { timeout: 3400000 }, async (t) => {
  const c = await startFilled();
  t.after(() => c.stop());
  const base = `http://127.0.0.1:${c.nodes[0].admin}`;
  const called = new Set(), slow = [];

  // The number of turns that took longer than each bound.
  async function longTurns() {
    const buckets = [...(await (await fetch(`${base}/metrics`)).text()).matchAll(/^quorate_raft_turn_cpu_seconds_bucket\{le="(.+)"\} (\d+)/gm)];
    const all = Number(buckets.pop()[2]);
    assert.ok(all > 0);
    return buckets.map(([, le, n]) => ({ seconds: Number(le), n: all - n }));
  }
  // The turn that sends a response is counted once it ends, which the second read waits for.
  async function measured(what, run) {
    const before = await longTurns(), result = await run();
    await c.viewIsSent(c.nodes[0]);
    const seconds = (await longTurns()).findLast(({ n }, i) => n > before[i].n)?.seconds ?? 0;
    if (seconds >= TURN_SECONDS_MAX) slow.push(`${what}: over ${seconds} s`);
    if (seconds >= TURN_SECONDS_MAX / 4) t.diagnostic(`${what}: over ${seconds} s`);
    return result;
  }
  async function ask(method, where, body, token = c.token) {
    called.add(ROUTES.find((route) => route.method === method && route.pattern.test(where)));
    return measured(`${method} ${where}`, async () => {
      const r = await fetch(`${base}/admin/v1/${where}`, { method, headers: { authorization: `Bearer ${token}` }, body: JSON.stringify(body) });
      const text = await r.text();
      return { status: r.status, text, json: /^application\/(scim\+)?json/.test(r.headers.get('content-type')) && text && JSON.parse(text) };
    });
  }
  async function ok(...request) {
    const { status, text, json } = await ask(...request);
    assert.ok(status < 300, `${request[0]} ${request[1]}: ${status} ${text.slice(0, 500)}`);
    return json || text;
  }
  // For routes that need what this node lacks, such as another node or an MCP server.
  async function refused(...request) {
    const { status, text } = await ask(...request);
    assert.ok(status >= 400 && status < 500, `${request[0]} ${request[1]}: ${status} ${text.slice(0, 500)}`);
  }
  const ctl = (prefix, args) => measured(args.join(' '), async () => {
    const [program, ...rest] = [...prefix, process.env.QUORATECTL, ...args, '--endpoint', base, '--token-file', path.join(c.dir, 'admin.token')];
    return (await promisify(execFile)(program, rest, { maxBuffer: 1 << 30 }).catch((e) => e)).stdout.replaceAll('\r', '');
  });
  const inPipe = (...args) => ctl([], args);
  const onTerminal = (...args) => ctl(['python3', '-c', ON_TERMINAL], args);
  const step = (name, run) => t.test(name, async () => {
    slow.length = 0;
    await run();
    assert.deepEqual(slow, []);
  });
  const ofEach = (items) => items.filter(({ name }) => name.startsWith('each/'));

  await c.until('all spending is reported', async () => (await c.admin('GET', 'usage?spans=false')).rows[0].requests >= VALUES);
  const lead = (await ok('POST', 'tokens', { name: 'lead', role: 'team', ...MATCH })).secret;
  const idp = (await ok('POST', 'tokens', { name: 'idp-2', role: 'scim' })).secret;
  const own = (await ok('POST', 'keys', { ...MATCH, name: 'own', pin: { user: 'u1' } })).secret;

  await step('lists are complete, whole and in pages', async () => {
    for (const where of ['status/budgets', 'status/limits']) {
      const names = [];
      for (let after = ''; after !== undefined;) {
        const page = await ok('GET', `${where}?limit=${Math.ceil(VALUES / 10)}&after=${after}`);
        names.push(...page.items.map(({ name }) => name));
        after = page.next;
      }
      assert.deepEqual(names, [...new Set(names)].sort(), where);
      assert.equal(names.filter((name) => name.startsWith('each/')).length, VALUES, where);
      assert.deepEqual((await ok('GET', where, undefined, lead)).items.map(({ name }) => name), names.filter((name) => name !== 'wallet' && !name.startsWith('wallet/')));
    }
    assert.equal(ofEach(JSON.parse(await inPipe('budget', 'status', '-o', 'json'))).length, VALUES);
    assert.equal((await inPipe('limit', 'status')).match(/^each\//gm).length, VALUES);
  });

  // At the full size, these are more users than one query can group.
  await step('usage lists the users, also one whom only a span names', async () => {
    await c.apply({ kind: 'team', name: 'traced', spec: {} });
    const { secret } = await c.key({ team: 'traced' });
    const post = async (where, body, headers) => assert.equal((await send(c.nodes[0], secret, 'POST', where, body, headers)).status, 200);
    const csv = () => inPipe('usage', '--by', 'user', '-o', 'csv');
    await post('/v1/chat/completions', CHAT, { 'x-quorate-user': 'bob' });
    await c.until('bob is counted', async () => (await c.admin('GET', 'usage?spans=false&filter=team=traced')).rows.length > 0);
    assert.match(await csv(), /^bob,1,/m);

    const traceId = 'ab'.repeat(16), spanId = 'cd'.repeat(8), now = `${Date.now()}000000`;
    const attributes = Object.entries({ 'gen_ai.operation.name': 'chat', 'user.id': 'ann' }).map(([key, stringValue]) => ({ key, value: { stringValue } }));
    await post('/v1/chat/completions', CHAT, { traceparent: `00-${traceId}-${spanId}-01` });
    await post('/v1/traces', { resourceSpans: [{ scopeSpans: [{ spans: [{ traceId, spanId, name: 'chat', startTimeUnixNano: now, endTimeUnixNano: now, attributes }] }] }] },
      { 'content-type': 'application/json' });
    await c.until('ann is listed', async () => /^ann,1,/m.test(await csv()));
  });

  await step('summaries have the count, the total, and the values nearest their limit', async () => {
    await ok('POST', 'budgets/each%2Fu7/adjust', { amount: '-20', reason: 'test' });
    await ok('POST', 'budgets/each%2Fu9/adjust', { amount: '-20', reason: 'test' });
    await ok('POST', 'budgets/each%2Fu8/adjust', { amount: '-10', reason: 'test' });
    const budget = (await ok('GET', 'status/budgets?each=true&values=3')).items.find(({ name }) => name === 'each');
    assert.deepEqual([budget.values, budget.refusing_values, budget.items[2].name], [VALUES, 2, 'each/u8']);
    assert.deepEqual((await ok('GET', 'budgets/each/values?limit=3')).items.map(({ name }) => name), budget.items.map(({ name }) => name));
    const [limit] = (await ok('GET', 'status/limits?each=true&name=each&values=3')).items;
    assert.deepEqual([limit.name, limit.values, limit.limit, limit.items.length], ['each', VALUES, 1000, 3]);
    assert.ok(limit.held >= VALUES);
    const found = await ok('GET', `status/limits?each=true&prefix=u${VALUES - 1}&limit=1`);
    assert.deepEqual(found.items[0].items.map(({ name }) => name), [`each/u${VALUES - 1}`]);
    assert.equal((await ok('GET', `status/limits?each=true&limit=1&after=${found.next}`)).items[0].name, 'limit-0');

    const brief = await onTerminal('budget', 'status');
    assert.match(brief, new RegExp(`^each/\\* .* 2 of ${VALUES} refusing\\n(each/u[79] .* 100% +refusing requests\\n){2}each/u8 .* 50% `, 'm'));
    assert.equal(brief.match(/^each\/u/gm).length, 5);
    assert.equal((await onTerminal('budget', 'status', 'each')).match(/^each\/u/gm).length, 20);
    assert.match(await onTerminal('budget', 'status', 'each/u8'), /^each\/u8 .* 50% /m);
    assert.match(await onTerminal('limit', 'status'), new RegExp(`^each, requests_per_day: ${VALUES} values hold \\d+ in all`, 'm'));
    assert.match(await onTerminal('limit', 'status', 'each/u8'), /^each\/u8 +limit +requests_per_day +1000 /m);
    assert.equal((await onTerminal('limit', 'status', '--all')).match(/^each\//gm).length, VALUES);
    assert.match(await inPipe('doctor'), new RegExp(`2 of the ${VALUES} values of each are exhausted, such as each/u[79]`));
  });

  await step('people and keys', async () => {
    const person = await ok('POST', 'scim/v2/Users', { schemas: [USER], userName: 'new@corp.example' }, idp);
    assert.equal((await ok('GET', 'scim/v2/Users?count=1', undefined, idp)).totalResults, quota('users') + 1);
    await ok('PUT', `scim/v2/Users/${person.id}`, { schemas: [USER], userName: 'newer@corp.example' }, idp);
    await ok('PATCH', `scim/v2/Users/${person.id}`, { Operations: [{ op: 'replace', value: { active: false } }] }, idp);
    await ok('DELETE', `scim/v2/Users/${person.id}`, undefined, idp);
    assert.deepEqual((await ok('DELETE', 'logins/user-3')).disabled_keys, ['key-3']);
    await refused('DELETE', 'logins/nobody');
    await refused('DELETE', 'agent-logins/none');
    await refused('POST', 'logout');
    await ok('DELETE', 'mcp-logins?team=crowd');
    await ok('DELETE', 'tokens/idp-2');
    await ok('POST', 'keys/key-1/rotate', {});
    await ok('POST', 'keys/key-2/revoke', {});
    await ask('POST', 'keys', { ...MATCH, name: 'second' }, lead);
    const [child] = (await ok('GET', 'child-keys?limit=10000', undefined, lead)).items;
    await ok('GET', `child-keys/${child.id}`);
    await ok('DELETE', `child-keys/${child.id}`);
    await ask('GET', `key-hashes/${'0'.repeat(64)}`);
    assert.ok((await ok('DELETE', 'requests?user=user-4&team=crowd')).kept.some(({ name }) => name === 'key-4'));
  });

  await step('self-service', async () => {
    for (const where of ['self', 'self/models', 'usage?group_by=model', 'statements']) await ok('GET', where, undefined, own);
    await ok('DELETE', `self/keys/${(await ok('POST', 'self/keys', {}, own)).id}`, undefined, own);
    const request = async () => (await ok('POST', 'self/budget_requests', { budget: 'each/u1', amount: '1', reason: 'test' }, own)).id;
    await ok('DELETE', `self/budget_requests/${await request()}`, undefined, own);
    await ok('POST', `budget_requests/${await request()}/decline`, {});
    await ok('POST', `budget_requests/${await request()}/approve`, {});
    for (const where of ['self/approvals', 'self/approvals/confirm']) assert.equal((await ask('POST', where, {}, own)).status, 403);
  });

  await step('money', async () => {
    await ok('POST', 'budgets/each%2Fu2/override', { limit: '30', until: new Date(Date.now() + 3600000).toISOString(), reason: 'test' });
    await ok('POST', 'budgets/each%2Fu2/grant', { amount: '+1', reason: 'test' });
    await ask('POST', 'budgets/each%2Fu2/transfer', { to: 'each/u1', amount: '1', reason: 'test' });
    await ask('POST', 'budgets/each%2Fu2/resolve', { actual: '0', reason: 'test' });
    await ok('PUT', 'budgets/late', { match: MATCH, unit: 'usd', limit: 1000000, window: { every: 'month' }, mode: 'soft' });
    await ok('POST', 'budgets/late/earlier-spending', {});
    await ok('DELETE', 'budgets/late');
    await ok('POST', 'credit/entries', { budget: 'wallet', customer: 'customer-1', amount: '1', id: 'more' });
    const accounts = times(Math.min(500, VALUES), (i) => ({ budget: 'each', value: `u${i}`, spent: '0.01' }));
    assert.equal((await ok('POST', 'spending/import', { accounts })).charged, accounts.length);
    await ok('POST', 'credit/release', { node: 'n1', reason: 'test' });
    await ok('POST', 'credit/resume', { reason: 'test' });
    await ok('POST', 'cluster/settle', { name: 'n1', reason: 'test' });
    await ok('POST', 'doubt/resolve', { from: '2026-01-01', to: '2026-02-01', billed: '0', reason: 'test' });
    for (const where of ['credit/accounts?budget=wallet&limit=10000', 'credit/accounts?budget=wallet&presumed=true', 'credit/entries?budget=wallet&limit=10000',
      'status/presumed?open=true', 'statements?team=crowd&by=user', 'statements?team=crowd&user=u1', 'statements?budget=wallet',
      'usage?group_by=user&sort=-cost_usd', 'usage?format=focus', 'teams?quotas=true', 'teams/crowd?warnings=true', 'audit?limit=10000']) await ok('GET', where);
    const month = new Date().toISOString().slice(0, 7);
    await ok('GET', `months/${month}`);
    await refused('POST', `months/${month}/close`, {});
    await refused('POST', `months/${month}/invoices`, { invoice_id: 'i', providers: ['sim'], amount_usd: '1', ledger_usd: '1' });
  });

  await step('the cluster, providers and evaluation', async () => {
    for (const [method, where, body] of [['POST', 'cluster/hold'], ['POST', 'cluster/finalize'], ['POST', 'cluster/set-time'],
      ['POST', 'cluster/transfer', { name: 'n1' }], ['POST', 'master-key/rotate'],
      ['POST', 'webhooks/none/test'], ['POST', 'pricelists/none/approve', { ids: ['x'] }], ['POST', 'pricelists/none/reject', { ids: ['x'] }],
      ['POST', 'providers/sim/test'], ['POST', 'providers/sim/drill', { fault: 'off' }], ['DELETE', 'margins?name=sim'],
      ['POST', 'mcp_servers/none/test'], ['POST', 'mcp_servers/none/approve', { tools: {} }], ['POST', 'guardrails/none/test', { text: 'Hi' }],
      ['POST', 'query', { from: 'users' }], ['POST', 'transcript?key=own', CHAT], ['POST', 'playground?key=own', CHAT], ['POST', 'prompts/prompt-1/try', {}],
      ['POST', 'scores?team=crowd', { name: 's', value: 1, trace: 't' }], ['POST', 'score_configs?team=crowd', { name: 's', data_type: 'NUMERIC' }],
      ['PATCH', 'score_configs/none', {}], ['POST', 'queues?team=crowd', { name: 'q', score_config_ids: [] }], ['PATCH', 'queues/none', {}],
      ['DELETE', 'queues/none'], ['POST', 'queues/none/items', { object_type: 'TRACE', object_id: 't' }], ['PATCH', 'queue_items/none', {}],
      ['DELETE', 'queue_items/none'], ['POST', 'queues/none/assignments', { user_id: 'u1' }], ['DELETE', 'queues/none/assignments', { user_id: 'u1' }],
      ['POST', 'comments?team=crowd', { object_type: 'TRACE', object_id: 't', content: 'Hi' }], ['DELETE', 'comments/none'],
      ['POST', 'views?team=crowd', { name: 'v', screen: 'traces' }], ['DELETE', 'views/none'], ['POST', 'datasets/dataset-1/items', {}],
      ['PUT', 'datasets/dataset-1/items?id=i', { input: 'Hi' }], ['DELETE', 'datasets/dataset-1/items?id=i'], ['POST', 'datasets/dataset-1/import', [{ input: 'Hi' }]],
      ['POST', 'datasets/dataset-1/experiments', { key: 'own', variants: [{ model: 'sim/echo' }] }],
      ['POST', 'datasets/dataset-1/experiments/stop?id=none'], ['DELETE', 'datasets/dataset-1/experiments?id=none'], ['DELETE', 'scores/none?team=crowd']]) {
      const { status, text } = await ask(method, where, body);
      assert.ok(status < 500, `${method} ${where}: ${status} ${text}`);
    }
  });

  await step('every read, by an admin and by a team admin', async () => {
    const names = { budgets: 'each%2Fu1', keys: 'app', limits: 'each', teams: 'crowd', users: 'user-1', prompts: 'prompt-1', datasets: 'dataset-1' };
    const paths = ADMIN_ROUTES.filter(({ method }) => method === 'GET')
      .flatMap(({ where }) => (where[0] === '@' ? KINDS.map((kind) => where.replace('@', kind)) : [where]))
      .map((where) => where.replace('*', names[where.split('/')[0]] ?? 'none').replace(/^events$/, 'events?follow=false'));
    for (const where of paths) {
      for (const token of [c.token, lead]) {
        const { status, text } = await ask('GET', where, undefined, token);
        assert.ok(status < 500, `${where}: ${status} ${text.slice(0, 500)}`);
      }
    }
    assert.match(await inPipe('export'), /name: key-1\n/);
  });

  await step('changes of what has each, until the last value has followed', async () => {
    const resources = [{ kind: 'budget', name: 'each', spec: { match: MATCH, each: 'user', ...BUDGET, limit: 25 } },
      { kind: 'limit', name: 'each', spec: { match: MATCH, each: 'user', requests_per_day: 900 } }];
    const last = async () => (await c.admin('GET', `status/limits?name=each%2F${LAST}`)).items[0]?.limit;
    await ok('POST', 'apply?dry_run=true&price_changes=true', { resources });
    await ok('POST', 'replay?since=1s', { resources });
    await ok('POST', 'apply', { resources });
    assert.equal((await ok('GET', `budgets/each%2F${LAST}/status`)).limit, '25');
    await measured('following a change', () => c.until('the last value has followed', async () => await last() === 900, 600000));
    await ok('PATCH', 'teams/crowd', { record_content: true });
    await ok('PUT', 'budgets/team', { match: MATCH, ...BUDGET });
    await refused('DELETE', 'teams/crowd');
    await ok('DELETE', 'budgets/each');
    await ok('DELETE', 'limits/each');
    await ok('DELETE', 'budgets/wallet');
    await ok('DELETE', 'teams/shop');
    await measured('following a deletion', () => c.until('the last value has ended', async () => await last() === undefined, 600000));
    assert.deepEqual(ofEach((await ok('GET', 'status/budgets')).items), []);
  });

  await step('the management routes, with the largest inputs', () => callManagement({ ok, ask }));
  await step('apply, with the largest inputs', () => callApply({ ok, ask }));
  await step('SCIM, with the largest inputs', () => callScim({ ok, ask }, c.token));

  await step('every route of the gateway', async () => {
    await ok('PUT', 'teams/sdk', {});
    await fillDatasets({ ok }, 'sdk');
    await refused('POST', 'datasets/Unknown/items', {});
    const { secret } = await ok('POST', 'keys', { team: 'sdk', can: ['read', 'prompts', 'delete', 'delegate'] });
    const isLast = ({ method }) => Number(method === 'DELETE') - Number(method === 'POST');
    const wrong = [];
    for (const { method, where, handler, buffersBody } of GATEWAY_ROUTES.toSorted((a, b) => isLast(a) - isLast(b))) {
      const samples = GATEWAY_BODIES[handler]?.() ?? [[/^P/.test(method) ? CHAT : undefined]];
      const actual = where.replace('versions/{}', 'versions/1').replace(/\{\*?\}|\*/g, 'long').replace(/^long/, '/long');
      if (buffersBody && !GATEWAY_BODIES[handler] && !BOUNDED_HANDLERS.includes(handler)) wrong.push(`${handler} has no sample`);
      for (const [body, expected] of samples) {
        await measured(`${method} ${actual}`, async () => {
          const r = await fetch(c.gatewayUrl(c.nodes[0]) + actual, { method, redirect: 'manual', body: JSON.stringify(body),
            headers: { authorization: `Bearer ${secret}`, 'content-type': 'application/json' } });
          const text = await r.text();
          if (expected ? r.status !== expected : r.status >= 500 && r.status !== 501) wrong.push(`${method} ${actual}: ${r.status} ${text.slice(0, 200)}`);
        });
      }
    }
    assert.deepEqual(wrong, []);
  });

  await t.test('no route is left out', () => {
    assert.deepEqual(ROUTES.filter((route) => !called.has(route)).map(({ method, where }) => `${method} ${where}`), []);
  });
});
