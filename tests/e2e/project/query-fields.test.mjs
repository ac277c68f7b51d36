// Generates the table of fields in docs/reference/queries.md from node/telemetry/model/. UPDATE=1 rewrites the page.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';

const root = path.resolve(import.meta.dirname, '../../..');
const read = (file) => fs.readFileSync(path.join(root, file), 'utf8');

const TYPES = { TEXT: 'text', TEXTS: 'list of texts', MIXED: 'text or number', COUNT: 'number', DURATION: 'duration', AMOUNT: 'amount', TIME: 'time', BOOLEAN: 'boolean' };
const SOURCES = {
  ALL: 'all', ROWS: 'records, requests, scores', CALLS: 'records, requests', TOTALS: 'traces, sessions, users', TRACES: 'traces',
  SESSIONS: 'sessions', AUTHORED: 'scores', FROM_RECORDS: 'records',
};

// The page has a section of its own for attempts.
const fields = [...read('node/telemetry/model/fields.def').matchAll(/^X\("(.+?)", (\w+), ([^,]+),/gm)]
  .map(([, name, type, sources]) => ({ name, type, sources: sources.split(' | ') })).filter((f) => f.sources[0] !== 'FROM_ATTEMPTS');
const descriptions = new Map([...read('node/telemetry/model/field_descriptions.def').replace(/"\n +"/g, '').matchAll(/^X\("(.+?)",\s+"(.+)"\)$/gm)]
  .map((m) => m.slice(1)));

function row({ name, type, sources }) {
  assert.ok(TYPES[type] && sources.every((s) => SOURCES[s]), `${name} has a type or source that this test does not know`);
  return `| \`${name.replace(/\.$/, '.KEY')}\` | ${TYPES[type]} | ${sources.map((s) => SOURCES[s]).join(', ')} | ${descriptions.get(name)} |\n`;
}

test('field_descriptions.def describes exactly the fields of fields.def', () => {
  assert.ok(descriptions.has('latency'));
  assert.deepEqual([...descriptions.keys()].sort(), fields.map((f) => f.name).sort());
});

test('docs/reference/queries.md is up to date', () => {
  const page = 'docs/reference/queries.md';
  const table = `| Field | Type | Sources | Description |\n|---|---|---|---|\n${fields.map(row).join('')}`;
  const now = read(page).replace(/(<!-- Generated.*\n)[^]*/, (_, marker) => `${marker}\n${table}`);
  if (process.env.UPDATE) fs.writeFileSync(path.join(root, page), now);
  assert.ok(now.includes(table) && now === read(page), `${page} is stale: run UPDATE=1 tests/e2e/run query-fields.test.mjs`);
});
