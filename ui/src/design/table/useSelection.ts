// The rows that a user has ticked in a table.
import { useCallback, useRef, useState } from 'react';

export interface Selection<Row> {
  chosen: ReadonlyMap<string, Row>;
  // With `asRange`, it also changes the rows back to the one that was changed before.
  toggle(row: Row, asRange: boolean): void;
  set(rows: Row[]): void;
}

const NOTHING = new Map<string, never>();

// A new `scope`, such as another filter, clears the selection. `toggle` stays the same, so that rows can be memoized.
export function useSelection<Row>(scope: string, rows: Row[], rowKey: (row: Row) => string): Selection<Row> {
  const [state, setState] = useState<{ scope: string; chosen: Map<string, Row>; anchor?: string }>();
  if (state && state.scope !== scope) setState(undefined);
  const latest = useRef({ scope, rows, rowKey });
  latest.current = { scope, rows, rowKey };
  const toggle = useCallback((row: Row, asRange: boolean) => setState((old) => {
    const now = latest.current;
    const [key, keys, chosen] = [now.rowKey(row), now.rows.map(now.rowKey), new Map(old?.chosen)];
    const ends = [keys.indexOf(key), asRange ? keys.indexOf(old?.anchor ?? key) : -1].filter((at) => at >= 0);
    const adds = !chosen.has(key);
    for (const each of now.rows.slice(Math.min(...ends), Math.max(...ends) + 1)) {
      if (adds) chosen.set(now.rowKey(each), each);
      else chosen.delete(now.rowKey(each));
    }
    return { scope: now.scope, chosen, anchor: key };
  }), []);
  const set = (all: Row[]): void => setState({ scope, chosen: new Map(all.map((row) => [rowKey(row), row])) });
  return { chosen: state?.scope === scope ? state.chosen : NOTHING, toggle, set };
}
