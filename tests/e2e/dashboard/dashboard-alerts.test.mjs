// Tests in a browser that a Slack webhook is added by pasting its URL, and how outages and forecasts are shown.
import assert from 'node:assert';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { BROWSER, Page } from '../lib/page.mjs';
import { slackServer } from '../lib/slack.mjs';

test('alerts in the dashboard', { skip: !BROWSER && 'there is no browser', timeout: 300000 }, async (t) => {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  const slack = await slackServer(t);
  const [node] = cluster.nodes;
  const p = await Page.open(t, `http://127.0.0.1:${node.admin}`, { token: cluster.token });
  const dialog = p.tab.getByRole('dialog');
  const check = async (name) => { await p.isUsable(name); await p.shot(name); };
  const review = async () => {
    await p.press('Review changes');
    return p.tab.getByRole('group', { name: 'Changes', exact: true }).innerText();
  };
  const save = async () => { await p.press('Save'); await dialog.waitFor({ state: 'detached' }); };

  await p.go('alerts?tab=webhooks');
  await p.press('New webhook');
  await dialog.getByLabel('Name', { exact: true }).fill('on-call');
  await dialog.getByLabel('URL', { exact: true }).fill('https://hooks.slack.com/services/T000/B000/hidden'); // It is never saved.
  await check('webhook-form');
  // The second half of a double click lands on Save, as soon as that appears.
  await dialog.locator('[type=submit]').evaluate((button) => {
    const observer = new globalThis.MutationObserver(() => {
      if (button.textContent !== 'Save' || button.querySelector('.spinner')) return;
      observer.disconnect();
      globalThis.wasIgnored = !button.dispatchEvent(new globalThis.MouseEvent('click', { bubbles: true, cancelable: true, detail: 2 }));
    });
    observer.observe(button, { childList: true, characterData: true, subtree: true });
  });
  const changes = await review();
  await p.tab.waitForFunction(() => globalThis.wasIgnored);
  assert.match(changes, /format: slack/);
  assert.doesNotMatch(changes, /B000/);
  await p.press('Back');
  await dialog.getByLabel('URL', { exact: true }).fill(slack.url);
  await dialog.getByLabel('Format', { exact: true }).selectOption('slack');
  await review();
  await save();
  await p.row('on-call').getByText('Stored as a secret').waitFor();
  await check('webhooks');
  await p.press('Test on-call');
  await p.press('Send a test event');
  await p.sees('Test passed');
  assert.deepEqual(slack.messages.map((m) => m.text), ['This is a test of the webhook on-call.']);
  await check('webhook-test');
  await p.press('Done');

  await p.go('alerts');
  await p.press('New alert');
  await p.press('Error rate');
  await dialog.getByLabel('Slack webhook URL').fill(slack.url);
  await check('alert-form');
  await review();
  await save();
  await p.row('error-rate').getByText('attempts').waitFor();
  assert.equal((await cluster.admin('GET', 'webhooks/error-rate-slack')).spec.names, 'error-rate');
  await check('alert-list');
  await p.go('alerts?tab=webhooks');
  await p.row('error-rate-slack').getByText('only of error-rate').waitFor();

  await cluster.apply({ kind: 'team', name: 'shop', spec: {} },
    { kind: 'provider', name: 'down', spec: { dialect: 'openai', base_url: slack.url } });
  await cluster.admin('POST', 'providers/down/drill', { fault: '500', for: '5m' });
  const { secret } = await cluster.key({ team: 'shop' });
  const chat = async (model) => (await fetch(`${cluster.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST',
    headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ model, messages: [{ role: 'user', content: 'Hi' }] }) })).text();
  for (let i = 0; i < 24; i++) await chat('down/m');
  await cluster.apply({ kind: 'budget', name: 'month', spec: { match: { team: 'shop' }, unit: 'requests', limit: 700, window: { every: 'rolling 30d' } } });
  await Promise.all(Array.from({ length: 24 }, () => chat('sim/echo')));
  await cluster.until('Slack has the outage', async () => slack.messages.some((m) => m.text.startsWith('Provider down')));
  await cluster.until('the batch is settled', async () => Number((await cluster.admin('GET', 'budgets/month/status')).spent) >= 24);
  await cluster.apply(...['a', 'b', 'c', 'd'].map((name) => (
    { kind: 'budget', name, spec: { match: { team: 'shop' }, unit: 'requests', limit: 0, mode: 'soft', window: { every: 'once' } } })),
  { kind: 'budget', name: 'closed', spec: { match: { user: 'bo' }, unit: 'requests', limit: 0, window: { every: 'once' } } });
  // A breaker is probing only for moments. The open incident stands for the first of these.
  const items = ['down/other', 'dead/m'].map((name) => ({ name, state: 'probing' }));
  await p.tab.route(/\/admin\/v1\/health/, (route) => route.fulfill({ json: { items } }));
  await p.go('overview');
  const banners = p.tab.getByRole('region', { name: 'Needs attention' });
  await banners.getByText('4 budget warnings').waitFor();
  await banners.getByText('has had an incident').waitFor();
  await banners.getByText('dead/m is failing').waitFor();
  assert.match((await banners.getByRole('listitem').allTextContents()).join('\n'), /^Outagedown has .*\nOutagedead\/m is .*\n(?!Outage)/);
  await p.tab.unrouteAll({ behavior: 'wait' });
  assert.equal(await banners.getByRole('link', { name: /Budget [a-d] / }).count(), 0);
  await check('overview-grouped');
  await banners.getByText('4 budget warnings').click();
  assert.equal(await banners.getByRole('link', { name: /Budget [a-d] / }).count(), 4);
  await p.tab.getByRole('group', { name: 'Requests chart', exact: true }).getByText('Succeeded').first().waitFor();
  assert.match((await p.chartValues('Requests'))[0][0], /:\d\d:\d\d – \d\d:\d\d:\d\d$/);
  await p.sees('Breaker opened: down/m');
  assert.equal(await p.tab.getByText('to run out').count(), 0);
  await check('overview-outage');
  await p.tab.getByRole('link', { name: /down has had an incident since .* Errors for m in region local\. So far, no traffic/ }).click();
  await p.tab.getByRole('alert').getByText('Incident since').waitFor();
  await check('provider-incident');
  await p.go('budgets/month');
  await p.sees('Too little data');
  await check('budget-forecast');

  await p.go('alerts');
  await p.press('New alert');
  await dialog.getByRole('button', { name: 'A budget reaches 80%', pressed: true }).waitFor();
  await check('budget-alert-blank');
  await p.press('Review changes');
  await p.sees('Choose a budget.');
  await dialog.getByLabel('Budget', { exact: true }).selectOption('month');
  await dialog.getByLabel('Percent of its limit').clear();
  await dialog.getByLabel('Percent of its limit').fill('80%, 95');
  await dialog.getByLabel('Slack webhook URL').fill('hooks');
  await p.press('Review changes');
  await p.sees('Enter the whole URL');
  await check('budget-alert-form');
  await dialog.getByLabel('Slack webhook URL').fill(slack.url);
  assert.ok(!(await review()).includes(slack.url));
  await save();
  assert.deepEqual((await cluster.admin('GET', 'budgets/month')).spec.alerts, [80, 95]);
  await p.row('month-80').getByText('Budget month reaches 80%, 95%').waitFor();
  await check('alert-list-budget');
  await p.row('month-80').getByRole('rowheader').getByRole('link').click();
  await check('budget-alert');
  await p.press('Test its webhook');
  await p.press('Send a test event');
  await p.sees('Test passed');
  assert.ok(slack.messages.some((m) => m.text === 'This is a test of the webhook month-80.'));
  await p.press('Done');
  await p.go('alerts');
  await p.press('Edit month-80');
  await p.press('Review changes');
  await p.sees('Nothing changes.');
  await p.press('Close');
  await p.press('Delete month-80');
  await dialog.getByLabel(/to confirm/).fill('month-80');
  await p.press('Delete alert');
  await p.row('month-80').waitFor({ state: 'detached' });
  assert.deepEqual((await cluster.admin('GET', 'webhooks')).items.map(({ name }) => name), ['error-rate-slack', 'on-call']);

  await cluster.admin('PATCH', 'budgets/month', { alerts: [2] });
  await p.row('month (budget)').getByText('firing').waitFor();
  await check('alert-list-own');
  await p.row('month (budget)').getByRole('rowheader').getByRole('link').click();
  await p.sees('Alerts at');

  const { secret: token } = await cluster.admin('POST', 'tokens', { name: 'lead', team: 'shop' });
  const lead = await Page.open(t, `http://127.0.0.1:${node.admin}`, { token });
  await lead.go('teams/shop');
  await lead.sees('Forecast for this month');
  await lead.shot('team-forecast');
  await lead.go('alerts');
  await lead.press('New alert');
  await lead.press('Runaway key');
  await lead.tab.getByRole('dialog').getByLabel('Above', { exact: true }).fill('4x');
  await lead.shot('team-alert-form');
  await lead.press('Review changes');
  await lead.press('Save');
  await lead.row('runaway').getByText('4x the usual').waitFor();
  await lead.sees('no admin has given a webhook to the team shop');
  await lead.isUsable('team-alerts');
  await lead.shot('team-alerts');
});
