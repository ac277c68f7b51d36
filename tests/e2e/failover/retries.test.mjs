// A route retries its last target after passing errors, but never so that an outage or a side effect is multiplied.
import assert from 'node:assert/strict';
import test from 'node:test';
import { refusal, refusing } from '../lib/refusing.mjs';
import { says, targets } from '../lib/targets.mjs';
import { long } from '../lib/tier.mjs';

const BUSY = refusal('Busy.', 503), TWICE = { retries: { last_target: 2 } };
const limited = (after) => ({ ...refusal('Slow down.', 429), headers: { 'retry-after': after } });
const inTurn = (...errors) => (call) => (call.isProbe ? null : errors.shift());

test('retries of the last target', async (t) => {
  const { cluster, calls, route } = await refusing(t, { a: {}, b: {}, claude: { dialect: 'anthropic', behaves_as: 'anthropic' } }, { nodes: 3 });
  const tried = (r) => calls.filter((call) => call.route === r.name && !call.isProbe).map((call) => call.who).join(' ');
  // Each case is [outcome, targets, errors, route's fields, request's fields]. They wait in parallel.
  async function expect(cases) {
    const routes = [];
    for (const [, list, errors, spec = TWICE] of cases) routes.push(await route(list, errors, spec));
    const outcomes = await Promise.all(routes.map(async (r, i) => `${(await r.ask(cases[i][4])).status} ${tried(r)}`));
    assert.deepEqual(outcomes, cases.map(([outcome]) => outcome));
  }

  await t.test('a passing error is hidden, and a lasting one keeps its status', () => expect([
    ...[BUSY, refusal('Oops.', 500), limited('soon'), refusal('Overloaded', 200, { type: 'overloaded_error' }), refusal('Oops.', 200, { type: 'server_error' })]
      .flatMap((error) => [false, true].map((stream) => ['200 a a', ['a'], { a: inTurn(error) }, TWICE, { stream }])),
    ['503 a a a', ['a'], { a: BUSY }],
    ['503 a a a', ['a'], { a: refusal('Policy checks are unavailable.', 503) }],
    ['200 a b', ['a', 'b'], { a: BUSY }],
    ['200 a b b', ['a', 'b'], { a: BUSY, b: inTurn(BUSY) }],
    ['200 a a', ['a', 'claude'], { a: inTurn(BUSY) }, TWICE, { logprobs: true }],
  ]));

  await t.test('the limits of the route and of the client hold', () => expect([
    ['503 a a a', ['a'], { a: BUSY }, {}],
    ['503 a', ['a'], { a: BUSY }, { retries: { max: 5, last_target: 0 } }],
    ['503 a b b', ['a', 'b'], { a: BUSY, b: BUSY }, { retries: { last_target: 5, attempts: 3 } }],
    ['503 a', ['a'], { a: BUSY }, TWICE, { path: '/chat/completions', num_retries: 0 }],
    ['429 a', ['a'], { a: limited('25') }, TWICE, { headers: { 'x-quorate-timeout-ms': '20000' } }],
    ['429 a', ['a'], { a: limited('3600') }],
    ['429 a', ['a'], { a: limited(new Date(Date.now() + 3600000).toUTCString()) }],
    ['503 a', ['a'], { a: { ...BUSY, headers: { 'x-should-retry': 'false' } } }],
  ]));

  await t.test('nothing follows a block, an unfunded account or tools that may have run', () => expect([
    ['400 a', ['a'], { a: refusal('No.') }],
    ['503 a', ['a'], { a: refusal('The guardrail is down.', 503) }],
    ['500 a', ['a'], { a: inTurn(refusal('sensitive words detected', 500)) }],
    ['400 a b', ['a', 'b'], { a: BUSY, b: refusal('Against our policy.') }],
    ['502 a', ['a'], { a: refusal('No.', 429, { code: 'insufficient_quota' }) }],
    ['500 a', ['a'], { a: refusal('Insufficient balance.', 500) }],
    ['503 claude', ['claude'], { claude: BUSY }, TWICE, { path: '/v1/messages', tools: [{ type: 'code_execution_20250825', name: 'code_execution' }] }],
  ]));

  await t.test('a timeout is not retried', async () => {
    const r = await (await route(['a'], { a: () => new Promise(() => {}) }, { ...TWICE, timeouts: { first_byte: '100ms' } })).ask();
    assert.deepEqual([r.status, r.headers['x-quorate-attempts']], [504, '1']);
    await expect([504, 524].map((status) => ['502 a', ['a'], { a: { status, body: '<html>Timeout</html>', headers: { 'content-type': 'text/html' } } }]));
  });

  await t.test('a 404 without a body is retried in place, without a setting', () => expect([
    ['200 a a', ['a', 'b'], { a: inTurn({ status: 404, body: '' }) }, {}],
    ['404 a a a', ['a', 'b'], { a: (call) => (call.isProbe ? null : { status: 404, body: '' }) }, {}],
  ]));

  await t.test('requests wait for retry-after, also those that arrive during the pause', async () => {
    const r = await route(['a'], { a: inTurn(limited('1')) }, TWICE), began = performance.now();
    const first = r.ask().then((response) => ({ ...response, ms: performance.now() - began }));
    await cluster.until('it is refused', async () => tried(r) !== '');
    const all = await Promise.all([first, ...Array.from({ length: 12 }, (_, i) => r.ask({ node: i % 3 }))]), { headers, ms } = all[0];
    assert.deepEqual(new Set(all.map(({ status }) => status)), new Set([200]));
    assert.ok(ms >= 1000, `${ms} ms`); // The pause runs from the 429, and x-quorate-wait-us only from when the node began to wait.
    assert.deepEqual([headers['x-quorate-attempts'], headers['x-quorate-wait-reason'], headers['x-quorate-wait-us'] > 0], ['2', 'retry', true]);
  });

  await t.test('a fallback with a short pause is the last resort', async () => {
    const TIMEOUT = { status: 504, body: '<html>Timeout</html>', headers: { 'content-type': 'text/html' } };
    // The first request leaves the fallback paused.
    async function second(error, seconds, more, attempts) {
      const r = await route(['a', 'b'], { a: (call) => (call.isProbe ? null : error), b: inTurn(limited(seconds)) }, { retries: { last_target: 1, attempts } });
      assert.equal((await r.ask({ model: `b/${r.name}` })).status, 429);
      return `${(await r.ask(more)).status} ${tried(r)}`;
    }
    assert.equal(await second(TIMEOUT, '3'), '200 b a b');
    assert.equal(await second(TIMEOUT, '3', { stream: true }), '200 b a b');
    assert.equal(await second(refusal('The guardrail is down.', 503), '3'), '503 b a');
    assert.equal(await second({ ...BUSY, headers: { 'x-should-retry': 'false' } }, '3'), '200 b a b');
    assert.equal(await second(TIMEOUT, '50'), '502 b a');
    assert.match(await second(BUSY, '5', {}, 2), /^(503 b a a|200 b a b)$/); // On a slow machine, the pause may be over.
  });

  await t.test('a client that leaves ends its wait', async () => {
    const r = await route(['a'], { a: limited('25') }, TWICE), leaving = new AbortController(), asked = r.ask({ signal: leaving.signal });
    await cluster.until('it is paused', async () => (await cluster.admin('GET', 'health', undefined, cluster.nodes[0])).items.some(({ name, state }) => name === `a/${r.name}` && state === 'paused'));
    leaving.abort();
    await asked;
    await cluster.until('it is recorded', async () => JSON.stringify(await cluster.admin('GET', 'requests')).includes(`"${r.name}"`));
    assert.equal(tried(r), 'a');
  });

  await t.test("an outage gets a tenth more requests, and uses up no other target's retries", { skip: long }, async () => {
    const r = await route(['a'], { a: BUSY }, TWICE);
    const all = await Promise.all(Array.from({ length: 600 }, (_, i) => r.ask({ node: i % 3 }))), n = tried(r).split(' ').length;
    assert.deepEqual(new Set(all.map(({ status }) => status)), new Set([503]));
    t.diagnostic(`600 requests caused ${n} calls`);
    assert.ok(n >= 660 && n <= 660 + 3 * 20, `${n} calls`);
    await expect([['200 a a', ['a'], { a: inTurn(BUSY) }]]);
  });
});

test('a broken connection is retried in a nested route, and a passing error is billed once', async (t) => {
  const w = await targets(t), faults = [(res) => res.destroy()];
  await w.cluster.apply(w.provider('p', (res, q) => ((!q.isProbe && faults.shift()) || says('ok'))(res, q)),
    { kind: 'model', name: 'p/m', spec: { input_usd_per_mtok: 1000, output_usd_per_mtok: 1000 } },
    { kind: 'route', name: 'inner', spec: { targets: [{ provider: 'p', model: 'm' }] } }, { kind: 'route', name: 'outer', spec: { targets: [{ route: 'inner' }], ...TWICE } });
  const broken = await w.ask('outer');
  assert.deepEqual([broken.status, broken.tried], [200, 'p p']);
  faults.push((res) => res.writeHead(503).end());
  const busy = await w.ask('outer');
  assert.deepEqual([busy.tried, busy.headers.get('x-quorate-cost-usd')], ['p p', '0.015']);

  await w.cluster.apply({ kind: 'route', name: 'inner', spec: { targets: [{ provider: 'p', model: 'm' }], retries: { last_target: 0 } } });
  await w.cluster.caughtUp();
  faults.push((res) => res.writeHead(503).end());
  assert.equal((await w.ask('outer')).tried, 'p', 'the inner route turns retries off');
});
