// Tests the charges for hosted tools, unusual usage reports and Bedrock's model names, and how profiles are shown and updated.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';

const M = 1000000;
const SONNET = 'anthropic.claude-sonnet-4-5-20250929-v1:0';
const sse = (events) => events.map((e) => `${e.type ? `event: ${e.type}\n` : ''}data: ${JSON.stringify(e)}\n\n`).join('');

test('charges and profiles', async (t) => {
  let extra; // What the current case adds to the provider's response.
  const response = () => ({ id: 'r', object: 'response', status: 'completed', model: 'm', output: [], usage: { input_tokens: 0, output_tokens: 0 }, ...extra });
  const gemini = () => ({ candidates: [{ content: { role: 'model', parts: [{ text: 'Hi' }] }, finishReason: 'STOP', groundingMetadata: { webSearchQueries: extra.queries } }],
    usageMetadata: extra.usage ?? { promptTokenCount: 0 } });
  const vendor = await provider(t, {
    '/responses': ({ body }) => (body.stream
      ? sse([...response().output.map((item) => ({ type: 'response.output_item.done', item })), { type: 'response.completed', response: response() }])
      : { body: response() }),
    ':streamGenerateContent': () => sse([gemini()]),
    ':generateContent': gemini,
    '/converse': () => ({ output: { message: { role: 'assistant', content: [{ text: 'Hi' }] } }, stopReason: 'end_turn', usage: { inputTokens: M / 10, outputTokens: 0 } }),
    '/chat/completions': () => ({ id: 'c', object: 'chat.completion', choices: [{ index: 0, message: { role: 'assistant', content: 'Hi' }, finish_reason: 'stop' }], ...extra }),
    '/v1/': () => ({ object: 'list', data: [{ index: 0, embedding: [0.5], relevance_score: 0.5 }], ...extra }),
  });
  const { cluster, url } = await world(t, {
    o: { dialect: 'openai', base_url: `${vendor.url}/v1`, prices: 'openai', responses: true },
    g: { dialect: 'gemini', base_url: vendor.url, prices: 'gemini' },
    b: { dialect: 'bedrock', base_url: vendor.url, prices: 'bedrock' },
  });
  await cluster.until('the newest fields are accepted', () => cluster.apply(
    { kind: 'model', name: 'o/own', spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 10, file_search_usd: 0, container_usd: 0.5 } }));

  let teams = 0;
  async function newTeam(budget) {
    const team = `t${teams++}`;
    await cluster.apply({ kind: 'team', name: team, spec: {} }, ...(budget ? [{ kind: 'budget', name: team, spec: { match: { team }, unit: 'usd', window: { every: 'day' }, ...budget } }] : []));
    const headers = { authorization: `Bearer ${(await cluster.key({ team })).secret}`, 'x-quorate-include-cost': '1' };
    await cluster.until('the key is known', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers })).status === 200);
    const post = async (route, body) => {
      const r = await fetch(url + route, { method: 'POST', headers, body: JSON.stringify(body) });
      const text = await r.text();
      return { status: r.status, text, cost: Number(r.headers.get('x-quorate-cost-usd') ?? text.match(/"cost":([\d.]+)/)?.[1]) };
    };
    return { team, post };
  }
  const { post } = await newTeam();
  async function costs(usd, route, body) {
    const r = await post(route, body);
    assert.equal(r.status, 200, r.text);
    assert.equal(r.cost, usd, r.text);
  }
  const chat = (model, more) => ({ model, messages: [{ role: 'user', content: 'Hi' }], ...more });

  const search = (type) => ({ type: 'web_search_call', action: { type } });
  const code = { type: 'code_interpreter_call', container_id: 'cntr_1' };
  const image = { output: [{ type: 'image_generation_call' }], tool_usage: { image_gen: { input_tokens: 1000, output_tokens: 7000, output_tokens_details: { image_tokens: 7000 } } } };
  const hosted = [
    // [title, model, tools, response, cost in USD]
    ['opening a page is free', 'gpt-5', [{ type: 'web_search' }], { output: [search('search'), search('open_page')] }, 0.01],
    ['file search is billed by call', 'gpt-5', [{ type: 'file_search' }], { output: [{ type: 'file_search_call' }, { type: 'file_search_call' }] }, 0.005],
    ['code is billed by container', 'gpt-5', [{ type: 'code_interpreter' }], { output: [code, code] }, 0.03],
    ['a larger container costs more', 'gpt-5', [{ type: 'code_interpreter', container: { type: 'auto', memory_limit: '4g' } }], { output: [code] }, 0.12],
    ['a resource sets the fees', 'own', [], { output: [code, { type: 'file_search_call' }] }, 0.5],
    ['an image has the price of the model that the tool names', 'gpt-5', [{ type: 'image_generation', model: 'gpt-image-2' }], image, 0.215],
    ['an image has the price of the default model', 'gpt-5', [{ type: 'image_generation' }], image, 0.285],
  ];
  for (const [title, model, tools, reported, usd] of hosted) {
    await t.test(title, async () => {
      extra = reported;
      for (const stream of [false, true]) await costs(usd, '/v1/responses', { model: `o/${model}`, input: 'Hi', tools, stream });
    });
  }

  await t.test('Gemini 3 bills each query, and Gemini 2.5 each prompt', async () => {
    extra = { queries: ['a', 'b', 'c'] };
    for (const stream of [false, true]) {
      await costs(0.042, '/v1/chat/completions', chat('g/gemini-3-flash-preview', { web_search_options: {}, stream }));
      await costs(0.035, '/v1/chat/completions', chat('g/gemini-2.5-flash', { web_search_options: {}, stream }));
    }
  });

  await t.test('cached audio is counted once, at its own price', async () => {
    const audio = (tokenCount) => [{ modality: 'AUDIO', tokenCount }];
    extra = { usage: { promptTokenCount: 300000, cachedContentTokenCount: 100000, promptTokensDetails: audio(200000), cacheTokensDetails: audio(100000) } };
    await costs(0.043, '/v1/chat/completions', chat('g/gemini-2.5-flash-lite')); // Text 0.01, audio 0.03, cached audio 0.003.
  });

  await t.test('a total alone is input for embeddings and reranking', async () => {
    extra = { usage: { total_tokens: M } };
    await costs(1, '/v1/embeddings', { model: 'o/own', input: 'boat' });
    await costs(1, '/v1/rerank', { model: 'o/own', query: 'boat', documents: ['a'] });
  });

  await t.test('a total alone, or an image without its tokens, is an unconfirmed estimate', async () => {
    const soft = await newTeam({ limit: 5, mode: 'soft' });
    extra = { usage: { total_tokens: 20 } };
    assert.equal((await soft.post('/v1/chat/completions', chat('o/own'))).cost, 0.000047);
    extra = { output: [{ type: 'image_generation_call', quality: 'low' }] };
    assert.equal((await soft.post('/v1/responses', { model: 'o/gpt-5', input: 'Hi' })).cost, 0.01632);
    const row = await cluster.until('both are reported', async () => {
      const { rows } = await cluster.admin('GET', `usage?by=team&filter=team=${soft.team}`);
      return rows[0]?.requests === 2 && rows[0];
    });
    assert.equal(Number(row.unconfirmed_usd), 0.016367);
  });

  await t.test('a hard budget refuses every hosted tool', async () => {
    const hard = await newTeam({ limit: 5, mode: 'hard' });
    const before = vendor.asked.length;
    const requests = [
      ...['web_search', 'file_search', 'code_interpreter', 'image_generation'].map((type) => ['/v1/responses', { model: 'o/gpt-5', input: 'Hi', tools: [{ type }] }]),
      ['/v1/responses', { model: 'o/gpt-5', input: 'Hi', tools: [{ type: 'shell', environment: { type: 'container_auto' } }] }],
      ['/v1/chat/completions', chat('g/gemini-3-flash-preview', { web_search_options: {} })],
      ['/v1beta/models/g/gemini-3-flash-preview:generateContent', { contents: [{ parts: [{ text: 'Hi' }] }], tools: [{ googleSearch: {} }] }],
    ];
    for (const [route, body] of requests) assert.match((await hard.post(route, body)).text, /no upper bound/, JSON.stringify(body));
    assert.equal(vendor.asked.length, before);
  });

  await t.test("Bedrock's regional ids and ARNs have their own price", async () => {
    await costs(0.3, '/v1/chat/completions', chat(`b/global.${SONNET}`));
    await costs(0.36, '/v1/chat/completions', chat(`b/us-gov.${SONNET}`));
    await costs(0.33, '/v1/chat/completions', chat(`b/arn:aws:bedrock:ap-south-1:123456789012:inference-profile/apac.${SONNET}`));
  });

  const describe = async (name) => (await cluster.ctl('describe', 'model', name)).out;

  await t.test('describe model shows each setting with its source', async () => {
    assert.match(await describe('o/gpt-5.4'), /^effort_with_tools +rules +false$/m);
    assert.match(await describe('o/gpt-4o'), /^retirement_date +built in +\d{4}-\d\d-\d\d$/m);
    await cluster.apply({ kind: 'model', name: 'o/prod', spec: { same_as: 'openai/gpt-5.4', profile: { efforts: ['low', 'high'] } } });
    const out = await cluster.until('the resource is in use', async () => { const text = await describe('o/prod'); return /PROFILE/.test(text) && text; });
    for (const line of [/same_as: "?openai\/gpt-5.4/, /^family +gpt$/m, /^efforts +model +low,high$/m, /^effort_with_tools +rules +false$/m]) assert.match(out, line);
    assert.equal((await cluster.ctl('describe', 'model', 'o/nothing')).code, 1);
  });

  await t.test('prices import updates profiles', async () => {
    const file = path.join(cluster.dir, 'list.json');
    fs.writeFileSync(file, JSON.stringify({ 'gpt-5.4': { litellm_provider: 'openai', input_cost_per_token: 1e-6, output_cost_per_token: 1e-6, supports_forced_tool_use: false } }));
    const r = await cluster.ctl('prices', 'import', file);
    assert.deepEqual([r.code, r.err], [0, '']);
    await cluster.until('the list is in use', async () => /^forced_tool_use +LiteLLM +false$/m.test(await describe('o/prod')));
  });

  await t.test('apply warns about a retired model', async () => {
    const file = path.join(cluster.dir, 'route.yaml');
    fs.writeFileSync(file, 'kind: route\nname: old\nspec: {targets: [{provider: o, model: o1}]}\n');
    const r = await cluster.ctl('apply', '-f', file);
    assert.equal(r.code, 0, r.err);
    assert.match(r.err, /route old: o\/o1 was due to be retired on 2026-10-23: use gpt-\S+ instead/);
  });
});
