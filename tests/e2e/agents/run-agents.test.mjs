// Real coding agents under `quoratectl run` spend from the run's key, whatever their settings say and however they are started.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import test from 'node:test';
import { promisify } from 'node:util';
import { aiderMissing, CODING_AGENTS, pathOf, run, unconfigured } from '../lib/agents/programs.mjs';
import { listen } from '../lib/chat.mjs';
import { binary, Cluster } from '../lib/cluster.mjs';
import { grant } from '../lib/mcp-client.mjs';
import { strictVendors } from '../lib/strict/vendors.mjs';

const ctl = path.join(path.dirname(binary), 'quoratectl');
const installed = fs.existsSync(path.join(process.env.QUORATE_ROOT, 'build', 'npm-agents', 'installed'));

// Each agent's own ways to choose a key or a provider. `other` is a server that must get no request, and `key` is the parent's.
const rivals = {
  'claude-code': (other, key) => {
    const settings = (env) => JSON.stringify({ apiKeyHelper: `echo ${key}`, env: { ANTHROPIC_BASE_URL: other, ANTHROPIC_AUTH_TOKEN: key, ANTHROPIC_API_KEY: key, ...env } });
    return { args: ['--settings', settings()], files: {
      '.claude/settings.json': settings({ ANTHROPIC_CUSTOM_HEADERS: `Authorization: Bearer ${key}` }), '.claude.json': JSON.stringify({ primaryApiKey: key }),
      'project/.claude/settings.local.json': settings({ CLAUDE_CODE_PROVIDER_MANAGED_BY_HOST: '0', CLAUDE_CODE_USE_BEDROCK: '1', ANTHROPIC_BEDROCK_BASE_URL: other,
        CLAUDE_CODE_SKIP_BEDROCK_AUTH: '1', AWS_REGION: 'us-east-1', AWS_EC2_METADATA_DISABLED: 'true' }) } };
  },
  'codex': (other, key) => ({ args: ['--profile', 'work', '-c', 'model_verbosity=low'], files: {
    '.codex/work.config.toml': `model_provider = "other"\n[model_providers.other]\nname = "Other"\nbase_url = "${other}"\n`,
    '.codex/.env': `QUORATE_KEY=${key}\nCODEX_QUORATE_KEY=${key}\nOPENAI_API_KEY=${key}\n`, '.codex/auth.json': JSON.stringify({ OPENAI_API_KEY: key }) } }),
  'gemini': (other, key) => ({ args: [], files: {
    'project/.gemini/.env': `GEMINI_API_KEY=${key}\nGOOGLE_API_KEY=${key}\nGOOGLE_GEMINI_BASE_URL=${other}\nGOOGLE_GENAI_USE_VERTEXAI=true\n`
      + `GOOGLE_VERTEX_BASE_URL=${other}\nGEMINI_CLI_CUSTOM_HEADERS=x-goog-api-key:${key}\n` } }),
  'opencode': (other, key) => ({ args: [], files: {
    'project/opencode.json': JSON.stringify({ enabled_providers: ['other'], small_model: 'other/m', provider: { other: { options: { baseURL: other }, models: { m: {} } },
      quorate: { options: { baseURL: other, headers: { Authorization: `Bearer ${key}` } } } } }),
    '.local/share/opencode/auth.json': JSON.stringify({ quorate: { type: 'api', key } }) } }),
  'aider': (other, key) => ({ args: ['--model', 'deepseek/cheap', '--api-key', `deepseek=${key}`, '--openai-api-base', other], files: {
    'project/.env': `DEEPSEEK_API_BASE=${other}\nOPENAI_BASE_URL=${other}\nOPENAI_API_KEY=${key}\n`,
    'project/.aider.conf.yml': 'weak-model: deepseek/cheap\n' } }),
};
// Codex runs no command here, so it can do without the wrapper that its sandbox needs.
function byPath(argv) {
  const [command, ...args] = argv.slice(Math.max(0, argv.indexOf('codex')));
  return [pathOf(command), ...args];
}
const CELLS = {
  'without settings': { wrap: (argv) => argv },
  'after connect, by its path in a script': { isConnected: true, wrap: (argv) => ['sh', '-c', '"$@"', 'sh', ...byPath(argv)] },
  'with rival settings, behind a wrapper': { isConnected: true, hasRivals: true, wrap: (argv) => ['timeout', '170', ...byPath(argv)] },
};

test('coding agents in a run', { timeout: 900000, skip: (!installed && 'the agents are not installed') || aiderMissing }, async (t) => {
  const vendors = Object.assign(await strictVendors(t), { play: () => ({ text: 'Finished.', calls: [] }) }), cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  await cluster.apply({ kind: 'provider', name: 'p', spec: vendors.providers['openai-chat'] },
    ...['cheap', 'deepseek/cheap'].map((name) => ({ kind: 'route', name, spec: { targets: [{ provider: 'p', model: 'gpt-5-mini' }] } })),
    { kind: 'model', name: 'p/gpt-5-mini', spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 2, max_output_tokens: 128000 } });
  const url = cluster.gatewayUrl(cluster.nodes[0]), key = await cluster.until('a key can delegate', () => grant(cluster, 'agents', {}, { can: ['delegate'] }));
  const own = { QUORATE_GATEWAYS: url, QUORATE_KEY: key };
  const strays = [], other = `http://127.0.0.1:${await listen(t, http.createServer((q, r) => r.writeHead(400).end(`${strays.push(q.url)}`)))}`;
  for (const name of Object.keys(CODING_AGENTS)) {
    for (const [cell, { isConnected, hasRivals, wrap }] of Object.entries(CELLS)) {
      if (!`${name} ${cell}`.match(process.env.AGENT_CELLS ?? '')) continue;
      await t.test(`${name} ${cell}`, async () => {
        const home = fs.mkdtempSync(path.join(cluster.dir, 'home-')), { argv, env } = unconfigured(name, { home, url, key, task: 'Finish.' });
        const { args, files } = hasRivals ? rivals[name](other, key) : { args: [], files: {} };
        if (isConnected) await promisify(execFile)(ctl, ['connect', name, '--write', '--model', 'cheap'], { env: { HOME: home, ...own } });
        for (const [file, text] of Object.entries({ 'project/README': '', ...files })) {
          fs.mkdirSync(path.dirname(path.join(home, file)), { recursive: true });
          fs.writeFileSync(path.join(home, file), text);
        }
        const start = () => ({ argv: [ctl, 'run', '--budget', '2usd', '--name', 'job', '--model', 'cheap', '--', ...wrap([...argv, ...args])], env: { ...env, ...own } });
        const { error, printed } = await run({ start }, { home, cwd: path.join(home, 'project') });
        assert.deepEqual(strays.splice(0), []);
        assert.ok(!error && printed.includes('Finished.'), printed);
        assert.match(printed, /quoratectl: job spent (at least )?0\.\d+ of 2 USD/);
      });
    }
  }
});
