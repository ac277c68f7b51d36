// Scores one item of a queue and completes it.
import { KeyboardEvent, useEffect, useRef, useState } from 'react';
import { apiPath, call } from '../../../api';
import { Form, Loaded } from '../../../design';
import { newId } from '../../prompts/draft';
import { slot, useSlot } from '../../prompts/storage';
import { Given, saveScores, ScoreConfig, Subject, useOwnScores, Verdict, verdictOf } from '../scores/config';
import { ScoreFields } from '../scores/ScoreFields';
import { Queue, QueueItem } from './model';

export interface ReviewFormProps {
  queue: Queue;
  item: QueueItem;
  configs: ScoreConfig[];
  subject?: Subject;
  onCompleted(): void;
}

function submitOnControlEnter(event: KeyboardEvent<HTMLElement>): void {
  if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey)) return;
  event.preventDefault();
  event.currentTarget.querySelector('form')?.requestSubmit();
}

function Fields({ queue, item, configs, subject, onCompleted, given }: ReviewFormProps & { given: Given[] }) {
  // What is not saved yet is still there after a look at another item.
  const draft = slot<Verdict>(sessionStorage, `review/${item.id}`);
  const [verdict, setVerdict] = useSlot(() => draft, (stored) => stored ?? verdictOf(given, configs));
  const [prefix] = useState(newId);
  const root = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (document.querySelector('dialog[open]')) return;
    root.current?.querySelector<HTMLElement>('input, textarea')?.focus({ preventScroll: true });
  }, []);
  const complete = async (): Promise<void> => {
    if (!subject) throw new Error('This span has not been found, so it cannot be scored.');
    await saveScores({ ...subject, queue: queue.id }, configs, verdict, given, prefix);
    await call('PATCH', apiPath(['queue_items', item.id]), { status: 'COMPLETED' });
    draft.write(undefined);
    if (root.current) onCompleted(); // Otherwise the reviewer has moved on.
  };
  return (
    <div ref={root} onKeyDown={submitOnControlEnter}>
      <Form button="Save and next" onSubmit={complete}>
        <ScoreFields configs={configs} verdict={verdict} onChange={setVerdict} />
      </Form>
    </div>
  );
}

/** An item that was reviewed before starts with the scores that this reviewer gave it. */
export function ReviewForm(props: ReviewFormProps): JSX.Element {
  const [wasReviewed] = useState(props.item.status === 'COMPLETED');
  const own = useOwnScores(wasReviewed ? props.subject : undefined, props.queue.id);
  if (!wasReviewed) return <Fields {...props} given={[]} />;
  if (!props.subject) return <p className="muted">It can be scored once its span has been found.</p>;
  return <Loaded of={own}>{(given) => <Fields {...props} given={given} />}</Loaded>;
}
