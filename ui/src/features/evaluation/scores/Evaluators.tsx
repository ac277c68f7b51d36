import icon from 'icons/robot.svg';
import { Resource, term, useList } from '../../../api';
import { Column, Empty, Loaded, Table } from '../../../design';
import { link, sentence } from '../../../lib';
import { DeleteButton, EditorButton, statusColumn } from '../../resources';

type Evaluator = Resource<{
  type?: string;
  team?: string;
  target?: string;
  percent?: number | string;
  prompt?: string;
  model?: string;
  key?: string;
  value?: string;
  pattern?: string;
}>;

function sampleOf({ spec }: Evaluator): string {
  return spec.team ? `${spec.percent ?? 10}% of ${spec.target ?? 'requests'} of ${spec.team}` : 'Experiments only';
}

const COLUMNS: Column<Evaluator>[] = [
  { id: 'name', title: 'Evaluator', value: (e) => e.name },
  statusColumn(84),
  {
    id: 'problem', title: 'Problem', value: (e) => e.status?.reason && sentence(e.status.reason),
    hidden: (rows) => !rows.some((e) => e.status?.reason),
  },
  { id: 'type', title: 'Type', width: 130, value: (e) => (e.spec.type ?? 'judge').replace('_', ' ') },
  { id: 'sample', title: 'Scores', value: sampleOf },
  {
    id: 'uses', title: 'Uses',
    value: ({ spec }) => [spec.prompt, spec.model, spec.pattern, spec.value].filter(Boolean).join(' on '),
  },
  { id: 'key', title: 'Charged to', value: (e) => e.spec.key },
  {
    id: 'actions', title: 'Actions', width: 88,
    cell: ({ name, read_only: isReadOnly }) => !isReadOnly &&
      <><EditorButton small kind="evaluator" name={name} /><DeleteButton small kind="evaluator" name={name} /></>,
  },
];

export function Evaluators(): JSX.Element {
  const empty = (
    <Empty icon={icon} title="No evaluators yet">
      An evaluator scores a sample of live traffic, or the results of an experiment, with an LLM judge or a rule.
    </Empty>
  );
  return (
    <Loaded of={useList<Evaluator>('evaluators?status=true', { every: 10_000 })}>
      {(rows) => (
        <Table main label="Evaluators" columns={COLUMNS} rows={rows} rowKey={(e) => e.name} defaultSort="name"
          empty={empty}
          href={(e) => link(['scores'], { filter: term('name', e.name) })} />
      )}
    </Loaded>
  );
}
