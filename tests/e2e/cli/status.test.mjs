// Tests that a status matches what the next request gets, in every list and command, and that a request explains its targets.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import { text } from 'node:stream/consumers';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { refusesList } from '../lib/provider.mjs';

const answer = (content) => ({ id: 'c', object: 'chat.completion', model: 'm', usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 },
  choices: [{ index: 0, message: { role: 'assistant', content }, finish_reason: 'stop' }] });

test('a status comes from the server', { timeout: 180000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  // One server is every provider and the webhook. The first part of a path says which.
  const statuses = { hook: 404, down: 503, dead: 503, flaky: 503, stormy: 429 };
  let verdict = 'I cannot tell.';
  const server = http.createServer(async (req, res) => {
    if (refusesList(req, res)) return;
    await text(req);
    const status = statuses[req.url.split('/')[1]] ?? 200;
    res.writeHead(status, { 'content-type': 'application/json', ...status === 429 && { 'retry-after': '13' } })
      .end(JSON.stringify(status === 200 ? answer(verdict) : { error: { message: 'No capacity.' } }));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => { server.closeAllConnections(); server.close(); });
  const url = `http://127.0.0.1:${server.address().port}`;
  const provider = (name, more) => ({ kind: 'provider', name, spec: { dialect: 'openai', base_url: `${url}/${name}`, ...more } });
  const priced = (name) => provider(name, { input_usd_per_mtok: '1', output_usd_per_mtok: '1', reasoning_bounded: true });
  const team = (name, spec = {}) => ({ kind: 'team', name, spec });
  const route = (name, ...[first, ...rest]) => ({ kind: 'route', name,
    spec: { hedge: 'never', targets: [{ provider: first, model: 'm' }], fallbacks: rest.map((each) => ({ provider: each, model: 'm' })) } });
  const budget = (name, match, more) => ({ kind: 'budget', name, spec: { match, unit: 'requests', limit: 1, window: { every: 'once' }, ...more } });
  await c.until('the newest fields are accepted', () => c.apply(...['up', 'down', 'dead', 'flaky', 'stormy', 'spare'].map(priced), provider('free'),
    team('a'), team('hard'), team('judged', { record_content: true }), budget('usd', { team: 'hard' }, { unit: 'usd', limit: 10 })));
  const keyOf = async (spec) => {
    const { secret } = await c.key(spec);
    await c.caughtUp();
    return secret;
  };
  const ask = async (secret, model = 'up/m') => {
    const r = await fetch(`${c.gatewayUrl(c.nodes[0])}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` },
      body: JSON.stringify({ model, max_tokens: 20, messages: [{ role: 'user', content: 'Hello' }] }) });
    await r.text();
    return { status: r.status, id: r.headers.get('x-request-id') };
  };
  // The list, the resource itself and the CLI must all agree.
  const is = async (kind, name, state, reason) => {
    await c.until(`${kind} ${name} is ${state} (${reason})`, async () => {
      const { status } = await c.admin('GET', `${kind}s/${name}?status=true`);
      return status.state === state && status.reason === reason;
    });
    const { status } = (await c.admin('GET', `${kind}s?status=true`)).items.find((item) => item.name === name);
    assert.deepEqual([status.state, status.reason], [state, reason]);
    const line = (await c.ctl('get', kind)).out.split('\n').find((each) => each.startsWith(`${name} `));
    assert.ok(line.replace(/ +/g, ' ').trim().endsWith(`${state} ${reason ?? '-'}`), line);
  };
  const targetsOf = ({ id }) => c.until('it is recorded', async () => (await c.admin('GET', `requests?id=${id}`)).items[0])
    .then(({ targets = [] }) => targets.map(({ target, outcome }) => `${target} ${outcome}`));
  const key = await keyOf({ team: 'a', name: 'app' });

  await t.test('a key ends with its team, with the key that it acts as, and with its budget', async () => {
    await c.apply(team('b'), { kind: 'user', name: 'ada', spec: { team: 'b' } });
    await c.admin('PUT', 'settings/self_service', { enabled: true });
    const own = await keyOf({ team: 'b', name: 'ada', user: 'ada' });
    const personal = await (await fetch(`http://127.0.0.1:${c.nodes[0].admin}/admin/v1/self/keys`,
      { method: 'POST', headers: { authorization: `Bearer ${own}` }, body: '{}' })).json();
    await is('key', personal.id, 'active');
    await c.apply(team('b', { blocked: true }));
    for (const name of ['ada', personal.id]) await is('key', name, 'blocked', 'the team is blocked');
    await c.apply(team('b', { blocked: false }), budget('ada', { key: 'ada' }, { limit: 0 }));
    await is('key', 'ada', 'refusing', 'the budget ada is refusing');
    const self = await (await fetch(`http://127.0.0.1:${c.nodes[0].admin}/admin/v1/self`, { headers: { authorization: `Bearer ${own}` } })).json();
    assert.deepEqual(self.keys.map(({ status }) => status), ['refusing', 'refusing']);
    await c.admin('POST', 'keys/ada/revoke');
    await is('key', personal.id, 'revoked', 'the key that it acts as is revoked');
    await c.until('it is refused', async () => (await ask(personal.secret)).status === 401);
    assert.deepEqual((await c.admin('GET', `applies?key=${personal.id}`)).status, { state: 'revoked', reason: 'the key that it acts as is revoked' });
    assert.match((await c.ctl('describe', 'key', 'ada')).out, /^status +revoked$/m);
    assert.doesNotMatch((await c.ctl('get', 'key', '-o', 'json')).out, /"status"/);
  });

  await t.test('a budget for each user is fine as soon as its refused user is raised', async () => {
    await c.apply(team('each'), budget('users', { team: 'each' }, { each: 'user' }));
    const secret = await keyOf({ team: 'each', pin: { user: 'bo' } });
    const states = async () => [(await c.admin('GET', 'budgets/users/values')).state, (await c.admin('GET', 'budgets/users/bo/status')).state,
      (await c.admin('GET', 'status/budgets?each=true')).items.find(({ name }) => name === 'users').state,
      (await c.admin('GET', 'applies?team=each&user=bo')).budgets[0].state];
    await c.until('it refuses', async () => (await ask(secret)).status === 429 && (await states()).every((state) => state === 'refusing'));
    await c.admin('POST', 'budgets/users/bo/override', { limit: '1000000', until: new Date(Date.now() + 3_600_000).toISOString(), reason: 'more' });
    assert.deepEqual(await states(), ['ok', 'ok', 'ok', 'ok']);
  });

  await t.test('a webhook fails until its receiver takes an event', async () => {
    await c.apply({ kind: 'webhook', name: 'hook', spec: { url: `${url}/hook`, secret: { value: 'k'.repeat(32) }, events: ['audit'] } }, team('audited'));
    await is('webhook', 'hook', 'failing', 'the last delivery failed: status 404');
    statuses.hook = 200;
    await is('webhook', 'hook', 'ok');
  });

  await t.test('an evaluator fails while its judge returns junk, or its prompt is missing', async () => {
    const secret = await keyOf({ team: 'judged' });
    await c.apply({ kind: 'prompt', name: 'rubric', spec: { model: 'up/m', messages: [{ role: 'user', content: '{{output}}' }] } },
      { kind: 'evaluator', name: 'judge', spec: { prompt: 'rubric', key: 'app', team: 'judged', percent: 100 } });
    const other = await keyOf({ team: 'a' });
    // A client's record of the same name says nothing about the evaluator.
    const report = async (type, from, body) => {
      const batch = [{ id: type, type, timestamp: new Date().toISOString(), body: { id: type, traceId: 'other', ...body } }];
      const r = await fetch(`${c.gatewayUrl(c.nodes[0])}/api/public/ingestion`, { method: 'POST',
        headers: { authorization: `Bearer ${other}`, 'content-type': 'application/json' }, body: JSON.stringify({ batch }) });
      assert.deepEqual((await r.json()).errors, []);
      await c.until(`the ${type} is recorded`, async () => (await c.admin('POST', 'query', { from, filter: `team=a name="${body.name}"` })).items.length > 0);
    };
    await report('event-create', 'records', { name: 'evaluator failed', level: 'ERROR', startTime: new Date().toISOString(), metadata: { evaluator: 'judge' } });
    await is('evaluator', 'judge', 'ok');
    await ask(secret);
    await is('evaluator', 'judge', 'failing', 'its latest sample got no score');
    await report('score-create', 'scores', { name: 'judge', value: 1 });
    await is('evaluator', 'judge', 'failing', 'its latest sample got no score');
    verdict = '{"score": 1, "reason": "Fine."}';
    await ask(secret);
    await is('evaluator', 'judge', 'ok');
    await c.admin('DELETE', 'prompts/rubric');
    await is('evaluator', 'judge', 'failing', 'its prompt rubric does not exist');
  });

  await t.test('a route and its request both skip a target without a price under a hard budget', async () => {
    await c.apply(route('cheap', 'free', 'up'));
    const secret = await keyOf({ team: 'hard' });
    const whyOf = async (query) => (await c.admin('GET', `routes/cheap/explain?${query}`)).items.find(({ target }) => target === 'free/m').why;
    assert.equal(await whyOf('team=hard'), 'skipped: it has no price, which a hard budget needs');
    assert.match(await whyOf('team=a'), /^1: (?!.*skipped)/);
    assert.match(await whyOf(''), /^1: .*skipped under a hard budget/);
    assert.deepEqual(await targetsOf(await ask(secret, 'cheap')), ['free/m skipped', 'up/m served']);
    const refused = await ask(secret, 'free/m');
    assert.deepEqual(await targetsOf(refused), ['free/m skipped']);
    assert.equal((await c.admin('GET', `requests/${refused.id}`)).provider, '');
  });

  await t.test('a request names each target that failed or was skipped, and why', async () => {
    await c.apply(route('both', 'down', 'dead', 'spare'), route('later', 'flaky', 'dead', 'spare'));
    await c.caughtUp();
    assert.deepEqual(await targetsOf(await ask(key, 'both')), ['down/m failed', 'dead/m failed', 'spare/m served']);
    const diverted = await c.until('both are avoided', async () => {
      const r = await ask(key, 'both');
      return String(await targetsOf(r)) === 'down/m skipped,dead/m skipped,spare/m served' && r;
    });
    assert.match((await c.ctl('explain', diverted.id)).out, /^down\/m +skipped +- +it.*\ndead\/m +skipped +- +it.*\nspare\/m +served +200/m);
    assert.deepEqual((await targetsOf(await ask(key, 'later'))).map((line) => line.replace(/^dead\/m .*/, 'dead')).sort(),
      ['dead', 'flaky/m failed', 'spare/m served']);
    const states = Object.fromEntries((await c.admin('GET', 'providers?status=true')).items.map(({ name, status }) => [name, status.reason]));
    assert.deepEqual([states.down, states.spare], ['down/m is not healthy', undefined]);
  });

  await t.test('an incident is recovering only once a request has succeeded', async () => {
    await c.apply(route('storm', 'stormy', 'spare'));
    const incident = async () => (await c.admin('GET', 'incidents?all=true&provider=stormy')).items[0];
    await c.until('it opens', async () => await ask(key, 'storm') && incident());
    const ended = await c.until('its symptom ends with its traffic', async () => (await incident()).until && incident());
    assert.equal(ended.state, 'open');
    assert.match(ended.description, /^Rate limiting \(429\) for m in region local\. .* No request has succeeded since\.$/);
    await is('provider', 'stormy', 'incident', 'it has an open incident');
    statuses.stormy = 200;
    await c.until('it recovers', async () => await ask(key, 'storm') && (await incident()).state !== 'open');
    await is('provider', 'stormy', 'ok');
  });
});
