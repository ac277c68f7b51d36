// Score configs, which say what values a score may have, and the scores that people give with them.
import { apiPath, call, Remote, useList } from '../../../api';

export interface ScoreConfig {
  id: string;
  team: string;
  name: string;
  data_type: 'NUMERIC' | 'BOOLEAN' | 'CATEGORICAL' | 'TEXT';
  description: string | null;
  is_archived: boolean;
  min_value: number | null;
  max_value: number | null;
  categories: { label: string; value: number }[] | null;
}

export const useConfigs = (team?: string): Remote<ScoreConfig[]> =>
  useList(apiPath(['score_configs'], { team }), { every: 30_000 });

/** `key` is the digit that chooses it. */
export interface Answer { value: string; label: string; key?: string }

/** Returns the few values that a score can have, or undefined if it has to be typed. */
export function answersOf({ data_type: type, min_value: min, max_value: max, categories }: ScoreConfig) {
  if (type === 'BOOLEAN') return [{ value: '1', label: 'Yes', key: '1' }, { value: '0', label: 'No', key: '2' }];
  if (type === 'CATEGORICAL') {
    return categories?.map(({ label }, i): Answer => ({ value: label, label, key: i < 9 ? String(i + 1) : undefined }));
  }
  // A range such as 1 to 5 is a rating, whereas 0 to 1 is meant for fractions.
  const isRating = type === 'NUMERIC' && (min === 0 || min === 1) && max !== null && Number.isInteger(max) && max > 1;
  if (!isRating || max > 9) return undefined;
  return Array.from({ length: max - min + 1 }, (_, i) => String(min + i))
    .map((value): Answer => ({ value, label: value, key: value }));
}

export function describeValues(config: ScoreConfig): string {
  const { data_type: type, min_value: min, max_value: max } = config;
  if (type !== 'NUMERIC') return answersOf(config)?.map(({ label }) => label).join(', ') ?? 'Any text';
  if (min !== null) return max === null ? `At least ${min}` : `${min} to ${max}`;
  return max === null ? 'Any number' : `At most ${max}`;
}

export interface Subject { team: string; trace?: string; span?: string; session?: string }

/** The values by the id of their config. An empty one is not stored. */
export interface Verdict { values: Record<string, string>; comment: string }

/** The same `prefix` and config give the same id, so a second verdict replaces the first. */
export const scoreId = (prefix: string, config: ScoreConfig): string => `${prefix}-${config.id.slice(-38)}`;

export async function saveScores(subject: Subject & { queue?: string }, configs: ScoreConfig[], verdict: Verdict,
  prefix: string): Promise<void> {
  const { team, ...about } = subject;
  const given = configs.filter(({ id }) => verdict.values[id]?.trim());
  if (given.length === 0) throw new Error('Give at least one score.');
  await Promise.all(given.map((config) => {
    const text = verdict.values[config.id] ?? '';
    const value = ['NUMERIC', 'BOOLEAN'].includes(config.data_type) ? Number(text) : text;
    const score = { ...about, id: scoreId(prefix, config), config: config.id, value, comment: verdict.comment };
    return call('POST', apiPath(['scores'], { team }), score);
  }));
}
