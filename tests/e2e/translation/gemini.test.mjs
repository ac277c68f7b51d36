// Tests Google's SDK against sim, providers of other dialects, and a Gemini provider.
import assert from 'node:assert';
import { createHash } from 'node:crypto';
import http from 'node:http';
import test from 'node:test';
import Anthropic from '@anthropic-ai/sdk';
import { GoogleGenAI } from '@google/genai';
import OpenAI from 'openai';
import { provider, world } from '../lib/provider.mjs';

async function googleWorld(t, providers) {
  const w = await world(t, providers);
  const google = (apiVersion = 'v1beta') => new GoogleGenAI({ apiKey: w.secret, apiVersion, httpOptions: { baseUrl: w.url, apiVersion } });
  return { ...w, google };
}

const sse = (...events) => events.map((e) => `data: ${typeof e === 'string' ? e : JSON.stringify(e)}\n\n`).join('');
const weather = { name: 'weather', description: 'The weather', parameters: { type: 'OBJECT', properties: { city: { type: 'STRING' } }, required: ['city'] } };

test('sim serves complete responses, event streams and JSON array streams', { timeout: 120000 }, async (t) => {
  const { url, secret, google } = await googleWorld(t);
  for (const version of ['v1', 'v1beta']) {
    const answer = await google(version).models.generateContent({ model: 'sim/echo', contents: 'hello there' });
    assert.equal(answer.text, 'hello there');
    assert.equal(answer.candidates[0].finishReason, 'STOP');
    assert.ok(answer.usageMetadata.totalTokenCount > 0);
  }
  let text = '', last;
  for await (const chunk of await google().models.generateContentStream({ model: 'sim/lorem', contents: 'x', config: { maxOutputTokens: 20 } })) {
    text += chunk.text ?? '';
    last = chunk;
  }
  assert.match(text, /^lorem ipsum/);
  assert.ok(last.usageMetadata.candidatesTokenCount > 0);
  const called = await google().models.generateContent({ model: 'sim/echo', contents: 'please use tool', config: { tools: [{ functionDeclarations: [weather] }] } });
  assert.deepEqual(called.functionCalls.map((c) => [c.name, c.args]), [['weather', { city: 'sim' }]]);

  const list = await fetch(`${url}/v1beta/models/sim%2Fecho:streamGenerateContent?key=${secret}`, { method: 'POST', body: '{"contents":[{"parts":[{"text":"a list"}]}]}' });
  assert.match(list.headers.get('content-type'), /^application\/json/);
  assert.equal((await list.json())[0].candidates[0].content.parts[0].text, 'a list');
  const bare = await fetch(`${url}/v1beta/sim/echo:generateContent`, { method: 'POST', headers: { 'x-goog-api-key': secret }, body: '{"contents":[{"parts":[{"text":"as the AI SDK asks"}]}]}' });
  assert.equal((await bare.json()).candidates[0].content.parts[0].text, 'as the AI SDK asks');
  const { models } = await (await fetch(`${url}/v1beta/models`, { headers: { 'x-goog-api-key': secret } })).json();
  assert.ok(models.some((m) => m.name === 'models/sim/echo'));
});

test('a stream without alt=sse is sent incrementally as a JSON array', { timeout: 120000 }, async (t) => {
  const chunk = (text) => `data: ${JSON.stringify({ candidates: [{ content: { role: 'model', parts: [{ text }] } }] })}\r\n\r\n`;
  const upstream = (text) => `data: ${JSON.stringify({ choices: [{ index: 0, delta: { content: text } }] })}\n\n`;
  let more;
  const server = http.createServer((q, r) => {
    const encode = q.url.includes('completions') ? upstream : chunk;
    const end = encode === upstream ? upstream('b').replace('"delta"', '"finish_reason":"stop","delta"') : chunk('b').replace('"content"', '"finishReason":"STOP","content"');
    r.writeHead(200, { 'content-type': 'text/event-stream' }).write(encode('a,]\n'));
    more = () => r.end(end); // Called once the client has the first chunk.
  });
  await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
  t.after(() => { server.close(); server.closeAllConnections(); });
  const base = `http://127.0.0.1:${server.address().port}`;
  const { url, secret } = await googleWorld(t, { g: { dialect: 'gemini', base_url: base }, o: { dialect: 'openai', base_url: `${base}/v1` } });
  for (const model of ['g/m', 'o/m']) {
    const r = await fetch(`${url}/v1beta/models/${model}:streamGenerateContent`, { method: 'POST', headers: { 'x-goog-api-key': secret }, body: '{"contents":[{"parts":[{"text":"hi"}]}]}' });
    let text = '';
    for await (const piece of r.body.pipeThrough(new TextDecoderStream())) {
      text += piece;
      if (more && text.includes('a,]')) {
        more();
        more = null;
      }
    }
    assert.equal(JSON.parse(text).map((c) => c.candidates[0].content.parts[0].text).join(''), 'a,]\nb');
  }
});

test('the SDK accepts keep-alives on an idle stream', { timeout: 120000 }, async (t) => {
  const { google } = await googleWorld(t);
  let text = '';
  const headers = { 'x-quorate-metadata': JSON.stringify({ sim_delay_ms: '3000' }) };
  for await (const chunk of await google().models.generateContentStream({ model: 'sim/echo', contents: 'slow', config: { httpOptions: { headers } } })) {
    text += chunk.text ?? '';
  }
  assert.equal(text, 'slow');
});

test("errors use Google's format", { timeout: 120000 }, async (t) => {
  const { url, secret, google } = await googleWorld(t);
  await assert.rejects(google().models.generateContent({ model: 'nothing', contents: 'x' }),
    (e) => e.status === 404 && JSON.parse(e.message).error.status === 'NOT_FOUND');
  const post = (path, body, key = secret) => fetch(`${url}${path}`, { method: 'POST', headers: { 'x-goog-api-key': key }, body });
  const bad = await post('/v1beta/models/sim/echo:generateContent', '{"contents":[{"parts":[{"text":5}]}]}');
  assert.equal(bad.status, 400);
  const { error } = await bad.json();
  assert.equal(error.status, 'INVALID_ARGUMENT');
  assert.match(error.message, /contents\[0\]\.parts\[0\]/);
  assert.equal((await (await post('/v1beta/models/sim/echo:generateContent', '{}', 'qk-x')).json()).error.status, 'UNAUTHENTICATED');
});

test('Chat Completions and Messages providers serve Gemini clients', { timeout: 120000 }, async (t) => {
  const thinkingSignature = 'EqQBCkYIBRgC+/=='; // Anthropic's signatures are base64.
  const p = await provider(t, {
    '/chat/completions': ({ body }) => (body.stream
      ? sse({ model: 'm', choices: [{ index: 0, delta: { tool_calls: [{ index: 0, id: 'a', function: { name: 'weather', arguments: '{"city"' } }] } }] },
        { choices: [{ index: 0, delta: { tool_calls: [{ index: 0, function: { arguments: ':"Bern"}' } }, { index: 1, id: 'b', function: { name: 'weather', arguments: '{"city":"Basel"}' } }] } }] },
        { choices: [{ index: 0, delta: {}, finish_reason: 'tool_calls' }] }, { choices: [], usage: { prompt_tokens: 5, completion_tokens: 9 } }, '[DONE]')
      : { choices: [{ index: 0, message: { content: '{"n":1}' }, finish_reason: 'length' }], usage: { prompt_tokens: 5, completion_tokens: 9, completion_tokens_details: { reasoning_tokens: 4 } } }),
    '/v1/messages': () => ({ type: 'message', model: 'claude', stop_reason: 'tool_use', usage: { input_tokens: 3, output_tokens: 4 }, content: [
      { type: 'thinking', thinking: 'hm', signature: thinkingSignature }, { type: 'tool_use', id: 'toolu_1', name: 'weather', input: { city: 'Bern' } }] }) });
  const w = await googleWorld(t, { o: { dialect: 'openai', base_url: `${p.url}/v1` }, c: { dialect: 'anthropic', base_url: p.url } });
  const png = 'iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==';
  const answer = await w.google().models.generateContent({ model: 'o/gpt-5', contents: [{ role: 'user', parts: [{ text: 'what is it' }, { inlineData: { mimeType: 'image/png', data: png } }] }],
    config: { systemInstruction: 'be brief', temperature: 0.5, stopSequences: ['END'], responseMimeType: 'application/json', responseSchema: { type: 'OBJECT', properties: { n: { type: 'INTEGER', nullable: true } } } } });
  assert.equal(answer.text, '{"n":1}');
  assert.equal(answer.candidates[0].finishReason, 'MAX_TOKENS');
  assert.deepEqual([answer.usageMetadata.candidatesTokenCount, answer.usageMetadata.thoughtsTokenCount], [5, 4]);
  const asked = p.asked.at(-1).body;
  assert.equal(asked.model, 'gpt-5');
  assert.deepEqual(asked.messages[0], { role: 'system', content: 'be brief' });
  assert.equal(asked.messages[1].content[1].image_url.url, `data:image/png;base64,${png}`);
  assert.deepEqual(asked.response_format.json_schema.schema, { type: 'object', properties: { n: { type: ['integer', 'null'] } } });

  const config = { tools: [{ functionDeclarations: [weather] }] };
  const calls = [];
  for await (const chunk of await w.google().models.generateContentStream({ model: 'o/gpt-5', contents: 'two cities', config })) calls.push(...(chunk.functionCalls ?? []));
  assert.deepEqual(calls.map((c) => c.args.city), ['Bern', 'Basel']);

  // Thinking that the SDK sends back in the next turn reaches Anthropic with its original signature.
  const chat = w.google().chats.create({ model: 'c/claude-sonnet-4-5', config });
  const first = await chat.sendMessage({ message: 'the weather?' });
  assert.deepEqual(first.functionCalls[0].args, { city: 'Bern' });
  await chat.sendMessage({ message: [{ functionResponse: { name: 'weather', response: { result: 'sun' } } }] });
  const { messages } = p.asked.at(-1).body;
  assert.deepEqual(messages[1].content[0], { type: 'thinking', thinking: 'hm', signature: thinkingSignature });
  assert.equal(messages[2].content[0].tool_use_id, messages[1].content[1].id);
  assert.equal(messages[2].content[0].content[0].text, 'sun');
});

test('a Gemini provider gets Gemini requests unchanged, and serves clients of other dialects', { timeout: 120000 }, async (t) => {
  const upstream = { candidates: [{ content: { role: 'model', parts: [{ text: 'hm', thought: true }, { text: 'Bonjour' }, { functionCall: { name: 'weather', args: { city: 'Bern' } }, thoughtSignature: 'c2ln' }] }, finishReason: 'STOP' }],
    usageMetadata: { promptTokenCount: 7, candidatesTokenCount: 3, thoughtsTokenCount: 2, totalTokenCount: 12 }, modelVersion: 'gemini-3' };
  const p = await provider(t, { ':generateContent': () => upstream, ':streamGenerateContent?alt=sse': () => `data: ${JSON.stringify(upstream)}\r\n\r\n` });
  const w = await googleWorld(t, { g: { dialect: 'gemini', base_url: p.url, api_key: { value: 'google-key' } } });
  const bytes = Buffer.from('{ "contents" : [ {"parts":[{"text":"Gr\\u00fc\u00dfe"}]} ],\n\t"generationConfig": {"maxOutputTokens": 100, "odd": 1.50}, "unknown": [null]}');
  const path = '/v1beta/models/g/gemini-3-pro:generateContent';
  const own = await fetch(w.url + path, { method: 'POST', headers: { 'x-goog-api-key': w.secret }, body: bytes });
  assert.deepEqual(await own.json(), upstream);
  const asked = p.asked.at(-1);
  const hash = (b) => createHash('sha256').update(b).digest('hex');
  assert.equal(hash(asked.bytes), hash(bytes));
  assert.equal(asked.url, '/v1beta/models/gemini-3-pro:generateContent');
  assert.equal(asked.headers['x-goog-api-key'], 'google-key');

  const openai = new OpenAI({ apiKey: w.secret, baseURL: `${w.url}/v1`, maxRetries: 0 });
  const tools = [{ type: 'function', function: { name: 'weather', parameters: { type: 'object', properties: { city: { type: 'string' } } } } }];
  const messages = [{ role: 'system', content: 'brief' }, { role: 'user', content: 'the weather?' }];
  const answer = await openai.chat.completions.create({ model: 'g/gemini-3-pro', messages, tools, max_tokens: 50 });
  assert.equal(answer.choices[0].finish_reason, 'tool_calls');
  assert.deepEqual([answer.usage.prompt_tokens, answer.usage.completion_tokens], [7, 5]);
  const [call] = answer.choices[0].message.tool_calls;
  assert.equal(call.function.arguments, '{"city":"Bern"}');
  messages.push(answer.choices[0].message, { role: 'tool', tool_call_id: call.id, content: 'sun' });
  let text = '';
  for await (const chunk of await openai.chat.completions.create({ model: 'g/gemini-3-pro', messages, tools, stream: true })) text += chunk.choices[0]?.delta.content ?? '';
  assert.equal(text, 'Bonjour');
  const { url, body } = p.asked.at(-1);
  assert.equal(url, '/v1beta/models/gemini-3-pro:streamGenerateContent?alt=sse');
  assert.deepEqual(body.systemInstruction, { parts: [{ text: 'brief' }] });
  assert.equal(body.contents[1].parts.at(-1).thoughtSignature, 'c2ln');
  assert.deepEqual(body.contents[2].parts[0].functionResponse, { name: 'weather', response: { output: 'sun' } });

  const message = await new Anthropic({ apiKey: w.secret, baseURL: w.url, maxRetries: 0 }).messages.create({ model: 'g/gemini-2.5-flash', max_tokens: 50, messages: [{ role: 'user', content: 'x' }] });
  assert.deepEqual(message.content.map((b) => b.type), ['thinking', 'text', 'tool_use']);
});

test('token counting and embeddings work', { timeout: 120000 }, async (t) => {
  const p = await provider(t, { ':countTokens': () => ({ totalTokens: 3 }), ':batchEmbedContents': () => ({ embeddings: [{ values: [0.5] }] }) });
  const { google, cluster } = await googleWorld(t, { g: { dialect: 'gemini', base_url: p.url }, o: { dialect: 'openai', base_url: `${p.url}/v1` } });
  const { models } = google();
  assert.equal((await models.countTokens({ model: 'sim/echo', contents: 'twelve bytes' })).totalTokens, 3);
  const [one, same, other] = (await models.embedContent({ model: 'sim/echo', contents: ['a', 'a', 'b'], config: { outputDimensionality: 8 } })).embeddings;
  assert.equal(one.values.length, 8);
  assert.deepEqual(one, same);
  assert.notDeepEqual(one, other);

  assert.equal((await models.countTokens({ model: 'g/gemini-3-pro', contents: 'x' })).totalTokens, 3);
  assert.equal(p.asked.at(-1).url, '/v1beta/models/gemini-3-pro:countTokens');
  assert.deepEqual((await models.embedContent({ model: 'g/gemini-embedding-001', contents: 'x' })).embeddings, [{ values: [0.5] }]);
  assert.equal(p.asked.at(-1).body.requests[0].model, 'models/gemini-embedding-001');
  assert.ok((await models.countTokens({ model: 'o/gpt-5', contents: 'twelve bytes' })).totalTokens >= 3); // This is an estimate.
  await cluster.until('both are in the usage', async () => {
    const { rows } = await cluster.admin('GET', 'usage?by=model');
    return rows.some((r) => r.model === 'gemini-embedding-001' && r.input_tokens > 0);
  });
});
