// When a provider's circuit breakers were open, from the cluster's events.
import { seesAll, useList } from '../../../api';
import { Badge, Card, Caveats, Column, Table, Time } from '../../../design';
import { duration, Period, sentence, time } from '../../../lib';
import { BreakerEvent, findOpenings, Opening } from './timeline';

const lengthOf = ({ from, to = Date.now() }: Opening): number | undefined => from && (to - from) * 1000;

const COLUMNS: Column<Opening>[] = [
  { id: 'model', title: 'Model', value: (o) => `${o.model ?? 'All models'}${o.region ? ` (region ${o.region})` : ''}` },
  { id: 'from', title: 'Opened', value: (o) => o.from, cell: (o) => (o.from ? <Time at={o.from} style="second" /> : 'Unknown') },
  {
    id: 'to', title: 'Closed', value: (o) => o.to,
    cell: (o) => (o.to ? <Time at={o.to} style="second" /> : <Badge state tone="bad">still open</Badge>),
  },
  { id: 'reason', title: 'Closed because', value: (o) => sentence(o.reason ?? '') },
  { id: 'length', title: 'Open for', numeric: true, value: lengthOf, cell: (o) => duration(lengthOf(o)) },
];

export interface BreakersProps { provider: string; period: Period; hasFailures: boolean }

export function Breakers({ provider, period, hasFailures }: BreakersProps): JSX.Element {
  const events = useList<BreakerEvent>(seesAll() ? 'events?follow=false' : null, { every: 30_000 });
  const rows = findOpenings(events.data ?? [], provider)
    .filter(({ from = 0, to = Infinity }) => to >= period.from && (period.until === undefined || from < period.to));
  const oldest = events.data?.[0];
  const gap = oldest && oldest.id !== '1' && Date.parse(oldest.at) > period.from
    ? ` Events before ${time(oldest.at)} are no longer kept.` : '';
  if (rows.length === 0 && !(gap && hasFailures)) return <Caveats of={events} />;
  return (
    <Card flush title="Circuit breaker openings" description={`While one is open, routes prefer their other targets.${gap}`}>
      <Table label="Openings" columns={COLUMNS} rows={rows} rowKey={(o) => o.id} defaultSort="-from" />
    </Card>
  );
}
