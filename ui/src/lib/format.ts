// Formats numbers, amounts and times. A missing value is shown as a dash.
import { stringifyLossless } from './json';
import { currentZone } from './zone';

export type Numeric = number | string | null | undefined;
export const NONE = '–';

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const fixed = (digits: number): Intl.NumberFormat =>
  new Intl.NumberFormat('en', { minimumFractionDigits: digits, maximumFractionDigits: digits });
const dollarFormats = { 2: fixed(2), 3: fixed(3), 4: fixed(4) };
const significant = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });
const short = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

function numeric(format: (n: number) => string): (value: Numeric) => string {
  return (value) => (value === '' || !Number.isFinite(Number(value ?? NaN)) ? NONE : format(Number(value)));
}

export const count = numeric((n) => whole.format(n));
export const decimal = numeric((n) => (Math.abs(n) >= 1000 ? whole : significant).format(n));
export const compact = numeric((n) => (Math.abs(n) >= 10_000 ? short.format(n) : decimal(n)));

// Takes a fraction. A share that is not 0 or 1 never appears as 0% or 100%.
export const percent = numeric((n) => {
  if (n > 0 && n < 0.0005) return '<0.1%';
  if (n < 1 && n >= 0.9995) return '>99.9%';
  return `${decimal(Math.round(n * 1000) / 10)}%`;
});

export type Decimals = keyof typeof dollarFormats;

const needsFractions = (size: number): boolean =>
  size > 0 && size < 1 && (size < 0.005 || Math.round(size * 10_000) % 100 !== 0);

// The one precision of amounts that are shown together: cents, and two more digits if one below a dollar has them,
// unless another is so large that they do not matter.
export function decimalsOf(values: unknown[]): Decimals {
  const sizes = values.map((value) => Math.abs(Number(value)));
  return sizes.some(needsFractions) && !sizes.some((size) => size >= 10) ? 4 : 2;
}

// An amount that is not zero never appears as zero.
export const moneyWith = (decimals: Decimals): (value: Numeric) => string => numeric((n) => {
  const [size, least] = [Math.abs(n), 1 / 10 ** decimals];
  if (size > 0 && size < least / 2) return `${n < 0 ? '>-' : '<'}$${least}`;
  return `${n < 0 ? '-' : ''}$${dollarFormats[decimals].format(size)}`;
});

export const money = (value: Numeric): string => moneyWith(decimalsOf([value]))(value);

// Does not round, so that 4.9988 left of 5 does not appear as 5.00.
export function exactMoney(value: string): string {
  const [, sign = '', dollars, rest = ''] = /^(-?)(\d+)(?:\.(\d+))?$/.exec(value) ?? [];
  if (dollars === undefined) return money(value);
  return `${sign}$${dollars.replace(/\B(?=(\d{3})+$)/g, ',')}.${rest.replace(/0+$/, '').padEnd(2, '0')}`;
}

export const sentence = (text: string): string => text.slice(0, 1).toUpperCase() + text.slice(1);

export const plural = (n: number, one: string, many = `${one}s`): string => `${count(n)} ${n === 1 ? one : many}`;

// Formats an amount in a budget's unit, such as `usd` or `input_tokens`.
export function amount(value: Numeric, unit: string): string {
  return unit === 'usd' ? money(value) : plural(Number(value), unit.replace('_', ' ').replace(/s$/, ''));
}

const DURATION_UNITS = [[86_400e6, 'd'], [3_600e6, 'h'], [60e6, 'min'], [1e6, 's'], [1e3, 'ms']] as const;

// Takes microseconds, as the API reports them.
export const duration = numeric((us) => {
  const [size, name] = DURATION_UNITS.find(([least]) => Math.abs(us) >= least * 0.9995) ?? [1e3, 'ms'];
  return `${decimal(us / size)}\u00a0${name}`;
});

export const bytes = numeric((n) => {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, n)) / 10));
  return `${decimal(n / 1024 ** power)}\u00a0${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power] ?? ''}`;
});

const CLOCK = { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' } as const;
const DAY = { month: 'short', day: 'numeric' } as const;
const TIME_STYLES = {
  clock: CLOCK,
  clockSecond: { ...CLOCK, second: '2-digit' },
  day: DAY,
  date: { ...DAY, year: 'numeric' },
  month: { month: 'short', year: 'numeric' },
  minute: { ...DAY, ...CLOCK },
  second: { ...DAY, ...CLOCK, second: '2-digit' },
  full: { ...DAY, ...CLOCK, second: '2-digit', year: 'numeric', timeZoneName: 'short' },
} as const;
export type TimeStyle = keyof typeof TIME_STYLES;

// An instant is Unix milliseconds or an RFC 3339 text.
export type Instant = number | string | null | undefined;
export const toMs = (at: Instant): number => (typeof at === 'string' ? Date.parse(at) : at ?? NaN);

const HALF_YEAR = 183 * 86_400_000;
const timeFormats = new Map<string, Intl.DateTimeFormat>();

// Uses the chosen time zone, and adds the year where it would not be obvious.
export function time(at: Instant, style: TimeStyle = 'minute'): string {
  const ms = toMs(at);
  if (Number.isNaN(new Date(ms).getTime())) return NONE;
  const far = (style === 'minute' || style === 'second') && Math.abs(ms - Date.now()) > HALF_YEAR;
  const timeZone = currentZone();
  const key = `${timeZone} ${style} ${String(far)}`;
  let format = timeFormats.get(key);
  if (!format) {
    format = new Intl.DateTimeFormat('en-US', { ...TIME_STYLES[style], ...(far && { year: 'numeric' }), timeZone });
    timeFormats.set(key, format);
  }
  return format.format(ms);
}

const relative = new Intl.RelativeTimeFormat('en');
const RELATIVE_UNITS = [[86_400, 'day'], [3_600, 'hour'], [60, 'minute']] as const;

export function relativeTime(at: Instant): string {
  const seconds = (toMs(at) - Date.now()) / 1000;
  if (Number.isNaN(seconds)) return NONE;
  const unit = RELATIVE_UNITS.find(([size]) => Math.abs(seconds) >= size);
  if (unit) return relative.format(Math.round(seconds / unit[0]), unit[1]);
  return seconds > 5 ? 'in less than a minute' : 'just now';
}

// Formats content from a client, which may be any JSON value.
export const asText = (value: unknown): string =>
  (typeof value === 'string' ? value : stringifyLossless(value, 2));
