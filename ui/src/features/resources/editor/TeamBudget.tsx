// The hard budget that is created together with a new team, as by `quoratectl team create --budget`.
import { amountIn, Field, Input, Select } from '../../../design';
import { reportingZone } from '../../../lib';
import { recommend } from './recommended';
import { Declared } from './requests';
import { numberOrText } from './values';

export interface TeamBudget { amount: string; every: string; tz?: string }

export const NO_BUDGET: TeamBudget = { amount: '', every: 'month' };
const BUDGET_LABEL = 'Budget in USD';

const WINDOWS = ['month', 'week', 'day'].map((value) => ({ value, label: `Every ${value}` }));

// Returns no budget for a blank amount.
export async function teamBudgets(team: string, { amount, ...window }: TeamBudget): Promise<Declared[]> {
  const limit = amountIn(BUDGET_LABEL, amount, { kind: 'money' });
  if (limit === '') return [];
  const spec = await recommend('budget', { match: { team }, unit: 'usd', limit: numberOrText(limit), window, mode: 'hard' });
  return [{ kind: 'budget', name: `${team}-${window.every}`, spec }];
}

interface Props { value: TeamBudget; error?: string; onChange(value: TeamBudget): void }

export function TeamBudgetFields({ value, error, onChange }: Props): JSX.Element {
  return (
    <div className="field-grid">
      <Field label={BUDGET_LABEL} error={error} hint="A hard limit. If it is blank, the team has no budget of its own.">
        <Input inputMode="decimal" placeholder="None" value={value.amount} onChange={(amount) => onChange({ ...value, amount })} />
      </Field>
      <Field label="Budget resets" hint={`At midnight ${reportingZone() ?? 'UTC'}.`}>
        <Select options={WINDOWS} value={value.every} onChange={(every) => onChange({ ...value, every })} />
      </Field>
    </div>
  );
}
