// Packages of PyPI for a test, installed once into the build folder.
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';

// The interpreter that has @packages; null: they cannot be installed.
export async function python(name, packages) {
  const folder = path.join(process.env.QUORATE_ROOT, 'build', `python-${name}`);
  const program = path.join(folder, 'bin', 'python'), stamp = path.join(folder, 'installed');
  if (fs.existsSync(stamp) && fs.readFileSync(stamp, 'utf8') === packages.join(' ')) return program;
  try {
    await promisify(execFile)('python3', ['-m', 'venv', '--clear', folder]);
    await promisify(execFile)(program, ['-m', 'pip', 'install', '-q', '--no-compile', '--disable-pip-version-check', ...packages], { timeout: 180000 });
  } catch {
    return null;
  }
  fs.writeFileSync(stamp, packages.join(' '));
  return program;
}
