// Works out how a budget's spending grew within its window, and where it is heading.
//
// The ledger has only the window's sum. So the curve starts from that sum and goes back in time, subtracting what was
// spent and adjusted in each bucket. It therefore ends at the true figure, and reaches zero where the budget began to
// count, even if matching requests came earlier.

export type Point = [at: number, value: number];

export interface Curve {
  // What had been spent by the end of each bucket up to the current one.
  points: Point[];
  // The part of the sum that no change explains. It is drawn as spent from the start.
  undated: number;
}

// `starts` are the buckets that have begun. Each change is a time and an amount, which is negative for a refund.
export function curveOf(spent: number, starts: number[], changes: Point[]): Curve {
  const pending = [...changes].sort(([a], [b]) => a - b);
  const points: Point[] = [];
  let level = spent;
  for (const [i, start] of [...starts.entries()].reverse()) {
    points.unshift([start, Math.max(0, level)]);
    const first = i === 0 ? 0 : pending.findIndex(([at]) => at >= start);
    if (first >= 0) level -= pending.splice(first).reduce((sum, [, amount]) => sum + amount, 0);
    if (Math.abs(level) < spent * 1e-9) level = 0;
  }
  return { points, undated: Math.max(0, level) };
}

// Continues from the current bucket with the values of `valueAt`. It stops at `cap`, or where they are unknown.
export function forecastOf(valueAt: (at: number) => number, now: number, bounds: number[], cap: number): Point[] {
  const points: Point[] = [];
  for (const [i, start] of bounds.entries()) {
    const end = bounds[i + 1];
    if (end === undefined || end <= now) continue;
    const value = valueAt(end);
    if (Number.isNaN(value)) break;
    points.push([start, Math.min(cap, value)]);
    if (value >= cap) break;
  }
  return points;
}
