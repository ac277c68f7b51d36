// Reads what one call sent and received, and joins tool calls with their results.
import { decode, Fields, fields, isAbsent, list, stringify, unflatten } from './json';
import { find } from './messages';
import { CallPart, Message, Part } from './model';
import { readParts } from './parts';

// An input or output. `messages` is undefined if it is not a conversation, such as the arguments of a tool.
export interface Side {
  messages: Message[] | undefined;
  rest: Fields; // What the body holds besides its messages, such as `temperature` and `tools`.
}

// Moves each tool result to its call, which is found by ID, or else by name.
export function pairResults(messages: Message[]): Message[] {
  const waiting = new Map<string, { calls: CallPart[]; next: number }>();
  const keyOf = ({ id, name }: { id: string; name: string }) => (id === '' ? `name ${name}` : `id ${id}`);
  const place = (part: Part): Part[] => {
    if (part.type === 'call' && !part.result) {
      const call = { ...part };
      const queue = waiting.get(keyOf(call)) ?? { calls: [], next: 0 };
      queue.calls.push(call);
      waiting.set(keyOf(call), queue);
      return [call];
    }
    if (part.type !== 'result') return [part];
    const queue = waiting.get(keyOf(part));
    const call = queue?.calls[queue.next];
    if (!queue || !call) return [part];
    queue.next++;
    call.result = part;
    return [];
  };
  return messages.flatMap((message) => {
    const parts = message.parts.flatMap(place);
    return parts.length === 0 && message.parts.length > 0 ? [] : [{ ...message, parts }];
  });
}

// OpenInference lists a call's messages among the span's attributes, whatever its input and output hold.
function attributeMessages(metadata: Fields, prefix: string, role: string): Message[] | undefined {
  const own = Object.entries(metadata).filter(([key]) => key.startsWith(prefix));
  const nested = unflatten(Object.fromEntries(own.map(([key, value]) => [key.slice(prefix.length), value])));
  return find(list(nested).map((entry) => fields(entry).message), role)?.messages;
}

export function readSide(value: unknown, side: 'input' | 'output', metadata: unknown = {}): Side {
  const role = side === 'input' ? 'user' : 'assistant';
  const found = find(value, role);
  let messages = found?.messages ?? attributeMessages(fields(metadata), `llm.${side}_messages.`, role);
  const instructions = side === 'input' ? readParts(decode(fields(metadata)['gen_ai.system_instructions']), 0) : [];
  if (messages && instructions.length > 0 && messages[0]?.role !== 'system') {
    messages = [{ role: 'system', parts: instructions }, ...messages];
  }
  return { messages, rest: found?.rest ?? {} };
}

// Reads any value as messages: what is not a conversation becomes one message of the side's role.
export function toMessages(value: unknown, side: 'input' | 'output', metadata?: unknown): Message[] {
  const role = side === 'input' ? 'user' : 'assistant';
  const { messages } = readSide(value, side, metadata);
  return messages ?? (isAbsent(value) ? [] : [{ role, parts: readParts(decode(value), 0) }]);
}

export const textOf = (message: Message): string =>
  message.parts.flatMap((part) => (part.type === 'text' ? [part.text] : [])).join('\n\n');

// What a message says, in a form that is the same when a client sends it back as history.
function fingerprint(message: Message): string {
  const parts = message.parts.map((part) => {
    if (part.type === 'text') return part.text.trim();
    if (part.type === 'call') return `${part.name}: ${stringify(part.args, 0)}`;
    return part.type === 'reasoning' ? '' : stringify(part, 0);
  });
  // A stream's tool calls are recorded as lines of text, whose JSON is spaced as the model wrote it.
  return `${message.role} ${parts.join('').replace(/\s+/g, '')}`;
}

// Returns what is new in each turn of a chat. Clients send the history again with every turn, possibly shortened.
// The last message of an input always counts, because a user may well say the same thing twice.
export function withoutHistory(turns: { input: Message[]; output: Message[] }[]): Message[][] {
  const seen = new Set<string>();
  return turns.map(({ input, output }) => {
    const [said, replied] = [input.map(fingerprint), output.map(fingerprint)];
    const fresh = input.filter((_, i) => i === input.length - 1 || !seen.has(said[i] as string));
    for (const print of said) seen.add(print);
    // Some agents return the whole conversation as their output.
    const reply = output.filter((_, i) => i === output.length - 1 || !seen.has(replied[i] as string));
    for (const print of replied) seen.add(print);
    return [...fresh, ...reply];
  });
}
