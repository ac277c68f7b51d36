// Tests the dashboard's calendar arithmetic, formats, list search and diffs. They need neither a cluster nor a browser.
import assert from 'node:assert';
import test from 'node:test';
import { importUi } from '../lib/ui-modules.mjs';

const ui = await importUi(['lib/index', 'design/table/columns', 'design/changedWords', 'design/chart/colors', 'features/resources/outage/timeline'], '#/?tz=Asia/Tokyo');

const ZONES = ['UTC', 'Asia/Tokyo', 'Asia/Kathmandu', 'Europe/Berlin', 'America/Santiago', 'America/Havana', 'Australia/Lord_Howe', 'Pacific/Kiritimati'];
const HOUR = 3600000;

test('a day starts at the first instant with its date, also where a change of the clocks skips or repeats midnight', () => {
  for (const timeZone of ZONES) {
    const date = new Intl.DateTimeFormat('en-CA', { timeZone });
    for (let at = Date.UTC(2026, 0); at < Date.UTC(2027, 0); at += 19 * HOUR) {
      const [start, next] = [0, 1].map((shift) => ui.startOf('day', at, timeZone, shift));
      const dates = [start - 1, start, next - 1, next].map((ms) => date.format(ms) === date.format(at));
      assert.deepEqual(dates, [false, true, true, false], `${timeZone} ${new Date(at).toISOString()}`);
    }
  }
});

test('calendar periods are half-open in the chosen zone', () => {
  const range = (since, zone, now) => { const p = ui.resolvePeriod(since, '', zone, Date.parse(now)); return `${p.since} ${p.until} ${p.bucket}`; };
  assert.equal(range('last-month', 'Asia/Tokyo', '2026-12-31T15:00:00Z'), '2026-11-30T15:00:00Z 2026-12-31T15:00:00Z day');
  assert.equal(range('last-month', 'UTC', '2026-12-31T15:00:00Z'), '2026-11-01T00:00:00Z 2026-12-01T00:00:00Z day');
  assert.equal(range('this-week', 'Europe/Berlin', '2026-03-29T12:00:00Z'), '2026-03-22T23:00:00Z 2026-03-29T22:00:00Z 3h');
});

test('any period in a URL gives a bounded number of buckets that cover it', () => {
  const texts = ['', '5m', '0m', '24h', '99999d', '2026-03-29', '2026-03-29T02:30', '2026-13-45', '2026-03-01T00:00:00+09:00', '0', '1774000000000',
    '999999999999999', '0001-01-01', '9999-12-31', 'constructor', 'today', 'this-year', '-1', '1e9'];
  for (const zone of ZONES.slice(2, 5)) {
    for (const [since, until] of texts.flatMap((a) => texts.map((b) => [a, b]))) {
      const period = ui.resolvePeriod(since, until, zone, Date.UTC(2026, 2, 29, 12));
      const starts = ui.bucketStarts(period);
      const what = `${since}..${until} in ${zone}`;
      assert.ok(starts.length > 0 && starts.length <= 400, `${what}: ${starts.length} buckets`);
      assert.ok(starts[0] <= period.from && starts.every((at, i) => at < (starts[i + 1] ?? period.to)), what);
    }
  }
});

test('a period steps by the calendar, stops at the present, and zooms out', () => {
  const now = Date.parse('2026-04-10T12:00:00Z');
  const period = (since, until = '') => ui.resolvePeriod(since, until, 'Europe/Berlin', now);
  const text = (range) => range && `${range.since} ${range.until}`;
  assert.equal(text(ui.shiftPeriod(period('last-month'), -1, now)), '2026-01-31T23:00:00Z 2026-02-28T23:00:00Z');
  assert.equal(text(ui.shiftPeriod(period('2026-03-28', '2026-03-29'), 1, now)), '2026-03-28T23:00:00Z 2026-03-29T22:00:00Z');
  assert.equal(text(ui.shiftPeriod(period('1h'), -1, now)), '2026-04-10T10:00:00Z 2026-04-10T11:00:00Z');
  for (const since of ['1h', 'today', 'this-month']) assert.equal(ui.shiftPeriod(period(since), 1, now + 60000), undefined, since);
  assert.deepEqual(['5m', '1h', '24h'].map((age) => ui.widenPeriod(period(age), now).since), ['10m', '2h', '2d']);
  assert.equal(text(ui.widenPeriod(period('2026-04-01T10:00:00Z', '2026-04-01T11:00:00Z'), now)), '2026-04-01T09:30:00Z 2026-04-01T11:30:00Z');
  for (const invalid of [period('banana'), period('2027-01-01')]) {
    assert.deepEqual([invalid.isInvalid, ui.shiftPeriod(invalid, -1, now), ui.widenPeriod(invalid, now)], [true, undefined, undefined]);
  }
});

test('a chart leaves out the time before sparse data and the future, but not the silence since', () => {
  const now = Date.parse('2026-04-10T12:00:00Z');
  const fit = (since, hoursAgo, step) => {
    const { from, to, bucket } = ui.fitPeriod(ui.resolvePeriod(since, '', 'UTC', now), now - hoursAgo * HOUR, step, now);
    return [(now - from) / HOUR, (now - to) / HOUR, bucket];
  };
  assert.deepEqual(fit('30d', 0.25), [0.25, 0, '10s']);
  assert.deepEqual(fit('30d', 0.5), [0.5, 0, 'minute']);
  assert.deepEqual(fit('this-month', 72), [72, 0, 'hour']);
  assert.deepEqual(fit('7d', 1, HOUR), [15, 0, '30m']);
  for (const hoursAgo of [400, 9000, NaN]) assert.deepEqual(fit('30d', hoursAgo), [720, 0, 'day']);
});

test('a run of one minute is charted in seconds', () => {
  const now = Date.parse('2026-04-10T12:00:00Z');
  const period = ui.fitPeriod(ui.resolvePeriod('7d', '', 'Asia/Kathmandu', now), now - 61000, undefined, now);
  const starts = ui.bucketStarts(period);
  assert.deepEqual([period.bucket, starts.length, now - starts[0], now - starts.at(-1)], ['2s', 38, 76000, 2000]);
});

test('figures are rounded without misleading', () => {
  assert.deepEqual(['0', '0.05989105', '0.00000001', '0.5', '1234.567', '-3', null, ''].map(ui.money), ['$0.00', '$0.0599', '<$0.0001', '$0.50', '$1,234.57', '-$3.00', '–', '–']);
  assert.equal(ui.exactMoney('1004.998800'), '$1,004.9988');
  assert.deepEqual([0, 0.0001, 0.0591, 0.9999, 1, 6].map(ui.percent), ['0%', '<0.1%', '5.9%', '>99.9%', '100%', '600%']);
  assert.deepEqual([120, 999600, 90e6].map((us) => ui.duration(us).replace('\u00a0', ' ')), ['0.12 ms', '1 s', '1.5 min']);
  assert.equal(ui.time('2026-03-31T15:00:00Z', 'date'), 'Apr 1, 2026');
});

test('a complete list is searched by words, patterns and comparisons, and sorted by number', () => {
  const rows = [['search-eu', '9'], ['search us', '80'], ['legal', '100.5']];
  const columns = [{ id: 'name', value: (row) => row[0] }, { id: 'used', numeric: true, value: (row) => row[1] }];
  const found = (search) => ui.searchRows(rows, columns, search).map(([name]) => name).join();
  assert.deepEqual(['EU', 'name=s*h*u*', 'name!=search*', 'used>=80', 'used<80', 'name="search us"', 'name=legal*legal', '(['].map(found),
    ['search-eu', 'search-eu,search us', 'legal', 'search us,legal', 'search-eu', 'search us', '', '']);
  assert.deepEqual(ui.sortRows(rows, columns, '-used').map(([, used]) => used), ['100.5', '80', '9']);
});

test('a diff marks the words that changed, and keeps the text of both lines', () => {
  const marked = (before, after) => ui.changedWords(before, after)?.map((side) => side.map(({ text, changed }) => (changed ? `[${text}]` : text)).join(''));
  assert.deepEqual(marked('limit: 140', 'limit: 150'), ['limit: [140]', 'limit: [150]']);
  assert.deepEqual(marked('Be brief and kind.', 'Be süß and kind 🙂.'), ['Be [brief] and kind.', 'Be [süß] and kind[ 🙂].']);
  assert.equal(marked('Never shout.', 'Answer in French'), undefined);
  const long = 'word '.repeat(50000);
  assert.deepEqual(marked(`${long}a ${long}`, `${long}b ${long}`), [`${long}[a] ${long}`, `${long}[b] ${long}`]);
});

test("a value keeps its colour from chart to chart, and no two of a chart's series share one", () => {
  const colorsOf = (keys) => ui.colorsOf([...keys].map((key) => ({ key, label: key, points: [] })));
  const [a, b] = colorsOf('ab'), [c] = colorsOf('c');
  assert.deepEqual(colorsOf('cba'), [c, b, a]);
  for (const keys of ['defghijk', 'akbjcidh', 'hdicjbka']) assert.equal(new Set(colorsOf(keys)).size, 8, keys);
  assert.deepEqual(ui.colorsOf([{ label: 'Spend' }, { label: 'Other', color: 'other' }]), ['1', 'other']);
});

test('a spreadsheet file has no formula after a semicolon or a line break within a text', () => {
  assert.equal(ui.forSpreadsheet('x,"a;=1;"" +2\n@b"\r\n-1,"c;",-2\r\n'), '\ufeffx,"a;\u2060=1;"" \u2060+2\n\u2060@b"\r\n-1,"c;",-2\r\n');
});

test('a duration may be typed in words', () => {
  assert.deepEqual(['90 days', ' 2 Weeks', '1 hour', '5m', '3 M', '2031-01-01', ''].map(ui.readDuration), ['90d', '14d', '1h', '5m', '3 M', '2031-01-01', '']);
});

test('an outage spans its quiet minutes, and neither stray nor usual failures are one', () => {
  const minutes = [[9, 1, 1], [0, 50, 20], [4, 1, 1], [12, 1000, 5], [30, 1, 1], [60, 1000, 30]]
    .map(([minute, attempts, failures]) => ({ model: 'm', at: minute * ui.MINUTE, attempts, failures }));
  assert.deepEqual(ui.findOutages(minutes), [{ model: 'm', from: 0, to: 10 * ui.MINUTE, failures: 22 }]);
  const retired = Array.from({ length: 60 }, (_, i) => ({ model: 'old', at: i * ui.MINUTE, attempts: 1, failures: 1 }));
  assert.deepEqual(ui.findOutages([...retired, ...minutes]).map(({ model, failures }) => [model, failures]), [['old', 60], ['m', 22]]);
});

test('a link names its zone if its period is other hours elsewhere', () => {
  const depends = ([since, until = '']) => ui.dependsOnZone(ui.resolvePeriod(since, until, 'UTC'));
  assert.ok([['yesterday'], ['2020-Q1'], ['2020-03-01'], ['2020-03-01T00:00:00Z', '2020-03-02T10:00']].every(depends));
  assert.ok(![['7d'], ['2h', 'now'], ['2020-03-01T00:00:00Z', '2020-03-02T10:00:00+02:00'], ['nonsense']].some(depends));
});
