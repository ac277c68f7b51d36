// Draws a chart with Chart.js. The legend, the tooltip and all input are handled by BarChart, as accessible HTML.
import { BarController, BarElement, CategoryScale, Chart, ChartConfiguration, ChartDataset, LinearScale, LineController,
  LineElement, PointElement } from 'chart.js';
import '../../main'; // This keeps the first download in one file. See ui/bundle.
import { Series } from './series';

Chart.register(BarController, BarElement, CategoryScale, LinearScale, LineController, LineElement, PointElement);

export interface Drawn extends Omit<Series, 'points'> { color: string; values: (number | null)[] }
// `labels` has an empty text where the horizontal axis shows nothing.
export interface Plot { labels: string[]; series: Drawn[]; most?: number; format(value: number): string }
export type Drawing = Chart<'bar' | 'line', (number | null)[], string>;
type Configuration = ChartConfiguration<'bar' | 'line', (number | null)[], string>;

const token = (name: string): string => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();

function dataset({ color, values, kind, dashed, label }: Drawn): ChartDataset<'bar' | 'line', (number | null)[]> {
  const paint = token(`series-${color}`);
  const common = { label, data: values, backgroundColor: paint, borderColor: paint };
  if (kind !== 'line') {
    const width = { barPercentage: 0.82, categoryPercentage: 1, maxBarThickness: 48 };
    return { ...common, ...width, type: 'bar', order: 1, stack: 'bars' };
  }
  // A value without neighbours has no line, so it is drawn as a dot.
  const pointRadius = values.map((_, i) => ((values[i - 1] ?? values[i + 1] ?? null) === null ? 2.5 : 0));
  const borderDash = dashed ? [5, 4] : [];
  return { ...common, type: 'line', stack: label, borderWidth: 2, borderDash, pointRadius, clip: 4 };
}

function configure({ labels, series, most, format }: Plot): Configuration {
  const ticks = { color: token('text-muted'), font: { family: token('font'), size: 11 } };
  const isWhole = series.every(({ values }) => values.every((value) => Number.isInteger(value ?? 0)));
  return {
    type: 'bar',
    data: { labels, datasets: series.map(dataset) },
    options: {
      animation: false,
      events: [],
      maintainAspectRatio: false,
      scales: {
        x: {
          stacked: true,
          grid: { display: false, borderColor: token('border-strong') },
          ticks: { ...ticks, maxRotation: 0, autoSkipPadding: 28, callback: (index) => labels[Number(index)] || null },
        },
        y: {
          stacked: true,
          beginAtZero: true,
          max: most,
          grid: { color: token('border'), drawBorder: false, drawTicks: false },
          ticks: {
            ...ticks, padding: 8, maxTicksLimit: 5, precision: isWhole ? 0 : undefined,
            callback: (v) => format(Number(v)),
          },
        },
      },
    },
  };
}

export function draw(canvas: HTMLCanvasElement, drawing: Drawing | undefined, plot: Plot): Drawing {
  const configuration = configure(plot);
  if (!drawing) return new Chart(canvas, configuration);
  drawing.data = configuration.data;
  drawing.options = configuration.options ?? {};
  drawing.update();
  return drawing;
}
