// One prepaid budget: its balance, or those of its customers.
import { apiPath, mayOperate, Paged, Resource, useApi } from '../../../api';
import {
  Badge, Button, Card, Caveats, Checkbox, Column, Empty, Facts, Input, Loaded, Loading, Notice, Page, SidePanel, Stat,
  Stats, Table, Time,
} from '../../../design';
import { count, exactMoney, link, linkHere, money, setParams, useParam } from '../../../lib';
import { usdColumn } from '../columns';
import { EditButtons } from '../EditButtons';
import { describeMatch } from '../scope';
import { BudgetSpec } from '../status';
import { usePaged } from '../usePaged';
import { refund, release, topUp } from './actions';
import { Suspension } from './CreditList';
import { Account, Credit, CreditBudget, Entry } from './model';

const ENTRY_TYPES = { top_up: 'Top-up', refund: 'Refund', chargeback: 'Chargeback', charge: 'Charge', reversal: 'Reversal' };

const ENTRY_COLUMNS: Column<Entry>[] = [
  { id: 'at', title: 'Time', width: 160, sort: false, value: ({ at }) => at, cell: ({ at }) => <Time at={at} /> },
  { id: 'type', title: 'Type', width: 84, sort: false, value: ({ type }) => ENTRY_TYPES[type] },
  { ...usdColumn<Entry>('amount', 'Amount'), sort: false },
  { id: 'id', title: 'Payment id', sort: false, value: ({ id }) => id },
  { id: 'who', title: 'By', sort: false, value: ({ who, reason }) => [who, reason].filter(Boolean).join(': ') },
];

function stateOf({ balance, low }: Account): JSX.Element {
  if (Number(balance) <= 0) return <Badge tone="bad">Empty</Badge>;
  return low ? <Badge tone="warn">Low</Badge> : <Badge tone="good">OK</Badge>;
}

// The server orders them by name. Sorting one page would suggest an order of all.
const ACCOUNT_COLUMNS = ([
  { id: 'customer', title: 'Customer', value: ({ customer }) => customer },
  { id: 'state', title: 'Status', width: 96, value: ({ low }) => String(low), cell: stateOf },
  usdColumn('credit', 'Credit'),
  usdColumn('charges', 'Charges'),
  usdColumn('presumed', 'Presumed'),
  usdColumn('balance', 'Balance'),
] as Column<Account>[]).map((column): Column<Account> => ({ ...column, sort: false }));

function Balance({ budget, customer }: { budget: string; customer?: string }): JSX.Element {
  const found = useApi<Paged<Account>>(apiPath(['credit', 'accounts'], { budget, customer }));
  const [entries, pages] = usePaged<Entry>(apiPath(['credit', 'entries'], { budget, customer, limit: 20 }));
  const ifAny = (value: string): string | false => Number(value) > 0 && exactMoney(value);
  return (
    <Loaded of={found}>{({ items: [account] }) => account && (
      <div className="stack">
        <div className="row">
          {mayOperate() && <Button variant="primary" onClick={() => topUp(budget, account.customer)}>Top up</Button>}
          {mayOperate() && <Button onClick={() => refund(account)}>Refund</Button>}
          <Button href={link(['statements'], { budget, customer })}>Statements</Button>
        </div>
        <Facts items={[
          ['Status', stateOf(account)],
          ['Credit', exactMoney(account.credit)],
          ['Charges', exactMoney(account.charges)],
          ['Of which unconfirmed', ifAny(account.unconfirmed)],
          ['Presumed, not billed', ifAny(account.presumed)],
          ['Balance', exactMoney(account.balance)],
        ]} />
        <Card title="Top-ups and refunds" flush actions={pages}>
          <Loaded of={entries}>{({ items }) => (
            <Table label="Entries" columns={ENTRY_COLUMNS} rows={items} rowKey={({ id }) => id}
              empty={<Empty title="No top-ups yet" />} />
          )}</Loaded>
        </Card>
      </div>
    )}</Loaded>
  );
}

function Customers({ budget }: { budget: string }): JSX.Element {
  const [prefix, presumed, open] = [useParam('prefix'), useParam('presumed'), useParam('open')];
  const path = apiPath(['credit', 'accounts'], { budget, prefix, presumed, limit: 50 });
  const [page, pages] = usePaged<Account>(path);
  const none = <Empty title={prefix || presumed ? 'No customer matches' : 'No customer has been topped up'} />;
  return (
    <>
      <div className="row">
        <Input type="search" className="budget-search" aria-label="Find a customer"
          placeholder="Find a customer by prefix" value={prefix} onChange={(text) => setParams({ prefix: text })} />
        <Checkbox checked={presumed !== ''} onChange={(on) => setParams({ presumed: on ? 'true' : '' })}>
          Only with presumed amounts
        </Checkbox>
        <span className="grow" />
        {pages}
      </div>
      <Caveats of={page} />
      <Card flush>
        <Table label="Customers" columns={ACCOUNT_COLUMNS} rows={page.data?.items ?? []} selected={open}
          rowKey={({ customer }) => customer ?? ''} href={({ customer }) => linkHere({ open: customer ?? '' })}
          empty={page.data ? none : !page.error && <Loading />} />
      </Card>
      {open && (
        <SidePanel title={open} onClose={() => setParams({ open: '' })}>
          <Balance budget={budget} customer={open} />
        </SidePanel>
      )}
    </>
  );
}

function Totals({ of }: { of: CreditBudget }): JSX.Element {
  const releaseButton = mayOperate() && <Button small onClick={() => release(of.budget)}>Release</Button>;
  return (
    <>
      {Number(of.presumed) > 0 && (
        <Notice tone="warn" action={releaseButton}>
          {money(of.presumed)} is presumed spent by a node that failed. It is not billed, and cannot be used until it is released.
        </Notice>
      )}
      <Stats>
        <Stat label="Balance" value={money(of.balance)} note={of.each && `Of ${count(of.accounts)} customers`} />
        <Stat label="Credit" value={money(of.credit)} note="Top-ups less refunds" />
        <Stat label="Charges" value={money(of.charges)} />
        <Stat label="Presumed" value={money(of.presumed)} note="After a failure, not billed" />
        {Number(of.loss) > 0 && <Stat label="Loss" value={money(of.loss ?? '0')} note="Reported too late to be charged" />}
      </Stats>
    </>
  );
}

export function CreditPage({ name }: { name: string }): JSX.Element {
  const credit = useApi<Credit>('credit');
  const budget = credit.data?.items.find((item) => item.budget === name);
  const resource = useApi<Resource<BudgetSpec>>(budget?.deleted === false ? apiPath(['budgets', name]) : null).data;
  const actions = (
    <>
      {budget?.each && mayOperate() && <Button variant="primary" onClick={() => topUp(name)}>Top up a customer</Button>}
      {budget?.each && <Button href={link(['statements'], { budget: name })}>All statements</Button>}
      {resource && <EditButtons budget={resource} />}
    </>
  );
  return (
    <Page title={name} parent={{ title: 'Credit', href: link(['credit']) }} actions={actions}
      status={budget?.deleted && <Badge>Deleted</Badge>}
      description={resource && `Applies to ${describeMatch(resource.spec.match) || 'all requests'}`}>
      <Loaded of={credit}>{(data) => (!budget ? <Empty title="There is no prepaid budget of this name" /> : (
        <>
          <Suspension of={data} />
          <Totals of={budget} />
          {budget.each ? <Customers budget={name} /> : <Balance budget={name} />}
        </>
      ))}</Loaded>
    </Page>
  );
}
