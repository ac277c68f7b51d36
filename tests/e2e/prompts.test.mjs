// Tests stored prompts: versions, labels, and the different ways in which clients refer to them.
import assert from 'node:assert';
import test from 'node:test';
import OpenAI from 'openai';
import { OpenRouter } from '@openrouter/sdk';
import { Portkey } from 'portkey-ai';
import { provider, world } from './lib/provider.mjs';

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
