import { condition, hasRole, useGroups } from '../../api';
import { Card, Caveats, Loaded, Money, Stat, Stats, TimeChart, TimePicker } from '../../design';
import { compact, count, during, link, money, navigate, NONE, Period, time, usePeriod } from '../../lib';
import { OwnParts } from '../savings';
import { reportStart, spendNote, useChartPeriod, useReport, useSpendSeries } from '../usage';
import { ownFilter, Self } from './model';
import { OwnBudgetRequests, OwnBudgets } from './OwnBudgets';
import { OwnCredit } from './OwnCredit';
import { SelfPage } from './SelfPage';

const ownUsage = ({ user }: Self): string[] => (hasRole('self') ? [] : [condition('user', user ?? '')]);

// A key that an admin issued shows only its own requests, even if it is bound to a user. A personal key shows its owner's.
function whoseRequests({ name, user, keys }: Self): string {
  if (!name.startsWith('key ')) return `All requests of ${user}.`;
  if (keys.some(({ id, type }) => name === `key ${id}` && type === 'personal')) return `The requests of ${user} in this key’s team.`;
  const others = user && ` Requests for ${user} through other keys are not included.`;
  return `Only requests with the ${name}.${others}`;
}

// The cost comes from usage reports, which outlast request records but have only whole hours.
function Totals({ self, period }: { self: Self; period: Period }): JSX.Element {
  const usage = useReport(period, { by: ['team'], only: ownUsage(self), limit: 1 });
  const records = useGroups({
    from: 'requests', ...during(period), filter: [ownFilter(self)], measures: ['count', 'sum(tokens)', 'sum(error)'],
  });
  const figure = (measure: string, show: (value: number) => string): string | undefined =>
    (records.data ? show(Number(records.data.groups[0]?.[measure] ?? 0)) : records.error && NONE);
  const total = usage.data?.total;
  const start = reportStart(period);
  return (
    <>
      <div>
        <h2>Usage in this period</h2>
        <p className="muted small">{whoseRequests(self)}</p>
      </div>
      <Caveats of={usage.error || usage.data?.merged ? usage : records} />
      <Stats>
        <Stat label="Cost"
          value={total ? <Money value={total.cost_usd} isUnpriced={total.unpriced_requests > 0} /> : usage.error && NONE}
          note={(total && spendNote(total)) ?? (start < period.from && `Since ${time(start)}`)} />
        <Stat label="Requests" value={figure('count', count)} note="With a stored record"
          href={link(['my-requests'], period.params)} />
        <Stat label="Tokens" value={figure('sum(tokens)', compact)} />
        <Stat label="Errors" value={figure('sum(error)', count)}
          href={link(['my-requests'], { ...period.params, filter: 'error=true' })} />
      </Stats>
    </>
  );
}

function Spend({ self, period }: { self: Self; period: Period }): JSX.Element {
  const buckets = useChartPeriod(period, ownUsage(self));
  return (
    <Card title="Cost by model">
      <Loaded of={useSpendSeries(buckets, 'model', ownUsage(self))}>{(series) => (
        <TimeChart label="Cost" period={buckets} series={series} format={money} empty="No usage in this period"
          onSelect={(range) => navigate(link(['my-requests'], { ...period.params, ...range }))} />
      )}</Loaded>
    </Card>
  );
}

export function Home(): JSX.Element {
  const period = usePeriod();
  return (
    <SelfPage title="My usage" actions={() => <TimePicker period={period} />}>
      {(self) => (
        <>
          <OwnCredit self={self} />
          <Totals self={self} period={period} />
          <OwnBudgets self={self} />
          <OwnBudgetRequests self={self} />
          <Spend self={self} period={period} />
          <OwnParts period={period} filter={ownFilter(self)} />
        </>
      )}
    </SelfPage>
  );
}
