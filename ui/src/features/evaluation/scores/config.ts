// Score configs, which say what values a score may have, and the scores that people give with them.
import { apiPath, call, identity, Items, Remote, runQuery, term, useList, useRemote } from '../../../api';
import { asText } from '../../../lib';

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

/** A score is a record with its value in `output` and its comment in `why`. */
export interface Given { id: string; config?: string; output?: unknown; why?: string; trace?: string; parent?: string }

/** Finds the scores that this user has given the subject, newest first. Those of others are never replaced. */
export async function ownScores({ team, trace, span, session }: Subject, queue?: string, signal?: AbortSignal): Promise<Given[]> {
  // A request outside any trace is both a span and a trace, under one id.
  const isSpan = Boolean(span) && span !== trace;
  const about = isSpan ? term('parent', span ?? '') : (trace ? term('trace', trace) : term('session', session ?? ''));
  const filter = [term('team', team), term('author', identity()?.name ?? ''), about, queue && term('queue', queue)];
  const { items } = await runQuery<Items<Given>>({ from: 'scores', filter, sort: ['-start'], with: ['content'] }, signal);
  return items.filter((score) => score.config && (isSpan || (trace ? !score.parent || score.parent === trace : !score.trace)));
}

export const useOwnScores = (subject?: Subject, queue?: string): Remote<Given[]> => useRemote(subject ? JSON.stringify([subject, queue]) : null,
  async (signal) => ({ data: subject && await ownScores(subject, queue, signal) }), { every: 0 });

const givenFor = (given: Given[], { id }: ScoreConfig): Given | undefined => given.find(({ config }) => config === id);

export function verdictOf(given: Given[], configs: ScoreConfig[]): Verdict {
  const comments = configs.map((config) => givenFor(given, config)?.why?.trim());
  return {
    values: Object.fromEntries(configs.map((config) => [config.id, asText(givenFor(given, config)?.output ?? '')])),
    comment: [...new Set(comments.filter(Boolean))].join('\n'),
  };
}

/** Replaces only the scores in `given`, which the form has shown. A new one gets an id from `prefix`, so that a retry adds nothing. */
export async function saveScores(subject: Subject & { queue?: string }, configs: ScoreConfig[], verdict: Verdict,
  given: Given[], prefix: string): Promise<void> {
  const { team, ...about } = subject;
  const was = verdictOf(given, configs);
  const filled = configs.filter(({ id }) => verdict.values[id]?.trim());
  // A stored score keeps what its replacement leaves empty.
  const emptied = configs.find((config) => was.values[config.id] && !filled.includes(config));
  if (emptied) throw new Error(`The score ${emptied.name} can be changed here, and deleted in the list of scores.`);
  if (filled.length === 0) throw new Error('Give at least one score.');
  const newComment = verdict.comment === was.comment ? undefined : verdict.comment || ' ';
  await Promise.all(filled.map((config) => {
    const [text, old] = [verdict.values[config.id] ?? '', givenFor(given, config)];
    if (old && text === was.values[config.id] && newComment === undefined) return undefined;
    const value = ['NUMERIC', 'BOOLEAN'].includes(config.data_type) ? Number(text) : text;
    const own = old ? { id: old.id, trace: old.trace, span: old.parent, comment: newComment }
      : { id: `${prefix}-${config.id.slice(-24)}`, comment: verdict.comment };
    return call('POST', apiPath(['scores'], { team }), { ...about, ...own, config: config.id, value });
  }));
}
