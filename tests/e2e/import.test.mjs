// A LiteLLM proxy is brought over: 30 deployments, its keys and budgets. Its clients change the base URL and nothing else.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import Anthropic from '@anthropic-ai/sdk';
import OpenAI from 'openai';
import { Cluster } from './lib/cluster.mjs';
import { provider } from './lib/provider.mjs';

const fixture = (name) => fs.readFileSync(path.resolve(import.meta.dirname, '../fixtures/litellm', name), 'utf8');
const usage = { prompt_tokens: 5, completion_tokens: 5, total_tokens: 10 };
const chat = ({ body, headers }) => (body.model === 'broken' ? { status: 500, body: { error: { message: 'out of order' } } }
  : { id: 'c1', object: 'chat.completion', created: 1, model: body.model, choices: [{ index: 0, message: { role: 'assistant', content: `${body.model} for ${headers.authorization ?? headers['api-key']}` }, finish_reason: 'stop' }], usage });
const message = ({ body }) => ({ id: 'm1', type: 'message', role: 'assistant', model: body.model, content: [{ type: 'text', text: body.model }], stop_reason: 'end_turn', stop_sequence: null, usage: { input_tokens: 5, output_tokens: 5 } });

test('a LiteLLM proxy is brought over, and its clients go on', async (t) => {
  const vendor = await provider(t, { '/chat/completions': chat, '/messages': message });
  for (const name of ['OPENAI', 'AZURE', 'ANTHROPIC', 'SECOND']) process.env[`${name}_API_KEY`] = `of-${name.toLowerCase()}`;
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  const at = (name) => path.join(cluster.dir, name);
  fs.writeFileSync(at('config.yaml'), fixture('config.yaml').replaceAll('http://127.0.0.1:PORT', vendor.url));
  fs.writeFileSync(at('dump.sql'), fixture('dump.sql'));

  const { code, out, err } = await cluster.ctlOffline('import', 'litellm', at('config.yaml'), '--db', at('dump.sql'));
  assert.equal(code, 0, err);
  for (const told of [/triton\/x: its vendor is not known/, /litellm_params.temperature \(of broken\): has no counterpart/, /success_callback/, /budget adjust ci-runner-week -0.25usd/]) assert.match(err, told);
  assert.doesNotMatch(`${out}${err}`, /sk-/, 'a key is known by its hash alone');
  fs.writeFileSync(at('cluster.yaml'), out);
  await cluster.until('it is applied', async () => {
    const r = await cluster.ctl('apply', '-f', at('cluster.yaml'));
    if (r.code !== 0) assert.match(r.err, /once all nodes|not before all nodes/);
    return r.code === 0;
  });

  assert.equal((await cluster.ctl('diff', '-f', at('cluster.yaml'), '--exit-code')).code, 0, 'as it stands in the file');

  const url = cluster.gatewayUrl(cluster.nodes[0]);
  const client = (apiKey) => new OpenAI({ apiKey, baseURL: url, maxRetries: 0 });
  const ask = (apiKey, model) => client(apiKey).chat.completions.create({ model, messages: [{ role: 'user', content: 'hi' }] }).then((r) => r.choices[0].message.content, (e) => e.status);
  await cluster.until('the keys are known', async () => (await ask('sk-alone-0003', 'in-house')) === 'our-model for Bearer none');

  await t.test('every model by its name', async () => {
    const expected = { 'gpt-4o-mini': 'gpt-4o-mini for Bearer of-openai', 'gpt-5-mini': 'gpt-5-mini for Bearer of-second', 'gpt-4': 'gpt-4o-mini for Bearer of-openai', 'team/assistant': 'gpt-4o-mini for Bearer of-openai',
      'claude-haiku': 'claude-haiku-4-5', fast: 'llama3.2 for undefined', 'openai/gpt-4.1-nano': 'gpt-4.1-nano for Bearer of-openai', broken: 'gpt-4o-mini for Bearer of-openai' };
    for (const [model, text] of Object.entries(expected)) assert.equal(await ask('sk-alone-0003', model), text, model);
    assert.match(await ask('sk-1234', 'gpt-4o'), /^gpt-4o(-eu for Bearer of-azure| for Bearer of-openai)$/, 'the master key');
    const claude = await new Anthropic({ apiKey: 'sk-support-0002', baseURL: url }).messages.create({ model: 'claude-sonnet', max_tokens: 10, messages: [{ role: 'user', content: 'hi' }] });
    assert.equal(claude.content[0].text, 'claude-sonnet-4-5');
  });

  await t.test('keys may ask what they might', async () => {
    assert.equal(await ask('sk-research-0001', 'in-house'), 403);
    assert.match(await ask('sk-research-0001', 'claude-haiku'), /haiku/, 'by the group of models of its team');
    assert.equal(await ask('sk-support-0002', 'gpt-4o-mini'), 403);
    for (const gone of ['sk-ended-0004', 'sk-ui-0005', 'sk-blocked-0006', 'sk-nobody']) assert.equal(await ask(gone, 'gpt-4o-mini'), 401, gone);
  });

  await t.test('budgets and limits hold', async () => {
    const { items } = await cluster.admin('GET', 'budgets');
    const limits = Object.fromEntries(items.map((b) => [b.name, `${b.spec.limit} ${b.spec.window.every} ${Object.entries(b.spec.match).join(' ')}`]));
    assert.deepEqual(limits, { 'Example-Ltd-month': '250 month org,Example-Ltd', 'Research-Development-day': '20 day team,Research-Development', 'all-month': '5000 month model,*',
      'ann-example.com-month': '100 month user,ann@example.com', 'ci-runner-gpt-4o-day': '1.5 day key,ci-runner model,gpt-4o', 'ci-runner-week': '5 week key,ci-runner' });
    const said = await cluster.until('two in a minute are enough', async () => (await ask('sk-support-0002', 'claude-sonnet')) === 429);
    assert.ok(said);
  });
});
