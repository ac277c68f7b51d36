// An MCP server whose users log in at a real authorization server (the package oidc-provider), and a browser's way through that login.
import http from 'node:http';
import { errors, Provider } from 'oidc-provider';
import { Browser } from './browser.mjs';
import { listen } from './chat.mjs';

export const SCOPE = 'issues:read';

// A refresh token works once, and its reuse ends the grant. Tokens are only issued for the URLs in `resources`.
// `onToken(request, response)` sees each request to the token endpoint, and returns true if it responds itself or never will.
// `onRevoke` does the same for revocations.
export async function authorizationServer(t, clients = [], host = '127.0.0.1') {
  const server = http.createServer(), issuer = `http://${host}:${await listen(t, server)}`;
  const as = { issuer, resources: [], lifetime: 3600, refreshes: 0, onToken: null, issued: [] };
  as.provider = new Provider(issuer, {
    clients,
    scopes: ['openid', 'offline_access', SCOPE],
    pkce: { required: () => true },
    rotateRefreshToken: true,
    clockTolerance: 0,
    ttl: { AccessToken: () => as.lifetime, RefreshToken: 3600, Grant: 3600, Session: 3600, Interaction: 3600 },
    findAccount: (ctx, id) => ({ accountId: id, claims: () => ({ sub: id }) }),
    features: {
      registration: { enabled: true },
      revocation: { enabled: true },
      resourceIndicators: { enabled: true, getResourceServerInfo(ctx, resource) {
        if (!as.resources.includes(resource)) throw new errors.InvalidTarget();
        return { scope: SCOPE, audience: resource };
      } },
    },
  });
  as.provider.on('refresh_token.consumed', () => { as.refreshes++; });
  for (const kind of ['access_token', 'refresh_token']) as.provider.on(`${kind}.saved`, (token) => as.issued.push(token));
  as.last = (kind, account) => as.issued.findLast((token) => token.kind === kind && token.accountId === account);
  // Resolves to the account, if the token is valid for that resource.
  as.verify = async (token, resource) => {
    const found = await as.provider.AccessToken.find(token);
    return found?.aud === resource && found.scopes.has(SCOPE) ? found.accountId : undefined;
  };
  const answer = as.provider.callback();
  server.on('request', (q, r) => (q.url === '/token' && as.onToken?.(q, r)) || (q.url === '/token/revocation' && as.onRevoke?.(q, r)) || answer(q, r));
  return as;
}

// Puts the test server @inner behind OAuth. It gets the account in the header x-account.
export async function protect(t, as, inner) {
  const front = http.createServer(async (q, r) => {
    if (q.url === '/metadata') return r.end(JSON.stringify({ resource: url, authorization_servers: [as.issuer], scopes_supported: [SCOPE] }));
    const account = await as.verify(/^Bearer (.+)/.exec(q.headers.authorization ?? '')?.[1] ?? 'none', url);
    if (!account) return r.writeHead(401, { 'www-authenticate': `Bearer error="invalid_token", resource_metadata="${new URL('/metadata', url)}"` }).end();
    q.headers['x-account'] = account;
    return inner.http.emit('request', q, r);
  });
  const url = `http://127.0.0.1:${await listen(t, front)}/mcp`;
  as.resources.push(url);
  return url;
}

// Opens a link of the gateway, proves with `key` or as `person` who is there, and logs in as `account`. Returns the last page.
export async function consent(link, as, { key, person, account, browser = new Browser() }) {
  let page = await browser.open(link);
  if (key) page = await browser.submit(page, { key });
  const logIn = async (login) => {
    while (page.status === 200 && page.url.origin !== new URL(link).origin) page = await browser.submit(page, { login, password: 'password' });
  };
  await logIn(person);
  const onward = /<a href="([^"]+)">Continue/.exec(page.html)?.[1];
  if (onward) page = await browser.open(onward.replace(/&#(\d+);/g, (_, n) => String.fromCharCode(n)).replaceAll('&amp;', '&'));
  await logIn(account);
  return page;
}
