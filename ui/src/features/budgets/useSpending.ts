// Loads the dated amounts from which a budget's curve is drawn.
import { Remote, useGroups, WITH_OWN_CALLS } from '../../api';
import { during, Period, toMs } from '../../lib';
import { DAY, Sums, useReport } from '../usage';
import { Point } from './curve';
import { Match, recordFilter, usageFilter } from './scope';
import { BudgetStatus } from './status';

export interface PastWindow {
  ends_at: string;
  limit: string;
  spent: string;
  carry?: string;
  granted?: string;
  borrowed?: string;
}
export interface Change {
  at: string;
  action: string;
  amount: string;
  until: string | null;
  who?: string;
  reason?: string;
}
export interface History {
  starts_at: string | null;
  windows: PastWindow[];
  buckets: PastWindow[];
  changes: Change[];
}

const MEASURES: Record<string, string> = { usd: 'sum(charged)', requests: 'count' };

// The ledger and usage reach the server a moment apart, so a small difference means nothing.
export const TOLERANCE = 0.02;

export const measureOf = (unit: string, countsCost: boolean): string =>
  (unit === 'usd' && countsCost ? 'sum(gateway_cost)' : MEASURES[unit] ?? `sum(${unit})`);

// Cache hits and refused requests have no provider, and no budget counts them.
export const countedBy = (unit: string): string => (unit === 'requests' ? 'error=false provider=*' : 'provider=*');

export function amountOf(row: Sums, unit: string, countsCost: boolean): number {
  // No budget counts a flat cost, which is in the amount charged unless a rate card applies.
  if (unit === 'usd' && (countsCost || row.charged_usd === row.cost_usd)) return Number(row.cost_usd) - Number(row.flat_cost_usd);
  if (unit === 'usd') return Number(row.charged_usd);
  if (unit === 'requests') return row.requests - row.errors;
  return (unit === 'output_tokens' ? 0 : row.input_tokens) + (unit === 'input_tokens' ? 0 : row.output_tokens);
}

export function adjustments({ changes }: History, from: number): Point[] {
  const signs: Record<string, number> = { charge: 1, refund: -1 };
  return changes
    .filter(({ action, at }) => action in signs && toMs(at) >= from)
    .map(({ at, action, amount }) => [toMs(at), (signs[action] ?? 0) * Number(amount)]);
}

export function useSpending(
  budget: BudgetStatus,
  history: History,
  match: Match | undefined,
  period: Period,
  countsCost: boolean,
): Remote<Point[]> {
  const isRolling = budget.window.startsWith('rolling');
  const only = match && !isRolling ? usageFilter(match) : undefined;
  const filter = match && !isRolling ? recordFilter(match) : undefined;
  const fromRecords = filter !== undefined && (only === undefined || period.to - period.from < 2 * DAY);
  const measure = measureOf(budget.unit, countsCost);
  const counted = [filter, countedBy(budget.unit), WITH_OWN_CALLS];
  const query = { ...during(period), filter: counted, bucket: period.bucket, measures: [measure] };
  const records = useGroups(fromRecords ? { from: 'requests', ...query } : null, { every: 15_000 });
  const usage = useReport(period, only && !fromRecords ? { by: ['hour'], only, limit: 10_000 } : null);

  // The ledger itself dates the spending of a rolling window, adjustments included.
  if (isRolling)
    return { data: history.buckets.map((b) => [Math.min(Date.now(), toMs(b.ends_at) - 1), Number(b.spent)]) };
  const source = fromRecords ? records : usage;
  const spending = fromRecords
    ? records.data?.groups.map((group): Point => [Number(group.time_us) / 1000, Number(group[measure])])
    : usage.data?.rows.map((row): Point => [toMs(String(row.hour)), amountOf(row, budget.unit, countsCost)]);
  if (!spending && (fromRecords || only)) return { error: source.error };
  return { data: [...(spending ?? []), ...adjustments(history, period.from)], error: source.error };
}
