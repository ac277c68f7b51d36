// A value in a table that filters the table when it is clicked. With a keyboard, the filter is typed instead.
import { MouseEvent, ReactNode } from 'react';
import { allOf } from '../../api';
import { place, setParams } from '../../lib';

// Adds a term to the filter in the URL, unless it is there already.
export function addFilter(term: string, param = 'filter'): void {
  const filter = place().query.get(param) ?? '';
  if (!/\b(or|not)\b/i.test(filter) && ` ${filter} `.includes(` ${term} `)) return;
  setParams({ [param]: param === 'filter' ? allOf(filter, term) : `${filter} ${term}`.trim() }, { push: true });
}

export interface FilterValueProps { term: string; param?: string; children: ReactNode }

export function FilterValue({ term, param, children }: FilterValueProps): JSX.Element {
  const click = (event: MouseEvent): void => {
    if (getSelection()?.isCollapsed !== false) addFilter(term, param);
    event.stopPropagation();
  };
  return <span className="filter-value" title={`Filter by ${term}`} onClick={click}>{children}</span>;
}
