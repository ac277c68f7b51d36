// Stacked bars and lines. The pointer or the arrow keys show a bar's values; a click or Enter drills down.
import type { BarElement } from 'chart.js';
import { KeyboardEvent, MouseEvent, useEffect, useRef, useState } from 'react';
import { compact } from '../../lib';
import { classes } from '../classes';
import type { Drawing, Drawn } from './drawing';
import { useDrawing } from './useDrawing';

export type Bars = Drawn;

export interface ChartOptions {
  label: string;
  format?(value: number): string;
  // The top of the value axis, such as 1 for shares.
  most?: number;
  height?: number;
  empty?: string;
  loading?: boolean;
}

export interface BarChartProps<One extends Bars> extends ChartOptions {
  // The axis has one for each bar, which can be empty.
  labels: string[];
  titleOf(index: number): string;
  series: One[];
  // `series` is set if its part of the bar was clicked.
  onSelect?(index: number, series?: One): void;
}

// Returns the index of the series whose bar is at that height in a bucket, or -1.
function seriesAt(drawing: Drawing, bucket: number, y: number): number {
  return drawing.data.datasets.findIndex((_, i) => {
    const { type, data } = drawing.getDatasetMeta(i);
    return type === 'bar' && (data[bucket] as BarElement | undefined)?.inYRange(y);
  });
}

const Swatch = ({ color }: { color: string }): JSX.Element =>
  <span className="swatch" style={{ background: `var(--series-${color})` }} />;

interface TooltipProps { title: string; series: Drawn[]; index: number; format(value: number): string }

function Values({ title, series, index, format }: TooltipProps): JSX.Element {
  const present = series.filter(({ values }) => (values[index] ?? null) !== null);
  const bars = present.filter(({ kind }) => kind !== 'line');
  const total = bars.reduce((sum, { values }) => sum + (values[index] ?? 0), 0);
  return (
    <>
      <strong>{title}</strong>
      {present.map(({ label, color, values }, i) => (
        <div key={i}>
          <Swatch color={color} /><span className="grow truncate">{label}</span> {format(values[index] ?? 0)}
        </div>
      ))}
      {bars.length > 1 && <div className="chart-total"><span className="grow">Total</span> {format(total)}</div>}
      {present.length === 0 && <div className="muted">No data</div>}
    </>
  );
}

export function BarChart<One extends Bars>(props: BarChartProps<One>): JSX.Element {
  const { label, labels, series: all, format = compact, height = 200, onSelect } = props;
  const canvas = useRef<HTMLCanvasElement>(null);
  const [index, setIndex] = useState(-1);
  // In a narrower window, the tooltip would stay beyond the edge.
  useEffect(() => {
    const hide = (): void => setIndex(-1);
    addEventListener('resize', hide);
    return () => removeEventListener('resize', hide);
  }, []);
  const [hidden, setHidden] = useState<string[]>([]);

  const series = all.filter((each) => !hidden.includes(each.label));
  const isEmpty = all.length === 0;
  const plot = isEmpty ? null : { labels, series, format, most: props.most };
  const { drawing, isPending, failure } = useDrawing(canvas, plot);

  const select = (at: number, chosen?: One): void => {
    if (at in labels && !isEmpty) onSelect?.(at, chosen);
  };
  const area = drawing?.chartArea;
  const step = area ? area.width / labels.length : 0;
  const indexAt = ({ nativeEvent }: MouseEvent): number =>
    Number(drawing?.scales.x?.getValueForPixel(nativeEvent.offsetX) ?? -1);
  const click = (event: MouseEvent): void => {
    const at = indexAt(event);
    select(at, drawing && series[seriesAt(drawing, at, event.nativeEvent.offsetY)]);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const last = labels.length - 1;
    const to = { ArrowLeft: index < 0 ? last : index - 1, ArrowRight: index + 1, Home: 0, End: last }[event.key];
    if (to !== undefined) setIndex(Math.min(last, Math.max(0, to)));
    else if (event.key === 'Enter') select(index);
    else return;
    event.preventDefault();
  };
  const toggle = (name: string): void =>
    setHidden(hidden.includes(name) ? hidden.filter((other) => other !== name) : [...hidden, name]);

  const active = !isEmpty && index in labels;
  const x = (area?.left ?? 0) + index * step;
  return (
    <div className="chart" role="group" aria-label={`${label} chart`} aria-busy={props.loading}>
      <div className={classes('chart-plot', isEmpty && 'is-empty', onSelect && 'selectable')} style={{ height }}>
        {active && area && (
          <span className="chart-cursor" style={{ left: x, width: step, top: area.top, height: area.height }} />
        )}
        <canvas ref={canvas} role="img" aria-busy={isPending} tabIndex={isEmpty ? -1 : 0} onClick={click}
          onKeyDown={onKeyDown}
          aria-label={`${label}. The arrow keys read the values${onSelect ? ', and Enter shows the details' : ''}.`}
          onMouseMove={(event) => setIndex(indexAt(event))} onMouseLeave={() => setIndex(-1)}
          onBlur={() => setIndex(-1)} />
        <div role="status" className={classes(active && 'chart-tooltip', index * 2 >= labels.length && 'flipped')}
          style={{ left: index * 2 >= labels.length ? x : x + step }}>
          {active && <Values title={props.titleOf(index)} series={series} index={index} format={format} />}
        </div>
        {!isEmpty && failure && <p className="chart-empty" role="alert">{failure}</p>}
        {isEmpty && (
          <p className="chart-empty">{props.loading ? 'Loading…' : props.empty ?? 'No data in this period'}</p>
        )}
      </div>
      {!isEmpty && (all.length > 1 || all[0]?.key !== undefined) && (
        <div className="chart-legend">
          {all.map((each, i) => (
            <button key={i} type="button" aria-pressed={!hidden.includes(each.label)} title={each.label}
              onClick={() => toggle(each.label)}>
              <Swatch color={each.color} /><span className="truncate">{each.label}</span>
            </button>
          ))}
        </div>
      )}
    </div>
  );
}
