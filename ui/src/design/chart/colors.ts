// Chooses the colours of a chart's series. A value, such as a model, keeps its colour from chart to chart.
import type { Series } from './series';

const PALETTE = ['1', '2', '3', '4', '5', '6', '7', '8'];

const known = new Map<string, string>();

function leastUsed(candidates: string[]): string | undefined {
  const uses = (color: string): number => [...known.values()].filter((other) => other === color).length;
  return [...candidates].sort((a, b) => uses(a) - uses(b))[0];
}

// A value changes its colour only if an earlier series of the same chart has that colour too.
export function colorsOf(series: Series[]): string[] {
  const taken = new Set(series.map(({ color }) => color));
  const kept = series.map(({ key, color }) => {
    const remembered = key === undefined ? undefined : known.get(key);
    if (color !== undefined || remembered === undefined || taken.has(remembered)) return color;
    taken.add(remembered);
    return remembered;
  });
  return series.map(({ key }, i) => {
    const byPosition = String((i % PALETTE.length) + 1);
    if (kept[i] !== undefined || key === undefined) return kept[i] ?? byPosition;
    const color = leastUsed(PALETTE.filter((each) => !taken.has(each)));
    if (color === undefined) return byPosition;
    taken.add(color);
    known.set(key, color);
    return color;
  });
}
