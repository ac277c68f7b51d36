// Real Open WebUI in front of real Ollama and llama.cpp, with the settings of docs/guides/own-models.md.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { STORY } from '../lib/capped.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { here } from '../lib/here.mjs';
import { startLlama } from '../lib/llama.mjs';
import { ollamaMissing, startOllama, startWebui, webuiMissing } from '../lib/local-servers.mjs';

function guideSettings(values) {
  const guide = fs.readFileSync(path.resolve(here, '../../docs/guides/own-models.md'), 'utf8');
  return Object.fromEntries([...guide.matchAll(/^export (\w+)=(\S+)/gm)]
    .map(([, name, value]) => [name, value.replace(/\$(\w+)/, (_, variable) => values[variable])]));
}

test('Open WebUI shows own models, and each user has a budget', { skip: ollamaMissing || webuiMissing }, async (t) => {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  const llama = await startLlama(['--temp', '0']);
  t.after(llama.stop);
  for (const [name, { url }] of [['ollama', await startOllama(t)], ['llama.cpp', llama]]) {
    assert.equal((await cluster.ctl('provider', 'add', name, '--url', url, '--price', '0/1000')).code, 0);
  }
  await cluster.apply({ kind: 'team', name: 'chat', spec: {} },
    { kind: 'budget', name: 'chat-user', spec: { match: { team: 'chat' }, each: 'user', unit: 'usd', limit: 0.016, window: 'month', clamp: true } });
  const { secret } = await cluster.key({ team: 'chat', require: ['user'], models: ['ollama/*', 'llama.cpp/*'] });
  const webui = await startWebui(t, guideSettings({ GATEWAY: cluster.gatewayUrl(cluster.nodes[0]), WEBUI_KEY: secret }));

  const call = async (token, where, body) => (await fetch(webui + where, { method: body ? 'POST' : 'GET', body: JSON.stringify(body),
    headers: { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) } })).text();
  const account = (name) => ({ name, email: `${name}@example.com`, password: 'An-example-1', role: 'user' });
  const admin = JSON.parse(await call(null, '/api/v1/auths/signup', account('admin'))).token;
  const models = ['llama.cpp/smollm2', 'ollama/smollm2:latest'];

  for (const name of ['ada', 'bob']) {
    const { token } = JSON.parse(await call(admin, '/api/v1/auths/add', account(name)));
    const chat = (model) => call(token, '/api/chat/completions', { model, stream: true, max_tokens: 8, messages: [{ role: 'user', content: STORY }] });
    assert.deepEqual(JSON.parse(await call(token, '/api/models')).data.filter((m) => !m.arena).map((m) => m.id).sort(), models);
    for (const model of models) assert.match(await chat(model), /"finish_reason": ?"length"/);
    assert.match(await chat(models[0]), /budget/);
    await cluster.until('the spending is reported', async () => new RegExp(`${name}@example.com .* 0\\.016`).test((await cluster.ctl('usage', '--by', 'user')).out));
  }
});
