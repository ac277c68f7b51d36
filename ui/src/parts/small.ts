// Small components that all screens share.
import m, { Children, Vnode } from 'mithril';
import { setParams } from '../place';

export type Severity = 'good' | 'warn' | 'bad' | 'plain';

// A status badge. It always has text, so that colour is not the only signal.
export const badge = (text: string, severity: Severity): Vnode => m('span.badge', { class: severity }, text);

// A progress bar. It is decorative: callers show the number next to it.
export function bar(part: number, severity: Severity = 'plain'): Vnode {
  const width = Math.max(0, Math.min(100, part * 100));
  return m('svg.bar', { viewBox: '0 0 100 6', preserveAspectRatio: 'none', 'aria-hidden': 'true', class: severity },
    m('rect.back', { width: 100, height: 6 }), m('rect.front', { width: width > 0 ? Math.max(1, width) : 0, height: 6 }));
}

export const facts = (list: [string, Children][]): Vnode => m('dl.facts', list.map(([name, value]) => m('div', m('dt', name), m('dd', value))));

export const panel = (title: string, ...content: Children[]): Vnode => m('section.panel', m('h2', title), content);

export const button = (text: string, onclick: () => void, about = ''): Vnode => m('button', { type: 'button', onclick, 'aria-label': about === '' ? undefined : `${text} ${about}` }, text);

export const command = (text: string): Vnode => m('code.command', text);

// A select box of (value, label) options. The selection is stored in the URL unless `chosen` overrides that.
export function choice(name: string, label: string, value: string, options: [string, string][], chosen = (v: string): void => setParams({ [name]: v })): Vnode {
  return m('div.choice', m('label', { for: name }, label), m('select', { id: name, onchange: (e: Event) => chosen((e.target as HTMLSelectElement).value) },
    options.map(([v, text]) => m('option', { value: v, selected: v === value }, text))));
}

// The empty state for team admins, who cannot see organisation-level resources or create teams.
export const noneOfTeam = (kind: string): Children => [
  `Your team has no ${kind} of its own; those of the organisation still apply. To give a key or user one, see `, command(`quoratectl explain ${kind}`), '.'];
