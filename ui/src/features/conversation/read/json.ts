// Accessors for JSON of unknown shape. None of them throws.
import { parseLossless, stringifyLossless } from '../../../lib/json';

export type Fields = Record<string, unknown>;

// How deep readers follow nested values. Anything deeper is kept as data.
export const MAX_DEPTH = 12;

export const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

export const fields = (value: unknown): Fields => (isFields(value) ? value : {});

export const isAbsent = (value: unknown): boolean => value === undefined || value === null || value === '';

// Returns the first of the values that is a text and not empty.
export const firstText = (...values: unknown[]): string =>
  values.find((value): value is string => typeof value === 'string' && value !== '') ?? '';

// Reads a list, also one that `unflatten` left as an object with numeric keys.
export function list(value: unknown): unknown[] {
  if (Array.isArray(value)) return value;
  return isFields(value) && Object.keys(value).every((key) => /^\d+$/.test(key)) ? Object.values({ ...value }) : [];
}

// Parses an object or a list that was encoded as a string, even repeatedly. Other values stay as they are.
export function decode(value: unknown): unknown {
  let inner = value;
  for (let i = 0; i < 3 && typeof inner === 'string' && /^\s{0,8}["[{]/.test(inner); i++) {
    try {
      inner = parseLossless(inner);
    } catch {
      break;
    }
  }
  return typeof inner === 'object' ? inner : value;
}

// Nests dotted keys, as in `tool_calls.0.function.name`, which is how span attributes hold structure.
export function unflatten(flat: Fields): Fields {
  if (!Object.keys(flat).some((key) => key.includes('.'))) return flat;
  // Objects without a prototype make `__proto__` an ordinary key, and only those made here are written to.
  const root: Fields = Object.create(null);
  const own = new Set<unknown>();
  for (const [key, value] of Object.entries(flat)) {
    const path = key.split('.', MAX_DEPTH);
    const last = path.pop() as string;
    let at = root;
    for (const name of path) {
      if (!own.has(at[name])) own.add((at[name] = Object.create(null)));
      at = at[name] as Fields;
    }
    at[last] = value;
  }
  return root;
}

// Returns a text as it is, and anything else as JSON.
export function stringify(value: unknown, indent = 2): string {
  if (typeof value === 'string') return value;
  try {
    return stringifyLossless(value, indent);
  } catch {
    return '(nested too deeply to show)';
  }
}
