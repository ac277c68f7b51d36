// Requests that wait for money which calls of their own budget, or of another member of its pool, do not release.
import assert from 'node:assert/strict';
import http from 'node:http';
import { json } from 'node:stream/consumers';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { listen } from '../lib/chat.mjs';
import { allFeatures, closeConnections, send } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { refusesList } from '../lib/provider.mjs';

const WAIT_MS = 60000;

// The cases wait for up to a minute, so they run side by side. Each has 1 USD.
test('money that other calls hold', { concurrency: true, timeout: 300_000 }, async (t) => {
  const c = await Cluster.start();
  t.after(async () => { closeConnections(); await c.stop(); });
  await allFeatures(c);
  const calls = new Map(); // By their text.
  const port = await listen(t, http.createServer(async (req, res) => {
    if (refusesList(req, res)) return;
    const body = await json(req), text = body.messages[0].content;
    const release = () => res.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify({ model: body.model,
      choices: [{ index: 0, message: { role: 'assistant', content: 'Hi' }, finish_reason: 'stop' }], usage: { prompt_tokens: 10, completion_tokens: 10 } }));
    calls.set(text, { limit: body.max_tokens ?? body.max_completion_tokens, release });
    if (!text.startsWith('hold')) release();
  }));
  await c.apply({ kind: 'provider', name: 'xai', spec: { behaves_as: 'xai', base_url: `http://127.0.0.1:${port}/v1`, allow_private: true, api_key: { value: 'mock-credential' } } });

  const budget = (name, spec) => ({ kind: 'budget', name, spec: { unit: 'usd', window: 'once', ...spec } });
  // A call holds 4,000 tokens at @price, and then a request on another node asks for 1,500. With @isPooled, they are of two teams.
  async function behind(name, price, isPooled) {
    const teams = isPooled ? [`${name}-a`, `${name}-b`] : [name], model = `xai/${name}`;
    const terms = isPooled ? { limit: 0.00001, borrow: { from: name, max: 1 } } : { limit: 1 };
    await c.apply({ kind: 'model', name: model, spec: { input_usd_per_mtok: 0, output_usd_per_mtok: price, max_output_tokens: 128000, reasoning_bounded: true } },
      ...isPooled ? [budget(name, { pool: true, limit: 1 })] : [],
      ...teams.flatMap((team) => [{ kind: 'team', name: team, spec: {} }, budget(team, { match: { team }, ...terms })]));
    const keys = await Promise.all(teams.map(async (team) => (await c.key({ team })).secret));
    const ask = (node, key, content, limit) => send(node, key, 'POST', '/v1/chat/completions', { model, max_tokens: limit, messages: [{ role: 'user', content }] });
    await c.caughtUp();
    const holder = ask(c.nodes[0], keys[0], `hold ${name}`, 4000);
    const { release } = await c.until('the call holds its money', async () => calls.get(`hold ${name}`)), began = performance.now();
    const late = ask(c.nodes[1], keys.at(-1), name, 1500).then((r) => ({ ...r, ms: performance.now() - began, limit: calls.get(name)?.limit }));
    return { late, release: () => { release(); return holder; } };
  }

  await Promise.all([false, true].flatMap((isPooled) => {
    const [prefix, whose] = isPooled ? ['pool', 'another member of the pool'] : ['own', 'the same budget'];
    return [
      t.test(`a request gets its whole limit once a slow call of ${whose} has ended`, async () => {
        const { late, release } = await behind(`${prefix}-slow`, 200, isPooled);
        await sleep(15000); // The leader has refused it several times by then.
        await release();
        const { status, limit, body } = await late;
        assert.deepEqual([status, limit], [200, 1500], JSON.stringify(body));
      }),
      t.test(`after a minute, a request gets what a call of ${whose} has left free`, async () => {
        const { late, release } = await behind(`${prefix}-hung`, 200, isPooled), { status, limit, ms, headers, body } = await late;
        assert.deepEqual([status, limit, headers['x-quorate-max-tokens']], [200, 1000, '1000'], JSON.stringify(body));
        assert.ok(ms > WAIT_MS - 1000, `it has waited only for ${ms} ms`);
        await release();
      }),
      t.test(`it is refused if a call of ${whose} has left too little`, async () => {
        const { late, release } = await behind(`${prefix}-full`, 245, isPooled), { status, limit, body } = await late;
        assert.deepEqual([status, body.error?.code, limit], [429, 'budget_reserved', undefined]);
        await release();
      })];
  }));
});
