// How a table's columns are laid out: side by side, or on a phone as the lines of a card.
import { RefObject, useLayoutEffect, useMemo, useState } from 'react';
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

const widthOf = <Row>(column: Column<Row>): number | undefined =>
  column.width ?? (column.numeric ? 108 : undefined);

const TEXT_WIDTH = 140;
const NARROWEST_TEXT = 84;
const WIDEST_WHOLE = 360;
const CELL_PADDING = 14;

const titleWidth = ({ title }: { title: string }): number => 26 + 6.5 * title.length;

// Returns the columns' widths in a table that has this much room, and undefined for those that share the rest. `needed` has the
// widths that whole values have been found to need.
function fitWidths<Row>(columns: Column<Row>[], needed: Record<string, number>, room: number): { widths: (number | undefined)[]; least: number } {
  const sum = (widths: number[]): number => widths.reduce((a, b) => a + b, 0);
  const usual = columns.map((column) => Math.max(widthOf(column) ?? column.minWidth ?? TEXT_WIDTH, needed[column.id] ?? 0));
  if (sum(usual) <= room) {
    return { widths: columns.map((column, i) => (widthOf(column) === undefined && !needed[column.id] ? undefined : usual[i])), least: sum(usual) };
  }
  // Texts make room, so that the edge of the table does not cut an amount.
  const tight = columns.map((column, i) => (column.numeric || !column.value ? usual[i] ?? 0
    : Math.min(usual[i] ?? 0, Math.max(needed[column.id] ?? 0, i === 0 ? column.minWidth ?? TEXT_WIDTH : NARROWEST_TEXT, titleWidth(column)))));
  if (sum(tight) <= room) {
    const share = (room - sum(tight)) / (sum(usual) - sum(tight));
    return { widths: tight.map((width, i) => Math.floor(width + share * ((usual[i] ?? 0) - width))), least: 0 };
  }
  // The table scrolls. Its edge, or that of the buttons which stay in view, then lies between two columns.
  let rest = room - (columns[columns.length - 1]?.value ? 0 : tight[tight.length - 1] ?? 0);
  let shown = 0;
  for (; (tight[shown] ?? Infinity) <= rest; shown++) rest -= tight[shown] ?? 0;
  const takers = columns.slice(0, shown).filter((column, i) => i === 0 || !column.numeric);
  const widths = columns.map((column, i) => (tight[i] ?? 0) + (takers.includes(column) ? rest / takers.length : 0));
  return { widths, least: sum(widths) };
}

const WHOLE_CELLS = ':is(tbody, tfoot) :is(.numeric, .whole, .place-status, :is(td, th):has(.figure, .meter))';

// Watches the table's room, and widens each column in which a whole value does not fit.
export function useWidths<Row>(scroller: RefObject<HTMLElement>, columns: Column<Row>[], extra: number): ReturnType<typeof fitWidths> {
  const [room, setRoom] = useState(Infinity);
  const [needed, setNeeded] = useState<Record<string, number>>({});
  useLayoutEffect(() => {
    const element = scroller.current;
    if (!element) return undefined;
    const measure = (): void => setRoom(element.clientWidth || Infinity);
    // A change of the layout inside the observer would be reported as an error.
    const observer = new ResizeObserver(() => requestAnimationFrame(measure));
    observer.observe(element);
    measure();
    return () => observer.disconnect();
  }, [scroller]);
  // Any render can bring other rows. The widths only grow, so this comes to an end.
  // eslint-disable-next-line react-hooks/exhaustive-deps
  useLayoutEffect(() => {
    const grown = { ...needed };
    scroller.current?.querySelectorAll<HTMLTableCellElement>(`.as-rows ${WHOLE_CELLS}`).forEach((cell) => {
      const id = columns[cell.cellIndex - (extra > 0 && !cell.closest('tfoot') ? 1 : 0)]?.id;
      if (id && cell.scrollWidth > cell.clientWidth) grown[id] = Math.min(WIDEST_WHOLE, Math.max(grown[id] ?? 0, cell.scrollWidth + CELL_PADDING));
    });
    if (JSON.stringify(grown) !== JSON.stringify(needed)) setNeeded(grown);
  });
  return fitWidths(columns, needed, room - extra);
}

// Where a card has a column other than the first.
function placeOf<Row>(column: Column<Row>): 'actions' | 'status' | 'half' | 'line' | 'none' {
  if (!column.value) return 'actions';
  if (column.title === 'Status') return 'status';
  return column.phone ?? ((widthOf(column) ?? Infinity) <= WIDEST_HALF_LINE ? 'half' : 'line');
}

export const cellClass = <Row>(column: Column<Row>, index: number): string =>
  classes(column.numeric && 'numeric', column.isWhole && 'whole', index > 0 && `place-${placeOf(column)}`);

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
