// The choices of model, prompt version, key and team that the playground, the editor and experiments share.
import { hasRole, identity, Resource, useList } from '../../api';
import { Option } from '../../design';
import { displayName } from '../../lib';
import { Suggesting } from '../resources';
import { Prompt, versionNumbers, versionTitle } from './model';

const ONCE = { every: 0 };

interface ModelChoiceProps { names: string[]; value: string; placeholder?: string; onChange(value: string): void }

export function ModelChoice(
  { names, placeholder = 'Route or provider/model', ...rest }: ModelChoiceProps,
): JSX.Element {
  return <Suggesting options={names} placeholder={placeholder} {...rest} />;
}

export const versionOptions = (prompts: Prompt[]): Option[] =>
  prompts.flatMap((prompt) => versionNumbers(prompt).map((version) =>
    ({ value: `${prompt.name}@${version}`, label: `${displayName(prompt)} ${versionTitle(prompt, version)}` })));

export type Key = Resource<{ team?: string; revoked?: boolean; disabled?: boolean; personal?: unknown }>;

/** The keys that the user may charge by name. Personal keys are left to their owners. */
export function useChargeableKeys(): Key[] | undefined {
  const team = hasRole('self') ? undefined : identity()?.team;
  const mayName = hasRole('admin') || team !== undefined;
  const { data, error } = useList<Key>(mayName ? 'keys' : null, ONCE);
  if (!mayName || (error && !data)) return [];
  return data?.filter(({ spec }) =>
    !spec.revoked && !spec.disabled && !spec.personal && (hasRole('admin') || spec.team === team));
}

export const keyOptions = (keys: Key[]): Option[] =>
  keys.map(({ name, spec }) => ({ value: name, label: spec.team ? `${name} (${spec.team})` : name }));

/** The teams for which the user may create something. */
export function useOwnTeams(): string[] {
  const { data = [] } = useList<{ name: string }>(hasRole('admin') ? 'teams' : null, ONCE);
  const team = identity()?.team;
  return hasRole('admin') || team === undefined ? data.map(({ name }) => name) : [team];
}
