// Tests the features that read or edit a request, at sizes for which they use an outline, pause or move to another thread.
import assert from 'node:assert';
import { on, once } from 'node:events';
import http from 'node:http';
import test from 'node:test';
import WebSocket from 'ws';
import { hasValidSignature } from '../lib/identity.mjs';
import { provider, world } from '../lib/provider.mjs';

const KB = 1024;
const SIZES = [4 * KB, 40 * KB, 1200 * KB];
const AWS = { secret: 's'.repeat(40), region: 'us-east-1', service: 'bedrock' };
const user = (content) => ({ role: 'user', content });
const DONE = { role: 'assistant', content: 'Done.' };

// A conversation of about `bytes` that is valid in three dialects, and ends with the user.
const history = (bytes, salt = '') => Array.from({ length: 2 * Math.floor(bytes / 8 / KB) + 1 },
  (_, i) => ({ role: i % 2 ? 'assistant' : 'user', content: `File ${salt}${i}:\n${'\tif (a) log("没有 \\ 😀");\n'.repeat(120)}End.` }));

const tokens = (bytes) => Math.ceil(bytes.length / 10);
const message = ({ bytes }) => ({ id: 'm', type: 'message', role: 'assistant', model: 'm', stop_reason: 'end_turn',
  content: [{ type: 'text', text: 'Done.' }], usage: { input_tokens: tokens(bytes), output_tokens: 2 } });

function completion({ body }) {
  const text = { id: 'c', model: 'm', choices: [{ index: 0, [body.stream ? 'delta' : 'message']: DONE, finish_reason: 'stop' }], usage: { prompt_tokens: 9, completion_tokens: 2 } };
  return body.stream ? `data: ${JSON.stringify(text)}\n\ndata: [DONE]\n\n` : text;
}

function review({ body: { texts } }) {
  if (texts.some((x) => x.includes('forbidden'))) return { action: 'BLOCKED' };
  return { action: 'GUARDRAIL_INTERVENED', texts: texts.map((x) => x.replace('private', '***')) };
}

test('edits of large requests', { timeout: 300000 }, async (t) => {
  const p = await provider(t, {
    '/litellm_basic_guardrail_api': review,
    '/uncounted/': () => ({ status: 501, body: { error: { message: 'Not implemented.' } } }),
    '/count_tokens': ({ bytes }) => ({ input_tokens: tokens(bytes) }),
    '/messages': message,
    '/invoke': message,
    '/chat/completions': completion,
    '/v2/chat': () => ({ id: 'c', finish_reason: 'COMPLETE', message: { role: 'assistant', content: [{ type: 'text', text: 'Done.' }] } }),
    '/embeddings': () => ({ data: [{ index: 0, embedding: [1, 0] }], usage: { prompt_tokens: 1 } }),
    '/moderations': () => ({ results: [] }),
    ':countTokens': () => ({ totalTokens: 7 }),
    ':batchEmbedContents': ({ body }) => ({ embeddings: body.requests.map(() => ({ values: [1, 0] })) }),
  });
  const { cluster, url, secret } = await world(t, { same: { dialect: 'anthropic', base_url: p.url, reasoning_bounded: true },
    other: { dialect: 'openai', base_url: p.url }, google: { dialect: 'gemini', base_url: p.url },
    uncounted: { dialect: 'anthropic', base_url: `${p.url}/uncounted` }, cohere: { dialect: 'openai', prices: 'cohere', base_url: `${p.url}/v2` },
    aws: { dialect: 'anthropic', base_url: `${p.url}/model`, aws_region: AWS.region, api_key: { value: `AKIAEXAMPLE123:${AWS.secret}` } } });
  await cluster.until('all features are on', async () => {
    const { feature_level: level, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return level === known;
  });
  const teams = ['reviewed', 'answered', 'recorded', 'tight'];
  await cluster.apply(...teams.map((name) => ({ kind: 'team', name, spec: { record_content: name === 'recorded' } })),
    { kind: 'guardrail', name: 'reviewed', spec: { match: { team: 'reviewed' }, on: ['input'], checks: [{ type: 'webhook', url: p.url, timeout: '60s' }] } },
    { kind: 'guardrail', name: 'answered', spec: { match: { team: 'answered' }, on: ['input'], answer: 'Not that.', checks: [{ type: 'chars', max: 10, action: 'block' }] } },
    { kind: 'budget', name: 'tight', spec: { match: { team: 'tight' }, unit: 'tokens', limit: 1000000, window: { every: 'once' } } },
    { kind: 'prompt', name: 'brief', spec: { model: 'other/m', messages: [{ role: 'system', content: 'Be brief.' }] } },
    { kind: 'route', name: 'mistral', spec: { targets: [{ provider: 'other', model: 'mistral-large-latest' }] } },
    { kind: 'route', name: 'similar', spec: { targets: [{ provider: 'other', model: 'm' }], cache: { similar: { embeddings: 'other/e', timeout: '10s' } } } });
  const keys = { a: secret };
  for (const team of teams) keys[team] = (await cluster.key({ team })).secret;
  await cluster.until('the last key is known', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers: { 'x-api-key': keys.tight } })).ok);
  const ask = async (path, request, { team = 'a', headers, status = 200 } = {}) => {
    const before = p.asked.length;
    const r = await fetch(`${url}${path}`, { method: 'POST', headers: { authorization: `Bearer ${keys[team]}`, ...headers }, body: JSON.stringify(request) });
    const body = await r.json();
    assert.equal(r.status, status, JSON.stringify(body));
    const calls = p.asked.splice(before);
    return { body, headers: r.headers, calls, sent: calls.at(-1)?.body };
  };
  const atEachSize = (name, check) => t.test(name, async () => {
    for (const bytes of SIZES) await check(history(bytes, bytes));
  });

  await atEachSize('options, prompts and platforms leave the messages intact', async (messages) => {
    const chat = async (more, options) => (await ask('/v1/chat/completions', { model: 'other/m', messages, ...more }, options)).sent;
    assert.deepEqual(await chat({ transforms: null }, { headers: { 'x-portkey-trace-id': 't' } }), { model: 'm', messages });
    assert.deepEqual((await chat({ prompt_id: 'brief' })).messages, [{ role: 'system', content: 'Be brief.' }, ...messages]);
    assert.deepEqual(await chat({ model: 'cohere/m', top_k: 3 }), { model: 'm', messages, k: 3 });
    assert.deepEqual((await ask('/model/same%2Fm/invoke', { messages, anthropic_version: 'bedrock-2023-05-31', max_tokens: 9 })).sent,
      { model: 'm', stream: false, messages, max_tokens: 9 });
  });

  await atEachSize('an edited request may name its model only in the path', async (messages) => {
    const call = { id: 'call_too_long_for_mistral', type: 'function', function: { name: 'read', arguments: '{}' } };
    const { sent } = await ask('/openai/deployments/mistral/chat/completions',
      { messages: [...messages, { role: 'assistant', tool_calls: [call] }, { role: 'tool', tool_call_id: call.id, content: 'x' }] });
    assert.equal(sent.model, 'mistral-large-latest');
    assert.equal(sent.messages.at(-1).tool_call_id.length, 9);
    assert.deepEqual(sent.messages.slice(0, -2), messages);
  });

  await atEachSize('an AWS signature covers the body', async (messages) => {
    assert.ok(hasValidSignature((await ask('/v1/messages', { model: 'aws/m', max_tokens: 9, messages })).calls[0], AWS));
  });

  await atEachSize('tokens are counted or estimated', async (messages) => {
    const estimate = messages.flatMap(Object.values).reduce((sum, text) => sum + Math.ceil(Buffer.byteLength(text) / 4), 0);
    for (const model of ['other/m', 'uncounted/m']) {
      assert.equal((await ask('/v1/messages/count_tokens', { model, messages })).body.input_tokens, estimate + Math.ceil(model.length / 4));
    }
    const contents = messages.map((m) => ({ role: 'user', parts: [{ text: m.content }] }));
    assert.deepEqual((await ask('/v1beta/models/google/m:countTokens', { generateContentRequest: { contents, model: 'x' } })).sent,
      { generateContentRequest: { contents, model: 'models/m' } });
  });

  await atEachSize('embeddings and moderations get every input', async (messages) => {
    const input = messages.map((m) => m.content);
    const { calls, body } = await ask('/v1/embeddings', { model: 'google/gemini-embedding-001', input });
    assert.deepEqual(calls.flatMap((q) => q.body.requests).map((q) => q.content.parts[0].text), input);
    assert.equal(body.data.length, input.length);
    assert.deepEqual((await ask('/v1/moderations', { input, model: 'other/m' })).sent, { input, model: 'm' });
    await ask('/v1/moderations', { input, model: 'other/m', n: 0 }, { status: 400 });
  });

  await atEachSize('every file reference is found', async (messages) => {
    const files = Array.from({ length: 101 }, (_, i) => ({ type: 'file', file: { file_id: `file-${i}` } }));
    // A skeleton does not shorten an unknown member.
    for (const more of [{}, { unknown: JSON.stringify(messages) }]) {
      const { body } = await ask('/v1/chat/completions', { model: 'other/m', ...more, messages: [...messages, user(files)] }, { status: 400 });
      assert.match(body.error.message, /at most 100 files/);
    }
  });

  await atEachSize('stored responses and summaries are expanded', async (input) => {
    const respond = (more) => ask('/v1/responses', { model: 'other/m', ...more });
    const first = (await respond({ input })).body;
    const second = (await respond({ input, previous_response_id: first.id })).body;
    assert.deepEqual((await respond({ input: 'More.', previous_response_id: second.id })).sent.messages, [...input, DONE, ...input, DONE, user('More.')]);
    assert.deepEqual((await respond({ input: [...input, { id: first.output[0].id }, ...input] })).sent.messages, [...input, DONE, ...input]);
    const summary = { type: 'compaction', encrypted_content: `quorate-summary:${Buffer.from(input[0].content).toString('base64')}` };
    for (const path of ['/v1/responses', '/v1/responses/compact']) {
      const { messages } = (await ask(path, { model: 'other/m', input: [...input, DONE, summary, DONE, user('More.')] })).sent;
      assert.deepEqual(messages.slice(0, input.length), input);
      assert.ok(messages[input.length + 1].content.endsWith(`conversation:\n\n${input[0].content}`));
    }
    const { output } = (await ask('/v1/responses/compact', { model: 'other/m', input })).body;
    assert.deepEqual(output.slice(0, -1).map((m) => user(m.content[0].text)), input.filter((m) => m.role === 'user'));
  });

  await atEachSize('a WebSocket continues a conversation', async (input) => {
    const socket = new WebSocket(`${url.replace('http', 'ws')}/v1/responses`, { headers: { authorization: `Bearer ${secret}` } });
    await once(socket, 'open');
    let previous;
    for (const expected of [input, [...input, DONE, ...input]]) {
      socket.send(JSON.stringify({ input, type: 'response.create', model: 'other/m', store: false, previous_response_id: previous }));
      for await (const [data] of on(socket, 'message')) {
        const event = JSON.parse(data);
        assert.notEqual(event.type, 'error', String(data));
        previous = event.response?.id;
        if (event.type === 'response.completed') break;
      }
      assert.deepEqual(p.asked.pop().body.messages, expected);
    }
    socket.close();
  });

  await atEachSize('an external guardrail sees, edits and blocks', async (messages) => {
    const say = (text, status) => ask('/v1/messages', { model: 'same/m', max_tokens: 9, messages: [...messages, DONE, user(text)] }, { team: 'reviewed', status });
    const { calls, sent } = await say('It is private.');
    assert.ok(messages.every((m) => calls[0].body.texts.includes(m.content)));
    assert.deepEqual(sent.messages, [...messages, DONE, user('It is ***.')]);
    assert.equal((await say('It is forbidden.', 403)).calls.length, 1);
  });

  await atEachSize('a guardrail answers in each dialect', async (messages) => {
    const contents = messages.map((m) => ({ role: 'user', parts: [{ text: m.content }] }));
    const tool = { type: 'function', name: 'f' };
    for (const [path, request] of [['/v1/messages', { model: 'same/m', max_tokens: 9, messages }], ['/v1/responses', { model: 'same/m', input: messages }],
      ['/v1/responses', { model: 'same/m', input: [{ type: 'additional_tools', role: 'developer', tools: [tool] }, ...messages], tool_choice: tool }],
      ['/v1beta/models/same/m:generateContent', { contents }]]) {
      assert.match(JSON.stringify((await ask(path, request, { team: 'answered' })).body), /"text":"Not that\."/);
    }
  });

  await t.test('the semantic cache needs the same history', async () => {
    const lookup = async (salt, question) => (await ask('/v1/chat/completions',
      { model: 'similar', messages: [...history(40 * KB, salt), DONE, user(question)] })).headers.get('x-quorate-cache');
    assert.deepEqual([await lookup('a', 'Where is the bug?'), await lookup('a', 'where is the bug'), await lookup('b', 'where is the bug')], ['miss', 'similar', 'miss']);
  });

  await t.test('a tight budget needs a token count only for an unknown history', async () => {
    const counts = async (messages) => {
      const { calls } = await ask('/v1/messages', { model: 'same/m', max_tokens: 9, messages }, { team: 'tight' });
      for (const { body } of calls) assert.deepEqual(body.messages, messages);
      return calls.length - 1;
    };
    const first = history(1200 * KB), next = [...first, DONE, user('More.')];
    const changed = next.with(0, user(next[0].content.replace('(a)', '(b)')));
    assert.deepEqual([await counts(first), await counts(next), await counts(changed)], [1, 0, 1]);
  });

  await t.test('a large image is bounded by its pixels, even beside text that is not UTF-8', async () => {
    const data = Buffer.concat([Buffer.from('\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\x05\0\0\0\x03\0', 'latin1'), Buffer.alloc(1200 * KB)]).toString('base64');
    const content = [{ type: 'image', source: { type: 'base64', media_type: 'image/png', data } }, { type: 'text', text: `${'word '.repeat(200)}café.` }];
    for (const encoding of ['utf8', 'latin1']) {
      const body = Buffer.from(JSON.stringify({ model: 'same/m', max_tokens: 9, messages: [user(content)] }), encoding);
      const r = await fetch(`${url}/v1/messages`, { method: 'POST', headers: { 'x-api-key': keys.tight }, body });
      assert.equal(r.status, 200, await r.text());
    }
  });

  await t.test('a recorded request over the limit keeps its last message', async () => {
    const messages = [user('word '.repeat(KB * KB)), DONE, user('The last one.')];
    const id = (await ask('/v1/chat/completions', { model: 'other/m', messages }, { team: 'recorded' })).headers.get('x-request-id');
    await cluster.until('the content is stored', async () => JSON.stringify(await cluster.admin('GET', `requests/${id}`)).includes('The last one.'));
  });

  await t.test('a request may be cancelled at any step', async () => {
    for (const [team, model, path] of [['a', 'aws/m', ''], ['reviewed', 'same/m', ''], ['tight', 'same/m', ''], ['a', 'other/m', '/count_tokens']]) {
      for (const ms of [0, 10, 25, 50, 100, 200]) {
        const headers = { 'x-api-key': keys[team], ...(ms ? { 'x-quorate-timeout-ms': ms } : {}) };
        const q = http.request(`${url}/v1/messages${path}`, { method: 'POST', headers, agent: false }).on('error', () => {});
        q.end(JSON.stringify({ model, max_tokens: 9, messages: history(1200 * KB, `private ${ms}`) }));
        await new Promise((ok) => { q.on(ms ? 'response' : 'finish', ok).on('close', ok); });
        q.destroy();
      }
    }
    await ask('/v1/messages', { model: 'aws/m', max_tokens: 9, messages: history(1200 * KB) });
  });
});
