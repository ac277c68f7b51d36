// The tables on a budget's screen.
import { mayOperate } from '../../api';
import { Button, Card, Column, Empty, Meter, Table, Time } from '../../design';
import { amount, percent, time } from '../../lib';
import { resolvePresumed } from './actions';
import { Amount } from './BudgetTable';
import { signed } from './plan';
import { BudgetStatus, NodeCredit, shareOf } from './status';
import { Change, PastWindow } from './useSpending';

function amountColumn<Row>(id: keyof Row & string, title: string, unit: string): Column<Row> {
  return {
    id,
    title,
    numeric: true,
    value: (row) => String(row[id] ?? 0),
    cell: (row) => <Amount value={String(row[id] ?? 0)} unit={unit} />,
  };
}

export function PastWindows({ windows, unit }: { windows: PastWindow[]; unit: string }): JSX.Element {
  const used = (row: PastWindow): JSX.Element => (
    <span className="budget-used">
      <Meter label="Share that was spent" value={shareOf(row)} />
      <span>{percent(shareOf(row))}</span>
    </span>
  );
  const columns: Column<PastWindow>[] = [
    { id: 'ends_at', title: 'Ended', value: (row) => row.ends_at, cell: (row) => <Time at={row.ends_at} /> },
    { id: 'used', title: 'Used', value: shareOf, cell: used },
    amountColumn('spent', 'Spent', unit),
    amountColumn('limit', 'Limit', unit),
    ...([['carry', 'Carried in'], ['granted', 'Granted'], ['borrowed', 'Borrowed']] as const)
      .filter(([id]) => windows.some((row) => row[id])).map(([id, title]) => amountColumn<PastWindow>(id, title, unit)),
  ];
  return (
    <Card title="Earlier windows" flush>
      <Table
        label="Earlier windows"
        columns={columns}
        rows={windows}
        rowKey={(row) => row.ends_at}
        defaultSort="-ends_at"
      />
    </Card>
  );
}

function describeChange({ action, amount: value, until }: Change, unit: string): string {
  const sum = amount(value, unit);
  const texts: Record<string, string> = {
    charge: `Charged ${sum}`,
    refund: `Refunded ${sum}`,
    override: `Limit of ${sum} until ${time(until)}`,
    grant: `Granted ${signed(value, unit)}${until ? ` until ${time(until)}` : ''}`,
    transfer: `Transferred ${signed(value, unit)}`,
    clear_override: 'Override cleared',
    resolve: `Resolved as ${sum}`,
  };
  return texts[action] ?? action;
}

export function Changes({ changes, unit }: { changes: Change[]; unit: string }): JSX.Element {
  const rows = changes.map((change, i) => ({ ...change, key: String(i) })).reverse();
  const columns: Column<Change>[] = [
    { id: 'at', title: 'Time', width: 132, value: (row) => row.at, cell: (row) => <Time at={row.at} /> },
    { id: 'change', title: 'Change', value: (row) => describeChange(row, unit) },
    { id: 'reason', title: 'Reason', value: (row) => row.reason },
    { id: 'who', title: 'By', value: (row) => row.who },
  ];
  return (
    <Card title="Changes by hand" flush>
      <Table<(typeof rows)[0]> label="Changes" columns={columns} rows={rows} rowKey={(row) => row.key} />
    </Card>
  );
}

const ABOUT_CREDIT =
  'Each node leases part of the budget and returns what it does not spend. ' +
  'If a node is lost, its leases are presumed spent.';

export function NodeCredits({ budget }: { budget: BudgetStatus }): JSX.Element {
  const { unit, nodes } = budget;
  const canResolve = (credit: NodeCredit): boolean => mayOperate() && Number(credit.presumed) > 0;
  const action = (credit: NodeCredit): JSX.Element | undefined =>
    canResolve(credit) ? (
      <Button small label={`Resolve spending of ${credit.node}`} onClick={() => resolvePresumed(budget, credit)}>
        Resolve
      </Button>
    ) : undefined;
  const columns: Column<NodeCredit>[] = [
    { id: 'node', title: 'Node', value: (credit) => credit.node },
    amountColumn('granted', 'Leased', unit),
    amountColumn('settled', 'Spent', unit),
    amountColumn('returned', 'Returned', unit),
    amountColumn('held', 'Held', unit),
    amountColumn('presumed', 'Presumed', unit),
    ...(nodes.some(canResolve) ? [{ id: 'actions', title: 'Actions', width: 96, cell: action }] : []),
  ];
  return (
    <Card
      title="Leases by node"
      description={ABOUT_CREDIT}
      flush>
      <Table
        label="Leases by node"
        columns={columns}
        rows={nodes}
        defaultSort="node"
        rowKey={(credit) => `${credit.node} ${credit.incarnation}`}
        empty={<Empty title="No node has leased any of this budget" />}
      />
    </Card>
  );
}
