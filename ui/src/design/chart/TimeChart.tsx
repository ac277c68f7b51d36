// Stacked bars and lines over time.
import { isCalendarUnit, isInSeconds, iso, Params, Period, time } from '../../lib';
import { BarChart, Bars, ChartOptions } from './BarChart';
import { colorsOf } from './colors';
import { Bucket, bucketsOf, Series, valuesIn } from './series';

export interface TimeChartProps extends ChartOptions {
  // To chart another range or bucket than the screen's, pass `{ ...period, bucket: 'day' }`.
  period: Period;
  series: Series[];
  // `range` holds the `since` and `until` of the bucket. `series` is set if its part of the bar was clicked.
  onSelect?(range: Params, series?: Series): void;
}

const DAY = 86_400_000;

function axisLabels(buckets: Bucket[], { bucket, from, to }: Period): string[] {
  if (bucket === 'month' || bucket === 'year') return buckets.map((each) => time(each.from, 'month'));
  if (isCalendarUnit(bucket)) return buckets.map((each) => time(each.from, 'day'));
  if (isInSeconds(bucket)) return buckets.map((each) => time(each.from, 'clockSecond'));
  return buckets.map((each) => {
    const clock = time(each.from, 'clock');
    if (clock === '00:00') return time(each.from, 'day');
    return to - from > 2.5 * DAY || (bucket === '30m' && !clock.endsWith('00')) ? '' : clock;
  });
}

function bucketTitle({ from, to }: Bucket, { bucket }: Period): string {
  if (bucket === 'day') return time(from, 'date');
  if (isCalendarUnit(bucket)) return `${time(from, 'day')} – ${time(to - 1, 'date')}`;
  if (isInSeconds(bucket)) return `${time(from, 'second')} – ${time(to, 'clockSecond')}`;
  return `${time(from)} – ${time(to, 'clock')}`;
}

export function TimeChart({ period, series, onSelect, ...options }: TimeChartProps): JSX.Element {
  const buckets = bucketsOf(period, series);
  const colors = colorsOf(series);
  const bars = series.map((each, i) => ({ ...each, color: colors[i] ?? '1', values: valuesIn(buckets, each) }));
  const select = (at: number, chosen?: Series): void => {
    const { from, to } = buckets[at] ?? period;
    onSelect?.({ since: iso(Math.max(from, period.from)), until: iso(to), tz: period.params.tz }, chosen);
  };
  return (
    <BarChart<Bars & Series> {...options} labels={axisLabels(buckets, period)} titleOf={(at) => bucketTitle(buckets[at] ?? period, period)}
      series={series.some(({ points }) => points.length > 0) ? bars : []} onSelect={onSelect && select} />
  );
}
