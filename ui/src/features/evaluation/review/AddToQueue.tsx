import icon from 'icons/card-checklist.svg';
import plus from 'icons/plus-lg.svg';
import { useState } from 'react';
import { apiPath, mayDevelop, messageOf, useList } from '../../../api';
import { Icon, Loaded, Popover, toast } from '../../../design';
import { Subject } from '../scores/config';
import { enqueue, Queue } from './model';
import { QueueDialog } from './QueueDialog';

export interface AddToQueueProps { team: string; subjects: Omit<Subject, 'team'>[] }

function Queues({ team, onChoose }: { team: string; onChoose(queue?: Queue): void }): JSX.Element {
  return (
    <>
      <Loaded of={useList<Queue>(apiPath(['queues'], { team }), { every: 0 })}>
        {(queues) => queues.map((queue) => (
          <button key={queue.id} type="button" className="menu-item" onClick={() => onChoose(queue)}>
            {queue.name}
          </button>
        ))}
      </Loaded>
      <button type="button" className="menu-item" onClick={() => onChoose()}><Icon icon={plus} />New queue</button>
    </>
  );
}

/** Adds traces, spans, requests or sessions to one of their team's review queues. */
export function AddToQueue({ team, subjects }: AddToQueueProps): JSX.Element | null {
  const [isCreating, setCreating] = useState(false);
  const [busy, setBusy] = useState(false);
  if (!team || !mayDevelop(team)) return null;
  const add = (queue: Queue): void => {
    setBusy(true);
    enqueue(queue, subjects).then(
      ({ text }) => toast(text),
      (error: unknown) => toast(messageOf(error), 'bad'),
    ).finally(() => setBusy(false));
  };
  const choose = (close: () => void) => (queue?: Queue): void => {
    close();
    if (queue) add(queue);
    else setCreating(true);
  };
  return (
    <>
      <Popover label="Review queues" button={{ small: true, icon, busy, children: 'Add to queue' }}>
        {(close) => <Queues team={team} onChoose={choose(close)} />}
      </Popover>
      {isCreating && <QueueDialog team={team} onSaved={add} onClose={() => setCreating(false)} />}
    </>
  );
}
