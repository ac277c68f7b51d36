// The error text of a replicated command is part of the state hash, so nodes of two versions diverge if it changes.
// tests/fixtures/stored-messages.txt lists that text. Add a line for a new message; never edit or remove one.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { here } from '../lib/here.mjs';

const root = path.resolve(here, '../..');
const read = (file) => fs.readFileSync(path.join(root, file), 'utf8');
const STRING = String.raw`"(?:[^"\\]|\\.)*"`;
const CALL = new RegExp(String.raw`(?:fsm_result_fail\(|errmsg_set\(|snprintf\(l->why|\.refusal =)(?:${STRING}|[^";])*;`, 'g');

// Returns the string literals in C source text, with adjacent ones joined.
const literalsOf = (source) => [...source.matchAll(new RegExp(String.raw`${STRING}(?:\s*${STRING})*`, 'g'))]
  .map(([text]) => text.slice(1, -1).replace(/"\s+"/g, ''));

// The errors of snapshot decoding and of the invariant checks are not stored.
const sources = fs.readdirSync(path.join(root, 'raft/state'), { recursive: true })
  .filter((f) => /^(fsm|ledger|credit_apply|month_close|budget_step)(?!_snapshot|_check).*\.c$/.test(path.basename(f)));
const messages = sources.flatMap((f) => read(`raft/state/${f}`).match(CALL) ?? []).flatMap(literalsOf).filter((text) => text !== '');

test('the error messages in the replicated state are unchanged', () => {
  assert.deepEqual([...new Set(messages)].sort(), read('tests/fixtures/stored-messages.txt').slice(0, -1).split('\n').map((line) => JSON.parse(line)));
});

test('every message that has a reason is one that the state machine produces', () => {
  const table = read('raft/command/reason.def').split(/^X\(/m).slice(1).map((row) => literalsOf(row)[0]);
  const patterns = messages.map((text) => text.replace(/%(\.\*s|s %s|s|d|llu)/g, '*'));
  assert.ok(table.length > 0);
  for (const stored of table) {
    // These errors are assembled from two parts.
    const own = stored.replace(/^(route \*: |The budget )/, '').replace('Quota each_values reached:', 'Team');
    const isPrefix = /\S\*$/.test(own);
    assert.ok(patterns.some((text) => (isPrefix ? text.startsWith(own.slice(0, -1)) : text === own)), stored);
  }
});
