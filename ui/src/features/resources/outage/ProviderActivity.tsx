// How a provider has fared in a period, from the records of attempts and requests.
import { ReactNode } from 'react';
import { Groups, Remote, term, useGroups, useTimeline } from '../../../api';
import { Card, Caveats, Notice, Series, seriesOf, Stat, Stats, TimeChart } from '../../../design';
import { count, duration, isInSeconds, navigate, NONE, Params, percent, Period, setParams, time } from '../../../lib';
import { DAY } from '../../usage';
import { Breakers } from './Breakers';
import { Causes } from './Causes';
import { Diversions } from './Diversions';
import { Outages } from './Outages';
import { listOf, narrow, queryOf, REFRESH, Selection } from './selection';

// The client stopped waiting, and it is not known whether the provider would have responded.
const ABANDONED = 'error=false code=unanswered';

function Charts({ attempts, diverted }: { attempts: Selection; diverted: Selection }): JSX.Element {
  const measures = ['count', 'p50(latency)', 'p95(latency)'];
  const ended = narrow(attempts, `not (${ABANDONED})`);
  const history = useTimeline(attempts.period, { ...queryOf(ended), group: ['error'], measures }, REFRESH);
  const { period } = history;
  const avoided = narrow(diverted, 'diverted_reason=(circuit_breaker,cooldown,silence,degraded)');
  const moved = useGroups(history.data ? { ...queryOf(avoided), bucket: period.bucket } : null, REFRESH);
  const abandoned = useGroups(history.data ? { ...queryOf(narrow(attempts, ABANDONED)), bucket: period.bucket } : null, REFRESH);
  const left = abandoned.data?.groups ?? [];
  const part = (error: boolean, measure: string, label: string): Series => (
    { ...seriesOf(history.data?.groups.filter((g) => g.error === error) ?? [], measure, label), key: term('error', error) });
  const isDetailed = period.bucket === 'minute' || isInSeconds(period.bucket);
  const select = (params: Params, series?: Series): void => {
    const all = left.length > 0 && series?.key === term('error', false) ? ended : attempts;
    const clicked = series && !series.key ? avoided : narrow(all, series?.key ?? '');
    if (!isDetailed) setParams(params, { push: true });
    else navigate(listOf({ ...clicked, period: { ...period, params } }));
  };
  const common = { period, onSelect: select, loading: !history.data && !history.error, empty: history.error?.message };
  const advice = isDetailed ? 'Click a bar to list its attempts.' : 'Click a bar to zoom in.';
  return (
    <div className="grid">
      <Card title="Attempts" description={advice}>
        <TimeChart label="Attempts" {...common} series={[
          { ...part(false, 'count', 'Answered'), color: '1' },
          { ...part(true, 'count', 'Failed'), color: 'bad' },
          ...(left.length > 0 ? [{ ...seriesOf(left, 'count', 'Client left first'), key: ABANDONED, color: '2' as const }] : []),
          { ...seriesOf(moved.data?.groups ?? [], 'count', 'Avoided while failing'), color: 'other' },
        ]} />
      </Card>
      <Card title="Latency" description="From the start of an attempt to its end.">
        <TimeChart label="Latency" {...common} format={duration} series={[
          { ...part(false, 'p50(latency)', 'Median'), kind: 'line', color: '1' },
          { ...part(false, 'p95(latency)', 'p95'), kind: 'line', color: '2' },
          { ...part(true, 'p95(latency)', 'p95 of failures'), kind: 'line', color: 'bad' },
        ]} />
      </Card>
    </div>
  );
}

const useCount = (of: Selection): Remote<Groups> => useGroups({ ...queryOf(of), measures: ['count'] }, REFRESH);
const totalOf = ({ data }: Remote<Groups>, measure = 'count'): number => Number(data?.groups[0]?.[measure] ?? 0);
const shown = (of: Remote<Groups>, measure?: string): string | undefined =>
  (of.data ? count(totalOf(of, measure)) : of.error && NONE);

export interface ProviderActivityProps {
  provider: string;
  period: Period;
  cost: ReactNode;
  waiting: ReactNode;
  // The ledger outlasts records. These are its number of calls, and what to show of it where records are missing.
  calls?: number;
  withoutRecords: ReactNode;
}

export function ProviderActivity({ provider, period, cost, waiting, calls = 0, withoutRecords }: ProviderActivityProps): JSX.Element {
  const attempts: Selection = { from: 'attempts', period, filter: [term('provider', provider)] };
  const failed = narrow(attempts, 'error=true');
  const lost: Selection = { ...failed, from: 'requests' };
  // A provider's name has no character that needs quotes.
  const diverted: Selection = { from: 'requests', period, filter: [`diverted_from=${provider}/*`] };
  const totals = useGroups({ ...queryOf(attempts), measures: ['count', 'sum(error)', 'min(start)'] }, REFRESH);
  const [divertedTotal, lostTotal] = [useCount(diverted), useCount(lost)];
  const failures = totalOf(totals, 'sum(error)');
  if (totals.error && !totals.data) {
    return <>{totals.error.status !== 404 && <Caveats of={totals} />}<Stats>{waiting}{cost}</Stats>{withoutRecords}</>;
  }
  const first = totalOf(totals, 'min(start)') / 1000;
  // The ledger counts whole hours and is read at another moment, so a small difference means nothing.
  const lacksStart = totals.data && calls > 1.05 * totalOf(totals) && (first === 0 || first - period.from > DAY);
  const older = lacksStart && (
    <>
      <Notice>
        The request log has no attempts {first > 0 ? `before ${time(first)}` : 'in this period'}. The history is from usage, which
        is kept longer.
      </Notice>
      {withoutRecords}
    </>
  );
  return (
    <>
      <Caveats of={totals} />
      {older}
      <Stats>
        <Stat label="Attempts" value={shown(totals)} href={listOf(attempts)} note="In the request log, with probes" />
        <Stat label="Failed attempts" value={shown(totals, 'sum(error)')} href={listOf(failed)}
          tone={failures > 0 ? 'bad' : undefined} note={failures > 0 && percent(failures / totalOf(totals))}
          hint="The provider was at fault. An invalid request does not count." />
        {waiting}
        <Stat label="Diverted requests" value={shown(divertedTotal)} href={listOf(diverted)} note="Went to another target" />
        <Stat label="Failed requests" value={shown(lostTotal)} href={listOf(lost)} note="Ended here with an error" />
        {cost}
      </Stats>
      {failures > 0 && <Outages attempts={attempts} />}
      <Charts attempts={attempts} diverted={diverted} />
      {failures > 0 && <Causes failed={failed} />}
      <Breakers provider={provider} period={period} hasFailures={failures > 0} />
      <Diversions of={diverted} description="What became of the requests for which this provider was the first choice." />
    </>
  );
}
