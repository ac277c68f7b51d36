// The cards that show the present state, whatever the period.
import expand from 'icons/chevron-down.svg';
import chevron from 'icons/chevron-right.svg';
import { mayChange, Paged, Remote, useApi } from '../../api';
import { Badge, Button, Card, Icon, Time } from '../../design';
import { amount, count, link, sentence } from '../../lib';
import { BudgetEntry, BudgetMeter } from '../budgets';
import { Cluster, forGroup, Group, groupProblems, Problem, ProblemGroup } from './problems';
import { Blank, blank } from './scope';

const MOST_UNGROUPED = 3;
const SUBJECTS_NAMED = 3;
const BUDGETS_SHOWN = 5;
const EVENTS_SHOWN = 6;

export const None = ({ loading, empty }: Blank): JSX.Element => (
  <p className="overview-none" aria-busy={loading}>
    {loading ? 'Loading…' : empty}
  </p>
);

const problemLine = ({ tone, label, text, href }: Problem): JSX.Element => (
  <li key={text} className={`tone-${tone}`}>
    <a href={href}>
      <Badge tone={tone}>{label}</Badge>
      <span className="grow">{text}</span>
      <Icon icon={chevron} />
    </a>
  </li>
);

// Many problems of a kind become one line that expands. That of outages starts expanded.
function groupLine({ name, title, members }: ProblemGroup): JSX.Element {
  const tone = members[0]?.tone;
  const subjects = [...new Set(members.map(({ subject }) => subject))];
  const rest = subjects.length - SUBJECTS_NAMED;
  return (
    <li key={name} className={`tone-${tone}`}>
      <details open={name === 'outage'}>
        <summary>
          <Badge tone={tone}>{title}</Badge>
          <span className="grow">{subjects.slice(0, SUBJECTS_NAMED).join(', ')}{rest > 0 && ` and ${count(rest)} more`}</span>
          <Icon icon={expand} />
        </summary>
        <ul>{members.map(problemLine)}</ul>
      </details>
    </li>
  );
}

export function Attention({ problems }: { problems: Problem[] }): JSX.Element {
  return (
    <section className="attention" aria-label="Needs attention">
      <ul>
        {groupProblems(problems)
          .flatMap((group) => (group.members.length > MOST_UNGROUPED ? groupLine(group) : group.members.map(problemLine)))}
      </ul>
    </section>
  );
}

export function BudgetsCard({ budgets }: { budgets: Remote<BudgetEntry[]> }): JSX.Element {
  const shown = budgets.data?.slice(0, BUDGETS_SHOWN) ?? [];
  const all = (
    <Button variant="ghost" small href={link(['budgets'])} label="View all: Budgets">
      View all
    </Button>
  );
  return (
    <Card title="Budgets" actions={all} className="overview-budgets">
      {shown.length === 0 && <None {...blank(budgets, 'No budgets yet')} />}
      {shown.map((entry) => (
        <BudgetMeter
          key={entry.name}
          brief
          budget={entry.status ?? entry}
          health={entry.health}
          href={link(['budgets', entry.name])}
        />
      ))}
    </Card>
  );
}

interface ClusterEvent {
  id: string;
  type: string;
  at: string;
  budget?: string;
  alert?: string;
  group?: Group;
  name?: string;
  provider?: string;
  model?: string;
  models?: { provider: string; model: string }[];
  route?: string;
  threshold?: number;
  unit?: string;
  spent?: string;
  limit?: string;
}

function Retiring({ models = [] }: Pick<ClusterEvent, 'models'>): JSX.Element {
  const links = models.map(({ provider, model }) => `${provider}/${model}`).map((name, i) => (
    <span key={name}>
      {i === 0 ? ': ' : ', '}
      {mayChange() ? <a href={link(['models'], { replace: name })} title="Preview a replacement">{name}</a> : name}
    </span>
  ));
  return <>{links}</>;
}

function EventLine({ event }: { event: ClusterEvent }): JSX.Element {
  const { type, at, budget, unit = '', spent, limit } = event;
  const target = [event.provider, event.model].filter(Boolean).join('/');
  const subject = budget ?? event.alert ?? event.route ?? event.name ?? target;
  const title = spent === undefined ? undefined : `${amount(spent, unit)} spent of ${amount(limit, unit)}`;
  return (
    <li className="row nowrap" title={title}>
      <span className="truncate grow">
        {sentence(type.replace(/[._]/g, ' '))}
        {event.threshold !== undefined && ` at ${event.threshold}%`}
        {subject && ': '}
        {budget ? <a href={link(['budgets', budget])}>{budget}</a> : subject}
        {type === 'model.retiring' && <Retiring models={event.models} />}
        {forGroup(event.group)}
      </span>
      <span className="muted small">
        <Time at={at} style="relative" />
      </span>
    </li>
  );
}

export function EventsCard(): JSX.Element {
  const events = useApi<Paged<ClusterEvent>>('events?follow=false', { every: 30_000 });
  const latest = events.data?.items.slice(-EVENTS_SHOWN).reverse() ?? [];
  return (
    <Card title="Recent events">
      {latest.length === 0 ? (
        <None {...blank(events, 'No recent events')} />
      ) : (
        <ul className="overview-list">
          {latest.map((event) => (
            <EventLine key={event.id} event={event} />
          ))}
        </ul>
      )}
    </Card>
  );
}

export function ClusterCard({ cluster }: { cluster: Remote<Cluster> }): JSX.Element {
  const { members = [], leader } = cluster.data ?? {};
  const connected = members.filter((member) => member.connected);
  const shown = [...members.filter((member) => !member.connected), ...connected].slice(0, EVENTS_SHOWN);
  const all = (
    <Button variant="ghost" small href={link(['cluster'])}>
      {count(connected.length)} of {count(members.length)} connected
    </Button>
  );
  return (
    <Card title="Nodes" actions={cluster.data && all}>
      {shown.length === 0 ? (
        <None {...blank(cluster, '')} />
      ) : (
        <ul className="overview-list">
          {shown.map(({ name, role, connected: isUp }) => (
            <li key={name} className="row nowrap">
              <span className="truncate grow">
                {name} <span className="muted">{name === leader ? 'leader' : role}</span>
              </span>
              <Badge tone={isUp ? 'good' : 'bad'}>{isUp ? 'Up' : 'Down'}</Badge>
            </li>
          ))}
        </ul>
      )}
    </Card>
  );
}
