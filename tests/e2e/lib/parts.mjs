// An agent's conversation in each API, and the report of its parts.
import assert from 'node:assert/strict';

const SCHEMA = { type: 'object', properties: { path: { type: 'string' } } };
const input = { path: 'a' }, args = JSON.stringify(input);

// Each takes {model, system, tools: [{name, description}], task, steps: [{name, result}]}, and returns a path and a body.
export const APIS = {
  messages: ({ model, system, tools, task, steps }) => ['/v1/messages', {
    model, max_tokens: 64, cache_control: { type: 'ephemeral' }, system, tools: tools.map((tool) => ({ ...tool, input_schema: SCHEMA })),
    messages: [{ role: 'user', content: task }, ...steps.flatMap(({ name, result }, i) => [
      { role: 'assistant', content: [{ type: 'tool_use', id: `call_${i}`, name, input }] },
      { role: 'user', content: [{ type: 'tool_result', tool_use_id: `call_${i}`, content: result }] }])],
  }],
  chat: ({ model, system, tools, task, steps }) => ['/v1/chat/completions', {
    model, max_completion_tokens: 64, tools: tools.map((tool) => ({ type: 'function', function: { ...tool, parameters: SCHEMA } })),
    messages: [{ role: 'system', content: system }, { role: 'user', content: task }, ...steps.flatMap(({ name, result }, i) => [
      { role: 'assistant', tool_calls: [{ id: `call_${i}`, type: 'function', function: { name, arguments: args } }] },
      { role: 'tool', tool_call_id: `call_${i}`, content: result }])],
  }],
  responses: ({ model, system, tools, task, steps }) => ['/v1/responses', {
    model, max_output_tokens: 64, store: false, instructions: system, tools: tools.map((tool) => ({ type: 'function', ...tool, parameters: SCHEMA })),
    input: [{ role: 'user', content: task }, ...steps.flatMap(({ name, result }, i) => [
      { type: 'function_call', call_id: `call_${i}`, name, arguments: args }, { type: 'function_call_output', call_id: `call_${i}`, output: result }])],
  }],
  gemini: ({ model, system, tools, task, steps }) => [`/v1beta/models/${model}:generateContent`, {
    generationConfig: { maxOutputTokens: 64 }, systemInstruction: { parts: [{ text: system }] },
    tools: [{ functionDeclarations: tools.map((tool) => ({ ...tool, parameters: SCHEMA })) }],
    contents: [{ role: 'user', parts: [{ text: task }] }, ...steps.flatMap(({ name, result }) => [
      { role: 'model', parts: [{ functionCall: { name, args: input } }] }, { role: 'user', parts: [{ functionResponse: { name, response: { result } } }] }])],
  }],
};

export const pico = (usd) => BigInt(`${usd.split('.')[0]}${(usd.split('.')[1] ?? '').padEnd(12, '0')}`);
export const sumOf = (parts) => parts.reduce((sum, part) => sum + pico(part.cost_usd), 0n);
export const partOf = (report, label) => report.parts.find(({ part }) => part === label);

// Resolves to the report once it has `n` requests. Its parts must add up to what the records have.
export async function reportOf(cluster, filter, n, more = {}) {
  const report = await cluster.until(`${n} requests of ${filter} are recorded`, async () => {
    const found = await cluster.admin('GET', `usage/parts?${new URLSearchParams({ filter, ...more })}`);
    return found.requests === n && found;
  });
  const [recorded] = (await cluster.admin('POST', 'query', { from: 'requests', filter, measures: 'sum(cost),sum(tokens)' })).groups;
  assert.deepEqual([sumOf(report.parts), report.parts.reduce((sum, part) => sum + part.tokens, 0)], [pico(recorded['sum(cost)']), recorded['sum(tokens)']]);
  return report;
}
