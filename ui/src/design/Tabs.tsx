import { KeyboardEvent, ReactNode, useEffect, useRef } from 'react';

export interface Choice<V extends string> { value: V; label: ReactNode }

export interface TabsProps<V extends string> {
  label: string;
  options: readonly Choice<V>[];
  value: V;
  onChange(value: V): void;
}

function Choices<V extends string>(props: TabsProps<V> & { asTabs: boolean }): JSX.Element {
  const { label, options, value, onChange, asTabs } = props;
  const current = options.findIndex((option) => option.value === value);
  const list = useRef<HTMLDivElement>(null);
  // On a phone the options can be wider than the screen.
  useEffect(() => {
    const [all, chosen] = [list.current, list.current?.children[current]];
    if (!all || !chosen || current === 0) return;
    all.scrollLeft += Math.max(0, chosen.getBoundingClientRect().right - all.getBoundingClientRect().right);
  }, [current]);
  const move = (event: KeyboardEvent): void => {
    const to = { ArrowLeft: current - 1, ArrowRight: current + 1, Home: 0, End: -1 }[event.key];
    if (to === undefined) return;
    const index = (to + options.length) % options.length;
    event.preventDefault();
    event.currentTarget.querySelectorAll('button')[index]?.focus();
    onChange(options[index]?.value ?? value);
  };
  return (
    <div ref={list} className={asTabs ? 'tabs' : 'segmented'} role={asTabs ? 'tablist' : 'radiogroup'}
      aria-label={label} onKeyDown={move}>
      {options.map((option, i) => (
        <button key={option.value} type="button" role={asTabs ? 'tab' : 'radio'} onClick={() => onChange(option.value)}
          tabIndex={i === Math.max(0, current) ? 0 : -1}
          {...{ [asTabs ? 'aria-selected' : 'aria-checked']: i === current }}>
          {option.label}
        </button>
      ))}
    </div>
  );
}

// Switches between the parts of a page or panel.
export const Tabs = <V extends string>(props: TabsProps<V>): JSX.Element => <Choices {...props} asTabs />;

// Chooses one of a few options, such as what a chart is grouped by.
export const Segmented = <V extends string>(props: TabsProps<V>): JSX.Element => <Choices {...props} asTabs={false} />;
