// The screen for one budget: its burn-down and forecast, the leases per node, and operator actions.
import m, { Children, Closure } from 'mithril';
import { call, mayOperate } from '../api';
import { Live } from '../live';
import { Chart, Series } from '../parts/chart';
import { openDialog } from '../parts/dialog';
import { badge, button, facts, panel } from '../parts/small';
import { Column, Table } from '../parts/table';
import { place } from '../place';
import { Budget, BudgetNode, BudgetSpec, Resource, Usage, UsageRows } from '../types';
import { amount, amountText, relativeTime, exactly, per, unitName, when } from '../words';
import { severityOf } from './budgets';

const HOUR = 3600000;
const MONTHS: Record<string, number> = { month: 1, quarter: 3, year: 12 };
const HOURS: Record<string, number> = { hour: 1, day: 24, week: 168 };

// Returns the start of the current window, ignoring daylight saving time changes.
function beginning(b: Budget): number | null {
  if (b.resets_at === null) return null;
  const end = new Date(b.resets_at);
  const months = MONTHS[b.window];
  if (months !== undefined) return end.setUTCMonth(end.getUTCMonth() - months);
  const hours = HOURS[b.window];
  return hours === undefined ? null : end.getTime() - hours * HOUR;
}

function matchOf(b: Budget, spec: BudgetSpec): Record<string, string> {
  const value = b.name.includes('/') ? b.name.slice(b.name.indexOf('/') + 1) : undefined;
  return { ...spec.match, ...(spec.each && value !== undefined ? { [spec.each]: value } : {}) };
}

function appliesTo(b: Budget, spec: BudgetSpec): string {
  const each = spec.each && !b.name.includes('/') ? [`each ${spec.each}`] : [];
  return [...Object.entries(matchOf(b, spec)).map((pair) => pair.join(' ')), ...each].join(', ');
}

// Returns the usage filter that selects this budget's spend, or null if no filter can express its match.
function filterOf(b: Budget, spec: BudgetSpec): string | null {
  const match = matchOf(b, spec);
  const known = Object.entries(match).every(([name, v]) => (/^(org|team|key|user|provider)$/.test(name) || name.startsWith('tag.')) && !/[*,]/.test(v));
  return known ? Object.entries(match).map(([name, v]) => `${name}=${v}`).join(',') : null;
}

function used(r: Usage, unit: string): number {
  if (unit === 'usd') return Number(r.cost_usd);
  if (unit === 'requests') return r.requests;
  return (unit === 'output_tokens' ? 0 : r.input_tokens) + (unit === 'input_tokens' ? 0 : r.output_tokens);
}

function burnDown(b: Budget, from: number, rows: Usage[]): Children {
  const to = Date.parse(b.resets_at as string);
  const now = Date.now();
  const limit = Number(b.limit);
  const left = Number(b.left);
  const past = [{ x: from, y: limit }];
  let sum = 0;
  for (const r of rows) {
    const x = Date.parse(String(r.hour)) + HOUR;
    sum += used(r, b.unit);
    if (x > from && x < now) past.push({ x, y: Math.max(0, limit - sum) });
  }
  past.push({ x: now, y: left });
  const burn = Number(b.burn_per_hour);
  const empty = burn > 0 ? now + (left / burn) * HOUR : Infinity;
  const ahead = [{ x: now, y: left }, empty < to ? { x: empty, y: 0 } : { x: to, y: left - (burn * (to - now)) / HOUR }];
  const series: Series[] = [{ label: 'Left', points: past }, { label: 'Forecast', dashed: true, points: ahead }];
  const forecast = left <= 0 ? 'nothing is left' : b.exhausted_at ? `it will run out ${relativeTime(b.exhausted_at)}` : 'it lasts until the window ends';
  return m(Chart, { label: `${amountText(b.left, b.unit)} of ${amountText(b.limit, b.unit)} are left; ${forecast}.`, unit: unitName(b.unit), from, to, series });
}

const path = (b: Budget): string => `budgets/${encodeURIComponent(b.name)}`;
const REASON = { name: 'reason', label: 'Reason', hint: 'Recorded in the audit log.' };

function adjust(b: Budget): void {
  openDialog({
    title: `Adjust ${b.name}`, button: 'Adjust', text: `Corrects what counts as spent in this window. +20 refunds 20 ${unitName(b.unit)}, and -20 charges them.`,
    fields: [{ name: 'amount', label: `Amount in ${unitName(b.unit)}`, hint: 'For example, +20 or -0.5.' }, REASON],
    run: async (v) => { await call('POST', `${path(b)}/adjust`, { amount: v.amount, reason: v.reason }); },
  });
}

function override(b: Budget): void {
  openDialog({
    title: `Override the limit of ${b.name}`, button: 'Override', text: 'The override is temporary. When it ends, the configured limit applies again.',
    fields: [
      { name: 'limit', label: `Limit in ${unitName(b.unit)}`, value: b.limit },
      { name: 'until', label: 'Until (local time)', type: 'datetime-local' }, REASON,
    ],
    run: async (v) => { await call('POST', `${path(b)}/override`, { limit: v.limit, until: new Date(v.until ?? '').toISOString().replace(/\.\d+/, ''), reason: v.reason }); },
  });
}

function clear(b: Budget): void {
  openDialog({
    title: `Clear the override of ${b.name}`, button: 'Clear', text: `The limit returns to ${amountText(b.stated_limit ?? '0', b.unit)} immediately.`, fields: [REASON],
    run: async (v) => { await call('POST', `${path(b)}/override`, { reason: v.reason }); },
  });
}

function resolve(b: Budget, n: BudgetNode): void {
  openDialog({
    title: `Resolve presumed spending of ${n.node}`, button: 'Resolve', danger: true, typed: n.node,
    text: `${amountText(n.presumed, b.unit)} count as spent, because ${n.node} was lost with its journal. The amount that you release can be spent again, so make sure that the node is permanently stopped, and take the amount from the provider's records.`,
    fields: [{ name: 'actual', label: `Actual spending in ${unitName(b.unit)}` }, REASON],
    run: async (v) => { await call('POST', `${path(b)}/resolve`, { node: n.node, actual: v.actual, reason: v.reason }); },
  });
}

function nodes(b: Budget): Children {
  const sum = (name: string, label: string, get: (n: BudgetNode) => string): Column<BudgetNode> => ({ name, label, number: true, value: (n) => Number(get(n)), view: (n) => amount(get(n), b.unit) });
  return m(Table, {
    id: 'nodes', what: 'credit by node', rows: b.nodes, sort: 'node',
    columns: [
      { name: 'node', label: 'Node', value: (n: BudgetNode) => n.node }, sum('granted', 'Granted', (n) => n.granted), sum('settled', 'Spent', (n) => n.settled),
      sum('returned', 'Returned', (n) => n.returned), sum('held', 'Held', (n) => n.held), sum('presumed', 'Presumed spent', (n) => n.presumed),
    ],
    ...(mayOperate() && b.nodes.some((n) => Number(n.presumed) > 0)
      ? { actions: (n: BudgetNode) => (Number(n.presumed) > 0 ? button('Resolve', () => resolve(b, n), `spending of ${n.node}`) : null) } : {}),
    empty: 'No node holds credit of this budget yet.',
  });
}

export const BudgetOne: Closure = () => {
  const status = new Live<Budget>(2000);
  const resource = new Live<Resource<BudgetSpec>>(60000);
  const usage = new Live<UsageRows>(30000);

  function history(b: Budget): Children {
    const from = beginning(b);
    if (from === null) return m('p.quiet', `This window (${b.window}) has no reset time, so there is no burn-down chart.`);
    const filter = resource.value ? filterOf(b, resource.value.spec) : null;
    if (resource.value && filter === null) return burnDown(b, from, []);
    if (!resource.value) return resource.show(() => null);
    return usage.want(`usage?by=hour&limit=10000&from=${from}&filter=${encodeURIComponent(filter ?? '')}`).show(({ rows }) => burnDown(b, from, rows));
  }

  return {
    view: () => {
      const name = place().path[1] ?? '';
      status.want(`budgets/${encodeURIComponent(name)}/status`);
      resource.want(`budgets/${encodeURIComponent(name.split('/')[0] ?? '')}`);
      return status.show((b) => [
        panel('Status', facts([
          ['Left', [m('strong', exactly(b.left, b.unit)), ' ', badge(`${b.used_percent} % used`, severityOf(b))]],
          ['Spent', exactly(b.spent, b.unit)],
          ['Held by nodes', exactly(b.held, b.unit)],
          ['Limit', [amount(b.limit, b.unit), ` ${per(b.window)}, ${b.mode}`]],
          ...(b.override_until ? [['Configured limit', [amount(b.stated_limit ?? '0', b.unit), ' from ', when(b.override_until)]] as [string, Children]] : []),
          ['Burn rate', [amount(b.burn_per_hour, b.unit), ' per hour']],
          ['Runs out', b.exhausted_at ? [when(b.exhausted_at), ` (${relativeTime(b.exhausted_at)})`] : Number(b.left) <= 0 ? 'now' : 'not in this window'],
          ['Resets', when(b.resets_at)],
          ['Applies to', resource.value ? appliesTo(b, resource.value.spec) : '–'],
          ...(Number(b.unconfirmed) > 0 ? [['Unconfirmed', amount(b.unconfirmed, b.unit)] as [string, Children]] : []),
          ...(Number(b.overrun) > 0 ? [['Overrun', amount(b.overrun, b.unit)] as [string, Children]] : []),
        ]), mayOperate() ? m('div.buttons', [
          button('Adjust', () => adjust(b)), button('Override limit', () => override(b)), b.override_until ? button('Clear override', () => clear(b)) : null,
        ]) : null),
        panel('Burn-down', history(b)),
        panel('Credit by node', m('p.quiet', 'Each node leases part of the remaining budget and returns what it does not spend.'), nodes(b)),
      ]);
    },
  };
};
