// A cluster that serves the management APIs, with the route `chat` to a provider whose every response costs COST.
import assert from 'node:assert';
import { createHash } from 'node:crypto';
import { Cluster } from './cluster.mjs';
import { provider } from './provider.mjs';
import { parseUnique } from './strict-json.mjs';

export const COST = 0.01;
export const sha256 = (text) => createHash('sha256').update(text).digest('hex');

export async function managedCluster(t, options) {
  const cluster = await Cluster.start(options);
  t.after(() => cluster.stop());
  const vendor = await provider(t, { '/chat/completions': () => ({ id: 'c', object: 'chat.completion', model: 'm',
    choices: [{ index: 0, finish_reason: 'length', message: { role: 'assistant', content: 'hello' } }],
    usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 } }) });
  await cluster.apply(
    { kind: 'setting', name: 'management', spec: { serve: true } },
    { kind: 'provider', name: 'vendor', spec: { dialect: 'openai', base_url: vendor.url, allow_private: true } },
    { kind: 'model', name: 'vendor/m', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: COST * 1e6 } },
    { kind: 'route', name: 'chat', spec: { targets: [{ provider: 'vendor', model: 'm' }] } });
  await cluster.caughtUp();
  let turn = 0;
  const nextNode = () => cluster.servers()[turn++ % cluster.servers().length];
  async function ask(path, body, { token = cluster.token, node = nextNode(), headers = { authorization: `Bearer ${token}` } } = {}) {
    const r = await fetch(cluster.gatewayUrl(node) + path, { method: body ? 'POST' : 'GET', headers, body: JSON.stringify(body) });
    const text = await r.text();
    return { status: r.status, headers: r.headers, text, json: parseUnique(text) };
  }
  async function ok(...call) {
    const r = await ask(...call);
    assert.equal(r.status, 200, `${call[0]}: ${r.text}`);
    return r.json;
  }
  const chat = (token, node) => ask('/chat/completions', { model: 'chat', max_tokens: 1, messages: [{ role: 'user', content: 'hi' }] }, { token, node });
  const info = async (key) => (await ok(`/key/info?key=${key}`)).info;
  const hasSpent = (key, usd) => cluster.until(`the key has spent ${usd}`, async () => (await info(key)).spend === usd);
  return { cluster, vendor, ask, ok, chat, info, hasSpent };
}
