// The figures at the top of the overview.
import { ANSWERED, Group, Groups, Remote } from '../../api';
import { Money, Stat, Stats } from '../../design';
import { compact, count, duration, link, NONE, Numeric, percent, Period, plural, time } from '../../lib';
import { Report, reportStart, spendNote } from '../usage';
import { requestsLink, STREAMED, useRequests, userFilter } from './scope';

export const TOTALS = [
  'count',
  'sum(error)',
  'sum(gateway_cost)',
  'sum(tokens)',
  'sum(cached_tokens)',
  'sum(cache_hit)',
  'sum(cache_savings)',
  'sum(unpriced)',
  'min(start)',
];

const figure = (group: Group | undefined, measure: string): Numeric => group?.[measure] as Numeric;

// Undefined means that it is still loading.
const firstGroup = ({ data, error }: Remote<Groups>): Group | undefined =>
  data?.groups[0] ?? (data || error ? {} : undefined);

function SpeedStat(props: { label: string; field: string; filter: string; period: Period; none: string }): JSX.Element {
  const { label, field, filter, period } = props;
  const speeds = useRequests(period, { filter: [filter], measures: [`p50(${field})`, `p95(${field})`] });
  const group = firstGroup(speeds);
  const p95 = figure(group, `p95(${field})`);
  return (
    <Stat
      label={label}
      hint="Successful model calls only. Errors and cache hits are left out."
      value={group && duration(figure(group, `p50(${field})`))}
      note={speeds.data && (p95 === null || p95 === undefined ? props.none : `${duration(p95)} at p95`)}
      href={requestsLink({ ...period.params, sort: `-${field}` }, filter)}
    />
  );
}

// The rate is that of the time which the charts show.
function rateOf(requests: number, { from, to }: Period): string {
  const perMinute = requests / ((Math.min(Date.now(), to) - from) / 60_000);
  if (perMinute >= 1) return `${compact(perMinute)} per minute`;
  return perMinute * 60 >= 1 ? `${compact(perMinute * 60)} per hour` : `${compact(perMinute * 60 * 24)} per day`;
}

// `usage` is given if the spend comes from there.
export function Headline({
  period,
  charted,
  totals,
  usage,
}: {
  period: Period;
  charted: Period;
  totals: Remote<Groups>;
  usage?: Remote<Report>;
}): JSX.Element {
  const all = firstGroup(totals);
  const [requests, errors, hits] = ['count', 'sum(error)', 'sum(cache_hit)'].map((name) =>
    Number(figure(all, name) ?? 0),
  );
  const billed = usage?.data?.total;
  const spend = usage ? (billed?.cost_usd ?? (usage.error && NONE)) : all && (figure(all, 'sum(gateway_cost)') ?? NONE);
  const tokens = billed ? billed.input_tokens + billed.output_tokens : figure(all, 'sum(tokens)');
  const unpriced = billed?.unpriced_requests ?? Number(figure(all, 'sum(unpriced)') ?? 0);
  const caveat = spendNote({ unpriced_requests: unpriced, unconfirmed_usd: billed?.unconfirmed_usd ?? '0' });
  const hasCached = Boolean(hits) || Boolean(figure(all, 'sum(cached_tokens)'));
  const start = usage ? reportStart(period) : period.from;
  const rate = rateOf(requests ?? 0, charted);
  return (
    <Stats>
      <Stat
        label="Cost"
        hint={start < period.from ? `Since ${time(start)}, because usage is counted in whole hours or days.` : undefined}
        value={spend === undefined ? undefined : <Money value={spend} isUnpriced={unpriced > 0} />}
        href={userFilter() ? requestsLink({ ...period.params, sort: '-cost' }) : link(['usage'], period.params)}
        note={spend !== undefined && spend !== NONE && (caveat ?? `${compact(tokens)} tokens`)}
      />
      <Stat
        label="Requests"
        value={all && count(figure(all, 'count'))}
        note={totals.data && rate}
        href={requestsLink(period.params)}
      />
      <Stat
        label="Errors"
        value={all && count(figure(all, 'sum(error)'))}
        tone={errors ? 'bad' : undefined}
        note={requests ? `${percent((errors ?? 0) / requests)} of requests` : undefined}
        href={requestsLink(period.params, 'error=true')}
      />
      <SpeedStat label="Latency (p50)" field="latency" filter={ANSWERED} period={period} none="No responses" />
      <SpeedStat
        label="Time to first token (p50)"
        field="first_byte"
        filter={STREAMED}
        period={period}
        none="No streams"
      />
      <Stat
        label="Cache savings"
        value={all && <Money value={figure(all, 'sum(cache_savings)')} isUnpriced={unpriced > 0 && hasCached} />}
        note={totals.data && `${plural(hits ?? 0, 'hit')} + prompt caching`}
        href={requestsLink(period.params, 'cache_savings>0')}
      />
    </Stats>
  );
}
