// Tests price lists: importing a published list, billing by it, and showing its source in `get models`.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';

test('prices can be imported from a published list', async (t) => {
  const vendor = await provider(t, { '/chat/completions': ({ body }) => ({ id: 'c1', object: 'chat.completion', created: 1, model: body.model,
    choices: [{ index: 0, message: { role: 'assistant', content: 'ok' }, finish_reason: 'stop' }], usage: { prompt_tokens: 1000000, completion_tokens: 0, total_tokens: 1000000 } }) });
  const { cluster, url, secret } = await world(t, { openai: { dialect: 'openai', base_url: `${vendor.url}/v1`, prices: 'openai' } });
  const cost = async (model) => {
    const r = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}`, 'x-quorate-include-cost': '1' }, body: JSON.stringify({ model, messages: [{ role: 'user', content: 'hi' }] }) });
    return (await r.json()).usage.cost;
  };
  const line = async (name) => (await cluster.ctl('get', 'models')).out.split('\n').find((l) => l.startsWith(`${name} `));

  assert.equal(await cost('openai/gpt-4o-mini'), 0.15);
  await cluster.until('it has been asked', async () => /built in +\d{4}-\d\d-\d\d/.test(await line('openai/gpt-4o-mini')));

  // Add 20,000 more models, which is more than one state change can hold.
  const entry = (price) => ({ litellm_provider: 'openai', input_cost_per_token: price, output_cost_per_token: 4e-6, max_input_tokens: 128000, max_output_tokens: 16384 });
  const list = { 'gpt-4o-mini': entry(5e-7), 'gpt-new': entry(1e-6) };
  for (let i = 0; i < 20000; i++) list[`vendor${i % 10}/model-${i}`] = { ...entry(1e-6 * (i + 1)), litellm_provider: `vendor${i % 10}` };
  const file = path.join(cluster.dir, 'prices.json');
  fs.writeFileSync(file, JSON.stringify(list));
  const r = await cluster.ctl('prices', 'import', file);
  assert.equal(r.code, 0, r.err);
  assert.match(r.out, /20002 prices of 11 vendors/);
  await cluster.until('it is billed so', async () => (await cost('openai/gpt-4o-mini')) === 0.5);
  assert.equal(await cost('openai/gpt-new'), 1);
  assert.equal(await cost('openai/gpt-4.1-nano'), 0.1, 'what the new list lacks is as before');
  assert.match(await line('openai/gpt-4o-mini'), / 0\.5 +4 +128000 +16384 +LiteLLM +\d{4}-\d\d-\d\d +0$/);

  await cluster.apply({ kind: 'model', name: 'openai/my-deployment', spec: { same_as: 'openai/gpt-new', max_output_tokens: 100 } });
  await cluster.until('a model under another name costs the same', async () => (await cost('openai/my-deployment')) === 1);
  assert.equal((await cluster.ctl('delete', 'pricelist', 'openai')).code, 0);
  await cluster.until('the built-in price is back', async () => (await cost('openai/gpt-4o-mini')) === 0.15);

  fs.writeFileSync(file, '{"gpt-4o": 1}');
  const odd = await cluster.ctl('prices', 'import', file);
  assert.equal(odd.code, 1);
  assert.match(odd.err, /the file has no token prices/);
});

const answer = (more) => ({ body }) => ({ id: 'c1', object: 'chat.completion', created: 1, model: body.model,
  choices: [{ index: 0, message: { role: 'assistant', content: 'ok' }, finish_reason: 'stop' }], usage: { prompt_tokens: 10, completion_tokens: 0, total_tokens: 10, ...more } });

test('small and low-detail images fit a small budget', async (t) => {
  const vendor = await provider(t, { '/chat/completions': answer(), '/responses': () => ({ id: 'r', object: 'response', output: [{ type: 'message', role: 'assistant', content: [{ type: 'output_text', text: 'ok' }] }], usage: { input_tokens: 10, output_tokens: 0 } }) });
  const { cluster, url, secret } = await world(t, { openai: { dialect: 'openai', base_url: `${vendor.url}/v1`, prices: 'openai', responses: true } });
  const png = (side) => {
    const head = Buffer.from('89504e470d0a1a0a0000000d494844520000000000000000', 'hex');
    for (const at of [16, 20]) head.writeUInt32BE(side, at);
    return `data:image/png;base64,${head.toString('base64')}`;
  };
  const post = async (where, body) => (await fetch(`${url}/v1/${where}`, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify(body) })).status;
  const chat = (model, image, more) => post('chat/completions', { model: `openai/${model}`, max_tokens: 1, messages: [{ role: 'user', content: [{ type: 'image_url', image_url: image, ...more }] }] });
  const respond = (detail) => post('responses', { model: 'openai/gpt-4o', max_output_tokens: 16, input: [{ role: 'user', content: [{ type: 'input_image', image_url: png(4000), detail }] }] });
  await cluster.apply({ kind: 'budget', name: 'small', spec: { match: { team: 'a' }, unit: 'usd', limit: 0.002, window: { every: 'once' } } });
  await cluster.until('the budget holds', async () => (await chat('gpt-4o', { url: png(4000) })) === 429);
  assert.equal(await chat('gpt-4o', { url: png(100) }), 200);
  assert.equal(await chat('gpt-4o', { url: png(4000), detail: 'low' }), 200);
  assert.equal(await chat('gpt-4o', { url: `${vendor.url}/a.png`, detail: 'low' }), 200);
  assert.deepEqual([await respond('low'), await respond('auto')], [200, 429]);
  assert.equal(await chat('gpt-4o', { url: png(4000) }, { detail: 'low' }), 429, 'not where the vendor reads it');
  assert.equal(await chat('gpt-4.1-mini', { url: png(4000), detail: 'low' }), 429, 'it counts patches all the same');
});

test('a vendor behind a proxy is priced as at its own address', async (t) => {
  const proxy = await provider(t, { '/chat/completions': answer({ cost: 0.5 }) });
  const at = { base_url: `${proxy.url}/v1` };
  const { url, secret } = await world(t, { told: { ...at, dialect: 'openai', prices: 'openrouter' }, named: { ...at, vendor: 'openai' }, plain: { ...at, dialect: 'openai' } });
  const cost = async (model) => {
    const r = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ model, messages: [{ role: 'user', content: 'hi' }] }) });
    assert.equal(r.status, 200, await r.text());
    return Number(r.headers.get('x-quorate-cost-usd'));
  };
  assert.deepEqual([await cost('told/openai/gpt-4o'), await cost('named/gpt-4o'), await cost('plain/gpt-4o')], [0.5, 0.000025, 0]);
});

test('a genai-prices import keeps the limits and tiers that it does not specify', async (t) => {
  const vendor = await provider(t, { '/chat/completions': (q) => ({ ...answer()(q), service_tier: q.body.service_tier }) });
  const { cluster, url, secret } = await world(t, { openai: { dialect: 'openai', base_url: `${vendor.url}/v1`, prices: 'openai' } });
  await cluster.apply({ kind: 'model', name: 'openai/mine', spec: { same_as: 'openai/gpt-4o' } },
    { kind: 'budget', name: 'all', spec: { match: { team: 'a' }, unit: 'usd', limit: 100, window: { every: 'once' } } });
  const cost = async (model, more) => {
    const r = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ model, messages: [{ role: 'user', content: 'hi' }], ...more }) });
    return r.ok ? Number(r.headers.get('x-quorate-cost-usd')) : r.text();
  };
  await cluster.apply({ kind: 'provider', name: 'reserved', spec: { dialect: 'openai', base_url: `${vendor.url}/v1` } });
  assert.equal((await cluster.ctl('set', 'provider', 'reserved', 'prices=openai')).err, '', 'a price list covers its models');
  const file = path.join(cluster.dir, 'data.json');
  fs.writeFileSync(file, JSON.stringify([{ id: 'openai', models: [{ id: 'gpt-4o', match: { equals: 'gpt-4o' }, context_window: 128000, prices: { input_mtok: 10, output_mtok: 20 } }] }]));
  assert.match((await cluster.ctl('prices', 'import', file)).out, /imported 1 price of 1 vendor,/);
  await cluster.until('it is billed so', async () => (await cost('openai/gpt-4o', { max_tokens: 1 })) === 0.0001);
  for (const model of ['openai/gpt-4o', 'openai/mine']) assert.equal(await cost(model), 0.0001, 'its output has a bound');
  assert.equal(await cost('openai/gpt-4o', { service_tier: 'priority' }), 0.00017);
});
