// Loads data for a component, and keeps it current while the tab is visible.
import { useLayoutEffect, useRef, useState } from 'react';
import { createStore } from '../lib/store';
import { call, Paged, withParam } from './client';
import { ApiError, messageOf } from './http';
import { useReportIfPartial } from './partial';

export interface Remote<T> {
  // Undefined until the first response. After a failed refresh it is the last good value, and `error` is set.
  data?: T;
  error?: ApiError;
  // The data is this node's own copy, because the cluster has no quorum.
  stale?: boolean;
}

export interface Polling {
  // Milliseconds between refreshes, or 0 to load again only after a change.
  every?: number;
  // Cancels a running request, and keeps the data. It loads again when the pause ends.
  isPaused?: boolean;
}

type Loader<T> = (signal: AbortSignal, isPoll: boolean) => Promise<Remote<T> | undefined>;

const changes = createStore(0);

// Reloads everything that is displayed. Call it after a change.
export const refreshAll = (): void => changes.set(changes.get() + 1);

// A slow query is repeated less often, so that an open tab never keeps a node busy.
const IDLE_FACTOR = 15;
const NOTHING: Remote<never> = {};

export const asApiError = (error: unknown): ApiError =>
  (error instanceof ApiError ? error : new ApiError(0, 'unknown', messageOf(error)));

// A new `key` discards the data and loads again; null loads nothing. `load` may return undefined to change nothing.
export function useRemote<T>(key: string | null, load: Loader<T>, { every = 5000, isPaused }: Polling = {}): Remote<T> {
  const [state, setState] = useState<Remote<T> & { key: string }>();
  const latest = useRef(load);
  latest.current = load;

  // A layout effect sends the request before the browser draws the screen, so that both happen at once.
  useLayoutEffect(() => {
    if (key === null || isPaused) return undefined;
    let running = new AbortController();
    let timer = 0;
    let due = false;
    let tookBefore = 0;
    const run = async (isPoll = false): Promise<void> => {
      running.abort();
      clearTimeout(timer);
      due = false;
      const { signal } = running = new AbortController();
      const started = performance.now();
      const result = await latest.current(signal, isPoll)
        .catch((error: unknown): Remote<T> => ({ error: asApiError(error) }));
      if (signal.aborted) return;
      if (result) setState((old) => ({ ...(result.error && old?.key === key && old), ...result, key }));
      // One slow response may be an election or a busy browser, and must not leave the screen stale for a minute.
      const took = performance.now() - started;
      const pause = Math.max(every, Math.min(60_000, IDLE_FACTOR * Math.min(took, tookBefore)));
      tookBefore = took;
      if (every > 0) timer = window.setTimeout(() => { due = true; resume(); }, pause);
    };
    const resume = (): void => { if (due && document.visibilityState === 'visible') void run(true); };
    const unsubscribe = changes.subscribe(() => void run());
    document.addEventListener('visibilitychange', resume);
    void run();
    return () => {
      running.abort();
      clearTimeout(timer);
      unsubscribe();
      document.removeEventListener('visibilitychange', resume);
    };
  }, [key, every, isPaused]);

  const remote: Remote<T> = state?.key === key ? state : NOTHING;
  useReportIfPartial(remote.data);
  return remote;
}

async function read<T>(path: string, signal: AbortSignal): Promise<{ data: T; stale: boolean }> {
  try {
    return { data: await call<T>('GET', path, undefined, { signal }), stale: false };
  } catch (error) {
    if (asApiError(error).code !== 'no_quorum') throw error;
    return { data: await call<T>('GET', withParam(path, 'stale=true'), undefined, { signal }), stale: true };
  }
}

export function useApi<T>(path: string | null, polling?: Polling): Remote<T> {
  return useRemote(path, (signal) => read<T>(path ?? '', signal), polling);
}

// Loads all pages of a list that continues with `after`, so that sorting and counting it is correct.
export function useList<T>(path: string | null, polling?: Polling): Remote<T[]> {
  return useRemote(path, async (signal) => {
    let page = await read<Paged<T>>(path ?? '', signal);
    let items = page.data.items;
    while (page.data.next) {
      page = await read<Paged<T>>(withParam(path ?? '', `after=${encodeURIComponent(page.data.next)}`), signal);
      items = items.concat(page.data.items);
    }
    return { data: items, stale: page.stale };
  }, polling);
}
