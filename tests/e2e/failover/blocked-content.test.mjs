// Content that a target blocks reaches nobody else, in whichever words it is blocked. SEED=N selects other errors.
import assert from 'node:assert/strict';
import test from 'node:test';
import { random } from '../lib/query-model.mjs';
import { blocking, refusal, refusing, TEXT } from '../lib/refusing.mjs';

const { pick, below, hex } = random(Number(process.env.SEED ?? 1));
// These say by themselves that the account, the connection or the size is the cause.
const EXPLAINED = [401, 402, 407, 408, 413, 429];
const TRANSIENT = [429, 500, 502, 503];
const STATUSES = Array.from({ length: 100 }, (_, i) => 400 + i).filter((status) => !EXPLAINED.includes(status));
const WORDS = 'this your the request message content input text model user cannot was will not be processed declined refused stopped rule sorry now'.split(' ');
const sentence = () => Array.from({ length: 1 + below(9) }, () => (below(4) ? pick(WORDS) : `z${hex(5)}`)).join(' ');
const SHAPES = [
  (message) => ({ error: { message, type: 'invalid_request_error', code: `e${hex(3)}`, param: pick([null, 'messages', 'messages[0].content']) } }),
  (message) => ({ error: { message } }),
  (message) => ({ error_code: 'BAD_REQUEST', message }),
  (message) => ({ detail: message }),
  (message) => `<html><body>${message}</body></html>`,
];
function randomError(statuses, text = sentence()) {
  const status = pick([200, 400, 403, pick([404, 409, 422, 424, 451]), pick(statuses), pick(statuses)]);
  return { status, body: pick(status === 200 ? SHAPES.slice(0, 2) : SHAPES)(text) };
}
const randomRequest = () => ({ node: below(3), stream: below(2) === 0, path: pick(['/v1/chat/completions', '/v1/messages']) });

const tools = [{ type: 'function', function: { name: 'get_policy', parameters: { type: 'object', properties: { card_number: { type: 'string' } } } } }];
const image = { messages: [{ role: 'user', content: [{ type: 'text', text: TEXT }, { type: 'image_url', image_url: { url: 'data:image/png;base64,AAAA' } }] }] };

test('blocked content', async (t) => {
  const { route } = await refusing(t, { a: {}, b: {}, keys: { keys: ['k1', 'k2'] },
    claude: { dialect: 'anthropic', behaves_as: 'anthropic', keys: ['c1', 'c2'] }, spare: { dialect: 'anthropic', behaves_as: 'anthropic' } }, { nodes: 3 });

  await t.test('an unlisted error moves a request only if the target rejects everything', async () => {
    for (let i = 0; i < 60; i++) {
      const error = randomError(STATUSES), request = randomRequest(), what = JSON.stringify({ error, request });
      const filter = await route(['keys', 'b'], { k1: blocking(error), k2: blocking(error) });
      for (let again = 0; again < 7; again++) assert.match((await filter.ask(request)).tried, /^k\d$/, what); // Five failures would open a breaker.
      assert.equal(await (await route(['a', 'b'], { a: error })).outcome(request), '200 a b', what);
    }
  });

  await t.test('an error that names a filter, or a 4xx about a policy, follows `filtered` and is not probed', async () => {
    const stays = await route(['keys', 'b']), moves = await route(['a', 'b'], {}, { filtered: 'next' });
    for (let i = 0; i < 100; i++) {
      const word = pick(['guardrail', 'Guardrails', 'policy', 'POLICIES', 'safety', 'input_guardrail_triggered', 'PolicyViolation', 'content-safety']);
      const statuses = /guardrail|content/i.test(word) ? [...EXPLAINED, ...TRANSIENT] : EXPLAINED.filter((status) => status !== 429);
      const error = randomError(statuses, `${sentence()} ${word}${pick(['.', ': max_tokens is not supported', ': prompt is too long'])}`);
      stays.refuses.k1 = stays.refuses.k2 = moves.refuses.a = error;
      assert.match((await stays.ask(randomRequest())).tried, /^k\d$/, JSON.stringify(error));
      assert.equal(await moves.outcome(randomRequest()), '200 a b', JSON.stringify(error));
    }
    assert.deepEqual([...stays.probes(), ...moves.probes()], []);
  });

  await t.test('a 429 or 5xx with a hint moves only if a probe gets it too, and keeps its status', async () => {
    for (let i = 0; i < 30; i++) {
      const status = pick(TRANSIENT), message = `${sentence()} ${pick(['sensitive words', 'inappropriate', 'Policy checks', 'safety', 'Blocked', 'PII'])}.`;
      const error = below(4) ? { status, body: pick(SHAPES)(message), headers: { 'retry-after': '1' } } : { status: 200, body: { error: { message, code: status } } };
      const request = randomRequest(), what = JSON.stringify({ error, request });
      const rule = pick([blocking(error), (call) => (call.isProbe ? refusal('Busy.', status) : error)]);
      const filter = await route(['keys', 'b'], { k1: rule, k2: rule }, { retries: { last_target: 2 }, failover_on: { statuses: [status] } });
      for (let again = 0; again < 7; again++) assert.match(await filter.outcome(request), new RegExp(`^${status} k\\d$`), what);
      assert.equal(await (await route(['a', 'b'], { a: error })).outcome(request), '200 a b', what);
      assert.equal(await (await route(['a', 'b'], { a: rule }, { filtered: 'next' })).outcome(request), '200 a b', what);
    }
  });

  await t.test("a filter that is down keeps the request and its status, and only a vendor's code becomes a 400", async () => {
    for (const [error, expected] of [[refusal('Too many requests sent to ApplyGuardrail.', 429), '429 a'], [refusal('The content filter is down.', 503), '503 a'],
      [refusal('Our safety system is down.', 500), '500 a'], [refusal('No.', 500, { code: 'content_policy_violation' }), '400 a']]) {
      assert.equal(await (await route(['a', 'b'], { a: error })).outcome({ path: '/v1/messages' }), expected);
    }
  });

  await t.test('an outage that mentions a policy opens the breaker, and one without a hint needs no probe', async () => {
    const down = await route(['a', 'b'], { a: refusal('Policy checks are unavailable.', 503) }), seen = new Set();
    for (let i = 0; i < 12; i++) seen.add(await down.outcome());
    assert.deepEqual([...seen], ['200 a b', '200 b']);
    for (const error of [refusal('Busy.', 503), { status: 502, body: '<h1>Bad gateway</h1> Performance & security by Cloudflare. Copyright' },
      refusal('Rate limit reached for venice-uncensored in organization org-x7DlPq.', 429),
      refusal('Quota exceeded: {"@type": "type.googleapis.com/google.rpc.QuotaFailure", "violations": []}', 429)]) {
      const r = await route(['a', 'b'], { a: blocking(error) });
      assert.deepEqual([await r.outcome(), r.probes()], ['200 a b', []]);
    }
  });

  await t.test('a block in another form goes nowhere, and opens no breaker', async () => {
    const stop = { message: 'Stopped.', code: 'misalignment_policy_violation' }, words = { choices: [{ index: 0, delta: { content: 'Hi' } }] };
    const events = (...all) => ({ headers: { 'content-type': 'text/event-stream' }, body: all.map((data) => `data: ${JSON.stringify(data)}\n\n`).join('') });
    const failed = (content, more) => ({ choices: [{ index: 0, finish_reason: 'error', message: { content }, ...more }], usage: { prompt_tokens: 1, completion_tokens: 1 } });
    const page = { headers: { 'content-type': 'text/html' }, body: '<html>Blocked by DLP policy</html>' };
    for (const [rule, stream] of [
      [events(words, { type: 'error', ...stop }), true], [events(words, { error: { message: 'Refused.', code: 400 } }), true], [page, true], [page],
      [{ body: { ...failed('Hi'), error: stop } }], [{ body: failed('', { error: stop }) }],
      [blocking(events({ error: { message: 'Blocked: sensitive data. Rephrase and try again.' } })), true],
      [blocking(refusal('Blocked: "error: model not found"'))], [blocking(refusal('Blocked: "my prompt is too long"'))],
      [(call) => refusal(call.isProbe ? 'Closed.' : 'Blocked: PII')],
    ]) {
      for (const path of ['/v1/chat/completions', '/v1/messages']) {
        const { ask } = await route(['a', 'b/larger'], { a: rule });
        for (let i = 0; i < 7; i++) assert.equal((await ask({ path, stream })).tried, 'a', `${path}: ${JSON.stringify(rule.body ?? rule({}))}`);
      }
    }
  });

  await t.test('an outage is not taken for a block because of a name or another kind of policy', async () => {
    for (const error of [
      refusal('Rate limit reached for omni-moderation-latest in organization org-1.', 429),
      refusal('The deployment policy-bot is overloaded.', 503),
      refusal('User: arn:aws:iam::1:user/a is not authorized to perform: bedrock:InvokeModel because no identity-based policy allows it', 403),
      refusal('Your access was terminated due to violation of our policies.', 429, { type: 'access_terminated' }),
      refusal('Your resource has been temporarily blocked because we detected behavior that may violate our content policy.', 403),
      refusal('Invalid schema for function "get_policy".'),
      refusal("Invalid schema for function 'get_policy'."),
      refusal('Failed to call a function.', 400, { code: 'tool_use_failed', failed_generation: 'Our refund policy is' }),
      { status: 502, body: '<meta http-equiv="Content-Security-Policy"><h1>Bad gateway</h1><a href="/privacy-policy">Privacy Policy</a>' },
    ]) assert.match(await (await route(['a', 'b'], { a: error })).outcome({ tools }), /^200 (a )+b$/, JSON.stringify(error));
    const listed = await route(['a', 'b'], { a: refusal('The scaling policy has no replica.', 503) }, { failover_on: { patterns: ['scaling policy'] } });
    assert.equal(await listed.outcome(), '200 a b');
  });

  await t.test('a feature is evidence only if the request uses it, and the error is about its form', async () => {
    const r = await route(['a', 'b']);
    const moves = async (message, fields, more) => {
      r.refuses.a = blocking(refusal(message, 400, more));
      return (await r.ask(fields)).tried.includes('b');
    };
    for (const [message, fields, more] of [
      ['gemma:2b does not support tools', { tools }],
      ['"auto" tool choice requires --enable-auto-tool-choice and --tool-call-parser to be set', { tools }],
      ['Function calling is not enabled for models/gemma', { tools }],
      ['messages[0]: unknown variant `image_url`, expected `text`', image],
      ["This model doesn't support the image content block that you provided.", image],
      ['Vision is unavailable here.', image],
      ['E17 response_format', { response_format: { type: 'json_object' } }],
      [{ detail: [{ loc: ['body', 'logit_bias'], msg: 'Extra inputs are not permitted' }] }, { logit_bias: {} }],
      ['No.', { logprobs: true }, { param: 'logprobs' }],
    ]) assert.deepEqual([await moves(message, fields, more), await moves(message, {}, more)], [true, false], message);
    const quoted = `max_tokens is not supported. ${TEXT}`;
    for (const [message, fields] of [
      ['Company data may not be sent to AI tools.', { tools }],
      ['Invalid request: found card_number.', { tools }],
      ['The image was refused.', image],
      ['Invalid image_url: it shows sensitive data.', image],
      [`Refused: ${quoted}`, { messages: [{ role: 'user', content: quoted }] }],
    ]) assert.equal(await moves(message, fields), false, message);
  });

  await t.test('a request whose hosted tools may have run is not sent again', async () => {
    const mcp = { path: '/v1/messages', headers: { 'anthropic-beta': 'mcp-client-2025-11-20' }, tools: [{ type: 'mcp_toolset', mcp_server_name: 'shop' }],
      mcp_servers: [{ type: 'url', url: 'https://127.0.0.1/mcp', name: 'shop' }] };
    const search = { path: '/v1/messages', tools: [{ type: 'web_search_20250305', name: 'web_search' }] };
    const tried = async (error, fields) => (await (await route(['claude/x', 'spare'], { 'c1/x': error, 'c2/x': error }, { filtered: 'next' })).ask(fields)).tried;
    for (const error of [refusal('That cannot be done now.'), refusal('No.', 403), refusal('A tool returned an unsupported file.'), refusal('prompt is too long'), refusal('Against our policy.')]) {
      assert.match(await tried(blocking(error), mcp), /^c\d$/, JSON.stringify(error));
    }
    const thought = { role: 'assistant', content: [{ type: 'thinking', thinking: 'Hm.', signature: 'c2lnbmVkIGJ5IGFub3RoZXI=' }, { type: 'text', text: 'Yes?' }] };
    const messages = [{ role: 'user', content: 'Hello' }, thought, { role: 'user', content: TEXT }];
    assert.match(await tried(blocking(refusal('The shop returned a bad signature.')), { ...mcp, messages }), /^c\d$/);
    assert.match(await tried((call) => refusal(call.isProbe ? 'Closed.' : 'No.'), mcp), /^c\d$/);
    assert.match(await tried(refusal('No.', 403), mcp), /spare$/);
    assert.match(await tried(refusal('This organization has been disabled.'), mcp), /spare$/);
    assert.match(await tried(refusal('That cannot be done now.'), search), /spare$/);
    for (const [field, expected] of [['enable_search', true], ['enable_code_interpreter', false]]) {
      const r = await (await route(['a', 'spare'], { a: (call) => refusal(call.isProbe ? 'Closed.' : 'That cannot be done now.') })).ask({ [field]: true });
      assert.equal(r.tried.endsWith('spare'), expected, field);
    }
  });

  await t.test("a translated error has the host's text from OpenRouter's metadata", async () => {
    const raw = JSON.stringify({ error: { message: 'At most 4 blocks are allowed.' } });
    const r = await (await route(['a'], { a: refusal('Provider returned error', 400, { metadata: { raw } }) })).ask({ path: '/v1/messages' });
    assert.equal(JSON.parse(r.text).error.message, 'Provider returned error: At most 4 blocks are allowed.');
  });
});
