// Where a rejected request goes, which error the client gets, and what counts against a target.
import assert from 'node:assert/strict';
import test from 'node:test';
import { APIS, capped } from '../lib/capped.mjs';
import { blocking, refusal, refusing, TEXT } from '../lib/refusing.mjs';

const CLOSED = refusal('Not here.');
const BUSY = refusal('Busy.', 503), LIMITED = refusal('Slow down.', 429);
const OVERFLOW = refusal('The maximum context length is 1000 tokens.', 400, { code: 'context_length_exceeded' });
const IMAGE = { messages: [{ role: 'user', content: [{ type: 'text', text: TEXT }, { type: 'image_url', image_url: { url: 'data:image/png;base64,AAAA' } }] }] };
const TEXT_ONLY = blocking(refusal('This is not a multimodal model.'));

test('rejections', async (t) => {
  const { cluster, calls, route } = await refusing(t, { a: {}, b: {}, c: {}, d: {}, e: {}, picky: {}, closed: {}, east: { behaves_as: 'mistral' }, west: { behaves_as: 'mistral' },
    two: { keys: ['k1', 'k2'] }, pair: { keys: ['p1', 'p2'] }, three: { keys: ['t1', 't2', 't3'] } });
  const outcome = async (targets, refuses, more, fields) => (await route(targets, refuses, more)).outcome(fields);
  const states = async (name) => (await cluster.admin('GET', 'status/providers')).items.filter((i) => i.provider === name).map((i) => i.state);
  const allEvents = async () => (await cluster.admin('GET', 'events?follow=false')).items;
  const events = async (name) => (await allEvents()).filter((e) => e.provider === name).map((e) => e.type);

  await t.test('each target needs its own evidence', async () => {
    assert.equal(await outcome(['a', 'b', 'c'], { a: CLOSED, b: CLOSED }), '200 a b c');
    assert.equal(await outcome(['a', 'b', 'c'], { a: CLOSED, b: blocking(refusal('No.', 422)) }), '422 a b');
    assert.equal(await outcome(['a', 'b', 'c'], { a: BUSY, b: blocking(CLOSED) }), '400 a b');
    const keys = await route(['pair', 'b'], { p1: CLOSED, p2: blocking(CLOSED) });
    for (let i = 0; i < 4; i++) assert.match(await keys.outcome(), /^400 (p1 )?p2$/);
  });

  await t.test('an invalid setting goes to one other provider, and the client gets the first error', async () => {
    const invalid = (status) => blocking(refusal(`max_tokens must be at least ${status}.`, status));
    const { ask, probes } = await route(['a', 'b', 'c'], { a: invalid(422), b: invalid(400) });
    for (let i = 0; i < 30; i++) { // That is more than the retries that a worker has, or the failures that open a breaker.
      const r = await ask({ stream: i % 2 === 0 });
      assert.deepEqual([r.status, r.tried, JSON.parse(r.text), r.headers['x-quorate-provider'], r.headers['x-quorate-attempts']], [422, 'a b', invalid(422)({}).body, 'a', '2']);
    }
    const { text, headers } = await ask({ path: '/v1/messages' });
    assert.deepEqual([JSON.parse(text).type, JSON.parse(text).error.message], ['error', 'max_tokens must be at least 422.']);
    const record = await cluster.until('it is recorded', () => cluster.admin('GET', `requests/${headers['x-request-id']}`).catch(() => null));
    assert.deepEqual([record.status, record.code, record.provider, probes()], [422, 'upstream_422', 'a', []]);
  });

  await t.test('a dead account never hides the error of a healthy target', async () => {
    for (const dead of [CLOSED, refusal('No.', 401), refusal('No.', 402), refusal('No.', 403), refusal('No such model.', 404)]) {
      for (const [error, expected] of [[BUSY, /^503 .*Busy/], [LIMITED, /^429 .*upstream_rate_limited/], [OVERFLOW, /^400 .*context_length_exceeded/]]) {
        for (const order of [['a/x', 'b/y'], ['b/y', 'a/x']]) {
          const r = await (await route(order, { 'a/x': dead, 'b/y': error })).ask();
          assert.match(`${r.status} ${r.text}`, expected, `${order} with ${dead.status}`);
        }
      }
    }
    const paused = await route(['a', 'b'], { a: CLOSED, b: { ...LIMITED, headers: { 'retry-after': '50' } } });
    assert.equal(await paused.outcome(), '429 a b');
    const r = await paused.ask();
    assert.deepEqual([r.status, r.tried, r.headers['retry-after'] > 1], [429, 'a', true]);
    const errors = [LIMITED, refusal('No.', 402)], inTurn = () => errors.shift();
    assert.match(await outcome(['pair'], { p1: inTurn, p2: inTurn }), /^429 p\d p\d$/);
  });

  await t.test('a target that lacks a feature uses up no move, keeps its traffic, and is reported once', async () => {
    const r = await route(['a'], { a: TEXT_ONLY, b: TEXT_ONLY, c: TEXT_ONLY, d: TEXT_ONLY });
    await cluster.apply({ kind: 'route', name: r.name, spec: { strategy: 'priority', targets: [...'abcde'].map((provider) => ({ provider, model: r.name })) } });
    await cluster.caughtUp();
    for (let i = 0; i < 25; i++) assert.equal(await r.outcome(IMAGE), '200 a b c d e');
    assert.equal(await r.outcome(), '400 a');
    const reported = async () => (await allEvents()).filter((e) => e.route === r.name).map((e) => [e.type, e.target, e.fallback, e.reason, e.status]);
    await cluster.until('it is reported', async () => (await reported()).length > 0);
    assert.deepEqual(await reported(), [['route.target_rejecting', `a/${r.name}`, `e/${r.name}`, 'unsupported_feature', 400]]);
    assert.equal(await outcome(['a', 'b'], { a: BUSY, b: TEXT_ONLY }, {}, IMAGE), '503 a b a a');
  });

  await t.test('the target that has least in common with the first is chosen', async () => {
    assert.equal(await outcome(['a/x', 'a/y', 'b'], { 'a/x': CLOSED }), '200 a b');
    assert.equal(await outcome(['a/x', 'a/y'], { 'a/x': CLOSED }), '200 a a');
    assert.equal(await outcome(['east', 'west', 'b'], { east: CLOSED }), '200 east b');
    assert.equal(await outcome(['east', 'west'], { east: CLOSED }), '200 east west');
  });

  await t.test('a budget that refuses the other provider hides a dead account, but not an invalid setting', async () => {
    const r = await route(['a', 'b'], { a: refusal('max_tokens must be at least 16.') });
    await cluster.apply({ kind: 'budget', name: 'dear', spec: { match: { model: `b/${r.name}` }, unit: 'tokens', limit: 1, window: { every: 'once' } } });
    await cluster.caughtUp();
    assert.equal(await r.outcome(), '400 a');
    r.refuses.a = CLOSED;
    assert.equal(await r.outcome(), '429 a');
  });

  await t.test('`refuse` stops everything, also in the routes within it', async () => {
    assert.equal(await outcome(['a', 'b'], { a: TEXT_ONLY }, { rejected: 'refuse' }, IMAGE), '400 a');
    const inner = await route(['two', 'b'], { k1: CLOSED, k2: CLOSED }, { rejected: 'any' });
    assert.match(await outcome(['a', 'c'], {}, { rejected: 'refuse', targets: [{ route: inner.name }] }), /^400 k\d$/);
    assert.deepEqual(inner.probes(), []);
  });

  await t.test('`any` tries one other provider without evidence', async () => {
    const r = await route(['a', 'b', 'c'], { a: blocking(refusal('No.', 422)) }, { rejected: 'any' });
    assert.equal(await r.outcome(), '200 a b');
    r.refuses.b = CLOSED;
    assert.deepEqual([await r.outcome(), r.probes()], ['422 a b', []]);
  });

  await t.test('a disabled credential fails no request, and soon cools down', async () => {
    const r = await route(['two'], { k1: CLOSED });
    await cluster.until('it cools down', async () => (await r.ask()).status !== 200 || (await states('two'))[0] === 'refused');
    assert.deepEqual(await states('two'), ['refused', 'ok']);
    for (let i = 0; i < 4; i++) assert.equal(await r.outcome(), '200 k2');
  });

  await t.test('a request that all credentials reject reaches two, and none cools down', async () => {
    const { ask } = await route(['three'], { t1: CLOSED, t2: CLOSED, t3: CLOSED });
    for (let i = 0; i < 20; i++) assert.match((await ask()).tried, /^t\d t\d$/);
    assert.deepEqual(await states('three'), ['ok', 'ok', 'ok']);
  });

  await t.test('with `any`, a provider that serves others keeps its traffic', async () => {
    const r = await route(['picky', 'b'], {}, { rejected: 'any' });
    for (let i = 0; i < 40; i++) {
      r.refuses.picky = i % 10 ? CLOSED : null;
      assert.equal(await r.outcome(), i % 10 ? '200 picky b' : '200 picky');
    }
    assert.deepEqual(await events('picky'), []);
  });

  await t.test('with `any`, one team does not take a provider from another that pauses', async () => {
    const r = await route(['picky', 'b'], { picky: blocking(CLOSED) }, { rejected: 'any' });
    await cluster.apply({ kind: 'model', name: `picky/${r.name}`, spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 0 } });
    const other = await capped(cluster, 1);
    const fallbacks = () => calls.filter((call) => call.who === 'b' && call.isProbe).length; // That is, without TEXT.
    const before = fallbacks(), served = async () => [(await other.send(APIS.chat(r.name, 9))).status, fallbacks()];
    assert.deepEqual(await served(), [200, before]);
    await cluster.until('the team moves', async () => await r.outcome() === '200 b');
    assert.deepEqual(await served(), [200, before]);
  });

  await t.test('a provider that serves nobody loses its traffic until it serves again, with an event', async () => {
    const r = await route(['closed', 'b'], { closed: CLOSED }), seen = new Set();
    await cluster.until('the breaker opens', async () => seen.add(await r.outcome()) && (await events('closed')).includes('breaker.opened'));
    assert.deepEqual([...seen], ['200 closed b', '200 b']);
    r.refuses.closed = null;
    await cluster.until('it has its traffic back', async () => await r.outcome() === '200 closed' && (await events('closed')).includes('breaker.closed'));
  });
});
