// Tests alerts on queries: each change reaches a webhook and Slack once, also across a change of leader.
import assert from 'node:assert';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { Receiver } from '../lib/receiver.mjs';
import { slackServer } from '../lib/slack.mjs';

test('alerts on queries', async (t) => {
  const cluster = await Cluster.start();
  const receiver = await Receiver.start('signing-secret');
  const slack = await slackServer(t);
  t.after(() => Promise.all([cluster.stop(), receiver.stop()]));
  const alert = (name, spec) => ({ kind: 'alert', name, spec: { every: '1s', window: '1h', ...spec } });
  const errors = { measure: 'avg(error)', above: '40%', group_by: 'user', min_count: 2 };
  await cluster.until('the newest kinds are accepted', () => cluster.apply(
    { kind: 'team', name: 'shop', spec: {} },
    { kind: 'webhook', name: 'all', spec: { url: receiver.url, secret: { value: 'signing-secret' } } },
    { kind: 'webhook', name: 'slack', spec: { format: 'slack', secret: { value: slack.url }, names: 'err*' } }));
  const { secret } = await cluster.key({ team: 'shop' });
  const chat = async (model, user) => (await fetch(`${cluster.gatewayUrl(cluster.nodes.find((n) => n.process))}/v1/chat/completions`, {
    method: 'POST', headers: { authorization: `Bearer ${secret}`, 'x-quorate-user': user }, body: JSON.stringify({ model, messages: [{ role: 'user', content: 'Hi' }] }) })).status;
  await cluster.until('the key is known', async () => (await chat('sim/echo', 'first')) === 200);
  const events = async (name) => (await cluster.admin('GET', 'events?follow=false')).items.filter((e) => e.alert === name);
  const delivered = (type, name) => cluster.until(`${type} of ${name} arrives`, async () => receiver.taken().find((e) => e.type === type && e.body.alert === name));

  await t.test('an alert that could never be evaluated is refused', async () => {
    for (const [spec, why] of [
      [{ measure: 'p95(latency)', above: 2000 }, /duration with its unit/],
      [{ measure: 'avg(error)', above: 5 }, /percentage/],
      [{ measure: 'count', above: 1, below: 2 }, /exactly one/],
      [{ measure: 'sum(colour)', above: 1 }, /colour/],
      [{ measure: 'count', above: 1, filter: 'colour=red' }, /colour/],
      [{ measure: 'count', above: 1, window: '1s', every: '1m' }, /window/],
    ]) await assert.rejects(cluster.apply(alert('bad', spec)), why);
    await assert.rejects(cluster.apply({ kind: 'webhook', name: 'bad', spec: { format: 'slack', secret: { value: 'hidden' } } }),
      (e) => /URL of a Slack webhook/.test(e.message) && !e.message.includes('hidden'));
  });

  await t.test('a group fires, and users cannot mention a channel through it', async () => {
    await cluster.apply(alert('errors', errors), alert('fast', { measure: 'p95(latency)', below: '2.5m', filter: 'team=shop' }));
    for (const user of ['<!channel>', '<!channel>', 'too-few']) assert.notEqual(await chat('no/such-model', user), 200);
    const { body, signed } = await delivered('alert.firing', 'errors');
    assert.ok(signed);
    assert.deepEqual([body.group, body.value, body.above, body.count], [{ user: '<!channel>' }, '100%', '40%', 2]);
    assert.match((await delivered('alert.firing', 'fast')).body.value, /^[\d.]+s$/);
    const [message] = await cluster.until('Slack has the message', async () => slack.messages.length > 0 && slack.messages);
    assert.equal(message.text, 'Alert errors is firing for user=&lt;!channel&gt;: avg(error) is 100% (threshold 40%, count 2).');
    assert.match((await cluster.ctl('alert', 'status')).out, /errors +firing +user=<!channel> +100%/);
  });

  await t.test('a new leader does not repeat it, and resolves it', async () => {
    const leader = await cluster.leader();
    await cluster.kill(leader, 'SIGTERM');
    await cluster.until('there is a new leader', () => cluster.apply(alert('quiet', { measure: 'count', below: 1, filter: 'team=nobody' })));
    await delivered('alert.firing', 'quiet');
    for (let i = 0; i < 4; i++) assert.equal(await chat('sim/echo', '<!channel>'), 200);
    await delivered('alert.resolved', 'errors');
    assert.deepEqual((await events('errors')).map((e) => e.type), ['alert.firing', 'alert.resolved']);
    await cluster.until('Slack has the resolution', async () => slack.messages.some((m) => m.text.startsWith('Alert errors is resolved')));
    assert.equal(new Set(slack.messages.map((m) => m.id)).size, 2);
  });

  await t.test('a group without rows resolves', async () => {
    await cluster.apply(alert('busy', { measure: 'count', above: 0, group_by: 'team' }));
    await delivered('alert.firing', 'busy');
    await cluster.apply(alert('busy', { measure: 'count', above: 0, group_by: 'team', filter: 'user=nobody' }));
    const { body } = await delivered('alert.resolved', 'busy');
    assert.deepEqual([body.group, body.value], [{ team: 'shop' }, null]);
  });

  await t.test('a deleted alert resolves', async () => {
    await cluster.apply(alert('erratic', { measure: 'count', above: 0, group_by: 'team', filter: 'team=shop' }));
    await delivered('alert.firing', 'erratic');
    await cluster.admin('DELETE', 'alerts/erratic');
    assert.deepEqual((await events('erratic')).map((e) => [e.type, e.group, e.reason]),
      [['alert.firing', { team: 'shop' }, undefined], ['alert.resolved', { team: 'shop' }, 'deleted']]);
    await cluster.until('Slack is told', async () => slack.messages.some((m) => m.text === 'Alert erratic is resolved for team=shop, because it was deleted.'));
  });

  assert.ok(!cluster.logs().includes('hidden'));
  assert.ok(!JSON.stringify(await cluster.admin('GET', 'webhooks/slack')).includes('hidden'));
});
