// The next version of a prompt while it is edited. It outlives the page, so that nothing discards it by accident.
import { identity, mayChange } from '../../api';
import { exactSpec, saveTogether } from '../resources';
import {
  blankMessage, DraftMessage, DraftParams, fromDraftMessage, fromDraftParams, toDraftMessage, toDraftParams,
} from './draft';
import { latestVersion, Prompt, PromptText, textOf } from './model';
import { slot, Slot } from './storage';

export interface PromptDraft {
  name: string;
  team: string;
  model: string;
  params: DraftParams;
  messages: DraftMessage[];
  note: string;
  labels: string[];
  /** The version that it was copied from, and the latest one at that time. Both are 0 for a new prompt. */
  base: number;
  latest: number;
}

/** The empty name holds the draft of a new prompt. */
export const draftSlot = (name: string): Slot<PromptDraft> => slot(localStorage, `draft/${name}`);

export function newDraft(prompt?: Prompt, base = 0): PromptDraft {
  const text = prompt && textOf(prompt, base);
  return {
    name: prompt?.name ?? '',
    team: (prompt || mayChange() ? prompt?.spec.team : identity()?.team) ?? '',
    model: text?.model ?? '',
    params: toDraftParams(text?.params),
    messages: text ? (text.messages ?? []).map(toDraftMessage) : [blankMessage('system'), blankMessage('user')],
    note: '',
    labels: [],
    base,
    latest: prompt ? latestVersion(prompt) : 0,
  };
}

/** Throws an error that says what to correct. Members that are undefined are left out of the version. */
export function textOfDraft(draft: PromptDraft): PromptText {
  const params = fromDraftParams(draft.params);
  const messages = draft.messages.map(fromDraftMessage).filter((message) => message.content !== '');
  return {
    model: draft.model.trim() || undefined,
    params: Object.keys(params).length > 0 ? params : undefined,
    messages: messages.length > 0 ? messages : undefined,
    note: draft.note.trim() || undefined,
  };
}

/** Stores the version and its labels in one change, which fails if someone else has saved meanwhile. */
export async function saveDraft(draft: PromptDraft, prompt?: Prompt): Promise<number> {
  const version = prompt ? latestVersion(prompt) + 1 : 1;
  const base = prompt && (textOf(prompt, draft.base) ?? prompt.spec);
  const spec = {
    ...prompt?.spec,
    ...textOfDraft(draft),
    config: base?.config,
    chat: base?.chat,
    team: prompt ? prompt.spec.team : draft.team || undefined,
    labels: { ...prompt?.spec.labels, ...Object.fromEntries(draft.labels.map((label) => [label, version])) },
    version: undefined,
    versions: undefined,
  };
  await saveTogether([{ kind: 'prompt', name: draft.name.trim(), spec: exactSpec(spec), if_revision: prompt?.revision ?? 0 }]);
  return version;
}
