// What the parts of the overview share: their queries over requests, and their links to the request list.
import { allOf, ANSWERED, Groups, Query, Remote, useGroups } from '../../api';
import { during, fitPeriod, link, navigate, Params, Period, place } from '../../lib';
import { chartPeriod, DAY, HOUR, Report, timeOf } from '../usage';

export const STREAMED = `${ANSWERED} stream=true`;

// The user's filter. The screen renders again whenever the URL changes.
export const userFilter = (): string => place().query.get('filter')?.trim() ?? '';

export function useRequests(period: Period, query: Partial<Query> | null): Remote<Groups> {
  const every = period.to - period.from > 7 * DAY ? 30_000 : 10_000;
  const filter = [userFilter(), ...query?.filter ?? []];
  return useGroups(query && { from: 'requests', ...during(period), ...query, filter }, { every });
}

// Usage outlives records, but is stored by the hour. So only a short, recent period takes its spend from records.
// So does a filter, because usage has few of its fields.
export const spendsFromRecords = (period: Period): boolean =>
  userFilter() !== '' || (period.to - period.from < 12 * HOUR && period.from > Date.now() - DAY);

// All charts get the buckets that usage allows, so that they line up.
export const withBuckets = (period: Period): Period => (spendsFromRecords(period) ? period : chartPeriod(period));

// Returns the period of the charts. `usage` has the first hour or day with usage, which may precede the stored records.
export function fitCharts(period: Period, totals?: Groups, usage?: Report): Period {
  if (!totals || (!usage && !spendsFromRecords(period))) return period;
  const firstRecord = Number(totals.groups[0]?.['min(start)'] ?? Infinity) / 1000;
  const firstUsage = usage?.rows[0] ? timeOf(usage.rows[0], period.zone) : Infinity;
  const first = Math.min(firstRecord, firstUsage);
  if (first === Infinity) return period;
  const byRecords = fitPeriod(period, firstRecord);
  const hasAllRecords = firstRecord < firstUsage + HOUR;
  return hasAllRecords && spendsFromRecords(byRecords) ? byRecords : withBuckets(fitPeriod(period, first, HOUR));
}

export const requestsLink = (range: Params, ...filters: (string | undefined)[]): string =>
  link(['requests'], { filter: allOf(userFilter(), ...filters), ...range });

export const compareLink = (period: Period, measure: string, by = 'model'): string =>
  link(['compare'], { ...period.params, filter: userFilter(), measure, by });

export const showRequests = (range: Params, ...filters: (string | undefined)[]): void =>
  navigate(requestsLink(range, ...filters));

export interface Blank {
  loading: boolean;
  empty: string;
}

// What a chart or a list shows while it has no data.
export const blank = ({ data, error }: Remote<unknown>, text: string): Blank => ({
  loading: data === undefined && !error,
  empty: error?.message ?? text,
});
