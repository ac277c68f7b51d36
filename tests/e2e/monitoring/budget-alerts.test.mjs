// An alert on a budget is one resource, and its deletion removes only what it has added.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { provider } from '../lib/provider.mjs';

test('alerts on budgets', async (t) => {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  const slack = await provider(t, { '/hook': () => ({}) });
  async function ctl(line, code = 0) {
    const r = await cluster.ctl(...line.split(' '));
    assert.equal(r.code, code, `${line}\n${r.out}${r.err}`);
    return r;
  }
  const spec = async (where) => (await cluster.admin('GET', where)).spec;
  const thresholds = async (budget) => (await spec(`budgets/${budget}`)).alerts;
  const names = async (where) => (await cluster.admin('GET', where)).items.map((item) => item.name);
  const status = async (name) => (await cluster.admin('GET', 'status/alerts')).items.find((item) => item.name === name);
  const budget = (name, more) => ({ kind: 'budget', name, spec: { match: { team: 'lab' }, limit: 9, unit: 'usd', window: { every: 'once' }, ...more } });
  const alert = (name, of, ...at) => ({ kind: 'alert', name, spec: { budget: of, thresholds: at } });
  await ctl('team create shop --budget 5requests/once --alert 100');
  await ctl('team create lab');

  await t.test('it is listed, described, fires and is deleted under its name', async () => {
    const made = await ctl(`alert create early --team shop --threshold 80% --slack ${slack.url}/hook`);
    assert.deepEqual(made.out.match(/^\S+ \S+(?=:)/gm), ['budget shop-once', 'webhook early']);
    const listed = await ctl('alert list');
    assert.match(listed.out, /early .*shop-once +80/);
    assert.equal(listed.err, 'budget shop-once has an alert of its own at 100%\n');
    assert.match((await ctl('alert describe early')).out, /webhook: early/);
    assert.equal((await status('early')).state, 'ok');
    const { secret } = await cluster.key({ team: 'shop' });
    for (let i = 0; i < 4; i++) {
      const response = await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/chat/completions`, { method: 'POST',
        headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: 'Hi' }] }) });
      assert.equal(response.status, 200, await response.text());
    }
    await cluster.until('Slack has the alert', async () => slack.asked.some((q) => /80%/.test(q.body.text)));
    assert.match((await ctl('alert status')).out, /early +firing +budget=shop-once +80%/);
    await ctl('alert delete early');
    assert.deepEqual([await thresholds('shop-once'), await names('alerts'), await names('webhooks')], [[100], [], []]);
  });

  await t.test('a threshold stays while the budget or another alert wants it', async () => {
    await ctl('alert create a --budget shop-once --at 90,100');
    await ctl('alert create b --budget shop-once --at 90');
    await ctl('alert delete a');
    assert.deepEqual(await thresholds('shop-once'), [90, 100]);
    await ctl('alert update b --at 95,85');
    assert.deepEqual(await thresholds('shop-once'), [85, 95, 100]);
    await cluster.admin('POST', 'apply', { resources: [alert('renamed', 'shop-once', 85)], delete: [{ kind: 'alert', name: 'b' }] });
    assert.deepEqual(await thresholds('shop-once'), [85, 100]);
    await ctl('alert delete renamed');
    assert.deepEqual(await thresholds('shop-once'), [100]);
  });

  await t.test('the pieces can still be removed one by one, which is reported', async () => {
    const create = `alert create old --budget gone --at 50 --slack ${slack.url}/hook`;
    for (let round = 0; round < 2; round++) {
      await cluster.apply(budget('gone'));
      await ctl(create);
      assert.equal((await status('old')).state, 'ok');
      assert.match((await cluster.admin('PATCH', 'budgets/gone', { alerts: null })).warnings.join(), /alert old: it cannot fire/);
      await ctl('webhook delete old');
      assert.match((await ctl('budget delete gone')).err, /alert old: .*no longer exists/);
      assert.equal((await status('old')).state, 'error');
    }
    await cluster.apply({ kind: 'alert', name: 'old', spec: await spec('alerts/old') });
    await cluster.apply({ kind: 'webhook', name: 'old', spec: { url: slack.url, secret: { value: 'signing' } } });
    await ctl('alert delete old');
    assert.deepEqual(await names('webhooks'), ['old']);
    await ctl('webhook delete old');
  });

  await t.test("a later command or an edited export undoes no change of a budget's own list", async () => {
    await cluster.apply(budget('one'), budget('two'));
    await ctl('alert create again --budget one --at 80');
    await cluster.admin('PATCH', 'budgets/one', { alerts: [50] });
    await ctl('alert create again --budget one --at 90');
    assert.deepEqual([await thresholds('one'), (await spec('alerts/again')).thresholds], [[50, 90], [90]]);

    assert.match((await ctl(`alert create again --budget two --at 70 --slack ${slack.url}/hook`)).err, /another alert has that name/);
    assert.deepEqual([await thresholds('one'), await thresholds('two')], [[50, 90], [70]]);

    const exported = { kind: 'alert', name: 'again', spec: await spec('alerts/again') };
    const { warnings } = await cluster.admin('POST', 'apply', { resources: [exported, budget('one', { alerts: [55] })] });
    assert.match(warnings.join(), /alert again: it cannot fire/);
    assert.deepEqual(await thresholds('one'), [55]);
    await cluster.apply({ ...exported, spec: { ...exported.spec, thresholds: [95] } }, budget('one', { alerts: [55] }));
    assert.deepEqual(await thresholds('one'), [55, 95]);

    await ctl('budget delete one');
    await ctl('alert create again --budget two --at 75');
    await ctl('alert delete again');
    assert.deepEqual(await thresholds('two'), [70]);
    await ctl('webhook delete again');
  });

  await t.test('an alert on a query keeps its name, and is deleted with its own webhook', async () => {
    await ctl(`alert create errors --measure count --above 5 --slack ${slack.url}/hook`);
    assert.match((await ctl('alert create errors --budget shop-once --at 100')).err, /another alert has that name/);
    assert.equal((await spec('alerts/errors')).measure, 'count');
    assert.match((await ctl('alert create second --measure count --above 9')).err, /alert second: nobody is notified/);
    const unheard = async () => (await cluster.admin('GET', 'status/alerts')).warnings.map((text) => text.split(':')[0]);
    assert.deepEqual((await unheard()).filter((name) => /errors|second/.test(name)), ['alert second']);
    await cluster.apply({ kind: 'webhook', name: 'all', spec: { format: 'slack', secret: { value: `${slack.url}/hook` } } });
    assert.deepEqual(await unheard(), []);
    for (const line of ['webhook delete all', 'alert delete second', 'alert delete errors']) await ctl(line);
    await assert.rejects(spec('webhooks/errors-slack'), /404/);

    await ctl(`budget update two --alert 70 --slack ${slack.url}/hook`);
    for (const line of ['alert create two --measure count --above 5', 'alert delete two']) await ctl(line);
    assert.equal((await spec('webhooks/two-slack')).names, 'two', "a budget's webhook of that name stays");
    await ctl('webhook delete two-slack');
  });

  await t.test('a file declares it with its budget and webhook, and a second apply changes nothing', async () => {
    const file = path.join(cluster.dir, 'alerts.yaml');
    fs.writeFileSync(file, [alert('filed', 'people', 80), budget('people', { each: 'user', alerts: [50] }),
      { kind: 'webhook', name: 'filed', spec: { format: 'slack', secret: { value: `${slack.url}/hook` }, names: 'people,people/*' } },
    ].map((r) => JSON.stringify(r)).join('\n---\n'));
    await ctl(`apply -f ${file}`);
    assert.deepEqual(await thresholds('people'), [50, 80]);
    const before = await cluster.admin('GET', 'alerts/filed');
    assert.deepEqual(before.spec.added, { thresholds: [80], webhook: 'filed' });
    assert.doesNotMatch((await ctl(`apply -f ${file}`)).out, /(alert|budget) \S+: changed/);
    assert.deepEqual([await cluster.admin('GET', 'alerts/filed'), await thresholds('people')], [before, [50, 80]]);
    await assert.rejects(cluster.apply(alert('filed', 'shop-once', 80)), /its webhook reports on the budget people/);
    await cluster.admin('DELETE', 'alerts/filed?dry_run=true');
    assert.deepEqual(await names('alerts?team=lab'), ['filed']);
    await ctl('alert delete filed');
    assert.deepEqual([await thresholds('people'), await names('webhooks')], [[50], []]);
  });

  await t.test('what cannot work is refused', async () => {
    for (const [written, why] of [
      [{ budget: 'typo', thresholds: [80] }, /budget typo does not exist/], [{ budget: 'people' }, /thresholds/],
      [{ budget: 'people', thresholds: [0] }, /1 to 200/], [{ budget: 'people', thresholds: [1, 2, 3, 4, 5, 6, 7] }, /at most 7/],
      [{ budget: 'people', thresholds: [80], window: '1h' }, /only an alert on a query/],
      [{ measure: 'count', above: 1, thresholds: [80] }, /only an alert on a budget/],
    ]) await assert.rejects(cluster.admin('PUT', 'alerts/bad', written), why);
    assert.deepEqual([await names('alerts'), await thresholds('people')], [[], [50]]);
  });

  await t.test("a team's admins see those of its budgets, and change those whose budgets they may change", async () => {
    await cluster.apply(budget('whole'), alert('fixed', 'whole', 80), alert('foreign', 'shop-once', 80));
    const { secret } = await cluster.admin('POST', 'tokens', { name: 'lead', team: 'lab' });
    const lead = async (method, where, body) => {
      const response = await fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/${where}`,
        { method, headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify(body) });
      return { ...await response.json(), status: response.status };
    };
    assert.equal((await lead('PUT', 'alerts/own', alert('', 'people', 70).spec)).status, 200);
    assert.deepEqual((await lead('GET', 'status/alerts')).items.map((item) => item.name), ['fixed', 'own']);
    assert.match((await lead('PUT', 'alerts/peek', alert('', 'shop-once', 80).spec)).error.message, /does not exist/);
    for (const [method, name, body] of [['DELETE', 'fixed'], ['DELETE', 'foreign'], ['PUT', 'more', alert('', 'whole', 80).spec],
      ['PUT', 'peek', { ...alert('', 'shop-once', 80).spec, added: {} }]]) {
      assert.equal((await lead(method, `alerts/${name}`, body)).status, 403, name);
    }
    assert.equal((await lead('DELETE', 'alerts/own')).status, 200);
    assert.deepEqual([await thresholds('people'), await thresholds('whole')], [[50], [80]]);
  });

  await t.test("an alert that has moved does not take its new budget's own threshold with it", async () => {
    await cluster.apply(budget('before'), budget('after', { alerts: [80] }), alert('moves', 'before', 80));
    await cluster.admin('PATCH', 'alerts/moves', { budget: 'after' });
    assert.equal(await thresholds('before'), undefined);
    await cluster.admin('DELETE', 'alerts/moves');
    assert.deepEqual(await thresholds('after'), [80]);
  });
});
