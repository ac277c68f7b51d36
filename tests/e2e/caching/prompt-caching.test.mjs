// What a series of requests costs through the gateway, against the vendor simulator's bill for sending it directly.
// CACHE_MIXES is the number of seeds for each mix of questions and conversations.
import assert from 'node:assert/strict';
import test from 'node:test';
import { allFeatures, closeConnections } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { post, underestimated } from '../lib/vendors/client.mjs';
import { conversation, forms, mix, text } from '../lib/vendors/sessions.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const SEEDS = Number(process.env.CACHE_MIXES ?? 1);
const CLAUDE = 'anthropic/claude-sonnet-4-6', BEDROCK = 'bedrock/global.anthropic.claude-sonnet-4-6', ROUTED = 'openrouter/anthropic/claude-sonnet-4.6';
const HEAD = { tools: 5, system: text('Handbook', 2000) };
const QUESTIONS = Array.from({ length: 4 }, (_, i) => ({ system: HEAD.system, turns: [text(`Question ${i}`, 200)] }));
const SESSION = [...conversation('a', 4, HEAD), ...conversation('b', 2, HEAD)];
const HELLO = { turns: ['Hello'] };

// Returns the paths of a body's marks, with the lifetime if there is one.
const marksOf = (value, at = '') => Object.entries(typeof value === 'object' ? value ?? {} : {}).flatMap(([key, member]) =>
  (['cache_control', 'cachePoint', 'prompt_cache_breakpoint'].includes(key) ? [at.slice(1) + (member.ttl ? ` ${member.ttl}` : '')] : marksOf(member, `${at}.${key}`)));

test('prompt caching', { skip: listsMissing, timeout: 600000 }, async (t) => {
  const simulator = await Simulator.start(), cluster = await Cluster.start({ nodes: 1 }), [node] = cluster.nodes;
  t.after(async () => { closeConnections(); await simulator.stop(); await cluster.stop(); });
  await allFeatures(cluster);
  const providers = {
    ...Object.fromEntries(['anthropic', 'openai', 'azure', 'bedrock', 'vertex', 'openrouter', 'mistral', 'groq', 'alibaba', 'deepseek'].map((name) => [name, simulator.provider(name)])),
    'gemini': simulator.provider('gemini', { dialect: 'gemini' }), 'vertex-claude': simulator.provider('vertex', { dialect: 'anthropic' }),
    'openai-chat': { ...simulator.provider('openai'), responses: false },
  };
  const target = (name) => ({ provider: name.split('/')[0], model: name.replace(/^.*?\//, '') });
  const route = (name, to, settings) => ({ kind: 'route', name, spec: { targets: [to.includes('/') ? target(to) : { route: to }], prompt_cache: settings } });
  await cluster.apply(...Object.entries(providers).map(([name, spec]) => ({ kind: 'provider', name, spec })),
    route('always', CLAUDE, { marks: 'always' }), route('never', CLAUDE, { marks: 'never' }), route('plain', CLAUDE), route('hour', 'plain', { marks: 'always', ttl: '1h' }),
    route('outer', 'never', { marks: 'always' }), route('routed', ROUTED, { marks: 'always' }), route('gpt', 'openai/gpt-5.6-sol', { marks: 'always' }),
    { kind: 'route', name: 'preset', spec: { targets: [{ ...target(CLAUDE), set: { cache_control: { type: 'ephemeral', ttl: '1h' } } }] } },
    route('keyless', 'openai/gpt-4o', { marks: 'never' }), route('opus', 'anthropic/claude-opus-4-6'));
  let headers, teams = 0;
  simulator.respond = (request) => { ({ headers } = request); return { text: 'Yes.' }; };

  async function newKey(limit) {
    const name = `t${teams++}`;
    await cluster.apply({ kind: 'team', name, spec: {} }, ...limit ? [{ kind: 'budget', name, spec: { match: { team: name }, unit: 'usd', window: { every: 'once' }, limit } }] : []);
    return (await cluster.key({ team: name })).secret;
  }
  const usualKey = await newKey();
  const ask = ([path, body], { key = usualKey, more, extra } = {}) =>
    post(node.gateway, path, { 'authorization': `Bearer ${key}`, 'anthropic-version': '2023-06-01', ...extra }, { ...body, ...more });
  // Returns the simulator's entry, and what the gateway reported as ignored.
  async function sent(request, options) {
    const r = await ask(request, options);
    assert.equal(r.status, 200, r.text);
    return { ...simulator.log.at(-1), ignored: r.headers['x-quorate-ignored'] };
  }
  async function billOf(requests, send) {
    simulator.log = [];
    simulator.startCaching();
    for (const request of requests) await send(request);
    assert.deepEqual(simulator.log.filter((entry) => entry.refusal).map((entry) => entry.refusal), []);
    return simulator.bill();
  }
  const through = (requests, form, model, marking, options) => billOf(requests, (request) => sent(forms[form](model, request, marking), options));
  const directly = (requests, form, name, marking, more) => billOf(requests, (request) => {
    const { provider, model } = target(name), { base_url: base, api_key: key } = providers[provider], [path, body] = forms[form](model, request, marking);
    const url = new URL(base + (base.endsWith('/v1') ? path.slice(3) : path));
    return post(url.port, url.pathname, { 'authorization': `Bearer ${key.value}`, 'x-api-key': key.value }, { ...body, ...more });
  });

  await t.test('a client with its own marks pays what it would pay directly', async (subtest) => {
    const marks = ['system', 'end'], ratios = [];
    for (const [client, model, vendorsForm, marking, more] of [
      ['messages', CLAUDE, 'messages', { marks }], ['chat', CLAUDE, 'messages', { marks, ttl: '1h' }], ['chat', CLAUDE, 'messages', { marks: ['system'] }],
      ['messages', BEDROCK, 'converse', { marks: ['tools', ...marks], ttl: '1h' }], ['messages', ROUTED, 'chat', { marks }],
      ['messages', 'alibaba/qwen3-coder-plus', 'chat', { marks }], ['messages', 'openai/gpt-5.6-sol', 'responses', { marks }],
      ['responses', CLAUDE, 'messages', { marks }],
      ['chat', 'openai/gpt-5.6-sol', 'responses', { marks: ['system'] }, { service_tier: 'flex', prompt_cache_options: { mode: 'explicit' } }],
      ['responses', 'openai-chat/gpt-5.6-sol', 'chat', { marks: ['system'] }, { service_tier: 'flex', prompt_cache_key: 'k' }],
    ]) {
      const requests = [...SESSION, ...QUESTIONS];
      const ratio = await through(requests, client, model, marking, { more }) / await directly(requests, vendorsForm, model, marking, more);
      assert.ok(ratio <= 1.01, `${client} to ${model} costs ${ratio} times as much`);
      ratios.push(ratio);
    }
    subtest.diagnostic(`at most ${Math.max(...ratios).toFixed(4)} times the direct bill`);
  });

  await t.test('a client without marks pays about as little as under the cheapest fixed rule', async (subtest) => {
    for (const shares of [{ single: 0.95, documents: 0.5 }, { single: 0.5, documents: 0.3 }, { single: 0.1, documents: 0.5 }]) {
      for (let seed = 1; seed <= SEEDS; seed++) {
        const requests = mix(seed, 40, shares), rules = [];
        for (const marks of [[], ['tools', 'system'], ['tools', 'system', 'end']]) rules.push(await directly(requests, 'messages', CLAUDE, { marks }));
        const bill = await through(requests, 'chat', CLAUDE, {}, { key: await newKey() }), ratio = bill / Math.min(...rules);
        subtest.diagnostic(`${JSON.stringify(shares)}, seed ${seed}: ${ratio.toFixed(3)} times the cheapest of ${rules.map((usd) => usd.toFixed(3)).join(', ')} USD`);
        assert.ok(ratio <= 1.05, `${ratio} with seed ${seed}`);
      }
    }
  });

  await t.test('questions read their shared system prompt, from every API and at every host', async () => {
    for (const [client, model] of [['chat', CLAUDE], ['responses', BEDROCK], ['gemini', 'vertex-claude/claude-sonnet-4-6'], ['gemini', ROUTED], ['chat', 'bedrock/us.amazon.nova-pro-v1:0'],
      ['messages', 'openai/gpt-5.6-sol'], ['messages', 'openai/gpt-4o'], ['messages', 'always'], ['chat', 'routed'], ['chat', 'gpt'], ['responses', 'gpt']]) {
      await through(QUESTIONS.slice(0, 2), client, model, {}, { key: await newKey() });
      const { usage } = simulator.log.at(-1);
      assert.ok(usage.cacheRead > 1900 && (/gpt/.test(model) || usage.cacheWrite === 0), `${client} to ${model}: ${JSON.stringify(usage)}`);
    }
  });

  await t.test('examples, a prefill and a greeting do not make a question a conversation', async () => {
    const examples = ['One', 'Yes.', 'Two', 'No.'], model = 'anthropic/claude-sonnet-4-5';
    const said = (role, content) => ({ role, content }), system = said('system', HEAD.system);
    for (const [name, messagesOf, marked] of [
      ['examples', (document) => [...examples, document].map((words, i) => said(i % 2 === 0 ? 'user' : 'assistant', words)), 1],
      ['prefill', (document) => [said('user', document), said('assistant', '{')], 0],
      ['greeting', (document) => [said('assistant', 'Hello.'), said('user', document)], 0],
    ]) {
      const key = await newKey(), documents = Array.from({ length: 4 }, (_, i) => text(`Document ${i}`, 9000));
      await billOf(documents, (document) => sent(['/v1/chat/completions', { model, max_tokens: 16, messages: [system, ...messagesOf(document)] }], { key }));
      assert.equal(simulator.log.filter(({ usage }) => usage.cacheWrite > 8000).length, marked, name);
      assert.ok(simulator.log.at(-1).usage.cacheRead > 1900, name);
    }
  });

  await t.test('a mark that is null is no mark, and hides none', async () => {
    const block = (words, mark = null) => ({ type: 'text', text: words, cache_control: mark }), mark = { type: 'ephemeral' };
    const request = (own) => ({ max_tokens: 16, system: [block(HEAD.system)], messages: [{ role: 'user', content: [block('Hello', own)] }] });
    const sentWith = async (own) => (await sent(['/v1/messages', { model: 'always', ...request(own) }], { key: await newKey() })).body;
    assert.deepEqual(await sentWith(mark), { model: 'claude-sonnet-4-6', ...request(mark) });
    assert.deepEqual((await sentWith(null)).system, [block(HEAD.system, mark)]);
  });

  await t.test('a request that is repaired in its own API keeps its price fields, and gets no others', async () => {
    const late = [{ role: 'user', content: HEAD.system }, { role: 'assistant', content: 'The answer is' }]; // This model takes no prefill.
    const price = { service_tier: 'auto', speed: 'fast', inference_geo: 'global' };
    const { body } = await sent(['/v1/messages', { model: 'opus', max_tokens: 16, system: HEAD.system, messages: late, ...price }],
      { extra: { 'anthropic-beta': 'fast-mode-2026-02-01' } });
    assert.equal(body.messages.at(-1).role, 'user');
    assert.deepEqual({ ...body, ...price }, body);
    assert.deepEqual(marksOf(body), []);
  });

  await t.test('a route chooses which requests get marks, and their lifetime', async () => {
    const marked = async (form, model, request = SESSION[2], marking = {}) => marksOf((await sent(forms[form](model, request, marking))).body).sort();
    const all = ['messages.2.content.0', 'messages.4.content.0', 'system.0', 'tools.4'];
    assert.deepEqual(await marked('chat', 'plain'), all);
    assert.deepEqual(await marked('chat', 'plain', HELLO), []);
    assert.deepEqual(await marked('chat', 'preset'), [' 1h']);
    assert.deepEqual(await marked('messages', 'plain'), []);
    assert.deepEqual(await marked('messages', 'always'), all);
    for (const form of ['chat', 'messages']) {
      assert.deepEqual(await marked(form, 'hour'), all.map((at) => `${at} 1h`));
      assert.deepEqual(await marked(form, 'never'), []);
      assert.deepEqual(await marked(form, 'outer'), []);
      for (const name of ['hour', 'never']) assert.deepEqual(await marked(form, name, SESSION[2], { marks: ['system'] }), ['system.0']);
    }
  });

  await t.test('marks leave the rest of a native request as it is, whatever its size', async () => {
    const mark = { cache_control: { type: 'ephemeral' } }, block = (words) => [{ type: 'text', text: words, ...mark }];
    for (const tokens of [1000, 60000]) {
      const [system, question, output] = ['System "é"', 'Question\n', 'Output'].map((name) => text(name, tokens));
      const call = { role: 'assistant', content: [{ type: 'tool_use', id: 'toolu_1', name: 'read', input: {} }] }, result = { type: 'tool_result', tool_use_id: 'toolu_1', content: output };
      const turns = (first, last) => [{ role: 'user', content: first }, call, { role: 'user', content: [last, { type: 'text', text: ' ' }] }];
      const { body } = await sent(['/v1/messages', { messages: turns(question, result), model: 'always', max_tokens: 16, system }]);
      assert.deepEqual(body, { messages: turns(block(question), { ...result, ...mark }), model: 'claude-sonnet-4-6', max_tokens: 16, system: block(system) });
    }
  });

  await t.test('a derived key follows the start of the prompt or the session, and the team', async () => {
    const keyOf = async (model, request, options, form = 'messages') => (await sent(forms[form](model, request), options)).body.prompt_cache_key;
    const key = await keyOf('openai/gpt-4o', QUESTIONS[0]), session = (id) => ({ extra: { 'user-agent': 'claude-cli/2.1.0', 'x-claude-code-session-id': id } });
    assert.match(key, /^[0-9a-f]{32}$/);
    assert.equal(await keyOf('mistral/mistral-large-latest', { system: `${HEAD.system} It is noon.`, turns: ['Other'] }), key);
    assert.equal(new Set([key, await keyOf('openai/gpt-4o', QUESTIONS[0], { key: await newKey() }), await keyOf('openai/gpt-4o', SESSION[0]),
      await keyOf('openai/gpt-4o', SESSION[0], session('one')), await keyOf('openai/gpt-4o', SESSION[0], session('two'))]).size, 5);
    assert.equal(await keyOf('openai/gpt-4o', SESSION[1], session('one')), await keyOf('openai/gpt-4o', QUESTIONS[0], session('one')));
    for (const model of ['keyless', 'groq/openai/gpt-oss-120b', 'azure/grok-4']) assert.equal(await keyOf(model, QUESTIONS[0]), undefined, model);
    assert.equal(await keyOf('openai/gpt-5.6-sol', SESSION[0], {}, 'chat'), undefined);
    assert.match(await keyOf('gpt', QUESTIONS[0], {}, 'chat'), /^[0-9a-f]{32}$/);
    for (const model of ['gpt', 'mistral/mistral-large-latest']) assert.equal(await keyOf(model, QUESTIONS[0], { more: { prompt_cache_key: 'own' } }, 'responses'), 'own');
  });

  await t.test('a service tier reaches every host that has it, and is reported elsewhere', async () => {
    const tierOf = ({ body }) => body.service_tier ?? body.serviceTier?.type ?? body.serviceTier ?? headers['x-vertex-ai-llm-shared-request-type'];
    for (const [form, more, model, expected] of [
      ['chat', { service_tier: 'flex' }, 'gemini/gemini-2.5-flash', 'flex'], ['responses', { service_tier: 'fast' }, 'vertex/gemini-3-flash-preview', 'priority'],
      ['chat', { service_tier: 'flex' }, 'bedrock/us.amazon.nova-pro-v1:0', 'flex'], ['chat', { service_tier: 'default' }, CLAUDE, 'standard_only'],
      ['messages', { service_tier: 'standard_only' }, 'openai/gpt-5.4', 'default'], ['messages', { speed: 'fast' }, 'openai/gpt-5.4', 'priority'],
      ['gemini', { service_tier: 'FLEX' }, 'openai/gpt-5.4', 'flex'], ['gemini', { serviceTier: 'standard' }, 'groq/openai/gpt-oss-120b', 'on_demand'],
      ['chat', { service_tier: 'flex' }, CLAUDE], ['chat', { service_tier: 'flex' }, BEDROCK], ['chat', { service_tier: 'default' }, 'vertex-claude/claude-sonnet-4-6'],
      ['gemini', { serviceTier: 'flex' }, 'openai/gpt-4o'], ['responses', { service_tier: 'flex' }, 'deepseek/deepseek-chat'],
    ]) {
      const entry = await sent(forms[form](model, HELLO), { more });
      assert.deepEqual([tierOf(entry), /tier/i.test(entry.ignored)], [expected, !expected], `${JSON.stringify(more)} to ${model}`);
    }
  });

  await t.test('a hard budget covers one-hour marks and every way to ask for priority', async () => {
    const request = { system: '语'.repeat(20000), turns: ['Hello'] }; // Each byte is a token, so the bound has no slack.
    for (const [form, model, more, extra] of [['messages', 'hour'], ['chat', 'hour'], ['chat', 'vertex/gemini-3-flash-preview', { service_tier: 'priority' }],
      ['gemini', 'vertex/gemini-3-flash-preview', {}, { 'x-vertex-ai-llm-shared-request-type': 'priority' }],
      ['chat', 'gemini/gemini-2.5-flash', { service_tier: 'priority' }], ['chat', 'bedrock/us.amazon.nova-2-lite-v1:0', { service_tier: 'priority' }]]) {
      const usd = await through([request], form, model, {}, { more, extra, key: await newKey(100) }), [{ tier, usage }] = simulator.log;
      assert.ok(tier === 'priority' || usage.cacheWriteLong > 0, model);
      assert.equal((await ask(forms[form](model, request), { more, extra, key: await newKey(Number((0.99 * usd).toFixed(6))) })).status, 429, model);
    }
    assert.equal(await underestimated(cluster), ''); // A margin that was learned from an overrun would explain the refusals too.
  });
});
