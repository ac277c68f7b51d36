// How hard budgets count calls without usage, what lowers that count, and how operators hear of it.
import assert from 'node:assert/strict';
import test from 'node:test';
import { addLostCalls, checkLostCalls } from '../../fixtures/sample-lost-calls.mjs';
import { metric } from '../lib/chat.mjs';
import { allFeatures, closeConnections } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { ESTIMATE, losingVendor } from '../lib/losing-vendor.mjs';

const inDoubt = (calls) => (s) => s.doubt > calls * 0.99;
const NO_PROBES = { provider: { probe_usd_per_day: 0 } };

test('lost calls', { timeout: 240_000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1, workers: 1 });
  t.after(() => c.stop());
  await allFeatures(c);
  t.after(closeConnections);
  const world = (...args) => losingVendor(t, c, ...args);
  const events = async (budget) => (await c.admin('GET', 'events?follow=false&since=0')).items.filter((e) => e.type === 'budget.doubt' && e.budget === budget);

  // The route `name` gives up on the provider `name` after a moment, and goes to a healthy one.
  async function impatient(name, timeouts, budgets = { team: {} }, options = NO_PROBES) {
    const p = await world(name, budgets, options);
    await world(`${name}-spare`, {});
    await c.apply({ kind: 'route', name, spec: { targets: [{ provider: name, model: 'm' }], fallbacks: [{ provider: `${name}-spare`, model: 'm' }], timeouts, hedge: 'never' } });
    await c.caughtUp();
    p.fault = 'hang';
    return p;
  }

  await t.test('each counts its worst case, and an event says so once', async () => {
    const p = await world('plain', { team: {}, fixed: { clamp: false }, users: { each: 'user' }, soft: { mode: 'soft' } });
    p.fault = 'timeout';
    assert.equal(await p.ask(), 502);
    await p.shows('team', inDoubt(1));
    assert.deepEqual(await events('plain-team'), []);
    for (let i = 0; i < 3; i++) await p.ask();
    for (const name of ['team', 'fixed', 'users/ada']) await p.shows(name, inDoubt(p.calls.length));
    const [event, ...more] = await events('plain-team');
    assert.deepEqual([more, event.limit, event.output_limits], [[], '100', 'lowered']);
    assert.match(event.effect, /ten minutes after each lost call/);
    assert.equal((await events('plain-fixed'))[0].effect, 'Output limits do not change.');
    assert.deepEqual([(await events('plain-users/ada')).length, await events('plain-soft')], [1, []]);
    assert.match((await c.ctl('events', '--since', '0')).err.replace(/\s+/g, ' '), /counts [\d.]+ usd of doubt.* run: quoratectl budget resolve/);
    assert.equal((await c.ctl(...event.command.split(' ').slice(1))).code, 0);
    assert.equal((await p.status('team')).doubt, '0');
  });

  await t.test('streams that break after their first token pause further calls, like other losses', async () => {
    const p = await world('cut', { team: { limit: 20 } }, NO_PROBES);
    p.fault = 'cut';
    for (let n = 1; n <= 3; n++) {
      await p.ask(0, { stream: true });
      await p.shows('team', (s) => s.spent > n * 0.99);
    }
    await p.ask(0, { stream: true, signal: AbortSignal.timeout(1000) });
    assert.equal(p.calls.length, 3);
  });

  await t.test('so do streams that flow side by side until they break', async () => {
    const p = await world('flowing', { team: { limit: 20 } }, NO_PROBES);
    p.fault = 'cutLate';
    await Promise.all([1, 2, 3].map(() => p.ask(0, { stream: true })));
    await p.shows('team', (s) => s.spent > 3 * 0.99);
    await p.ask(0, { stream: true, signal: AbortSignal.timeout(1000) });
    assert.equal(p.calls.length, 3);
  });

  await t.test('streams that break after later calls were answered pause nothing', async () => {
    const p = await world('back', { team: { limit: 20 } }, NO_PROBES), streams = [];
    p.fault = 'stall';
    for (let i = 0; i < 3; i++) {
      const { promise: hasBegun, resolve: onText } = Promise.withResolvers();
      streams.push(await p.begin(0, { stream: true, onText }));
      await hasBegun;
    }
    p.fault = 'answer';
    assert.equal(await p.ask(), 200);
    for (const stream of streams) stream.close();
    await p.shows('team', (s) => s.spent > 3 * 0.99);
    const waits = await metric(c, c.nodes[0], 'budget_waits_total');
    assert.equal(await p.ask(), 200);
    assert.equal(await metric(c, c.nodes[0], 'budget_waits_total'), waits);
  });

  await t.test('lost_calls: estimate ignores a tenth, and apply says so', async () => {
    const said = await addLostCalls(t, c);
    await checkLostCalls(c, said);
    assert.match((await c.ctl('budget', 'status', 'losing-team')).out, /0\.5/);
    assert.match((await c.ctl('set', 'budget', 'losing-team', 'limit=20')).err.replace(/\s+/g, ' '), /exceed its limit by up to a tenth \(2 usd\) in each window/);
    const spec = { match: { team: 'losing' }, unit: 'usd', limit: 1, window: { every: 'day' }, ...ESTIMATE, broken_streams: 'ended' };
    await assert.rejects(c.apply({ kind: 'budget', name: 'old', spec }), /spec\.broken_streams: no longer exists; remove this line/);
  });

  await t.test('a status says why requests wait or fail', async () => {
    const p = await world('why', { team: { limit: 1.5, clamp: false } }, NO_PROBES);
    p.fault = 'hang';
    const job = await p.begin();
    assert.equal((await p.status('team')).refusing, false);
    await c.until('a refusal shows', async () => await p.ask() === 429 && (await p.status('team')).refusing_reason === 'reserved');
    job.fail(504);
    await job.result;
    await c.until('its reason changes', async () => await p.ask() === 429 && (await p.status('team')).refusing_reason === 'doubt');
  });

  for (const [name, timeouts, stream] of [['head', { first_byte: '200ms' }, false], ['token', { first_token: '200ms' }, true], ['total', { total: '1500ms' }, false]]) {
    await t.test(`a call that has exceeded the route's ${Object.keys(timeouts)} is read for its usage`, async () => {
      const p = await impatient(name, timeouts);
      await p.ask(0, { model: name, stream });
      await c.until('the provider has it', async () => p.calls.length > 0);
      p.calls[0].answer(300);
      const s = await p.shows('team', (it) => it.spent >= 0.3);
      assert.ok(s.spent < 0.31 && s.doubt === '0', JSON.stringify(s));
    });
  }

  await t.test('so is a stream that stalls, whose client gets an error', async () => {
    const p = await impatient('stalls', { idle: '200ms' });
    let text = '';
    p.fault = 'stall';
    await p.ask(0, { model: 'stalls', stream: true, onText: (more) => { text += more; } });
    assert.match(text, /Done[^]*stream was cut off/);
    p.calls[0].answer(300);
    const s = await p.shows('team', (it) => it.spent >= 0.3);
    assert.ok(s.spent < 0.31 && s.doubt === '0', JSON.stringify(s));
  });

  await t.test("such a call's late error counts by the vendor's rule, or else in full", async () => {
    const p = await impatient('late', { first_byte: '200ms' });
    for (const end of [(call) => call.refuse(500, { message: 'No.' }), (call) => call.fail(504)]) {
      const job = await p.begin(0, { model: 'late' });
      await job.result;
      end(job);
      await job.closed;
    }
    await p.shows('team', inDoubt(1));
    await c.until('both have ended', async () => (await c.admin('GET', 'requests?since=1h&team=late')).items.length >= 2);
    assert.ok((await p.status('team')).doubt < 1.1);
  });

  await t.test('it is closed where that ends the bill', async () => {
    const p = await impatient('closes', { first_token: '200ms' }, { team: {} }, { provider: { cancel: 'bounded', probe_usd_per_day: 0 } });
    await (await p.begin(0, { model: 'closes', stream: true })).closed;
  });

  for (const fault of ['resetReused', 'closeReused']) {
    await t.test(`a request that is resent after ${fault} counts twice`, async () => {
      const p = await world(fault.toLowerCase(), { team: {} }, NO_PROBES);
      p.fault = fault;
      assert.deepEqual([await p.ask(), await p.ask()], [200, 200]);
      assert.deepEqual(p.calls.map((call) => call.isReused), [false, true, false]);
      assert.ok((await p.shows('team', inDoubt(1))).doubt < 1.1);
    });
  }

  await t.test('a reset counts until the break only with `cancel`', async () => {
    for (const [name, provider] of [['proxy', { behaves_as: 'openai' }], ['stops', { cancel: 'bounded' }]]) {
      const p = await world(name, { team: {} }, { provider });
      await c.apply({ kind: 'model', name: `${name}/m`, spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 10, max_output_tokens: 100000, reasoning_bounded: true } });
      await c.caughtUp();
      p.fault = 'reset';
      const began = performance.now();
      await p.ask(0, { max_tokens: 100000 });
      const most = 0.01 + (performance.now() - began) * 10 / 1e6, { doubt } = await p.shows('team', (s) => s.doubt > 0);
      assert.ok(name === 'stops' ? doubt < most : doubt > 0.99, `${name}: ${doubt}`);
    }
  });

  await t.test("reconcile frees a month's doubt once every provider's bill is known", async () => {
    const month = new Date().toISOString().slice(0, 7);
    const books = () => c.admin('GET', `months/${month}`), names = (await books()).providers.map((p) => p.provider);
    const reconcile = (providers, usd, ...more) => c.ctl('reconcile', providers.join(), '--vendor', 'openai', '--month', month, '--total', usd.toFixed(2), '--doubt', ...more);
    const ledger = Number((await books()).ledger_usd), doubt = async () => (await c.admin('GET', 'budgets/plain-fixed/status')).doubt;
    const before = await doubt();
    assert.match((await reconcile(['plain'], 0, '--force')).err, /also has calls without usage/);
    assert.match((await reconcile(names, ledger)).err, /the month has not ended/);
    assert.equal(await doubt(), before);
    assert.match((await reconcile(names, ledger + 2, '--force')).out, /is resolved[^]*keeps up to [12]\.\d\d USD/);
    assert.ok(await doubt() > 1.9 && await doubt() < 2.1, await doubt());
    await reconcile(names, ledger - 0.01, '--force');
    assert.equal(await doubt(), '0');
    await assert.rejects(c.admin('POST', 'doubt/resolve', { from: '2030-02-01', to: '2030-01-01', billed: '0', reason: 'test' }), /in this order/);
  });
});
