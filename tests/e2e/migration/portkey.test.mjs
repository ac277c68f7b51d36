// Tests Portkey's formats for guardrail refusals and for feedback on a trace.
import assert from 'node:assert';
import test from 'node:test';
import { Portkey } from 'portkey-ai';
import { dialects } from '../lib/dialects.mjs';
import { provider, world } from '../lib/provider.mjs';

test('Portkey clients get guardrail errors and can send feedback', { timeout: 60000 }, async (t) => {
  const chat = await provider(t, { '/chat/completions': ({ body }) => {
    const { body: reply } = dialects.chat.answer({ text: 'a forbidden word', end: 'stop', usage: { input: 5, cached: 0, output: 3 } }, body.stream);
    return body.stream ? reply : JSON.parse(reply);
  } });
  const { cluster, url, secret } = await world(t, { chat: { dialect: 'openai', base_url: `${chat.url}/v1` } });
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  await cluster.apply(
    { kind: 'guardrail', name: 'secrets', spec: { checks: [{ type: 'secrets' }] } },
    { kind: 'guardrail', name: 'words', spec: { asked: true, on: ['output'], checks: [{ type: 'list', words: ['forbidden'] }] } });
  const { secret: reads } = await cluster.key({ team: 'a', can: ['read'] });
  const portkey = new Portkey({ apiKey: secret, baseURL: `${url}/v1`, traceID: 'trace-1' });
  const ask = (content, config, stream = false) => new Portkey({ apiKey: secret, baseURL: `${url}/v1`, config, traceID: 'trace-1' }).chat.completions.create({ model: 'chat/m', messages: [{ role: 'user', content }], stream });
  await cluster.until('the guardrail is known', () => ask('my AKIAIOSFODNN7EXAMPLE').then(() => false, () => true));

  await t.test('a blocked request returns status 446 and hook_results', async () => {
    for (const call of [() => ask('my AKIAIOSFODNN7EXAMPLE'), () => ask('my AKIAIOSFODNN7EXAMPLE', undefined, true), () => ask('hi', { output_guardrails: ['words'] })]) {
      const e = await call().then(() => assert.fail('it passed'), (x) => x);
      assert.equal(e.status, 446, e.message);
    }
    const raw = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { 'x-portkey-api-key': secret }, body: JSON.stringify({ model: 'chat/m', messages: [{ role: 'user', content: 'my AKIAIOSFODNN7EXAMPLE' }] }) });
    const { error, hook_results: hooks } = await raw.json();
    assert.deepEqual([raw.status, error.type, hooks.before_request_hooks.map((h) => [h.id, h.verdict, h.checks[0].id]), hooks.after_request_hooks], [446, 'hooks_failed', [['secrets', false, 'secret']], []]);
    assert.match(error.message, /secret in messages\.0/);
    const other = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ model: 'chat/m', messages: [{ role: 'user', content: 'my AKIAIOSFODNN7EXAMPLE' }] }) });
    assert.equal(other.status, 403);
  });

  await t.test("feedback is attached to the request's trace", async () => {
    await ask('hi');
    const reply = await portkey.feedback.create({ traceID: 'trace-1', value: 1, weight: 0.5, metadata: { a: 'b' } });
    assert.equal(reply.status, 'success');
    const read = async (path) => (await fetch(`${url}/api/public/${path}`, { headers: { authorization: `Bearer ${reads}` } })).json();
    const score = await cluster.until('it is kept', async () => (await read('scores')).data.find((s) => s.traceId === 'trace-1'));
    assert.deepEqual([score.name, score.value], ['feedback', 1]);
    const trace = await cluster.until('its request is there', async () => { const x = await read('traces/trace-1'); return x.observations?.length > 0 && x; });
    assert.equal(trace.scores.length, 1);
    const bad = await fetch(`${url}/v1/feedback`, { method: 'POST', headers: { 'x-portkey-api-key': secret }, body: '{"value":1}' });
    assert.deepEqual([bad.status, (await bad.json()).error.message], [400, 'Feedback requires a trace_id and a numeric value.']);
  });
});
