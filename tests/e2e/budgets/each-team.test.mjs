// Forty teams are not forty copies: `each: team` and its exceptions, lists in `match`, YAML anchors, and what `diff` reports.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test, { after } from 'node:test';
import { addEachTeam, checkEachTeam } from '../../fixtures/sample-each-team.mjs';
import { allFeatures, closeConnections, send } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { provider } from '../lib/provider.mjs';

const c = await Cluster.start({ nodes: 1 }), [node] = c.nodes;
after(async () => { closeConnections(); await c.stop(); });
await allFeatures(c);

const team = (name, org) => ({ kind: 'team', name, spec: { org } });
const budget = (name, spec) => ({ kind: 'budget', name, spec: { unit: 'requests', window: { every: 'once' }, ...spec } });
const status = (name) => c.admin('GET', `budgets/${encodeURIComponent(name)}/status`);
const keyOf = async (name) => (await c.key({ team: name })).secret;
const ask = (secret, model = 'sim/echo', content = 'Hi') => send(node, secret, 'POST', '/v1/chat/completions',
  { model, max_tokens: 5, messages: [{ role: 'user', content }] });

// Returns how many requests are served before the first refusal.
async function served(secret, model, most = 9) {
  for (let n = 0; n < most; n++) {
    const r = await ask(secret, model);
    if (r.status === 200) continue;
    assert.equal(r.status, 429, JSON.stringify(r.body));
    return n;
  }
  return most;
}

async function run(command, text, ...flags) {
  const file = path.join(c.dir, 'plan.yaml');
  fs.writeFileSync(file, text);
  const r = await c.ctl(command, '-f', file, ...flags);
  return { ...r, lines: r.err.replaceAll(`${c.dir}/`, '').trim().split('\n') };
}

test('each team has its own budget, which comes and goes with the team and follows its exception', async () => {
  const teams = (exceptions) => budget('teams', { match: { org: 'eng' }, each: 'team', limit: 2, exceptions });
  await c.apply(teams({ search: { limit: '4 requests' } }), { kind: 'org', name: 'eng', spec: {} }, team('search', 'eng'), team('ads', 'eng'), team('legal'));
  assert.deepEqual([(await status('teams/search')).limit, (await status('teams/ads')).limit], ['4', '2']);
  const [search, ads, legal] = [await keyOf('search'), await keyOf('ads'), await keyOf('legal')];
  assert.deepEqual([await served(search), await served(ads), await served(legal)], [4, 2, 9]);
  const { body } = await send(node, search, 'GET', '/v1/quorate/quota');
  assert.deepEqual(body.budgets.map((b) => [b.name, b.scope, b.limit]), [['teams/search', 'org eng, team search', '4']]);

  await c.apply(teams({ ads: { limit: 5 } }), team('legal', 'eng'), team('search'));
  // The node refuses an exhausted budget by the leader's last answer, until the next one comes. This takes one of the three.
  await c.until('the node knows the higher limit', async () => (await ask(ads)).status === 200);
  assert.deepEqual([await served(search), await served(ads), await served(legal)], [9, 2, 2]);
  await c.admin('POST', 'budgets/teams/override', { all: true, limit: '3', until: '2100-01-01T00:00:00Z', reason: 'launch' });
  assert.deepEqual([(await status('teams/ads')).limit, (await status('teams/legal')).limit], ['5', '3']);

  await assert.rejects(c.apply(teams({ search: { limit: 5 } })), /the team search is not in the org eng/);
  await assert.rejects(c.apply(teams({ serch: { limit: 5 } })), /refers to team serch, which does not exist/);
  await assert.rejects(c.apply(teams({ ads: { limit: 'much' } })), /spec\.exceptions\.ads\.limit: expected/);
  await assert.rejects(c.apply(teams({ ads: { unit: 'usd' } })), /spec\.exceptions\.ads\.unit: cannot differ between teams/);
  await assert.rejects(c.apply(budget('x', { match: { org: 'eng' }, limit: 1, exceptions: { ads: { limit: 2 } } })), /only with `each: team`/);
  await assert.rejects(c.apply(budget('x', { each: 'user', limit: 1 })), /spec\.match: required/);
});

test('without a match it covers every team, with what a shared budget has spent, and no key without a team', async () => {
  await c.apply(team('one'), team('two'), budget('all', { match: { team: ['one', 'two'] }, limit: 3 }));
  const [one, two, none] = [await keyOf('one'), await keyOf('two'), await keyOf()];
  assert.equal(await served(one, undefined, 2), 2);
  await c.until('usage has both', async () => (await c.admin('GET', 'usage?group_by=team')).rows.some((r) => r.team === 'one' && r.requests === 2));
  await c.apply(budget('all', { match: {}, each: 'team', limit: 3 }));
  await c.until('the spending has moved', async () => (await status('all/one')).spent === '2');
  assert.deepEqual([await served(one), await served(two), await served(none)], [1, 3, 9]);
  await c.admin('DELETE', 'budgets/all');
});

test('a rate limit for each team has exceptions too', async () => {
  await c.apply(team('slow'), team('fast'), { kind: 'limit', name: 'rates',
    spec: { match: { team: ['slow', 'fast'] }, each: 'team', requests_per_day: 1, exceptions: { fast: { requests_per_day: 1000 } } } });
  assert.deepEqual([await served(await keyOf('slow')), await served(await keyOf('fast'))], [1, 9]);
});

test('a list matches each of its teams, models and providers, and nothing else', async (t) => {
  const vendor = await provider(t, { '/chat/completions': () => ({ id: 'c', object: 'chat.completion', model: 'm',
    usage: { prompt_tokens: 1, completion_tokens: 1 }, choices: [{ index: 0, finish_reason: 'stop', message: { role: 'assistant', content: 'Hi' } }] }) });
  const many = Array.from({ length: 40 }, (_, i) => `listed-${i + 10}`), match = { team: many, provider: ['p1', 'p2'], model: ['big*', 'p2/huge'] };
  await c.apply(...[...many, 'listed-1'].map((name) => team(name)), budget('shared', { match, limit: 4 }),
    ...['p1', 'p2', 'p'].map((name) => ({ kind: 'provider', name, spec: { dialect: 'openai', base_url: `${vendor.url}/v1` } })),
    { kind: 'guardrail', name: 'listed', spec: { match, checks: [{ type: 'regex', deny: ['forbidden'] }] } },
    { kind: 'limit', name: 'listed', spec: { match: { team: many, model: ['rare', 'odd'] }, requests_per_day: 1, annotations: { a: 'b' } } });
  const [first, last, outside] = [await keyOf(many[0]), await keyOf(many[39]), await keyOf('listed-1')];
  const cases = [[last, 'p2/huge'], [first, 'p1/huge'], [first, 'p/big'], [outside, 'p1/big']];
  const statuses = (content) => Promise.all(cases.map(async ([key, model]) => (await ask(key, model, content)).status));
  assert.deepEqual(await statuses('forbidden'), [403, 200, 200, 200]);
  assert.deepEqual([await served(first, 'p1/big-1', 3), await served(last, 'p2/huge')], [3, 1]);
  assert.deepEqual(await statuses(), [429, 200, 200, 200]);
  assert.deepEqual([await served(first, 'p/odd'), await served(last, 'p/rare')], [1, 0]);

  // What the other teams spend, and their names, are not the client's business.
  const { body } = await send(node, first, 'GET', '/v1/quorate/quota');
  assert.deepEqual(body.budgets.map((b) => [b.scope.split(',')[0], b.limit]), [['several teams', null]]);
  await assert.rejects(c.admin('DELETE', 'teams/listed-20'), /budget shared/);
  for (const [wrong, says] of [[{ team: [] }, /a list of 1 to 500/], [{ team: ['one', 'one'] }, /team\.1: one is listed twice/],
    [{ model: ['a,b'] }, /without a comma/], [{ team: ['one', 'two'], org: 'eng' }, /cannot be combined/], [{ provider: ['p', 'q'] }, /provider q, which/]]) {
    await assert.rejects(c.apply(budget('x', { match: wrong, limit: 1 })), says);
  }
  assert.equal((await c.ctl('set', 'budget', 'shared', 'match.team=[one, two]', 'match.provider=[p]')).code, 0);
  assert.deepEqual((await c.admin('GET', 'budgets/shared')).spec.match, { ...match, team: ['one', 'two'], provider: 'p' });
});

test("a team's admin reads the team's own part, and sets up neither", async () => {
  const { secret } = await c.admin('POST', 'tokens', { name: 'lead', role: 'team', team: 'ads' });
  const as = async (method, where, body) => {
    const r = await fetch(`http://127.0.0.1:${node.admin}/admin/v1/${where}`, { method, headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify(body) });
    return { status: r.status, ...await r.json() };
  };
  assert.equal((await as('GET', 'budgets/teams%2Fads/status')).limit, '5');
  for (const where of ['teams%2Flegal/status', 'teams/values', 'teams']) assert.equal((await as('GET', `budgets/${where}`)).status, 404, where);
  for (const query of ['', '?each=true']) assert.deepEqual((await as('GET', `status/budgets${query}`)).items.map((b) => b.name), ['teams/ads']);
  for (const spec of [{ match: { team: 'ads' }, each: 'team' }, { match: { team: ['ads', 'legal'] }, each: 'user' }]) {
    assert.match((await as('PUT', 'budgets/mine', budget('mine', { ...spec, limit: 1 }).spec)).error.message, /Only an admin can set `each: team`/);
  }
});

test("a team's webhook is the audience of an alert on a budget for each team", async () => {
  const warnings = async (name) => (await c.apply({ kind: 'alert', name: 'half', spec: { budget: 'teams', thresholds: [50] } },
    { kind: 'webhook', name: 'own', spec: { url: `${c.gatewayUrl(node)}/hook`, secret: { value: 'signs-the-events' }, team: name, names: 'teams/*' } })).warnings?.join() ?? '';
  assert.match(await warnings('one'), /nobody is notified/);
  await warnings('ads');
  assert.deepEqual((await c.admin('GET', 'status/alerts')).warnings, []);
  for (const where of ['alerts/half', 'webhooks/own']) await c.admin('DELETE', where);
});

test('a list of resources can use anchors, and a bomb is refused', async () => {
  const r = await run('apply', `- &first {kind: team, name: anchor-a, spec: &spec {org: eng}}
- {<<: *first, name: anchor-b}
- {kind: team, name: anchor-c, spec: {<<: *spec, blocked: yes}}\n`);
  assert.equal(r.code, 0, r.err);
  assert.equal((await status('teams/anchor-b')).stated_limit, '2');
  const { spec } = await c.admin('GET', 'teams/anchor-c');
  assert.deepEqual([spec.org, spec.blocked], ['eng', true]);
  assert.match((await run('diff', 'kind: team\nname: a\nspec: &a {}\n---\nkind: team\nname: b\nspec: *a\n')).err, /plan\.yaml:7: .*write the resources as one list/);
  const bomb = Array.from({ length: 40 }, (_, i) => `- &a${i + 1} [*a${i}, *a${i}]\n`).join('');
  assert.match((await run('diff', `- &a0 x\n${bomb}`)).err, /expand to more than/);
});

test('diff reports all errors at once, each with its line, and blames nothing for a faulty team', async () => {
  const valid = 'unit: usd, limit: 1, window: {every: day}';
  const missing = `- {kind: budget, name: c, spec: {match: {team: [nosuch, nor]}, ${valid}}}\n- {kind: key, name: d, spec: {team: neither}}\n`;
  const places = (r) => r.lines.map((line) => /plan\.yaml:(\d+: (?:.*team \w+,|[^:]*: [^:]*))/.exec(line)?.[1] ?? line);
  assert.deepEqual(places(await run('diff', `- {kind: team, name: a, spec: {colour: red}}
- {kind: key, name: fine, spec: {team: a}}
- kind: budget
  name: b
  spec:
    match: {team: a}
    unit: euro
    limit: much
    window: {every: day}\n${missing}`)), ['1: team a: spec.colour', '7: budget b: spec.unit', '8: budget b: spec.limit',
    '10: budget c: it refers to team nosuch,', '10: budget c: it refers to team nor,', '11: key d: it refers to team neither,']);
  assert.equal((await run('diff', missing)).lines.length, 3);
  const r = await run('diff', `- {kind: taem, name: a}\n${'- {kind: team, name: b}\n'.repeat(3)}- {kind: team}\n`);
  assert.deepEqual([r.code, r.lines.map((line) => line.split(':')[2])], [1, ['1', '3', '4', '5']]);
});

test('diff says when a limit exceeds the one above it, whichever of the two changes', async () => {
  const month = (name, spec) => `- ${JSON.stringify(budget(name, { unit: 'usd', window: { every: 'month' }, ...spec }))}\n`;
  const exceeding = (r) => [...r.err.matchAll(/budget (\S+): its limit of (\d+) usd exceeds the (\d+) of the budget ([^,]+)/g)].map((m) => m.slice(1).join(' '));
  const department = (limit) => month('dept', { match: { org: 'eng' }, limit });
  const below = month('per-team', { match: { org: 'eng' }, each: 'team', limit: 2000, exceptions: { ads: { limit: 25000 } } })
    + month('people', { match: { team: 'legal' }, each: 'user', limit: 3000 }) + month('apart', { match: { team: 'one' }, limit: 90000 });
  assert.deepEqual(exceeding(await run('diff', department(20000) + below)), ['per-team/ads 25000 20000 dept', 'people 3000 2000 per-team/legal']);
  await run('apply', department(30000) + below);
  assert.deepEqual(exceeding(await run('diff', department(21000))), ['per-team/ads 25000 21000 dept']);
});

test("a replay judges each team by its exception", async () => {
  await c.apply(team('large'), team('small'));
  for (const name of ['large', 'small']) assert.equal(await served(await keyOf(name), undefined, 4), 4);
  await c.until('all are recorded', async () => (await c.admin('POST', 'query', { from: 'requests', filter: 'team=(large,small)' })).items.length === 8);
  const match = { team: ['large', 'small'] };
  for (const rule of [budget('tried', { match, each: 'team', limit: 1, window: { every: 'rolling 24h' }, exceptions: { large: { limit: 99 } } }),
    { kind: 'limit', name: 'tried', spec: { match, each: 'team', requests_per_day: 1, exceptions: { large: { requests_per_day: 9999 } } } }]) {
    const { out } = await run('diff', JSON.stringify(rule), '--replay', '1h');
    assert.match(out, /tried\/small +would have refused (about )?3 /);
    assert.doesNotMatch(out, /tried\/large/);
  }
});

test('the CLI needs no scope beside --each team', async () => {
  const r = await c.ctl('budget', 'create', 'everyone', '--each', 'team', '--budget', '5usd/week');
  assert.equal(r.code, 0, r.err);
  assert.equal((await status('everyone/large')).limit, '5');
});

test('the CLI lists the teams of a budget in a pipe too, and refuses a team that does not exist', async () => {
  await c.apply(team('bare'), budget('pair', { match: { team: ['one', 'two'] }, each: 'team', limit: 7 }));
  await c.admin('DELETE', 'budgets/everyone');
  assert.match((await c.ctl('budget', 'status', 'pair')).out, /^NAME .*\npair\/one .*\npair\/two .*\n$/);
  assert.deepEqual(JSON.parse((await c.ctl('budget', 'status', 'pair', '-o', 'json')).out).map((b) => b.name), ['pair/one', 'pair/two']);
  for (const verb of ['status', 'history']) {
    const r = await c.ctl('budget', verb, '--team', 'nosuch');
    assert.deepEqual([r.code, r.out], [1, '']);
    assert.match(r.err, /The team nosuch does not exist/);
    assert.equal((await c.ctl('budget', verb, '--team', 'bare')).code, 0);
  }
});

test('the stored sample of these rules', async () => {
  await addEachTeam(c);
  await checkEachTeam(c);
});
