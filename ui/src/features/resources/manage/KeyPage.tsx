// One API key: what it has spent, the budgets and rate limits that apply to it, and its settings.
import { apiPath, mayManage, Remote, term, useApi, useList } from '../../../api';
import { Button, Card, Facts, Loaded, openDialog, Page, Time, TimePicker } from '../../../design';
import { count, link, Period, usePeriod } from '../../../lib';
import { BudgetMeter, BudgetStatus, BudgetValues, healthOf } from '../../budgets';
import { formForecast } from '../../forecast';
import { resourcePath } from '../editor/requests';
import { BudgetWarnings, Warnings } from '../Warnings';
import { Cap, capFields, capsChange, ownCaps, saveCaps } from './keyCaps';
import { accessOf, Key, KeyActions, KeyState, userOf } from './Keys';
import { Spend } from './TeamSpend';

const REFRESH = { every: 15_000 };

// Whether it can apply to requests with this key. Models, sessions and tags differ from request to request.
function covers({ name, spec }: Key, org: string | undefined, { spec: { match } }: Cap): boolean {
  const facts: Record<string, string | undefined> = { key: name, team: spec.team, user: spec.user, org };
  return Object.entries(facts).every(([fact, value]) => match[fact] === undefined || match[fact] === value);
}

// With `each`, the key counts against the instance for its own name or user.
function instanceOf({ name, spec }: Key, cap: Cap): string {
  const value = { key: name, user: spec.user }[cap.spec.each ?? ''];
  return value === undefined ? cap.name : `${cap.name}/${value}`;
}

const ratesOf = ({ spec }: Cap): string => Object.entries(spec).filter(([name]) => /_per_|^concurrency$/.test(name))
  .map(([name, value]) => `${count(Number(value))} ${name.replace('concurrency', 'at once').replaceAll('_', ' ')}`)
  .join(', ');

function scopeOf({ spec: { match, each } }: Cap): string {
  if (each) return `for each ${each}`;
  return match.key ? 'for this key' : 'shared with other keys';
}

function Budget({ of: key, cap }: { of: Key; cap: Cap }): JSX.Element {
  const path = apiPath(['budgets', cap.name, cap.spec.each ? 'values' : 'status']);
  const { data } = useApi<BudgetStatus | BudgetValues>(path, REFRESH);
  const own = data && 'each' in data ? data.items.find(({ name }) => name === instanceOf(key, cap)) : data;
  const href = link(['budgets', own?.name ?? cap.name]);
  if (!own) return <p><a href={href}>{cap.name}</a> <span className="muted">{scopeOf(cap)}</span></p>;
  return <BudgetMeter budget={own} health={healthOf(own)} href={href} />;
}

function Caps({ of: key }: { of: Key }): JSX.Element {
  const { team } = key.spec;
  const owner = useApi<{ spec: { org?: string } }>(team ? resourcePath('team', team) : null, REFRESH);
  const [budgets, limits] = [useList<Cap>('budgets', REFRESH), useList<Cap>('limits', REFRESH)];
  const applying = (all: Cap[]): Cap[] => all.filter((cap) => covers(key, owner.data?.spec.org, cap))
    .sort((a, b) => Number(b.spec.match.key === key.name) - Number(a.spec.match.key === key.name));
  const both: Remote<[Cap[], Cap[]]> = {
    data: budgets.data && limits.data && [applying(budgets.data), applying(limits.data)],
    error: budgets.error ?? limits.error,
  };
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
            && <BudgetWarnings id={JSON.stringify([key.name, values])} changeOf={() => capsChange(key, own, values)} />}
          {formForecast((typed) => capsChange(key, own, typed))?.(values)}
        </>
      ),
      run: (values) => saveCaps(key, own, values),
    });
  };
  const action = mayManage(team) && !key.spec.revoked
    && <Button small disabled={!both.data} label="Change budget and limits" onClick={edit}>Change</Button>;
  return (
    <Card title="Budgets and limits" actions={action}>
      <Loaded of={both}>{([money, rates]) => (
        <>
          {money.length === 0 && <p className="muted">No budget of this key or its team limits what it spends.</p>}
          {money.map((cap) => <Budget key={cap.name} of={key} cap={cap} />)}
          {rates.length === 0 && <p className="muted">It has no rate limit.</p>}
          {rates.map((cap) => (
            <p key={cap.name}>
              <a href={link(['limits'])}>{ratesOf(cap)}</a> <span className="muted">{scopeOf(cap)}</span>
            </p>
          ))}
        </>
      )}</Loaded>
    </Card>
  );
}

function About({ of: key }: { of: Key }): JSX.Element {
  const { team, personal, can, models, expires } = key.spec;
  return (
    <Card title="Settings">
      <Facts items={[
        ['Team', team && <a href={link(['teams', team])}>{team}</a>],
        ['User', userOf(key)],
        ['Acts as', personal && <a href={link(['keys', personal.key])}>{personal.key}</a>],
        ['Access', !personal && accessOf(can)],
        ['Models', !personal && (models?.join(', ') ?? 'All')],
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
  const { data } = remote;
  return (
    <Page title={name} parent={{ title: 'Keys', href: link(['keys']) }} status={data && <KeyState of={data} />}
      description={data?.spec.personal && 'A personal key has the budgets, limits and spend of the key that it acts as.'}
      actions={data && <Actions of={data} period={period} />}>
      {data && <Warnings kind="key" name={name} />}
      <Loaded of={remote}>{(key) => (
        <>
          {!key.spec.personal && <Spend of="key" name={name} period={period} aside={<Caps of={key} />} />}
          <About of={key} />
        </>
      )}</Loaded>
    </Page>
  );
}
