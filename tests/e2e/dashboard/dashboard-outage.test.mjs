// A provider's outage of ten minutes is found and explained on its page a day later.
import assert from 'node:assert/strict';
import http from 'node:http';
import test from 'node:test';
import { chat, chatProvider, listen, teamKey } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { FakeClock, FAKETIME } from '../lib/fake-clock.mjs';
import { browserMissing, Page } from '../lib/page.mjs';

const MINUTE = 60_000, HOUR = 60 * MINUTE;
const MESSAGES = { 503: 'The engine is <b>overloaded</b>, try again later', 500: 'The server had an error', 0: /connection|closed/i };

async function failingProvider(t) {
  const provider = { status: 200, calls: [] };
  const port = await listen(t, http.createServer((q, r) => q.resume().on('end', () => {
    if (q.method !== 'POST') return r.writeHead(404).end();
    const { status } = provider;
    provider.calls.push({ status });
    if (status === 0) return q.socket.destroy();
    return r.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(status === 200
      ? { choices: [{ index: 0, finish_reason: 'stop', message: { role: 'assistant', content: 'hi' } }], usage: { prompt_tokens: 1, completion_tokens: 1 } }
      : { error: { type: 'server_error', message: `${MESSAGES[status]} (call ${provider.calls.length})` } }));
  })));
  provider.resource = { kind: 'provider', name: 'main', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${port}/v1` } };
  return provider;
}

// Follows each count in `links`, and compares it with the length of its list.
async function checkCounts(p, links, atLeast) {
  await links.nth(atLeast - 1).waitFor();
  await p.settled();
  const back = await p.tab.evaluate(() => location.hash.slice(2));
  const counts = await links.evaluateAll((all) => all.map((a) => [a.hash.slice(2), (a.closest('.stat')?.querySelector('strong') ?? a).textContent]));
  for (const [where, n] of counts) {
    await p.go(where);
    assert.match(await p.tab.locator('.table-count').textContent(), new RegExp(`^${n} rows?$`), decodeURIComponent(where));
  }
  await p.go(back);
}

test("yesterday's outage", { timeout: 600_000, skip: browserMissing || (!FAKETIME && 'it needs libfaketime') }, async (t) => {
  const start = Math.floor(Date.now() / HOUR) * HOUR - 24 * HOUR + 20 * MINUTE;
  const clock = new FakeClock(start - 5 * MINUTE);
  const c = await clock.lend(() => Cluster.start({ nodes: 1, env: clock.env }));
  t.after(() => c.stop());
  const main = await failingProvider(t), spare = await chatProvider(t), key = await teamKey(c);
  const target = (provider, weight) => ({ provider, model: 'm', weight });
  await c.apply(main.resource, spare.resource('spare'), spare.resource('second'),
    { kind: 'route', name: 'chat', spec: { targets: [target('main')], fallbacks: [target('spare')] } },
    { kind: 'route', name: 'split', spec: { targets: [target('main', 60), target('second', 40)] } });
  await c.apply(...['main', 'spare', 'second'].map((name) => ({ kind: 'model', name: `${name}/m`, spec: { input_usd_per_mtok: 900, output_usd_per_mtok: 900 } })));
  await c.caughtUp();

  let sent = 0, rescued = 0;
  const send = async (model, expected = 200) => {
    const before = spare.requests.length;
    assert.equal((await chat(c.nodes[0], key, model)).status >= 500, expected !== 200);
    sent++;
    if (model === 'chat') rescued += spare.requests.length - before;
  };
  const sendUntil = (what, holds) => c.until(what, async () => { await send('chat'); return holds(); }, 120_000);
  const hasEvent = (type) => async () => (await c.admin('GET', 'events?follow=false')).items.some((e) => e.type === type);
  const recorded = () => c.until('all is recorded', async () => (await c.admin('GET', 'query?from=requests&measures=count')).groups[0].count === sent);
  for (const [minute, status] of [[-2, 200], [0, 503], [3, 503], [5, 0], [7, 500], [9, 503], [11, 200]]) {
    await recorded();
    await clock.move(c, Math.max(clock.now(), start + minute * MINUTE));
    main.status = status;
    if (status !== 200) await send('main/m', status);
    if (minute === 0) await sendUntil('the breaker opens', hasEvent('breaker.opened'));
    // Only probes still reach it. Of an incident's causes, the most specific one names it.
    if (minute === 5) await sendUntil('a probe is cut', async () => (await c.admin('GET', 'incidents')).items[0]?.cause === 'cut');
    if (minute === 11) await sendUntil('the breaker closes', hasEvent('breaker.closed'));
    for (let i = 0; i < 20; i++) await send(i % 2 ? 'chat' : 'split');
  }
  await recorded();
  await c.until('the incident has ended', async () => (await c.admin('GET', 'incidents')).items.every((i) => i.until));
  await clock.move(c, Date.now());
  await send('chat');
  await recorded();

  const failures = main.calls.filter(({ status }) => status !== 200);
  const p = await Page.open(t, `http://127.0.0.1:${c.nodes[0].admin}`, { token: c.token, zone: 'UTC', height: 1500 });
  const card = (name) => p.tab.getByRole('region', { name, exact: true });
  const counts = p.tab.locator('a.counted, .stat a[href^="#/requests"]');

  await t.test("the provider's page names it in the default period", async () => {
    await p.go('providers/main');
    const { items } = await c.admin('GET', 'query?from=attempts&filter=error=true&sort=start&limit=1000');
    const [from, to] = [items[0].at_us / 1000, items.at(-1).at_us / 1000 + MINUTE].map((ms) => new Date(ms).toISOString().slice(11, 16));
    await card('Outages').getByText(`${failures.length} attempts failed`).waitFor();
    assert.match(await card('Outages').getByRole('listitem').textContent(), new RegExp(`${from} – ${to}`));
    assert.equal(await p.stat('Attempts').textContent(), main.calls.length.toLocaleString('en'));
    await card('Past incidents').getByText(/^Broken connections for m in region local\. Traffic went to .*spare\/m \(\d+ requests?\).* It lasted 1\d(\.\d)?\smin/).first().waitFor();
    await p.shot('outage-week');
  });

  await t.test('one click shows its minutes, causes, breaker and fallback', async () => {
    await p.tab.getByRole('link', { name: 'Examine' }).click();
    await p.sees('Click a bar to list its attempts');
    await p.settled();
    const failed = (await p.chartValues('Attempts')).flat().filter((line) => line.startsWith('Failed'));
    assert.equal(failed.reduce((sum, line) => sum + Number(line.replace(/\D/g, '')), 0), failures.length);
    assert.ok((await p.chartValues('Latency')).flat().some((line) => /^Median.*s$/.test(line)));
    for (const [status, message] of Object.entries(MESSAGES)) {
      const n = await card('Failures by cause').getByRole('listitem').filter({ hasText: message }).getByRole('link').textContent();
      assert.equal(Number(n), failures.filter((call) => call.status === Number(status)).length);
    }
    await card('Circuit breaker openings').getByText('Recovered').first().waitFor();
    const toSpare = card('Diverted requests').getByRole('row').filter({ hasText: 'spare/m' });
    await toSpare.getByText('Circuit breaker open').waitFor();
    assert.equal((await toSpare.getByRole('link').allTextContents()).reduce((sum, n) => sum + Number(n.replace(',', '')), 0), rescued);
    assert.equal(await p.stat('Failed requests').textContent(), '5');
    await p.isUsable('an outage');
    await p.shot('outage');
  });

  await t.test('every count leads to a list of that length, and an attempt to its request', async () => {
    await checkCounts(p, counts, 10);
    await p.tab.getByRole('link', { name: 'Failed attempts' }).click();
    await p.tab.getByRole('table', { name: 'Attempts' }).getByText(MESSAGES[500]).first().waitFor();
    await p.isUsable('attempts');
    await p.shot('attempts');
    await p.tab.getByRole('rowheader').first().click();
    await p.tab.getByRole('heading', { name: /^req_/ }).waitFor();
    await p.sees(MESSAGES[503]);
  });

  await t.test('a route says why its shares differ from its weights', async () => {
    await p.go('routes/split?since=7d');
    await card('Why shares differ from weights').getByText(/main\/m has 60% of the weight.*lost [1-9]\d* to other targets/).waitFor();
    await card('Diverted requests').getByText('Circuit breaker open').waitFor();
    await p.isUsable('a route');
    await p.shot('route-shares');
    await checkCounts(p, counts, 5);
  });

  await t.test('an analyst gets the causes without their messages', async (step) => {
    const { secret } = await c.admin('POST', 'tokens', { name: 'analyst', role: 'analyst' });
    const other = await Page.open(step, p.url, { token: secret });
    await other.go('providers/main');
    await other.sees('Provider error 503');
    await other.sees('spare/m');
    assert.equal(await other.tab.getByText(MESSAGES[503]).count(), 0);
    await other.isUsable('an outage, for an analyst');
  });

  await t.test('usage stands in for records that are gone', async () => {
    await p.tab.route('**/admin/v1/query', (route) => route.fulfill({ json: { groups: [], items: [] } }));
    await p.go('providers/main?since=30d');
    await p.sees('The request log has no attempts in this period');
    await card('History').getByText(`main: ${failures.length} of`).waitFor();
  });
});
