// Keeps a canvas drawn. Chart.js is a separate download, and drawing is slow, so the figures of a screen come first.
import { RefObject, useEffect, useRef, useState } from 'react';
import { createDownload, useDownload, useStable, useStore } from '../../lib';
import { theme } from '../../lib/theme';
import type { Drawing, Plot } from './drawing';

const chartLibrary = createDownload(() => import('./drawing'));

export interface Result { drawing?: Drawing; isPending: boolean; failure?: string }

// Without a plot, nothing is drawn.
export function useDrawing(canvas: RefObject<HTMLCanvasElement>, plot: Plot | null): Result {
  const { module, failure } = useDownload(chartLibrary);
  const drawing = useRef<Drawing>();
  const [drawn, setDrawn] = useState<string>();
  // It depends on the content, and not on the identity of the arrays.
  const content = JSON.stringify([plot, useStore(theme)]);
  const stablePlot = useStable(plot, content);
  useEffect(() => {
    if (!module || !stablePlot) return undefined;
    const draw = (): void => {
      if (!canvas.current) return;
      drawing.current = module.draw(canvas.current, drawing.current, stablePlot);
      setDrawn(content);
    };
    // Each chart gets a task of its own after the next frame.
    let timer = 0;
    const frame = requestAnimationFrame(() => { timer = window.setTimeout(draw); });
    return () => {
      cancelAnimationFrame(frame);
      clearTimeout(timer);
    };
  }, [module, canvas, stablePlot, content]);
  useEffect(() => {
    const redraw = (): void => drawing.current?.update();
    document.fonts.addEventListener('loadingdone', redraw);
    return () => {
      document.fonts.removeEventListener('loadingdone', redraw);
      drawing.current?.destroy();
      drawing.current = undefined;
    };
  }, []);
  return { drawing: drawing.current, isPending: plot !== null && !failure && drawn !== content, failure };
}
