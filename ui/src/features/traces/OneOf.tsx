// Finds a trace or session by its ID. Clients choose these IDs, so several teams may have the same one.
import searchIcon from 'icons/search.svg';
import { ReactNode } from 'react';
import { Items, Query, Remote, term, useItems } from '../../api';
import { Button, Empty, Loaded } from '../../design';
import { linkHere } from '../../lib';
import { Row } from './types';

export interface One<T> { found: Remote<Items<T>>; item?: T }

export function useOne<T>(query: Pick<Query, 'from' | 'with'>, id: string, team: string): One<T> {
  const found = useItems<T>({ ...query, filter: [term('id', id), team && term('team', team)] });
  return { found, item: found.data?.items.length === 1 ? found.data.items[0] : undefined };
}

export function OneOf<T extends Row>(props: One<T> & { noun: string; children(item: T): ReactNode }): JSX.Element {
  const { found, item, noun, children } = props;
  const otherwise = (items: T[]): JSX.Element => (items.length === 0 ? (
    <Empty icon={searchIcon} title={`This ${noun} was not found`}>
      It may have expired or been erased. If it was sent just now, it will appear here in a moment.
    </Empty>
  ) : (
    <Empty icon={searchIcon} title={`Several teams have a ${noun} with this ID`}
      action={items.map(({ team }) => <Button key={team} href={linkHere({ team })}>{team}</Button>)} />
  ));
  return <Loaded of={found}>{({ items }) => (item ? children(item) : otherwise(items))}</Loaded>;
}
