import { ReactNode } from 'react';

// A line of labeled figures. Those without a value are left out.
export function Figures({ items }: { items: [label: string, value: ReactNode][] }): JSX.Element {
  return (
    <dl className="figures">
      {items.filter(([, value]) => Boolean(value)).map(([label, value]) => (
        <div key={label}><dt>{label}</dt><dd className="truncate">{value}</dd></div>
      ))}
    </dl>
  );
}
