// OpenAI's Decisions API, with the official Python SDK: charges, budgets, records, allowed models and guardrails.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import test from 'node:test';
import { promisify } from 'node:util';
import { provider, world } from '../lib/provider.mjs';
import { python } from '../lib/python.mjs';
import { long } from '../lib/tier.mjs';

const SDK = `
import json, sys, openai
client = openai.OpenAI(base_url=sys.argv[1], api_key=sys.argv[2], max_retries=0, _strict_response_validation=True)
raw = client.decisions.with_raw_response.create(**json.loads(sys.argv[3]))
print(json.dumps({"headers": dict(raw.headers), "decision": raw.parse().to_dict()}))`;
const MODEL = 'openai/gpt-6-luna';
const predicate = (instructions) => ({ type: 'predicate', instructions });
const user = (part) => [{ role: 'user', content: [part] }];

// As in recorded responses, a question adds about 120 tokens of input, and one of output.
function decide({ body: { model, input, questions, ...rest }, bytes }) {
  if (Object.keys(rest).length > 0 || !input || model !== 'gpt-6-luna') return { status: 400, body: { error: { message: 'Unknown parameter.' } } };
  const tokens = 100 + 120 * questions.length + (bytes.includes('input_image') ? 2500 : 0);
  return { model, answers: questions.map(() => ({ type: 'predicate', name: null, probability: 0.9 })),
    usage: { input_tokens: tokens, input_tokens_details: { cached_tokens: 50, cache_write_tokens: 20 }, output_tokens: questions.length,
      output_tokens_details: { reasoning_tokens: 0 }, total_tokens: tokens + questions.length } };
}

test('decisions', async (t) => {
  const mock = await provider(t, { '/v1/decisions': decide });
  const { cluster, url } = await world(t, { openai: { behaves_as: 'openai', base_url: `${mock.url}/v1`, api_key: { value: 'mock-credential' } } });
  async function member(name, { budget, guardrail, key } = {}) {
    const match = { team: name };
    await cluster.apply({ kind: 'team', name, spec: { record_content: true } },
      { kind: 'budget', name, spec: { match, unit: 'usd', limit: 1, window: { every: 'once' }, ...budget } },
      ...guardrail ? [{ kind: 'guardrail', name, spec: { match, ...guardrail } }] : []);
    const { secret } = await cluster.key({ team: name, ...key }), headers = { authorization: `Bearer ${secret}` };
    await cluster.until('the key is known', async () => (await fetch(`${url}/v1/models`, { headers })).ok);
    return Object.assign(async (more) => {
      mock.asked.length = 0;
      const r = await fetch(`${url}/v1/decisions`, { method: 'POST', headers, body: JSON.stringify({ model: MODEL, input: 'Hi', questions: [predicate('Polite?')], ...more }) });
      const { error } = await r.json();
      assert.equal(mock.asked.length, r.ok ? 1 : 0, JSON.stringify(error));
      return error?.code ?? 'served';
    }, { secret });
  }

  await t.test('the SDK gets its answers, and only the input is charged', { skip: long || (!python('openai') && 'the Python SDK is not installed') }, async () => {
    const request = { model: MODEL, input: 'My parcel is lost.', questions: [predicate('Urgent?'), predicate('Polite?')] };
    const { stdout } = await promisify(execFile)(python('openai'), ['-c', SDK, `${url}/v1`, (await member('sdk')).secret, JSON.stringify(request)]);
    const { headers, decision } = JSON.parse(stdout);
    assert.deepEqual(decision.answers.map((a) => a.probability), [0.9, 0.9]);
    assert.equal(headers['x-quorate-cost-usd'], '0.00003'); // 270 tokens at 0.10 USD a million, 50 at 0.01 and 20 at 0.125.
    await cluster.until('it is settled', async () => Number((await cluster.admin('GET', 'budgets/sdk/status')).spent) === 0.00003);
    const record = await cluster.until('it is recorded', () => cluster.admin('GET', `requests/${headers['x-request-id']}`).then((r) => r.output && r, () => null));
    assert.match(JSON.stringify([record.input, record.output]), /parcel.*Urgent.*probability/);
    assert.equal(record.input_tokens, 340);
  });

  await t.test('a budget reserves for each question and each image', async () => {
    const ask = await member('tight', { budget: { unit: 'tokens', limit: 2500 } });
    const image = { type: 'input_image', image_url: `${mock.url}/photo.png` };
    for (const more of [{ questions: Array(25).fill(predicate('?')) }, { input: user(image) }, { questions: [predicate([image])] }]) {
      assert.equal(await ask(more), 'budget_exceeded');
    }
    assert.equal(await ask(), 'served');
    assert.equal(await (await member('images', { budget: { limit: 0.02 } }))({ input: user(image) }), 'served');
  });

  await t.test('allowed models apply, and a route skips targets without this API', async () => {
    await cluster.apply({ kind: 'route', name: 'triage', spec: { targets: [{ provider: 'sim', model: 'echo' }], fallbacks: [{ provider: 'openai', model: 'gpt-6-luna' }] } });
    const ask = await member('few', { key: { models: ['triage'], max_output_tokens: 100 } });
    assert.equal(await ask(), 'model_not_allowed');
    assert.equal(await ask({ model: 'triage' }), 'served');
    assert.equal(await ask({ model: 'triage', questions: [] }), 'invalid_request');
    assert.equal(await ask({ model: 'triage', input: 'word '.repeat(600000) }), 'served');
  });

  await t.test('guardrails see every text', async () => {
    const mail = 'ada@example.com', json = (data) => ({ type: 'input_json', data });
    const blocked = await member('blocks', { guardrail: { checks: [{ type: 'pii', action: 'block' }] } });
    const redacted = await member('redacts', { guardrail: { checks: [{ type: 'pii', action: 'redact' }] } });
    for (const more of [{ input: mail }, { input: user({ type: 'input_text', text: mail }) }, { input: user(json({ id: mail })) },
      { input: user(json([{ data: { name: mail } }])) }, { input: [{ type: 'function_call_output', call_id: 'c', output: mail }] },
      { questions: [predicate(mail)] }, { questions: [predicate([json({ to: mail })])] },
      { questions: [{ type: 'choice', instructions: 'Who?', choices: [{ value: mail }, { value: true }] }] },
      { questions: [{ type: 'score', instructions: 'How?', levels: [{ label: 'low', description: mail }] }] }]) {
      assert.equal(await blocked(more), 'guardrail_blocked', JSON.stringify(more));
      assert.equal(await redacted(more), 'served');
      assert.ok(!mock.asked[0].bytes.includes(mail), JSON.stringify(more));
    }
    assert.equal(await blocked(), 'served');
  });
});
