// Applies the server's table of recommended settings, by the rules of base/spec/convert/recommended.c.
import { reportingZone } from '../../../lib';
import { withMember } from './draft';
import { applies, KindSchema, loadSchema, Recommended } from './schema';
import { isSame, isSpec, Spec, Value } from './values';

const objectAt = (spec: Spec, name: string): Spec => {
  const value = spec[name];
  return isSpec(value) ? value : {};
};

function valueAt(spec: Spec, path: string): Value | undefined {
  const [name = '', inner] = path.split('.');
  return inner ? objectAt(spec, name)[inner] : spec[name];
}

function withValue(spec: Spec, path: string, value: Value | undefined): Spec {
  const [name = '', inner] = path.split('.');
  return withMember(spec, name, inner ? withMember(objectAt(spec, name), inner, value) : value);
}

function fits({ fields }: KindSchema, { field: path, unless = [], beside }: Recommended, spec: Spec): boolean {
  const [name = '', inner] = path.split('.');
  const siblings = inner ? fields.find((f) => f.name === name)?.fields ?? [] : fields;
  const field = siblings.find((f) => f.name === (inner ?? name));
  const given = Object.entries(spec).filter(([, value]) => (value ?? '') !== '');
  return field !== undefined && applies(field, siblings, inner ? objectAt(spec, name) : spec)
    && !given.some(([key, value]) => unless.includes(`${key}=${String(value)}`))
    && (beside === undefined || given.some(([key]) => key.includes(beside)));
}

// A new budget's days are those of the reports.
function rowsOf({ name, recommended = [] }: KindSchema): Recommended[] {
  const value = reportingZone();
  return name === 'budget' && value ? [...recommended, { field: 'window.tz', value, unless: ['prepaid=true'] }] : recommended;
}

export const recommendedIn = (kind: KindSchema, spec: Spec): Recommended[] =>
  rowsOf(kind).filter(({ field, value }) => isSame(valueAt(spec, field), value));

// These need no attention. An object is among them if it has nothing else.
export const recommendedPlaces = (kind: KindSchema, spec: Spec): string[] => recommendedIn(kind, spec)
  .flatMap(({ field }) => {
    const [name = ''] = field.split('.');
    return Object.keys(objectAt(spec, name)).length === 1 ? [field, name] : [field];
  })
  .map((path) => `${kind.name}.${path}`);

export interface Earlier { draft?: Spec; stored?: Spec }

// A setting comes and goes with what it depends on, as `clamp` does with the hard mode. It does not return after the user
// has removed it. A stored resource gets one only together with the field beside which it belongs.
export function withRecommended(kind: KindSchema, spec: Spec, { draft, stored }: Earlier = {}): Spec {
  const rows = rowsOf(kind).filter((row) => !stored
    || (row.beside !== undefined && !fits(kind, row, stored) && valueAt(stored, row.field) === undefined));
  return rows.reduce((result, row) => {
    const [did, does] = [draft !== undefined && fits(kind, row, draft), fits(kind, row, spec)];
    const value = valueAt(spec, row.field);
    if (does && !did && value === undefined) return withValue(result, row.field, row.value);
    return did && !does && isSame(value, row.value) ? withValue(result, row.field, undefined) : result;
  }, spec);
}

// The same for a form that builds its spec when it is submitted.
export async function recommend(kindName: string, spec: object, stored?: object): Promise<Spec> {
  const kind = (await loadSchema()).kinds.find(({ name }) => name === kindName);
  return kind ? withRecommended(kind, spec as Spec, { stored: stored as Spec | undefined }) : spec as Spec;
}
