// The rows and sticky header of a table. Of a long list, only the rows near the viewport are in the document.
import down from 'icons/arrow-down.svg';
import up from 'icons/arrow-up.svg';
import { KeyboardEvent, memo, MouseEvent, ReactNode, useEffect, useRef } from 'react';
import { currentZone, Decimals, navigate, NONE } from '../../lib';
import { classes, Tone } from '../classes';
import { Icon } from '../Icon';
import { Precision } from '../values';
import { Column, sortName } from './columns';
import { FilterValue } from './FilterValue';
import { cellClass, usePrecisions, useRowLayout, useWidths } from './layout';
import { Selection } from './useSelection';
import { useVisibleRange } from './useVisibleRange';

const RENDER_ALL_UP_TO = 60;
const ROWS_AHEAD = 60;
const CHECK_WIDTH = 36;

export interface RowOptions<Row> {
  rowKey(row: Row): string;
  // The first column links there, and a click anywhere on the row follows it.
  href?(row: Row): string | undefined;
  // The key of the row whose details are open.
  selected?: string;
  tone?(row: Row): Tone | undefined;
}

export interface GridProps<Row> extends RowOptions<Row> {
  label: string;
  columns: Column<Row>[];
  rows: Row[];
  sort: string;
  onSort?(sort: string): void;
  // Called when the user has scrolled close to the last row.
  onNearEnd?(): void;
  // A last row that stays in view, by column id.
  totals?: Record<string, ReactNode>;
  // The URL parameter that gets the terms of the columns' `filter`. Without it, a click on a value does not filter.
  filterParam?: string;
  // Gives each row a checkbox.
  selection?: Selection<Row>;
}

const NUMBER_IN_TEXT = /( )([-+]?\$?\d\S{0,23})(?!\S)/;

// The ellipsis of a text that is too long hides a number whole, because "1…" would read as another amount.
const withWholeNumbers = (text: string): ReactNode =>
  text.split(NUMBER_IN_TEXT).map((part, i) => (i % 3 === 2 ? <span key={i} className="uncut">{part}</span> : part));

function Heading<Row>(props: { column: Column<Row>; width?: number; sort: string; onSort?(sort: string): void }): JSX.Element {
  const { column, width, sort, onSort } = props;
  const name = onSort && sortName(column);
  const order = name === undefined ? undefined
    : { [name]: 'ascending' as const, [`-${name}`]: 'descending' as const }[sort];
  const descend = order ? order === 'ascending' : column.numeric;
  const title = <span className={column.value ? 'truncate' : 'visually-hidden'}>{column.title}</span>;
  return (
    <th scope="col" aria-sort={order} style={{ width }}
      className={classes(column.numeric && 'numeric', !column.value && 'place-actions', !name && 'unsorted')}>
      {name === undefined ? title : (
        <button type="button" onClick={() => onSort?.(descend ? `-${name}` : name)}>
          {title}{order && <Icon icon={order === 'ascending' ? up : down} />}
        </button>
      )}
    </th>
  );
}

interface CheckAllProps<Row> { rows: Row[]; rowKey(row: Row): string; selection: Selection<Row> }

function CheckAll<Row>({ rows, rowKey, selection }: CheckAllProps<Row>): JSX.Element {
  const isAll = rows.every((row) => selection.chosen.has(rowKey(row)));
  const isSome = !isAll && selection.chosen.size > 0;
  return (
    <td className="check" style={{ width: CHECK_WIDTH }}>
      <label className="checkbox">
        <input type="checkbox" aria-label="Select all rows" checked={isAll}
          onChange={() => selection.set(isAll ? [] : rows)}
          ref={(box) => { if (box) box.indeterminate = isSome; }} />
      </label>
    </td>
  );
}

function followRowLink(event: MouseEvent, href: string): void {
  const isOwnAction = (event.target as Element).closest('a, button, input, select, label, dialog, .popover');
  if (isOwnAction || getSelection()?.isCollapsed === false) return;
  event.currentTarget.querySelector<HTMLElement>('th a')?.focus({ preventScroll: true });
  if (event.ctrlKey || event.metaKey) window.open(href);
  else navigate(href);
}

interface RowProps<Row> {
  row: Row;
  index: number;
  columns: Column<Row>[];
  precisions: Decimals[];
  href?: string;
  isSelected: boolean;
  tone?: Tone;
  filterParam?: string;
  isChecked: boolean;
  onCheck?: Selection<Row>['toggle'];
}

function BodyRow<Row>(props: RowProps<Row>): JSX.Element {
  const { row, index, columns, precisions, href, isSelected, tone, filterParam, isChecked, onCheck } = props;
  return (
    <tr aria-rowindex={index + 2} aria-current={isSelected || undefined}
      className={classes(href && 'linked', isChecked && 'checked', tone && `toned tone-${tone}`)}
      onClick={href === undefined ? undefined : (event) => followRowLink(event, href)}>
      {onCheck && (
        <td className="check">
          <label className="checkbox">
            <input type="checkbox" aria-label="Select" checked={isChecked} readOnly
              onClick={(event) => onCheck(row, event.shiftKey)} />
          </label>
        </td>
      )}
      {columns.map((column, i) => {
        const value = column.value?.(row);
        const shown = column.cell ? column.cell(row) : value;
        const isEmpty = shown === '' || shown === undefined || shown === null;
        const term = !isEmpty && i > 0 && filterParam && column.filter?.(row);
        let content: ReactNode = isEmpty ? column.value && <span className="muted">{NONE}</span> : shown;
        if (i > 0 && !column.cell && typeof content === 'string') content = withWholeNumbers(content);
        if (column.numeric) content = <Precision.Provider value={precisions[i]}>{content}</Precision.Provider>;
        if (term) content = <FilterValue term={term} param={filterParam}>{content}</FilterValue>;
        const common = {
          className: cellClass(column, i),
          title: !column.numeric && typeof value === 'string' ? value.slice(0, 500) : undefined,
        };
        if (i > 0) return <td key={column.id} data-title={column.title} {...common}>{content}</td>;
        return <th key={column.id} scope="row" {...common}>{href ? <a href={href}>{content}</a> : content}</th>;
      })}
    </tr>
  );
}
const MemoRow = memo(BodyRow) as typeof BodyRow;

function moveFocus(event: KeyboardEvent): void {
  const row = (event.target as Element).matches('th > a') ? (event.target as Element).closest('tr') : null;
  const next = { ArrowDown: row?.nextElementSibling, ArrowUp: row?.previousElementSibling }[event.key];
  const link = next?.querySelector<HTMLElement>('th > a');
  if (!link) return;
  event.preventDefault();
  link.focus();
}

export function Grid<Row>(props: GridProps<Row>): JSX.Element {
  const { label, columns, rows, sort, onSort, onNearEnd, totals, selection } = props;
  const scroller = useRef<HTMLDivElement>(null);
  const { asCards, rowHeight } = useRowLayout(columns);
  const visible = useVisibleRange(scroller, rows.length, rowHeight);
  const [start, end] = rows.length > RENDER_ALL_UP_TO ? visible : [0, rows.length];
  const isNearEnd = rows.length - end <= (start > 0 ? ROWS_AHEAD : 0);
  useEffect(() => { if (isNearEnd) onNearEnd?.(); }, [isNearEnd, onNearEnd]);
  useEffect(() => {
    scroller.current?.querySelector('tr[aria-current] > th')?.scrollIntoView({ block: 'nearest' });
  }, [props.selected]);
  const spacer = (n: number): ReactNode => n > 0 && <tr aria-hidden style={{ height: n * rowHeight }} />;
  const precisions = usePrecisions(columns, rows);
  const checkWidth = selection ? CHECK_WIDTH : 0;
  const { widths, least } = useWidths(scroller, columns, checkWidth);
  const minWidth = asCards ? 0 : least + checkWidth;
  return (
    <div ref={scroller} className="table-scroller" tabIndex={0} role="group" aria-label={`${label} table`}>
      <table aria-label={label} aria-rowcount={onNearEnd ? -1 : rows.length + 1} style={{ minWidth }}
        className={asCards ? 'as-cards' : 'as-rows'}>
        <thead>
          <tr>
            {selection && <CheckAll rows={rows} rowKey={props.rowKey} selection={selection} />}
            {columns.map((column, i) => <Heading key={column.id} column={column} width={widths[i]} sort={sort} onSort={onSort} />)}
          </tr>
        </thead>
        {/* Memoized rows hold formatted times, so they start over in another zone. */}
        <tbody key={currentZone()} onKeyDown={moveFocus}>
          {spacer(start)}
          {rows.slice(start, end).map((row, i) => {
            const key = props.rowKey(row);
            return (
              <MemoRow key={key} row={row} index={start + i} columns={columns} precisions={precisions}
                href={props.href?.(row)} isSelected={key === props.selected} tone={props.tone?.(row)}
                filterParam={props.filterParam} isChecked={selection?.chosen.has(key) ?? false}
                onCheck={selection?.toggle} />
            );
          })}
          {spacer(rows.length - end)}
        </tbody>
        {totals && (
          <tfoot>
            <tr>
              {columns.map((column, i) => (i === 0
                ? <th key={column.id} scope="row">{totals[column.id] ?? 'Total'}</th>
                : <td key={column.id} data-title={column.title} className={cellClass(column, i)}>
                  <Precision.Provider value={precisions[i]}>{totals[column.id]}</Precision.Provider>
                </td>))}
            </tr>
          </tfoot>
        )}
      </table>
    </div>
  );
}
