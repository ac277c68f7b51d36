// What is created together with a new resource, as the CLI's `--budget` and `--slack` do: a team's budget, and an alert's webhook.
import { apiPath, call, Resource } from '../../../api';
import { amountIn, Field, FieldError, Input, Select } from '../../../design';
import { reportingZone } from '../../../lib';
import { Draft } from './draft';
import { Declared } from './requests';
import { numberOrText } from './values';

export interface TeamBudget { amount: string; every: string }

export const NO_BUDGET: TeamBudget = { amount: '', every: 'month' };
const BUDGET_LABEL = 'Budget in USD';

export const BUDGET_WINDOWS = ['month', 'week', 'day'].map((value) => ({ value, label: `Every ${value}` }));

// Returns no budget for a blank amount.
export function teamBudgets(team: string, { amount, every }: TeamBudget): Declared[] {
  const limit = amountIn(BUDGET_LABEL, amount, { kind: 'money' });
  if (limit === '') return [];
  const spec = { match: { team }, unit: 'usd', limit: numberOrText(limit), window: { every } };
  return [{ kind: 'budget', name: `${team}-${every}`, spec }];
}

interface Props { value: TeamBudget; error?: string; onChange(value: TeamBudget): void }

export function TeamBudgetFields({ value, error, onChange }: Props): JSX.Element {
  return (
    <div className="field-grid">
      <Field label={BUDGET_LABEL} error={error} hint="A request is refused if it could cost more than is left. Leave it blank for no budget.">
        <Input inputMode="decimal" placeholder="None" value={value.amount} onChange={(amount) => onChange({ ...value, amount })} />
      </Field>
      <Field label="Budget resets" hint={`At midnight ${reportingZone() ?? 'UTC'}.`}>
        <Select options={BUDGET_WINDOWS} value={value.every} onChange={(every) => onChange({ ...value, every })} />
      </Field>
    </div>
  );
}

const SLACK_LABEL = 'Slack webhook URL';

// The server deletes a webhook of this name together with its alert.
export const webhookOfAlert = (name: string, budget: unknown): string => (budget ? name : `${name}-slack`);

// The webhook gets only the events of that alert or its budget. Returns none for a blank URL.
export async function alertWebhooks({ name, spec: { budget, team } }: Draft, typed: string): Promise<Declared[]> {
  const url = typed.trim();
  if (url === '') return [];
  if (!/^https?:\/\/[^\s/]+\S*$/.test(url)) throw new FieldError(SLACK_LABEL, 'Enter the whole URL, from https:// on.');
  const watched = budget ? await call<Resource<{ each?: string }>>('GET', apiPath(['budgets', String(budget)])) : undefined;
  const names = watched?.spec.each ? `${watched.name},${watched.name}/*` : watched?.name ?? name;
  return [{ kind: 'webhook', name: webhookOfAlert(name, budget), spec: { format: 'slack', secret: { value: url }, names, ...team ? { team } : {} } }];
}

export function SlackField({ value, error, onChange }: { value: string; error?: string; onChange(value: string): void }): JSX.Element {
  return (
    <Field label={SLACK_LABEL} error={error}
      hint="Create an incoming webhook in Slack, and paste its URL. It is stored encrypted, and serves only this alert or its budget. Leave it blank if you have a webhook for all events.">
      <Input type="url" placeholder="https://hooks.slack.com/services/…" value={value} onChange={onChange} />
    </Field>
  );
}
