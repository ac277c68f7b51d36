// What each error means. On the routes with `rejected: refuse`, only errors that are known to be the target's fail over.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';
import { outsideData } from '../lib/outside.mjs';

const { file, missing } = outsideData('recordings.jsonl.xz');
const ANSWER = { choices: [{ index: 0, finish_reason: 'stop', message: { role: 'assistant', content: 'Hi' } }], usage: { prompt_tokens: 1, completion_tokens: 1 } };
const DIALECTS = { chat: 'openai', responses: 'openai', messages: 'anthropic', gemini: 'gemini', converse: 'bedrock' };

// These recordings say that the target is at fault.
const OF_THE_TARGET = /model_name_suggestion|tool_use_failed/;

const message = (text, more) => ({ error: { message: text, ...more } });
const WRITTEN = [
  ['openai', 400, message('lab/m is not a valid model ID'), 'fails over'],
  ['openai', 400, { code: 'invalid-argument', error: 'Model not found: lab/m' }, 'fails over'],
  ['openai', 400, message('The supported API model names are a or b, but you passed lab/m.'), 'fails over'],
  ['openai', 400, message('The model is no longer supported.', { code: 'model_decommissioned' }), 'fails over'],
  ['openai', 413, message('Request too large for model on tokens per minute (TPM)', { code: 'rate_limit_exceeded' }), 'fails over'],
  ['openai', 498, message('Flex tier capacity exceeded'), 'fails over'],
  ['bedrock', 400, { message: 'invalid beta flag' }, 'rejected'],
  ['bedrock', 400, { message: 'thinking.odd: Extra inputs are not permitted' }, 'rejected'],
  ['anthropic', 400, message('thinking.odd: Extra inputs are not permitted'), 'rejected'],
  ['openai', 400, message("Invalid 'temperature': decimal below minimum value.", { code: 'decimal_below_min_value' }), 'rejected'],
  ['openai', 400, message('Unknown parameter: unsupported_thing', { code: 'unknown_parameter' }), 'rejected'],
  ['openai', 422, message('Bad.'), 'rejected'],
  ['openai', 413, message("This model's maximum context length is 8192 tokens."), 'too long'],
  ['bedrock', 400, { message: 'Input is too long for requested model.' }, 'too long'],
  ['bedrock', 400, { message: 'Input Tokens Exceeded: Number of input tokens exceeds maximum length.' }, 'too long'],
  ['openai', 400, message('The total length of all messages is too long.', { type: 'too_many_prompt_tokens', code: 400 }), 'too long'],
];

test('error classes', async (t) => {
  let next;
  const mock = await provider(t, { '/healthy/': () => ANSWER, '/': () => next });
  const dialects = [...new Set(Object.values(DIALECTS))];
  const { cluster, url, secret } = await world(t, {
    alibaba: { behaves_as: 'alibaba', base_url: mock.url, api_key: { value: 'mock-credential' } },
    healthy: { dialect: 'openai', base_url: `${mock.url}/healthy/v1` }, ...Object.fromEntries(dialects.map((dialect) => [dialect, { dialect, base_url: mock.url }])),
  });
  const target = (name) => ({ provider: name, model: 'm' });
  const route = (name, first, more) => ({ kind: 'route', name, spec: { targets: [first], fallbacks: [target('healthy')], rejected: 'refuse', ...more } });
  await cluster.until('the cluster has the newest feature level', () => cluster.apply(...dialects.map((dialect) => route(`default-${dialect}-*`, { provider: dialect }, { rejected: undefined })), route('openai', target('openai'))));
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
    return r.error.code === 'context_length_exceeded' ? 'too long' : 'rejected';
  }
  await cluster.until('the routes are known', async () => (await ask('own', 200, ANSWER)).status === 200);

  await t.test('errors from the vendors\' documentation and from bug reports', async () => {
    for (const [dialect, status, body, expected] of WRITTEN) assert.equal(await meaning(dialect, status, body), expected, JSON.stringify(body));
  });

  await t.test('every recorded error', { skip: missing }, async () => {
    const errors = execFileSync('xz', ['-dc', file], { maxBuffer: 2 ** 28 }).toString().trim().split('\n').map((line) => JSON.parse(line)).filter((r) => r.status >= 400);
    assert.ok(errors.length > 0);
    for (const [no, r] of errors.entries()) {
      const model = OF_THE_TARGET.test(r.name) ? DIALECTS[r.api] : `default-${DIALECTS[r.api]}-${no}`; // Each has its own breaker.
      assert.equal(await meaning(model, r.status, JSON.parse(Buffer.from(r.body, 'base64'))), 'fails over', r.name);
    }
  });

  await t.test('without another target, the client gets the error', async () => {
    const r = await ask('openai/m', 400, message('No such option.', { code: 'unsupported_parameter' }));
    assert.deepEqual([r.status, r.error.code], [400, 'unsupported_parameter']);
  });

  await t.test('refused content goes to no other provider', async () => {
    for (const body of [message('No.', { code: '1301' }), message('No.', { code: 'bio_policy' }), message('It was rejected by our safety system.')]) {
      assert.equal(await meaning('default-openai-m', 400, body), 'rejected', JSON.stringify(body));
    }
  });

  await t.test('an empty account is told from a rate limit', async () => {
    const quota = (text) => message(text, { code: 'insufficient_quota' });
    for (const [name, status, body, code] of [
      ['alibaba', 400, message('Access denied.', { code: 'Arrearage' }), 'upstream_quota'],
      ['alibaba', 429, quota('You exceeded your current quota.'), 'upstream_rate_limited'],
      ['alibaba', 429, quota('Free allocated quota exceeded.'), 'upstream_quota'],
      ['openai', 429, quota('You exceeded your current quota.'), 'upstream_quota'],
      ['openai', 429, quota('You exceeded your current quota. See model-studio/error-code#token-limit'), 'upstream_rate_limited'],
      ['openai', 429, message('Your account is suspended.', { type: 'exceeded_current_quota_error' }), 'upstream_quota'],
      ['openai', 429, message('Please recharge.', { code: '1113' }), 'upstream_quota'],
    ]) assert.equal((await ask(`${name}/billed`, status, body)).error.code, code, JSON.stringify(body));
  });

  await t.test('a route adds statuses and patterns', async () => {
    assert.equal(await meaning('own', 422, message('Bad.')), 'fails over');
    assert.equal(await meaning('own', 400, message('The pool "a" is drained.')), 'fails over');
    assert.equal(await meaning('own', 400, message('The pool is fine.')), 'rejected');
    await assert.rejects(cluster.apply(route('bad', target('openai'), { failover_on: { statuses: [200] } })), /400 to 599/);
  });
});
