// The second step: create a team, its budget and its key in one atomic change.
import { useState } from 'react';
import { apiPath, call, Paged, refreshAll, useApi } from '../../api';
import { amountIn, Checkbox, Field, Form, Input, Loaded, Select, useSettled } from '../../design';
import { reportingZone } from '../../lib';
import { BUDGET_WINDOWS, Model, saveTogether, Suggesting, teamBudgets } from '../resources';

export interface Access { team: string; limit: string; every: string; key: string; secret: string; model: string; warnings: string[] }

// Inexpensive chat models, of which the first that the provider has is proposed.
const PROPOSED = ['gpt-6-luna', 'claude-haiku-5-5', 'gemini-3.8-flash', 'mistral-small-latest', 'deepseek-chat'];

const pathOf = (model: string): string => apiPath(['prices'], { model });
const hasPrice = ({ items }: Paged<Model>): boolean => items[0]?.input_usd_per_mtok !== undefined;

interface Bound { value: string; required: true; onChange(text: string): void }
interface Props { provider: string; models: string[]; onDone(access: Access): void }

function TeamForm({ provider, models, onDone }: Props): JSX.Element {
  const [values, setValues] = useState<Record<string, string>>({
    team: 'my-team', limit: '100', model: provider === 'sim' ? 'echo' : PROPOSED.find((m) => models.includes(m)) ?? '',
  });
  const [isBounded, setBounded] = useState(true);
  const [isRecorded, setRecorded] = useState(false);
  const { team = '', every = 'month', key = `${team}-key` } = values;
  const model = `${provider}/${values.model?.trim() ?? ''}`;
  const settled = useSettled(model);
  const price = useApi<Paged<Model>>(settled.endsWith('/') ? null : pathOf(settled), { every: 0 }).data;
  const bind = (name: string, value = values[name] ?? ''): Bound =>
    ({ value, required: true, onChange: (text) => setValues({ ...values, [name]: text }) });

  const submit = async (): Promise<void> => {
    const limit = amountIn('Budget in USD', values.limit ?? '', { kind: 'money' });
    if (limit === '') throw new Error('Enter a budget.');
    const needsPrice = !hasPrice(await call('GET', pathOf(model)));
    const input = needsPrice && amountIn('Input price', values.input ?? '', { kind: 'rate' });
    const output = needsPrice && amountIn('Output price', values.output ?? '', { kind: 'rate' });
    if (needsPrice && !(input && output)) throw new Error(`Enter the prices of ${model}, which the budget needs.`);
    const prices = { input_usd_per_mtok: input, output_usd_per_mtok: output, reasoning_bounded: isBounded };
    const { keys, warnings = [] } = await saveTogether([
      ...needsPrice ? [{ kind: 'model', name: model, spec: prices }] : [],
      { kind: 'team', name: team, spec: isRecorded ? { record_content: true } : {} },
      ...teamBudgets(team, { amount: values.limit ?? '', every }),
      { kind: 'key', name: key, spec: { team } },
    ]);
    refreshAll();
    onDone({ team, limit, every, key, secret: keys?.[0]?.secret ?? '', model, warnings });
  };
  return (
    <Form button="Create team and key" onSubmit={submit}>
      <div className="setup-fields">
        <Field label="Team name" hint="A team owns keys and is charged for their requests.">
          <Input {...bind('team')} />
        </Field>
        <Field label="Budget in USD" hint="A hard limit.">
          <Input inputMode="decimal" {...bind('limit')} />
        </Field>
        <Field label="Budget resets" hint={`At midnight ${reportingZone() ?? 'UTC'}.`}>
          <Select options={BUDGET_WINDOWS} {...bind('every', every)} />
        </Field>
        <Field label="Key name" hint="Not secret: it appears in logs and usage reports.">
          <Input {...bind('key', key)} />
        </Field>
        <Field label="Model" hint="For the first request. The key can use all models.">
          <Suggesting options={models} {...bind('model')} />
        </Field>
        <Checkbox checked={isRecorded} onChange={setRecorded}>Store the prompts and responses of requests and traces</Checkbox>
        {price && !hasPrice(price) && (
          <>
            <Field label="Input price" hint="No price is known for this model. In USD per million tokens.">
              <Input inputMode="decimal" {...bind('input')} />
            </Field>
            <Field label="Output price" hint="In USD per million tokens.">
              <Input inputMode="decimal" {...bind('output')} />
            </Field>
            <Checkbox checked={isBounded} onChange={setBounded}>
              max_tokens also limits its reasoning, or it has none
            </Checkbox>
          </>
        )}
      </div>
    </Form>
  );
}

export function TeamStep({ provider, onDone }: Omit<Props, 'models'>): JSX.Element {
  const prefix = `${provider}/`;
  return (
    <Loaded of={useApi<Paged<Model>>('prices?all=true', { every: 0 })}>{({ items }) => (
      <TeamForm provider={provider} onDone={onDone}
        models={items.filter(({ name }) => name.startsWith(prefix)).map(({ name }) => name.slice(prefix.length))} />
    )}</Loaded>
  );
}
