// Replays recorded traffic of real vendors. Each response must reach the official SDK of every other API with its text, tool calls,
// sources, ending and usage, and its signatures must return. Each request must be valid in every other API, or be refused.
import assert from 'node:assert';
import test from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import Anthropic from '@anthropic-ai/sdk';
import { GoogleGenAI } from '@google/genai';
import OpenAI from 'openai';
import { provider, world } from '../lib/provider.mjs';
import { documentsOf, loadRecordings, summarize, withoutRecordings } from '../lib/recordings.mjs';
import { loadShapes } from '../lib/sdk-types.mjs';
import { SAMPLING } from '../lib/strict/anthropic.mjs';
import { REQUEST } from '../lib/strict/bedrock.mjs';
import { blocks, conform, need, sameSet, shape } from '../lib/strict/check.mjs';
import { clients } from '../lib/strict/clients.mjs';
import { withDefaults } from '../lib/strict/openai.mjs';
import { TYPES } from '../lib/strict/vendors.mjs';

const ONLY = new RegExp(process.env.ONLY ?? ''); // Selects recordings by name.
const MODELS = { chat: 'gpt-4.1', responses: 'gpt-5.4', messages: 'claude-sonnet-4-6', gemini: 'gemini-3.5-flash', converse: 'us.anthropic.claude-sonnet-4-6' };

function modelOf({ api, vendor, model }) {
  const isNamed = api !== 'responses' && model !== 'm' && /^[\w./:@-]+$/.test(model);
  if (api === 'chat' && vendor === 'openrouter') return `openrouter/${isNamed ? model : 'openrouter/auto'}`;
  return `${api}/${isNamed ? model : MODELS[api]}`;
}

// Each function takes a request body, and returns the documents that the SDK makes of the response.
function sdksOf(url, apiKey) {
  const openai = new OpenAI({ baseURL: `${url}/v1`, apiKey, maxRetries: 0 }), anthropic = new Anthropic({ baseURL: url, apiKey, maxRetries: 0, timeout: 60000 });
  const { models } = new GoogleGenAI({ apiKey, httpOptions: { baseUrl: url } });
  return {
    async chat(body, stream) {
      if (!stream) return [await openai.chat.completions.create(body)];
      const deltas = [];
      const completion = await openai.chat.completions.stream({ ...body, stream_options: { include_usage: true } })
        .on('chunk', (chunk) => deltas.push(structuredClone(chunk.choices[0]?.delta ?? {}))).finalChatCompletion();
      assert.ok(deltas.filter((d) => d.annotations).length <= 1, 'the SDK cannot merge several lists of citations');
      // The SDK does not know this extension, so clients collect it themselves.
      completion.choices[0].message.reasoning_details = deltas.flatMap((d) => d.reasoning_details ?? []);
      return [completion];
    },
    responses: async (body, stream) => (stream ? Array.fromAsync(openai.responses.stream(body)) : [await openai.responses.create(body)]),
    messages: async (body, stream) => [await (stream ? anthropic.messages.stream(body).finalMessage() : anthropic.messages.create(body))],
    async gemini({ contents, tools }, stream, model) {
      const request = { model: `models/${model}`, contents, config: { tools } };
      return stream ? Array.fromAsync(await models.generateContentStream(request)) : [await models.generateContent(request)];
    },
  };
}

// Leaves out what a plain request cannot cause, and recordings that were trimmed by hand.
function isComparable(r, documents, want) {
  return !/partialArgs|custom_tool_call/.test(r.body) && !documents.some((d) => d.choices?.some((c) => c.index > 0)) &&
    want.end !== undefined && want.calls.every((c) => c.args) && (want.deltas ?? want.text) === want.text &&
    (r.request !== null || !r.body.includes('image_generation_call'));
}

function compare(got, want) {
  // Some servers report no usage, or count cached tokens beside the prompt.
  const hasUsage = want.usage?.input > 0 && want.usage.cached <= want.usage.input;
  for (const key of ['text', 'calls', 'end', ...(hasUsage ? ['usage'] : [])]) {
    need(isDeepStrictEqual(got[key], want[key]), `${key}: ${JSON.stringify(got[key])?.slice(0, 200)} instead of ${JSON.stringify(want[key]).slice(0, 200)}`);
  }
  need((got.deltas ?? got.text) === got.text || got.end === 'refused', 'the deltas differ from the final response');
}

// @turns has the IDs of the calls and of the results in each turn.
function checkPairs(turns) {
  for (const [i, { results }] of [...turns, { results: [] }].entries()) need(sameSet(results, turns[i - 1]?.calls ?? []), 'calls and results do not pair');
}
const pick = (list, get) => list.map(get).filter((id) => id !== undefined);
const checkTexts = (list) => need(list.length > 0 && list.every((part) => part.text === undefined || part.text.trim()), 'empty content');

const requestChecks = {
  chat(b, shapes) {
    conform(shapes.chat, b);
    const turns = [];
    for (const [i, m] of b.messages.entries()) {
      if (m.role !== 'tool' || b.messages[i - 1]?.role !== 'tool') turns.push({ calls: pick(m.tool_calls ?? [], (c) => c.id), results: [] });
      if (m.role === 'tool') turns.at(-1).results.push(m.tool_call_id);
    }
    checkPairs(turns);
    need(turns.every((turn) => turn.calls.every((id) => id.length <= 40)), 'a call ID is too long');
    need(b.tools || !b.tool_choice, 'tool_choice without tools');
  },
  responses(b, shapes) {
    conform(shapes.responses, withDefaults(b));
    const ids = (pattern) => b.input.filter((item) => pattern.test(item.type)).map((item) => item.call_id);
    need(sameSet(ids(/_call$/), ids(/_call_output$/)), 'calls and results do not pair');
  },
  messages(b, shapes) {
    conform({ ...shapes.messages, fields: [...shapes.messages.fields, ...SAMPLING.fields] }, b);
    const contents = b.messages.map((m) => blocks(m.content));
    contents.forEach(checkTexts);
    checkPairs(contents.map((list) => ({ calls: pick(list, (x) => x.id), results: pick(list, (x) => x.tool_use_id) })));
    need(!(b.thinking?.budget_tokens >= b.max_tokens), 'the thinking budget is not below max_tokens');
  },
  gemini(body, shapes) {
    const b = JSON.parse(JSON.stringify(body), (key, value) => (key === 'thinkingLevel' ? value.toUpperCase() : value));
    conform(shape({ 'contents': [shapes.content], 'systemInstruction?': shapes.content, 'tools?': [shapes.tool], 'toolConfig?': shapes.toolConfig,
      'generationConfig?': shapes.generationConfig, 'serviceTier?': 'standard|flex|priority' }), b);
    need(b.contents.every((c) => c.parts.length > 0), 'a turn without parts');
    checkPairs(b.contents.map(({ parts }) => ({ calls: pick(parts, (p) => p.functionCall?.name), results: pick(parts, (p) => p.functionResponse?.name) })));
  },
  converse(b) {
    conform({ ...REQUEST, fields: [...REQUEST.fields, ...shape({ 'serviceTier?': { type: String } }).fields] }, b);
    need(b.messages.every((m, i) => m.role === ['user', 'assistant'][i % 2]), 'the roles do not alternate');
    b.messages.forEach((m) => checkTexts(m.content));
    checkPairs(b.messages.map(({ content }) => ({ calls: pick(content, (x) => x.toolUse?.toolUseId), results: pick(content, (x) => x.toolResult?.toolUseId) })));
  },
};

// Returns a phrase from each text that the user wrote.
function phrasesOf({ messages, contents, input }) {
  const turns = typeof input === 'string' ? [{ role: 'user', content: input }] : messages ?? contents ?? input ?? [];
  return turns.filter((turn) => turn.role === 'user').flatMap((turn) => blocks(turn.content ?? turn.parts)).flatMap((part) => part.text?.match(/[a-z][a-z ]{8,}[a-z]/i) ?? []);
}

test('recorded traffic keeps its meaning in every API', { timeout: 1500000, skip: withoutRecordings }, async (t) => {
  const recordings = loadRecordings().filter((r) => r.status === 200 && ONLY.test(r.name));
  let next;
  const mock = await provider(t, { '/': () => next });
  const spec = (dialect, more) => ({ dialect, base_url: mock.url + (dialect === 'openai' ? '/v1' : ''), api_key: { value: 'a-provider-key' }, ...more });
  const { cluster, url, secret } = await world(t, { chat: spec('openai'), openrouter: spec('openai', { prices: 'openrouter', responses: false }),
    responses: spec('openai', { responses: true }), messages: spec('anthropic'), gemini: spec('gemini'), converse: spec('bedrock') });
  await cluster.apply({ kind: 'model', name: `responses/${MODELS.responses}`, spec: { profile: { api: 'responses' } } });

  // Runs each check, which returns false if it did not apply, and reports all failures together.
  const runAll = async (subtest, checks, atLeast) => {
    const failures = [];
    let n = 0;
    for (const [name, check] of checks) {
      mock.asked.length = 0;
      n += await check().then((applied) => applied !== false, (e) => failures.push(`${name}: ${e.message.slice(0, 500)}`) && 0);
    }
    subtest.diagnostic(`${n} of ${checks.length} were checked`);
    assert.equal(failures.length, 0, `${failures.length} are wrong:\n${failures.slice(0, 25).join('\n')}`);
    assert.ok(n >= atLeast, `only ${n} were checked`);
  };

  await t.test('responses and their signatures', (subtest) => {
    const sdks = sdksOf(url, secret);
    const replay = async (r, want, api) => {
      const client = clients[api], model = modelOf(r), tools = [...new Set(want.calls.map((c) => c.name))].map((name) => ({ name }));
      const ask = (history) => sdks[api](client.request({ system: [], tools, settings: { limit: 4096 } }, history, { model })[1], r.stream, model);
      const hello = client.turn({ role: 'user', parts: [{ text: 'Hello' }] });
      next = r.stream ? r.body : { body: JSON.parse(r.body) };
      const documents = await ask(hello);
      compare(summarize(api, documents), want);
      need(want.sources.every((page) => JSON.stringify(documents).includes(JSON.stringify(page))), 'a cited page is lost');
      if (want.signatures.length === 0 || want.end !== 'complete') return;
      const { entries, calls } = client.read(documents.length > 1 ? documents : documents[0]);
      await ask([...hello, ...entries, ...client.turn({ role: 'user', parts: calls.length > 0 ? [] : [{ text: 'Go on.' }], results: calls.map((c) => ({ ...c, parts: [{ text: 'ok' }] })) })]);
      const sent = JSON.stringify(mock.asked.at(-1).body);
      need((want.text === '' && calls.length === 0) || want.signatures.every((s) => sent.includes(s)), 'a signature does not come back');
    };
    const checks = recordings.flatMap((r) => {
      const documents = documentsOf(r), want = summarize(r.api, documents);
      return Object.keys(clients).filter((api) => api !== r.api && isComparable(r, documents, want)).map((api) => [`${r.name} for ${api}`, () => replay(r, want, api)]);
    });
    return runAll(subtest, checks, 2.5 * recordings.length);
  });

  await t.test('requests', (subtest) => {
    const shapes = loadShapes(TYPES);
    const send = async (r, api) => {
      const model = `${api}/${MODELS[api]}`, { anthropic_version: _, ...body } = r.request;
      const [path] = clients[r.api].request({ system: [], tools: [], settings: {} }, [], { model });
      const response = await fetch(url + path, { method: 'POST', headers: { 'authorization': `Bearer ${secret}`, 'anthropic-version': '2023-06-01' },
        body: JSON.stringify({ ...body, model: r.api === 'gemini' ? undefined : model }) });
      const text = await response.text();
      if (mock.asked.length === 0) {
        need(response.status === 400 && /`[^`]+` (cannot be used|must be)/.test(text), `refused without naming a field: ${text}`);
        return false;
      }
      const sent = mock.asked.at(-1);
      requestChecks[api](sent.body, shapes);
      return need(phrasesOf(r.request).every((phrase) => sent.bytes.includes(phrase)), 'a text is lost');
    };
    next = { status: 400, body: { error: { message: 'seen' }, message: 'seen' } };
    const checks = recordings.filter((r) => r.request && r.api in clients)
      .flatMap((r) => Object.keys(MODELS).filter((api) => api !== r.api).map((api) => [`${r.name} to ${api}`, () => send(r, api)]));
    return runAll(subtest, checks, 0.7 * checks.length);
  });
});
