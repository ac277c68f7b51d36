// What a screen must say beside figures from request records, so that they can be reconciled with usage.
import { allOf, hasRole, OWN_CALLS, Query, useGroups } from '../../api';
import { Money, PartialNotice } from '../../design';
import { during, link, Period, plural, time } from '../../lib';
import { DAY, HOUR, timeOf, useFirstUsage } from './report';

// Usage is kept longer than records. This says so if the period has usage from before its first record.
// `hasCost` means that the screen takes its cost from usage.
export function RetentionNotice({ period, hasCost }: { period: Period; hasCost?: boolean }): JSX.Element | null {
  const isLong = !period.isInvalid && period.from < Date.now() - 2 * HOUR;
  const records = useGroups(isLong ? { from: 'requests', ...during(period), measures: ['min(start)'] } : null, { every: 60_000 });
  const usage = useFirstUsage(isLong ? period : null).data?.rows[0];
  if (!records.data || !usage || records.data.partial) return null;
  const firstUsage = timeOf(usage, period.zone);
  const firstRecord = Number(records.data.groups[0]?.['min(start)'] ?? Infinity) / 1000;
  // The first hour or day can hold usage from before the period.
  const margin = (usage.hour === undefined ? DAY : HOUR) * (firstUsage < period.from ? 2 : 1);
  if (Math.min(firstRecord, period.to + 1) <= firstUsage + margin) return null;
  return (
    <PartialNotice>
      {hasCost ? 'Cost covers the whole period. The other figures' : 'These figures'} come from request records, and
      {Number.isFinite(firstRecord) ? ` those before ${time(firstRecord)}` : ' those of this period'} are no longer
      stored. {!hasCost && !hasRole('self') && <><a href={link(['usage'], period.params)}>Usage</a> has the cost of the whole period.</>}
    </PartialNotice>
  );
}

// Says how much of the cost of the requests in `query` is for probes, judges and lost races.
export function OwnCalls({ query, period }: { query: Query; period: Period }): JSX.Element | null {
  const filter = allOf(...query.filter ?? []);
  const areCounted = /(^|[\s(])name\s*[!=~]/.test(filter);
  const measures = ['count', 'sum(cost)', 'sum(unpriced)'];
  const own = useGroups(areCounted ? null : { ...query, filter: [filter, OWN_CALLS], measures }, { every: 15_000 }).data?.groups[0];
  if (!own?.count) return null;
  const href = link([hasRole('self') ? 'my-requests' : 'requests'],
    { ...period.params, from: query.from === 'records' ? 'records' : '', filter: allOf(filter, OWN_CALLS) });
  return (
    <p className="muted small">
      Cost includes <Money value={String(own['sum(cost)'])} isUnpriced={Number(own['sum(unpriced)']) > 0} /> for{' '}
      <a href={href}>{plural(Number(own.count), 'call')} of Quorate’s own</a>, such as probes, judges and lost races. They do not
      count as requests or errors.
    </p>
  );
}
