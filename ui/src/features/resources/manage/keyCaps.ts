// A key's own budget and rate limit, as the fields of a form.
import { call, Paged, Resource } from '../../../api';
import { FormField } from '../../../design';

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

function budgetOf(values: Values, old?: CapSpec): object | undefined {
  const { every = 'month' } = values;
  const window = old?.window?.every === every ? old.window : { every };
  return values.budget ? { ...old ?? { unit: 'usd' }, limit: values.budget, window } : undefined;
}

function limitOf(values: Values, old?: CapSpec): object | undefined {
  const rates = Object.keys(RATES).map((name) => [name, values[name] || undefined]);
  const spec: Record<string, unknown> = { ...old, ...Object.fromEntries(rates) as object };
  const hasRate = Object.entries(spec).some(([name, value]) => /_per_|^concurrency$/.test(name) && value !== undefined);
  return hasRate ? spec : undefined;
}

// The members of `POST keys` that create them together with the key.
export const capsOf = (values: Values): object => ({ budget: budgetOf(values), limit: limitOf(values) });

// Returns the body of `POST apply`.
export async function capsChange({ name, spec: { team } }: Resource<{ team?: string }>, old: Caps, values: Values) {
  const resources: object[] = [];
  const deletions: object[] = [];
  for (const [kind, specOf] of [['budget', budgetOf], ['limit', limitOf]] as const) {
    const was = old[kind];
    const spec = specOf(values, was?.spec);
    if (spec) resources.push({ kind, name: was?.name ?? `key-${name}`, spec: { match: { team, key: name }, ...spec } });
    else if (was) deletions.push({ kind, name: was.name, revision: was.revision });
  }
  return { resources, delete: deletions };
}

export async function saveCaps(key: Resource<{ team?: string }>, old: Caps, values: Values) {
  const body = await capsChange(key, old, values);
  if (body.resources.length + body.delete.length === 0) return;
  const preview = await call<{ resources: (Cap & { was: object | null })[] }>('POST', 'apply?dry_run=true', body);
  const taken = preview.resources.find(({ kind, was }) => was && !old[kind as keyof Caps]);
  if (taken) throw new Error(`The ${taken.kind} ${taken.name} already exists. Edit that instead.`);
  await call('POST', 'apply', body);
}

async function capsOn(key: string, kind: string, after = ''): Promise<object[]> {
  const { items, next } = await call<Paged<Cap>>('GET', `${kind}s${after && `?after=${encodeURIComponent(after)}`}`);
  const own = items.filter(({ spec }) => spec.match?.key === key).map(({ name, revision }) => ({ kind, name, revision }));
  return next ? [...own, ...await capsOn(key, kind, next)] : own;
}

export async function keyDeletion(name: string): Promise<object> {
  const caps = await Promise.all(['budget', 'limit'].map((kind) => capsOn(name, kind)));
  return { resources: [], delete: [...caps.flat(), { kind: 'key', name }] };
}
