// A table over a complete list, which it sorts and searches itself. For a paged query, use QueryTable.
import searchIcon from 'icons/search.svg';
import { ReactNode, useMemo, useState } from 'react';
import { count, setParams, useParam } from '../../lib';
import { classes } from '../classes';
import { Empty } from '../feedback';
import { Icon } from '../Icon';
import { Input } from '../input/fields';
import { Column, searchRows, sortRows } from './columns';
import { Grid, RowOptions } from './Grid';
import { ExportButton, exportRows, useColumnChoice } from './tools';

export interface TableProps<Row> extends RowOptions<Row> {
  // A plural noun, such as "Budgets".
  label: string;
  columns: Column<Row>[];
  rows: Row[];
  defaultSort?: string;
  // The screen's main table has a toolbar, and keeps its search and order in the URL as `q` and `sort`.
  main?: boolean;
  // Controls that replace the search box in the toolbar.
  toolbar?: ReactNode;
  // Replaces the export of the visible columns, for example by a file from the server.
  onExport?(): unknown;
  // Totals over all rows. They are hidden while a search hides some rows.
  totals?: Record<string, ReactNode>;
  empty?: ReactNode;
  fill?: boolean;
}

const LONGEST_FILTERED = 40;

// Short, plain texts are searched for by a click.
function withSearchTerm<Row>(column: Column<Row>): Column<Row> {
  if (column.cell ?? column.numeric ?? !/^[a-z_]+$/.test(column.id)) return column;
  const filter = (row: Row): string | undefined => {
    const text = String(column.value?.(row) ?? '');
    if (text.length > LONGEST_FILTERED || text.includes('*')) return undefined;
    return `${column.id}=${/[\s"]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text}`;
  };
  return { ...column, filter };
}

export function Table<Row>(props: TableProps<Row>): JSX.Element {
  const { label, columns: all, rows: allRows, defaultSort = '', main, toolbar } = props;
  const [columns, chooser] = useColumnChoice(label, all, allRows, Boolean(main));
  const [ownSort, setOwnSort] = useState('');
  const [urlSort, urlSearch] = [useParam('sort'), useParam('q')];
  const sort = (main ? urlSort : ownSort) || defaultSort;
  const search = main && !toolbar ? urlSearch : '';
  const rows = useMemo(() => sortRows(searchRows(allRows, all, search), all, sort), [allRows, all, search, sort]);
  const searchable = useMemo(() => columns.map(withSearchTerm), [columns]);
  const noun = label.replace(/^[A-Z](?=[a-z])/, (letter) => letter.toLowerCase());
  return (
    <div className={classes('table', props.fill && 'fill')}>
      {main && (allRows.length > 0 || toolbar) && (
        <div className="table-toolbar row">
          {toolbar ?? (
            <div className="search-box">
              <Icon icon={searchIcon} />
              <Input type="search" aria-label={`Search ${noun}`} placeholder={`Search ${noun}`} value={search}
                onChange={(q) => setParams({ q })} />
            </div>
          )}
          <span className="table-count" role="status">
            {search && `${count(rows.length)} of `}{count(allRows.length)} {allRows.length === 1 ? 'row' : 'rows'}
          </span>
          {chooser}
          <ExportButton disabled={rows.length === 0}
            onClick={props.onExport ?? (() => exportRows(label, columns, rows))} />
        </div>
      )}
      {rows.length > 0 && (
        <Grid {...props} columns={main && !toolbar ? searchable : columns} rows={rows} sort={sort}
          filterParam={main && !toolbar ? 'q' : undefined} totals={search ? undefined : props.totals}
          onSort={main ? (next) => setParams({ sort: next }) : setOwnSort} />
      )}
      {allRows.length === 0 && (props.empty ?? <Empty title={`No ${noun}`} />)}
      {allRows.length > 0 && rows.length === 0 && <Empty icon={searchIcon} title={`No ${noun} match this search`} />}
    </div>
  );
}
