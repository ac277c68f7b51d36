// A cluster that is not finalized on 0.8.0 is too old for a rolling upgrade. It halts one without harm, and rises once it is
// finalized or restored.
import assert from 'node:assert/strict';
import path from 'node:path';
import { test } from 'node:test';
import { restore, succeeded } from '../lib/backup.mjs';
import { hasRisen, haveOneState, released, restartAs, startReleased } from '../lib/released.mjs';

const slow = { timeout: 240000 };
const LIMIT = 40;
const HELD = { QUORATE_HOLD_LEVEL: '12' }, FINALIZE = /'quoratectl cluster finalize'/;

// A cluster of the last release, which has served two requests on each node under a budget.
async function oldCluster(t, env, nodes = 3) {
  const c = await startReleased(t, { env, nodes });
  await c.versionsReported();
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
  w.serve = async (which) => { for (const n of which) await c.until(`${n.name} serves`, async () => (await w.chat(n)).status === 200); };
  w.isAccounted = () => c.until('the ledger has every request, and no other', async () => {
    const { spent, presumed } = await c.admin('GET', 'budgets/calls/status'), { rows } = await c.admin('GET', 'usage?by=team');
    return Number(spent) === w.served && Number(presumed) === 0 && rows[0].requests === w.served;
  });
  w.isUpgrading = (n) => c.until(`${n.name} says why it is not ready`, async () => {
    const r = await fetch(`${c.gatewayUrl(n)}/readyz`), { status, reason } = await r.json();
    return r.status === 503 && status === 'upgrading' && FINALIZE.test(reason);
  });
  await w.serve([...c.nodes, ...c.nodes]);
  await w.isAccounted();
  return w;
}

test('a cluster that stops for the upgrade rises by itself, and keeps its ledger and records', slow, async (t) => {
  const w = await oldCluster(t, {}), { c } = w;

  await c.upgradeStopped();
  await c.until('a node has seen the rise', async () => (await c.statuses()).some((s) => s.feature_level === s.feature_level_known));
  await Promise.all(c.nodes.map((n) => c.kill(n))); // The others may not have.
  for (const n of c.nodes) c.run(n);
  await hasRisen(c);
  await haveOneState(c);
  await w.isAccounted();
  assert.equal((await c.ctl('audit', 'verify')).code, 0);
  await c.until('every old record is there', async () => (await c.admin('GET', 'requests?team=a&status=200')).items.length === w.served);
  await c.until('the budget is used up', async () => await w.chat(c.nodes[w.served % 3]) && w.served === LIMIT);
  for (const n of c.nodes) assert.equal((await w.chat(n)).status, 429);
  await w.isAccounted();
});

test('a new node in a cluster held at level 12 names the command, changes nothing, and can go back', slow, async (t) => {
  const w = await oldCluster(t, HELD), { c } = w, [n1, n2, n3] = c.nodes;
  const state = async () => {
    const { feature_level: level, feature_level_hold: hold } = await c.admin('GET', 'cluster');
    return { level, hold, audit: (await c.admin('GET', 'audit')).changes.length };
  };
  assert.match((await c.ctl('cluster', 'hold')).err, FINALIZE);
  const before = await state(), registered = c.log('n3').match(/registered with the ledger/g).length;

  await restartAs(c, n3);
  await w.isUpgrading(n3);
  const { status, error } = await w.chat(n3);
  assert.deepEqual([status, error.code], [503, 'not_ready']);
  assert.match(error.message, FINALIZE);
  for (const [method, where] of [['PUT', 'teams/b'], ['POST', 'keys'], ['POST', 'cluster/hold']]) await assert.rejects(c.admin(method, where, {}, n3), FINALIZE);
  await c.until('its log names the command and the old members', async () => FINALIZE.test(c.log('n3'))
    && ['n1', 'n2'].every((name) => new RegExp(`keeps the feature level from rising.*"member":"${name}"`).test(c.log('n3'))));
  assert.equal(c.log('n3').match(/registered with the ledger/g).length, registered);
  assert.deepEqual(await state(), before);

  // The old nodes go on serving under its leadership too.
  await c.until('the new node leads', async () => await c.leader() === n3 || !await c.admin('POST', 'cluster/transfer', { name: 'n3' }, n3));
  await c.until('a change is made', () => c.admin('PUT', 'teams/b', {}, n1));
  await w.serve([n1, n2]);
  await w.isAccounted();

  await restartAs(c, n3, released);
  await c.ready();
  await w.serve(c.nodes);
  await w.isAccounted();
  await haveOneState(c);

  // The command lets the rollout go on, even if the new node gets it.
  await restartAs(c, n3);
  await w.isUpgrading(n3);
  const onNewNode = (...args) => c.until(args.join(' '), async () =>
    succeeded(await c.ctlOffline(...args, '--endpoint', `http://127.0.0.1:${n3.admin}`, '--token-file', path.join(c.dir, 'admin.token'))));
  await onNewNode('cluster', 'finalize');
  await c.ready();
  await w.serve(c.nodes);
  await w.isAccounted();
  assert.equal((await c.admin('GET', 'cluster')).feature_level, 13);
});

test('a hold at an old level lasts until it is finalized, but a restore drops it', slow, async (t) => {
  const w = await oldCluster(t, HELD, 1), { c } = w, file = path.join(c.dir, 'saved'), saved = w.served;
  succeeded(await c.ctl('snapshot', 'save', file));
  await c.upgradeStopped();
  await w.isUpgrading(c.nodes[0]);
  assert.match((await c.ctl('snapshot', 'save', `${file}-new`)).err, /no backup before it serves/);
  succeeded(await c.finalize());
  await hasRisen(c);
  await w.serve(c.nodes);
  await w.isAccounted();

  await restore(c, file);
  await hasRisen(c);
  assert.equal(Number((await c.admin('GET', 'budgets/calls/status')).spent), saved);
  await c.until('a snapshot follows the rise', async () => /a snapshot is on disk/.test(c.log('n1').split('raising the feature level').at(-1)));
});

test('a lost server keeps the level down until it is removed, and a lost gateway does not', slow, async (t) => {
  const w = await oldCluster(t, HELD), { c } = w;
  await c.addGateway('g1');
  await c.ready();
  const [lost] = await Promise.all(c.nodes.splice(2).map(async (n) => await c.kill(n, n.isGateway ? 'SIGKILL' : 'SIGINT') && n));
  await c.upgradeStopped();
  await w.isUpgrading(c.nodes[0]);
  await c.until('the log names it', async () => /cluster remove.*"member":"n3"/.test(c.log('n1')));
  succeeded(await c.ctl('cluster', 'remove', lost.name));
  await c.until('the gateway is removed', async () => (await c.admin('GET', 'cluster')).gateways.length === 0);
  await c.until('the hold ends', async () => (await c.finalize()).code === 0);
  await hasRisen(c);
  await w.serve(c.nodes);
  await w.isAccounted();
});
