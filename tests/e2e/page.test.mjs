// Tests the dashboard at /ui/ in a real browser against three nodes.
import assert from 'node:assert';
import { once } from 'node:events';
import http from 'node:http';
import test, { after, before } from 'node:test';
import { Cluster } from './lib/cluster.mjs';
import { BROWSER, Page, sendSteps } from './lib/page.mjs';

const skip = BROWSER ? false : 'no browser is installed';
let cluster, url, key;
const chat = (secret, content = 'Hello', model = 'smart') => fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/chat/completions`, {
  method: 'POST', headers: { authorization: `Bearer ${secret}`, 'x-quorate-user': 'alice', 'x-quorate-session': 'chat-7' },
  body: JSON.stringify({ model, max_tokens: 100, messages: [{ role: 'user', content }] }) });

before(async () => {
  cluster = await Cluster.start();
  url = `http://127.0.0.1:${cluster.nodes[0].admin}`;
  await cluster.until('its features are known', async () => {
    const c = await cluster.admin('GET', 'cluster');
    return c.feature_level === c.feature_level_known;
  });
  await cluster.apply(
    { kind: 'team', name: 'research', spec: { record_content: true } },
    { kind: 'model', name: 'sim/lorem', spec: { input_usd_per_mtok: 5, output_usd_per_mtok: 15 } },
    { kind: 'model', name: 'sim/echo', spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 2 } },
    { kind: 'route', name: 'smart', spec: { targets: [{ provider: 'sim', model: 'lorem', weight: 3 }, { provider: 'sim', model: 'echo' }] } },
    { kind: 'limit', name: 'research-rate', spec: { match: { team: 'research' }, requests_per_minute: 6000 } },
    { kind: 'budget', name: 'research-month', spec: { match: { team: 'research' }, unit: 'usd', limit: 500, window: { every: 'month' } } },
    { kind: 'budget', name: 'research-trial', spec: { match: { team: 'research' }, unit: 'requests', limit: 1, window: { every: 'once' }, mode: 'soft' } });
  key = (await cluster.key({ team: 'research', name: 'app' })).secret;
  await cluster.until('requests are answered', async () => (await chat(key)).status === 200);
  for (let i = 0; i < 5; i++) assert.equal((await chat(key)).status, 200);
  await cluster.until('usage is known', async () => (await cluster.admin('GET', 'usage?by=team')).rows[0]?.requests === 6);
});
after(() => cluster.stop());

test("the dashboard's files are small, cacheable and have a strict content security policy", async () => {
  let bytes = 0;
  for (const file of ['', 'app.js', 'style.css', 'icon.svg']) {
    const r = await fetch(`${url}/ui/${file}`);
    const policy = r.headers.get('content-security-policy');
    assert.equal(r.status, 200, file);
    assert.match(policy, /default-src 'none'/);
    assert.doesNotMatch(policy, /unsafe|\*/);
    bytes += Number(r.headers.get('content-length'));
    assert.equal((await fetch(`${url}/ui/${file}`, { headers: { 'if-none-match': `"x", ${r.headers.get('etag')}` } })).status, 304);
  }
  assert.ok(bytes > 10000 && bytes <= 200 * 1024, `${bytes} bytes`);
  assert.equal((await fetch(`${url}/ui/none.js`)).status, 404);
});

test('a token login shows the overview and lasts only for this tab', { skip }, async (t) => {
  const p = await Page.open(t, url);
  await p.isUsable('the log-in');
  await p.tab.getByLabel('Admin token').fill('qt-wrong');
  await p.press('Log in');
  await p.sees(/Send the admin token/);
  p.wrong.length = 0; // The browser logs the 401 to the console.
  await p.logIn(cluster.token);
  await p.settled();
  await p.sees('Budget research-trial is at 600 % of its limit.');
  assert.equal(await p.tab.locator('.tile', { hasText: 'Requests' }).locator('strong').first().textContent(), '6');
  await p.isUsable('the overview');
  await p.shot('overview');

  await p.tab.reload();
  await p.sees('Needs attention');
  assert.ok(!p.tab.url().includes(cluster.token));
  const other = await p.tab.context().newPage();
  await other.goto(`${url}/ui/#/budgets`);
  await other.getByLabel('Admin token').fill(cluster.token);
  await other.getByRole('button', { name: 'Log in' }).click();
  await other.getByRole('heading', { name: 'Budgets' }).waitFor();
  await p.press('Log out');
  await p.tab.getByLabel('Admin token').waitFor();
});

test('budgets can be filtered, linked to, and overridden with a reason', { skip }, async (t) => {
  const p = await Page.open(t, url, { token: cluster.token });
  await p.go('budgets');
  await p.tab.getByLabel('Filter budgets').fill('used<50');
  await p.row('research-trial').waitFor({ state: 'detached' });
  assert.match(p.tab.url(), /q=used/);
  await p.tab.reload();
  await p.row('research-month').waitFor();
  assert.equal(await p.row('research-trial').count(), 0, 'the link leads back to the same view');
  await p.isUsable('budgets');
  await p.shot('budgets');

  await p.tab.getByRole('link', { name: 'research-month' }).click();
  await p.sees('Credit by node');
  await p.press('Override limit');
  await p.tab.getByLabel('Limit in USD').fill('800');
  await p.tab.getByLabel('Until (local time)').fill('2099-01-01T00:00');
  await p.tab.getByLabel('Reason').fill('launch <b>now</b>');
  await p.isUsable('a dialog');
  await p.press('Override');
  await p.sees('800.00 USD');
  await p.press('Adjust');
  await p.tab.getByLabel('Amount in USD').fill('much');
  await p.tab.getByLabel('Reason').fill('invoice');
  await p.tab.getByRole('dialog').getByRole('button', { name: 'Adjust' }).click();
  await p.sees(/Expected an amount in usd/);
  p.wrong.length = 0;
  await p.tab.keyboard.press('Escape');
  await p.tab.getByRole('dialog').waitFor({ state: 'detached' });
  await p.settled();
  await p.isUsable('a budget');
  await p.shot('budget');
  const { items } = await cluster.admin('GET', 'audit');
  assert.equal(items.at(-1).reason, 'launch <b>now</b>');
});

test('usage can be grouped by any dimension and filtered by a value', { skip }, async (t) => {
  const p = await Page.open(t, url, { token: cluster.token });
  await p.go('usage?by=team');
  await p.row('research').waitFor();
  await p.press('user');
  await p.settled();
  assert.match(p.tab.url(), /by=team%2Cuser/);
  await p.tab.getByRole('link', { name: 'alice' }).click();
  await p.settled();
  await p.sees('user=alice ×');
  await p.tab.getByLabel('or tag').fill('app');
  await p.press('Add');
  await p.settled();
  await p.press('day');
  await p.settled();
  await p.isUsable('usage');
  await p.shot('usage');
  await p.drawsBar();
  await p.tab.emulateMedia({ colorScheme: 'dark' });
  await p.drawsBar();
});

test('a team and a key can be created, and the key rotated and revoked after confirmation', { skip }, async (t) => {
  const p = await Page.open(t, url, { token: cluster.token });
  await p.go('teams');
  await p.press('Create a team');
  await p.tab.getByLabel('Name').fill('research');
  await p.press('Create');
  await p.sees('Team research already exists.');
  p.wrong.length = 0;
  await p.tab.getByLabel('Name').fill('support');
  await p.press('Create');
  await p.tab.getByRole('heading', { name: 'support' }).waitFor();
  await p.press('Create a key');
  await p.tab.getByLabel('Name').fill('desk');
  await p.press('Create');
  const first = await p.tab.getByLabel('Key secret').textContent();
  await p.isUsable('a new key');
  await p.press('Done');
  await cluster.until('the key works', async () => (await chat(first)).status === 200);

  await p.press('Permissions of desk');
  await p.tab.getByLabel('Access').selectOption('read');
  await p.press('Save');
  await p.row('desk').getByText('call models, read records').waitFor();

  await p.press('New secret for desk');
  await p.tab.getByLabel('Old secret stays valid for').fill('0s');
  await p.tab.getByLabel(/to confirm/).fill('desk');
  await p.press('Create');
  const second = await p.tab.getByLabel('Key secret').textContent();
  assert.notEqual(second, first);
  await p.press('Done');
  await cluster.until('the new secret works', async () => (await chat(second)).status === 200);

  await p.press('Revoke desk');
  const revoke = p.tab.getByRole('dialog').getByRole('button', { name: 'Revoke key' });
  assert.ok(await revoke.isDisabled());
  await p.tab.getByLabel(/to confirm/).fill('desk');
  await revoke.click();
  await p.sees('revoked');
  await cluster.until('it is refused', async () => (await chat(second)).status === 401);
  await p.isUsable('a team');
  await p.shot('team');
  await p.go('audit');
  await p.sees('revoke');
  assert.equal(await p.tab.getByRole('row').nth(1).getByRole('cell', { name: 'desk', exact: true }).count(), 1, 'the newest is first');
  await p.isUsable('the audit log');
  await p.shot('audit');
});

test('requests can be searched and inspected, and routes are drawn as diagrams', { skip }, async (t) => {
  const p = await Page.open(t, url, { token: cluster.token });
  const id = (await chat(key)).headers.get('x-request-id');
  await cluster.until('its record is written', async () => (await cluster.admin('GET', `requests?id=${id}`)).items.length === 1);
  await p.go('requests');
  await p.tab.getByLabel('Filter requests').fill('team=research user=alice errors');
  await p.tab.waitForResponse(/requests\?/); // Typed text must survive a live refresh.
  await p.settled();
  await p.tab.keyboard.press('Enter');
  await p.sees('No matching requests');
  await p.tab.getByLabel('Filter requests').fill(`team=research ms>0 ${id}`);
  await p.tab.keyboard.press('Enter');
  await p.settled();
  await p.isUsable('requests');
  await p.shot('requests');
  await p.tab.getByRole('rowheader').getByRole('link').click();
  await p.tab.getByRole('heading', { name: id }).waitFor();
  await p.sees('sim/');
  await p.isUsable('a request');
  await p.go('routes');
  await p.sees('75 % of requests');
  await p.sees(/served [1-9]\d* of the last/);
  await p.isUsable('routes');
  await p.shot('routes');
  for (const screen of ['limits', 'providers', 'tokens', 'nowhere']) {
    await p.go(screen);
    await p.isUsable(screen);
  }
  await p.go('limits');
  await p.shot('limits');
});

test("a trace is shown as a span tree that includes the gateway's request", { skip }, async (t) => {
  const [trace, root, llm] = [32, 16, 16].map((n) => [...crypto.getRandomValues(new Uint8Array(n / 2))].map((b) => b.toString(16).padStart(2, '0')).join(''));
  const gateway = cluster.gatewayUrl(cluster.nodes[0]);
  const headers = { 'authorization': `Bearer ${key}`, 'content-type': 'application/json' };
  const began = BigInt(Date.now()) * 1000000n;
  const span = (spanId, parentSpanId, name) => ({ traceId: trace, spanId, parentSpanId, name, startTimeUnixNano: `${began}`, endTimeUnixNano: `${began + 2000000000n}`, attributes: [{ key: 'session.id', value: { stringValue: 's-1' } }] });
  await fetch(`${gateway}/v1/chat/completions`, { method: 'POST', headers: { ...headers, traceparent: `00-${trace}-${llm}-01` }, body: JSON.stringify({ model: 'smart', max_tokens: 10, messages: [{ role: 'user', content: 'x' }] }) });
  const sent = await fetch(`${gateway}/v1/traces`, { method: 'POST', headers, body: JSON.stringify({ resourceSpans: [{ scopeSpans: [{ spans: [span(root, '', 'answer <i>it</i>'), span(llm, root, 'ask')] }] }] }) });
  assert.equal(sent.status, 200);
  await cluster.until('all of it is there', async () => (await cluster.admin('GET', `requests?trace=${trace}`)).items.length === 3);
  const p = await Page.open(t, url, { token: cluster.token });
  await p.go('traces');
  await p.tab.getByRole('row', { name: /answer <i>it<.i>/ }).getByRole('link').click();
  await p.tab.getByRole('heading', { name: trace }).waitFor();
  await p.settled();
  assert.equal(await p.tab.locator('.tree li li li').count(), 1, 'the request stands below the step that sent it');
  await p.isUsable('a trace');
  await p.shot('trace');
  await p.press('Children of ask');
  await p.tab.locator('.tree li li li').waitFor({ state: 'detached' });
  await p.go('traces?q=session%3Ds-1');
  await p.isUsable('traces');
});

test('a read-only user is offered no actions, and user input is not rendered as HTML', { skip }, async (t) => {
  const { secret } = await cluster.admin('POST', 'tokens', { name: 'eve', role: 'read' });
  const p = await Page.open(t, url, { token: secret, width: 390, theme: 'dark' });
  const markup = '<img src=x onerror=alert(1)>';
  await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/chat/completions`, {
    method: 'POST', headers: { 'authorization': `Bearer ${key}`, 'x-quorate-user': markup }, body: JSON.stringify({ model: 'smart', max_tokens: 10, messages: [{ role: 'user', content: 'x' }] }) });
  await cluster.until('usage is known', async () => (await cluster.admin('GET', 'usage?by=user')).rows.some((r) => r.user === markup));
  await p.go('usage?by=user');
  await p.row(markup).waitFor();
  for (const [screen, button] of [['teams/research', 'Create a key'], ['budgets/research-month', 'Adjust'], ['tokens', 'Create a token']]) {
    await p.go(screen);
    assert.equal(await p.tab.getByRole('button', { name: button }).count(), 0, screen);
    await p.isUsable(`${screen}, narrow and dark`);
  }
  await cluster.admin('DELETE', 'tokens/eve');
  await p.go('limits');
  await p.sees(/does not exist or has been revoked/);
});

test('the dashboard can be used with the keyboard alone', { skip }, async (t) => {
  const p = await Page.open(t, url);
  const { keyboard } = p.tab;
  await p.tab.getByLabel('Admin token').focus();
  await keyboard.type(cluster.token);
  await keyboard.press('Enter');
  await p.tab.getByRole('heading', { name: 'Overview' }).waitFor();
  await p.tab.getByRole('link', { name: 'Budgets', exact: true }).focus();
  await keyboard.press('Enter');
  await p.settled();
  assert.equal(await p.tab.evaluate(() => document.activeElement.textContent), 'Budgets', 'the new title is heard');
  await p.tab.getByRole('button', { name: /^Spent/ }).focus();
  await keyboard.press('Enter');
  await p.tab.locator('th[aria-sort=descending]', { hasText: 'Spent' }).waitFor();
  assert.match(p.tab.url(), /sort=-spent/);
});

async function postJson(secret, where, body) {
  const r = await fetch(cluster.gatewayUrl(cluster.nodes[0]) + where, { method: 'POST', headers: { 'authorization': `Bearer ${secret}`, 'content-type': 'application/json' }, body: JSON.stringify(body) });
  assert.ok(r.ok, `${where}: ${r.status}`);
  return r.json();
}

test('a user links to their sessions, and a session shows its scores', { skip }, async (t) => {
  await postJson(key, '/api/public/scores', { sessionId: 'chat-7', name: 'helpful', value: 0.75, comment: 'to the <b>point</b>' });
  const p = await Page.open(t, url, { token: cluster.token });
  await p.go('users');
  await p.isUsable('users');
  await p.shot('users');
  await p.tab.getByRole('row', { name: /alice research/ }).getByRole('link').click();
  await p.tab.getByRole('link', { name: 'View sessions' }).click();
  await p.shot('sessions');
  await p.tab.getByRole('row', { name: /chat-7 research/ }).getByRole('link').click();
  await p.row('helpful').getByText('0.75').waitFor();
  await p.isUsable('a session');
  await p.shot('session');
  await p.go('scores');
  await p.sees('to the <b>point</b>');
  await p.isUsable('scores');
  await p.shot('scores');
});

test('experiments are compared side by side for each item', { skip }, async (t) => {
  const { secret } = await cluster.key({ team: 'research', can: ['prompts'] });
  const { data: { dataset_id: id } } = await cluster.until('the key is known', () => postJson(secret, '/v1/datasets/upload?sync=true',
    { action: 'create', name: 'capitals', inputs: [{ country: 'Australia' }], outputs: [{ city: 'Canberra' }] }));
  const { items: [dataset] } = await cluster.admin('GET', 'datasets');
  const { items: [item] } = await cluster.admin('GET', `datasets/${dataset.name}/items`);
  const times = { start_time: new Date(Date.now() - 800).toISOString(), end_time: new Date().toISOString() };
  for (const [name, output, score] of [['small', 'Sydney', 0], ['large', 'It is <b>Canberra</b>', 1]]) {
    const experiment = await postJson(secret, `/v1/datasets/${id}/experiments`, { name, repetitions: 1 });
    const run = await postJson(secret, `/v1/experiments/${experiment.data.id}/runs`, { dataset_example_id: item.id, output, repetition_number: 1, ...times });
    await postJson(secret, '/v1/experiment_evaluations', { experiment_run_id: run.data.id, name: 'correct', annotator_kind: 'CODE', result: { score }, ...times });
  }
  const p = await Page.open(t, url, { token: cluster.token });
  await p.go('datasets');
  await p.tab.getByRole('link', { name: 'capitals' }).click();
  await p.tab.getByRole('row', { name: /Australia.*Sydney.*correct: 0.*It is <b>Canberra.*correct: 1/ }).waitFor();
  await p.row('large').getByText('1.00', { exact: true }).waitFor();
  await p.tab.locator('.panel', { hasText: /^capitalsTeamresearch/ }).waitFor();
  await p.isUsable('a dataset');
  await p.shot('dataset');
  await p.press('Compare small');
  await p.tab.reload();
  await p.sees('It is <b>');
  assert.equal(await p.tab.getByText('Sydney').count(), 0);
});

test('a team admin sees only permitted screens and can create a key', { skip }, async (t) => {
  const p = await Page.open(t, url, { token: cluster.token });
  await p.go('tokens');
  await p.press('Create a token');
  await p.tab.getByLabel('Name').fill('lead');
  await p.tab.getByLabel('Role').selectOption('team');
  await p.tab.getByLabel('Team').fill('research');
  await p.press('Create');
  const secret = await p.tab.getByLabel('New token').textContent();
  await p.press('Done');
  await p.shot('tokens');
  await p.press('Log out');
  await p.logIn(secret);
  await p.sees('lead (manages research)');
  const screens = await p.tab.locator('nav a').evaluateAll((all) => all.map((a) => a.hash.slice(2)));
  assert.ok(screens.includes('usage') && !screens.includes('cluster'), `${screens}`);
  const datasets = (await cluster.admin('GET', 'datasets')).items.map((d) => `datasets/${d.name}`);
  for (const screen of [...screens, ...datasets, 'budgets/research-month', 'teams/research']) {
    await p.go(screen);
    assert.doesNotMatch(await p.tab.locator('main').textContent(), /support|may only/, screen);
  }
  await p.press('Create a key');
  await p.press('Create');
  await p.tab.getByLabel('Key secret').waitFor();
  await p.isUsable('the screens of a team admin');
});

test('a team admin sees accurate key states, limits and remaining budget', { skip }, async (t) => {
  const team = 'lab';
  await cluster.apply(
    { kind: 'team', name: team, spec: {} },
    { kind: 'key', name: 'paused', spec: { team, disabled: true } },
    { kind: 'key', name: 'editor', spec: { team, can: ['prompts'] } },
    { kind: 'budget', name: 'grant', spec: { match: { team }, unit: 'usd', limit: 5000, window: { every: 'once' } } });
  await cluster.admin('POST', 'budgets/grant/adjust', { amount: '-0.0012', reason: 'invoice' });
  const p = await Page.open(t, url, { token: (await cluster.admin('POST', 'tokens', { name: team, team })).secret });
  await p.go('teams/lab');
  await p.row('paused').getByText('disabled').waitFor();
  assert.deepEqual(await p.row('editor').getByRole('button').allTextContents(), ['Revoke']);
  await p.go('limits');
  await p.sees('those of the organisation still apply');
  await p.go('budgets/grant');
  for (const text of ['4,999.9988 USD', '5,000.00 USD in total', 'team lab']) await p.sees(text);
  await p.isUsable('a budget');
});

test('a long list scrolls to its end and back with a bounded number of rows in the DOM', { skip }, async (t) => {
  await sendSteps(cluster, key, 0, 400);
  const p = await Page.open(t, url, { token: cluster.token });
  await p.go('requests?q=kind%3Dspan+step-');
  const { most, leap } = await p.scrollList(400, 200);
  assert.ok(most <= 150 && leap < 100, `${most} rows at a time, a leap of ${leap} pixels`);
  assert.match(p.tab.url(), /after=/, 'a link leads back here');
  await p.scrollList(400, -600);
  assert.doesNotMatch(p.tab.url(), /after=/);
  assert.deepEqual(p.wrong, []);
});

test('after a provider failure, the request shows its attempts and content, and the history shows the error', { skip }, async (t) => {
  const broken = http.createServer((q, r) => r.writeHead(500).end('{}')).listen(0, '127.0.0.1');
  t.after(() => { broken.closeAllConnections(); broken.close(); });
  await once(broken, 'listening');
  await cluster.apply(
    { kind: 'provider', name: 'broken', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${broken.address().port}/v1`, allow_private: true } },
    { kind: 'model', name: 'broken/m', spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 2 } },
    { kind: 'route', name: 'careful', spec: { targets: [{ provider: 'broken', model: 'm' }], fallbacks: [{ provider: 'sim', model: 'echo' }] } });
  const id = await cluster.until('the route is known', () => chat(key, 'Are you there?', 'careful').then((r) => r.ok && r.headers.get('x-request-id')));
  const p = await Page.open(t, url, { token: cluster.token });
  await p.go(`requests/${id}`);
  await p.tab.locator('.panel', { hasText: /\d attempts.*broken/ }).waitFor();
  await p.tab.locator('.sides', { hasText: /Input.*Are you there.*Output.*Are you there/s }).waitFor();
  await p.isUsable('a request');
  await p.shot('request');
  await p.go('providers?of=broken');
  await p.sees(/broken: ([1-9]) of \1 requests? failed/);
  await p.isUsable('providers');
  await p.shot('providers');
});

// Sends one request as a user in a session and waits until it is recorded.
async function sendInSession(secret, user, session) {
  const id = await cluster.until('the key is known', () => fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/chat/completions`, {
    method: 'POST', headers: { 'authorization': `Bearer ${secret}`, 'x-quorate-user': user, 'x-quorate-session': session },
    body: JSON.stringify({ model: 'smart', max_tokens: 10, messages: [{ role: 'user', content: 'x' }] }) }).then((r) => r.ok && r.headers.get('x-request-id')));
  await cluster.until('its record is written', async () => (await cluster.admin('GET', `requests?id=${id}`)).items.length === 1);
}

test('sessions with the same name in two teams stay separate', { skip }, async (t) => {
  await cluster.apply({ kind: 'team', name: 'sales', spec: {} });
  await sendInSession(key, 'ann', 'default');
  await sendInSession((await cluster.key({ team: 'sales' })).secret, 'bob', 'default');
  const p = await Page.open(t, url, { token: cluster.token });
  await p.go('sessions?q=session%3Ddefault');
  assert.equal(await p.tab.getByRole('rowheader').count(), 2);
  await p.tab.getByRole('row', { name: /sales bob/ }).getByRole('link').click();
  await p.tab.getByRole('heading', { name: '1 span', exact: true }).waitFor();
  await p.go('sessions/default');
  await p.sees('research, sales');
});

test('a displayed secret is cleared when the login ends', { skip }, async (t) => {
  const p = await Page.open(t, url, { token: (await cluster.admin('POST', 'tokens', { name: 'brief', role: 'admin' })).secret });
  await p.go('teams/research');
  await p.press('Create a key');
  await p.press('Create');
  await p.tab.getByLabel('Key secret').waitFor();
  await cluster.admin('DELETE', 'tokens/brief');
  await p.sees(/does not exist or has been revoked/);
  await p.logIn((await cluster.admin('POST', 'tokens', { name: 'next', role: 'read' })).secret);
  assert.equal(await p.tab.getByLabel('Key secret').count(), 0);
});

test('a late response does not appear in the next dialog', { skip }, async (t) => {
  const p = await Page.open(t, url, { token: cluster.token });
  const held = Promise.withResolvers();
  await p.tab.route('**/admin/v1/keys', (r) => (r.request().method() === 'POST' ? held.resolve(r) : r.continue()));
  await p.go('teams/research');
  await p.press('Create a key');
  await p.press('Create');
  const late = await held.promise;
  await p.tab.keyboard.press('Escape');
  await p.press('Revoke app');
  const answer = p.tab.waitForResponse((r) => r.request() === late.request());
  await late.continue();
  await (await answer).finished();
  await p.tab.waitForResponse(/teams\/research/);
  await p.settled();
  assert.equal(await p.tab.getByRole('button', { name: 'Revoke key' }).count(), 1);
});

test('quoted, long and right-to-left names do not break the dashboard', { skip }, async (t) => {
  const p = await Page.open(t, url, { token: cluster.token, width: 390 });
  await t.test('links work for a name with quotes', async () => {
    await sendInSession(key, 'Ann "Red" Lee', 'quotes');
    await p.go(`users/${encodeURIComponent('Ann "Red" Lee')}`);
    await p.tab.getByRole('link', { name: 'View sessions' }).click();
    await p.settled();
    assert.equal(await p.tab.getByRole('row', { name: /quotes/ }).count(), 1);
  });
  const [traceId, long, at] = ['cd'.repeat(16), 'W'.repeat(120), `${Date.now()}000000`];
  const spans = [long, '\u202Eturned'].map((name, i) => ({ traceId, spanId: `c${i}`.repeat(8), parentSpanId: i ? 'c0'.repeat(8) : '', name, startTimeUnixNano: at, endTimeUnixNano: at }));
  await postJson(key, '/v1/traces', { resourceSpans: [{ scopeSpans: [{ spans }] }] });
  await cluster.until('both are there', async () => (await cluster.admin('GET', `requests?trace=${traceId}`)).items.length === 2);
  await t.test('a long name wraps', async () => {
    for (const screen of [`usage?only=user%3D${long}`, `traces/${traceId}`]) {
      await p.go(screen);
      await p.isUsable(screen);
    }
  });
  await t.test('a right-to-left override in a name does not reorder the figures after it', async () => {
    await p.go(`traces/${traceId}`);
    const [name, figures] = await Promise.all(['a', '.quiet'].map((part) => p.tab.locator('.leaf', { hasText: 'turned' }).locator(part).boundingBox()));
    assert.ok(name.x < figures.x);
  });
});
