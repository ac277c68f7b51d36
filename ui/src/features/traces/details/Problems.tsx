// What went wrong with a record, or nearly did: its error, exceptions, targets and guardrail findings.
import { Badge, Code, Notice, Tone } from '../../../design';
import { causeOf, duration, sentence } from '../../../lib';
import { linkTo } from '../badges';
import { errorText, exceptionsOf, isError } from '../record';
import { Finding, Row, Target } from '../types';

const MOST_EXCEPTIONS = 5;

function ErrorNotice({ row }: { row: Row }): JSX.Element {
  const last = row.targets?.[row.targets.length - 1];
  const quoted = last?.message ? last : undefined;
  const isLevel = row.code === 'error' || row.code === 'warning';
  const own = isLevel ? exceptionsOf(row)[0]?.type || sentence(row.code) : causeOf(row.code);
  const title = quoted ? `${quoted.target.replace(/\/.*/, '')} returned ${Number(quoted.status) >= 300 ? quoted.status : 'an error'}` : own;
  const text = errorText(row);
  return (
    <Notice tone={isError(row) ? 'bad' : 'warn'}>
      <strong>{title}</strong>
      {text !== row.code && <p className="error-text">{text.slice(0, 4000)}</p>}
      {row.budget && <p>Budget: {linkTo('budgets', row.budget)}</p>}
    </Notice>
  );
}

const OUTCOMES: Record<Target['outcome'], Tone> = { skipped: 'neutral', raced: 'warn', failed: 'bad', served: 'good' };

function TargetItem({ of: { target, outcome, status, code, why, message, end_us } }: { of: Target }): JSX.Element {
  const text = message ?? (why ? sentence(why) : code && causeOf(code));
  return (
    <li>
      <div className="row">
        <strong className="truncate">{target}</strong>
        <Badge state tone={OUTCOMES[outcome]}>{outcome}{status ? `: ${status}` : ''}</Badge>
        <span className="grow" />
        {outcome !== 'skipped' && <span className="muted figure">after {duration(end_us)}</span>}
      </div>
      {text && <p className="error-text muted">{text}</p>}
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
  const { targets = [] } = row;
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
      {targets.length > 1 && (
        <section className="stack tight" aria-label="Targets">
          <h3>Targets</h3>
          <ol className="entries">{targets.map((one, i) => <TargetItem key={i} of={one} />)}</ol>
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
