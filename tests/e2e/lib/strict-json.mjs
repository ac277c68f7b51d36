// Finds what JSON.parse() lets pass but stricter readers, such as quoratectl, reject.
import assert from 'node:assert';
import { isUtf8 } from 'node:buffer';

const TOKENS = /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|[{}]/g;

// Returns the flaws of a text or of bytes: "syntax", "encoding", "surrogate" and "duplicate NAME".
export function flawsOf(json) {
  const text = json.toString(), flaws = new Set(), objects = [];
  if (typeof json !== 'string' && !isUtf8(json)) flaws.add('encoding');
  try {
    JSON.parse(text);
  } catch {
    return [...flaws, 'syntax'];
  }
  for (const [token, string, isName] of text.matchAll(TOKENS)) {
    if (token === '{') objects.push(new Set());
    if (token === '}') objects.pop();
    if (!string) continue;
    const value = string.includes('\\') ? JSON.parse(string) : string.slice(1, -1);
    if (!value.isWellFormed()) flaws.add('surrogate');
    if (isName && objects.at(-1).has(value)) flaws.add(`duplicate ${value}`);
    if (isName) objects.at(-1).add(value);
  }
  return [...flaws];
}

// Like JSON.parse(), but a member that is given twice is an error.
export function parseUnique(text) {
  const value = JSON.parse(text), twice = flawsOf(text).filter((flaw) => flaw.startsWith('duplicate'));
  assert.deepEqual(twice, [], `${twice.join(', ')} in ${text.slice(0, 2000)}`);
  return value;
}
