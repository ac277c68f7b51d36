// The gateway records a streamed response as its text, with each tool call on a new line as `name: arguments`.
import { decode, fields, firstText, isFields, list } from './json';

function toolNames(request: unknown): Set<string> {
  const body = fields(decode(request));
  const tools = list(body.tools ?? fields(body.toolConfig).tools).map(fields)
    .flatMap((tool) => [tool, tool.function, tool.toolSpec, ...list(tool.functionDeclarations)]);
  return new Set(tools.map((tool) => firstText(fields(tool).name)));
}

// Returns such an output as a message with its calls. Only the names of the request's tools count as calls.
export function withStreamedCalls(output: unknown, request: unknown): unknown {
  if (typeof output !== 'string') return output;
  const names = toolNames(request);
  const starts = [...output.matchAll(/^([\w.-]{1,128}): (?=\{|$)/gm)].filter(([, name = '']) => names.has(name));
  const calls = starts.map(({ 0: head = '', 1: name, index = 0 }, i) =>
    ({ name, arguments: decode(output.slice(index + head.length, starts[i + 1]?.index).trim() || '{}') }));
  if (calls.length === 0 || !calls.every((call) => isFields(call.arguments))) return output;
  return { role: 'assistant', content: output.slice(0, starts[0]?.index).trim(), tool_calls: calls };
}
