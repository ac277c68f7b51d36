// Lists what can be repeated in a request {headers, query, body}, and writes the request with some of those repeated n times.
// Only the original of a value has repetitions inside it, never its copies, so the size is linear in n whatever is combined.

// An object's [name, value] pairs, which may have duplicates.
export class Members {
  constructor(pairs) { this.pairs = pairs; }
}

// Another value in one of these would only make the request invalid.
const ENUMERATED = /^(type|role|model|kind|method|jsonrpc|mode|effort|format|detail|data|file_data|signature|status|required|\w+_(type|format|level|version|choice)|\w+(Type|Time|Nano|Signature)|timestamp)$/;

const TEXT_BYTES = 64; // A text grows by at least this much, because copying takes less than an instruction per byte.

const isContainer = (v) => v !== null && typeof v === 'object';
const times = (n, make) => Array.from({ length: n }, (_, i) => make(i));

// Returns the copy with the number `no`. Ids keep their form, addresses stay addresses, and references still match their targets.
function different(v, no, name) {
  if (Array.isArray(v)) return v.map((element) => different(element, no, name));
  if (isContainer(v)) return Object.fromEntries(Object.entries(v).map(([key, member]) => [key, different(member, no, key)]));
  if (typeof v !== 'string' || ENUMERATED.test(name) || /^(data:|[[{])/.test(v)) return v;
  if (/^[\da-f]{16,32}$/.test(v)) return v.slice(0, -8) + no.toString(16).padStart(8, '0');
  return v.includes('@') ? v.replaceAll('@', `${no.toString(36)}@`) : v + no.toString(36);
}

// What a name from the code is given, since its table does not say what it takes.
const SHAPES = {
  'as duplicate strings': (name, n, copy) => times(n, (i) => [name, copy('v', i)]),
  'as duplicate objects': (name, n, copy) => times(n, (i) => [name, { user_id: copy('v', i) }]),
  'as a list': (name, n, copy) => [[name, times(n, (i) => copy('v', i))]],
  'as a list of objects': (name, n, copy) => [[name, times(n, (i) => ({ id: copy('v', i), name: copy('v', i) }))]],
  'as a map': (name, n, copy) => [[name, new Members(times(n, (i) => [copy('k', i), 'v']))]],
  'as words': (name, n, copy) => [[name, times(n, (i) => copy('v', i)).join(',')]],
  'as JSON text': (name, n, copy) => [[name, json(new Members(times(n, (i) => [copy('k', i), 'v'])))]],
};

// A repetition is {at, kind, name, bytes}: the path of a value, what happens there, and about how much each repeat adds.
export function ownRepetitions(v, at = '') {
  const bytes = JSON.stringify(v).length;
  if (!isContainer(v)) return typeof v === 'string' && !ENUMERATED.test(at.split('/').at(-1)) ? [{ at, kind: 'text', bytes: Math.max(bytes, TEXT_BYTES) }] : [];
  const members = Object.entries(v).filter(([, member]) => member !== undefined);
  const own = Array.isArray(v) ? [{ at, kind: 'elements', bytes }] : members.flatMap(([name, member], i) =>
    (i === 0 ? ['duplicates', 'siblings'] : ['duplicates']).map((kind) => ({ at, kind, name, bytes: JSON.stringify({ [name]: member }).length })));
  return [...at === '' ? [] : own, ...members.flatMap(([name, member]) => ownRepetitions(member, `${at}/${name}`))];
}

export const addedRepetitions = (at, names, shapes = Object.keys(SHAPES)) => shapes.map((kind) =>
  names.map((name) => ({ at, kind, name, bytes: 12 + (kind.includes('duplicate') ? name.length : 0) + (kind.includes('objects') ? 16 : 0) })));

export const describe = ({ at, kind, name }) => `${at}${name ? `/${name}` : ''} ${kind}`;

let copies = 0; // No two requests share a different copy, because the node remembers messages that it has checked.

export function repeated(request, repetitions, n, isEqual) {
  const first = 36 ** 3 + (copies = (copies + n) % 36 ** 3), byPlace = Map.groupBy(repetitions, ({ at }) => at);
  const copy = (v, i, name = '') => (isEqual ? v : different(v, first + i, name));
  const pairsOf = ({ kind, name }, v) => (SHAPES[kind] ? SHAPES[kind](name, n, copy)
    : times(n, (i) => [kind === 'siblings' ? name + (first + i).toString(36) : name, copy(v[name], i, name)]));
  const expand = (v, at, name) => {
    const here = byPlace.get(at) ?? [];
    if (!isContainer(v)) return here.length > 0 ? times(n * Math.ceil(TEXT_BYTES / (v.length + 4)), (i) => copy(v, i)).join(v.includes(' ') ? ' ' : '') : v;
    const inner = Object.entries(v).filter(([, member]) => member !== undefined)
      .map(([key, member]) => [key, expand(member, `${at}/${key}`, Array.isArray(v) ? name : key)]);
    if (Array.isArray(v)) return [...inner.map(([, element]) => element), ...times(here.length * n, (i) => copy(v, i, name)).flat()];
    // A search for an original member passes all siblings, and finds the original before its duplicates.
    const { before = [], after = [] } = Object.groupBy(here, ({ kind }) => (kind === 'duplicates' ? 'after' : 'before'));
    return new Members([...before.flatMap((r) => pairsOf(r, v)), ...inner, ...after.flatMap((r) => pairsOf(r, v))]);
  };
  return Object.fromEntries(expand(request, '', '').pairs);
}

export function json(v) {
  if (v instanceof Members) return `{${v.pairs.map(([name, member]) => `${JSON.stringify(name)}:${json(member)}`).join(',')}}`;
  return Array.isArray(v) ? `[${v.map(json).join(',')}]` : JSON.stringify(v);
}
