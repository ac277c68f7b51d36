// A side-by-side line diff of two texts.
import m, { Children } from 'mithril';

const LINES_MAX = 600; // Longer texts are not diffed, because the algorithm is quadratic.

// Returns the line numbers in each text that form the longest common subsequence.
export function common(a: string[], b: string[]): [Set<number>, Set<number>] {
  const longest = Array.from({ length: a.length + 1 }, () => new Uint16Array(b.length + 1));
  const at = (i: number, j: number): number => longest[i]?.[j] ?? 0;
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) (longest[i] as Uint16Array)[j] = a[i] === b[j] ? at(i + 1, j + 1) + 1 : Math.max(at(i + 1, j), at(i, j + 1));
  }
  const inA = new Set<number>();
  const inB = new Set<number>();
  for (let i = 0, j = 0; i < a.length && j < b.length;) {
    if (a[i] === b[j]) {
      inA.add(i++);
      inB.add(j++);
    } else if (at(i + 1, j) >= at(i, j + 1)) i++;
    else j++;
  }
  return [inA, inB];
}

export function sides(left: { title: Children; text: string }, right: { title: Children; text: string }): Children {
  const a = left.text.split('\n');
  const b = right.text.split('\n');
  const [inA, inB] = a.length <= LINES_MAX && b.length <= LINES_MAX ? common(a, b) : [null, null];
  const side = (title: Children, lines: string[], same: Set<number> | null, mark: string): Children => m('section.panel', title, m('pre', { tabindex: 0 },
    lines.map((line, i) => [same === null || same.has(i) ? line : m(mark, line === '' ? '¶' : line), '\n'])));
  return m('div.sides', side(left.title, a, inA, 'del'), side(right.title, b, inB, 'ins'));
}
