import { ReactNode, useState } from 'react';

export interface FoldProps { summary: ReactNode; open?: boolean; className?: string; children: ReactNode }

// A disclosure whose content is rendered only while it is open.
export function Fold({ summary, open = false, className, children }: FoldProps): JSX.Element {
  const [isOpen, setOpen] = useState(open);
  return (
    <details className={className} open={isOpen}
      onToggle={({ target, currentTarget }) => target === currentTarget && setOpen(currentTarget.open)}>
      <summary>{summary}</summary>
      {isOpen && children}
    </details>
  );
}
