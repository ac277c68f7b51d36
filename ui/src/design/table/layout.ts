// How a table's columns are laid out: side by side, or on a phone as the lines of a card.
import { useMemo } from 'react';
import { createStore, Decimals, decimalsOf, useStable, useStore } from '../../lib';
import { classes } from '../classes';
import { Column } from './columns';

// table.css has the same heights.
const ROW_HEIGHT = 38;
const CARD_HEADING_HEIGHT = 43;
const CARD_LINE_HEIGHT = 22;
const WIDEST_HALF_LINE = 124;

const phoneQuery = matchMedia('(max-width: 600px)');
const isPhone = createStore(phoneQuery.matches);
phoneQuery.addEventListener('change', () => isPhone.set(phoneQuery.matches));

export const widthOf = <Row>(column: Column<Row>): number | undefined =>
  column.width ?? (column.numeric ? 108 : undefined);

// Where a card has a column other than the first.
function placeOf<Row>(column: Column<Row>): 'actions' | 'status' | 'half' | 'line' | 'none' {
  if (!column.value) return 'actions';
  if (column.title === 'Status') return 'status';
  return column.phone ?? ((widthOf(column) ?? Infinity) <= WIDEST_HALF_LINE ? 'half' : 'line');
}

export const cellClass = <Row>(column: Column<Row>, index: number): string =>
  classes(column.numeric && 'numeric', index > 0 && `place-${placeOf(column)}`);

// All rows of a table are equally high, so that scroll positions can be computed.
export function useRowLayout<Row>(columns: Column<Row>[]): { asCards: boolean; rowHeight: number } {
  const asCards = useStore(isPhone);
  const places = columns.slice(1).map(placeOf);
  const placed = (wanted: string): number => places.filter((place) => place === wanted).length;
  const lines = placed('line') + Math.ceil(placed('half') / 2);
  return { asCards, rowHeight: asCards ? CARD_HEADING_HEIGHT + lines * CARD_LINE_HEIGHT : ROW_HEIGHT };
}

// Returns each column's precision. The array changes only with its content, so that rows need not render again.
export function usePrecisions<Row>(columns: Column<Row>[], rows: Row[]): Decimals[] {
  const found = useMemo(() => columns.map((column) =>
    column.decimals ?? decimalsOf(column.numeric ? rows.map((row) => column.value?.(row)) : [])), [columns, rows]);
  return useStable(found, found.join());
}
