// Mentions prompt cache misses if they are a notable part of the cost.
import { Group, useGroups } from '../../api';
import { Money, Notice } from '../../design';
import { during, link, percent, Period } from '../../lib';
import { userFilter } from './scope';

const NOTABLE_SHARE = 0.05;
const NOTABLE_USD = 0.01;
const LOSS = 'sum(cache_loss)';

export function LossNotice({ period, totals }: { period: Period; totals?: Group }): JSX.Element | null {
  const [cost, filter] = [Number(totals?.['sum(gateway_cost)']), userFilter()];
  // These are the records of the screen of savings, which include writes that were never read.
  const misses = useGroups(cost >= NOTABLE_USD
    ? { from: 'records', ...during(period), filter: ['cache_miss=*', filter], measures: [LOSS] } : null, { every: 60_000 });
  const loss = String(misses.data?.groups[0]?.[LOSS] ?? 0);
  if (!(Number(loss) >= Math.max(NOTABLE_USD, NOTABLE_SHARE * cost))) return null;
  return (
    <Notice tone="neutral">
      Prompt cache misses added <strong><Money value={loss} /></strong>, which is {percent(Number(loss) / cost)} of the
      cost. <a href={link(['savings'], { ...period.params, filter })}>View causes and fixes</a>
    </Notice>
  );
}
