// The README's path with real coding agents: script/server finds the vendors' keys, and each agent works under `quoratectl run`
// in a team with a budget until it is refused. It reads one 16 KB file a turn. The vendor simulator keeps the bill.
// A second test gives them a team's key, and the team's budget a cheaper route. AGENT_CAPS lists the caps in USD.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { promisify } from 'node:util';
import { agentsMissing } from '../lib/agents/computer.mjs';
import { CODING_AGENTS, GEMINI_VERDICTS, run, unconfigured } from '../lib/agents/programs.mjs';
import { binary, freePorts } from '../lib/cluster.mjs';
import { listed } from '../lib/vendors/bill.mjs';
import { publishedLists } from '../lib/vendors/lists.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const exec = promisify(execFile), ctl = path.join(path.dirname(binary), 'quoratectl');
const server = path.join(process.env.QUORATE_ROOT, 'script/server');
const CAPS = (process.env.AGENT_CAPS ?? '2').split(',').map(Number);
const TURN_OUTPUT_TOKENS = 200;
const AGENTS = {
  claude: { program: 'claude-code', vendor: 'anthropic', model: 'claude-opus-5-6', cheaper: 'claude-haiku-5-5',
    read: (file) => ({ name: 'Read', input: { file_path: file } }) },
  codex: { program: 'codex', vendor: 'openai', model: 'gpt-6.3-astra', cheaper: 'gpt-6.1-terra',
    read: (file) => ({ name: 'exec', input: `text((await tools.exec_command({cmd: "cat ${file}"})).output)` }) },
  gemini: { program: 'gemini', vendor: 'gemini', read: (file) => ({ name: 'read_file', input: { file_path: file } }) },
};

// The model reads a new file in every turn. What it was sent before is a cache hit.
function reader(agent, home) {
  let turn = 0, before = 0;
  return ({ body, promptTokens }) => {
    const canRead = JSON.stringify(body.tools ?? body.input ?? []).includes(`"${agent.read('').name}"`);
    if (!canRead) return { text: JSON.stringify(GEMINI_VERDICTS) };
    const file = path.join(home, `part-${++turn}.txt`), cachedTokens = before < promptTokens ? before : 0;
    fs.writeFileSync(file, Array.from({ length: 128 }, (_, i) => `${turn}.${i} `.padEnd(127, 'some words of the file ')).join('\n'));
    before = promptTokens;
    return { calls: [agent.read(file)], outputTokens: TURN_OUTPUT_TOKENS, cachedTokens };
  };
}

const uncachedTurn = (model, prompt) =>
  prompt * (listed(model, 'cacheWrite', { prompt }) ?? listed(model, 'input', { prompt })) + 256 * listed(model, 'output', { prompt });

async function setUp(t) {
  const simulator = await Simulator.start(), dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-agents-'));
  const vendors = Object.fromEntries([['OPENAI', 'OPENAI', 'openai'], ['ANTHROPIC', 'ANTHROPIC', 'anthropic'], ['GEMINI', 'GOOGLE_GEMINI', 'gemini']]
    .flatMap(([key, url, vendor]) => [[`${key}_API_KEY`, simulator.provider(vendor).api_key.value], [`${url}_BASE_URL`, simulator.provider(vendor).base_url]]));
  const cluster = (...args) => exec(server, ['--dir', `${dir}/run`, ...args], { env: { PATH: process.env.PATH, QUORATED: binary, ...vendors } });
  t.after(async () => { await cluster('--stop'); await simulator.stop(); fs.rmSync(dir, { recursive: true, force: true, maxRetries: 5 }); });
  let ports = await freePorts(3);
  while (ports[2] !== ports[0] + 2) ports = await freePorts(3);
  await cluster('--nodes', '1', '--base-port', String(ports[0]), '--detach');
  const env = Object.fromEntries([...fs.readFileSync(`${dir}/run/env`, 'utf8').matchAll(/export (\w+)="(.*)"/g)].map((m) => m.slice(1)));
  return { simulator, dir, env };
}

const options = { timeout: 3600000, skip: agentsMissing || listsMissing };

test('coding agents use their cap', options, async (t) => {
  const { simulator, dir, env } = await setUp(t);

  for (const cap of CAPS) {
    for (const [name, agent] of Object.entries(AGENTS)) {
      await t.test(`${name} under ${cap} USD`, async (subtest) => {
        const team = `${name}-${cap}`, home = fs.mkdtempSync(path.join(dir, 'home-')), own = unconfigured(agent.program, { home, task: 'Read the files.' });
        await exec(ctl, ['team', 'create', team, '--budget', `${cap * 2.5}usd/day`], { env });
        const [key] = (await exec(ctl, ['key', 'create', '--team', team, '--can', 'delegate'], { env })).stdout.match(/qk-\S+/);
        Object.assign(simulator, { log: [], respond: reader(agent, home) });
        const start = () => ({ argv: [ctl, 'run', '--budget', `${cap}usd`, '--', ...own.argv], env: { ...own.env, QUORATE_GATEWAYS: env.QUORATE_GATEWAYS, QUORATE_KEY: key } });
        const printed = (await run({ start }, { home, cwd: home, timeout: 1200000 })).printed.slice(-5000);
        await simulator.idle();

        const bill = simulator.bill(), last = simulator.log.findLast((entry) => entry.usage?.cacheRead > 0);
        assert.ok(last && /too little for this request/.test(printed), printed);
        const model = publishedLists().model(agent.vendor, last.model), { cacheRead, cacheWrite, input } = last.usage;
        const prompt = cacheRead + 2 * (cacheWrite + input), needed = uncachedTurn(model, prompt);
        subtest.diagnostic(`${last.model}: ${simulator.log.length} requests used ${(100 * bill / cap).toFixed(0)} % of ${cap} USD; `
          + `${(cap - bill).toFixed(3)} USD were left, and the refused turn of ${prompt} tokens needed ${needed.toFixed(3)}`);
        assert.ok(bill <= cap);
        assert.ok(Math.abs(Number(/spent (?:at least )?([\d.]+) of/.exec(printed)[1]) - bill) <= bill / 100, `${printed} The bill is ${bill}.`);
        // The bound has a margin on the prompt's count, and Anthropic may add a tenth for inference in the US.
        assert.ok(cap - bill < uncachedTurn(model, prompt * 1.1) * 1.1, printed);
      });
    }
  }
});

// The cheaper model would go on for hundreds of turns, so the job ends at this share.
const ENOUGH = 0.9;

test('with near_end, coding agents use 85 % of a budget', options, async (t) => {
  const { simulator, dir, env } = await setUp(t);

  for (const cap of CAPS) {
    for (const [name, agent] of Object.entries(AGENTS).filter(([, { cheaper }]) => cheaper)) {
      await t.test(`${name} under ${cap} USD`, async (subtest) => {
        const team = `${name}-${cap}`, home = fs.mkdtempSync(path.join(dir, 'home-')), read = reader(agent, home), seen = new Set();
        await exec(ctl, ['route', 'create', team, '--target', `${agent.vendor}/${agent.cheaper}`], { env });
        await exec(ctl, ['team', 'create', team], { env });
        await exec(ctl, ['budget', 'create', team, '--team', team, '--budget', `${cap}usd/day`, 'clamp=true', 'near_end.at=90', `near_end.route=${team}`], { env });
        const [key] = (await exec(ctl, ['key', 'create', '--team', team], { env })).stdout.match(/qk-\S+/);
        const respond = (request) => {
          const isCold = !seen.has(request.model);
          seen.add(request.model);
          return simulator.bill() >= ENOUGH * cap ? { text: 'Done.' } : { ...read(request), ...(isCold && { cachedTokens: 0 }) };
        };
        Object.assign(simulator, { log: [], respond });
        const { printed } = await run({ start: CODING_AGENTS[agent.program] },
          { home, cwd: home, timeout: 1200000, url: env.QUORATE_GATEWAYS, key, model: agent.model, task: 'Read the files.' });
        await simulator.idle();

        const percent = (filter) => Math.round(100 * simulator.bill(filter) / cap);
        subtest.diagnostic(`${simulator.log.length} requests used ${percent()} % of ${cap} USD, and ${percent(({ model }) => model === agent.model)} % before the switch`);
        assert.ok(seen.has(agent.cheaper) && percent() >= 85 && simulator.bill() <= cap, printed.slice(-3000));
      });
    }
  }
});
