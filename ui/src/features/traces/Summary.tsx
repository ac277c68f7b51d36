// The totals and the histogram above a list. The server computes them over everything that matches.
import { useContext } from 'react';
import { allOf, ANSWERED, Query, useGroups, useTimeline } from '../../api';
import { Card, Caveats, Money, seriesOf, Stat, Stats, TimeChart } from '../../design';
import { count, duration, linkHere, NONE, Numeric, percent, Period, plural, setParams, useParam } from '../../lib';
import { OwnCalls, RetentionNotice } from '../usage';
import { HAS_UNPRICED } from './record';
import { UnpricedRows } from './unpriced';

export interface SummaryProps {
  // What the list holds, such as "Requests".
  label: string;
  query: Query;
  period: Period;
}

export const wantsErrors = (filter: string): boolean => /(^|\s)error=true(\s|$)/.test(filter);

const SPEED = { label: 'Latency (p95)', hint: 'Of everything in this list, including errors and cache hits.' };
const CALL_SPEED = { ...SPEED, hint: 'Of the successful model calls in this list, as on the overview.' };
const LAST_FIGURES: Partial<Record<Query['from'], { label: string; hint?: string }>> = {
  sessions: { label: 'Turns' },
  users: { label: 'Traces', hint: 'A request outside a trace counts as one trace.' },
};

export function Summary({ label, query, period }: SummaryProps): JSX.Element {
  const holdsTraces = query.from === 'sessions' || query.from === 'users';
  const last = holdsTraces ? 'sum(traces)' : 'p95(latency)';
  const holdsCalls = query.from === 'requests' || query.from === 'records';
  const unpriced = holdsCalls ? ['sum(unpriced)'] : [];
  const totals = useGroups({ ...query, measures: ['count', 'sum(error)', 'sum(cost)', last, ...unpriced] });
  // Spans may report a request again, or one call twice, so they do not count as requests.
  const hasSpans = query.from === 'records' && label === 'Requests';
  const requests = useGroups(hasSpans ? { ...query, filter: [...query.filter ?? [], 'kind=request'], measures: ['count'] } : null);
  const history = useTimeline(period, { ...query, group: ['error'], limit: 2000 });
  const filter = useParam('filter');
  const calls = useGroups(query.from === 'requests'
    ? { ...query, filter: [...query.filter ?? [], ANSWERED], measures: [last] } : null);
  // A list without successful model calls, such as one of errors, shows the latency of what it has.
  const callSpeed = calls.data?.groups[0]?.[last] as Numeric;
  const awaitsCalls = query.from === 'requests' && !calls.data && !calls.error;

  const group = totals.data && (totals.data.groups[0] ?? { 'count': 0, 'sum(error)': 0, 'sum(cost)': 0 });
  const show = <T,>(measure: string, format: (value: number | null) => T): T | string | undefined =>
    (group ? format((group[measure] ?? null) as number | null) : totals.error && NONE);
  // Totals do not say whether their calls had a price. Finding that out is slow, and seldom needed.
  const isInDoubt = useContext(UnpricedRows).size > 0;
  const hasUnpriced = holdsTraces ? `any(${HAS_UNPRICED})` : HAS_UNPRICED;
  const inTotals = useGroups(isInDoubt ? { ...query, filter: [...query.filter ?? [], hasUnpriced], measures: ['count'] }
    : null);
  const withoutPrice = Number(group?.['sum(unpriced)'] ?? inTotals.data?.groups[0]?.count ?? 0);
  const nRequests = Number(requests.data?.groups[0]?.count ?? 0);
  const nSpans = Number(group?.count ?? 0) - nRequests;
  const failed = Number(group?.['sum(error)'] ?? 0);
  const part = (error: boolean, name: string, color: string) => ({
    ...seriesOf(history.data?.groups.filter((each) => each.error === error) ?? [], 'count', name),
    key: String(error),
    color,
  });
  const failedLabel = holdsCalls ? 'Errors' : 'With errors';
  // The table reports a refused filter, which all these queries share.
  const doubtful = [totals, history].find(({ error }) => error && error.status >= 429);
  return (
    <>
      {doubtful && <Caveats of={doubtful} />}
      <RetentionNotice period={period} />
      <div className="list-summary">
        <Stats>
          {hasSpans ? (
            <Stat label={label} value={requests.data ? count(nRequests) : requests.error && NONE}
              note={requests.data && nSpans > 0 && `and ${plural(nSpans, 'span')}`} />
          ) : <Stat label={label} value={show('count', count)} />}
          <Stat label={failedLabel} value={show('sum(error)', count)} tone={failed > 0 ? 'bad' : undefined}
            href={failed > 0 && !wantsErrors(filter) ? linkHere({ filter: allOf(filter, 'error=true') }) : undefined}
            note={failed > 0 && percent(failed / Number(group?.count))} />
          <Stat label="Cost" hint={withoutPrice > 0 ? `${count(withoutPrice)} of these used a model without a price.` : undefined}
            value={show('sum(cost)', (value) => <Money value={value} isUnpriced={withoutPrice > 0} />)} />
          {callSpeed ? <Stat {...CALL_SPEED} value={duration(callSpeed)} /> : (
            <Stat {...(LAST_FIGURES[query.from] ?? SPEED)}
              value={awaitsCalls ? undefined : show(last, holdsTraces ? count : duration)} />
          )}
        </Stats>
        <Card>
          <TimeChart label={holdsTraces ? `${label} by first activity` : hasSpans ? 'Requests and spans' : label} period={history.period} height={96}
            series={[part(false, 'No errors', '1'), part(true, failedLabel, 'bad')]}
            loading={!history.data && !history.error}
            onSelect={(range, series) => {
              const narrows = series?.key === 'true' && !wantsErrors(filter);
              setParams({ ...range, filter: narrows ? allOf(filter, 'error=true') : filter }, { push: true });
            }} />
        </Card>
      </div>
      {holdsCalls && <OwnCalls query={query} period={period} />}
    </>
  );
}
