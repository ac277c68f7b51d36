import icon from 'icons/card-checklist.svg';
import plus from 'icons/plus-lg.svg';
import { useState } from 'react';
import { Group, useGroups, useList } from '../../../api';
import { Button, Column, Empty, Loaded, Meter, Page, Table } from '../../../design';
import { count, link, navigate } from '../../../lib';
import { useOwnTeams } from '../../prompts/pickers';
import { ScoreConfig, useConfigs } from '../scores/config';
import { Queue } from './model';
import { QueueDialog } from './QueueDialog';

function columnsOf(configs: ScoreConfig[], progress?: Group[]): Column<Queue>[] {
  const counts = new Map(progress?.map((group) => [`${group.parent} ${group.code}`, Number(group.count)]));
  const having = (status: string) => (queue: Queue) => progress && (counts.get(`${queue.id} ${status}`) ?? 0);
  const [pending, completed] = [having('PENDING'), having('COMPLETED')];
  const share = (q: Queue) => Number(completed(q)) / (Number(completed(q)) + Number(pending(q))) || 0;
  const scores = (q: Queue) =>
    configs.filter(({ id }) => q.score_config_ids.includes(id)).map(({ name }) => name).join(', ');
  return [
    { id: 'name', title: 'Queue', value: (q) => q.name },
    { id: 'team', title: 'Team', width: 160, value: (q) => q.team },
    { id: 'scores', title: 'Scores', value: scores },
    { id: 'pending', title: 'To review', numeric: true, value: pending, cell: (q) => count(pending(q)) },
    { id: 'completed', title: 'Reviewed', numeric: true, value: completed, cell: (q) => count(completed(q)) },
    {
      id: 'progress', title: 'Progress', width: 160, value: share,
      cell: (q) => <Meter label={`${q.name} progress`} value={share(q)} />,
    },
  ];
}

export function QueueList(): JSX.Element {
  const queues = useList<Queue>('queues');
  const progress = useGroups({ from: 'queue_item', group: ['parent', 'code'], limit: 100_000 }).data;
  const columns = columnsOf(useConfigs().data ?? [], progress?.partial ? undefined : progress?.groups);
  const [isCreating, setCreating] = useState(false);
  const create = useOwnTeams().length > 0 && (
    <Button variant="primary" icon={plus} onClick={() => setCreating(true)}>New queue</Button>
  );
  const empty = (
    <Empty icon={icon} title="No review queues yet">
      A queue collects a team’s responses for people to score, one after another, from the keyboard.
    </Empty>
  );
  return (
    <Page title="Review" actions={create}>
      <Loaded of={queues}>
        {(rows) => (
          <Table main label="Queues" columns={columns} rows={rows} rowKey={(q) => q.id} defaultSort="name"
            href={(q) => link(['review', q.id])} empty={empty} />
        )}
      </Loaded>
      {isCreating && (
        <QueueDialog onSaved={({ id }) => navigate(link(['review', id]))} onClose={() => setCreating(false)} />
      )}
    </Page>
  );
}
