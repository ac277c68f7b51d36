// Turns the fenced blocks of a manual page into one shell script that does what a reader would do.
//
//   ```sh                      is run by one shell, in the order of the page
//   ```sh elsewhere=FILE       is not run here; FILE has a test of these commands
//   ```yaml                    with `kind:`, is applied and becomes the file that the next `-f NAME` refers to
//   ```python run, ```js run   is run with the official SDKs, in the shell's environment
//   ```json, ```python         must parse
import fs from 'node:fs';
import path from 'node:path';

// The pages of the manual, relative to the repository. Beside the index, docs/ itself has only pointers to moved pages.
export function pagesOf(root) {
  return ['tutorial', 'guides', 'explanations', 'reference'].flatMap((folder) => fs.readdirSync(path.join(root, 'docs', folder))
    .filter((f) => f.endsWith('.md')).map((f) => `docs/${folder}/${f}`));
}

export function blocksOf(file) {
  const blocks = [];
  let open = null;
  for (const [i, line] of fs.readFileSync(file, 'utf8').split('\n').entries()) {
    const fence = /^```(\w*) ?(.*)$/.exec(line);
    if (open && line === '```') {
      blocks.push(open);
      open = null;
    } else if (open) open.text += `${line}\n`;
    else if (fence) open = { line: i + 1, lang: fence[1], info: fence[2], text: '' };
  }
  return blocks;
}

const quoted = (text) => `<<'END_OF_EXAMPLE'\n${text}END_OF_EXAMPLE\n`;

// The caller sets SDK_PYTHON, SDK_NODE and SDK_MODULES, the directory that contains node_modules.
const interpreters = { python: '"$SDK_PYTHON" -', js: 'env -C "$SDK_MODULES" "$SDK_NODE" --input-type=module -' };

function shellOf({ line, lang, info, text }) {
  if (info === 'run') {
    if (!interpreters[lang]) throw new Error(`line ${line}: only python and js blocks can be marked 'run'`);
    return `await_key\n${interpreters[lang]} ${quoted(text)}`;
  }
  if (lang === 'yaml' && /^(- )?kind:/m.test(text)) return `cat > example.yaml ${quoted(text)}quoratectl apply -f example.yaml\n`;
  if (lang === 'json') return `node -e 'JSON.parse(require("fs").readFileSync(0))' ${quoted(text)}`;
  if (lang === 'python') return `python3 -c 'import sys; compile(sys.stdin.read(), "example", "exec")' ${quoted(text)}`;
  if (lang !== 'sh' || info) return '';
  const files = [...text.matchAll(/ -f (\w[\w.-]*)/g)].map((m) => `cp example.yaml ${m[1]}\n`);
  return files.join('') + text;
}

// A script can use a new key before it has reached the gateway, which a reader is too slow to do. So curl retries.
const prelude = `set -euo pipefail
curl() {
    for _ in $(seq 100); do command curl -sS --fail-with-body "$@" && return; sleep 0.1; done
    return 1
}
await_key() { curl --head -o /dev/null "$GATEWAY/v1/models" -H "Authorization: Bearer $KEY"; }
`;

// Returns null for a page that has nothing to run.
export function scriptOf(file, wanted = () => true) {
  const steps = blocksOf(file).filter(wanted).map((b) => {
    const shell = shellOf(b);
    return shell && `echo "--- ${path.basename(file)}:${b.line}" >&2\n${shell}`;
  }).join('');
  return steps ? prelude + steps : null;
}

// Splits the quick start's shell blocks into the set-up, which the other pages assume, and the trials of its last step.
// The set-up needs SLACK, and the key and base URL of OpenAI and Anthropic in their SDKs' variables.
export function quickStartOf(root) {
  const file = path.join(root, 'docs/tutorial/quick-start.md');
  const lastStep = fs.readFileSync(file, 'utf8').split('\n').findLastIndex((line) => /^## \d/.test(line));
  const isSetup = (block) => block.line < lastStep;
  return { file, isSetup, setup: scriptOf(file, (b) => b.lang === 'sh' && isSetup(b)), trials: blocksOf(file).filter((b) => !isSetup(b)) };
}
