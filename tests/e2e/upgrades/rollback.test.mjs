// Upgrades a cluster of the previous release under a hold, rolls it back, upgrades it again and finalizes it. Each
// stage writes data of every kind, and every later stage must read all of it. tests/suites/released.sh builds that release.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { binary, Cluster } from '../lib/cluster.mjs';
import { addCuttingProvider, CUT } from '../lib/cutting-provider.mjs';
import { provider } from '../lib/provider.mjs';
import { hasRisen, haveOneState, released as previous, restartAs, startReleased } from '../lib/released.mjs';

test('an upgrade can be rolled back until it is finalized', { timeout: 540000 }, async (t) => {
  let answers = 0;
  const vendor = await provider(t, {
    '/chat/completions': () => ({ id: 'c', object: 'chat.completion', model: 'm', usage: { prompt_tokens: 5, completion_tokens: 3, total_tokens: 8 },
      choices: [{ index: 0, finish_reason: 'stop', message: { role: 'assistant', content: `answer ${++answers}` } }] }),
    '/responses': ({ body }) => ({ body: { id: `resp_${body.input}`, object: 'response', status: 'completed', model: 'm', usage: { input_tokens: 1, output_tokens: 1, total_tokens: 2 },
      output: [{ type: 'message', id: `msg_${body.input}`, role: 'assistant', content: [{ type: 'output_text', text: 'Hi' }] }] } }),
  });
  const c = await Cluster.start({ program: previous });
  t.after(() => c.stop());
  const status = (n) => c.admin('GET', 'cluster', undefined, n);
  const everywhere = (what, holds) => c.until(what, async () => (await Promise.all(c.nodes.map(status))).every(holds));
  const { feature_level_known: old } = await status();
  await everywhere('the previous release is at its level', (s) => s.feature_level === old);
  await c.apply(
    { kind: 'team', name: 'a', spec: { record_content: true } },
    { kind: 'provider', name: 'p', spec: { dialect: 'openai', base_url: `${vendor.url}/v1`, allow_private: true, responses: true, track_responses: true, api_key: { value: 'sealed' } } },
    { kind: 'route', name: 'cached', spec: { targets: [{ provider: 'p', model: 'm' }], cache: { ttl: '1h' } } },
    { kind: 'budget', name: 'calls', spec: { match: { team: 'a', model: 'sim/echo' }, each: 'user', unit: 'requests', limit: 1000, window: { every: 'once' } } },
    { kind: 'limit', name: 'daily', spec: { match: { team: 'a' }, requests_per_day: 100000 } });
  await addCuttingProvider(t, c);
  await c.apply({ kind: 'budget', name: 'cuts', spec: { match: { provider: 'cutting' }, unit: 'usd', limit: 1000, window: { every: 'once' },
    clamp: false } }); // The provider ignores a lowered limit, from which nodes would learn a margin.
  const { secret } = await c.key({ team: 'a', can: ['read', 'prompts'] });
  const outsider = (await c.key({ name: 'outsider' })).secret;

  async function call(n, where, body, { key = secret, headers = {} } = {}) {
    const r = await fetch(c.gatewayUrl(n) + where, { method: body ? 'POST' : 'GET', body: body && JSON.stringify(body),
      headers: { authorization: `Bearer ${key}`, 'content-type': 'application/json', ...headers } });
    return { status: r.status, headers: r.headers, json: await r.json() };
  }
  async function ok(...args) {
    const r = await call(...args);
    assert.ok(r.status < 300, `${args[1]}: ${r.status} ${JSON.stringify(r.json)}`);
    return r;
  }
  const chat = (model, content) => ({ model, max_tokens: 20, messages: [{ role: 'user', content }] });
  for (const n of c.nodes) for (const key of [secret, outsider]) await c.until('the keys are known', () => ok(n, '/v1/models', undefined, { key }));
  await ok(c.nodes[0], '/api/public/v2/datasets', { name: 'set' });

  const written = [];
  async function write(stage) {
    for (const n of c.nodes) {
      const id = `${stage}-${n.name}`, at = new Date().toISOString();
      await c.admin('PUT', `teams/${id}`, {}, n);
      const token = (await c.admin('POST', 'tokens', { name: id, role: 'viewer' }, n)).secret;
      const request = (await ok(n, '/v1/chat/completions', chat('sim/echo', id), { headers: { 'x-quorate-user': id } })).headers.get('x-request-id');
      const cached = (await ok(n, '/v1/chat/completions', chat('cached', id))).json;
      await ok(n, '/v1/responses', { model: 'p/m', input: id });
      await ok(n, '/api/public/v2/prompts', { name: id, prompt: `Hello ${id}`, labels: ['production'] });
      await ok(n, '/api/public/ingestion', { batch: [{ id, type: 'span-create', timestamp: at, body: { id, traceId: id, name: id, startTime: at, endTime: at } }] });
      await ok(n, '/api/public/dataset-items', { datasetName: 'set', id, input: { id } });
      await ok(n, '/api/public/dataset-run-items', { runName: id, datasetItemId: id, traceId: id });
      await ok(n, '/api/public/scores', { id: `score-${id}`, name: id, traceId: id, value: 1 });
      await ok(n, '/v1/chat/completions', { ...chat('cutting/m', id), max_tokens: CUT.max_tokens }); // This keeps the breaker closed.
      assert.equal((await call(n, '/v1/chat/completions', { model: 'cutting/m', ...CUT })).status, 502);
      written.push({ id, node: n, program: n.program, token, request, cached });
    }
  }

  async function readAll(n) {
    const all = written.map((w) => w.id).sort();
    const listed = async (where, member) => (await ok(n, `/api/public/${where}`)).json.data.map((x) => x[member]).filter((x) => all.includes(x)).sort();
    assert.deepEqual(await listed('dataset-items?datasetName=set&limit=100', 'id'), all, 'items');
    assert.deepEqual(await listed('datasets/set/runs?limit=100', 'name'), all, 'experiments');
    assert.deepEqual(await listed('v2/scores?limit=100', 'name'), all, 'scores');
    const pages = await Promise.all([1, 2, 3].map((page) => listed(`traces?limit=100&page=${page}`, 'id'))); // Each request is a trace too.
    assert.deepEqual(pages.flat().sort(), all, 'traces');
    assert.deepEqual(await listed('v2/prompts?limit=100', 'name'), all, 'prompts');
    const audited = (await c.admin('GET', 'audit', undefined, n)).changes.filter((x) => x.kind === 'team').map((x) => x.name);
    const usage = (await c.admin('GET', 'usage?by=user', undefined, n)).rows;
    assert.equal(Math.floor((await c.admin('GET', 'budgets/cuts/status', undefined, n)).spent), 2 * written.length, 'a cut counts at its worst case');
    for (const { id, token, request } of written) {
      assert.ok(audited.includes(id), `${id} is audited`);
      assert.equal(usage.find((row) => row.user === id)?.requests, 1, `usage of ${id}`);
      const { spent, presumed } = await c.admin('GET', `budgets/calls%2F${id}/status`, undefined, n);
      assert.deepEqual([Number(spent), Number(presumed)], [1, 0], `budget of ${id}`);
      assert.match(JSON.stringify(await c.admin('GET', `requests?id=${request}&content=1`, undefined, n)), new RegExp(`content.*${id}`), `record of ${id}`);
      assert.equal((await fetch(`http://127.0.0.1:${n.admin}/admin/v1/whoami`, { headers: { authorization: `Bearer ${token}` } })).status, 200);
      assert.equal((await call(n, '/v1/responses', { model: 'p/m', input: 'x', previous_response_id: `resp_${id}` }, { key: outsider })).status, 404);
    }
  }

  // Records and usage arrive in the background. After the last try, the assertion itself says what is missing.
  async function check(level) {
    for (const n of c.nodes) await c.until('all data is there', () => readAll(n).then(() => true), 30000).catch(() => readAll(n));
    // The two versions have different cache keys, so each finds only its own entries.
    for (const { id, node, cached } of written.filter((w) => w.program === w.node.program)) {
      assert.deepEqual((await ok(node, '/v1/chat/completions', chat('cached', id))).json.choices, cached.choices, `cache of ${id}`);
    }
    await c.until('the nodes have the same state', async () => new Set((await Promise.all(c.nodes.map(status))).map((s) => `${s.hash_index} ${s.hash}`)).size === 1);
    for (const n of c.nodes) assert.equal((await status(n)).feature_level, level);
    assert.equal((await c.ctl('audit', 'verify')).code, 0);
  }

  async function checkFilters() {
    for (const n of c.nodes) {
      const filter = 'model=sim/echo&team=a&status=200';
      const list = await c.admin('GET', `requests?${filter}`, undefined, n), sums = await c.admin('GET', `requests/sums?${filter}`, undefined, n);
      assert.deepEqual([list.items.length, list.missing, sums.items[0]?.requests, sums.missing], [written.length, [], written.length, []], n.name);
    }
  }

  async function replace(nodes, program) {
    for (const n of nodes) {
      assert.equal((await c.kill(n, 'SIGINT')).code, 0, c.logs());
      n.program = program;
      c.run(n);
      await c.ready();
      await everywhere(`${n.name} has reported its version`, (s) => s.leader && (s.members.find((m) => m.name === n.name).feature_level > old) === (program === binary));
    }
  }

  await write('old');
  await check(old);
  assert.match((await c.ctl('cluster', 'hold')).out, new RegExp(`held at ${old}`));

  await replace(c.nodes.slice(0, 2), binary);
  await write('mixed');
  await check(old);
  await checkFilters();
  await assert.rejects(c.admin('POST', 'cluster/finalize', {}), /409.*Node n3 has not reported/);

  await replace(c.nodes.slice(2), binary);
  await write('held');
  // The previous release must also open a snapshot that this version took.
  const { last_index: mark } = await status();
  for (let i = 0; (await Promise.all(c.nodes.map(status))).some((s) => s.snapshot_index < mark); i++) {
    await Promise.all(Array.from({ length: 50 }, (_, k) => c.admin('PUT', `orgs/filler-${i}-${k}`, {})));
  }
  await check(old);
  assert.equal((await status()).feature_level_hold, old);

  await replace(c.nodes, previous);
  await write('back');
  await check(old);

  await replace(c.nodes, binary);
  await check(old);
  assert.equal((await c.finalize()).code, 0);
  const { feature_level_known: known } = await status();
  await everywhere('the level has risen', (s) => s.feature_level === known && s.feature_level_hold === null);
  await check(known);
  await write('final');
  await replace(c.nodes, binary);
  await check(known);

  const late = await c.add('n4');
  assert.equal((await late.gone).code, 1);
  assert.match(c.log('n4'), new RegExp(`refuses this node: its version supports feature level ${old} at most, and the cluster is at level ${known}\\. Upgrade it`));
});

test('no request is lost on the way up and back, whichever version leads', { timeout: 300000 }, async (t) => {
  const c = await startReleased(t), [n1, n2, n3] = c.nodes;
  await c.apply({ kind: 'team', name: 'a', spec: {} },
    { kind: 'budget', name: 'calls', spec: { match: { team: 'a' }, unit: 'requests', limit: 1e6, window: { every: 'once' } } });
  const { secret } = await c.key({ team: 'a' }), failures = [], serving = new Set(c.nodes), inFlight = new Map();
  await c.caughtUp();
  let served = 0, isRunning = true;
  async function ask(n) {
    const r = await fetch(`${c.gatewayUrl(n)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` },
      body: JSON.stringify({ model: 'sim/echo', max_tokens: 5, messages: [{ role: 'user', content: 'Hi' }] }) });
    const text = await r.text();
    if (r.status === 200) served++;
    else failures.push(`${n.name}: ${r.status} ${text}`);
  }
  const load = (async () => {
    for (; isRunning; await new Promise((resolve) => { setTimeout(resolve, 50); })) {
      for (const n of serving) inFlight.set(n, ask(n).catch((e) => failures.push(`${n.name}: ${e.cause ?? e}`)));
      await Promise.all(inFlight.values());
    }
  })();
  t.after(() => { isRunning = false; });
  async function servesMore() {
    const before = served;
    await c.until('requests are served', async () => served >= before + 3 * serving.size);
  }
  // Like a load balancer, the test sends a node nothing from its stop until it is ready again.
  async function replace(n, program) {
    serving.delete(n);
    await inFlight.get(n);
    await restartAs(c, n, program);
    await c.ready();
    serving.add(n);
    await servesMore();
  }
  async function lead(n) {
    await c.until(`${n.name} leads`, async () => await c.leader() === n || !await c.admin('POST', 'cluster/transfer', { name: n.name }));
    await servesMore();
  }

  await c.admin('POST', 'cluster/hold', {});
  await replace(n1, binary);
  await lead(n1);
  await replace(n2, binary);
  await lead(n3);
  await replace(n3, binary);
  await replace(n1, previous);
  await lead(n1);
  await replace(n2, previous);
  await lead(n3);
  await replace(n3, previous);
  await haveOneState(c);

  for (const n of [n1, n2, n3]) await replace(n, binary);
  c.settings.program = binary;
  const added = await c.add('n4');
  await c.ready();
  serving.add(added);
  assert.equal((await c.finalize()).code, 0);
  await hasRisen(c);
  await servesMore();
  isRunning = false;
  await load;
  assert.deepEqual(failures, []);
  await c.until('the ledger has every request, and no other', async () => {
    const { spent, presumed } = await c.admin('GET', 'budgets/calls/status');
    return Number(spent) === served && Number(presumed) === 0;
  });
  await haveOneState(c);
});

test('gateway nodes of either version take changes at every stage of an upgrade', { timeout: 240000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1, program: previous });
  t.after(() => c.stop());
  const [server, early, late] = [c.nodes[0], await c.addGateway('early'), await c.addGateway('late')];
  await c.ready();
  await c.admin('POST', 'cluster/hold', {}, early);
  let teams = 0;
  async function change() {
    for (const n of [early, late]) {
      await c.caughtUp([n]);
      await c.admin('PUT', `teams/t${teams++}`, {}, n);
    }
  }
  for (const n of [early, server, late]) {
    await c.kill(n, 'SIGTERM');
    n.program = binary;
    if (n === late) c.edit(n, (text) => text.replace(/^admin_token_file: .*\n/m, ''));
    c.run(n);
    await c.ready();
    await change();
  }
  await c.admin('POST', 'cluster/finalize', {}, late);
  await change();
  assert.equal((await c.admin('GET', 'teams')).items.length, teams);
  assert.doesNotMatch(c.log('n1'), /may not make/);
});
