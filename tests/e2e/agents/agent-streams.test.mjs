// Real Claude Code and Codex accept a restarted stream, and either vendor accepts their next turns. They also finish a job, with
// their default retries, while their first target stalls or breaks every stream for a minute.
//
// AGENT_CELLS=PATTERN runs only the cells whose names match.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { after, before, describe, test } from 'node:test';
import { agentsMissing } from '../lib/agents/computer.mjs';
import { programs, run } from '../lib/agents/programs.mjs';
import { breakingEdge, ENDINGS, stall } from '../lib/broken-streams.mjs';
import { allFeatures } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { keyIsKnown } from '../lib/records.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const OUTAGE_MS = 60000, DELAY_MS_MAX = 60000, TURNS = 6;
const MODELS = { anthropic: 'claude-opus-5-5', openai: 'gpt-5.5' };
// `write` returns the call that writes a file.
const AGENTS = {
  'Claude Code': { program: programs['Claude Code'], model: MODELS.anthropic, own: 'anthropic', other: 'openai', write: (file_path) => ({ name: 'Write', input: { file_path, content: 'quince\n' } }) },
  'Codex': { program: programs['Codex over HTTP'], model: MODELS.openai, own: 'openai', other: 'anthropic', write: (file) => ({ name: 'exec_command', input: { cmd: `echo quince >> ${file}` } }) },
};
const isTurn = (body) => /"name":"(Write|exec_command)"/.test(JSON.stringify(body.tools ?? []));

describe('broken streams under a coding agent', { skip: agentsMissing || listsMissing, concurrency: 4 }, () => {
  let cluster, simulator, root, cells = 0;
  const jobs = new Map();

  before(async () => {
    [cluster, simulator] = await Promise.all([Cluster.start({ nodes: 3 }), Simulator.start()]);
    root = fs.mkdtempSync(path.join(os.tmpdir(), 'agents-'));
    simulator.respond = ({ body, headers }) => (isTurn(body) ? jobs.get(headers['x-cell'])(headers['x-host']) : { text: 'A side request.' });
    await allFeatures(cluster);
  });

  after(async () => {
    await Promise.all([cluster?.stop(), simulator?.stop()]);
    if (root) fs.rmSync(root, { recursive: true, force: true, maxRetries: 5 });
  });

  // Runs a job of TURNS turns at a route to two `vendors`. `fault` is that of the first one's edge, and `isDown(turn)` makes it return 503.
  // Resolves to the hosts that have served the turns, and when.
  async function work(t, { program, model, write }, vendors, fault, isDown = () => false) {
    const node = cluster.nodes[cells % 3], name = `cell-${++cells}`, home = path.join(root, name), edge = await breakingEdge(t, simulator.url), served = [];
    const targets = vendors.map((vendor, i) => ({ provider: `${name}-${i}`, model: MODELS[vendor] }));
    await cluster.apply(...vendors.map((vendor, i) => {
      const spec = { ...simulator.provider(vendor, { account: `${name}-${i}` }), headers: { 'x-cell': name, 'x-host': `${i}` } };
      return { kind: 'provider', name: targets[i].provider, spec: i > 0 ? spec : { ...spec, base_url: spec.base_url.replace(simulator.url, edge.url) } };
    }), { kind: 'route', name: `${model}-${name}`, spec: { targets: targets.slice(0, 1), fallbacks: targets.slice(1) } },
    { kind: 'team', name, spec: {} }, { kind: 'budget', name, spec: { match: { team: name }, unit: 'usd', limit: 20, window: { every: 'once' } } });
    const { secret: key } = await cluster.key({ team: name });
    await keyIsKnown(cluster, key);
    fs.mkdirSync(home);
    edge.fault = (call) => fault(call, served.length);
    jobs.set(name, (host) => {
      if (host === '0' && isDown(served.length)) return { status: 503 };
      const turn = served.push({ host: Number(host), at: performance.now() });
      return { reasons: true, ...(turn < TURNS ? { text: 'Next step.', calls: [write(path.join(home, `${turn}.txt`))] } : { text: 'Finished.' }) };
    });
    const { error, printed } = await run(program, { home, cwd: home, url: cluster.gatewayUrl(node), key, model: `${model}-${name}`, task: 'Write some files.', timeout: 300000 });
    assert.deepEqual(simulator.log.filter((e) => e.account?.startsWith(`${name}-`) && e.refusal && !e.refusal.startsWith('503')).map((e) => e.refusal), [], printed);
    assert.ok(!error && printed.includes('Finished.'), printed);
    for (let turn = 1; turn < TURNS; turn++) assert.equal(fs.readFileSync(path.join(home, `${turn}.txt`), 'utf8'), 'quince\n');
    const { items } = await cluster.admin('POST', 'query', { from: 'requests', filter: `team=${name} repeated=true` });
    return { served, repeated: items.length };
  }

  const cell = (title, check) => title.match(process.env.AGENT_CELLS ?? '') && test(title, { timeout: 600000 }, check);
  for (const [name, agent] of Object.entries(AGENTS)) {
    for (const vendors of [[agent.own, agent.own], [agent.own, agent.other], [agent.other, agent.own]]) {
      cell(`${name} goes on after a restart from ${vendors.join(' to ')}`, async (t) => {
        let breaks = 0;
        const fault = ({ body }) => isTurn(body) && breaks++ === 0 && { after: 'reasoning', ending: ENDINGS['a closed connection'] };
        const { served, repeated } = await work(t, agent, vendors, fault, (turn) => turn === 3);
        assert.deepEqual([served.map((s) => s.host), repeated], [[1, 0, 0, 1, 0, 0], 1]);
      });
    }
    for (const [how, ending] of Object.entries({ stalls: stall, breaks: ENDINGS['a closed connection'] })) {
      for (const part of ['reasoning', 'text']) {
        cell(`${name} finishes while every stream ${how} in its ${part}`, async (t) => {
          let began;
          const fault = (call, turn) => turn > 0 && performance.now() < (began ??= performance.now()) + OUTAGE_MS && { after: part, ending };
          const { served } = await work(t, agent, [agent.own, agent.own], fault), delay = served.at(-1).at - began;
          t.diagnostic(`the rest of the job took ${(delay / 1000).toFixed(1)} s`);
          assert.ok(delay < DELAY_MS_MAX, `${delay} ms`);
        });
      }
    }
  }
});
