import icon from 'icons/database.svg';
import plus from 'icons/plus-lg.svg';
import { useMemo } from 'react';
import { Group, mayDevelopAny, useGroups, useList } from '../../../api';
import { Button, Column, Empty, Loaded, openDialog, Page, Table } from '../../../design';
import { count, link, navigate } from '../../../lib';
import { useOwnTeams } from '../../prompts/pickers';
import { createDataset, Dataset } from './model';

function columnsOf(sizes?: Group[]): Column<Dataset>[] {
  const counts = new Map(sizes?.map((group) => [group.dataset, Number(group.count)]));
  const items = ({ name }: Dataset) => sizes && (counts.get(name) ?? 0);
  return [
    { id: 'title', title: 'Dataset', width: 280, value: (d) => d.spec.title },
    { id: 'team', title: 'Team', width: 180, value: (d) => d.spec.team },
    { id: 'description', title: 'Description', value: (d) => d.spec.description },
    { id: 'items', title: 'Items', numeric: true, value: items, cell: (d) => count(items(d)) },
  ];
}

function create(teams: string[], all: Dataset[]): void {
  openDialog({
    title: 'New dataset',
    fields: [
      { name: 'title', label: 'Name', required: true },
      { name: 'team', label: 'Team', options: teams, required: true, hint: 'Its items come from this team.' },
      { name: 'description', label: 'Description' },
    ],
    button: 'Create',
    run: async ({ title = '', team = '', description }) =>
      navigate(link(['datasets', await createDataset({ title, team, description }, all)])),
  });
}

export function DatasetList(): JSX.Element {
  const datasets = useList<Dataset>('datasets');
  const teams = useOwnTeams();
  const sizes = useGroups({ from: 'item', filter: ['code!=DELETED'], group: ['dataset'], limit: 100_000 }).data;
  const columns = useMemo(() => columnsOf(sizes?.partial ? undefined : sizes?.groups), [sizes]);
  const empty = (
    <Empty icon={icon} title="No datasets yet">
      A dataset holds example inputs and the outputs that you expect. Run prompts and models on it to compare them
      before you switch.
    </Empty>
  );
  return (
    <Page title="Datasets" actions={mayDevelopAny() && (
      <Button variant="primary" icon={plus} disabled={teams.length === 0}
        title={teams.length ? '' : 'Create a team first.'}
        onClick={() => create(teams, datasets.data ?? [])}>
        New dataset
      </Button>
    )}>
      <Loaded of={datasets}>
        {(rows) => (
          <Table main label="Datasets" columns={columns} rows={rows} rowKey={(d) => d.name} defaultSort="title"
            href={(d) => link(['datasets', d.name])} empty={empty} />
        )}
      </Loaded>
      <p className="small"><a href={link(['experiments'])}>Experiments without a dataset</a></p>
    </Page>
  );
}
