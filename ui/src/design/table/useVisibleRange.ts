import { RefObject, useLayoutEffect, useState } from 'react';

// Rows are rendered in whole steps, so that most scroll events change nothing.
const STEP = 5;

// Returns the range of equally high rows to render in a scrolling element, with a margin on both sides.
export function useVisibleRange(scroller: RefObject<HTMLElement>, rows: number, rowHeight: number): [number, number] {
  const [view, setView] = useState({ first: 0, size: 15 });
  useLayoutEffect(() => {
    const element = scroller.current;
    if (!element) return undefined;
    const measure = (): void => {
      const first = Math.floor(element.scrollTop / rowHeight / STEP) * STEP;
      const size = Math.ceil(element.clientHeight / rowHeight);
      setView((old) => (old.first === first && old.size === size ? old : { first, size }));
    };
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    element.addEventListener('scroll', measure, { passive: true });
    return () => {
      observer.disconnect();
      element.removeEventListener('scroll', measure);
    };
  }, [scroller, rowHeight]);
  const end = Math.min(rows, view.first + view.size + 2 * STEP);
  return [Math.max(0, Math.min(view.first, end - view.size) - STEP), end];
}
