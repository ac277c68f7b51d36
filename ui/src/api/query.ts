// The query API over requests, spans, traces, sessions, users and scores. See docs/guides/querying.md.
import { call } from './client';
import { Completeness } from './partial';
import { Polling, Remote, useRemote } from './useApi';

export type Source = 'records' | 'requests' | 'attempts' | 'traces' | 'sessions' | 'users' | 'scores';

export interface Query {
  // `item` and `queue_item` are the items of datasets and of annotation queues.
  from: Source | 'item' | 'queue_item';
  since?: string;
  until?: string;
  zone?: string;
  // All of these texts must match. Empty ones are left out.
  filter?: (string | undefined)[];
  // Further filters in the form of trees, in which a field's name needs no quoting.
  trees?: object[];
  sort?: string[];
  limit?: number;
  cursor?: string;
  total?: boolean;
  with?: ('content' | 'scores' | 'spans')[];
  group?: string[];
  bucket?: string;
  measures?: string[];
}

export type Group = Record<string, string | number | boolean | null | undefined>;
export interface Groups extends Completeness { groups: Group[]; total?: number }
export interface Items<T> extends Completeness { items: T[]; next?: string; total?: number }

// Builds a filter term in which the value is taken literally.
export function term(field: string, value: string | number | boolean, operator = '='): string {
  const text = String(value);
  const isPlain = /^[\w.@:/-]+$/.test(text) && !/^(and|or|not)$/i.test(text);
  return `${field}${operator}${isPlain ? text : JSON.stringify(text)}`;
}

// The same for a usage report, whose conditions are separated by commas and need quotes less often.
export const condition = (field: string, value: string): string =>
  (/^[^\s"(),*<=>~]+$/.test(value) ? `${field}=${value}` : term(field, value));

export const splitConditions = (text: string): string[] => text.match(/(?:"(?:[^"\\]|\\.)*"|[^,])+/g) ?? [];

// Joins filter texts into one, for a link or a parameter.
export function allOf(...filters: (string | undefined)[]): string {
  const parts = filters.filter((part): part is string => Boolean(part?.trim()));
  return parts.map((part) => (parts.length > 1 && /\bor\b/i.test(part) ? `(${part})` : part)).join(' ');
}

export function runQuery<T>({ trees = [], ...query }: Query, signal?: AbortSignal): Promise<T> {
  const filter = [...query.filter?.filter((part) => part?.trim()) ?? [], ...trees];
  return call<T>('POST', 'query', { ...query, filter: filter.length > 0 ? filter : undefined }, { signal });
}

function useQuery<T>(query: Query | null, polling?: Polling): Remote<T> {
  const load = async (signal: AbortSignal): Promise<Remote<T> | undefined> =>
    (query ? { data: await runQuery<T>(query, signal) } : undefined);
  return useRemote(query && JSON.stringify(query), load, polling);
}

export const useGroups = (query: Query | null, polling?: Polling): Remote<Groups> => useQuery(query, polling);
export const useItems = <T>(query: Query | null, polling?: Polling): Remote<Items<T>> => useQuery(query, polling);

// The requests whose latency counts. Errors and cache hits return at once, and would make models look too fast.
export const ANSWERED = 'type=generation error=false cache_hit=false';

// Probes, judges and lost races. They add to the cost, but are counted only by a query that mentions `name`.
export const OWN_CALLS = 'kind=request name=(internal,race) not source=*';
export const WITH_OWN_CALLS = '(name=* or not name=*)';
