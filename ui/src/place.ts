// Hash routing, as in '#/budgets/research-month?sort=-spent'. The URL holds all view state, so a link restores the same
// view. It never holds secrets.
import m from 'mithril';

export interface Place {
  path: string[]; // For example ['budgets', 'research-month'].
  query: URLSearchParams;
}

export function place(): Place {
  const text = location.hash.replace(/^#\/?/, '');
  const at = text.indexOf('?');
  const path = (at < 0 ? text : text.slice(0, at)).split('/').filter((part) => part !== '').map(decode);
  return { path, query: new URLSearchParams(at < 0 ? '' : text.slice(at + 1)) };
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part; // A truncated link is treated as a name that does not exist.
  }
}

export function link(path: string[], query: Record<string, string> = {}): string {
  const text = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== '')).toString();
  return `#/${path.map(encodeURIComponent).join('/')}${text === '' ? '' : `?${text}`}`;
}

export const param = (name: string): string => place().query.get(name) ?? '';

// Updates query parameters, such as filters and sort order, without adding a history entry.
export function setParams(changes: Record<string, string>): void {
  const { path, query } = place();
  const all = { ...Object.fromEntries(query), ...changes };
  history.replaceState(null, '', link(path, all));
  m.redraw();
}

export function go(path: string[], query: Record<string, string> = {}): void {
  location.hash = link(path, query);
}
