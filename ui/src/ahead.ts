// Pages of records that are read before somebody scrolls to them. Finding a place among millions costs the nodes more
// than the rows that follow it, so many pages are fetched at once and cut here.
import { call } from './api';
import { RequestPage } from './types';

export const ROWS = 30;
const AT_ONCE = 30; // Pages of one fetch; so many are kept ready.
const KEPT = 300; // Pages, for the way back.

export const pagePath = (query: string, after: string, rows = ROWS): string => `requests?limit=${rows}&${query}${after === '' ? '' : `&after=${encodeURIComponent(after)}`}`;

export class Ahead {
  private readonly pages = new Map<string, RequestPage>(); // By where they begin.
  private readonly asked = new Map<string, Promise<void>>();

  constructor(private readonly query: string) {}

  async page(after: string): Promise<RequestPage> {
    if (!this.pages.has(after)) await this.fetch(after);
    let end: string | undefined = after;
    for (let i = 0; i < AT_ONCE && end !== undefined && this.pages.has(end); i++) end = this.pages.get(end)?.next;
    if (end !== undefined && !this.pages.has(end)) this.fetch(end).catch(() => null); // Who needs it asks again, and is told.
    return this.pages.get(after) as RequestPage;
  }

  private fetch(after: string): Promise<void> {
    const asked = this.asked.get(after) ?? call<RequestPage>('GET', pagePath(this.query, after, ROWS * AT_ONCE))
      .then((all) => this.cut(after, all)).finally(() => this.asked.delete(after));
    this.asked.set(after, asked);
    return asked;
  }

  private cut(after: string, all: RequestPage): void {
    for (const old of [...this.pages.keys()].slice(0, -KEPT)) this.pages.delete(old);
    while (all.items.length > ROWS) {
      const items = all.items.splice(0, ROWS);
      const next = `${items[ROWS - 1]?.seen_us}:${items[ROWS - 1]?.id}`; // As the node writes it.
      this.pages.set(after, { ...all, items, next });
      after = next;
    }
    this.pages.set(after, all);
  }
}
