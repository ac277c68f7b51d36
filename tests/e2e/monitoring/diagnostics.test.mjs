// Tests the metrics listener, budget metrics, the OpenAPI description, `doctor` and `support-bundle` on one node.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { Cluster, freePorts } from '../lib/cluster.mjs';

let cluster, node, metrics, secret;
const budget = (name, more) => ({ kind: 'budget', name, spec: { match: { team: 'shop' }, unit: 'usd', limit: 10, window: { every: 'month' }, ...more } });
const scrape = async () => (await fetch(`${metrics}/metrics`)).text();
const findings = async (...args) => {
  const { code, out } = await cluster.ctl('doctor', '-o', 'json', ...args);
  return { code, of: (check) => JSON.parse(out).filter((f) => f.check === check) };
};

before(async () => {
  cluster = await Cluster.start({ nodes: 1 });
  [node] = cluster.nodes;
  await cluster.kill(node, 'SIGINT');
  const port = (await freePorts(4)).find((p) => ![node.gateway, node.admin, node.peer].includes(p));
  const file = path.join(cluster.dir, 'n1.yaml');
  fs.writeFileSync(file, fs.readFileSync(file, 'utf8').replace('listen: {', `listen: {metrics: "127.0.0.1:${port}", `));
  metrics = `http://127.0.0.1:${port}`;
  cluster.run(node);
  await cluster.ready();
  await cluster.apply({ kind: 'team', name: 'shop', spec: {} }, budget('a-each', { each: 'user' }), budget('month'));
  ({ secret } = await cluster.key({ team: 'shop' }));
});
after(() => cluster.stop());

test('the metrics listener serves labelled metrics without a token, and nothing else', async () => {
  const response = await fetch(`${cluster.gatewayUrl(node)}/v1/chat/completions`, {
    method: 'POST', headers: { authorization: `Bearer ${secret}`, 'x-quorate-user': 'ada' },
    body: JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: 'Hello' }] }) });
  assert.equal(response.status, 200, await response.text());
  await cluster.until('the request is counted', async () => /quorate_model_requests_total\{.*team="shop"/.test(await scrape()));
  assert.equal((await fetch(`${metrics}/readyz`)).status, 200);
  for (const where of ['/admin/v1/cluster', '/admin/v1/metrics', '/ui/', '/v1/models']) {
    assert.equal((await fetch(metrics + where, { headers: { authorization: `Bearer ${cluster.token}` } })).status, 404, where);
  }
});

test('the remaining budget agrees with its status, and accounts for each user have no series', async () => {
  await cluster.admin('POST', 'budgets/month/adjust', { amount: '-2.5', reason: 'test' });
  const text = await cluster.until('the metric is the status', async () => {
    const [{ left }, all] = await Promise.all([cluster.admin('GET', 'budgets/month/status'), scrape()]);
    return Number(left) <= 7.5 && all.includes(`quorate_budget_remaining{budget="month",unit="usd",mode="hard"} ${left}\n`) && all;
  });
  assert.match(text, /quorate_budget_limit\{budget="month",.*\} 10\n/);
  assert.ok((await cluster.admin('GET', 'status/budgets')).items.some((b) => b.name === 'a-each/ada'));
  assert.doesNotMatch(text, /ada/);
  assert.doesNotMatch(await (await fetch(`http://127.0.0.1:${node.admin}/metrics`)).text(), /month/);
});

test('the OpenAPI description has every route, and all of its references resolve', async () => {
  const api = await cluster.admin('GET', 'openapi.json');
  const scim = api.paths['/admin/v1/scim/v2/{name}'].get.responses;
  for (const { content } of [scim['2XX'], api.components.responses[scim['4XX'].$ref.split('/').pop()]]) assert.ok(content['application/scim+json']);
  const table = fs.readFileSync(path.join(import.meta.dirname, '../../../node/admin/api/calls.def'), 'utf8');
  const rows = [...table.matchAll(/^X\((\w+), "(.*?)"/gm)];
  assert.ok(rows.length > 40);
  for (const [, method, where] of rows) {
    assert.ok(api.paths[`/admin/v1/${where.replace('@', 'budgets').replace('*', '{name}')}`]?.[method.toLowerCase()], `${method} ${where}`);
  }
  for (const [, group, name] of JSON.stringify(api).matchAll(/"#\/components\/(\w+)\/(\w+)"/g)) assert.ok(api.components[group][name], name);
  assert.ok(api.components.schemas.budget.properties.window);
});

test('doctor warns of one voter and no backups, and fails for an endpoint that is down', async () => {
  let found = await findings();
  assert.equal(found.code, 0);
  assert.deepEqual(['endpoints', 'leader', 'quorum', 'backups'].map((c) => found.of(c)[0].status), ['ok', 'ok', 'warning', 'warning']);
  const [closed] = await freePorts(1);
  found = await findings('--endpoint', `http://127.0.0.1:${closed}`);
  assert.equal(found.code, 1);
  assert.match(found.of('endpoints')[0].detail, new RegExp(`${closed} does not respond`));
  assert.equal(found.of('leader')[0].status, 'ok');
  const alone = await cluster.ctlOffline('doctor', '--endpoint', cluster.gatewayUrl(node), '--token-file', path.join(cluster.dir, 'admin.token'));
  assert.equal(alone.code, 3);
  assert.match(alone.out, /is a gateway port/);
});

test('a support bundle has the configuration and the findings, and no secret', async () => {
  const url = `${metrics}/SECRET-path`;
  await cluster.apply(
    { kind: 'provider', name: 'own', spec: { dialect: 'openai', base_url: url, api_key: { value: 'SECRET-key' }, headers: { 'x-team': 'SECRET-header' } } },
    { kind: 'provider', name: 'broken', spec: { dialect: 'openai', base_url: url, api_key: { env: 'QUORATE_SECRET_UNSET' } } },
    { kind: 'webhook', name: 'pager', spec: { url, secret: { value: 'SECRET-of-the-webhook' } } },
    { kind: 'key', name: 'legacy', spec: { team: 'shop', hash: 'ab'.repeat(32) } });
  const file = path.join(cluster.dir, 'bundle.json');
  const { code, err } = await cluster.ctl('support-bundle', file);
  assert.equal(code, 0, err);
  const text = fs.readFileSync(file, 'utf8'), bundle = JSON.parse(text);
  for (const hidden of ['SECRET-', 'sealed:', 'ababab', secret, cluster.token]) assert.ok(!text.includes(hidden), hidden);
  assert.equal(fs.statSync(file).mode & 0o777, 0o600);
  assert.deepEqual(bundle.missing, []);
  assert.equal(bundle.resources.providers.find((p) => p.name === 'own').spec.base_url, `${metrics}/[redacted]`);
  assert.equal(bundle.nodes[0].metrics.quorate_raft_leader, '1');
  assert.ok(bundle.findings.some((f) => f.status === 'failed' && /credential of broken/.test(f.detail)));
  assert.equal((await cluster.ctl('support-bundle', path.join(cluster.dir, 'absent/bundle.json'))).code, 1);
});

test('the node stops cleanly with the metrics listener open', async () => {
  await scrape();
  assert.equal((await cluster.kill(node, 'SIGINT')).code, 0);
});
