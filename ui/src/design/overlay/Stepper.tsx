// Moves a side panel to the previous or next row of the table that opened it.
import down from 'icons/chevron-down.svg';
import up from 'icons/chevron-up.svg';
import { createContext, useContext, useEffect } from 'react';
import { navigate } from '../../lib';
import { Button } from '../Button';

// The links of the rows around the open one.
export const Neighbors = createContext<{ previous?: string; next?: string } | undefined>(undefined);

function go(href: string | undefined): void {
  if (href !== undefined) navigate(href, { replace: true });
}

export function Stepper(): JSX.Element | null {
  const neighbors = useContext(Neighbors);
  const { previous, next } = neighbors ?? {};
  useEffect(() => {
    const step = (event: KeyboardEvent): void => {
      const isTyping = (event.target as Element).closest('input, textarea, select, dialog, .popover');
      if (!isTyping && !event.ctrlKey && !event.metaKey && !event.altKey) go({ k: previous, j: next }[event.key]);
    };
    window.addEventListener('keydown', step);
    return () => window.removeEventListener('keydown', step);
  }, [previous, next]);
  if (!neighbors) return null;
  return (
    <span className="stepper">
      <Button small icon={up} label="Previous row (K)" disabled={!previous} onClick={() => go(previous)} />
      <Button small icon={down} label="Next row (J)" disabled={!next} onClick={() => go(next)} />
    </span>
  );
}
