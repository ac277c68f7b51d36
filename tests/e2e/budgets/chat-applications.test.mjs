// Real Open WebUI and LibreChat's model client stop at each user's budget, without any setting that is special to Quorate.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { test } from 'node:test';
import { here } from '../lib/here.mjs';
import { startWebui, webuiMissing } from '../lib/local-servers.mjs';
import { world } from '../lib/provider.mjs';

const librechat = path.resolve(here, '../../build/npm-librechat/installed');
const librechatMissing = !fs.existsSync(librechat) && "LibreChat's client is not installed: script/test --only npm-librechat";

async function gateway(t) {
  const w = await world(t);
  await w.cluster.apply({ kind: 'budget', name: 'chat', spec: { match: { team: 'a' }, each: 'user', unit: 'requests', limit: 2, window: 'once' } });
  return w;
}

// @chat resolves to what the user reads.
async function stopsAfterTwo(cluster, user, chat) {
  for (const expected of [/marmalade/, /marmalade/, /budget/i]) assert.match(await chat('marmalade'), expected);
  await cluster.until('usage and the log have the user', async () =>
    (await cluster.admin('GET', 'usage?by=user')).rows.some((row) => row.user === user && row.requests === 2) &&
    (await cluster.admin('POST', 'query', { from: 'requests', filter: `user=${user} status=200` })).items.length === 2);
}

test('Open WebUI needs only its switch for user headers', { skip: webuiMissing }, async (t) => {
  const { cluster, url, secret } = await gateway(t);
  const webui = await startWebui(t, { OPENAI_API_BASE_URL: `${url}/v1`, OPENAI_API_KEY: secret, ENABLE_OLLAMA_API: 'false',
    BYPASS_MODEL_ACCESS_CONTROL: 'true', ENABLE_FORWARD_USER_INFO_HEADERS: 'true' });
  const call = async (token, where, body) => (await fetch(webui + where, { method: 'POST', body: JSON.stringify(body),
    headers: { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) } })).text();
  const account = (name) => ({ name, email: `${name}@example.com`, password: 'An-example-1', role: 'user' });
  const admin = JSON.parse(await call(null, '/api/v1/auths/signup', account('admin'))).token;

  for (const name of ['ada', 'bob']) {
    const { id, token } = JSON.parse(await call(admin, '/api/v1/auths/add', account(name)));
    await stopsAfterTwo(cluster, id, (content) =>
      call(token, '/api/chat/completions', { model: 'sim/echo', stream: true, messages: [{ role: 'user', content }] }));
  }
});

test("LibreChat's model client names its user in the body", { skip: librechatMissing }, async (t) => {
  const { cluster, url, secret } = await gateway(t);
  const { getChatModelClass, Providers } = createRequire(librechat)('@librechat/agents');

  for (const user of ['65f1c2a9e4b0d3a1f0c0ffe1', '65f1c2a9e4b0d3a1f0c0ffe2']) {
    // LibreChat passes these options for a custom endpoint.
    const model = new (getChatModelClass(Providers.OPENAI))({ model: 'sim/echo', user, streaming: true, apiKey: secret,
      configuration: { baseURL: `${url}/v1` } });
    model.getNumTokens = () => assert.fail('counting tokens would download a tokenizer');
    const read = async (content) => (await Array.fromAsync(await model.stream(content))).map((chunk) => chunk.text).join('');
    await stopsAfterTwo(cluster, user, (content) => read(content).catch((error) => error.message));
  }
});
