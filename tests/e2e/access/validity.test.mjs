// Streams and links end with the credential that they began with, in each of its forms.
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import test from 'node:test';
import { WebSocket } from 'ws';
import { Browser } from '../lib/browser.mjs';
import { identityProvider, loginCluster } from '../lib/idp.mjs';
import { authorizeUrl, get, logIn, post, useIssuer } from '../lib/issuer.mjs';
import { Client } from '../lib/mcp-client.mjs';
import { mcpServer } from '../lib/mcp-server.mjs';
import { scimClient } from '../lib/scim.mjs';

test('what stays open', { timeout: 120000 }, async (t) => {
  let idp;
  const { cluster, url } = await loginCluster(t, async (front) => {
    idp = await identityProvider(t, front, Object.fromEntries(['ann', 'bob', 'cy', 'dee'].map((name) => [name, ['dev']])));
    return { ...idp.config(), read_group: 'dev' };
  }, { nodes: 1 });
  const scim = await scimClient(cluster), server = await mcpServer(t), api = `http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1`;
  await cluster.apply({ kind: 'mcp_server', name: 'live', spec: { url: server.url, list_timeout: '2m' } }, { kind: 'team', name: 'a', spec: { tools: ['live'], record_content: true } },
    { kind: 'key', name: 'sso', spec: { team: 'a', oidc_group: 'dev', can: ['read'] } });
  await useIssuer(t, { cluster, url, issuer: idp.issuer });

  async function jwt(name) {
    const back = `${url}/oauth/callback`, { verifier, address } = authorizeUrl('quorate', { redirect_uri: back, scope: 'openid email groups' });
    const browser = new Browser(back), form = await browser.open(`${idp.issuer}/auth${new URL(address).search}`);
    const page = await browser.submit(await browser.submit(form, { login: name, password: 'password' }));
    return (await post('/token', { grant_type: 'authorization_code', code: page.url.searchParams.get('code'), code_verifier: verifier, client_id: 'quorate', redirect_uri: back }, idp.issuer)).id_token;
  }
  function follow(response) {
    const stream = { isOpen: true };
    assert.equal(response.status, 200);
    stream.end = response.text().catch(() => '').then(() => { stream.isOpen = false; });
    return stream;
  }
  const notifications = async (secret) => follow(await (await Client.open({ nodes: [cluster.nodes[0]], gatewayUrl: (n) => cluster.gatewayUrl(n) }, secret, '/mcp/live')).fetch('GET'));
  async function socket(secret) {
    const ws = new WebSocket(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/responses`, { headers: { authorization: `Bearer ${secret}` } }), stream = { isOpen: true };
    ws.on('close', () => { stream.isOpen = false; });
    t.after(() => ws.terminate());
    await once(ws, 'open');
    return stream;
  }
  const ended = (...streams) => cluster.until('the streams end', async () => streams.every((s) => !s.isOpen));
  const bystanders = [await notifications(await jwt('dee')), await socket(await jwt('dee')), await socket((await logIn('dee')).access_token)];

  await t.test('a deactivation ends the streams of a JWT and of a login, whatever else it carries', async () => {
    const user = await scim.create('ann@corp.example'), token = await jwt('ann');
    const login = (await logIn('ann')).access_token;
    const streams = [await notifications(token), await notifications(login), await socket(token), await socket(login), follow(await get('/events', token, api))];
    assert.deepEqual(await scim.find(`id eq "${user.id}" and manager eq "m"`), []);
    const emails = Array.from({ length: 11 }, (_, i) => ({ value: `ann${i}@corp.example` }));
    const { code, active } = await scim.patch(user, { op: 'replace', value: { unknown: 1, displayName: '名'.repeat(90), emails, active: false } });
    assert.deepEqual([code, active], [200, false]);
    await ended(...streams);
    const logins = await cluster.until('both logins are audited', async () => {
      const found = (await cluster.admin('GET', 'audit?access=true')).changes.filter((e) => e.what === 'login' && e.who === 'ann@corp.example');
      return found.length >= 2 && found;
    });
    assert.deepEqual(logins.map((e) => [e.kind, e.address]).sort(), [['person', '127.0.0.1'], ['session', '127.0.0.1']]);
    assert.equal((await get('/v1/models', token, cluster.gatewayUrl(cluster.nodes[0]))).status, 401);
    await cluster.until('the refusal is audited', async () => (await cluster.admin('GET', 'audit?access=true')).changes
      .some((e) => e.what === 'refuse' && e.kind === 'gateway_credential' && e.who === 'ann@corp.example' && e.reason === 'locked_out'));
  });

  await t.test('a logout ends the stream of a JWT', async () => {
    const stream = await notifications(await jwt('bob'));
    await cluster.admin('DELETE', 'logins/bob@corp.example');
    await ended(stream);
  });

  await t.test('a rotation ends the stream of the old secret', async () => {
    const stream = await notifications((await cluster.key({ name: 'rotated', team: 'a' })).secret);
    assert.match((await cluster.ctl('key', 'rotate', 'rotated', '--overlap', '0s')).err, /^All old secrets are now invalid/m);
    await ended(stream);
  });

  await t.test('a link expires with its access token, and ends with the login', async () => {
    const tokens = await logIn('cy'), file = randomBytes(10), base = cluster.gatewayUrl(cluster.nodes[0]);
    const { mediaId, uploadUrl } = await (await fetch(`${base}/api/public/media`, { method: 'POST', headers: { 'authorization': `Bearer ${tokens.access_token}`, 'content-type': 'application/json' },
      body: JSON.stringify({ traceId: '1'.repeat(32), contentType: 'image/png', contentLength: file.length, sha256Hash: createHash('sha256').update(file).digest('base64'), field: 'input' }) })).json();
    assert.equal((await fetch(uploadUrl, { method: 'PUT', body: file })).status, 200);
    const link = await (await get(`/api/public/media/${mediaId}`, tokens.access_token, base)).json();
    assert.ok(Date.parse(link.urlExpiry) <= Date.now() + 1000 * (tokens.expires_in + 1));
    assert.equal((await fetch(link.url)).status, 200);
    assert.equal((await post('/oauth/revoke', { token: tokens.refresh_token })).status, 200);
    await cluster.until('the link ends', async () => (await fetch(link.url)).status === 401);
  });

  assert.ok(bystanders.every((s) => s.isOpen));

  await t.test('logins beyond those that a node tells apart are each counted once', async () => {
    const headers = { authorization: `Bearer ${await jwt('dee')}` }, [node] = cluster.nodes;
    for (let i = 0; i < 80; i++) {
      const [response] = await once(http.get(`${api}/teams`, { headers, agent: false, localAddress: `127.0.1.${1 + (i % 40)}` }), 'response');
      assert.equal(response.resume().statusCode, 200);
    }
    await cluster.kill(node, 'SIGTERM');
    cluster.run(node);
    await cluster.ready([node]);
    const logins = (await cluster.admin('GET', 'audit?access=true')).changes.filter((e) => e.kind === 'session' && e.who === 'dee@corp.example');
    assert.equal(logins.reduce((sum, e) => sum + e.count, 0), 40);
  });
});
