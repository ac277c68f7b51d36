// Loads the items of a query page by page, as the user scrolls.
import { useRef, useState } from 'react';
import { ApiError } from './http';
import { useReportIfPartial } from './partial';
import { Items, Query, runQuery } from './query';
import { asApiError, Remote, useRemote } from './useApi';

const PAGE_SIZE = 100;

export interface Pages<T> extends Remote<Items<T>> {
  loadMore(): void;
}

// The first page follows new items until the user loads a second one, or while `isPaused` returns false.
export function usePages<T>(query: Query, isPaused: () => boolean): Pages<T> {
  // `first` is the page that these items continue. They are dropped when it is replaced.
  const [more, setMore] = useState<{ first: Items<T>; all: Items<T>; error?: ApiError }>();
  const loading = useRef<Items<T>>();

  const first: Remote<Items<T>> = useRemote(JSON.stringify(query), async (signal, isPoll) => {
    if (isPoll && first.data && (extended || isPaused())) return undefined;
    return { data: await runQuery<Items<T>>({ limit: PAGE_SIZE, ...query }, signal) };
  });
  const extended = more?.first === first.data ? more : undefined;
  const current = extended?.all ?? first.data;
  useReportIfPartial(extended?.all);

  const loadMore = (): void => {
    const start = first.data;
    if (!start || !current?.next || loading.current === current) return;
    loading.current = current;
    runQuery<Items<T>>({ limit: PAGE_SIZE, ...query, cursor: current.next }).then(
      (page) => {
        const all = { ...(page.partial ? page : current), items: current.items.concat(page.items), next: page.next };
        if (loading.current === current) setMore({ first: start, all });
      },
      (error: unknown) => {
        if (loading.current === current) setMore({ first: start, all: current, error: asApiError(error) });
      },
    );
  };
  return { data: current, error: extended?.error ?? first.error, loadMore };
}

// Returns up to `most` items of a query, whatever has been loaded so far.
export async function collect<T>(query: Query, most: number, pageSize = 2000): Promise<Items<T>> {
  let all: Items<T> = { items: [] };
  do {
    const limit = Math.min(pageSize, most - all.items.length);
    const page = await runQuery<Items<T>>({ ...query, limit, cursor: all.next });
    all = { ...(page.partial ? page : all), items: all.items.concat(page.items), next: page.next };
  } while (all.next && all.items.length < most);
  return all;
}
