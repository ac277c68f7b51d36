// With one vendor as the only provider, each real coding agent finishes a small job under `quoratectl run`. Nothing is set but
// the allowance. The shell still has the vendor's key, as it does after `provider discover`.
//
// AGENT_CELLS=PATTERN runs only the cells whose names match.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { agentsMissing } from '../lib/agents/computer.mjs';
import { aiderMissing, CODING_AGENTS, GEMINI_VERDICTS, run, unconfigured } from '../lib/agents/programs.mjs';
import { binary, Cluster } from '../lib/cluster.mjs';
import { grant } from '../lib/mcp-client.mjs';
import { keyOf, listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const ctl = path.join(path.dirname(binary), 'quoratectl');
const WORD = 'quince42';

// The model reads one file, writes what it has read to another, and reports that.
function copier(agent, dir) {
  const [source, copy] = ['source.txt', 'copy.txt'].map((name) => path.join(dir, name));
  let turns = 0;
  return ({ body }) => {
    const request = JSON.stringify(body), hasRead = request.includes(WORD);
    const tool = (pattern) => new RegExp(`"name":"(${pattern})"`, 'i').exec(request)?.[1], call = (name, input) => ({ reasons: true, calls: [{ name, input }] });
    if (agent === 'aider') { // It has no tools: it sends the files, and takes edits from the text.
      const edit = request.includes('<<<<<<< SEARCH') ? `<<<<<<< SEARCH\n=======\n${WORD}\n>>>>>>> REPLACE` : WORD;
      return { text: hasRead ? `Finished.\n\ncopy.txt\n\`\`\`\n${edit}\n\`\`\`\n` : 'There is no source.' };
    }
    const script = tool('(?:\\w+__)?exec'), shell = tool('\\w*exec_command'), read = tool('read(?:_file)?'), write = tool('write(?:_file)?');
    if (!script && !shell && !read) return { text: JSON.stringify(GEMINI_VERDICTS) };
    if (++turns > 2) return { text: 'Finished.' };
    const cmd = hasRead ? `echo ${WORD} > copy.txt` : 'cat source.txt', file = agent === 'opencode' ? 'filePath' : 'file_path';
    if (script) {
      const input = `text((await tools.exec_command({cmd: "${cmd}"})).output)`;
      return call(script, request.includes('"type":"custom"') ? input : { input });
    }
    if (shell) return call(shell, { cmd });
    if (!hasRead) return call(read, { [file]: source });
    return write ? call(write, { [file]: copy, content: WORD }) : call('apply_patch', { patchText: `*** Begin Patch\n*** Add File: copy.txt\n+${WORD}\n*** End Patch` });
  };
}

for (const vendor of ['openai', 'anthropic', 'openrouter', 'deepseek']) {
  const agents = Object.keys(CODING_AGENTS).filter((agent) => `${agent} with ${vendor}`.match(process.env.AGENT_CELLS ?? ''));
  if (agents.length === 0) continue;
  test(`only ${vendor}`, { timeout: 900000, skip: agentsMissing || aiderMissing || listsMissing }, async (t) => {
    const simulator = await Simulator.start(), cluster = await Cluster.start({ nodes: 1 });
    t.after(async () => { await cluster.stop(); await simulator.stop(); });
    const key = await cluster.until('a key can delegate', () => grant(cluster, 'agents', {}, { can: ['delegate'] }));
    await cluster.apply({ kind: 'provider', name: vendor, spec: simulator.provider(vendor) });
    const shell = { QUORATE_GATEWAYS: cluster.gatewayUrl(cluster.nodes[0]), QUORATE_KEY: key, [`${vendor.toUpperCase()}_API_KEY`]: keyOf(vendor) };

    for (const agent of agents) {
      await t.test(`${agent} with ${vendor}`, async (cell) => {
        const home = fs.mkdtempSync(path.join(cluster.dir, 'home-')), cwd = path.join(home, 'project');
        const { argv, env } = unconfigured(agent, { home, task: 'Copy source.txt to copy.txt.' }), files = agent === 'aider' ? ['source.txt', 'copy.txt'] : [];
        fs.mkdirSync(cwd);
        fs.writeFileSync(path.join(cwd, 'source.txt'), `${WORD}\n`);
        const model = copier(agent, cwd);
        Object.assign(simulator, { log: [], respond: (request) => ({ searches: 0, ...model(request) }) });
        const start = () => ({ argv: [ctl, 'run', '--budget', '2usd', '--allowance', '0.25usd', '--', ...argv, ...files], env: { ...env, ...shell } });
        const { error, printed } = await run({ start }, { home, cwd });
        await simulator.idle();

        assert.deepEqual(simulator.log.map((entry) => entry.refusal).filter(Boolean), [], printed);
        assert.ok(!error && printed.includes('Finished.') && !printed.includes('last refusal') && fs.existsSync(path.join(cwd, 'copy.txt')), printed);
        assert.equal(fs.readFileSync(path.join(cwd, 'copy.txt'), 'utf8').trim(), WORD, printed);
        const bill = simulator.bill(), spent = Number(/spent (?:at least )?([\d.]+) of 2 USD/.exec(printed)[1]);
        cell.diagnostic(`${[...new Set(simulator.log.map((entry) => entry.model))]}: ${simulator.log.length} requests for ${spent} USD`);
        assert.ok(spent > 0 && Math.abs(spent - bill) <= bill / 20, `${printed} The bill, before rounding, is ${bill}.`);
      });
    }
  });
}
