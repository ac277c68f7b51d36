// The admins' side of self-service: requests for more budget, and the switch that allows them.
import { useState } from 'react';
import { apiPath, call, mayChange, Paged, refreshAll, useApi } from '../../api';
import { Button, Card, Caveats, openDialog, toast } from '../../design';
import { time } from '../../lib';
import { BudgetRequest } from './model';
import { exactAmount, RequestItem } from './RequestItem';
import './self.css';

const MOST_DECIDED_SHOWN = 20;

async function decide(request: BudgetRequest, decision: 'approve' | 'decline'): Promise<void> {
  const { granted, unit, until } = await call<BudgetRequest>('POST', apiPath(['budget_requests', request.id, decision]))
    .finally(refreshAll);
  if (granted === undefined) toast(`The request of ${request.requester} was declined.`);
  else toast(`${request.budget} was raised by ${exactAmount(granted, unit)}${until ? ` until ${time(until)}` : ''}.`);
}

function Decision({ request }: { request: BudgetRequest }): JSX.Element | null {
  if (request.status !== 'pending') return null;
  if (!request.may_decide) return <span className="muted small">Waiting for an admin</span>;
  return (
    <>
      <Button small onClick={() => decide(request, 'decline')}>Decline</Button>
      <Button small variant="primary" onClick={() => decide(request, 'approve')}>Approve</Button>
    </>
  );
}

function turnOn(): void {
  openDialog({
    title: 'Turn on self-service',
    text: 'Everyone who has an API key or single sign-on can then log in here. They see their own spend, budgets and '
      + 'requests, but no prompts or responses. They can create personal keys and ask for more budget.',
    button: 'Turn on',
    done: 'Self-service is on.',
    run: async () => {
      const { items } = await call<Paged<{ name: string }>>('GET', 'settings');
      const exists = items.some(({ name }) => name === 'self_service');
      await call(exists ? 'PATCH' : 'PUT', 'settings/self_service', { enabled: true });
    },
  });
}

export function SelfServiceOffer(): JSX.Element | null {
  const list = useApi<{ enabled: boolean }>(apiPath(['budget_requests'], { status: 'pending' }), { every: 60_000 });
  if (list.data?.enabled !== false || !mayChange()) return null;
  return (
    <Card title="Self-service" flush actions={<Button small onClick={turnOn}>Turn on self-service</Button>}
      description="With self-service, people see their own spend and ask for more budget here." />
  );
}

// Renders nothing while there is nothing to decide. With `always`, it offers the history.
export function BudgetRequests({ always }: { always?: boolean }): JSX.Element | null {
  const [showsDecided, setShowsDecided] = useState(false);
  const path = apiPath(['budget_requests'], { status: showsDecided ? undefined : 'pending' });
  const list = useApi<{ enabled: boolean; items: BudgetRequest[] }>(path);
  const { enabled = showsDecided, items = [] } = list.data ?? {};
  const pending = items.filter(({ status }) => status === 'pending');
  const decided = items.filter(({ status }) => status !== 'pending').reverse();
  const shown = [...pending, ...decided.slice(0, MOST_DECIDED_SHOWN)];
  if (shown.length === 0 && !(always && enabled)) return null;
  const history = always && (
    <Button small variant="ghost" onClick={() => setShowsDecided(!showsDecided)}>
      {showsDecided ? 'Hide history' : 'Show history'}
    </Button>
  );
  return (
    <Card title="Budget requests" flush actions={history}
      description={pending.length > 0 ? 'An approval raises the limit until the budget resets.' : 'None are pending.'}>
      <Caveats of={list} />
      {shown.length > 0 && (
        <ul className="self-list">
          {shown.map((request) => (
            <RequestItem key={request.id} request={request}><Decision request={request} /></RequestItem>
          ))}
        </ul>
      )}
    </Card>
  );
}
