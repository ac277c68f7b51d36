// A page of a dataset's items, and the ways to add more.
import plus from 'icons/plus-lg.svg';
import { useState } from 'react';
import { ApiError, apiPath, mayDevelop, useApi } from '../../../api';
import { Button, Card, Empty, Loaded, Notice } from '../../../design';
import { count, linkHere, plural, useParam } from '../../../lib';
import { newId } from '../../prompts/draft';
import { plainOutput } from '../content';
import { Picked, PickRecords } from '../PickRecords';
import { Comparison } from './Comparison';
import { ItemForm } from './ItemForm';
import { ItemPanel } from './ItemPanel';
import { Dataset, ItemPage, putItem } from './model';

export const PAGE_SIZE = 50;

async function addRecord(dataset: string, { id, trace, input, output, cut }: Picked): Promise<boolean> {
  if (!input || cut) return false;
  try {
    await putItem(dataset, id, { input, expected: plainOutput(output), trace: trace ?? id, span: id });
    return true;
  } catch (error) {
    if (error instanceof ApiError && [400, 413].includes(error.status)) return false;
    throw error;
  }
}

function AddItems({ dataset: { name, spec } }: { dataset: Dataset }): JSX.Element {
  const [open, setOpen] = useState<'requests' | 'item'>();
  const [id, setId] = useState('');
  const close = () => setOpen(undefined);
  const begin = (): void => {
    setId(newId()); // It stays the same if saving is retried.
    setOpen('item');
  };
  return (
    <>
      <Button small onClick={() => setOpen('requests')}>Add from requests</Button>
      <Button small icon={plus} onClick={begin}>New item</Button>
      {open === 'requests' && (
        <PickRecords title="Add items from requests" team={spec.team} source="requests" withContent onClose={close}
          add={(record) => addRecord(name, record)} whyLeftOut="their content was not recorded, or is over 320 KiB." />
      )}
      {open === 'item' && (
        <ItemForm title="New item" button="Add" item={{}} onClose={close}
          save={(item) => putItem(name, id, item).then(() => 'The item is added.')} />
      )}
    </>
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
  const params = { limit: PAGE_SIZE, after, experiments: props.compared.join(',') };
  const remote = useApi<ItemPage>(apiPath(['datasets', dataset.name, 'items'], params), { every });
  const listed = remote.data?.items.find(({ id }) => id === selected);
  // An SDK's link may name an item on any page.
  const own = apiPath(['datasets', dataset.name, 'items'], { id: selected, experiments: params.experiments });
  const linked = useApi<ItemPage>(selected && remote.data && !listed ? own : null, { every });
  const item = listed ?? linked.data?.items.find(({ id }) => id === selected);
  return (
    <Card flush title="Items" description={remote.data && plural(remote.data.total, 'item')}
      actions={mayDevelop(dataset.spec.team) ? <AddItems dataset={dataset} /> : undefined}>
      <Loaded of={remote}>
        {(page) => (
          <>
            {page.incomplete && (
              <Notice tone="warn">Not all items and results could be read, so some are missing.</Notice>
            )}
            {page.total > 0 ? <Comparison page={page} selected={selected} /> : (
              <Empty title="No items yet">
                Write one, take some from recorded requests, or add one from any trace.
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
