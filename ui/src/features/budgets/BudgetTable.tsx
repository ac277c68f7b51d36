import { ReactNode } from 'react';
import { Badge, Column, Meter, Money, Table, Time } from '../../design';
import { amount, compact, link, percent, plural, sentence } from '../../lib';
import { meterTone } from './BudgetMeter';
import { describeMatch } from './scope';
import { BudgetEntry, perWindow, runsOut, shareOf } from './status';

export function Amount({ value, unit }: { value: string; unit: string }): JSX.Element {
  if (unit === 'usd') return <Money value={value} />;
  const short = unit === 'requests' ? 'req' : 'tok';
  return (
    <span className="figure" title={amount(value, unit)}>
      {compact(value)} <span className="muted small">{short}</span>
    </span>
  );
}

function amountColumn(id: string, title: string, get: (entry: BudgetEntry) => string | undefined): Column<BudgetEntry> {
  const cell = (entry: BudgetEntry): ReactNode => get(entry) && <Amount value={get(entry) ?? ''} unit={entry.unit} />;
  return { id, title, numeric: true, value: get, cell };
}

function usedCell({ status, health, values }: BudgetEntry): ReactNode {
  return (
    status && (
      <span
        className="budget-used"
        title={values && `The most used of ${plural(values.values, 'value')}: ${status.name}`}>
        <Meter label="Share that is spent" value={shareOf(status)} tone={meterTone(health)} />
        <span>{percent(shareOf(status))}</span>
      </span>
    )
  );
}

// The amounts of a budget with `each` that do not add up are left out.
const own = (entry: BudgetEntry): BudgetEntry['status'] => (entry.values ? undefined : entry.status);

const scopeOf = ({ match, values, status }: BudgetEntry): string => (status?.pool ? 'those who borrow'
  : [values && `each ${values.each}`, match && (describeMatch(match) || 'all requests')].filter(Boolean).join(', '));

const COLUMNS: Column<BudgetEntry>[] = [
  { id: 'name', title: 'Budget', value: (entry) => entry.name },
  {
    id: 'state',
    title: 'Status',
    width: 112,
    value: (entry) => entry.health.label,
    cell: ({ health }) => <Badge tone={health.tone}>{health.label}</Badge>,
  },
  { id: 'used', title: 'Used', width: 136, value: (entry) => entry.status?.used_percent ?? 0, cell: usedCell },
  amountColumn('spent', 'Spent', (entry) => entry.spent),
  { ...amountColumn('held', 'Held', (entry) => own(entry)?.held), hidden: true },
  amountColumn('left', 'Left', (entry) => own(entry)?.left),
  amountColumn('limit', 'Limit', (entry) => entry.limit),
  { id: 'window', title: 'Window', width: 104, value: (entry) => perWindow(entry.window) },
  { id: 'scope', title: 'Applies to', minWidth: 76, value: scopeOf },
  { id: 'mode', title: 'Mode', width: 72, value: (entry) => entry.mode },
  {
    id: 'end',
    title: 'Runs out (est.)',
    width: 124,
    value: (entry) => own(entry)?.exhausted_at,
    cell: ({ health, status, values }) => {
      if (!status || values) return undefined;
      if (health.tone === 'bad') return <span className="text-bad">now</span>;
      return health.tone === 'warn' && status.exhausted_at ? <span className="text-warn">{runsOut(status)}</span>
        : runsOut(status);
    },
  },
  {
    id: 'resets',
    title: 'Resets',
    width: 124,
    hidden: true,
    value: (entry) => entry.status?.resets_at,
    cell: (entry) => <Time at={entry.status?.resets_at} />,
  },
  { id: 'unit', title: 'Unit', width: 110, hidden: true, value: (entry) => entry.unit },
];

// The values of one budget share its name, window, scope and mode.
const valueColumns = (each: string): Column<BudgetEntry>[] => [
  { id: 'name', title: sentence(each), value: ({ name }) => name.slice(name.indexOf('/') + 1) },
  ...COLUMNS.filter(({ id }) => !['name', 'window', 'scope', 'mode'].includes(id)),
];

const HARD_COLUMNS = COLUMNS.filter(({ id }) => id !== 'mode');

export interface BudgetTableProps {
  // The rows are the values of one budget with this `each`.
  each?: string;
  label: string;
  rows: BudgetEntry[];
  empty: ReactNode;
  toolbar?: ReactNode;
}

export function BudgetTable(props: BudgetTableProps): JSX.Element {
  const columns = props.rows.every(({ mode }) => mode === 'hard') ? HARD_COLUMNS : COLUMNS;
  return (
    <Table
      {...props}
      main
      columns={props.each ? valueColumns(props.each) : columns}
      rowKey={(entry) => entry.name}
      href={(entry) => link(['budgets', entry.name])}
      tone={({ health }) => (health.tone === 'bad' ? 'bad' : undefined)}
    />
  );
}
