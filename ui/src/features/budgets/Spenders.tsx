// Who spent a budget, by user, key and model, with links to their requests.
import { allOf, term } from '../../api';
import { Button, Card, Column, Loaded, Money, Table } from '../../design';
import { amount, link, time } from '../../lib';
import { Amount } from './BudgetTable';
import { Counting, Scope, Spender, useRequestFilter, useScope, useSpenders } from './useSpenders';
import { TOLERANCE } from './useSpending';

const MOST = 8;
const DIMENSIONS = [
  { by: 'user', title: 'User', field: 'user' },
  { by: 'key', title: 'Key', field: 'key' },
  { by: 'model', title: 'Model', field: 'model_served' },
];

const requestsOf = ({ period, filter }: Scope, more?: string): string =>
  link(['requests'], { since: period.since, filter: allOf(filter, more) });

function Top({ scope, by, title, field }: typeof DIMENSIONS[0] & { scope: Scope & { total: number } }): JSX.Element {
  const spenders = useSpenders(scope, by);
  const { unit } = scope;
  const rows = spenders.data?.rows.filter(({ spent, isUnpriced }) => spent > 0 || isUnpriced) ?? [];
  const sumOf = (some: Spender[]): number => some.reduce((sum, { spent }) => sum + spent, 0);
  const total = Math.max(scope.total, sumOf(rows));
  const rest = total - sumOf(rows.slice(0, MOST));
  const show = (spent: number, isUnpriced = false): JSX.Element => (unit === 'usd'
    ? <Money value={spent.toFixed(9)} isUnpriced={isUnpriced} /> : <Amount value={String(spent)} unit={unit} />);
  const columns: Column<Spender>[] = [
    { id: 'name', title, value: (row) => row.name || `(no ${by})` },
    { id: 'spent', title: 'Spent', numeric: true, value: (row) => row.spent, cell: (row) => show(row.spent, row.isUnpriced) },
  ];
  return (
    <div className="stack">
      <Loaded of={spenders}>{() => (
        <Table label={`Spent by ${by}`} columns={columns} rows={rows.slice(0, MOST)} rowKey={(row) => row.name}
          href={({ name }) => requestsOf(scope, name ? term(field, name) : `not ${field}=*`)}
          totals={rows.length > MOST ? { name: 'All others', spent: show(rest) } : undefined}
          empty={<p className="budget-nobody muted">No {by} has spent anything.</p>} />
      )}</Loaded>
    </div>
  );
}

function Breakdown({ filter, ...counting }: Counting & { filter: string }): JSX.Element {
  const found = useScope(counting, filter);
  const { data } = found;
  const { budget } = counting;
  const doubt = Number(budget.doubt ?? 0);
  return (
    <Card title="Who spent it" description={data && data.period.from > 0 && `Since ${time(data.period.from)}`}
      actions={data && <Button small href={requestsOf(data)}>View requests</Button>}>
      <Loaded of={found}>{(scope) => (
        <>
          <div className="grid thirds">{DIMENSIONS.map((each) => <Top key={each.by} scope={scope} {...each} />)}</div>
          {doubt > 0 && <p className="muted small">The budget also counts {amount(doubt, scope.unit)} of doubt, which is in no row here.</p>}
          {Math.abs(scope.total + doubt - scope.counted) > TOLERANCE * Math.max(scope.total, Number(budget.spent)) && (
            <p className="muted small">
              These add up to {amount(scope.total, scope.unit)}, and the budget has counted {amount(scope.counted - doubt, scope.unit)}{' '}
              without adjustments{doubt > 0 && ' and doubt'}. The newest requests, expired records and changes to the budget cause differences.
            </p>
          )}
        </>
      )}</Loaded>
    </Card>
  );
}

export function Spenders(counting: Counting): JSX.Element {
  const found = useRequestFilter(counting.match, counting.budget.unit);
  return <Loaded of={found}>{(filter) => <Breakdown {...counting} filter={filter} />}</Loaded>;
}
