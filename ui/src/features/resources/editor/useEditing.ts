// The state of an editor: the draft, its review, and saving it.
import { useEffect, useState } from 'react';
import { asApiError, identity, mayChange, refreshAll, Resource } from '../../../api';
import { FieldError } from '../../../design';
import { alertWebhooks, NO_BUDGET, TeamBudget, teamBudgets } from './companions';
import { Draft, draftFromYaml, draftToYaml, locate, Problem, rebase, withMember } from './draft';
import { checkNumbers } from './numbers';
import { Declared, findResource, Preview, previewChange, Saved, saveTogether } from './requests';
import { blank, KindSchema, rootOf, wordsOf } from './schema';
import { isSame, Spec, toJson } from './values';
import { suggestedName } from './wording';

export interface Start { kind: KindSchema; stored: Resource<Spec> | null; initial: Draft }

interface Work {
  draft: Draft;
  // The version that the draft changes, or null for a new resource.
  base: Resource<Spec> | null;
  // The text of the YAML view while that is open. It then takes precedence over `draft`.
  yaml?: string;
  // Only a new team has one.
  budget?: TeamBudget;
  // Only a new alert has a Slack URL, and only if its author may create a webhook.
  slack?: string;
}

export interface Editing extends Work {
  isDirty: boolean;
  isRestored: boolean;
  problem?: Problem;
  review?: Preview & { draft: Draft; companions: Declared[] };
  // Says what someone else did meanwhile.
  conflict?: string;
  change(changes: Partial<Work>): void;
  showYaml(on: boolean): void;
  startReview(): Promise<void>;
  endReview(): void;
  save(): Promise<Saved | undefined>;
  discard(): void;
}

// Unsaved drafts outlast the dialog, but not the login. They may hold secrets, so they stay in memory.
const drafts = new WeakMap<object, Map<string, Work>>();

function draftsOfLogin(): Map<string, Work> {
  const login = identity() ?? {};
  const found = drafts.get(login) ?? new Map<string, Work>();
  drafts.set(login, found);
  return found;
}

window.addEventListener('beforeunload', (event) => { if (draftsOfLogin().size > 0) event.preventDefault(); });

// Moves the draft on top of the resource's newest version.
async function catchUp(kind: string, base: Resource<Spec>, draft: Draft): Promise<Work & { conflict?: string }> {
  const newest = await findResource(kind, base.name);
  if (newest?.revision === base.revision) return { draft, base };
  if (!newest) return { draft, base: null, conflict: 'Someone else has deleted it. Saving creates it again.' };
  return {
    base: newest,
    draft: { ...draft, spec: rebase(base.spec, draft.spec, newest.spec) as Spec },
    conflict: 'Someone else changed it while you were editing. Your changes now apply on top of theirs. Review them.',
  };
}

export function useEditing({ kind, stored, initial }: Start): Editing {
  const [{ key, fresh, kept }] = useState(() => {
    const spec = { ...stored?.spec ?? blank(rootOf(kind)) as Spec, ...initial.spec };
    const id = toJson([kind.name, stored?.name ?? null, initial.name, initial.spec]);
    return { key: id, fresh: { name: stored?.name ?? initial.name, spec }, kept: draftsOfLogin().get(id) };
  });
  const [work, setWork] = useState<Work>(kept ?? {
    draft: fresh, base: stored, budget: kind.name === 'team' && !stored ? NO_BUDGET : undefined,
    slack: kind.name === 'alert' && !stored && mayChange() ? '' : undefined,
  });
  const [status, setStatus] = useState<Pick<Editing, 'problem' | 'review' | 'conflict'>>({});
  const { draft, base, yaml, budget, slack } = work;
  const isDirty = draft.name !== fresh.name || !isSame(draft.spec, fresh.spec) || Boolean(budget?.amount || slack)
    || (yaml !== undefined && yaml !== draftToYaml(kind, draft));
  useEffect(() => {
    if (isDirty) draftsOfLogin().set(key, work);
    else draftsOfLogin().delete(key);
  }, [isDirty, key, work]);

  const current = (): Draft => {
    const read = yaml === undefined ? draft : draftFromYaml(kind, yaml, draft);
    if (stored && read.name !== stored.name) throw new Error(`The name cannot be changed from ${stored.name}.`);
    checkNumbers(kind, read.spec);
    // `added` is about the stored budget. With another, deleting the alert would remove that budget's own thresholds.
    const hasMoved = kind.name === 'alert' && base && read.spec.budget !== base.spec.budget;
    return hasMoved ? { ...read, spec: withMember(read.spec, 'added', undefined) } : read;
  };
  const fail = (error: unknown, spec: Spec): void => {
    const { message, details } = asApiError(error);
    const problem = locate(kind, spec, { message, field: details.field as string | undefined });
    // An alert has no secret, so such an error is about its webhook.
    setStatus({ problem: slack && problem.path.startsWith('spec.secret') ? { ...problem, path: 'companion' } : problem });
  };
  const startReview = async (): Promise<void> => {
    let next: Work & { conflict?: string } = work;
    try {
      const typed = current();
      next = { base, draft: { ...typed, name: typed.name || suggestedName(kind.name, typed.spec) } };
      if (kind.name === 'alert' && Array.isArray(typed.spec.thresholds)) {
        if (!typed.spec.budget) return setStatus({ problem: { path: 'spec.budget', text: 'Choose a budget.' } });
        if (typed.spec.thresholds.length === 0) return setStatus({ problem: { path: 'spec.thresholds', text: 'Enter a percentage.' } });
      }
      if (next.draft.name === '') return setStatus({ problem: { path: 'name', text: 'Enter a name.' } });
      if (base) next = await catchUp(kind.name, base, next.draft);
      if (next.conflict) setWork({ base: next.base, draft: next.draft, yaml: yaml && draftToYaml(kind, next.draft) });
      const companions = budget ? teamBudgets(next.draft.name, budget) : await alertWebhooks(next.draft, slack ?? '');
      // Like the save, the preview names the revision. Otherwise a removed field such as `disabled` would keep its value.
      const seen = next.base ? { if_revision: next.base.revision } : {};
      const preview = await previewChange([{ kind: kind.name, ...next.draft, ...seen }], companions);
      const taken = { path: 'name', text: `The ${wordsOf(kind.name)} ${next.draft.name} already exists.` };
      return setStatus(!next.base && preview.was
        ? { problem: taken } : { review: { ...preview, draft: next.draft, companions }, conflict: next.conflict });
    } catch (error) {
      if (error instanceof FieldError) return setStatus({ problem: { path: 'companion', text: error.message } });
      return fail(error, next.draft.spec);
    }
  };
  const save = async (): Promise<Saved | undefined> => {
    const { draft: reviewed, companions } = status.review ?? { draft, companions: [] };
    try {
      const saved = await saveTogether([{ kind: kind.name, ...reviewed, if_revision: base?.revision ?? 0 }, ...companions]);
      draftsOfLogin().delete(key);
      refreshAll();
      return saved;
    } catch (error) {
      if (asApiError(error).details.isOutdated) await startReview();
      else fail(error, reviewed.spec);
      return undefined;
    }
  };
  const showYaml = (on: boolean): void => {
    try {
      if (on) setWork({ ...work, yaml: yaml ?? draftToYaml(kind, current()) });
      else setWork({ base, budget, slack, draft: current() });
    } catch (error) {
      fail(error, draft.spec);
    }
  };
  return {
    ...work, ...status, isDirty, isRestored: kept !== undefined, showYaml, startReview, save,
    change: (changes) => {
      setWork({ ...work, ...changes });
      setStatus({});
    },
    endReview: () => setStatus({}),
    discard: () => void draftsOfLogin().delete(key),
  };
}
