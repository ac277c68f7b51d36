// Modal dialogs, one at a time. The native dialog element traps the focus and closes on Escape. Destructive actions
// require the user to type the object's name.
import m, { Children, Closure, Component } from 'mithril';
import { refreshAll } from '../live';
import { Field, Form, Values } from './form';

export interface DialogSpec {
  title: string;
  text?: Children;
  fields?: Field[];
  button: string;
  danger?: boolean;
  typed?: string;
  // If this returns content, such as a new secret, the dialog stays open and shows it.
  run(values: Values): Promise<unknown>;
}

let current: DialogSpec | null = null;
let result: Children = null;
let announcement = '';

export function openDialog(q: DialogSpec): void {
  current = q;
  result = null;
  announcement = '';
}

export function close(): void {
  current = null;
  result = null;
}

async function run(q: DialogSpec, values: Values): Promise<void> {
  const shown = await q.run(values);
  refreshAll();
  if (current !== q) return; // The dialog was closed meanwhile, and another may be open.
  if (shown === undefined || shown === null) {
    close();
    announcement = `Done: ${q.title}.`;
  } else {
    result = shown as Children;
  }
}

const Box: Closure<{ q: DialogSpec }> = () => {
  const opener = document.activeElement;
  return {
    oncreate: ({ dom }) => (dom as HTMLDialogElement).showModal(),
    onremove: () => { if (opener instanceof HTMLElement && opener.isConnected) opener.focus(); },
    view: ({ attrs: { q } }) => m('dialog', { 'aria-labelledby': 'dialog-title', onclose: close }, [
      m('h2', { id: 'dialog-title' }, q.title),
      result !== null
        ? [m('div', { role: 'status' }, result), m('div.buttons', m('button.main', { type: 'button', onclick: close }, 'Done'))]
        : [
            q.text ? m('div.text', q.text) : null,
            m(Form, { id: 'dialog', fields: q.fields ?? [], button: q.button, danger: q.danger ?? false, run: (v: Values) => run(q, v), cancel: close,
              ...(q.typed === undefined ? {} : { typed: q.typed }) }),
          ],
    ]),
  };
};

export const Dialogs: Component = {
  view: () => [
    m('p.said', { role: 'status' }, announcement),
    current === null ? null : m(Box, { q: current }),
  ],
};

// Shows a secret as selectable text, with a copy button if the clipboard is available.
export const Secret: Closure<{ text: string; label: string }> = () => {
  let copied = false;
  return {
    view: ({ attrs }) => m('p.secret', [
      m('code', { 'aria-label': attrs.label, tabindex: 0 }, attrs.text),
      navigator.clipboard ? m('button', { type: 'button', onclick: async () => { await navigator.clipboard.writeText(attrs.text); copied = true; m.redraw(); } },
        copied ? 'Copied' : 'Copy') : null,
    ]),
  };
};
