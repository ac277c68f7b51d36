// The containers that screens are made of.
import chevron from 'icons/chevron-right.svg';
import { createContext, ReactNode, useContext, useEffect, useId, useRef } from 'react';
import { classes } from './classes';
import { PartialResults } from './feedback';
import { Icon } from './Icon';

export interface PageProps {
  title: string;
  parent?: { title: string; href: string };
  // Badges that follow the title.
  status?: ReactNode;
  description?: ReactNode;
  actions?: ReactNode;
  // The page is as high as the window, and a child with the class `fill` takes the remaining height.
  fill?: boolean;
  children?: ReactNode;
}

// The screens that share the current entry of the navigation. A page shows them as tabs around its title.
export const RelatedPages = createContext<{ title: string; href: string; isCurrent: boolean }[]>([]);

let isFirstPage = true;

// Every screen renders one. On navigation its heading takes the focus, so that screen readers announce it.
export function Page({ title, parent, status, description, actions, fill, children }: PageProps): JSX.Element {
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => { document.title = `${title} · Quorate`; }, [title]);
  useEffect(() => {
    const hasFocus = document.activeElement?.closest('main, .side-panel, dialog');
    if (!isFirstPage && !hasFocus) heading.current?.focus({ preventScroll: true });
    isFirstPage = false;
  }, []);
  const related = useContext(RelatedPages);
  const hasTabs = !parent && related.length > 1;
  // Beside the tabs, a status would seem to belong to the last one.
  const below = hasTabs && status ? <>{status} {description}</> : description;
  const own = <h1 key="own" ref={heading} tabIndex={-1} className="truncate" title={title}>{title}</h1>;
  return (
    <div className={classes('page', fill && 'page-fill')}>
      <header className="page-header">
        <div className={classes('page-heading', hasTabs && 'page-tabs')}>
          <div className="page-title">
            {parent && <><a href={parent.href}>{parent.title}</a><Icon icon={chevron} /></>}
            {hasTabs ? related.map((tab) => (tab.isCurrent ? own : <a key={tab.title} href={tab.href}>{tab.title}</a>)) : own}
            {!hasTabs && status}
          </div>
          {below && <p className="muted">{below}</p>}
        </div>
        {actions && <div className="row">{actions}</div>}
      </header>
      <PartialResults />
      {children}
    </div>
  );
}

export interface CardProps {
  title?: string;
  description?: ReactNode;
  actions?: ReactNode;
  // Leaves out the padding, for a table or a list that reaches the edges.
  flush?: boolean;
  className?: string;
  children?: ReactNode;
}

// A card with a title is a region of that name.
export function Card({ title, description, actions, flush, className, children }: CardProps): JSX.Element {
  const id = useId();
  return (
    <section className={classes('card', flush && 'flush', className)} aria-labelledby={title && id}>
      {(title ?? actions) && (
        <header className="card-header">
          <div className="grow">
            {title && <h2 id={id}>{title}</h2>}
            {description && <p className="muted small">{description}</p>}
          </div>
          {actions && <div className="row">{actions}</div>}
        </header>
      )}
      <div className="card-body">{children}</div>
    </section>
  );
}

export type Fact = [name: string, value: ReactNode];

// A list of names and values. Entries without a value are left out.
export function Facts({ items }: { items: (Fact | false | undefined)[] }): JSX.Element {
  const shown = items.filter((item): item is Fact => Array.isArray(item) && (item[1] === 0 || Boolean(item[1])));
  return (
    <dl className="facts">
      {shown.map(([name, value], i) => <div key={i}><dt>{name}</dt><dd>{value}</dd></div>)}
    </dl>
  );
}
