// What can be done with a column and its response.
import { mayDevelop, mayDevelopAny } from '../../api';
import { MenuItem, openDialog } from '../../design';
import { displayName, link, navigate } from '../../lib';
import { blankMessage, DraftMessage, fromDraftParams, toDraftMessage, toDraftParams } from '../prompts/draft';
import { findVersion, Prompt, PromptText } from '../prompts/model';
import { draftSlot, newDraft } from '../prompts/promptDraft';
import { Column, Setup, storedText } from './state';
import { Output } from './stream';

/** The response as the next turn, followed by a message for each tool's result, or else one for the user. */
export function nextTurn({ text, toolCalls }: Output): DraftMessage[] {
  if (toolCalls.length === 0) return [blankMessage('assistant', text), blankMessage('user')];
  const calls = toolCalls.map(({ id, ...called }) => ({ id, type: 'function', function: called }));
  return [
    toDraftMessage({ role: 'assistant', content: text || null, tool_calls: calls }),
    ...calls.map(({ id }) => toDraftMessage({ role: 'tool', tool_call_id: id, content: '' })),
  ];
}

/** Continues in the editor, as a new prompt or as the next version of one. */
function toEditor({ messages }: Setup, { model, params }: Column, of?: { prompt: Prompt; version: number }): void {
  const place = draftSlot(of?.prompt.name ?? '');
  const begun = place.read();
  const run = async (): Promise<void> => {
    place.write({ ...begun ?? newDraft(of?.prompt, of?.version), messages, model, params });
    navigate(of ? link(['prompts', of.prompt.name], { edit: '1' }) : link(['prompts'], { new: '1' }));
  };
  const text = 'You have a draft. Its messages, model and parameters are replaced with those from the playground.';
  if (begun) openDialog({ title: 'Update your draft', text, button: 'Update', run });
  else void run();
}

export const withColumn = (setup: Setup, id: string, change: Partial<Column>): Column[] =>
  setup.columns.map((column) => (column.id === id ? { ...column, ...change } : column));

async function editCopy(setup: Setup, column: Column, stored: PromptText, update: (change: Partial<Setup>) => void): Promise<void> {
  const params = toDraftParams({ ...stored.params, ...fromDraftParams(column.params) });
  const run = async (): Promise<void> => update({
    origin: column.prompt,
    messages: (stored.messages ?? []).map(toDraftMessage),
    columns: withColumn(setup, column.id, { prompt: '', model: column.model || stored.model || '', params }),
  });
  const text = 'The playground has messages of its own. They are replaced with those of this prompt.';
  if (setup.messages.some((message) => message.text !== '')) openDialog({ title: 'Edit a copy', text, button: 'Replace', run });
  else await run();
}

export function menuOf(setup: Setup, column: Column, prompts: Prompt[], update: (change: Partial<Setup>) => void) {
  const stored = storedText(prompts, column.prompt);
  const found = stored && findVersion(prompts, column.prompt);
  const origin = findVersion(prompts, setup.origin ?? '');
  const maySave = !column.prompt && mayDevelopAny();
  const items: (MenuItem | false | undefined)[] = [
    stored && { label: 'Edit a copy here', run: () => editCopy(setup, column, stored, update) },
    found && {
      label: 'Open the prompt',
      run: () => navigate(link(['prompts', found.prompt.name], { b: String(found.version) })),
    },
    maySave && origin && mayDevelop(origin.prompt.spec.team) && {
      label: `Save as a version of ${displayName(origin.prompt)}`,
      run: () => toEditor(setup, column, origin),
    },
    maySave && { label: 'Save as a new prompt', run: () => toEditor(setup, column) },
  ];
  return items;
}
