// Tests stored prompts: versions, labels, and the different ways in which clients refer to them.
import assert from 'node:assert';
import test from 'node:test';
import OpenAI from 'openai';
import { OpenRouter } from '@openrouter/sdk';
import { Portkey } from 'portkey-ai';
import { provider, world } from '../lib/provider.mjs';

const text = (body) => (typeof body.input === 'string' ? body.input : (body.messages ?? body.input).map((m) => `${m.role}: ${typeof m.content === 'string' ? m.content : m.content.map((c) => c.text).join('')}`).join('\n'));
const answer = ({ body }) => {
  const content = `${body.temperature ?? '-'} ${text(body)}`;
  if (!body.stream) return { id: 'x', object: 'chat.completion', created: 1, model: body.model, choices: [{ index: 0, message: { role: 'assistant', content }, finish_reason: 'stop' }], usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 } };
  const chunk = (delta, finish_reason = null) => `data: ${JSON.stringify({ id: 'x', object: 'chat.completion.chunk', created: 1, model: body.model, choices: [{ index: 0, delta, finish_reason }] })}\n\n`;
  return `${chunk({ role: 'assistant', content })}${chunk({}, 'stop')}data: [DONE]\n\n`;
};

test('stored prompts are versioned and served to every client', { timeout: 60000 }, async (t) => {
  const chat = await provider(t, { '/chat/completions': answer });
  const { cluster, url, secret } = await world(t, { chat: { dialect: 'openai', base_url: `${chat.url}/v1` } });
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  const hello = (greeting, more = {}) => ({ kind: 'prompt', name: 'hello', spec: {
    aliases: ['pp-hello-123', 'pmpt_abc'], model: 'smart', params: { temperature: 0.2 },
    messages: [{ role: 'system', content: 'Be "brief".' }, { role: 'user', content: `${greeting} {{name}}` }], ...more } });
  await cluster.apply({ kind: 'route', name: 'smart', spec: { targets: [{ provider: 'chat', model: 'm' }] } }, hello('Hello', { labels: { production: 1 } }));
  const bearer = { authorization: `Bearer ${secret}` };
  const ask = async (path, body, headers = bearer) => {
    const r = await fetch(url + path, { method: 'POST', headers, body: JSON.stringify(body) });
    const json = await r.json();
    return { status: r.status, json, text: json.choices?.[0].message.content, error: json.error?.message };
  };
  const first = '0.2 system: Be "brief".\nuser: Hello Ada';
  const variables = { name: 'Ada' };
  await cluster.until('it is known', async () => (await ask('/v1/prompts/hello/completions', { variables })).status === 200);

  await t.test('variable values are inserted literally', async () => {
    const odd = '"}], {{name}} \\ \n 😀';
    assert.equal((await ask('/v1/prompts/hello/completions', { variables: { name: odd } })).text, first.replace('Ada', odd));
    assert.equal((await ask('/v1/prompts/hello/completions', { variables: { name: 7 } })).text, first.replace('Ada', '7'));
    const lacks = await ask('/v1/prompts/hello/completions', {});
    assert.deepEqual([lacks.status, lacks.error], [400, 'The prompt hello requires the variable name as a string.']);
    assert.equal((await ask('/v1/prompts/other/completions', {})).status, 404);
  });

  await t.test('changing the text creates a new version, and labels point to versions', async () => {
    await cluster.apply(hello('Goodbye', { labels: { production: 1, staging: 2 } }));
    const output = async (which) => (await ask(`/v1/prompts/pp-hello-123${which}/completions`, { variables })).text;
    await cluster.until('version 2 is known', async () => (await output('@2'))?.includes('Goodbye'));
    const second = first.replace('Hello', 'Goodbye');
    assert.deepEqual(await Promise.all(['', '@production', '@1', '@staging', '@latest'].map(output)), [first, first, first, second, second]);
    assert.match((await ask('/v1/prompts/hello@9/completions', { variables })).error, /has no version 9/);
    const { revision, spec } = await cluster.admin('GET', 'prompts/hello');
    assert.deepEqual([spec.version, Object.keys(spec.versions)], [2, ['1']]);
    await cluster.apply({ kind: 'prompt', name: 'hello', spec });
    assert.equal((await cluster.admin('GET', 'prompts/hello')).revision, revision, 'what was read changes nothing');
  });

  await t.test('quoratectl moves labels', async () => {
    const label = async (...words) => { const { code, out, err } = await cluster.ctl('prompt', 'label', 'hello', ...words); return [code, err || out.trim().split(/\n/).slice(1).map((l) => l.split(/\s+/).join('='))]; };
    assert.deepEqual(await label(), [0, ['production=1', 'staging=2']]);
    assert.deepEqual(await label('production=2', 'staging='), [0, ['production=2']]);
    assert.match((await label('production=9'))[1], /version 9 does not exist; the latest is 2/);
    assert.deepEqual([(await label('production'))[0], (await label('=1'))[0], (await label('a=b'))[0]], [2, 2, 2]);
    assert.deepEqual(await label('production=1', 'staging=2'), [0, ['production=1', 'staging=2']]);
  });

  await t.test('an invalid prompt is refused when it is applied', async () => {
    const refused = (resource, why) => assert.rejects(cluster.apply(resource), why);
    await refused(hello('Goodbye', { labels: { production: 3 } }), /prompt hello: spec\.labels: production: version 3 does not exist; the latest is 2/);
    await refused(hello('Goodbye', { versions: { 1: { messages: [{ role: 'user', content: 'other' }] } } }), /spec\.versions\.1: .*versions never change/);
    await refused(hello('{{#if name}}'), /only \{\{name\}\} variables are supported/);
    await refused(hello('Hi', { labels: { 7: 1 } }), /not all digits/);
  });

  await t.test('the Portkey SDK can run and render prompts', async () => {
    const portkey = new Portkey({ apiKey: secret, baseURL: `${url}/v1` });
    const whole = await portkey.prompts.completions.create({ promptID: 'pp-hello-123', variables });
    assert.equal(whole.choices[0].message.content, first);
    let output = '';
    for await (const part of await portkey.prompts.completions.create({ promptID: 'pp-hello-123@staging', variables, temperature: 0.7, stream: true })) output += part.choices[0]?.delta.content ?? '';
    assert.equal(output, first.replace('Hello', 'Goodbye').replace('0.2', '0.7'));
    const { success, data } = await portkey.prompts.render({ promptID: 'pp-hello-123', variables });
    assert.deepEqual([success, data.model, data.messages[1].content], [true, 'smart', 'Hello Ada']);
  });

  await t.test("the OpenAI SDK's prompt objects resolve to stored prompts", async () => {
    const openai = new OpenAI({ apiKey: secret, baseURL: `${url}/v1`, maxRetries: 0 });
    const prompt = { id: 'pmpt_abc', version: '2', variables };
    const one = await openai.responses.create({ prompt });
    assert.equal(one.output_text, '0.2 system: Be "brief".\nuser: Goodbye Ada');
    const two = await openai.responses.create({ prompt: { id: 'pmpt_abc', variables: { name: { type: 'input_text', text: 'Bob' } } }, input: 'And you?', model: 'chat/other' });
    assert.match(two.output_text, /Hello Bob.*And you\?$/s);
    assert.equal(chat.asked.at(-1).body.model, 'other');
    await assert.rejects(openai.responses.create({ prompt: { id: 'pmpt_unknown' } }), /Prompt "pmpt_unknown" not found, and the request names no model/);
  });

  await t.test('OpenRouter presets and LiteLLM prompt IDs resolve to stored prompts', async () => {
    await cluster.apply({ kind: 'prompt', name: 'brief', spec: { model: 'smart', messages: [{ role: 'system', content: 'Be brief.' }] } });
    const router = new OpenRouter({ apiKey: secret, serverURL: `${url}/api/v1`, retryConfig: { strategy: 'none' } });
    const messages = [{ role: 'user', content: 'Hi' }];
    const send = async (model) => (await router.chat.send({ chatRequest: { model, messages } })).choices[0].message.content;
    await cluster.until('it is known', async () => (await send('@preset/brief')) !== '');
    assert.equal(await send('@preset/brief'), '- system: Be brief.\nuser: Hi');
    assert.equal(await send('chat/other@preset/brief'), '- system: Be brief.\nuser: Hi');
    assert.equal(chat.asked.at(-1).body.model, 'other');
    await assert.rejects(send('@preset/unknown'), (e) => e.statusCode === 404 && e.message === 'Prompt "unknown" not found.' && e.error.metadata.code === 'invalid_request');
    for (const path of ['/chat/completions', '/v1/chat/completions']) {
      assert.equal((await ask(path, { model: 'chat/other@preset/brief', messages })).text, '- system: Be brief.\nuser: Hi');
      const lite = await ask(path, { model: 'chat/m', messages, prompt_id: 'hello', prompt_variables: variables, prompt_version: 2 });
      assert.equal(lite.text, '0.2 system: Be "brief".\nuser: Goodbye Ada\nuser: Hi');
    }
  });

  await t.test('a route transforms requests in every client dialect', async () => {
    await cluster.apply({ kind: 'route', name: 'polite', spec: { targets: [{ provider: 'chat', model: 'm' }],
      transform: { prepend: [{ role: 'system', content: 'Be "polite".' }], append: [{ role: 'user', content: 'Now.' }], set: { temperature: 0.5 }, default: { top_p: 0.9 }, drop: ['seed'] } } });
    const want = '0.5 system: Be "polite".\nuser: Hi\nuser: Now.';
    const messages = [{ role: 'user', content: 'Hi' }];
    await cluster.until('it is known', async () => (await ask('/v1/chat/completions', { model: 'polite', messages })).status === 200);
    assert.equal((await ask('/v1/chat/completions', { model: 'polite', seed: 1, temperature: 1, messages })).text, want);
    const { body } = chat.asked.at(-1);
    assert.deepEqual([body.top_p, 'seed' in body], [0.9, false]);
    const post = async (path, request) => (await fetch(url + path, { method: 'POST', headers: bearer, body: JSON.stringify(request) })).json();
    const output = (v) => JSON.stringify(v).replace(/\\n/g, ' ');
    for (const answer of [await post('/v1/responses', { model: 'polite', input: 'Hi' }), await post('/v1/messages', { model: 'polite', max_tokens: 9, system: 'x', messages }),
      await post('/v1beta/models/polite:generateContent', { contents: [{ role: 'user', parts: [{ text: 'Hi' }] }] })]) {
      assert.match(output(answer), /system: Be \\+"polite\\+"\..*user: Hi.*Now\./);
    }
  });

  const store = (name, messages, more = {}) => cluster.apply({ kind: 'prompt', name, spec: { model: 'smart', messages, ...more } });
  const user = (content) => ({ role: 'user', content });
  const sent = () => chat.asked.at(-1).body;
  const limits = () => Object.entries(sent()).filter(([key]) => key.startsWith('max_')).map(([, value]) => value);
  const everyApi = (model, more = {}) => [
    ['/v1/chat/completions', { model, messages: [user('Hi')], max_completion_tokens: 900, ...more }],
    ['/v1/responses', { model, input: 'Hi', max_output_tokens: 900, ...more }],
    ['/v1/messages', { model, messages: [user('Hi')], max_tokens: 900, ...more }],
    [`/v1beta/models/${model}:generateContent`, { contents: [{ role: 'user', parts: [{ text: 'Hi' }] }], generationConfig: { maxOutputTokens: 900 }, ...more }]];

  await t.test('variables may be named in any script', async () => {
    await store('scripts', [user('{{商品}} {{ größe }} {{\u3000नाम}} {{…}}')]);
    assert.equal((await ask('/v1/prompts/scripts/completions', { variables: { 商品: 'a', größe: 'b', नाम: 'c' } })).text, '- user: a b c {{…}}');
    assert.match((await ask('/v1/prompts/scripts/completions', {})).error, /requires the variable 商品/);
  });

  await t.test('a placeholder is replaced by the messages of a variable', async () => {
    await store('talk', [{ type: 'chatmessage', role: 'system', content: 'Be brief.' }, { type: 'placeholder', name: 'history' }, user('{{q}}')]);
    const history = [user('{{q}}'), { role: 'assistant', content: 'No.' }];
    await ask('/v1/prompts/talk/completions', { variables: { history, q: 'Why?' } });
    assert.deepEqual(sent().messages, [{ role: 'system', content: 'Be brief.' }, ...history, user('Why?')]);
    for (const wrong of [undefined, 'text', [{ content: 'x' }]]) {
      assert.match((await ask('/v1/prompts/talk/completions', { variables: { history: wrong, q: '' } })).error, /history as a list of messages/);
    }
  });

  await t.test('a prompt includes others, and follows their labels', async () => {
    const tag = (name, which = 'label=production') => `@@@langfusePrompt:name=${name}|${which}@@@`;
    const headers = { authorization: `Bearer ${(await cluster.key({ team: 'a', can: ['read', 'prompts'] })).secret}` };
    const create = (name, prompt, labels = ['production']) => ask('/api/public/v2/prompts', { name, prompt, labels }, headers);
    const read = async (path) => { const r = await fetch(url + path, { headers }); return r.ok ? r.json() : r.status; };
    await cluster.until('the key is known', async () => (await create('rules', 'No "advice".\n')).status === 201);
    await create('tone', `${tag('rules')}Greet {{name}}.`);
    assert.equal((await create('main', `${tag('tone', 'version=1')} Go.`)).status, 201);
    assert.equal((await read('/api/public/v2/prompts/main')).prompt, 'No "advice".\nGreet {{name}}. Go.');
    assert.equal((await read('/api/public/v2/prompts/main?resolve=false')).prompt, `${tag('tone', 'version=1')} Go.`);
    await create('rules', 'New. ');
    assert.equal((await ask('/v1/prompts/main/completions', { model: 'smart', variables })).text, '- user: New. Greet Ada. Go.');
    assert.equal((await read('/v1/prompts/main/latest')).data.template.messages[0].content, 'New. Greet {{name}}. Go.');
    assert.match((await create('rules', tag('main'))).error, /includes rules in a cycle/);
    assert.match((await create('other', tag('rules', 'label=staging'))).error, /includes rules@staging, which does not exist/);
    assert.match((await create('other', tag('talk', 'version=1'))).error, /not a single text/);
    assert.match((await create('other', '@@@langfusePrompt:rules@@@')).error, /has a tag that is not/);

    await cluster.apply({ kind: 'team', name: 'b', spec: {} });
    await store('theirs', [user('Secret.')], { team: 'b' });
    await store('thief', [user(tag('theirs', 'version=1'))]);
    assert.match((await ask('/v1/prompts/thief/completions', {})).error, /includes theirs@1, which does not exist/);
    assert.equal(await read('/v1/prompts/talk/latest'), 400, 'Phoenix has no placeholders');

    await create('draft', 'Not reviewed.', ['staging']);
    assert.equal(await read('/api/public/v2/prompts/draft'), 404);
    assert.equal((await read('/api/public/v2/prompts/draft?label=staging')).prompt, 'Not reviewed.');
  });

  await t.test('prompt_id works alike in every API, and the request has one token limit', async () => {
    const system = { role: 'system', content: 'Greet {{name}}.' };
    const params = { temperature: 0.3, max_tokens: 50 };
    await store('only-system', [system], { params, labels: { staging: 1 } });
    await store('examples', [system, user('A'), { role: 'assistant', content: 'B' }], { params, labels: { staging: 1 } });
    for (const [id, between] of [['only-system', ''], ['examples', 'user: A\nassistant: B\n']]) {
      for (const [path, body] of everyApi('smart', { prompt_id: id, prompt_label: 'staging', prompt_variables: variables })) {
        const { status, error } = await ask(path, body);
        assert.equal(status, 200, `${path}: ${error}`);
        assert.deepEqual([text(sent()), sent().temperature, limits()], [`system: Greet Ada.\n${between}user: Hi`, 0.3, [900]], path);
        assert.doesNotMatch(JSON.stringify(sent()), /prompt_|cache_control/);
      }
    }
    await ask('/v1/messages', { model: 'smart', max_tokens: 9, system: 'Own.', messages: [user('Hi')], prompt_id: 'only-system', prompt_variables: variables });
    assert.match(text(sent()), /^system: Greet Ada\..*Own\.\nuser: Hi$/s);
    assert.match((await ask('/v1/completions', { model: 'smart', prompt: 'Hi', prompt_id: 'brief' })).error, /is a conversation/);
  });

  await t.test('a transform merges parameters by meaning in every API', async () => {
    for (const [name, transform, want] of [['set', { set: { max_tokens: 50, max_output_tokens: 50, temperature: 0.1 } }, 50], ['default', { default: { max_tokens: 50, temperature: 0.1 } }, 900]]) {
      await cluster.apply({ kind: 'route', name, spec: { targets: [{ provider: 'chat', model: 'm' }], transform } });
      for (const [path, body] of everyApi(name)) {
        assert.equal((await ask(path, body)).status, 200, path);
        assert.deepEqual([limits(), sent().temperature], [[want], 0.1], `${name} ${path}`);
      }
    }
  });

  await t.test("a prompt cannot bypass a key's model allowlist", async () => {
    const narrow = (await cluster.key({ team: 'a', models: ['chat/other'] })).secret;
    const auth = { authorization: `Bearer ${narrow}` };
    await cluster.until('the key is known', async () => (await ask('/v1/prompts/hello/completions', { variables }, auth)).status !== 401);
    assert.equal((await ask('/v1/prompts/hello/completions', { variables }, auth)).status, 403);
  });

  await t.test('a new version and its label take effect atomically under load', async () => {
    const seen = new Set();
    let busy = true;
    const load = Promise.all(Array.from({ length: 8 }, async () => { while (busy) seen.add((await ask('/v1/prompts/pair/completions', {})).text); }));
    const put = (n) => cluster.apply({ kind: 'prompt', name: 'pair', spec: { model: 'smart', params: { temperature: n / 10 }, messages: [{ role: 'user', content: `${n}` }], labels: { production: n } } });
    for (let n = 1; n <= 9; n++) await put(n);
    await cluster.until('the last one is seen', async () => seen.has('0.9 user: 9'));
    busy = false;
    await load;
    seen.delete(undefined); // Requests from before the prompt existed have no text.
    for (const one of seen) assert.match(one, /^0\.(\d) user: \1$/);
  });
});
