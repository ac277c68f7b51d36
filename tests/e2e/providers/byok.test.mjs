// Tests `byok: allow`: a client's own provider key goes only to the provider that the request names.
import assert from 'node:assert';
import test from 'node:test';
import { filesUnder } from '../lib/node-files.mjs';
import { provider, world } from '../lib/provider.mjs';

const own = 'sk-client-0123456789abcdef';
const answer = { id: 'c', object: 'chat.completion', created: 0, model: 'm',
  choices: [{ index: 0, message: { role: 'assistant', content: 'fine' }, finish_reason: 'stop' }], usage: { prompt_tokens: 10, completion_tokens: 10, total_tokens: 20 } };
const refusal = (status, message) => ({ status, body: { error: { message, type: 'invalid_request_error', code: 'invalid_api_key' } } });

test('a client can bring its own provider key', { timeout: 120000 }, async (t) => {
  let respond = () => answer;
  const p = await provider(t, { '/a/': (q) => respond(q), '/b/': () => answer });
  const spec = (name) => ({ dialect: 'openai', base_url: `${p.url}/${name}`, api_key: { value: `sk-ours-of-${name}` }, headers: { 'x-account': 'ours' } });
  const { cluster, url } = await world(t, { a: spec('a'), b: spec('b') });
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  const price = { input_usd_per_mtok: 1000, output_usd_per_mtok: 1000, max_output_tokens: 100, reasoning_bounded: true };
  await cluster.apply({ kind: 'team', name: 'paid', spec: {} }, { kind: 'model', name: 'a/m', spec: price }, { kind: 'model', name: 'b/m', spec: price },
    { kind: 'route', name: 'ab', spec: { targets: [{ provider: 'a', model: 'm' }] } },
    { kind: 'budget', name: 'usd', spec: { match: { team: 'paid' }, unit: 'usd', limit: 0.000001, window: { every: 'month' } } });
  const allowed = (await cluster.key({ team: 'paid', byok: 'allow' })).secret;
  const plain = (await cluster.key({ team: 'a' })).secret;
  const ask = async (key, model, headers = {}) => {
    const before = p.asked.length;
    const r = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${own}`, 'x-portkey-api-key': key, ...headers },
      body: JSON.stringify({ model, max_tokens: 10, messages: [{ role: 'user', content: 'hi' }] }) });
    const text = await r.text();
    assert.ok(!text.includes(own) && !text.includes('sk-ours'), text);
    const seen = p.asked.slice(before);
    assert.ok(!JSON.stringify(seen.map((q) => q.headers)).includes('qk-'), 'our own key stays here');
    return { status: r.status, code: JSON.parse(text).error?.code, cost: r.headers.get('x-quorate-cost-usd'), id: r.headers.get('x-request-id'),
      seen: seen.map((q) => [q.url.split('/')[1], q.headers.authorization, q.headers['x-account']].join(' ')) };
  };
  await cluster.until('the keys are known', async () => (await ask(allowed, 'a/m')).status === 200 && (await ask(plain, 'a/m')).status === 200);

  // The provider bills the client directly, so an exhausted budget does not apply.
  const r = await ask(allowed, 'a/m');
  assert.deepEqual([r.status, r.seen, Number(r.cost)], [200, [`a Bearer ${own} `], 0]);
  assert.match((await cluster.ctl('explain', r.id)).out, /The client's own provider key is sent to a\./);
  // In all other cases the operator's key is used and the budget applies.
  assert.equal((await ask(allowed, 'ab')).code, 'budget_exceeded');
  assert.deepEqual((await ask(plain, 'a/m')).seen, ['a Bearer sk-ours-of-a ours']);
  assert.equal((await ask(allowed, 'a/m', { authorization: 'Bearer OPENAI_API_KEY' })).code, 'budget_exceeded');
  // Two provider keys are ambiguous, so neither is sent.
  assert.deepEqual(await ask(allowed, 'a/m', { 'x-api-key': 'sk-ant-another' }).then(({ status, seen }) => [status, seen]), [400, []]);

  // A rejected client key does not affect the provider's health.
  respond = () => refusal(401, `Incorrect API key provided: ${own.slice(0, 14)}***`);
  for (let i = 0; i < 10; i++) assert.deepEqual(await ask(allowed, 'a/m').then(({ status, code }) => [status, code]), [401, 'upstream_auth']);
  respond = () => answer;
  assert.ok((await cluster.admin('GET', 'health')).items.every((i) => i.state === 'ok' && i.bad === 0));

  // Rate limits still apply, and usage is still recorded.
  await cluster.apply({ kind: 'limit', name: 'none', spec: { match: { team: 'paid' }, requests_per_day: 0 } });
  await cluster.until('the limit holds', async () => (await ask(allowed, 'a/m')).code === 'rate_limit_exceeded');
  await cluster.until('usage has the tokens and no cost', async () => {
    const row = (await cluster.admin('GET', 'usage?by=team')).rows.find((i) => i.team === 'paid');
    return row.input_tokens >= 20 && Number(row.cost_usd) === 0;
  });
  const files = filesUnder(cluster.dir);
  assert.ok(files.length > 5);
  for (const { name, text } of files) assert.ok(!text.includes(own), `${name} has the client's key`);
});
