// The audit log screen: who changed what, newest first.
import m, { Children, Closure } from 'mithril';
import { Live } from '../live';
import { button, command } from '../parts/small';
import { Column, Table } from '../parts/table';
import { setParams, param } from '../place';
import { Change, Changes } from '../types';
import { amountText, when } from '../words';

const PAGE = 200;

const text = (v: unknown): string => (v === null || v === undefined || JSON.stringify(v) === '{}' ? '' : JSON.stringify(v));
function what(c: Change): Children {
  if (c.amount !== undefined) return [amountText(c.amount, c.unit ?? ''), c.until ? [' until ', when(c.until)] : null];
  return [text(c.before) !== '' ? [m('del', text(c.before)), ' '] : null, text(c.after) !== '' ? m('ins', text(c.after)) : null];
}

const COLUMNS: Column<Change>[] = [
  { name: 'no', label: 'No.', number: true, value: (c) => c.no },
  { name: 'at', label: 'Time', value: (c) => c.at, view: (c) => when(c.at) },
  { name: 'who', label: 'Actor', value: (c) => c.who || '–' },
  { name: 'what', label: 'Action', value: (c) => c.what.replace(/_/g, ' ') },
  { name: 'kind', label: 'Kind', value: (c) => c.kind },
  { name: 'name', label: 'Name', long: true, value: (c) => c.name },
  { name: 'change', label: 'Before and after', long: true, value: (c) => `${text(c.before)} ${text(c.after)}`, view: what },
  { name: 'reason', label: 'Reason', long: true, value: (c) => c.reason ?? '', view: (c) => c.reason || '–' },
];

export const Audit: Closure = () => {
  const changes = new Live<Changes>(10000);
  return {
    view: () => {
      const before = Number(param('before'));
      const size = before > 0 ? Math.min(PAGE, before - 1) : PAGE;
      changes.want(before > 0 ? `audit?after=${Math.max(0, before - 1 - PAGE)}&limit=${Math.max(1, size)}` : `audit?newest=${PAGE}&limit=${PAGE}`);
      return [
        m('p.quiet', 'Every change through the admin API. ', command('quoratectl audit verify'), ' verifies that no entry was altered or removed.'),
        changes.show(({ changes: rows }) => [
          m(Table, { id: 'audit', what: 'changes', columns: COLUMNS, rows, filtered: true, sort: '-no', empty: 'No changes yet.' }),
          m('div.buttons', [
            before > 0 ? button('Newest', () => setParams({ before: '' })) : null,
            (rows[0]?.no ?? 1) > 1 ? button('Older', () => setParams({ before: String(rows[0]?.no ?? '') })) : null,
          ]),
        ]),
      ];
    },
  };
};
