// Ajv validates real responses against the node's own OpenAPI description, in which no object may have further members.
import assert from 'node:assert/strict';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { provider } from '../lib/provider.mjs';
import { sampleName, sampleSpecs } from '../lib/sample-specs.mjs';
import { validator } from '../lib/schemas/validator.mjs';

// The published objects are open, so that a generated client accepts the members of later versions.
const closed = (api) => JSON.parse(JSON.stringify(api).replaceAll('"#/components/', '"api#/components/'),
  (_, v) => v?.type === 'object' && Object.keys(v.properties ?? {}).length > 0 ? { ...v, additionalProperties: false } : v);

test('responses match their schemas', async (t) => {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  const api = closed(await cluster.admin('GET', 'openapi.json'));
  const ajv = validator({ allErrors: true });
  ajv.addSchema({ components: api.components }, 'api');
  const problems = (schema, json) => ajv.validate(schema, json) ? [] : ajv.errors.map((e) => `${e.instancePath} ${e.message} ${JSON.stringify(e.params)}`);
  const schemaOf = (route) => api.paths[`/admin/v1/${route}`].get.responses['2XX'].content['application/json'].schema;
  // A name in braces is the value of the path's parameter.
  async function get(where, token = cluster.token) {
    const response = await fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/${where.replace(/[{}]/g, '')}`,
      { headers: { authorization: `Bearer ${token}` } });
    const json = await response.json(), route = where.split('?')[0].replace(/{.*}/, '{name}');
    const wrong = problems(response.ok ? schemaOf(route) : api.components.schemas.Error, json);
    return { json, status: response.status, wrong: wrong.map((problem) => `${where}: ${problem}`) };
  }
  const { kinds } = await cluster.admin('GET', 'schema');
  const lists = [
    ...kinds.map(({ name }) => [`${name}s`]), ['keys?creator=true'], ['teams?quotas=true'],
    ['status/budgets'], ['status/budgets?each=true'], ['budgets/{people}/values'], ['status/limits'], ['status/limits?each=true'],
    ['status/coverage'], ['status/alerts'], ['status/expiring_keys'], ['status/providers'], ['status/backups'], ['status/teams'],
    ['credit'], ['credit/accounts?budget=wallet'], ['credit/entries?budget=wallet'], ['budget_requests'], ['quotas'],
    ['health'], ['incidents?all=true'], ['tokens'], ['events?follow=false'], ['audit', 'changes'], ['audit?access=true', 'changes'],
    ['requests'], ['requests?content=true&errors=true'], ['usage', 'rows'], ['usage?by=org,team,key,user,tag.app&total=true', 'rows'],
    ['usage?by=provider,model,node,day&sort=-cost_usd', 'rows'], ['cluster', 'members'], ['cluster', 'gateways'],
    ['applies?team=lab', 'budgets'], ['applies?key=app&user=ada', 'limits'],
  ];

  await t.test('in a new cluster, also for errors', async () => {
    const all = await Promise.all(lists.map(([where]) => get(where)));
    const refused = [await get('teams?limit=0'), await get('events?follow=false&after=x'), await get('teams', 'wrong'), await get('teams/{none}')];
    assert.deepEqual(refused.map((r) => r.status), [400, 400, 401, 404]);
    assert.deepEqual([...all, ...refused].flatMap((r) => r.wrong), []);
  });

  await t.test('with something in every list, in pages, and for a team', async () => {
    const { url } = await provider(t, { '/chat': () => ({ status: 500, body: { error: { message: 'down' } } }) }), samples = sampleSpecs(url, cluster.dir);
    const resource = (kind, name, spec) => ({ kind, name, spec }), team = 'lab';
    const budget = (name, spec) => resource('budget', name, { match: { team }, unit: 'usd', limit: 5, window: { every: 'month' }, ...spec });
    await cluster.apply(resource('team', team, { record_content: true }));
    for (const { name: kind } of kinds) await cluster.admin('PUT', `${kind}s/${sampleName(kind)}`, samples[kind] ?? {});
    await cluster.admin('PATCH', 'guardrails/sample', { match: { team: 'sample' } });
    await cluster.admin('PATCH', 'authorizers/sample', { match: null, key: 'sample' });
    await cluster.apply(budget('people', { each: 'user' }), budget('few', { unit: 'requests', limit: 1, mode: 'soft', alerts: [50] }),
      resource('budget', 'wallet', { match: { team }, each: 'user', prepaid: true, low_balance: 10 }),
      resource('limit', 'each', { match: { team }, each: 'user', requests_per_minute: 1000 }),
      resource('alert', 'half', { budget: 'few', thresholds: [50] }),
      resource('alert', 'busy', { measure: 'count', above: 0, group_by: 'team', every: '1s', window: '1h' }),
      resource('provider', 'locked', { dialect: 'openai', base_url: url, api_key: { value: 'hidden-credential' } }),
      resource('route', 'chat', { targets: [{ provider: 'locked', model: 'any' }], fallbacks: [{ provider: 'sim', model: 'echo' }] }));
    await cluster.admin('POST', 'credit/entries', { type: 'top_up', budget: 'wallet', customer: 'ada', amount: '5', id: 'first' });
    await cluster.admin('POST', 'budgets/few/override', { limit: '2', until: '2099-01-01T00:00:00Z', reason: 'launch' });
    await cluster.admin('POST', 'budgets/few/grant', { amount: '+1', reason: 'launch' });
    await cluster.admin('POST', 'budgets/sample/adjust', { amount: '-1', reason: 'invoice' });
    await cluster.admin('PATCH', 'teams/sample', { quotas: { keys: 1 } });
    const { secret: unlimited } = await cluster.key({ team: 'sample' });
    await cluster.key({ name: 'gone', team });
    await cluster.admin('POST', 'keys/gone/revoke', {});
    const { secret } = await cluster.key({ name: 'app', team, expires: '3d' });
    const { secret: lead } = await cluster.admin('POST', 'tokens', { name: 'lead', team });
    const send = (where, token, body, headers) => fetch(where, { method: 'POST', headers: { authorization: `Bearer ${token}`, ...headers }, body: JSON.stringify(body) });
    const asked = await send(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/self/budget_requests`, lead, { budget: 'sample', amount: '1', reason: 'launch' });
    assert.ok(asked.ok, await asked.text());
    await cluster.addGateway('g1');
    const chat = async (model, key = secret) => (await send(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/chat/completions`, key,
      { model, max_tokens: 20, messages: [{ role: 'user', content: 'Hi' }] }, { 'x-quorate-user': 'ada', 'x-quorate-tag-app': 'shop' })).text();
    await chat('no-such-model');
    await cluster.until('there are events of each subject', async () => {
      const answer = await chat('sim/echo') + await chat('chat', unlimited);
      const types = (await cluster.admin('GET', 'events?follow=false')).items.map((e) => e.type);
      for (const type of ['budget.alert', 'incident.opened', 'alert.firing', 'key.expiring']) assert.ok(types.includes(type), `${type}: ${answer}`);
      return true;
    });

    const wrong = [];
    for (const [where, member = 'items'] of lists) {
      const full = await cluster.until(`${where} has ${member}`, async () => {
        const response = await get(where);
        return response.json[member]?.length > 0 && response;
      });
      assert.doesNotMatch(JSON.stringify(full.json), new RegExp(`hidden-credential|${secret}|${lead}`), where);
      wrong.push(...full.wrong, ...(await get(`${where}${where.includes('?') ? '&' : '?'}limit=1`)).wrong, ...(await get(where, lead)).wrong);
    }
    for (const where of ['budgets/{few}/status', 'keys/{gone}?creator=true', 'teams/{lab}?quotas=true', 'routes/{chat}?warnings=true']) {
      const one = await get(where);
      assert.equal(one.status, 200, where);
      wrong.push(...one.wrong);
    }
    assert.deepEqual([...new Set(wrong.map((problem) => problem.replace(/\[\d+\]|[?&]limit=1/g, '')))], []);
  });

  await t.test('a member that is new, missing or of another type is noticed', async () => {
    const [item] = (await get('status/budgets')).json.items;
    for (const change of [{ novel: 1 }, { spent: undefined }, { spent: 1 }, { spent: 'much' }, { resets_at: 'tomorrow' }, { mode: 'strict' }]) {
      assert.notDeepEqual(problems(schemaOf('status/budgets'), JSON.parse(JSON.stringify({ items: [{ ...item, ...change }] }))), [], JSON.stringify(change));
    }
  });
});
