// Tests that a leader with limits.memory: 384MiB stays within it, keeps leading, and serves another team without an error, while
// every input that costs memory or time arrives at once. LOAD_SECONDS sets the duration; without it, each input comes once.
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import net from 'node:net';
import test from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { binary, Cluster } from '../lib/cluster.mjs';
import { bearer, floods, head, memoryOf, times } from '../lib/floods.mjs';
import { LeanClient } from '../lib/lean-http.mjs';
import { teamsWithKeys } from '../lib/records.mjs';

const SECONDS = Number(process.env.LOAD_SECONDS ?? 0), RECORDS = SECONDS > 0 ? 50000 : 4000, LIMIT_MIB = 384;
const skip = /[at]san/.test(binary) && 'a sanitizer multiplies the memory';
const chat = JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: 'hi' }] });
const list = (length, make) => Array.from({ length }, (_, i) => make(i));

// Returns the inputs of callers who have a credential, by name.
async function costlyCalls(c, n, key) {
  const client = new LeanClient(n.gateway);
  const send = async (token, method, path, body, ...expected) => {
    const { status, text } = await client.send(token, method, path, body);
    assert.ok([200, 503, ...expected].includes(status), `${path}: ${status} ${text}`);
    return status;
  };
  assert.equal(await send(c.token, 'POST', '/team/new', JSON.stringify({ team_id: 'portal' })), 200);
  const team = (await c.admin('GET', 'teams', undefined, n)).items.find(({ spec }) => spec.annotations?.['litellm/id'] === 'portal').name;
  const { secret: lead } = await c.admin('POST', 'tokens', { name: 'lead', role: 'team', team }, n);
  const repeated = `${chat.slice(0, -1)}${list(8000, (i) => `,"user":"u${i}"`).join('')}}`;
  let round = 0;
  return {
    'repeated members': () => times(4, () => send(key, 'POST', '/v1/chat/completions', repeated, 400)),
    // The team's quotas refuse the later rounds, which costs the node as much.
    'large management calls': () => send(lead, 'POST', '/team/member_add', JSON.stringify({ team_id: 'portal',
      member: list(100, (i) => ({ user_id: `u${round++}-${i}`, role: 'user' })),
      model_max_budget: Object.fromEntries(list(30, (i) => [`m${i}`, 1])) }), 400, 403, 413, 429),
    'abandoned spend logs': () => times(8, async (_, i) => {
      const socket = net.connect(n.gateway, '127.0.0.1').on('error', () => {});
      socket.write(head('GET', '/spend/logs', bearer(c.token)));
      await setTimeout(100 * i); // They leave at different stages of the query.
      await once(socket.destroy(), 'close');
    }),
  };
}

test('a leader under every hostile input at once', { skip, timeout: 1e6 }, async (t) => {
  const c = await Cluster.start({ workers: 2, preset: 'lan', limits: `lame_duck: 0s, memory: ${LIMIT_MIB}MiB` });
  t.after(() => c.stop());
  const keys = await teamsWithKeys(c, { hostile: {}, other: {} }), n = await c.leader(), client = new LeanClient(n.gateway);
  const ask = async () => {
    const { status, text } = await client.send(keys.other, 'POST', '/v1/chat/completions', chat);
    assert.equal(status, 200, text);
  };
  await c.apply({ kind: 'budget', name: 'other', spec: { match: { team: 'other' }, unit: 'requests', limit: 1e8, window: 'month' } });
  await c.admin('PUT', 'settings/management', { serve: true }, n);
  await times(16, async () => { for (let i = 0; i < RECORDS / 16; i++) await ask(); });
  client.close();

  const { anonymous, known, smallBodies } = floods(n, keys.hostile), rounds = {}, progress = new EventEmitter();
  // Each flood stays until all have arrived, and the other team has been served beside them.
  const allFloods = async () => {
    const sockets = await Promise.all(Object.values({ ...anonymous, ...known, smallBodies }).map((flood) => flood()));
    await once(progress, 'served');
    for (const socket of sockets.flat()) socket.destroy();
  };
  const inputs = { ...await costlyCalls(c, n, keys.hostile), floods: allFloods };
  const terms = async () => (await c.statuses()).map(({ leader, term }) => ({ leader, term }));
  const before = await terms(), end = Date.now() + SECONDS * 1000;
  assert.ok(before.every(({ leader, term }) => leader === n.name && term > 0), JSON.stringify(before));

  let isLoaded = true, served = 0;
  const load = Promise.all(Object.entries(inputs).map(async ([name, input]) => {
    do {
      await input();
      rounds[name] = (rounds[name] ?? 0) + 1;
    } while (isLoaded && Date.now() < end);
  })).finally(() => { isLoaded = false; });
  const other = times(4, async () => {
    for (; isLoaded; served++) {
      await ask();
      progress.emit('served');
      if (served % 8 === 0) client.close(); // New connections must get in too.
      await setTimeout(20);
    }
  }).finally(() => { isLoaded = false; });
  await Promise.all([load, other]);
  client.close();

  const peak = memoryOf(n, 'VmHWM');
  t.diagnostic(`peak ${Math.round(peak)} MiB, ${served} requests of the other team, rounds ${JSON.stringify(rounds)}`);
  assert.ok(served > 0);
  assert.ok(peak <= LIMIT_MIB, `the peak was ${peak} MiB`);
  assert.deepEqual(await terms(), before);
});
