// Real Claude Code and Codex finish long jobs under a daily budget of which half is spent, and what that costs against going direct.
// The vendor thinks for ten seconds, and then writes 100 tokens a second. It has no prompt cache.
//
// AGENT_CELLS=PATTERN runs only the cells whose names match, and AGENT_PACE=N makes the vendor write N tokens a second.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { after, before, describe, test } from 'node:test';
import { agentsMissing } from '../lib/agents/computer.mjs';
import { programs, run } from '../lib/agents/programs.mjs';
import { allFeatures } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { post } from '../lib/vendors/client.mjs';
import { promptFor, startWritingVendor } from '../lib/writing-vendor.mjs';

const PACE = { waitMs: 10000, pace: Number(process.env.AGENT_PACE ?? 100) }, QUICK = { pace: 20000 };
const ANSWER = 'The job is finished.', TASK = 'Do the long job.', SUBTASK = 'Write your chapter.';
const PRICES = { 'claude-opus-5-5': { input: 4, output: 20 }, 'gpt-6.3-astra': { input: 8, output: 40 } };
const CLAUDE = { program: programs['Claude Code'], vendor: 'anthropic', model: 'claude-opus-5-5', base: '' };
const CODEX = { program: programs['Codex over HTTP'], vendor: 'openai', model: 'gpt-6.3-astra', base: '/v1' };

// Each of these takes a request, and returns the vendor's plan for it.
const question = (plan) => () => ({ text: ANSWER, ...plan });
const file = (body, home) => (fs.existsSync(path.join(home, 'book.txt')) ? { text: ANSWER }
  : { writes: 20000, calls: [{ name: 'Write', input: { file_path: path.join(home, 'book.txt'), content: 'A long file.' } }], ...QUICK });
function subagents({ messages, tools }) {
  if (!JSON.stringify(messages[0]).includes(TASK)) return { writes: 8000, ...PACE };
  const { name, input_schema: { properties } } = tools.find((tool) => ['Agent', 'Task'].includes(tool.name));
  const input = (i) => ({ description: `Chapter ${i}`, prompt: `${SUBTASK} It is number ${i}.`, subagent_type: 'general-purpose',
    ...properties.run_in_background && { run_in_background: false } });
  return JSON.stringify(messages).includes('tool_result') ? { text: ANSWER, ...PACE }
    : { writes: 500, calls: Array.from({ length: 10 }, (_, i) => ({ name, input: input(i) })), ...PACE };
}

// `most` bounds the bill, as a multiple of the direct one. `cuts` is how many calls the gateway's limit may end.
const CELLS = {
  'Claude Code with ten sub-agents': { agent: CLAUDE, limit: 20, plan: subagents, most: 1.1, cuts: 0, calls: 12 },
  'Codex reasons for 30,000 tokens': { agent: CODEX, limit: 20, plan: question({ thinks: 29500, writes: 500, ...PACE }), most: 1.1, cuts: 0, calls: 1 },
  'Codex reasons for 40,000 tokens': { agent: CODEX, limit: 20, plan: question({ thinks: 39500, writes: 500, ...PACE }), most: 2, cuts: 1, calls: 2 },
  'Codex writes 40,000 tokens': { agent: CODEX, limit: 20, plan: question({ thinks: 500, writes: 39500, ...PACE }), most: 2, cuts: 1, calls: 2 },
  'Claude Code reasons beyond a small limit': { agent: CLAUDE, limit: 5, plan: question({ thinks: 20000, ...QUICK }), most: 2, cuts: 1, calls: 2 },
  'Claude Code writes beyond a small limit': { agent: CLAUDE, limit: 5, plan: question({ writes: 20000, ...QUICK }), most: 2, cuts: 1, calls: 2 },
  'Claude Code writes a file beyond a small limit': { agent: CLAUDE, limit: 5, plan: file, most: 2, cuts: 1, calls: 3 },
};

describe('long answers for a coding agent', { skip: agentsMissing, concurrency: true }, () => {
  const plans = new Map(), endings = [];
  let cluster, vendor, root, cells = 0;

  before(async () => {
    [cluster, vendor] = await Promise.all([Cluster.start({ nodes: 3 }), startWritingVendor({ after: (end) => endings.push(end) })]);
    root = fs.mkdtempSync(path.join(os.tmpdir(), 'agents-'));
    vendor.prices = (model) => PRICES[model] ?? PRICES['gpt-6.3-astra'];
    vendor.plan = (text, { account }, given) => { // An agent's asides have no tools.
      const body = JSON.parse(text), isJob = plans.has(account) && /"tools":\[{/.test(text) && (text.includes(TASK) || text.includes(SUBTASK));
      return isJob ? { id: 'job', ...plans.get(account)(body, path.join(root, account)) } : given;
    };
    await allFeatures(cluster);
    await cluster.apply(...vendor.resources('morning', 'chat'));
  });

  after(async () => {
    await cluster?.stop();
    for (const end of endings) end();
    if (root) fs.rmSync(root, { recursive: true, force: true, maxRetries: 5 });
  });

  function work({ program }, account, plan, settings) {
    const home = path.join(root, account);
    fs.mkdirSync(home);
    plans.set(account, plan);
    return run(program, { home, cwd: home, task: TASK, timeout: 1500000, ...settings });
  }

  // Returns the settings of a developer who has spent half of @limit.
  async function developer(name, node, agent, limit) {
    await cluster.apply({ kind: 'provider', name, spec: { behaves_as: agent.vendor, api_key: { value: 'mock-credential' }, base_url: vendor.url(name) + agent.base } });
    assert.equal((await cluster.ctl('team', 'create', name, '--budget', `${limit}usd/day`)).code, 0);
    const { secret: key } = await cluster.key({ team: name }), writes = Math.round(limit / 2 / 10 / 40e-6);
    await cluster.caughtUp();
    for (let i = 0; i < 10; i++) {
      const { status, text } = await post(node.gateway, '/v1/chat/completions', { authorization: `Bearer ${key}` },
        { model: 'morning/m', max_tokens: writes, messages: [{ role: 'user', content: promptFor({ writes }) }] });
      assert.equal(status, 200, text);
    }
    return { url: cluster.gatewayUrl(node), key, model: `${name}/${agent.model}` };
  }

  async function check(t, { agent, limit, plan, most, cuts, calls }) {
    const node = cluster.nodes[cells % 3], name = `cell-${++cells}`, direct = `${name}-direct`, settings = await developer(name, node, agent, limit);
    const results = await Promise.all([work(agent, name, plan, settings), work(agent, direct, plan, { url: vendor.url(direct), key: 'direct', model: agent.model })]);
    const jobs = vendor.log.filter((entry) => entry.account === name && entry.id === 'job'), ratio = vendor.bill(name) / vendor.bill(direct);
    const summary = `${vendor.bill(name).toFixed(2)} USD against ${vendor.bill(direct).toFixed(2)} directly (${Math.round(100 * ratio)} %); `
      + `limits ${jobs.map((job) => job.limit + (job.isCut ? ' (cut)' : '')).join(', ')}`;
    t.diagnostic(summary);
    for (const { error, printed } of results) assert.ok(!error && printed.includes(ANSWER), `${summary}\n${printed}`);
    assert.deepEqual([jobs.length, jobs.filter((job) => job.isCut).length], [calls, cuts], summary);
    assert.ok(ratio <= most && vendor.bill(name) <= limit / 2, summary);
    assert.deepEqual((await cluster.admin('GET', `incidents?all=true&provider=${name}`)).items, []);
  }

  for (const [title, cell] of Object.entries(CELLS)) {
    if (title.match(process.env.AGENT_CELLS ?? '')) test(title, { timeout: 1600000 }, (t) => check(t, cell));
  }

  test('Codex names the budget that cannot pay for more', { timeout: 300000 }, async () => {
    const { printed } = await work(CODEX, 'poor', question({ thinks: 100000, ...QUICK }), await developer('poor', cluster.nodes[0], CODEX, 1));
    assert.match(printed, /cut off at \d+ tokens, the gateway's limit for the budget poor-day/);
  });
});
