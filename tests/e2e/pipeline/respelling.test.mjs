// A property test: every legal spelling of a request has the same outcome. SEED and ROUNDS widen the search.
import assert from 'node:assert';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';
import { respell, seeded } from '../lib/respell.mjs';

const SEED = Number(process.env.SEED ?? 1);
const ROUNDS = Number(process.env.ROUNDS ?? 1);
const STYLES = [{ escapes: 1, spaces: 0 }, { escapes: 0.1, spaces: 2 }, { escapes: 0, spaces: 700 }];
const HEADERS = ['provider', 'model', 'attempts', 'ignored', 'guardrails', 'cache'];
const EMAIL = 'ada@example.com';

const user = (content) => ({ role: 'user', content });
// A history of five turns is large enough for the paths that skip the bulk of a body.
const history = (turns) => Array.from({ length: 2 * turns },
  (_, i) => ({ role: i % 2 ? 'assistant' : 'user', content: `File ${i}:\n${'\tif (a) log("没有 \\ a/b 😀");\n'.repeat(50)}End.` }));
const chat = (more, last = [user('Hi.')]) => (past) => ['/v1/chat/completions', { model: 'chat/m', max_tokens: 9, messages: [...past, ...last], ...more }];
const claude = (more, last = [user('Hi.')]) => (past) => ['/v1/messages', { model: 'claude/m', max_tokens: 9, messages: [...past, ...last], ...more }];
const codex = (more, last = [user('Hi.')]) => (past) => ['/v1/responses', { model: 'gpt/m', max_output_tokens: 99, input: [...past, ...last], ...more }];
const gemini = (model, more, text = 'Hi.') => (past) => [`/v1beta/models/${model}:generateContent`, { generationConfig: { maxOutputTokens: 9 }, ...more,
  contents: [...past, user(text)].map((m) => ({ role: m.role === 'user' ? 'user' : 'model', parts: [{ text: m.content }] })) }];
const inEachDialect = (name, text, expected) => Object.fromEntries(Object.entries({ chat: chat({}, [user(text)]), messages: claude({}, [user(text)]),
  responses: codex({}, [user(text)]), gemini: gemini('google/m', {}, text) }).map(([dialect, request]) => [`${name} (${dialect})`, { request, ...expected }]));

const call = { id: 'call_too_long_for_mistral', type: 'function', function: { name: 'read', arguments: '{}' } };
const foreignThought = { role: 'assistant', content: [{ type: 'thinking', thinking: 'Hm.', signature: 'quorate-x' }, { type: 'text', text: 'Yes.' }] };
const summary = { type: 'compaction', encrypted_content: `quorate-summary:${Buffer.from('What was said. '.repeat(40)).toString('base64')}` };

// `has` and `lacks` describe what the provider gets, so that a case is known to take the path that it is named after.
const CASES = {
  ...inEachDialect('a redaction', `Write to ${EMAIL}.`, { team: 'guarded', lacks: EMAIL }),
  ...inEachDialect('a blocked word', 'It is forbidden.', { team: 'guarded', status: 403 }),
  ...inEachDialect('a budget', 'Hi.', { team: 'budgeted' }),
  ...inEachDialect('a model that is not allowed', 'Hi.', { team: 'limited', status: 403 }),
  'a translation of chat': { request: chat({ model: 'claude/m', tools: [{ type: 'function', function: { name: 'f', description: 'Does it. '.repeat(80) } }] }), has: 'input_schema' },
  'a translation of messages': { request: claude({ model: 'google/m', system: 'Be brief.' }), has: 'systemInstruction' },
  'a translation of responses': { request: codex({ model: 'claude/m', instructions: 'Be brief.' }), has: '"system"' },
  'a translation of Gemini': { request: gemini('chat/m', {}), has: '"messages"' },
  'the role developer': { request: chat({ model: 'mistral/m' }, [{ role: 'developer', content: 'Be brief.' }, user('Hi.')]), lacks: 'developer' },
  'members that a vendor refuses': { request: chat({ model: 'mistral/m', store: false, seed: 7, stream_options: { include_usage: true } }), lacks: 'store' },
  'call IDs that a model refuses': { request: chat({ model: 'short-ids' }, [user('Hi.'), { role: 'assistant', tool_calls: [call] }, { role: 'tool', tool_call_id: call.id, content: 'x' }]), lacks: call.id },
  "another vendor's reasoning": { request: claude({}, [user('Hi.'), foreignThought, user('More.')]), lacks: 'quorate-x' },
  'a long model name': { request: chat({ model: `chat/${'m'.repeat(200)}` }), has: 'mmm' },
  'a transform': { request: chat({ model: 'polite', temperature: 1, top_p: 1 }), has: 'Be polite.', lacks: 'top_p' },
  'a stored prompt': { request: chat({ prompt_id: 'brief' }), has: 'Be brief.' },
  'a preset': { request: chat({ model: '@preset/brief' }), has: 'Be brief.' },
  'a summary': { request: codex({ model: 'chat/m' }, [summary, user('More.')]), has: 'What was said.' },
  'a missing stored response': { request: codex({ model: 'chat/m', previous_response_id: 'resp_unknown' }), status: 400 },
  'functions under a budget': { request: chat({ tools: [{ type: 'function', function: { name: 'f' } }] }), team: 'budgeted' },
  'a hosted tool under a budget': { request: codex({ tools: [{ type: 'code_interpreter', container: { type: 'auto' } }] }), team: 'budgeted', status: 400 },
  'a plugin under a budget': { request: chat({ plugins: [{ id: 'web' }] }), team: 'budgeted', status: 400 },
  'thinking under a limit': { request: claude({ max_tokens: 5000, thinking: { type: 'enabled', budget_tokens: 2000 } }), team: 'capped', status: 400 },
  'an output limit': { request: gemini('google/m', { generationConfig: { maxOutputTokens: 5000, temperature: 1 } }), team: 'capped', lacks: '5000' },
  'an allowed alternative model': { request: chat({ model: 'chat/cheap', models: ['cheap'] }), team: 'limited', has: '"models"' },
  'an alternative model that is not allowed': { request: chat({ model: 'chat/cheap', models: ['cheap', 'dear'] }), team: 'limited', status: 403 },
  'an alternative with unknown costs': { request: chat({ model: 'chat/cheap', models: [{ model: 'dear', speed: 'fast' }] }), team: 'limited', status: 403 },
  'an alternative in a nested member': { request: chat({ model: 'chat/cheap', extra_body: { providerOptions: { gateway: { models: ['dear'] } } } }), team: 'limited', status: 403 },
  'too many alternatives': { request: chat({ model: 'chat/cheap', models: Array(65).fill('cheap') }), team: 'limited', status: 400 },
  'an allowed fallback': { request: claude({ model: 'claude/cheap', fallbacks: [{ model: 'cheap' }] }), team: 'limited', has: 'fallbacks' },
  'a fallback that is not allowed': { request: claude({ model: 'claude/cheap', fallbacks: [{ model: 'dear' }] }), team: 'limited', status: 403 },
};

const ANSWERS = {
  '/chat/completions': () => ({ id: 'c', model: 'm', choices: [{ index: 0, message: { role: 'assistant', content: 'Done.' }, finish_reason: 'stop' }],
    usage: { prompt_tokens: 9, completion_tokens: 2 } }),
  '/messages': () => ({ id: 'm', type: 'message', role: 'assistant', model: 'm', stop_reason: 'end_turn', content: [{ type: 'text', text: 'Done.' }],
    usage: { input_tokens: 9, output_tokens: 2 } }),
  '/responses': () => ({ body: { id: 'r', object: 'response', status: 'completed', model: 'm', output: [], usage: { input_tokens: 9, output_tokens: 2 } } }),
  ':generateContent': () => ({ candidates: [{ content: { role: 'model', parts: [{ text: 'Done.' }] }, finishReason: 'STOP' }],
    usageMetadata: { promptTokenCount: 9, candidatesTokenCount: 2 } }),
};

test('the spelling of a request changes nothing', { timeout: 300000 }, async (t) => {
  const p = await provider(t, ANSWERS);
  const at = (dialect, more) => ({ dialect, base_url: p.url, reasoning_bounded: true, ...more });
  const { cluster, url, secret } = await world(t, { chat: at('openai'), claude: at('anthropic'), gpt: at('openai', { responses: true }),
    google: at('gemini'), mistral: at('openai', { behaves_as: 'mistral' }) });
  await cluster.until('all features are on', async () => {
    const { feature_level: level, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return level === known;
  });
  const teams = { guarded: {}, budgeted: {}, limited: { models: ['*/cheap'] }, capped: { max_output_tokens: 100 } };
  const route = (name, target, model, more) => ({ kind: 'route', name, spec: { targets: [{ provider: target, model }], ...more } });
  await cluster.apply(...Object.keys(teams).map((name) => ({ kind: 'team', name, spec: {} })),
    { kind: 'guardrail', name: 'guarded', spec: { match: { team: 'guarded' }, on: ['input'],
      checks: [{ type: 'pii', action: 'redact' }, { type: 'regex', deny: ['forbidden'], action: 'block' }] } },
    { kind: 'budget', name: 'budgeted', spec: { match: { team: 'budgeted' }, unit: 'tokens', limit: 1e9, window: { every: 'once' } } },
    { kind: 'prompt', name: 'brief', spec: { model: 'chat/m', messages: [{ role: 'system', content: 'Be brief.' }] } },
    route('short-ids', 'mistral', 'mistral-large-latest'), route('cached', 'chat', 'm', { cache: {} }),
    route('polite', 'chat', 'm', { transform: { prepend: [{ role: 'system', content: 'Be polite.' }], set: { temperature: 0 }, drop: ['top_p'] } }));
  const keys = { a: secret };
  for (const [team, spec] of Object.entries(teams)) keys[team] = (await cluster.key({ team, ...spec })).secret;
  await cluster.until('the last key is known', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers: { 'x-api-key': keys.capped } })).ok);

  const send = async (path, text, team = 'a') => {
    const r = await fetch(`${url}${path}`, { method: 'POST', headers: { authorization: `Bearer ${keys[team]}` }, body: text });
    const body = await r.json();
    const headers = HEADERS.map((name) => r.headers.get(`x-quorate-${name}`)?.split(', ').sort());
    return { body, outcome: { status: r.status, code: body.error?.code, headers, sent: p.asked.splice(0).map((q) => [q.url, q.body]) } };
  };
  // Runs `scenario` with the plain spelling and with random ones, compares the results, and passes the plain one to `check`.
  const compare = (name, scenario, check) => t.test(name, async () => {
    for (const past of [history(0), history(5)]) {
      const expected = await scenario(JSON.stringify, past);
      check(expected);
      for (let i = 0; i < ROUNDS * STYLES.length; i++) {
        const random = seeded(SEED * 1000 + i);
        const got = await scenario((value) => respell(value, random, STYLES[i % STYLES.length]), past);
        assert.deepEqual(got, expected, `SEED=${SEED}, spelling ${i}, ${past.length} earlier messages: ${JSON.stringify(got).slice(0, 400)}`);
      }
    }
  });

  for (const [name, { request, team, status = 200, has = '', lacks }] of Object.entries(CASES)) {
    await compare(name, async (write, past) => (await send(request(past)[0], write(request(past)[1]), team)).outcome, (outcome) => {
      const sent = JSON.stringify(outcome.sent);
      assert.equal(outcome.status, status, outcome.code);
      assert.equal(outcome.sent.length, status === 200 ? 1 : 0);
      assert.ok(sent.includes(has) && !(lacks && sent.includes(lacks)), sent.slice(-400));
    });
  }

  let question = 0;
  const cached = (more) => async (write, past) => {
    const [path, request] = chat({ model: 'cached', ...more }, [user(`Question ${question++}.`)])(past);
    const text = write(request);
    return [(await send(path, text)).outcome.sent.length, (await send(path, text)).outcome.sent.length];
  };
  await compare('a repeated request is served from the cache', cached({ mcp_servers: [] }), (calls) => assert.deepEqual(calls, [1, 0]));
  await compare('a request that stores state is not cached', cached({ store: true }), (calls) => assert.deepEqual(calls, [1, 1]));
  await compare("LiteLLM's cache controls are obeyed", cached({ cache: { 'no-cache': true } }), (calls) => assert.deepEqual(calls, [1, 1]));

  await compare('stored responses and their items are found', async (write, past) => {
    const respond = (more) => send('/v1/responses', write({ model: 'chat/m', ...more }));
    const { body: first } = await respond({ input: [...past, user('First.')] });
    return [(await respond({ input: 'More.', previous_response_id: first.id })).outcome,
      (await respond({ input: [...past, user('Again.'), { type: 'item_reference', id: first.output[0].id }] })).outcome];
  }, ([continued, referred]) => {
    assert.deepEqual(continued.sent[0][1].messages.slice(-3).map((m) => m.content), ['First.', 'Done.', 'More.']);
    assert.equal(referred.sent[0][1].messages.at(-1).content, 'Done.');
  });
});
