// Hard budgets reserve at a held price for every kind of request, and a deployment follows the model that prices it.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import { text } from 'node:stream/consumers';
import test, { after, before } from 'node:test';
import { Cluster } from '../lib/cluster.mjs';

const resource = (kind, name, spec) => ({ kind, name, spec });
const list = (vendor, prices, more) => resource('pricelist', vendor, { source: 'test', date: '2999-01-01', prices, ...more });
const messages = [{ role: 'user', content: 'Hi' }];

let cluster, made = 0;
const vendor = http.createServer(async (req, res) => {
  const isBare = (await text(req)).includes('No usage');
  const usage = isBare ? undefined : { prompt_tokens: 1000000, completion_tokens: 0, total_tokens: 1000000 };
  const message = { role: 'assistant', content: 'Hi '.repeat(2000) };
  const chat = { object: 'chat.completion', choices: [{ index: 0, message, finish_reason: 'stop' }],
    usage, model: req.url.startsWith('/azure') ? 'acme-1-2026-01-01' : undefined };
  res.setHeader('content-type', 'application/json');
  res.end(JSON.stringify({ id: `object-${++made}`, ...req.url.endsWith('/completions') ? chat : { status: 'queued', data: [] } }));
});
const provider = (name) => resource('provider', name,
  { dialect: 'openai', base_url: `http://127.0.0.1:${vendor.address().port}/${name}/v1`, prices: name, api_key: { value: 'k' } });

before(async () => {
  await once(vendor.listen(0, '127.0.0.1'), 'listening');
  cluster = await Cluster.start({ nodes: 1 });
  await cluster.until('level 8', async () => (await cluster.admin('GET', 'cluster')).feature_level >= 8);
  await cluster.apply(provider('openai'), provider('azure'));
});
after(async () => {
  vendor.closeAllConnections();
  vendor.close();
  await cluster.stop();
});

async function post(key, where, body, headers) {
  const isForm = body instanceof FormData;
  const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/${where}`, { method: 'POST', body: isForm ? body : JSON.stringify(body),
    headers: { authorization: `Bearer ${key.secret}`, ...isForm ? {} : { 'content-type': 'application/json' }, ...headers } });
  return { status: r.status, cost: r.headers.get('x-quorate-cost-usd'), body: await r.json() };
}

test('hard budgets reserve at the held price', async (t) => {
  const rows = (times) => [
    `acme-dear ctx=9000 max=1000 in=0 out=${1000 * times}`, `acme-film in=0 out=0 video=${0.25 * times}`,
    `acme-picture image=${times} in=0 out=0`, `acme-voice char=${0.5 * times} in=0 out=0`].join('\n');
  const approved = `acme-cheap ctx=9000 max=1000 in=0 out=1\n${rows(1)}\n`;
  const at = { 'x-quorate-provider': 'openai' };
  // Each of these reserves about $1 at the approved price.
  const kinds = {
    fallback: (key) => post(key, 'chat/completions', { model: 'openai/acme-cheap', models: ['acme-dear'], max_tokens: 1000, messages }),
    image: (key) => post(key, 'images/generations', { model: 'openai/acme-picture', prompt: 'A cat' }),
    speech: (key) => post(key, 'audio/speech', { model: 'openai/acme-voice', voice: 'alloy', input: 'Hi' }),
    video: (key) => post(key, 'videos', { model: 'openai/acme-film', prompt: 'A cat', seconds: '4', size: '1280x720' }),
    async batch(key) {
      const form = new FormData(), body = { model: 'acme-dear', max_tokens: 1000, messages };
      form.set('purpose', 'batch');
      form.set('file', new Blob([`${JSON.stringify({ custom_id: 'x', method: 'POST', url: '/v1/chat/completions', body })}\n`]), 'in.jsonl');
      const file = await post(key, 'files', form, at);
      return post(key, 'batches', { input_file_id: file.body.id, endpoint: '/v1/chat/completions', completion_window: '24h' }, at);
    },
  };
  const under = async (limit, send) => {
    const team = `team-${++made}`;
    await cluster.apply(resource('team', team, {}), resource('budget', team, { match: { team }, unit: 'usd', limit, window: { every: 'once' } }));
    const { status, body } = await send(await cluster.key({ team }));
    return status === 200 ? 'fits' : body.error.code;
  };
  for (const [name, send] of Object.entries(kinds)) {
    await t.test(name, async () => {
      await cluster.apply(list('openai', approved));
      assert.equal(await under(1.1, send), 'fits');
      await cluster.apply(list('openai', approved, { held: `${rows(3)}\n` }));
      assert.deepEqual([await under(2.9, send), await under(3.1, send)], ['budget_exceeded', 'fits']);
    });
  }
  await t.test('an estimate stays within the reservation at the approved price', () => under(100, async (key) => {
    const r = await post(key, 'chat/completions', { model: 'openai/acme-dear', max_tokens: 1000, messages: [{ role: 'user', content: 'No usage' }] });
    assert.equal(r.cost, '1');
    return r;
  }));
});

test('a deployment follows the model that responds', async () => {
  const event = (type) => cluster.until(type, async () => (await cluster.admin('GET', 'events?follow=false')).items
    .find((e) => e.type === type && e.models[0].provider === 'azure'));
  await cluster.apply(list('azure', 'acme-1 in=2 out=10\n'), resource('team', 'search', {}));
  const key = await cluster.key({ team: 'search' });
  assert.equal((await post(key, 'chat/completions', { model: 'azure/prod', messages }, { 'x-quorate-metadata': '{"app": "web"}' })).status, 200);
  const [row] = await cluster.until('the usage is reported', async () => {
    const { rows } = await cluster.admin('GET', 'usage?by=model,tag.app&filter=provider=azure');
    return rows.length > 0 && rows;
  });
  assert.deepEqual([row.model, row['tag.app'], row.cost_usd], ['prod', 'web', '2']);

  const day = new Date(Date.now() + 20 * 86400000).toISOString().slice(0, 10);
  await cluster.apply(list('azure', 'acme-1 in=6 out=30\n', { profiles: `acme-1 retirement_date=${day}\n` }),
    resource('model', 'azure/prod', { profile: { retirement_date: day } }));
  const { models, teams } = await event('price.changed');
  assert.deepEqual([models.map((m) => m.model), teams.map((x) => [x.team, x.change_usd, x.estimate])], [['acme-1-2026-01-01'], [['search', '4', false]]]);
  assert.deepEqual((await event('model.retiring')).models.map((m) => [m.model, m.teams]), [['acme-1-2026-01-01', ['search']], ['prod', ['search']]]);
});
