// A command that sets a budget says what else decides, and one override raises a budget for all its users.
import assert from 'node:assert/strict';
import test from 'node:test';
import { addRaise, checkRaise } from '../../fixtures/sample-raise.mjs';
import { chatProvider } from '../lib/chat.mjs';
import { allFeatures, ask, closeConnections } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';

test('budget commands', { timeout: 240000 }, async (t) => {
  const c = await Cluster.start({ nodes: 3 });
  t.after(() => { closeConnections(); return c.stop(); });
  await allFeatures(c);
  await c.apply((await chatProvider(t)).resource('p'),
    { kind: 'model', name: 'p/fee', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 0, max_output_tokens: 100, request_usd: 1 } });
  const status = (name) => c.admin('GET', `budgets/${encodeURIComponent(name)}/status`);
  async function ctl(line, code = 0) {
    const r = await c.ctl(...line.split(' '));
    assert.equal(r.code, code, r.out + r.err);
    return r;
  }
  async function team(name, flags = '') {
    const created = await ctl(`team create ${name}${flags}`), { secret } = await c.key({ team: name });
    await c.caughtUp();
    let n = 0;
    const send = (user = 'ada') => ask(c.nodes[n++ % 3], secret, 'p/fee', {}, { 'x-quorate-user': user });
    // Each request costs 1 USD.
    const spend = async (usd, user) => {
      for (let i = 0; i < usd; i++) await c.until('a request is served', async () => (await send(user)).status === 200);
    };
    const refused = (user) => c.until('the budget refuses', async () => {
      const r = await send(user);
      assert.notEqual(r.status, 200);
      return r.body.error.code === 'budget_exceeded';
    });
    const reported = (usd) => c.until('the usage is reported', async () =>
      (await c.admin('GET', `usage?team=${name}&total=true`)).total.charged_usd === String(usd));
    return { created, send, spend, refused, reported };
  }

  await t.test('a second budget names the one that still refuses, on standard error', async () => {
    const a = await team('a', ' --budget 2usd');
    assert.doesNotMatch(a.created.err, /BUDGET|count/);
    await a.spend(2);
    await c.until('it is refusing', async () => (await status('a-once')).refusing);
    const { out, err } = await ctl('team update a --budget 500usd/year');
    assert.doesNotMatch(out, /a-once/);
    assert.match(err, /^a-once +\$2\.00 +\$2\.00 in all +100% +refusing requests$/m);
    assert.match(err, /a-once refuses requests until 'quoratectl budget update' raises it/);
    assert.match((await ctl('budget override a-year 600 --until 1h --reason launch')).err, /a-once refuses/);
    assert.match((await ctl('key create k --team a --budget 9usd/year')).err, /a-once refuses/);
    assert.doesNotMatch((await ctl('budget update a-once --budget 5usd')).err, /refus/);
  });

  await t.test('earlier spending is stated, and counted once', async () => {
    const b = await team('b');
    await b.spend(3);
    await b.reported(3);
    const { err } = await ctl('budget create --team b --budget 5usd/year --tz Europe/Paris');
    assert.match(err, /b-year does not count 3 usd that was spent earlier.*\n.*budget update b-year --count-spent/);
    await c.caughtUp();
    await b.spend(1);
    await b.reported(4);
    await ctl('budget update b-year --count-spent --dry-run', 2);
    await c.until('only the new request counts', async () => (await status('b-year')).spent === '1');
    await Promise.all([1, 2].map(() => ctl('budget update b-year --count-spent')));
    assert.equal((await status('b-year')).spent, '4');
    await ctl('budget adjust b-year +2 --reason refund');
    assert.match((await ctl('team update b --budget 5usd/year --count-spent')).err, /already counts as much/);
    assert.equal((await status('b-year')).spent, '2');

    const small = await ctl('budget create small --team b --user ada --budget 3tokens/year --count-spent');
    assert.match(small.err, /now counts the 8 tokens[^]*small refuses requests until 2\d+-/);
    await c.caughtUp();
    await b.refused();
  });

  await t.test('a second gap of the same size is counted too, and what may be missing is stated', async () => {
    const g = await team('g');
    for (const usd of [1, 2]) {
      await g.spend(1);
      await g.reported(usd);
      assert.doesNotMatch((await ctl('budget create gap --team g --budget 9usd/year --count-spent')).err, /meanwhile|minutes/);
      assert.equal((await status('gap')).spent, String(usd));
      await ctl('delete budget gap');
      await c.caughtUp();
    }
    await ctl('budget create half --team g --budget 9usd/year --tz Asia/Kolkata');
    await c.until('its window has begun', async () => (await status('half')).resets_at);
    await ctl('budget adjust half -5 --reason invoice');
    assert.match((await ctl('budget update half --count-spent')).err, /charges by hand.* are deducted[^]*first minutes may be missing/);
  });

  await t.test('counting under traffic never exceeds what was spent', async () => {
    const d = await team('d');
    await d.spend(2);
    await d.reported(2);
    await ctl('budget create --team d --budget 1000000usd/year');
    await c.caughtUp();
    let served = 2, goes = true;
    const traffic = (async () => { for (; goes; served++) await d.spend(1); })();
    try {
      await c.until('it says what it may miss', async () => /went on meanwhile/.test((await ctl('budget update d-year --count-spent')).err));
      await ctl('budget update d-year --count-spent');
    } finally {
      goes = false;
      await traffic;
    }
    await d.reported(served);
    await c.until('all requests under the budget count', async () => Number((await status('d-year')).spent) >= served - 2);
    assert.ok(Number((await status('d-year')).spent) <= served);
    await ctl('budget update d-year --count-spent');
    assert.equal((await status('d-year')).spent, String(served));
  });

  await t.test('spending that reports cannot select is not shown as none', async () => {
    assert.match((await ctl('budget create models --team b --model p/* --budget 5usd/year')).err, /counts from now on/);
    assert.match((await ctl('budget update models --count-spent', 1)).err, /earlier spending is unknown/);
    assert.match((await ctl('team update b --rpm 5 --count-spent', 2)).err, /needs --budget/);
  });

  await t.test('one override raises every user on every node, and ends by itself', async () => {
    const e = await team('e');
    await ctl('budget create users --team e --each user --budget 1usd/year');
    await c.caughtUp();
    for (const user of ['ada', 'cut']) await e.spend(1, user);
    await e.refused('ada');
    await ctl('budget override users/cut 0 --until 1h --reason abuse');
    assert.match((await ctl('budget override users 3 --until 1h --reason launch', 1)).err, /--all/);
    assert.match((await ctl('budget override users 1 --all --until 1h --reason launch', 1)).err, /above the budget's limit/);
    assert.match((await ctl('budget override a-year 900 --all --until 1h --reason launch', 1)).err, /has no `each`/);
    assert.equal((await ctl('budget override users 3 --all --until 1h --reason launch')).out, 'budget users: overridden\n');
    await e.spend(2, 'ada');
    await e.spend(3, 'new');
    for (const user of ['ada', 'new', 'cut']) await e.refused(user);
    assert.match((await ctl('budget override users/new 2 --until 1h --reason less')).err, /override for all values holds/);
    assert.match((await ctl('budget status users/ada')).out, /^users\/ada +hard +usd +year +3 /m);

    await e.spend(1, 'late');
    await ctl('budget override users 3 --all --until 8s --reason shorter');
    await c.until('it has ended, and no node holds credit', async () => {
      const { limit, held } = await status('users/late');
      return limit === '1' && held === '0';
    });
    for (let i = 0; i < 3; i++) await e.refused('late');
    await addRaise(c);
    await checkRaise(c);
  });

  await t.test('the message of a limit per minute agrees with retry-after', async () => {
    const f = await team('f', ' --rpm 1');
    await f.spend(1);
    for (const user of ['a', 'b', 'c', 'd', 'e', 'f']) {
      const r = await c.until('the limit refuses', async () => {
        const response = await f.send(user);
        return response.body.error?.code === 'rate_limit_exceeded' && response;
      });
      assert.equal(/room again in (\w+) second/.exec(r.body.error.message)[1].replace('a', '1'), r.headers['retry-after']);
    }
  });
});
