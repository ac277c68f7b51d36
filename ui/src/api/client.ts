// Calls the admin API as the user who is logged in.
import { forSpreadsheet, saveFile } from '../lib/files';
import { ApiError, fetchAdmin, readJson, RequestOptions } from './http';
import { authHeaders, rejectLogin } from './session';

export interface Paged<T> { items: T[]; next?: string }
// `read_only` is set for the admin or developer of a team who cannot change it.
export interface Status { state: string; reason?: string }
export interface Resource<Spec> { kind: string; name: string; spec: Spec; revision: number; read_only?: boolean; status?: Status }

// Builds a path such as 'budgets/NAME/status?stale=true' and escapes its parts. Empty parameters are left out.
export function apiPath(parts: string[], params: Record<string, string | number | undefined> = {}): string {
  const query = Object.entries(params).filter(([, value]) => value !== undefined && value !== '')
    .map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`).join('&');
  return parts.map(encodeURIComponent).join('/') + (query === '' ? '' : `?${query}`);
}

export const withParam = (path: string, param: string): string => `${path}${path.includes('?') ? '&' : '?'}${param}`;

// Returns the response unread, for streams and files.
export async function send(method: string, path: string, body?: unknown,
  options: RequestOptions = {}): Promise<Response> {
  const headers = { ...await authHeaders(), ...options.headers };
  try {
    return await fetchAdmin(method, path, body, { ...options, headers });
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) await rejectLogin(headers, error.message);
    throw error;
  }
}

export async function call<T>(method: string, path: string, body?: unknown, options?: RequestOptions): Promise<T> {
  return readJson<T>(await send(method, path, body, options));
}

export async function download(path: string, fileName: string, onWarning?: (text: string) => void): Promise<void> {
  const response = await send('GET', path);
  const [file, warning] = [await response.blob(), response.headers.get('quorate-warning')];
  if (warning) onWarning?.(warning);
  // Only a file for spreadsheets has a byte order mark, which text() removes.
  const hasMark = new Uint8Array(await file.slice(0, 3).arrayBuffer()).join() === '239,187,191';
  saveFile(fileName, hasMark ? new Blob([forSpreadsheet(await file.text())], { type: file.type }) : file);
}
