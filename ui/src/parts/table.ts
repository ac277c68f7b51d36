// A sortable, filterable table. The sort order and the filter are stored in the URL. On narrow screens each row becomes
// a card, and ARIA roles preserve the table semantics.
import m, { Children, Closure, Component } from 'mithril';
import { setParams, param } from '../place';
import { count, plural } from '../words';
import { filter, FilterLine } from './filter';

const ROWS_AT_ONCE = 200;

export interface Column<R> {
  name: string; // Identifies the column in filters and in the URL.
  label: string;
  value(row: R): string | number;
  view?: (row: R) => Children;
  number?: boolean;
  long?: boolean; // Wraps at any character, so that other columns need not.
}

export interface TableAttrs<R> {
  id: string;
  what: string; // Plural noun for the rows, such as 'budgets'.
  columns: Column<R>[];
  rows: R[];
  empty: Children; // Shown when there are no rows; says what to do next.
  filtered?: boolean;
  sort?: string; // Default order: 'name' is ascending, '-spent' descending.
  actions?: (row: R) => Children;
  pages?: R[][]; // `rows` split into pages for infinite scrolling. Unchanged pages are not redrawn.
}

function compare(a: string | number, b: string | number): number {
  return typeof a === 'number' && typeof b === 'number' ? a - b : String(a).localeCompare(String(b), 'en', { numeric: true });
}

function sorted<R>(rows: R[], columns: Column<R>[], by: string): R[] {
  const column = columns.find((c) => c.name === by.replace(/^-/, ''));
  if (!column) return rows;
  const sign = by.startsWith('-') ? -1 : 1;
  return [...rows].sort((a, b) => sign * compare(column.value(a), column.value(b)));
}

function head<R>(c: Column<R>, by: string, key: string): Children {
  const up = by === c.name;
  const down = by === `-${c.name}`;
  const next = up || (c.number && !down) ? `-${c.name}` : c.name; // Numbers sort descending first.
  return m('th', { role: 'columnheader', scope: 'col', class: c.number ? 'number' : '', 'aria-sort': up ? 'ascending' : down ? 'descending' : 'none' },
    m('button.sort', { type: 'button', onclick: () => setParams({ [key]: next }) },
      c.label, m('span', { 'aria-hidden': 'true' }, up ? ' ↑' : down ? ' ↓' : '')));
}

const Memo: Component<{ of: unknown; draw(): Children }> = {
  onbeforeupdate: (now, old) => now.attrs.of !== old.attrs.of,
  view: ({ attrs }) => attrs.draw(),
};

// eslint-disable-next-line @typescript-eslint/no-explicit-any
export const Table: Closure<TableAttrs<any>> = () => {
  let shown = ROWS_AT_ONCE;

  function body<R>(a: TableAttrs<R>, rows: R[]): Children {
    return m('tbody', { role: 'rowgroup' }, rows.slice(0, shown).map((row) => m('tr', { role: 'row' }, [
      a.columns.map((c, i) => m(i === 0 ? 'th' : 'td', {
        role: i === 0 ? 'rowheader' : 'cell', scope: i === 0 ? 'row' : undefined, class: `${c.number ? 'number' : ''} ${c.long ? 'long' : ''}`, 'data-label': c.label,
      }, m('div', c.view ? c.view(row) : String(c.value(row))))),
      a.actions ? m('td.actions', { role: 'cell' }, a.actions(row)) : null,
    ])));
  }

  return {
    view: ({ attrs: a }) => {
      const key = a.filtered ? 'sort' : `${a.id}.sort`;
      const by = param(key) || (a.sort ?? '');
      const found = a.filtered ? filter(a.rows, a.columns, param('q')) : a.rows;
      if (a.rows.length === 0) return m('div.empty', a.empty);
      return [
        a.filtered ? FilterLine(`${a.id}-filter`, a.what, a.columns, found.length === a.rows.length ? plural(found.length, 'row') : `${count(found.length)} of ${count(a.rows.length)}`) : null,
        found.length === 0 ? m('div.empty', 'No rows match the filter. ', m('button', { type: 'button', onclick: () => setParams({ q: '' }) }, 'Show all'))
          : m('div.scrolls', m('table', { role: 'table', 'aria-label': a.what }, [
              m('thead', { role: 'rowgroup' }, m('tr', { role: 'row' }, [
                a.columns.map((c) => head(c, by, key)),
                a.actions ? m('th', { role: 'columnheader' }, m('span.hidden', 'Actions')) : null,
              ])),
              a.pages && by === '' ? a.pages.map((of) => m(Memo, { of, draw: () => body(a, of) })) : body(a, sorted(found, a.columns, by)),
            ])),
        found.length > shown ? m('button', { type: 'button', onclick: () => { shown += ROWS_AT_ONCE; } }, `Show ${plural(Math.min(ROWS_AT_ONCE, found.length - shown), 'more', 'more')}`) : null,
      ];
    },
  };
};
