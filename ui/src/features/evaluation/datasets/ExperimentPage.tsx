// The experiments that an SDK ran on an application's own data, and the link that Langfuse prints for any experiment.
import icon from 'icons/clipboard-data.svg';
import { useEffect } from 'react';
import { apiPath, identity, term, useApi, useGroups } from '../../../api';
import { Card, Empty, Loaded, Page, Select } from '../../../design';
import { link, navigate, plural, useParam } from '../../../lib';
import { Comparison } from './Comparison';
import { ExperimentResults } from './Experiments';
import { ItemPanel } from './ItemPanel';
import { PAGE_SIZE, Pager } from './Items';
import { ItemPage } from './model';

const DATASETS = { title: 'Datasets', href: link(['datasets']) };

function OwnItems({ team, compared }: { team: string; compared: string[] }): JSX.Element {
  const [after, selected] = [useParam('after'), useParam('item')];
  const params = { team, limit: PAGE_SIZE, after, experiments: compared.join(',') };
  const remote = useApi<ItemPage>(apiPath(['experiments', 'items'], params), { every: 30_000 });
  const item = remote.data?.items.find(({ id }) => id === selected);
  return (
    <Card flush title="Items" description={remote.data && plural(remote.data.total, 'item')}>
      <Loaded of={remote}>
        {(page) => (
          <>
            <Comparison page={page} selected={selected} />
            <Pager page={page} first={Number(after)} />
            {item && <ItemPanel key={item.id} team={team} item={item} experiments={page.experiments} />}
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function ExperimentList(): JSX.Element {
  const query = { filter: ['experiment=* not dataset=*'], group: ['team'], sort: ['team'] };
  const found = useGroups({ from: 'records', ...query }, { every: 60_000 });
  const teams = found.data?.groups.map((group) => String(group.team)) ?? [];
  const team = useParam('team') || teams.find((name) => name === identity()?.team) || teams[0];
  const choice = teams.length > 1 && (
    <label className="row">
      Team <Select options={teams} value={team ?? ''} onChange={(to) => navigate(link(['experiments'], { team: to }))} />
    </label>
  );
  const empty = (
    <Empty icon={icon} title="No experiments without a dataset">
      They appear here when Langfuse&apos;s SDK runs an experiment on your application&apos;s own data.
    </Empty>
  );
  return (
    <Page title="Experiments without a dataset" parent={DATASETS} description={team && `Team ${team}`} actions={choice}>
      {team ? (
        <ExperimentResults key={team} path={apiPath(['experiments'], { team })} empty={empty}>
          {(compared) => compared.length > 0 && <OwnItems team={team} compared={compared} />}
        </ExperimentResults>
      ) : <Loaded of={found}>{() => empty}</Loaded>}
    </Page>
  );
}

/** The link names only the experiment, whose spans say which dataset it belongs to. */
export function ExperimentPage({ name }: { name: string }): JSX.Element {
  const team = useParam('team');
  const filter = [term('experiment', name), team && term('team', team)];
  const found = useGroups({ from: 'records', filter, group: ['team', 'dataset'] }, { every: 2000 });
  const first = found.data?.groups[0];
  const target = first && (first.dataset ? link(['datasets', String(first.dataset)], { compare: name })
    : link(['experiments'], { team: String(first.team), compare: name }));
  useEffect(() => { if (target) navigate(target, { replace: true }); }, [target]);
  return (
    <Page title="Experiment" parent={DATASETS}>
      <Loaded of={found}>
        {() => !target && (
          <Empty icon={icon} title="This experiment was not found">
            Its traces may have expired, or belong to another team. If it started just now, it will appear in a moment.
          </Empty>
        )}
      </Loaded>
    </Page>
  );
}
