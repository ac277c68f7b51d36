// What guardrails refuse, replace and put back, for every client, whole and streamed.
import assert from 'node:assert';
import http from 'node:http';
import test from 'node:test';
import { dialects } from './lib/dialects.mjs';
import { world } from './lib/provider.mjs';

const usage = { input: 12, cached: 0, output: 5 };
const card = '4111 1111 1111 1111';

// Answers with the words of the last text, the letters of a stream one by one; what it was sent is kept.
async function parrot(t, dialect) {
  const asked = [];
  const server = http.createServer(async (req, res) => {
    const parts = [];
    for await (const p of req) parts.push(p);
    const bytes = Buffer.concat(parts).toString();
    const seen = dialect.asked(JSON.parse(bytes), req.url);
    asked.push({ bytes, ...seen });
    const text = seen.text.split('\n').filter(Boolean).at(-1).replace('CARD', card).replace('ESCAPED', 'bob\\u0040example.com');
    const { type, body } = dialect.answer({ text: `You said: ${text}`, calls: seen.tools ? [{ name: 'weather', args: { city: text } }] : undefined, end: seen.tools ? 'calls' : 'stop', usage }, seen.stream);
    res.writeHead(200, { 'content-type': type }).end(body);
  });
  await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
  t.after(() => { server.close(); server.closeAllConnections(); });
  return { asked, url: dialect.base(`http://127.0.0.1:${server.address().port}`) };
}

test('guardrails', { timeout: 60000 }, async (t) => {
  const chat = await parrot(t, dialects.chat), claude = await parrot(t, dialects.messages);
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
    return { status: r.status, raw: text, cache: r.headers.get('x-quorate-cache'), ...(r.status === 200 ? d.hear(text, stream) : { error: JSON.parse(text).error }) };
  };
  await cluster.until('the guardrails are known', async () => {
    const seen = await Promise.all([secret, agent].map((key) => ask(dialects.chat, 'chat/m', { text: 'AKIAIOSFODNN7EXAMPLE' }, false, key)));
    return seen[0].status === 403 && /must not/.test(seen[1].text);
  });
  const clients = [dialects.chat, dialects.messages, dialects.responses, dialects.gemini];

  for (const d of clients) for (const [name, p] of [['chat', chat], ['claude', claude]]) for (const stream of [false, true]) {
    await t.test(`${d.name} asks ${name}${stream ? ', streamed' : ''}: the provider sees no address, the client its own`, async () => {
      const text = `Write to anna@example.com or +49 30 9639 5682.`;
      const heard = await ask(d, `${name}/m`, { text, tools: true }, stream);
      assert.equal(heard.status, 200, heard.raw);
      const { bytes } = p.asked.at(-1);
      assert.match(bytes, /Write to <EMAIL_[0-9a-f]{8}> or <PHONE_[0-9a-f]{8}>\./);
      assert.doesNotMatch(bytes, /anna|9639/);
      assert.equal(heard.text, `You said: ${text}`);
      assert.deepEqual(heard.calls, [{ name: 'weather', args: { city: text } }]);
    });
    await t.test(`${d.name} asks ${name}${stream ? ', streamed' : ''}: a card in the answer is replaced`, async () => {
      const heard = await ask(d, `${name}/m`, { text: 'CARD and more' }, stream);
      assert.match(heard.text, /^You said: <CARD_[0-9a-f]{8}> and more$/);
    });
  }

  await t.test('a value with quotes leaves the arguments of tools what they are', async () => {
    const text = 'Say "good \\ day" twice.';
    for (const d of clients) for (const stream of [false, true]) {
      const heard = await ask(d, 'chat/m', { text, tools: true }, stream);
      assert.match(chat.asked.at(-1).bytes, /Say <TEXT_[0-9a-f]{8}> twice/);
      assert.deepEqual(heard.calls, [{ name: 'weather', args: { city: text } }]);
    }
  });

  await t.test('escapes in JSON within a text hide nothing, and the others stay', async () => {
    const json = '{"to":"anna\\u0040example.com","from":"J\\u00FCrgen"}';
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

  await t.test('a refusal says what and where', async () => {
    for (const d of clients) {
      const { status, error } = await ask(d, 'chat/m', { text: 'my AKIAIOSFODNN7EXAMPLE', history: [] }, true);
      assert.equal(status, 403);
      assert.match(error.message, /guardrail secrets does not let this request pass: secret in (messages|input|contents)\.\d/);
    }
    const before = chat.asked.length;
    const tool = await ask(dialects.chat, 'chat/m', { text: 'x', history: [{ calls: [{ name: 'f', args: {}, result: 'about Project  X' }] }] }, false);
    assert.match(tool.error.message, /text in messages\.3/);
    const beside = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: '{"model":"chat/m","messages":[{"role":"user","content":"x"}],"prediction":{"type":"content","content":"AKIAIOSFODNN7EXAMPLE"}}' });
    assert.equal((await beside.json()).error.param, 'prediction');
    assert.equal(chat.asked.length, before);
  });

  await t.test('an answer that may not pass ends in an error', async () => {
    const split = (d, stream) => ask(d, 'chat/m', { text: 'hello' }, stream);
    assert.equal((await split(dialects.chat, false)).status, 200);
    await cluster.apply(guard('said', [{ type: 'list', words: ['you said'] }], { on: ['output'], match: { team: 'a' } }));
    await cluster.until('it is known', async () => (await split(dialects.chat, false)).status === 403);
    for (const d of clients) {
      const heard = await split(d, true);
      assert.match(JSON.stringify(heard), /guardrail said/);
      assert.doesNotMatch(heard.raw, /You said|"Y"/);
    }
    await cluster.admin('DELETE', 'guardrails/said');
    await cluster.until('it is gone', async () => (await split(dialects.chat, false)).status === 200);
  });

  await t.test('a refusal can be an ordinary answer', async () => {
    for (const d of clients) for (const stream of [false, true]) {
      const heard = await ask(d, 'chat/m', { text: 'my AKIAIOSFODNN7EXAMPLE' }, stream, agent);
      assert.deepEqual([heard.status, heard.text, heard.end], [200, 'I must not read secrets.', 'stop'], heard.raw);
    }
  });

  await t.test('what is kept has placeholders; who gets it has its own values', async () => {
    for (const stream of [false, true]) {
      const first = await ask(dialects.chat, 'kept', { text: 'I am anna@example.com' }, stream);
      const again = await ask(dialects.chat, 'kept', { text: 'I am anna@example.com' }, stream);
      assert.deepEqual([first.cache, again.cache], ['miss', 'hit']);
      assert.equal(again.text, 'You said: I am anna@example.com');
      assert.equal((await ask(dialects.chat, 'kept', { text: 'I am bert@example.com' }, stream)).cache, 'miss');
    }
  });

  await t.test('what cannot work is refused when it is written', async () => {
    const refused = async (checks, more, why) => assert.rejects(cluster.apply(guard('bad', checks, more)), why);
    await refused([{ type: 'pi' }], {}, /spec\.checks\.0\.type/);
    await refused([{ type: 'regex', deny: ['a(b'] }], {}, /guardrail bad: spec\.checks\.0: a\(b: /);
    await refused([{ type: 'secrets' }, { type: 'regex', deny: ['a.*b'] }], { on }, /spec\.checks\.1: a\.\*b: may find more than/);
    await refused([{ type: 'regex' }], {}, /needs deny/);
    await refused([{ type: 'secrets' }], { match: { provider: 'chat' } }, /match\.provider/);
  });
});
