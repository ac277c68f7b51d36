// What applies to a team, key or user: the admin API agrees with real requests, and the CLI shows it.
import assert from 'node:assert/strict';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';

const team = (name, spec = {}) => ({ kind: 'team', name, spec });
const budget = (name, match, limit, more) => ({ kind: 'budget', name,
  spec: { match, unit: 'requests', limit, window: { every: 'once' }, ...more } });
const limit = (name, match, n, more) => ({ kind: 'limit', name, spec: { match, requests_per_day: n, ...more } });
const guardrail = (name, match) => ({ kind: 'guardrail', name, spec: { match, checks: [{ type: 'pii', action: 'block' }] } });
const names = (rules) => rules.map(({ name, partial }) => name + (partial ? '?' : ''));

test('what applies', async (t) => {
  const c = await Cluster.start({ nodes: 1 }), ada = 'a+b@x.com';
  t.after(() => c.stop());
  await c.until('all features are on', () => c.apply({ kind: 'org', name: 'acme', spec: {} }, team('free'), team('idle'),
    team('shop', { org: 'acme', models: ['sim/*', 'fast'] }), team('lab'), team('new', { org: 'acme', models: [] }),
    { kind: 'user', name: 'bob', spec: { team: 'shop' } },
    { kind: 'model', name: 'sim/echo', spec: { input_usd_per_mtok: 100, output_usd_per_mtok: 100 } },
    ...['fast', 'slow'].map((name) => ({ kind: 'route', name, spec: { targets: [{ provider: 'sim', model: 'echo' }] } })),
    { kind: 'alert', name: 'lab-errors', spec: { team: 'lab', measure: 'count', above: 100 } }));
  const keys = {};
  for (const spec of [{ name: 'web', team: 'shop' }, { name: 'bobs', team: 'shop', user: 'bob', models: ['fast', 'slow'] },
    { name: 'prod', team: 'shop', pin: { 'tag.env': 'prod' } }, { name: 'labs', team: 'lab' }, { name: 'frees', team: 'free' }]) {
    keys[spec.name] = (await c.key(spec)).secret;
  }
  await c.apply(budget('org', { org: 'acme' }, 900), budget('shop', { team: 'shop' }, 500, { alerts: [80] }),
    budget('soft', { team: 'shop' }, 1, { mode: 'soft' }), budget('users', { team: 'shop' }, 50, { each: 'user' }),
    budget('web', { key: 'web' }, 70), budget('bob', { user: 'bob' }, 60), budget('prod', { team: 'shop', 'tag.env': 'prod' }, 40),
    budget('dev', { team: 'shop', 'tag.env': 'dev' }, 30), budget('fast', { team: 'shop', model: 'fast' }, 80),
    budget('lab', { team: 'lab' }, 2), budget('new', { team: 'new' }, 0),
    limit('shop-rate', { team: 'shop' }, 600), limit('per-key', { org: 'acme' }, 300, { each: 'key' }), limit('lab-rate', { team: 'lab' }, 9),
    guardrail('shop-pii', { team: 'shop' }), guardrail('bob-pii', { user: 'bob' }), guardrail('lab-pii', { team: 'lab' }),
    ...['shop', 'lab'].map((name) => ({ kind: 'alert', name: `${name}-busy`, spec: { filter: `team=${name}`, measure: 'count', above: 1e6 } })));
  await c.apply({ kind: 'alert', name: 'early', spec: { budget: 'shop', thresholds: [50] } });
  const applies = (query) => c.admin('GET', `applies?${new URLSearchParams(query)}`);
  async function chat(key, { user, model = 'fast' } = {}) {
    const r = await fetch(`${c.gatewayUrl(c.nodes[0])}/v1/chat/completions`, { method: 'POST',
      headers: { authorization: `Bearer ${keys[key]}`, ...user && { 'x-quorate-user': user } },
      body: JSON.stringify({ model, max_tokens: 5, messages: [{ role: 'user', content: 'Hi' }] }) });
    await r.text();
    return r.status;
  }

  await t.test('an alert is left out only if its filter requires another team or key', async () => {
    const shown = ['team=free', 'team="free"', 'team=fr*', 'team=(free,lab)', 'team!=lab', 'team=lab or status=500', 'key=web',
      'user="a team=lab b"'];
    const hidden = ['team="lab"', 'team=l*', 'team=lab (status=500 or status=502)'];
    const filters = [...shown, ...hidden];
    await c.apply(...filters.map((filter, i) => ({ kind: 'alert', name: `filter-${i}`, spec: { filter, measure: 'count', above: 1e6 } })));
    assert.deepEqual((await applies({ team: 'free' })).alerts.map(({ filter }) => filter).sort(), shown.sort());
    for (const i of filters.keys()) assert.equal((await c.ctl('delete', 'alert', `filter-${i}`)).code, 0);
  });

  await t.test('a team has its own and inherited rules, tightest first, even without a key', async () => {
    const shop = await applies({ team: 'shop' }), fresh = await applies({ team: 'new' });
    assert.deepEqual(names(shop.budgets), ['shop', 'org', 'dev?', 'prod?', 'fast?', 'users?', 'soft']);
    assert.deepEqual([names(shop.limits), names(shop.guardrails)], [['per-key', 'shop-rate'], ['shop-pii']]);
    assert.deepEqual(shop.alerts.map(({ kind, name, percent }) => [kind, name, percent]),
      [['alert', 'early', 50], ['alert', 'shop-busy', undefined], ['budget', 'shop', 80]]);
    assert.deepEqual([names(fresh.budgets), fresh.refusing, fresh.models], [['new', 'org'], true, { all: false, team: [] }]);
    assert.deepEqual((await applies({ team: 'free' })).models, { all: true });
    assert.deepEqual(names((await applies({ user: 'bob' })).budgets).slice(0, 4), ['users/bob', 'bob', 'shop', 'org']);
    await assert.rejects(applies({ team: 'shpo' }), /404/);
    await assert.rejects(applies({ key: 'web', team: 'lab' }), /404/);
    await assert.rejects(applies({}), /400/);
  });

  await t.test('the rules are those that count a real request', async () => {
    const counts = async () => new Map((await c.admin('GET', 'status/coverage')).items.map((r) => [`${r.kind} ${r.name}`, r.applied]));
    for (const [key, user] of [['web'], ['web', ada], ['web', 'bob'], ['bobs'], ['bobs', ada], ['prod'], ['labs'], ['frees']]) {
      const answer = await applies({ key, ...user && { user } }), before = await counts();
      const expected = ['budget', 'limit', 'guardrail'].flatMap((kind) => answer[`${kind}s`]
        .filter((r) => !r.partial || r.match.model === 'fast').map((r) => `${kind} ${r.name.split('/')[0]}`));
      assert.equal(await chat(key, { user }), 200);
      const counted = [...await counts()].filter(([rule, n]) => n > before.get(rule)).map(([rule]) => rule);
      assert.deepEqual(counted.sort(), expected.sort(), `${key} ${user}`);
    }
    assert.ok(!(await applies({ key: 'prod' })).budgets.some(({ name }) => name === 'dev'), 'its pin rules that tag out');
    assert.deepEqual((await applies({ key: 'bobs' })).models.items.map(({ id }) => id), ['fast']);
    for (const model of ['slow', 'sim/echo']) assert.equal(await chat('bobs', { model }), 403);
    await c.until("a user's spending is found from the name alone", async () =>
      (await applies({ user: ada })).budgets.find(({ each }) => each === 'user')?.spent === '1');
  });

  await t.test('a budget that refuses is reported in the list of teams, until it is raised', async () => {
    assert.deepEqual([await chat('labs'), await chat('labs') === 200], [200, false]);
    await c.until('it refuses', async () => {
      const { refusing, budgets } = await applies({ key: 'labs' });
      return refusing && budgets[0].spent === '2';
    });
    assert.match((await c.ctl('get', 'teams')).out, /^NAME +ORG +REVISION\n/);
    assert.match((await c.ctl('describe', 'key', 'labs')).out, /\nspec\n(\w+: .*\n)+$/);
    const { out } = await c.ctl('get', 'teams', '-o', 'wide');
    assert.match(out, /^NAME +ORG +REVISION +STATUS +SPENT +BUDGET\n/);
    assert.match(out, /^lab +- +\d+ +refusing +2 +2 requests in all$/m);
    assert.match(out, /^free +- +\d+ +active +- +none$/m);
    assert.deepEqual(Object.keys(JSON.parse((await c.ctl('get', 'teams', '-o', 'json')).out)[0]), ['kind', 'name', 'spec', 'revision']);
    assert.match((await c.ctl('describe', 'key', 'labs', '-o', 'wide')).out, /Requests are refused: the budget lab is refusing\.\n\nBUDGET.*\nlab /);
    await c.apply(budget('lab', { team: 'lab' }, 100));
    assert.equal((await c.admin('GET', 'status/teams?team=lab')).items[0].refusing, false);
    const page = await c.admin('GET', 'status/teams?limit=2');
    assert.equal((await c.admin('GET', `status/teams?limit=2&after=${page.next}`)).items[0].name, 'lab');
  });

  await t.test('less left is tighter than a lower limit, and a more used unit goes first', async () => {
    await c.apply(budget('lab-small', { team: 'lab' }, 99), budget('lab-usd', { team: 'lab' }, 1, { unit: 'usd' }));
    assert.deepEqual(names((await applies({ team: 'lab' })).budgets), ['lab', 'lab-small', 'lab-usd']);
  });

  await t.test('an override, a prepaid balance and a blocked team count', async () => {
    await c.apply(team('paid'), team('idle', { blocked: true }),
      { kind: 'budget', name: 'wallet', spec: { match: { team: 'paid' }, each: 'user', unit: 'usd', prepaid: true } });
    const wallet = async () => (await applies({ team: 'paid', user: 'cy' })).budgets.map((b) => [b.name, b.left, b.refusing]);
    assert.deepEqual(await wallet(), [['wallet/cy', '0', true]]);
    await c.admin('POST', 'credit/entries', { type: 'top_up', budget: 'wallet', customer: 'cy', amount: '5', id: 'first' });
    assert.deepEqual(await wallet(), [['wallet/cy', '5', false]]);
    await c.admin('POST', 'budgets/new/override', { limit: '7', until: new Date(Date.now() + 3_600_000).toISOString(), reason: 'trial' });
    const { refusing, budgets: [raised] } = await applies({ team: 'new' });
    assert.deepEqual([refusing, raised.limit, raised.stated_limit, 'override_until' in raised], [false, '7', '0', true]);
    assert.equal((await applies({ team: 'idle' })).state, 'blocked');
  });

  await t.test('describe shows the rules, and a person gets no quotas', async () => {
    const out = await c.ctlOnTerminal('describe', 'team', 'shop');
    for (const text of [/^shop +500 requests in all /m, /^shop-rate +600 +requests_per_day +team shop/m, /^shop-pii /m, /Models: .*fast/]) {
      assert.match(out, text);
    }
    assert.doesNotMatch(out, /QUOTA/);
    assert.match((await c.ctl('describe', 'user', ada, '--team', 'shop')).out, /^users\/\S+ +50 requests in all /m);
    await c.admin('POST', 'keys/prod/revoke');
    assert.match((await c.ctl('describe', 'key', 'prod', '-o', 'wide')).out, /Requests are refused: the key is revoked/);
  });

  await t.test('a personal key has the rules of the key that it stands for, and ends with it', async () => {
    await c.apply({ kind: 'setting', name: 'self_service', spec: { enabled: true } }, budget('bobs', { key: 'bobs' }, 90));
    const own = await c.until('the key is created', async () => {
      const r = await fetch(`http://127.0.0.1:${c.nodes[0].admin}/admin/v1/self/keys`,
        { method: 'POST', headers: { authorization: `Bearer ${keys.bobs}` }, body: '{}' });
      assert.ok(r.ok, await r.clone().text());
      return r.json();
    });
    const personal = await applies({ key: own.id }), source = await applies({ key: 'bobs' });
    assert.deepEqual([personal.user, names(personal.budgets).sort(), personal.models], ['bob', names(source.budgets).sort(), source.models]);
    await c.admin('POST', 'keys/bobs/revoke');
    await c.until('it has ended', async () => (await applies({ key: own.id })).state === 'revoked');
  });

  await t.test("a team's admin learns nothing of other teams, nor amounts of wider rules", async () => {
    const { secret } = await c.admin('POST', 'tokens', { name: 'lead', role: 'team', team: 'shop' });
    const get = (where) => fetch(`http://127.0.0.1:${c.nodes[0].admin}/admin/v1/${where}`, { headers: { authorization: `Bearer ${secret}` } });
    const own = await (await get('applies?key=web')).json(), org = own.budgets.find(({ name }) => name === 'org');
    assert.deepEqual([org.limit, org.spent, org.match, own.limits.at(-1).limit], [undefined, undefined, undefined, undefined]);
    assert.doesNotMatch(JSON.stringify(own), /lab/);
    for (const query of ['team=lab', 'key=labs', 'team=lab&user=bob']) assert.ok([403, 404].includes((await get(`applies?${query}`)).status));
    assert.deepEqual((await (await get('status/teams')).json()).items.map(({ name }) => name), ['shop']);
  });

  await t.test('doctor informs of a team that spends without a budget', async () => {
    const doctor = await c.until('usage is reported', async () => {
      const r = await c.ctl('doctor');
      return /spending +info/.test(r.out) && r;
    });
    assert.match(doctor.out, /all their requests: free\. Set one/);
    assert.equal(doctor.code, 0, doctor.out);
  });

  await t.test('a refused deletion names all dependents, and bounds the list', async () => {
    const { code, err } = await c.ctl('delete', 'team', 'lab');
    const named = /these first: (.*) \(invalid_request\)/.exec(err)[1].split(', ');
    assert.deepEqual([code, named.sort()], [1,
      ['alert lab-errors', 'budget lab', 'budget lab-small', 'budget lab-usd', 'guardrail lab-pii', 'key labs', 'limit lab-rate']]);
    await c.admin('POST', 'apply', { resources: [], delete: [...named, 'team lab'].map((n) => ({ kind: n.split(' ')[0], name: n.split(' ')[1] })) });
    await c.apply(...Array.from({ length: 130 }, (_, i) => budget(`idle-${i}`, { team: 'idle', user: `u${i}` }, 1)), limit('idle', { team: 'idle' }, 1));
    await assert.rejects(c.admin('DELETE', 'teams/idle'), /110 other budgets, limit idle/);
  });

  await t.test('many partial budgets hide none that refuses', async () => {
    await c.apply(budget('idle-whole', { team: 'idle' }, 0));
    const { truncated, refusing } = await applies({ team: 'idle' });
    assert.deepEqual([truncated, refusing, (await c.admin('GET', 'status/teams?team=idle')).items[0].refusing], [true, true, true]);
  });
});
