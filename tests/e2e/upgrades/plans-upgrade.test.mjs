// While nodes of the last release remain, nothing of a budget's plan is proposed, and approvals are overrides.
import assert from 'node:assert/strict';
import test from 'node:test';
import { succeeded } from '../lib/backup.mjs';
import { hasRisen, haveOneState, restartAs, startReleased } from '../lib/released.mjs';

const budget = (name, more) => ({ kind: 'budget', name, spec: { match: { team: 'a' }, unit: 'usd', limit: 10, window: { every: 'once' }, ...more } });
const NEW = [budget('x', { rollover: { max: 1 }, window: { every: 'day' } }), budget('x', { grants: [] }), budget('x', { pool: false }),
  budget('x', { match: undefined, pool: true }), budget('x', { borrow: { from: 'shared', max: 1 } }), budget('x', { each: 'team' }),
  budget('x', { exceptions: {} }), budget('x', { match: { team: ['a', 'b'] } }), budget('x', { match: { model: ['m', 'n'] } }),
  { kind: 'limit', name: 'x', spec: { each: 'team', requests_per_day: 1 } },
  { kind: 'guardrail', name: 'x', spec: { match: { team: ['a', 'b'] }, checks: [{ type: 'regex', deny: ['x'] }] } }];

test('plans wait for the last old node', { timeout: 240000 }, async (t) => {
  const c = await startReleased(t), [first, ...others] = c.nodes;
  const api = async (where, body, token = c.token, method = body ? 'POST' : 'GET') => {
    const r = await fetch(`http://127.0.0.1:${first.admin}/admin/v1/${where}`,
      { method, headers: { authorization: `Bearer ${token}` }, body: JSON.stringify(body) });
    return { ...await r.json(), http: r.status };
  };
  await c.apply(...['a', 'b'].map((name) => ({ kind: 'team', name, spec: {} })), budget('shared'), budget('own', { each: 'user' }),
    { kind: 'setting', name: 'self_service', spec: { enabled: true } });
  const { secret } = await c.key({ team: 'a', user: 'ann' });
  const approve = async () => {
    const { id } = await api('self/budget_requests', { budget: 'own/ann', amount: '2', reason: 'More' }, secret);
    assert.equal((await api(`budget_requests/${id}/approve`, {})).http, 200);
    const { limit, override, granted } = await api('budgets/own%2Fann/status');
    return [limit, override, granted].map((amount) => Number(amount ?? 0));
  };
  await restartAs(c, first);
  await c.ready();
  await c.caughtUp();

  const refusals = await Promise.all([...NEW.map((r) => api(`${r.kind}s/x`, r.spec, c.token, 'PUT')),
    api('budgets/shared/grant', { amount: '+1', reason: 'r' }), api('budgets/shared/transfer', { to: 'own/ann', amount: '1', reason: 'r' }),
    api('spending/import', { accounts: [{ budget: 'shared', spent: '1', carry: '1' }] })]);
  for (const r of refusals) assert.match(r.error?.message ?? '', /available (once|until) all nodes/, JSON.stringify(r));
  assert.equal((await api('budgets/one', budget('one', { match: { team: ['a'] } }).spec, c.token, 'PUT')).error, undefined);
  assert.deepEqual(await approve(), [12, 12, 0]);
  await haveOneState(c);

  for (const n of others) {
    await restartAs(c, n);
    await c.ready();
  }
  await hasRisen(c);
  assert.deepEqual(await approve(), [14, 12, 2]);
  await haveOneState(c);
});

test('a budget that has broken_streams can be changed during a hold', { timeout: 240000 }, async (t) => {
  const c = await startReleased(t, { nodes: 1 }), [n] = c.nodes, GONE = /broken_streams: no longer exists/;
  const ctl = async (line) => succeeded(await c.ctl(...line.split(' ')));
  const stored = async () => {
    const { spec } = await c.admin('GET', 'budgets/a-day');
    return [Number(spec.limit), spec.broken_streams];
  };
  const old = (name, more) => budget(name, { window: { every: 'day' }, lost_calls: 'estimate', broken_streams: 'ended', ...more });
  await hasRisen(c);
  await c.apply({ kind: 'team', name: 'a', spec: {} }, old('a-day'));
  await ctl('cluster hold');
  await restartAs(c, n);
  await c.ready();

  await ctl('team update a --budget 0usd/day');
  assert.deepEqual(await stored(), [0, 'ended']);
  await c.apply(old('a-day'));
  await ctl('alert create late --budget a-day --at 90%');
  await ctl('set budget a-day limit=7');
  assert.deepEqual(await stored(), [7, 'ended'], 'a rollback finds the field');
  await assert.rejects(c.apply(old('a-day', { limit: 'much' })), (e) => /spec\.limit/.test(e.message) && !GONE.test(e.message));
  await assert.rejects(c.apply(old('a-day', { broken_streams: 'running' })), GONE);
  await assert.rejects(c.apply(old('other')), GONE);

  await c.until('the upgrade is final', async () => (await c.finalize()).code === 0);
  await hasRisen(c);
  assert.deepEqual(await stored(), [7, undefined]);
  await assert.rejects(c.apply(old('a-day')), GONE);
});
