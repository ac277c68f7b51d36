// Tests the overview, usage, budgets and rate limits in a browser set to Tokyo, and compares the figures of every
// screen with an independent tally of 60 days.
import assert from 'node:assert';
import fs from 'node:fs';
import test, { after, before } from 'node:test';
import { FAKETIME } from '../lib/fake-clock.mjs';
import { BROWSER, Page } from '../lib/page.mjs';
import { DAY, OUTAGE, SixtyDays, sum, tokyo, YEAR, ZONE } from '../lib/sixty-days.mjs';

const skip = BROWSER && FAKETIME ? false : 'it needs a browser and libfaketime';
let world, cluster, p;
const cleanups = [];

before(async () => {
  if (skip) return;
  world = await SixtyDays.start();
  cluster = world.cluster;
  p = await Page.open({ after: (fn) => cleanups.push(fn) }, `http://127.0.0.1:${cluster.nodes[0].admin}`, { zone: ZONE });
  await p.tab.context().addInitScript((offsetMs) => {
    const { now } = Date;
    Date.now = () => now() + offsetMs;
  }, world.clock.offsetMs);
  await p.tab.reload();
  await p.logIn(cluster.token);
});
after(async () => {
  for (const cleanup of cleanups) await cleanup();
  await world?.stop();
});

const number = (n) => n.toLocaleString('en');
const dollars = (micros) => (micros / 1e6).toLocaleString('en', { style: 'currency', currency: 'USD', maximumFractionDigits: micros < 1e6 ? 4 : 2 }).replace(/\.\d{3}$/, '$&0');
const cost = (requests) => dollars(sum(requests, 'micros'));
// A column has four decimals if an amount below a dollar needs them, and none reaches 10 dollars.
function costAmong(lists) {
  const all = lists.map((list) => sum(list, 'micros'));
  const digits = all.some((micros) => /\.\d{4}$/.test(dollars(micros))) && all.every((micros) => micros < 10e6) ? 4 : 2;
  return (list) => (sum(list, 'micros') / 1e6).toLocaleString('en', { style: 'currency', currency: 'USD', minimumFractionDigits: digits });
}
const withCosts = (named) => named.map(([name, list]) => [name, costAmong(named.map(([, each]) => each))(list)]);
const dayOf = (ms) => new Date(ms).toLocaleDateString('en-US', { timeZone: ZONE, dateStyle: 'medium' });
const between = (from, to = Infinity) => world.requests.filter(({ at }) => at >= from && at < to);
const groups = (list, keyOf) => [...Map.groupBy(list, keyOf)];
const card = (name) => p.tab.getByRole('region', { name, exact: true });
const stats = (...labels) => Promise.all(labels.map((label) => p.stat(label).textContent()));
const cells = (label) => p.tab.getByRole('table', { name: label, exact: true }).locator('tbody tr, tfoot tr')
  .evaluateAll((rows) => rows.map((row) => [...row.children].map((cell) => cell.textContent)));
// The values of one series, by the title of each bucket that has one.
const series = async (chart, name) => Object.fromEntries((await p.chartValues(chart))
  .flatMap(([title, ...lines]) => lines.filter((line) => line.startsWith(`${name} `)).map((line) => [title, line.slice(name.length + 1)])));
const byDay = (requests, figure) => Object.fromEntries(groups(requests, ({ at }) => dayOf(at)).map(([day, list]) => [day, figure(list)]));

async function download(button) {
  const [file] = await Promise.all([p.tab.waitForEvent('download'), p.press(button)]);
  const text = fs.readFileSync(await file.path(), 'utf8');
  const [names, ...rows] = text.replace(/^\uFEFF/, '').trimEnd().split('\r\n').map((line) => line.split(','));
  return { name: file.suggestedFilename(), text, rows: rows.map((row) => Object.fromEntries(names.map((name, i) => [name, row[i]]))) };
}

test('the overview agrees with the tally', { skip }, async () => {
  const all = world.requests, billed = all.filter((r) => r.billed), failed = all.filter((r) => r.failed);
  assert.ok(all.some((r) => r.hit) && all[0].at < world.clock.now() - 59 * DAY);
  await p.go('overview?since=60d');
  assert.deepEqual(await stats('Cost', 'Requests', 'Errors', 'Cache savings'),
    [cost(all), number(all.length), number(failed.length), dollars(sum(all, 'saved'))], 'refusals are errors, and rescued attempts are not');
  assert.deepEqual(await series('Cost', 'Total'), byDay(billed, cost), 'days are those of Tokyo');
  assert.deepEqual(await series('Cost', 'small'), byDay(billed.filter((r) => r.model === 'small'), cost));
  assert.deepEqual(await series('Requests', 'Cache hit'), byDay(all.filter((r) => r.hit), (list) => number(list.length)));
  assert.deepEqual(await series('Errors', 'Model not found'), byDay(all.filter((r) => r.asked === 'nobody/none'), (list) => number(list.length)));
  assert.deepEqual(await series('Errors', 'Not enough budget'), { [dayOf(world.clock.now())]: '2' });
  for (const by of ['team', 'model', 'user']) {
    const ranks = groups(billed, (r) => r[by]).sort(([, a], [, b]) => sum(b, 'micros') - sum(a, 'micros'));
    assert.deepEqual(await card(`Top ${by}s`).getByRole('listitem').allTextContents(), withCosts(ranks).map((rank) => rank.join(' ')));
  }

  // Only the nodes can time a request, so the percentiles are worked out from the single records.
  const records = new Map((await cluster.admin('GET', 'requests?limit=1000')).items.map((r) => [r.id, r]));
  const median = (list, field) => list.map(({ id }) => records.get(id)[field] / 1000).sort((a, b) => a - b)[Math.ceil(list.length / 2) - 1];
  const shown = (await stats('Latency (p50)', 'Time to first token (p50)')).map((text) => parseFloat(text) * (text.endsWith('ms') ? 1 : 1000));
  const expected = [median(billed, 'total_us'), median(billed.filter((r) => r.stream), 'first_byte_us')];
  assert.ok(shown.every((ms, i) => Math.abs(ms - expected[i]) <= expected[i] / 100), `${shown} are not ${expected}`);
  assert.ok(all.filter((r) => r.hit).every(({ id }) => records.get(id).provider === '' && records.get(id).cache_hit), 'no provider gets credit for a cache hit');
  await p.isUsable('the overview');
  await p.shot('overview');

  await p.go('overview?since=1h');
  const today = between(world.clock.now() - 3600000);
  assert.deepEqual(await stats('Cost', 'Requests'), [cost(today), number(today.length)]);
});

test('on-call gets from an error spike to the message of the provider in three clicks', { skip }, async () => {
  await p.go('overview?since=60d');
  const chart = p.tab.getByRole('group', { name: 'Errors chart' }).getByRole('img');
  const { width, height } = await chart.boundingBox();
  await chart.click({ position: { x: width - 3, y: height / 2 } });
  await p.tab.getByRole('heading', { name: 'Requests', level: 1 }).waitFor();
  const query = new URLSearchParams(p.tab.url().split('?')[1]);
  assert.deepEqual([query.get('filter'), Date.parse(query.get('since'))], ['error=true code=upstream_500', tokyo(3, 15)]);
  await p.sees(/^3 rows$/);
  await p.tab.getByRole('rowheader').first().click();
  await p.sees(OUTAGE);
});

test('finance exports last month by team and model', { skip }, async () => {
  const february = between(tokyo(2, 1), tokyo(3, 1)).filter((r) => r.billed);
  const expected = groups(february, (r) => `${r.team} ${r.model}`).sort(([, a], [, b]) => sum(b, 'micros') - sum(a, 'micros'));
  await p.tab.getByRole('link', { name: 'Usage', exact: true }).click();
  await p.tab.getByRole('heading', { name: 'Usage', level: 1 }).waitFor();
  await p.tab.getByRole('button', { name: /^Period/ }).click();
  await p.press('Last month');
  await p.settled();
  assert.deepEqual(await stats('Cost', 'Output tokens'), [cost(february), number(sum(february, 'output'))]);
  const rows = await cells('Usage');
  assert.deepEqual(rows.slice(0, expected.length).map(([team, model, spend]) => [`${team} ${model}`, spend]), withCosts(expected));
  assert.deepEqual(rows.at(-1).slice(0, 3), ['Total', '', costAmong(expected.map(([, list]) => list))(february)]);
  await p.isUsable('usage');
  await p.shot('usage');

  const csv = await download('Export CSV');
  assert.match(csv.name, new RegExp(`^usage-${YEAR}-02-01-to-${YEAR}-02-2[89].csv$`));
  assert.ok(csv.text.startsWith('\uFEFFteam,model,'));
  assert.deepEqual(csv.rows.filter((r) => r.model !== 'down').map((r) => [`${r.team} ${r.model}`, Number(r.cost_usd), Number(r.input_tokens)]),
    expected.map(([name, list]) => [name, sum(list, 'micros') / 1e6, sum(list, 'input')]));
  const focus = await download('Export FOCUS');
  assert.equal(Math.round(sum(focus.rows, 'BilledCost') * 1e6), sum(february, 'micros'));
  assert.ok(focus.rows.every((r) => Date.parse(r.BillingPeriodStart) === tokyo(2, 1)));
  assert.ok(focus.rows.some((r) => r.x_User === "'=ivy"), 'a name is no formula');
});

test('usage is grouped, filtered, searched and sorted by the server, and its totals follow', { skip }, async () => {
  const billed = world.requests.filter((r) => r.billed);
  await p.go('usage?by=team&since=60d&sort=cost_usd');
  assert.equal((await cells('Usage'))[0][0], 'research', 'an old link keeps its order');
  await p.press('User');
  assert.match(p.tab.url(), /by=team%2Cuser/);
  await p.tab.getByLabel('Search usage').fill('EV');
  await p.settled();
  assert.deepEqual(await stats('Cost'), [cost(billed.filter((r) => r.user === 'eve'))]);
  await p.tab.getByRole('link', { name: 'eve' }).click();
  await p.tab.getByRole('button', { name: 'Remove the filter user=eve' }).waitFor();
  await p.press('Tag');
  await p.tab.getByLabel('Tag name').fill('app');
  await p.press('Add');
  await p.press('Day');
  await p.settled();
  assert.match(p.tab.url(), /by=team%2Ctag.app%2Cday/);
  const days = byDay(billed.filter((r) => r.user === 'eve'), cost);
  assert.deepEqual(Object.fromEntries((await cells('Usage')).slice(0, -1).map(([, , day, spend]) => [dayOf(Date.parse(day)), spend])), days);
  assert.deepEqual(await series('Cost', 'support'), days);

  const page = await cluster.admin('GET', 'usage?by=user&sort=-user&offset=1&limit=2&total=true');
  assert.deepEqual([page.rows.map((r) => r.user), page.row_count, Number(page.total.cost_usd)], [['eve', 'bob'], 5, sum(billed, 'micros') / 1e6]);
  for (const wrong of ['sort=day', 'offset=1', 'sort=team&after=00', 'format=csv&limit=5']) await assert.rejects(cluster.admin('GET', `usage?${wrong}`), / 400 /);
});

test('a refusing budget comes first, and an idle one with `each` stays', { skip }, async () => {
  await p.go('overview');
  const problems = await card('Needs attention').getByRole('listitem').allTextContents();
  assert.match(problems[0], /^RefusingBudget zero-interns is refusing requests/);
  const trials = world.requests.filter((r) => r.team === 'support').length;
  assert.ok(problems.some((text) => text.includes(`Budget trial is at ${number(trials * 100)}% of its limit`)), `${problems}`);
  assert.match(await card('Budgets').getByRole('group').first().textContent(), /zero-internsRefusing/);

  await p.go('budgets');
  const march = between(tokyo(3, 1)), rows = await cells('Budgets');
  const inCents = costAmong([march.filter((r) => r.team === 'search')]);
  const spent = (name) => rows.find((row) => row[0] === name)[3];
  assert.deepEqual(rows[0].slice(0, 2), ['zero-interns', 'Refusing']);
  assert.equal(spent('search-month'), inCents(march.filter((r) => r.team === 'search')));
  assert.equal(spent('support-week'), inCents(between(world.clock.now() - 7 * DAY).filter((r) => r.team === 'support')));
  assert.equal(spent('per-person'), inCents(march.filter((r) => r.team === 'research')));
  await p.isUsable('budgets');
  await p.shot('budgets');
  await p.tab.getByLabel('Search budgets').fill('used<50');
  await p.row('trial').waitFor({ state: 'detached' });
  await p.tab.reload();
  await p.row('search-month').waitFor();
  assert.equal(await p.row('trial').count(), 0, 'the link leads back to the same view');

  await p.row('per-session').getByText('Idle').click();
  await p.sees('No session has spent anything in this window');
  await p.tab.goBack();
  await p.row('per-person').click();
  await p.row('kim').waitFor();
  await p.isUsable('a budget with each');
  await p.shot('budget-each');
  await p.row('kim').click();
  await p.tab.getByRole('heading', { name: 'per-person/kim' }).waitFor();
  await p.settled();
  assert.deepEqual(await stats('Spent'), [cost(march.filter((r) => r.user === 'kim'))]);

  await p.go('budgets/zero-interns');
  await p.shot('budget-refusing');
  await p.tab.getByRole('link', { name: 'View refused requests' }).click();
  await p.sees(/^2 rows$/);
});

// What had been spent by the end of each day of March, up to today.
const cumulative = (requests, figure) => Object.fromEntries(Array.from({ length: 15 }, (_, i) =>
  [dayOf(tokyo(3, i + 1)), figure(requests.filter(({ at }) => at >= tokyo(3, 1) && at < tokyo(3, i + 2)), i + 1)]));

test('the history of a budget is what was really spent, with adjustments and overrides', { skip }, async () => {
  const careful = world.requests.filter((r) => r.asked === 'careful');
  await p.go('budgets/careful-tokens');
  const tokens = (list) => (sum(list, 'input') + sum(list, 'output')).toLocaleString('en', { notation: 'compact', maximumSignificantDigits: 3 });
  assert.deepEqual(await series('Budget history', 'Spent so far'), cumulative(careful, tokens));

  const search = world.requests.filter((r) => r.team === 'search');
  await p.go('budgets/search-month');
  await p.press('Override temporarily');
  await p.tab.getByLabel('Limit in USD').fill('800');
  await p.tab.getByLabel('Until').fill(`${YEAR}-03-20T00:00`);
  await p.tab.getByLabel('Reason').fill('launch <b>now</b>');
  await p.isUsable('a dialog');
  await p.press('Override');
  await p.stat('Limit').getByText('$800.00').waitFor();
  assert.equal(Date.parse((await cluster.admin('GET', 'budgets/search-month/status')).override_until), tokyo(3, 20));
  assert.equal((await cluster.admin('GET', 'audit')).changes.findLast((c) => c.reason).reason, 'launch <b>now</b>');
  await p.press('Correct spending');
  const dialog = p.tab.getByRole('dialog');
  await dialog.getByLabel('Amount in USD').fill('much');
  await dialog.getByLabel('Reason').fill('invoice');
  await dialog.getByRole('button', { name: 'Adjust' }).click();
  await p.sees(/Enter an amount in US dollars/);
  await dialog.getByLabel('Amount in USD').fill('-20');
  await dialog.getByRole('button', { name: 'Adjust' }).click();
  await p.sees('Charged $20.00');
  const micros = sum(search.filter(({ at }) => at >= tokyo(3, 1)), 'micros') + 20e6;
  await p.stat('Spent').getByText(dollars(micros)).waitFor();
  await p.tab.getByText('Details', { exact: true }).click();
  await p.sees(`$${(800e6 - micros) / 1e6}`);
  assert.deepEqual(await series('Budget history', 'Spent so far'), cumulative(search, (list, day) => (day === 15 ? dollars(micros) : cost(list))));
  assert.equal(await p.tab.getByText('cannot be dated').count(), 0);
  assert.deepEqual((await cells('Earlier windows')).map((row) => row[2]),
    [[tokyo(2, 1), tokyo(3, 1)], [0, tokyo(2, 1)]].map((range) => cost(between(...range).filter((r) => r.team === 'search'))));
  const thisMonth = groups(search.filter(({ at, billed }) => billed && at >= tokyo(3, 1)), (r) => r.user);
  assert.deepEqual(Object.fromEntries((await cells('Spent by user')).map(([user, spent]) => [user, spent])),
    Object.fromEntries(withCosts(thisMonth)));
  await p.sees('Leases by node');
  await p.isUsable('a budget');
  await p.shot('budget');

  await p.go('limits');
  await p.row('search-rate').getByText('6,000').first().waitFor();
  await p.row('search-rate').getByText('team search').first().waitFor();
  await p.isUsable('rate limits');
  await p.shot('limits');
});

test('the totals of requests, traces, sessions, users and scores agree with the tally', { skip }, async () => {
  for (const [since, requests] of [['60d', world.requests], ['last-month', between(tokyo(2, 1), tokyo(3, 1))]]) {
    // A request without a trace is a trace of its own.
    for (const [label, field, failed, more = ''] of [['Requests', 'id', 'Errors'], ['Traces', 'id', 'With errors', '&show=all'], ['Sessions', 'session', 'With errors'], ['Users', 'user', 'With errors']]) {
      const items = groups(requests, (r) => r[field]).map(([, list]) => list);
      await p.go(`${label.toLowerCase()}?since=${since}${more}`);
      assert.deepEqual(await stats(label, failed, 'Cost'),
        [number(items.length), number(items.filter((list) => list.some((r) => r.failed)).length), cost(requests)], `${label}, ${since}`);
    }
    const dearest = groups(requests, (r) => r.user).sort(([, a], [, b]) => sum(b, 'micros') - sum(a, 'micros'));
    assert.deepEqual((await cells('Users')).map((row) => [row[0], row.find((cell) => cell.startsWith('$'))]), withCosts(dearest));
  }
  await p.go('teams/search?since=last-month');
  assert.deepEqual(await stats('Cost'), [cost(between(tokyo(2, 1), tokyo(3, 1)).filter((r) => r.team === 'search'))]);
  await card('Budgets').getByRole('group', { name: 'Budget search-month' }).waitFor();
  assert.deepEqual(await card('Budgets').getByRole('group').getByRole('link').allTextContents(), ['search-month', 'careful-tokens']);
  await p.go('requests?since=60d');
  assert.deepEqual(await series('Requests', 'Total'), byDay(world.requests, (list) => number(list.length)));

  const mean = (scores) => (sum(scores, 'value') / scores.length).toLocaleString('en', { maximumSignificantDigits: 3 });
  await p.go('scores?since=60d');
  assert.deepEqual(await stats('Mean helpful'), [mean(world.scores)]);
  await card('helpful').getByText(`${world.scores.length} scores`).waitFor();
  assert.deepEqual(await series('helpful', 'Mean'), byDay(world.scores, mean));
});

test('the overview says when records are gone, and its spend stays right', { skip }, async () => {
  for (const session of new Set(between(0, tokyo(2, 1)).map((r) => r.session))) await cluster.admin('DELETE', `requests?session=${encodeURIComponent(session)}`);
  await p.go('overview?since=60d');
  await p.sees(/Cost covers the whole period.*before Feb 1, 00:15 are no longer stored/);
  assert.deepEqual(await stats('Cost', 'Requests'), [cost(world.requests), number(between(tokyo(2, 1)).length)]);
  for (const screen of ['savings', 'requests']) {
    await p.go(`${screen}?since=60d`);
    await p.sees(/Partial\. These figures .*before Feb 1, 00:15 are no longer stored\. Usage has the cost/);
  }
});

test('a budget with a rest that is too small for any request is refusing, until it is raised', { skip }, async () => {
  const status = () => cluster.admin('GET', 'budgets/zero-interns/status');
  await cluster.admin('POST', 'budgets/zero-interns/adjust', { amount: '-0.0095', reason: 'invoice' });
  await cluster.until('the ledger knows of the refusal', async () => {
    await world.send({ team: 'interns', user: 'sam', model: 'acme/large', input: 10, cached: 0, output: 1 }, 429);
    return (await status()).refusing;
  });
  assert.equal((await status()).left, '0.0005');
  await p.go('budgets/zero-interns');
  assert.deepEqual(await stats('Runs out'), ['Now']);
  await p.press('Edit');
  await p.tab.getByRole('textbox', { name: 'Limit' }).fill('0.0101');
  await p.tab.getByRole('button', { name: /^Review/ }).click();
  await p.tab.getByRole('button', { name: /^Save/ }).click();
  await p.stat('Limit').getByText('$0.0101').waitFor();
  assert.equal((await status()).refusing, false);
  await p.sees('Running out');
});

test('usage has pages and totals beyond 1,000 rows', { skip }, async () => {
  const send = (user) => fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/chat/completions`, {
    method: 'POST', headers: { 'authorization': `Bearer ${world.keys.search}`, 'x-quorate-user': user },
    body: JSON.stringify({ model: 'sim/echo', max_tokens: 5, messages: [{ role: 'user', content: 'x' }] }) }).then((r) => r.arrayBuffer());
  const users = Array.from({ length: 1010 }, (_, i) => `u${String(i).padStart(4, '0')}`);
  for (let i = 0; i < users.length; i += 10) await Promise.all(users.slice(i, i + 10).map(send));
  await cluster.until('usage is known', async () => (await cluster.admin('GET', 'usage?by=model&filter=model=echo')).rows[0].requests === users.length);
  await p.go('usage?by=user&only=model%3Decho&sort=user&page=5');
  await p.press('Next page');
  await p.sees('1,010 rows, page 6 of 6');
  assert.deepEqual((await cells('Usage')).map(([user]) => user), [...users.slice(1000), 'Total']);
  assert.deepEqual(await stats('Calls to providers'), ['1,010']);
  assert.deepEqual((await download('Export CSV')).rows.map((r) => r.user), users);
});

test('a team admin sees only the team, and a reader is offered no actions', { skip }, async () => {
  const switchTo = async (spec) => {
    const { secret } = await cluster.admin('POST', 'tokens', spec);
    await p.tab.getByRole('button', { name: 'Log out' }).click();
    await p.logIn(secret);
  };
  await switchTo({ name: 'lead', team: 'support' });
  await p.go('overview?since=60d');
  assert.deepEqual(await stats('Cost'), [cost(world.requests.filter((r) => r.team === 'support'))]);
  for (const screen of ['overview?since=60d', 'usage?since=60d', 'budgets', 'budgets/support-week', 'budgets/trial', 'limits']) {
    await p.go(screen);
    assert.doesNotMatch(await p.tab.locator('main').textContent(), /search-|research|may only/, screen);
  }
  await p.sees('limits of the organization still apply');
  await p.go('keys/support-app?since=60d');
  assert.deepEqual(await stats('Cost'), [cost(world.requests.filter((r) => r.team === 'support'))]);
  await p.sees('support-week');
  await p.shot('key-with-history');

  await switchTo({ name: 'ada', role: 'developer', team: 'search' });
  await p.go('overview?since=60d');
  assert.deepEqual(await stats('Cost'), [cost(world.requests.filter((r) => r.team === 'search'))]);
  await p.shot('developer-overview-with-history');

  await switchTo({ name: 'eve', role: 'read' });
  const markup = `<img src=x onerror=alert(1)>${'W'.repeat(80)}`;
  await world.send({ team: 'search', user: markup, model: 'acme/small', input: 10, cached: 0, output: 1 });
  await cluster.until('usage is known', async () => (await cluster.admin('GET', 'usage?by=user')).rows.some((r) => r.user === markup));
  await p.tab.setViewportSize({ width: 390, height: 900 });
  await p.go(`usage?by=user&only=${encodeURIComponent(`user=${markup}`)}`);
  await p.row(markup).waitFor();
  await p.isUsable('narrow usage');
  await p.go('budgets/search-month');
  assert.equal(await p.tab.getByRole('button', { name: /^(Correct spending|Override temporarily|Raise the limit|Edit|Delete)$/ }).count(), 0);
  await p.isUsable('a narrow budget');
});
