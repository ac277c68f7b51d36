// Soft and shadow budgets refuse nothing, and open limits nothing for lack of a quorum. An overdraft names the rules that still do.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';

const team = (name, spec = {}) => ({ kind: 'team', name, spec });
const budget = (name, match, more) =>
  ({ kind: 'budget', name, spec: { match, unit: 'requests', limit: 100, window: { every: 'once' }, ...more } });
const limit = (name, match, more) => ({ kind: 'limit', name, spec: { match, requests_per_day: 100, ...more } });
const times = (n, make) => Array.from({ length: n }, (_, i) => make(i));

async function ask(c, key, user, { node = c.nodes[0], headers } = {}) {
  const r = await fetch(`${c.gatewayUrl(node)}/v1/chat/completions`, {
    method: 'POST', headers: { authorization: `Bearer ${key.secret}`, 'x-quorate-user': user, ...headers },
    body: JSON.stringify({ model: 'sim/echo', max_tokens: 5, messages: [{ role: 'user', content: 'Hi' }] }) });
  await r.text();
  return r.status;
}

async function skipped(c, reason, prefix) {
  const { items } = await c.admin('GET', 'status/coverage?stale=true');
  return items.filter((x) => x.name.startsWith(prefix)).flatMap((x) => x.skipped).filter((s) => s.reason === reason)
    .reduce((sum, s) => sum + s.requests, 0);
}
const shows = (c, reason, prefix, n) => c.until(`${prefix} shows ${n} of ${reason}`, async () => await skipped(c, reason, prefix) === n);

test('with a quorum', async (t) => {
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());

  await t.test('a full quota or an invalid value is reported, and a hard budget beside it holds', async () => {
    await c.apply(team('full', { quotas: { each_values: 2 } }), budget('full-trial', { team: 'full' }, { each: 'user', mode: 'shadow' }),
      budget('full-tags', { team: 'full' }, { each: 'tag.job', mode: 'shadow' }), budget('hard', { team: 'full' }, { each: 'key', limit: 4 }));
    const [first, second] = [await c.key({ team: 'full' }), await c.key({ team: 'full' })];
    const headers = { 'x-quorate-metadata': JSON.stringify({ job: 'a\0b' }) };
    assert.deepEqual([await ask(c, first, 'a'), await ask(c, first, 'b'), await ask(c, first, 'a', { headers })], [200, 200, 200]);
    const statuses = [];
    for (const user of 'cdefg') statuses.push(await ask(c, second, user));
    assert.deepEqual(statuses, [200, 200, 200, 200, 429]);
    await shows(c, 'quota_full', 'full-trial', 4);
    await shows(c, 'invalid_value', 'full-tags', 1);
  });

  await t.test('too many of them give way to the rules that refuse', async () => {
    await c.apply(team('many'), ...times(9, (i) => budget(`each-${i}`, { team: 'many' }, { each: 'user', mode: 'soft' })),
      limit('once', { team: 'many' }, { each: 'user', requests_per_day: 1 }),
      team('more'), ...times(64, (i) => budget(`more-${i}`, { team: 'more' }, { mode: 'shadow' })),
      budget('ann', { user: 'ann', team: 'more' }, { limit: 1 }));
    for (const [name, prefix] of [['many', 'each-'], ['more', 'more-']]) {
      const key = await c.key({ team: name });
      assert.equal(await ask(c, key, 'ann'), 200);
      await shows(c, 'too_many_budgets', prefix, 1);
      assert.equal(await ask(c, key, 'ann'), 429);
    }
  });

  await t.test('too many of them do not pass for a hard budget', async (t) => {
    const server = http.createServer((req, res) => res.end('{}')).listen(0, '127.0.0.1');
    t.after(() => server.close().closeAllConnections());
    await once(server, 'listening');
    await c.apply({ kind: 'provider', name: 'own', spec: {
      dialect: 'openai', base_url: `http://127.0.0.1:${server.address().port}`, allow_private: true, paths: ['/echo'] } });
    for (const [name, user, status] of [['many', 'bob', 200], ['more', 'ann', 400]]) {
      const { secret } = await c.key({ team: name });
      const r = await fetch(`${c.gatewayUrl(c.nodes[0])}/own/echo`, { headers: { authorization: `Bearer ${secret}`, 'x-quorate-user': user } });
      assert.equal(r.status, status, await r.text());
    }
  });

  await t.test('an overdraft and a rule that would refuse warn in either order, and in doctor', async () => {
    const named = (texts) => texts.map((w) => /without a quorum the (\w+ \S+) still refuses/.exec(w)?.[1]).filter(Boolean).sort();
    const apply = async (...resources) => named((await c.apply(...resources)).warnings);
    const open = { on_quorum_loss: 'open', overdraft_per_node: 5 };
    await c.apply({ kind: 'org', name: 'firm', spec: {} }, team('shop', { org: 'firm' }), team('other'));
    const [own, others] = [await c.key({ team: 'shop' }), await c.key({ team: 'other' })];
    assert.deepEqual(await apply(budget('org', { org: 'firm' }), budget('users', { team: 'shop' }, { each: 'user' }),
      budget('trial', { team: 'shop' }, { mode: 'shadow' }), limit('lenient', { team: 'shop' }, { on_quorum_loss: 'open' }),
      limit('theirs', { key: others.id }), limit('claude', { team: 'shop', model: 'claude*' })), []);
    assert.deepEqual(await apply(budget('shop', { team: 'shop', model: 'gpt*' }, open)), ['budget org', 'budget users']);
    assert.deepEqual(await apply(limit('ours', { key: own.id, model: 'gpt-5' })), ['limit ours']);
    assert.deepEqual(await apply({ kind: 'provider', name: 'slow', spec: { dialect: 'sim', requests_per_minute: 5 } }), ['provider slow']);
    assert.deepEqual(await apply(limit('ours', { key: own.id }, { on_quorum_loss: 'open' })), []);
    await c.admin('DELETE', 'budgets/hard');
    await c.admin('DELETE', 'budgets/ann');
    assert.deepEqual(named((await c.ctl('doctor')).out.split('\n')), ['budget org', 'budget users', 'provider slow']);
  });

  await t.test('rules with `each` for other models hide none that refuses', async () => {
    for (const [name, rule, one] of [['budgets', budget, { limit: 1 }], ['limits', limit, { requests_per_day: 1 }]]) {
      await c.apply(team(name), ...times(17, (i) => rule(`${name}-${i}`, { team: name, model: `m${i}` }, { each: 'user' })));
      const key = await c.key({ team: name });
      await c.apply(rule(name, { key: key.id }, { each: 'user', ...one }));
      assert.deepEqual([await ask(c, key, 'ann'), await ask(c, key, 'ann')], [200, 429], name);
    }
  });
});

test('while the other servers are silent, and when they are gone', async (t) => {
  const c = await Cluster.start({ preset: 'wan' });
  t.after(() => c.stop());
  const names = ['soft', 'shadow', 'open', 'strict'];
  await c.apply(...names.map((name) => team(name)), budget('soft', { team: 'soft' }, { each: 'user', mode: 'soft' }),
    budget('shadow', { team: 'shadow' }, { each: 'tag.app', mode: 'shadow' }),
    budget('other-model', { team: 'soft', model: 'other' }, { each: 'user', mode: 'soft' }),
    limit('open', { team: 'open' }, { each: 'user', on_quorum_loss: 'open' }),
    budget('strict', { team: 'strict' }, { each: 'user', mode: 'soft' }), limit('strict', { team: 'strict' }, { each: 'user' }));
  const [soft, shadow, open, strict] = await Promise.all(names.map((name) => c.key({ team: name })));
  const askAs = (key, name) => ask(c, key, name, { headers: { 'x-quorate-metadata': JSON.stringify({ app: name }) } });
  const others = c.nodes.slice(1);

  await t.test('a request goes ahead of its account, and is counted once that exists', async () => {
    for (const n of others) n.process.kill('SIGSTOP');
    const statuses = await Promise.all([soft, soft, shadow, shadow].map((key) => askAs(key, 'early')));
    for (const n of others) n.process.kill('SIGCONT');
    assert.deepEqual(statuses, [200, 200, 200, 200]);
    for (const name of ['soft', 'shadow']) {
      await c.until(`${name} counts both`, async () => (await c.admin('GET', `budgets/${name}%2Fearly/status`)).spent === '2');
    }
  });

  await t.test('new users are served, and the coverage shows those that a limit has missed', async () => {
    assert.equal(await askAs(open, 'known'), 200);
    await Promise.all(others.map((n) => c.kill(n)));
    const statuses = await Promise.all([...times(30, () => askAs(open, 'known')), ...[soft, shadow, open, strict].map((key) => askAs(key, 'a'))]);
    assert.deepEqual(statuses, [...times(33, () => 200), 503]);
    assert.deepEqual(await Promise.all([soft, shadow, open].map((key) => askAs(key, 'b'))), [200, 200, 200]);
    await shows(c, 'no_quorum', 'open', 2);
    for (const name of ['soft', 'shadow', 'other-model']) assert.equal(await skipped(c, 'no_quorum', name), 0);
  });
});

test('without a leader, a closed limit answers 503', async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  await c.apply(team('t'), limit('closed', { team: 't' }, { requests_per_day: 100000, on_quorum_loss: 'closed' }));
  const key = await c.key({ team: 't' });
  assert.equal(await ask(c, key, 'a'), 200);
  await Promise.all(c.nodes.slice(1).map((n) => c.kill(n)));
  await c.until('it refuses', async () => await ask(c, key, 'a') === 503);
  assert.equal(await ask(c, key, 'a'), 503); // The first refusal may only have outlasted the wait for an election.
});
