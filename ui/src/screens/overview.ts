// The overview screen: current traffic and the problems that need attention.
import m, { Children, Closure } from 'mithril';
import { seesAll } from '../api';
import { Live } from '../live';
import { Chart } from '../parts/chart';
import { badge, Severity, panel } from '../parts/small';
import { chooseSpan, HOUR, Span, span } from '../parts/span';
import { link } from '../place';
import { Budget, Cluster, ClusterEvent, Health, Paged, Request, RequestPage, Usage, UsageRows } from '../types';
import { amount, amountText, relativeTime, count, duration, percent, plural, when } from '../words';

interface Need { severity: Severity; word: string; text: string; where: string }

function needsOfBudgets(budgets: Budget[]): Need[] {
  return budgets.flatMap((b): Need[] => {
    const where = link(['budgets', b.name]);
    const list: Need[] = [];
    if (Number(b.left) <= 0 && Number(b.limit) > 0) {
      list.push(b.mode === 'hard'
        ? { severity: 'bad', word: 'Exhausted', text: `Budget ${b.name} rejects requests${b.resets_at ? ` until it resets ${relativeTime(b.resets_at)}` : ''}.`, where }
        : { severity: 'warn', word: 'Exceeded', text: `Budget ${b.name} is at ${b.used_percent} % of its limit.`, where });
    } else if (b.exhausted_at) {
      list.push({ severity: 'warn', word: 'Running out', text: `Budget ${b.name} will run out ${relativeTime(b.exhausted_at)} at the current rate.`, where });
    }
    if (Number(b.presumed) > 0) {
      list.push({ severity: 'warn', word: 'Presumed', text: `${amountText(b.presumed, b.unit)} of ${b.name} count as spent by a lost node.`, where });
    }
    return list;
  });
}

function needsOfCluster(c: Cluster): Need[] {
  const where = link(['cluster']);
  return [
    ...(c.leader === '' ? [{ severity: 'bad' as Severity, word: 'No leader', text: 'Changes are blocked, and nodes cannot get more budget credit.', where }] : []),
    ...c.warnings.map((text) => ({ severity: 'warn' as Severity, word: 'Cluster', text, where })),
    ...c.members.filter((x) => !x.connected).map((x) => ({ severity: 'bad' as Severity, word: 'Down', text: `Node ${x.name} is unreachable.`, where })),
  ];
}

function needsOfHealth(all: Health[]): Need[] {
  return all.filter((h) => h.state !== 'ok').map((h) => ({
    severity: h.state === 'open' ? 'bad' : 'warn', word: h.state === 'open' ? 'Failing' : h.state,
    text: `${h.name}: ${h.state === 'open' ? 'circuit breaker open' : h.state}.`, where: link(['providers'], { q: h.name }),
  }));
}

function needsList(needs: Need[]): Children {
  if (needs.length === 0) return m('p', badge('Healthy', 'good'), ' Nothing needs attention.');
  const rank: Record<Severity, number> = { bad: 0, warn: 1, plain: 2, good: 3 };
  return m('ul.needs', [...needs].sort((a, b) => rank[a.severity] - rank[b.severity]).slice(0, 20)
    .map((n) => m('li', badge(n.word, n.severity), ' ', m('a', { href: n.where }, n.text))));
}

interface Sums { requests: number; errors: number; cost: number; input: number; output: number; unpriced: number }
function sum(rows: Usage[]): Sums {
  const s: Sums = { requests: 0, errors: 0, cost: 0, input: 0, output: 0, unpriced: 0 };
  for (const r of rows) {
    s.requests += r.requests;
    s.errors += r.errors;
    s.cost += Number(r.cost_usd);
    s.input += r.input_tokens;
    s.output += r.output_tokens;
    s.unpriced += r.unpriced_requests;
  }
  return s;
}

const tile = (name: string, value: Children, more: Children = null): Children => m('div.tile', m('dt', name), m('dd', m('strong', value), more === null ? null : m('span.quiet', more)));

// Returns one chart point per hour or day. The API omits intervals without requests, so they are filled with zero.
export function points(rows: Usage[], by: string, from: number, to: number, value: (r: Usage) => number): { x: number; y: number }[] {
  const step = by === 'day' ? 24 * HOUR : HOUR;
  const known = new Map(rows.map((r) => [Date.parse(String(r[by])), value(r)]));
  const list = [];
  for (let x = Math.floor(from / step) * step; x < to; x += step) list.push({ x: x + step / 2, y: known.get(x) ?? 0 });
  return list;
}

// Returns the p50 and p95 of `time` over the successful requests, or null if there are none.
function speed(all: Request[], time: (r: Request) => number): [string, string] | null {
  const list = all.filter((r) => r.code === '' && time(r) > 0).map(time).sort((a, b) => a - b);
  const at = (share: number): string => duration((list[Math.min(list.length - 1, Math.floor(list.length * share))] ?? 0) / 1000);
  return list.length === 0 ? null : [at(0.5), at(0.95)];
}

function speeds(page: RequestPage | undefined): Children {
  const total = speed(page?.items ?? [], (r) => Math.max(r.total_us, r.first_byte_us));
  const first = speed(page?.items ?? [], (r) => r.first_byte_us);
  return total === null || first === null ? null : tile('Latency (p50)', total[0], `p95 ${total[1]}; first byte ${first[0]} (p50)`);
}

export const Overview: Closure = () => {
  const cluster = new Live<Cluster>();
  const budgets = new Live<Paged<Budget>>();
  const health = new Live<Paged<Health>>();
  const usage = new Live<UsageRows>();
  const events = new Live<Paged<ClusterEvent>>(15000);
  const lately = new Live<RequestPage>(15000);

  function traffic(rows: Usage[], s: Span): Children {
    const all = sum(rows);
    const to = Math.ceil(Date.now() / HOUR) * HOUR;
    const from = to - s.ms;
    return [
      m('dl.tiles', [
        tile('Requests', count(all.requests)),
        tile('Spend', amountText(all.cost, 'usd'), all.unpriced > 0 ? `${plural(all.unpriced, 'request')} without a price` : null),
        tile('Errors', percent(all.errors, all.requests), plural(all.errors, 'request')),
        tile('Tokens', count(all.input + all.output), `${count(all.input)} in, ${count(all.output)} out`),
        speeds(lately.value),
      ]),
      all.requests === 0
        ? m('div.empty', 'No requests in this period. Create a key under ', m('a', { href: link(['teams']) }, 'Teams and keys'), ' and send one.')
        : m(Chart, {
            label: `${plural(all.requests, 'request')} and ${amountText(all.cost, 'usd')} by ${s.by}, ${s.text.toLowerCase()}`, unit: `requests per ${s.by}`, secondUnit: 'USD', from, to, step: s.by === 'day' ? 24 * HOUR : HOUR,
            series: [
              { label: 'Requests', kind: 'bar', points: points(rows, s.by, from, to, (r) => r.requests) },
              { label: 'Spend', second: true, points: points(rows, s.by, from, to, (r) => Number(r.cost_usd)) },
            ],
          }),
    ];
  }

  return {
    view: () => {
      budgets.want('status/budgets');
      lately.want('requests?kind=request&limit=1000&since=1h');
      usage.want(`usage?by=${span().by}&since=${span().name}&limit=1000`);
      const trafficPanel = panel('Traffic', m('div.line', chooseSpan()), usage.show(({ rows }) => traffic(rows, span())));
      if (!seesAll()) return [panel('Needs attention', budgets.show(({ items }) => needsList(needsOfBudgets(items)))), trafficPanel];
      cluster.want('cluster');
      health.want('health');
      const needs = [
        ...needsOfCluster(cluster.value ?? { leader: 'unknown', warnings: [], members: [] } as unknown as Cluster),
        ...needsOfBudgets(budgets.value?.items ?? []), ...needsOfHealth(health.value?.items ?? []),
      ];
      return [
        panel('Needs attention', cluster.show(() => budgets.show(() => health.show(() => needsList(needs))))),
        trafficPanel,
        panel('Recent events', events.want('events?follow=false').show(({ items }) => happened(items))),
        panel('Cluster', cluster.show((c) => m('dl.tiles', [
          tile('Leader', c.leader === '' ? 'none' : c.leader, `term ${count(c.term)}`),
          tile('Nodes', m('a', { href: link(['cluster']) }, `${c.members.filter((x) => x.connected).length} of ${c.members.length} connected`), `viewed from ${c.node}`),
          budgets.value ? tile('Held by nodes', heldText(budgets.value.items), 'budget credit leased and not yet spent') : null,
        ]))),
      ];
    },
  };
};

// Lists recent cluster events, which webhooks also receive.
function happened(all: ClusterEvent[]): Children {
  if (all.length === 0) return m('p.quiet', 'No recent events.');
  return m('ul.needs', all.slice(-8).reverse().map((e) => m('li', when(e.at), ' ', badge(e.type.replace(/^budget\./, '').replace(/_/g, ' '), e.type === 'budget.alert' ? 'warn' : 'bad'), ' ',
    e.budget === undefined ? null : m('a', { href: link(['budgets', e.budget]) }, e.budget), e.spent === undefined ? null : `: ${amountText(e.spent, e.unit ?? '')} spent of ${amountText(e.limit ?? '0', e.unit ?? '')}`)));
}

function heldText(all: Budget[]): Children {
  const held = all.filter((b) => b.unit === 'usd').reduce((n, b) => n + Number(b.held), 0);
  return amount(String(held), 'usd');
}
