// Random changes of a spec, drawn from the schema that the admin API serves, so that a new field needs no code here.

// The numbers lie on both sides of what small test traffic needs.
const BY_TYPE = {
  boolean: [true, false], integer: [1, 3, 10, 50, 300, 2000, 20000, 1000000], decimal: [0, 0.001, 0.02, 0.2, 0.5, 1, 3, 20, 400],
  duration: ['1ms', '2s', '10m', '1d', '7d'], size: ['1KiB', '64MiB', '8GiB'], zone: ['Asia/Tokyo'], date: ['2020-01-15', '2099-01-15'],
  time: ['2020-01-01T00:00:00Z', '2099-01-01T00:00:00Z'], secret: [{ value: 'another' }], tags: ['gold', 'tin'],
  map: [{ 'x-more': 'a' }, { service_tier: 'priority' }, { max_tokens: 20 }], object: [{ type: 'object' }],
};

const membersOf = (field) => (field.type === 'secret' ? undefined : (field.item ?? field).fields);
const keyOf = (field) => field.name.replace('<k>', 'tier');

// Returns the way to each field below @parent, as a list of fields.
export const pathsOf = (parent) => (membersOf(parent) ?? []).flatMap((field) => [[field], ...pathsOf(field).map((rest) => [field, ...rest])]);

export function randomPath(r, parent) {
  const field = r.pick(membersOf(parent));
  return membersOf(field)?.length > 0 && r.below(4) > 0 ? [field, ...randomPath(r, field)] : [field];
}

// @known has the `names` of resources by kind, a `url`, and `values` for some fields by name. Other texts are words of the field's description.
function randomValue(r, field, known) {
  if (known.values[field.name] && field.type !== 'list' && field.type !== 'object') return structuredClone(r.pick(known.values[field.name]));
  if (field.type === 'list') {
    const item = () => structuredClone(known.values[field.name] && r.below(8) > 0 ? r.pick(known.values[field.name])
      : randomValue(r, { expects: field.expects, ...field.item, name: '' }, known));
    return Array.from({ length: r.pick([1, 1, 2]) }, item);
  }
  if (membersOf(field)?.length > 0) {
    const extra = r.pick(field.fields);
    return Object.fromEntries(field.fields.filter((f) => (f.required && !f.when) || f === extra).map((f) => [keyOf(f), randomValue(r, f, known)]));
  }
  const special = { reference: known.names[field.kind], url: [known.url], enum: field.values };
  return structuredClone(r.pick(special[field.type] ?? BY_TYPE[field.type] ?? [...`${field.expects}`.matchAll(/"(.+?)"|[\w/*:=.-]+/g)].map((m) => m[1] ?? m[0])));
}

// Sets or removes the field at @path in @spec, and sets what the schema says that it depends on. The result may be invalid.
// With @companions, other fields beside it change too, because some are valid only together.
export function change(r, parent, spec, [field, ...rest], known, companions) {
  const key = keyOf(field), { when } = field, siblings = membersOf(parent);
  const isMet = (c) => c.prefixes.some((p) => String(spec[c.field] ?? siblings.find((f) => f.name === c.field)?.default).startsWith(p)) !== c.negated;
  if (when && !when.negated && !isMet(when)) {
    const word = r.pick(when.prefixes);
    spec[when.field] = word === 'true' || word;
    for (const f of siblings.filter((x) => x.when)) {
      if (!isMet(f.when)) delete spec[f.name];
      else if (f.required) spec[f.name] ??= randomValue(r, f, known);
    }
  }
  for (const f of siblings.filter((x) => x !== field && companions.includes(x.name) && r.below(2) === 0)) {
    if (f.name in spec) delete spec[f.name];
    else spec[f.name] = randomValue(r, f, known);
  }
  if (rest.length > 0) {
    spec[key] ??= randomValue(r, field, known);
    const inner = Array.isArray(spec[key]) ? r.pick(spec[key]) : spec[key];
    if (typeof inner === 'object') change(r, field, inner, rest, known, companions);
  } else if (key in spec && r.below(4) === 0) {
    delete spec[key];
  } else {
    spec[key] = randomValue(r, field, known);
  }
}
