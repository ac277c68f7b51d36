import more from 'icons/three-dots.svg';
import { KeyboardEvent, ReactNode, useEffect, useLayoutEffect, useRef, useState } from 'react';
import { messageOf } from '../../api';
import { Button, ButtonProps } from '../Button';
import { classes } from '../classes';
import { Icon } from '../Icon';
import { toast } from './Toasts';

const MARGIN = 8;

// Places the box below its button, or above it if there is more room. It is fixed, so no ancestor clips it.
function position(box: HTMLElement, anchor: DOMRect): void {
  const below = innerHeight - anchor.bottom - MARGIN;
  const flip = box.scrollHeight > below && anchor.top > below;
  box.style.maxHeight = `${(flip ? anchor.top - MARGIN : below) - 4}px`;
  box.style.top = `${flip ? anchor.top - box.offsetHeight - 4 : anchor.bottom + 4}px`;
  box.style.left = `${Math.max(MARGIN, anchor.right - box.offsetWidth)}px`;
}

export interface PopoverProps {
  button: ButtonProps;
  label: string;
  children(close: () => void): ReactNode;
}

// A button that opens a small box of controls.
export function Popover({ button, label, children }: PopoverProps): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const root = useRef<HTMLSpanElement>(null);
  const box = useRef<HTMLDivElement>(null);
  const close = (): void => {
    setOpen(false);
    root.current?.querySelector('button')?.focus();
  };
  useLayoutEffect(() => {
    if (box.current && root.current) position(box.current, root.current.getBoundingClientRect());
  });
  useEffect(() => {
    if (!isOpen) return undefined;
    const leave = (event: Event): void => {
      if (!(event.target instanceof Node && root.current?.contains(event.target))) setOpen(false);
    };
    const events = ['pointerdown', 'focusin', 'wheel'];
    for (const name of events) window.addEventListener(name, leave, true);
    return () => { for (const name of events) window.removeEventListener(name, leave, true); };
  }, [isOpen]);
  const escape = (event: KeyboardEvent): void => {
    if (event.key !== 'Escape' || !isOpen) return;
    event.preventDefault();
    close();
  };
  return (
    <span ref={root} className="popover-root" onKeyDown={escape}>
      <Button {...button} aria-expanded={isOpen} onClick={() => setOpen(!isOpen)} />
      {isOpen && <div ref={box} className="popover" role="group" aria-label={label}>{children(close)}</div>}
    </span>
  );
}

export interface MenuItem { label: string; icon?: string; danger?: boolean; run(): unknown }

export interface MenuProps { label: string; items: (MenuItem | false | undefined)[]; button?: ButtonProps }

// The actions that do not deserve a button of their own. It renders nothing if there are none.
export function Menu({ label, items, button }: MenuProps): JSX.Element | null {
  const [busy, setBusy] = useState(false);
  const shown = items.filter((item): item is MenuItem => Boolean(item));
  if (shown.length === 0) return null;
  const choose = (item: MenuItem, close: () => void): void => {
    close();
    const result = item.run();
    if (!(result instanceof Promise)) return;
    setBusy(true);
    result.catch((error: unknown) => toast(messageOf(error), 'bad')).finally(() => setBusy(false));
  };
  return (
    <Popover label={label} button={{ ...button ?? { icon: more, label, variant: 'ghost', small: true }, busy }}>
      {(close) => shown.map((item) => (
        <button key={item.label} type="button" className={classes('menu-item', item.danger && 'text-bad')}
          onClick={() => choose(item, close)}>
          {item.icon && <Icon icon={item.icon} />}{item.label}
        </button>
      ))}
    </Popover>
  );
}
