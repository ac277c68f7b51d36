import { Remote } from '../../api';
import { Money, Stat, Stats } from '../../design';
import { compact, count, NONE, percent } from '../../lib';
import { Report, spendNote } from './report';

// The headline figures of a usage report. `href` leads from the spend to its breakdown.
export function UsageTotals({ of, href }: { of: Remote<Report>; href?: string }): JSX.Element {
  const total = of.data?.total;
  const missing = of.error && NONE;
  const cached =
    total && total.input_tokens > 0 && `${percent(total.cached_tokens / total.input_tokens)} from prompt caches`;
  return (
    <Stats>
      <Stat label="Spend" note={total && spendNote(total)}
        value={total ? <Money value={total.cost_usd} isUnpriced={total.unpriced_requests > 0} /> : missing}
        href={href} />
      <Stat label="Calls to providers" value={total ? count(total.requests) : missing}
        note={total && `${count(total.errors)} failed, retries included`} />
      <Stat label="Input tokens" value={total ? compact(total.input_tokens) : missing} note={cached} />
      <Stat label="Output tokens" value={total ? compact(total.output_tokens) : missing} />
    </Stats>
  );
}
