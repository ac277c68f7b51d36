// A table over the query API. The server sorts, counts and exports, so nothing depends on which rows are loaded.
import download from 'icons/download.svg';
import { ReactNode, useEffect, useRef } from 'react';
import { collect, Query, useItems, usePages } from '../../api';
import { count, plural, setParams, useParam, useStable } from '../../lib';
import { Button } from '../Button';
import { classes } from '../classes';
import { Caveats, Empty, Loading } from '../feedback';
import { Menu, MenuItem } from '../overlay/Popover';
import { Neighbors } from '../overlay/Stepper';
import { toast } from '../overlay/Toasts';
import { Column } from './columns';
import { Grid, RowOptions } from './Grid';
import { ExportButton, exportRows, useColumnChoice } from './tools';
import { useSelection } from './useSelection';

const MOST_EXPORTED = 100_000;
const MOST_SELECTED = 1000;

export interface QueryTableProps<Row> extends RowOptions<Row> {
  label: string;
  // Keep this array constant, so that scrolling renders only new rows. A column's `sort` or `id` is a query field.
  columns: Column<Row>[];
  query: Query;
  defaultSort?: string;
  // Controls at the start of the toolbar, such as a FilterBar.
  toolbar?: ReactNode;
  empty?: ReactNode;
  fill?: boolean;
  // The SidePanel of the selected row. It gets buttons that step through the rows.
  panel?: ReactNode;
  // Lets the user select rows, and returns the buttons that act on them.
  bulk?(rows: Row[], columns: Column<Row>[]): ReactNode;
  // Exports besides the CSV file of the visible columns. `query` has the table's order.
  exports?(query: Query, columns: Column<Row>[]): MenuItem[];
}

export function QueryTable<Row>(props: QueryTableProps<Row>): JSX.Element {
  const { label, defaultSort = '-start' } = props;
  const sort = useParam('sort') || defaultSort;
  const query = { ...props.query, sort: [sort] };
  const root = useRef<HTMLDivElement>(null);
  // Rows must not move while the user points at one, reads its details or selects some.
  const isPaused = (): boolean =>
    Boolean(props.selected) || chosen.length > 0 || root.current?.querySelector('tbody:hover') instanceof Element;
  const pages = usePages<Row>(query, isPaused);
  const { items, next } = pages.data ?? {};
  const [columns, chooser] = useColumnChoice(label, props.columns, items);
  const selection = useSelection(JSON.stringify(props.query), items ?? [], props.rowKey);
  const chosen: Row[] = [...selection.chosen.values()];
  // Counting can take longer than the first page, so it has a query of its own.
  const counted = useItems(next ? { ...props.query, with: undefined, limit: 1, total: true } : null).data;
  const total = next ? counted?.total : items?.length;

  const open = items?.findIndex((row) => props.rowKey(row) === props.selected) ?? -1;
  const [previous, following] = [open - 1, open + 1].map((i) => items?.[i]).map((row) => row && props.href?.(row));
  const isLastOpen = open >= 0 && !following && Boolean(next);
  const loadMore = useStable(() => pages.loadMore(), isLastOpen);
  useEffect(() => { if (isLastOpen) void loadMore(); }, [isLastOpen, loadMore]);

  const exportAll = async (): Promise<void> => {
    const all = await collect<Row>(query, MOST_EXPORTED);
    exportRows(label, columns, all.items);
    const cut = `The file has only the first ${count(MOST_EXPORTED)} rows. Narrow the period or filter.`;
    if (all.next) toast(cut, 'warn');
    else if (all.partial) toast(`The file is incomplete. ${all.warning ?? ''}`, 'warn');
  };
  const selectAll = async (): Promise<void> => {
    const all = await collect<Row>(query, MOST_SELECTED);
    selection.set(all.items);
    if (all.partial) toast(`The selection may be incomplete. ${all.warning ?? ''}`, 'warn');
  };
  const selectable = Math.min(total ?? 0, MOST_SELECTED);
  const exports = props.exports?.(query, columns);
  const table = (
    <div ref={root} className={classes('table', props.fill && 'fill')}>
      <div className="table-toolbar row">
        {props.toolbar}
        <span className="table-count" role="status" aria-busy={total === undefined && !pages.error}>
          {total !== undefined && `${next && counted?.partial ? 'At least ' : ''}${plural(total, 'row')}`}
        </span>
        {!items && pages.error?.status === 400 && sort !== defaultSort && (
          <Button small onClick={() => setParams({ sort: '' })}>Reset order</Button>
        )}
        {chooser}
        {exports ? (
          <Menu label="Export" button={{ icon: download, label: 'Export', variant: 'ghost', disabled: !items?.length }}
            items={[{ label: 'CSV', run: exportAll }, ...exports]} />
        ) : <ExportButton disabled={!items?.length} onClick={exportAll} />}
      </div>
      <Caveats of={pages} />
      {items && items.length > 0 && (
        <Grid {...props} key={JSON.stringify(query)} columns={columns} rows={items} sort={sort}
          filterParam="filter" selection={props.bulk && selection}
          onSort={(to) => setParams({ sort: to })} onNearEnd={next ? pages.loadMore : undefined} />
      )}
      {items?.length === 0 && (props.empty ?? <Empty title="Nothing matches in this period" />)}
      {!items && !pages.error && <Loading />}
      {chosen.length > 0 && (
        <div className="table-selection row" role="group" aria-label="Selection">
          <strong role="status">{count(chosen.length)} selected</strong>
          {next && chosen.length < selectable && (
            <Button small variant="ghost" onClick={selectAll}>
              Select {selectable === total ? 'all' : 'the first'} {count(selectable)}
            </Button>
          )}
          <Button small variant="ghost" className="table-selection-clear" onClick={() => selection.set([])}>
            Clear
          </Button>
          {props.bulk?.(chosen, columns)}
        </div>
      )}
    </div>
  );
  const neighbors = open < 0 ? undefined : { previous, next: following };
  return <>{table}<Neighbors.Provider value={neighbors}>{props.panel}</Neighbors.Provider></>;
}
