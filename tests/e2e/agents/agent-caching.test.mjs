// Real coding agents read six files, once directly at the vendor simulator and once through the gateway.
// Their prompts must not cost more through the gateway, whether or not it translates them.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { agentsMissing } from '../lib/agents/computer.mjs';
import { programs, run } from '../lib/agents/programs.mjs';
import { allFeatures, closeConnections } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const FILES = 6;
const CLAUDE = 'claude-sonnet-4-6', ROUTED = 'anthropic/claude-sonnet-4.6';
// `direct` is the vendor, the path of the agent's base URL and the model. `through` lists providers and their names for that model.
const AGENTS = {
  'Claude Code': { read: (file) => ({ name: 'Read', input: { file_path: file } }), direct: ['anthropic', '', CLAUDE],
    through: [['anthropic', CLAUDE], ['bedrock', `global.anthropic.${CLAUDE}`], ['openrouter', ROUTED], ['vertex', CLAUDE]] },
  'Codex over HTTP': { read: (file) => ({ name: 'exec_command', input: { cmd: `cat ${file}` } }), direct: ['openai', '', 'gpt-5.2'],
    through: [['openai', 'gpt-5.2'], ['openai-chat', 'gpt-5.2']] },
  'OpenCode': { read: (file) => ({ name: 'read', input: { filePath: file } }), direct: ['openrouter', '/api', ROUTED],
    through: [['openrouter', ROUTED], ['anthropic', CLAUDE]] },
  'Gemini CLI': { read: (file) => ({ name: 'read_file', input: { file_path: file } }), direct: ['gemini', '', 'gemini-2.5-pro'],
    through: [['gemini', 'gemini-2.5-pro'], ['gemini-chat', 'gemini-2.5-pro']] },
};

// Hosts have different prices for one model, so prompts are compared in units of an uncached token.
const units = ({ usage: u }) => u.input + 0.1 * u.cacheRead + 1.25 * u.cacheWrite + 2 * u.cacheWriteLong;

test('coding agents pay no more through the gateway', { timeout: 3600000, skip: agentsMissing || listsMissing }, async (t) => {
  const simulator = await Simulator.start(), cluster = await Cluster.start({ nodes: 1 }), dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-caching-'));
  t.after(async () => { closeConnections(); await simulator.stop(); await cluster.stop(); fs.rmSync(dir, { recursive: true, force: true, maxRetries: 5 }); });
  await allFeatures(cluster);
  const providers = {
    ...Object.fromEntries(['anthropic', 'bedrock', 'openrouter', 'openai'].map((name) => [name, simulator.provider(name)])),
    'vertex': simulator.provider('vertex', { dialect: 'anthropic' }),
    'openai-chat': { ...simulator.provider('openai'), responses: false },
    'gemini': simulator.provider('gemini', { dialect: 'gemini' }), 'gemini-chat': simulator.provider('gemini'),
  };
  await cluster.apply({ kind: 'team', name: 'a', spec: {} }, ...Object.entries(providers).map(([name, spec]) => ({ kind: 'provider', name, spec })));
  const gateway = { url: cluster.gatewayUrl(cluster.nodes[0]), key: (await cluster.key({ team: 'a' })).secret };

  // Every session has the same paths, because they are in the prompt.
  async function session(name, settings) {
    const home = path.join(dir, 'home'), { read } = AGENTS[name];
    let turn = 0;
    fs.rmSync(home, { recursive: true, force: true, maxRetries: 5 });
    fs.mkdirSync(home);
    simulator.log = [];
    simulator.startCaching();
    simulator.respond = ({ body }) => {
      if (!JSON.stringify(body.tools ?? body.toolConfig ?? []).includes(`"${read('').name}"`) || turn === FILES) return { text: 'Done.', searches: 0 };
      const file = path.join(home, `part-${++turn}.txt`);
      fs.writeFileSync(file, Array.from({ length: 64 }, (_, i) => `${turn}.${i} `.padEnd(127, 'some words of the file ')).join('\n'));
      return { calls: [read(file)], searches: 0 };
    };
    const start = (options) => {
      const { argv, env } = programs[name].start(options);
      return { argv, env: { ...env, ANTHROPIC_API_KEY: env.ANTHROPIC_AUTH_TOKEN } }; // Anthropic takes no bearer token.
    };
    const { printed } = await run({ start }, { home, cwd: home, task: 'Read the files.', timeout: 600000, ...settings });
    await simulator.idle();
    const served = simulator.log.filter((entry) => entry.usage);
    assert.ok(turn === FILES && served.some(({ usage }) => usage.cacheRead > 0), `${printed.slice(-2000)} ${simulator.log.map((entry) => entry.refusal)}`);
    return served.reduce((sum, entry) => sum + units(entry), 0);
  }

  for (const [name, { direct: [vendor, base, model], through }] of Object.entries(AGENTS)) {
    await t.test(name, async (subtest) => {
      const direct = await session(name, { url: `${simulator.url}/${vendor}/global${base}`, key: providers[vendor].api_key.value, model }), ratios = [];
      for (const [provider, theirs] of through) {
        await cluster.apply({ kind: 'route', name: model.replace(/^.*\//, ''), spec: { targets: [{ provider, model: theirs }] } });
        ratios.push(await session(name, { ...gateway, model: model.replace(/^.*\//, '') }) / direct);
        subtest.diagnostic(`${name} at ${provider}: ${ratios.at(-1).toFixed(4)} times the direct ${Math.round(direct)} units`);
      }
      assert.ok(ratios.every((ratio) => ratio <= 1.01), ratios.join());
    });
  }
});
