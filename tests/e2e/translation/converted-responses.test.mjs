// Tests responses that the gateway cuts or converts: the usage stays the provider's, and guardrails still see the text.
import assert from 'node:assert';
import test from 'node:test';
import OpenAI from 'openai';
import { provider, world } from '../lib/provider.mjs';

const usage = { prompt_tokens: 9, completion_tokens: 40, total_tokens: 49 };
const PIECES = ['Act. Obser', 'vation', ': invented'];

function chat({ body }) {
  if (body.stop) return { status: 400, body: { error: { message: "Unsupported parameter: 'stop'" } } };
  const pieces = body.response_format ? [{ name: 'ada@lovelace.org' }] : PIECES;
  const content = body.response_format ? pieces[0] : pieces.join('');
  if (!body.stream) return { choices: [{ index: 0, finish_reason: 'length', message: { role: 'assistant', content } }], usage };
  const chunks = [...pieces.map((text) => ({ choices: [{ index: 0, delta: { content: text } }] })),
    { choices: [{ index: 0, delta: {}, finish_reason: 'length' }] }, { choices: [], usage }];
  return `${chunks.map((c) => `data: ${JSON.stringify(c)}\n\n`).join('')}data: [DONE]\n\n`;
}

test('converted responses', async (t) => {
  const mock = await provider(t, { '/chat/completions': chat });
  const { cluster, url, secret } = await world(t, { p: { dialect: 'openai', base_url: `${mock.url}/v1` } });
  const client = new OpenAI({ baseURL: `${url}/v1`, apiKey: secret, maxRetries: 0 });
  const request = { model: 'gpt', messages: [{ role: 'user', content: 'Go' }], stop: 'Observation:' };
  await cluster.apply(
    { kind: 'guardrail', name: 'mail', spec: { match: { model: 'p/m' }, on: ['output'], checks: [{ type: 'pii', action: 'redact' }] } },
    { kind: 'route', name: 'gpt', spec: { targets: [{ provider: 'p', model: 'gpt-5' }] } });
  await cluster.until('the route is known', () => client.chat.completions.create(request).catch(() => false));

  await t.test('the gateway stops a model that has no stop sequences', async () => {
    const whole = await client.chat.completions.create(request);
    const streamed = await client.chat.completions.stream({ ...request, stream_options: { include_usage: true } }).finalChatCompletion();
    for (const r of [whole, streamed]) {
      assert.deepEqual([r.choices[0].message.content, r.choices[0].finish_reason, r.usage.completion_tokens], ['Act. ', 'stop', 40]);
    }
  });

  for (const stream of [false, true]) {
    await t.test(`content that is an object arrives as redacted text${stream ? ' in a stream' : ''}`, async () => {
      const r = await client.responses.create({ model: 'p/m', input: 'JSON', text: { format: { type: 'json_object' } }, stream }).asResponse();
      const text = await r.text();
      assert.match(text, /\{\\"name\\":/);
      assert.doesNotMatch(text, /ada@lovelace/);
    });
  }
});
