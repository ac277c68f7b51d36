// What the list of runs and a run's tree both show of a child key.
import { apiPath, call, mayManage, mayOperate } from '../../api';
import { Badge, Meter, Money, openDialog } from '../../design';
import { count, NONE, plural } from '../../lib';
import { ChildKey } from './tree';
import './runs.css';

// An ended key leaves the cluster's state, so only its requests are left.
export function statusOf(key?: ChildKey): 'Active' | 'Used up' | 'Ended' {
  if (key?.status !== 'active') return 'Ended';
  return Number(key.remaining) > 0 ? 'Active' : 'Used up';
}

const TONES = { 'Active': 'good', 'Used up': 'bad', 'Ended': 'neutral' } as const;

export const Status = ({ of }: { of?: ChildKey }): JSX.Element =>
  <Badge tone={TONES[statusOf(of)]}>{statusOf(of)}</Badge>;

export function Allowance({ name, spent, amount }: { name: string; spent: string; amount?: string }): JSX.Element {
  if (amount === undefined) return <span className="muted">{NONE}</span>;
  const share = Number(spent) / Number(amount);
  return (
    <span className="run-allowance">
      <Meter label={`Share of ${name} that is spent`} value={share}
        tone={share >= 0.8 ? 'warn' : 'accent'} />
      <Money value={amount} />
    </span>
  );
}

// Links to the failed requests, where their causes are.
export function Errors({ failed, href }: { failed: number; href: string }): JSX.Element {
  if (failed === 0) return <>0</>;
  return <a className="text-bad" href={href} aria-label={plural(failed, 'error')}>{count(failed)}</a>;
}

export const mayRevoke = (key?: ChildKey): key is ChildKey =>
  key?.status === 'active' && (mayOperate() || (key.team !== null && mayManage(key.team)));

export function revoke(key: ChildKey): void {
  const name = key.name ?? key.id;
  openDialog({
    title: `Revoke ${name}`,
    text: 'This key and all keys below it stop working. What they have not spent returns to the parent.',
    button: 'Revoke',
    danger: true,
    confirmWith: name,
    done: `${name} was revoked.`,
    run: () => call('DELETE', apiPath(['child-keys', key.id])),
  });
}
