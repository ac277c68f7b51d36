// Playwright's server pings its client every 3 s, and closes the browser when one ping is lost. The official SDK uses it at /mcp with a
// login whose tokens expire, while other servers are edited.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import test from 'node:test';
import { playwright, serversInstalled } from '../lib/agents/mcp-servers.mjs';
import { identityProvider, loginCluster } from '../lib/idp.mjs';
import { logIn, post, refresh, useIssuer } from '../lib/issuer.mjs';
import { mcpServer } from '../lib/mcp-server.mjs';
import { BROWSER } from '../lib/page.mjs';

const sdk = path.join(process.env.QUORATE_ROOT, 'build', 'npm-mcp');
const skip = !(serversInstalled && BROWSER && fs.existsSync(path.join(sdk, 'installed'))) && 'the server, the SDK or a browser is not installed';

test("Playwright's browser outlasts twenty edits and five renewals of the token", { timeout: 900000, skip }, async (t) => {
  let idp;
  const { cluster, url } = await loginCluster(t, async (front) => {
    idp = await identityProvider(t, front, { ann: ['dev'] });
    return idp.config({ token_lifetime: '10s' });
  }, { nodes: 3 });
  const browser = await playwright(t, cluster, BROWSER), others = [await mcpServer(t), await mcpServer(t)];
  const edit = (i) => cluster.apply({ kind: 'mcp_server', name: 'other', spec: { url: others[(i >> 1) % 2].url, prices: [{ tool: '*', usd: i / 100 }] } });
  await edit(0);
  await cluster.apply({ kind: 'mcp_server', name: 'browser', spec: { url: browser.url } }, { kind: 'team', name: 'a', spec: { tools: ['browser', 'other'] } },
    { kind: 'key', name: 'dev', spec: { team: 'a', oidc_group: 'dev' } });
  await useIssuer(t, { cluster, url, issuer: idp.issuer, refreshes: () => idp.refreshes });

  // Like the SDKs, it renews its token only after a 401.
  let tokens = await logIn('ann'), renewal, renewals = 0, pongs = 0, streams = 0;
  const send = (to, init) => fetch(to, { ...init, headers: { ...Object.fromEntries(new Headers(init.headers)), authorization: `Bearer ${tokens.access_token}` } });
  const renewing = async (to, init) => {
    const used = tokens;
    let response = await send(to, init);
    if (response.status === 401) {
      if (used === tokens) await (renewal ??= refresh(tokens).then((next) => { [tokens, renewal, renewals] = [next, null, renewals + 1]; }));
      response = await send(to, init);
    }
    streams += init.method === 'GET' && response.ok;
    pongs += /"id":"browser__/.test(init.body ?? '') && response.ok;
    return response;
  };
  const require = createRequire(path.join(sdk, 'package.json'));
  const { Client } = require('@modelcontextprotocol/sdk/client/index.js'), { StreamableHTTPClientTransport } = require('@modelcontextprotocol/sdk/client/streamableHttp.js');
  // Connecting and starting the browser may each take longer than a token lasts, and a stream without pings ends with its token.
  // Until the browser's first ping, those of another server make the client renew.
  const pings = setInterval(() => others[0].listeners.forEach(({ res }) => res.write(`data: {"jsonrpc":"2.0","id":${Date.now()},"method":"ping"}\n\n`)), 1000);
  t.after(() => clearInterval(pings));
  const client = new Client({ name: 'test', version: '1' });
  await client.connect(new StreamableHTTPClientTransport(new URL(`${url}/mcp`), { fetch: renewing }));
  t.after(() => client.close());
  await client.listTools();
  await cluster.until('the stream carries pings', async () => others[0].log.some(({ body }) => body?.result));
  streams = 0;
  const evaluate = async (code) => (await client.callTool({ name: 'browser__browser_evaluate', arguments: { function: code } }, undefined, { timeout: 300000 })).content[0].text;
  assert.match(await evaluate('() => (window.mark = ["first", "page"].join("-"))'), /first-page/);
  await cluster.until('the first ping is answered', async () => pongs > 0);
  clearInterval(pings);
  renewals = 0;

  for (let i = 1; i <= 20; i++) {
    const before = pongs;
    await edit(i);
    await cluster.until('the next ping is answered', async () => pongs > before);
  }
  await cluster.until('the token was renewed five times', async () => renewals >= 5, 120000);
  assert.match(await evaluate('() => window.mark'), /first-page/);
  assert.equal(streams, 0, 'the stream was never opened again');

  await post('/oauth/revoke', { token: tokens.refresh_token });
  await cluster.until('the stream ends with the login', async () => others[0].listeners.size === 0);
});
