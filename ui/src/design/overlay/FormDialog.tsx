// Short forms and confirmations that an event handler opens with one call.
import { isValidElement, ReactNode, useEffect, useState } from 'react';
import { asApiError, refreshAll } from '../../api';
import { AmountRule, createStore, readDuration, plainError, useStore } from '../../lib';
import { Button } from '../Button';
import { amountIn, Field, FieldError, Input, Option, Select, TextArea } from '../input/fields';
import { Form } from '../input/Form';
import { Dialog } from './Dialog';
import { toast } from './Toasts';

export interface FormField {
  name: string;
  label: string;
  hint?: ReactNode;
  initial?: string;
  placeholder?: string;
  required?: boolean;
  // An input type, or `multiline`. A field with `options` is a select.
  type?: string;
  options?: readonly Option[];
  // The field takes an amount as people type it, or the word `or`. `run` gets a plain decimal.
  amount?: AmountRule & { or?: string };
  // The field also takes a duration in words, such as "90 days".
  isDuration?: boolean;
  // The field is shown, and passed to `run`, only while this holds.
  when?(values: Record<string, string>): boolean;
  // Such fields follow each other, and two of them share a line.
  half?: boolean;
  // The field is under "More options".
  isAdvanced?: boolean;
  // Replaces the input.
  control?(value: string, onChange: (value: string) => void): JSX.Element;
}

export interface FormDialogSpec {
  title: string;
  text?: ReactNode;
  fields?: FormField[];
  button: string;
  danger?: boolean;
  // The user has to type this text first. Use the object's name for whatever cannot be undone.
  confirmWith?: string;
  // Shown instead of the form. A `run` that leaves the screen closes its dialog, so it opens another with this.
  result?: JSX.Element;
  // The toast after success.
  done?: string;
  // Shown below the fields. It gets their values once they have been changed and can be read.
  preview?(values?: Record<string, string>): ReactNode;
  // If this returns an element, such as a new secret, the dialog stays open and shows it.
  run(values: Record<string, string>): Promise<unknown>;
}

const opened = createStore<{ spec: FormDialogSpec; key: number } | null>(null);
let lastKey = 0;

export const openDialog = (spec: FormDialogSpec): void => opened.set({ spec, key: ++lastKey });

interface ControlProps { field: FormField; value: string; onChange(value: string): void }

function Control({ field, value, onChange }: ControlProps): JSX.Element {
  const common = { value, onChange, required: field.required };
  if (field.control) return field.control(value, onChange);
  if (field.options) return <Select {...common} options={field.options} />;
  if (field.type === 'multiline') return <TextArea {...common} placeholder={field.placeholder} />;
  return <Input {...common} type={field.type} placeholder={field.placeholder} />;
}

function initialValue({ initial, options }: FormField): string {
  const first = options?.[0];
  return initial ?? (typeof first === 'object' ? first.value : first) ?? '';
}

function readValue({ label, amount, initial, isDuration }: FormField, typed = ''): string {
  if (isDuration) return readDuration(typed);
  if (!amount || typed === initial) return typed;
  return typed.trim().toLowerCase() === amount.or ? amount.or : amountIn(label, typed, amount);
}

function changedValues(fields: FormField[], values: Record<string, string>): Record<string, string> | undefined {
  if (fields.every((field) => values[field.name] === initialValue(field))) return undefined;
  try {
    return Object.fromEntries(fields.map((field) => [field.name, readValue(field, values[field.name])]));
  } catch {
    return undefined;
  }
}

// The API starts an error about a field with the field's name.
function atField(fields: FormField[], error: unknown): unknown {
  const { message, details } = asApiError(error);
  const path = typeof details.field === 'string' ? details.field : message.split(': ')[0] ?? '';
  const field = fields.find(({ name }) => name === path.replace(/^spec\./, ''));
  const cause = message.split(`${path}: `).slice(1).join(`${path}: `);
  return field && cause ? new FieldError(field.label, plainError(cause)) : error;
}

function FormDialog({ spec, onClose }: { spec: FormDialogSpec; onClose(): void }): JSX.Element {
  const { fields: all = [], confirmWith } = spec;
  const [values, setValues] = useState(() => Object.fromEntries(all.map((f) => [f.name, initialValue(f)])));
  const fields = all.filter((field) => field.when?.(values) ?? true);
  const [typed, setTyped] = useState('');
  const [result, setResult] = useState(spec.result);
  const submit = async (): Promise<void> => {
    const read = Object.fromEntries(fields.map((field) => [field.name, readValue(field, values[field.name])]));
    const outcome = await spec.run(read).catch((error: unknown) => Promise.reject(atField(fields, error)));
    refreshAll();
    if (isValidElement(outcome)) {
      setResult(outcome);
      return;
    }
    onClose();
    if (spec.done) toast(spec.done);
  };
  const show = (field: FormField): JSX.Element => (
    <Field key={field.name} label={field.label} hint={field.hint}>
      <Control field={field} value={values[field.name] ?? ''}
        onChange={(value) => setValues({ ...values, [field.name]: value })} />
    </Field>
  );
  const showAll = (some: FormField[]): ReactNode => some.map((field, i) => {
    if (!field.half) return show(field);
    return !some[i - 1]?.half && <div key={field.name} className="field-pairs">{some.filter(({ half }) => half).map(show)}</div>;
  });
  const advanced = fields.filter(({ isAdvanced }) => isAdvanced);
  if (result) {
    const done = <Button variant="primary" autoFocus isNew onClick={onClose}>Done</Button>;
    return <Dialog title={spec.title} onClose={onClose} guarded footer={done}>{result}</Dialog>;
  }
  return (
    <Dialog title={spec.title} onClose={onClose}>
      {spec.text && <div>{spec.text}</div>}
      <Form button={spec.button} danger={spec.danger} onSubmit={submit} onCancel={onClose}
        disabled={confirmWith !== undefined && typed !== confirmWith}>
        {showAll(fields.filter(({ isAdvanced }) => !isAdvanced))}
        {advanced.length > 0 && (
          <details className="more-fields"><summary>More options</summary><div className="stack">{showAll(advanced)}</div></details>
        )}
        {spec.preview?.(changedValues(fields, values))}
        {confirmWith !== undefined && (
          <Field label={`Type ${confirmWith} to confirm`}><Input value={typed} onChange={setTyped} /></Field>
        )}
      </Form>
    </Dialog>
  );
}

export function FormDialogs(): JSX.Element | null {
  const current = useStore(opened);
  // The next person to log in must not find this dialog.
  useEffect(() => () => opened.set(null), []);
  // A late response must not close a dialog that was opened meanwhile.
  const close = (): void => { if (opened.get() === current) opened.set(null); };
  return current && <FormDialog key={current.key} spec={current.spec} onClose={close} />;
}
