// The manual's plan for forty teams: its history in the CLI, and where each amount comes from.
import assert from 'node:assert/strict';
import test from 'node:test';
import { send } from '../lib/children.mjs';
import { FAKETIME } from '../lib/fake-clock.mjs';
import { PLAN, startPlan, YEAR } from '../lib/plan.mjs';

test('the plan takes under 100 lines', () => assert.ok(PLAN.split('\n').length < 100));

test('budget against actual', { skip: !FAKETIME && 'libfaketime is missing', timeout: 240000 }, async (t) => {
  const { cluster, node, keys, spend } = await startPlan(t);
  const csv = async (...args) => (await cluster.ctl('budget', 'history', ...args, '-o', 'csv')).out.trim().split('\r\n');
  const quota = async (secret) => (await send(node, secret, 'GET', '/v1/quorate/quota')).body.budgets[0];
  await spend('mobile', 5);
  assert.equal((await cluster.ctl('budget', 'transfer', 'teams/discovery', 'teams/payments', '300usd', '--reason', 'help')).code, 0);

  await t.test('the history has a row for each team and month', async () => {
    const [header, ...rows] = await csv('teams'), [january, february] = ['02', '03'].map((month) => `${YEAR}-${month}-01T00:00:00Z`);
    assert.equal(header, 'budget,ends_at,current,unit,limit,carry,granted,borrowed,spent,unused');
    assert.deepEqual(rows.slice(0, 8), [
      `teams/discovery,${january},false,usd,5000,0,0,0,4000,1000`, `teams/discovery,${february},true,usd,5700,1000,-300,0,0,5700`,
      `teams/mobile,${january},false,usd,2000,0,0,500,2500,0`, `teams/mobile,${february},true,usd,2000,0,0,500,2500,0`,
      `teams/payments,${january},false,usd,5000,0,3000,0,3000,2000`, `teams/payments,${february},true,usd,4300,0,2300,0,0,4300`,
      `teams/team-0,${january},false,usd,2000,0,0,0,0,2000`, `teams/team-0,${february},true,usd,4000,2000,0,0,0,4000`]);
    assert.equal(rows.length, 80);
    assert.deepEqual((await csv()).slice(1, 3), [`reserve,${january},false,usd,5000,0,0,0,500,4500`, `reserve,${february},true,usd,5000,0,0,0,500,4500`]);
    assert.deepEqual(await csv('--team', 'mobile'), await csv('teams/mobile'));
    assert.match((await cluster.ctl('budget', 'history', 'nosuch')).err, /Budget nosuch not found/);
  });

  await t.test('status says where the amount comes from', async () => {
    assert.match((await cluster.ctl('budget', 'status', 'teams/discovery')).out, /teams\/discovery: the limit is 5000, plus 1000 carried over, less 300 of grants and transfers/);
    const shown = await cluster.ctlOnTerminal('budget', 'status', 'teams/mobile');
    assert.match(shown, /\$500\.00 of it is borrowed from reserve\.\s+It can still borrow \$500\.00\./);
    assert.doesNotMatch(shown, /refusing/);
  });

  await t.test("so does a client's quota, which needs see_amounts for the pool's", async () => {
    const { limit, stated_limit: stated, carry, granted } = await quota(keys.discovery);
    assert.deepEqual([limit, stated, carry, granted], ['5700', '5000', '1000', '-300']);
    const { remaining, exhausted, borrow } = await quota(keys.mobile);
    assert.deepEqual([remaining, exhausted, borrow], ['0', false, { from: 'reserve', max: '1000', borrowed: '500' }]);
    assert.equal((await quota((await cluster.key({ team: 'mobile', see_amounts: true })).secret)).borrow.available, '500');
    await spend('mobile', 1);
    assert.equal((await quota(keys.mobile)).exhausted, true);
  });
});
