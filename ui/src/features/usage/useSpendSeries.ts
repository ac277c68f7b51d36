// Spend over time from usage reports, as the series of a stacked chart.
import { Group, Remote } from '../../api';
import { Series, seriesBy, seriesOf } from '../../design';
import { Period } from '../../lib';
import { bucketFinder, Report, timeDimension, useReport } from './report';

const MOST_ROWS = 3000;

function groupsOf(report: Report, period: Period): Group[] {
  const bucketOf = bucketFinder(period);
  return report.rows.map((row) => ({ ...row, time_us: bucketOf(row) * 1000 }));
}

// Whatever the named series lack of the totals belongs to "Other", so the height of each bar is always right.
function withRemainder(series: Series[], totals: Group[]): Series[] {
  const named = series.filter(({ key }) => key !== undefined);
  const taken = named.flatMap(({ points }) => points.map(([at, value]): [number, number] => [at, -value]));
  return [...named, { label: 'Other', color: 'other', points: [...seriesOf(totals, 'cost_usd', '').points, ...taken] }];
}

// `period` comes from useChartPeriod(). Without a dimension there is one series; with null, nothing is loaded.
export function useSpendSeries(
  period: Period,
  dimension: string | undefined | null,
  only: string[] = [],
): Remote<Series[]> {
  const unit = timeDimension(period);
  const by = dimension ? [unit, dimension] : [unit];
  const parts = useReport(period, dimension === null ? null : { by, only, limit: MOST_ROWS });
  // The node refuses to sort very many rows, such as each day of each user. Then only the totals are charted.
  const isRefused = dimension === 'user' && parts.error?.status === 400;
  const isCut = isRefused || (parts.data !== undefined && parts.data.row_count > parts.data.rows.length);
  const totals = useReport(period, isCut ? { by: [unit], only, limit: MOST_ROWS } : null);
  if (isRefused && totals.data) return { data: [seriesOf(groupsOf(totals.data, period), 'cost_usd', 'All users')] };
  if (!parts.data || (isCut && !totals.data)) return { error: parts.error ?? totals.error };
  const groups = groupsOf(parts.data, period);
  const series = dimension ? seriesBy(groups, dimension, 'cost_usd') : [seriesOf(groups, 'cost_usd', 'Cost')];
  return { ...parts, data: totals.data ? withRemainder(series, groupsOf(totals.data, period)) : series };
}
