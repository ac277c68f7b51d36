// Conversations of n calls in the orders that make matching calls with their results hard, in each API.
import { dialects } from '../dialects.mjs';

const times = (n, make) => Array.from({ length: n }, (_, i) => make(i));

// How each API writes a user's text, a turn of calls, the turns of their results, and a tool. A call is {id, name}.
export const CLIENTS = {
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
export const ORDERS = {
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
