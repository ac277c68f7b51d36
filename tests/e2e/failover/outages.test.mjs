// Tests what someone on call learns of a failing provider: its attempts, its events in Slack, and nothing once it is deleted.
import assert from 'node:assert';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import { text } from 'node:stream/consumers';
import test from 'node:test';
import vm from 'node:vm';
import { Cluster } from '../lib/cluster.mjs';
import { Receiver } from '../lib/receiver.mjs';
import { slackServer } from '../lib/slack.mjs';

const ANSWER = { id: 'c', object: 'chat.completion', model: 'm', usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 },
  choices: [{ index: 0, message: { role: 'assistant', content: 'Hi' }, finish_reason: 'stop' }] };
const TEMPLATES = fs.readFileSync(new URL('../../../ui/src/features/resources/editor/Templates.tsx', import.meta.url), 'utf8');
const ERROR_RATE = vm.runInNewContext(`(${/name: 'error-rate',\s+spec: (\{[^}]+\})/.exec(TEMPLATES)[1]})`);

// The first part of a path names the provider, and `statuses` says what it returns.
async function providers(t) {
  const statuses = {};
  const server = http.createServer(async (req, res) => {
    await text(req);
    const status = statuses[req.url.split('/')[1]] ?? 200;
    res.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(status === 200 ? ANSWER : { error: { message: 'No.' } }));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => { server.closeAllConnections(); server.close(); });
  const provider = (name, more) => ({ kind: 'provider', name, spec: { dialect: 'openai', base_url: `http://127.0.0.1:${server.address().port}/${name}`, ...more } });
  return { statuses, provider };
}

test('provider outages', { timeout: 300000 }, async (t) => {
  const cluster = await Cluster.start();
  t.after(() => cluster.stop());
  const [slack, { statuses, provider }] = [await slackServer(t), await providers(t)];
  const route = (name, more) => ({ kind: 'route', name, spec: { targets: [{ provider: name, model: 'm', ...more }], fallbacks: [{ provider: 'spare', model: 'm' }] } });
  await cluster.until('the newest fields are accepted', () => cluster.apply(
    provider('spare'), ...['main', 'picky', 'retired'].flatMap((name) => [provider(name), route(name)]),
    provider('tiered'), route('tiered', { set: { service_tier: 'flex' } }),
    { kind: 'team', name: 'shop', spec: {} }, { kind: 'team', name: 'broke', spec: {} },
    { kind: 'budget', name: 'nothing', spec: { match: { team: 'broke' }, unit: 'requests', limit: 0, window: { every: 'day' } } },
    { kind: 'webhook', name: 'on-call', spec: { url: slack.url, format: 'slack' } },
    { kind: 'webhook', name: 'breakers', spec: { url: slack.url, format: 'slack', names: 'checked', events: ['breaker.opened', 'breaker.closed'] } },
    { kind: 'alert', name: 'error-rate', spec: ERROR_RATE }));
  const [shop, broke] = [await cluster.key({ team: 'shop' }), await cluster.key({ team: 'broke' })];
  await cluster.caughtUp();
  const chat = async (model, { key = shop, node = cluster.nodes[0], user = 'ann' } = {}) => {
    const r = await fetch(`${cluster.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST',
      headers: { authorization: `Bearer ${key.secret}`, 'x-quorate-user': user },
      body: JSON.stringify({ model, max_tokens: 5, messages: [{ role: 'user', content: 'Hi' }] }) });
    return { status: r.status, id: r.headers.get('x-request-id'), body: await r.json() };
  };
  await cluster.until('the keys are known', async () => (await chat('sim/echo', { user: 'first' })).status === 200
    && (await chat('sim/echo', { key: broke, user: 'first' })).status !== 401);
  const query = (q) => cluster.admin('POST', 'query', q);
  const events = async (name) => (await cluster.admin('GET', 'events?follow=false')).items
    .filter((e) => e.provider === name && e.type.startsWith('breaker.'));
  const posted = (start) => slack.messages.find((m) => m.text.startsWith(start))?.text;

  await t.test('attempts count what each provider did, and appear nowhere else', async () => {
    Object.assign(statuses, { main: 503, picky: 400, retired: 404 });
    for (const [model, status] of [['main', 200], ['main', 200], ['picky/m', 400], ['picky', 200], ['retired', 200], ['spare/m', 200]]) {
      assert.equal((await chat(model)).status, status);
    }
    assert.equal((await chat('spare/m', { key: broke })).body.error.code, 'budget_exceeded');
    const rates = async (from) => (await query({ from, filter: 'user=ann', group: ['provider'], measures: ['count', 'sum(error)'], sort: ['provider'] }))
      .groups.map((g) => `${g.provider ?? ''} ${g['sum(error)']}/${g.count}`);
    await cluster.until('the refusal is recorded', async () => (await rates('requests')).includes(' 1/1'));
    assert.deepEqual(await rates('attempts'), ['main 2/2', 'picky 0/2', 'retired 1/1', 'spare 0/5']);
    for (const from of ['requests', 'records']) assert.deepEqual((await rates(from)).sort(), [' 1/1', 'picky 1/1', 'spare 0/5']);
    assert.equal((await query({ from: 'traces', filter: 'user=ann', measures: ['sum(spans)'] })).groups[0]['sum(spans)'], 7);
    const listed = (await cluster.admin('GET', 'requests?user=ann')).items;
    assert.equal(listed.length, 7);
    assert.ok(listed.every((r) => r.total_us >= r.first_byte_us), JSON.stringify(listed));

    const { items } = await query({ from: 'attempts', filter: 'provider=main error=true' });
    assert.deepEqual(items.map((a) => [a.status, a.attempts, a.error, a.team]), Array(2).fill([503, 1, true, 'shop']));
    assert.ok(items.every((a) => listed.some((r) => r.id === a.parent)));
    assert.equal((await query({ from: 'attempts', filter: `trace=${items[0].trace}` })).items.length, 2);
    await assert.rejects(query({ from: 'attempts', measures: ['sum(cost)'] }), /no field/);

    await cluster.ctl('erase', 'user', 'ann').then((r) => assert.equal(r.code, 0, r.err));
    await cluster.until('they are erased with their user', async () => (await rates('attempts')).length === 0);
  });

  await t.test('a failed target is named with its variant', async () => {
    statuses.tiered = 503;
    const { id } = await chat('tiered');
    assert.match((await cluster.ctl('explain', id)).out, /tiered\/m#flex/);
  });

  await t.test('an outage behind a fallback reaches Slack within a minute, and a budget blames nobody', async () => {
    await cluster.until('Slack has the event and the alert', async () => {
      for (const node of cluster.nodes) {
        assert.equal((await chat('main', { node })).status, 200);
        assert.notEqual((await chat('spare/m', { node, key: broke })).status, 200);
      }
      return posted('Provider main') && posted('Alert error-rate');
    }, 60000);
    assert.match(posted('Provider main'), /^Provider main has an incident: errors for m in region local, since .* UTC\. Traffic goes to spare\/m\.$/);
    assert.match(posted('Alert error-rate'), /is firing for provider=main: avg\(error\) is 100%/);
    assert.deepEqual((await cluster.admin('GET', 'status/alerts')).items[0].firing.map((f) => f.group), [{ provider: 'main' }]);
    assert.match((await cluster.ctl('events')).out, /alert\.firing .* provider=main/);
  });

  await t.test('a deleted provider leaves nothing behind', async () => {
    await cluster.admin('DELETE', 'routes/main');
    await cluster.admin('DELETE', 'providers/main');
    assert.deepEqual((await events('main')).map((e) => [e.type, e.reason]), [['breaker.opened', undefined], ['breaker.closed', 'deleted']]);
    await cluster.caughtUp();
    for (const n of cluster.nodes) {
      assert.ok(!(await cluster.admin('GET', 'health', undefined, n)).items.some((h) => h.name.startsWith('main')));
      await cluster.until('the gauges are 0', async () => {
        const r = await fetch(`http://127.0.0.1:${n.admin}/metrics`, { headers: { authorization: `Bearer ${cluster.token}` } });
        return (await r.text()).match(/^quorate_(breakers_open|providers_failing) 0$/gm)?.length === 2;
      });
    }
    await cluster.apply(provider('main'));
    assert.deepEqual((await cluster.admin('GET', 'health')).items.filter((h) => h.state !== 'ok'), []);
  });

  await t.test('little traffic opens a breaker too, and so do health checks', async () => {
    Object.assign(statuses, { quiet: 500, checked: 500 });
    await cluster.apply(provider('quiet'), route('quiet'), provider('checked', { health_check: { path: '/checked/up', every: '1s' } }));
    await cluster.until('both are reported', async () => {
      await chat('quiet');
      return posted('Provider quiet') && posted('Provider checked is failing its health checks');
    });
    statuses.checked = 200;
    await cluster.until('the recovery is reported', async () => posted('Provider checked has recovered in region'));
    assert.equal((await events('checked')).length, 2);
  });

  await t.test('the built-in provider can be tested', async () => {
    const r = await cluster.ctl('provider', 'test', 'sim', 'echo', '--full');
    assert.equal(r.code, 0, r.out + r.err);
  });

  await t.test('a webhook can be tested', async () => {
    const receiver = await Receiver.start('signing');
    t.after(() => receiver.stop());
    await cluster.apply({ kind: 'webhook', name: 'signed', spec: { url: receiver.url, secret: { value: 'signing' }, names: 'none' } },
      { kind: 'webhook', name: 'revoked', spec: { url: `${slack.url}2`, format: 'slack', names: 'none' } });
    const run = async (name) => { const r = await cluster.ctl('webhook', 'test', name); return [r.code, r.out.trim()]; };
    assert.deepEqual(await run('on-call'), [0, 'Test passed: the receiver accepted a test event.']);
    assert.ok(posted('This is a test of the webhook on-call.'));
    assert.deepEqual(await run('revoked'), [1, 'Test failed: Slack returned 404 (no_service).']);
    assert.equal((await run('signed'))[0], 0);
    assert.deepEqual(receiver.got.map((e) => [e.type, e.signed, e.body.webhook]), [['webhook.test', true, 'signed']]);
    await receiver.stop();
    assert.match((await run('signed'))[1], /cannot be reached/);
    await assert.rejects(cluster.admin('POST', 'webhooks/absent/test'), /not found/);
  });

  for (const shown of [cluster.logs(), (await cluster.ctl('export')).out, JSON.stringify(await cluster.admin('GET', 'audit'))]) {
    assert.ok(!shown.includes('B000/hidden'));
  }
});
