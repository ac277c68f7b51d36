// The providers screen: health over the last ten seconds across all nodes, and the history of requests and errors.
import m, { Children, Closure } from 'mithril';
import { Live } from '../live';
import { Chart } from '../parts/chart';
import { badge, choice, command, Severity, panel } from '../parts/small';
import { chooseSpan, HOUR, span } from '../parts/span';
import { Column, Table } from '../parts/table';
import { param } from '../place';
import { Health, Paged, ProviderSpec, Resource, Usage, UsageRows } from '../types';
import { count, duration, percent, plural } from '../words';
import { points } from './overview';

const WORDS: Record<string, [string, Severity]> = {
  'ok': ['healthy', 'good'], 'open': ['circuit breaker open', 'bad'], 'probing': ['probing', 'warn'],
  'recovering': ['recovering', 'warn'], 'paused': ['cooling down', 'warn'], 'failing here': ['failing on this node', 'warn'],
};
export const healthBadge = (state: string): ReturnType<typeof badge> => badge(...(WORDS[state] ?? [state, 'plain']));

const HEALTH: Column<Health>[] = [
  { name: 'name', label: 'Provider and model', value: (h) => h.name },
  { name: 'state', label: 'State', value: (h) => h.state, view: (h) => healthBadge(h.state) },
  { name: 'good', label: 'Successes', number: true, value: (h) => h.good, view: (h) => count(h.good) },
  { name: 'bad', label: 'Failures', number: true, value: (h) => h.bad, view: (h) => [count(h.bad), m('span.quiet', ` (${percent(h.bad, h.good + h.bad)})`)] },
  { name: 'pause', label: 'Cooldown', number: true, value: (h) => h.pause_ms, view: (h) => (h.pause_ms > 0 ? duration(h.pause_ms) : '–') },
  { name: 'regions', label: 'Breaker open in', value: (h) => h.regions, view: (h) => (h.open_in.length === 0 ? '–'
    : h.open_in.map((o) => `${o.region || 'all regions'}${o.next_ms > 0 ? `, next probe in ${duration(o.next_ms)}` : ''}`).join('; ')) },
];

const PROVIDERS: Column<Resource<ProviderSpec>>[] = [
  { name: 'name', label: 'Provider', value: (p) => p.name },
  { name: 'vendor', label: 'Vendor', value: (p) => p.spec.vendor ?? p.spec.dialect ?? '' },
  { name: 'url', label: 'Base URL', long: true, value: (p) => p.spec.base_url ?? 'vendor default' },
  { name: 'region', label: 'Region', value: (p) => p.spec.region ?? '–' },
  { name: 'labels', label: 'Labels', value: (p) => (p.spec.labels ?? []).join(', ') || '–' },
];

function history(all: Usage[]): Children {
  const names = [...new Set(all.map((r) => String(r.provider)).filter((name) => name !== ''))];
  const name = names.includes(param('of')) ? param('of') : names[0];
  if (name === undefined) return [m('div.line', chooseSpan()), m('div.empty', 'No provider was called in this period. Choose a longer one.')];
  const { by, ms } = span();
  const rows = all.filter((r) => r.provider === name);
  const to = Math.ceil(Date.now() / HOUR) * HOUR;
  const label = `${name}: ${count(rows.reduce((n, r) => n + r.errors, 0))} of ${plural(rows.reduce((n, r) => n + r.requests, 0), 'request')} failed`;
  return [
    m('div.line', chooseSpan(), choice('of', 'Provider', name, names.map((n) => [n, n])), m('span.quiet', label)),
    m(Chart, {
      label, unit: `requests per ${by}`, secondUnit: '% failed', from: to - ms, to, step: by === 'day' ? 24 * HOUR : HOUR,
      series: [
        { label: 'Requests', kind: 'bar', points: points(rows, by, to - ms, to, (r) => r.requests) },
        { label: 'Failed', second: true, points: points(rows, by, to - ms, to, (r) => (100 * r.errors) / Math.max(1, r.requests)) },
      ],
    }),
  ];
}

export const Providers: Closure = () => {
  const usage = new Live<UsageRows>(15000);
  const health = new Live<Paged<Health>>(2000);
  const providers = new Live<Paged<Resource<ProviderSpec>>>(30000);
  return {
    view: () => [
      panel('Health', m('p.quiet', 'In the last ten seconds, from all nodes.'), health.want('health').show(({ items }) => m(Table, {
        id: 'health', what: 'models', columns: HEALTH, rows: items, filtered: true, sort: '-bad', empty: 'No provider has been called yet. The built-in sim provider is not listed.',
      }))),
      panel('History', usage.want(`usage?by=provider,${span().by}&since=${span().name}&limit=10000`).show(({ rows }) => history(rows))),
      panel('Providers', providers.want('providers').show(({ items }) => m(Table, {
        id: 'providers', what: 'providers', columns: PROVIDERS, rows: items, sort: 'name',
        empty: ['Only the built-in sim provider is available. Write ', command('kind: provider'), ' with a vendor and a key into a file, and ', command('quoratectl apply -f'), ' it.'],
      }))),
    ],
  };
};
