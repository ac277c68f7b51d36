// What a table's column is, and how complete lists are sorted and searched in the browser.
import { ReactNode } from 'react';
import { CsvValue, Decimals } from '../../lib';

export interface Column<Row> {
  id: string;
  title: string;
  // The plain value, for sorting, searching and export. A column without it, such as one of buttons, takes no part.
  value?(row: Row): CsvValue;
  // What the cell shows, if not the value.
  cell?(row: Row): ReactNode;
  // Aligns to the right, and sorts by number with the largest first.
  numeric?: boolean;
  // The precision of its amounts, if it must not depend on their sizes, as in a price list.
  decimals?: Decimals;
  // Pixels. Text columns without a width share the remaining space.
  width?: number;
  // What such a text column adds to the width below which the table scrolls, and the least for the first. The default is 140.
  minWidth?: number;
  // It grows rather than cut a value. So does any column of numbers, amounts, times or statuses.
  isWhole?: boolean;
  // It holds long texts. While it is shown, the other columns take their `tightWidth`, if they have one.
  wantsRoom?: boolean;
  tightWidth?: number;
  // The width that these rows need, if it is more than usual. The column then wants room.
  widthFor?(rows: Row[]): number | undefined;
  // On a phone a row is a card, in which a narrow column takes half a line and any other a whole line. This overrides
  // that. Use `none` only if the row's details have the value.
  phone?: 'half' | 'line' | 'none';
  // It is shown only after the user chooses it. A function decides that from the loaded rows.
  hidden?: boolean | ((rows: Row[]) => boolean);
  // The filter term that a click on the value adds. It must match this row.
  filter?(row: Row): string | undefined;
  // The name in the URL's `sort`, which defaults to `id`, or false if the column cannot be sorted.
  sort?: string | false;
  // The column's title in exports, if `value` has a unit that the title does not name.
  exportTitle?: string;
}

export function sortName<Row>(column: Column<Row>): string | undefined {
  return column.sort === false || !column.value ? undefined : column.sort ?? column.id;
}

const collator = new Intl.Collator('en', { numeric: true });

// `sort` is a column's name, after a minus sign for descending order.
export function sortRows<Row>(rows: Row[], columns: Column<Row>[], sort: string): Row[] {
  const column = columns.find((candidate) => sortName(candidate) === sort.replace(/^-/, ''));
  if (!column) return rows;
  const sign = sort.startsWith('-') ? -1 : 1;
  const compare = (a: CsvValue, b: CsvValue): number => (column.numeric ?? typeof a === 'number'
    ? Number(a ?? -Infinity) - Number(b ?? -Infinity) || 0
    : collator.compare(String(a ?? ''), String(b ?? '')));
  return [...rows].sort((a, b) => sign * compare(column.value?.(a), column.value?.(b)));
}

// Splits at spaces outside quotes. Inside quotes, "" stands for a quote.
export function splitWords(line: string): string[] {
  return [...line.matchAll(/(?:[^\s"]|"[^"]*")+/g)]
    .map(([word = '']) => word.replace(/"((?:[^"]|"")*)"/g, (_, inner: string) => inner.replaceAll('""', '"')));
}

function matchesPattern(text: string, pattern: string): boolean {
  const [head = '', ...parts] = pattern.split('*');
  const tail = parts.pop();
  if (tail === undefined) return text === head;
  let at = text.startsWith(head) ? head.length : Infinity;
  for (const part of parts) at = text.includes(part, at) ? text.indexOf(part, at) + part.length : Infinity;
  return at + tail.length <= text.length && text.endsWith(tail);
}

function rowTest<Row>(word: string, columns: Column<Row>[]): (row: Row) => boolean {
  const textOf = (column: Column<Row>, row: Row): string => String(column.value?.(row) ?? '').toLowerCase();
  const [, name, operator, wanted = ''] = /^([\w.-]+)(!=|>=|<=|[=<>])(.*)$/.exec(word) ?? [];
  const column = columns.find(({ id }) => id === name);
  if (!column) return (row) => columns.some((any) => textOf(any, row).includes(word));
  return (row) => {
    const text = textOf(column, row);
    if (operator === '=' || operator === '!=') return matchesPattern(text, wanted) === (operator === '=');
    const [a, b] = [Number(text), Number(wanted)];
    return { '<': a < b, '<=': a <= b, '>': a > b, '>=': a >= b }[operator ?? ''] ?? false;
  };
}

// A search consists of words that a row must contain, and terms such as `team=search*` or `used>=80`.
export function searchRows<Row>(rows: Row[], columns: Column<Row>[], search: string): Row[] {
  const tests = splitWords(search.toLowerCase()).map((word) => rowTest(word, columns));
  return tests.length === 0 ? rows : rows.filter((row) => tests.every((test) => test(row)));
}
