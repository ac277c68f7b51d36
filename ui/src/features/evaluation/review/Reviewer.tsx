// Steps through a queue's items, oldest first.
import done from 'icons/check2-all.svg';
import left from 'icons/chevron-left.svg';
import right from 'icons/chevron-right.svg';
import { useEffect, useState } from 'react';
import { apiPath, call, mayDevelop, refreshAll, term, useItems } from '../../../api';
import { Badge, Button, Card, Empty, Menu, Meter, Notice } from '../../../design';
import { count, createStore, link, setParams, useParam, useStore } from '../../../lib';
import { ScoreConfig } from '../scores/config';
import { contentQuery, ItemContent, Reviewed, subjectOf } from './ItemContent';
import { Queue, QueueItem } from './model';
import { ReviewForm } from './ReviewForm';

interface ReviewerProps { queue: Queue; configs: ScoreConfig[]; items: QueueItem[] }

const show = (item?: QueueItem): void => setParams({ item: item?.id });
const isPending = (item: QueueItem): boolean => item.status === 'PENDING';

function useShortcuts(actions: Record<string, (() => void) | undefined>): void {
  useEffect(() => {
    const press = (event: KeyboardEvent): void => {
      const isTyping =
        (event.target as Element).closest('textarea, select, dialog, input:not([type=radio], [type=number])');
      const isStrayDigit = /^\d$/.test(event.key) && !(event.target as Element).closest('form');
      const action = isStrayDigit ? () => passToForm(event.key) : actions[event.key];
      if (!action || isTyping || event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey) return;
      event.preventDefault();
      action();
    };
    window.addEventListener('keydown', press);
    return () => window.removeEventListener('keydown', press);
  });
}

/** After a click on the content, a digit still goes to the first score that has no value. */
function passToForm(key: string): void {
  const field = document.querySelector<HTMLElement>('fieldset.score-field:not(:has(:checked)) input');
  field?.focus({ preventScroll: true });
  field?.dispatchEvent(new KeyboardEvent('keydown', { key, bubbles: true, cancelable: true }));
}

function Current(props: ReviewerProps & { item: QueueItem; onCompleted(): void }): JSX.Element {
  const { queue, configs, items, item } = props;
  const at = items.indexOf(item);
  const [previous, next] = [items[at - 1], items[at + 1]];
  const content = useItems<Reviewed>(contentQuery(queue.team, item), { every: 0 });
  const subject = subjectOf(queue.team, item, content.data?.items[0]);
  const mayScore = mayDevelop(queue.team);
  useShortcuts({
    j: next && (() => show(next)),
    k: previous && (() => show(previous)),
    c: () => document.querySelector<HTMLElement>('textarea[name=comment]')?.focus(),
  });
  const remove = async (): Promise<void> => {
    await call('DELETE', apiPath(['queue_items', item.id]));
    show(next);
    refreshAll();
  };
  const steps = (
    <>
      {!isPending(item) && <Badge tone="good">Reviewed</Badge>}
      <Button small icon={left} label="Previous item" disabled={!previous} onClick={() => show(previous)} />
      <Button small icon={right} label="Next item" disabled={!next} onClick={() => show(next)} />
      <Menu label="Actions for this item"
        items={[mayScore && { label: 'Remove from the queue', danger: true, run: remove }]} />
    </>
  );
  return (
    <div className="review-layout">
      <ItemContent item={item} subject={subject} content={content} />
      <Card title={`Item ${count(at + 1)} of ${count(items.length)}`} actions={steps} className="review-panel">
        {!mayScore && <p className="muted">Only an admin, or an admin of the team {queue.team}, can score.</p>}
        {mayScore && configs.length === 0 && (
          <Notice tone="warn">This queue has no active scores. Edit it to add one.</Notice>
        )}
        {mayScore && configs.length > 0 && <ReviewForm {...props} subject={subject} />}
        <p className="muted small review-keys">
          <span><kbd>1</kbd>–<kbd>9</kbd> choose</span> <span><kbd>Enter</kbd> save</span>{' '}
          <span><kbd>J</kbd> <kbd>K</kbd> next, previous</span> <span><kbd>C</kbd> comment</span>
        </p>
      </Card>
    </div>
  );
}

export function Reviewer({ queue, configs, items: listed }: ReviewerProps): JSX.Element {
  // The server has confirmed these, so the list need not be loaded again after each one.
  // Like the URL, they are in a store, so that both change in the same render.
  const [confirmed] = useState(() => createStore<ReadonlySet<string>>(new Set()));
  const completed = useStore(confirmed);
  const items =
    listed.map((item): QueueItem => (completed.has(item.id) ? { ...item, status: 'COMPLETED' } : item)).reverse();
  const asked = useParam('item');
  const item = items.find(({ id }) => id === asked) ?? items.find(isPending);
  // The URL pins the item, so that another reviewer's progress does not replace it.
  useEffect(() => { if (item && item.id !== asked) show(item); });
  useEffect(() => { scrollTo(0, 0); }, [item?.id]);

  const reviewed = items.length - items.filter(isPending).length;
  const advance = (from: QueueItem): void => {
    const at = items.indexOf(from);
    confirmed.set(new Set(confirmed.get()).add(from.id));
    show([...items.slice(at + 1), ...items.slice(0, at)].find(isPending));
  };
  const scores = link(['scores'], { filter: term('queue', queue.id) });
  return (
    <>
      <div className="row nowrap">
        <span role="status" className="figure">{count(reviewed)} of {count(items.length)} reviewed</span>
        <span className="grow">
          <Meter label="Progress" value={reviewed / items.length} tone={item ? 'accent' : 'good'} />
        </span>
      </div>
      {item && (
        <Current key={item.id} queue={queue} configs={configs} items={items} item={item}
          onCompleted={() => advance(item)} />
      )}
      {!item && (
        <Card>
          <Empty icon={done} title="Everything is reviewed" action={(
            <>
              <Button variant="primary" href={scores}>View the scores</Button>
              <Button onClick={() => show(items[0])}>Look through the items</Button>
            </>
          )} />
        </Card>
      )}
    </>
  );
}
