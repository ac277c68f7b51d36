// Replays recorded responses of eight vendors to the OpenAI and Anthropic SDKs, and compares the gateway's requests with those of
// the vendors' own SDKs.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import Anthropic from '@anthropic-ai/sdk';
import OpenAI from 'openai';
import { provider, world } from '../lib/provider.mjs';
import { outsideData } from '../lib/outside.mjs';

const { file: folder, missing } = outsideData('fixtures');

// Each case has the provider's name and base path, a model, a recording, the expected content and the expected request.
const cases = [
  { name: 'openai', base: '/v1', model: 'gpt-5-nano', file: 'openai-chat/01-basic.json', asks: '/v1/chat/completions' },
  { name: 'openai-stream', base: '/v1', model: 'gpt-5-nano', file: 'openai-chat/07-stream-basic-no-usage.sse', asks: '/v1/chat/completions' },
  { name: 'azure', base: '/openai/v1', model: 'gpt-4o', file: 'azure/02-chat-envoy.json', asks: '/openai/v1/chat/completions' },
  { name: 'azure-dated', base: '/openai', model: 'gpt-4o', spec: { api_version: '2024-12-01-preview' }, file: 'azure/01-chat-deployment.json', sdk: true, header: ['api-key', 'a-key'], text: /Paris/, usage: [14, 9] },
  { name: 'azure-stream', base: '/openai', model: 'gpt-35-turbo', spec: { api_version: '2024-02-01' }, file: 'azure/03-stream.sse', asks: '/openai/deployments/gpt-35-turbo/chat/completions?api-version=2024-02-01' },
  { name: 'anthropic', dialect: 'anthropic', base: '', model: 'claude-x', file: 'anthropic/12-output-tokens-details.json', asks: '/v1/messages', header: ['x-api-key', 'a-key'] },
  { name: 'anthropic-stream', dialect: 'anthropic', base: '', model: 'claude-3-haiku-20240307', file: 'anthropic/01-stream-text.sse', asks: '/v1/messages', text: /OpenTelemetry/, usage: [17, 171] },
  { name: 'gemini-stream', dialect: 'gemini', base: '', model: 'gemini-2.5-flash', file: 'gemini/05-stream-usage-each-chunk.sse', asks: '/v1beta/models/gemini-2.5-flash:streamGenerateContent?alt=sse', header: ['x-goog-api-key', 'a-key'], text: /^1\n2\n.*\n30$/s, usage: [18, 115] },
  { name: 'vertex-gemini', dialect: 'gemini', base: '/v1beta1/projects/p/locations/global/publishers/google', model: 'gemini-3-flash-preview', file: 'vertex/01-stream-flex.sse', asks: '/v1beta1/projects/p/locations/global/publishers/google/models/gemini-3-flash-preview:streamGenerateContent?alt=sse', text: /^OK$/, usage: [5, 101] },
  { name: 'vertex-claude', dialect: 'anthropic', base: '/v1/projects/p/locations/global/publishers/anthropic', model: 'claude-haiku-4-5@20251001', file: 'anthropic/01-stream-text.sse',
    asks: '/v1/projects/p/locations/global/publishers/anthropic/models/claude-haiku-4-5@20251001:streamRawPredict', header: ['authorization', 'Bearer a-key'], body: { anthropic_version: 'vertex-2023-10-16', model: undefined, stream: true }, text: /OpenTelemetry/, usage: [17, 171] },
  { name: 'converse', dialect: 'bedrock', base: '', model: 'us.anthropic.claude-sonnet-4-5-20250929-v1:0', file: 'bedrock/11-converse-cache.json', sdk: true, header: ['authorization', 'Bearer a-key'], text: /^21$/, usage: [1324, 5] },
  { name: 'converse-profile', dialect: 'bedrock', base: '', model: 'arn:aws:bedrock:us-east-1:123456789012:application-inference-profile/mi1dadi0g15f', file: 'bedrock/14-converse-inference-profile-arn.json', sdk: true, text: /^Hello$/, usage: [8, 2] },
  { name: 'converse-stream', dialect: 'bedrock', base: '', model: 'amazon.nova-micro-v1:0', file: 'bedrock/01-stream-text.eventstream.bin', asks: '/model/amazon.nova-micro-v1%3A0/converse-stream', text: /The capital of France is Paris/, usage: [13, 82] },
  { name: 'invoke', dialect: 'anthropic', base: '/model', model: 'eu.anthropic.claude-haiku-4-5-20251001-v1:0', file: 'bedrock/19-invoke-claude-cache.json', sdk: true, header: ['authorization', 'Bearer a-key'], body: { anthropic_version: 'bedrock-2023-05-31', model: undefined, stream: undefined }, text: /^Python evolved/, usage: [11470, 44] },
  { name: 'invoke-stream', dialect: 'anthropic', base: '/model', model: 'anthropic.claude-3-sonnet-20240229-v1:0', file: 'bedrock/09-invoke-stream-claude.eventstream.bin', asks: '/model/anthropic.claude-3-sonnet-20240229-v1%3A0/invoke-with-response-stream', text: /^Why di/, usage: [16, 21] },
  { name: 'cohere', base: '/v2', model: 'command-r-08-2024', spec: { prices: 'cohere' }, file: 'cohere/02-v2-stream.sse', sdk: true, header: ['authorization', 'Bearer a-key'], text: /^Sure, here.* include!$/s, usage: [12, 64] },
  { name: 'ollama', base: '/v1', model: 'qwen3:0.6b', file: 'ollama/02-v1-chat-json-schema.json', sdk: true, text: /"city": "Paris"/, usage: [136, 15] },
  { name: 'ollama-cloud', base: '/v1', model: 'gpt-oss:20b', file: 'ollama/03-cloud-v1-tool.json', sdk: true, text: /^Paris\.$/, usage: [134, 122] },
];

const bytesOf = (c) => fs.readFileSync(path.join(folder, c.file));
const streams = (c) => !c.file.endsWith('.json');
// Returns the path that the vendor's own SDK requested in the recording.
function askedBySdk(c) {
  const url = JSON.parse(fs.readFileSync(path.join(folder, c.file.replace(/\.(json|sse|eventstream\.bin)$/, '.meta.json')))).request.url;
  return decodeURIComponent(url.replace(/^https?:\/\/[^/]+/, ''));
}

async function viaOpenai(w, c) {
  const client = new OpenAI({ apiKey: w.secret, baseURL: `${w.url}/v1`, maxRetries: 0 });
  const q = { model: `${c.name}/${c.model}`, max_tokens: 50, messages: [{ role: 'user', content: 'hi' }] };
  if (!streams(c)) {
    const r = await client.chat.completions.create(q);
    return { text: r.choices[0].message.content, usage: r.usage && [r.usage.prompt_tokens, r.usage.completion_tokens] };
  }
  const out = { text: '' };
  for await (const chunk of await client.chat.completions.create({ ...q, stream: true, stream_options: { include_usage: true } })) {
    out.text += chunk.choices[0]?.delta.content ?? '';
    if (chunk.usage) out.usage = [chunk.usage.prompt_tokens, chunk.usage.completion_tokens];
  }
  return out;
}

async function viaAnthropic(w, c) {
  const client = new Anthropic({ apiKey: w.secret, baseURL: w.url, maxRetries: 0 });
  const q = { model: `${c.name}/${c.model}`, max_tokens: 50, messages: [{ role: 'user', content: 'hi' }] };
  const m = streams(c) ? await client.messages.stream(q).finalMessage() : await client.messages.create(q);
  const u = m.usage;
  return { text: m.content.filter((b) => b.type === 'text').map((b) => b.text).join(''), usage: [u.input_tokens + (u.cache_read_input_tokens ?? 0) + (u.cache_creation_input_tokens ?? 0), u.output_tokens] };
}

test('recorded vendor responses work with the OpenAI and Anthropic SDKs', { timeout: 120000, skip: missing }, async (t) => {
  const p = await provider(t, Object.fromEntries(cases.map((c) => [`/of-${c.name}/`, () => (streams(c) ? bytesOf(c) : JSON.parse(bytesOf(c)))])));
  const w = await world(t, Object.fromEntries(cases.map((c) => [c.name, { dialect: c.dialect ?? 'openai', base_url: `${p.url}/of-${c.name}${c.base}`, api_key: { value: 'a-key' }, ...c.spec }])));
  for (const c of cases) {
    await t.test(c.name, async () => {
      const decoded = [await viaOpenai(w, c), await viaAnthropic(w, c)];
      assert.equal(decoded[1].text, decoded[0].text);
      assert.match(decoded[0].text, c.text ?? /\w/);
      if (c.usage) for (const h of decoded) assert.deepEqual(h.usage, c.usage);
      const { url, headers, body } = p.asked.at(-2);
      const target = url.slice(`/of-${c.name}`.length);
      if (c.sdk) assert.equal(decodeURIComponent(target), askedBySdk(c));
      else assert.equal(target, c.asks);
      if (c.header) assert.equal(headers[c.header[0]], c.header[1]);
      for (const [k, v] of Object.entries(c.body ?? {})) assert.deepEqual(body[k], v, k);
      // Bedrock serves this older model only in the first version.
      if (c.body) assert.match(p.asked.at(-1).body.anthropic_version, c.name === 'invoke' ? /^bedrock-2023-05-31$/ : /^\d{4}-\d\d-\d\d$/, 'of a client that says one');
    });
  }
});

test('Cohere is called in its own format and charged by its billed units', { timeout: 120000 }, async (t) => {
  const call = { id: 'c1', type: 'function', function: { name: 'weather', arguments: '{}' } };
  let answer = { id: 'a', finish_reason: 'TOOL_CALL', message: { role: 'assistant', tool_plan: 'I will look.', tool_calls: [call] },
    usage: { billed_units: { input_tokens: 100, output_tokens: 10 }, tokens: { input_tokens: 1500, output_tokens: 60 } } };
  const p = await provider(t, { '/v2/chat': () => answer });
  const w = await world(t, { cohere: { dialect: 'openai', base_url: `${p.url}/v2`, prices: 'cohere' } });
  const { completions } = new OpenAI({ apiKey: w.secret, baseURL: `${w.url}/v1`, maxRetries: 0 }).chat;
  const tools = ['weather', 'cityAttractions'].map((name) => ({ type: 'function', function: { name, parameters: { type: 'object' } } }));
  const q = { model: 'cohere/command-a-03-2025', tools, messages: [{ role: 'user', content: 'hi' }] }, result = { role: 'tool', tool_call_id: 'c1', content: 'sun' };

  const { data, response } = await completions.create(q).withResponse();
  assert.equal(response.headers.get('x-quorate-cost-usd'), '0.00035'); // $2.50 and $10 per million tokens.
  await completions.create({ ...q, messages: [data.choices[0].message, result], max_completion_tokens: 9, top_p: 1, stop: 'END', user: 'u', n: 1,
    tools: [...['a', 'b', 'c'].map((name) => ({ type: 'function', function: { name } })), ...tools],
    tool_choice: { type: 'function', function: { name: 'weather' } }, response_format: { type: 'json_schema', json_schema: { name: 's', schema: { type: 'object' } } } });
  assert.deepEqual(p.asked.at(-1).body, { model: 'command-a-03-2025', messages: [answer.message, result], max_tokens: 9, p: 0.99, stop_sequences: ['END'],
    tools: [tools[0]], tool_choice: 'REQUIRED', response_format: { type: 'json_object', json_schema: { type: 'object' } } });

  await t.test('recorded tool calls are translated', { skip: missing }, async () => {
    answer = Buffer.from(bytesOf({ file: 'cohere/01-v2-stream-tool-call.chunks.ndjson' }).toString().replace(/^(.+)\n?/gm, 'data: $1\n\n'));
    const { choices: [c], usage } = await completions.stream(q, { headers: { 'x-quorate-include-cost': '1' } }).finalChatCompletion();
    assert.deepEqual(c.message.tool_calls.map((x) => Object.values(JSON.parse(x.function.arguments))), [['San Francisco'], ['San Francisco']]);
    assert.deepEqual([c.finish_reason, usage.cost], ['tool_calls', 0.0007375]); // 119 input and 44 output tokens.
  });
  for (answer of [{ id: 'a', finish_reason: 'ERROR', message: {} }, { something: 'else' }]) await assert.rejects(completions.create(q), { status: 502 });
});
