// After a response costs more than was reserved, every node reserves more for that model.
import assert from 'node:assert/strict';
import test, { after } from 'node:test';
import { allFeatures, ask, closeConnections } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { provider } from '../lib/provider.mjs';

// A token of output costs 0.001 USD, and the mock bills as many as the prompt says.
const vendor = await provider({ after }, {
  '/chat/completions': ({ body }) => ({ id: 'c', object: 'chat.completion', model: body.model,
    usage: { prompt_tokens: 1, completion_tokens: Number(body.messages[0].content) },
    choices: [{ index: 0, finish_reason: 'stop', message: { role: 'assistant', content: 'Hi' } }] }),
});
const cluster = await Cluster.start({ nodes: 1 });
after(async () => { closeConnections(); await cluster.stop(); });
await allFeatures(cluster);
const [server] = cluster.nodes, gateway = await cluster.addGateway('g1');
await cluster.ready([gateway]);

const budget = (name, spec) => ({ kind: 'budget', name, spec: { match: { session: name }, unit: 'usd', limit: 100, window: { every: 'once' }, ...spec } });
await cluster.apply(
  { kind: 'provider', name: 'p', spec: { dialect: 'openai', base_url: `${vendor.url}/v1`, behaves_as: 'openai', api_key: { value: 'k' } } },
  ...['m', 'other', 'dear'].map((name) => ({ kind: 'model', name: `p/${name}`, spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 1000, max_output_tokens: 4000 } })),
  budget('large'), budget('small', { limit: 0.05 }), budget('clamped', { limit: 2, clamp: true }),
  budget('allowing', { hosted_tool_allowance: 0.01 }), budget('tokens', { unit: 'output_tokens', limit: 100000 }));
const key = await cluster.key({ byok: 'allow' });

const chat = (node, session, model, limit, billed, more = {}, headers = {}) => ask(node, key.secret, `p/${model}`,
  { max_tokens: limit, messages: [{ role: 'user', content: String(billed) }], ...more }, { 'x-quorate-session': session, ...headers });
const margins = async () => (await cluster.admin('GET', 'margins')).items;
const marginOf = (model) => cluster.until(`${model} has a margin`, async () => (await margins()).find((m) => m.model === model));
const becomes = (status, ...request) => cluster.until(`the status is ${status}`, async () => (await chat(...request)).status === status);
for (const node of cluster.nodes) await becomes(200, node, 'small', 'm', 40, 0);

test('an overrun on one node makes all nodes reserve more, until an operator resets it', async () => {
  assert.equal((await chat(gateway, 'large', 'm', 10, 26)).status, 200);
  const margin = await marginOf('m');
  assert.deepEqual([margin.provider, margin.key, margin.margin], ['p', key.id, { usd: '0.02' }]);
  assert.equal(Date.parse(margin.expires_at) - Date.parse(margin.raised_at), 24 * 3600 * 1000);
  const events = (await cluster.admin('GET', 'events?follow=false&after=0')).items.filter((e) => e.margin);
  assert.deepEqual(events.map((e) => [e.type, e.budget, e.overrun, e.provider, e.model, e.margin]),
    [['budget.overrun', 'large', '0.016', 'p', 'm', { usd: '0.02' }]]);
  assert.match((await cluster.ctl('margin', 'list')).out, /^p +m +0\.02 /m);

  for (const node of cluster.nodes) await becomes(429, node, 'small', 'm', 40, 0);
  assert.equal((await chat(server, 'small', 'other', 40, 0)).status, 200);
  const fits = await chat(server, 'small', 'm', 30, 0);
  assert.equal(fits.status, 200);
  const record = await cluster.until('it is recorded', () => cluster.admin('GET', `requests/${fits.headers['x-request-id']}`));
  assert.match(JSON.stringify(record), /includes the margin of p\/m/);

  assert.equal((await cluster.ctl('margin', 'reset', 'p/m')).code, 0);
  for (const node of cluster.nodes) await becomes(200, node, 'small', 'm', 40, 0);
  assert.match((await cluster.ctl('margin', 'reset', 'p/m')).err, /p\/m has no margin/);
  await assert.rejects(cluster.admin('DELETE', 'margins'), /expected PROVIDER/);
  assert.ok((await cluster.admin('GET', 'audit')).changes.some((c) => c.what === 'reset_margin'));
});

test('however dear one response was, others reserve at most four times their bound', async () => {
  assert.equal((await chat(server, 'large', 'dear', 10, 50000)).status, 200);
  await marginOf('dear');
  await becomes(429, server, 'small', 'dear', 13, 0);
  assert.equal((await chat(server, 'small', 'dear', 12, 0)).status, 200);
  assert.equal((await chat(server, 'clamped', 'dear', 4000, 0)).status, 200);
  const { max_tokens: old, max_completion_tokens: limit = old } = vendor.asked.at(-1).body;
  assert.ok(limit <= 500, `${limit} tokens`);
  await cluster.admin('DELETE', 'margins?name=p');
});

test("no margin is learned from an allowance or from a caller's own key", async () => {
  assert.equal((await chat(server, 'allowing', 'other', 10, 900, { web_search_options: {} })).status, 200);
  assert.equal((await chat(server, 'tokens', 'other', 10, 900, {}, { 'authorization': 'Bearer sk-own', 'x-portkey-api-key': key.secret })).status, 200);
  assert.equal(vendor.asked.at(-1).headers.authorization, 'Bearer sk-own');
  assert.equal((await chat(server, 'tokens', 'm', 10, 50)).status, 200); // Proposals are applied in order.
  assert.deepEqual((await marginOf('m')).margin, { output_tokens: '50' });
  assert.equal((await margins()).length, 1);
});
