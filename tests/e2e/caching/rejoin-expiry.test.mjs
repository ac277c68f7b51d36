// A response that waits for a retry is kept for five minutes, and its memory is then freed.
import assert from 'node:assert';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { provider, world } from '../lib/provider.mjs';

test('a kept response expires', { timeout: 600000 }, async (t) => {
  const { promise: released, resolve: release } = Promise.withResolvers();
  const vendor = await provider(t, { '/chat/completions': () => released.then(() => ({ id: 'c', object: 'chat.completion', model: 'm',
    usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 }, choices: [{ index: 0, finish_reason: 'stop', message: { role: 'assistant', content: 'hi' } }] })) });
  const { cluster, url, secret } = await world(t, { p: { dialect: 'openai', base_url: `${vendor.url}/v1` } });
  const ask = (content, count, signal) => fetch(`${url}/v1/chat/completions`, { method: 'POST', signal,
    headers: { authorization: `Bearer ${secret}`, 'x-stainless-retry-count': count }, body: JSON.stringify({ model: 'p/m', messages: [{ role: 'user', content }] }) });
  const held = async () => Number((await cluster.admin('GET', 'teams/a?quotas=true')).quotas.items.find((q) => q.quota === 'body_memory').used);
  const stop = new AbortController(), left = Promise.allSettled(['early', 'late'].map((content) => ask(content, '0', stop.signal)));
  await cluster.until('the provider has both', async () => vendor.asked.length === 2);
  stop.abort();
  await left;
  await cluster.until('they count for the team', async () => await held() > 0);
  await sleep(1000);
  release();
  await sleep(240000);
  assert.ok((await ask('early', '1')).headers.has('x-quorate-rejoined'));
  assert.ok(await held() > 0);
  await cluster.until('the other is freed', async () => await held() === 0, 120000);
  assert.ok(!(await ask('late', '1')).headers.has('x-quorate-rejoined'));
});
