// The calls with which the editor and all dialogs save resources. They bypass JSON.parse and JSON.stringify, which would change numbers.
import { ApiError, apiPath, asApiError, refreshAll, Resource, send } from '../../../api';
import { parseLossless, stringifyLossless } from '../../../lib';
import { clashes, rebase } from './draft';
import { pluralOf, wordsOf } from './schema';
import { isIdentical, isSpec, parseJson, Spec, toJson, Value } from './values';

export interface Preview { was: Spec | null; spec: Spec; warnings: string[] }
export type Declared = { kind: string; name: string; spec: Spec; if_revision?: number };
export interface Saved { warnings?: string[]; keys?: { id: string; secret: string }[] }

export const resourcePath = (kind: string, name: string): string => apiPath([pluralOf(kind), name]);

async function exchange<T>(method: string, path: string, body?: Value): Promise<T> {
  const response = await send(method, path, body === undefined ? undefined : toJson(body));
  return parseJson(await response.text()) as T;
}

export const readResource = (kind: string, name: string): Promise<Resource<Spec>> =>
  exchange('GET', resourcePath(kind, name));

export function findResource(kind: string, name: string): Promise<Resource<Spec> | null> {
  return readResource(kind, name).catch((error) => (asApiError(error).status === 404 ? null : Promise.reject(error)));
}

// Throws if one of `created` exists. The result describes the first resource.
export async function previewChange(changed: Declared[], created: Declared[]): Promise<Preview> {
  const { resources, warnings = [] } = await exchange<{ resources: [Preview & Declared]; warnings?: string[] }>(
    'POST', 'apply?dry_run=true', { resources: [...changed, ...created] });
  // The result also has what the server changes along with them, such as an alert's budget.
  const taken = resources.find(({ kind, name, was }) => was !== null && created.some((each) => each.kind === kind && each.name === name));
  if (taken) throw new Error(`The ${taken.kind} ${taken.name} already exists. Choose another name.`);
  return { ...resources[0], warnings };
}

export interface Deletion { kind: string; name: string; revision: number }

// Writes all of them or none. Each names the revision that it replaces, and one without is new.
export async function saveTogether(resources: Declared[], deletions: Deletion[] = []): Promise<Saved> {
  const body = { resources: resources.map((each) => ({ if_revision: 0, ...each })), delete: deletions.map((each) => ({ ...each })) };
  try {
    return await exchange('POST', 'apply', body);
  } catch (error) {
    const { status, code, message } = asApiError(error);
    const [, taken] = /^(\w+ \S+) (?:exists already|already exists)/.exec(message) ?? [];
    const [, changed] = /^(\w+ \S+): its revision is/.exec(message) ?? [];
    if (status !== 409 || !(taken ?? changed)) throw error;
    refreshAll();
    throw new ApiError(status, code, taken ? `The ${taken} already exists. Choose another name.`
      : `Someone else has changed the ${changed} meanwhile, so nothing was saved. Check it, and save again.`, { isOutdated: true });
  }
}

// A value that the editor's functions can compare, from one that `call` has returned.
const exact = (value: unknown): Value => parseJson(stringifyLossless(value ?? null)) as Value;

export const exactSpec = (spec: object): Spec => exact(spec) as Spec;

const reported = new Set<string>();

// Returns `mine` on top of what others have saved since the user saw `base`. If both changed a value, the first call throws
// and names theirs. The user has then seen it, so the next call replaces it.
export function mergeEdit(subject: string, base: unknown, mine: unknown, theirs: unknown): Value {
  const sides = [exact(base), exact(mine), exact(theirs)] as const;
  const lost = clashes(...sides).map(([path, value]) => (value === undefined || value === null
    ? `removed ${path.join('.') || 'it'}` : `set ${path.join('.') || 'it'} to ${toJson(value).slice(0, 300)}`));
  const report = `Someone else has changed ${subject} meanwhile, and ${lost.join(', ')}. Nothing was saved. Save again to replace that.`;
  const key = toJson([report, sides[0]]);
  if (lost.length > 0 && !reported.delete(key)) {
    reported.add(key);
    throw new Error(report);
  }
  return rebase(...sides) ?? null;
}

// `base` is the spec that the user saw, and `spec` what they made of it. Without one, the resource is new or is deleted.
export interface Edit { kind: string; name: string; base?: object; spec?: object }

// Saves a short dialog's changes at once, and keeps those of others.
export async function saveEdits(edits: Edit[]): Promise<Saved> {
  const resources: Declared[] = [];
  const deletions: Deletion[] = [];
  for (const { kind, name, base, spec } of edits.filter((edit) => !isIdentical(exact(edit.base), exact(edit.spec)))) {
    const newest = base && await findResource(kind, name);
    const merged = mergeEdit(`the ${wordsOf(kind)} ${name}`, base, spec, newest && parseLossless(toJson(newest.spec)));
    if (isSpec(merged)) resources.push({ kind, name, spec: merged, if_revision: newest?.revision ?? 0 });
    else if (newest) deletions.push({ kind, name, revision: newest.revision });
  }
  return resources.length + deletions.length > 0 ? saveTogether(resources, deletions) : {};
}
