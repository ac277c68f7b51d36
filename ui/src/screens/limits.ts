// The rate limits screen. It shows the shares that the leader has leased to nodes, whether or not they are used yet.
import m, { Closure } from 'mithril';
import { seesAll } from '../api';
import { Live } from '../live';
import { bar, command, noneOfTeam } from '../parts/small';
import { Column, Table } from '../parts/table';
import { Limit, Paged } from '../types';
import { count, duration } from '../words';

const unit = (l: Limit): string => l.rate.replace(/_/g, ' ');

const COLUMNS: Column<Limit>[] = [
  { name: 'name', label: 'Limit', value: (l) => l.name },
  { name: 'of', label: 'Kind', value: (l) => l.of },
  { name: 'limit', label: 'Maximum', number: true, value: (l) => l.limit, view: (l) => `${count(l.limit)} ${unit(l)}` },
  { name: 'held', label: 'Held by nodes', number: true, value: (l) => l.held, view: (l) => [bar(l.limit > 0 ? l.held / l.limit : 0, l.free === 0 ? 'warn' : 'plain'), count(l.held)] },
  { name: 'free', label: 'Free', number: true, value: (l) => l.free, view: (l) => count(l.free) },
  { name: 'nodes', label: 'Share by node', value: (l) => l.nodes.map((n) => n.node).join(' '), view: (l) => l.nodes.map((n) => `${n.node}: ${count(n.held)}${n.closing ? ' (closing)' : ''}`).join(', ') || '–' },
  { name: 'back', label: 'Resets after', number: true, value: (l) => l.resets_after_ms ?? 0, view: (l) => (l.resets_after_ms === null ? 'request ends' : duration(l.resets_after_ms)) },
];

export const Limits: Closure = () => {
  const limits = new Live<Paged<Limit>>(2000);
  return {
    view: () => limits.want('status/limits').show(({ items }) => m(Table, {
      id: 'limits', what: 'limits', columns: COLUMNS, rows: items, filtered: true, sort: 'name',
      empty: !seesAll() ? noneOfTeam('limit') : ['No rate limits yet. ', command('quoratectl team create support --rpm 600'), ' creates a team with one.'],
    })),
  };
};
