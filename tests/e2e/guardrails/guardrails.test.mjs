// Tests how guardrails block, redact and restore content, for every client dialect, with and without streaming.
import assert from 'node:assert';
import http from 'node:http';
import test from 'node:test';
import { dialects } from '../lib/dialects.mjs';
import { provider, world } from '../lib/provider.mjs';

const usage = { input: 12, cached: 0, output: 5 };
const card = '4111 1111 1111 1111';

// A provider that records requests and echoes the last text. Streams are sent one character at a time.
async function echoProvider(t, dialect) {
  const asked = [];
  const server = http.createServer(async (req, res) => {
    const parts = [];
    for await (const p of req) parts.push(p);
    const bytes = Buffer.concat(parts).toString();
    const seen = dialect.asked(JSON.parse(bytes), req.url);
    asked.push({ bytes, ...seen });
    const text = seen.text.split('\n').filter(Boolean).at(-1).replace('CARD', card).replace('ESCAPED', 'bob\\u0040example.de');
    const { type, body } = dialect.answer({ text: `You said: ${text}`, calls: seen.tools ? [{ name: 'weather', args: { city: text } }] : undefined, end: seen.tools ? 'calls' : 'stop', usage }, seen.stream);
    res.writeHead(200, { 'content-type': type }).end(body);
  });
  await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
  t.after(() => { server.close(); server.closeAllConnections(); });
  return { asked, url: dialect.base(`http://127.0.0.1:${server.address().port}`) };
}

test('guardrails block, redact and restore content', { timeout: 60000 }, async (t) => {
  const chat = await echoProvider(t, dialects.chat), claude = await echoProvider(t, dialects.messages);
  const { cluster, url, secret } = await world(t, { chat: { dialect: 'openai', base_url: chat.url }, claude: { dialect: 'anthropic', base_url: claude.url } });
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  const guard = (name, checks, more = {}) => ({ kind: 'guardrail', name, spec: { checks, ...more } });
  const on = ['input', 'output'];
  await cluster.apply(
    { kind: 'team', name: 'agents', spec: {} },
    guard('pii', [{ type: 'pii', action: 'redact', restore: true }], { on }),
    guard('secrets', [{ type: 'secrets' }, { type: 'regex', deny: ['(?i)project\\s{1,3}x'] }], { on, match: { team: 'a' } }),
    guard('quoted', [{ type: 'regex', deny: ['"[a-z\\\\\\s]{1,20}"'], action: 'redact', restore: true }], { match: { team: 'a' } }),
    guard('polite', [{ type: 'secrets' }], { match: { team: 'agents' }, answer: 'I must not read secrets.' }),
    { kind: 'route', name: 'kept', spec: { targets: [{ provider: 'chat', model: 'm' }], cache: {} } });
  const agent = (await cluster.key({ team: 'agents' })).secret;
  const ask = async (d, model, q, stream, key = secret, headers = {}) => {
    const r = await fetch(`${url}${d.pathOf ? d.pathOf(model, stream) : d.path}`, { method: 'POST', headers: { authorization: `Bearer ${key}`, ...d.headers, ...headers }, body: JSON.stringify(d.ask(model, q, stream)) });
    const text = await r.text();
    return { status: r.status, raw: text, cache: r.headers.get('x-quorate-cache'), ...(r.status === 200 ? d.decode(text, stream) : { error: JSON.parse(text).error }) };
  };
  await cluster.until('the guardrails are known', async () => {
    const seen = await Promise.all([secret, agent].map((key) => ask(dialects.chat, 'chat/m', { text: 'AKIAIOSFODNN7EXAMPLE' }, false, key)));
    return seen[0].status === 403 && /must not/.test(seen[1].text);
  });
  const clients = [dialects.chat, dialects.messages, dialects.responses, dialects.gemini];

  for (const d of clients) for (const [name, p] of [['chat', chat], ['claude', claude]]) for (const stream of [false, true]) {
    await t.test(`${d.name} to ${name}${stream ? ', streamed' : ''}: PII is redacted for the provider and restored for the client`, async () => {
      const text = `Write to anna@example.de or +49 30 9639 5682.`;
      const decoded = await ask(d, `${name}/m`, { text, tools: true }, stream);
      assert.equal(decoded.status, 200, decoded.raw);
      const { bytes } = p.asked.at(-1);
      assert.match(bytes, /Write to <EMAIL_[0-9a-f]{8}> or <PHONE_[0-9a-f]{8}>\./);
      assert.doesNotMatch(bytes, /anna|9639/);
      assert.equal(decoded.text, `You said: ${text}`);
      assert.deepEqual(decoded.calls, [{ name: 'weather', args: { city: text } }]);
    });
    await t.test(`${d.name} to ${name}${stream ? ', streamed' : ''}: a card number in the response is redacted`, async () => {
      const decoded = await ask(d, `${name}/m`, { text: 'CARD and more' }, stream);
      assert.match(decoded.text, /^You said: <CARD_[0-9a-f]{8}> and more$/);
    });
  }

  await t.test('restoring a value with quotes keeps tool arguments valid', async () => {
    const text = 'Say "good \\ day" twice.';
    for (const d of clients) for (const stream of [false, true]) {
      const decoded = await ask(d, 'chat/m', { text, tools: true }, stream);
      assert.match(chat.asked.at(-1).bytes, /Say <TEXT_[0-9a-f]{8}> twice/);
      assert.deepEqual(decoded.calls, [{ name: 'weather', args: { city: text } }]);
    }
  });

  await t.test('JSON escapes inside a text do not hide PII, and other escapes are preserved', async () => {
    const json = '{"to":"anna\\u0040example.de","from":"J\\u00FCrgen"}';
    const messages = [{ role: 'user', content: 'x' }, { role: 'assistant', tool_calls: [{ id: 'c', type: 'function', function: { name: 'f', arguments: json } }] },
      { role: 'tool', tool_call_id: 'c', content: json }];
    const r = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${agent}` }, body: JSON.stringify({ model: 'chat/m', messages }) });
    assert.equal(r.status, 200, await r.text());
    const [, call, result] = JSON.parse(chat.asked.at(-1).bytes).messages;
    for (const sent of [call.tool_calls[0].function.arguments, result.content]) assert.match(sent, /^\{"to":"<EMAIL_\w{8}>","from":"J\\u00FCrgen"\}$/);
    for (const d of clients) for (const stream of [false, true]) {
      assert.match((await ask(d, 'chat/m', { text: 'ESCAPED \\u00fc' }, stream)).text, /^You said: <EMAIL_\w{8}> \\u00fc$/);
    }
  });

  await t.test('a blocked request reports the finding and its location', async () => {
    for (const d of clients) {
      const { status, error } = await ask(d, 'chat/m', { text: 'my AKIAIOSFODNN7EXAMPLE', history: [] }, true);
      assert.equal(status, 403);
      assert.match(error.message, /guardrail secrets blocked this request: secret in (messages|input|contents)\.\d/);
    }
    const before = chat.asked.length;
    const tool = await ask(dialects.chat, 'chat/m', { text: 'x', history: [{ calls: [{ name: 'f', args: {}, result: 'about Project  X' }] }] }, false);
    assert.match(tool.error.message, /text in messages\.3/);
    const beside = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: '{"model":"chat/m","messages":[{"role":"user","content":"x"}],"prediction":{"type":"content","content":"AKIAIOSFODNN7EXAMPLE"}}' });
    assert.equal((await beside.json()).error.param, 'prediction');
    assert.equal(chat.asked.length, before);
  });

  await t.test('a blocked response ends with an error', async () => {
    const split = (d, stream) => ask(d, 'chat/m', { text: 'hello' }, stream);
    assert.equal((await split(dialects.chat, false)).status, 200);
    await cluster.apply(guard('said', [{ type: 'list', words: ['you said '] }], { on: ['output'], match: { team: 'a' } })); // A stray space is ignored.
    await cluster.until('it is known', async () => (await split(dialects.chat, false)).status === 403);
    for (const d of clients) {
      const decoded = await split(d, true);
      assert.match(JSON.stringify(decoded), /guardrail said/);
      assert.doesNotMatch(decoded.raw, /You said|"Y"/);
    }
    await cluster.admin('DELETE', 'guardrails/said');
    await cluster.until('it is gone', async () => (await split(dialects.chat, false)).status === 200);
  });

  await t.test('a guardrail can return a fixed response instead of an error', async () => {
    for (const d of clients) for (const stream of [false, true]) {
      const decoded = await ask(d, 'chat/m', { text: 'my AKIAIOSFODNN7EXAMPLE' }, stream, agent);
      assert.deepEqual([decoded.status, decoded.text, decoded.end], [200, 'I must not read secrets.', 'stop'], decoded.raw);
    }
  });

  await t.test('PII is restored in cache hits, and different PII is a cache miss', async () => {
    for (const stream of [false, true]) {
      const first = await ask(dialects.chat, 'kept', { text: 'I am anna@example.de' }, stream);
      const again = await ask(dialects.chat, 'kept', { text: 'I am anna@example.de' }, stream);
      assert.deepEqual([first.cache, again.cache], ['miss', 'hit']);
      assert.equal(again.text, 'You said: I am anna@example.de');
      assert.equal((await ask(dialects.chat, 'kept', { text: 'I am bert@example.de' }, stream)).cache, 'miss');
    }
  });

  await t.test('an invalid guardrail is refused when it is applied', async () => {
    const refused = async (checks, more, why) => assert.rejects(cluster.apply(guard('bad', checks, more)), why);
    await refused([{ type: 'pi' }], {}, /spec\.checks\.0\.type/);
    await refused([{ type: 'regex', deny: ['a(b'] }], {}, /guardrail bad: spec\.checks\.0: a\(b: /);
    await refused([{ type: 'secrets' }, { type: 'regex', deny: ['a.*b'] }], { on }, /spec\.checks\.1: a\.\*b: can match more than/);
    await refused([{ type: 'regex' }], {}, /needs deny/);
    for (const format of [undefined, 'portkey']) await refused([{ type: 'webhook', url: chat.url, format, score: 0.5 }], {}, /checks\.0\.score: only for format openai/);
    for (const word of [' ', '\t\n']) await refused([{ type: 'list', words: ['a', word] }], {}, /words.1.*expected a word/);
    for (const schema of [{ $ref: '#' }, { anyOf: [{ type: 'null' }, { not: { $ref: '#' } }] }, { items: { $ref: '#/$defs/a' }, $defs: { a: { $ref: '#/$defs/b' }, b: { allOf: [{ $ref: '#/$defs/a' }] } } }]) {
      await refused([{ type: 'json_schema', schema }], { on: ['output'] }, /\$ref: .*cycle/);
    }
    await cluster.apply(guard('tree', [{ type: 'json_schema', schema: { items: { $ref: '#' } } }], { on: ['output'], asked: true }));
  });
});

test('guardrails find text in every part of a request or response', { timeout: 60000 }, async (t) => {
  let answer;
  const hook = () => ({ body: { action: 'GUARDRAIL_INTERVENED', texts: p.asked.at(-1).body.texts.map((x) => x.replace('anna@example.de', '<EMAIL>')) } });
  const p = await provider(t, { '/hook': hook, '/': () => answer });
  const { cluster, url, secret } = await world(t, { chat: { dialect: 'openai', base_url: p.url, responses: true }, plain: { dialect: 'openai', base_url: p.url }, claude: { dialect: 'anthropic', base_url: p.url }, google: { dialect: 'gemini', base_url: p.url } });
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  const guard = (name, on, ...checks) => ({ kind: 'guardrail', name, spec: { on, checks, asked: true } });
  await cluster.apply(
    guard('both', ['input', 'output'], { type: 'secrets', action: 'redact' }, { type: 'pii', action: 'redact', restore: true }),
    guard('words', ['output'], { type: 'list', words: ['acme'] }),
    guard('others', ['output'], { type: 'webhook', url: `${p.url}/hook`, action: 'redact', timeout: '20s' }),
    { kind: 'route', name: 'kept', spec: { targets: [{ provider: 'plain', model: 'm' }], cache: {} } },
    guard('form', ['output'], { type: 'json_schema', schema: { type: 'object' } }));
  const send = (path, body, name = 'both') => fetch(`${url}${path}`, { method: 'POST', headers: { authorization: `Bearer ${secret}`, 'anthropic-version': '2023-06-01', 'x-quorate-guardrails': name }, body: JSON.stringify(body) });
  const post = async (...request) => {
    const r = await send(...request);
    return { status: r.status, text: await r.text() };
  };
  const user = (content) => ({ role: 'user', content });
  const chat = (more, name) => post('/v1/chat/completions', { model: 'chat/m', messages: [user('x')], ...more }, name);
  const claude = (messages, name) => post('/v1/messages', { model: 'claude/m', max_tokens: 9, messages }, name);
  const google = (part, how = 'generateContent') => post(`/v1beta/models/google/m:${how}`, { contents: [{ role: 'user', parts: [part] }] });
  const respondWith = (d, a, stream = false) => {
    const { body } = d.answer({ text: 'ok', end: 'stop', usage, ...a }, stream);
    answer = stream ? body : { body: JSON.parse(body) };
  };
  const chunk = (delta, reason = null) => `data: ${JSON.stringify({ id: 'c', choices: [{ index: 0, delta, finish_reason: reason }] })}\n\n`;
  const streamed = async (deltas, reason) => {
    answer = `${deltas.map((d) => chunk(d, reason)).join('')}${chunk({}, 'stop')}data: [DONE]\n\n`;
    const { text } = await chat({ stream: true });
    return text.split('\n').filter((l) => l.startsWith('data: {')).flatMap((l) => JSON.parse(l.slice(6)).choices).map((c) => c.delta);
  };
  const plain = (v) => JSON.stringify(v).replace(/_[0-9a-f]{8}>/g, '>');
  const mail = 'anna@example.de';

  await t.test('text that starts with "data:" is scanned, and a data URL is not', async () => {
    const file = 'data:image/png;base64,AAAA/4111111111111111/AAAA';
    respondWith(dialects.chat);
    for (const text of [`data: {"to": "${mail}"}`, `data:image/png;base64,AAAA is from ${mail}`]) {
      await chat({ messages: [user(text)] });
      assert.equal(plain(p.asked.at(-1).body.messages), plain([user(text.replace(mail, '<EMAIL>'))]));
    }
    const messages = [user(file), user([{ type: 'image_url', image_url: { url: file } }])];
    await chat({ messages });
    assert.deepEqual(p.asked.at(-1).body.messages, messages);
    const decoded = await streamed(['The meta', `data: ${mail}`, ' it is'].map((content) => ({ content })));
    assert.equal(plain(decoded.map((d) => d.content ?? '').join('')), '"The metadata: <EMAIL> it is"');
  });

  await t.test('tool arguments and results are scanned in keys, numbers and values identified by their key', async () => {
    const data = { name: mail, [mail]: [4111111111111111, 7.5], db: { password: 'Xk29fjq8Lp', port: 5432 }, ssn: '536904399', phones: ['4155552671'], order: '4155552671' };
    const left = JSON.stringify({ name: '<EMAIL>', '<EMAIL>': ['<CARD>', 7.5], db: { password: '<SECRET>', port: 5432 }, ssn: '<US_SSN>', phones: ['<PHONE>'], order: '4155552671' });
    const calls = { calls: [{ name: 'f', args: data }], end: 'calls' };
    respondWith(dialects.messages, calls);
    assert.equal(plain(dialects.messages.decode((await claude([user('x')])).text, false).calls[0].args), left);
    const back = await claude([user('x'), { role: 'assistant', content: [{ type: 'tool_use', id: 't', name: 'f', input: data }] }]);
    assert.equal(plain(p.asked.at(-1).body.messages[1].content[0].input), left);
    assert.deepEqual(dialects.messages.decode(back.text, false).calls[0].args[mail], ['4111111111111111', 7.5]);
    respondWith(dialects.gemini, calls);
    for (const spelled of ['functionResponse', 'function_response']) {
      await google({ [spelled]: { name: 'f', response: data } });
      assert.equal(plain(p.asked.at(-1).body.contents[0].parts[0][spelled].response), left);
    }
    respondWith(dialects.responses);
    await post('/v1/responses', { model: 'chat/m', prompt: { id: 'pmpt_theirs', variables: { name: mail } } });
    assert.equal(plain(p.asked.at(-1).body.prompt.variables), '{"name":"<EMAIL>"}');
  });

  await t.test('keys in tool arguments are not mistaken for protocol fields', async () => {
    const args = { delta: 'one two', logprobs: ['a', 1], content: 'no JSON' }, calls = { text: '', calls: [{ name: 'f', args }], end: 'calls' };
    respondWith(dialects.gemini, calls, true);
    assert.deepEqual(dialects.gemini.decode((await google({ text: 'x' }, 'streamGenerateContent?alt=sse')).text, true).calls[0].args, args);
    respondWith(dialects.messages, calls);
    assert.equal((await claude([user('x')], 'form')).status, 200);
  });

  await t.test('buffered text is flushed into the field that it came from', async () => {
    const shapes = [
      [(x) => ({ tool_calls: [{ index: 1, custom: { input: x } }] }), (d) => d.tool_calls?.[0].index === 1 && d.tool_calls[0].custom.input],
      [(x) => ({ function_call: { arguments: x } }), (d) => d.function_call?.arguments],
      [(x) => ({ audio: { transcript: x } }), (d) => d.audio?.transcript],
      ...['text', 'summary'].map((k) => [(x) => ({ reasoning_details: [{ type: `reasoning.${k}`, index: 1, [k]: x }] }), (d) => d.reasoning_details?.[0].index === 1 && d.reasoning_details[0][k]]),
      [(x) => ({ content: [{ type: 'text', text: x }] }), (d) => d.content?.[0].text],
      [(x) => ({ content: [{ type: 'thinking', thinking: [{ type: 'text', text: x }] }] }), (d) => d.content?.[0].thinking[0].text]];
    for (const [write, read] of shapes) {
      const decoded = await streamed(['To anna@exa', 'mple.de today'].map(write));
      assert.equal(plain(decoded.map((d) => read(d ?? {}) || '').join('')), '"To <EMAIL> today"', JSON.stringify(decoded));
    }
  });

  await t.test('an empty finish reason does not end the text', async () => {
    const decoded = await streamed([{ content: 'anna@exa' }, { content: 'mple.de' }], '');
    assert.equal(plain(decoded.map((d) => d.content ?? '').join('')), '"<EMAIL>"');
  });

  const gemini = (parts, finishReason) => ({ candidates: [{ index: 0, content: { role: 'model', parts }, finishReason }] });
  const askGoogle = (stream, name) => post(`/v1beta/models/google/m:${stream ? 'streamGenerateContent?alt=sse' : 'generateContent'}`, { contents: [{ role: 'user', parts: [{ text: 'x' }] }] }, name);
  const textIn = (text) => plain([...text.matchAll(/"(?:text|thinking|content)":"([^"]*)"/g)].map((m) => m[1]).join(''));

  await t.test('events are scanned with any line ending and with a byte order mark', async () => {
    const events = [gemini([{ text: 'To anna@exa' }]), gemini([{ text: 'mple.de today' }], 'STOP')].map((e) => `data: ${JSON.stringify(e)}`);
    for (const name of ['both', 'others']) for (const bom of ['', '\ufeff']) for (const end of ['\n\n', '\r\n\r\n', '\r\r', '\n\r']) {
      answer = `${bom}${events.join(end)}${end}`;
      assert.equal(textIn((await askGoogle(true, name)).text), '"To <EMAIL> today"', JSON.stringify([name, answer]));
    }
  });

  await t.test('the parts of a Gemini response are scanned as one text', async () => {
    const thought = { text: 'Hm', thought: true }, clean = [{ text: 'One wo' }, { text: 'rd' }];
    for (const name of ['both', 'others']) for (const stream of [false, true]) {
      const decoded = async (parts) => {
        answer = stream ? `data: ${JSON.stringify(gemini(parts, 'STOP'))}\r\n\r\n` : { body: gemini(parts, 'STOP') };
        return plain(JSON.parse((await askGoogle(stream, name)).text.replace(/^data: /, '')).candidates[0].content.parts);
      };
      assert.equal(await decoded([{ text: 'Tö ' }, { text: 'anna@' }, thought, { text: 'exa' }, { text: 'mple.de ü' }]), plain([{ text: 'Tö ' }, { text: '<EMAIL>' }, thought, { text: '' }, { text: ' ü' }]));
      assert.equal(await decoded(clean), plain(clean));
    }
    answer = { body: gemini([{ text: '{"a"' }, { text: ':1}' }], 'STOP') };
    assert.equal((await askGoogle(false, 'form')).status, 200);
  });

  await t.test('text in a content_block_start event is scanned', async () => {
    const event = (type, more) => `event: ${type}\ndata: ${JSON.stringify({ type, ...more })}\n\n`;
    for (const name of ['both', 'others']) for (const type of ['text', 'thinking']) for (const [first, ...rest] of [['To anna@exa', 'mple.de today'], [`To ${mail} today`]]) {
      answer = [event('message_start', { message: { id: 'm', content: [], usage: { input_tokens: 1, output_tokens: 1 } } }),
        event('content_block_start', { index: 0, content_block: { type, [type]: first } }),
        ...rest.map((x) => event('content_block_delta', { index: 0, delta: { type: `${type}_delta`, [type]: x } })),
        event('content_block_stop', { index: 0 }), event('message_delta', { delta: { stop_reason: 'end_turn' }, usage: { output_tokens: 1 } }), event('message_stop')].join('');
      const { text } = await post('/v1/messages', { model: 'claude/m', max_tokens: 9, messages: [user('x')], stream: true }, name);
      assert.equal(textIn(text), '"To <EMAIL> today"');
      assert.doesNotMatch(text, /"delta":\{"type":"(text|thinking)"/);
    }
  });

  const askAs = (d, model, stream, name) => post(d.pathOf ? d.pathOf(model, stream) : d.path, d.ask(model, { text: 'x' }, stream), name);

  await t.test('an empty response fails a schema check unless it has a tool call', async () => {
    const own = [[dialects.chat, 'chat/m'], [dialects.responses, 'chat/m'], [dialects.messages, 'claude/m'], [dialects.gemini, 'google/m']];
    for (const [d, model] of own) for (const stream of [false, true]) {
      for (const [a, refused] of [[{ text: '' }, true], [{ text: '', end: 'length' }, true], [{ text: '{}' }, false], [{ text: '', calls: [{ name: 'f', args: {} }], end: 'calls' }, false]]) {
        respondWith(d, { thoughts: d === dialects.gemini ? 'Hm' : undefined, ...a }, stream); // A stream needs at least one part.
        const { status, text } = await askAs(d, model, stream, 'form');
        assert.ok(refused ? /JSON Schema/.test(text) : status === 200 && !/JSON Schema/.test(text), `${d.name} ${JSON.stringify(a)}: ${text}`);
        if (refused) assert.doesNotMatch(text, /message_stop|response\.completed|finish_reason":"|finishReason/);
      }
    }
  });

  await t.test('an error finish reason is an error in every dialect and is not cached', async () => {
    for (const d of [dialects.messages, dialects.gemini, dialects.responses]) for (const reason of ['error', 'abort', 'insufficient_system_resource']) for (const stream of [false, true]) {
      answer = stream ? `${chunk({ content: 'Half' })}${chunk({}, reason)}data: [DONE]\n\n` : { body: { choices: [{ index: 0, message: { content: 'Half' }, finish_reason: reason }] } };
      const request = [d.pathOf ? d.pathOf('kept', stream) : d.path, d.ask('kept', { text: reason }, stream)];
      const ask = () => post(...request);
      let text = '', aborted = false;
      try {
        for await (const piece of (await send(...request)).body) text += Buffer.from(piece);
      } catch {
        aborted = true;
      }
      // As after any failure in a stream, only the Responses API has an event that ends it properly.
      assert.equal(aborted, stream && d !== dialects.responses);
      assert.match(text, /failed/);
      assert.doesNotMatch(text, /end_turn|STOP|response\.completed/);
      respondWith(dialects.chat, { text: 'Whole ' }, stream);
      assert.doesNotMatch((await ask()).text, /Half|failed/);
    }
  });

  await t.test('output checks apply only to what the model generated', async () => {
    const ask = (more) => post('/v1/responses', { model: 'chat/m', input: 'x', ...more }, 'words');
    const echo = { object: 'response', instructions: 'Never name Acme.', tools: [{ type: 'function', name: 'f', description: 'Asks Acme.' }] };
    for (const [text, status] of [['ok', 200], ['Acme', 403]]) {
      respondWith(dialects.responses, { text });
      Object.assign(answer.body, echo);
      assert.equal((await ask()).status, status);
    }
    respondWith(dialects.responses, {}, true);
    answer = answer.replaceAll('"object":"response"', JSON.stringify(echo).slice(1, -1));
    assert.match((await ask({ stream: true })).text, /response\.completed.*Never name Acme/);
    respondWith(dialects.chat, { text: '{}' });
    answer.body.provider = 'Acme';
    answer.body.choices[0].message.reasoning_details = [{ type: 'reasoning.text', text: 'I think.' }];
    assert.equal((await chat({}, 'words, form')).status, 200);
  });
});
