// What still works while a disk is nearly full or hangs.
import assert from 'node:assert';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { addItem, call, chat, dataDir, doctor, listSpans, restart, sendSpans } from '../lib/stores.mjs';

test('revocations and changes that free space go through on a leader whose disk is nearly full', { timeout: 120000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1 }), [n] = c.nodes;
  t.after(() => c.stop());
  await c.apply({ kind: 'team', name: 'a', spec: {} }, { kind: 'team', name: 'unused', spec: {} });
  const [revoked, disabled, own] = await Promise.all([0, 1, 2].map(() => c.key({ team: 'a', can: ['read', 'prompts'] })));
  await c.admin('POST', 'tokens', { name: 'ci', role: 'read' });
  assert.equal((await call(c, n, own.secret, '/api/public/v2/datasets', { name: 'gold' })).status, 200);
  assert.equal(await addItem(c, n, own.secret, 'one', 10), 200);
  await restart(c, n, () => c.edit(n, (text) => text.replace('limits: {', 'limits: {disk_low: 1000000GiB, ')), '/healthz');
  await c.until('it leads', () => c.admin('GET', 'teams'));

  await assert.rejects(c.apply({ kind: 'team', name: 'b', spec: {} }), /503 .*disk_low/);
  await assert.rejects(c.admin('PATCH', 'teams/a', { residency: ['local'] }), /503 .*disk_low/);
  await assert.rejects(c.key({ team: 'a' }), /503 .*disk_low/);
  assert.equal(await addItem(c, n, own.secret, 'two', 10), 503);

  await c.admin('POST', `keys/${revoked.id}/revoke`, {});
  await c.admin('PATCH', `keys/${disabled.id}`, { disabled: true });
  for (const key of [revoked, disabled]) assert.equal((await call(c, n, key.secret, '/v1/models')).status, 401);
  await c.admin('DELETE', 'tokens/ci');
  await c.admin('DELETE', 'logins/someone@example.com');
  await c.admin('PATCH', 'teams/a', { record_size: '20MiB' });
  await c.apply({ kind: 'team', name: 'a', spec: { record_size: '20MiB', record_keep: '1h' } });
  await c.admin('DELETE', 'teams/unused');
  await c.admin('DELETE', 'requests?team=a&user=someone');
  assert.equal((await call(c, n, own.secret, '/api/public/dataset-items/one', undefined, 'DELETE')).status, 200);
  await c.admin('DELETE', `datasets/${(await c.admin('GET', 'datasets')).items[0].name}`);
});

test('a record store that hangs is passed over, and doctor names it', { timeout: 120000 }, async (t) => {
  const c = await Cluster.start(), n = c.nodes[1];
  t.after(() => c.stop());
  await c.apply({ kind: 'team', name: 'a', spec: {} });
  const key = (await c.key({ team: 'a', can: ['read'] })).secret;
  await c.caughtUp();
  for (const to of c.nodes) await c.until('the spans are stored', async () => await sendSpans(c, to, key, 5, 100) === 200);
  await c.until('a request is served', async () => await chat(c, n, key) === 200);
  const request = await c.until('it is stored', async () => (await c.admin('GET', 'requests?team=a&kind=request', undefined, n)).items[0]);
  await c.until('every record has its copies', async () => (await c.statuses()).every(({ data: { records }, members }) =>
    records.rows >= 16 && records.under_replicated === 0 && members.every((m) => m.records.reachable)));

  // Opening a pipe that nobody reads blocks, as a hung disk does.
  const pipe = dataDir(c, n, 'records.catalog.new');
  await c.until('the pipe is in place', async () => execFileSync('mkfifo', [pipe]));
  // The thread blocks while some of these are under way, and others reach it before that counts as a stall.
  let hangs = false;
  const repeat = async (read) => {
    const results = new Set();
    do results.add(await read().catch(String)); while (!hangs);
    return results;
  };
  const lists = [0, 1, 2].map(() => repeat(async () => (await listSpans(c, n, 'a')).count));
  const lookups = repeat(async () => (await c.admin('GET', `requests/${request.id}`, undefined, n)).id);
  await c.until('the thread hangs', async () => await chat(c, n, key) === 200 && /"thread":"records"/.test(c.log(n.name)))
    .finally(() => { hangs = true; });
  for (const counts of await Promise.all(lists)) assert.deepEqual(counts, new Set([15]));
  assert.deepEqual(await lookups, new Set([request.id]));
  assert.equal(await chat(c, n, key), 200);
  assert.equal(await sendSpans(c, n, key, 1, 100), 503);
  assert.deepEqual(await listSpans(c, n, 'a'), { count: 15, missing: [n.name] });
  await c.until('doctor names it', async () => /failed .*record store of n2/.test(await doctor(c, 'records')));

  const reader = fs.openSync(pipe, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
  await c.until('it stores spans again', async () => await sendSpans(c, n, key, 1, 100) === 200);
  fs.closeSync(reader);
});
