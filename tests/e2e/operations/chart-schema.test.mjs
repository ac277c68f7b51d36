// The Helm chart's schema lists the names of all node settings, so that Helm refuses a misspelled one.
// After a change to them, run: UPDATE=1 tests/e2e/run chart-schema.test.mjs
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { here } from '../lib/here.mjs';

const file = path.resolve(here, '../../packaging/helm/quorate/values.schema.json');
const quoratectl = process.env.QUORATECTL ?? path.resolve(here, '../../build/dev/bin/quoratectl');

// Only names are kept: the chart supplies the required settings, and a node checks the values.
function namesOf(schema, indent) {
  if (schema.items?.properties) return `{"items": ${namesOf(schema.items, indent)}}`;
  if (schema.additionalProperties !== false || Object.keys(schema.patternProperties ?? {}).length > 0) return '{}';
  const members = Object.entries(schema.properties).map(([name, member]) => `${indent}  "${name}": ${namesOf(member, `${indent}  `)}`);
  return `{"additionalProperties": false, "properties": {\n${members.join(',\n')}\n${indent}}}`;
}

test('the chart knows the same settings as the node', () => {
  const node = JSON.parse(execFileSync(quoratectl, ['schema', 'node'], { encoding: 'utf8' }));
  const stored = fs.readFileSync(file, 'utf8'), start = stored.lastIndexOf('\n    "settings": ');
  const expected = `${stored.slice(0, start)}\n    "settings": {"type": "object", ${namesOf(node, '    ').slice(1)}\n  }\n}\n`;
  if (process.env.UPDATE) fs.writeFileSync(file, expected);
  else assert.equal(stored, expected);
  assert.ok(JSON.parse(expected).definitions.settings.properties.limits.properties.bodies);
});
