// What applies to a team, key or user. The server decides that, and orders it tightest first.
import { ReactNode } from 'react';
import { apiPath, Remote, Status, seesAll, useApi } from '../../../api';
import { Badge, Card, Facts, Loaded, Time } from '../../../design';
import { amount, count, link } from '../../../lib';
import { BudgetMeter, BudgetState, healthOf, perWindow } from '../../budgets';

// A team's admins get no `match` and no amounts of the rules that are wider than their team.
interface Rule { name: string; match?: Record<string, string>; each?: string; partial: boolean }
export interface AppliedBudget extends Rule {
  unit: string; mode: string; window: string; prepaid: boolean; refusing: boolean; state: BudgetState; resets_at?: string;
  limit?: string; override_until?: string; spent?: string; left?: string; used_percent?: number;
}
interface AppliedAlert {
  kind: string; name: string; budget?: string; percent?: number; measure?: string; above?: string; below?: string; filter?: string;
}
export interface Applies {
  team?: string;
  key?: string;
  truncated: boolean;
  status: Status;
  budgets: AppliedBudget[];
  limits: (Rule & { rate: string; limit?: number })[];
  guardrails: (Rule & { only_logs: boolean })[];
  alerts: AppliedAlert[];
  models: { all: boolean; key?: string[]; team?: string[]; items?: { id: string }[]; max_output_tokens?: number };
}

const MODELS_SHOWN = 8;

export const useApplies = (of: { team?: string; key?: string; user?: string }): Remote<Applies> =>
  useApi<Applies>(apiPath(['applies'], of), { every: 10_000 });

function scopeOf({ match, each, partial }: Rule): string {
  if (!match) return 'set by an admin';
  const named = Object.entries(match).map((pair) => pair.join(' ')).join(', ') || 'everyone';
  return `${partial && !each ? 'only ' : ''}for ${each ? `each ${each} of ` : ''}${named}`;
}

export function termsOf({ limit, unit, window, prepaid, each, spent }: AppliedBudget): string {
  if (prepaid) return 'Prepaid';
  if (limit === undefined) return 'Set by an admin';
  return `${amount(limit, unit)} ${perWindow(window)}${each && spent === undefined ? ` for each ${each}` : ''}`;
}

function Budget({ of: budget }: { of: AppliedBudget }): JSX.Element {
  const { name, match, limit, spent, left, prepaid, refusing, mode, override_until: until } = budget;
  // A value of `each` has no page until it has spent something.
  const href = match && link(['budgets', budget.each && !Number(spent) ? name.replace(/\/.*/, '') : name]);
  return (
    <div>
      {limit !== undefined && spent !== undefined ? (
        <BudgetMeter budget={{ ...budget, limit, spent, balance: prepaid ? left : undefined }} href={href}
          health={healthOf(budget)} />
      ) : (
        <p className="row">
          {href ? <a href={href}>{name}</a> : name}
          {refusing && <Badge tone="bad">Refusing</Badge>}
          {match && <span>{termsOf(budget)}</span>}
        </p>
      )}
      <p className="muted small">
        {scopeOf(budget)}{mode !== 'hard' && '; not enforced'}{until && <>; overridden until <Time at={until} /></>}
      </p>
    </div>
  );
}

export function AppliedBudgets({ of }: { of: Remote<Applies> }): JSX.Element {
  return (
    <Loaded of={of}>{({ budgets }) => (
      <div className="applied applied-budgets" role="list" aria-label="Budgets that apply" tabIndex={budgets.length > 3 ? 0 : undefined}>
        {budgets.length === 0 && <p role="listitem" className="muted">No budget applies.</p>}
        {budgets.map((budget) => <div role="listitem" key={budget.name}><Budget of={budget} /></div>)}
      </div>
    )}</Loaded>
  );
}

const lines = (items: [text: string, href: string | false | undefined, note: string][]): ReactNode => (
  items.length === 0 ? 'None' : items.map(([text, href, note], i) => (
    <p key={i}>{href ? <a href={href}>{text}</a> : text} <span className="muted">{note}</span></p>
  )));

const rateOf = (rate: string): string => rate.replace('concurrency', 'requests at once').replaceAll('_', ' ');

const conditionOf = ({ budget, percent, measure, above, below, filter }: AppliedAlert): string => (budget
  ? `budget ${budget} reaches ${percent}%`
  : `${measure} ${above ? `above ${above}` : `below ${below}`}${filter ? `, where ${filter}` : ''}`);

function Models({ of: { all, key, team, items = [] } }: { of: Applies['models'] }): JSX.Element {
  const more = items.length > MODELS_SHOWN ? ` and ${count(items.length - MODELS_SHOWN)} more` : '';
  return all ? <>All</> : (
    <>
      <p>{items.slice(0, MODELS_SHOWN).map(({ id }) => id).join(', ') || 'None that is known'}{more}</p>
      {key && <p className="muted">The key allows {key.join(', ') || 'none'}</p>}
      {team && <p className="muted">The team allows {team.join(', ') || 'none'}</p>}
    </>
  );
}

export function AppliedRules({ of }: { of: Remote<Applies> }): JSX.Element {
  return (
    <Card title="What else applies" className="applied">
      <Loaded of={of}>{({ limits, guardrails, alerts, models, truncated }) => (
        <>
          <Facts items={[
            ['Rate limits', lines(limits.map((limit) => [
              `${limit.limit === undefined ? 'A limit of' : count(limit.limit)} ${rateOf(limit.rate)}`,
              limit.match && link(['limits']), `${limit.name}, ${scopeOf(limit)}`]))],
            ['Guardrails', lines(guardrails.map((rule) => [
              rule.name, seesAll() && link(['guardrails', rule.name]), `${scopeOf(rule)}${rule.only_logs ? '; only logs' : ''}`]))],
            ['Models', <Models key="models" of={models} />],
            ['Output limit', models.max_output_tokens ? `${count(models.max_output_tokens)} tokens` : undefined],
            ['Alerts', lines(alerts.map((alert) => [
              alert.name, alert.kind === 'budget' ? link(['budgets', alert.name]) : link(['alerts'], { open: alert.name }),
              conditionOf(alert)]))],
          ]} />
          {truncated && <p className="muted small">There are more rules than this page lists.</p>}
        </>
      )}</Loaded>
    </Card>
  );
}

export function UserApplies({ user, team }: { user: string; team?: string }): JSX.Element {
  const applies = useApplies({ user, team: team || undefined });
  const description = applies.data && (applies.data.team ? `In the team ${applies.data.team}.`
    : 'This user has no team, so a team’s rules may apply too.');
  return (
    <>
      <Card title="Budgets" description={description}><AppliedBudgets of={applies} /></Card>
      <AppliedRules of={applies} />
    </>
  );
}
