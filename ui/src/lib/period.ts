// The period that a screen shows, from the URL's `since` and `until`, and its division into buckets.
import { time } from './format';
import { Params, usePlace } from './location';
import { CalendarUnit, currentZone, fromLocalInput, startOf } from './zone';

export interface Period {
  label: string;
  // What to send to the server. They stay the same while time passes, so they do not restart a query.
  since: string;
  until: string | undefined;
  zone: string;
  bucket: string;
  // Unix milliseconds at the time of rendering.
  from: number;
  to: number;
  // The URL parameters that carry this period to another screen.
  params: Params;
  // The URL names no valid period. `from` and `to` are then placeholders, and must not select data.
  isInvalid?: boolean;
  // A chart does not know the span of its data yet, and should not load it.
  isPending?: boolean;
}

const SECOND = 1000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const LAST_TIME = Date.UTC(2200, 0);
const UNITS: Record<string, [ms: number, name: string]> = {
  s: [SECOND, 'second'], m: [MINUTE, 'minute'], h: [HOUR, 'hour'], d: [DAY, 'day'],
};

export const AGES = ['5m', '15m', '1h', '6h', '24h', '7d', '30d', '90d'];
export const CALENDAR = new Map<string, { label: string; unit: CalendarUnit; shift: number }>([
  ['today', { label: 'Today', unit: 'day', shift: 0 }],
  ['yesterday', { label: 'Yesterday', unit: 'day', shift: -1 }],
  ['this-week', { label: 'This week', unit: 'week', shift: 0 }],
  ['last-week', { label: 'Last week', unit: 'week', shift: -1 }],
  ['this-month', { label: 'This month', unit: 'month', shift: 0 }],
  ['last-month', { label: 'Last month', unit: 'month', shift: -1 }],
  ['this-quarter', { label: 'This quarter', unit: 'quarter', shift: 0 }],
  ['last-quarter', { label: 'Last quarter', unit: 'quarter', shift: -1 }],
  ['this-year', { label: 'This year', unit: 'year', shift: 0 }],
  ['last-year', { label: 'Last year', unit: 'year', shift: -1 }],
]);

// Reads the names of base/calendar/named_period.h, because a chart needs its axis before the server responds.
function parseName(text: string, zone: string, now: number): { label: string; from: number; to: number } | undefined {
  const around = (label: string, unit: CalendarUnit, at: number, shift = 0): ReturnType<typeof parseName> =>
    ({ label, from: startOf(unit, at, zone, shift), to: startOf(unit, at, zone, shift + 1) });
  const relative = CALENDAR.get(text.toLowerCase());
  if (relative) return around(relative.label, relative.unit, now, relative.shift);
  const [, year, month, quarter] = /^(19[7-9]\d|2[01]\d\d)-(?:(0[1-9]|1[0-2])|Q([1-4]))$/i.exec(text) ?? [];
  if (year === undefined) return undefined;
  const middle = Date.UTC(Number(year), (quarter ? 3 * Number(quarter) : Number(month)) - 1, 15);
  return quarter ? around(`Q${quarter} ${year}`, 'quarter', middle) : around(time(middle, 'month'), 'month', middle);
}

function parseAge(text: string): { ms: number; label: string } | undefined {
  const [, n, unit = ''] = /^(\d{1,5})([smhd])$/.exec(text) ?? [];
  const [ms, name] = UNITS[unit] ?? [];
  if (ms === undefined || name === undefined) return undefined;
  return { ms: Number(n) * ms, label: n === '1' ? `Last ${name}` : `Last ${Number(n)} ${name}s` };
}

export const ageLabel = (age: string): string => parseAge(age)?.label ?? age;

function parseTime(text: string, zone: string, now: number): number {
  const age = parseAge(text);
  if (age) return Math.max(0, now - age.ms);
  if (/^\d{1,15}$/.test(text)) return Number(text);
  if (text === 'now') return now;
  if (!/^\d{4}-\d\d-\d\d/.test(text)) return parseName(text, zone, now)?.from ?? NaN;
  return /T.*(Z|[+-]\d\d:\d\d)$/.test(text) ? Date.parse(text) : fromLocalInput(text, zone);
}

const BUCKETS: [name: string, ms: number][] = [
  ['2s', 2 * SECOND], ['5s', 5 * SECOND], ['10s', 10 * SECOND],
  ['minute', MINUTE], ['5m', 5 * MINUTE], ['30m', 30 * MINUTE], ['hour', HOUR], ['3h', 3 * HOUR], ['6h', 6 * HOUR],
  ['day', DAY], ['week', 7 * DAY], ['month', 31 * DAY],
];
const MOST_BUCKETS = 95;

function chooseBucket(span: number): string {
  return BUCKETS.find(([, ms]) => span / ms <= MOST_BUCKETS)?.[0] ?? 'year';
}

export const iso = (ms: number): string => new Date(ms).toISOString().replace('.000Z', 'Z');

function rangeLabel(from: number, to: number | undefined, zone: string): string {
  if (to === undefined) return `Since ${time(from)}`;
  const isMidnight = (ms: number): boolean => startOf('day', ms, zone) === ms;
  if (isMidnight(from) && isMidnight(to)) {
    return [...new Set([time(from, 'day'), time(to - 1, 'day')])].join(' – ');
  }
  return `${time(from)} – ${time(to, time(from, 'date') === time(to, 'date') ? 'clock' : 'minute')}`;
}

export function resolvePeriod(since: string, until: string, zone: string, now = Date.now()): Period {
  const common = { zone, params: { since, until } };
  const named = parseName(since, zone, now);
  if (named && until === '') {
    const { from, to } = named;
    const bucket = chooseBucket(to - from);
    return { ...common, label: named.label, since: iso(from), until: iso(to), from, to, bucket };
  }
  const from = parseTime(since, zone, now);
  const to = until === '' ? now : parseTime(until, zone, now);
  const period = { ...common, since, until: until || undefined, from, to, bucket: chooseBucket(to - from) };
  // The server still gets the text, so that the screen shows its reason for refusing it.
  if (!(from >= 0 && from < to && to <= LAST_TIME)) {
    return { ...period, label: 'Invalid period', isInvalid: true, from: now - HOUR, to: now, bucket: 'minute' };
  }
  const age = until === '' ? parseAge(since) : undefined;
  return { ...period, label: age?.label ?? rangeLabel(from, until === '' ? undefined : to, zone) };
}

// Whether the URL has a name or a date, rather than ages and instants.
export const dependsOnZone = ({ params: { since = '', until = '' }, isInvalid }: Period): boolean =>
  !isInvalid && [since, until].some((text) => !/^(\d+[smhd]?|now|)$|T.*(Z|[+-]\d\d:\d\d)$/.test(text));

type Range = { since: string; until: string };

// Returns the adjacent period of the same length, or undefined if there is none. Whole days, months and years move by
// the calendar, because their lengths differ.
export function shiftPeriod(period: Period, step: 1 | -1, now = Date.now()): Range | undefined {
  const { from, to, until, zone, isInvalid } = period;
  // A period that ends now has no successor, although the clock has advanced since it was resolved.
  if (isInvalid || (step === 1 && until === undefined)) return undefined;
  const units = [['year', 365.25 * DAY], ['month', 30.44 * DAY], ['day', DAY]] as const;
  const whole = units.find(([unit]) => [from, to].every((at) => startOf(unit, at, zone) === at));
  const move = (at: number): number => (whole
    ? startOf(whole[0], at, zone, step * Math.round((to - from) / whole[1])) : at + step * (to - from));
  if (move(from) < 0 || move(from) > now) return undefined;
  return { since: iso(move(from)), until: iso(move(to)) };
}

// Returns a period of twice the length around the same middle. If that reaches the present, it follows the clock.
export function widenPeriod({ from, to, isInvalid }: Period, now = Date.now()): Range | undefined {
  const half = Math.max(MINUTE, Math.round((to - from) / 2));
  if (isInvalid || from - 2 * half < 0) return undefined;
  if (to + half < now) return { since: iso(from - half), until: iso(to + half) };
  const span = Math.max(4 * half, now - from);
  const [unit, size] = span >= 2 * DAY ? ['d', DAY] : span >= 2 * HOUR ? ['h', HOUR] : ['m', MINUTE];
  return { since: `${Math.ceil(span / size)}${unit}`, until: '' };
}

const LEAST_STEPS = 15;

// Returns the period of a chart whose data begins at `first`, and is stored in steps of that length. If most of the
// period lies before that or in the future, those parts are left out, and the buckets become finer. The time since the
// last data stays, because silence matters. `since` and `until` do not change.
export function fitPeriod(period: Period, first: number, step = 5 * SECOND, now = Date.now()): Period {
  const to = Math.min(period.to, Math.ceil(now / step) * step);
  const from = Math.max(period.from, Math.min(first, to - LEAST_STEPS * step));
  const isSparse = from < to && to - from < (period.to - period.from) / 4;
  return isSparse && !period.isInvalid ? { ...period, from, to, bucket: chooseBucket(to - from) } : period;
}

const DEFAULT_AGE = '7d';

export function usePeriod(): Period {
  const { query } = usePlace();
  const period = resolvePeriod(query.get('since') ?? DEFAULT_AGE, query.get('until') ?? '', currentZone());
  return { ...period, params: { ...period.params, tz: query.get('tz') ?? '' } };
}

// The members of a query that select the period.
export const during = ({ since, until, zone }: Period): Pick<Period, 'since' | 'until' | 'zone'> =>
  ({ since, until, zone });

export const isCalendarUnit = (bucket: string): bucket is CalendarUnit =>
  ['day', 'week', 'month', 'year'].includes(bucket);

export const isInSeconds = (bucket: string): boolean => bucket.endsWith('s');

// Returns the start of each bucket that overlaps the period. Parts of a day count from midnight.
export function bucketStarts({ from, to, zone, bucket }: Pick<Period, 'from' | 'to' | 'zone' | 'bucket'>): number[] {
  const starts: number[] = [];
  if (isCalendarUnit(bucket)) {
    for (let at = startOf(bucket, from, zone); at < to; at = startOf(bucket, at, zone, 1)) starts.push(at);
    return starts;
  }
  const step = BUCKETS.find(([name]) => name === bucket)?.[1] ?? parseAge(bucket)?.ms ?? HOUR;
  for (const day of bucketStarts({ from, to, zone, bucket: 'day' })) {
    const end = Math.min(to, startOf('day', day, zone, 1));
    for (let at = day + Math.max(0, Math.floor((from - day) / step)) * step; at < end; at += step) starts.push(at);
  }
  return starts;
}
