import icon from 'icons/card-checklist.svg';
import plus from 'icons/plus-lg.svg';
import { useState } from 'react';
import { apiPath, mayDevelop, messageOf, useList } from '../../../api';
import { Icon, Loaded, Popover, toast } from '../../../design';
import { enqueue, ObjectType, Queue } from './model';
import { QueueDialog } from './QueueDialog';

export interface AddToQueueProps { team: string; type: ObjectType; id: string }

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

/** Adds a trace, a span or request, or a session to one of its team's review queues. */
export function AddToQueue({ team, type, id }: AddToQueueProps): JSX.Element | null {
  const [isCreating, setCreating] = useState(false);
  if (!team || !mayDevelop(team)) return null;
  const add = (queue: Queue): void => void enqueue(queue.id, type, id).then(
    (isNew) => toast(isNew ? `Added to ${queue.name}.` : `It is in ${queue.name} already.`),
    (error: unknown) => toast(messageOf(error), 'bad'),
  );
  const choose = (close: () => void) => (queue?: Queue): void => {
    close();
    if (queue) add(queue);
    else setCreating(true);
  };
  return (
    <>
      <Popover label="Review queues" button={{ small: true, icon, children: 'Add to queue' }}>
        {(close) => <Queues team={team} onChoose={choose(close)} />}
      </Popover>
      {isCreating && <QueueDialog team={team} onSaved={add} onClose={() => setCreating(false)} />}
    </>
  );
}
