// The columns of the lists. Each `id` is the query field by which the server sorts.
import { allOf, seesAll, term } from '../../api';
import { Badge, Column, Money, Time } from '../../design';
import { causeOf, count, duration, failureOf, iso, plural, sentence } from '../../lib';
import { ErrorsBadge, KindIcon, ScoreBadges, scoreValue, StatusBadge } from './badges';
import { costOf, errorText, isError, isOwnResponse, isRequest, nameOf, servedBy, tokensOf } from './record';
import { Row, Totals } from './types';
import { RowCost } from './unpriced';

type Options = Partial<Column<Row>>;
const HIDDEN = { hidden: true };
const OFF_PHONES = { phone: 'none' } as const;

function text(id: string, title: string, value: (row: Row) => string | undefined, more?: Options): Column<Row> {
  const filter = (row: Row): string | undefined => {
    const shown = value(row);
    return shown && term(id, shown);
  };
  return { id, title, value, filter, ...more };
}

// A click on a figure finds the rows that have at least as much.
const atLeast = (id: string, value: number | string | undefined, unit = ''): string | undefined =>
  (Number(value) > 0 ? `${id}>=${String(value)}${unit}` : undefined);

// Previews need room, which they take only if a team records content.
const hasPreviews = (rows: Row[]): boolean => rows.some((row) => row.input_preview ?? row.output_preview);
const UNLESS_PREVIEWS = { hidden: hasPreviews };
const previews = (['input', 'output'] as const).map((side): Column<Row> => ({
  id: `${side}_preview`, title: sentence(side), sort: false, wantsRoom: true, hidden: (rows) => !hasPreviews(rows),
  value: (row) => row[`${side}_preview`], cell: (row) => row[`${side}_preview`] && <bdi>{row[`${side}_preview`]}</bdi>,
}));

function counter<T extends Row>(id: string, title: string, value: (row: T) => number, more?: Options): Column<T> {
  const filter = (row: T): string | undefined => atLeast(id, value(row));
  return { id, title, numeric: true, width: 92, value, filter, cell: (row) => count(value(row)), ...more };
}

const elapsed = (id: string, title: string, us: (row: Row) => number, more?: Options): Column<Row> => ({
  id, title, exportTitle: `${title} (ms)`, numeric: true, width: 100,
  value: (row) => us(row) / 1000, cell: (row) => duration(us(row)),
  filter: (row) => (us(row) < 1000 ? atLeast(id, us(row), 'us') : atLeast(id, Math.floor(us(row) / 1000), 'ms')),
  ...more,
});

const start = (title: string): Column<Row> => ({
  id: 'start', title, width: 152, value: (row) => iso(Math.floor(row.at_us / 1000)),
  cell: (row) => <Time at={row.at_us / 1000} style="second" />,
});

const team = text('team', 'Team', (row) => row.team, { width: 112, tightWidth: 96 });
// Someone who sees one team has no use for it.
const ownTeam = { ...team, hidden: (rows: Row[]) => !seesAll() && hasPreviews(rows) };
const user = text('user', 'User', (row) => row.user, OFF_PHONES);

// A span may repeat the usage of another record. Lists have only the rest, so that their rows add up to the total.
const counted = (row: Row): Row => (row.net_cost_usd === undefined ? row : {
  ...row, input_tokens: row.net_input_tokens ?? 0, output_tokens: row.net_output_tokens ?? 0,
  cached_tokens: row.net_cached_tokens ?? 0, cost_usd: row.net_cost_usd, estimated_cost_usd: undefined,
});

function CountedCost({ row }: { row: Row }): JSX.Element {
  if (Number(costOf(counted(row))) < Number(costOf(row))) {
    return <span className="muted" title="Other records count the rest of what it reports."><Money value={row.net_cost_usd} /></span>;
  }
  return <RowCost row={row} />;
}

const tokens = counter('tokens', 'Tokens', (row) => tokensOf(counted(row)), { width: 84, ...OFF_PHONES });
const cost: Column<Row> = {
  id: 'cost', title: 'Cost', exportTitle: 'Cost (USD)', numeric: true, width: 100, value: (row) => costOf(counted(row)),
  filter: (row) => (costOf(row) === undefined ? 'unpriced=true' : atLeast('cost', costOf(row))),
  cell: (row) => <CountedCost row={row} />,
};
const tokenDetails = (['input_tokens', 'output_tokens', 'cached_tokens'] as const).map((id) =>
  counter(id, sentence(id.replace('_', ' ')), (row) => counted(row)[id], { hidden: true, width: 124 }));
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
      {row.name === 'race' && isRequest(row) && <Badge>Lost race</Badge>}
      {row.name === 'late' && isRequest(row) && <Badge>Late cost</Badge>}
      {!note && row.attempts > 1 && <Badge tone="warn">{plural(row.attempts, 'attempt')}</Badge>}
      {note && <span className="muted outcome" title={note}>{row.code === 'error' ? note : causeOf(row.code)}</span>}
    </>
  );
}

function servedFilter(row: Row): string | undefined {
  if (row.cache_hit) return 'cache_hit=true';
  return servedBy(row) && allOf(row.provider && term('provider', row.provider), term('model_served', row.model));
}

function statusFilter(row: Row): string {
  if (row.status) return term('status', row.status);
  return row.code === 'warning' ? 'level=warning' : term('error', isError(row));
}

// A record without a name is shown by its model.
function nameFilter(row: Row): string | undefined {
  if (row.name) return term('name', row.name);
  return row.model_asked ? term('model_asked', row.model_asked) : undefined;
}

const asked = (row: Row): string | undefined => row.model_asked || row.rpc_method;

// Names of models differ at their ends, so long ones get their room from the other columns.
function modelWidth(rows: Row[]): number | undefined {
  const longest = rows.reduce((most, row) => Math.max(most, asked(row)?.length ?? 0), 0);
  return longest > 14 ? Math.min(272, 28 + 7 * longest) : undefined;
}
const hasLongModels = (rows: Row[]): boolean => modelWidth(rows) !== undefined;
const hasRoutes = (rows: Row[]): boolean => rows.some((row) => servedBy(row) && servedBy(row) !== asked(row));

const callColumns = (name: Column<Row>): Column<Row>[] => [
  start('Time'),
  {
    id: 'status', title: 'Status', width: 184, tightWidth: 132, value: (row) => row.status || row.code,
    filter: statusFilter, cell: (row) => <Outcome row={row} />,
  },
  { ...name, phone: 'half', tightWidth: 124, widthFor: modelWidth },
  ...previews,
  text('model', 'Served by', servedBy, {
    ...OFF_PHONES, tightWidth: 148, filter: servedFilter,
    hidden: (rows) => hasLongModels(rows) && (hasPreviews(rows) || !hasRoutes(rows)),
    cell: (row) => servedBy(row) || (isOwnResponse(row) ? 'Gateway' : ''),
  }),
  ownTeam, { ...user, ...UNLESS_PREVIEWS },
  { ...tokens, hidden: (rows) => hasPreviews(rows) || (hasLongModels(rows) && hasRoutes(rows)) },
  { ...cost, width: 92 },
  elapsed('latency', 'Latency', (row) => row.total_us, { width: 92 }),
  elapsed('first_byte', 'First token', (row) => row.first_byte_us, { hidden: true, width: 116 }),
  elapsed('wait', 'Wait', (row) => row.wait_us ?? 0, HIDDEN),
  text('diverted_from', 'Diverted from', (row) => row.diverted_from, HIDDEN),
  text('finish_reason', 'Finish reason', (row) => row.finish_reason, HIDDEN),
  text('wait_reason', 'Wait reason', (row) => row.wait_reason, HIDDEN),
  text('share', 'Share', (row) => row.share, HIDDEN),
  ...tokenDetails,
  counter('attempts', 'Attempts', (row) => row.attempts, HIDDEN),
  text('code', 'Error code', (row) => row.code, HIDDEN),
  text('message', 'Message', (row) => (isError(row) ? errorText(row) : row.why), {
    hidden: true, width: 380, filter: undefined,
  }),
  text('node', 'Node', (row) => row.node, HIDDEN),
  ...origin,
];

export const REQUEST_COLUMNS = callColumns(
  text('model_asked', 'Model', asked, {
    cell: (row) => asked(row) ?? <span className="muted">{row.name === 'internal' ? 'Probe' : 'No model'}</span>,
    filter: (row) => (row.model_asked ? term('model_asked', row.model_asked)
      : row.rpc_method && term('rpc_method', row.rpc_method)),
  }),
);

// Failed requests have few tokens and little cost, so their list shows the message in that space.
export const FAILURE_COLUMNS = REQUEST_COLUMNS.map((column): Column<Row> => {
  if (column.id === 'status') return { ...column, width: 80, tightWidth: 80, cell: (row) => <StatusBadge row={row} /> };
  if (column.id === 'message') return { ...column, hidden: false, width: 400, tightWidth: 320 };
  return ['tokens', 'cost', 'user', 'output_preview'].includes(column.id) ? { ...column, hidden: true } : column;
});

export const SPAN_COLUMNS = callColumns(
  text('name', 'Name', nameOf, {
    filter: nameFilter, cell: (row) => <><KindIcon row={row} /> <bdi>{nameOf(row)}</bdi></>,
  }),
);

const errors: Column<Totals> = {
  id: 'errors', title: 'Status', exportTitle: 'Errors', width: 96, value: (row) => row.errors,
  filter: (row) => term('error', row.errors > 0), cell: (row) => <ErrorsBadge of={row} />,
};
const traces = counter<Totals>('traces', 'Traces', (row) => row.traces);
const lasted = elapsed('latency', 'Duration', (row) => row.total_us);

export const TRACE_COLUMNS: Column<Totals>[] = [
  start('Time'), errors,
  text('name', 'Name', nameOf, {
    phone: 'half', tightWidth: 150,
    filter: (row) => (row.name ? term('name', row.name) : row.model_asked && `any(${nameFilter(row) ?? ''})`),
  }),
  ...previews, ownTeam, { ...user, width: 190, ...UNLESS_PREVIEWS },
  text('scores', 'Scores', (row) => row.scores?.map((score) => `${score.name ?? ''} ${scoreValue(score)}`).join(', '), {
    sort: false, filter: undefined, tightWidth: 160, ...OFF_PHONES,
    cell: (row) => (row.scores?.length ? <ScoreBadges scores={row.scores} filters /> : undefined),
  }),
  counter<Totals>('spans', 'Spans', (row) => row.span_count, { width: 72, ...OFF_PHONES, ...UNLESS_PREVIEWS }),
  { ...tokens, ...UNLESS_PREVIEWS }, cost, lasted, ...tokenDetails, ...origin,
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
  traces, counter<Totals>('errors', 'Errors', (row) => row.errors), tokens, cost,
  ...tokenDetails,
];

export const ATTEMPT_COLUMNS: Column<Row>[] = [
  start('Time'),
  text('code', 'Outcome', (row) => row.code, {
    width: 200,
    cell: (row) => <Badge tone={row.code ? 'bad' : 'good'}>{row.code ? failureOf(row.code, row.status) : 'OK'}</Badge>,
  }),
  text('model', 'Target', servedBy, { width: 200, filter: servedFilter }),
  { id: 'message', title: 'Message', sort: false, value: (row) => row.code && row.why },
  team,
  elapsed('latency', 'Latency', (row) => row.total_us),
  counter('attempts', 'Attempt', (row) => row.attempts, HIDDEN),
  text('model_asked', 'Requested', (row) => row.model_asked, HIDDEN),
];
