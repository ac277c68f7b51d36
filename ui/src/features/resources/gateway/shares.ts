// Compares what a route's targets have served with their weights.
import type { Group } from '../../../api';

// What the served requests have to be grouped by.
export const SHARE_FIELDS = ['provider', 'model', 'diverted_from', 'chosen'];

export const sumOf = (groups: Group[]): number => groups.reduce((sum, group) => sum + Number(group.count), 0);
export const servedBy = (group: Group): string => [group.provider, group.model].join('/');
export const firstChoice = (group: Group): string => String(group.diverted_from ?? '') || servedBy(group);

// `pattern` is a target's name, or its start and a star.
export const isTarget = (pattern: string, name: string): boolean =>
  (pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : name === pattern);

// Whether `n` of `total` random draws is within three standard deviations of that share.
export const isWithinChance = (n: number, total: number, share: number): boolean =>
  Math.abs(n - total * share) <= 3 * Math.sqrt(total * share * (1 - share)) + 0.5;
