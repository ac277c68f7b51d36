// The official SDKs time out after 5 s and retry, while the only provider takes 7 s. Each request should still be paid once.
import assert from 'node:assert';
import http from 'node:http';
import test from 'node:test';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import Anthropic from '@anthropic-ai/sdk';
import OpenAI from 'openai';
import { listen, teamKey } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { refusesList } from '../lib/provider.mjs';
import { keyIsKnown } from '../lib/records.mjs';

const REQUESTS = 100, CALLS_MAX = 105, CALL_USD = 0.002;

// One after another, later requests meet a target with history.
for (const [name, pauseMs] of [['all at once', 0], ['one after another', 200]]) {
  test(`${REQUESTS} requests ${name} are served, and paid once`, { timeout: 300000 }, async (t) => {
    const asked = [];
    const port = await listen(t, http.createServer(async (q, r) => {
      if (refusesList(q, r)) return;
      const question = /question \d+/.exec(Buffer.concat(await q.toArray()))?.[0] ?? 'a probe';
      asked.push(question);
      await sleep(7000);
      r.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify({ id: 'c', object: 'chat.completion', created: 1, model: 'm',
        usage: { prompt_tokens: 1000, completion_tokens: 1000, total_tokens: 2000 },
        choices: [{ index: 0, finish_reason: 'stop', message: { role: 'assistant', content: `answer to ${question}` } }] }));
    }));
    const c = await Cluster.start({ nodes: 3 });
    t.after(() => c.stop());
    const apiKey = await teamKey(c);
    await c.apply({ kind: 'provider', name: 'p', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${port}/v1` } },
      { kind: 'model', name: 'p/m', spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 1, max_output_tokens: 4096 } },
      { kind: 'route', name: 'chat', spec: { targets: [{ provider: 'p', model: 'm' }] } },
      { kind: 'budget', name: 'a', spec: { match: { team: 'a' }, unit: 'usd', limit: 20, window: 'month' } });
    await keyIsKnown(c, (await c.key({ team: 'a' })).secret);

    async function ask(i) {
      let tries = 0;
      // A load balancer: two of three retries reach another node.
      const balanced = (url, init) => fetch(c.gatewayUrl(c.nodes[(i + tries++ * Math.floor(i / 3)) % 3]) + new URL(url).pathname, init);
      const options = { apiKey, timeout: 5000, fetch: balanced }, base = c.gatewayUrl(c.nodes[0]);
      const body = { model: 'chat', max_tokens: 2000, messages: [{ role: 'user', content: `question ${i}` }] };
      return i % 2 === 0 ? (await new OpenAI({ ...options, baseURL: `${base}/v1` }).chat.completions.create(body)).choices[0].message.content
        : (await new Anthropic({ ...options, baseURL: base }).messages.create(body)).content[0].text;
    }
    // A client's timeout runs while the others start, so each sends its request before the next begins.
    const asking = [];
    for (let i = 0; i < REQUESTS; i++) {
      asking.push(ask(i).catch((error) => error.message));
      await (pauseMs > 0 ? sleep(pauseMs) : nextTurn());
    }
    const answers = await Promise.all(asking);
    const probes = asked.filter((question) => question === 'a probe').length;
    t.diagnostic(`${asked.length} calls, of which ${probes} were probes`);
    assert.deepEqual(answers, answers.map((_, i) => `answer to question ${i}`));
    assert.equal(asked.length - probes, REQUESTS);
    assert.ok(asked.length <= CALLS_MAX, `${asked.length} calls, of which ${probes} were probes`);
    let spent;
    await c.until('the ledger has all calls', async () => (spent = Number((await c.admin('GET', 'budgets/a/status')).spent)) > (REQUESTS - 0.5) * CALL_USD);
    assert.ok(spent < (asked.length + 0.5) * CALL_USD, `${spent} USD for ${asked.length} calls`);
  });
}
