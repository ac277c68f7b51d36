import check from 'icons/check2.svg';
import copy from 'icons/clipboard.svg';
import { ButtonHTMLAttributes, MouseEvent, ReactNode, useEffect, useState } from 'react';
import { messageOf } from '../api';
import { classes } from './classes';
import { Icon } from './Icon';
import { toast } from './overlay/Toasts';

export interface ButtonProps extends Omit<ButtonHTMLAttributes<HTMLButtonElement>, 'onClick'> {
  variant?: 'primary' | 'danger' | 'ghost';
  small?: boolean;
  icon?: string;
  // The accessible name and tooltip, for a button without text or with ambiguous text.
  label?: string;
  // Makes it a link that looks like a button.
  href?: string;
  busy?: boolean;
  // It has taken the place of a button that was just clicked, so it ignores the second half of a double click.
  isNew?: boolean;
  // While a returned promise is pending, the button ignores clicks. A rejection is shown as a toast.
  onClick?(event: MouseEvent): unknown;
  children?: ReactNode;
}

const DOUBLE_CLICK_MS = 500;

function useHasJustAppeared(isNew = false): boolean {
  const [hasSettled, setSettled] = useState(false);
  useEffect(() => {
    if (!isNew) return undefined;
    const timer = setTimeout(() => setSettled(true), DOUBLE_CLICK_MS);
    return () => {
      clearTimeout(timer);
      setSettled(false);
    };
  }, [isNew]);
  return isNew && !hasSettled;
}

export function Button(props: ButtonProps): JSX.Element {
  const { variant, small, icon, label, href, busy, isNew, onClick, children, className, ...rest } = props;
  const [pending, setPending] = useState(false);
  const isBusy = busy === true || pending;
  const isEarly = useHasJustAppeared(isNew);
  const click = (event: MouseEvent): void => {
    // A key press has no click count.
    if (isBusy || (isEarly && event.detail > 0)) {
      event.preventDefault();
      return;
    }
    const result = onClick?.(event);
    if (!(result instanceof Promise)) return;
    setPending(true);
    result.catch((error: unknown) => toast(messageOf(error), 'bad')).finally(() => setPending(false));
  };
  const common = {
    'className': classes('button', variant, small && 'compact', children === undefined && 'icon-only', className),
    'aria-label': label,
    'title': label,
    'onClick': click,
  };
  const content = <>{isBusy ? <span className="spinner" /> : icon && <Icon icon={icon} />}{children}</>;
  if (href !== undefined) return <a {...common} href={href}>{content}</a>;
  return <button type="button" {...common} aria-disabled={isBusy || isEarly || undefined} {...rest}>{content}</button>;
}

// The Clipboard API exists only on HTTPS and localhost, and an admin listener often has neither.
export async function writeClipboard(text: string, near: Element): Promise<void> {
  if (window.isSecureContext) return navigator.clipboard.writeText(text);
  const area = Object.assign(document.createElement('textarea'), { value: text, className: 'visually-hidden' });
  near.after(area);
  area.select();
  const copied = document.execCommand('copy');
  area.remove();
  if (!copied) throw new Error('The browser did not allow copying. Select the text and copy it yourself.');
  return undefined;
}

export function CopyButton({ text, label = 'Copy' }: { text: string; label?: string }): JSX.Element {
  const [copied, setCopied] = useState(false);
  const click = async (event: MouseEvent): Promise<void> => {
    await writeClipboard(text, event.currentTarget);
    setCopied(true);
    setTimeout(() => setCopied(false), 1500);
  };
  return (
    <Button variant="ghost" small icon={copied ? check : copy} label={copied ? 'Copied' : label} onClick={click} />
  );
}
