// Measures a node's CPU time for conversations and responses of N and of 8 N calls, in several orders, for every pair of APIs.
// It fails if a call costs over 2.5 times as much in the larger ones.
//
//   tests/e2e/run linear.bench.mjs      QUORATE_LINEAR_ONLY is a pattern for the names of the cases
import assert from 'node:assert';
import fs from 'node:fs';
import test from 'node:test';
import { dialects } from '../lib/dialects.mjs';
import { replayWorld } from '../lib/replay.mjs';

const SMALL = 1000, FACTOR = 8, GROWTH_MAX = 2.5;
const MODELS = { chat: 'gpt-4o', messages: 'claude-sonnet-4-5', responses: 'gpt-5-codex', gemini: 'gemini-2.5-flash', bedrock: 'amazon.nova-pro-v1:0' };
const only = new RegExp(process.env.QUORATE_LINEAR_ONLY ?? '');
const times = (n, make) => Array.from({ length: n }, (_, i) => make(i));

// How each API writes a user's text, a turn of calls, the turns of their results, and a tool. A call is {id, name}.
const CLIENTS = {
  chat: { path: () => '/v1/chat/completions', body: (messages, tools) => ({ messages, tools }), text: (role) => ({ role, content: 'Go on' }),
    calls: (list) => [{ role: 'assistant', tool_calls: list.map(({ id, name }) => ({ id, type: 'function', function: { name, arguments: '{}' } })) }],
    results: (list) => list.map(({ id }) => ({ role: 'tool', tool_call_id: id, content: 'Done' })),
    tool: (name) => ({ type: 'function', function: { name, parameters: { type: 'object' } } }) },
  messages: { path: () => '/v1/messages', body: (messages, tools) => ({ messages, tools, max_tokens: 100 }), text: (role) => ({ role, content: 'Go on' }),
    calls: (list) => [{ role: 'assistant', content: list.map(({ id, name }) => ({ type: 'tool_use', id, name, input: {} })) }],
    results: (list) => [{ role: 'user', content: list.map(({ id }) => ({ type: 'tool_result', tool_use_id: id, content: 'Done' })) }],
    tool: (name) => ({ name, input_schema: { type: 'object' } }) },
  responses: { path: () => '/v1/responses', body: (input, tools) => ({ input, tools }), text: (role) => ({ role, content: 'Go on' }),
    calls: (list) => list.map(({ id, name }) => ({ type: 'function_call', call_id: id, name, arguments: '{}' })),
    results: (list) => list.map(({ id }) => ({ type: 'function_call_output', call_id: id, output: 'Done' })),
    tool: (name) => ({ type: 'function', name, parameters: { type: 'object' } }) },
  gemini: { path: (model) => dialects.gemini.pathOf(model, false), body: (contents, tools) =>
    ({ contents, tools: [{ functionDeclarations: tools }], model: undefined }),
    text: (role) => ({ role: role === 'assistant' ? 'model' : 'user', parts: [{ text: 'Go on' }] }),
    calls: (list) => [{ role: 'model', parts: list.map(({ id, name }) => ({ functionCall: { id, name, args: {} } })) }],
    results: (list) => [{ role: 'user', parts: list.map(({ id, name }) => ({ functionResponse: { id, name, response: { output: 'Done' } } })) }],
    tool: (name) => ({ name }) },
  interactions: { path: () => '/v1beta/interactions', body: (input, tools) => ({ input, tools }),
    text: (role) => ({ type: role === 'assistant' ? 'model_output' : 'user_input', content: [{ type: 'text', text: 'Go on' }] }),
    calls: (list) => list.map(({ id, name }) => ({ type: 'function_call', id, name, arguments: {} })),
    results: (list) => list.map(({ id, name }) => ({ type: 'function_result', call_id: id, name, result: 'Done' })),
    tool: (name) => ({ type: 'function', name, parameters: { type: 'object' } }) },
};

const callsOf = (n, id = (i) => `call_${i}`, name = () => 'f') => times(n, (i) => ({ id: id(i), name: name(i) }));
const parallel = (c, calls, results = calls.toReversed()) => [...c.calls(calls), ...c.results(results)];

// Each returns the turns after the first, or {turns, tools}.
const ORDERS = {
  'turn by turn': (c, n) => callsOf(n).flatMap((call) => parallel(c, [call])),
  'one id for all turns': (c, n) => callsOf(n, () => 'call').flatMap((call) => parallel(c, [call])),
  'reversed results': (c, n) => parallel(c, callsOf(n)),
  'one id for all calls': (c, n) => parallel(c, callsOf(n, () => 'call')),
  'no ids': (c, n) => parallel(c, callsOf(n, () => undefined, (i) => `f${i}`)),
  'ids that need replacing': (c, n) => parallel(c, callsOf(n, (i) => `a.b:${i}`.padEnd(70, '.'))),
  'results of no call': (c, n) => parallel(c, callsOf(n), callsOf(n, (i) => `other_${i}`)),
  'results first': (c, n) => [...c.results(callsOf(n)), ...c.calls(callsOf(n))],
  'results far from their calls': (c, n) => [...callsOf(n).flatMap((call) => [...c.calls([call]), c.text('user')]),
    ...callsOf(n).flatMap((call) => c.results([call]))],
  'a turn for each result': (c, n) => [...callsOf(n).flatMap((call) => c.calls([call])),
    ...callsOf(n).toReversed().flatMap((call) => [...c.results([call]), c.text('user')])],
  'one role': (c, n) => [...times(n, () => c.text('assistant')), ...times(n, () => c.text('user'))],
  'system messages throughout': (c, n) => times(n, (i) => c.text(['system', 'user', 'assistant'][i % 3])),
  'a tool for each call': (c, n) => ({ turns: parallel(c, callsOf(n, undefined, (i) => `a.b${i}`)), tools: times(n, (i) => `a.b${i}`) }),
};

test('work is linear in messages, calls and results', async (t) => {
  const match = { team: 'all' }, usage = { input: 1, cached: 0, output: 1 };
  const { cluster, script, keys } = await replayWorld(t, { all: { record_content: true } }, () => [
    { kind: 'guardrail', name: 'all', spec: { match, on: ['input', 'output'], checks: [{ type: 'pii', action: 'redact', restore: true }] } },
    { kind: 'budget', name: 'all', spec: { match, unit: 'usd', limit: 1000000, window: { every: 'once' } } }]);
  const tasks = `/proc/${cluster.nodes[0].process.pid}/task`, slow = [];
  const isCounted = (task) => /^(worker|parser)/.test(fs.readFileSync(`${tasks}/${task}/comm`, 'utf8'));
  const cpuMs = () => fs.readdirSync(tasks).filter(isCounted).reduce((sum, task) =>
    sum + parseInt(fs.readFileSync(`${tasks}/${task}/schedstat`, 'utf8')) / 1e6, 0);

  // `prepare` sets the provider's response for a size, and returns the request's path and body.
  const compare = async (name, prepare) => {
    const results = [];
    for (const n of only.test(name) ? [SMALL, SMALL * FACTOR] : []) {
      const [path, body] = prepare(n), before = cpuMs();
      const r = await fetch(cluster.gatewayUrl(cluster.nodes[0]) + path,
        { method: 'POST', headers: { authorization: `Bearer ${keys.all}` }, body: JSON.stringify(body) });
      await r.arrayBuffer().catch(() => null);
      results.push({ ms: cpuMs() - before, status: r.status });
      script.asked.length = 0;
    }
    const line = `${name}: ${results.map(({ ms, status }) => `${ms.toFixed(1)} ms (${status})`).join(', ')}`;
    if (results.length > 0) t.diagnostic(line);
    if (results.length > 0 && results[1].ms > Math.max(results[0].ms, 3) * FACTOR * GROWTH_MAX) slow.push(line);
  };

  for (const [client, c] of Object.entries(CLIENTS)) {
    for (const [provider, name] of Object.entries(MODELS)) {
      const model = `${provider}/${name}`;
      const request = (turns, tools = ['f']) => ({ model, ...c.body([c.text('user'), ...turns, c.text('user')], tools.map(c.tool)) });
      for (const [order, make] of Object.entries(ORDERS)) {
        await compare(`${client} to ${provider}, ${order}`, (n) => {
          const made = make(c, n);
          script.next = dialects[provider].answer({ text: 'So.', end: 'stop', usage }, false);
          return [c.path(model), request(made.turns ?? made, made.tools)];
        });
      }
      for (const stream of [false, true]) {
        await compare(`${client} to ${provider}, calls in a ${stream ? 'stream' : 'response'}`, (n) => {
          // A response may have 4,096 calls.
          script.next = dialects[provider].answer({ calls: times(n / 2, (i) => ({ name: `f${i}`, args: { a: 'b' } })), end: 'calls', usage }, stream);
          return client === 'gemini' ? [dialects.gemini.pathOf(model, stream), request([])] : [c.path(model), { ...request([]), stream }];
        });
      }
    }
  }
  assert.deepEqual(slow, []);
});
