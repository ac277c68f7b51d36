// A change of a budget that forgets spending says how much, and one that keeps it says nothing.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test, { after } from 'node:test';
import { allFeatures, closeConnections, send } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';

const cluster = await Cluster.start({ nodes: 1 });
after(async () => { closeConnections(); await cluster.stop(); });
await allFeatures(cluster);

const budget = (name, spec) => ({ kind: 'budget', name, spec: { match: { session: name }, unit: 'usd', limit: 9, window: { every: 'month' }, ...spec } });
const spent = async (name) => Number((await cluster.admin('GET', `budgets/${encodeURIComponent(name)}/status`)).spent);
const charge = (name) => cluster.admin('POST', `budgets/${name}/adjust`, { amount: '-1.5', reason: 'test' });
const losses = ({ warnings }) => warnings.filter((text) => /forg[eo]t|stops counting/.test(text)).join('\n');
const preview = async (...resources) => losses(await cluster.admin('POST', 'apply?dry_run=true', { resources }));
async function used(name, spec) {
  await cluster.apply(budget(name, spec));
  await cluster.until('its window is known', () => charge(name).then(() => true, () => false));
}
function file(...resources) {
  fs.writeFileSync(path.join(cluster.dir, 'budgets.yaml'), resources.map((r) => `---\n${JSON.stringify(r)}\n`).join(''));
  return path.join(cluster.dir, 'budgets.yaml');
}

test('between any two windows, the warning has the amount that the ledger forgets', async () => {
  const windows = [{ every: 'day' }, { every: 'week' }, { every: 'month' }, { every: 'month', tz: 'Asia/Tokyo' }, { every: 'once' },
    { every: 'rolling 1h' }, { every: 'rolling 24h' }];
  await Promise.all(windows.flatMap((from, i) => windows.map(async (to, k) => {
    const next = budget(`w${i}${k}`, { window: to, limit: 8 });
    await used(next.name, { window: from });
    const warning = await preview(next);
    assert.equal(losses(await cluster.apply(next)), warning);
    assert.equal(Number(/forgets (\S+) USD/.exec(warning)?.[1] ?? 0), 1.5 - await spent(next.name), JSON.stringify([from, to]));
  })));
});

test('set, edit, diff and apply warn, and the command in the warning restores the amount', async () => {
  const daily = file(budget('cli', { window: { every: 'day' } }));
  process.env.VISUAL = process.env.EDITOR = 'sed -i s/month/day/';
  await used('cli');
  assert.match((await cluster.ctl('diff', '-f', daily)).err, /budget cli: this change of the window forgets 1.5 USD/);
  for (const args of [['set', 'budget', 'cli', 'window.every=day'], ['edit', 'budget', 'cli'], ['apply', '-f', daily]]) {
    const [, cure, reason] = /forgets 1.5 USD.*`quoratectl (.*) '(.*)'`/.exec((await cluster.ctl(...args)).err);
    assert.equal((await cluster.ctl(...cure.split(' '), reason)).code, 0);
    assert.equal(losses(await cluster.apply(budget('cli'))), '');
    assert.equal(await spent('cli'), 1.5);
  }
});

test('a rename, a new window after a deletion, each and prepaid warn, and other fields do not', async () => {
  await cluster.ctl('apply', '--prune', '--owner', 'git', '-f', file(budget('old')));
  assert.equal(await preview(budget('old', { window: { every: 'day' } })), '');
  await charge('old');
  assert.equal(await preview(budget('old', { mode: 'soft', match: { user: 'ann' } })), '');
  await assert.rejects(preview(budget('old', { unit: 'tokens' })), /cannot change while 1.5 usd are spent/);
  assert.match(await preview(budget('old', { each: 'user' })), /change of each forgets 1.5 USD/);
  await cluster.apply({ kind: 'team', name: 'shop', spec: {} });
  assert.match(await preview({ kind: 'budget', name: 'old', spec: { match: { team: 'shop' }, prepaid: true } }), /change of prepaid forgets 1.5 USD/);
  for (const command of [['diff'], ['apply', '--i-know']]) {
    assert.match((await cluster.ctl(...command, '--prune', '--owner', 'git', '-f', file(budget('new')))).err, /budget old: deleting it stops counting 1.5 USD/);
  }
  assert.equal(await preview(budget('old')), '');
  assert.match(await preview(budget('old', { window: { every: 'day' } })), /forgets 1.5 USD/);
});

test('the values of each are added up', async () => {
  const keys = (spec) => budget('keys', { match: { team: 't' }, each: 'key', unit: 'requests', ...spec });
  await cluster.apply({ kind: 'team', name: 't', spec: {} }, keys());
  for (const { id, secret } of [await cluster.key({ team: 't' }), await cluster.key({ team: 't' })]) {
    await send(cluster.nodes[0], secret, 'POST', '/v1/chat/completions', { model: 'sim/echo', messages: [{ role: 'user', content: 'Hi' }] });
    await cluster.until('it is posted', async () => await spent(`keys/${id}`) === 1);
  }
  for (const spec of [{ window: { every: 'day' } }, { each: 'user' }, { each: undefined }]) {
    assert.match(await preview(keys(spec)), /forgets 2 requests that its values have spent/);
  }
  assert.equal(await preview(keys({ window: { every: 'once' } })), '');
  assert.match((await cluster.ctl('delete', 'budget', 'keys')).err, /stops counting 2 requests/);
});

test('a change of many budgets says how many warnings there are', async () => {
  const names = Array.from({ length: 22 }, (_, i) => `many${i}`);
  await Promise.all(names.map((name) => used(name)));
  assert.match(await preview(...names.map((name) => budget(name, { window: { every: 'day' } }))), /only 20 of 22 warnings/);
});
