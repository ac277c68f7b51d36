// Inputs that offer what the cluster already has.
import { useId, useState } from 'react';
import { apiPath, Paged, seesAll, useApi } from '../../../api';
import { Input, Select } from '../../../design';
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

export function PromptInput(props: TextProps): JSX.Element {
  return <Suggesting {...props} options={useNames(apiPath(['prompts'], { limit: MOST_IN_SELECT })).names} />;
}

// With a provider it offers that provider's models. Without, it offers routes and PROVIDER/MODEL.
export function ModelInput({ provider, ...rest }: TextProps & { provider?: string }): JSX.Element {
  const [isWanted, setWanted] = useState(false);
  const mayLoad = isWanted && seesAll();
  const models = useNames(mayLoad ? 'prices?all=true' : null).names;
  const routes = useNames(mayLoad && !provider ? 'routes' : null).names;
  const options = provider
    ? models.filter((name) => name.startsWith(`${provider}/`)).map((name) => name.slice(provider.length + 1))
    : [...new Set([...routes, ...models])];
  return <Suggesting {...rest} options={options} onFocus={() => setWanted(true)} />;
}
