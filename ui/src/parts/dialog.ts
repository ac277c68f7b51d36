// One question at a time, in the browser's own dialog: it keeps the focus, and Escape closes it.
// What destroys something asks for its name.
import m, { Children, Closure, Component } from 'mithril';
import { askAll } from '../live';
import { Field, Form, Values } from './form';

export interface Question {
  title: string;
  text?: Children;
  fields?: Field[];
  button: string;
  danger?: boolean;
  typed?: string;
  // What it returns, if anything, is shown before the dialog is closed: Children, such as a secret.
  run(values: Values): Promise<unknown>;
}

let question: Question | null = null;
let result: Children = null;
let said = '';

export function ask(q: Question): void {
  question = q;
  result = null;
  said = '';
}

export function close(): void {
  question = null;
  result = null;
}

async function run(q: Question, values: Values): Promise<void> {
  const shown = await q.run(values);
  askAll();
  if (question !== q) return; // Closed meanwhile; another may be open.
  if (shown === undefined || shown === null) {
    close();
    said = `Done: ${q.title}.`;
  } else {
    result = shown as Children;
  }
}

const Box: Closure<{ q: Question }> = () => {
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
    m('p.said', { role: 'status' }, said),
    question === null ? null : m(Box, { q: question }),
  ],
};

// Copied by a press; else it is there to be marked.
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
