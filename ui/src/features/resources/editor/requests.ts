// The editor's calls to the admin API. They bypass JSON.parse and JSON.stringify, which would change numbers.
import { apiPath, asApiError, Resource, send } from '../../../api';
import { Draft } from './draft';
import { pluralOf } from './schema';
import { parseJson, Spec, toJson, Value } from './values';

export interface Preview { was: Spec | null; spec: Spec; warnings: string[] }
export interface Saved { warnings?: string[]; keys?: { id: string; secret: string }[] }

export const resourcePath = (kind: string, name: string): string => apiPath([pluralOf(kind), name]);

async function exchange<T>(method: string, path: string, body?: Value, headers?: Record<string, string>): Promise<T> {
  const response = await send(method, path, body === undefined ? undefined : toJson(body), { headers });
  return parseJson(await response.text()) as T;
}

export const readResource = (kind: string, name: string): Promise<Resource<Spec>> =>
  exchange('GET', resourcePath(kind, name));

export function findResource(kind: string, name: string): Promise<Resource<Spec> | null> {
  return readResource(kind, name).catch((error) => (asApiError(error).status === 404 ? null : Promise.reject(error)));
}

export async function previewDraft(kind: string, { name, spec }: Draft): Promise<Preview> {
  const { resources, warnings = [] } = await exchange<{ resources: [Preview]; warnings?: string[] }>(
    'POST', 'apply?dry_run=true', { resources: [{ kind, name, spec }] });
  return { ...resources[0], warnings };
}

// Revision 0 creates a resource, and fails if the name is taken.
export const saveDraft = (kind: string, { name, spec }: Draft, revision: number): Promise<Saved> =>
  exchange('PUT', resourcePath(kind, name), spec, { 'if-match': String(revision) });
