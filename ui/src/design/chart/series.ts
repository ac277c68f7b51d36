// Turns the groups of a bucketed query into the series of a chart.
import { Group } from '../../api';
import { bucketStarts, Period } from '../../lib';

export interface Series {
  // The value of the grouped field, for drilling down. It is undefined for a series that sums several values.
  key?: string;
  label: string;
  // Pairs of Unix milliseconds and values.
  points: [at: number, value: number][];
  // A `--series-` token without that prefix, such as `bad` or `2`. For the default, see colors.ts.
  color?: string;
  kind?: 'bar' | 'line';
  dashed?: boolean;
}

export interface Bucket { from: number; to: number }

const timeOf = (group: Group): number => Number(group.time_us) / 1000;

export function seriesOf(groups: Group[], measure: string, label: string): Series {
  const present = groups.filter((group) => group[measure] !== null && group[measure] !== undefined);
  return { label, points: present.map((group) => [timeOf(group), Number(group[measure])]) };
}

// Returns one series for each of the largest values of a field. The rest become "Other", so the measure must be a
// count or a sum.
export function seriesBy(groups: Group[], field: string, measure: string, most = 7): Series[] {
  const byKey = new Map<string, { groups: Group[]; size: number }>();
  for (const group of groups) {
    const key = String(group[field] ?? '');
    const entry = byKey.get(key) ?? { groups: [], size: 0 };
    entry.groups.push(group);
    entry.size += Number(group[measure] ?? 0);
    byKey.set(key, entry);
  }
  const ranked = [...byKey].filter(([, { size }]) => size !== 0).sort(([, a], [, b]) => b.size - a.size);
  const rest = ranked.length > most + 1 ? ranked.splice(most) : [];
  const series: Series[] = ranked.map(([key, entry]) => ({ ...seriesOf(entry.groups, measure, key || '(none)'), key }));
  if (rest.length > 0) {
    series.push({ ...seriesOf(rest.flatMap(([, entry]) => entry.groups), measure, 'Other'), color: 'other' });
  }
  return series;
}

// The server leaves out empty buckets, so they are added. Its own times stay, whatever the browser's zone rules say.
export function bucketsOf(period: Period, series: Series[]): Bucket[] {
  const times = series.flatMap(({ points }) => points.map(([at]) => at));
  const starts = [...new Set([...bucketStarts(period), ...times])].sort((a, b) => a - b);
  return starts.map((from, i) => ({ from, to: starts[i + 1] ?? Math.max(period.to, from + 1) }));
}

// Returns the value in each bucket, or null where the series has none.
export function valuesIn(buckets: Bucket[], series: Series): (number | null)[] {
  const sums = new Map<number, number>();
  for (const [at, value] of series.points) sums.set(at, (sums.get(at) ?? 0) + value);
  return buckets.map(({ from }) => sums.get(from) ?? null);
}
