// Tests that cached responses survive a restart, and that a purge reaches nodes that were down.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { dialects } from '../lib/dialects.mjs';
import { provider } from '../lib/provider.mjs';

test('the response cache is persisted on disk', { timeout: 120000 }, async (t) => {
  let n = 0;
  const chat = await provider(t, { '/chat/completions': ({ body }) => {
    const { body: encoded } = dialects.chat.answer({ text: `secret answer ${++n}`, end: 'stop', usage: { input: 5, cached: 0, output: 3 } }, body.stream);
    return body.stream ? encoded : JSON.parse(encoded);
  } });
  const cluster = await Cluster.start({ nodes: 3, env: { QUORATE_PLANT: 'patient' } });
  t.after(() => cluster.stop());
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  await cluster.apply({ kind: 'team', name: 'a', spec: {} }, { kind: 'provider', name: 'chat', spec: { dialect: 'openai', base_url: `${chat.url}/v1` } },
    { kind: 'route', name: 'kept', spec: { targets: [{ provider: 'chat', model: 'm' }], cache: { ttl: '1h' } } });
  const { secret } = await cluster.key({ team: 'a' });
  const ask = async (node, content, stream = false) => {
    const r = await fetch(`${cluster.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ model: 'kept', stream, messages: [{ role: 'user', content }] }) });
    return { status: r.status, cache: r.headers.get('x-quorate-cache'), provider: r.headers.get('x-quorate-provider'), text: await r.text() };
  };
  const restart = async (node) => { cluster.run(node); await cluster.ready(); };
  await cluster.until('all nodes know the route', async () => (await Promise.all(cluster.nodes.map((x) => ask(x, 'warm')))).every((r) => r.status === 200));
  const [one, two, three] = cluster.nodes;

  await t.test('cached responses survive a stop and a kill, and are encrypted on disk', async () => {
    const before = [await ask(one, 'question'), await ask(one, 'question', true)];
    const written = async () => /quorate_cache_disk_bytes ([1-9]\d*)/.test(await (await fetch(`http://127.0.0.1:${one.admin}/metrics`, { headers: { authorization: `Bearer ${fs.readFileSync(path.join(cluster.dir, 'admin.token'), 'utf8').trim()}` } })).text());
    await cluster.until('they are on the disk', written);
    for (const signal of ['SIGTERM', 'SIGKILL']) {
      await cluster.kill(one, signal);
      await restart(one);
      const after = [await ask(one, 'question'), await ask(one, 'question', true)];
      assert.deepEqual(after.map((a) => [a.cache, a.provider, a.text]), before.map((b) => ['hit', 'chat', b.text]), signal);
    }
    const folder = path.join(cluster.dir, `${one.name}-data`, 'answers');
    const files = fs.readdirSync(folder);
    assert.ok(files.length > 0);
    for (const f of files) assert.doesNotMatch(fs.readFileSync(path.join(folder, f), 'latin1'), /secret answer/);
  });

  await t.test('a purge applies to a node that was down', async () => {
    const old = await ask(two, 'other');
    await ask(three, 'other');
    await cluster.kill(three, 'SIGTERM');
    const { code, err } = await cluster.ctl('cache', 'purge', 'kept');
    assert.equal(code, 0, err);
    cluster.run(three);
    const first = await cluster.until('it serves', async () => { // Its first response must already reflect the purge.
      const r = await ask(three, 'other');
      return r.status === 200 && r;
    });
    assert.notEqual(first.text, old.text);
    await cluster.ready();
  });

  await t.test('an unusable cache directory leaves the in-memory cache working', async () => {
    await cluster.kill(two, 'SIGTERM');
    const folder = path.join(cluster.dir, `${two.name}-data`, 'answers');
    fs.rmSync(folder, { recursive: true });
    fs.writeFileSync(folder, 'not a folder');
    await restart(two);
    assert.equal((await ask(two, 'third')).status, 200);
    assert.equal((await ask(two, 'third')).cache, 'hit');
  });
});
