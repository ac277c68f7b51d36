import { ReactNode, useState } from 'react';
import { refreshAll } from '../../../api';
import { Dialog, Field, Form, TextArea, toast } from '../../../design';
import { fromEditable, toEditable } from '../content';
import { ItemContent } from './model';

export interface ItemFormProps {
  title: string;
  button: string;
  item: ItemContent;
  /** Returns the text of the toast. */
  save(item: ItemContent): Promise<string>;
  onClose(): void;
  children?: ReactNode;
}

export function ItemForm({ title, button, item, save, onClose, children }: ItemFormProps): JSX.Element {
  const [texts, setTexts] = useState<Partial<Record<keyof ItemContent, string>>>({});
  const textOf = (name: keyof ItemContent) => texts[name] ?? toEditable(item[name]);
  const valueOf = (name: keyof ItemContent) => fromEditable(textOf(name), item[name]);
  const area = (name: keyof ItemContent, rows: number) => (
    <TextArea rows={rows} required={name === 'input'} value={textOf(name)}
      className={typeof (valueOf(name) ?? '') === 'string' ? undefined : 'mono'}
      onChange={(text) => setTexts({ ...texts, [name]: text })} />
  );
  const submit = async (): Promise<void> => {
    toast(await save({ input: valueOf('input'), expected: valueOf('expected'), metadata: valueOf('metadata') }));
    refreshAll();
    onClose();
  };
  const inputHint = typeof (valueOf('input') ?? '') === 'string'
    ? 'This is text. It becomes the user message, or a prompt’s {{input}}.'
    : 'This is JSON: a request, messages, or an object whose fields are a prompt’s variables.';
  return (
    <Dialog title={title} size="wide" guarded={Object.keys(texts).length > 0} onClose={onClose}>
      <Form button={button} onSubmit={submit} onCancel={onClose}>
        {children}
        <Field label="Input" hint={inputHint}>{area('input', 8)}</Field>
        <Field label="Expected output">{area('expected', 4)}</Field>
        <Field label="Metadata">{area('metadata', 1)}</Field>
      </Form>
    </Dialog>
  );
}
