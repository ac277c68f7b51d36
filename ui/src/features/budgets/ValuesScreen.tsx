// A budget with `each`: its totals and its values, also the idle ones.
import { apiPath, Resource, useApi } from '../../api';
import { Badge, Caveats, Empty, Input, Loading, Page, Stat, Stats } from '../../design';
import { amount, count, link, setParams, useParam } from '../../lib';
import { Coverage, Warnings } from '../resources';
import { BudgetTable } from './BudgetTable';
import { EditButtons } from './EditButtons';
import { describeMatch } from './scope';
import { BudgetSpec, BudgetValues, entryOf, healthOf, perWindow, urgencyOf } from './status';

const MOST_VALUES = 200;

export function ValuesScreen({ budget }: { budget: Resource<BudgetSpec> }): JSX.Element {
  const { name, spec } = budget;
  const prefix = useParam('prefix');
  const path = (params: Record<string, string>): string =>
    apiPath(['budgets', name, 'values'], { limit: MOST_VALUES, ...params });
  const all = useApi<BudgetValues>(path({}));
  const matching = useApi<BudgetValues>(prefix === '' ? null : path({ prefix }));
  const { data } = all;
  const shown = prefix === '' ? data : matching.data;
  const health = data && healthOf(data);
  const rows = shown?.items.map(entryOf).sort((a, b) => urgencyOf(b) - urgencyOf(a));
  const each = spec.each ?? '';
  const search = (
    <Input
      type="search"
      className="budget-search"
      aria-label={`Find a ${each}`}
      placeholder={`Find a ${each} by prefix`}
      value={prefix}
      onChange={(text) => setParams({ prefix: text })}
    />
  );
  const empty = (
    <Empty title={prefix === '' ? `No ${each} has spent anything in this window` : `No ${each} starts with that`}>
      Each {each} gets a budget of its own{each !== 'team' && ' with its first request'}.
    </Empty>
  );
  return (
    <Page
      title={name}
      parent={{ title: 'Budgets', href: link(['budgets']) }}
      status={health && <Badge tone={health.tone}>{health.label}</Badge>}
      actions={<EditButtons budget={budget} />}
      description={`Applies to ${describeMatch(spec.match) || 'all requests'}, separately for each ${each}`}>
      <Warnings kind="budget" name={name} />
      <Caveats of={matching.error ? matching : all} />
      <Stats>
        <Stat label="Spent" value={data && amount(data.spent, data.unit)} note="By all, in this window" />
        <Stat
          label="Limit"
          value={data && amount(data.limit, data.unit)}
          note={data && `For each ${each}, ${perWindow(data.window)}${spec.exceptions ? ', with exceptions' : ''}`}
        />
        <Stat label="In use" value={data && count(data.values)} note="Idle ones included" />
        <Stat
          label="Exhausted"
          value={data && count(data.refusing_values)}
          tone={data?.refusing_values ? 'bad' : undefined}
        />
      </Stats>
      <BudgetTable
        each={each}
        label="Values"
        rows={rows ?? []}
        toolbar={search}
        empty={shown ? empty : !all.error && <Loading />}
      />
      {shown && shown.values > shown.items.length && (
        <p className="muted small">
          These are the {count(shown.items.length)} most used of {count(shown.values)}. Search to find others.
        </p>
      )}
      <Coverage kind="budget" name={name} />
    </Page>
  );
}
