// The grouping and the conditions of the usage screen, which are the URL's `by` and `only`.
import { condition, splitConditions } from '../../api';
import { linkHere, useParam } from '../../lib';

export const MOST_DIMENSIONS = 8;
const TITLES = new Map([
  ['team', 'Team'],
  ['model', 'Model'],
  ['user', 'User'],
  ['key', 'Key'],
  ['provider', 'Provider'],
  ['org', 'Org'],
  ['tier', 'Tier'],
  ['node', 'Node'],
  ['month', 'Month'],
  ['day', 'Day'],
  ['hour', 'Hour'],
]);
export const DIMENSIONS = [...TITLES.keys()];
export const titleOf = (dimension: string): string => TITLES.get(dimension) ?? dimension;
export const isTime = (dimension: string): boolean => ['month', 'day', 'hour'].includes(dimension);

export interface Grouping {
  by: string[];
  only: string[];
}

const listOf = (text: string): string[] => [...new Set(splitConditions(text))];

export function useGrouping(): Grouping {
  const by = listOf(useParam('by'));
  return { by: by.length > 0 ? by : ['team', 'model'], only: listOf(useParam('only')) };
}

// Returns a link to the usage of one value, or undefined if there are too many conditions.
export function narrowed({ by, only }: Grouping, dimension: string, value: string): string | undefined {
  if (only.length >= MOST_DIMENSIONS) return undefined;
  const rest = by.filter((other) => other !== dimension);
  const next = rest.length > 0 ? rest : [dimension === 'model' ? 'user' : 'model'];
  return linkHere({
    by: next.join(','),
    only: [...only, condition(dimension, value)].join(','),
    sort: '',
    q: '',
    page: '',
  });
}
