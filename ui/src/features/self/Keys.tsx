import keyIcon from 'icons/key.svg';
import plus from 'icons/plus-lg.svg';
import { apiPath, call } from '../../api';
import { Button, Column, Empty, FormField, Notice, openDialog, Table, Time } from '../../design';
import { duration, plural } from '../../lib';
import { NewSecret, StatusBadge } from '../resources';
import { Snippets } from '../setup';
import { OwnKey, Self, useOwnModels } from './model';
import { SelfPage } from './SelfPage';

const DAY = 86_400;
const TYPES = { personal: 'Personal', issued: 'Issued by an admin', group: 'Single sign-on' };

const nameOf = (key: OwnKey): string => key.label || key.id;
const lifetimeText = (seconds: number): string =>
  (seconds % DAY === 0 ? plural(seconds / DAY, 'day') : duration(seconds * 1e6));

function NewKey({ secret }: { secret: string }): JSX.Element {
  const models = useOwnModels().data?.items;
  return (
    <>
      <NewSecret label="Key secret" secret={secret} />
      {models?.[0] && <Snippets secret={secret} model={models[0].id} />}
    </>
  );
}

function createKey({ keys, personal_keys: { lifetime_seconds: longest } }: Self): void {
  const teams = [...new Set(keys.filter(({ type, team }) => type !== 'personal' && team).map(({ team }) => team))];
  const lifetimes = [longest, ...[90, 30, 7, 1].map((days) => days * DAY).filter((seconds) => seconds < longest)]
    .map((seconds) => ({ value: `${seconds}s`, label: lifetimeText(seconds) }));
  const fields: FormField[] = [
    { name: 'label', label: 'Name', required: true, placeholder: 'laptop' },
    { name: 'expires', label: 'Valid for', options: lifetimes },
  ];
  openDialog({
    title: 'Create a personal key',
    text: 'It can use the same models as you, and counts against your budgets.',
    fields: teams.length > 1 ? [...fields, { name: 'team', label: 'Team', options: teams }] : fields,
    button: 'Create',
    run: async (values) => <NewKey secret={(await call<{ secret: string }>('POST', 'self/keys', values)).secret} />,
  });
}

function deleteKey(key: OwnKey): void {
  openDialog({
    title: `Delete ${nameOf(key)}`,
    text: 'Programs that use this key stop working at once.',
    button: 'Delete',
    danger: true,
    confirmWith: ['active', 'refusing'].includes(key.status) ? nameOf(key) : undefined,
    done: 'The key was deleted.',
    run: () => call('DELETE', apiPath(['self', 'keys', key.id])),
  });
}

const COLUMNS: Column<OwnKey>[] = [
  { id: 'name', title: 'Name', value: nameOf },
  {
    id: 'status', title: 'Status', width: 110, value: (key) => key.status,
    cell: ({ status }) => <StatusBadge of={{ state: status }} />,
  },
  { id: 'type', title: 'Type', value: (key) => TYPES[key.type] },
  { id: 'team', title: 'Team', value: (key) => key.team },
  {
    id: 'expires', title: 'Expires', width: 170, value: (key) => key.expires_at,
    cell: (key) => (key.expires_at ? <Time at={key.expires_at} style="relative" /> : 'Never'),
  },
];
const WITH_ACTIONS: Column<OwnKey>[] = [...COLUMNS, {
  id: 'actions', title: 'Actions', width: 90,
  cell: (key) => key.type === 'personal' && (
    <Button small label={`Delete ${nameOf(key)}`} onClick={() => deleteKey(key)}>Delete</Button>
  ),
}];

export function Keys(): JSX.Element {
  const create = (self: Self): JSX.Element | null => (self.personal_keys.refusal ? null
    : <Button variant="primary" icon={plus} onClick={() => createKey(self)}>Create a key</Button>);
  return (
    <SelfPage title="My keys" actions={create}
      description="Personal keys are for scripts and tools that cannot log in.">
      {({ keys, personal_keys: policy }) => (
        <>
          {policy.refusal && <Notice>{policy.refusal}</Notice>}
          <Table label="Keys" columns={policy.may_delete ? WITH_ACTIONS : COLUMNS} rows={keys} rowKey={(key) => key.id}
            empty={<Empty icon={keyIcon} title="You have no keys" />} />
          {!policy.refusal && (
            <p className="muted small">
              You can have {plural(policy.max, 'personal key')},
              each valid for up to {lifetimeText(policy.lifetime_seconds)}.
            </p>
          )}
        </>
      )}
    </SelfPage>
  );
}
