// Tests that budgets, limits, usage and the log count a request under the same user and tags, however it names them.
// SEED and REQUESTS choose other and more traffic.
import assert from 'node:assert/strict';
import { createHash, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import { after, before, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { Cluster } from '../lib/cluster.mjs';
import { refusesList } from '../lib/provider.mjs';
import { random } from '../lib/query-model.mjs';
import { untilJoined } from '../lib/records.mjs';
import { sendSpans, span, spanId } from '../lib/trace-data.mjs';
import { importUi } from '../lib/ui-modules.mjs';

const g = random(Number(process.env.SEED ?? 1));
const CHAT = { model: 'sim/echo', max_tokens: 5, messages: [{ role: 'user', content: 'hello' }] };
const CLAUDE_CODE = JSON.stringify({ device_id: 'd', session_id: 's' });
const images = http.createServer((q, r) => refusesList(q, r) ||
  q.resume().on('end', () => r.writeHead(200, { 'content-type': 'application/json' }).end('{"data": [{"b64_json": "AAAA"}]}')));
let c;

before(async () => {
  await once(images.listen(0, '127.0.0.1'), 'listening');
  c = await Cluster.start();
  await c.apply({ kind: 'provider', name: 'paint',
    spec: { dialect: 'openai', base_url: `http://127.0.0.1:${images.address().port}/v1`, allow_private: true, paths: ['/v1/own'] } });
});
after(() => { images.close(); return c?.stop(); });

const budget = (name, spec) => ({ kind: 'budget', name, spec: { unit: 'requests', limit: 2, window: 'once', ...spec } });
const status = (name) => c.admin('GET', `budgets/${encodeURIComponent(name)}/status`);

async function keyOf(team, spec) {
  const { secret } = await c.key({ team, ...spec });
  await c.caughtUp();
  return secret;
}

// Creates a team with its rules, and returns a key.
async function teamWith(team, ...rules) {
  await c.apply({ kind: 'team', name: team, spec: {} },
    ...rules.map((rule) => ({ ...rule, spec: { ...rule.spec, match: { team, ...rule.spec.match } } })));
  return keyOf(team);
}

async function send(key, path, body, headers, node = c.nodes[0]) {
  const r = await fetch(c.gatewayUrl(node) + path, { method: body ? 'POST' : 'GET',
    headers: { authorization: `Bearer ${key}`, ...headers }, body: body instanceof FormData ? body : JSON.stringify(body) });
  const response = { status: r.status, id: r.headers.get('x-request-id'), headers: r.headers, body: await r.json() };
  return response.body.error?.code === 'budget_unavailable' ? send(key, path, body, headers, node) : response;
}

const chat = (key, fields, headers, node) => send(key, '/v1/chat/completions', { ...CHAT, ...fields }, headers, node);
const quota = async (key, headers) => (await send(key, '/v1/quorate/quota', undefined, headers)).body.budgets;

async function statuses(key, users) {
  const all = [];
  for (const user of users) all.push((await chat(key, { user })).status);
  return all;
}

async function becomes(read, expected) {
  let last;
  await c.until('the reports have arrived', async () => isDeepStrictEqual(last = await read(), expected))
    .catch(() => assert.deepEqual(last, expected));
}

const usage = async (team, by) => Object.fromEntries((await c.admin('GET', `usage?by=${by}&filter=team=${team}`)).rows
  .map((row) => [row[by] ?? '', row.requests]));
const logged = async (filter) => (await c.admin('POST', 'query', { from: 'requests', filter, limit: 10000 })).items;

// Each spelling, and the user that it stands for.
const LONG = 'x'.repeat(200);
const USERS = [['ann@example.com'], ['Ann@Example.COM', 'ann@example.com'], ['u1'], ['U1'], ['7']];
const BODY_USERS = [...USERS, [7, '7'], [CLAUDE_CODE, ''], ['', ''], [null, ''],
  [LONG, `sha256:${createHash('sha256').update(LONG).digest('hex').slice(0, 32)}`]];
const OPENAI_FIELDS = ['user', 'safety_identifier', 'metadata'];
const APIS = [
  ...['/v1', '', '/api/v1', '/openai/v1'].map((prefix) => ({ path: `${prefix}/chat/completions`, body: CHAT, fields: OPENAI_FIELDS })),
  { path: '/v1/responses', body: { model: 'sim/echo', input: 'hello', store: false }, fields: OPENAI_FIELDS, users: USERS },
  { path: '/v1/messages', body: CHAT, fields: ['metadata'] },
  { path: '/v1beta/models/sim/echo:generateContent', body: { contents: [{ parts: [{ text: 'hello' }] }] }, fields: [] },
  { path: '/v1/images/generations', body: { model: 'paint/m', prompt: 'a hat '.repeat(20000) }, fields: ['user'] },
  { path: '/v1/images/edits', body: { model: 'paint/m', prompt: 'a hat', image: new Blob(['png']) }, fields: ['user'], isForm: true,
    users: USERS },
];

// Draws the sources in their order of precedence, so the first name is the one that counts.
function draw(keys) {
  const api = g.pick(APIS), [key, owner] = g.pick(keys), users = [owner], projects = [], headers = {}, body = { ...api.body };
  const sometimes = () => g.pick([true, false, false, false]);
  const user = (from) => {
    const [spelled, counted = spelled] = g.pick(from);
    users.push(counted);
    return spelled;
  };
  const project = () => projects[projects.push(g.pick(['red', 'Red', 'blue'])) - 1];
  for (const name of ['x-quorate-user', g.pick(['helicone-user-id', 'x-litellm-end-user-id']), 'x-openwebui-user-id']) {
    if (sometimes()) headers[name] = user(USERS);
  }
  for (const field of api.fields.filter(() => g.pick([true, false]))) {
    const name = user(api.users ?? BODY_USERS);
    body[field] = field === 'metadata' ? { user_id: name } : name;
  }
  for (const name of ['x-quorate-metadata', 'x-portkey-metadata']) {
    if (sometimes()) headers[name] = JSON.stringify({ project: project() });
  }
  if (api.fields === OPENAI_FIELDS && !sometimes()) body.metadata = { ...body.metadata, project: project() };
  const form = new FormData();
  for (const [name, value] of Object.entries(body)) form.set(name, value);
  return { args: [key, api.path, api.isForm ? form : body, headers, g.pick(c.nodes)], user: users.find(Boolean) ?? '', project: projects[0] ?? '' };
}

test('the log, usage and budgets agree on random traffic, and the coverage has the rest', async () => {
  const shared = await teamWith('all', budget('user', { each: 'user', limit: 1e6 }), budget('project', { each: 'tag.project', limit: 1e6 }));
  const keys = [...Array(8).fill([shared]), [await keyOf('all', { pin: { user: 'ANN@example.com' } }), 'ann@example.com'],
    [await keyOf('all', { user: 'owner' }), 'owner']];
  const requests = Array.from({ length: Number(process.env.REQUESTS ?? 240) }, () => draw(keys));
  for (let i = 0; i < requests.length; i += 8) {
    await Promise.all(requests.slice(i, i + 8).map(async (q) => {
      const r = await send(...q.args);
      assert.equal(r.status, 200, `${q.args[1]}: ${JSON.stringify(r.body)}`);
      q.id = r.id;
    }));
  }
  await becomes(async () => Object.fromEntries((await logged('team=all status=200')).map((r) => [r.id, [r.user ?? '', r.metadata?.project ?? '']])),
    Object.fromEntries(requests.map((q) => [q.id, [q.user, q.project]])));
  for (const [name, by, reason] of [['user', 'user', 'no_user'], ['project', 'tag.project', 'no_tag']]) {
    const counts = {};
    for (const q of requests) counts[q[name]] = (counts[q[name]] ?? 0) + 1;
    await becomes(() => usage('all', by), counts);
    for (const value of Object.keys(counts).filter(Boolean)) {
      await becomes(async () => Number((await status(`${name}/${value}`)).spent), counts[value]);
    }
    const [{ skipped }] = (await c.admin('GET', `status/coverage?kind=budget&name=${name}`)).items;
    assert.deepEqual(skipped.map((s) => [s.reason, s.requests]), [[reason, counts['']]]);
  }
});

test('rules, commands and filters know an address in any case', async () => {
  const key = await teamWith('case', budget('case', { each: 'user' }), budget('bo', { match: { user: 'Bo@Example.com' }, limit: 1 }),
    { kind: 'limit', name: 'cy', spec: { match: { user: 'CY@example.com' }, requests_per_day: 1 } },
    { kind: 'guardrail', name: 'di', spec: { match: { user: 'Di@example.com' }, checks: [{ type: 'regex', deny: ['hello'] }] } });
  assert.deepEqual(await statuses(key, ['Åsa@example.com', 'åsa@example.com', 'ÅSA@example.com']), [200, 200, 429]);
  assert.deepEqual(await statuses(key, ['bo@example.com', 'BO@example.com', 'cy@example.com', 'Cy@example.com']), [200, 429, 200, 429]);
  assert.equal((await chat(key, { user: 'dI@example.com' })).body.error.code, 'guardrail_blocked');
  assert.deepEqual(await statuses(key, ['a\0b', 'a\0b', 'a\0b']), [200, 200, 429]);

  await c.admin('POST', 'budgets/case%2FBO@example.com/override', { limit: '5', until: new Date(Date.now() + 864e5).toISOString(), reason: 'demo' });
  assert.equal((await status('case/bO@example.com')).limit, '5');
  await becomes(async () => (await logged('team=case user=Bo@example.com status=(200,429)')).length, 2);
  await becomes(() => usage('case,user=Bo@example.com', 'user'), { 'bo@example.com': 1 });
});

test('a name that only counts opens no balance, price, route or key', async () => {
  const user = 'Ada@example.com', own = { 'x-quorate-user': user };
  const shop = await teamWith('shop', { kind: 'budget', name: 'wallet', spec: { each: 'user', prepaid: true } });
  const key = await teamWith('grants', { kind: 'ratecard', name: 'ada', spec: { match: { user }, trust_headers: true, markup_percent: 100 } });
  await c.admin('POST', 'credit/entries', { budget: 'wallet', customer: user, amount: '1', id: 'payment' });
  await c.apply({ kind: 'route', name: 'best', spec: { strategy: 'priority', targets: [{ provider: 'sim', model: 'lorem', when: { user } },
    { provider: 'sim', model: 'lorem', when: { 'tag.tier': 'gold' } }, { provider: 'sim', model: 'echo' }] } });
  const strict = await keyOf('grants', { require: ['user'] });
  const price = async (...args) => (await chat(key, ...args)).headers.get('x-quorate-cost-usd');
  const outcome = async (fields, headers) => [(await chat(shop, fields, headers)).status, (await chat(strict, fields, headers)).status,
    await price(fields, headers) === await price(), (await chat(key, { ...fields, model: 'best' }, headers)).body.model];

  assert.deepEqual(await outcome({}, own), [200, 200, false, 'lorem']);
  assert.deepEqual(await outcome({}, { 'x-quorate-user': user.toLowerCase() }), [402, 200, true, 'echo']);
  assert.deepEqual(await outcome({ user, metadata: { tier: 'gold' } }), [400, 400, true, 'echo']);
  assert.deepEqual(await outcome({}, { 'x-openwebui-user-id': user }), [400, 400, true, 'echo']);
  await becomes(() => usage('shop', 'user'), { 'ada@example.com': 1 });
});

test("the body's metadata is stored only where a rule names it, and only counts in a replay", async () => {
  const key = await teamWith('meta', budget('app', { each: 'tag.app' }),
    { kind: 'limit', name: 'stage', spec: { match: { 'tag.stage': 'test' }, requests_per_day: 1000 } },
    { kind: 'guardrail', name: 'age', spec: { match: { 'tag.age': 'child' }, checks: [{ type: 'regex', deny: ['hello'] }] } });
  const metadata = { question: 'private', app: 'mail', stage: 'test', age: 'adult', tags: ['nightly'] };
  const sent = [await chat(key, { metadata }), await chat(key, { metadata }, { 'x-quorate-metadata': '{"own": "1"}' })];
  await becomes(() => Promise.all(sent.map(async ({ id }) => (await logged(`id=${id}`))[0]?.metadata)),
    [{ app: 'mail', stage: 'test', nightly: 'true' }, { own: '1', app: 'mail', stage: 'test' }]);

  const effects = async (resource) => {
    const r = await fetch(`http://127.0.0.1:${c.nodes[0].admin}/admin/v1/replay`,
      { method: 'POST', headers: { authorization: `Bearer ${c.token}` }, body: JSON.stringify({ resources: [resource] }) });
    return JSON.parse((await r.text()).trimEnd().split('\n').pop()).report.differences.map((d) => [d.effect, d.requests]);
  };
  const [{ key: id }] = await logged('team=meta status=200');
  await becomes(() => effects(budget('mail', { match: { 'tag.app': 'mail' }, limit: 1 })), [['refused', 1]]);
  await becomes(async () => effects({ kind: 'key', name: id, spec: { ...(await c.admin('GET', `keys/${id}`)).spec, require: ['tag.app'] } }),
    [['refused', 2]]);

  assert.equal((await chat(key, { metadata })).status, 429);
  assert.equal((await chat(key, { metadata: { age: 'child' } })).body.error.code, 'guardrail_blocked');
});

test('a large body of a native request names its user', async () => {
  const key = await teamWith('native', { kind: 'limit', name: 'ivy', spec: { match: { user: 'ivy' }, requests_per_day: 1 } });
  const ask = async () => (await send(key, '/paint/v1/own', { text: 'a hat '.repeat(50000), user: 'ivy' })).status;
  assert.deepEqual([await ask(), await ask()], [200, 429]);
});

test('an erasure finds an address in any case, and reports its budget', async () => {
  const key = await teamWith('erased', budget('erased', { each: 'user' }));
  await statuses(key, ['jo@example.com', 'JO@example.com']);
  await becomes(async () => (await logged('team=erased status=200')).length, 2);
  const { kept } = await c.admin('DELETE', 'requests?team=erased&user=Jo@example.com');
  assert.deepEqual(kept.filter((k) => k.what === 'budget').map((k) => k.name), ['erased/jo@example.com']);
  await becomes(() => logged('team=erased status=200'), []);
});

test("a judge's call counts for the user whose request it checks", async () => {
  const key = await teamWith('judged', budget('red', { match: { 'tag.project': 'red' }, limit: 1e6 }), { kind: 'guardrail', name: 'judge',
    spec: { on: ['input'], checks: [{ type: 'judge', model: 'sim/echo', question: 'Is it rude?', action: 'log', timeout: '60s' }] } });
  await chat(key, { user: 'eve', metadata: { project: 'red' } }, { 'x-quorate-counted': '{"user": "other"}' });
  await becomes(() => usage('judged', 'user'), { eve: 2 });
  assert.deepEqual(await usage('judged', 'tag.project'), { red: 2 });
});

test("a trace's user takes no usage for a request that is counted under another", async () => {
  const key = await teamWith('traced'), trace = g.hex(32);
  await chat(key, { user: 'a-hash' }, { traceparent: `00-${trace}-${spanId(1)}-01` });
  await chat(key);
  await sendSpans(c, key, [span(trace, 1, 0, 'agent', { attributes: { 'user.id': 'fay' } })]);
  await becomes(async () => (await c.admin('POST', 'query', { from: 'records', filter: 'user=fay' })).items.length, 2);
  await untilJoined(c);
  await becomes(() => usage('traced', 'user'), { 'a-hash': 1, '': 1 });
});

test('the quota of a new user is whole, and creates no account', async () => {
  await c.apply(budget('wide', { match: { model: 'unused' }, each: 'session' }));
  const key = await teamWith('new', budget('new', { each: 'user', window: 'year', unit: 'usd', limit: 5 }));
  const gus = { 'x-openwebui-user-id': 'Gus@example.com' }, [first, ...more] = await quota(key, gus);
  assert.deepEqual([first.name, first.scope, first.remaining, first.exhausted, more], ['new/gus@example.com', 'team new, user gus@example.com', '5', false, []]);
  assert.match(first.resets_at, /-01-01T00:00:00Z$/);
  assert.deepEqual((await quota(key, { 'x-quorate-session': 's' })).map((b) => [b.name, b.remaining]), [['wide/s', null]]);
  await assert.rejects(status('new/gus@example.com'), /404/);
  await chat(key, {}, gus);
  assert.deepEqual((await quota(key, gus)).map((b) => [b.name, b.scope]), [[first.name, first.scope]]);
});

test('a random user in each request opens no account, and its usage is bounded', async () => {
  const key = await teamWith('crowd', budget('crowd', { limit: 1e6 })), total = Number(process.env.CROWD ?? 4800);
  const tagged = { 'x-quorate-metadata': '{"app": "mail"}' }, quota = 100;
  await c.apply({ kind: 'team', name: 'crowd', spec: { quotas: { each_values: quota } } });
  await Promise.all(Array.from({ length: 16 }, async () => {
    for (let i = 0; i < total / 16; i++) assert.equal((await chat(key, { user: randomUUID() }, tagged)).status, 200);
  }));
  await becomes(() => usage('crowd', 'team'), { crowd: total });
  const { rows } = await c.admin('GET', 'usage?by=hour,user&filter=team=crowd&limit=10000');
  for (const hour of new Set(rows.map((row) => row.hour))) assert.ok(rows.filter((row) => row.hour === hour).length <= 4096 + quota + 1);
  assert.equal(rows.reduce((sum, row) => sum + row.requests, 0), total);

  await chat(key, {}, { ...tagged, 'x-quorate-user': 'kim' });
  await becomes(() => usage('crowd', 'tag.app'), { mail: total + 1 });
  assert.deepEqual(await usage('crowd,user=kim', 'user'), { kim: 1 });
});

test("the dashboard's filters select any name, also one that arrives in Latin-1", async () => {
  const { condition, splitConditions, term } = await importUi(['api/query']);
  const key = await teamWith('odd');
  const names = ['"q"', 'q', '=cmd()', 'Müller, Jörg', 'a*', 'ab', '(a,b)', 'a b=c', 'back\\slash"', 'or', '!x', "o'neil"];
  for (const name of names) await send(key, '/v1/chat/completions', CHAT, { 'x-quorate-user': Buffer.from(name).toString('latin1') });
  await send(key, '/v1/chat/completions', CHAT, { 'x-quorate-user': 'Müller, Jörg' });
  for (const name of names) {
    const only = [condition('user', name), 'team=odd'], expected = name.includes('ü') ? 2 : 1;
    assert.deepEqual(splitConditions(only.join()), only);
    await c.until(`${name} has usage and requests`, async () => {
      const { rows } = await c.admin('GET', `usage?by=user&filter=${encodeURIComponent(only.join())}`);
      const { total } = await c.admin('POST', 'query', { from: 'requests', filter: ['team=odd', term('user', name)], total: true });
      assert.deepEqual([rows.map((row) => [row.user, row.requests]), total], [[[name, expected]], expected]);
      return true;
    });
  }
});
