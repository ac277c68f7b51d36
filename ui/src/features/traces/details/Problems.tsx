// What went wrong with a record, or nearly did: its error, exceptions, attempts and guardrail findings.
import { Badge, Code, Notice } from '../../../design';
import { causeOf, duration, plural, sentence } from '../../../lib';
import { linkTo } from '../badges';
import { Attempt, attemptsOf, errorText, exceptionsOf, isError } from '../record';
import { Finding, Row } from '../types';

const MOST_EXCEPTIONS = 5;

function ErrorNotice({ row }: { row: Row }): JSX.Element {
  const last = row.failures?.[row.failures.length - 1];
  const quoted = last?.message && last.attempt === row.attempts ? last : undefined;
  const isLevel = row.code === 'error' || row.code === 'warning';
  const own = isLevel ? exceptionsOf(row)[0]?.type || sentence(row.code) : causeOf(row.code);
  const title = quoted ? `${quoted.provider} returned ${quoted.status >= 300 ? quoted.status : 'an error'}` : own;
  const text = errorText(row);
  return (
    <Notice tone={isError(row) ? 'bad' : 'warn'}>
      <strong>{title}</strong>
      {text !== row.code && <p className="error-text">{text.slice(0, 4000)}</p>}
      {row.budget && <p>Budget: {linkTo('budgets', row.budget)}</p>}
    </Notice>
  );
}

function AttemptItem({ attempt, row }: { attempt: Attempt; row: Row }): JSX.Element {
  const { number, target, took_us, failure } = attempt;
  const cause = failure && (failure.status >= 300 ? failure.status : failure.code || 'Failed');
  const outcome = isError(row) ? <Badge>{row.code}</Badge> : <Badge tone="good">{row.status}</Badge>;
  return (
    <li>
      <div className="row nowrap">
        <span className="muted figure">{number}</span>
        <strong className="truncate">{target}</strong>
        {cause ? <Badge tone="bad">{cause}</Badge> : outcome}
        <span className="grow" />
        <span className="muted figure">{duration(took_us)}</span>
      </div>
      {failure && <p className="error-text muted">{failure.message ?? sentence(failure.reason)}</p>}
    </li>
  );
}

const ACTIONS = new Map([
  ['block', <Badge key="block" tone="bad">Blocked</Badge>],
  ['redact', <Badge key="redact" tone="warn">Redacted</Badge>],
]);

function FindingItem({ finding }: { finding: Finding }): JSX.Element {
  return (
    <li className="row">
      {ACTIONS.get(finding.action) ?? <Badge>Logged</Badge>}
      <strong>{finding.what}{finding.count > 1 && ` ×${finding.count}`}</strong>
      <span className="muted grow">in the {finding.in}{finding.where && <>, at <code>{finding.where}</code></>}</span>
      <span className="muted">{finding.guardrail}</span>
    </li>
  );
}

export function Problems({ row }: { row: Row }): JSX.Element {
  const attempts = attemptsOf(row);
  return (
    <>
      {(isError(row) || row.code !== '') && <ErrorNotice row={row} />}
      {exceptionsOf(row).slice(-MOST_EXCEPTIONS).map(({ type, message, stack }, i) => (
        <section key={i} className="stack tight" aria-label="Exception">
          <h3>Exception</h3>
          <Code label="stack trace"
            text={stack.includes(message) && stack.includes(type) ? stack : `${type}: ${message}\n\n${stack}`.trim()} />
        </section>
      ))}
      {attempts.length > 1 && (
        <section className="stack tight" aria-label="Attempts">
          <h3>{plural(attempts.length, 'attempt')}</h3>
          <ol className="entries">{attempts.map((one) => <AttemptItem key={one.number} attempt={one} row={row} />)}</ol>
        </section>
      )}
      {row.findings && (
        <section className="stack tight" aria-label="Guardrail findings">
          <h3>Guardrail findings</h3>
          <ul className="entries">{row.findings.map((finding, i) => <FindingItem key={i} finding={finding} />)}</ul>
        </section>
      )}
    </>
  );
}
