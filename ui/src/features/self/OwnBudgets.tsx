// The caller's budgets, and their requests for more.
import wallet from 'icons/wallet2.svg';
import { apiPath, call, refreshAll } from '../../api';
import { Badge, Button, Card, Empty, Notice } from '../../design';
import { link } from '../../lib';
import { BudgetMeter, Health, healthOf } from '../budgets';
import { askForMore } from './askForMore';
import { BudgetRequest, OwnBudget, Self } from './model';
import { RequestItem } from './RequestItem';

const MOST_REQUESTS_SHOWN = 5;

function BudgetItem(props: { budget: OwnBudget; health: Health; isPending: boolean }): JSX.Element {
  const { budget, health, isPending } = props;
  const { name, limit, spent, mode } = budget;
  const hasStep = budget.self_approve?.step !== undefined;
  const variant = health.tone === 'bad' ? 'primary' : undefined;
  return (
    <li className="self-budget">
      {limit !== undefined && spent !== undefined ? (
        <BudgetMeter budget={{ ...budget, limit, spent }} health={health} />
      ) : (
        <div role="group" aria-label={`Budget ${name}`}>
          <div className="row nowrap">
            <span className="truncate">{name}</span>
            {health.rank > 2 && <Badge tone={health.tone}>{health.label}</Badge>}
          </div>
          <p className="muted small">Only admins see the amounts of this budget.</p>
        </div>
      )}
      <div><Badge>{budget.shared ? 'Shared' : 'Yours'}</Badge></div>
      <div className="self-budget-action">
        {mode !== 'hard' && <span className="muted small">Not enforced</span>}
        {hasStep && <Button small variant={variant} href={link(['approve', name])}>Approve more</Button>}
        {mode === 'hard' && !hasStep && isPending && <Badge tone="warn">Request pending</Badge>}
        {mode === 'hard' && !hasStep && !isPending && !budget.prepaid && (
          <Button small variant={variant} label={`Ask for more of ${name}`}
            onClick={() => askForMore(budget)}>
            Ask for more
          </Button>
        )}
      </div>
    </li>
  );
}

export function OwnBudgets({ self }: { self: Self }): JSX.Element | null {
  const rated = self.budgets.filter(({ balance }) => balance === undefined)
    .map((budget) => ({ budget, health: healthOf(budget) }))
    .sort((a, b) => b.health.rank - a.health.rank || Number(a.budget.shared) - Number(b.budget.shared));
  const isPending = ({ name }: OwnBudget): boolean =>
    self.budget_requests.some(({ budget, status }) => budget === name && status === 'pending');
  if (rated.length === 0 && self.budgets.length > 0) return null;
  return (
    <Card title="Budgets" description="A request must fit into every budget that applies to it." flush>
      {rated[0]?.health.tone === 'bad' && (
        <Notice tone="bad">{rated[0].budget.name} is refusing requests, because too little of it is left.</Notice>
      )}
      {rated.length === 0 ? <Empty icon={wallet} title="No budget applies to you" /> : (
        <ul className="self-list">
          {rated.map((each) => <BudgetItem key={each.budget.name} {...each} isPending={isPending(each.budget)} />)}
        </ul>
      )}
    </Card>
  );
}

function Withdraw({ request }: { request: BudgetRequest }): JSX.Element {
  const withdraw = (): Promise<unknown> =>
    call('DELETE', apiPath(['self', 'budget_requests', request.id])).finally(refreshAll);
  return <Button small onClick={withdraw}>Withdraw</Button>;
}

export function OwnBudgetRequests({ self }: { self: Self }): JSX.Element | null {
  const requests = [...self.budget_requests].reverse()
    .filter(({ status }, i) => status === 'pending' || i < MOST_REQUESTS_SHOWN);
  if (requests.length === 0) return null;
  return (
    <Card title="Your budget requests" flush>
      <ul className="self-list">
        {requests.map((request) => (
          <RequestItem key={request.id} request={request} isOwn>
            {request.status === 'pending' && <Withdraw request={request} />}
          </RequestItem>
        ))}
      </ul>
    </Card>
  );
}
