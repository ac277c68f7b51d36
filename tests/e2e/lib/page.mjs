// Drives the dashboard in headless Chromium as a user would, by visible text and accessible roles.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import { heavyProgram } from './outside.mjs';

export const { program: BROWSER, missing: browserMissing } = heavyProgram('a browser',
  process.env.PATH.split(':').flatMap((dir) => [`${dir}/chromium`, `${dir}/google-chrome`]).find((f) => fs.existsSync(f)));
const AXE = fs.readFileSync(path.resolve(import.meta.dirname, '../node_modules/axe-core/axe.min.js'), 'utf8');
const SHOTS = process.env.QUORATE_SHOTS; // If set, screenshots for manual review are saved in this directory.
const LAG_MS = Number(process.env.QUORATE_LAG_MS ?? 0); // If set, the page's calls are delayed, to expose tests that do not wait.

// Runs in the page. Each call is delayed before it is sent and after its response, in all by up to `ms`.
function delayCalls(ms) {
  const { fetch } = globalThis;
  const pause = () => new Promise((ok) => { setTimeout(ok, Math.random() * ms / 2); });
  globalThis.fetch = (...args) => pause().then(() => fetch(...args)).finally(pause);
}

// Sends n spans named "step-N", ten per trace, to build a long list.
export function sendSteps(cluster, key, from, n) {
  const ms = Date.now();
  const spans = Array.from({ length: n }, (_, i) => from + i + 1).map((no) => ({
    traceId: String(Math.ceil(no / 10)).padStart(32, '0'), spanId: String(no).padStart(16, '0'), name: `step-${no}`, startTimeUnixNano: `${ms}000000`, endTimeUnixNano: `${ms + 9}000000` }));
  return cluster.until('spans are taken', async () => (await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/traces`, {
    method: 'POST', headers: { 'authorization': `Bearer ${key}`, 'content-type': 'application/json' }, body: JSON.stringify({ resourceSpans: [{ scopeSpans: [{ spans }] }] }) })).ok);
}

// Returns the response for each of the dashboard's files, and their compressed size without the fonts.
export async function fetchFiles(url) {
  const later = (await (await fetch(`${url}/ui/app.js`)).text()).matchAll(/import\("\.\/([^"]+)"\)/g);
  const names = ['', 'app.js', 'app.css', 'icon.svg', 'inter.ttf', 'inter-latin.ttf', ...Array.from(later, ([, name]) => name)];
  const files = await Promise.all(names.map(async (name) => [name, await fetch(`${url}/ui/${name}`)]));
  const bytes = files.reduce((sum, [name, r]) => sum + (name.endsWith('.ttf') ? 0 : Number(r.headers.get('content-length'))), 0);
  return { files, bytes };
}

export class Page {
  static async open(t, url, { width = 1440, height = 900, theme = 'light', zone = 'Europe/Paris', token, args = [] } = {}) {
    const p = new Page();
    p.url = url;
    const { chromium } = await import('playwright-core');
    p.browser = await chromium.launch({ executablePath: BROWSER, args: ['--disable-background-networking', '--disable-component-update', '--disable-sync', '--disable-quic', '--disable-gpu', ...args] });
    t.after(() => p.browser.close());
    const context = await p.browser.newContext({ viewport: { width, height }, colorScheme: theme, timezoneId: zone, locale: 'en-GB' });
    context.setDefaultTimeout(90000); // While responses are slow, a screen refreshes only once a minute.
    if (LAG_MS > 0) await context.addInitScript(delayCalls, LAG_MS);
    p.tab = await context.newPage();
    p.wrong = [];
    // Chromium warns if a preloaded font is not used within three seconds, which depends on the machine's load.
    const isAboutTiming = (line) => line.text().includes('was preloaded using link preload but not used within a few seconds');
    p.tab.on('console', (line) => { if (['error', 'warning'].includes(line.type()) && !isAboutTiming(line)) p.wrong.push(line.text()); });
    p.tab.on('response', (response) => { // The playground passes on what the gateway has ignored.
      const ignored = response.headers()['x-quorate-ignored'];
      if (ignored && /\/admin\/v1\/(?!playground)/.test(response.url())) p.wrong.push(`${response.url()} ignored ${ignored}`);
    });
    p.tab.on('pageerror', (e) => p.wrong.push(String(e)));
    await p.tab.goto(`${url}/ui/`);
    if (token) await p.logIn(token);
    return p;
  }

  async logIn(token) {
    await this.tab.getByLabel('Admin token').fill(token);
    await this.tab.getByRole('button', { name: 'Log in' }).click();
    await this.tab.getByRole('button', { name: 'Search', exact: true }).waitFor();
  }

  async go(where) {
    await this.tab.evaluate((to) => { location.hash = to; }, `#/${where}`);
    await this.settled();
  }

  // Waits until the current screen has finished loading.
  async settled() {
    await this.tab.waitForFunction((at) => at === location.hash && document.querySelector('h1') && !document.querySelector('[aria-busy=true]'),
      await this.tab.evaluate(() => new Promise((ok) => { requestAnimationFrame(() => requestAnimationFrame(() => ok(location.hash))); })));
  }

  // Returns the path of each screen in the navigation, including the tabs of its entries.
  async screens() {
    const paths = (links) => links.evaluateAll((all) => all.map((a) => a.hash.slice(2).split('?')[0]));
    const found = [];
    for (const entry of await paths(this.tab.getByRole('navigation', { name: 'Screens' }).getByRole('link'))) {
      await this.go(entry);
      found.push(entry, ...await paths(this.tab.locator('.page-tabs .page-title a')));
    }
    return found;
  }

  press(name) { return this.tab.getByRole('button', { name, exact: true }).click(); }
  sees(text) { return this.tab.getByText(text).first().waitFor(); }
  row(name) { return this.tab.getByRole('row').filter({ has: this.tab.getByRole('rowheader', { name, exact: true }) }); }

  // Asserts that axe-core finds no serious violation, nothing overflows horizontally, and the console is clean.
  async isUsable(what) {
    await this.tab.evaluate(AXE);
    const { violations } = await this.tab.evaluate(() => globalThis.axe.run(document, { resultTypes: ['violations'] }));
    const serious = violations.filter((v) => ['serious', 'critical'].includes(v.impact))
      .map((v) => `${v.id}: ${v.help}\n  ${v.nodes.slice(0, 5).map((n) => `${n.html}\n    ${n.failureSummary}`).join('\n  ')}`);
    assert.ok(serious.length === 0, `${what}: ${serious.join('\n')}`);
    const wide = await this.tab.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth);
    assert.ok(wide <= 0, `${what}: ${wide} pixels wider than the window`);
    assert.ok(this.wrong.length === 0, `${what}: the console says ${this.wrong.join('\n')}`);
  }

  stat(label) { return this.tab.getByRole('group', { name: label, exact: true }).locator('strong'); }

  // Reads a chart by keyboard, and returns the tooltip's lines for each bucket: its time, then each name and value.
  async chartValues(label) {
    const chart = this.tab.getByRole('group', { name: `${label} chart`, exact: true });
    await chart.getByRole('img').press('Home');
    return chart.evaluate(async (element) => {
      const read = () => [...element.querySelector('[role=status]').children].map((line) => line.textContent);
      const buckets = [];
      for (let lines = read(); lines[0] !== buckets.at(-1)?.[0]; lines = read()) {
        buckets.push(lines);
        element.querySelector('canvas').dispatchEvent(new globalThis.KeyboardEvent('keydown', { key: 'ArrowRight', bubbles: true }));
        await Promise.resolve(); // React renders the result of a key press in a microtask.
      }
      return buckets;
    });
  }

  // Scrolls a record list frame by frame until `rows` rows have passed. Returns `most`, the peak number of rows in the DOM;
  // `leap`, the largest layout shift in pixels; and `stalls`, the milliseconds of each wait for more rows.
  scrollList(rows, pixels = 150) {
    return this.tab.evaluate(async ([wanted, step]) => {
      const list = document.querySelector('.table-scroller');
      const seen = new Set();
      let most = 0, leap = 0, moved = Date.now();
      const stalls = [0];
      for (let news = Date.now(); seen.size < wanted && Date.now() - news < 30000;) {
        const y = list.scrollTop;
        list.scrollBy(0, step);
        if (list.scrollTop === y) stalls[stalls.length - 1] = Date.now() - moved;
        else {
          moved = Date.now();
          if (stalls.at(-1) > 0) stalls.push(0);
        }
        const box = list.getBoundingClientRect();
        const row = document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2)?.closest('tr:not([aria-hidden])');
        const top = row?.getBoundingClientRect().top;
        await new Promise((ok) => { requestAnimationFrame(ok); });
        if (row?.isConnected) leap = Math.max(leap, Math.abs(row.getBoundingClientRect().top - top));
        const links = list.querySelectorAll('tbody th a');
        for (const a of links) if (!seen.has(a.hash) && seen.add(a.hash)) news = Date.now();
        most = Math.max(most, links.length);
      }
      if (seen.size < wanted) throw new Error(`the list ends after ${seen.size} rows`);
      return { most, leap, stalls };
    }, [rows, pixels]);
  }

  // If QUORATE_SHOTS is set, checks the screen and saves screenshots at two widths in both themes.
  async shot(name) {
    if (!SHOTS) return;
    const size = this.tab.viewportSize();
    for (const colorScheme of ['dark', 'light']) {
      for (const width of [390, 1440]) {
        await this.tab.emulateMedia({ colorScheme });
        await this.tab.setViewportSize({ ...size, width });
        await this.settled();
        await this.isUsable(`${name}, ${width} pixels, ${colorScheme}`);
        await this.tab.screenshot({ path: path.join(SHOTS, `${name}-${width}-${colorScheme}.png`) });
      }
    }
    await this.tab.setViewportSize(size);
  }
}
