// Phoenix's operations, and a walk through those that Quorate serves (see walk.mjs).
import assert from 'node:assert';

export const name = 'Phoenix';
export const file = 'phoenix-openapi.json';

const operations = (paths) => Object.entries(paths).flatMap(([where, methods]) => methods.split(' ').map((method) => `${method} ${where}`));
export const served = operations({
  '/v1/annotation_configs': 'GET POST', '/v1/annotation_configs/{config_identifier}': 'GET',
  '/v1/annotation_configs/{config_id}': 'PUT DELETE', '/v1/projects/{project_identifier}/annotation_configs': 'GET PUT',
  '/v1/projects/{project_identifier}/annotation_configs/{config_identifier}': 'PUT DELETE',
  '/v1/projects/{project_identifier}/span_annotations': 'GET DELETE', '/v1/projects/{project_identifier}/trace_annotations': 'GET DELETE',
  '/v1/projects/{project_identifier}/session_annotations': 'GET DELETE', '/v1/dataset_labels': 'GET POST',
  '/v1/dataset_labels/{label_id}': 'GET PATCH DELETE', '/v1/datasets/{dataset_identifier}/labels': 'GET PUT',
  '/v1/datasets/{dataset_identifier}/labels/{label_id}': 'PUT DELETE', '/v1/datasets': 'GET', '/v1/datasets/{id}': 'DELETE GET',
  '/v1/datasets/{id}/versions': 'GET', '/v1/datasets/upload': 'POST', '/v1/datasets/{id}/examples': 'GET',
  '/v1/datasets/{dataset_identifier}/splits': 'POST', '/v1/datasets/{dataset_identifier}/splits/{split_id}': 'PATCH DELETE',
  '/v1/datasets/{id}/csv': 'GET', '/v1/datasets/{id}/jsonl': 'GET', '/v1/datasets/{id}/jsonl/openai_ft': 'GET',
  '/v1/datasets/{id}/jsonl/openai_evals': 'GET', '/v1/datasets/{dataset_id}/experiments': 'POST GET',
  '/v1/experiments/{experiment_id}': 'GET PATCH DELETE', '/v1/experiments/{experiment_id}/incomplete-runs': 'GET',
  '/v1/experiments/{experiment_id}/json': 'GET', '/v1/experiments/{experiment_id}/csv': 'GET',
  '/v1/experiments/{experiment_id}/tags': 'GET POST', '/v1/experiments/{experiment_id}/tags/{tag_identifier}': 'DELETE',
  '/v1/experiments/{experiment_id}/runs': 'POST GET', '/v1/experiments/{experiment_id}/incomplete-evaluations': 'GET',
  '/v1/experiment_evaluations': 'POST', '/v1/projects/{project_identifier}/traces': 'GET', '/v1/trace_annotations': 'POST',
  '/v1/trace_notes': 'POST', '/v1/traces/transfer': 'POST', '/v1/traces/{trace_identifier}': 'DELETE',
  '/v1/projects/{project_identifier}/spans/otlpv1': 'GET', '/v1/projects/{project_identifier}/spans': 'GET POST',
  '/v1/span_annotations': 'POST', '/v1/span_notes': 'POST', '/v1/spans/{span_identifier}': 'DELETE', '/v1/prompts': 'GET POST',
  '/v1/prompts/{prompt_identifier}/versions': 'GET', '/v1/prompt_versions/{prompt_version_id}': 'GET',
  '/v1/prompts/{prompt_identifier}/tags/{tag_name}': 'GET', '/v1/prompts/{prompt_identifier}/latest': 'GET',
  '/v1/prompt_versions/{prompt_version_id}/tags': 'GET POST', '/v1/prompt_versions/{prompt_version_id}/tags/{tag_name}': 'DELETE',
  '/v1/prompts/{prompt_identifier}': 'PATCH DELETE', '/v1/projects': 'GET POST', '/v1/projects/{project_identifier}': 'GET PUT DELETE',
  '/v1/sessions/{session_identifier}': 'GET DELETE', '/v1/sessions/delete': 'POST', '/v1/projects/{project_identifier}/sessions': 'GET',
  '/v1/session_annotations': 'POST', '/v1/session_notes': 'POST', '/v1/document_annotations': 'POST', '/v1/chat/completions': 'POST',
  '/arize_phoenix_version': 'GET', '/healthz': 'GET', '/readyz': 'GET',
});
// What the reference says about an operation, beyond the vendor's own description.
export const notes = {
  'POST /v1/datasets/upload': 'An upload that changes anything creates a version. `flatten_keys` is refused',
  'POST /v1/datasets/{dataset_identifier}/splits': 'A split belongs to one dataset, and changing it creates no version',
  'GET /v1/datasets/{id}/csv': 'Text that a spreadsheet would run as a formula starts with an apostrophe. An upload that has the column `node_id` removes it',
  'POST /v1/traces/transfer': 'Gateway requests cannot be moved',
  'GET /v1/projects/{project_identifier}/spans': '`limit` defaults to 100. The status `UNSET` is shown as `OK`',
  'POST /v1/span_annotations': 'The span may arrive later. A repeated annotation without an explanation or metadata keeps the earlier ones',
  'GET /v1/projects': '`default` holds gateway requests, and spans that name no project',
  'DELETE /v1/projects/{project_identifier}': 'After a transfer of traces, one call deletes up to 50,000 spans, and gets 503 if more remain',
};

export const unsupported = {
  'user management': operations({
    '/v1/user': 'GET', '/v1/users': 'GET POST', '/v1/users/{user_id}': 'DELETE',
  }),
  secrets: operations({
    '/v1/secrets': 'PUT',
  }),
  'API keys': operations({
    '/v1/user/api_keys': 'GET POST', '/v1/users/api_keys': 'GET', '/v1/user/api_keys/{api_key_id}': 'DELETE',
    '/v1/system/api_keys': 'GET POST', '/v1/system/api_keys/{api_key_id}': 'DELETE',
  }),
  'signing in': operations({
    '/auth/login': 'POST', '/auth/logout': 'GET', '/auth/refresh': 'POST', '/auth/password-reset-email': 'POST',
    '/auth/password-reset': 'POST', '/auth/ldap/login': 'POST', '/oauth2/{idp_name}/login': 'POST GET', '/oauth2/{idp_name}/tokens': 'GET',
  }),
  'agent sessions': operations({
    '/agents/server/sessions/{session_id}/chat': 'POST', '/v1/agent_sessions': 'POST GET', '/v1/agent_sessions/{session_id}': 'PATCH GET',
    '/v1/agent_sessions/{session_id}/messages': 'GET', '/v1/agent_sessions/{session_id}/compact': 'POST',
    '/v1/agent_sessions/{session_id}/tool_outputs': 'POST', '/v1/agent_sessions/{session_id}/tool_approvals': 'POST',
    '/v1/agent_sessions/{session_id}/chat': 'POST',
  }),
};

const P = '/v1/projects/{project_identifier}', D = '/v1/datasets/{dataset_identifier}', E = '/v1/experiments/{experiment_id}';
const pluck = (response, key) => response.data.map((x) => x[key]);
const ago = (seconds) => new Date(Date.now() - seconds * 1000).toISOString();
const times = { start_time: ago(2), end_time: ago(1) };

// Follows the cursor, one item at a time.
async function pages(api, operation, options, key) {
  const seen = [];
  for (let cursor; cursor !== null;) {
    const page = await api(operation, { ...options, query: { ...options.query, limit: 1, ...cursor && { cursor } } });
    assert.ok(page.data.length <= 1);
    seen.push(...pluck(page, key));
    cursor = page.next_cursor;
  }
  return seen;
}

async function projects(api) {
  const path = { project_identifier: 'shop' };
  await api(`GET ${P}`, { path, status: 404 });
  const { id } = (await api('POST /v1/projects', { body: { name: 'shop', description: 'first' } })).data;
  await api('POST /v1/projects', { body: { name: 'shop' }, status: 409 });
  await api('POST /v1/projects', { body: { name: 'Archive' } });
  await api(`PUT ${P}`, { path, body: { description: 'second' } });
  assert.equal((await api(`GET ${P}`, { path: { project_identifier: id } })).data.description, 'second');
  assert.deepEqual(await pages(api, 'GET /v1/projects', {}, 'name'), ['default', 'Archive', 'shop']);
  assert.deepEqual(pluck(await api('GET /v1/projects', { query: { name_contains: 'aRC' } }), 'name'), ['Archive']);
  assert.deepEqual((await api(`GET ${P}/spans`, { path })).data, []);
  await api(`DELETE ${P}`, { path: { project_identifier: 'default' }, status: 403 });
}

async function traces(api) {
  const path = { project_identifier: 'shop' };
  const span = (n, id, start, more, attributes) => ({ name: id, context: { trace_id: `${n}`.repeat(32), span_id: id.padEnd(16, '0') }, span_kind: 'CHAIN',
    start_time: ago(start), end_time: ago(start - n), status_code: 'OK', attributes: { 'session.id': `s${n}`, ...attributes }, ...more });
  await api(`POST ${P}/spans`, { path, body: { data: [span(1, 'a1', 50), span(2, 'b1', 60), span(3, 'c1', 30), span(4, 'd1', 20), span(5, 'e1', 10),
    span(1, 'a2', 49, { span_kind: 'LLM', parent_id: 'a1'.padEnd(16, '0'), events: [{ name: 'first token', timestamp: ago(48), attributes: { n: 1 } }] },
      { 'llm.token_count.prompt': 7, 'llm.token_count.completion': 2, metadata: { tier: 'gold' }, 'tag.tags': ['x'], ratio: 0.5 })] } });
  const spans = async (query) => pluck(await api(`GET ${P}/spans`, { path, query }), 'name');
  assert.deepEqual(await spans({ attribute: ['metadata.tier:gold', 'ratio:0.5'] }), ['a2']);
  assert.deepEqual(await spans({ start_time: ago(55), end_time: ago(25), parent_id: 'null' }), ['c1', 'a1']);
  await api(`GET ${P}/spans`, { path, query: { colour: 'red' }, status: 400 });
  await api(`GET ${P}/spans`, { path, query: { attribute: 'no colon' }, status: 400 });
  const [otlp] = (await api(`GET ${P}/spans/otlpv1`, { path, query: { name: 'a2' } })).data;
  assert.deepEqual([otlp.attributes.find((a) => a.key === 'ratio').value, otlp.events[0].name], [{ double_value: 0.5 }, 'first token']);

  const listed = async (query) => (await pages(api, `GET ${P}/traces`, { path, query }, 'trace_id')).map((id) => id[0]).join('');
  assert.equal(await listed({}), '54312');
  assert.equal(await listed({ sort: 'latency_ms', order: 'asc', start_time: ago(55), end_time: ago(15) }), '134');
  const [trace] = (await api(`GET ${P}/traces`, { path, query: { session_identifier: 's1', include_spans: true } })).data;
  assert.deepEqual([trace.token_count_total, trace.spans.map((s) => s.name)], [9, ['a1', 'a2']]);
  assert.deepEqual(await pages(api, `GET ${P}/sessions`, { path }, 'session_id'), ['s2', 's1', 's3', 's4', 's5']);
  assert.deepEqual((await api('GET /v1/sessions/{session_identifier}', { path: { session_identifier: 's1' } })).data.traces.map((x) => x.id), [trace.id]);
}

async function annotations(api) {
  const path = { project_identifier: 'shop' }, spanId = 'a2'.padEnd(16, '0');
  await api('POST /v1/document_annotations', { body: { data: [0, 1].map((position) => ({ span_id: spanId, document_position: position, name: 'fits', annotator_kind: 'LLM', result: { score: position } })) } })
    .then((made) => assert.equal(new Set(pluck(made, 'id')).size, 2));
  for (const [kind, id] of [['span', spanId], ['trace', '1'.repeat(32)], ['session', 's1']]) {
    const target = { [`${kind}_id`]: id }, list = `GET ${P}/${kind}_annotations`, query = { [`${kind}_ids`]: id };
    const annotate = (result, more) => api(`POST /v1/${kind}_annotations`, { query: { sync: true }, body: { data: [{ ...target, name: 'good', annotator_kind: 'CODE', result, ...more }] } });
    await annotate({ score: 0, label: 'no' });
    await annotate({ score: 1 });
    await annotate({ label: 'yes' }, { identifier: 'ada', annotator_kind: 'HUMAN' });
    for (const note of ['one', 'two']) await api(`POST /v1/${kind}_notes`, { body: { data: { ...target, note } } });
    assert.deepEqual((await pages(api, list, { path, query }, 'name')).sort(), ['good', 'good', 'note', 'note']);
    assert.deepEqual(pluck(await api(list, { path, query: { identifier: 'ada' } }), `${kind}_id`), [id]);
    assert.deepEqual((await api(list, { path: { project_identifier: 'Archive' }, query })).data, []);
    await api(`DELETE ${P}/${kind}_annotations`, { path, query: { name: 'good' }, status: 422 });
    await api(`DELETE ${P}/${kind}_annotations`, { path: { project_identifier: 'Archive' }, query: { delete_all: true } });
    await api(`DELETE ${P}/${kind}_annotations`, { path, query: { name: 'good', annotator_kind: 'HUMAN', delete_all: true } });
    assert.deepEqual(pluck(await api(list, { path, query: { ...query, exclude_annotation_names: 'note' } }), 'result'), [{ label: null, score: 1, explanation: null }]);
  }
}

async function configs(api) {
  const make = async (body) => (await api('POST /v1/annotation_configs', { body })).data;
  const mood = await make({ name: 'mood', type: 'CATEGORICAL', optimization_direction: 'MAXIMIZE', values: [{ label: 'up', score: 1 }, { label: 'down' }] });
  const share = await make({ name: 'share', type: 'CONTINUOUS', optimization_direction: 'NONE', lower_bound: 0, upper_bound: 1 });
  assert.equal((await make({ name: 'remark', type: 'FREEFORM', threshold: 0.5 })).threshold, 0.5);
  await api('POST /v1/annotation_configs', { body: { name: 'mood', type: 'FREEFORM' }, status: 409 });
  await api('POST /v1/annotation_configs', { body: { name: 'odd', type: 'CONTINUOUS', lower_bound: 2, upper_bound: 1 }, status: 422 });
  await api('PUT /v1/annotation_configs/{config_id}', { path: { config_id: share.id }, body: { ...share, upper_bound: null } });
  assert.deepEqual((await api('GET /v1/annotation_configs/{config_identifier}', { path: { config_identifier: 'share' } })).data, { ...share, upper_bound: null });
  assert.deepEqual((await pages(api, 'GET /v1/annotation_configs', {}, 'name')).sort(), ['mood', 'remark', 'share']);

  const path = { project_identifier: 'shop', config_identifier: 'remark' };
  const assigned = async () => pluck(await api(`GET ${P}/annotation_configs`, { path }), 'name').sort();
  await api(`PUT ${P}/annotation_configs/{config_identifier}`, { path });
  await api(`PUT ${P}/annotation_configs`, { path, body: { annotation_config_ids: [mood.id, share.id] } });
  assert.deepEqual(await assigned(), ['mood', 'share']);
  await api(`DELETE ${P}/annotation_configs/{config_identifier}`, { path: { ...path, config_identifier: mood.id } });
  await api('DELETE /v1/annotation_configs/{config_id}', { path: { config_id: share.id } });
  assert.deepEqual(await assigned(), []);
}

async function deletions(api) {
  const spans = async (project) => pluck(await api(`GET ${P}/spans`, { path: { project_identifier: project } }), 'name');
  await api('POST /v1/traces/transfer', { body: { trace_identifiers: ['1'.repeat(32)], destination_project_identifier: 'Archive' } });
  assert.deepEqual(await spans('Archive'), ['a2', 'a1']);
  await api('DELETE /v1/spans/{span_identifier}', { path: { span_identifier: 'a1'.padEnd(16, '0') } });
  await api('DELETE /v1/traces/{trace_identifier}', { path: { trace_identifier: '2'.repeat(32) } });
  await api('DELETE /v1/traces/{trace_identifier}', { path: { trace_identifier: '2'.repeat(32) }, status: 404 });
  await api('DELETE /v1/sessions/{session_identifier}', { path: { session_identifier: 's3' } });
  await api('POST /v1/sessions/delete', { body: { session_identifiers: ['s4', 'unknown'] } });
  assert.deepEqual([await spans('shop'), await spans('Archive')], [['e1'], ['a2']]);
  await api(`DELETE ${P}`, { path: { project_identifier: 'shop' } });
  assert.deepEqual(pluck(await api('GET /v1/projects'), 'name'), ['default', 'Archive']);
}

async function datasets(api) {
  const upload = async (rows, more) => (await api('POST /v1/datasets/upload', { query: { sync: true }, body: { action: 'update', name: 'sums',
    example_ids: Object.keys(rows), inputs: Object.values(rows).map((q) => ({ q, messages: [{ role: 'user', content: q }] })),
    outputs: Object.values(rows).map(() => ({ messages: [{ role: 'assistant', content: 'ok' }] })), ...more } })).data;
  const first = await upload({ a: '1+1', b: '=2+2', c: '3+3' }, { description: 'Easy.', splits: ['train', ['train', 'test'], 'test'] });
  const second = await upload({ a: 'one', b: '=2+2', d: '4+4' });
  assert.deepEqual([second.num_created_examples, second.num_updated_examples, second.num_deleted_examples], [1, 1, 1]);
  assert.equal((await upload({ a: 'one', b: '=2+2', d: '4+4' })).version_id, second.version_id);
  const id = first.dataset_id, path = { id, dataset_id: id, dataset_identifier: 'sums' };
  const examples = async (query) => (await api('GET /v1/datasets/{id}/examples', { path, query })).data.examples;
  const questions = async (query) => (await examples(query)).map((x) => x.input.q);
  assert.deepEqual(await questions({}), ['one', '=2+2', '4+4']);
  assert.deepEqual(await questions({ version_id: first.version_id }), ['1+1', '=2+2', '3+3']);
  assert.deepEqual(await questions({ version_id: first.version_id, split: 'test' }), ['=2+2', '3+3']);
  await api('GET /v1/datasets/{id}/examples', { path, query: { split: 'none' }, status: 404 });
  assert.deepEqual(await pages(api, 'GET /v1/datasets/{id}/versions', { path }, 'version_id'), [second.version_id, first.version_id]);
  assert.equal((await api('GET /v1/datasets/{id}', { path })).data.description, 'Easy.');
  assert.deepEqual(pluck(await api('GET /v1/datasets', { query: { name: 'sums' } }), 'example_count'), [3]);

  const [a, b, d] = (await examples({})).map((x) => x.id);
  const split = (await api(`POST ${D}/splits`, { path, body: { name: 'hard', example_ids: [a, b] } })).data, at = { ...path, split_id: split.id };
  await api(`POST ${D}/splits`, { path, body: { name: 'hard' }, status: 409 });
  await api(`PATCH ${D}/splits/{split_id}`, { path: at, body: { name: 'harder', add_example_ids: [d], remove_example_ids: [a] } });
  assert.deepEqual(await questions({ split: 'harder' }), ['=2+2', '4+4']);
  await api(`DELETE ${D}/splits/{split_id}`, { path: at });

  const lines = async (format) => (await api(`GET /v1/datasets/{id}/${format}`, { path })).trim().split('\n');
  assert.deepEqual((await lines('jsonl')).map((line) => JSON.parse(line).splits.sort()), [['train'], ['test', 'train'], []]);
  assert.equal(JSON.parse((await lines('jsonl/openai_ft'))[0]).messages.length, 2);
  assert.equal(JSON.parse((await lines('jsonl/openai_evals'))[0]).ideal, 'ok');
  assert.match((await lines('csv')).join('\n'), /^"id","node_id","input.q",[^]*,"'=2\+2",/);
  return { path, first };
}

async function labels(api, { path }) {
  const make = async (body) => (await api('POST /v1/dataset_labels', { body: { color: '#00ff00', ...body } })).data.id;
  const red = await make({ name: 'red' }), blue = await make({ name: 'blue' }), at = (id) => ({ ...path, label_id: id });
  await api('PATCH /v1/dataset_labels/{label_id}', { path: at(red), body: { color: '#ff0000' } });
  await api('PATCH /v1/dataset_labels/{label_id}', { path: at(red), body: { name: 'blue' }, status: 409 });
  assert.deepEqual((await api('GET /v1/dataset_labels/{label_id}', { path: at(red) })).data, { id: red, name: 'red', description: null, color: '#ff0000' });
  await api(`PUT ${D}/labels`, { path, body: { dataset_label_ids: [red] } });
  await api(`PUT ${D}/labels/{label_id}`, { path: at(blue) });
  await api(`DELETE ${D}/labels/{label_id}`, { path: at(red) });
  assert.deepEqual(pluck(await api(`GET ${D}/labels`, { path }), 'name'), ['blue']);
  await api('DELETE /v1/dataset_labels/{label_id}', { path: at(blue) });
  assert.deepEqual(pluck(await api('GET /v1/dataset_labels'), 'name'), ['red']);
}

async function experiments(api, { path: set, first }) {
  const make = async (body) => (await api('POST /v1/datasets/{dataset_id}/experiments', { path: set, body })).data;
  const made = await make({ name: 'old', version_id: first.version_id, splits: ['test'], repetitions: 2 }), other = await make({});
  assert.deepEqual([made.example_count, made.missing_run_count, other.example_count], [2, 4, 3]);
  const path = { experiment_id: made.id, tag_identifier: 'baseline' };
  const missing = async () => (await api(`GET ${E}/incomplete-runs`, { path })).data;
  const [b] = (await missing()).map((x) => x.dataset_example.id);
  const run = async (n, more) => (await api(`POST ${E}/runs`, { path, body: { dataset_example_id: b, repetition_number: n, output: { sum: 4 }, ...times, ...more } })).data.id;
  const id = await run(1);
  await run(2, { output: null, error: 'timed out' });
  assert.deepEqual((await missing()).map((x) => [x.dataset_example.input.q, x.repetition_numbers]), [['=2+2', [2]], ['3+3', [1, 2]]]);
  await run(2);
  assert.deepEqual(await pages(api, `GET ${E}/runs`, { path }, 'error'), [null, null]);
  await api('POST /v1/experiment_evaluations', { body: { experiment_run_id: id, name: 'right', annotator_kind: 'CODE', result: { score: 1 }, ...times } });
  const unscored = await api(`GET ${E}/incomplete-evaluations`, { path, query: { evaluation_name: ['right', 'short'] } });
  assert.deepEqual(pluck(unscored, 'evaluation_names').sort(), [['right', 'short'], ['short']]);
  assert.deepEqual((await api(`GET ${E}/json`, { path })).map((x) => x.input.q), ['=2+2', '=2+2']);
  assert.match(await api(`GET ${E}/csv`, { path }), /"annotation_right_score"/);
  await api(`PATCH ${E}`, { path, body: { description: 'Before the change.' } });
  const { data: now } = await api(`GET ${E}`, { path });
  assert.deepEqual([now.name, now.description, now.successful_run_count, now.missing_run_count], ['old', 'Before the change.', 2, 2]);

  const tags = async (experiment) => pluck(await api(`GET ${E}/tags`, { path: { experiment_id: experiment.id } }), 'name');
  for (const e of [made, other]) await api(`POST ${E}/tags`, { path: { experiment_id: e.id }, body: { name: 'baseline' } });
  await api(`DELETE ${E}/tags/{tag_identifier}`, { path });
  assert.deepEqual([await tags(made), await tags(other)], [[], ['baseline']]);
  await api(`DELETE ${E}`, { path, query: { delete_project: true } });
  assert.deepEqual(pluck(await api('GET /v1/datasets/{dataset_id}/experiments', { path: set }), 'id'), [other.id]);
  await api('DELETE /v1/datasets/{id}', { path: set });
}

async function prompts(api) {
  const add = async (content) => (await api('POST /v1/prompts', { body: { prompt: { name: 'greet', description: 'Says hello.' }, version: { model_provider: 'OPENAI', model_name: 'sim/echo',
    template: { type: 'chat', messages: [{ role: 'user', content }] }, template_type: 'CHAT', template_format: 'MUSTACHE', invocation_parameters: { type: 'openai', openai: {} } } } })).data.id;
  const first = await add('Hi'), second = await add('Hello'), path = { prompt_identifier: 'greet', prompt_version_id: first, tag_name: 'live' };
  const V = '/v1/prompt_versions/{prompt_version_id}', N = '/v1/prompts/{prompt_identifier}';
  assert.deepEqual(await pages(api, `GET ${N}/versions`, { path }, 'id'), [second, first]);
  assert.equal((await api(`GET ${N}/latest`, { path })).data.id, second);
  await api(`POST ${V}/tags`, { path, body: { name: 'live', description: 'In use.' } });
  assert.deepEqual((await api(`GET ${N}/tags/{tag_name}`, { path })).data, (await api(`GET ${V}`, { path })).data);
  assert.deepEqual(pluck(await api(`GET ${V}/tags`, { path }), 'description'), ['In use.']);
  await api(`DELETE ${V}/tags/{tag_name}`, { path });
  await api(`GET ${N}/tags/{tag_name}`, { path, status: 404 });
  await api(`PATCH ${N}`, { path, body: { metadata: { owner: 'ada' } } });
  assert.deepEqual((await api('GET /v1/prompts')).data.map((p) => [p.name, p.description, p.metadata]), [['greet', 'Says hello.', { owner: 'ada' }]]);
  await api(`DELETE ${N}`, { path });
  await api(`GET ${N}/latest`, { path, status: 404 });
}

export async function exercise(api) {
  for (const part of [projects, traces, annotations, configs, deletions, prompts]) await part(api);
  const set = await datasets(api);
  await labels(api, set);
  await experiments(api, set);
  for (const operation of ['GET /arize_phoenix_version', 'GET /healthz', 'GET /readyz']) await api(operation);
  await api('POST /v1/chat/completions', { body: { model: 'sim/echo', messages: [{ role: 'user', content: 'Hi' }] } });
}
