// Tests who hears of an incident, and how often. Its timing is tested by the unit test raft_incident and `script/chaos providers`.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import { text } from 'node:stream/consumers';
import test from 'node:test';
import { addIncidents, checkIncidents } from '../../fixtures/sample-incidents.mjs';
import { Cluster } from '../lib/cluster.mjs';

const ANSWER = { id: 'c', object: 'chat.completion', model: 'm', usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 },
  choices: [{ index: 0, message: { role: 'assistant', content: 'Hi' }, finish_reason: 'stop' }] };
const BREAKERS = ['breaker.opened', 'breaker.closed'], INCIDENTS = ['incident.opened', 'incident.closed'];
const HOOKS = { all: {}, released: { events: BREAKERS }, both: { events: [...BREAKERS, ...INCIDENTS] }, only: { events: INCIDENTS },
  teams: { format: 'teams' }, slack: { format: 'slack' }, pager: { format: 'pagerduty' }, pagerReleased: { format: 'pagerduty', events: BREAKERS } };

// One server is every provider and every webhook. The first part of a path says which.
async function start(t, options) {
  const c = await Cluster.start(options), got = Object.fromEntries(Object.keys(HOOKS).map((name) => [name, []]));
  t.after(() => c.stop());
  const server = http.createServer(async (req, res) => {
    const [, name, hook] = req.url.split('/'), body = await text(req);
    if (name === 'hook') got[hook].push(JSON.parse(body));
    const status = { failing: 500, stormy: 429, locked: 401, keyed: req.headers.authorization === 'Bearer revoked-key' ? 401 : 200,
      brief: req.headers.authorization === 'Bearer busy-key' ? 429 : 200 }[name] ?? 200;
    res.writeHead(status, { 'content-type': 'application/json', ...status === 429 && { 'retry-after': '20' } })
      .end(JSON.stringify(status === 200 ? ANSWER : { error: { message: 'No.' } }));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => { server.closeAllConnections(); server.close(); });
  const url = `http://127.0.0.1:${server.address().port}`;
  const provider = (name, ...keys) => ({ kind: 'provider', name, spec: { dialect: 'openai', base_url: `${url}/${name}`,
    ...keys.length > 0 && { api_keys: keys.map((value) => ({ value })) } } });
  const route = (name, model) => ({ kind: 'route', name: `${name}-${model}`, spec: { targets: [{ provider: name, model }], fallbacks: [{ provider: 'spare', model: 'm' }] } });
  const hook = ([name, spec]) => ({ kind: 'webhook', name: name.toLowerCase(), spec: ['slack', 'teams'].includes(spec.format)
    ? { ...spec, secret: { value: `${url}/hook/${name}` } } : { ...spec, url: `${url}/hook/${name}`, secret: { value: 'k'.repeat(32) } } });
  await c.until('the newest fields are accepted', () => c.apply(provider('spare'), provider('failing'), provider('stormy'),
    provider('keyed', 'working-key', 'revoked-key'), provider('brief', 'working-key', 'busy-key'), route('failing', 'm'), route('failing', 'n'),
    route('stormy', 'm'), ...['a', 'b'].map((name) => ({ kind: 'team', name, spec: {} })), ...Object.entries(HOOKS).map(hook)));
  const keys = [await c.key({ team: 'a' }), await c.key({ team: 'b' })];
  await c.caughtUp();
  let n = 0;
  const send = async (models) => {
    const node = c.nodes.filter((each) => each.process).at(n++ % 2 - 1), key = keys[Math.floor(n / 2) % 2];
    return Promise.all(models.map(async (model) => {
      const r = await fetch(`${c.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${key.secret}` },
        body: JSON.stringify({ model, messages: [{ role: 'user', content: `Hi ${n}` }] }) });
      await r.text();
      return r.headers.get('x-quorate-attempts');
    }));
  };
  const types = (name, provider) => got[name].filter((e) => e.provider === provider).map((e) => e.type);
  const fail = () => c.until('two breakers and two incidents have opened', async () => {
    await send(['failing-m', 'failing-n', 'keyed/m']);
    return types('released', 'failing').length === 2 && types('only', 'failing').length === 1 && types('only', 'keyed').length === 1;
  });
  // Deleting a provider closes its incident at once. Webhooks get events in order, so `keyed` comes last.
  const close = async () => {
    for (const name of ['routes/failing-m', 'routes/failing-n', 'routes/stormy-m', 'providers/failing', 'providers/stormy', 'providers/keyed']) {
      await c.admin('DELETE', name);
    }
    await c.until('everything is delivered', async () => ['all', 'both', 'only'].every((name) => types(name, 'keyed').length === 2)
      && types('released', 'failing').length === 4);
  };
  return { c, got, provider, route, send, types, fail, close };
}

test('an outage is one incident', { timeout: 120000 }, async (t) => {
  const { c, got, provider, route, send, types, fail, close } = await start(t);
  await send(['stormy-m']);
  await fail();
  await c.until('the storm is an incident', async () => {
    await send(['stormy-m', 'failing-m', 'failing-n', 'brief/m']);
    return types('only', 'stormy').length === 1;
  });

  await t.test('the API, health, doctor and the metric show what failed, since when, and where the traffic went', async () => {
    await c.caughtUp();
    const { items } = await c.admin('GET', 'incidents');
    const of = (name) => items.find((i) => i.provider === name);
    assert.deepEqual(items.map((i) => `${i.provider} ${i.cause} ${i.state}`).sort(), ['failing errors open', 'keyed credential open', 'stormy rate_limited open']);
    assert.deepEqual(of('failing').affected.map((a) => a.model).sort(), ['m', 'n']);
    assert.match(of('stormy').summary,
      /^Provider stormy has an incident: rate limiting \(429\) for m in region local, since [\d-]+ [\d:]+ UTC\. Traffic goes to spare\/m\.$/);
    assert.match(of('keyed').summary, /failed authorization with credential 2 .* other credentials/);
    assert.equal(got.only.find((e) => e.provider === 'stormy').diverted[0].target, 'spare/m');
    assert.equal((await c.admin('GET', 'health')).items.find((h) => h.name === 'stormy/m').incident, of('stormy').incident);
    for (const command of ['health', 'doctor']) {
      const out = (await c.ctl(command)).out.replace(/\s+/g, ' ');
      for (const name of ['stormy', 'keyed']) assert.ok(out.includes(of(name).summary), out);
    }
    await c.until('the gauge counts them', async () => /^quorate_incidents_open 3$/m.test(
      await (await fetch(`http://127.0.0.1:${c.nodes[0].admin}/metrics`, { headers: { authorization: `Bearer ${c.token}` } })).text()));
  });

  await close();

  await t.test('a webhook gets the types that it lists, and hears of each outage once', () => {
    assert.deepEqual(types('released', 'failing'), ['breaker.opened', 'breaker.opened', 'breaker.closed', 'breaker.closed']);
    assert.deepEqual([...types('released', 'stormy'), ...types('released', 'keyed')], []);
    for (const name of ['all', 'both', 'only']) {
      for (const of of ['failing', 'stormy', 'keyed']) assert.deepEqual(types(name, of), INCIDENTS);
    }
  });

  await t.test('chats get one message at each end, and PagerDuty resolves what it has triggered', async () => {
    const of = (name) => got[name].map((m) => JSON.stringify(m)).filter((m) => /Provider (failing|stormy|keyed)/.test(m));
    await c.until('they have them', async () => got.pager.length >= 6 && got.pagerReleased.length >= 4
      && ['slack', 'teams'].every((name) => of(name).some((m) => m.includes('keyed was deleted'))));
    assert.deepEqual([of('slack').length, of('teams').length], [6, 6]);
    assert.match(of('slack').find((m) => m.includes('stormy was deleted')), /from .* UTC to .* UTC\. Traffic went to spare\/m \(\d+ requests?\)/);
    for (const [name, n] of [['pager', 3], ['pagerReleased', 2]]) {
      const keys = (action) => got[name].filter((e) => e.event_action === action).map((e) => e.dedup_key).sort();
      assert.deepEqual([keys('trigger').length, new Set(keys('trigger')).size], [n, n]);
      assert.deepEqual(keys('resolve'), keys('trigger'));
    }
  });

  await t.test("a breaker's incident names a rejected credential as its cause, and counts every diverted request", async () => {
    await c.apply(provider('locked', 'only-key'), route('locked', 'm'));
    await c.caughtUp();
    const incident = async () => (await c.admin('GET', 'incidents?provider=locked')).items[0];
    let diverted = 0;
    await c.until('it has that cause', async () => {
      diverted += (await send(['locked-m'])).length; // Those that tried the target first count too.
      return (await incident())?.cause === 'credential';
    });
    await c.until('they are counted', async () => (await incident()).diverted[0]?.requests === diverted);
  });

  await t.test('incidents survive a new leader', async () => {
    const said = await addIncidents(t, c);
    await c.kill(await c.leader());
    await c.leader();
    await checkIncidents(c, said);
  });
});
