// Real agent frameworks, with their default time limits, work with one real server at /mcp. Meanwhile another is killed, frozen and
// restarted, and a budget refuses one call.
//
// AGENT_CELLS=PATTERN runs only the frameworks whose names match.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { everything, serversInstalled } from '../lib/agents/mcp-servers.mjs';
import { programs, run } from '../lib/agents/programs.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { grant } from '../lib/mcp-client.mjs';
import { balancer } from '../lib/mcp-server.mjs';
import { python } from '../lib/python.mjs';
import { strictVendors } from '../lib/strict/vendors.mjs';

const installed = serversInstalled && python('mcp-frameworks') && python('mcp-langchain') && fs.existsSync(path.join(process.env.QUORATE_ROOT, 'build', 'npm-agents', 'installed'));

const framework = (environment, name) => ({ start: ({ url, key, model, task }) => ({
  argv: [python(environment), path.join(import.meta.dirname, '../lib', 'agents', 'mcp_frameworks.py'), name, `${url}/mcp`, model, task],
  env: { OPENAI_BASE_URL: `${url}/v1`, OPENAI_API_KEY: key, OPENAI_AGENTS_DISABLE_TRACING: '1', LANGSMITH_TRACING: 'false', FASTMCP_CHECK_FOR_UPDATES: 'off' },
}) });

const clients = {
  'OpenAI Agents SDK': framework('mcp-frameworks', 'agents'),
  'Pydantic AI': framework('mcp-frameworks', 'pydantic'),
  'LangChain': framework('mcp-langchain', 'langchain'),
  'Claude Code': { start(settings) {
    const { argv, env } = programs['Claude Code'].start(settings), gateway = { type: 'http', url: `${settings.url}/mcp`, headers: { Authorization: `Bearer ${settings.key}` } };
    return { argv: [...argv, '--allowedTools', 'mcp__gateway', '--mcp-config', JSON.stringify({ mcpServers: { gateway } })], env: { ...env, ENABLE_TOOL_SEARCH: 'false' } };
  } },
};

// Each step is a call, what its result must contain, and what happens to the other server before the call reaches the gateway.
const echo = (server, message, before) => ({ tool: `${server}__echo`, args: { message }, expected: `Echo: ${message}`, before });
const steps = (other) => [
  echo('other', 'first'),
  echo('work', 'killed', () => other.kill()),
  echo('work', 'frozen', () => other.kill().then(other.start).then(other.freeze)),
  { tool: 'work__get-sum', args: { a: 1, b: 2 }, expected: 'udget' },
  echo('work', 'still frozen'),
  echo('work', 'restarted', () => other.kill().then(other.start)),
  echo('other', 'back'),
];

test('agents finish their job', { timeout: 1800000, skip: !installed && 'the frameworks and servers are not installed' }, async (t) => {
  const vendors = await strictVendors(t), cluster = await Cluster.start({ nodes: 3 }), root = fs.mkdtempSync(path.join(os.tmpdir(), 'mcp-frameworks-'));
  t.after(() => fs.rmSync(root, { recursive: true, force: true }));
  t.after(() => cluster.stop());
  const [work, other] = await Promise.all([everything(t, cluster), everything(t, cluster)]), job = steps(other);
  let results;
  // The faults happen while the model thinks, so that their own duration does not count against a tool's time limit.
  const front = await balancer(t, cluster, { beforeModel: async () => {
    const step = job[results.length + 1];
    if (results.asked && step?.before && !results.done.has(step)) await Promise.all([results.done.add(step), step.before()]);
  } });
  vendors.play = ({ tools, calls }) => {
    const step = job[calls.length], found = step && tools.find((x) => x.name.endsWith(step.tool));
    if (tools.length > 0) Object.assign(results, calls.map((c) => c.result), { asked: true });
    return found ? { text: 'Next.', calls: [{ name: found.name, args: step.args }] } : { text: `Finished after ${calls.length} calls.`, calls: [] };
  };
  const common = { tools: ['echo', 'get-sum'], refusals: 'result' };
  await cluster.apply(...Object.entries(vendors.providers).map(([name, spec]) => ({ kind: 'provider', name, spec })),
    { kind: 'route', name: 'model', spec: { targets: [{ provider: 'openai-chat', model: 'gpt-5-mini' }] } },
    { kind: 'mcp_server', name: 'work', spec: { url: work.url, ...common, prices: [{ tool: 'get-sum', usd: 2 }] } },
    { kind: 'mcp_server', name: 'other', spec: { url: other.url, ...common } },
    { kind: 'budget', name: 'sums', spec: { match: { model: 'work__get-sum' }, unit: 'usd', limit: 1, window: { every: 'once' } } });
  const key = await grant(cluster, 'agents', { tools: ['work', 'other'] });
  for (const [name, client] of Object.entries(clients).filter(([n]) => n.match(process.env.AGENT_CELLS ?? ''))) {
    await t.test(name, async () => {
      const home = fs.mkdtempSync(path.join(root, 'home-'));
      results = Object.assign([], { done: new Set() });
      const { error, printed } = await run(client, { home, cwd: home, url: front.url, key, model: 'model', task: 'Do the job.', timeout: 400000 });
      await other.kill().then(other.start);
      assert.ok(!error && printed.includes(`Finished after ${job.length} calls.`), printed);
      assert.equal(results.done.size, 3);
      job.forEach((step, i) => assert.ok(results[i].includes(step.expected), `${step.tool}: ${results[i]}`));
    });
  }
});
