// Checks that every Prometheus alert says what to do and has a promtool test, and that docs/reference/runbook.md is generated
// from the rules. UPDATE=1 writes that page.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';

const root = path.resolve(import.meta.dirname, '../../..');
const read = (file) => fs.readFileSync(path.join(root, file), 'utf8');
const RUNBOOK = 'docs/reference/runbook.md';
const INTRODUCTION = `# Runbook: Prometheus alerts

<!-- Generated from packaging/observe/rules.yml: UPDATE=1 tests/e2e/run runbook-page.test.mjs -->

This page says what each alert of [\`rules.yml\`](../../packaging/observe/rules.yml) means and what to do. Alerts carry the same
text in their \`description\`. Start with [\`quoratectl doctor\`](../guides/troubleshooting.md).
`;

function parseAlert(text) {
  const field = (pattern) => pattern.exec(text)?.[1];
  return {
    name: field(/^(\w+)/),
    wait: field(/^ {8}for: (\w+)$/m),
    severity: field(/^ {8}labels: \{severity: (\w+)\}$/m),
    runbook: field(/^ {10}runbook: (\S+)$/m),
    description: field(/^ {10}description: \|\n((?: {12}.*\n|\n)+)/m)?.replace(/^ {12}/gm, '').trim(),
  };
}

const [preamble, ...parts] = read('packaging/observe/rules.yml').split(/^ {6}# Section: /m);
const sections = parts.map((part) => {
  const [title, ...alerts] = part.split(/^ {6}- alert: /m);
  return { title: title.trim(), alerts: alerts.map(parseAlert) };
});

// Links in the rules start at the root of the repository. runbook.test.mjs runs the commands.
function entryOf({ name, wait, severity, description }) {
  const text = description.replaceAll(`](${RUNBOOK}#`, '](#').replaceAll('```sh\n', '```sh elsewhere=operations/runbook.test.mjs\n')
    .replace(/\]\((docs\/[^)]+)\)/g, (_, target) => `](${path.relative(path.dirname(RUNBOOK), target)})`);
  return `### ${name}\n\nSeverity: ${severity}. Fires ${wait ? `after ${wait}` : 'at once'}.\n\n${text}\n`;
}

test('every alert has a description, a link to the runbook and a promtool test', () => {
  const alerts = sections.flatMap((s) => s.alerts), tests = read('tests/deploy/alerts.yml');
  assert.doesNotMatch(preamble, /- alert:/, 'every alert is in a section');
  assert.ok(alerts.length >= 20);
  for (const { name, severity, runbook, description } of alerts) {
    assert.ok(severity && description, `the severity and description of ${name}`);
    assert.equal(runbook, `${RUNBOOK}#${name.toLowerCase()}`);
    assert.ok(tests.includes(`alertname="${name}"`), `the test of ${name}`);
  }
});

test('the runbook is generated from the rules', () => {
  const page = [INTRODUCTION, ...sections.flatMap(({ title, alerts }) => [`## ${title}\n`, ...alerts.map(entryOf)])].join('\n');
  if (process.env.UPDATE) fs.writeFileSync(path.join(root, RUNBOOK), page);
  assert.equal(read(RUNBOOK), page, 'out of date: UPDATE=1 tests/e2e/run runbook-page.test.mjs');
});
