// What the lists share: the period and filter in the URL, the totals, the table, and the side panel of a row.
import expand from 'icons/arrows-angle-expand.svg';
import searchIcon from 'icons/search.svg';
import { ReactNode, useLayoutEffect } from 'react';
import { Query, Source } from '../../api';
import { Button, Column, Empty, FilterBar, QueryTable } from '../../design';
import { during, linkHere, Period, setParams, useParam, usePlace } from '../../lib';
import { translateParams } from './legacy';
import { Summary } from './Summary';
import { Row } from './types';

export interface Opened { id: string; team: string; onClose(): void }

export const OpenAsPage = ({ href }: { href: string }): JSX.Element =>
  <Button small variant="ghost" icon={expand} label="Open as page" href={href} />;

export interface ListProps<T> {
  label: string;
  source: Source;
  period: Period;
  columns: Column<T>[];
  // A filter that applies besides the user's.
  scope?: string;
  with?: Query['with'];
  defaultSort?: string;
  placeholder?: string;
  controls?: ReactNode;
  // Says how to get such records. It is shown while there is no filter.
  empty: ReactNode;
  panel(opened: Opened): ReactNode;
}

const close = (): void => setParams({ open: '', team: '', span: '', tab: '' });
const rowKey = ({ team, id }: { team: string; id: string }): string => `${team}/${id}`;

export function List<T extends Row>(props: ListProps<T>): JSX.Element | null {
  const { label, source, period, scope } = props;
  const { path, query: params } = usePlace();
  const [filter, id, team] = [useParam('filter'), useParam('open'), useParam('team')];
  const translated = translateParams(params, path.length > 1 ? 'requests' : path[0] ?? '');
  useLayoutEffect(() => { if (translated) setParams(translated); });
  if (translated) return null;

  const query: Query = { from: source, ...during(period), filter: [scope, filter] };
  const noMatch = (
    <Empty icon={searchIcon} title={`No ${label.toLowerCase()} match`}
      action={<Button href={linkHere({ filter: '' })}>Clear filter</Button>}>
      Change the filter, or choose a longer period.
    </Empty>
  );
  const toolbar = <>{props.controls}<FilterBar source={source} period={period} placeholder={props.placeholder} /></>;
  return (
    <>
      <Summary label={label} query={query} period={period} />
      <QueryTable fill label={label} columns={props.columns} query={{ ...query, with: props.with }} toolbar={toolbar}
        defaultSort={props.defaultSort} empty={filter ? noMatch : props.empty} rowKey={rowKey}
        selected={id && rowKey({ team, id })} href={(row) => linkHere({ open: row.id, team: row.team, span: '' })}
        panel={id && props.panel({ id, team, onClose: close })} />
    </>
  );
}
