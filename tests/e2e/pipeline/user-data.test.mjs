// Users' data is never read as protocol, whatever its members are called, and never reaches a terminal raw.
import assert from 'node:assert/strict';
import test from 'node:test';
import { dialects } from '../lib/dialects.mjs';
import { clients, replayWorld } from '../lib/replay.mjs';

const usage = { input: 30, cached: 0, output: 5 };
const times = (n, make) => Array.from({ length: n }, (_, i) => make(i));

// Members that mean something elsewhere in a request or a response.
const LOOKALIKES = { file_id: 'a', file_ids: ['b'], image_url: 'c', audio: {}, type: 'image', ttl: '1h', inlineData: {}, document: { type: 'input_file' },
  cache_control: { type: 'ephemeral' }, finish_reason: 'error', stop_reason: 'refusal', reason: 'content_filter', code: 'upstream_bad_response' };
const schema = { type: 'object', properties: Object.fromEntries(Object.keys(LOOKALIKES).map((name) => [name, { type: 'string' }])), default: LOOKALIKES };

test("users' data", async (t) => {
  const target = (model) => ({ provider: 'messages', model });
  const { cluster, script, keys, ask } = await replayWorld(t, { a: {}, capped: {} }, () => [
    { kind: 'budget', name: 'capped', spec: { match: { team: 'capped' }, unit: 'tokens', limit: 50000, window: { every: 'once' } } },
    { kind: 'route', name: 'tools', spec: { targets: [target('claude-sonnet-4-5')], cache: { tools: true } } },
    { kind: 'route', name: 'marked', spec: { targets: [target('claude-sonnet-4-5')], prompt_cache: { marks: 'always' } } }]);
  const answer = (provider, more) => { script.next = dialects[provider].answer({ text: 'So.', end: 'stop', usage, ...more }, false); };
  const sent = () => JSON.parse(script.asked.at(-1));

  // A conversation in which a tool's schema, arguments and result have the lookalikes.
  const conversation = (client, model, calls = [{ name: 'weather', args: LOOKALIKES, result: client === 'gemini' ? LOOKALIKES : 'Dry' }]) => {
    const body = dialects[client].ask(model, { text: 'Hello', tools: true, max: 100, history: [{ calls }] }, false);
    return { more: JSON.parse(JSON.stringify(body), (name, value) => (value?.required?.[0] === 'city' ? schema : value)) };
  };

  await t.test('is not a file', async () => {
    const calls = times(101, (i) => ({ name: 'weather', args: { file_id: `doc${i}` }, result: 'Dry' }));
    for (const client of clients) {
      answer(client);
      const model = `cached-${client}`, request = conversation(client, model, calls);
      const { status, text } = await ask('a', client, model, false, request);
      assert.equal(status, 200, `${client}: ${text}`);
    }
  });

  await t.test("but a prompt's variable may hold a file, whatever it is called", async () => {
    const file = (i) => ({ type: 'input_file', file_id: `file-${i}` }), names = ['input', 'metadata', 'schema', 'variables'];
    const prompt = (variables) => ask('a', 'responses', 'responses/m', false, { more: { prompt: { id: 'pmpt_1', variables } } });
    const files = Object.fromEntries(times(100, (i) => [`v${i}`, file(i)]));
    answer('responses');
    assert.equal((await prompt({ ...files, file_id: 'no file' })).status, 200);
    for (const name of names) assert.match((await prompt({ ...files, [name]: file(100) })).text, /at most 100 files/, name);
  });

  await t.test('is not an attachment, for the cache or for a budget', async () => {
    for (const client of clients) {
      const model = `cached-${client}`, again = () => ask('capped', client, model, false, conversation(client, model));
      answer(client);
      const responses = [await again(), await again()];
      assert.deepEqual(responses.map((r) => [r.status, r.headers.get('x-quorate-cache')]), [[200, 'miss'], [200, 'hit']], `${client}: ${responses[0].text}`);
    }
  });

  await t.test('does not change the price of a cache write, and is not a cache mark', async () => {
    const document = { ...JSON.parse(dialects.messages.answer({ text: 'So.', end: 'stop', usage }).body),
      usage: { input_tokens: 0, output_tokens: 0, cache_creation_input_tokens: 1000 } };
    const request = conversation('messages', 'marked');
    request.more.system = 'A long prompt. '.repeat(1000);
    script.next = { type: 'application/json', body: JSON.stringify(document) };
    assert.equal((await ask('a', 'messages', 'marked', false, request)).headers.get('x-quorate-cost-usd'), '0.00375');
    assert.deepEqual(sent().system[0].cache_control, { type: 'ephemeral' });
  });

  await t.test("is not a response's finish reason", async () => {
    answer('messages', { calls: [{ name: 'weather', args: LOOKALIKES }], end: 'calls' });
    const again = async () => (await ask('a', 'messages', 'tools', false)).headers.get('x-quorate-cache');
    assert.deepEqual([await again(), await again()], ['miss', 'hit']);
  });

  await t.test('in arguments that are almost JSON does not spoil a translated response', async () => {
    for (const [text, args] of [['{"a":"1\n2"}', { a: '1\n2' }], ['{\n"a": 1\r\n}', { a: 1 }], ['{"a":NaN}', { _raw: '{"a":NaN}' }]]) {
      for (const [client, stream] of [['messages', false], ['gemini', false], ['gemini', true]]) {
        const { type, body } = dialects.chat.answer({ calls: [{ name: 'f', args: 0 }], end: 'calls', usage }, stream);
        script.next = { type, body: body.replace('"arguments":"0"', `"arguments":${JSON.stringify(text)}`) };
        assert.deepEqual(dialects[client].decode((await ask('a', client, 'chat/m', stream)).text, stream).calls, [{ name: 'f', args }]);
      }
    }
  });

  await t.test('numbers that JSON lacks do not reach a translated response', async () => {
    const { type, body } = dialects.messages.answer({ calls: [{ name: 'f', args: { a: 0 } }], end: 'calls', usage }, false);
    script.next = { type, body: body.replace('"a":0', '"a":[NaN,-Infinity]').replace('"output_tokens"', '"cost":NaN,"output_tokens"') };
    for (const client of ['chat', 'responses', 'gemini']) {
      assert.deepEqual(dialects[client].decode((await ask('a', client, 'messages/m', false)).text, false).calls[0].args, { a: [null, -Number.MAX_VALUE] });
    }
  });

  await t.test('a streamed argument with two values fails the response', async () => {
    const partialArgs = ['a', 'b', 'a'].map((name) => ({ jsonPath: `$.${name}`, stringValue: 'x' }));
    const candidates = [{ content: { parts: [{ functionCall: { name: 'f', partialArgs } }] }, finishReason: 'STOP' }];
    script.next = { type: 'text/event-stream', body: `data: ${JSON.stringify({ candidates })}\n\n` };
    assert.match((await ask('a', 'chat', 'gemini/m', true)).text, /two values for one argument/);
  });

  await t.test('an event that is cut off is not completed for the client', async () => {
    const { type, body } = dialects.chat.answer({ text: 'So.', end: 'stop', usage }, true);
    script.next = { type, body: body.slice(0, body.indexOf('"total_tokens"')) };
    assert.equal(dialects.chat.decode((await ask('a', 'chat', 'chat/m', true)).text, true).text, 'So.');
  });

  await t.test('a moderation gets its default model once', async () => {
    await cluster.apply({ kind: 'route', name: 'omni-moderation-latest', spec: { targets: [{ provider: 'chat', model: 'm' }] } });
    const moderate = (body) => fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/moderations`,
      { method: 'POST', headers: { authorization: `Bearer ${keys.a}` }, body: JSON.stringify(body) });
    script.next = { type: 'application/json', body: '{"results":[]}' };
    assert.deepEqual([(await moderate({ input: 'a', model: null })).status, script.asked.at(-1)], [200, '{"input":"a","model":"m"}']);
    assert.deepEqual([(await moderate({})).status, sent()], [200, { model: 'm' }]);
    assert.equal((await moderate({ input: 'a', model: [] })).status, 400);
  });

  await t.test("Gemini's results find their calls in any order", async () => {
    const calls = times(9, (i) => ({ id: `c${i}`, name: `f${i % 3}` })), order = [8, 0, 5, 2, 3, 4, 6, 7, 1];
    // A result without an id takes the next open call of its name, and after the last call the first one.
    const result = (i) => ({ functionResponse: { name: calls[i].name, ...[0, 1, 2, 3, 4].includes(i) ? {} : { id: calls[i].id },
      response: { output: `r${i}` } } });
    answer('chat');
    await ask('a', 'gemini', 'chat/m', false, { more: { contents: [{ role: 'user', parts: [{ text: 'Hello' }] },
      { role: 'model', parts: calls.map((functionCall) => ({ functionCall })) }, { role: 'user', parts: order.map(result) }] } });
    assert.deepEqual(sent().messages.filter((m) => m.role === 'tool').map((m) => [m.tool_call_id, m.content]), order.map((i) => [`c${i}`, `r${i}`]));
  });

  await t.test('failed attempts can be listed', async () => {
    script.next = { status: 500, type: 'application/json', body: '{"error":{"message":"Try again."}}' };
    await ask('a', 'chat', 'chat/m', false);
    const { items } = await cluster.until('the attempt is recorded', async () => {
      const { code, out, err } = await cluster.ctl('query', 'attempts', 'error=true', '-o', 'json');
      assert.equal(code, 0, err);
      const page = await cluster.admin('POST', 'query', { from: 'attempts', filter: 'error=true' });
      return out.includes('"error": true') && page;
    });
    assert.deepEqual([items[0].error, items[0].status], [true, 500]);
  });

  await t.test('never reaches a terminal raw', async () => {
    const text = 'before\x1b]0;title\x07\x9b2J\x7fafter ü😀', now = `${Date.now()}000000`;
    const spans = [{ traceId: '1'.repeat(32), spanId: '1'.repeat(16), name: text, startTimeUnixNano: now, endTimeUnixNano: now }];
    await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/traces`,
      { method: 'POST', headers: { authorization: `Bearer ${keys.a}`, 'content-type': 'application/json' },
      body: JSON.stringify({ resourceSpans: [{ scopeSpans: [{ spans }] }] }) });
    await cluster.until('the span is stored', async () => (await cluster.admin('POST', 'query', { from: 'records', filter: 'kind=span' })).items.length > 0);
    await cluster.apply({ kind: 'prompt', name: 'p', spec: { note: text, messages: [{ role: 'user', content: text }] } },
      { kind: 'guardrail', name: 'g', spec: { checks: [{ type: 'pii', action: 'redact' }] } });
    const query = ['query', 'records', 'kind=span', '--by', 'name'];
    for (const args of [...['table', 'csv', 'json', 'yaml'].map((format) => [...query, '-o', format]), ['get', 'prompt', 'p', '-o', 'yaml'], ['export'],
      ['guardrail', 'test', 'g', `${text} anna@mail.test.de`], ['get', text]]) {
      const shown = await cluster.ctlOnTerminal(...args);
      assert.match(shown, /before.*after ü😀/, args.join(' '));
      assert.doesNotMatch(shown.replaceAll('\r\n', ''), /\p{Cc}/u, args.join(' '));
    }
    assert.ok((await cluster.ctl(...query, '-o', 'csv')).out.includes(text), 'a file gets the exact text');
    assert.ok(JSON.stringify(JSON.parse((await cluster.ctl(...query, '-o', 'json')).out)).includes(JSON.stringify(text)), 'JSON keeps its meaning');
  });
});
