// A token that is revoked before it expires is renewed, and the request that it has failed is sent again, once.
import assert from 'node:assert/strict';
import http from 'node:http';
import test from 'node:test';
import { chat, chatProvider, listen, teamKey } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { Client, grant } from '../lib/mcp-client.mjs';
import { mcpServer } from '../lib/mcp-server.mjs';

// Issues token-1, token-2 and so on. While `held` is a promise, it waits for that.
async function issuer(t) {
  const s = { issued: 0, status: 200 };
  const port = await listen(t, http.createServer(async (q, r) => {
    await q.toArray();
    s.onAsked?.();
    await s.held;
    r.writeHead(s.status).end(JSON.stringify(s.status === 200 ? { access_token: `token-${++s.issued}`, expires_in: 3600 } : { error: 'invalid_grant' }));
  }));
  s.url = `http://127.0.0.1:${port}/token`;
  s.api_key = { value: JSON.stringify({ type: 'authorized_user', client_id: 'i', client_secret: 's', refresh_token: 'r', token_uri: s.url }) };
  return s;
}

test('a revoked token', async (t) => {
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  const [n] = c.nodes, secret = await teamKey(c), provider = await chatProvider(t), tokens = await issuer(t);
  const status = async (key = secret, model = 'p/m') => (await chat(n, key, model)).status;
  await c.apply(provider.resource('p', { api_key: tokens.api_key }));
  assert.equal(await status(), 200);
  t.beforeEach(() => { provider.requests = []; });

  await t.test('is renewed once for parallel requests, which all succeed', async () => {
    provider.accepted = 'token-2';
    assert.deepEqual(await Promise.all(Array.from({ length: 20 }, () => status())), Array(20).fill(200));
    assert.equal(tokens.issued, 2);
  });

  await t.test('costs nothing if the client leaves during the renewal', async () => {
    const asked = Promise.withResolvers(), held = Promise.withResolvers(), leave = new AbortController();
    Object.assign(tokens, { onAsked: asked.resolve, held: held.promise });
    provider.accepted = 'token-3';
    const left = assert.rejects(chat(n, secret, 'p/m', { signal: leave.signal, headers: { 'x-quorate-user': 'leaver' } }));
    await asked.promise;
    leave.abort();
    await left;
    const record = await c.until('it is recorded', async () => (await c.admin('GET', 'requests?user=leaver')).items[0]);
    held.resolve();
    assert.deepEqual([await status(), Number(record.cost_usd ?? 0), provider.requests.filter((h) => h.authorization === 'Bearer token-3').length], [200, 0, 1]);
  });

  await t.test('gets only one successor', async () => {
    provider.accepted = 'none';
    assert.equal(await status(), 502);
    assert.deepEqual(provider.requests.map((h) => h.authorization), ['Bearer token-3', 'Bearer token-4']);
  });

  await t.test('is not sent again if it cannot be renewed', async () => {
    tokens.status = 400;
    await c.until('the renewal fails', async () => await status() === 502 && /cannot be renewed/.test(c.log('n1')));
    provider.requests = [];
    assert.deepEqual([await status(), provider.requests.length], [502, 1]);
  });

  await t.test('is renewed for a model list and for the polling of a job', async (s) => {
    const own = await issuer(s), polls = [];
    let accepted = 'token-2';
    const port = await listen(s, http.createServer(async (q, r) => {
      await q.toArray();
      const ok = q.headers.authorization === `Bearer ${accepted}`, job = { id: 'resp_1', object: 'response', model: 'm', status: 'queued', background: true, output: [] };
      if (q.url.endsWith('/resp_1')) polls.push(q.headers.authorization);
      r.writeHead(ok ? 200 : 401, { 'content-type': 'application/json' }).end(JSON.stringify(q.url.endsWith('/models') ? { object: 'list', data: [{ id: 'listed' }] } : job));
    }));
    const ask = (where, body) => fetch(`${c.gatewayUrl(n)}/v1/${where}`, { method: body ? 'POST' : 'GET', body: JSON.stringify(body), headers: { 'authorization': `Bearer ${secret}`, 'content-type': 'application/json' } });
    await c.apply({ kind: 'provider', name: 'jobs', spec: { dialect: 'openai', responses: true, base_url: `http://127.0.0.1:${port}/v1`, api_key: own.api_key } });
    await c.until('the list has the model', async () => (await (await ask('models')).text()).includes('jobs/listed'));
    const started = await ask('responses', { model: 'jobs/m', input: 'hi', background: true });
    assert.equal(started.status, 200, await started.text());
    accepted = 'token-3';
    await c.until('a poll has the next token', async () => polls.includes('Bearer token-3'));
  });

  await t.test('is renewed for an MCP server', async (s) => {
    const server = await mcpServer(s), own = await issuer(s);
    await c.apply({ kind: 'mcp_server', name: 'tools', spec: { url: server.url, api_key: { value: 'secret' }, oauth: { token_url: own.url, client_id: 'gateway' } } });
    const client = await Client.open(c, await grant(c, 'mcp', { tools: ['tools'] }), '/mcp/tools');
    server.intercept = ({ headers }, res) => headers.authorization === 'Bearer token-1' && res.writeHead(401).end();
    assert.equal(await client.text('echo', { text: 'again' }), 'again');
    server.intercept = (q, res) => res.writeHead(401).end();
    assert.match(JSON.stringify(await client.call('echo')), /rejected the gateway's credential/);
    assert.equal(own.issued, 3);
  });

  await t.test('is renewed for a guardrail\'s service', async (s) => {
    const own = await issuer(s), seen = [], plain = await chatProvider(s);
    const port = await listen(s, http.createServer(async (q, r) => {
      seen.push([q.headers.authorization, (await q.toArray()).join('').includes('hi')]);
      r.writeHead(seen.length === 1 ? 401 : 200).end(JSON.stringify({ sanitizationResult: { filterMatchState: 'NO_MATCH_FOUND', invocationResult: 'SUCCESS', filterResults: {} } }));
    }));
    await c.apply(plain.resource('plain'), { kind: 'provider', name: 'armor', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${port}/v1`, api_key: own.api_key } });
    await c.until('it has a token', async () => (await c.admin('GET', 'status/providers')).items.some((p) => p.provider === 'armor' && p.state === 'ok'));
    await c.apply({ kind: 'guardrail', name: 'g', spec: { match: { team: 'a' }, checks: [{ type: 'webhook', format: 'model_armor', provider: 'armor', id: 'projects/p/locations/l/templates/t' }] } });
    assert.equal(await status(secret, 'plain/m'), 200);
    assert.deepEqual(seen, [['Bearer token-1', true], ['Bearer token-2', true]]);
  });
});
