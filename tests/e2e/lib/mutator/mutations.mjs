// Seeded mutations of JSON documents and of streams of them. Most keep the document's shape, so that it gets past the first parser.
import { seeded } from '../respell.mjs';

export class Random {
  // Each list of numbers has its own sequence, so that an input does not depend on the inputs before it.
  constructor(...numbers) { this.next = seeded(numbers.reduce((state, n) => Math.floor(seeded(state ^ n)() * 2 ** 32), 1)); }
  below(n) { return Math.floor(this.next() * n); }
  oneIn(n) { return this.below(n) === 0; }
  pick(list) { return list[this.below(list.length)]; }
}

// Bytes that are written as they are, for what JSON.stringify() would never write.
class Raw {
  constructor(...pieces) { this.bytes = Buffer.concat(pieces.map((piece) => Buffer.from(piece))); }
}

// A member whose name ends with this is written without it, beside the member of that name.
const AGAIN = '\u{10fffd}';

const isContainer = (v) => v !== null && typeof v === 'object' && !(v instanceof Raw);
const mapMembers = (v, f) => (Array.isArray(v) ? v.map(f) : Object.fromEntries(Object.entries(v).map(([name, member]) => [name, f(member)])));
const copy = (v) => (isContainer(v) ? mapMembers(v, copy) : v);

export function write(value) {
  let text = '';
  const pieces = [];
  const visit = (v) => {
    if (v instanceof Raw) {
      pieces.push(Buffer.from(text), v.bytes);
      text = '';
    } else if (isContainer(v)) {
      const isList = Array.isArray(v);
      text += isList ? '[' : '{';
      for (const [i, [name, member]] of Object.entries(v).entries()) {
        text += (i > 0 ? ',' : '') + (isList ? '' : `${JSON.stringify(name.replaceAll(AGAIN, ''))}:`);
        visit(member);
      }
      text += isList ? ']' : '}';
    } else {
      text += JSON.stringify(v);
    }
  };
  visit(value);
  return Buffer.concat([...pieces, Buffer.from(text)]);
}

const NUMBERS = [0, -1, 1, 2, 0.5, 63, 64, 128, 255, 1000, 65536, 2 ** 31 - 1, 2 ** 31, 2 ** 32, 2 ** 53,
  ...['-0', '1.0', '1e2', '1e-400', '1e400', '9223372036854775807', '-9223372036854775809', '18446744073709551615', '9'.repeat(400)].map((n) => new Raw(n))];
const VALUES = [null, true, false, '', 'x', '0', [], {}, [null], [[]], [{}], [''], { '': {} }];
const NOT_JSON = ['NaN', '01', '1.', '-', '+1', 'tru', 'nul', "'a'", '[1,]', '{"a"}', '{"a":1,}', '[}', '/**/1', ''];
const TEXTS = ['\ud83d', '\ude00', '\ude00\ud83d', '😀', '\0', '\x1b[2J', '\u009b', '\u200b', '\u2028', '\ufeff', '"', '\\', '\\u', '\\ud83d', '%s%n', '{{x}}',
  '{', '```json\n',
  '\n\ndata: [DONE]\n\n', '\r\n', '<think>', '</think>', ' anna@mail.test.de ', ' 4111 1111 1111 1111 ', ' +49 30 901820 ', '<EMAIL_3f2a9c1d>', '<EMAIL_',
    ' EMP-123456 ',
  ` ghp_${'aB3dE6gH9'.repeat(4)} `, '-----BEGIN PRIVATE KEY-----\n', ' forbidden ', ' http://localhost/a ', 'data:text/plain;base64,', 'data:;base64,='];
const NOT_TEXT = ['\\x', '\\u12', '\\uZZZZ', '\n', '\t', [0], [0xff], [0xc3], [0xc0, 0x80], [0xed, 0xa0, 0xbd], [0xf0, 0x9f]];

// What the seeds have under each member's name. A value that was valid in one place is the likeliest to be misread in another.
export class Dictionary {
  #values = new Map();
  #names = [];

  learn(value) {
    for (const [name, member] of isContainer(value) ? Object.entries(value) : []) {
      this.learn(member);
      if (Array.isArray(value)) continue;
      if (!this.#values.has(name)) this.#values.set(this.#names[this.#names.push(name) - 1], new Map());
      const known = this.#values.get(name), text = known.size < 200 && JSON.stringify(member);
      if (text && text.length < 2000) known.set(text, member);
    }
  }

  name(random) { return random.pick(this.#names); }
  value(random, name) { return copy(random.pick([...this.#values.get(name)?.values() ?? []]) ?? null); }
}

function placesOf(parent, places = []) {
  for (const name of Object.keys(parent)) {
    places.push({ parent, name });
    if (isContainer(parent[name])) placesOf(parent[name], places);
  }
  return places;
}

const isText = (v) => typeof v === 'string';
const isObject = (v) => isContainer(v) && !Array.isArray(v);
const isFilledList = (v) => Array.isArray(v) && v.length > 0;
const isAny = () => true;
const inner = (text) => JSON.stringify(text).slice(1, -1);
const split = (text, random) => ((at) => [text.slice(0, at), text.slice(at)])(random.pick([0, text.length, random.below(text.length)]));

function holdsJson(v) {
  try {
    return isText(v) && isContainer(JSON.parse(v));
  } catch {
    return false;
  }
}

// Each is [weight, the values that it applies to, a function that returns the new value or undefined to remove it].
const MUTATIONS = [
  [6, isText, (v, { random }) => split(v, random).join(random.pick(TEXTS))],
  [2, isText, (v, { random }) => ((parts) => new Raw('"', inner(parts[0]), random.pick(NOT_TEXT), inner(parts[1]), '"'))(split(v, random))],
  [1, isText, (v, { random }) => random.pick(split(v, random))],
  [1, isText, (v, { random }) => v.padEnd(random.pick([129, 257, 1025, 5000, 70000, 300000]), random.pick(['a', 'word ', 'é', '"', '1 ']))],
  [1, isText, (v) => new Raw(`"${v.slice(0, 200).replace(/[^]/g, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`)}${inner(v.slice(200))}"`)],
  [2, holdsJson, (v, context) => write(mutate(JSON.parse(v), context)).toString()],
  [1, holdsJson, (v) => JSON.stringify(JSON.parse(v), null, '\r\n')],
  [3, (v) => typeof v === 'number', (v, { random }) => random.pick(NUMBERS)],
  [4, isAny, (v, { random }) => copy(random.pick(random.oneIn(4) ? NUMBERS : VALUES))],
  [4, isAny, () => undefined],
  [4, isAny, (v, { random, dictionary }, name) => dictionary.value(random, name)],
  [1, isAny, (v, { random }) => new Raw(random.pick(NOT_JSON))],
  [1, isAny, (v, { random }) => {
    const [open, close] = random.pick([['[', ']'], ['{"a":', '}']]), levels = random.pick([1, 1, 58, 62, 126, 130, 3000]);
    return new Raw(open.repeat(levels), write(v), close.repeat(levels));
  }],
  [4, isObject, (v, { random, dictionary }) => ((name) => ({ ...v, [name]: dictionary.value(random, name) }))(dictionary.name(random))],
  [1, isObject, (v, { random }) => ({ ...v, [random.pick(TEXTS)]: random.pick(TEXTS) })],
  [1, isObject, (v) => Object.fromEntries(Object.entries(v).reverse())],
  [2, isObject, (v, { random, dictionary }) => {
    const name = random.pick(Object.keys(v)) ?? 'a';
    return { ...v, [name + AGAIN]: dictionary.value(random, name) };
  }],
  [2, isFilledList, (v, { random, dictionary }, name) => v.toSpliced(random.below(v.length + 1), 0, ...[dictionary.value(random, name)].flat())],
  [1, isFilledList, (v) => v.toReversed()],
  [1, isFilledList, (v, { random }) => {
    const item = random.pick(v), copies = Math.min(random.pick([1, 1, 20, 300]), Math.ceil(100000 / (write(item).length + 1)));
    return [...v, ...Array.from({ length: copies }, () => copy(item))];
  }],
].flatMap(([weight, ...mutation]) => Array(weight).fill(mutation));

// Returns a copy of the document with one mutation. The context is {random, dictionary}.
export function mutate(document, context) {
  const root = { document: copy(document) }, places = placesOf(root);
  for (;;) {
    const [appliesTo, change] = context.random.pick(MUTATIONS);
    const place = context.random.pick(places.filter(({ parent, name }) => appliesTo(parent[name])));
    if (!place) continue;
    const { parent, name } = place, value = change(parent[name], context, name);
    if (value !== undefined) parent[name] = value;
    else if (Array.isArray(parent)) parent.splice(Number(name), 1);
    else Reflect.deleteProperty(parent, name);
    return root.document ?? null;
  }
}

// Returns a list of events, each {name, data}, with one mutation. `stranger` is an event of another stream.
export function mutateStream(events, stranger, context) {
  const { random } = context, at = random.below(events.length), event = events[at] ?? stranger;
  if (!random.oneIn(3)) return events.toSpliced(at, 1, { ...event, data: mutate(event.data, context) });
  return random.pick([
    () => events.toSpliced(at, 1),
    () => events.toSpliced(at, 1).toSpliced(random.below(events.length), 0, event),
    () => events.toSpliced(random.below(events.length + 1), 0, event),
    () => events.toSpliced(at, 0, stranger),
    () => events.toSpliced(at, 1, { ...event, name: stranger.name }),
    () => events.slice(0, at),
  ])();
}

// Returns the bytes with one mutation that knows nothing of their structure.
export function mutateBytes(bytes, random) {
  const at = random.below(bytes.length), [before, after] = [bytes.subarray(0, at), bytes.subarray(at + 1)];
  return Buffer.concat(random.pick([[before], [before, after], [before, Buffer.from([random.below(256)]), after], [bytes, bytes]]));
}
