// What the API says now: asked anew every few seconds while somebody looks. A view says what it
// wants each time it is drawn; another question replaces the one before.
import m, { Children } from 'mithril';
import { call, Failure, hasToken } from './api';
import { clock } from './words';

const running = new Set<Live<unknown>>();

// Without a quorum the node's own copy is better than nothing. Gives the value, and whether it is that copy.
async function read<T>(path: string): Promise<[T, boolean]> {
  try {
    return [await call<T>('GET', path), false];
  } catch (e) {
    if ((e as Failure).code !== 'no_quorum') throw e;
    return [await call<T>('GET', `${path}${path.includes('?') ? '&' : '?'}stale=true`), true];
  }
}

export class Live<T> {
  value: T | undefined;
  error: Failure | undefined;
  private stale = false;
  private path = '';
  private turn = 0;
  private at = 0;
  private timer = 0;

  constructor(private readonly everyMs = 5000) {
    running.add(this as Live<unknown>);
  }

  want(path: string): this {
    if (path !== this.path) {
      this.path = path;
      this.value = undefined;
      void this.ask();
    }
    return this;
  }

  async ask(): Promise<void> {
    const turn = ++this.turn;
    clearTimeout(this.timer);
    if (this.path === '' || !hasToken()) return;
    try {
      const [value, stale] = await read<T>(this.path);
      if (turn !== this.turn) return;
      this.value = value;
      this.stale = stale;
      this.error = undefined;
      this.at = Date.now();
    } catch (e) {
      if (turn !== this.turn) return;
      this.error = e as Failure;
    }
    if (running.has(this as Live<unknown>)) this.timer = window.setTimeout(() => this.again(), this.everyMs);
    m.redraw();
  }

  private again(): void {
    if (document.visibilityState === 'visible') void this.ask();
    else document.addEventListener('visibilitychange', () => void this.ask(), { once: true });
  }

  stop(): void {
    this.turn++;
    clearTimeout(this.timer);
    running.delete(this as Live<unknown>);
  }

  // What is known, or why nothing is.
  show(view: (value: T) => Children): Children {
    if (this.value === undefined) {
      return this.error
        ? m('p.note.bad', { role: 'alert' }, this.error.message, ' ', m('button', { onclick: () => void this.ask() }, 'Try again'))
        : m('p.quiet', { role: 'status' }, 'Loading…');
    }
    return [
      this.error ? m('p.note.warn', { role: 'status' }, `As of ${clock(this.at)}: `, this.error.message) : null,
      this.stale && !this.error ? m('p.note.warn', { role: 'status' }, 'No leader has a quorum. This is the copy of this node, which may be behind.') : null,
      view(this.value),
    ];
  }
}

// The screen has changed: nobody looks any more.
export function stopAll(): void {
  for (const live of [...running]) live.stop();
}

// Something was changed: what is shown is asked for at once.
export function askAll(): void {
  for (const live of running) void live.ask();
}
