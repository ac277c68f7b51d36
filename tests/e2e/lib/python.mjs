// Finds a virtual environment that `tests/e2e/install pip` has created.
import fs from 'node:fs';
import path from 'node:path';

// Returns its interpreter, or null when the environment is not installed.
export function python(name) {
  const home = path.join(process.env.QUORATE_ROOT, 'build', `python-${name}`);
  return fs.existsSync(path.join(home, 'installed')) ? path.join(home, 'bin', 'python') : null;
}
