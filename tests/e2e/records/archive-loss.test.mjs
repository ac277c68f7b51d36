// Records that are evicted before ClickHouse has them make the results for their period partial, on all nodes and after restarts.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { chdbMissing, startEngine, untilMigrated } from '../lib/clickhouse.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { post, teamsWithKeys } from '../lib/records.mjs';

const PATIENCE_MS = 240000;

test('an outage that outlasts the disks is remembered', { timeout: 900000, skip: chdbMissing }, async (t) => {
  const engine = Object.assign(await startEngine(t), { up: true });
  const c = await Cluster.start({ nodes: 2, more: engine.config.replace('{', '{size: 16MiB, ') });
  t.after(() => c.stop());
  const [first] = c.nodes;
  const { dev, calm } = await teamsWithKeys(c, { dev: { record_content: true }, calm: {} });
  const until = (what, f) => c.until(what, f, PATIENCE_MS);
  const metric = async (node, name) => Number((await (await fetch(`http://127.0.0.1:${node.admin}/metrics`)).text()).match(new RegExp(`^quorate_${name} (.*)`, 'm'))[1]);
  const all = async (name, holds) => (await Promise.all(c.nodes.map((node) => metric(node, name)))).every(holds);
  const doctor = async () => (await c.ctl('doctor')).out;
  const count = async (more, node = first) => {
    const { groups, partial } = await c.admin('POST', 'query', { filter: 'name=work', measures: 'count', ...more }, node);
    return [groups[0].count, partial];
  };
  let sent = 0;
  function send(at = Date.now()) {
    const startTime = new Date(at).toISOString();
    return post(c, first, dev, '/api/public/ingestion', { batch: Array.from({ length: 20 }, () => {
      const id = `s${sent++}`;
      return { id, type: 'span-create', timestamp: startTime, body: { id, traceId: id, name: 'work', startTime, input: randomBytes(24000).toString('base64') } };
    }) });
  }
  const firstAt = Date.now() - 60000;
  await send(firstAt);
  await untilMigrated(c);
  await until('the traces are finished', () => engine.hasFinished(sent));
  assert.deepEqual(await count(), [20, false]);
  assert.ok(await all('clickhouse_backlog_seconds_left', (s) => s === -1));

  const before = new Date(firstAt + 1).toISOString();
  await until('both nodes have sent them', () => all('clickhouse_sent_total', (n) => n >= 20));
  engine.up = false;
  await until('the nodes notice the outage', () => all('clickhouse_down', (n) => n === 1));
  await send();
  await until('there is a forecast', () => all('clickhouse_backlog_seconds_left', (s) => s > 0));
  assert.match(await doctor(), /has room for about \d+ more/);
  await until('rows are evicted', async () => await send() && all('clickhouse_dropped_total', (n) => n > 100));
  await until('doctor reports the deletions', async () => await send() && /deletes records that ClickHouse lacks/.test(await doctor()));
  const after = new Date(Date.now() + 1000).toISOString();
  await Promise.all(c.nodes.map((node) => c.kill(node, 'SIGKILL')));
  engine.up = true;
  c.nodes.forEach((node) => c.run(node));
  await c.ready();

  async function check() {
    await untilMigrated(c);
    await until('the nodes know of the loss', () => all('clickhouse_lacking', (n) => n === 1));
    await until('a later period is complete', async () => !(await count({ since: after }))[1]);
    await until('an earlier period is complete', async () => !(await count({ until: before }))[1]);
    assert.deepEqual(await count({ until: before }), [20, false]);
    await until('another team is complete', async () => !(await c.admin('POST', 'query', { filter: 'team=calm', measures: 'count' })).partial);
    const sessions = (key) => fetch(`${c.gatewayUrl(first)}/api/public/sessions`, { headers: { authorization: `Bearer ${key}` } });
    await until('its SDKs get totals', async () => (await sessions(calm)).ok);
    assert.equal((await count({ filter: 'team=dev' }))[1], true);
    assert.equal((await sessions(dev)).status, 503);
    for (const node of c.nodes) {
      const [n, partial] = await count({}, node);
      assert.ok(n < sent && partial, `${n} of ${sent}`);
    }
    assert.deepEqual((await c.admin('GET', 'requests?limit=1000&name=none')).lost, ['clickhouse']);
    assert.match(await doctor(), /clickhouse lacks records from \S+ to \S+, so results for that period are partial/);
  }
  await check();

  await c.kill(first, 'SIGTERM');
  for (const name of fs.readdirSync(path.join(c.dir, `${first.name}-data`)).filter((f) => f.startsWith('records'))) {
    fs.rmSync(path.join(c.dir, `${first.name}-data`, name), { recursive: true });
  }
  c.run(first);
  await c.ready();
  await check();
});

test('a team that outgrows its own limit during an outage harms no other', { timeout: 900000, skip: chdbMissing }, async (t) => {
  const engine = Object.assign(await startEngine(t), { up: true });
  const c = await Cluster.start({ nodes: 1, more: engine.config });
  t.after(() => c.stop());
  const { small } = await teamsWithKeys(c, { small: { record_content: true, record_size: '1KiB' }, calm: {} });
  const until = (what, f) => c.until(what, f, PATIENCE_MS);
  const doctor = async () => (await c.ctl('doctor')).out;
  const isPartial = async (team) => (await c.admin('POST', 'query', { filter: `team=${team}`, measures: 'count' })).partial;
  await untilMigrated(c);
  engine.up = false;
  await until('rows are lost', async () => {
    const id = randomBytes(8).toString('hex'), startTime = new Date().toISOString();
    await post(c, c.nodes[0], small, '/api/public/ingestion', { batch: [
      { id, type: 'span-create', timestamp: startTime, body: { id, traceId: id, startTime, input: randomBytes(200000).toString('base64') } }] });
    return /clickhouse lacks records from/.test(await doctor());
  });
  assert.doesNotMatch(await doctor(), /out of space/);
  engine.up = true;
  await until('the other team is complete', async () => !await isPartial('calm'));
  assert.equal(await isPartial('small'), true);
});
