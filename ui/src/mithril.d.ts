// Type declarations for the parts of Mithril 1.1 that the dashboard uses. Debian does not package them.
declare module 'mithril' {
  export type Child = Vnode | string | number | boolean | null | undefined;
  export type Children = Child | Children[];
  // eslint-disable-next-line @typescript-eslint/no-explicit-any
  export interface Vnode<A = any> {
    attrs: A;
    children: Children;
    dom: Element;
  }
  export interface Component<A = object> {
    oninit?(vnode: Vnode<A>): void;
    oncreate?(vnode: Vnode<A>): void;
    onbeforeupdate?(vnode: Vnode<A>, old: Vnode<A>): boolean;
    onupdate?(vnode: Vnode<A>): void;
    onremove?(vnode: Vnode<A>): void;
    view(vnode: Vnode<A>): Children;
  }
  export type Closure<A = object> = (vnode: Vnode<A>) => Component<A>;
  export type Attributes = Record<string, unknown>;
  interface Static {
    (tag: string, ...children: Children[]): Vnode;
    (tag: string, attrs: Attributes, ...children: Children[]): Vnode;
    <A>(component: Component<A> | Closure<A>, attrs: A & { key?: string }, ...children: Children[]): Vnode;
    mount(root: Element, component: Component): void;
    redraw(): void;
  }
  const m: Static;
  export default m;
}
