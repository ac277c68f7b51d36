// What budgets count when the provider's side breaks a stream, and how operators free the doubt.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addBreakingVendor, history, PRICES, turn } from '../lib/breaking-vendor.mjs';
import { allFeatures } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';

const ENDED = { broken_streams: 'ended' };
const budget = (name, team, more) => ({ kind: 'budget', name, spec: { match: { team }, unit: 'usd', limit: 20, window: { every: 'once' }, clamp: true, ...more } });

test('broken streams on three nodes', { timeout: 180000 }, async (t) => {
  const c = await Cluster.start({ nodes: 3 });
  t.after(() => c.stop());
  await allFeatures(c);
  const vendor = await addBreakingVendor(t, c);
  const status = (name) => c.admin('GET', `budgets/${encodeURIComponent(name)}/status`);
  const inDoubt = (name) => c.until(`${name} has doubt`, () => status(name).then((s) => s.doubt > 0 && s));
  const doctor = async () => (await c.ctl('doctor')).out;

  // Creates a team with budgets named after it. Its calls resolve to their status, and what the hidden output of their time can cost.
  async function team(name, budgets) {
    await c.apply({ kind: 'team', name, spec: {} }, ...Object.entries(budgets).map(([suffix, more]) => budget(`${name}-${suffix}`, name, more)));
    const { secret } = await c.key({ team: name });
    await c.caughtUp();
    return async (node, ending, api, messages, more) => {
      const began = performance.now();
      vendor.ending = ending;
      return { code: await turn(c.gatewayUrl(c.nodes[node % 3]), secret, api, messages, more), hidden: (performance.now() - began) * PRICES[api].output / 1e6 };
    };
  }

  await t.test('each budget counts by its own rule', async () => {
    assert.doesNotMatch(await doctor(), /doubt/);
    const seen = [];
    for (const api of Object.keys(PRICES)) {
      for (const ending of ['close', 'early', 'error']) {
        const call = await team(`${api}-${ending}`, { old: {}, new: ENDED });
        vendor.billed = vendor.cached = 0;
        seen.push({ api, ending, ...await call(seen.length, ending, api, history(1000)), billed: vendor.billed });
      }
    }
    for (const { api, ending, hidden, billed } of seen) {
      const [old, ended] = [await inDoubt(`${api}-${ending}-old`), await inDoubt(`${api}-${ending}-new`)];
      assert.ok(ended.spent >= billed && ended.spent < 0.06 + hidden, `${ended.name}: ${ended.spent} for ${billed}`);
      assert.equal(old.spent > 2.5, ending !== 'error', old.name);
      assert.equal(ended.unconfirmed, old.unconfirmed);
    }
  });

  await t.test("the prompt's bound uses the earlier turn, although the request fits without it", async () => {
    const call = await team('turns', { new: { ...ENDED, limit: 100 } });
    await call(0, 'complete', 'responses', history(50000));
    const { hidden } = await call(0, 'close', 'responses', history(50000, 1));
    const s = await inDoubt('turns-new'), counted = Number(s.doubt) + Number(s.unconfirmed);
    assert.ok(counted > 0.52 && counted < 0.62 + hidden, `${counted}`);
  });

  await t.test('so does another node, if its question is answered before the break', async () => {
    let n = 0;
    await c.until('the bound is tight', async () => {
      const call = await team(`far${++n}`, { new: { ...ENDED, limit: 100 } });
      await call(0, 'complete', 'responses', history(50000));
      await call(1, 'late', 'responses', history(50000, 1));
      return (await inDoubt(`far${n}-new`)).doubt < 1;
    });
  });

  await t.test("a tool loop's history is estimated as cached", async () => {
    const steps = Array.from({ length: 20 }, (_, i) => [{ type: 'function_call', call_id: `c${i}`, name: 'run', arguments: '{}' },
      { type: 'function_call_output', call_id: `c${i}`, output: 'abc '.repeat(2000) }]);
    await (await team('loop', { new: ENDED }))(1, 'close', 'responses', [...history(1), ...steps.flat()]);
    assert.equal(Number((await inDoubt('loop-new')).unconfirmed).toFixed(2), '0.03');
  });

  await t.test('doctor names the field, and one command frees all doubt', async () => {
    const call = await team('all', { users: { each: 'user' }, rolling: { window: { every: 'rolling 24h' } }, tokens: { unit: 'tokens', limit: 1000000 } });
    await call(2, 'close', 'messages', history(1000));
    const before = await Promise.all(['all-users/ada', 'all-rolling', 'all-tokens'].map(inDoubt));
    assert.match(await doctor(), /set\s+budget\s+all-users\s+broken_streams=ended\s+lost_calls=estimate/);
    assert.doesNotMatch(await doctor(), /-new\s+broken_streams/);

    const shown = JSON.parse((await c.ctl('budget', 'resolve', 'all-users', '--doubt', '--dry-run', '-o', 'json')).out);
    assert.deepEqual(shown.map((s) => [s.name, s.doubt]), [['all-users/ada', before[0].doubt]]);
    for (const wrong of [['--doubt', '--actual', '0'], ['--doubt', '--node', 'n1'], ['--doubt', 'nobody'], ['all-rolling', '--dry-run']]) {
      assert.notEqual((await c.ctl('budget', 'resolve', '--reason', 'test', ...wrong)).code, 0, `${wrong}`);
    }
    await assert.rejects(c.admin('POST', 'budgets/all-rolling/resolve', { doubt: '1', actual: '0', reason: 'test' }), /actual/);
    await assert.rejects(c.admin('POST', 'budgets/all-rolling/resolve', { doubt: '-1', reason: 'test' }), /amount/);
    for (const { name, doubt } of before) {
      for (let i = 0; i < 2; i++) await c.admin('POST', `budgets/${encodeURIComponent(name)}/resolve`, { doubt: '1', reason: 'a part', key: 'once' });
      assert.equal((doubt - (await status(name)).doubt).toFixed(9), '1.000000000');
    }

    assert.match((await c.ctl('budget', 'resolve', '--doubt', '--reason', 'outage')).out, /DOUBT\n[^]*all-users\/ada[^]*\nfreed the doubt of \d+ budgets\n$/);
    for (const { name, unconfirmed } of before) {
      const s = await status(name);
      assert.deepEqual([s.spent, s.unconfirmed, s.doubt], [unconfirmed, unconfirmed, '0'], name);
    }
    assert.match((await c.ctl('budget', 'resolve', 'all-users', '--doubt', '--reason', 'again')).out, /no doubt/);
    assert.doesNotMatch(await doctor(), /doubt/);
  });

  await t.test('the assumption covers no timeout, and nothing but a stream that has begun', async () => {
    const cases = [['unbegun'], ['close', { stream: false }], ['silence', { model: 'impatient' }]];
    await c.apply({ kind: 'route', name: 'impatient', spec: { targets: [{ provider: 'responses', model: 'm' }], timeouts: { idle: '200ms' } } });
    for (const [ending, more] of cases) {
      await (await team(ending, { old: {}, new: ENDED }))(0, ending, 'responses', history(10), more);
    }
    for (const [ending] of cases) {
      const { spent } = await inDoubt(`${ending}-new`);
      assert.ok(spent > 5 && spent === (await inDoubt(`${ending}-old`)).spent, `${ending}: ${spent}`);
    }
  });
});
