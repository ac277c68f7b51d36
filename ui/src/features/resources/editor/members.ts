// Fields of a form that are not one member of their object: tags, a route's provider and model, and a budget's window.
import { withMember } from './draft';
import { FieldSchema } from './schema';
import { isSpec, Spec, Value } from './values';

const TAG = 'tag.';

// The fields of a budget's window stand among the budget's own, under names such as "window.every".
const flattened = (window: FieldSchema): FieldSchema[] => (window.fields ?? []).map((f) => (
  { ...f, name: `window.${f.name}`, when: f.when && { ...f.when, field: `window.${f.when.field}` } }));

export function formFields(place: string, fields: FieldSchema[], { window = {} }: Spec): FieldSchema[] {
  if (place === 'budget' && isSpec(window)) return fields.flatMap((f) => (f.name === 'window' ? flattened(f) : f));
  // The server keeps `added` up to date by itself.
  if (place === 'alert') return fields.filter((f) => f.name !== 'added');
  if (place !== 'route.targets' && place !== 'route.fallbacks') return fields;
  return fields.filter((f) => f.name !== 'provider').map((f) => (f.name === 'model' ? { ...f, type: 'target' } : f));
}

const isOfWindow = ({ name }: FieldSchema): boolean => name.startsWith('window.');
const windowOf = ({ window }: Spec): Spec => (isSpec(window) ? window : {});

// Adds the members that `formFields` has renamed, for the rules that refer to them.
export const withFlattened = (spec: Spec): Spec =>
  ({ ...spec, ...Object.fromEntries(Object.entries(windowOf(spec)).map(([name, value]) => [`window.${name}`, value])) });

export function memberOf(spec: Spec, field: FieldSchema): Value | undefined {
  if (isOfWindow(field)) return withFlattened(spec)[field.name];
  if (field.type === 'target') return spec.provider === undefined ? spec.model : `${String(spec.provider)}/${String(spec.model ?? '')}`;
  if (field.type !== 'tags') return spec[field.name];
  const tags = Object.entries(spec).filter(([name]) => name.startsWith(TAG));
  return tags.length > 0 ? Object.fromEntries(tags.map(([name, value]) => [name.slice(TAG.length), value])) : undefined;
}

export function withField(spec: Spec, field: FieldSchema, value: Value | undefined): Spec {
  if (isOfWindow(field)) {
    const window = withMember(windowOf(spec), field.name.slice('window.'.length), value);
    return withMember(spec, 'window', Object.keys(window).length > 0 ? window : undefined);
  }
  if (field.type === 'target') {
    const [, provider, model] = /^(?:([^/]*)\/)?(.*)$/s.exec(String(value ?? '').trim()) ?? [];
    return withMember(withMember(spec, 'provider', provider), 'model', model || undefined);
  }
  if (field.type !== 'tags') return withMember(spec, field.name, value);
  return Object.fromEntries([
    ...Object.entries(spec).filter(([name]) => !name.startsWith(TAG)),
    ...Object.entries(isSpec(value) ? value : {}).map(([name, text]) => [TAG + name, text]),
  ]);
}

// Returns the part of an error's path that names the field, or undefined if the error is about another.
export function pathOfError(field: FieldSchema, below: string[]): string | undefined {
  const [first, second] = below;
  if (field.type === 'tags') return first === 'tag' ? first : undefined;
  if (field.type === 'target' && first === 'provider') return first;
  if (field.name === 'window.every' && first === 'window' && second === undefined) return first;
  return [first, `${first}.${second}`].find((path) => path === field.name);
}
