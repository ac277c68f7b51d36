// Tests OpenID Connect login with a real identity provider in a browser, and the validation of JWTs.
import assert from 'node:assert';
import http from 'node:http';
import test, { after, before } from 'node:test';
import { exportJWK, generateKeyPair, SignJWT, UnsecuredJWT } from 'jose';
import { Provider } from 'oidc-provider';
import { Cluster } from '../lib/cluster.mjs';
import { browserMissing, Page } from '../lib/page.mjs';

const GROUPS = { alice: ['platform', 'staff'], bob: ['staff'], dana: ['leads/support', 'leads/research'], mallory: ['guests'] };

async function start(handler) {
  const server = http.createServer(handler);
  await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
  return { server, url: `http://127.0.0.1:${server.address().port}` };
}
const oidc = (issuer) => `oidc: {issuer: "${issuer}", client_id: quorate, scope: "openid email groups", admin_group: platform, operator_group: oncall, read_group: staff, team_admin_prefix: leads/, developer_prefix: lead}`;

test('a user logs in at the identity provider, returns to the same view, and is named in the audit log', { skip: browserMissing }, async (t) => {
  let answer = (q, r) => r.end();
  const { server, url: issuer } = await start((q, r) => answer(q, r));
  const cluster = await Cluster.start({ more: oidc(issuer) });
  t.after(async () => { server.closeAllConnections(); server.close(); await cluster.stop(); });
  const url = `http://127.0.0.1:${cluster.nodes[0].admin}`;
  await cluster.until('roles and the audit log are known', () => cluster.admin('POST', 'tokens', { name: 'oncall', role: 'operator' }));
  const provider = new Provider(issuer, {
    clients: [{ client_id: 'quorate', token_endpoint_auth_method: 'none', redirect_uris: [`${url}/ui/`], grant_types: ['authorization_code', 'refresh_token'], response_types: ['code'] }],
    issueRefreshToken: () => true,
    rotateRefreshToken: true, // Using one twice then revokes the login.
    pkce: { required: () => true },
    scopes: ['openid', 'email', 'groups'],
    claims: { openid: ['sub'], email: ['email', 'email_verified'], groups: ['groups'] },
    conformIdTokenClaims: false,
    findAccount: (ctx, id) => ({ accountId: id, claims: async () => ({ sub: id, email: `${id}@corp.example`, email_verified: true, groups: GROUPS[id] }) }),
  });
  answer = provider.callback();

  const refreshes = [];
  provider.on('grant.success', (ctx) => { if (ctx.oidc.params.grant_type === 'refresh_token') refreshes.push('granted'); });
  provider.on('grant.error', (ctx, error) => refreshes.push(error.message));

  const p = await Page.open(t, url), context = p.tab.context();
  await context.route((to) => to.hostname !== '127.0.0.1', (route) => route.abort()); // The provider's form loads a web font.
  const visit = async (who) => {
    await context.clearCookies();
    await p.tab.goto('about:blank');
    await p.tab.goto(`${url}/ui/#/teams`);
    await p.tab.getByRole('button', { name: /^Log in at 127/ }).click();
    await p.tab.locator('input[name=login]').fill(who);
    await p.tab.locator('input[name=password]').fill('any');
    await p.tab.locator('button[type=submit]').click();
    await p.tab.getByRole('button', { name: 'Continue' }).click();
    await p.tab.waitForURL(`${url}/ui/**`);
  };
  await cluster.apply(...['research', 'support'].map((name) => ({ kind: 'team', name, spec: {} })));
  await visit('mallory');
  await p.sees(/mallory@corp.example is in no group that has access/);

  await visit('alice');
  await p.tab.getByRole('heading', { name: 'Teams and keys' }).waitFor();
  assert.equal(p.tab.url(), `${url}/ui/#/teams`);
  await p.sees('alice@corp.example');
  await p.go('budgets');
  await p.press('Turn on self-service');
  await p.press('Turn on');
  await p.sees('Self-service is on.');
  assert.equal((await cluster.admin('GET', 'audit')).changes.at(-1).who, 'alice@corp.example');

  await visit('bob');
  await p.sees('bob@corp.example');
  await p.sees('Read-only');
  await visit('mallory');
  await p.go('');
  await p.tab.getByRole('heading', { name: 'My usage' }).waitFor();

  await visit('dana');
  await p.tab.getByLabel('Team', { exact: true }).selectOption('research');
  await p.row('research').waitFor();
  p.wrong.length = 0; // Ignore warnings from the identity provider's pages.
  await p.shot('team-admin');

  // Several tabs find the token due at the same time. The new ones act for the team that was selected.
  await context.clock.setFixedTime(Date.now() + 3000000);
  const tabs = [p.tab, await context.newPage(), await context.newPage()];
  await Promise.all(tabs.slice(1).map((tab) => tab.goto(`${url}/ui/#/teams`)));
  await Promise.all(tabs.map((tab) => tab.getByRole('rowheader', { name: 'research' }).waitFor()));
  assert.deepEqual(refreshes, ['granted']);
  await p.press('Log out');
  await Promise.all(tabs.map((tab) => tab.getByLabel('Admin token').waitFor()));
  assert.equal((await cluster.admin('GET', 'audit')).changes.at(-1).what, 'logout');
});

let cluster, issuer, server, keys, served, asked = 0, held = null;
before(async () => {
  keys = await generateKeyPair('RS256');
  served = { ...await exportJWK(keys.publicKey), kid: 'one', alg: 'RS256' };
  ({ server, url: issuer } = await start(async (q, r) => {
    asked++;
    await held;
    r.setHeader('content-type', 'application/json');
    r.end(JSON.stringify(q.url === '/keys' ? { keys: [served] }
      : { issuer, authorization_endpoint: `${issuer}/authorize`, token_endpoint: `${issuer}/token`, jwks_uri: `${issuer}/keys` }));
  }));
  cluster = await Cluster.start({ nodes: 1, more: oidc(issuer) });
  await cluster.until('roles are known', () => cluster.admin('POST', 'tokens', { name: 'oncall', role: 'operator' }));
  await cluster.apply(...['red', 'blue'].map((name) => ({ kind: 'team', name, spec: {} })));
});
after(async () => { server.closeAllConnections(); server.close(); await cluster.stop(); });

const now = () => Math.floor(Date.now() / 1000);
const sign = (claims = {}, { key = keys.privateKey, kid = 'one', alg = 'RS256' } = {}) => new SignJWT({
  iss: issuer, aud: 'quorate', sub: claims.email && claims.email_verified === undefined ? `id-${claims.email.split('@')[0]}` : '7', preferred_username: 'admin',
  groups: ['platform'], iat: now(), exp: now() + 60, ...claims }).setProtectedHeader({ alg, kid }).sign(key);
async function ask(token, where = 'whoami', method = 'GET', { body = {}, headers = {} } = {}) {
  const r = await fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/${where}`, { method, headers: { authorization: `Bearer ${token}`, ...headers }, body: method === 'GET' ? undefined : JSON.stringify(body) });
  return { status: r.status, text: await r.text() };
}

test('a valid token identifies its user, and invalid tokens are refused', async () => {
  assert.equal(asked, 0, 'the issuer is asked when somebody logs in');
  assert.deepEqual(JSON.parse((await ask(await sign())).text), { name: 'admin@127.0.0.1', role: 'admin' }, 'nobody is the admin of the configuration');
  assert.deepEqual(JSON.parse((await ask(await sign({ groups: 'staff', email: 'a@b.example' }))).text), { name: 'a@b.example', role: 'read' });
  assert.equal((await ask(await sign({ groups: ['staff'] }), 'teams/x', 'PUT')).status, 403);
  assert.equal((await ask(await sign(), 'teams/x', 'PUT')).status, 200);
  for (const no of [false, 'false']) assert.match((await ask(await sign({ email: 'a@b.example', email_verified: no }))).text, /"admin@127/, 'an unverified address names nobody');

  const other = await generateKeyPair('RS256');
  for (const [token, why] of [
    [await sign({ aud: 'another' }), /issued for a different audience/],
    [await sign({ iss: `${issuer}/` }), /different issuer/],
    [await sign({ exp: now() - 61 }), /has expired/],
    [await sign({ iat: now() + 120 }), /not valid yet/],
    [await sign({ iat: now() - 86401 }), /more than a day old/],
    [await sign({ azp: 'another' }), /issued for a different audience/],
    [await sign({ groups: [] }), /in no group/],
    [await sign({}, { key: other.privateKey }), /signature is invalid/],
    [await sign({}, { key: new TextEncoder().encode(served.n), alg: 'HS256' }), /algorithm or crit header is not supported/],
    [new UnsecuredJWT({ iss: issuer, aud: 'quorate', groups: ['platform'], exp: now() + 60 }).encode(), /algorithm or crit header is not supported/],
    ['a.b.c', /not a well-formed JWT/],
  ]) {
    const { status, text } = await ask(token);
    assert.equal(status, 401, text);
    assert.match(text, why);
  }
  assert.equal((await ask(await sign({ exp: now() - 30, iat: now() + 30 }))).status, 200, 'clocks may differ');
});

test('groups map to roles and teams', async () => {
  const names = async (token, headers) => JSON.parse((await ask(token, 'teams', 'GET', { headers })).text).items?.map((x) => x.name);
  assert.match((await ask(await sign({ groups: ['staff', 'oncall'] }))).text, /"role":"operator"/);
  const lead = await sign({ groups: ['leads/red', 'leads/blue', 'leads/', 'leads/a&b', 'x'] });
  assert.deepEqual(JSON.parse((await ask(lead)).text).teams, ['red', 'blue']);
  assert.deepEqual(await names(lead), ['red']);
  assert.deepEqual(await names(lead, { 'x-quorate-team': 'blue' }), ['blue']);
  assert.equal(await names(lead, { 'x-quorate-team': 'x' }), undefined);

  const both = await sign({ groups: ['staff', 'leads/red'] });
  assert.ok((await names(both)).includes('blue'), 'a viewer who leads a team reads all');
  assert.equal((await ask(both, 'keys', 'POST', { body: { team: 'red' } })).status, 201);
  assert.equal((await ask(both, 'keys', 'POST', { body: { team: 'blue' } })).status, 403);

  // The prefix of developers is "lead", with which that of team admins begins.
  const mixed = await sign({ groups: ['leadblue', 'leadred', 'leads/red'] }), blue = { 'x-quorate-team': 'blue' };
  const roleOf = async (token, headers) => {
    const who = JSON.parse((await ask(token, 'whoami', 'GET', { headers })).text);
    return [who.role, who.team, who.team_role];
  };
  assert.deepEqual([await roleOf(mixed), await roleOf(mixed, blue)], [['team', 'red', undefined], ['developer', 'blue', undefined]]);
  const viewer = await sign({ groups: ['staff', 'leadblue'] });
  assert.deepEqual(await roleOf(viewer), ['read', 'blue', 'developer']);
  for (const token of [mixed, viewer]) {
    assert.equal((await ask(token, 'keys', 'POST', { headers: blue, body: { team: 'blue' } })).status, 403);
    for (const [team, status] of [['blue', 200], ['red', 403]]) {
      assert.equal((await ask(token, `prompts/of-${team}`, 'PUT', { headers: blue, body: { team, model: 'smart' } })).status, status);
    }
  }
});

test('a login ends when its owner logs out, or when an admin ends it', async () => {
  const [older, newer] = await Promise.all([10, 5].map((ago) => sign({ email: 'carol@corp.example', groups: ['staff'], iat: now() - ago })));
  assert.equal((await ask(older, 'logout', 'POST')).status, 200);
  assert.match((await ask(older)).text, /session has ended/);
  assert.equal((await ask(newer)).status, 200);
  assert.equal((await cluster.ctl('token', 'delete', 'carol@corp.example')).code, 0);
  assert.equal((await ask(newer)).status, 401);
  assert.equal((await ask(await sign())).status, 200, 'others stay');
  assert.deepEqual((await cluster.admin('GET', 'audit')).changes.slice(-2).map((c) => `${c.who} ${c.what}`), ['carol@corp.example logout', 'admin logout']);
  assert.deepEqual((await cluster.admin('GET', 'tokens')).items.map((x) => x.name), ['oncall']);
});

async function chat(token, { model = 'smart', signal, ...headers } = {}) {
  const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/chat/completions`, {
    method: 'POST', signal, headers: { authorization: `Bearer ${token}`, ...headers }, body: JSON.stringify({ model, max_tokens: 10, messages: [{ role: 'user', content: 'x' }] }) });
  return `${r.status} ${await r.text()}`;
}

test("the gateway accepts a JWT whose group a key names, under that key's routes and budgets", async () => {
  const of = (name, more) => sign({ email: `${name}@corp.example`, groups: ['reds'], azp: 'their-app', exp: now() + 600, ...more });
  assert.match(await chat(await of('ada')), /^401/, 'not unless a key says so');
  await cluster.apply(
    { kind: 'route', name: 'smart', spec: { targets: [{ provider: 'sim', model: 'echo' }] } },
    { kind: 'budget', name: 'head', spec: { match: { team: 'red' }, each: 'user', unit: 'requests', limit: 1, window: { every: 'once' } } },
    ...['red', 'blue'].map((team) => ({ kind: 'key', name: `${team}-sso`, spec: { team, oidc_group: `${team}s`, models: ['smart'] } })));
  await cluster.until('it is taken', async () => (await chat(await of('ada'))).startsWith('200'));
  assert.match(await chat(await of('ada'), { 'x-quorate-user': 'another' }), /^429.*budget/, 'the user is who the token says');
  assert.match(await chat(await of('ben'), { model: 'sim/echo' }), /^403/);
  assert.match(await chat(await of('ben')), /^200/);
  for (const [claims, why] of [[{ aud: 'another' }, /different audience/], [{ exp: now() - 61 }, /expired/], [{ iss: 'x' }, /different issuer/],
    [{ groups: ['platform'] }, /none of its groups/], [{ groups: ['reds', 'blues'] }, /x-quorate-team/]]) assert.match(await chat(await of('cy', claims)), why);
  assert.match(await chat(await of('ada', { groups: ['reds', 'blues'] }), { 'x-quorate-team': 'blue' }), /^200/);
  assert.match(await chat(await of('ada'), { 'x-quorate-team': 'blue' }), /^401/);
  await cluster.admin('PATCH', 'teams/red', { blocked: true });
  await cluster.until('the team is blocked', async () => /^401.*blocked/.test(await chat(await of('ada'))));
});

test('the gateway refuses the JWTs of a login that has ended', async () => {
  const of = (name, ago) => sign({ email: `${name}@corp.example`, groups: ['blues', 'staff'], iat: ago && now() - ago, exp: now() + 600 });
  const ends = (token) => cluster.until('it is refused', async () => /^401.*was logged out/.test(await chat(token)));
  const [older, newer] = await Promise.all([of('dora', 10), of('dora', 5)]);
  assert.match(await chat(older), /^200/);
  await ask(older, 'logout', 'POST');
  await ends(older);
  assert.match(await chat(newer), /^200/);
  await cluster.admin('DELETE', 'logins/dora@corp.example');
  await ends(newer);
  assert.match(await chat(await of('eli', 10)), /^200/, 'others stay');
  for (const ago of [86401, undefined]) assert.match(await chat(await of('eli', ago)), /^401.*a day old/, 'it would outlive a logout');
});

test("requests wait for the issuer's keys, and may disconnect while waiting", async () => {
  await cluster.kill(cluster.nodes[0]);
  cluster.run(cluster.nodes[0]);
  await cluster.ready();
  const token = await sign({ groups: ['blues'] });
  const [known, leaves, slow] = [asked, new AbortController(), Promise.withResolvers()];
  held = slow.promise;
  const left = assert.rejects(chat(token, { signal: leaves.signal }));
  await cluster.until('the issuer is asked', async () => asked > known);
  const stays = chat(token);
  leaves.abort();
  await left;
  await cluster.admin('GET', 'cluster');
  slow.resolve();
  assert.match(await stays, /^200/);
  assert.equal(asked - known, 2, 'its addresses and its keys, once');
  assert.match(await chat(await sign({ email: 'dora@corp.example', groups: ['blues'], iat: now() - 3600 })), /was logged out/, 'also after the restart');
});

test("an unknown key ID refreshes the issuer's keys at a limited rate", async () => {
  const next = await generateKeyPair('RS256');
  const before = asked;
  for (let i = 0; i < 20; i++) await ask(await sign({}, { kid: `unknown-${i}` }));
  assert.ok(asked - before <= 2, `${asked - before} questions`);
  served = { ...await exportJWK(next.publicKey), kid: 'two', alg: 'RS256' };
  const token = await sign({}, { key: next.privateKey, kid: 'two' });
  await cluster.until('the new key is known', async () => (await ask(token)).status === 200);
  assert.match((await ask(await sign())).text, /no such key/, 'the old one is not taken any more');
});
