// An input for the query language, which suggests fields and their most frequent values. It sets `filter` in the URL.
import funnel from 'icons/funnel.svg';
import clear from 'icons/x-lg.svg';
import { KeyboardEvent, useEffect, useState } from 'react';
import { apiPath, Paged, Source, term, useApi } from '../../api';
import { count, Period, setParams, useParam } from '../../lib';
import { Button } from '../Button';
import { Icon } from '../Icon';
import { Suggestion, useCombobox, useSettled } from './suggestions';

interface QueryField { name: string; type: string }

const MOST_SUGGESTIONS = 9;
const COMMON_FIELDS = ['error', 'team', 'model', 'user', 'status', 'latency', 'cost', 'name', 'tag', 'value'];
const UNLISTED_VALUES = ['id', 'trace', 'parent', 'input', 'output', 'text', 'message', 'comment'];
const EXAMPLES: Record<string, string[]> =
  { boolean: ['true', 'false'], duration: ['1s', '5s'], amount: ['0.01', '1'] };
const LAST_TERM = /(?:^|[\s(])(([\w.]*)(?:(!=|>=|<=|[=<>])([^\s"()]*))?)$/;

function rank({ name }: QueryField): number {
  const index = COMMON_FIELDS.indexOf(name);
  return index < 0 ? COMMON_FIELDS.length : index;
}

// `accept` takes the new text, and whether it now ends in a complete term.
function useSuggestions(source: Source, period: Period | undefined, text: string | null,
  accept: (text: string, complete: boolean) => void): Suggestion[] {
  const [, last, name = '', operator, prefix = ''] = LAST_TERM.exec(text ?? '"') ?? [];
  const fieldsPath = text === null ? null : apiPath(['query', 'fields'], { from: source });
  const fields = useApi<Paged<QueryField>>(fieldsPath, { every: 0 }).data?.items ?? [];
  const type = fields.find((field) => field.name === name)?.type ?? (name.includes('.') ? 'text' : '');
  const listsValues = operator?.endsWith('=') && /text|list|number/.test(type) && !UNLISTED_VALUES.includes(name);
  const params =
    { from: source, field: name, prefix, since: period?.since, until: period?.until, limit: MOST_SUGGESTIONS };
  const valuesPath = listsValues ? apiPath(['query', 'values'], params) : null;
  const isSettled = useSettled(valuesPath) === valuesPath;
  const values = useApi<Paged<{ value: string | number; count: number }>>(isSettled ? valuesPath : null, { every: 0 });

  if (text === null || last === undefined) return [];
  const before = text.slice(0, text.length - last.length);
  if (operator === undefined) {
    return fields.filter((field) => field.name.includes(name.toLowerCase())).sort((a, b) => rank(a) - rank(b))
      .slice(0, MOST_SUGGESTIONS).map((field) => {
        const start = field.name.includes('.') ? field.name.replace(/\..*/, '.')
          : field.name + (/duration|amount|time/.test(field.type) ? '>' : '=');
        return { label: field.name, note: field.type, choose: () => accept(before + start, false) };
      });
  }
  const found = values.data?.items
    ?? (EXAMPLES[type] ?? []).filter((value) => value.startsWith(prefix)).map((value) => ({ value, count: 0 }));
  return found.map((item) => ({
    label: String(item.value),
    note: item.count > 0 ? count(item.count) : '',
    choose: () => accept(before + term(name, item.value, operator), true),
  }));
}

export interface FilterBarProps { source: Source; period?: Period; placeholder?: string }

export function FilterBar({ source, period, placeholder }: FilterBarProps): JSX.Element {
  const applied = useParam('filter');
  const [text, setText] = useState(applied);
  const [isOpen, setOpen] = useState(false);
  useEffect(() => setText(applied), [applied]);

  const apply = (filter: string): void => {
    setText(filter.trim());
    setOpen(false);
    setParams({ filter: filter.trim() }, { push: true });
  };
  const accept = (next: string, complete: boolean): void => (complete ? apply(next) : setText(next));
  const combobox = useCombobox(text, useSuggestions(source, period, isOpen ? text : null, accept));
  const onKeyDown = (event: KeyboardEvent): void => {
    if (combobox.onKeyDown(event)) return;
    if (event.key === 'Enter') apply(text);
    if (event.key === 'ArrowDown') setOpen(true);
    if (event.key === 'Escape' && isOpen) {
      event.preventDefault();
      setOpen(false);
    }
  };
  return (
    <div className="search-box filter-bar">
      <Icon icon={funnel} />
      <input className="control" aria-label="Filter" autoComplete="off" spellCheck={false} value={text}
        {...combobox.input}
        placeholder={placeholder ?? 'Filter, such as error=true model=gpt-6* latency>2s'}
        onChange={(event) => { setText(event.target.value); setOpen(true); }}
        onClick={() => setOpen(true)} onBlur={() => setOpen(false)} onKeyDown={onKeyDown} />
      <span className="search-box-end">
        {text.trim() !== applied && <Button small onClick={() => apply(text)}>Apply</Button>}
        {applied && <Button small variant="ghost" icon={clear} label="Clear filter" onClick={() => apply('')} />}
      </span>
      {combobox.list}
    </div>
  );
}
