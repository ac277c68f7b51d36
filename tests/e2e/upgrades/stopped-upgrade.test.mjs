// Version 0.2.0 is too old for a rolling upgrade: its cluster stops for one. tests/suites/released.sh builds that release.
import assert from 'node:assert/strict';
import path from 'node:path';
import { test } from 'node:test';
import { inspect, restore, succeeded } from '../lib/backup.mjs';
import { binary, Cluster } from '../lib/cluster.mjs';
import { here } from '../lib/here.mjs';

const old = process.env.QUORATED_RELEASED ?? path.resolve(here, '../../build/released-54c7916330e9/bin/quorated');
const slow = { timeout: 240000 };
const LIMIT = 40;

// A cluster of the old version, which has served two requests on each node under a budget.
async function oldCluster(t) {
  const c = await Cluster.start({ program: old });
  t.after(() => c.stop());
  await c.until('the cluster is at its level', async () => (await c.statuses()).every((s) => s.feature_level === 6));
  await c.apply({ kind: 'team', name: 'a', spec: {} },
    { kind: 'budget', name: 'calls', spec: { match: { team: 'a' }, unit: 'requests', limit: LIMIT, window: { every: 'once' } } });
  const { secret } = await c.key({ team: 'a' });
  const w = { c, served: 0 };
  w.chat = async (n) => {
    const r = await fetch(`${c.gatewayUrl(n)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}`, 'content-type': 'application/json' },
      body: JSON.stringify({ model: 'sim/echo', max_tokens: 5, messages: [{ role: 'user', content: 'Hi' }] }) });
    w.served += r.status === 200;
    return { status: r.status, error: (await r.json()).error };
  };
  w.serve = async (nodes) => { for (const n of nodes) await c.until(`${n.name} serves`, async () => (await w.chat(n)).status === 200); };
  w.isAccounted = () => c.until('the ledger has every request, and no other', async () => {
    const { spent, presumed } = await c.admin('GET', 'budgets/calls/status'), { rows } = await c.admin('GET', 'usage?by=team');
    return Number(spent) === w.served && Number(presumed) === 0 && rows[0].requests === w.served;
  });
  w.isUpgrading = (n) => c.until(`${n.name} says why it is not ready`, async () => {
    const r = await fetch(`${c.gatewayUrl(n)}/readyz`);
    return r.status === 503 && (await r.json()).status === 'upgrading';
  });
  w.hasRisen = () => c.until('the level has risen', async () => (await c.statuses()).every((s) => s.feature_level === s.feature_level_known));
  await w.serve([...c.nodes, ...c.nodes]);
  await w.isAccounted();
  return w;
}

test('a cluster that stops for the upgrade rises by itself, and keeps its ledger and records', slow, async (t) => {
  const w = await oldCluster(t), { c } = w, file = path.join(c.dir, 'saved');
  succeeded(await c.ctl('snapshot', 'save', file));
  const saved = w.served;
  await w.serve(c.nodes);

  await c.upgradeStopped();
  await c.ready();
  await w.hasRisen();
  await w.isAccounted();
  assert.equal((await c.ctl('audit', 'verify')).code, 0);
  await c.until('every old record is there, with its copies', async () => {
    const { items } = await c.admin('GET', 'requests?team=a&status=200');
    return items.length === w.served && (await c.statuses()).every(({ data: { records } }) =>
      records.rows >= w.served && records.under_replicated + records.unconverted === 0);
  });
  await c.until('the budget is used up', async () => await w.chat(c.nodes[w.served % 3]) && w.served === LIMIT);
  for (const n of c.nodes) assert.equal((await w.chat(n)).status, 429);
  await w.isAccounted();

  assert.equal((await inspect(c, file)).format, 2);
  await restore(c, file);
  await w.hasRisen();
  assert.equal(Number((await c.admin('GET', 'budgets/calls/status')).spent), saved);
});

test('a new node among old ones says what to do, serves nothing, and can go back', slow, async (t) => {
  const w = await oldCluster(t), { c } = w, [n1, n2, n3] = c.nodes;
  const restart = async (program) => {
    assert.equal((await c.kill(n3, 'SIGINT')).code, 0);
    n3.program = program;
    c.run(n3);
  };
  assert.match((await c.ctl('cluster', 'hold')).err, /First upgrade to 0\.3\.0 and finalize, or stop all nodes/);

  await restart(binary);
  await w.isUpgrading(n3);
  await c.until('its log names the old members', async () => ['n1', 'n2'].every((name) =>
    new RegExp(`too old for a rolling upgrade.*0\\.3\\.0.*"member":"${name}","feature_level":6`).test(c.log('n3'))));
  const { status, error } = await w.chat(n3);
  assert.deepEqual([status, error.code], [503, 'not_ready']);
  assert.match(error.message, /Start this version on every node/);
  for (const [method, where] of [['PUT', 'teams/b'], ['POST', 'keys'], ['POST', 'cluster/hold']]) {
    await assert.rejects(c.admin(method, where, {}, n3), /: 503 .*takes no changes/);
  }
  await w.serve([n1, n2]);

  // The old nodes go on serving under its leadership too.
  await c.until('the new node leads', async () => await c.leader() === n3 || !await c.admin('POST', 'cluster/transfer', { name: 'n3' }, n3));
  await c.admin('PUT', 'teams/b', {}, n1);
  await w.serve([n1, n2]);
  await w.isAccounted();

  await restart(old);
  await c.ready();
  await w.serve(c.nodes);
  await w.isAccounted();
  await c.until('the nodes have the same state', async () => new Set((await c.statuses()).map((s) => `${s.feature_level} ${s.hash_index} ${s.hash}`)).size === 1);
});

test('a hold at level 6 is kept, and nothing is served until it ends', slow, async (t) => {
  const w = await oldCluster(t), { c } = w;
  await c.admin('POST', 'cluster/add', { name: 'hold-level-6' });
  await c.upgradeStopped();
  for (const n of c.nodes) await w.isUpgrading(n);
  await c.until('the log names the hold', async () => /held below 7.*cluster finalize/.test(c.log('n1')));
  assert.match((await c.ctl('snapshot', 'save', path.join(c.dir, 'saved'))).err, /no backup below feature level 7/);
  succeeded(await c.finalize());
  await c.ready();
  await w.serve(c.nodes);
  await w.isAccounted();
});

test('a member that never returns keeps the level down until it is removed', slow, async (t) => {
  const w = await oldCluster(t), { c } = w;
  const lost = c.nodes.pop();
  await c.kill(lost, 'SIGINT');
  await c.upgradeStopped();
  await w.isUpgrading(c.nodes[0]);
  await c.leader();
  succeeded(await c.ctl('cluster', 'remove', lost.name));
  await c.ready();
  await w.serve(c.nodes);
  await w.isAccounted();
});
