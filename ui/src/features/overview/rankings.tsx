// The lists of who spends most, and of why requests fail.
import { ReactNode } from 'react';
import { Remote, term } from '../../api';
import { Button, Card, Money, Precision, Tone } from '../../design';
import { causeOf, count, decimalsOf, link, Period } from '../../lib';
import { useReport } from '../usage';
import { None } from './cards';
import { Blank, blank, compareLink, requestsLink, spendsFromRecords, useRequests, userFilter } from './scope';

const MOST = 6;

interface Rank {
  label: string;
  value: number;
  figure: ReactNode;
  href: string;
}
interface RankingProps extends Blank {
  title: string;
  ranks?: Rank[];
  all: string;
  note?: string;
  tone?: Tone;
}

function Ranking({ title, ranks = [], all, note, tone = 'accent', ...rest }: RankingProps): JSX.Element {
  const most = Math.max(...ranks.map(({ value }) => value));
  return (
    <Card
      title={title}
      description={note}
      actions={
        <Button variant="ghost" small href={all} label={`View all: ${title}`}>
          View all
        </Button>
      }>
      {ranks.length === 0 && <None {...rest} />}
      {ranks.length > 0 && (
        <ol className={`ranking tone-${tone}`}>
          {ranks.map(({ label, value, figure, href }) => (
            <li key={href}>
              <a href={href} title={label}>
                <span className="ranking-bar" style={{ width: `${(value / most) * 100 || 0}%` }} />
                <span className="truncate grow">{label}</span> <span className="figure">{figure}</span>
              </a>
            </li>
          ))}
        </ol>
      )}
    </Card>
  );
}

export function TopSpenders({ period, by }: { period: Period; by: 'team' | 'model' | 'user' }): JSX.Element {
  const isExact = spendsFromRecords(period);
  const cost = 'sum(gateway_cost)';
  // One more than is shown, because the traffic that names nobody is left out.
  const limit = MOST + 1;
  const query = { filter: ['kind=request provider=*'], group: [by], measures: [cost, 'sum(unpriced)'], sort: [`-${cost}`], limit };
  // As in usage, a request that names no user has that of its trace.
  const from = by === 'user' ? 'records' : undefined;
  const records = useRequests(period, isExact ? { ...query, from: from ?? 'requests' } : null);
  const usage = useReport(period, isExact ? null : { by: [by], limit });
  const source: Remote<unknown> = isExact ? records : usage;
  const sums =
    records.data?.groups.map((group) => [group[by], group[cost], group['sum(unpriced)']]) ??
    usage.data?.rows.map((row) => [row[by], row.cost_usd, row.unpriced_requests]);
  const ranks = sums
    ?.filter(([name, value, unpriced]) => name && (Number(value) > 0 || Number(unpriced) > 0))
    .slice(0, MOST)
    .map(([name, value, unpriced]) => ({
      label: String(name),
      value: Number(value),
      figure: <Money value={String(value)} isUnpriced={Number(unpriced) > 0} />,
      href: requestsLink({ ...period.params, from }, from && 'kind=request', term(by, String(name))),
    }));
  const none =
    by === 'user' && sums?.length === 1 && !sums[0]?.[0]
      ? 'No request named a user. Send x-quorate-user to see who spends what.'
      : 'No known cost in this period';
  return (
    <Precision.Provider value={decimalsOf(ranks?.map(({ value }) => value) ?? [])}>
      <Ranking
        title={`Top ${by}s`}
        ranks={ranks}
        note={usage.data?.merged && `Incomplete: some ${by}s are merged as “other”`}
        all={userFilter() ? compareLink(period, 'sum(cost)', by) : link(['usage'], { ...period.params, by })}
        {...blank(source, none)}
      />
    </Precision.Provider>
  );
}

export function TopErrors({ period }: { period: Period }): JSX.Element {
  const causes = useRequests(period, { filter: ['error=true'], group: ['code'], sort: ['-count'], limit: MOST });
  const ranks = causes.data?.groups.map((group) => {
    const code = String(group.code ?? '');
    return {
      label: causeOf(code),
      value: Number(group.count),
      figure: count(Number(group.count)),
      href: requestsLink(period.params, 'error=true', term('code', code)),
    };
  });
  return (
    <Ranking
      title="Top errors"
      ranks={ranks}
      tone="bad"
      all={requestsLink(period.params, 'error=true')}
      {...blank(causes, 'No errors in this period')}
    />
  );
}
