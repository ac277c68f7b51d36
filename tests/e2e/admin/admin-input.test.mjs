// Sends every route of the admin API an unknown name, each wrong type and a dry run: nothing is ignored silently, and no dry run changes anything.
import assert from 'node:assert';
import test, { after, before } from 'node:test';
import { Cluster } from '../lib/cluster.mjs';

const CHAT = { model: 'sim/echo', max_tokens: 5, messages: [{ role: 'user', content: 'Hi' }] };
const budget = (limit, match = { team: 'x' }) => ({ match, unit: 'usd', limit, window: { every: 'once' } });
const LOWER = { resources: [{ kind: 'budget', name: 'x', spec: budget(1) }] };
// The bodies of these routes belong to the gateway, or are a file.
const RELAYED = /^(playground|transcript|prompts\/.*\/try|datasets\/.*\/import)$/;
let cluster, api, routes;

async function send(method, where, body, { headers, token = cluster.token, node = cluster.nodes[0] } = {}) {
  const response = await fetch(`http://127.0.0.1:${node.admin}/admin/v1/${where}`, {
    method, headers: { authorization: `Bearer ${token}`, ...headers },
    body: typeof body === 'object' ? JSON.stringify(body) : body });
  const type = response.headers.get('content-type') ?? '';
  const text = type.includes('event-stream') ? await response.body.cancel() ?? '' : await response.text();
  return { status: response.status, text, ignored: response.headers.get('x-quorate-ignored')?.split(', ') ?? [] };
}
const chat = async (secret) => (await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/chat/completions`,
  { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify(CHAT) })).status;
const state = () => Promise.all(['audit', 'budgets', 'keys', 'queues', 'views', 'comments', 'datasets/x/items']
  .map((where) => cluster.admin('GET', where)));

const resolve = (schema) => (schema?.$ref ? api.components.schemas[schema.$ref.split('/').pop()] : schema);
const SAMPLES = { string: 'x', integer: 7, number: 1.5, boolean: true, array: [], object: {} };
const sample = (schema) => schema.enum?.[0] ?? SAMPLES[schema.type ?? 'string'];

// The OpenAPI description is generated from the rows. Each route gets its required input, so that only the flaw is wrong.
function routesOf(names) {
  return Object.entries(api.paths).flatMap(([path, methods]) => Object.entries(methods).map(([method, operation]) => {
    const where = path.replace('/admin/v1/', '');
    const parameters = operation.parameters.filter((p) => p.in === 'query');
    const schema = operation.requestBody?.content['application/json'].schema;
    const members = Object.entries(schema?.properties ?? {}).map(([name, of]) => [name, resolve(of)]);
    const query = Object.fromEntries(parameters.filter((p) => p.required).map((p) => [p.name, 'x']));
    if (/^(scores|score_configs|queues|comments)$/.test(where)) query.team = 'x';
    const body = Object.fromEntries(members.filter(([name]) => schema.required.includes(name))
      .map(([name, of]) => [name, sample(of)]));
    const target = where.replace('{name}', names[where.split('/')[0]] ?? 'x')
      .replace(/Users$/, method === 'post' ? 'Users' : 'Users/x');
    return { where, parameters, members, method: method.toUpperCase(),
      call: (moreQuery, moreBody, headers) => send(method.toUpperCase(),
        `${target}?${new URLSearchParams({ ...query, ...moreQuery })}`,
        method === 'get' ? undefined : { ...body, ...moreBody }, { headers }) };
  }));
}

before(async () => {
  cluster = await Cluster.start({ nodes: 1 });
  for (const team of ['x', 'y']) {
    await cluster.apply({ kind: 'team', name: team, spec: {} },
      ...['user', 'key'].map((kind) => ({ kind, name: team, spec: { team } })),
      { kind: 'dataset', name: team, spec: { team, title: team } },
      { kind: 'prompt', name: team, spec: { team, model: 'sim/echo' } },
      { kind: 'alert', name: team, spec: { team, measure: 'count', above: 1000000 } },
      { kind: 'limit', name: team, spec: { match: { key: team }, requests_per_minute: 100 } },
      { kind: 'budget', name: team, spec: budget(100, { team }) });
    await cluster.developer(team, team);
  }
  const queue = await cluster.admin('POST', 'queues?team=x', { name: 'first', score_config_ids: [] });
  api = await cluster.admin('GET', 'openapi.json');
  routes = routesOf({ queues: queue.id, cluster: 'promote', scim: 'Users', months: '2020-01' });
  assert.ok(routes.length > 200);
});
after(() => cluster?.stop());

test('every write previews or refuses a dry run', async () => {
  const known = await state();
  for (const { method, where, parameters, call } of routes) {
    if (method === 'GET' || ['query', 'replay'].includes(where)) continue;
    const ways = [[{ dry_run: 'True' }], [{}, {}, { 'x-dry-run': '1' }]];
    if (!where.endsWith('/import')) ways.push([{}, { dryRun: true }]);
    for (const way of ways) {
      const { status, text } = await call(...way);
      const isSafe = parameters.some((p) => p.name === 'dry_run')
        ? status >= 400 || /"dry_run":true|"first_items"/.test(text) : status === 400 && text.includes('has no dry run');
      assert.ok(isSafe, `${method} ${where} ${JSON.stringify(way)}: ${status} ${text}`);
    }
  }
  assert.deepEqual(await state(), known);
});

test('a dry run is found in any usual spelling or place, also through a gateway node', async () => {
  const gateway = await cluster.addGateway('g1');
  await cluster.until('the gateway has joined', () => cluster.admin('POST', 'apply?dry_run=true', LOWER, gateway));
  const known = await state();
  const previews = [
    ...['dry_run=True', 'dry_run=1', 'dry-run=yes', 'dryRun=All', 'DRYRUN=on', 'dry_run', 'dry%5Frun=%74rue', 'validate_only=true',
      'dry_run=false&dry_run=true', 'parts=true?dry_run=true'].map((query) => ['POST', `apply?${query}`, LOWER]),
    ...[{ dry_run: true }, { dryRun: ['All'] }, { dry_run: 'True' }, { options: { dry_run: 1 } },
      { resources: [{ ...LOWER.resources[0], dry_run: true }] }].map((more) => ['POST', 'apply', { ...LOWER, ...more }]),
    ['POST', 'apply', LOWER, { prefer: 'wait=5, dry-run' }], ['PUT', 'budgets/x?dry_run=true', budget(1)],
    ['PATCH', 'budgets/x?dry_run=true', { limit: 1 }], ['DELETE', 'budgets/x', { dry_run: true }],
  ];
  for (const node of [cluster.nodes[0], gateway]) {
    for (const [method, where, body, headers] of previews) {
      const { text } = await send(method, where, body, { headers, node });
      assert.equal(JSON.parse(text).resources?.[0].was.limit, 100, `${method} ${where}: ${text}`);
    }
  }
  for (const [query, body] of [['?dry_run=perhaps'], ['?dry_run='], ['', 'dry_run=True'], ['', "{'dry_run': True}"]]) {
    assert.match((await send('DELETE', `budgets/x${query}`, body)).text, /dry_run: expected true or false/);
  }
  assert.deepEqual(await state(), known);
  await cluster.kill(gateway);
});

test('a call that declines a dry run, or only has the word in its data, is applied', async () => {
  const resources = [{ kind: 'prompt', name: 'worded', spec: { model: 'sim/echo', params: { dry_run: true } } }];
  assert.deepEqual((await send('POST', 'apply?dry_run=False', { resources, dry_run: null })).ignored, []);
  assert.equal((await send('DELETE', 'prompts/worded?dry_run=0')).status, 200);
  assert.equal((await send('GET', 'prompts/worded')).status, 404);
  await cluster.admin('PUT', 'datasets/y/items?id=one', { input: { dry_run: true } });
  await cluster.admin('POST', 'datasets/y/import', { input: 'a', dry_run: true });
  assert.equal((await cluster.admin('GET', 'datasets/y/items')).items.length, 2);
});

test('a reader may preview only apply', async () => {
  const { secret: token } = await cluster.admin('POST', 'tokens', { name: 'reader', role: 'read' });
  assert.equal((await send('POST', 'apply?dry_run=True', LOWER, { token })).status, 200);
  assert.equal((await send('POST', 'apply?dry_run=False', LOWER, { token })).status, 403);
  assert.equal((await send('DELETE', 'budgets/x?dry_run=true', undefined, { token })).status, 403);
});

test('lists take a team, which grants no access', async () => {
  const names = async (where, token) => JSON.parse((await send('GET', where, undefined, { token })).text).items.map((i) => i.name);
  for (const list of ['teams', 'users', 'keys', 'datasets', 'prompts', 'alerts', 'budgets', 'limits', 'tokens', 'status/budgets',
    'status/limits']) {
    assert.deepEqual(await names(`${list}?team=y&limit=1`), ['y'], list);
    assert.deepEqual(await names(`${list}?team=nobody`), [], list);
  }
  assert.deepEqual(await names('status/alerts?team=y'), ['y']);
  for (const where of ['providers?team=y', 'keys?team=', 'keys?team=x&team=y']) {
    assert.deepEqual((await send('GET', where)).ignored, ['team'], where);
  }
  for (const team of ['x', 'y']) assert.equal(await chat((await cluster.key({ team })).secret), 200);
  await cluster.until('both teams have usage', async () => (await cluster.admin('GET', 'usage?by=team')).rows.length === 2);
  assert.deepEqual((await cluster.admin('GET', 'usage?team=y')).rows.map((row) => row.team), ['y']);
  await cluster.until('both are recorded', async () => (await cluster.admin('GET', 'usage/parts')).requests === 2);
  assert.equal((await cluster.admin('GET', 'usage/parts?team=y')).requests, 1);
  const [earliest] = (await cluster.admin('GET', 'query?from=requests&sort=start&limit=1')).items;
  assert.equal(Date.parse((await cluster.admin('GET', 'usage/parts')).first_request_at), Math.floor(earliest.at_us / 1e6) * 1000);
  const token = await cluster.developer('x');
  assert.deepEqual(await names('keys?team=y', token), []);
  assert.deepEqual(JSON.parse((await send('GET', 'usage?team=y', undefined, { token })).text).rows, []);
});

test('an overlap of 0 ends the old secret, and another bare number is reported', async () => {
  for (const [overlap, ignored, status] of [[0, [], 401], ['0', [], 401], [60, ['overlap'], 200]]) {
    const { id, secret } = await cluster.key({ team: 'y' });
    assert.deepEqual((await send('POST', `keys/${id}/rotate`, { overlap })).ignored, ignored);
    await cluster.viewIsSent(cluster.nodes[0]);
    assert.equal(await chat(secret), status);
  }
});

test('what an earlier release ignored is reported, and what it refused is refused', async () => {
  for (const [name, method, where, body, headers] of [
    ['stale', 'GET', 'teams?stale=perhaps'], ['after', 'GET', 'audit?after=x'], ['quotas', 'GET', 'keys?quotas=true'],
    ['a??b', 'GET', 'teams?a%0D%0Ab=1'], ['limit', 'GET', 'events?limit=0'], ['mac', 'POST', 'keys', { mac: 'x' }],
    ['resources.0.sepc', 'POST', 'apply', { resources: [{ kind: 'org', name: 'o', sepc: {} }] }],
    ['If-Match', 'POST', 'keys/y/rotate', {}, { 'if-match': '1' }], ['body', 'DELETE', 'orgs/o', 'please'],
  ]) {
    const { status, ignored } = await send(method, where, body, { headers });
    assert.deepEqual([status < 300, ignored], [true, [name]], where);
  }
  for (const call of [['GET', 'teams?limit=0'], ['GET', 'snapshot?telemetry=perhaps'], ['DELETE', 'mcp-logins?user&server=x'],
    ['POST', 'keys/y/rotate', { overlap: 'soon' }], ['POST', 'tokens', { name: 'z', role: null }],
    ['POST', 'tokens', { name: 'z', team: 5 }], ['POST', 'tokens', { name: 'z', rol: 'read' }], ['POST', 'keys/y/revoke', '[]']]) {
    assert.equal((await send(...call)).status, 400, JSON.stringify(call));
  }
});

test('quoratectl warns of what the node has ignored', async () => {
  assert.match((await cluster.ctl('drill', 'provider=nobody', 'fault=none', 'for=1s')).err, /the node ignored: for\n.*does not exist/);
});

test('quoratectl sends nothing that is ignored', async () => {
  for (const command of ['doctor', 'export', 'alert status', 'provider status', 'budget status', 'limit status', 'key list',
    'route explain sim/echo', 'usage', 'audit', 'events', 'health']) {
    const { code, err } = await cluster.ctl(...command.split(' '));
    assert.ok(code === 0 || command === 'doctor', `${command}: ${err}`);
    assert.doesNotMatch(err, /ignored/, command);
  }
});

// This is the last test, because a call whose flaw is only reported takes effect.
test('every route refuses or reports an unknown name and each wrong type', async () => {
  const silent = [];
  const deletionsLast = routes.toSorted((a, b) => (a.method === 'DELETE') - (b.method === 'DELETE'));
  for (const { method, where, parameters, members, call } of deletionsLast) {
    const flaws = [['colour', { colour: 'red' }]];
    if (method !== 'GET' && !RELAYED.test(where)) flaws.push(['colour', {}, { colour: 'red' }]);
    for (const { name, schema } of parameters) {
      if (resolve(schema).type !== 'string' || schema.enum) flaws.push([name, { [name]: 'purple' }]);
    }
    for (const [name, { type }] of members.filter(([, schema]) => schema.type)) {
      const values = { boolean: true, array: [[]], object: { a: [] }, string: 'purple' };
      flaws.push(...Object.keys(values).filter((other) => other !== type).map((other) => [name, {}, { [name]: values[other] }]));
    }
    for (const [name, ...flaw] of flaws) {
      const { status, ignored } = await call(...flaw);
      // These handlers look for the object or the caller's self-service first, and find none.
      const isLate = method === 'PATCH' || /^(self|sessions)\//.test(where);
      const isRefused = status === 400 || (isLate && [403, 404].includes(status));
      if (status >= 500 || !(isRefused || ignored.includes(name))) silent.push(`${method} ${where} ${JSON.stringify(flaw)}: ${status}`);
    }
  }
  assert.ok(silent.length === 0, silent.join('\n'));
});
