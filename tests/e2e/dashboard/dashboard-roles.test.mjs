// Tests the dashboard as a team's developer and as its admin: their jobs, and that they are offered nothing else.
import assert from 'node:assert';
import { once } from 'node:events';
import http from 'node:http';
import test, { after, before } from 'node:test';
import { allFeatures } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { BROWSER, Page } from '../lib/page.mjs';

const skip = BROWSER ? false : 'no browser is installed';
const cleanups = [];
let cluster, p, secret;

const label = (name) => p.tab.getByLabel(name, { exact: true });
const link = (name) => p.tab.getByRole('link', { name, exact: true });
const buttons = (name) => p.tab.getByRole('button', { name }).count();
const check = (name) => p.isUsable(name).then(() => p.shot(name));
const prompt = (name, team) => ({ kind: 'prompt', name, spec: { team, model: 'sim/echo', labels: { production: 1 }, messages: [{ role: 'user', content: 'Greet {{name}}.' }] } });
const names = async (kind) => (await cluster.admin('GET', kind)).items.map(({ name }) => name);

async function post(key, where, body) {
  const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/${where}`, { method: 'POST', headers: { authorization: `Bearer ${key}` }, body: JSON.stringify(body) });
  return { status: r.status, text: await r.text() };
}
const chat = (key, model) => post(key, 'chat/completions', { model, max_tokens: 10, messages: [{ role: 'user', content: 'Hello' }] });

before(async () => {
  if (skip) return;
  cluster = await Cluster.start({ nodes: 1 });
  await allFeatures(cluster);
  await cluster.apply(
    ...['research', 'rivals'].map((name) => ({ kind: 'team', name, spec: { record_content: true } })),
    ...['echo', 'lorem'].map((name, i) => ({ kind: 'model', name: `sim/${name}`, spec: { input_usd_per_mtok: 1000 + i * 1000, output_usd_per_mtok: 1000 } })),
    { kind: 'budget', name: 'research-month', spec: { match: { team: 'research' }, unit: 'usd', limit: 100, window: { every: 'month' } } },
    { kind: 'limit', name: 'research-rate', spec: { match: { team: 'research' }, requests_per_minute: 600 } },
    { kind: 'evaluator', name: 'common', spec: { type: 'exact_match' } },
    prompt('hello', 'research'), prompt('of-rivals', 'rivals'), prompt('shared'));
  ({ secret } = await cluster.key({ team: 'research', name: 'app' }));
  for (const key of [secret, (await cluster.key({ team: 'rivals', name: 'rivals-app' })).secret]) {
    await cluster.until('the key works', async () => (await chat(key, 'sim/echo')).status === 200);
  }
  p = await Page.open({ after: (cleanup) => cleanups.push(cleanup) }, `http://127.0.0.1:${cluster.nodes[0].admin}`, { token: await cluster.developer('research', 'ada@corp.example') });
});
after(async () => {
  for (const cleanup of cleanups) await cleanup();
  await cluster?.stop();
});

test('a developer edits a prompt, tries it and releases it', { skip }, async () => {
  const served = async () => (await post(secret, 'prompts/hello/completions', { max_tokens: 20, variables: { name: 'Bo' } })).text;
  await p.go('prompts');
  await link('hello').click();
  await link('Edit').click();
  await label('Text of message 1').fill('Welcome {{name}}.');
  await p.press('Save version 2');
  await link('Open in playground').click();
  await label('name').fill('Ada');
  assert.equal(await label('Charge to').inputValue(), 'app');
  await p.press('Run');
  await p.tab.getByRole('region', { name: 'Variant A' }).getByText('Welcome Ada.').waitFor();
  assert.match(await served(), /Greet Bo/);

  await p.go('prompts/hello');
  await check('developer-prompt');
  await p.press('Promote to production');
  await p.press('Promote');
  await p.sees('Version 2 of hello is in production.');
  assert.match(await served(), /Welcome Bo/);
  assert.equal((await cluster.admin('GET', 'audit')).changes.at(-1).who, 'ada@corp.example');
});

test('what a developer creates belongs to their team', { skip }, async () => {
  await p.go('prompts?new=1');
  await label('Name').fill('farewell');
  await label('Text of message 1').fill('Be brief.');
  await label('Text of message 2').fill('Goodbye.');
  await p.press('Create prompt');
  await p.sees('Team research');
  await p.go('scores?tab=evaluators');
  await p.press('New evaluator');
  await label('Name').fill('polite');
  await label('Type').selectOption('contains');
  await label('Value').fill('please');
  await p.press('Review changes');
  await p.press('Save');
  await p.row('polite').getByText('of research').waitFor();
  assert.deepEqual([await buttons('Edit polite'), await buttons('Edit common')], [1, 0]);
  await check('developer-evaluators');
});

test('a developer is offered no credentials, budgets, shared prompts to edit or data of other teams', { skip }, async () => {
  const screens = await p.screens();
  assert.deepEqual(screens.filter((screen) => /teams|keys|budgets|limits|runs|providers|alerts/.test(screen)), []);
  const [{ id, trace }] = (await cluster.admin('GET', 'requests?team=research')).items;
  for (const screen of [...screens, `requests/${id}`, `traces/${trace || id}`, 'prompts/shared']) {
    await p.go(screen);
    assert.doesNotMatch(await p.tab.locator('main').textContent(), /rivals|may only|does not exist/, screen);
    assert.equal(await p.tab.locator('a[href*="#/teams"], a[href*="#/keys"], a[href*="#/budgets"], a[href*="#/runs"]').count(), 0, screen);
    assert.deepEqual(p.wrong, [], screen);
  }
  assert.deepEqual([await link('Edit').count(), await buttons(/Promote|Set a label/)], [0, 0]);
  await p.go('overview');
  await check('developer-overview');
  await p.press('Log out');
  await p.tab.getByLabel('Admin token').waitFor();
  assert.deepEqual(p.wrong, [], 'a token that is named after a person has no session to end');
});

test("a team admin asks for more of the team's budget, which they cannot edit", { skip }, async () => {
  await p.logIn((await cluster.admin('POST', 'tokens', { name: 'lead', team: 'research' })).secret);
  await p.go('limits');
  await p.row('research-rate').waitFor();
  assert.equal(await buttons(/^(Edit|Delete)/), 0);
  await p.go('budgets/research-month');
  await p.tab.getByRole('button', { name: 'Ask for more' }).waitFor();
  assert.equal(await buttons(/^(Edit|Delete)/), 0);
  await check('team-admin-budget');
  await p.press('Ask for more');
  await label('Additional amount in USD').fill('50');
  await label('Reason').fill('Release week');
  await p.press('Send request');
  await p.sees('Your request was sent.');
  await p.go('budgets');
  await p.sees('Waiting for an admin');
});

test('a key is created for a new person with a budget and a limit, which its page shows and changes', { skip }, async () => {
  await p.go('keys');
  await p.press('New key');
  await p.tab.getByRole('dialog').getByText('More options').click();
  for (const [name, value] of Object.entries({ 'Name': 'bo', 'User': 'bo@corp.example', 'Budget in USD': '$20', 'Requests per minute': '30' })) await label(name).fill(value);
  await check('new-key');
  await p.press('Create');
  const key = await p.tab.getByRole('group', { name: 'Key secret', exact: true }).textContent();
  await p.press('Done');
  for (const model of ['sim/echo', 'sim/lorem']) assert.equal((await chat(key, model)).status, 200);

  await p.row('bo').getByRole('link', { name: 'bo', exact: true }).click();
  for (const text of ['key-bo', 'research-month', '30 requests per minute', '600 requests per minute', 'bo@corp.example']) await p.sees(text);
  await check('key');
  await p.press('Change budget and limits');
  assert.deepEqual([await label('Budget in USD').inputValue(), await label('Requests per minute').inputValue()], ['20', '30']);
  await label('Budget in USD').fill('25');
  await label('Requests per minute').fill('');
  await check('key-caps');
  await p.press('Save');
  await p.sees('Budget and limits saved');
  assert.deepEqual([(await cluster.admin('GET', 'budgets/key-bo/status')).limit, await names('limits')], ['25', ['research-rate']]);
  await p.press('Change budget and limits');
  await label('Tokens per minute').fill('9000');
  const { secret: token } = await cluster.admin('POST', 'tokens', { name: 'colleague', team: 'research' });
  const colleagueSets = async (where, change) => assert.ok((await fetch(`${p.url}/admin/v1/${where}`,
    { method: 'PATCH', headers: { authorization: `Bearer ${token}` }, body: JSON.stringify(change) })).ok);
  await colleagueSets('budgets/key-bo', { limit: 7 });
  await p.press('Save');
  await p.sees('9,000 tokens per minute');
  assert.equal((await cluster.admin('GET', 'budgets/key-bo')).spec.limit, 7, "someone else's edit stays");
  await p.press('Change budget and limits');
  await label('Tokens per minute').fill('8000');
  await colleagueSets('limits/key-bo', { tokens_per_minute: 500 });
  await p.press('Save');
  await p.sees('set tokens_per_minute to 500. Nothing was saved.');
  await p.press('Save');
  await p.sees('8,000 tokens per minute');
  assert.equal((await cluster.admin('GET', 'limits/key-bo')).spec.estimate_tokens, undefined);

  await p.press('Actions for bo');
  await p.press('Delete');
  await label('Type bo to confirm').fill('bo');
  await p.press('Delete key');
  await p.tab.getByRole('heading', { name: 'Teams and keys' }).waitFor();
  assert.deepEqual([await names('budgets'), await names('limits')], [['research-month'], ['research-rate']]);
});

test('spend without a price is unknown, and not zero', { skip }, async (t) => {
  const provider = http.createServer((q, r) => q.resume().on('end', () => r.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify({
    id: 'c', object: 'chat.completion', model: 'm', choices: [{ index: 0, message: { role: 'assistant', content: 'Hi' }, finish_reason: 'stop' }],
    usage: { prompt_tokens: 5, completion_tokens: 1 } })))).listen(0, '127.0.0.1');
  t.after(() => provider.close().closeAllConnections());
  await once(provider, 'listening');
  await cluster.apply({ kind: 'team', name: 'free', spec: {} },
    { kind: 'provider', name: 'own', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${provider.address().port}/v1`, allow_private: true } });
  assert.equal((await chat((await cluster.key({ team: 'free', name: 'free-app', pin: { session: 'chat', user: 'ann' } })).secret, 'own/m')).status, 200);
  await cluster.until('it is counted', async () => (await cluster.admin('GET', 'usage?filter=team=free')).rows.length > 0);
  await p.press('Log out');
  await p.logIn(await cluster.developer('free'));
  for (const screen of ['overview?since=1h', 'overview?since=30d', 'usage', 'requests']) {
    await p.go(screen);
    await p.stat('Cost').getByText('Unknown').waitFor();
  }
  await p.tab.getByRole('cell', { name: 'Unknown' }).waitFor();
  await check('unpriced');
  const [{ id }] = (await cluster.admin('POST', 'query', { from: 'traces', filter: 'team=free' })).items;
  for (const screen of ['traces?show=all', 'sessions', 'users']) {
    await p.go(screen);
    await p.stat('Cost').getByText('Unknown').waitFor();
  }
  for (const [screen, where] of [[`traces/${id}`, '.trace-totals'], ['sessions/chat', '.turns']]) {
    await p.go(screen);
    await p.tab.locator(where).getByText('Unknown', { exact: true }).waitFor();
    assert.equal(await p.tab.getByText(/^\$0\.0+$/).count(), 0, screen);
  }
});
