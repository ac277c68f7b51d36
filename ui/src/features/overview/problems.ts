// Finds what needs attention among budgets, nodes, providers and alerts.
import { amount, asText, describeIncident, Incident, link, percent, plural, relativeTime, time } from '../../lib';
import { BudgetEntry, runsOut, shareOf } from '../budgets';

export interface Cluster {
  node: string;
  leader: string;
  warnings: string[];
  members: { name: string; role: string; connected: boolean }[];
}
export interface TargetHealth {
  name: string;
  state: string;
  incident?: string;
}
export type Group = Record<string, unknown>;
export interface Alert {
  name: string;
  state: string;
  firing: { since: string; group?: Group }[];
}
export interface Problem {
  tone: 'bad' | 'warn';
  label: string;
  text: string;
  href: string;
}

function creditText({ name, health, status, suspended, balance }: BudgetEntry): string | undefined {
  if (suspended) return `The prepaid credit of ${name} is suspended after a restore.`;
  if (!status || health.rank < 2) return undefined;
  const end = health.rank === 2 ? `is estimated to run out ${runsOut(status)}` : 'is too low for its requests';
  return `The balance of ${name}, ${amount(balance, 'usd')}, ${end}.`;
}

function budgetText({ name, health, status, values }: BudgetEntry): string | undefined {
  if (health.tone === 'bad' && values) return `Budget ${name} is refusing the requests of at least one ${values.each}.`;
  if (!status || health.rank < 2) return undefined;
  if (health.tone === 'bad') {
    const resets =
      status.resets_at && !status.window.startsWith('rolling') ? ` It resets ${relativeTime(status.resets_at)}.` : '';
    return `Budget ${name} is refusing requests.${resets}`;
  }
  const end = runsOut(status);
  const forecast = end ? `, and is estimated to run out ${end}` : '';
  return `Budget ${status.name} is at ${percent(shareOf(status))} of its limit${forecast}.`;
}

export function budgetProblems(entry: BudgetEntry): Problem[] {
  const { name, health, status, unit } = entry;
  const href = link(['budgets', name]);
  const text = entry.prepaid ? creditText(entry) : budgetText(entry);
  const presumed = `${amount((status ?? entry).presumed, unit)} of ${name} count as spent by a lost node.`;
  return [
    ...(text
      ? [{ tone: health.tone === 'bad' ? ('bad' as const) : ('warn' as const), label: health.label, text, href }]
      : []),
    ...(Number((status ?? entry).presumed) > 0 ? [{ tone: 'warn' as const, label: 'Presumed', text: presumed, href }] : []),
  ];
}

export function clusterProblems({ leader, warnings, members }: Cluster): Problem[] {
  const href = link(['cluster']);
  const leaderless: Problem = {
    tone: 'bad',
    label: 'No leader',
    text: 'Changes are blocked, and nodes cannot lease more of a budget.',
    href,
  };
  return [
    ...(leader === '' ? [leaderless] : []),
    ...members
      .filter(({ connected }) => !connected)
      .map(({ name }): Problem => ({ tone: 'bad', label: 'Down', text: `Node ${name} is unreachable.`, href })),
    ...warnings.map((text): Problem => ({ tone: 'warn', label: 'Cluster', text, href })),
  ];
}

export function incidentProblem(incident: Incident): Problem {
  const { provider, since, until } = incident;
  const when = until ? `had an incident until ${time(until)}` : `has had an incident since ${time(since)}`;
  const text = `${provider} ${when}. ${describeIncident(incident)}`;
  return { tone: until ? 'warn' : 'bad', label: until ? 'Recovering' : 'Incident', text, href: link(['providers', provider]) };
}

export function providerProblems({ name, state, incident }: TargetHealth): Problem[] {
  if (incident) return [];
  const href = link(['providers'], { q: name.split('/')[0] });
  if (state === 'open')
    return [{ tone: 'bad', label: 'Failing', text: `The circuit breaker of ${name} is open.`, href }];
  return state === 'ok' ? [] : [{ tone: 'warn', label: 'Provider', text: `${name} is ${state}.`, href }];
}

// Changes of models that nobody uses can wait.
export function priceProblems(changes: { effect?: object }[]): Problem[] {
  const n = changes.filter(({ effect }) => effect).length;
  const text = `${plural(n, 'price change')} of models in use ${n === 1 ? 'awaits' : 'await'} approval.`;
  return n > 0 ? [{ tone: 'warn', label: 'Prices', text, href: link(['models']) }] : [];
}

// Returns " for team search", or nothing if the alert has no groups.
export function forGroup(group: Group = {}): string {
  const names = Object.entries(group)
    .map(([field, value]) => (value === '' ? `no ${field}` : `${field} ${asText(value)}`));
  return names.length > 0 ? ` for ${names.join(', ')}` : '';
}

export function alertProblems({ name, state, firing }: Alert): Problem[] {
  if (state !== 'firing') return [];
  const [first] = firing;
  const others = firing.length > 1 ? ` and ${plural(firing.length - 1, 'other')}` : '';
  const since = first && firing.length === 1 ? ` It began ${relativeTime(first.since)}.` : '';
  const text = `${name} is firing${forGroup(first?.group)}${others}.${since}`;
  return [{ tone: 'bad', label: 'Alert', text, href: link(['alerts'], { open: name }) }];
}
