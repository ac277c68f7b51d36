// Plays seeded traffic with an outage, a lost race, traces, odd names, a run and an experiment. Then it reconciles the totals
// and exports of every screen with the mock's own bill, also after nodes are lost.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { listen, teamKey } from '../lib/chat.mjs';
import { binary, Cluster } from '../lib/cluster.mjs';
import { browserMissing, Page } from '../lib/page.mjs';
import { isHealthProbe, refusesList } from '../lib/provider.mjs';
import { seeded } from '../lib/respell.mjs';
import { sendSpans, span, spanId } from '../lib/trace-data.mjs';

const NAMES = ['bob', '"q"', '=cmd()', 'Müller, Jörg'], PROVIDERS = ['down', 'late', 'spare'];
const PRICES = { input_usd_per_mtok: 100, output_usd_per_mtok: 200, max_output_tokens: 1000, reasoning_bounded: true };
const priceOf = ({ prompt_tokens: input, completion_tokens: output }) => 100 * input + 200 * output; // Amounts are in microdollars.
const DIRECT = { prompt_tokens: 850, completion_tokens: 100 }, RUN_MS = 400;
const micros = (usd) => Math.round(Number(usd) * 1e6), sum = (numbers) => numbers.reduce((all, n) => all + n, 0);

// The provider `down` always fails, and `late` holds a call until it is released. Each prompt is the name of its user.
async function mockProviders(t) {
  const random = seeded(7), mock = { calls: [] };
  mock.port = await listen(t, http.createServer(async (q, r) => {
    if (refusesList(q, r)) return;
    const body = await json(q), prompt = body.messages.at(-1).content, provider = q.url.split('/')[1];
    const usage = { prompt_tokens: 4 + Math.floor(random() * 30), completion_tokens: 1 + Math.floor(random() * 15) };
    const status = provider === 'down' ? 503 : body.model === 'poor' && prompt !== 'item 0' ? 400 : 200;
    mock.calls.push({ provider, prompt, isProbe: isHealthProbe(JSON.stringify(body)), cost: status === 200 ? priceOf(usage) : 0 });
    if (provider === 'late' && prompt === 'racer') await new Promise((ok) => { mock.release = ok; });
    if (prompt === 'runner') await sleep(RUN_MS);
    const message = { role: 'assistant', content: 'ok' }, type = body.stream && status === 200 ? 'text/event-stream' : 'application/json';
    const text = JSON.stringify(status === 200
      ? { choices: [{ index: 0, finish_reason: 'stop', [body.stream ? 'delta' : 'message']: message }], usage } : { error: { message: 'Not now.' } });
    r.writeHead(status, { 'content-type': type }).end(type === 'application/json' ? text : `data: ${text}\n\ndata: [DONE]\n\n`);
  }));
  mock.bill = (select = () => true) => sum(mock.calls.filter(select).map(({ cost }) => cost));
  return mock;
}

async function configure(c, mock) {
  await teamKey(c);
  const { secret } = await c.key({ team: 'a', can: ['delegate'] }), to = (provider) => [{ provider, model: 'm' }];
  await c.apply(...PROVIDERS.flatMap((name) => [
    { kind: 'provider', name, spec: { dialect: 'openai', base_url: `http://127.0.0.1:${mock.port}/${name}/v1`, prices: 'openai' } },
    { kind: 'model', name: `${name}/m`, spec: PRICES }]),
  { kind: 'model', name: 'spare/poor', spec: PRICES }, { kind: 'dataset', name: 'hard', spec: { team: 'a', title: 'hard' } },
  { kind: 'route', name: 'chat', spec: { targets: to('down'), fallbacks: to('spare'), hedge: 'never' } },
  { kind: 'route', name: 'raced', spec: { targets: to('late'), fallbacks: to('spare') } });
  await c.key({ team: 'a', name: 'lab' });
  await c.caughtUp();
  return secret;
}

// A run makes one call. Its key is then polled as `quoratectl run` does, although it has been revoked.
async function playRun(c, secret) {
  const call = `fetch(process.env.OPENAI_BASE_URL + '/chat/completions', { method: 'POST', headers: { authorization: 'Bearer ' + process.env.OPENAI_API_KEY },
    body: '{"model":"spare/m","max_tokens":20,"messages":[{"role":"user","content":"runner"}]}' }).then((r) => console.log(r.status, process.env.OPENAI_API_KEY))`;
  const { stdout } = await promisify(execFile)(path.join(path.dirname(binary), 'quoratectl'), ['run', '--budget', '1usd', '--name', 'job', '--', process.execPath, '-e', call],
    { env: { ...process.env, QUORATE_GATEWAYS: c.gatewayUrl(c.nodes[0]), QUORATE_KEY: secret } });
  const [status, key] = stdout.trim().split(' ');
  assert.equal(status, '200');
  await c.until('a poll is refused', async () =>
    (await fetch(`${c.gatewayUrl(c.nodes[0])}/v1/quorate/keys/self`, { headers: { authorization: `Bearer ${key}` } })).status === 401);
}

// Returns what the clients saw.
async function play(c, mock, secret) {
  const random = seeded(1), pick = (list) => list[Math.floor(random() * list.length)];
  const seen = [{ user: '', status: 200 }]; // The call of the run.
  const ask = async (model, user, { node = pick(c.nodes), trace } = {}) => {
    const name = Buffer.from(user).toString('latin1');
    const names = trace ? { traceparent: `00-${trace}-${spanId(1)}-01` } : { 'x-quorate-user': name, 'x-quorate-session': name };
    const r = await fetch(`${c.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}`, ...names },
      body: JSON.stringify({ model, max_tokens: 20, messages: [{ role: 'user', content: user }] }) });
    await r.text();
    seen.push({ model, user, status: r.status, provider: r.headers.get('x-quorate-provider'), id: r.headers.get('x-request-id') });
  };
  // A call is raced once the node knows the usual time of its target.
  for (let i = 0; i < 20; i++) await ask('late/m', NAMES[i % NAMES.length], { node: c.nodes[0] });
  const race = ask('raced', 'racer', { node: c.nodes[0] }).then(() => mock.release());
  await ask('no-such-model', 'bob');
  await playRun(c, secret);

  // Only the root span names Ann. Two instrumentations report one further call, which has bypassed the gateway.
  const trace = 'a'.repeat(32), at = Date.now();
  for (let i = 0; i < 3; i++) await ask('spare/m', 'ann', { trace });
  const direct = { at: at - 50, attributes: { 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': 'other', 'gen_ai.usage.cost': priceOf(DIRECT) / 1e6,
    'gen_ai.usage.input_tokens': DIRECT.prompt_tokens, 'gen_ai.usage.output_tokens': DIRECT.completion_tokens } };
  await sendSpans(c, secret, [span(trace, 1, 0, 'agent', { at: at - 60, attributes: { 'user.id': 'ann' } }),
    span(trace, 2, 1, 'framework', direct), span(trace, 3, 2, 'internal', direct)]);

  for (let i = 0; i < 6; i++) await c.admin('PUT', `datasets/hard/items?id=i${i}`, { input: `item ${i}`, expected: 'ok' });
  await c.admin('POST', 'datasets/hard/experiments', { key: 'lab', variants: [{ model: 'spare/m' }, { model: 'spare/poor' }] });
  await c.until('the experiments are done', async () => (await c.admin('GET', 'datasets/hard/experiments')).items.filter((e) => e.runs === 6).length === 2);

  for (let i = 0; i < 12; i++) await ask('chat', pick(NAMES));
  await c.until('the outage has an incident, and a probe has failed', async () => {
    await ask('chat', pick(NAMES));
    await sleep(300);
    return mock.calls.some((call) => call.provider === 'down' && call.isProbe) && (await c.admin('GET', 'incidents?provider=down')).items.length > 0;
  });
  await race;
  assert.equal(seen.find(({ user }) => user === 'racer').provider, 'spare');
  return seen;
}

function parseCsv(text) {
  const fields = (line) => [...`,${line}`.matchAll(/,("(?:[^"]|"")*"|[^,]*)/g)].map(([, field]) => field.replace(/^"(.*)"$/, '$1').replaceAll('""', '"').replace(/^'/, ''));
  const [header, ...lines] = text.trim().split(/\r?\n/).map(fields);
  return lines.map((line) => Object.fromEntries(header.map((name, i) => [name, line[i]])));
}

test("every screen agrees with the mock's bill", { skip: browserMissing, timeout: 500_000 }, async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  const termNow = async () => (await c.admin('GET', 'cluster')).term;
  const mock = await mockProviders(t), secret = await configure(c, mock), term = await termNow(), seen = await play(c, mock, secret);
  const query = async (body) => (await c.admin('POST', 'query', body)).groups[0];
  const failed = seen.filter(({ status }) => status >= 400), moved = seen.filter(({ model, status }) => model === 'chat' && status === 200);
  const traced = priceOf(DIRECT), billOf = (user) => mock.bill(({ prompt }) => prompt === user);
  await c.until('usage and records have every call', async () => {
    const { total } = await c.admin('GET', 'usage?total=true');
    assert.deepEqual([micros(total.cost_usd), total.requests], [mock.bill(), mock.calls.length]);
    assert.equal((await query({ from: 'attempts', measures: ['count'] })).count, mock.calls.length);
    const sums = await query({ from: 'requests', measures: ['count', 'sum(error)', 'sum(cost)'] });
    assert.deepEqual([sums.count, sums['sum(error)'], micros(sums['sum(cost)'])], [seen.length, failed.length, mock.bill()]);
    return true;
  });

  const p = await Page.open(t, `http://127.0.0.1:${c.nodes[0].admin}`, { token: c.token, width: 1280 });
  // An amount has its exact value as its title. `expected` is called each time, because a probe may still arrive.
  const figureOf = (where) => where.evaluate((element) => [element.querySelector('[title^="$"]')?.title, element.textContent])
    .then(([title, text]) => (title ? micros(parseFloat(title.slice(1))) : Number(text.replace(',', ''))));
  const eventually = (what, read, expected) => c.until(what, async () => {
    assert.deepEqual(await read(), expected());
    return true;
  }, 90_000);
  const shows = async (where, expected) => {
    await p.go(where);
    await eventually(where, async () => Object.fromEntries(await Promise.all(Object.keys(expected()).map(async (label) => [label, await figureOf(p.stat(label))]))), expected);
  };
  const exported = async (isInMenu) => {
    if (isInMenu) await p.press('Export');
    const [file] = await Promise.all([p.tab.waitForEvent('download'), isInMenu ? p.tab.getByText('CSV', { exact: true }).click() : p.press('Export CSV')]);
    return parseCsv(fs.readFileSync(await file.path(), 'utf8'));
  };
  const exportedCost = async (column, isInMenu) => sum((await exported(isInMenu)).map((row) => micros(row[column])));
  const costByUser = (rows, user, cost) => Object.fromEntries(rows.filter((row) => row[user]).map((row) => [row[user], micros(row[cost])]));
  const totals = () => ({ Cost: mock.bill(), Requests: seen.length, Errors: failed.length });
  const users = [...NAMES, 'ann', 'racer'], partial = p.tab.getByRole('status').filter({ hasText: /^Partial\./ });

  await t.test('probes, experiments and lost races are in the cost, but are no requests or errors', async () => {
    const isOwn = ({ isProbe, prompt, provider }) => isProbe || prompt.startsWith('item') || (prompt === 'racer' && provider === 'late');
    const note = p.tab.getByText('of Quorate’s own').locator('..');
    for (const where of ['overview?since=1h', 'overview?since=30d', 'requests?since=1h']) {
      await shows(where, totals);
      await eventually('own calls', async () => [await figureOf(note), parseInt(await note.getByRole('link').textContent())],
        () => [mock.bill(isOwn), mock.calls.filter(isOwn).length]);
    }
    await p.isUsable('requests');
    await p.shot('totals-requests');
    await eventually('the export of requests', () => exportedCost('Cost (USD)', true), mock.bill);
    await shows('savings?since=1h', () => ({ Cost: mock.bill() }));
    await shows('teams/a?since=24h', () => ({ Cost: mock.bill(({ isProbe }) => !isProbe) }));
    await shows('statements', () => ({ Cost: mock.bill() }));
    const [sums] = (await c.admin('GET', 'requests/sums')).items;
    assert.deepEqual([sums.requests, sums.errors], [seen.length, failed.length]);
  });

  await t.test('a call that two spans report is exported once', async () => {
    await shows('requests?since=1h&from=records', () => ({ Cost: mock.bill() + traced, Spans: seen.length + 3, Errors: failed.length }));
    await eventually('the export of spans', () => exportedCost('Cost (USD)', true), () => mock.bill() + traced);
    await shows('traces?since=1h', () => ({ Cost: billOf('ann') + traced, Traces: 1 }));
  });

  await t.test('a user has one cost, and usage says what it leaves out', async () => {
    const ofUsers = (more) => Object.fromEntries(users.map((user) => [user, billOf(user) + (user === 'ann' ? more : 0)]));
    await shows('usage?since=24h&by=user', () => ({ 'Cost': mock.bill(), 'Traced cost': traced, 'Calls to providers': mock.calls.length }));
    await eventually('the export of usage', () => exportedCost('cost_usd'), mock.bill);
    assert.deepEqual(costByUser(await exported(), 'user', 'cost_usd'), ofUsers(0));
    await shows('users?since=1h', () => ({ Cost: sum(Object.values(ofUsers(traced))) }));
    assert.deepEqual(costByUser(await exported(), 'User', 'Cost (USD)'), ofUsers(traced));
    for (const user of ['Müller, Jörg', 'racer', 'ann']) {
      const own = seen.filter((request) => request.user === user);
      await shows(`users/${encodeURIComponent(user)}?since=1h`, () => ({ Cost: ofUsers(traced)[user], Requests: own.length }));
    }
    await p.sees('and 2 spans');
    assert.equal(await figureOf(p.tab.getByText('for calls that bypassed the gateway')), traced);
    await p.shot('totals-user');
    await shows('sessions?since=1h&filter=user%3Dracer', () => ({ Cost: billOf('racer'), Turns: 1 }));
    await p.row('racer').getByRole('link').click();
    await p.sees('A call of Quorate’s own');
    assert.deepEqual(await p.tab.getByText(/^Turn \d/).allTextContents(), ['Turn 1']);
    await p.go(`overview?since=1h&filter=${encodeURIComponent('trace=aaaa*')}`);
    await p.tab.getByRole('region', { name: 'Top users' }).getByRole('link', { name: 'ann' }).waitFor();
  });

  await t.test('an outage counts every request that moved, and none of its probes', async () => {
    const calls = () => mock.calls.filter(({ provider }) => provider === 'down').length;
    await shows('providers/down?since=1h', () => ({ 'Attempts': calls(), 'Failed attempts': calls(), 'Diverted requests': moved.length,
      'Failed requests': failed.filter(({ model }) => model === 'chat').length }));
    await p.go('overview?since=1h');
    // A new leader does not learn the latest counts of the old one.
    await c.until('the banner has them all', async () => await p.tab.getByText(`spare/m (${moved.length} requests)`).count() > 0 || await termNow() > term);
    await p.go('compare?since=1h&by=provider&measure=avg(error)');
    await p.row('down').waitFor();
    await p.shot('totals-compare');
    const rows = await exported();
    assert.equal(rows.find((row) => row.Provider === 'down')['Error rate'], '1');
    await eventually('the export of providers', () => exportedCost('Cost'), mock.bill);
  });

  await t.test('a run has only the calls of its program, and a failing model ranks last', async () => {
    await p.go('runs?since=1h');
    await shows(await p.row('job').getByRole('link').first().evaluate((a) => a.hash.slice(2)), () => ({ Spent: billOf('runner'), Requests: 1 }));
    const [number, unit] = (await p.stat('Duration').textContent()).split(/\s/);
    assert.ok(unit !== 'ms' || Number(number) >= RUN_MS, `${number} ${unit}`);
    await p.go('datasets/hard');
    const means = () => p.tab.getByRole('table', { name: 'Experiments' }).locator('[data-title="Mean exact_match"]').allTextContents();
    await eventually('the means', async () => (await means()).sort(), () => ['0.17', '1.00']);
  });

  await t.test('one lost node leaves no gap, and a second one is marked', async () => {
    await c.until('every record has two copies', async () => (await c.statuses()).every(({ data: { records }, members }) =>
      records.under_replicated === 0 && sum(members.map((member) => member.records.rows)) >= 2 * records.rows));
    await c.kill(c.nodes[2]);
    await shows('overview?since=1h', totals);
    await partial.waitFor({ state: 'detached' });
    await c.kill(c.nodes[1]);
    for (const where of ['requests', 'overview', 'users', 'savings', 'compare']) {
      await p.go(`${where}?since=1h`);
      await partial.getByText('n2, n3').waitFor();
      assert.equal(await partial.count(), 1, where);
    }
    await p.press('Search');
    await p.tab.getByLabel('Name or ID').fill('req_never_stored');
    await p.sees('Not among the records that could be read');
    await p.tab.getByRole('dialog').getByText('Partial.').waitFor();
  });
});
