// The causes of prompt cache misses, ranked by their loss.
import { allOf, Group, Groups, Query, Remote, term, useGroups, useTimeline } from '../../api';
import { Card, Column, Loaded, Money, seriesBy, Stat, Stats, Table, TimeChart } from '../../design';
import { count, during, link, money, NONE, percent, Period, plural, setParams } from '../../lib';
import type { Change } from '../savings';
import { fixOf, titleOf } from './causes';

const LOSS = 'sum(cache_loss)';
const UNPRICED = 'sum(unpriced)';
const MOST_ROWS = 500;
const RANKED = [`-${LOSS}`, '-count'];

const text = (group: Record<string, unknown>, field: string): string => String(group[field] ?? '');
const lossOf = (group?: Group): string => String(group?.[LOSS] ?? 0);

const Loss = ({ of }: { of?: Group }): JSX.Element => <Money value={lossOf(of)} isUnpriced={Number(of?.[UNPRICED]) > 0} />;

const FIGURES: Column<Group>[] = [
  { id: 'requests', title: 'Requests', numeric: true, width: 100, value: (g) => Number(g.count), cell: (g) => count(Number(g.count)) },
  { id: 'loss', title: 'Cache loss', numeric: true, width: 116, value: lossOf, cell: (g) => <Loss of={g} /> },
];

function columnsBy(field: string, title: string): Column<Group>[] {
  return [
    { id: 'cause', title: 'Cause', value: (g) => titleOf(text(g, 'cache_miss')) },
    { id: 'detail', title: 'Detail', value: (g) => text(g, 'cache_miss_detail') },
    { id: field, title, value: (g) => text(g, field) },
    ...FIGURES,
  ];
}

interface Scope { period: Period; filter: string }

// A write that was never read is an event, so the source is not `requests`.
const missesIn = ({ period, filter }: Scope): Query =>
  ({ from: 'records', ...during(period), filter: ['cache_miss=*', filter], measures: ['count', LOSS, UNPRICED] });

export const termOf = (group: Record<string, unknown>, field: string): string =>
  (text(group, field) ? term(field, text(group, field)) : `not ${field}=*`);

const hrefOf = ({ period, filter }: Scope, group: Group, fields: string[]): string => link(['requests'], {
  ...period.params,
  from: group.cache_miss === 'never_read' ? 'records' : '',
  filter: allOf(filter, ...fields.map((field) => termOf(group, field))),
});

export function useCauses(period: Period, filter: string): [Remote<Groups>, Change[]] {
  const causes = useGroups({ ...missesIn({ period, filter }), sort: RANKED, group: ['cache_miss'] });
  return [causes, (causes.data?.groups ?? []).map((group) => ({
    title: titleOf(text(group, 'cache_miss')),
    href: hrefOf({ period, filter }, group, ['cache_miss']),
    fix: fixOf(text(group, 'cache_miss')),
    usd: lossOf(group),
    isUnpriced: Number(group[UNPRICED]) > 0,
    note: plural(Number(group.count), 'cache miss', 'cache misses'),
  }))];
}

export function MissStats(scope: Scope): JSX.Element {
  const total = useGroups(missesIn(scope));
  const all = useGroups({
    from: 'requests', ...during(scope.period), filter: [scope.filter],
    measures: ['sum(cost)', 'sum(input_tokens)', 'sum(cached_tokens)', UNPRICED],
  });
  const [lost, sums] = [total.data?.groups[0], all.data?.groups[0]];
  const [spend, input, cached] = ['cost', 'input_tokens', 'cached_tokens'].map((name) => Number(sums?.[`sum(${name})`] ?? 0));
  const failed = (total.error ?? all.error) && NONE;
  return (
    <Stats>
      <Stat label="Cost" hint="Of the requests with a stored record."
        value={all.data ? <Money value={String(sums?.['sum(cost)'] ?? 0)} isUnpriced={Number(sums?.[UNPRICED]) > 0} /> : failed} />
      <Stat label="Cache loss" value={total.data ? <Loss of={lost} /> : failed}
        note={spend ? `${percent(Number(lossOf(lost)) / spend)} of cost` : undefined} />
      <Stat label="Cache misses" value={total.data ? count(Number(lost?.count ?? 0)) : failed} />
      <Stat label="Input from prompt caches" value={all.data ? percent(input ? (cached ?? 0) / input : null) : failed} />
    </Stats>
  );
}

export function MissDetails({ by, ...scope }: Scope & { by: { value: string; label: string } }): JSX.Element {
  const fields = ['cache_miss', 'cache_miss_detail', by.value];
  const details = useGroups({ ...missesIn(scope), sort: RANKED, group: fields, limit: MOST_ROWS });
  const overTime = useTimeline(scope.period, { ...missesIn(scope), group: ['cache_miss'] });
  const series = seriesBy(overTime.data?.groups ?? [], 'cache_miss', LOSS).map((one) => ({ ...one, label: titleOf(one.label) }));
  return (
    <>
      <Card title="Cache loss over time"
        description="A miss is a request that could have read an earlier prompt from the provider's cache, and did not.">
        <TimeChart label="Cache loss" period={overTime.period} series={series} format={money} height={180} loading={!overTime.data}
          empty="These models have no cache prices" onSelect={(range) => setParams(range, { push: true })} />
      </Card>
      <Loaded<Groups> of={details}>{(found) => (
        <Table label="Misses" main columns={columnsBy(by.value, by.label)} rows={found.groups} defaultSort="-loss"
          rowKey={(group) => JSON.stringify(fields.map((field) => group[field]))} href={(group) => hrefOf(scope, group, fields)}
          toolbar={<h2>Cache misses by {by.value}</h2>} />
      )}</Loaded>
    </>
  );
}
