import icon from 'icons/database-add.svg';
import { useState } from 'react';
import { mayDevelop, useList } from '../../../api';
import { Button, Caveats, Field, Input, Select } from '../../../design';
import { plainOutput } from '../content';
import { ItemForm } from './ItemForm';
import { addItems, createDataset, Dataset, ItemContent } from './model';

export interface AddToDatasetProps { team: string; trace?: string; span?: string; input: unknown; output: unknown }

function AddDialog({ team, trace, span, input, output, onClose }: AddToDatasetProps & { onClose(): void }) {
  const datasets = useList<Dataset>('datasets', { every: 0 });
  const own = datasets.data?.filter(({ spec }) => spec.team === team) ?? [];
  const [chosen, setChosen] = useState<string>();
  const [title, setTitle] = useState('');
  const name = chosen ?? own[0]?.name ?? '';
  const options = [...own.map((d) => ({ value: d.name, label: d.spec.title })), { value: '', label: 'A new dataset' }];
  const save = async (item: ItemContent): Promise<string> => {
    const target = name || await createDataset({ team, title }, datasets.data ?? []);
    setChosen(target);
    const { added } = await addItems([{ ...item, trace, span }], () => target);
    const called = own.find((d) => d.name === target)?.spec.title ?? title;
    if (added === 0) throw new Error(`It is in ${called} already, and that item is unchanged. Edit it there.`);
    return `Added to ${called}.`;
  };
  return (
    <ItemForm title="Add to dataset" button="Add" item={{ input, expected: plainOutput(output) }} save={save}
      onClose={onClose}>
      <Caveats of={datasets} />
      <Field label="Dataset"><Select options={options} value={name} onChange={setChosen} /></Field>
      {name === '' && (
        <Field label="Name of the new dataset"><Input required value={title} onChange={setTitle} /></Field>
      )}
    </ItemForm>
  );
}

/** Adds a request, span or trace to one of its team's datasets. */
export function AddToDataset(props: AddToDatasetProps): JSX.Element | null {
  const [isOpen, setOpen] = useState(false);
  if (!mayDevelop(props.team) || !props.team || !props.input) return null;
  return (
    <>
      <Button small icon={icon} onClick={() => setOpen(true)}>Add to dataset</Button>
      {isOpen && <AddDialog {...props} onClose={() => setOpen(false)} />}
    </>
  );
}
