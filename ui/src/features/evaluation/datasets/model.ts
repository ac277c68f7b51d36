// Datasets, their items and their experiments, as the admin API returns them.
import { apiPath, call, Resource, seesAll } from '../../../api';
import { newId } from '../../prompts/draft';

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

export interface ItemPage {
  experiments: Experiment[];
  items: Item[];
  total: number;
  next?: string;
}

export const titleOf = (experiment: Experiment): string => experiment.name || experiment.id;

export const itemPath = (dataset: string, id: string): string => apiPath(['datasets', dataset, 'items'], { id });

export const importPath = (dataset: string, params: Record<string, string | undefined> = {}): string =>
  apiPath(['datasets', dataset, 'import'], params);

export const putItem = (dataset: string, id: string, item: ItemContent & { trace?: string; span?: string }) =>
  call('PUT', itemPath(dataset, id), item);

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
  await call('PUT', apiPath(['datasets', name]), body, { headers: { 'if-match': '0' } });
  return name;
}
