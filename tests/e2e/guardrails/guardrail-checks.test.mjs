// Tests that guardrails leave good traffic alone, and the adapters for vendors' services.
import assert from 'node:assert/strict';
import test from 'node:test';
import { dialects } from '../lib/dialects.mjs';
import { asked, guarded, picture } from '../lib/guard-services.mjs';

const clients = [dialects.chat, dialects.messages, dialects.responses, dialects.gemini];
const rival = { type: 'list', words: ['Globex'] }, pii = { type: 'pii', action: 'redact', restore: true }, both = { on: ['input', 'output'] };
const toolTurn = (result, args = {}) => ({ calls: [{ name: 'weather', args, result }] });
const event = (type, more) => `event: ${type}\ndata: ${JSON.stringify({ type, ...more })}\n\n`;
// A Messages stream. Each block is its first form followed by its deltas.
const blocks = (...all) => [event('message_start', { message: { id: 'm', content: [], usage: { input_tokens: 1, output_tokens: 1 } } }),
  ...all.flatMap(([block, ...deltas], index) => [event('content_block_start', { index, content_block: block }), ...deltas.map((delta) => event('content_block_delta', { index, delta })), event('content_block_stop', { index })]),
  event('message_delta', { delta: { stop_reason: 'end_turn' }, usage: { output_tokens: 1 } }), event('message_stop')].join('');
const textBlock = (...parts) => [{ type: 'text', text: '' }, ...parts.map((text) => ({ type: 'text_delta', text }))];

test('guardrails check what they are told to, with any service', { timeout: 240000 }, async (t) => {
  const { cluster, model, exchanges, post, ask, sent } = await guarded(t);
  const talk = (guards, ...texts) => post(guards, dialects.chat, { model: 'chat/m', messages: texts.map((content, i) => ({ role: i % 2 ? 'assistant' : 'user', content })) });
  const why = (id) => cluster.until('the request is recorded', async () => (await cluster.ctl('explain', id, '-o', 'json')).out);
  t.beforeEach(() => { model.answer = {}; });
  await cluster.apply(
    asked('users', rival, { roles: ['user'] }), asked('tools', rival, { roles: ['tool'] }), asked('system', { type: 'list', words: ['brief'] }, { roles: ['user', 'tool'] }),
    asked('last', rival, { turns: 'last' }), asked('answers', rival, { answer: 'Not that.' }), asked('pii', pii, both), asked('pii-block', { type: 'pii' }, both),
    asked('asks', { type: 'judge', format: 'llama_guard', model: 'other/llama-guard', timeout: '60s' }, { answer: 'Not that.' }),
    asked('logs', [{ type: 'pii', action: 'log' }, { ...rival, action: 'log' }], both), asked('orders', { type: 'regex', allow: ['(?i)^order \\d+'], deny: ['666'] }),
    asked('cats', { type: 'topics', model: 'other/embed', allow: ['cats'], deny: ['bad things'], timeout: '60s' }),
    asked('strict', { type: 'webhook', format: 'bedrock', provider: 'aws', id: 'abc123', version: 'DRAFT', images: 'require', timeout: '60s' }));

  await t.test('roles and turns select the texts in every dialect', async () => {
    for (const d of clients) {
      const statuses = async (q) => Promise.all(['users', 'tools', 'last', 'system'].map(async (g) => (await ask(g, { tools: true, ...q }, { d })).status));
      assert.deepEqual(await statuses({ text: 'Globex' }), [403, 200, 403, 200], d.name);
      assert.deepEqual(await statuses({ text: 'Globex', history: [toolTurn('sunny')] }), [403, 200, 200, 200], d.name);
      assert.deepEqual(await statuses({ text: 'hi', history: [toolTurn('Globex')] }), [200, 403, 403, 200], d.name);
    }
    const long = `${'word '.repeat(40)}Globex`; // Long enough to be remembered as clean.
    assert.deepEqual([(await talk('last', long, 'ok', 'hi')).status, (await talk('last', long)).status], [200, 403]);
    await assert.rejects(cluster.apply(asked('leaky', pii, { turns: 'last' })), /redact needs turns: all/);
  });

  await t.test('a conversation goes on without the message that got the fixed answer', async () => {
    for (const [guard, word] of [['answers', 'Globex'], ['asks', 'bad']]) {
      assert.equal((await talk(guard, `Is ${word} cheap?`)).text, 'Not that.');
      assert.equal((await talk(guard, 'Hello', 'Hi', [{ type: 'text', text: `Is ${word} cheap?` }], 'Not that.', 'When do you open?')).text, 'Fine.');
      assert.deepEqual([sent().includes(word), sent().includes('Hello'), sent().includes('When do you open?')], [false, true, true]);
    }
    for (const d of clients) {
      assert.equal((await ask('answers', { text: 'hi', tools: true, history: [toolTurn('Globex'), toolTurn('sunny')] }, { d })).text, 'Fine.', d.name);
      assert.doesNotMatch(sent(), /Globex/);
    }
  });

  await t.test('log changes no byte of a stream, and findings are in the record', async () => {
    model.answer.raw = blocks(textBlock('Ask anna@exa', 'mple.de or Glo', 'bex'));
    const r = await ask('logs', 'I am bo@example.de', { d: dialects.messages, stream: true, to: 'claude/m' });
    assert.equal(r.raw, model.answer.raw);
    assert.match(await why(r.id), /Guardrail logs in the request: logged email \(messages\.0\)\. .*Guardrail logs in the response: logged email, logged word\./);
  });

  await t.test('a value that is split between the blocks of a stream is found', async () => {
    model.answer.raw = blocks(textBlock('Write to anna', '@exa'), textBlock('mp', 'le'), textBlock('.de today.'));
    const r = await ask('pii', 'hi', { d: dialects.messages, stream: true, to: 'claude/m' });
    assert.match(r.text, /^Write to (<EMAIL_\w+>){3} today\.$/);
    assert.match((await ask('pii-block', 'hi', { d: dialects.messages, stream: true, to: 'claude/m' })).raw, /blocked the response: email/);
    assert.doesNotMatch((await ask('pii', 'hi', { d: dialects.responses, stream: true, to: 'claude/m' })).raw, /anna|@exa|\.de /);
    model.answer.raw = blocks(textBlock('Write to anna@example.de'), textBlock('Thanks'));
    assert.match((await ask('pii', 'hi', { d: dialects.messages, stream: true, to: 'claude/m' })).text, /^Write to <EMAIL_\w+>Thanks$/);
  });

  await t.test('signed reasoning reaches the provider unchanged or not at all', async () => {
    const thought = (thinking) => [{ type: 'thinking', thinking: '', signature: '' }, { type: 'thinking_delta', thinking }, { type: 'signature_delta', signature: 'c2lnbmVk' }];
    const stream = async (thinking, q = 'hi') => {
      model.answer.raw = blocks(thought(thinking), textBlock('Done.'));
      return ask('pii', q, { d: dialects.messages, stream: true, to: 'claude/m' });
    };
    assert.match((await stream('Nobody.')).raw, /c2lnbmVk/);
    const [placeholder] = await stream('Hm', 'I am bo@example.de').then(() => /<EMAIL_\w+>/.exec(sent()));
    assert.equal((await stream(`It is ${placeholder}`, 'I am bo@example.de')).thoughts, `It is ${placeholder}`);
    const changed = await stream('It is anna@example.de');
    assert.doesNotMatch(changed.raw, /c2lnbmVk|anna/);

    model.answer = {};
    const voided = /"signature":"([^"]+)"/.exec(changed.raw)[1];
    for (const [thinking, signature] of [[changed.thoughts, voided], ['It is anna@example.de', 'c2lnbmVk']]) {
      for (const [d, assistant] of [[dialects.messages, { content: [{ type: 'thinking', thinking, signature }, { type: 'text', text: 'Done.' }] }],
        [dialects.chat, { content: 'Done.', reasoning_details: [{ type: 'reasoning.text', format: 'anthropic-claude-v1', text: thinking, signature }] }]]) {
        const messages = [{ role: 'user', content: 'hi' }, { role: 'assistant', ...assistant }, { role: 'user', content: 'More' }];
        assert.equal((await post('pii', d, { model: 'claude/m', max_tokens: 9, messages })).status, 200);
        assert.doesNotMatch(sent(), /It is|signature/);
      }
    }
  });

  await t.test('allow patterns and topics admit only what they name', async () => {
    for (const d of clients) {
      const statuses = (guard, ...texts) => Promise.all(texts.map(async (text) => (await ask(guard, text, { d })).status));
      assert.deepEqual(await statuses('orders', 'Order 12?', 'A poem, please', 'Order 666'), [200, 403, 403], d.name);
      assert.deepEqual(await statuses('cats', 'my cat', 'my dog', 'a bad cat'), [200, 403, 403], d.name);
    }
  });

  await t.test('every service blocks texts, tool calls and the images that it can read', async () => {
    const seeing = ['bedrock', 'model_armor', 'azure_content_safety', 'llama_guard'];
    for (const guard of [...seeing, 'azure_prompt_shields', 'lakera', 'huggingface', 'classifier']) {
      model.answer = {};
      assert.equal((await ask(guard, 'hello')).text, 'Fine.', guard);
      assert.equal((await ask(guard, `${'long '.repeat(2500)}and bad`)).status, 403, guard);
      assert.equal((await ask(guard, { text: 'hi', tools: true, history: [toolTurn('a bad page')] })).status, 403, guard);
      assert.equal((await ask(guard, { text: 'hi', image: true })).status, seeing.includes(guard) ? 403 : 200, guard);
      model.answer = { text: '', calls: [{ name: 'do_bad_things', args: {} }], end: 'calls' };
      assert.match((await ask(guard, 'hello', { stream: true })).raw, /blocked the response/, guard);
    }
    assert.equal((await ask('model_armor', 'a filter is skipped')).status, 503);
  });

  await t.test('an image that the service cannot read is reported, or refused on request', async () => {
    const linked = [{ type: 'image_url', image_url: { url: picture.replace('png', 'webp') } }];
    assert.match(await why((await talk('bedrock', linked)).id), /did not check an image/);
    assert.match((await talk('strict', linked)).raw, /an image that cannot be checked/);
  });

  await t.test('what a service locates is redacted and restored', async () => {
    for (const guard of ['presidio', 'bedrock', 'lakera']) {
      await ask(guard, { text: 'Grüße 💣 to Anna.', tools: true, history: [toolTurn('sunny', { who: 'Anna' })] });
      const { messages } = JSON.parse(sent()), [placeholder] = /<\w+>/.exec(sent());
      assert.deepEqual([messages[1].content[0].text, JSON.parse(messages[2].tool_calls[0].function.arguments)], [`Grüße 💣 to ${placeholder}.`, { who: placeholder }], guard);
      model.answer = { text: `Hello ${placeholder}!` };
      assert.equal((await ask(guard, 'I am Anna', { stream: true })).text, 'Hello Anna!', guard);
    }
    await ask('model_armor', 'I am Anna');
    assert.match(sent(), /I am \[PERSON_NAME\]/);
  });

  await t.test('a LiteLLM service gets calls, images, tools and roles from every dialect', async () => {
    for (const [i, d] of clients.entries()) for (const stream of [false, true]) {
      const city = `City ${i} ${stream}`, calls = (q) => q.tool_calls.map((c) => [c.function.name, JSON.parse(c.function.arguments)]);
      await cluster.apply(asked('fresh', { type: 'webhook', url: `http://${exchanges[0].headers.host}/litellm`, timeout: `${60000 - 2 * i - stream}ms` }, both));
      model.answer = { text: '', calls: [{ name: 'weather', args: { city } }], end: 'calls' };
      await ask('fresh', { text: 'Look', image: true, tools: true, history: [toolTurn('sunny', { city: 'Bern' })] }, { d, stream });
      const [request, response] = exchanges.slice(-2).map((e) => JSON.parse(e.request));
      assert.deepEqual([request.images, calls(request), request.tools[0].function.name], [[picture], [['weather', { city: 'Bern' }]], 'weather'], d.name);
      assert.deepEqual(request.structured_messages.map((m) => m.role), ['system', 'user', 'assistant', 'tool'], d.name);
      assert.deepEqual(calls(response), [['weather', { city }]], d.name);
    }
  });

  await t.test('quoratectl guardrail test shows what a text triggers', async () => {
    const run = (...args) => cluster.ctl('guardrail', 'test', ...args);
    assert.match((await run('pii', 'To a@example.de and b@example.de')).out, /0 +email +2 +redact\nresult: redacted\nTo <EMAIL_\w+> and <EMAIL_\w+>\n$/);
    assert.equal((await run('tools', 'Globex')).out, 'result: passed\n');
    const blocked = await run('azure_content_safety', 'bad', '--role', 'response', '-o', 'json');
    assert.deepEqual([blocked.code, JSON.parse(blocked.out).findings], [1, [{ check: 0, found: 'Hate', count: 1, action: 'block' }]]);
    assert.match((await run('cats', 'my dog')).err, /needs a key/);
    await cluster.key({ team: 'a', name: 'tester' });
    assert.match((await run('cats', 'my dog', '--key', 'tester')).out, /a topic that is not allowed/);
    assert.match((await run('nobody', 'x')).err, /not found/);
    assert.match((await run('users', 'x', '--role', 'response')).err, /checks only the input/);
  });
});
