// The list of requests, and one request in a side panel or on its own page.
import traceIcon from 'icons/diagram-3.svg';
import searchIcon from 'icons/search.svg';
import { useEffect } from 'react';
import { allOf, apiPath, call, hasRole, Items, mayChange, Remote, runQuery, Source, term, useRemote } from '../../api';
import { Button, Card, Empty, FilterBar, Loaded, Page, QueryTable, SavedViews, Segmented, SidePanel,
  TimePicker } from '../../design';
import { during, link, navigate, Period, setParams, useParam, usePeriod } from '../../lib';
import { StatusBadge } from './badges';
import { ATTEMPT_COLUMNS, FAILURE_COLUMNS, REQUEST_COLUMNS, SPAN_COLUMNS } from './columns';
import { RecordActions } from './details/RecordActions';
import { RecordDetails } from './details/RecordDetails';
import { List, OpenAsPage, Opened } from './List';
import { isRequest, nameOf } from './record';
import { wantsErrors } from './Summary';
import { Row } from './types';

const SOURCES = [{ value: 'requests', label: 'Requests' }, { value: 'records', label: 'With spans' }] as const;
// Any other span that reports a cost is there too, or the total would lack it.
const CALLS = 'kind=(request,generation,embedding) or cost>0';

const traceLink = (row: Row): string => link(['traces', row.trace ?? ''], { team: row.team, span: row.id });

const TraceButton = ({ row }: { row: Row }): JSX.Element | null =>
  (row.trace && !hasRole('self') ? <Button small icon={traceIcon} href={traceLink(row)}>View trace</Button> : null);

function RequestPanel({ id, team, source, onClose }: Opened & { source: Source }): JSX.Element {
  const filter = [term('id', id), team && term('team', team)];
  const found = useRemote<Items<Row>>(`${source} ${filter.join(' ')}`, async (signal) =>
    ({ data: await runQuery({ from: source, filter, with: ['content'], limit: 1 }, signal) }), { every: 0 });
  const row = found.data?.items[0];
  const actions = row && (
    <>
      <TraceButton row={row} />
      <RecordActions row={row} />
      {!hasRole('self') && <OpenAsPage href={link(['requests', id])} />}
    </>
  );
  return (
    <SidePanel title={row ? nameOf(row) : 'Request'} status={row && <StatusBadge row={row} />} actions={actions}
      onClose={onClose}>
      <Loaded of={found}>
        {() => (row ? <RecordDetails key={id} row={row} />
          : <Empty icon={searchIcon} title="This request was not found">It may have expired or been erased.</Empty>)}
      </Loaded>
    </SidePanel>
  );
}

export interface RequestListProps {
  // Applies besides the user's filter.
  filter?: string;
  // The default is that of usePeriod().
  period?: Period;
  // Offers to list the spans of applications too.
  withSpans?: boolean;
  // The filter selects from requests and spans, and the list has the calls among them.
  ofTraces?: boolean;
}

// The totals, the table and the side panel. Put it in a <Page fill> that has a <TimePicker>.
export function RequestList({ filter, period, withSpans = false, ofTraces }: RequestListProps): JSX.Element {
  const defaultPeriod = usePeriod();
  const source = (useParam('from') === 'records' && withSpans) || ofTraces ? 'records' : 'requests';
  const columns = wantsErrors(useParam('filter')) ? FAILURE_COLUMNS : REQUEST_COLUMNS;
  const controls = withSpans && (
    <Segmented label="Show" options={SOURCES} value={source}
      onChange={(to) => setParams({ from: to === 'records' ? to : '' }, { push: true })} />
  );
  const empty = (
    <Empty title="No requests in this period"
      action={mayChange() && !filter && <Button href={link(['setup'])}>Send a first request</Button>}>
      Requests appear here a second after they pass through the gateway.
    </Empty>
  );
  return (
    <List label={source === 'records' && !ofTraces ? 'Spans' : 'Requests'} source={source} period={period ?? defaultPeriod}
      scope={ofTraces ? allOf(filter, CALLS) : filter} columns={source === 'records' ? SPAN_COLUMNS : columns}
      controls={controls} empty={empty}
      panel={(opened) => <RequestPanel {...opened} source={source} />} />
  );
}

// A request's only attempt is stored as the request itself.
const requestOf = (row: Row): string => link(['requests', row.kind === 'attempt' ? row.parent ?? '' : row.id]);

function Attempts({ period }: { period: Period }): JSX.Element {
  const filter = [useParam('filter')];
  return (
    <Page fill title="Attempts" parent={{ title: 'Requests', href: link(['requests'], period.params) }}
      description="Calls to providers. A request that fails over has several." actions={<TimePicker period={period} />}>
      <QueryTable fill label="Attempts" columns={ATTEMPT_COLUMNS} query={{ from: 'attempts', ...during(period), filter }}
        rowKey={(row) => row.id} href={requestOf} toolbar={<FilterBar source="attempts" period={period} />} />
    </Page>
  );
}

export function Requests(): JSX.Element {
  const [from, period] = [useParam('from'), usePeriod()];
  if (from === 'attempts') return <Attempts period={period} />;
  const views = <SavedViews table={from === 'records' ? 'Spans' : 'Requests'} />;
  return (
    <Page fill title="Requests" actions={<>{views}<TimePicker period={period} /></>}>
      <RequestList withSpans />
    </Page>
  );
}

// A node returns a request that it has just served from memory, without a kind, user, trace or content.
type Recalled = Omit<Row, 'kind' | 'at_us'> & { kind?: string; at_us?: number; at: string };

export function RequestPage({ name }: { name: string }): JSX.Element {
  const found: Remote<Recalled> = useRemote(name, async (signal, isPoll) => (isPoll && found.data?.kind ? undefined
    : { data: await call<Recalled>('GET', apiPath(['requests', name]), undefined, { signal }) }), { every: 1000 });
  const row = found.data && { kind: 'request', at_us: Date.parse(found.data.at) * 1000, ...found.data } as Row;
  const viewer = row?.trace && !isRequest(row) ? traceLink(row) : undefined;
  useEffect(() => { if (viewer) navigate(viewer, { replace: true }); }, [viewer]);
  return (
    <Page title={name} parent={{ title: 'Requests', href: link(['requests']) }}
      status={row && <StatusBadge row={row} />}
      actions={row && <><TraceButton row={row} /><RecordActions row={row} /></>}>
      <h2 className="visually-hidden">Request</h2>
      <Loaded of={found}>{() => row && !viewer && <Card className="reading"><RecordDetails row={row} /></Card>}</Loaded>
    </Page>
  );
}
