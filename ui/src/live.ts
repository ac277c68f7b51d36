// Polls an admin API path every few seconds while the tab is visible. A view names the path on each redraw; a new path
// replaces the previous one.
import m, { Children } from 'mithril';
import { call, Failure, hasToken } from './api';
import { clock } from './words';

const running = new Set<Live<unknown>>();

// Falls back to the node's local copy when there is no quorum. Returns the value and whether it may be stale.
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
  private generation = 0;
  private at = 0;
  private timer = 0;

  constructor(private readonly everyMs = 5000) {
    running.add(this as Live<unknown>);
  }

  want(path: string): this {
    if (path !== this.path) {
      this.path = path;
      this.value = undefined;
      void this.refresh();
    }
    return this;
  }

  async refresh(): Promise<void> {
    const generation = ++this.generation;
    clearTimeout(this.timer);
    if (this.path === '' || !hasToken()) return;
    try {
      const [value, stale] = await read<T>(this.path);
      if (generation !== this.generation) return;
      this.value = value;
      this.stale = stale;
      this.error = undefined;
      this.at = Date.now();
    } catch (e) {
      if (generation !== this.generation) return;
      this.error = e as Failure;
    }
    if (running.has(this as Live<unknown>)) this.timer = window.setTimeout(() => this.again(), this.everyMs);
    m.redraw();
  }

  private again(): void {
    if (document.visibilityState === 'visible') void this.refresh();
    else document.addEventListener('visibilitychange', () => void this.refresh(), { once: true });
  }

  stop(): void {
    this.generation++;
    clearTimeout(this.timer);
    running.delete(this as Live<unknown>);
  }

  // Renders the value, or the loading or error state.
  show(view: (value: T) => Children): Children {
    if (this.value === undefined) {
      return this.error
        ? m('p.note.bad', { role: 'alert' }, this.error.message, ' ', m('button', { onclick: () => void this.refresh() }, 'Try again'))
        : m('p.quiet', { role: 'status' }, 'Loading…');
    }
    return [
      this.error ? m('p.note.warn', { role: 'status' }, `As of ${clock(this.at)}: `, this.error.message) : null,
      this.stale && !this.error ? m('p.note.warn', { role: 'status' }, 'The cluster has no quorum. This is the node’s local copy, which may be out of date.') : null,
      view(this.value),
    ];
  }
}

// Stops all polling. Called when the screen changes.
export function stopAll(): void {
  for (const live of [...running]) live.stop();
}

// Refreshes all displayed data immediately. Called after a change.
export function refreshAll(): void {
  for (const live of running) void live.refresh();
}
