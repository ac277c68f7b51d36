// A short outage is a sliver in a week's chart, the more so because requests avoid a failing provider.
import { term, useGroups } from '../../../api';
import { Button, Card, Caveats } from '../../../design';
import { iso, linkHere, percent, resolvePeriod, time } from '../../../lib';
import { causesOf, causesQuery } from './Causes';
import { Counted, narrow, queryOf, REFRESH, Selection } from './selection';
import { FAILING_SHARE, findOutages, MINUTE, Outage } from './timeline';

const MOST_MINUTES = 3000;
const MOST_SHOWN = 8;
const CONTEXT = 10 * MINUTE;

function OutageItem({ outage: { model, from, to }, attempts }: { outage: Outage; attempts: Selection }): JSX.Element {
  const span = resolvePeriod(iso(from), iso(to), attempts.period.zone);
  const period = { ...span, params: { ...attempts.period.params, ...span.params } };
  const failed = narrow({ ...attempts, period }, term('model_served', model), 'error=true');
  const found = useGroups(causesQuery(failed), REFRESH);
  const causes = found.data && causesOf(found.data.groups);
  const end = to > Date.now() ? 'now' : time(to, time(from, 'date') === time(to, 'date') ? 'clock' : 'minute');
  const around = { since: iso(from - CONTEXT), until: iso(to + CONTEXT) };
  return (
    <li className="row" aria-busy={!causes && !found.error}>
      <strong>{time(from)} – {end}</strong>
      <span className="grow">
        {causes?.[0] && (
          <>
            <Counted n={causes.reduce((sum, cause) => sum + cause.n, 0)} of={failed} /> attempts failed
            {model && ` at ${model}`}.
            Main cause: {causes[0].title}.
          </>
        )}
      </span>
      {around.since !== attempts.period.since && <Button small href={linkHere(around)}>Examine</Button>}
    </li>
  );
}

export function Outages({ attempts }: { attempts: Selection }): JSX.Element {
  const worst = useGroups({
    ...queryOf(attempts), bucket: 'minute', group: ['model'], measures: ['count', 'sum(error)', 'avg(error)'],
    sort: ['-avg(error)'], limit: MOST_MINUTES,
  }, { every: 60_000 });
  const groups = worst.data?.groups ?? [];
  const outages = findOutages(groups.map((group) => ({
    model: String(group.model ?? ''), at: Number(group.time_us) / 1000,
    attempts: Number(group.count), failures: Number(group['sum(error)']),
  })));
  if (outages.length === 0) return <Caveats of={{ error: worst.error }} />;
  const hasMore = outages.length > MOST_SHOWN || Number(groups[MOST_MINUTES - 1]?.['avg(error)']) >= FAILING_SHARE;
  const about = `Times when at least ${percent(FAILING_SHARE)} of a model’s attempts failed.`;
  return (
    <Card title="Outages" description={hasMore ? `${about} These are the longest; a shorter period shows the others.` : about}>
      <ul className="finding-list">
        {outages.slice(0, MOST_SHOWN).sort((a, b) => b.from - a.from)
          .map((outage) => <OutageItem key={`${outage.from} ${outage.model}`} outage={outage} attempts={attempts} />)}
      </ul>
    </Card>
  );
}
