// The full-page editor for a new prompt or a new version.
import play from 'icons/play.svg';
import { mayChange, refreshAll } from '../../api';
import {
  Badge, Button, Card, Checkbox, Diff, Field, Form, Input, Notice, openDialog, Page, Select, toast, useSettled,
} from '../../design';
import { displayName, link, navigate } from '../../lib';
import { openInPlayground } from '../playground/state';
import { useModelNames } from '../resources';
import { looseMessages } from './draft';
import { MessageEditor } from './MessageEditor';
import { asLines, latestVersion, Prompt, textOf } from './model';
import { ParamFields } from './ParamFields';
import { ModelChoice, useOwnTeams } from './pickers';
import { draftSlot, newDraft, PromptDraft, saveDraft, textOfDraft } from './promptDraft';
import { useSlot } from './storage';
import { variablesOf } from './template';

export const PROMPTS = { title: 'Prompts', href: link(['prompts']) };

interface DraftProps { prompt?: Prompt; draft: PromptDraft; update(change: Partial<PromptDraft>): void }

/** Returns the draft's lines for a diff, or why it cannot be saved. */
function preview(draft: PromptDraft, prompt: Prompt): string | Error {
  try {
    return asLines({ ...textOfDraft(draft), config: (textOf(prompt, draft.base) ?? prompt.spec).config });
  } catch (error) {
    return error as Error;
  }
}

function Changes({ prompt, draft }: { prompt: Prompt; draft: PromptDraft }): JSX.Element {
  const [before, after] = [asLines(prompt.spec), preview(useSettled(draft), prompt)];
  return (
    <Card title={`Changes from v${latestVersion(prompt)}`}>
      {after instanceof Error && <Notice tone="warn">{after.message}</Notice>}
      {after === before && <p className="muted">Nothing has changed yet.</p>}
      {typeof after === 'string' && after !== before && <Diff label="Changes" before={before} after={after} />}
    </Card>
  );
}

function Identity({ draft, update }: DraftProps): JSX.Element {
  const teams = [...mayChange() ? [{ value: '', label: 'Shared by all teams' }] : [], ...useOwnTeams()];
  return (
    <>
      <Field label="Name" hint="Applications request the prompt by this name.">
        <Input required value={draft.name} onChange={(name) => update({ name })} />
      </Field>
      <Field label="Team"><Select options={teams} value={draft.team} onChange={(team) => update({ team })} /></Field>
    </>
  );
}

function Save({ prompt, draft, update }: DraftProps): JSX.Element {
  const labels = [...new Set(['production', 'staging', ...Object.keys(prompt?.spec.labels ?? {})])];
  const toggle = (label: string, on: boolean) =>
    update({ labels: on ? [...draft.labels, label] : draft.labels.filter((other) => other !== label) });
  const save = async (): Promise<void> => {
    if (prompt && preview(draft, prompt) === asLines(prompt.spec)) throw new Error('Nothing has changed yet.');
    const version = await saveDraft(draft, prompt);
    draftSlot(prompt?.name ?? '').write(undefined);
    refreshAll();
    navigate(link(['prompts', draft.name.trim()], { b: String(version), tab: prompt && 'changes' }));
    toast(`Version ${version} is saved.`);
  };
  const isServed = prompt && prompt.spec.labels?.production === undefined;
  return (
    <Card title="Save">
      <Form button={prompt ? `Save version ${latestVersion(prompt) + 1}` : 'Create prompt'} onSubmit={save}>
        {!prompt && <Identity draft={draft} update={update} />}
        <Field label="Note">
          <Input placeholder="What changed, and why" value={draft.note} onChange={(note) => update({ note })} />
        </Field>
        <div role="group" aria-label="Labels">
          {labels.map((label) => (
            <Checkbox key={label} checked={draft.labels.includes(label)} onChange={(on) => toggle(label, on)}>
              Label it {label}
            </Checkbox>
          ))}
        </div>
        {isServed && (
          <Notice tone="warn">No version is labeled production, so applications get this one at once.</Notice>
        )}
      </Form>
    </Card>
  );
}

export function PromptEditor({ prompt, base }: { prompt?: Prompt; base?: number }): JSX.Element {
  const place = draftSlot(prompt?.name ?? '');
  const [draft, update] = useSlot(() => place, (stored) => stored ?? newDraft(prompt, base));
  const models = useModelNames();
  const parent = prompt ? { title: displayName(prompt), href: link(['prompts', prompt.name]) } : PROMPTS;
  const discard = () => openDialog({
    title: 'Discard this draft',
    text: 'Saved versions do not change.',
    button: 'Discard',
    danger: true,
    run: async () => {
      place.write(undefined);
      navigate(parent.href);
    },
  });
  const isStored = place.read() !== undefined;
  const variables = variablesOf(looseMessages(draft.messages));
  return (
    <Page title={prompt ? `New version from v${draft.base}` : 'New prompt'} parent={parent}
      status={isStored && <Badge tone="warn" title="It is kept in this browser until you save it.">Draft</Badge>}
      actions={(
        <>
          {isStored && <Button onClick={discard}>Discard draft</Button>}
          <Button icon={play} onClick={() => openInPlayground(draft)}>Try in playground</Button>
        </>
      )}>
      {prompt && latestVersion(prompt) !== draft.latest && (
        <Notice tone="warn">
          Version {latestVersion(prompt)} was saved after you began this draft. Check the changes before you save.
        </Notice>
      )}
      <div className="editor-layout">
        <div className="stack">
          <Card title="Messages" actions={variables.map((name) => <Badge key={name} tone="accent">{name}</Badge>)}>
            <MessageEditor messages={draft.messages} onChange={(messages) => update({ messages })} />
          </Card>
          <Card title="Model and parameters" description="A request may override them.">
            <Field label="Model">
              <ModelChoice names={models} value={draft.model} onChange={(model) => update({ model })} />
            </Field>
            <ParamFields params={draft.params} onChange={(params) => update({ params })} />
          </Card>
        </div>
        <div className="stack">
          {prompt && <Changes prompt={prompt} draft={draft} />}
          <Save prompt={prompt} draft={draft} update={update} />
        </div>
      </div>
    </Page>
  );
}
