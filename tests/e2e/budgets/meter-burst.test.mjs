// A metered stream that outruns its reservation waits for it, and is cut only if that cannot follow.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { provider, world } from '../lib/provider.mjs';
import { SlowDisks } from '../lib/slow-disk.mjs';

const chunk = (delta, finish = null, more = {}) => `data: ${JSON.stringify({ id: 'c', choices: [{ index: 0, delta, finish_reason: finish }], ...more })}\n\n`;
const burst = (n) => `${chunk({ content: 'abc '.repeat(25) }).repeat(n)}${chunk({}, 'stop', { usage: { prompt_tokens: 1, completion_tokens: 25 * n } })}data: [DONE]\n\n`;

for (const journal of ['watermark', 'strict']) {
  test(`bursts with the ${journal} journal`, { timeout: 120000 }, async (t) => {
    const disks = new SlowDisks();
    t.after(() => disks.remove());
    let onRequest;
    const mock = await provider(t, { '/chat/completions': ({ body }) => onRequest?.() ?? burst(Number(body.messages[0].content)) });
    const { cluster, url, secret } = await world(t, { p: { dialect: 'openai', base_url: `${mock.url}/v1`, cancel: 'bounded', reasoning_bounded: true } },
      { journal: (n) => { disks.attach(n); return journal; } });
    const budget = (name, match, limit) => ({ kind: 'budget', name, spec: { match, unit: 'usd', limit, clamp: false, window: { every: 'once' } } });
    await cluster.apply(budget('large', { team: 'a' }, 100), budget('small', { team: 'a', user: 'poor' }, 0.2), budget('stalled', { team: 'a', user: 'stalled' }, 100),
      { kind: 'model', name: 'p/m', spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 10, max_input_tokens: 1000000, max_output_tokens: 128000 } });
    await cluster.caughtUp();

    async function ask(n, user = 'rich', path = 'chat/completions') {
      const r = await fetch(`${url}/v1/${path}`, { method: 'POST', headers: { authorization: `Bearer ${secret}`, 'x-quorate-user': user },
        body: JSON.stringify({ model: 'p/m', stream: true, max_tokens: 128000, messages: [{ role: 'user', content: `${n}` }] }) });
      let text = '';
      await Array.fromAsync(r.body, (bytes) => { text += Buffer.from(bytes); }).catch(() => {});
      return text;
    }

    for (const n of [1, 1, 60, 1000]) {
      for (const text of await Promise.all([ask(n), ask(n), ask(n, 'rich', 'messages')])) {
        assert.match(text.slice(-300), /\[DONE\]|message_stop/);
        assert.equal(text.match(/abc /g).length, 25 * n);
      }
    }
    assert.match(await ask(1000, 'poor'), /cut off.*budget_exceeded/);
    assert.equal((await cluster.admin('GET', 'budgets/large/status')).overrun, '0');

    if (journal === 'strict') {
      onRequest = () => {
        disks.set(cluster.nodes[0], 'syncs');
        return chunk({ content: 'abc '.repeat(5000) });
      };
      const text = await ask(200, 'stalled');
      disks.heal(cluster.nodes[0]);
      assert.match(text.slice(-500), /cut off.*budget_unavailable/);
      const status = await cluster.until('it is settled', async () => {
        const s = await cluster.admin('GET', 'budgets/stalled/status');
        return Number(s.spent) > 0 && s;
      });
      // The 20,000 bytes that were read may cost 0.20 USD, and the provider was free to go on during the wait.
      assert.ok(Number(status.spent) > 0.205, JSON.stringify(status));
      assert.equal(status.overrun, '0');

      // This burst is larger than the node's lease, and no further lease can be stored.
      await cluster.apply(budget('unleased', { team: 'a', user: 'unleased' }, 30));
      onRequest = () => {
        disks.set(cluster.nodes[0], 'syncs');
        return chunk({ content: 'abc '.repeat(30000) });
      };
      assert.match((await ask(200, 'unleased')).slice(-800), /cut off/);
      disks.heal(cluster.nodes[0]);
      await cluster.until('the burst and the wait are counted', async () => Number((await cluster.admin('GET', 'budgets/unleased/status')).spent) > 1.24);
    }
  });
}
