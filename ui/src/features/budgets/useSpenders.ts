// Loads who spent a budget: by its own match, window, unit and prices.
import { allOf, Remote, Resource, term, useGroups, useList, WITH_OWN_CALLS } from '../../api';
import { currentZone, during, iso, Period, resolvePeriod, toMs } from '../../lib';
import { DAY, HOUR, useReport } from '../usage';
import { Match, recordFilter, usageFilter } from './scope';
import { BudgetStatus } from './status';
import { adjustments, amountOf, countedBy, History, measureOf, TOLERANCE } from './useSpending';

export interface Scope {
  unit: string;
  countsCost: boolean;
  period: Period;
  // Selects the requests that the budget counts.
  filter: string;
  // The same for usage reports, if the figures come from those.
  only?: string[];
}

export interface Spender { name: string; spent: number; isUnpriced: boolean }
export interface Spenders { rows: Spender[]; total: number }

// Usage cannot be sorted by every unit, so many more rows are loaded than are shown.
const MOST_ROWS = 1000;

// Without `by`, it loads only the total. With it, only the rows are complete.
export function useSpenders(scope: Scope, by?: string, isWanted = true): Remote<Spenders> {
  const { unit, countsCost, period, filter, only } = scope;
  const measure = measureOf(unit, countsCost);
  const sort = { usd: '-cost_usd', tokens: '-input_tokens' }[unit] ?? `-${unit}`;
  const usage = useReport(period, isWanted && only ? { by: [by ?? 'team'], only, sort, limit: by ? MOST_ROWS : 1 } : null);
  const records = useGroups(!isWanted || only ? null : {
    from: 'requests', ...during(period), filter: [filter, WITH_OWN_CALLS], measures: [measure, 'sum(unpriced)'],
    ...(by && { group: [by], sort: [`-${measure}`], limit: MOST_ROWS }),
  }, { every: 15_000 });
  const nameOf = (row: Record<string, unknown>): string => String(row[by ?? ''] ?? '');
  const rows = usage.data?.rows.map((row) => (
    { name: nameOf(row), spent: amountOf(row, unit, countsCost), isUnpriced: row.unpriced_requests > 0 }))
    ?? records.data?.groups.map((group) => (
      { name: nameOf(group), spent: Number(group[measure]), isUnpriced: Number(group['sum(unpriced)']) > 0 }));
  const total = usage.data ? amountOf(usage.data.total, unit, countsCost) : rows?.[0]?.spent ?? 0;
  const data = rows && { ...(usage.data ?? records.data), rows: rows.sort((a, b) => b.spent - a.spent), total };
  return { data, error: usage.error ?? records.error };
}

// Records have no organization, so its teams stand for it.
export function useRequestFilter({ org, ...rest }: Match, unit: string): Remote<string> {
  const teams = useList<Resource<{ org?: string }>>(org === undefined ? null : 'teams', { every: 0 });
  if (org !== undefined && !teams.data) return { error: teams.error };
  const names = teams.data?.filter(({ spec }) => spec.org === org).map(({ name }) => term('', name, ''));
  return { data: allOf(names && `team=(${names.join(',') || '""'})`, recordFilter(rest), countedBy(unit)) };
}

export interface Counting { budget: BudgetStatus; history: History; match: Match; countsCost: boolean }

// Usage outlasts records, but has only whole hours. So records serve a short period that starts within an hour.
function scopeSince(since: string, { budget, match, countsCost }: Counting, filter: string): Scope {
  const period = resolvePeriod(since, '', currentZone(), Math.max(Date.now(), (Date.parse(since) || 0) + 1));
  const fitsUsage = Date.parse(since) % HOUR === 0 || period.to - period.from > 7 * DAY;
  return { unit: budget.unit, countsCost, period, filter, only: fitsUsage ? usageFilter(match) : undefined };
}

// A budget counts nothing from before it was created, and only the time of its last change is known. Of that time and
// the window's start, this returns the one whose total is nearer to what the budget has counted for requests.
export function useScope(counting: Counting, filter: string): Remote<Scope & { total: number; counted: number }> {
  const { budget, history } = counting;
  const whole = scopeSince(/^rolling (.+)/.exec(budget.window)?.[1] ?? history.starts_at ?? iso(0), counting, filter);
  const isNew = budget.changed_at !== null && toMs(budget.changed_at) > whole.period.from;
  const recent = isNew ? scopeSince(budget.changed_at ?? '', counting, filter) : whole;
  const [inWhole, inRecent] = [useSpenders(whole), useSpenders(recent, undefined, isNew)];
  if (!inWhole.data || (isNew && !inRecent.data && !inRecent.error)) return { error: inWhole.error };
  const counted = adjustments(history, whole.period.from).reduce((rest, [, amount]) => rest - amount, Number(budget.spent));
  const [all, part] = [inWhole.data.total, inRecent.data?.total ?? Infinity];
  const isRecent = part < all * (1 - TOLERANCE) && Math.abs(part - counted) < Math.abs(all - counted);
  return { data: isRecent ? { ...recent, total: part, counted } : { ...whole, total: all, counted }, error: inWhole.error };
}
