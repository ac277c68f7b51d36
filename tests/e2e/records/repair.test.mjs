// Tests where the copies of records are, and that they survive lost regions and replaced nodes.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { chat, keyIsKnown, post, teamsWithKeys } from '../lib/records.mjs';

const REGIONS = { n1: 'eu', n2: 'eu', n3: 'us', n4: 'ap', n5: 'eu' };
const span = (id) => ({ resourceSpans: [{ scopeSpans: [{ spans: [{ traceId: id.padStart(32, '0'), spanId: id.padStart(16, '0'), name: 'step' }] }] }] });

test('records keep two copies through region loss, replacement and removal', { timeout: 300000 }, async (t) => {
  const c = await Cluster.start({ nodes: 4, region: (n) => REGIONS[n.name], more: 'records: {repair_delay: 1s}' });
  t.after(() => c.stop());
  const [n1, n2, n3, n4] = c.nodes;
  const cluster = () => c.admin('GET', 'cluster', undefined, n3);
  // Each node surveys the copies by itself, once a second. Only a survey that counts all listed records is recent enough.
  const settled = () => c.until('every node knows that every record has its copies', async () => {
    const { items, missing, lost = [] } = await c.admin('GET', 'requests?limit=1000', undefined, n3);
    return missing.length === lost.length && (await c.statuses()).every(({ data: { records }, members }) =>
      records.rows >= items.length && records.under_replicated + records.unconverted === 0 && members.every((m) => m.records.reachable));
  });
  const rowsOn = async (name) => (await cluster()).members.find((m) => m.name === name).records.rows;
  const list = (team, n = n3) => c.admin('GET', `requests?team=${team}&model=echo&status=200&limit=1000`, undefined, n);
  const sum = (team, n = n3) => c.admin('GET', `requests/sums?team=${team}&model=echo&status=200`, undefined, n);
  const has = async (team, count, n = n3) => {
    assert.equal((await list(team, n)).items.length, count);
    assert.equal((await sum(team, n)).items[0]?.requests ?? 0, count);
  };
  const traces = (key) => fetch(`${c.gatewayUrl(n3)}/api/public/traces`, { headers: { authorization: `Bearer ${key}` } });
  const metric = async (name) => Number(new RegExp(`^quorate_${name} (\\d+)`, 'm').exec(await (await fetch(`http://127.0.0.1:${n3.admin}/metrics`)).text())[1]);
  const stored = (team, count) => c.until(`${team} has ${count}`, async () => (await list(team)).items.length === count);
  const restart = async (...nodes) => {
    for (const n of nodes) c.run(n);
    await c.ready(nodes);
    await settled();
  };

  await c.apply({ kind: 'team', name: 'world', spec: {} });
  const { secret: world } = await c.key({ team: 'world' });
  await keyIsKnown(c, world);
  const keys = await teamsWithKeys(c, { home: { residency: ['e*'] }, asia: { residency: ['ap'] } });
  await settled();
  for (let i = 0; i < 12; i++) await chat(c, c.nodes[i % 4], world, 'hello');
  for (let i = 0; i < 12; i++) await chat(c, c.nodes[i % 4], keys.home, 'hello');
  await post(c, n3, keys.home, '/v1/traces', span('1'));
  await stored('world', 12);
  await stored('home', 12);
  await settled();
  await c.until('each region has a voter', async () => (await c.statuses())
    .every(({ members }) => members.filter((m) => m.role === 'voter').map((m) => m.region).sort().join() === 'ap,eu,us'));

  await t.test('without a region, only the records that must stay in it are unavailable', async () => {
    await Promise.all([n1, n2].map((n) => c.kill(n)));
    await has('world', 12);
    await has('home', 0);
    assert.deepEqual((await list('home')).missing, ['n1', 'n2']);
    assert.equal((await sum('home')).partial, true);
    // Missing records make a count look low, so only the alert on a high one is judged.
    await c.until('there is a leader', () => c.apply({ kind: 'alert', name: 'busy', spec: { measure: 'count', above: 0, window: '1h', every: '1s' } },
      { kind: 'alert', name: 'quiet', spec: { measure: 'count', below: 1, filter: 'team=home', window: '1h', every: '1s' } }));
    // A window ends two seconds ago, so the first evaluations can find no request at all.
    const alerts = await c.until('both are evaluated, and the requests are in the window', async () => {
      const { items } = await c.admin('GET', 'status/alerts', undefined, n3);
      return items.length === 2 && items.every((a) => a.error) && items[0].firing.length > 0 && items;
    });
    assert.deepEqual(alerts.map((a) => [a.state, a.firing[0]?.partial]), [['firing', true], ['error', undefined]]);
    const incomplete = await traces(keys.home);
    assert.equal(incomplete.status, 503);
    assert.match(await incomplete.text(), /Missing: n1, n2/);
    const refused = await fetch(`${c.gatewayUrl(n3)}/v1/traces`, { method: 'POST', body: JSON.stringify(span('2')),
      headers: { authorization: `Bearer ${keys.home}`, 'content-type': 'application/json' } });
    assert.equal(refused.status, 503);
    await chat(c, n3, keys.home, 'hello'); // Its record waits in memory.
    await c.until('the metric shows it', async () => await metric('records_under_replicated') >= 13);
    assert.match((await c.ctl('cluster', 'status')).out, /\d+ under-replicated/);
    await restart(n1, n2);
    await stored('home', 13);
    await settled(); // The waiting record went to the node that was back first.
    assert.equal((await traces(keys.home)).headers.get('x-quorate-missing'), null);
  });

  await t.test('a replaced node hands its records over', async () => {
    await c.add('n5');
    const replaced = await c.ctl('cluster', 'replace', 'n1', 'n5');
    assert.equal(replaced.code, 0, replaced.err);
    await n1.gone;
    await c.kill(n2); // Only the new node has the team's records now.
    await has('home', 13);
    await has('world', 12);
    assert.equal((await c.admin('GET', 'requests?kind=span&team=home', undefined, n3)).items.length, 1);
    await restart(n2);
  });

  await t.test('a lost disk is refilled, and nothing is reported as missing', async () => {
    await c.kill(n2);
    fs.rmSync(path.join(c.dir, 'n2-data', 'records'), { recursive: true });
    await restart(n2);
    await c.until('it has fetched them', async () => /^quorate_records_repaired_total [1-9]/m.test(await (await fetch(`http://127.0.0.1:${n2.admin}/metrics`)).text()));
    await c.until('it has them all', async () => await rowsOn('n2') >= 14);
    await has('home', 13, n2);
    assert.deepEqual((await list('home')).missing, []);
  });

  await t.test('the last copy goes only with --i-know, and lists then say so', async () => {
    await settled();
    const before = (await cluster()).data.records.rows;
    await chat(c, n3, keys.asia, 'hello');
    await c.until('every node knows of it', async () => (await c.statuses())
      .every((now) => now.data.records.rows > before && now.members.find((m) => m.name === 'n4').records.last_copies > 0));
    for (const state of ['running', 'dead']) {
      if (state === 'dead') await c.kill(n4);
      const refused = await c.ctl('cluster', 'remove', 'n4');
      assert.equal(refused.code, 1, state);
      assert.match(refused.err, /last copy of \d+ record.*--i-know/s);
    }
    const removed = await c.ctl('cluster', 'remove', 'n4', '--i-know');
    assert.equal(removed.code, 0, removed.err);
    await c.until('the loss is known', async () => await metric('records_lost') > 0);
    // Each node hears of the loss by itself, and quoratectl may ask any of them.
    for (const n of c.servers()) {
      await c.until(`${n.name} knows of the loss`, async () => (await c.admin('GET', 'requests', undefined, n)).lost?.includes('n4'));
    }
    const page = await list('asia');
    assert.deepEqual([page.items, page.missing, page.lost], [[], ['n4'], ['n4']]);
    assert.equal((await sum('asia')).partial, true);
    assert.match((await c.ctl('requests')).err, /records of n4 are lost/);
    // The records that are left can still be read and erased.
    const read = (path) => fetch(`${c.gatewayUrl(n3)}/api/public/${path}`, { headers: { authorization: `Bearer ${keys.home}` } });
    const metrics = { view: 'observations', metrics: [{ measure: 'count', aggregation: 'count' }], fromTimestamp: '2020-01-01T00:00:00Z', toTimestamp: '2100-01-01T00:00:00Z' };
    assert.deepEqual([(await read('traces')).status, (await read(`metrics?query=${encodeURIComponent(JSON.stringify(metrics))}`)).status], [200, 503]);
    await c.admin('DELETE', 'requests?user=nobody', undefined, n3);
    assert.deepEqual((await c.admin('GET', `requests?since=${Date.now()}`, undefined, n3)).missing, []);
    await settled();
    await has('world', 12);
  });
});
