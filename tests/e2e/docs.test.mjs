// Every example of the manual does what the page says.
import assert from 'node:assert';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from './lib/cluster.mjs';
import { here } from './lib/here.mjs';
import { blocksOf, scriptOf } from './lib/examples.mjs';

const root = path.resolve(here, '../..');
const pages = ['README.md', ...fs.readdirSync(path.join(root, 'docs')).filter((f) => f.endsWith('.md')).map((f) => `docs/${f}`)].map((f) => path.join(root, f));

// Commands whose example is not run here must be named in the test that runs them.
function checkElsewhere(file, { line, info, text }) {
  const where = /^elsewhere=(\S+)$/.exec(info);
  assert.ok(where, `${file}:${line}: expected elsewhere=FILE, not '${info}'`);
  const test = fs.readFileSync(path.join(here, where[1]), 'utf8').replace(/[',]/g, '');
  for (const command of text.matchAll(/^quoratectl ((?:[a-z]+(?=\s|$) ?){1,2})/gm)) {
    assert.ok(test.includes(command[1].trim()), `${file}:${line}: ${where[1]} has no test of '${command[1]}'`);
  }
}

test('the examples of the manual', { timeout: 280000 }, async (t) => {
  for (const page of pages) {
    const name = path.relative(root, page);
    const script = scriptOf(page);
    await t.test(name, async (tt) => {
      for (const b of blocksOf(page)) if (b.lang === 'sh' && b.info) checkElsewhere(name, b);
      if (!script.includes('echo "---')) return;
      const c = await Cluster.start({ nodes: 1 });
      tt.after(() => c.stop());
      await c.until('all features are on', async () => {
        const { feature_level: on, feature_level_known: known } = await c.admin('GET', 'cluster');
        return on === known;
      });
      await c.apply({ kind: 'team', name: 'research', spec: {} });
      const { secret } = await c.key({ team: 'research' });
      const url = (port) => `http://127.0.0.1:${port}`;
      const { QUORATED, QUORATECTL } = process.env;
      const r = spawnSync('bash', [], { cwd: c.dir, input: script, encoding: 'utf8', timeout: 60000, env: {
        ...process.env, GATEWAY: url(c.nodes[0].gateway), KEY: secret, QUORATE_ENDPOINT: url(c.nodes[0].admin), QUORATE_TOKEN_FILE: path.join(c.dir, 'admin.token'),
        PATH: [...new Set([QUORATED, QUORATECTL].map((p) => path.dirname(p ?? path.join(root, 'build/dev/bin/x')))), process.env.PATH].join(':') } });
      assert.equal(r.status, 0, `${r.stderr.slice(-1500)}\n${r.stdout.slice(-1500)}`);
    });
  }
});
