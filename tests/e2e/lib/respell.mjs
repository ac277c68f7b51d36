// Writes a JSON value in a random legal spelling: with escapes in keys and strings, white space, and members in any order.

// Returns a function that gives the same numbers from 0 to 1 for the same seed (mulberry32).
export function seeded(seed) {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let x = Math.imul(state ^ (state >>> 15), 1 | state);
    x ^= x + Math.imul(x ^ (x >>> 7), 61 | x);
    return ((x ^ (x >>> 14)) >>> 0) / 2 ** 32;
  };
}

// `escapes` is the share of characters that are escaped, and `spaces` the longest run of white space.
export function respell(value, random, { escapes, spaces }) {
  const space = () => ' \n\t\r'[Math.floor(random() * 4)].repeat(Math.floor(random() ** 4 * (spaces + 1)));
  const unit = (c) => {
    const hex = c.charCodeAt(0).toString(16).padStart(4, '0');
    return `\\u${random() < 0.5 ? hex : hex.toUpperCase()}`;
  };
  const escaped = (c) => (c === '/' && random() < 0.5 ? '\\/' : c.split('').map(unit).join(''));
  const string = (text) => `"${Array.from(text, (c) => (random() < escapes ? escaped(c) : JSON.stringify(c).slice(1, -1))).join('')}"`;
  const shuffled = (list) => list.map((x) => [random(), x]).sort((a, b) => a[0] - b[0]).map(([, x]) => x);
  const bare = (v) => {
    if (typeof v === 'string') return string(v);
    if (Array.isArray(v)) return `[${v.map(write).join(',')}${space()}]`;
    if (v === null || typeof v !== 'object') return JSON.stringify(v);
    return `{${shuffled(Object.entries(v)).map(([key, member]) => `${write(key)}:${write(member)}`).join(',')}${space()}}`;
  };
  const write = (v) => space() + bare(v) + space();
  return write(value);
}
