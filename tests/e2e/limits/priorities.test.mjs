// A provider's guaranteed shares and priorities, on three nodes. The provider holds each request until the test ends it.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import { after, afterEach, before, test } from 'node:test';
import { awaitKey } from '../lib/cache-misses.mjs';
import { Cluster } from '../lib/cluster.mjs';

const PRODUCTION = { match: { team: 'checkout' }, guaranteed: '50%', priority: 1 }, BATCH = { match: { team: 'batch' }, priority: 9 };
const keys = {}, open = []; // open: {who, end}
let cluster, server, holds = false, mostOpen = 0;

const provider = (name, spec) => ({ kind: 'provider', name, spec: { dialect: 'openai', base_url: `http://127.0.0.1:${server.address().port}/v1`, ...spec } });
const running = () => open.map(({ who }) => who).sort().join(' ');
const untilRunning = (who) => cluster.until(`the provider runs: ${who}`, async () => running() === who);
const end = (who) => open.find((request) => request.who === who).end();

async function ask(node, key, model, headers = {}) {
  const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[node])}/v1/chat/completions`, { method: 'POST',
    headers: { authorization: `Bearer ${keys[key]}`, 'content-type': 'application/json', ...headers },
    body: JSON.stringify({ model, max_tokens: 10, messages: [{ role: 'user', content: key }] }) });
  return { status: r.status, provider: r.headers.get('x-quorate-provider'), ...await r.json() };
}

// The shares of a limit by name, as the last node reports them.
async function shares(name) {
  const [limit] = (await cluster.admin('GET', `status/limits?name=${encodeURIComponent(name)}`, undefined, cluster.nodes[2])).items;
  return Object.fromEntries((limit?.shares ?? []).map((share) => [share.name, share]));
}

async function metrics(node) {
  const r = await fetch(`http://127.0.0.1:${cluster.nodes[node].admin}/admin/v1/metrics`, { headers: { authorization: `Bearer ${cluster.token}` } });
  return r.text();
}

async function drain(requests) {
  holds = false;
  for (const request of [...open]) request.end();
  return (await Promise.all(requests)).map(({ status }) => status);
}

before(async () => {
  server = http.createServer(async (req, res) => {
    const { model, messages } = JSON.parse(Buffer.concat(await req.toArray()));
    const request = { who: messages[0].content, end() {
      open.splice(open.indexOf(request), 1);
      res.writeHead(200, { 'content-type': 'application/json', 'anthropic-ratelimit-requests-limit': '1000' });
      res.end(JSON.stringify({ id: 'c', object: 'chat.completion', created: 1, model, usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 },
        choices: [{ index: 0, message: { role: 'assistant', content: 'ok' }, finish_reason: 'stop' }] }));
    } };
    mostOpen = Math.max(mostOpen, open.push(request));
    if (!holds) request.end();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  cluster = await Cluster.start({ workers: 2 });
  await cluster.until('all features are on', () => cluster.apply(...['checkout', 'batch', 'web'].map((name) => ({ kind: 'team', name, spec: {} })),
    provider('gpu', { concurrency: 4, queue: '120s', shares: [PRODUCTION, BATCH] })));
  for (const [name, spec] of Object.entries({ production: { team: 'checkout' }, batch: { team: 'batch' }, web: { team: 'web' },
    pinned: { team: 'web', pin: { 'tag.class': 'gold' }, can: ['delegate'] } })) {
    keys[name] = (await cluster.key(spec)).secret;
    await awaitKey(cluster, keys[name]);
  }
});
afterEach(() => drain([]));
after(async () => {
  await cluster?.stop();
  server.closeAllConnections();
  server.close();
});

test('an idle guarantee is lent, and production gets it back ahead of the batch queue of every node', async () => {
  holds = true;
  const requests = Array.from({ length: 12 }, (_, i) => ask(i % 3, 'batch', 'gpu/m'));
  await untilRunning('batch batch batch');
  await cluster.until('the others wait', async () => (await shares('gpu'))['team=batch'].waiting === 9);

  requests.push(ask(1, 'production', 'gpu/m')); // It gets the slot that was not lent.
  await untilRunning('batch batch batch production');
  const queued = async (node = 2) => Number(/^quorate_limit_queued_total (\d+)$/m.exec(await metrics(node))[1]);
  // One node may have got several of the slots, so only the sum is known.
  await cluster.until('the batch requests are in the queue', async () => await queued(0) + await queued(1) + await queued(2) >= 9);
  const earlier = await queued();
  requests.push(ask(2, 'production', 'gpu/m'));
  await cluster.until('production is in the queue', async () => await queued() > earlier);

  const row = (name, priority, guaranteed, used, borrowed, waiting) => ({ name, priority, guaranteed, used, borrowed, waiting, spilled: 0, rejected: 0 });
  assert.deepEqual(Object.values(await shares('gpu')), [row('team=checkout', 1, 2, 1, 0, 1), row('team=batch', 9, 0, 3, 3, 9), row('other', 5, 0, 0, 0, 0)]);
  assert.match((await cluster.ctl('limit', 'status')).out,
    /\nShares of provider gpu, concurrency\nSHARE +PRIORITY +GUARANTEED +USED +BORROWED +WAITING +SPILLED +REJECTED\nteam=checkout +1 +2 +1 +0 +1 +0 +0\n/);
  assert.match(await metrics(2), /^quorate_share_waiting\{name="gpu",of="provider",rate="concurrency",share="team=checkout"\} 1$/m);

  end('batch');
  await cluster.until('the slot is taken', async () => open.length === 4);
  assert.equal(running(), 'batch batch production production');
  end('production');
  end('production');
  await untilRunning('batch batch batch');

  requests.push(ask(0, 'web', 'gpu/m')); // Priority 5 without a guarantee: before batch work, but not into the unlent slot.
  await cluster.until('it waits', async () => (await shares('gpu')).other.waiting === 1);
  assert.equal(running(), 'batch batch batch');
  assert.deepEqual(new Set(await drain(requests)), new Set([200]));
  assert.equal(mostOpen, 4);
});

test('shares that are added and removed under load apply to the requests that already wait', async () => {
  const limits = { concurrency: 4, queue: '120s' };
  const queued = async (node) => Number(/^quorate_limit_queued_total (\d+)$/m.exec(await metrics(node))[1]);
  await cluster.apply(provider('late', limits));
  await cluster.caughtUp();
  holds = true;
  const requests = Array.from({ length: 4 }, () => ask(0, 'batch', 'late/m'));
  await untilRunning('batch batch batch batch');
  const earlier = await queued(1);
  requests.push(...Array.from({ length: 4 }, () => ask(1, 'batch', 'late/m')));
  await cluster.until('they wait on a node without a slot', async () => await queued(1) === earlier + 4);

  await cluster.apply(provider('late', { ...limits, shares: [PRODUCTION, BATCH] }));
  await cluster.caughtUp();
  requests.push(ask(1, 'production', 'late/m'));
  await cluster.until('all have a share', async () => {
    const now = await shares('late');
    return now['team=checkout'].waiting === 1 && now['priority=5']?.waiting === 4;
  });
  end('batch');
  await untilRunning('batch batch batch production');

  await cluster.apply(provider('late', limits));
  assert.deepEqual(new Set(await drain(requests)), new Set([200]));
  assert.equal(mostOpen, 4);
});

test('only the key raises a priority, and a header can lower it', async () => {
  await cluster.apply(provider('tags', { requests_per_hour: 1000, queue: '10s',
    shares: [{ name: 'gold', match: { 'tag.class': 'gold' }, guaranteed: 10, priority: 2 }] }));
  const child = await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/quorate/keys`, { method: 'POST', body: JSON.stringify({ amount: '1usd' }),
    headers: { authorization: `Bearer ${keys.pinned}`, 'content-type': 'application/json' } }).then((r) => r.json());
  keys.child = child.key ?? assert.fail(JSON.stringify(child));
  await cluster.apply({ kind: 'model', name: 'tags/m', spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 1, max_input_tokens: 1000 } });
  await cluster.caughtUp();
  for (const [key, headers] of [['pinned', {}], ['child', {}], ['pinned', { 'x-quorate-metadata': '{"class":"tin"}', 'x-quorate-priority': '1' }],
    ['web', { 'x-quorate-metadata': '{"class":"gold"}' }], ['web', { 'x-quorate-priority': '1' }], ['pinned', { 'x-quorate-priority': '7' }]]) {
    const r = await ask(0, key, 'tags/m', headers);
    assert.equal(r.status, 200, JSON.stringify(r));
  }
  assert.deepEqual(Object.values(await shares('tags')).map(({ name, used }) => [name, used]), [['gold', 3], ['other', 2], ['priority=7', 1]]);
  for (const value of ['0', '10', 'high']) {
    assert.match((await ask(0, 'web', 'tags/m', { 'x-quorate-priority': value })).error.message, /x-quorate-priority: expected a whole number from 1/);
  }

  // A share keeps its count by its name when the list changes.
  await cluster.apply(provider('tags', { requests_per_hour: 1000, queue: '10s', shares: [BATCH, { name: 'gold', match: { 'tag.class': 'gold' }, guaranteed: 20 }] }));
  const { gold } = await shares('tags');
  assert.deepEqual([gold.used, gold.guaranteed, gold.priority], [3, 200, 5]);
});

test('without a queue, batch work spills over to the next target and leaves the guarantee of a model\'s limit', async () => {
  const { warnings } = await cluster.apply(provider('ptu', { shares: [{ ...PRODUCTION, unlent: 100 }, BATCH] }), provider('metered', {}),
    { kind: 'limit', name: 'ptu-m', spec: { match: { provider: 'ptu', model: 'm' }, requests_per_hour: 6 } },
    { kind: 'route', name: 'chat', spec: { targets: [{ provider: 'ptu', model: 'm' }], fallbacks: [{ provider: 'metered', model: 'm' }] } });
  assert.match(warnings.join('\n'), /provider ptu: without `queue`, a request waits at most a second/);
  const served = async (key) => (await ask(1, key, 'chat')).provider;
  await cluster.until('batch work has used its part', async () => await served('batch') && (await shares('ptu-m'))['team=batch'].used === 3);
  const { spilled } = (await shares('ptu-m'))['team=batch'];
  assert.equal(await served('batch'), 'metered');
  const { status, error } = await ask(1, 'batch', 'ptu/m');
  assert.deepEqual([status, error.code], [429, 'upstream_rate_limited']);
  assert.match(error.message, /no capacity left for the share team=batch \(requests_per_hour: 6 for all shares\)/);
  await cluster.until('production has used its guarantee', async () => await served('production') && (await shares('ptu-m'))['team=checkout'].used === 3);
  const batch = (await shares('ptu-m'))['team=batch'];
  assert.deepEqual([batch.used, batch.spilled, batch.rejected], [3, spilled + 1, 1]);
  assert.match((await cluster.ctl('limit', 'status', 'ptu-m')).out, /Shares of limit ptu-m, requests_per_hour \(no queue: /);
  assert.match(JSON.stringify(await cluster.admin('DELETE', 'limits/ptu-m')), /provider ptu: its shares have no effect/);
});

test('shares divide learned limits, for all keys of a pool together', async () => {
  await cluster.apply(provider('pool', { api_keys: [{ value: 'a' }, { value: 'b' }], learn_limits: true, queue: '10s', shares: [PRODUCTION] }));
  await cluster.until('the limit is learned and counted', async () => {
    assert.equal((await ask(0, 'production', 'pool/m')).status, 200);
    return (await shares('pool/m'))['team=checkout']?.used >= 2;
  });
  assert.equal((await shares('pool/m'))['team=checkout'].guaranteed, 500);
});

test('shares that cannot work are refused or reported', async () => {
  for (const [list, message] of [
    [[PRODUCTION, { ...BATCH, guaranteed: 51 }], /the guarantees add up to 101 %/],
    [[{ guaranteed: 10 }, BATCH], /team=batch would get no requests, because other comes before it/],
    [[{ ...PRODUCTION, name: 'other' }], /two shares are named other/],
    [[{ ...BATCH, unlent: 10 }], /unlent: only for a share with a guarantee/],
    [[{ ...BATCH, priority: 0 }], /shares\.0\.priority/],
    [[{ ...BATCH, guaranteed: 0.6 }], /shares\.0\.guaranteed/],
    [[{ match: { user: 'ann' } }], /shares\.0\.match\.user/],
  ]) {
    await assert.rejects(cluster.apply(provider('bad', { concurrency: 4, shares: list })), message);
  }
  const { warnings } = await cluster.apply(provider('idle', { shares: [{ match: { team: 'chekout' } }] }));
  assert.match(warnings.join('\n'), /its shares have no effect, because it has no limit.*\n.*the team chekout does not exist/);
});

test('a limit that lists several providers is reported as undivided, whichever of the two changes', async () => {
  const warnings = async (...resources) => (await cluster.apply(...resources)).warnings?.join('\n') ?? '';
  const east = (concurrency) => provider('east', { concurrency, shares: [BATCH] });
  const limit = (name, match) => ({ kind: 'limit', name, spec: { match, concurrency: 4 } });
  const undivided = /provider east: its shares do not divide the limit both, which lists several providers/;
  await cluster.apply(east(4), provider('west'));
  assert.match(await warnings(limit('both', { provider: ['west', 'east'] })), undivided);
  assert.match(await warnings(east(5)), undivided);
  assert.doesNotMatch(await warnings(limit('alone', { provider: 'east' }), limit('batch', { provider: ['west', 'east'], team: 'batch' })), /do not divide/);
});

test('the status names a node whose figures are missing', async () => {
  await cluster.kill(cluster.nodes[0]);
  const { items: [limit] } = await cluster.admin('GET', 'status/limits?name=gpu&stale=true', undefined, cluster.nodes[2]);
  assert.deepEqual(limit.missing_nodes, [cluster.nodes[0].name]);
});
