// Tests that a node which has served many distinct users restarts without losing their usage.
import assert from 'node:assert';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { metric } from '../lib/chat.mjs';
import { closeConnections, send } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';

const TEAMS = 20, USERS = 300;
const GATHER_MS = 100; // A worker gathers usage for at most so long before it writes to the journal.
const TAGS = JSON.stringify({ a: 'a'.repeat(120), b: 'b'.repeat(120) }); // Large enough for commands to hit their byte limit.
const BODY = JSON.stringify({ model: 'sim/echo', max_tokens: 10, messages: [{ role: 'user', content: 'hi' }] });

test('the usage of thousands of users survives a kill and a clean stop', { timeout: 300000 }, async (t) => {
  const c = await Cluster.start();
  t.after(() => { closeConnections(); return c.stop(); });
  const busy = c.nodes[2], teams = Array.from({ length: TEAMS }, (_, i) => `t${i}`.padEnd(100, 'x'));
  await c.apply(...teams.flatMap((team) => [{ kind: 'team', name: team, spec: {} },
    { kind: 'budget', name: team, spec: { match: { team }, unit: 'usd', limit: '1000', window: { every: 'month' }, mode: 'hard' } }]));
  const keys = await Promise.all(teams.map((team) => c.key({ team })));
  const ask = async (key, user) =>
    (await send(busy, key.secret, 'POST', '/v1/chat/completions', BODY, { 'x-quorate-user': user, 'x-quorate-metadata': TAGS })).status;
  const known = () => Promise.all(keys.map((key) => c.until('the key is known', async () => await ask(key, 'first') === 200)));
  const sendAsManyUsers = (name) => Promise.all(keys.map(async (key) => {
    for (let user = 0; user < USERS; user++) assert.equal(await ask(key, `${name}${user}`), 200);
  }));
  const waitForUsage = (name) => c.until(`the usage has every ${name}`, async () => {
    const requests = new Map();
    for (let after = ''; after !== undefined;) {
      const page = await c.admin('GET', `usage?by=team,user&limit=10000&after=${after}`, undefined, c.nodes[0]);
      for (const row of page.rows) requests.set(`${row.team} ${row.user}`, row.requests);
      after = page.next;
    }
    return teams.every((team) => Array.from({ length: USERS }, (_, i) => requests.get(`${team} ${name}${i}`)).every((n) => n === 1));
  });
  // The journal and the log share one queue of writes. Waiting for the ledger instead would leave nothing to recover.
  const waitForJournal = async () => {
    await sleep(2 * GATHER_MS);
    for (let i = 0; i < 2; i++) await ask(keys[0], 'first'); // The worker has finished a turn in which the write was due.
    const syncs = () => metric(c, busy, 'storage_syncs_total'), before = await syncs();
    let changes = 0;
    await c.until('a sync has begun and ended since', async () => {
      await c.admin('PUT', `orgs/o${changes++}`, {}, busy);
      return await syncs() >= before + 2;
    });
  };

  await known();
  await sendAsManyUsers('killed');
  await waitForJournal();
  await c.kill(busy);
  c.run(busy);
  await known();
  await waitForUsage('killed');
  await sendAsManyUsers('stopped');
  await c.kill(busy, 'SIGTERM');
  await waitForUsage('stopped');
  c.run(busy);
  await known();
  await waitForUsage('killed');
});
