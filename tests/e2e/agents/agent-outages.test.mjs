// Real Claude Code and Codex keep two thirds of a 20 USD day while their provider hangs, resets its connections or sends 504
// pages for a minute, with and without a fallback. The shortcuts make the budget and the route. The vendor bills no lost call.
//
// AGENT_CELLS=PATTERN runs only the cells whose names match.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import os from 'node:os';
import path from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { agentsMissing } from '../lib/agents/computer.mjs';
import { programs, run } from '../lib/agents/programs.mjs';
import { allFeatures } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { reset } from '../lib/reset.mjs';
import { post } from '../lib/vendors/client.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const LIMIT = 20, KEPT = 13.34; // Two thirds.
const OUTAGE_MS = 60000, RESTART_MS = 5000;
const QUIET_MS = 35000; // By then, lost calls have been settled.
const ANSWER = 'The job is finished.';
const AGENTS = {
  'Claude Code': { program: programs['Claude Code'], vendor: 'anthropic', model: 'claude-opus-5-5' },
  'Codex': { program: programs['Codex over HTTP'], vendor: 'openai', model: 'gpt-6.3-astra' },
};
const FAULTS = {
  'hangs': () => {},
  'resets': (res) => setTimeout(() => reset(res.socket), 300),
  '504 pages': (res) => setTimeout(() => res.writeHead(504, { 'content-type': 'text/html' }).end('<h1>504 Gateway Time-out</h1>'), 15000),
};

// The vendor's edge. The outage begins with the first call after `fault` is set, and a call that it has lost stays lost.
async function startEdge(t, simulator) {
  const edge = { lost: 0, endsAt: Infinity };
  const server = http.createServer({ keepAliveTimeout: 0, requestTimeout: 0 }, (req, res) => {
    if (edge.fault && edge.endsAt === Infinity) edge.endsAt = performance.now() + OUTAGE_MS;
    if (!edge.fault || performance.now() > edge.endsAt) return simulator.server.emit('request', req, res);
    edge.lost++;
    return req.resume().on('end', () => edge.fault(res));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => { server.close(); server.closeAllConnections(); });
  return Object.assign(edge, { url: `http://127.0.0.1:${server.address().port}` });
}

describe("a provider's outage under a coding agent", { skip: agentsMissing || listsMissing, concurrency: 12 }, () => {
  let cluster, simulator, root, cells = 0;

  before(async () => {
    [cluster, simulator] = await Promise.all([Cluster.start({ nodes: 3 }), Simulator.start()]);
    root = fs.mkdtempSync(path.join(os.tmpdir(), 'agents-'));
    simulator.respond = () => ({ text: ANSWER });
    await allFeatures(cluster);
  });

  after(async () => {
    await Promise.all([cluster?.stop(), simulator?.stop()]);
    if (root) fs.rmSync(root, { recursive: true, force: true, maxRetries: 5 });
  });

  async function ctl(command) {
    const { code, err } = await cluster.ctl(...command.split(' '));
    assert.equal(code, 0, err);
  }

  async function check(t, { program, vendor, model }, fault, hasFallback) {
    const node = cluster.nodes[cells % 3], name = `cell-${++cells}`, home = path.join(root, name);
    const edge = await startEdge(t, simulator), spec = simulator.provider(vendor, { account: name });
    await cluster.apply({ kind: 'provider', name, spec: { ...spec, base_url: spec.base_url.replace(simulator.url, edge.url) } },
      { kind: 'provider', name: `${name}-spare`, spec });
    await ctl(`team create ${name} --budget ${LIMIT}usd/day`);
    // An agent sets its usual output limit only for a model that it knows, so the route's name contains the model's.
    const requested = hasFallback ? `${model}-${name}` : `${name}/${model}`;
    if (hasFallback) await ctl(`route create ${requested} --target ${name}/${model} --fallback ${name}-spare/${model}`);
    const { secret: key } = await cluster.key({ team: name, can: ['delegate'] });
    await cluster.caughtUp();
    fs.mkdirSync(home);
    const work = async (timeout) => (await run(program, { home, cwd: home, url: cluster.gatewayUrl(node), key, model: requested, task: 'Do the job.', timeout })).printed;
    const before = await work();
    assert.ok(before.includes(ANSWER), before);

    // Its user starts it again whenever it has given up or finished, and stops it if it still waits after the outage.
    edge.fault = fault;
    const results = [];
    do {
      results.push((await work(OUTAGE_MS + 30000)).includes(ANSWER));
      await sleep(RESTART_MS);
    } while (edge.lost > 0 && performance.now() < edge.endsAt);
    assert.ok(edge.lost > 0);
    const afterwards = await work();
    await sleep(QUIET_MS);

    const { spent, held, doubt } = await cluster.admin('GET', `budgets/${name}-day/status`);
    // Open calls may hold a part of what is left. A child key gets only money that is free.
    const child = await post(node.gateway, '/v1/quorate/keys', { authorization: `Bearer ${key}` }, { amount: KEPT, set_aside: true });
    const left = LIMIT - spent, bill = simulator.bill((entry) => entry.account === name);
    const summary = `${left.toFixed(2)} USD left, ${Number(doubt).toFixed(2)} of doubt, ${Number(held).toFixed(2)} held, ${bill.toFixed(2)} billed; `
      + `${edge.lost} calls lost; ${results.filter(Boolean).length} of ${results.length} jobs finished`;
    t.diagnostic(summary);
    assert.ok(afterwards.includes(ANSWER), afterwards);
    assert.equal(child.status, 201, `${summary}; ${child.text}`);
    assert.ok(spent >= 0.99 * bill, summary);
    assert.ok(!hasFallback || results.every(Boolean), summary);
  }

  for (const [agentName, agent] of Object.entries(AGENTS)) {
    for (const [faultName, fault] of Object.entries(FAULTS)) {
      for (const hasFallback of [true, false]) {
        const title = `${agentName}, ${faultName}, ${hasFallback ? 'with' : 'without'} a fallback`;
        if (title.match(process.env.AGENT_CELLS ?? '')) test(title, { timeout: 900000 }, (t) => check(t, agent, fault, hasFallback));
      }
    }
  }
});
