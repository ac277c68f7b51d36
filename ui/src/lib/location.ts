// Hash routing, as in '#/budgets/research?sort=-spent'. The URL holds all view state, so a link restores the same
// view. It never holds secrets.
import { createStore, useStore } from './store';

export type Params = Record<string, string | undefined>;

export interface Place {
  path: string[];
  query: URLSearchParams;
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part; // A truncated link is treated as a name that does not exist.
  }
}

function parse(): Place {
  const [path = '', ...query] = location.hash.replace(/^#\/?/, '').split('?');
  return { path: path.split('/').filter(Boolean).map(decode), query: new URLSearchParams(query.join('?')) };
}

const store = createStore(parse());
export const readLocation = (): void => store.set(parse());
window.addEventListener('hashchange', readLocation);

export const place = store.get;
export const usePlace = (): Place => useStore(store);
export const useParam = (name: string): string => usePlace().query.get(name) ?? '';

// Empty parameters are left out.
export function link(path: string[], params: Params = {}): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) if (value) query.set(name, value);
  const text = query.toString();
  return `#/${path.map(encodeURIComponent).join('/')}${text === '' ? '' : `?${text}`}`;
}

// Returns a link to the current view with some parameters changed.
export function linkHere(changes: Params): string {
  const { path, query } = place();
  return link(path, { ...Object.fromEntries(query), ...changes });
}

export function navigate(href: string, { replace = false } = {}): void {
  if (href === location.hash) return;
  if (replace) history.replaceState(null, '', href);
  else history.pushState(null, '', href);
  readLocation();
}

// With `push`, the browser's back button undoes the change.
export function setParams(changes: Params, { push = false } = {}): void {
  navigate(linkHere(changes), { replace: !push });
}
