// A budget's page shows where its amount comes from and how its months went, and grants and transfers money.
import assert from 'node:assert/strict';
import test from 'node:test';
import { ask } from '../lib/children.mjs';
import { FAKETIME } from '../lib/fake-clock.mjs';
import { BROWSER, browserMissing, Page } from '../lib/page.mjs';
import { startPlan, YEAR } from '../lib/plan.mjs';

const skip = (!BROWSER && browserMissing) || (!FAKETIME && 'libfaketime is missing');

test("a budget's plan", { skip, timeout: 500000 }, async (t) => {
  const { cluster, node, clock, keys, spend, status } = await startPlan(t), url = `http://127.0.0.1:${node.admin}`;
  const open = async (token) => {
    const page = await Page.open(t, url);
    await page.tab.clock.setSystemTime(clock.now());
    await page.logIn(token);
    return page;
  };
  const p = await open(cluster.token), dialog = p.tab.getByRole('dialog');
  async function submit(button, values) {
    for (const [label, text] of Object.entries(values)) await dialog.getByLabel(label).fill(text);
    await p.isUsable(button);
    await dialog.getByRole('button', { name: button, exact: true }).click();
    await dialog.waitFor({ state: 'detached' });
  }

  await t.test('the carry, a transfer, and a chart of the months', async () => {
    await p.go('budgets/teams%2Fdiscovery');
    await p.sees('+$1,000.00, of at most $2,000.00');
    await p.press('Transfer money');
    await submit('Transfer', { 'To the budget': 'teams/payments', 'Amount in USD': '300', 'Reason': 'help' });
    await p.stat('Limit').getByText('$5,700.00').waitFor();
    await p.sees('Transfer to teams/payments');
    assert.deepEqual(await p.chartValues('Budget against actual'), [
      [`Jan ${YEAR}`, 'Spent of its own $4,000.00', 'Limit $5,000.00'], ['This window', 'Spent of its own $0.00', 'Limit $5,700.00']]);
    await p.isUsable('a budget with a plan');
    await p.tab.setViewportSize({ width: 390, height: 900 });
    await p.tab.waitForFunction(() => document.documentElement.scrollWidth <= 390);
    await p.tab.setViewportSize({ width: 1440, height: 900 });
    await p.shot('budget-plan');
  });

  await t.test('a refused team gets a grant from the banner', async () => {
    await spend('mobile', 6);
    assert.equal((await ask(node, keys.mobile, 'v/m')).status, 429);
    await p.go('budgets/teams%2Fmobile');
    await p.sees('$1,000.00 of at most $1,000.00');
    await p.press('Grant more');
    await submit('Grant', { 'Amount in USD': '500', 'Reason': 'launch' });
    await spend('mobile', 1);
    assert.equal((await status('teams/mobile')).limit, '2500');
  });

  await t.test('the banner names an override that holds the limit down', async () => {
    await cluster.apply({ kind: 'budget', name: 'held', spec: { match: { team: ['team-0', 'team-1'] }, unit: 'usd', limit: 5, window: { every: 'month' } } });
    await cluster.admin('POST', 'budgets/held/override', { limit: '0', until: `${YEAR}-12-01T00:00:00Z`, reason: 'stop' });
    await p.go('budgets/held');
    await p.sees(/An override holds its limit at \$0\.00/);
    await p.sees('team team-0 or team-1');
    assert.equal(await p.tab.getByRole('button', { name: /^(Raise the limit|Grant more)$/ }).count(), 0);
    await p.press('End the override');
    await submit('Clear', { Reason: 'over' });
    await p.stat('Limit').getByText('$5.00').waitFor();
  });

  await t.test("the pool has a page, and a team's admin has that of the team's budget", async () => {
    await p.go('budgets/reserve');
    await p.sees('What other budgets borrow');
    assert.deepEqual(p.wrong, []);
    const lead = await open((await cluster.admin('POST', 'tokens', { name: 'lead', role: 'team', team: 'payments' })).secret);
    await lead.go('budgets/teams%2Fpayments');
    await lead.sees('migration');
    await lead.tab.getByRole('button', { name: 'Ask for more' }).waitFor();
    assert.equal(await lead.tab.getByRole('button', { name: /^(Add a grant|Transfer money|Edit)$/ }).count(), 0);
  });
});
