// The plan of docs/guides/budget-plan.md for forty teams, after a January of spending. Each request costs 500 USD.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { allFeatures, ask, closeConnections } from './children.mjs';
import { Cluster } from './cluster.mjs';
import { blocksOf } from './examples.mjs';
import { FakeClock } from './fake-clock.mjs';
import { here } from './here.mjs';
import { provider } from './provider.mjs';

export const YEAR = new Date().getUTCFullYear() + 1;
export const PLAN = blocksOf(path.join(here, '../../docs/guides/budget-plan.md')).find(({ lang }) => lang === 'yaml').text;

export async function startPlan(t) {
  const clock = new FakeClock(Date.UTC(YEAR, 0, 15)), keys = {};
  const cluster = await Cluster.start({ nodes: 1, env: clock.env }), [node] = cluster.nodes;
  t.after(async () => { closeConnections(); await cluster.stop(); });
  await allFeatures(cluster);
  const vendor = await provider(t, { '/chat/completions': () => ({ id: 'c', object: 'chat.completion', model: 'm',
    usage: { prompt_tokens: 1, completion_tokens: 1 }, choices: [{ index: 0, finish_reason: 'stop', message: { role: 'assistant', content: 'Hi' } }] }) });
  await cluster.apply({ kind: 'provider', name: 'v', spec: { dialect: 'openai', base_url: `${vendor.url}/v1`, reasoning_bounded: true } },
    { kind: 'model', name: 'v/m', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 0, max_output_tokens: 10, request_usd: 500 } });
  const file = path.join(cluster.dir, 'plan.yaml');
  const others = Array.from({ length: 37 }, (_, i) => `- {kind: team, name: team-${i}, spec: *engineering}\n`);
  fs.writeFileSync(file, PLAN.replace(/until: \d{4}/, `until: ${YEAR}`) + others.join(''));
  const applied = await cluster.ctl('apply', '-f', file);
  assert.equal(applied.code, 0, applied.err);

  const status = (name) => cluster.admin('GET', `budgets/${encodeURIComponent(name)}/status`);
  async function spend(team, requests) {
    keys[team] ??= (await cluster.key({ team })).secret;
    const total = Number((await status(`teams/${team}`)).spent) + 500 * requests;
    for (let i = 0; i < requests; i++) await cluster.until(`${team} is served`, async () => (await ask(node, keys[team], 'v/m')).status === 200);
    await cluster.until(`${team} has spent ${total}`, async () => Number((await status(`teams/${team}`)).spent) === total);
  }
  await spend('discovery', 8);
  await spend('payments', 6);
  await spend('mobile', 5);
  await clock.move(cluster, Date.UTC(YEAR, 1, 10));
  await cluster.until('January has carried', async () => (await status('teams/discovery')).carry === '1000');
  return { cluster, node, clock, keys, spend, status };
}
