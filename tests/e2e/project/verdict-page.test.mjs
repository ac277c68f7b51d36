// Generates the table in docs/reference/verdicts.md from node/llm/provider/verdict.def. UPDATE=1 rewrites the page.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';

const root = path.resolve(import.meta.dirname, '../../..');
const read = (file) => fs.readFileSync(path.join(root, file), 'utf8');

function row([, name, , fault, properties, meaning]) {
  const has = (property) => (properties.split(' | ').includes(property) ? 'yes' : 'no');
  return `| \`${name}\` | ${meaning} | ${has('RAN')} | ${has('CONTENT')} | ${fault.toLowerCase()} | ${has('RETRY')} |\n`;
}

test('docs/reference/verdicts.md is up to date', () => {
  const page = 'docs/reference/verdicts.md', source = read('node/llm/provider/verdict.def');
  const rows = [...source.matchAll(/^X\(\w+, "(\w+)", (\w+), (\w+), ([^,]+),\s+"(.+)"\)$/gm)];
  assert.equal(rows.length, source.match(/^X\(/gm).length);
  const table = `| Verdict | What happened | May have run | Content | Fault | Retry |\n${'|---'.repeat(6)}|\n${rows.map(row).join('')}`;
  const now = read(page).replace(/(<!-- Generated.*\n)[^]*(<!-- End)/, (_, start, end) => `${start}\n${table}\n${end}`);
  if (process.env.UPDATE) fs.writeFileSync(path.join(root, page), now);
  assert.ok(now.includes(table) && now === read(page), `${page} is stale: run UPDATE=1 tests/e2e/run verdict-page.test.mjs`);
});
