// The examples of the last release's manual run against today's programs, and what its `export` wrote applies.
// --test-name-pattern=docs/guides/cache.md selects a page. tests/suites/released.sh builds that release.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { after, describe, test } from 'node:test';
import { succeeded } from '../lib/backup.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { pagesOf, quickStartOf, scriptOf } from '../lib/examples.mjs';
import { FakeClock } from '../lib/fake-clock.mjs';
import { here } from '../lib/here.mjs';
import { guidesOf, setupOf, skip, startReader } from '../lib/reader.mjs';
import { released } from '../lib/released.mjs';
import { FIXTURES, rise, unpack } from '../lib/stored.mjs';

// The lines of examples that are not run, each with words that an upgrade step in the changelog must have. A release empties it.
const EXCEPTIONS = [];
// The fields that an upgrade step removes from users' files.
const REMOVED_FIELDS = [];

const root = path.resolve(here, '../..'), options = { skip, timeout: 480000 };
const [commit, version] = fs.readFileSync(path.join(FIXTURES, 'interface.txt'), 'utf8').split(/\s/, 2);
const manual = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-manual-'));
after(() => fs.rmSync(manual, { recursive: true }));
execFileSync('tar', ['-x', '-C', manual], { input: execFileSync('git', ['-C', root, 'archive', commit, 'README.md', 'docs'], { maxBuffer: 2 ** 27 }) });

const scriptAt = (page) => scriptOf(path.join(manual, page)) ?? '';
const withoutExceptions = (script) => EXCEPTIONS.reduce((rest, { line }) => rest.replace(line, ''), script);
const quickStart = path.relative(manual, quickStartOf(manual).file);

test('each exception is an example that the changelog gives a step for', () => {
  const changelog = fs.readFileSync(path.join(root, 'CHANGELOG.md'), 'utf8'), examples = pagesOf(manual).map(scriptAt).join('');
  const newer = changelog.slice(0, changelog.indexOf(`\n## [${version}]`));
  const steps = newer.split(/^(?=###? )/m).filter((section) => /^### (Upgrade|Removed)/.test(section)).join('').replace(/\s+/g, ' ');
  for (const { line, step } of EXCEPTIONS) {
    assert.ok(examples.match(line), `no example matches ${line}`);
    assert.match(steps, new RegExp(`\`[^\`]*\\b${step}\\b[^\`]*\``), `no upgrade step names \`${step}\``);
  }
  for (const field of REMOVED_FIELDS) assert.match(steps, new RegExp(`Remove [^.]*\`${field}\``));
});

describe(`the manual of ${version}`, { concurrency: 2 }, () => {
  test('README.md', options, async (t) => {
    const { cluster, run } = await startReader(t, manual);
    const script = scriptAt('README.md').replaceAll('http://127.0.0.1:8080', cluster.gatewayUrl(cluster.nodes[0]));
    assert.match(await run(`quoratectl provider discover\n${withoutExceptions(script)}`), /^Hello from the vendor\.$/m);
  });

  // The last step of the quick start makes requests fail on purpose, so only its set-up is run.
  test(quickStart, options, async (t) => {
    const { file, isSetup } = quickStartOf(manual), { run } = await startReader(t, manual);
    assert.match(await run(withoutExceptions(scriptOf(file, isSetup))), /Hello from the vendor\./);
  });

  for (const page of pagesOf(manual).filter((each) => each !== quickStart && scriptAt(each))) {
    test(page, options, async (t) => {
      await (await startReader(t, manual)).run(withoutExceptions(setupOf(manual) + scriptAt(page)));
    });
  }
});

// Returns the file that the release's own CLI writes, after the upgrade steps.
function exportAsReleased(c, ...flags) {
  const file = path.join(c.dir, `exported${flags.length}.yaml`);
  const text = execFileSync(path.join(path.dirname(released), 'quoratectl'), ['export', ...flags,
    '--endpoint', `http://127.0.0.1:${c.nodes[0].admin}`, '--token-file', path.join(c.dir, 'admin.token')], { stdio: 'pipe', encoding: 'utf8' });
  fs.writeFileSync(file, REMOVED_FIELDS.reduce((rest, field) => rest.replace(new RegExp(`^ +${field}: .*\n`, 'gm'), ''), text));
  return file;
}

// A repository that holds the export must neither fail nor undo what the upgrade has written.
async function checkAppliesAfterUpgrade(c) {
  const file = exportAsReleased(c);
  await c.upgradeStopped();
  await rise(c);
  const resources = async () => succeeded(await c.ctl('export')).split(/^---\n/m).map((r) => r.split('\n').sort().join('\n')); // Fields may move.
  const before = await resources();
  succeeded(await c.ctl('apply', '-f', file));
  const now = await resources();
  assert.deepEqual(now.filter((r) => !before.includes(r)), before.filter((r) => !now.includes(r)));
}

test(`what ${version} exported after all its guides applies to a new cluster, and changes nothing in the upgraded one`, options, async (t) => {
  const { cluster: c, run } = await startReader(t, manual, released), { cluster: fresh } = await startReader(t, manual);
  await run(setupOf(manual) + guidesOf(manual).map(scriptAt).join(''));
  const moved = exportAsReleased(c, '--with-secrets', (await fresh.admin('GET', 'cluster')).public_key);
  fs.writeFileSync(moved, fs.readFileSync(moved, 'utf8').replace(/sealed:\w+/g, 'an-example')); // The export names those that it could not move.
  succeeded(await fresh.ctl('apply', '-f', moved));
  await checkAppliesAfterUpgrade(c);
});

test(`what ${version} exported of its stored sample changes nothing in the upgraded cluster`, options, async (t) => {
  const probe = await Cluster.start({ nodes: 1, program: released });
  const { feature_level_known: format } = await probe.admin('GET', 'cluster').finally(() => probe.stop());
  const { stored, said } = unpack(t, format), clock = new FakeClock(Date.parse(said.at) + 3600000);
  const c = await clock.lend(() => Cluster.start({ nodes: 1, program: released, stored, env: clock.env }));
  t.after(() => c.stop());
  await checkAppliesAfterUpgrade(c);
});
