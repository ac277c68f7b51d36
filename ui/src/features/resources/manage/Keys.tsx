// API keys: their table, and the dialogs that create, rotate and revoke them.
import icon from 'icons/key.svg';
import addIcon from 'icons/plus-lg.svg';
import { useMemo, useState } from 'react';
import { apiPath, call, identity, mayChange, mayManage, mayOperate, Resource, useList } from '../../../api';
import { Button, Column, Empty, Field, FormField, Loaded, Menu, openDialog, Table, Time } from '../../../design';
import { link, navigate } from '../../../lib';
import { fixedForecast } from '../../forecast';
import { Snippets } from '../../setup';
import { EditorButton } from '../editor/buttons';
import { modelsIn, ModelsPicker } from '../editor/ModelPicker';
import { ModelInput } from '../editor/pickers';
import { NewSecret } from '../editor/ResourceEditor';
import { ALLOWED_MODELS } from '../editor/wording';
import { statusColumn } from '../Status';
import { Warning } from '../Warnings';
import { useActivityColumns } from './activity';
import { capFields, capsOf, keyDeletion } from './keyCaps';

export interface KeySpec {
  team?: string;
  user?: string;
  oidc_group?: string;
  models?: string[];
  can?: string[];
  expires?: string;
  revoked?: boolean;
  disabled?: boolean;
  see_amounts?: boolean;
  byok?: string;
  personal?: { user: string; key: string };
}
export type Key = Resource<KeySpec>;

const RIGHTS: Record<string, string> = {
  read: 'read records', prompts: 'read records, change prompts', delete: 'delete records',
  delegate: 'create child keys',
};
export const accessOf = (can: string[] = []): string =>
  [...new Set(['call models', ...can.flatMap((right) => (RIGHTS[right] ?? right).split(', '))])].join(', ');

// Only an admin may edit a key whose permissions go beyond what a team admin can grant. A personal key has no
// settings, and its secret is for its owner alone.
function mayEdit(key: KeySpec): boolean {
  const isPrivileged = key.can?.includes('prompts') || key.see_amounts || key.byok === 'allow' || key.oidc_group;
  return !key.revoked && !key.personal && (isPrivileged ? mayChange() : mayManage(key.team ?? ''));
}

interface Created { secret: string; warnings?: string[] }

function NewKey({ secret, warnings, models }: Created & { models: string[] }): JSX.Element {
  const [model, setModel] = useState(models.find((name) => !name.includes('*')) ?? '');
  return (
    <>
      <NewSecret secret={secret} label="Key secret" />
      {warnings?.map((text) => <Warning key={text} kind="key" text={text} />)}
      <details>
        <summary>Code that uses this key</summary>
        <div className="stack key-snippets">
          <Field label="Model"><ModelInput value={model} placeholder="provider/model" onChange={setModel} /></Field>
          <Snippets secret={secret} model={model || 'provider/model'} />
        </div>
      </details>
    </>
  );
}

function openCreation(team: string | undefined, teams: string[]): void {
  const rights = mayChange() ? ['', 'read', 'prompts', 'delegate'] : ['', 'read', 'delegate'];
  const fields: FormField[] = [
    { name: 'name', label: 'Name', hint: 'Optional, and not secret: it appears in logs and usage reports.' },
    ...team === undefined ? [{ name: 'team', label: 'Team', options: teams }] : [],
    {
      name: 'models', ...ALLOWED_MODELS,
      control: (text, onChange) => (
        <ModelsPicker value={modelsIn(text)} placeholder="All that the team may use" onChange={(names) => onChange(names.join(' '))} />),
    },
    { name: 'expires', label: 'Expires after', placeholder: 'Never', isDuration: true, hint: 'Such as 90 days, or a date.' },
    ...capFields({}).map((field) => ({ ...field, isAdvanced: field.name.endsWith('_per_minute') })),
    { name: 'user', label: 'User', isAdvanced: true, hint: 'The person or service that holds it. A new one is created.' },
    {
      name: 'can', label: 'Access', isAdvanced: true,
      options: rights.map((value) => ({ value, label: accessOf(value ? [value] : []) })),
    },
  ];
  openDialog({
    title: team === undefined ? 'New key' : `New key for ${team}`,
    fields,
    button: 'Create',
    run: async (values) => {
      const models = modelsIn(values.models ?? '');
      const { name, user, expires, can } = values;
      const all = Object.entries({ team: team ?? values.team, name, user, expires, models, can: can ? [can] : [] });
      const body = { ...Object.fromEntries(all.filter(([, value]) => value?.length)), ...capsOf(values) };
      const { secret, warnings = [] } = await call<Created>('POST', 'keys', body);
      return <NewKey secret={secret} warnings={warnings} models={models} />;
    },
  });
}

export function NewKeyButton({ team: given }: { team?: string }): JSX.Element | null {
  const team = given ?? (mayChange() ? undefined : identity()?.team);
  const teams = useList<Resource<unknown>>(team === undefined && mayChange() ? 'teams' : null, { every: 0 }).data;
  if (!mayManage(team ?? '')) return null;
  return (
    <Button variant="primary" icon={addIcon} disabled={team === undefined && !teams}
      onClick={() => openCreation(team, teams?.map(({ name }) => name) ?? [])}>
      New key
    </Button>
  );
}

function openRotation({ name }: Key): void {
  openDialog({
    title: `Rotate the secret of ${name}`,
    fields: [{
      name: 'overlap', label: 'Old secret stays valid for', initial: '24h', isDuration: true, required: true,
      hint: 'Secrets from earlier rotations keep their time. Use 0s to invalidate all of them immediately.',
    }],
    button: 'Rotate',
    confirmWith: name,
    run: async (values) => {
      const { secret, warnings } = await call<Created>('POST', apiPath(['keys', name, 'rotate']), values);
      return <><NewSecret secret={secret} label="Key secret" />{warnings?.map((text) => <Warning key={text} kind="key" text={text} />)}</>;
    },
  });
}

function openRevocation({ name }: Key): void {
  openDialog({
    title: `Revoke ${name}`,
    text: 'Requests with this key will be rejected. This cannot be undone.',
    button: 'Revoke key',
    danger: true,
    confirmWith: name,
    done: `Key ${name} revoked`,
    run: () => call('POST', apiPath(['keys', name, 'revoke']), {}),
  });
}

// Its budgets and rate limits would block the deletion, and have no use without it.
function openDeletion({ name }: Key): void {
  openDialog({
    title: `Delete key ${name}`,
    text: 'Requests with this key will be rejected, and its own budgets and rate limits are deleted. '
      + 'This cannot be undone.',
    button: 'Delete key',
    danger: true,
    confirmWith: name,
    preview: fixedForecast(`delete key ${name}`, () => keyDeletion(name)),
    done: `Key ${name} deleted`,
    run: async () => {
      await call('POST', 'apply', await keyDeletion(name));
      if (location.hash.startsWith(link(['keys', name]))) navigate(link(['keys']));
    },
  });
}

export function KeyActions({ of: key, small }: { of: Key; small?: boolean }): JSX.Element {
  const isManaged = mayManage(key.spec.team ?? '');
  return (
    <>
      {mayEdit(key.spec) && <EditorButton small={small} kind="key" name={key.name} />}
      <Menu label={`Actions for ${key.name}`} items={[
        mayEdit(key.spec) && { label: 'Rotate', run: () => openRotation(key) },
        !key.spec.revoked && (isManaged || mayOperate()) && {
          label: 'Revoke', danger: true,
          run: () => openRevocation(key),
        },
        isManaged && { label: 'Delete', danger: true, run: () => openDeletion(key) },
      ]} />
    </>
  );
}

export const userOf = ({ spec }: Key): string | undefined =>
  spec.user ?? spec.personal?.user ?? (spec.oidc_group && `group ${spec.oidc_group}`);

const inherited = ({ spec }: Key): string | undefined => spec.personal && `as key ${spec.personal.key}`;

const COLUMNS: Column<Key>[] = [
  { id: 'name', title: 'Key', width: 176, value: (k) => k.name },
  statusColumn(84),
  { id: 'team', title: 'Team', width: 110, value: (k) => k.spec.team },
  { id: 'user', title: 'User', value: userOf },
  { id: 'can', title: 'Access', value: (k) => inherited(k) ?? accessOf(k.spec.can) },
  { id: 'models', title: 'Models', width: 80, value: (k) => inherited(k) ?? ((k.spec.models ?? ['all']).join(', ') || 'none') },
  {
    id: 'expires', title: 'Expires', width: 110, value: (k) => k.spec.expires ?? 'never',
    cell: (k) => (k.spec.expires ? <Time at={k.spec.expires} /> : 'never'),
  },
];
const ACTIONS: Column<Key> = { id: 'actions', title: 'Actions', width: 76, cell: (k) => <KeyActions small of={k} /> };

export function KeyTable({ team }: { team?: string }): JSX.Element {
  const keys = useList<Key>('keys?status=true');
  const rows = useMemo(() => keys.data?.filter((k) => team === undefined || k.spec.team === team), [keys.data, team]);
  const activity = useActivityColumns('key', team);
  const hasUsers = rows?.some(userOf) ?? false;
  const columns = useMemo(() => {
    const own = COLUMNS.filter(({ id }) => (id !== 'team' || team === undefined) && (id !== 'user' || hasUsers));
    return [...own, ...activity, ACTIONS];
  }, [team, hasUsers, activity]);
  return (
    <Loaded of={{ ...keys, data: rows }}>{(all) => (
      <Table main label="Keys" columns={columns} rows={all} rowKey={(k) => k.name} defaultSort="name"
        href={(k) => link(['keys', k.name])}
        empty={<Empty icon={icon} title="No keys yet">Clients need a key to send requests.</Empty>} />
    )}</Loaded>
  );
}
