// One statement, with the cents that its files have.
import { apiPath, download, mayChange } from '../../../api';
import { Badge, Button, Card, Column, Notice, Table, toast } from '../../../design';
import { count, exactMoney, link, Params } from '../../../lib';
import { ENTRY_TYPES } from '../credit/model';
import { Line, monthName, Payment, Statement, STATES } from './model';

const SUMS = ['opening', 'total', 'closing'];
const BALANCES = ['opening', 'closing', 'presumed'];

export const isUnknown = (line: Line, exact?: string): boolean => Boolean(line.unpriced_requests) && exact === '0';

// Writes a change of a balance with its sign.
function change(rounded: string, direction = 1): string {
  const size = exactMoney(rounded.replace('-', ''));
  return Number(rounded) === 0 ? size : `${Number(rounded) * direction > 0 ? '+' : '-'}${size}`;
}

function cents(line: Line, rounded?: string, exact = '', hasSigns = false): JSX.Element | '' {
  const Tag = SUMS.includes(line.type) ? 'strong' : 'span';
  if (rounded === undefined) return '';
  if (isUnknown(line, exact)) return <Tag>Unknown</Tag>;
  const isChange = hasSigns && !BALANCES.includes(line.type);
  const text = isChange ? change(rounded, line.type === 'credit' ? 1 : -1) : exactMoney(rounded);
  return <Tag className="figure" title={exactMoney(exact)}>{text}</Tag>;
}

function describe({ type, description, provider }: Line): JSX.Element {
  return SUMS.includes(type) ? <strong>{description}</strong>
    : <span title={description}>{description} <span className="muted small">{provider}</span></span>;
}

const counted = (id: 'requests' | 'input_tokens' | 'output_tokens', title: string): Column<Line> => ({
  id,
  title,
  numeric: true,
  sort: false,
  phone: 'none',
  value: (line) => line[id],
  cell: (line) => (line[id] === undefined ? '' : count(line[id])),
});

type Rounded = 'rounded_cost_usd' | 'rounded_usd';

const priced = (id: 'cost_usd' | 'amount_usd', rounded: Rounded, title: string, hasSigns = false): Column<Line> => ({
  id,
  title,
  numeric: true,
  sort: false,
  value: (line) => line[rounded],
  cell: (line) => cents(line, line[rounded], line[id], hasSigns),
});

// The order of the lines is part of the statement.
const columnsOf = ({ budget, cost_usd: cost }: Statement): Column<Line>[] => [
  { id: 'description', title: 'Description', sort: false, value: (line) => line.description, cell: describe },
  counted('requests', 'Requests'),
  counted('input_tokens', 'Input tokens'),
  counted('output_tokens', 'Output tokens'),
  ...(cost === undefined ? [] : [priced('cost_usd', 'rounded_cost_usd', 'Cost')]),
  priced('amount_usd', 'rounded_usd', 'Amount', budget !== undefined),
];

const PAYMENT_COLUMNS: Column<Payment>[] = [
  { id: 'id', title: 'Payment id', sort: false, value: ({ id }) => id },
  { id: 'date', title: 'Date', width: 120, sort: false, value: ({ date }) => date },
  { id: 'type', title: 'Type', width: 120, sort: false, value: ({ type }) => ENTRY_TYPES[type] },
  { id: 'amount', title: 'Amount', numeric: true, sort: false, value: (p) => p.rounded_usd, cell: (p) => change(p.rounded_usd) },
];

export function subjectOf({ team, budget, customer }: Statement): Params {
  if (team === undefined) return { budget, customer };
  return team === '' ? { unassigned: 'true', customer } : { team, customer };
}

export function Downloads({ month, subject }: { month: string; subject: Params }): JSX.Element {
  const name = ['statement', month, subject.customer ?? subject.team ?? subject.budget].filter(Boolean).join('-');
  const save = (format: string) => () =>
    download(apiPath(['statements'], { month, ...subject, format }), `${name}.${format}`, (text) => toast(text, 'warn'));
  return <><Button onClick={save('csv')}>CSV</Button><Button onClick={save('html')}>Printable page</Button></>;
}

const isNothing = (line: Line): boolean => (line.type === 'refund' || line.kind === 'rounding') &&
  !Number(line.rounded_usd) && !Number(line.rounded_cost_usd);

export function StatementCard({ of }: { of: Statement }): JSX.Element {
  const { label, tone } = STATES[of.status];
  const about = [of.issuer?.split('\n')[0], of.number && `Number ${of.number}`, of.date,
    of.team && `Team ${of.team}`, of.budget && `Prepaid budget ${of.budget}`,
    of.may_lack_use && 'The team had too many users, so some use is under the customer “other”'];
  const rows = of.lines.filter((line) => !isNothing(line));
  return (
    <>
      {of.warning && <Notice tone="warn">{of.warning}</Notice>}
      <Card flush title={monthName(of.month)} description={about.filter(Boolean).join(' · ')}
        actions={<><Badge tone={tone}>{label}</Badge><Downloads month={of.month} subject={subjectOf(of)} /></>}>
        <Table label="Lines" columns={columnsOf(of)} rows={rows} rowKey={(line) => String(rows.indexOf(line))} />
      </Card>
      {of.payments?.[0] && (
        <Card flush title="Payments">
          <Table label="Payments" columns={PAYMENT_COLUMNS} rows={of.payments} rowKey={({ id }) => id} />
        </Card>
      )}
      {!of.issuer && of.status !== 'closed' && mayChange() && (
        <Notice action={<Button small href={link(['settings'])}>Set the issuer</Button>}>
          The printable page does not have your name and address yet.
        </Notice>
      )}
    </>
  );
}
