// Tests that once a write (a purge, prompt, guardrail, route, key or revocation) is acknowledged, it is in effect on every worker
// of every node.
import assert from 'node:assert';
import http from 'node:http';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { dialects } from '../lib/dialects.mjs';
import { provider } from '../lib/provider.mjs';

const WORKERS = 3;

test('confirmed writes take effect on all nodes before they return', { timeout: 240000 }, async (t) => {
  let answers = 0;
  const usage = { input: 5, cached: 0, output: 3 };
  const chat = await provider(t, { '/chat/completions': () => JSON.parse(dialects.chat.answer({ text: `${++answers}`, end: 'stop', usage }, false).body) });
  const cluster = await Cluster.start({ nodes: 3, workers: WORKERS });
  t.after(() => cluster.stop());
  await cluster.until('all features are on', async () => {
    const all = await Promise.all(cluster.nodes.map((n) => cluster.admin('GET', 'cluster', undefined, n)));
    return all.every((c) => c.feature_level === c.feature_level_known);
  });
  const prompt = (name, content, labels) => ({ kind: 'prompt', name, spec: { model: 'sim/echo', messages: [{ role: 'system', content }, { role: 'user', content }], labels } });
  await cluster.apply({ kind: 'team', name: 'a', spec: {} }, { kind: 'provider', name: 'chat', spec: { dialect: 'openai', base_url: `${chat.url}/v1` } },
    { kind: 'route', name: 'kept', spec: { targets: [{ provider: 'chat', model: 'm' }], cache: { ttl: '1h' } } }, prompt('moved', 'v1', { production: 1 }));
  const { secret } = await cluster.key({ team: 'a', can: ['prompts'] });
  await cluster.until('all workers know all this', async () => !(await cluster.apply(prompt('moved', 'v2', { production: 1 }))).unconfirmed);

  // Each request uses a new connection, so that any worker may get it.
  const post = (node, path, body, key = secret) => new Promise((ok, fail) => {
    http.request(`${cluster.gatewayUrl(node)}${path}`, { method: 'POST', agent: false, headers: { authorization: `Bearer ${key}`, 'content-type': 'application/json' } }, (r) => {
      const parts = [];
      r.on('data', (p) => parts.push(p)).on('end', () => ok({ status: r.statusCode, text: Buffer.concat(parts).toString(), unconfirmed: r.headers['x-quorate-unconfirmed']?.split(', ') }));
    }).on('error', fail).end(JSON.stringify(body));
  });
  const ask = (node, model, content, key) => post(node, '/v1/chat/completions', { model, messages: [{ role: 'user', content }] }, key);
  const render = async (node, name) => (await post(node, `/v1/prompts/${name}/render`, {})).text.match(/(?<=")v\d+(?=")/g)?.join();
  const known = (key) => cluster.until('all know the key', async () => (await Promise.all(cluster.nodes.map((n) => ask(n, 'kept', 'q', key)))).every((r) => r.status === 200));

  // Writes on each node in turn and reads immediately. On a slow machine a node may be reported as unconfirmed. Such a node has
  // no guarantee, so the round does not count. Neither does a round that an election interrupts.
  async function rounds(n, write, check) {
    for (let i = 1, left = n; left > 0; i++) {
      assert.ok(i < 5 * n, 'nodes do not confirm');
      const { unconfirmed = [] } = await write(cluster.nodes[i % 3], i).catch((e) => {
        assert.match(e.message, /no_quorum|outcome_unknown|conflict/);
        return { unconfirmed: cluster.names };
      });
      const sure = cluster.nodes.filter((x) => !unconfirmed.includes(x.name));
      await Promise.all(sure.flatMap((x) => Array.from({ length: WORKERS }, () => check(x, i))));
      if (unconfirmed.length === 0) left--;
    }
  }
  async function underLoad(request, work) {
    let over = false;
    await Promise.all([work().finally(() => { over = true; }), ...cluster.nodes.map(async (n) => { while (!over) await request(n); })]);
  }

  await t.test('a label moves atomically under load', () => underLoad(
    async (n) => assert.match(await render(n, 'moved'), /^(v1,v1|v2,v2)$/),
    () => rounds(30, (n, i) => cluster.admin('PATCH', 'prompts/moved', { labels: { production: 1 + i % 2 } }, n),
      async (n, i) => assert.equal(await render(n, 'moved'), i % 2 ? 'v2,v2' : 'v1,v1'))));

  await t.test('a purge takes effect immediately under load', () => {
    let before;
    return underLoad((n) => ask(n, 'kept', 'q'), () => rounds(30, (n, i) => {
      before = answers;
      return cluster.admin('PATCH', 'routes/kept', { cache: { purged: i } }, n);
    }, async (n) => assert.ok(Number(JSON.parse((await ask(n, 'kept', 'q')).text).choices[0].message.content) > before)));
  });

  await t.test('an applied prompt takes effect immediately', () => rounds(9,
    (n, i) => cluster.admin('POST', 'apply', { resources: [prompt('applied', `v${i}`)] }, n),
    async (n, i) => assert.equal(await render(n, 'applied'), `v${i},v${i}`)));

  const sdks = {
    langfuse: (n, content) => post(n, '/api/public/v2/prompts', { name: 'langfuse', type: 'chat', prompt: [{ role: 'user', content }], labels: ['production'], config: { model: 'sim/echo' } }),
    phoenix: (n, content) => post(n, '/v1/prompts', { prompt: { name: 'phoenix' }, version: {
      model_provider: 'OPENAI', model_name: 'm', template_type: 'CHAT', template_format: 'MUSTACHE', template: { type: 'chat', messages: [{ role: 'user', content }] }, invocation_parameters: { type: 'openai', openai: {} } } }),
  };
  for (const [name, write] of Object.entries(sdks)) {
    await t.test(`a prompt from the ${name} SDK takes effect immediately`, () => rounds(9, async (n, i) => {
      const r = await write(n, `v${i}`);
      assert.ok(r.status < 300, r.status === 503 ? 'no_quorum' : r.text);
      return r;
    }, async (n, i) => assert.equal(await render(n, name), `v${i}`)));
  }

  await t.test('a new key works immediately', () => {
    let key;
    return rounds(9, async (n) => (key = await cluster.admin('POST', 'keys', { team: 'a' }, n)),
      async (n) => assert.equal((await ask(n, 'sim/echo', 'q', key.secret)).status, 200));
  });

  await t.test('a revoked key is refused immediately', () => {
    let key;
    return rounds(6, async (n) => {
      key = await cluster.key({ team: 'a' });
      await known(key.secret);
      return cluster.admin('POST', `keys/${key.id}/revoke`, {}, n);
    }, async (n) => assert.equal((await ask(n, 'sim/echo', 'q', key.secret)).status, 401));
  });

  await t.test('a new route works immediately', () => rounds(9,
    (n, i) => cluster.admin('PUT', `routes/new${i}`, { targets: [{ provider: 'sim', model: 'echo' }] }, n),
    async (n, i) => assert.equal((await ask(n, `new${i}`, 'q')).status, 200)));

  await t.test('a deleted key is refused immediately', () => {
    let key;
    return rounds(6, async (n) => {
      key = await cluster.key({ team: 'a' });
      await known(key.secret);
      return cluster.admin('DELETE', `keys/${key.id}`, undefined, n);
    }, async (n) => assert.equal((await ask(n, 'sim/echo', 'q', key.secret)).status, 401));
  });

  await t.test('a guardrail takes effect immediately', () => rounds(6,
    (n, i) => cluster.admin('PUT', 'guardrails/words', { checks: [{ type: 'list', words: [`word${i}`] }] }, n),
    async (n, i) => assert.equal((await ask(n, 'sim/echo', `word${i}`)).status, 403)));

  const [one, , away] = cluster.nodes;
  const named = (write) => cluster.until('only the absent node is named', async () => (await write()).unconfirmed.join() === away.name);

  await t.test('a paused node is reported as unconfirmed, and the write applies on the others', async () => {
    away.process.kill('SIGSTOP');
    await named(() => cluster.apply(prompt('applied', 'v0')));
    for (const n of cluster.nodes.slice(0, 2)) assert.equal(await render(n, 'applied'), 'v0,v0');
    away.process.kill('SIGCONT');
    await cluster.until('it catches up', async () => await render(away, 'applied') === 'v0,v0');
  });

  await t.test('a stopped node is reported, also by quoratectl; other writes need no confirmation', async () => {
    assert.equal((await cluster.kill(away, 'SIGTERM')).code, 0);
    await named(() => sdks.langfuse(one, 'v0'));
    const key = await cluster.until('a key is made', () => cluster.key({ team: 'a' }));
    const team = await cluster.until('a team is made', () => cluster.apply({ kind: 'team', name: 'b', spec: {} }));
    assert.equal(team.unconfirmed, undefined);
    for (const command of [['cache', 'purge', 'kept'], ['prompt', 'label', 'moved', 'production=2'], ['key', 'revoke', key.id]]) {
      const { err } = await cluster.until(command.join(' '), async () => {
        const r = await cluster.ctl(...command);
        return r.code === 0 && r;
      });
      assert.match(err, /warning: node n3 has not confirmed/);
    }
  });
});
