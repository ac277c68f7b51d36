// Token rates with estimates, on three nodes and over many windows: they can be used, and they hold.
import assert from 'node:assert';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from '../lib/cluster.mjs';
import { provider } from '../lib/provider.mjs';
import { content, mostInWindow, Stamps } from '../lib/stamps.mjs';

const RATE = 200000;
const WINDOWS = 3;
const AGENTS = 8;
const USAGE = { prompt_tokens: 20000, completion_tokens: 100 };

test('eight agents with 80 KB and max_tokens 32000 use at least 70 % of the rate', { timeout: 300000 }, async (t) => {
  const cluster = await Cluster.start();
  t.after(() => cluster.stop());
  const mock = await provider(t, { 'chat/completions': () => ({ id: 'c', object: 'chat.completion', model: 'm', usage: USAGE,
    choices: [{ index: 0, message: { role: 'assistant', content: 'Done.' }, finish_reason: 'stop' }] }) });
  const match = { team: 'research' };
  await cluster.until('all nodes know the fields', () => cluster.apply({ kind: 'team', name: 'research', spec: {} },
    { kind: 'provider', name: 'p', spec: { dialect: 'openai', base_url: `${mock.url}/v1`, allow_private: true } },
    { kind: 'limit', name: 'research-rate', spec: { match, requests_per_minute: 600, tokens_per_minute: RATE, estimate_tokens: true, concurrency: 50 } }));
  const headers = { authorization: `Bearer ${(await cluster.key(match)).secret}`, 'content-type': 'application/json' };
  await cluster.caughtUp();

  const body = JSON.stringify({ model: 'p/m', max_tokens: 32000, messages: [{ role: 'user', content: 'word '.repeat(16000) }] });
  const end = Date.now() + WINDOWS * 60000;
  await Promise.all(Array.from({ length: AGENTS }, async (_, agent) => {
    for (let turn = agent; Date.now() < end; turn++) {
      const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[turn % 3])}/v1/chat/completions`, { method: 'POST', headers, body });
      const text = await r.text();
      assert.ok(r.ok || (r.status === 429 && r.headers.get('x-should-retry') === 'true'), text);
      // An agent runs a tool between turns, and obeys retry-after.
      await sleep(Math.max(0, Math.min(1000 * Number(r.headers.get('retry-after') ?? 1), end - Date.now())));
    }
  }));
  const turn = USAGE.prompt_tokens + USAGE.completion_tokens;
  const used = mock.asked.filter((q) => q.url.includes('chat/completions')).length * turn;
  t.diagnostic(`${Math.round(100 * used / (WINDOWS * RATE))} % of the rate`);
  assert.ok(used >= 0.7 * WINDOWS * RATE, `only ${used} tokens`);
  assert.ok(used <= WINDOWS * RATE, `${used} tokens`);
});

test('responses far above their estimate exceed ten windows only by the requests in flight', { timeout: 120000 }, async (t) => {
  const rate = 20000, tokens = 15000, clients = 6, seconds = 25;
  const cluster = await Cluster.start();
  t.after(() => cluster.stop());
  const stamps = await Stamps.start();
  t.after(() => stamps.stop());
  const match = { team: 'a' };
  await cluster.until('all nodes know the fields', () => cluster.apply({ kind: 'team', name: 'a', spec: {} },
    { kind: 'provider', name: 'p', spec: { dialect: 'openai', base_url: stamps.url, allow_private: true } },
    { kind: 'limit', name: 'a', spec: { match, tokens_per_second: rate, estimate_tokens: true } }));
  const headers = { authorization: `Bearer ${(await cluster.key(match)).secret}`, 'content-type': 'application/json' };
  await cluster.caughtUp();

  const end = Date.now() + seconds * 1000;
  await Promise.all(Array.from({ length: clients }, async (_, client) => {
    while (Date.now() < end) {
      const body = JSON.stringify({ model: 'p/m', messages: [{ role: 'user', content: content({ ms: 100, tokens }) }] });
      const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[client % 3])}/v1/chat/completions`, { method: 'POST', headers, body });
      const text = await r.text();
      assert.ok(r.ok || r.status === 429, text);
      if (!r.ok) await sleep(100);
    }
  }));
  const { seen } = await stamps.read();
  const most = mostInWindow(seen, 10000, (x) => x.tokens);
  t.diagnostic(`${most} tokens in the fullest ten windows, and ${seen.length * tokens} in all ${seconds}`);
  assert.ok(most <= 10 * rate + clients * (tokens + 1), `${most} tokens in ten windows`);
  assert.ok(seen.length > 2 * clients, 'the debt was repaid, and requests were admitted again');
});
