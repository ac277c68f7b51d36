// Tests compatibility with clients of other gateways, which change only their base URL and key. The requests are based on
// recordings of the real clients.
import assert from 'node:assert';
import { execFile } from 'node:child_process';
import net from 'node:net';
import test from 'node:test';
import { promisify } from 'node:util';
import { createOpenRouter } from '@openrouter/ai-sdk-provider';
import { OpenRouter } from '@openrouter/sdk';
import { generateText, streamText } from 'ai';
import OpenAI from 'openai';
import { Portkey } from 'portkey-ai';
import { Cluster } from '../lib/cluster.mjs';
import { provider } from '../lib/provider.mjs';
import { python } from '../lib/python.mjs';

async function world(t) {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  const url = cluster.gatewayUrl(cluster.nodes[0]);
  await cluster.apply({ kind: 'team', name: 'a', spec: {} });
  const key = (await cluster.key({ team: 'a' })).secret;
  const gone = net.createServer((socket) => socket.destroy());
  await new Promise((ok) => { gone.listen(0, '127.0.0.1', ok); });
  t.after(() => gone.close());
  const vendor = await provider(t, {
    '/embeddings': () => ({ object: 'list', model: 'e', data: [{ object: 'embedding', index: 0, embedding: [0.5, 0.25] }], usage: { prompt_tokens: 1, total_tokens: 1 } }),
    '/chat/': ({ body }) => ({ id: 'c', object: 'chat.completion', created: 0, model: body.model, usage: { prompt_tokens: 10, completion_tokens: 10, total_tokens: 20 },
      choices: [{ index: 0, message: { role: 'assistant', content: body.model }, finish_reason: 'stop' }] }) });
  const price = (name, usd) => ({ kind: 'model', name, spec: { input_usd_per_mtok: usd, output_usd_per_mtok: 2 * usd } });
  await cluster.until('the newest fields are taken', () => cluster.apply(
    { kind: 'provider', name: 'shop', spec: { dialect: 'openai', base_url: vendor.url } }, price('shop/dear', 10), price('shop/cheap', 1), price('shop/drained', 0.1),
    { kind: 'route', name: 'shops', spec: { targets: Object.entries({ unpriced: 100, dear: 100, cheap: 1, drained: 0 }).map(([model, weight]) => ({ provider: 'shop', model, weight })) } },
    { kind: 'route', name: 'polite', spec: { targets: [{ provider: 'sim', model: 'echo' }], transform: { prepend: [{ role: 'system', content: 'Be polite.' }] } } },
    { kind: 'route', name: 'kept', spec: { cache: { ttl: '1h' }, targets: [{ provider: 'shop', model: 'cheap' }] } }));
  await cluster.apply(
    { kind: 'provider', name: 'openai', spec: { dialect: 'openai', base_url: `${url}/v1`, api_key: { value: key } } },
    { kind: 'provider', name: 'gone', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${gone.address().port}/v1` } },
    { kind: 'route', name: 'smart', spec: { targets: [{ provider: 'sim', model: 'echo' }] } },
    { kind: 'route', name: 'backup', spec: { targets: [{ provider: 'sim', model: 'echo' }] } },
    { kind: 'route', name: 'broken', spec: { targets: [{ provider: 'gone', model: 'x' }] } },
    { kind: 'route', name: 'pc-fallback-1', spec: { targets: [{ provider: 'sim', model: 'echo' }] } });
  await cluster.until('the gateway knows the key and the routes', async () => {
    const r = await fetch(`${url}/v1/models`, { headers: { authorization: `Bearer ${key}` } });
    return r.status === 200 && (await r.text()).includes('pc-fallback-1');
  });
  const ask = async (path, headers, body) => {
    const r = await fetch(url + path, { method: 'POST', headers, body: JSON.stringify({ messages: [{ role: 'user', content: 'hi' }], ...body }) });
    const json = await r.json();
    return { status: r.status, headers: Object.fromEntries(r.headers), json, text: json.choices?.[0].message.content };
  };
  return { cluster, url, key, ask };
}

test('clients of other gateways work unchanged', async (t) => {
  const { cluster, url, key, ask } = await world(t);
  const bearer = { authorization: `Bearer ${key}` };

  await t.test("the Quorate key is found in any gateway's header, next to a provider credential", async () => {
    for (const headers of [{ 'x-portkey-api-key': key }, { 'helicone-auth': `Bearer ${key}` }, { 'cf-aig-authorization': `Bearer ${key}` }, { 'x-litellm-api-key': key }, { apikey: key }]) {
      const r = await ask('/v1/chat/completions', { authorization: 'Bearer sk-of-a-vendor', ...headers }, { model: 'smart' });
      assert.equal(r.status, 200, Object.keys(headers)[0]);
    }
    const other = (await cluster.key({ team: 'a' })).secret;
    await cluster.until('it is known', async () => (await ask('/v1/chat/completions', { authorization: `Bearer ${other}` }, { model: 'smart' })).status === 200);
    assert.equal((await ask('/v1/chat/completions', { ...bearer, 'x-api-key': other }, { model: 'smart' })).status, 401, 'two of ours');
    assert.equal((await ask('/v1/chat/completions', { authorization: 'Bearer sk-of-a-vendor' }, { model: 'smart' })).status, 401);
  });

  await t.test('the path prefixes of other gateways are accepted', async () => {
    const account = '0123456789abcdef0123456789abcdef';
    for (const [path, model] of [['/chat/completions', 'smart'], ['/api/v1/chat/completions', 'smart'], [`/v1/${account}/my/compat/chat/completions`, 'dynamic/smart'],
      [`/v1/${account}/my/openai/chat/completions`, 'sim/echo']]) {
      const r = await ask(path, bearer, { model });
      assert.deepEqual([r.status, r.text], [200, 'hi'], path);
    }
    for (const path of ['/models', '/api/v1/models']) assert.equal((await fetch(url + path, { headers: bearer })).status, 200, path);
    assert.equal((await ask('/v1/short/my/openai/chat/completions', bearer, { model: 'smart' })).status, 404);
  });

  await t.test('Portkey: config, provider and metadata headers are honoured', async () => {
    const portkey = { authorization: 'Bearer OPENAI_API_KEY', 'x-portkey-api-key': key, 'x-portkey-strict-open-ai-compliance': 'false' };
    assert.equal((await ask('/v1/chat/completions', portkey, { model: '@sim/echo' })).text, 'hi');
    assert.equal((await ask('/v1/chat/completions', { ...portkey, 'x-portkey-provider': '@sim' }, { model: 'echo' })).text, 'hi');
    assert.equal((await ask('/v1/chat/completions', { ...portkey, 'x-portkey-config': 'pc-fallback-1' }, { model: 'gpt-4o' })).text, 'hi');
    const config = { strategy: { mode: 'fallback' }, targets: [{ provider: '@gone', override_params: { model: 'x' } }, { provider: '@sim', override_params: { model: 'echo' } }], cache: { mode: 'simple' } };
    const r = await ask('/v1/chat/completions', { ...portkey, 'x-portkey-config': JSON.stringify(config), 'x-portkey-trace-id': 't1', 'x-portkey-metadata': '{"_user":"u1","env":"prod"}' }, { model: 'gpt-4o' });
    assert.deepEqual([r.status, r.text, r.headers['x-portkey-trace-id'], r.headers['x-portkey-last-used-option-index']], [200, 'hi', 't1', 'config.targets[1]']);
    assert.match(r.headers['x-quorate-ignored'], /x-portkey-config\.cache/);
    const unsafe = await ask('/v1/chat/completions', { ...portkey, 'x-portkey-config': JSON.stringify({ ...config, input_guardrails: ['gr1'] }) }, { model: 'gpt-4o' });
    assert.deepEqual([unsafe.status, unsafe.json.error.param], [400, 'x-portkey-config.input_guardrails']);
    const host = await ask('/v1/chat/completions', { ...portkey, 'x-portkey-custom-host': url }, { model: 'smart' });
    assert.deepEqual([host.status, host.json.error.param], [400, 'x-portkey-custom-host']);
  });

  await t.test('Portkey: ignored parameter overrides in a config are reported', async () => {
    const ignored = async (config) => (await ask('/v1/chat/completions', { ...bearer, 'x-portkey-config': JSON.stringify(config) }, { model: 'smart' })).headers['x-quorate-ignored'];
    const target = (more) => ({ provider: '@sim', override_params: { model: 'echo', ...more } });
    assert.equal(await ignored({ targets: [target()] }), undefined);
    assert.equal(await ignored({ targets: [target({ temperature: 0 }), target({ max_tokens: 5 })] }), 'x-portkey-config.override_params');
    assert.equal(await ignored({ override_params: { model: 'other' } }), 'x-portkey-config.override_params');
    assert.equal(await ignored({ ...target(), default_params: { seed: 1 }, drop_params: ['user'] }), 'x-portkey-config.default_params, x-portkey-config.drop_params');
  });

  await t.test('path prefixes and headers also select the target for Anthropic and Google clients', async () => {
    const ways = [['/v1/0123456789abcdef0123456789abcdef/my/shop', {}, 'cheap'], ['', { 'x-portkey-provider': '@shop' }, 'cheap'], ['', { 'x-portkey-config': 'kept' }, 'shop/dear']];
    const post = async (path, headers, body) => {
      const r = await fetch(url + path, { method: 'POST', headers: { ...bearer, ...headers }, body: JSON.stringify(body) });
      return { status: r.status, type: r.headers.get('content-type'), text: await r.text() };
    };
    const messages = [{ role: 'user', content: 'who?' }], contents = [{ parts: [{ text: 'who?' }] }];
    for (const [prefix, headers, model] of ways) {
      for (const [path, body] of [['/v1/messages', { model, max_tokens: 9, messages }], [`/v1beta/models/${model}:generateContent`, { contents }]]) {
        const r = await post(prefix + path, headers, body);
        assert.equal(r.status, 200, r.text);
        assert.match(r.text, /"text":"cheap"/);
      }
    }
    for (const [path, body] of [['/v1/messages', { model: 'echo', max_tokens: 9, messages, stream: true }], ['/v1beta/models/echo:streamGenerateContent?alt=sse', { contents }]]) {
      for (const headers of [{ 'x-portkey-provider': '@sim' }, { 'x-portkey-config': 'polite' }]) assert.match((await post(path, headers, body)).type, /event-stream/);
    }
  });

  await t.test('OpenRouter: model fallbacks, provider preferences and cost reporting work', async () => {
    const r = await ask('/api/v1/chat/completions', { ...bearer, 'http-referer': 'https://app.example', 'x-title': 'My app' },
      { model: 'broken', models: ['nobody/has-it', 'smart:nitro'], provider: { order: ['sim'], allow_fallbacks: true, sort: 'latency' }, session_id: 's1', usage: { include: true }, transforms: ['middle-out'] });
    assert.deepEqual([r.status, r.text], [200, 'hi']);
    assert.equal(typeof r.json.usage.cost, 'number');
    assert.match(r.headers['x-quorate-ignored'], /transforms/);
    const zdr = await ask('/api/v1/chat/completions', bearer, { model: 'smart', provider: { zdr: true } });
    assert.equal(zdr.status, 400);
    assert.match(zdr.json.error.message, /the label zdr/);
    const only = await ask('/api/v1/chat/completions', bearer, { model: 'smart', provider: { only: ['azure'] } });
    assert.equal(only.status, 400);
  });

  await t.test('LiteLLM: fallbacks work, and the cost is in the header that its SDK reads', async () => {
    const r = await ask('/chat/completions', { ...bearer, 'x-litellm-tags': 'a,b', 'x-litellm-timeout': '9' },
      { model: 'broken', fallbacks: ['backup'], user: 'u1', cache: { ttl: 60, 'no-cache': true }, metadata: { tags: ['x'], session_id: 's1' }, num_retries: 2 });
    assert.deepEqual([r.status, r.text, typeof r.headers['x-litellm-response-cost']], [200, 'hi', 'string']);
  });

  await t.test('the Portkey and OpenRouter SDKs work', async () => {
    const messages = [{ role: 'user', content: 'one two three four five' }];
    const portkey = new Portkey({ apiKey: key, baseURL: `${url}/v1`, config: { strategy: { mode: 'loadbalance' }, targets: [{ provider: '@sim', weight: 0.7 }, { provider: '@sim', weight: 0.3 }] } });
    const whole = await portkey.chat.completions.create({ model: 'echo', messages });
    assert.equal(whole.choices[0].message.content, messages[0].content);
    assert.equal(whole.getHeaders()['retry-attempt-count'], '0');
    let text = '';
    for await (const part of await portkey.chat.completions.create({ model: 'echo', messages, stream: true })) text += part.choices[0]?.delta.content ?? '';
    assert.equal(text, messages[0].content);

    const router = new OpenRouter({ apiKey: key, serverURL: `${url}/api/v1`, retryConfig: { strategy: 'none' } });
    const chatRequest = { model: 'broken', models: ['smart'], messages, provider: { order: ['sim'] } };
    const answer = await router.chat.send({ chatRequest });
    assert.equal(answer.choices[0].message.content, messages[0].content);
    text = '';
    for await (const part of await router.chat.send({ chatRequest: { ...chatRequest, stream: true } })) text += part.choices[0]?.delta.content ?? '';
    assert.equal(text, messages[0].content);
    const { result } = await router.models.list();
    assert.ok(result.data.some((m) => m.id === 'smart'));
    const response = await router.responses.send({ responsesRequest: { model: 'smart', input: 'hi' } });
    assert.equal(response.output[0].content[0].text, 'hi');
    assert.deepEqual((await router.embeddings.generate({ requestBody: { model: 'shop/e', input: 'x' } })).data[0].embedding, [0.5, 0.25]);
  });

  await t.test('OpenRouter: max_price and sorting by price work', async () => {
    const shop = (preferences, model = 'shops') => ask('/api/v1/chat/completions', bearer, { model, provider: preferences });
    for (const preferences of [{ max_price: { prompt: '1', completion: '2' } }, { max_price: { completion: 19.99 } }, { sort: 'price' }, { sort: { by: 'price' } }]) {
      assert.equal((await shop(preferences)).text, 'cheap', JSON.stringify(preferences));
    }
    assert.equal((await shop({}, 'shops:floor')).text, 'cheap');
    for (const most of [{ prompt: '0.01' }, { prompt: 'little' }, { prompt: -1 }, { image: '1' }, 5]) {
      const r = await shop({ max_price: most });
      assert.equal(r.status, 400, JSON.stringify(most));
      assert.match(r.json.error.message, /provider\.max_price/);
    }
  });

  await t.test("OpenRouter's provider for the AI SDK works", async () => {
    const router = createOpenRouter({ apiKey: key, baseURL: `${url}/api/v1`, headers: { 'X-Title': 'My app' }, extraBody: { transforms: ['middle-out'], session_id: 's1' } });
    const settings = { user: 'u9', usage: { include: true }, plugins: [{ id: 'response-healing' }], provider: { sort: 'latency' } };
    const whole = await generateText({ model: router('broken', { ...settings, models: ['shop/dear'] }), prompt: 'hi', maxRetries: 0 });
    assert.deepEqual([whole.text, whole.usage.totalTokens, whole.providerMetadata.openrouter.usage.cost], ['dear', 20, 0.0003]);
    const stream = streamText({ model: router('smart', settings), prompt: 'one two three', maxRetries: 0 });
    assert.deepEqual([await stream.text, await stream.finishReason], ['one two three', 'stop']);
    assert.equal(typeof (await stream.providerMetadata).openrouter.usage.cost, 'number');
  });

  await t.test('the OpenAI SDK works with Helicone and Cloudflare headers', async () => {
    const chat = async (path, defaultHeaders, model, header) => {
      const client = new OpenAI({ apiKey: 'sk-of-a-vendor', baseURL: url + path, defaultHeaders, maxRetries: 0 });
      const { data, response } = await client.chat.completions.create({ model, temperature: 0, messages: [{ role: 'user', content: path }] }).withResponse();
      return `${data.choices[0].message.content} ${response.headers.get(header)}`;
    };
    const helicone = { 'Helicone-Auth': `Bearer ${key}`, 'Helicone-Cache-Enabled': 'true', 'Helicone-Session-Id': 's1', 'Helicone-Omit-Request': 'true' };
    const cloudflare = { 'cf-aig-authorization': `Bearer ${key}`, 'cf-aig-metadata': '{"team": "a"}', 'cf-aig-max-attempts': '3', 'cf-aig-collect-log': 'false' };
    const prefix = '/v1/0123456789abcdef0123456789abcdef/my';
    assert.equal(await chat('/v1', helicone, 'y/gone,dear/shop', 'helicone-fallback-index'), 'dear 1');
    assert.equal(await chat(`${prefix}/shop`, cloudflare, 'dear', 'cf-aig-step'), 'dear 0');
    for (const status of ['MISS', 'HIT']) {
      assert.equal(await chat('/v1', helicone, 'kept', 'helicone-cache'), `cheap ${status}`);
      assert.equal(await chat(`${prefix}/compat`, cloudflare, 'dynamic/kept', 'cf-aig-cache-status'), `cheap ${status}`);
    }
  });

  await t.test('the LiteLLM and Portkey Python SDKs work', async (s) => {
    const program = python('clients');
    if (!program) return s.skip('needs both from PyPI, which script/test --only python-clients installs');
    const { stdout } = await promisify(execFile)(program, [`${import.meta.dirname}/../lib/compat.py`], { env: { GATEWAY: url, KEY: key, LITELLM_LOCAL_MODEL_COST_MAP: 'True' } });
    return assert.deepEqual(JSON.parse(stdout.trim().split('\n').at(-1)), {
      litellm: { fallback: 'dear', cost: 0.0003, openai: 'one two', stream: 'one two', responses: 'hi', embedding: [0.5, 0.25], openrouter: 'cheap' },
      portkey: { fallback: 'dear', option: 'config.targets[1]', trace: 't1', slug: 'one two', stream: 'one two', responses: 'hi', embedding: [0.5, 0.25] } });
  });

  await t.test('a request that opts out of logging is refused if its team records content', async () => {
    await cluster.apply({ kind: 'team', name: 'recorded', spec: { record_content: true } });
    const auth = { authorization: `Bearer ${(await cluster.key({ team: 'recorded' })).secret}` };
    await cluster.until('the key is known', async () => (await ask('/v1/chat/completions', { ...auth, 'cf-aig-collect-log': 'true' }, { model: 'smart' })).status === 200);
    for (const [name, value] of [['helicone-omit-request', 'true'], ['helicone-omit-response', 'true'], ['cf-aig-collect-log', 'false'], ['x-portkey-debug', 'false']]) {
      const r = await ask('/v1/chat/completions', { ...auth, [name]: value }, { model: 'smart' });
      assert.deepEqual([r.status, r.json.error?.param], [400, name]);
    }
  });

  await t.test('Helicone: the user and property headers select budgets', async () => {
    await cluster.apply({ kind: 'budget', name: 'u1', spec: { match: { user: 'u1', 'tag.env': 'prod' }, unit: 'requests', limit: 1, window: { every: 'day' } } });
    const headers = { authorization: 'Bearer sk-of-a-vendor', 'helicone-auth': `Bearer ${key}`, 'helicone-user-id': 'u1', 'helicone-property-env': 'prod', 'helicone-cache-enabled': 'true', 'helicone-unheard-of': 'x' };
    await cluster.until('the budget holds them', async () => (await ask('/v1/chat/completions', headers, { model: 'smart' })).status === 429);
    const free = await ask('/v1/chat/completions', { ...headers, 'helicone-user-id': 'u2' }, { model: 'smart' });
    assert.equal(free.status, 200);
    assert.match(free.headers['x-quorate-ignored'], /helicone-unheard-of/);
    assert.ok(free.headers['helicone-id']);
  });

  await t.test("fallbacks cannot bypass a key's model allowlist", async () => {
    const narrow = (await cluster.key({ team: 'a', models: ['broken'] })).secret;
    const auth = { authorization: `Bearer ${narrow}` };
    await cluster.until('the key is known', async () => (await ask('/chat/completions', auth, { model: 'broken' })).status !== 401);
    const r = await ask('/chat/completions', auth, { model: 'broken', fallbacks: ['smart'] });
    assert.notEqual(r.status, 200);
  });
});
