// Tests conversations that are large enough for spliced translation, message digests and other threads.
import assert from 'node:assert';
import { once } from 'node:events';
import http from 'node:http';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';

const KB = 1024;
const ADDRESS = 'jane.roe@corp-mail.org';
const file = (no) => `File ${no}:\n${'\tif (a) log("没有 \\ 😀");\n'.repeat(130)}`;

// A history of about `bytes` in which each tool result is a file.
function history(bytes, salt = '') {
  const messages = [{ role: 'user', content: 'Find the bug in this program.' }];
  for (let i = 0; i * 4.5 * KB < bytes; i++) {
    messages.push({ role: 'assistant', content: [{ type: 'tool_use', id: `toolu_${i}`, name: 'read', input: { path: `${i}.c` } }] },
      { role: 'user', content: [{ type: 'tool_result', tool_use_id: `toolu_${i}`, content: file(`${salt}${i}`) }] });
  }
  return messages;
}

const results = (messages) => messages.flatMap((m) => (Array.isArray(m.content) && m.content[0].type === 'tool_result' ? [m.content[0].content] : []));

test('large turns', { timeout: 120000 }, async (t) => {
  const p = await provider(t, {
    '/down/': () => ({ status: 503, body: { error: { message: 'Overloaded.' } } }),
    '/messages': ({ bytes }) => ({ id: 'm', type: 'message', role: 'assistant', model: 'm', stop_reason: 'end_turn',
      content: [{ type: 'text', text: /<EMAIL_\w+>/.exec(bytes)?.[0] ?? 'Done.' }], usage: { input_tokens: 9, output_tokens: 2 } }),
    '/chat/completions': () => ({ id: 'c', object: 'chat.completion', model: 'm',
      choices: [{ index: 0, message: { role: 'assistant', content: 'Done.' }, finish_reason: 'stop' }], usage: { prompt_tokens: 9, completion_tokens: 2 } }),
  });
  const { cluster, url, secret } = await world(t, { same: { dialect: 'anthropic', base_url: p.url }, other: { dialect: 'openai', base_url: p.url },
    down: { dialect: 'openai', base_url: `${p.url}/down` }, 'down-gemini': { dialect: 'gemini', base_url: `${p.url}/down` } });
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  const guardrail = (name, spec) => ({ kind: 'guardrail', name, spec: { match: { team: name }, on: ['input'], ...spec } });
  const teams = ['redact', 'last', 'allow', 'length'];
  await cluster.apply(...teams.map((name) => ({ kind: 'team', name, spec: {} })),
    guardrail('redact', { checks: [{ type: 'pii', action: 'redact', restore: true }, { type: 'list', words: ['forbidden'], action: 'block' }] }),
    guardrail('last', { turns: 'last', checks: [{ type: 'list', words: ['forbidden'], action: 'block' }] }),
    guardrail('allow', { checks: [{ type: 'regex', allow: ['^Order '] }] }),
    guardrail('length', { checks: [{ type: 'chars', max: 40000, action: 'block' }] }),
    { kind: 'route', name: 'failover', spec: { targets: [{ provider: 'down', model: 'm' }], fallbacks: [{ provider: 'down-gemini', model: 'm' }, { provider: 'same', model: 'm' }] } },
    { kind: 'route', name: 'cached', spec: { targets: [{ provider: 'same', model: 'm' }], cache: {} } });
  const keys = { a: secret };
  for (const team of teams) keys[team] = (await cluster.key({ team })).secret;
  const body = (model, messages, more) => JSON.stringify({ model, max_tokens: 9, messages, ...more });
  const ask = async (team, model, messages, more) => {
    const r = await fetch(`${url}/v1/messages`, { method: 'POST', headers: { 'x-api-key': keys[team] }, body: body(model, messages, more) });
    return { status: r.status, cache: r.headers.get('x-quorate-cache'), text: await r.text(), sent: p.asked.at(-1)?.body };
  };
  await cluster.until('the last key is known', async () => (await ask('length', 'cached', history(0))).status === 200);

  await t.test('translation keeps every text, on the worker and on another thread', async () => {
    for (const bytes of [40 * KB, 1200 * KB]) {
      const messages = history(bytes);
      const { status, sent } = await ask('a', 'other/m', messages);
      assert.equal(status, 200);
      assert.deepEqual(sent.messages.filter((m) => m.role === 'tool').map((m) => m.content), results(messages));
      const refused = await ask('a', 'other/m', [...messages, { role: 'nobody', content: 'Hi.' }]);
      assert.equal(refused.status, 400);
      assert.match(refused.text, new RegExp(`messages\\[${messages.length}\\]`));
    }
  });

  await t.test('failover after a spliced body sends every text to each target', async () => {
    const messages = history(1200 * KB);
    const before = p.asked.length;
    assert.equal((await ask('a', 'failover', messages)).status, 200);
    const sent = p.asked.slice(before).map((q) => q.body);
    assert.deepEqual(sent[0].messages.filter((m) => m.role === 'tool').map((m) => m.content), results(messages));
    assert.deepEqual(sent.at(-2).contents.flatMap((c) => c.parts).flatMap((x) => x.functionResponse?.response.output ?? []), results(messages));
    assert.deepEqual(sent.at(-1).messages, messages);
  });

  await t.test('a value in the history is redacted and restored in every turn', async () => {
    for (const bytes of [40 * KB, 300 * KB, 1200 * KB]) {
      const messages = history(bytes, bytes);
      messages[4].content[0].content += `Written by ${ADDRESS}.`;
      for (let turn = 0; turn < 2; turn++) {
        const { status, text, sent } = await ask('redact', 'same/m', messages);
        assert.equal(status, 200);
        assert.equal(JSON.parse(text).content[0].text, ADDRESS);
        assert.equal(JSON.stringify(sent.messages).replace(/<EMAIL_\w+>/, '@'), JSON.stringify(messages).replace(ADDRESS, '@'));
      }
      messages[8].content[0].content += ' forbidden';
      const blocked = await ask('redact', 'same/m', messages);
      assert.equal(blocked.status, 403);
      assert.match(blocked.text, /messages\.8\b/);
    }
  });

  await t.test('a refusal names the position of its message, whatever is left out before it', async () => {
    const messages = history(40 * KB, 'position').flatMap((m, i) => (i % 5 === 3 ? [m, { role: 'user' }] : [m]));
    messages[2].content[0].content += `Written by ${ADDRESS}.`;
    assert.equal((await ask('redact', 'same/m', messages)).status, 200);
    for (const at of messages.keys()) {
      const { text } = await ask('redact', 'same/m', messages.with(at, { role: 'user', content: 'This is forbidden.' }));
      assert.match(text, new RegExp(`messages\\.${at}\\b`));
    }
  });

  await t.test('a message that passed as an earlier one is checked when it is in the last turn', async () => {
    const messages = history(40 * KB);
    messages[12].content[0].content += ' forbidden';
    for (let turn = 0; turn < 2; turn++) assert.equal((await ask('last', 'same/m', messages)).status, 200);
    assert.equal((await ask('last', 'same/m', messages.slice(0, 13))).status, 403);
  });

  await t.test('a reasoning label neither exempts a message nor makes it known as clean', async () => {
    const statuses = [];
    for (const more of [{ thought: true }, { type: 'reasoning' }]) {
      const messages = [{ role: 'user', content: `Write a poem about ${JSON.stringify(more)}.` },
        { role: 'assistant', content: file(0).repeat(5) }, { role: 'user', content: 'Order 1' }];
      statuses.push((await ask('allow', 'same/m', messages, more)).status, (await ask('allow', 'same/m', messages)).status);
      assert.equal((await ask('allow', 'same/m', messages.with(0, messages[2]), more)).status, 200);
      assert.equal((await ask('allow', 'same/m', [{ ...messages[0], ...more }])).status, 403);
    }
    assert.deepEqual(statuses, [403, 403, 403, 403]);
  });

  await t.test('messages that passed before still count toward a length limit', async () => {
    assert.equal((await ask('length', 'same/m', history(40 * KB))).status, 200);
    assert.equal((await ask('length', 'same/m', history(70 * KB))).status, 403);
  });

  await t.test('the cache tells histories apart by one character', async () => {
    for (const team of ['a', 'redact']) {
      const messages = history(60 * KB);
      assert.deepEqual([(await ask(team, 'cached', messages)).cache, (await ask(team, 'cached', messages)).cache], ['miss', 'hit']);
      messages[6].content[0].content = messages[6].content[0].content.replace('(a)', '(b)');
      assert.equal((await ask(team, 'cached', messages)).cache, 'miss');
    }
  });

  await t.test('a client may leave while another thread works on its request', async () => {
    for (const team of ['a', 'redact']) {
      const q = http.request(`${url}/v1/messages`, { method: 'POST', headers: { 'x-api-key': keys[team] } }).on('error', () => {});
      q.end(body('other/m', history(1200 * KB, 'left')));
      await once(q, 'finish');
      q.destroy();
      assert.equal((await ask(team, 'other/m', history(1200 * KB))).status, 200);
    }
  });
});
