// The dialogs with which an operator corrects a budget.
import { apiPath, call } from '../../api';
import { FormField, openDialog } from '../../design';
import { amount, currentZone, fromLocalInput, iso, toLocalInput } from '../../lib';
import { limitForecast } from '../forecast';
import { BudgetStatus, NodeCredit } from './status';

const REASON = { name: 'reason', label: 'Reason', required: true, hint: 'Recorded in the audit log.' };
const OVERRIDE_MS = 48 * 3_600_000;

const unitOf = ({ unit }: BudgetStatus): string => (unit === 'usd' ? 'USD' : unit.replace('_', ' '));
const amountField = (budget: BudgetStatus, name: string, title: string, signed = false): FormField => ({
  name, label: `${title} in ${unitOf(budget)}`, required: true,
  amount: { kind: budget.unit === 'usd' ? 'money' : 'count', signed },
});
const post = (budget: BudgetStatus, action: string, body: unknown): Promise<unknown> =>
  call('POST', apiPath(['budgets', budget.name, action]), body);

export function adjust(budget: BudgetStatus): void {
  openDialog({
    title: `Adjust ${budget.name}`,
    button: 'Adjust',
    done: 'The budget was adjusted.',
    text: `Corrects what counts as spent in this window. +20 refunds 20 ${unitOf(budget)}, and -20 charges them.`,
    fields: [
      { ...amountField(budget, 'amount', 'Amount', true), placeholder: '+20 or -5' },
      REASON,
    ],
    run: (values) => post(budget, 'adjust', values),
  });
}

export function override(budget: BudgetStatus): void {
  openDialog({
    title: `Override the limit of ${budget.name}`,
    button: 'Override',
    done: 'The limit was overridden.',
    preview: budget.override_until ? undefined : limitForecast(budget.name),
    text: 'The override is temporary. When it ends, the configured limit applies again.',
    fields: [
      { ...amountField(budget, 'limit', 'Limit'), initial: budget.limit },
      {
        name: 'until',
        label: 'Until',
        type: 'datetime-local',
        required: true,
        hint: currentZone(),
        initial: toLocalInput(Date.now() + OVERRIDE_MS),
      },
      REASON,
    ],
    run: (values) => post(budget, 'override', { ...values, until: iso(fromLocalInput(values.until ?? '')) }),
  });
}

export function clearOverride(budget: BudgetStatus): void {
  openDialog({
    title: `Clear the override of ${budget.name}`,
    button: 'Clear',
    fields: [REASON],
    text: `The limit returns to ${amount(budget.stated_limit, budget.unit)} immediately.`,
    run: (values) => post(budget, 'override', values),
  });
}

// Without a node, it settles the spending that no provider has confirmed.
export function resolve(budget: BudgetStatus, credit?: NodeCredit): void {
  const doubt = Number(budget.doubt) > 0 ? ` and ${amount(budget.doubt ?? '0', budget.unit)} of doubt` : '';
  const cause = credit
    ? `${amount(credit.presumed, budget.unit)} count as spent, because ${credit.node} was lost with its journal. ` +
      'Make sure that the node is permanently stopped.'
    : `${amount(budget.unconfirmed, budget.unit)} of estimated cost${doubt} count as spent, because providers reported no usage.`;
  openDialog({
    title: credit ? `Resolve presumed spending of ${credit.node}` : 'Resolve unconfirmed spending',
    button: 'Resolve',
    danger: true,
    confirmWith: credit?.node,
    text: `${cause} What you release can be spent again, so take the amount from the provider’s records.`,
    fields: [amountField(budget, 'actual', 'Actual spending'), REASON],
    run: (values) => post(budget, 'resolve', { ...values, node: credit?.node }),
  });
}
