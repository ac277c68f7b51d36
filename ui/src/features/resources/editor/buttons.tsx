// Buttons that open the editor, and the one that deletes a resource.
import editIcon from 'icons/pencil.svg';
import addIcon from 'icons/plus-lg.svg';
import deleteIcon from 'icons/trash3.svg';
import { useState } from 'react';
import { createPortal } from 'react-dom';
import { call, identity, mayChange, mayDevelopAny, mayManage } from '../../../api';
import { Button, ButtonProps, openDialog } from '../../../design';
import { deletionForecast } from '../../forecast';
import { BudgetWarnings } from '../Warnings';
import { resourcePath } from './requests';
import { ResourceEditor, ResourceEditorProps } from './ResourceEditor';
import { labelOf, wordsOf } from './schema';

const TEAM_KINDS = ['key', 'user', 'budget', 'limit', 'alert'];

export function mayWrite(kind: string): boolean {
  if (kind === 'evaluator') return mayDevelopAny();
  return TEAM_KINDS.includes(kind) ? mayManage(identity()?.team) : mayChange();
}

// What a team admin's new budget or rate limit starts with, because it must not cover the whole team.
export const partOfOwnTeam = (): object => (mayChange() ? {} : { match: { team: identity()?.team }, each: 'key' });

type OpenerProps = Omit<ResourceEditorProps, 'onClose'> & Pick<ButtonProps, 'small' | 'variant' | 'children'>;

// With a name it edits that resource, and without one it creates a resource. A small one shows only an icon.
export function EditorButton({ small, variant, children, ...editor }: OpenerProps): JSX.Element | null {
  const [isOpen, setOpen] = useState(false);
  const { kind, name } = editor;
  if (!mayWrite(kind)) return null;
  const look: ButtonProps = name === undefined
    ? {
      icon: addIcon, variant: variant ?? (small ? undefined : 'primary'), children: children ?? `New ${wordsOf(kind)}`,
    }
    : { icon: editIcon, variant: small ? 'ghost' : variant, children: children ?? (small ? undefined : 'Edit') };
  return (
    <>
      <Button {...look} small={small} label={look.children ? undefined : `Edit ${name ?? ''}`}
        onClick={() => setOpen(true)} />
      {isOpen && createPortal(<ResourceEditor {...editor} onClose={() => setOpen(false)} />, document.body)}
    </>
  );
}

const CONSEQUENCES: Record<string, string> = {
  alert: 'The webhook and the thresholds that it added are deleted too.',
  authorizer: 'Its tokens stop working, and the keys that it matches are no longer checked.',
  key: 'Requests with this key will be rejected.',
  limit: 'All of its rates end.',
  mcp_server: 'Its tools stop working for every key.',
  provider: 'Its stored credentials are deleted too.',
  ratecard: 'Unless another card applies, its customers are then charged our cost, and see it.',
  route: 'Clients can no longer request a model by this name.',
  team: 'Its admin tokens are deleted too.',
  toolset: 'Its URL stops working.',
};

export function confirmDeletion(kind: string, name: string, onDeleted?: () => void): void {
  openDialog({
    title: `Delete ${wordsOf(kind)} ${name}`,
    text: `${CONSEQUENCES[kind] ?? ''} This cannot be undone.`,
    button: `Delete ${wordsOf(kind)}`,
    danger: true,
    confirmWith: name,
    preview: () => (
      <>
        {kind === 'budget' && <BudgetWarnings id={name} changeOf={() => ({ resources: [], delete: [{ kind, name }] })} />}
        {deletionForecast(kind, name)?.()}
      </>
    ),
    done: `${labelOf(kind)} ${name} deleted`,
    run: async () => {
      await call('DELETE', resourcePath(kind, name));
      onDeleted?.();
    },
  });
}

export interface DeleteButtonProps { kind: string; name: string; small?: boolean; onDeleted?(): void }

export function DeleteButton({ kind, name, small, onDeleted }: DeleteButtonProps): JSX.Element | null {
  const confirm = (): void => confirmDeletion(kind, name, onDeleted);
  if (!mayWrite(kind)) return null;
  if (small) return <Button small variant="ghost" icon={deleteIcon} label={`Delete ${name}`} onClick={confirm} />;
  return <Button icon={deleteIcon} onClick={confirm}>Delete</Button>;
}
