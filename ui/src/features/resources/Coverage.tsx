// What budgets, limits and guardrails have matched and skipped, in the whole cluster.
import { apiPath, useList } from '../../api';
import { Badge, Card, Loaded, Time, Tone } from '../../design';
import { plural } from '../../lib';

type Kind = 'budget' | 'limit' | 'guardrail';
interface Rule { name: string; state: keyof typeof STATES; since?: string; message: string }

const STATES: Record<'idle' | 'unmatched' | 'partial' | 'covered', [string, Tone?]> = {
  idle: ['No requests'], unmatched: ['Matched nothing', 'warn'],
  partial: ['Skips requests', 'warn'], covered: ['Covered', 'good'],
};
const SHOWN_GAPS = 10;
const POLLING = { every: 15_000 };

function RuleCoverage({ rule: { name, state, since, message }, isNamed }: { rule: Rule; isNamed?: boolean }): JSX.Element {
  const [label, tone] = STATES[state];
  return (
    <div>
      <div className="row">
        {isNamed && <strong>{name}</strong>}
        <Badge tone={tone}>{label}</Badge>
        {since && <span className="muted small">since <Time at={since} /></span>}
      </div>
      <p>{message.replace(/^It /, 'Since its last change or a restart, it ')}</p>
    </div>
  );
}

export function Coverage({ kind, name }: { kind: Kind; name: string }): JSX.Element {
  const rules = useList<Rule>(apiPath(['status', 'coverage'], { kind, name }), POLLING);
  return <Card title="Coverage"><Loaded of={rules}>{([rule]) => rule && <RuleCoverage rule={rule} />}</Loaded></Card>;
}

export function CoverageGaps({ kind }: { kind: Kind }): JSX.Element | null {
  const { data = [] } = useList<Rule>(apiPath(['status', 'coverage'], { kind, gaps: 'true' }), POLLING);
  const skipsFirst = ['partial', 'unmatched'].flatMap((wanted) => data.filter(({ state }) => state === wanted));
  return data.length === 0 ? null : (
    <Card title="Gaps in coverage">
      <div className="stack">
        {skipsFirst.slice(0, SHOWN_GAPS).map((rule) => <RuleCoverage key={rule.name} rule={rule} isNamed />)}
        {data.length > SHOWN_GAPS && (
          <p className="muted small"><code>quoratectl coverage</code> shows {plural(data.length - SHOWN_GAPS, 'more gap')}.</p>
        )}
      </div>
    </Card>
  );
}
