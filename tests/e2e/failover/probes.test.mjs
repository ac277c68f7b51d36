// The probe that follows an unexplained rejection: what it holds, how often it is sent, and who pays for it.
import assert from 'node:assert/strict';
import test from 'node:test';
import { APIS, capped, STORY } from '../lib/capped.mjs';
import { world } from '../lib/provider.mjs';
import { blocking, refusal, refusing } from '../lib/refusing.mjs';
import { underestimated } from '../lib/vendors/client.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const NO = refusal('No.');

test('probes', async (t) => {
  const { cluster, calls, route } = await refusing(t, { a: {}, b: {}, claude: { dialect: 'anthropic' } });

  await t.test('it has nothing of the request', async () => {
    const r = await route(['claude', 'b'], { claude: NO });
    await r.ask({ path: '/v1/messages', system: 'Be brief.', metadata: { user_id: 'u' }, headers: { 'anthropic-beta': 'odd-2026-01-01', 'idempotency-key': 'odd' } });
    assert.deepEqual(r.probes().map((call) => call.body), [{ model: r.name, messages: [{ role: 'user', content: 'Hi' }], max_tokens: 1 }]);
    assert.doesNotMatch(JSON.stringify(r.probes()[0].headers), /odd/);
  });

  await t.test('one that fails for a reason of its own is no evidence', async () => {
    for (const error of [refusal('max_tokens must be above 15.'), refusal('Busy.', 503), refusal('Busy.', 429), refusal('No.', 401), refusal('Against our policy.')]) {
      assert.equal(await (await route(['a', 'b'], { a: (call) => (call.isProbe ? error : NO) })).outcome(), '400 a', JSON.stringify(error));
    }
    const strict = await route(['a', 'b']);
    assert.equal(await strict.outcome(), '200 a');
    strict.refuses.a = (call) => (call.isProbe ? refusal('Invalid request.') : NO);
    assert.equal(await strict.outcome(), '400 a');
  });

  await t.test('none is sent if the request has nowhere else to go', async () => {
    const r = await route(['a'], { a: NO });
    assert.deepEqual([await r.outcome(), r.probes()], ['400 a', []]);
  });

  await t.test('parallel requests share one, even if their clients leave', async () => {
    const held = Promise.withResolvers(), leaving = new AbortController();
    const r = await route(['a', 'b'], { a: (call) => (call.isProbe ? held.promise : NO) });
    const first = r.ask({ signal: leaving.signal });
    await cluster.until('the probe has arrived', async () => r.probes().length === 1);
    const second = r.ask({ signal: leaving.signal }), others = Array.from({ length: 20 }, () => r.ask());
    await cluster.until('all were rejected', async () => calls.filter((call) => call.route === r.name).length === 23);
    leaving.abort();
    await Promise.all([first, second]);
    await cluster.until('the first client has left', async () => /\nquorate_upstream_drained_total [1-9]/.test(await (await fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/metrics`)).text()));
    held.resolve(NO);
    assert.deepEqual([new Set((await Promise.all(others)).map(({ status }) => status)), r.probes().length], [new Set([200]), 1]);
  });

  await t.test('ever new errors cause two in three seconds at most', async () => {
    const r = await route(['a', 'b']), start = performance.now();
    for (let i = 0; i < 60; i++) {
      r.refuses.a = blocking(refusal(`N${'o'.repeat(i)}.`));
      assert.equal(await r.outcome(), '400 a');
    }
    assert.ok(r.probes().length <= 2 * Math.ceil((performance.now() - start) / 3000), `${r.probes().length} probes`);
  });

  await t.test('a result ends when the target serves again', async () => {
    const r = await route(['a', 'b']);
    for (const [rule, expected] of [[NO, '200 a b'], [null, '200 a'], [blocking(NO), '400 a']]) {
      r.refuses.a = rule;
      assert.equal(await r.outcome(), expected);
    }
  });

  await t.test('it is our cost, and a customer pays nothing', async () => {
    const served = await route(['a', 'b'], { a: blocking(NO) });
    const silent = await route(['a', 'b'], { a: (call) => (call.isProbe ? new Promise(() => {}) : NO) }, { timeouts: { first_byte: '3s' } });
    await cluster.apply({ kind: 'team', name: 'shop', spec: {} }, { kind: 'budget', name: 'wallet', spec: { match: { team: 'shop' }, each: 'user', prepaid: true } },
      ...[served, silent].map(({ name }) => ({ kind: 'model', name: `a/${name}`, spec: { input_usd_per_mtok: 1000, output_usd_per_mtok: 1000, reasoning_bounded: true } })));
    const { secret } = await cluster.key({ team: 'shop' });
    for (const { name: user, ask } of [served, silent]) {
      await cluster.admin('POST', 'credit/entries', { budget: 'wallet', customer: user, amount: '10', id: user });
      await cluster.caughtUp();
      const r = await ask({ headers: { authorization: `Bearer ${secret}`, 'x-quorate-user': user } });
      const record = await cluster.until('it is recorded', () => cluster.admin('GET', `requests/${r.headers['x-request-id']}`));
      assert.deepEqual([r.status, r.tried, /cost is an estimate/.test(JSON.stringify(record))], [400, 'a', user === silent.name]);
      const statement = await cluster.until('it is booked', async () => (await cluster.admin('GET', 'statements?team=shop&by=user&cost=true')).items.find(({ value }) => value === user));
      assert.deepEqual([statement.total_usd, statement.cost_usd, (await cluster.admin('GET', `budgets/wallet%2F${user}/status`)).spent], ['0', '0.009', '0']);
    }
  });
});

test('every host accepts a probe, and a budget counts what it bills', { skip: listsMissing }, async (t) => {
  const simulator = await Simulator.start();
  t.after(() => simulator.stop());
  const hosts = [['openai', 'gpt-5-mini'], ['anthropic', 'claude-sonnet-4-6'], ['gemini', 'gemini-2.5-flash'], ['vertex', 'gemini-2.5-flash'], ['azure', 'gpt-4.1'],
    ['vertex', 'claude-sonnet-4-6', { dialect: 'anthropic' }], ['bedrock', 'us.anthropic.claude-sonnet-4-6'], ['bedrock', 'us.anthropic.claude-sonnet-4-6', { dialect: 'anthropic' }],
    ['mistral', 'mistral-large-latest'], ['openrouter', 'openai/gpt-4.1'], ['cohere', 'command-a-03-2025'], ['groq', 'openai/gpt-oss-120b']];
  const { cluster } = await world(t, Object.fromEntries(hosts.map(([vendor, , options], i) => [`p${i}`, simulator.provider(vendor, options)])));
  await cluster.apply(...hosts.map(([, model], i) => ({ kind: 'route', name: `r${i}`, spec: { targets: [{ provider: `p${i}`, model }], fallbacks: [{ provider: 'sim', model: 'echo' }] } })));
  const { send } = await capped(cluster, 1);
  simulator.respond = ({ body, limit }) => (JSON.stringify(body).includes(STORY) || !(limit <= 16) ? { status: 400 } : {});
  for (const [api, i] of [['responses', 0], ...hosts.map((_, at) => ['chat', at])]) {
    for (const stream of [false, true]) {
      const before = simulator.bill(), r = await send(APIS[api](`r${i}`, 300), { stream });
      assert.match(r.text, /The script refused/, `${hosts[i]}`);
      assert.ok(simulator.bill() > before, `${api} at ${hosts[i]} has billed no probe`);
    }
  }
  await cluster.until('the budget has the bill', async () => Math.abs((await cluster.admin('GET', 'budgets/capped-1/status')).spent - simulator.bill()) < 1e-9);
  assert.equal(await underestimated(cluster), '');
});
