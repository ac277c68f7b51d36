import rocket from 'icons/rocket-takeoff.svg';
import { Groups, mayChange, Remote, seesAll, seesManagement, useApi, useItems, useList } from '../../api';
import {
  Badge, Button, Card, Caveats, Empty, FilterBar, InvalidPeriod, Page, SavedViews, TimePicker,
} from '../../design';
import { during, Incident, link, Period, plural, usePeriod } from '../../lib';
import { useBudgets } from '../budgets';
import { BudgetRequests } from '../self';
import { OwnCalls, Report, RetentionNotice, timeDimension, useReport } from '../usage';
import { Attention, BudgetsCard, ClusterCard, EventsCard } from './cards';
import { ErrorsChart, LatencyChart, RequestsChart, SpendChart, useTraffic } from './charts';
import { Headline, TOTALS } from './Headline';
import { LossNotice } from './LossNotice';
import { ProtectionsNotice } from './ProtectionsNotice';
import {
  Alert,
  alertProblems,
  budgetProblems,
  Cluster,
  clusterProblems,
  incidentProblem,
  priceProblems,
  providerProblems,
  TargetHealth,
} from './problems';
import { TopErrors, TopSpenders } from './rankings';
import { fitCharts, requestsLink, spendsFromRecords, useRequests, userFilter, withBuckets } from './scope';
import './overview.css';

// Whether the cluster has never had a model call or a span. It asks only if the period has no tokens.
function useIsUnused(totals: Remote<Groups>): boolean {
  const isQuiet = !userFilter() && totals.data !== undefined && !totals.data.groups[0]?.['sum(tokens)'];
  const usage = useApi<Report>(isQuiet ? 'usage?by=team&limit=1' : null);
  const filter = ['model_asked=* or kind!=request'];
  const records = useItems(usage.data?.rows.length === 0 ? { from: 'records', filter, limit: 1 } : null);
  return records.data?.items.length === 0 && !records.data.partial;
}

// `others` counts the period's requests that named no model, such as those with a wrong key.
function Welcome({ period, others }: { period: Period; others: number }): JSX.Element {
  const action = mayChange() && (
    <Button variant="primary" href={link(['setup'])}>
      Set up Quorate
    </Button>
  );
  return (
    <Card className="overview-welcome">
      <Empty icon={rocket} title="No model calls yet" action={action}>
        Add a provider, create a key and send a request. Cost, errors and latency then appear here within seconds.
        {others > 0 && (
          <> The gateway has received <a href={requestsLink(period.params)}>{plural(others, 'other request')}</a>.</>
        )}
      </Empty>
    </Card>
  );
}

export function OverviewScreen(): JSX.Element {
  const period = withBuckets(usePeriod());
  const budgets = useBudgets();
  const cluster = useApi<Cluster>(seesAll() ? 'cluster' : null);
  const targets = useList<TargetHealth>(seesAll() ? 'health' : null);
  const incidents = useList<Incident>(seesAll() ? 'incidents' : null);
  const alerts = useList<Alert>(seesManagement() ? 'status/alerts' : null, { every: 15_000 });
  const prices = useList<{ effect?: object }>(seesAll() ? 'price_changes' : null, { every: 300_000 });
  const totals = useRequests(period, { measures: TOTALS });
  const unit = timeDimension(period);
  const isExact = spendsFromRecords(period);
  const usage = useReport(period, isExact ? null : { by: [unit], sort: unit, limit: 1 });
  const charted = fitCharts(period, totals.data, usage.data);
  const traffic = useTraffic(charted);
  const isUnused = useIsUnused(totals);

  const ofBudgets = budgets.data?.flatMap(budgetProblems) ?? [];
  const problems = [
    ...(cluster.data ? clusterProblems(cluster.data) : []),
    ...(incidents.data?.map(incidentProblem) ?? []),
    ...(targets.data?.flatMap((target) => providerProblems(target, incidents.data ?? [])) ?? []),
    ...(alerts.data?.flatMap((alert) => alertProblems(alert, ofBudgets)) ?? []),
    ...ofBudgets,
    ...priceProblems(prices.data ?? []),
  ];
  const isKnown = budgets.data && (!seesAll() || (cluster.data && targets.data && incidents.data));
  const doubtful = [usage, totals, budgets].find((remote) => remote.error ?? remote.stale) ?? totals;
  return (
    <Page
      title="Overview"
      actions={
        <>
          {!isUnused && <FilterBar source="requests" period={period} placeholder="Filter, such as model=gpt-6*" />}
          {!isUnused && <SavedViews />}
          <TimePicker period={period} />
        </>
      }
      status={isKnown && problems.length === 0 && !doubtful.error && <Badge tone="good">Healthy</Badge>}>
      {problems.length > 0 && <Attention problems={problems} />}
      {seesManagement() && <BudgetRequests />}
      {period.isInvalid ? <InvalidPeriod /> : <Caveats of={doubtful} />}
      {isUnused && <Welcome period={period} others={Number(totals.data?.groups[0]?.count ?? 0)} />}
      {!isUnused && !period.isInvalid && (
        <>
          {userFilter() && (
            <p className="muted small">
              While there is a filter, cost comes from the stored request records. Budgets and health are not filtered.
            </p>
          )}
          <RetentionNotice period={period} hasCost={!isExact} />
          <Headline period={period} charted={charted} totals={totals} usage={isExact ? undefined : usage} />
          <OwnCalls query={{ from: 'requests', ...during(period), filter: [userFilter()] }} period={period} />
          <LossNotice period={period} totals={totals.data?.groups[0]} />
          <ProtectionsNotice period={period} />
          <div className="overview-grid">
            <SpendChart period={charted} />
            {seesManagement() && <BudgetsCard budgets={budgets} />}
            <RequestsChart period={charted} traffic={traffic} />
            <ErrorsChart period={charted} traffic={traffic} />
            <LatencyChart period={charted} />
            {seesAll() && <TopSpenders period={period} by="team" />}
            <TopSpenders period={period} by="model" />
            <TopSpenders period={period} by="user" />
            <TopErrors period={period} />
            {seesAll() && (
              <>
                <EventsCard />
                <ClusterCard cluster={cluster} />
              </>
            )}
          </div>
          {usage.data?.warning && <p className="muted small">{usage.data.warning}</p>}
        </>
      )}
    </Page>
  );
}
