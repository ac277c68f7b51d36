// Variables in messages. The rules are the gateway's, which fills in stored prompts itself.
import { placeholderOf, PromptMessage } from './model';

export const VARIABLE = /\{\{\p{Zs}*([\p{L}\p{M}\p{N}\p{Join_Control}_.-]+)\p{Zs}*\}\}/gu;

/** Replaces every string in a JSON value. */
function mapStrings(value: unknown, change: (text: string) => string): unknown {
  if (typeof value === 'string') return change(value);
  if (Array.isArray(value)) return value.map((item) => mapStrings(item, change));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, mapStrings(item, change)]));
}

export function variablesOf(messages: PromptMessage[]): string[] {
  const names = new Set<string>();
  mapStrings(messages, (text) => {
    for (const [, name = ''] of text.matchAll(VARIABLE)) names.add(name);
    return text;
  });
  return [...names];
}

export const placeholdersOf = (messages: PromptMessage[]): string[] =>
  [...new Set(messages.map(placeholderOf).filter(Boolean))];

export const hasIncludes = (messages: PromptMessage[]): boolean =>
  JSON.stringify(messages).includes('@@@langfusePrompt:');

/** The values with which a recorded request that has braces is sent unchanged. */
export const literalValues = (messages: PromptMessage[]): [string, string][] =>
  [...JSON.stringify(messages).matchAll(VARIABLE)].map(([written = '', name = '']) => [name, written]);

export function fill(messages: PromptMessage[], values: Map<string, string | PromptMessage[]>): PromptMessage[] {
  const replace = (text: string) => text.replace(VARIABLE, (written, name: string) => {
    const value = values.get(name);
    return typeof value === 'string' && value.replace(VARIABLE, '{{$1}}') !== `{{${name}}}` ? value : written;
  });
  return messages.flatMap((message) => {
    if (!placeholderOf(message)) return [mapStrings(message, replace) as PromptMessage];
    const value = values.get(placeholderOf(message));
    return Array.isArray(value) ? value : [];
  });
}
