// The state of providers and their models, and the tools that test it.
import { useMemo } from 'react';
import { apiPath, call, Paged, Remote, seesAll, useList } from '../../../api';
import { Card, Column, Empty, Loaded, Notice, openDialog, Stat, Table } from '../../../design';
import { count, duration, NONE } from '../../../lib';
import { StatusBadge } from '../Status';

export interface Health {
  name: string;
  state: string;
  retired?: boolean;
  good: number;
  bad: number;
  waiting?: number;
  pause_ms: number;
  open_in: { region: string; state: string; next_ms: number }[];
}

// A model that is past its retirement date is not healthy, even if no call to it has failed yet.
export function useHealth(): Remote<Health[]> {
  const health = useList<Health>(seesAll() ? 'health' : null, { every: 2000 });
  const data = useMemo(
    () => health.data?.map((row) => (row.retired && row.state === 'ok' ? { ...row, state: 'retired' } : row)), [health.data]);
  return { ...health, data };
}

export const isOfProvider = ({ name }: Health, provider: string): boolean => name.split('/')[0] === provider;

export const HealthBadge = ({ state = 'idle' }: { state?: string }): JSX.Element => <StatusBadge of={{ state }} />;

const breakers = ({ open_in: regions }: Health): string => regions.map(({ region, next_ms: ms }) => (
  `${region || 'all regions'}${ms > 0 ? `, next probe in ${duration(ms * 1000)}` : ''}`)).join('; ');

const COLUMNS: Column<Health>[] = [
  { id: 'name', title: 'Model', value: (h) => h.name },
  { id: 'state', title: 'Status', width: 170, value: (h) => h.state, cell: (h) => <HealthBadge state={h.state} /> },
  { id: 'good', title: 'Successes', numeric: true, value: (h) => h.good, cell: (h) => count(h.good) },
  { id: 'bad', title: 'Failures', numeric: true, value: (h) => h.bad, cell: (h) => count(h.bad) },
  { id: 'waiting', title: 'Waiting', numeric: true, value: (h) => h.waiting, cell: (h) => count(h.waiting ?? 0) },
  {
    id: 'pause', title: 'Cooldown', numeric: true, value: (h) => h.pause_ms,
    cell: (h) => (h.pause_ms > 0 ? duration(h.pause_ms * 1000) : NONE),
  },
  { id: 'regions', title: 'Breaker open in', value: breakers },
];

export function HealthCard({ health, provider }: { health: Remote<Health[]>; provider?: string }): JSX.Element {
  const rows =
    useMemo(() => health.data?.filter((row) => !provider || isOfProvider(row, provider)), [health.data, provider]);
  return (
    <Card flush title="Health" description="Calls in the last ten seconds, from all nodes.">
      <Loaded of={{ ...health, data: rows }}>{(all) => (
        <Table label="Model health" columns={COLUMNS} rows={all} rowKey={(h) => h.name} defaultSort="-bad"
          empty={<Empty title="No recent calls">The built-in sim provider is not listed.</Empty>} />
      )}</Loaded>
    </Card>
  );
}

// The request log has an attempt only once it has ended, which can take minutes.
export function WaitingStat({ health, provider }: { health: Remote<Health[]>; provider: string }): JSX.Element | null {
  const rows = health.data?.filter((row) => isOfProvider(row, provider));
  if (!rows) return null;
  const isSilent = rows.some(({ state }) => state === 'silent');
  return (
    <Stat label="Waiting attempts" value={count(rows.reduce((sum, { waiting = 0 }) => sum + waiting, 0))}
      tone={isSilent ? 'bad' : undefined} note={isSilent ? 'A probe got no response either' : 'Right now'}
      hint="Attempts on all nodes that have had no output for a second. They are logged when they end." />
  );
}

export interface TestResult { credential: string; good: boolean; says: string }

export async function testProvider(name: string, model?: string): Promise<TestResult[]> {
  return (await call<Paged<TestResult>>('POST', apiPath(['providers', name, 'test'], { model }))).items;
}

export function TestResults({ results }: { results: TestResult[] }): JSX.Element {
  return (
    <>
      {results.map(({ credential, good, says }, i) => (
        <Notice key={i} tone={good ? 'good' : 'bad'}>
          <strong>Test {good ? 'passed' : 'failed'}{results.length > 1 && ` for ${credential}`}:</strong> {says}.
        </Notice>
      ))}
    </>
  );
}

export function openTest(name: string): void {
  openDialog({
    title: `Test ${name}`,
    text: 'This checks the connection and each credential from this node, at no cost.',
    fields: [{ name: 'model', label: 'Model', hint: 'Optional. Also checks that the provider has this model.' }],
    button: 'Run the test',
    run: async ({ model }) => <TestResults results={await testProvider(name, model)} />,
  });
}

export const setDrill = (name: string, drill: Record<string, string>): Promise<unknown> =>
  call('POST', apiPath(['providers', name, 'drill']), drill);

export function openDrill(name: string, faults: string[]): void {
  openDialog({
    title: `Start a failover drill for ${name}`,
    text: 'Real requests to this provider get the fault, so that you can watch routes fail over.',
    fields: [
      {
        name: 'fault', label: 'Fault', options: faults,
        hint: 'A connection failure, a delay of 5 s, or an HTTP status.',
      },
      { name: 'percent', label: 'Percentage of requests', initial: '100', required: true },
      { name: 'for', label: 'Duration', initial: '60s', isDuration: true, required: true, hint: 'The drill then ends by itself.' },
    ],
    button: 'Start the drill',
    danger: true,
    run: (values) => setDrill(name, values),
  });
}
