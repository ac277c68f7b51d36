import experimentIcon from 'icons/clipboard-data.svg';
import play from 'icons/play-fill.svg';
import { useState } from 'react';
import { apiPath, call, mayDevelop, refreshAll, useApi } from '../../../api';
import { Button, Empty, Loaded, Menu, openDialog, Page, toast } from '../../../design';
import { link, navigate } from '../../../lib';
import { saveEdits } from '../../resources';
import { withTeam } from '../content';
import { compare, ExperimentResults } from './Experiments';
import { Items } from './Items';
import { Dataset, Experiment, titleOf } from './model';
import { RunExperiment } from './RunExperiment';

const DATASETS = { title: 'Datasets', href: link(['datasets']) };

function describe({ name, spec }: Dataset): void {
  openDialog({
    title: 'Edit the description',
    fields: [{ name: 'description', label: 'Description', type: 'multiline', initial: spec.description }],
    button: 'Save',
    run: ({ description }) => saveEdits([{ kind: 'dataset', name, base: spec, spec: { ...spec, description: description || undefined } }]),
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

function ExperimentMenu({ dataset, of: experiment, compared }: { dataset: string; of: Experiment; compared: string[] }): JSX.Element {
  const path = (...action: string[]): string => apiPath(['datasets', dataset, 'experiments', ...action], { id: experiment.id });
  const stop = async (): Promise<void> => {
    const { repeated } = await call<{ repeated: boolean }>('POST', path('stop')).finally(refreshAll);
    toast(repeated ? 'It had ended already.' : 'It stops after the items that have begun.');
  };
  const confirmDeletion = (): void => openDialog({
    title: `Delete ${titleOf(experiment)}`,
    text: 'Its responses and scores are deleted. Its cost stays in usage reports. This cannot be undone.',
    button: 'Delete experiment',
    danger: true,
    done: 'The experiment is deleted.',
    async run() {
      compare(compared.filter((id) => id !== experiment.id));
      await call('DELETE', path());
    },
  });
  return (
    <Menu label={`Actions for ${titleOf(experiment)}`} items={[
      experiment.state !== 'done' && { label: 'Stop', run: stop },
      { label: 'Delete', danger: true, run: confirmDeletion },
    ]} />
  );
}

function Contents({ dataset }: { dataset: Dataset }): JSX.Element {
  const empty = (
    <Empty icon={experimentIcon} title="No experiments yet">
      An experiment runs a prompt or a model on every item, and scores the responses.
    </Empty>
  );
  return (
    <ExperimentResults path={apiPath(['datasets', dataset.name, 'experiments'])} empty={empty}
      actionsOf={mayDevelop(dataset.spec.team) ? (of, compared) => <ExperimentMenu dataset={dataset.name} of={of} compared={compared} /> : undefined}>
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
