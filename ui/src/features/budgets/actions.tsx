// The dialogs with which an operator corrects a budget.
import { apiPath, call, useList } from '../../api';
import { FormField, openDialog } from '../../design';
import { amount, currentZone, fromLocalInput, iso, toLocalInput } from '../../lib';
import { limitForecast } from '../forecast';
import { Suggesting } from '../resources';
import { BudgetStatus, NodeCredit } from './status';

const REASON = { name: 'reason', label: 'Reason', required: true, hint: 'Recorded in the audit log.' };
const RELEASED = 'What you release can be spent again, so check the provider’s records first.';
const OVERRIDE_MS = 48 * 3_600_000;

const unitOf = ({ unit }: BudgetStatus): string => (unit === 'usd' ? 'USD' : unit.replace('_', ' '));
const amountField = (budget: BudgetStatus, name: string, title: string, signed = false): FormField => ({
  name, label: `${title} in ${unitOf(budget)}`, required: true,
  amount: { kind: budget.unit === 'usd' ? 'money' : 'count', signed },
});
const post = (budget: BudgetStatus, action: string, body: unknown): Promise<unknown> =>
  call('POST', apiPath(['budgets', budget.name, action]), body);

// With it, a retry after a lost response changes nothing more.
const newKey = (): string => `dashboard-${crypto.getRandomValues(new Uint32Array(3)).join('-')}`;
const UNTIL = { name: 'until', label: 'Until', type: 'datetime-local' };

export function grant(budget: BudgetStatus): void {
  const key = newKey();
  const hasEnd = budget.window !== 'once' && !budget.window.startsWith('rolling');
  openDialog({
    title: `Grant ${budget.name} more`,
    button: 'Grant',
    done: 'The grant was made.',
    text: 'A grant comes on top of the limit, and is spent once. A negative amount takes money away.',
    fields: [
      { ...amountField(budget, 'amount', 'Amount', true), placeholder: '500' },
      { ...UNTIL, required: !hasEnd, hint: `${currentZone()}.${hasEnd ? ' By default, it ends with the window.' : ''}` },
      REASON,
    ],
    run: ({ amount: size = '', until, reason }) => post(budget, 'grant', {
      amount: size.replace(/^(?=\d)/, '+'), until: until ? iso(fromLocalInput(until)) : undefined, reason, key,
    }),
  });
}

function Recipient({ from, value, onChange }: { from: BudgetStatus; value: string; onChange(name: string): void }): JSX.Element {
  const all = useList<BudgetStatus>('status/budgets?limit=1000', { every: 0 });
  const names = (all.data ?? []).filter(({ name, unit, mode, prepaid }) => (
    name !== from.name && unit === from.unit && mode === 'hard' && !prepaid)).map(({ name }) => name);
  return <Suggesting required value={value} onChange={onChange} options={names} />;
}

export function transfer(budget: BudgetStatus): void {
  const key = newKey();
  openDialog({
    title: `Transfer from ${budget.name}`,
    button: 'Transfer',
    done: 'The amount was transferred.',
    text: `It has ${amount(budget.left, budget.unit)} left. The other budget can spend the amount until this one’s window ends.`,
    fields: [
      { name: 'to', label: 'To the budget', required: true,
        control: (value, onChange) => <Recipient from={budget} value={value} onChange={onChange} /> },
      amountField(budget, 'amount', 'Amount'),
      REASON,
    ],
    run: (values) => post(budget, 'transfer', { ...values, key }),
  });
}

export function adjust(budget: BudgetStatus): void {
  openDialog({
    title: `Correct the spending of ${budget.name}`,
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

// One value of a budget with `each` has no spec of its own to edit, or to forecast with.
export function override(budget: BudgetStatus): void {
  const isValue = budget.name.includes('/');
  openDialog({
    title: `Override the limit of ${budget.name}`,
    button: 'Override',
    done: 'The limit was overridden.',
    preview: budget.override_until || isValue ? undefined : limitForecast(budget.name),
    text: 'The override is temporary. When it ends, the configured limit applies again.'
      + (isValue ? '' : ' To change that one, choose Edit.'),
    fields: [
      { ...amountField(budget, 'limit', 'Limit'), initial: budget.override ?? budget.stated_limit ?? budget.limit },
      { ...UNTIL, required: true, hint: currentZone(), initial: toLocalInput(Date.now() + OVERRIDE_MS) },
      REASON,
    ],
    run: (values) => post(budget, 'override', { ...values, until: iso(fromLocalInput(values.until ?? '')) }),
  });
}

export function clearOverride(budget: BudgetStatus): void {
  openDialog({
    title: `Clear the ${budget.override_until ? 'override' : 'grants'} of ${budget.name}`,
    button: 'Clear',
    fields: [REASON],
    text: `The configured limit of ${amount(budget.stated_limit ?? budget.limit, budget.unit)} applies again immediately. `
      + (budget.override_until ? 'Grants stay on top of it.'
        : 'Grants that were made by hand or approved end. Transfers and the grants in its settings stay.'),
    run: (values) => post(budget, 'override', values),
  });
}

export function resolvePresumed(budget: BudgetStatus, credit: NodeCredit): void {
  openDialog({
    title: `Resolve presumed spending of ${credit.node}`,
    button: 'Resolve',
    danger: true,
    confirmWith: credit.node,
    text: `${amount(credit.presumed, budget.unit)} count as spent, because ${credit.node} was lost with its journal. `
      + `Make sure that the node is permanently stopped. ${RELEASED}`,
    fields: [amountField(budget, 'actual', 'Actual spending'), REASON],
    run: (values) => post(budget, 'resolve', { ...values, node: credit.node }),
  });
}

const BILLED = [
  { value: 'actual', label: 'An amount from its records' },
  { value: 'estimate', label: 'No more than the estimate: release the doubt' },
];

// Settles the spending that no provider has confirmed.
export function resolve(budget: BudgetStatus): void {
  const { unit, unconfirmed, doubt = '0' } = budget;
  const hasDoubt = Number(doubt) > 0;
  const key = newKey();
  const effect = ({ billed, actual }: Record<string, string> = {}): string | undefined => {
    if (billed !== 'estimate' && !actual) return undefined;
    const released = Number(doubt) + (billed === 'estimate' ? 0 : Number(unconfirmed) - Number(actual));
    if (released < -1e-9) return 'That is more than the budget counts for these calls. Resolve that much, and charge the rest with Adjust.';
    return `Spent changes from ${amount(budget.spent, unit)} to ${amount(Number(budget.spent) - released, unit)}.`;
  };
  openDialog({
    title: hasDoubt ? 'Resolve doubt' : 'Resolve unconfirmed spending',
    button: 'Resolve',
    danger: true,
    done: 'The spending was resolved.',
    text: `Some calls ended without reported usage. The budget counts their estimate of ${amount(unconfirmed, unit)}`
      + `${hasDoubt ? `, and ${amount(doubt, unit)} of doubt` : ''}. ${RELEASED}`,
    fields: [
      { name: 'billed', label: 'What the provider billed for them', options: BILLED, when: () => hasDoubt },
      { ...amountField(budget, 'actual', 'Actual spending'), when: ({ billed }) => billed !== 'estimate' },
      REASON,
    ],
    preview: (values) => <p role="status">{effect(values)}</p>,
    run: ({ billed, ...values }) => post(budget, 'resolve', { ...values, key, ...billed === 'estimate' && { doubt } }),
  });
}
