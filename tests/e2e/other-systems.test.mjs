// script/server on a system that it cannot build on.
import assert from 'node:assert';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';

const script = path.resolve(import.meta.dirname, '../../script/server');
const skip = spawnSync('unshare', ['--mount', 'true']).status !== 0 && 'this needs a mount namespace';

for (const [name, id, codename] of [['Fedora 42', 'fedora', ''], ['Ubuntu 24.04', 'ubuntu', 'noble'], ['Debian 11', 'debian', 'bullseye']]) {
  test(`on ${name} it says how to use the archive`, { skip }, (t) => {
    const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'other-system-')), file = path.join(dir, 'os-release');
    t.after(() => fs.rmSync(dir, { recursive: true }));
    fs.writeFileSync(file, `PRETTY_NAME="${name}"\nID=${id}\nVERSION_CODENAME=${codename}\n`);
    const { status, stderr } = spawnSync('unshare', ['--mount', 'sh', '-c', 'mount --bind "$0" /etc/os-release && exec "$1"', file, script],
      { cwd: dir, env: { PATH: process.env.PATH }, encoding: 'utf8', timeout: 60000 });
    assert.equal(status, 1, stderr);
    assert.ok(stderr.includes(`this is ${name}.`), stderr);
    assert.match(stderr, /tar -xzf (quorate-\S+)-linux-a..64\.tar\.gz\n +\1\/bin\/quorated --dev/);
  });
}
