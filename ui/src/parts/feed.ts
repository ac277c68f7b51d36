// A list of records without an end, the newest first. Its first page is live. Scrolling on fetches older ones; a few
// pages are in the document at a time, so ten million records cost what a hundred do. The address has the first of them.
import m, { Children, Closure } from 'mithril';
import { Ahead, pagePath, ROWS } from '../ahead';
import { Live } from '../live';
import { keep, param } from '../place';
import { Request, RequestPage } from '../types';
import { button } from './small';
import { Column, Table } from './table';

const PAGES = 5;

// A button that presses itself when it comes near the window.
const Edge: Closure<{ text: string; near(): void; press(): void }> = ({ attrs }) => {
  const watcher = new IntersectionObserver((seen) => { if (seen.some((e) => e.isIntersecting)) attrs.near(); }, { rootMargin: '1000px' });
  return {
    oncreate: ({ dom }) => watcher.observe(dom),
    onupdate: ({ dom }) => { watcher.disconnect(); watcher.observe(dom); }, // It may still be near.
    onremove: () => watcher.disconnect(),
    view: () => button(attrs.text, attrs.press),
  };
};

export function gap(missing: string[] = []): Children {
  if (missing.length === 0) return null;
  return m(`p.note.${missing.length > 1 ? 'bad' : 'warn'}`, { role: 'status' }, `${missing.join(', ')} did not answer. `,
    missing.length > 1 ? 'Records may be missing.' : 'Another node has a copy, but for its last second.');
}

interface Page extends RequestPage { after: string }
const DROPPED: Request[] = []; // Holds the place of a page, so that those below it keep their elements.

export const Feed: Closure<{ what: string; query: string; columns: Column<Request>[]; empty: Children }> = ({ attrs: { what } }) => {
  const first = new Live<RequestPage>(3000);
  let query = '';
  let ahead = new Ahead(query);
  let pages: Page[] = []; // None: only the live one is shown.
  let above: string[] = []; // Where the pages begin that were dropped at the top.
  let top: Page | undefined; // Kept: the newest are others by now, and would leave a gap.
  let anchor: [Element, number] | undefined; // A row that stays where it is while others come and go above it.
  let turned = false;
  let busy = false;
  let gone = false;
  let trouble = '';

  const shown = (): Page[] => (pages.length > 0 || !first.value ? pages : [{ ...first.value, after: param('after') }]);

  function restart(): void {
    [pages, above, trouble] = [[], [], ''];
  }

  async function turn(older: boolean): Promise<void> {
    const [now, was] = [shown(), pages];
    const after = older ? now[now.length - 1]?.next : above[above.length - 1];
    if (busy || after === undefined) return;
    busy = true;
    try {
      if (pages.length === 0) top = now[0];
      const page = top?.after === after ? top : { ...await ahead.page(after), after };
      if (gone || was !== pages) return; // Another filter by now.
      pages = older ? [...now, page] : [page, ...now.slice(0, PAGES - 1)];
      if (!older) above.pop();
      if (pages.length > PAGES) above.push((pages.shift() as Page).after);
      trouble = '';
      turned = true;
      keep({ after: pages[0]?.after ?? '' });
    } catch (e) {
      trouble = (e as Error).message;
    } finally {
      busy = false;
      m.redraw();
    }
  }

  const edge = (text: string, older: boolean): Children => m(Edge, {
    text, press: () => void turn(older),
    near: () => { if (trouble === '' && param(`${what}.sort`) === '' && (!older || window.scrollY > 0)) void turn(older); },
  });

  // The first page stays live until one scrolls, and is live again when one is back at the top.
  function scrolled(): void {
    if (window.scrollY === 0 && pages[0]?.after === '') restart();
    if (pages.length === 0 && !busy) m.redraw();
  }

  return {
    oncreate: () => window.addEventListener('scroll', scrolled),
    onupdate: () => {
      const moved = anchor?.[0].isConnected ? anchor[0].getBoundingClientRect().top - anchor[1] : 0;
      if (Math.abs(moved) >= 1) window.scrollBy(0, moved);
    },
    onremove: () => { gone = true; window.removeEventListener('scroll', scrolled); },
    view: ({ attrs: a }) => {
      if (a.query !== query || (pages[0] && pages[0].after !== param('after'))) restart();
      if (a.query !== query) ahead = new Ahead(a.query);
      query = a.query;
      const middle = turned ? [...document.querySelectorAll('tbody tr')].slice(0, 2 * ROWS).pop() : undefined;
      anchor = middle ? [middle, middle.getBoundingClientRect().top] : undefined;
      turned = false;
      if (pages.length === 0) first.want(pagePath(query, param('after')));
      return first.show(() => {
        const all = shown();
        const parts = [...above.map(() => DROPPED), ...all.map((p) => p.items)];
        return [
          gap([...new Set(all.flatMap((p) => p.missing ?? []))]),
          pages.length === 0 && param('after') === '' ? null : m('div.line',
            button('Follow the newest', () => { restart(); keep({ after: '' }); }), above.length > 0 ? edge('Newer', false) : null),
          m(Table, { id: what, what, columns: a.columns, rows: parts.flat(), pages: parts, empty: a.empty }),
          trouble === '' ? null : m('p.note.bad', { role: 'alert' }, trouble),
          all[all.length - 1]?.next === undefined ? null : edge('Older', true),
        ];
      });
    },
  };
};
