// A reporter for node:test. It prints a failure when it happens, with the logs of the nodes involved, and ends with the
// line that script/test reads. That script shows lines that start with "FAIL" or "  |" immediately, and judges those with "SKIP".
import fs from 'node:fs';
import { inspect } from 'node:util';
import { logsSince } from './logs.mjs';

const running = new Map();
const quoted = (text) => text.split('\n').filter(Boolean).map((line) => `  | ${line}\n`).join('');
const keyOf = ({ nesting, name }) => `${nesting} ${name}`;

// script/test sends SIGTERM when the step's time is up.
process.once('SIGTERM', () => {
  const names = [...running.values()].map((test) => test.name).join(' > ');
  fs.writeSync(1, `FAIL still running: ${names || 'no test, but something keeps the process alive'}\n${quoted(logsSince(Date.now()))}`);
  process.exit(1);
});

function failure({ name, details: { error } }, startedAt) {
  if (error.failureType === 'subtestsFailed') return `not ok ${name}\n`;
  const cause = error.cause ?? error;
  const text = typeof cause === 'string' ? cause : inspect(cause, { depth: 3 });
  const logs = logsSince(startedAt);
  return `FAIL ${name}\n${quoted(text)}${text.includes('\n--- n1\n') ? '' : quoted(logs)}`;
}

export default async function* report(events) {
  let passed = 0, failed = 0, skipped = 0;
  for await (const { type, data } of events) {
    if (type === 'test:dequeue') running.set(keyOf(data), { name: data.name, startedAt: Date.now() });
    if (type === 'test:diagnostic') yield `# ${data.message}\n`;
    if (type !== 'test:pass' && type !== 'test:fail') continue;

    const startedAt = running.get(keyOf(data))?.startedAt ?? 0;
    running.delete(keyOf(data));
    if (type === 'test:fail') {
      failed++;
      yield failure(data, startedAt);
    } else if (data.skip) {
      skipped++;
      yield `SKIP ${data.name}: ${data.skip}\n`;
    } else {
      passed++;
      yield `ok ${'  '.repeat(data.nesting)}${data.name} (${(data.details.duration_ms / 1000).toFixed(1)} s)\n`;
    }
  }
  yield `${passed} passed, ${failed} failed, ${skipped} skipped\n`;
}
