// Tests how nodes coordinate their use of a provider: shared health checks, shared latencies and fair queuing.
import assert from 'node:assert';
import http from 'node:http';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';

const ANSWER = JSON.stringify({ id: 'c', object: 'chat.completion', created: 0, model: 'm', usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 },
  choices: [{ index: 0, message: { role: 'assistant', content: 'fine' }, finish_reason: 'stop' }] });

test('three nodes with four workers each coordinate their use of providers', { timeout: 300000 }, async (t) => {
  const handlers = {}; // Handlers by first path segment, called with (respond, request, prompt).
  const server = http.createServer(async (q, r) => {
    const body = Buffer.concat(await q.toArray());
    const answer = (status = 200) => r.writeHead(status, { 'content-type': 'application/json' }).end(ANSWER);
    (handlers[q.url.split('/')[1]] ?? (() => answer()))(answer, q, body.length > 0 && JSON.parse(body).messages[0].content);
  });
  await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
  const cluster = await Cluster.start({ workers: 4 });
  t.after(() => { server.close(); server.closeAllConnections(); return cluster.stop(); });
  const [n1, n2] = cluster.nodes;
  const provider = (name, more) => ({ kind: 'provider', name, spec: { dialect: 'openai', base_url: `http://127.0.0.1:${server.address().port}/${name}`, ...more } });
  const route = (name, strategy, ...to) => ({ kind: 'route', name, spec: { strategy, targets: to.map((p) => ({ provider: p, model: 'm' })) } });
  await cluster.until('the newest fields are taken', () => cluster.apply(provider('slow'), provider('quick'), provider('checked'),
    provider('one', { concurrency: 1, queue: '120s' }), provider('four', { concurrency: 4, queue: '120s' }),
    route('soonest', 'latency', 'slow', 'quick'), route('first', 'priority', 'checked', 'quick'), { kind: 'team', name: 'many', spec: {} }, { kind: 'team', name: 'few', spec: {} }));
  const keys = { many: (await cluster.key({ team: 'many' })).secret, few: (await cluster.key({ team: 'few' })).secret };
  const ask = async (n, model, team = 'few') => {
    const r = await fetch(`${cluster.gatewayUrl(n)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${keys[team]}` },
      body: JSON.stringify({ model, messages: [{ role: 'user', content: team }] }) });
    const text = await r.text();
    assert.equal(r.status, 200, text);
    return r.headers.get('x-quorate-provider');
  };
  const health = async (n, name) => (await cluster.admin('GET', 'health', undefined, n)).items.find((i) => i.name === name);
  const queued = async (n) => {
    const r = await fetch(`http://127.0.0.1:${n.admin}/metrics`, { headers: { authorization: `Bearer ${cluster.token}` } });
    return Number((await r.text()).match(/^quorate_limit_queued_total (\d+)$/m)[1]);
  };
  for (const n of cluster.nodes) await cluster.until('the keys are known', () => ask(n, 'sim/echo'));

  await t.test('a node learns from other nodes which provider is slow', async () => {
    handlers.slow = (answer) => setTimeout(answer, 500);
    await cluster.until('the other node has heard of both', async () => {
      await Promise.all([ask(n1, 'soonest'), ask(n1, 'slow/m')]);
      return (await health(n2, 'slow/m')).first_ms > 400 + (await health(n2, 'quick/m')).first_ms;
    });
    const by = [];
    for (let i = 0; i < 9; i++) by.push((await cluster.admin('GET', 'routes/soonest/explain', undefined, n2)).items[0].target);
    assert.ok(by.filter((name) => name === 'quick/m').length > 4, by.join());
  });

  // Sends `n` requests and waits until `waiting` of them are queued.
  const flood = async (all, node, model, team, n, waiting = n) => {
    const before = await queued(node);
    all.push(...Array.from({ length: n }, () => ask(node, model, team)));
    await cluster.until('they wait', async () => await queued(node) >= before + waiting);
  };

  await t.test('teams take turns, whichever worker has their connections', async () => {
    const order = [], all = [];
    const release = await new Promise((ok) => { handlers.one = ok; all.push(ask(n1, 'one/m')); });
    handlers.one = (answer, q, team) => { order.push(team); answer(); };
    await flood(all, n1, 'one/m', 'many', 40);
    await flood(all, n1, 'one/m', 'few', 5);
    release();
    await Promise.all(all);
    assert.equal(order.slice(0, 10).join(' '), Array(5).fill('many few').join(' '));
  });

  await t.test('a long queue on one node does not starve another node', async () => {
    const all = [], held = [];
    let served = false, passed = 0;
    handlers.four = (answer, q, team) => { served ||= team === 'few'; held.push(answer); };
    await flood(all, n1, 'four/m', 'many', 150, 146);
    await cluster.until('it has the whole limit', async () => held.length === 4);
    await flood(all, n2, 'four/m', 'few', 1);
    await cluster.until('the other team is served', async () => { passed += held.shift()?.() ? 1 : 0; return served; });
    handlers.four = null;
    for (const answer of held) answer();
    await Promise.all(all);
    assert.ok(passed < 100, `${passed} of 150 came first`);
  });

  await t.test("one node runs a provider's health checks, and another takes over when it dies", async () => {
    const checks = [], running = () => cluster.nodes.filter((n) => n.process);
    let status = 503;
    handlers.ping = (answer, q) => { checks.push({ port: q.socket.remotePort, is: `${q.method} ${q.headers.authorization}` }); answer(status); };
    const check = (given) => cluster.apply(provider('checked', { api_key: { value: 'sk-ours' }, health_check: given }));
    const everywhere = async (state, by) => {
      for (const n of running()) await cluster.until(`${n.name}: ${state}`, async () => (await health(n, 'checked/m')).state === state && await ask(n, 'first') === by);
    };
    await assert.rejects(check({ path: '/a b' }), /health_check\.path: expected a path/);
    await assert.rejects(check({ path: '/ping', every: '10ms' }), /health_check\.every: expected at least 1s/);
    await check({ path: '/ping', every: '1s' });
    await everywhere('down', 'quick');
    assert.equal(await ask(n1, 'checked/m'), 'checked'); // A direct request has no other target.
    await cluster.until('five checks in a row are of one node', async () => checks.length >= 5 && new Set(checks.slice(-5).map((c) => c.port)).size === 1);
    assert.deepEqual([...new Set(checks.map((c) => c.is))], ['GET Bearer sk-ours']);
    await cluster.kill(await cluster.until('a node says that it checks', async () => {
      const reports = await Promise.all(cluster.nodes.map((n) => health(n, 'checked')));
      return cluster.nodes[reports.findIndex((h) => h.checked_here)];
    }));
    status = 200;
    const before = checks.length;
    await cluster.until('another checks', async () => checks.length > before + 1);
    await everywhere('ok', 'checked');
    status = 401;
    await everywhere('down', 'quick');
    await check(undefined);
    await everywhere('ok', 'checked');
  });
});
