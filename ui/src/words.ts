// Formats numbers, amounts and times. Amounts arrive as exact decimal strings; a rounded amount shows the exact value
// in its tooltip.
import m, { Vnode } from 'mithril';

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const cents = new Intl.NumberFormat('en', { minimumFractionDigits: 2, maximumFractionDigits: 2 });
const small = new Intl.NumberFormat('en', { maximumSignificantDigits: 3, maximumFractionDigits: 12 });
const short = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

export const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
const day = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short', hour: '2-digit', minute: '2-digit', timeZoneName: 'short' });
const far = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short', year: 'numeric', hour: '2-digit', minute: '2-digit', timeZoneName: 'short' });
const full = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'long' });
const exact = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short', hour: '2-digit', minute: '2-digit', second: '2-digit' });
const time = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' });

export const count = (n: number): string => whole.format(n);
export const percent = (part: number, all: number): string => (all > 0 ? `${small.format(Math.round((part / all) * 1000) / 10)} %` : '0 %');
// The short name of the time zone, for the headers of columns whose times omit it.
export const here = new Intl.DateTimeFormat('en-GB', { timeZoneName: 'short' }).formatToParts().find((p) => p.type === 'timeZoneName')?.value ?? zone;
export const second = (ms: number): string => exact.format(ms);
export const clock = (ms: number): string => time.format(ms);

const UNITS: Record<string, string> = {
  usd: 'USD', tokens: 'tokens', input_tokens: 'input tokens', output_tokens: 'output tokens', requests: 'requests',
};
export const unitName = (unit: string): string => UNITS[unit] ?? unit;

export function figure(n: number, unit: string): string {
  if (unit !== 'usd') return whole.format(n);
  if (n === 0 || Math.abs(n) >= 1) return cents.format(n);
  return n.toFixed(Math.min(12, 2 - Math.floor(Math.log10(Math.abs(n))))).replace(/(\.\d{2,}?)0+$/, '$1');
}

export const amountText = (text: string | number, unit: string): string => `${figure(Number(text), unit)} ${Number(text) === 1 ? unitName(unit).replace(/s$/, '') : unitName(unit)}`;

export const amount = (text: string, unit: string): Vnode => m('span.amount', { title: `${text} ${unitName(unit)}` }, amountText(text, unit));

// Formats an amount without rounding, so that 4.9988 left of 5 does not appear as 5.00.
export function exactly(text: string, unit: string): string {
  if (unit !== 'usd') return amountText(text, unit);
  const [dollars = '0', part = ''] = text.split('.');
  return `${dollars.replace(/\B(?=(\d{3})+$)/g, ',')}.${part.replace(/0+$/, '').padEnd(2, '0')} USD`;
}

export const per = (window: string): string => (window === 'once' ? 'in total' : `per ${window}`);

// Formats a number compactly for chart axes.
export const brief = (n: number): string => (Math.abs(n) >= 10000 ? short.format(n) : Math.abs(n) >= 1 || n === 0 ? whole.format(n) === String(n) ? String(n) : small.format(n) : small.format(n));

export function duration(ms: number): string {
  const steps: [number, string][] = [[86400000, 'd'], [3600000, 'h'], [60000, 'min'], [1000, 's']];
  for (const [size, name] of steps) {
    if (ms >= size) return `${small.format(ms / size)}\u00a0${name}`;
  }
  return `${small.format(ms)}\u00a0ms`;
}

export function when(at: string | null): Vnode | string {
  if (at === null || at === '') return '–';
  const ms = Date.parse(at);
  return Number.isNaN(ms) ? at : m('time', { datetime: at, title: full.format(ms) }, (new Date(ms).getFullYear() === new Date().getFullYear() ? day : far).format(ms));
}

export function relativeTime(at: string): string {
  const ms = Date.parse(at) - Date.now();
  return ms >= 0 ? `in ${duration(ms)}` : `${duration(-ms)} ago`;
}

export const plural = (n: number, one: string, many = `${one}s`): string => `${count(n)} ${n === 1 ? one : many}`;

// Formats client-supplied content, which may be any JSON value.
export const asText = (v: unknown): string => (typeof v === 'string' ? v : JSON.stringify(v, null, 2) ?? '');
