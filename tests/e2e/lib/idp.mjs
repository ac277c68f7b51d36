// A real OpenID provider (the package oidc-provider), and a cluster that grants logins in front of it.
import http from 'node:http';
import { Provider } from 'oidc-provider';
import { listen } from './chat.mjs';
import { Cluster } from './cluster.mjs';
import { balancer } from './mcp-server.mjs';

// Starts a cluster behind a balancer that sends each request to the next node. @oidc(url) returns the section `oidc`.
export async function loginCluster(t, oidc, options = {}) {
  const pool = { nodes: [] }, { url } = await balancer(t, pool);
  const cluster = await Cluster.start({ ...options, more: `public_url: ${url}\noidc: ${JSON.stringify(await oidc(url))}` });
  t.after(() => cluster.stop());
  pool.nodes.push(...cluster.nodes);
  return { cluster, url, pool };
}

// `groups` maps each person's name to their groups, and may be changed. A refresh token works once, and its reuse ends the grant.
// While `failure` is set to [status, error], the token endpoint fails with it. `refreshes` counts the others. It waits for `beforeToken()`.
// `lastRefreshToken` is the one that it issued last.
// `policy` becomes the Content Security Policy of its pages.
// Discovery waits for the promise `beforeDiscovery`.
export async function identityProvider(t, gatewayUrl, groups) {
  const idp = { groups, failure: null, refreshes: 0 }, server = http.createServer();
  idp.issuer = `http://127.0.0.1:${await listen(t, server)}`;
  const provider = new Provider(idp.issuer, {
    clients: [{ client_id: 'quorate', token_endpoint_auth_method: 'none', redirect_uris: [`${gatewayUrl}/oauth/callback`], grant_types: ['authorization_code', 'refresh_token'] }],
    scopes: ['openid', 'offline_access', 'email', 'groups'],
    claims: { openid: ['sub'], email: ['email', 'email_verified'], groups: ['groups'] },
    conformIdTokenClaims: false,
    issueRefreshToken: (ctx, client, code) => code.accountId !== 'transient',
    rotateRefreshToken: true,
    findAccount: (ctx, id) => groups[id] && { accountId: id, claims: () => ({ sub: id, email: `${id}@corp.example`, email_verified: true, groups: groups[id] }) },
  });
  idp.provider = provider;
  provider.on('refresh_token.consumed', () => { idp.refreshes++; });
  provider.on('refresh_token.saved', (token) => { idp.lastRefreshToken = token.jti; });
  const answer = provider.callback();
  server.on('request', async (q, r) => {
    if (idp.policy) r.setHeader('content-security-policy', idp.policy);
    if (q.url === '/token') await idp.beforeToken?.();
    if (q.url.startsWith('/.well-known/')) await idp.beforeDiscovery;
    return idp.failure && q.url === '/token' ? r.writeHead(idp.failure[0]).end(JSON.stringify({ error: idp.failure[1] })) : answer(q, r);
  });
  idp.config = (login = {}) => ({ issuer: idp.issuer, client_id: 'quorate', scope: 'openid email groups', login: { enabled: true, ...login } });
  return idp;
}
