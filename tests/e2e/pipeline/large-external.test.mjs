// Tests guardrail services on conversations that are long enough for passed messages to be left out.
import assert from 'node:assert';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';

const TOOLS = [{ name: 'read', description: 'Reads a file.', input_schema: { type: 'object' } }];
const SIZES = [10, 100]; // These are read on the worker, and on another thread.

function turn(name) {
  return [{ role: 'assistant', content: [{ type: 'tool_use', id: `toolu_${name}`, name: 'read', input: { path: `${name}.c` } }] },
    { role: 'user', content: [{ type: 'tool_result', tool_use_id: `toolu_${name}`, content: `File ${name}:\n${'\tif (a) log("没有");\n'.repeat(130)}` }] }];
}

let conversations = 0;
function history(turns) {
  const id = conversations++;
  return [{ role: 'user', content: `Find the bug in program ${id}.` }, ...Array.from({ length: turns }, (_, i) => turn(`${id}-${i}`)).flat()];
}

test('guardrail services on long conversations', { timeout: 120000 }, async (t) => {
  const has = (body, word) => JSON.stringify([body.texts, body.tool_calls]).includes(word);
  let isDown = false;
  const model = await provider(t, { '/messages': () => ({ id: 'm', type: 'message', role: 'assistant', model: 'm', stop_reason: 'end_turn',
    content: [{ type: 'text', text: 'Done.' }], usage: { input_tokens: 9, output_tokens: 2 } }) });
  const service = await provider(t, {
    '/whole': () => ({ verdict: true }),
    '/lax/': () => ({ action: 'NONE' }),
    '/strict/': ({ body }) => (isDown ? { status: 500, body: {} } : has(body, 'forbidden') ? { action: 'BLOCKED', blocked_reason: 'a word' }
      : has(body, 'secret') ? { action: 'GUARDRAIL_INTERVENED', texts: body.texts.map((x) => x.replace('secret', '***')) } : { action: 'NONE' }),
  });
  const { cluster, url, secret } = await world(t, { same: { dialect: 'anthropic', base_url: model.url } });
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  const guardrail = (name, path, check, more) => ({ kind: 'guardrail', name,
    spec: { asked: true, on: ['input'], checks: [{ type: 'webhook', url: service.url + path, timeout: '30s', ...check }], ...more } });
  await cluster.apply(guardrail('strict', '/strict'), guardrail('lax', '/lax'), guardrail('open', '/strict', { on_error: 'open' }),
    guardrail('logs', '/strict', { action: 'log' }), guardrail('last', '/strict', {}, { turns: 'last' }),
    guardrail('images', '/lax', { images: 'skip' }), guardrail('whole', '/whole', { format: 'portkey' }));
  const ask = async (guards, messages) => {
    const before = service.asked.length;
    const r = await fetch(`${url}/v1/messages`, { method: 'POST', headers: { 'x-api-key': secret, 'x-quorate-guardrails': guards },
      body: JSON.stringify({ model: 'same/m', max_tokens: 9, tools: TOOLS, messages }) });
    await r.arrayBuffer();
    return { status: r.status, shown: service.asked.slice(before).map((q) => q.body), sent: model.asked.at(-1)?.body };
  };
  await cluster.until('the guardrails are known', async () => (await ask('whole', history(0))).status === 200);

  // Sends three turns, because a message is remembered in one turn and left out of the next.
  async function converse(guards, messages, check) {
    for (let i = 0; i < 3; i++) {
      messages.push(...turn(`${conversations++}-new`));
      check(await ask(guards, messages), i);
    }
  }

  await t.test('the service sees each text once, with the tools, and the provider sees all of them', async () => {
    for (const size of SIZES) {
      const messages = history(size);
      await converse('strict', messages, ({ status, shown, sent }, i) => {
        assert.deepEqual([status, sent.messages, sent.tools], [200, messages, TOOLS]);
        assert.equal(shown[0].texts.filter((x) => x.startsWith('File')).length, i === 0 ? size + 1 : 1);
        assert.equal(shown[0].tools[0].function.name, 'read');
      });
    }
  });

  await t.test('a text in the history is rewritten in every turn', async () => {
    for (const size of SIZES) {
      const messages = history(size);
      messages[6].content[0].content += 'A secret.';
      await converse('strict', messages, ({ status, sent }) => {
        assert.equal(status, 200);
        assert.equal(JSON.stringify(sent.messages), JSON.stringify(messages).replace('secret', '***'));
      });
    }
  });

  await t.test('a blocked text or call stays blocked, and a logged one is shown again', async () => {
    for (const size of SIZES) for (const at of [5, 6]) {
      const messages = history(size);
      const block = messages[at].content[0];
      Object.assign(block, block.input ? { input: { path: 'forbidden' } } : { content: 'forbidden' });
      await converse('lax', messages, ({ status }) => assert.equal(status, 200));
      await converse('logs', messages, ({ status, shown }) => assert.deepEqual([status, has(shown[0], 'forbidden')], [200, true]));
      for (const guards of ['strict', 'lax, strict']) await converse(guards, messages, ({ status }) => assert.equal(status, 403));
    }
  });

  await t.test('what passed while the service was down is checked when it is back', async () => {
    const messages = history(10);
    messages[6].content[0].content += 'forbidden';
    isDown = true;
    await converse('open', messages, ({ status }) => assert.equal(status, 200));
    isDown = false;
    assert.equal((await ask('open', messages)).status, 403);
  });

  await t.test('a message that passed as an earlier one is checked when it is in the last turn', async () => {
    const messages = history(10);
    messages[16].content[0].content += 'forbidden';
    await converse('last', messages, ({ status }) => assert.equal(status, 200));
    assert.equal((await ask('last', messages.slice(0, 17))).status, 403);
  });

  await t.test('an image that one guardrail skipped is shown to the next', async () => {
    const messages = history(10);
    messages[6].content.push({ type: 'image', source: { type: 'base64', media_type: 'image/png', data: 'iVBORw0KGgo=' } });
    await converse('images', messages, ({ status, shown }) => assert.deepEqual([status, shown[0].images ?? []], [200, []]));
    assert.equal((await ask('lax', messages)).shown[0].images.length, 1);
  });

  await t.test('a service that takes the whole request gets it in every turn', async () => {
    const messages = history(100);
    await converse('whole', messages, ({ status, shown }) => assert.deepEqual([status, shown[0].request.json.messages], [200, messages]));
  });
});
