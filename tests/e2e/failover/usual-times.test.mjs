// What a call's wait is compared with: the calls of its own class, on all nodes.
import assert from 'node:assert/strict';
import http from 'node:http';
import { text as readText } from 'node:stream/consumers';
import test from 'node:test';
import { listen, teamKey } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { dialects } from '../lib/dialects.mjs';
import { refusesList } from '../lib/provider.mjs';

// Without a history a call is late after four minutes, so the time limit shows whether one was used.
test('usual times', { concurrency: true, timeout: 120_000 }, async (t) => {
  const c = await Cluster.start(), held = [];
  t.after(() => c.stop());
  await teamKey(c);
  const port = await listen(t, http.createServer(async (q, r) => {
    if (refusesList(q, r)) return;
    const raw = await readText(q), name = q.url.split('/')[1];
    const { type, body } = dialects.chat.answer({ text: name, end: 'stop', usage: { input: 1, cached: 0, output: 1 } }, false);
    const answer = () => r.writeHead(200, { 'content-type': type }).end(body);
    if (raw.includes('hold') && name.endsWith('-a')) held.push({ name, answer });
    else answer();
  }));

  // A route to two hosts of one model, the first of which has answered 20 easy questions at @node.
  async function world(name, node) {
    const hosts = [`${name}-a`, `${name}-b`], [first, second] = hosts.map((provider) => [{ provider, model: 'gpt-4o' }]);
    await c.apply(...hosts.map((host) => ({ kind: 'provider', name: host, spec: { dialect: 'openai', behaves_as: 'openai', base_url: `http://127.0.0.1:${port}/${host}/v1` } })),
      { kind: 'route', name, spec: { targets: first, fallbacks: second } }, { kind: 'team', name, spec: {} });
    const headers = { authorization: `Bearer ${(await c.key({ team: name })).secret}` };
    await c.caughtUp();
    const ask = async (at, content, more) => (await (await fetch(`${c.gatewayUrl(at)}/v1/chat/completions`,
      { method: 'POST', headers, body: JSON.stringify({ model: name, messages: [{ role: 'user', content }], ...more }) })).json()).choices[0].message.content;
    for (let i = 0; i < 20; i++) assert.equal(await ask(node, 'easy'), hosts[0]);
    return ask;
  }

  await Promise.all([
    ...c.nodes.map((node, i) => t.test(`node ${i + 1} races a call by what another node has seen`, async () => {
      const ask = await world(`rare${i}`, c.nodes[(i + 1) % c.nodes.length]);
      assert.equal(await ask(node, 'hold'), `rare${i}-b`);
    })),

    t.test('a hard question is not compared with easy ones', async () => {
      const [node] = c.nodes, ask = await world('hard', node), control = await world('easy', node);
      const hard = ask(node, 'hold', { reasoning_effort: 'high' });
      const job = await c.until('the provider has it', async () => held.find(({ name }) => name === 'hard-a'));
      for (let i = 0; i < 2; i++) assert.equal(await control(node, 'hold', { reasoning_effort: 'low' }), 'easy-b');
      job.answer();
      assert.equal(await hard, 'hard-a');
    }),
  ]);
  for (const { name, answer } of held) if (name !== 'hard-a') answer();
});
