// A client of the gateway's OAuth issuer, and the refusals that must hold in front of every identity provider.
import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import { Browser } from './browser.mjs';
import { chat, chatProvider, metric } from './chat.mjs';

const DEVICE_GRANT = 'urn:ietf:params:oauth:grant-type:device_code';
export const REDIRECT = 'http://127.0.0.1:9/callback'; // Never opened.
export const sha256 = (text, encoding) => crypto.createHash('sha256').update(text).digest(encoding);

let cluster, url, issuer, refreshes, brief;

// Points this module at a cluster of loginCluster(), to which it adds the model p/m and a node. @refreshes() counts the refreshes so far.
export async function useIssuer(t, given) {
  ({ cluster, url, issuer, refreshes } = given);
  const models = await chatProvider(t);
  await cluster.apply(models.resource('p'), { kind: 'model', name: 'p/m', spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 1, max_output_tokens: 10 } });
  // This node is not behind the balancer. Its tokens expire at once, it has no grace, and it believes that it has HTTPS.
  const oidc = JSON.parse(/^oidc: (.*)/m.exec(cluster.settings.more)[1]);
  Object.assign(oidc.login, { token_lifetime: '2s', refresh_grace: '0s' });
  cluster.settings.more = `public_url: ${url.replace('http:', 'https:')}\noidc: ${JSON.stringify(oidc)}`;
  brief = cluster.gatewayUrl(await cluster.addGateway('g2'));
  await cluster.ready();
  return { brief, models };
}

export async function post(where, form, base = url) {
  const r = await fetch(`${base}${where}`, { method: 'POST', body: new URLSearchParams(form) }), text = await r.text();
  return { status: r.status, ...(text && JSON.parse(text)) };
}
export const get = (where, token, base = url) => fetch(`${base}${where}`, { headers: token ? { authorization: `Bearer ${token}` } : {} });
export const refresh = (tokens, more = {}, base = url) => post('/oauth/token', { grant_type: 'refresh_token', refresh_token: tokens.refresh_token, ...more }, base);
export const refusal = (r) => [r.status, r.error];
export const statusOf = async (tokens, node) => (await chat(node, tokens.access_token, 'p/m')).status;
export const everywhere = (tokens, status) => Promise.all(cluster.nodes.map((n) => cluster.until(`${n.name} returns ${status}`, async () => await statusOf(tokens, n) === status)));

export async function register(metadata = {}) {
  const r = await fetch(`${url}/oauth/register`, { method: 'POST', headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ client_name: 'Editor', redirect_uris: ['http://127.0.0.1/callback'], ...metadata }) });
  return { status: r.status, ...await r.json() };
}

export const poll = (device, base = url) => post('/oauth/token', { grant_type: DEVICE_GRANT, device_code: device.device_code }, base);
export const settled = (device, base) => cluster.until('the code is answered', () => poll(device, base).then((r) => r.error !== 'authorization_pending' && r));

// Logs in as Claude Code does.
export async function logIn(name, fields = {}, base = url) {
  const device = await post('/oauth/device/code', { surface: 'claude_code' }), browser = new Browser();
  const done = await browser.submit(await browser.logIn(device.verification_uri_complete, name), { answer: 'allow', ...fields });
  assert.match(done.html, /You are logged in/);
  const tokens = await settled(device, base);
  assert.equal(tokens.status, 200, JSON.stringify(tokens));
  return { ...tokens, device };
}

export function authorizeUrl(clientId, more = {}) {
  const verifier = crypto.randomBytes(32).toString('base64url');
  const query = { response_type: 'code', client_id: clientId, redirect_uri: REDIRECT, state: 'a&b c', code_challenge_method: 'S256', code_challenge: sha256(verifier, 'base64url'), ...more };
  return { verifier, address: `${url}/oauth/authorize?${new URLSearchParams(query)}` };
}

// Runs the code flow up to the redirect, and returns the form that redeems the code.
export async function authorize(name, more = {}) {
  const { client_id: clientId } = await register(), { verifier, address } = authorizeUrl(clientId, more), browser = new Browser(REDIRECT);
  const back = (await browser.submit(await browser.logIn(address, name), { answer: 'allow' })).url.searchParams;
  assert.deepEqual([back.get('state'), back.get('iss')], ['a&b c', url]);
  return { grant_type: 'authorization_code', code: back.get('code'), code_verifier: verifier, client_id: clientId, redirect_uri: REDIRECT };
}

const listTools = (where, token) => fetch(`${url}${where}`, { method: 'POST', body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'initialize',
  params: { protocolVersion: '2025-11-25', capabilities: {}, clientInfo: { name: 'test', version: '1' } } }),
headers: { 'content-type': 'application/json', 'accept': 'application/json, text/event-stream', ...(token && { authorization: `Bearer ${token}` }) } });

// These need the people bob and cy with the MCP server `quorate`, and editor://login in `redirect_uris`.
export const refusals = {
  async 'a foreign redirect is refused at registration and at authorization'() {
    const foreign = `${issuer.replace('http:', 'https:')}/callback`;
    for (const uri of [foreign, 'javascript:alert(1)', 'http://127.0.0.1@127.0.0.2/', 'http://127.0.0.1/#x']) {
      assert.deepEqual(refusal(await register({ redirect_uris: [uri] })), [400, 'invalid_redirect_uri'], uri);
    }
    const client = await register({ redirect_uris: [foreign, 'editor://login', 'http://127.0.0.1/callback'] });
    assert.deepEqual(client.redirect_uris, ['editor://login', 'http://127.0.0.1/callback']);
    for (const more of [{ redirect_uri: foreign }, { redirect_uri: `${REDIRECT}/other` }, { client_id: client.client_id.slice(4) }]) {
      const r = await fetch(authorizeUrl(client.client_id, more).address, { redirect: 'manual' });
      assert.deepEqual([r.status, r.headers.get('location')], [400, null]);
    }
    for (const [more, error] of [[{ code_challenge_method: 'plain' }, 'invalid_request'], [{ response_type: 'token' }, 'unsupported_response_type'], [{ resource: `${issuer}/mcp` }, 'invalid_target']]) {
      assert.equal((await new Browser(REDIRECT).open(authorizeUrl(client.client_id, more).address)).url.searchParams.get('error'), error);
    }
  },

  async 'a code needs its verifier, client and redirect, and its reuse ends the login'() {
    const form = await authorize('bob');
    for (const wrong of [{ code_verifier: 'x'.repeat(43) }, { code_verifier: '' }, { client_id: (await register()).client_id }, { redirect_uri: `${REDIRECT}2` }]) {
      assert.deepEqual(refusal(await post('/oauth/token', { ...form, ...wrong })), [400, 'invalid_grant'], JSON.stringify(wrong));
    }
    const tokens = await post('/oauth/token', form);
    await everywhere(tokens, 200);
    assert.deepEqual(refusal(await refresh(tokens, { client_id: 'quoratectl' })), [400, 'invalid_grant']);
    assert.deepEqual(refusal(await post('/oauth/token', form)), [400, 'invalid_grant']);
    await everywhere(tokens, 401);
  },

  async 'an MCP client discovers the issuer, and its token works only for its resource'() {
    const challenge = (await listTools('/mcp/quorate')).headers.get('www-authenticate');
    const { resource, authorization_servers: servers } = await (await fetch(/resource_metadata="(.*)"/.exec(challenge)[1])).json();
    assert.deepEqual([resource, servers], [`${url}/mcp/quorate`, [url]]);
    const form = await authorize('bob', { resource });
    assert.deepEqual(refusal(await post('/oauth/token', { ...form, resource: url })), [400, 'invalid_target']);
    const tokens = await post('/oauth/token', { ...form, resource }), next = await refresh(tokens, { client_id: form.client_id });
    for (const { access_token: token } of [tokens, next]) {
      assert.equal((await listTools('/mcp/quorate', token)).status, 200);
      for (const other of ['/mcp', '/mcp/quorate2', '/v1/chat/completions']) assert.equal((await listTools(other, token)).status, 401, other);
    }
    assert.deepEqual(refusal(await refresh(next, { client_id: form.client_id, resource: `${url}/mcp` })), [400, 'invalid_target']);
    for (const token of [next.refresh_token, next.refresh_token.replace('qrefresh', 'qlogin')]) assert.equal((await listTools('/mcp/quorate', token)).status, 401);
  },

  async 'processes share a refresh, and a later replay ends the login'() {
    const first = await logIn('cy'), before = await refreshes();
    const all = await Promise.all(Array.from({ length: 6 }, () => refresh(first)));
    assert.deepEqual([all.map((r) => r.status), await refreshes() - before], [Array(6).fill(200), 1]);
    const last = await refresh(all[4]);
    assert.equal(await statusOf(last, cluster.nodes[0]), 200);
    assert.deepEqual(refusal(await refresh(all[0], {}, brief)), [401, 'invalid_grant']);
    await everywhere(last, 401);
    assert.deepEqual(refusal(await refresh(last)), [401, 'invalid_grant']);
    assert.equal(await metric(cluster, cluster.nodes.at(-1), 'login_replays_total'), 1);
  },
};
