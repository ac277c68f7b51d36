// The dashboard benchmark behind `script/bench page`. Pauses are main-thread tasks in Chromium's trace.
import assert from 'node:assert';
import { parseArgs } from 'node:util';
import { Cluster, freePorts } from '../lib/cluster.mjs';
import { firstView, openLoggedIn } from '../lib/first-view.mjs';
import { BROWSER, fetchFiles, Page, sendSteps } from '../lib/page.mjs';
import { chat, teamsWithKeys } from '../lib/records.mjs';
import { sendLargeTrace, sendSpans, span, spanId } from '../lib/trace-data.mjs';

const { values } = parseArgs({ options: { records: { type: 'string', default: '10000000' }, rows: { type: 'string', default: '3000' } } });
const [records, rows] = [Number(values.records), Number(values.rows)];
const [BATCH, SPANS, LOADS] = [5000, 2000, 9];
const [LARGE, LONG] = ['ab'.repeat(16), 'cd'.repeat(16)];
assert.ok(rows > 0 && records >= 4 * Math.max(rows, BATCH), `--records: at least ${4 * BATCH}, and four times --rows`);
if (!BROWSER) {
  console.error('skipped: no browser is installed');
  process.exit(77);
}

// Stores the records, and returns the time of the one in the middle.
async function fill(cluster, key) {
  let middle;
  for (let i = 0; i < records; i += BATCH) {
    if (i >= records / 2) middle ??= new Date().toISOString();
    await sendSteps(cluster, key, i, Math.min(BATCH, records - i));
  }
  return middle;
}

async function firstViews(tab, screens) {
  const summary = (times) => {
    const sorted = times.map(Math.round).sort((a, b) => a - b);
    return `${sorted[LOADS >> 1]} ms (${sorted[0]} to ${sorted.at(-1)})`;
  };
  for (const [name, where] of Object.entries(screens)) {
    for (const cached of [false, true]) {
      const loads = [];
      while (loads.length < LOADS) loads.push(await firstView(tab, where, { cached }));
      console.log(`first view of ${name}, ${cached ? 'files cached' : 'empty cache'}: all figures after ${summary(loads.map((l) => l.figures))}, `
        + `charts after ${summary(loads.map((l) => l.charts))}`);
    }
  }
}

// Runs `act`, and prints the main thread's longest task and what `act` returns.
async function traced(p, what, act) {
  await p.browser.startTracing(p.tab, { categories: ['toplevel', '__metadata'] });
  const note = await act();
  const events = JSON.parse(await p.browser.stopTracing()).traceEvents;
  const main = new Set(events.filter((e) => e.args?.name === 'CrRendererMain').map((e) => `${e.pid} ${e.tid}`));
  const tasks = events.filter((e) => e.dur && e.name.endsWith('RunTask') && main.has(`${e.pid} ${e.tid}`));
  assert.ok(tasks.length > 0, 'the trace has tasks');
  const longest = (field) => (tasks.reduce((n, e) => Math.max(n, e[field] ?? 0), 0) / 1000).toFixed(0);
  console.log(`${what}: longest task ${longest('dur')} ms (CPU time ${longest('tdur')} ms), ${tasks.filter((e) => e.dur > 50000).length} over 50 ms; ${note}`);
}

async function scrollList(p, from, until) {
  await p.go(`requests?from=records&until=${until}`);
  await traced(p, `${rows} rows of ${records} from ${from}`, async () => {
    const { most, stalls } = await p.scrollList(rows);
    return `waits for rows over 50 ms: ${stalls.filter((ms) => ms > 50).join(', ') || 'none'}; ${most} rows in the document`;
  });
}

async function scrollTree(p) {
  await p.go(`traces/${LARGE}`);
  await traced(p, `a trace of ${SPANS} spans`, () => p.tab.evaluate(async () => {
    const tree = document.querySelector('[role=tree]');
    let most = 0;
    for (let y = -1; tree.scrollTop > y;) {
      y = tree.scrollTop;
      tree.scrollBy(0, 150);
      await new Promise((ok) => { requestAnimationFrame(ok); });
      most = Math.max(most, tree.querySelectorAll('[role=treeitem]').length);
    }
    return `${Math.round(tree.scrollTop)} pixels; ${most} rows in the document`;
  }));
}

async function openLongSpan(p) {
  await p.go(`traces/${LONG}`);
  await traced(p, 'opening 1,000 messages and a response of 4 MB', async () => {
    await p.go(`traces/${LONG}?span=${spanId(2e9 + 1)}`);
    return `${await p.tab.evaluate(() => document.querySelectorAll('*').length)} elements in the document`;
  });
}

const cluster = await Cluster.start({ nodes: 1 });
const ends = [() => cluster.stop()];
try {
  const { research: key } = await teamsWithKeys(cluster, { research: { quotas: { spans_per_second: 1000000, ingest_size_per_second: '1GiB' } } });
  const middle = await fill(cluster, key);
  const [url, [port]] = [`http://127.0.0.1:${cluster.nodes[0].admin}`, await freePorts(1)];
  const p = await Page.open({ after: (end) => ends.unshift(end) }, url, { token: cluster.token, args: [`--remote-debugging-port=${port}`] });
  p.tab.setDefaultTimeout(120000);
  await scrollList(p, 'the newest', '');
  await scrollList(p, 'the middle', middle);

  const paragraph = 'A sentence with **emphasis** and `code`.\n\n';
  const messages = Array.from({ length: 1000 }, (_, i) => ({ role: i % 2 ? 'assistant' : 'user', content: paragraph.repeat(20) }));
  await sendLargeTrace(cluster, key, LARGE, SPANS);
  await sendSpans(cluster, key, [span(LONG, 2e9, 0, 'root'),
    span(LONG, 2e9 + 1, 2e9, 'long', { attributes: { 'input.value': messages, 'output.value': paragraph.repeat(95000) } })]);
  await scrollTree(p);
  await openLongSpan(p);

  for (let i = 0; i < 1000; i++) await chat(cluster, cluster.nodes[0], key, 'Hello');
  await p.tab.close();
  const tab = await openLoggedIn(port, url, cluster.token);
  ends.unshift(() => tab.close());
  await firstViews(tab, { 'the overview': 'overview', 'the requests': 'requests', [`a trace of ${SPANS} spans`]: `traces/${LARGE}` });
  console.log(`the dashboard is ${((await fetchFiles(url)).bytes / 1000).toFixed(0)} KB compressed, without its font`);
} finally {
  for (const end of ends) await end();
}
