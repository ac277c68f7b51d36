// A provider's incidents: what failed, since when, and where the traffic went.
import { seesAll, useList } from '../../../api';
import { Badge, Button, Card, Caveats, Notice } from '../../../design';
import { duration, Incident, iso, linkHere, Period, time } from '../../../lib';
import { MINUTE } from './timeline';

const MOST_SHOWN = 10;
const CONTEXT = 10 * MINUTE;
const ENDINGS: Record<string, string> = { recovered: 'Recovered', unused: 'Not tried since', deleted: 'Provider deleted' };

function PastIncident({ incident, period }: { incident: Incident; period: Period }): JSX.Element {
  const [from, to] = [Date.parse(incident.since), Date.parse(incident.until ?? '')];
  const end = time(to, time(from, 'date') === time(to, 'date') ? 'clock' : 'minute');
  const around = { since: iso(from - CONTEXT), until: iso(to + CONTEXT) };
  return (
    <li className="row">
      <strong>{time(from)} – {end}</strong>
      <span className="grow">{incident.description} It lasted {duration((to - from) * 1000)}.</span>
      <Badge state tone={incident.reason === 'recovered' ? 'good' : undefined}>{ENDINGS[incident.reason ?? '']}</Badge>
      {around.since !== period.since && <Button small href={linkHere(around)}>Show period</Button>}
    </li>
  );
}

// Open incidents are shown whatever the period.
export function Incidents({ provider, period }: { provider: string; period: Period }): JSX.Element {
  const incidents = useList<Incident>(seesAll() ? `incidents?all=true&provider=${encodeURIComponent(provider)}` : null, { every: 5000 });
  const past = incidents.data?.filter(({ state, since, until = '' }) => (
    state === 'closed' && Date.parse(until) >= period.from && (period.until === undefined || Date.parse(since) < period.to))) ?? [];
  const more = past.length > MOST_SHOWN ? ' These are the latest; an earlier period shows the others.' : '';
  return (
    <>
      <Caveats of={{ error: incidents.error }} />
      {incidents.data?.filter(({ state }) => state !== 'closed').map((incident) => (
        <Notice key={incident.incident} tone={incident.state === 'recovering' ? 'warn' : 'bad'}>
          <strong>{incident.state === 'recovering' ? 'Recovering from an incident that began' : 'Incident since'} {time(incident.since)}.</strong>
          {' '}{incident.description}
        </Notice>
      ))}
      {past.length > 0 && (
        <Card title="Past incidents" description={`Times when traffic avoided this provider, or one of its credentials.${more}`}>
          <ul className="finding-list">
            {past.slice(0, MOST_SHOWN).map((incident) => <PastIncident key={incident.incident} incident={incident} period={period} />)}
          </ul>
        </Card>
      )}
    </>
  );
}
