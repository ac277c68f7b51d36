// The budgets screen: the current spent, held and remaining amount of each budget.
import m, { Children, Closure } from 'mithril';
import { seesAll } from '../api';
import { Live } from '../live';
import { badge, bar, command, Severity, noneOfTeam } from '../parts/small';
import { Column, Table } from '../parts/table';
import { link } from '../place';
import { Budget, Paged } from '../types';
import { amount, relativeTime, per, when } from '../words';

export function severityOf(b: Budget): Severity {
  if (Number(b.left) <= 0) return b.mode === 'hard' ? 'bad' : 'warn';
  return b.exhausted_at || b.used_percent >= 80 ? 'warn' : 'good';
}

function end(b: Budget): Children {
  if (Number(b.left) <= 0) return badge(b.mode === 'hard' ? 'exhausted' : 'passed', severityOf(b));
  return b.exhausted_at ? m('span', { title: b.exhausted_at }, relativeTime(b.exhausted_at)) : 'not in this window';
}

const COLUMNS: Column<Budget>[] = [
  { name: 'name', label: 'Budget', value: (b) => b.name, view: (b) => m('a', { href: link(['budgets', b.name]) }, b.name) },
  { name: 'used', label: 'Used', number: true, value: (b) => b.used_percent, view: (b) => [bar(b.used_percent / 100, severityOf(b)), `${b.used_percent} %`] },
  { name: 'spent', label: 'Spent', number: true, value: (b) => Number(b.spent), view: (b) => amount(b.spent, b.unit) },
  { name: 'held', label: 'Held', number: true, value: (b) => Number(b.held), view: (b) => amount(b.held, b.unit) },
  { name: 'left', label: 'Left', number: true, value: (b) => Number(b.left), view: (b) => amount(b.left, b.unit) },
  { name: 'limit', label: 'Limit', number: true, value: (b) => Number(b.limit), view: (b) => [amount(b.limit, b.unit), m('span.quiet', ` ${per(b.window)}`)] },
  { name: 'mode', label: 'Mode', value: (b) => b.mode },
  { name: 'end', label: 'Runs out', value: (b) => (Number(b.left) <= 0 ? '' : b.exhausted_at ?? '~'), view: end },
  { name: 'resets', label: 'Resets', value: (b) => b.resets_at ?? '~', view: (b) => when(b.resets_at) },
];

export const Budgets: Closure = () => {
  const budgets = new Live<Paged<Budget>>();
  return {
    view: () => budgets.want('status/budgets').show(({ items }) => m(Table, {
      id: 'budgets', what: 'budgets', columns: COLUMNS, rows: items, filtered: true, sort: '-used',
      empty: !seesAll() ? noneOfTeam('budget') : ['No budgets yet, so spending is unlimited. Create one with ', command('quoratectl team create research --budget 500usd/month'), '.'],
    })),
  };
};
