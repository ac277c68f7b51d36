// Translates what a budget matches into the filters of usage reports and of request records.
import { condition, term } from '../../api';
import { BudgetSpec } from './status';

export type Match = Record<string, string | string[]>;

// Returns undefined for a pool, and for a value of `each` that appears in the name only as a hash.
export function matchOf(name: string, spec: BudgetSpec): Match | undefined {
  const value = name.slice(name.indexOf('/') + 1);
  if (!spec.each || value === name) return spec.match;
  return value.startsWith('~') ? undefined : { ...spec.match, [spec.each]: value };
}

// Otherwise its dollars are the amount charged.
export function countsCost({ counts, each, pool, match = {} }: BudgetSpec): boolean {
  if (counts) return counts === 'cost';
  return !each && !pool && Object.keys(match).every((name) => ['provider', 'model'].includes(name));
}

export const describeMatch = (match: Match = {}): string =>
  Object.entries(match)
    .map(([name, value]) => `${name} ${[value].flat().join(' or ')}`)
    .join(', ');

// Usage has no sessions, and no names of routes.
export function usageFilter(match: Match): string[] | undefined {
  const pairs = Object.entries(match);
  const isKnown = pairs.every(([name, value]) => name !== 'model' && name !== 'session' && !Array.isArray(value));
  return isKnown ? pairs.map(([name, value]) => condition(name, String(value))) : undefined;
}

const patternTerm = (field: string, pattern: string): string =>
  /^[\w.@:/*-]+$/.test(pattern) ? `${field}=${pattern}` : term(field, pattern);

function modelFilter(pattern: string): string {
  const slash = pattern.indexOf('/');
  const choices = [patternTerm('model_asked', pattern), patternTerm('model', pattern)];
  if (slash > 0) {
    const [provider, model] = [pattern.slice(0, slash), pattern.slice(slash + 1)];
    choices.push(`(${patternTerm('provider', provider)} ${patternTerm('model', model)})`);
  }
  return `(${choices.join(' or ')})`;
}

// Records have no organization.
export function recordFilter(match: Match): string | undefined {
  if ('org' in match) return undefined;
  return Object.entries(match).map(([name, values]) => {
    const terms = [values].flat().map((value) => (name === 'model' ? modelFilter(value) : term(name, value)));
    return terms.length > 1 ? `(${terms.join(' or ')})` : terms[0];
  }).join(' ');
}
