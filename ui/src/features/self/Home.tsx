import { Query, useGroups } from '../../api';
import { Card, Caveats, Loaded, Money, seriesBy, Stat, Stats, TimeChart, TimePicker } from '../../design';
import { compact, count, during, link, money, navigate, Period, usePeriod } from '../../lib';
import { ownFilter, Self } from './model';
import { OwnBudgetRequests, OwnBudgets } from './OwnBudgets';
import { SelfPage } from './SelfPage';

const TOTALS = ['count', 'sum(cost)', 'sum(tokens)', 'sum(error)'];

const ownRequests = (self: Self, period: Period): Query =>
  ({ from: 'requests', ...during(period), filter: [ownFilter(self)] });

function Totals({ self, period }: { self: Self; period: Period }): JSX.Element {
  const totals = useGroups({ ...ownRequests(self, period), measures: TOTALS });
  const figure = (measure: string, show: (value: string) => JSX.Element | string): JSX.Element | string | undefined =>
    (totals.data ? show(String(totals.data.groups[0]?.[measure] ?? 0)) : totals.error && show(''));
  return (
    <>
      <Caveats of={totals} />
      <Stats>
        <Stat label="Spend" value={figure('sum(cost)', (value) => <Money value={value} />)} />
        <Stat label="Requests" value={figure('count', count)} href={link(['my-requests'], period.params)} />
        <Stat label="Tokens" value={figure('sum(tokens)', compact)} />
        <Stat label="Errors" value={figure('sum(error)', count)}
          href={link(['my-requests'], { ...period.params, filter: 'error=true' })} />
      </Stats>
    </>
  );
}

function Spend({ self, period }: { self: Self; period: Period }): JSX.Element {
  const spend = useGroups({
    ...ownRequests(self, period), bucket: period.bucket, group: ['model'], measures: ['sum(cost)'],
  });
  return (
    <Card title="Spend by model">
      <Loaded of={spend}>{({ groups }) => (
        <TimeChart label="Spend" period={period} series={seriesBy(groups, 'model', 'sum(cost)')} format={money}
          empty="You have spent nothing in this period"
          onSelect={(range) => navigate(link(['my-requests'], { ...period.params, ...range }))} />
      )}</Loaded>
    </Card>
  );
}

export function Home(): JSX.Element {
  const period = usePeriod('this-month');
  return (
    <SelfPage title="My usage" actions={() => <TimePicker period={period} />}>
      {(self) => (
        <>
          <Totals self={self} period={period} />
          <OwnBudgets self={self} />
          <OwnBudgetRequests self={self} />
          <Spend self={self} period={period} />
        </>
      )}
    </SelfPage>
  );
}
