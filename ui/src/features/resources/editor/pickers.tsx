// Inputs that offer what the cluster already has.
import { useId, useState } from 'react';
import { apiPath, hasRole, Paged, Query, Resource, seesAll, useApi, useGroups, useList } from '../../../api';
import { Input, Select } from '../../../design';
import { link } from '../../../lib';
import type { Model } from '../gateway/Models';
import { pluralOf } from './schema';

interface TextProps { value: string; onChange(value: string): void; placeholder?: string; required?: boolean }

export function Suggesting({ options, ...rest }: TextProps & { options: string[]; onFocus?(): void }): JSX.Element {
  const id = useId();
  return (
    <>
      <Input {...rest} list={id} />
      <datalist id={id}>{options.map((option) => <option key={option} value={option} />)}</datalist>
    </>
  );
}

const MOST_IN_SELECT = 500;

function useNames(path: string | null): { names: string[]; isComplete: boolean } {
  const { data, error } = useApi<Paged<{ name: string }>>(path, { every: 0 });
  return { names: data?.items.map(({ name }) => name) ?? [], isComplete: !data?.next && !error };
}

export function ResourcePicker({ kind, placeholder = 'Not set', ...rest }: TextProps & { kind: string }): JSX.Element {
  const { names, isComplete } = useNames(apiPath([pluralOf(kind)], { limit: MOST_IN_SELECT }));
  const all = [...new Set(kind === 'provider' ? [...names, 'sim'] : names)];
  // A team admin may name providers and routes, but cannot list them.
  const isListed = isComplete && (seesAll() || !['provider', 'route', 'org'].includes(kind));
  if (!isListed) return <Suggesting {...rest} options={all} />;
  return <Select {...rest} options={[{ value: '', label: placeholder }, ...all]} />;
}

// Prepaid credit has no limit, and so no thresholds. An alert changes its budget, which a team's admin often may not.
export function BudgetPicker(props: TextProps): JSX.Element {
  const budgets = useList<Resource<{ prepaid?: boolean }>>('budgets', { every: 0 }).data?.filter(({ spec }) => !spec.prepaid);
  const names = budgets?.filter((budget) => !budget.read_only).map(({ name }) => name);
  const locked = budgets?.filter((budget) => budget.read_only).map(({ name }) => name) ?? [];
  return (
    <>
      <Select {...props} options={[{ value: '', label: 'Choose…' }, ...names ?? []]} />
      {locked.length > 0 && <p className="small">Only an admin can add an alert to {locked.slice(0, 3).join(', ')}{locked.length > 3 && ' and others'}.</p>}
      {budgets?.length === 0 && <p className="small">There is no budget yet. Create one under <a href={link(['budgets'])}>Budgets</a>.</p>}
    </>
  );
}

export function PromptInput(props: TextProps): JSX.Element {
  return <Suggesting {...props} options={useNames(apiPath(['prompts'], { limit: MOST_IN_SELECT })).names} />;
}

const USED: Query = { from: 'requests', since: '7d', filter: ['status=200'], group: ['model_asked'], sort: ['-count'], limit: 50 };

// Routes come first, then the current models of providers, then whatever else has been called successfully.
// The last are all that a team's admin can list.
export function useModelNames(isWanted = true): string[] {
  const once = { every: 0 };
  const routes = useList<{ name: string }>(isWanted && seesAll() ? 'routes' : null, once).data ?? [];
  const priced = useList<Model>(isWanted && seesAll() ? 'prices?all=true' : null, once).data ?? [];
  const own = useList<{ id: string }>(isWanted && hasRole('self') ? 'self/models' : null, once).data ?? [];
  const used = useGroups(isWanted && !hasRole('self') ? USED : null, once).data?.groups ?? [];
  const names = [...routes, ...priced.filter(({ retired, unlisted }) => !retired && !unlisted)].map(({ name }) => name);
  return [...new Set([...names, ...own.map(({ id }) => id), ...used.map((g) => String(g.model_asked ?? ''))])].filter(Boolean);
}

// With a provider it offers that provider's models. Without, it offers routes and PROVIDER/MODEL.
export function ModelInput({ provider, ...rest }: TextProps & { provider?: string }): JSX.Element {
  const [isWanted, setWanted] = useState(false);
  const models = useModelNames(isWanted);
  const options = provider
    ? models.filter((name) => name.startsWith(`${provider}/`)).map((name) => name.slice(provider.length + 1))
    : models;
  return <Suggesting {...rest} options={options} onFocus={() => setWanted(true)} />;
}

const OTHER = '\n';

// A select of the usual values, whose last option turns it into a text input.
export function OpenSelect({ options, example, ...rest }: TextProps & { options: { value: string; label: string }[]; example: string }): JSX.Element {
  const [isTyping, setTyping] = useState(false);
  if (isTyping) return <Input {...rest} autoFocus placeholder={`such as ${example}`} onBlur={() => setTyping(false)} />;
  return (
    <Select value={rest.value} options={[...options, { value: OTHER, label: `Other, such as ${example}…` }]}
      onChange={(value) => (value === OTHER ? setTyping(true) : rest.onChange(value))} />
  );
}
