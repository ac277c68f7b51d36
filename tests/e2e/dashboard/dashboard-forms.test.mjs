// Tests that the dashboard's forms follow the task: their fields, amounts and warnings, and invitations.
import assert from 'node:assert';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { BROWSER, Page } from '../lib/page.mjs';
import { provider } from '../lib/provider.mjs';
import { importUi } from '../lib/ui-modules.mjs';

let cluster, p, key;

const dialog = () => p.tab.getByRole('dialog');
const field = (label) => dialog().getByLabel(label, { exact: true });
const closed = () => dialog().waitFor({ state: 'detached' });
const errorAt = (label) => dialog().locator('.field', { has: p.tab.getByLabel(label, { exact: true }) }).getByRole('alert').textContent();
const specOf = async (where) => (await cluster.admin('GET', where)).spec;
const expectRefusals = () => { p.wrong = p.wrong.filter((line) => !/status of 40\d/.test(line)); }; // The browser logs them.

async function lacks(...labels) {
  for (const label of labels) await field(label).waitFor({ state: 'detached' });
}

async function open(where, button) {
  await p.go(where);
  await p.press(button);
}

async function retiredModel() {
  await cluster.until('the model answers', async () => (await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/chat/completions`, {
    method: 'POST', headers: { authorization: `Bearer ${key}` },
    body: JSON.stringify({ model: 'legacy', max_tokens: 5, messages: [{ role: 'user', content: 'x' }] }) })).ok);
  await cluster.apply({ kind: 'route', name: 'scored',
    spec: { strategy: 'quality', quality: { score: 'helpful', floor: 0.8, teams: ['lab'] }, targets: [{ provider: 'own', model: 'old' }] } });
  for (const route of ['scored', 'legacy']) {
    await p.go(`routes/${route}`);
    await p.sees(`${route}: own/old was due to be retired on 2020-01-01`);
    await p.tab.getByRole('link', { name: 'Preview a replacement' }).waitFor();
    await p.row('own/old').getByText(/^retired$/i).waitFor();
  }
  await p.shot('retired');
}

async function amounts() {
  await open('budgets', 'New budget');
  await field('Name').fill('typed');
  await field('Team').selectOption('lab');
  await field('Limit').fill('1.000');
  await dialog().getByRole('radio', { name: 'YAML' }).click();
  assert.equal(await errorAt('Limit'), 'This could mean 1 or 1000. Enter one of them.');
  await field('Limit').fill('2,000');
  await p.press('Review changes');
  assert.match(await errorAt('Limit'), /^This could mean 2000 or 2\./);
  await field('Limit').clear();
  await field('Limit').pressSequentially('$1,000.50');
  await p.press('Review changes');
  await p.press('Save');
  await closed();
  assert.equal((await specOf('budgets/typed')).limit, 1000.5);

  await open('teams/lab', 'New key');
  await field('Name').fill('typed');
  await field('Budget in USD').fill('1.000,50');
  await dialog().getByText('More options').click();
  await field('Tokens per minute').fill('1.5');
  await dialog().getByText('More options').click(); // The error opens it again.
  await p.press('Create');
  assert.match(await errorAt('Tokens per minute'), /^Enter a whole number/);
  await field('Tokens per minute').fill('20 000');
  await p.press('Create');
  await p.press('Done');
  assert.deepEqual([(await specOf('budgets/key-typed')).limit, (await specOf('limits/key-typed')).tokens_per_minute].map(Number), [1000.5, 20000]);
}

const group = (name) => dialog().getByRole('group', { name, exact: true });
const visibleLabels = () => dialog().locator('label:visible').allTextContents();
const check = async (name) => { await p.isUsable(name); await p.shot(name); };

async function save() {
  await p.press('Review changes');
  await p.press('Save');
  await closed();
}

async function choose(input, typed, option) {
  await input.fill(typed);
  await dialog().getByRole('option', { name: option, exact: true }).click();
}

async function teamAndKey() {
  await open('teams', 'New team');
  await field('Name').fill('shop');
  assert.deepEqual(await visibleLabels(), ['Name', 'Budget in USD', 'Budget resets', 'Allowed models', 'Log prompts and responses']);
  await field('Budget in USD').fill('5');
  await choose(field('Allowed models'), 'leg', 'legacy');
  await field('Allowed models').fill('own/*');
  await field('Allowed models').press('Enter');
  await p.press('Remove legacy');
  await p.tab.keyboard.press('ArrowDown'); // The input has the focus again.
  await dialog().getByRole('option', { name: 'legacy' }).waitFor();
  await dialog().getByRole('listbox').evaluate((list) => { list.style.maxHeight = '20px'; }); // A long list scrolls.
  await p.tab.keyboard.press('Tab');
  assert.equal(await p.tab.evaluate(() => document.activeElement.type), 'checkbox');
  await field('Allowed models').fill('sim/e*'); // It is not confirmed with Enter, and must count all the same.
  await check('new-team');
  await save();
  assert.deepEqual((await specOf('teams/shop')).models, ['own/*', 'sim/e*']);

  await open('teams/shop', 'New key');
  await field('Name').fill('till');
  assert.deepEqual(await visibleLabels(), ['Name', 'Allowed models', 'Expires after', 'Budget in USD', 'Budget resets']);
  await choose(field('Allowed models'), 'echo', 'sim/echo');
  await field('Allowed models').click();
  await dialog().getByRole('option', { name: 'legacy' }).waitFor();
  await check('new-key');
  await p.tab.keyboard.press('Escape'); // It closes the list, and not the dialog.
  await field('Allowed models').pressSequentially('x/a*, x/b');
  await p.press('Create');
  await p.press('Done');
  assert.deepEqual((await specOf('keys/till')).models, ['sim/echo', 'x/a*', 'x/b']);
  await p.press('Edit till');
  await p.press('Remove x/b');
  await check('edit-key');
  await save();
  assert.deepEqual((await specOf('keys/till')).models, ['sim/echo', 'x/a*']);
}

async function budget() {
  await open('budgets', 'New budget');
  await field('Team').selectOption('shop');
  assert.deepEqual(await visibleLabels(), ['Team', 'Key', 'User', 'Separately for each', 'Limit', 'Unit', 'Resets', 'At the limit', 'Name']);
  await field('Limit').fill('2');
  await field('Resets').selectOption({ label: 'Other, such as rolling 24h…' });
  await field('Resets').fill('now and then');
  await field('Name').fill('odd');
  await p.press('Review changes');
  assert.ok(await errorAt('Resets'));
  expectRefusals();
  await field('Name').fill('');
  await field('Resets').selectOption({ label: 'Every day' });
  await check('new-budget');
  await p.press('Review changes');
  await dialog().getByText('shop-day').first().waitFor();
  await check('new-budget-review');
  await p.press('Save');
  await closed();
  const { limit, window: { every }, lost_calls: lost } = await specOf('budgets/shop-day');
  assert.deepEqual([limit, every, lost], [2, 'day', undefined]);
}

async function fallbacks() {
  await open('routes', 'New route');
  await field('Model').fill('lorem');
  await field('Name').fill('x');
  await p.press('Review changes');
  assert.match(await errorAt('Model'), /^Choose a model from the list/);
  expectRefusals();
  await field('Name').fill('');
  await choose(field('Model'), 'LOR', 'sim/lorem');
  for (const [i, model] of ['own/old', 'sim/echo'].entries()) {
    await p.press('Add to Fallbacks');
    await group(`Fallback ${i + 1}`).getByLabel('Model', { exact: true }).fill(model);
  }
  await dialog().getByRole('button', { name: 'Move Fallback 2 up' }).press('Enter');
  assert.equal(await p.tab.evaluate(() => document.activeElement.ariaLabel), 'Move Fallback 1 up');
  await check('new-route');
  await save();
  const { targets, fallbacks: others, hedge } = await specOf('routes/sim%2Florem');
  assert.deepEqual([[...targets, ...others].map((to) => `${to.provider}/${to.model}`), hedge], [['sim/lorem', 'sim/echo', 'own/old'], undefined]);
}

// Each spec has fields that the form shows elsewhere or not at all.
async function editing() {
  const window = { every: 'week', tz: 'Asia/Tokyo', start: 'sunday' };
  const to = (model, more) => ({ provider: 'sim', model, ...more });
  for (const [kind, spec, label, text, changed] of [
    ['team', { models: [], record_keep: '3d', annotations: { a: 'b' } }, 'Max output tokens', '9', { max_output_tokens: 9 }],
    ['key', { team: 'lab', models: ['gone/*'], pin: { 'tag.a': 'b' } }, 'Allowed models', 'x', { models: ['gone/*', 'x'] }],
    ['budget', { match: { 'team': 'lab', 'tag.a': 'b' }, unit: 'usd', limit: 1, window, alerts: [50], status: 402 }, 'Limit', '3', { limit: 3 }],
    ['route', { targets: [to('echo', { weight: 2, labels: ['a'] })], fallbacks: [{ route: 'legacy' }], strategy: 'cost' },
      'Model', 'sim/org/name', { targets: [to('org/name', { weight: 2, labels: ['a'] })] }],
    ['alert', { measure: 'max(tokens)', above: 5, group_by: 'team,model', filter: 'team=lab' }, 'Over the last', '1h', { window: '1h' }],
  ]) {
    await cluster.apply({ kind, name: 'rare', spec });
    const before = await specOf(`${kind}s/rare`);
    await open(`settings?tab=resources&kind=${kind}`, 'Edit rare');
    await p.press('Review changes');
    await p.sees('Nothing changes.');
    await p.press('Back');
    await p.press('Advanced');
    await field(label).fill(text);
    await check(`edit-${kind}-advanced`);
    await save();
    assert.deepEqual(await specOf(`${kind}s/rare`), { ...before, ...changed }, kind);
  }
}

const monthly = (name, more) => ({ kind: 'budget', name, spec: { match: { team: 'lab' }, unit: 'usd', limit: 5, window: 'month', ...more } });

async function budgetAlerts() {
  await cluster.apply(monthly('plain'), monthly('watched', { alerts: [80] }), monthly('per-key', { each: 'key' }),
    { kind: 'alert', name: 'moved', spec: { budget: 'plain', thresholds: [80] } });
  await open('alerts', 'Edit moved');
  await field('Budget').selectOption('watched');
  await save();
  await cluster.admin('DELETE', 'alerts/moved');
  assert.deepEqual([(await specOf('budgets/plain')).alerts, (await specOf('budgets/watched')).alerts], [undefined, [80]]);

  await p.press('New alert');
  await field('Budget').selectOption('plain');
  await field('Percent of its limit').clear();
  await p.press('Review changes');
  assert.equal(await errorAt('Percent of its limit'), 'Enter a percentage.');
  await field('Percent of its limit').fill('80');
  await field('Slack webhook URL').fill('http://user:password@127.0.0.1:9/');
  await p.press('Review changes');
  assert.match(await errorAt('Slack webhook URL'), /^Enter the URL of a Slack webhook/);
  expectRefusals();
  await p.press('Discard');
}

async function prepaid() {
  await open('credit', 'New budget');
  await field('Name').fill('wallet');
  await field('Team').selectOption('lab');
  await p.shot('prepaid');
  await p.press('Advanced');
  await lacks('Limit', 'Unit', 'Resets', 'At the limit', 'Alert thresholds in percent');
  await field('Prepaid').uncheck();
  await field('Limit').fill('5');
  await field('Prepaid').check();
  await p.sees('“Limit” does not apply');
  assert.equal(await field('Limit').inputValue(), '5');
  await p.shot('conflict');
  await p.press('Clear Limit');
  await p.press('Review changes');
  await p.sees('it has no credit, so requests of the team lab will be rejected');
  assert.doesNotMatch(await dialog().textContent(), /legacy/);
  await p.press('Back');
  await p.press('Discard');
}

async function providerSections() {
  await open('providers/own', 'Edit');
  assert.equal(await field('Managed by').inputValue(), 'files', 'a field that is not offered is shown if it is set');
  await p.shot('provider');
  await p.press('Prices and discounts');
  await field('Input USD per 1M tokens').fill('1.875');
  await p.press('Prices and discounts');
  await p.press('Review changes');
  assert.match(await errorAt('Output USD per 1M tokens'), /a price or “Max input tokens”/);
  expectRefusals();
  await lacks('Tokens per hour', 'Proxy');
  await p.isUsable('a provider');
  await p.press('Discard');
}

async function help() {
  const { withoutCommands } = await importUi(['features/resources/editor/help'], '#/');
  const texts = ({ description = '', fields = [], item }) => [description, ...(item ? [item] : fields).flatMap(texts)];
  const all = (await cluster.admin('GET', 'schema')).kinds.flatMap(texts).map(withoutCommands);
  assert.deepEqual(all.filter((text) => /quoratectl|`\w+ --|`(credit|limit) \w+`/.test(text)), []);
}

async function navigation() {
  await open('routes/legacy', 'Delete');
  await dialog().waitFor();
  await p.go('providers');
  await closed();
}

async function invitation() {
  await open('tokens', 'New token');
  await field('Name').fill('ada');
  await lacks('Team');
  await field('Role').selectOption('team');
  await field('Team').fill('lab');
  await field('Expires after').fill('soon');
  await p.press('Create');
  assert.match(await errorAt('Expires after'), /^Enter a duration/);
  expectRefusals();
  await field('Expires after').fill('30d');
  await p.press('Create');
  const [link, secret] = await Promise.all(['Invitation link', 'New token'].map((name) => p.tab.getByRole('group', { name, exact: true }).textContent()));
  await p.shot('invite');
  await p.press('Done');
  assert.equal(link.split('#')[0], `${p.url}/ui/`);

  const follow = async (tab) => {
    await tab.goto(link);
    await tab.getByText('This link logs you in as ada').waitFor();
    const { entries } = await (await tab.context().newCDPSession(tab)).send('Page.getNavigationHistory');
    assert.deepEqual([tab.url(), ...entries.map(({ url }) => url)].filter((url) => url.includes(secret)), []);
  };
  const fresh = await p.browser.newPage();
  await follow(fresh);
  await fresh.getByRole('button', { name: 'Log in' }).click();
  await fresh.getByRole('button', { name: 'Search', exact: true }).waitFor();
  await fresh.close();

  await p.tab.goto(link.slice(0, -1));
  await p.press('Continue without it');
  expectRefusals();
  await follow(p.tab);
  await p.press('Cancel');
  await p.tab.reload();
  await follow(p.tab);
  await p.sees('You are logged in as admin.');
  await p.isUsable('an invitation');
  await p.shot('invited');
  await p.press('Switch login');
  await p.tab.getByRole('button', { name: 'Search', exact: true }).waitFor();
}

async function teamAdmin() {
  await cluster.until('the use of a model is recorded', async () => (await cluster.admin('GET', 'requests?team=lab')).items.some((r) => r.status === 200));
  await p.go('credit');
  assert.equal(await p.tab.getByRole('button', { name: 'New budget' }).count(), 0);
  await open('budgets', 'New budget');
  await p.press('Advanced');
  await lacks('Prepaid', 'Counts');
  await open('keys', 'Edit typed');
  await p.press('Advanced');
  await lacks('Change prompts', 'See amounts', 'BYOK', 'OIDC group');
  await choose(field('Allowed models'), 'leg', 'legacy');
  await p.isUsable("a team admin's key");
  await p.press('Discard');
  await open('alerts', 'New alert');
  await field('Budget').selectOption('per-key');
  await p.sees(/Only an admin can add an alert to .*plain/);
  assert.equal(await field('Budget').getByRole('option', { name: 'plain' }).count(), 0);
  await save();
}

test('forms in the dashboard', { skip: BROWSER ? false : 'no browser is installed', timeout: 900000 }, async (t) => {
  cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  await cluster.until('its features are known', async () => {
    const status = await cluster.admin('GET', 'cluster');
    return status.feature_level === status.feature_level_known;
  });
  const { url } = await provider(t, { '/v1/chat/completions': () => ({ choices: [], usage: { prompt_tokens: 1, completion_tokens: 1 } }) });
  const old = { input_usd_per_mtok: 1, output_usd_per_mtok: 1, max_output_tokens: 100, profile: { retirement_date: '2020-01-01' } };
  await cluster.apply({ kind: 'team', name: 'lab', spec: {} },
    { kind: 'provider', name: 'own', spec: { dialect: 'openai', base_url: `${new URL(url).origin}/v1`, managed_by: 'files' } },
    { kind: 'model', name: 'own/old', spec: old },
    { kind: 'route', name: 'legacy', spec: { targets: [{ provider: 'own', model: 'old' }] } });
  key = (await cluster.admin('POST', 'keys', { team: 'lab' })).secret;
  p = await Page.open(t, `http://127.0.0.1:${cluster.nodes[0].admin}`, { token: cluster.token });
  await t.test('a route says that its model is retired', retiredModel);
  await t.test('amounts are stored as they were meant, or refused at their field', amounts);
  await t.test('a team and a key start with the usual fields, and take models from a list or as patterns', teamAndKey);
  await t.test('a budget needs only a team and an amount', budget);
  await t.test('a model gets fallbacks in an order, under its own name', fallbacks);
  await t.test('an edit changes only what was edited', editing);
  await t.test("an alert leaves its budget's own thresholds, and shows errors at their fields", budgetAlerts);
  await t.test('a prepaid budget offers its own fields, keeps other values, and warns of its effect', prepaid);
  await t.test('an error opens only its section of a provider', providerSections);
  await t.test('no help text names a command', help);
  await t.test('a dialog closes with its screen', navigation);
  await t.test('an invitation leaves no token in the URL, and asks before it replaces a login', invitation);
  await t.test('a team admin is not offered what only an admin may set', teamAdmin);
});
