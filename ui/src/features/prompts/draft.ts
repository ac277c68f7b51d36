// Messages and parameters while they are edited. They are kept as text, so that unfinished JSON survives a reload.
import { parseLossless, readAmount, stringifyLossless } from '../../lib';
import { placeholderOf, PromptMessage } from './model';

export const PLACEHOLDER = 'placeholder';
/** The role of a message that is edited as a whole, because it has images or tool calls. */
export const RAW = 'JSON';

export interface DraftMessage {
  id: string;
  role: string;
  text: string;
  /** The members that are not edited, such as the id of the tool call that a message answers. */
  rest?: Record<string, unknown>;
}

export const LABELS = { temperature: 'Temperature', top_p: 'Top p', max_tokens: 'Max tokens' };
export const NUMBERS = ['temperature', 'top_p', 'max_tokens'] as const;
export type DraftParams = Record<typeof NUMBERS[number] | 'tools' | 'more', string>;

export const newId = (): string =>
  [...crypto.getRandomValues(new Uint32Array(3))].map((n) => n.toString(16).padStart(8, '0')).join('');

export const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Throws an error that starts with `what`. */
export function parseJson<T>(text: string, what: string, expected: string, fits: (value: unknown) => value is T): T {
  let value: unknown;
  try {
    value = parseLossless(text);
  } catch (error) {
    throw Object.assign(error as Error, { message: `${what}: this is not valid JSON. ${(error as Error).message}` });
  }
  if (!fits(value)) throw new Error(`${what}: expected ${expected}.`);
  return value;
}

export const isMessage = (value: unknown): value is PromptMessage => isObject(value) && typeof value.role === 'string';

export const blankMessage = (role: string, text = ''): DraftMessage => ({ id: newId(), role, text });

export function toDraftMessage(message: PromptMessage): DraftMessage {
  const { role = '', content, ...rest } = message;
  if (placeholderOf(message)) return blankMessage(PLACEHOLDER, placeholderOf(message));
  if (typeof content !== 'string' || 'tool_calls' in rest) return blankMessage(RAW, stringifyLossless(message, 2));
  return { ...blankMessage(role, content), rest };
}

export function fromDraftMessage({ role, text, rest }: DraftMessage, index: number): PromptMessage {
  if (role === RAW) return parseJson(text, `Message ${index + 1}`, 'an object with a role', isMessage);
  return role === PLACEHOLDER ? { type: PLACEHOLDER, name: text.trim() } : { ...rest, role, content: text };
}

/** The messages for finding variables and for diffs, which must also work while JSON is unfinished. */
export function looseMessages(messages: DraftMessage[]): PromptMessage[] {
  return messages.map((message, index) => {
    try {
      return fromDraftMessage(message, index);
    } catch {
      return { role: message.role, content: message.text };
    }
  });
}

export function toDraftParams(params: Record<string, unknown> = {}): DraftParams {
  const { tools, ...rest } = params;
  const number = (name: string) => (typeof rest[name] === 'number' ? String(rest[name]) : '');
  const more = { ...rest };
  for (const name of NUMBERS.filter(number)) Reflect.deleteProperty(more, name);
  return {
    temperature: number('temperature'),
    top_p: number('top_p'),
    max_tokens: number('max_tokens'),
    tools: tools === undefined ? '' : stringifyLossless(tools, 2),
    more: Object.keys(more).length === 0 ? '' : stringifyLossless(more, 2),
  };
}

function readNumber(name: keyof typeof LABELS, text: string): number {
  // JavaScript shows a very small stored number with an exponent.
  if (/^\d(\.\d+)?e-\d+$/.test(text)) return Number(text);
  try {
    return Number(readAmount(text, { kind: name === 'max_tokens' ? 'count' : 'rate', signed: true }));
  } catch (error) {
    (error as Error).message = `${LABELS[name]}: ${(error as Error).message}`;
    throw error;
  }
}

export function fromDraftParams(draft: DraftParams): Record<string, unknown> {
  const params = draft.more.trim() ? parseJson(draft.more, 'Other parameters', 'an object', isObject) : {};
  for (const name of NUMBERS.filter((n) => draft[n].trim())) {
    params[name] = readNumber(name, draft[name]);
  }
  if (draft.tools.trim()) params.tools = parseJson(draft.tools, 'Tools', 'a list', Array.isArray);
  return params;
}
