// What applies to a team, key or user on the dashboard.
import assert from 'node:assert/strict';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { BROWSER, Page } from '../lib/page.mjs';

const budget = (name, match, limit, more) => ({ kind: 'budget', name, spec: { match, unit: 'usd', limit, window: { every: 'month' }, ...more } });

test('the pages of teams, keys and users show what applies', { skip: BROWSER ? false : 'it needs a browser' }, async (t) => {
  const c = await Cluster.start({ nodes: 1 }), team = 'shop', user = 'a+b@x.com';
  t.after(() => c.stop());
  await c.until('all features are on', () => c.apply({ kind: 'org', name: 'acme', spec: {} },
    { kind: 'team', name: team, spec: { org: 'acme', models: ['sim/*'] } }, { kind: 'team', name: 'free', spec: {} },
    { kind: 'team', name: 'paused', spec: {} }, { kind: 'user', name: 'bob', spec: { team } },
    budget('company', { org: 'acme' }, 1000), budget('shop-month', { team }, 100), budget('per-user', { team }, 5, { each: 'user' }),
    budget('paused', { team: 'paused' }, 0), { kind: 'alert', name: 'early', spec: { budget: 'shop-month', thresholds: [80] } },
    { kind: 'limit', name: 'shop-rate', spec: { match: { team }, requests_per_minute: 600 } },
    { kind: 'guardrail', name: 'pii', spec: { checks: [{ type: 'pii' }] } }));
  await c.key({ name: 'web', team, models: ['sim/echo'] });
  const p = await Page.open(t, `http://127.0.0.1:${c.nodes[0].admin}`, { token: c.token });
  const check = async (name) => { await p.settled(); await p.isUsable(name); await p.shot(`applies-${name}`); };
  const budgets = () => p.tab.getByRole('list', { name: 'Budgets that apply' });

  await p.go('teams');
  await p.row('paused').getByText('refusing').waitFor();
  await p.row(team).getByText('$100.00 per month, 0% used').waitFor();
  await p.row('free').getByText('None', { exact: true }).waitFor();
  await check('teams');

  for (const [name, where, first] of [['team', `teams/${team}`, 'shop-month'], ['key', 'keys/web', 'shop-month'],
    ['user', 'teams?tab=users&open=bob', 'per-user/bob'], ['end-user', `users/${encodeURIComponent(user)}?of=${team}&rules=true`, 'per-user/']]) {
    await p.go(where);
    for (const text of ['600 requests per minute', 'budget shop-month reaches 80%', 'The team allows sim/*', 'everyone']) await p.sees(text);
    await budgets().getByRole('listitem').first().getByText(first).waitFor();
    assert.equal(await budgets().getByRole('link', { name: 'company' }).count(), 1);
    await check(name);
  }

  const { secret } = await c.admin('POST', 'tokens', { name: 'lead', role: 'team', team });
  const lead = await Page.open(t, p.url, { token: secret });
  await lead.go(`teams/${team}`);
  await lead.tab.getByRole('listitem').filter({ hasText: 'company' }).getByText('set by an admin').waitFor();
  await lead.isUsable("a team admin's team");
  await lead.shot('applies-lead');
});
