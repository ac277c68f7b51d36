// One API key: what it has spent, the budgets and rate limits that apply to it, and its settings.
import { apiPath, mayManage, Remote, term, useApi, useList } from '../../../api';
import { Button, Card, Facts, Loaded, openDialog, Page, Time, TimePicker } from '../../../design';
import { link, Period, usePeriod } from '../../../lib';
import { formForecast } from '../../forecast';
import { resourcePath, saveEdits } from '../editor/requests';
import { StatusBadge } from '../Status';
import { BudgetWarnings, Warnings } from '../Warnings';
import { AppliedBudgets, AppliedRules, Applies, useApplies } from './Applies';
import { Cap, capEdits, capFields, capsChange, ownCaps } from './keyCaps';
import { accessOf, Key, KeyActions, userOf } from './Keys';
import { Spend } from './TeamSpend';

const REFRESH = { every: 15_000 };

function Caps({ of: key, applies }: { of: Key; applies: Remote<Applies> }): JSX.Element {
  const mayEdit = mayManage(key.spec.team) && !key.spec.revoked;
  const list = (kind: string): string | null => (mayEdit ? apiPath([kind], { team: key.spec.team }) : null);
  const [budgets, limits] = [useList<Cap>(list('budgets'), REFRESH), useList<Cap>(list('limits'), REFRESH)];
  const edit = (): void => {
    const own = ownCaps(key.name, budgets.data ?? [], limits.data ?? []);
    openDialog({
      title: `Budget and limits of ${key.name}`,
      text: 'These apply to this key alone, in addition to those of its team. Empty a field to remove it.',
      fields: capFields(own),
      button: 'Save',
      done: 'Budget and limits saved',
      preview: (values) => (
        <>
          {values && own.budget && (!values.budget || values.every !== own.budget.spec.window?.every)
            && <BudgetWarnings id={JSON.stringify([key.name, values])} changeOf={() => capsChange(capEdits(key, own, values))} />}
          {formForecast((typed) => capsChange(capEdits(key, own, typed)))?.(values)}
        </>
      ),
      run: (values) => saveEdits(capEdits(key, own, values)),
    });
  };
  const action = mayEdit
    && <Button small disabled={!budgets.data || !limits.data} label="Change budget and limits" onClick={edit}>Change</Button>;
  return <Card title="Budgets" actions={action}><AppliedBudgets of={applies} /></Card>;
}

function About({ of: key }: { of: Key }): JSX.Element {
  const { team, personal, can, expires } = key.spec;
  return (
    <Card title="Settings">
      <Facts items={[
        ['Team', team && <a href={link(['teams', team])}>{team}</a>],
        ['User', userOf(key)],
        ['Acts as', personal && <a href={link(['keys', personal.key])}>{personal.key}</a>],
        ['Access', !personal && accessOf(can)],
        ['Expires', expires ? <Time at={expires} /> : 'Never'],
      ]} />
    </Card>
  );
}

function Actions({ of: key, period }: { of: Key; period: Period }): JSX.Element {
  const { personal } = key.spec;
  const filter = personal ? `${term('key', personal.key)} ${term('user', personal.user)}` : term('key', key.name);
  return (
    <>
      {!personal && <TimePicker period={period} />}
      <Button href={link(['requests'], { ...period.params, filter })}>Requests</Button>
      <KeyActions of={key} />
    </>
  );
}

export function KeyPage({ name }: { name: string }): JSX.Element {
  const period = usePeriod();
  const remote = useApi<Key>(resourcePath('key', name));
  const applies = useApplies({ key: name });
  const { data } = remote;
  return (
    <Page title={name} parent={{ title: 'Keys', href: link(['keys']) }}
      status={<StatusBadge of={applies.data?.status} />}
      description={data?.spec.personal && 'A personal key has the budgets, limits and spend of the key that it acts as.'}
      actions={data && <Actions of={data} period={period} />}>
      {data && <Warnings kind="key" name={name} />}
      <Loaded of={remote}>{(key) => (
        <>
          {key.spec.personal ? <Card title="Budgets"><AppliedBudgets of={applies} /></Card>
            : <Spend of="key" name={name} period={period} aside={<Caps of={key} applies={applies} />} />}
          <div className="grid top"><AppliedRules of={applies} /><About of={key} /></div>
        </>
      )}</Loaded>
    </Page>
  );
}
