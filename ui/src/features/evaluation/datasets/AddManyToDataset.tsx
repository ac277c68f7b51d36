import icon from 'icons/database-add.svg';
import { useState } from 'react';
import { call, refreshAll, useList } from '../../../api';
import { Button, Caveats, Checkbox, Dialog, Field, Form, toast } from '../../../design';
import { count, link, plural, stringifyLossless } from '../../../lib';
import { Suggesting } from '../../resources';
import { plainOutput } from '../content';
import { createDataset, Dataset, importPath } from './model';

export interface Recorded { trace?: string; span?: string; input?: unknown; output?: unknown; cut?: boolean }
export interface AddManyProps { team: string; count: number; load(): Promise<Recorded[]> }

const MOST_BYTES = 320 * 1024;
// An upload ends after this many characters, which is well within its limit.
const UPLOAD_CHARACTERS = 2_000_000;

const fits = (value: unknown): boolean => new Blob([stringifyLossless(value ?? '')]).size <= MOST_BYTES;

/** Returns lines of JSON for the records that can be items, oldest first. */
function linesOf(records: Recorded[], keepsOutput: boolean): string[] {
  const items = records.filter(({ input, cut }) => input && !cut).map(({ trace, span, input, output }) => ({
    id: span ?? trace, input, expected: keepsOutput ? plainOutput(output) : undefined,
    source_trace_id: trace, source_span_id: span,
  })).filter(({ input, expected }) => fits(input) && fits(expected));
  return [...new Map(items.reverse().map((item) => [item.id, stringifyLossless(item)])).values()];
}

function AddDialog({ team, count: selected, load, onClose }: AddManyProps & { onClose(): void }): JSX.Element {
  const datasets = useList<Dataset>('datasets', { every: 0 });
  const own = datasets.data?.filter(({ spec }) => spec.team === team) ?? [];
  const [title, setTitle] = useState('');
  const [keepsOutput, setKeepsOutput] = useState(false);
  const existing = own.find(({ spec }) => spec.title === title.trim());
  const submit = async (): Promise<void> => {
    const lines = linesOf(await load(), keepsOutput);
    const why = 'input was not recorded, or is over 320 KiB.';
    if (lines.length === 0) throw new Error(`Nothing was added: the ${why}`);
    try {
      const name = existing?.name ?? await createDataset({ team, title }, datasets.data ?? []);
      let upload = '';
      for (const [i, line] of lines.entries()) {
        upload += `${line}\n`;
        if (upload.length < UPLOAD_CHARACTERS && i + 1 < lines.length) continue;
        await call('POST', importPath(name), upload);
        upload = '';
      }
      const leftOut = lines.length < selected ? ` Left out ${count(selected - lines.length)} whose ${why}` : '';
      toast(`Added ${plural(lines.length, 'item')} to ${title.trim()}.${leftOut}`, leftOut ? 'warn' : 'good',
        link(['datasets', name]));
      onClose();
    } finally {
      refreshAll();
    }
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

/** Adds the selected requests, spans or traces to a dataset of their team. Adding one again replaces its item. */
export function AddManyToDataset(props: AddManyProps): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button small icon={icon} onClick={() => setOpen(true)}>Add to dataset</Button>
      {isOpen && <AddDialog {...props} onClose={() => setOpen(false)} />}
    </>
  );
}
