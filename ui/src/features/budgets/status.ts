// The state of budgets, and which of them need attention. See docs/guides/budgets.md.
import { Remote, Resource, seesManagement, useList } from '../../api';
import { Tone } from '../../design';
import { amount, relativeTime, toMs } from '../../lib';

export interface NodeCredit {
  node: string;
  incarnation: number;
  granted: string;
  settled: string;
  returned: string;
  held: string;
  presumed: string;
}

interface Terms {
  name: string;
  state: BudgetState;
  unit: string;
  mode: string;
  window: string;
  limit: string;
  spent: string;
  presumed?: string;
  prepaid?: boolean;
  // These two are for prepaid credit, which is suspended after a restore.
  balance?: string;
  suspended?: boolean;
}

export interface SpendingForecast {
  basis: 'unknown' | 'trend' | 'rise';
  estimated_total: string | null;
  trend_per_hour: string | null;
  rise_per_hour?: string;
}

export interface Grant {
  source: 'file' | 'operator' | 'transfer';
  name?: string;
  amount: string;
  left: string;
  from: string;
  until: string | null;
  who?: string;
  reason?: string;
}

// Its `limit` includes the carry and the grants, but nothing that is borrowed.
export interface BudgetStatus extends Terms {
  stated_limit?: string;
  override?: string;
  carry?: string;
  rollover_max?: string;
  granted?: string;
  grants?: Grant[];
  pool?: boolean;
  borrow?: { from: string; max: string; borrowed: string; available?: string };
  override_until?: string;
  set_aside?: string;
  unconfirmed: string;
  doubt?: string;
  ignored_doubt?: string;
  used_percent: number;
  held: string;
  presumed: string;
  left: string;
  overrun: string;
  burn_per_hour: string;
  forecast?: SpendingForecast;
  exhausted_at: string | null;
  resets_at: string | null;
  changed_at: string | null;
  refusing: boolean;
  refusing_reason?: 'spent' | 'doubt' | 'presumed' | 'reserved';
  nodes: NodeCredit[];
}

// A budget with `each`. `limit` is that of one value, and `spent` the sum of all.
export interface BudgetValues extends Terms {
  each: string;
  values: number;
  refusing_values: number;
  items: BudgetStatus[];
}

export interface BudgetSpec {
  match?: Record<string, string | string[]>;
  each?: string;
  // The budget with `each` that has made this one.
  of?: string;
  exceptions?: object;
  pool?: boolean;
  prepaid?: boolean;
  unit?: string;
  counts?: 'charged' | 'cost';
  mode?: string;
  window?: { tz?: string };
  alerts?: number[];
}

export interface Health {
  label: string;
  tone: Tone;
  rank: number;
}
const HEALTH = {
  refusing: { label: 'Refusing', tone: 'bad', rank: 4 },
  exceeded: { label: 'Exceeded', tone: 'warn', rank: 3 },
  out_of_credit: { label: 'Out of credit', tone: 'warn', rank: 3 },
  running_out: { label: 'Running out', tone: 'warn', rank: 2 },
  ok: { label: 'OK', tone: 'good', rank: 1 },
  idle: { label: 'Idle', tone: 'neutral', rank: 0 },
} as const;
export type BudgetState = keyof typeof HEALTH;

export const healthOf = ({ state }: { state: BudgetState }): Health => HEALTH[state];

// One line of a list of budgets. For a budget with `each`, `status` is that of its most used value, if it has one.
// No customer stands for the others, so prepaid credit with `each` has none.
export interface BudgetEntry extends Terms {
  health: Health;
  status?: BudgetStatus;
  values?: BudgetValues;
  match?: BudgetSpec['match'];
}

export function entryOf(item: BudgetStatus | BudgetValues): BudgetEntry {
  return 'each' in item
    ? { ...item, health: healthOf(item), status: item.prepaid ? undefined : item.items[0], values: item }
    : { ...item, health: healthOf(item), status: item };
}

// The part of the limit that is used. Presumed money counts, because it cannot be spent either.
export const shareOf = (status?: Pick<Terms, 'spent' | 'limit' | 'presumed'>): number =>
  status && Number(status.limit) === 0
    ? 1
    : (Number(status?.spent) + Number(status?.presumed ?? 0)) / Number(status?.limit) || 0;

// Follows the share of a budget, to explain why it exceeds what was spent.
export const presumedNote = ({ presumed, unit }: Pick<Terms, 'presumed' | 'unit'>): string =>
  Number(presumed ?? 0) > 0 ? `, with ${amount(presumed ?? '', unit)} presumed` : '';

export const urgencyOf = (entry: BudgetEntry): number =>
  entry.health.rank + (entry.prepaid ? 0 : Math.min(0.99, shareOf(entry.status) / 100));

// All budgets, the most urgent first.
export function useBudgets(): Remote<BudgetEntry[]> {
  const list = useList<BudgetStatus | BudgetValues>(seesManagement() ? 'status/budgets?each=true&limit=1000' : null);
  const data = list.data?.map(entryOf).sort((a, b) => urgencyOf(b) - urgencyOf(a));
  return { ...list, data };
}

// What each budget applies to, by its name.
export function useMatches(): Remote<Map<string, BudgetSpec['match']>> {
  const list = useList<Resource<BudgetSpec>>('budgets', { every: 15_000 });
  return { ...list, data: list.data && new Map(list.data.map(({ name, spec }) => [name, spec.match])) };
}

export function perWindow(window: string): string {
  if (window === 'once') return 'in total';
  return window.startsWith('rolling ') ? `in any ${window.slice('rolling '.length)}` : `per ${window}`;
}

export function forecastBasis(forecast: SpendingForecast | undefined, unit: string): string {
  if (forecast?.basis === 'rise') return `Estimate; spending has risen to ${amount(forecast.rise_per_hour, unit)} per hour`;
  return forecast?.trend_per_hour ? `Estimate at ${amount(forecast.trend_per_hour, unit)} per hour` : 'Too little data';
}

// The value and note of a figure that shows the forecast's total.
export const forecastFigure = (forecast: SpendingForecast | undefined, unit: string): { value: string; note: string } =>
  forecast?.estimated_total
    ? { value: `~${amount(forecast.estimated_total, unit)}`, note: forecastBasis({ ...forecast, basis: 'trend' }, unit) }
    : { value: 'Unknown', note: 'Too little data' };

// The straight line to where the node's forecast runs out, or else to its total. It is NaN without a forecast.
export function estimatedSpent(budget: BudgetStatus, now: number, at: number): number {
  const [end, total] = budget.exhausted_at
    ? [budget.exhausted_at, budget.limit] : [budget.resets_at, budget.forecast?.estimated_total ?? NaN];
  return Number(budget.spent) + (Number(total) - Number(budget.spent)) * (at - now) / Math.max(1, toMs(end) - now);
}

// The forecast dates from the last report of a node, so it can lie just in the past.
export function runsOut({ exhausted_at: at }: BudgetStatus): string | undefined {
  if (at === null) return undefined;
  return toMs(at) < Date.now() + 60_000 ? 'within a minute' : relativeTime(at);
}
