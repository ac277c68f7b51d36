// Messages, and the states of data that is loading, missing or incomplete.
import good from 'icons/check-circle.svg';
import bad from 'icons/exclamation-octagon.svg';
import warn from 'icons/exclamation-triangle.svg';
import inbox from 'icons/inbox.svg';
import info from 'icons/info-circle.svg';
import search from 'icons/search.svg';
import { ReactNode } from 'react';
import { Completeness, refreshAll, Remote, usePartialResult } from '../api';
import { Button } from './Button';
import { Tone } from './classes';
import { Icon } from './Icon';

const TONE_ICONS = { neutral: info, accent: info, good, warn, bad };

export function Notice(props: { tone?: Tone; action?: ReactNode; children: ReactNode }): JSX.Element {
  const { tone = 'accent', action, children } = props;
  return (
    <div className={`notice tone-${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
      <Icon icon={TONE_ICONS[tone]} />
      <div className="grow">{children}</div>
      {action}
    </div>
  );
}

export interface EmptyProps { title: string; icon?: string; action?: ReactNode; children?: ReactNode }

// Says what would be here, and how to get it.
export function Empty({ title, icon = inbox, action, children }: EmptyProps): JSX.Element {
  return (
    <div className="empty">
      <span className="empty-icon"><Icon icon={icon} /></span>
      <strong>{title}</strong>
      {children && <p className="muted">{children}</p>}
      {action && <div className="row">{action}</div>}
    </div>
  );
}

export function Loading(): JSX.Element {
  return <div className="loading" role="status" aria-busy><span className="spinner" />Loading…</div>;
}

// The one mark of figures that lack something.
export const PartialNotice = ({ children }: { children: ReactNode }): JSX.Element =>
  <Notice tone="warn"><strong>Partial.</strong> {children}</Notice>;

// Says so if any result that is loaded is partial. Every page and side panel has one.
export function PartialResults(): JSX.Element | null {
  const result = usePartialResult();
  if (!result) return null;
  const { missing = [], warning = 'Not everything could be read, so totals may be too low.' } = result;
  return <PartialNotice>{missing.length > 0 && `No records from ${missing.join(', ')}. `}{warning}</PartialNotice>;
}

// Reports that the data could not be loaded, is out of date, or hides some values.
export function Caveats({ of }: { of: Remote<unknown> }): JSX.Element | null {
  const { partial, merged, warning } = (of.data ?? {}) as Completeness;
  if (of.error?.status === 404 && of.data === undefined) {
    return <Empty icon={search} title="Not found">{of.error.message}</Empty>;
  }
  if (of.error) {
    const isFinal = of.error.status >= 400 && of.error.status < 429;
    return (
      <Notice tone={of.data === undefined ? 'bad' : 'warn'}
        action={!isFinal && <Button small onClick={refreshAll}>Try again</Button>}>
        {of.data !== undefined && 'This may be out of date. '}{of.error.message}
      </Notice>
    );
  }
  if (of.stale) {
    return (
      <Notice tone="warn">The cluster has no quorum. This is the node’s own copy, which may be out of date.</Notice>
    );
  }
  return merged && !partial ? <Notice tone="warn">{warning}</Notice> : null;
}

// Renders the data once it is there, and until then the loading or error state.
export function Loaded<T>({ of, children }: { of: Remote<T>; children(data: T): ReactNode }): JSX.Element {
  if (of.data === undefined && !of.error) return <Loading />;
  return <><Caveats of={of} />{of.data !== undefined && children(of.data)}</>;
}
