// JSON that is written back as it was read. JavaScript would move integer keys to the front, round 9007199254740993 and
// turn 1.0 into 1. The values are still ordinary ones, so code that only reads them needs no care.

// An object or a list keeps the spelling of its numbers here. A copy by spreading takes it along.
const DIGITS = Symbol('digits');
type Container = Record<string, unknown> & { [DIGITS]?: Map<string, string> };

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

// Returns an object that lists `keys` first, in that order.
export function withOrder<T extends object>(object: T, keys: string[]): T {
  if (Object.keys(object).every((key, i) => key === keys[i])) return object;
  const has = (key: string): boolean => Object.prototype.hasOwnProperty.call(object, key);
  return new Proxy(object, { ownKeys: () => [...new Set([...keys.filter(has), ...Reflect.ownKeys(object)])] });
}

// Returns what stands for a number that JavaScript would spell differently.
type NumberReader = (digits: string) => unknown;

// `source` is the same value, with "s" before each key and with numbers as texts.
function restore(value: unknown, source: unknown, readNumber: NumberReader): unknown {
  if (typeof value !== 'object' || value === null) return value;
  const [container, isList] = [value as Container, Array.isArray(value)];
  const keys = Object.entries(source as object).map(([marked, member]) => {
    const key = isList ? marked : marked.slice(1);
    if (typeof container[key] === 'number' && String(container[key]) !== member) {
      (container[DIGITS] ??= new Map()).set(key, member);
      container[key] = readNumber(member);
    } else {
      container[key] = restore(container[key], member, readNumber);
    }
    return key;
  });
  return isList ? value : withOrder(value, keys);
}

export function parseLossless(text: string, readNumber: NumberReader = Number): unknown {
  const value: unknown = JSON.parse(text);
  if (JSON.stringify(value) === text.trim()) return value;
  const marked = text.replace(TOKEN, (token) => (token.startsWith('"') ? `"s${token.slice(1)}` : `"${token}"`));
  return restore(value, JSON.parse(marked), readNumber);
}

export function stringifyLossless(value: unknown, indent?: number): string {
  const spellings: string[] = [];
  const text = JSON.stringify(value, function note(this: Container, key, member: unknown) {
    if (typeof member !== 'number') return member;
    const digits = this[DIGITS]?.get(key);
    spellings.push(digits !== undefined && Number(digits) === member ? digits : JSON.stringify(member));
    return spellings.length - 1;
  }, indent) ?? '';
  return spellings.length === 0 ? text : text.replace(TOKEN, (token) => spellings[Number(token)] ?? token);
}
