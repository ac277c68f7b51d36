import { call } from '../../api';
import { mergeEdit } from '../resources';

/** Saves the members of `mine` in a queue or a score config, and keeps what others have changed since the user saw `base`. */
export async function patchMerged<T extends object>(path: string, subject: string, base: T, mine: Partial<T>): Promise<T> {
  const names = (Object.keys(mine) as (keyof T)[]).filter((name) => mine[name] !== undefined);
  // The API returns an empty text as null.
  const own = (side: Partial<T>): object => Object.fromEntries(names.map((name) => [name, side[name] ?? (typeof mine[name] === 'string' ? '' : null)]));
  return call<T>('PATCH', path, mergeEdit(subject, own(base), own(mine), own(await call<T>('GET', path))));
}
