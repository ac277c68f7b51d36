// Collects the partial results that are on the screen, so that no screen can forget to mark one.
import { useLayoutEffect } from 'react';
import { createStore, useStore } from '../lib/store';

// `merged` lists the dimensions of a usage report in which `other` hides values.
export interface Completeness {
  partial?: boolean;
  incomplete?: boolean;
  warning?: string;
  missing?: string[];
  merged?: string[];
}

const shown = createStore<Completeness[]>([]);

// Another node has a copy of one node's records, but the newest records of several nodes may have no other copy.
export const isPartial = ({ partial, incomplete, missing = [] }: Completeness): boolean =>
  Boolean(partial) || Boolean(incomplete) || missing.length > 1;

// Reports `data` for as long as the component has it, if it is a partial result.
export function useReportIfPartial(data: unknown): void {
  const result = data && isPartial(data) ? data as Completeness : undefined;
  useLayoutEffect(() => {
    if (!result) return undefined;
    shown.set([...shown.get(), result]);
    return () => shown.set(shown.get().filter((other) => other !== result));
  }, [result]);
}

// Prefers one that names the missing nodes.
export function usePartialResult(): Completeness | undefined {
  const all = useStore(shown);
  return all.find(({ missing }) => missing?.length) ?? all[0];
}
