// Where a request goes when its targets are full, paused or late, and what it holds while it waits.
import assert from 'node:assert/strict';
import test from 'node:test';
import { refusal, refusing } from '../lib/refusing.mjs';

const BUSY = refusal('Busy.', 503), VENDOR = { prices: 'openai' };
const limited = (after) => ({ ...refusal('Slow down.', 429), headers: { 'retry-after': after } });
const inTurn = (...errors) => (call) => (call.isProbe ? null : errors.shift());

// While `holds` is set, each call but a probe waits until the test calls its entry in `held`.
function gate() {
  const g = (call) => (call.isProbe || !g.holds ? null : new Promise((ok) => { g.held.push(() => ok(null)); }));
  return Object.assign(g, { holds: true, held: [] });
}

test('the scheduler', { concurrency: true }, async (t) => {
  const { cluster, calls, route } = await refusing(t, { a: VENDOR, b: VENDOR, used: { requests_per_hour: 1 }, patient: { queue: '5m' },
    spills: { concurrency: 1, queue: '5m' }, narrow: { concurrency: 1, queue: '5m' }, shared: { concurrency: 2 } }, { nodes: 3 });
  const tried = (r) => calls.filter((call) => call.route === r.name && !call.isProbe).map((call) => call.who).join(' ');
  const holding = (g, n) => cluster.until(`${n} calls are held`, async () => g.held.length >= n);

  // The first target has answered quickly so far, and now holds its calls.
  async function late(targets, spec) {
    const a = Object.assign(gate(), { holds: false }), r = await route(targets, { a }, spec);
    for (let i = 0; i < 20; i++) assert.equal((await r.ask()).status, 200);
    a.holds = true;
    return { a, provider: async (fields) => (await r.ask(fields)).headers['x-quorate-provider'] };
  }

  await Promise.all([
    t.test('a short pause is waited out after a limit has refused the first target', async () => {
      const r = await route(['used', 'b'], { b: inTurn(limited('8')) });
      assert.equal((await r.ask()).status, 200);
      assert.equal((await r.ask({ model: `b/${r.name}` })).status, 429);
      assert.deepEqual([(await r.ask()).status, tried(r)], [200, 'used b b']);
    }),

    t.test('a queue outlasts a long pause although there is an ejected fallback', async () => {
      const r = await route(['patient', 'b'], { patient: inTurn(limited('8')), b: BUSY });
      await cluster.until('the fallback is ejected', async () => {
        await r.ask({ model: `b/${r.name}` });
        return (await cluster.admin('GET', 'health', undefined, cluster.nodes[0])).items.some(({ name, state }) => name === `b/${r.name}` && state !== 'ok');
      });
      const { status, headers } = await r.ask();
      assert.deepEqual([status, headers['x-quorate-provider'], headers['x-quorate-wait-reason']], [200, 'patient', 'queue']);
    }),

    t.test('a request that has spilled over returns to the queue when the fallback fails', async () => {
      const spills = gate(), r = await route(['spills', 'b'], { spills, b: BUSY }), first = r.ask();
      await holding(spills, 1);
      const second = r.ask();
      await cluster.until('the fallback has failed', async () => tried(r) === 'spills b');
      spills.holds = false;
      spills.held[0]();
      assert.deepEqual([(await first).status, (await second).status, tried(r)], [200, 200, 'spills b spills']);
    }),

    t.test("one target's retry time is worth more than another's outage", async () => {
      for (const [errors, status] of [[{ a: limited('45'), b: BUSY }, 429], [{ a: BUSY, b: limited('45') }, 429], [{ a: limited('3600'), b: BUSY }, 503],
        [{ a: limited('45'), b: { ...BUSY, headers: { 'x-should-retry': 'false' } } }, 503]]) {
        const { status: got, headers } = await (await route(['a', 'b'], errors)).ask();
        assert.equal(got, status);
        assert.ok(status !== 429 || (headers['retry-after'] > 0 && headers['retry-after'] <= 45), headers['retry-after']);
      }
    }),

    t.test('a declared timeout bounds waits, and never ends a call', async () => {
      const narrow = gate(), r = await route(['narrow'], { narrow }), first = r.ask({ headers: { 'x-stainless-timeout': '1' } });
      await holding(narrow, 1);
      const patient = ['0', 'NOT_GIVEN', 'nan', '-3', '600.0'].map((s) => r.ask({ headers: { 'x-stainless-read-timeout': s } }));
      for (const name of ['x-stainless-read-timeout', 'x-stainless-timeout', 'x-server-timeout']) assert.equal((await r.ask({ headers: { [name]: '2' } })).status, 429);
      narrow.holds = false;
      narrow.held[0]();
      for (const { status } of await Promise.all([first, ...patient])) assert.equal(status, 200);

      const paused = await route(['a'], { a: limited('20') });
      assert.deepEqual([(await paused.ask({ headers: { 'x-stainless-timeout': '15' } })).status, tried(paused)], [429, 'a']);
    }),

    t.test("requests that wait for money leave the provider's slots to others", async () => {
      const shared = gate(), r = await route(['shared'], { shared });
      await cluster.apply({ kind: 'team', name: 'poor', spec: {} },
        { kind: 'model', name: `shared/${r.name}`, spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 1000, max_output_tokens: 1000, reasoning_bounded: true } },
        { kind: 'budget', name: 'poor', spec: { match: { team: 'poor' }, unit: 'usd', limit: 1.5, window: { every: 'once' } } });
      const poor = { max_tokens: 1000, headers: { authorization: `Bearer ${(await cluster.key({ team: 'poor' })).secret}` } };
      await cluster.caughtUp();
      const first = r.ask(poor);
      await holding(shared, 1);
      const second = r.ask(poor);
      await cluster.until('it waits', async () => (await cluster.admin('GET', 'budgets/poor/status')).refusing_reason);
      const other = r.ask();
      await Promise.race([other, holding(shared, 2)]);
      shared.holds = false;
      for (const answer of shared.held) answer();
      assert.deepEqual((await Promise.all([first, second, other])).map(({ status }) => status), [200, 200, 200]);
    }),

    t.test('another model gets a late call only from a route that says so, or just before its client leaves', async () => {
      const [hard, hasty, any, hosts] = await Promise.all([late(['a', 'b/weak']), late(['a', 'b/weak']), late(['a', 'b/weak'], { hedge: 'any' }), late(['a', 'a/weak', 'b'])]);
      const waiting = hard.provider({ headers: { 'x-stainless-timeout': '600' } });
      assert.deepEqual(await Promise.all([hasty.provider({ headers: { 'x-stainless-timeout': '15' } }), any.provider(), hosts.provider()]), ['b', 'b', 'b']);
      for (const { a } of [hard, hasty, any, hosts]) a.held[0]();
      assert.equal(await waiting, 'a');
    }),
  ]);
});
