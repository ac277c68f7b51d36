// One budget, or one value of a budget with `each`.
import { ReactNode, useEffect } from 'react';
import { apiPath, mayOperate, Remote, Resource, seesAll, term, useApi } from '../../api';
import { Badge, Button, Card, Facts, Loaded, Notice, Page, Stat, Stats, Time } from '../../design';
import { amount, exactMoney, link, navigate, percent, relativeTime } from '../../lib';
import { Coverage, EditorButton, Warnings } from '../resources';
import { adjust, clearOverride, grant, override, resolve, transfer } from './actions';
import { accountLink } from './credit/model';
import { EditButtons } from './EditButtons';
import { HistoryChart } from './HistoryChart';
import { AgainstActual, Grants, Sources } from './plan';
import { countsCost, describeMatch, matchOf } from './scope';
import { Spenders } from './Spenders';
import {
  BudgetSpec, BudgetStatus, forecastBasis, forecastFigure, healthOf, perWindow, presumedNote, runsOut, shareOf,
} from './status';
import { Changes, NodeCredits, PastWindows } from './tables';
import { History } from './useSpending';
import { ValuesScreen } from './ValuesScreen';

const exactly = (value: string, unit: string): string => (unit === 'usd' ? exactMoney(value) : amount(value, unit));

function Figures({ budget, isRefusing }: { budget: BudgetStatus; isRefusing: boolean }): JSX.Element {
  const { unit, limit, spent, left, window, forecast, resets_at: resetsAt } = budget;
  const isOut = (Number(left) <= 0 && !budget.borrow) || isRefusing;
  const isChanged = budget.stated_limit !== undefined;
  const borrows = Number(budget.borrow?.available) > 0 && `Can also borrow ${amount(budget.borrow?.available, unit)}`;
  const otherwise = (forecast?.trend_per_hour ?? forecast?.estimated_total) ? 'Not in this window' : 'Unknown';
  const end = isOut ? 'Now' : (runsOut(budget) ?? otherwise);
  const resets = resetsAt && !window.startsWith('rolling') && `Resets ${relativeTime(resetsAt)}`;
  return (
    <Stats>
      <Stat label="Spent" value={amount(spent, unit)} note={`${percent(shareOf(budget))} of the limit${presumedNote(budget)}`} />
      <Stat label="Left" value={amount(left, unit)} tone={isRefusing ? 'bad' : undefined}
        note={[resets, borrows].filter(Boolean).join('. ')} />
      <Stat label="Limit" value={amount(limit, unit)}
        note={budget.override_until ? 'Overridden' : isChanged ? 'With carry and grants' : perWindow(window)} />
      <Stat
        label="Runs out"
        value={end.replace(/^\w/, (c) => c.toUpperCase())}
        note={!isOut && forecastBasis(forecast, unit)}
      />
      {resets && !isRefusing && <Stat label="Needed in this window" {...forecastFigure(forecast, unit)} />}
    </Stats>
  );
}

function Terms({ budget, spec }: { budget: BudgetStatus; spec: BudgetSpec }): JSX.Element {
  const { name, unit } = budget;
  return (
    <Card title="Settings">
      <Facts
        items={[
          ['Applies to', spec.pool ? 'What other budgets borrow' : describeMatch(matchOf(name, spec) ?? spec.match)],
          ['Counts', unit === 'usd' && seesAll() && (countsCost(spec) ? 'Cost' : 'The amount charged')],
          ['Mode', budget.mode],
          [
            budget.window.startsWith('rolling') ? 'Frees up from' : 'Resets',
            budget.resets_at && <Time at={budget.resets_at} />,
          ],
          ['Time zone', spec.window?.tz],
          ['Alerts at', spec.alerts?.map((at) => `${at}%`).join(', ')],
        ]}
      />
    </Card>
  );
}

// The ledger's internals. They are open while one of them needs an operator's attention.
function Details({ budget }: { budget: BudgetStatus }): JSX.Element {
  const { unit, unconfirmed, doubt = '0', presumed, overrun } = budget;
  const ifAny = (value: string): ReactNode => Number(value) > 0 && amount(value, unit);
  const resolveButton = mayOperate() && <Button small onClick={() => resolve(budget)}>Resolve</Button>;
  return (
    <details className="budget-details" open={[unconfirmed, doubt, presumed, overrun].some(ifAny)}>
      <summary>Details</summary>
      <div className="main-and-aside">
        <NodeCredits budget={budget} />
        <Card title="Amounts">
          <Facts
            items={[
              ['Spent (exact)', exactly(budget.spent, unit)],
              ['Left (exact)', exactly(budget.left, unit)],
              ['Last 5 minutes', `${amount(budget.burn_per_hour, unit)} per hour`],
              ['Set aside for child keys', ifAny(budget.set_aside ?? '0')],
              ['Held by nodes', amount(budget.held, unit)],
              ['Presumed', ifAny(presumed)],
              ['Overrun', ifAny(overrun)],
              ['Unconfirmed', ifAny(unconfirmed) && <span className="row">{ifAny(unconfirmed)}{!ifAny(doubt) && resolveButton}</span>],
              ['Doubt', ifAny(doubt)],
              ['Ignored doubt', ifAny(budget.ignored_doubt ?? '0')],
            ]}
          />
        </Card>
      </div>
    </details>
  );
}

const REFUSING_BECAUSE = {
  spent: 'too little is left for what they may cost',
  doubt: 'its doubt leaves too little for what they may cost',
  presumed: 'the leases of a lost node leave too little for what they may cost',
  reserved: 'calls in flight have reserved what is left',
};

// A limit of 0 stops grants too.
const mayGrant = (budget: BudgetStatus): boolean =>
  mayOperate() && Number(budget.override ?? budget.stated_limit ?? budget.limit) > 0;

// An edit ends an override that has raised the limit, but not one that has lowered it.
function Refusing({ budget, mayEdit }: { budget: BudgetStatus; mayEdit: boolean }): JSX.Element {
  const { name, unit, override: held, refusing_reason: reason = 'spent' } = budget;
  const isHeldDown = held !== undefined && Number(held) <= Number(budget.stated_limit);
  const href = link(['requests'], { filter: term('budget', name) });
  return (
    <Notice
      tone="bad"
      action={
        <div className="row">
          {isHeldDown && mayOperate() && <Button small onClick={() => clearOverride(budget)}>End the override</Button>}
          {mayGrant(budget) && <Button small onClick={() => grant(budget)}>Grant more</Button>}
          {mayEdit && !isHeldDown && <EditorButton small kind="budget" name={name}>Raise the limit</EditorButton>}
          <Button small href={href}>View refused requests</Button>
        </div>
      }>
      This budget is refusing requests, because {REFUSING_BECAUSE[reason]}.
      {isHeldDown && <> An override holds its limit at {amount(held, unit)} until <Time at={budget.override_until} />.</>}
    </Notice>
  );
}

function Doubt({ budget }: { budget: BudgetStatus }): JSX.Element | null {
  const { doubt, spent, unit } = budget;
  if (!(Number(doubt) > 0)) return null;
  return (
    <Notice tone="warn" action={mayOperate() && <Button small onClick={() => resolve(budget)}>Resolve doubt</Button>}>
      <strong>{amount(doubt, unit)} of the {amount(spent, unit)} spent is doubt.</strong> Some calls ended without the provider
      reporting their usage, as happens in an outage. The budget counts the most that they could have cost,
      until {mayOperate() ? 'you resolve' : 'an operator resolves'} it.
    </Notice>
  );
}

function Actions({ budget }: { budget: BudgetStatus }): JSX.Element | null {
  const hasGrants = budget.grants?.some(({ source }) => source === 'operator');
  return !mayOperate() ? null : (
    <>
      {mayGrant(budget) && <Button onClick={() => grant(budget)}>Add a grant</Button>}
      {budget.mode === 'hard' && <Button onClick={() => transfer(budget)}>Transfer money</Button>}
      <Button onClick={() => adjust(budget)}>Correct spending</Button>
      {(budget.override_until || hasGrants) && (
        <Button onClick={() => clearOverride(budget)}>Clear {budget.override_until ? 'override' : 'grants'}</Button>
      )}
      <Button onClick={() => override(budget)}>Override temporarily</Button>
    </>
  );
}

// `parent` is the budget with `each` of which this is a value, if the user may read it.
function SingleBudget(props: { name: string; resource: Remote<Resource<BudgetSpec>>; parent?: string }): JSX.Element {
  const { name, resource, parent } = props;
  const spec = resource.data?.spec;
  const status = useApi<BudgetStatus>(spec ? apiPath(['budgets', name, 'status']) : null, { every: 3000 });
  const past = useApi<History>(status.data ? apiPath(['budgets', name, 'history']) : null);
  const health = status.data && healthOf(status.data);
  const isRefusing = health?.tone === 'bad';
  const isValue = name.includes('/');
  const history = past.data;
  const match = spec && matchOf(name, spec);
  return (
    <Page
      title={name}
      parent={{ title: parent ?? 'Budgets', href: link(parent ? ['budgets', parent] : ['budgets']) }}
      status={health && <Badge tone={health.tone}>{health.label}</Badge>}
      actions={
        status.data && (
          <>
            <Actions budget={status.data} />
            {resource.data?.name === name && <EditButtons budget={resource.data} />}
          </>
        )
      }>
      {!isValue && spec && <Warnings kind="budget" name={name} />}
      <Loaded of={resource.error && !spec ? { error: resource.error } : status}>
        {(budget) =>
          spec && (
            <>
              {isRefusing && <Refusing budget={budget} mayEdit={!isValue && !resource.data?.read_only} />}
              <Doubt budget={budget} />
              <Figures budget={budget} isRefusing={isRefusing} />
              <div className="main-and-aside">
                {history ? (
                  <HistoryChart budget={budget} history={history} match={match} countsCost={countsCost(spec)}
                    isRefusing={isRefusing} />
                ) : (
                  <Card title="This window">
                    <Loaded of={past}>{() => null}</Loaded>
                  </Card>
                )}
                <div className="stack">
                  <Sources budget={budget} />
                  <Terms budget={budget} spec={spec} />
                </div>
              </div>
              <Grants budget={budget} />
              {!isValue && !spec.pool && <Coverage kind="budget" name={name} />}
              {history && match && <Spenders budget={budget} history={history} match={match} countsCost={countsCost(spec)} />}
              {history && history.windows.length > 0 && <AgainstActual budget={budget} windows={history.windows} />}
              {history && history.windows.length > 0 && <PastWindows windows={history.windows} unit={budget.unit} />}
              {history && history.changes.length > 0 && <Changes changes={history.changes} unit={budget.unit} />}
              <Details budget={budget} />
            </>
          )
        }
      </Loaded>
    </Page>
  );
}

export function BudgetScreen({ name }: { name: string }): JSX.Element {
  const resource = useApi<Resource<BudgetSpec>>(apiPath(['budgets', name.split('/')[0] ?? '']), { every: 30_000 });
  const [budget = '', customer] = name.split('/');
  const balance = resource.data?.spec.prepaid && accountLink(budget, customer);
  // A team's own budget has its exception, and is all that the team may read.
  const isOfTeam = customer !== undefined && (resource.data ? resource.data.spec.each === 'team' : resource.error !== undefined);
  const own = useApi<Resource<BudgetSpec>>(isOfTeam ? apiPath(['budgets', name]) : null, { every: 30_000 });
  useEffect(() => { if (balance) navigate(balance, { replace: true }); }, [balance]);
  if (balance) return <Page title={name} />;
  if (resource.data?.spec.each && !name.includes('/')) return <ValuesScreen budget={resource.data} />;
  return <SingleBudget name={name} resource={isOfTeam ? own : resource} parent={customer && resource.data?.name} />;
}
