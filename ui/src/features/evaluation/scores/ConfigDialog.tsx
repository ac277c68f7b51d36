import { useState } from 'react';
import { apiPath, call, refreshAll } from '../../../api';
import { Dialog, Field, Form, Input, Select, TextArea } from '../../../design';
import { useOwnTeams } from '../../prompts/pickers';
import { patchMerged } from '../patchMerged';
import { ScoreConfig } from './config';

export const TYPE_NAMES = { BOOLEAN: 'Yes or no', NUMERIC: 'Number', CATEGORICAL: 'Category', TEXT: 'Text' };
const TYPES = Object.entries(TYPE_NAMES).map(([value, label]) => ({ value, label }));

/** A category keeps its number, and a new one gets the next. */
function categoriesOf(text: string, config?: ScoreConfig): ScoreConfig['categories'] {
  const known = config?.categories ?? [];
  let last = Math.max(-1, ...known.map(({ value }) => value));
  return text.split('\n').map((line) => line.trim()).filter(Boolean)
    .map((label) => known.find((category) => category.label === label) ?? { label, value: ++last });
}

export interface ConfigDialogProps {
  /** The config to change. Without it, one is created. */
  config?: ScoreConfig;
  team?: string;
  onSaved?(config: ScoreConfig): void;
  onClose(): void;
}

export function ConfigDialog({ config, team, onSaved, onClose }: ConfigDialogProps): JSX.Element {
  const teams = useOwnTeams();
  const [form, setForm] = useState({
    team: team ?? '',
    name: config?.name ?? '',
    type: String(config?.data_type ?? 'BOOLEAN'),
    description: config?.description ?? '',
    min: String(config ? config.min_value ?? '' : 1),
    max: String(config ? config.max_value ?? '' : 5),
    categories: config?.categories?.map(({ label }) => label).join('\n') ?? '',
  });
  const bind = (name: keyof typeof form) =>
    ({ value: form[name], onChange: (value: string) => setForm({ ...form, [name]: value }) });
  const owner = form.team || (teams[0] ?? '');
  const bound = (text: string) => (form.type === 'NUMERIC' && text !== '' ? Number(text) : undefined);
  const save = async (): Promise<void> => {
    const body = {
      name: form.name.trim(), description: form.description, min_value: bound(form.min), max_value: bound(form.max),
      categories: form.type === 'CATEGORICAL' ? categoriesOf(form.categories, config) : undefined,
    };
    const saved = await (config ? patchMerged(apiPath(['score_configs', config.id]), 'this config', config, body)
      : call<ScoreConfig>('POST', apiPath(['score_configs'], { team: owner }), { ...body, data_type: form.type }));
    refreshAll();
    onSaved?.(saved);
    onClose();
  };
  return (
    <Dialog title={config ? `Edit ${config.name}` : 'New score config'} onClose={onClose}>
      <Form button={config ? 'Save' : 'Create'} onSubmit={save} onCancel={onClose}>
        <Field label="Name"><Input required placeholder="helpful" {...bind('name')} /></Field>
        {!config && !team && (
          <Field label="Team"><Select required options={teams} {...bind('team')} value={owner} /></Field>
        )}
        <Field label="Type"><Select options={TYPES} disabled={config !== undefined} {...bind('type')} /></Field>
        {form.type === 'NUMERIC' && (['min', 'max'] as const).map((name) => (
          <Field key={name} label={name === 'min' ? 'Minimum' : 'Maximum'}>
            <Input type="number" step="any" required={typeof config?.[`${name}_value`] === 'number'} {...bind(name)} />
          </Field>
        ))}
        {form.type === 'CATEGORICAL' && (
          <Field label="Categories" hint="One on each line."><TextArea required {...bind('categories')} /></Field>
        )}
        <Field label="Description" hint="Reviewers see it beside the score."><Input {...bind('description')} /></Field>
      </Form>
    </Dialog>
  );
}
