// The dialogs that change balances.
import { call } from '../../../api';
import { randomHex } from '../../../api/loginStore';
import { FormField, openDialog, toast } from '../../../design';
import { exactMoney, time } from '../../../lib';
import { isCustomer, nearMatches } from './customers';
import { Account, Entry } from './model';

const REASON = { name: 'reason', label: 'Reason', hint: 'Recorded in the audit log.' };

// The id is made when the dialog opens, so that sending it again after an error books nothing twice.
function entryFields(amount: Partial<FormField>): FormField[] {
  return [
    { name: 'amount', label: 'Amount in USD', required: true, amount: { kind: 'money' }, ...amount },
    {
      name: 'id',
      label: 'Payment id',
      required: true,
      initial: `dashboard-${randomHex(6)}`,
      hint: 'An id is booked only once. Use that of the payment, if there is one.',
    },
    REASON,
  ];
}

type Order = Record<string, string | undefined>;

interface Booked { repeated: boolean; entry: Entry; account: Account }

async function book(type: 'top_up' | 'refund', order: Order): Promise<void> {
  const body = Object.fromEntries(Object.entries({ type, ...order }).filter(([, value]) => value));
  const { repeated, entry, account } = await call<Booked>('POST', 'credit/entries', body);
  const what = `${type.replace('_', '-')} of ${exactMoney(entry.amount.replace('-', ''))}`;
  const balance = `The balance is ${exactMoney(account.balance)}.`;
  if (repeated) toast(`Already booked: the id ${order.id} is the ${what} from ${time(entry.at)}. Nothing has changed. ${balance}`, 'warn');
  else toast(`The ${what} is booked. ${balance}`);
}

// Nothing is preselected, so that a second press of Enter pays nobody by accident.
function confirmCustomer(order: Order, typed: string, matches: string[]): void {
  const options = [
    { value: '', label: 'Choose a customer' },
    ...matches.map((name) => ({ value: name, label: name })),
    { value: typed, label: `New customer: ${typed}` },
  ];
  const [isChoice, amount] = [matches.length > 0, exactMoney(order.amount ?? '')];
  openDialog({
    title: isChoice ? 'Is this a new customer?' : 'This creates a new customer',
    button: isChoice ? `Top up ${amount}` : `Create and top up ${amount}`,
    text: `“${typed}” has never had credit, and names must match exactly.${
      isChoice ? ` Did you mean ${matches.map((name) => `“${name}”`).join(' or ')}?` : ''}`,
    fields: isChoice ? [{ name: 'customer', label: 'Who gets the credit', required: true, options }] : [],
    run: (values) => book('top_up', { ...order, ...values }),
  });
}

// With `customer` undefined, the dialog asks for one. With null, the budget has a single balance.
export function topUp(budget: string, customer?: string | null): void {
  const who = customer === undefined ? [{ name: 'customer', label: 'Customer', required: true }] : [];
  openDialog({
    title: `Top up ${customer ?? budget}`,
    button: 'Top up',
    fields: [...who, ...entryFields({ placeholder: '50' })],
    async run(values) {
      const name = customer ?? values.customer;
      const order = { ...values, budget, customer: name };
      if (!name || await isCustomer(budget, name)) await book('top_up', order);
      else confirmCustomer(order, name, await nearMatches(budget, name));
    },
  });
}

export function refund({ budget, customer, balance }: Account): void {
  openDialog({
    title: `Refund ${customer ?? budget}`,
    button: 'Refund',
    danger: true,
    text: `This takes credit off the balance of ${exactMoney(balance)}. You pay the money back yourself.`,
    fields: entryFields({ amount: { kind: 'money', or: 'all' }, hint: 'Write “all” for the whole balance.' }),
    run: (values) => book('refund', { budget, customer: customer ?? undefined, ...values }),
  });
}

export function release(budget: string): void {
  openDialog({
    title: `Release what is presumed of ${budget}`,
    button: 'Release',
    danger: true,
    text: 'A lost node may have spent these amounts. If it returns with its journal, it settles them itself. ' +
      'Otherwise this gives them back to the customers, and what the node spent is never billed.',
    fields: [{ name: 'node', label: 'Lost node', required: true }, { ...REASON, required: true }],
    async run(values) {
      const { accounts } = await call<{ accounts: number }>('POST', 'credit/release', { budget, ...values });
      if (accounts === 0) throw new Error(`Nothing was released, because nothing is presumed of the node ${values.node}.`);
      toast('The presumed amounts were released.');
    },
  });
}

export function resume(): void {
  openDialog({
    title: 'Resume prepaid budgets',
    button: 'Resume',
    danger: true,
    text: 'Customers can then spend the balances that are shown. First book what happened after the backup.',
    fields: [{ ...REASON, required: true }],
    async run(values) {
      const { resumed } = await call<{ resumed: boolean }>('POST', 'credit/resume', values);
      toast(resumed ? 'Prepaid budgets have resumed.' : 'They had been resumed already.');
    },
  });
}
