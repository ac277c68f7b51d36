// What the playground holds, and the request that each column sends.
import { link, navigate } from '../../lib';
import {
  blankMessage, DraftMessage, DraftParams, fromDraftMessage, fromDraftParams, isMessage, looseMessages, newId,
  parseJson, toDraftMessage, toDraftParams,
} from '../prompts/draft';
import { findVersion, Prompt, PromptMessage, PromptText, textOf } from '../prompts/model';
import { PromptDraft } from '../prompts/promptDraft';
import { slot, Slot } from '../prompts/storage';
import { fill, placeholdersOf, variablesOf } from '../prompts/template';

export const COLUMNS_MAX = 4;

export interface Column {
  id: string;
  /** NAME@VERSION of a stored prompt, or empty for the playground's own messages. */
  prompt: string;
  model: string;
  params: DraftParams;
}

export interface Setup {
  messages: DraftMessage[];
  /** A placeholder's value is a JSON list of messages. */
  variables: [name: string, value: string][];
  columns: Column[];
  /** The name of the key that is charged. A secret is never stored. */
  key: string;
  /** The URL parameters that it was opened with. A reload finds the same ones, and so keeps the changes. */
  source?: string;
  /** NAME@VERSION of the stored prompt that the messages were copied from. */
  origin?: string;
  /** What could not be taken over from the request that was opened. */
  leftOut?: string[];
}

export const newColumn = (model = '', params?: Record<string, unknown>, prompt = ''): Column =>
  ({ id: newId(), prompt, model, params: toDraftParams(params) });

export const blankSetup = (): Setup => ({
  messages: [blankMessage('system'), blankMessage('user')],
  variables: [],
  columns: [newColumn()],
  key: '',
});

export const setupOf = (text: PromptText): Setup => ({
  ...blankSetup(),
  messages: (text.messages ?? []).map(toDraftMessage),
  columns: [newColumn(text.model, text.params)],
});

/** It may hold recorded content, so it ends with the browser tab. */
export const setupSlot = (): Slot<Setup> => slot(sessionStorage, 'playground');

export function openInPlayground({ name, base, messages, model, params }: PromptDraft): void {
  const origin = base > 0 ? `${name}@${base}` : undefined;
  const { key = '', variables = [] } = setupSlot().read() ?? {};
  setupSlot().write({ key, variables, messages, origin, columns: [{ ...newColumn(model), params }] });
  navigate(link(['playground']));
}

export function storedText(prompts: Prompt[], reference: string): PromptText | undefined {
  const found = reference ? findVersion(prompts, reference) : undefined;
  return found && textOf(found.prompt, found.version);
}

/** The messages of a stored prompt, and those of the prompts that it includes, which may have variables too. */
function withIncluded(prompts: Prompt[], reference: string, seen = new Set<string>()): PromptMessage[] {
  if (seen.has(reference)) return [];
  seen.add(reference);
  const messages = storedText(prompts, reference)?.messages ?? [];
  const tags = JSON.stringify(messages).matchAll(/@@@langfusePrompt:name=([^|@]+)\|(?:label|version)=([^|@]+)@@@/g);
  return [...messages, ...[...tags].flatMap(([, name, which]) => withIncluded(prompts, `${name}@${which}`, seen))];
}

const templateOf = (setup: Setup, column: Column, prompts: Prompt[]): PromptMessage[] =>
  (column.prompt ? withIncluded(prompts, column.prompt) : looseMessages(setup.messages));

export function slotsOf(setup: Setup, prompts: Prompt[]): { variables: string[]; placeholders: string[] } {
  const messages = setup.columns.flatMap((column) => templateOf(setup, column, prompts));
  return { variables: variablesOf(messages), placeholders: placeholdersOf(messages) };
}

const isMessageList = (value: unknown): value is PromptMessage[] => Array.isArray(value) && value.every(isMessage);

/** Throws an error that says what to correct. */
export function requestOf(setup: Setup, column: Column, prompts: Prompt[]): Record<string, unknown> {
  const typed = new Map(setup.variables);
  const template = templateOf(setup, column, prompts);
  const values = new Map<string, string | PromptMessage[]>();
  for (const name of variablesOf(template)) {
    if (!typed.has(name)) throw new Error(`Enter a value for the variable ${name}.`);
    values.set(name, typed.get(name) ?? '');
  }
  for (const name of placeholdersOf(template)) {
    values.set(name, parseJson(typed.get(name)?.trim() || '[]', name, 'a list of messages', isMessageList));
  }
  const model = column.model.trim() || undefined;
  const request = { ...fromDraftParams(column.params), model, stream: true };
  if (column.prompt) return { ...request, variables: Object.fromEntries(values) };

  const messages = fill(setup.messages.map(fromDraftMessage), values)
    .filter((message) => message.content !== '' || message.role === 'tool');
  if (!model) throw new Error('Choose a model.');
  if (messages.length === 0) throw new Error('Write a message.');
  return { ...request, messages };
}
