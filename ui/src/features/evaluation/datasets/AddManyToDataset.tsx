import icon from 'icons/database-add.svg';
import { useState } from 'react';
import { refreshAll, useList } from '../../../api';
import { Button, Caveats, Checkbox, Dialog, Field, Form, toast } from '../../../design';
import { link, plural } from '../../../lib';
import { Suggesting } from '../../resources';
import { plainOutput } from '../content';
import { addItems, createDataset, Dataset, describeAdded, NewItem } from './model';

export interface Recorded { trace?: string; span?: string; input?: unknown; output?: unknown; cut?: boolean }
export interface AddManyProps { team: string; count: number; load(): Promise<Recorded[]> }

/** The items for records that are listed newest first. */
export const itemsOf = (records: Recorded[], keepsOutput: boolean): NewItem[] => [...records].reverse().map(
  ({ trace, span, input, output, cut }) => ({ trace, span, input: cut ? undefined : input, expected: keepsOutput ? plainOutput(output) : undefined }));

function AddDialog({ team, count: selected, load, onClose }: AddManyProps & { onClose(): void }): JSX.Element {
  const datasets = useList<Dataset>('datasets', { every: 0 });
  const own = datasets.data?.filter(({ spec }) => spec.team === team) ?? [];
  const [title, setTitle] = useState('');
  const [keepsOutput, setKeepsOutput] = useState(false);
  const existing = own.find(({ spec }) => spec.title === title.trim());
  const submit = async (): Promise<void> => {
    let name = existing?.name;
    const result = await addItems(itemsOf(await load(), keepsOutput),
      async () => name ??= await createDataset({ team, title }, datasets.data ?? [])).finally(refreshAll);
    toast(describeAdded(result, title.trim()), result.added < selected ? 'warn' : 'good', link(['datasets', name ?? '']));
    onClose();
  };
  let hint = 'Choose one, or type a new name.';
  if (title.trim() !== '') hint = existing ? 'The items are added to this dataset.' : 'This creates a new dataset.';
  return (
    <Dialog title={`Add ${plural(selected, 'item')} to a dataset`} onClose={onClose}>
      <Form button="Add" onSubmit={submit} onCancel={onClose} disabled={!datasets.data}>
        <Caveats of={datasets} />
        <Field label="Dataset" hint={hint}>
          <Suggesting required options={own.map(({ spec }) => spec.title)} value={title} onChange={setTitle} />
        </Field>
        <Checkbox checked={keepsOutput} onChange={setKeepsOutput}>Use each output as the expected output</Checkbox>
      </Form>
    </Dialog>
  );
}

/** Adds the selected requests, spans or traces to a dataset of their team. */
export function AddManyToDataset(props: AddManyProps): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button small icon={icon} onClick={() => setOpen(true)}>Add to dataset</Button>
      {isOpen && <AddDialog {...props} onClose={() => setOpen(false)} />}
    </>
  );
}
