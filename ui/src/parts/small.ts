// Small things that are the same everywhere.
import m, { Children, Vnode } from 'mithril';
import { keep } from '../place';

export type Mood = 'good' | 'warn' | 'bad' | 'plain';

// Never by colour alone: the word is there.
export const badge = (text: string, mood: Mood): Vnode => m('span.badge', { class: mood }, text);

// How much of something: a picture beside the number that says it.
export function bar(part: number, mood: Mood = 'plain'): Vnode {
  const width = Math.max(0, Math.min(100, part * 100));
  return m('svg.bar', { viewBox: '0 0 100 6', preserveAspectRatio: 'none', 'aria-hidden': 'true', class: mood },
    m('rect.back', { width: 100, height: 6 }), m('rect.front', { width: width > 0 ? Math.max(1, width) : 0, height: 6 }));
}

export const facts = (list: [string, Children][]): Vnode => m('dl.facts', list.map(([name, value]) => m('div', m('dt', name), m('dd', value))));

export const panel = (title: string, ...content: Children[]): Vnode => m('section.panel', m('h2', title), content);

export const button = (text: string, onclick: () => void, about = ''): Vnode => m('button', { type: 'button', onclick, 'aria-label': about === '' ? undefined : `${text} ${about}` }, text);

export const command = (text: string): Vnode => m('code.command', text);

// One of several (value, what is read); kept in the address unless `chosen` does something else.
export function choice(name: string, label: string, value: string, options: [string, string][], chosen = (v: string): void => keep({ [name]: v })): Vnode {
  return m('div.choice', m('label', { for: name }, label), m('select', { id: name, onchange: (e: Event) => chosen((e.target as HTMLSelectElement).value) },
    options.map(([v, text]) => m('option', { value: v, selected: v === value }, text))));
}

// A team admin does not see what is set above the team, and cannot make teams.
export const noneOfTeam = (kind: string): Children => [
  `Your team has no ${kind} of its own; those of the organisation still apply. To give a key or user one, see `, command(`quoratectl explain ${kind}`), '.'];
