import play from 'icons/play-fill.svg';
import { useEffect, useState } from 'react';
import { apiPath, call, hasRole, mayDevelop, Paged, useApi } from '../../../api';
import { Button, Card, Loaded, Menu, Notice, openDialog, Page } from '../../../design';
import { link, navigate, setParams, useParam } from '../../../lib';
import { withTeam } from '../content';
import { COMPARED_MAX, Experiments } from './Experiments';
import { Items } from './Items';
import { Dataset, Experiment } from './model';
import { RunExperiment } from './RunExperiment';

const DATASETS = { title: 'Datasets', href: link(['datasets']) };

const compare = (ids: string[]): void => setParams({ compare: ids.slice(0, COMPARED_MAX).join(',') || 'none' });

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
  const [every, setEvery] = useState(10_000);
  const path = apiPath(['datasets', dataset.name, 'experiments']);
  const remote = useApi<Paged<Experiment> & { incomplete: boolean }>(path, { every });
  const experiments = [...remote.data?.items ?? []]
    .sort((a, b) => a.at.localeCompare(b.at) || a.name.localeCompare(b.name));
  const isRunning = experiments.some(({ state }) => state === 'running');
  useEffect(() => setEvery(isRunning ? 1000 : 10_000), [isRunning]);

  const [asked, ids] = [useParam('compare'), experiments.map(({ id }) => id)];
  const compared = asked ? asked.split(',').filter((id) => ids.includes(id)).slice(0, COMPARED_MAX) : ids.slice(-2);
  return (
    <Loaded of={remote}>
      {({ incomplete }) => (
        <>
          <Card flush title="Experiments"
            description={ids.length > 1 && `Select up to ${COMPARED_MAX} to compare them.`}>
            {incomplete && (
              <Notice tone="warn">Only the newest results could be read, so totals may be too low.</Notice>
            )}
            <Experiments experiments={experiments} compared={compared} onCompare={compare} />
          </Card>
          {!hasRole('analyst') && <Items dataset={dataset} compared={compared} every={every} />}
        </>
      )}
    </Loaded>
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
