// The columns that say what a team, a key or a user has spent, and when it was last used.
import { useMemo } from 'react';
import { apiPath, term, useApi, useGroups } from '../../../api';
import { Column, Money, Time } from '../../../design';
import { iso, link, NONE } from '../../../lib';

const SINCE = '30d';
const MOST_ROWS = 10_000;
const REFRESH = { every: 60_000 };

interface Usage {
  rows: { team?: string; key?: string; user?: string; cost_usd: string; unpriced_requests: number }[];
  next?: string;
  merged?: string[];
}

export function useActivityColumns(by: 'team' | 'key' | 'user', team?: string): Column<{ name: string }>[] {
  const filter = team && `team=${team}`;
  const usage = useApi<Usage>(apiPath(['usage'], { by, filter, since: SINCE, limit: MOST_ROWS }), REFRESH).data;
  const latest = useGroups({
    from: 'requests', since: SINCE, filter: [team && term('team', team)], group: [by], measures: ['max(start)'],
    sort: ['-max(start)'], limit: MOST_ROWS,
  }, REFRESH).data;
  return useMemo((): Column<{ name: string }>[] => {
    const costs = new Map(usage?.rows.map((row) => [row[by], row.cost_usd]));
    const unpriced = new Set(usage?.rows.filter((row) => row.unpriced_requests > 0).map((row) => row[by]));
    const times = new Map(latest?.groups.map((group) => [group[by], iso(Number(group['max(start)']) / 1000)]));
    // Only a complete report shows that nothing was spent.
    const spend = (name: string): string | undefined => costs.get(name) ?? (usage && !usage.next && !usage.merged ? '0' : undefined);
    const lastUse = (name: string): JSX.Element | string => (times.has(name) ? (
      <a href={link(['requests'], { filter: term(by, name), since: SINCE })}>
        <Time at={times.get(name)} style="relative" />
      </a>
    ) : NONE);
    return [
      {
        id: 'spend', title: usage?.merged ? 'Cost, at least' : 'Cost, 30 days', numeric: true, width: 124,
        value: ({ name }) => spend(name),
        cell: ({ name }) => <Money value={spend(name)} isUnpriced={unpriced.has(name)} />,
      },
      {
        id: 'used', title: 'Last request', width: 128, value: ({ name }) => times.get(name),
        cell: ({ name }) => lastUse(name),
      },
    ];
  }, [by, usage, latest]);
}
