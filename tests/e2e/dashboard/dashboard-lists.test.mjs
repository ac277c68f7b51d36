// Tests a developer's weekly work in the dashboard's lists: selections, datasets as files, exports, views and comparisons.
import assert from 'node:assert';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import test, { after, before } from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { BROWSER, Page } from '../lib/page.mjs';
import { chat, post, teamsWithKeys } from '../lib/records.mjs';
import { sendSpans, span } from '../lib/trace-data.mjs';

const skip = BROWSER ? false : 'no browser is installed';
const [BAD, GOOD, SLOW_MS] = [20, 5, 150];
const FORMULA = '=HYPERLINK("x"), or not?';
const traceId = (no) => String(no + 1).padStart(32, '0');
const ends = [];
let cluster, p;

// A provider whose model `slow` takes its time.
async function startProvider() {
  const server = http.createServer(async (q, r) => {
    const { model } = JSON.parse(Buffer.concat(await q.toArray()));
    const choices = [{ index: 0, message: { role: 'assistant', content: `Answer of ${model}` }, finish_reason: 'stop' }];
    const body = JSON.stringify({ id: 'c', object: 'chat.completion', choices, usage: { prompt_tokens: 10, completion_tokens: model.length } });
    setTimeout(() => r.writeHead(200, { 'content-type': 'application/json' }).end(body), model === 'slow' ? SLOW_MS : 0);
  }).listen(0, '127.0.0.1');
  ends.push(() => { server.closeAllConnections(); server.close(); });
  await once(server, 'listening');
  return `http://127.0.0.1:${server.address().port}/v1`;
}

const total = async (from, filter) => (await cluster.admin('POST', 'query', { from, filter, limit: 1, total: true })).total;

before(async () => {
  if (skip) return;
  cluster = await Cluster.start({ nodes: 1 });
  ends.push(() => cluster.stop());
  const [node] = cluster.nodes;
  await cluster.apply(
    { kind: 'provider', name: 'mock', spec: { dialect: 'openai', base_url: await startProvider(), allow_private: true } },
    ...['slow', 'quick'].map((name) => ({ kind: 'model', name: `mock/${name}`, spec: { input_usd_per_mtok: 1000, output_usd_per_mtok: 0 } })),
    { kind: 'route', name: 'smart', spec: { targets: [{ provider: 'mock', model: 'slow' }] } });
  const keys = await teamsWithKeys(cluster, { support: { record_content: true }, sales: { record_content: true } });
  await Promise.all([FORMULA, 'Second prompt'].map((text) => chat(cluster, node, keys.support, text, 'smart')));
  for (const no of [1, 2, 3]) await chat(cluster, node, keys.support, `Quick prompt ${no}`, 'mock/quick');
  await chat(cluster, node, keys.sales, 'Not for support', 'mock/quick');
  await sendSpans(cluster, keys.support, Array.from({ length: BAD + GOOD }, (_, i) => span(traceId(i), i + 1, 0, 'answer',
    { at: Date.now() - 60000 + i, attributes: { 'input.value': `Question ${i}`, 'output.value': `Reply ${i}` } })));
  await Promise.all(Array.from({ length: BAD + GOOD }, (_, i) =>
    post(cluster, node, keys.support, '/api/public/scores', { traceId: traceId(i), name: 'thumbs', value: Number(i >= BAD) })));
  await cluster.until('all is stored', async () => await total('records', 'model_asked=* or name=answer') === 6 + BAD + GOOD && await total('scores') === BAD + GOOD);
  p = await Page.open({ after: (end) => ends.unshift(end) }, `http://127.0.0.1:${node.admin}`, { token: await cluster.developer('support') });
});
after(async () => { for (const end of ends) await end(); });

const rows = () => p.tab.locator('tbody tr:not([aria-hidden])');
const label = (name) => p.tab.getByLabel(name, { exact: true });
const link = (name) => p.tab.getByRole('link', { name, exact: true });
const selection = () => p.tab.getByRole('group', { name: 'Selection', exact: true });
const hasRows = (n) => p.tab.getByRole('status').getByText(`${n} rows`, { exact: true }).waitFor();
async function download(button) {
  const [file] = await Promise.all([p.tab.waitForEvent('download'), p.press(button)]);
  return fs.readFileSync(await file.path(), 'utf8');
}
const parseLines = (text) => text.trim().split('\n').map((line) => JSON.parse(line));

test('a dataset is made from twenty bad traces in at most six clicks', { skip }, async () => {
  await p.tab.evaluate(() => {
    globalThis.clicks = 0;
    document.addEventListener('pointerdown', () => { globalThis.clicks++; }, true);
  });
  await link('Traces').click();
  await p.tab.getByRole('row', { name: /Question 3 Reply 3/ }).getByText('thumbs 0').click();
  await hasRows(BAD);
  await label('Select all rows').click();
  await p.isUsable('a selection');
  await p.shot('selection');
  await p.press('Add to dataset');
  await p.tab.keyboard.type('Thumbs down');
  await p.sees('This creates a new dataset.');
  await p.shot('add-many');
  await p.press('Add');
  await p.sees('Added 20 items to Thumbs down.');
  await link('Open').click();
  await p.tab.getByRole('region', { name: 'Items' }).getByText('20 items').waitFor();
  assert.ok(await p.tab.evaluate(() => globalThis.clicks) <= 6);
  await p.press('Export');
  assert.deepEqual(parseLines(await download('JSON Lines')),
    Array.from({ length: BAD }, (_, i) => ({ id: traceId(i), input: `Question ${i}`, source_trace_id: traceId(i) })));
});

test('a CSV file is uploaded, and a dataset finds traces by their scores', { skip }, async () => {
  const pick = (text) => p.tab.getByLabel(/A CSV file/).setInputFiles({ name: 'cases.csv', mimeType: 'text/csv', buffer: Buffer.from(text) });
  await p.go('datasets');
  await p.press('New dataset');
  await label('Name').fill('Uploaded');
  await p.press('Create');
  await p.press('Import');
  await pick('input,expected\na,b,c\n');
  await p.tab.getByRole('alert').getByText('Line 2 has more values').waitFor();
  assert.match(p.wrong.pop(), /status of 400/);
  await pick('Frage;Antwort;Thema\r\n"Grüße; wie geht es?";Gut;Alltag\r\nWo?;Hier;Ort\r\n');
  await p.sees('Choose the column that has the input.');
  await label('Frage').check();
  await label('Expected output').selectOption('Antwort');
  await p.tab.getByRole('row', { name: 'Grüße; wie geht es? Gut {"Thema":"Alltag"}' }).waitFor();
  await p.isUsable('an import');
  await p.shot('import');
  await p.tab.getByRole('dialog').getByRole('button', { name: 'Import' }).click();
  await p.sees('Imported 2 items: 2 new.');
  await p.press('Export');
  assert.match(await download('CSV'), /^\ufeffid,input,expected,.*,"Grüße; wie geht es\?",Gut,.*,Wo\?,Hier,/s);

  await p.press('Add from requests or traces');
  await label('Filter').fill('score.thumbs=1');
  await p.sees(`Matching traces of the team support: ${GOOD}`);
  await p.shot('pick');
  await p.press('Add');
  await p.sees(`Added ${GOOD} items to Uploaded.`);
  await p.shot('dataset');
});

test('requests are exported with their prompts, all of them or a selection', { skip }, async () => {
  await p.go('requests');
  await p.tab.getByRole('row', { name: /Second prompt Answer of slow/ }).getByText('smart', { exact: true }).click();
  await hasRows(2);
  await p.isUsable('requests');
  await p.press('Export');
  const csv = await download('CSV with input and output');
  assert.match(csv, /^\ufeffID,Time,.*,Input,Output\r\n/);
  assert.ok(csv.includes('""content"":""Second prompt""') && csv.includes('Answer of slow') && !csv.includes('Quick prompt'), csv);
  await p.press('Export');
  assert.ok((await download('CSV')).includes(`,"'${FORMULA.replaceAll('"', '""')}",`), 'a preview stays text');

  await p.go('requests');
  await rows().nth(0).getByRole('checkbox').click();
  await rows().nth(2).getByRole('checkbox').click({ modifiers: ['Shift'] });
  await selection().getByRole('button', { name: 'Export' }).click();
  assert.deepEqual(parseLines(await download('JSON Lines with input and output')).map(({ input }) => input.messages[0].content),
    ['Quick prompt 3', 'Quick prompt 2', 'Quick prompt 1']);
});

test('a selection is scored and queued', { skip }, async () => {
  const config = await cluster.admin('POST', 'score_configs?team=support', { name: 'correct', data_type: 'BOOLEAN' });
  const queue = await cluster.admin('POST', 'queues?team=support', { name: 'Weekly', score_config_ids: [config.id] });
  await p.go('traces?filter=score.thumbs=1');
  await label('Select all rows').click();
  await rows().first().getByRole('checkbox').click();
  await p.press('Add to queue');
  await p.press('Weekly');
  await p.sees(`Added ${GOOD - 1} to Weekly.`);
  const { items } = await cluster.admin('GET', `queues/${queue.id}/items`);
  assert.deepEqual(items.map((item) => item.object_id).sort(), [0, 1, 2, 3].map((i) => traceId(BAD + i)));
  await p.press('Score');
  await p.tab.getByRole('dialog').getByText('Yes').click();
  await p.press('Save');
  await p.sees(`Scored ${GOOD - 1} rows.`);
  assert.equal(await total('traces', 'score.correct=1'), GOOD - 1);
  await p.press('Clear filter');
  await selection().waitFor({ state: 'detached' });
});

test('a saved view brings back the filter, the order and the columns', { skip }, async () => {
  await p.go('requests?since=7d&filter=model_asked=smart&sort=-latency');
  await p.press('Choose columns');
  await p.tab.getByRole('checkbox', { name: 'Key', exact: true }).check();
  await p.press('Views');
  await p.press('Save this view');
  await label('Name').fill('Slow ones');
  await p.press('Save');
  await p.sees('The view is saved.');
  await p.tab.evaluate(() => globalThis.localStorage.removeItem('quorate.columns.Requests'));
  await p.go('traces');
  await p.go('requests');
  assert.equal(await p.tab.getByRole('columnheader', { name: 'Key' }).count(), 0);
  await p.press('Views');
  await link('Slow ones').waitFor();
  await p.isUsable('saved views');
  await p.shot('views');
  await link('Slow ones').click();
  await hasRows(2);
  await p.tab.getByRole('columnheader', { name: 'Key' }).waitFor();
  assert.match(p.tab.url(), /since=7d&sort=-latency/);
  await p.press('Views');
  await p.press('Delete Slow ones');
  await p.press('Delete');
  await cluster.until('it is deleted', async () => (await cluster.admin('GET', 'views')).total === 0);
});

test('the overview is filtered, and leads to latency by model', { skip }, async () => {
  await p.go('overview?filter=model_asked=smart');
  assert.deepEqual([await p.stat('Requests').textContent(), await p.stat('Cost').textContent()], ['2', '$0.02']);
  assert.match(await p.tab.getByRole('group', { name: 'Errors', exact: true }).getByRole('link').getAttribute('href'), /model_asked%3Dsmart\+error/);
  await p.isUsable('a filtered overview');
  await p.shot('overview-filtered');
  await p.press('Clear filter');
  await link('Compare by model').click();
  await p.row('slow').waitFor();
  const { groups } = await cluster.admin('POST', 'query', { from: 'requests', filter: 'team=support', group: ['model'], measures: ['p50(latency)'] });
  const medians = Object.fromEntries(groups.map((group) => [group.model, group['p50(latency)']]));
  assert.ok(medians.slow >= SLOW_MS * 1000);
  const [header, ...lines] = (await download('Export CSV')).trim().split('\r\n').map((line) => line.split(',').slice(0, 3));
  assert.deepEqual(header, ['Model', 'Latency (median) in µs', 'Requests']);
  assert.deepEqual(lines.sort(), [['quick', String(medians.quick), '3'], ['slow', String(medians.slow), '2']]);
  await p.settled();
  await p.isUsable('a comparison');
  await p.shot('compare');

  await label('Measure').selectOption('Output tokens');
  await label('Statistic').selectOption('Total');
  await p.tab.getByRole('row', { name: /^quick .*15 3 / }).waitFor();
  assert.match((await p.chartValues('Output tokens (total)')).flat().join(), /slow \d/);
  await link('slow').click();
  await hasRows(2);
});
