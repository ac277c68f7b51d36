// The routes screen: a diagram of each route's targets, their configured shares and their recent traffic.
import m, { Children, Closure, Vnode } from 'mithril';
import { Live } from '../live';
import { badge, bar, command } from '../parts/small';
import { param } from '../place';
import { Health, Paged, Request, RequestPage, Resource, RouteSpec, Target } from '../types';
import { count, percent } from '../words';
import { FilterLine, filter } from '../parts/filter';
import { healthBadge } from './providers';

type Route = Resource<RouteSpec>;
const HOW: Record<string, string> = {
  weighted: 'weighted', priority: 'first healthy target', latency: 'lowest latency', cost: 'lowest cost', least_busy: 'least busy',
  headroom: 'most rate limit headroom',
};
const SLOT = 100; // Height per target in SVG units.

interface Line { target: Target; share: number | null; fallback: boolean }

function lines(r: Route): Line[] {
  const sum = r.spec.targets.reduce((n, t) => n + (t.weight ?? 1), 0);
  const shared = (r.spec.strategy ?? 'weighted') === 'weighted';
  return [
    ...r.spec.targets.map((target) => ({ target, share: shared ? (sum > 0 ? (target.weight ?? 1) / sum : 0) : null, fallback: false })),
    ...(r.spec.fallbacks ?? []).map((target) => ({ target, share: null, fallback: true })),
  ];
}

// Draws a line from the route to each target. Its width grows with the target's share.
function wires(all: Line[]): Vnode {
  const height = all.length * SLOT;
  return m('svg.wires', { viewBox: `0 0 100 ${height}`, preserveAspectRatio: 'none', 'aria-hidden': 'true' }, all.map((l, i) => m('path', {
    d: `M0 ${height / 2} C50 ${height / 2} 50 ${(i + 0.5) * SLOT} 100 ${(i + 0.5) * SLOT}`,
    class: l.fallback ? 'fallback' : '', 'stroke-width': 1.5 + 8 * (l.share ?? 0), 'vector-effect': 'non-scaling-stroke',
  })));
}

function end(l: Line, lately: Request[], health: Health[]): Children {
  const t = l.target;
  const name = t.route ?? `${t.provider ?? ''}/${t.model ?? ''}`;
  const answered = lately.filter((r) => r.code === '' && r.provider === t.provider && r.model === t.model).length;
  const state = health.find((h) => h.name === name)?.state;
  return m('li', { class: l.fallback ? 'fallback' : '' }, [
    m('strong', t.route ? ['route ', t.route] : name), ' ', state && state !== 'ok' ? healthBadge(state) : null,
    m('div.quiet', [
      l.fallback ? 'fallback' : l.share === null ? 'chosen by the strategy' : `set to ${percent(l.share, 1)} of requests`,
      t.when ? `, when ${Object.entries(t.when).map(([k, v]) => `${k.replace(/_/g, ' ')}: ${typeof v === 'object' ? JSON.stringify(v) : String(v)}`).join(', ')}` : '',
    ]),
    t.route || lately.length === 0 ? null : [bar(answered / lately.length), `served ${count(answered)} of the last ${count(lately.length)}`],
  ]);
}

export const Routes: Closure = () => {
  const routes = new Live<Paged<Route>>(10000);
  const requests = new Live<RequestPage>(15000);
  const health = new Live<Paged<Health>>();
  const columns = [{ name: 'name', value: (r: Route) => r.name }, { name: 'target', value: (r: Route) => lines(r).map(({ target: t }) => t.route ?? `${t.provider}/${t.model}`).join(' ') }];
  return {
    view: () => {
      requests.want('requests?kind=request&limit=1000');
      health.want('health');
      return routes.want('routes').show(({ items }) => {
        if (items.length === 0) {
          return m('div.empty', 'No routes yet, so clients request models as ', command('provider/model'), '. A route is a model name that you define, with targets and fallbacks. Write ', command('kind: route'), ' into a file, and ', command('quoratectl apply -f'), ' it.');
        }
        const found = filter(items, columns, param('q'));
        return [
          FilterLine('routes-filter', 'routes', columns, `${count(found.length)} of ${count(items.length)}`),
          found.slice(0, 100).map((r) => {
            const all = lines(r);
            const lately = (requests.value?.items ?? []).filter((x) => x.model_asked === r.name);
            return m('section.panel.route', { 'aria-label': `Route ${r.name}` }, [
              m('div.from', m('h2', r.name), m('div.quiet', HOW[r.spec.strategy ?? 'weighted'] ?? r.spec.strategy), r.spec.cache ? badge('cached', 'plain') : null),
              wires(all),
              m('ul', all.map((l) => end(l, lately, health.value?.items ?? []))),
            ]);
          }),
        ];
      });
    },
  };
};
