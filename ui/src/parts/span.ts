// The time range selector. The selection is stored in the URL.
import { Children } from 'mithril';
import { param } from '../place';
import { choice } from './small';

export const HOUR = 3600000;
export interface Span { name: string; text: string; ms: number; by: 'hour' | 'day' }

const SPANS: Span[] = [
  { name: '24h', text: 'Last 24 hours', ms: 24 * HOUR, by: 'hour' },
  { name: '7d', text: 'Last 7 days', ms: 7 * 24 * HOUR, by: 'hour' },
  { name: '30d', text: 'Last 30 days', ms: 30 * 24 * HOUR, by: 'day' },
  { name: '90d', text: 'Last 90 days', ms: 90 * 24 * HOUR, by: 'day' },
];

export const span = (): Span => SPANS.find((s) => s.name === param('since')) ?? (SPANS[0] as Span);

export const chooseSpan = (): Children => choice('since', 'Time', span().name, SPANS.map((s) => [s.name, s.text]));
