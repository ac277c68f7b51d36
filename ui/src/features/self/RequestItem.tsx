import { ReactNode } from 'react';
import { Badge, Time } from '../../design';
import { amount, exactMoney, link } from '../../lib';
import { BudgetRequest } from './model';

const STATUSES = {
  pending: ['Pending', 'warn'],
  approved: ['Approved', 'good'],
  declined: ['Declined', 'bad'],
  withdrawn: ['Withdrawn', 'neutral'],
} as const;

// Nobody should approve a rounded amount.
export const exactAmount = (value: string, unit: string): string =>
  (unit === 'usd' ? exactMoney(value) : amount(value, unit));

function Outcome({ request }: { request: BudgetRequest }): JSX.Element | null {
  const { status, decided_by: by, granted, unit, until, comment } = request;
  const verb = request.self_approved ? 'self-approved' : 'granted';
  if (status === 'pending' || status === 'withdrawn') return null;
  return (
    <p className="muted small">
      {granted === undefined ? `Declined by ${by ?? ''}` : `${exactAmount(granted, unit)} ${verb} by ${by ?? ''}`}
      {until && <> until <Time at={until} /></>}
      {comment && <>: <bdi>{comment}</bdi></>}
    </p>
  );
}

// One request for more budget. The children are its actions.
export function RequestItem(props: { request: BudgetRequest; isOwn?: boolean; children?: ReactNode }): JSX.Element {
  const { request, isOwn, children } = props;
  const { requester, budget, unit, spent, limit } = request;
  const [status, tone] = STATUSES[request.status];
  return (
    <li className="self-request">
      <div className="grow">
        <p>
          {isOwn ? 'You asked' : <><strong><bdi>{requester}</bdi></strong> asks</>}
          {' to add '}<strong>{exactAmount(request.amount, unit)}</strong>{' to '}
          {isOwn || limit === undefined ? budget : <a href={link(['budgets', budget])}>{budget}</a>}
        </p>
        <p className="self-reason" dir="auto">{request.reason}</p>
        <p className="muted small">
          <Time at={request.created_at} style="relative" />
          {!isOwn && request.team && ` · team ${request.team}`}
          {limit !== undefined && ` · ${amount(spent, unit).split(' ')[0] ?? ''} of ${amount(limit, unit)} used`}
        </p>
        <Outcome request={request} />
      </div>
      <div className="row nowrap">
        {(isOwn || request.status !== 'pending') && <Badge tone={tone}>{status}</Badge>}
        {children}
      </div>
    </li>
  );
}
