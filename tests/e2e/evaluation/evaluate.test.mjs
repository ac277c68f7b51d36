// Tests the evaluators and experiments that the cluster runs.
import assert from 'node:assert';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';

const completion = (content) => ({ choices: [{ index: 0, message: { role: 'assistant', content }, finish_reason: 'stop' }], usage: { prompt_tokens: 10, completion_tokens: 5 } });
const prompt = (name, model, content) => ({ kind: 'prompt', name, spec: { model, messages: [{ role: 'user', content }] } });

test('the cluster runs evaluators and experiments', { timeout: 240000 }, async (t) => {
  const models = {
    same: (text) => text,
    upper: (text) => text.toUpperCase(),
    echo: (text) => JSON.stringify({ score: 0.5, reason: text }),
    judge: (text) => (text.includes('riddle') ? 'I cannot tell.' : JSON.stringify({ score: Number(/A: [A-Z]+$/.test(text)), reason: text })),
  };
  const vendor = await provider(t, { '/chat/completions': async ({ body }) => completion(await models[body.model](body.messages.at(-1).content)) });
  const { cluster: c, url } = await world(t, { v: { dialect: 'openai', base_url: `${vendor.url}/v1` } });
  const evaluator = (name, spec) => ({ kind: 'evaluator', name, spec: { prompt: 'judge', key: 'judge', ...spec } });
  await c.until('all features are on', () => c.apply(prompt('judge', 'v/judge', 'Q: {{input}} A: {{output}}')));
  const { secret } = await c.key({ team: 'a', name: 'app', can: ['read', 'prompts'] });
  for (const name of ['judge', 'thrifty']) await c.key({ team: 'a', name });
  const call = (where, body, headers) => fetch(url + where, { method: body ? 'POST' : 'GET', body: JSON.stringify(body), headers: { authorization: `Bearer ${secret}`, ...headers } });
  const ask = async (model, content, headers, more) => {
    const a = await call('/v1/chat/completions', { model, messages: [{ role: 'user', content }], ...more }, headers);
    assert.equal(a.status, 200, await a.text());
    return a.headers.get('x-request-id');
  };
  const rows = async (query) => (await c.admin('GET', `requests?limit=1000&content=1&${query}`)).items;
  const some = (query, n = 1) => c.until(query, async () => { const r = await rows(query); return r.length >= n && r; });
  // Workers apply changes in order, so once a new key works, the earlier changes are in effect.
  const apply = async (...resources) => {
    await c.apply(...resources);
    const key = await c.key({ team: 'a' });
    await c.until('the change is known', async () => (await call('/v1/models', undefined, { authorization: `Bearer ${key.secret}` })).ok);
  };

  await t.test('an evaluator scores requests and streams, but not its own judge calls', async () => {
    assert.match((await c.apply(evaluator('loud', { team: 'a', percent: 100 }))).warnings.join(), /record_content/);
    await assert.rejects(c.apply(evaluator('bad', { key: 'nobody' })), /nobody/);
    await assert.rejects(c.apply(evaluator('bad', { percent: 101 })), /percent/);
    await apply({ kind: 'team', name: 'a', spec: { record_content: true } });
    const trace = 'ab'.repeat(16), id = await ask('v/upper', 'hello', { traceparent: `00-${trace}-${'cd'.repeat(8)}-01` });
    await some('kind=score');
    const { scores } = await (await call(`/api/public/traces/${trace}`)).json();
    assert.deepEqual(scores.map((s) => [s.name, s.value, s.comment, s.observationId, s.source]), [['loud', 1, 'Q: hello A: HELLO', id, 'EVAL']]);
    const [streamed] = await some(`kind=score&parent=${await ask('sim/echo', '"{{output}}" ü', {}, { stream: true })}`);
    assert.equal(streamed.why, 'Q: "{{output}}" ü A: "{{output}}" ü');
    const [failed] = await some(`errors=1&parent=${await ask('v/same', 'riddle')}`);
    assert.equal(failed.why, 'loud: The judge gave no score: I cannot tell.');
    assert.deepEqual((await some('key=judge', 3)).map((r) => r.metadata), Array(3).fill({ evaluator: 'loud' }));

    // The score reaches the trace of the SDK's span even without a traceparent.
    const [r] = await rows(`id=${streamed.parent}`), iso = (us) => new Date(us / 1000).toISOString();
    await call('/api/public/ingestion', { batch: [{ id: '1', type: 'generation-create', body: { id: 'g', traceId: 'own', model: 'sim/echo', startTime: iso(r.at_us), endTime: iso(r.at_us + r.total_us), usage: { input: r.input_tokens, output: r.output_tokens } } }] });
    assert.deepEqual((await (await call('/api/public/traces/own')).json()).scores.map((s) => [s.name, s.observationId]), [['loud', 'g']]);
  });

  await t.test("evaluators sample requests, and the judge's budget stops only the judge", async () => {
    await apply(evaluator('loud', {}), evaluator('half', { team: 'a', percent: 50 }), evaluator('never', { team: 'a', percent: 100, asked: 'other/*' }),
      evaluator('capped', { team: 'a', percent: 100, key: 'thrifty' }), { kind: 'budget', name: 'judging', spec: { match: { key: 'thrifty' }, unit: 'requests', limit: 3, window: { every: 'once' } } });
    for (let i = 0; i < 60; i++) await ask('v/same', `n${i}`);
    assert.match((await some('kind=event&code=budget_exceeded', 57))[0].why, /^capped: .*judging/);
    assert.equal((await some('kind=score&name=capped', 3)).length, 3);
    assert.ok((await some('kind=score&name=half', 8)).length <= 52); // Either bound fails once in a billion runs.
    assert.deepEqual(await rows('name=never'), []);
    for (const name of ['half', 'capped']) await c.admin('DELETE', `evaluators/${name}`);
  });

  const rule = (name, spec) => ({ kind: 'evaluator', name, spec: { team: 'a', percent: 100, target: 'spans', project: 'rules', ...spec } });
  const span = (trace, id, kind, attributes, parent) => ({ name: id, context: { trace_id: trace, span_id: id }, parent_id: parent, span_kind: kind, start_time: new Date().toISOString(), end_time: new Date().toISOString(), attributes });
  await t.test('rules score the spans that they select, once each', async () => {
    for (const [spec, cause] of [[{ type: 'pattern', pattern: '(' }, /pattern/], [{ type: 'json_schema', schema: { type: 'nope' } }, /schema/], [{ type: 'contains' }, /value/], [{ type: 'toxicity', key: 'judge' }, /model/], [{ type: 'contains', value: 'x', span_kind: 'odd' }, /span_kind/]]) {
      await assert.rejects(c.apply(rule('bad', spec)), cause);
    }
    const rules = { same: { type: 'exact_match', value: 'GRÜN.', ignore_case: true }, has: { type: 'contains', value: 'n' }, digit: { type: 'pattern', pattern: '\\d' }, valid: { type: 'json_schema', schema: { type: 'object', required: ['n'] } } };
    await apply(...Object.entries(rules).map(([name, spec]) => rule(name, { ...spec, span_kind: 'generation' })));
    const data = [span('r', 'tool', 'TOOL', { 'output.value': 'x' }), span('r', 'word', 'LLM', { 'output.value': ' grün. ' }), span('r', 'json', 'LLM', { 'output.value': '{"n":1}' })];
    for (const project of ['elsewhere', 'rules', 'rules']) await call(`/v1/projects/${project}/spans`, { data: project === 'rules' ? data : [span('r', 'other', 'LLM', { 'output.value': 'x' })] });
    assert.deepEqual((await some('kind=score&trace=r', 8)).map((s) => `${s.parent} ${s.name} ${s.output}`).sort(),
      ['json digit 1', 'json has 1', 'json same 0', 'json valid 1', 'word digit 0', 'word has 1', 'word same 1', 'word valid 0']);
    // A batch that is larger than the number of evaluations at a time is scored in full.
    await call('/v1/projects/rules/spans', { data: Array.from({ length: 300 }, (_, i) => span('many', `s${i}`, 'LLM', { 'output.value': 'x' })) });
    await some('kind=score&trace=many&name=has', 300);
    for (const name of Object.keys(rules)) await c.admin('DELETE', `evaluators/${name}`);
  });

  await t.test('a built-in judge sees the documents of a trace, and the input of an updated span', async () => {
    const judge = { model: 'v/echo', key: 'judge' };
    await apply(rule('true', { type: 'faithfulness', target: 'traces', delay: '100ms', ...judge }), rule('apt', { type: 'relevance', project: '*', span_name: 'late', ...judge }));
    await call('/v1/projects/rules/spans', { data: [span('rag', 'find', 'RETRIEVER', { 'retrieval.documents.0.document.content': 'It is blue.' }, 'root'), span('rag', 'root', 'CHAIN', { 'input.value': 'Colour?', 'output.value': 'Blue.' })] });
    await call('/api/public/ingestion', { batch: [['create', { name: 'late', input: 'Q' }], ['update', { output: 'A', endTime: new Date().toISOString() }]].map(([type, body]) => ({ id: type, type: `generation-${type}`, body: { id: 'late', traceId: 'two', ...body } })) });
    const [trace] = await some('kind=score&name=true'), [late] = await some('kind=score&name=apt');
    assert.deepEqual([trace.trace, trace.parent ?? '', JSON.parse(trace.why)], ['rag', '', { input: 'Colour?', output: 'Blue.', context: 'It is blue.' }]);
    assert.deepEqual([late.parent, JSON.parse(late.why)], ['late', { input: 'Q', output: 'A' }]);
    for (const name of ['true', 'apt']) await c.admin('DELETE', `evaluators/${name}`);
  });

  await t.test('a trace whose top span has a remote parent is scored, but not the steps of one that is still running', async () => {
    await apply(rule('sunny', { type: 'contains', value: 'Sunny', target: 'traces', delay: '100ms' }));
    const step = (trace, id, parent, more) => span(trace, id, 'CHAIN', { 'output.value': 'Sunny.', ...more }, parent);
    await call('/v1/projects/rules/spans', { data: [step('running', 'first', 'open'), step('running', 'second', 'open')] });
    await call('/v1/projects/rules/spans', { data: [step('continued', 'child', 'top', { 'output.value': 'Rain.' }), step('continued', 'top', 'caller'),
      step('marked', 'app', 'caller', { 'langfuse.internal.is_app_root': true })] });
    assert.deepEqual((await some('kind=score&name=sunny', 2)).map((s) => `${s.trace} ${s.output}`).sort(), ['continued 1', 'marked 1']);
    await c.admin('DELETE', 'evaluators/sunny');
  });

  const run = (...args) => c.ctl('experiment', 'run', ...args);
  await t.test('an experiment compares two models on a dataset built from requests', async () => {
    await apply({ kind: 'dataset', name: 'words', spec: { team: 'a', title: 'words' } }, { kind: 'model', name: 'v/upper', spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 2 } });
    assert.match((await run('words', '--key', 'app', '--model', 'v/same')).err, /has 0 items/);
    for (const word of ['a', 'b', 'c', 'd', 'e', 'F']) await ask('v/upper', word, { 'x-quorate-session': 'good' });
    await some('session=good', 6);
    assert.equal((await c.admin('POST', 'datasets/words/items?session=good')).added, 6);
    const r = await run('words', '--key', 'app', '--model', 'v/upper,v/same', '--evaluator', 'loud', '-o', 'json');
    assert.equal(r.code, 0, r.err);
    const both = JSON.parse(r.out);
    assert.deepEqual(both.map((e) => [e.name, e.state, e.runs, Object.fromEntries(e.scores.map((s) => [s.name, s.mean]))]),
      [['v/upper', 'done', 6, { exact_match: 1, loud: 1 }], ['v/same', 'done', 6, { exact_match: 0.166666, loud: 0.166666 }]]);
    assert.equal(both[0].cost_usd, '0.00012');
    assert.match((await c.ctl('dataset', 'show', 'words', both.map((e) => e.id).join())).out, /v\/upper: "B" .*loud=1.*\n {2}v\/same: "b" .*loud=0/);
    assert.match((await c.ctl('experiment', 'list', 'words')).out, /v\/upper +done +6 .*exact_match=1/);
    const page = await c.admin('GET', 'datasets/words/items?limit=4');
    assert.equal((await c.admin('GET', `datasets/words/items?after=${page.next}`)).items.length, 2);
    // The SDKs can read these experiments.
    assert.equal((await (await call('/api/public/datasets/words/runs/v%2Fsame')).json()).datasetRunItems.length, 6);
    assert.equal((await (await call(`/v1/experiments/${encodeURIComponent(Buffer.from(`Experiment:${both[0].id}`).toString('base64'))}/json`)).json())[0].annotations.length, 2);
  });

  await t.test("filling a dataset again keeps what was edited, and takes no experiment's or judge's call", async () => {
    const items = async () => (await c.admin('GET', 'datasets/words/items')).items;
    const [{ id, input }] = await items();
    await c.admin('PUT', `datasets/words/items?id=${id}`, { input, expected: 'by hand', metadata: { hard: true } });
    const before = await items();
    assert.deepEqual(await c.admin('POST', 'datasets/words/items?session=good'), { added: 0, updated: 0, unchanged: 6, left_out: 0 });
    assert.match((await c.ctl('dataset', 'fill', 'words', '--filter', 'session=good')).out, /^0 items added.*and 6 because the dataset has them/);
    assert.equal((await c.admin('POST', 'datasets/words/import?replace=false', [{ id, input: 'other' }])).unchanged, 1);
    assert.deepEqual(await items(), before);
    assert.equal((await c.admin('POST', 'datasets/words/import', [{ id, input, expected: 'from a file' }])).updated, 1);

    await c.apply({ kind: 'dataset', name: 'later', spec: { team: 'a', title: 'later' } });
    await some('name=internal&model=upper', 6);
    const ofApplication = (await rows('model=upper')).filter((row) => row.name !== 'internal');
    assert.equal((await c.admin('POST', 'datasets/later/items?model=upper')).added, ofApplication.length);
    assert.equal((await c.admin('POST', 'datasets/later/items?model=upper&name=internal')).added, 6);
  });

  for (const verb of ['stop', 'delete']) {
    await t.test(`experiment ${verb} begins no further item`, async () => {
      const gate = Promise.withResolvers();
      const begun = new Set();
      models[verb] = (text) => { if (text !== 'Hi') begun.add(text); return gate.promise.then(() => text); };
      const { ids: [id] } = await c.admin('POST', 'datasets/words/experiments', { key: 'app', variants: [{ model: `v/${verb}` }] });
      const state = async () => (await c.admin('GET', 'datasets/words/experiments')).items.find((e) => e.id === id);
      await c.until('four of six items have begun', async () => begun.size === 4);
      const { code, err } = await c.ctl('experiment', verb, 'words', id);
      assert.deepEqual([code, err], [0, '']);
      gate.resolve();
      await some(`model=${verb}`, 4);
      if (verb === 'stop') {
        await c.until('those are kept', async () => (await state()).runs === 4);
        assert.equal((await state()).state, 'stopped');
        assert.match((await c.ctl('experiment', 'stop', 'words', id)).out, /had ended already/);
        await c.admin('DELETE', `datasets/words/experiments?id=${id}`);
      }
      await assert.rejects(c.admin('DELETE', `datasets/words/experiments?id=${id}`), /404/);
      assert.deepEqual([await state(), begun.size], [undefined, 4]);
    });
  }

  await t.test('a queue takes a request once, and a score is deleted by its author or an admin', async () => {
    const queue = await c.admin('POST', 'queues?team=a', { name: 'weekly', score_config_ids: [] });
    const enqueue = (type) => c.admin('POST', `queues/${queue.id}/items`, { object_type: type, object_id: 'r' });
    const first = await enqueue('OBSERVATION');
    await c.admin('PATCH', `queue_items/${first.id}`, { status: 'COMPLETED' });
    for (const type of ['OBSERVATION', 'TRACE']) {
      const { id, status, repeated } = await enqueue(type);
      assert.deepEqual([id, status, repeated], [first.id, 'COMPLETED', true]);
    }
    assert.equal((await enqueue('SESSION')).repeated, undefined);

    const as = async (name) => {
      const { secret: token } = await c.admin('POST', 'tokens', { name, team: 'a', role: 'developer' });
      return (method, where, body, headers) => fetch(`http://127.0.0.1:${c.nodes[0].admin}/admin/v1/${where}`,
        { method, body: JSON.stringify(body), headers: { authorization: `Bearer ${token}`, ...headers } });
    };
    const [ann, bo] = [await as('ann'), await as('bo')];
    for (const id of ['one', 'two']) assert.equal((await ann('POST', 'scores', { id, name: 'tone', value: 1, trace: 'r' })).status, 201);
    assert.deepEqual([(await bo('DELETE', 'scores/one')).status, (await ann('DELETE', 'scores/one')).status], [403, 200]);
    await c.admin('DELETE', 'scores/two?team=a');
    assert.deepEqual([(await ann('DELETE', 'scores/one')).status, await rows('kind=score&name=tone')], [404, []]);

    const taken = await ann('PUT', 'datasets/words', { team: 'a', title: 'again' }, { 'if-match': '0' });
    assert.match((await taken.json()).error.message, /^dataset words already exists/);
  });

  await t.test('an experiment compares two prompt versions, and invalid arguments are reported', async () => {
    await c.apply(prompt('greet', 'v/same', 'Hi {{name}}'), { kind: 'dataset', name: 'names', spec: { team: 'a', title: 'names' } });
    await apply(prompt('greet', 'v/same', 'Dear {{name}}'));
    assert.ok((await call('/api/public/dataset-items', { datasetName: 'names', input: { name: 'Ada' }, expectedOutput: 'Dear Ada' })).ok);
    assert.match((await run('names', '--key', 'app', '--prompt', 'greet@1,greet')).out, /greet@1 .*exact_match=0\n.*greet@2 .*exact_match=1/);
    assert.match((await run('names', '--key', 'app', '--prompt', 'greet@9')).err, /Prompt version greet@9 not found/);
    assert.match((await run('names', '--key', secret, '--prompt', 'greet')).out, /exact_match=1/);
    await assert.rejects(c.admin('POST', 'datasets/names/experiments'), /400/);
    await c.admin('POST', 'keys/thrifty/revoke');
    const r = await run('names', '--key', 'thrifty', '--prompt', 'greet', '-o', 'json');
    assert.equal(r.code, 1);
    assert.match((await c.ctl('dataset', 'show', 'names', JSON.parse(r.out)[0].id)).out, /revoked/);
  });

  await t.test('an experiment is refused if no item has a variable of its prompt, and runs if some do', async () => {
    await c.apply({ kind: 'dataset', name: 'some', spec: { team: 'a', title: 'some' } });
    await apply(prompt('outer', 'v/same', '{{input}} @@@langfusePrompt:name=greet|version=1@@@'));
    const add = async (input) => assert.ok((await call('/api/public/dataset-items', { datasetName: 'some', input })).ok);
    await add({ nmae: 'Ada' });
    for (const name of ['greet', 'outer']) {
      await assert.rejects(c.admin('POST', 'datasets/some/experiments', { key: 'app', variants: [{ model: 'v/same' }, { prompt: name }] }),
        /400.*requires the variable name as a string, which no item/);
    }
    await add({ name: 'Ada' });
    const [{ id }] = JSON.parse((await run('some', '--key', 'app', '--prompt', 'greet', '-o', 'json')).out);
    assert.match((await c.ctl('dataset', 'show', 'some', id)).out, /requires the variable name/);
  });

  await t.test("a prompt name resolves within the key's team", async () => {
    const own = prompt('greet-own', 'v/same', 'Yo {{name}}');
    await apply({ ...own, spec: { ...own.spec, team: 'a', aliases: ['greet'] } });
    assert.match((await run('names', '--key', 'app', '--prompt', 'greet')).out, /greet-own@1 .*exact_match=0/);
    await c.admin('DELETE', 'prompts/greet-own');
  });

  for (const signal of ['SIGTERM', 'SIGKILL']) {
    await t.test(`an experiment resumes after ${signal}, and repeats no run`, async () => {
      const key = signal.toLowerCase(), model = `v/${key}`;
      let calls = 0;
      models[key] = (text) => { calls++; return text; };
      await c.key({ team: 'a', name: key });
      await apply({ kind: 'limit', name: key, spec: { match: { key }, requests_per_day: 2 } }, { kind: 'evaluator', name: 'lower', spec: { type: 'pattern', pattern: '^[a-z]$' } });
      const { ids } = await c.admin('POST', 'datasets/words/experiments', { key, variants: [{ model }], evaluators: ['lower'] });
      const state = async () => (await c.admin('GET', `datasets/words/items?experiments=${ids}`)).experiments[0];
      await c.until('the runs that the limit allows are there', async () => calls > 0 && (await state()).runs === calls);
      assert.equal((await state()).state, 'running');
      await c.admin('DELETE', 'evaluators/lower');
      const { process: node } = c.nodes[0];
      await c.kill(c.nodes[0], signal);
      assert.equal(node.exitCode, signal === 'SIGTERM' ? 0 : null, c.logs());
      c.run(c.nodes[0]);
      await c.ready();
      await c.until('the limit is gone', () => c.admin('DELETE', `limits/${key}`).then(() => true));
      const done = await c.until('it is done', async () => { const s = await state(); return s.state === 'done' && s; });
      assert.deepEqual([done.runs, done.failed, calls, done.scores.find((s) => s.name === 'lower').count], [6, 0, 6, 6]);
    });
  }
});
