// Turns a recorded request or span, of any API, into a chat completion that the playground can send.
import { stringifyLossless } from '../../lib/json';
import { Message, Part, readSide, toMessages } from '../conversation';
import { isObject } from '../prompts/draft';
import { PromptMessage, PromptText } from '../prompts/model';

type Fields = Record<string, unknown>;

export interface Recorded {
  id: string;
  key: string;
  model: string;
  model_asked: string;
  input?: unknown;
  metadata?: unknown;
  cut?: boolean;
}

const objects = (value: unknown): Fields[] => (Array.isArray(value) ? value.filter(isObject) : []);
const asText = (value: unknown): string => (typeof value === 'string' ? value : stringifyLossless(value ?? {}));

/** The members that the playground sets itself. */
const OWN = ['model', 'stream', 'stream_options'];
const CHAT_PARTS = ['text', 'image_url', 'input_audio', 'file', 'refusal'];
const SYNONYMS = new Map([
  ['temperature', 'temperature'], ['top_p', 'top_p'], ['topP', 'top_p'], ['seed', 'seed'],
  ['max_tokens', 'max_tokens'], ['max_output_tokens', 'max_tokens'], ['maxOutputTokens', 'max_tokens'],
  ['maxTokens', 'max_tokens'], ['stop_sequences', 'stop'], ['stopSequences', 'stop'],
]);

function isChatCompletion(body: Fields): boolean {
  const messages = objects(body.messages);
  return messages.length > 0
    && !['system', 'stop_sequences', 'thinking', 'inferenceConfig'].some((name) => name in body)
    && objects(body.tools).every((tool) => 'function' in tool)
    && messages.every((m) => 'role' in m && objects(m.content).every((part) => CHAT_PARTS.includes(String(part.type))));
}

function toolsOf(tools: unknown, leftOut: Set<string>): Fields[] {
  return objects(tools).flatMap((tool) => (tool.functionDeclarations ? objects(tool.functionDeclarations) : [tool]))
    .flatMap((tool) => {
      const { name, description, parameters, input_schema: schema } = isObject(tool.function) ? tool.function : tool;
      if (name && (parameters || schema || !tool.type || tool.type === 'function')) {
        return [{ type: 'function', function: { name, description, parameters: parameters ?? schema } }];
      }
      leftOut.add("the provider's built-in tools");
      return [];
    });
}

function paramsOf({ generationConfig, inferenceConfig, tools, ...rest }: Fields, leftOut: Set<string>): Fields {
  const params: Fields = {};
  for (const [name, value] of objects([rest, generationConfig, inferenceConfig]).flatMap(Object.entries)) {
    const own = SYNONYMS.get(name);
    if (own) params[own] = value;
    else if (!OWN.includes(name)) leftOut.add(name);
  }
  const functions = toolsOf(tools, leftOut);
  return functions.length > 0 ? { ...params, tools: functions } : params;
}

function contentOf(parts: Part[], leftOut: Set<string>): unknown {
  const content = parts.flatMap((part): Fields[] => {
    if (part.type === 'text') return [{ type: 'text', text: part.text }];
    if (part.type === 'data') return [{ type: 'text', text: asText(part.value) }];
    if (part.type === 'media' && part.mime.startsWith('image') && (part.base64 || part.url)) {
      return [{ type: 'image_url', image_url: { url: part.url ?? `data:${part.mime};base64,${part.base64}` } }];
    }
    if (part.type === 'media' || part.type === 'reasoning') leftOut.add(part.type === 'media' ? 'files' : 'reasoning');
    return [];
  });
  return content.every((part) => part.type === 'text') ? content.map((part) => part.text).join('\n\n') : content;
}

/** Gemini's tool calls have no ids, so the tool's name stands in for one. */
function chatMessages({ role, parts }: Message, leftOut: Set<string>): PromptMessage[] {
  const results = parts.flatMap((part) => (part.type === 'result'
    ? [{ role: 'tool', tool_call_id: part.id || part.name, content: contentOf(part.parts, leftOut) }] : []));
  const calls = parts.flatMap((part) => (part.type === 'call'
    ? [{ id: part.id || part.name, type: 'function', function: { name: part.name, arguments: asText(part.args) } }]
    : []));
  const content = contentOf(parts, leftOut);
  if (calls.length > 0) return [...results, { role: 'assistant', content: content || null, tool_calls: calls }];
  return content ? [...results, { role: ['system', 'assistant'].includes(role) ? role : 'user', content }] : results;
}

export function replayOf(record: Recorded): { text: PromptText; leftOut: string[] } {
  const model = record.model_asked || record.model;
  const leftOut = new Set<string>(record.cut ? ['the part of the request that was too long to record'] : []);
  if (isObject(record.input) && isChatCompletion(record.input)) {
    const { messages, ...rest } = record.input;
    const params = Object.fromEntries(Object.entries(rest).filter(([name]) => !OWN.includes(name)));
    return { text: { model, params, messages: objects(messages) }, leftOut: [...leftOut] };
  }
  const params = paramsOf(readSide(record.input, 'input').rest, leftOut);
  const messages = toMessages(record.input, 'input', record.metadata).flatMap((m) => chatMessages(m, leftOut));
  return { text: { model, params, messages }, leftOut: [...leftOut] };
}
