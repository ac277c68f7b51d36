// Filter inputs for tables. A filter consists of words that a row must contain and of terms such as column=value,
// column!=value and column>number. Values may contain *. Quote a value that has spaces, and write "" for a quote.
import m, { Children } from 'mithril';
import { setParams, param } from '../place';

export interface Filtered<R> { name: string; value(row: R): string | number }
type Test<R> = (row: R) => boolean;

export const wordsOf = (line: string): string[] => [...line.matchAll(/(?:[^\s"]|"[^"]*")+/g)]
  .map(([word = '']) => word.replace(/"((?:[^"]|"")*)"/g, (_, inner: string) => inner.replace(/""/g, '"')));
export const quoted = (word: string): string => `"${word.replace(/"/g, '""')}"`;

function pattern(text: string): RegExp {
  return new RegExp(`^${text.split('*').map((s) => s.replace(/[.*+?^${}()|[\]\\]/g, '\\$&')).join('.*')}$`, 'i');
}

function test<R>(word: string, columns: Filtered<R>[]): Test<R> {
  const parts = /^([\w.-]+)(!=|=|>|<)(.*)$/.exec(word);
  const [, name, op, wanted = ''] = parts ?? [];
  const column = columns.find((c) => c.name === name);
  if (!column) {
    const text = word.toLowerCase();
    return (row) => columns.some((c) => String(c.value(row)).toLowerCase().includes(text));
  }
  const like = pattern(wanted);
  if (op === '>') return (row) => Number(column.value(row)) > Number(wanted);
  if (op === '<') return (row) => Number(column.value(row)) < Number(wanted);
  return (row) => like.test(String(column.value(row))) === (op === '=');
}

export function filter<R>(rows: R[], columns: Filtered<R>[], line: string): R[] {
  const tests = wordsOf(line).filter((w) => w !== '').map((w) => test(w, columns));
  return rows.filter((row) => tests.every((t) => t(row)));
}

export function FilterLine<R>(id: string, what: string, columns: Filtered<R>[], left: string): Children {
  return m('div.filter', [
    m('label', { for: id }, `Filter ${what}`),
    m('input', {
      id, type: 'search', value: param('q'), spellcheck: false, autocomplete: 'off', 'aria-describedby': `${id}-hint`,
      placeholder: `words, ${columns[0]?.name ?? 'name'}=value, column>number`,
      oninput: (e: Event) => setParams({ q: (e.target as HTMLInputElement).value }),
    }),
    m('span.quiet', { id: `${id}-hint`, role: 'status' }, left),
  ]);
}

let draft: { at: string; text: string } | null = null; // Preserves typed text across live redraws.

// A filter input for server-side searches. It submits on Enter, not on every keystroke.
export function SearchLine(id: string, what: string, hint: string): Children {
  return [
    m('div.filter', [
      m('label', { for: id }, `Filter ${what}`),
      m('input', {
        id, type: 'search', value: draft?.at === location.hash ? draft.text : param('q'), spellcheck: false, autocomplete: 'off', 'aria-describedby': `${id}-hint`,
        oninput: (e: Event) => { draft = { at: location.hash, text: (e.target as HTMLInputElement).value }; },
        onchange: (e: Event) => { draft = null; setParams({ q: (e.target as HTMLInputElement).value, after: '' }); },
      }),
    ]),
    m('p.hint', { id: `${id}-hint` }, hint),
  ];
}
