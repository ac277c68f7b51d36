import icon from 'icons/clipboard-data.svg';
import { Badge, Checkbox, Column, Empty, Money, Table, Time } from '../../../design';
import { count, duration, NONE } from '../../../lib';
import { Experiment, titleOf } from './model';

export const COMPARED_MAX = 4;

export interface ExperimentsProps { experiments: Experiment[]; compared: string[]; onCompare(ids: string[]): void }

function Progress({ experiment: e }: { experiment: Experiment }): JSX.Element {
  return (
    <>
      <span className="figure">{count(e.runs)} of {count(e.items)}</span>{' '}
      {e.state !== 'done' && <Badge state tone={e.state === 'running' ? 'accent' : 'warn'}>{e.state}</Badge>}
      {e.failed > 0 && <Badge tone="bad">{count(e.failed)} failed</Badge>}
    </>
  );
}

function scoreColumn(name: string): Column<Experiment> {
  const mean = (e: Experiment) => e.scores.find((score) => score.name === name)?.mean;
  const width = Math.min(220, 80 + 7 * name.length);
  return {
    id: `score.${name}`, title: `Mean ${name}`, numeric: true, width, value: mean,
    cell: (e) => mean(e)?.toFixed(2) ?? NONE,
  };
}

export function Experiments({ experiments, compared, onCompare }: ExperimentsProps): JSX.Element {
  const choice = (e: Experiment) => (
    <Checkbox checked={compared.includes(e.id)} disabled={!compared.includes(e.id) && compared.length >= COMPARED_MAX}
      onChange={(on) => onCompare(on ? [...compared, e.id] : compared.filter((id) => id !== e.id))}>
      <span className="visually-hidden">Compare </span>{titleOf(e)}
    </Checkbox>
  );
  const isEventful = experiments.some((e) => e.state !== 'done' || e.failed > 0);
  const columns: Column<Experiment>[] = [
    { id: 'name', title: 'Experiment', width: 200, value: titleOf, cell: choice },
    ...[...new Set(experiments.flatMap((e) => e.scores.map((score) => score.name)))].map(scoreColumn),
    { id: 'prompt', title: 'Prompt and model', value: (e) => [e.prompt, e.model].filter(Boolean).join(' on ') },
    { id: 'at', title: 'Started', width: 130, value: (e) => e.at, cell: (e) => <Time at={e.at} /> },
    {
      id: 'runs', title: 'Runs', width: isEventful ? 160 : 100, value: (e) => e.runs,
      cell: (e) => <Progress experiment={e} />,
    },
    {
      id: 'took', title: 'Mean latency', numeric: true, width: 120, value: (e) => e.mean_ms,
      cell: (e) => duration(e.mean_ms * 1000),
    },
    { id: 'cost', title: 'Cost', numeric: true, value: (e) => e.cost_usd, cell: (e) => <Money value={e.cost_usd} /> },
  ];
  const empty = (
    <Empty icon={icon} title="No experiments yet">
      An experiment runs a prompt or a model on every item, and scores the responses.
    </Empty>
  );
  return (
    <Table label="Experiments" columns={columns} rows={experiments} rowKey={(e) => e.id} defaultSort="-at"
      empty={empty} />
  );
}
