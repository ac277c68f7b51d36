// The keyboard handling and list of a combobox, as in the ARIA pattern.
import { InputHTMLAttributes, KeyboardEvent, ReactNode, useEffect, useId, useState } from 'react';

export interface Suggestion { label: ReactNode; note?: string; choose(): void }

export interface Combobox {
  input: Pick<InputHTMLAttributes<HTMLInputElement>,
    'role' | 'aria-expanded' | 'aria-controls' | 'aria-activedescendant'>;
  // Returns whether the key was used.
  onKeyDown(event: KeyboardEvent): boolean;
  list: JSX.Element;
}

// `initial` is the suggestion that Enter chooses after `text` has changed, or -1 for none.
export function useCombobox(text: string, suggestions: Suggestion[], initial = -1): Combobox {
  const id = useId();
  const [moved, setMoved] = useState({ text, index: initial });
  const active = Math.min(moved.text === text ? moved.index : initial, suggestions.length - 1);
  useEffect(() => { document.getElementById(`${id}-${active}`)?.scrollIntoView({ block: 'nearest' }); }, [id, active]);

  const onKeyDown = (event: KeyboardEvent): boolean => {
    const n = suggestions.length;
    if (event.nativeEvent.isComposing) return true;
    if (event.key === 'ArrowDown' && n > 0) setMoved({ text, index: (active + 1) % n });
    else if (event.key === 'ArrowUp' && n > 0) setMoved({ text, index: (Math.max(active, 0) + n - 1) % n });
    else if (event.key === 'Enter' && active >= 0) suggestions[active]?.choose();
    else return false;
    event.preventDefault();
    return true;
  };
  // Without `tabIndex`, Tab would move to a list that scrolls, and the focus would be lost as it closes.
  const list = (
    <div id={id} className="suggestions" role="listbox" aria-label="Suggestions" hidden={suggestions.length === 0}
      tabIndex={-1} onMouseDown={(event) => event.preventDefault()}>
      {suggestions.map(({ label, note, choose }, i) => (
        <div key={i} id={`${id}-${i}`} className="menu-item" role="option" aria-selected={i === active}
          onClick={choose}>
          <span className="grow truncate">{label}</span>
          <span className="muted small">{note}</span>
        </div>
      ))}
    </div>
  );
  const input = {
    'role': 'combobox',
    'aria-expanded': suggestions.length > 0,
    'aria-controls': id,
    'aria-activedescendant': active >= 0 ? `${id}-${active}` : undefined,
  };
  return { input, onKeyDown, list };
}

// Returns the value once it has stayed the same for a moment, so that typing does not send a query for each key.
export function useSettled<T>(value: T, ms = 150): T {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), ms);
    return () => clearTimeout(timer);
  }, [value, ms]);
  return settled;
}
