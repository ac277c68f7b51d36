// The list of traces, and one trace in a side panel or on its own page.
import traceIcon from 'icons/diagram-3.svg';
import download from 'icons/download.svg';
import trash from 'icons/trash.svg';
import { apiPath, download as downloadFile, mayManage } from '../../api';
import { Empty, Menu, Page, SavedViews, Segmented, SidePanel, TimePicker } from '../../design';
import { link, navigate, setParams, useParam, usePeriod } from '../../lib';
import { TracingSnippet } from '../setup';
import { ErrorsBadge } from './badges';
import { TRACE_COLUMNS } from './columns';
import { eraseTrace } from './erase';
import { List, OpenAsPage, Opened } from './List';
import { One, OneOf, useOne } from './OneOf';
import { nameOf } from './record';
import { Trace } from './types';
import { TraceViewer } from './viewer/TraceViewer';

// How the gateway, Langfuse's SDKs and Phoenix's mark the traces of experiments and evaluators. A probe has none.
const EXPERIMENTS = '((name=internal id!=req_*) or environment=sdk-experiment or project=Experiment-* or project=evaluators)';
const SCOPES = [
  // A request without a trace counts as one, under its own ID.
  { value: '', label: 'Applications', filter: `id!=req_* not ${EXPERIMENTS}` },
  { value: 'experiments', label: 'Experiments', filter: EXPERIMENTS },
  { value: 'all', label: 'All', filter: '' },
];

const useTrace = (id: string, team: string): One<Trace> =>
  useOne({ from: 'traces', with: ['spans', 'scores'] }, id, team);

function TraceActions({ trace, onErased }: { trace: Trace; onErased(): void }): JSX.Element {
  const { id, team } = trace;
  const save = (): Promise<void> => downloadFile(apiPath(['traces', id], { team }), 'trace.json');
  return (
    <Menu label="Trace actions" items={[
      { label: 'Download as JSON', icon: download, run: save },
      mayManage(team) && { label: 'Erase trace', icon: trash, danger: true, run: () => eraseTrace(trace, onErased) },
    ]} />
  );
}

const viewer = (trace: Trace): JSX.Element => <TraceViewer key={`${trace.team}/${trace.id}`} trace={trace} />;

function TracePanel({ id, team, onClose }: Opened): JSX.Element {
  const one = useTrace(id, team);
  const trace = one.item;
  const page = link(['traces', id], { team, span: useParam('span') });
  const actions = trace && (
    <>
      <TraceActions trace={trace} onErased={onClose} />
      <OpenAsPage href={page} />
    </>
  );
  return (
    <SidePanel wide flush title={trace ? nameOf(trace) : 'Trace'} status={trace && <ErrorsBadge of={trace} />}
      actions={actions} onClose={onClose}>
      <OneOf {...one} noun="trace">{viewer}</OneOf>
    </SidePanel>
  );
}

export function TracePage({ name }: { name: string }): JSX.Element {
  const one = useTrace(name, useParam('team'));
  const trace = one.item;
  return (
    <Page fill title={trace ? nameOf(trace) : name} parent={{ title: 'Traces', href: link(['traces']) }}
      status={trace && <ErrorsBadge of={trace} />}
      actions={trace && <TraceActions trace={trace} onErased={() => navigate(link(['traces']), { replace: true })} />}>
      <OneOf {...one} noun="trace">{viewer}</OneOf>
    </Page>
  );
}

export function Traces(): JSX.Element {
  const period = usePeriod();
  const show = useParam('show');
  const scope = SCOPES.find(({ value }) => value === show) ?? SCOPES[0];
  const controls = (
    <Segmented label="Show" options={SCOPES} value={scope?.value ?? ''}
      onChange={(to) => setParams({ show: to }, { push: true })} />
  );
  const empty = (
    <Empty icon={traceIcon} title="No traces in this period" action={<TracingSnippet />}>
      Point an OpenTelemetry, Langfuse or Phoenix SDK at the gateway, with an API key. A request with
      a <code>traceparent</code> header joins its trace.
    </Empty>
  );
  return (
    <Page fill title="Traces" actions={<><SavedViews table="Traces" /><TimePicker period={period} /></>}>
      <List label="Traces" source="traces" period={period} columns={TRACE_COLUMNS} scope={scope?.filter}
        with={['scores']} controls={controls} empty={empty}
        placeholder="Filter, such as error=true cost>0.05 any(kind=tool latency>2s)"
        panel={(opened) => <TracePanel {...opened} />} />
    </Page>
  );
}
