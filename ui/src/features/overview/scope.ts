// What the parts of the overview share: their queries over requests, and their links to the request list.
import { allOf, ANSWERED, Groups, Query, Remote, useGroups } from '../../api';
import { during, link, navigate, Params, Period } from '../../lib';
import { chartPeriod, DAY, HOUR } from '../usage';

export const STREAMED = `${ANSWERED} stream=true`;

export function useRequests(period: Period, query: Omit<Query, 'from'> | null): Remote<Groups> {
  const every = period.to - period.from > DAY ? 30_000 : 10_000;
  return useGroups(query && { from: 'requests', ...during(period), ...query }, { every });
}

// Usage outlives records, but is stored by the hour. So only a short, recent period takes its spend from records.
export const spendsFromRecords = (period: Period): boolean =>
  period.to - period.from < 12 * HOUR && period.from > Date.now() - DAY;

// All charts get the buckets that usage allows, so that they line up.
export const withBuckets = (period: Period): Period => (spendsFromRecords(period) ? period : chartPeriod(period));

export const requestsLink = (range: Params, ...filters: (string | undefined)[]): string =>
  link(['requests'], { filter: allOf(...filters), ...range });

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
