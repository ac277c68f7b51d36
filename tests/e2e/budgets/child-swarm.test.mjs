// A tree of child keys under load on three nodes. The provider's own count is the truth about money.
import assert from 'node:assert/strict';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Billing } from '../lib/billing.mjs';
import { allFeatures, ask, closeConnections, keys } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';

const REQUESTS = 5000; // Of 0.001 USD each.

test('200 subagents and a killed leader: the provider bills at most the amount, and at least 95 % of it', async (t) => {
  const bill = await Billing.start({ costPusd: 10n ** 9n, tokens: 10, chunkMs: 1 }), cluster = await Cluster.start();
  t.after(async () => { closeConnections(); await bill.stop(); await cluster.stop(); });
  await allFeatures(cluster);
  await cluster.apply(
    { kind: 'provider', name: 'bill', spec: { dialect: 'openai', base_url: bill.url, reasoning_bounded: true } },
    { kind: 'model', name: 'bill/m', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 100, max_output_tokens: 4000 } });
  const [n1] = cluster.nodes, { secret } = await cluster.key({ can: ['delegate'] });
  const run = await cluster.until('the run has its key', async () => {
    const made = await keys(n1, secret, 'POST', '', { amount: REQUESTS / 1000, request_id: 'run' });
    return made.body.key && made.body;
  });

  // The ceilings add up to more than twice the amount, and a request reserves half as much again as it costs.
  async function subagent(_, i) {
    let key = null;
    for (let at = i, refused = 0; refused < 2 && !t.signal.aborted;) {
      const node = cluster.nodes[at % 3];
      const r = key ? await ask(node, key, 'bill/m', { max_tokens: 15 }) : await keys(node, run.key, 'POST', '', { amount: 0.05, request_id: `subagent ${i}` });
      key ??= r.body.key;
      assert.match(`${r.status} ${r.body.error?.code}`, /^20[01] |^429 budget_|^50[23]|^0 /);
      refused = r.body.error?.code === 'budget_exceeded' ? refused + 1 : 0;
      if (r.body.error) { // It backs off, as an SDK would, and tries another node.
        at++;
        await sleep(200);
      }
    }
  }
  const swarm = Promise.all(Array.from({ length: 200 }, subagent));
  await cluster.until('a third is spent', async () => bill.requests > REQUESTS / 3, 300000);
  const leader = await cluster.leader();
  await cluster.kill(leader);
  await cluster.until('the others go on', async () => bill.requests > REQUESTS / 2, 300000);
  cluster.run(leader);
  await swarm;
  await cluster.ready();
  const billed = bill.requests, ended = (await keys(n1, secret, 'DELETE', `/${run.id}`)).body;
  t.diagnostic(`the provider billed ${billed} of ${REQUESTS} requests; the ledger charged ${ended.spent} USD`);
  assert.equal(ended.children.length, 200);
  assert.ok(billed <= Math.round(ended.spent * 1000) && ended.spent <= REQUESTS / 1000, `billed ${billed}, charged ${ended.spent}`);
  assert.ok(billed >= REQUESTS * 0.95, `billed ${billed}`);
});
