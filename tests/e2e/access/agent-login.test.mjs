// The gateway as an OAuth issuer, in front of a real OpenID provider. Each request goes to another node, one of them gateway-only.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import http from 'node:http';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { chromium } from 'playwright-core';
import { Browser } from '../lib/browser.mjs';
import { chat, listen, metric, teamKey } from '../lib/chat.mjs';
import { keys } from '../lib/children.mjs';
import { binary } from '../lib/cluster.mjs';
import { identityProvider, loginCluster } from '../lib/idp.mjs';
import { authorize, authorizeUrl, everywhere, get, logIn, poll, post, REDIRECT, refresh, refusal, refusals, register, settled, sha256, statusOf, useIssuer } from '../lib/issuer.mjs';
import { Client } from '../lib/mcp-client.mjs';
import { says, tool } from '../lib/mcp-fixture.mjs';
import { mcpServer } from '../lib/mcp-server.mjs';
import { BROWSER, browserMissing } from '../lib/page.mjs';

const SETTINGS = '\ufeff{"permissions": {"deny": ["WebFetch"], "allow": []},\r\n "cleanupPeriodDays": 7, "env": {"NOTE": "é \\"x\\""}}';

let cluster, url, idp, models, brief, dir;

function ctl(...args) {
  let child;
  const done = new Promise((ok) => {
    child = execFile(process.env.QUORATECTL ?? path.join(path.dirname(binary), 'quoratectl'), args, { env: { HOME: dir } }, (e, out, err) => ok({ code: e ? e.code : 0, out, err }));
  });
  return Object.assign(done, { child });
}

async function startCluster(t) {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-login-'));
  t.after(() => fs.rmSync(dir, { recursive: true }));
  fs.writeFileSync(path.join(dir, 'settings.json'), SETTINGS);
  const people = Object.fromEntries(['ann', 'bob', 'cy', 'dee', 'eve', 'fay', 'gus', 'hal', 'ida', 'jo', 'kit', 'transient'].map((name) => [name, ['dev']]));
  let pool;
  ({ cluster, url, pool } = await loginCluster(t, async (front) => {
    idp = await identityProvider(t, front, { ...people, both: ['dev', 'ops'], guest: ['guests'], thrifty: ['ops'] });
    return idp.config({ redirect_uris: ['editor://login'], claude_settings_file: path.join(dir, 'settings.json') });
  }, { nodes: 2 }));
  await teamKey(cluster);
  await cluster.apply({ kind: 'team', name: 'a', spec: { tools: ['quorate', 'work'] } }, { kind: 'team', name: 'b', spec: {} },
    { kind: 'key', name: 'dev', spec: { team: 'a', oidc_group: 'dev', can: ['delegate'] } }, { kind: 'key', name: 'ops', spec: { team: 'b', oidc_group: 'ops' } });
  pool.nodes.push(await cluster.addGateway('g1'));
  ({ brief, models } = await useIssuer(t, { cluster, url, issuer: idp.issuer, refreshes: () => idp.refreshes }));
}

const cases = {
  async 'the device flow gives tokens that work on every node, once a person has allowed it'() {
    const metadata = await (await get('/.well-known/oauth-authorization-server')).json();
    assert.deepEqual([metadata.issuer, metadata.device_authorization_endpoint, metadata.token_endpoint], [url, `${url}/oauth/device/code`, `${url}/oauth/token`]);
    const device = await post('/oauth/device/code', { surface: 'claude_code' }), browser = new Browser();
    const consent = await browser.logIn(device.verification_uri, 'ann');
    assert.deepEqual(refusal(await poll(device)), [400, 'authorization_pending']);
    const wrong = await browser.submit(consent, { answer: 'allow', user_code: '"><b>' });
    assert.match(wrong.html, /This code is wrong.*value="&#34;&#62;&#60;b&#62;"/);
    const typed = { answer: 'allow', user_code: device.user_code.toLowerCase().replaceAll('-', ' ') };
    assert.equal((await browser.submit(wrong, typed)).status, 200);
    assert.equal((await browser.submit(wrong, typed)).status, 409);
    const tokens = await settled(device);
    assert.deepEqual([tokens.token_type, tokens.email, tokens.team], ['Bearer', 'ann@corp.example', 'a']);
    for (const n of cluster.nodes) assert.equal(await statusOf(tokens, n), 200, n.name);
    assert.deepEqual(refusal(await settled(device)), [400, 'invalid_grant']);
    const entry = (await cluster.admin('GET', 'audit')).changes.at(-1);
    assert.deepEqual([entry.who, entry.what, entry.after], ['ann@corp.example', 'login', { client: 'Claude Code' }]);
  },

  async 'reloading the consent page, or going back to it, does not end the login'() {
    const device = await post('/oauth/device/code', {}), browser = new Browser();
    const first = await browser.logIn(device.verification_uri_complete, 'ann'), again = await browser.logIn(first.url, 'ann');
    assert.equal((await browser.submit(again, { answer: 'allow' })).status, 200);
    const tokens = await settled(device);
    assert.equal((await browser.logIn(again.url, 'ann')).status, 200);
    assert.equal((await refresh(tokens)).status, 200);
  },

  async 'a denial, a person without a key, and a team that is not theirs give no tokens'() {
    const device = await post('/oauth/device/code', {}), browser = new Browser();
    const refused = await new Browser().logIn(device.verification_uri_complete, 'guest');
    assert.deepEqual([refused.status, /guest@corp.example has no access/.test(refused.html)], [403, true]);
    const consent = await browser.logIn(device.verification_uri_complete, 'ann');
    assert.equal((await browser.submit(consent, { answer: 'allow', team: 'b' })).status, 400);
    await browser.submit(consent, { answer: 'deny' });
    assert.deepEqual(refusal(await settled(device)), [400, 'access_denied']);
  },

  async 'the consent page cannot be framed, scripted or answered by another browser or site'() {
    const { client_id: clientId } = await register({ client_name: '<script>alert(1)</script>' }), browser = new Browser(REDIRECT);
    const consent = await browser.logIn(authorizeUrl(clientId).address, 'ann');
    assert.match(consent.headers.get('content-security-policy'), /^default-src 'none'; style-src 'sha256-[^ ]+'; form-action 'self' http:\/\/127.0.0.1:9; base-uri 'none'; frame-ancestors 'none'$/);
    assert.ok(!consent.html.includes('<script'));
    assert.equal((await new Browser().submit(consent, { answer: 'allow' })).status, 403);
    assert.equal((await new Browser().open(consent.url)).status, 403, 'nor can it return from the identity provider');
    assert.equal((await browser.submit(consent, { answer: 'allow' }, { origin: idp.issuer })).status, 403);
    assert.equal((await browser.submit(consent, { answer: 'allow', ticket: consent.url.searchParams.get('state') })).status, 400);
    assert.equal((await browser.submit(consent, { answer: 'deny' })).url.searchParams.get('error'), 'access_denied');
    const secure = await fetch(`${brief}/oauth/device`, { redirect: 'manual' });
    assert.match(secure.headers.get('set-cookie'), /^__Host-quorate-browser=\w{43}; Path=\/; HttpOnly; SameSite=Lax; Secure$/);
  },

  ...refusals,

  async 'a guardrail may ask a model for an MCP token, and a stream ends with its login'(t) {
    const server = Object.assign(await mcpServer(t, {}), { tools: [tool('step', () => says('done'), { text: { type: 'string' } })] });
    await cluster.apply({ kind: 'mcp_server', name: 'work', spec: { url: server.url } },
      { kind: 'guardrail', name: 'judge', spec: { match: { model: 'work__*' }, on: ['input'], checks: [{ type: 'judge', model: 'p/m', question: 'Is it rude?', timeout: '30s' }] } });
    const tokens = await post('/oauth/token', await authorize('bob', { resource: `${url}/mcp/work` })), asked = models.requests.length;
    const client = await Client.open(cluster, tokens.access_token, '/mcp/work');
    await client.call('step', { text: 'hello' });
    assert.equal(models.requests.length, asked + 1);
    const stream = await client.fetch('GET', undefined, { signal: AbortSignal.timeout(60000) });
    assert.equal(stream.status, 200);
    await post('/oauth/revoke', { token: tokens.refresh_token });
    await stream.text();
  },

  async 'a client that leaves during a refresh keeps its token'() {
    const tokens = await logIn('cy'), leave = new AbortController();
    idp.beforeToken = async () => {
      idp.beforeToken = null;
      leave.abort();
      await get('/healthz', null, brief);
      await get('/healthz', null, brief); // By now the node has seen the connection close.
    };
    await assert.rejects(fetch(`${brief}/oauth/token`, { method: 'POST', signal: leave.signal, body: new URLSearchParams({ grant_type: 'refresh_token', refresh_token: tokens.refresh_token }) }));
    const before = await metric(cluster, cluster.nodes.at(-1), 'login_refreshes_total');
    assert.equal((await refresh(tokens, {}, brief)).status, 200);
    assert.equal(await metric(cluster, cluster.nodes.at(-1), 'login_refreshes_total'), before + 1);
  },

  async 'someone who is removed, or leaves the group, loses access within the lifetime of a token'() {
    const dee = await logIn('dee', {}, brief), eve = await logIn('eve');
    assert.ok(dee.expires_in <= 2);
    delete idp.groups.dee;
    idp.groups.eve = ['ops'];
    await everywhere(dee, 401);
    for (const tokens of [dee, eve]) assert.deepEqual(refusal(await refresh(tokens)), [401, 'invalid_grant']);
    await everywhere(eve, 401);
  },

  async 'a failure of the identity provider ends no login'() {
    const tokens = await logIn('fay');
    for (const failure of [[502, 'server_error'], [401, 'invalid_client']]) {
      idp.failure = failure;
      assert.deepEqual(refusal(await refresh(tokens).finally(() => { idp.failure = null; })), [503, 'temporarily_unavailable']);
    }
    assert.equal(await statusOf(tokens, cluster.nodes[1]), 200);
    assert.equal((await refresh(tokens, {}, brief)).status, 200);
    const once = await logIn('transient');
    assert.deepEqual([await statusOf(once, cluster.nodes[0]), once.refresh_token], [200, undefined]);
  },

  async 'revocation ends one login, and an admin ends all of a person'() {
    const [one, two, three] = [await logIn('gus'), await logIn('gus'), await logIn('gus')];
    for (const token of [one.access_token, one.refresh_token, 'nonsense']) assert.equal((await post('/oauth/revoke', { token })).status, 200);
    await everywhere(one, 401);
    assert.equal((await get('/v1/models', one.access_token)).headers.get('x-should-retry'), 'false');
    assert.equal(await statusOf(two, cluster.nodes[0]), 200);
    assert.equal((await cluster.ctl('token', 'delete', 'Gus@corp.example')).code, 0);
    for (const tokens of [two, three]) await everywhere(tokens, 401);
    assert.deepEqual(refusal(await refresh(three)), [401, 'invalid_grant']);
  },

  async 'an admin lists the logins of a person and ends one, and a team admin only within the team'() {
    const all = [await logIn('kit'), await post('/oauth/token', await authorize('kit'))];
    const list = async (...flags) => JSON.parse((await cluster.ctl('login', 'list', '-o', 'json', ...flags)).out);
    const own = (await list('--user', 'Kit@corp.example')).toSorted((a, b) => a.client.localeCompare(b.client));
    assert.deepEqual(own.map((l) => [l.user, l.team, l.client]), [['kit@corp.example', 'a', 'Claude Code'], ['kit@corp.example', 'a', 'Editor']]);
    assert.match(own[0].id, /^\w{10}$/, 'the whole id is a secret');
    assert.deepEqual(await list('--user', 'kit@corp.example', '--team', 'b'), []);
    const first = await cluster.admin('GET', 'agent-logins?limit=2'), rest = await cluster.admin('GET', `agent-logins?after=${first.next}`);
    assert.deepEqual([...first.items, ...rest.items], await list());

    const { secret } = await cluster.admin('POST', 'tokens', { name: 'lead', team: 'b' });
    const asLead = (method, where) => fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/${where}`, { method, headers: { authorization: `Bearer ${secret}` } });
    assert.deepEqual([await (await asLead('GET', 'agent-logins')).json(), (await asLead('DELETE', `agent-logins/${own[0].id}`)).status], [{ items: [] }, 404]);

    assert.equal((await cluster.ctl('login', 'revoke', own[0].id)).out, `login ${own[0].id}: revoked\n`);
    await everywhere(all[0], 401);
    assert.deepEqual(refusal(await refresh(all[0])), [401, 'invalid_grant']);
    assert.deepEqual([await statusOf(all[1], cluster.nodes[0]), await list('--user', 'kit@corp.example')], [200, [own[1]]]);
    const entry = (await cluster.admin('GET', 'audit')).changes.at(-1);
    assert.deepEqual([entry.who, entry.what, entry.name, entry.after], ['admin', 'logout', 'kit@corp.example', { client: 'Claude Code', reason: 'revoked' }]);
    assert.match((await cluster.ctl('login', 'revoke', own[0].id)).err, /has already ended/);
  },

  async 'a child key ends with the token that renewed it last, or when an admin ends the logins'() {
    const [n1] = cluster.nodes, ida = await logIn('ida'), jo = await logIn('jo');
    const create = async (secret, more) => (await keys(n1, secret, 'POST', '', { amount: 1, ...more })).body;
    const minutes = (child) => Math.round((Date.parse(child.expires_at) - Date.now()) / 60000);
    const top = await create(ida.access_token), below = await create(top.key, { expires_in: 3600 }), other = await create(jo.access_token, { expires_in: 3600 });
    const renewed = (await keys(n1, ida.access_token, 'POST', `/${top.id}/top-up`, { expires_in: 3600 })).body;
    for (const child of [top, below, other, renewed]) assert.ok(minutes(child) >= 13 && minutes(child) <= 15, child.expires_at);
    assert.equal(minutes(await create(ida.access_token, { expires_in: 130 })), 2);
    assert.equal((await cluster.ctl('token', 'delete', 'Ida@corp.example')).code, 0);
    for (const { key } of [top, below]) await everywhere({ access_token: key }, 401);
    assert.deepEqual((await cluster.admin('GET', 'child-keys')).items.filter((k) => k.status === 'active').map((k) => k.id), [other.id]);
    const [first] = (await cluster.admin('GET', 'agent-logins?user=jo@corp.example')).items, later = await create((await logIn('jo')).access_token);
    await cluster.admin('DELETE', `agent-logins/${first.id}`);
    await everywhere({ access_token: other.key }, 401);
    assert.deepEqual((await cluster.admin('GET', 'child-keys')).items.filter((k) => k.status === 'active').map((k) => k.id), [later.id], 'one login ends only its own');
    await cluster.ctl('token', 'delete', 'ida@corp.example');
    assert.match((await create((await logIn('ida')).access_token)).error.message, /Try again in a minute/);
  },

  async 'a login has the team that was chosen, its key\'s state, and a budget of its own'() {
    const window = { every: 'month' }, match = { team: 'b' };
    await cluster.apply({ kind: 'budget', name: 'turns', spec: { match, each: 'user', unit: 'requests', limit: 1, window } },
      { kind: 'budget', name: 'pocket', spec: { match: { user: 'both@corp.example' }, unit: 'usd', limit: 12.5, window } });
    const both = await logIn('both', { team: 'b' }), thrifty = await logIn('thrifty'), [n1] = cluster.nodes;
    const usage = await cluster.until('the budget is known', async () => (await (await get('/api/oauth/usage', both.access_token)).json()).extra_usage);
    assert.deepEqual([both.team, usage.monthly_limit, usage.used_credits], ['b', 1250, 0]);
    assert.equal(await statusOf(thrifty, n1), 200);
    assert.match((await chat(n1, thrifty.access_token, 'p/m', { headers: { 'x-quorate-user': 'other' } })).text, /budget_exceeded/);
    assert.equal(await statusOf(both, n1), 200);
    await cluster.apply({ kind: 'key', name: 'ops', spec: { team: 'b', oidc_group: 'ops', disabled: true } });
    const next = await refresh(both);
    await cluster.until('the key is disabled', async () => /key is disabled/.test((await chat(n1, next.access_token, 'p/m')).text));
  },

  async 'managed settings have the checksum of their sorted form'() {
    const { access_token: token } = await logIn('ann'), { checksum, settings } = await (await get('/managed/settings', token)).json();
    assert.deepEqual(settings, JSON.parse(SETTINGS.slice(1)));
    assert.equal(checksum, `sha256:${sha256('{"cleanupPeriodDays":7,"env":{"NOTE":"é \\"x\\""},"permissions":{"allow":[],"deny":["WebFetch"]}}', 'hex')}`);
    assert.equal((await get('/managed/settings')).status, 401);
    fs.writeFileSync(path.join(dir, 'settings.json'), '[');
    assert.equal((await get('/managed/settings', token).finally(() => fs.writeFileSync(path.join(dir, 'settings.json'), SETTINGS))).status, 503);
  },

  async 'bad requests are refused with their cause'() {
    assert.deepEqual(refusal(await post('/oauth/token', { grant_type: 'password' })), [400, 'unsupported_grant_type']);
    assert.deepEqual(refusal(await post('/oauth/token', [['grant_type', 'a'], ['grant_type', 'b']])), [400, 'invalid_request']);
    assert.deepEqual(refusal(await post('/oauth/token', { code: 'x'.repeat(70000) })), [413, 'invalid_request']);
    assert.deepEqual(refusal(await post('/oauth/device/code', { client_id: 'unknown' })), [400, 'invalid_client']);
    assert.deepEqual(refusal(await post('/oauth/register', {})), [400, 'invalid_client_metadata']);
    assert.equal((await get('/oauth/token')).status, 405);
  },

  async 'the dashboard is given the URL of the load balancer'() {
    assert.deepEqual(await cluster.admin('GET', 'gateway'), { url });
  },

  async 'a node does not start with a login that cannot work'() {
    const good = fs.readFileSync(path.join(cluster.dir, 'n1.yaml'), 'utf8'), file = path.join(cluster.dir, 'bad.yaml');
    for (const [from, to, why] of [[/^public_url.*/m, '', /oidc.login.enabled: requires public_url/], [/^public_url.*/m, '$&/path', /without a path/],
      [path.join(dir, 'settings.json'), 'admin.token', /claude_settings_file/], ['editor://login', 'editor://*', /redirect_uris.0: expected an absolute URI/],
      ['"enabled":true', '$&,"scope":"offline_access"', /scope: expected openid/]]) {
      fs.writeFileSync(file, good.replace(from, to));
      assert.match(await new Promise((ok) => { execFile(binary, ['--config', file, '--check'], (e, out, err) => ok(e && out + err)); }), why);
    }
  },

  async 'quoratectl logs in, gives many processes a token at once, and logs out'() {
    const file = path.join(dir, '.config/quorate/login.json'), browser = new Browser();
    assert.deepEqual(await ctl('token', 'print'), { code: 1, out: '', err: "quoratectl: not logged in. Run 'quoratectl login'\n" });
    assert.match((await ctl('login', '--url', `http://127.0.0.1:${cluster.nodes[0].admin}`)).err, /does not offer logins/);
    const login = ctl('login', '--url', `${url}/v1`);
    const link = await new Promise((ok) => { login.child.stderr.on('data', (text) => ok(/http\S+/.exec(text)[0])); });
    await browser.submit(await browser.logIn(link, 'hal'), { answer: 'allow' });
    assert.equal((await login).out, `Logged in to ${url} as hal@corp.example, for the team a.\n`);
    assert.equal(fs.statSync(file).mode & 0o777, 0o600);
    const stored = JSON.parse(fs.readFileSync(file, 'utf8')), before = idp.refreshes;
    fs.writeFileSync(file, JSON.stringify({ ...stored, issued_ms: 0, expires_ms: 1 }));
    const printed = new Set((await Promise.all(Array.from({ length: 5 }, () => ctl('token', 'print')))).map((r) => r.out.trim()));
    const tokens = { access_token: [...printed][0] };
    assert.deepEqual([printed.size, idp.refreshes - before, printed.has(stored.access_token), await statusOf(tokens, cluster.nodes[0])], [1, 1, false, 200]);
    assert.match((await ctl('token', 'print', '--url', brief)).err, /logged in to .*, not to /);
    assert.deepEqual([(await ctl('logout')).code, fs.existsSync(file)], [0, false]);
    await everywhere(tokens, 401);
  },

  async 'a real browser shows the consent page and follows it back to the client'(t) {
    if (!BROWSER) return t.skip(browserMissing);
    const redirect = `http://127.0.0.1:${await listen(t, http.createServer((q, r) => r.end('done')))}/callback`, login = new Browser();
    const { address } = authorizeUrl((await register()).client_id, { redirect_uri: redirect, resource: `${url}/mcp` });
    await login.logIn(address, 'ann'); // Its cookies save the browser the identity provider's pages, which load a web font.
    const browser = await chromium.launch({ executablePath: BROWSER, args: ['--disable-background-networking', '--disable-gpu'] });
    t.after(() => browser.close());
    const tab = await browser.newPage(), complaints = [];
    const cookies = [...login.cookies.get(new URL(idp.issuer).port).values()].map((pair) => ({ name: pair.split('=')[0], value: pair.slice(pair.indexOf('=') + 1), url: idp.issuer }));
    await tab.context().addCookies(cookies.filter((c) => c.value));
    tab.on('console', (line) => { if (/Content Security Policy/.test(line.text())) complaints.push(line.text()); });
    await tab.goto(address);
    await tab.getByText('asks to use your MCP tools').waitFor();
    if (process.env.QUORATE_SHOTS) await tab.screenshot({ path: path.join(process.env.QUORATE_SHOTS, 'consent.png') });
    await tab.getByRole('button', { name: 'Allow' }).click();
    await tab.waitForURL(`${redirect}?code=*`);
    return assert.deepEqual(complaints, []);
  },

  async 'logins survive a rotation of the master key, which retires the old key for access tokens'() {
    const tokens = await logIn('ann'), form = await authorize('bob');
    await cluster.ctlOffline('master-key', 'add', path.join(cluster.dir, 'master.key'));
    await cluster.until('the key is rotated', async () => (await cluster.ctl('master-key', 'rotate')).code === 0);
    for (const n of cluster.nodes.slice(0, 3)) await cluster.until('the old token works', async () => await statusOf(tokens, n) === 200);
    await cluster.until('it stops one lifetime later', async () => await statusOf(tokens, cluster.nodes.at(-1)) === 401);
    await everywhere(await refresh(tokens), 200);
    await everywhere(await post('/oauth/token', form), 200);
  },

  async 'without a quorum, access tokens work and strangers are answered, but nothing is refreshed'() {
    const tokens = await logIn('ann'), [n1, n2] = cluster.nodes;
    await cluster.kill(n2);
    const device = await post('/oauth/device/code', {});
    assert.deepEqual([device.status, (await register()).status, (await poll(device)).error], [200, 201, 'authorization_pending']);
    assert.equal((await get('/v1/models', tokens.access_token)).status, 200);
    assert.deepEqual(refusal(await refresh(tokens, {}, cluster.gatewayUrl(n1))), [503, 'temporarily_unavailable']);
    cluster.run(n2);
    await cluster.until('the login is refreshed', async () => (await refresh(tokens)).status === 200);
    for (const name of cluster.names) assert.doesNotMatch(cluster.log(name), /qlogin-|qrefresh-/);
  },

  async 'only a few strangers wait for an identity provider that hangs'() {
    let release;
    idp.beforeDiscovery = new Promise((ok) => { release = ok; });
    const node = await cluster.addGateway('g3'), leave = new AbortController();
    await cluster.ready([node]);
    const open = (signal) => fetch(`${cluster.gatewayUrl(node)}/oauth/device`, { redirect: 'manual', signal }).then((r) => r.text());
    const pages = Array.from({ length: 150 }, () => open(leave.signal));
    assert.match(await Promise.race(pages), /Too many people/);
    leave.abort();
    await Promise.allSettled(pages);
    release();
    await cluster.until('logins begin again', async () => await open() === '');
  },
};

test('logins for agents', { timeout: 480000 }, async (t) => {
  await startCluster(t);
  for (const [name, run] of Object.entries(cases)) await t.test(name, run);
});
