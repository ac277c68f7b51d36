// After clamping has cut off a response before its text, that budget's next request gets all that fits.
import assert from 'node:assert/strict';
import http from 'node:http';
import { json } from 'node:stream/consumers';
import test from 'node:test';
import { listen, teamKey } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { refusesList } from '../lib/provider.mjs';

test('clamping buys no second empty answer', async (t) => {
  const c = await Cluster.start(), limits = [];
  t.after(() => c.stop());
  // The prompt says what the model does with its whole limit. Anything else gets one word.
  const port = await listen(t, http.createServer(async (q, r) => {
    if (refusesList(q, r)) return;
    const body = await json(q), limit = body.max_tokens ?? body.max_completion_tokens, prompt = JSON.stringify(body.messages);
    const [thinks, talks] = [prompt.includes('think'), prompt.includes('talk')];
    const message = { role: 'assistant', ...thinks ? { content: '', reasoning_content: 'Let me see.' } : { content: 'Words' } };
    const finish_reason = thinks || talks ? 'length' : 'stop', usage = { prompt_tokens: 8, completion_tokens: thinks || talks ? limit : 1 };
    limits.push(limit);
    r.writeHead(200, { 'content-type': body.stream ? 'text/event-stream' : 'application/json' });
    r.end(!body.stream ? JSON.stringify({ choices: [{ index: 0, finish_reason, message }], usage })
      : `${[{ choices: [{ index: 0, delta: message }] }, { choices: [{ index: 0, delta: {}, finish_reason }] }, { choices: [], usage }]
        .map((e) => `data: ${JSON.stringify(e)}\n\n`).join('')}data: [DONE]\n\n`);
  }));
  const authorization = `Bearer ${await teamKey(c)}`;
  await c.apply({ kind: 'provider', name: 'p', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${port}/v1` } },
    { kind: 'model', name: 'p/m', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 10, max_output_tokens: 200_000, reasoning_bounded: true } },
    { kind: 'budget', name: 'b', spec: { match: { team: 'a' }, each: 'user', unit: 'usd', limit: 0.9, window: { every: 'once' }, clamp: true } });
  await c.caughtUp();
  const [n1, n2, n3] = c.nodes;
  // Returns the limit that the provider got, in thousands of tokens.
  async function ask(node, user, content, more, path = 'chat/completions') {
    const r = await fetch(`${c.gatewayUrl(node)}/v1/${path}`, { method: 'POST', headers: { authorization, 'x-quorate-user': user },
      body: JSON.stringify({ model: 'p/m', messages: [{ role: 'user', content }], ...more }) });
    assert.equal(r.status, 200, await r.text());
    return Math.round(limits.at(-1) / 1000);
  }

  for (const [user, more, path] of [['plain', {}], ['streams', { stream: true }], ['claude', { stream: true, max_tokens: 128_000 }, 'messages']]) {
    assert.equal(await ask(n1, user, 'think', more, path), 30);
    assert.equal(await ask(n2, `${user}-neighbor`, 'hello', more, path), 30);
    assert.equal(await ask(n3, user, 'hello', { max_tokens: 20_000 }), 20, 'a request whose own limit fits leaves the turn to the next');
    assert.equal(await ask(n2, user, 'hello', more, path), 60, user);
    assert.equal(await ask(n1, user, 'hello', more, path), 20, 'only one request gets it');
    assert.equal(await ask(n1, user, 'talk', more, path), 20);
    assert.equal(await ask(n1, user, 'hello', more, path), 13, 'a response with text was not in vain');
  }
});
