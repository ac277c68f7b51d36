// Tests single-flight: identical requests on several nodes of a region make one provider call.
import assert from 'node:assert';
import http from 'node:http';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { refusesList } from '../lib/provider.mjs';

// A provider that records each request and streams three chunks once the test releases it.
async function gatedProvider(t) {
  const asked = [];
  const server = http.createServer(async (q, r) => {
    if (refusesList(q, r)) return;
    const parts = [];
    for await (const p of q) parts.push(p);
    const body = JSON.parse(Buffer.concat(parts));
    const chunk = (delta, finish_reason = null) => r.write(`data: ${JSON.stringify({ id: 'x', object: 'chat.completion.chunk', created: 1, model: 'm', choices: [{ index: 0, delta, finish_reason }] })}\n\n`);
    await new Promise((go) => { asked.push({ text: body.messages[0].content, go, gone: new Promise((ok) => { q.socket.once('close', ok); }) }); });
    r.writeHead(200, { 'content-type': 'text/event-stream' });
    for (const content of ['one ', 'two ', 'three']) chunk({ content });
    chunk({}, 'stop');
    r.end('data: [DONE]\n\n');
  });
  await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
  t.after(() => { server.close(); server.closeAllConnections(); });
  return { asked, url: `http://127.0.0.1:${server.address().port}/v1`, of: (text) => asked.filter((a) => a.text === text) };
}

test('identical requests in a region share one provider call', { timeout: 90000 }, async (t) => {
  const provider = await gatedProvider(t);
  const cluster = await Cluster.start({ nodes: 3, env: { QUORATE_PLANT: 'patient' } });
  t.after(() => cluster.stop());
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  await cluster.apply({ kind: 'team', name: 'a', spec: {} }, { kind: 'provider', name: 'slow', spec: { dialect: 'openai', base_url: provider.url } },
    { kind: 'route', name: 'kept', spec: { targets: [{ provider: 'slow', model: 'm' }], cache: {} } });
  const { secret } = await cluster.key({ team: 'a' });
  const ask = async (n, content) => {
    const r = await fetch(`${cluster.gatewayUrl(n)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ model: 'kept', stream: true, messages: [{ role: 'user', content }] }) });
    const text = [...(await r.text()).matchAll(/"content":"([^"]*)"/g)].map((m) => m[1]).join('');
    return { status: r.status, cache: r.headers.get('x-quorate-cache'), cost: r.headers.get('x-quorate-cost-usd'), text };
  };
  await cluster.until('all nodes know the key and the route', async () => {
    const lists = await Promise.all(cluster.nodes.map((n) => fetch(`${cluster.gatewayUrl(n)}/v1/models`, { headers: { authorization: `Bearer ${secret}` } }).then((r) => r.text())));
    return lists.every((l) => l.includes('kept'));
  });
  const waiting = (text, n = 1) => cluster.until(`the provider is asked ${text}`, async () => provider.of(text).length >= n);

  // Set QUORATE_STREAMS=1000 with a release build. Sanitizer builds are too slow for that many.
  await t.test('concurrent requests on three nodes make one provider call', async () => {
    const many = Number(process.env.QUORATE_STREAMS ?? 60);
    for (const round of ['first', 'second', 'third']) { // Vary the node that owns the cache key.
      const all = Promise.all(Array.from({ length: many }, (_, i) => ask(cluster.nodes[i % 3], round)));
      await waiting(round);
      provider.of(round)[0].go();
      const answers = await all;
      assert.deepEqual([...new Set(answers.map((a) => `${a.status} ${a.text}`))], ['200 one two three']);
      assert.equal(answers.filter((a) => a.cache === 'miss').length, 1, round);
      for (const n of cluster.nodes) assert.equal((await ask(n, round)).text, 'one two three');
      assert.equal(provider.of(round).length, 1);
    }
  });

  await t.test('another node takes over when the calling node dies', async () => {
    const [dies, ...others] = cluster.nodes;
    const lost = ask(dies, 'who').catch(() => null);
    await waiting('who');
    const rest = Promise.all(others.flatMap((n) => [ask(n, 'who'), ask(n, 'who')]));
    const soon = await Promise.race([rest, new Promise((ok) => { setTimeout(ok, 500, 'waits'); })]);
    assert.deepEqual([soon, provider.of('who').length], ['waits', 1]);
    await cluster.kill(dies);
    await lost;
    await waiting('who', 2);
    provider.of('who')[1].go();
    assert.deepEqual((await rest).map((a) => a.text), Array(4).fill('one two three'));
    assert.equal(provider.of('who').length, 2);
  });
});
