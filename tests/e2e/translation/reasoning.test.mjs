// Tests that conversations with signed or encrypted reasoning continue across keys, fallbacks, nodes and dialects.
import assert from 'node:assert';
import { createHash, randomBytes } from 'node:crypto';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';

const user = (content) => ({ role: 'user', content });
const refuse = (message, code) => ({ status: 400, body: { type: 'error', error: { type: 'invalid_request_error', message, code } } });
const accountOf = ({ headers }) => (headers['x-api-key'] ?? headers['x-goog-api-key'] ?? headers.authorization).at(-1);
// A signature names its account. One that a test makes up is unknown to the node, like one that another node has relayed.
// It is as long as a real one, because the gateway abridges long strings.
const sign = (account) => `${account}/${randomBytes(751).toString('base64')}`;
const isForeign = (signature, q) => signature[0] !== accountOf(q);
const reasoningItem = (account) => ({ type: 'reasoning', id: 'rs_1', summary: [], encrypted_content: sign(account) });

function responses(q) {
  if (q.body.input.some((i) => i.encrypted_content && isForeign(i.encrypted_content, q))) return refuse('It could not be verified.', 'invalid_encrypted_content');
  if (q.body.input.some((i, at) => i.id === 'msg_1' && q.body.input[at - 1].type !== 'reasoning')) return refuse('An item lacks what it requires.');
  const text = { type: 'message', id: 'msg_1', role: 'assistant', content: [{ type: 'output_text', text: 'Hi' }] };
  return { body: { object: 'response', status: 'completed', output: [reasoningItem(accountOf(q)), text], usage: { input_tokens: 1, output_tokens: 1 } } };
}

// This mock also binds its signatures to the system prompt, and wants thinking before the latest tool call if there is a budget.
function messages(q) {
  const prefix = createHash('sha256').update(JSON.stringify(q.body.system ?? '')).digest('hex');
  const thoughts = q.body.messages.flatMap((m) => m.content).filter((b) => b.type === 'thinking');
  const last = q.body.messages.findLast((m) => m.role === 'assistant');
  if (thoughts.some((b) => isForeign(b.signature, q))) return refuse('messages.1.content.0: Invalid `signature` in `thinking` block');
  if (thoughts.some((b) => !b.signature.endsWith(prefix))) return refuse('The block is bound to a different conversation.');
  if (q.body.thinking?.type === 'enabled' && last && last.content[0].type !== 'thinking') return refuse('Expected `thinking`, but found `tool_use`.');
  return { type: 'message', role: 'assistant', stop_reason: 'tool_use', usage: { input_tokens: 1, output_tokens: 1 },
    content: [{ type: 'thinking', thinking: 'Hm.', signature: sign(accountOf(q)) + prefix }, { type: 'tool_use', id: `toolu_${thoughts.length}`, name: 'f', input: {} }] };
}

const PLACEHOLDER = 'skip_thought_signature_validator';
const callSignatures = (q) => q.body.contents.flatMap((c) => c.parts).filter((p) => p.functionCall).map((p) => p.thoughtSignature);
function gemini(q) {
  if (callSignatures(q).some((s) => s !== PLACEHOLDER && isForeign(s, q))) return refuse('Corrupted thought signature.');
  return { candidates: [{ finishReason: 'STOP', content: { parts: [{ functionCall: { name: 'f', args: {} }, thoughtSignature: sign(accountOf(q)) }] } }],
    usageMetadata: { promptTokenCount: 1, totalTokenCount: 2 } };
}

test('signed reasoning goes back to its account or is left out', { timeout: 120000 }, async (t) => {
  const chat = () => ({ choices: [{ finish_reason: 'stop', message: { content: 'Hi' } }] });
  const mock = await provider(t, { '/responses': responses, '/messages': messages, generateContent: gemini, '/chat/completions': chat });
  const key = (account) => ({ value: `mock-credential-${account}` });
  const { url, secret } = await world(t, {
    gpt: { dialect: 'openai', base_url: `${mock.url}/v1`, responses: true, api_keys: [key('a'), key('b')] },
    claude: { dialect: 'anthropic', base_url: mock.url, api_keys: [key('a'), key('b')] },
    other: { dialect: 'anthropic', base_url: mock.url, api_key: key('c') },
    google: { dialect: 'gemini', base_url: mock.url, api_key: key('a') },
    proxy: { vendor: 'deepseek', base_url: `${mock.url}/v1`, api_key: key('a') },
  });
  // Returns the response, what it reports as ignored, and the requests that the provider received for it.
  const post = async (path, body, status = 200) => {
    const from = mock.asked.length;
    const r = await fetch(url + path, { method: 'POST', body: JSON.stringify(body), headers: { authorization: `Bearer ${secret}`, 'anthropic-version': '2023-06-01' } });
    const json = await r.json();
    assert.equal(r.status, status, JSON.stringify(json));
    return { json, ignored: r.headers.get('x-quorate-ignored'), sent: mock.asked.slice(from) };
  };
  const respond = (input, status) => post('/v1/responses', { model: 'gpt/gpt-5', store: false, input }, status);
  const tools = [{ name: 'f', input_schema: { type: 'object' } }];
  const message = (model, history, more) => post('/v1/messages', { model, max_tokens: 2000, tools, messages: history, ...more });
  const next = (history, { content }) => [...history, { role: 'assistant', content },
    user(content.filter((b) => b.type === 'tool_use').map((b) => ({ type: 'tool_result', tool_use_id: b.id, content: 'ok' })))];

  await t.test('a conversation stays with the key that began it, unchanged', async () => {
    let input = [user('hi')];
    for (let turn = 0; turn < 4; turn++) {
      const { json, ignored, sent } = await respond(input);
      assert.deepEqual([sent.length, ignored, sent[0].body.input], [1, null, input]);
      input = [...input, ...json.output, user('more')];
    }
  });

  await t.test("a signature that the node has not seen is tried with the provider's other keys", async () => {
    for (const account of 'aabb') {
      const input = [user('hi'), reasoningItem(account), user('more')];
      const { ignored, sent } = await respond(input);
      assert.deepEqual([accountOf(sent.at(-1)), ignored, sent.at(-1).body.input], [account, null, input]);
    }
  });

  await t.test('reasoning that no key can read is left out, with the IDs that depend on it', async () => {
    const { ignored, sent } = await respond([user('hi'), reasoningItem('z'), { type: 'message', id: 'msg_1', role: 'assistant', content: 'Hi' }, user('more')]);
    assert.equal(ignored, 'signed_reasoning');
    assert.deepEqual(sent.at(-1).body.input, [user('hi'), { type: 'message', role: 'assistant', content: 'Hi' }, user('more')]);
  });

  await t.test('a compacted conversation is never left out', async () => {
    const { json } = await respond([{ type: 'compaction', encrypted_content: sign('z') }, user('more')], 400);
    assert.equal(json.error.code, 'invalid_encrypted_content');
  });

  await t.test('another account is not shown reasoning whose origin is known', async () => {
    const thinking = { thinking: { type: 'enabled', budget_tokens: 1024 } };
    const history = next([user('hi')], (await message('claude/m', [user('hi')], thinking)).json);
    const { ignored, sent } = await message('other/m', history, thinking);
    assert.deepEqual([sent.length, ignored], [1, 'signed_reasoning']);
    assert.deepEqual([sent[0].body.messages[1].content.map((b) => b.type), sent[0].body.thinking], [['tool_use'], undefined]);
  });

  await t.test('a changed prefix costs one rejection, and later reasoning is kept', async () => {
    let history = next([user('hi')], (await message('other/m', [user('hi')], { system: 'old' })).json);
    const changed = await message('other/m', history, { system: 'new' });
    assert.deepEqual([changed.sent.length, changed.ignored], [2, 'signed_reasoning']);
    history = next(history, changed.json);
    const { sent } = await message('other/m', history, { system: 'new' });
    assert.deepEqual(sent.map((q) => q.body.messages.filter((m) => m.role === 'assistant').map((m) => m.content[0].type)), [['tool_use', 'thinking']]);
  });

  await t.test("Gemini gets a call's signature back through Messages, or the placeholder if it rejects it", async () => {
    const model = 'google/gemini-3-pro-preview', { json } = await message(model, [user('hi')]);
    assert.deepEqual(json.content.map((b) => b.type), ['tool_use', 'thinking']);
    assert.match(callSignatures((await message(model, next([user('hi')], json))).sent[0])[0], /^a\//);
    json.content[1].signature = json.content[1].signature.replace(':a/', ':z/');
    const { ignored, sent } = await message(model, next([user('hi')], json));
    assert.deepEqual([callSignatures(sent[1]), ignored], [[PLACEHOLDER], 'signed_reasoning']);
  });

  await t.test('DeepSeek gets its reasoning back behind a proxy', async () => {
    const content = [{ type: 'thinking', thinking: 'Hm.', signature: 'quorate-other:' }, { type: 'tool_use', id: 'c1', name: 'f', input: {} }];
    assert.equal((await message('proxy/m', next([user('hi')], { content }))).sent[0].body.messages[1].reasoning_content, 'Hm.');
  });
});
