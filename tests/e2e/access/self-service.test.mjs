// Tests what the role `self` can see and do through the admin API, on three nodes.
import assert from 'node:assert';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import test, { after, before } from 'node:test';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { keys as childKeys } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';

let cluster, server, issuer, signing;
const secrets = {};
const budget = (name, match, limit, more) => ({ kind: 'budget', name, spec: { match, unit: 'requests', limit, window: { every: 'once' }, ...more } });
const login = (name, groups) => new SignJWT({ email: `${name}@corp.example`, groups }).setProtectedHeader({ alg: 'RS256', kid: 'one' })
  .setIssuer(issuer).setAudience('quorate').setSubject(name).setIssuedAt().setExpirationTime('10m').sign(signing.privateKey);

async function ask(token, method, where, body, node = 0) {
  const r = await fetch(`http://127.0.0.1:${cluster.nodes[node].admin}/admin/v1/${where}`, {
    method, headers: { authorization: `Bearer ${token}` }, body: typeof body === 'object' ? JSON.stringify(body) : body });
  return { code: r.status, ...await r.json() };
}
async function chat(token, { model = 'smart', node = 0, ...headers } = {}) {
  const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[node])}/v1/chat/completions`, { method: 'POST',
    headers: { authorization: `Bearer ${token}`, ...headers }, body: JSON.stringify({ model, max_tokens: 5, messages: [{ role: 'user', content: 'confidential' }] }) });
  await r.arrayBuffer();
  return r.status;
}
const answers = (status, token, options) => cluster.until(`the gateway answers ${status}`, async () => await chat(token, options) === status);

before(async () => {
  signing = await generateKeyPair('RS256');
  const keys = [{ ...await exportJWK(signing.publicKey), kid: 'one', alg: 'RS256' }];
  server = http.createServer((q, r) => r.end(JSON.stringify(q.url === '/keys' ? { keys }
    : { issuer, authorization_endpoint: `${issuer}/authorize`, token_endpoint: `${issuer}/token`, jwks_uri: `${issuer}/keys` }))).listen(0, '127.0.0.1');
  await once(server, 'listening');
  issuer = `http://127.0.0.1:${server.address().port}`;
  cluster = await Cluster.start({ more: `oidc: {issuer: "${issuer}", client_id: quorate, read_group: staff, team_admin_prefix: leads/}` });
  await cluster.until('the feature level is reached', () => cluster.admin('PUT', 'settings/self_service', {}));
  await cluster.apply(
    { kind: 'org', name: 'corp', spec: {} },
    ...['red', 'blue'].map((name) => ({ kind: 'team', name, spec: { org: 'corp', record_content: true } })),
    { kind: 'user', name: 'ada', spec: { team: 'red' } },
    ...['smart', 'cheap'].map((name) => ({ kind: 'route', name, spec: { targets: [{ provider: 'sim', model: 'echo' }] } })),
    budget('corp', { org: 'corp' }, 98765), budget('red', { team: 'red' }, 5000), budget('blue', { team: 'blue' }, 5000),
    budget('head', { team: 'red' }, 1000, { each: 'user' }));
  for (const [name, spec] of Object.entries({
    ada: { team: 'red', user: 'ada', models: ['smart'], can: ['read'] },
    app: { team: 'red' },
    rich: { team: 'blue', see_amounts: true },
    sso: { team: 'red', oidc_group: 'reds', models: ['smart'] },
  })) secrets[name] = (await cluster.key({ name, ...spec })).secret;
});
after(async () => { server.closeAllConnections(); server.close(); await cluster.stop(); });

test('keys and people without a role log in only once self-service is on', async () => {
  const pat = await login('pat', ['reds']);
  assert.match((await ask(secrets.ada, 'GET', 'whoami')).error.message, /self-service is turned off/);
  assert.match((await ask(pat, 'GET', 'whoami')).error.message, /in no group/);
  assert.match((await ask(cluster.token, 'PUT', 'settings/reporting', { enabled: true })).error.message, /belongs to the setting self_service/);
  await cluster.admin('PUT', 'settings/self_service', { enabled: true, personal_keys: 2, key_lifetime: '1d' });
  assert.deepEqual(await ask(secrets.ada, 'GET', 'whoami'), { code: 200, name: 'key ada', role: 'self', self_service: true });
  assert.deepEqual(await ask(pat, 'GET', 'whoami'), { code: 200, name: 'pat@corp.example', role: 'self', self_service: true });
  assert.equal((await ask(pat, 'GET', 'teams')).code, 403);
  assert.equal((await ask(`${secrets.ada}x`, 'GET', 'whoami')).code, 401);
  for (const [spec, code] of [[{ disabled: true }, 401], [{ allowed_ips: ['127.0.0.2'] }, 403], [{ allowed_ips: ['127.0.0.1'] }, 200]]) {
    assert.equal((await ask((await cluster.key({ team: 'blue', ...spec })).secret, 'GET', 'self')).code, code, JSON.stringify(spec));
  }
});

test('the root of the admin listener leads to the dashboard', async () => {
  const r = await fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/`, { redirect: 'manual' });
  assert.deepEqual([r.status, r.headers.get('location')], [302, '/ui/']);
});

test('queries and usage show only own requests, without content', async () => {
  const [pat, quinn] = await Promise.all(['pat', 'quinn'].map((name) => login(name, ['reds'])));
  for (const token of [secrets.ada, secrets.app, secrets.rich, pat, quinn]) await answers(200, token);
  await cluster.until('all are recorded and counted', async () => (await cluster.admin('POST', 'query', { from: 'requests', filter: 'status=200' })).items.length === 5
    && (await cluster.admin('GET', 'usage?group_by=key,user')).rows.length === 5);
  for (const [token, own] of [[secrets.ada, 'ada ada'], [pat, 'sso pat@corp.example']]) {
    for (const body of ['', '{"with":["content"]}', '{"filter":"key=app or key=*"}', '{"filter":null,"from":null}']) {
      const { items, error } = await ask(token, 'POST', 'query', body);
      assert.ifError(error);
      assert.deepEqual([...new Set(items.map((r) => `${r.key} ${r.user}`))], [own], body);
      assert.doesNotMatch(JSON.stringify(items), /confidential/);
    }
    assert.deepEqual((await ask(token, 'GET', 'query?filter=key=app')).items, []);
    assert.deepEqual((await ask(token, 'GET', 'query/values?field=key')).items.map((v) => v.value), [own.split(' ')[0]]);
    assert.deepEqual((await ask(token, 'GET', 'usage?group_by=key,user')).rows.map((r) => `${r.key} ${r.user}`), [own]);
    assert.deepEqual((await ask(token, 'GET', 'usage?filter=key=app')).rows, []);
  }
  for (const query of [{ from: 'records' }, { from: 'traces' }, { from: 'users' }, { from: 'scores' }, { with: ['scores'] }, { with: ['spans'] },
    { filter: 'confidential' }, { filter: 'input~conf' }, { group: ['trace.user'] }, { measures: ['avg(score_avg.x)'] }, { group: ['message'] }]) {
    assert.ok([400, 403].includes((await ask(secrets.ada, 'POST', 'query', query)).code), JSON.stringify(query));
  }
  for (const body of ['[]', '{', '{"filter":"","filter":"key=*"}', '{"filter":") or ("}']) assert.equal((await ask(secrets.ada, 'POST', 'query', body)).code, 400, body);
  const teamless = (await cluster.key({ name: 'teamless' })).secret;
  await answers(200, teamless);
  await cluster.until('a key without a team sees its request', async () => (await ask(teamless, 'GET', 'query')).items.length === 1);
});

test('budgets and models are those of the key, and shared amounts need see_amounts', async () => {
  const limits = async (token) => Object.fromEntries((await ask(token, 'GET', 'self')).budgets.map((b) => [b.name, b.limit]));
  assert.deepEqual(await limits(secrets.ada), { 'corp': undefined, 'red': '5000', 'head/ada': '1000' });
  assert.deepEqual(await limits(secrets.rich), { corp: '98765', blue: '5000' });
  assert.deepEqual(await limits(await login('new', ['reds'])), { 'corp': undefined, 'red': '5000', 'head/new@corp.example': '1000' });
  assert.deepEqual(await limits(await login('guest', [])), {});
  assert.deepEqual((await ask(secrets.ada, 'GET', 'self/models')).items, [{ id: 'smart', type: 'route' }]);
  assert.deepEqual((await ask(await login('guest', []), 'GET', 'self/models')).items, []);
});

test("a personal key has its owner's access and budgets, and ends with them", async () => {
  const kim = await login('kim', ['reds']);
  const made = await Promise.all([0, 1, 2].map((node) => ask(kim, 'POST', 'self/keys', { label: 'laptop' }, node)));
  const { secret, id } = made.find((r) => r.code === 201);
  await ask(kim, 'POST', 'self/keys', {});
  assert.equal((await ask(kim, 'POST', 'self/keys', {})).error.code, 'quota_exceeded');
  const personal = async () => (await ask(kim, 'GET', 'self')).keys.filter((k) => k.type === 'personal');
  assert.equal((await personal()).length, 2);
  assert.ok((await personal()).every((k) => Date.parse(k.expires_at) <= Date.now() + 86400000));
  for (const body of [{ expires: '2d' }, { models: ['*'] }, { user: 'ada' }, { label: 'x'.repeat(65) }, []]) assert.equal((await ask(kim, 'POST', 'self/keys', body)).code, 400);
  for (const [token, body] of [[kim, { team: 'blue' }], [secret, {}], [secrets.app, {}], [await login('guest', []), {}]]) {
    assert.equal((await ask(token, 'POST', 'self/keys', body)).code, 403);
  }
  for (const name of [id, 'ada']) assert.equal((await ask(secrets.ada, 'DELETE', `self/keys/${name}`)).code, 404);
  assert.equal((await ask(await login('lead', ['leads/red']), 'POST', `keys/${id}/rotate`)).code, 403);

  assert.equal(await chat(secret, { 'node': 2, 'x-quorate-user': 'pat@corp.example' }), 200);
  assert.equal(await chat(secret, { model: 'cheap' }), 403);
  await cluster.until('it is charged to its owner', async () => (await ask(secret, 'GET', 'self')).budgets.some((b) => b.name === 'head/kim@corp.example' && b.spent === '1'));
  assert.deepEqual((await ask(secret, 'GET', 'usage?group_by=user')).rows.filter((r) => r.user !== 'kim@corp.example'), []);
  await cluster.admin('PATCH', 'keys/sso', { oidc_group: 'others' });
  await answers(401, secret);
  await cluster.admin('PATCH', 'keys/sso', { oidc_group: 'reds' });
  await answers(200, secret);
  await cluster.admin('DELETE', 'logins/kim@corp.example');
  assert.equal(await chat(secret, { node: 1 }), 401);
});

test('rotating a leaked key also ends the personal keys that were created with it', async () => {
  const first = await ask(secrets.ada, 'POST', 'self/keys', {}), second = await ask(secrets.ada, 'POST', 'self/keys', {});
  assert.equal((await ask(secrets.ada, 'DELETE', `self/keys/${second.id}`)).code, 200);
  assert.equal(await chat(second.secret, { node: 1 }), 401);
  const old = secrets.ada;
  await cluster.admin('POST', 'keys/ada/rotate', { overlap: '1h' });
  assert.equal(await chat(first.secret), 200);
  assert.match((await ask(old, 'POST', 'self/keys', {})).error.message, /has been rotated/);
  secrets.ada = (await cluster.admin('POST', 'keys/ada/rotate', { overlap: '0s' })).secret;
  assert.equal(await chat(first.secret), 401);
  assert.equal((await ask(secrets.ada, 'GET', 'self')).keys.at(-1).status, 'revoked');
});

test('concurrent approvals on all nodes raise a budget once, with events and audit entries', async () => {
  const wish = { budget: 'head/ada', amount: 7, reason: 'Release week' };
  for (const [more, code] of [[{ budget: 'blue' }, 404], [{ budget: 'head/pat@corp.example' }, 404], [{ amount: 0 }, 400], [{ amount: '-1' }, 400],
    [{ amount: 1.5 }, 400], [{ amount: '9'.repeat(37) }, 400], [{ reason: '' }, 400], [{ reason: 'x'.repeat(513) }, 400]]) {
    assert.equal((await ask(secrets.ada, 'POST', 'self/budget_requests', { ...wish, ...more })).code, code, JSON.stringify(more));
  }
  const { id, code } = await ask(secrets.ada, 'POST', 'self/budget_requests', wish, 1);
  assert.equal(code, 201);
  assert.equal((await ask(secrets.ada, 'POST', 'self/budget_requests', wish)).code, 409);
  assert.equal((await ask(secrets.app, 'DELETE', `self/budget_requests/${id}`)).code, 404);
  const tries = await Promise.all([0, 1, 2, 0, 1, 2].map((node) => ask(cluster.token, 'POST', `budget_requests/${id}/approve`, undefined, node)));
  assert.deepEqual(tries.map((r) => r.code).sort(), [200, 409, 409, 409, 409, 409]);
  assert.equal((await cluster.admin('GET', 'budgets/head%2Fada/status')).limit, '1007');
  const events = (await cluster.admin('GET', 'events?follow=false&after=0')).items.filter((e) => e.request === id);
  assert.deepEqual(events.map((e) => [e.type, e.budget, e.status]), [['budget.requested', 'head/ada', 'pending'], ['budget.request_decided', 'head/ada', 'approved']]);
  assert.deepEqual((await cluster.admin('GET', 'audit')).changes.slice(-3).map((c) => `${c.who} ${c.what} ${c.kind}`),
    ['key ada create budget_request', 'admin grant budget', 'admin approve budget_request']);
  assert.equal((await cluster.ctl('audit', 'verify')).code, 0);
});

test('a team admin decides only for budgets that they may change', async () => {
  const lead = await login('lead', ['leads/red']);
  const wish = async (token, name) => (await ask(token, 'POST', 'self/budget_requests', { budget: name, amount: '1', reason: 'More' })).id;
  const [own, team, org, other] = [await wish(secrets.ada, 'head/ada'), await wish(secrets.ada, 'red'), await wish(secrets.ada, 'corp'), await wish(secrets.rich, 'blue')];
  assert.deepEqual((await ask(lead, 'GET', 'budget_requests?status=pending')).items.map((r) => [r.id, r.may_decide, r.limit]),
    [[own, true, '1007'], [team, false, '5000'], [org, false, undefined]]);
  for (const [id, code] of [[team, 403], [org, 403], [other, 404], ['x', 404], [own, 200]]) assert.equal((await ask(lead, 'POST', `budget_requests/${id}/approve`)).code, code);
  assert.equal((await ask(secrets.ada, 'DELETE', `self/budget_requests/${org}`)).status, 'withdrawn');
  await cluster.admin('POST', `budget_requests/${team}/decline`, { comment: 'Next month' });
  assert.deepEqual((await ask(secrets.ada, 'GET', 'self')).budget_requests.map((r) => r.comment || r.status), ['approved', 'approved', 'Next month', 'withdrawn']);
});

test("a personal key asks for budget in its owner's name", async () => {
  const lee = await login('lee', ['reds']), wish = { budget: 'head/lee@corp.example', amount: '1', reason: 'More' };
  const { secret } = await ask(lee, 'POST', 'self/keys', {});
  const { id, requester } = await ask(secret, 'POST', 'self/budget_requests', wish);
  assert.equal(requester, 'lee@corp.example');
  assert.equal((await ask(lee, 'POST', 'self/budget_requests', wish)).code, 409);
  for (const token of [lee, secret]) assert.deepEqual((await ask(token, 'GET', 'self')).budget_requests.map((r) => r.id), [id]);
});

test('quoratectl asks for budget, and lists, approves and declines requests', async () => {
  const file = path.join(cluster.dir, 'own.key'), json = (r) => JSON.parse(r.out || assert.fail(r.err));
  fs.writeFileSync(file, await login('nia', ['reds']));
  const wish = (...more) => cluster.ctlOffline('budget', 'ask', 'head/nia@corp.example', '20', '--endpoint', `http://127.0.0.1:${cluster.nodes[0].admin}`, '--token-file', file, ...more);
  assert.match((await wish()).err, /--reason is required/);
  const first = json(await wish('--reason', 'Release\nweek', '-o', 'json'));
  assert.match((await cluster.ctl('budget', 'requests')).out, new RegExp(`^${first.id} +pending +nia@corp.example +head/nia@corp.example +20 +requests .*Release.week$`, 'm'));
  assert.match((await cluster.ctl('budget', 'approve', first.id, '5', '--reason', 'For now')).out, /status +approved\n[^]*granted +5\n/);
  assert.equal((await cluster.admin('GET', 'budgets/head%2Fnia%40corp.example/status')).limit, '1005');
  assert.equal((await cluster.ctl('budget', 'decline', first.id)).code, 1);
  const second = json(await wish('--reason', 'More', '-o', 'json'));
  assert.equal((await cluster.ctl('budget', 'decline', second.id, '--reason', 'Next month')).code, 0);
  const own = async (...flags) => json(await cluster.ctl('budget', 'requests', '-o', 'json', ...flags)).filter((r) => r.requester === 'nia@corp.example').map((r) => r.comment);
  assert.deepEqual([await own(), await own('--all')], [[], ['For now', 'Next month']]);
});

test('a group with keys in two teams has both, also in the playground', async () => {
  for (const team of ['red', 'blue']) await cluster.key({ name: `both-${team}`, team, oidc_group: 'both' });
  const max = await login('max', ['both']);
  assert.deepEqual((await ask(max, 'GET', 'self')).keys.map((k) => k.id), ['both-blue', 'both-red']);
  for (const [team, status] of [['red', 200], ['blue', 200], ['green', 403]]) {
    const r = await fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/playground`, { method: 'POST', headers: { 'authorization': `Bearer ${max}`, 'x-quorate-team': team },
      body: JSON.stringify({ model: 'smart', stream: true, max_tokens: 5, messages: [{ role: 'user', content: 'Hello' }] }) });
    assert.deepEqual([r.status, (await r.text()).includes(`"key":"both-${team}"`)], [status, status === 200]);
  }
});

test("a personal key's children cannot log in, and end with the secret that it is tied to", async () => {
  const root = await cluster.key({ name: 'agent', team: 'blue', can: ['delegate'], pin: { user: 'uma' } });
  const { secret } = await ask(root.secret, 'POST', 'self/keys', {});
  await cluster.admin('POST', 'keys/agent/rotate', { overlap: '10m' });
  const child = await (await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/quorate/keys`,
    { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: '{"amount": "1usd"}' })).json();
  assert.equal((await ask(child.key, 'GET', 'whoami')).code, 401);
  assert.ok(Date.parse(child.expires_at) <= Date.now() + 600000, child.expires_at);
});

test('a child key ends with the personal key that created it, or renewed it last', async () => {
  const root = await cluster.key({ name: 'tool', team: 'blue', can: ['delegate'], pin: { user: 'wen' } });
  const child = async (parent) => (await childKeys(cluster.nodes[0], parent, 'POST', '', { amount: 1, can: ['delegate'] })).body;
  const active = async () => (await cluster.admin('GET', 'child-keys?key=tool')).items.filter((k) => k.status === 'active').map((k) => k.id);
  const kept = await ask(root.secret, 'POST', 'self/keys', {}), others = [(await child(root.secret)).id, (await child(kept.secret)).id];
  for (const end of [
    (id) => ask(root.secret, 'DELETE', `self/keys/${id}`), (id) => cluster.admin('POST', `keys/${id}/revoke`), (id) => cluster.admin('PATCH', `keys/${id}`, { disabled: true }),
  ]) {
    const { id, secret } = await ask(root.secret, 'POST', 'self/keys', {});
    const top = await child(secret), below = await child(top.key), renewed = await child(secret);
    assert.equal((await childKeys(cluster.nodes[0], kept.secret, 'POST', `/${renewed.id}/top-up`, { expires_in: 600 })).status, 200);
    await end(id);
    others.push(renewed.id);
    assert.deepEqual(await active(), others);
    for (const { key } of [top, below]) await answers(401, key, { node: 2 });
    await ask(root.secret, 'DELETE', `self/keys/${id}`);
  }
});

test("revoking a person ends their admin token and all their personal keys, and disables the keys that were issued to them", async () => {
  const name = 'xia@corp.example';
  await cluster.apply({ kind: 'user', name, spec: { team: 'blue' } });
  const issued = await cluster.key({ name: 'xia', team: 'blue', user: name, can: ['delegate'] }), session = await login('xia', ['reds']);
  const personal = [await ask(issued.secret, 'POST', 'self/keys', {}), await ask(session, 'POST', 'self/keys', {})].map(({ secret }) => secret);
  const child = (await childKeys(cluster.nodes[0], personal[0], 'POST', '', { amount: 1 })).body;
  const token = await cluster.admin('POST', 'tokens', { name, role: 'read' }), other = await cluster.admin('POST', 'tokens', { name: `${name}.org`, role: 'read' });
  assert.equal((await ask(session, 'POST', 'logout')).code, 200);
  assert.equal((await ask(token.secret, 'GET', 'whoami')).name, name, 'a logout leaves the token');
  const page = await cluster.admin('GET', 'tokens?limit=1');
  assert.deepEqual([page, await cluster.admin('GET', `tokens?after=${page.next}`)].map(({ items }) => items.map((t) => t.name)), [[name], [other.name]]);
  await cluster.admin('PUT', 'budgets/xia', budget('', { key: 'app' }, 1).spec);
  const events = await fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/events`, { headers: { authorization: `Bearer ${token.secret}` } });

  assert.match((await cluster.ctl('token', 'delete', 'Xia@corp.example')).err, /key xia: disabled/);
  for (const secret of [...personal, child.key, issued.secret]) await answers(401, secret, { node: 1 });
  assert.equal((await ask(token.secret, 'GET', 'whoami')).code, 401);
  await answers(429, secrets.app);
  assert.doesNotMatch(await events.text(), /^event:/m, 'the stream ends at the next event');
  await cluster.admin('DELETE', 'budgets/xia');
  await cluster.admin('DELETE', `tokens/${other.name}`);
  assert.deepEqual((await cluster.admin('GET', 'tokens')).items.filter((t) => t.name.includes('@')), []);
});

test("a personal key's children last an hour, and never longer than that key", async () => {
  const root = await cluster.key({ name: 'script', team: 'blue', can: ['delegate'], pin: { user: 'val' } });
  for (const [expires, body, minutes] of [['10m', {}, 10], ['10m', { expires_in: 3600 }, 10], ['1d', {}, 60]]) {
    const { id, secret } = await ask(root.secret, 'POST', 'self/keys', { expires });
    const child = (await childKeys(cluster.nodes[0], secret, 'POST', '', { amount: 1, ...body })).body;
    assert.equal(Math.round((Date.parse(child.expires_at) - Date.parse(child.created_at)) / 60000), minutes, JSON.stringify(child));
    await ask(root.secret, 'DELETE', `self/keys/${id}`);
  }
});
