// Loads the dashboard's TypeScript modules into Node.js, for tests that need no browser.
import { execFileSync } from 'node:child_process';
import path from 'node:path';

// Returns all exports of `files`, which are relative to ui/src. The modules see `hash` as the page's address.
export function importUi(files, hash = '#/') {
  const input = files.map((file) => `export * from './${file}';`).join('\n');
  const browser = `const location = ${JSON.stringify({ hash })}, window = new EventTarget(), localStorage = { getItem: () => null };`;
  const bundle = execFileSync('esbuild', ['--bundle', '--format=esm', `--banner:js=${browser}`], {
    input, cwd: path.resolve(import.meta.dirname, '../../../ui/src'), env: { ...process.env, NODE_PATH: '/usr/share/nodejs' } });
  return import(`data:text/javascript;base64,${bundle.toString('base64')}`);
}
