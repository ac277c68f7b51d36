// Tests that rows and erasures wait for ClickHouse in batches, without changing any result.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { chdbMissing, listen, startEngine, untilMigrated } from '../lib/clickhouse.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { post, teamsWithKeys, untilJoined } from '../lib/records.mjs';

const WAIT_MS = 90000;

const event = (type, body) => ({ id: `${type}-${body.id}`, type, timestamp: new Date().toISOString(), body });
const spans = (n, traceId, more = {}) => Array.from({ length: n }, (_, i) => event('span-create', { id: `${traceId}${i}`, traceId, name: 'step', ...more }));
const ingest = (c, key, batch) => post(c, c.nodes[0], key, '/api/public/ingestion', { batch });

test('rows wait for their batch, and queries have them meanwhile', { timeout: 600000, skip: chdbMissing }, async (t) => {
  const engine = await startEngine(t, '5m'), statements = [];
  Object.assign(engine, { up: true, delays: (body) => { statements.push(body.toString('latin1', 0, 20000)); } });
  const c = await Cluster.start({ nodes: 1, more: engine.config });
  t.after(() => c.stop());
  const [node] = c.nodes;
  const { dev, bulk } = await teamsWithKeys(c, { dev: { record_content: true }, bulk: {} });
  const until = (what, check) => c.until(what, check, WAIT_MS);
  const query = (q) => until('it is complete', () => c.admin('POST', 'query', { from: 'traces', filter: 'team=dev and id=t*', ...q }).then((r) => !r.partial && r));
  const page = async () => (await query({ sort: '-spans', with: ['scores'] })).items;
  const sizes = async () => [(await page()).map((x) => x.span_count), (await query({ measures: 'sum(spans)' })).groups[0]['sum(spans)']];
  const inTable = async (id) => await engine.sql(`SELECT count() > 0 FROM gateway.quorate_records WHERE id = '${id}'`) === '1';
  const mutations = () => statements.filter((x) => x.includes(' DELETE WHERE ')).length;
  const wipe = async () => {
    await c.kill(node, 'SIGTERM');
    fs.rmSync(path.join(c.dir, 'n1-data/records'), { recursive: true });
    c.run(node);
    await c.ready();
    await untilMigrated(c);
  };
  await untilMigrated(c);
  await ingest(c, dev, [event('trace-create', { id: 'ta', name: 'all', userId: 'ada', sessionId: 's', tags: ['x'], metadata: { tier: 'gold' }, input: 'Hi', output: 'Bye',
    environment: 'test', release: '1', version: '2', public: true, level: 'ERROR', statusMessage: 'It broke.' }), ...spans(5, 'ta'), ...spans(3, 'tb'),
  event('score-create', { id: 'v', traceId: 'tb', observationId: 'tb1', name: 'good', value: 1 }),
  event('generation-create', { id: 'g', traceId: 'tc', model: 'm', input: 'Why?', usage: { input: 7, output: 2, totalCost: 0.5 } })]);
  await untilJoined(c);
  const expected = await page();

  await t.test('a full block is sent at once', async () => {
    await ingest(c, bulk, Array.from({ length: 1000 }, (_, i) => event('span-update', { id: 'full', traceId: 'full', name: `${i}` })));
    await until('the traces are finished', async () => await engine.sql("SELECT countIf(item_class = 0), countIf(item_class = 3) FROM gateway.quorate_items FINAL WHERE NOT gone AND team = 'dev'") === '3\t0' || setTimeout(500, false));
    await until('it has the last row', async () => await engine.sql("SELECT count() > 0 FROM gateway.quorate_records WHERE name = '999'") === '1');
  });

  await t.test('a page is made of summaries', async () => {
    await wipe();
    statements.length = 0;
    assert.deepEqual(await page(), expected);
    assert.deepEqual(statements.filter((x) => x.includes('id IN wanted') && x.includes(String.raw`'\x74\x61'`)), []);
  });

  await t.test('the deletion of the last lost row is not taken for a gap', async () => {
    await c.kill(node, 'SIGTERM');
    for (const table of ['records', 'items']) assert.equal(await engine.sql(`ALTER TABLE gateway.quorate_${table} DELETE WHERE team = 'bulk' SETTINGS mutations_sync = 1`), '');
    c.run(node);
    await c.ready();
    assert.deepEqual(await page(), expected);
  });

  await t.test('a span that waits counts for its archived trace', async () => {
    // The first row after a pause is sent at once.
    await ingest(c, bulk, spans(1, 'first'));
    await until('it is sent', () => inTable('first0'));
    await ingest(c, dev, [event('span-create', { id: 'late', traceId: 'tc' })]);
    assert.deepEqual(await sizes(), [[5, 3, 2], 10]);
  });

  await t.test('an erasure that waits for the next mutation counts too', async () => {
    const { secret } = await c.key({ team: 'dev', can: ['read', 'delete'] });
    const erase = (id) => until('it is erased', async () => (await fetch(`${c.gatewayUrl(node)}/v1/spans/${id}`, { method: 'DELETE', headers: { authorization: `Bearer ${secret}` } })).ok);
    await erase('ta0');
    await until('it is deleted', async () => mutations() === 3 && !await inTable('ta0'));
    await erase('tb0');
    await until('the rest of its trace counts', async () => `${await sizes()}` === '4,2,2,8');
    assert.deepEqual([mutations(), await inTable('tb0')], [3, true]);
  });

  await t.test('rows that are lost before they are sent make results partial', async () => {
    engine.denies = (body) => body.includes('INSERT INTO quorate_records');
    await ingest(c, dev, spans(1, 'unsent'));
    await wipe();
    await until('it is noticed', async () => /ClickHouse lacks too/.test((await c.admin('POST', 'query', { measures: 'count' })).warning));
  });
});

test('a trickle is one batch, which is sent when the node stops', async (t) => {
  const batches = [];
  let nAudits = 0;
  const url = await listen(t, async (q, r) => {
    const body = Buffer.concat(await q.toArray().catch(() => [])).toString('latin1');
    if (body.startsWith('INSERT INTO quorate_records')) batches.push(body);
    nAudits += body.includes('AS lost');
    const numbers = body.includes('system.tables') ? [2, 0, 0, 0] : body.startsWith('SELECT') ? [0, 0, 0, 0, 0] : [];
    r.end(Buffer.from(BigUint64Array.from(numbers, BigInt).buffer));
  });
  const c = await Cluster.start({ nodes: 1, more: `records: {clickhouse: "${url}", clickhouse_interval: 5m}` });
  t.after(() => c.stop());
  const { dev } = await teamsWithKeys(c, { dev: {} });
  await ingest(c, dev, spans(1, 'first'));
  await c.until('the first rows are sent', async () => batches.length > 0);
  await ingest(c, dev, spans(1, 'waiting'));
  const before = nAudits;
  await c.until('the sender has had a turn', async () => nAudits > before, WAIT_MS);
  assert.equal((await c.admin('GET', 'requests?trace=waiting')).items.length, 1);
  await ingest(c, dev, spans(1, 'closing'));
  assert.equal((await c.kill(c.nodes[0], 'SIGTERM')).code, 0);
  assert.deepEqual(batches.map((x) => [x.includes('waiting0'), x.includes('closing0')]), [[false, false], [true, true]]);
});
