// Tests that script/drift keeps quiet only about the very differences that have a reason. The slow step `drift` runs the script.
import assert from 'node:assert/strict';
import test from 'node:test';
import { parseReasons, unexplained } from '../../../script/drift.d/reasons.mjs';
import { findAll } from '../../../script/drift.d/sources.mjs';

test('a new difference, a changed one and a stale reason are printed', () => {
  const { urls } = parseReasons('# Why.\nurls: a is at v1\nurls: b is at v1\n\n# Why.\nflags: c\n', ['urls', 'flags']);
  assert.deepEqual(unexplained(['a is at v1', 'b is at v1beta', 'c', 'c'], urls), ['b is at v1beta', 'c', 'stale reason: b is at v1']);
});

test('an entry needs a reason and a topic', () => {
  assert.throws(() => parseReasons('# Why.\nurls: a\n\nurls: b\n', ['urls']), /"urls: b" has no reason/);
  assert.throws(() => parseReasons('# Why.\nurl: a\n', ['urls']), /does not begin with a topic/);
});

test('a source in which nothing is found is an error', () => assert.throws(() => findAll('', /post\((.*)\)/g), /nothing matches/));
