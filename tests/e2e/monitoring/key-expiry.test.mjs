// A key in use announces its expiry, and the refusals of an ended key have its name and team.
import assert from 'node:assert/strict';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { pagerDutyServer } from '../lib/on-call.mjs';
import { Receiver } from '../lib/receiver.mjs';

const inHours = (hours) => new Date(Date.now() + hours * 3600000).toISOString().replace(/\.\d+/, '');

test('keys that end', async (t) => {
  const cluster = await Cluster.start();
  const [central, own, pager] = await Promise.all([Receiver.start('signing'), Receiver.start('signing'), pagerDutyServer(t)]);
  t.after(() => Promise.all([cluster.stop(), central.stop(), own.stop()]));
  const webhook = (name, spec) => ({ kind: 'webhook', name, spec: { secret: { value: 'signing' }, ...spec } });
  await cluster.until('the event is known', () => cluster.apply(
    ...['shop', 'lab', 'fleet'].map((name) => ({ kind: 'team', name, spec: {} })),
    webhook('central', { url: central.url }), webhook('own', { url: own.url, team: 'shop', events: ['key.expiring'] }),
    webhook('pager', { format: 'pagerduty', url: pager.url, secret: { value: pager.key } })));
  const secrets = {};
  const alive = () => cluster.nodes.find((n) => n.process);
  async function chat(secret) {
    const response = await fetch(`${cluster.gatewayUrl(alive())}/v1/chat/completions`, { method: 'POST',
      headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: 'Hi' }] }) });
    await response.text();
    return response.status;
  }
  async function used(name, team, hours) {
    secrets[name] = (await cluster.key({ name, team, expires: inHours(hours) })).secret;
    await cluster.until(`${name} works`, async () => await chat(secrets[name]) === 200);
  }
  const events = async () => (await cluster.admin('GET', 'events?follow=false')).items.filter((e) => e.type === 'key.expiring');
  const announced = (name, n = 1) => cluster.until(`${name} is announced`, async () => (await events()).filter((e) => e.key === name).length >= n);

  await t.test('only a key in use is announced, once for each time of expiry, whoever leads', async () => {
    await assert.rejects(cluster.key({ team: 'shop', expires: '2020-01-01T00:00:00Z' }), /expires: that time has passed/);
    await cluster.key({ name: 'idle', team: 'shop', expires: inHours(48) });
    await used('brief', 'shop', 8);
    await used('distant', 'shop', 8 * 24);
    await used('other', 'lab', 48);
    await used('soon', 'shop', 6 * 24);
    await announced('other');
    await announced('soon');
    assert.match((await cluster.ctl('doctor')).out, /The key soon of team shop is in use, and expires at/);
    await cluster.admin('POST', 'keys/other/revoke', {});
    assert.deepEqual((await cluster.admin('GET', 'status/expiring_keys')).items.map((item) => item.key), ['soon']);

    const leader = await cluster.leader();
    await cluster.kill(leader);
    const nearer = { expires: inHours(72) }; // A call that has failed may still have been applied, so each sets the same time.
    await cluster.until('there is a new leader', () => cluster.admin('PATCH', 'keys/distant', nearer));
    await announced('distant');
    const expires = inHours(100);
    await cluster.admin('PATCH', 'keys/soon', { expires });
    await announced('soon', 2);
    assert.deepEqual((await events()).map((e) => e.key).sort(), ['distant', 'other', 'soon', 'soon']);
    await cluster.until('the webhooks have the last event', async () => [central, own].every((r) => r.got.some((g) => g.body.expires === expires)));
    assert.deepEqual([...new Set(own.got.map((g) => g.body.team))], ['shop']);
    assert.deepEqual([...pager.open.values()].filter((incident) => incident.class === 'key.expiring'), []);
    cluster.run(leader);
    await cluster.ready();
  });

  await t.test("a team's many keys neither flood the events nor hide another team's", async () => {
    const term = async () => (await cluster.admin('GET', 'cluster', undefined, await cluster.leader())).term, first = await term();
    for (let i = 0; i < 25; i++) await used(`job-${i}`, 'fleet', 48);
    await used('last', 'lab', 48);
    await announced('last');
    await cluster.until('twenty are announced', async () => (await events()).filter((e) => e.team === 'fleet').length >= 20);
    await cluster.admin('PATCH', 'keys/last', { expires: inHours(50) });
    await announced('last', 2);
    const n = (await events()).filter((e) => e.team === 'fleet').length;
    assert.ok(n <= 20 * (1 + await term() - first), `each leader announces 20, but there are ${n}`);
  });

  await t.test('a refusal names the key only if the secret was right, and a flood is not charged to the team', async () => {
    const refusals = async () => (await cluster.admin('GET', 'requests?status=401&limit=1000')).items;
    await cluster.admin('PATCH', 'keys/brief', { expires: inHours(-1) });
    await cluster.admin('PATCH', 'keys/soon', { disabled: true });
    await cluster.admin('DELETE', 'keys/distant');
    await cluster.key({ name: 'distant', team: 'shop', disabled: true });
    await cluster.caughtUp();
    for (const name of ['brief', 'soon', 'distant']) await cluster.until(`${name} is refused`, async () => await chat(secrets[name]) === 401);
    const start = Date.now();
    for (let i = 0; i < 60; i++) assert.equal(await chat(secrets.other), 401);
    const most = 22 + (Date.now() - start) / 10000;
    const rows = await cluster.until('all refusals are recorded', async () => {
      const all = await refusals();
      return all.filter((r) => r.key === 'other').length === 60 && ['brief', 'soon'].every((k) => all.some((r) => r.key === k)) &&
        all.some((r) => r.code === 'invalid_api_key') && all;
    });
    assert.deepEqual([...new Set(rows.map((r) => `${r.code} ${r.key ?? ''} ${r.team ?? ''}`.trim()))].sort(),
      ['invalid_api_key', 'key_expired brief shop', 'key_revoked other', 'key_revoked other lab', 'key_revoked soon shop']);
    assert.ok(rows.filter((r) => r.team === 'lab').length <= most);
    await cluster.until('the metric has the team', async () => /model_requests_total\{[^}]*team="shop",status="401"/.test(
      await (await fetch(`http://127.0.0.1:${alive().admin}/admin/v1/metrics`, { headers: { authorization: `Bearer ${cluster.token}` } })).text()));
  });
});
