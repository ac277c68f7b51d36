// Tests guardrails that call external services in the LiteLLM, Portkey and OpenAI formats, or a judge model through the gateway.
import assert from 'node:assert';
import http from 'node:http';
import test from 'node:test';
import { dialects } from '../lib/dialects.mjs';
import { provider, world } from '../lib/provider.mjs';

// The provider echoes the last message. As a judge, it reports whether the text is about cats.
const flat = ({ content }) => (typeof content === 'string' ? content : content.map((c) => c.text).join(''));
const echo = ({ body }) => {
  const last = flat(body.messages.at(-1));
  const content = /^You check texts/.test(flat(body.messages[0])) ? (/cat/.test(last) ? 'Yes.' : 'no') : `You said: ${last}`;
  const chat = dialects.chat.answer({ text: content, end: 'stop', usage: { input: 5, cached: 0, output: 3 } }, body.stream);
  return body.stream ? chat.body : JSON.parse(chat.body);
};

test('guardrails can call external services', { timeout: 90000 }, async (t) => {
  const chat = await provider(t, { '/chat/completions': echo });
  const services = await provider(t, {
    '/beta/litellm_basic_guardrail_api': ({ body }) => (body.texts.some((x) => x.includes('bad')) ? { action: 'BLOCKED', blocked_reason: 'a bad word' }
      : body.texts.some((x) => x.includes('secret')) ? { action: 'GUARDRAIL_INTERVENED', texts: body.texts.map((x) => x.replace('secret', '***')) } : { action: 'NONE' }),
    '/portkey': ({ body }) => {
      const side = body.eventType === 'beforeRequestHook' ? 'request' : 'response';
      const json = JSON.parse(JSON.stringify(body[side].json).replace('private', '---'));
      return { verdict: !body[side].text.includes('bad'), transformedData: { [side]: { json } } };
    },
    '/mute': () => ({ results: [{}] }),
    '/unscored': () => ({ results: [{ flagged: true }] }),
    '/moderations': ({ body }) => ({ results: body.input.map((x) => ({ flagged: x.includes('bad'), categories: { hate: x.includes('bad') }, category_scores: { hate: x.includes('rude') ? 0.6 : 0.1 } })) }),
    '/broken': () => ({ status: 500, body: {} }),
  });
  const silent = http.createServer(() => {}); // Accepts requests and never responds.
  await new Promise((ok) => { silent.listen(0, '127.0.0.1', ok); });
  t.after(() => { silent.close(); silent.closeAllConnections(); });
  const { cluster, url, secret } = await world(t, { chat: { dialect: 'openai', base_url: `${chat.url}/v1` }, moderation: { dialect: 'openai', base_url: `${services.url}/v1`, api_key: { value: 'sk-of-the-service-1234' } } });
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  const ask = async (text, { stream = false, guards, d = dialects.chat, key = secret, history } = {}) => {
    const r = await fetch(`${url}${d.pathOf ? d.pathOf('chat/m', stream) : d.path}`, { method: 'POST', headers: { authorization: `Bearer ${key}`, ...d.headers, ...(guards && { 'x-quorate-guardrails': guards }) }, body: JSON.stringify(d.ask('chat/m', { text, history }, stream)) });
    const raw = await r.text();
    return { status: r.status, raw, ...(r.status === 200 ? d.decode(raw, stream) : { error: JSON.parse(raw).error.message }) };
  };
  const asked = (name, checks, on = ['input']) => ({ kind: 'guardrail', name, spec: { asked: true, on, checks } });
  const webhook = (more) => ({ type: 'webhook', url: services.url, timeout: '60s', ...more });
  const dead = { type: 'webhook', url: `http://127.0.0.1:${silent.address().port}`, timeout: '50ms' };
  await cluster.apply(
    asked('lite', [webhook()], ['input', 'output']), asked('portkey', [webhook({ format: 'portkey', url: `${services.url}/portkey` })], ['input', 'output']),
    asked('flagged', [{ type: 'webhook', format: 'openai', provider: 'moderation', timeout: '60s' }]), asked('scored', [{ type: 'webhook', format: 'openai', provider: 'moderation', score: 0.5, timeout: '60s' }]),
    asked('cats', [{ type: 'judge', model: 'chat/judge', question: 'Is it about cats?' }], ['input', 'output']), asked('counts', [webhook({ action: 'log' })], ['input', 'output']),
    asked('dead', [dead]), asked('dead-open', [{ ...dead, on_error: 'open' }]), asked('dead-log', [{ ...dead, action: 'log' }]), asked('dead-out', [dead], ['output']),
    ...['mute', 'unscored'].map((name) => asked(name, [webhook({ url: `${services.url}/${name}`, format: 'openai', score: 0.5 })])),
    asked('broken', [webhook({ url: `${services.url}/broken`, format: 'portkey' })]));
  await cluster.until('the guardrails are known', async () => (await ask('hi', { guards: 'broken' })).status === 503);
  const clients = [dialects.chat, dialects.messages, dialects.responses, dialects.gemini];

  await t.test('a client can request additional guardrails by name', async () => {
    assert.equal((await ask('bad')).status, 200);
    const unknown = await ask('hi', { guards: 'lite, other' });
    assert.deepEqual([unknown.status, unknown.error], [400, 'Guardrail "other" not found.']);
    const litellm = async (path, guardrails) => (await fetch(url + path, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ model: 'chat/m', messages: [{ role: 'user', content: 'bad' }], guardrails }) })).status;
    for (const path of ['/chat/completions', '/v1/chat/completions']) {
      assert.deepEqual([await litellm(path, ['lite']), await litellm(path, ['lite', 'other'])], [403, 400]);
    }
    const named = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}`, 'x-quorate-guardrails': 'lite' }, body: JSON.stringify({ model: 'chat/m', messages: [{ role: 'user', content: 'bad' }] }) });
    assert.equal((await named.json()).error.param, null); // An external service reports no location.
    assert.equal(await litellm('/v1/chat/completions', ['other']), 200); // Left to the provider.
    const config = JSON.stringify({ input_guardrails: ['lite'], provider: '@chat' });
    const portkey = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { 'x-portkey-api-key': secret, 'x-portkey-config': config }, body: JSON.stringify({ model: 'm', messages: [{ role: 'user', content: 'bad' }] }) });
    assert.equal(portkey.status, 446);
  });

  await t.test('each service is called in its own format, for every client dialect', async () => {
    for (const d of clients) for (const stream of [false, true]) {
      const refused = await ask('a bad thing', { d, stream, guards: 'lite' });
      assert.deepEqual([refused.status, /guardrail lite blocked this request: a bad word/.test(refused.error)], [403, true], refused.raw);
      assert.equal((await ask('my secret plan', { d, stream, guards: 'lite' })).text, 'You said: my *** plan');
      assert.equal((await ask('my private plan', { d, stream: false, guards: 'portkey' })).text, 'You said: my --- plan');
      assert.equal((await ask('a bad thing', { d, stream, guards: 'portkey' })).status, 403);
    }
    assert.match((await ask('bad', { guards: 'flagged' })).error, /: hate in/);
    assert.equal((await ask('rude', { guards: 'flagged' })).status, 200);
    assert.equal((await ask('rude', { guards: 'scored' })).status, 403);
    assert.equal(services.asked.find((a) => a.url.includes('moderations')).headers.authorization, 'Bearer sk-of-the-service-1234');
  });

  await t.test('a moderation response without a verdict is an error; without scores, its verdict is used', async () => {
    assert.equal((await ask('hi', { guards: 'mute' })).status, 503);
    assert.equal((await ask('hi', { guards: 'unscored' })).status, 403);
  });

  await t.test('an allowed host that could never match is refused', () =>
    assert.rejects(cluster.apply(asked('links', [{ allow_hosts: ['https://example.com'], type: 'urls' }])), /allow_hosts\.0: expected a host/));

  await t.test('a judge model is called through the gateway', async () => {
    assert.equal((await ask('dogs', { guards: 'cats' })).status, 200);
    assert.match((await ask('my cat', { guards: 'cats' })).error, /flagged by the judge model/);
    const judged = chat.asked.filter((a) => a.body.model === 'judge').length;
    assert.ok(judged >= 2);
    await ask('dogs', { guards: 'cats' });
    assert.equal(chat.asked.filter((a) => a.body.model === 'judge').length, judged, 'what has passed is not judged again');
    const narrow = (await cluster.key({ team: 'a', models: ['chat/m'] })).secret;
    await cluster.until('the key is known', async () => (await ask('x', { key: narrow })).status === 200);
    assert.equal((await ask('birds', { key: narrow, guards: 'cats' })).status, 200, "the judge need not be among the key's models");
  });

  await t.test('an unresponsive service fails open or closed as configured', async () => {
    for (const stream of [false, true]) {
      assert.equal((await ask('hi', { guards: 'dead', stream })).status, 503);
      assert.equal((await ask('hi', { guards: 'dead-open', stream })).text, 'You said: hi');
      assert.equal((await ask('hi', { guards: 'dead-log', stream })).text, 'You said: hi');
    }
    assert.equal((await ask('hi', { guards: 'dead-out' })).status, 503);
    assert.doesNotMatch((await ask('hi', { guards: 'dead-out', stream: true })).raw, /You said/);
  });

  await t.test('responses and streams are held until they pass, unless the check only logs', async () => {
    await cluster.apply(asked('said', [webhook()], ['output']), asked('changed', [webhook()], ['output']));
    await cluster.until('it is known', async () => (await ask('hi', { guards: 'said' })).status === 200);
    for (const d of clients) for (const stream of [false, true]) {
      const refused = await ask('a bad thing', { d, stream, guards: 'said' });
      assert.match(refused.raw, /guardrail said blocked the response: a bad word/);
      assert.doesNotMatch(refused.raw, /You said/);
      assert.equal((await ask('my secret plan', { d, stream, guards: 'said' })).text, 'You said: my *** plan');
      assert.equal((await ask('a bad thing', { d, stream, guards: 'counts' })).text, 'You said: a bad thing');
    }
  });

  await t.test('too many external checks cause an error instead of being skipped', async () => {
    const many = Array.from({ length: 32 }, () => webhook({ action: 'log' }));
    await cluster.apply(asked('a-many', many), asked('b-many', many));
    assert.equal((await ask('a bad one of many', { guards: 'a-many, b-many' })).status, 200);
    assert.match((await ask('a bad one of more', { guards: 'a-many, b-many, lite' })).error, /too many external checks/);
  });

  await t.test('JSON Schema checks and regular expressions with lookaround work', async () => {
    const schema = { type: 'object', required: ['n'], properties: { n: { type: 'integer', minimum: 1 } }, additionalProperties: false };
    await cluster.apply(asked('form', [{ type: 'json_schema', schema }], ['output']), asked('around', [{ type: 'regex', deny: ['(\\w)\\1\\1', 'pass(?!age)'], action: 'redact' }], ['input', 'output']));
    const askWithSchema = (text, stream) => ask(text, { stream, guards: 'form' });
    await cluster.until('they are known', async () => (await askWithSchema('x', false)).status === 403 && (await ask('x', { guards: 'around' })).status === 200);
    assert.match((await askWithSchema('x', false)).error, /does not match the JSON Schema/);
    assert.match((await askWithSchema('x', true)).raw, /does not match the JSON Schema/);
    for (const stream of [false, true]) assert.match((await ask('passage pass aaab', { stream, guards: 'around' })).text, /^You said: passage <TEXT_[0-9a-f]{8}> <TEXT_[0-9a-f]{8}>b$/);
    await assert.rejects(cluster.apply(asked('bad', [{ type: 'json_schema', schema: { properties: { a: { $ref: 'other.json' } } } }], ['output'])), /checks\.0: schema: \$ref: expected a reference within this schema/);
    await assert.rejects(cluster.apply(asked('bad', [{ type: 'json_schema', schema }])), /on: \[output\]/);
    await assert.rejects(cluster.apply(asked('bad', [{ type: 'webhook' }])), /needs url or provider/);
    await assert.rejects(cluster.apply(asked('bad', [{ type: 'webhook', provider: 'nobody' }])), /provider nobody, which does not exist/);
  });
});
