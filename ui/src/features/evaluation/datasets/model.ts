// Datasets, their items and their experiments, as the admin API returns them.
import { apiPath, call, Resource, seesAll } from '../../../api';
import { plural, stringifyLossless } from '../../../lib';
import { newId } from '../../prompts/draft';
import { mergeEdit, saveEdits } from '../../resources';

export interface DatasetSpec { team: string; title: string; description?: string }
export type Dataset = Resource<DatasetSpec>;

export interface MeanScore { name: string; mean: number | null }

export interface Experiment {
  id: string;
  name: string;
  prompt: string;
  model: string;
  at: string;
  state: 'running' | 'stopped' | 'done';
  items: number;
  repetitions: number;
  runs: number;
  failed: number;
  cost_usd: string;
  unpriced?: number;
  mean_ms: number;
  scores: MeanScore[];
  // These rate the experiment as a whole.
  experiment_scores: MeanScore[];
}

export interface Run {
  output: unknown;
  error: string;
  trace: string;
  ms: number;
  cost_usd: string;
  unpriced?: boolean;
  scores: { name: string; value: unknown; reason: string }[];
}

export interface ItemContent { input?: unknown; expected?: unknown; metadata?: unknown }
export interface Item extends ItemContent { id: string; trace: string; runs: (Run | null)[] }

export type Column = Pick<Experiment, 'id' | 'name'>;

export interface ItemPage {
  experiments: Column[];
  items: Item[];
  total: number;
  next?: string;
}

export const titleOf = (experiment: Column): string => experiment.name || experiment.id;

export const itemPath = (dataset: string, id: string): string => apiPath(['datasets', dataset, 'items'], { id });

export const importPath = (dataset: string, params: Record<string, string | undefined> = {}): string =>
  apiPath(['datasets', dataset, 'import'], params);

const contentOf = ({ input, expected, metadata }: ItemContent): ItemContent => ({ input, expected, metadata });

/** Keeps what others have changed since the user saw `base`. */
export async function editItem(dataset: string, base: Item, mine: ItemContent): Promise<void> {
  const [newest] = (await call<ItemPage>('GET', itemPath(dataset, base.id))).items;
  const merged = mergeEdit('this item', contentOf(base), mine, newest && contentOf(newest));
  if (!merged) throw new Error('Someone else has deleted this item.');
  await call('PUT', itemPath(dataset, base.id), merged);
}

/** An item that comes from a record has the id of its span or trace. */
export interface NewItem extends ItemContent { id?: string; trace?: string; span?: string }
export interface Added { added: number; unchanged: number; leftOut: number }

const MOST_BYTES = 320 * 1024;
// An upload ends after this many characters, which is well within its limit.
const UPLOAD_CHARACTERS = 2_000_000;
const WHY_LEFT_OUT = 'input was not recorded, or is over 320 KiB.';

const fits = (value: unknown): boolean => new Blob([stringifyLossless(value ?? '')]).size <= MOST_BYTES;

/** Adds those that the dataset lacks, in this order. `open` returns its name, and is called only if one of them can be an item. */
export async function addItems(items: NewItem[], open: () => Promise<string> | string): Promise<Added> {
  const whole = items.filter((item) => item.input && Object.values(contentOf(item)).every(fits));
  const lines = [...new Map(whole.map(({ trace, span, id = span || trace, ...content }) =>
    [id, stringifyLossless({ id, ...contentOf(content), source_trace_id: trace || span, source_span_id: span })])).values()];
  if (lines.length === 0) throw new Error(`Nothing was added: the ${WHY_LEFT_OUT}`);
  const path = importPath(await open(), { replace: 'false' });
  const sums = { added: 0, unchanged: whole.length - lines.length, leftOut: items.length - whole.length };
  let upload = '';
  for (const [i, line] of lines.entries()) {
    upload += `${line}\n`;
    if (upload.length < UPLOAD_CHARACTERS && i + 1 < lines.length) continue;
    const { added, unchanged } = await call<Added>('POST', path, upload);
    [sums.added, sums.unchanged, upload] = [sums.added + added, sums.unchanged + unchanged, ''];
  }
  return sums;
}

export const describeAdded = ({ added, unchanged, leftOut }: Added, title: string): string => [
  `Added ${plural(added, 'item')} to ${title}.`,
  unchanged > 0 && `It had ${unchanged} already, which ${unchanged === 1 ? 'is' : 'are'} unchanged.`,
  leftOut > 0 && `Left out ${leftOut} whose ${WHY_LEFT_OUT}`,
].filter(Boolean).join(' ');

/** SDKs find a dataset by its title, so a team's titles must differ. Returns the name of the new resource. */
export async function createDataset(spec: DatasetSpec, all: Dataset[]): Promise<string> {
  const title = spec.title.trim();
  if (all.some((other) => other.spec.team === spec.team && other.spec.title === title)) {
    throw new Error(`The team ${spec.team} has a dataset with this name already.`);
  }
  const words = title.toLowerCase().match(/[a-z0-9]+/g)?.join('-').slice(0, 60).replace(/-$/, '') ?? 'dataset';
  // Another team may have the plain name, which only an admin of the cluster can know.
  const name = !seesAll() || all.some((other) => other.name === words) ? `${words}-${newId().slice(0, 8)}` : words;
  const body = { ...spec, title, description: spec.description || undefined, created: new Date().toISOString() };
  await saveEdits([{ kind: 'dataset', name, spec: body }]);
  return name;
}
