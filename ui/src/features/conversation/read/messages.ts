// Finds the messages in a recorded input or output.
import { decode, Fields, fields, firstText, isAbsent, isFields, list, MAX_DEPTH, unflatten } from './json';
import { Message, Part } from './model';
import { readCall, readPart, readParts, readResult } from './parts';

const ROLES = new Map(Object.entries({
  system: 'system', developer: 'developer', user: 'user', human: 'user', assistant: 'assistant', ai: 'assistant',
  model: 'assistant', chatbot: 'assistant', tool: 'tool', function: 'tool',
}));

// Content that an SDK encoded as a string is parsed only if it turns out to be content parts.
function readContent(content: unknown, depth: number): Part[] {
  const decoded = decode(content);
  const parts = readParts(decoded, depth);
  return decoded !== content && parts.every((part) => part.type === 'data') ? readParts(content, depth) : parts;
}

function readCalls(m: Fields, known: Part[]): Part[] {
  const single = m.function_call_name
    ? { name: m.function_call_name, arguments: m.function_call_arguments_json }
    : m.function_call;
  const calls = [...list(decode(m.tool_calls ?? m.toolCalls)), ...(isFields(single) ? [single] : [])].map(readCall);
  // LangChain repeats the calls that are already among the content.
  const seen = new Set(known.map((part) => (part.type === 'call' ? part.id : '')));
  return calls.filter((call) => call.id === '' || !seen.has(call.id));
}

function readMessage(given: Fields, word: string, depth: number): Message {
  const m = { ...fields(given.additional_kwargs), ...given };
  const role = ROLES.get(word.toLowerCase()) ?? word;
  const content = readContent(m.content ?? m.parts ?? (m.contents ? list(m.contents) : m.text), depth + 1);
  if (role === 'tool' && !content.some((part) => part.type === 'result')) {
    return { role, parts: [readResult({ ...m, content: m.content ?? m.parts }, depth)] };
  }
  if (content.length > 0 && content.every((part) => part.type === 'result')) return { role: 'tool', parts: content };
  const reasoning = firstText(m.reasoning_content, m.reasoning, m.thinking);
  const parts: Part[] = [
    ...(reasoning === '' ? [] : [{ type: 'reasoning' as const, text: reasoning }]),
    ...content,
    ...readParts(firstText(m.refusal, fields(m.audio).transcript), depth),
    ...readParts(m.images, depth),
    ...readCalls(m, content),
  ];
  return firstText(m.name) === '' ? { role, parts } : { role, name: firstText(m.name), parts };
}

// Returns the role and members of an object that is a message.
function asMessage(value: Fields, role: string): [Fields, string] | undefined {
  const className = /^(\w+?)Message(Chunk)?$/.exec(firstText(list(value.id).slice(-1)[0]))?.[1];
  if (className !== undefined && isFields(value.kwargs)) return [value.kwargs, firstText(value.kwargs.role, className)];
  const m = unflatten(value);
  const inner = isFields(m.data) && 'content' in m.data ? m.data : m;
  const type = firstText(m.type).replace(/Message(Chunk)?$/, '').toLowerCase();
  const hasBody = ['content', 'contents', 'parts', 'tool_calls', 'function_call', 'function_call_name', 'text']
    .some((key) => key in inner);
  if (hasBody && firstText(m.role) !== '') return [m, firstText(m.role)];
  if (hasBody && ROLES.has(type)) return [inner, type];
  return Array.isArray(m.parts) && Object.keys(m).length === 1 ? [m, role] : undefined;
}

const MCP_RESULT = ['content', 'isError', 'structuredContent', 'resultType', '_meta'];
const isMcpResult = (value: Fields): boolean =>
  Array.isArray(value.content) && Object.keys(value).every((key) => MCP_RESULT.includes(key));

function readRpc(rpc: Fields, depth: number): Message[] | undefined {
  const params = fields(rpc.params);
  if (typeof rpc.method === 'string') {
    const call = rpc.method === 'tools/call' ? params : { name: rpc.method, arguments: rpc.params };
    return [{ role: 'client', parts: [readCall(call)] }];
  }
  const result = fields(rpc.result);
  const content = list(result.content).length > 0 ? result.content : result.structuredContent ?? rpc.result;
  return [{ role: 'tool', parts: [readResult({ content, isError: result.isError, error: rpc.error }, depth)] }];
}

// The members of a request or response that hold its instructions, and those that hold its messages.
const SYSTEM = ['system', 'instructions', 'systemInstruction', 'system_instruction'];
const HOLDERS = [
  'messages', 'contents', 'choices', 'candidates', 'generations', 'message', 'content', 'output', 'outputs', 'input',
  'inputs', 'prompt', 'kwargs',
];

function readSystem(body: Fields, depth: number): Message[] {
  const value = SYSTEM.map((key) => body[key] ?? fields(body.config)[key]).find((one) => !isAbsent(one));
  const parts = readContent(fields(value).parts ?? value, depth + 1);
  return parts.length > 0 ? [{ role: 'system', parts }] : [];
}

export interface Found { messages: Message[]; rest: Fields }

function readBody(body: Fields, role: string, depth: number): Found | undefined {
  // Only in the request for a model is a plain text under `input` or `prompt` known to be what the user said.
  const isRequest = role === 'user' && ('model' in body || SYSTEM.some((key) => key in body));
  for (const key of HOLDERS) {
    const value = body[key];
    if (isAbsent(value)) continue;
    const isPrompt = (isRequest || Object.keys(body).length === 1) && ['input', 'prompt', 'contents'].includes(key);
    const messages = find(value, role, depth + 1)?.messages
      ?? (isPrompt && typeof value === 'string' ? [{ role, parts: readParts(value, depth) }] : undefined);
    if (messages === undefined) continue;
    const system = role === 'user' ? readSystem(body, depth) : []; // A response of the Responses API repeats them.
    const rest = Object.entries(body).filter(([name]) => name !== key && !SYSTEM.includes(name));
    return { messages: [...system, ...messages], rest: Object.fromEntries(rest) };
  }
  const isChoice = typeof body.text === 'string' && ('finish_reason' in body || 'generation_info' in body);
  return isChoice ? { messages: [{ role, parts: readParts(body.text, depth) }], rest: {} } : undefined;
}

// An item of the Responses API, or a bare content part, belongs to the role that would send it.
function readItem(item: Fields, role: string, depth: number): Message[] | undefined {
  const parts = readPart(item, depth);
  const type = parts?.[0]?.type;
  if (parts === undefined || (type !== 'call' && type !== 'result' && isAbsent(item.type))) return undefined;
  return [{ role: type === 'result' ? 'tool' : type === 'call' || type === 'reasoning' ? 'assistant' : role, parts }];
}

function readList(items: unknown[], role: string, depth: number): Message[] | undefined {
  const [first, second] = items;
  if (items.length === 2 && typeof first === 'string' && ROLES.has(first)) {
    return [readMessage({ content: second }, first, depth)];
  }
  const found = items.map((item) => find(item, role, depth + 1)?.messages);
  if (found.every((messages) => messages === undefined)) return undefined;
  const all: Message[] = [];
  let open: Message | undefined; // Consecutive items of one role form one message.
  items.forEach((item, i) => {
    const isItem = isFields(item) && !('role' in item) && readItem(item, role, depth) !== undefined;
    for (const message of found[i] ?? [{ role, parts: readParts(item, depth + 1) }]) {
      const joins = open?.role === message.role && (isItem || fields(item).type === 'message');
      if (open && joins) for (const part of message.parts) open.parts.push(part);
      else all.push(message);
      open = isItem ? all[all.length - 1] : undefined;
    }
  });
  return all;
}

// Returns undefined if the value is not a conversation. `role` is assumed where the value names none.
export function find(encoded: unknown, role: string, depth = 0): Found | undefined {
  const value = decode(encoded);
  if (depth > MAX_DEPTH) return undefined;
  let messages: Message[] | undefined;
  if (Array.isArray(value)) messages = readList(value, role, depth);
  else if (isFields(value)) {
    const message = asMessage(value, role);
    if (message) messages = [readMessage(message[0], message[1], depth)];
    else if (value.jsonrpc === '2.0') messages = readRpc(value, depth);
    else messages = isMcpResult(value) ? readRpc({ result: value }, depth) : readItem(value, role, depth);
    // The event `gen_ai.choice` has a role, and the content in a `message` without one.
    if (!messages && isFields(value.message) && typeof value.role === 'string') {
      messages = [readMessage(value.message, value.role, depth)];
    }
    if (!messages) return readBody(value, role, depth);
  }
  return messages && { messages, rest: {} };
}
