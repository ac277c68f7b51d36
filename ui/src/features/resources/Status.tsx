// Shows the status that the server gives a key, team, provider, model, webhook or evaluator.
import { Resource, Status } from '../../api';
import { Badge, Column, Notice, Tone } from '../../design';
import { sentence } from '../../lib';

// Any other state needs no attention, and is shown as it is.
const STATES: Record<string, [Tone, string?]> = {
  'ok': ['good'],
  'active': ['good'],
  'refusing': ['bad'],
  'blocked': ['bad'],
  'failing': ['bad'],
  'incident': ['bad'],
  'silent': ['bad'],
  'degraded': ['bad'],
  'down': ['bad'],
  'open': ['bad', 'circuit breaker open'],
  'probing': ['bad', 'failing, being retried'],
  'drill': ['warn'],
  'retired': ['warn'],
  'recovering': ['warn'],
  'paused': ['warn', 'cooling down'],
  'failing here': ['warn', 'failing on this node'],
  'idle': ['neutral', 'no recent calls'],
};

export const withStatus = (kind: string, path: string): string =>
  (['key', 'provider', 'webhook', 'evaluator'].includes(kind) ? `${path}?status=true` : path);

export function StatusBadge({ of }: { of?: Status }): JSX.Element | null {
  if (!of) return null;
  const [tone, text = of.state] = STATES[of.state] ?? [];
  return <Badge state tone={tone} title={of.reason && sentence(of.reason)}>{text}</Badge>;
}

export const StatusNotice = ({ of }: { of?: Status }): JSX.Element | null =>
  (of?.reason ? <Notice tone={STATES[of.state]?.[0]}>{sentence(of.reason)}.</Notice> : null);

export const statusColumn = <S, >(width = 100): Column<Resource<S>> =>
  ({ id: 'state', title: 'Status', width, value: (r) => r.status?.state, cell: (r) => <StatusBadge of={r.status} /> });
