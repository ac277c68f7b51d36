// Specs as JSON and YAML. Numbers keep their digits: JavaScript would send 0.0000001 as 1e-7 and round large ones.
import yaml from 'js-yaml';

export class Exact {
  constructor(readonly text: string) {}

  toString(): string {
    return this.text;
  }
}

export type Value = string | number | boolean | null | Exact | Value[] | Spec;
export interface Spec { [field: string]: Value }

export const isSpec = (v: unknown): v is Spec =>
  typeof v === 'object' && v !== null && !Array.isArray(v) && !(v instanceof Exact);
export const isScalar = (v: unknown): boolean => !isSpec(v) && !Array.isArray(v);

const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/;
const toNumber = (text: string): number | Exact => (String(Number(text)) === text ? Number(text) : new Exact(text));

// Other spellings, such as "10k" or "500 USD", stay text for the server to read.
export const numberOrText = (text: string): Value => (NUMBER.test(text) ? toNumber(text) : text);

export function parseJson(text: string): unknown {
  // Every number becomes a string that starts with "n", and every string value one that starts with "s".
  const marked = text.replace(/("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|-?\d[\d.eE+-]*/g,
    (token, quoted?: string, colon?: string) => (colon ? token : quoted ? `"s${token.slice(1)}` : `"n${token}"`));
  return JSON.parse(marked, (_, v: unknown) => (
    typeof v !== 'string' ? v : v.startsWith('n') ? toNumber(v.slice(1)) : v.slice(1)));
}

// Members are sorted, so equal values have equal text.
export function toJson(v: Value | undefined): string {
  if (v instanceof Exact) return v.text;
  if (Array.isArray(v)) return `[${v.map(toJson).join(',')}]`;
  if (isSpec(v)) return `{${Object.keys(v).sort().map((k) => `${JSON.stringify(k)}:${toJson(v[k])}`).join(',')}}`;
  return JSON.stringify(v) ?? '';
}

export const isSame = (a: Value | undefined, b: Value | undefined): boolean => toJson(a) === toJson(b);

const scalar = (tag: string, words: RegExp, read: (text: string) => Value, is: (v: unknown) => boolean): yaml.Type =>
  new yaml.Type(`tag:yaml.org,2002:${tag}`, {
    kind: 'scalar',
    resolve: (text: string | null) => words.test(text ?? ''),
    construct: read,
    predicate: is,
    represent: (v: unknown) => String(v),
  });

// Only JSON's types exist, so a date stays text.
const SCHEMA = yaml.FAILSAFE_SCHEMA.extend({
  implicit: [
    scalar('null', /^(null|~|)$/, () => null, (v) => v === null),
    scalar('bool', /^(true|false)$/, (text) => text === 'true', (v) => typeof v === 'boolean'),
    scalar('float', NUMBER, toNumber, (v) => typeof v === 'number' || v instanceof Exact),
  ],
});

// js-yaml takes any class instance for a mapping unless it has its own tag.
Object.defineProperty(Exact.prototype, Symbol.toStringTag, { value: 'Exact' });

export const toYaml = (v: Value): string => yaml.dump(v, { schema: SCHEMA, lineWidth: -1, noRefs: true });

const NODES_MAX = 200000;

// Throws an Error that names the line. Returns undefined for an empty text.
export function parseYaml(text: string): Value | undefined {
  let value: Value | undefined;
  try {
    value = (yaml.load(text, { schema: SCHEMA }) ?? undefined) as Value | undefined;
  } catch (e) {
    const error = e as Error & { reason?: string; mark?: { line: number } };
    if (error.mark) error.message = `Line ${error.mark.line + 1}: ${error.reason ?? 'invalid YAML'}.`;
    throw error;
  }
  // An alias can contain itself, or multiply a short text beyond any limit.
  const left = [value];
  for (let seen = 0; left.length > 0; seen++) {
    const next = left.pop();
    if (seen > NODES_MAX) throw new Error('The YAML is too large once its aliases are expanded.');
    if (!isScalar(next)) for (const child of Object.values(next as Spec)) left.push(child);
  }
  return value;
}
