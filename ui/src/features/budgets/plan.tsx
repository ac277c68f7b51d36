// Where a budget's amount comes from, and how its windows compare with what they spent.
import { BarChart, Bars, Card, Column, Facts, Table, Time } from '../../design';
import { amount, compact, link, money, time, toMs } from '../../lib';
import { DAY } from '../usage';
import { Amount } from './BudgetTable';
import { BudgetStatus, Grant, perWindow } from './status';
import { PastWindow } from './useSpending';

export const signed = (value: string, unit: string): string => `${Number(value) > 0 ? '+' : ''}${amount(value, unit)}`;

export function Sources({ budget }: { budget: BudgetStatus }): JSX.Element | null {
  const { unit, stated_limit: stated, override, carry, rollover_max: most, granted, borrow } = budget;
  if (!stated && !most && !borrow) return null;
  const pool = borrow?.available === undefined ? borrow?.from : <a href={link(['budgets', borrow.from])}>{borrow.from}</a>;
  return (
    <Card title="Where the amount comes from">
      <Facts
        items={[
          ['Configured limit', `${amount(stated ?? budget.limit, unit)} ${perWindow(budget.window)}`],
          ['Override', override && <>{amount(override, unit)} instead, until <Time at={budget.override_until} /></>],
          ['Carried over', most && `${signed(carry ?? '0', unit)}, of at most ${amount(most, unit)}`],
          ['Grants and transfers', granted && signed(granted, unit)],
          ['Own amount', stated && amount(budget.limit, unit)],
          ['Pool', pool],
          ['Borrowed', borrow && `${amount(borrow.borrowed, unit)} of at most ${amount(borrow.max, unit)}`],
          ['Can still borrow', borrow?.available && amount(borrow.available, unit)],
        ]}
      />
    </Card>
  );
}

function describeGrant({ source, name, amount: value }: Grant): string {
  if (source !== 'transfer') return name ?? 'Grant';
  return name ? `Transfer ${Number(value) > 0 ? 'from' : 'to'} ${name}` : 'Transfer';
}

export function Grants({ budget: { grants = [], unit } }: { budget: BudgetStatus }): JSX.Element | null {
  if (grants.length === 0) return null;
  const rows = grants.map((grant, i) => ({ ...grant, key: String(i) }));
  const figure = (id: 'amount' | 'left', title: string): Column<Grant> => (
    { id, title, numeric: true, value: (row) => row[id], cell: (row) => <Amount value={row[id]} unit={unit} /> });
  const columns: Column<Grant>[] = [
    { id: 'name', title: 'Grant', width: 240, value: describeGrant },
    figure('amount', 'Amount'),
    figure('left', 'In this window'),
    { id: 'from', title: 'From', width: 132, value: (row) => row.from, cell: (row) => <Time at={row.from} /> },
    { id: 'until', title: 'Until', width: 132, value: (row) => row.until, cell: (row) => <Time at={row.until} /> },
    { id: 'reason', title: 'Reason', value: (row) => row.reason },
    { id: 'who', title: 'By', value: (row) => row.who },
  ];
  return (
    <Card title="Grants" flush>
      <Table<(typeof rows)[0]> label="Grants" columns={columns} rows={rows} rowKey={(row) => row.key} />
    </Card>
  );
}

// A window is named by its middle, which is in the same month or day in the reader's time zone.
function nameOf(window: string, end: number): string {
  if (window === 'month') return time(end - 15 * DAY, 'month');
  return window === 'day' ? time(end - DAY / 2, 'day') : `Until ${time(end, window === 'hour' ? 'minute' : 'date')}`;
}

export function AgainstActual({ budget, windows }: { budget: BudgetStatus; windows: PastWindow[] }): JSX.Element {
  const all = [...windows, { ...budget, borrowed: budget.borrow?.borrowed }];
  const labels = [...windows.map(({ ends_at: end }) => nameOf(budget.window, toMs(end))), 'This window'];
  const borrowed = all.map((each) => Number(each.borrowed ?? 0));
  const loans: Bars[] = borrowed.some(Boolean) ? [{ label: 'Borrowed', color: '3', values: borrowed }] : [];
  return (
    <Card title="Budget against actual" description="Each window, with its carry and grants">
      <BarChart
        label="Budget against actual"
        labels={labels}
        titleOf={(i) => labels[i] ?? ''}
        format={budget.unit === 'usd' ? money : compact}
        series={[
          { label: 'Spent of its own', color: '1', values: all.map(({ spent }, i) => Number(spent) - (borrowed[i] ?? 0)) },
          ...loans,
          { label: 'Limit', color: 'bad', kind: 'line', values: all.map(({ limit }) => Number(limit)) },
        ]}
      />
    </Card>
  );
}
