// Budgets that keep serving without a quorum, on three nodes.
import assert from 'node:assert/strict';
import http from 'node:http';
import { json } from 'node:stream/consumers';
import test, { after } from 'node:test';
import { listen, metric } from '../lib/chat.mjs';
import { allFeatures, ask, closeConnections, keys } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';

// Leases expire soon, so that the counts are exact.
const cluster = await Cluster.start({ nodes: 3, workers: 2, limits: 'lame_duck: 0s, stale: 3s' });
after(async () => { closeConnections(); await cluster.stop(); });
await allFeatures(cluster);

const OPEN = { on_quorum_loss: 'open', overdraft_per_node: 20 };
const budget = (name, spec) =>
  ({ kind: 'budget', name, spec: { match: { team: name }, unit: 'requests', limit: 1000, window: { every: 'once' }, ...spec } });
async function team(name, spec) {
  await cluster.apply({ kind: 'team', name, spec: {} }, budget(name, spec));
  return (await cluster.key({ team: name, can: ['delegate'] })).secret;
}
const overrun = async (name) => Number((await cluster.admin('GET', `budgets/${name}/status`)).overrun);
const outcome = async (node, secret) => { const r = await ask(node, secret, 'sim/echo'); return r.body.error?.code ?? r.status; };
async function served(node, secret, n) {
  const all = await Promise.all(Array.from({ length: n }, () => outcome(node, secret)));
  assert.deepEqual(all.filter((o) => o !== 200 && o !== 'budget_unavailable'), []);
  return all.filter((o) => o === 200).length;
}

test('only an admin can choose it, with an amount, for a hard budget', async () => {
  await team('rules', {});
  for (const [spec, why] of [[{ on_quorum_loss: 'open' }, /overdraft_per_node: expected an amount/],
    [{ overdraft_per_node: 5 }, /only with on_quorum_loss open/], [{ ...OPEN, mode: 'soft' }, /only for mode hard/],
    [{ ...OPEN, prepaid: true, unit: 'usd', limit: undefined, window: undefined }, /prepaid budget cannot be open/]]) {
    await assert.rejects(cluster.apply(budget('wrong', { match: { team: 'rules' }, ...spec })), why);
  }
  const { secret } = await cluster.admin('POST', 'tokens', { name: 'lead', role: 'team', team: 'rules' });
  const match = { team: 'rules', user: 'ann' };
  const byTeam = async (spec) => {
    const r = await fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/apply`, { method: 'POST',
      headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ resources: [budget('ann', { match, ...spec })] }) });
    return `${r.status} ${await r.text()}`;
  };
  assert.match(await byTeam({}), /^200/);
  assert.match(await byTeam(OPEN), /^403.*"budget ann: Only an admin/);
  await cluster.apply(budget('ann', { match, ...OPEN }));
  assert.match(await byTeam({ ...OPEN, overdraft_per_node: 500 }), /^403.*Only an admin/);
});

test('a node without a quorum serves its overdraft once, and it is booked afterwards', { timeout: 240000 }, async () => {
  const [open, usual, small] = [await team('open', OPEN), await team('usual', {}), await team('small', { ...OPEN, limit: 3 })];
  const parent = await team('parent', { ...OPEN, unit: 'usd' }), [alone, ...others] = cluster.nodes;
  const both = await team('both', OPEN), gateway = await cluster.addGateway('g1');
  await cluster.until('the gateway serves', async () => await outcome(gateway, usual) === 200);
  const { key: child } = (await keys(alone, parent, 'POST', '', { amount: '1usd' })).body;
  await cluster.caughtUp();
  async function loseQuorum() {
    assert.equal(await outcome(alone, usual), 200);
    await Promise.all(others.map((n) => cluster.kill(n)));
    await cluster.until('leases have expired', async () => await outcome(alone, usual) === 'budget_unavailable');
  }

  await loseQuorum();
  assert.deepEqual(await Promise.all([served(alone, open, 30), served(alone, small, 10), served(alone, child, 1), served(alone, parent, 1)]),
    [20, 3, 0, 1]);
  assert.equal(await served(alone, open, 1), 0);
  assert.match((await ask(alone, open, 'sim/echo')).body.error.message, /overdraft is used up/);
  assert.doesNotMatch((await ask(alone, usual, 'sim/echo')).body.error.message, /overdraft/);
  assert.match((await cluster.ctl('budget', 'status')).err, /no leader with a quorum\. Run 'quoratectl doctor'/);
  assert.equal(await metric(cluster, alone, 'budget_overdraft_total'), 24);
  assert.deepEqual(await Promise.all([served(alone, both, 25), served(gateway, both, 25)]), [20, 20], 'each node has its own');
  others.forEach((n) => cluster.run(n));
  await cluster.until('it is booked', async () => await overrun('open') === 20 && await overrun('small') === 3 && await overrun('both') === 40);
  await cluster.ready();
  await cluster.until('the small budget is spent', async () => await outcome(alone, small) === 'budget_exceeded');

  // The next outage has the whole amount again, but a restart during it brings no more.
  await loseQuorum();
  assert.equal(await served(alone, open, 15), 15);
  await cluster.kill(alone);
  cluster.run(alone);
  await cluster.until('it listens', async () => (await fetch(`${cluster.gatewayUrl(alone)}/readyz`)).status === 503);
  const early = outcome(alone, open);
  assert.equal(await metric(cluster, alone, 'budget_overdraft_total'), 0);
  others.forEach((n) => cluster.run(n));
  await cluster.ready();
  await early;
  await cluster.until('the journal is booked', async () => await overrun('open') === 35);
  assert.equal(await metric(cluster, alone, 'budget_overdraft_total'), 0);
});

test('clamp fits requests into an overdraft, and a node that stops logs what they cost', { timeout: 240000 }, async (t) => {
  const limits = [];
  const provider = http.createServer(async (request, response) => {
    if (request.method !== 'POST') return response.end('{"data":[]}');
    const body = await json(request);
    limits.push(body.max_tokens ?? body.max_completion_tokens);
    response.setHeader('content-type', 'application/json');
    response.end(JSON.stringify({ id: 'c', object: 'chat.completion', model: 'm', usage: { prompt_tokens: 0, completion_tokens: 1000 },
      choices: [{ index: 0, message: { role: 'assistant', content: 'ok' }, finish_reason: 'stop' }] }));
  });
  await listen(t, provider);
  await cluster.apply(
    { kind: 'provider', name: 'p', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${provider.address().port}/v1`, reasoning_bounded: true } },
    { kind: 'model', name: 'p/m', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 10, max_output_tokens: 64000 } });
  const small = { ...OPEN, unit: 'usd', overdraft_per_node: 0.25 };
  const [clamped, whole] = [await team('clamped', { ...small, clamp: true }), await team('whole', { ...small, clamp: false })];
  const gateway = await cluster.addGateway('g2');
  await cluster.ready();
  await Promise.all(cluster.servers().slice(1).map((n) => cluster.kill(n)));
  const status = async (secret, limit) => (await ask(gateway, secret, 'p/m', { max_tokens: limit })).status;

  // The first burst arrives before the overdraft opens.
  for (const limit of [64000, undefined]) {
    assert.deepEqual(await Promise.all(Array.from({ length: 6 }, () => status(clamped, limit))), Array(6).fill(200));
  }
  assert.ok(limits.every((limit) => limit >= 1000 && limit <= 25000), String(limits));
  assert.equal(await status(whole, 64000), 503);
  let last = 200;
  while (last === 200 && limits.length <= 25) last = await status(clamped, 64000);
  assert.deepEqual([last, limits.length], [503, 25]);
  await cluster.kill(gateway, 'SIGTERM');
  assert.match(cluster.log('g2'), /stopping with unreported usage.*unreported_usd\W+0\.25\b/);
});
