// Reads usage reports, which are exact and are kept for 13 months, but only by the hour. See docs/guides/usage.md.
import { apiPath, Remote, useApi } from '../../api';
import { bucketStarts, fitPeriod, fromLocalInput, isCalendarUnit, money, Period, plural, startOf } from '../../lib';

export interface Sums {
  requests: number;
  errors: number;
  input_tokens: number;
  cached_tokens: number;
  output_tokens: number;
  cost_usd: string;
  list_cost_usd: string;
  charged_usd: string;
  flat_cost_usd: string;
  unconfirmed_usd: string;
  unpriced_requests: number;
  cache_write_tokens: number;
  cache_write_usd: string;
  tool_fees_usd: string;
  // Of calls that bypassed the gateway. Only a report on users has it.
  traced_cost_usd?: string;
  // A report has these three if a whole month in it has corrections.
  corrections_usd?: string;
  corrected_cost_usd?: string;
  corrected_charged_usd?: string;
}
export type UsageRow = Sums & Record<string, string | number>;
export interface Report {
  rows: UsageRow[];
  row_count: number;
  total: Sums;
  // Some usage has a discount, a rate card or a flat cost.
  amounts_differ?: boolean;
  // The zone of statements, if the report has a closed month and is in another zone.
  reporting_time_zone?: string;
  // The dimensions in which `other` hides values.
  merged?: string[];
  partial?: boolean;
  warning?: string;
}

export interface Question {
  by: string[];
  // Conditions such as `team=search`.
  only?: string[];
  search?: string;
  sort?: string;
  offset?: number;
  limit?: number;
}

export const HOUR = 3_600_000;
export const DAY = 24 * HOUR;
const HOURS_KEPT = 31 * DAY;

const startsInArchive = (period: Period): boolean => period.from < Date.now() - HOURS_KEPT;

// The archive has whole days, and would leave out one in which the period starts.
export function reportStart(period: Period): number {
  if (startsInArchive(period)) return startOf('day', period.from, period.zone);
  const midnight = startOf('day', period.from, period.zone);
  return period.from - ((period.from - midnight) % HOUR);
}

function rangeOf(period: Period): Record<string, string | number | undefined> {
  if (period.label === 'Invalid period') return { from: period.since, to: period.until };
  const isAge = /^(\d+[smhd]|now)$/.test(period.until ?? '');
  return { from: Math.max(0, reportStart(period)), to: period.until === undefined || isAge ? period.until : period.to };
}

export function reportPath(period: Period, question: Question, format?: 'csv' | 'focus_csv'): string {
  const { by, only = [], ...rest } = question;
  return apiPath(['usage'], {
    by: by.join(','),
    filter: only.join(','),
    ...rest,
    ...rangeOf(period),
    tz: period.zone,
    format,
  });
}

export function useReport(period: Period | null, question: Question | null): Remote<Report> {
  const path = period && question && !period.isPending
    ? `${reportPath(period, { sort: '-cost_usd', ...question })}&total=true` : null;
  return useApi<Report>(path, { every: 15_000 });
}

export function spendNote(sums: Pick<Sums, 'unpriced_requests' | 'unconfirmed_usd'>): string | undefined {
  const { unpriced_requests: unpriced, unconfirmed_usd: unconfirmed } = sums;
  if (unpriced > 0) return `${plural(unpriced, 'call')} without a price`;
  return Number(unconfirmed) > 0 ? `${money(unconfirmed)} unconfirmed` : undefined;
}

// Returns the period with buckets that are no finer than the stored usage.
export function chartPeriod(period: Period): Period {
  if (isCalendarUnit(period.bucket)) return period;
  if (startsInArchive(period)) return { ...period, bucket: 'day' };
  return period.bucket.endsWith('h') ? period : { ...period, bucket: 'hour' };
}

export const timeDimension = (period: Period): string => (isCalendarUnit(period.bucket) ? 'day' : 'hour');

export const timeOf = ({ hour, day }: UsageRow, zone: string): number =>
  (hour === undefined ? fromLocalInput(String(day), zone) : Date.parse(String(hour)));

// Returns a function that finds the start of the bucket into which a row's day or hour falls.
export function bucketFinder(period: Period): (row: UsageRow) => number {
  const starts = bucketStarts(period).reverse();
  const found = new Map<string, number>();
  return (row) => {
    const text = String(row.hour ?? row.day);
    if (!found.has(text)) {
      const at = timeOf(row, period.zone);
      found.set(text, starts.find((start) => start <= at) ?? starts[starts.length - 1] ?? at);
    }
    return found.get(text) ?? 0;
  };
}

// Loads the first hour with usage that meets the conditions, or the first day if the hours are gone.
export function useFirstUsage(period: Period | null, only?: string[]): Remote<Report> {
  const unit = period && startsInArchive(period) ? 'day' : 'hour';
  return useReport(period, { by: [unit], only, sort: unit, limit: 1 });
}

// Returns the period over which to chart the usage that meets the conditions.
export function useChartPeriod(period: Period, only?: string[]): Period {
  const { data, error } = useFirstUsage(period, only);
  const first = data?.rows[0] ? timeOf(data.rows[0], period.zone) : NaN;
  return { ...chartPeriod(fitPeriod(period, first, HOUR)), isPending: !data && !error };
}
