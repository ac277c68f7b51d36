// A provider's failures by their cause.
import { Group, Query, seesContent, term, useGroups, useItems } from '../../../api';
import { Card, Loaded } from '../../../design';
import { failureOf, sentence, time } from '../../../lib';
import { Counted, narrow, queryOf, REFRESH, Selection } from './selection';

interface Cause { filter: string; title: string; n: number; first: number; last: number }

// Vendors put IDs and delays in their messages, so grouping by the text would give a line for each attempt.
export const causesQuery = (failed: Selection): Query =>
  ({ ...queryOf(failed), group: ['code', 'status'], measures: ['count', 'min(start)', 'max(start)'] });

// An error status is the cause, and otherwise the code is. Returns the most frequent first.
export function causesOf(groups: Group[]): Cause[] {
  const causes = new Map<string, Cause>();
  for (const group of groups) {
    const [code, status] = [String(group.code ?? ''), Number(group.status ?? 0)];
    const filter = status >= 400 ? term('status', status) : `${term('code', code)} not status>=400`;
    const { n = 0, first = Infinity, last = 0 } = causes.get(filter) ?? {};
    causes.set(filter, {
      filter, title: failureOf(code, status), n: n + Number(group.count),
      first: Math.min(first, Number(group['min(start)']) / 1000), last: Math.max(last, Number(group['max(start)']) / 1000),
    });
  }
  return [...causes.values()].sort((a, b) => b.n - a.n);
}

function CauseItem({ cause, failed }: { cause: Cause; failed: Selection }): JSX.Element {
  const own = narrow(failed, cause.filter);
  // A probe's record lacks the provider's message.
  const query = { ...queryOf(narrow(own, 'not (name=internal not team=*)')), limit: 1 };
  const found = useItems<{ why?: string }>(seesContent() ? query : null, REFRESH).data;
  const latest = found && (found.items[0] ?? { why: 'Only health probes.' });
  const times = new Set([cause.first, cause.last].map((at) => time(at, 'second')));
  return (
    <li>
      <div className="row">
        <strong>{cause.title}</strong>
        <span className="muted small grow">{[...times].join(' – ')}</span>
        <span><Counted n={cause.n} of={own} /> failed</span>
      </div>
      {latest?.why && <p><bdi>{sentence(latest.why)}</bdi></p>}
    </li>
  );
}

export function Causes({ failed }: { failed: Selection }): JSX.Element {
  const found = useGroups(causesQuery(failed), REFRESH);
  return (
    <Card title="Failures by cause" description={seesContent() && 'Each with its latest message.'}>
      <Loaded of={found}>{({ groups }) => (
        <ul className="finding-list">
          {causesOf(groups).map((cause) => <CauseItem key={cause.filter} cause={cause} failed={failed} />)}
        </ul>
      )}</Loaded>
    </Card>
  );
}
