// While nodes of the last release remain, nothing of a budget's plan is proposed, and approvals are overrides.
import assert from 'node:assert/strict';
import test from 'node:test';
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
