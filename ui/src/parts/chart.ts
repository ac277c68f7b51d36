// A time series chart. Its label describes the data for screen readers.
import { BarController, BarElement, Chart as Drawing, ChartConfiguration, ChartDataset, Filler, Legend, LinearScale, LineController, LineElement, PointElement, Tooltip } from 'chart.js';
import m, { Closure } from 'mithril';
import { brief } from '../words';

Drawing.register(BarController, BarElement, Filler, Legend, LinearScale, LineController, LineElement, PointElement, Tooltip);

export interface Series {
  label: string;
  points: { x: number; y: number }[]; // x is in Unix milliseconds.
  kind?: 'line' | 'bar';
  dashed?: boolean;
  second?: boolean; // Plotted against the right axis.
}

export interface ChartAttrs {
  label: string; // A one-sentence summary for screen readers.
  series: Series[];
  unit: string;
  secondUnit?: string;
  from: number;
  to: number;
  step?: number; // The interval that each bar covers, in milliseconds.
}

const HOUR = 3600000;
const STEPS = [1, 2, 3, 6, 12, 24, 48, 24 * 7, 24 * 14, 24 * 30, 24 * 90].map((h) => h * HOUR);
const hours = new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit' });
const days = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' });
const moment = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short', hour: '2-digit', minute: '2-digit', timeZoneName: 'short' });

function ticks(from: number, to: number, most: number): { value: number }[] {
  const step = STEPS.find((s) => (to - from) / s <= most) ?? (to - from) / most;
  const list = [];
  for (let at = Math.ceil(from / step) * step; at <= to; at += step) list.push({ value: at });
  return list;
}

function colours(): Record<string, string> {
  const style = getComputedStyle(document.documentElement);
  return Object.fromEntries(['text', 'line', 'first', 'second'].map((name) => [name, style.getPropertyValue(`--chart-${name}`).trim()]));
}

function dataset(s: Series, i: number, c: Record<string, string>, bar: number): ChartDataset<'line' | 'bar', { x: number; y: number }[]> {
  const colour = (i === 0 ? c.first : c.second) ?? '';
  return {
    type: s.kind ?? 'line', order: s.kind === 'bar' ? 1 : 0, label: s.label, data: s.points, yAxisID: s.second ? 'right' : 'y', borderColor: colour, backgroundColor: s.kind === 'bar' ? colour : `${colour}22`,
    ...(s.kind === 'bar' ? { barThickness: bar, borderWidth: 0 } : { borderWidth: 2, clip: 8, pointRadius: s.points.length < 3 ? 2 : 0, pointHitRadius: 8, fill: !s.dashed && !s.second, stepped: s.second ? 'middle' : false, borderDash: s.dashed ? [6, 5] : [] }),
  } as ChartDataset<'line' | 'bar', { x: number; y: number }[]>;
}

function axis(position: 'left' | 'right', unit: string, c: Record<string, string>): object {
  return {
    position, min: 0, title: { display: true, text: unit, color: c.text }, grid: { color: c.line, drawOnChartArea: position === 'left', drawBorder: false },
    ticks: { color: c.text, maxTicksLimit: 6, callback: (v: number | string) => brief(Number(v)) },
  };
}

const thickness = (a: ChartAttrs, width: number): number => Math.max(1, (0.8 * (width - 100) * (a.step ?? HOUR)) / (a.to - a.from));

function configuration(a: ChartAttrs, width: number): ChartConfiguration<'line' | 'bar', { x: number; y: number }[]> {
  const c = colours();
  const bar = thickness(a, width);
  return {
    type: 'line',
    data: { datasets: a.series.map((s, i) => dataset(s, i, c, bar)) },
    options: {
      onResize: (chart, size) => { for (const set of chart.data.datasets) if (set.type === 'bar') set.barThickness = thickness(a, size.width); },
      animation: false, responsive: true, maintainAspectRatio: false, interaction: { mode: 'nearest', axis: 'x', intersect: false },
      plugins: {
        legend: { display: a.series.length > 1, align: 'start', labels: { color: c.text ?? '', boxWidth: 12 } },
        tooltip: { callbacks: { title: (items) => moment.format(items[0]?.parsed.x ?? 0), label: (item) => `${item.dataset.label ?? ''}: ${brief(item.parsed.y)} ${item.dataset.yAxisID === 'right' ? a.secondUnit ?? '' : a.unit}` } },
      },
      scales: {
        x: {
          type: 'linear', offset: false, min: a.from, max: a.to, grid: { display: false },
          afterBuildTicks: (scale: { ticks: { value: number }[]; chart: { width: number } }) => { scale.ticks = ticks(a.from, a.to, Math.max(2, Math.floor(scale.chart.width / 110))); },
          ticks: { color: c.text ?? '', maxRotation: 0, callback: (v: number | string) => (a.to - a.from > 50 * HOUR ? days : hours).format(Number(v)) },
        },
        y: axis('left', a.unit, c),
        ...(a.secondUnit ? { right: axis('right', a.secondUnit, c) } : {}),
      },
    },
  } as ChartConfiguration<'line' | 'bar', { x: number; y: number }[]>;
}

const night = matchMedia('(prefers-color-scheme: dark)');
night.addEventListener('change', () => m.redraw());

// Extends the range to whole steps, because a bar is centred on its hour or day and that point may be in the future.
const whole = (a: ChartAttrs): ChartAttrs => (a.step ? { ...a, from: Math.floor(a.from / a.step) * a.step, to: Math.ceil(a.to / a.step) * a.step } : a);

export const Chart: Closure<ChartAttrs> = () => {
  let drawing: Drawing<'line' | 'bar', { x: number; y: number }[]> | undefined;
  let drawn = '';

  function draw(dom: Element, a: ChartAttrs): void {
    const now = JSON.stringify([a, document.documentElement.dataset.theme, night.matches]);
    if (now === drawn) return;
    drawn = now;
    drawing?.destroy();
    drawing = new Drawing(dom.querySelector('canvas') as HTMLCanvasElement, configuration(whole(a), dom.clientWidth));
  }

  return {
    oncreate: ({ dom, attrs }) => draw(dom, attrs),
    onupdate: ({ dom, attrs }) => draw(dom, attrs),
    onremove: () => drawing?.destroy(),
    view: ({ attrs }) => m('div.chart', m('canvas', { role: 'img', 'aria-label': attrs.label })),
  };
};
