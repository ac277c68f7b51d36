// Tests the dashboard's login across tabs, self-service and runs, in a browser on three nodes.
import assert from 'node:assert';
import test, { after, before } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { Cluster } from '../lib/cluster.mjs';
import { BROWSER, Page } from '../lib/page.mjs';
import { keyIsKnown } from '../lib/records.mjs';

const skip = BROWSER ? false : 'no browser is installed';
const closers = [];
let cluster, p, url, ada;

async function gateway(secret, where, body, node = 1) {
  const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[node])}/v1/${where}`, {
    method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify(body) });
  return { code: r.status, ...await r.json() };
}
const chat = (secret, node) => gateway(secret, 'chat/completions', { model: 'smart', max_tokens: 5, messages: [{ role: 'user', content: 'confidential' }] }, node);
const isRejected = (secret) => cluster.until('the key is rejected', async () => (await fetch(`${cluster.gatewayUrl(cluster.nodes[1])}/v1/models`,
  { headers: { authorization: `Bearer ${secret}` } })).status === 401);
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
  await p.sees(/This token is not valid. Check that it is complete/);
  assert.equal(await p.tab.getByLabel('API key').count(), 0);
  await p.tab.getByLabel('Admin token').fill(ada);
  await p.press('Log in');
  await p.sees(/self-service is turned off. Use an admin token/);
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
  await member.getByLabel('Admin token or API key').waitFor();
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
  await keyIsKnown(cluster, secret);
  assert.equal((await chat(secret)).code, 200);
  await p.press('Done');
  await p.row('laptop').getByText('Active').waitFor();
  await p.isUsable('my keys');
  await p.shot('my-keys');
  await p.press('Delete laptop');
  await p.tab.getByLabel('Type laptop to confirm').fill('laptop');
  await p.press('Delete');
  await p.row('laptop').waitFor({ state: 'detached' });
  await isRejected(secret);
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
  await p.go('keys');
  assert.equal(await p.tab.getByRole('cell', { name: 'as key ada' }).count(), 2, 'a personal key has no access or models of its own');
  p.wrong.length = 0;
});

test("a run's tree shows what each branch spent, while it runs and after it has ended", { skip }, async () => {
  await cluster.apply({ kind: 'team', name: 'agents', spec: {} },
    { kind: 'model', name: 'sim/echo', spec: { input_usd_per_mtok: 10000, output_usd_per_mtok: 0, max_input_tokens: 1000, max_output_tokens: 100 } });
  const root = await cluster.key({ name: 'ci', team: 'agents', can: ['delegate'] });
  await keyIsKnown(cluster, root.secret);
  const child = async (secret, name, amount) => {
    const made = await gateway(secret, 'quorate/keys', { name, amount });
    assert.equal(made.code, 201, JSON.stringify(made));
    return made.key;
  };
  const run = await child(root.secret, 'nightly', '100usd'), coder = await child(run, 'coder', '50usd'), tester = await child(coder, 'tester', '20usd');
  await child(run, 'idle', '1usd');
  let cents;
  for (const secret of [run, coder, tester, tester]) cents = (await chat(secret)).usage.prompt_tokens;
  const dollars = (requests) => `$${(requests * cents / 100).toFixed(2)}`;
  const shows = (expected) => cluster.until(`the tree shows ${JSON.stringify(expected)}`, async () => isDeepStrictEqual(expected,
    await p.tab.locator('tbody tr').evaluateAll((rows) => rows.map((row) => [...row.cells].slice(0, 4).map((cell) => cell.textContent)))));
  const tree = (top, below) => [['nightly', top, dollars(4), dollars(1)], ['coder', below, dollars(3), dollars(1)], ['tester', below, dollars(2), dollars(2)]];

  await p.go('runs');
  await p.row('nightly').getByText(dollars(4)).waitFor();
  assert.equal(await p.tab.getByRole('rowheader').count(), 1);
  await p.isUsable('runs');
  await p.shot('runs');
  await p.row('nightly').getByRole('link').click();
  await shows([...tree('Active', 'Active'), ['idle', 'Active', '$0.00', '$0.00']]);
  await p.isUsable('a run');
  await p.shot('run');
  for (const name of ['coder', 'nightly']) {
    await p.press(`Revoke ${name}`);
    await p.tab.getByLabel(`Type ${name} to confirm`).fill(name);
    await p.press('Revoke');
    await p.row(name).getByText('Ended').waitFor();
    await p.row('tester').getByText('Ended').waitFor();
  }
  await shows(tree('Ended', 'Ended'));
  await p.row('nightly').getByText('$100.00', { exact: true }).waitFor();
  await p.row('tester').getByText('$20.00', { exact: true }).waitFor();
  await p.row('coder').getByRole('link').click();
  await p.tab.getByRole('heading', { name: 'Requests', level: 1 }).waitFor();
  await p.sees('3 rows');
  await p.go('runs');
  await p.row('nightly').getByText('$100.00', { exact: true }).waitFor();
  await p.shot('runs-ended');
  await isRejected(tester);
  assert.equal((await chat(tester)).code, 401);
});
