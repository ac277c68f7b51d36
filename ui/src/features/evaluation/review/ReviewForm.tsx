// Scores one item of a queue and completes it.
import { KeyboardEvent, useEffect, useRef, useState } from 'react';
import { apiPath, call, term, useItems } from '../../../api';
import { Form, Loaded } from '../../../design';
import { asText } from '../../../lib';
import { saveScores, ScoreConfig, scoreId, Subject, Verdict } from '../scores/config';
import { ScoreFields } from '../scores/ScoreFields';
import { Score } from '../scores/ScoreTable';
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

function Fields({ queue, item, configs, subject, onCompleted, initial }: ReviewFormProps & { initial: Verdict }) {
  const [verdict, setVerdict] = useState(initial);
  const root = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (document.querySelector('dialog[open]')) return;
    root.current?.querySelector<HTMLElement>('input, textarea')?.focus({ preventScroll: true });
  }, []);
  const complete = async (): Promise<void> => {
    if (!subject) throw new Error('This span has not been found, so it cannot be scored.');
    // A stored score keeps what its replacement leaves empty.
    const emptied = configs.find(({ id }) => initial.values[id] && !verdict.values[id]?.trim());
    if (emptied) throw new Error(`The score ${emptied.name} can be changed, but not removed.`);
    const comment = verdict.comment || (initial.comment && ' ');
    await saveScores({ ...subject, queue: queue.id }, configs, { ...verdict, comment }, item.id);
    await call('PATCH', apiPath(['queue_items', item.id]), { status: 'COMPLETED' });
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

function verdictOf(scores: Score[], { item, configs }: ReviewFormProps): Verdict {
  const valueOf = (config: ScoreConfig) =>
    asText(scores.find(({ id }) => id === scoreId(item.id, config))?.output ?? '');
  return { values: Object.fromEntries(configs.map((c) => [c.id, valueOf(c)])), comment: scores[0]?.why.trim() ?? '' };
}

/** An item that was reviewed before starts with the scores that it got. */
export function ReviewForm(props: ReviewFormProps): JSX.Element {
  const [wasReviewed] = useState(props.item.status === 'COMPLETED');
  const filter = [term('queue', props.queue.id), `id=${props.item.id}-*`];
  const given = useItems<Score>(wasReviewed ? { from: 'scores', filter, with: ['content'] } : null, { every: 0 });
  if (!wasReviewed) return <Fields {...props} initial={verdictOf([], props)} />;
  return <Loaded of={given}>{({ items }) => <Fields {...props} initial={verdictOf(items, props)} />}</Loaded>;
}
