// Real coding agents under `quoratectl run` spend from the run's key: in an empty home, and after `connect` has stored the parent's key there.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { promisify } from 'node:util';
import { programs, run } from './lib/agents/programs.mjs';
import { binary, Cluster } from './lib/cluster.mjs';
import { grant } from './lib/mcp-client.mjs';
import { strictVendors } from './lib/strict/vendors.mjs';

const ctl = path.join(path.dirname(binary), 'quoratectl');
const installed = fs.existsSync(path.join(process.env.QUORATE_ROOT, 'build', 'npm-agents', 'installed'));
const AGENTS = { 'claude-code': 'Claude Code', 'codex': 'Codex over HTTP', 'gemini': 'Gemini CLI' };

// Keeps the settings that turn telemetry off, and removes those that name a gateway, a key or a model.
function unconfigured(name, settings) {
  const { argv, env } = programs[AGENTS[name]].start(settings), edit = (file, change) => {
    const where = path.join(settings.home, file);
    if (fs.existsSync(where)) fs.writeFileSync(where, change(fs.readFileSync(where, 'utf8')));
  };
  edit('.codex/config.toml', (text) => text.replace(/^model.*$/gm, ''));
  edit('.gemini/settings.json', (text) => JSON.stringify({ ...JSON.parse(text), security: undefined }));
  return { argv: argv.filter((word) => !['--model', settings.model].includes(word)), env: Object.fromEntries(Object.entries(env).filter(([key]) => !/KEY|TOKEN|URL|MODEL/.test(key))) };
}

test('coding agents in a run', { timeout: 900000, skip: !installed && 'the agents are not installed' }, async (t) => {
  const vendors = Object.assign(await strictVendors(t), { play: () => ({ text: 'Finished.', calls: [] }) }), cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  await cluster.apply({ kind: 'provider', name: 'p', spec: vendors.providers['openai-chat'] }, { kind: 'route', name: 'cheap', spec: { targets: [{ provider: 'p', model: 'gpt-5-mini' }] } },
    { kind: 'model', name: 'p/gpt-5-mini', spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 2, max_output_tokens: 128000 } });
  const url = cluster.gatewayUrl(cluster.nodes[0]), key = await cluster.until('a key can delegate', () => grant(cluster, 'agents', {}, { can: ['delegate'] }));
  const own = { QUORATE_GATEWAYS: url, QUORATE_KEY: key };
  for (const name of Object.keys(AGENTS)) {
    for (const isConnected of [false, true]) {
      const title = `${name} ${isConnected ? 'after connect' : 'without settings'}`;
      if (!title.match(process.env.AGENT_CELLS ?? '')) continue;
      await t.test(title, async () => {
        const home = fs.mkdtempSync(path.join(cluster.dir, 'home-')), { argv, env } = unconfigured(name, { home, url, key, model: 'cheap', task: 'Finish.' });
        if (isConnected) await promisify(execFile)(ctl, ['connect', name, '--write', '--model', 'cheap'], { env: { HOME: home, ...own } });
        const start = () => ({ argv: [ctl, 'run', '--budget', '2usd', '--model', 'cheap', '--', ...argv], env: { ...env, ...own } });
        const { error, printed } = await run({ start }, { home, cwd: home });
        if (name === 'gemini' && !isConnected) {
          assert.deepEqual([error?.code, /Set security.auth.selectedType/.test(printed)], [2, true], printed);
          return;
        }
        assert.ok(!error && printed.includes('Finished.'), printed);
        assert.match(printed, new RegExp(`quoratectl: ${argv[0]} spent 0\\.\\d+ of 2 USD`));
      });
    }
  }
});
