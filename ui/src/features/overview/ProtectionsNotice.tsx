// Says what the gateway's protections have done to requests, and for whom.
import { Fragment } from 'react';
import { Group, term } from '../../api';
import { Money, Notice } from '../../design';
import { count, Period, plural } from '../../lib';
import { requestsLink, useRequests } from './scope';

const MARKS: [field: string, done: string][] = [
  ['cut_off', 'cut off by an output limit'], ['repeated', 'repeated'], ['delayed', 'delayed'], ['moved', 'moved to another target'],
];
const TWICE = 'sum(paid_twice)';
const ANY = `(${MARKS.map(([field]) => `${field}=true`).join(' or ')} or paid_twice>0)`;
const MOST = 3;

const nameOf = (group: Group): string => [group.user, group.team].filter(Boolean).join(' in ');

export function ProtectionsNotice({ period }: { period: Period }): JSX.Element | null {
  const measures = [...MARKS.map(([field]) => `sum(${field})`), TWICE];
  const sums = useRequests(period, { filter: [ANY], measures }).data?.groups[0];
  const marks = MARKS.map(([field, done]) => ({ field, done, n: Number(sums?.[`sum(${field})`] ?? 0) })).filter(({ n }) => n > 0);
  const most = useRequests(period, marks.length > 0 ? { filter: [ANY], group: ['team', 'user'], sort: ['-count'], limit: MOST } : null);
  const affected = most.data?.groups.filter(nameOf) ?? [];
  const twice = String(sums?.[TWICE] ?? 0);
  if (marks.length === 0) return null;
  return (
    <Notice tone="neutral">
      Protections affected requests:{' '}
      {marks.map(({ field, done, n }, i) => (
        <Fragment key={field}>{i > 0 && ', '}<a href={requestsLink(period.params, `${field}=true`)}>{count(n)} {done}</a></Fragment>
      ))}.
      {Number(twice) > 0 && <> <strong><Money value={twice} /></strong> paid for responses that were not served.</>}
      {affected.length > 0 && ' Most affected: '}
      {affected.map((group, i) => {
        const terms = ['team', 'user'].map((field) => (group[field] ? term(field, String(group[field])) : `not ${field}=*`));
        return (
          <Fragment key={terms.join()}>
            <a href={requestsLink(period.params, ANY, ...terms)}>{nameOf(group)}</a> ({plural(Number(group.count), 'request')})
            {i + 1 < affected.length ? ', ' : '.'}
          </Fragment>
        );
      })}
    </Notice>
  );
}
