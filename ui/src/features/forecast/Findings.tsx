// A replay's report: the differences, and what the replay does not know.
import { Badge, Notice, Time, Tone } from '../../design';
import { money, percent, plural, sentence } from '../../lib';
import { Difference, Report } from './replay';

const TONES: Record<Difference['effect'], Tone> = {
  refused: 'bad', admitted: 'good', exceeded: 'warn', moved: 'accent', repriced: 'accent',
};

const Name = ({ of }: { of?: string }): JSX.Element => (of ? <strong>{of}</strong> : <>(hidden)</>);

function costs(was: string, is: string, unpriced: number): string {
  const change = Number(is) / Number(was) - 1;
  const share = Number.isFinite(change) ? ` (${percent(Math.abs(change))} ${change > 0 ? 'more' : 'less'})` : '';
  const text = was === is ? `${money(is)}, as before` : `${money(is)} instead of ${money(was)}${share}`;
  return unpriced > 0 ? `${text}, without the unknown cost of ${plural(unpriced, 'request')}` : text;
}

function Effect({ of: d }: { of: Difference }): JSX.Element {
  const about = d.estimate ? 'about ' : '';
  const requests = plural(d.requests, 'request');
  const cost = d.unpriced === d.requests
    ? 'an amount that cannot be compared, because a price is missing'
    : about + costs(d.present_usd, d.proposed_usd, d.unpriced);
  if (d.effect === 'repriced') return <>would have served {requests} for {cost}.</>;
  if (d.effect === 'moved') {
    return <>would have moved {requests} ({percent(d.requests / (d.of ?? 1))}) to <Name of={d.to} />, for {cost}.</>;
  }
  if (d.cause === 'access') {
    const verb = d.effect === 'refused' ? 'loses' : 'gains';
    return <>{verb} <Name of={d.model} />, which it requested {plural(d.requests, 'time')}: <code>{d.code}</code></>;
  }
  const names = d.key_names.length > 0 && ` (${d.key_names.join(', ')}${d.keys > d.key_names.length ? ', …' : ''})`;
  return (
    <>
      would have {d.effect === 'exceeded' ? 'been exceeded by' : d.effect} {about}{plural(d.requests, 'more request')}
      {' '}of {plural(d.keys, 'key')}{names}, first on <Time at={d.first} />.
    </>
  );
}

function Differences({ report }: { report: Report }): JSX.Element {
  const { differences, more_differences: more, newly_refused: refused, present, proposed } = report;
  if (differences.length === 0) {
    return report.not_judged.length > 0
      ? <p>No difference was found, but some changes could not be judged.</p>
      : <p>No difference for any of the replayed requests.</p>;
  }
  return (
    <ul className="forecast-lines">
      <li>
        <Badge>Total</Badge>
        <span>
          {refused > 0 && `${plural(refused, 'request')} newly refused. `}
          About {costs(present.usd, proposed.usd, Math.max(present.unpriced, proposed.unpriced))}.
        </span>
      </li>
      {differences.map((d, i) => (
        <li key={i}>
          <Badge state tone={TONES[d.effect]}>{d.effect}</Badge>
          <span>{sentence(d.kind)} <Name of={d.name} /> <Effect of={d} /></span>
        </li>
      ))}
      {more > 0 && <li><span /><span>And {plural(more, 'more difference')}.</span></li>}
    </ul>
  );
}

export function Findings({ report }: { report: Report }): JSX.Element {
  const { coverage, present, notes } = report;
  const replayed = present.served + present.refused;
  const unjudged = report.not_judged
    .map(({ kind, name, fields }) => `${kind} ${name}${fields.length > 0 ? ` (${fields.join(', ')})` : ''}`);
  const covered = `Replayed ${plural(replayed, 'request')}. The records cover ${percent(coverage.share)} of the period.`;
  return (
    <>
      {coverage.partial && <Notice tone="warn">This forecast is incomplete.</Notice>}
      {replayed > 0 ? <Differences report={report} /> : <p>The effect is unknown: there are no requests to replay.</p>}
      {unjudged.length > 0 && <p className="text-warn">Not judged: {unjudged.join('; ')}.</p>}
      {replayed > 0 && <p className="muted small">{covered}</p>}
      {notes.length > 0 && (
        <details className="forecast-notes muted small" open={coverage.partial || replayed === 0}>
          <summary>Assumptions and limits ({notes.length})</summary>
          <ul>{notes.map(({ message }) => <li key={message}>{message}</li>)}</ul>
        </details>
      )}
    </>
  );
}
