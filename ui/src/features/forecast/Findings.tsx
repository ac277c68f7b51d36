// A replay's report: the differences, and what the replay does not know.
import { Fragment } from 'react';
import { allOf, term } from '../../api';
import { Badge, Notice, Time, Tone } from '../../design';
import { link, money, percent, plural, sentence } from '../../lib';
import { Affected, Difference, Report } from './replay';

const TONES: Record<Difference['effect'], Tone> = {
  refused: 'bad', shortened: 'warn', admitted: 'good', exceeded: 'warn', moved: 'accent', repriced: 'accent',
};

const Name = ({ of }: { of?: string }): JSX.Element => (of ? <strong>{of}</strong> : <>(hidden)</>);

function costs(was: string, low: string, high: string, unpriced: number): string {
  const isRange = money(low) !== money(high);
  const change = Number(high) / Number(was) - 1;
  const share = Number.isFinite(change) && change !== 0
    ? ` (${isRange ? 'at worst ' : ''}${percent(Math.abs(change))} ${change > 0 ? 'more' : 'less'})` : '';
  const is = isRange ? `${money(low)} to ${money(high)}` : money(high);
  const text = was === high && !isRange ? `${is}, as before` : `${is} instead of ${money(was)}${share}`;
  return unpriced > 0 ? `${text}, without the unknown cost of ${plural(unpriced, 'request')}` : text;
}

const keysOf = ({ keys, key_names: names }: Affected): string =>
  `${plural(keys, 'key')} (${names.join(', ')}${keys > names.length ? ', …' : ''})`;

// The links open another tab, so that the unsaved change stays in this one.
function Users({ of: { users, user_names: names, filter, first } }: { of: Affected }): JSX.Element {
  const requests = (text: string, more?: string): JSX.Element =>
    <a href={link(['requests'], { since: first, filter: allOf(filter, more) })} target="_blank" rel="noreferrer">{text}</a>;
  return (
    <span className="forecast-users small">
      {users > 0 && `Affects ${plural(users, 'user')}: `}
      {names.map((name, i) => <Fragment key={name}>{i > 0 && ', '}{requests(name, term('user', name))}</Fragment>)}
      {users > 0 && (users > names.length ? ', … ' : '. ')}
      {filter !== '' && requests('View requests')}
    </span>
  );
}

function Effect({ of: d }: { of: Difference }): JSX.Element {
  const about = d.estimate ? 'about ' : '';
  const requests = plural(d.requests, 'request');
  const cost = d.unpriced === d.requests
    ? 'an amount that cannot be compared, because a price is missing'
    : about + costs(d.present_usd, d.proposed_usd_low, d.proposed_usd_high, d.unpriced);
  if (d.effect === 'repriced') return <>would have served {requests} for {cost}.</>;
  if (d.effect === 'moved') {
    return <>would have moved {requests} ({percent(d.requests / (d.of ?? 1))}) to <Name of={d.to} />, for {cost}.</>;
  }
  if (d.effect === 'shortened') return <>would have shortened {about}{plural(d.requests, 'response')} of {keysOf(d)}.</>;
  if (d.cause === 'access' && d.kind !== 'key') {
    const verb = d.effect === 'refused' ? 'would fail' : 'would no longer fail';
    return <>{verb} {requests} of {keysOf(d)} for <Name of={d.model} />: <code>{d.code}</code></>;
  }
  if (d.cause === 'access') {
    const verb = d.effect === 'refused' ? 'loses' : 'gains';
    return <>{verb} <Name of={d.model} />, which it requested {plural(d.requests, 'time')}: <code>{d.code}</code></>;
  }
  const refusedBy = d.effect === 'refused' && d.cause;
  return (
    <>
      would have {d.effect === 'exceeded' ? 'been exceeded by' : d.effect} {about}{plural(d.requests, 'more request')}
      {' '}of {keysOf(d)}, first on <Time at={d.first} />.
      {refusedBy === 'limit' && ' Clients that retry may be delayed instead, which saves nothing.'}
      {refusedBy === 'budget' && d.code !== 'budget_exceeded'
        && ' Their cost has no known bound, so a higher limit does not help.'}
    </>
  );
}

function Differences({ report }: { report: Report }): JSX.Element {
  const { differences, more_differences: more, newly_refused: refused, present, proposed } = report;
  if (differences.length === 0) {
    return report.unknown.length > 0
      ? <p>No difference was found where the effect can be predicted.</p>
      : <p>No difference for any of the replayed requests.</p>;
  }
  return (
    <ul className="forecast-lines">
      <li>
        <Badge>Total</Badge>
        <span>
          {refused > 0 && `${plural(refused, 'request')} newly refused. `}
          {proposed.unpriced > present.unpriced
            ? 'The cost is unknown, because a price is missing.'
            : `About ${costs(present.usd, proposed.usd_low, proposed.usd_high, present.unpriced)}.`}
        </span>
      </li>
      {differences.map((d, i) => (
        <li key={i}>
          <Badge state tone={TONES[d.effect]}>{d.effect}</Badge>
          <span>{sentence(d.kind)} <Name of={d.name} /> <Effect of={d} /><Users of={d} /></span>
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
  const unknown = report.unknown.map(({ message }) => message).join('; ');
  const covered = `Replayed ${plural(replayed, 'request')}. The records cover ${percent(coverage.share)} of the period.`;
  return (
    <>
      {replayed > 0 && unknown !== '' && <Notice tone="warn">The effect is partly unknown: {unknown}.</Notice>}
      {report.running_out?.map(({ name, accounts, exhausted_at: at }, i) => (
        <Notice key={i} tone="warn">
          Budget <Name of={name} /> would run out on about <Time at={at} />
          {accounts > 1 && `, for the first of ${plural(accounts, 'value')}`}.
        </Notice>
      ))}
      {replayed > 0 ? <Differences report={report} /> : <p>The effect is unknown: there are no requests to replay.</p>}
      {unjudged.length > 0 && <p className="text-warn">Not predicted: {unjudged.join('; ')}.</p>}
      {report.unknown_requests.map((group) => (
        <p key={group.message}>
          <span className="text-warn">Not predicted: {plural(group.requests, 'request')} of {keysOf(group)}.</span>
          {' '}{group.message}<Users of={group} />
        </p>
      ))}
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
