// Tests that the work for a request follows its size, not its shape. It compares the daemon's CPU time, which load hardly changes.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';

const user = (content) => ({ role: 'user', content });
const range = (n) => Array.from({ length: n }, (_, i) => i);

test('no shape of a request takes quadratic time', { timeout: 240000 }, async (t) => {
  const mock = await provider(t, {
    messages: () => ({ id: 'm', type: 'message', role: 'assistant', model: 'm', content: [{ type: 'text', text: 'Hi' }], stop_reason: 'end_turn', usage: { input_tokens: 1, output_tokens: 1 } }),
  });
  const { cluster, url, secret } = await world(t, { claude: { dialect: 'anthropic', base_url: mock.url } });
  const ticks = () => fs.readFileSync(`/proc/${cluster.nodes[0].process.pid}/stat`, 'utf8').split(') ')[1].split(' ').slice(11, 13).reduce((a, b) => a + Number(b), 0);
  async function cost(path, messages) {
    const before = ticks();
    const r = await fetch(`${url}${path}`, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ model: 'claude/m', max_tokens: 9, messages }) });
    assert.equal(r.status, 200, await r.text());
    return ticks() - before;
  }
  function assertLike(subtest, usual, unusual) {
    subtest.diagnostic(`${usual} and ${unusual} clock ticks`);
    assert.ok(unusual <= 3 * usual + 20, `${unusual} clock ticks instead of about ${usual}`);
  }

  await t.test('tool results in reverse order, or in a later turn', async (subtest) => {
    const ids = range(10000).map((i) => `call_${String(i).padStart(5, '0')}`);
    const calls = { role: 'assistant', tool_calls: ids.map((id) => ({ id, type: 'function', function: { name: 'f', arguments: '{}' } })) };
    const results = ids.map((id) => ({ role: 'tool', tool_call_id: id, content: 'x' }));
    const ask = (...rest) => cost('/v1/chat/completions', [user('Go.'), calls, ...rest]);
    const usual = await ask(...results);
    assertLike(subtest, usual, await ask(...results.toReversed()));
    assert.ok(mock.asked.at(-1).body.messages[2].content.every((block) => block.type === 'tool_result' && !block.is_error));
    assertLike(subtest, usual, await ask(user('Wait.'), { role: 'assistant', content: 'Yes.' }, ...results));
  });

  await t.test('a wide object under a guardrail', async (subtest) => {
    await cluster.until('the guardrail is accepted', () => cluster.apply({ kind: 'guardrail', name: 'g', spec: { checks: [{ type: 'pii' }] } }));
    for (const value of ['x', 'data:text/plain;base64,eA==']) {
      const object = (n) => Object.fromEntries(range(n).map((i) => [`m${String(i).padStart(5, '0')}`, value]));
      const ask = (extra) => cost('/v1/messages', [user([{ type: 'text', text: 'Hi', extra }])]);
      assertLike(subtest, await ask(range(2000).map(() => object(10))), await ask(object(20000)));
    }
  });
});
