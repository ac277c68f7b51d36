// The columns of the lists. Each `id` is the query field by which the server sorts.
import { Badge, Column, Money, Time } from '../../design';
import { causeOf, count, duration, iso, plural } from '../../lib';
import { ErrorsBadge, KindIcon, ScoreBadges, scoreValue, StatusBadge } from './badges';
import { costOf, errorText, isError, isOwnResponse, nameOf, servedBy, tokensOf } from './record';
import { Row, Totals } from './types';

type Options = Partial<Column<Row>>;
const HIDDEN = { hidden: true };
const OFF_PHONES = { phone: 'none' } as const;

const text = (id: string, title: string, value: (row: Row) => string | undefined, more?: Options): Column<Row> =>
  ({ id, title, value, ...more });

function counter<T extends Row>(id: string, title: string, value: (row: T) => number, more?: Options): Column<T> {
  return { id, title, numeric: true, width: 92, value, cell: (row) => count(value(row)), ...more };
}

const elapsed = (id: string, title: string, us: (row: Row) => number, more?: Options): Column<Row> => ({
  id, title, exportTitle: `${title} (ms)`, numeric: true, width: 100,
  value: (row) => us(row) / 1000, cell: (row) => duration(us(row)), ...more,
});

const start = (title: string): Column<Row> => ({
  id: 'start', title, width: 152, value: (row) => iso(Math.floor(row.at_us / 1000)),
  cell: (row) => <Time at={row.at_us / 1000} style="second" />,
});

const team = text('team', 'Team', (row) => row.team, { width: 112 });
const user = text('user', 'User', (row) => row.user, OFF_PHONES);
const tokens = counter('tokens', 'Tokens', tokensOf, { width: 84, ...OFF_PHONES });
const cost: Column<Row> = {
  id: 'cost', title: 'Cost', exportTitle: 'Cost (USD)', numeric: true, width: 100, value: costOf,
  cell: (row) => <Money value={costOf(row)} />,
};
const tokenDetails = [
  counter('input_tokens', 'Input tokens', (row) => row.input_tokens, { hidden: true, width: 124 }),
  counter('output_tokens', 'Output tokens', (row) => row.output_tokens, { hidden: true, width: 124 }),
  counter('cached_tokens', 'Cached tokens', (row) => row.cached_tokens, { hidden: true, width: 124 }),
];
const origin = [
  text('key', 'Key', (row) => row.key, HIDDEN),
  text('session', 'Session', (row) => row.session, HIDDEN),
  text('environment', 'Environment', (row) => row.environment, HIDDEN),
  text('id', 'ID', (row) => row.id, { hidden: true, width: 280 }),
];

function Outcome({ row }: { row: Row }): JSX.Element {
  const note = isError(row) ? errorText(row).slice(0, 300) : '';
  return (
    <>
      <StatusBadge row={row} />
      {!note && row.attempts > 1 && <Badge tone="warn">{plural(row.attempts, 'attempt')}</Badge>}
      {note && <span className="muted outcome" title={note}>{row.code === 'error' ? note : causeOf(row.code)}</span>}
    </>
  );
}

const callColumns = (name: Column<Row>): Column<Row>[] => [
  start('Time'),
  {
    id: 'status', title: 'Status', width: 184, value: (row) => row.status || row.code,
    cell: (row) => <Outcome row={row} />,
  },
  { ...name, phone: 'half' },
  text('model', 'Served by', servedBy, {
    ...OFF_PHONES, cell: (row) => servedBy(row) || (isOwnResponse(row) ? 'Gateway' : ''),
  }),
  team, user, tokens, { ...cost, width: 92 },
  elapsed('latency', 'Latency', (row) => row.total_us, { width: 92 }),
  elapsed('first_byte', 'First token', (row) => row.first_byte_us, { hidden: true, width: 116 }),
  ...tokenDetails,
  counter('attempts', 'Attempts', (row) => row.attempts, HIDDEN),
  text('code', 'Error code', (row) => row.code, HIDDEN),
  text('message', 'Message', (row) => (isError(row) ? errorText(row) : row.why), { hidden: true, width: 380 }),
  text('node', 'Node', (row) => row.node, HIDDEN),
  ...origin,
];

const asked = (row: Row): string | undefined => row.model_asked || row.rpc_method;

export const REQUEST_COLUMNS = callColumns(
  text('model_asked', 'Model', asked, { cell: (row) => asked(row) ?? <span className="muted">No model</span> }),
);

// Failed requests have few tokens and little cost, so their list shows the message in that space.
export const FAILURE_COLUMNS = REQUEST_COLUMNS.map((column): Column<Row> => {
  if (column.id === 'status') return { ...column, width: 80, cell: (row) => <StatusBadge row={row} /> };
  if (column.id === 'message') return { ...column, hidden: false, width: 440 };
  return ['tokens', 'cost', 'user'].includes(column.id) ? { ...column, hidden: true } : column;
});

export const SPAN_COLUMNS = callColumns(
  text('name', 'Name', nameOf, { cell: (row) => <><KindIcon row={row} /> <bdi>{nameOf(row)}</bdi></> }),
);

const errors: Column<Totals> = {
  id: 'errors', title: 'Status', exportTitle: 'Errors', width: 96, value: (row) => row.errors,
  cell: (row) => <ErrorsBadge of={row} />,
};
const traces = counter<Totals>('traces', 'Traces', (row) => row.traces);
const lasted = elapsed('latency', 'Duration', (row) => row.total_us);

export const TRACE_COLUMNS: Column<Totals>[] = [
  start('Time'), errors, text('name', 'Name', nameOf, { phone: 'half' }), team, { ...user, width: 190 },
  text('scores', 'Scores', (row) => row.scores?.map((score) => `${score.name ?? ''} ${scoreValue(score)}`).join(', '), {
    sort: false, ...OFF_PHONES, cell: (row) => (row.scores?.length ? <ScoreBadges scores={row.scores} /> : undefined),
  }),
  counter<Totals>('spans', 'Spans', (row) => row.span_count, { width: 72, ...OFF_PHONES }),
  tokens, cost, lasted, ...tokenDetails, ...origin,
];

export const SESSION_COLUMNS: Column<Totals>[] = [
  text('id', 'Session', (row) => row.id), start('Started'), errors, team, user, { ...traces, title: 'Turns' },
  tokens, cost, lasted, ...tokenDetails,
];

export const USER_COLUMNS: Column<Totals>[] = [
  text('user', 'User', (row) => row.id),
  { ...team, width: 160, phone: 'half' },
  { ...start('First seen'), hidden: true },
  {
    id: 'end', title: 'Last seen', width: 152, ...OFF_PHONES,
    value: (row) => iso(Math.floor((row.at_us + row.total_us) / 1000)),
    cell: (row) => <Time at={(row.at_us + row.total_us) / 1000} />,
  },
  traces, counter<Totals>('errors', 'Errors', (row) => row.errors), tokens, { ...cost, title: 'Spend' },
  ...tokenDetails,
];
