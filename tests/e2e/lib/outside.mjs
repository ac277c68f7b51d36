// What some tests need from outside this repository. Each `missing` is the test's `skip` option.
import fs from 'node:fs';
import path from 'node:path';

// Recordings of vendors and other published data are in the directory QUORATE_TEST_DATA (tests/README.md).
export function outsideData(name) {
  const directory = process.env.QUORATE_TEST_DATA;
  if (!directory) return { missing: `QUORATE_TEST_DATA is not set, and ${name} would be there` };
  const file = path.resolve(process.env.QUORATE_ROOT ?? '.', directory, name);
  return { file, missing: !fs.existsSync(file) && `${file} does not exist` };
}

// The quick tier does not use these programs even where they are installed, so it checks the same on every machine.
export function heavyProgram(what, found) {
  if (process.env.QUORATE_TEST_TIER === 'quick') return { missing: `it needs ${what}, which the quick tier does not use` };
  return { program: found, missing: !found && `it needs ${what}, which is not installed` };
}
