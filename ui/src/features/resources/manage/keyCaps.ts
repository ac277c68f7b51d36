// A key's own budget and rate limit, as the fields of a form.
import { call, Paged, Resource } from '../../../api';
import { FormField } from '../../../design';
import { Edit } from '../editor/requests';

type Match = Record<string, string>;
export interface CapSpec {
  match?: Match;
  each?: string;
  unit?: string;
  limit?: string | number;
  window?: { every: string };
  [rate: string]: unknown;
}
export type Cap = Resource<CapSpec>;
export interface Caps { budget?: Cap; limit?: Cap }
type Values = Record<string, string | undefined>;

const WINDOWS = ['month', 'week', 'day'];
const RATES = { requests_per_minute: 'Requests per minute', tokens_per_minute: 'Tokens per minute' };

const isOnlyOf = (key: string, { spec: { match = {}, each }, read_only: isReadOnly }: Cap): boolean =>
  match.key === key && !each && !isReadOnly && Object.keys(match).every((name) => name === 'key' || name === 'team');

// The form edits the first budget in USD and the first rate limit that cover exactly this key.
export const ownCaps = (key: string, budgets: Cap[], limits: Cap[]): Caps => ({
  budget: budgets.find((budget) => isOnlyOf(key, budget) && budget.spec.unit === 'usd'),
  limit: limits.find((limit) => isOnlyOf(key, limit)),
});

export function capFields({ budget, limit }: Caps): FormField[] {
  const every = budget?.spec.window?.every ?? 'month';
  const options = [...new Set([...WINDOWS, 'once', every])]
    .map((value) => ({ value, label: WINDOWS.includes(value) ? `Every ${value}` : value.replace('once', 'Never') }));
  return [
    {
      name: 'budget', label: 'Budget in USD', initial: String(budget?.spec.limit ?? ''), placeholder: 'None', half: true,
      amount: { kind: 'money' },
    },
    { name: 'every', label: 'Budget resets', initial: every, options, half: true },
    ...Object.entries(RATES).map(([name, label]): FormField => ({
      name, label, initial: String(limit?.spec[name] ?? ''), placeholder: 'No limit', half: true, amount: { kind: 'count' },
    })),
  ];
}

// A field that the user has left alone keeps its stored value, and so is no change.
const typedOr = (typed: string | undefined, stored: unknown): unknown => (typed === String(stored) ? stored : typed || undefined);

function budgetOf(values: Values, old?: CapSpec): object | undefined {
  const { every = 'month' } = values;
  const window = old?.window?.every === every ? old.window : { every };
  return values.budget ? { ...old ?? { unit: 'usd' }, limit: typedOr(values.budget, old?.limit), window } : undefined;
}

function limitOf(values: Values, old?: CapSpec): object | undefined {
  const rates = Object.keys(RATES).map((name) => [name, typedOr(values[name], old?.[name])]);
  const spec: Record<string, unknown> = { ...old, ...Object.fromEntries(rates) as object };
  const hasRate = Object.entries(spec).some(([name, value]) => /_per_|^concurrency$/.test(name) && value !== undefined);
  return hasRate ? spec : undefined;
}

// The members of `POST keys` that create them together with the key.
export const capsOf = (values: Values): object => ({ budget: budgetOf(values), limit: limitOf(values) });

export function capEdits({ name, spec: { team } }: Resource<{ team?: string }>, old: Caps, values: Values): Edit[] {
  return ([['budget', budgetOf], ['limit', limitOf]] as const).map(([kind, specOf]) => {
    const base = old[kind]?.spec;
    const spec = specOf(values, base);
    return { kind, name: old[kind]?.name ?? `key-${name}`, base, spec: spec && { ...base ? {} : { match: { team, key: name } }, ...spec } };
  });
}

// Returns the body of `POST apply`, for a preview.
export const capsChange = async (edits: Edit[]): Promise<object> => ({
  resources: edits.filter(({ spec }) => spec).map(({ kind, name, spec }) => ({ kind, name, spec })),
  delete: edits.filter(({ base, spec }) => base && !spec).map(({ kind, name }) => ({ kind, name })),
});

async function capsOn(key: string, kind: string, after = ''): Promise<object[]> {
  const { items, next } = await call<Paged<Cap>>('GET', `${kind}s${after && `?after=${encodeURIComponent(after)}`}`);
  const own = items.filter(({ spec }) => spec.match?.key === key).map(({ name, revision }) => ({ kind, name, revision }));
  return next ? [...own, ...await capsOn(key, kind, next)] : own;
}

export async function keyDeletion(name: string): Promise<object> {
  const caps = await Promise.all(['budget', 'limit'].map((kind) => capsOn(name, kind)));
  return { resources: [], delete: [...caps.flat(), { kind: 'key', name }] };
}
