// What to change, ranked by what that would have saved.
import { ReactNode } from 'react';
import { Money, Precision } from '../../design';
import { decimalsOf } from '../../lib';
import { Advice } from './parts';
import { useFirst } from './useFirst';
import './savings.css';

export interface Change {
  title: string;
  href?: string;
  fix: ReactNode;
  usd: string;
  isUnpriced?: boolean;
  note: string;
}

export const changeOf = ({ finding, fix, saving_usd: usd }: Advice): Change => ({ title: finding, fix, usd, note: 'estimated saving' });

export const ABOUT_CHANGES = 'What each change would have saved. The amounts overlap, so do not add them.';

export function Changes({ changes, label = 'Changes' }: { changes: Change[]; label?: string }): JSX.Element {
  const [shown, more] = useFirst([...changes].sort((a, b) => Number(b.usd) - Number(a.usd)), 6);
  return (
    <Precision.Provider value={decimalsOf(changes.map(({ usd }) => usd))}>
      <ol className="savings-changes" aria-label={label}>
        {shown.map(({ title, href, fix, usd, isUnpriced, note }, i) => (
          <li key={i}>
            <div className="grow">
              <strong>{href ? <a href={href}>{title}</a> : title}</strong>
              <p className="muted">{fix}</p>
            </div>
            <div className="figure">
              <strong><Money value={usd} isUnpriced={isUnpriced} /></strong>
              <p className="muted">{note}</p>
            </div>
          </li>
        ))}
      </ol>
      {more}
    </Precision.Provider>
  );
}
