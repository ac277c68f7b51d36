// A page of a dataset's items, and the ways to add more.
import downloadIcon from 'icons/download.svg';
import plus from 'icons/plus-lg.svg';
import upload from 'icons/upload.svg';
import { useState } from 'react';
import { apiPath, mayDevelop, send, useApi } from '../../../api';
import { Button, Card, Empty, Loaded, Menu } from '../../../design';
import { count, forSpreadsheet, linkHere, plural, saveFile, useParam } from '../../../lib';
import { newId } from '../../prompts/draft';
import { Outcome, Picked, PickRecords } from '../PickRecords';
import { itemsOf } from './AddManyToDataset';
import { Comparison } from './Comparison';
import { ImportItems } from './ImportItems';
import { ItemForm } from './ItemForm';
import { ItemPanel } from './ItemPanel';
import { addItems, Dataset, describeAdded, ItemPage } from './model';

export const PAGE_SIZE = 50;

async function addRecords({ name, spec }: Dataset, records: Picked[], source: string): Promise<Outcome> {
  const found = records.map(({ id, trace, ...content }) => ({ ...content, ...source === 'traces' ? { trace: id } : { trace, span: id } }));
  const result = await addItems(itemsOf(found, true), () => name);
  return { text: describeAdded(result, spec.title), added: result.added };
}

function AddItems({ dataset }: { dataset: Dataset }): JSX.Element {
  const { name, spec } = dataset;
  const [open, setOpen] = useState<'requests' | 'file' | 'item'>();
  const [id, setId] = useState('');
  const close = () => setOpen(undefined);
  const begin = (): void => {
    setId(newId()); // It stays the same if saving is retried.
    setOpen('item');
  };
  return (
    <>
      <Button small onClick={() => setOpen('requests')}>Add from requests or traces</Button>
      <Button small icon={upload} onClick={() => setOpen('file')}>Import</Button>
      <Button small icon={plus} onClick={begin}>New item</Button>
      {open === 'requests' && (
        <PickRecords title="Add items from requests or traces" team={spec.team} sources={['requests', 'traces']}
          withContent onClose={close} add={(records, source) => addRecords(dataset, records, source)} />
      )}
      {open === 'file' && <ImportItems dataset={name} onClose={close} />}
      {open === 'item' && (
        <ItemForm title="New item" button="Add" item={{}} onClose={close}
          save={(item) => addItems([{ ...item, id }], () => name).then(() => 'The item is added.')} />
      )}
    </>
  );
}

function ExportItems({ dataset: { name, spec } }: { dataset: Dataset }): JSX.Element {
  const save = async (format: 'csv' | 'jsonl'): Promise<void> => {
    const file = await (await send('GET', apiPath(['datasets', name, 'export'], { format }))).blob();
    const content = format === 'csv' ? forSpreadsheet(await file.text()) : file;
    saveFile(`${spec.title}.${format}`, new Blob([content], { type: file.type }));
  };
  return (
    <Menu label="Export" button={{ small: true, icon: downloadIcon, children: 'Export' }}
      items={[{ label: 'CSV', run: () => save('csv') }, { label: 'JSON Lines', run: () => save('jsonl') }]} />
  );
}

export function Pager({ page, first }: { page: ItemPage; first: number }): JSX.Element | null {
  if (first === 0 && !page.next) return null;
  const previous = first > PAGE_SIZE ? String(first - PAGE_SIZE) : '';
  return (
    <nav className="row pager" aria-label="Pages of items">
      <span className="muted small grow">
        {count(first + 1)}–{count(first + page.items.length)} of {count(page.total)}
      </span>
      {first > 0 && <Button small href={linkHere({ after: previous, item: '' })}>Previous</Button>}
      {page.next && <Button small href={linkHere({ after: page.next, item: '' })}>Next</Button>}
    </nav>
  );
}

export function Items(props: { dataset: Dataset; compared: string[]; every: number }): JSX.Element {
  const { dataset, every } = props;
  const [after, selected] = [useParam('after'), useParam('item')];
  const runs = { experiments: props.compared.join(','), summaries: 'false' };
  const params = { limit: PAGE_SIZE, after, ...runs };
  const remote = useApi<ItemPage>(apiPath(['datasets', dataset.name, 'items'], params), { every });
  const listed = remote.data?.items.find(({ id }) => id === selected);
  // An SDK's link may name an item on any page.
  const own = apiPath(['datasets', dataset.name, 'items'], { id: selected, ...runs });
  const linked = useApi<ItemPage>(selected && remote.data && !listed ? own : null, { every });
  const item = listed ?? linked.data?.items.find(({ id }) => id === selected);
  return (
    <Card flush title="Items" description={remote.data && plural(remote.data.total, 'item')}
      actions={(
        <>
          {mayDevelop(dataset.spec.team) && <AddItems dataset={dataset} />}
          {Boolean(remote.data?.total) && <ExportItems dataset={dataset} />}
        </>
      )}>
      <Loaded of={remote}>
        {(page) => (
          <>
            {page.total > 0 ? <Comparison page={page} selected={selected} /> : (
              <Empty title="No items yet">
                Import a CSV or JSON Lines file, write one, or select requests or traces in their lists.
              </Empty>
            )}
            <Pager page={page} first={Number(after)} />
            {item && (
              <ItemPanel key={item.id} team={dataset.spec.team} dataset={dataset.name} item={item}
                experiments={page.experiments} />
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
