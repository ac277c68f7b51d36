// A resource is the same whichever way it was made, and a file moves neither a budget's window nor a team's protect_records.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { allFeatures } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { managedCluster } from '../lib/managed-keys.mjs';
import { keyIsKnown, post } from '../lib/records.mjs';

const ZONE = 'Asia/Tokyo', CARD = '4111 1111 1111 1111';
const reporting = (zone) => ({ kind: 'setting', name: 'reporting', spec: { time_zone: zone } });
const budget = (name, window, more) => ({ kind: 'budget', name, spec: { match: { user: name }, unit: 'usd', limit: 5, window, ...more } });

function toolsOf(c) {
  const save = (name, text) => {
    fs.writeFileSync(path.join(c.dir, name), text);
    return path.join(c.dir, name);
  };
  const ctl = async (...args) => {
    const { code, out, err } = await c.ctl(...args);
    assert.equal(code, 0, `${args.join(' ')}: ${out}${err}`);
    return out;
  };
  const file = (...resources) => save('cluster.yaml', resources.map((r) => JSON.stringify(r)).join('\n---\n'));
  return { save, ctl, file, specOf: async (where) => (await c.admin('GET', where)).spec };
}

// The value of every field, with the schema's default for those that the spec lacks.
const effective = (fields, spec = {}) => Object.fromEntries(fields.map(({ name, fields: inner, default: otherwise }) =>
  [name, inner ? effective(inner, spec[name]) : String(typeof spec[name] === 'object' ? JSON.stringify(spec[name]) : spec[name] ?? otherwise)]));

test('every way of making a resource gives the same settings', async (t) => {
  const { cluster: c, vendor, ok } = await managedCluster(t, { nodes: 1 }), { save, ctl, file } = toolsOf(c);
  await allFeatures(c);
  await c.apply(reporting(ZONE));
  const specs = (team) => ({
    team: {},
    budget: { match: { team }, unit: 'usd', limit: 5, window: { every: 'day' } },
    limit: { match: { team }, tokens_per_minute: 900 },
    provider: { dialect: 'openai', base_url: vendor.url, allow_private: true, tokens_per_minute: 900 },
    route: { targets: [{ provider: 'vendor', model: 'm' }] },
    mcp_server: { url: `${vendor.url}/mcp` },
  });
  const declared = (name) => Object.entries(specs(name)).map(([kind, spec]) => ({ kind, name, spec }));
  const each = async (name, write) => {
    for (const resource of declared(name)) await write(resource);
  };
  const assigned = (spec) => Object.entries(spec).map(([field, v]) => `${field}=${typeof v === 'object' ? JSON.stringify(v) : v}`);
  // Each way has a name of its own, and says which kinds it makes if that is not all of them.
  const ways = {
    file: [(name) => ctl('apply', '-f', file(...declared(name)))],
    apply: [(name) => c.apply(...declared(name))],
    put: [(name) => each(name, ({ kind, spec }) => c.admin('PUT', `${kind}s/${name}`, spec))],
    create: [(name) => each(name, ({ kind, spec }) => ctl('create', kind, name, ...assigned(spec)))],
    shortcut: [async (name) => {
      await ctl('team', 'create', name, '--budget', '5usd/day', '--tpm', '900');
      await ctl('route', 'create', name, '--target', 'vendor/m');
    }, 'team budget limit route'],
    key: [(name) => c.key({ name, budget: { unit: 'usd', limit: 5, window: 'day' }, limit: { tokens_per_minute: 900 } }), 'budget limit'],
    portal: [(name) => ok('/team/new', { team_id: name, team_alias: name, max_budget: 5, budget_duration: '1d', tpm_limit: 900 }), 'team budget limit'],
    import: [async (name) => {
      const config = { model_list: [{ model_name: name, litellm_params: { model: 'openai/gpt-4o', api_base: vendor.url, api_key: 'unused' } }] };
      const dump = `COPY public."LiteLLM_TeamTable" (team_id, team_alias, max_budget, budget_duration, tpm_limit) FROM stdin;\nt1\t${name}\t5\t1d\t900\n\\.\n`;
      const { out } = await c.ctlOffline('import', 'litellm', save('config.yaml', JSON.stringify(config)), '--db', save('dump.sql', dump));
      await ctl('apply', '-f', save('imported.yaml', out));
    }, 'team budget limit route'],
  };
  const { kinds } = await c.admin('GET', 'schema'), all = Object.keys(specs('')).join(' ');
  const list = async (kind) => (await c.admin('GET', `${kind}s`)).items;
  for (const [way, [make, made = all]] of Object.entries(ways)) {
    const before = Object.fromEntries(await Promise.all(made.split(' ').map(async (kind) => [kind, (await list(kind)).map(({ name }) => name)])));
    await make(`by-${way}`);
    for (const [kind, names] of Object.entries(before)) {
      const added = (await list(kind)).filter(({ name }) => !names.includes(name));
      // What a resource covers and where it came from are no settings.
      const fields = kinds.find(({ name }) => name === kind).fields.filter(({ name }) => !/^(match|models|targets|annotations)$/.test(name));
      const expected = { ...specs('')[kind], ...kind === 'budget' && { window: { every: 'day', tz: ZONE } } };
      assert.equal(added.length, 1, `${way}: ${kind}`);
      assert.deepEqual({ way, kind, ...effective(fields, added[0].spec) }, { way, kind, ...effective(fields, expected) });
      if (!/portal|import/.test(way)) assert.deepEqual(Object.keys(added[0].spec).sort(), Object.keys(expected).sort(), `${way}: ${kind}`);
    }
  }
  await ok('/team/update', { team_id: 'by-portal', budget_duration: '1mo' });
  assert.deepEqual((await list('budget')).filter(({ spec }) => spec.window.every === 'month').map(({ spec }) => spec.window.tz), [ZONE]);
});

test('a budget gets the reporting zone once, and no file moves its window', async (t) => {
  const c = await Cluster.start({ nodes: 1 }), { ctl, file, specOf } = toolsOf(c);
  t.after(() => c.stop());
  const zones = (...names) => Promise.all(names.map(async (name) => (await specOf(`budgets/${name}`)).window.tz));
  await c.apply(budget('early', 'day'), budget('later', 'once'));
  const resources = [budget('early', 'day'), budget('new', 'Day'), budget('own', { every: 'day', tz: 'UTC' }), budget('later', 'week'),
    budget('sliding', 'rolling 24h')];
  await ctl('apply', '-f', file(...resources, reporting(ZONE)));
  await c.apply(reporting('Europe/Paris'));
  await ctl('diff', '-f', file(...resources));
  await ctl('apply', '-f', file(...resources));
  assert.deepEqual(await zones('early', 'new', 'own', 'later', 'sliding'), [undefined, ZONE, 'UTC', ZONE, undefined]);
  await c.apply(budget('new', 'month'), budget('later', 'once'));
  assert.deepEqual(await zones('new', 'later'), [ZONE, undefined]);
  await ctl('set', 'budget', 'new', 'window.tz-');
  assert.deepEqual(await zones('new'), [undefined]);
});

test('a repeated import changes a window that has got the reporting zone', async (t) => {
  const c = await Cluster.start({ nodes: 1 }), { save } = toolsOf(c);
  t.after(() => c.stop());
  await c.apply(reporting(ZONE));
  for (const [duration, window, timezone] of [['1d', { every: 'day', tz: ZONE }], ['7d', { every: 'week', tz: ZONE }],
    ['48h', { every: 'rolling 48h' }], ['1d', { every: 'day', tz: ZONE }], ['7d', { every: 'week', tz: 'Europe/Paris' }, 'Europe/Paris']]) {
    const config = save('config.yaml', JSON.stringify({ model_list: [], litellm_settings: { timezone } }));
    const dump = `COPY public."LiteLLM_TeamTable" (team_id, team_alias, max_budget, budget_duration) FROM stdin;\nt1\tshop\t5\t${duration}\n\\.\n`;
    const { code, err } = await c.ctl('import', 'litellm', config, '--db', save('dump.sql', dump), '--apply', '--allow-wider');
    assert.equal(code, 0, err);
    assert.doesNotMatch(err, /keeps what was set here/);
    assert.deepEqual((await c.admin('GET', 'budgets')).items.map(({ spec }) => spec.window), [window], err);
  }
});

test('teams with protect_records: false keep the text of their spans, and guardrails redact it', async (t) => {
  const c = await Cluster.start({ nodes: 1 }), { ctl } = toolsOf(c);
  t.after(() => c.stop());
  const keys = {};
  const addTeam = async (name, spec) => {
    await c.apply({ kind: 'team', name, spec });
    keys[name] = (await c.key({ team: name })).secret;
    await keyIsKnown(c, keys[name]);
  };
  await addTeam('old', { protect_records: false });
  await addTeam('chosen', { protect_records: true });
  await c.apply({ kind: 'guardrail', name: 'pii', spec: { checks: [{ type: 'pii', action: 'redact' }] } });
  const send = async (team, attributes = [{ key: 'input.value', value: { stringValue: `Pay with ${CARD}` } }]) => {
    const [traceId, spanId] = [16, 8].map((n) => randomBytes(n).toString('hex')), now = `${Date.now()}000000`;
    const spans = [{ traceId, spanId, name: 'chat', attributes, startTimeUnixNano: now, endTimeUnixNano: now }];
    await post(c, c.nodes[0], keys[team], '/v1/traces', { resourceSpans: [{ scopeSpans: [{ spans }] }] });
    return c.admin('GET', `traces/${traceId}?with=spans,content`);
  };
  const keepsText = async (team) => {
    const trace = await send(team);
    assert.match(trace.spans[0].input, /^Pay with <CARD_\w+>$/);
    assert.equal(trace.content_dropped, undefined);
  };
  const saysWhy = async (team) => {
    const trace = await send(team), { items: [listed] } = await c.admin('POST', 'query', { from: 'traces', filter: `id=${trace.id}` });
    assert.doesNotMatch(JSON.stringify(trace), /Pay with/);
    for (const text of [trace.content_dropped, trace.spans[0].content_dropped, listed.content_dropped, await ctl('trace', trace.id)]) {
      assert.match(text, /did not have record_content/);
    }
  };
  await addTeam('young', {});
  await keepsText('old');
  await saysWhy('chosen');
  await saysWhy('young');
  assert.equal((await send('young', [])).content_dropped, undefined);
  const stripped = await send('young', [{ key: 'search.query', value: { stringValue: 'my question' } }]);
  assert.doesNotMatch(JSON.stringify(stripped), /my question/);
  assert.match(stripped.content_dropped, /did not have record_content/);
  await ctl('set', 'team', 'old', 'protect_records-');
  await c.caughtUp();
  await saysWhy('old');
});

test('clamp is refused only where it asks for something that cannot happen', async (t) => {
  const c = await Cluster.start({ nodes: 1 }), { ctl, specOf } = toolsOf(c);
  t.after(() => c.stop());
  await c.apply(budget('off', 'day', { mode: 'soft', clamp: false }));
  await assert.rejects(c.apply(budget('on', 'day', { mode: 'soft', clamp: true })), /clamp: only for mode hard/);
  await ctl('team', 'create', 'lab', '--budget', '5usd/day');
  await ctl('set', 'budget', 'lab-day', 'mode=soft');
  await ctl('team', 'create', 'exact', '--budget', '5usd/day', '--no-clamp');
  assert.equal((await specOf('budgets/exact-day')).clamp, false);
});

test('a portal\'s new team is protected although an upgrade has exempted the default team', async (t) => {
  const { cluster: c, ok } = await managedCluster(t, { nodes: 1 }), { ctl } = toolsOf(c);
  await ok('/key/generate', {});
  const teamOf = async (id) => (await c.admin('GET', 'teams')).items.find(({ spec }) => Object.values(spec.annotations ?? {}).includes(id));
  await ctl('set', 'team', (await teamOf('(no team)')).name, 'protect_records=false', 'record_keep=7d');
  await ok('/team/new', { team_id: 'young' });
  const { spec } = await teamOf('young');
  assert.deepEqual([spec.record_keep, spec.protect_records], ['7d', undefined]);
});

test('a file that omits a raised quota keeps it while the team needs it', async (t) => {
  const c = await Cluster.start({ nodes: 1 }), { ctl, file, specOf } = toolsOf(c);
  t.after(() => c.stop());
  const team = (spec) => ({ kind: 'team', name: 'large', spec });
  const quotasAfter = async (spec) => {
    await ctl('apply', '-f', file(team(spec)));
    return (await specOf('teams/large')).quotas;
  };
  await c.apply(team({ quotas: { datasets: 5002, prompts: 6000 } }),
    ...Array.from({ length: 2501 }, (_, i) => ({ kind: 'dataset', name: `d${i}`, spec: { team: 'large', title: `d${i}` } })));
  assert.deepEqual(await quotasAfter({}), { datasets: 5002 });
  assert.deepEqual(await quotasAfter({ quotas: { keys: 3 } }), { datasets: 5002, keys: 3 });
  assert.deepEqual(await quotasAfter({ quotas: { datasets: 10 } }), { datasets: 10 });
  assert.equal(await quotasAfter({}), undefined);
  await quotasAfter({ quotas: { datasets: 5002 } });
  await ctl('set', 'team', 'large', 'quotas-');
  assert.equal((await specOf('teams/large')).quotas, undefined);
});
