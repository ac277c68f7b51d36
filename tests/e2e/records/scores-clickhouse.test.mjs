// Tests that a cluster finds the scores that only ClickHouse has, and reads no more of them than a page shows.
import assert from 'node:assert';
import test from 'node:test';
import { restore } from '../lib/backup.mjs';
import { chdbMissing, startEngine, untilMigrated } from '../lib/clickhouse.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { post, teamsWithKeys } from '../lib/records.mjs';

const WAIT_MS = 90000;
const CROWD = 1200; // More than one response of ClickHouse has.

const event = (type, body) => ({ id: `${type}-${body.id}`, type, timestamp: new Date().toISOString(), body });
const score = (id, more) => event('score-create', { id, name: id, value: 1, ...more });
const trace = (id, sessionId) => [event('trace-create', { id, sessionId }), event('span-create', { id: `${id}-step`, traceId: id })];
const names = (item) => item.scores.map((s) => s.name).sort();

async function start(t, engine) {
  const c = await Cluster.start({ nodes: 1, more: engine.config });
  t.after(() => c.stop());
  const keys = await teamsWithKeys(c, { dev: {}, loose: {} });
  await untilMigrated(c);
  return { c, ingest: (team, batch) => post(c, c.nodes[0], keys[team], '/api/public/ingestion', { batch }) };
}

test('a new cluster reads the scores of an earlier one by their targets', { timeout: 600000, skip: chdbMissing }, async (t) => {
  const engine = await startEngine(t);
  engine.up = true;
  const earlier = await start(t, engine);
  await earlier.ingest('dev', [...trace('few', 'chat'), ...trace('many'), score('whole', { traceId: 'few' }),
    score('part', { traceId: 'few', observationId: 'few-step' }), score('talk', { sessionId: 'chat' })]);
  await earlier.ingest('loose', [...trace('own'), score('bare', { observationId: 'own-step' })]);
  for (let at = 0; at < CROWD; at += 600) {
    await earlier.ingest('dev', Array.from({ length: 600 }, (_, i) => score(`crowd${at + i}`, { traceId: 'many' })));
  }
  await earlier.c.until('all is sent', async () => await engine.hasFinished(3) &&
    await engine.sql('SELECT uniqExact(id) FROM gateway.quorate_records WHERE kind = 11') === `${CROWD + 4}`, WAIT_MS);
  await earlier.c.kill(earlier.c.nodes[0], 'SIGTERM');

  const { c, ingest } = await start(t, engine);
  await ingest('dev', [score('later', { traceId: 'few' }), score('whole', { traceId: 'few', value: 2 }), score('last', { traceId: 'many' })]);
  const read = async (path) => {
    const result = await c.until(`${path} is complete`, () => c.admin('GET', path).then((r) => !r.partial && r), WAIT_MS);
    engine.nBytes = 0;
    await c.admin('GET', path);
    return [result, engine.nBytes];
  };
  const [many, manyBytes] = await read('traces/many');
  const [few, fewBytes] = await read('traces/few');
  const [session, sessionBytes] = await read('sessions/chat');
  assert.deepEqual([many.scores.length, new Set(names(many)).size], [CROWD + 1, CROWD + 1]);
  assert.deepEqual(few.scores.map((s) => `${s.name} ${s.output}`).sort(), ['later 1', 'part 1', 'whole 2']);
  assert.deepEqual(names(session), ['talk']);
  assert.ok(Math.max(fewBytes, sessionBytes) < manyBytes / 10, `${fewBytes} and ${sessionBytes} of ${manyBytes} bytes`);

  const page = async (filter) => (await read(`query?from=traces&with=scores&filter=${encodeURIComponent(filter)}`))[0].items.map(names);
  assert.deepEqual(await page('team=dev session=chat'), [['later', 'part', 'whole']]);
  assert.deepEqual(await page('team=loose id=o*'), [['bare']]);
});

test('after a restore, a score has the value that ClickHouse got later', { timeout: 600000, skip: chdbMissing }, async (t) => {
  const engine = await startEngine(t);
  engine.up = true;
  const { c, ingest } = await start(t, engine), backup = `${c.dir}/backup`;
  await ingest('dev', [...trace('judged'), score('mark', { traceId: 'judged' })]);
  assert.equal((await c.ctl('snapshot', 'save', backup)).code, 0);
  await ingest('dev', [score('mark', { traceId: 'judged', value: 2 })]);
  await c.until('all is sent', async () => await engine.hasFinished(1) &&
    await engine.sql("SELECT count() > 0 FROM gateway.quorate_records WHERE kind = 11 AND output = '2'") === '1', WAIT_MS);
  await restore(c, backup);
  const { scores } = await c.until('it is complete', () => c.admin('GET', 'traces/judged').then((r) => !r.partial && r), WAIT_MS);
  assert.deepEqual(scores.map((s) => s.output), ['2']);
});
