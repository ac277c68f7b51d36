// Tests the OpenAI and Anthropic SDKs against Bedrock's Converse API, with JSON responses and binary event streams.
import assert from 'node:assert';
import test from 'node:test';
import Anthropic from '@anthropic-ai/sdk';
import OpenAI from 'openai';
import { frame } from '../lib/eventstream.mjs';
import { provider, world } from '../lib/provider.mjs';

const usage = { inputTokens: 3, outputTokens: 5, totalTokens: 8 };
const delta = (text) => frame('event', 'contentBlockDelta', { contentBlockIndex: 0, delta: { text } });
const stream = (text) => Buffer.concat([frame('event', 'messageStart', { role: 'assistant' }), ...text.split(/(?<= )/).map(delta),
  frame('event', 'messageStop', { stopReason: 'end_turn' }), frame('event', 'metadata', { usage })]);

test('Bedrock serves OpenAI and Anthropic clients', { timeout: 120000 }, async (t) => {
  const model = 'anthropic.claude-sonnet-4-5-20250929-v1:0';
  const p = await provider(t, {
    '/converse-stream': ({ body }) => (body.messages[0].content[0].text === 'break' ? Buffer.concat([delta('so '), frame('exception', 'throttlingException', { message: 'slow down' })]) : stream('as it comes')),
    '/converse': ({ body }) => (body.messages[0].content[0].text === 'bad' ? { status: 400, body: { message: 'no such thing' } }
      : { output: { message: { role: 'assistant', content: [{ text: 'whole' }] } }, stopReason: 'end_turn', usage }) });
  const w = await world(t, { aws: { dialect: 'bedrock', base_url: p.url, api_key: { value: 'aws-key' } } });
  const openai = new OpenAI({ apiKey: w.secret, baseURL: `${w.url}/v1`, maxRetries: 0 });
  const ask = (content, more) => ({ model: `aws/${model}`, max_tokens: 50, messages: [{ role: 'user', content }], ...more });

  const whole = await openai.chat.completions.create(ask('hi'));
  assert.equal(whole.choices[0].message.content, 'whole');
  assert.equal(whole.usage.total_tokens, 8);
  const { url, headers, body } = p.asked.at(-1);
  assert.equal(url, `/model/${encodeURIComponent(model)}/converse`);
  assert.equal(headers.authorization, 'Bearer aws-key');
  assert.deepEqual(body.inferenceConfig, { maxTokens: 50 });

  let text = '', last;
  for await (const chunk of await openai.chat.completions.create(ask('hi', { stream: true, stream_options: { include_usage: true } }))) {
    text += chunk.choices[0]?.delta.content ?? '';
    last = chunk;
  }
  assert.equal(text, 'as it comes');
  assert.equal(last.usage.completion_tokens, 5);
  const anthropic = new Anthropic({ apiKey: w.secret, baseURL: w.url, maxRetries: 0 });
  const message = await anthropic.messages.stream(ask('hi')).finalMessage();
  assert.equal(message.content[0].text, 'as it comes');
  assert.equal(message.usage.output_tokens, 5);

  await assert.rejects(openai.chat.completions.create(ask('bad')), (e) => e.status === 400 && /no such thing/.test(e.message));
  await assert.rejects(async () => {
    for await (const chunk of await openai.chat.completions.create(ask('break', { stream: true }))) assert.ok(chunk);
  }, /slow down/);
});
