// What the README's commands and CMake say on a system that lacks what they need. The step `container` has a real engine.
import assert from 'node:assert';
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';

const root = path.resolve(import.meta.dirname, '../../..');
const skip = spawnSync('unshare', ['--mount', 'true']).status !== 0 && 'this needs a mount namespace';

function scratch(t) {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'other-system-'));
  t.after(() => fs.rmSync(dir, { recursive: true }));
  return dir;
}

// The PATH has only basic tools and what the test puts into @dir, so no engine of this machine is found.
function runOn([name, id, codename], dir, script, checkout = root) {
  for (const tool of ['bash', 'dirname', 'false', 'mount', 'sed', 'tail', 'true', 'uname', 'unshare']) fs.symlinkSync(`/usr/bin/${tool}`, path.join(dir, tool));
  fs.writeFileSync(path.join(dir, 'os-release'), `PRETTY_NAME="${name}"\nID=${id}\nVERSION_CODENAME=${codename}\n`);
  const { status, stderr } = spawnSync('unshare', ['--mount', 'bash', '-c', 'mount --bind os-release /etc/os-release && exec "$0"', path.join(checkout, script)],
    { cwd: dir, env: { PATH: dir }, encoding: 'utf8', timeout: 60000 });
  assert.equal(status, 1, stderr);
  return stderr;
}

// This checkout may have a toolchain in build/.
function copyOfScripts(t) {
  const dir = scratch(t);
  for (const part of ['script', '.python-version', 'base/version']) fs.cpSync(path.join(root, part), path.join(dir, part), { recursive: true });
  return dir;
}

const systems = [['Fedora 42', 'fedora', ''], ['Ubuntu 24.04', 'ubuntu', 'noble'], ['Debian 11', 'debian', 'bullseye']];
for (const system of systems) {
  test(`on ${system[0]} without an engine, the commands say what to install`, { skip }, (t) => {
    for (const script of ['script/demo', 'script/server', 'script/test']) {
      const said = runOn(system, scratch(t), script);
      assert.ok(said.includes(`this is ${system[0]}.\nInstall and start Docker or Podman`), said);
      assert.match(said, /tar -xzf (quorate-\S+)-linux-a..64\.tar\.gz\n +\1\/bin\/quorated --dev/);
    }
  });
}

test('on Debian with neither the compiler, a conda client nor an engine, one message names all three', { skip }, (t) => {
  for (const script of ['script/demo', 'script/server', 'script/test']) {
    const said = runOn(['Debian 13', 'debian', 'trixie'], scratch(t), script, copyOfScripts(t));
    assert.match(said, /^Quorate needs GCC 16, .*\n.*micromamba or conda.*\nOr install and start Docker or Podman/m);
  }
});

test('an engine that does not respond is named with its error', { skip }, (t) => {
  const dir = scratch(t);
  fs.writeFileSync(path.join(dir, 'docker'), '#!/bin/sh\necho Cannot connect to the Docker daemon >&2\nexit 1\n', { mode: 0o755 });
  assert.match(runOn(systems[0], dir, 'script/test'), /docker is installed, but 'docker info' fails:\nCannot connect/);
});

const read = (file) => fs.readFileSync(path.join(root, file), 'utf8');

test('Compose passes on exactly the variables from which a node creates providers', () => {
  const vendors = read('base/spec/vendor/vendor.def').split(/^X\(/m).filter((row) => !/\.(key_env_is_general|retired) =/.test(row));
  const lists = [...vendors.join('').matchAll(/\.(?:key|url)_env = "([^"]+)"/g),
    ...read('base/spec/convert/discover.c').matchAll(/discover_first\("([^"]+)"/g)];
  const wanted = new Set(lists.flatMap(([, names]) => names.split(' ')));
  assert.deepEqual(/environment: \[(.*?)\]/s.exec(read('compose.yaml'))[1].trim().split(/,\s+/), [...wanted].sort());
});

test("with Windows' setting for line ends, Git changes neither a script nor a test's input", (t) => {
  const dir = scratch(t), git = (...args) => execFileSync('git', ['-c', 'core.autocrlf=true', ...args], { cwd: dir, env: { PATH: process.env.PATH } });
  const files = Object.entries({
    '.gitattributes': read('.gitattributes'), 'script/setup': read('script/setup'),
    'tests/fuzz/corpus/http/seed': 'GET / HTTP/1.1\r\n\r\n', 'tests/fixtures/mixed.txt': 'a\r\nb\n', 'docs/image.png': '\0\r\n\n' });
  for (const [file, content] of files) {
    fs.mkdirSync(path.dirname(path.join(dir, file)), { recursive: true });
    fs.writeFileSync(path.join(dir, file), content);
  }
  git('init', '--quiet');
  git('add', '.');
  git('checkout-index', '--all', '--prefix=clone/');
  for (const [file, content] of files) assert.equal(fs.readFileSync(path.join(dir, 'clone', file), 'utf8'), content, file);
});

const configure = (dir, env) => spawnSync('cmake', ['-S', root, '-B', dir], { env: { ...process.env, ...env }, encoding: 'utf8' });

test('plain CMake names all missing libraries at once, and then needs neither tests nor -Werror', (t) => {
  const dir = scratch(t), failed = configure(dir, { PKG_CONFIG_LIBDIR: dir });
  assert.equal(failed.status, 1);
  assert.match(failed.stderr, /library openssl>=3\n.*library rocksdb\n.*script\/setup/s);
  assert.doesNotMatch(failed.stderr, /cmocka/);

  const { status, stderr } = configure(dir);
  assert.equal(status, 0, stderr);
  const commands = JSON.parse(fs.readFileSync(path.join(dir, 'compile_commands.json'), 'utf8'));
  assert.ok(commands.length > 0);
  assert.deepEqual(commands.filter((c) => c.command.includes('-Werror') || c.file.startsWith(path.join(root, 'tests'))), []);
});
