import runIcon from 'icons/terminal.svg';
import { allOf, Group, Groups, term, useGroups, useList } from '../../api';
import { Caveats, Code, Column, Empty, Loaded, Money, Notice, Page, Table, Time, TimePicker } from '../../design';
import { count, during, iso, link, usePeriod } from '../../lib';
import { RetentionNotice } from '../usage';
import { Allowance, Errors, Status, statusOf } from './parts';
import { budgetIn, ChildKey, MEASURES } from './tree';

const MOST_RUNS = 5000;

interface Run {
  id: string;
  name: string;
  root: string;
  team: string;
  last: number;
  key?: ChildKey;
  used?: Group;
  budget?: string;
}

function measure(id: string, title: string, name: string): Column<Run> {
  const value = (run: Run): number => Number(run.used?.[name] ?? 0);
  return { id, title, numeric: true, width: 96, value, cell: (run) => count(value(run)) };
}

const costOf = (run: Run): string => String(run.used?.['sum(charged)'] ?? 0);

const budgetOf = (run: Run): string | undefined => run.key?.amount ?? run.budget;

function RunErrors({ run }: { run: Run }): JSX.Element {
  const filter = allOf(term('child_root', run.id), 'error=true');
  const href = link(['requests'], { ...usePeriod().params, filter });
  return <Errors failed={Number(run.used?.['sum(error)'] ?? 0)} href={href} />;
}

const COLUMNS: Column<Run>[] = [
  { id: 'name', title: 'Run', value: (run) => run.name },
  { id: 'id', title: 'ID', hidden: true, value: (run) => run.id },
  {
    id: 'status', title: 'Status', width: 100,
    value: (run) => statusOf(run.key), cell: (run) => <Status of={run.key} />,
  },
  { id: 'team', title: 'Team', width: 124, value: (run) => run.team },
  { id: 'key', title: 'Root key', width: 140, phone: 'none', value: (run) => run.root },
  { id: 'cost', title: 'Spent', numeric: true, value: costOf, cell: (run) => <Money value={costOf(run)} /> },
  {
    id: 'amount', title: 'Budget', numeric: true, width: 170,
    value: budgetOf,
    cell: (run) => <Allowance name={run.name} spent={run.key?.spent ?? costOf(run)} amount={budgetOf(run)} />,
  },
  measure('requests', 'Requests', 'count'),
  { ...measure('errors', 'Errors', 'sum(error)'), cell: (run) => <RunErrors run={run} /> },
  {
    id: 'last', title: 'Last activity', width: 140,
    value: (run) => iso(run.last), cell: (run) => <Time at={run.last} style="relative" />,
  },
];

// A run that is active is listed even if it made no request in the period.
function merge(groups: Group[], keys: ChildKey[]): Run[] {
  const runs = new Map<string, Run>();
  for (const used of groups) {
    const id = String(used.child_root);
    const [name, root, team] = [String(used.child_root_name || id), String(used.key ?? ''), String(used.team ?? '')];
    const budget = budgetIn(used, 'child_root_budget');
    runs.set(id, { id, name, root, team, last: Math.floor(Number(used['max(start)']) / 1000), used, budget });
  }
  for (const key of keys) {
    const { id, name, root, team, created_at: created } = key;
    runs.set(id, { id, name: name ?? id, root, team: team ?? '', last: Date.parse(created), ...runs.get(id), key });
  }
  return [...runs.values()];
}

const EMPTY = (
  <Empty icon={runIcon} title="No runs in this period"
    action={<Code label="Command" text="quoratectl run --budget 2usd -- COMMAND" />}>
    A run is a program with a budget of its own, which it can share out to subagents.
  </Empty>
);

export function Runs(): JSX.Element {
  const period = usePeriod();
  const live = useList<ChildKey>('child-keys?top=true&limit=1000');
  const recorded = useGroups({
    from: 'requests', ...during(period), filter: ['child_path=*'],
    group: ['child_root', 'child_root_name', 'key', 'team'],
    measures: MEASURES, sort: ['-max(start)'], limit: MOST_RUNS,
  });
  const isWaiting = !live.data && !live.error;
  return (
    <Page title="Runs" fill actions={<TimePicker period={period} />}
      description="Agents and jobs with their own budgets. Figures cover the selected period.">
      <Caveats of={live} />
      <RetentionNotice period={period} />
      <Loaded<Groups> of={isWaiting ? {} : recorded}>{({ groups, total = 0 }) => (
        <>
          {total > MOST_RUNS && (
            <Notice tone="warn">
              These are the latest {count(MOST_RUNS)} of {count(total)} runs. Choose a shorter period.
            </Notice>
          )}
          <Table label="Runs" main fill columns={COLUMNS} rows={merge(groups, live.data ?? [])}
            rowKey={(run) => run.id} defaultSort="-last" href={(run) => link(['runs', run.id])}
            empty={EMPTY} />
        </>
      )}</Loaded>
    </Page>
  );
}
