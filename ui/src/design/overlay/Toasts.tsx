import dismiss from 'icons/x-lg.svg';
import { createStore, useStore } from '../../lib';
import { Tone } from '../classes';
import { Icon } from '../Icon';

interface Toast { text: string; tone: Tone; href?: string }

const toasts = createStore<Toast[]>([]);
const remove = (gone: Toast): void => toasts.set(toasts.get().filter((other) => other !== gone));

// Reports the outcome of an action. Errors stay longer, because they need to be read. So does a link to the result.
export function toast(text: string, tone: Tone = 'good', href?: string): void {
  const added = { text, tone, href };
  toasts.set([...toasts.get().slice(-2), added]);
  setTimeout(() => remove(added), tone === 'good' && !href ? 4000 : 15_000);
}

export function Toasts(): JSX.Element {
  return (
    <div className="toasts" role="status">
      {useStore(toasts).map((item, i) => (
        <div key={i} className={`toast tone-${item.tone}`}>
          <span className="grow">{item.text}</span>
          {item.href && <a className="button compact" href={item.href} onClick={() => remove(item)}>Open</a>}
          <button type="button" className="button ghost compact icon-only" aria-label="Dismiss"
            onClick={() => remove(item)}>
            <Icon icon={dismiss} />
          </button>
        </div>
      ))}
    </div>
  );
}
