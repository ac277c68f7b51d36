// Reads the content of a message: text, reasoning, tool calls, their results and files.
import { decode, Fields, fields, firstText, isAbsent, isFields, list, MAX_DEPTH } from './json';
import { readMedia, readSource, readText } from './media';
import { CallPart, Part, ResultPart } from './model';

const callId = (p: Fields): string =>
  firstText(p.call_id, p.tool_call_id, p.tool_use_id, p.toolCallId, p.toolUseId, p.id);

export function readCall(value: unknown): CallPart {
  const outer = fields(fields(value).tool_call ?? value);
  const call = { ...outer, ...fields(outer.function ?? outer.custom) };
  const name = firstText(call.name, call.toolName, call.tool_name, firstText(call.type).replace(/_call$/, ''));
  const args = call.arguments ?? call.args ?? call.input ?? call.action ?? call.queries ?? call.code;
  return { type: 'call', id: callId(call), name, args: decode(args) };
}

export function readResult(result: Fields, depth: number): ResultPart {
  let value = result.content ?? result.output ?? result.response ?? result.result ?? result.error;
  // The Vercel AI SDK wraps an output as {type: 'json' | 'text' | 'error-text' | ..., value}.
  const wrapper = /^(error-)?(text|json|content)$/.exec(firstText(fields(value).type));
  const isWrapped = wrapper !== null && 'value' in fields(value);
  if (isWrapped) value = fields(value).value;
  const failed = result.is_error === true || result.isError === true || result.status === 'error'
    || !isAbsent(result.error) || (isWrapped && wrapper[1] !== undefined);
  const name = firstText(result.name, result.toolName, result.tool_name);
  return { type: 'result', id: callId(result), name, parts: readParts(decode(value), depth + 1), failed };
}

function readReasoning(part: Fields): Part {
  const pieces = [...list(part.summary), ...list(part.content)].map((piece) => firstText(fields(piece).text, piece));
  const own = firstText(part.thinking, part.reasoning, part.text, part.content, fields(part.reasoningText).text);
  return { type: 'reasoning', text: own || pieces.join('\n\n') };
}

// A tool that the provider ran itself has its output in the same item.
function readCallWithOutput(part: Fields, depth: number): Part[] {
  if (part.type === 'image_generation_call' && typeof part.result === 'string') return [readSource(part.result)];
  const call = readCall(part);
  const output = part.output ?? part.outputs ?? part.results;
  if (isAbsent(output) && isAbsent(part.error)) return [call];
  return [{ ...call, result: readResult({ output, error: part.error, id: call.id }, depth) }];
}

function readTyped(part: Fields, type: string, depth: number): Part[] | undefined {
  if (/^((input_|output_|summary_)?text|refusal)$/.test(type)) {
    const text = part.text ?? part.content ?? part.refusal;
    return text === undefined ? undefined : readParts(text, depth + 1);
  }
  if (/^(redacted[_-])?(thinking|reasoning)(_text)?$/.test(type)) return [readReasoning(part)];
  if (/tool[_-]result$|_call_(output|response)$/.test(type)) return [readResult(part, depth)];
  if (/tool_use$|[_-]call$/.test(type) || (type === 'function' && !isAbsent(part.id))) {
    return readCallWithOutput(part, depth);
  }
  if (type.startsWith('tool-') && !isAbsent(part.toolCallId)) {
    return readCallWithOutput({ ...part, name: type.slice('tool-'.length), error: part.errorText }, depth);
  }
  return undefined;
}

// Gemini and Bedrock name a part's kind by its member. Other members mean that it is the application's own data.
function readUntyped(part: Fields, depth: number): Part[] | undefined {
  const call = part.functionCall ?? part.function_call ?? part.toolUse;
  const result = part.functionResponse ?? part.function_response ?? part.toolResult;
  if (isFields(call)) return [readCall(call)];
  if (isFields(result)) return [readResult(result, depth)];
  if (isFields(part.reasoningContent)) return [readReasoning(part.reasoningContent)];
  if (isFields(part.message_content)) return readParts(part.message_content, depth + 1);
  if (!isAbsent(part.toolCallId) && !isAbsent(part.toolName)) return [readCall(part)];
  const members = Object.keys(part).filter((key) => part[key] !== null && !key.startsWith('thought')).join();
  if (members === 'json') return [{ type: 'data', value: part.json }];
  if (members !== 'text' || typeof part.text !== 'string') return undefined;
  return part.thought === true ? [readReasoning(part)] : readText(part.text);
}

// Returns undefined for an object that no API uses as a content part.
export function readPart(part: Fields, depth: number): Part[] | undefined {
  const type = firstText(part.type);
  const known = type === '' ? readUntyped(part, depth) : readTyped(part, type, depth);
  const media = known ? undefined : readMedia(part);
  return media ? [media] : known;
}

export function readParts(content: unknown, depth: number): Part[] {
  if (isAbsent(content)) return [];
  if (typeof content === 'string') return readText(content);
  const asData = (value: unknown): Part[] => [{ type: 'data', value }];
  if (depth > MAX_DEPTH) return asData(content);
  if (isFields(content)) return readPart(content, depth) ?? asData(content);
  if (!Array.isArray(content)) return asData(content);
  const known = content.map((item) => (isFields(item) ? readPart(item, depth) : undefined));
  // A list without any content part, such as the rows that a tool returned, stays in one piece.
  if (content.length > 0 && known.every((parts) => parts === undefined)) return asData(content);
  return content.flatMap((item, i) => known[i] ?? (typeof item === 'string' ? readText(item) : asData(item)));
}
