// A collapsible tree. All branches start expanded.
import m, { Children, Closure, Vnode } from 'mithril';

export interface Branch {
  text: Children;
  name?: string; // The branch's name for screen readers.
  more?: Children;
  branches?: Branch[];
}

const Tree: Closure<{ branches: Branch[]; label: string }> = () => {
  const folded = new Set<string>(); // Index paths of collapsed branches, such as '0.2.1.'.

  function fold(place: string, b: Branch): Children {
    const open = !folded.has(place);
    return m('button.fold', {
      'type': 'button', 'aria-expanded': String(open), 'aria-label': `Children of ${b.name ?? 'this item'}`,
      'onclick': () => { if (!folded.delete(place)) folded.add(place); },
    }, open ? '▾' : '▸');
  }

  function list(all: Branch[], above: string): Children {
    return all.map((b, i) => {
      const place = `${above}${i}.`;
      const has = b.branches !== undefined && b.branches.length > 0;
      return m('li', [m('div.leaf', has ? fold(place, b) : null, b.text), b.more, has && !folded.has(place) ? m('ul', list(b.branches ?? [], place)) : null]);
    });
  }
  return { view: ({ attrs }) => m('ul.tree', { 'aria-label': attrs.label }, list(attrs.branches, '')) };
};

export const tree = (branches: Branch[], label: string): Vnode => m(Tree, { branches, label });
