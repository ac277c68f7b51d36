// Uploads a file into a dataset. The node reads it first without storing anything, so that the user can check it.
import { useState } from 'react';
import { call, refreshAll, useRemote } from '../../../api';
import { Checkbox, Column, Dialog, Field, Form, Loaded, Notice, Select, Table, toast } from '../../../design';
import { count, plural } from '../../../lib';
import { preview } from '../content';
import { importPath, ItemContent } from './model';

const MOST_BYTES = 16 * 1024 * 1024;
const NO_COLUMN = '-';

type Previewed = ItemContent & { id: string };
interface Outcome {
  added: number;
  updated: number;
  unchanged: number;
  columns: { name: string; use: string }[];
  warnings: string[];
  first_items: Previewed[];
}
interface Mapping { input: string[]; expected: string }

const COLUMNS: Column<Previewed>[] = [
  { id: 'input', title: 'Input', sort: false, value: (item) => preview(item.input, 'input') },
  { id: 'expected', title: 'Expected output', sort: false, value: (item) => preview(item.expected, 'output') },
  { id: 'metadata', title: 'Metadata', sort: false, value: (item) => JSON.stringify(item.metadata) },
];

const totalsOf = ({ added, updated, unchanged }: Outcome): string =>
  [`${count(added)} new`, updated > 0 && `${count(updated)} changed`, unchanged > 0 && `${count(unchanged)} unchanged`]
    .filter(Boolean).join(', ');

function mappingOf({ columns }: Outcome): Mapping {
  const named = (wanted: string): string[] => columns.filter(({ use }) => use === wanted).map(({ name }) => name);
  return { input: named('input'), expected: named('expected')[0] ?? NO_COLUMN };
}

function Columns({ names, value, onChange }: { names: string[]; value: Mapping; onChange(to: Mapping): void }) {
  const toggle = (name: string, isOn: boolean): void => onChange({
    input: names.filter((each) => (each === name ? isOn : value.input.includes(each))),
    expected: value.expected === name ? NO_COLUMN : value.expected,
  });
  const others = names.filter((name) => !value.input.includes(name));
  return (
    <>
      <fieldset className="plain-fieldset">
        <legend>Input</legend>
        <div className="row import-columns">
          {names.map((name) => (
            <Checkbox key={name} checked={value.input.includes(name)} onChange={(isOn) => toggle(name, isOn)}>
              {name}
            </Checkbox>
          ))}
        </div>
        <p className="muted small">Several columns become a prompt’s variables.</p>
      </fieldset>
      <Field label="Expected output" hint="The other columns become metadata.">
        <Select options={[{ value: NO_COLUMN, label: 'None' }, ...others]} value={value.expected}
          onChange={(expected) => onChange({ ...value, expected })} />
      </Field>
    </>
  );
}

export function ImportItems({ dataset, onClose }: { dataset: string; onClose(): void }): JSX.Element {
  // `no` tells two files of the same name apart.
  const [{ file, no }, setPicked] = useState<{ file?: File; no: number }>({ no: 0 });
  const [chosen, setChosen] = useState<Mapping & { names: string[] }>();
  const params = { input: chosen?.input.join(','), expected: chosen?.expected };
  const lacksInput = chosen?.input.length === 0;
  const checked = useRemote<Outcome>(file && !lacksInput ? JSON.stringify([no, params]) : null, async (signal) => {
    if (file && file.size > MOST_BYTES) throw new Error('The file is larger than 16 MiB. Import it in parts.');
    return { data: await call('POST', importPath(dataset, { ...params, dry_run: 'true' }), file, { signal }) };
  }, { every: 0 });
  const outcome = checked.data;
  const names = chosen?.names ?? outcome?.columns.map(({ name }) => name);
  const mapping = chosen ?? (outcome && mappingOf(outcome));
  const total = outcome ? outcome.added + outcome.updated + outcome.unchanged : 0;
  const submit = async (): Promise<void> => {
    const result = await call<Outcome>('POST', importPath(dataset, params), file);
    onClose();
    toast(`Imported ${plural(total, 'item')}: ${totalsOf(result)}.`);
    refreshAll();
  };
  return (
    <Dialog title="Import items" size="wide" onClose={onClose}>
      <Form button="Import" onSubmit={submit} onCancel={onClose} disabled={total === 0}>
        <div className="field">
          <label className="import-file">
            <span>A CSV file with a header, JSON Lines or a JSON array</span>
            <input type="file" accept=".csv,.tsv,.txt,.jsonl,.ndjson,.json" onChange={({ target }) => {
              setPicked({ file: target.files?.[0], no: no + 1 });
              setChosen(undefined);
            }} />
          </label>
        </div>
        {names && mapping && <Columns names={names} value={mapping} onChange={(to) => setChosen({ ...to, names })} />}
        {mapping?.input.length === 0 && <Notice>Choose the column that has the input.</Notice>}
        {file && !lacksInput && (
          <Loaded of={checked}>
            {(loaded) => total > 0 && (
              <>
                {loaded.warnings.map((warning) => <Notice key={warning} tone="warn">{warning}</Notice>)}
                <Table label="First items" columns={COLUMNS} rows={loaded.first_items} rowKey={({ id }) => id} />
                <p role="status" className="muted">{plural(total, 'item')}: {totalsOf(loaded)}</p>
              </>
            )}
          </Loaded>
        )}
      </Form>
    </Dialog>
  );
}
