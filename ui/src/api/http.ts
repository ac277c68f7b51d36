// Sends one request to the admin API, and turns every failure into an ApiError.
import { parseLossless, stringifyLossless } from '../lib/json';

export class ApiError extends Error {
  // `details` holds the other members of the response's `error` object.
  constructor(readonly status: number, readonly code: string, message: string,
    readonly details: Record<string, unknown> = {}) {
    super(message);
  }
}

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

export interface RequestOptions {
  headers?: Record<string, string>;
  signal?: AbortSignal;
}

export const unreachable = (): ApiError =>
  new ApiError(0, 'unreachable', 'This node is not responding. It may be shutting down, or the network may be down.');

async function errorOf(response: Response): Promise<ApiError> {
  try {
    const { error } = await response.json() as { error: { code: string; message: string } };
    return new ApiError(response.status, error.code, error.message, error);
  } catch {
    return new ApiError(response.status, 'unknown', `The node returned HTTP ${response.status}.`);
  }
}

// A string body is sent as it is, for JSON whose numbers must stay exact. So is a file.
export async function fetchAdmin(method: string, path: string, body?: unknown,
  options: RequestOptions = {}): Promise<Response> {
  const init: RequestInit = { method, cache: 'no-store', credentials: 'omit', ...options };
  if (body !== undefined) init.body = typeof body === 'string' || body instanceof Blob ? body : stringifyLossless(body);
  const response = await fetch(`/admin/v1/${path}`, init).catch(() => Promise.reject(unreachable()));
  if (!response.ok) throw await errorOf(response);
  return response;
}

export const readJson = <T>(response: Response): Promise<T> =>
  (response.text().then(parseLossless) as Promise<T>).catch(() => Promise.reject(unreachable()));
