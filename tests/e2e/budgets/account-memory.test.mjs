// Tests what happens when accounts fill their part of the memory budget. `script/bench users --only memory` has the real sizes.
import assert from 'node:assert';
import test from 'node:test';
import { allFeatures, ask, closeConnections, keys } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';

const SMALL_BYTES = 2 * 2 ** 20, USERS_MAX = 6000;
const isFull = (r) => r.status === 503 && r.body.error.code === 'overloaded' && /no memory for more users.*limits\.memory/.test(r.body.error.message);

test('when accounts fill the memory, only new ones of the largest team are refused', async (t) => {
  const c = await Cluster.start({ nodes: 1 }), [large] = c.nodes;
  t.after(() => { closeConnections(); return c.stop(); });
  c.settings.limits += `, memory: ${SMALL_BYTES}`;
  const small = await c.add('n2');
  await c.ready();
  await allFeatures(c);
  await c.apply(...['crowd', 'other'].flatMap((team) => [{ kind: 'team', name: team, spec: {} },
    { kind: 'budget', name: team, spec: { match: { team }, each: 'user', unit: 'usd', limit: 20, window: { every: 'month' } } },
    { kind: 'limit', name: team, spec: { match: { team }, each: 'user', requests_per_minute: 60 } }]));
  const [crowd, other] = await Promise.all(['crowd', 'other'].map(async (team) => (await c.key({ team, can: ['delegate'] })).secret));
  const shop = await c.key({ team: 'crowd' });
  await c.caughtUp();
  const metric = async (which, node = large) =>
    Number(new RegExp(`^quorate_${which} (.*)`, 'm').exec(await (await fetch(`http://127.0.0.1:${node.admin}/metrics`)).text())[1]);
  const name = (i) => `${'long-name-'.repeat(10)}${i}`;
  const chat = (secret, i, node = large) => ask(node, secret, 'sim/echo', {}, { 'x-quorate-user': name(i) });
  const delegate = (secret, id) => keys(large, secret, 'POST', '', { amount: '1' }, { 'idempotency-key': id });
  const served = [];
  let next = 0;
  // Idle users give memory back at any time, so a later check may have to fill it again.
  const fill = async () => {
    for (let isFilled = false; !isFilled;) {
      assert.ok(next < USERS_MAX, 'nobody was refused');
      await Promise.all(Array.from({ length: 16 }, async () => {
        const i = next++, r = await chat(crowd, i);
        if (r.status === 200) served.push(i);
        isFilled ||= isFull(r);
      }));
    }
  };

  await t.test('the smallest server sets the limit for all', () =>
    c.until('its budget is known', async () => await metric('account_memory_limit_bytes') === SMALL_BYTES * 5 / 8));

  await t.test('memory that accounts do not use refuses no new user', async () => {
    await c.until('the node is over its budget', async () => await metric('memory_resident_bytes', small) > SMALL_BYTES);
    assert.equal((await chat(crowd, 'first', small)).status, 200);
  });

  const child = await delegate(crowd, 'before');
  assert.equal(child.status, 201, JSON.stringify(child.body));

  await t.test('new users are refused with the cause, and every part has a metric', async () => {
    await fill();
    assert.ok(served.length >= 50, `${served.length} were served`);
    assert.ok(await metric('account_memory_refused_total') > 0);
    for (const part of ['state', 'accounts', 'leases', 'permits', 'usage']) assert.ok(await metric(`memory_${part}_bytes`) > 0, part);
  });

  await t.test('another team gets new users and child keys', async () => {
    for (let i = 0; i < 5; i++) assert.equal((await chat(other, i)).status, 200);
    assert.equal((await delegate(other, 'other')).status, 201);
  });

  await t.test('a new child key is refused, but not the repeated request for an existing one', async () => {
    await c.until('a child key is refused', () => fill().then(() => delegate(crowd, `new-${next}`)).then(isFull));
    assert.equal((await delegate(crowd, 'before')).body.id, child.body.id);
  });

  await t.test('existing users go on, also under a budget that is new to them', async () => {
    await c.apply({ kind: 'budget', name: 'daily', spec: { match: { team: 'crowd' }, each: 'user', unit: 'usd', limit: 5, window: { every: 'day' } } });
    await fill();
    for (const i of served.slice(0, 10)) assert.equal((await chat(crowd, i)).status, 200);
  });

  await t.test('a customer who has just paid is served under a rate limit for each user', async () => {
    await c.apply({ kind: 'budget', name: 'wallet', spec: { match: { key: shop.id }, each: 'user', prepaid: true } });
    await c.admin('POST', 'credit/entries', { budget: 'wallet', customer: name('customer'), amount: '5', id: 'payment' });
    await fill();
    assert.equal((await chat(shop.secret, 'customer')).status, 200);
  });

  await t.test('doctor warns', () => c.until('it names the cause', async () => {
    await fill();
    return /Accounts and usage take \d+ % of their memory on n1/.test((await c.ctl('doctor')).out.replace(/\s+/g, ' '));
  }));
});
