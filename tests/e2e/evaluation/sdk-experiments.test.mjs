// Checks that the admin API and quoratectl show the experiments, names and comments that SDKs write.
import assert from 'node:assert';
import test, { after, before } from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { experimentItem, hex, span } from '../lib/langfuse.mjs';
import { keyIsKnown, teamsWithKeys } from '../lib/records.mjs';

const keys = {};
let c;

async function sdk(team, method, where, body, status = 200) {
  const r = await fetch(c.gatewayUrl(c.nodes[0]) + (where.startsWith('/') ? where : `/api/public/${where}`),
    { method, headers: { 'authorization': `Bearer ${keys[team]}`, 'content-type': 'application/json' }, body: JSON.stringify(body) });
  const text = await r.text();
  assert.ok(status === 200 ? r.ok : r.status === status, `${where}: ${r.status} ${text.slice(0, 300)}`);
  return JSON.parse(text || 'null');
}

const post = (where, body, team = 'ours') => sdk(team, 'POST', where, body);
const send = (spans, team) => post('otel/v1/traces', { resourceSpans: [{ scopeSpans: [{ spans }] }] }, team);
const experiments = async (dataset) => (await c.admin('GET', `datasets/${dataset}/experiments`)).items;
const generation = (below, usd) => span({ 'trace': below.traceId, 'parent': below.spanId, '.observation.type': 'generation',
  '.observation.model.name': 'small', '.observation.cost_details': { total: usd } });

async function ctl(...words) {
  const { code, out, err } = await c.ctl(...words);
  assert.equal(code, 0, err);
  return out;
}

async function dataset(name, ids) {
  const { id } = await post('v2/datasets', { name });
  for (const item of ids) await post('dataset-items', { datasetName: name, id: item, input: `in ${item}` });
  return id;
}

before(async () => {
  c = await Cluster.start({ nodes: 1 });
  await teamsWithKeys(c, { ours: { protect_records: false }, theirs: { protect_records: false } });
  for (const team of ['ours', 'theirs']) keys[team] = (await c.key({ team, can: ['read', 'prompts'] })).secret;
  await keyIsKnown(c, keys.theirs);
});
after(() => c.stop());

test("an experiment that exists only as spans has its task's output, scores and cost", async () => {
  const id = await dataset('sums', ['a', 'b']);
  const [outer, task] = experimentItem('e1', 'a', { 'dataset': id, '.observation.output': 'four' });
  const agent = span({ 'trace': task.traceId, 'parent': task.spanId, '.observation.type': 'agent', '.observation.cost_details': { total: 0.25 } });
  const failed = experimentItem('e1', 'b', { 'dataset': id, '.observation.level': 'ERROR', '.observation.status_message': 'It broke.' });
  await send([outer, task, agent, generation(agent, 0.25), generation(outer, 9), ...failed]);
  await send(experimentItem('forged', 'a', { dataset: id }), 'theirs');
  await post('scores', { traceId: task.traceId, observationId: task.spanId, name: 'right', value: 1, comment: 'It is.' });
  await post('scores', { traceId: task.traceId, observationId: agent.spanId, name: 'inner', value: 1 });
  await post('scores', { datasetRunId: 'e1', name: 'overall', value: 0.5 });

  const [e, ...others] = await experiments(id);
  assert.deepEqual([others, e.id, e.name, e.model, e.runs, e.failed, e.cost_usd, e.mean_ms], [[], 'e1', 'run e1', 'small', 2, 1, '0.25', 1000]);
  assert.deepEqual([e.scores, e.experiment_scores].map((all) => all.map((s) => [s.name, s.mean])), [[['right', 0.5]], [['overall', 0.5]]], 'the failed run counts as 0');
  const { items } = await c.admin('GET', `datasets/${id}/items?experiments=e1`);
  assert.deepEqual(items[0].runs, [{ output: 'four', error: '', trace: task.traceId, cost_usd: '0.25', ms: 1000, scores: [{ name: 'right', value: 1, reason: 'It is.' }] }]);
  assert.equal(items[1].runs[0].error, 'It broke.');
  assert.deepEqual((await c.admin('GET', `datasets/${id}/items?experiments=e1&id=b`)).items, [items[1]]);
  assert.match(await ctl('experiment', 'list', 'sums'), /e1 +run e1 +done +2 +1 +0\.25 +1000 +right=0\.5 +overall=0\.5/);
  assert.match(await ctl('dataset', 'show', 'sums', 'e1'), /run e1: "four" +right=1/);

  // A dataset's `created` has whole seconds, so spans of that same second would count as its own.
  const second = Math.floor(Date.now() / 1000);
  await c.until('the next second has begun', async () => Math.floor(Date.now() / 1000) > second);
  await c.admin('DELETE', `datasets/${id}`);
  assert.deepEqual(await experiments(await dataset('sums', [])), [], 'a new dataset does not inherit the experiments of its name');
});

test('a dataset run takes its output, latency and scores from its trace, and counts once', async () => {
  const id = await dataset('runs', ['c', 'd']);
  const root = span({ '.observation.output': 'linked', 'ms': 3000 });
  const { datasetRunId: run } = await post('dataset-run-items', { runName: 'old', datasetItemId: 'c', traceId: root.traceId });
  const [outer, task] = experimentItem(run, 'd', { 'dataset': id, '.observation.output': 'both' });
  await post('dataset-run-items', { runName: 'old', datasetItemId: 'd', traceId: task.traceId, observationId: task.spanId });
  await send([root, generation(root, 2), outer, task]);
  await post('scores', { traceId: root.traceId, name: 'right', value: 0 });
  const { experiments: [e], items } = await c.admin('GET', `datasets/${id}/items?experiments=${run}`);
  assert.deepEqual([e.name, e.runs, e.cost_usd, e.mean_ms], ['old', 2, '2', 2000]);
  assert.deepEqual(items.map(({ runs: [r] }) => [r.output, r.scores.length]), [['linked', 1], ['both', 0]]);
});

test("Langfuse's lists of experiments have the posted runs, each item once", async () => {
  const id = await dataset('shop/posted', ['p', 'q', 'r']), list = (what, more = '') => sdk('ours', 'GET', `${what}?fromStartTime=2020-01-01T00:00:00Z&datasetId=${id}${more}`);
  const link = async (runName, datasetItemId, to) => (await post('dataset-run-items', { runName, datasetItemId, runDescription: 'A try.', metadata: { model: 'm' }, ...to })).datasetRunId;
  const root = span({ '.observation.output': 'whole' }), step = span({ 'trace': root.traceId, 'parent': root.spanId, '.observation.output': 'step' });
  const run = await link('mixed', 'p', { traceId: root.traceId }), [outer, task] = experimentItem(run, 'q', { 'dataset': id, '.observation.output': 'both' });
  await link('mixed', 'q', { traceId: task.traceId, observationId: task.spanId });
  const plain = await link('a/b', 'r', { traceId: root.traceId, observationId: step.spanId });
  await send([root, step, outer, task]);
  const pages = async (what, more, cursor = '') => {
    const { data, meta } = await list(what, `${more}&limit=1&cursor=${cursor}`);
    return meta.cursor ? [...data, ...await pages(what, more, meta.cursor)] : data;
  };
  assert.deepEqual((await pages('experiments', '')).map((e) => [e.itemCount, e.id]).sort(), [[1, plain], [2, run]]);
  assert.deepEqual((await list('experiments', '&name=a/b&fields=metadata')).data.map((e) => [e.name, e.description, e.metadata]), [['a/b', 'A try.', { model: 'm' }]]);
  const items = await pages('experiment-items', '&fields=io');
  assert.deepEqual(items.map((i) => [i.experimentItemId, i.output]).sort(), [['p', 'whole'], ['q', 'both'], ['r', 'step']]);
  assert.deepEqual((await list('experiment-items', '&fields=io&limit=2&page=2')).data, items.slice(2));
  for (const [ids, n] of [[plain, 1], [`${plain},${run}`, 3], [`${plain}&experimentId=${run}`, 3]]) {
    assert.equal((await list('experiment-items', `&experimentId=${ids}`)).data.length, n, ids);
  }
  assert.deepEqual((await list('experiments', `&id=${plain}`)).data.map((e) => e.id), [plain]);
  assert.deepEqual((await sdk('theirs', 'GET', `experiments?id=${plain}`)).data, []);
  await sdk('ours', 'DELETE', 'datasets/shop/posted/runs/a/b');
  assert.deepEqual((await list('experiments')).data.map((e) => e.id), [run]);
});

test('names in folders are found after a proxy has decoded their slashes', async () => {
  await post('v2/prompts', { name: 'shop/faq', type: 'text', prompt: 'Be brief.' });
  await sdk('ours', 'PATCH', 'v2/prompts/shop/faq/versions/1', { newLabels: ['production'] });
  assert.equal((await sdk('ours', 'GET', 'v2/prompts/shop/faq')).prompt, 'Be brief.');
  await sdk('ours', 'DELETE', 'v2/prompts/shop/faq');
  await sdk('ours', 'GET', 'v2/prompts/shop%2Ffaq', undefined, 404);
  const id = await dataset('shop/set', []);
  assert.equal((await sdk('ours', 'GET', 'v2/datasets/shop/set')).id, id);
  assert.deepEqual((await sdk('ours', 'GET', 'datasets/shop/set/runs')).data, []);
});

test('experiments without a dataset are compared across pages of spans and of items', async () => {
  const start = Date.now() - 60000, n = 510;
  const spans = ['x', 'y'].flatMap((e) => Array.from({ length: n }, (_, i) =>
    experimentItem(e, `i${i}`, { 'start': start + i, '.observation.input': `in ${i}`, '.observation.output': `${e} ${i}` })[1]));
  await send(spans);
  const { items } = await c.admin('GET', 'experiments?team=ours');
  assert.deepEqual(items.map((e) => [e.id, e.runs]).sort(), [['x', n], ['y', n]]);
  const page = await c.admin('GET', 'experiments/items?team=ours&experiments=x,y&limit=1000&after=400');
  assert.deepEqual([page.total, page.next], [n, '500']);
  assert.deepEqual(page.items.map((item) => [item.input, item.expected, ...item.runs.map((r) => r.output)]),
    Array.from({ length: 100 }, (_, i) => [`in ${400 + i}`, { answer: 4 }, `x ${400 + i}`, `y ${400 + i}`]));
  await send(experimentItem('z', 'i', { '.observation.output': 'theirs' }), 'theirs');
  assert.match(await ctl('experiment', 'list', '--team', 'theirs'), /^z +run z /m);
  assert.match(await ctl('experiment', 'show', 'z', '--team', 'theirs'), /run z: "theirs"/);

  const headers = { authorization: `Bearer ${await c.developer('ours')}` };
  for (const where of ['experiments?team=theirs', 'experiments/items?experiments=z']) {
    assert.equal((await fetch(`http://127.0.0.1:${c.nodes[0].admin}/admin/v1/${where}`, { headers })).status, 404, where);
  }
});

test('quoratectl finds datasets and prompts by the names that SDKs gave them', async () => {
  const id = await dataset('a/b c', ['e']);
  assert.match(await ctl('dataset', 'show', 'a/b c'), /in e/);
  assert.match(await ctl('get', 'dataset', 'a/b c'), new RegExp(`name: "?${id}`));
  assert.match((await c.ctl('delete', 'dataset', 'a/b c')).err, new RegExp(`has the resource name ${id}`));
  await post('v2/datasets', { name: 'a/b c' }, 'theirs');
  assert.match((await c.ctl('dataset', 'show', 'a/b c')).err, /Several datasets have the title/);
  assert.match((await c.ctl('get', 'dataset', 'a/b c')).err, /several datasets.*team ours/);
  assert.match(await ctl('dataset', 'show', 'a/b c', '--team', 'ours'), /in e/);
  assert.match((await c.ctl('dataset', 'show', id, '--team', 'theirs')).err, /The team theirs has no dataset/);
  assert.match(await ctl('dataset', 'fill', 'a/b c', '--filter', 'team=theirs'), /items added/);

  await post('v2/prompts', { name: 'faq/answer', prompt: 'Answer.' });
  assert.match(await ctl('get', 'prompts'), /faq\/answer/);
  await ctl('prompt', 'label', 'faq/answer', 'production=1');
  assert.equal((await sdk('ours', 'GET', 'v2/prompts/faq%2Fanswer')).version, 1);
  await c.key({ team: 'ours', name: 'runner' }).then(({ id: key }) =>
    ctl('experiment', 'run', 'a/b c', '--team', 'ours', '--key', key, '--prompt', 'faq/answer', '--model', 'sim/echo'));
  assert.deepEqual((await experiments(id)).map((e) => e.name), ['faq/answer@1 sim/echo']);
});

test('without summaries, each page of a comparison has the same runs', async () => {
  const id = await dataset('paged', ['u', 'v', 'w']), { id: key } = await c.key({ team: 'ours', name: 'pager' });
  await c.apply({ kind: 'evaluator', name: 'has-v', spec: { type: 'pattern', pattern: 'v' } });
  await ctl('experiment', 'run', id, '--key', key, '--model', 'sim/echo,sim/lorem', '--evaluator', 'has-v');
  const own = (await experiments(id)).map((e) => e.id);
  const { datasetRunId: linked } = await post('dataset-run-items', { runName: 'linked', datasetItemId: 'w', traceId: hex(16) });
  for (const ids of [own, [own[1]], [linked, own[0]]]) {
    for (const page of ['limit=2', 'limit=2&after=2', 'after=9', 'id=v']) {
      const where = `datasets/${id}/items?experiments=${ids}&${page}`, whole = await c.admin('GET', where);
      assert.ok(whole.items.every((item) => item.runs.at(-1).scores.length === 1));
      assert.deepEqual(await c.admin('GET', `${where}&summaries=false`),
        { ...whole, experiments: whole.experiments.map((e) => ({ id: e.id, name: e.name })) });
    }
  }
  await assert.rejects(c.admin('GET', `datasets/${id}/items?experiments=unknown&summaries=false`), /no such experiment/);
});

test("comments and Phoenix's notes are one list", async () => {
  const id = hex(8);
  await post('comments', { projectId: 'ours', objectType: 'OBSERVATION', objectId: id, content: 'From Langfuse.', authorUserId: 'ada' });
  await post('/v1/span_notes', { data: { span_id: id, note: 'From Phoenix.' } });
  await post('scores', { observationId: id, traceId: hex(16), name: 'note', value: 1, comment: 'A score.' });
  await ctl('comment', 'add', 'span', id, 'From the terminal.', '--team', 'ours');
  const listed = JSON.parse(await ctl('comment', 'list', 'span', id, '-o', 'json'));
  assert.deepEqual(listed.map((one) => one.content).sort(), ['From Langfuse.', 'From Phoenix.', 'From the terminal.']);
  assert.equal((await sdk('ours', 'GET', `comments?objectType=OBSERVATION&objectId=${id}`)).data.length, 2);
});

test('each part of an item can have 320 KiB, whoever writes it', async () => {
  const large = (letter) => letter.repeat((320 << 10) - 2);
  const id = await dataset('large', []);
  await post('dataset-items', { datasetName: 'large', id: 'big', input: large('a'), expectedOutput: large('b'), metadata: large('c') });
  await post('dataset-items', { datasetName: 'large', id: 'big', expectedOutput: 'short' });
  await c.admin('PUT', `datasets/${id}/items?id=second`, { input: large('d') });
  await post('/v1/datasets/upload?sync=true', { action: 'append', name: 'large', inputs: [{ q: 'e'.repeat(300000) }] });
  await sdk('ours', 'POST', 'dataset-items', { datasetName: 'large', input: `${large('f')}!` }, 413);
  const { data } = await sdk('ours', 'GET', 'dataset-items?datasetName=large');
  assert.ok(data[2].input === large('a') && data[2].metadata === large('c') && data[2].expectedOutput === 'short');
  assert.ok(data[1].input === large('d') && data[0].input.q.length === 300000);
});
