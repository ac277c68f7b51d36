// Tests the dashboard's login across tabs, self-service and runs, in a browser on three nodes.
import assert from 'node:assert';
import test, { after, before } from 'node:test';
import { Cluster } from './lib/cluster.mjs';
import { BROWSER, Page } from './lib/page.mjs';

const skip = BROWSER ? false : 'no browser is installed';
const closers = [];
let cluster, p, url, ada;

async function gateway(secret, where, body, node = 1) {
  const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[node])}/v1/${where}`, {
    method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify(body) });
  return { code: r.status, ...await r.json() };
}
const chat = (secret, node) => gateway(secret, 'chat/completions', { model: 'smart', max_tokens: 5, messages: [{ role: 'user', content: 'confidential' }] }, node);
const loginForm = (tab) => tab.getByLabel('Admin token').waitFor();

before(async () => {
  if (skip) return;
  cluster = await Cluster.start();
  await cluster.until('the feature level is reached', () => cluster.admin('PUT', 'settings/reporting', {}));
  await cluster.apply(
    { kind: 'team', name: 'research', spec: { record_content: true } },
    { kind: 'user', name: 'ada', spec: { team: 'research' } },
    { kind: 'route', name: 'smart', spec: { targets: [{ provider: 'sim', model: 'echo' }] } },
    { kind: 'budget', name: 'devs', spec: { match: { team: 'research' }, each: 'user', unit: 'requests', limit: 2, window: { every: 'month' } } });
  ada = (await cluster.key({ name: 'ada', team: 'research', user: 'ada', models: ['smart'] })).secret;
  url = `http://127.0.0.1:${cluster.nodes[0].admin}`;
  p = await Page.open({ after: (close) => closers.push(close) }, url);
});
after(async () => {
  await Promise.all(closers.map((close) => close()));
  await cluster?.stop();
});

test('a login survives a reload, a Ctrl-click and a new tab, and a logout ends it in all of them', { skip }, async () => {
  await p.tab.goto(url);
  assert.equal(p.tab.url(), `${url}/ui/`);
  await loginForm(p.tab);
  await p.isUsable('the login');
  await p.tab.getByLabel('Admin token').fill('qt-wrong');
  await p.press('Log in');
  await p.sees(/Send the admin token/);
  p.wrong.length = 0; // The browser logs the 401 to the console.
  await p.logIn(cluster.token);
  await p.tab.reload();
  await p.tab.getByRole('button', { name: 'Log out' }).waitFor();
  assert.ok(!p.tab.url().includes(cluster.token));

  const context = p.tab.context();
  const [clicked] = await Promise.all([context.waitForEvent('page'),
    p.tab.getByRole('navigation').getByRole('link', { name: 'Budgets' }).click({ modifiers: ['ControlOrMeta'] })]);
  await clicked.getByRole('heading', { name: 'Budgets', level: 1 }).waitFor();
  const stored = await context.storageState({ indexedDB: true });
  assert.ok(!JSON.stringify(stored).includes(cluster.token), 'the token is not stored in the clear');
  assert.deepEqual(stored.cookies.map((cookie) => cookie.expires), [-1], 'its key ends with the browser session');
  await clicked.getByRole('button', { name: 'Log out' }).click();
  await Promise.all([p.tab, clicked].map(loginForm));

  await p.logIn(cluster.token);
  await clicked.getByRole('heading', { name: 'Budgets', level: 1 }).waitFor();
  await context.clearCookies(); // As closing the browser does.
  await clicked.close();
  await p.tab.reload();
  await loginForm(p.tab);
});

test('a refused client succeeds once its budget request is approved', { skip }, async () => {
  await p.logIn(cluster.token);
  await p.go('budgets');
  await p.press('Turn on self-service');
  await p.press('Turn on');
  await p.sees('None are pending.');
  await cluster.until('the budget refuses', async () => (await chat(ada)).error?.code === 'budget_exceeded');

  // Another node is another origin, with a login of its own.
  const admin = p.tab, member = p.tab = await admin.context().newPage();
  await member.goto(`http://127.0.0.1:${cluster.nodes[2].admin}/ui/`);
  await p.logIn(ada);
  await p.sees('devs/ada is refusing requests');
  await member.getByRole('group', { name: 'Budget devs/ada' }).getByText('2 of 2 requests').waitFor();
  assert.deepEqual((await member.getByRole('navigation').getByRole('link').allTextContents()).filter((name) => name !== 'Playground'),
    ['My usage', 'My requests', 'My keys', 'My models']);
  await p.press('Ask for more of devs/ada');
  await member.getByLabel('Additional requests').fill('5');
  await member.getByLabel('Reason').fill('<b>Release</b> week');
  await p.press('Send request');
  await p.sees('Request pending');
  await p.isUsable('my usage');
  await p.shot('my-usage');

  p.tab = admin;
  await admin.reload();
  await p.sees('<b>Release</b> week');
  await p.isUsable('budget requests');
  await p.shot('budget-requests');
  await p.press('Approve');
  await p.sees(/devs\/ada was raised by 5 requests until/);
  for (const node of [0, 1, 2]) await cluster.until('the client succeeds', async () => (await chat(ada, node)).code === 200);
  await admin.close();

  p.tab = member;
  member.on('console', (line) => { if (line.type() === 'error') p.wrong.push(line.text()); });
  await member.reload();
  await p.sees('5 requests granted by admin');
  await member.getByRole('group', { name: 'Budget devs/ada' }).getByText('5 of 7 requests').waitFor();
});

test('a member sees own requests and models, and creates and deletes a personal key', { skip }, async () => {
  await p.go('my-requests');
  await p.tab.getByRole('rowheader').first().getByRole('link').click();
  await p.tab.getByRole('complementary').getByText('smart').first().waitFor();
  assert.doesNotMatch(await p.tab.locator('body').textContent(), /confidential/);
  await p.isUsable('my requests');
  await p.shot('my-requests');
  await p.go('my-models');
  assert.deepEqual(await p.tab.getByRole('rowheader').allTextContents(), ['smart']);
  await p.isUsable('my models');
  await p.shot('my-models');

  await p.go('my-keys');
  await p.press('Create a key');
  await p.tab.getByLabel('Name').fill('laptop');
  await p.press('Create');
  const secret = await p.tab.getByRole('group', { name: 'Key secret', exact: true }).textContent();
  assert.equal((await chat(secret)).code, 200);
  await p.press('Done');
  await p.row('laptop').getByText('Active').waitFor();
  await p.isUsable('my keys');
  await p.shot('my-keys');
  await p.press('Delete laptop');
  await p.tab.getByLabel('Type laptop to confirm').fill('laptop');
  await p.press('Delete');
  await p.row('laptop').waitFor({ state: 'detached' });
  assert.equal((await chat(secret)).code, 401);
});

test('a displayed secret is cleared when the login ends', { skip }, async () => {
  await p.press('Create a key');
  await p.tab.getByLabel('Name').fill('brief');
  await p.press('Create');
  await p.tab.getByRole('group', { name: 'Key secret', exact: true }).waitFor();
  await cluster.admin('POST', 'keys/ada/revoke');
  await p.sees(/This API key has been revoked/);
  await p.logIn(cluster.token);
  assert.equal(await p.tab.getByLabel('Key secret').count(), 0);
  p.wrong.length = 0;
});
