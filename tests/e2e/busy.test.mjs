// A node that has served many different users starts again, and each of them is in the usage.
import assert from 'node:assert';
import test from 'node:test';
import { Cluster } from './lib/cluster.mjs';

const TEAMS = 20, USERS = 300;
const LAST = 10; // Asked by 20 ms before a kill or later: the journal may not have them.
const TAGS = JSON.stringify({ a: 'a'.repeat(120), b: 'b'.repeat(120) }); // With long team names: commands fill up by their bytes.
const BODY = JSON.stringify({ model: 'sim/echo', max_tokens: 10, messages: [{ role: 'user', content: 'hi' }] });

test('after a kill or a stop, however many users it has had within the hour, with all that they cost', { timeout: 300000 }, async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  const busy = c.nodes[2], teams = Array.from({ length: TEAMS }, (_, i) => `t${i}`.padEnd(100, 'x'));
  await c.apply(...teams.flatMap((team) => [{ kind: 'team', name: team, spec: {} },
    { kind: 'budget', name: team, spec: { match: { team }, unit: 'usd', limit: '1000', window: { every: 'month' }, mode: 'hard' } }]));
  const keys = await Promise.all(teams.map((team) => c.key({ team })));
  const ask = async (key, user) => {
    const r = await fetch(`${c.gatewayUrl(busy)}/v1/chat/completions`, { method: 'POST', body: BODY,
      headers: { authorization: `Bearer ${key.secret}`, 'x-quorate-user': user, 'x-quorate-metadata': TAGS } });
    await r.arrayBuffer();
    return r.status;
  };
  const known = () => Promise.all(keys.map((key) => c.until('the key is known', async () => await ask(key, 'first') === 200, 30000)));
  const crowd = async (name) => {
    for (let user = 0; user < USERS; user++) {
      assert.deepEqual(new Set(await Promise.all(keys.map((key) => ask(key, `${name}${user}`)))), new Set([200]));
    }
  };
  const everybody = (name, n = USERS) => c.until(`the usage has every ${name}`, async () => {
    const requests = new Map();
    for (let after = ''; after !== undefined;) {
      const page = await c.admin('GET', `usage?by=team,user&limit=10000&after=${after}`, undefined, c.nodes[0]);
      for (const row of page.rows) requests.set(`${row.team} ${row.user}`, row.requests);
      after = page.next;
    }
    return teams.every((team) => Array.from({ length: n }, (_, i) => requests.get(`${team} ${name}${i}`)).every((n) => n === 1));
  }, 30000);

  await known();
  await crowd('killed');
  await c.kill(busy);
  c.run(busy);
  await known();
  await everybody('killed', USERS - LAST);
  await crowd('stopped');
  await c.kill(busy, 'SIGTERM');
  await everybody('stopped');
  c.run(busy);
  await known();
  await everybody('killed', USERS - LAST);
});
