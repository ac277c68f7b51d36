import experimentIcon from 'icons/clipboard-data.svg';
import play from 'icons/play-fill.svg';
import { useState } from 'react';
import { apiPath, call, mayDevelop, useApi } from '../../../api';
import { Button, Empty, Loaded, Menu, openDialog, Page } from '../../../design';
import { link, navigate } from '../../../lib';
import { withTeam } from '../content';
import { compare, ExperimentResults } from './Experiments';
import { Items } from './Items';
import { Dataset } from './model';
import { RunExperiment } from './RunExperiment';

const DATASETS = { title: 'Datasets', href: link(['datasets']) };

function describe({ name, spec }: Dataset): void {
  openDialog({
    title: 'Edit the description',
    fields: [{ name: 'description', label: 'Description', type: 'multiline', initial: spec.description }],
    button: 'Save',
    run: ({ description }) => call('PATCH', apiPath(['datasets', name]), { description: description || null }),
  });
}

function remove({ name, spec }: Dataset): void {
  openDialog({
    title: `Delete ${spec.title}`,
    text: 'Its items, experiments and their results are deleted too.',
    button: 'Delete',
    danger: true,
    confirmWith: spec.title,
    done: 'The dataset is deleted.',
    run: () => call('DELETE', apiPath(['datasets', name])).then(() => navigate(DATASETS.href)),
  });
}

function Contents({ dataset }: { dataset: Dataset }): JSX.Element {
  const empty = (
    <Empty icon={experimentIcon} title="No experiments yet">
      An experiment runs a prompt or a model on every item, and scores the responses.
    </Empty>
  );
  return (
    <ExperimentResults path={apiPath(['datasets', dataset.name, 'experiments'])} empty={empty}>
      {(compared, every) => <Items dataset={dataset} compared={compared} every={every} />}
    </ExperimentResults>
  );
}

export function DatasetPage({ name }: { name: string }): JSX.Element {
  const remote = useApi<Dataset>(apiPath(['datasets', name]), { every: 60_000 });
  const dataset = remote.data;
  const [isStarting, setStarting] = useState(false);
  const actions = dataset && mayDevelop(dataset.spec.team) && (
    <>
      <Button variant="primary" icon={play} onClick={() => setStarting(true)}>Run experiment</Button>
      <Menu label="More actions" items={[
        { label: 'Edit the description', run: () => describe(dataset) },
        { label: 'Delete', danger: true, run: () => remove(dataset) },
      ]} />
    </>
  );
  return (
    <Page title={dataset?.spec.title ?? name} parent={DATASETS} actions={actions}
      description={dataset && withTeam(dataset.spec.team, dataset.spec.description)}>
      <Loaded of={remote}>{(loaded) => <Contents dataset={loaded} />}</Loaded>
      {dataset && isStarting && (
        <RunExperiment dataset={dataset} onStarted={compare} onClose={() => setStarting(false)} />
      )}
    </Page>
  );
}
