// What the outside sees of budgets: quota, headers, status, events. One cluster a test, real processes.
import assert from 'node:assert';
import { execFile, spawnSync } from 'node:child_process';
import dns from 'node:dns/promises';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Billing } from './lib/billing.mjs';
import { Cluster } from './lib/cluster.mjs';
import { Receiver } from './lib/receiver.mjs';
import { long } from './lib/tier.mjs';

const USD = 10n ** 12n;
const budget = (name, match, limit, more = {}) => ({ kind: 'budget', name,
  spec: { match, unit: 'usd', limit, window: { every: 'once' }, mode: 'hard', ...more } });

// A provider whose answers cost a tenth of a cent each, bounded at half a cent.
async function world(t, options = {}) {
  const { costPusd = USD / 1000n, tokens = 10, resources = [], ...cluster } = options;
  const c = await Cluster.start({ nodes: 1, ...cluster });
  t.after(() => c.stop());
  const bill = await Billing.start({ costPusd, tokens });
  t.after(() => bill.stop());
  await c.apply(
    { kind: 'team', name: 'a', spec: {} },
    { kind: 'provider', name: 'bill', spec: { dialect: 'openai', base_url: bill.url, reasoning_bounded: true } },
    { kind: 'model', name: 'bill/m', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 100, max_output_tokens: 50 } },
    ...resources);
  return { c, bill };
}

const ask = (c, key, body = {}, headers = {}, n = c.nodes[0]) => fetch(`${c.gatewayUrl(n)}/v1/chat/completions`, {
  method: 'POST', headers: { authorization: `Bearer ${key}`, ...headers },
  body: JSON.stringify({ model: 'bill/m', messages: [{ role: 'user', content: 'x' }], ...body }) });

async function quota(c, key, headers = {}, n = c.nodes[0]) {
  const r = await fetch(`${c.gatewayUrl(n)}/v1/quorate/quota`, { headers: { authorization: `Bearer ${key}`, ...headers } });
  return { status: r.status, headers: r.headers, body: await r.json() };
}
const known = (c, key, n) => c.until('the key is known', async () => (await quota(c, key, {}, n)).status === 200);

test('a budget says with which status it refuses', { timeout: 60000 }, async (t) => {
  const { c } = await world(t);
  const { secret } = await c.key({ team: 'a' });
  await known(c, secret);
  for (const status of [402, 403, 429]) {
    await c.until('all nodes have said what they know', () => c.apply(budget('tiny', { team: 'a' }, 0.000001, { status })));
    const r = await c.until(`it is ${status}`, async () => {
      const one = await ask(c, secret);
      return one.status === status ? one : null;
    });
    assert.equal(r.headers.get('x-should-retry'), 'false');
    assert.equal((await r.json()).error.code, 'budget_exceeded');
    for (const agent of ['ai/6.0.0', 'opencode/1.0', 'GeminiCLI/0.30', 'claude-cli/2.1', 'codex_exec/0.100']) {
      assert.equal((await ask(c, secret, {}, { 'user-agent': agent })).status, status, agent);
    }
  }
  await c.apply(budget('tiny', { team: 'a' }, 0.000001));
  await c.until('the AI SDK gets its own status again', async () => (await ask(c, secret, {}, { 'user-agent': 'ai/6.0.0' })).status === 402);
});

test('quota: a key sees what it may use and what is left, on every node, and nothing of others', { timeout: 120000 }, async (t) => {
  const { c } = await world(t, { nodes: 3, resources: [
    { kind: 'org', name: 'o', spec: {} }, { kind: 'team', name: 'mine', spec: { org: 'o' } }, { kind: 'team', name: 'theirs', spec: { org: 'o' } },
    budget('org-total', { org: 'o' }, 50), budget('mine-month', { team: 'mine' }, 10, { window: { every: 'month', tz: 'Europe/Paris' } }),
    budget('mine-soft', { team: 'mine' }, 1000, { unit: 'tokens', mode: 'soft' }),
    budget('theirs-secret', { team: 'theirs' }, 77), budget('theirs-m', { team: 'theirs', model: 'm' }, 78), budget('m-total', { model: 'm' }, 79)] });
  const mine = await c.key({ team: 'mine', models: ['bill/*'], expires: '2099-01-02T03:04:05Z' });
  const theirs = await c.key({ team: 'theirs' });
  for (const n of c.nodes) for (const k of [mine, theirs]) await known(c, k.secret, n);
  assert.equal((await ask(c, theirs.secret)).status, 200);
  assert.equal((await ask(c, mine.secret, {}, {}, c.nodes[1])).status, 200);
  for (const n of c.nodes) {
    const q = await c.until(`${n.name} has heard of it`, async () => {
      const now = await quota(c, mine.secret, {}, n);
      return now.body.budgets.find((b) => b.name === 'mine-month').remaining === '9.999' ? now : null;
    });
    assert.deepEqual(q.body.key, { id: mine.id, team: 'mine', org: 'o', models: ['bill/*'], expires_at: '2099-01-02T03:04:05Z' });
    const by = Object.fromEntries(q.body.budgets.map((b) => [b.name, b]));
    assert.deepEqual(Object.keys(by).sort(), ['m-total', 'mine-month', 'mine-soft', 'org-total']);
    const { resets_at: resets, ...month } = by['mine-month'];
    assert.deepEqual(month, { name: 'mine-month', scope: 'team mine', unit: 'usd', mode: 'hard', window: 'month', clamp: true, limit: '10', remaining: '9.999', exhausted: false });
    assert.ok(Date.parse(resets) > Date.now() && Date.parse(resets) < Date.now() + 32 * 86400000, resets);
    assert.deepEqual([by['mine-soft'].unit, by['mine-soft'].mode, by['mine-soft'].limit], ['tokens', 'soft', '1000']);
    for (const shared of ['org-total', 'm-total']) assert.deepEqual([by[shared].limit, by[shared].remaining], [null, null]);
    assert.doesNotMatch(JSON.stringify(q.body), /theirs|qk-/);
    assert.doesNotMatch(JSON.stringify(q.body.budgets), /77|78/); // An id may hold these.
    assert.equal(q.headers.get('cache-control'), 'no-store');
  }
  // Who may see amounts is told the org's too; whom a header merely names is no key's own user.
  const seer = await c.key({ team: 'mine', see_amounts: true });
  await known(c, seer.secret);
  const org = await c.until('both have been settled', async () => {
    const b = (await quota(c, seer.secret)).body.budgets.find((x) => x.name === 'org-total');
    return b.remaining === '49.998' ? b : null;
  });
  assert.equal(org.limit, '50');
  await c.apply(budget('alice', { user: 'alice' }, 5));
  const claimed = await c.until('the budget is known', async () =>
    (await quota(c, mine.secret, { 'x-quorate-user': 'alice' })).body.budgets.find((b) => b.name === 'alice'));
  assert.equal(claimed.limit, null);
  const pinned = await c.key({ team: 'mine', pin: { user: 'alice' }, require: ['session'] });
  await known(c, pinned.secret);
  assert.equal((await quota(c, pinned.secret)).body.budgets.find((b) => b.name === 'alice').remaining, '5');
  // Refused as everywhere: no key, a wrong key, another method, a header that is no JSON.
  for (const [key, status] of [['', 401], ['qk-abc-def', 401]]) assert.equal((await quota(c, key)).status, status);
  const url = `${c.gatewayUrl(c.nodes[0])}/v1/quorate/quota`, headers = { authorization: `Bearer ${mine.secret}` };
  assert.equal((await fetch(url, { method: 'POST', headers, body: '{}' })).status, 405);
  assert.equal((await quota(c, mine.secret, { 'x-quorate-metadata': '{' })).status, 400);
  assert.equal((await fetch(url, { method: 'HEAD', headers })).status, 200);
  assert.equal((await fetch(new URL('/', url), { method: 'HEAD' })).status, 200, 'coding agents ask so who is there');
  await c.admin('POST', `keys/${mine.id}/revoke`, {});
  await c.until('it is revoked', async () => (await quota(c, mine.secret)).body.error?.code === 'key_revoked');
});

test('what is asked for under a route is governed by its name, and counts once', { timeout: 120000 }, async (t) => {
  const { c } = await world(t, { resources: [
    { kind: 'route', name: 'smart', spec: { targets: [{ provider: 'bill', model: 'm' }] } },
    budget('smart', { model: 'smart' }, 3, { unit: 'requests' }), budget('any', { model: '*' }, 100, { unit: 'requests' }),
    { kind: 'limit', name: 'smart-rate', spec: { match: { model: 'smart' }, requests_per_hour: 2 } }] });
  const { secret } = await c.key({ team: 'a' });
  await known(c, secret);
  const smart = () => ask(c, secret, { model: 'smart' });
  for (let i = 0; i < 2; i++) assert.equal((await smart()).status, 200);
  assert.deepEqual([(await smart()).status, (await (await smart()).json()).error.name], [429, 'smart-rate']);
  assert.equal((await ask(c, secret)).status, 200); // The same model by its own name.
  await c.admin('DELETE', 'limits/smart-rate');
  await c.until('the limit has gone', async () => (await smart()).status === 200);
  const over = (await (await smart()).json()).error;
  assert.deepEqual([over.code, over.name, over.scope], ['budget_exceeded', 'smart', 'model smart']);
  const spent = async (name) => (await c.admin('GET', `budgets/${name}/status`)).spent;
  await c.until('both have counted', async () => await spent('smart') === '3' && await spent('any') === '4');
  await c.until('the quota says so', async () => (await quota(c, secret)).body.budgets.find((b) => b.name === 'smart')?.exhausted === true);
});

test('a wrong unit is corrected at once while nothing is spent; then the reason is told', { timeout: 120000 }, async (t) => {
  const { c } = await world(t, { resources: [budget('b', { team: 'a' }, 5, { alerts: [50] })] });
  const { secret } = await c.key({ team: 'a' });
  await known(c, secret);
  await c.until('the node holds credit of it', async () => Number((await c.admin('GET', 'budgets/b/status')).held) > 0);
  const put = (unit) => c.apply(budget('b', { team: 'a' }, 2, { unit })).then(() => '', (e) => e.message);
  await c.until('it counts requests', async () => await put('requests') === ''); // From the second feature level on.
  await c.until('the node knows', async () => (await quota(c, secret)).body.budgets[0]?.unit === 'requests');
  for (const status of [200, 200, 429]) assert.equal((await ask(c, secret)).status, status);
  await c.until('both are counted', async () => (await c.admin('GET', 'budgets/b/status')).spent === '2');
  assert.match(await put('usd'), /spec\.unit: cannot change while 2 requests are spent/);
});

test('more budgets or rates than a request can be under: the operator is told, and nobody to retry', { timeout: 120000 }, async (t) => {
  const many = (n, make) => Array.from({ length: n }, (_, i) => make(i));
  const { c } = await world(t, { resources: [
    { kind: 'team', name: 'limited', spec: {} },
    ...many(65, (i) => budget(`b${i}`, { team: 'a' }, 1)),
    ...many(33, (i) => ({ kind: 'limit', name: `l${i}`, spec: { match: { team: 'limited' }, requests_per_minute: 100 } }))] });
  for (const [team, words] of [['a', /More than 64 budgets match.*operator/], ['limited', /More than 32 limits \(counting each rate\) match.*operator/]]) {
    const { secret } = await c.key({ team });
    await known(c, secret);
    const r = await ask(c, secret), { error } = await r.json();
    assert.deepEqual([r.status, r.headers.get('x-should-retry'), r.headers.get('retry-after'), error.code], [400, 'false', null, 'invalid_request']);
    assert.match(error.message, words);
    const q = await quota(c, secret);
    assert.deepEqual([q.status, q.body.budgets.length, q.body.more], team === 'a' ? [200, 64, true] : [200, 0, undefined]);
  }
  const told = fs.readFileSync(path.join(c.dir, 'n1.log'), 'utf8').split('\n').filter((l) => l.includes('too many budgets'));
  assert.ok(told.length >= 1 && told.length <= 2 * os.cpus().length, told.join('\n')); // Once a minute and worker.
});

test('every answer says what is left, and each cost is taken off at once and once', { timeout: 120000 }, async (t) => {
  const { c } = await world(t, { resources: [budget('b', { team: 'a' }, 1), budget('calls', { team: 'a' }, 1000, { unit: 'requests' })] });
  const { secret } = await c.key({ team: 'a' });
  await known(c, secret);
  const left = (r) => BigInt(Math.round(Number(r.headers.get('x-quorate-budget-remaining-usd')) * 1e6));
  let expected = 1000000n;
  for (let i = 0; i < 40; i++) { // Over several SYNCs: the number never goes up and never loses a cost.
    const r = await ask(c, secret, { stream: i % 2 === 1 });
    assert.equal(r.status, 200, await r.clone().text());
    await r.text();
    const after = i % 2 === 1 ? 0n : 1000n; // A JSON answer is settled before its head is sent; a stream is not.
    assert.equal(left(r), expected - after, `request ${i}`);
    expected -= 1000n;
  }
  // Errors too: a body that is no JSON, a model that is not there, a budget that has too little.
  for (const body of ['{', JSON.stringify({ model: 'bill/none', messages: [] })]) {
    const r = await fetch(`${c.gatewayUrl(c.nodes[0])}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body });
    assert.ok(r.status >= 400 && r.status < 500);
    assert.equal(left(r), expected);
  }
  assert.equal(left(await fetch(`${c.gatewayUrl(c.nodes[0])}/v1/models`, { headers: { authorization: `Bearer ${secret}` } })), expected);
  assert.equal(left(await quota(c, secret)), expected);
});

test('a refusal says what would fit, when to come back, and both are true', { timeout: 120000 }, async (t) => {
  const { c, bill } = await world(t, { resources: [
    { kind: 'team', name: 'hourly', spec: {} }, { kind: 'team', name: 'monthly', spec: {} }, { kind: 'team', name: 'small', spec: {} }, { kind: 'team', name: 'busy', spec: {} },
    budget('h', { team: 'hourly' }, 1, { unit: 'requests', window: { every: 'hour' } }),
    budget('m', { team: 'monthly' }, 1, { unit: 'requests', window: { every: 'month', anchor: '2026-01-15' } }),
    budget('s', { team: 'small' }, 0.01), budget('z', { team: 'busy' }, 0.006)] });
  const keys = {};
  for (const team of ['hourly', 'monthly', 'small', 'busy']) {
    keys[team] = (await c.key({ team })).secret;
    await known(c, keys[team]);
  }
  const refused = async (team, body) => {
    const r = await ask(c, keys[team], body);
    assert.equal(r.status, 429);
    return { after: r.headers.get('retry-after'), again: r.headers.get('x-should-retry'), left: r.headers.get('x-quorate-budget-remaining-usd'), ...(await r.json()).error };
  };
  // Spent: a time to come back only when the window ends within a minute, which clients wait for.
  await c.until('no hour ends between two requests', async () => (Date.now() + 20000) % 3600000 > 25000);
  for (const team of ['hourly', 'monthly']) assert.equal((await ask(c, keys[team])).status, 200);
  const hour = await refused('hourly');
  const until = Date.parse(hour.resets_at) - Date.now();
  assert.deepEqual([hour.code, hour.again, hour.name, hour.scope], ['budget_exceeded', 'false', 'h', 'team hourly']);
  if (hour.after === null) assert.ok(until > 55000, `no time to come back, and ${until} ms`);
  else assert.ok(hour.after <= 59 && Math.abs(hour.after * 1000 - until) < 5000, `${hour.after} s, and ${until} ms`);
  const month = await refused('monthly');
  assert.equal(month.after, null);
  assert.match(month.resets_at, /^20\d\d-\d\d-15T00:00:00Z$/);
  // Too little for this one: what would fit does, and not a token more.
  for (let i = 0; i < 6; i++) assert.equal((await ask(c, keys.small)).status, 200);
  const small = await refused('small');
  assert.deepEqual([small.code, small.affordable_output_tokens, small.left], ['budget_exceeded', 40, '0.004']);
  assert.equal((await refused('small', { max_tokens: 41 })).affordable_output_tokens, 40);
  assert.equal((await ask(c, keys.small, { max_tokens: 40 })).status, 200);
  // Held by a request in flight: it is enough to come back when told to.
  const release = bill.hold();
  const slow = ask(c, keys.busy);
  await c.until('it is in flight', async () => bill.requests === 10);
  const busy = await refused('busy');
  assert.deepEqual([busy.code, busy.again], ['budget_reserved', 'true']);
  assert.ok(Number(busy.after) >= 1 && Number(busy.after) <= 5);
  release();
  assert.equal((await slow).status, 200);
  await new Promise((ok) => setTimeout(ok, Number(busy.after) * 1000)); // As a client does that believes it.
  assert.equal((await ask(c, keys.busy)).status, 200);
});

test('a hard budget asks only for the bounds that it counts; a share is told as what it is', { timeout: 120000 }, async (t) => {
  const { c, bill } = await world(t);
  const teams = ['requests', 'output', 'dollars', 'share', 'tried', 'none', 'nothing'];
  await c.apply(...teams.map((name) => ({ kind: 'team', name, spec: {} })),
    // Neither price nor limits are known of what it serves; a server on this machine keeps to max_tokens.
    { kind: 'provider', name: 'own', spec: { dialect: 'openai', base_url: bill.url } },
    { kind: 'model', name: 'bill/free', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 0, max_output_tokens: 50 } }, budget('nothing', { team: 'nothing' }, 0),
    budget('r', { team: 'requests' }, 2, { unit: 'requests' }), budget('o', { team: 'output' }, 1000, { unit: 'output_tokens', clamp: false }), budget('d', { team: 'dollars' }, 1),
    budget('share', { team: 'share' }, 1, { max_request_share: 0.002, clamp: false, window: { every: 'hour' } }), budget('tried', { team: 'tried' }, 0.1, { mode: 'soft' }),
    { kind: 'limit', name: 'none', spec: { match: { team: 'none' }, requests_per_minute: 0 } });
  const keys = {};
  for (const team of teams) await known(c, keys[team] = (await c.key({ team })).secret);
  const told = async (team, body) => {
    const r = await ask(c, keys[team], body);
    const { error } = await r.json();
    return [r.status, error?.code, error?.message, r.headers.get('retry-after')];
  };
  const own = { model: 'own/anything' };
  for (let i = 0; i < 2; i++) assert.equal((await told('requests', own))[0], 200);
  assert.equal((await told('requests', own))[1], 'budget_exceeded');
  assert.equal((await told('output', { ...own, max_tokens: 5 }))[0], 200);
  assert.equal((await told('output', own))[1], 'budget_exceeded'); // It is given a limit of 4,096 tokens.
  assert.equal((await told('dollars', own))[1], 'unpriced_model');
  await c.until('two requests are counted', async () => (await c.admin('GET', 'budgets/r/status')).spent === '2');
  // Nearly all is left of it, and the next hour brings no more.
  assert.equal((await told('share', { max_tokens: 20 }))[0], 200);
  const [, code, why, after] = await told('share');
  assert.deepEqual([code, after], ['budget_exceeded', null]);
  assert.match(why, /allows for a single request \(max_request_share\); max_tokens 20 would fit\..* The output limit of 50 tokens is too expensive/);
  assert.match((await told('none'))[2], /^The limit none blocks all requests/);
  // What costs nothing needs nothing, whatever is left.
  assert.equal((await told('nothing', { model: 'bill/free' }))[0], 200);
  assert.equal((await told('nothing'))[1], 'budget_exceeded');
  // Soft at first, then meant.
  for (let i = 0; i < 3; i++) assert.equal((await told('tried'))[0], 200);
  await c.until('it is counted', async () => (await c.admin('GET', 'budgets/tried/status')).spent === '0.003');
  await c.apply(budget('tried', { team: 'tried' }, 0.1));
  await c.until('it is hard', async () => (await ask(c, keys.tried)).headers.has('x-quorate-budget-remaining-usd'));
  assert.equal((await told('tried'))[0], 200);
  // One that is deleted is not there; made again, it knows what was spent.
  await c.admin('DELETE', 'budgets/tried');
  await assert.rejects(c.admin('GET', 'budgets/tried/status'), /404/);
  await c.apply(budget('tried', { team: 'tried' }, 0.1));
  assert.ok(Number((await c.admin('GET', 'budgets/tried/status')).spent) >= 0.003);
});

// Server-sent events of a node as they come: {id, event, ...data}.
async function follow(c, n, after) {
  const stop = new AbortController();
  const r = await fetch(`http://127.0.0.1:${n.admin}/admin/v1/events${after === undefined ? '' : `?after=${after}`}`,
    { headers: { authorization: `Bearer ${c.token}` }, signal: stop.signal });
  assert.equal(r.status, 200);
  assert.equal(r.headers.get('content-type'), 'text/event-stream');
  const seen = [];
  const read = async () => {
    let text = '';
    for await (const part of r.body.pipeThrough(new TextDecoderStream())) {
      text += part;
      for (let end = text.indexOf('\n\n'); end >= 0; end = text.indexOf('\n\n')) {
        const fields = Object.fromEntries(text.slice(0, end).split('\n').filter((l) => !l.startsWith(':')).map((l) => l.split(/: (.*)/s).slice(0, 2)));
        if (fields.data) seen.push({ event: fields.event, sse: fields.id, ...JSON.parse(fields.data) });
        text = text.slice(end + 2);
      }
    }
  };
  const reading = read().catch(() => {});
  return { seen, stop: async () => { stop.abort(); await reading; } };
}

test('status: limit, spent, held by node, burn and forecast, as a table, JSON and YAML', { timeout: 120000 }, async (t) => {
  const { c } = await world(t, { resources: [budget('b', { team: 'a' }, 1), budget('idle', { team: 'a' }, 5, { mode: 'soft', window: { every: 'day' } })] });
  const { secret } = await c.key({ team: 'a' });
  await known(c, secret);
  for (let i = 0; i < 20; i++) assert.equal((await ask(c, secret)).status, 200);
  const s = await c.until('it is settled', async () => {
    const now = await c.admin('GET', 'budgets/b/status');
    return now.spent === '0.02' ? now : null;
  });
  assert.equal(s.used_percent, 2);
  assert.equal(Number(s.held), s.nodes.reduce((sum, n) => sum + Number(n.held), 0));
  // 2 cents within the averaging time of five minutes: at most 24 cents an hour, a little less by now.
  assert.ok(Number(s.burn_per_hour) > 0.2 && Number(s.burn_per_hour) <= 0.24, s.burn_per_hour);
  // A few seconds are too little for a trend.
  assert.deepEqual([s.forecast.trend_per_hour, s.forecast.estimated_total], [null, null]);
  assert.equal(s.exhausted_at === null, s.forecast.basis === 'unknown');
  const ctl = async (...args) => { const r = await c.ctl(...args); assert.equal(r.code, 0, r.err); return r.out; };
  const table = (await ctl('budget', 'status', 'b')).split('\n');
  assert.match(table[0], /NAME +MODE +UNIT +WINDOW +LIMIT +SPENT +HELD +PRESUMED +LEFT +% +BURN\/H +EXHAUSTED AT +RESETS AT/);
  assert.match(table[1], /^b +hard +usd +once +1 +0\.02 .* 2 +0\.2\d+ /);
  assert.match(table[3], /NODE +INCARNATION +LEASED +SETTLED +RETURNED +HELD +PRESUMED/);
  assert.equal(JSON.parse(await ctl('budget', 'status', 'b', '-o', 'json')).spent, '0.02');
  assert.match(await ctl('budget', 'status', 'b', '-o', 'yaml'), /^spent: .?0\.02/m);
  assert.deepEqual(JSON.parse(await ctl('budget', 'status', '-o', 'json')).map((x) => x.name), ['b', 'idle']);
  // Used up: no forecast of what has happened. A soft one: only what is beyond its limit is over it.
  await c.apply(budget('idle', { team: 'a' }, 0.015, { mode: 'soft', window: { every: 'day' } }));
  const idle = await c.admin('GET', 'budgets/idle/status');
  assert.deepEqual([idle.spent, idle.left, idle.overrun, idle.exhausted_at], ['0.02', '0', '0.005', null]);
  assert.match(await ctl('budget', 'override', 'b', '2', '--until', '2h', '--reason', 'r'), /overridden/);
  assert.match(await ctl('budget', 'status'), /\nb: the limit is overridden to 2 until 20.*, then returns to 1\n/);
  assert.match(await ctl('budget', 'adjust', 'b', '+0.01usd', '--reason', 'r'), /^budget b: refunded 0\.01usd$/m);
  // Limits by name, whatever their rates; times and ids that would mean something else are refused.
  await c.apply(...['y', 'x'].map((name) => ({ kind: 'limit', name, spec: { match: { team: 'a' }, requests_per_minute: 9, tokens_per_minute: 900 } })));
  assert.deepEqual(JSON.parse(await ctl('limit', 'status', '-o', 'json')).map((x) => x.name), ['x', 'x', 'y', 'y']);
  for (const [args, why] of [[['usage', '--since', '7'], /--since must be a duration or time such as 7d/], [['usage', '--since', '1d', '--until', '2d'], /starts after it ends/],
    [['events', '--since', '1h'], /--since must be an event ID/], [['limit', 'status', 'z'], /no limit or rate-limited provider is named z/]]) {
    const r = await c.ctl(...args);
    assert.ok(r.code > 0 && why.test(r.err), `${args}: ${r.code} ${r.err}`);
  }
});

test('events: each threshold once, on every node, through a change of leader; resumed by id', { timeout: 180000 }, async (t) => {
  const { c } = await world(t, { nodes: 3, resources: [
    budget('b', { team: 'a' }, 0.1, { alerts: [10, 50] }),
    budget('soft', { team: 'a' }, 0.02, { mode: 'soft' })] });
  const { secret } = await c.key({ team: 'a' });
  for (const n of c.nodes) await known(c, secret, n);
  const leader = await c.leader();
  const others = c.nodes.filter((n) => n !== leader);
  const streams = await Promise.all(c.nodes.map((n) => follow(c, n)));
  const spend = async (times) => { for (let i = 0; i < times; i++) assert.equal((await ask(c, secret, {}, {}, others[i % 2])).status, 200); };
  await spend(30); // 3 cents of 10, and 3 of the soft one's 2.
  const expected = ['budget.alert b 10', 'budget.soft_exceeded soft undefined'];
  const names = (list) => list.map((e) => `${e.type} ${e.budget} ${e.threshold}`).sort();
  for (const [i, s] of streams.entries()) {
    await c.until(`${c.nodes[i].name} tells`, async () => s.seen.length >= 2);
    assert.deepEqual(names(s.seen), expected);
    for (const e of s.seen) assert.ok(e.id === e.sse && e.type === e.event && Date.parse(e.at) > Date.now() - 60000 && e.unit === 'usd', JSON.stringify(e));
  }
  assert.deepEqual(streams[1].seen, streams[0].seen);
  await c.kill(leader);
  await c.caughtUp(); // Both others follow a new leader.
  await c.until('budgets work', async () => (await ask(c, secret, {}, {}, others[0])).status === 200);
  await spend(25);
  const last = streams[c.nodes.indexOf(others[0])].seen;
  await c.until('the next threshold is told', async () => last.length >= 3);
  assert.deepEqual(names(last), ['budget.alert b 10', 'budget.alert b 50', 'budget.soft_exceeded soft undefined']);
  // Who comes back to another node with the last id misses nothing and hears nothing twice.
  const again = await follow(c, others[1], last[0].id);
  await c.until('the rest comes', async () => again.seen.length >= 2);
  assert.deepEqual(again.seen, last.slice(1));
  const list = await c.admin('GET', 'events?follow=false', undefined, others[1]);
  assert.deepEqual(list.items.map((e) => e.id), last.map((e) => e.id));
  assert.deepEqual((await c.admin('GET', `events?follow=false&after=${last[1].id}`, undefined, others[1])).items.map((e) => e.id), [last[2].id]);
  const table = await c.ctl('events');
  assert.match(table.out, /ID +AT +TYPE +BUDGET .*\n +\d+ +20.*budget\./);
  for (const s of [...streams, again]) await s.stop();
  for (const n of others) assert.deepEqual(await c.kill(n, 'SIGTERM'), { code: 0, signal: null }, c.logs());
});

const canCut = spawnSync('unshare', ['-n', 'nft', 'list', 'tables']).status === 0;
test('an event stream ends half a minute after its client\'s machine has vanished', { timeout: 180000, skip: long || !canCut && 'no network namespace or nft here' }, async () => {
  const { stdout } = await promisify(execFile)('unshare', ['-n', process.execPath, fileURLToPath(new URL('lib/vanish.mjs', import.meta.url))]);
  const { closed, seconds } = JSON.parse(stdout);
  assert.ok(closed && seconds >= 15 && seconds <= 45, stdout);
});

test('an overrun is told, and a follower at the command line hears of it', { timeout: 120000 }, async (t) => {
  const { c } = await world(t, { tokens: 500, resources: [budget('b', { team: 'a' }, 0.04)] }); // Bounded at 50 tokens, billed 500: 5 cents.
  const { secret } = await c.key({ team: 'a' });
  await known(c, secret);
  const told = await follow(c, c.nodes[0]);
  assert.equal((await ask(c, secret)).status, 200);
  await c.until('it is told', async () => told.seen.length > 0);
  assert.deepEqual([told.seen[0].type, told.seen[0].budget, told.seen[0].limit], ['budget.overrun', 'b', '0.04']);
  assert.ok(Number(told.seen[0].overrun) >= 0.01, told.seen[0].overrun); // Beyond the credit that was here.
  assert.equal((await c.admin('GET', 'budgets/b/status')).spent, '0.05');
  await told.stop();
  const ctl = c.spawnCtl('events', '--follow', '--since', '0', '-o', 'json');
  let out = '';
  ctl.stdout.on('data', (d) => { out += d; });
  await c.until('the follower says so', async () => out.includes('\n'));
  assert.equal(JSON.parse(out.split('\n')[0]).overrun, told.seen[0].overrun);
  ctl.kill();
  // A node that stops ends its streams.
  const open = await follow(c, c.nodes[0], 0);
  await c.until('what was kept comes', async () => open.seen.length > 0);
  assert.deepEqual(await c.kill(c.nodes[0], 'SIGTERM'), { code: 0, signal: null }, c.logs());
  await open.stop();
});

test('a webhook is told every event, signed, in order, again until it takes it, and by the next leader', { timeout: 180000 }, async (t) => {
  const secret = 'whsec-of-the-test';
  const sink = await Receiver.start(secret);
  t.after(() => sink.stop());
  const { c } = await world(t, { nodes: 3, resources: [
    budget('before', { team: 'a' }, 1000, { alerts: [1] }),
    budget('b', { team: 'a' }, 0.1, { alerts: [5, 10, 20, 50] }), budget('s', { team: 'a' }, 0.001, { mode: 'soft' })] });
  await c.apply({ kind: 'webhook', name: 'w', spec: { url: `${sink.url}/hook/x`, secret: { value: secret }, events: ['budget.alert', 'budget.overrun'] } });
  const shown = await c.admin('GET', 'webhooks/w');
  assert.match(shown.spec.secret.value, /^sealed:[0-9a-f]{8}$/);
  await c.apply({ kind: 'webhook', name: 'w', spec: shown.spec }); // As `export` and `apply` do: nothing changes.
  assert.equal((await c.admin('GET', 'webhooks/w')).revision, shown.revision);
  const { secret: key } = await c.key({ team: 'a' });
  for (const n of c.nodes) await known(c, key, n);
  const spend = async (times, n) => { for (let i = 0; i < times; i++) assert.equal((await ask(c, key, {}, {}, n)).status, 200); };
  // Two failures of different kinds, then it is taken; the soft budget's event is not wanted.
  sink.answer = () => (sink.got.length < 2 ? [500, 0][sink.got.length] : 204);
  await spend(6, c.nodes[0]);
  await c.until('it is taken', async () => sink.taken().length === 1);
  assert.deepEqual(sink.got.map((g) => g.status), [500, 0, 204]);
  assert.equal(new Set(sink.got.map((g) => g.id)).size, 1);
  assert.deepEqual([sink.got[0].type, sink.got[0].body.type, sink.got[0].body.budget, sink.got[0].body.threshold], ['budget.alert', 'budget.alert', 'b', 5]);
  const done = await c.until('that is known', async () => {
    const s = await c.admin('GET', 'webhooks/w/status');
    return String(s.told) === sink.got[0].id ? s : null;
  });
  assert.ok(Number(done.newest) >= Number(done.told));
  // A redirect is not followed. The leader dies while the event waits; the next one tells it.
  sink.answer = () => 302;
  await spend(5, c.nodes[0]);
  await c.until('it is tried', async () => sink.got.length >= 4);
  const leader = await c.leader();
  const other = c.nodes.find((n) => n !== leader);
  await c.kill(leader);
  sink.answer = () => 204;
  await c.until('the next leader tells it', async () => sink.taken().length >= 2);
  await c.until('budgets work', async () => (await ask(c, key, {}, {}, other)).status === 200);
  await spend(40, other);
  await c.until('the rest is told', async () => sink.taken().some((g) => g.body.threshold === 50));
  const order = sink.taken().map((g) => Number(g.id));
  assert.deepEqual(order, [...order].sort((a, b) => a - b)); // In order; perhaps one of them twice.
  assert.deepEqual([...new Set(sink.taken().map((g) => g.body.threshold))], [5, 10, 20, 50]);
  const events = (await c.admin('GET', 'events?follow=false', undefined, other)).items;
  for (const g of sink.got) {
    assert.ok(g.signed && g.url === '/hook/x' && /^[0-9a-f]{32}$/.test(g.cluster), JSON.stringify(g));
    assert.deepEqual(g.body, events.find((e) => e.id === g.id));
  }
  assert.equal(sink.got.filter((g) => g.url !== '/hook/x').length, 0);
  for (const n of c.nodes) assert.doesNotMatch(fs.readFileSync(path.join(c.dir, `${n.name}.log`), 'utf8'), /whsec/);
  for (const n of c.nodes.filter((x) => x.process)) assert.deepEqual(await c.kill(n, 'SIGTERM'), { code: 0, signal: null }, c.logs());
});

test('presumed credit of a node that is gone is resolved by its real figure, for the budget that is named', { skip: long, timeout: 180000 }, async (t) => {
  const { c, bill } = await world(t, { nodes: 3, resources: [budget('b', { team: 'a' }, 1), budget('other', { team: 'a' }, 1)] });
  const { secret } = await c.key({ team: 'a' });
  const leader = await c.leader();
  const gone = c.nodes.find((n) => n !== leader);
  for (const n of c.nodes) await known(c, secret, n);
  for (let i = 0; i < 5; i++) assert.equal((await ask(c, secret, {}, {}, gone)).status, 200);
  await c.until('it is settled', async () => (await c.admin('GET', 'budgets/b/status', undefined, leader)).spent === '0.005');
  const args = (...more) => ['budget', 'resolve', 'b', '--node', gone.name, '--reason', 'records', ...more];
  assert.match((await c.ctl(...args('--i-know'))).err, /has no presumed spending to resolve/);
  await c.kill(gone);
  const before = await c.until('it is fenced', async () => {
    const s = await c.admin('GET', 'budgets/other/status', undefined, leader);
    return Number(s.presumed) > 0 ? s : null;
  }, 90000);
  for (const [why, ...bad] of [[/--reason/, 'budget', 'resolve', 'b', '--node', gone.name, '--i-know'], [/--i-know/, ...args()], [/--node is required/, 'budget', 'resolve', 'b', '--i-know', '--reason', 'r']]) {
    const r = await c.ctl(...bad);
    assert.equal(r.code, 2, r.err);
    assert.match(r.err, why);
  }
  assert.match((await c.ctl(...args('--i-know', '--actual', '2usd'))).err, /the actual amount exceeds the presumed spending/);
  assert.match((await c.ctl('budget', 'resolve', 'none', '--node', gone.name, '--reason', 'r', '--i-know')).err, /Budget none not found/);
  for (let i = 0; i < 2; i++) { // The same key: once.
    const r = await c.ctl(...args('--i-know', '--actual', '0.001usd', '--key', 'ticket-1'));
    assert.equal(r.code, 0, r.err);
  }
  const after = await c.admin('GET', 'budgets/b/status', undefined, leader);
  assert.deepEqual([after.spent, after.presumed], ['0.006', '0']);
  assert.match((await c.ctl(...args('--i-know', '--actual', '0.0001usd'))).err, /no presumed spending.*refund the difference/);
  assert.equal((await c.admin('GET', 'budgets/other/status', undefined, leader)).presumed, before.presumed);
  const audit = (await c.admin('GET', 'audit', undefined, leader)).changes.findLast((a) => a.reason);
  assert.deepEqual([audit.what, audit.budget, audit.amount, audit.reason], ['resolve', 'b', '0.001', 'records']);
  const rest = ['budget', 'resolve', '--node', gone.name, '--reason', 'r', '--i-know']; // All that are left.
  assert.match((await c.ctl(...rest, '--key', 'ticket-2')).err, /need a budget name/);
  assert.equal((await c.ctl(...rest)).out, `budget other: ${gone.name} resolved\n`);
  assert.equal((await c.ctl(...rest)).out, `no budget has presumed spending of node ${gone.name}\n`);
  const whole = await c.admin('GET', 'budgets/other/status', undefined, leader);
  assert.ok(Number(whole.spent) > 0.005 && Number(whole.presumed) === 0);
  assert.equal(bill.billed, 5n * USD / 1000n);
});

test('a webhook with an authority of its own is told over TLS, and not without it', { timeout: 120000 }, async (t) => {
  const { c } = await world(t, { resources: [budget('b', { team: 'a' }, 1, { alerts: [1] })] });
  const file = (name) => fs.readFileSync(path.join(c.dir, name));
  const sink = await Receiver.start('s', { key: file('n1.key'), cert: file('n1.pem') });
  t.after(() => sink.stop());
  const hook = (more) => c.apply({ kind: 'webhook', name: 'w', spec: { url: sink.url, secret: { value: 's' }, ...more } });
  const log = () => file('n1.log').toString();
  const { secret } = await c.key({ team: 'a' });
  await known(c, secret);
  await hook({});
  for (let i = 0; i < 12; i++) await ask(c, secret);
  await c.until('the unknown authority is refused', async () => /delivery failed.*certificate/.test(log()));
  assert.equal(sink.got.length, 0);
  // From the second feature level on: a moment after the first start.
  await c.until('it is taken', async () => hook({ ca: path.join(c.dir, 'ca.pem') }).then(() => true, (e) => { assert.match(e.message, /spec\.ca: not before/); return false; }));
  const [one] = await c.until('it is told', async () => sink.taken().length > 0 && sink.taken());
  assert.deepEqual([one.type, one.signed], ['budget.alert', true]);
  await hook({ ca: '/nowhere.pem' });
  await c.until('the reason is told', async () => /a webhook cannot be used.*nowhere\.pem/.test(log()));
});

test('a webhook reaches no private address by a name, unless it may; a node stops while one hangs', { timeout: 120000 }, async (t) => {
  const sink = await Receiver.start('s');
  t.after(() => sink.stop());
  const { c } = await world(t, { resources: [budget('b', { team: 'a' }, 1, { alerts: [1] })] });
  const { secret } = await c.key({ team: 'a' });
  await known(c, secret);
  const name = os.hostname();
  const address = await dns.lookup(name).then((a) => a.address, () => '');
  const privately = /^(127|10|192\.168|172\.(1[6-9]|2\d|3[01]))\./.test(address);
  const hook = (more) => ({ kind: 'webhook', name: 'w', spec: { url: `http://${privately ? name : '127.0.0.1'}:${sink.port}`, secret: { value: 's' }, ...more } });
  await c.apply(hook({}));
  for (let i = 0; i < 12; i++) await ask(c, secret);
  if (privately) {
    const log = () => fs.readFileSync(path.join(c.dir, 'n1.log'), 'utf8');
    await c.until('it is refused', async () => log().includes('a webhook delivery failed'));
    assert.equal(sink.got.length, 0);
    await c.apply(hook({ allow_private: true }));
  }
  await c.until('it is told', async () => sink.taken().length === 1);
  // One that does not answer: the node does not wait for it.
  const mute = net.createServer(() => {});
  await new Promise((ok) => mute.listen(0, '127.0.0.1', ok));
  t.after(() => mute.close());
  const asked = new Promise((ok) => mute.once('connection', ok));
  await c.apply({ kind: 'webhook', name: 'mute', spec: { url: `http://127.0.0.1:${mute.address().port}`, secret: { value: 's' } } });
  await c.apply(budget('b', { team: 'a' }, 1, { alerts: [1, 2] }));
  for (let i = 0; i < 12; i++) await ask(c, secret);
  await asked;
  assert.deepEqual(await c.kill(c.nodes[0], 'SIGTERM'), { code: 0, signal: null }, c.logs());
});
