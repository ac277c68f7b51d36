// An error that means "this target cannot serve it" fails over, and one that means "the request is wrong" does not.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import test from 'node:test';
import { provider, world } from './lib/provider.mjs';
import { outsideData } from './lib/outside.mjs';

const { file, missing } = outsideData('recordings.jsonl.xz');
const ANSWER = { choices: [{ index: 0, finish_reason: 'stop', message: { role: 'assistant', content: 'Hi' } }], usage: { prompt_tokens: 1, completion_tokens: 1 } };
const DIALECTS = { chat: 'openai', responses: 'openai', messages: 'anthropic', gemini: 'gemini', converse: 'bedrock' };

// What each recorded error means, by the name of its recording. Every one must be listed.
const RECORDED = [
  [/model_name_suggestion/, 'fails over'],
  [/rejects_interleaved_function_calls/, 'wrong'],
  [/tool_use_failed/, 'fails over'],
  [/video-bedrock_nova|document-bedrock_claude/, 'wrong'],
  [/(image|video)-bedrock_claude|audio-openai|image-google_vertex/, 'fails over'],
  [/o1_mini_system_role|model_not_supported/, 'fails over'],
];

const message = (text, more) => ({ error: { message: text, ...more } });
const WRITTEN = [
  ['openai', 400, message('lab/m is not a valid model ID'), 'fails over'],
  ['openai', 400, { code: 'invalid-argument', error: 'Model not found: lab/m' }, 'fails over'],
  ['openai', 400, message('The supported API model names are a or b, but you passed lab/m.'), 'fails over'],
  ['openai', 400, message('The model is no longer supported.', { code: 'model_decommissioned' }), 'fails over'],
  ['openai', 413, message('Request too large for model on tokens per minute (TPM)', { code: 'rate_limit_exceeded' }), 'fails over'],
  ['openai', 498, message('Flex tier capacity exceeded'), 'fails over'],
  ['bedrock', 400, { message: 'invalid beta flag' }, 'fails over'],
  ['bedrock', 400, { message: 'thinking.odd: Extra inputs are not permitted' }, 'fails over'],
  ['anthropic', 400, message('thinking.odd: Extra inputs are not permitted'), 'wrong'],
  ['openai', 400, message("Invalid 'temperature': decimal below minimum value.", { code: 'decimal_below_min_value' }), 'wrong'],
  ['openai', 400, message('Unknown parameter: unsupported_thing', { code: 'unknown_parameter' }), 'wrong'],
  ['openai', 422, message('Bad.'), 'wrong'],
  ['openai', 413, message("This model's maximum context length is 8192 tokens."), 'too long'],
  ['bedrock', 400, { message: 'Input is too long for requested model.' }, 'too long'],
];

test('error classes', async (t) => {
  let next;
  const mock = await provider(t, { '/healthy/': () => ANSWER, '/': () => next });
  const dialects = [...new Set(Object.values(DIALECTS))];
  const { cluster, url, secret } = await world(t, {
    healthy: { dialect: 'openai', base_url: `${mock.url}/healthy/v1` }, ...Object.fromEntries(dialects.map((dialect) => [dialect, { dialect, base_url: mock.url }])),
  });
  const target = (name) => ({ provider: name, model: 'm' });
  const route = (name, first, more) => ({ kind: 'route', name, spec: { targets: [first], fallbacks: [target('healthy')], ...more } });
  await cluster.apply(...dialects.map((dialect) => route(dialect, target(dialect))), { kind: 'route', name: 'inner', spec: { targets: [target('openai')] } },
    route('own', { route: 'inner' }, { failover_on: { statuses: [422], patterns: ['Pool * is DRAINED'] } }));

  async function ask(model, status, body) {
    next = { status, body };
    const r = await fetch(`${url}/v1/chat/completions`, {
      method: 'POST', headers: { authorization: `Bearer ${secret}`, 'content-type': 'application/json' }, body: JSON.stringify({ model, messages: [{ role: 'user', content: 'Hi' }] }),
    });
    return { status: r.status, error: (await r.json()).error };
  }
  // The fallback has the same model, so it is no help for a prompt that is too long.
  async function meaning(model, status, body) {
    const r = await ask(model, status, body);
    if (r.status === 200) return 'fails over';
    assert.ok(r.status >= 400 && r.status < 500, JSON.stringify(r));
    return r.error.code === 'context_length_exceeded' ? 'too long' : 'wrong';
  }
  await cluster.until('the routes are known', async () => (await ask('own', 200, ANSWER)).status === 200);

  await t.test('errors from the vendors\' documentation and from bug reports', async () => {
    for (const [dialect, status, body, expected] of WRITTEN) assert.equal(await meaning(dialect, status, body), expected, JSON.stringify(body));
  });

  await t.test('every recorded error', { skip: missing }, async () => {
    const errors = execFileSync('xz', ['-dc', file], { maxBuffer: 2 ** 28 }).toString().trim().split('\n').map((line) => JSON.parse(line)).filter((r) => r.status >= 400);
    assert.ok(errors.length > 0);
    for (const r of errors) {
      assert.equal(await meaning(DIALECTS[r.api], r.status, JSON.parse(Buffer.from(r.body, 'base64'))), RECORDED.find(([name]) => name.test(r.name))?.[1], r.name);
    }
  });

  await t.test('without another target, the client gets the error', async () => {
    const r = await ask('openai/m', 400, message('No such option.', { code: 'unsupported_parameter' }));
    assert.deepEqual([r.status, r.error.code], [400, 'unsupported_parameter']);
  });

  await t.test('a route adds statuses and patterns', async () => {
    assert.equal(await meaning('own', 422, message('Bad.')), 'fails over');
    assert.equal(await meaning('own', 400, message('The pool "a" is drained.')), 'fails over');
    assert.equal(await meaning('own', 400, message('The pool is fine.')), 'wrong');
    await assert.rejects(cluster.apply(route('bad', target('openai'), { failover_on: { statuses: [200] } })), /400 to 599/);
  });
});
