// Rows of the built-in prices and profiles that the newest lists would change, or else what keeps script/prices from using them.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { findAll, listPath, read, root } from './sources.mjs';

const rowsOf = (catalogue) => new Set(findAll(catalogue, /^X\("(.+)",$([^]*?)^\)/gm)
  .flatMap(([vendor, rows]) => [...rows.matchAll(/^"(.+)\\n"$/gm)].map(([, row]) => `${vendor} ${row}`)));

export function prices() {
  const builtIn = read('base/prices/catalogue.def');
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'drift-')), out = path.join(dir, 'catalogue.def');
  // With today's date, a scheduled price that has begun would look like a change.
  const [[date]] = findAll(builtIn, /CATALOGUE_DATE "(.*)"/g), lists = ['genai-prices', 'litellm', 'pi-ai'].map(listPath);
  try {
    const { status, stderr } = spawnSync(path.join(root, 'script/prices'), [...lists, '--date', date, '--out', out], { encoding: 'utf8' });
    if (status !== 0) return stderr.trim().split('\n');
    const ours = rowsOf(builtIn), theirs = rowsOf(read(out));
    return [...ours.symmetricDifference(theirs)].sort().map((row) => `${row} is only ${ours.has(row) ? 'built in' : 'in the lists'}`);
  } finally {
    fs.rmSync(dir, { recursive: true });
  }
}
