// Prefetches pages of records before the user scrolls to them. Seeking among millions of records costs the nodes more
// than reading the rows that follow, so many pages are fetched at once and split here.
import { call } from './api';
import { RequestPage } from './types';

export const ROWS = 30;
const PAGES_PER_FETCH = 30; // Pages per fetch, and the number of pages to prefetch.
const CACHED_PAGES = 300; // Pages cached for scrolling back.

export const pagePath = (query: string, after: string, rows = ROWS): string => `requests?limit=${rows}&${query}${after === '' ? '' : `&after=${encodeURIComponent(after)}`}`;

export class Prefetcher {
  private readonly pages = new Map<string, RequestPage>(); // Keyed by start cursor.
  private readonly inFlight = new Map<string, Promise<void>>();

  constructor(private readonly query: string) {}

  async page(after: string): Promise<RequestPage> {
    if (!this.pages.has(after)) await this.fetch(after);
    let end: string | undefined = after;
    for (let i = 0; i < PAGES_PER_FETCH && end !== undefined && this.pages.has(end); i++) end = this.pages.get(end)?.next;
    if (end !== undefined && !this.pages.has(end)) this.fetch(end).catch(() => null); // Retried on demand.
    return this.pages.get(after) as RequestPage;
  }

  private fetch(after: string): Promise<void> {
    const inFlight = this.inFlight.get(after) ?? call<RequestPage>('GET', pagePath(this.query, after, ROWS * PAGES_PER_FETCH))
      .then((all) => this.cut(after, all)).finally(() => this.inFlight.delete(after));
    this.inFlight.set(after, inFlight);
    return inFlight;
  }

  private cut(after: string, all: RequestPage): void {
    for (const old of [...this.pages.keys()].slice(0, -CACHED_PAGES)) this.pages.delete(old);
    while (all.items.length > ROWS) {
      const items = all.items.splice(0, ROWS);
      const next = `${items[ROWS - 1]?.seen_us}:${items[ROWS - 1]?.id}`; // The node's cursor format.
      this.pages.set(after, { ...all, items, next });
      after = next;
    }
    this.pages.set(after, all);
  }
}
