// Tests the dashboard's playground, prompts, datasets, review queues and scores.
import assert from 'node:assert';
import { once } from 'node:events';
import http from 'node:http';
import { json } from 'node:stream/consumers';
import test, { after, before, beforeEach } from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { BROWSER, Page } from '../lib/page.mjs';
import { keyIsKnown } from '../lib/records.mjs';

const skip = BROWSER ? false : 'no browser is installed';
const provider = http.createServer();
const cleanups = [];
let cluster, p, secret;

const chunk = (delta, finish) => `data: ${JSON.stringify({ id: 'c', object: 'chat.completion.chunk', model: 'm', choices: [{ index: 0, delta, finish_reason: finish }] })}\n\n`;
const label = (name, within = p.tab) => within.getByLabel(name, { exact: true });
const link = (name) => p.tab.getByRole('link', { name, exact: true }).click();
const dialog = (name) => p.tab.getByRole('dialog', { name });
const variant = (letter) => p.tab.getByRole('region', { name: `Variant ${letter}` });
const reaches = (letter, state) => variant(letter).getByRole('status').getByText(state, { exact: true }).waitFor();
const figure = (letter, name) => variant(letter).getByRole('group', { name, exact: true }).locator('strong').textContent();
const query = (body) => cluster.admin('POST', 'query', body);
const check = (name) => p.isUsable(name).then(() => p.shot(name));
// The browser logs every refused call, which is no fault where a test provokes one.
const expectRefusal = (status) => assert.match(p.wrong.splice(0).join('\n'), new RegExp(`^Failed to load resource: .* ${status} .*$`));

async function post(where, body) {
  const r = await fetch(cluster.gatewayUrl(cluster.nodes[1]) + where, { method: 'POST', headers: { 'authorization': `Bearer ${secret}`, 'content-type': 'application/json' }, body: JSON.stringify(body) });
  assert.ok(r.ok, `${where}: ${r.status}`);
  return { ...await r.json(), requestId: r.headers.get('x-request-id') };
}

async function runOnMock() {
  const arrived = once(provider, 'request');
  await p.press('Run');
  const [request, response] = await arrived;
  return { body: await json(request), response: response.writeHead(200, { 'content-type': 'text/event-stream' }) };
}

before(async () => {
  if (skip) return;
  await once(provider.listen(0, '127.0.0.1'), 'listening');
  cluster = await Cluster.start();
  await cluster.until('the feature level is final', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  await cluster.apply(
    ...['research', 'support'].map((name) => ({ kind: 'team', name, spec: { record_content: true } })),
    { kind: 'provider', name: 'mock', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${provider.address().port}/v1`, allow_private: true, cancel: 'exact' } },
    ...[['sim/echo', 10], ['sim/lorem', 1000], ['mock/m', 1]].map(([name, price]) => ({ kind: 'model', name, spec: { input_usd_per_mtok: price, output_usd_per_mtok: price } })),
    { kind: 'route', name: 'smart', spec: { targets: [{ provider: 'sim', model: 'echo' }] } },
    { kind: 'evaluator', name: 'mentions', spec: { type: 'contains', value: 'Question 1' } },
    { kind: 'prompt', name: 'hello', spec: { model: 'smart', params: { max_tokens: 40 }, labels: { production: 1 },
      messages: [{ role: 'system', content: 'Be brief.\nNever shout.' }, { role: 'user', content: 'Greet {{name}}.' }] } });
  ({ secret } = await cluster.key({ team: 'research', name: 'app', can: ['prompts'] }));
  // The check makes requests of its own, so it uses the later key.
  await keyIsKnown(cluster, (await cluster.key({ team: 'support', name: 'player' })).secret);
  for (let i = 1; i <= 20; i++) await post('/v1/chat/completions', { model: 'smart', max_tokens: 40, messages: [{ role: 'user', content: `Question ${i}.` }] });
  await cluster.until('the requests are recorded', async () => (await query({ from: 'requests', filter: 'team=research', total: true })).total === 20);
  p = await Page.open({ after: (cleanup) => cleanups.push(cleanup) }, `http://127.0.0.1:${cluster.nodes[0].admin}`, { token: cluster.token });
});
beforeEach(() => p?.tab.evaluate(() => document.querySelectorAll('dialog').forEach((open) => open.close())));
after(async () => {
  for (const cleanup of cleanups) await cleanup();
  provider.closeAllConnections();
  provider.close();
  await cluster?.stop();
});

test('20 responses are scored by keyboard', { skip }, async () => {
  await p.go('review');
  await p.press('New queue');
  await label('Name').fill('Weekly');
  await label('Team').selectOption('research');
  for (const [name, type] of [['correct', 'Yes or no'], ['tone', 'Number']]) {
    await p.press('New score config');
    await label('Name', dialog('New score config')).fill(name);
    await label('Type').selectOption({ label: type });
    await p.press('Create');
    await p.tab.getByRole('checkbox', { name, checked: true }).waitFor();
  }
  await p.press('Create queue');
  await p.press('Add traces');
  await p.sees('Matching traces of the team research: 20');
  await p.press('Add');
  await p.sees('0 of 20 reviewed');
  await check('review');

  const { keyboard } = p.tab;
  const given = new Map();
  for (let i = 1; i <= 20; i++) {
    await p.tab.getByRole('region', { name: `Item ${i} of 20` }).locator('input:focus').waitFor();
    const question = await p.tab.getByRole('region', { name: 'Input' }).getByText(/^Question \d+\.$/).textContent();
    given.set(question, { correct: i % 4 === 0 ? 0 : 1, tone: (i % 5) + 1 });
    if (i === 2) await p.tab.getByText(question).first().click(); // The digits work wherever the focus is.
    await keyboard.type(`${i % 4 === 0 ? 2 : 1}${(i % 5) + 1}`);
    if (i === 1) await keyboard.type('cjust <b>1</b> remark');
    await keyboard.press(i === 1 ? 'Control+Enter' : 'Enter');
  }
  await p.sees('Everything is reviewed');
  const traces = (await query({ from: 'traces', filter: 'team=research', with: ['content', 'scores'] })).items;
  assert.deepEqual(new Map(traces.map((t) => [t.input.messages[0].content, Object.fromEntries(t.scores.map((s) => [s.name, Number(s.output)]))])), given);

  // A second verdict starts from the first, and replaces it.
  await p.press('Look through the items');
  await p.tab.getByRole('radio', { name: '2', checked: true }).waitFor();
  assert.equal(await label('Comment').inputValue(), 'just <b>1</b> remark');
  await keyboard.type('15');
  await keyboard.press('Enter');
  await link('View the scores');
  await p.tab.getByRole('status').getByText('40 rows').waitFor();
  await p.settled();
  assert.deepEqual([await p.stat('Mean correct').textContent(), await p.stat('Mean tone').textContent()], ['75%', '3.15']);
  assert.equal((await p.chartValues('tone')).filter((lines) => /^Mean \d/.test(lines[1])).length > 0, true);
  await p.tab.getByRole('row', { name: /tone 5 just <b>1<\/b> remark Human admin research/ }).waitFor();
  await check('scores');
  await p.go('review');
  await p.tab.getByRole('row', { name: /Weekly research .* 0 20/ }).waitFor();
  await check('queues');
});

test("an application's scores are listed, also through an old link", { skip }, async () => {
  await post('/api/public/scores', { sessionId: 'chat-7', name: 'helpful', value: 0.75, comment: 'to the <b>point</b>' });
  await p.go('scores?filter=name%3Dhelpful');
  const row = p.tab.getByRole('row', { name: /helpful 0.75 to the <b>point<\/b>/ });
  assert.equal(await row.getByRole('link', { name: 'Session' }).getAttribute('href'), '#/sessions/chat-7?team=research');
  await p.tab.goto(`${p.url}/ui/#/scores?filter=name%3Dtone&since=1h`);
  await p.tab.getByRole('status').getByText('20 rows').waitFor();
  await p.tab.getByRole('tab', { name: 'Evaluators' }).click();
  await p.row('mentions').getByText('Experiments only').waitFor();
  await p.tab.getByRole('tab', { name: 'Score configs' }).click();
  await p.row('tone').getByText('1 to 5').waitFor();
  await check('score-configs');
});

test('a draft survives Escape, navigation and a reload, and becomes a version', { skip }, async () => {
  const text = 'Be brief.\nBe <b>kind</b>.';
  await p.go('prompts');
  await check('prompts');
  await link('hello');
  await p.sees('Shared by all teams');
  await link('Edit');
  await label('Text of message 1').fill(text);
  await p.tab.keyboard.press('Escape');
  await p.go('datasets');
  await p.tab.reload();
  await p.go('prompts/hello');
  await link('Continue draft');
  assert.equal(await label('Text of message 1').inputValue(), text);
  await label('Text of message 2').fill('Welcome {{name}}.');
  await label('Label it staging').check();
  await check('prompt-editor');
  await p.press('Save version 2');
  await p.tab.getByRole('group', { name: 'Changes from v1 to v2' }).locator('ins', { hasText: 'Be <b>kind</b>.' }).waitFor();
  assert.deepEqual(await p.tab.locator('del').allTextContents(), ['- Never shout.', '- Greet {{name}}.']);
  await p.tab.getByRole('link', { name: 'Edit', exact: true }).waitFor();
  await p.press('Set a label');
  await label('Label').fill('canary');
  await p.press('Set label');
  await p.tab.getByRole('link', { name: /^v2 canary staging/ }).waitFor();
  await check('prompt');
  const { spec } = await cluster.admin('GET', 'prompts/hello');
  assert.deepEqual([spec.version, spec.labels, spec.params, spec.versions['1'].messages[0].content],
    [2, { canary: 2, production: 1, staging: 2 }, { max_tokens: 40 }, 'Be brief.\nNever shout.']);
});

test('two models are compared, and a prompt is promoted', { skip }, async () => {
  await p.go('prompts/hello');
  await link('Open in playground');
  await label('name').fill('<i>Ada</i>');
  await label('Charge to').selectOption('player');
  await p.press('Compare');
  await label('Model', variant('B')).fill('sim/lorem');
  await p.press('Run');
  for (const letter of 'AB') await reaches(letter, 'Done');
  await variant('A').getByText('Welcome <i>Ada</i>.').waitFor();
  const records = await cluster.until('both are recorded', async () => {
    const { items } = await query({ from: 'requests', filter: 'key=player metadata.playground=admin prompt_version=2', sort: ['model'] });
    return items.length === 2 && items;
  });
  for (const [letter, record] of [['A', records[0]], ['B', records[1]]]) {
    assert.equal(Number((await figure(letter, 'Cost')).slice(1)), Number(record.cost_usd));
    assert.equal(await figure(letter, 'Tokens in / out'), `${record.input_tokens} / ${record.output_tokens}`);
    for (const name of ['Latency', 'First token']) assert.match(await figure(letter, name), /^[\d.]+\sm?s$/);
  }
  await variant('A').getByText('Cost · lowest').waitFor();
  await check('playground');
  await variant('A').getByRole('button', { name: 'Promote' }).click();
  await dialog('Promote hello v2').locator('ins', { hasText: 'Welcome' }).waitFor();
  await dialog('Promote hello v2').getByRole('button', { name: 'Promote' }).click();
  await p.sees('Version 2 of hello is in production.');
  await cluster.until('another node uses the new version', async () =>
    /Welcome Bo/.test((await post('/v1/prompts/hello/completions', { variables: { name: 'Bo' } })).choices[0].message.content));

  await label('Charge to').selectOption({ label: 'Another key, by its secret' });
  await label('API key').fill('qk-wrong');
  await p.press('Run variant A');
  await p.sees('The API key is not valid');
  expectRefusal(403);
  await label('API key').fill(secret);
  await p.press('Run variant A');
  await reaches('A', 'Done');
  assert.ok(!await p.tab.evaluate((text) => JSON.stringify([globalThis.sessionStorage, globalThis.localStorage, location.href]).includes(text), secret));
  await label('Charge to').selectOption('player');
});

test("another API's request is replayed, streams, calls a tool and can be stopped", { skip }, async () => {
  const schema = { type: 'object', properties: { city: { type: 'string' } } };
  const { requestId } = await post('/v1/messages', { model: 'smart', max_tokens: 77, system: 'Use {{tools}}.', top_k: 3,
    messages: [{ role: 'user', content: [{ type: 'text', text: 'Weather?' }] }], tools: [{ name: 'weather', input_schema: schema }] });
  await cluster.until('it is recorded', async () => (await query({ from: 'requests', filter: `id=${requestId}` })).items.length === 1);
  await p.go(`playground?request=${requestId}`);
  await p.sees('without: top_k');
  await label('Model').fill('mock/m');
  await p.tab.reload();
  const first = await runOnMock();
  assert.deepEqual([first.body.messages, first.body.tools, first.body.max_tokens ?? first.body.max_completion_tokens], [
    [{ role: 'system', content: 'Use {{tools}}.' }, { role: 'user', content: 'Weather?' }], [{ type: 'function', function: { name: 'weather', parameters: schema } }], 77]);
  first.response.write(chunk({ content: 'Let me look.' }));
  await p.sees('Let me look.');
  first.response.write(chunk({ tool_calls: [{ index: 0, id: 'call_1', type: 'function', function: { name: 'weather', arguments: '{"city":' } }] }));
  first.response.end(`${chunk({ tool_calls: [{ index: 0, function: { arguments: '"Oslo"}' } }] }, 'tool_calls')}data: [DONE]\n\n`);
  await p.sees('"city": "Oslo"');
  await p.press('Add to messages');
  await label('Text of message 4').fill('Snow');
  await p.tab.getByRole('article', { name: 'Assistant message' }).getByText('Let me look.').waitFor();
  await p.press('Edit JSON');
  assert.equal(JSON.parse(await label('Text of message 3').inputValue()).tool_calls[0].id, 'call_1');

  const second = await runOnMock();
  assert.deepEqual([second.body.messages[2].tool_calls[0].function.arguments, second.body.messages[3]], ['{"city":"Oslo"}', { role: 'tool', tool_call_id: 'call_1', content: 'Snow' }]);
  second.response.write(chunk({ content: 'It is snowing' }));
  await p.sees('It is snowing');
  await Promise.all([once(second.response, 'close'), p.press('Stop')]);
  await reaches('A', 'Stopped');
  assert.equal(await figure('A', 'Cost'), '–');
});

test('a dataset is filled, and experiments are started and compared', { skip }, async () => {
  await p.go('datasets');
  await p.press('New dataset');
  await label('Name').fill('Hard cases');
  await p.press('Create');
  await p.press('Add from requests or traces');
  await label('Filter').fill('input~"Question 2"');
  await p.press('Add');
  await p.sees('Added 2 items to Hard cases.');
  await p.press('New item');
  await label('Input').fill('Question 1?');
  await p.press('Add');
  await link('Question 20.');
  await p.press('Delete');
  await dialog('Delete this item').getByRole('button', { name: 'Delete' }).click();
  await p.tab.getByRole('link', { name: 'Question 20.' }).waitFor({ state: 'detached' });

  await p.press('Run experiment');
  await label('Model').fill('sim/echo');
  await p.press('Add variant');
  await label('Model', p.tab.getByRole('group', { name: 'Variant 2' })).fill('sim/lorem');
  await label('Charge to').selectOption('player');
  await label('mentions').check();
  await check('experiment');
  await p.press('Start');
  await p.tab.getByRole('row', { name: /^Question 2\..*exact_match: 1.*exact_match: 0 \(-1\)/ }).waitFor();
  await p.tab.getByRole('row', { name: /^Question 1\?.*mentions: 1.*mentions: 0 \(-1\)/ }).waitFor();
  await p.row('Compare sim/echo').getByText('0.50', { exact: true }).waitFor();
  await p.press('Actions for sim/lorem');
  await p.press('Delete');
  await p.press('Delete experiment');
  await p.row('Compare sim/lorem').waitFor({ state: 'detached' });
  await p.go('datasets');
  await p.row('Hard cases').getByRole('cell', { name: '2', exact: true }).waitFor();
  await check('datasets');
});

test('a request is scored, and added to a dataset and a queue, from its own page', { skip }, async (t) => {
  const { items: [{ id }] } = await query({ from: 'requests', filter: 'key=app input~"Question 7."' });
  await p.go(`requests/${id}`);
  await p.press('Add to dataset');
  await label('Dataset').selectOption({ label: 'A new dataset' });
  await label('Name of the new dataset').fill('Seven');
  await label('Expected output').fill('42');
  await p.press('Add');
  await p.sees('Added to Seven.');
  await p.press('Add to dataset');
  await label('Dataset').selectOption({ label: 'Seven' });
  await p.press('Add');
  await p.sees('It is in Seven already');
  await p.press('Cancel');
  const { items: [item] } = await cluster.admin('GET', 'datasets/seven/items');
  assert.deepEqual([item.input.messages[0].content, item.expected, item.trace], ['Question 7.', '42', id]);
  const { secret: token } = await cluster.admin('POST', 'tokens', { name: 'bo', team: 'research', role: 'developer' });
  const other = await Page.open(t, p.url, { token });
  await other.go(`requests/${id}`);
  await other.press('Score');
  await other.tab.getByRole('radio', { name: 'Yes' }).check();
  await other.press('Save');
  await other.tab.getByRole('tab', { name: 'Scores (3)' }).click();
  await other.tab.getByRole('list', { name: 'Scores' }).getByText('bo').waitFor();
  for (const [action, last] of [['Correct', 'Save'], ['Delete', 'Delete score']]) {
    await other.press('Actions for the score correct');
    await other.press(action);
    if (action === 'Correct') await other.tab.getByRole('radio', { name: 'No' }).check();
    await other.press(last);
    await other.tab.getByRole('dialog').waitFor({ state: 'detached' });
    assert.deepEqual((await query({ from: 'scores', filter: 'author=bo', with: ['content'] })).items.map((s) => s.output), action === 'Correct' ? ['0'] : []);
  }
  await p.press('Score');
  await dialog('Score').getByRole('radio', { name: 'No' }).check();
  await p.press('Save');
  await p.sees('The score is saved.');
  assert.deepEqual((await query({ from: 'scores', filter: `trace=${id} name=correct`, with: ['content'] })).items.map((s) => [s.name, s.output, s.author]), [['correct', '0', 'admin']]);
  await p.press('Add to queue');
  await p.press('Weekly');
  await p.sees('It is in Weekly already.');

  // A second reviewer starts blank, keeps a draft, and leaves the first verdict alone.
  await other.go('review');
  await other.tab.getByRole('link', { name: 'Weekly' }).click();
  await other.press('Look through the items');
  assert.equal(await label('Comment', other.tab).inputValue(), '');
  await label('Comment', other.tab).fill('I disagree');
  await other.press('Next item');
  await other.sees('Item 2 of 20');
  await other.press('Previous item');
  await other.sees('Item 1 of 20');
  await other.tab.getByRole('radio', { name: 'No' }).check();
  await other.press('Save and next');
  await other.sees('Everything is reviewed');
  const { items: verdicts } = await query({ from: 'scores', filter: 'name=correct', sort: ['author'], with: ['content'] });
  assert.deepEqual(verdicts.filter((s) => s.why).map((s) => [s.author, s.output, s.why]), [['admin', '1', 'just <b>1</b> remark'], ['bo', '0', 'I disagree']]);
  assert.deepEqual(other.wrong, []);
});

test("an SDK's experiments are compared side by side for each item", { skip }, async () => {
  const { data: { dataset_id: id } } = await post('/v1/datasets/upload?sync=true', { action: 'create', name: 'capitals', inputs: [{ country: 'Australia' }], outputs: [{ city: 'Canberra' }] });
  const dataset = (await cluster.admin('GET', 'datasets')).items.find(({ spec }) => spec.title === 'capitals');
  const { items: [item] } = await cluster.admin('GET', `datasets/${dataset.name}/items`);
  const times = { start_time: new Date(Date.now() - 800).toISOString(), end_time: new Date().toISOString() };
  for (const [name, output, score] of [['small', 'Sydney', 0], ['large', 'It is <b>Canberra</b>', 1]]) {
    const experiment = await post(`/v1/datasets/${id}/experiments`, { name, repetitions: 1 });
    const run = await post(`/v1/experiments/${experiment.data.id}/runs`, { dataset_example_id: item.id, output, repetition_number: 1, ...times });
    await post('/v1/experiment_evaluations', { experiment_run_id: run.data.id, name: 'correct', annotator_kind: 'CODE', result: { score }, ...times });
  }
  await p.go(`datasets/${dataset.name}`);
  await p.tab.getByRole('row', { name: /Australia.*Sydney.*correct: 0.*It is <b>Canberra.*correct: 1/ }).waitFor();
  await p.row('Compare large').getByText('1.00', { exact: true }).waitFor();
  await p.sees('Team research');
  await check('dataset');
  await label('Compare small').uncheck();
  await p.tab.reload();
  await p.sees('It is <b>');
  assert.equal(await p.tab.getByText('Sydney').count(), 0);
});

test("a team's admin sees only that team's keys and data", { skip }, async () => {
  const { secret: token } = await cluster.admin('POST', 'tokens', { name: 'lead', team: 'support' });
  await p.go('prompts');
  await p.press('Log out');
  await p.logIn(token);
  for (const screen of ['prompts', 'prompts/hello', 'datasets', 'review', 'scores', 'playground']) {
    await p.go(screen);
    assert.doesNotMatch(await p.tab.locator('main').textContent(), /research|Weekly|Weather|may only/, screen);
  }
  assert.deepEqual(await label('Charge to').locator('option').allTextContents(), ['Choose a key', 'player (support)', 'Another key, by its secret']);
  assert.equal(await label('Charge to').inputValue(), 'player', 'the only key is chosen');
  assert.deepEqual(p.wrong, []);
});
