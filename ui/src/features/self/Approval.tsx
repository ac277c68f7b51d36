// The page that a refusal links to: a person raises their own budget by one step, with a fresh login.
import { useEffect, useState } from 'react';
import { ApiError, call, identity, messageOf, refreshAll, useApi } from '../../api';
import { Button, Card, Facts, Loaded, Loading, Notice, Page, Time } from '../../design';
import { link } from '../../lib';
import { BudgetMeter, healthOf } from '../budgets';
import { Demand, Issuer, startLogin, takeProof } from '../login';
import { askForMore } from './askForMore';
import { BudgetRequest, OwnBudget, Self, useSelf } from './model';
import { OwnBudgetRequests } from './OwnBudgets';
import { exactAmount } from './RequestItem';
import './self.css';

interface Outcome { approved?: BudgetRequest; error?: unknown }

// Hands in the login from which the browser has just returned, if any. Returns undefined until that is decided.
function useOutcome(): Outcome | undefined {
  const [outcome, setOutcome] = useState<Outcome>();
  useEffect(() => {
    const proof = takeProof();
    if (proof === undefined || proof instanceof Error) {
      setOutcome({ error: proof });
      return;
    }
    call<BudgetRequest>('POST', 'self/approvals/confirm', proof)
      .then((approved) => setOutcome({ approved }), (error: unknown) => setOutcome({ error }));
  }, []);
  return outcome;
}

function Result({ approved, error }: Outcome): JSX.Element | null {
  if (approved) {
    return (
      <Notice tone="good">
        You approved {exactAmount(approved.granted ?? approved.amount, approved.unit)} more
        {approved.until && <> until <Time at={approved.until} /></>}. Retry the request, or tell your agent to continue.
      </Notice>
    );
  }
  if (error instanceof ApiError && ['outcome_unknown', 'unreachable', 'unknown'].includes(error.code)) {
    return <Notice tone="warn">It is not known whether the step was granted. Check the limit before you approve again.</Notice>;
  }
  return error === undefined ? null : <Notice tone="bad">{messageOf(error)}</Notice>;
}

function LogIn({ issuer, children }: { issuer: Issuer; children: string }): JSX.Element {
  if (issuer.issuer === null) return <Notice tone="warn">Without single sign-on, only an admin can raise this budget.</Notice>;
  return <Notice action={<Button small onClick={() => startLogin(issuer)}>Use single sign-on</Button>}>{children}</Notice>;
}

interface StepProps { self: Self; budget: OwnBudget; issuer: Issuer; isDone: boolean }

function Step({ self, budget, issuer, isDone }: StepProps): JSX.Element {
  const { name, unit, limit, spent, self_approve: offer } = budget;
  const health = healthOf(budget);
  const isKey = self.name.startsWith('key ');
  const isPending = self.budget_requests.some(({ status }) => status === 'pending');
  const approve = async (): Promise<void> => {
    const body = { budget: name, limit: offer?.next_limit };
    await startLogin(issuer, await call<Demand>('POST', 'self/approvals', body).finally(refreshAll));
  };
  return (
    <Card>
      {limit !== undefined && spent !== undefined && <BudgetMeter budget={{ ...budget, limit, spent }} health={health} />}
      {offer?.next_limit === undefined ? <Notice tone="warn">{offer?.refusal ?? 'Only an admin can raise this budget.'}</Notice> : (
        <>
          <Facts items={[['Next limit', exactAmount(offer.next_limit, unit)], ['Highest limit', exactAmount(offer.max_limit, unit)]]} />
          <p className="muted">
            First check that <a href={link(['my-requests'])}>your requests</a> are what you expect. Each step needs a new
            login, so that no agent can approve it. All other budgets still apply.
          </p>
          {isKey && <LogIn issuer={issuer}>An API key cannot approve a step.</LogIn>}
        </>
      )}
      <div className="row">
        {offer?.step !== undefined && !isKey && (
          <Button variant={isDone ? undefined : 'primary'} onClick={approve}>
            Log in and approve {isDone && 'another '}{exactAmount(offer.step, unit)}
          </Button>
        )}
        {!isPending && !budget.prepaid && <Button onClick={() => askForMore(budget)}>Ask an admin</Button>}
      </div>
    </Card>
  );
}

function Offer({ name, ...rest }: { name: string; issuer: Issuer; isDone: boolean }): JSX.Element {
  return (
    <Loaded of={useSelf()}>{(all) => {
      const budget = all.budgets.find((each) => each.name === name);
      if (!budget) return <Notice tone="warn">This budget does not apply to {all.name}. Only its user can approve more.</Notice>;
      const self = { ...all, budget_requests: all.budget_requests.filter((request) => request.budget === name) };
      const others = all.budgets.filter((each) => each !== budget && each.refusing).map((each) => each.name);
      return (
        <>
          {others.length > 0 && <Notice tone="warn">Requests are also refused by {others.join(', ')}, which this does not raise.</Notice>}
          {rest.isDone && Number(budget.left) === 0 && <Notice tone="warn">This budget is still exhausted, so it needs more first.</Notice>}
          <Step self={self} budget={budget} {...rest} />
          <OwnBudgetRequests self={self} />
        </>
      );
    }}</Loaded>
  );
}

export function Approval({ name }: { name: string }): JSX.Element {
  const outcome = useOutcome();
  const found = useApi<Issuer>('oidc', { every: 0 });
  return (
    <Page title="Approve more budget">
      {outcome === undefined ? <Loading /> : (
        <div className="stack self-approval">
          <Result {...outcome} />
          <Loaded of={found}>{(issuer) => (identity()?.self_service
            ? <Offer name={name} issuer={issuer} isDone={outcome.approved !== undefined} />
            : <LogIn issuer={issuer}>Only the budget’s user can approve a step, and only while self-service is on.</LogIn>
          )}</Loaded>
        </div>
      )}
    </Page>
  );
}
