// Tests the dashboard's lists of requests, traces, sessions and users, and its trace viewer, against three nodes.
import assert from 'node:assert';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import test, { after, before } from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { BROWSER, Page, sendSteps } from '../lib/page.mjs';
import { post, teamsWithKeys } from '../lib/records.mjs';
import { sendLargeTrace, sendSpans, span, spanId } from '../lib/trace-data.mjs';

const skip = BROWSER ? false : 'no browser is installed';
const [AGENT, LARGE, CONTENT, DOOMED, EXPERIMENT] = ['a1', 'b2', 'c3', 'd4', 'e5'].map((pair) => pair.repeat(16));
const [CAPACITY, CREDENTIAL, ANN] = ['The deployment is over <b>capacity</b>.', 'sk-test-0123456789abcdefghijklmn', 'Ann "Red" Lee'];
const PNG = 'iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==';
const STACK = 'File "tools/carrier.py", line 41, in track';
const [ids, fetched, ends] = [{}, [], []];
let cluster, keys, p, provider;

// Sends a chat request, and returns its ID.
async function chat(model, messages, headers = {}, key = keys.research) {
  const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${key}`, ...headers },
    body: JSON.stringify({ model, max_tokens: 50, messages: messages.map((content, i) => ({ role: i % 2 ? 'assistant' : 'user', content })) }) });
  await r.text();
  return r.headers.get('x-request-id');
}
const stored = (filter, n, from = 'records') => cluster.until(`${filter} is stored`,
  async () => (await cluster.admin('POST', 'query', { from, filter, limit: 1, total: true })).total === n);
const score = (body) => post(cluster, cluster.nodes[0], keys.research, '/api/public/scores', body);

// A provider that always fails, and quotes the credential for the model `leaky`. It also notes what a page fetches from it.
async function startProvider() {
  const server = http.createServer(async (q, r) => {
    if (q.method !== 'POST') fetched.push(q.url);
    const leaks = (await q.toArray()).join('').includes('leaky');
    r.writeHead(503, { 'content-type': 'application/json' }).end(JSON.stringify({ error: { message: leaks ? `Bad key ${CREDENTIAL}` : CAPACITY } }));
  }).listen(0, '127.0.0.1');
  ends.push(() => { server.closeAllConnections(); server.close(); });
  await once(server, 'listening');
  return `http://127.0.0.1:${server.address().port}`;
}

async function sendAgentTrace() {
  const at = Date.now() - 3000;
  const of = (kind, more) => ({ 'openinference.span.kind': kind, ...more });
  ids.plan = await chat('sim/echo', ['Where is my **parcel**?'], { traceparent: `00-${AGENT}-${spanId(2)}-01` });
  await sendSpans(cluster, keys.research, [
    span(AGENT, 1, 0, 'answer <i>it</i>', { at, ms: 2000, attributes: of('AGENT', { 'user.id': 'carol', 'session.id': 's-1', 'input.value': 'Where is it?' }) }),
    span(AGENT, 2, 1, 'plan', { at: at + 10, ms: 500, attributes: of('LLM') }),
    span(AGENT, 3, 1, 'lookup_order', { at: at + 600, ms: 900, attributes: of('TOOL') }),
    span(AGENT, 4, 3, '\u202Edb.query', { at: at + 610, attributes: of('TOOL') }),
    span(AGENT, 5, 3, 'carrier.track', { at: at + 700, ms: 700, error: 'the carrier timed out', stack: STACK,
      attributes: of('TOOL', { 'input.value': { parcel: 'DE123' }, 'carrier.region': 'eu-north' }) }),
    span(AGENT, 6, 1, 'W'.repeat(120), { at: at + 1600 }),
    span(EXPERIMENT, 7, 0, 'trial run', { attributes: { 'langfuse.environment': 'sdk-experiment' } })]);
  await score({ traceId: AGENT, name: 'thumbs', value: 0, comment: 'Too slow' });
}

before(async () => {
  if (skip) return;
  [cluster, provider] = await Promise.all([Cluster.start(), startProvider()]);
  ends.push(() => cluster.stop());
  const price = { input_usd_per_mtok: 1000, output_usd_per_mtok: 2000 };
  const [broken, leaky] = ['broken', 'leaky'].map((name) => ({ provider: name, model: name }));
  await cluster.apply(
    ...['broken', 'leaky'].map((name) => ({ kind: 'provider', name, spec: { dialect: 'openai', base_url: `${provider}/v1`, allow_private: true, api_key: { value: CREDENTIAL } } })),
    ...['sim/echo', 'broken/broken', 'leaky/leaky'].map((name) => ({ kind: 'model', name, spec: price })),
    { kind: 'route', name: 'careful', spec: { strategy: 'priority', targets: [broken, leaky], fallbacks: [{ provider: 'sim', model: 'echo' }] } },
    { kind: 'route', name: 'careless', spec: { targets: [broken], retries: { max: 0 } } },
    { kind: 'route', name: 'faq', spec: { targets: [{ provider: 'sim', model: 'echo' }], cache: { ttl: '1h' } } },
    { kind: 'guardrail', name: 'no-email', spec: { checks: [{ type: 'pii', entities: ['email'], action: 'redact' }] } });
  keys = await teamsWithKeys(cluster, { research: { record_content: true }, sales: {} });
  ids.failed = await chat('careless', ['Hello'], { 'x-quorate-metadata': '{"feature":"search"}' });
  ids.rescued = await chat('careful', ['Are you there? Write to anna@example.com']);
  const session = { 'x-quorate-user': ANN, 'x-quorate-session': 'default' };
  await chat('sim/echo', ['First question'], session);
  await chat('sim/echo', ['First question', 'First question', 'Second question'], session);
  await chat('sim/echo', ['word '.repeat(40)], { 'x-quorate-user': 'bob', 'x-quorate-session': 'default' }, keys.sales);
  await sendAgentTrace();
  await score({ sessionId: 'default', name: 'helpful', value: 0.75, comment: 'to the <b>point</b>' });
  await Promise.all([stored('model_asked=*', 6, 'requests'), stored(`trace=${AGENT}`, 6), stored('', 2, 'scores')]);
  p = await Page.open({ after: (end) => ends.unshift(end) }, `http://127.0.0.1:${cluster.nodes[0].admin}`, { token: cluster.token });
});
after(async () => { for (const end of ends) await end(); });

const panel = () => p.tab.getByRole('complementary').last();
const region = (name) => p.tab.getByRole('region', { name, exact: true });
const rows = () => p.tab.locator('tbody tr:not([aria-hidden])');
const cells = (...titles) => Promise.all(titles.map((title) => rows().locator(`[data-title="${title}"]`).textContent()));
const selected = () => p.tab.getByRole('treeitem', { selected: true });
const param = (name) => new URLSearchParams(p.tab.url().split('?')[1]).get(name);
async function filter(text) {
  await p.tab.getByRole('combobox', { name: 'Filter' }).fill(text);
  await p.press('Apply');
  await p.settled();
}

test('a developer finds the failed tool call in an agent trace', { skip }, async () => {
  await p.go('traces');
  assert.equal(await rows().count(), 1, 'single requests and experiments are not listed');
  await p.isUsable('traces');
  await p.tab.getByRole('row', { name: /1 error answer <i>it<.i>/ }).click();
  const details = region('Selected span');
  await details.getByText('carrier.track failed').waitFor();
  await p.press('First error');
  await details.getByRole('alert').getByText('the carrier timed out').waitFor();
  await region('Exception').getByText(STACK).waitFor();
  await region('Input').getByText('DE123').waitFor();
  assert.doesNotMatch(await details.textContent(), /attempt|OK/);
  assert.match(await selected().textContent(), /carrier\.track.*failed/);
  await p.isUsable('a trace');
  await p.shot('trace');
  await details.getByRole('tab', { name: 'Metadata' }).click();
  await p.tab.reload();
  await region('Metadata').getByText('eu-north').waitFor();
  assert.equal(param('span'), spanId(5), 'the link leads back to the span');
});

test('the span tree follows the ARIA tree pattern, and can be searched', { skip }, async () => {
  // The gateway's request and the application's span of that call are one item, which a link to the span finds too.
  await p.tab.goto(`${p.url}/ui/#/requests/${spanId(2)}`);
  await region('Output').locator('strong', { hasText: 'parcel' }).waitFor();
  assert.match(await selected().textContent(), /^plan/);
  assert.equal(await selected().getAttribute('aria-level'), '2');
  const tree = p.tab.getByRole('tree', { name: 'Spans' });
  for (const [key, name, items] of [['ArrowDown', 'lookup_order', 6], ['ArrowRight', 'db.query', 6], ['ArrowLeft', 'lookup_order', 6],
    ['ArrowLeft', 'lookup_order', 4], ['End', 'WWW', 4], ['Home', 'answer', 4]]) {
    await tree.press(key);
    assert.ok((await selected().textContent()).includes(name), `${key} leads to ${name}`);
    assert.equal(await tree.getAttribute('aria-activedescendant'), await selected().getAttribute('id'));
    assert.equal(await tree.getByRole('treeitem').count(), items);
  }
  await p.tab.getByRole('tab', { name: 'Scores (1)' }).click();
  await p.sees('Too slow');
  await p.tab.getByLabel('Search spans').fill('QUERY');
  assert.equal(await tree.getByRole('treeitem').count(), 3, 'the match and its ancestors');
  const turned = tree.getByRole('treeitem', { level: 3 });
  const [name, figure] = await Promise.all([/db\.query/, /10\sms/].map((text) => turned.getByText(text).boundingBox()));
  assert.ok(name.x < figure.x, 'a right-to-left override in a name does not reorder what follows');
  await p.tab.setViewportSize({ width: 390, height: 900 });
  await p.go(`traces/${AGENT}?span=${spanId(6)}`);
  await p.isUsable('a long name on a narrow screen');
  await p.tab.setViewportSize({ width: 1440, height: 900 });
});

test("a filtered list of traces shows each trace's own name and totals", { skip }, async () => {
  const { input_tokens: input, output_tokens: output } = await cluster.admin('GET', `traces/${AGENT}`);
  await p.go(`traces?filter=${encodeURIComponent('any(kind=tool error=true)')}&since=30d&columns=%2Buser,%2Bspans,%2Btokens`);
  assert.deepEqual(await cells('Status', 'Name', 'Input', 'Team', 'User', 'Scores', 'Spans', 'Tokens'),
    ['1 error', 'answer <i>it</i>', 'Where is it?', 'research', 'carol', 'thumbs 0', '6', `${input + output}`]);
  await p.go('traces?show=experiments');
  assert.deepEqual(await rows().getByRole('cell', { name: /trial run|answer/ }).allTextContents(), ['trial run']);
});

test('requests are filtered, sorted and totaled by the server', { skip }, async () => {
  await p.go('requests');
  await p.isUsable('requests');
  await p.shot('requests');
  for (const [text, n] of [['status>=500', 1], ['team!=research user=*', 1], ['tag.feature=search', 1], ['model=ech*', 5], [`team=research ${ids.rescued}`, 1]]) {
    await filter(text);
    assert.deepEqual([await rows().count(), await p.stat('Requests').textContent()], [n, `${n}`], text);
  }
  await filter('user=bob error=true');
  await p.sees('No requests match');
  await filter('colour=red');
  await p.tab.getByRole('alert').getByText(/colour/).waitFor();
  p.wrong.length = 0; // The browser logs the 400.

  await p.go('requests?filter=team%3Dresearch+error%3Dtrue&since=30d');
  assert.equal(await p.stat('Errors').textContent(), '1');
  await p.go('requests');
  const sorted = p.tab.waitForRequest((q) => q.postData()?.includes('"sort":["-cost"]'));
  await p.press('Cost');
  await sorted;
  await p.settled();
  assert.match(await rows().first().textContent(), /sales\$0\.15/);
});

test('the panel steps through the rows, and the count of errors filters them', { skip }, async () => {
  await p.go('requests');
  const links = await rows().getByRole('link').evaluateAll((all) => all.map((a) => new URLSearchParams(a.hash.split('?')[1]).get('open')));
  const opens = (i) => p.tab.locator(`tr[aria-current] a[href*="${links[i]}"]`).waitFor();
  await rows().first().getByRole('link').click();
  assert.ok(await panel().getByRole('button', { name: 'Previous row' }).isDisabled());
  await panel().getByRole('button', { name: 'Next row' }).click();
  await opens(1);
  await p.tab.keyboard.press('j');
  await opens(2);
  await p.tab.keyboard.press('k');
  await opens(1);
  await p.tab.keyboard.press('Escape');
  await p.tab.getByRole('link', { name: 'Errors', exact: true }).click();
  await p.sees(/^1 row$/);
});

test('a click on any value of a row filters the list, and the row still matches', { skip }, async () => {
  const columns = ['user', 'tokens', 'key', 'session', 'node', 'spans', 'code'].map((id) => `%2B${id}`).join();
  for (const list of [`requests?filter=id=${ids.failed}`, `requests?filter=id=${ids.plan}`, `traces?filter=id=${AGENT}`, 'sessions?filter=team=sales']) {
    await p.go(`${list}&columns=${columns}`);
    const values = rows().locator('.filter-value');
    const terms = await values.evaluateAll((all) => all.map(({ title }) => title.replace('Filter by ', '')));
    assert.ok(terms.length >= 5, list);
    await values.first().click();
    assert.ok(param('filter').endsWith(` ${terms[0]}`) && param('open') === null);
    await filter([param('filter'), ...terms.slice(1)].join(' '));
    assert.equal(await rows().count(), 1, param('filter'));
  }
});

test("a user's link to traces lists as many as the user has", { skip }, async () => {
  await p.go('users');
  await p.row(ANN).click();
  await panel().getByRole('link', { name: 'View traces' }).click();
  await p.sees(/^2 rows$/);
});

test('a cache hit is not credited to the provider', { skip }, async () => {
  await chat('faq', ['Hello']);
  const id = await chat('faq', ['Hello']);
  await stored(`id=${id} cache_hit=true`, 1);
  await p.go(`requests?filter=${id}`);
  assert.deepEqual(await cells('Status', 'Model', 'Served by'), ['200', 'faq', 'Cache']);
});

test("a failed request's panel shows the provider's message at once", { skip }, async () => {
  await p.go('requests?filter=error%3Dtrue');
  await rows().first().getByRole('rowheader').click();
  assert.equal(await panel().getByRole('alert').innerText(), `broken returned 503\n\n${CAPACITY}`);
  await p.isUsable('a failed request');
  await p.tab.keyboard.press('Escape');
  await panel().getByRole('alert').waitFor({ state: 'detached' });
  assert.equal(param('filter'), 'error=true');
});

test('a request shows its attempts, guardrail findings and content, but no credential', { skip }, async () => {
  await p.go(`requests/${ids.rescued}`);
  await p.tab.getByRole('heading', { name: ids.rescued }).waitFor();
  await region('Output').getByText(/Are you there\? Write to <EMAIL_/).waitFor();
  await region('Input').getByText(/Are you there/).waitFor();
  const attempts = await region('Targets').getByRole('listitem').allTextContents();
  assert.match(attempts[0], /broken\/brokenfailed: 503.*over <b>capacity/);
  assert.match(attempts.find((text) => text.includes('leaky')), /It returned status 503$/);
  assert.match(attempts.at(-1), /sim\/echoserved: 200/);
  assert.match(await region('Guardrail findings').textContent(), /Redactedemailin the request, at messages\.0no-email/);
  const record = JSON.stringify(await cluster.admin('GET', `requests?id=${ids.rescued}&content=1`));
  assert.doesNotMatch(record, /sk-test|anna@/);
  await p.isUsable('a request');
  await p.shot('request');
});

test('a request that a budget refused is not credited to the provider, and links to the budget', { skip }, async () => {
  // The budget comes first, so that a node that knows the key knows the budget too.
  await cluster.apply({ kind: 'team', name: 'broke', spec: {} },
    { kind: 'budget', name: 'nothing', spec: { match: { team: 'broke' }, unit: 'usd', limit: '0', window: { every: 'month' } } });
  const { broke } = await teamsWithKeys(cluster, { broke: {} });
  const id = await chat('sim/echo', ['Hello'], {}, broke);
  await stored(`id=${id} code=budget_exceeded`, 1);
  await p.go(`requests?filter=${id}`);
  assert.deepEqual(await cells('Status', 'Model', 'Served by'), ['429Not enough budget', 'sim/echo', '–']);
  await rows().getByRole('link').click();
  await panel().getByRole('alert').getByRole('link', { name: 'nothing' }).waitFor();
  await panel().getByRole('tab', { name: 'Content' }).click();
  await p.sees('This request did not reach a provider');
});

test('a user links to their sessions, and a session reads as a chat without its history', { skip }, async () => {
  await p.go('users');
  await p.isUsable('users');
  await p.row(ANN).click();
  await panel().getByRole('link', { name: 'View sessions' }).click();
  await p.settled();
  assert.equal(await rows().count(), 1);
  await p.isUsable('sessions');
  await rows().getByRole('rowheader').click();
  await p.sees('Turn 2');
  const messages = await panel().getByRole('article').allTextContents();
  assert.deepEqual(messages, ['UserFirst question', 'AssistantFirst question', 'UserSecond question', 'AssistantSecond question']);
  assert.match(await panel().getByRole('list', { name: 'Scores' }).textContent(), /helpful0\.75.*to the <b>point<\/b>/);
  await p.isUsable('a session');
  await p.shot('session');
});

test('sessions with the same name in two teams stay separate', { skip }, async () => {
  await p.go('sessions?filter=any(any(session%3Ddefault))&since=30d');
  assert.equal(await rows().count(), 2);
  await p.go('sessions/default');
  await p.tab.getByRole('link', { name: 'research' }).waitFor();
  await p.tab.getByRole('link', { name: 'sales' }).click();
  await p.sees('No input or output was recorded.');
  assert.equal(await p.tab.getByRole('list', { name: 'Turns' }).getByRole('listitem').count(), 1);
});

test('recorded content runs no script and loads nothing from elsewhere', { skip }, async () => {
  const file = Buffer.from(PNG, 'base64');
  const announced = await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/api/public/media`, { method: 'POST', headers: { 'authorization': `Bearer ${keys.research}`, 'content-type': 'application/json' },
    body: JSON.stringify({ traceId: CONTENT, contentType: 'image/png', contentLength: file.length, sha256Hash: createHash('sha256').update(file).digest('base64'), field: 'input' }) });
  const { mediaId, uploadUrl } = await announced.json();
  assert.ok((await fetch(uploadUrl, { method: 'PUT', body: file })).ok);
  const svg = `data:image/svg+xml;base64,${Buffer.from('<svg xmlns="http://www.w3.org/2000/svg"/>').toString('base64')}`;
  const text = `<img src="${provider}/html.png"> <script>document.title = 1</script> ![remote](${provider}/markdown.png) ![drawing](${svg})
    [script](javascript:void(0)) [local](#/tokens) [page](data:text/html,x) [fine](${provider}/page)`;
  const images = [`${provider}/part.png`, svg, `data:image/png;base64,${PNG}`, `@@@langfuseMedia:type=image/png|id=${mediaId}|source=bytes@@@`];
  const content = [{ type: 'text', text }, ...images.map((url) => ({ type: 'image_url', image_url: { url } }))];
  await sendSpans(cluster, keys.research, [span(CONTENT, 8, 0, 'untrusted', { attributes: { 'input.value': [{ role: 'user', content }] } })]);
  await p.go(`traces/${CONTENT}?team=research`);
  const input = region('Input');
  await input.getByRole('img').nth(1).waitFor();
  assert.deepEqual(await input.locator('img, script, svg:not(.icon)').evaluateAll((all) => all.map((e) => e.src)), [images[2], images[2]]);
  assert.deepEqual(await input.locator('a').evaluateAll((all) => all.map((a) => a.href)), ['markdown.png', 'page', 'part.png'].map((name) => `${provider}/${name}`));
  await input.getByText('<script>document.title = 1</script>').waitFor();
  await p.isUsable('untrusted content'); // The console would report what the content security policy had to block.
  assert.deepEqual(fetched, []);
  await input.getByRole('radio', { name: 'Raw' }).click();
  await input.getByText('"type": "image_url"').waitFor();
});

test('large content, large traces and long lists keep the document small', { skip }, async () => {
  const messages = Array.from({ length: 1000 }, (_, i) => ({ role: i % 2 ? 'assistant' : 'user', content: `Message ${i + 1} ${'word '.repeat(100)}` }));
  const table = `${'|a'.repeat(2000)}\n${'|-'.repeat(2000)}\n${'a|\n'.repeat(700)}`; // It would have 1.4 million cells.
  await sendSpans(cluster, keys.research, [span(CONTENT, 9, 8, 'long', { attributes: { 'input.value': messages, 'output.value': table + 'word '.repeat(798000) } })]);
  await sendLargeTrace(cluster, keys.research, LARGE, 2000);
  await sendSteps(cluster, keys.research, 100, 400);
  const elements = () => p.tab.evaluate(() => document.querySelectorAll('*').length);
  await p.go(`traces/${CONTENT}?span=${spanId(9)}`);
  await p.tab.reload();
  await region('Input').getByText('Message 1000').waitFor();
  await region('Output').getByRole('button', { name: /Show more \(3,9/ }).waitFor();
  assert.ok(await elements() < 6000);
  await p.tab.getByRole('button', { name: 'Show earlier (991 messages)' }).click();
  await p.sees('Message 970');

  await p.go(`traces/${LARGE}`);
  await p.press('First error');
  await p.sees('Input of call 2000');
  assert.ok(await p.tab.getByRole('treeitem').count() < 60);
  assert.ok(await selected().evaluate((row) => row.contains(document.elementFromPoint(row.getBoundingClientRect().x + 9, row.getBoundingClientRect().y + 9))), 'it is in view');

  await p.go('requests?filter=kind%3Dspan+step-&from=records&since=30d');
  const { most, leap } = await p.scrollList(400, 200);
  assert.ok(most <= 150 && leap < 100, `${most} rows at a time, a leap of ${leap} pixels`);
  await p.scrollList(400, -200);
  assert.deepEqual(p.wrong, []);
});

test('a trace and a user can be erased after confirmation', { skip }, async () => {
  await sendSpans(cluster, keys.research, [span(DOOMED, 10, 0, 'doomed')]);
  for (const [where, what, word, left] of [[`traces/${DOOMED}`, 'trace', 'erase', `trace=${DOOMED}`], ['users/bob', 'user', 'bob', 'user=bob']]) {
    await p.go(where);
    await p.tab.getByRole('button', { name: new RegExp(`^${what} actions`, 'i') }).click();
    await p.press(`Erase ${what}`);
    const erase = p.tab.getByRole('dialog').getByRole('button', { name: `Erase ${what}` });
    assert.ok(await erase.isDisabled());
    await p.tab.getByLabel(/to confirm/).fill(word);
    await erase.click();
    await p.sees(`The ${what} was erased.`);
    await p.sees('Earlier backups and exports');
    await stored(left, 0);
    await p.press('Done');
  }
  await p.sees('No requests in this period');
  await stored(`trace=${AGENT}`, 6);
});

test("an analyst sees neither content nor the provider's message, and cannot erase", { skip }, async () => {
  const { secret } = await cluster.admin('POST', 'tokens', { name: 'eve', role: 'analyst' });
  await p.press('Log out');
  await p.logIn(secret);
  await p.go(`requests/${ids.rescued}?tab=content`);
  await p.sees('Your role cannot read recorded content.');
  assert.doesNotMatch(await p.tab.locator('main').textContent(), /capacity|Are you there/);
  await p.go(`traces/${AGENT}`);
  await p.press('Trace actions');
  await p.tab.getByRole('button', { name: 'Download as JSON' }).waitFor();
  assert.equal(await p.tab.getByRole('button', { name: 'Erase trace' }).count(), 0);
  assert.deepEqual(p.wrong, []);
});
