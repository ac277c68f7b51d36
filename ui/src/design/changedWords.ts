// Finds the words in which two versions of a line differ.
import { diffArrays } from 'diff';

export interface Piece { text: string; changed: boolean }

// Comparing takes more than quadratic time, so a longer stretch is marked as a whole.
const MOST_COMPARED_WORDS = 200;
// Lines that have less than this share in common are unrelated, and marks in them would be noise.
const LEAST_SHARED = 0.4;

const split = (line: string): string[] => line.match(/[\p{L}\p{M}\p{N}_]+|\s+|\S/gu) ?? [];

function compareWords(a: string[], b: string[]): { value: string[]; added?: boolean; removed?: boolean }[] {
  const shortest = Math.min(a.length, b.length);
  let [head, tail] = [0, 0];
  while (head < shortest && a[head] === b[head]) head++;
  while (head + tail < shortest && a[a.length - 1 - tail] === b[b.length - 1 - tail]) tail++;
  const [from, to] = [a.slice(head, a.length - tail), b.slice(head, b.length - tail)];
  const middle = from.length + to.length > MOST_COMPARED_WORDS
    ? [{ value: from, removed: true }, { value: to, added: true }]
    : diffArrays(from, to);
  return [{ value: a.slice(0, head) }, ...middle, { value: a.slice(a.length - tail) }];
}

// Returns the pieces of both lines, or nothing if the lines are unrelated.
export function changedWords(before: string, after: string): [Piece[], Piece[]] | undefined {
  const [removedSide, addedSide]: [Piece[], Piece[]] = [[], []];
  let shared = 0;
  for (const { value, added = false, removed = false } of compareWords(split(before), split(after))) {
    const text = value.join('');
    if (text === '') continue;
    if (!added) removedSide.push({ text, changed: removed });
    if (!removed) addedSide.push({ text, changed: added });
    if (!added && !removed) shared += text.trim().length;
  }
  const shortest = Math.min(before.trim().length, after.trim().length);
  return shared > 0 && shared >= LEAST_SHARED * shortest ? [removedSide, addedSide] : undefined;
}
