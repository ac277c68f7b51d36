// Tests the official SDKs through the gateway against a real model. real-model.sh starts the model server and runs this file.
import assert from 'node:assert';
import test from 'node:test';
import Anthropic from '@anthropic-ai/sdk';
import { GoogleGenAI } from '@google/genai';
import OpenAI from 'openai';
import { world } from '../lib/provider.mjs';

const server = process.env.QUORATE_REAL_MODEL, name = process.env.QUORATE_REAL_MODEL_NAME;
const missing = !(server && name) && 'QUORATE_REAL_MODEL and QUORATE_REAL_MODEL_NAME name no server: run ./real-model.sh';
const question = 'What is the capital of France? Answer in one short sentence.';
const conversation = [{ role: 'user', content: question }];
const schema = { type: 'object', properties: { city: { type: 'string' } }, required: ['city'] };

// Each function calls one API and returns {text, input, output, cut}. At temperature 0 all results must be equal.
const ways = {
  async chat(w, more = {}) {
    const r = await w.openai.chat.completions.create({ model: w.model, messages: conversation, max_tokens: 20, temperature: 0, ...more });
    return { text: r.choices[0].message.content, input: r.usage.prompt_tokens, output: r.usage.completion_tokens, cut: r.choices[0].finish_reason === 'length' };
  },
  async 'chat, streamed'(w) {
    const stream = w.openai.chat.completions.stream({ model: w.model, messages: conversation, max_tokens: 20, temperature: 0, stream_options: { include_usage: true } });
    const r = await stream.finalChatCompletion();
    return { text: r.choices[0].message.content, input: r.usage.prompt_tokens, output: r.usage.completion_tokens, cut: r.choices[0].finish_reason === 'length' };
  },
  async responses(w) {
    const r = await w.openai.responses.create({ model: w.model, input: question, max_output_tokens: 20, temperature: 0 });
    return { text: r.output_text, input: r.usage.input_tokens, output: r.usage.output_tokens, cut: r.status === 'incomplete' };
  },
  async 'responses, streamed'(w) {
    const r = await w.openai.responses.stream({ model: w.model, input: question, max_output_tokens: 20, temperature: 0 }).finalResponse();
    return { text: r.output_text, input: r.usage.input_tokens, output: r.usage.output_tokens, cut: r.status === 'incomplete' };
  },
  async messages(w) {
    const r = await w.anthropic.messages.create({ model: w.model, messages: conversation, max_tokens: 20, temperature: 0 });
    return { text: r.content[0].text, input: r.usage.input_tokens, output: r.usage.output_tokens, cut: r.stop_reason === 'max_tokens' };
  },
  async 'messages, streamed'(w) {
    const r = await w.anthropic.messages.stream({ model: w.model, messages: conversation, max_tokens: 20, temperature: 0 }).finalMessage();
    return { text: r.content[0].text, input: r.usage.input_tokens, output: r.usage.output_tokens, cut: r.stop_reason === 'max_tokens' };
  },
  async gemini(w) {
    const r = await w.google.models.generateContent({ model: w.model, contents: question, config: { maxOutputTokens: 20, temperature: 0 } });
    return { text: r.text, input: r.usageMetadata.promptTokenCount, output: r.usageMetadata.candidatesTokenCount, cut: r.candidates[0].finishReason === 'MAX_TOKENS' };
  },
  async 'gemini, streamed'(w) {
    let text = '', last;
    for await (const chunk of await w.google.models.generateContentStream({ model: w.model, contents: question, config: { maxOutputTokens: 20, temperature: 0 } })) {
      text += chunk.text ?? '';
      last = chunk;
    }
    return { text, input: last.usageMetadata.promptTokenCount, output: last.usageMetadata.candidatesTokenCount, cut: last.candidates[0].finishReason === 'MAX_TOKENS' };
  },
};

test('every SDK gets the same response from a real model', { timeout: 600000, skip: missing }, async (t) => {
  const w = await world(t, { real: { dialect: 'openai', base_url: `${server}/v1` }, own: { dialect: 'openai', base_url: `${server}/v1`, responses: true } });
  w.model = `real/${name}`;
  w.openai = new OpenAI({ apiKey: w.secret, baseURL: `${w.url}/v1`, maxRetries: 0 });
  w.anthropic = new Anthropic({ apiKey: w.secret, baseURL: w.url, maxRetries: 0 });
  w.google = new GoogleGenAI({ apiKey: w.secret, httpOptions: { baseUrl: w.url } });

  const first = await ways.chat(w);
  assert.match(first.text, /Paris/);
  assert.ok(first.input > 5 && first.output > 2 && first.output <= 20, JSON.stringify(first));
  for (const way of Object.keys(ways)) {
    await t.test(way, async () => assert.deepEqual(await ways[way](w), first));
  }
  await t.test("the server's native Responses API works", async () => {
    const r = await w.openai.responses.stream({ model: `own/${name}`, input: question, max_output_tokens: 20, temperature: 0 }).finalResponse();
    assert.equal(r.output_text, first.text);
  });

  await t.test('tools are accepted, and a conversation continues with their results', async () => {
    const tools = [{ type: 'function', function: { name: 'weather', description: 'The weather of a city', parameters: schema } }];
    const offered = await w.openai.chat.completions.create({ model: w.model, messages: [{ role: 'user', content: 'Hello!' }], tools, max_tokens: 10 });
    assert.ok(offered.choices[0].message.content || offered.choices[0].message.tool_calls);
    const results = [{ role: 'user', content: 'How is the weather in Bern?' }, { role: 'assistant', content: [{ type: 'tool_use', id: 'toolu_1', name: 'weather', input: { city: 'Bern' } }] },
      { role: 'user', content: [{ type: 'tool_result', tool_use_id: 'toolu_1', content: 'sunny' }] }];
    const m = await w.anthropic.messages.create({ model: w.model, max_tokens: 10, messages: results, tools: [{ name: 'weather', input_schema: schema }] });
    assert.ok(m.usage.input_tokens > 10);
    const chat = w.google.chats.create({ model: w.model, config: { maxOutputTokens: 10, systemInstruction: 'Be brief.', topK: 5, tools: [{ functionDeclarations: [{ name: 'weather', parametersJsonSchema: schema }] }] } });
    for (const message of ['Hello!', 'And now?']) assert.ok((await chat.sendMessage({ message })).candidates[0].finishReason);
  });

  await t.test("server errors are returned in the client's format", async () => {
    await assert.rejects(w.anthropic.messages.create({ model: 'real/nobody/nothing', max_tokens: 5, messages: conversation }), (e) => e.status >= 400 && e.status < 500 && e.error.error.message.length > 10);
    await assert.rejects(w.google.models.generateContent({ model: 'real/nobody/nothing', contents: 'x' }), (e) => e.status >= 400 && e.status < 500);
  });

  await t.test('usage is recorded', async () => {
    const rows = await w.cluster.until('usage', async () => {
      const { rows: all } = await w.cluster.admin('GET', 'usage?by=model');
      return all.some((r) => r.output_tokens > 8 * first.output) && all;
    });
    assert.ok(rows.some((r) => r.requests >= 9));
  });
});
