// What a budget had spent at each point of its window, and its forecast up to the window's end.
import { Card, Caveats, Series, TimeChart } from '../../design';
import {
  amount,
  bucketStarts,
  compact,
  currentZone,
  iso,
  link,
  money,
  navigate,
  Period,
  resolvePeriod,
  startOf,
  toMs,
} from '../../lib';
import { Curve, curveOf, forecastOf, Point } from './curve';
import { Match, recordFilter } from './scope';
import { BudgetStatus, estimatedSpent } from './status';
import { History, TOLERANCE, useSpending } from './useSpending';

const DAYS_WITHOUT_WINDOW = 60;

function periodOf(budget: BudgetStatus, history: History): Period {
  const zone = currentZone();
  const from = history.starts_at ? toMs(history.starts_at) : startOf('day', Date.now(), zone, -DAYS_WITHOUT_WINDOW);
  const hasEnd = budget.resets_at !== null && !budget.window.startsWith('rolling');
  const period = resolvePeriod(iso(from), hasEnd ? (budget.resets_at ?? '') : '', zone);
  return period.bucket === '30m' ? { ...period, bucket: 'hour' } : period;
}

function seriesFor(budget: BudgetStatus, curve: Curve, period: Period, isRefusing: boolean): Series[] {
  const [now, spent, limit] = [Date.now(), Number(budget.spent), Number(budget.limit)];
  const starts = bucketStarts(period);
  const cap = budget.mode === 'hard' ? limit : 2 * Math.max(limit, spent);
  const { forecast } = budget;
  const points = forecast && !isRefusing && period.until !== undefined
    ? forecastOf((at) => estimatedSpent(budget, now, at), now, [...starts, period.to], cap) : [];
  const estimate: Series = { label: 'Forecast (estimate)', color: '3', kind: 'line', dashed: true, points };
  return [
    { label: 'Spent so far', color: '1', points: curve.points },
    ...(points.length > 0 ? [estimate] : []),
    { label: 'Current limit', color: 'bad', kind: 'line', points: starts.map((at): Point => [at, limit]) },
  ];
}

export interface HistoryChartProps {
  budget: BudgetStatus;
  history: History;
  match?: Match;
  countsCost: boolean;
  isRefusing: boolean;
}

export function HistoryChart({ budget, history, match, countsCost, isRefusing }: HistoryChartProps): JSX.Element {
  const period = periodOf(budget, history);
  const spending = useSpending(budget, history, match, period, countsCost);
  const begun = bucketStarts(period).filter((at, i) => i === 0 || at <= Date.now());
  const curve = spending.data && curveOf(Number(budget.spent), begun, spending.data);
  const filter = match && recordFilter(match);
  const title = budget.window === 'once' ? `The last ${DAYS_WITHOUT_WINDOW} days` : 'This window';
  return (
    <Card title={title} description="Cumulative spending">
      <Caveats of={spending} />
      <TimeChart
        label="Budget history"
        period={period}
        height={240}
        format={budget.unit === 'usd' ? money : compact}
        series={curve ? seriesFor(budget, curve, period, isRefusing) : []}
        loading={!curve && !spending.error}
        onSelect={filter === undefined ? undefined : (range) => navigate(link(['requests'], { ...range, filter }))}
      />
      {curve && curve.undated > TOLERANCE * Number(budget.spent) && (
        <p className="muted small">
          {amount(curve.undated, budget.unit)} cannot be dated from the stored usage and records, and is drawn from the
          start.
        </p>
      )}
    </Card>
  );
}
