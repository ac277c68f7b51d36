import plus from 'icons/plus-lg.svg';
import { useState } from 'react';
import { apiPath, call, mayDevelop, useApi, useList } from '../../../api';
import { Button, Card, Empty, Loaded, Menu, openDialog, Page } from '../../../design';
import { link, navigate } from '../../../lib';
import { withTeam } from '../content';
import { PickRecords } from '../PickRecords';
import { useConfigs } from '../scores/config';
import { enqueue, Queue, QueueItem } from './model';
import { QueueDialog } from './QueueDialog';
import { Reviewer } from './Reviewer';

const REVIEW = { title: 'Review', href: link(['review']) };

function remove({ id, name }: Queue): void {
  openDialog({
    title: `Delete ${name}`,
    text: 'Its items are removed. The scores that were given stay.',
    button: 'Delete',
    danger: true,
    confirmWith: name,
    done: 'The queue is deleted.',
    run: () => call('DELETE', apiPath(['queues', id])).then(() => navigate(REVIEW.href)),
  });
}

function Contents({ queue }: { queue: Queue }): JSX.Element {
  const remoteConfigs = useConfigs(queue.team);
  const remoteItems = useList<QueueItem>(apiPath(['queues', queue.id, 'items'], { limit: 1000 }), { every: 15_000 });
  const configs =
    queue.score_config_ids.flatMap((id) => remoteConfigs.data?.filter((c) => c.id === id && !c.is_archived) ?? []);
  const empty = (
    <Card>
      <Empty title="This queue is empty">
        Add the traces that match a filter, or add one from any trace or request.
      </Empty>
    </Card>
  );
  return (
    <Loaded of={remoteConfigs}>
      {() => (
        <Loaded of={remoteItems}>
          {(items) => (items.length === 0 ? empty : <Reviewer queue={queue} configs={configs} items={items} />)}
        </Loaded>
      )}
    </Loaded>
  );
}

export function QueuePage({ name: id }: { name: string }): JSX.Element {
  const remote = useApi<Queue>(apiPath(['queues', id]), { every: 60_000 });
  const queue = remote.data;
  const [open, setOpen] = useState<'add' | 'edit'>();
  const close = () => setOpen(undefined);
  const actions = queue && mayDevelop(queue.team) && (
    <>
      <Button icon={plus} onClick={() => setOpen('add')}>Add traces</Button>
      <Menu label="More actions" items={[
        { label: 'Edit', run: () => setOpen('edit') },
        { label: 'Delete', danger: true, run: () => remove(queue) },
      ]} />
    </>
  );
  return (
    <Page title={queue?.name ?? 'Queue'} parent={REVIEW} actions={actions}
      description={queue && withTeam(queue.team, queue.description)}>
      <Loaded of={remote}>{(loaded) => <Contents queue={loaded} />}</Loaded>
      {queue && open === 'edit' && <QueueDialog queue={queue} onClose={close} />}
      {queue && open === 'add' && (
        <PickRecords title="Add traces to review" team={queue.team} sources={['traces']} onClose={close}
          add={(traces) => enqueue(queue, traces.map((trace) => ({ trace: trace.id })).reverse())} />
      )}
    </Page>
  );
}
