// Grants, transfers and rollover through the CLI and the admin API. tests/unit/raft_state/test_plan.c has the windows' ends.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test, { after } from 'node:test';
import { addGrants, checkGrants } from '../../fixtures/sample-grants.mjs';
import { allFeatures, ask, closeConnections } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { copyOf, key } from '../lib/litellm-import.mjs';

const c = await Cluster.start({ nodes: 3 });
after(async () => { closeConnections(); await c.stop(); });
await allFeatures(c);

const budget = (name, limit, more) => ({ kind: 'budget', name, spec: { match: { team: name }, unit: 'requests', limit, window: { every: 'once' }, ...more } });
const team = (name) => ({ kind: 'team', name, spec: {} });
const status = (name) => c.admin('GET', `budgets/${encodeURIComponent(name)}/status`);
const at = (name) => path.join(c.dir, name);
async function ctl(line, code = 0) {
  const r = await c.ctl(...line.split(' '));
  assert.equal(r.code, code, r.err);
  return r.out + r.err;
}
async function keyOf(name) {
  const { secret } = await c.key({ team: name });
  await c.caughtUp();
  return secret;
}
const serve = (secret, i) => c.until('the request is served', async () => (await ask(c.nodes[i % 3], secret, 'sim/echo')).status === 200);
const refuse = (secret) => c.until('the request is refused', async () => {
  const r = await ask(c.nodes[0], secret, 'sim/echo');
  assert.notEqual(r.status, 200);
  return r.body.error.code === 'budget_exceeded';
});

test('a grant lets requests through, once, and follows the limit', async () => {
  await c.apply(team('one'), budget('one', 1));
  const secret = await keyOf('one');
  await serve(secret, 0);
  await refuse(secret);
  for (let i = 0; i < 2; i++) assert.match(await ctl('budget override one +2 --reason launch --key launch'), /granted \+2/);
  for (let i = 0; i < 2; i++) await serve(secret, i);
  await refuse(secret);
  await c.apply(budget('one', 10));
  await ctl('budget override one -4 --until 1h --reason less');
  const { limit, granted, grants } = await status('one');
  assert.deepEqual([limit, granted, grants.map((g) => [g.amount, g.reason])], ['8', '-2', [['-4', 'less'], ['2', 'launch']]]);
  assert.match(await ctl('budget override one 0 --until 2100-01-01T00:00:00Z --reason stop'), /refuses requests until 2100-01-01/);
  assert.doesNotMatch(await ctl('budget status one'), /of grants/);
  assert.match(await ctl('budget override one --clear --reason calm'), /override cleared; its grants stay/);
  assert.equal((await status('one')).limit, '8');
  assert.match(await ctl('budget override one --clear --reason over'), /grants ended/);
  assert.equal((await status('one')).limit, '10');
  await assert.rejects(c.admin('POST', 'budgets/one/override', { limit: '+5', until: '2100-01-01T00:00:00Z', reason: 'r' }), /without a sign/);
  await ctl('budget override one 0 --until 1h --reason stop');
  assert.match(await ctl('budget override one +2 --reason more', 1), /override of 0 stops it/);
});

test('a transfer recalls idle leases, and is safe to repeat', async () => {
  await c.apply(team('from'), team('to'), budget('from', 1000), budget('to', 1), budget('other', 1, { match: { team: 'to' }, unit: 'usd' }));
  const secret = await keyOf('from');
  for (let i = 0; i < 3; i++) await serve(secret, i);
  await c.until('the requests are reported', async () => (await status('from')).spent === '3');
  assert.match(await ctl('budget transfer from to 998 --reason r', 1), /only 997 requests/);
  assert.match(await ctl('budget transfer from other 1 --reason r', 1), /same unit/);
  assert.match(await ctl('budget transfer from nobody 1 --reason r', 1), /nobody not found/);
  assert.match(await ctl('budget transfer from from 1 --reason r', 1), /another budget than from itself/);
  for (let i = 0; i < 2; i++) await c.until('the leases are back', async () => (await c.ctl(...'budget transfer from to 997 --reason r --key k'.split(' '))).code === 0);
  assert.deepEqual([(await status('from')).limit, (await status('to')).limit], ['3', '998']);
  await refuse(secret);
  const { changes } = await c.admin('GET', 'audit');
  assert.deepEqual(changes.slice(-2).map((e) => [e.what, e.budget, e.amount, e.to ?? e.from]), [['transfer', 'from', '-997', 'to'], ['transfer', 'to', '997', 'from']]);
});

test('diff says which overrides end with a new limit, and which stay', async () => {
  const file = (limit) => fs.writeFileSync(at('plan.yaml'), ['up', 'down'].map((name) => JSON.stringify(budget(name, limit))).join('\n---\n'));
  await c.apply(team('up'), team('down'), budget('up', 20), budget('down', 20));
  await ctl('budget override up 25 --until 1h --reason r');
  await ctl('budget override down 5 --until 1h --reason r');
  file(40);
  const { out, err } = await c.ctl('diff', '-f', at('plan.yaml'));
  assert.match(out + err, /budget up: its override of 25 requests ends[^]*budget down: its override of 5 requests stays until/);
  await ctl(`apply -f ${at('plan.yaml')}`);
  assert.deepEqual([(await status('up')).limit, (await status('down')).limit], ['40', '5']);
});

test('a file declares dated grants, which only an admin may', async () => {
  fs.writeFileSync(at('dated.yaml'), `kind: budget\nname: dated\nspec:
  match: {team: dated}\n  unit: usd\n  limit: 2000\n  window: {every: month}\n  rollover: {max: 500 USD}\n  grants:
  - {name: short, amount: -500usd, until: 2100-01-01}
  - {name: later, amount: +3000, from: 2099-01-01, until: 2100-01-01}\n`);
  await c.apply(team('dated'));
  await ctl(`apply -f ${at('dated.yaml')}`);
  const { limit, rollover_max: max, grants } = await status('dated');
  assert.deepEqual([limit, max, grants.map((g) => g.amount)], ['1500', '500', ['-500', '3000']]);
  const grant = { name: 'g', amount: 1, until: '2100-01-01T00:00:00Z' };
  for (const [more, why] of [[{ rollover: { max: 1 } }, /rollover: not for a window/], [{ grants: [grant, grant] }, /another grant has this name/],
    [{ grants: [{ ...grant, amount: 0.5 }] }, /whole number/], [{ grants: [{ ...grant, from: grant.until }] }, /after `from`/]]) {
    await assert.rejects(c.apply(budget('dated', 1, more)), why);
  }
  const { secret: token } = await c.admin('POST', 'tokens', { name: 'lead', role: 'team', team: 'dated' });
  const r = await fetch(`http://127.0.0.1:${c.nodes[0].admin}/admin/v1/budgets/own`, { method: 'PUT', headers: { authorization: `Bearer ${token}` },
    body: JSON.stringify(budget('dated', 1, { each: 'user', grants: [grant] }).spec) });
  assert.match(await r.text(), /Only an admin can create or change a budget with grants/);
});

const forTeams = (name, more) => budget(name, 10, { each: 'team', unit: 'usd', window: { every: 'month' }, ...more });

test("a date is one in the budget's time zone", async () => {
  const grants = [{ name: 'g', amount: 1, from: '2090-01-01', until: '2090-07-01' }];
  const spec = forTeams('west', { match: { team: ['west', 'coast'] }, window: { every: 'month', tz: 'america/los_angeles' },
    grants, exceptions: { coast: { grants } } });
  const times = async (name) => (await status(name)).grants.map((g) => [g.from, g.until]);
  fs.writeFileSync(at('west.yaml'), JSON.stringify(spec));
  await c.apply(team('west'), team('coast'));
  await ctl(`apply -f ${at('west.yaml')}`);
  for (const name of ['west/west', 'west/coast']) assert.deepEqual(await times(name), [['2090-01-01T08:00:00Z', '2090-07-01T07:00:00Z']]);
  assert.match(await ctl(`diff -f ${at('west.yaml')}`), /0 of 1 would change/);
  await ctl('set budget west grants.0.until=2090-02-01');
  await ctl('budget override west/west +5USD --until 2091-01-01 --reason r');
  await ctl('budget override west/west +5 --until 2092-01-01T00:00:00Z --reason r');
  assert.deepEqual((await times('west/west')).map(([, until]) => until), ['2090-02-01T08:00:00Z', '2091-01-01T08:00:00Z', '2092-01-01T00:00:00Z']);
});

test("each team's budget has gauges, and its mistakes are named", async () => {
  const lapsed = { exceptions: { seen: { grants: [{ name: 'typo', amount: 1, until: '2020-01-01' }] } } };
  assert.match((await c.apply(team('seen'), forTeams('seen', lapsed))).warnings.join(), /the new grant typo has no effect/);
  assert.doesNotMatch(JSON.stringify(await c.apply(forTeams('seen', { ...lapsed, limit: 11 }))), /typo has no effect/);
  await c.apply(budget('seen-keys', 5, { match: { team: 'seen' }, each: 'key' }));
  await serve(await keyOf('seen'), 0);
  const metrics = await (await fetch(`http://127.0.0.1:${c.nodes[0].admin}/admin/v1/metrics`, { headers: { authorization: `Bearer ${c.token}` } })).text();
  assert.deepEqual(metrics.match(/^quorate_budget_limit\{budget="seen.*/gm), ['quorate_budget_limit{budget="seen/seen",unit="usd",mode="hard"} 11']);
  assert.match(await ctl('budget override seen/sen +1 --reason r', 1), /seen has one for each team that it matches/);
  assert.match(await ctl('budget override seen-keys/new +1 --reason r', 1), /for each key from the first request on/);
  await assert.rejects(c.apply(forTeams('seen', { borrow: 'reserve' })), /borrow: expected an object with `from` and `max`/);
  await assert.rejects(c.apply(forTeams('seen', { exceptions: { seen: { rollover: { max: 0 } } } })), /write `rollover: null`/);
});

test('a pool is created without a match', async () => {
  await ctl('budget create reserve --pool --budget 5usd/month');
  assert.equal((await status('reserve')).pool, true);
});

test("an import keeps LiteLLM's rollover and its credit, once", async () => {
  const period = { max_budget: 100, budget_duration: '1mo', rollover_max_budget: 160 };
  fs.writeFileSync(at('config.yaml'), JSON.stringify({ model_list: [{ model_name: 'm', litellm_params: { model: 'openai/gpt-4o', mock_response: 'Hi' } }] }));
  fs.writeFileSync(at('dump.sql'), Object.entries({
    TeamTable: [{ team_id: 'shop', team_alias: 'shop' }],
    BudgetTable: [{ budget_id: 'b', ...period, budget_reset_at: '2020-01-01 00:00:00' }],
    UserTable: [{ user_id: 'ada', ...period, budget_reset_at: '2100-01-01 00:00:00', spend: 120, rollover_credit: 50 }],
    TeamMembership: [{ team_id: 'shop', user_id: 'ada', budget_id: 'b', spend: 90, rollover_credit: 5 }],
    VerificationToken: [key('ada', { user_id: 'ada' })],
  }).map(copyOf).join(''));
  for (let i = 0; i < 2; i++) await ctl(`import litellm ${at('config.yaml')} --db ${at('dump.sql')} --apply --allow-wider`);
  const [user, member] = [await status('ada-month'), await status('shop-ada-month')];
  assert.deepEqual([user.rollover_max, member.rollover_max, member.carry], ['60', '60', '15']);
  assert.deepEqual([user.limit, user.spent, user.overrun], ['150', '120', '0']);
});

test('the stored sample has what it checks', async () => {
  await addGrants(c);
  await checkGrants(c);
});
