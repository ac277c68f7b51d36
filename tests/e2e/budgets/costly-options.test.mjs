// Declares each costly option in every place in which the newest SDKs allow it, and checks that a hard budget refuses the request
// or covers the vendor's bill. The vendor has its own list of what is free, and knows nothing of the gateway's tables.
import assert from 'node:assert';
import { once } from 'node:events';
import path from 'node:path';
import test from 'node:test';
import WebSocket from 'ws';
import { dialects } from '../lib/dialects.mjs';
import { provider, world } from '../lib/provider.mjs';
import { mainRequests } from '../lib/sdk-fields.mjs';
import { loadShapes, probes } from '../lib/sdk-types.mjs';

const LIMIT_USD = 2, COSTLY_TOKENS = 2000000;
const clientTools = /^(function|custom|namespace|local_shell|shell|apply_patch|computer|browser|bash|text_editor|memory|wait|functionDeclarations|computerUse)(_|$)/;
const user = { role: 'user', content: 'Hi' };
const openai = { path: '/v1/responses', base: { model: 'openai/gpt-5.6-sol', max_output_tokens: 100 }, list: 'input', first: user };
const claude = { path: '/v1/messages', base: { model: 'anthropic/claude-opus-5-5', max_tokens: 100 }, list: 'messages', first: user };
const apis = {
  responses: openai, betaResponses: openai, messages: claude, betaMessages: claude,
  gemini: { path: '/v1beta/models/gemini/gemini-3.5-flash:generateContent', base: { generationConfig: { maxOutputTokens: 100 } }, list: 'contents', first: { parts: [{ text: 'Hi' }] } },
  interactions: { path: '/v1beta/interactions', base: { model: 'openai/gpt-5.6-sol', store: false, generation_config: { max_output_tokens: 100 } }, list: 'input', first: { type: 'user_input', content: [{ type: 'text', text: 'Hi' }] } },
};
const shapes = loadShapes({ ...mainRequests, interactions: ['@google/genai', 'Interactions.CreateModelInteractionParamsNonStreaming'] },
  path.resolve(import.meta.dirname, '../../../build/npm-vendor-sdks'));

// Returns the option that the probe at @at declares, and whether it costs more than tokens.
function optionAt(api, at) {
  const tool = api === 'gemini' ? /^tools\[\]\.\{Tool\}\.(\w+)/.exec(at) : /(?:^tools\[\]|[._]tools\[\]|definition)(?:\.\{\w+\})?\.type=(\w+)$/.exec(at);
  if (tool) return { name: tool[1], isCostly: !clientTools.test(tool[1]) };
  const other = /(?:^|\.)(reasoning\.(?:mode=pro|experimental\.persistent)|environment\.\{container_auto\}\.type|mcp_servers\[\]\.type)/.exec(at);
  return other && { name: other[1], isCostly: true };
}

// Yields one request for each option in each place.
function* requestsOf(api) {
  const { base, list, first } = apis[api], seen = new Set();
  for (const { path: at, value } of probes(shapes[api], { skip: (p) => /^tool_choice|mcp_list_tools|mcp_tool_listing|removed_tools/.test(p) })) {
    const option = optionAt(api, at), member = /^\w+/.exec(at)[0], key = api === 'gemini' ? option?.name : at;
    if (!option || seen.has(key)) continue;
    seen.add(key);
    yield { at, ...option, isInItem: member === list, body: { ...base, [member]: value[member], [list]: member === list ? [first, ...[value[list]].flat(), first] : [first] } };
  }
}

test('costly options in every place', { timeout: 300000 }, async (t) => {
  let current, billedTokens = 0;
  const reply = (api) => ({ body }) => {
    const isAsked = current.isCostly && new RegExp(`${current.name.split(/[.=[]/)[0]}|search`, 'i').test(JSON.stringify(body));
    const usage = { input: isAsked ? COSTLY_TOKENS : 2, cached: 0, output: 1 };
    billedTokens += usage.input;
    return { body: JSON.parse(dialects[api].answer({ text: 'Hi', end: 'stop', usage }, false).body) };
  };
  const mock = await provider(t, { input_tokens: () => ({ input_tokens: 2 }), count_tokens: () => ({ input_tokens: 2 }), '/responses': reply('responses'), '/messages': reply('messages'), ':generateContent': reply('gemini') });
  const { cluster, url, secret } = await world(t, {
    openai: { vendor: 'openai', base_url: `${mock.url}/v1`, behaves_as: 'openai', api_key: 'k' },
    anthropic: { vendor: 'anthropic', base_url: mock.url, behaves_as: 'anthropic', api_key: 'k' },
    gemini: { dialect: 'gemini', base_url: mock.url, behaves_as: 'gemini', api_key: 'k' },
  });
  await cluster.apply({ kind: 'budget', name: 'a', spec: { match: { team: 'a' }, unit: 'usd', limit: LIMIT_USD, window: { every: 'once' } } });
  await cluster.caughtUp();
  const headers = { authorization: `Bearer ${secret}`, 'anthropic-version': '2023-06-01' };

  // Google's SDK lets a function have no name, and no model can call such a one.
  const named = (key, value) => (value?.type === 'function' ? { name: 'f', ...value } : value);
  async function overHttp(api, body) {
    const r = await fetch(url + apis[api].path, { method: 'POST', headers, body: JSON.stringify(body, named) });
    return { isServed: r.ok, text: await r.text() };
  }
  async function overSocket(api, body) {
    const socket = new WebSocket(`${url.replace('http', 'ws')}/v1/responses`, { headers });
    await once(socket, 'open');
    socket.send(JSON.stringify({ type: 'response.create', ...body }));
    const text = String((await once(socket, 'message'))[0]);
    socket.close();
    return { isServed: JSON.parse(text).type !== 'error', text };
  }

  for (const [api, send] of [...Object.keys(apis).map((name) => [name, overHttp]), ['responses', overSocket]]) {
    await t.test(`${api} ${send.name}`, async (sub) => {
      const all = [...requestsOf(api)].filter((q) => q.isCostly || send === overHttp);
      assert.ok(all.filter((q) => q.isCostly).length >= 3, 'the SDK has changed its form');
      assert.ok(['messages', 'gemini'].includes(api) || all.some((q) => q.isCostly && q.isInItem), 'no item declares anything');
      let served = 0;
      for (current of all) {
        const { isServed, text } = await send(api, current.body);
        assert.ok(billedTokens < COSTLY_TOKENS, `${current.at} has passed the budget`);
        assert.ok(current.isCostly || !/hard budget/.test(text), `${current.at} is free: ${text}`);
        served += isServed;
      }
      assert.ok(served > 0 || send === overSocket, 'nothing was served');
      sub.diagnostic(`${all.length} requests, ${all.filter((q) => q.isCostly).length} costly, ${served} served`);
    });
  }
});
