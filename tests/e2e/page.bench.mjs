// The dashboard benchmark behind `script/bench page`. Pauses are main-thread tasks in Chromium's trace.
import assert from 'node:assert';
import { parseArgs } from 'node:util';
import { Cluster } from './lib/cluster.mjs';
import { BROWSER, Page, sendSteps } from './lib/page.mjs';

const { values } = parseArgs({ options: { records: { type: 'string', default: '10000000' }, rows: { type: 'string', default: '3000' } } });
const [records, rows] = [Number(values.records), Number(values.rows)];
const BATCH = 5000;
assert.ok(rows > 0 && records >= 4 * Math.max(rows, BATCH), `--records: at least ${4 * BATCH}, and four times --rows`);
if (!BROWSER) {
  console.error('skipped: no browser is installed');
  process.exit(77);
}

// Stores the records and returns a cursor to the middle of the list.
async function fill(cluster) {
  await cluster.apply({ kind: 'team', name: 'research', spec: {} });
  const { secret } = await cluster.key({ team: 'research' });
  let middle;
  for (let i = 0; i < records; i += BATCH) {
    await sendSteps(cluster, secret, i, Math.min(BATCH, records - i));
    if (i >= records / 2) middle ??= (await cluster.admin('GET', 'requests?limit=1')).next;
  }
  return middle;
}

// Measures the time from navigation to the fully rendered overview, with an empty browser cache.
async function firstView(p) {
  const devtools = await p.tab.context().newCDPSession(p.tab);
  await p.tab.addInitScript(() => {
    const drawn = () => document.querySelector('.tile') && !document.body.textContent.includes('Loading…');
    globalThis.viewed = new Promise(function look(ok) { requestAnimationFrame(() => (drawn() ? ok(performance.now()) : look(ok))); });
  });
  const times = [];
  for (let i = 0; i < 9; i++) {
    await devtools.send('Network.clearBrowserCache');
    await p.tab.reload();
    times.push(Math.round(await p.tab.evaluate(() => globalThis.viewed)));
  }
  times.sort((a, b) => a - b);
  const bytes = await p.tab.evaluate(() => performance.getEntries().filter((e) => e.name.includes('/ui/')).reduce((n, e) => n + e.encodedBodySize, 0));
  console.log(`first view: median ${times[4]} ms, ${times[0]} to ${times[8]} ms; ${(bytes / 1000).toFixed(0)} KB compressed`);
}

async function scroll(p, from, after) {
  await p.go(`requests?q=kind%3Dspan&after=${encodeURIComponent(after)}`);
  await p.tab.reload();
  await p.settled();
  await p.browser.startTracing(p.tab, { categories: ['toplevel', '__metadata'] });
  const { most, stalls } = await p.scrollList(rows);
  const events = JSON.parse(await p.browser.stopTracing()).traceEvents;
  const main = new Set(events.filter((e) => e.args?.name === 'CrRendererMain').map((e) => `${e.pid} ${e.tid}`));
  const tasks = events.filter((e) => e.dur && e.name.endsWith('RunTask') && main.has(`${e.pid} ${e.tid}`));
  assert.ok(tasks.length > 0, 'the trace has tasks');
  const longest = (field) => (tasks.reduce((n, e) => Math.max(n, e[field] ?? 0), 0) / 1000).toFixed(0);
  const fetches = await p.tab.evaluate(() => performance.getEntriesByType('resource').filter((e) => e.name.includes('requests?')).map((e) => Math.round(e.duration)).sort((a, b) => a - b));
  console.log(`${rows} rows of ${records} from ${from}: longest task ${longest('dur')} ms (processor time ${longest('tdur')} ms), `
    + `${tasks.filter((e) => e.dur > 50000).length} over 50 ms; a fetch ahead takes ${fetches[fetches.length >> 1]} ms, at most ${fetches.at(-1)}; `
    + `waits for rows over 50 ms: ${stalls.filter((ms) => ms > 50).join(', ') || 'none'}; ${most} rows in the document`);
}

const cluster = await Cluster.start({ nodes: 1 });
const ends = [() => cluster.stop()];
try {
  const middle = await fill(cluster);
  const p = await Page.open({ after: (end) => ends.unshift(end) }, `http://127.0.0.1:${cluster.nodes[0].admin}`, { token: cluster.token });
  await scroll(p, 'the newest', '');
  await scroll(p, 'the middle', middle);
  const { secret } = await cluster.key({ team: 'research' });
  for (let i = 0; i < 1000; i++) { // The overview charts these and reads 1,000 records for its latency tile.
    await (await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/chat/completions`, {
      method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: 'Hello' }] }) })).text();
  }
  await p.go('overview');
  await p.tab.locator('canvas').waitFor();
  await firstView(p);
} finally {
  for (const end of ends) await end();
}
