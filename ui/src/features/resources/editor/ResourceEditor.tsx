// Creates or edits a resource of any kind: as a form or as YAML, with a review of the changes before saving.
import { FormEvent, useEffect, useId, useRef, useState } from 'react';
import { useRemote } from '../../../api';
import { Button, Code, Dialog, Diff, Field, Input, Loaded, Notice, Segmented, TextArea, toast } from '../../../design';
import { Forecast, hasForecast } from '../../forecast';
import { Warning } from '../Warnings';
import { SlackField, TeamBudgetFields } from './companions';
import { described, FormContext } from './context';
import { ModelInput } from './pickers';
import { Declared, readResource, Saved } from './requests';
import { belongsTo, KindSchema, labelOf, rootOf, useSchema, Vendor, wordsOf } from './schema';
import { ObjectFields } from './SpecForm';
import { Templates } from './Templates';
import { Editing, Start, useEditing } from './useEditing';
import { isIdentical, Spec, toJson, toYaml } from './values';
import { nameHint, suggestedName } from './wording';
import './editor.css';

export interface ResourceEditorProps {
  // The singular, such as "budget".
  kind: string;
  // The resource to edit. Without it, a new one is created.
  name?: string;
  // Fields of the spec to start with. They replace those of an existing resource.
  initial?: object;
  // The name that a new resource starts with.
  initialName?: string;
  onClose(): void;
  onSaved?(name: string): void;
}

const VIEWS = [{ value: 'form', label: 'Form' }, { value: 'yaml', label: 'YAML' }];

export function NewSecret({ secret, label }: { secret: string; label: string }): JSX.Element {
  return (
    <>
      <Notice tone="warn">Copy it now. It is shown only once.</Notice>
      <Code text={secret} label={label} />
    </>
  );
}

function Companion({ editing: { budget, slack, problem, change } }: { editing: Editing }): JSX.Element | null {
  const error = problem?.path === 'companion' ? problem.text : undefined;
  if (slack !== undefined) return <SlackField value={slack} error={error} onChange={(next) => change({ slack: next })} />;
  return budget ? <TeamBudgetFields value={budget} error={error} onChange={(next) => change({ budget: next })} /> : null;
}

// What these kinds do suggests their name, so the form asks for it last.
const NAMED_LAST = ['budget', 'route', 'alert'];

function Fields({ kind, vendors, editing }: { kind: KindSchema; vendors: Vendor[]; editing: Editing }): JSX.Element {
  const { draft, problem, change } = editing;
  const name = { value: draft.name, onChange: (text: string) => change({ draft: { ...draft, name: text } }) };
  const fields = kind.fields.filter((field) => kind.name !== 'setting' || belongsTo(draft.name, field));
  const isNamedLast = NAMED_LAST.includes(kind.name);
  const nameField = !editing.base && (
    <Field label="Name" hint={nameHint(kind.name)} error={problem?.path === 'name' ? problem.text : undefined}>
      {kind.name === 'model'
        ? <ModelInput {...name} placeholder="provider/model" />
        : <Input {...name} placeholder={kind.name === 'setting' ? 'such as reporting' : suggestedName(kind.name, draft.spec)} />}
    </Field>
  );
  return (
    <FormContext.Provider value={{ problem, vendors, root: draft.spec }}>
      {!editing.base && <Templates kind={kind} draft={draft} onChoose={(chosen) => change({ draft: chosen })} />}
      {!isNamedLast && <>{nameField}<Companion editing={editing} /></>}
      <ObjectFields key={kind.name === 'setting' ? draft.name : ''} field={rootOf({ ...kind, fields })} path="spec"
        place={kind.name} value={draft.spec} onChange={(spec) => change({ draft: { ...draft, spec: spec as Spec } })}>
        {isNamedLast && <><Companion editing={editing} />{nameField}</>}
      </ObjectFields>
    </FormContext.Provider>
  );
}

const withoutSecret = ({ spec, ...rest }: Declared): Declared => ({ ...rest, spec: spec.secret ? { ...spec, secret: '<hidden>' } : spec });

function Review({ schema, editing: { review, conflict } }: { schema: KindSchema; editing: Editing }): JSX.Element | null {
  if (!review) return null;
  const kind = schema.name;
  const webhook = review.companions.find((part) => part.kind === 'webhook');
  const text = (spec: Spec | null): string => (spec ? toYaml({ kind, name: review.draft.name, spec }) : '');
  return (
    <>
      {conflict && <Notice tone="warn">{conflict}</Notice>}
      {review.warnings.map((warning) => <Warning key={warning} kind={kind} text={warning} />)}
      {isIdentical(review.was, review.spec)
        ? <Notice>Nothing changes.</Notice>
        : <Diff label="Changes" before={text(review.was)}
            after={[text(review.spec), ...review.companions.map(withoutSecret).map(toYaml)].join('---\n')} />}
      {review.spec.added && <p className="muted small"><code>added</code> lists what is deleted together with this alert.</p>}
      {webhook && <p className="muted small"><code>names</code> limits the new webhook to events about that budget or alert.</p>}
      {hasForecast(kind, review.was !== null) && !isIdentical(review.was, review.spec)
        && <Forecast change={toJson({ resources: [{ kind, name: review.draft.name, spec: review.draft.spec }] })} />}
    </>
  );
}

function Editor(props: ResourceEditorProps & { title: string; start: Start; vendors: Vendor[] }): JSX.Element {
  const { title, start, vendors, onClose, onSaved } = props;
  const { kind } = start;
  const editing = useEditing(start);
  const { problem, review, yaml, isDirty } = editing;
  const [newKey, setNewKey] = useState<string>();
  const [isBusy, setBusy] = useState(false);
  const form = useRef<HTMLFormElement>(null);
  const id = useId();
  useEffect(() => {
    if (!problem) return;
    form.current?.querySelector<HTMLElement>('[aria-invalid]')?.focus({ preventScroll: true });
    form.current?.querySelector('[role=alert]')?.scrollIntoView({ block: 'center' });
  }, [problem]);
  // The control that had the focus is hidden during the review.
  useEffect(() => { if (review) form.current?.focus(); }, [review]);

  const finish = (): void => {
    onClose();
    onSaved?.(review?.draft.name ?? '');
  };
  const onDone = (saved?: Saved): void => {
    if (saved?.keys?.[0]) setNewKey(saved.keys[0].secret);
    else if (saved) finish();
    if (saved) toast(`${labelOf(kind.name)} ${review?.draft.name ?? ''} saved`);
  };
  const submit = (event: FormEvent): void => {
    event.preventDefault();
    event.stopPropagation();
    const unreadable = form.current?.querySelector<HTMLElement>('[data-unreadable]');
    unreadable?.focus();
    if (isBusy || unreadable) return;
    setBusy(true);
    void (review ? editing.save().then(onDone) : editing.startReview()).finally(() => setBusy(false));
  };
  if (newKey !== undefined) {
    const done = <Button key="done" variant="primary" isNew onClick={finish}>Done</Button>;
    return (
      <Dialog title={title} onClose={finish} guarded footer={done}>
        <NewSecret secret={newKey} label="Key secret" />
      </Dialog>
    );
  }
  const footer = (
    <>
      <span className="grow muted small">{isDirty && 'Unsaved changes'}</span>
      <Button onClick={review ? editing.endReview : () => { editing.discard(); onClose(); }}>
        {review ? 'Back' : isDirty ? 'Discard' : 'Cancel'}
      </Button>
      <Button variant="primary" type="submit" form={id} busy={isBusy} isNew={review !== undefined}>
        {review ? 'Save' : 'Review changes'}
      </Button>
    </>
  );
  return (
    <Dialog title={title} size="side" guarded={isDirty} onClose={onClose} footer={footer}>
      <form id={id} ref={form} className="stack resource-form" tabIndex={-1} noValidate onSubmit={submit}>
        <Review schema={kind} editing={editing} />
        <div className="stack" hidden={review !== undefined}>
          <div className="row nowrap">
            <p className="grow muted">{described(kind.description)}</p>
            <Segmented label="View" options={VIEWS} value={yaml === undefined ? 'form' : 'yaml'}
              onChange={(view) => editing.showYaml(view === 'yaml')} />
          </div>
          {editing.isRestored && isDirty && <Notice>Your unsaved draft was restored.</Notice>}
          {problem && problem.path !== 'companion' && (problem.path === '' || yaml !== undefined || (problem.path === 'name' && editing.base)) && (
            <Notice tone="bad">{problem.path && <code>{problem.path}</code>} {described(problem.original ?? problem.text)}</Notice>
          )}
          {yaml !== undefined && <Companion editing={editing} />}
          {yaml === undefined ? <Fields kind={kind} vendors={vendors} editing={editing} /> : (
            <Field label="Resource as YAML" hint="The format of a configuration file.">
              <TextArea className="mono" rows={Math.max(18, yaml.split('\n').length + 1)} wrap="off" value={yaml}
                onChange={(text) => editing.change({ yaml: text })} />
            </Field>
          )}
        </div>
      </form>
    </Dialog>
  );
}

export function ResourceEditor(props: ResourceEditorProps): JSX.Element {
  const { kind: kindName, name, initial = {}, initialName = '', onClose } = props;
  const schema = useSchema();
  const stored = useRemote(`${kindName}/${name ?? ''}`,
    async () => ({ data: name === undefined ? null : await readResource(kindName, name) }), { every: 0 });
  const title = name === undefined ? `New ${wordsOf(kindName)}` : `Edit ${wordsOf(kindName)} ${name}`;
  const kind = schema.data?.kinds.find((candidate) => candidate.name === kindName);
  if (kind && stored.data !== undefined) {
    const start = { kind, stored: stored.data, initial: { name: initialName, spec: initial as Spec } };
    return <Editor {...props} title={title} start={start} vendors={schema.data?.vendors ?? []} />;
  }
  return (
    <Dialog title={title} size="side" onClose={onClose}>
      <Loaded of={schema}>{() => (
        <Loaded of={stored}>{() => <Notice tone="bad">This node does not know the kind {kindName}.</Notice>}</Loaded>
      )}</Loaded>
    </Dialog>
  );
}
