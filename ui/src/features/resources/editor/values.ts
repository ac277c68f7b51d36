// Specs as JSON and YAML. Numbers keep their digits: JavaScript would send 0.0000001 as 1e-7 and round large ones.
import yaml from 'js-yaml';
import { parseLossless, withOrder } from '../../../lib/json';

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

export const parseJson = (text: string): unknown => parseLossless(text, toNumber);

function write(v: Value | undefined, keysOf: (spec: Spec) => string[]): string {
  if (v instanceof Exact) return v.text;
  if (Array.isArray(v)) return `[${v.map((item) => write(item, keysOf)).join(',')}]`;
  if (isSpec(v)) return `{${keysOf(v).map((k) => `${JSON.stringify(k)}:${write(v[k], keysOf)}`).join(',')}}`;
  return JSON.stringify(v) ?? '';
}

export const toJson = (v: Value | undefined): string => write(v, Object.keys);

const sortedKeys = (spec: Spec): string[] => Object.keys(spec).sort();
export const isSame = (a: Value | undefined, b: Value | undefined): boolean => write(a, sortedKeys) === write(b, sortedKeys);

// The order counts too, as it does in a schema.
export const isIdentical = (a: Value | undefined, b: Value | undefined): boolean => toJson(a) === toJson(b);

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

// js-yaml builds plain objects, which list integer keys first. A mapping's nodes are its keys and values in turn.
function orderKeeper(): (event: string, state: { result: unknown }) => void {
  const open: unknown[][] = [];
  return (event, state) => {
    if (event === 'open') {
      open.push([]);
      return;
    }
    const nodes = open.pop() ?? [];
    if (isSpec(state.result) && nodes.length >= 2 * Object.keys(state.result).length) {
      state.result = withOrder(state.result, nodes.filter((node, i) => i % 2 === 0 && isScalar(node)).map(String));
    }
    open[open.length - 1]?.push(state.result);
  };
}

const NODES_MAX = 200000;

// Throws an Error that names the line. Returns undefined for an empty text.
export function parseYaml(text: string): Value | undefined {
  let value: Value | undefined;
  try {
    value = (yaml.load(text, { schema: SCHEMA, listener: orderKeeper() }) ?? undefined) as Value | undefined;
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
