// Runs the real Copilot CLI with the variables of docs/guides/desktop-apps.md.
import assert from 'node:assert';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { promisify } from 'node:util';
import { blocksOf } from '../lib/examples.mjs';
import { here } from '../lib/here.mjs';
import { world } from '../lib/provider.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const root = path.resolve(here, '../..'), programs = path.join(root, 'build/npm-copilot/node_modules/.bin');
const recipe = blocksOf(path.join(root, 'docs/guides/desktop-apps.md')).find((b) => b.text.includes('COPILOT_')).text;
const skip = listsMissing || (!fs.existsSync(programs) && 'Copilot CLI is missing; see the step npm-copilot');

test('Copilot CLI reads a file, and its budget is charged what the vendor bills', { skip, timeout: 240000 }, async (t) => {
  const vendor = await Simulator.start();
  t.after(() => vendor.stop());
  const { cluster, url } = await world(t, { openai: vendor.provider('openai') });
  assert.equal((await cluster.ctl('team', 'create', 'research', '--budget', '5usd/day')).code, 0);
  const { secret } = await cluster.key({ team: 'research' });
  const home = fs.mkdtempSync(path.join(cluster.dir, 'home-')), file = path.join(home, 'note.txt');
  fs.writeFileSync(file, 'marmalade\n');
  vendor.respond = ({ body }) => (JSON.stringify(body).includes('marmalade') ? { text: 'I have read it.' } : { calls: [{ name: 'view', input: { path: file } }] });
  const env = { HOME: home, TMPDIR: home, PATH: `${programs}:${path.dirname(process.execPath)}:${process.env.PATH}`, GATEWAY: url, KEY: secret,
    COPILOT_OFFLINE: 'true', COPILOT_AUTO_UPDATE: 'false' };
  const { stdout } = await promisify(execFile)('bash', ['-c', `${recipe}exec copilot -p 'Read note.txt' </dev/null`], { cwd: home, env, timeout: 180000 });
  assert.match(stdout, /I have read it/);
  assert.ok(vendor.bill() > 0);
  await cluster.until('the budget has the bill', async () => {
    const status = JSON.parse((await cluster.ctl('budget', 'status', 'research-day', '-o', 'json')).out);
    assert.ok(Math.abs(status.spent - vendor.bill()) < 1e-9, JSON.stringify(status));
    return true;
  });
});
