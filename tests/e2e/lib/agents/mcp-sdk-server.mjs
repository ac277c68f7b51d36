// The official TypeScript SDK's server with sessions, its bearer check and its metadata. Its tool `whoami` names the token's account.
import { randomUUID } from 'node:crypto';
import http from 'node:http';
import { createRequire } from 'node:module';
import path from 'node:path';
import { listen } from '../chat.mjs';
import { SCOPE } from '../mcp-oauth.mjs';

// @modules is the folder in which the SDK is installed. Returns the server's URL.
export async function sdkServer(t, modules, as) {
  const require = createRequire(path.join(modules, 'package.json')), sdk = (name) => require(`@modelcontextprotocol/sdk/server/${name}.js`);
  const app = sdk('express').createMcpExpressApp(), url = new URL(`http://127.0.0.1:${await listen(t, http.createServer({ keepAliveTimeout: 600000 }, app))}/mcp`);
  const { mcpAuthMetadataRouter, getOAuthProtectedResourceMetadataUrl } = sdk('auth/router'), sessions = new Map();
  const oauthMetadata = await (await fetch(`${as.issuer}/.well-known/openid-configuration`)).json();
  const verifier = { async verifyAccessToken(token) {
    const account = await as.verify(token, url.href);
    if (!account) throw new (sdk('auth/errors').InvalidTokenError)('The token is not valid');
    return { token, clientId: 'any', scopes: [SCOPE], expiresAt: Date.now() / 1000 + 60, extra: { account } };
  } };

  async function newSession() {
    const server = new (sdk('mcp').McpServer)({ name: 'work', version: '1' });
    const transport = new (sdk('streamableHttp').StreamableHTTPServerTransport)({ sessionIdGenerator: randomUUID, onsessioninitialized: (id) => sessions.set(id, transport) });
    server.registerTool('whoami', { description: 'Names the account.', annotations: { readOnlyHint: true } },
      ({ authInfo }) => ({ content: [{ type: 'text', text: `account-${authInfo.extra.account}` }] }));
    await server.connect(transport);
    return transport;
  }

  as.resources.push(url.href);
  app.use(mcpAuthMetadataRouter({ oauthMetadata, resourceServerUrl: url, scopesSupported: [SCOPE] }));
  app.all('/mcp', sdk('auth/middleware/bearerAuth').requireBearerAuth({ verifier, requiredScopes: [SCOPE], resourceMetadataUrl: getOAuthProtectedResourceMetadataUrl(url) }),
    async (q, r) => (sessions.get(q.headers['mcp-session-id']) ?? await newSession()).handleRequest(q, r, q.body));
  return url.href;
}
