// An operator's usual mistakes are reported with their cause.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { binary, Cluster } from '../lib/cluster.mjs';

let c;
before(async () => { c = await Cluster.start({ nodes: 1 }); });
after(() => c.stop());

test('erase warns of a team that does not exist', async () => {
  await c.apply({ kind: 'team', name: 'research', spec: {} });
  const wrong = await c.ctl('erase', 'user', 'ann', '--team', 'reserch'), right = await c.ctl('erase', 'user', 'ann', '--team', 'research');
  assert.match(wrong.err, /team reserch does not exist/);
  assert.deepEqual([wrong.code, right.code, right.err], [0, 0, '']);
});

test('a mistyped token is reported as invalid, not as missing', async () => {
  const r = await fetch(`http://127.0.0.1:${c.nodes[0].admin}/admin/v1/teams`, { headers: { authorization: `Bearer ${c.token}x` } });
  assert.equal(r.status, 401);
  assert.match((await r.json()).error.message, /This token is not valid/);
});

test('a memory budget without its unit is rejected', () => {
  const check = (size) => {
    const file = path.join(c.dir, 'check.yaml');
    fs.writeFileSync(file, `${fs.readFileSync(path.join(c.dir, 'n1.yaml'), 'utf8').replace(/^limits:.*\n/m, '')}limits: {memory: ${size}}\n`);
    return spawnSync(binary, ['--config', file, '--check'], { encoding: 'utf8' });
  };
  assert.match(check('512').stderr, /limits\.memory: expected a size like 512MiB/);
  assert.equal(check('512MiB').status, 0);
});

test('doctor blames the address, not the token, outside admin_allowed_ips', async () => {
  const [n] = c.nodes;
  await c.kill(n, 'SIGINT');
  c.edit(n, (text) => `${text}admin_allowed_ips: [127.0.0.2]\n`);
  c.run(n);
  const { out } = await c.until('the node refuses', () => c.ctl('doctor').then((r) => /403/.test(r.out) && r));
  assert.match(out, /127\.0\.0\.1 is not in admin_allowed_ips of n1\.$/m);
});
