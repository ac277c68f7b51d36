// Checks that every Prometheus alert says what to do and has a promtool test, and that docs/reference/runbook.md is generated
// from the rules. UPDATE=1 writes that page. In conditions.json, each condition that fails `doctor` has its alert or a reason.
// A row's `message` is the start of doctor's text, with … for each value.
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
text in their \`description\`. Start with [\`quoratectl doctor\`](../guides/troubleshooting.md). Every condition that fails it has
an alert, except that two endpoints have different states, which no single node can see.
`;

function parseAlert(text) {
  const field = (pattern) => pattern.exec(text)?.[1];
  return {
    name: field(/^(\w+)/),
    expr: field(/^ {8}expr: (.+)$/m),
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
  return `### ${name}\n\nSeverity: ${severity}${wait ? `, after ${wait}` : ''}.\n\n${text}\n`;
}

const conditions = JSON.parse(read('packaging/observe/conditions.json'));

// Returns the messages with which doctor can fail. Any other use of that status must be a comparison, so none is overlooked.
function failuresOfDoctor() {
  const files = fs.readdirSync(path.join(root, 'client/doctor')).filter((file) => file.endsWith('.c'));
  const source = files.map((file) => read(`client/doctor/${file}`)).join('\n').replace(/[=!<>]= CHECKS_FAILED/g, '');
  const reports = [...source.matchAll(/checks_report\(\s*c,[^;]*?CHECKS_FAILED[^;",]*,((?:\s*"(?:[^"\\]|\\.)*")+)/g)];
  assert.equal(reports.length, source.match(/CHECKS_FAILED/g).length, 'CHECKS_FAILED is only passed to checks_report(), with a literal text');
  return reports.map(([, literals]) => literals.trim().slice(1, -1).replace(/"\s+"/g, '').replace(/%[.*\d]*[lz]*[sduf]/g, '…'));
}

test('every condition that fails doctor has an alert on its metric, or a reason', () => {
  const failures = failuresOfDoctor(), alerts = sections.flatMap((s) => s.alerts);
  assert.deepEqual(conditions.filter((row) => row.reason).map((row) => row.check), ['state'], 'the exceptions that the introduction names');
  for (const text of failures) assert.ok(conditions.some(({ message }) => text.startsWith(message)), `conditions.json has no row for: ${text}`);
  for (const { check, message, metric, alert, reason } of conditions) {
    assert.equal(failures.filter((text) => text.startsWith(message)).length, 1, `one failure begins with: ${message}`);
    assert.ok(read('client/doctor/checks.c').includes(`{"${check}", `), `the check ${check}`);
    if (!reason) assert.match(alerts.find(({ name }) => name === alert)?.expr ?? '', new RegExp(`\\b${metric}\\b`), `${alert} uses ${metric}`);
  }
});

test('no rule or panel mixes clusters', () => {
  for (const { name, expr } of sections.flatMap((s) => s.alerts)) {
    assert.doesNotMatch(expr, /\b(sum|min|max|avg|count)\b(?! by \(namespace, cluster, gateway_cluster\b)|\bon \((?!namespace, cluster, )|\bjob[,)]/, name);
  }
  for (const { expr } of JSON.parse(read('packaging/observe/grafana.json')).panels.flatMap((panel) => panel.targets)) {
    const rest = expr.replace(/quorate_\w+\{namespace=~"\$namespace", cluster=~"\$cluster", gateway_cluster=~"\$gateway_cluster"\}/g, '');
    assert.doesNotMatch(rest, /quorate_/, expr);
  }
});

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
