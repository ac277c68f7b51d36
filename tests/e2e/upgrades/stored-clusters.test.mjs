// Released clusters rise from every state in which they can stop: after a crash, at each compatibility level, held, or merging.
// tests/fixtures/make-cluster.mjs says what they hold.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { succeeded } from '../lib/backup.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { FakeClock, FAKETIME } from '../lib/fake-clock.mjs';
import { haveOneState } from '../lib/released.mjs';
import { ask, lastIndexOf, lookAtRows, restartFromSnapshots, rise, samplesOf, STORED_PEERS, unpack } from '../lib/stored.mjs';

const wasKilled = (said) => Boolean(said.leader ?? said.merged);
const statusAs = async (c, key, user) => (await ask(c, key, {}, { 'x-quorate-user': user })).status;

async function open(t, name) {
  const { stored, said } = unpack(t, name, 'cluster'), names = fs.readdirSync(stored).sort();
  const clock = new FakeClock(Date.parse(said.at) + 600000);
  const c = await clock.lend(() => Cluster.prepare({ nodes: names.length, env: clock.env, ...names.length > 1 && { peers: STORED_PEERS } }));
  t.after(() => c.stop());
  for (const n of c.nodes) {
    fs.cpSync(path.join(stored, n.name), path.join(c.dir, `${n.name}-data`), { recursive: true });
    c.run(n);
  }
  return { c, said, lastOldIndex: Math.max(...names.map((n) => lastIndexOf(`cluster-${name}/${n}`))) };
}

// A hold at a level that is no longer served outlasts the upgrade, and nothing is served until it ends.
async function finalize(c, hold) {
  await c.until('the node says why it is not ready', async () => (await (await fetch(`${c.gatewayUrl(c.nodes[0])}/readyz`)).json()).status === 'upgrading');
  await c.versionsReported();
  const { feature_level: level, feature_level_hold: held } = await c.admin('GET', 'cluster');
  assert.deepEqual([level, held], [hold, hold]);
  succeeded(await c.finalize());
}

// A crash may overcharge a hard budget by eight requests on each node, but the journal must replace what was presumed.
async function checkMoney(c, said) {
  const { spent } = await c.until('the journals are settled', async () => {
    const status = await c.admin('GET', 'budgets/all/status');
    return status.presumed === '0' && Number(status.spent) >= said.served && status;
  });
  assert.ok(Number(spent) <= said.served + (wasKilled(said) ? 8 * c.nodes.length : 0), `${spent} for ${said.served} requests`);
  if (said.merged) assert.equal((await c.admin('GET', 'budgets/crowd/values')).spent, `${2 * said.merged}`);
  return spent;
}

// The rise writes `protect_records: false` into teams that lack the field, which came with level 8.
async function checkResources(c, said, level) {
  const stored = (team) => (team === 'protected' && level >= 8) || (level < 13 ? false : undefined);
  const teams = (await c.admin('GET', 'teams')).items.filter(({ name }) => name !== 'unacknowledged'); // It may have been committed since.
  assert.deepEqual(teams.map(({ name, spec }) => [name, spec.protect_records]), said.teams.toSorted().map((name) => [name, stored(name)]));
  assert.deepEqual(Object.keys((await c.admin('GET', 'keys/empty-lists')).spec).filter((field) => ['models', 'allowed_ips'].includes(field)), []);
  assert.equal((await ask(c, said.emptyLists)).status, 200);
  if (said.owner) await c.until("the portal's key has its owner", async () => (await c.admin('GET', 'keys/portal')).spec.user === said.owner);
  await c.until('the records are there', async () => (await c.admin('GET', 'requests?team=a&status=200&model=echo')).items.length === 4);
  const { items, scores } = await c.until('datasets are served', () => lookAtRows(c, said.key));
  assert.deepEqual([items, scores], [[{ id: 'item', input: 'a question' }], [{ id: 'score', name: 'quality', value: 0.5 }]]);
  succeeded(await c.ctl('audit', 'verify'));
  await haveOneState(c);
}

for (const name of samplesOf('cluster')) {
  test(`cluster-${name} rises whole, and is whole after a restart`, { timeout: 180000, skip: !FAKETIME && 'it needs libfaketime' }, async (t) => {
    const { c, said, lastOldIndex } = await open(t, name);
    if (said.hold) await finalize(c, said.hold);
    await rise(c);
    const spent = await checkMoney(c, said);
    await checkResources(c, said, parseInt(name, 10));
    if (said.merged) {
      await c.until('each user has one account', async () => {
        const { values, items } = await c.admin('GET', `budgets/crowd/values?limit=${said.merged}`);
        return values === said.merged && items.every((account) => account.spent === '2');
      });
    }

    await restartFromSnapshots(c, parseInt(name, 10) < 13 ? lastOldIndex : -1); // Only a rise forces a snapshot.
    assert.equal(await checkMoney(c, said), spent);
    await checkResources(c, said, parseInt(name, 10));
    const statuses = [await statusAs(c, said.key, 'ANN@example.com'), await statusAs(c, said.key, 'Ann@example.com'), await statusAs(c, said.key, 'ann@example.com')];
    assert.deepEqual(statuses.slice(1), [429, 429], 'her spellings share one budget');
    if (!wasKilled(said)) assert.equal(statuses[0], 200, 'it had one request left');
  });
}
