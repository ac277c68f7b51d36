// Finds what needs attention among budgets, nodes, providers and alerts.
import { amount, asText, Incident, link, percent, plural, relativeTime, time } from '../../lib';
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
  budget?: string;
  firing: { since?: string; group?: Group }[];
}
// The groups of problems, in the order in which they are shown, with the noun by which each is counted.
const GROUPS = {
  outage: 'outage', alert: 'firing alert', refusing: 'refusing budget', health: 'health warning', budget: 'budget warning',
  prices: 'price warning',
};
export interface Problem {
  group: keyof typeof GROUPS;
  // The name of what has the problem.
  subject: string;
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
  const warning = { group: 'budget', tone: 'warn', subject: name, href } as const;
  const common = health.tone === 'bad' ? { ...warning, group: 'refusing', tone: 'bad' } as const : warning;
  return [
    ...(text ? [{ ...common, label: health.label, text }] : []),
    ...(Number((status ?? entry).presumed) > 0 ? [{ ...warning, label: 'Presumed', text: presumed }] : []),
  ];
}

export function clusterProblems({ leader, warnings, members }: Cluster): Problem[] {
  const href = link(['cluster']);
  const leaderless: Problem = {
    group: 'outage',
    subject: 'the cluster',
    tone: 'bad',
    label: 'No leader',
    text: 'Changes are blocked, and nodes cannot lease more of a budget.',
    href,
  };
  return [
    ...(leader === '' ? [leaderless] : []),
    ...members
      .filter(({ connected }) => !connected)
      .map(({ name }): Problem => (
        { group: 'outage', subject: name, tone: 'bad', label: 'Down', text: `Node ${name} is unreachable.`, href })),
    ...warnings.map((text): Problem => ({ group: 'health', subject: 'the cluster', tone: 'warn', label: 'Cluster', text, href })),
  ];
}

export function incidentProblem(incident: Incident): Problem {
  const { provider, since, until, description } = incident;
  const isRecovering = incident.state === 'recovering';
  const when = isRecovering ? `had an incident until ${time(until)}` : `has had an incident since ${time(since)}`;
  const common = { subject: provider, text: `${provider} ${when}. ${description}`, href: link(['providers', provider]) };
  return isRecovering
    ? { ...common, group: 'health', tone: 'warn', label: 'Recovering' } : { ...common, group: 'outage', tone: 'bad', label: 'Outage' };
}

// A breaker alternates between `open` and `probing` for as long as its target fails, so both are one outage.
const FAILING = 'is failing. Its requests go to fallbacks where there are any, and a few check whether it has recovered';
const OUTAGES: Record<string, string> = {
  open: FAILING, probing: FAILING, silent: 'does not respond', degraded: 'fails or stalls on many requests',
  down: 'fails its health check',
};
const AILMENTS: Record<string, string> = { 'paused': 'cooling down', 'failing here': 'failing on this node' };

// Returns a line for each failing model, unless its provider's incident has one.
export function providerProblems({ name, state, incident }: TargetHealth, incidents: Incident[]): Problem[] {
  const [provider = ''] = name.split('/');
  if (state === 'ok' || incident || incidents.some((each) => each.provider === provider && !each.until)) return [];
  const common = { subject: name, href: link(['providers'], { q: provider }) };
  return [OUTAGES[state]
    ? { ...common, group: 'outage', tone: 'bad', label: 'Outage', text: `${name} ${OUTAGES[state]}.` }
    : { ...common, group: 'health', tone: 'warn', label: 'Provider', text: `${name} is ${AILMENTS[state] ?? state}.` }];
}

// Changes of models that nobody uses can wait.
export function priceProblems(changes: { effect?: object }[]): Problem[] {
  const n = changes.filter(({ effect }) => effect).length;
  const text = `${plural(n, 'price change')} of models in use ${n === 1 ? 'awaits' : 'await'} approval.`;
  return n > 0 ? [{ group: 'prices', subject: 'prices', tone: 'warn', label: 'Prices', text, href: link(['models']) }] : [];
}

// Returns " for team search", or nothing if the alert has no groups.
export function forGroup(group: Group = {}): string {
  const names = Object.entries(group)
    .map(([field, value]) => (value === '' ? `no ${field}` : `${field} ${asText(value)}`));
  return names.length > 0 ? ` for ${names.join(', ')}` : '';
}

export function alertProblems({ name, state, firing, budget }: Alert, reported: Problem[]): Problem[] {
  // A budget that is running out has a line of its own.
  if (state !== 'firing' || reported.some(({ subject }) => subject === budget)) return [];
  const [first] = firing;
  const others = firing.length > 1 ? ` and ${plural(firing.length - 1, 'other')}` : '';
  const since = first?.since && firing.length === 1 ? ` It began ${relativeTime(first.since)}.` : '';
  const text = `${name} is firing${forGroup(first?.group)}${others}.${since}`;
  return [{ group: 'alert', subject: name, tone: 'bad', label: 'Alert', text, href: link(['alerts'], { open: name }) }];
}

export interface ProblemGroup { name: string; title: string; members: Problem[] }

export const groupProblems = (problems: Problem[]): ProblemGroup[] => Object.entries(GROUPS)
  .map(([name, noun]) => {
    const members = problems.filter(({ group }) => group === name);
    return { name, title: plural(members.length, noun), members };
  })
  .filter(({ members }) => members.length > 0);
