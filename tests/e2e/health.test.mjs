// Providers that fail or ask for a pause: what one node learns spares the others, and who is well again is found out by probes and trials.
import assert from 'node:assert';
import { once } from 'node:events';
import http from 'node:http';
import { json } from 'node:stream/consumers';
import test from 'node:test';
import { BadProvider } from './lib/badprovider.mjs';
import { metric as nodeMetric } from './lib/chat.mjs';
import { Cluster } from './lib/cluster.mjs';
import { refusesList } from './lib/provider.mjs';

// Answers as it is told to, and counts clients' requests apart from health probes.
async function provider(t) {
  const p = { mode: () => 200, seen: 0, probes: 0, headers: {}, delayMs: 0 };
  const server = http.createServer((req, res) => {
    if (refusesList(req, res)) return;
    json(req).then(({ messages }) => {
      p[messages[0].content === 'Hi' ? 'probes' : 'seen']++;
      const status = p.mode(), body = status === 200
        ? { id: 'b', object: 'chat.completion', created: 0, model: 'm', choices: [{ index: 0, message: { role: 'assistant', content: p.name }, finish_reason: 'stop' }],
          usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 } }
        : { error: { message: 'no', type: 'server_error', code: null } };
      res.writeHead(status, { 'content-type': 'application/json', ...(status === 429 ? p.headers : {}) });
      setTimeout(() => res.end(JSON.stringify(body)), p.delayMs);
    }, () => res.destroy());
  });
  await new Promise((ok) => server.listen(0, '127.0.0.1', ok));
  t.after(() => { server.close(); server.closeAllConnections(); });
  p.url = `http://127.0.0.1:${server.address().port}/v1`;
  return p;
}

async function world(t) {
  const cluster = await Cluster.start();
  t.after(() => cluster.stop());
  const [a, b] = [await provider(t), await provider(t)];
  a.name = 'a';
  b.name = 'b';
  await cluster.apply(
    ...[a, b].map((p) => ({ kind: 'provider', name: p.name, spec: { dialect: 'openai', base_url: p.url, allow_private: true } })),
    { kind: 'route', name: 'ab', spec: { strategy: 'priority', targets: [{ provider: 'a', model: 'm' }, { provider: 'b', model: 'm' }] } },
    { kind: 'team', name: 't', spec: {} });
  const key = (await cluster.key({ team: 't' })).secret;
  const ask = async (node, model = 'ab') => {
    const r = await fetch(`${cluster.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST',
      headers: { authorization: `Bearer ${key}`, 'content-type': 'application/json' },
      body: JSON.stringify({ model, max_tokens: 5, messages: [{ role: 'user', content: 'hi' }] }) });
    const body = await r.json();
    return { status: r.status, from: body.choices?.[0].message.content, error: body.error, headers: r.headers };
  };
  await cluster.until('every gateway answers', async () =>
    (await Promise.all(cluster.nodes.map((n) => ask(n)))).every((r) => r.status === 200));
  const metric = async (name, n = cluster.nodes[0]) => {
    const text = await (await fetch(`http://127.0.0.1:${n.admin}/metrics`, { headers: { authorization: `Bearer ${cluster.token}` } })).text();
    return Number(text.match(new RegExp(`^quorate_${name} (\\d+)$`, 'm'))[1]);
  };
  const state = async (name) => (await cluster.admin('GET', 'health')).items.find((i) => i.name === name);
  return { cluster, a, b, ask, state, metric };
}

test('a provider that fails is left alone by all nodes, gets only probes, and comes back', { timeout: 120000 }, async (t) => {
  const { cluster, a, ask, state, metric } = await world(t);
  const answers = [];
  a.mode = () => 500;
  await cluster.until('its breaker is open', async () => {
    answers.push(...await Promise.all(cluster.nodes.flatMap((n) => [ask(n), ask(n)])));
    return (await state('a/m')).open_in.length === 1;
  });
  assert.ok(answers.every((r) => r.from === 'b'), JSON.stringify(answers)); // The next candidate answers.
  await cluster.until('every node has ejected it', async () => {
    const all = await Promise.all(cluster.nodes.map((n) => cluster.admin('GET', 'health', undefined, n)));
    return all.every(({ items }) => items.find((i) => i.name === 'a/m').state === 'open');
  });
  const opened = a.seen, probed = a.probes, since = performance.now();
  for (let i = 0; i < 100; i++) assert.equal((await ask(cluster.nodes[i % 3])).from, 'b');
  assert.equal(a.seen, opened, 'no request goes to a provider whose probes fail');
  const seconds = Math.ceil((performance.now() - since) / 1000), probes = a.probes - probed;
  assert.ok(probes <= cluster.nodes.length * (seconds + 1), `${probes} probes in ${seconds} s are over one a second from each node`);
  const table = (await cluster.ctl('health')).out;
  assert.match(table, /NAME +STATE +GOOD +BAD +PAUSE MS +OPEN IN\n/);
  assert.match(table, /a\/m +(open|probing) /);
  await cluster.until('an operator is told', async () => await metric('breakers_open') === 1);
  a.mode = () => 200;
  await cluster.until('it has come back', async () => {
    const all = await Promise.all(cluster.nodes.map((n) => ask(n)));
    answers.push(...all);
    return all.every((r) => r.from === 'a') && (await state('a/m')).state === 'ok';
  });
  assert.ok(answers.every((r) => r.status === 200), JSON.stringify(answers));
  await cluster.until('it is over', async () => await metric('breakers_open') === 0 && await metric('providers_failing') === 0);
});

test('one node is asked for a pause, and all make it', { timeout: 120000 }, async (t) => {
  const { cluster, a, ask, state, metric } = await world(t);
  const [n1, ...others] = cluster.nodes;
  a.mode = () => 429;
  a.headers = { 'retry-after': '30' };
  assert.equal((await ask(n1)).from, 'b');
  await cluster.until('the others know', async () => {
    const all = await Promise.all(others.map((n) => cluster.admin('GET', 'health', undefined, n)));
    return all.every((h) => h.items.find((i) => i.name === 'a/m')?.pause_ms > 0);
  });
  const paused = a.seen;
  for (const n of others) assert.equal((await ask(n)).from, 'b');
  assert.equal(a.seen, paused);
  const refused = await cluster.until('who has no other way is told when to come back', async () => {
    const r = await ask(others[0], 'a/m'); // One a second may find out whether it is over.
    return r.error?.message.includes('is cooling down after a rate limit') ? r : null;
  });
  assert.equal(refused.status, 429);
  assert.equal(refused.error.code, 'upstream_rate_limited');
  assert.ok(Number(refused.headers.get('retry-after')) > 0 && Number(refused.headers.get('retry-after')) <= 30);
  assert.ok(await metric('pause_refused_total', others[0]) >= 1);
  await cluster.until('an operator is told', async () => await metric('providers_paused') === 1);
  a.mode = () => 200;
  await cluster.until('one finds out, and all go back to it', async () => {
    await ask(others[0], 'a/m');
    return (await Promise.all(cluster.nodes.map((n) => ask(n)))).every((r) => r.from === 'a');
  }, 20000);
  assert.equal((await state('a/m')).pause_ms, 0);
});

test('a short pause of the fallback is waited out while the first target is ejected, and a long one is not', { timeout: 120000 }, async (t) => {
  const { cluster, a, b, ask, state } = await world(t);
  const [n1] = cluster.nodes;
  const pause = async (seconds) => {
    b.mode = () => 429;
    b.headers = { 'retry-after': seconds };
    assert.equal((await ask(n1, 'b/m')).status, 429);
    b.mode = () => 200;
  };
  a.mode = () => 500;
  await cluster.until('its breaker is open', async () => (await ask(n1)) && (await state('a/m')).open_in.length === 1);
  const ejected = a.seen;
  await pause('4');
  assert.deepEqual([(await ask(n1)).from, a.seen], ['b', ejected]);
  await pause('50');
  assert.equal((await ask(n1)).status, 429); // The fallback's retry time says more than the 500.
  assert.ok(a.seen > ejected);
});

test('a request that meets a rate limit itself waits too, rather than call an ejected target', { timeout: 120000 }, async (t) => {
  const { cluster, a, b, ask, state } = await world(t);
  const [n1] = cluster.nodes;
  const limitOnce = (seconds) => {
    const first = b.seen + 1;
    b.mode = () => (b.seen === first ? 429 : 200);
    b.headers = { 'retry-after': seconds };
  };
  a.mode = () => 500;
  await cluster.until('its breaker is open', async () => (await ask(n1)) && (await state('a/m')).open_in.length === 1);
  const ejected = a.seen;
  limitOnce('2');
  assert.deepEqual([(await ask(n1)).from, a.seen], ['b', ejected]);

  await cluster.apply({ kind: 'limit', name: 'b', spec: { match: { provider: 'b' }, concurrency: 1, queue: '1m' } });
  await cluster.caughtUp();
  b.delayMs = 500;
  assert.deepEqual([(await Promise.all([1, 2, 3].map(() => ask(n1)))).map((r) => r.from), a.seen], [['b', 'b', 'b'], ejected]);

  limitOnce('50');
  assert.notEqual((await ask(n1)).status, 200);
  assert.ok(a.seen > ejected, 'a long pause is not waited out');
});

test('however a request ends, how its provider answered is told once', { timeout: 120000 }, async (t) => {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  const bad = await BadProvider.start();
  t.after(() => bad.stop());
  const spec = { dialect: 'openai', base_url: bad.url, allow_private: true };
  await cluster.apply({ kind: 'team', name: 't', spec: {} },
    { kind: 'provider', name: 'p', spec: { ...spec, cancel: 'exact' } }, { kind: 'provider', name: 'd', spec: { ...spec, cancel: 'none' } },
    { kind: 'route', name: 'next', spec: { strategy: 'priority', targets: [{ provider: 'd', model: 'error-first' }, { provider: 'd', model: 'ok' }] } },
    { kind: 'route', name: 'late', spec: { strategy: 'priority', timeouts: { first_byte: '200ms' }, retries: { max: 0 }, targets: [{ provider: 'p', model: 'silent' }] } });
  const key = (await cluster.key({ team: 't' })).secret;
  const ask = async (model, stream, signal) => {
    const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/chat/completions`, { method: 'POST', signal,
      headers: { authorization: `Bearer ${key}`, 'content-type': 'application/json' },
      body: JSON.stringify({ model, stream, max_tokens: 5, messages: [{ role: 'user', content: 'hi' }] }) });
    await r.text();
  };
  // Model, stream, does the client leave before the answer; good, bad.
  const ways = [['p/ok', true, false, 1, 0], ['p/no-usage', false, false, 1, 0], ['p/error-first', true, false, 0, 1], ['p/error-later', true, false, 0, 1],
    ['p/ends-early', true, false, 0, 1], ['p/short-json', false, false, 0, 1], ['p/html-200', false, false, 0, 1], ['p/echo-500', false, false, 0, 1],
    ['p/echo-401', false, false, 0, 1], ['p/resets', false, false, 0, 1], ['p/error-in-200', false, false, 0, 1], ['p/echo-400', false, false, 0, 0],
    ['p/limited', false, false, 0, 0], ['p/later', true, true, 0, 0], ['d/later', false, true, 1, 0], ['late', false, false, 0, 1], ['next', true, false, 1, 1]];
  for (const [model, stream] of ways.filter(([, , leaves]) => leaves)) {
    const client = new AbortController(), left = assert.rejects(ask(model, stream, client.signal));
    const [release, res] = await once(bad.server, 'held');
    client.abort();
    await left;
    await cluster.until('the call is canceled or drained', async () =>
      res.destroyed || await nodeMetric(cluster, cluster.nodes[0], 'upstream_drained_total') > 0);
    release();
  }
  await Promise.all(ways.map(([model, stream, leaves]) => leaves || ask(model, stream).catch(() => null)));
  const want = ways.flatMap(([model, , , good, bad_]) => model === 'next' ? [['d/error-first', 0, 1], ['d/ok', 1, 0]] : [[model === 'late' ? 'p/silent' : model, good, bad_]]);
  let got;
  await cluster.until('all has been told', async () => {
    const { items } = await cluster.admin('GET', 'health');
    assert.deepEqual(items.map((i) => i.name), items.map((i) => i.name).sort());
    got = want.map(([name]) => { const i = items.find((x) => x.name === name); return [name, i?.good ?? 0, i?.bad ?? 0]; });
    return JSON.stringify(got) === JSON.stringify(want);
  }, 8000).catch(() => assert.deepEqual(got, want));
});
