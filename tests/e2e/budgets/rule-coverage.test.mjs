// The coverage of budgets, limits and guardrails in a cluster: the admin API, doctor and the status commands.
import assert from 'node:assert/strict';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { everyApi } from '../lib/every-api.mjs';

const budget = (name, match, more) => ({ kind: 'budget', name,
  spec: { match, unit: 'usd', limit: 10, mode: 'soft', window: { every: 'once' }, ...more } });
const guardrail = (name, match) => ({ kind: 'guardrail', name, spec: { match, checks: [{ type: 'pii', action: 'block' }] } });
const brief = ({ state, applied, requests, skipped }) => [state, `${applied}/${requests}`, ...skipped.map((s) => `${s.reason}=${s.requests}`)].join(' ');

test('coverage', async (t) => {
  const mock = await everyApi(t, 'Hello'), cluster = await Cluster.start({ nodes: 3 }), team = 'shop';
  t.after(() => cluster.stop());
  const provider = (name, path) => ({ kind: 'provider', name,
    spec: { dialect: 'openai', behaves_as: 'openai', base_url: mock.url + path, api_key: { value: 'mock-credential' } } });
  await cluster.until('all features are on', () => cluster.apply(provider('o', '/v1'), { kind: 'org', name: 'acme', spec: {} },
    ...[team, 'lab', 'quiet'].map((name) => ({ kind: 'team', name, spec: name === team ? { org: 'acme' } : {} }))));
  const shop = await cluster.key({ team }), lab = await cluster.key({ team: 'lab', byok: 'allow' });
  const apply = async (...resources) => { await cluster.apply(...resources); await cluster.caughtUp(); };
  const read = (query = '', node = undefined) => cluster.admin('GET', `status/coverage?${query}`, undefined, node);
  const all = async (...args) => Object.fromEntries((await read(...args)).items.map((item) => [item.name, brief(item)]));
  async function chat(key, i, { model = 'o/gpt-4o-mini', content = 'Hi', status = 200, ...headers } = {}) {
    const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[i % cluster.nodes.length])}/v1/chat/completions`, { method: 'POST',
      headers: { authorization: `Bearer ${key.secret}`, ...headers }, body: JSON.stringify({ model, messages: [{ role: 'user', content }] }) });
    assert.equal(r.status, status, await r.text());
  }
  await apply(budget('whole', { team }), budget('users', { team }, { each: 'user' }), budget('apps', { team }, { each: 'tag.app' }),
    budget('typo', { team, model: 'gpt4o*' }), budget('org', { org: 'acme', user: 'u0' }), budget('tagged', { 'tag.app': 'mial' }),
    budget('key', { key: lab.id, provider: 'o' }), budget('quiet', { team: 'quiet' }), guardrail('pii', { team }),
    guardrail('claude', { team, model: 'claude*' }),
    { kind: 'limit', name: 'sessions', spec: { match: { team }, each: 'session', requests_per_day: 100 } });
  const expected = { whole: 'covered 8/8', users: 'partial 3/8 no_user=5', apps: 'partial 0/8 no_tag=8', typo: 'unmatched 0/8',
    org: 'covered 1/8', tagged: 'unmatched 0/10', key: 'partial 0/2 unpriced=1 own_key=1', quiet: 'idle 0/0',
    sessions: 'partial 0/8 no_session=8', pii: 'covered 9/9', claude: 'unmatched 0/9' };

  await t.test('a rule without traffic has no gap', async () => {
    assert.deepEqual(new Set(Object.values(await all())), new Set(['idle 0/0']));
    assert.match((await cluster.ctl('doctor')).out, /coverage +ok +No requests have been counted yet for: budget apps, .* and 6 more/);
  });

  await t.test('every node reports what the whole cluster has matched and skipped', async () => {
    await Promise.all([0, 1, 2, 3, 4, 5, 6, 7].map((i) => chat(shop, i, i < 3 ? { 'x-quorate-user': `u${i}` } : {})));
    await chat(shop, 0, { content: 'anna@example.com', status: 403 });
    await chat(lab, 1, { model: 'o/homemade' });
    await chat(lab, 2, { 'x-api-key': lab.secret, authorization: 'Bearer sk-of-the-client' });
    for (const node of cluster.nodes) assert.deepEqual(await all('', node), expected);
    assert.match((await read('name=key')).items[0].message, /without a price, most recently o\/homemade\./);
    assert.deepEqual(Object.keys(await all('gaps=true&kind=guardrail')), ['claude']);
  });

  await t.test('doctor and the status commands name the gaps, and succeed', async () => {
    const doctor = await cluster.ctl('doctor'), status = await cluster.ctl('budget', 'status');
    assert.deepEqual([doctor.code, status.code], [0, 0], doctor.out);
    assert.match(doctor.out, /coverage +info +The budget users, since \d{4}\S+: It covered 3 of 8 requests in its scope\. 5 \(62%\) named no user/);
    assert.match(status.err, /Coverage of typo since \S+: It matched nothing, out of 8 requests/);
    assert.equal((await cluster.ctl('budget', 'status', 'whole')).err, '');
    assert.match((await cluster.ctl('budget', 'status', 'users')).err, /named no user/);
    assert.match((await cluster.ctl('limit', 'status', 'sessions')).err, /8 \(100%\) named no session/);
    assert.match((await cluster.ctl('guardrail', 'status')).out, /claude +unmatched .*\npii +covered /);
    assert.deepEqual(JSON.parse((await cluster.ctl('coverage', '--team', 'lab', '-o', 'json')).out).map(brief), [expected.key]);
    assert.equal((await cluster.ctl('coverage', 'nothing')).code, 1);
  });

  await t.test("a team's admin sees only the team's rules", async () => {
    const { secret } = await cluster.admin('POST', 'tokens', { name: 'lead', role: 'team', team: 'lab' });
    const r = await fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/status/coverage`, { headers: { authorization: `Bearer ${secret}` } });
    assert.deepEqual((await r.json()).items.map(({ name }) => name), ['key']);
  });

  await t.test('pages have every rule once', async () => {
    const names = [];
    for (let page = { next: '' }; page.next !== undefined;) {
      page = await read(`limit=2&after=${page.next}`);
      names.push(...page.items.map(({ name }) => name));
    }
    assert.deepEqual(names.sort(), Object.keys(expected).sort());
  });

  await t.test('only a change of the rule itself starts its count again', async () => {
    await apply(provider('other', '/v1'), guardrail('new', { team: 'lab' }), budget('typo', { team, model: 'gpt-4o*' }),
      { kind: 'team', name: team, spec: { org: 'acme', record_content: true } },
      { kind: 'limit', name: 'more', spec: { match: { team: 'lab' }, requests_per_day: 100 } });
    assert.deepEqual(await all(), { ...expected, typo: 'idle 0/0', new: 'idle 0/0', more: 'idle 0/0' });
    await chat(shop, 2);
    assert.deepEqual(await all('name=typo'), { typo: 'covered 1/1' });
  });

  await t.test('a node that is down is named, and counts again after its restart', async () => {
    const last = cluster.nodes[2];
    await cluster.kill(last);
    const { items: [whole], missing_nodes: missing } = await read('name=whole&stale=true');
    assert.deepEqual([brief(whole), missing], ['covered 6/6', [last.name]]);
    assert.match(whole.message, new RegExp(`The figures lack ${last.name},`));
    cluster.run(last);
    await cluster.ready();
    await cluster.linked();
    await chat(shop, 2, { model: 'o/gpt-4.1', 'x-quorate-session': 's' });
    const after = await all('', last);
    assert.deepEqual([after.pii, after.sessions], ['covered 8/8', 'partial 1/7 no_session=6']);
  });

  await t.test('gateway-only nodes count and report too', async () => {
    await apply(budget('edge', { team }, { each: 'user' }));
    const gateways = [await cluster.addGateway('g1'), await cluster.addGateway('g2')];
    await cluster.ready();
    for (const node of gateways) await chat(shop, cluster.nodes.indexOf(node));
    for (const node of cluster.nodes) {
      await cluster.until(`${node.name} has all figures`, async () => (await all('name=edge', node)).edge === 'partial 0/2 no_user=2');
    }
  });
});
