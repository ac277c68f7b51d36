import { classes } from './classes';

// Draws an imported icon in the colour of the text. It is decoration, so its meaning must also be given as text.
export function Icon({ icon, className }: { icon: string; className?: string }): JSX.Element {
  const mask = `url(${JSON.stringify(icon)})`;
  return <span className={classes('icon', className)} aria-hidden style={{ maskImage: mask, WebkitMaskImage: mask }} />;
}
