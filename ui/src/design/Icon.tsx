import { memo } from 'react';
import { classes } from './classes';

// Bootstrap Icons consist of paths on a grid of 16. As an image, each would cost the browser a document of its own.
function pathsOf(svg: string): JSX.Element[] {
  return Array.from(svg.matchAll(/<path [^>]*>/g), ([tag = ''], i) =>
    <path key={i} d={/ d="([^"]*)"/.exec(tag)?.[1]} fillRule={tag.includes('evenodd') ? 'evenodd' : undefined} />);
}

// Draws an imported icon in the colour of the text. It is decoration, so its meaning must also be given as text.
export const Icon = memo(({ icon, className }: { icon: string; className?: string }) =>
  <svg className={classes('icon', className)} viewBox="0 0 16 16" aria-hidden>{pathsOf(icon)}</svg>);
