import icon from 'icons/sliders.svg';
import { useState } from 'react';
import { apiPath, call, mayDevelop, refreshAll } from '../../../api';
import { Badge, Column, Empty, Loaded, Menu, Table } from '../../../design';
import { describeValues, ScoreConfig, useConfigs } from './config';
import { ConfigDialog, TYPE_NAMES } from './ConfigDialog';

const toggleArchived = ({ id, is_archived: archived }: ScoreConfig): Promise<void> =>
  call('PATCH', apiPath(['score_configs', id]), { is_archived: !archived }).then(refreshAll);

export function Configs(): JSX.Element {
  const [edited, setEdited] = useState<ScoreConfig>();
  const menu = (config: ScoreConfig) => mayDevelop(config.team) && (
    <Menu label={`Actions for ${config.name}`} items={[
      { label: 'Edit', run: () => setEdited(config) },
      { label: config.is_archived ? 'Restore' : 'Archive', run: () => toggleArchived(config) },
    ]} />
  );
  const columns: Column<ScoreConfig>[] = [
    {
      id: 'name', title: 'Score', value: (c) => c.name,
      cell: (c) => <>{c.name} {c.is_archived && <Badge state>archived</Badge>}</>,
    },
    { id: 'team', title: 'Team', width: 160, value: (c) => c.team },
    { id: 'type', title: 'Type', width: 120, value: (c) => TYPE_NAMES[c.data_type] },
    { id: 'values', title: 'Values', value: describeValues },
    { id: 'description', title: 'Description', value: (c) => c.description },
    { id: 'actions', title: 'Actions', width: 56, cell: menu },
  ];
  const empty = (
    <Empty icon={icon} title="No score configs yet">
      A score config names a score and the values that reviewers can give it, such as yes or no, or 1 to 5.
    </Empty>
  );
  return (
    <>
      <Loaded of={useConfigs()}>
        {(rows) => (
          <Table main label="Score configs" columns={columns} rows={rows} rowKey={(c) => c.id} defaultSort="name"
            empty={empty} />
        )}
      </Loaded>
      {edited && <ConfigDialog config={edited} onClose={() => setEdited(undefined)} />}
    </>
  );
}
