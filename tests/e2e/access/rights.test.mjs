// Tests authorization by calling every endpoint in the admin and observability tables with each role.
import assert from 'node:assert';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import test, { after, before } from 'node:test';
import { ADAPTER_ROUTES } from '../lib/adapter-routes.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { here } from '../lib/here.mjs';
import { sendSteps } from '../lib/page.mjs';
import { sharedAccount } from '../lib/shared-account.mjs';
import { parseUnique } from '../lib/strict-json.mjs';

const source = (file) => fs.readFileSync(path.resolve(here, '../..', file), 'utf8');
const table = (file) => [...source(file).matchAll(/^X\((\w+), "([^"]+)", (.*)/gm)].map(([, method, where, rest]) => ({ method, where, rest }));
const KINDS = [...source('base/spec/spec.h').matchAll(/^ +X\([A-Z]+, (\w+)\)/gm)].map(([, kind]) => `${kind}s`);
const CALLS = table('node/admin/api/calls.def').flatMap((c) => (c.where[0] === '@' ? KINDS.map((k) => ({ ...c, where: c.where.replace('@', k) })) : [c]));

// The other team's resources are named "theirs", and their text fields contain "private".
const budget = (match, more) => ({ match, unit: 'requests', limit: 1000, window: { every: 'once' }, ...more });
let cluster, viewer, operator, lead, developer, key, theirRequest, emptySchema;

async function ask(token, method, where, body = {}, base = `http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/`) {
  const r = await fetch(base + where, { method, headers: { authorization: `Bearer ${token}` }, body: method === 'GET' ? undefined : JSON.stringify(body) });
  const text = await r.text();
  if (text && r.headers.get('content-type')?.startsWith('application/json')) parseUnique(text);
  return { status: r.status, text, id: r.headers.get('x-request-id') };
}
const gateway = (secret, method, where, body) => ask(secret, method, where, body, cluster.gatewayUrl(cluster.nodes[0]));
const chat = (secret, content) => gateway(secret, 'POST', '/v1/chat/completions', { model: 'sim/echo', max_tokens: 10, messages: [{ role: 'user', content }] });
const changes = async () => (await cluster.admin('GET', 'audit')).changes;

// Calls every admin endpoint on the other team's resources. Returns the audit entries that this produced.
async function walk(token, check) {
  const known = await changes();
  for (const { method, where } of CALLS) {
    const target = where.replaceAll('*', where.startsWith('requests/') ? theirRequest : 'theirs') + (where === 'events' ? '?follow=false' : '');
    const body = ['apply', 'replay'].includes(where) ? { resources: [{ kind: 'user', name: 'theirs', spec: { team: 'ours' } }] } : { team: where === 'keys' ? 'theirs' : 'ours' };
    const { status, text } = await ask(token, method, target, body);
    assert.ok(check(`${method} ${where}`, status, text), `${method} ${target}: ${status} ${text.slice(0, 300)}`);
  }
  return (await changes()).slice(known.length);
}

before(async () => {
  assert.ok(KINDS.length >= 15 && CALLS.length >= 100, 'the tables are read');
  cluster = await Cluster.start({ nodes: 1 });
  emptySchema = (await ask(cluster.token, 'GET', 'schema')).text;
  operator = (await cluster.until('roles are known', () => cluster.admin('POST', 'tokens', { name: 'oncall', role: 'operator' }))).secret;
  viewer = (await cluster.admin('POST', 'tokens', { name: 'theirs', role: 'viewer' })).secret;
  await cluster.apply({ kind: 'org', name: 'theirs', spec: {} }, { kind: 'route', name: 'theirs', spec: { targets: [{ provider: 'sim', model: 'echo' }] } });
  for (const [team, text] of [['theirs', 'private'], ['ours', 'plain']]) {
    await cluster.apply(
      { kind: 'team', name: team, spec: { record_content: true } },
      { kind: 'user', name: team, spec: { team } },
      { kind: 'alert', name: team, spec: { team, measure: 'count', above: 1000000, description: text } },
      { kind: 'webhook', name: team, spec: { team, url: `${cluster.gatewayUrl(cluster.nodes[0])}/${text}`, secret: { value: text } } },
      { kind: 'dataset', name: team, spec: { team, title: text } },
      { kind: 'prompt', name: team, spec: { team, model: 'sim/echo', note: text } },
      { kind: 'evaluator', name: team, spec: { team, type: 'contains', value: text, percent: 0 } },
      { kind: 'budget', name: team, spec: budget({ team }) },
      { kind: 'budget', name: `${team}-each`, spec: budget({ team }, { each: 'key' }) },
      { kind: 'limit', name: team, spec: { match: { team }, requests_per_minute: 6000 } });
    key = (await cluster.key({ team, name: team })).secret;
    const { id } = await cluster.until('the key works', async () => chat(key, text).then((r) => r.status === 200 && r));
    theirRequest ??= id;
    await cluster.until('it is recorded and counted', async () => (await cluster.admin('GET', `requests?id=${id}`)).items.length === 1
      && (await cluster.admin('GET', `usage?filter=team=${team}`)).rows.length > 0);
    await cluster.admin('POST', `datasets/${team}/items`);
  }
  lead = JSON.parse((await cluster.ctl('token', 'create', 'lead', '--team', 'ours', '-o', 'json')).out).secret;
  developer = await cluster.developer('ours');
});
after(() => cluster.stop());

test('an API key cannot use the admin API, and needs permissions to read or write at the gateway', async () => {
  assert.deepEqual(await walk(key, (call, status) => status === 401), []);
  const sdkRows = table('node/endpoints/endpoints.def').filter(({ rest }) => / (langfuse|phoenix|traceloop|helicone|portkey)_/.test(rest));
  assert.ok(sdkRows.length >= 76, `${sdkRows.length} SDK endpoints`);
  for (const { method, where, rest } of sdkRows) {
    const { status, text } = await gateway(key, method, where.replaceAll('{}', 'theirs'));
    assert.equal(status === 403, /^(READ|WRITE|ERASE),/.test(rest), `${method} ${where}: ${status} ${text}`);
    assert.doesNotMatch(text, /private/, where);
  }
  for (const token of [viewer, lead]) assert.equal((await chat(token, 'x')).status, 401, 'and an admin token is no key');
});

test('with self-service, an API key is refused on every route that is not listed for it', async (t) => {
  await cluster.admin('PUT', 'settings/self_service', { enabled: true });
  t.after(() => cluster.admin('DELETE', 'settings/self_service'));
  const reads = ['whoami', 'gateway', 'usage', 'usage/parts', 'statements', 'query', 'query/fields', 'query/values', 'self', 'self/models'];
  const listed = [...reads.map((where) => `GET ${where}`), 'POST query', 'POST logout', 'POST playground', 'POST self/keys', 'DELETE self/keys/*',
    'POST self/budget_requests', 'DELETE self/budget_requests/*', 'POST self/approvals', 'POST self/approvals/confirm'];
  assert.deepEqual(CALLS.filter((c) => c.rest.includes('MAY_SELF')).map((c) => `${c.method} ${c.where}`).sort(), listed.toSorted());
  assert.deepEqual(await walk(key, (call, status, text) => !/private|plain/.test(text)
    && (call === 'GET self/models' || !text.includes('theirs')) // Routes belong to no team.
    && (listed.includes(call) ? status < 500 && !text.includes('only use self-service') : status === 403)), []);
  assert.equal((await ask(key, 'POST', 'apply?dry_run=true', { resources: [] })).status, 403);
});

test("an identity provider's token is refused everywhere but at SCIM", async () => {
  const { secret } = await cluster.admin('POST', 'tokens', { name: 'idp', role: 'scim' });
  assert.deepEqual(await walk(secret, (call, status) => status === (call.includes('scim/') ? 404 : 403)), []);
  assert.equal((await ask(secret, 'POST', 'apply?dry_run=true', { resources: [] })).status, 403);
  assert.equal((await chat(secret, 'x')).status, 401);
});

test('a viewer can read everything but snapshots and secrets, and can change nothing', async () => {
  const may = (call) => (call.startsWith('GET ') && call !== 'GET snapshot' && !call.includes('scim/')) || ['POST logout', 'POST query', 'POST replay'].includes(call);
  assert.deepEqual(await walk(viewer, (call, status) => (may(call) ? ![401, 403].includes(status) : status === 403)), []);
  assert.equal((await ask(viewer, 'GET', 'providers?secrets_for=x')).status, 403);
});

test("no endpoint shows another team's data to a team admin", async () => {
  // The schema is the same in every cluster, and describes the field allow_private.
  assert.deepEqual(await walk(lead, (call, status, text) => (call === 'GET schema' ? text === emptySchema : !text.includes('private'))
    && (status === 200 ? (call.startsWith('GET ') || call === 'POST query') && !call.includes('*') && !text.includes('theirs') : [400, 403, 404].includes(status))), []);
  for (const where of ['cluster', 'audit', 'metrics', 'tokens', 'health', 'snapshot', 'keys?secrets_for=x']) assert.equal((await ask(lead, 'GET', where)).status, 403, where);
  for (const where of ['requests?team=theirs', 'requests?kind=item&content=1', 'requests?text=private', 'requests/sums?by=team', 'usage?filter=team=theirs', 'status/limits?name=theirs']) {
    const { status, text } = await ask(lead, 'GET', where);
    assert.equal(status, 200, where);
    assert.doesNotMatch(text, /theirs|private/, where);
  }
  for (const where of ['teams', 'keys', 'users', 'datasets', 'prompts', 'status/budgets', 'status/limits', 'usage', 'requests', 'budgets/ours-each%2Fours/status']) {
    assert.match((await ask(lead, 'GET', where)).text, /"(name|team)":"ours/, where);
  }
  assert.equal(JSON.parse((await ask(lead, 'GET', 'status/budgets?limit=3')).text).next, undefined, 'pages count what is shown');
});

test("no endpoint shows another team's data to a developer, nor any budget, user or login", async () => {
  assert.deepEqual(await walk(developer, (call, status, text) => (call === 'GET schema' ? text === emptySchema : !text.includes('private'))
    && (status === 200 ? (call.startsWith('GET ') || call === 'POST query') && !call.includes('*') && !text.includes('theirs') : [400, 403, 404].includes(status))), []);
  for (const where of ['cluster', 'audit', 'tokens', 'status/budgets', 'status/limits', 'budgets/ours/status', 'budget_requests', 'child-keys', 'agent-logins', 'mcp-logins']) {
    assert.equal((await ask(developer, 'GET', where)).status, 403, where);
  }
  const shown = [];
  for (const kind of KINDS) if (JSON.parse((await ask(developer, 'GET', kind)).text).items.length > 0) shown.push(kind);
  assert.deepEqual(shown.sort(), ['datasets', 'evaluators', 'keys', 'prompts', 'teams']);
  assert.match((await ask(developer, 'GET', 'requests?content=1')).text, /plain/);
  assert.deepEqual(JSON.parse((await ask(developer, 'GET', 'whoami')).text), { name: 'developer-ours', role: 'developer', team: 'ours', teams: ['ours'] });
  for (const call of [
    ['POST', 'keys', { team: 'ours' }], ['POST', 'keys/ours/rotate'], ['POST', 'keys/ours/revoke'], ['PATCH', 'keys/ours', { revoked: true }], ['DELETE', 'keys/ours'],
    ['PUT', 'keys/new', { team: 'ours' }], ['PUT', 'users/ada', { team: 'ours' }], ['PUT', 'budgets/new', budget({ team: 'ours', key: 'ours' })],
    ['DELETE', 'budgets/ours-each'], ['DELETE', 'requests?user=ada'], ['POST', 'apply', { resources: [{ kind: 'key', name: 'new', spec: { team: 'ours' } }] }],
  ]) assert.equal((await ask(developer, ...call)).status, 403, JSON.stringify(call));
});

test('nothing that one team has done is in anything that another can read, including its own log', async (t) => {
  const account = await sharedAccount(t), teams = ['maker', 'reader'], secrets = {};
  await cluster.apply(...account.providers, ...teams.map((name) => ({ kind: 'team', name, spec: { record_content: true } })),
    { kind: 'route', name: 'cached', spec: { targets: [{ provider: 'account', model: 'm' }], cache: { scope: 'team' } } });
  t.after(async () => { for (const where of ['routes/cached', ...teams.map((name) => `keys/${name}`)]) await cluster.admin('DELETE', where); });
  const addKey = async (team) => { secrets[team] = (await cluster.key({ team, name: team, can: ['read', 'prompts', 'delegate'] })).secret; };
  for (const team of teams) await addKey(team);
  const url = cluster.gatewayUrl(cluster.nodes[0]);
  const isLogged = async (team) => {
    const { id } = await chat(secrets[team], 'The last one');
    await cluster.until('the log is complete', async () => (await cluster.admin('GET', `requests?id=${id}`)).items.length === 1);
  };
  const ids = await account.act(url, secrets.maker, 'maker');
  await isLogged('maker');
  // An earlier team had the reader's name.
  ids.push(...await account.act(url, secrets.reader, 'earlier'));
  await isLogged('reader');
  for (const kind of ['objects', 'prompts', 'datasets', 'keys']) {
    for (const { name } of (await cluster.admin('GET', `${kind}?team=reader`)).items) await cluster.admin('DELETE', `${kind}/${encodeURIComponent(name)}`);
  }
  await cluster.admin('DELETE', 'teams/reader');
  await cluster.apply({ kind: 'team', name: 'reader', spec: { record_content: true } });
  await addKey('reader');
  const tokens = [await cluster.developer('reader'), (await cluster.admin('POST', 'tokens', { name: 'reader', team: 'reader' })).secret];
  await account.act(url, secrets.reader, 'reader');

  // Returns the markers that these calls show, each with the first call that showed it.
  const search = async (secret, admins, names) => {
    const found = new Map();
    const note = (call, { text }) => text.match(/marker-\w+-\w+/g)?.forEach((marker) => found.has(marker) || found.set(marker, call));
    const fill = (where, wildcard) => (where.includes(wildcard) ? names.map((name) => where.replaceAll(wildcard, name)) : [where]);
    const paths = [...source('node/endpoints/endpoints.def').matchAll(/^X\([A-Z |]*GET[A-Z |]*, (?:PATHS\()?"([^"*]+)", (?:KEY|READ),/gm)]
      .flatMap(([, where]) => fill(where, '{}')).filter((where) => !/^\/(mcp|v1\/realtime)/.test(where));
    assert.ok(paths.includes('/v1/files') && paths.includes('/api/public/observations'), 'the table is read');
    // The node waits a moment for an object that it does not know, so several are asked for at once.
    const readGateway = async (list) => {
      while (list.length > 0) await Promise.all(list.splice(0, 30).map(async (where) => note(where, await account.call(url, secret, 'GET', where))));
    };
    await readGateway(paths);
    await isLogged('reader');
    await readGateway([1, 2, 3, 4, 5, 6, 7, 8].map((page) => `/api/public/observations?limit=100&page=${page}`));
    for (const token of admins) {
      const reads = CALLS.filter((c) => c.method === 'GET' && c.where !== 'events').flatMap((c) => fill(c.where, '*'));
      const logs = ['', '&team=maker', '&text=marker'].map((more) => `requests?content=1&limit=1000${more}`);
      for (const where of [...reads, ...logs]) note(where, await ask(token, 'GET', where));
      for (const from of ['records', 'attempts', 'traces', 'sessions', 'users', 'scores']) note(from, await ask(token, 'POST', 'query', { from, limit: 1000 }));
    }
    return found;
  };
  const seen = await search(secrets.reader, tokens, ids);
  assert.deepEqual([...seen].filter(([marker]) => !marker.startsWith('marker-reader-')), []);
  assert.deepEqual(account.places.filter((place) => !seen.has(`marker-reader-${place}`)), [], "the search finds each of the team's own markers");
});

test("developers and team admins work on their team's prompts, datasets and evaluators, and charge only its keys", async () => {
  const judge = (more) => ({ type: 'toxicity', model: 'sim/echo', percent: 0, ...more });
  const run = (more) => ['POST', 'datasets/ours/experiments', { key: 'ours', variants: [{ model: 'sim/echo' }], ...more }];
  const hello = { model: 'sim/echo', messages: [{ role: 'user', content: 'Hello' }] };
  await cluster.apply(
    { kind: 'prompt', name: 'shared', spec: hello },
    { kind: 'evaluator', name: 'shared', spec: { type: 'exact_match' } },
    { kind: 'evaluator', name: 'shared-judge', spec: judge({ key: 'theirs' }) },
    { kind: 'evaluator', name: 'lent-judge', spec: judge({ team: 'ours', key: 'theirs' }) });
  for (const token of [developer, lead]) {
    for (const [status, ...call] of [
      [200, 'PUT', 'prompts/mine', { team: 'ours', ...hello }],
      [200, 'PATCH', 'prompts/mine', { labels: { production: 1 } }],
      [200, 'PUT', 'datasets/mine', { team: 'ours', title: 'Mine' }],
      [200, 'PUT', 'datasets/mine/items?id=one', { input: 'Hello' }],
      [200, 'POST', 'datasets/mine/items'],
      [200, 'PUT', 'evaluators/mine', judge({ team: 'ours', key: 'ours' })],
      [400, 'PUT', 'evaluators/broken', { team: 'ours', type: 'pattern', pattern: '(' }],
      [202, ...run({ evaluators: ['mine', 'shared'], variants: [{ prompt: 'mine' }, { prompt: 'shared' }] })],
      [200, 'POST', 'playground?key=ours', hello],
      [404, 'POST', 'playground?key=theirs', hello],
      [404, 'POST', 'playground?key=ours&prompt=theirs', hello],
      [404, ...run({ key: 'theirs' })],
      [404, ...run({ variants: [{ prompt: 'theirs' }] })],
      ...['theirs', 'shared-judge', 'lent-judge'].map((name) => [404, ...run({ evaluators: [name] })]),
      ...['theirs', 'absent'].map((name) => [403, 'PATCH', 'evaluators/mine', { key: name }]),
      [403, 'PATCH', 'evaluators/lent-judge', { percent: 100 }],
      ...['prompts', 'datasets', 'evaluators'].flatMap((kind) => [[403, 'PATCH', `${kind}/mine`, { team: 'theirs' }], [403, 'PATCH', `${kind}/theirs`, { team: 'ours' }]]),
      ...['prompts', 'evaluators'].flatMap((kind) => [
        [200, 'GET', `${kind}/shared`], [403, 'PATCH', `${kind}/shared`, { team: 'ours' }], [403, 'DELETE', `${kind}/shared`], [403, 'PATCH', `${kind}/mine`, { team: null }]]),
      [404, 'PUT', 'datasets/theirs/items?id=one', { input: 'Hello' }],
      ...['evaluators', 'prompts', 'datasets'].map((kind) => [200, 'DELETE', `${kind}/mine`]),
    ]) {
      const r = await ask(token, ...call);
      assert.equal(r.status, status, `${JSON.stringify(call)}: ${r.text}`);
    }
  }
  assert.equal(JSON.parse((await ask(developer, 'POST', 'datasets/ours/items?team=theirs')).text).added, 0);
  const many = Array.from({ length: 100 }, (_, i) => ({ kind: 'evaluator', name: `e${i}`, spec: { team: 'ours', type: 'contains', value: 'x' } }));
  assert.match((await ask(developer, 'POST', 'apply', { resources: many })).text, /at most 100 evaluators/);
  for (const name of ['shared-judge', 'lent-judge']) await cluster.admin('DELETE', `evaluators/${name}`);
});

test('a team admin manages resources within the team, but not those that constrain it', async () => {
  await cluster.key({ team: 'ours', name: 'editor', can: ['prompts'] });
  await cluster.apply({ kind: 'user', name: 'nomad', spec: {} });
  for (const [status, ...call] of [
    [200, 'PUT', 'users/ada', { team: 'ours' }],
    [201, 'POST', 'keys', { team: 'ours', name: 'app', user: 'ada', can: ['read'] }],
    [201, 'POST', 'keys/app/rotate'],
    [200, 'PUT', 'budgets/app', budget({ team: 'ours', key: 'app' })],
    [200, 'PUT', 'limits/each', { match: { team: 'ours' }, each: 'user', concurrency: 2 }],
    [403, 'PATCH', 'budgets/ours', { limit: 9999 }],
    [403, 'PUT', 'budgets/ours', budget({ team: 'ours', key: 'app' })],
    [403, 'DELETE', 'limits/ours'],
    [403, 'POST', 'budgets/ours/override'],
    [403, 'POST', 'budgets/ours/grant'],
    [403, 'POST', 'budgets/ours/transfer'],
    [403, 'PUT', 'budgets/wide', budget({ user: 'ada' })],
    [403, 'PUT', 'budgets/wide', budget({ team: 'ours', key: 'theirs' })],
    [403, 'PATCH', 'teams/ours', { record_content: false }],
    [403, 'PATCH', 'keys/app', { team: 'theirs', user: null }],
    [403, 'PUT', 'guardrails/uncompiled', { checks: [{ type: 'regex', patterns: ['('], action: 'block' }] }],
    [403, 'POST', 'keys', {}],
    [400, 'POST', 'keys', { team: 'ours', hash: 'a'.repeat(64) }],
    [400, 'PUT', 'keys/brought', { team: 'ours', hash: 'a'.repeat(64) }],
    ...[{ user: 'theirs' }, { can: ['prompts'] }, { see_amounts: true }, { byok: 'allow' }, { oidc_group: 'staff' }].map((more) => [403, 'POST', 'keys', { team: 'ours', ...more }]),
    [403, 'POST', 'apply?dry_run=true', { resources: [{ kind: 'budget', name: 'theirs-each', spec: budget({ team: 'ours', key: 'app' }) }] }],
    ...[{ user: 'nomad' }, { oidc_group: 'staff' }].flatMap((more) => [
      [403, 'POST', 'keys', { team: 'ours', revoked: true, ...more }], [403, 'PATCH', 'keys/editor', { revoked: true, ...more }]]),
    [403, 'PATCH', 'keys/editor', { revoked: true, team: 'theirs' }],
    [403, 'POST', 'keys/editor/rotate'],
    [200, 'POST', 'keys/editor/revoke'],
    [400, 'PATCH', 'keys/editor', { revoked: false }],
    [200, 'DELETE', 'budgets/app'],
  ]) {
    const r = await ask(lead, ...call);
    assert.equal(r.status, status, `${JSON.stringify(call)}: ${r.text}`);
  }
  assert.equal((await changes()).at(-1).who, 'lead');
});

test("reusing the name of another team's deleted key or budget reveals none of its history", async () => {
  await cluster.apply({ kind: 'budget', name: 'reused', spec: budget({ team: 'theirs' }) });
  const { secret } = await cluster.key({ team: 'theirs', name: 'reused' });
  const status = async (token, kind) => JSON.parse((await ask(token, 'GET', `${kind}/reused/status`)).text);
  await sendSteps(cluster, secret, 0, 1);
  await cluster.admin('POST', 'budgets/reused/adjust', { amount: '-1', reason: 'private' });
  await cluster.until('both are used', async () => (await status(viewer, 'keys')).last_batch_at && (await status(viewer, 'budgets')).spent === '1');
  for (const kind of ['keys', 'budgets']) await cluster.admin('DELETE', `${kind}/reused`);
  const mine = JSON.parse((await ask(lead, 'POST', 'keys', { team: 'ours', name: 'reused' })).text).secret;
  assert.equal((await ask(lead, 'PUT', 'budgets/reused', budget({ team: 'ours', key: 'reused' }))).status, 409);
  assert.equal((await status(lead, 'keys')).last_batch_at, null);
  await sendSteps(cluster, mine, 1, 1);
  await cluster.until('its own batch shows', async () => (await status(lead, 'keys')).last_batch_at);
});

test('an operator can manage the cluster and revoke keys, but cannot change configuration', async () => {
  const never = /^(PUT|PATCH|DELETE) (?!child-keys|agent-logins)[^/]+\/\*$|^POST (apply|cluster\/set-time|tokens|keys|keys\/\*\/rotate|datasets\/\*\/\w+)$|snapshot|scim/;
  const always = /^GET|^POST (cluster|budgets|providers)|revoke|^DELETE (child-keys|agent-logins)/;
  const made = await walk(operator, (call, status) => (never.test(call) ? status === 403 : !always.test(call) || status !== 403));
  assert.deepEqual(made.filter((c) => c.kind === 'key').map((c) => [c.who, c.name]), [['oncall', 'theirs']]);
});

test('trying a prompt needs an API key, and the client may disconnect before the response', async (t) => {
  const silent = http.createServer().listen(0, '127.0.0.1');
  t.after(() => { silent.closeAllConnections(); silent.close(); });
  await once(silent, 'listening');
  await cluster.apply(
    { kind: 'provider', name: 'silent', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${silent.address().port}/v1`, allow_private: true } },
    { kind: 'prompt', name: 'hello', spec: { messages: [{ role: 'user', content: 'Greet {{name}}.' }] } });
  const tried = (secret, model, signal) => fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/prompts/hello@1/try`, {
    method: 'POST', signal, headers: { 'authorization': `Bearer ${lead}`, 'x-api-key': secret }, body: JSON.stringify({ model, variables: { name: 'Ada' } }) });
  await cluster.until('the prompt is known', async () => (await tried(key, 'sim/echo')).ok);
  assert.equal((await tried('qk-wrong', 'sim/echo')).status, 403);
  const leaves = new AbortController();
  silent.once('request', () => leaves.abort());
  await assert.rejects(tried(key, 'silent/m', leaves.signal));
  assert.match(await (await tried(key, 'sim/echo')).text(), /Greet Ada/);
  await cluster.apply({ kind: 'prompt', name: 'hello-own', spec: { team: 'ours', aliases: ['hello'], messages: [{ role: 'user', content: 'Another' }] } });
  assert.match(await (await tried(key, 'sim/echo')).text(), /For this key, the name hello refers to the prompt hello-own/);
});

test('a token needs a valid role or an existing team, and survives a restart', async () => {
  for (const wrong of [{ team: 'none' }, { role: 'team' }, { role: 'developer' }, { role: 'developer', team: 'none' }, { role: 'admin', team: 'ours' }, { team: '' }, { team: 7 }, { team: 'x'.repeat(200) }, { role: 'logout' }]) {
    assert.equal((await ask(cluster.token, 'POST', 'tokens', { name: 'x', ...wrong })).status, 400, JSON.stringify(wrong));
  }
  await cluster.kill(cluster.nodes[0]);
  cluster.run(cluster.nodes[0]);
  await cluster.ready();
  assert.deepEqual(JSON.parse((await ask(lead, 'GET', 'whoami')).text), { name: 'lead', role: 'team', team: 'ours', teams: ['ours'] });
  assert.equal(JSON.parse((await ask(developer, 'GET', 'whoami')).text).role, 'developer');
});

test('a token is deleted with its team and has no access to a new team of the same name', async () => {
  const team = { kind: 'team', name: 'brief', spec: {} };
  await cluster.apply(team);
  const { secret } = await cluster.admin('POST', 'tokens', { name: 'brief', team: 'brief' });
  const other = await cluster.developer('brief');
  assert.equal((await ask(secret, 'GET', 'whoami')).status, 200);
  await cluster.admin('DELETE', 'teams/brief');
  await cluster.apply(team);
  for (const token of [secret, other]) assert.equal((await ask(token, 'GET', 'whoami')).status, 401);
  assert.equal((await ask(lead, 'GET', 'whoami')).status, 200);
});

test("the management routes obey each role, and keep a team's admin from another team", async () => {
  await cluster.admin('PUT', 'settings/management', { serve: true });
  const manage = (where, body) => cluster.admin('POST', `adapter/${where}`, { metadata: { note: 'confidential' }, max_budget: 1, ...body });
  const ids = { team_id: 'portal', user_id: 'customer' };
  await manage('team/new', { team_id: ids.team_id });
  await manage('user/new', { user_id: ids.user_id, teams: [ids.team_id] });
  const { token: hash } = await manage('key/generate', ids);
  const values = { ...ids, key: hash, keys: [hash], team_ids: [ids.team_id], user_ids: [ids.user_id], member: { user_id: 'new', role: 'user' },
    blocked: true, disabled: true };
  const pick = (names) => Object.fromEntries(Object.entries(values).filter(([name]) => names.includes(name)));
  const scim = (await cluster.admin('POST', 'tokens', { name: 'directory', role: 'scim' })).secret;
  const known = await changes();
  for (const { method, where, roles, query, body } of ADAPTER_ROUTES) {
    const call = (token) => gateway(token, method, `/${where.replace('*', hash)}?${new URLSearchParams(pick(query))}`, pick(body));
    if (!/^(key|(v1\/)?model)\/info$/.test(where)) assert.equal((await call(key)).status, 401, where);
    for (const [token, listed] of [[viewer, /READ|CONTENT/], [operator, /READ|CONTENT|RUN/], [lead, /TEAM|DEV/], [developer, /DEV/], [scim, /SCIM/]]) {
      const { status, text } = await call(token);
      if (!listed.test(roles)) assert.equal(status, 403, `${method} ${where}: ${text}`);
      if (![viewer, operator].includes(token)) assert.doesNotMatch(text, /confidential/, where);
    }
  }
  assert.equal((await ask(lead, 'PUT', 'users/copy', { team: 'ours', annotations: { 'litellm/id': ids.user_id } })).status, 403);
  assert.deepEqual((await changes()).slice(known.length), []);
});

// The thread sanitizer reports it if the worker reads that setting from the Raft loop's state.
test('the login form learns without a token whether self-service is on, also while that changes', async () => {
  const isOn = async () => (await (await fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/oidc`)).json()).self_service;
  for (const enabled of [true, false, true, false]) {
    await Promise.all([cluster.admin('PUT', 'settings/self_service', { enabled }), ...Array.from({ length: 20 }, isOn)]);
    await cluster.caughtUp();
    assert.equal(await isOn(), enabled);
  }
});
