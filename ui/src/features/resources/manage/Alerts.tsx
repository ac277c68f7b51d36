// Alerts with their state, and the webhooks that deliver their events.
import icon from 'icons/bell.svg';
import { useMemo } from 'react';
import { apiPath, call, mayOperate, Paged, Resource, seesAll, useApi, useList } from '../../../api';
import { Badge, Button, Card, Caveats, Column, Notice, openDialog, Table, Time, Tone } from '../../../design';
import { count, link, useStable } from '../../../lib';
import { BudgetSpec, BudgetStatus, useBudgets } from '../../budgets';
import { EditorButton } from '../editor/buttons';
import { webhookOfAlert } from '../editor/companions';
import { warningSentence } from '../editor/help';
import { BUDGET_ALERT } from '../editor/Templates';
import { TestResult, TestResults } from '../gateway/health';
import { TabbedPage } from '../ResourcePage';
import { nameColumn, ResourceTable, summary } from '../ResourceTable';
import { statusColumn } from '../Status';

// It watches either a budget or a measure.
interface AlertSpec {
  budget?: string;
  thresholds?: number[];
  measure?: string;
  above?: string | number;
  below?: string | number;
  source?: string;
  filter?: string;
  group_by?: string;
  window?: string;
  team?: string;
}
type Alert = Resource<AlertSpec>;
interface Firing { since?: string; group?: object; value?: string | number | null; usual?: string; count?: number }
interface Status { name: string; state: string; budget?: string; firing: Firing[]; error?: string; note?: string }

const TONES: Record<string, Tone> = { firing: 'bad', error: 'warn', unknown: 'neutral', ok: 'good' };

function conditionOf({ spec: { budget, thresholds = [], measure = '', above, below } }: Alert): string {
  if (budget) return `Budget ${budget} reaches ${thresholds.map((at) => `${at}%`).join(', ')}`;
  return `${measure} ${above === undefined ? `< ${below ?? ''}` : `> ${String(above).replace(/x$/i, 'x the usual')}`}`;
}

const OF_QUERIES: Column<Firing>[] = [
  { id: 'count', title: 'Rows', numeric: true, value: (f) => f.count, cell: (f) => count(f.count) },
  { id: 'since', title: 'Since', width: 150, value: (f) => f.since, cell: (f) => <Time at={f.since} /> },
];

function FiringGroups({ status }: { status?: Status }): JSX.Element | null {
  if (!status) return null;
  const columns: Column<Firing>[] = [
    { id: 'group', title: 'Group', value: (f) => summary(f.group) || 'all' },
    { id: 'value', title: 'Value', numeric: true, value: (f) => f.value },
    ...(status.firing.some((f) => f.usual) ? [{ id: 'usual', title: 'Usual', numeric: true, value: (f: Firing) => f.usual }] : []),
    ...(status.budget ? [] : OF_QUERIES),
  ];
  return (
    <>
      {status.error && <Notice tone="warn">It could not be evaluated in full: {status.error}</Notice>}
      {status.note && <Notice tone="neutral">{status.note}</Notice>}
      {status.state === 'ok' && <Notice tone="good">This alert is not firing.</Notice>}
      {status.firing.length > 0 && (
        <Card flush title="Firing" description={!status.budget && 'The values are those at the time when each group began to fire.'}>
          <Table label="Firing groups" columns={columns} rows={status.firing} rowKey={(f) => summary(f.group)} />
        </Card>
      )}
    </>
  );
}

const mayTest = (): boolean => mayOperate() || !seesAll();

function Links({ alert: { name, spec: { budget } } }: { alert: Alert }): JSX.Element | null {
  const own = webhookOfAlert(name, budget);
  const hasWebhook = useList<Webhook>('webhooks').data?.some((webhook) => webhook.name === own) && mayTest();
  return !budget && !hasWebhook ? null : (
    <div className="row">
      {budget && <Button href={link(['budgets', budget])}>View the budget</Button>}
      {hasWebhook && <Button onClick={() => openTest(own)}>Test its webhook</Button>}
    </div>
  );
}

// Each is shown only if an alert has a value for it, which leaves room for the names.
const OPTIONAL = ([
  { id: 'source', title: 'Source', width: 100, value: (a) => a.spec.measure && (a.spec.source ?? 'requests') },
  { id: 'filter', title: 'Filter', value: (a) => a.spec.filter },
  { id: 'group', title: 'For each', width: 110, value: (a) => a.spec.group_by },
  { id: 'window', title: 'Window', width: 90, value: (a) => a.spec.measure && (a.spec.window ?? '5m') },
  { id: 'team', title: 'Team', width: 110, value: (a) => a.spec.team },
] as Column<Alert>[]).map((column) => ({ ...column, hidden: (rows: Alert[]) => !rows.some((a) => column.value?.(a)) }));

// A budget's thresholds that no alert names are alerts to the reader too. They are edited on the budget's page.
function useOwnAlerts(): (Alert & { href: string })[] {
  const alerts = useList<Alert>('alerts', { every: 10_000 }).data;
  const budgets = useList<Resource<BudgetSpec>>('budgets', { every: 10_000 }).data;
  return useMemo(() => (alerts && budgets ? budgets : []).flatMap((budget) => {
    const named = alerts?.flatMap(({ spec }) => (spec.budget === budget.name ? spec.thresholds ?? [] : [])).map(Number);
    const thresholds = budget.spec.alerts?.filter((at) => !named?.includes(Number(at))) ?? [];
    return thresholds.length === 0 || budget.name.includes('/') ? [] : [{
      ...budget, name: `${budget.name} (budget)`, read_only: true, spec: { budget: budget.name, thresholds }, href: link(['budgets', budget.name]),
    }];
  }), [alerts, budgets]);
}

// A hard budget is never quite spent, so its threshold of 100 is reached at 99.5%, as on the server.
function statusOfOwn({ name, spec: { thresholds = [] } }: Alert, budget?: BudgetStatus): Status {
  const isReached = (at: number): boolean =>
    Number(budget?.spent) * 100 >= Number(budget?.limit) * (budget?.mode === 'hard' && at === 100 ? 99.5 : at) && Number(budget?.spent) > 0;
  return { name, firing: [], state: !budget ? 'unknown' : thresholds.some(isReached) ? 'firing' : 'ok' };
}

function AlertTable(): JSX.Element {
  const statuses = useApi<Paged<Status> & { warnings?: string[] }>('status/alerts');
  const own = useOwnAlerts();
  const budgets = new Map(useBudgets().data?.map(({ name, status }) => [name, status]));
  const all = [...statuses.data?.items ?? [], ...own.map((alert) => statusOfOwn(alert, budgets.get(alert.spec.budget ?? '')))];
  const byName = useStable(new Map(all.map((status) => [status.name, status])), JSON.stringify(all));
  const columns = useMemo((): Column<Alert>[] => {
    const badge = (status?: Status): JSX.Element | undefined => status && (
      <Badge state tone={TONES[status.state]}>
        {status.firing.length > 1 ? `${status.state} (${count(status.firing.length)})` : status.state}
      </Badge>
    );
    return [
      nameColumn('Alert'),
      {
        id: 'state', title: 'Status', width: 110, value: (a) => byName.get(a.name)?.state,
        cell: (a) => badge(byName.get(a.name)),
      },
      { id: 'condition', title: 'Condition', width: 280, value: conditionOf },
      ...OPTIONAL,
    ];
  }, [byName]);
  return (
    <>
      {statuses.error && <Caveats of={statuses} />}
      {statuses.data?.warnings?.map((text) => (
        <Notice key={text} tone="warn" action={<EditorButton small kind="webhook">Add a webhook</EditorButton>}>{warningSentence(text)}</Notice>
      ))}
      <ResourceTable kind="alert" icon={icon} columns={columns} defaultSort="state" parts={own}
        about="An alert notifies Slack or a webhook when a budget reaches 80%, or when errors, latency or cost rise."
        tone={(a) => (byName.get(a.name)?.state === 'firing' ? 'bad' : undefined)}
        details={(a) => <><FiringGroups status={byName.get(a.name)} /><Links alert={a} /></>} />
    </>
  );
}

type Webhook = Resource<{ url?: string; format?: string; events?: string[]; names?: string; team?: string }>;

function openTest(name: string): void {
  openDialog({
    title: `Test ${name}`,
    text: 'This sends one test event to the receiver. Slack and Teams show a message, and PagerDuty opens an incident.',
    button: 'Send a test event',
    run: async () => {
      const result = await call<Omit<TestResult, 'credential'>>('POST', apiPath(['webhooks', name, 'test']));
      return <TestResults results={[{ ...result, credential: '' }]} />;
    },
  });
}

function eventsOf({ spec: { events, names, team, format } }: Webhook): string {
  const usual = { otlp: 'audit', pagerduty: team ? 'alerts' : 'alerts and outages' }[format ?? ''];
  const types = events?.join(', ') ?? usual;
  if (names) return `only of ${names.replaceAll(',', ', ')}${types ? `: ${types}` : ''}`;
  return types ?? (team ? 'the team’s alerts, budgets and keys' : 'all');
}

const WEBHOOKS: Column<Webhook>[] = [
  nameColumn('Webhook'),
  statusColumn(84),
  {
    id: 'url', title: 'URL', value: (w) => w.spec.url,
    cell: (w) => w.spec.url ?? <span className="muted">{w.spec.format === 'pagerduty' ? 'Default' : 'Stored as a secret'}</span>,
  },
  { id: 'format', title: 'Format', width: 90, value: (w) => w.spec.format ?? 'json' },
  { id: 'events', title: 'Events', value: eventsOf },
  { id: 'team', title: 'Team', width: 110, value: (w) => w.spec.team },
];
const TESTED_WEBHOOKS: Column<Webhook>[] = [...WEBHOOKS, {
  id: 'test', title: 'Test', width: 80,
  cell: ({ name }) => <Button small label={`Test ${name}`} onClick={() => openTest(name)}>Test</Button>,
}];

export function Alerts(): JSX.Element {
  const newAlert = <EditorButton kind="alert" initial={BUDGET_ALERT} />;
  const webhooks = (
    <ResourceTable kind="webhook" columns={mayTest() ? TESTED_WEBHOOKS : WEBHOOKS}
      about="A webhook delivers alerts, provider outages and budget events. For Slack or Teams, paste its URL and save." />
  );
  return (
    <TabbedPage title="Alerts" path="alerts" tabs={[
      { value: 'alerts', label: 'Alerts', actions: newAlert, content: <AlertTable /> },
      { value: 'webhooks', label: 'Webhooks', actions: <EditorButton kind="webhook" />, content: webhooks },
    ]} />
  );
}
