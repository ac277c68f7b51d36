// Pure operations on a resource that is being edited.
import { plainError } from '../../../lib';
import { withoutCommands } from './help';
import { FieldSchema, KindSchema, labelOf, mapFields, rootOf } from './schema';
import { isIdentical, isSpec, parseYaml, Spec, toYaml, Value } from './values';

export interface Draft { name: string; spec: Spec }
// `text` names fields by their labels, and `original` as YAML does.
export interface Problem { path: string; text: string; original?: string }

export function withMember(spec: Spec, name: string, value: Value | undefined): Spec {
  if (value !== undefined) return { ...spec, [name]: value };
  return Object.fromEntries(Object.entries(spec).filter(([other]) => other !== name));
}

// The server shows a stored secret as "sealed:FINGERPRINT", and keeps it if it gets that text back.
export const isSealed = (v: Value | undefined): boolean => typeof v === 'string' && v.startsWith('sealed:');

const secretText = (v: Value): Value | undefined => (isSpec(v) ? v.value : v);
// The server refuses a text in angle brackets, so a placeholder that was copied elsewhere is never stored.
const placeholder = (path: string): string => `<hidden ${path}>`;

// A secret that was typed but not saved yet appears as a placeholder.
export function draftToYaml(kind: KindSchema, { name, spec }: Draft): string {
  const masked = mapFields(rootOf(kind), spec, (field, value, path) => {
    const isPlain = field.type === 'secret' && secretText(value) && !isSealed(secretText(value));
    return isPlain ? { value: placeholder(path) } : value;
  });
  return toYaml({ kind: kind.name, name, spec: masked });
}

// `source` is the draft from which the text was made. It holds the secrets that placeholders stand for.
export function draftFromYaml(kind: KindSchema, text: string, source: Draft): Draft {
  const file = parseYaml(text);
  if (!isSpec(file)) throw new Error('Expected kind, name and spec.');
  const unknown = Object.keys(file).find((key) => !['kind', 'name', 'spec', 'revision'].includes(key));
  if (unknown !== undefined) throw new Error(`${unknown} is not kind, name or spec. Indent it below spec.`);
  if (String(file.kind).toLowerCase() !== kind.name) throw new Error(`Expected kind: ${kind.name}.`);
  const spec = file.spec ?? {};
  if (!isSpec(spec)) throw new Error('Expected fields below spec.');

  const secrets = new Map<Value | undefined, Value>();
  mapFields(rootOf(kind), source.spec, (field, value, path) => {
    if (field.type === 'secret') secrets.set(placeholder(path), value);
    return value;
  });
  const restored = mapFields(rootOf(kind), spec, (field, value) => (
    field.type === 'secret' ? secrets.get(secretText(value)) ?? value : value));
  return { name: String(file.name ?? ''), spec: restored as Spec };
}

// Applies the changes from `base` to `mine` on top of `theirs`. Where both changed a value, mine wins.
export function rebase(base: Value | undefined, mine: Value | undefined, theirs: Value | undefined): Value | undefined {
  if (isIdentical(base, mine)) return theirs;
  if (isIdentical(base, theirs) || !isSpec(mine) || !isSpec(theirs)) return mine;
  const was = isSpec(base) ? base : {};
  const hasMyOrder = !isIdentical(Object.keys(was), Object.keys(mine));
  return Object.keys(hasMyOrder ? { ...mine, ...theirs } : { ...theirs, ...mine })
    .reduce((spec, name) => withMember(spec, name, rebase(was[name], mine[name], theirs[name])), {});
}

// Returns the values of `theirs` that rebase() would drop, with their paths.
export function clashes(base: Value | undefined, mine: Value | undefined, theirs: Value | undefined,
  path: string[] = []): [string[], Value | undefined][] {
  if (isIdentical(base, mine) || isIdentical(base, theirs) || isIdentical(mine, theirs)) return [];
  if (!isSpec(mine) || !isSpec(theirs)) return [[path, theirs]];
  const was = isSpec(base) ? base : {};
  return Object.keys({ ...mine, ...theirs }).flatMap((name) => clashes(was[name], mine[name], theirs[name], [...path, name]));
}

const sentence = (text: string): string => text.replace(/^./, (c) => c.toUpperCase()).replace(/[^.]$/, '$&.');

const namesIn = ({ name, fields = [], item }: FieldSchema): string[] => [name, ...(item?.fields ?? fields).flatMap(namesIn)];

function inFormWords(kind: KindSchema, cause: string): string {
  const names = namesIn(rootOf(kind));
  return plainError(withoutCommands(cause)
    .replace(/^required unless prepaid is true/, 'required')
    .replace('{"value": ...} with ', '')
    .replace(/\b[a-z]+(_[a-z\d]+)+\b/g, (word) => (names.includes(word) ? `“${labelOf(word)}”` : word)));
}

// Finds the field that an error is about. The path is '' if there is none.
export function locate(kind: KindSchema, spec: Spec, error: { message: string; field?: string }): Problem {
  const { message, field } = error;
  if (field) {
    const cause = message.slice(message.indexOf(`${field}: `) + field.length + 2);
    return { path: field, text: inFormWords(kind, cause), original: sentence(cause) };
  }
  const [, missingKind, missingName] = /it refers to (\w+) (.+), which does not exist/.exec(message) ?? [];
  // The reason for a refusal follows a sentence that only says who asked.
  const reason = message.replace(/^.* may only change resources within the team \S+\. /, '')
    .replace(/^.*: (?=Only an admin )/, '')
    .replace('set each', `set “${labelOf('each')}”`);
  let problem = { path: reason.startsWith('This name ') ? 'name' : '', text: sentence(reason) };
  mapFields(rootOf(kind), spec, (f, value, path) => {
    if (problem.path === '' && f.type === 'reference' && f.kind === missingKind && value === missingName) {
      problem = { path, text: `The ${missingKind} ${missingName} does not exist.` };
    }
    return value;
  });
  return problem;
}
