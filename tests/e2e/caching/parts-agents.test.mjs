// Real coding agents do one job, and do it again after following a piece of advice.
// The saving that the first session predicts must be near the change in the simulated vendor's bill.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { agentsMissing } from '../lib/agents/computer.mjs';
import { programs, run } from '../lib/agents/programs.mjs';
import { allFeatures, closeConnections } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { says, tool } from '../lib/mcp-fixture.mjs';
import { mcpServer } from '../lib/mcp-server.mjs';
import { partOf, reportOf } from '../lib/parts.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const source = (file) => fs.readFileSync(path.join(process.env.QUORATE_ROOT, file), 'utf8');
const FILES = ['base/buf.c', 'CONTRIBUTING.md', 'base/body/read.c', 'base/arena.c', 'base/body/README.md', 'base/strmap.c'];
const codex = { provider: 'openai', model: 'gpt-5.2', read: (file) => ({ name: 'exec_command', input: { cmd: `cat ${file}` } }),
  connect: (_, home, url) => fs.appendFileSync(path.join(home, '.codex/config.toml'), `\nmcp_servers.jira = { url = "${url}", required = true }`) };
const AGENTS = {
  'Claude Code': { provider: 'anthropic', model: 'claude-sonnet-4-6', read: (file) => ({ name: 'Read', input: { file_path: file } }),
    connect: ({ argv }, _, url) => argv.push('--mcp-config', JSON.stringify({ mcpServers: { jira: { type: 'http', url } } })) },
  'Codex over HTTP': codex,
  'Codex': codex,
};

// Sixty tools of about 1.3 KB each, described with sentences of the manual.
function largeServer() {
  const sentences = source('SECURITY.md').replace(/\s+/g, ' ').match(/[A-Z][a-z ,']{40,140}\./g);
  let next = 0;
  const text = (n) => Array.from({ length: n }, () => sentences[next++ % sentences.length]).join(' ');
  const fields = () => Object.fromEntries(['issue_key', 'project', 'summary', 'assignee', 'labels'].map((name) => [name, { type: 'string', description: text(2) }]));
  return Array.from({ length: 60 }, (_, i) => ({ ...tool(`action_${i}`, () => says('Done.'), fields()), description: text(4) }));
}

test('the predicted saving is the change in the bill', { timeout: 1800000, skip: agentsMissing || listsMissing }, async (t) => {
  const simulator = await Simulator.start(), server = await mcpServer(t, {});
  let cluster, sessions = 0;
  t.after(async () => { closeConnections(); await simulator.stop(); await cluster.stop(); });
  server.tools = largeServer();
  async function startCluster(env) {
    cluster = await Cluster.start({ nodes: 1, env });
    await allFeatures(cluster);
    await cluster.apply({ kind: 'team', name: 'a', spec: {} }, ...['anthropic', 'openai'].map((name) => ({ kind: 'provider', name, spec: simulator.provider(name) })));
  }
  await startCluster({ QUORATE_PLANT: 'short_prompt_cache' });

  async function session(name, { hasServer, env, args = [], cache, pauses = [], read = AGENTS[name].read } = {}) {
    const home = path.join(cluster.dir, `home-${++sessions}`), { connect, provider, model } = AGENTS[name];
    await cluster.apply({ kind: 'route', name: model, spec: { targets: [{ provider, model }], prompt_cache: cache } });
    const { secret } = await cluster.key({ team: 'a', name: `key-${sessions}` });
    let turn = 0;
    fs.mkdirSync(home);
    simulator.log = [];
    simulator.startCaching();
    simulator.respond = async ({ body }) => {
      if (!JSON.stringify(body.tools ?? []).includes(`"${read('').name}"`) || turn === FILES.length) return { text: 'Done.', searches: 0 };
      if (pauses.includes(turn + 1)) await setTimeout(2100); // The plant makes the gateway take two seconds for a cache's lifetime.
      if (pauses.includes(turn)) simulator.caches.now += 600000;
      const file = path.join(home, `part-${turn}.txt`);
      fs.writeFileSync(file, source(FILES[turn++]));
      return { calls: [read(file)], searches: 0 };
    };
    const start = (options) => {
      const started = programs[name].start(options);
      started.env.ENABLE_TOOL_SEARCH = 'false'; // Otherwise Claude Code defers the definitions itself.
      Object.assign(started.env, env);
      started.argv.push(...args);
      if (hasServer) connect(started, home, server.url);
      return started;
    };
    const { printed } = await run({ start }, { home, cwd: home, task: 'Read the files.', timeout: 600000, url: cluster.gatewayUrl(cluster.nodes[0]), key: secret, model });
    await simulator.idle();
    assert.equal(turn, FILES.length, printed.slice(-2000));
    return { bill: simulator.bill(() => true), report: await reportOf(cluster, `key=key-${sessions} tokens>0`, simulator.log.filter((entry) => entry.usage).length) };
  }

  for (const name of Object.keys(AGENTS)) {
    await t.test(name, async (subtest) => {
      const { bill, report } = await session(name, { hasServer: true }), saved = bill - (await session(name)).bill;
      const advice = report.advice.find(({ kind }) => kind === 'unused_definitions');
      subtest.diagnostic(`${name}: predicted ${advice?.saving_usd} USD, saved ${saved} of ${bill}; ${report.parts.map((p) => `${p.part} ${p.cost_usd}`).join(', ')}`);
      assert.equal(advice.finding, 'mcp__jira was never called in 1 of 1 session.');
      assert.ok(Math.abs(advice.saving_usd / saved - 1) <= 0.15);
      assert.ok(partOf(report, `tool results: ${AGENTS[name].read('').name}`) && !partOf(report, 'not divided'));
      assert.ok(!report.advice.some(({ kind }) => kind === 'large_results'), "an agent's own tools cannot be limited");
    });
  }

  const follow = (fix, before, change) => t.test(`Claude Code: ${fix}`, async (subtest) => {
    const first = await session('Claude Code', before), second = await session('Claude Code', { ...before, ...change() });
    const [advice, again] = [first, second].map(({ report }) => report.advice.find((a) => a.fix.includes(fix))), saved = first.bill - second.bill;
    subtest.diagnostic(`predicted ${advice?.saving_usd} USD, saved ${saved} of ${first.bill}`);
    assert.ok(Math.abs(advice?.saving_usd / saved - 1) <= 0.15, JSON.stringify(first.report.advice));
    assert.equal(again, undefined);
  });
  const pauses = [2, 4], env = { DISABLE_PROMPT_CACHING: '1' };
  await follow('ENABLE_PROMPT_CACHING_1H=1', { pauses }, () => ({ env: { ENABLE_PROMPT_CACHING_1H: '1' } }));
  await follow('prompt_cache.ttl: 1h', { pauses, env, cache: { marks: 'always' } }, () => ({ cache: { marks: 'always', ttl: '1h' } }));
  await cluster.stop();
  await startCluster({}); // A slow turn must not look like a pause from here on.
  await follow('prompt_cache.marks: always', { env }, () => ({ cache: { marks: 'always' } }));

  let words = 6000;
  server.tools = [tool('search', () => says('the '.repeat(words)))];
  await follow('to 2000 tokens', { hasServer: true, args: ['--allowedTools', 'mcp__jira__search'], read: () => ({ name: 'mcp__jira__search', input: {} }) },
    () => { words = 1850; });
});
