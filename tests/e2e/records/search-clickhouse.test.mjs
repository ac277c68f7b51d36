// A text search in ClickHouse finds what the nodes find, and a statement scans the text once.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { chdbMissing, startEngine, untilMigrated } from '../lib/clickhouse.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { post, teamsWithKeys } from '../lib/records.mjs';

const FOUND = { 'KÖLN "東京"': ['new'], '100%_\\': ['new'], '10_%': [], 'two lines': ['new', 'old'], 'only in the request': ['call'], leftright: [] };

test('a search has the same results in ClickHouse', { timeout: 600000, skip: chdbMissing }, async (t) => {
  const engine = Object.assign(await startEngine(t), { up: true });
  const c = await Cluster.start({ nodes: 1, more: engine.config });
  t.after(() => c.stop());
  const [node] = c.nodes;
  const { dev } = await teamsWithKeys(c, { dev: { record_content: true } });
  const startTime = new Date().toISOString();
  const { usage } = await (await fetch(`${c.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${dev}` },
    body: JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: 'Only in the request' }] }) })).json();
  const event = (type, id, more) => ({ id, type: `${type}-create`, timestamp: startTime, body: { id, traceId: id, startTime, ...more } });
  await post(c, node, dev, '/api/public/ingestion', { batch: [
    event('generation', 'call', { model: 'sim/echo', endTime: new Date().toISOString(), usage: { input: usage.prompt_tokens, output: usage.completion_tokens } }),
    event('span', 'new', { input: ['Köln "東京"', 'two\nlines'], metadata: { share: '100%_\\' } }),
    event('span', 'old', { output: 'Two lines', startTime: new Date(Date.now() - 3 * 86400000).toISOString() }),
    event('span', 'apart', { input: 'left', output: 'right' }),
  ] });
  await c.until('the traces are finished', () => engine.hasFinished(4), 300000);
  async function check() {
    for (const [text, ids] of Object.entries(FOUND)) {
      const { items, partial } = await c.admin('GET', `query?${new URLSearchParams({ from: 'traces', filter: JSON.stringify(text) })}`);
      assert.deepEqual([items.map(({ id }) => id), partial], [ids, false], text);
    }
  }
  await check();

  await c.kill(node, 'SIGTERM');
  fs.rmSync(path.join(c.dir, `${node.name}-data/records`), { recursive: true });
  c.run(node);
  await c.ready();
  await untilMigrated(c);
  const scans = [];
  engine.delays = (body) => body.includes(' AS tangled ') && scans.push(String(body).split('match(').length - 1);
  await check();
  assert.equal(Math.max(...scans), 1);
});

test('a word in child spans does not make the node read their traces', { timeout: 600000, skip: chdbMissing }, async (t) => {
  const engine = Object.assign(await startEngine(t), { up: true });
  const c = await Cluster.start({ nodes: 1, more: engine.config });
  t.after(() => c.stop());
  const [node] = c.nodes;
  const { dev } = await teamsWithKeys(c, { dev: { record_content: true } });
  const startTime = new Date().toISOString(), late = `${'far from the preview '.repeat(200)}common`;
  const event = (type, traceId, id, more) => ({ id: `${traceId}-${id}`, type: `${type}-create`, timestamp: startTime, body: { id: `${traceId}-${id}`, traceId, startTime, ...more } });
  const pair = (trace, root, child, type = 'span') => [event('span', trace, 'root', root), event(type, trace, 'child', { parentObservationId: `${trace}-root`, ...child })];
  const { usage } = await (await fetch(`${c.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${dev}` },
    body: JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: late }] }) })).json();
  const batch = [
    ...pair('child-call', { input: 'plain', output: 'plain' }, { model: 'sim/echo', endTime: new Date().toISOString(),
      usage: { input: usage.prompt_tokens, output: usage.completion_tokens } }, 'generation'),
    ...Array.from({ length: 200 }, (_, i) => pair(`child${i}`, { input: 'plain' }, { input: late })).flat(),
    ...pair('root', { input: late }, {}),
    ...pair('preview', {}, { input: 'common' }, 'generation'),
    ...pair('inherited', {}, { version: 'common' }),
    ...pair('orphan', { parentObservationId: 'elsewhere', output: late }, {}),
    ...pair('cycle', { parentObservationId: 'cycle-child', input: late }, { input: late }),
    ...pair('own', {}, {}), { id: 'own', type: 'trace-create', timestamp: startTime, body: { id: 'own', input: late } },
  ];
  await post(c, node, dev, '/api/public/ingestion', { batch });
  await c.until('the traces are finished', () => engine.hasFinished(207), 300000);
  const search = async (filter) => {
    const { items, partial } = await c.admin('GET', `query?${new URLSearchParams({ from: 'traces', filter })}`);
    return [items.map(({ id }) => id).sort(), partial];
  };
  const found = [['cycle', 'inherited', 'orphan', 'own', 'preview', 'root'], false];
  assert.deepEqual(await search('"common"'), found);

  await c.kill(node, 'SIGTERM');
  fs.rmSync(path.join(c.dir, `${node.name}-data/records`), { recursive: true });
  c.run(node);
  await c.ready();
  await untilMigrated(c);
  const child = [...Buffer.from('child')].map((byte) => `\\x${byte.toString(16)}`).join('');
  let nRead = 0;
  engine.delays = (body) => { nRead += body.includes(' AS wanted ') && body.includes(`'${child}`); };
  assert.deepEqual(await search('"common"'), found);
  assert.equal(nRead, 0);
});
