// Reads the content of a list's rows, and exports it.
import { collect, Items, Query, term } from '../../api';
import { Column, exportRows, toast } from '../../design';
import { count, saveFile, stringifyLossless } from '../../lib';
import { Row } from './types';

const MOST_EXPORTED = 10_000;
// Content can be large, and one response is limited.
const PAGE_SIZE = 100;

export const rowKey = ({ team, id }: { team: string; id: string }): string => `${team}/${id}`;

const withContent = (query: Query): Query => ({ ...query, with: [...query.with ?? [], 'content'] });

// Returns those of the rows that are still stored, in the same order.
export async function loadContent<T extends Row>(query: Query, rows: T[]): Promise<T[]> {
  const found = new Map<string, T>();
  for (let at = 0; at < rows.length; at += PAGE_SIZE) {
    const part = rows.slice(at, at + PAGE_SIZE);
    const oneOf = (field: 'id' | 'team'): string =>
      `${field}=(${[...new Set(part.map((row) => term('', row[field], '')))].join(',')})`;
    const since = String(Math.floor(Math.min(...part.map((row) => row.at_us)) / 1000));
    const { from, with: more } = query;
    const page = await collect<T>(withContent({ from, with: more, since, filter: [oneOf('id'), oneOf('team')] }),
      MOST_EXPORTED, PAGE_SIZE);
    if (page.partial) throw new Error(`Not all content could be read. ${page.warning ?? ''}`);
    for (const row of page.items) found.set(rowKey(row), row);
  }
  return rows.flatMap((row) => found.get(rowKey(row)) ?? []);
}

export type Format = 'csv' | 'jsonl';

const cellOf = (value: unknown): string | undefined =>
  (typeof value === 'string' ? value : stringifyLossless(value ?? undefined) || undefined);

// CSV has the table's columns, with the whole input and output in place of their previews. JSON Lines has every field.
export function saveContent<T extends Row>(label: string, columns: Column<T>[], rows: T[], format: Format): void {
  if (format === 'jsonl') {
    const lines = rows.map((row) => `${stringifyLossless(row)}\n`);
    saveFile(`${label.toLowerCase()}.jsonl`, new Blob(lines, { type: 'application/x-ndjson' }));
  } else {
    exportRows<T>(label, [
      { id: 'id', title: 'ID', value: (row) => row.id },
      ...columns.filter(({ id }) => id !== 'id' && !id.endsWith('_preview')),
      { id: 'input', title: 'Input', value: (row) => cellOf(row.input) },
      { id: 'output', title: 'Output', value: (row) => cellOf(row.output) },
    ], rows);
  }
  if (rows.every((row) => (row.input ?? row.output ?? '') === '')) {
    toast('These rows have no content. It has expired, or their team does not have record_content.', 'warn');
  }
}

export async function exportContent<T extends Row>(label: string, columns: Column<T>[], query: Query,
  format: Format): Promise<void> {
  const all: Items<T> = await collect<T>(withContent(query), MOST_EXPORTED, PAGE_SIZE);
  saveContent(label, columns, all.items, format);
  if (all.next) toast(`The file has only the first ${count(MOST_EXPORTED)} rows. Narrow the period or filter.`, 'warn');
  else if (all.partial) toast(`The file is incomplete. ${all.warning ?? ''}`, 'warn');
}
