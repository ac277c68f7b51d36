// A count and the list behind it come from one selection, so that they cannot disagree.
import { allOf, Group, Query } from '../../../api';
import { Column } from '../../../design';
import { count, during, link, Period } from '../../../lib';

export interface Selection { from: 'attempts' | 'requests'; period: Period; filter: string[] }

export const REFRESH = { every: 15_000 };

export const narrow = (all: Selection, ...terms: string[]): Selection => ({ ...all, filter: [...all.filter, ...terms] });

export const queryOf = ({ from, period, filter }: Selection): Query => ({ from, ...during(period), filter });

export const listOf = ({ from, period, filter }: Selection): string =>
  link(['requests'], { from: from === 'attempts' ? from : '', filter: allOf(...filter), ...period.params });

export const Counted = ({ n, of }: { n: Group[string]; of: Selection }): JSX.Element =>
  <a className="counted" href={listOf(of)}>{count(Number(n ?? 0))}</a>;

export const countColumn = (title: string, select: (group: Group) => Selection): Column<Group> => ({
  id: 'count', title, numeric: true, value: (group) => Number(group.count),
  cell: (group) => <Counted n={group.count} of={select(group)} />,
});
