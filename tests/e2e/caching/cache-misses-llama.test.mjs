// Explanations of prompt cache misses against two real llama.cpp servers, whose caches nobody simulates.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { applyAtLevel, awaitKey, prose, recordsOf, send } from '../lib/cache-misses.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { llamaMissing, startLlama } from '../lib/llama.mjs';
import { seeded } from '../lib/respell.mjs';

test('a timestamp, reordered tools and a failover each get their cause', { skip: llamaMissing }, async (t) => {
  const cluster = await Cluster.start({ nodes: 2 });
  t.after(() => cluster.stop());
  const servers = await Promise.all([startLlama(), startLlama()]), [{ model }] = servers;
  t.after(() => Promise.all(servers.map((server) => server.stop())));
  await applyAtLevel(cluster, { kind: 'team', name: 'a', spec: {} },
    ...servers.map(({ url }, i) => ({ kind: 'provider', name: `llama${i}`, spec: { dialect: 'openai', base_url: url } })),
    { kind: 'route', name: 'local', spec: { targets: [{ provider: 'llama0', model }], fallbacks: [{ provider: 'llama1', model }] } });
  const { secret } = await cluster.key({ team: 'a' });
  await awaitKey(cluster, secret);

  const random = seeded(1), rules = prose(random, 200), ids = [];
  const c = { api: 'chat', model: 'local', system: `The time is 12:00. ${rules}`, messages: ['Hello.'], more: { max_completion_tokens: 1 },
    tools: ['read', 'write'].map((name) => ({ name, description: prose(random, 5) })) };
  const turn = async (change) => {
    ids.push(await send(cluster, secret, Object.assign(c, change)));
    c.messages.push('Yes.', `Go on with step ${ids.length}.`);
  };
  await turn();
  await turn();
  await turn({ system: `The time is 12:01. ${rules}` });
  await turn({ more: { ...c.more, stream: true } });
  await turn({ tools: c.tools.toReversed() });
  await turn();
  await servers[0].stop();
  await turn();
  await turn();

  const records = await recordsOf(cluster, ids);
  t.diagnostic(records.map((r) => `${r.cached_tokens} of ${r.input_tokens}`).join(', '));
  assert.deepEqual(records.map((r) => r.cache_miss ?? ''), ['', '', 'system_changed', '', 'tools_changed', '', 'failover', '']);
});
