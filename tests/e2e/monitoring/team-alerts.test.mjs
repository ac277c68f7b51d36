// Tests relative alerts, the alerts and webhooks of teams, and the formats of Microsoft Teams and PagerDuty.
import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { pagerDutyServer, teamsServer } from '../lib/on-call.mjs';
import { Receiver } from '../lib/receiver.mjs';

test("a team's alerts", async (t) => {
  const cluster = await Cluster.start();
  const [central, teams, pager] = await Promise.all([Receiver.start('signing'), teamsServer(t), pagerDutyServer(t)]);
  t.after(() => Promise.all([cluster.stop(), central.stop()]));
  const webhook = (name, spec) => ({ kind: 'webhook', name, spec });
  await cluster.until('the newest fields are accepted', () => cluster.apply(
    ...['shop', 'lab'].map((name) => ({ kind: 'team', name, spec: {} })),
    webhook('central', { url: central.url, secret: { value: 'signing' } }),
    webhook('chat', { url: teams.url, team: 'shop' }),
    webhook('pager', { format: 'pagerduty', url: pager.url, secret: { value: pager.key }, team: 'shop' })));
  const keys = { shop: (await cluster.key({ team: 'shop' })).secret, lab: (await cluster.key({ team: 'lab' })).secret };
  const { secret: token } = await cluster.admin('POST', 'tokens', { name: 'lead', team: 'shop' });
  await cluster.caughtUp();
  const alive = () => cluster.nodes.find((n) => n.process);
  const lead = async (method, where, body) => {
    const response = await fetch(`http://127.0.0.1:${alive().admin}/admin/v1/${where}`,
      { method, headers: { authorization: `Bearer ${token}` }, body: JSON.stringify(body) });
    return { ...JSON.parse(await response.text() || '{}'), status: response.status };
  };
  // Each span counts in the hour in which it began.
  const record = (team, name, hoursAgo) => {
    const spans = hoursAgo.map((hours) => `${Date.now() - hours * 3600000}000000`).map((at) => ({ name, startTimeUnixNano: at,
      endTimeUnixNano: at, traceId: crypto.randomBytes(16).toString('hex'), spanId: crypto.randomBytes(8).toString('hex') }));
    return cluster.until('the spans are accepted', async () => (await fetch(`${cluster.gatewayUrl(alive())}/v1/traces`, {
      method: 'POST', headers: { authorization: `Bearer ${keys[team]}`, 'content-type': 'application/json' },
      body: JSON.stringify({ resourceSpans: [{ scopeSpans: [{ spans }] }] }) })).ok);
  };
  const times = (n, hours) => Array(n).fill(hours).flat();
  const relative = { team: 'shop', source: 'records', measure: 'count', above: '3x', min_value: 5, group_by: 'name', window: '1h', every: '10s' };
  const runaway = '[agent](x)', history = [28, 30, 32, 34, 36];

  await t.test('what could not work, or reaches beyond the team, is refused', async () => {
    for (const [change, status, why] of [
      [{ team: undefined }, 403, /must be this team/], [{ team: 'lab' }, 403, /must be this team/],
      [{ webhook: 'central' }, 400, /same team/], [{ group_by: 'input_preview' }, 400, /only an admin/],
      [{ above: '1x' }, 400, /greater than 1/], [{ above: 3 }, 400, /only with a multiple/], [{ window: '2h' }, 400, /at most 1h/],
      [{ above: undefined, below: '2x' }, 400, /only above/], [{ min_value: 'much' }, 400, /min_value/], [{ every: '1s' }, 400, /10s/],
    ]) {
      const response = await lead('PUT', 'alerts/bad', { ...relative, ...change });
      assert.equal(response.status, status, JSON.stringify(change));
      assert.match(response.error.message, why);
    }
    assert.equal((await lead('PATCH', 'webhooks/pager', { url: central.url })).status, 403);
    assert.equal((await lead('POST', 'webhooks/central/test', {})).status, 404);
    const { items } = await lead('GET', 'webhooks');
    assert.deepEqual(items.map((w) => w.spec.format), ['teams', 'pagerduty']);
    assert.doesNotMatch(JSON.stringify(items), new RegExp(`sig=|${pager.key}`));
    for (const [spec, why] of [
      [{ url: teams.url, team: 'shop', events: ['breaker.opened'] }, /only alert.firing/],
      [{ url: central.url, team: 'shop', format: 'otlp' }, /only alert.firing/],
      [{ format: 'teams', secret: { value: `${teams.url} x` } }, /URL of a Teams webhook/],
      [{ format: 'pagerduty', url: pager.url, secret: { value: 'short' } }, /32 characters/],
    ]) await assert.rejects(cluster.apply(webhook('bad', spec)), why);
  });

  await t.test('a percentage of a total, and a multiple without a least amount, get a warning', async () => {
    const warnings = async (change) =>
      (await lead('POST', 'apply', { resources: [{ kind: 'alert', name: 'odd', spec: { ...relative, ...change } }] })).warnings.join();
    assert.equal(await warnings({}), '');
    assert.match(await warnings({ above: '300%', min_value: undefined }), /300% means 3/);
    assert.match(await warnings({ min_value: undefined }), /set min_value/);
    await cluster.admin('DELETE', 'alerts/odd');
  });

  await t.test('a group fires above its own usual hour, and one without a history is unknown', async () => {
    await record('shop', runaway, times(2, history));
    await record('shop', 'busy', times(10, [...history, 0, 0]));
    await record('shop', 'small', [...history, 0, 0, 0, 0]);
    await record('shop', 'new', times(9, 0));
    await record('lab', 'theirs', [...history, ...times(9, 0)]);
    await cluster.until('all are stored', async () =>
      (await cluster.admin('POST', 'query', { since: '2d', measures: ['count'] })).groups[0].count === 112);
    assert.equal((await lead('PUT', 'alerts/runaway', { ...relative, description: 'é'.repeat(500) })).status, 200);
    await cluster.until('it is evaluated', async () => (await lead('GET', 'status/alerts')).items[0].state === 'unknown');
    teams.faults.push([200, 'Microsoft Teams endpoint returned HTTP error 429 with ContextId tcid=0']);
    pager.faults.push([429, '']);
    await record('shop', runaway, times(7, 0));
    await cluster.until('both are notified', async () => teams.texts.length > 0 && pager.open.size > 0);
    assert.equal(teams.texts[0].split('\n')[0], `Alert runaway is firing for name=${runaway}: count is 7 (threshold 3x the usual 2, count 7).`);
    assert.deepEqual((await lead('GET', 'status/alerts')).items[0].firing.map((f) => f.group.name), [runaway]);
  });

  await t.test('a new leader resolves the incident when the alert moves to another webhook', async () => {
    await cluster.kill(await cluster.leader(), 'SIGTERM');
    await cluster.until('it is changed', async () => (await lead('PATCH', 'alerts/runaway', { webhook: 'chat' })).status === 200);
    await cluster.until('it is resolved', async () => pager.open.size === 0);
    await assert.rejects(cluster.admin('PATCH', 'webhooks/chat', { team: 'lab' }), /same team/);
  });

  await t.test('an event that PagerDuty refuses does not hold up the next', async () => {
    const fixed = { team: 'shop', source: 'records', measure: 'count', above: 1, window: '1h', every: '10s', webhook: 'pager' };
    pager.faults.push([400, '{"status":"invalid event"}']);
    await lead('PUT', 'alerts/first', fixed);
    await cluster.until('the error is shown', async () => /status 400/.test(JSON.stringify(await lead('GET', 'webhooks/pager/status'))));
    await cluster.until('doctor warns', async () => /webhooks +warning +The webhook pager .*status 400/.test((await cluster.ctl('doctor')).out));
    await lead('PUT', 'alerts/second', fixed);
    await cluster.until('the next arrives', async () => pager.open.size > 0);
    assert.deepEqual([...pager.open.values()].map((p) => p.custom_details.alert), ['second']);
    await cluster.until('the warning ends', async () => /webhooks +ok/.test((await cluster.ctl('doctor')).out));
    await lead('DELETE', 'alerts/second');
    await cluster.until('deleting resolves it', async () => pager.open.size === 0);
  });

  await t.test("the cluster's and the team's webhooks get only their own alerts", async () => {
    await cluster.apply({ kind: 'alert', name: 'all', spec: { ...relative, team: undefined } });
    await cluster.until('it fires', async () => central.got.some((e) => e.body.group.name === 'theirs'));
    assert.deepEqual(central.got.filter((e) => e.body.alert !== 'all'), []);
    await cluster.admin('PATCH', 'alerts/all', { team: 'shop' });
    assert.doesNotMatch(JSON.stringify(await lead('GET', 'status/alerts')), /theirs/);
    await cluster.until('it resolves', async () => central.got.some((e) => e.type === 'alert.resolved' && e.body.group.name === 'theirs'));
    await lead('DELETE', 'alerts/all');
    await cluster.until('the team has all its events', async () => teams.texts.some((text) => /^Alert all .* deleted/.test(text)));
    for (const name of ['chat', 'pager']) assert.ok((await lead('POST', `webhooks/${name}/test`, {})).good);
    assert.match(JSON.stringify(pager.bodies), /webhook\.test/);
    assert.deepEqual([...pager.open.values()].filter((p) => p.class === 'webhook.test'), []);
    assert.doesNotMatch(JSON.stringify([teams.bodies, pager.bodies]), /theirs/);
    assert.deepEqual([teams.refused, pager.refused], [[], []]);
    assert.doesNotMatch(cluster.logs(), /sig=hidden/);
  });
});
