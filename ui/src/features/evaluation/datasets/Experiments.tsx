import { ReactNode, useEffect, useState } from 'react';
import { hasRole, Paged, useApi, useList } from '../../../api';
import { Badge, Card, Checkbox, Column, Loaded, Money, Table, Time } from '../../../design';
import { count, displayName, duration, NONE, setParams, Titled, useParam } from '../../../lib';
import { Experiment, titleOf } from './model';

const COMPARED_MAX = 4;
const IDLE_POLL = 10_000;
const RUNS_PER_POLL = 1000;

export const compare = (ids: string[]): void => setParams({ compare: ids.slice(0, COMPARED_MAX).join(',') || 'none' });

function Progress({ experiment: e }: { experiment: Experiment }): JSX.Element {
  return (
    <>
      <span className="figure">{count(e.runs)} of {count(Math.max(e.runs, e.items * e.repetitions))}</span>{' '}
      {e.state !== 'done' && <Badge state tone={e.state === 'running' ? 'accent' : 'warn'}>{e.state}</Badge>}
      {e.failed > 0 && <Badge tone="bad">{count(e.failed)} failed</Badge>}
    </>
  );
}

/** A score that has only categories has no mean, and so no column. */
function scoreColumns(experiments: Experiment[], list: 'scores' | 'experiment_scores'): Column<Experiment>[] {
  const names = experiments.flatMap((e) => e[list].filter(({ mean }) => mean !== null).map(({ name }) => name));
  return [...new Set(names)].map((name) => {
    const mean = (e: Experiment) => e[list].find((score) => score.name === name)?.mean;
    const [id, title] = list === 'scores' ? [`score.${name}`, `Mean ${name}`] : [`experiment_score.${name}`, name];
    const width = Math.min(220, 48 + 7 * title.length);
    return { id, title, numeric: true, width, value: mean, cell: (e) => mean(e)?.toFixed(2) ?? NONE };
  });
}

interface ExperimentsProps extends Pick<ExperimentResultsProps, 'empty' | 'actionsOf'> { experiments: Experiment[]; compared: string[] }

function Experiments({ experiments, compared, empty, actionsOf }: ExperimentsProps): JSX.Element {
  const prompts = useList<Titled>(experiments.some((e) => e.prompt) ? 'prompts' : null, { every: 0 }).data;
  const promptOf = (e: Experiment) =>
    e.prompt.replace(/^[^@]+/, (name) => displayName(prompts?.find((prompt) => prompt.name === name) ?? { name }));
  const choice = (e: Experiment) => (
    <Checkbox checked={compared.includes(e.id)} disabled={!compared.includes(e.id) && compared.length >= COMPARED_MAX}
      onChange={(on) => compare(on ? [...compared, e.id] : compared.filter((id) => id !== e.id))}>
      <span className="visually-hidden">Compare </span>{titleOf(e)}
    </Checkbox>
  );
  const isEventful = experiments.some((e) => e.state !== 'done' || e.failed > 0);
  const columns: Column<Experiment>[] = [
    { id: 'name', title: 'Experiment', width: 200, value: titleOf, cell: choice },
    ...scoreColumns(experiments, 'scores'),
    ...scoreColumns(experiments, 'experiment_scores'),
    { id: 'prompt', title: 'Prompt and model', value: (e) => [promptOf(e), e.model].filter(Boolean).join(' on ') },
    { id: 'at', title: 'Started', width: 130, value: (e) => e.at, cell: (e) => <Time at={e.at} /> },
    {
      id: 'runs', title: 'Runs', width: isEventful ? 160 : 100, value: (e) => e.runs,
      cell: (e) => <Progress experiment={e} />,
    },
    {
      id: 'took', title: 'Mean latency', numeric: true, width: 120, value: (e) => e.mean_ms,
      cell: (e) => duration(e.mean_ms * 1000),
    },
    {
      id: 'cost', title: 'Cost', numeric: true, value: (e) => e.cost_usd,
      cell: (e) => <Money value={e.cost_usd} isUnpriced={Boolean(e.unpriced)} />,
    },
    ...actionsOf ? [{ id: 'actions', title: 'Actions', width: 56, cell: (e: Experiment) => actionsOf(e, compared) }] : [],
  ];
  return (
    <Table label="Experiments" columns={columns} rows={experiments} rowKey={(e) => e.id} defaultSort="-at"
      empty={empty} />
  );
}

export interface ExperimentResultsProps {
  // The admin API's list of the experiments.
  path: string;
  empty: JSX.Element;
  actionsOf?(experiment: Experiment, compared: string[]): ReactNode;
  // Shows the items with their runs in the chosen experiments, and reloads them this often.
  children(compared: string[], every: number): ReactNode;
}

export function ExperimentResults({ path, empty, actionsOf, children }: ExperimentResultsProps): JSX.Element {
  const [every, setEvery] = useState(IDLE_POLL);
  const remote = useApi<Paged<Experiment>>(path, { every });
  const experiments = [...remote.data?.items ?? []]
    .sort((a, b) => a.at.localeCompare(b.at) || a.name.localeCompare(b.name));
  const isRunning = experiments.some(({ state }) => state === 'running');
  // The server reads every run for each report, so a large one is reloaded less often.
  const slowdown = Math.ceil(Math.max(1, experiments.reduce((sum, e) => sum + e.runs, 0)) / RUNS_PER_POLL);
  useEffect(() => setEvery(slowdown * (isRunning ? 1000 : IDLE_POLL)), [isRunning, slowdown]);

  const [asked, ids] = [useParam('compare'), experiments.map(({ id }) => id)];
  const compared = asked ? asked.split(',').filter((id) => ids.includes(id)).slice(0, COMPARED_MAX) : ids.slice(-2);
  return (
    <Loaded of={remote}>
      {() => (
        <>
          <Card flush title="Experiments"
            description={ids.length > 1 && `Select up to ${COMPARED_MAX} to compare them. A failed run counts as 0 in a mean.`}>
            <Experiments experiments={experiments} compared={compared} empty={empty} actionsOf={actionsOf} />
          </Card>
          {!hasRole('analyst') && children(compared, every)}
        </>
      )}
    </Loaded>
  );
}
