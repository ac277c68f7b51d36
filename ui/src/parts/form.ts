// Renders a form from a list of fields. API errors appear above the submit button.
import m, { Children, Closure } from 'mithril';
import { Failure } from '../api';

export interface Field {
  name: string;
  label: string;
  hint?: string;
  type?: 'text' | 'password' | 'datetime-local' | 'select' | 'search' | 'textarea';
  options?: [string, string][]; // Pairs of value and label.
  value?: string;
  optional?: boolean;
  suggest?: string[];
}

export type Values = Record<string, string>;

export interface FormAttrs {
  id: string;
  fields: Field[];
  button: string;
  danger?: boolean;
  typed?: string; // Text that the user must type to enable the button.
  run(values: Values): Promise<unknown> | unknown;
  cancel?: () => void;
  line?: boolean; // Lay the fields out in one row.
}

function control(id: string, f: Field, values: Values): Children {
  const common = {
    id, name: f.name, required: !f.optional && f.type !== 'select', 'aria-describedby': f.hint ? `${id}-hint` : undefined,
    oninput: (e: Event) => { values[f.name] = (e.target as HTMLInputElement).value; },
  };
  if (f.type === 'select') {
    return m('select', { ...common, value: values[f.name] }, (f.options ?? []).map(([value, text]) => m('option', { value }, text)));
  }
  if (f.type === 'textarea') return m('textarea', { ...common, rows: 8, value: values[f.name] });
  return [
    m('input', { ...common, type: f.type ?? 'text', value: values[f.name], autocomplete: f.type === 'password' ? 'current-password' : 'off',
      spellcheck: false, autocapitalize: 'off', list: f.suggest ? `${id}-list` : undefined }),
    f.suggest ? m('datalist', { id: `${id}-list` }, f.suggest.map((value) => m('option', { value }))) : null,
  ];
}

export const Form: Closure<FormAttrs> = (first) => {
  const values: Values = Object.fromEntries(first.attrs.fields.map((f) => [f.name, f.value ?? f.options?.[0]?.[0] ?? '']));
  let busy = false;
  let error = '';

  async function submit(e: Event, a: FormAttrs): Promise<void> {
    e.preventDefault();
    if (busy || (a.typed !== undefined && values.typed !== a.typed)) return;
    busy = true;
    error = '';
    try {
      await a.run(values);
    } catch (x) {
      error = x instanceof Failure ? x.message : String(x);
    }
    busy = false;
    m.redraw();
  }

  return {
    view: ({ attrs: a }) => m('form', { class: a.line ? 'line' : '', onsubmit: (e: Event) => void submit(e, a) }, [
      a.fields.map((f) => {
        const id = `${a.id}-${f.name}`;
        return m('div.field', [
          m('label', { for: id }, f.label, f.optional && !a.line ? m('span.quiet', ' (optional)') : null),
          control(id, f, values),
          f.hint ? m('p.hint', { id: `${id}-hint` }, f.hint) : null,
        ]);
      }),
      a.typed === undefined ? null : m('div.field', [
        m('label', { for: `${a.id}-typed` }, 'Type ', m('code', a.typed), ' to confirm'),
        control(`${a.id}-typed`, { name: 'typed', label: '' }, values),
      ]),
      error === '' ? null : m('p.note.bad', { role: 'alert' }, error),
      m('div.buttons', [
        m('button', { type: 'submit', class: a.danger ? 'danger' : 'main', disabled: busy || (a.typed !== undefined && values.typed !== a.typed) }, a.button),
        a.cancel ? m('button', { type: 'button', onclick: a.cancel }, 'Cancel') : null,
      ]),
    ]),
  };
};
