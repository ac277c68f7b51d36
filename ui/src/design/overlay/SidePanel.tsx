import closeIcon from 'icons/x-lg.svg';
import { ReactNode, useEffect, useId, useLayoutEffect, useRef } from 'react';
import { Button } from '../Button';
import { classes } from '../classes';
import { PartialResults } from '../feedback';
import { Stepper } from './Stepper';

export interface SidePanelProps {
  title: string;
  status?: ReactNode;
  actions?: ReactNode;
  onClose(): void;
  wide?: boolean;
  // Leaves out the padding and the scrolling, for content that lays itself out.
  flush?: boolean;
  children: ReactNode;
}

// Shows details beside a list, which stays usable. Closing it returns the focus to where it was.
export function SidePanel({ title, status, actions, onClose, wide, flush, children }: SidePanelProps): JSX.Element {
  const heading = useRef<HTMLHeadingElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    const opener = document.activeElement;
    heading.current?.focus();
    return () => { if (opener instanceof HTMLElement) opener.focus({ preventScroll: true }); };
  }, []);
  useEffect(() => {
    const escape = (event: KeyboardEvent): void => {
      if (event.key === 'Escape' && !event.defaultPrevented && !document.querySelector('dialog[open]')) onClose();
    };
    window.addEventListener('keydown', escape);
    return () => window.removeEventListener('keydown', escape);
  }, [onClose]);
  return (
    <aside className={classes('side-panel', wide && 'wide', flush && 'flush')} aria-labelledby={id}>
      <header className="overlay-header">
        <div className="row nowrap grow">
          <Stepper />
          <h2 id={id} ref={heading} tabIndex={-1} className="truncate" title={title}>{title}</h2>
          {status}
        </div>
        {actions && <div className="row">{actions}</div>}
        <Button variant="ghost" icon={closeIcon} label="Close panel" onClick={onClose} />
      </header>
      <div className="overlay-body" tabIndex={flush ? undefined : 0}><PartialResults />{children}</div>
    </aside>
  );
}
